/* The WAL has no statements, so each kind is known by its traces:
 *
 *   DELETE, UPDATE  a record for each row
 *   DROP            the commit removes files, and the statistics of a relation that the transaction has not created
 *   TRUNCATE        the commit removes files, and the transaction has created an empty one for an existing relation
 *
 * The file of a new relation has the number of its OID, which the transaction locks. REINDEX and SET TABLESPACE fill
 * their new file with whole pages. */
#include "tasks/backup/search/losses.h"

#include <search.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/features.h"
#include "tasks/backup/repository/pgbackrest.h"
#include "tasks/backup/search/loss_names.sql.h"

/* ---- names in the WAL ---- */

/* A row of each of the three catalogs begins with its OID, and its name padded with zeros. This file looks for that
 * shape, and so does not have to decode records or pages. Bytes that have the shape by chance give
 * an OID for which nobody asks. */

#define NAMES_MAX 400000 /* 60 MB; further objects stay without a name */

enum { PG_CLASS = 1259, PG_DATABASE = 1262, PG_NAMESPACE = 2615, PUBLIC_SCHEMA = 2200 };
/* Offsets in FormData_pg_class. relkind follows relpersistence. */
enum { NAME_AT = 4, SCHEMA_AT = 68, FILE_AT = 88, PERSISTENCE_AT = 114, PERSISTENCE_AT_SINCE_18 = 118 };
/* A row's header begins with xmin, and has its own length in t_hoff. The long form has a bitmap of null values. */
enum { HEADER_LENGTH_AT = 22, SHORT_HEADER_BYTES = 24, LONG_HEADER_BYTES = 32 };
/* The row that a record inserts begins within its first 85 bytes. Rows of a page image follow more headers. */
enum { PAGE_ROWS_FROM = 100 };

static int compare_keys(const void *one, const void *other) {
    const struct old_name *first = one, *second = other;
    return memcmp(&first->key, &second->key, sizeof first->key);
}

/* Looks up an OID or a file number, and returns NULL if it is unknown. With DATABASE_BY_OID, pass 0 as `database`. */
static const struct old_name *old_names_find(const struct old_names *names, enum name_key by, uint32_t database,
                                             uint32_t number) {
    struct old_name **found = tfind(&(struct old_name){.key = {by, database, number}}, &names->tree, compare_keys);
    return found != NULL ? *found : NULL;
}

static struct old_name *copy_name(struct old_names *names, const struct old_name *name) {
    struct old_name *copy = memory_zeroed(sizeof *copy);
    *copy = *name;
    names->count++;
    return copy;
}

static void store_name(struct old_names *names, const struct old_name *name) {
    struct old_name **found = tfind(name, &names->tree, compare_keys);
    bool has_room = names->count < (name->is_table ? NAMES_MAX : NAMES_MAX / 2);
    if (found == NULL && has_room)
        memory_require(tsearch(copy_name(names, name), &names->tree, compare_keys));
    if (found == NULL)
        return;
    struct old_name *known = *found, *previous = known->previous;
    if (strcmp(known->name, name->name) == 0 && known->schema == name->schema && known->is_table == name->is_table)
        return;
    if (name->key.by == RELATION_BY_OID && has_room)
        previous = copy_name(names, known);
    *known = *name;
    known->previous = previous;
}

/* Records the file to which VACUUM FULL has moved a catalog. `database` is 0 for pg_database. */
static void old_names_add_catalog(struct old_names *names, uint32_t database, uint32_t catalog, uint32_t file) {
    store_name(names, &(struct old_name){.key = {CATALOG_BY_FILE, database, file}, .catalog = catalog});
}

/* Records that `file` belongs to `relation` too, for example after a TRUNCATE. */
static void old_names_add_file(struct old_names *names, const struct old_name *relation, uint32_t file) {
    struct old_name name = *relation;
    name.key.by = RELATION_BY_FILE;
    name.key.number = file;
    name.previous = NULL;
    store_name(names, &name);
}

static uint32_t read_oid(const char *bytes) {
    uint32_t oid;
    memcpy(&oid, bytes, sizeof oid);
    return oid;
}

static bool is_padded_name(const char *bytes) {
    static const char zeros[OLD_NAME_BYTES];
    size_t length = strnlen(bytes, OLD_NAME_BYTES);
    return length > 0 && length < OLD_NAME_BYTES && memcmp(bytes + length, zeros, OLD_NAME_BYTES - length) == 0;
}

