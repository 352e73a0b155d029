/* `ttorch upgrade`: a new major version of PostgreSQL. This file reads the command line. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/common/job.h"
#include "cli/upgrade/findings_print.h"
#include "cli/upgrade/order.h"
#include "cli/upgrade/rehearse.h"
#include "cli/upgrade/report.h"
#include "cli/upgrade/tracking.h"
#include "client/cluster_status.h"
#include "client/moment.h"
#include "client/text.h"
#include "model/operations/conflicts.h"
#include "model/upgrade/upgrade.h"
#include "tasks/backup/repository/pgbackrest.h"
#include "tasks/upgrade/check/overview.h"

/* ---- the steps ---- */

/* An operator's steps in an upgrade that has begun. Each returns the exit status, and may replace `*state`, the answer
 * to GET /v1/upgrade. */

/* Every plan that leads to a switch has this line. */
#define STEPS_FAULT_WARNING \
    "If the primary crashes or is replaced during the switch, unlogged tables are emptied, and slots can be lost.\n"

/* The daemon refuses the request if the upgrade or its live version is not the one that the operator was asked about.
 */
static json_t *name_upgrade(const json_t *state) {
    return json_pack("{s:I, s:b}", "number", (json_int_t)number_of(state, "number"), "is_switched",
                     flag_of(state, "is_switched"));
}

/* Adds --at and --within to the body of a request, and returns it. */
static json_t *steps_add_times(const struct upgrade_order *order, json_t *body) {
    if (order->at_ms != 0)
        json_object_set_new(body, "at_ms", json_integer((json_int_t)order->at_ms));
    if (order->within > 0)
        json_object_set_new(body, "within_ms", json_integer((json_int_t)(order->within * 1000 + 0.999)));
    return body;
}

/* Prints the plan, and asks. Returns false, with the exit status, if the command ends here. */
static bool is_confirmed(const struct upgrade_order *order, const char *plan, int *ret_code) {
    *ret_code = order->dry_run ? EXIT_DONE : EXIT_FAILED;
    if (!order->json)
        fputs(plan, stdout);
    else if (order->dry_run) {
        json_auto_t *json = json_pack("{s:s, s:s}", "result", "planned", "text", plan);
        cli_print_json(json);
    }
    return !order->dry_run && (order->yes || cli_confirmed());
}

static int refuse_without_upgrade(const json_t *state) {
    if (state_is(state, "phase", "finishing"))
        return cli_fail("\"ttorch upgrade status --wait\" shows the progress.", "the upgrade is being finished");
    if (flag_of(state, "checks_only") && !state_is(state, "phase", "none"))
        return cli_fail("Begin the upgrade when they have ended.", "only the checks of an upgrade are running");
    return cli_fail("To begin one: ttorch upgrade VERSION", "no upgrade is in progress");
}

/* ---- switch and back ---- */

static int check_switch(const struct upgrade_order *order, bool goes_back, const json_t *state) {
    long long live = number_of(state, "live_major"), side = number_of(state, "side_major");
    bool is_kept = state_is(state, "phase", "keeping");
    char command[BEGIN_COMMAND_MAX];
    if (STR_IS_ONE_OF(text_of(state, "phase"), "none", "finishing") || flag_of(state, "checks_only"))
        return refuse_without_upgrade(state);
    if (!goes_back && flag_of(state, "is_switched"))
        return cli_fail(STR_FORMAT("To stay on it: ttorch upgrade finish. To return to %lld: ttorch upgrade back%s",
                                   side, order->cancels ? "; to withdraw that request, add --cancel" : ""),
                        "the cluster has already switched to PostgreSQL %lld", live);
    if (goes_back && !flag_of(state, "is_switched"))
        return cli_fail(order->cancels ? "To withdraw a request for a switch: ttorch upgrade switch --cancel"
                                       : "To cancel the upgrade: ttorch upgrade finish",
                        "the cluster is on its old version, PostgreSQL %lld, so there is no way back to take", live);
    if (order->cancels)
        return json_is_object(json_object_get(state, "request"))
                   ? EXIT_DONE
                   : cli_fail(goes_back ? "" : "To cancel the whole upgrade: ttorch upgrade finish",
                              "no switch is requested");
    if (STR_IS_ONE_OF(text_of(state, "phase"), "comparing", "switching"))
        return cli_fail("\"ttorch upgrade status --wait\" shows the progress.", "a switch is already in progress");
    if (flag_of(state, "paused"))
        return cli_fail("", "%s", conflict_between(LONG_VERSION_SWITCH, LONG_PAUSE));
    if (is_kept && !goes_back)
        return cli_fail(
            STR_FORMAT("Run \"ttorch upgrade finish\", and then \"%s\".", state_begin_command(state, command)),
            "the data of PostgreSQL %lld was given up", side);
    if (order->accepts_loss && order->at_ms != 0)
        return cli_fail("Leave out --at.", "a switch that accepts a loss can begin only at once");
    if (order->accepts_loss && !flag_of(state, "needs_any_member") && *text_of(state, "keeper_fault") != '\0')
        return cli_fail(
            *text_of(state, "keeper") != '\0'
                ? STR_FORMAT("That member is %s. \"ttorch upgrade status\" shows what you can do.",
                             text_of(state, "keeper"))
                : "If its host still has that data, start ttorchd there. If it is no member: ttorch member add NAME",
            "%s", text_of(state, "keeper_fault"));
    if (goes_back && flag_of(state, "in_place") && !order->accepts_loss)
        return cli_fail("To lose these commits: ttorch upgrade back --accept-loss",
                        "the kept data of PostgreSQL %lld lacks all commits since the upgrade", side);
    if (flag_of(state, "in_place") && order->within > 0)
        return cli_fail("Omit --within. Writes then stop for as long as pg_upgrade runs.",
                        "--within cannot limit the switch of an upgrade in place");
    return EXIT_DONE;
}

