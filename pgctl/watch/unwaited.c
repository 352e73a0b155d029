#include "pgctl/watch/unwaited.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/period.h"
#include "net/row.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/unwaited.sql.h"

#define SEARCH_MS      10000
#define SEARCH_ANYWAY  msec(600000) /* with track_counts = off no database seems to change */
#define SEE_THE_MANUAL "see \"Commits that do not wait\" in REPLICATION.md"

const char unwaited_sql[] = UNWAITED_SERVER_SQL;

/* A command that is cut off would do something else. */
static void copy_remedy(char *to, size_t size, const char *remedy) {
    str_print(to, size, "%s", strlen(remedy) < size ? remedy : SEE_THE_MANUAL);
}

/* Adds to a list for people, which ends with "..." if there is no room for more. */
static void add_to_list(char *list, size_t size, const char *name, unsigned count) {
    char item[200];
    size_t length = strlen(list);
    int more = snprintf(item, sizeof item, "%s%.99s", length > 0 ? ", " : "", name);
    if (count > 1)
        more += snprintf(item + more, sizeof item - (size_t)more, " and %u more", count - 1);
    if (count == 0 || (length >= 3 && strcmp(list + length - 3, "...") == 0))
        return;
    if (length + (size_t)more + sizeof ", ..." <= size)
        memcpy(list + length, item, (size_t)more + 1);
    else
        str_print(list + length, size - length, "%s...", length > 0 ? ", " : "");
}

static void update_facts(struct pgctl *pgctl) {
    const struct unwaited *unwaited = &pgctl->unwaited;
    struct facts *facts = &pgctl->facts;
    memcpy(facts->unwaited, unwaited->settings, sizeof facts->unwaited);
    memcpy(facts->unwaited_remedy, unwaited->remedy, sizeof facts->unwaited_remedy);
    facts->has_subscriptions = unwaited->waiting_subscriptions[0] != '\0';
    facts->has_no_subscriptions = !facts->has_subscriptions;
    facts->unlogged[0] = '\0';
    EACH_ITEM(const struct searched_database, database, unwaited->databases, unwaited->count) {
        if (facts->unwaited[0] == '\0' && database->functions.count > 0)
            memcpy(facts->unwaited_remedy, database->functions.remedy, sizeof facts->unwaited_remedy);
        add_to_list(facts->unwaited, sizeof facts->unwaited, database->functions.name, database->functions.count);
        add_to_list(facts->unlogged, sizeof facts->unlogged, database->unlogged.name, database->unlogged.count);
    }
}

/* ---- each database, one after the other ---- */

static void search_next(struct pgctl *pgctl);

static void read_finding(struct finding *finding, const PGresult *result, const char *count, const char *name) {
    finding->count = (unsigned)row_number(result, 0, count);
    STR_SET(finding->name, "%s", row_text(result, 0, name));
}

/* A database that cannot be searched keeps what was found last. It is not tried again sooner than others: if its
 * catalog is locked, each attempt leaves a process that waits. */
static void on_searched(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    struct unwaited *unwaited = &pgctl->unwaited;
    struct searched_database *database = &unwaited->databases[unwaited->at];
    if (database->searched_at != 0)
        search_budget_spend(&unwaited->budget, unwaited->session);
    if (result == NULL && !database->has_failed)
        pgctl_notice(pgctl, "could not search the database %s for commits that do not wait: %s", database->name,
                     error->text);
    database->has_failed = result == NULL;
    database->searched_at = time_now();
    database->searched_changes = database->changes;
    if (result != NULL) {
        read_finding(&database->functions, result, "functions", "function_name");
        read_finding(&database->unlogged, result, "tables", "table_name");
        copy_remedy(database->functions.remedy, sizeof database->functions.remedy,
                    row_text(result, 0, "function_remedy"));
    }
    pgctl_end_session(&unwaited->session); /* an open session would block DROP DATABASE */
    update_facts(pgctl);
    search_next(pgctl);
}

static bool is_due(const struct searched_database *database) {
    nsec pause =
        database->changes != database->searched_changes ? msec(period_ms(PERIOD_UNWAITED_SEARCH)) : SEARCH_ANYWAY;
    return database->searched_at == 0 || time_now() >= database->searched_at + pause;
}

