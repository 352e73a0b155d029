#include "api/alerts/incidents.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/str.h"

#define TEXT_SIZE (2 * ALERTS_MAX * (sizeof((struct alert *)0)->kind + NAME_MAX_LENGTH + sizeof " 4294967295") + 1)

struct incidents {
    uv_loop_t *loop;
    struct alert earlier[ALERTS_MAX]; /* open before this daemon started, and not tracked yet */
    unsigned earlier_count;
    uint64_t fresh_since_ms; /* 0 = this member hears no majority */
    uv_work_t work;
    bool is_writing, is_closed;
    /* While `is_writing`, only the other thread uses these: */
    char path[PATH_MAX_LENGTH + sizeof "/" INCIDENTS_FILE];
    char text[TEXT_SIZE];
    bool has_failed;
};

static void add_line(char text[static TEXT_SIZE], const struct alert *alert) {
    str_append(text, TEXT_SIZE, "%s/%s%s\n", alert->kind, alert->member,
               alert->epoch != 0 ? STR_FORMAT(" %u", alert->epoch) : "");
}

static void read_line(struct incidents *incidents, const char *line) {
    struct alert alert = {.severity = SEVERITY_WARNING};
    size_t length = strcspn(line, "/\n");
    if (line[length] != '/' || incidents->earlier_count == ALERTS_MAX)
        return;
    const char *member = line + length + 1;
    snprintf(alert.kind, sizeof alert.kind, "%.*s", (int)length, line);
    length = strcspn(member, " \n");
    snprintf(alert.member, sizeof alert.member, "%.*s", (int)length, member);
    alert.epoch = member[length] == ' ' ? (uint32_t)strtoul(member + length, NULL, 10) : 0;
    snprintf(alert.text, sizeof alert.text, "the alert %s from before ttorchd's start", alert.kind);
    incidents->earlier[incidents->earlier_count++] = alert;
    add_line(incidents->text, &alert);
}

struct incidents *incidents_open(uv_loop_t *loop, const char *directory) {
    struct incidents *incidents = calloc(1, sizeof *incidents);
    if (incidents == NULL)
        return NULL;
    incidents->loop = loop;
    incidents->work.data = incidents;
    snprintf(incidents->path, sizeof incidents->path, "%s/" INCIDENTS_FILE, directory);
    char *text = file_read(incidents->path);
    for (const char *line = text; line != NULL && *line != '\0'; line = str_next_line(line))
        read_line(incidents, line);
    free(text);
    return incidents;
}

/* A full disk is reported elsewhere. The next step tries again. */
static void write_file(uv_work_t *work) {
    struct incidents *incidents = work->data;
    struct error unused;
    incidents->has_failed = file_write(incidents->path, 0600, incidents->text, &unused) != OK;
}

static void on_written(uv_work_t *work, int result) {
    struct incidents *incidents = work->data;
    (void)result;
    incidents->is_writing = false;
    if (incidents->is_closed)
        free(incidents);
}

static void store(struct incidents *incidents, const struct alerts *alerts) {
    char text[TEXT_SIZE] = "";
    for (unsigned i = 0; i < incidents->earlier_count; i++)
        add_line(text, &incidents->earlier[i]);
    for (unsigned i = 0; i < alerts->tracked_count; i++) {
        const struct alert_told *told = &alerts->tracked[i].told[ALERT_BY_WEBHOOK];
        if (told->as != SEVERITY_OK || told->sending)
            add_line(text, &alerts->tracked[i].alert);
    }
    if (incidents->is_writing || (!incidents->has_failed && strcmp(text, incidents->text) == 0))
        return;
    memcpy(incidents->text, text, sizeof text);
    incidents->is_writing = uv_queue_work(incidents->loop, &incidents->work, write_file, on_written) == 0;
}

void incidents_step(struct incidents *incidents, struct alerts *alerts, const struct view *view, uint64_t now_ms) {
    if (!view->fresh || incidents->fresh_since_ms == 0)
        incidents->fresh_since_ms = view->fresh ? now_ms : 0;
    bool may_end = view->fresh && now_ms - incidents->fresh_since_ms >= INCIDENTS_WAIT_MS;
    unsigned kept = 0;
    for (unsigned i = 0; i < incidents->earlier_count; i++)
        if (!alerts_inherit(alerts, view, &incidents->earlier[i], may_end))
            incidents->earlier[kept++] = incidents->earlier[i];
    incidents->earlier_count = kept;
    store(incidents, alerts);
}

void incidents_close(struct incidents *incidents) {
    if (incidents != NULL && incidents->is_writing)
        incidents->is_closed = true;
    else
        free(incidents);
}