static const char *plan_switch(const struct upgrade_order *order, const json_t *state, char *plan, size_t size) {
    long long live = number_of(state, "live_major"), side = number_of(state, "side_major");
    char when[TEXT_MAX];
    str_print(plan, size, "This changes the cluster from PostgreSQL %lld to %lld", live, side);
    if (order->at_ms != 0)
        str_append(plan, size, " at %s", text_time((int64_t)order->at_ms, number_of(state, "time_ms"), when));
    str_append(plan, size, "%s.\n",
               flag_of(state, "ready") || order->accepts_loss ? "" : ", but not before the copy is ready");
    if (json_is_object(json_object_get(state, "request")))
        str_append(plan, size, "It replaces the earlier request for a switch.\n");
    if (side < live)
        str_append(
            plan, size,
            "Check pg_hba.conf on each host first: a rule that the old version lacks can let rejected roles in.\n"
            "If you use PgBouncer 1.26 or later, restart it afterwards. It keeps setting parameters that "
            "PostgreSQL %lld has reported, which can fail every new client.\n",
            live);
    if (order->accepts_loss && flag_of(state, "in_place"))
        str_append(plan, size, "ALL COMMITS SINCE THE UPGRADE (%s) ARE LOST. ",
                   text_time(number_of(state, "switched_ms"), number_of(state, "time_ms"), when));
    else if (order->accepts_loss)
        str_append(plan, size,
                   "ALL COMMITS THAT THE COPY LACKS ARE LOST. Without --accept-loss, ttorch completes the copy first.\n"
                   "Sequences, roles, passwords, large objects, materialized views and unlogged tables CAN RETURN TO "
                   "THEIR STATE AT THE SWITCH, although later rows stay. Stop your applications first. Afterwards, "
                   "raise each sequence above its column's highest value with setval.\n");
    if (order->accepts_loss)
        str_append(plan, size,
                   "The replication slots are lost. Set up each subscription that reads from this cluster again, as "
                   "docs/UPGRADE.md shows: one that keeps its position can SKIP NEW COMMITS.\n%s",
                   flag_of(state, "in_place")
                       ? ""
                       : "This cluster's own subscriptions stay disabled. After \"ttorch upgrade "
                         "finish\", check their tables, and create them again.\n");
    if (order->accepts_loss && flag_of(state, "needs_any_member"))
        return str_append(
            plan, size,
            "Now, %s.\nOf the members that answer, the one with the most WAL of %lld makes that data live. "
            "IT CAN ALSO LACK COMMITS FROM BEFORE THE SWITCH, if that standby was behind, and its unlogged "
            "tables are empty. All sessions end.\n",
            text_of(state, "text"), side);
    if (order->accepts_loss)
        return str_append(
            plan, size,
            "The data of %lld on %s becomes live as it is, and that member becomes the primary, whatever its priority. "
            "All sessions end, and any standbys are cloned again.%s\n",
            side, text_of(state, "keeper"),
            flag_of(state, "in_place")
                ? ""
                : " That fails if ttorch has emptied its tables to copy all rows again, and has not completed that.");
    str_append(plan, size, STEPS_FAULT_WARNING);
    if (flag_of(state, "in_place"))
        return str_append(plan, size, "All sessions end, and writes stop while pg_upgrade runs.\n");
    if (state_is(state, "phase", "keeping"))
        str_append(plan, size, "First, all rows are copied to PostgreSQL %lld again.\n", side);
    return str_append(plan, size,
                      "ttorch compares both versions' data, pauses writes, and ends all sessions. If the copy does not "
                      "have every commit within %g s, PostgreSQL %lld continues.\n",
                      order->within > 0 ? order->within : UPGRADE_WITHIN_MS / 1000.0, live);
}

