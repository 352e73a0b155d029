#include "tasks/upgrade/carry/carry.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/str.h"
#include "pgctl/host/side_files.h"
#include "postgres/sql_text.h"
#include "tasks/upgrade/carry/carry.sql.h"
#include "tasks/upgrade/carry/globals.h"
#include "tasks/upgrade/carry/large_objects.sql.h"
#include "tasks/upgrade/carry/pairs.h"
#include "tasks/upgrade/carry/parallel.h"
#include "tasks/upgrade/carry/pass.h"
#include "tasks/upgrade/carry/rows.h"
#include "tasks/upgrade/carry/schema.sql.h"
#include "tasks/upgrade/carry/views.sql.h"
#include "tasks/upgrade/link/subscription.h"

#define NOTE "carried"

/* Carries the rows of a database's unlogged tables. A pass copies each table that has changed since the last pass,
 * whatever its size. If that takes too long in the pause, the switch is called off. */

/* After a switch, the side still has the rows from its time as the live server. TRUNCATE would refuse a table to which
 * a foreign key refers. */
static status empty_table(const struct pass *pass, const struct database *database, const char *name,
                          struct error *error) {
    sql_owned char *delete_sql = sql_format("DELETE FROM ONLY %s", name);
    if (db_run(database->side, delete_sql, error) != OK)
        return FAILED;
    sql_owned char *vacuum_sql = sql_format("VACUUM %s", name);
    return pass->is_paused ? OK : db_run(database->side, vacuum_sql, error);
}

static status copy_table(const struct database *database, const PGresult *tables, int row, struct error *error) {
    if (db_run(database->side, "BEGIN; " DIGEST_SAME_OUTPUT_SQL, error) != OK ||
        db_copy(database->live, row_text(tables, row, "copy_to"), database->side, row_text(tables, row, "copy_from"),
                error) != OK)
        return FAILED;
    return db_run(database->side, "COMMIT", error);
}

/* The side has a stamp too, because a crash empties its tables. The caller ends the transactions. */
static status carry_table(struct pass *pass, const struct database *database, const struct answers *tables,
                          const struct pair *pair, struct error *error) {
    json_t *known = known_part(known_part(pass->known, "unlogged"), row_text(tables->live, pair->live, "oid"));
    sql_owned char *stamp_sql = CARRY_STAMP_SQL(pair->key);
    char stamp[STAMP_MAX];
    auto_answers struct answers stamps = {0};
    task_step(pass->task, "copying unlogged table %s in database %s", NAMES_PLAIN(pair->key), database->name);
    if (db_run(database->live, "BEGIN ISOLATION LEVEL REPEATABLE READ; " DIGEST_SAME_OUTPUT_SQL, error) != OK ||
        answers_ask(&stamps, database, stamp_sql, NULL, error) != OK)
        return FAILED;
    bool is_same = known_has(known, "live", row_text(stamps.live, 0, ONLY_COLUMN)) &&
                   known_has(known, "side", row_text(stamps.side, 0, ONLY_COLUMN));
    known_set(known, "live", row_text(stamps.live, 0, ONLY_COLUMN));
    if (is_same)
        return OK;
    if (empty_table(pass, database, pair->key, error) != OK ||
        copy_table(database, tables->live, pair->live, error) != OK)
        return FAILED;
    if (pass->is_paused) /* no pass follows */
        return OK;
    if (stamp_ask(database->side, stamp_sql, stamp, error) != OK)
        return FAILED;
    known_set(known, "side", stamp);
    return OK;
}

static status unlogged_carry(struct pass *pass, struct database *database, struct error *error) {
    auto_answers struct answers tables = {0};
    if (answers_ask_names(&tables, database, CARRY_TABLES_SQL, error) != OK)
        return FAILED;
    auto_pairs struct pairs pairs = pairs_make(&tables);
    status result = OK;
    EACH_PAIR(pair, pairs) {
        if (result != OK || pair->live == ABSENT || pair->side == ABSENT)
            continue;
        if (row_bool(tables.live, pair->live, "has_pages") || row_bool(tables.side, pair->side, "has_pages"))
            result = carry_table(pass, database, &tables, pair, error);
        both_roll_back(database);
    }
    return result;
}

