#include "daemon/sites/survivors.h"

#include <pthread.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "config/marks.h"
#include "daemon/propose.h"
#include "daemon/source.h"
#include "daemon/stored/late_file.h"
#include "model/follow/source.h"
#include "model/sites.h"
#include "model/sites/rejoiners.h"
#include "model/timelines.h"
#include "orchestrator/data/unreplicated.h"
#include "orchestrator/membership.h"
#include "orchestrator/reconcile.h"
#include "orchestrator/state/votes.h"
#include "pgctl/host/datadir.h"
#include "postgres/files/wal_end.h"

#define SITE_FILE    "%s/site"
#define SILENT_AFTER msec(2000) /* without a majority */
#define REPORT_EVERY msec(250)  /* at most; a daemon that nothing else wakes reports once a second */
#define REPORT_AGE   msec(3000) /* an older report says nothing about now */

static struct {
    bool has_sites;
    char site[SITE_MAX_LENGTH + 1];
    uint64_t index;      /* of the replicated state that these come from; 0 = from the file */
    nsec voters_seen_at; /* a majority of each rule's voters was heard, or the rules were unknown */
    nsec reported_at, asked_at;
    struct heard {
        nsec at;
        char name[NAME_MAX_LENGTH + 1];
        Survivor report;
    } heard[MEMBERS_MAX]; /* by the index of the peer */
    unsigned heard_count;
} survivors;

/* It outlives the parts of the daemon, which are opened again before Recover is proposed. If the process ends in
 * between, the rejoiners wait for `ttorch rejoin`. */
static RecoverOrder taken_order;

/* ---- this member's site ---- */

/* Reads the end of this member's WAL in a thread, because the disk can hang. */

#define READ_EVERY msec(1000) /* at most */

/* While a reading runs, only its thread uses `directory` and `given_timeline`. */
static struct {
    pthread_mutex_t lock;
    bool is_running, is_outdated, has_result;
    struct wal_end result;
    Position fork;
    char directory[PATH_MAX_LENGTH + 1];
    uint32_t given_timeline;
    nsec began_at;
    struct signs {
        ServerState server;
        uint32_t data_id;
        uint64_t replayed, received;
    } signs; /* when it began */
} reader = {.lock = PTHREAD_MUTEX_INITIALIZER};

static Position find_fork(uint32_t timeline) {
    struct timelines timelines;
    if (reader.given_timeline == 0 || timeline <= reader.given_timeline)
        return (Position){0};
    history_read(&timelines, reader.directory, timeline);
    return timelines_left_at(&timelines, reader.given_timeline);
}

static void *read_now(not_used void *unused) {
    struct wal_end found = wal_end_read(reader.directory);
    Position fork = find_fork(found.timeline);
    pthread_mutex_lock(&reader.lock);
    reader.result = found;
    reader.fork = fork;
    reader.has_result = !reader.is_outdated;
    reader.is_running = false;
    pthread_mutex_unlock(&reader.lock);
    return NULL;
}

static bool differ(struct signs a, struct signs b) {
    return a.server != b.server || a.data_id != b.data_id || a.replayed != b.replayed || a.received != b.received;
}

/* False until the first result is there. It reads again when `facts` show that the WAL may have changed, and returns
 * the last result meanwhile. The fork is where the WAL left the timelines that ttorch gave it; lsn 0 = unknown. */
static bool wal_reader_get(const char *data_directory, const struct facts *facts, struct wal_end *ret_found,
                           Position *ret_fork) {
    struct signs signs = {facts->server, facts->data_id, facts->position.lsn, facts->receive_lsn};
    pthread_t thread;
    pthread_mutex_lock(&reader.lock);
    if (!reader.is_running && (!reader.has_result || differ(signs, reader.signs)) &&
        time_now() >= reader.began_at + READ_EVERY) {
        STR_SET(reader.directory, "%s", data_directory);
        reader.given_timeline = facts->given_timeline;
        reader.signs = signs;
        reader.began_at = time_now();
        reader.is_outdated = false;
        reader.is_running = pthread_create(&thread, NULL, read_now, NULL) == 0;
        if (reader.is_running)
            pthread_detach(thread);
    }
    bool has_result = reader.has_result;
    if (has_result) {
        *ret_found = reader.result;
        *ret_fork = reader.fork;
    }
    pthread_mutex_unlock(&reader.lock);
    return has_result;
}