/* Says what is known after a request for a switch has been granted, or recorded for later. */
static void steps_print_switch(const struct upgrade_order *order, const json_t *state) {
    char when[TEXT_MAX];
    if (order->json)
        return;
    if (order->at_ms != 0) {
        printf("The switch to PostgreSQL %lld is recorded for %s.\n", (long long)number_of(state, "side_major"),
               text_time((int64_t)order->at_ms, number_of(state, "time_ms"), when));
        return;
    }
    printf("PostgreSQL %lld accepts writes on %s.\n", (long long)number_of(state, "live_major"),
           text_of(state, "primary"));
    EACH_ROW(member, json_object_get(state, "members")) {
        bool follows = flag_of(member, "streams") && number_of(member, "major") == number_of(state, "live_major");
        if (!state_is(member, "name", text_of(state, "primary")))
            printf("%s %s\n", text_of(member, "name"),
                   follows ? "streams from it." : "does not stream from it yet; see \"ttorch status\".");
    }
    if (order->accepts_loss && !flag_of(state, "in_place"))
        puts("Raise each sequence with setval before your applications write.");
    printf("Now: %s.\n", text_of(state, "text"));
}

static int withdraw(const struct upgrade_order *order, json_t **state) {
    long long side = number_of(*state, "side_major");
    bool ends_upgrade = flag_of(*state, "in_place") && state_is(*state, "phase", "switching");
    int code;
    struct upgrade_order unasked = *order;
    unasked.yes = order->yes || !ends_upgrade;
    if (!is_confirmed(&unasked,
                      STR_FORMAT("This withdraws the request for a switch to PostgreSQL %lld%s.\n", side,
                                 ends_upgrade ? ", and ends the upgrade, because pg_upgrade may have begun" : ""),
                      &code))
        return code;
    status result = tracking_post(order, "/v1/upgrade/withdraw", name_upgrade(*state), GOAL_RECORDED, state);
    if (result == OK && !order->json)
        puts("The request is withdrawn.");
    return tracking_conclude(order, *state, result);
}

/* `upgrade switch`, or with `goes_back` `upgrade back`. */
static int steps_switch(const struct upgrade_order *order, bool goes_back, json_t **state) {
    char plan[2048];
    int code = check_switch(order, goes_back, *state);
    if (code != EXIT_DONE)
        return code;
    if (order->cancels)
        return withdraw(order, state);
    if (!is_confirmed(order, plan_switch(order, *state, plan, sizeof plan), &code))
        return code;
    json_t *body = steps_add_times(order, name_upgrade(*state));
    json_object_set_new(body, "accept_loss", json_boolean(order->accepts_loss));
    json_object_set_new(body, "any_member", json_boolean(order->accepts_loss && flag_of(*state, "needs_any_member")));
    status result =
        tracking_post(order, "/v1/upgrade/switch", body, order->at_ms != 0 ? GOAL_RECORDED : GOAL_SWITCHED, state);
    if (result == OK)
        steps_print_switch(order, *state);
    return tracking_conclude(order, *state, result);
}

/* ---- finish ---- */

static const char *plan_finish(const json_t *state, char *plan, size_t size) {
    long long live = number_of(state, "live_major"), side = number_of(state, "side_major");
    bool is_switched = flag_of(state, "is_switched");
    str_print(plan, size, "This %s the upgrade: the cluster stays on PostgreSQL %lld.\n",
              is_switched ? "finishes" : "cancels", live);
    str_append(plan, size, "Each member removes its data of PostgreSQL %lld%s.\n", side,
               flag_of(state, "in_place") ? "" : ", and the primary removes the upgrade's objects from all databases");
    if (json_is_object(json_object_get(state, "request")))
        str_append(plan, size, "The requested switch to %lld does not happen.\n", side);
    if (number_of(state, "switched_ms") > 0 && !flag_of(state, "open"))
        str_append(
            plan, size,
            "THERE IS NO PRIMARY. If no member with the data of %lld returns, only a restore of a backup remains.\n",
            live);
    if (flag_of(state, "needs_any_member"))
        str_append(plan, size, "Instead, \"ttorch upgrade back --accept-loss\" can use a standby's data of %lld.\n",
                   side);
    if (flag_of(state, "was_lossy"))
        str_append(
            plan, size,
            "The data of %lld has the commits that \"ttorch upgrade back --accept-loss\" gave up. This deletes them.\n",
            side);
    if (!flag_of(state, "in_place"))
        str_append(plan, size, "If you have changed the owners of functions for the checks, change them back.\n");
    if (is_switched)
        str_append(plan, size,
                   "After that, \"ttorch upgrade back\" is not possible.\n"
                   "ttorch does not update extensions. Afterwards, run ALTER EXTENSION name UPDATE in each database.\n"
                   "Before you purge the old packages, check that \"ttorch doctor\" finds no problem.\n");
    return plan;
}

static int steps_finish(const struct upgrade_order *order, json_t **state) {
    char plan[1024];
    int code;
    if (STR_IS_ONE_OF(text_of(*state, "phase"), "none", "finishing"))
        return refuse_without_upgrade(*state);
    if (!is_confirmed(order, plan_finish(*state, plan, sizeof plan), &code))
        return code;
    status result = tracking_post(order, "/v1/upgrade/finish", name_upgrade(*state), GOAL_ENDED, state);
    if (result == OK && !order->json)
        report_print_state(*state);
    return tracking_conclude(order, *state, result);
}

/* ---- the plan, which follows the checks: each failure, and what the upgrade needs and does ---- */