/* Compares in the pause the tables that can have gone wrong since COMPARE began. */
static status compare_doubtful(struct pass *pass, const struct database *database, struct error *error) {
    json_t *known = known_part(pass->known, "doubtful");
    auto_clear PGresult *tables = names_ask(database->live, CARRY_DOUBTFUL_SQL, NULL, error);
    for (int i = 0; i < PQntuples(tables); i++) {
        const char *oid = row_text(tables, i, "oid"), *changes = row_text(tables, i, "changes");
        if (pass->task->order.task == TASK_COMPARE && json_object_get(known, oid) == NULL)
            known_set(known, oid, changes);
        if (!pass->is_paused || known_has(known, oid, changes))
            continue;
        struct digest digest = {.name = row_text(tables, i, "name")};
        task_step(pass->task, "comparing %s in database %s", NAMES_PLAIN(digest.name), database->name);
        if (digest_compare_now(&digest, database, error) != OK)
            return FAILED;
        if (digest.verdict != DIGEST_SAME)
            return digest_refuse(pass->task, database, &digest, error);
    }
    return tables != NULL ? OK : FAILED;
}

/* Carries the sequences of a database. Only a SELECT from a sequence shows a value that setval(..., false) has set. To
 * keep that cheap in the pause, both sessions prepare such statements before it. */

struct sequences {
    struct database *database;
    PGresult *batches; /* NULL until the first pass */
    unsigned first;    /* in the name of the first batch's prepared statement */
    bool *is_prepared; /* of each batch */
    char schema[STAMP_MAX];
};

static void sequences_clear(struct sequences *sequences) {
    PQclear(sequences->batches);
    free(sequences->is_prepared);
    *sequences = (struct sequences){.database = sequences->database};
}

static status list_batches(struct sequences *sequences, struct error *error) {
    static atomic_uint statements; /* a session can outlive its list */
    sequences_clear(sequences);
    auto_clear PGresult *names = names_ask(sequences->database->side, CARRY_NAMES_SQL, NULL, error);
    if (names == NULL)
        return FAILED;
    sequences->batches =
        db_ask(sequences->database->live, CARRY_BATCHES_SQL, DB_PARAMETERS(row_text(names, 0, ONLY_COLUMN)), error);
    if (sequences->batches == NULL)
        return FAILED;
    sequences->first = atomic_fetch_add(&statements, (unsigned)PQntuples(sequences->batches));
    sequences->is_prepared = memory_zeroed((size_t)PQntuples(sequences->batches) * sizeof(bool));
    return OK;
}

static status read_batch(struct sequences *sequences, int batch, struct answers *ret_answers, struct error *error) {
    const struct database *database = sequences->database;
    const char *name = STR_FORMAT("sequences_%u", sequences->first + (unsigned)batch);
    const char *sql = row_text(sequences->batches, batch, ONLY_COLUMN);
    if (!sequences->is_prepared[batch]) {
        auto_answers struct answers prepared = {0};
        (void)db_send_prepare(database->live, name, sql);
        (void)db_send_prepare(database->side, name, sql);
        if (answers_collect(&prepared, database, error) != OK) {
            sql_owned char *forget = sql_format("DEALLOCATE %s", name);
            db_run_unchecked(database->live, forget);
            db_run_unchecked(database->side, forget);
            return FAILED;
        }
        sequences->is_prepared[batch] = true;
    }
    (void)db_send_prepared(database->live, name);
    (void)db_send_prepared(database->side, name);
    return answers_collect(ret_answers, database, error);
}

/* The side is read as well, because a replicated TRUNCATE can restart its sequences. */
static status carry_batch(struct sequences *sequences, int batch, struct error *error) {
    auto_answers struct answers answers = {0};
    if (read_batch(sequences, batch, &answers, error) != OK)
        return FAILED;
    auto_pairs struct pairs pairs = pairs_make(&answers);
    auto_free char *sql = NULL;
    FILE *out = STR_STREAM_REQUIRED(&sql);
    EACH_PAIR(pair, pairs) {
        if (!pair_agrees(&answers, pair, "value"))
            fprintf(out, "%s setval(%s, %s)", ftell(out) == 0 ? "SELECT" : ",", pair->key,
                    row_text(answers.live, pair->live, "value"));
    }
    require(fclose(out) == 0);
    return sql[0] != '\0' ? db_run(sequences->database->side, sql, error) : OK;
}

