#include "pgctl/subscribers/subscribers.h"

#include <signal.h>

#include "base/str.h"
#include "config/libraries.h"
#include "model/slots.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "pgctl/state/services.h"
#include "pgctl/subscribers/slot_copies.h"
#include "pgctl/subscribers/slot_files.h"
#include "pgctl/subscribers/subscribers.sql.h"
#include "postgres/files/features.h"

#define FAILED_PAUSE msec(30000)
#define WAITS_LONG   msec(20000)

/* ---- reports on slots, whether or not the cluster's list has them ---- */

#define SLOT_LEFT_TEXT "can skip rows: it was not managed while this member was a standby"
#define SYNCS_LONG     msec(20000)

bool subscriber_retains_much(uint64_t retained, uint64_t most, uint64_t free_bytes) {
    return (most != 0 && retained >= most / 2) || retained >= free_bytes;
}

/* It may have more than `most` already: PostgreSQL looks only at checkpoints. */
bool subscriber_is_lost_first(uint64_t retained, uint64_t most, uint64_t free_bytes) {
    return most != 0 && (retained >= most || most - retained < free_bytes);
}

static uint64_t room_left(const struct subscribers *all) {
    return all->facts->room.size == 0 ? UINT64_MAX : all->facts->room.left;
}

/* The list has a dropped slot until every member has removed it. Meanwhile a subscriber can create another of that
 * name. NULL: the list does not mean this slot. */
static const Slot *listed_as(const struct subscribers *all, const char *name) {
    const struct slots *wanted = &all->slots->wanted;
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        if (strcmp(wanted->subscribers[i].name, name) == 0 &&
            (!wanted->subscribers[i].dropped || (all->facts->slots_ready & 1u << i) != 0))
            return &wanted->subscribers[i];
    return NULL;
}

/* As the primary: slots that retain much WAL. Also slots that ttorch does not keep: a full disk stops all. */
static void unmanaged_judge_retained(struct subscribers *all, const PGresult *found) {
    uint64_t most = all->config->postgresql.slot_keep_bytes, free_bytes = room_left(all);
    char retained_text[SIZE_TEXT_MAX], limit[SIZE_TEXT_MAX];
    for (int row = 0; row < PQntuples(found); row++) {
        uint64_t retained = row_number(found, row, "retained");
        const char *name = row_text(found, row, "name");
        if (*name == '\0' || row_bool(found, row, "lost") || !subscriber_retains_much(retained, most, free_bytes))
            continue;
        const struct remedy_text drop = sql_remedy_drop_slot(all->config->member, name);
        const char *remedy = listed_as(all, name) != NULL
                                 ? STR_FORMAT("start its subscriber, or ttorch slot drop %.63s", name)
                                 : drop.text;
        if (subscriber_is_lost_first(retained, most, free_bytes))
            problem_add(&all->problems, "slot", PROBLEM_WARNING, remedy,
                        "the slot %s keeps %s of WAL, and is lost at %s (postgresql.slot_keep)", name,
                        size_text(retained, retained_text), size_text(most, limit));
        else
            problem_add(&all->problems, "slot", PROBLEM_CRITICAL, remedy,
                        "the slot %s keeps %s of WAL, and the disk has only %s left", name,
                        size_text(retained, retained_text), size_text(free_bytes, limit));
    }
}

/* From version 16 on, PostgreSQL invalidates a logical slot when it replays the removal of catalog rows that the slot
 * needs. Before that, the slot skips rows or fails. */
static void mark_if_left(struct subscribers *all, const PGresult *found, int row) {
    if (!pgctl_is_primary(all->pgctl) && all->pgconf->primary_conninfo[0] != '\0' &&
        !pg_has(all->server_version / 10000, PG_STANDBY_DECODING) && row_bool(found, row, "logical"))
        subscriber_set_mark(all, row_text(found, row, "name"), MARK_LEFT, true);
}

static bool report_if_left(struct subscribers *all, const char *name) {
    if (!pgctl_is_primary(all->pgctl) || !slot_has_mark(pgctl_data_path(all->pgctl), name, MARK_LEFT))
        return false;
    problem_add(&all->problems, "slot_gap", PROBLEM_CRITICAL,
                STR_FORMAT("drop the slot %.63s, create it again, and let the subscriber copy all data again", name),
                "the slot %s " SLOT_LEFT_TEXT, name);
    return true;
}

