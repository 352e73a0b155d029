/* The invariants of docs/SIMULATOR.md, checked at the moments when they could break. */
#include <pb_encode.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "base/panic.h"
#include "model/codec.h"
#include "model/jobs.h"
#include "model/judge.h"
#include "orchestrator/state/voter.h"
#include "tests/sim/delays.h"
#include "tests/sim/episodes/episodes.h"
#include "tests/sim/isolation.h"
#include "tests/sim/relays.h"
#include "tests/sim/sites.h"
#include "tests/sim/slow_steps.h"
#include "tests/sim/upgrades/upgrades.h"
#include "tests/sim/world.h"

bool judges_time;

void violated(struct world *world, const char *format, ...) {
    if (world->violation[0] != '\0' || world->untold)
        return;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(world->violation, sizeof world->violation, format, arguments);
    va_end(arguments);
    tell(world, -1, "VIOLATION %s", world->violation);
}

/* ---- I1, I9: nothing acknowledged is lost ---- */

/* The first of these commits that is not on this disk; 0 = none. */
static uint32_t missing(const struct world *world, unsigned member, const uint8_t wanted[]) {
    static uint8_t held[WORLD_CONTENTS];
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    memset(held, 0, world->next_content + 1);
    for (unsigned i = 0; i < postgres->length; i++)
        held[postgres->wal[i].content & ~COMMIT_BIT] = 1;
    for (uint32_t i = 1; i <= world->next_content; i++)
        if (wanted[i] == PROMISED && !held[i])
            return i;
    return 0;
}

static bool holds(const struct modelled_postgres *postgres, uint32_t content) {
    for (unsigned i = postgres->length; i-- > 0;)
        if (postgres->wal[i].content == content)
            return true;
    return false;
}

static bool granted(const struct world *world) { return world->plan.durability != DURABILITY_ASYNC; }

static bool timeline_is_given_up(const struct world *world, unsigned member) {
    return position_of(&world->members[member].postgres).timeline <= world->episode.given_up_timeline;
}

/* An operator accepted that what this member lacks is lost: nobody is promised it any more. */
void check_accepted(struct world *world, unsigned member) {
    uint32_t content;
    while ((content = missing(world, member, world->acknowledged)) != 0)
        world->acknowledged[content] = 0;
    while ((content = missing(world, member, world->seen)) != 0)
        world->seen[content] = 0;
}

static void check_nothing_lost(struct world *world, unsigned member, const char *when) {
    if (!granted(world))
        return;
    if (world->topology.intent.kind == INTENT_FAILOVER) /* until the next epoch opens */
        check_accepted(world, member);
    uint32_t content = missing(world, member, world->acknowledged);
    if (content != 0)
        violated(world, "%s: m%u lacks acknowledged commit %u", when, member + 1, content);
    content = missing(world, member, world->seen);
    if (content != 0)
        violated(world, "%s: m%u lacks commit %u, which somebody read", when, member + 1, content);
}

/* ---- I10: what somebody read stays ----
 * A primary shows what is acknowledged. What a standby shows is on two disks: its own and its primary's. That suffices
 * where one acknowledgement does and the standby is in the rule, as then every choice knows one of the two. And who
 * wrote a commit itself must not show it before it is known to stay. */

static bool stands_in_the_rule(const struct world *world, unsigned member) {
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    const Topology *topology = &world->topology;
    DataId data_id = {.member = id_of(world, member), .data_id = postgres->data_id};
    bool stands = false;
    if (!topology->open || !postgres->attached || !postgres->streaming || postgres->name.epoch != topology->epoch)
        return false; /* a WAL receiver of an older epoch may go on, but no rule counts it */
    for (unsigned i = 0; i < topology->rules_count; i++) {
        const Rule *rule = &topology->rules[i];
        if (rule->epoch != topology->epoch)
            continue;
        if (rule->needed != 1 || !rule_names_data(rule, data_id))
            return false;
        stands = true;
    }
    return stands;
}

static bool wrote(const struct world *world, unsigned member, uint32_t timeline) {
    uint32_t epoch = timeline - world->topology.timeline_offset;
    return timeline > world->topology.timeline_offset && epoch < 256 &&
           world->promoted_epoch[epoch] == id_of(world, member);
}

static void see(struct world *world, unsigned member, uint32_t content) {
    uint8_t *seen = &world->seen[content & ~COMMIT_BIT];
    if ((content & COMMIT_BIT) == 0 || *seen != 0 || timeline_is_given_up(world, member))
        return;
    *seen = PROMISED;
    if (!world->plan.even) /* a story is about something else */
        tell(world, (int)member, "commit %u is read", content & ~COMMIT_BIT);
}

void check_read(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = &world->members[member].postgres;
    bool writes = postgres->server == SERVER_PRIMARY;
    if ((postgres->server != SERVER_STANDBY && !writes) || postgres->frozen > 0 || postgres->hidden ||
        postgres->by_hand || world->members[member].left_behind || planted(UNIQTL))
        return;
    if (world->upgrade.was_lossy && postgres->data_id <= world->topology.data_floor)
        return; /* an operator has given up what it shows */
    unsigned replayed = postgres->length > postgres->unreplayed ? postgres->length - postgres->unreplayed : 0;
    unsigned shown = writes ? postgres->waiting_from : replayed < postgres->flushed ? replayed : postgres->flushed;
    for (unsigned i = 0; i < shown && !postgres->own_read; i++)
        if (wrote(world, member, postgres->wal[i].timeline))
            see(world, member, postgres->wal[i].content);
    postgres->own_read = true;
    if (!stands_in_the_rule(world, member))
        return;
    /* pg_rewind copies WAL that its source has written and not flushed yet: until then it is on one disk only. */
    unsigned safe = postgres->source >= 0 ? world->members[postgres->source].postgres.flushed : shown;
    for (; postgres->read < (safe < shown ? safe : shown); postgres->read++)
        see(world, member, postgres->wal[postgres->read].content);
}

