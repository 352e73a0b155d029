/* Commands about backups, and the return of the whole cluster to one of them. */
#include "model/applying.h"

#include "base/str.h"
#include "model/backup_access.h"
#include "model/operations/conflicts.h"
#include "model/restore.h"
#include "model/sites.h"
#include "model/upgrade/upgrade.h"

static void apply_ask_for_full_backup(Backup *backup, uint64_t index) {
    backup->asked = index;
    backup->asked_kind = BACKUP_FULL;
    backup->full_asked = 0;
}

/* WAL was not archived while the repository was read-only, so a claim needs a full backup. */
static enum applied set_access(Backup *backup, BackupAccess access, uint64_t index, struct error *why) {
    if (access == ACCESS_READ_ONLY) {
        backup_set_read_only(backup);
        return APPLIED;
    }
    if (access != ACCESS_CLAIMED) {
        if (!backup_is_read_only(backup))
            return void_because(why, "a staging copy needs the read-only repository of another cluster");
        backup->staging = access;
        return APPLIED;
    }
    if (backup_is_staging(backup) && backup_is_read_only(backup))
        return void_because(why, "a staging copy never writes to the repository from which it was made");
    if (!backup_is_of_copy(backup))
        return void_because(why, "this cluster already writes to its repository");
    if (!backup_is_read_only(backup)) {
        backup->foreign_place = 0;
        backup->staging = ACCESS_UNCHANGED;
        return APPLIED;
    }
    backup_claim_place(backup);
    backup->own_archive = false; /* a copy archives by ttorch's command */
    apply_ask_for_full_backup(backup, index);
    return APPLIED;
}

/* What is known of the backups in a repository stays as long as that is the same. */
enum applied apply_set_backup(Topology *topology, const struct applying *applying, struct error *why) {
    Backup *backup = &applying->history->backup, wanted = applying->command->body.set_backup;
    if (wanted.settings.size == 0 && backup->settings.size == 0 && wanted.access != ACCESS_CLAIMED)
        return void_because(why, "backups are not enabled");
    if (wanted.access != ACCESS_UNCHANGED && wanted.settings.size == 0) {
        if (set_access(backup, wanted.access, applying->index, why) != APPLIED)
            return VOID_COMMAND;
        remember(applying, HISTORY_NOTE, topology->epoch, 0);
        return APPLIED;
    }
    wanted.foreign_place = backup->foreign_place;
    wanted.staging = backup->staging;
    wanted.restored_ms = backup->restored_ms;
    wanted.trusted = backup->trusted;
    wanted.doubt_index = backup->doubt_index;
    wanted.enabled_index = topology->protocol >= PROTOCOL_OF_GRANTS ? applying->index : 0;
    if (topology->protocol >= PROTOCOL_OF_GRANTS) /* without its time, so the next test is due at once */
        memcpy(wanted.drill.failure, backup->drill.failure, sizeof wanted.drill.failure);
    if (wanted.access == ACCESS_READ_ONLY)
        backup_set_read_only(&wanted);
    wanted.access = ACCESS_UNCHANGED;
    bool is_new = wanted.is_new;
    wanted.is_new = false;
    if (!is_new && strcmp(wanted.repository, backup->repository) == 0 && strcmp(wanted.stanza, backup->stanza) == 0) {
        wanted.own_has_gap = backup->own_has_gap;
        wanted.last = backup->last;
        wanted.full = backup->full;
        wanted.drill = backup->drill;
        wanted.enabled_index = backup->enabled_index;
        wanted.complete_ms = backup->complete_ms;
        wanted.fork = backup->fork;
        wanted.fork_index = backup->fork_index;
        wanted.version_index = backup->version_index;
        if (topology->protocol >= PROTOCOL_OF_GRANTS) {
            wanted.asked = backup->asked;
            wanted.asked_kind = backup->asked_kind;
            wanted.full_asked = backup->full_asked;
            wanted.drill_asked = backup->drill_asked;
        }
    }
    if (wanted.settings.size > 0 && wanted.last.ended_ms == 0 &&
        !backup_is_read_only(&wanted)) /* also if the first one has just failed */
        apply_ask_for_full_backup(&wanted, applying->index);
    *backup = wanted;
    remember(applying, HISTORY_NOTE, topology->epoch, 0);
    return APPLIED;
}

/* A backup that was under way already may lack what the operator has written before the request. */
static bool began_before(const Topology *topology, const BackupRun *run, uint64_t asked) {
    return topology->protocol >= PROTOCOL_OF_GRANTS && run->began_index != 0 && run->began_index < asked;
}

/* What a standby could not do, the primary does next. */
static bool ends_request(const Topology *topology, const Backup *backup, const BackupRun *run) {
    if ((backup->asked_kind == BACKUP_DRILL) != (run->kind == BACKUP_DRILL) ||
        began_before(topology, run, backup->asked))
        return false;
    if (run->failure[0] != '\0')
        return run->kind == BACKUP_DRILL || run->member == topology->primary.member;
    return run->kind == backup->asked_kind || run->kind == BACKUP_FULL;
}

