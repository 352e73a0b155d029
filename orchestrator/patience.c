#include "orchestrator/patience.h"

#include "model/planted.h"
#include "model/sites.h"

#define TIMEOUTS_BUSY 10
#define STALLS_MAX    4            /* so the time grows to eight times probe.timeout */
#define STALL_COUNTS  msec(300000) /* a primary that serves for so long shows that the failover has helped */

static uint32_t count_stalls(const struct core *core) {
    uint32_t stalls = 0;
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        uint32_t id = core->topology.members[i].id, told = core_observation(core, id)->stalls;
        if (told > stalls && core_has_heard(core, id, STALL_COUNTS))
            stalls = told;
    }
    return stalls < STALLS_MAX ? stalls : STALLS_MAX;
}

/* Waiting cannot help a process that a signal has stopped. */
static nsec find_timeout(const struct core *core) {
    uint32_t stalls = core->facts.has_stopped_process ? 0 : count_stalls(core);
    return msec(core->config.probe_timeout_ms) << (stalls > 1 ? stalls - 1 : 0);
}

static bool is_recent(struct core *core, nsec at, nsec timeout) {
    return at != 0 && !core_due(core, at + timeout) && !planted(HASTE);
}

/* A daemon that runs late cannot look at PostgreSQL's processes often enough, but it has the same shortage. */
static bool is_strained(struct core *core, nsec timeout) {
    return is_recent(core, core->facts.strained_at, timeout) ||
           (!core->facts.has_stopped_process && is_recent(core, core->overload.delayed_at, timeout));
}

bool patience_has_ended(struct core *core, nsec since, nsec timeout) {
    return core_has_lasted(core, since, timeout) &&
           (!is_strained(core, timeout) || core_due(core, since + TIMEOUTS_BUSY * timeout));
}

static bool a_standby_is_idle(const struct core *core) {
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        uint32_t id = core->topology.members[i].id;
        const Observation *seen = core_observation(core, id);
        if (member_is_full(&core->topology.members[i]) && core_has_heard(core, id, HEARD_AGE) && seen->streaming &&
            !seen->disk_busy && !member_is_remote(&core->topology, &core->topology.members[i]))
            return true;
    }
    return false;
}

/* A durable write may be late behind a bulk load, an index build or a checkpoint. As long as more WAL reaches the disk,
 * or the disk finishes other writes, the durable write will be done. A disk that hangs finishes nothing. */
static bool durable_write_gets_on(struct core *core, nsec timeout) {
    nsec flushed_at = core->primary.flushed.at;
    if (is_recent(core, flushed_at, timeout))
        return true;
    nsec since = flushed_at > core->facts.durable_pending ? flushed_at : core->facts.durable_pending;
    bool is_busy = is_recent(core, core->facts.disk_busy_at, timeout) || is_strained(core, timeout);
    return is_busy && (!core_due(core, since + TIMEOUTS_BUSY * timeout) || !a_standby_is_idle(core));
}

const char *patience_find_stall(struct core *core) {
    const struct facts *facts = &core->facts;
    nsec timeout = find_timeout(core);
    if (core_has_lasted(core, facts->durable_pending, timeout) &&
        core_due(core, core->primary.standbys_lacked_at + timeout) && !durable_write_gets_on(core, timeout))
        return "a test write to disk has not finished within probe.timeout";
    if (patience_has_ended(core, facts->answer_pending, timeout) ||
        patience_has_ended(core, core->server.hung_since, timeout))
        return "it has not answered within probe.timeout";
    if (patience_has_ended(core, facts->admission_pending, timeout))
        return "it has accepted no new session within probe.timeout";
    return NULL;
}

void patience_note_kill(struct core *core) {
    if (patience_find_stall(core) == NULL || core->facts.has_stopped_process)
        return;
    core->patience.stalls = count_stalls(core) + 1;
    core->patience.stalled_at = core->now;
}

void patience_tell(const struct core *core, Observation *own) {
    own->stalls = core->now < core->patience.stalled_at + STALL_COUNTS ? core->patience.stalls : 0;
}