/* Before the pause this only warms the sessions up. It gives way to a TRUNCATE that restarts sequences, with which it
 * could deadlock. */
static status warm_up(struct sequences *sequences, struct error *error) {
    if (both_run(sequences->database, "SET lock_timeout = 10", error) != OK)
        return FAILED;
    for (int i = 0; i < PQntuples(sequences->batches); i++)
        (void)carry_batch(sequences, i, NULL);
    return both_run(sequences->database, "RESET lock_timeout", error);
}

/* The pass has compared the schema. */
static status sequences_carry(struct sequences *sequences, struct pass *pass, struct error *error) {
    const json_t *known = pass->known;
    if (sequences->batches == NULL || !known_has(known, "schema", sequences->schema)) {
        if (list_batches(sequences, error) != OK)
            return FAILED;
        str_print(sequences->schema, STAMP_MAX, "%s", json_string_value(json_object_get(known, "schema")));
    }
    if (PQntuples(sequences->batches) == 0)
        return OK;
    task_step(pass->task, "copying the sequences of database %s", sequences->database->name);
    if (!pass->is_paused)
        return warm_up(sequences, error);
    for (int i = 0; i < PQntuples(sequences->batches); i++)
        if (carry_batch(sequences, i, error) != OK)
            return FAILED;
    return OK;
}

/* ---- materialized views ---- */

/* Keeps the materialized views of the side at least as fresh as those of the live server. A view that was refreshed
 * there is refreshed on the side, unless it has the same rows already. */

/* Each REFRESH writes the view's row in pg_class, also with CONCURRENTLY. */
static const char stamps_sql[] = "SELECT oid, xmin FROM pg_class WHERE relkind = 'm'";

static status run_refresh(const struct database *database, const PGresult *views, int row, struct error *error) {
    if (db_run(database->side, "BEGIN", error) == OK &&
        db_run(database->side, row_text(views, row, "refresh"), error) == OK &&
        db_run(database->side, VIEWS_REJECT_WRITES_SQL, error) == OK)
        return db_run(database->side, "COMMIT", error);
    (void)!db_run(database->side, "ROLLBACK", NULL);
    return FAILED;
}

static bool is_known(const json_t *known, const PGresult *views, int row) {
    return known_has(known, row_text(views, row, "oid"), row_text(views, row, "xmin"));
}

/* A view that this one reads may have been emptied after both were refreshed. It is filled until the pass ends. */
static status fill_sources(const struct database *database, const PGresult *views, int row, json_t *known,
                           struct error *error) {
    for (int i = 0; i < row; i++) {
        const char *oid = row_text(views, i, "oid");
        if (row_bool(views, i, "relispopulated") ||
            strstr(row_text(views, row, "sources"), STR_FORMAT(" %s ", oid)) == NULL)
            continue;
        (void)json_object_del(known, oid);
        if (run_refresh(database, views, i, error) != OK)
            return FAILED;
    }
    return OK;
}

/* The tables have changed since the live server's REFRESH, so other rows are usual. But if none are left, the view can
 * be the only place that still has them. A view that has just been emptied on the live server cannot be read. */
static status check_not_emptied(const struct database *database, const char *view, struct error *error) {
    auto_answers struct answers rows = {0};
    sql_owned char *sql = sql_format("SELECT FROM %s LIMIT 1", view);
    if (answers_ask(&rows, database, sql, NULL, NULL) != OK || PQntuples(rows.live) <= PQntuples(rows.side))
        return OK;
    return error_set_hint(
        error, "If you need those rows, save them outside the database. Then REFRESH the view, and try again.",
        "database %s: the copy of materialized view %s has no rows after REFRESH", database->name, NAMES_PLAIN(view));
}

