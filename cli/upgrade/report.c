#include "cli/upgrade/report.h"

#include <ctype.h>

#include "base/str.h"
#include "client/cluster_status.h"
#include "client/text.h"

bool state_is(const json_t *json, const char *key, const char *text) { return strcmp(text_of(json, key), text) == 0; }

bool state_has_contact(const json_t *state) { return flag_of(state, "fresh") || flag_of(state, "lease_ended"); }

bool state_switch_is_due(const json_t *state) {
    const json_t *request = json_object_get(state, "request");
    return json_is_object(request) && number_of(request, "at_ms") <= number_of(state, "time_ms");
}

const char *state_begin_command(const json_t *state, char command[static BEGIN_COMMAND_MAX]) {
    return str_print(command, BEGIN_COMMAND_MAX, "ttorch upgrade %lld%s --port %lld",
                     (long long)number_of(state, "to_major"), flag_of(state, "in_place") ? " --in-place" : "",
                     (long long)number_of(state, "port"));
}

unsigned report_print_findings(FILE *out, const json_t *state) {
    unsigned count = 0;
    EACH_ROW(member, json_object_get(state, "members")) {
        EACH_ROW(finding, json_object_get(member, "findings")) {
            fprintf(out, "%s: %s\n", text_of(member, "name"), text_of(finding, "text"));
            if (*text_of(finding, "remedy") != '\0')
                fprintf(out, "  hint: %s\n", text_of(finding, "remedy"));
            count++;
        }
        if (number_of(member, "more_findings") > 0)
            fprintf(out, "%s: %lld more, which the next try shows when these are corrected\n", text_of(member, "name"),
                    (long long)number_of(member, "more_findings"));
    }
    return count;
}

static void print_command(const char *command, const char *what) { printf("  %-35s %s\n", command, what); }

static void print_choices(const json_t *state) {
    long long live = number_of(state, "live_major"), side = number_of(state, "side_major");
    bool is_switched = flag_of(state, "is_switched"), is_kept = state_is(state, "phase", "keeping");
    const char *verb = is_switched ? "ttorch upgrade back" : "ttorch upgrade switch";
    if (state_switch_is_due(state) || !(is_kept || flag_of(state, "ready")))
        print_command("ttorch upgrade status --wait", "follow the progress");
    if (json_is_object(json_object_get(state, "request")))
        print_command(STR_FORMAT("%s --cancel", verb), "withdraw the request for a switch");
    else if (!is_kept)
        print_command(verb, STR_FORMAT("%s PostgreSQL %lld", is_switched ? "return to" : "change to", side));
    else if (is_switched && !flag_of(state, "in_place"))
        print_command(verb, STR_FORMAT("copy all rows to PostgreSQL %lld again, and return to it", side));
    if ((is_kept && is_switched && *text_of(state, "keeper_fault") == '\0') || flag_of(state, "needs_any_member"))
        print_command("ttorch upgrade back --accept-loss",
                      STR_FORMAT("return to PostgreSQL %lld, and lose the commits that it lacks", side));
    print_command("ttorch upgrade finish",
                  STR_FORMAT("stay on PostgreSQL %lld, and remove the data of %lld", live, side));
}

void report_print_next(const json_t *state) {
    if (state_is(state, "phase", "none"))
        return;
    puts("Next:");
    if (flag_of(state, "paused"))
        print_command("ttorch resume", "end the pause, during which no switch happens");
    if (state_is(state, "phase", "finishing") || flag_of(state, "checks_only"))
        print_command("ttorch upgrade status --wait", "follow the progress");
    else
        print_choices(state);
}

static void add_row(struct table *table, const json_t *member) {
    char lag[TEXT_MAX] = "";
    bool has_failed = STR_IS_ONE_OF(text_of(member, "state"), "failed", "broken"), is_heard = flag_of(member, "heard");
    bool is_idle =
        state_is(member, "task", "none") || (state_is(member, "task", "keep") && !flag_of(member, "has_side"));
    int64_t major = number_of(member, "major");
    if (number_of(member, "lag_bytes") >= 0)
        text_bytes((uint64_t)number_of(member, "lag_bytes"), lag);
    table_cell(table, BOLD, text_of(member, "name"));
    table_cell(table, PLAIN, major > 0 ? STR_FORMAT("%lld", (long long)major) : "-");
    table_cell(table, PLAIN, is_idle ? "-" : text_of(member, "task"));
    table_cell(table, has_failed || !is_heard ? RED : PLAIN, is_heard ? text_of(member, "state") : "unreachable");
    table_cell(table, PLAIN, lag);
    table_cell(table, PLAIN, state_is(member, "state", "done") ? "" : text_of(member, "step"));
}

static void print_members(const json_t *state) {
    static const struct table_column columns[] = {{"Member", false}, {"PostgreSQL", false}, {"Task", false},
                                                  {"State", false},  {"Lag", true},         {"Step", false},
                                                  {NULL, false}};
    auto_table struct table *table = table_new(columns);
    EACH_ROW(member, json_object_get(state, "members"))
        add_row(table, member);
    putchar('\n');
    table_print(table, stdout, text_colours(stdout));
    putchar('\n');
}

static void print_request(const json_t *state) {
    const json_t *request = json_object_get(state, "request");
    char when[TEXT_MAX];
    if (!json_is_object(request))
        return;
    printf("A switch to PostgreSQL %lld%s is ", (long long)number_of(state, "side_major"),
           flag_of(request, "accepts_loss") ? ", with the loss of commits," : "");
    if (state_switch_is_due(state))
        puts("requested.");
    else
        printf("planned for %s.\n", text_time(number_of(request, "at_ms"), number_of(state, "time_ms"), when));
}

static void print_leftovers(const json_t *state) {
    EACH_ROW(member, json_object_get(state, "members"))
        if (flag_of(member, "has_side"))
            printf("%s had a second data directory at its last report. It removes it when it follows the primary.\n",
                   text_of(member, "name"));
}

void report_print_state(const json_t *state) {
    const char *text = text_of(state, "text");
    bool runs = !state_is(state, "phase", "none");
    if (!state_has_contact(state))
        puts("This member has no contact with the majority, so this may be out of date.");
    if (runs && !flag_of(state, "checks_only"))
        printf("Upgrade from PostgreSQL %lld to %lld%s. The cluster is on %lld.\n",
               (long long)number_of(state, "from_major"), (long long)number_of(state, "to_major"),
               flag_of(state, "in_place") ? ", in place" : "", (long long)number_of(state, "live_major"));
    if (runs)
        printf("Now: %s.\n", text);
    else if (*text != '\0')
        printf("%c%s.\n", toupper((unsigned char)*text), text + 1);
    print_request(state);
    if (*text_of(state, "reason") != '\0' && !state_is(state, "end", "done")) {
        printf("Earlier: %s\n", text_of(state, "reason"));
        if (*text_of(state, "remedy") != '\0' && !state_is(state, "end", "cancelled"))
            printf("  hint: %s\n", text_of(state, "remedy"));
    }
    if (runs && *text_of(state, "waiting") != '\0')
        printf("The coordinator reports: %s\n", text_of(state, "waiting"));
    if (runs)
        print_members(state);
    else if (!STR_IS_ONE_OF(text_of(state, "end"), "checked", "refused")) /* checks have a scratch directory */
        print_leftovers(state);
    report_print_findings(stdout, state);
    report_print_next(state);
}
