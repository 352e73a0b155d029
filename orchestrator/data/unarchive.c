/* Decides when the survivor of `ttorch recover` takes WAL from the archive: see orchestrator/data/unarchive.h. */
#include "orchestrator/data/unarchive.h"

#include "base/str.h"
#include "model/backup_access.h"
#include "model/restore.h"
#include "model/upgrade/upgrade.h"

static bool has_asked(const struct core *core) {
    return core->standby.unarchived.seal != 0 && core->standby.unarchived.seal == core->topology.seal_index;
}

/* Recover, Restore and Exchange each begin a sealed epoch that was never assigned. */
bool unarchive_is_survivor(const struct core *core) {
    const Topology *topology = &core->topology;
    return topology->sealed && core_is_primary(core) && topology->epochs_count > 0 &&
           topology_epoch(topology, topology->epoch) == NULL && topology->restoring == 0 &&
           !upgrade_has_just_exchanged(topology);
}

bool unarchive_is_pending(const struct core *core) {
    const Backup *backup = &core->history.backup;
    return unarchive_is_survivor(core) && backup->settings.size > 0 && !backup_is_read_only(backup) &&
           !(has_asked(core) && core->standby.unarchived.is_noted);
}

/* Reports what PostgreSQL has replayed, which can be less than what was fetched. */
static void note_replay(struct core *core) {
    struct unarchived *taken = &core->standby.unarchived;
    Position end = core->standby.detached.position;
    char size[SIZE_TEXT_MAX], lsn[LSN_TEXT_MAX];
    const char *remark = taken->remark;
    taken->is_noted = true;
    taken->has_grown = end.lsn > taken->from.lsn;
    taken->replayed_bytes = taken->has_grown ? end.lsn - taken->from.lsn : 0;
    if (!taken->has_grown && *remark == '\0')
        remark = taken->has_fetched ? "the fetched files had no further record" : "the archive has no next segment";
    core_note(core, "%s replayed %s%s WAL from the archive after %s%s%s", core->config.name,
              taken->has_grown ? size_text(taken->replayed_bytes, size) : "no", taken->has_grown ? " of" : "",
              lsn_text(taken->from.lsn, lsn), *remark != '\0' ? "; " : "", remark);
}

/* A running standby looks for new files only now and then, so a DETACH could take its old position for final. */
struct next_op unarchive_next_op(struct core *core) {
    if (!has_asked(core))
        return next_op(OP_UNARCHIVE, "the archive may have WAL that this member lacks");
    if (core->standby.unarchived.must_restart)
        return next_op(OP_STOP, "restarting it, to replay the WAL from the archive");
    note_replay(core);
    return no_op();
}

/* Restores and other recoveries skip at least TIMELINES_FREE timelines. Before protocol 3, doubted data cannot become
 * the primary's. */
void unarchive_fill(const struct core *core, struct operation *operation) {
    const Topology *topology = &core->topology;
    operation->base = core->standby.detached.position;
    operation->timeline = topology->protocol >= PROTOCOL_OF_GRANTS
                              ? topology->epochs[topology->epochs_count - 1].timeline + TIMELINES_FREE - 1
                              : operation->base.timeline;
}

void unarchive_note_result(struct core *core, const struct operation_result *result) {
    const struct operation *operation = &core->op.operation;
    struct unarchived *taken = &core->standby.unarchived;
    if (operation->kind == OP_START)
        taken->must_restart = false;
    if (operation->kind != OP_UNARCHIVE)
        return;
    *taken = (struct unarchived){.seal = core->topology.seal_index,
                                 .from = operation->base,
                                 .has_fetched = result->has_fetched,
                                 .must_restart = result->has_fetched,
                                 .newest_timeline = result->archive_timeline};
    STR_SET(taken->remark, "%.*s", REASON_MAX_LENGTH, result->error.text);
}

void unarchive_fill_promotion(const struct core *core, struct operation *operation) {
    const struct unarchived *taken = &core->standby.unarchived;
    if (!has_asked(core))
        return;
    if (taken->has_grown)
        operation->archived = operation->base;
    if (taken->newest_timeline > operation->base.timeline && taken->newest_timeline < operation->timeline)
        operation->archived.timeline = taken->newest_timeline;
}

void unarchive_tell(const struct core *core, Observation *own) {
    const struct unarchived *taken = &core->standby.unarchived;
    if (!has_asked(core) || !taken->is_noted)
        return;
    own->unarchive_ended = true;
    own->unarchived_bytes = taken->replayed_bytes;
    own->unarchive_is_partial = taken->remark[0] != '\0';
}