static bool is_open_primary(const struct world *world, unsigned member) {
    const Topology *topology = &world->topology;
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    return topology->open && topology->primary.member == id_of(world, member) && postgres->length > 0 &&
           postgres->data_id == topology->primary.data_id &&
           postgres->wal[postgres->length - 1].timeline == topology_epoch(topology, topology->epoch)->timeline;
}

/* A rule says that only this primary has all acknowledged commits. */
static bool weakness_is_recorded(const struct world *world, unsigned member) {
    return world->weakened && world->topology.primary.member == id_of(world, member);
}

/* What was acknowledged against the rule is promised from the moment on at which the log says that it was overridden.
 */
static void grant_exposed(struct world *world, unsigned member) {
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    for (unsigned i = 0; i < postgres->length; i++) {
        uint8_t *acknowledged = &world->acknowledged[postgres->wal[i].content & ~COMMIT_BIT];
        if (*acknowledged == EXPOSED)
            *acknowledged = PROMISED;
    }
}

void check_acknowledged(struct world *world, unsigned member, uint32_t content, bool exposed) {
    if (side_is_given_up(world, member) || timeline_is_given_up(world, member))
        return;
    bool has_granted = !exposed || weakness_is_recorded(world, member);
    world->acknowledged[content & ~COMMIT_BIT] = has_granted ? PROMISED : EXPOSED;
    world->acknowledged_count++;
    isolation_note_commit(world, content);
    check_side_serves(world, member, exposed);
    if (world->was_always_strict && !exposed && !world->members[member].postgres.commits_wait)
        violated(world, "I22: with strict, m%u acknowledged a commit without a standby", member + 1);
    check_served(world);
    pause_acknowledged(world, member, content);
    if (!granted(world) || world->topology.epoch == 0 || !has_granted)
        return;
    unsigned primary = host_of(world, world->topology.primary.member);
    if (primary != member && is_open_primary(world, primary) && !holds(&world->members[primary].postgres, content))
        violated(world, "I1: m%u acknowledged commit %u, which open primary m%u lacks", member + 1,
                 content & ~COMMIT_BIT, primary + 1);
}

/* ---- I13: no outage lasts longer than the rules allow ----
 * Some members can serve clients if nothing ails them, they reach each other and are a majority with the Raft leader
 * among them, and they can tell what was acknowledged. As long as some can, clients wait for one step of a failover
 * after the other, and each has its time. */

#define LOOK_EVERY     msec(50)
#define NOTICED_AFTER  msec(4000)  /* and a lease: that the primary is gone, or hangs */
#define CHOSEN_AFTER   msec(2000)  /* and a lease: another one, once the epoch is sealed */
#define PROMOTED_AFTER msec(9000)  /* a promotion that hangs is given up after 8 s */
#define RETRIED_AFTER  msec(500)   /* times the number of epochs that did not open */
#define IN_PLACE       msec(10000) /* more: for a primary that restarts with fewer connections, as an operator wants */
#define TARGET_AWAITED msec(5000)  /* more: for the target of a move, while the coordinator can hear it */
#define GIVEN_UP_AFTER msec(12000) /* a primary that is well, and whose standbys do not acknowledge */
#define MISSED_AFTER   msec(1000)  /* and a lease: that a new primary has lost the standbys of its first rule */
#define SWITCHED_AFTER msec(20000) /* and a lease: each half of the switch of an upgrade */
#define OPENS_LATER    msec(10000) /* more: after two epochs in a row that did not open, and again after three */

/* Nothing disturbs everybody. What else may take its time: a last checkpoint; a busy disk; and somebody may be primary
 * only once he has streamed what another one has, who may not (priority 0). */
static bool is_calm(const struct world *world) {
    const struct modelled_postgres *primary = &world->members[host_of(world, world->topology.primary.member)].postgres;
    unsigned troubles = world->losing + world->slow_network + topology_is_paused(&world->topology);
    for (unsigned i = 0; i < sizeof world->held; i++)
        troubles += world->held[i];
    for (unsigned i = 0; i < world->members_count; i++)
        troubles += world->members[i].late_proposals + world->members[i].promotions_fail + world->members[i].firewalls +
                    world->members[i].unfit + world->members[i].barred + (world->plan.priorities[i] == 0);
    return troubles == 0 && !hands_were_at_work(world) && !primary->closed && !slow_steps_are_at_work(world) &&
           primary->disk_busy + primary->starved == 0;
}

static bool is_sound(const struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    const struct modelled_postgres *postgres = &self->postgres;
    return daemon_runs(world, member) && !self->core.handover.stopping && !postgres->lacks &&
           (self->shrunk.data_id == 0 || self->shrunk.data_id != postgres->data_id) &&
           self->slow_apply + self->operations_fail + self->slow_reload + self->slow_replay + postgres->frozen +
                   postgres->guard_frozen + postgres->disk_hangs + postgres->disk_busy + postgres->starved ==
               0;
}

static bool reach_each_other(const struct world *world, unsigned a, unsigned b) {
    return connected(world, a, b) && world->unheard[a][b] + world->unheard[b][a] == 0;
}

/* Sets of members are bits of 1 << member. */
static bool set_has(unsigned set, unsigned member) { return (set >> member & 1) != 0; }

static bool set_holds(const struct world *world, unsigned set, DataId data_id) {
    const struct modelled_postgres *postgres = &world->members[host_of(world, data_id.member)].postgres;
    return set_has(set, host_of(world, data_id.member)) && postgres->data == DATA_COMPLETE &&
           postgres->data_id == data_id.data_id;
}

static bool set_covers(const struct world *world, unsigned set) {
    for (unsigned i = 0; i < world->topology.rules_count; i++) {
        const Rule *rule = &world->topology.rules[i];
        unsigned standbys = 0;
        for (unsigned j = 0; j < rule->standbys_count; j++)
            standbys += set_holds(world, set, rule->standbys[j]);
        if (!set_holds(world, set, rule->primary) &&
            (rule->needed == 0 || standbys + rule->needed <= rule->standbys_count))
            return false;
    }
    return true;
}

/* Of two members the primary alone has a vote, and its epoch ends only by its own word. More votes are lacking only if
 * hosts were lost after they got them. */
