#include "orchestrator/access/logins.h"

#include <string.h>

#include "model/sites.h"
#include "orchestrator/state/rule.h"

#define FIRST_AFTER   msec(2000) /* the clients of a new primary log in first */
#define REGULAR_EVERY msec(8000)
#define SELDOM_EVERY  msec(60000)
#define SIGN_DELAY    msec(100)   /* by then a crash has ended the epoch, and the failover gets the processors */
#define DOUBT_LASTS   msec(30000) /* afterwards a failure that stays must not fill PostgreSQL's log */
#define DOUBT_EVERY   msec(3000)
#define FAILING_EVERY msec(1000)
#define IN_VAIN_MAX   3 /* logins in a row that say nothing; then this member seldom makes one */

static bool takes_part(const struct core *core, const Member *member) {
    return member != NULL && member_is_full(member) && !member_is_remote(&core->topology, member);
}

/* The PostgreSQL of an independent copy does not listen at the recorded addresses. */
bool logins_are_expected(const struct core *core) {
    const Topology *topology = &core->topology;
    if (!core->synced || !topology->open || topology->intent.kind != INTENT_NONE || core->config.is_independent)
        return false;
    const Observation *primary = core_observation(core, topology->primary.member);
    nsec age = core_is_observer(core) ? HEARD_AGE_SELDOM : HEARD_AGE;
    return core_has_heard(core, topology->primary.member, age) && !primary->hidden && !primary->leaving &&
           primary->server != SERVER_DOWN && primary->server != SERVER_STOPPING && primary->server != SERVER_STANDBY;
}

const Logins *logins_of(const struct core *core, const Member *member) {
    const Logins *logins = &core_observation(core, member->id)->logins;
    nsec age = core_is_observer(core) ? HEARD_AGE_SELDOM : HEARD_AGE;
    bool is_current = logins->epoch == core->topology.epoch && core_has_heard(core, member->id, age);
    return is_current && takes_part(core, member) ? logins : NULL;
}

/* ---- when ---- */

static unsigned count_signs(const struct core *core) {
    const Topology *topology = &core->topology;
    unsigned signs = core->access.routers.epoch == topology->epoch && core->access.routers.blocked > 0;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        const Logins *logins = logins_of(core, member);
        const Observation *seen = core_observation(core, member->id);
        if (logins == NULL)
            continue;
        signs += login_has_failed(logins->result);
        signs += seen->server == SERVER_STANDBY && seen->attached_epoch == topology->epoch &&
                 rules_name_member(topology, member) && !member_is_streaming(core, member);
    }
    return signs;
}

/* The first standby whose logins work, or else the primary itself. */
static bool is_regular(const struct core *core) {
    const Topology *topology = &core->topology;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        const Logins *logins = logins_of(core, member);
        if (logins != NULL && logins->result == LOGIN_DONE && member->id != topology->primary.member)
            return member->id == core->self;
    }
    return core_is_primary(core);
}

static nsec find_pause(const struct core *core) {
    const struct access *access = &core->access;
    bool fails = login_has_failed(access->own.result);
    if (access->in_vain >= IN_VAIN_MAX)
        return SELDOM_EVERY;
    if (access->signs > 0 && core->now < access->doubted_at + DOUBT_LASTS)
        return fails ? FAILING_EVERY : DOUBT_EVERY;
    return access->signs > 0 || access->in_vain > 0 || is_regular(core) ? REGULAR_EVERY : SELDOM_EVERY;
}

/* An earlier success must not outvote the members that fail now. */
static void ask_within(struct core *core, nsec delay) {
    struct access *access = &core->access;
    if (access->own.result == LOGIN_REACHED || (!login_has_failed(access->own.result) && access->in_vain == 0))
        access->own.result = LOGIN_TRYING;
    if (access->asked_for_at == 0 || core->now + delay < access->asked_for_at)
        access->asked_for_at = core->now + delay;
}

void logins_ask_now(struct core *core) { ask_within(core, 0); }

