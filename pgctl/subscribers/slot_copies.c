#include "pgctl/subscribers/slot_copies.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/str.h"
#include "net/row.h"
#include "net/sql.h"
#include "pgctl/state/services.h"
#include "pgctl/subscribers/slot_copies.sql.h"
#include "pgctl/subscribers/slot_files.h"
#include "pgctl/subscribers/subscribers.h"

#define ASK_MS        10000
#define STATE_AGE_MAX msec(60000)
#define INSTALL_AGAIN msec(600000) /* after PostgreSQL did not take a copy: another restart would hardly help */
#define NOTICE_TIME   msec(900)    /* longer than a report and the commit of a switchover that was accepted before it */

/* A position that this server has not replayed yet has no file either. */
static bool lacks_wal(const struct subscribers *all, const PGresult *found, uint64_t lsn) {
    return lsn < row_number(found, 0, "replayed") &&
           !slot_has_wal(pgctl_data_path(all->pgctl), lsn, row_number(found, 0, "segment_size"));
}

/* ---- the one rule for dropping a copy ---- */

/* A database can be renamed, so its recorded name counts only until the primary has told its OID. */
static bool is_of_kind(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    const struct primary_slot *there = &subscriber_of(all, slot->name)->there;
    if (strcmp(row_text(found, row, "plugin"), slot->plugin) != 0)
        return false;
    if (there->exists)
        return row_number(found, row, "database_oid") == there->database_oid;
    return strcmp(row_text(found, row, "database"), slot->database) == 0;
}

/* The slots of a former primary keep PostgreSQL from copying any slot. They are as good as copies until a subscriber
 * reads on at the new primary, or until this server lacks a slot. */
static bool needs_synchronizing(struct subscribers *all, const PGresult *found) {
    const struct slots *wanted = &all->slots->wanted;
    EACH_ITEM(const Slot, slot, wanted->subscribers, wanted->subscribers_count) {
        const struct primary_slot *there = &subscriber_of(all, slot->name)->there;
        int row = found_row(found, slot->name);
        if (slot->logical && !slot->dropped && there->exists &&
            (row < 0 || row_bool(found, row, "lost") || there->confirmed_lsn > row_number(found, row, "confirmed_lsn")))
            return true;
    }
    return false;
}

/* A copy that PostgreSQL keeps, or that a subscriber reads, is never dropped without an operator's request. */
static bool is_in_use(const PGresult *found, int row) {
    return row_bool(found, row, "synced") || !row_is_null(found, row, "active_pid");
}

/* Why no subscriber could use a copy; NULL if one could. A former primary's slot counts as a copy. */
static const char *reason_to_drop(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    if (is_in_use(found, row))
        return NULL;
    if (row_bool(found, row, "lost"))
        return "PostgreSQL has invalidated it";
    if (!subscriber_of(all, slot->name)->there.exists)
        return NULL;
    if (!is_of_kind(all, slot, found, row))
        return "it is left from an earlier slot of this name";
    if (!slot->logical)
        return row_is_null(found, row, "restart_lsn") ? "it keeps no WAL" : NULL;
    bool is_gone = !subscribers_are_synchronized(all) && lacks_wal(all, found, row_number(found, row, "restart_lsn"));
    return is_gone ? "its WAL is gone" : NULL;
}

/* Why a usable copy is in the way of a better one; NULL if it stays. This member may be promoted before it has the new
 * copy, so none is replaced while the primary changes. */
static const char *reason_to_replace(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    const struct primary_slot *there = &subscriber_of(all, slot->name)->there;
    if (is_in_use(found, row) || !there->exists || all->slots->wanted.primary_changes)
        return NULL;
    if (!slot->logical) {
        bool holds_rows = !row_is_null(found, row, "xmin");
        bool new_one_has_all = row_number(found, 0, "restartpoint") <= there->restart_lsn;
        return holds_rows && new_one_has_all ? "it holds back VACUUM" : NULL;
    }
    bool is_in_the_way = subscribers_are_synchronized(all) && needs_synchronizing(all, found);
    return is_in_the_way ? "it keeps PostgreSQL from copying the primary's slots" : NULL;
}

