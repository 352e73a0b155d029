/* An alert quotes the names of roles, which anybody can choose by trying to log in. So each format below turns off the
 * service's markup and mentions. */
#include "daemon/api/alerts/webhook.h"

#include <ctype.h>
#include <fnmatch.h>

#include "base/memory.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "daemon/publish/json.h"
#include "model/delivery.h"

#define LINE_SIZE 480 /* holds the longest names, text and remedy */

/* ---- which service ---- */

static const struct {
    const char *host, *rest; /* patterns; the first row that matches decides */
    enum config_alert_format format;
} services[] = {
    {"hooks.slack.com", "/services/*", CONFIG_ALERTS_SLACK},
    {"hooks.slack-gov.com", "/services/*", CONFIG_ALERTS_SLACK},
    {"*.logic.azure.com", "*/triggers/manual/*", CONFIG_ALERTS_TEAMS},
    {"*.api.powerplatform.com", "*/triggers/manual/*", CONFIG_ALERTS_TEAMS},
    {"?(*.)discord?(app).com", "/api/?(v*/)webhooks/*", CONFIG_ALERTS_DISCORD},
    {"chat.googleapis.com", "/v1/spaces/*", CONFIG_ALERTS_GOOGLE_CHAT},
    {"events?(.eu).pagerduty.com", "/v2/enqueue*", CONFIG_ALERTS_PAGERDUTY},
    {"ntfy.*", "*[?&]@(tpl|template)=*", CONFIG_ALERTS_JSON}, /* the user's template reads the JSON */
    {"ntfy.*", "/?*", CONFIG_ALERTS_NTFY},
};

