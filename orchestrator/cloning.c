#include "orchestrator/cloning.h"

#include "base/str.h"
#include "model/clone_fit.h"
#include "orchestrator/backup.h"
#include "orchestrator/data/checksums.h"
#include "orchestrator/data/discard.h"
#include "orchestrator/jobs.h"
#include "orchestrator/proof.h"

#define FAILURES_MAX   6           /* copies that were interrupted */
#define LASTING_COUNTS 3           /* so a lasting failure gets one copy from a standby, and one from the primary */
#define MEASURED_BY    msec(5000)  /* after the start of the daemon */
#define SPACE_RETURNS  msec(3000)  /* after a copy has failed */
#define SOURCE_AWAITED msec(15000) /* or as long as the copy has taken so far, which a new one would have to repeat */

/* ---- the space ---- */

/* Whether somebody has put a foreign data directory, or one with an older number, in place. No grant covers it. */
static bool data_was_put_back(const struct core *core) {
    const Member *self = topology_member(&core->topology, core->self);
    return core->facts.data == DATA_COMPLETE &&
           (core_data_is_foreign(core) || core->facts.data_id < self->held_data_id);
}

static bool keeps_old(const struct core *core) {
    bool knows_fork = core->standby.must_rewind && core->standby.left_lineage_at.lsn != 0;
    return data_was_put_back(core) || (proof_is_open(core) && !knows_fork && !core->situation.has_drill_data);
}

/* A reclone removes no more than its plan has said. By itself, ttorch leaves no primary with the only copy.
 * A job of an older protocol records no consent. Its plan was made with the sizes from before its first copy. */
static bool lacks_consent(const struct core *core) {
    if (jobs_clone_number(core) != 0)
        return core->topology.protocol >= PROTOCOL_OF_CONSENT ? !jobs_clone_may_discard(core)
                                                              : core->cloning.failures > 0;
    return core->standby.is_recloned || (!discard_has_other_standby(core) && !backup_is_recent(core));
}

static const char *why_old_stays(const struct core *core) {
    if (core->facts.data != DATA_COMPLETE)
        return NULL;
    if (keeps_old(core))
        return CLONE_OLD_HAS_COMMITS;
    if (discard_is_last_standby(core))
        return CLONE_OLD_IS_LAST;
    return lacks_consent(core) ? "the old data stays until you confirm its removal" : NULL;
}

static bool is_more(uint64_t bytes, uint64_t before) { return bytes > before + before / 10; }

DataSizes cloning_sizes(const struct core *core) {
    DataSizes own = core->facts.sizes;
    if (core->facts.data == DATA_COMPLETE && !is_more(own.fits_beside, core->cloning.too_few_bytes))
        own.fits_beside = 0;
    return own;
}

static enum clone_fit find_fit(const struct core *core, struct error *error) {
    const DataSizes own = cloning_sizes(core);
    if (core->topology.follows || core->cloning.is_from_backup || cloning_resumes(core))
        return FITS_BESIDE;
    return clone_find_fit(&own, &core_observation(core, core->topology.primary.member)->sizes, why_old_stays(core),
                          error);
}

/* ---- whether it begins ---- */

static bool is_source_full(const struct core *core) {
    return core->topology.primary.member != 0 &&
           core_observation(core, core->topology.primary.member)->room == ROOM_NONE;
}

/* The space of a failed copy comes back some time after its end, so only more than it began with counts. */
void cloning_step(struct core *core, bool is_from_backup) {
    struct cloning *cloning = &core->cloning;
    uint64_t job = jobs_clone_number(core), fitted = cloning->fitted_bytes;
    uint64_t source = core->topology.follows ? core->history.source.number : core->topology.assign_index;
    uint64_t had = cloning->lacked_wal_space ? cloning->wal_disk_left : fitted;
    uint64_t has = cloning->lacked_wal_space ? core->facts.wal_disk_left : core->facts.sizes.fits_beside;
    bool has_more_space = cloning->lacked_space && !core->op.running && is_more(has, had);
    has_more_space |= cloning->was_source_full && !is_source_full(core);
    if ((job != 0 && job != cloning->job) || source != cloning->source || has_more_space)
        *cloning = (struct cloning){
            .job = job, .source = source, .fitted_bytes = fitted, .too_few_bytes = cloning->too_few_bytes};
    cloning->is_from_backup = is_from_backup;
}

bool cloning_is_blocked(const struct core *core) {
    return core->cloning.failures >= FAILURES_MAX || find_fit(core, NULL) == FITS_NOT;
}

bool cloning_may_begin(struct core *core) {
    const struct facts *facts = &core->facts;
    bool knows_sizes =
        facts->sizes.is_measured &&
        (core->topology.follows || core_has_heard(core, core->topology.primary.member, HEARD_AGE_SELDOM));
    if (facts->room.size != 0 && !knows_sizes && !core_due(core, core->started_at + MEASURED_BY))
        return false;
    if (cloning_is_blocked(core))
        return false;
    bool discards = find_fit(core, NULL) == FITS_INSTEAD;
    core->cloning.fitted_bytes = discards ? facts->sizes.fits_instead : facts->sizes.fits_beside;
    core->cloning.wal_disk_left = facts->wal_disk_left;
    core->standby.awaits_grant = discards && discard_judge(core) != DISCARD_GRANTED;
    return !core->standby.awaits_grant;
}