static bool set_lacks_votes(const struct world *world, unsigned set) {
    for (unsigned i = 0; i < world->topology.rules_count; i++) {
        const Rule *rule = &world->topology.rules[i];
        unsigned votes = 0;
        for (unsigned j = 0; j < world->members_count; j++)
            votes += set_has(set, j) && rule_names_voter(rule, world->members[j].config.raft_id);
        if (votes <= rule->voters_count / 2u && (rule->voters_count == 1 || world->votes_were_heard))
            return true;
    }
    return false;
}

/* Between one voter and three Raft has two, and can spare neither. */
static bool is_getting_votes(const struct world *world) {
    for (unsigned i = 0; i < world->servers.count; i++)
        for (unsigned j = 0; j < world->topology.members_count && !world->servers.list[i].votes; j++)
            if (world->topology.members[j].raft_id == world->servers.list[i].raft_id &&
                !world->topology.members[j].leaves &&
                !host_is_remote(world, host_of(world, world->topology.members[j].id)))
                return true;
    return false;
}

static void note_two_voters(struct world *world) {
    unsigned count = 0, running = 0;
    for (unsigned i = 0; i < world->servers.count; i++) {
        count += world->servers.list[i].votes;
        for (unsigned j = 0; j < world->members_count && world->servers.list[i].votes; j++)
            if (world->members[j].config.raft_id == world->servers.list[i].raft_id && daemon_runs(world, j))
                running |= 1u << j;
    }
    if (!world->has_two_voters)
        world->needed_voters = running;
    world->has_two_voters = count == 2;
}

/* Raft also has two voters on its way from three to one. A voter that was already lost at that step is no excuse: the
 * leader should have taken its vote first. */
static bool set_lacks_second_voter(const struct world *world, unsigned set) {
    return world->has_two_voters && world->leader < 0 && world->topology.rules_count == 1 &&
           world->topology.rules[0].voters_count == 1 && (world->needed_voters & ~set) != 0;
}

/* A member that has lost its directory has lost its vote. Raft counts that vote until a leader has removed it. */
static bool set_lacks_lost_vote(const struct world *world, unsigned set) {
    unsigned count = 0, known = 0, votes = 0;
    for (unsigned i = 0; i < world->servers.count; i++) {
        count += world->servers.list[i].votes;
        for (unsigned j = 0; j < world->members_count && world->servers.list[i].votes; j++) {
            bool is_its = world->members[j].config.raft_id == world->servers.list[i].raft_id;
            known += is_its;
            votes += is_its && set_has(set, j);
        }
    }
    return world->leader < 0 && known < count && votes <= count / 2;
}

/* Just after a move, Raft still needs the old site. */
static bool has_remote_votes(const struct world *world) {
    for (unsigned i = 0; i < world->servers.count; i++)
        for (unsigned j = 0; j < world->members_count && world->servers.list[i].votes; j++)
            if (world->members[j].config.raft_id == world->servers.list[i].raft_id && host_is_remote(world, j))
                return true;
    return false;
}

/* The most time that a voter may have promised. */
static nsec longest_promise(const struct world *world) {
    uint32_t lease_ms = world->topology.longest_lease_ms;
    return msec(world->topology.restart_grant != 0 && lease_ms < RESTART_GRANT_MS ? RESTART_GRANT_MS : lease_ms);
}

/* A voter that has just started releases no epoch: it may have granted a lease before. And before PostgreSQL recovers
 * alone, a daemon asks everybody for 5 s how much WAL it had. */
static bool has_just_started(const struct world *world, unsigned member) {
    const struct core *core = &world->members[member].core;
    nsec lease = longest_promise(world), asks = core->standby.must_recover ? msec(5000) : 0;
    return local_time(world, member) < core->started_at + (asks > lease ? asks : lease);
}

/* `voters` are the full members at the primary's site. Those that were removed count until they are forgotten. */
static bool can_serve(const struct world *world, unsigned set, unsigned voters) {
    if (__builtin_popcount(set & voters) <= __builtin_popcount(voters) / 2)
        return false;
    for (unsigned i = 0; i < world->members_count; i++) {
        if (!set_has(set, i))
            continue;
        if (!is_sound(world, i) || has_just_started(world, i))
            return false;
        for (unsigned j = 0; j < i; j++)
            if (set_has(set, j) && !reach_each_other(world, i, j))
                return false;
    }
    return (world->leader < 0 || set_has(set, (unsigned)world->leader)) && set_covers(world, set) &&
           !set_lacks_votes(world, set) && !set_lacks_second_voter(world, set) && !set_lacks_lost_vote(world, set);
}

void check_served(struct world *world) { world->served_at = world->now; }

/* So many hosts of the newest rule are off that no commit can be confirmed. A coordinator that has just started cannot
 * miss a member that it has never heard. */
static bool standbys_are_off(const struct world *world) {
    const Rule *rule = rule_newest(&world->topology);
    unsigned left = 0;
    for (unsigned i = 0; i < rule->standbys_count; i++) {
        const struct modelled_member *standby = &world->members[host_of(world, rule->standbys[i].member)];
        left += standby->up || standby->postgres.server != SERVER_DOWN || world->leader < 0 ||
                world->members[world->leader].core.heard_at[member_place(rule->standbys[i].member)] == 0;
    }
    return left < rule->needed;
}

static bool move_target_runs(const struct world *world) {
    const Intent *intent = &world->topology.intent;
    unsigned target = host_of(world, intent->to);
    return intent->kind == INTENT_SWITCHOVER && intent->epoch == world->topology.epoch && intent->to != 0 &&
           host_is_remote(world, target) && daemon_runs(world, target) &&
           (world->leader < 0 || linked(world, target, (unsigned)world->leader));
}

/* After two primaries in a row have stalled, each further one doubles probe.timeout. */
static nsec find_added_patience(const struct world *world) {
    uint32_t stalls = 1;
    for (unsigned i = 0; i < world->members_count; i++)
        stalls = world->members[i].core.patience.stalls > stalls ? world->members[i].core.patience.stalls : stalls;
    return msec(world->members[0].situation.probe_timeout_ms) * ((1u << (stalls - 1)) - 1);
}