static status refresh(const struct database *database, const PGresult *views, int row, bool is_way_back, json_t *known,
                      struct error *error) {
    struct digest digest = {.name = row_text(views, row, "name")};
    /* The comparison fails if the view is not populated on either server. */
    if (digest_compare_now(&digest, database, NULL) == OK && digest.verdict == DIGEST_SAME)
        return OK;
    if (fill_sources(database, views, row, known, error) == OK && run_refresh(database, views, row, error) == OK)
        return check_not_emptied(database, digest.name, error);
    (void)error_prefix(error, "could not refresh %s", NAMES_PLAIN(digest.name));
    /* An empty view would stay empty in a version that cannot refresh it, and its repair needs DDL. */
    return error_hint(error, is_way_back ? "Empty it by REFRESH WITH NO DATA."
                                         : "Run \"ttorch upgrade finish\", repair the view, and upgrade again.");
}

/* Views are emptied last, because another one may have been refreshed from them before. */
static status carry_views(struct pass *pass, struct database *database, const PGresult *views, struct error *error) {
    json_t *known = known_part(pass->known, "views");
    uint64_t mark;
    if (!pass->is_paused &&
        (link_mark_set(database, &mark, error) != OK || link_mark_await(pass->task, database, mark, error) != OK))
        return FAILED;
    for (int i = 0; i < PQntuples(views); i++) {
        if (is_known(known, views, i) || !row_bool(views, i, "relispopulated"))
            continue;
        task_step(pass->task, "refreshing %s in database %s", NAMES_PLAIN(row_text(views, i, "name")), database->name);
        if (refresh(database, views, i, pass->task->order.is_switched, known, error) != OK)
            return FAILED;
    }
    for (int i = 0; i < PQntuples(views); i++) {
        sql_owned char *empty = sql_format("REFRESH MATERIALIZED VIEW %s WITH NO DATA", row_text(views, i, "name"));
        if (!is_known(known, views, i) && !row_bool(views, i, "relispopulated") &&
            db_run(database->side, empty, error) != OK)
            return FAILED;
        known_set(known, row_text(views, i, "oid"), row_text(views, i, "xmin"));
    }
    return OK;
}

static status views_carry(struct pass *pass, struct database *database, struct error *error) {
    const json_t *known = known_part(pass->known, "views");
    auto_clear PGresult *stamps = db_ask(database->live, stamps_sql, NULL, error);
    if (stamps == NULL)
        return FAILED;
    bool are_known = true;
    for (int i = 0; i < PQntuples(stamps); i++)
        are_known = are_known && is_known(known, stamps, i);
    if (are_known)
        return OK;
    auto_clear PGresult *views = names_ask(database->live, VIEWS_LIST_SQL, NULL, error);
    return views != NULL ? carry_views(pass, database, views, error) : FAILED;
}

/* ---- large objects ---- */

/* Carries the large objects of a database, with their owners, rights and comments. */
/* Each range of 256 OIDs has a stamp for all but the contents. Those are compared if they have a row that was written
 * since the last pass: every write and every truncation leaves one. */

static status carry_range(const struct database *database, const char *range, struct error *error) {
    const struct mirror mirror = {
        .side = database->side, .sql = LARGE_OBJECTS_FACTS_SQL, .parameters = DB_PARAMETERS(range)};
    auto_clear PGresult *wanted = names_ask(database->live, LARGE_OBJECTS_FACTS_SQL, mirror.parameters, error);
    return wanted != NULL ? mirror_facts(&mirror, wanted, error) : FAILED;
}

/* Returns an object with the stamp of each range; NULL after an error. */
static json_t *ask_ranges(PGconn *connection, struct error *error) {
    auto_clear PGresult *rows = db_ask(connection, LARGE_OBJECTS_RANGES_SQL, NULL, error);
    json_t *ranges = rows != NULL ? json_object() : NULL;
    for (int i = 0; ranges != NULL && i < PQntuples(rows); i++)
        known_set(ranges, row_text(rows, i, "key"), row_text(rows, i, "stamp"));
    return ranges;
}

