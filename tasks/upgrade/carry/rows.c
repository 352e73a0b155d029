/* Equal rows at any two moments show that a table is right, but only an exact moment shows that it is wrong. So small
 * tables are first read without a lock, many at a time. The others, and those that seem to differ, get a moment of
 * their own. */
#include "tasks/upgrade/carry/rows.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/str.h"
#include "base/time.h"
#include "tasks/upgrade/carry/pairs.h"
#include "tasks/upgrade/carry/rows.sql.h"
#include "tasks/upgrade/link/subscription.h"

#define SMALL_PAGES     512  /* to read such a table twice costs little */
#define MOMENT_PAGES    8192 /* of small tables; an old snapshot slows the updates of busy rows down */
#define WAIT_FIRST_MS   5    /* for a table's writers, and again for the side; new writers wait meanwhile */
#define WAIT_MAX_MS     640  /* less than deadlock_timeout */
#define TRIES_PER_WAIT  8    /* before the wait doubles */
#define PAUSE_PER_WAIT  5    /* clients have the table for so many waits between two tries */
#define PATIENCE        msec(60000)
#define REPORT_INTERVAL msec(500)

/* ---- digests ---- */

#define PART_PAGES 128

/* Begins the transaction that digest_compare needs, but takes no snapshot yet. The savepoint can release its locks. */
#define DIGEST_BEGIN_SQL \
    "BEGIN ISOLATION LEVEL REPEATABLE READ; " DIGEST_SAME_OUTPUT_SQL "; " DIGEST_PLAN_SQL "; SAVEPOINT unlocked"

struct sum {
    uint64_t rows, hash, pages;
    bool is_rewritten;
};

/* The table cannot have had more pages when the snapshot was taken, than it has when its first part is read. */
static void add_part(struct sum *sum, const PGresult *part, bool is_first) {
    sum->rows += row_number(part, 0, "count");
    sum->hash += row_number(part, 0, "hash");
    sum->pages = is_first ? row_number(part, 0, "pages") : sum->pages;
    sum->is_rewritten |= !row_bool(part, 0, "is_same_file");
}

static status add_parts(const struct digest *digest, const struct database *database, const char *sql, struct sum *live,
                        struct sum *side, struct error *error) {
    for (uint64_t page = 0; page == 0 || page < live->pages || page < side->pages; page += PART_PAGES) {
        char from[32], to[32];
        auto_answers struct answers answers = {0};
        STR_SET(from, "(%" PRIu64 ",0)", page);
        STR_SET(to, "(%" PRIu64 ",0)", page + PART_PAGES);
        if (answers_ask(&answers, database, sql, DB_PARAMETERS(digest->name, from, to), error) != OK)
            return FAILED;
        add_part(live, answers.live, page == 0);
        add_part(side, answers.side, page == 0);
        if (both_run(database, "ROLLBACK TO unlocked", error) != OK)
            return FAILED;
        if (live->is_rewritten || side->is_rewritten)
            return OK;
        if (digest->has_read != NULL && page < live->pages)
            digest->has_read(digest->user, live->pages - page < PART_PAGES ? live->pages - page : PART_PAGES);
    }
    return OK;
}

/* It locks the table only for one part at a time, so a client's TRUNCATE never waits for long. */
static status digest_compare(struct digest *digest, const struct database *database, struct error *error) {
    struct sum live = {0}, side = {0};
    auto_clear PGresult *columns = db_ask(database->live, DIGEST_COLUMNS_SQL, DB_PARAMETERS(digest->name), error);
    if (columns == NULL)
        return FAILED;
    sql_owned char *sql = DIGEST_PART_SQL(row_text(columns, 0, ONLY_COLUMN), digest->name);
    status result = add_parts(digest, database, sql, &live, &side, error);
    digest->live_rows = live.rows;
    digest->side_rows = side.rows;
    digest->verdict = live.is_rewritten || side.is_rewritten             ? DIGEST_REWRITTEN
                      : live.rows == side.rows && live.hash == side.hash ? DIGEST_SAME
                                                                         : DIGEST_DIFFERENT;
    return result;
}

