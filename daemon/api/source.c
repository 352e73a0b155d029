#include "daemon/api/source.h"

#include <stdio.h>

#include "base/str.h"
#include "daemon/publish/json.h"
#include "model/follow/source.h"
#include "model/operations/progress.h"

#define TAKE(field, text) ((size_t)snprintf(field, sizeof(field), "%s", text) < sizeof(field))

/* {"step": "take_over", "to": "m2", "source_is_off": false}, {"step": "give_up"}, or {"step": "follow"} with or without
 * "conninfo", "password" and "hosts". The parser's own message could quote the password. */
status read_follow(struct body *body, struct api_request *request, struct error *error) {
    const char *step, *to = "", *conninfo = "", *password = "", *hosts = "";
    int is_off = 0;
    Source *source = &request->follow;
    if (!body_unpack(body, "{s:s, s?s, s?b, s?s, s?s, s?s}", "step", &step, "to", &to, "source_is_off", &is_off,
                     "conninfo", &conninfo, "password", &password, "hosts", &hosts))
        return error_set(error, "the body must be {\"step\": \"follow\"}, with the fields of docs/openapi.yaml");
    while (source->step < SOURCE_GIVEN_UP && strcmp(source_step_name(source->step), step) != 0)
        source->step++;
    if (strcmp(source_step_name(source->step), step) != 0)
        return error_set(error, "\"step\": follow, take_over or give_up");
    if (source->step != SOURCE_LEFT && (*to != '\0' || is_off != 0))
        return error_set(error, "\"to\" and \"source_is_off\" belong to the step take_over");
    if (*conninfo != '\0' ? source->step != SOURCE_FOLLOWED : *password != '\0' || *hosts != '\0')
        return error_set(error, "\"conninfo\", \"password\" and \"hosts\" belong together, and to the step follow");
    if (!TAKE(request->to, to) || !TAKE(source->conninfo, conninfo) || !TAKE(source->password, password) ||
        !TAKE(source->hosts, hosts))
        return error_set(error, "\"to\", \"conninfo\", \"password\" or \"hosts\" is too long");
    source->is_off = is_off != 0;
    return OK;
}

static bool has_slot(const Member *member) {
    return !member->witness && !member_is_invited(member) && !member->leaves && member->delay_s == 0;
}

/* A member that has not looked since the request may have created its slot again. */
static bool slots_are_removed(const struct view *view) {
    const Source *source = &view->history->source;
    unsigned reports = 0;
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        const Observation *seen = view_observation(view, view->topology->members[i].id);
        if (seen == NULL || !has_slot(&view->topology->members[i]))
            continue;
        if (seen->source.number != source->number || seen->source.has_slots)
            return false;
        reports++;
    }
    return source->step == SOURCE_GIVEN_UP && reports > 0;
}

const char *following_text(const struct view *view, char *buffer, size_t size) {
    const Source *source = &view->history->source;
    unsigned streaming = 0, all = 0;
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        all += has_slot(&view->topology->members[i]);
        streaming += view_is_streaming(view, &view->topology->members[i]);
    }
    if (source->step == SOURCE_LEFT)
        str_print(buffer, size, "the cluster is about to take over from %s", source->hosts);
    else if (source->step == SOURCE_GIVEN_UP)
        str_print(buffer, size, "the cluster has stopped following %s; its slots there %s", source->hosts,
                  slots_are_removed(view) ? "are removed" : "may still keep WAL");
    else
        str_print(buffer, size, "the cluster follows %s, and takes no writes; members that stream from it: %u of %u",
                  source->hosts, streaming, all);
    return buffer;
}

json_t *following_json(const struct view *view) {
    const Source *source = &view->history->source;
    char text[REASON_MAX_LENGTH + 1];
    if (!view->topology->follows)
        return json_null();
    return json_pack("{s:o, s:s, s:o, s:I, s:o, s:o, s:b, s:o}", "hosts", json_text(source->hosts), "step",
                     progress_of_move_in(source).phase, "text", json_text(following_text(view, text, sizeof text)),
                     "number", (json_int_t)source->number, "refusal", json_text(source->reason), "slot_prefix",
                     json_text(source->slot_prefix), "slots_removed", slots_are_removed(view), "system_identifier",
                     json_sprintf("%llu", (unsigned long long)source->system_identifier));
}
