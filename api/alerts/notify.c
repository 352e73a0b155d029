#include "api/alerts/notify.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/alerts/incidents.h"
#include "api/alerts/webhook.h"
#include "base/redact.h"
#include "base/str.h"
#include "model/webhook_status.h"
#include "publish/closer.h"
#include "publish/hook.h"
#include "worker/worker.h"

#define TIMEOUT_MS 15000
#define LACKS_KEY  "PagerDuty needs its integration key in alerts.key"

struct way {
    const char *path;      /* as the settings have it now; "" = this way is not used */
    struct hook *hook;     /* NULL: the settings do not name it */
    bool wants_test, test; /* somebody asked for a test message; the hook has it */
    bool is_outdated;      /* the hook's message was made for other settings */
    bool has_new_receiver; /* it does not know the open alerts */
    uint64_t settled_ms;   /* by the loop's clock, when it last had no message under way */
    uint64_t test_ends_ms; /* by the loop's clock, when the test's incident is resolved; 0 = none is open */
};

struct notify {
    const struct config *config;
    struct way ways[ALERT_WAYS];
    uv_loop_t *loop;
    void (*notice)(void *user, const char *text);
    void *user;
    char webhook_name[sizeof((struct config *)0)->alerts.webhook]; /* its scheme and host */
    char webhook_settings[WEBHOOK_OPTIONS_MAX];                    /* to notice a change */
    char webhook_options[WEBHOOK_OPTIONS_MAX];                     /* for the message that the hook has */
    struct incidents *incidents;
    struct closer closer;
};

/* ---- what is told ---- */

static enum config_alert_format format_of(const struct notify *notify, enum alert_way number) {
    return number == ALERT_BY_WEBHOOK ? webhook_format(notify->config) : CONFIG_ALERTS_JSON;
}

static bool is_set(const struct way *way) { return way->hook != NULL && way->path[0] != '\0'; }

static bool lacks_key(const struct notify *notify, enum alert_way number) {
    return number == ALERT_BY_WEBHOOK && is_set(&notify->ways[number]) && webhook_lacks_key(notify->config);
}

static bool is_used(const struct notify *notify, enum alert_way number) {
    return is_set(&notify->ways[number]) && !lacks_key(notify, number);
}

static void send_message(struct notify *notify, enum alert_way number, const struct alerts *alerts,
                         const struct view *view, const struct alert_news *news, unsigned count) {
    const struct alert_message message = {.config = notify->config, .alerts = alerts, .news = news, .count = count};
    if (number == ALERT_BY_WEBHOOK)
        webhook_options(&message, notify->webhook_options);
    hook_tell(notify->ways[number].hook, view->topology->index, webhook_body(format_of(notify, number), &message),
              calloc(1, sizeof(char *)));
}

/* Sends the test that is wanted, or else its end: an incident of PagerDuty stays open until it is resolved. */
static void send_test(struct notify *notify, enum alert_way number, const struct alerts *alerts,
                      const struct view *view) {
    struct way *way = &notify->ways[number];
    struct alert alert = {.kind = "test", .severity = SEVERITY_WARNING};
    const struct alert_news news = {.alert = &alert, .started = way->wants_test, .ended = !way->wants_test};
    snprintf(alert.text, sizeof alert.text, "this is a test from %s", view->name);
    bool opens = news.started && format_of(notify, number) == CONFIG_ALERTS_PAGERDUTY;
    way->test_ends_ms = opens ? uv_now(notify->loop) + ALERT_END_MS : 0;
    way->wants_test = false;
    way->test = true;
    send_message(notify, number, alerts, view, &news, 1);
}

/* Stops repeating a failed message if another member sends it now, or if the settings have changed. */
static void withdraw_stale(struct way *way, enum alert_way number, struct alerts *alerts, const struct view *view) {
    bool is_stale = way->is_outdated || (!way->test && !alerts_have_news(alerts, view, number));
    if (!hook_is_settled(way->hook) && is_stale) {
        hook_withdraw(way->hook);
        alerts_delivered(alerts, number, false);
        way->wants_test |= way->test;
    }
    if (way->is_outdated)
        way->test_ends_ms = 0;
    way->is_outdated = false;
}

/* The hook sends a message again until it has arrived. If there is more to tell meanwhile, the next try has it too. */
static void step(struct notify *notify, enum alert_way number, struct alerts *alerts, const struct view *view) {
    struct way *way = &notify->ways[number];
    struct alert_news news[ALERTS_MAX];
    if (way->hook == NULL || hook_is_running(way->hook))
        return;
    withdraw_stale(way, number, alerts, view);
    if (hook_is_settled(way->hook) && !way->test)
        alerts_delivered(alerts, number, true);
    if (hook_is_settled(way->hook))
        way->test = false;
    if (way->has_new_receiver)
        alerts_repeat(alerts, number);
    way->has_new_receiver = false;
    if (!is_used(notify, number)) {
        way->wants_test = false;
    } else if (way->wants_test) {
        alerts_delivered(alerts, number, false); /* the test takes the place of a message that failed */
        send_test(notify, number, alerts, view);
    } else if (alerts_are_due(alerts, view, number)) {
        unsigned count = alerts_take_news(alerts, view, number, news);
        way->test = false;
        send_message(notify, number, alerts, view, news, count);
    } else if (hook_is_settled(way->hook) && way->test_ends_ms != 0 && uv_now(notify->loop) >= way->test_ends_ms) {
        send_test(notify, number, alerts, view);
    }
}