static void learn_relation(struct old_names *names, struct old_name *name, const char *row, size_t length) {
    size_t at = pg_has(names->major, PG_RELALLFROZEN) ? PERSISTENCE_AT_SINCE_18 : PERSISTENCE_AT;
    if (at + 1 >= length)
        return;
    char persistence = row[at], kind = row[at + 1];
    if (persistence == '\0' || strchr("put", persistence) == NULL || kind == '\0' || strchr("riStvmcfpI", kind) == NULL)
        return;
    name->schema = read_oid(row + SCHEMA_AT);
    name->is_table = persistence != 't' && (kind == 'r' || kind == 'p');
    store_name(names, name);
    if (!str_starts_with(name->name, "pg_temp_")) /* a rewrite fills such a table, and gives its file to the real one */
        old_names_add_file(names, name, read_oid(row + FILE_AT));
}

/* Returns the transaction that wrote the row at `offset` of the record. A page image also has rows of other ones. */
static uint32_t find_writer(const struct waldump_record *record, const char *row, size_t offset) {
    if (offset < PAGE_ROWS_FROM)
        return record->xid;
    bool is_short = row[HEADER_LENGTH_AT - SHORT_HEADER_BYTES] == SHORT_HEADER_BYTES;
    return read_oid(row - (is_short ? SHORT_HEADER_BYTES : LONG_HEADER_BYTES));
}

/* Until a catalog is moved, the number of its file is its OID. */
static uint32_t find_catalog(const struct old_names *names, const struct waldump_record *record) {
    const struct old_name *moved = old_names_find(names, CATALOG_BY_FILE, record->database, record->file);
    return moved != NULL ? moved->catalog : record->file;
}

bool old_names_are_in(const struct old_names *names, const struct waldump_record *record) {
    uint32_t catalog = find_catalog(names, record);
    return catalog == PG_CLASS || catalog == PG_DATABASE || catalog == PG_NAMESPACE;
}

/* A page fills from its end. So the search goes backwards, and a row's newest version comes last. */
void old_names_learn(struct old_names *names, const struct waldump_record *record, const char *bytes, size_t length) {
    uint32_t catalog = find_catalog(names, record);
    enum name_key by = catalog == PG_CLASS ? RELATION_BY_OID : catalog == PG_DATABASE ? DATABASE_BY_OID : SCHEMA_BY_OID;
    for (size_t rest = NAME_AT + OLD_NAME_BYTES; rest <= length; rest++) {
        const char *row = bytes + length - rest;
        uint32_t oid = read_oid(row);
        if ((oid < FIRST_USER_OID && oid != PUBLIC_SCHEMA) || !is_padded_name(row + NAME_AT))
            continue;
        struct old_name name = {.key = {by, record->database, oid}, .xid = find_writer(record, row, length - rest)};
        memcpy(name.name, row + NAME_AT, sizeof name.name);
        if (by == RELATION_BY_OID)
            learn_relation(names, &name, row, rest);
        else
            store_name(names, &name);
    }
}

static void free_name(void *newest) {
    for (struct old_name *name = newest, *previous; name != NULL; name = previous) {
        previous = name->previous;
        free(name);
    }
}

static void old_names_free(struct old_names *names) { tdestroy(names->tree, free_name); }

/* ---- the names of losses ---- */

struct naming {
    const struct losses *losses;
    bool has_all_later;
    uint64_t replayed_lsn; /* this host's catalogs lack later commits */
    PGconn *connection;    /* NULL: the database is gone, or does not answer */
};

/* Returns true if the object still exists. */
static bool find_name(PGconn *connection, const char *sql, uint32_t oid, const struct old_name *old,
                      char ret_name[static OLD_NAME_BYTES]) {
    auto_clear PGresult *found = db_ask(connection, sql, DB_PARAMETERS(STR_FORMAT("%u", oid)), NULL);
    bool exists = PQntuples(found) == 1;
    str_print(ret_name, OLD_NAME_BYTES, "%s", exists ? row_text(found, 0, ONLY_COLUMN) : old != NULL ? old->name : "");
    return exists;
}

