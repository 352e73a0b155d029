#include "tasks/backup/tables/tables.h"

#include <stdio.h>

#include "base/controls.h"
#include "base/memory.h"
#include "base/nearest.h"
#include "base/str.h"
#include "net/row.h"
#include "postgres/db.h"
#include "tasks/backup/tables/tables.sql.h"

#define SERVE_INSTEAD "Restore with --serve instead of --table and --into, and copy the rows from there."

struct search {
    const struct restored *restored; /* with `is_live`, it is in this host's PostgreSQL */
    bool is_early;                   /* before the restore */
    const struct restore_words *words;
    struct tables *tables;
    bool is_incomplete;                /* a database did not answer */
    bool is_missing;                   /* the search has failed because a table or the database does not exist */
    bool is_found[RESTORE_TABLES_MAX]; /* in any database */
    char nearest[RESTORE_TABLES_MAX][64];
};

/* ---- one name ---- */

/* The name of a table as people, pg_dump and ORMs write it: orders, sales.Orders, "sales"."a.b", shop.sales.orders, or
 * a pattern with * and ? outside of quotes. */

static void add_character(struct name_part *part, char character, bool is_quoted, bool *is_pattern) {
    bool is_wildcard = !is_quoted && (character == '*' || character == '?');
    int folded = !is_quoted && character >= 'A' && character <= 'Z' ? character - 'A' + 'a' : character;
    STR_ADD(part->typed, "%c", character);
    STR_ADD(part->folded, "%c", folded);
    if (is_wildcard)
        STR_ADD(part->pattern, "%s", character == '*' ? ".*" : ".");
    else
        STR_ADD(part->pattern, "%s%c", strchr("\\^$.|?*+()[]{}", character) != NULL ? "\\" : "", folded);
    *is_pattern = *is_pattern || is_wildcard;
}

/* Returns where the part ends; NULL if a quote is not closed. */
static const char *read_part(struct name_part *ret_part, const char *at, bool *is_pattern) {
    bool is_quoted = false;
    *ret_part = (struct name_part){.pattern = "^"};
    for (; *at != '\0' && (is_quoted || *at != '.'); at++) {
        if (*at == '"' && !(is_quoted && at[1] == '"')) {
            is_quoted = !is_quoted;
            continue;
        }
        at += *at == '"';
        add_character(ret_part, *at, is_quoted, is_pattern);
    }
    STR_ADD(ret_part->pattern, "$");
    return is_quoted ? NULL : at;
}

static status refuse(const char *text, const char *why, struct error *error) {
    error_set(error, "invalid table name '%.100s': %s", text, why);
    return error_hint(error, "Write it as in SQL, within single quotes for the shell: --table 'sales.\"Order Items\"'");
}

status table_name_parse(struct table_name *ret_name, const char *text, struct error *error) {
    struct table_name name = {.is_pattern = false};
    if (strlen(text) > TABLE_NAME_MAX)
        return refuse(text, "it is too long", error);
    for (const char *at = text;; at++) {
        if (name.database.typed[0] != '\0')
            return refuse(text, "it has more parts than DATABASE.SCHEMA.TABLE", error);
        name.database = name.schema;
        name.schema = name.table;
        at = read_part(&name.table, at, &name.is_pattern);
        if (at == NULL)
            return refuse(text, "a double quote is not closed", error);
        if (name.table.typed[0] == '\0')
            return refuse(text, "a part is empty", error);
        if (*at == '\0')
            break;
    }
    *ret_name = name;
    return OK;
}

/* True if the name has characters that the encoding lacks. */
static bool is_untranslatable(const PGresult *result) { return STR_IS_ONE_OF(db_state(result), "22P05", "22021"); }

/* Reads the name as UTF-8, or else in the database's encoding. Afterwards the session has the encoding that pg_dump
 * will have. A name that SQL cannot read matches only a table that has exactly this text. */