/* Slots that a change of primary leaves behind, or has left behind.
 *
 * A standby keeps the slots that it had as the primary. Those that are read there, or that PostgreSQL copies, are
 * meant to be there. */
static void unmanaged_judge_unlisted(struct subscribers *all, const PGresult *found) {
    struct facts *facts = all->facts;
    const char *first = NULL;
    char names[100] = "";
    facts->slots_unlisted_count = 0;
    for (int row = 0; row < PQntuples(found); row++) {
        const char *name = row_text(found, row, "name");
        bool is_copy = !pgctl_is_primary(all->pgctl) && row_bool(found, row, "synced");
        const Slot *listed = listed_as(all, name);
        if (*name == '\0' || is_copy || (listed != NULL && (listed->made || listed->dropped)))
            continue;
        if (facts->slots_unlisted_count < SLOTS_UNLISTED_MAX)
            facts->slots_unlisted[facts->slots_unlisted_count++] = slot_name_hash(name);
        mark_if_left(all, found, row);
        if (listed != NULL || report_if_left(all, name) ||
            (!pgctl_is_primary(all->pgctl) && !row_is_null(found, row, "active_pid")))
            continue;
        first = first != NULL ? first : name;
        STR_ADD(names, "%s%s", names[0] != '\0' ? ", " : "", name);
    }
    if (first == NULL)
        return;
    const struct remedy_text drop = sql_remedy_drop_slot(all->config->member, first);
    struct problems *problems = &all->problems;
    if (!pgctl_is_primary(all->pgctl))
        problem_add(problems, "slot_not_kept", PROBLEM_WARNING, drop.text,
                    "this standby retains WAL for slots that ttorch does not manage and nobody reads: %s; drop those "
                    "that no subscriber needs",
                    names);
    else if (row_bool(found, found_row(found, first), "lost"))
        problem_add(problems, "slot_not_kept", PROBLEM_WARNING, drop.text,
                    "PostgreSQL has invalidated the first of these slots, which ttorch does not manage: %s", names);
    else
        problem_add(problems, "slot_not_kept", PROBLEM_WARNING, STR_FORMAT("ttorch slot add %.63s", first),
                    "a change of primary can lose the place of these subscribers' slots: %s", names);
}

/* As the primary: slots through which a subscription copies a table.
 *
 * A subscription copies each table through a slot of its own. If that slot is lost after the copy and before the table
 * has caught up, the subscription asks for it forever. Its name does not show whose it is, so it counts for each
 * slot of the same database and plugin. */
static void unmanaged_judge_syncing(struct subscribers *all, const PGresult *found) {
    const struct slots *wanted = &all->slots->wanted;
    const char *name = NULL;
    all->facts->slots_syncing = 0;
    for (unsigned i = 0; i < wanted->subscribers_count; i++) {
        int row = found_row(found, wanted->subscribers[i].name);
        if (row < 0 || row_is_null(found, row, "sync_slot"))
            continue;
        all->facts->slots_syncing |= 1u << i;
        name = row_text(found, row, "sync_slot");
    }
    if (name == NULL || all->syncs_since == 0)
        all->syncs_since = name != NULL ? time_now() : 0;
    if (name == NULL || time_now() < all->syncs_since + SYNCS_LONG)
        return;
    problem_add(&all->problems, "slot_not_kept", PROBLEM_WARNING,
                STR_FORMAT("wait; if no subscription uses it: %s", sql_remedy_drop_slot(NULL, name).text),
                "a subscription copies a table through the slot %s, which a failover loses", name);
}

const char subscribers_sql[] = SUBSCRIBERS_LIST_SLOTS_SQL;

/* ---- the primary ---- */

/* Its plugin or its database may be misspelt. The slots behind it must have their turn, too. */
static bool has_failed_lately(struct subscribers *all, const Slot *slot) {
    const struct subscriber *known = subscriber_of(all, slot->name);
    if (known->failed_at == 0)
        return false;
    problem_add(&all->problems, "slot", PROBLEM_WARNING,
                STR_FORMAT("ttorch slot drop %.63s, and add it correctly", slot->name),
                "the slot %s could not be created: %s", slot->name, known->why);
    return time_now() < known->failed_at + FAILED_PAUSE;
}

