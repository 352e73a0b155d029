/* A round reads the slots, makes a list of the statements that are needed, and runs them one after the other. What
 * fails is tried again in the next round. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/period.h"
#include "base/point.h"
#include "base/str.h"
#include "net/row.h"
#include "net/sql.h"
#include "pgctl/settings/password.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/slot_files.h"
#include "pgctl/subscribers/slot_list.h"
#include "pgctl/watch/files.h"
#include "pgctl/watch/oldest_wal.h"
#include "pgctl/watch/rehearse_reach.h"
#include "pgctl/watch/slots.sql.h"
#include "pgctl/watch/strangers.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"

#define RETRY_MS      1000 /* after a round in which something failed */
#define STATEMENT_MS  10000
#define CHECKPOINT_MS 3600000
#define OPENING_MS    600 /* the first commits of a new primary would wait behind the writes of its checkpoint */

#define CHECK_MS 5000

static void on_checked(void *user, const struct child_result *result) {
    struct pgctl *pgctl = user;
    struct facts *facts = &pgctl->facts;
    struct error error = {""};
    char found[64] = "";
    bool answers = child_succeeded(result, &error) == OK && sscanf(result->output, "%63s", found) == 1;
    facts->is_reached = answers && strcmp(found, pgctl->config->member) == 0;
    if (answers)
        (void)error_set(&error, "the PostgreSQL there belongs to %s", found);
    snprintf(facts->not_reached, sizeof facts->not_reached,
             "its settings file names %.45s:%u, but it cannot be reached there: %.75s",
             pgctl->config->members[pgctl->config->self].postgres_host, pgctl->config->postgresql.port, error.text);
    pgctl_look_soon(pgctl);
}

/* When the configuration files say that this host has another address, its PostgreSQL must be reached there before the
 * replicated state, and with it all clients and members, follow them: by a session that sees this member's name.
 *
 * Sets facts.is_reached once it is known, or facts.not_reached. In a child, as libpq resolves names by blocking. */
static void address_check(struct pgctl *pgctl) {
    char program[PATH_MAX], conninfo[1024];
    struct upstream ours = {.port = pgctl->config->postgresql.port, .tls = pgctl->config->replication.tls};
    struct error error;
    if (pgctl->address_checker != NULL || !pgctl->probe.answered)
        return;
    snprintf(ours.host, sizeof ours.host, "%s", pgctl->config->members[pgctl->config->self].postgres_host);
    pgconf_conninfo(conninfo, sizeof conninfo, pgctl->config, pgctl->pgpass_path, &ours, NULL, NULL);
    str_append(conninfo, sizeof conninfo, " replication=true");
    const char *const argv[] = {pgctl_program(pgctl, "psql", program),
                                "-XAtq",
                                "--no-password",
                                "-d",
                                conninfo,
                                "-c",
                                "SHOW cluster_name",
                                NULL};
    struct child_config config = {.argv = argv,
                                  .variable = sql_program_variable(argv[0]),
                                  .deadline_ms = CHECK_MS,
                                  .ended = on_checked,
                                  .user = pgctl};
    if (child_spawn(&pgctl->address_checker, pgctl->loop, &config, &error) == FAILED)
        pgctl_notice(pgctl, "address: %s", error.text);
}

static void round_begin(struct pgctl *pgctl);
static void statement_next(struct pgctl *pgctl);

/* ---- slots ---- */

/* A dead connection keeps the member's slot until wal_sender_timeout, and PostgreSQL refuses the member for so long.
 * Only an old WAL sender is ended: a new one may serve the member, which had none yet when it last spoke of itself. */
static void end_old_sender(struct pgctl *pgctl, const char *pid, const char *member) {
    pgctl_notice(pgctl, "ended the WAL sender %s: %s is no longer connected to it", pid, member);
    statements_add(&pgctl->slots.statements, "SELECT pg_terminate_backend(%s)", pid);
}

/* A member that has gone to a relay leaves its feedback in the slot, and only a new slot has none. That one keeps WAL
 * from the last checkpoint on. So it takes the old one's place only if the member has the WAL before that. */
