#include "cli/upgrade/tracking.h"

#include "base/str.h"
#include "base/time.h"
#include "cli/upgrade/report.h"
#include "client/text.h"
#include "client/waiter.h"

#define SILENCE_MAX       msec(60000) /* of the daemon that we ask */
#define REPORTS_WAIT      msec(3000)  /* for the members' last reports, which travel apart from the log */
#define LINE_PAUSE        msec(2000)  /* between two lines about one phase */
#define WATCH_HINT        "\"ttorch upgrade status --wait\" shows the progress."
#define CHECKS_HINT       "Only the checks continue, and no upgrade begins. Run the command again when they have ended."
#define CANCEL_HINT(verb) "The switch stays requested; to withdraw it: ttorch upgrade " verb " --cancel. " WATCH_HINT

enum verdict { UNDER_WAY, REACHED, MISSED };

json_t *tracking_get(const struct upgrade_order *order) {
    struct error error;
    json_t *state = NULL;
    if (client_get_if_known(&order->client, "/v1/upgrade", &state, &error) != OK)
        cli_failed(&error);
    else if (state == NULL)
        cli_fail("Install this release of ttorch on all members first.", "that ttorchd cannot upgrade PostgreSQL");
    return state;
}

/* ---- has it ended? ---- */

static bool is_resting(const json_t *state) {
    return flag_of(state, "ready") || (state_is(state, "phase", "keeping") && flag_of(state, "redundant"));
}

static enum verdict judge_switch(const json_t *state, int64_t number) {
    const json_t *last = json_object_get(state, "last_request");
    if (number_of(json_object_get(state, "request"), "number") == number)
        return UNDER_WAY;
    if (number_of(last, "number") != number)
        return MISSED;
    if (flag_of(last, "granted"))
        return flag_of(state, "redundant") ? REACHED : UNDER_WAY;
    return state_is(state, "phase", "finishing") ? UNDER_WAY : MISSED;
}

static enum verdict judge(const json_t *state, int64_t number, enum goal goal) {
    bool has_ended = state_is(state, "phase", "none");
    if (number_of(state, "index") < number || !state_has_contact(state))
        return UNDER_WAY;
    if (number_of(state, "number") > number) /* a later upgrade has replaced all that we could know */
        return MISSED;
    switch (goal) {
    case GOAL_CHECKED:
        return !has_ended ? UNDER_WAY : STR_IS_ONE_OF(text_of(state, "end"), "checked", "refused") ? REACHED : MISSED;
    case GOAL_BEGUN:
        return has_ended ? MISSED : state_is(state, "phase", "checking") ? UNDER_WAY : REACHED;
    case GOAL_READY:
        return has_ended ? MISSED : is_resting(state) ? REACHED : UNDER_WAY;
    case GOAL_SWITCHED:
        return judge_switch(state, number);
    case GOAL_SETTLED:
        if (has_ended)
            return STR_IS_ONE_OF(text_of(state, "end"), "refused", "failed") ? MISSED : REACHED;
        return is_resting(state) && !state_switch_is_due(state) ? REACHED : UNDER_WAY;
    case GOAL_ENDED:
        return has_ended ? REACHED : UNDER_WAY;
    case GOAL_RECORDED:
        break;
    }
    return REACHED;
}

/* The checks or the upgrade have ended, but the daemon that we ask has not heard each member's last report yet. */
static bool lacks_results(const json_t *state) {
    bool were_checks = STR_IS_ONE_OF(text_of(state, "end"), "checked", "refused");
    if (!state_is(state, "phase", "none"))
        return false;
    EACH_ROW(member, json_object_get(state, "members")) {
        bool has_result = STR_IS_ONE_OF(text_of(member, "state"), "done", "failed", "broken");
        if (flag_of(member, "heard") && (were_checks ? !has_result : flag_of(member, "has_side")))
            return true;
    }
    return false;
}

