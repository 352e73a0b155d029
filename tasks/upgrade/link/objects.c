#include "tasks/upgrade/link/objects.h"

#include <inttypes.h>
#include <jansson.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/str.h"
#include "tasks/upgrade/link/objects.sql.h"
#include "tasks/upgrade/link/subscription.h"

#define LOOK_MS       100
#define LOCK_PAUSE_MS 1000
#define REMOVAL_TRIES 10

/* The owner of a database can create a schema of any name, with objects that a superuser must not use. */
enum schema { SCHEMA_NONE, SCHEMA_FOREIGN, SCHEMA_OURS };

/* Rejects TRUNCATE of the tables that a partitioned or an unlogged table references. The publisher omits those two
 * kinds from the statement, and the subscriber does not cascade, so the side could never apply it. */

/* Gives a replica identity to the tables that lack one, and restores what they had. A view in the upgrade's schema
 * records that before the first change. DDL must be rejected meanwhile. */

#define IDENTITIES_NAME_MAX 272 /* a quoted name with its schema */

#define RECORD  UPGRADE_NAME ".identities"
#define PENDING UPGRADE_NAME ".identities_to_restore"

#define DEADLOCK_DETECTED "40P01"

/* The statement has failed only because it did not get its table's lock. */
static bool identities_is_busy(const PGresult *answer) {
    return STR_IS_ONE_OF(db_state(answer), LOCK_NOT_AVAILABLE, DEADLOCK_DETECTED);
}

static status alter_table(PGconn *session, const char *name, const char *identity,
                          char ret_busy[static IDENTITIES_NAME_MAX], struct error *error) {
    sql_owned char *sql = OBJECTS_ALTER_SQL(name, identity);
    auto_clear PGresult *answer = db_try(session, sql);
    const char *text = PQresultErrorField(answer, PG_DIAG_MESSAGE_PRIMARY);
    if (identities_is_busy(answer))
        str_print(ret_busy, IDENTITIES_NAME_MAX, "%s", name);
    else if (PQresultStatus(answer) != PGRES_COMMAND_OK)
        return error_set(error, "could not set the replica identity of %s in database %s: %s", name, PQdb(session),
                         text != NULL ? text : "the connection was lost");
    return OK;
}

/* Appends the OIDs of the tables that it could not lock to `busy_ids`, unless that is NULL. */
static status alter_tables(PGconn *session, const char *sql, char ret_busy[static IDENTITIES_NAME_MAX],
                           json_t *busy_ids, struct error *error) {
    auto_clear PGresult *tables = db_ask(session, sql, NULL, error);
    status result = tables != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(tables); i++) {
        char busy[IDENTITIES_NAME_MAX] = "";
        result = alter_table(session, row_text(tables, i, "name"), row_text(tables, i, "identity"), busy, error);
        if (busy[0] == '\0')
            continue;
        memcpy(ret_busy, busy, sizeof busy);
        if (busy_ids != NULL)
            json_array_append_new(busy_ids, json_integer((json_int_t)row_number(tables, i, "id")));
    }
    return result;
}

/* Both change the tables that they can lock soon, because all queries on a table wait behind a request for its lock.
 * `ret_busy` names one of the other tables: call them again until it is "". */
static status identities_give(PGconn *session, char ret_busy[static IDENTITIES_NAME_MAX], struct error *error) {
    ret_busy[0] = '\0';
    if (db_run_each(session, OBJECTS_RECORD_SQL, NULL, error) != OK)
        return FAILED;
    return alter_tables(session, OBJECTS_GIVE_SQL, ret_busy, NULL, error);
}

static status count_view(PGconn *session, const char *name, uint64_t *ret_count, struct error *error) {
    return db_ask_number(session, "SELECT count(to_regclass($1))", DB_PARAMETERS(name), ret_count, error);
}

/* Call this before DDL is allowed again, and before identities_restore: it notes the tables by OID, because they can
 * then be renamed. */
static status identities_begin_restore(PGconn *session, bool is_ddl_rejected, struct error *error) {
    uint64_t has_record, has_begun;
    if (count_view(session, RECORD, &has_record, error) != OK || count_view(session, PENDING, &has_begun, error) != OK)
        return FAILED;
    if (has_record == 0 || (has_begun != 0 && !is_ddl_rejected))
        return OK;
    return db_run_each(session, OBJECTS_BEGIN_RESTORE_SQL, NULL, error);
}