/* The last result says nothing about the next time that one is needed. */
static void wal_reader_forget(void) {
    pthread_mutex_lock(&reader.lock);
    reader.has_result = false;
    reader.is_outdated = true;
    pthread_mutex_unlock(&reader.lock);
}

/* A cluster without sites has no file. No later write would make up for this one, so it happens without a thread, too.
 */
static void store_site(const struct config *config) {
    static struct late_file file =
        LATE_FILE("could not store the site, which \"ttorch recover\" needs after a restart");
    const char *text = survivors.has_sites ? STR_FORMAT("%s\n", survivors.site) : NULL;
    if (!late_file_write(&file, STR_FORMAT(SITE_FILE, config->data_directory), text))
        background_finish(&file.writer);
}

static void learn_site(struct daemon *daemon) {
    const Topology *topology = &daemon->core.topology;
    const Member *self = topology_member(topology, daemon->core.self);
    if (!daemon->core.synced || self == NULL || survivors.index == topology->index)
        return;
    survivors.index = topology->index;
    bool has_sites = topology_has_sites(topology);
    if (has_sites == survivors.has_sites && (!has_sites || strcmp(survivors.site, self->site) == 0))
        return;
    survivors.has_sites = has_sites;
    memcpy(survivors.site, self->site, sizeof survivors.site);
    store_site(daemon->config);
}

void survivors_open(struct daemon *daemon) {
    struct error error;
    auto_free char *text = NULL;
    memset(&survivors, 0, offsetof(typeof(survivors), heard));
    survivors.heard_count = 0;
    wal_reader_forget();
    if (file_read_checked(&text, STR_FORMAT(SITE_FILE, daemon->config->data_directory), &error) != OK)
        log_warning("ignoring the stored site: %s", error.text);
    survivors.has_sites = text != NULL;
    if (text != NULL)
        STR_SET(survivors.site, "%.*s", (int)strcspn(text, "\n"), text);
}

/* ---- this member's report ---- */

static bool is_heard(const struct core *core, const Member *member) {
    return core_has_heard(core, member->id, HEARD_AGE_SELDOM);
}

/* While the votes move between sites, Raft's majority can survive without that of a rule. No epoch can end then. */
static nsec find_majority_at(struct daemon *daemon, const struct consensus_status *consensus) {
    const struct core *core = &daemon->core;
    unsigned heard, voters;
    if (!core->synced || core->topology.epoch == 0 || core_is_observer(core) ||
        topology_needs_new_voters(&core->topology) || votes_majority(core, is_heard, &heard, &voters))
        survivors.voters_seen_at = time_now();
    return consensus->quorum_heard_at < survivors.voters_seen_at ? consensus->quorum_heard_at
                                                                 : survivors.voters_seen_at;
}

static const char *find_obstacle(const struct daemon *daemon, const struct consensus_status *consensus) {
    const struct facts *facts = &daemon->core.facts;
    if (mark_is_set(daemon->config, MARK_RELEASED))
        return "the cluster is released; run \"ttorch release\" on this host too";
    if (daemon->pgctl == NULL)
        return "it has no PostgreSQL";
    if (consensus->cluster_id == 0 || consensus->lost)
        return "it has no Raft log";
    if (facts->hand == HAND_SERVER)
        return "a PostgreSQL that was started by hand runs there; stop it with \"pg_ctl stop\"";
    if (facts->data != DATA_COMPLETE || facts->data_id == 0)
        return "it has no data of the cluster";
    if (reconcile_cannot_start(&daemon->core) ||
        problem_of_kind(facts->problems.list, facts->problems.count, "start") != NULL)
        return "its PostgreSQL does not start; see \"ttorch status\" there";
    return "";
}

