#include "model/operations/progress.h"

#include "model/follow/source.h"
#include "model/upgrade/upgrade.h"

struct long_operation progress_of_job(const Job *job) {
    const char *phase = job->now != 0 ? "running" : "waiting";
    if (job->kind == JOB_RESTORE)
        phase = job->mark != 0 ? "replacing" : "restoring";
    return (struct long_operation){.kind = (enum long_kind)job->kind, .phase = phase, .result = "none", .job = job};
}

struct long_operation progress_of_ended_job(const JobEnd *end) {
    static const char *const results[] = {"unknown", "done", "failed", "cancelled", "expired", "dropped"};
    _Static_assert(sizeof results / sizeof *results == _JobResult_ARRAYSIZE, "each result has a name");
    const char *result = results[(unsigned)end->result < _JobResult_ARRAYSIZE ? end->result : JOB_RESULT_UNKNOWN];
    return (struct long_operation){.kind = (enum long_kind)end->kind, .phase = "none", .result = result};
}

struct long_operation progress_of_upgrade(const Upgrade *upgrade) {
    static const char *const results[] = {"none", "checked", "refused", "done", "cancelled", "failed"};
    _Static_assert(sizeof results / sizeof *results == _UpgradeEnd_ARRAYSIZE, "each result has a name");
    const char *result = (unsigned)upgrade->end < _UpgradeEnd_ARRAYSIZE ? results[upgrade->end] : "unknown";
    return (struct long_operation){LONG_UPGRADE, upgrade_phase_name(upgrade->phase), result};
}

struct long_operation progress_of_move_in(const Source *source) {
    return (struct long_operation){.kind = LONG_MOVE_IN, .phase = source_step_name(source->step), .result = "none"};
}

enum long_kind progress_kind_of_intent(IntentKind kind) {
    return kind == INTENT_SWITCHOVER ? LONG_SWITCHOVER : kind == INTENT_RELEASE ? LONG_RELEASE : LONG_FAILOVER;
}

/* Only a recovery, a restore and a switch of versions begin an epoch without assigning its primary. */
static bool is_recovering(const Topology *topology) {
    return topology->epochs_count > 0 && topology->epochs[topology->epochs_count - 1].epoch != topology->epoch &&
           topology->restoring == 0 && topology->exchange_epoch != topology->epoch;
}

static void add(struct long_operations *operations, enum long_kind kind, const char *phase) {
    operations->list[operations->count++] = (struct long_operation){.kind = kind, .phase = phase, .result = "none"};
}

void progress_list(const Topology *topology, const History *history, struct long_operations *ret_operations) {
    const Upgrade *upgrade = &history->upgrade;
    ret_operations->count = 0;
    for (unsigned i = 0; i < topology->jobs_count; i++)
        ret_operations->list[ret_operations->count++] = progress_of_job(&topology->jobs[i]);
    if (topology->intent.kind != INTENT_NONE)
        add(ret_operations, progress_kind_of_intent(topology->intent.kind), "running");
    if (topology->pause.number != 0)
        add(ret_operations, LONG_PAUSE, topology->pause.ends ? "ending" : "running");
    if (topology->restoring != 0)
        add(ret_operations, LONG_RESTORE, "replacing");
    if (upgrade->phase != UPGRADE_NONE)
        ret_operations->list[ret_operations->count++] = progress_of_upgrade(upgrade);
    if (upgrade->phase == UPGRADE_COMPARING || upgrade->phase == UPGRADE_SWITCHING)
        add(ret_operations, LONG_VERSION_SWITCH, upgrade_phase_name(upgrade->phase));
    else if (upgrade_is_opening(topology))
        add(ret_operations, LONG_VERSION_SWITCH, "opening");
    if (topology->follows)
        ret_operations->list[ret_operations->count++] = progress_of_move_in(&history->source);
    if (history->backup.asked != 0 || history->backup.drill_asked != 0)
        add(ret_operations, LONG_BACKUP, "requested");
    if (is_recovering(topology))
        add(ret_operations, LONG_RECOVERY, "running");
}
