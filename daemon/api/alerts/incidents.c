#include "daemon/api/alerts/incidents.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/process/background.h"
#include "base/str.h"
#include "daemon/publish/json.h"

struct incidents {
    uv_loop_t *loop;
    json_t *written; /* what the file has, without the texts; NULL before the first step */
    struct background writer;
    uv_async_t done; /* open during a write, so that the loop does not end before the write does */
    bool is_writing, is_closed;
    /* While `is_writing`, only the other thread uses these: */
    char path[PATH_MAX_LENGTH + sizeof "/" INCIDENTS_FILE];
    char *text;
    bool has_failed;
};

/* ---- reading ---- */

static void read_former_line(struct alerts *alerts, const char *line, uint64_t now_ms) {
    static const struct alert_told told[ALERT_WAYS] = {[ALERT_BY_WEBHOOK].as = SEVERITY_WARNING};
    struct alert alert = {.severity = SEVERITY_WARNING};
    size_t length = strspn(line, "abcdefghijklmnopqrstuvwxyz_");
    if (line[length] != '/')
        return;
    const char *member = line + length + 1;
    STR_SET(alert.kind, "%.*s", (int)length, line);
    STR_SET(alert.member, "%.*s", (int)strcspn(member, "\n"), member);
    STR_SET(alert.text, "the alert %s from before ttorchd's start", alert.kind);
    alerts_inherit(alerts, &alert, told, now_ms);
}

static uint32_t read_number(const json_t *object, const char *key, uint32_t most) {
    json_int_t value = json_integer_value(json_object_get(object, key));
    return value >= 0 && value <= most ? (uint32_t)value : 0;
}

static void read_told(const json_t *object, struct alert_told *ret_told) {
    ret_told->as = (enum severity)read_number(object, "as", SEVERITY_CRITICAL);
    ret_told->owed = json_is_true(json_object_get(object, "owed"));
    for (unsigned place = 0; place < MEMBERS_MAX; place++)
        ret_told->holders[place] = read_number(json_object_get(object, "holders"), STR_FORMAT("%u", place), UINT32_MAX);
}

static void read_row(struct alerts *alerts, json_t *row, uint64_t now_ms) {
    struct alert_told told[ALERT_WAYS] = {0};
    struct alert alert = {.severity = (enum severity)read_number(row, "severity", SEVERITY_CRITICAL),
                          .role = (enum alert_role)read_number(row, "role", ROLE_FAILOVER),
                          .hold_ms = read_number(row, "hold_ms", UINT32_MAX),
                          .epoch = read_number(row, "epoch", UINT32_MAX)};
    const char *kind, *member, *text, *remedy;
    if (json_unpack(row, "{s:s, s:s, s:s, s:s}", "kind", &kind, "member", &member, "text", &text, "remedy", &remedy) !=
        0)
        return;
    STR_SET(alert.kind, "%s", kind);
    STR_SET(alert.member, "%s", member);
    STR_SET(alert.text, "%s", text);
    STR_SET(alert.remedy, "%s", remedy);
    const json_t *names_host = json_object_get(row, "names_host");
    alert.names_host =
        names_host != NULL ? json_is_true(names_host) : convert_former_remedy(remedy) == REMEDY_AT_NAMED_HOST;
    for (unsigned way = 0; way < ALERT_WAYS; way++)
        read_told(json_array_get(json_object_get(row, "told"), way), &told[way]);
    alerts_inherit(alerts, &alert, told, now_ms);
}

static void read_alerts(struct alerts *alerts, const char *text, uint64_t now_ms) {
    json_auto_t *rows = json_loads(text, 0, NULL);
    for (size_t i = 0; i < json_array_size(rows); i++)
        read_row(alerts, json_array_get(rows, i), now_ms);
    for (const char *line = text; rows == NULL && *line != '\0'; line = str_next_line(line))
        read_former_line(alerts, line, now_ms);
}

/* ---- writing ---- */