static bool is_locked_later(const struct losses *losses, const struct loss *loss) {
    for (const struct loss *later = loss + 1; later < losses->found + losses->count; later++)
        if (later->kind == LOSS_LOCK && later->database == loss->database && later->number == loss->number)
            return true;
    return false;
}

/* A restore stops before the commit, so it needs the name that the table had before that transaction. The subtraction
 * keeps the comparison correct when transaction IDs wrap around. */
static const struct old_name *undo_renames(const struct old_name *name, const struct loss *loss) {
    while (name != NULL && name->previous != NULL && name->xid - loss->first_xid <= loss->last_xid - loss->first_xid)
        name = name->previous;
    return name;
}

static void name_table(const struct naming *naming, const struct loss *loss, struct named_loss *named) {
    const struct old_names *names = &naming->losses->names;
    bool has_oid = loss->kind == LOSS_DROP || loss->kind == LOSS_LOCK;
    const struct old_name *old = undo_renames(
        old_names_find(names, has_oid ? RELATION_BY_OID : RELATION_BY_FILE, loss->database, loss->number), loss);
    auto_clear PGresult *found = db_ask(naming->connection, has_oid ? LOSS_NAMES_BY_OID_SQL : LOSS_NAMES_BY_FILE_SQL,
                                        DB_PARAMETERS(STR_FORMAT("%u", loss->number)), NULL);
    bool exists = PQntuples(found) == 1;
    if (exists || old != NULL) {
        uint32_t schema = exists ? (uint32_t)row_number(found, 0, "relnamespace") : old->schema;
        named->is_harmless = !(exists ? row_bool(found, 0, "is_table") : old->is_table);
        STR_SET(named->table, "%s", exists ? row_text(found, 0, "relname") : old->name);
        named->lacks_schema = !find_name(naming->connection, "SELECT nspname FROM pg_namespace WHERE oid = $1", schema,
                                         old_names_find(names, SCHEMA_BY_OID, loss->database, schema), named->schema);
    }
    if (loss->kind == LOSS_LOCK) {
        bool is_current = PQresultStatus(found) == PGRES_TUPLES_OK && loss->commit_lsn < naming->replayed_lsn;
        named->is_harmless = named->is_harmless || (is_current && exists) || is_locked_later(naming->losses, loss);
        named->loss.kind = is_current && naming->has_all_later ? LOSS_DROP : LOSS_LOCK;
    }
}

/* A standby whose replay is stopped can hold a lock on a catalog for ever. */
static PGconn *connect_with_timeout(const struct restored *live, const char *database, struct error *error) {
    PGconn *connection = restored_connect(live, database, error);
    if (connection != NULL)
        db_run_unchecked(connection, "SET lock_timeout = '2s'");
    return connection;
}

static PGconn *connect_or_warn(const struct restored *live, const char *database) {
    struct error error;
    PGconn *connection = connect_with_timeout(live, database, &error);
    if (connection == NULL)
        fprintf(stderr, "ttorch: warning: could not ask PostgreSQL for names: %.*s\n", (int)strcspn(error.text, "\n"),
                error.text);
    return connection;
}

static PGresult *ask_database(const struct restored *live, const char *database, const char *sql) {
    auto_finish PGconn *connection = connect_with_timeout(live, database, NULL);
    return db_try(connection, sql);
}

void loss_names_locate_catalogs(struct old_names *names, const struct restored *live) {
    auto_clear PGresult *databases = ask_database(
        live, "postgres", "SELECT oid, datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2");
    for (int i = 0; i < PQntuples(databases) && !restored_is_interrupted(); i++) {
        uint32_t database = (uint32_t)row_number(databases, i, "oid");
        auto_clear PGresult *moved =
            ask_database(live, row_text(databases, i, "datname"), LOSS_NAMES_MOVED_CATALOGS_SQL);
        for (int row = 0; row < PQntuples(moved); row++)
            old_names_add_catalog(names, row_bool(moved, row, "relisshared") ? 0 : database,
                                  (uint32_t)row_number(moved, row, "oid"), (uint32_t)row_number(moved, row, "file"));
    }
}

static uint64_t find_replayed(PGconn *connection) {
    auto_clear PGresult *found = db_try(connection, "SELECT pg_last_wal_replay_lsn() WHERE pg_is_in_recovery()");
    return PQntuples(found) == 1 ? read_lsn(row_text(found, 0, ONLY_COLUMN)) : UINT64_MAX;
}