/* A second full backup that nobody has asked for would make an old one expire too early. */
static void answer_full_request(const Topology *topology, Backup *backup, const BackupRun *run) {
    if (run->kind != BACKUP_FULL || run->failure[0] != '\0' || backup->full_asked == 0 ||
        began_before(topology, run, backup->full_asked))
        return;
    backup->asked_kind = BACKUP_INCREMENTAL;
    backup->full_asked = 0;
}

/* A test that passes late says nothing about the WAL on which another one has failed. */
static bool is_overtaken(const Topology *topology, const Backup *backup, const BackupRun *run) {
    return run->failure[0] == '\0' && backup->doubt_index <= topology->index &&
           began_before(topology, run, backup->doubt_index);
}

enum applied apply_backup_done(Topology *topology, const struct applying *applying, struct error *why) {
    const BackupRun *run = &applying->command->body.backup_done;
    Backup *backup = &applying->history->backup;
    if (backup->settings.size == 0)
        return void_because(why, "backups are not enabled");
    if (run->failure[0] == '\0' && backup->enabled_index <= topology->index &&
        began_before(topology, run, backup->enabled_index))
        return void_because(why, "the repository has changed since it began");
    if (began_before(topology, run, backup->version_index))
        return void_because(why, "the version of PostgreSQL has changed since it began");
    if (run->archive_timeline != 0)
        backup->archive_timeline = run->archive_timeline;
    if (position_compare(run->trusted, backup->trusted) > 0)
        backup->trusted = run->trusted;
    if (run->failure[0] != '\0' || run->kind == BACKUP_DRILL)
        remember(applying, HISTORY_NOTE, topology->epoch, run->member);
    if (ends_request(topology, backup, run))
        backup->asked = backup->full_asked = 0;
    answer_full_request(topology, backup, run);
    if (run->kind == BACKUP_DRILL) {
        if (!is_overtaken(topology, backup, run)) {
            backup->drill = *run;
            if (run->failure[0] != '\0' && topology->protocol >= PROTOCOL_OF_GRANTS)
                backup->doubt_index = applying->index;
        }
        backup->drill_asked = began_before(topology, run, backup->drill_asked) ? backup->drill_asked : 0;
        return APPLIED;
    }
    /* That a standby could not make it stays known when the primary could. */
    if (run->failure[0] != '\0' || run->member == backup->failed.member || run->member != topology->primary.member)
        memset(&backup->failed, 0, sizeof backup->failed);
    if (run->failure[0] != '\0') {
        backup->failed = *run;
        return APPLIED;
    }
    backup->last = *run;
    if (backup->last.oldest_ms == 0)
        backup->last.oldest_ms = run->ended_ms;
    backup->own_has_gap = false;
    backup->version_index = 0;
    if (run->kind == BACKUP_FULL && !began_before(topology, run, backup->fork_index))
        backup->fork_index = 0;
    if (backup->complete_ms == 0 && !backup->own_archive)
        backup->complete_ms = run->ended_ms;
    if (backup->last.oldest_ms < backup->complete_ms)
        backup->last.oldest_ms = backup->complete_ms;
    if (run->kind == BACKUP_FULL)
        backup->full = *run;
    return APPLIED;
}

/* Backups from before cannot be restored to a time after this one. */
enum applied apply_restore(Topology *topology, const struct applying *applying, struct error *why) {
    History *history = applying->history;
    bool is_foreign = restore_is_foreign(topology, &applying->command->body.restore);
    const char *conflict = conflict_find(topology, history, LONG_RESTORE, AT_EVERY_STEP);
    if (conflict != NULL)
        return void_because(why, conflict);
    if (restore_apply(topology, applying->history, applying->index, applying->command, why) != APPLIED)
        return VOID_COMMAND;
    if (is_foreign && topology->protocol >= PROTOCOL_OF_GRANTS && history->backup.settings.size > 0)
        backup_set_read_only(&history->backup);
    if (history->backup.settings.size > 0 && !backup_is_read_only(&history->backup)) {
        memset(&history->backup.failed, 0, sizeof history->backup.failed); /* of the data that is replaced */
        apply_ask_for_full_backup(&history->backup, applying->index);
    }
    HistoryEntry *entry = remember(applying, HISTORY_MEMBER, topology->epoch, applying->command->body.restore.member);
    if (!is_foreign && topology->protocol >= PROTOCOL_OF_GRANTS)
        history->backup.restored_ms = applying->command->wall_ms;
    if (!is_foreign) /* the timeline that is given up, for a later restore to a time before this one */
        entry->position.timeline = topology->epochs[topology->epochs_count - 1].timeline;
    return APPLIED;
}

/* No request replaces an earlier one. Release 0.3 keeps only the last, and all members must have the same state. */
static void add_request(const Topology *topology, Backup *backup, uint64_t index, BackupKind kind) {
    bool keeps_earlier = topology->protocol >= PROTOCOL_OF_GRANTS;
    if (keeps_earlier && kind == BACKUP_DRILL) {
        backup->drill_asked = index;
        return;
    }
    bool stays_full = keeps_earlier && kind != BACKUP_FULL && backup->asked != 0 && backup->asked_kind == BACKUP_FULL;
    if (!stays_full || backup->full_asked == 0)
        backup->full_asked = stays_full ? backup->asked : 0;
    backup->asked = index;
    backup->asked_kind = stays_full ? BACKUP_FULL : kind;
}

