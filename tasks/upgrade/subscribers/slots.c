#include "tasks/upgrade/subscribers/slots.h"

#include <poll.h>

#include "base/directory.h"
#include "base/str.h"
#include "base/time.h"
#include "model/upgrade/upgrade.h"
#include "pgctl/subscribers/slot_files.h"
#include "tasks/upgrade/subscribers/slots.sql.h"

#define RECONNECT_WAIT msec(7000) /* a subscription tries again after 5 s */
#define READERS_WAIT   msec(UPGRADE_WITHIN_MS_MAX)
#define STANDBY_WAIT   msec(2000)
#define LOOK_EVERY_MS  5

status slots_count_on(PGconn *connection, uint64_t *ret_count, struct error *error) {
    return db_ask_number(connection, SLOTS_COUNT_SQL, NULL, ret_count, error);
}

bool slots_are_in(const char *data_directory) {
    const char *slots = STR_FORMAT("%s/pg_replslot", data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        if (!str_starts_with(entry.name, "ttorch_"))
            return true;
    }
    return false;
}

/* ---- which slots can be moved ---- */

static const char *removal_of(const struct task *task, const char *name, char ret_text[static 200]) {
    str_print(ret_text, 200, "SELECT pg_drop_replication_slot('%s')", name); /* for the user to type */
    for (unsigned i = 0; i < task->order.subscribers_count; i++)
        if (!task->order.subscribers[i].dropped && strcmp(task->order.subscribers[i].name, name) == 0)
            str_print(ret_text, 200, "ttorch slot drop %s", name);
    return ret_text;
}

static status judge_slot(const struct task *task, const PGresult *slots, int row, struct error *error) {
    const char *name = row_text(slots, row, "name");
    char removal[200];
    removal_of(task, name, removal);
    if (!row_bool(slots, row, "logical")) {
        error_set(error, "the reader of the physical slot %s cannot use the WAL of another major version", name);
        return error_hint(error, "Stop the reader, and run \"%s\". Set it up again after the upgrade.", removal);
    }
    if (row_bool(slots, row, "copies_table")) {
        error_set(error, "a subscriber is copying a table through the slot %s", name);
        return error_hint(error, "Wait until it has finished. If no subscriber uses the slot, run \"%s\".", removal);
    }
    if (row_bool(slots, row, "lost")) {
        error_set(error, "PostgreSQL has invalidated the slot %s", name);
        return error_hint(error, "Run \"%s\".", removal);
    }
    if (row_bool(slots, row, "active"))
        return OK;
    error_set(error, "nobody reads from the slot %s, and the other version cannot send the rows that wait there", name);
    return error_hint(error, "Start its reader, and keep it connected until the switch. Or run \"%s\".", removal);
}

static status await_connections(PGconn *live, struct error *error) {
    uint64_t idle;
    for (nsec end = time_now() + RECONNECT_WAIT;; (void)poll(NULL, 0, 100)) {
        if (db_ask_number(live, SLOTS_COUNT_IDLE_SQL, NULL, &idle, error) != OK)
            return FAILED;
        if (idle == 0 || time_now() >= end)
            return OK;
    }
}

status slots_judge(struct task *task, PGconn *live, unsigned *ret_faults, struct error *error) {
    if (await_connections(live, error) != OK)
        return FAILED;
    auto_clear PGresult *slots = db_ask(live, SLOTS_LIST_SQL, NULL, error);
    if (slots == NULL)
        return FAILED;
    *ret_faults = 0;
    for (int row = 0; row < PQntuples(slots); row++) {
        struct error fault = {""};
        if (judge_slot(task, slots, row, &fault) == OK)
            continue;
        task_add_finding(task, &fault);
        ++*ret_faults;
    }
    return OK;
}

/* ---- the switch ---- */

/* `ret_name` is "" if all readers have confirmed `end`. */
static status find_late_reader(PGconn *live, uint64_t end, char ret_name[static 64], struct error *error) {
    auto_clear PGresult *late =
        db_ask(live, SLOTS_FIRST_LATE_SQL, DB_PARAMETERS(STR_FORMAT("%llu", (unsigned long long)end)), error);
    if (late == NULL)
        return FAILED;
    str_print(ret_name, 64, "%s", row_text(late, 0, ONLY_COLUMN));
    return OK;
}

/* From 17 on, a failover slot sends only what these standbys have. */
static status check_standbys(PGconn *live, const char *slot, struct error *error) {
    auto_clear PGresult *lost = db_ask(live, SLOTS_ABSENT_STANDBYS_SQL, DB_PARAMETERS(slot), error);
    status result = lost != NULL ? OK : FAILED;
    if (lost != NULL && PQntuples(lost) > 0)
        result = error_set_hint(error, "See \"ttorch status\", and try again.",
                                "the slot %s waits for the standby of %s, which does not stream", slot,
                                row_text(lost, 0, ONLY_COLUMN));
    return result;
}

status slots_await_readers(struct task *task, PGconn *live, uint64_t *ret_end, struct error *error) {
    char name[64], told[64] = "";
    uint64_t end;
    if (db_ask_number(live, "SELECT pg_current_wal_flush_lsn() - '0/0'", NULL, &end, error) != OK)
        return FAILED;
    for (nsec began = time_now();; task_wait(task, LOOK_EVERY_MS)) {
        if (find_late_reader(live, end, name, error) != OK)
            return FAILED;
        if (name[0] == '\0')
            break;
        if (time_now() >= began + STANDBY_WAIT && check_standbys(live, name, error) != OK)
            return FAILED;
        if (time_now() >= began + READERS_WAIT)
            return error_set_hint(error, "Let it catch up, and let it confirm its position more often.",
                                  "the reader of the slot %s has not confirmed the last rows within %u s", name,
                                  UPGRADE_WITHIN_MS_MAX / 1000);
        if (strcmp(name, told) != 0)
            task_step(task, "waiting for the reader of the slot %s", strcpy(told, name));
    }
    *ret_end = end;
    return OK;
}

status slots_require_beyond(PGconn *side, uint64_t end, struct error *error) {
    uint64_t lsn;
    if (db_ask_number(side, "SELECT pg_current_wal_insert_lsn() - '0/0'", NULL, &lsn, error) != OK)
        return FAILED;
    if (lsn > end)
        return OK;
    return error_set_hint(
        error, "Run \"ttorch switchover\", for a new copy. Or drop the newer slots, and reset their readers.",
        "the other version's copy is not prepared for slots, so their readers would skip rows");
}

/* From version 17 on, PostgreSQL copies only failover slots to the standbys. */
char *slots_describe(const struct task *task, PGconn *live, struct error *error) {
    char kept[SUBSCRIBERS_MAX * 65 + 1] = "";
    for (unsigned i = 0; i < task->order.subscribers_count; i++)
        if (!task->order.subscribers[i].dropped)
            STR_ADD(kept, "%s ", task->order.subscribers[i].name);
    return script_ask(live, SLOTS_DESCRIBE_SQL, DB_PARAMETERS(STR_FORMAT("%u", task->side.major), kept), error);
}

status slots_copy_marks(const struct task *task, struct error *error) {
    static const char *const marks[] = {MARK_READY, MARK_NEW, MARK_LEFT};
    const char *slots = STR_FORMAT("%s/pg_replslot", task->side.data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
            if (slot_has_mark(task->live.data_directory, entry.name, marks[i]) &&
                slot_set_mark(task->side.data_directory, entry.name, marks[i], true, error) != OK)
                return FAILED;
    }
    return OK;
}

status slots_drop(PGconn *side, struct error *error) { return db_run(side, SLOTS_DROP_ALL_SQL, error); }