struct named_loss *loss_names_find(const struct losses *losses, const struct restored *live, bool has_all_later) {
    struct named_loss *named = memory_zeroed((losses->count + 1) * sizeof *named);
    auto_finish PGconn *server = losses->count > 0 ? connect_or_warn(live, "postgres") : NULL;
    struct naming naming = {losses, has_all_later, find_replayed(server)};
    for (unsigned first = 0; first < losses->count; first++) {
        if (named[first].loss.commit_lsn != 0)
            continue; /* it was named with an earlier loss in its database */
        char database[OLD_NAME_BYTES] = "";
        uint32_t oid = losses->found[first].database;
        bool exists = find_name(server, "SELECT datname FROM pg_database WHERE oid = $1", oid,
                                old_names_find(&losses->names, DATABASE_BY_OID, 0, oid), database);
        naming.connection = exists ? connect_or_warn(live, database) : NULL;
        for (unsigned i = first; i < losses->count; i++) {
            if (losses->found[i].database != oid)
                continue;
            named[i].loss = losses->found[i];
            named[i].is_harmless = oid == 0; /* a shared catalog */
            memcpy(named[i].database, database, sizeof database);
            if (oid != 0 && named[i].loss.kind != LOSS_DATABASE)
                name_table(&naming, &losses->found[i], &named[i]);
        }
        PQfinish(naming.connection);
    }
    return named;
}

/* ---- the search ---- */

/* Changes of rows get only half of each limit, so that they cannot crowd out a DROP. */
#define STEPS_MAX 1000000 /* about 100 MB, if each is a subtransaction */
#define FOUND_MAX 100000

#define RELATION_STATISTICS 2 /* PGSTAT_KIND_RELATION */

/* What a transaction has done to one relation. LOSS_TRUNCATE stands for any new file here. */
struct step {
    struct loss loss;
    bool is_filled;
    struct step *next;
};

struct transaction {
    uint32_t xid;
    struct step *steps; /* the newest first */
};

static bool has_room(struct losses *losses, enum loss_kind kind, unsigned used, unsigned limit) {
    bool has = used < (kind >= LOSS_DELETE ? limit / 2 : limit);
    losses->is_incomplete |= !has;
    return has;
}

/* ---- open transactions ---- */

static int compare_xids(const void *one, const void *other) {
    const struct transaction *first = one, *second = other;
    return (first->xid > second->xid) - (first->xid < second->xid);
}

static struct transaction *find_transaction(const struct losses *losses, uint32_t xid) {
    struct transaction **found = tfind(&(struct transaction){.xid = xid}, &losses->open, compare_xids);
    return found != NULL ? *found : NULL;
}

static struct step *find_step(const struct transaction *transaction, enum loss_kind kind, uint32_t number) {
    struct step *step = transaction != NULL ? transaction->steps : NULL;
    while (step != NULL && (step->loss.kind != kind || step->loss.number != number))
        step = step->next;
    return step;
}

static void add_step(struct losses *losses, uint32_t xid, struct loss loss) {
    struct transaction *transaction = find_transaction(losses, xid);
    struct step *step = find_step(transaction, loss.kind, loss.number);
    if (step != NULL)
        step->loss.rows += loss.rows;
    bool is_catalog = loss.kind != LOSS_DATABASE && loss.number < FIRST_USER_OID;
    if (step != NULL || is_catalog || !has_room(losses, loss.kind, losses->steps, STEPS_MAX))
        return;
    if (transaction == NULL) {
        transaction = memory_zeroed(sizeof *transaction);
        transaction->xid = xid;
        memory_require(tsearch(transaction, &losses->open, compare_xids));
    }
    step = memory_zeroed(sizeof *step);
    *step = (struct step){.loss = loss, .next = transaction->steps};
    transaction->steps = step;
    losses->steps++;
}

static void free_steps(struct step *step) {
    for (struct step *next; step != NULL; step = next) {
        next = step->next;
        free(step);
    }
}

