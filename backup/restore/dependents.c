#include "backup/restore/dependents.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/panic.h"
#include "net/row.h"
#include "postgres/db.h"

/* In each query, $1 has the tables of the dump. A row has a statement in `sql`, an object's name in `label`, or both.
 * The session's search_path makes PostgreSQL qualify all names. */

/* A view is deeper than all views that it reads; the limit of the depth ends a cycle. */
#define VIEWS                                                                                                   \
    "tree(id, depth) AS (SELECT unnest($1::oid[]), 0 UNION "                                                    \
    "SELECT ev_class, depth + 1 FROM tree JOIN pg_class c ON c.oid = id "                                       \
    "JOIN pg_depend ON (refclassid, refobjid) IN (('pg_class'::regclass, id), ('pg_type'::regclass, reltype)) " \
    "JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid "                                  \
    "WHERE ev_type = '1' AND ev_class <> id AND depth < 100), "                                                 \
    "views AS (SELECT c.*, id, depth, id::regclass::text AS name, "                                             \
    "CASE relkind WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE 'VIEW' END AS kind "                                   \
    "FROM (SELECT id, max(depth) AS depth FROM tree GROUP BY id) deepest JOIN pg_class c ON c.oid = id "        \
    "WHERE depth > 0 AND relpersistence <> 't') "

/* CASCADE removes each dependent, and the object of which a dependent is an internal part. */
#define REMOVED                                                                                    \
    "removed(catalog, id, part) AS (SELECT 'pg_class'::regclass::oid, unnest($1::oid[]), 0 UNION " \
    "SELECT more.* FROM removed, LATERAL (SELECT classid, objid, objsubid FROM pg_depend "         \
    "WHERE (refclassid, refobjid) = (catalog, id) AND part IN (0, refobjsubid) "                   \
    "UNION ALL SELECT refclassid, refobjid, refobjsubid FROM pg_depend "                           \
    "WHERE (classid, objid, objsubid) = (catalog, id, part) AND deptype = 'i') more) "

/* A foreign key with a parent is a copy for a partition, which PostgreSQL creates itself. */
#define FROM_KEYS          "FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 "
#define FROM_INCOMING_KEYS FROM_KEYS "AND confrelid = ANY ($1) AND conrelid <> ALL ($1) "
#define ADD_KEY \
    "format('ALTER TABLE %s ADD CONSTRAINT %I %s', conrelid::regclass, conname, pg_get_constraintdef(oid)) AS sql "
#define GRANTEE "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END"

/* A new relation gets its creator's default privileges, which can be newer than the backup. So the printed SQL finds
 * the grantees when it runs. The names are in a setting, because one of them could end the quotes of the block. */
#define REVOKE_ALL                                                                  \
    "DO $$DECLARE command text; BEGIN FOR command IN\n"                             \
    "  SELECT DISTINCT format('REVOKE ALL ON %s FROM %s CASCADE', oid::regclass,\n" \
    "      " GRANTEE ")\n"                                                          \
    "  FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))\n"    \
    "  WHERE oid = ANY (current_setting('ttorch.restored')::regclass[])\n"          \
    "LOOP EXECUTE command; END LOOP; END$$"

/* Gives the rows of pg_class in `created` their privileges. A role passes a privilege on only after it has got it. */
#define PRIVILEGES                                                                                                   \
    "grants AS (SELECT c.oid, part, place, grantee, is_grantable, nullif(grantor, relowner)::regrole AS giver, "     \
    "CASE count(*) WHEN total THEN 'ALL' "                                                                           \
    "ELSE string_agg(privilege_type || part, ', ') END AS rights "                                                   \
    "FROM created c, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::\"char\", relowner) initial, "          \
    "LATERAL (SELECT count(*) AS total FROM aclexplode(initial)) possible, "                                         \
    "LATERAL (SELECT '', coalesce(relacl, initial) UNION ALL SELECT format(' (%I)', attname), attacl "               \
    "FROM pg_attribute WHERE attrelid = c.oid AND NOT attisdropped) lists(part, acl), "                              \
    "unnest(acl) WITH ORDINALITY items(item, place), aclexplode(ARRAY[item]) "                                       \
    "GROUP BY c.oid, part, place, grantee, is_grantable, giver, total), "                                            \
    "privileges(step, sql) AS (SELECT 0, format(E'SET LOCAL ttorch.restored = %L;\\n%s', array_agg(oid::regclass), " \
    "$block$" REVOKE_ALL "$block$) FROM created HAVING count(*) > 0 "                                                \
    "UNION ALL SELECT row_number() OVER (ORDER BY part, giver IS NOT NULL, place), "                                 \
    "format('%sGRANT %s ON %s TO %s%s%s', 'SET ROLE ' || giver || '; ', rights, "                                    \
    "string_agg(oid::regclass::text, ', '), " GRANTEE ", CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END, "     \
    "CASE WHEN giver IS NOT NULL THEN '; RESET ROLE' END) "                                                          \
    "FROM grants GROUP BY part, place, grantee, is_grantable, giver, rights) "

