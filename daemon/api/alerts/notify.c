#include "daemon/api/alerts/notify.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/redact.h"
#include "base/str.h"
#include "daemon/api/alerts/email.h"
#include "daemon/api/alerts/incidents.h"
#include "daemon/api/alerts/webhook.h"
#include "daemon/publish/closer.h"
#include "daemon/publish/hook.h"
#include "model/delivery.h"
#include "worker/worker.h"

#define TIMEOUT_MS        15000
#define WORKER_TIMEOUT_MS ((DELIVERY_SMTP_TIMEOUT_S + 5) * 1000) /* libcurl gives up before that, and says why */
#define LACKS_KEY         "PagerDuty needs its integration key in alerts.key"

/* ---- the heartbeat ---- */

/* One router that cannot get through says nothing about the cluster, and has an alert of its own. */
static bool stops_writes(const struct alert *row, const Member *primary) {
    if (row->member[0] != '\0' && strcmp(row->member, primary->name) != 0)
        return false;
    return row->role == ROLE_OUTAGE || (row->severity == SEVERITY_CRITICAL &&
                                        STR_IS_ONE_OF(row->kind, "disk", "sessions", "wraparound", "writes_fail"));
}

bool heartbeat_is_allowed(const struct view *view, const struct conditions *found) {
    const Member *primary = view_open_primary(view);
    const Observation *seen = primary != NULL ? view_observation(view, primary->id) : NULL;
    if (view->side.is_independent || seen == NULL || seen->server != SERVER_PRIMARY)
        return false;
    for (unsigned i = 0; i < found->count; i++)
        if (stops_writes(&found->list[i], primary))
            return false;
    return true;
}

/* ---- alerts ---- */

/* The heartbeat has a hook like the ways, but carries no alerts. */
enum { HEARTBEAT = ALERT_WAYS, RECEIVERS };

struct way {
    char path[PATH_MAX_LENGTH + 1];   /* the program, or the scheme and host; "" = this way is not used */
    char settings[EMAIL_OPTIONS_MAX]; /* to notice a change; except for the webhook, also the task's options */
    struct hook *hook;                /* NULL: the settings do not name it */
    bool wants_test, test;            /* somebody asked for a test message; the hook has it */
    bool is_outdated;                 /* the hook's message was made for other settings */
    bool has_new_receiver;            /* it does not know the open alerts */
    uint64_t settled_ms;              /* by the loop's clock, when it last had no message under way */
    uint64_t test_ends_ms;            /* by the loop's clock, when the test's incident is resolved; 0 = none is open */
};

struct notify {
    const struct config *config;
    struct way ways[RECEIVERS];
    uv_loop_t *loop;
    void (*notice)(void *user, const char *text);
    void *user;
    char webhook_options[WEBHOOK_OPTIONS_MAX]; /* for the message that the hook has */
    uint64_t beat_due_ms;                      /* by the loop's clock */
    bool has_skipped_beat;                     /* the last test found that the cluster cannot write */
    struct incidents *incidents;
    struct closer closer;
};

/* ---- what is told ---- */

static enum config_alert_format format_of(const struct notify *notify, enum alert_way number) {
    return number == ALERT_BY_WEBHOOK ? webhook_format(notify->config) : CONFIG_ALERTS_JSON;
}

static bool is_set(const struct way *way) { return way->hook != NULL && way->path[0] != '\0'; }

/* Returns why the settings of this receiver cannot work, or NULL. */
static const char *find_fault(const struct notify *notify, unsigned number) {
    if (!is_set(&notify->ways[number]))
        return NULL;
    if (number == ALERT_BY_EMAIL)
        return email_find_fault(&notify->config->alerts.email);
    return number == ALERT_BY_WEBHOOK && webhook_lacks_key(notify->config) ? LACKS_KEY : NULL;
}

static bool is_used(const struct notify *notify, unsigned number) {
    return is_set(&notify->ways[number]) && find_fault(notify, number) == NULL;
}