/* The estimates assume a modest host. */
#define COPIED_BYTES_PER_MS  (100 * 1024)
#define CONVERSION_MS        5000
#define DATABASE_MS          1000        /* of the conversion, for each database, */
#define RELATION_MS          4           /* and for each table, index or sequence */
#define INDEXED_BYTES_PER_MS (10 * 1024) /* of the table, for an index that is rebuilt */
#define SWITCH_MS            1000
#define SEQUENCES_PER_MS     8

/* ---- this host's look at the databases ---- */

struct look {
    enum rule_choice choice; /* the refusing rules run here only to name all objects of a failure */
    struct overview overview;
    json_t *of_host, *of_databases;
    char member[NAME_MAX_LENGTH + 1];
};

/* The catalogs of a delayed replica are out of date. */
static status look_here(struct look *look, const struct cluster_status *cluster, unsigned to_major, bool in_place,
                        struct error *error) {
    auto_close_backups struct backups host = {0};
    if (!cli_can_read_settings())
        return error_set(error, "this user cannot read the settings of a member on this host");
    if (cli_open_host(&host, error) != OK)
        return FAILED;
    STR_SET(look->member, "%s", host.config->member);
    if (json_is_object(status_member(cluster, look->member)->delay))
        return error_set(error, "%s is a delayed replica", look->member);

    auto_free struct task *task = memory_zeroed(sizeof *task);
    overview_make_task(task, host.config, to_major, in_place);
    return overview_make(&look->overview, task, look->choice, look->of_host, look->of_databases, error);
}

static void add_of_level(json_t *list, json_t *findings, enum finding_level level) {
    json_auto_t *selected = findings_select(findings, level);
    json_array_extend(list, selected);
}

/* ---- failures ---- */

/* A report cuts long texts off. */
static bool is_reported_as(const json_t *finding, const json_t *reported) {
    return strncmp(text_of(finding, "text"), text_of(reported, "text"), REASON_MAX_LENGTH - 8) == 0;
}

/* Adds the member's failures: those of its report, and the `known` ones, for which the report may have had no room. */
static void add_failures(json_t *failures, const json_t *member, json_t *known) {
    const json_t *reports = json_object_get(member, "findings");
    size_t first = json_array_size(failures);
    EACH_ROW(reported, reports) {
        bool is_known = false;
        EACH_ROW(finding, known)
            is_known = is_known || is_reported_as(finding, reported);
        if (!is_known)
            json_array_append_new(failures, json_copy((json_t *)reported));
    }
    if (json_array_size(reports) > 0) /* else its own check, which alone counts, has passed */
        json_array_extend(failures, known);
    int64_t unlisted = (int64_t)json_array_size(reports) + number_of(member, "more_findings") -
                       (int64_t)(json_array_size(failures) - first);
    if (unlisted > 0)
        json_array_append_new(
            failures, json_pack("{s:s, s:s}", "text",
                                STR_FORMAT("%lld more failure%s", (long long)unlisted, plural((uint64_t)unlisted)),
                                "remedy", "Run this command as root on that member, or again after the corrections."));
    for (size_t i = first; i < json_array_size(failures); i++)
        json_object_set(json_array_get(failures, i), "member", json_object_get(member, "name"));
}

static void add_members(json_t *plan, const json_t *upgrade, const struct look *look) {
    json_t *failures = json_array(), *hosts = json_array();
    EACH_ROW(member, json_object_get(upgrade, "members")) {
        json_auto_t *known = json_array();
        const char *name = text_of(member, "name");
        if (strcmp(name, look->member) == 0)
            add_of_level(known, look->of_host, FINDING_FAILURE);
        if (strcmp(name, text_of(upgrade, "keeper")) == 0)
            add_of_level(known, look->of_databases, FINDING_FAILURE);
        add_failures(failures, member, known);
        json_array_append_new(hosts, json_pack("{s:s, s:O?, s:O?}", "name", name, "needed_bytes",
                                               json_object_get(member, "needed_bytes"), "free_bytes",
                                               json_object_get(member, "free_bytes")));
    }
    if (json_array_size(failures) == 0 && strcmp(text_of(upgrade, "end"), "checked") != 0)
        json_array_append_new(failures, json_pack("{s:s, s:s}", "text", text_of(upgrade, "reason"), "remedy", ""));
    json_object_set_new(plan, "failures", failures);
    json_object_set_new(plan, "hosts", hosts);
}

/* ---- what will happen ---- */