static void renew_slot(struct slots_keeper *keeper, const char *name, uint64_t received) {
    char lsn[LSN_TEXT_MAX];
    statements_take(&keeper->statements, SLOTS_RENEW_SQL(lsn_text(received, lsn), name));
}

static void want_slot(struct pgctl *pgctl, const PGresult *found, const struct slot *wanted) {
    struct slots_keeper *keeper = &pgctl->slots;
    char name[SLOT_NAME_MAX], lsn[LSN_TEXT_MAX];
    slot_name(name, wanted->member);
    int row = found_row(found, name);
    bool lost = row >= 0 && row_bool(found, row, "lost");
    if (lost)
        statements_add(&keeper->statements, "SELECT pg_drop_replication_slot('%s')", name);
    if (row < 0 || lost) {
        keeper->withholds |= wanted->withheld;
        if (!wanted->withheld)
            statements_add(&keeper->statements, "SELECT pg_create_physical_replication_slot('%s', true)", name);
        return;
    }
    bool active = row_bool(found, row, "active");
    /* A former primary still has the slots of its standbys, with the oldest row that their queries had needed. As a
     * standby it would pass that on to the new primary (hot_standby_feedback), for ever. A new slot holds no rows. */
    bool holds_rows = row_bool(found, row, "holds_rows");
    if (holds_rows && !row_is_null(found, row, "restartpoint") && wanted->lsn != 0) {
        statements_take(&keeper->statements, SLOTS_RECREATE_SQL(name));
        return;
    }
    uint64_t restart_lsn = row_number(found, row, "restart_lsn"), needed = wanted->lsn;
    if (!row_is_null(found, row, "restartpoint")) {
        uint64_t restartpoint = row_number(found, row, "restartpoint");
        needed = restartpoint < needed ? restartpoint : needed;
    }
    /* With idle_replication_slot_timeout a member that is off for long would lose its slot, and have to be cloned. What
     * is advanced counts as used, also if it stays where it is. */
    bool expires = row_bool(found, row, "expires");
    if (expires && needed < restart_lsn)
        needed = restart_lsn;
    if (!active && (restart_lsn < needed || expires)) /* its member may have come meanwhile */
        statements_take(&keeper->statements, SLOTS_ADVANCE_UNUSED_SQL(name, lsn_text(needed, lsn)));
    if (holds_rows && wanted->is_relayed && wanted->received != 0)
        renew_slot(keeper, name, wanted->received);
    if (wanted->abandoned && !row_is_null(found, row, "old_sender"))
        end_old_sender(pgctl, row_text(found, row, "old_sender"), wanted->member);
}

static bool is_peers(const struct slots *slots, const char *slot) {
    char name[SLOT_NAME_MAX];
    for (unsigned i = 0; i < slots->count; i++) {
        slot_name(name, slots->list[i].member);
        if (strcmp(name, slot) == 0)
            return true;
    }
    return false;
}

/* Keeps the WAL that the primary has yet to archive: if it dies, whoever is promoted archives that. */
static void want_archive_slot(struct pgctl *pgctl, const PGresult *found) {
    struct slots_keeper *keeper = &pgctl->slots;
    const struct slots *wanted = &keeper->wanted;
    char lsn[LSN_TEXT_MAX];
    int row = found_row(found, ARCHIVE_SLOT);
    bool lost = row >= 0 && row_bool(found, row, "lost");
    if (row >= 0 && (lost || wanted->archives_nothing))
        statements_add(&keeper->statements, "SELECT pg_drop_replication_slot('" ARCHIVE_SLOT "')");
    if (wanted->archived.lsn == 0 || wanted->archives_nothing)
        return;
    if (row < 0 || lost) {
        statements_add(&keeper->statements, "SELECT pg_create_physical_replication_slot('" ARCHIVE_SLOT "', true)");
        return;
    }
    uint64_t restart_lsn = row_number(found, row, "restart_lsn");
    bool expires = row_bool(found, row, "expires");
    uint64_t needed = wanted->archived.lsn;
    if (!pgctl_is_primary(pgctl) && pgctl->space.wal_is_very_short && row_number(found, 0, "redo") > needed)
        needed = row_number(found, 0, "redo"); /* the primary still has that WAL, and may have more room */
    if (restart_lsn < needed || expires)
        statements_add(&keeper->statements, "SELECT pg_replication_slot_advance('" ARCHIVE_SLOT "', '%s')",
                       lsn_text(restart_lsn > needed ? restart_lsn : needed, lsn));
}