/* What clients wait for, and how long they may. */
static const char *awaited(const struct world *world, nsec *ret_most) {
    const Topology *topology = &world->topology;
    unsigned primary = host_of(world, topology->primary.member);
    nsec lease = longest_promise(world);
    if (world->history.upgrade.phase == UPGRADE_SWITCHING && world->history.upgrade.epoch == topology->epoch) {
        *ret_most = lease + SWITCHED_AFTER;
        return topology->sealed ? "that the sides are exchanged" : "that a switch stops the primary";
    }
    if (topology->sealed) {
        *ret_most = lease + CHOSEN_AFTER + RETRIED_AFTER * world->failed_epochs;
        if (topology->intent.kind == INTENT_SWITCHOVER && topology->intent.to == topology->intent.from)
            *ret_most += IN_PLACE;
        if (!move_target_runs(world))
            return "that a primary is chosen";
        *ret_most += TARGET_AWAITED;
        return "for the target of a move";
    }
    if (!is_sound(world, primary) || world->members[primary].postgres.server != SERVER_PRIMARY) {
        const struct modelled_member *chosen = &world->members[primary];
        *ret_most = lease + NOTICED_AFTER + find_added_patience(world);
        if (daemon_runs(world, primary) && chosen->operating && chosen->operation.kind == OP_PROMOTE) {
            *ret_most = *ret_most > PROMOTED_AFTER ? *ret_most : PROMOTED_AFTER;
            return "that a promotion ends";
        }
        return topology->restart_grant != 0 ? "for a daemon that restarts" : "that the loss of the primary is noticed";
    }
    *ret_most = GIVEN_UP_AFTER;
    if (topology->open)
        return "for standbys";
    if (standbys_are_off(world)) {
        *ret_most = lease + MISSED_AFTER;
        return "that the loss of the first standbys is noticed";
    }
    *ret_most += OPENS_LATER * ((world->failed_epochs >= 2) + (world->failed_epochs >= 3));
    return "that the primary opens";
}

/* Its daemon has just started. It asks all members with data whether the cluster was begun anew, and waits for a last
 * primary that is being started, too. */
static bool leader_waits(const struct world *world) {
    if (world->leader < 0)
        return false;
    const struct core *core = &world->members[world->leader].core;
    nsec now = local_time(world, (unsigned)world->leader);
    return now < core->started_at + msec(5000) ||
           (now < core->started_at + msec(10000) && now < core->coordinator.sealed_at + msec(5000));
}

static void check_outage(struct world *world) {
    const Topology *topology = &world->topology;
    nsec most = 0;
    if (topology->epoch == 0 || topology->settings.durability != DURABILITY_QUORUM || !is_calm(world) ||
        (topology->sealed && leader_waits(world)) || is_getting_votes(world) || has_remote_votes(world)) {
        check_served(world);
        return;
    }
    const char *what = awaited(world, &most);
    bool is_new = what != world->awaited || topology->epoch != world->awaited_epoch;
    if (is_new || world->leader != world->awaited_leader) /* a new coordinator gives them as much time as the old one */
        check_served(world);
    world->awaited = what;
    world->awaited_leader = world->leader;
    world->awaited_epoch = topology->epoch;
    if (world->now == world->served_at)
        return;
    unsigned local = sites_local_hosts(world), voters = 0;
    for (unsigned i = 0; i < world->members_count; i++)
        voters |= (unsigned)(set_has(local, i) && id_of(world, i) != 0) << i;
    for (unsigned set = 1; set < 1u << (world->members_count - world->plan.observers); set++) {
        if ((set & ~local) != 0 || !can_serve(world, set, voters))
            world->idle_since[set] = world->now;
        else if (world->idle_since[set] < world->served_at)
            world->idle_since[set] = world->served_at;
        if (world->now > world->idle_since[set] + most)
            violated(world, "I13: clients have waited %s for %u ms", what,
                     (unsigned)((world->now - world->idle_since[set]) / NSEC_PER_MSEC));
    }
}

/* ---- I15: no rule is smaller than it must be ---- */

#define JOINS_AFTER msec(3000)

/* What the primary has written since it serves, but for the last few records. */
static bool is_caught_up(const struct modelled_postgres *standby, const struct modelled_postgres *primary) {
    return standby->flushed + 10 >= primary->flushed;
}

/* What failed is tried again after a pause, which grows up to 5 s. */
static bool pauses_after_failure(const struct world *world, unsigned member) {
    const struct op *op = &world->members[member].core.op;
    return op->failures > 0 && op->retry_at > local_time(world, member);
}

static bool should_acknowledge(const struct world *world, unsigned member, int primary) {
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    return primary >= 0 && world->leader >= 0 && member != (unsigned)primary && is_sound(world, (unsigned)primary) &&
           !pauses_after_failure(world, (unsigned)primary) && is_sound(world, (unsigned)world->leader) &&
           is_sound(world, member) && world->members[member].core.synced && /* Raft lets it in, or back, first */
           reach_each_other(world, member, (unsigned)primary) &&
           reach_each_other(world, member, (unsigned)world->leader) &&
           reach_each_other(world, (unsigned)primary, (unsigned)world->leader) && postgres->attached &&
           postgres->streaming && postgres->source == primary && postgres->name.epoch == world->topology.epoch &&
           is_caught_up(postgres, &world->members[primary].postgres);
}

/* PostgreSQL takes seconds to notice that a standby's disk hangs, or that its answers get lost (wal_sender_timeout).
 * The coordinator may not hear it either. And one that was cloned since never acknowledges under its old number. */
static bool change_waits_for_the_silent(const struct world *world) {
    const Rule *rule = &world->topology.rules[world->topology.rules_count - 1];
    unsigned silent = 0, primary = host_of(world, rule->primary.member);
    for (unsigned i = 0; i < rule->standbys_count; i++) {
        unsigned standby = host_of(world, rule->standbys[i].member);
        const struct modelled_postgres *postgres = &world->members[standby].postgres;
        silent += postgres->disk_hangs > 0 || !linked(world, standby, primary) ||
                  (world->leader >= 0 && !linked(world, standby, (unsigned)world->leader)) ||
                  postgres->data_id != rule->standbys[i].data_id;
    }
    return world->topology.rules_count > 1 && silent + rule->needed > rule->standbys_count;
}