static void add_estimates(json_t *plan, const struct overview *overview, bool in_place) {
    uint64_t copy_ms = overview->data_bytes / COPIED_BYTES_PER_MS;
    uint64_t conversion_ms = CONVERSION_MS + overview->databases * DATABASE_MS + overview->relations * RELATION_MS +
                             overview->reindexed_bytes / INDEXED_BYTES_PER_MS;
    uint64_t clone_ms = json_array_size(json_object_get(plan, "hosts")) > 1 ? copy_ms : 0;
    uint64_t build_ms = copy_ms + clone_ms + (in_place ? SWITCH_MS : conversion_ms);
    uint64_t pause_ms = SWITCH_MS + (in_place ? conversion_ms : overview->sequences / SEQUENCES_PER_MS);
    json_object_set_new(plan, "data_bytes", json_integer((json_int_t)overview->data_bytes));
    json_object_set_new(plan, "estimated_build_ms", json_integer((json_int_t)build_ms));
    json_object_set_new(plan, "estimated_pause_ms", json_integer((json_int_t)pause_ms));
    json_object_set_new(plan, "restarts", json_boolean(!in_place && !overview->is_logical));
}

#define ADD_NOTE(notes, ...) json_array_append_new(notes, json_string(STR_FORMAT(__VA_ARGS__)))

static void add_notes_of_members(json_t *notes, const struct cluster_status *cluster, bool in_place) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (holds_data(member) && json_is_object(member->delay))
            ADD_NOTE(notes,
                     "The delayed replica %s changes its version with the others. It then cannot show a time before "
                     "the switch.",
                     member->name);
        if (holds_data(member) && status_is_remote(cluster, member))
            ADD_NOTE(notes, "%s is at another site, and gets a whole new copy over the network %s.", member->name,
                     in_place ? "after the switch" : "in the background");
    }
}

static bool has_local_standby(const struct cluster_status *cluster) {
    unsigned count = 0;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        count += holds_data(member) && strcmp(member->duty, "observer") != 0 && !status_is_remote(cluster, member);
    return count > 1;
}

static void add_notes(json_t *plan, const struct cluster_status *cluster, const json_t *upgrade) {
    json_t *notes = json_array();
    const json_t *restarts = json_object_get(plan, "restarts");
    bool has_standbys = json_array_size(json_object_get(plan, "hosts")) > 1;
    long long from = number_of(upgrade, "from_major");
    if (flag_of(plan, "in_place")) {
        bool converts = has_local_standby(cluster) && json_is_false(json_object_get(upgrade, "has_older_member"));
        if (converts && !flag_of(upgrade, "clones_standbys"))
            ADD_NOTE(notes, "The standbys convert their own copies, and the new version opens with them.");
        else if (has_standbys)
            ADD_NOTE(notes, "The other members are cloned after the switch. Until then, commits are on one disk.");
        if (converts)
            ADD_NOTE(notes, "Port %lld must be free and open between the members, or the standbys are cloned.",
                     (long long)number_of(upgrade, "port"));
        ADD_NOTE(notes,
                 "%s keeps the data of PostgreSQL %lld until \"ttorch upgrade finish\". Going back loses all commits "
                 "since the switch.",
                 text_of(upgrade, "keeper"), from);
    } else {
        if (!json_is_false(restarts))
            ADD_NOTE(notes, "First, restarts for wal_level and pending settings %sinterrupt writes.",
                     json_is_true(restarts) ? "" : "may ");
        ADD_NOTE(notes, "DDL and GRANT fail until \"ttorch upgrade finish\". Create no database.");
        ADD_NOTE(notes, "\"ttorch upgrade back\" keeps all commits while %lld follows the new version.", from);
    }
    if (has_standbys)
        ADD_NOTE(notes, "If the primary changes before the switch, the copy begins again.");
    ADD_NOTE(notes, "pg_upgrade does not keep everything: see \"What is not kept\" in UPGRADE.md.");
    add_notes_of_members(notes, cluster, flag_of(plan, "in_place"));
    json_object_set_new(plan, "notes", notes);
}

/* `upgrade` is the daemon's description of the upgrade whose checks have ended, with the report of each member. The
 * databases are surveyed through this host's PostgreSQL; where that is impossible, the plan says so. It never fails.
 * The result is what --json prints. The caller frees it. */
static json_t *upgrade_plan_make(const struct cluster_status *cluster, const json_t *upgrade, unsigned to_major,
                                 bool in_place) {
    json_auto_t *of_host = json_array(), *of_databases = json_array();
    struct look look = {.choice = strcmp(text_of(upgrade, "end"), "checked") == 0 ? ADVISING_RULES : ALL_RULES,
                        .of_host = of_host,
                        .of_databases = of_databases};
    struct error error;
    bool has_looked = look_here(&look, cluster, to_major, in_place, &error) == OK;
    json_t *warnings = json_array(), *left_out = json_array();
    add_of_level(warnings, look.of_host, FINDING_WARNING);
    add_of_level(warnings, look.of_databases, FINDING_WARNING);
    add_of_level(left_out, look.of_databases, FINDING_LEFT_OUT);
    if (!has_looked) {
        error_prefix(&error, "this plan lacks the estimates and the warnings about the databases");
        error_hint(&error, "To see them, run \"ttorch upgrade %u --check%s\" as root on %s.", to_major,
                   in_place ? " --in-place" : "", text_of(upgrade, "keeper"));
        findings_add(warnings, FINDING_WARNING, "not_surveyed", &error);
    }
    json_t *plan = json_pack("{s:O?, s:i, s:b, s:b, s:o, s:o}", "from_major", json_object_get(upgrade, "from_major"),
                             "to_major", (int)to_major, "in_place", in_place, "surveyed", has_looked, "warnings",
                             warnings, "left_out", left_out);
    add_members(plan, upgrade, &look);
    if (has_looked)
        add_estimates(plan, &look.overview, in_place);
    add_notes(plan, cluster, upgrade);
    return plan;
}

