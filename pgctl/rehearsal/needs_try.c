/* Each need is tried once, in one database that has it, however many others have it too. PostgreSQL itself is asked,
 * because it may have loaded other locales and another ICU than this process. */
#include <ctype.h>
#include <gnu/libc-version.h>
#include <stdlib.h>
#include <strings.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "config/libraries.h"
#include "net/md5.h"
#include "net/row.h"
#include "pgctl/rehearsal/needs_try.sql.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/serving.h"
#include "pgctl/state/services.h"
#include "postgres/files/features.h"

#define TRY_MS       4000
#define EVERY_ROUNDS 5
#define MISSES_MAX   2   /* then a sort order is reported as unknown */
#define DEFAULT_OID  100 /* of the collation that is a database's default */

static int compare_oids(const void *key, const void *database) {
    uint32_t wanted = *(const uint32_t *)key, oid = ((const struct served_database *)database)->oid;
    return (wanted > oid) - (wanted < oid);
}

struct served_database *serving_database(const struct serving *serving, uint32_t oid) {
    if (serving->databases_count == 0)
        return NULL;
    return bsearch(&oid, serving->databases, serving->databases_count, sizeof *serving->databases, compare_oids);
}

static void end_round(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    serving->problems = serving->found;
    pgctl_tell_facts(rehearsal->pgctl);
    rehearsal->next(rehearsal);
}

static const char default_version_sql[] = "(" NEEDS_TRY_DEFAULT_VERSION_SQL ")";

static bool is_sort_order(const struct need *need) { return need->kind == NEED_LIBC || need->kind == NEED_ICU; }

static bool is_same_need(const struct need *a, const struct need *b) {
    return a->kind == b->kind && strcmp(a->name, b->name) == 0 &&
           (a->kind != NEED_FILE || strcmp(a->user, b->user) == 0);
}

/* ---- the file ---- */

#define NEEDS_PATH(rehearsal) STR_FORMAT("%s/" NEEDS_FILE, (rehearsal)->config->postgresql.data_directory)

char *needs_load(const struct rehearsal *rehearsal) { return file_read(NEEDS_PATH(rehearsal)); }

#define SORT_CHANGES "sort changes\t" /* begins the last line, which is no need; without it there were none */

uint32_t needs_sort_changes(const char *list) {
    for (const char *at = list; at != NULL && *at != '\0'; at = str_next_line(at))
        if (str_starts_with(at, SORT_CHANGES))
            return (uint32_t)strtoul(at + strlen(SORT_CHANGES), NULL, 10);
    return 0;
}

bool needs_store(struct rehearsal *rehearsal, const char *list) {
    struct error error;
    const char *path = NEEDS_PATH(rehearsal);
    auto_free char *before = needs_load(rehearsal);
    bool is_same = strcmp(before != NULL ? before : "", list) == 0;
    if (is_same || pgctl_is_busy(rehearsal->pgctl))
        return false;
    if ((*list != '\0' ? file_write(path, 0600, list, &error) : path_remove(path, &error)) == OK)
        return true;
    pgctl_notice(rehearsal->pgctl, "%s", error.text);
    return false;
}

/* ---- the results ---- */

static bool find_stored(const char *stored, const struct need *need, struct need *ret_found) {
    for (const char *at = stored; at != NULL && (at = need_read(at, ret_found)) != NULL;)
        if (is_same_need(ret_found, need))
            return true;
    return false;
}

/* A need that the primary lacks or cannot try keeps its stored state, because the indexes are still in that order. If
 * it has none, as the library of a forgotten function, then it is no reason to prefer a standby. */
static void record(struct rehearsal *rehearsal, const char *stored) {
    struct serving *serving = &rehearsal->serving;
    bool has_changed = false;
    auto_free char *list = NULL;
    FILE *out = STR_STREAM_REQUIRED(&list);
    for (const struct tried_need *tried = serving->tried; tried < serving->tried + serving->tried_count; tried++) {
        struct need need = tried->need, before;
        if (tried->is_known && tried->fault[0] == '\0' && tried->misses == 0)
            memcpy(need.state, tried->state, sizeof need.state);
        else if (find_stored(stored, &need, &before))
            memcpy(need.state, before.state, sizeof need.state);
        else
            continue;
        if ((is_sort_order(&need) || need.kind == NEED_PROCESSOR) && find_stored(stored, &need, &before) &&
            strcmp(need.state, before.state) != 0)
            has_changed = true;
        need_print(out, &need);
    }
    uint32_t changes = needs_sort_changes(stored) + has_changed;
    if (changes > 0)
        fprintf(out, SORT_CHANGES "%u\n", changes);
    fclose(out);
    if (needs_store(rehearsal, list)) {
        rehearsal->facts->needs_written++;
        serving->sort_changes = changes;
    }
}

