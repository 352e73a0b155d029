#include "pgctl/space/held_wal.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/period.h"
#include "base/str.h"
#include "net/row.h"
#include "pgctl/host/room.h"
#include "pgctl/space/held_wal.sql.h"
#include "pgctl/space/space.h"
#include "pgctl/state/services.h"
#include "pgctl/subscribers/slot_list.h"
#include "pgctl/watch/oldest_wal.h"
#include "postgres/files/wal_names.h"

#define ROUND_EVERY      msec(1000)
#define CHECKPOINT_EVERY msec(5000)
#define KEEPS_ALL        (UINT64_C(1) << 40) /* the wal_keep_size of kept_wal() in pgconf.c */
#define TAKEN_MUCH       (8u << 20)

#define AT_ONCE 32 /* the caller's loop waits meanwhile */

/* With hot_standby_feedback, the slot of a member keeps VACUUM from removing the rows that its queries need. PostgreSQL
 * keeps that limit after the member has gone, so every table would grow. This ends the limit, and keeps the WAL. */

#define RELEASE_MS 5000

/* The message "hot standby feedback" of the replication protocol, in network order. */
struct __attribute__((packed)) feedback {
    char type;
    uint64_t sent_at;
    uint32_t xmin, xmin_epoch, catalog_xmin, catalog_xmin_epoch;
};

/* The next round sees whether it has worked. */
static void on_sent(void *user, not_used const PGresult *result, not_used const struct error *error) {
    struct space *space = user;
    pgctl_end_session(&space->rows.session);
}

/* No function clears the xmin of a slot, so ttorch connects in the member's place. It reports no position, so it
 * confirms no commit. The member's copies of subscribers' slots still need their rows of the catalog. */
static void release_rows(struct space *space, const PGresult *found, int row) {
    struct feedback feedback = {.type = 'h'};
    if (space->slots->wanted.subscribers_count > 0) {
        uint32_t xid = (uint32_t)row_number(found, row, "oldest_catalog_row");
        int64_t full = (int64_t)space->facts->transactions + (int32_t)(xid - (uint32_t)space->facts->transactions);
        feedback.catalog_xmin = htonl(xid);
        feedback.catalog_xmin_epoch = htonl((uint32_t)(full >> 32));
    }
    const char *command = STR_FORMAT("START_REPLICATION SLOT %s PHYSICAL %s", row_text(found, row, "name"),
                                     lsn_text(space->facts->position.lsn, (char[LSN_TEXT_MAX]){0}));
    space->rows.session = pgctl_session(space->pgctl, true);
    session_set_stream_message(space->rows.session, &feedback, sizeof feedback);
    session_ask(space->rows.session, command, RELEASE_MS, on_sent, space);
}

/* A relay passes the limits of its own slots on to the primary. It does not know the epoch of a transaction id. */
void held_rows_judge(struct space *space, const PGresult *found) {
    struct held_rows *held = &space->rows;
    const struct slots *wanted = &space->slots->wanted;
    bool can_release = space->facts->server == SERVER_PRIMARY || wanted->subscribers_count == 0;
    for (const struct slot *member = wanted->list; member < wanted->list + wanted->count && can_release; member++) {
        char name[SLOT_NAME_MAX];
        slot_name(name, member->member);
        int row = found_row(found, name);
        nsec *since = &held->unused_since[member_place(member->id)];
        if (row < 0 || row_bool(found, row, "active") || row_is_null(found, row, "oldest_row"))
            *since = 0;
        else if (*since == 0)
            *since = time_now();
        else if (held->session == NULL && msec_between(*since, time_now()) >= period_ms(PERIOD_HELD_ROWS))
            release_rows(space, found, row);
    }
}

void held_rows_forget(struct space *space) {
    session_free(space->rows.session);
    space->rows = (struct held_rows){0};
}

static bool read_start(const char *name, uint64_t segment_size, uint64_t *ret_lsn) {
    struct wal_name parsed;
    if (!wal_name_parse(name, &parsed) || *parsed.suffix != '\0')
        return false;
    *ret_lsn = wal_name_start(parsed, segment_size);
    return true;
}