status digest_compare_now(struct digest *digest, const struct database *database, struct error *error) {
    status result =
        both_run(database, DIGEST_BEGIN_SQL, error) == OK ? digest_compare(digest, database, error) : FAILED;
    both_roll_back(database);
    return result;
}

status digest_refuse(struct task *task, const struct database *database, const struct digest *digest,
                     struct error *error) {
    if (digest->live_rows == digest->side_rows)
        (void)error_set(error, "database %s: table %s has other values in PostgreSQL %u", database->name,
                        NAMES_PLAIN(digest->name), task->side.major);
    else
        (void)error_set(error, "database %s: table %s has %" PRIu64 " row%s, but %" PRIu64 " in PostgreSQL %u",
                        database->name, NAMES_PLAIN(digest->name), digest->live_rows, plural(digest->live_rows),
                        digest->side_rows, task->side.major);
    (void)error_hint(error, "Run \"ttorch upgrade %s\" again. If the table still differs, %s.",
                     task->order.is_switched ? "back" : "switch",
                     task->order.is_switched ? "see \"Failures\" in UPGRADE.md"
                                             : "run \"ttorch upgrade finish\", and use --in-place");
    return task->order.task == TASK_COMPARE ? task_break(task) : FAILED;
}

/* ---- the tables ---- */

#define TAKE_SNAPSHOT_SQL DIGEST_BEGIN_SQL "; SELECT"

struct table {
    const char *name;
    uint64_t pages;
    bool is_same;
};

struct progress {
    struct task *task;
    const char *database, *table;
    uint64_t all, done; /* in pages; each table counts one more */
    uint64_t read;      /* of this table */
    nsec told_at;
    unsigned wait_ms; /* with which the last table was read */
};

/* Gives the two sessions of a database snapshots of the same moment for one table, while clients write. It locks the
 * table against writes, waits until the side has all commits so far, takes both snapshots, and unlocks. It tries that
 * only when the side lacks little, and gives up at a deadline, so clients wait only briefly. */

struct moment {
    struct task *task;
    struct database *database; /* its sessions get the snapshots */
    PGconn *locker;            /* one more session on the live server */
};

/* If this process hangs with the lock, PostgreSQL ends its session. */
static status lock_table(PGconn *live, const char *table, unsigned wait_ms, bool *ret_is_locked, struct error *error) {
    sql_owned char *sql = ROWS_LOCK_SQL(STR_FORMAT("%u", wait_ms), table);
    auto_clear PGresult *result = db_try(live, sql);
    const char *state = db_state(result);
    const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
    *ret_is_locked = PQresultStatus(result) == PGRES_COMMAND_OK;
    /* A timeout that comes just as the lock is granted can appear as a cancel request. */
    return *ret_is_locked || STR_IS_ONE_OF(state, "55P03", "57014")
               ? OK
               : error_set(error, "database %s: could not lock %s: %s", PQdb(live), NAMES_PLAIN(table),
                           text != NULL ? text : "the connection was lost");
}

static status await_briefly(struct moment *moment, uint64_t mark, unsigned wait_ms, bool *ret_has_come,
                            struct error *error) {
    for (nsec deadline = time_now() + msec(wait_ms);; task_wait(moment->task, 1)) {
        uint64_t received;
        bool is_late = time_now() > deadline;
        if (db_ask_number(moment->database->side, ROWS_RECEIVED_SQL, NULL, &received, error) != OK)
            return FAILED;
        *ret_has_come = received >= mark;
        if (*ret_has_come || is_late)
            return OK;
    }
}

/* Tells whether the side has needed at most `wait_ms`. */
static status catch_up(struct moment *moment, unsigned wait_ms, bool *ret_was_quick, struct error *error) {
    uint64_t mark;
    if (link_mark_set(moment->database, &mark, error) != OK ||
        await_briefly(moment, mark, wait_ms, ret_was_quick, error) != OK)
        return FAILED;
    return *ret_was_quick ? OK : link_mark_await(moment->task, moment->database, mark, error);
}

