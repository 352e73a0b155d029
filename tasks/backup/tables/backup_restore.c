#include "tasks/backup/tables/backup_restore.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/memory.h"
#include "base/platform/layout.h"
#include "base/privilege.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/features.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/restore_order.h"
#include "tasks/backup/restore/sandbox.h"
#include "tasks/backup/restore/watcher.h"
#include "tasks/backup/tables/backup_restore.sql.h"
#include "tasks/backup/tables/tables.h"
#include "worker/worker.h"

/* ---- the worker's task ---- */

/* A restore also works if no ttorchd answers. */
static status make_plan(struct restore_plan *ret_plan, const struct backups *backups,
                        const struct restore_target *target, struct error *error) {
    const struct client client = backups_client(backups);
    auto_status *own = NULL;
    if (status_get(&client, &own, NULL) != OK) {
        backup_warn_unarchived("ttorchd does not answer on this host");
        return restore_plan_make(ret_plan, backups, NULL, target, error);
    }
    if (lineage_is_foreign(backups, own))
        backup_warn_unarchived("the repository is another cluster's");
    else
        backup_archive_now(backups, own->primary);
    return restore_plan_make(ret_plan, backups, &client, target, error);
}

static status restore(const struct backups *backups, const struct restore_words *words,
                      const struct restore_target *target, struct dump_file *file, struct error *error) {
    struct restored restored;
    struct restore_plan plan;
    if (make_plan(&plan, backups, target, error) != OK)
        return FAILED;
    if (words->into != NULL && tables_check_early(backups, &plan, words, error) != OK) {
        restore_plan_free(&plan);
        return FAILED;
    }
    fprintf(file->is_stream ? stderr : stdout, /* the stream can be the standard output */
            "Restoring into %s.restored, isolated from the cluster and the network.\n",
            backups->config->postgresql.data_directory);
    fflush(stdout);
    status result = restored_make(&restored, backups, "restored", &plan, error);
    restore_plan_free(&plan);
    if (result != OK)
        return FAILED;
    result = restore_hand_out(&restored, words, file, error);
    if (result == OK && restored_check_complete(&restored, error) != OK)
        result = error_hint(
            error, "The restored data lacks the commits after the gap. To protect them, run: ttorch backup now");
    restored_remove(&restored);
    return result != OK && restored_is_interrupted() ? error_set(error, "interrupted; nothing was changed") : result;
}

static void pass_order(struct worker_order *order, struct tables_task *task) {
    restore_order_host(order, &task->backups);
    restore_order_target(order, &task->target);
    ORDER_VALUE(order, task->file);
    ORDER_VALUE(order, task->words.accepts_weak_sandbox);
    order_text(order, &task->words.to_time);
    order_text(order, &task->words.to_xid);
    order_text(order, &task->words.database);
    order_text(order, &task->words.into);
    for (unsigned i = 0; i < RESTORE_TABLES_MAX; i++)
        order_text(order, &task->words.tables[i]);
}

status tables_task_start(struct tables_task *task, struct error *error) {
    struct worker_order order = order_begin();
    pass_order(&order, task);
    return restore_order_start(&order, WORKER_RESTORE_TABLES, &task->backups, error);
}

int tables_task_run(const char *argument) {
    static struct tables_task task; /* owns its parts until the process ends */
    struct worker_order order = order_accept(argument);
    struct error error;
    pass_order(&order, &task);
    if (task.words.accepts_weak_sandbox)
        sandbox_accept_weakness();
    status result = restore_order_end(&order, &task.backups, &error);
    if (result == OK)
        result = restore(&task.backups, &task.words, &task.target, &task.file, &error);
    backups_close(&task.backups);
    return result == OK ? EXIT_SUCCESS : worker_failed(&error);
}

/* ---- what the dump has ---- */

struct contents {
    struct tables tables;
    char encoding[48];   /* the option of pg_dump */
    char monetary[64];   /* lc_monetary of the dump, if it has values of type money */
    bool has_own_rights; /* a whole database, with privileges or settings */
    bool commits_itself; /* a whole database with large objects: as SQL, its dump has a COMMIT */
    bool has_unlogged;   /* a whole database with tables whose rows no backup has */
};

static status find_monetary(const struct restored *restored, struct contents *contents, struct error *error) {
    auto_clear PGresult *found = restored_ask(restored, contents->tables.database, BACKUP_RESTORE_MONETARY_SQL, error);
    if (found == NULL)
        return FAILED;
    STR_SET(contents->monetary, "%s", PQntuples(found) == 1 ? row_text(found, 0, ONLY_COLUMN) : "");
    return OK;
}

