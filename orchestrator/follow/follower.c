#include "orchestrator/follow/follower.h"

#include "base/str.h"
#include "model/follow/source.h"

#define STREAMS_BY_NOW msec(10000) /* after a failover of the source, its new primary first needs our slot */
#define CLONE_AGAIN    "stop ttorchd, move PostgreSQL's data directory away, and start ttorchd"

static bool is_followed(const struct core *core) { return core->history.source.step == SOURCE_FOLLOWED; }

/* Nothing shows that the WAL of any other data directory is the source's. */
static bool has_own_clone(const struct core *core) {
    const struct facts *facts = &core->facts;
    return facts->data == DATA_COMPLETE && facts->data_id != 0 && !facts->doubted && !core_data_is_foreign(core);
}

/* A detach would end the delay, so such a member is cloned after the switchover. */
static bool is_delayed(const struct core *core) { return topology_member(&core->topology, core->self)->delay_s != 0; }

/* ---- its PostgreSQL ---- */

bool follower_must_stream(const struct core *core) {
    return core->topology.follows && is_followed(core) && has_own_clone(core);
}

struct next_op follower_op_as_standby(const struct core *core) {
    if (core->facts.lacks[0] != '\0')
        return next_op(OP_STOP, "restarting it, because the source has raised a parameter");
    if (core->following.followed != core->history.source.number)
        return next_op(OP_FOLLOW, "the cluster follows a primary on other hosts");
    return no_op();
}

struct next_op follower_op_while_down(const struct core *core) {
    const SourceReport *report = &core->following.report;
    if (core->facts.data != DATA_EMPTY && core->facts.data != DATA_BROKEN)
        return has_own_clone(core) ? next_op(OP_START, "") : no_op();
    if (core->following.has_clone)
        return next_op(OP_REPLACE, "the clone is complete");
    bool has_slot = report->number == core->history.source.number && report->state == SOURCE_WRITES;
    return is_followed(core) && has_slot ? next_op(OP_CLONE, "from the source") : no_op();
}

bool follower_must_stop_cloning(const struct core *core) {
    return core->topology.follows && core->op.operation.kind == OP_CLONE && !is_followed(core);
}

/* A start may need more WAL before PostgreSQL accepts sessions. It never recovers alone, which would write WAL. */
bool follower_fill(const struct core *core, struct operation *operation) {
    const Source *source = &core->history.source;
    struct upstream *upstream = &operation->upstream;
    enum operation_kind kind = operation->kind;
    if (!core->topology.follows || (kind != OP_CLONE && kind != OP_REPLACE && kind != OP_START && kind != OP_FOLLOW))
        return false;
    if (!is_followed(core))
        return true;
    application_name(operation->application_name, core->config.name, core->facts.data_id, 0);
    STR_SET(upstream->name, "the source");
    STR_SET(upstream->host, "%s", source->hosts);
    STR_SET(upstream->conninfo, "%s", source->conninfo);
    source_slot_name(source, core->config.name, upstream->slot);
    return true;
}

void follower_begins(struct core *core) {
    enum operation_kind kind = core->op.operation.kind;
    if (kind == OP_FOLLOW)
        core->following.followed = core->history.source.number;
    if (kind == OP_START || kind == OP_DETACH)
        core->following.followed = 0;
    if (kind == OP_REPLACE)
        core->following.has_clone = false;
}

void follower_ended(struct core *core, bool is_done) {
    const struct operation *operation = &core->op.operation;
    if (operation->kind == OP_FOLLOW && !is_done)
        core->following.followed = 0;
    if (operation->kind == OP_CLONE)
        core->following.has_clone = is_done && operation->upstream.conninfo[0] != '\0';
}

/* ---- looks at the source ---- */

bool follower_may_look(const struct core *core) {
    if (!core->topology.follows || !core->synced || !core->facts_known || core_is_witness(core) || is_delayed(core) ||
        topology_member(&core->topology, core->self)->leaves)
        return false;
    const struct detached *detached = &core->standby.detached;
    return core->history.source.step != SOURCE_LEFT ||
           (has_own_clone(core) && detached->valid && detached->replay_left == 0);
}

/* The lag is the time since the first look that found WAL which this member has still not replayed. */
static void measure_lag(struct core *core, Position written, nsec began_at) {
    struct following *following = &core->following;
    uint64_t replayed = core->facts.position.lsn;
    if (replayed >= following->wanted_lsn || following->wanted_lsn > written.lsn) {
        following->wanted_lsn = written.lsn;
        following->wanted_at = began_at;
    }
    following->report.lag_bytes = written.lsn > replayed ? written.lsn - replayed : 0;
    following->report.lag_ms =
        following->report.lag_bytes > 0 ? (uint32_t)msec_between(following->wanted_at, began_at) : 0;
}