/* The plan has a failure, so the upgrade must not begin. */
static bool upgrade_plan_refuses(const json_t *plan) { return json_array_size(json_object_get(plan, "failures")) > 0; }

/* ---- for people ---- */

/* An estimate has no use for more digits. */
static const char *word_estimate(int64_t ms, char buffer[static TEXT_MAX]) {
    bool is_short = ms < 90000;
    int64_t unit = is_short ? 1000 : 60000;
    return str_print(buffer, TEXT_MAX, "%lld %s", (long long)((ms + unit / 2) / unit), is_short ? "s" : "min");
}

static int64_t count_spare_bytes(const json_t *host) {
    return number_of(host, "free_bytes") - number_of(host, "needed_bytes");
}

static void print_disk(const json_t *hosts) {
    char needed[TEXT_MAX], left[TEXT_MAX];
    const json_t *fullest = NULL;
    EACH_ROW(host, hosts) {
        if (number_of(host, "needed_bytes") < 0)
            printf("  Disk   %s: not known\n", text_of(host, "name"));
        else if (fullest == NULL || count_spare_bytes(host) < count_spare_bytes(fullest))
            fullest = host;
    }
    if (fullest != NULL)
        printf("  Disk   %s%s needs about %s, and has %s free\n", text_of(fullest, "name"),
               json_array_size(hosts) > 1 ? ", which has the least room," : "",
               text_bytes((uint64_t)number_of(fullest, "needed_bytes"), needed),
               text_bytes((uint64_t)number_of(fullest, "free_bytes"), left));
}

static void print_needs(const json_t *plan) {
    char one[TEXT_MAX], other[TEXT_MAX];
    print_disk(json_object_get(plan, "hosts"));
    if (!flag_of(plan, "surveyed"))
        return;
    printf("  Time   an estimated %s to copy %s, while clients are served\n",
           word_estimate(number_of(plan, "estimated_build_ms"), one),
           text_bytes((uint64_t)number_of(plan, "data_bytes"), other));
    printf("  Pause  an estimated %s without %s at the switch\n",
           word_estimate(number_of(plan, "estimated_pause_ms"), one),
           flag_of(plan, "in_place") ? "writes, and in part without reads," : "writes");
    if (flag_of(plan, "in_place"))
        puts("         Routers and PgBouncers hold clients only for TTORCH_ROUTER_HOLD and pgbouncer.hold.");
}

/* The text of a finding has room for only some names. */
static bool is_any_list_long(const json_t *findings) {
    EACH_ROW(finding, findings)
        if (json_array_size(json_object_get(finding, "objects")) > 1)
            return true;
    return false;
}

/* Prints the failures with their remedies to stderr if there are any, and otherwise the plan to stdout. */
static void upgrade_plan_print(const json_t *plan) {
    long long to = number_of(plan, "to_major");
    if (upgrade_plan_refuses(plan)) {
        fflush(stdout);
        findings_print_failures(stderr, "Failed checks:", json_object_get(plan, "failures"));
        (void)cli_fail(is_any_list_long(json_object_get(plan, "failures")) ? "To list all objects, add --check --json."
                                                                           : "",
                       "the checks for PostgreSQL %lld have failed, and the upgrade has not begun", to);
        return;
    }
    printf("All hosts have passed the checks for PostgreSQL %lld.\nPlan: from PostgreSQL %lld to %lld, %s\n", to,
           (long long)number_of(plan, "from_major"), to,
           flag_of(plan, "in_place") ? "in place" : "by logical replication");
    print_needs(plan);
    EACH_ROW(note, json_object_get(plan, "notes"))
        printf("  - %s\n", json_string_value(note));
    findings_print_left_out(json_object_get(plan, "left_out"));
    findings_print_warnings(json_object_get(plan, "warnings"));
    putchar('\n');
}

/* ---- the command ---- */

enum action { BEGIN = 1, STATUS = 2, SWITCH = 4, BACK = 8, FINISH = 16 };

static struct upgrade_order order;
static const char *word, *at;
static const char *const actions[] = {"status", "switch", "back", "finish", NULL};

