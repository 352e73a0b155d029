#include "cli/restore/dependents.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/panic.h"
#include "net/row.h"

/* A row for each statement; the first one of each object has its `label`. The session's search_path makes PostgreSQL
 * qualify all names. A view comes after all views that it reads; the limit of the depth ends a cycle. A view reads with
 * its owner's rights, so a materialized one is filled only after it has its owner. A foreign key with a parent is a
 * copy for a partition, which PostgreSQL creates itself. */
static const char statements[] =
    "WITH RECURSIVE tree(id, depth) AS (SELECT unnest($1::oid[]), 0 UNION "
    "SELECT ev_class, depth + 1 FROM tree JOIN pg_class c ON c.oid = id "
    "JOIN pg_depend ON (refclassid, refobjid) IN (('pg_class'::regclass, id), ('pg_type'::regclass, reltype)) "
    "JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid "
    "WHERE ev_type = '1' AND ev_class <> id AND depth < 100), "
    "views AS (SELECT c.*, id, depth, id::regclass::text AS name, "
    "CASE relkind WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE 'VIEW' END AS kind "
    "FROM (SELECT id, max(depth) AS depth FROM tree GROUP BY id) deepest JOIN pg_class c ON c.oid = id "
    "WHERE depth > 0 AND relpersistence <> 't') "
    "SELECT 0 AS depth, oid AS id, 0 AS step, format('foreign key %I of %s', conname, conrelid::regclass) AS label, "
    "format('ALTER TABLE %s ADD CONSTRAINT %I %s', conrelid::regclass, conname, pg_get_constraintdef(oid)) AS sql "
    "FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 AND confrelid = ANY ($1) AND conrelid <> ALL ($1) "
    "UNION ALL SELECT depth, id, step, CASE step WHEN 0 THEN lower(kind) || ' ' || name END, rtrim(sql, ';') "
    "FROM views, LATERAL ("
    "SELECT 0, format(E'CREATE %s %s%s AS\\n%s%s', kind, name, "
    "(SELECT ' WITH (' || string_agg(format('%I = %L', option_name, option_value), ', ') || ')' "
    "FROM pg_options_to_table(reloptions)), "
    "rtrim(pg_get_viewdef(id), ';'), CASE relkind WHEN 'm' THEN ' WITH NO DATA' END) "
    "UNION ALL SELECT 1, format('ALTER %s %s OWNER TO %s', kind, name, relowner::regrole) "
    "UNION ALL SELECT DISTINCT 1.5, format('REVOKE ALL ON %s FROM %s', name, " /* default privileges may be newer */
    "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END) "
    "FROM pg_default_acl, aclexplode(defaclacl) WHERE defaclobjtype = 'r' AND grantee <> relowner "
    "UNION ALL SELECT 2, format('GRANT %s ON %s TO %s%s', string_agg(privilege_type || part, ', '), name, "
    "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, "
    "CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END) "
    "FROM (SELECT '', relacl UNION ALL SELECT format(' (%I)', attname), attacl FROM pg_attribute "
    "WHERE attrelid = id) rights(part, acl), aclexplode(acl) "
    "WHERE grantee <> relowner GROUP BY grantee, is_grantable "
    "UNION ALL SELECT 3, format('ALTER VIEW %s ALTER %I SET DEFAULT %s', name, attname, pg_get_expr(adbin, id)) "
    "FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE adrelid = id "
    "UNION ALL SELECT 3, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = id "
    "UNION ALL SELECT 3, pg_get_triggerdef(t.oid) FROM pg_trigger t WHERE tgrelid = id "
    "UNION ALL SELECT 3, pg_get_ruledef(r.oid) FROM pg_rewrite r WHERE ev_class = id AND ev_type <> '1' "
    "UNION ALL SELECT 4, 'REFRESH MATERIALIZED VIEW ' || name WHERE relkind = 'm' AND relispopulated"
    ") steps(step, sql) ORDER BY depth, id, step, sql";

/* The stopped replay of a delayed replica can hold the lock of a view. The text is for a terminal. */
static const char settings[] = "SET lock_timeout = '10s'; SELECT set_config('client_encoding', "
                               "CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END, false)";

static PGresult *ask_for_statements(PGconn *connection, const struct tables *tables) {
    char *text = NULL;
    size_t length;
    FILE *oids = open_memstream(&text, &length);
    require(oids != NULL);
    for (int i = 0; i < PQntuples(tables->names); i++)
        fprintf(oids, "%c%s", i == 0 ? '{' : ',', row_text(tables->names, i, "id"));
    fputc('}', oids);
    fclose(oids);
    PQclear(PQexec(connection, settings));
    PGresult *found = PQexecParams(connection, statements, 1, NULL, (const char *[]){text}, NULL, NULL, 0);
    free(text);
    return found;
}

/* Replaces the control characters that are not `allowed`, because a terminal would obey them. Returns how many. */
static unsigned print_safely(const char *text, const char *allowed, FILE *out) {
    unsigned replaced = 0;
    for (; *text != '\0'; text++) {
        bool is_replaced = iscntrl((unsigned char)*text) && strchr(allowed, *text) == NULL;
        fputc(is_replaced ? '?' : *text, out);
        replaced += is_replaced;
    }
    return replaced;
}

static void print_statements(const PGresult *found, FILE *out) {
    unsigned replaced = 0;
    fputs("\nThe dump lacks these dependent objects, which DROP ... CASCADE removes too:\n", out);
    for (int i = 0; i < PQntuples(found); i++) {
        if (row_is_null(found, i, "label"))
            continue;
        print_safely(STR_FORMAT("    %s", row_text(found, i, "label")), "", out);
        fputc('\n', out);
    }
    fputs("If they are gone, load the dump, and then run this in the same database:\n\nBEGIN;\n", out);
    for (int i = 0; i < PQntuples(found); i++) {
        replaced += print_safely(row_text(found, i, "sql"), "\n\t", out);
        fputs(";\n", out);
    }
    fputs("COMMIT;\n", out);
    fflush(out);
    if (replaced > 0)
        fprintf(stderr,
                "ttorch: warning: this SQL has \"?\" in place of %u control character%s\n"
                "hint: To get the exact definitions, restore with --serve.\n",
                replaced, plural(replaced));
}

void dependents_print(const struct restored *restored, const struct tables *tables, FILE *out) {
    struct error error = {""};
    if (tables->names == NULL)
        return;
    PGconn *connection = restored_connect(restored, tables->database, &error);
    PGresult *found = connection != NULL ? ask_for_statements(connection, tables) : NULL;
    const char *why = connection != NULL ? PQerrorMessage(connection) : error.text;
    if (PQresultStatus(found) != PGRES_TUPLES_OK)
        fprintf(stderr,
                "ttorch: warning: could not list the dependent foreign keys and views, which the dump lacks: %.*s\n",
                (int)strcspn(why, "\n"), why);
    else if (PQntuples(found) > 0)
        print_statements(found, out);
    PQclear(found);
    PQfinish(connection);
}
