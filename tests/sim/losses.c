/* I24: the known loss of a failover includes WAL of which a majority of the voters had heard for some seconds, also if
 * their daemons have restarted since. After `ttorch recover` it includes what the survivors had heard, and the rest is
 * unknown. */
#include "orchestrator/data/unreplicated.h"
#include "tests/sim/sites.h"
#include "tests/sim/world.h"

/* A position is looked at within one period, and stored after the next. */
#define STORED_AFTER (2 * UNREPLICATED_EVERY + msec(700))

void losses_watch(struct world *world) {
    for (unsigned i = 0; i < world->members_count; i++) {
        const struct modelled_member *member = &world->members[i];
        struct hearing *hearing = &world->hearings[i];
        bool is_steady = member->up && member->frozen == 0 && hearing->run_id == member->config.run_id;
        if (is_steady && world->now < hearing->since + STORED_AFTER)
            continue;
        if (is_steady && hearing->recent.epoch == member->core.topology.epoch)
            hearing->long_ago = hearing->recent;
        hearing->recent = (struct primary_mark){member->core.primary_wal.epoch, member->core.primary_wal.lsn};
        hearing->since = world->now;
        hearing->run_id = member->config.run_id;
    }
}

/* A voter's disk, or WAL that a standby has reported, may be gone. */
static bool plan_replaces_disks(const struct plan *plan) {
    for (unsigned i = 0; i < plan->faults_count; i++) {
        enum fault_kind kind = plan->faults[i].kind;
        if (!plan->faults[i].off && (kind == FAULT_DISK_LOST || kind == FAULT_RESTORED || kind == FAULT_COPIED ||
                                     kind == FAULT_FORGOTTEN || kind == FAULT_REMOVED))
            return true;
    }
    return false;
}

void losses_note_survivor(struct world *world, struct primary_mark heard) {
    struct primary_mark *most = &world->survivors_heard;
    if (heard.epoch > most->epoch || (heard.epoch == most->epoch && heard.lsn > most->lsn))
        *most = heard;
}

static void check_loss_of_recovery(struct world *world, const Assign *assign, const Epoch *ended) {
    struct primary_mark heard = world->survivors_heard;
    if (!assign->loss_unknown)
        violated(world, "I24: the loss of a recovery is recorded as known");
    else if (heard.epoch == ended->epoch && assign->base.timeline == ended->timeline &&
             heard.lsn > assign->base.lsn + assign->lost_bytes)
        violated(world, "I24: m%u continues with a known loss of %llu bytes, and a survivor has heard of more WAL",
                 host_of(world, assign->primary.member) + 1, (unsigned long long)assign->lost_bytes);
}

void check_loss(struct world *world, const Assign *assign) {
    const Topology *topology = &world->topology;
    if (topology->epochs_count < 2)
        return;
    const Epoch *ended = &topology->epochs[topology->epochs_count - 2];
    if (world->former_length != 0 && assign->epoch > ended->epoch + RECOVER_JUMP)
        check_loss_of_recovery(world, assign, ended);
    if (topology->settings.durability != DURABILITY_ASYNC || assign->loss_unknown || plan_replaces_disks(&world->plan))
        return;
    if (assign->base.timeline != ended->timeline || ended->primary.member == assign->primary.member)
        return;
    unsigned voters = 0, heard_more = 0;
    for (unsigned i = 0; i < world->plan.members - world->plan.observers; i++) {
        if (host_is_remote(world, i))
            continue;
        voters++;
        struct primary_mark heard = world->hearings[i].long_ago;
        heard_more += heard.epoch == ended->epoch && heard.lsn > assign->base.lsn + assign->lost_bytes;
    }
    if (heard_more > voters / 2 && !world->members[host_of(world, ended->primary.member)].up)
        violated(world, "I24: m%u is chosen with a known loss of %llu bytes, and %u voters have heard of more WAL",
                 host_of(world, assign->primary.member) + 1, (unsigned long long)assign->lost_bytes, heard_more);
}