static void explain_miss(const json_t *state, int64_t number) {
    const char *reason = text_of(state, "reason"),
               *status_hint = "See \"ttorch upgrade status\" and \"ttorch history\".";
    const char *remedy = STR_FORMAT("%s%s", text_of(state, "remedy"), *text_of(state, "remedy") != '\0' ? " " : "");
    char command[BEGIN_COMMAND_MAX];
    if (number_of(state, "number") > number)
        cli_fail(status_hint, "another upgrade has begun meanwhile");
    else if (state_is(state, "end", "refused") && report_print_findings(stderr, state) > 0)
        cli_fail("", "the checks for PostgreSQL %lld have failed, and the upgrade has not begun",
                 (long long)number_of(state, "to_major"));
    else if (state_is(state, "end", "refused"))
        cli_fail("", "the upgrade has not begun: %s", reason);
    else if (state_is(state, "end", "failed"))
        cli_fail(STR_FORMAT("%sThe cluster stays on PostgreSQL %lld. Correct the cause, and run \"%s\" again.", remedy,
                            (long long)number_of(state, "live_major"), state_begin_command(state, command)),
                 "%s: %s", text_of(state, "text"), reason);
    else if (state_is(state, "phase", "none"))
        cli_fail(status_hint, "%s", text_of(state, "text"));
    else if (number_of(json_object_get(state, "last_request"), "number") != number)
        cli_fail(status_hint, "another request has replaced this one");
    else
        cli_fail(STR_FORMAT("%sThe cluster stays on PostgreSQL %lld. \"ttorch upgrade status\" shows what you can do.",
                            remedy, (long long)number_of(state, "live_major")),
                 "%s", *reason != '\0' ? reason : "the switch was called off");
}

/* ---- the progress ---- */

struct told {
    char phase[16], line[1024], reason[512];
    nsec at;
};

static void word_standbys(const json_t *state, char *line, size_t size) {
    const char *primary = text_of(state, "primary"), *separator = ": ";
    str_print(line, size, "PostgreSQL %lld accepts writes on %s; waiting for its standbys",
              (long long)number_of(state, "live_major"), primary);
    EACH_ROW(member, json_object_get(state, "members")) {
        if (flag_of(member, "streams") || !flag_of(member, "heard") || state_is(member, "name", primary))
            continue;
        str_append(line, size, "%s%s", separator, text_of(member, "name"));
        separator = ", ";
    }
}

static const char *word_progress(const json_t *state, char *line, size_t size) {
    const char *waiting = text_of(state, "waiting");
    long long live = number_of(state, "live_major");
    bool was_granted = flag_of(json_object_get(state, "last_request"), "granted") && !state_switch_is_due(state) &&
                       strcmp(text_of(state, "phase"), "finishing") != 0;
    if (!state_has_contact(state))
        str_print(line, size, "this member has no contact with the majority");
    else if (was_granted && !flag_of(state, "open"))
        str_print(line, size, "waiting for a primary with PostgreSQL %lld", live);
    else if (was_granted && !flag_of(state, "redundant"))
        word_standbys(state, line, size);
    else
        str_print(line, size, "%s", text_of(state, "text"));
    if (flag_of(state, "paused"))
        str_append(line, size, " (the cluster is paused; see \"ttorch resume\")");
    else if (*waiting != '\0' && flag_of(state, "ready"))
        str_append(line, size, " (%s)", waiting);
    else if (state_is(state, "phase", "restarting"))
        str_append(line, size, " (\"ttorch status\" shows the details)");
    return line;
}

static void print_progress(const json_t *state, struct told *told) {
    char line[sizeof told->line];
    const char *reason = text_of(state, "reason");
    if (strcmp(reason, told->reason) != 0 && *reason != '\0')
        puts(reason);
    STR_SET(told->reason, "%s", reason);
    bool is_soon = state_is(state, "phase", told->phase) && time_now() < told->at + LINE_PAUSE;
    if (!is_soon && strcmp(word_progress(state, line, sizeof line), told->line) != 0) {
        puts(line);
        report_print_findings(stdout, state);
        memcpy(told->line, line, sizeof line);
        STR_SET(told->phase, "%s", text_of(state, "phase"));
        told->at = time_now();
    }
    fflush(stdout);
}