static void make_slot(struct subscribers *all, const Slot *slot, const PGresult *found) {
    if (!slot->logical)
        statements_add(all->statements, "SELECT pg_create_physical_replication_slot('%s', true)", slot->name);
    else if (!row_bool(found, 0, "can_decode"))
        problem_add(&all->problems, "slot", PROBLEM_WARNING, "ttorch restart --pending",
                    "the slot %s requires a restart of PostgreSQL with wal_level = logical", slot->name);
    else if (!has_failed_lately(all, slot))
        subscriber_ask(all, slot->name, slot->database, "SELECT pg_create_logical_replication_slot('%s', '%s'%s)",
                       slot->name, slot->plugin, subscribers_are_synchronized(all) ? ", false, false, true" : "");
}

/* What the slot really is: somebody may have made it before it was added to the list, or renamed its
 * database. */
static void tell_found(struct subscribers *all, const PGresult *found, int row) {
    Slot *slot = &all->facts->slot_found;
    *slot = (Slot){.logical = row_bool(found, row, "logical"), .made = true};
    STR_SET(slot->name, "%s", row_text(found, row, "name"));
    STR_SET(slot->plugin, "%s", row_text(found, row, "plugin"));
    STR_SET(slot->database, "%s", row_text(found, row, "database"));
}

/* PostgreSQL copies only slots that are marked so, and marks none that is in use: its subscriber connects again. If
 * that fails, the subscriber is left alone for a while. */
static void mark_for_copies(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    const struct subscriber *known = subscriber_of(all, slot->name);
    if (!subscribers_are_synchronized(all) || !row_bool(found, row, "logical") || row_bool(found, row, "failover"))
        return;
    if (known->failed_at != 0)
        problem_add(&all->problems, "slot", PROBLEM_WARNING, "stop its subscriber for a minute",
                    "the slot %s cannot be copied yet: %s", slot->name, known->why);
    if (all->session != NULL || (known->failed_at != 0 && time_now() < known->failed_at + FAILED_PAUSE))
        return;
    if (!row_is_null(found, row, "active_pid"))
        (void)kill((pid_t)row_number(found, row, "active_pid"), SIGTERM);
    subscriber_ask(all, slot->name, "", "ALTER_REPLICATION_SLOT \"%s\" (FAILOVER true)", slot->name);
}

static void report_unusable(struct subscribers *all, const Slot *slot, const char *why) {
    problem_add(
        &all->problems, "slot_gap", PROBLEM_CRITICAL,
        STR_FORMAT("ttorch slot drop %.63s, add it again, and let the subscriber copy all data again", slot->name),
        "the slot %s %s", slot->name, why);
}

/* The slot stays, because its subscriber may have missed nothing. Only an operator can tell. */
static void report_gap(struct subscribers *all, const Slot *slot) {
    char lsn[LSN_TEXT_MAX], why[80] = "it may have read too far before one of several failovers";
    if (slot->gap_unready)
        STR_SET(why, "the slot was not ready on the new primary");
    else if (slot->gap_by_hand)
        STR_SET(why, "it may have read from a member that ran outside of ttorch");
    else if (slot->gap_lsn != 0)
        STR_SET(why, "it may have read beyond %s before the failover", lsn_text(slot->gap_lsn, lsn));
    problem_add(&all->problems, "slot_gap", PROBLEM_CRITICAL,
                STR_FORMAT("compare or copy its data again, then run: ttorch slot resolve %.63s", slot->name),
                "the subscriber of the slot %s can have missed rows: %s", slot->name, why);
}

/* It skips nothing, because it follows the timelines. But it cannot continue from WAL that the new primary lacks. */
static void report_physical_ahead(struct subscribers *all, const Slot *slot) {
    char lsn[LSN_TEXT_MAX];
    problem_add(
        &all->problems, "slot_gap", PROBLEM_CRITICAL,
        STR_FORMAT("if it receives nothing, move its newer WAL away; then run: ttorch slot resolve %.63s", slot->name),
        "the subscriber of the slot %s may be unable to continue: it can have WAL beyond %s", slot->name,
        slot->gap_lsn != 0 ? lsn_text(slot->gap_lsn, lsn) : "one of several failovers");
}