/* NULL unless that peer has reported just now. */
static const struct heard *find_report(const struct daemon *daemon, unsigned index) {
    const struct heard *heard = &survivors.heard[index];
    const struct peer *peer = peers_get(daemon->peers, index);
    bool is_current = heard->at != 0 && time_now() <= heard->at + REPORT_AGE && peer->up &&
                      strcmp(peer->address.name, heard->name) == 0;
    return is_current ? heard : NULL;
}

/* The timeline of a server that ran by hand says nothing about the commits that it has. Only its fork does. */
static Position known_end(const Survivor *report) { return report->ran_by_hand ? report->fork : report->end; }

static void give_way_to_others(const struct daemon *daemon, Survivor *report) {
    for (unsigned i = 0; i < survivors.heard_count && report->reason[0] == '\0'; i++) {
        const struct heard *heard = find_report(daemon, i);
        if (heard != NULL && position_compare(known_end(&heard->report), report->fork) > 0)
            STR_SET(report->reason,
                    "it ran outside of ttorch, and may lack commits that %s has (to choose it anyway, stop ttorchd on "
                    "%s)",
                    heard->name, heard->name);
    }
}

static void add_wal(const struct daemon *daemon, Survivor *report) {
    const struct facts *facts = &daemon->core.facts;
    struct wal_end found = {0};
    Position fork = {0};
    bool has_wal = facts->data == DATA_COMPLETE || facts->data == DATA_REFUSED;
    if (daemon->pgctl == NULL)
        return;
    report->is_reading = !daemon->core.facts_known ||
                         (has_wal && !wal_reader_get(daemon->config->postgresql.data_directory, facts, &found, &fork));
    report->end = (Position){.timeline = found.timeline, .lsn = found.lsn};
    report->commit_lsn = found.commit_lsn;
    report->commit_us = found.commit_us;
    report->fork = fork;
    report->ran_by_hand = !report->is_reading && ((facts->doubted && !facts->only_fetched) || fork.lsn != 0);
    if (report->ran_by_hand)
        give_way_to_others(daemon, report);
}

static void make_report(struct daemon *daemon, struct consensus_status *ret_consensus, Survivor *ret_report) {
    const struct core *core = &daemon->core;
    const Member *self = topology_member(&core->topology, core->self);
    consensus_status(daemon->consensus, ret_consensus);
    nsec heard_at = find_majority_at(daemon, ret_consensus), now = time_now();
    *ret_report = (Survivor){.has_majority = heard_at != 0 && now < heard_at + SILENT_AFTER,
                             .silent_ms = msec_between(heard_at > core->started_at ? heard_at : core->started_at, now),
                             .priority = self != NULL ? self->priority : 0,
                             .applied_index = ret_consensus->last_stored};
    memcpy(ret_report->site, survivors.site, sizeof ret_report->site);
    if (ret_report->has_majority || ret_consensus->cluster_id == 0 || ret_consensus->lost) {
        wal_reader_forget();
    } else if (ret_report->silent_ms < SILENT_AFTER / NSEC_PER_MSEC) {
        ret_report->is_reading = true; /* an ordinary start finds a majority before that */
    } else {
        ret_report->heard = unreplicated_heard(core);
        STR_SET(ret_report->reason, "%s", find_obstacle(daemon, ret_consensus));
        add_wal(daemon, ret_report);
    }
}

void survivors_tick(struct daemon *daemon) {
    static Message message = {.which_body = Message_survivor_tag}; /* too large for the stack */
    struct consensus_status consensus;
    nsec now = time_now();
    if (daemon->ending)
        return;
    learn_site(daemon);
    if (now < survivors.reported_at + REPORT_EVERY)
        return;
    survivors.reported_at = now;
    make_report(daemon, &consensus, &message.body.survivor);
    if (!message.body.survivor.has_majority || (survivors.asked_at != 0 && now < survivors.asked_at + REPORT_AGE))
        send_message(daemon, NULL, &message);
}

/* ---- the reports of the others ---- */