/* Returns the hint for an operator who stops waiting, and lets Ctrl-C print it. */
static const char *choose_leaving_hint(const json_t *state, enum goal goal, bool is_requested) {
    const char *hint = goal == GOAL_CHECKED            ? CHECKS_HINT
                       : !is_requested                 ? WATCH_HINT
                       : flag_of(state, "is_switched") ? CANCEL_HINT("back")
                                                       : CANCEL_HINT("switch");
    waiter_on_interrupt(hint);
    return hint;
}

static status track(const struct upgrade_order *order, int64_t number, enum goal goal, json_t **state) {
    struct waiter waiter = waiter_begin(&order->client, order->timeout > 0 ? order->timeout : WAITER_FOREVER);
    waiter.silence_max = SILENCE_MAX;
    const char *hint = choose_leaving_hint(*state, goal, goal == GOAL_SWITCHED);
    nsec ended_at = 0;
    struct told told = {.at = 0};
    STR_SET(told.reason, "%s", text_of(*state, "reason"));
    while (waiter_get(&waiter, "/v1/upgrade", state)) {
        const json_t *next = *state;
        nsec answered_at = time_now();
        if (number_of(next, "index") >= number)
            hint = choose_leaving_hint(next, goal, json_is_object(json_object_get(next, "request")));
        enum verdict verdict = judge(next, number, goal);
        if (verdict == UNDER_WAY && !order->json && number_of(next, "index") >= number)
            print_progress(next, &told);
        if (verdict != UNDER_WAY && ended_at == 0)
            ended_at = answered_at;
        if (verdict == UNDER_WAY || (lacks_results(next) && answered_at < ended_at + REPORTS_WAIT))
            continue;
        if (verdict == MISSED)
            explain_miss(next, number);
        return verdict == REACHED ? OK : FAILED;
    }
    if (waiter_is_late(&waiter))
        cli_fail(hint, "not finished after %g s; the cluster continues in the background", order->timeout);
    else
        cli_fail("Run \"ttorch upgrade status\" on another member.", "the result is not known: %s", waiter.error.text);
    return FAILED;
}

static void warn_of_other_primary(const char *former, const json_t *state) {
    const char *primary = text_of(state, "primary");
    if (*former != '\0' && *primary != '\0' && strcmp(former, primary) != 0)
        fprintf(stderr,
                "ttorch: warning: the primary has changed from %s to %s. Unlogged tables can be empty now, and "
                "replication slots can be missing\nhint: See \"ttorch history\" and \"ttorch slot list\".\n",
                former, primary);
}

status tracking_await(const struct upgrade_order *order, int64_t number, enum goal goal, json_t **state) {
    char primary[NAME_MAX_LENGTH + 1];
    STR_SET(primary, "%s", text_of(*state, "primary"));
    fflush(stdout);
    status result = track(order, number, goal, state);
    waiter_on_interrupt(NULL);
    if (goal == GOAL_SWITCHED || goal == GOAL_READY)
        warn_of_other_primary(primary, *state);
    return result;
}

status tracking_post(const struct upgrade_order *order, const char *path, json_t *body, enum goal goal,
                     json_t **state) {
    struct error error;
    int64_t number;
    if (cli_request(&order->client, path, body, &number, &error) == OK)
        return tracking_await(order, number, goal, state);
    cli_failed(&error);
    return FAILED;
}

int tracking_conclude(const struct upgrade_order *order, json_t *state, status result) {
    if (order->json) {
        json_object_set_new(state, "result", json_string(result == OK ? "done" : "failed"));
        cli_print_json(state);
    } else if (result == OK)
        report_print_next(state);
    return result == OK ? EXIT_DONE : EXIT_FAILED;
}