static bool has_other_database(const Slot *slot, const PGresult *found, int row) {
    return slot->logical && row_bool(found, row, "logical") &&
           strcmp(slot->database, row_text(found, row, "database")) != 0;
}

static bool keep_at_primary(struct subscribers *all, const Slot *slot, const PGresult *found) {
    struct subscriber *known = subscriber_of(all, slot->name);
    int row = found_row(found, slot->name);
    if (row < 0 && !slot->made)
        make_slot(all, slot, found);
    else if (row < 0)
        report_unusable(all, slot, "is missing, so its subscriber would miss rows");
    if (row < 0)
        return false;
    bool is_lost = row_bool(found, row, "lost"),
         was_left = slot_has_mark(pgctl_data_path(all->pgctl), slot->name, MARK_LEFT);
    if (is_lost || was_left) {
        report_unusable(all, slot,
                        is_lost ? "was unused for too long, or left on a standby: PostgreSQL has invalidated it"
                                : SLOT_LEFT_TEXT);
        if (!slot->made) /* else a primary that lacks it would create a new one under its subscriber */
            tell_found(all, found, row);
        return false;
    }
    if (row_bool(found, row, "logical") && row_is_null(found, row, "confirmed_lsn"))
        return false; /* it is still being created */
    if (!slot->made || (all->slots->wanted.records_gaps && has_other_database(slot, found, row)))
        tell_found(all, found, row);
    if (slot->gap_epoch != 0) {
        known->was_unready = false;
        if (slot->logical || slot->gap_unready || slot->gap_by_hand)
            report_gap(all, slot);
        else
            report_physical_ahead(all, slot);
    } else if (known->was_unready && !all->slots->wanted.records_gaps)
        report_unusable(all, slot, "was not ready here before the promotion, so its subscriber can have missed rows");
    mark_for_copies(all, slot, found, row);
    return true;
}

/* ---- a round ---- */

/* An operator has dropped it. True while it is there. A subscriber that still uses it is disconnected, and may come
 * back at once. The request does not cover a slot that the subscriber creates afterwards under the same name. */
static bool drop_slot(struct subscribers *all, const Slot *slot, const PGresult *found) {
    struct subscriber *known = subscriber_of(all, slot->name);
    int row = found_row(found, slot->name);
    known->sql[0] = '\0';
    known->failed_at = 0;
    known->was_unready = known->installs = false;
    bool is_copy = row >= 0 && !pgctl_is_primary(all->pgctl) && row_bool(found, row, "synced");
    known->was_gone |=
        row < 0 || (is_copy && known->there.is_new); /* PostgreSQL then reuses its copy for the new slot */
    if (row >= 0 && known->was_gone)
        subscriber_set_mark(all, slot->name, MARK_NEW, true);
    if (known->was_gone || slot_has_mark(pgctl_data_path(all->pgctl), slot->name, MARK_NEW))
        return false;
    if (is_copy)
        return true; /* PostgreSQL removes it, once the primary's is gone */
    statements_take(all->statements, SUBSCRIBERS_DROP_USED_SLOT_SQL(slot->name));
    return true;
}

/* PostgreSQL loads the plugin only for a subscriber, not when it copies or advances a slot. Every installation has
 * pgoutput: if that is not found either, the libraries are in a place that ttorch does not know. */
static bool has_plugin(struct subscribers *all, const Slot *slot, const PGresult *found) {
    const char *programs = all->config->postgresql.bin_directory;
    if (!slot->logical || !slot->made || !row_bool(found, 0, "usual_libraries") ||
        library_is_installed(programs, NULL, slot->plugin) || !library_is_installed(programs, NULL, "pgoutput"))
        return true;
    problem_add(&all->problems, "slot", PROBLEM_WARNING, "install the plugin's package on this host",
                "the slot %s needs the plugin %s, which is not installed", slot->name, slot->plugin);
    return false;
}

