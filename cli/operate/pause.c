/* `ttorch pause`, `ttorch resume` and `ttorch cancel`. */
#include <stdio.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/job.h"
#include "cli/common/reach.h"
#include "client/text.h"
#include "model/topology.h"

#define PAUSE_USUAL_S  3600
#define PAUSE_MOST_S   (7 * 86400)
#define PAUSE_WITHIN   30          /* seconds: the primary's member proposes it */
#define UPGRADE_WITHIN 5           /* seconds: an upgrade waits no longer for a request that is under way */
#define STANDBYS_WAIT  msec(15000) /* after a pause, for standbys that need no long repair */
#define CONTACT_WAIT   msec(10000) /* a standby notices within 5 s that its primary is off */

static struct {
    const char *duration[3]; /* "2 hours" is two words */
    bool yes, primary_is_off, for_upgrade;
    double timeout;
    unsigned number;
} given = {.timeout = 60};

/* ---- pause ---- */

static const struct option pause_options[] = {
    {"DURATION", OPTION_WORDS, NULL, "duration, such as 30min or 2h (default: 1h, at most 7d)", given.duration,
     .maximum = 2},
    {"--for-upgrade", OPTION_FLAG, NULL, "for package scripts: pause only if this ttorchd needs that to restart",
     &given.for_upgrade},
    {0}};

/* Returns why a restart of this ttorchd needs no pause, or can get none; NULL if it does. */
static const char *find_reason_against_pause(const struct cluster_status *cluster) {
    unsigned voters = 0;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        voters += member->votes;
    if (!cluster->open || strcmp(cluster->self, cluster->primary) != 0)
        return "this member is not the primary";
    if (cluster->protocol >= PROTOCOL_OF_GRANTS || voters == 1)
        return "this ttorchd can restart without a pause";
    if (cluster->protocol < PROTOCOL_OF_JOBS)
        return "a member runs ttorchd 0.2.0, which cannot pause";
    return cluster->paused != NULL ? "the cluster is paused already" : NULL;
}

/* Before protocol 3, only a pause lets the primary write for longer than a lease without its ttorchd. The caller ends
 * the pause if this succeeds. So a pause that has not begun in time must not begin later. */
static int pause_for_upgrade(const struct client *client, json_t *body) {
    struct error error;
    json_auto_t *request = body, *answer = NULL;
    auto_status *cluster = NULL;
    if (status_get(client, &cluster, &error) != OK)
        return cli_failed(&error);
    const char *reason = find_reason_against_pause(cluster);
    if (reason != NULL)
        return cli_fail("", "no pause was begun: %s", reason);
    if (client_post(client, "/v1/jobs", request, &answer, &error) != OK)
        return cli_failed(&error);
    struct waiter waiter = waiter_begin(client, UPGRADE_WITHIN);
    while (waiter_status(&waiter, &cluster)) /* 0.3.0 does not report the results of requests */
        if (cluster->paused != NULL)
            return EXIT_DONE;
    if (cli_post(client, "/v1/jobs/cancel", json_pack("{s:I}", "number", (json_int_t)number_of(answer, "number"))) !=
        EXIT_DONE)
        return EXIT_FAILED;
    return cli_fail("", "no pause was begun within %d s, and the request was cancelled", UPGRADE_WITHIN);
}

static int run_pause(void) {
    struct client client;
    uint64_t seconds = PAUSE_USUAL_S;
    char text[64] = "";
    if (given.duration[0] != NULL)
        STR_SET(text, "%.30s%s%.30s", given.duration[0], given.duration[1] != NULL ? " " : "",
                given.duration[1] != NULL ? given.duration[1] : "");
    if (text[0] != '\0' && (!read_time(text, &seconds) || seconds == 0))
        return program_complain(&verb_pause, "invalid duration \"%s\"; use one such as 30min or 2h", text);
    if (seconds > PAUSE_MOST_S)
        return program_complain(&verb_pause, "%s: a pause lasts at most 7d", text);
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    json_t *body = json_pack("{s:s, s:I}", "kind", "pause", "duration_s", (json_int_t)seconds);
    int code = given.for_upgrade ? pause_for_upgrade(&client, body) : job_run(&client, body, PAUSE_WITHIN);
    char duration[TEXT_MAX];
    if (code == EXIT_DONE)
        printf(
            "Paused for %s. ttorch does not start, stop or promote PostgreSQL: if the primary fails, no member "
            "takes over.\nTo work on a server: ttorch stop MEMBER, and later ttorch start MEMBER. Do not promote one "
            "by hand.\nTo end the pause: ttorch resume\n",
            text_duration(seconds * 1000, duration));
    return code;
}

