#include "tasks/upgrade/side/side.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/room.h"
#include "pgctl/settings/pgconf.h"
#include "postgres/files/names.h"
#include "tasks/upgrade/side/clone.h"
#include "tasks/upgrade/side/convert.h"
#include "tasks/upgrade/side/replay.h"
#include "tasks/upgrade/side/side.sql.h"
#include "tasks/upgrade/side/tool.h"

#define LOOK_MS      50
#define IDLE_MS      1000                /* without progress, the copy may lack the end of a record */
#define SLOT_WAIT_MS 10000               /* for the process that uses a slot to end */
#define FAR_BYTES    (UINT64_C(1) << 40) /* more WAL than a primary writes during an upgrade */

/* The side's standbys have the slots that they will need when it is live. A stale one that is in use
 * loses its reader first, and is dropped the next time. */
static status drop_stale_slots(struct task *task, struct error *error) {
    char wanted[DATA_MEMBERS_MAX * (SLOT_NAME_MAX + 1)] = "", name[SLOT_NAME_MAX];
    for (unsigned i = 0; i < task->order.members_count; i++) {
        slot_name(name, task->order.members[i].name);
        STR_ADD(wanted, "%s ", name);
    }
    sql_owned char *sql = SIDE_DROP_STALE_SLOTS_SQL(wanted);
    return server_ask(&task->side, sql, NULL, error);
}

status side_start(struct task *task, enum server_role role, struct error *error) {
    if (server_start(task, &task->side, role, NULL, error) != OK)
        return FAILED;
    return role == SERVER_ROLE_PRIMARY ? drop_stale_slots(task, error) : OK;
}

status side_carry_password(const struct task *task, PGconn *live, PGconn *side, struct error *error) {
    const char *user = task->config->replication.user;
    auto_clear PGresult *role = db_ask(live, "SELECT coalesce(min(rolpassword), '') FROM pg_authid WHERE rolname = $1",
                                       DB_PARAMETERS(user), error);
    if (role == NULL)
        return FAILED;
    uint64_t ignored;
    return db_ask_number(side, SIDE_SET_PASSWORD_SQL, DB_PARAMETERS(user, row_text(role, 0, ONLY_COLUMN)), &ignored,
                         error);
}

void side_standby_name(const struct task *task, const char *member, char ret_name[static 64]) {
    str_print(ret_name, 64, "side%llu_%s", (unsigned long long)task->order.copy, member);
}

status side_prepare_switch(struct task *task, struct error *error) {
    task_step(task, "checking the settings for PostgreSQL %u", task->side.major);
    if (settings_try(task, error) != OK || settings_carry(task, error) != OK)
        return FAILED;
    return server_look(&task->side) == SERVER_STATE_ACCEPTS ? server_ask(&task->side, "CHECKPOINT", NULL, error) : OK;
}

status side_finish(struct task *task, struct error *error) {
    task_step(task, "stopping the copy");
    if (server_stop(task, &task->side, true, error) != OK)
        return FAILED;
    return server_read_end(&task->side, &task->report.end, &task->report.system_identifier, error);
}

/* ---- a new side ---- */

status side_copy(struct task *task, struct error *error) {
    /* The side's subscriptions would take their slots again. */
    if (server_stop(task, &task->side, false, error) != OK || side_drop_live_slots(task, error) != OK)
        return FAILED;
    return replay_make_copy(task, error);
}

static bool is_promoted(const struct pg_server *copy) {
    return !datadir_has(copy->data_directory, PG_STANDBY_SIGNAL) && server_look(copy) == SERVER_STATE_ACCEPTS;
}

/* The copy stops when it has read the first record at or behind `lsn`, which can take more than one delivery. */
static status replay_until(struct replay *replay, uint64_t lsn, struct error *error) {
    struct task *task = replay->task;
    char text[LSN_TEXT_MAX], size[SIZE_TEXT_MAX];
    uint64_t position = 0, before = 0;
    if (replay_fetch(replay, true, error) != OK ||
        server_launch(task, &replay->copy, SERVER_ROLE_REPLAYER,
                      TOOL_WORDS(STR_FORMAT("recovery_target_lsn=%s", lsn_text(lsn, text)),
                                 "recovery_target_inclusive=off", "recovery_target_action=promote"),
                      error) != OK)
        return FAILED;
    for (nsec moved_at = time_now(); !is_promoted(&replay->copy); task_wait(task, LOOK_MS), before = position) {
        if (server_look(&replay->copy) == SERVER_STATE_DOWN)
            return server_explain_end(&replay->copy, error);
        if (replay_ask_position(replay, &position, NULL) != OK)
            position = before; /* it has no sessions yet */
        if (position != before)
            task_step(task, "replaying WAL: %s left", size_text(lsn > position ? lsn - position : 0, size));
        bool needs_more =
            replay->delivered <= lsn || (position == before && msec_between(moved_at, time_now()) > IDLE_MS);
        if (needs_more && replay_fetch(replay, true, error) != OK)
            return FAILED;
        moved_at = needs_more || position != before ? time_now() : moved_at;
    }
    return OK;
}