/* Only the busy tables stay pending, because the owners of the others may now choose an identity. */
static status identities_restore(PGconn *session, char ret_busy[static IDENTITIES_NAME_MAX], struct error *error) {
    uint64_t has_begun;
    ret_busy[0] = '\0';
    if (count_view(session, PENDING, &has_begun, error) != OK)
        return FAILED;
    if (has_begun == 0)
        return OK;
    json_auto_t *busy_ids = json_array();
    if (alter_tables(session, OBJECTS_RESTORE_SQL, ret_busy, busy_ids, error) != OK)
        return FAILED;
    auto_free char *ids = memory_require(json_dumps(busy_ids, JSON_COMPACT));
    return db_run_each(session, OBJECTS_KEEP_BUSY_SQL, DB_PARAMETERS(ids), error);
}

static status change_tables(PGconn *session, const char *list_sql, char busy[static IDENTITIES_NAME_MAX],
                            struct error *error) {
    auto_clear PGresult *tables = db_ask(session, list_sql, NULL, error);
    status result = tables != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(tables); i++) {
        sql_owned char *sql = OBJECTS_CHANGE_TABLE_SQL(row_text(tables, i, "command"));
        auto_clear PGresult *answer = db_try(session, sql);
        if (identities_is_busy(answer))
            str_print(busy, IDENTITIES_NAME_MAX, "%s", row_text(tables, i, "name"));
        else if (!db_has_succeeded(answer))
            result = db_fail(session, answer, error);
    }
    return result;
}

/* Both change the tables that they can lock soon. If another table remains, they write its name into `busy`. */
static status truncation_reject(PGconn *session, char busy[static IDENTITIES_NAME_MAX], struct error *error) {
    if (db_run(session, OBJECTS_CREATE_TRUNCATE_FUNCTION_SQL, error) != OK)
        return FAILED;
    return change_tables(session, OBJECTS_CREATE_TRUNCATE_TRIGGERS_SQL, busy, error);
}

/* ---- adding ---- */

/* A dump from the end of an upgrade can have the schema without the triggers. */
static status reject_ddl(struct database *database, struct error *error) {
    uint64_t schema, triggers;
    if (db_ask_number(database->live, OBJECTS_SCHEMA_KIND_SQL, NULL, &schema, error) != OK)
        return FAILED;
    if (schema == SCHEMA_FOREIGN)
        return error_set_hint(error, "Rename that schema.", "database %s has a schema " UPGRADE_NAME " of its own",
                              database->name);
    if ((schema == SCHEMA_NONE && db_run(database->live, OBJECTS_CREATE_GUARD_SQL, error) != OK) ||
        db_ask_number(database->live, OBJECTS_COUNT_TRIGGERS_SQL, NULL, &triggers, error) != OK)
        return FAILED;
    return triggers != 0 ? OK : db_run(database->live, OBJECTS_CREATE_TRIGGERS_SQL, error);
}

/* A transaction that began before the event triggers can still create a table. */
static status await_older_transactions(struct task *task, PGconn *session, struct error *error) {
    uint64_t now_us;
    if (db_ask_number(session, "SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint", NULL, &now_us, error) !=
        OK)
        return FAILED;
    for (;;) {
        auto_clear PGresult *older =
            db_ask(session, OBJECTS_OLDER_TRANSACTION_SQL, DB_PARAMETERS(STR_FORMAT("%" PRIu64, now_us)), error);
        if (older == NULL)
            return FAILED;
        if (PQntuples(older) == 0)
            return OK;
        task_step(task, "waiting for %s", row_text(older, 0, ONLY_COLUMN));
        task_wait(task, LOOK_MS);
    }
}

/* UPDATE and DELETE fail on a published table without a replica identity, so the publication comes last. */
static status publish(struct task *task, struct database *database, struct error *error) {
    uint64_t count;
    char busy[IDENTITIES_NAME_MAX];
    if (db_ask_number(database->live, OBJECTS_COUNT_PUBLICATIONS_SQL, NULL, &count, error) != OK)
        return FAILED;
    if (count != 0)
        return OK;
    for (;;) {
        if (identities_give(database->live, busy, error) != OK || truncation_reject(database->live, busy, error) != OK)
            return FAILED;
        if (busy[0] == '\0')
            return db_run(database->live, "CREATE PUBLICATION " UPGRADE_NAME " FOR ALL TABLES", error);
        task_step(task, "waiting for a lock on %s in database %s", busy, database->name);
        task_wait(task, LOCK_PAUSE_MS);
    }
}