const struct program verb_pause = {
    .name = "ttorch pause",
    .synonyms = "freeze disable",
    .summary = "Stop automatic failover and repair for a while.",
    .details = "There is no failover and no repair until the time is over or you run \"ttorch resume\". Meanwhile you "
               "can stop and upgrade ttorchd; PostgreSQL keeps running. To work on a server, use \"ttorch stop\" and "
               "\"ttorch start\".",
    .options = pause_options,
    ASKS_DAEMON,
    .run = run_pause,
};

/* ---- resume ---- */

static const struct option resume_options[] = {
    {"--primary-is-off", OPTION_FLAG, NULL, "you have switched off the primary's host: end the pause without it",
     &given.primary_is_off},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y'},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the end", &given.timeout},
    {0}};

static bool has_state(const struct member_status *member, const char *state) {
    return strcmp(member->state, state) == 0;
}

static bool is_well(const struct member_status *member) {
    return has_state(member, "running") || member_follows(member) || !holds_data(member);
}

static const struct member_status *primary_of(const struct cluster_status *cluster) {
    return status_member(cluster, cluster->primary);
}

static void print_member_forecast(const struct cluster_status *cluster, const struct member_status *member) {
    const char *name = member->name, *state = member->state;
    const json_t *paused = cluster->paused;
    bool is_primary = member == primary_of(cluster);
    char when[TEXT_MAX];
    text_time(number_of(paused, number_of(paused, "latest_ms") > 0 ? "latest_ms" : "until_ms"), cluster->time_ms, when);
    if (is_primary && member_is_silent(member))
        printf("%s, the primary, does not answer. It may write until %s, so no other member takes over before then.\n"
               "If you have switched off its host, run: ttorch resume --primary-is-off\n",
               name, when);
    else if (member_is_silent(member))
        printf("%s does not answer.\n", name);
    else if (has_state(member, "started by hand"))
        printf("PostgreSQL on %s was started by hand: ttorch stops it, and starts it again%s.\n", name,
               is_primary ? ", and chooses a primary" : " as a standby");
    else if (has_state(member, "former primary"))
        printf("PostgreSQL on %s was promoted by hand: ttorch stops it. What was written there may be set aside.\n",
               name);
    else if (is_primary)
        printf("PostgreSQL on %s, the primary, is %s: ttorch chooses a primary, which can be another member.\n", name,
               state);
    else
        printf("%s is %s: ttorch tries to make it a standby again.\n", name, state);
}

/* What ttorch does as soon as the pause has ended. */
static void print_forecast(const struct cluster_status *cluster) {
    bool nothing = true;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        bool leaves = member->leaves;
        if (is_well(member) && !leaves)
            continue;
        nothing = false;
        if (leaves)
            printf("%s is removed from the cluster, as an operator has asked.\n", member->name);
        if (!leaves || has_state(member, "former primary"))
            print_member_forecast(cluster, member);
    }
    EACH_ROW(job, cluster->jobs) {
        if (STR_IS_ONE_OF(text_of(job, "kind"), "pause", "restore") || number_of(job, "at_ms") > cluster->time_ms)
            continue;
        nothing = false;
        printf("This request is due, and runs when the pause has ended, unless it is 30 min late by then: %s. To "
               "prevent that: ttorch cancel --number "
               "%lld\n",
               text_of(job, "text"), (long long)number_of(job, "number"));
    }
    if (nothing)
        printf("%s stays the primary, and all members are healthy. ", cluster->primary);
}

static bool all_that_answer_are_well(const struct cluster_status *cluster) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (!is_well(member) && !member_is_silent(member))
            return false;
    }
    return true;
}