static bool keep_slot(struct subscribers *all, const Slot *slot, const PGresult *found) {
    struct subscriber *known = subscriber_of(all, slot->name);
    known->was_gone = false;
    subscriber_set_mark(all, slot->name, MARK_NEW, false);
    bool is_ready = pgctl_is_primary(all->pgctl) ? keep_at_primary(all, slot, found) : copies_keep(all, slot, found);
    if (is_ready) /* as a copy, whose catalog rows were checked */
        subscriber_set_mark(all, slot->name, MARK_LEFT, false);
    if (!pgctl_is_primary(all->pgctl))
        known->was_unready = slot->made && !is_ready;
    subscriber_set_mark(all, slot->name, MARK_READY, is_ready);
    return has_plugin(all, slot, found) && is_ready;
}

/* Several standbys restart by themselves, one after the other. Commits wait for a single one, so an operator decides.
 */
static void judge_waiting(struct subscribers *all) {
    struct subscribers *subscribers = all;
    const char *name = all->facts->slot_waits;
    if (name[0] == '\0')
        subscribers->waits_since = 0;
    else if (subscribers->waits_since == 0)
        subscribers->waits_since = time_now();
    else if (time_now() > subscribers->waits_since + WAITS_LONG)
        problem_add(&subscribers->problems, "restart", PROBLEM_WARNING, "ttorch restart --pending",
                    "PostgreSQL must restart for the slot %s: until then a failover to this member loses its place",
                    name);
}

void subscribers_judge(struct subscribers *all, const PGresult *found) {
    const struct slots *wanted = &all->slots->wanted;
    uint32_t ready = 0, absent = 0;
    all->problems.count = 0;
    all->facts->slot_found.name[0] = all->facts->slot_waits[0] = '\0';
    all->has_no_logical = true;
    for (int row = 0; row < PQntuples(found); row++)
        all->has_no_logical &= !row_bool(found, row, "logical");
    copies_begin(all);
    for (unsigned i = 0; i < wanted->subscribers_count; i++) {
        const Slot *slot = &wanted->subscribers[i];
        if (slot->dropped ? drop_slot(all, slot, found) : keep_slot(all, slot, found))
            ready |= 1u << i;
        absent |= (uint32_t)(!slot->made && found_row(found, slot->name) < 0) << i;
    }
    all->facts->slots_absent = absent;
    all->facts->slots_ready = ready;
    judge_waiting(all);
    unmanaged_judge_unlisted(all, found);
    if (pgctl_is_primary(all->pgctl)) {
        unmanaged_judge_retained(all, found);
        unmanaged_judge_syncing(all, found);
        return;
    }
    if (all->answered_at != 0) /* until there is a new primary, the failover needs to know it */
        all->facts->slots_syncing = 0;
    if (wanted->subscribers_count > 0)
        copies_end(all);
}

void subscribers_read_marks(struct subscribers *all) {
    const struct slots *wanted = &all->slots->wanted;
    all->facts->slots_ready = 0;
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        if (slot_has_mark(pgctl_data_path(all->pgctl), wanted->subscribers[i].name, MARK_READY))
            all->facts->slots_ready |= 1u << i;
}

bool subscribers_wait(const struct subscribers *all) {
    const struct slots *wanted = &all->slots->wanted;
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        if (wanted->subscribers[i].dropped != ((all->facts->slots_ready & 1u << i) == 0))
            return true;
    return false;
}

enum slot_copies subscribers_copies(const struct subscribers *all) {
    const struct slots *wanted = &all->slots->wanted;
    if (!all->slots->known) /* as the last daemon had it */
        return all->copies_before;
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        if (wanted->subscribers[i].logical) /* dropped ones, too: they may still be there */
            return subscribers_are_synchronized(all) ? COPY_BY_POSTGRESQL : COPY_BY_TTORCH;
    /* ttorch keeps wal_level = logical while any logical slot exists, or PostgreSQL would not start. */
    return all->has_no_logical ? COPY_NONE : all->copies_before;
}

void subscribers_cancel_install(struct subscribers *all) {
    for (unsigned i = 0; i < SUBSCRIBERS_MAX; i++)
        all->list[i].installs = false;
}

void subscribers_forget(struct subscribers *all) {
    child_cancel(&all->child);
    pgctl_end_session(&all->session);
    for (unsigned i = 0; i < SUBSCRIBERS_MAX; i++) {
        all->list[i].sql[0] = '\0';
        all->list[i].failed_at = 0;
    }
    all->problems.count = 0;
    subscribers_read_marks(all);
}