/* The tasks of an upgrade drop its slots before they remove its side. */
static bool is_of_upgrade(const struct pgctl *pgctl, const char *slot) {
    return str_starts_with(slot, SLOTS_OF_UPGRADE) && (pgctl->slots.wanted.is_upgrading || pgctl->facts.has_side);
}

/* The durable write reads this, too. But an idle primary makes no such write, and its checkpoints still remove WAL. */
static void note_oldest_wal(struct pgctl *pgctl, const PGresult *found) {
    uint64_t oldest = PQntuples(found) > 0 ? result_oldest_lsn(found) : 0;
    if (pgctl_is_primary(pgctl) && pgctl->facts.durable_seen && oldest > pgctl->facts.oldest_lsn)
        pgctl->facts.oldest_lsn = oldest;
}

static void want_slots(struct pgctl *pgctl, const PGresult *found) {
    struct slots_keeper *keeper = &pgctl->slots;
    note_oldest_wal(pgctl, found);
    want_archive_slot(pgctl, found);
    for (int row = 0; row < PQntuples(found); row++)
        if (!is_peers(&keeper->wanted, row_text(found, row, "name")) &&
            !is_of_upgrade(pgctl, row_text(found, row, "name")) &&
            strcmp(row_text(found, row, "name"), ARCHIVE_SLOT) != 0 && !row_bool(found, row, "active"))
            statements_add(&keeper->statements, "SELECT pg_drop_replication_slot('%s')", row_text(found, row, "name"));
    keeper->withholds = false;
    keeper->frees_wal = held_wal_judge(&pgctl->space, found);
    held_rows_judge(&pgctl->space, found);
    for (unsigned i = 0; i < keeper->wanted.count; i++) {
        if (held_wal_is_given_up(&pgctl->space, &keeper->wanted.list[i]))
            keeper->withholds = true;
        else
            want_slot(pgctl, found, &keeper->wanted.list[i]);
    }
}

/* ---- the login of the standbys: made anew after each promotion, as its password may have changed, and whenever
 * somebody has changed the role since. Connections that are there go on, so nobody would notice before a failover. ----
 */

/* What pg_rewind calls in its source. Each database has its own rights to functions: they are gone with the database,
 * and those of template1 do not count in another one. */
#define REWIND_FUNCTIONS                                                                          \
    "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), " \
    "pg_read_binary_file(text, bigint, bigint, boolean)"

static void want_login(struct pgctl *pgctl) {
    struct slots_keeper *keeper = &pgctl->slots;
    PGconn *connection = session_connection(keeper->session);
    char password[PASSWORD_MAX];
    struct error error;
    if (password_read(password, pgctl->config, &error) == FAILED) {
        pgctl_notice(pgctl, "could not create the replication role: %s", error.text);
        return;
    }
    const char *user = pgctl->config->replication.user;
    auto_free char *verifier = password_verifier(connection, password, pgctl->config);
    char *name = PQescapeIdentifier(connection, user, strlen(user));
    char *literal = PQescapeLiteral(connection, user, strlen(user));
    explicit_bzero(password, sizeof password);
    if (verifier != NULL && name != NULL && literal != NULL) {
        statements_take(&keeper->statements, SLOTS_CREATE_ROLE_SQL(literal, name));
        statements_take(&keeper->statements, /* The event triggers of an upgrade reject DDL in other sessions. */
                        SLOTS_GRANT_REWIND_SQL(name));
        statements_add(&keeper->statements,
                       "SET LOCAL lock_timeout = '2s'; GRANT pg_read_all_settings TO %s", /* see differences.c */
                       name);
        statements_add(
            &keeper->statements, /* ttorchd sees what it needs, should somebody take SUPERUSER from its role */
            "SET LOCAL lock_timeout = '2s'; GRANT pg_monitor TO current_user");
        statements_take(&keeper->statements, /* pg_rewind and clones come to one of these databases */
                        SLOTS_GRANT_CONNECT_SQL(literal));
        statements_take(&keeper->statements, SLOTS_UNBLOCK_ROLE_SQL(literal));
        statements_add(&keeper->statements, /* pg_stat_activity would show the verifier */
                       "SET track_activities = off; SET lock_timeout = '2s'");
        statements_take(&keeper->statements, /* last: whoever can log in has the rights */
                        SLOTS_ALLOW_LOGIN_SQL(name, verifier));
        statements_add(&keeper->statements, "RESET track_activities; RESET lock_timeout");
        snprintf(keeper->verifier, sizeof keeper->verifier, "%s", verifier);
    }
    PQfreemem(name);
    PQfreemem(literal);
    keeper->login_made = true;
    keeper->login_spare = session_uses_spare_database(keeper->session);
}