static status carry_ranges(struct pass *pass, const struct database *database, json_t *known, struct error *error) {
    bool is_first = json_object_get(known, "ranges") == NULL;
    json_auto_t *last = is_first ? ask_ranges(database->side, error) : json_incref(json_object_get(known, "ranges"));
    json_t *now = last != NULL ? ask_ranges(database->live, error) : NULL, *stamp;
    status result = now != NULL ? OK : FAILED;
    const char *range;
    if (json_object_size(now) > 0)
        task_step(pass->task, "copying the large objects of database %s", database->name);
    json_object_foreach(now, range, stamp) {
        if (result == OK && (is_first || !known_has(last, range, json_string_value(stamp))))
            result = carry_range(database, range, error);
    }
    json_object_foreach(last, range, stamp) {
        if (result == OK && json_object_get(now, range) == NULL)
            result = carry_range(database, range, error);
    }
    if (now != NULL)
        require(json_object_set_new(known, "ranges", now) == 0);
    return result;
}

/* The rows are copied as they are, which also keeps the holes of a sparse object. */
static status copy_contents(const struct database *database, const char *oids, struct error *error) {
    sql_owned char *delete_sql = sql_format("DELETE FROM pg_largeobject WHERE loid = ANY ('{%s}')", oids);
    if (db_run(database->side, delete_sql, error) != OK)
        return FAILED;
    sql_owned char *copy_sql =
        sql_format("COPY (SELECT * FROM pg_largeobject WHERE loid = ANY ('{%s}')) TO STDOUT (FORMAT binary)", oids);
    return db_copy(database->live, copy_sql, database->side, "COPY pg_largeobject FROM STDIN (FORMAT binary)", error);
}

static status carry_object_batch(const struct database *database, const char *batch, struct error *error) {
    char oids[256 * sizeof "4294967295,"] = "";
    auto_answers struct answers answers = {0};
    if (answers_ask(&answers, database, LARGE_OBJECTS_CONTENTS_SQL, DB_PARAMETERS(batch), error) != OK)
        return FAILED;
    auto_pairs struct pairs pairs = pairs_make(&answers);
    EACH_PAIR(pair, pairs) {
        if (!pair_agrees(&answers, pair, "value"))
            STR_ADD(oids, "%s%s", oids[0] != '\0' ? "," : "", pair->key);
    }
    return oids[0] != '\0' ? copy_contents(database, oids, error) : OK;
}

static status carry_contents(const struct database *database, const char *horizon, struct error *error) {
    auto_clear PGresult *batches = horizon != NULL
                                       ? db_ask(database->live, LARGE_OBJECTS_YOUNG_SQL, DB_PARAMETERS(horizon), error)
                                       : db_ask(database->live, LARGE_OBJECTS_ALL_SQL, NULL, error);
    status result = batches != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(batches); i++)
        result = carry_object_batch(database, row_text(batches, i, ONLY_COLUMN), error);
    return result;
}

static status carry_large_objects(struct pass *pass, struct database *database, struct error *error) {
    json_t *known = pass->known;
    char horizon[STAMP_MAX];
    if (stamp_ask(database->live, "SELECT pg_snapshot_xmin(pg_current_snapshot())", horizon, error) != OK ||
        carry_ranges(pass, database, known, error) != OK)
        return FAILED;
    if (json_object_size(json_object_get(known, "ranges")) > 0 &&
        carry_contents(database, json_string_value(json_object_get(known, "horizon")), error) != OK)
        return FAILED;
    known_set(known, "horizon", horizon);
    return OK;
}

/* ---- schemas ---- */

/* Compares the schemas of a database, because a superuser can get DDL past the event triggers. It carries the owners of
 * objects, because REASSIGN OWNED fires no event trigger. */
/* Two versions print the same expression differently, and pg_upgrade's dump and restore changes some. So the text of a
 * definition is compared only if it is younger than the upgrade's event triggers, and without what varies. The names,
 * columns, rights and all else that has one spelling are always compared. */

/* Returns whether the side must be asked again. A sequence that belongs to a table refuses a new owner, but gets it
 * with that table; so errors count only if they leave a difference. */