bool cloning_resumes(const struct core *core) {
    return core->facts.copy.epoch != 0 && core->facts.copy.epoch == core->topology.epoch;
}

void cloning_fill(const struct core *core, struct operation *clone) {
    if (core->standby.must_rewind)
        clone->base = core->standby.left_lineage_at;
    clone->keeps_old = keeps_old(core);
    clone->discards_old = core->facts.data != DATA_EMPTY && find_fit(core, NULL) == FITS_INSTEAD;
    /* A failover can still choose the old data, and no other standby's slot holds subscribers back. And if the reclone
     * of the only standby is given up, its old data must be able to follow again. */
    clone->leaves_slot =
        discard_is_only_named(core) || (core->standby.is_recloned && core->facts.data == DATA_COMPLETE &&
                                        !clone->discards_old && !discard_has_other_standby(core));
    clone->tries_first = clone->discards_old && core->facts.data == DATA_COMPLETE && !discard_has_other_standby(core);
    clone->has_checksums = checksums_of_primary(core) == CHECKSUMS_ON;
    clone->is_asked = core->standby.is_recloned;
    clone->resumes = cloning_resumes(core);
    if (clone->resumes) {
        clone->keeps_old |= core->facts.copy.keeps_old;
        memcpy(clone->upstream.name, core->facts.copy.source, sizeof clone->upstream.name);
    }
}

/* ---- how it ends ---- */

/* If this member's own network has failed, it hears no primary, and waits. */
bool cloning_has_lost_source(struct core *core) {
    const struct op *op = &core->op;
    const Member *source = topology_member_named(&core->topology, op->operation.upstream.name);
    nsec taken = op->progress_at - op->began_at, patience = taken > SOURCE_AWAITED ? taken : SOURCE_AWAITED;
    bool is_gone = source != NULL && !core_has_heard(core, source->id, HEARD_AGE_SELDOM) && core->topology.open &&
                   core_has_heard(core, core->topology.primary.member, HEARD_AGE_SELDOM);
    core_since(core, &core->cloning.source_gone_since, is_gone);
    return core_has_lasted(core, core->cloning.source_gone_since, patience) &&
           core_due(core, op->progress_at + patience);
}

void cloning_ended(struct core *core, const struct operation_result *result) {
    struct cloning *cloning = &core->cloning;
    if (core->op.operation.kind != OP_CLONE)
        return;
    if (result->outcome == OUTCOME_DONE) {
        cloning->failures = 0;
        cloning->lacked_space = false;
        cloning->too_few_bytes = 0;
    } else if (result->fails_again || result->has_copied) {
        cloning->failures += result->fails_again ? LASTING_COUNTS : 1;
        cloning->lacked_space = result->lacked_space;
        cloning->lacked_wal_space = result->lacked_wal_space;
        cloning->was_source_full = is_source_full(core);
        cloning->failed_at = core->now;
        if (result->lacked_space && !result->lacked_wal_space && !core->op.operation.discards_old)
            cloning->too_few_bytes = cloning->fitted_bytes;
        (void)STR_SET(cloning->why, "%s", result->error.text);
    }
}

static const char *find_remedy(const struct core *core) {
    const struct cloning *cloning = &core->cloning;
    if (cloning->failures >= FAILURES_MAX && !cloning->lacked_space)
        return "correct the cause that the error names, and then restart ttorchd on this host";
    if (cloning->lacked_wal_space || (cloning->lacked_space && core->facts.data != DATA_COMPLETE))
        return "a copy also stores the WAL of its time: enlarge the disk, or restart this ttorchd at a quieter time";
    if (core->facts.data == DATA_COMPLETE && !keeps_old(core) && discard_is_last_standby(core))
        return "free space on this host; or, until the clone is done: ttorch config set durability=quorum";
    if (core->facts.data == DATA_COMPLETE && !keeps_old(core) && lacks_consent(core))
        return "free space on this host, or confirm the plan of \"ttorch reclone\", which removes the old data first";
    return "free space on this host, or enlarge its disk; the clone then begins by itself";
}

void cloning_problems(const struct core *core, struct problems *problems) {
    const struct cloning *cloning = &core->cloning;
    struct error error;
    bool is_wanted = core->standby.must_clone || core->facts.data == DATA_EMPTY || core->facts.data == DATA_BROKEN ||
                     (core->standby.must_rewind && discard_judge(core) == DISCARD_BY_CLONE);
    if (!is_wanted || !core->synced || core->op.running || core->standby.clone.timeline != 0 ||
        core_facts_are_old(core) || ((core->topology.sealed || core->topology.epoch == 0) && !core->topology.follows))
        return;
    if (cloning->failures >= FAILURES_MAX)
        problem_add(problems, "clone", PROBLEM_CRITICAL, find_remedy(core), "ttorch has stopped cloning: %s",
                    cloning->why);
    else if (find_fit(core, &error) == FITS_NOT && core->now >= cloning->failed_at + SPACE_RETURNS)
        problem_add(problems, "clone", PROBLEM_CRITICAL, find_remedy(core), "%.190s", error.text);
}