static int print_outcome(const struct cluster_status *cluster) {
    if (cluster->paused != NULL) {
        fprintf(stderr, "ttorch: the pause has not ended within %g s; \"ttorch status\" shows what it waits for\n",
                given.timeout);
        return EXIT_FAILED;
    }
    printf("\nThe pause has ended.\n");
    if (!status_accepts_writes(cluster))
        return cli_fail("", "no primary accepts writes after %g s; \"ttorch why\" shows the reason", given.timeout);
    const json_t *blocked = row_where(cluster->conditions, "kind", "clients_blocked");
    if (blocked != NULL)
        return cli_fail("Run \"ttorch doctor\" for the remedy.", "%s", text_of(blocked, "text"));
    printf("%s is the primary, and accepts writes.\n", cluster->primary);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (!is_well(member))
            printf("%s does not stream yet; its state is \"%s\".\n", member->name, member->state);
    }
    return EXIT_DONE;
}

/* With async, nobody knows what the primary has written in the pause. */
static bool waits_for_failover(const struct cluster_status *cluster) {
    return given.primary_is_off && strcmp(cluster->durability, "async") == 0;
}

static int wait_for_end(const struct client *client) {
    struct waiter waiter = waiter_begin(client, given.timeout);
    nsec writes_since = 0;
    for (bool is_late = false;; is_late = !waiter_again(&waiter)) {
        struct error error;
        auto_status *cluster = NULL;
        if (status_get(client, &cluster, &error) != OK) {
            if (is_late)
                return cli_failed(&error);
            continue;
        }
        patience_renew(&waiter, cluster, cluster->primary);
        if (waits_for_failover(cluster) && cluster->sealed && cluster->paused == NULL) {
            puts("The pause has ended, and there is no primary. To see the possible loss and choose one: ttorch "
                 "failover");
            return EXIT_DONE;
        }
        bool writes = cluster->paused == NULL && status_accepts_writes(cluster);
        writes_since = writes && writes_since == 0 ? time_now() : writes_since;
        bool is_settled = writes && (all_that_answer_are_well(cluster) || time_now() >= writes_since + STANDBYS_WAIT);
        if (is_settled || is_late)
            return print_outcome(cluster);
    }
}

static int check_primary_is_off(const struct member_status *primary) {
    const char *name = primary->name, *host = *primary->hostaddr != '\0' ? primary->hostaddr : primary->host;
    if (!member_is_silent(primary))
        return cli_fail("", "%s still answers; run \"ttorch resume\" without --primary-is-off", name);
    if (reach_host_answers(host, (uint16_t)primary->port))
        return cli_fail("", "the host of %s still answers at %s; switch it off, or start its ttorchd", name, host);
    return EXIT_DONE;
}

/* The members refuse for some seconds after the host was switched off. */
static int post_switched_off(const struct client *client, const char *name) {
    struct waiter waiter = waiter_within(CONTACT_WAIT);
    waiter.interval = NSEC_PER_SEC;
    struct error error;
    while (cli_request(client, "/v1/resume", json_pack("{s:s}", "switched_off", name), NULL, &error) != OK)
        if (!waiter_again(&waiter))
            return cli_failed(&error);
    return EXIT_DONE;
}

static int resume_without_primary(const struct client *client, const struct cluster_status *cluster) {
    const char *name = cluster->primary;
    if (check_primary_is_off(primary_of(cluster)) != EXIT_DONE)
        return EXIT_FAILED;
    printf("ttorch cannot check that the host of %s is off. It ends the pause, and %s.\n"
           "If %s still runs, clients can read old data there, and lose commits that no standby has to confirm.\n",
           name, waits_for_failover(cluster) ? "then waits for \"ttorch failover\"" : "lets another member take over",
           name);
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (check_primary_is_off(primary_of(cluster)) != EXIT_DONE) /* the question may have waited for long */
        return EXIT_FAILED;
    return post_switched_off(client, name);
}

static int resume_with_primary(const struct client *client, const struct cluster_status *cluster) {
    print_forecast(cluster);
    if (flag_of(cluster->paused, "ends"))
        return EXIT_DONE;
    return given.yes || cli_confirmed() ? cli_post(client, "/v1/resume", json_object()) : EXIT_FAILED;
}