static bool carry_owners(const struct database *database, const struct answers *answers) {
    auto_pairs struct pairs pairs = pairs_make(answers);
    bool needs_more = false;
    EACH_PAIR(pair, pairs) {
        if (pair->live == ABSENT || pair->side == ABSENT)
            continue;
        needs_more |= !row_is_null(answers->live, pair->live, "definition");
        if (pair_agrees(answers, pair, "owner"))
            continue;
        db_run_unchecked(database->side, row_text(answers->live, pair->live, "set_owner"));
        needs_more = true;
    }
    return needs_more;
}

/* pg_upgrade creates this schema also in a database that has dropped it. Returns whether it was there. */
static bool drop_public(const struct database *database, const struct answers *answers) {
    auto_pairs struct pairs pairs = pairs_make(answers);
    bool is_surplus = false;
    EACH_PAIR(pair, pairs) { is_surplus |= pair->live == ABSENT && strcmp(pair->key, "schema \"public\"") == 0; }
    return is_surplus && db_run(database->side, "DROP SCHEMA public", NULL) == OK;
}

/* Returns NULL if the object is the same. */
static const char *find_change(const struct answers *answers, const struct pair *pair) {
    if (pair->live == ABSENT)
        return row_bool(answers->side, pair->side, "may_differ") ? NULL : "exists only in the copy";
    if (pair->side == ABSENT)
        return row_bool(answers->live, pair->live, "may_differ") ? NULL : "is missing in the copy";
    if (!pair_agrees(answers, pair, "owner"))
        return "has another owner in the copy";
    if (row_bool(answers->live, pair->live, "may_differ"))
        return NULL;
    bool is_young = !row_is_null(answers->live, pair->live, "definition");
    return pair_agrees(answers, pair, "value") && (!is_young || pair_agrees(answers, pair, "definition"))
               ? NULL
               : "differs in the copy";
}

static status judge(struct task *task, const struct database *database, const struct answers *answers,
                    struct error *error) {
    auto_pairs struct pairs pairs = pairs_make(answers);
    EACH_PAIR(pair, pairs) {
        const char *change = find_change(answers, pair);
        if (change == NULL)
            continue;
        (void)error_set(error, "database %s: %s %s", database->name, NAMES_PLAIN(pair->key), change);
        (void)pass_refuse(task, error);
        if (task->order.is_switched) /* the event triggers would reject the remedy */
            (void)error_hint(error, "Undo its DDL with session_replication_role=replica, and go back again.");
        else if (task->order.task == TASK_COMPARE)
            (void)error_hint(error, "Run \"ttorch upgrade switch\" again. If the new copy differs too, run \"ttorch "
                                    "upgrade finish\", and use --in-place.");
        return FAILED;
    }
    return OK;
}

/* The constants in a definition are printed with the settings of the session. */
#define LISTING_SETTINGS_SQL DIGEST_SAME_OUTPUT_SQL "; SET LOCAL " QUOTE_ALL

/* The live session is in a transaction. */
static status ask_listings(struct answers *ret_answers, const struct database *database, struct error *error) {
    if (db_run(database->live, LISTING_SETTINGS_SQL, error) != OK ||
        db_run(database->side, "BEGIN; " LISTING_SETTINGS_SQL, error) != OK)
        return FAILED;
    (void)db_send(database->live, SCHEMA_LISTING_SQL, DB_PARAMETERS("false", "true"));
    (void)db_send(database->side, SCHEMA_LISTING_SQL, DB_PARAMETERS("false", "false"));
    status result = answers_collect(ret_answers, database, error);
    db_run_unchecked(database->side, "ROLLBACK");
    return result;
}

static PGresult *ask_definitions(PGconn *side, struct error *error) {
    if (db_run(side, "BEGIN; " LISTING_SETTINGS_SQL, error) != OK)
        return NULL;
    PGresult *rows = db_ask(side, SCHEMA_LISTING_SQL, DB_PARAMETERS("true", "false"), error);
    db_run_unchecked(side, "ROLLBACK");
    return rows;
}