/* Ends a transaction or subtransaction, and adds its steps to `whole`. */
static void move_steps(struct losses *losses, uint32_t xid, struct transaction *whole) {
    struct transaction *part = find_transaction(losses, xid);
    if (part == NULL)
        return;
    for (struct step *step = part->steps, *next; step != NULL; step = next) {
        struct step *same = find_step(whole, step->loss.kind, step->loss.number);
        next = step->next;
        losses->steps--;
        if (same != NULL) {
            same->loss.rows += step->loss.rows;
            free(step);
        } else {
            step->next = whole->steps;
            whole->steps = step;
        }
    }
    tdelete(part, &losses->open, compare_xids);
    free(part);
}

/* ---- commits ---- */

static void add_loss(struct losses *losses, struct loss loss, const struct waldump_record *commit) {
    if (commit->commit_us < losses->since_us || !has_room(losses, loss.kind, losses->count, FOUND_MAX))
        return;
    if (losses->found == NULL)
        losses->found = memory_zeroed(FOUND_MAX * sizeof *losses->found);
    loss.commit_lsn = commit->lsn;
    loss.commit_us = commit->commit_us;
    if (loss.whole_us == 0 || loss.whole_us == losses->last_us)
        loss.whole_us = commit->commit_us - 1;
    losses->found[losses->count++] = loss;
}

/* Reads the next number of a list such as " 727 728" or " 2/5/16384 2/5/16387". */
static bool read_listed(const char **list, uint32_t *ret_number) {
    char *end;
    if (**list != ' ' && **list != '/')
        return false;
    *ret_number = (uint32_t)strtoul(*list + 1, &end, 10);
    *list = end;
    return true;
}

static bool is_truncation(const struct transaction *whole, const struct step *step) {
    return step->loss.kind == LOSS_TRUNCATE && !step->is_filled &&
           find_step(whole, LOSS_LOCK, step->loss.number) == NULL;
}

/* TRUNCATE often logs only a part of the table's new catalog row. If the transaction has locked just one table, the
 * first empty file is that table's. A second one is its TOAST table's. */
static void name_truncated_file(struct losses *losses, const struct transaction *whole) {
    const struct old_name *table = NULL;
    uint32_t file = UINT32_MAX;
    for (const struct step *step = whole->steps; step != NULL; step = step->next) {
        if (is_truncation(whole, step) && step->loss.number < file)
            file = step->loss.number;
        if (step->loss.kind != LOSS_LOCK)
            continue;
        const struct old_name *locked =
            old_names_find(&losses->names, RELATION_BY_OID, step->loss.database, step->loss.number);
        if (locked == NULL || (locked->is_table && table != NULL))
            return;
        table = locked->is_table ? locked : table;
    }
    if (table != NULL && file != UINT32_MAX &&
        old_names_find(&losses->names, RELATION_BY_FILE, table->key.database, file) == NULL)
        old_names_add_file(&losses->names, table, file);
}

static void add_removals(struct losses *losses, const struct transaction *whole, const struct waldump_record *commit) {
    uint32_t kind, database, oid;
    const char *list = text_after(commit->description, "; dropped stats:");
    while (read_listed(&list, &kind) && read_listed(&list, &database) && read_listed(&list, &oid))
        if (kind == RELATION_STATISTICS && find_step(whole, LOSS_TRUNCATE, oid) == NULL)
            add_loss(losses, (struct loss){LOSS_DROP, database, oid}, commit);
    for (const struct step *step = whole->steps; step != NULL; step = step->next) {
        bool may_be_dropped = !pg_has(losses->names.major, PG_DROPPED_STATISTICS_IN_WAL) &&
                              step->loss.kind == LOSS_LOCK &&
                              find_step(whole, LOSS_TRUNCATE, step->loss.number) == NULL;
        if (may_be_dropped || is_truncation(whole, step))
            add_loss(losses, step->loss, commit);
    }
    name_truncated_file(losses, whole);
}

static int compare_losses(const void *one, const void *other) {
    const struct loss *first = one, *second = other;
    if (first->kind != second->kind)
        return (int)first->kind - (int)second->kind;
    return (first->number > second->number) - (first->number < second->number);
}