/* Asks for the verifier of its password, if the role is otherwise as it was made. Others can read the text of a query.
 */
static void ask_login(struct pgctl *pgctl, session_answered *answered) {
    struct slots_keeper *keeper = &pgctl->slots;
    const char *user = pgctl->config->replication.user;
    char *literal = PQescapeLiteral(session_connection(keeper->session), user, strlen(user));
    sql_owned char *sql = SLOTS_VERIFIER_SQL(literal != NULL ? literal : "''");
    PQfreemem(literal);
    session_ask(keeper->session, sql, STATEMENT_MS, answered, pgctl);
}

/* ---- a round ---- */

static void tick(uv_timer_t *timer) { round_begin(timer->data); }

static void round_end(struct pgctl *pgctl, bool failed) {
    struct slots_keeper *keeper = &pgctl->slots;
    statements_forget(&keeper->statements);
    if (failed)
        keeper->login_made = false;
    if (keeper->ends_strangers && !failed)
        keeper->strangers_end_at = 0;
    keeper->ends_strangers = false;
    point_reach("slots", "end");
    uv_timer_start(&keeper->tick, tick,
                   keeper->again ? 0
                   : failed || subscribers_wait(&pgctl->subscribers) || keeper->strangers_end_at != 0
                       ? RETRY_MS
                       : period_ms(PERIOD_SLOTS),
                   0);
    keeper->again = false;
}

static void checkpointed(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    if (result == NULL)
        pgctl->slots.checkpointed = false;
    round_end(pgctl, result == NULL || pgctl->slots.failed);
}

/* pgBackRest needs a new primary's first checkpoint, and so does pg_rewind up to PostgreSQL 15. It is the last step of
 * a round, because standbys wait for the login and the slots. */
static void end_with_checkpoint(struct pgctl *pgctl) {
    struct slots_keeper *keeper = &pgctl->slots;
    if (!keeper->frees_wal && (!pgctl_is_primary(pgctl) || keeper->checkpointed || keeper->failed)) {
        round_end(pgctl, keeper->failed);
        return;
    }
    uint64_t primary_ms = pgctl->probe.was_primary ? msec_between(pgctl->probe.promoted_at, time_now()) : 0;
    if (!keeper->frees_wal && primary_ms < OPENING_MS) {
        bool again = keeper->again;
        round_end(pgctl, false);
        uv_timer_start(&keeper->tick, tick, again ? 0 : OPENING_MS - primary_ms, 0);
        return;
    }
    keeper->checkpointed = pgctl_is_primary(pgctl); /* whoever needs a later checkpoint clears this before the answer */
    session_ask(keeper->session, "CHECKPOINT", CHECKPOINT_MS, checkpointed, pgctl);
}