/* The first retries get their time, so that a short failure causes no second message from another member. */
static bool keeps_failing(struct way *way, uint64_t now_ms) {
    if (way->hook == NULL || way->test || hook_is_settled(way->hook)) {
        way->settled_ms = now_ms;
        return false;
    }
    return hook_output(way->hook).trouble[0] != '\0' && now_ms >= way->settled_ms + period_ms(PERIOD_ALERT_START);
}

void notify_step(struct notify *notify, struct alerts *alerts, const struct view *view) {
    for (unsigned way = 0; way < ALERT_WAYS; way++) {
        alerts->has_way[way] = is_used(notify, way);
        alerts->most_news[way] = webhook_most_news(format_of(notify, way));
        alerts->fails[way] = keeps_failing(&notify->ways[way], uv_now(notify->loop));
        step(notify, way, alerts, view);
    }
    if (!view->side.is_independent) /* the file of a copy has the original's alerts */
        incidents_step(notify->incidents, alerts, view->now / NSEC_PER_MSEC);
}

status notify_test(struct notify *notify, const struct view *view, struct error *error) {
    bool can_send = false;
    if (lacks_key(notify, ALERT_BY_WEBHOOK))
        return error_set_hint(error, "Run: ttorch config set alerts.key=KEY", LACKS_KEY);
    for (unsigned way = 0; way < ALERT_WAYS; way++)
        can_send |= notify->ways[way].wants_test = is_used(notify, way);
    if (can_send)
        return OK;
    return error_set_hint(error, "Run: ttorch config set alerts.command=/PATH, or alerts.webhook=https://...",
                          "no program or webhook for alerts is set on %s", view->name);
}

/* ---- opening and closing ---- */

/* The URL is the password of most webhooks. So it is in no message, and no program gets it as an argument. */
static void take_webhook(struct notify *notify) {
    const struct config *config = notify->config;
    const char *settings = STR_FORMAT("%s %d %s", config->alerts.webhook, config->alerts.format, config->alerts.key);
    struct way *way = &notify->ways[ALERT_BY_WEBHOOK];
    bool has_changed = strcmp(notify->webhook_settings, settings) != 0;
    way->is_outdated |= has_changed;
    way->has_new_receiver |= has_changed && way->hook != NULL; /* not when ttorchd starts */
    snprintf(notify->webhook_settings, sizeof notify->webhook_settings, "%s", settings);
    snprintf(notify->webhook_name, sizeof notify->webhook_name, "%s", config->alerts.webhook);
    redact_text(notify->webhook_name);
}

/* ttorchd itself loads no HTTP client, so a worker posts to the webhook. */
status notify_reload(struct notify *notify, struct error *error) {
    static char *const post[] = WORKER_ARGV(WORKER_WEBHOOK, "", "");
    const struct hook_program programs[ALERT_WAYS] = {
        [ALERT_BY_COMMAND] = {.name = "alerts.command", .timeout_ms = TIMEOUT_MS},
        [ALERT_BY_WEBHOOK] = {.name = "alerts.webhook",
                              .arguments = post,
                              .secret = notify->webhook_options,
                              .success = WEBHOOK_STATUS_IS "2",
                              .timeout_ms = TIMEOUT_MS}};
    take_webhook(notify);
    for (unsigned number = 0; number < ALERT_WAYS; number++) {
        struct way *way = &notify->ways[number];
        struct hook_program program = programs[number];
        program.path = way->path;
        if (way->hook == NULL && way->path[0] != '\0' &&
            hook_open(&way->hook, notify->loop, &program, notify->notice, notify->user, error) == FAILED)
            return FAILED;
    }
    return OK;
}

status notify_open(struct notify **ret_notify, uv_loop_t *loop, const struct config *config,
                   void (*notice)(void *user, const char *text), void *user, struct error *error) {
    struct notify *notify = calloc(1, sizeof *notify);
    if (notify == NULL)
        return error_set(error, "out of memory");
    notify->config = config;
    notify->ways[ALERT_BY_COMMAND].path = config->alerts.command;
    notify->ways[ALERT_BY_WEBHOOK].path = notify->webhook_name;
    notify->loop = loop;
    notify->notice = notice;
    notify->user = user;
    notify->incidents = incidents_open(loop, config->data_directory);
    status result = notify->incidents != NULL ? notify_reload(notify, error) : error_set(error, "out of memory");
    if (result == OK)
        *ret_notify = notify;
    else
        notify_close(notify, NULL, NULL);
    return result;
}

unsigned notify_outputs(const struct notify *notify, struct output ret_outputs[NOTIFY_OUTPUTS_MAX]) {
    unsigned count = 0;
    for (unsigned way = 0; way < ALERT_WAYS; way++) {
        if (is_set(&notify->ways[way]))
            ret_outputs[count++] = hook_output(notify->ways[way].hook);
        if (lacks_key(notify, way))
            ret_outputs[count - 1].trouble = LACKS_KEY;
    }
    return count;
}

static void on_part_closed(void *user) {
    struct notify *notify = user;
    if (closer_count_down(&notify->closer))
        free(notify);
}

void notify_close(struct notify *notify, void (*closed)(void *user), void *user) {
    incidents_close(notify->incidents);
    closer_set(&notify->closer, closed, user);
    notify->closer.parts_open = 1;
    for (unsigned way = 0; way < ALERT_WAYS; way++)
        notify->closer.parts_open += notify->ways[way].hook != NULL;
    for (unsigned way = 0; way < ALERT_WAYS; way++)
        if (notify->ways[way].hook != NULL)
            hook_close(notify->ways[way].hook, on_part_closed, notify);
    on_part_closed(notify);
}