/* The leader accepts a switchover by this member's last report. So a usable copy is first reported as not ready. */
static bool must_tell_first(struct subscriber *known, bool is_replaced) {
    if (!is_replaced)
        known->replaced_from = 0;
    else if (known->replaced_from == 0)
        known->replaced_from = time_now() + NOTICE_TIME;
    return time_now() < known->replaced_from;
}

/* ---- physical slots ---- */

/* A copy that was ready stays so if it is ahead of the primary's slot: the subscriber has confirmed that position to an
 * earlier primary. */
static bool keep_physical(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    const struct primary_slot *there = &subscriber_of(all, slot->name)->there;
    char lsn[LSN_TEXT_MAX];
    if (row < 0) {
        statements_add(all->statements, "SELECT pg_create_physical_replication_slot('%s', true)", slot->name);
        return false;
    }
    uint64_t here = row_number(found, row, "restart_lsn"), replayed = row_number(found, 0, "replayed");
    uint64_t to = there->restart_lsn < replayed ? there->restart_lsn : replayed;
    if (here != 0 && to > here)
        statements_take(all->statements, SLOT_COPIES_ADVANCE_PHYSICAL_SQL(lsn_text(to, lsn), slot->name));
    uint64_t segment_size = row_number(found, 0, "segment_size");
    uint64_t kept_from = segment_size != 0 ? here - here % segment_size : here;
    return slot_has_mark(pgctl_data_path(all->pgctl), slot->name, MARK_READY) ||
           (there->exists && (kept_from <= there->restart_lsn || there->restart_lsn == 0));
}

/* ---- prepared transactions ---- */

/* A subscriber turns two-phase decoding on when it connects, and only on the primary's slot. A copy without it sends a
 * prepared transaction a second time. A copy with another position sends a commit without its transaction, or the
 * transaction twice; PostgreSQL 17 does not copy that position. It matters until decoding begins after it. */
static bool prepares_alike(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    const struct primary_slot *there = &subscriber_of(all, slot->name)->there;
    bool two_phase = row_bool(found, row, "two_phase");
    if (!there->exists)
        return !two_phase || slot_has_mark(pgctl_data_path(all->pgctl), slot->name, MARK_READY);
    if (!two_phase || !there->two_phase)
        return two_phase == there->two_phase;
    uint64_t here = slot_read_two_phase_at(pgctl_data_path(all->pgctl), slot->name);
    uint64_t restart_lsn = row_number(found, row, "restart_lsn");
    return here == there->two_phase_at || (restart_lsn >= here && restart_lsn >= there->two_phase_at);
}

/* ---- logical slots before PostgreSQL 17 ---- */

/* Transactions are counted in a circle. */
static bool not_after(uint32_t a, uint32_t b) { return (int32_t)(a - b) <= 0; }

/* The primary's slot has always kept the rows from its own catalog_xmin on. From the moment when our feedback holds
 * them too, they stay even if that slot moves on. */
static bool has_catalog_rows(struct subscribers *all, struct subscriber *known, uint32_t xmin, bool was_ready) {
    uint32_t fed_back = all->fed_back;
    if (fed_back == 0 || !not_after(fed_back, xmin)) {
        known->needed_xmin = 0;
        return was_ready && known->there.exists && not_after(known->there.catalog_xmin, xmin);
    }
    if (known->needed_xmin == 0)
        known->needed_xmin = known->there.catalog_xmin;
    return known->needed_xmin != 0 && not_after(known->needed_xmin, xmin);
}

/* PostgreSQL moves restart_lsn only to a position whose snapshot it has saved. A slot that has never moved needs none:
 * decoding then begins as it did when the slot was created. */