static const struct option options[] = {
    {"WHAT", OPTION_TEXT, NULL, "a major version, such as 17; or status, switch, back or finish", &word,
     .choices = actions},
    {"--check", OPTION_FLAG, NULL, "run the checks, and print the plan only", &order.checks_only, .excludes = 1,
     .actions = "VERSION"},
    {"--rehearse", OPTION_FLAG, NULL, "try the upgrade on an isolated copy on this host", &order.rehearses,
     .excludes = 1 | 2 | 4 | 8, .actions = "VERSION"},
    {"--in-place", OPTION_FLAG, NULL, "stop writes for pg_upgrade, and use no logical replication", &order.in_place,
     .actions = "VERSION"},
    {"--switch", OPTION_FLAG, NULL, "switch as soon as the copy is ready", &order.switches, .excludes = 2,
     .actions = "VERSION"},
    {"--port", OPTION_NUMBER, "PORT", "TCP port of the copy (default: the primary's port plus 100)", &order.port,
     .minimum = 1, .maximum = UINT16_MAX, .actions = "VERSION"},
    {"--at", OPTION_TEXT, "TIME", "do it then: " MOMENT_FUTURE_WORDS, &at, .excludes = 4 | 16,
     .actions = "VERSION, switch, back"},
    {"--within", OPTION_SECONDS, "TIME", "call it off if clients have waited this long (default: 5s)", &order.within,
     .excludes = 32 | 64, .actions = "VERSION, switch, back"},
    {"--cancel", OPTION_FLAG, NULL, "withdraw the request", &order.cancels, .excludes = 16 | 32 | 128,
     .actions = "switch, back"},
    {"--accept-loss", OPTION_FLAG, NULL, "use the old version's data as it is, and lose the commits that it lacks",
     &order.accepts_loss, .excludes = 64 | 128, .actions = "back"},
    {"--wait", OPTION_FLAG, NULL, "follow the progress until the next step is yours", &order.waits,
     .actions = "status"},
    {"--dry-run", OPTION_FLAG, NULL, "print the plan only", &order.dry_run, .excludes = 8},
    {"--json", OPTION_FLAG, NULL, "print JSON, for programs; a change needs --yes or --dry-run", &order.json},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &order.yes, .letter = 'y'},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the result (default: no limit)", &order.timeout},
    {0}};

/* Returns 0 if `word` is no action and no version. */
static enum action read_action(void) {
    if (word == NULL)
        return STATUS;
    for (unsigned i = 0; actions[i] != NULL; i++)
        if (strcmp(word, actions[i]) == 0)
            return STATUS << i;
    if (strlen(word) != 2 || strspn(word, "0123456789") != 2 || *word == '0')
        return 0;
    order.major = (unsigned)strtoul(word, NULL, 10);
    return BEGIN;
}

static int check_options(enum action action) {
    unsigned timed = SWITCH | BACK | (order.switches || order.in_place ? BEGIN : 0);
    const struct {
        bool is_given;
        unsigned actions;
        const char *name, *use;
    } rows[] = {
        {order.checks_only, BEGIN, "--check", "VERSION"},    {order.rehearses, BEGIN, "--rehearse", "VERSION"},
        {order.in_place, BEGIN, "--in-place", "VERSION"},    {order.switches, BEGIN, "--switch", "VERSION"},
        {order.port != 0, BEGIN, "--port", "VERSION"},       {at != NULL, timed, "--at", "switch"},
        {order.within > 0, timed, "--within", "switch"},     {order.cancels, SWITCH | BACK, "--cancel", "switch"},
        {order.accepts_loss, BACK, "--accept-loss", "back"}, {order.waits, STATUS, "--wait", "status"}};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].is_given && (rows[i].actions & action) == 0)
            return program_complain(&verb_upgrade, "%s does not apply here; it is an option of \"ttorch upgrade %s\"",
                                    rows[i].name, rows[i].use);
    if (order.within > 0 && order.in_place)
        return program_complain(&verb_upgrade, "--within cannot limit the switch of an upgrade in place; omit it");
    if (order.within * 1000 > UPGRADE_WITHIN_MS_MAX)
        return program_complain(&verb_upgrade, "--within takes at most %d s", UPGRADE_WITHIN_MS_MAX / 1000);
    if (order.json && action != STATUS && !order.yes && !order.dry_run && !order.checks_only && !order.rehearses)
        return program_complain(&verb_upgrade, "--json cannot ask for confirmation; add --yes or --dry-run");
    return EXIT_DONE;
}

static json_t *make_body(bool checks_only) {
    json_t *body = json_pack("{s:i, s:b, s:b, s:b, s:i}", "to_major", (int)order.major, "in_place", order.in_place,
                             "checks_only", checks_only, "switch", order.switches, "port", (int)order.port);
    return steps_add_times(&order, body);
}

static int run_upgrade(json_t **state) {
    bool switches = order.switches || order.in_place;
    enum goal goal = !switches ? GOAL_READY : order.at_ms != 0 ? GOAL_BEGUN : GOAL_SWITCHED;
    status result = tracking_post(&order, "/v1/upgrade/begin", make_body(false), goal, state);
    if (result == OK && switches)
        steps_print_switch(&order, *state);
    else if (result == OK && !order.json)
        printf("Now: %s.\n", text_of(*state, "text"));
    return tracking_conclude(&order, *state, result);
}

