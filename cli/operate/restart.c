#include <stdio.h>
#include <string.h>

#include "cli/common/checkup.h"
#include "cli/common/job.h"
#include "cli/common/plan.h"
#include "cli/operate/restart.h"
#include "client/moment.h"
#include "client/text.h"

static struct {
    const char *member, *at;
    bool pending, in_place, yes, dry_run;
    double timeout;
} given = {.timeout = 3600};

static const struct option options[] = {
    {"MEMBER", OPTION_TEXT, NULL, "restart this one only", &given.member, .excludes = 1},
    {"--pending", OPTION_FLAG, NULL, "only members whose settings or updated programs need it", &given.pending,
     .excludes = 1},
    {"--in-place", OPTION_FLAG, NULL, "the primary first, without a switchover", &given.in_place},
    {"--at", OPTION_TEXT, "TIME", "do it then: " MOMENT_FUTURE_WORDS, &given.at, .once = true},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y'},
    {"--dry-run", OPTION_FLAG, NULL, "print the plan only", &given.dry_run},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the end", &given.timeout},
    {0}};

/* A ttorchd before 0.6.0 rejects "in_place". All standbys restart after such a primary, pending or not. */
static json_t *job_of(const struct restart *restart) {
    return json_pack("{s:s, s:s, s:b, s:I, s:o*}", "kind", "restart", "member",
                     restart->member != NULL ? restart->member : "", "pending", restart->pending && !restart->in_place,
                     "at_ms", (json_int_t)restart->at_ms, "in_place", restart->in_place ? json_true() : NULL);
}

int restart_run(const struct client *client, const struct restart *restart) {
    int code = job_run(client, job_of(restart), restart->timeout);
    auto_status *cluster = NULL;
    if (code != EXIT_DONE || restart->at_ms != 0)
        return code;
    printf("PostgreSQL has restarted%s.", restart->pending ? " on each member that reported the need" : "");
    if (restart->in_place && status_get(client, &cluster, NULL) == OK && cluster->primary[0] != '\0')
        printf(" %s is the primary.", cluster->primary); /* after a failure, it is another one */
    putchar('\n');
    return code;
}

static int await_plan(const struct client *client, const struct restart *restart, const json_t *plan) {
    struct error error;
    bool is_empty = number_of(plan, "restarts") == 0;
    if ((!given.dry_run || is_empty) && plan_check(plan, &error) != OK)
        return cli_failed(&error);
    if (is_empty) {
        printf(given.pending ? "No member reports that it waits for a restart.\n"
                             : "There is no PostgreSQL to restart.\n");
        return given.pending ? EXIT_DONE : EXIT_FAILED;
    }
    if (!plan_is_confirmed(plan, given.yes || given.dry_run))
        return EXIT_FAILED;
    return given.dry_run ? EXIT_DONE : restart_run(client, restart);
}

/* A member notices updated programs only when it checks them. The plan includes members that do not answer. */
static status find_pending(const struct client *client, struct error *error) {
    json_auto_t *checkup = NULL;
    if (checkup_run(client, time_now() + CHECKUP_WAIT_S * NSEC_PER_SEC, &checkup, error) != OK)
        return FAILED;
    checkup_print_notes(checkup);
    if (checkup_check_complete(checkup, error) != OK)
        return error_hint(error, "Nothing was restarted. Try again, or leave out --pending to restart all members.");
    return OK;
}

static int run(void) {
    struct client client;
    struct error error;
    const struct member_status *member;
    uint64_t at_ms = 0;
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (given.member != NULL && strcmp(given.member, "all") == 0 &&
        cli_find_member(cluster, "all", &member, &error) != OK)
        given.member = NULL;
    if (given.member != NULL && cli_find_member(cluster, given.member, &member, &error) != OK)
        return cli_failed(&error);
    if (given.at != NULL && job_read_time(given.at, &at_ms, &error) != OK)
        return cli_failed(&error);
    if (given.pending && find_pending(&client, &error) != OK)
        return cli_failed(&error);
    const struct restart restart = {.member = given.member,
                                    .pending = given.pending,
                                    .in_place = given.in_place && (!given.pending || plan_primary_is_pending(&client)),
                                    .at_ms = at_ms,
                                    .timeout = given.timeout};
    json_auto_t *job = job_of(&restart);
    json_auto_t *plan = NULL;
    return plan_get(&client, job, &plan, &error) == OK ? await_plan(&client, &restart, plan) : cli_failed(&error);
}

const struct program verb_restart = {
    .name = "ttorch restart",
    .synonyms = "bounce reboot",
    .summary = "Restart PostgreSQL on one member, or on all of them in turn.",
    .details =
        "Standbys restart one after the other. Then one of them takes over, and the former primary restarts. Each "
        "step waits until every standby streams again. The request is recorded: it continues if ttorchd or a "
        "host fails, ttorch status shows it, and ttorch cancel ends it.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
