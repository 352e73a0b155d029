#include "daemon/api/document.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/publish/json.h"
#include "model/document.h"
#include "model/facts.h"

static json_t *settings(const struct document *document) {
    json_t *list = json_array();
    struct document_line line;
    for (const char *at = document->settings; (at = document_next(at, &line)) != NULL;)
        json_array_append_new(list, json_pack("{s:s, s:s, s:s%}", "scope", line.scope, "name", line.name, "value",
                                              line.value, line.length));
    return list;
}

/* "=INDEX WALL_MS WHY" and its lines. */
static json_t *changes(const struct document *document) {
    json_t *list = json_array(), *lines = NULL;
    for (const char *at = document->changes; *at != '\0'; at += strcspn(at, "\n") + 1) {
        size_t length = strcspn(at, "\n");
        if (at[0] != '=') {
            json_array_append_new(lines, json_stringn(at, length));
            continue;
        }
        char *rest;
        uint64_t index = strtoull(at + 1, &rest, 10), wall_ms = strtoull(rest, &rest, 10);
        lines = json_array();
        json_array_append_new(list, json_pack("{s:I, s:I, s:s%, s:o}", "number", (json_int_t)index, "time_ms",
                                              (json_int_t)wall_ms, "reason", rest + 1, (size_t)(at + length - rest - 1),
                                              "lines", lines));
    }
    return list;
}

/* Whom the draft waits for: members with data that vote and are heard. */
static json_t *trials(const struct view *view) {
    json_t *list = json_array();
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        if (member->witness || !member_is_full(member) || seen == NULL)
            continue;
        bool has_tried = view->document->trial != 0 && seen->tried == view->document->trial;
        json_array_append_new(list,
                              json_pack("{s:o, s:b, s:o, s:b, s:b, s:o}", "member", json_text(member->name), "done",
                                        has_tried, "fault", json_text(has_tried ? seen->tried_fault : ""), "restarts",
                                        has_tried && seen->tried_restarts, "lowers", has_tried && seen->tried_lowers,
                                        "overridden", json_text(has_tried ? seen->tried_overridden : "")));
    }
    return list;
}

/* The members whose PostgreSQL runs, and is not known to have loaded the recorded settings. */
static json_t *loading(const struct view *view) {
    json_t *list = json_array();
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        if (seen == NULL || (seen->server != SERVER_PRIMARY && seen->server != SERVER_STANDBY))
            continue;
        if (seen->restart_unchecked || seen->applied_index < view->topology->document_index)
            json_array_append_new(list, json_text(member->name));
    }
    return list;
}

/* What single hosts have instead of the cluster's values: set by ALTER SYSTEM, or in their own settings files. */
static json_t *differences(const struct view *view, bool by_file) {
    json_t *list = json_array();
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        const char *at = seen == NULL ? "" : by_file ? seen->overrides : seen->altered;
        for (const char *end; (end = strstr(at, ALTERED_END)) != NULL; at = end + strlen(ALTERED_END)) {
            size_t name = strcspn(at, " "), length = (size_t)(end - at);
            if (name < length)
                json_array_append_new(list, json_pack("{s:o, s:s%, s:s%}", "member", json_text(member->name), "name",
                                                      at, name, "value", at + name + 1, length - name - 1));
        }
    }
    return list;
}

/* Returns the newest major version of PostgreSQL that a member reports, or 0. */
static json_int_t find_major(const struct view *view) {
    unsigned version = 0;
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Observation *seen = view_observation(view, view->topology->members[i].id);
        if (seen != NULL && seen->server_version > version)
            version = seen->server_version;
    }
    return version / 10000;
}

char *document_json(const struct view *view) {
    const struct document *document = view->document;
    return json_print(json_pack(
        "{s:o, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:s, s:I, s:I, s:s, s:o, s:I}", "cluster",
        json_text(view->topology->cluster_name), "index", (json_int_t)document->index, "draft",
        (json_int_t)document->draft, "trial", (json_int_t)document->trial, "settings", settings(document), "changes",
        changes(document), "trials", trials(view), "altered", differences(view, false), "overrides",
        differences(view, true), "durability", durability_name(view->topology->settings.durability), "lease_ms",
        (json_int_t)view->topology->settings.lease_ms, "max_loss_bytes",
        (json_int_t)view->topology->settings.max_loss_bytes, "failover",
        failover_mode_name(view->topology->settings.failover), "loading", loading(view), "major", find_major(view)));
}

/* {"draft": N, "step": "add", "text": "+all work_mem 64MB\n"}, then the steps "try" and "record" with "was" and
 * "reason", or "drop". "record" can have "settings", as the body of /v1/settings. */
status read_settings_change(struct body *body, struct api_request *request, struct error *error) {
    static const char *const steps[] = {"add", "try", "record", "drop"};
    const char *step, *text = "", *reason = "";
    json_t *core = NULL;
    json_int_t draft, was = 0;
    unsigned number = 0;
    ChangeDocument *change = &request->document;
    if (!body_unpack(body, "{s:I, s:s, s?s, s?I, s?s, s?o}", "draft", &draft, "step", &step, "text", &text, "was", &was,
                     "reason", &reason, "settings", &core))
        return error_set(error, "the body must be {\"draft\": N, \"step\": ..., \"text\": ...}: %s",
                         body->mistake.text);
    while (number < 4 && strcmp(steps[number], step) != 0)
        number++;
    if (number == 4)
        return error_set(error, "\"step\": add, try, record or drop");
    if (core != NULL && number != DOCUMENT_RECORD)
        return error_set(error, "\"settings\": only with the step record");
    if (core != NULL && take_settings(core, request, error) != OK)
        return FAILED;
    if (strlen(reason) >= sizeof request->reason)
        return error_set(error, "\"reason\": at most %zu bytes", sizeof request->reason - 1);
    if (!document_set_text(change, text))
        return error_set(error, "\"text\": at most %zu bytes a step", sizeof change->text.bytes);
    change->draft = (uint64_t)draft;
    change->step = (DocumentStep)number;
    change->was = (uint64_t)was;
    strcpy(request->reason, reason);
    return document_judge(change, error);
}