/* A dump has the sequences that its tables own. Without tables, it has the whole database. */
static const char privileges[] =
    "WITH created AS (SELECT * FROM pg_class WHERE oid = ANY ($1::oid[]) OR (relkind = 'S' AND oid IN "
    "(SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = classid AND refobjid = ANY "
    "($1))) "
    "OR ($1 = '{}' AND oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relpersistence <> 't' "
    "AND relnamespace::regnamespace::text <> 'information_schema' "
    "AND oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e'))), " PRIVILEGES
    "SELECT NULL AS label, sql FROM privileges ORDER BY step";

static const char attachments[] =
    "SELECT NULL AS label, format('ALTER TABLE %s ATTACH PARTITION %s %s', inhparent::regclass, oid::regclass, "
    "pg_get_expr(relpartbound, oid)) AS sql FROM pg_class JOIN pg_inherits ON inhrelid = oid "
    "WHERE relispartition AND oid = ANY ($1::oid[]) ORDER BY (SELECT count(*) FROM pg_partition_ancestors(oid)) DESC, "
    "oid";

static const char own_keys[] = "SELECT NULL AS label, " ADD_KEY FROM_KEYS "AND conrelid = ANY ($1::oid[]) ORDER BY oid";

static const char policies[] =
    "WITH RECURSIVE " REMOVED "SELECT format('policy %I of %s', polname, polrelid::regclass) AS label, "
    "format('CREATE POLICY %I ON %s AS %s FOR %s TO %s%s%s', polname, polrelid::regclass, "
    "CASE WHEN polpermissive THEN 'PERMISSIVE' ELSE 'RESTRICTIVE' END, "
    "CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE "
    "'ALL' END, "
    "(SELECT string_agg(" GRANTEE ", ', ') FROM unnest(polroles) grantee), "
    "' USING (' || pg_get_expr(polqual, polrelid) || ')', "
    "' WITH CHECK (' || pg_get_expr(polwithcheck, polrelid) || ')') AS sql "
    "FROM removed JOIN pg_policy p ON (p.tableoid, p.oid) = (catalog, id) WHERE polrelid <> ALL ($1) ORDER BY id";

/* The dump and the other queries create the objects in `covered`. */
static const char others[] =
    "WITH RECURSIVE " VIEWS ", " REMOVED ", covered(catalog, id) AS (SELECT 'pg_class'::regclass::oid, id FROM tree "
    "UNION SELECT tableoid, oid FROM pg_policy UNION SELECT tableoid, oid " FROM_INCOMING_KEYS
    "UNION SELECT classid, objid FROM covered JOIN pg_depend ON (refclassid, refobjid) = (catalog, id) "
    "WHERE deptype <> 'n' AND classid NOT IN ('pg_publication_rel'::regclass, 'pg_statistic_ext'::regclass)) "
    "SELECT pg_describe_object(catalog, id, part) AS label, NULL AS sql FROM removed "
    "WHERE (catalog, id) NOT IN (TABLE covered) AND NOT EXISTS (SELECT FROM pg_depend "
    "WHERE (classid, objid, objsubid) = (catalog, id, part) AND deptype IN ('i', 'P')) ORDER BY label";

/* A view reads with its owner's rights, so a materialized one is filled only after all views have their privileges.
 * Its functions can need the database's search_path. */
static const char keys_and_views[] =
    "WITH RECURSIVE " VIEWS ", created AS (TABLE views), " PRIVILEGES
    "SELECT 0 AS phase, 0 AS depth, oid AS id, 0 AS step, "
    "format('foreign key %I of %s', conname, conrelid::regclass) AS label, " ADD_KEY FROM_INCOMING_KEYS
    "UNION ALL SELECT 1, depth, id, step, CASE step WHEN 0 THEN lower(kind) || ' ' || name END, rtrim(sql, ';') "
    "FROM views, LATERAL ("
    "SELECT 0, format(E'CREATE %s %s%s AS\\n%s%s', kind, name, "
    "(SELECT ' WITH (' || string_agg(format('%I = %L', option_name, option_value), ', ') || ')' "
    "FROM pg_options_to_table(reloptions)), "
    "rtrim(pg_get_viewdef(id), ';'), CASE relkind WHEN 'm' THEN ' WITH NO DATA' END) "
    "UNION ALL SELECT 1, format('ALTER %s %s OWNER TO %s', kind, name, relowner::regrole) "
    "UNION ALL SELECT 2, format('ALTER VIEW %s ALTER %I SET DEFAULT %s', name, attname, pg_get_expr(adbin, id)) "
    "FROM pg_attrdef JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum WHERE adrelid = id "
    "UNION ALL SELECT 2, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = id "
    "UNION ALL SELECT 2, pg_get_triggerdef(t.oid) FROM pg_trigger t WHERE tgrelid = id "
    "UNION ALL SELECT 2, pg_get_ruledef(r.oid) FROM pg_rewrite r WHERE ev_class = id AND ev_type <> '1' "
    ") steps(step, sql) UNION ALL SELECT 2, 0, 0, step, NULL, sql FROM privileges "
    "UNION ALL SELECT 3, depth, id, 0, NULL, 'SET LOCAL search_path TO DEFAULT; REFRESH MATERIALIZED VIEW ' || name "
    "FROM views WHERE relkind = 'm' AND relispopulated ORDER BY phase, depth, id, step, sql";