/* An operator has it restart, or may switch it off. */
static bool has_a_job(const struct world *world, uint32_t member) {
    for (unsigned i = 0; i < world->topology.jobs_count; i++)
        if (world->topology.jobs[i].now == member)
            return true;
    return topology_maintained(&world->topology, member) != NULL;
}

/* But while as many changes as may be wait for standbys that have gone: I13 has the time for that. */
static void check_rule(struct world *world) {
    const Topology *topology = &world->topology;
    bool judged = topology->settings.durability != DURABILITY_ASYNC && topology->epoch > 0 &&
                  topology->rules_count < RULE_CHANGES_MAX && is_calm(world) && !change_waits_for_the_silent(world);
    int primary = judged ? world_primary(world) : -1;
    for (unsigned i = 0; i < world->members_count - world->plan.observers; i++) {
        DataId data_id = {.member = id_of(world, i), .data_id = world->members[i].postgres.data_id};
        const Member *member = topology_member(topology, data_id.member);
        if (member == NULL || member->leaves || has_a_job(world, member->id) || host_is_remote(world, i) ||
            !should_acknowledge(world, i, primary) ||
            rule_names_data(&topology->rules[topology->rules_count - 1], data_id))
            world->unnamed_since[i] = world->now;
        if (world->now > world->unnamed_since[i] + JOINS_AFTER)
            violated(world, "I15: m%u streams, and the rule does not name it", i + 1);
    }
}

/* ---- I19: no change of the rule lasts longer than it must ----
 * The new rule has to reach every WAL sender, and one durable write has to come back by it. */

#define CHANGED_AFTER msec(3000)

static bool can_change(const struct world *world, int primary) {
    const Rule *rule = &world->topology.rules[world->topology.rules_count - 1];
    unsigned ready = 0;
    if (primary < 0 || world->leader < 0 || !is_sound(world, (unsigned)primary) ||
        !is_sound(world, (unsigned)world->leader) || pauses_after_failure(world, (unsigned)primary) ||
        !reach_each_other(world, (unsigned)primary, (unsigned)world->leader))
        return false;
    for (unsigned i = 0; i < rule->standbys_count; i++)
        ready += should_acknowledge(world, host_of(world, rule->standbys[i].member), primary);
    return ready == rule->standbys_count && !is_getting_votes(world);
}

static void check_change(struct world *world) {
    const Topology *topology = &world->topology;
    const Rule *rule = &topology->rules[topology->rules_count - 1];
    bool judged = topology->settings.durability != DURABILITY_ASYNC && topology->epoch > 0 &&
                  topology->rules_count > 1 && is_calm(world) && !change_waits_for_the_silent(world);
    if (!judged || rule->generation != world->changing || !can_change(world, world_primary(world)))
        world->changing_since = world->now;
    world->changing = topology->rules_count > 1 ? rule->generation : 0;
    if (world->now > world->changing_since + CHANGED_AFTER)
        violated(world, "I19: the rule has been changing for %u ms",
                 (unsigned)((world->now - world->changing_since) / NSEC_PER_MSEC));
}

/* ---- I2: one writer, beside those that `quick` has just replaced; I3: each epoch and timeline has one primary, ever
 * ---- */

/* Without its guard, or with a clock that left out a pause, only cut and cover protect the data. */
static bool writes(const struct world *world, unsigned member) {
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    return postgres->server == SERVER_PRIMARY && !postgres->by_hand && !postgres->closed && postgres->frozen == 0 &&
           postgres->guard_frozen == 0 && world->now >= world->members[member].clock_wrong_until;
}

void check_step(struct world *world) {
    unsigned writers = 0;
    for (unsigned i = 0; i < world->members_count; i++)
        writers += writes(world, i) && world->now >= world->members[i].overlaps_until;
    if (writers > 1)
        violated(world, "I2: two PostgreSQLs write");
    for (unsigned i = 0; i < world->members_count; i++)
        if (world->members[i].up && world->members[i].core.setback.has_forgotten_wal)
            machines_give_wal_up(world, i);
    check_pause(world);
    losses_watch(world);
    check_site_step(world);
    check_relays(world);
    note_two_voters(world);
    if (!judges_time || world->plan.episode != EPISODE_NONE || world->now < world->looked_at + LOOK_EVERY)
        return;
    world->looked_at = world->now;
    if (plan_upgrades(&world->plan))
        check_within(world);
    check_outage(world);
    check_rule(world);
    check_change(world);
}

void check_promoted(struct world *world, unsigned member, uint32_t epoch, uint32_t timeline) {
    world->promotions++;
    world->members[member].overlaps_until = 0;
    if (timeline >= 256 || epoch >= 256)
        return;
    if (world->timeline_owner[timeline] != 0)
        violated(world, "I2: m%u begins timeline %u, which has begun before", member + 1, timeline);
    world->timeline_owner[timeline] = world->promotions;
    world->promoted_epoch[epoch] = id_of(world, member);
    /* Begun in time, it may come true after its epoch has ended, if the guard is frozen or its clock left out a pause.
     * Nobody acknowledges for it then: I1 sees to that. */
    const struct modelled_member *self = &world->members[member];
    bool too_late = world->topology.sealed || world->topology.epoch > epoch;
    bool unguarded = self->postgres.guard_frozen > 0 || world->now < self->clock_wrong_until;
    if (!too_late || !unguarded)
        check_nothing_lost(world, member, "I9: promoted");
}

/* Two members have different contents at the same position: PostgreSQL cannot see that. */
void check_received(struct world *world, unsigned to, unsigned from) {
    const struct modelled_postgres *a = &world->members[to].postgres, *b = &world->members[from].postgres;
    if (a->length == 0 || a->wal[a->length - 1].content == b->wal[a->length - 1].content)
        return;
    violated(world, "I2: timeline %u has two contents, on m%u and m%u", a->wal[a->length - 1].timeline, to + 1,
             from + 1);
}