static PGresult *match(PGconn *connection, const char *text) {
    struct table_name name = {.is_pattern = false};
    (void)!table_name_parse(&name, text, NULL);
    const char *const values[] = {text,
                                  name.database.typed,
                                  name.database.folded,
                                  name.schema.typed,
                                  name.schema.folded,
                                  name.schema.pattern,
                                  name.table.typed,
                                  name.table.folded,
                                  name.is_pattern ? name.table.pattern : ""};
    db_run_unchecked(connection, "SET client_encoding = 'UTF8'");
    PGresult *found = db_try_values(connection, TABLES_MATCHES_SQL, 9, values);
    db_run_unchecked(connection, "SELECT set_config('client_encoding', getdatabaseencoding(), false)");
    if (!is_untranslatable(found))
        return found;
    PQclear(found);
    return db_try_values(connection, TABLES_MATCHES_SQL, 9, values);
}

static void find_nearest(PGconn *connection, const char *text, char ret_name[static 64]) {
    struct table_name name;
    if (table_name_parse(&name, text, NULL) != OK)
        return;
    auto_clear PGresult *found = db_try(connection, TABLES_NAMES_SQL);
    auto_free const char **names = memory_zeroed(((size_t)PQntuples(found) + 1) * sizeof *names);
    for (int i = 0; i < PQntuples(found); i++)
        names[i] = row_text(found, i, ONLY_COLUMN);
    const char *nearest = nearest_name(name.table.typed, names);
    if (nearest != NULL)
        str_print(ret_name, 64, "%s", nearest);
}

/* ---- which database ---- */

static status look_into(struct search *search, PGconn *connection, const char *database, struct error *error) {
    const char *const *names = search->words->tables;
    char *chosen = search->tables->database;
    bool has_all = true;
    status result = OK;
    for (unsigned i = 0; names[i] != NULL && result == OK; i++) {
        auto_clear PGresult *found = match(connection, names[i]);
        if (PQresultStatus(found) != PGRES_TUPLES_OK && !is_untranslatable(found))
            result = error_set(error, "%s: %s", database, PQresultErrorMessage(found));
        has_all = has_all && PQntuples(found) > 0;
        search->is_found[i] = search->is_found[i] || PQntuples(found) > 0;
        if (!search->is_found[i] && search->nearest[i][0] == '\0')
            find_nearest(connection, names[i], search->nearest[i]);
    }
    if (result != OK || !has_all)
        return result;
    if (*chosen != '\0') {
        error_set(error, "the databases \"%s\" and \"%s\" had a table \"%s\"", ON_ONE_LINE(chosen),
                  ON_ONE_LINE(database), names[0]);
        return error_hint(error, "Name one of them: --database %s", SHELL_QUOTE(database));
    }
    str_print(chosen, sizeof search->tables->database, "%s", database);
    return OK;
}

static status visit(struct search *search, const char *database, struct error *error) {
    auto_finish PGconn *connection = restored_connect(search->restored, database, error);
    if (connection == NULL) {
        search->is_incomplete = true;
        (void)error_prefix(error, "database \"%s\"", database);
        (void)error_hint(error, "If the table was in another database, name that one with --database.");
        return !search->is_early ? FAILED : OK;
    }
    return look_into(search, connection, database, error);
}

