#include "daemon/view.h"

#include <stdio.h>

#include "base/str.h"
#include "base/version.h"
#include "config/marks.h"
#include "daemon/histories.h"
#include "daemon/issuer.h"
#include "daemon/routers.h"
#include "daemon/sites/survivors.h"
#include "net/tls.h"
#include "orchestrator/backup.h"
#include "orchestrator/reconcile.h"
#include "orchestrator/show.h"

#define WAITS_FOR_LEADER "waiting for a majority of the members, to learn the present state"

/* ---- addresses of names ---- */

static void on_changed(void *user) {
    struct daemon *daemon = user;
    if (daemon->publish != NULL && !daemon->ending)
        publish_changed(daemon->publish);
}

void names_open(struct daemon *daemon) { hosts_open(&daemon->names, daemon->loop, on_changed, daemon); }

void names_update_members(struct daemon *daemon) {
    const Topology *topology = &daemon->core.topology;
    static struct slots with_data; /* too large for the stack */
    with_data = (struct slots){.count = 0};
    for (unsigned i = 0; i < topology->members_count && with_data.count < DATA_MEMBERS_MAX; i++)
        if (topology->members[i].postgres_port != 0)
            snprintf(with_data.list[with_data.count++].host, sizeof with_data.list[0].host, "%s",
                     topology->members[i].postgres_host);
    hosts_want(&daemon->names, &with_data, NULL);
}

static void names_fill(const struct daemon *daemon, struct view *view) {
    for (unsigned i = 0; i < view->topology->members_count && daemon->names.count > 0; i++) {
        const Member *member = &view->topology->members[i];
        const struct named_host *host = hosts_find(&daemon->names, member->postgres_host);
        struct view_member *known = &view->members[member_place(member->id)];
        if (host == NULL)
            continue;
        snprintf(known->address, sizeof known->address, "%s", host->addresses[0]);
        known->unresolved = host->is_silent;
    }
}

/* ---- the view ---- */

/* An observer may be known by its name, and its raft id not yet. */
static const char *waiting_outside(const struct daemon *daemon, const struct consensus_status *consensus) {
    if (daemon->core.topology.cluster_id != 0 || daemon->config->join)
        return "waiting for the cluster to accept this member";
    return consensus->cluster_id != 0 ? WAITS_FOR_LEADER : "waiting for the cluster to be created";
}

static const Problem *find_start_problem(const struct core *core) {
    return problem_of_kind(core->facts.problems.list, core->facts.problems.count, "start");
}

bool view_cannot_start(const struct core *core) {
    return find_start_problem(core) != NULL || reconcile_cannot_start(core);
}

/* The status has no rows, and so no problems, until this member has heard a majority. */
static void add_start_problem(const struct core *core, struct consensus_status *consensus) {
    const Problem *problem = find_start_problem(core);
    if (problem != NULL && core->self == 0)
        str_append(consensus->waiting, sizeof consensus->waiting, "%s%s", consensus->waiting[0] != '\0' ? "; " : "",
                   problem->text);
}

/* `ttorch recover` gives up what only the others have. It is no way out where PostgreSQL cannot start, or while
 * somebody with more WAL is heard. */
static void advise_recovery(struct daemon *daemon, const struct recovery *plan, struct consensus_status *consensus) {
    const struct core *core = &daemon->core;
    struct error ahead;
    if (consensus->has_diverged)
        return; /* that text has both remedies */
    if (consensus->stranded && mark_is_set(daemon->config, MARK_RELEASED))
        snprintf(consensus->waiting, sizeof consensus->waiting,
                 "the cluster is released; run \"ttorch release\" on this host too");
    else if (consensus->stranded &&
             (plan != NULL ? plan->state != RECOVERY_REFUSED
                           : !view_cannot_start(core) && survivors_check_ahead(daemon, &ahead) == OK))
        str_append(consensus->waiting, sizeof consensus->waiting,
                   "; if they are lost for good, run \"ttorch recover\" to continue without them");
}

static void fill_sides(struct daemon *daemon, const struct consensus_status *consensus, struct view *view) {
    static const char *const stops[] = {
        [STOP_REPLACED] = "replaced", [STOP_DIVERGED] = "diverged", [STOP_COPY] = "copy"};
    const Topology *topology = &daemon->core.topology;
    view->side =
        (struct view_side){.stop = stops[consensus->stop],
                           .serves = histories_find_primary(daemon) != 0 && !membership_has_moved(&daemon->core),
                           .is_refused = consensus->is_refused,
                           .is_apart = consensus->is_apart && (daemon->core.facts_known || daemon->pgctl == NULL),
                           .is_contested = consensus->is_contested,
                           .can_rejoin = consensus->can_rejoin,
                           .is_overruled = consensus->is_overruled,
                           .has_moved = daemon->has_moved,
                           .is_exposed = consensus->is_independent && mark_is_set(daemon->config, MARK_EXPOSED),
                           .has_diverged = consensus->has_diverged,
                           .is_independent = consensus->is_independent,
                           .line = consensus->line,
                           .overruled_id = consensus->overruled_id};
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        struct view_member *shown = &view->members[member_place(member->id)];
        enum consensus_apart apart = consensus_apart(daemon->consensus, member->name);
        shown->is_damaged = consensus_is_damaged_at(daemon->consensus, member->name);
        shown->has_retired_key = peers_has_retired_key(daemon->peers, member->name);
        shown->has_diverged = apart == APART_DIVERGED;
        shown->is_independent = apart == APART_INDEPENDENT;
    }
}