/* pg_upgrade rejects prepared transactions. A logical slot sends them when they commit. */
status side_convert(struct task *task, uint64_t lsn, struct error *error) {
    struct replay replay;
    task_step(task, "replaying WAL");
    bool is_ready = replay_open(&replay, task, error) == OK && replay_until(&replay, lsn, error) == OK &&
                    db_run(replay.live, "SELECT pg_drop_replication_slot('" REPLAY_SLOT "')", error) == OK &&
                    databases_run_each(&replay.copy, SIDE_ROLL_BACK_PREPARED_SQL, error) == OK &&
                    server_stop(task, &replay.copy, true, error) == OK;
    replay_close(&replay);
    if (!is_ready || convert_create(task, error) != OK || convert_upgrade(task, error) != OK)
        return FAILED;
    return refresh_statistics(task, &task->side, false, error);
}

/* ---- a side that was live, or a standby ---- */

status side_reopen(struct task *task, struct error *error) {
    task_step(task, "starting the copy of PostgreSQL %u", task->side.major);
    if (server_stop(task, &task->side, true, error) != OK || server_remove_slots(&task->side, "", error) != OK)
        return FAILED;
    return side_start(task, SERVER_ROLE_ALONE, error);
}

status side_skip_wal(struct task *task, uint64_t lsn, struct error *error) {
    const char *directory = task->side.data_directory;
    char path[PATH_MAX];
    Position end;
    uint64_t system;
    if (server_stop(task, &task->side, true, error) != OK || server_read_end(&task->side, &end, &system, error) != OK)
        return FAILED;
    const struct wal_files files = {.timeline = end.timeline, .segment_size = wal_segment_size(directory)};
    wal_segment_path(path, directory, &files, (lsn > end.lsn ? lsn : end.lsn) + FAR_BYTES);
    return tool_do(&task->side, TOOL_WORDS("pg_resetwal", "-l", strrchr(path, '/') + 1, directory), error);
}

/* ---- the live server's slots ---- */

static bool has_live_slots(const struct task *task) {
    const char *slots = STR_FORMAT("%s/pg_replslot", task->live.data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        if (str_starts_with(entry.name, UPGRADE_SLOT))
            return true;
    }
    return false;
}

/* It looks at the files first, because a delayed replica can be closed to sessions. */
status side_drop_live_slots(struct task *task, struct error *error) {
    for (nsec end = time_now() + msec(SLOT_WAIT_MS); has_live_slots(task); usleep(LOOK_MS * 1000)) {
        if (server_ask(&task->live, SIDE_END_SLOT_READERS_SQL, NULL, error) != OK)
            return FAILED;
        status result = server_ask(&task->live, SIDE_DROP_SLOTS_SQL, NULL, error);
        if (result == OK || time_now() >= end)
            return result;
    }
    return OK;
}

/* PostgreSQL names them pg_SUBSCRIPTION_sync_TABLE_SYSTEM. */
status side_drop_copying_slots(struct task *task, struct error *error) {
    struct control side;
    if (control_read(&side, task->side.data_directory, &(struct error){""}) != OK)
        return OK;
    const char *slots = STR_FORMAT("%s/pg_replslot", task->live.data_directory);
    const char *pattern = STR_FORMAT("pg_*_sync_*_%" PRIu64, side.system_identifier);
    DIRECTORY_FOREACH(entry, slots) {
        sql_owned char *sql = SIDE_DROP_IDLE_SLOT_SQL(entry.name);
        if (fnmatch(pattern, entry.name, 0) == 0 && strspn(entry.name, "pgsync_0123456789") == strlen(entry.name) &&
            server_ask(&task->live, sql, NULL, error) != OK)
            return FAILED;
    }
    return OK;
}

/* What a side takes on the disks, and how it gives way to the live server. pgctl/space/space.h decides when. */

#define MB (UINT64_C(1) << 20)

/* As for the live server's slots (pgctl/space/held_wal.c), a slot goes only if that frees much. */
status disk_use_drop_slots(const struct task *task, PGconn *side, bool *ret_has_dropped, struct error *error) {
    uint64_t much = room_of(STR_FORMAT("%s/pg_wal", task->live.data_directory)).left / 2;
    uint64_t least = SIDE_KEEPS_WAL_MB * MB + ROOM_FULL_BYTES, count;
    if (db_ask_number(side, SIDE_DROP_LARGE_SLOTS_SQL,
                      DB_PARAMETERS(STR_FORMAT("%" PRIu64, much > least ? much : least)), &count, error) != OK)
        return FAILED;
    if (count == 0)
        return OK;
    *ret_has_dropped = true;
    return db_run(side, "CHECKPOINT", error);
}

/* The removal comes first, because the live server may have no room to drop a slot. The side's subscriptions would also
 * take their slots again. Only a checkpoint removes the WAL that the slots have held. */
status disk_use_give_up(struct task *task, bool removes, struct error *error) {
    task_step(task, "giving up the copy, because the disk is nearly full");
    if (side_stop_all(task->config, error) != OK)
        return FAILED;
    struct error ignored; /* the tasks that follow drop these slots, too */
    (void)!side_drop_copying_slots(task, &ignored);
    if (removes && clone_remove_home(task, error) != OK)
        return FAILED;
    if (side_drop_live_slots(task, &ignored) == OK)
        (void)!server_ask(&task->live, "CHECKPOINT", NULL, &ignored);
    (void)error_set(error, "the disk of %s was nearly full, so ttorch %s the copy there", task->config->member,
                    removes ? "removed" : "stopped");
    (void)error_hint(error, "Free some space or enlarge the disk%s.",
                     task->order.is_switched ? ", or remove the old data with \"ttorch upgrade finish\"" : "");
    return task_break(task);
}