/* The oldest go first, so that the remaining WAL has no gap. */
static uint64_t find_end(const char *wal_directory, uint64_t end, uint64_t segment_size) {
    uint64_t lsn;
    DIRECTORY_FOREACH(entry, wal_directory) {
        if (!read_start(entry.name, segment_size, &lsn) || lsn >= end)
            continue;
        if (!file_exists(STR_FORMAT("%s/archive_status/%s.ready", wal_directory, entry.name)))
            lsn += AT_ONCE * segment_size;
        end = lsn < end ? lsn : end;
    }
    return end;
}

/* PostgreSQL removes a standby's old WAL only after a new checkpoint, which needs a primary, and a promotion needs
 * space. It also keeps many of the old files for later use. So on a disk that runs short, ttorch removes them. */
unsigned unneeded_wal_remove(const char *wal_directory, uint64_t needed_lsn, uint64_t segment_size) {
    uint64_t end = find_end(wal_directory, needed_lsn, segment_size), lsn;
    unsigned removed = 0;
    DIRECTORY_FOREACH(entry, wal_directory) {
        if (!read_start(entry.name, segment_size, &lsn) || lsn + segment_size > end || unlink(entry.path) != 0)
            continue;
        (void)unlink(STR_FORMAT("%s/archive_status/%s.done", wal_directory, entry.name));
        removed++;
    }
    return removed;
}

bool held_wal_wants_round(const struct space *space, uint64_t taken_bytes) {
    const struct held_wal *held = &space->held;
    bool has_work = space->wal_is_short || held->dropped_at_redo != 0 ||
                    held->checkpoints_wanted != space->slots->wanted.checkpoints_wanted;
    return has_work && space->probe->answered &&
           (taken_bytes >= TAKEN_MUCH || time_now() >= held->round_at + ROUND_EVERY);
}

static int find_slot(const PGresult *found, const struct slot *member) {
    char name[SLOT_NAME_MAX];
    slot_name(name, member->member);
    return found_row(found, name);
}

static void lower_to(uint64_t *lsn, uint64_t other) {
    if (other != 0 && other < *lsn)
        *lsn = other;
}

/* A standby without a primary keeps all its WAL for a rewind, but not if the disk is too full for a promotion. */
static uint64_t find_kept_by_settings(const struct space *space, const PGresult *found) {
    uint64_t end = row_number(found, 0, "wal_end"), size = row_number(found, 0, "keep_size");
    if (size == KEEPS_ALL && space->facts->server == SERVER_STANDBY && space->wal.left < ROOM_START_BYTES)
        size = 0;
    uint64_t lsn = end > size ? end - size : 0;
    lower_to(&lsn, row_number(found, 0, "other_slots"));
    return lsn;
}

/* A member whose own disk is full confirms nothing, so its slot can be much older than its data. */
static uint64_t find_needed_by(const struct slot *member, uint64_t restart_lsn) {
    return member->replayed > restart_lsn ? member->replayed : restart_lsn;
}

/* The WAL from here on stays, whichever slots are given up, and also after a checkpoint. */
static uint64_t find_kept_anyway(const struct space *space, const PGresult *found) {
    const struct slots *wanted = &space->slots->wanted;
    uint64_t lsn = find_kept_by_settings(space, found);
    lower_to(&lsn, space->facts->archives ? space->facts->archived.lsn : 0);
    for (const struct slot *member = wanted->list; member < wanted->list + wanted->count; member++) {
        int row = find_slot(found, member);
        if (member->is_needed && row >= 0 && (space->facts->server == SERVER_PRIMARY || row_bool(found, row, "active")))
            lower_to(&lsn, find_needed_by(member, row_number(found, row, "restart_lsn")));
    }
    return lsn;
}

/* Whether the slot holds too much, also if it is advanced to `advanced`. What commits need is kept anyway. */
static bool must_go(const struct space *space, const PGresult *found, int row, const struct slot *member,
                    uint64_t advanced) {
    uint64_t from = row_number(found, row, "restart_lsn"), half_left = space->wal.left / 2;
    if (!space->wal_is_short || from == 0)
        return false;
    if (!member->is_absent && row_bool(found, row, "active") && !space->wal_is_very_short)
        return false; /* it may still catch up */
    from = advanced > from ? advanced : from;
    uint64_t kept = find_kept_anyway(space, found);
    lower_to(&kept, row_number(found, 0, "redo"));
    return from + (half_left > ROOM_FULL_BYTES ? half_left : ROOM_FULL_BYTES) <= kept;
}

