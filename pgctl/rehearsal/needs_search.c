/* The primary logs in to each database that is new or has changed, for one statement. DROP DATABASE and CREATE DATABASE
 * wait 5 s for other sessions to end, and the statement ends sooner. A round searches for about a second. */
#include <stdlib.h>

#include "base/period.h"
#include "base/str.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "pgctl/rehearsal/needs_search.sql.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/serving.h"
#include "pgctl/state/services.h"
#include "postgres/files/features.h"

#define SEARCH_MS     4000
#define ROUND_TIME    msec(1000)
#define ROUND_LEAST   10            /* databases, however slow the host is */
#define SEARCH_ANYWAY msec(3600000) /* with track_counts = off no database seems to change */

static void search_next(struct rehearsal *rehearsal);

/* A first search, and one that somebody waits for, is outside of the budget. */
static bool is_routine(const struct rehearsal *rehearsal, const struct served_database *database) {
    return database->searched_at != 0 && rehearsal->rounds > 0;
}

/* ---- one database ---- */

static void take_findings(struct served_database *database, const PGresult *result) {
    char *list = NULL;
    FILE *out = STR_STREAM_REQUIRED(&list);
    database->outdated[0] = database->invalid_index[0] = '\0';
    for (int row = 0; row < PQntuples(result); row++) {
        const char *kind = row_text(result, row, "kind"), *name = row_text(result, row, "name");
        struct need need = {.kind = need_kind_of(kind),
                            .database = database->oid,
                            .object = (uint32_t)row_number(result, row, "object")};
        STR_SET(need.name, "%s", name);
        STR_SET(need.user, "the database %s", database->name);
        if (need.kind != NEED_KINDS)
            need_print(out, &need);
        else if (strcmp(kind, "invalid index") == 0)
            STR_SET(database->invalid_index, "%s", name);
        else
            STR_SET(database->outdated, "%s", name);
    }
    fclose(out);
    free(database->needs);
    database->needs = list;
}

/* A database that cannot be searched keeps what was found last, and counts as changed. */
static void on_searched(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    struct serving *serving = &rehearsal->serving;
    struct served_database *database = &serving->databases[serving->at];
    if (result == NULL && database->searched_at == 0)
        pgctl_notice(rehearsal->pgctl, "could not search the database %s for what it needs from a host: %s",
                     database->name, error->text);
    if (result != NULL) {
        take_findings(database, result);
        memcpy(database->searched_changes, database->changes, sizeof database->changes);
    }
    if (is_routine(rehearsal, database))
        search_budget_spend(&serving->budget, rehearsal->session);
    database->searched_at = time_now();
    pgctl_end_session(&rehearsal->session);
    search_next(rehearsal);
}

/* ---- all of them ---- */

static void warn_of_outdated(struct serving *serving) {
    const struct served_database *first = NULL;
    unsigned count = 0;
    for (unsigned i = 0; i < serving->databases_count; i++)
        if (serving->databases[i].outdated[0] != '\0' && count++ == 0)
            first = &serving->databases[i];
    if (first != NULL)
        problem_add(&serving->found, "collation_version", PROBLEM_WARNING,
                    "REINDEX, then REFRESH COLLATION VERSION: see OS_UPGRADE.md",
                    "the %.40s of the database %.40s has another version than this host, so indexes can be wrong%s",
                    first->outdated, first->name, count > 1 ? STR_FORMAT("; %u databases in all", count) : "");
}

/* An interrupted REINDEX leaves a copy whose name ends with _ccnew or _ccold, beside a valid index. */
static void warn_of_invalid_index(struct serving *serving) {
    for (unsigned i = 0; i < serving->databases_count; i++) {
        const char *index = serving->databases[i].invalid_index, *database = serving->databases[i].name;
        if (*index == '\0')
            continue;
        bool is_copy = strstr(index, "_ccnew") != NULL || strstr(index, "_ccold") != NULL;
        sql_owned char *sql = sql_format("%s INDEX CONCURRENTLY %s", is_copy ? "DROP" : "REINDEX", index);
        problem_add(&serving->found, "invalid_index", PROBLEM_WARNING, sql_remedy(NULL, database, sql).text,
                    "the index %.80s of the database %.40s is invalid, so no query uses it", index, database);
        return;
    }
}

/* For a database that this daemon has not searched yet, the stored list knows best. */
static char *gather(const struct rehearsal *rehearsal) {
    const struct serving *serving = &rehearsal->serving;
    char *list = NULL;
    struct need need;
    FILE *out = STR_STREAM_REQUIRED(&list);
    auto_free char *stored = needs_load(rehearsal);
    need_print(out, &(struct need){.kind = NEED_PROCESSOR, .name = "architecture", .user = "the data"});
    for (unsigned i = 0; i < serving->databases_count; i++)
        fputs(serving->databases[i].needs != NULL ? serving->databases[i].needs : "", out);
    for (const char *at = stored; at != NULL && (at = need_read(at, &need)) != NULL;) {
        const struct served_database *database = serving_database(serving, need.database);
        if (database != NULL && database->needs == NULL)
            need_print(out, &need);
    }
    fputs(serving->settings_needs != NULL ? serving->settings_needs : "", out);
    fclose(out);
    return list;
}

static bool is_due(const struct rehearsal *rehearsal, const struct served_database *database) {
    bool has_changed = strcmp(database->changes, database->searched_changes) != 0;
    bool is_urgent = rehearsal->rounds == 0 || database->outdated[0] != '\0' || database->invalid_index[0] != '\0';
    nsec pause = !has_changed ? SEARCH_ANYWAY : is_urgent ? 0 : msec(period_ms(PERIOD_NEEDS_SEARCH));
    return database->searched_at == 0 ||
           (database->searched_at < rehearsal->serving.searches_began && time_now() >= database->searched_at + pause);
}

/* The one that has waited longest; NULL = none is due. */
static const struct served_database *find_due(const struct rehearsal *rehearsal) {
    const struct serving *serving = &rehearsal->serving;
    const struct served_database *next = NULL;
    for (unsigned i = 0; i < serving->databases_count; i++)
        if ((next == NULL || serving->databases[i].searched_at < next->searched_at) &&
            is_due(rehearsal, &serving->databases[i]))
            next = &serving->databases[i];
    return next;
}

static void search_next(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    const struct served_database *next = find_due(rehearsal);
    bool has_time = serving->searches++ < ROUND_LEAST || time_now() < serving->searches_began + ROUND_TIME;
    if (next != NULL && has_time && (!is_routine(rehearsal, next) || search_budget_allows(&serving->budget)))
        rehearsal->session = pgctl_session_in(rehearsal->pgctl, next->name);
    if (next == NULL || rehearsal->session == NULL) {
        serving->is_behind = next != NULL && next->searched_at == 0;
        warn_of_outdated(serving);
        warn_of_invalid_index(serving);
        needs_try(rehearsal, gather(rehearsal));
        return;
    }
    serving->at = (unsigned)(next - serving->databases);
    const char *version = pg_has(rehearsal->server_version / 10000, PG_DATABASE_COLLATION_VERSION)
                              ? "pg_database_collation_actual_version(oid)"
                              : "NULL";
    sql_owned char *sql = NEEDS_SEARCH_DATABASE_SQL(version);
    session_ask(rehearsal->session, sql, SEARCH_MS, on_searched, rehearsal);
}

void needs_search(struct rehearsal *rehearsal) {
    rehearsal->serving.searches = 0;
    rehearsal->serving.searches_began = time_now();
    search_next(rehearsal);
}