static status look_at_database(const struct restored *restored, struct contents *contents, struct error *error) {
    auto_clear PGresult *found = restored_ask(restored, contents->tables.database, BACKUP_RESTORE_DATABASE_SQL, error);
    if (found == NULL)
        return FAILED;
    STR_SET(contents->encoding, "--encoding=%s", row_text(found, 0, "encoding"));
    if (contents->tables.names == NULL) {
        contents->has_unlogged = row_bool(found, 0, "has_unlogged");
        contents->has_own_rights = row_bool(found, 0, "has_own_rights");
        contents->commits_itself = row_bool(found, 0, "has_large_objects");
    }
    return OK;
}

/* ---- the file ---- */

static status run_dump(const struct restored *restored, const struct contents *contents, int output, bool is_sql,
                       struct error *error) {
    int count = PQntuples(contents->tables.names), used = 0;
    auto_free const char **argv = memory_zeroed(((size_t)count * 2 + 8) * sizeof *argv);
    const char *database = DATABASE_WORD(contents->tables.database);
    argv[used++] = "pg_dump";
    argv[used++] = is_sql ? "--format=plain" : "--format=custom";
    argv[used++] = contents->encoding;
    if (restored->is_live) /* its replay can take a lock, and would keep it */
        argv[used++] = "--lock-wait-timeout=10000";
    argv[used++] = "-d";
    argv[used++] = database;
    for (int i = 0; i < count; i++) {
        argv[used++] = "-t";
        argv[used++] = row_text(contents->tables.names, i, "name");
    }
    return restored_run(restored, argv, output, error);
}

/* pg_dump runs as the user postgres, who may not write everywhere where root may. So it gets an open file. */
static status write_dump(const struct restored *restored, const struct contents *contents, struct dump_file *file,
                         bool is_sql, struct error *error) {
    char live[PATH_MAX];
    if (dump_file_begin(file, error) != OK)
        return FAILED;
    if (disks_find_live(restored->backups->config, file->fd, live))
        watcher_add_dump(live);
    if (is_sql && contents->monetary[0] != '\0' &&
        dprintf(file->fd, "SET lc_monetary = '%s';\n", contents->monetary) < 0)
        return error_set(error, "could not write the dump: %s", strerror(errno));
    if (is_sql && dprintf(file->fd, "SET array_nulls = on;\n") < 0) /* else NULL in an array is a text */
        return error_set(error, "could not write the dump: %s", strerror(errno));
    return run_dump(restored, contents, file->fd, is_sql, error) == OK ? dump_file_finish(file, error) : FAILED;
}

/* ---- the steps that load it ---- */

struct load {
    const struct restored *restored;
    const struct contents *contents;
    const char *file;
    bool is_sql;
};

/* The steps after the load of a dump: the exact privileges, and the objects that DROP ... CASCADE removes with a table.
 */

enum dependent_kind {
    DEPENDENT_PRIVILEGES,     /* of the dump's tables and sequences */
    DEPENDENT_ATTACHMENTS,    /* of the dump's partitions to their parents */
    DEPENDENT_OTHERS,         /* only the names of the objects that no other kind has */
    DEPENDENT_KEYS_AND_VIEWS, /* that refer to the dump's tables */
    DEPENDENT_POLICIES,       /* of other tables */
    DEPENDENT_OWN_KEYS        /* the foreign keys in the dump */
};

/* Each section is a transaction of its own, so that a failing foreign key does not undo privileges or policies. */
static const struct section {
    const char *query, *subject;
    const char *before_labels, *before_sql; /* NULL: it has none */
} sections[] = {
    [DEPENDENT_PRIVILEGES] =
        {BACKUP_RESTORE_PRIVILEGES_SQL, "privileges", NULL,
         "\nThe load adds your default privileges. As soon as it has succeeded, run this in the same database:"},
    [DEPENDENT_ATTACHMENTS] = {BACKUP_RESTORE_ATTACHMENTS_SQL, "partitions", NULL, "\nThen attach each partition:"},
    [DEPENDENT_OTHERS] =
        {BACKUP_RESTORE_OTHERS_SQL, "other dependent objects",
         "DROP ... CASCADE also removes these objects. If they are gone, copy them from a restore with --serve:", NULL},
    [DEPENDENT_KEYS_AND_VIEWS] = {BACKUP_RESTORE_KEYS_AND_VIEWS_SQL, "dependent foreign keys and views",
                                  "The dump lacks these dependent objects, which DROP ... CASCADE removes too:",
                                  "If they are gone, load the dump, and then run this in the same database:"},
    [DEPENDENT_POLICIES] = {BACKUP_RESTORE_POLICIES_SQL, "policies of other tables",
                            "DROP ... CASCADE removes these policies of other tables, which can expose their rows:",
                            "If they are gone, run this:"},
    [DEPENDENT_OWN_KEYS] =
        {BACKUP_RESTORE_OWN_KEYS_SQL, "foreign keys", NULL,
         "In that case, run the SQL above, correct the rows that refer to deleted ones, and add the keys:"},
};

