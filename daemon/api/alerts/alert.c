#include "daemon/api/alerts/alert.h"

#include "base/str.h"
#include "daemon/publish/json.h"
#include "model/apply/failover_list.h"

const char *severity_name(enum severity severity) {
    static const char *const names[] = {"ok", "warning", "critical"};
    return names[severity];
}

bool alert_runs_ttorch(const struct alert *alert) { return str_starts_with(alert->remedy, "ttorch "); }

const char *condition_host(const struct alert *alert) {
    if (alert->names_host || alert_runs_ttorch(alert))
        return "";
    return alert->cause[0] != '\0' ? alert->cause : alert->member;
}

bool alert_is_consequence(const struct alert *alert) { return alert->root_kind[0] != '\0'; }

bool alert_results_from(const struct alert *alert, const struct alert *cause) {
    return strcmp(alert->root_kind, cause->kind) == 0 && strcmp(alert->root_member, cause->member) == 0;
}

struct words alert_as_consequence(const struct alert *alert) {
    return words_format("%.*s", alert->why_at != 0 ? (int)alert->why_at : REASON_MAX_LENGTH, alert->text);
}

json_t *alert_json(const struct alert *alert) {
    json_t *json = json_pack("{s:o, s:o, s:s, s:o, s:o, s:o}", "kind", json_text(alert->kind), "member",
                             alert->member[0] != '\0' ? json_text(alert->member) : json_null(), "severity",
                             severity_name(alert->severity), "text", json_text(alert->text), "remedy",
                             json_text(alert->remedy), "remedy_host", json_text(condition_host(alert)));
    if (alert_is_consequence(alert))
        json_object_set_new(json, "consequence",
                            json_pack("{s:o, s:o, s:o}", "of_kind", json_text(alert->root_kind), "of_member",
                                      json_text(alert->root_member), "text",
                                      json_text(alert_as_consequence(alert).text)));
    return json;
}

const char *failover_describe(const Failover *failover, char ret_text[static REASON_MAX_LENGTH + 1]) {
    const size_t size = REASON_MAX_LENGTH + 1;
    if (strcmp(failover->from, failover->to) == 0)
        str_print(ret_text, size, "a failover back to %s", failover->to);
    else
        str_print(ret_text, size, "a failover from %s to %s", failover->from, failover->to);
    bool has_duration = failover->duration_ms != DURATION_UNKNOWN;
    str_append(ret_text, size, "%s ",
               has_duration ? STR_FORMAT(" took %.1f s, and", (double)failover->duration_ms / 1000) : "");
    if (failover->lost_bytes > 0)
        str_append(ret_text, size, "lost at least %s of WAL",
                   size_text(failover->lost_bytes, (char[SIZE_TEXT_MAX]){0}));
    else
        str_append(ret_text, size, "%s",
                   failover->has_every_commit ? "lost no acknowledged commit" : "may have lost commits");
    char why[sizeof failover->why - 1]; /* a reason that fills its field was cut, and then ends with dots */
    size_t room = size - strlen(ret_text) - strlen(" ()");
    str_append(ret_text, size, " (%s)", str_print(why, room < sizeof why ? room : sizeof why, "%s", failover->why));
    return ret_text;
}