static void watch_signs(struct core *core) {
    struct access *access = &core->access;
    unsigned signs = count_signs(core);
    if (signs > access->signs) {
        access->doubted_at = core->now;
        nsec rested_at = access->ended_at + FAILING_EVERY; /* each refused login is a line in PostgreSQL's log */
        if (access->in_vain < IN_VAIN_MAX)
            ask_within(core, SIGN_DELAY);
        else if (access->own.result == LOGIN_REACHED)
            ask_within(core, rested_at > core->now + SIGN_DELAY ? rested_at - core->now : SIGN_DELAY);
    }
    access->signs = signs;
}

/* ---- a round ---- */

static void begin_round(struct core *core, struct actions *actions) {
    const Topology *topology = &core->topology;
    struct login_round *round = &core_action(actions, ACTION_LOG_IN)->logins;
    bool compares = core->access.signs > 0 || core_is_witness(core);
    core->access.is_logging_in = true;
    round->epoch = topology->epoch;
    round->list[round->count++].member = topology->primary.member;
    for (unsigned i = 0; compares && i < topology->members_count && round->count < VOTERS_MAX; i++) {
        const Member *member = &topology->members[i];
        if (takes_part(core, member) && member->id != core->self && core_has_heard(core, member->id, HEARD_AGE) &&
            core_observation(core, member->id)->server == SERVER_STANDBY)
            round->list[round->count++].member = member->id;
    }
}

/* A firewall may admit a witness to no PostgreSQL, and behind NAT a host may not reach its own published address. */
static bool is_out_of_reach(const struct core *core) {
    const struct access *access = &core->access;
    if (!login_failed_at_port(access->own.result))
        return false;
    return core_is_witness(core) ? access->own.admitting_count == 0 : core_is_primary(core) && !access->reaches_itself;
}

void logins_end_round(struct core *core, const struct login_round *round) {
    struct access *access = &core->access;
    Logins *own = &access->own;
    LoginResult best = core_is_witness(core) ? LOGIN_REACHED : LOGIN_DONE;
    access->is_logging_in = false;
    if (round->epoch != core->topology.epoch || !logins_are_expected(core))
        return;
    memset(own, 0, sizeof *own);
    own->epoch = round->epoch;
    own->result = round->list[0].result;
    memcpy(own->error, round->error, sizeof own->error);
    for (const struct login_attempt *attempt = round->list; attempt < round->list + round->count; attempt++)
        if (attempt->result == LOGIN_DONE || attempt->result == LOGIN_REACHED) /* a refusal of our role is an answer */
            own->admitting[own->admitting_count++] = attempt->member;
    access->reaches_itself |= core_is_primary(core) && own->result == LOGIN_DONE;
    if (is_out_of_reach(core))
        own->result = LOGIN_UNKNOWN;
    access->in_vain = own->result == best || login_has_failed(own->result) ? 0 : access->in_vain + 1;
    access->ended_at = core->now;
    access->asked_for_at = 0;
}

bool logins_would_queue(const struct core *core) {
    const Observation *primary = core_observation(core, core->topology.primary.member);
    return problem_of_kind(primary->problems, primary->problems_count, "lock_queue") != NULL;
}

void logins_step(struct core *core, struct actions *actions) {
    struct access *access = &core->access;
    bool is_expected = logins_are_expected(core) && takes_part(core, topology_member(&core->topology, core->self));
    /* Each further login would wait there too, and keep one of PostgreSQL's connections. */
    bool is_locked = is_expected && access->own.result == LOGIN_HANGS && logins_would_queue(core);
    if (access->own.epoch != core->topology.epoch) {
        memset(&access->own, 0, sizeof access->own);
        access->own.epoch = core->topology.epoch;
        access->signs = access->in_vain = 0;
        access->asked_for_at = core->now + FIRST_AFTER;
    }
    if (!is_expected && access->own.result == LOGIN_TRYING)
        access->own.result = LOGIN_UNKNOWN;
    if (!is_expected || is_locked)
        return;
    watch_signs(core);
    if (access->is_logging_in)
        return;
    /* A regular login waits for a step that happens anyway, so it wakes no idle member. */
    if (access->asked_for_at != 0 ? core_due(core, access->asked_for_at)
                                  : core->now >= access->ended_at + find_pause(core))
        begin_round(core, actions);
}