static bool can_begin_decoding(struct subscribers *all, const struct subscriber *known, uint64_t restart_lsn) {
    const struct primary_slot *there = &known->there;
    struct error error;
    bool is_same = there->exists && there->restart_lsn == restart_lsn;
    if (slot_has_snapshot(pgctl_data_path(all->pgctl), restart_lsn) || (is_same && there->snapshot_bytes == 0))
        return true;
    if (!is_same || strlen(there->snapshot) != 2 * (size_t)there->snapshot_bytes)
        return false;
    if (slot_write_snapshot(pgctl_data_path(all->pgctl), restart_lsn, there->snapshot, &error) == OK)
        return true;
    pgctl_notice(all->pgctl, "slots: %s", error.text);
    return false;
}

/* The second call lets restart_lsn and catalog_xmin catch up: the first one moves them by only one step. */
static void advance_logical(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    struct subscriber *known = subscriber_of(all, slot->name);
    const struct primary_slot *there = &known->there;
    uint64_t here = row_number(found, row, "confirmed_lsn"), replayed = row_number(found, 0, "replayed");
    uint64_t to = there->confirmed_lsn < replayed ? there->confirmed_lsn : replayed;
    char lsn[LSN_TEXT_MAX];
    if (known->failed_at != 0)
        problem_add(&all->problems, "slot", PROBLEM_WARNING, "ttorch log",
                    "the copy of the slot %s could not be advanced: %s", slot->name, known->why);
    bool is_behind = to > here || there->restart_lsn > row_number(found, row, "restart_lsn") ||
                     !not_after(there->catalog_xmin, (uint32_t)row_number(found, row, "xmin"));
    if (!there->exists || !is_behind || here > replayed || known->advanced_for == all->answers)
        return;
    known->advanced_for = all->answers;
    sql_owned char *sql = SLOT_COPIES_ADVANCE_LOGICAL_SQL(lsn_text(to, lsn), slot->name);
    subscriber_ask(all, slot->name, row_text(found, row, "database"), "%s", sql);
}

static void want_restart(struct subscribers *all, const Slot *slot) {
    STR_SET(all->facts->slot_waits, "%s", slot->name);
}

/* The shutdown before an installation can remove the WAL that the copy needs. It never removes the current segment. */
static bool may_install(const struct subscriber *known, const PGresult *found) {
    if (known->installed_at == 0 || time_now() > known->installed_at + INSTALL_AGAIN)
        return true;
    uint64_t replayed = row_number(found, 0, "replayed"), segment_size = row_number(found, 0, "segment_size");
    return known->lost_wal && segment_size != 0 && known->there.restart_lsn >= replayed - replayed % segment_size;
}

static bool keep_installed(struct subscribers *all, const Slot *slot, const PGresult *found, int row) {
    struct subscriber *known = subscriber_of(all, slot->name);
    known->replaces = row >= 0 && known->there.exists && known->there.two_phase != row_bool(found, row, "two_phase");
    known->installs = (row < 0 || known->replaces) && known->there.state[0] != '\0' &&
                      !lacks_wal(all, found, known->there.restart_lsn) && may_install(known, found);
    if (known->installs)
        want_restart(all, slot);
    if (row < 0)
        return false;
    if (!known->replaces)
        known->installed_at = 0;
    bool was_ready = slot_has_mark(pgctl_data_path(all->pgctl), slot->name, MARK_READY);
    uint64_t restart_lsn = row_number(found, row, "restart_lsn");
    if (all->answered_at == 0)
        return was_ready;
    bool has_rows = has_catalog_rows(all, known, (uint32_t)row_number(found, row, "xmin"), was_ready);
    bool decodes = was_ready || can_begin_decoding(all, known, restart_lsn);
    advance_logical(all, slot, found, row);
    return has_rows && decodes && !lacks_wal(all, found, restart_lsn) && prepares_alike(all, slot, found, row) &&
           row_number(found, row, "confirmed_lsn") <= row_number(found, 0, "replayed");
}