/* Each parameter is told once, however often PostgreSQL is asked. */
static void restart_wanted(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    char *names = pgctl->slots.restart_for, told[sizeof pgctl->slots.restart_for];
    size_t size = sizeof pgctl->slots.restart_for;
    bool lowers = false, wanted = false;
    snprintf(told, sizeof told, "%s", names);
    if (result != NULL)
        names[0] = '\0';
    for (int row = 0; result != NULL && row < PQntuples(result); row++) {
        const char *name = row_text(result, row, "name");
        if (strstr(pgctl->fallback.names, name) != NULL)
            continue; /* it would not start with the new value: see fallback.h */
        wanted = true;
        lowers = lowers || row_bool(result, row, "lowers");
        if (strstr(told, name) == NULL)
            pgctl_notice(pgctl, "parameter %s waits for a restart of PostgreSQL", name);
        if (strlen(names) + strlen(name) + 3 < size)
            str_append(names, size, "%s%s", names[0] != '\0' ? ", " : "", name);
    }
    if (result != NULL) {
        pgctl->facts.restart_unchecked = pgctl->slots.has_new_files;
        pgctl->facts.restart_checked_for = pgctl->slots.asked_for;
        pgctl->slots.restart_known_at = pgctl->slots.restart_asked_at;
        pgctl->facts.pending_restart = wanted;
        pgctl->facts.restart_lowers = lowers;
    } else {
        pgctl->slots.check_restart = true;
    }
    end_with_checkpoint(pgctl);
}

/* That a server of an older release does not listen in ttorch's own directory is no reason to restart it. Nor is a
 * line that was removed again: PostgreSQL does not clear pending_restart then. Nor is a value that it has chosen
 * itself. The wal_level of an upgrade also outranks ALTER SYSTEM, which PostgreSQL cannot know. */
static void ask_restart(struct pgctl *pgctl) {
    PGconn *connection = session_connection(pgctl->slots.session);
    const char *directory = pgctl->config->postgresql.socket_directory;
    const char *keeps_logical = pgctl->keeps_logical ? "true" : "false";
    bool decodes_on_demand = pg_has(pgctl->version->major, PG_DECODING_ON_DEMAND) && pgctl->pgconf.copies != COPY_NONE;
    char *literal = PQescapeLiteral(connection, directory, strlen(directory));
    sql_owned char *sql = SLOTS_PENDING_RESTART_SQL(
        minimum_name(0), minimum_name(1), minimum_name(2), minimum_name(3), minimum_name(4), keeps_logical,
        decodes_on_demand ? "true" : "false", literal != NULL ? literal : "''");
    PQfreemem(literal);
    pgctl->slots.check_restart = pgctl->slots.recheck_restart; /* a reload before the answer sets it, too */
    pgctl->slots.recheck_restart = false;
    pgctl->slots.has_new_files = pgctl->files_due;
    pgctl->slots.restart_asked_at = time_now();
    pgctl->slots.asked_for = pgctl->slots.written_for;
    session_ask(pgctl->slots.session, sql, STATEMENT_MS, restart_wanted, pgctl);
}

static void statements_ended(struct pgctl *pgctl) {
    if (pgctl->slots.check_restart)
        ask_restart(pgctl);
    else
        end_with_checkpoint(pgctl);
}

/* Commits that wait for no standby, for `ttorch status`. */
static void unwaited_read(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    if (result != NULL)
        unwaited_judge(pgctl, result);
    statements_ended(pgctl);
}

/* An error that comes back in each round is logged once. A server that shuts down refuses everybody. */
static void tell_trouble(struct pgctl *pgctl, const struct error *error) {
    struct error *told = &pgctl->slots.trouble;
    pgctl->slots.failed = true;
    if (strcmp(told->text, error->text) == 0 || str_starts_with(session_refusal(pgctl->slots.session), "57P"))
        return;
    *told = *error;
    pgctl_notice(pgctl, "slots: %s", error->text);
}

static void statement_ended(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    if (result == NULL)
        tell_trouble(pgctl, error);
    pgctl->slots.statements.running++;
    statement_next(pgctl);
}

static void statement_next(struct pgctl *pgctl) {
    struct slots_keeper *keeper = &pgctl->slots;
    if (pgctl->op.writes_nothing && keeper->statements.running < keeper->statements.count) {
        statements_forget(&keeper->statements);
        keeper->failed = true;
    }
    if (keeper->statements.running < keeper->statements.count)
        session_ask(keeper->session, keeper->statements.list[keeper->statements.running], STATEMENT_MS, statement_ended,
                    pgctl);
    else if (pgctl_is_primary(pgctl))
        session_ask(keeper->session, unwaited_sql, STATEMENT_MS, unwaited_read, pgctl);
    else
        statements_ended(pgctl);
}