static status tell_missing(struct search *search, struct error *error) {
    const char *const *names = search->words->tables;
    char missing[200] = "";
    int first = -1;
    for (int i = 0; names[i] != NULL; i++) {
        if (search->is_found[i])
            continue;
        STR_ADD(missing, "%s\"%s\"", first >= 0 ? " or " : "", names[i]);
        first = first >= 0 ? first : i;
    }
    if (first < 0)
        return error_set_hint(error, "Restore the tables of each database into a file of their own.",
                              "the tables are in different databases");
    search->is_missing = strchr(names[first], ',') == NULL; /* a list is a mistake, and needs its hint */
    if (!search->is_early && restored_check_databases(search->restored, search->words->database, error) != OK)
        return error_prefix(error, "found no table %s", missing);
    error_set(error, !search->is_early ? "no database had a table %s then" : "no database has a table %s now", missing);
    if (strchr(names[first], ',') != NULL)
        return error_hint(error, "For several tables, repeat the option: --table orders --table items");
    if (search->nearest[first][0] != '\0')
        return error_hint(error, "Did you mean \"%s\"? If not, name a time at which the table existed.",
                          search->nearest[first]);
    return error_hint(error, "Name a time at which the table existed, or correct --table.");
}

/* A connection limit of -2 marks a database that was being dropped. */
static status choose_database(struct search *search, PGconn *connection, struct error *error) {
    const char *only = search->words->database;
    auto_clear PGresult *names = db_try_values(connection, TABLES_DATABASES_SQL, 1, &only);
    bool has_tables = search->words->tables[0] != NULL;
    status result = PQresultStatus(names) == PGRES_TUPLES_OK ? OK : error_set(error, "%s", PQerrorMessage(connection));
    search->is_incomplete = result != OK;
    search->is_missing = result == OK && PQntuples(names) == 0;
    if (search->is_missing &&
        (search->is_early || (result = restored_check_databases(search->restored, only, error)) == OK))
        result = error_set_hint(
            error, "Name a time at which the database existed, or correct --database.",
            !search->is_early ? "there was no database \"%s\" then" : "there is no database \"%s\" now", only);
    for (int i = 0; i < PQntuples(names) && result == OK && has_tables; i++)
        result = visit(search, row_text(names, i, ONLY_COLUMN), error);
    if (!has_tables)
        STR_SET(search->tables->database, "%s", only);
    return result == OK && search->tables->database[0] == '\0' ? tell_missing(search, error) : result;
}

/* ---- which tables ---- */

static status add_matches(PGconn *connection, const char *text, FILE *oids, struct error *error) {
    auto_clear PGresult *found = match(connection, text);
    status result = OK;
    if (PQntuples(found) == 0) {
        result = error_set(error, "could not find table \"%s\" again: %s", text, PQresultErrorMessage(found));
    } else if (PQntuples(found) > 1 && !row_bool(found, 0, "by_pattern")) {
        error_set(error, "several schemas had a table \"%s\"", text);
        result = error_hint(error, "Name one of them: --table %s or --table %s",
                            SHELL_QUOTE(row_text(found, 0, "quoted")), SHELL_QUOTE(row_text(found, 1, "quoted")));
    } else if (!row_is_null(found, 0, "left_out")) {
        error_set(error, "\"%s\" was %s, so a dump would not be complete", text, row_text(found, 0, "left_out"));
        result = error_hint(error, SERVE_INSTEAD);
    }
    for (int i = 0; i < PQntuples(found); i++)
        fprintf(oids, ",%s", row_text(found, i, "oid"));
    return result;
}

static status list_tables(const struct search *search, PGconn *connection, struct error *error) {
    auto_free char *text = NULL;
    status result = OK;
    FILE *oids = STR_STREAM_REQUIRED(&text);
    fputs("{0", oids);
    for (const char *const *name = search->words->tables; *name != NULL && result == OK; name++)
        result = add_matches(connection, *name, oids, error);
    fputs("}", oids);
    fclose(oids);
    if (result == OK)
        search->tables->names = db_ask(connection, TABLES_WITH_PARTITIONS_SQL, DB_PARAMETERS(text), NULL);
    return result == OK && PQntuples(search->tables->names) == 0
               ? error_set(error, "could not list the tables: %s", PQerrorMessage(connection))
               : result;
}