/* If PostgreSQL has not sorted here, as without the locale, the version of glibc still tells. */
static void report_order(struct problems *problems, const struct tried_need *tried) {
    const struct need *need = &tried->need;
    bool has_sorted = tried->state[0] != '\0';
    const char *state = has_sorted ? tried->state : STR_FORMAT("%s ", gnu_get_libc_version());
    int ours = (int)strcspn(state, " "), theirs = (int)strcspn(need->state, " ");
    bool is_other_version = strncmp(state, need->state, (size_t)ours + 1) != 0;
    bool differs = has_sorted ? strcmp(state, need->state) != 0
                              : need->kind == NEED_LIBC && isdigit((unsigned char)need->state[0]) && is_other_version;
    if (!differs || problem_of_kind(problems->list, problems->count, "sort_order") != NULL)
        return;
    const char *versions = STR_FORMAT("version %.*s, there %.*s", ours, state, theirs, need->state);
    problem_add(problems, "sort_order", PROBLEM_BARRED,
                "give all hosts the same release of the system: see OS_UPGRADE.md",
                "its %s collation %.30s may sort otherwise than the primary's (%s), which would corrupt indexes of %s",
                need->kind == NEED_ICU ? "ICU" : "glibc", need->name, is_other_version ? versions : "other locale data",
                need->user);
}

/* PostgreSQL streams between x86_64 and aarch64 without a complaint, though it does not support that. */
static void report_processor(struct problems *problems, const struct need *need) {
    if (need_is_other_processor(need) && problem_of_kind(problems->list, problems->count, "sort_order") == NULL)
        problem_add(
            problems, "sort_order", PROBLEM_BARRED, "use hosts with one architecture: see INSTALL.md",
            "its processor is %.20s, and the primary's is %.20s, so queries through an index can miss rows here",
            need_own_architecture(), need->state);
}

/* A failover waits for one more try of a sort order that has no result. After that it chooses another standby. */
static void judge_order(struct serving *serving, struct problems *problems) {
    serving->is_awaited = false;
    for (const struct tried_need *tried = serving->tried; tried < serving->tried + serving->tried_count; tried++) {
        report_processor(problems, &tried->need);
        if (!is_sort_order(&tried->need))
            continue;
        report_order(problems, tried);
        if (tried->is_known || tried->misses == 0)
            continue;
        if (tried->misses < MISSES_MAX)
            serving->is_awaited = true;
        else if (problem_of_kind(problems->list, problems->count, "sort_unknown") == NULL)
            problem_add(problems, "sort_unknown", PROBLEM_BARRED, "let ttorchd log in to that database and run a query",
                        "could not check how the collation %.30s of %.50s sorts here: %s", tried->need.name,
                        tried->need.user, tried->trouble);
    }
}

static void report_lack(const struct rehearsal *rehearsal, struct problems *found, const struct tried_need *tried,
                        enum problem_weight weight) {
    const struct need *need = &tried->need;
    const char *name =
        need->kind == NEED_SETTING && strchr(need->name, '=') != NULL ? strchr(need->name, '=') + 1 : need->name;
    struct problems one = {0};
    if (need->kind == NEED_LIBRARY)
        problem_add(
            &one, "library", weight,
            packages_install_library(rehearsal->server_version / 10000, rehearsal->config->postgresql.bin_directory)
                .text,
            "the library %.70s is not installed, and %s needs it", name, need->user);
    else if (need->kind == NEED_DICTIONARY)
        problem_add(&one, "dictionary", weight, "copy its files from another host's directory tsearch_data",
                    "a text search dictionary of %.50s cannot be used: %s", need->user, tried->fault);
    else if (need->kind == NEED_SETTING && strncasecmp(need->name, "timezone", strlen("timezone")) == 0)
        problem_add(&one, "time_zone", weight, packages_install_time_zones().text,
                    "the time zone %.40s of %.50s cannot be used: %s", name, need->user, tried->fault);
    else
        problem_add(&one, "locale", weight, STR_FORMAT("%s; then ttorch restart", packages_install_locale(name).text),
                    "the locale %.30s of %.50s cannot be used: %s", name, need->user, tried->fault);
    const Problem *same = problem_of_kind(found->list, found->count, one.list[0].kind);
    if (same == NULL || (one.list[0].unfit && !same->unfit))
        problem_put(found, &one.list[0]);
}