/* NULL for this member. */
static const struct peer *find_peer(const struct daemon *daemon, const char *name) {
    unsigned self;
    const struct peer *peer = find_peer_named(daemon, name);
    (void)peers_count(daemon->peers, &self);
    return peer != NULL && peer->index != self ? peer : NULL;
}

void survivors_hear(struct daemon *daemon, const char *from, const Survivor *report) {
    const struct peer *peer = find_peer(daemon, from);
    if (peer == NULL)
        return;
    while (survivors.heard_count <= peer->index)
        survivors.heard[survivors.heard_count++].at = 0;
    struct heard *heard = &survivors.heard[peer->index];
    *heard = (struct heard){.at = time_now(), .report = *report};
    STR_SET(heard->name, "%s", from);
    if (!report->has_majority)
        survivors.asked_at = heard->at;
}

const struct recovery *survivors_plan(struct daemon *daemon) {
    static struct recovery recovery;
    struct consensus_status consensus;
    struct recovery_member *self = &recovery.members[0];
    bool is_observer = daemon->config->members[daemon->config->self].observer;
    bool follows = source_is_followed(daemon);
    consensus_status(daemon->consensus, &consensus);
    if (!survivors.has_sites && !is_observer && !(follows && consensus.stranded))
        return NULL;
    make_report(daemon, &consensus, &self->report);
    STR_SET(self->name, "%s", daemon->config->member);
    self->is_observer = is_observer;
    recovery.cluster_id = consensus.cluster_id;
    recovery.has_rival = consensus.has_rival;
    recovery.count = 1;
    for (unsigned i = 0; i < survivors.heard_count && !self->report.has_majority; i++) {
        const struct heard *heard = find_report(daemon, i);
        const struct peer *peer = peers_get(daemon->peers, i);
        if (heard == NULL)
            continue;
        struct recovery_member *member = &recovery.members[recovery.count++];
        *member = (struct recovery_member){.is_observer = peer->address.observer, .report = heard->report};
        memcpy(member->name, heard->name, sizeof member->name);
        member->report.silent_ms += msec_between(heard->at, time_now());
    }
    recovery_plan(&recovery);
    if (consensus.is_refused && !is_observer) {
        recovery.state = RECOVERY_REFUSED;
        STR_SET(recovery.refusal, "%s", consensus.waiting);
    }
    if (follows && !self->report.has_majority) {
        recovery.state = RECOVERY_REFUSED;
        STR_SET(recovery.refusal, SOURCE_NO_RECOVERY_WORDS);
    }
    return &recovery;
}

static Position own_end(const Survivor *own) { return own->fork.lsn != 0 ? own->fork : own->end; }

status survivors_check_ahead(struct daemon *daemon, struct error *error) {
    struct consensus_status consensus;
    Survivor own;
    make_report(daemon, &consensus, &own);
    for (unsigned i = 0; i < daemon->core.topology.members_count; i++) {
        const Member *other = &daemon->core.topology.members[i];
        const struct peer *peer = find_peer(daemon, other->name);
        if (peer == NULL || !peer->up || !membership_is_ahead(&daemon->core, other->id, own_end(&own)))
            continue; /* a member that has left may have gone back to a snapshot since it was heard */
        if (own.is_reading || own.has_majority)
            return error_set(error, "this member has yet to compare its WAL with %s; run the command again",
                             other->name);
        return error_set(error, "%s has more WAL; run \"ttorch recover\" there", other->name);
    }
    return OK;
}

status survivors_check_alone(struct daemon *daemon, bool compares_wal, struct error *error) {
    struct consensus_status consensus;
    Survivor own;
    make_report(daemon, &consensus, &own);
    for (unsigned i = 0; i < survivors.heard_count; i++) {
        const struct heard *heard = find_report(daemon, i);
        if (heard == NULL)
            continue;
        if (heard->report.has_majority)
            return error_set(error, RECOVERY_HAS_MAJORITY, heard->name, daemon->config->member);
        bool may_continue = heard->report.reason[0] == '\0' && !peers_get(daemon->peers, i)->address.observer;
        if (compares_wal && may_continue && !own.is_reading &&
            position_compare(known_end(&heard->report), own_end(&own)) > 0)
            return error_set(error, "%s has more WAL; run \"ttorch recover\" there", heard->name);
    }
    return OK;
}

