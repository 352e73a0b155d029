#include "tests/sim/access.h"

#include <string.h>

#include "tests/sim/sites.h"
#include "tests/sim/upgrades/upgrades.h"

#define JUDGED_AFTER msec(30000)
#define SETTLED_AT   msec(12000)

static const struct access_fault {
    const char *name;
    LoginResult result; /* of a member's login */
    unsigned routers;   /* so many cannot connect */
    bool helps;         /* a change of primary */
    bool closes, strikes_one_member, admits_clients, queues, fills_disks;
} faults[] = {
    {"the port is closed", LOGIN_UNANSWERED, .routers = 2, .helps = true, .closes = true},
    {"the port refuses new connections", LOGIN_REFUSED, .routers = 2, .helps = true},
    {"logins fail on this host", LOGIN_FAILS, .helps = true},
    {"logins hang on this host", LOGIN_HANGS, .helps = true},
    {"a firewall admits only members", LOGIN_DONE, .routers = 2, .helps = true},
    {"a firewall admits only clients", LOGIN_UNANSWERED, .closes = true, .admits_clients = true},
    {"logins wait for a lock", LOGIN_HANGS, .queues = true},
    {"all connections are in use", LOGIN_FULL},
    {"the password is wrong", LOGIN_REACHED},
    {"one member cannot connect", LOGIN_UNANSWERED, .strikes_one_member = true},
    {"one router cannot connect", LOGIN_DONE, .routers = 1},
    {"all disks are full", LOGIN_DONE, .fills_disks = true}, /* last: only alone */
};
#define FAULTS (sizeof faults / sizeof *faults)

/* ---- plans ---- */

static void plan_single_fault(struct plan *plan, uint64_t *dice) {
    static const Durability durabilities[] = {DURABILITY_QUORUM, DURABILITY_QUORUM, DURABILITY_STRICT,
                                              DURABILITY_ASYNC};
    unsigned number = (unsigned)roll(dice, FAULTS), members = 2 + (unsigned)roll(dice, 4);
    plan_plain(plan, members, plan->seed, durabilities[roll(dice, 4)]);
    plan->only_access = plan->modern = true;
    plan->witnesses = members > 2 && roll(dice, 2) == 0;
    plan->routers = roll(dice, 2) == 0 || members == 2 || faults[number].result == LOGIN_DONE ? 2 : 0;
    plan->drain_ms = plan->routers > 0 ? 3000 : 0;
    plan->write_ms = 600;
    plan->faults_count = 1;
    plan->faults[0] = (struct fault){.kind = FAULT_ACCESS,
                                     .victim = VICTIM_PRIMARY,
                                     .other = (uint8_t)number,
                                     .at = SETTLED_AT + roll(dice, msec(8000)),
                                     .lasts = JUDGED_AFTER};
    plan->ends = plan->faults[0].at + JUDGED_AFTER + msec(10);
}

bool access_shows_bug(int bug) { return bug >= PLANTED_SHRINKS && bug <= PLANTED_DISCARDS; }

void access_plan(struct plan *plan, int bug) {
    uint64_t dice = plan->seed * 0x9E3779B97F4A7C15ull | 1;
    bool is_plain = bug < 0 && !plan_has_sites(plan) && !plan_upgrades(plan) && !plans_are_quick;
    if (access_shows_bug(bug) || (is_plain && plan->seed % 11 == 7)) {
        plan_single_fault(plan, &dice);
        return;
    }
    for (struct fault *fault = plan->faults; bug < 0 && fault < plan->faults + plan->faults_count; fault++) {
        if (fault->kind != FAULT_FIREWALL || roll(&dice, 2) == 0)
            continue;
        fault->kind = FAULT_ACCESS;
        fault->victim = VICTIM_PRIMARY;
        fault->other = (uint8_t)roll(&dice, FAULTS - 1);
        fault->lasts += msec(8000);
        plan->routers = (unsigned)roll(&dice, 3);
        if (plan->ends < fault->at + fault->lasts)
            plan->ends = fault->at + fault->lasts;
    }
}

/* ---- faults ---- */

static bool rejects_standbys(const struct access_fault *fault) {
    return fault->result != LOGIN_DONE && !fault->strikes_one_member;
}

static void apply_fault(struct world *world, unsigned host, const struct access_fault *fault, int by) {
    world->members[host].firewalls += rejects_standbys(fault) ? (unsigned)by : 0;
    for (unsigned i = 0; i < world->members_count && fault->fills_disks; i++) {
        world->members[i].postgres.disk_full += (unsigned)by;
        pgctl_tell(world, i);
    }
}

void access_begin_fault(struct world *world, unsigned host, unsigned number) {
    struct modelled_member *self = &world->members[host];
    if (self->access.fault != NULL)
        return;
    self->access.fault = &faults[number];
    self->access.epoch = world->topology.epoch;
    self->access.since = local_time(world, host);
    tell(world, (int)host, "%s", faults[number].name);
    apply_fault(world, host, &faults[number], 1);
    if (faults[number].fills_disks) /* PostgreSQL panics at its next file of WAL */
        postgres_kill(world, host, 0);
}

/* I43: within 30 s the primary changes once if that helps the clients, and otherwise it stays. */
static void check_outcome(struct world *world, unsigned host) {
    const struct access_fault *fault = world->members[host].access.fault;
    uint32_t epochs = world->topology.epoch - world->members[host].access.epoch;
    int primary = world_primary(world);
    /* Without routers, only commits can show that clients get through. Those wait for standbys, except with async. */
    bool helps = fault->helps || (fault->admits_clients && world->plan.routers == 0 &&
                                  world->topology.settings.durability != DURABILITY_ASYNC);
    if (helps && (primary < 0 || primary == (int)host || epochs != 1))
        violated(world, "I43: %s, and no single handover has helped within 30 s", fault->name);
    else if (!helps && (primary != (int)host || epochs > fault->fills_disks))
        violated(world, "I43: %s, and m%u has not stayed the primary", fault->name, host + 1);
}