static void print_moment(const json_t *state) {
    char when[TEXT_MAX];
    if (order.switches || order.in_place)
        fputs(STEPS_FAULT_WARNING, stdout);
    if (order.at_ms != 0)
        printf("The switch follows at %s, and ends all sessions.\n",
               text_time((int64_t)order.at_ms, number_of(state, "time_ms"), when));
    else if (order.switches || order.in_place)
        puts("The switch follows as soon as the copy is ready, and ends all sessions.");
    else
        puts("The cluster stays on its version until you run \"ttorch upgrade switch\".");
}

/* With --json, the plan becomes part of the state. FAILED: a check has failed. */
static status show_plan(json_t *state) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return FAILED;
    json_auto_t *plan = upgrade_plan_make(cluster, state, order.major, order.in_place);
    json_object_set(state, "plan", plan);
    if (!order.json || upgrade_plan_refuses(plan))
        upgrade_plan_print(plan);
    if (!order.json && !upgrade_plan_refuses(plan))
        print_moment(state);
    return upgrade_plan_refuses(plan) ? FAILED : OK;
}

/* Returns the exit status, and may replace `*state`, the answer to GET /v1/upgrade. */
static int begin_upgrade(json_t **state) {
    if (!state_is(*state, "phase", "none") && flag_of(*state, "checks_only"))
        return cli_fail("Wait with \"ttorch upgrade status --wait\", and run this command again.",
                        "the checks of an upgrade are already in progress");
    if (!state_is(*state, "phase", "none"))
        return cli_fail("\"ttorch upgrade status\" shows it, and the commands that you can run now.",
                        "an upgrade from PostgreSQL %lld to %lld is already in progress, and the cluster is on %lld",
                        (long long)number_of(*state, "from_major"), (long long)number_of(*state, "to_major"),
                        (long long)number_of(*state, "live_major"));
    if (!layout_supports(order.major))
        return cli_fail("", "this ttorch supports PostgreSQL %d to %d, and not PostgreSQL %u", LAYOUT_OLDEST_MAJOR,
                        LAYOUT_NEWEST_MAJOR, order.major);
    if (order.rehearses)
        return upgrade_rehearse(order.major, order.in_place, order.json);
    if (tracking_post(&order, "/v1/upgrade/begin", make_body(true), GOAL_CHECKED, state) != OK ||
        show_plan(*state) != OK)
        return tracking_conclude(&order, *state, FAILED);
    if (order.checks_only || order.dry_run)
        return tracking_conclude(&order, *state, OK);
    return order.yes || cli_confirmed() ? run_upgrade(state) : EXIT_FAILED;
}

static int show(json_t **state) {
    if (!state_has_contact(*state) && number_of(*state, "index") == 0 && (order.waits || !order.json))
        return cli_fail(
            "Try again when \"ttorch status\" shows the cluster.",
            "this member has had no contact with the majority since its start, and does not know of upgrades yet");
    bool waits = order.waits && !state_is(*state, "phase", "none");
    status result = waits ? tracking_await(&order, number_of(*state, "index"), GOAL_SETTLED, state) : OK;
    if (order.json)
        cli_print_json(*state);
    else if (result == OK)
        report_print_state(*state);
    return result == OK ? EXIT_DONE : EXIT_FAILED;
}

static int run(void) {
    struct error error;
    enum action action = read_action();
    if (action == 0 && STR_IS_ONE_OF(word, "cancel", "abort"))
        return program_complain(&verb_upgrade, "before the switch, \"ttorch upgrade finish\" cancels an upgrade");
    if (action == 0)
        return program_complain(
            &verb_upgrade, "\"%.40s\" is no major version, such as 17, and not status, switch, back or finish", word);
    if (check_options(action) != EXIT_DONE)
        return EXIT_USAGE;
    if (at != NULL && job_read_time(at, &order.at_ms, &error) != OK)
        return cli_failed(&error);
    json_auto_t *state = cli_connect(&order.client) == OK ? tracking_get(&order) : NULL;
    if (state == NULL)
        return EXIT_FAILED;
    if (action == STATUS)
        return show(&state);
    if (!state_has_contact(state))
        return cli_fail("See \"ttorch status\".", "this member has no contact with the majority");
    return action == BEGIN    ? begin_upgrade(&state)
           : action == FINISH ? steps_finish(&order, &state)
                              : steps_switch(&order, action == BACK, &state);
}

const struct program verb_upgrade = {
    .name = "ttorch upgrade",
    .synonyms = "major pg_upgrade",
    .summary = "Move the cluster to a new major version of PostgreSQL.",
    .details = "ttorch upgrade VERSION [--check | --rehearse] [--in-place] [--switch]\n"
               "ttorch upgrade status [--wait]\n"
               "ttorch upgrade switch [--at TIME] [--within 5s] [--cancel]\n"
               "ttorch upgrade back [--at TIME] [--within 5s] [--cancel] [--accept-loss]\n"
               "ttorch upgrade finish\n\n"
               "`upgrade VERSION` checks all hosts, and builds a copy of the data for that version beside the live "
               "one. `switch` makes the copy live, and `back` returns to the old version. `finish` removes the data "
               "that is not live, so before a switch it cancels the upgrade. The daemons do the work: Ctrl-C ends only "
               "this command.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