/* With the holders, the next daemon sees whether another member has sent the end meanwhile. */
static json_t *describe_told(const struct alert_told *told) {
    json_t *holders = json_object();
    for (unsigned place = 0; place < MEMBERS_MAX; place++)
        if (told->holders[place] != 0)
            json_object_set_new(holders, STR_FORMAT("%u", place), json_integer(told->holders[place]));
    return json_pack("{s:i, s:b, s:o}", "as", (int)told->as, "owed", told->owed && told->sending, "holders", holders);
}

static bool is_open(const struct alert_told *told) { return told->as != SEVERITY_OK || told->sending; }

static json_t *describe_open(const struct alerts *alerts, bool with_texts) {
    json_t *rows = json_array();
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        const struct alert *alert = &alerts->tracked[i].alert;
        const struct alert_told *told = alerts->tracked[i].told;
        if (!is_open(&told[ALERT_BY_COMMAND]) && !is_open(&told[ALERT_BY_WEBHOOK]) && !is_open(&told[ALERT_BY_EMAIL]))
            continue;
        json_array_append_new(
            rows,
            json_pack("{s:o, s:o, s:I, s:i, s:i, s:I, s:o, s:o, s:b, s:[o, o, o]}", "kind", json_text(alert->kind),
                      "member", json_text(alert->member), "epoch", (json_int_t)alert->epoch, "severity",
                      (int)alert->severity, "role", (int)alert->role, "hold_ms", (json_int_t)alert->hold_ms, "text",
                      json_text(with_texts ? alert->text : ""), "remedy", json_text(with_texts ? alert->remedy : ""),
                      "names_host", with_texts && alert->names_host, "told", describe_told(&told[ALERT_BY_COMMAND]),
                      describe_told(&told[ALERT_BY_WEBHOOK]), describe_told(&told[ALERT_BY_EMAIL])));
    }
    return rows;
}

/* A full disk is reported elsewhere. The next step tries again. */
static void write_file(void *user, not_used void *content) {
    struct incidents *incidents = user;
    incidents->has_failed = incidents->text == NULL || file_write(incidents->path, 0600, incidents->text, NULL) != OK;
    uv_async_send(&incidents->done);
}

static void on_done_closed(uv_handle_t *done) {
    struct incidents *incidents = done->data;
    incidents->is_writing = false;
    if (incidents->is_closed)
        incidents_close(incidents);
}

static void on_written(uv_async_t *done) {
    struct incidents *incidents = done->data;
    background_finish(&incidents->writer); /* the thread no longer needs the disk */
    uv_close((uv_handle_t *)done, on_done_closed);
}

/* A text can change every second, so that alone causes no write. */
static void store(struct incidents *incidents, const struct alerts *alerts) {
    json_auto_t *open = describe_open(alerts, false);
    if (open == NULL || incidents->is_writing || (!incidents->has_failed && json_equal(open, incidents->written)))
        return;
    json_decref(incidents->written);
    incidents->written = json_incref(open);
    free(incidents->text);
    incidents->text = json_print(describe_open(alerts, true));
    incidents->has_failed = true; /* until the write has succeeded */
    incidents->is_writing = uv_async_init(incidents->loop, &incidents->done, on_written) == 0;
    if (incidents->is_writing && !background_submit(&incidents->writer, NULL))
        uv_close((uv_handle_t *)&incidents->done, on_done_closed);
}

struct incidents *incidents_open(uv_loop_t *loop, const char *directory) {
    struct incidents *incidents = memory_zeroed(sizeof *incidents);
    incidents->loop = loop;
    path_format(incidents->path, sizeof incidents->path, "%s/" INCIDENTS_FILE, directory);
    incidents->writer = (struct background)BACKGROUND(write_file, incidents);
    incidents->done.data = incidents;
    incidents->text = file_read(incidents->path);
    return incidents;
}

void incidents_step(struct incidents *incidents, struct alerts *alerts, uint64_t now_ms) {
    if (incidents->written == NULL) {
        read_alerts(alerts, incidents->text != NULL ? incidents->text : "", now_ms);
        incidents->written = json_array();
    }
    store(incidents, alerts);
}

void incidents_close(struct incidents *incidents) {
    if (incidents == NULL)
        return;
    incidents->is_closed = true;
    if (incidents->is_writing)
        return;
    json_decref(incidents->written);
    free(incidents->text);
    free(incidents);
}