/* If no primary was seen to have a library, it may be where ttorch does not look. Every installation has pgoutput. */
static bool may_be_elsewhere(const struct rehearsal *rehearsal, const struct need *need) {
    return need->kind == NEED_LIBRARY &&
           ((strchr(need->name, '/') != NULL && strchr("/$", need->name[0]) == NULL) ||
            !library_is_installed(rehearsal->config->postgresql.bin_directory, NULL, "pgoutput"));
}

static void conclude(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    bool is_primary = rehearsal->facts->server == SERVER_PRIMARY;
    auto_free char *stored = needs_load(rehearsal);
    struct need before;
    serving->is_awaited = false;
    if (!is_primary)
        judge_order(serving, &serving->found);
    if (!serving->is_awaited)
        serving->sort_changes = needs_sort_changes(stored);
    if (is_primary)
        record(rehearsal, stored);
    for (const struct tried_need *tried = serving->tried; tried < serving->tried + serving->tried_count; tried++) {
        if (tried->fault[0] == '\0')
            continue;
        if (find_stored(stored, &tried->need, &before))
            report_lack(rehearsal, &serving->found, tried, PROBLEM_UNFIT);
        else if (!may_be_elsewhere(rehearsal, &tried->need))
            report_lack(rehearsal, &serving->found, tried, PROBLEM_WARNING);
    }
    end_round(rehearsal);
}

/* ---- one need ---- */

static void try_next(struct rehearsal *rehearsal);

/* A missing locale of the database ends the login with an internal error, whichever need was to be tried there. That of
 * a collation is an invalid parameter value, ICU is a feature that a build can lack, and a dictionary's file is a
 * configuration file. */
static bool shows_lack(const struct need *need, const char *refusal) {
    if (strcmp(refusal, "XX000") == 0)
        return need->kind == NEED_LOCALE || (need->kind == NEED_LIBC && need->object == DEFAULT_OID);
    return STR_IS_ONE_OF(refusal, "22023", "0A000", "F0000");
}

static void count_miss(struct tried_need *tried, const char *why) {
    const char *words = strstr(why, ":  ");
    STR_SET(tried->trouble, "%.90s", words != NULL ? words + 3 : why);
    tried->misses += tried->misses < MISSES_MAX;
}

/* Any other failure, such as a lock or a full server, leaves the last result in place. */
static void on_tried(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    struct tried_need *tried = &rehearsal->serving.tried[rehearsal->serving.at++];
    if (result == NULL && shows_lack(&tried->need, session_refusal(rehearsal->session))) {
        const char *words = strstr(error->text, ":  ");
        STR_SET(tried->fault, "%.120s", words != NULL ? words + 3 : error->text);
        tried->is_known = true;
    } else if (result != NULL && PQntuples(result) == 1) {
        if (is_sort_order(&tried->need)) /* older releases compare this digest; in FIPS mode, SQL has no md5() */
            STR_SET(tried->state, "%s %.16s", row_text(result, 0, "version"),
                    md5_compute(row_text(result, 0, "words")).text);
        else
            STR_SET(tried->state, "%s", row_text(result, 0, ONLY_COLUMN));
        STR_SET(tried->fault, "%.120s", tried->need.kind == NEED_SETTING ? row_text(result, 0, ONLY_COLUMN) : "");
        tried->is_known = true;
    }
    /* Without a row, the object was dropped. If the database's locale is missing, glibc's version must do. */
    if (result != NULL || (tried->need.kind == NEED_LIBC && strcmp(session_refusal(rehearsal->session), "XX000") == 0))
        tried->misses = 0;
    else
        count_miss(tried, error->text);
    pgctl_end_session(&rehearsal->session);
    try_next(rehearsal);
}

static void on_statement(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    if (result != NULL && PQntuples(result) == 1)
        session_ask(rehearsal->session, row_text(result, 0, ONLY_COLUMN), TRY_MS, on_tried, rehearsal);
    else
        on_tried(user, result, error);
}

