#include "pgctl/space/held_wal.h"

#include "base/str.h"
#include "net/row.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/slot_list.h"
#include "pgctl/subscribers/statements.h"
#include "pgctl/watch/oldest_wal.h"

#define ROUND_EVERY      msec(1000)
#define CHECKPOINT_EVERY msec(5000)
#define TAKEN_MUCH       (8u << 20)

/* A WAL receiver connects again within milliseconds, so the same statement ends its sender. */
#define DROP_SQL                                                                                    \
    "DO $$BEGIN FOR attempt IN 1..1000 LOOP BEGIN PERFORM pg_drop_replication_slot('%s'); RETURN; " \
    "EXCEPTION WHEN object_in_use THEN PERFORM pg_terminate_backend(active_pid), pg_sleep(0.002) "  \
    "FROM pg_replication_slots WHERE slot_name = '%s'; END; END LOOP; END$$"

bool held_wal_wants_round(const struct pgctl *pgctl, uint64_t taken_bytes) {
    const struct held_wal *held = &pgctl->space.held;
    bool has_work = pgctl->space.wal_is_short || held->dropped_at_redo != 0 ||
                    held->given_up_elsewhere != pgctl->slots.wanted.given_up_elsewhere;
    return has_work && pgctl->probe.answered &&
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

/* The WAL from here on stays, whichever slots are given up, and also after a checkpoint. */
static uint64_t find_kept_anyway(const struct pgctl *pgctl, const PGresult *found) {
    const struct slots *wanted = &pgctl->slots.wanted;
    uint64_t lsn = row_number(found, 0, "kept_anyway");
    lower_to(&lsn, pgctl->facts.archives ? pgctl->facts.archived.lsn : 0);
    for (const struct slot *member = wanted->list; member < wanted->list + wanted->count; member++) {
        int row = find_slot(found, member);
        if (member->is_needed && row >= 0 && (pgctl->facts.server == SERVER_PRIMARY || row_bool(found, row, "active")))
            lower_to(&lsn, row_number(found, row, "restart_lsn"));
    }
    return lsn;
}

/* This round advances a slot that is not in use as far as its member has got. */
static bool must_go(const struct pgctl *pgctl, const PGresult *found, int row, const struct slot *member) {
    uint64_t from = row_number(found, row, "restart_lsn"), half_left = pgctl->space.wal.left / 2;
    if (!pgctl->space.wal_is_short || from == 0 || (member->is_needed && pgctl->facts.server == SERVER_PRIMARY))
        return false;
    from = member->lsn > from ? member->lsn : from;
    uint64_t kept = find_kept_anyway(pgctl, found);
    lower_to(&kept, row_number(found, 0, "redo"));
    return from + (half_left > ROOM_FULL_BYTES ? half_left : ROOM_FULL_BYTES) <= kept;
}

/* PostgreSQL removes WAL only at a checkpoint, and the disk may be full before max_wal_size causes one. */
static bool checkpoint_frees_much(struct pgctl *pgctl, const PGresult *found) {
    struct held_wal *held = &pgctl->space.held;
    uint64_t oldest = PQntuples(found) > 0 ? result_oldest_lsn(found) : 0;
    if (!pgctl->space.wal_is_short || oldest == 0 || time_now() < held->checkpoint_at + CHECKPOINT_EVERY ||
        oldest + ROOM_FULL_BYTES + pgctl->space.wal.left > find_kept_anyway(pgctl, found))
        return false;
    held->checkpoint_at = time_now();
    return true;
}

static void judge_slot(struct pgctl *pgctl, const PGresult *found, const struct slot *member) {
    struct held_wal *held = &pgctl->space.held;
    unsigned place = member_place(member->id);
    int row = find_slot(found, member);
    if (row < 0 && held->slots[place] == SLOT_DROPPING) {
        pgctl_notice(pgctl, "dropped the slot of %s, because the disk of the WAL was nearly full", member->member);
        pgctl->facts.slots_given_up++;
        memcpy(pgctl->facts.given_up_for, member->member, sizeof pgctl->facts.given_up_for);
        held->slots[place] = SLOT_GIVEN_UP;
    }
    if (row >= 0 || !member->is_absent)
        held->slots[place] = SLOT_KEPT;
    if (row < 0 || !must_go(pgctl, found, row, member))
        return;
    statements_add(&pgctl->slots, DROP_SQL, row_text(found, row, "name"), row_text(found, row, "name"));
    held->slots[place] = SLOT_DROPPING;
    held->dropped_at_redo = row_number(found, 0, "redo");
}

/* A standby can remove WAL only after it has replayed a new checkpoint, so the primary makes one for it. */
bool held_wal_judge(struct pgctl *pgctl, const PGresult *found) {
    struct held_wal *held = &pgctl->space.held;
    const struct slots *wanted = &pgctl->slots.wanted;
    bool is_asked = wanted->given_up_elsewhere > held->given_up_elsewhere && pgctl->facts.server == SERVER_PRIMARY;
    held->given_up_elsewhere = wanted->given_up_elsewhere;
    held->round_at = time_now();
    if (PQntuples(found) == 0 || row_number(found, 0, "redo") != held->dropped_at_redo)
        held->dropped_at_redo = 0;
    for (unsigned i = 0; i < wanted->count; i++)
        judge_slot(pgctl, found, &wanted->list[i]);
    return is_asked || held->dropped_at_redo != 0 || checkpoint_frees_much(pgctl, found);
}

bool held_wal_is_given_up(const struct pgctl *pgctl, const struct slot *member) {
    return pgctl->space.held.slots[member_place(member->id)] != SLOT_KEPT;
}