void subscribers_install(struct subscribers *all) {
    struct error error;
    bool is_fresh = all->answered_at != 0 && time_now() < all->answered_at + STATE_AGE_MAX;
    EACH_ITEM(struct subscriber, known, all->list, SUBSCRIBERS_MAX) {
        bool installs = known->installs && is_fresh && known->there.state[0] != '\0';
        known->installs = false;
        if (!installs || !subscribers_list_has(&all->slots->wanted, known->name))
            continue;
        if (slot_write_state(pgctl_data_path(all->pgctl), known->name, known->there.state, known->replaces, &error) ==
            FAILED)
            pgctl_notice(all->pgctl, "slots: could not copy %s: %s", known->name, error.text);
        known->needed_xmin = 0;
        known->installed_at = time_now();
        known->lost_wal = false;
    }
    all->facts->slot_waits[0] = '\0';
}

/* ---- each slot ---- */

bool copies_keep(struct subscribers *all, const Slot *slot, const PGresult *found) {
    int row = found_row(found, slot->name);
    if (!slot->made)
        return false;
    const char *reason = row >= 0 ? reason_to_drop(all, slot, found, row) : NULL;
    const char *better = row >= 0 && reason == NULL ? reason_to_replace(all, slot, found, row) : NULL;
    if (must_tell_first(subscriber_of(all, slot->name), better != NULL))
        return false;
    if (reason == NULL)
        reason = better;
    if (reason != NULL) {
        subscriber_of(all, slot->name)->lost_wal = lacks_wal(all, found, row_number(found, row, "restart_lsn"));
        pgctl_notice(all->pgctl, "slots: replacing the copy of %s, because %s", slot->name, reason);
        statements_add(all->statements, "SELECT pg_drop_replication_slot('%s') WHERE pg_is_in_recovery()", slot->name);
        return false;
    }
    if (row >= 0 && (row_bool(found, row, "lost") || !is_of_kind(all, slot, found, row)))
        return false;
    if (!slot->logical)
        return keep_physical(all, slot, found, row);
    if (!subscribers_are_synchronized(all))
        return keep_installed(all, slot, found, row);
    if (!row_bool(found, 0, "can_decode")) /* it has wal_level = logical from the next start on */
        want_restart(all, slot);
    /* PostgreSQL keeps a copy temporary until it can decode, and invalidates one that no longer can. */
    return row >= 0 && prepares_alike(all, slot, found, row);
}

/* ---- what the primary says ---- */

static void read_slot(struct subscribers *all, const char *line) {
    char name[64], own[SLOT_NAME_MAX];
    struct primary_slot there = {.exists = true};
    int is_new = 0;
    slot_name(own, all->config->member);
    all->reading = NULL;
    int count = sscanf(line, "= %63s %" SCNu64 " %" SCNu64 " %" SCNu32 " %" SCNu32 " %" SCNu32 " %d %" SCNx64, name,
                       &there.restart_lsn, &there.confirmed_lsn, &there.catalog_xmin, &there.snapshot_bytes,
                       &there.database_oid, &is_new, &there.two_phase_at);
    if (count < 7)
        return;
    there.two_phase = count == 8;
    there.is_new = is_new != 0;
    there.two_phase_at = htobe64(there.two_phase_at); /* restores the order that the bytes have in the file */
    if (strcmp(name, own) == 0)
        all->coming_own = there;
    else if (subscribers_list_has(&all->slots->wanted, name)) {
        all->reading = &subscriber_of(all, name)->coming;
        *all->reading = there;
    }
}

static void append(char *text, size_t size, const char *more) {
    size_t length = strlen(text);
    if (length + strlen(more) < size)
        memcpy(text + length, more, strlen(more) + 1);
}

static void on_line(void *user, const char *line) {
    struct subscribers *all = user;
    struct primary_slot *reading = all->reading;
    if (line[0] == '=')
        read_slot(all, line);
    else if (reading != NULL && str_starts_with(line, "# "))
        append(reading->state, sizeof reading->state, line + 2);
    else if (reading != NULL && str_starts_with(line, "+ "))
        append(reading->snapshot, sizeof reading->snapshot, line + 2);
}