static void subscribers_read(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    if (result != NULL)
        subscribers_judge(&pgctl->subscribers, result);
    else
        tell_trouble(pgctl, error);
    statement_next(pgctl);
}

static void ask_subscribers(struct pgctl *pgctl) {
    if (pgctl_is_primary(pgctl) || pgctl->slots.wanted.count > 0) /* an observer is told no members and no slots */
        session_ask(pgctl->slots.session, subscribers_sql, STATEMENT_MS, subscribers_read, pgctl);
    else
        statement_next(pgctl);
}

static void login_seen(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    if (result != NULL && strcmp(row_text(result, 0, ONLY_COLUMN), pgctl->slots.verifier) != 0) {
        pgctl_notice(
            pgctl,
            "repaired the replication role %s, which had been changed so that standbys could not log in or be rewound",
            pgctl->config->replication.user);
        want_login(pgctl);
    }
    ask_subscribers(pgctl);
}

static void access_seen(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    uint64_t before = pgctl->slots.access;
    if (result != NULL)
        pgctl->slots.access = row_number(result, 0, "access");
    if (before != 0 && pgctl->slots.access != before)
        pgctl_rehearse_soon(pgctl);
    if (result != NULL && row_bool(result, 0, "is_closed")) { /* pg_rewind comes to template1 now, and so do we */
        session_drop(pgctl->slots.session);
        session_ask(pgctl->slots.session, SLOTS_ACCESS_SQL, STATEMENT_MS, access_seen, pgctl);
        return;
    }
    bool same_database = pgctl->slots.login_spare == session_uses_spare_database(pgctl->slots.session);
    if (pgctl_is_primary(pgctl) && pgctl->slots.login_made && same_database) {
        ask_login(pgctl, login_seen);
        return;
    }
    if (pgctl_is_primary(pgctl))
        want_login(pgctl);
    ask_subscribers(pgctl);
}

static void slots_read(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    (void)error; /* the server has ended, or is not up yet */
    if (result == NULL) {
        round_end(pgctl, true);
        return;
    }
    pgctl->slots.failed = false;
    strangers_want_end(pgctl);
    want_slots(pgctl, result);
    session_ask(pgctl->slots.session, SLOTS_ACCESS_SQL, STATEMENT_MS, access_seen, pgctl);
}

static void on_slots_changed(uv_fs_event_t *watch, const char *name, not_used int events, int result) {
    if (result == 0 && name != NULL && !str_starts_with(name, "ttorch_") && !str_starts_with(name, "pg_basebackup_"))
        slots_look_soon(watch->data);
}

/* A planned change, and `ttorch slot add`, must know at once that a subscriber has created a slot. If the kernel has no
 * watch left, the next round finds it. */
static void watch_slots(struct pgctl *pgctl) {
    uv_fs_event_t *watch = &pgctl->slots.watch;
    if (pgctl_is_primary(pgctl) && !uv_is_active((uv_handle_t *)watch))
        (void)uv_fs_event_start(watch, on_slots_changed,
                                STR_FORMAT("%s/pg_replslot", pgctl->config->postgresql.data_directory), 0);
}

static void round_begin(struct pgctl *pgctl) {
    files_write_due(pgctl);
    files_renew_address(pgctl); /* an operation may have been under way when it changed */
    if (pgctl->slots.known && pgctl->slots.wanted.has_moved && !pgctl->facts.is_reached)
        address_check(pgctl);
    struct slots_keeper *keeper = &pgctl->slots;
    if (session_asking(keeper->session)) {
        keeper->again = true;
        return;
    }
    if (!pgctl_is_primary(pgctl))
        keeper->login_made = keeper->checkpointed = false;
    if (!keeper->known || !pgctl->probe.answered || !pgctl_server_running(pgctl))
        return; /* slots_look_soon is called when that changes */
    if (!pgctl_is_primary(pgctl) &&
        time_now() < pgctl->rehearsal.not_before) { /* clients wait for an upgrade's switch */
        uv_timer_start(&keeper->tick, tick, RETRY_MS, 0);
        return;
    }
    point_reach("slots", "begin");
    watch_slots(pgctl);
    if (!session_is_alive(keeper->session)) /* it has ended since the last round, which must not fail this one */
        session_drop(keeper->session);
    session_ask(keeper->session, SLOTS_OF_MEMBERS_SQL, STATEMENT_MS, slots_read, pgctl);
}