/* Who is forgotten is not asked what it has. A rule that asked for more standbys than a majority would let commits wait
 * for the slowest. */
static void check_names(struct world *world, const Rule *rule) {
    for (unsigned i = 0; i < rule->standbys_count; i++)
        if (topology_member(&world->topology, rule->standbys[i].member) == NULL)
            violated(world, "I15: a rule names member %u, which was forgotten", rule->standbys[i].member);
    if (rule->epoch == world->topology.exchange_epoch)
        return; /* no commit waits by that one */
    if (rule->standbys_count > 0 && rule->needed > (rule->standbys_count + 1u) / 2)
        violated(world, "I15: commits wait for %u of %u standbys", rule->needed, rule->standbys_count);
}

static bool votes_are_heard(const struct world *world, const Rule *rule) {
    unsigned heard = 0;
    for (unsigned i = 0; i < world->members_count && world->leader >= 0; i++)
        heard += rule_names_voter(rule, world->members[i].config.raft_id) &&
                 (i == (unsigned)world->leader ||
                  core_has_heard(&world->members[world->leader].core, id_of(world, i), HEARD_AGE));
    return heard > rule->voters_count / 2u;
}

void check_address(struct world *world, unsigned proposer, const Command *command) {
    const struct core *core = &world->members[proposer].core;
    const Member *member = topology_member(&core->topology, core->self);
    if (member != NULL && member->postgres_port != 0 && command->body.address.postgres_port == NOWHERE)
        violated(world, "I16: %s is where it was, and shall be looked for where nobody answers", member->name);
}

void check_committed(struct world *world, const Command *command, enum applied applied, const char *why_void) {
    const Topology *topology = &world->topology;
    if (command->reason[0] != '\0' || applied != APPLIED)
        tell(world, -1, "record %u: %s%s%s", world->log_length, command->reason, applied == APPLIED ? "" : " (void) ",
             applied == APPLIED ? "" : why_void);
    if (applied != APPLIED)
        return;
    struct error why;
    if (topology_judge(topology, &why) != OK)
        violated(world, "I6: no member would take this from a snapshot: %s", why.text);
    check_site_command(world, command);
    choices_check_command(world, command);
    if (command->which_body == Command_assign_tag && topology->epoch == 1 && world->plan.episode == EPISODE_MOVE_IN)
        source_check_assignment(world, &command->body.assign);
    if (command->which_body == Command_assign_tag && topology->epochs_count > 1 && !planted(UNIQTL)) {
        const Epoch *epochs = &topology->epochs[topology->epochs_count - 2];
        if (epochs[1].epoch <= epochs[0].epoch || epochs[1].timeline <= epochs[0].timeline)
            violated(world, "I3: epoch %u after %u, timeline %u after %u", epochs[1].epoch, epochs[0].epoch,
                     epochs[1].timeline, epochs[0].timeline);
    }
    if (command->which_body == Command_assign_tag && topology->epoch == 1)
        world->was_always_strict = topology->protocol >= PROTOCOL_OF_GRANTS;
    if (topology->epoch > 0 && topology->settings.durability != DURABILITY_STRICT)
        world->was_always_strict = false;
    if (command->which_body == Command_weakened_tag) {
        world->weakened = true;
        grant_exposed(world, host_of(world, topology->primary.member));
    }
    if (command->which_body == Command_rule_done_tag) {
        world->weakened = false;
        world->members[host_of(world, topology->primary.member)].postgres.may_be_alone = false;
    }
    if (command->which_body == Command_assign_tag) {
        world->weakened = false;
        quick_note_assignment(world, &command->body.assign);
        check_assigned_after_pause(world);
        check_loss(world, &command->body.assign);
    }
    for (unsigned i = 0; i < topology->rules_count; i++)
        check_names(world, &topology->rules[i]);
    if (command->which_body == Command_rule_begin_tag || command->which_body == Command_assign_tag)
        world->votes_were_heard = votes_are_heard(world, &topology->rules[topology->rules_count - 1]);
    if (command->which_body == Command_open_tag) {
        unsigned primary = host_of(world, topology->primary.member);
        world->opened++;
        world->failovers += topology->epoch > 1;
        if (is_open_primary(world, primary))
            check_nothing_lost(world, primary, "I1: opened");
    }
}

/* What was restored to a state younger than what the coordinator has heard is taken for what it was: nobody who is
 * asked can tell (docs/DISASTER_RECOVERY.md). What follows proves nothing. */
void check_chosen(struct world *world, unsigned coordinator) {
    const struct core *core = &world->members[coordinator].core;
    for (unsigned i = 0; i < world->members_count; i++) {
        const struct modelled_member *member = &world->members[i];
        const Observation *seen = &core->seen[member_place(id_of(world, i))];
        const Flushed *heard = &core->claim.had[member_place(id_of(world, i))];
        uint64_t end = seen->doubted ? seen->fork.lsn : seen->position.lsn;
        bool counted = member->shrunk.data_id != 0 && seen->data_id == member->shrunk.data_id &&
                       seen->prepared_seal + seen->doubted_seal == core->topology.seal_index && end != 0;
        if (!counted || (heard->data_id == seen->data_id && heard->lsn > end))
            continue;
        tell(world, -1, "nobody knows that m%u had more", i + 1);
        world->untold = true;
    }
}

/* ---- I4: a position told in prepare stays ---- */

void check_told(struct world *world, unsigned member, const Observation *told) {
    check_told_age(world, member, told);
    if (told->relinquished_epoch != 0)
        world->members[member].given_up_epoch = told->relinquished_epoch;
    if (told->prepared_seal == 0 || told->prepared_seal != world->topology.seal_index || !world->topology.sealed)
        return;
    if (world->members[member].postgres.custody.doubted)
        return; /* an operator has just run it, and its daemon has not looked yet */
    if (told->data_id == 0)
        return; /* a data directory without a number counts for nothing */
    world->claimed[member].seal = told->prepared_seal;
    world->claimed[member].data_id = told->data_id;
    world->claimed[member].length = (unsigned)((told->position.lsn - LSN_OF(0)) / 8);
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    if (postgres->data_id == told->data_id && postgres->length > world->claimed[member].length)
        violated(world, "I4: m%u told a position that it is already past", member + 1);
}