static status look_at_tables(const struct search *search, struct error *error) {
    struct tables *tables = search->tables;
    for (int row = 0; row < PQntuples(tables->names); row++) {
        const char *name = row_text(tables->names, row, "name");
        tables->has_large_objects |= row_bool(tables->names, row, "has_large_objects");
        tables->lacks_parent |= row_bool(tables->names, row, "lacks_parent");
        tables->refers_to_others |= row_bool(tables->names, row, "refers_to_others");
        if (row_bool(tables->names, row, "is_chunk"))
            return error_set_hint(error, SERVE_INSTEAD,
                                  "%s is part of a TimescaleDB hypertable, whose dump would lack compressed rows",
                                  name);
        if (!row_bool(tables->names, row, "unlogged"))
            continue;
        if (PQntuples(tables->names) == 1)
            return error_set(error, "%s was unlogged, so no backup has its rows", name);
        fprintf(stderr,
                !search->is_early ? "ttorch: warning: %s was unlogged, so the dump has it without its rows\n"
                                  : "ttorch: warning: %s is unlogged now; no backup has the rows of such a table\n",
                name);
    }
    return OK;
}

static status search_all(struct search *search, PGconn *first, struct error *error) {
    if (choose_database(search, first, error) != OK)
        return FAILED;
    if (search->words->tables[0] == NULL)
        return OK;
    auto_finish PGconn *connection = restored_connect(search->restored, search->tables->database, error);
    status result = connection != NULL ? list_tables(search, connection, error) : FAILED;
    return result == OK ? look_at_tables(search, error) : FAILED;
}

status tables_find(struct tables *ret_tables, const struct restored *restored, const struct restore_words *words,
                   struct error *error) {
    struct search search = {.restored = restored, .words = words, .tables = ret_tables};
    auto_finish PGconn *connection = restored_connect(search.restored, "postgres", error);
    return connection != NULL ? search_all(&search, connection, error) : FAILED;
}

/* ---- before the restore ---- */

/* Whether the restore will give the tables that this PostgreSQL has now. */
static bool restores_present(PGconn *connection, const struct restore_plan *plan) {
    if (plan->target.value != NULL || plan->target.follow != 0 || plan->target.backup != NULL)
        return false;
    auto_clear PGresult *found = db_try(connection, TABLES_ALL_ARCHIVED_SQL);
    return PQntuples(found) == 1;
}

/* A missing table is the usual reason for a restore, so it gets no warning. */
static void tell_present_fault(const struct search *search, const struct error *fault) {
    if (!search->is_missing) {
        fprintf(stderr,
                "ttorch: warning: in the present data, %s\nhint: Press Ctrl-C, unless that has changed since the "
                "target. %s\n",
                fault->text, fault->hint);
        return;
    }
    fprintf(stderr, "ttorch: %s; looking for it in the backup\n", fault->text);
}

status tables_check_early(const struct backups *backups, const struct restore_plan *plan,
                          const struct restore_words *words, struct error *error) {
    struct tables tables = {.names = NULL};
    const struct restored live = {
        .backups = backups, .superuser = backups->config->postgresql.superuser, .is_live = true};
    struct search search = {.restored = &live, .is_early = true, .words = words, .tables = &tables};
    struct table_name unused;
    struct error found = {""};
    PGconn *connection = plan->lineage->is_foreign || plan->lineage->is_former
                             ? NULL
                             : restored_connect(search.restored, "postgres", NULL);
    bool is_present = connection != NULL && restores_present(connection, plan);
    bool has_fault = connection != NULL && search_all(&search, connection, &found) != OK;
    PQclear(tables.names);
    PQfinish(connection);
    for (unsigned i = 0; words->tables[i] != NULL; i++)
        if (!search.is_found[i] && table_name_parse(&unused, words->tables[i], error) != OK)
            return FAILED;
    if (has_fault && is_present && !search.is_incomplete) {
        *error = found;
        return FAILED;
    }
    if (has_fault && !search.is_incomplete)
        tell_present_fault(&search, &found);
    return OK;
}