static status compare_schemas(struct pass *pass, struct database *database, struct error *error) {
    json_t *known = pass->known;
    char stamp[STAMP_MAX];
    auto_answers struct answers answers = {0};
    if (stamp_ask(database->live, SCHEMA_STAMP_SQL, stamp, error) != OK)
        return FAILED;
    if (known_has(known, "schema", stamp))
        return OK;
    known_set(known, "schema", stamp);
    task_step(pass->task, "comparing the schema of database %s", database->name);
    if (ask_listings(&answers, database, error) != OK)
        return FAILED;
    bool has_dropped = drop_public(database, &answers);
    if (carry_owners(database, &answers) || has_dropped) {
        PQclear(answers.side);
        answers.side = ask_definitions(database->side, error);
    }
    return answers.side != NULL ? judge(pass->task, database, &answers, error) : FAILED;
}

/* ---- the pass ---- */

struct carry {
    struct pass pass;
    unsigned count;
    struct sequences sequences[]; /* of each database */
};

/* The pass makes many small commits, and waits for the disk once, at its end. A REFRESH must not outlive the task. */
static status tune_sides(const struct pass *pass, bool is_on, struct error *error) {
    EACH_DATABASE(database, pass->databases) {
        if (db_run(database->side,
                   is_on ? "SET synchronous_commit = off; SET client_connection_check_interval = '1s'"
                         : "RESET synchronous_commit; RESET client_connection_check_interval",
                   error) != OK)
            return FAILED;
    }
    return OK;
}

/* Materialized views come last, because they can read all the others. */
static status carry_database(struct task *task, unsigned index, void *user, struct error *error) {
    struct carry *carry = user;
    struct sequences *sequences = &carry->sequences[index];
    struct database *database = sequences->database;
    struct pass pass = carry->pass;
    pass.task = task;
    pass.known = json_object_get(json_object_get(pass.known, "databases"), STR_FORMAT("%u", database->oid));
    require(pass.known != NULL);
    if (pass_in_snapshot(&pass, database, compare_schemas, error) != OK ||
        sequences_carry(sequences, &pass, error) != OK ||
        pass_in_snapshot(&pass, database, carry_large_objects, error) != OK ||
        unlogged_carry(&pass, database, error) != OK || compare_doubtful(&pass, database, error) != OK)
        return FAILED;
    return views_carry(&pass, database, error);
}

/* Before the pause, clients need the processors. In the pause, each thread gets only its database's part of `known`.
 * The parts are created before the threads start, because a renamed role removes them all. */
static status carry_databases(struct carry *carry, struct error *error) {
    EACH_DATABASE(database, carry->pass.databases) {
        (void)known_part(known_part(carry->pass.known, "databases"), STR_FORMAT("%u", database->oid));
    }
    if (carry->pass.is_paused)
        return parallel_run(carry->pass.task, carry->count, carry_database, carry, error);
    for (unsigned i = 0; i < carry->count; i++)
        if (carry_database(carry->pass.task, i, carry, error) != OK)
            return FAILED;
    return OK;
}

/* The side uses one transaction ID for each transaction that it applies, and none for rollbacks, subtransactions and
 * writes to unlogged tables. Queues that store IDs rely on their order, so the side uses up those that it lacks. */

#define IDS_PER_STATEMENT 100000

/* Afterwards, the side's next ID is above those of all transactions that had ended on the live server. */
static status transaction_ids_carry(const struct pass *pass, struct error *error) {
    static const char next_sql[] = "SELECT pg_snapshot_xmax(pg_current_snapshot())";
    const struct database *database = &pass->databases->list[0];
    uint64_t goal, next;
    if (db_ask_number(database->live, next_sql, NULL, &goal, error) != OK ||
        db_ask_number(database->side, next_sql, NULL, &next, error) != OK)
        return FAILED;
    while (next < goal) {
        task_step(pass->task, "advancing the transaction ID by %" PRIu64, goal - next);
        next = goal - next > IDS_PER_STATEMENT ? next + IDS_PER_STATEMENT : goal;
        sql_owned char *sql =
            sql_format("DO $$BEGIN WHILE pg_current_xact_id() < '%" PRIu64 "' LOOP ROLLBACK; END LOOP; END$$", next);
        if (db_run(database->side, sql, error) != OK)
            return FAILED;
    }
    return OK;
}