void follower_looked(struct core *core, const SourceReport *found, nsec began_at) {
    SourceReport *report = &core->following.report, before = *report;
    bool knows_primary = found->newest.lsn != 0 || core->facts.streaming;
    *report = *found;
    report->was_shut_out = !knows_primary && (before.was_shut_out || found->was_shut_out);
    if (position_compare(before.newest, found->newest) > 0)
        report->newest = before.newest;
    core->following.looked_at = began_at;
    if (found->state == SOURCE_WRITES)
        measure_lag(core, found->newest, began_at);
}

static bool is_stuck(const struct core *core) {
    const struct standby *standby = &core->standby;
    nsec since = standby->streaming_lost_at > standby->followed_at ? standby->streaming_lost_at : standby->followed_at;
    return core->facts.server == SERVER_STANDBY && !core->facts.streaming &&
           core->following.looked_at > since + STREAMS_BY_NOW;
}

void follower_observe(const struct core *core, Observation *own, struct problems *problems) {
    const SourceReport *report = &core->following.report;
    if (!core->topology.follows || !core->synced)
        return;
    own->source = *report;
    if (core->facts.data == DATA_COMPLETE && !has_own_clone(core) && !core->op.running && !core_facts_are_old(core))
        problem_add(problems, "source_data", PROBLEM_NO_TAKEOVER, CLONE_AGAIN,
                    "its data directory is not ttorch's own copy of the source, or has run outside of ttorch");
    else if (!is_followed(core) || report->number != core->history.source.number)
        return;
    else if (report->state == SOURCE_STOPPED)
        problem_add(problems, "source", PROBLEM_WARNING, "start it, or take over with \"ttorch switchover\"",
                    "the source does not run: %.160s", report->reason);
    else if (report->state != SOURCE_WRITES)
        problem_add(problems, "source", PROBLEM_WARNING, "repair the source, or run \"ttorch follow set CONNINFO\"",
                    "the source: %.170s", report->reason);
    else if (is_stuck(core))
        problem_add(problems, "source", PROBLEM_WARNING,
                    "see \"ttorch log\"; if its WAL has diverged or is gone, " CLONE_AGAIN,
                    "it does not stream, although the source has a primary");
}

/* ---- operators ---- */

static bool begins_delay(const struct core *core, const struct event *event) {
    const Member *member = topology_member_named(&core->topology, event->request.member.name);
    return member != NULL && member->observer && member->delay_s == 0 && event->request.has_delay &&
           event->request.member.delay_s != 0;
}

const char *follower_refusal(const struct core *core, const struct event *event) {
    if (!core->topology.follows)
        return NULL;
    switch (event->request.kind) {
    case REQUEST_KIND_REPAIR:
    case REQUEST_KIND_ADD_TOKEN:
    case REQUEST_KIND_REVOKE_TOKEN:
    case REQUEST_KIND_ADD_MEMBER:
    case REQUEST_KIND_REMOVE_MEMBER:
    case REQUEST_KIND_SETTINGS:
    case REQUEST_KIND_FOLLOW:
        return NULL;
    case REQUEST_KIND_SET_MEMBER:
        return begins_delay(core, event) ? SOURCE_FOLLOWED_WORDS : NULL;
    case REQUEST_KIND_CANCEL:
        return "the cluster follows a primary on other hosts; to cancel a takeover, run \"ttorch follow resume\"";
    default:
        return SOURCE_FOLLOWED_WORDS;
    }
}

status follower_change_source(const struct core *core, const struct event *event, Source *ret_change,
                              struct error *error) {
    const Source *asked = &event->request.follow;
    const Member *to = topology_member_named(&core->topology, event->request.to);
    if (!core->synced)
        return error_set(error, CORE_HAS_NO_VOTE, core->config.name);
    if (!core->topology.follows)
        return error_set(error, "the cluster follows no primary on other hosts; see \"ttorch status\"");
    if (event->request.to[0] != '\0' && (to == NULL || to->witness || to->observer))
        return error_set(error, "\"%s\" is not a voting member with data", event->request.to);
    Source change = core->history.source;
    change.step = asked->step;
    change.is_off = asked->is_off;
    change.to = to != NULL ? to->id : 0;
    change.reason[0] = '\0';
    if (asked->conninfo[0] != '\0') {
        memcpy(change.conninfo, asked->conninfo, sizeof change.conninfo);
        memcpy(change.password, asked->password, sizeof change.password);
        memcpy(change.hosts, asked->hosts, sizeof change.hosts);
    }
    if (source_judge(&change, error) != OK)
        return FAILED;
    *ret_change = change;
    return OK;
}