void access_end_fault(struct world *world, unsigned host) {
    struct modelled_member *self = &world->members[host];
    if (self->access.fault == NULL)
        return;
    if (world->plan.only_access)
        check_outcome(world, host);
    apply_fault(world, host, self->access.fault, -1);
    self->access.fault = NULL;
}

bool access_is_closed(const struct world *world, unsigned host) {
    return world->members[host].access.fault != NULL && world->members[host].access.fault->closes;
}

/* ---- what members and routers see ---- */

/* The trigger refuses ttorch's role. Members then seldom log in, so only a lost stream shows a closed port in time. */
static bool has_login_trigger(const struct world *world) {
    return world->plan.only_access && faults[world->plan.faults[0].other].closes && world->plan.seed % 5 == 3;
}

static LoginResult find_result(const struct world *world, unsigned from, unsigned to) {
    const struct modelled_member *target = &world->members[to];
    const struct access_fault *fault = target->access.fault;
    if (target->host_is_silent > 0 || !connected(world, from, to))
        return LOGIN_UNANSWERED;
    if (target->postgres.server == SERVER_DOWN)
        return LOGIN_REFUSED;
    LoginResult result = fault != NULL ? fault->result : target->firewalls > 0 ? LOGIN_UNANSWERED : LOGIN_DONE;
    bool is_spared =
        from == to || (fault != NULL && fault->strikes_one_member && from != (to + 1) % world->members_count);
    if (login_failed_at_port(result) && !is_spared)
        return result;
    if (is_witness_member(world, from))
        return LOGIN_REACHED;
    if (!postgres_serves(&target->postgres) || target->postgres.starved + target->postgres.disk_hangs > 0)
        return LOGIN_HANGS;
    if (result != LOGIN_DONE && !login_failed_at_port(result))
        return result;
    return has_login_trigger(world) ? LOGIN_REACHED : LOGIN_DONE;
}

void access_log_in(struct world *world, unsigned host, const struct login_round *round) {
    struct login_round *ended = &world->members[host].access.round;
    nsec takes = msec(10);
    *ended = *round;
    for (struct login_attempt *attempt = ended->list; attempt < ended->list + ended->count; attempt++) {
        attempt->result = find_result(world, host, host_of(world, attempt->member));
        if (attempt->result == LOGIN_UNANSWERED || attempt->result == LOGIN_HANGS)
            takes = msec(LOGIN_LIMIT_MS);
    }
    world->timers[host][TIMER_LOGIN] = world->now + takes;
}

/* In every third run, the routers are away for a second while a handover is prepared. */
static bool routers_restart(const struct world *world, unsigned primary) {
    const struct modelled_member *target = &world->members[primary];
    if (target->access.fault == NULL || !target->access.fault->helps || world->plan.seed % 3 != 0)
        return false;
    nsec begins = target->access.since + msec(4000 + world->plan.seed % 4000), now = local_time(world, primary);
    return now >= begins && now < begins + msec(1000);
}

static unsigned count_blocked_routers(const struct world *world, unsigned host) {
    const struct modelled_member *target = &world->members[host];
    unsigned blocked = target->access.fault != NULL ? target->access.fault->routers : 2 * target->firewalls;
    return blocked > world->plan.routers || target->host_is_silent > 0 ? world->plan.routers : blocked;
}

void access_tell_routers(struct world *world, unsigned host) {
    const struct core *core = &world->members[host].core;
    if (world->plan.routers == 0 || !core->topology.open || is_observer_member(world, host))
        return;
    struct router_evidence evidence = {.epoch = core->topology.epoch};
    evidence.blocked = count_blocked_routers(world, host_of(world, core->topology.primary.member));
    evidence.through = world->plan.routers - evidence.blocked;
    if (routers_restart(world, host_of(world, core->topology.primary.member)))
        evidence.blocked = evidence.through = 0;
    for (unsigned i = 0; i < core->topology.members_count; i++)
        if (count_blocked_routers(world, host_of(world, core->topology.members[i].id)) == 0)
            evidence.reaching[member_place(core->topology.members[i].id)] = (uint16_t)evidence.blocked;
    if (memcmp(&evidence, &core->access.routers, sizeof evidence) != 0)
        give(world, host, &(struct event){.kind = EVENT_ROUTERS, .routers = evidence});
}

/* In every other run, the probe itself waits in the queue. */
void access_fill_facts(const struct world *world, unsigned host, struct facts *facts) {
    const struct modelled_member *self = &world->members[host];
    bool commits = self->access.fault != NULL && self->access.fault->admits_clients;
    if (facts->server == SERVER_PRIMARY) /* otherwise its writes stand for ttorch's own */
        facts->committed_lsn = commits ? facts->position.lsn : 1;
    if (self->access.fault == NULL || !self->access.fault->queues || facts->server != SERVER_PRIMARY ||
        !postgres_serves(&self->postgres) || self->postgres.disk_hangs > 0)
        return;
    problem_add(&facts->problems, "lock_queue", PROBLEM_CRITICAL, "kill -INT 17", "new logins wait for a lock");
    if (world->plan.seed % 2 == 0) {
        facts->answer_pending = self->access.since;
        facts->locked_at = local_time(world, host);
    }
}