static void add_commit(struct losses *losses, const struct transaction *whole, const struct waldump_record *commit) {
    unsigned before = losses->count;
    if (*text_after(commit->description, "; rels:") != '\0')
        add_removals(losses, whole, commit);
    for (const struct step *step = whole->steps; step != NULL; step = step->next)
        if (step->loss.kind == LOSS_DATABASE || step->loss.rows >= losses->rows_min)
            add_loss(losses, step->loss, commit);
    uint32_t last_xid = commit->xid, xid;
    for (const char *list = text_after(commit->description, "; subxacts:"); read_listed(&list, &xid);)
        last_xid = xid;
    for (unsigned i = before; i < losses->count; i++) {
        losses->found[i].first_xid = commit->xid;
        losses->found[i].last_xid = last_xid;
    }
    if (losses->count > before)
        qsort(losses->found + before, losses->count - before, sizeof *losses->found, compare_losses);
}

/* A subtransaction that is rolled back has an abort record of its own, and is not in its parent's list. */
static void end_transaction(struct losses *losses, const struct waldump_record *record) {
    struct transaction whole = {0};
    uint32_t xid = record->xid;
    const char *list = text_after(record->description, "; subxacts:");
    do
        move_steps(losses, xid, &whole);
    while (read_listed(&list, &xid));
    if (!record->is_abort)
        add_commit(losses, &whole, record);
    free_steps(whole.steps);
}

/* ---- records ---- */

static bool parse_step(const struct waldump_record *record, struct loss *loss) {
    const char *text = record->description;
    *loss = (struct loss){LOSS_DELETE, record->database, record->file, .rows = 1};
    if (waldump_record_is(record, "Heap", "DELETE"))
        return true;
    loss->kind = LOSS_UPDATE;
    if (waldump_record_is(record, "Heap", "UPDATE") || waldump_record_is(record, "Heap", "HOT_UPDATE"))
        return true;
    *loss = (struct loss){LOSS_LOCK};
    if (waldump_record_is(record, "Standby", "LOCK"))
        return sscanf(text, "LOCK xid %*u db %u rel %u", &loss->database, &loss->number) == 2;
    loss->kind = LOSS_TRUNCATE;
    if (waldump_record_is(record, "Storage", "CREATE"))
        return sscanf(text, "CREATE base/%u/%u", &loss->database, &loss->number) == 2 ||
               sscanf(text, "CREATE pg_tblspc/%*u/%*[^/]/%u/%u", &loss->database, &loss->number) == 2;
    loss->kind = LOSS_DATABASE;
    return waldump_record_is(record, "Database", "DROP") && sscanf(text, "DROP dir %*u/%u", &loss->database) == 1;
}

/* DROP DATABASE first marks its row of pg_database as invalid, in place and perhaps without a transaction id, and then
 * deletes that row. Other transactions can commit before it does. Older minor versions set no mark. */
static void note_database_drop(struct losses *losses, const struct waldump_record *record) {
    bool is_shared = record->file != 0 && record->database == 0;
    if (is_shared && waldump_record_is(record, "Heap", "INPLACE"))
        losses->before_mark_us = losses->last_us;
    else if (is_shared && waldump_record_is(record, "Heap", "DELETE"))
        losses->before_drop_us = losses->before_mark_us != 0 ? losses->before_mark_us : losses->last_us;
    else if (waldump_record_is(record, "XLOG", "CHECKPOINT"))
        losses->before_mark_us = 0;
}

void losses_take(struct losses *losses, const struct waldump_record *record) {
    struct loss loss;
    note_database_drop(losses, record);
    if (record->xid == 0)
        return;
    if (record->commit_us != 0 || record->is_abort) {
        end_transaction(losses, record);
        losses->last_us = record->is_abort ? losses->last_us : record->commit_us;
    } else if (parse_step(record, &loss)) {
        loss.whole_us = loss.kind == LOSS_DATABASE ? losses->before_drop_us : 0;
        add_step(losses, record->xid, loss);
    } else if (record->file >= FIRST_USER_OID && !str_starts_with(record->manager, "Heap") &&
               !waldump_record_is(record, "XLOG", "FPI_FOR_HINT")) {
        struct step *created = find_step(find_transaction(losses, record->xid), LOSS_TRUNCATE, record->file);
        if (created != NULL)
            created->is_filled = true;
    }
}

static void free_transaction(void *transaction) {
    free_steps(((struct transaction *)transaction)->steps);
    free(transaction);
}

void losses_free(struct losses *losses) {
    tdestroy(losses->open, free_transaction);
    old_names_free(&losses->names);
    free(losses->found);
}
