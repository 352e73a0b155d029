/* `ttorch stop` and `ttorch start`: one member's PostgreSQL, during a pause. */
#include <stdio.h>

#include "base/str.h"
#include "cli/common/cli.h"

#define TELLS_AFTER    msec(3000)
#define STREAMS_WITHIN msec(15000) /* a standby that has started, and can follow */

static struct {
    const char *member;
    bool yes;
    double timeout;
} given = {.timeout = 300};

static bool is_primary(const struct cluster_status *cluster) { return strcmp(cluster->primary, given.member) == 0; }

static const char *state_of(const struct cluster_status *cluster, const char *name) {
    const struct member_status *member;
    return cli_find_member(cluster, name, &member, NULL) == OK ? member->state : "unknown";
}

static bool has_order(const struct cluster_status *cluster) {
    return row_where(json_object_get(cluster->paused, "orders"), "member", given.member) != NULL;
}

/* ---- waiting for the result ---- */

enum verdict { VERDICT_WAIT, VERDICT_DONE, VERDICT_FAILED };

static enum verdict judge_stop(const struct cluster_status *cluster) {
    if (!STR_IS_ONE_OF(state_of(cluster, given.member), "down", "refused", "empty"))
        return VERDICT_FAILED;
    printf("PostgreSQL on %s has stopped. To start it: ttorch start %s\n", given.member, given.member);
    return VERDICT_DONE;
}

static enum verdict judge_start(const struct cluster_status *cluster) {
    const char *state = state_of(cluster, given.member), *primary = cluster->primary;
    bool is_waiting = STR_IS_ONE_OF(state, "not streaming", "hidden");
    if (is_primary(cluster) && STR_IS_ONE_OF(state, "promoting", "running") && !status_accepts_writes(cluster))
        return VERDICT_WAIT;
    if (strcmp(state, "running") == 0 && status_accepts_writes(cluster))
        printf("PostgreSQL on %s runs as the primary, and accepts writes.\n", given.member);
    else if (STR_IS_ONE_OF(state, "streaming", "catching up"))
        printf("PostgreSQL on %s runs as a standby, and is %s.\n", given.member, state);
    else if (status_member(cluster, given.member)->delay != NULL &&
             (is_waiting || STR_IS_ONE_OF(state, "replaying", "replay stopped")))
        printf("PostgreSQL on %s runs as a delayed replica.\n", given.member);
    else if (is_waiting && primary[0] == '\0')
        printf("PostgreSQL on %s runs as a standby, and waits for a primary: see \"ttorch why\"\n", given.member);
    else if (is_waiting && strcmp(state_of(cluster, primary), "running") != 0)
        printf("PostgreSQL on %s runs as a standby, and waits for the primary: ttorch start %s\n", given.member,
               primary);
    else
        return is_waiting ? VERDICT_WAIT : VERDICT_FAILED;
    return VERDICT_DONE;
}

static int complain(const struct cluster_status *cluster, bool is_late) {
    const char *trouble = status_member(cluster, given.member)->trouble;
    fprintf(stderr, "ttorch: PostgreSQL on %s is in state \"%s\"%s%s\n", given.member, state_of(cluster, given.member),
            trouble[0] != '\0' ? ": " : "", trouble);
    if (has_order(cluster))
        fprintf(stderr,
                "hint: The request stays until %s has carried it out, or the pause ends. A new \"ttorch start\" or "
                "\"ttorch stop\" replaces it.\n",
                given.member);
    else if (is_late)
        fprintf(stderr, "hint: Run \"ttorch why\" to see what ttorch waits for. A repair begins after the pause.\n");
    return EXIT_FAILED;
}

/* The Raft leader tells why it chooses no primary. Returns whether there was something to print. */
static bool print_why_no_primary(const struct cluster_status *cluster) {
    const char *why = status_member(cluster, cluster->leader)->activity;
    if (*cluster->primary != '\0' || *why == '\0')
        return false;
    fprintf(stderr, "%s\n", why);
    return true;
}