/* ---- the order ---- */

void survivors_take_site(struct daemon *daemon) {
    survivors_forget_order();
    for (unsigned i = 0; i < survivors.heard_count && survivors.has_sites; i++) {
        const struct heard *heard = find_report(daemon, i);
        if (heard != NULL && strcmp(heard->report.site, survivors.site) == 0)
            memcpy(taken_order.names[taken_order.names_count++], heard->name, sizeof heard->name);
    }
}

static status check_ready(const struct recovery *plan, struct error *error) {
    if (plan == NULL)
        return error_set(error, "the cluster has no sites; nothing was changed");
    if (plan->state == RECOVERY_REFUSED)
        return error_set(error, "%s", plan->refusal);
    if (plan->state != RECOVERY_READY)
        return error_set(error, "a majority of the voters answers, or did so in the last seconds; nothing was changed");
    return OK;
}

status survivors_order(struct daemon *daemon, const struct api_request *request, struct error *error) {
    static Message message = {.which_body = Message_recover_order_tag};
    const struct recovery *plan = survivors_plan(daemon);
    RecoverOrder *order = &message.body.recover_order;
    if (check_ready(plan, error) != OK)
        return FAILED;
    const struct recovery_member *primary = &plan->members[plan->primary];
    if (plan->id != request->plan_id || primary->report.end.lsn < request->number)
        return error_set(error, "the members that answer, or their WAL, have changed since the plan was made; nothing "
                                "was changed; run \"ttorch recover\" again");
    *order = (RecoverOrder){.end = primary->report.end, .known_lsn = recovery_known_lsn(plan)};
    for (const struct recovery_member *member = plan->members; member < plan->members + plan->count; member++)
        if (member->part == RECOVERY_REJOINS)
            memcpy(order->names[order->names_count++], member->name, sizeof member->name);
    STR_SET(order->reason, "%s", request->by);
    send_message(daemon, primary->name, &message);
    return OK;
}

status survivors_take_order(struct daemon *daemon, const char *from, const RecoverOrder *order, struct error *error) {
    const struct peer *peer = find_peer(daemon, from);
    const struct recovery *plan = survivors_plan(daemon);
    if (peer != NULL && peer->address.observer)
        return error_set(error, "an observer cannot decide this");
    if (check_ready(plan, error) != OK)
        return FAILED;
    const Survivor *own = &plan->members[0].report;
    if (own->reason[0] != '\0' || position_compare(own->end, order->end) < 0 ||
        position_compare(plan->members[plan->primary].report.end, own->end) > 0)
        return error_set(error, "the plan no longer holds");
    taken_order = *order;
    if (recovery_known_lsn(plan) > order->known_lsn)
        taken_order.known_lsn = recovery_known_lsn(plan);
    return OK;
}

void survivors_fill_recover(const Topology *topology, Command *command) {
    Recover *recover = &command->body.recover;
    const Member *survivor = topology_member(topology, recover->survivor.member);
    recover->takes_site =
        topology_has_sites(topology) || (survivor->priority == 0 && topology->protocol >= PROTOCOL_OF_GRANTS);
    if (!topology_has_sites(topology))
        return;
    recover->known_lsn = taken_order.known_lsn;
    for (unsigned i = 0; i < taken_order.names_count; i++) {
        const Member *member = topology_member_named(topology, taken_order.names[i]);
        if (member != NULL)
            rejoiners_add(recover->followers.bytes, &recover->followers.size, member);
    }
    command_set_reason(command,
                       "%s continues at site %s at an operator's request; data that it had not received is lost",
                       survivor->name, site_name(survivor->site));
}

void survivors_forget_order(void) { memset(&taken_order, 0, sizeof taken_order); }