status objects_prepare(struct task *task, struct databases *databases, struct error *error) {
    bool is_prepared = true;
    task_step(task, "preparing the databases");
    EACH_DATABASE(database, databases) {
        uint64_t count;
        if (reject_ddl(database, error) != OK ||
            db_ask_number(database->live, OBJECTS_COUNT_PUBLICATIONS_SQL, NULL, &count, error) != OK)
            return FAILED;
        is_prepared = is_prepared && count != 0;
    }
    for (unsigned i = 0; i < 2 && !is_prepared; i++) /* the first ones can end by being prepared */
        if (await_older_transactions(task, databases->list[0].live, error) != OK)
            return FAILED;
    EACH_DATABASE(database, databases) {
        if (publish(task, database, error) != OK)
            return FAILED;
    }
    return OK;
}

/* ---- the slots through which tables are copied ---- */

status objects_expect_copying(struct database *database, struct error *error) {
    auto_clear PGresult *side = db_ask(database->side, OBJECTS_SYSTEM_IDENTIFIER_SQL, NULL, error);
    if (side == NULL || db_run(database->live, OBJECTS_DROP_COPYING_SLOTS_SQL, error) != OK)
        return FAILED;
    return db_run_each(database->live, "SELECT format('COMMENT ON PUBLICATION " UPGRADE_NAME " IS %L', $1::text)",
                       DB_PARAMETERS(row_text(side, 0, ONLY_COLUMN)), error);
}

/* ---- removing ---- */

static status restore_tables(struct task *task, struct database *database, struct error *error) {
    char busy[IDENTITIES_NAME_MAX];
    for (unsigned tries = 1;; tries++) {
        if (identities_restore(database->live, busy, error) != OK ||
            change_tables(database->live, OBJECTS_DROP_TRUNCATE_TRIGGERS_SQL, busy, error) != OK)
            return FAILED;
        if (busy[0] == '\0')
            return OK;
        if (tries == REMOVAL_TRIES)
            return error_set_hint(error, "End the transactions that use this table.",
                                  "could not lock %s in database %s to undo the upgrade's changes", busy,
                                  database->name);
        if (task != NULL)
            task_step(task, "waiting for a lock on %s in database %s", busy, database->name);
        usleep(LOCK_PAUSE_MS * 1000);
    }
}

/* This needs no lock that a reader holds. */
static status allow_ddl(struct database *database, struct error *error) {
    uint64_t schema, triggers;
    if (db_ask_number(database->live, OBJECTS_SCHEMA_KIND_SQL, NULL, &schema, error) != OK)
        return FAILED;
    if (schema != SCHEMA_OURS)
        return OK;
    if (link_unsubscribe(database->live, error) != OK ||
        db_run(database->live, OBJECTS_DROP_COPYING_SLOTS_SQL, error) != OK ||
        db_run(database->live, "DROP PUBLICATION IF EXISTS " UPGRADE_NAME, error) != OK ||
        db_ask_number(database->live, OBJECTS_COUNT_TRIGGERS_SQL, NULL, &triggers, error) != OK ||
        identities_begin_restore(database->live, triggers != 0, error) != OK)
        return FAILED;
    return db_run_each(database->live, OBJECTS_DROP_TRIGGERS_SQL, NULL, error);
}

/* The schema goes last, because it says what is left to do. */
static status remove_rest(struct task *task, struct database *database, struct error *error) {
    uint64_t schema;
    if (db_ask_number(database->live, OBJECTS_SCHEMA_KIND_SQL, NULL, &schema, error) != OK)
        return FAILED;
    if (schema != SCHEMA_OURS)
        return OK;
    if (restore_tables(task, database, error) != OK)
        return FAILED;
    return db_run(database->live, "DROP SCHEMA " UPGRADE_NAME " CASCADE", error);
}

status objects_remove(struct task *task, const struct pg_server *server, struct error *error) {
    auto_databases struct databases databases = {0};
    status result = OK;
    if (databases_open(&databases, server, NULL, error) != OK)
        return FAILED;
    EACH_DATABASE(database, &databases) {
        if (allow_ddl(database, error) != OK) {
            result = FAILED;
            PQfinish(database->live); /* a table that may still be published must keep its identity */
            database->live = NULL;
        }
    }
    EACH_DATABASE(database, &databases) {
        if (database->live != NULL && remove_rest(task, database, error) != OK)
            result = FAILED;
    }
    return result;
}