static status run_pass(struct carry *carry, struct error *error) {
    struct pass *pass = &carry->pass;
    if (tune_sides(pass, true, error) != OK || globals_begin(pass, error) != OK || carry_databases(carry, error) != OK)
        return FAILED;
    if (globals_end(pass, error) != OK || transaction_ids_carry(pass, error) != OK ||
        tune_sides(pass, false, error) != OK)
        return FAILED;
    /* Only a commit that has written something waits for the disk. */
    return db_run(pass->databases->list[0].side, "SELECT lo_unlink(lo_create(0))", error);
}

/* A note is used once, and only for the side that it describes. COMPARE trusts none. */
static json_t *take_note(const struct task *task) {
    char path[PATH_MAX];
    const char *side = STR_FORMAT("%" PRIu64 " %u", task->order.copy, task->side.major);
    json_t *known = json_load_file(side_path(task->config, NOTE, path), 0, NULL);
    (void)unlink(path);
    if (task->order.task == TASK_COMPARE || !known_has(known, "side", side)) {
        json_decref(known);
        known = json_object();
        known_set(known, "side", side);
    }
    return known;
}

status carry_begin(struct carry **ret_carry, struct task *task, struct databases *databases, struct error *error) {
    struct carry *carry = memory_zeroed(sizeof *carry + databases->count * sizeof *carry->sequences);
    require(databases->count > 0);
    carry->pass = (struct pass){.task = task, .databases = databases, .known = take_note(task)};
    carry->count = databases->count;
    for (unsigned i = 0; i < carry->count; i++)
        carry->sequences[i].database = &databases->list[i];
    if (run_pass(carry, error) != OK) {
        carry_free(carry);
        return FAILED;
    }
    *ret_carry = carry;
    return OK;
}

status carry_hand_on(struct carry *carry, struct error *error) {
    char path[PATH_MAX];
    if (run_pass(carry, error) != OK)
        return FAILED;
    auto_free char *text = memory_require(json_dumps(carry->pass.known, JSON_COMPACT));
    return file_write(side_path(carry->pass.task->config, NOTE, path), 0600, text, error);
}

status carry_complete(struct carry *carry, struct error *error) {
    carry->pass.is_paused = true;
    return run_pass(carry, error);
}

void carry_free(struct carry *carry) {
    if (carry == NULL)
        return;
    for (unsigned i = 0; i < carry->count; i++)
        sequences_clear(&carry->sequences[i]);
    json_decref(carry->pass.known);
    free(carry);
}

/* ---- the task COMPARE ---- */

/* pg_checksums can have run since the side was made. The old version's data cannot be made again. */
static status compare_checksums(struct task *task, const struct database *database, struct error *error) {
    static const char sql[] = "SELECT (current_setting('data_checksums') = 'on')::int";
    uint64_t live, side;
    if (db_ask_number(database->live, sql, NULL, &live, error) != OK ||
        db_ask_number(database->side, sql, NULL, &side, error) != OK)
        return FAILED;
    if (live == side || task->order.is_switched)
        return OK;
    (void)error_set(error, "data checksums were %s during the upgrade", live != 0 ? "enabled" : "disabled");
    return pass_refuse(task, error);
}

/* The second pass carries what has changed while the rows were read, because SWITCH has little time. */
status compare_run(struct task *task, struct error *error) {
    auto_databases struct databases databases = {0};
    struct carry *carry = NULL;
    task_step(task, "comparing the databases");
    if (globals_check_places(task, error) != OK || databases_open(&databases, &task->live, &task->side, error) != OK)
        return FAILED;
    if (compare_checksums(task, &databases.list[0], error) != OK || carry_begin(&carry, task, &databases, error) != OK)
        return FAILED;
    bool is_done = publication_check_all(task, &databases, error) == OK &&
                   rows_compare(task, &databases, error) == OK && carry_hand_on(carry, error) == OK;
    carry_free(carry);
    return is_done ? OK : FAILED;
}