/* PostgreSQL removes WAL only at a checkpoint, and the disk may be full before max_wal_size causes one. */
static bool checkpoint_frees_much(struct space *space, const PGresult *found) {
    struct held_wal *held = &space->held;
    uint64_t oldest = PQntuples(found) > 0 ? result_oldest_lsn(found) : 0;
    if (!space->wal_is_short || oldest == 0 || time_now() < held->checkpoint_at + CHECKPOINT_EVERY ||
        oldest + ROOM_FULL_BYTES + space->wal.left > find_kept_anyway(space, found))
        return false;
    held->checkpoint_at = time_now();
    if (space->facts->server == SERVER_STANDBY && held->asked_at_redo != row_number(found, 0, "redo"))
        space->facts->checkpoints_wanted++;
    held->asked_at_redo = row_number(found, 0, "redo");
    return true;
}

static void judge_slot(struct space *space, const PGresult *found, const struct slot *member) {
    struct held_wal *held = &space->held;
    unsigned place = member_place(member->id);
    int row = find_slot(found, member);
    if (row < 0 && held->slots[place] == SLOT_DROPPING) {
        pgctl_notice(space->pgctl, "dropped the slot of %s, because the disk of the WAL was nearly full",
                     member->member);
        space->facts->slots_given_up++;
        memcpy(space->facts->given_up_for, member->member, sizeof space->facts->given_up_for);
        held->slots[place] = SLOT_GIVEN_UP;
    }
    if (row >= 0 || !member->is_absent)
        held->slots[place] = SLOT_KEPT;
    if (row < 0 || !must_go(space, found, row, member, member->lsn))
        return;
    uint64_t enough = member->replayed; /* a rewind of it would begin at a checkpoint */
    lower_to(&enough, row_number(found, 0, "redo"));
    const char *name = row_text(found, row, "name"), *lsn = lsn_text(enough, (char[LSN_TEXT_MAX]){0});
    if (!must_go(space, found, row, member, enough)) {
        statements_take(space->statements,
                        HELD_WAL_CHANGE_SQL(STR_FORMAT("pg_replication_slot_advance('%s', '%s')", name, lsn), name));
        return;
    }
    statements_take(space->statements, HELD_WAL_CHANGE_SQL(STR_FORMAT("pg_drop_replication_slot('%s')", name), name));
    held->slots[place] = SLOT_DROPPING;
    held->dropped_at_redo = row_number(found, 0, "redo");
}

/* The same limits as those of PostgreSQL's own removal. */
static void remove_unneeded(struct space *space, const PGresult *found) {
    if (!space->wal_is_short || PQntuples(found) == 0 || !row_bool(found, 0, "may_remove") ||
        pgctl_server_is_untouched(space->pgctl) || row_number(found, 0, "redo") == 0)
        return;
    uint64_t needed = find_kept_by_settings(space, found);
    lower_to(&needed, row_number(found, 0, "redo"));
    for (int row = 0; row < PQntuples(found); row++)
        lower_to(&needed, row_number(found, row, "restart_lsn"));
    unsigned count = unneeded_wal_remove(STR_FORMAT("%s/pg_wal", space->config->postgresql.data_directory), needed,
                                         row_number(found, 0, "segment_size"));
    if (count > 0)
        pgctl_notice(space->pgctl, "the disk is nearly full; old WAL files that no slot holds were removed: %u", count);
}

/* A standby can remove WAL only after it has replayed a new checkpoint, so the primary makes one for it. */
bool held_wal_judge(struct space *space, const PGresult *found) {
    struct held_wal *held = &space->held;
    const struct slots *wanted = &space->slots->wanted;
    bool is_asked = wanted->checkpoints_wanted > held->checkpoints_wanted && space->facts->server == SERVER_PRIMARY;
    held->checkpoints_wanted = wanted->checkpoints_wanted;
    held->round_at = time_now();
    remove_unneeded(space, found);
    if (PQntuples(found) == 0 || row_number(found, 0, "redo") != held->dropped_at_redo)
        held->dropped_at_redo = 0;
    for (unsigned i = 0; i < wanted->count; i++)
        judge_slot(space, found, &wanted->list[i]);
    return is_asked || held->dropped_at_redo != 0 || checkpoint_frees_much(space, found);
}

bool held_wal_is_given_up(const struct space *space, const struct slot *member) {
    return space->held.slots[member_place(member->id)] != SLOT_KEPT;
}