/* Each section is a transaction of its own, so that a failing foreign key does not undo privileges or policies. */
static const struct section {
    const char *query, *subject;
    const char *before_labels, *before_sql; /* NULL: it has none */
} sections[] = {
    [DEPENDENT_PRIVILEGES] =
        {privileges, "privileges", NULL,
         "\nThe load adds your default privileges. As soon as it has succeeded, run this in the same database:"},
    [DEPENDENT_ATTACHMENTS] = {attachments, "partitions", NULL, "\nThen attach each partition:"},
    [DEPENDENT_OTHERS] =
        {others, "other dependent objects",
         "DROP ... CASCADE also removes these objects. If they are gone, copy them from a restore with --serve:", NULL},
    [DEPENDENT_KEYS_AND_VIEWS] = {keys_and_views, "dependent foreign keys and views",
                                  "The dump lacks these dependent objects, which DROP ... CASCADE removes too:",
                                  "If they are gone, load the dump, and then run this in the same database:"},
    [DEPENDENT_POLICIES] = {policies, "policies of other tables",
                            "DROP ... CASCADE removes these policies of other tables, which can expose their rows:",
                            "If they are gone, run this:"},
    [DEPENDENT_OWN_KEYS] =
        {own_keys, "foreign keys", NULL,
         "In that case, run the SQL above, correct the rows that refer to deleted ones, and add the keys:"},
};

/* The stopped replay of a delayed replica can hold the lock of a view. The text is for a terminal. */
static const char settings[] = "SET lock_timeout = '10s'; SELECT set_config('client_encoding', "
                               "CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END, false)";

static PGresult *ask_for_statements(PGconn *connection, const char *query, const struct tables *tables) {
    char *text = NULL;
    size_t length;
    FILE *oids = open_memstream(&text, &length);
    require(oids != NULL);
    fputc('{', oids);
    for (int i = 0; i < PQntuples(tables->names); i++)
        fprintf(oids, "%s%s", i == 0 ? "" : ",", row_text(tables->names, i, "id"));
    fputc('}', oids);
    fclose(oids);
    db_run_unchecked(connection, settings);
    PGresult *found = db_try_values(connection, query, 1, (const char *[]){text});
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

static void print_labels(const char *heading, const PGresult *found, FILE *out) {
    fprintf(out, "\n%s\n", heading);
    for (int i = 0; i < PQntuples(found); i++) {
        if (row_is_null(found, i, "label"))
            continue;
        print_safely(STR_FORMAT("    %s", row_text(found, i, "label")), "", out);
        fputc('\n', out);
    }
}

/* With the database's search_path, a superuser could call a function of the database's owner. */
static void print_statements(const char *heading, const PGresult *found, FILE *out) {
    unsigned replaced = 0;
    fprintf(out, "%s\n\nBEGIN;\nSET LOCAL search_path = pg_catalog;\n", heading);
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

void dependents_print(const struct restored *restored, const struct tables *tables, enum dependent_kind kind,
                      FILE *out) {
    const struct section *section = &sections[kind];
    struct error error = {""};
    PGconn *connection = restored_connect(restored, tables->database, &error);
    PGresult *found = connection != NULL ? ask_for_statements(connection, section->query, tables) : NULL;
    const char *why = connection != NULL ? PQerrorMessage(connection) : error.text;
    if (PQresultStatus(found) != PGRES_TUPLES_OK)
        fprintf(stderr, "ttorch: warning: could not list the %s, which you must restore after the load: %.*s\n",
                section->subject, (int)strcspn(why, "\n"), why);
    if (PQntuples(found) > 0 && section->before_labels != NULL)
        print_labels(section->before_labels, found, out);
    if (PQntuples(found) > 0 && section->before_sql != NULL)
        print_statements(section->before_sql, found, out);
    PQclear(found);
    PQfinish(connection);
}
