/* `ttorch verify`: a commit of the primary reaches every standby. */
#include <stdio.h>

#include "base/str.h"
#include "base/time.h"
#include "cli/common/checkup.h"
#include "cli/common/cli.h"
#include "client/text.h"
#include "client/waiter.h"
#include "postgres/files/wal_names.h"

static double timeout = 30;

static const struct option options[] = {
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for the standbys", &timeout}, {0}};

/* NULL while clients cannot write. */
static const struct member_status *find_primary(const struct cluster_status *cluster) {
    const struct member_status *primary = status_member(cluster, cluster->primary);
    return cluster->open && cluster->fresh && primary != cluster->members_end ? primary : NULL;
}

/* The first standby that does not show the commit yet; NULL if all do. */
static const struct member_status *find_late(const struct cluster_status *cluster, uint64_t commit) {
    const struct member_status *primary = find_primary(cluster);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (holds_data(member) && member != primary && member->delay == NULL &&
            (strcmp(member->state, "streaming") != 0 || read_lsn(member->lsn) < commit))
            return member;
    return NULL;
}

struct commit_test {
    uint64_t first, commit; /* where the primary's WAL ended at the beginning, and after its next commit; 0 = not yet */
    nsec written;           /* when that commit was seen */
    char late[NAME_MAX_LENGTH + 1]; /* a standby that does not show it; "" = all do */
};

/* The primary commits every `probe.interval`, to test its disk. */
static status look(struct commit_test *commit_test, struct error *error) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return error_set(error, "no member answers");
    const struct member_status *primary = find_primary(cluster);
    uint64_t end = primary != NULL ? read_lsn(primary->lsn) : 0;
    if (commit_test->first == 0)
        commit_test->first = end;
    if (commit_test->commit == 0 && end > commit_test->first) {
        commit_test->commit = end;
        commit_test->written = time_now();
    }
    const struct member_status *late = commit_test->commit != 0 ? find_late(cluster, commit_test->commit) : NULL;
    STR_SET(commit_test->late, "%s", late != NULL ? late->name : "");
    return primary != NULL ? OK
                           : error_set_hint(error, "To see the reason, run \"ttorch why\".", "there is no primary now");
}

/* In a checkup, every member makes a new login to the primary, and an idle primary commits. */
static status check_logins(nsec deadline, struct error *error) {
    static const char *const kinds[] = {"disks_full", "lock_queue", "clients_blocked", "router_blocked", "writes_fail"};
    struct client client;
    json_auto_t *checkup = NULL;
    auto_status *cluster = NULL;
    if (cli_connect(&client) != OK)
        return error_set(error, "no member answers");
    if (checkup_run(&client, deadline, &checkup, error) != OK || status_get(&client, &cluster, error) != OK)
        return FAILED;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const json_t *row = row_where(cluster->conditions, "kind", kinds[i]);
        if (row != NULL)
            return error_set_hint(error, "To see the remedy, run \"ttorch doctor\".", "%s", text_of(row, "text"));
    }
    return OK;
}

static int run(void) {
    struct commit_test commit_test = {0};
    struct error error;
    char duration[TEXT_MAX];
    if (look(&commit_test, &error) != OK || check_logins(time_now() + (nsec)(timeout * NSEC_PER_SEC), &error) != OK)
        return cli_failed(&error);
    for (struct waiter waiter = waiter_begin(NULL, timeout); waiter_next(&waiter);) {
        if (look(&commit_test, &error) != OK)
            return cli_failed(&error);
        if (commit_test.commit == 0 || commit_test.late[0] != '\0')
            continue;
        printf("The primary wrote a commit, and every standby shows it after %s.\n",
               text_duration(msec_between(commit_test.written, time_now()), duration));
        return EXIT_DONE;
    }
    return cli_fail("To see the reason, run \"ttorch why\".",
                    commit_test.commit == 0 ? "the primary has not written a commit for %g s%s"
                                            : "the primary writes, but a commit from %g s ago is not visible on %s",
                    timeout, commit_test.late);
}

const struct program verb_verify = {
    .name = "ttorch verify",
    .synonyms = "test selftest",
    .summary = "Check that clients can log in, and commits reach every standby.",
    .details =
        "Each member makes a new login to the primary, and the routers say whether they get through. "
        "The primary writes a small commit every second (probe.interval). This command waits for the next one, and "
        "until every standby shows it.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