enum applied apply_ask_backup(Topology *topology, const struct applying *applying, struct error *why) {
    Backup *backup = &applying->history->backup;
    if (backup->settings.size == 0)
        return void_because(why, "backups are not enabled; run \"ttorch backup enable\"");
    if (backup_is_read_only(backup) && backup_is_staging(backup))
        return void_because(why,
                            "a staging copy makes no backups and tests none; run this on the cluster that it copies");
    if (backup_is_read_only(backup))
        return void_because(why,
                            "the repository belongs to another cluster; if that one is gone for good, run \"ttorch "
                            "backup claim\"");
    add_request(topology, backup, applying->index, applying->command->body.ask_backup.kind);
    if (applying->command->body.ask_backup.archive_has_gap) {
        backup->complete_ms = 0;
        backup->own_has_gap = backup->own_archive;
    }
    return APPLIED;
}

/* ---- after the loss of a site ---- */

/* The last primary, if the new epoch begins at another site and may lack its commits. A planned move loses nothing, and
 * a restore asks for its own backup. */
static const Member *find_lost_primary(const Topology *topology, const Assign *assign) {
    if (topology->epochs_count < 2 || topology->restoring != 0)
        return NULL;
    const Epoch *last = &topology->epochs[topology->epochs_count - 2];
    const Member *lost = topology_member(topology, last->primary.member);
    bool may_lose = assign->epoch > last->epoch + RECOVER_JUMP || assign->lost_bytes != 0 || assign->loss_unknown;
    return may_lose && lost != NULL && !members_share_site(lost, topology_member(topology, assign->primary.member))
               ? lost
               : NULL;
}

void site_backup_note_fork(const Topology *topology, const struct applying *applying) {
    const Assign *assign = &applying->command->body.assign;
    Backup *backup = &applying->history->backup;
    const Member *lost = find_lost_primary(topology, assign);
    char lsn[LSN_TEXT_MAX];
    if (lost == NULL || backup->settings.size == 0 || backup_is_read_only(backup))
        return;
    backup->fork = assign->base;
    backup->fork_index = applying->index;
    apply_ask_for_full_backup(backup, applying->index);
    HistoryEntry *entry = remember(applying, HISTORY_NOTE, assign->epoch, assign->primary.member);
    STR_SET(entry->reason, "restores leave out what site %s wrote after %s of timeline %u; a full backup follows",
            site_name(lost->site), lsn_text(assign->base.lsn, lsn), assign->base.timeline);
}

/* ---- after a change of the major version ---- */

void version_backup_note_change(const struct applying *applying) {
    Backup *backup = &applying->history->backup;
    if (backup->settings.size == 0)
        return;
    backup->version_index = applying->index;
    backup->drill.ended_ms = 0;
    memset(&backup->failed, 0, sizeof backup->failed);
    if (!backup_is_read_only(backup))
        apply_ask_for_full_backup(backup, applying->index);
}

/* Its tasks would take the live data for another version. The restore has removed the upgrade's objects. */
static void end_upgrade(const struct applying *applying, uint32_t major) {
    Upgrade *upgrade = &applying->history->upgrade;
    if (upgrade->phase != UPGRADE_FINISHING || major == upgrade_live_major(upgrade))
        return;
    upgrade->is_switched = major == upgrade->to_major;
    upgrade->end = upgrade->is_switched ? UPGRADE_END_DONE : UPGRADE_END_CANCELLED;
    apply_upgrade_turn(applying, UPGRADE_NONE);
}

/* The other members set their data aside, are cloned, and then remove it. */
static void replace_other_data(Topology *topology, const struct applying *applying) {
    const Assign *assign = &applying->command->body.assign;
    /* A member that has missed the Exchange has no side for this data, so no mark may match. */
    if (applying->history->upgrade.exchanged_copy != 0)
        applying->history->upgrade.exchanged_copy = applying->index;
    topology->data_floor = assign->primary.data_id - 1;
    topology->exchange_epoch = topology->epoch;
    topology->exchanged_by_restore = true;
    for (Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (!member->witness && member->id != assign->primary.member)
            member->data_id = ++topology->newest_data_id;
}

void version_backup_take_restored(Topology *topology, const struct applying *applying) {
    const Assign *assign = &applying->command->body.assign;
    if (topology->restoring == 0)
        return;
    bool is_other_version = assign->major != 0 && assign->system_identifier != topology->system_identifier;
    bool is_staged = backup_is_staging(&applying->history->backup) && data_id_equal(assign->primary, topology->primary);
    if (assign->major != 0) {
        topology->major = assign->major;
        end_upgrade(applying, assign->major);
    }
    if (is_other_version || is_staged)
        replace_other_data(topology, applying);
    if (is_other_version) {
        topology->system_identifier = assign->system_identifier;
        version_backup_note_change(applying);
    }
}
