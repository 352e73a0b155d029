#include "tests/sim/disasters.h"

#include <string.h>

#include "model/sites/recovery.h"
#include "model/sites/rejoiners.h"
#include "orchestrator/data/unreplicated.h"
#include "tests/sim/sites.h"

#define FOLLOWS_WITHIN msec(1000)

static struct recovery plan;
static unsigned hosts[WORLD_MEMBERS]; /* of the plan's members */

static void add_report(const struct world *world, unsigned host) {
    const struct modelled_member *self = &world->members[host];
    struct recovery_member *member = &plan.members[plan.count];
    /* A daemon that has not caught up can still have the system identifier from before an upgrade. */
    bool is_foreign = self->core.synced && core_data_is_foreign(&self->core);
    bool has_wal = self->postgres.data == DATA_COMPLETE && self->postgres.data_id != 0 && !is_foreign;
    hosts[plan.count++] = host;
    *member = (struct recovery_member){.is_observer = is_observer_member(world, host),
                                       .report = {.silent_ms = RECOVERY_AFTER_MS,
                                                  .end = has_wal ? position_of(&self->postgres) : (Position){0},
                                                  .heard = unreplicated_heard(&self->core),
                                                  .priority = world->plan.priorities[host],
                                                  .applied_index = self->ever_applied}};
    strcpy(member->name, self->config.name);
    strcpy(member->report.site, topology_member(&world->topology, id_of(world, host))->site);
    if (self->runs_by_hand || self->postgres.flushed < self->postgres.length)
        strcpy(member->report.reason, "it is not at rest");
}

static bool answers(const struct world *world, unsigned host) {
    return daemon_runs(world, host) && id_of(world, host) != 0 && !world->members[host].refused;
}

static bool make_plan(const struct world *world) {
    unsigned typed = world->members_count;
    for (unsigned i = 0; i < world->members_count; i++)
        if (answers(world, i) && !is_observer_member(world, i) &&
            (typed == world->members_count || host_is_remote(world, i)))
            typed = i;
    if (typed == world->members_count)
        return false;
    plan.count = 0;
    add_report(world, typed);
    for (unsigned i = 0; i < world->members_count; i++)
        if (i != typed && answers(world, i) && connected(world, typed, i))
            add_report(world, i);
    recovery_plan(&plan);
    return plan.state == RECOVERY_READY;
}

/* ---- I32: a member that rejoins by itself has no more WAL than the new primary ---- */

static bool has_more_wal(const struct modelled_postgres *a, const struct modelled_postgres *b) {
    if (a->data != DATA_COMPLETE || a->data_id == 0 || a->length == 0)
        return false;
    if (a->wal[0].content != b->wal[0].content)
        return false; /* one has not made the switch of an upgrade yet, and positions in two systems do not compare */
    uint32_t timeline = a->wal[a->length - 1].timeline, other = b->wal[b->length - 1].timeline;
    return timeline != other ? timeline > other : a->length > b->length;
}

static void leave_behind(struct world *world, unsigned host, unsigned survivor) {
    struct modelled_member *self = &world->members[host];
    const Member *member = topology_member_named(&world->topology, self->config.name);
    bool follows = member != NULL && rejoiners_have(&world->history, member);
    if (follows && has_more_wal(&self->postgres, &world->members[survivor].postgres))
        violated(world, "I32: m%u rejoins by itself, and has more WAL than m%u", host + 1, survivor + 1);
    if (follows && self->postgres.server != SERVER_PRIMARY)
        daemon_kill(world, host);
    else
        host_stop(world, host);
    self->refused = true;
    nsec at = world->now + (follows ? draw(world, FOLLOWS_WITHIN) : msec(2000) + draw(world, msec(6000)));
    occasion_add(world, (struct occasion){.at = at, .kind = OCCASION_REJOIN, .from = (uint8_t)host});
}

void disaster_recover(struct world *world) {
    if (world->leader >= 0 || world->former_length != 0 || world->opened == 0 || !make_plan(world))
        return;
    unsigned survivor = hosts[plan.primary];
    if (!log_go_back(world, survivor))
        return;
    Command command = {.which_body = Command_recover_tag};
    Recover *recover = &command.body.recover;
    recover->takes_site = world->topology.protocol >= PROTOCOL_OF_GRANTS; /* the survivor may have an older log */
    recover->known_lsn = recovery_known_lsn(&plan);
    for (unsigned i = 0; i < plan.count; i++) {
        const struct core *core = &world->members[hosts[i]].core;
        losses_note_survivor(world, (struct primary_mark){core->primary_wal.epoch, core->primary_wal.lsn});
    }
    for (const struct recovery_member *at = plan.members; at < plan.members + plan.count; at++) {
        const Member *member = topology_member_named(&world->topology, at->name);
        if (member != NULL && at->part == RECOVERY_REJOINS)
            rejoiners_add(recover->followers.bytes, &recover->followers.size, member);
    }
    tell(world, (int)survivor, "continues with its site");
    log_recover(world, survivor, &command);
    for (unsigned i = 0; i < world->members_count; i++)
        if (i != survivor)
            leave_behind(world, i, survivor);
}

void disaster_roll(uint64_t *dice, struct plan *run) {
    if (run->only_busy || run->only_links || run->faults_count + 3 > FAULTS_MAX || roll(dice, 4) != 0)
        return;
    bool is_in_move = roll(dice, 2) == 0;
    nsec lost_at = run->ends + roll(dice, msec(3000)), lasts = msec(4000) + roll(dice, msec(2000));
    uint8_t member = (uint8_t)roll(dice, WORLD_MEMBERS);
    if (is_in_move)
        run->faults[run->faults_count++] =
            (struct fault){.at = run->ends, .kind = FAULT_MOVE, .victim = VICTIM_REMOTE, .member = member};
    run->faults[run->faults_count++] = (struct fault){.at = lost_at,
                                                      .lasts = lasts,
                                                      .kind = FAULT_SITE_LOST,
                                                      .victim = is_in_move ? VICTIM_MEMBER : VICTIM_PRIMARY,
                                                      .member = member};
    run->faults[run->faults_count++] = (struct fault){.at = lost_at + msec(3000), .kind = FAULT_BEGUN_ANEW};
    run->ends = lost_at + lasts + msec(8000);
}