/* Leaves both sessions in a transaction for digest_compare. The side's snapshot has all commits before this call, but
 * the moments are only close. */
static status moment_take_close(struct moment *moment, struct error *error) {
    bool was_quick;
    return catch_up(moment, 0, &was_quick, error) == OK ? both_run(moment->database, TAKE_SNAPSHOT_SQL, error) : FAILED;
}

static status take_under_lock(struct moment *moment, const char *table, unsigned wait_ms, bool *ret_is_taken,
                              struct error *error) {
    uint64_t mark;
    if (lock_table(moment->locker, table, wait_ms, ret_is_taken, error) != OK)
        return FAILED;
    if (*ret_is_taken && (link_mark_set(moment->database, &mark, error) != OK ||
                          await_briefly(moment, mark, wait_ms, ret_is_taken, error) != OK))
        return FAILED;
    return *ret_is_taken ? both_run(moment->database, TAKE_SNAPSHOT_SQL, error) : OK;
}

/* The same with an exact moment for `table`. It is not taken if the table's writers, or the side, need longer than
 * `wait_ms`. */
static status moment_take_exact(struct moment *moment, const char *table, unsigned wait_ms, bool *ret_is_taken,
                                struct error *error) {
    if (catch_up(moment, wait_ms, ret_is_taken, error) != OK)
        return FAILED;
    if (!*ret_is_taken)
        return OK;
    status result = take_under_lock(moment, table, wait_ms, ret_is_taken, error);
    /* If that session has ended meanwhile, its lock may have gone too early. */
    return db_run(moment->locker, "ROLLBACK", result == OK ? error : NULL) == OK ? result : FAILED;
}

static void tell(void *user, uint64_t pages) {
    struct progress *progress = user;
    progress->read += pages;
    if (progress->told_at != 0 && time_now() < progress->told_at + REPORT_INTERVAL)
        return;
    progress->told_at = time_now();
    uint64_t percent = 100 * (progress->done + progress->read) / (progress->all + 1);
    task_step(progress->task, "comparing rows: %" PRIu64 " %%, at %s in database %s", percent < 99 ? percent : 99,
              NAMES_PLAIN(progress->table), progress->database);
}

static status read_table(struct moment *moment, struct table *table, struct progress *progress,
                         struct digest *ret_digest, struct error *error) {
    *ret_digest = (struct digest){.name = table->name, .has_read = tell, .user = progress};
    progress->table = table->name;
    progress->read = 0;
    tell(progress, 0);
    if (digest_compare(ret_digest, moment->database, error) != OK)
        return FAILED;
    table->is_same = ret_digest->verdict == DIGEST_SAME;
    progress->done += table->is_same ? table->pages + 1 : 0;
    return OK;
}

static status compare_small(struct moment *moment, struct table *tables, unsigned count, struct progress *progress,
                            struct error *error) {
    uint64_t pages = MOMENT_PAGES;
    for (struct table *table = tables; table < tables + count; table++) {
        struct digest digest;
        if (table->pages > SMALL_PAGES)
            continue;
        if (pages >= MOMENT_PAGES) {
            both_roll_back(moment->database);
            pages = 0;
            if (moment_take_close(moment, error) != OK)
                return FAILED;
        }
        if (read_table(moment, table, progress, &digest, error) != OK)
            return FAILED;
        pages += table->pages + 8;
    }
    both_roll_back(moment->database);
    return OK;
}

/* A `wait_ms` of 0 takes no lock. */
static status try_table(struct moment *moment, struct table *table, unsigned wait_ms, struct progress *progress,
                        struct error *error) {
    struct digest digest;
    bool is_taken = true;
    if ((wait_ms > 0 ? moment_take_exact(moment, table->name, wait_ms, &is_taken, error)
                     : moment_take_close(moment, error)) != OK)
        return FAILED;
    if (!is_taken)
        return OK;
    status result = read_table(moment, table, progress, &digest, error);
    both_roll_back(moment->database);
    bool is_wrong = result == OK && wait_ms > 0 && digest.verdict == DIGEST_DIFFERENT;
    return is_wrong ? digest_refuse(moment->task, moment->database, &digest, error) : result;
}