static void check_claim(struct world *world, unsigned member) {
    const struct modelled_postgres *postgres = &world->members[member].postgres;
    if (!world->topology.sealed || world->claimed[member].seal != world->topology.seal_index ||
        world->claimed[member].data_id != postgres->data_id || postgres->data != DATA_COMPLETE)
        return;
    if (postgres->length > world->claimed[member].length)
        violated(world, "I4: m%u received WAL after it had told its position", member + 1);
    if (postgres->length < world->claimed[member].length && world->members[member].shrunk.data_id != postgres->data_id)
        violated(world, "I4: m%u lost WAL after it had told its position", member + 1);
}

/* ---- I14: nobody is cloned who could follow the primary, or be rewound ----
 * A rewind that fails is tried for a while. */

#define REWINDS_FAIL_FOR msec(9000)

/* A standby can catch up between the last look at it and its stop. Its member cannot know that. */
static void note_stop(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    const struct modelled_postgres *source = &world->members[host_of(world, world->topology.primary.member)].postgres;
    const struct facts *facts = &self->core.facts;
    uint64_t seen_end = facts->receive_lsn > facts->position.lsn ? facts->receive_lsn : facts->position.lsn;
    self->was_seen_without_wal = !facts->streaming && seen_end < LSN_OF(postgres_oldest(world, source));
}

static void check_clone(struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    const struct modelled_postgres *source = &world->members[host_of(world, world->topology.primary.member)].postgres;
    bool lacks_wal = self->postgres.length < postgres_oldest(world, source) || self->was_seen_without_wal;
    bool cannot_be_rewound = self->rewinds_fail_since != 0 && world->now >= self->rewinds_fail_since + REWINDS_FAIL_FOR;
    bool is_last_standby = world->topology.settings.durability == DURABILITY_STRICT &&
                           wal_common_length(&self->postgres, source) < self->postgres.length;
    bool ran_by_hand = self->postgres.custody.doubted || wal_fork(&self->postgres).lsn != 0; /* or its upstream did */
    if (topology_member(&world->topology, id_of(world, member)) == NULL)
        return; /* it was removed, and does not know yet that its reclone has ended */
    if (self->postgres.data == DATA_COMPLETE && !has_a_job(world, id_of(world, member)) && !lacks_wal && !ran_by_hand &&
        !self->rewind_refused && !is_last_standby && !cannot_be_rewound && !self->cloned_in_vain)
        violated(world, "I14: m%u is cloned, and could go on with what it has", member + 1);
}

/* ---- I21: no data directory is discarded while the cluster needs it ---- */

static bool is_elsewhere(const struct world *world, unsigned member, const struct laid_aside *next, unsigned at) {
    uint32_t content = world->members[member].postgres.wal[at].content;
    unsigned copies = next != NULL && at < next->length && next->wal[at].content == content;
    for (unsigned i = 0; i < world->members_count; i++) {
        const struct modelled_postgres *other = &world->members[i].postgres;
        copies +=
            i != member && other->data == DATA_COMPLETE && at < other->length && other->wal[at].content == content;
    }
    return copies >= 2;
}

void check_discard(struct world *world, unsigned member, const struct laid_aside *next) {
    const struct modelled_member *self = &world->members[member];
    const struct modelled_postgres *postgres = &self->postgres;
    const Topology *known = &self->core.topology;
    if (postgres->data != DATA_COMPLETE || self->left_behind || planted(NOBROKEN))
        return;
    if (!known->open || known->epoch != self->operation.epoch ||
        !rules_name_data(known, (DataId){id_of(world, member), postgres->data_id}) || !granted(world))
        return;
    for (unsigned i = 0; i < postgres->length; i++)
        if (world->acknowledged[postgres->wal[i].content & ~COMMIT_BIT] == PROMISED &&
            !is_elsewhere(world, member, next, i))
            violated(world, "I21: m%u discards commit %u, which a rule needs there", member + 1,
                     postgres->wal[i].content & ~COMMIT_BIT);
}

/* ---- I20: who is recorded as a member goes on ----
 *
 * An operator would have to let it in again, and meanwhile its PostgreSQL is down. A Raft directory that was restored
 * or copied is another matter. */

void check_exit(struct world *world, unsigned member, const struct action *action) {
    const struct core *core = &world->members[member].core;
    if (strstr(action->exit.why, "no such member is recorded") != NULL && core->self != 0)
        violated(world, "I20: m%u is a member, and gives up: %s", member + 1, action->exit.why);
}

/* ---- I5: nothing is done before it is committed ---- */

void check_operation(struct world *world, unsigned member, const struct operation *operation) {
    const Topology *topology = &world->topology;
    if (world->members[member].left_behind)
        return; /* it has a log of its own */
    check_paused_operation(world, member, operation->kind);
    check_delayed_operation(world, member, operation->kind);
    check_early_operation(world, member, operation);
    if (operation->epoch > topology->epoch)
        violated(world, "I5: m%u begins %s for epoch %u, and only %u is committed", member + 1,
                 operation_kind_name(operation->kind), operation->epoch, topology->epoch);
    if (operation->kind == OP_PROMOTE && operation->epoch == topology->epoch &&
        topology->primary.member != id_of(world, member))
        violated(world, "I3: m%u begins to promote for epoch %u of m%u", member + 1, operation->epoch,
                 topology->primary.member);
    if ((operation->kind == OP_REPLACE || operation->kind == OP_REWIND || operation->discards_old) &&
        world->members[member].core.topology.sealed && world->members[member].postgres.data == DATA_COMPLETE &&
        !planted(NOBROKEN))
        violated(world, "I21: m%u discards its data in a sealed epoch", member + 1);
    check_claim(world, member);
    if (operation->kind == OP_STOP && judges_time && topology->open)
        note_stop(world, member);
    if (operation->kind == OP_CLONE && judges_time)
        check_clone(world, member);
    if (operation->kind != OP_FETCH && operation->kind != OP_RECOVER)
        return;
    if (world->members[member].core.standby.detached.valid)
        violated(world, "I4: m%u is about to get more WAL, and its answer stands", member + 1);
    world->claimed[member].seal = 0; /* the answer is taken back */
}