static void ask(struct rehearsal *rehearsal, const struct need *need) {
    struct session *session = rehearsal->session;
    const char *libc = STR_FORMAT("'%s'", gnu_get_libc_version());
    const char *version =
        pg_has(rehearsal->server_version / 10000, PG_DATABASE_COLLATION_VERSION) ? default_version_sql : libc;
    if (is_sort_order(need)) {
        sql_owned char *sql = NEEDS_TRY_COLLATION_SQL(version, STR_FORMAT("%u", need->object));
        session_ask(session, sql, TRY_MS, on_statement, rehearsal);
    } else if (need->kind == NEED_DICTIONARY) {
        sql_owned char *sql = NEEDS_TRY_DICTIONARY_SQL(STR_FORMAT("%u", need->object));
        session_ask(session, sql, TRY_MS, on_tried, rehearsal);
    } else if (need->kind == NEED_SETTING) {
        sql_owned char *sql = NEEDS_TRY_SETTING_SQL(STR_FORMAT("%.*s", (int)strcspn(need->name, "'\\"), need->name));
        session_ask(session, sql, TRY_MS, on_tried, rehearsal);
    } else
        session_ask(session, "SELECT ''", TRY_MS, on_tried, rehearsal);
}

/* Returns true if it has asked PostgreSQL. */
static bool try_one(struct rehearsal *rehearsal, struct tried_need *tried) {
    const struct need *need = &tried->need;
    if (need->kind == NEED_PROCESSOR) {
        STR_SET(tried->state, "%s", need_own_architecture());
        tried->is_known = true;
        return false;
    }
    if (need->kind == NEED_LIBRARY || need->kind == NEED_PRELOAD || need->kind == NEED_FILE) {
        bool is_there = need->kind != NEED_LIBRARY || library_is_installed(rehearsal->config->postgresql.bin_directory,
                                                                           rehearsal->serving.library_path, need->name);
        STR_SET(tried->fault, "%s", is_there ? "" : "it is not installed");
        if (need->kind == NEED_LIBRARY)
            STR_SET(tried->state, "%.255s", rehearsal->serving.library_path);
        tried->is_known = true;
        return false;
    }
    const struct served_database *database = serving_database(&rehearsal->serving, need->database);
    bool is_due = !tried->is_known || tried->fault[0] != '\0' || rehearsal->rounds % EVERY_ROUNDS == 0;
    if (is_due && need->kind == NEED_SETTING)
        rehearsal->session = pgctl_session(rehearsal->pgctl, false);
    else if (is_due && database != NULL)
        rehearsal->session = pgctl_session_in(rehearsal->pgctl, database->name);
    else
        tried->misses = 0;
    if (rehearsal->session != NULL)
        ask(rehearsal, need);
    return rehearsal->session != NULL;
}

/* ---- all of them ---- */

static void try_next(struct rehearsal *rehearsal) {
    struct serving *serving = &rehearsal->serving;
    for (; serving->at < serving->tried_count; serving->at++)
        if (try_one(rehearsal, &serving->tried[serving->at]))
            return;
    conclude(rehearsal);
}

static const struct tried_need *find(const struct tried_need *list, unsigned count, const struct need *need) {
    for (unsigned i = 0; i < count; i++)
        if (is_same_need(&list[i].need, need))
            return &list[i];
    return NULL;
}

/* Makes the list without repetitions, and keeps the results that it had. */
static void take_list(struct serving *serving, const char *text) {
    struct tried_need *list = NULL;
    unsigned count = 0;
    struct need need;
    for (const char *at = text; at != NULL && (at = need_read(at, &need)) != NULL;) {
        if (find(list, count, &need) != NULL)
            continue;
        list = memory_resize(list, count + 1, sizeof *list);
        const struct tried_need *known = find(serving->tried, serving->tried_count, &need);
        bool is_same = known != NULL && known->need.database == need.database && known->need.object == need.object;
        list[count] = is_same ? *known : (struct tried_need){0};
        list[count++].need = need;
    }
    free(serving->tried);
    serving->tried = list;
    serving->tried_count = count;
}

void needs_try(struct rehearsal *rehearsal, char *list) {
    take_list(&rehearsal->serving, list);
    free(list);
    rehearsal->serving.at = 0;
    try_next(rehearsal);
}

void needs_miss(struct rehearsal *rehearsal, const char *why) {
    struct serving *serving = &rehearsal->serving;
    if (!serving->is_awaited || rehearsal->facts->server == SERVER_PRIMARY)
        return;
    auto_free char *list = needs_load(rehearsal);
    take_list(serving, list);
    for (unsigned i = 0; i < serving->tried_count; i++)
        count_miss(&serving->tried[i], why);
    judge_order(serving, &serving->problems);
}