static int wait_for_result(const struct client *client, bool starts) {
    struct waiter waiter = waiter_begin(client, given.timeout);
    nsec ordered_at = time_now();
    nsec tells_at = time_now() + TELLS_AFTER;
    waiter_pause(msec(100));
    for (bool is_late = false;; is_late = !waiter_again(&waiter)) {
        struct error error;
        auto_status *cluster = NULL;
        if (status_get(client, &cluster, &error) != OK) {
            if (is_late)
                return cli_failed(&error);
            continue;
        }
        patience_renew(&waiter, cluster, given.member);
        if (starts && time_now() >= tells_at && print_why_no_primary(cluster))
            tells_at = NSEC_NEVER;
        ordered_at = has_order(cluster) ? time_now() : ordered_at;
        is_late = is_late || time_now() >= ordered_at + STREAMS_WITHIN;
        enum verdict verdict = has_order(cluster) ? VERDICT_WAIT : starts ? judge_start(cluster) : judge_stop(cluster);
        if (verdict == VERDICT_DONE)
            return EXIT_DONE;
        if (verdict == VERDICT_FAILED || is_late)
            return complain(cluster, verdict == VERDICT_WAIT);
    }
}

/* ---- the verbs ---- */

static bool has_standby(const struct cluster_status *cluster) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        bool runs = STR_IS_ONE_OF(member->state, "streaming", "not streaming", "catching up", "hidden");
        if (runs && strcmp(member->name, given.member) != 0)
            return true;
    }
    return false;
}

static bool is_strict(const struct cluster_status *cluster) { return strcmp(cluster->durability, "strict") == 0; }

static status check_request(const struct cluster_status *cluster, bool starts, struct error *error) {
    const struct member_status *member;
    if (cli_find_member(cluster, given.member, &member, error) != OK)
        return FAILED;
    bool is_paused = cluster->paused != NULL;
    if (is_paused && starts && is_primary(cluster) && is_strict(cluster) && !has_standby(cluster))
        return error_set(error, "with durability strict, %s accepts no writes without a standby; start one first",
                         given.member);
    if (is_paused && member_is_silent(member) && !starts)
        return error_set_hint(error, "Start it there first: see \"ttorch doctor\".",
                              "ttorchd on %s does not answer, so it cannot stop PostgreSQL now", given.member);
    if (is_paused)
        return OK;
    return error_set(error, starts
                                ? "the cluster is not paused, so ttorch starts PostgreSQL by itself; see \"ttorch why\""
                                : "the cluster is not paused, so ttorch would start PostgreSQL again; run \"ttorch "
                                  "pause\" first");
}

static void print_stop_plan(const struct cluster_status *cluster) {
    if (is_primary(cluster))
        printf("%s is the primary. Clients cannot write until you start it again, or the pause ends. Until then, "
               "ttorch sends no new readers to the standbys either, and read.max_lag ends the sessions "
               "of their readers, also direct ones.\n",
               given.member);
    else if (is_strict(cluster))
        printf("This ends the sessions on %s. Commits wait if no other standby streams.\n", given.member);
    else
        printf("This ends the sessions on %s, and it confirms no commits until you start it again.\n", given.member);
    const char *long_work = status_member(cluster, given.member)->long_work;
    if (*long_work != '\0')
        printf("It also ends what has run for more than a minute: %s\n", long_work);
}

static int run(const struct program *verb, bool starts) {
    struct client client;
    struct error error;
    if (given.member == NULL)
        return cli_want_member(verb, "");
    auto_status *cluster = ask_status(&client);
    if (cluster == NULL)
        return EXIT_FAILED;
    if (check_request(cluster, starts, &error) != OK)
        return cli_failed(&error);
    if (!starts)
        print_stop_plan(cluster);
    if (!starts && !given.yes && !cli_confirmed())
        return EXIT_FAILED;
    int code = cli_post(&client, starts ? "/v1/start" : "/v1/stop", json_pack("{s:s}", "member", given.member));
    return code == EXIT_DONE ? wait_for_result(&client, starts) : code;
}

static int run_stop(void) { return run(&verb_stop, false); }

static int run_start(void) { return run(&verb_start, true); }

static const struct option options[] = {
    {"MEMBER", OPTION_TEXT, NULL, "the member whose PostgreSQL it is", &given.member},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y'},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the result", &given.timeout},
    {0}};

const struct program verb_stop = {
    .name = "ttorch stop",
    .summary = "Stop a member's PostgreSQL during a pause.",
    .details = "This is a clean shutdown, so you can run pg_checksums afterwards. PostgreSQL stays down until you run "
               "\"ttorch start\", or the pause ends.",
    .options = options,
    ASKS_DAEMON,
    .run = run_stop,
};

const struct program verb_start = {
    .name = "ttorch start",
    .summary = "Start a member's PostgreSQL during a pause.",
    .details =
        "The primary accepts writes again, and a standby follows it. If you have started PostgreSQL with pg_ctl, "
        "ttorch stops that server first. The pause continues.",
    .options = options,
    ASKS_DAEMON,
    .run = run_start,
};