/* ---- I6: the same topology everywhere ---- */

#ifdef __clang__ /* which leaves the padding of a compound literal undefined, so only the fields can count */
uint64_t topology_hash(const Topology *topology) {
    static uint8_t bytes[SNAPSHOT_BYTES_MAX];
    pb_ostream_t stream = pb_ostream_from_buffer(bytes, sizeof bytes);
    require(pb_encode(&stream, Topology_fields, topology));
    return crc32_update(0, bytes, stream.bytes_written);
}
#else
/* In four lanes at once: nothing is done here more often. */
uint64_t topology_hash(const Topology *topology) {
    const unsigned char *bytes = (const unsigned char *)topology;
    uint64_t lanes[4] = {1, 2, 3, 4}, words[4], hash = 0;
    size_t i = 0;
    size_t used = offsetof(Topology, members) + sizeof(Member) * topology->members_count;
    size_t behind = offsetof(Topology, members) + sizeof topology->members;
    for (; i + sizeof words <= sizeof *topology; i += sizeof words) {
        if (i >= used && i < behind) /* there are many places for members, and few members */
            i = behind;
        memcpy(words, bytes + i, sizeof words);
        for (unsigned lane = 0; lane < 4; lane++)
            lanes[lane] = (lanes[lane] ^ words[lane]) * 0x9E3779B97F4A7C15ull;
    }
    memset(words, 0, sizeof words);
    memcpy(words, bytes + i, sizeof *topology - i);
    for (unsigned lane = 0; lane < 4; lane++)
        hash = (hash ^ lanes[lane] ^ lanes[lane] >> 29 ^ words[lane]) * 0x9E3779B97F4A7C15ull;
    return hash;
}
#endif

void check_applied(struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    if (!self->up)
        return;
    check_claim(world, member);
    if (self->applied > world->log_length || topology_hash(&self->core.topology) != world->log_hash[self->applied])
        violated(world, "I6: m%u has another topology at index %u", member + 1, self->applied);
    if (self->core.topology.protocol > self->config.protocol)
        violated(world, "I12: m%u has to apply protocol %u, and knows %u", member + 1, self->core.topology.protocol,
                 self->config.protocol);
}

/* ---- I7: one primary is published for an epoch, and only one that writes, or did ---- */

void check_published(struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    const Topology *topology = &self->core.topology;
    if (!self->up || topology->epoch == 0 || topology->epoch >= 256 || topology->sealed ||
        !(topology->open || planted(UNOPENED)))
        return;
    if (!self->left_behind)
        check_one_is_published(world, topology->epoch);
    uint32_t *published = &world->published_primary[topology->epoch];
    if (*published == topology->primary.member)
        return;
    if (*published != 0)
        violated(world, "I7: epoch %u is published with m%u and with m%u", topology->epoch, *published,
                 topology->primary.member);
    *published = topology->primary.member;
    if (world->promoted_epoch[topology->epoch] != topology->primary.member)
        violated(world, "I7: m%u is published for epoch %u, and never wrote in it", topology->primary.member,
                 topology->epoch);
}

void check_end(struct world *world) {
    if (world->plan.only_busy && world->topology.epoch > 1)
        violated(world, "I11: a primary lost its place for being busy");
    if (world->topology.open && is_open_primary(world, host_of(world, world->topology.primary.member)))
        check_nothing_lost(world, host_of(world, world->topology.primary.member), "I1: at the end");
}

/* ---- what holds ---- */

int world_primary(const struct world *world) {
    const Topology *topology = &world->topology;
    if (!topology->open || topology->sealed)
        return -1;
    unsigned index = host_of(world, topology->primary.member);
    const struct modelled_postgres *postgres = &world->members[index].postgres;
    return postgres->server == SERVER_PRIMARY && postgres->frozen == 0 && is_open_primary(world, index) ? (int)index
                                                                                                        : -1;
}

/* I8: every full member at the primary's site votes, by the rule and in Raft; of two only the primary. */
static bool votes_are_right(const struct world *world) {
    const Topology *topology = &world->topology;
    const Rule *rule = &topology->rules[0];
    unsigned full = 0, local = 0, voters = 0;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        bool is_remote = host_is_remote(world, host_of(world, member->id));
        if (is_remote && rule_names_voter(rule, member->raft_id))
            return false;
        full += member_is_full(member);
        local += member_is_full(member) && !is_remote;
    }
    for (unsigned i = 0; i < world->servers.count; i++) {
        if (world->servers.list[i].votes != rule_names_voter(rule, world->servers.list[i].raft_id))
            return false;
        voters += world->servers.list[i].votes;
    }
    return world->servers.count == full && voters == (local == 2 ? 1 : local) && voters == rule->voters_count;
}

bool world_is_redundant(const struct world *world) {
    int primary = world_primary(world);
    const Topology *topology = &world->topology;
    if (primary < 0 || topology->jobs_count + topology->maintained_count > 0 || topology_is_paused(topology) ||
        topology->rules_count != 1 || !votes_are_right(world))
        return false;
    unsigned others = 0;
    for (unsigned i = 0; i < world->members_count; i++) {
        const struct modelled_member *member = &world->members[i];
        if (!member->up || i == (unsigned)primary || i == world->spare || is_witness_member(world, i))
            continue;
        bool confirms = !is_observer_member(world, i) && !host_is_remote(world, i);
        others += confirms;
        if (!member->postgres.attached || !member->postgres.streaming ||
            member->postgres.source != relays_final_upstream(world, i, primary) ||
            member->postgres.data != DATA_COMPLETE || member->postgres.lacks)
            return false;
        if (topology->settings.durability != DURABILITY_ASYNC && confirms &&
            !rule_names_data(&topology->rules[0],
                             (DataId){.member = id_of(world, i), .data_id = member->postgres.data_id}))
            return false;
    }
    return topology->rules[0].standbys_count == others || topology->settings.durability == DURABILITY_ASYNC;
}