/* The probe's session has seen a reload. PostgreSQL may signal the session of this file a moment later. So ttorch asks
 * for pending restarts now, and again in the next round. */
void slots_check_restart(struct pgctl *pgctl) {
    pgctl->slots.check_restart = pgctl->slots.recheck_restart = true;
    slots_look_soon(pgctl);
}

void slots_check_new_files(struct pgctl *pgctl) {
    pgctl->slots.has_new_files = pgctl->facts.restart_unchecked = true;
    slots_check_restart(pgctl);
}

void slots_look_soon(struct pgctl *pgctl) {
    if (!pgctl->closing)
        uv_timer_start(&pgctl->slots.tick, tick, 0, 0);
}

/* The server has gone, or is another one. */
void slots_server_changed(struct pgctl *pgctl) {
    session_drop(pgctl->slots.session);
    subscribers_forget(&pgctl->subscribers);
    unwaited_forget(pgctl);
    held_rows_forget(&pgctl->space);
    statements_forget(&pgctl->slots.statements);
    uv_timer_stop(&pgctl->slots.tick);
    uv_fs_event_stop(&pgctl->slots.watch);
    pgctl->slots.login_made = pgctl->slots.checkpointed = false;
}

/* If slots are only to advance, that can wait for the next round. */
static bool same_peers(const struct slots *a, const struct slots *b) {
    if (a->count != b->count || a->has_moved != b->has_moved || (a->archived.lsn != 0) != (b->archived.lsn != 0))
        return false;
    for (unsigned i = 0; i < a->count; i++)
        if (strcmp(a->list[i].member, b->list[i].member) != 0 || strcmp(a->list[i].host, b->list[i].host) != 0)
            return false;
    return true;
}

static void note_lost_hosts(struct pgctl *pgctl, const struct slots *now) {
    const struct slots *before = &pgctl->slots.wanted;
    for (unsigned i = 0; i < before->count; i++) {
        unsigned k = 0;
        while (k < now->count && strcmp(before->list[i].host, now->list[k].host) != 0)
            k++;
        if (k == now->count)
            strangers_end_soon(pgctl, before->list[i].host);
    }
}

static bool any_abandoned(const struct slots *slots) {
    for (unsigned i = 0; i < slots->count; i++)
        if (slots->list[i].abandoned)
            return true;
    return false;
}

static void let_in(struct pgctl *pgctl) {
    struct error error;
    pgctl->slots.let_in = files_write_hba(pgctl, &error) == OK;
    if (!pgctl->slots.let_in)
        pgctl_notice(pgctl, "pg_hba.conf: %s", error.text);
}

static void on_new_addresses(void *user) {
    let_in(user);
    files_renew_address(user);
}

static void look_for_addresses(struct pgctl *pgctl) {
    auto_free char *hba = file_read(STR_FORMAT("%s/" PG_HBA_CONF, pgctl->config->postgresql.data_directory));
    hosts_want(&pgctl->slots.hosts, &pgctl->slots.wanted, hba);
}

static void load_settings(struct pgctl *pgctl) {
    struct error error;
    if (!pgctl->probe.answered || pgctl_is_busy(pgctl) || pgctl_server_is_untouched(pgctl))
        return; /* whoever writes the settings next takes it along */
    if (files_write_pgconf(pgctl, &error) == FAILED || guard_signal(pgctl->guard, SIGHUP, &error) == FAILED) {
        pgctl_notice(pgctl, "slots: %s", error.text);
        pgctl->files_due = true;
    }
}