const char *libraries_text(void) {
    static char text[128];
    int raft = consensus_libraft_version(), libpq = PQlibVersion();
    snprintf(text, sizeof text, "libraft %d.%d.%d, libuv %s, libpq %d.%d, GnuTLS %s", raft / 10000, raft / 100 % 100,
             raft % 100, uv_version_string(), libpq / 10000, libpq % 10000, tls_gnutls_version());
    return text;
}

void view_fill(void *user, struct view *ret_view) {
    struct daemon *daemon = user;
    const struct core *core = &daemon->core;
    static struct consensus_status consensus; /* the texts in the view point into it */
    consensus_status(daemon->consensus, &consensus);
    const struct recovery *plan = survivors_plan(daemon);
    advise_recovery(daemon, plan, &consensus);
    add_start_problem(core, &consensus);
    nsec now = time_now();
    core_show(&daemon->writable_core, now, ret_view);
    ret_view->wall_ms = time_wall_ms();
    ret_view->version = ttorch_version;
    ret_view->libraries = libraries_text();
    ret_view->start_index = core->synced_index;
    ret_view->fresh_until = lease_fresh_until(core, consensus.quorum_heard_at);
    ret_view->fresh = now < ret_view->fresh_until;
    ret_view->lease_ended = !ret_view->fresh && now < lease_contact_until(core, consensus.quorum_heard_at);
    /* A primary whose lease a majority still grants needs no recovery. */
    if (ret_view->fresh && consensus.stranded && !consensus.has_diverged && !mark_is_set(daemon->config, MARK_RELEASED))
        snprintf(consensus.waiting, sizeof consensus.waiting, WAITS_FOR_LEADER);
    ret_view->majority_heard_at = consensus.quorum_heard_at;
    ret_view->response_known = daemon->response_known;
    ret_view->response_ms = daemon->response_ms;
    ret_view->leader = consensus.leader;
    ret_view->term = consensus.term;
    ret_view->voter = consensus.voter;
    ret_view->waiting =
        core->removed ? "it was removed from the cluster; to add it again, run \"ttorch member add\" on another member"
        : consensus.waiting[0] != '\0'                ? consensus.waiting
        : core->facts.damaged[0] != '\0'              ? core->facts.damaged
        : core->self == 0                             ? waiting_outside(daemon, &consensus)
        : !core->synced                               ? WAITS_FOR_LEADER
        : daemon->pgctl != NULL && !core->facts_known ? "checking its PostgreSQL"
                                                      : "";
    ret_view->raft_log_lost = consensus.lost;
    ret_view->replaced = consensus.replaced;
    ret_view->newer_key_at = consensus.is_independent ? NULL : peers_find_newer_key(daemon->peers);
    ret_view->is_removed = core->removed;
    ret_view->recovery = plan;
    ret_view->stranded = consensus.stranded;
    ret_view->file_damaged = core->facts.damaged[0] != '\0';
    ret_view->document = daemon->document;
    ret_view->has_own_archive = backup_finds_own_archive(&daemon->core);
    ret_view->backs_up = daemon->backup.child != NULL;
    ret_view->backup_bytes = daemon->backup.hung_run.read_bytes;
    ret_view->superuser = daemon->config->postgresql.superuser;
    ret_view->client_options = daemon->config->publish.options;
    ret_view->reading = (struct view_reading){.max_lag_ms = daemon->config->read.max_lag_ms,
                                              .max_lag_bytes = daemon->config->read.max_lag_bytes,
                                              .waits = daemon->config->read.fallback == CONFIG_FALLBACK_WAIT};
    ret_view->certificate_trouble = daemon->expiry.text;
    ret_view->certificate_ends_s = daemon->certificate != NULL ? tls_ends_s(daemon->certificate) : 0;
    ret_view->roots_check = issuer_check_roots(daemon);
    view_use_told_ages(ret_view);
    fill_sides(daemon, &consensus, ret_view);
    names_fill(daemon, ret_view);
    routers_fill(daemon, ret_view);
}

void view_status_line(const struct daemon *daemon, char *buffer, size_t size) {
    const struct core *core = &daemon->core;
    const Topology *topology = &core->topology;
    const Member *primary = topology_member(topology, topology->primary.member);
    if (core->config.is_replaced)
        snprintf(buffer, size, "the cluster continues without this member");
    else if (core->self == 0)
        snprintf(buffer, size, core->removed ? "removed from the cluster" : "waiting for the other members");
    else if (!core->synced)
        snprintf(buffer, size, "waiting for a Raft leader");
    else if (topology->follows)
        snprintf(buffer, size, "no primary; its source is %s", core->history.source.hosts);
    else if (topology->epoch == 0 || primary == NULL || topology->sealed)
        snprintf(buffer, size, "epoch %u, no primary", topology->epoch);
    else
        snprintf(buffer, size, "epoch %u, primary %s%s%s", topology->epoch, primary->name,
                 primary->id == core->self ? " (this member)" : "",
                 topology->open ? "" : ", not yet accepting clients");
}