static PGresult *ask_for_statements(PGconn *connection, const char *query, const struct tables *tables) {
    auto_free char *text = NULL;
    FILE *oids = STR_STREAM_REQUIRED(&text);
    fputc('{', oids);
    for (int i = 0; i < PQntuples(tables->names); i++)
        fprintf(oids, "%s%s", i == 0 ? "" : ",", row_text(tables->names, i, "id"));
    fputc('}', oids);
    fclose(oids);
    db_run_unchecked(connection, BACKUP_RESTORE_SETTINGS_SQL);
    return db_try_values(connection, query, 1, (const char *[]){text});
}

/* Replaces the control characters that are not `allowed`, because a terminal would obey them. Returns how many. */
static unsigned print_safely(const char *text, const char *allowed, FILE *out) {
    unsigned replaced = 0;
    for (struct character one; *text != '\0'; text += one.length) {
        one = character_read(text);
        bool is_replaced = one.is_control && strchr(allowed, *text) == NULL;
        fwrite(is_replaced ? "?" : text, 1, is_replaced ? 1 : one.length, out);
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

/* Prints their names, and the SQL that creates them; nothing if there are none. It only warns of a failure, because the
 * dump is complete by then. */
static void dependents_print(const struct restored *restored, const struct tables *tables, enum dependent_kind kind,
                             FILE *out) {
    const struct section *section = &sections[kind];
    struct error error = {""};
    auto_finish PGconn *connection = restored_connect(restored, tables->database, &error);
    auto_clear PGresult *found = connection != NULL ? ask_for_statements(connection, section->query, tables) : NULL;
    const char *why = connection != NULL ? PQerrorMessage(connection) : error.text;
    if (PQresultStatus(found) != PGRES_TUPLES_OK)
        fprintf(stderr, "ttorch: warning: could not list the %s, which you must restore after the load: %.*s\n",
                section->subject, (int)strcspn(why, "\n"), why);
    if (PQntuples(found) > 0 && section->before_labels != NULL)
        print_labels(section->before_labels, found, out);
    if (PQntuples(found) > 0 && section->before_sql != NULL)
        print_statements(section->before_sql, found, out);
}

/* The database postgres always exists. An SQL file has no CREATE DATABASE, because its \connect would send a load that
 * is meant for another database into the live one. */
static bool creates_database(const struct tables *tables, bool is_sql) {
    return tables->names == NULL && !is_sql && strcmp(tables->database, "postgres") != 0;
}

/* Only root can use runuser. */
static const char *as_postgres(void) { return privilege_has_root() ? "runuser -u postgres -- " : ""; }

/* root has no role in PostgreSQL, and the user postgres cannot open the file. A new database has its settings before
 * its tables. */
static void print_client(const struct load *load, const char *program) {
    const struct config *config = load->restored->backups->config;
    bool creates = creates_database(&load->contents->tables, load->is_sql);
    const char *database = creates ? "postgres" : load->contents->tables.database, *locale = load->contents->monetary;
    printf("  %s", as_postgres());
    if (!load->is_sql) /* an SQL file has these settings itself */
        printf("env PGOPTIONS='-carray_nulls=on%s%s%s' ", *locale != '\0' ? " -clc_monetary=" : "", locale,
               creates ? " -cdefault_transaction_read_only=off -crole=none" : "");
    /* With -h, Debian's wrapper would choose the newest release. */
    printf("%s/%s -d %s -p %u -h %s", load->restored->programs, program, SHELL_QUOTE(DATABASE_WORD(database)),
           config->postgresql.port, SHELL_QUOTE(config->postgresql.socket_directory));
}

static void print_full_load(const struct load *load, const char *program) {
    print_client(load, program);
    printf(" < %s\n", SHELL_QUOTE(load->file));
}

/* Leaves out these `kinds` of entries. The COMMIT comes from pg_restore, so psql commits nothing if that one fails. */
static void print_load_without(const struct load *load, const char *kinds) {
    const char *programs = load->restored->programs, *file = SHELL_QUOTE(load->file);
    printf("  %s/pg_restore -l < %s | grep -avE '^[0-9; ]+(%s) ' |\n", programs, file, kinds);
    printf("  %s/pg_restore --single-transaction -L /dev/stdin -f - -- %s |\n", programs, file);
    print_client(load, "psql -Xq -v ON_ERROR_STOP=1");
    putchar('\n');
}

/* A dump attaches a partition first. The partition then gets its parent's indexes, and the dump's own ones fail. */
#define ATTACHMENTS "TABLE ATTACH|INDEX ATTACH"

/* Without one transaction, the dump would add its rows to a table that still exists, and set its sequences back. */
static void print_loading(const struct load *load) {
    printf(
        "To load it, run this on the primary%s.\nIf that is not %s, first copy the file there, and check -p and -h:\n",
        privilege_has_root() ? ", in a shell of root such as \"sudo -s\"" : "",
        load->restored->backups->config->member);
    if (creates_database(&load->contents->tables, load->is_sql)) {
        print_full_load(load, "pg_restore --create --exit-on-error");
        puts("That command creates the database with its owner, privileges and settings. It changes nothing if the "
             "database exists. After any other error, the new database is incomplete and can admit every role.");
    } else {
        if (load->is_sql)
            print_full_load(load, "psql -X -1 -v ON_ERROR_STOP=1 -f -");
        else if (load->contents->tables.lacks_parent)
            print_load_without(load, ATTACHMENTS);
        else
            print_full_load(load, "pg_restore --single-transaction");
        puts("That command fails, and changes nothing, if a table of the dump exists there. It also needs the "
             "database, schema, types and referenced tables.");
    }
    puts("To get only some rows back, restore with --serve.\nConstraints and triggers run as the role that loads the "
         "dump. If you do not trust the table's owner, log in as that owner.");
}

static void print_load_without_keys(const struct load *load) {
    const struct tables *tables = &load->contents->tables;
    fputs("\nIf the load fails because a referenced row was deleted, ", stdout);
    if (load->is_sql) {
        puts("remove that foreign key's statement from the end of the file, and run it after you have corrected the "
             "rows.");
        return;
    }
    puts("load the dump without its foreign keys:");
    print_load_without(load, tables->lacks_parent ? ATTACHMENTS "|FK CONSTRAINT" : "FK CONSTRAINT");
    dependents_print(load->restored, tables, DEPENDENT_OWN_KEYS, stdout);
}

static void print_steps(const struct load *load, bool is_stream) {
    const struct tables *tables = &load->contents->tables;
    FILE *out = is_stream ? stderr : stdout;
    if (!is_stream)
        print_loading(load);
    if (!creates_database(tables, load->is_sql)) /* a new database has no default privileges */
        dependents_print(load->restored, tables, DEPENDENT_PRIVILEGES, out);
    if (tables->names == NULL)
        return;
    if (tables->lacks_parent && !load->is_sql && !is_stream)
        dependents_print(load->restored, tables, DEPENDENT_ATTACHMENTS, out);
    dependents_print(load->restored, tables, DEPENDENT_OTHERS, out);
    dependents_print(load->restored, tables, DEPENDENT_KEYS_AND_VIEWS, out);
    dependents_print(load->restored, tables, DEPENDENT_POLICIES, out);
    if (tables->refers_to_others && !is_stream)
        print_load_without_keys(load);
}

/* ---- the restore ---- */

static void warn_of_newer_version(const struct restored *restored) {
    unsigned live = layout_read_major(restored->backups->config->postgresql.data_directory);
    unsigned major = restored->is_live ? live : layout_read_major(restored->directory);
    if (live != 0 && major > live)
        fprintf(stderr,
                "ttorch: warning: the dump is of PostgreSQL %u, and this member's PostgreSQL %u can reject it\n"
                "hint: Restore into an .sql file, and delete what PostgreSQL %u lacks%s.\n",
                major, live, live,
                pg_has(major, PG_TRANSACTION_TIMEOUT) && !pg_has(live, PG_TRANSACTION_TIMEOUT)
                    ? ", such as the line \"SET transaction_timeout\""
                    : "");
}

static void describe_dump(const struct restored *restored, const struct restore_words *words,
                          const struct contents *contents, const struct dump_file *file, bool is_sql) {
    const char *into = words->into;
    if (!is_sql && contents->monetary[0] != '\0')
        fprintf(stderr,
                "ttorch: warning: values of type money are right only if you load the dump with lc_monetary = %s\n",
                contents->monetary);
    if (is_sql && contents->tables.lacks_parent)
        fputs("ttorch: warning: a partition's SQL file can fail to load if the partitioned table has an index\n"
              "hint: Use a file name that does not end in .sql.\n",
              stderr);
    if (is_sql && creates_database(&contents->tables, false))
        fputs(
            "ttorch: warning: an SQL file does not create the database, nor restore its owner, privileges or settings\n"
            "hint: After DROP DATABASE, use a file name that does not end in .sql.\n",
            stderr);
    else if (contents->has_own_rights && (file->is_stream || !creates_database(&contents->tables, is_sql)))
        fputs("ttorch: warning: the database had privileges or settings of its own, which the command below does not "
              "load: a new database admits every role\nhint: To see them, restore with --serve, and type \\l and "
              "\\drds.\n",
              stderr);
    if (is_sql && contents->commits_itself)
        fputs("ttorch: warning: the dump commits after its large objects, so a load that fails later leaves a part\n"
              "hint: To load it in one transaction, use a file name that does not end in .sql.\n",
              stderr);
    if (contents->has_unlogged)
        fputs("ttorch: warning: the dump has unlogged tables without their rows, which are in no backup\n", stderr);
    if (contents->tables.has_large_objects)
        fputs("ttorch: warning: the dump has none of the large objects to which the table may refer\n"
              "hint: To get them too, restore the whole database with --database instead of --table.\n",
              stderr);
    warn_of_newer_version(restored);
    if (file->is_stream)
        return;
    printf("%s has %s", into, words->tables[0] == NULL ? "all" : words->tables[1] == NULL ? "table " : "the tables ");
    for (unsigned i = 0; words->tables[i] != NULL; i++)
        printf("%s%s", i > 0 ? ", " : "", words->tables[i]);
    printf(" of database %s. ", contents->tables.database);
}

static status dump(const struct restored *restored, const struct restore_words *words, struct dump_file *file,
                   struct error *error) {
    const char *end = strrchr(words->into, '.');
    bool is_sql = end != NULL && strcmp(end, ".sql") == 0;
    struct contents contents = {.tables.names = NULL};
    bool is_written = tables_find(&contents.tables, restored, words, error) == OK &&
                      look_at_database(restored, &contents, error) == OK &&
                      find_monetary(restored, &contents, error) == OK &&
                      write_dump(restored, &contents, file, is_sql, error) == OK;
    if (is_written) {
        describe_dump(restored, words, &contents, file, is_sql);
        print_steps(&(struct load){restored, &contents, words->into, is_sql}, file->is_stream);
    }
    dump_file_cancel(file); /* it does nothing unless the file is still open */
    PQclear(contents.tables.names);
    return is_written ? OK : FAILED;
}

static status serve(const struct restored *restored, struct error *error) {
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    struct error gap;
    if (restored_check_complete(restored, &gap) != OK || restored_check_databases(restored, NULL, &gap) != OK)
        fprintf(stderr, "ttorch: warning: %s\n", gap.text);
    printf("It runs until you press Enter:\n\n    %spsql -h %s -U %s\n\n", as_postgres(),
           SHELL_WORD(restored->directory), restored->superuser);
    fflush(stdout);
    while (!restored_is_interrupted() && !*watcher_alarm() && poll(&input, 1, 200) <= 0)
        continue;
    return watcher_check(error);
}

/* The user's own SQL can run any extension, or COPY TO a file. */
static status check_serving(struct error *error) {
    const char *weakness = sandbox_find_weakness();
    if (weakness == NULL)
        return OK;
    return error_set_hint(error,
                          "Use --table or --database with --into FILE. If you trust the backup's extensions and your "
                          "own SQL, add " SANDBOX_OVERRIDE ".",
                          "--serve is not safe on this host: %s", weakness);
}

status restore_check_output(struct dump_file *ret_file, const struct restore_words *words, struct error *error) {
    if (words->accepts_weak_sandbox)
        sandbox_accept_weakness();
    return words->into != NULL ? dump_file_check(ret_file, words->into, error) : check_serving(error);
}

status restore_hand_out(const struct restored *restored, const struct restore_words *words, struct dump_file *file,
                        struct error *error) {
    status result = OK;
    if (!restored->is_live) { /* people close a database before they drop it */
        auto_clear PGresult *opened = restored_ask(restored, "postgres", BACKUP_RESTORE_OPEN_DATABASES_SQL, error);
        result = opened != NULL ? restored_roll_back_prepared(restored, error) : FAILED;
    }
    if (result == OK)
        result = words->into == NULL ? serve(restored, error) : dump(restored, words, file, error);
    if (result != OK)
        (void)!watcher_check(error); /* it knows the cause better */
    return result;
}