/* A table that a long transaction or a VACUUM holds can still be quiet enough to need no lock. A large one gets one
 * such try. */
static status compare_alone(struct moment *moment, struct table *table, struct progress *progress,
                            struct error *error) {
    unsigned wait_ms = progress->wait_ms > WAIT_FIRST_MS ? progress->wait_ms / 2 : WAIT_FIRST_MS, tries = 0;
    bool has_tried_unlocked = false;
    for (nsec waited = 0; waited < PATIENCE;) {
        uint64_t blockers;
        if (db_ask_number(moment->locker, ROWS_BLOCKERS_SQL, DB_PARAMETERS(table->name), &blockers, error) != OK)
            return FAILED;
        bool is_blocked = blockers > 0;
        if ((!is_blocked || !has_tried_unlocked) &&
            try_table(moment, table, is_blocked ? 0 : wait_ms, progress, error) != OK)
            return FAILED;
        progress->wait_ms = wait_ms;
        if (table->is_same)
            return OK;
        has_tried_unlocked |= is_blocked && table->pages > SMALL_PAGES;
        if (!is_blocked && ++tries % TRIES_PER_WAIT == 0 && wait_ms < WAIT_MAX_MS)
            wait_ms *= 2;
        if (is_blocked || tries >= TRIES_PER_WAIT)
            task_step(moment->task, "waiting for a quiet moment of %s in database %s", NAMES_PLAIN(table->name),
                      progress->database);
        unsigned pause_ms = is_blocked ? 250 : wait_ms * PAUSE_PER_WAIT;
        task_wait(moment->task, pause_ms);
        waited += msec(pause_ms);
    }
    return error_set_hint(error, "Try again with shorter transactions, or less load.",
                          "database %s: table %s is too busy to compare", moment->database->name,
                          NAMES_PLAIN(table->name));
}

static status compare_tables(struct moment *moment, const struct answers *answers, struct progress *progress,
                             struct error *error) {
    auto_pairs struct pairs pairs = pairs_make(answers);
    auto_free struct table *tables = memory_zeroed(pairs.count * sizeof *tables);
    unsigned count = 0;
    EACH_PAIR(pair, pairs) {
        if (pair->live != ABSENT && pair->side != ABSENT)
            tables[count++] =
                (struct table){.name = pair->key, .pages = row_number(answers->live, pair->live, "pages")};
    }
    moment->locker = count > 0 ? db_connect(&moment->task->live, moment->database->name, error) : NULL;
    status result =
        count == 0 || moment->locker != NULL ? compare_small(moment, tables, count, progress, error) : FAILED;
    for (unsigned i = 0; result == OK && i < count; i++)
        result = tables[i].is_same ? OK : compare_alone(moment, &tables[i], progress, error);
    both_roll_back(moment->database);
    PQfinish(moment->locker);
    return result;
}

status rows_compare(struct task *task, struct databases *databases, struct error *error) {
    struct progress progress = {.task = task};
    auto_free struct answers *tables = memory_zeroed(databases->count * sizeof *tables);
    status result = OK;
    for (unsigned i = 0; result == OK && i < databases->count; i++) {
        result = answers_ask_names(&tables[i], &databases->list[i], ROWS_TABLES_SQL, error);
        for (int row = 0; result == OK && row < PQntuples(tables[i].live); row++)
            progress.all += row_number(tables[i].live, row, "pages") + 1;
    }
    for (unsigned i = 0; i < databases->count; i++) {
        struct moment moment = {.task = task, .database = &databases->list[i]};
        progress.database = moment.database->name;
        if (result == OK)
            result = compare_tables(&moment, &tables[i], &progress, error);
        answers_clear(&tables[i]);
    }
    return result;
}