static void send_message(struct notify *notify, enum alert_way number, const struct alerts *alerts,
                         const struct view *view, const struct alert_news *news, unsigned count) {
    const struct alert_message message = {.config = notify->config, .alerts = alerts, .news = news, .count = count};
    if (number == ALERT_BY_WEBHOOK)
        webhook_options(&message, notify->webhook_options);
    char *body = number == ALERT_BY_EMAIL ? email_message(&message, view->wall_ms)
                                          : webhook_body(format_of(notify, number), &message);
    hook_tell(notify->ways[number].hook, view->topology->index, body, calloc(1, sizeof(char *)));
}

/* Sends the test that is wanted, or else its end: an incident of PagerDuty stays open until it is resolved. */
static void send_test(struct notify *notify, enum alert_way number, const struct alerts *alerts,
                      const struct view *view) {
    struct way *way = &notify->ways[number];
    struct alert alert = {.kind = "test", .severity = SEVERITY_WARNING};
    const struct alert_news news = {.alert = &alert, .started = way->wants_test, .ended = !way->wants_test};
    STR_SET(alert.text, "this is a test from %s", view->name);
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
    if (way->is_outdated) {
        hook_withdraw(way->hook); /* it can still report a recipient that is gone now */
        way->test_ends_ms = 0;
    }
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
        hook_withdraw(way->hook);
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

/* Only the primary calls, except for a test. A failed call is repeated only while its news is true. */
static void step_heartbeat(struct notify *notify, const struct view *view, const struct conditions *found) {
    struct way *way = &notify->ways[HEARTBEAT];
    if (way->hook == NULL || hook_is_running(way->hook))
        return;
    way->test = way->wants_test || (way->test && !hook_is_settled(way->hook));
    bool calls =
        is_set(way) && (way->test || view->topology->primary.member == view->self) && heartbeat_is_allowed(view, found);
    if (way->wants_test)
        notify->has_skipped_beat = !calls;
    if (way->is_outdated || way->wants_test)
        notify->beat_due_ms = 0;
    if (!calls || notify->beat_due_ms == 0)
        hook_withdraw(way->hook);
    way->is_outdated = way->wants_test = false;
    if (calls && hook_is_settled(way->hook) && uv_now(notify->loop) >= notify->beat_due_ms) {
        notify->beat_due_ms = uv_now(notify->loop) + period_ms(PERIOD_HEARTBEAT);
        hook_tell(way->hook, view->topology->index, strdup(""), calloc(1, sizeof(char *)));
    }
}

void notify_step(struct notify *notify, struct alerts *alerts, const struct view *view,
                 const struct conditions *found) {
    for (unsigned way = 0; way < ALERT_WAYS; way++) {
        alerts->has_way[way] = is_used(notify, way);
        alerts->most_news[way] = webhook_most_news(format_of(notify, way));
        alerts->fails[way] = keeps_failing(&notify->ways[way], uv_now(notify->loop));
        step(notify, way, alerts, view);
    }
    step_heartbeat(notify, view, found);
    if (!view->side.is_independent) /* the file of a copy has the original's alerts */
        incidents_step(notify->incidents, alerts, view->now / NSEC_PER_MSEC);
}

status notify_test(struct notify *notify, const struct view *view, struct error *error) {
    bool can_send = false;
    if (find_fault(notify, ALERT_BY_WEBHOOK) != NULL)
        return error_set_hint(error, "Run: ttorch config set alerts.key=KEY", LACKS_KEY);
    for (unsigned way = 0; way < RECEIVERS; way++)
        can_send |= notify->ways[way].wants_test = is_set(&notify->ways[way]);
    if (can_send)
        return OK;
    return error_set_hint(
        error, "Run: ttorch config set alerts.command=/PATH, alerts.email.to=ADDRESS, or alerts.webhook=https://...",
        "no e-mail address, program or webhook for alerts is set on %s", view->name);
}

/* ---- opening and closing ---- */

/* The URL is the password of most services. So it is in no message, and no program gets it as an argument. */
static void take_receiver(struct way *way, const char *url, const char *settings) {
    bool has_changed = strcmp(way->settings, settings) != 0;
    way->is_outdated |= has_changed;
    way->has_new_receiver |= has_changed && way->hook != NULL; /* not when ttorchd starts */
    STR_SET(way->settings, "%s", settings);
    redact_text(STR_SET(way->path, "%s", url));
}

static void take_settings(struct way *ways, const struct config *config) {
    const struct config_email *email = &config->alerts.email;
    char options[EMAIL_OPTIONS_MAX] = "";
    if (email->to[0] != '\0' && email_find_fault(email) == NULL) /* a retry must not use faulty settings either */
        email_options(email, options);
    str_print(ways[ALERT_BY_COMMAND].path, sizeof ways->path, "%s", config->alerts.command);
    take_receiver(&ways[ALERT_BY_WEBHOOK], config->alerts.webhook,
                  STR_FORMAT("%s %d %s", config->alerts.webhook, config->alerts.format, config->alerts.key));
    take_receiver(&ways[ALERT_BY_EMAIL], email->to[0] != '\0' ? email->server : "", options);
    take_receiver(&ways[HEARTBEAT], config->alerts.heartbeat, STR_FORMAT("url = \"%s\"\n", config->alerts.heartbeat));
}

/* ttorchd itself does not load libcurl, so workers send the messages. */
status notify_reload(struct notify *notify, struct error *error) {
    static char *const post[] = WORKER_ARGV(WORKER_WEBHOOK, "", "");
    static char *const mail[] = WORKER_ARGV(WORKER_EMAIL, "", "");
    const struct hook_program programs[RECEIVERS] = {
        [ALERT_BY_COMMAND] = {.name = "alerts.command"},
        [ALERT_BY_WEBHOOK] = {.name = "alerts.webhook", .arguments = post, .secret = notify->webhook_options},
        [ALERT_BY_EMAIL] = {.name = "alerts.email", .arguments = mail, .secret = notify->ways[ALERT_BY_EMAIL].settings},
        [HEARTBEAT] = {.name = "alerts.heartbeat", .arguments = post, .secret = notify->ways[HEARTBEAT].settings}};
    take_settings(notify->ways, notify->config);
    for (unsigned number = 0; number < RECEIVERS; number++) {
        struct way *way = &notify->ways[number];
        struct hook_program program = programs[number];
        program.path = way->path;
        program.is_delivery = number != ALERT_BY_COMMAND;
        program.is_periodic = number == HEARTBEAT;
        program.timeout_ms = program.is_delivery ? WORKER_TIMEOUT_MS : TIMEOUT_MS;
        if (way->hook == NULL && way->path[0] != '\0' &&
            hook_open(&way->hook, notify->loop, &program, notify->notice, notify->user, error) == FAILED)
            return FAILED;
    }
    return OK;
}

status notify_open(struct notify **ret_notify, uv_loop_t *loop, const struct config *config,
                   void (*notice)(void *user, const char *text), void *user, struct error *error) {
    struct notify *notify = memory_zeroed(sizeof *notify);
    notify->config = config;
    notify->loop = loop;
    notify->notice = notice;
    notify->user = user;
    notify->incidents = incidents_open(loop, config->data_directory);
    status result = notify_reload(notify, error);
    if (result == OK)
        *ret_notify = notify;
    else
        notify_close(notify, NULL, NULL);
    return result;
}

static struct output describe_receiver(const struct notify *notify, unsigned number) {
    const struct way *way = &notify->ways[number];
    struct output output = hook_output(way->hook);
    if (find_fault(notify, number) != NULL)
        output.trouble = find_fault(notify, number);
    if (number == HEARTBEAT && !way->test && uv_now(notify->loop) < notify->beat_due_ms)
        output.trouble = ""; /* a retry can still be in time */
    if (way->wants_test || (way->test && hook_is_running(way->hook) && output.trouble[0] == '\0'))
        output.test = "pending";
    else
        output.test = number == HEARTBEAT && notify->has_skipped_beat ? "skipped" : "idle";
    return output;
}

unsigned notify_outputs(const struct notify *notify, struct output ret_outputs[NOTIFY_OUTPUTS_MAX]) {
    unsigned count = 0;
    for (unsigned way = 0; way < RECEIVERS; way++)
        if (is_set(&notify->ways[way]))
            ret_outputs[count++] = describe_receiver(notify, way);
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
    for (unsigned way = 0; way < RECEIVERS; way++)
        notify->closer.parts_open += notify->ways[way].hook != NULL;
    for (unsigned way = 0; way < RECEIVERS; way++)
        if (notify->ways[way].hook != NULL)
            hook_close(notify->ways[way].hook, on_part_closed, notify);
    on_part_closed(notify);
}