/* Only a whole answer of a primary counts, and that has the slot through which this member streams. */
static void on_asked(void *user, const struct child_result *result) {
    struct subscribers *all = user;
    struct error error;
    if (child_succeeded(result, &error) == FAILED) {
        pgctl_notice(all->pgctl, "slots: the primary does not say how far its subscribers are: %s", error.text);
        return;
    }
    if (!all->coming_own.exists)
        return;
    all->has_news = all->answered_at == 0;
    EACH_ITEM(struct subscriber, known, all->list, SUBSCRIBERS_MAX) {
        all->has_news |= known->there.confirmed_lsn != known->coming.confirmed_lsn;
        known->there = known->coming;
    }
    all->fed_back = all->coming_own.catalog_xmin;
    all->answered_at = time_now();
    all->answers++;
    if (all->has_news)
        all->look_soon(all->pgctl);
}

static void ask_primary(struct subscribers *all) {
    const struct slots *wanted = &all->slots->wanted;
    char program[PATH_MAX], conninfo[sizeof all->upstream + 32], own[SLOT_NAME_MAX],
        names[SUBSCRIBERS_MAX * 70] = "", sql[sizeof names + 2048];
    const char *const argv[] = {
        pgctl_program(all->pgctl, "psql", program), "-XAtq", "--no-password", "-d", conninfo, "-c", sql, NULL};
    struct child_config config = {.argv = argv,
                                  .variable = sql_program_variable(argv[0]),
                                  .deadline_ms = ASK_MS,
                                  .line = on_line,
                                  .ended = on_asked,
                                  .user = all};
    struct error error;
    STR_SET(conninfo, "%s dbname=%s", all->upstream,
            session_uses_spare_database(all->slots->session) ? "template1" : "postgres");
    slot_name(own, all->config->member);
    for (unsigned i = 0; i < wanted->subscribers_count; i++)
        STR_ADD(names, ", '%s'", wanted->subscribers[i].name);
    sql_store(sql, sizeof sql,
              SLOT_COPIES_PRIMARY_SQL(STR_FORMAT("%d", TWO_PHASE_AT_OFFSET),
                                      subscribers_are_synchronized(all) ? "false" : "true",
                                      STR_FORMAT("%d", SLOT_SNAPSHOT_MAX / 2 + 1), own, names));
    all->reading = NULL;
    all->coming_own.exists = false;
    for (unsigned i = 0; i < SUBSCRIBERS_MAX; i++)
        all->list[i].coming = (struct primary_slot){0};
    if (child_spawn(&all->child, all->loop, &config, &error) == FAILED)
        pgctl_notice(all->pgctl, "slots: %s", error.text);
}

/* The positions of an earlier primary may lie beyond the fork: a copy that went there would skip commits of the new
 * one. The connection string names the epoch, so it differs for each primary. */
void copies_begin(struct subscribers *all) {
    const struct upstream *primary = relayed_primary(all->pgctl);
    char conninfo[sizeof all->pgconf->primary_conninfo];
    memcpy(conninfo, all->pgconf->primary_conninfo, sizeof conninfo);
    if (primary != NULL && conninfo[0] != '\0')
        pgconf_conninfo(conninfo, sizeof conninfo, all->config, all->pgpass_path, primary, all->facts->upstream_name,
                        "postgres");
    if (strcmp(all->upstream, conninfo) == 0)
        return;
    STR_SET(all->upstream, "%s", conninfo);
    child_cancel(&all->child);
    all->answered_at = 0;
    all->fed_back = 0;
    all->has_news = false;
    for (unsigned i = 0; i < SUBSCRIBERS_MAX; i++) {
        all->list[i].there = (struct primary_slot){0};
        all->list[i].needed_xmin = 0;
    }
}

/* The round that an answer has caused does not ask again: a busy subscriber always has news. */
void copies_end(struct subscribers *all) {
    if (!all->has_news && all->child == NULL && all->upstream[0] != '\0')
        ask_primary(all);
    all->has_news = false;
}