static int run_resume(void) {
    struct client client;
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (cluster->paused == NULL) {
        printf("The cluster is not paused.\n");
        return EXIT_DONE;
    }
    int code = given.primary_is_off ? resume_without_primary(&client, cluster) : resume_with_primary(&client, cluster);
    return code == EXIT_DONE ? wait_for_end(&client) : code;
}

const struct program verb_resume = {
    .name = "ttorch resume",
    .synonyms = "unpause continue unfreeze",
    .summary = "End a pause. First shows what will happen.",
    .options = resume_options,
    ASKS_DAEMON,
    .run = run_resume,
};

/* ---- cancel ---- */

static const struct option cancel_options[] = {
    {"--number", OPTION_NUMBER, "N", "number of the request in \"ttorch status\" (default: the one under way)",
     &given.number, .minimum = 0, .maximum = 4294967295, .likely = true},
    {0}};

static bool is_for_later(const json_t *job) {
    return number_of(job, "at_ms") > 0 && strcmp(text_of(job, "phase"), "waiting") == 0;
}

/* The one under way, before one for later. NULL: there is none, or the daemon will say what is wrong. */
static const json_t *find_request(const struct cluster_status *cluster) {
    const json_t *found = NULL;
    EACH_ROW(job, cluster->jobs) {
        bool is_asked_for = given.number == 0 || (json_int_t)given.number == number_of(job, "number");
        if (is_asked_for && (found == NULL || !is_for_later(job)))
            found = job;
    }
    return found;
}

/* A restore that goes on by mistake replaces the data. */
static int check_is_clear(const struct cluster_status *cluster) {
    char list[ERROR_TEXT_MAX] = "";
    const json_t *job;
    size_t i;
    if (given.number != 0 || row_where(cluster->jobs, "kind", "restore") == NULL || json_array_size(cluster->jobs) == 1)
        return EXIT_DONE;
    json_array_foreach(cluster->jobs, i, job) {
        STR_ADD(list, "%s%lld (%s)", i > 0 ? ", " : "", (long long)number_of(job, "number"), text_of(job, "text"));
    }
    return cli_fail("Name one with --number N.", "there are several requests, and none was cancelled: %s", list);
}

static int run_cancel(void) {
    struct client client;
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL || check_is_clear(cluster) != EXIT_DONE)
        return EXIT_FAILED;
    const json_t *job = find_request(cluster);
    if (job == NULL && given.number == 0 && cluster->upgrade != NULL)
        return cli_fail(STR_FORMAT("To withdraw a request for a switch: ttorch upgrade %s --cancel. To end the upgrade "
                                   "on PostgreSQL %lld: ttorch upgrade finish",
                                   flag_of(cluster->upgrade, "is_switched") ? "back" : "switch",
                                   (long long)number_of(cluster->upgrade, "live_major")),
                        "this command does not cancel a major upgrade");
    if ((job == NULL || is_for_later(job)) && given.number == 0 && json_is_object(cluster->switchover))
        return cli_fail(job == NULL ? "Follow it with \"ttorch status\"."
                                    : "To cancel a scheduled request, name it with --number N.",
                        "a switchover is under way, and cannot be cancelled");
    json_int_t number = job != NULL ? number_of(job, "number") : given.number;
    int code = cli_post(&client, "/v1/jobs/cancel", json_pack("{s:I}", "number", number));
    if (code == EXIT_DONE && strcmp(text_of(job, "kind"), "restore") == 0)
        printf("Cancelled: %s. It replaces no data.\n", text_of(job, "text"));
    else if (code == EXIT_DONE)
        printf("Cancelled: %s. A restart or switchover that has begun still finishes, and so does a reclone whose copy "
               "is complete.\n",
               text_of(job, "text"));
    return code;
}

const struct program verb_cancel = {
    .name = "ttorch cancel",
    .synonyms = "abort",
    .summary = "Cancel a scheduled request, or the further steps of one.",
    .options = cancel_options,
    ASKS_DAEMON,
    .run = run_cancel,
};