/* The one that has waited longest; NULL = none is due. */
static const struct searched_database *find_due(const struct unwaited *unwaited) {
    const struct searched_database *next = NULL;
    for (unsigned i = 0; i < unwaited->count; i++)
        if ((next == NULL || unwaited->databases[i].searched_at < next->searched_at) && is_due(&unwaited->databases[i]))
            next = &unwaited->databases[i];
    return next;
}

static void search_next(struct pgctl *pgctl) {
    struct unwaited *unwaited = &pgctl->unwaited;
    const struct searched_database *next = find_due(unwaited);
    if (next == NULL || (next->searched_at != 0 && !search_budget_allows(&unwaited->budget)))
        return;
    unwaited->at = (unsigned)(next - unwaited->databases);
    unwaited->session = pgctl_session_in(pgctl, next->name);
    session_ask(unwaited->session, UNWAITED_DATABASE_SQL, SEARCH_MS, on_searched, pgctl);
}

/* Takes the new list of databases, with what is known of each. */
static void list_databases(struct unwaited *unwaited, const PGresult *found) {
    struct searched_database *list = memory_zeroed((size_t)PQntuples(found) * sizeof *list);
    unsigned count = 0;
    for (int row = 0; row < PQntuples(found); row++) {
        if (strcmp(row_text(found, row, "kind"), "database") != 0)
            continue;
        struct searched_database *database = &list[count++];
        STR_SET(database->name, "%s", row_text(found, row, "name"));
        for (unsigned i = 0; i < unwaited->count; i++)
            if (strcmp(unwaited->databases[i].name, database->name) == 0)
                *database = unwaited->databases[i];
        database->changes = row_number(found, row, "detail");
    }
    free(unwaited->databases);
    unwaited->databases = list;
    unwaited->count = count;
}

/* ---- what all databases share ---- */

/* Roles get a lower setting on purpose. A subscription has it by default, and its publisher never sends the lost rows
 * again: so that is a problem, if the remedy would make it wait for a standby. */
static void warn_of_subscription(struct pgctl *pgctl, const char *name, const char *command) {
    char remedy[sizeof((Problem *)NULL)->remedy];
    if (pgctl->unwaited.problems.count > 0 || pgctl->pgconf.synchronous_standby_names[0] == '\0')
        return;
    copy_remedy(remedy, sizeof remedy, command);
    problem_add(&pgctl->unwaited.problems, "subscription", PROBLEM_WARNING, remedy,
                "%.99s confirms rows to its publisher before a standby has them: a failover loses them", name);
}

void unwaited_judge(struct pgctl *pgctl, const PGresult *found) {
    struct unwaited *unwaited = &pgctl->unwaited;
    unwaited->settings[0] = unwaited->remedy[0] = unwaited->waiting_subscriptions[0] = '\0';
    unwaited->problems.count = 0;
    for (int row = 0; row < PQntuples(found); row++) {
        const char *kind = row_text(found, row, "kind"), *name = row_text(found, row, "name");
        if (strcmp(kind, "database") == 0)
            continue;
        if (strcmp(kind, "waits") == 0) {
            add_to_list(unwaited->waiting_subscriptions, sizeof unwaited->waiting_subscriptions, name, 1);
            continue;
        }
        if (unwaited->remedy[0] == '\0')
            copy_remedy(unwaited->remedy, sizeof unwaited->remedy, row_text(found, row, "detail"));
        add_to_list(unwaited->settings, sizeof unwaited->settings, name, 1);
        if (strcmp(kind, "subscription") == 0)
            warn_of_subscription(pgctl, name, row_text(found, row, "detail"));
    }
    if (unwaited->session == NULL) {
        list_databases(unwaited, found);
        search_next(pgctl);
    }
    update_facts(pgctl);
}

/* The facts stay: the history names them if the failover that follows can lose such commits. */
void unwaited_forget(struct pgctl *pgctl) {
    session_free(pgctl->unwaited.session);
    free(pgctl->unwaited.databases);
    pgctl->unwaited = (struct unwaited){0};
}
