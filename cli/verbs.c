/* `ttorch` itself: the list of its verbs. */
#include "cli/common/cli.h"

/* In the order of `ttorch help`. */
/* clang-format off */
static const struct program *const verbs[] = {
    &verb_status, &verb_doctor, &verb_psql, &verb_switchover, &verb_config, &verb_backup,
    &verb_why, &verb_check, &verb_history, &verb_log, &verb_alert, &verb_dashboard,
    &verb_restart, &verb_maintenance, &verb_pause, &verb_stop, &verb_start, &verb_resume,
    &verb_cancel, &verb_verify, &verb_tune, &verb_upgrade,
    &verb_init, &verb_follow, &verb_join, &verb_leave, &verb_member, &verb_reclone, &verb_release, &verb_platform,
    &verb_dsn, &verb_router, &verb_slot, &verb_haproxy_config, &verb_pgbouncer_config,
    &verb_failover, &verb_recover, &verb_rejoin, &verb_replay,
    &verb_key, &verb_tls, &verb_token,
    &verb_demo, &verb_version,
    NULL};
/* clang-format on */

static const struct verb_group groups[] = {{"Daily use", &verb_status},
                                           {"Look closer", &verb_why},
                                           {"Operate the cluster", &verb_restart},
                                           {"Set up and change members", &verb_init},
                                           {"Connect applications", &verb_dsn},
                                           {"Repair after a disaster", &verb_failover},
                                           {"Secure the cluster", &verb_key},
                                           {"Learn more", &verb_demo},
                                           {0}};

static bool asks_for_version;

static const struct option options[] = {
    {"--version", OPTION_FLAG, NULL, "the same as ttorch version", &asks_for_version}, {0}};

static int run(void) {
    if (asks_for_version)
        return verb_version.run();
    program_help(&ttorch);
    return EXIT_USAGE;
}

const struct program ttorch = {
    .name = "ttorch",
    .summary = "Manage a PostgreSQL cluster.",
    .details =
        "For details, run \"ttorch help VERB [ACTION]\".\n\nExit codes: 0 success, 1 failure, 2 invalid command line",
    .options = options,
    ASKS_DAEMON,
    .verbs = verbs,
    .groups = groups,
    .run = run,
};