/* The list of subscribers' slots, and the standbys behind this one, may change PostgreSQL's settings. */
static void adjust_settings(struct pgctl *pgctl) {
    if (pgctl->pgconf.copies != subscribers_copies(&pgctl->subscribers) ||
        pgctl->keeps_logical != files_keep_logical(pgctl) ||
        pgctl->pgconf.passes_feedback != pgctl->slots.wanted.passes_feedback)
        load_settings(pgctl);
}

static bool has_answered(const struct slots *before, uint32_t member) {
    for (unsigned i = 0; i < before->count; i++)
        if (before->list[i].id == member)
            return before->list[i].answers;
    return false;
}

/* A member has come, or its server has started: whether this host can follow it is tried now. */
static void try_new_servers(struct pgctl *pgctl, const struct slots *now) {
    for (unsigned i = 0; i < now->count; i++) {
        if (!now->list[i].answers || has_answered(&pgctl->slots.wanted, now->list[i].id))
            continue;
        reach_forget(pgctl, &now->list[i]);
        pgctl_rehearse_soon(pgctl);
    }
}

/* Compares this host's settings with the primary's as soon as the primary has reloaded its own. */
static void compare_settings_soon(struct pgctl *pgctl, const struct slots *now) {
    uint32_t before = pgctl->slots.wanted.settings_read;
    if (before != 0 && now->settings_read != 0 && now->settings_read != before && !pgctl_is_primary(pgctl))
        pgctl_rehearse_soon(pgctl);
}

void pgctl_keep_slots(struct pgctl *pgctl, const struct slots *slots) {
    struct slots_keeper *keeper = &pgctl->slots;
    try_new_servers(pgctl, slots);
    compare_settings_soon(pgctl, slots);
    bool same = keeper->let_in && same_peers(&keeper->wanted, slots);
    bool same_subscribers = keeper->known && keeper->wanted.subscribers_count == slots->subscribers_count &&
                            memcmp(keeper->wanted.subscribers, slots->subscribers,
                                   sizeof *slots->subscribers * slots->subscribers_count) == 0;
    note_lost_hosts(pgctl, slots);
    keeper->wanted = *slots;
    keeper->known = true;
    if (slots->major != 0 && slots->major != pgctl->editions.major) {
        pgctl->editions.major = slots->major;
        editions_update(pgctl);
    }
    if (!same_subscribers) {
        pgctl->facts.slots_absent = 0; /* another slot can have the place in the list */
        subscribers_read_marks(&pgctl->subscribers);
    }
    adjust_settings(pgctl);
    if (!same) {
        look_for_addresses(pgctl);
        let_in(pgctl);
    }
    if (!same || !same_subscribers || keeper->withholds || any_abandoned(slots))
        slots_look_soon(pgctl);
}

/* ---- opening ---- */

void slots_open(struct pgctl *pgctl) {
    pgctl->facts.restart_unchecked = true;
    uv_timer_init(pgctl->loop, &pgctl->slots.tick);
    uv_fs_event_init(pgctl->loop, &pgctl->slots.watch);
    pgctl->slots.tick.data = pgctl->slots.watch.data = pgctl;
    pgctl->subscribers.look_soon = pgctl->space.look_at_slots = slots_look_soon;
    pgctl->space.load_settings = load_settings;
    if (slot_copies_table(pgctl->config->postgresql.data_directory))
        pgctl->facts.slots_syncing = UINT32_MAX; /* only a running primary tells for which slots */
    hosts_open(&pgctl->slots.hosts, pgctl->loop, on_new_addresses, pgctl);
    pgctl->slots.session = pgctl_session(pgctl, false);
}

void slots_close(struct pgctl *pgctl) {
    session_free(pgctl->slots.session);
    unwaited_forget(pgctl);
    held_rows_forget(&pgctl->space);
    statements_forget(&pgctl->slots.statements);
    hosts_close(&pgctl->slots.hosts);
    uv_close((uv_handle_t *)&pgctl->slots.watch, NULL);
    uv_close((uv_handle_t *)&pgctl->slots.tick, NULL);
}
