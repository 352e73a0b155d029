#include "pgctl/watch/recount.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "base/period.h"
#include "base/str.h"
#include "net/row.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/recount.sql.h"
#include "postgres/files/names.h"

#define QUESTION_MS 10000
#define ANALYZE_MS  3600000
#define WATCH_MS    500
#define WORK_MS     200 /* then it rests after the present table */
#define REST_FACTOR 3
#define PASSES_MAX  5

/* PostgreSQL cannot analyze a TOAST table. VACUUM reads only the pages that have changed since the last one. */
#define VACUUM_FORMAT "VACUUM (SKIP_LOCKED, TRUNCATE false) %s"

static void on_rested(uv_timer_t *timer);
static void find_table(struct pgctl *pgctl);

void recount_stop(struct pgctl *pgctl) {
    struct recount *recount = &pgctl->recount;
    uv_timer_stop(&recount->tick);
    session_free(recount->session);
    session_free(recount->watcher);
    recount->session = recount->watcher = NULL;
}

static void rest(struct pgctl *pgctl, uint64_t ms) {
    recount_stop(pgctl);
    uv_timer_start(&pgctl->recount.tick, on_rested, ms, 0);
}

static uint64_t worked_ms(const struct pgctl *pgctl) { return msec_between(pgctl->recount.works_since, time_now()); }

/* The switch of a major upgrade must find no write of ttorch, and its copy has been analyzed. */
static bool must_wait(const struct pgctl *pgctl) {
    return pgctl_is_busy(pgctl) || !pgctl->slots.known || pgctl->slots.wanted.is_upgrading ||
           pgctl->op.writes_nothing || pgctl_server_is_untouched(pgctl) || pgctl->facts.response_ms >= PROBE_LATE_MS ||
           pgctl->facts.room.left < ROOM_FULL_BYTES;
}

/* ---- one table ---- */

static void on_watched(not_used void *user, not_used const PGresult *result, not_used const struct error *error) {}

static void on_watch(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct recount *recount = &pgctl->recount;
    int pid = PQbackendPID(session_connection(recount->session));
    if (recount->watcher == NULL)
        recount->watcher = pgctl_session(pgctl, false);
    if (!session_asking(recount->watcher)) {
        sql_owned char *sql = RECOUNT_GIVE_WAY_SQL(STR_FORMAT("%d", pid), STR_FORMAT("%u", recount->database_oid));
        session_ask(recount->watcher, sql, QUESTION_MS, on_watched, pgctl);
    }
}

static void on_table_done(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    (void)error; /* it can quote a user's data, and PostgreSQL's log has it */
    uv_timer_stop(&pgctl->recount.tick);
    pgctl->recount.has_skipped |= result == NULL;
    if (worked_ms(pgctl) < WORK_MS && !must_wait(pgctl))
        find_table(pgctl);
    else
        rest(pgctl, REST_FACTOR * worked_ms(pgctl));
}

static void on_analyzed(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    const char *toast = result != NULL ? row_text(result, 0, "toast") : "";
    pgctl->recount.has_skipped |= result != NULL && row_bool(result, 0, "has_skipped");
    if (toast[0] != '\0') {
        sql_owned char *sql = sql_format(VACUUM_FORMAT, toast);
        session_ask(pgctl->recount.session, sql, ANALYZE_MS, on_table_done, pgctl);
    } else
        on_table_done(pgctl, result, error);
}

static void on_table_found(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    struct recount *recount = &pgctl->recount;
    if (result == NULL || PQntuples(result) == 0) {
        recount->has_skipped |= result == NULL;
        recount->database[0] = '\0';
        rest(pgctl, REST_FACTOR * worked_ms(pgctl));
        return;
    }
    recount->table_oid = (uint32_t)row_number(result, 0, "oid");
    sql_owned char *sql = RECOUNT_ANALYZE_SQL(STR_FORMAT("%u", recount->table_oid));
    session_ask(recount->session, sql, ANALYZE_MS, on_analyzed, pgctl);
    uv_timer_start(&recount->tick, on_watch, WATCH_MS, WATCH_MS);
}

static void find_table(struct pgctl *pgctl) {
    struct recount *recount = &pgctl->recount;
    sql_owned char *sql =
        RECOUNT_NEXT_TABLE_SQL(STR_FORMAT("%u", recount->table_oid), STR_FORMAT("%" PRId64, recount->promoted_s));
    session_ask(recount->session, sql, QUESTION_MS, on_table_found, pgctl);
}

/* ---- one database after the other ---- */

static void begin_pass(struct pgctl *pgctl) {
    struct recount *recount = &pgctl->recount;
    recount->database[0] = '\0';
    recount->database_oid = 0;
    recount->has_skipped = false;
    rest(pgctl, (uint64_t)period_ms(PERIOD_RECOUNT) << (2 * recount->passes++));
}

static void on_database_found(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    struct recount *recount = &pgctl->recount;
    if (result != NULL && PQntuples(result) > 0) {
        recount->database_oid = (uint32_t)row_number(result, 0, "oid");
        recount->table_oid = 0;
        STR_SET(recount->database, "%s", row_text(result, 0, "name"));
        rest(pgctl, 0);
    } else if (result != NULL && !recount->has_skipped) {
        recount_stop(pgctl);
    } else if (recount->passes < PASSES_MAX) {
        begin_pass(pgctl);
    } else {
        pgctl_notice(pgctl, "could not analyze all tables for autovacuum; run \"vacuumdb --all --analyze-only\"");
        recount_stop(pgctl);
    }
}

static void on_rested(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct recount *recount = &pgctl->recount;
    bool has_database = recount->database[0] != '\0';
    recount->works_since = time_now();
    recount->session = must_wait(pgctl) ? NULL : pgctl_session_in(pgctl, has_database ? recount->database : NULL);
    if (recount->session == NULL)
        rest(pgctl, period_ms(PERIOD_RECOUNT));
    else if (has_database)
        find_table(pgctl);
    else {
        sql_owned char *sql = RECOUNT_NEXT_DATABASE_SQL(STR_FORMAT("%u", recount->database_oid));
        session_ask(recount->session, sql, QUESTION_MS, on_database_found, pgctl);
    }
}

/* A promotion writes the history file of its timeline. */
void recount_begin(struct pgctl *pgctl) {
    struct stat history;
    if (stat(STR_FORMAT("%s/pg_wal/" PG_HISTORY_FORMAT, pgctl->config->postgresql.data_directory,
                        pgctl->facts.position.timeline),
             &history) != 0)
        return;
    pgctl->recount.promoted_s = history.st_mtime;
    pgctl->recount.passes = 0;
    begin_pass(pgctl);
}

void recount_open(struct pgctl *pgctl) { pgctl_init_timer(pgctl, &pgctl->recount.tick); }

void recount_close(struct pgctl *pgctl) {
    recount_stop(pgctl);
    uv_close((uv_handle_t *)&pgctl->recount.tick, NULL);
}