static enum config_alert_format recognise_format(const char *url) {
    const char *host = strstr(url, "://");
    host = host != NULL ? host + strlen("://") : url;
    const char *rest = host + strcspn(host, "/?#"), *user_end = memrchr(host, '@', (size_t)(rest - host));
    host = user_end != NULL ? user_end + 1 : host;
    const char *name = STR_FORMAT("%.*s", (int)strcspn(host, ":/?#"), host);
    for (size_t i = 0; i < sizeof services / sizeof *services; i++)
        if (fnmatch(services[i].host, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0 &&
            fnmatch(services[i].rest, rest, FNM_EXTMATCH) == 0)
            return services[i].format;
    return CONFIG_ALERTS_JSON;
}

enum config_alert_format webhook_format(const struct config *config) {
    enum config_alert_format format = config->alerts.format;
    return format != CONFIG_ALERTS_AUTO ? format : recognise_format(config->alerts.webhook);
}

/* Discord takes 2000 characters, and the other chats about 4000 bytes or more. An event of PagerDuty has one alert. */
unsigned webhook_most_news(enum config_alert_format format) {
    if (format == CONFIG_ALERTS_JSON)
        return 0;
    if (format == CONFIG_ALERTS_PAGERDUTY)
        return 1;
    return (format == CONFIG_ALERTS_DISCORD ? 1990 : 3990) / LINE_SIZE;
}

bool webhook_lacks_key(const struct config *config) {
    return webhook_format(config) == CONFIG_ALERTS_PAGERDUTY && config->alerts.key[0] == '\0';
}

/* ---- the text ---- */

static bool has_worsened(const struct alert_news *news) { return news->started && news->was != SEVERITY_OK; }

/* `state` is "", or begins with a comma. */
static void add_line(char *text, size_t size, const char *cluster, const char *state, const struct alert *alert,
                     bool has_ended) {
    const char *host = condition_host(alert);
    bool is_outdated = has_ended && strcmp(alert->kind, "clients_blocked") == 0; /* its reason says what comes next */
    str_append(text, size, "%s[%s%s] %s%s", text[0] != '\0' ? "\n" : "", cluster, has_ended ? ", solved" : state,
               alert->is_below_cause ? "as a result, " : "",
               alert->is_below_cause || is_outdated ? alert_as_consequence(alert).text : alert->text);
    /* Many other remedies are advice in words, which can have a colon of its own. */
    bool is_command = alert_runs_ttorch(alert) || service_is_command(alert->remedy);
    if (!has_ended && alert->remedy[0] != '\0' && (!alert->is_below_cause || alert->keeps_remedy))
        str_append(text, size, ". To solve this%s%s,%s %s", *host != '\0' ? " on " : "", host,
                   is_command ? " run:" : "", alert->remedy);
}

/* Returns one line of valid UTF-8. */
static json_t *make_line(const struct alert_message *message, unsigned number) {
    const struct alert_news *news = &message->news[number];
    char line[LINE_SIZE] = "";
    add_line(line, sizeof line, message->config->cluster, STR_FORMAT(", %s", severity_name(news->alert->severity)),
             news->alert, news->ended);
    for (char *at = line; *at != '\0'; at++)
        if (iscntrl((unsigned char)*at))
            *at = ' ';
    return json_text(line);
}

/* Returns all lines between two `fence`s, to be freed. Each of `special` becomes the same entry of `instead`. */
static char *join_lines(const struct alert_message *message, const char *fence, const char *special,
                        const char *const *instead) {
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(fence, out);
    for (unsigned i = 0; i < message->count; i++) {
        json_auto_t *line = make_line(message, i);
        fputs(i > 0 || *fence != '\0' ? "\n" : "", out);
        for (const char *at = json_string_value(line); at != NULL && *at != '\0'; at++) {
            const char *found = strchr(special, *at);
            if (found != NULL)
                fputs(instead[found - special], out);
            else
                fputc(*at, out);
        }
    }
    fprintf(out, "%s%s", *fence != '\0' ? "\n" : "", fence);
    fclose(out);
    return text;
}

char *webhook_text(const struct alert_message *message) { return join_lines(message, "", "", NULL); }

/* ---- the bodies ---- */

static json_t *make_json(const struct alert_message *message) {
    json_t *started = json_array(), *ended = json_array();
    const char *cluster = message->config->cluster;
    char text[4096] = "";
    for (const struct alert_news *news = message->news; news < message->news + message->count; news++) {
        if (news->started) {
            json_array_append_new(started, alert_json(news->alert));
            add_line(text, sizeof text, cluster, has_worsened(news) ? ", critical" : "", news->alert, false);
        }
        if (news->ended) {
            json_array_append_new(ended, alert_json(news->alert));
            add_line(text, sizeof text, cluster, "", news->alert, true);
        }
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "text", json_text(text), "cluster", json_text(cluster), "from",
                     json_text(message->config->member), "started", started, "ended", ended, "active",
                     alerts_active_json(message->alerts));
}

static json_t *make_slack(const struct alert_message *message) {
    auto_free char *text = join_lines(message, "", "&<>", (const char *const[]){"&amp;", "&lt;", "&gt;"});
    return json_pack("{s:s, s:b, s:s, s:b, s:b}", "text", text, "mrkdwn", false, "parse", "none", "unfurl_links", false,
                     "unfurl_media", false);
}

/* A TextRun has no Markdown, unlike a TextBlock. */
static json_t *make_teams(const struct alert_message *message) {
    json_t *blocks = json_array();
    for (unsigned i = 0; i < message->count; i++)
        json_array_append_new(blocks, json_pack("{s:s, s:[{s:s, s:o}]}", "type", "RichTextBlock", "inlines", "type",
                                                "TextRun", "text", make_line(message, i)));
    json_t *card = json_pack("{s:s, s:s, s:s, s:o}", "$schema", "http://adaptivecards.io/schemas/adaptive-card.json",
                             "type", "AdaptiveCard", "version", "1.2", "body", blocks);
    return json_pack("{s:s, s:[{s:s, s:n, s:o}]}", "type", "message", "attachments", "contentType",
                     "application/vnd.microsoft.card.adaptive", "contentUrl", "content", card);
}

/* A block of code has no markup. Nothing escapes a backtick there, so a letter that looks like one takes its place. */
static json_t *make_discord(const struct alert_message *message) {
    auto_free char *text = join_lines(message, "```", "`", (const char *const[]){"ˋ"});
    return json_pack("{s:s, s:{s:[]}}", "content", text, "allowed_mentions", "parse");
}

/* Google Chat has no escape for the "<" of a mention or a link either. */
static json_t *make_google_chat(const struct alert_message *message) {
    auto_free char *text = join_lines(message, "```", "`<", (const char *const[]){"ˋ", "‹"});
    return json_pack("{s:s}", "text", text);
}

/* Every member makes the same dedup_key, so one can resolve what another one has triggered. */
static char *make_pagerduty_event(const struct alert_message *message, bool resolves, const char *suffix) {
    const struct config *config = message->config;
    const struct alert *alert = message->news->alert;
    json_t *event = json_pack("{s:s, s:s, s:s}", "routing_key", config->alerts.key, "event_action",
                              resolves ? "resolve" : "trigger", "dedup_key",
                              STR_FORMAT("ttorch/%s/%s/%s%s%s", config->cluster, alert->kind, alert->member,
                                         alert->epoch != 0 ? STR_FORMAT("/%u", alert->epoch) : "", suffix));
    if (!resolves)
        json_object_set_new(event, "payload",
                            json_pack("{s:o, s:s, s:s, s:s, s:s, s:o}", "summary", make_line(message, 0), "source",
                                      alert->member[0] != '\0' ? alert->member : config->cluster, "severity",
                                      severity_name(alert->severity), "group", config->cluster, "class", alert->kind,
                                      "custom_details", alert_json(alert)));
    return json_print(event);
}

/* An acknowledged incident pages nobody again, so a warning that turns critical moves to a new one. The first incident
 * keeps the key that older releases use. PagerDuty ignores the end of an incident that is not open. */
static char *make_pagerduty(const struct alert_message *message) {
    const struct alert_news *news = message->news;
    bool can_have_moved = news->was == SEVERITY_CRITICAL || news->alert->severity == SEVERITY_CRITICAL;
    if (news->ended ? !can_have_moved : !has_worsened(news))
        return make_pagerduty_event(message, news->ended, "");
    auto_free char *later = make_pagerduty_event(message, news->ended, "/critical");
    auto_free char *former = make_pagerduty_event(message, true, "");
    return later != NULL && former != NULL ? memory_format("%s" DELIVERY_SEPARATOR "%s", later, former) : NULL;
}

char *webhook_body(enum config_alert_format format, const struct alert_message *message) {
    static json_t *(*const makers[])(const struct alert_message *) = {[CONFIG_ALERTS_JSON] = make_json,
                                                                      [CONFIG_ALERTS_SLACK] = make_slack,
                                                                      [CONFIG_ALERTS_TEAMS] = make_teams,
                                                                      [CONFIG_ALERTS_DISCORD] = make_discord,
                                                                      [CONFIG_ALERTS_GOOGLE_CHAT] = make_google_chat};
    if (format == CONFIG_ALERTS_PAGERDUTY)
        return make_pagerduty(message);
    return format == CONFIG_ALERTS_NTFY ? webhook_text(message) : json_print(makers[format](message));
}

/* ---- the URL and the headers ---- */

/* Adds "wait", so that Discord answers only after it has saved the message. Removes "/slack", which allows mentions. */
static void print_discord_url(const char *url, char *ret_options) {
    size_t length = strcspn(url, "?"), suffix = strlen("/slack");
    const char *query = url + length;
    if (strncmp(query - suffix, "/slack", suffix) == 0)
        length -= suffix;
    const char *wait = *query == '\0' ? "?wait=true" : "&wait=true";
    str_print(ret_options, WEBHOOK_OPTIONS_MAX, "url = \"%.*s%s%s\"\n", (int)length, url, query,
              strstr(query, "wait=") == NULL ? wait : "");
}

static void add_ntfy_headers(const struct alert_message *message, char *options) {
    static const char *const priorities[] = {
        [SEVERITY_OK] = "low", [SEVERITY_WARNING] = "default", [SEVERITY_CRITICAL] = "urgent"};
    const struct config *config = message->config;
    enum severity worst = SEVERITY_OK;
    for (const struct alert_news *news = message->news; news < message->news + message->count; news++)
        if (!news->ended && news->alert->severity > worst)
            worst = news->alert->severity;
    str_append(options, WEBHOOK_OPTIONS_MAX, "header = \"Title: ttorch %s\"\nheader = \"Priority: %s\"\n",
               config->cluster, priorities[worst]);
    if (str_starts_with(config->alerts.key, "tk_")) /* any other key is left from another service */
        str_append(options, WEBHOOK_OPTIONS_MAX, "header = \"Authorization: Bearer %s\"\n", config->alerts.key);
}

/* The settings allow no quotes or backslashes in the URL and the key. */
void webhook_options(const struct alert_message *message, char ret_options[static WEBHOOK_OPTIONS_MAX]) {
    const char *url = message->config->alerts.webhook;
    enum config_alert_format format = webhook_format(message->config);
    if (format == CONFIG_ALERTS_DISCORD && recognise_format(url) == format)
        print_discord_url(url, ret_options);
    else
        str_print(ret_options, WEBHOOK_OPTIONS_MAX, "url = \"%s\"\n", url);
    str_append(ret_options, WEBHOOK_OPTIONS_MAX, "header = \"Content-Type: %s\"\n",
               format == CONFIG_ALERTS_NTFY ? "text/plain; charset=utf-8" : "application/json");
    if (format == CONFIG_ALERTS_NTFY)
        add_ntfy_headers(message, ret_options);
}
