#include "daemon/api/metrics.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/str.h"
#include "daemon/api/failovers.h"
#include "daemon/api/health.h"
#include "daemon/api/patroni.h"
#include "daemon/api/redundancy.h"
#include "daemon/api/routers.h"
#include "daemon/api/upgrade/state.h"
#include "model/forecast.h"
#include "model/operations/progress.h"
#include "model/sites.h"
#include "model/sites/outage.h"
#include "model/sites/site_state.h"

static void print_head(FILE *out, const char *name, const char *help, bool counter) {
    fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, counter ? "counter" : "gauge");
}

/* `format` has the labels after those of every sample, the closing brace and the value. */
__attribute__((format(printf, 4, 5))) static void print_sample(FILE *out, const char *name, const struct view *view,
                                                               const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fprintf(out, "%s{scope=\"%s\",name=\"%s\"", name, view->topology->cluster_name, view->name);
    vfprintf(out, format, arguments);
    va_end(arguments);
}

/* ---- of this member ---- */

struct metric {
    const char *name, *help;
    double value;
    bool counter;
};

static void print_metrics(FILE *out, const struct view *view, const struct metric *metrics, size_t count) {
    for (size_t i = 0; i < count; i++) {
        print_head(out, metrics[i].name, metrics[i].help, metrics[i].counter);
        print_sample(out, metrics[i].name, view, "} %.17g\n", metrics[i].value);
    }
}

static void print_of_cluster(FILE *out, const struct view *view, const Observation *seen, nsec now) {
    const Topology *topology = view->topology;
    const Rule *rule = rule_newest(topology);
    struct forecast takeover;
    bool has_successor = forecast_promise(view, &takeover) && takeover.by != NULL;
    const struct metric metrics[] = {
        {"ttorch_primary", "1 if this member is the primary and clients can write",
         check_primary(view, &(struct check_query){.now = now, .lag_bytes_max = UINT64_MAX})},
        {"ttorch_fresh", "1 if this member has contact with a majority", view->fresh},
        {"ttorch_epoch", "Epoch: increases by 1 with each new primary", topology->epoch},
        {"ttorch_applied_index", "Index of the last log entry that was applied here", (double)topology->index},
        {"ttorch_open", "1 if the current primary accepts clients", topology->open && !topology->sealed},
        {"ttorch_term", "Raft term", (double)view->term},
        {"ttorch_coordinator", "1 if this member is the coordinator, which decides on failovers",
         strcmp(view->leader, view->name) == 0},
        {"ttorch_lease_left_seconds", "How long this member can still write without contact to a majority",
         (double)msec_between(now, view->lease_until) / 1000},
        {"ttorch_rule_needed", "Standbys that must confirm a commit", rule != NULL ? rule->needed : 0},
        {"ttorch_rules", "Active rules for synchronous standbys; more than one during a change", topology->rules_count},
        {"ttorch_takeover_possible", "1 if another member could take over if the primary's host failed now",
         has_successor},
        {"ttorch_takeover_seconds", "Estimated time without writes in that failover; -1 if unknown",
         has_successor && takeover.time_known ? (double)takeover.time_ms / 1000 : -1},
        {"ttorch_takeover_loss_bytes", "WAL that would be lost in that failover; always 0 unless durability is async",
         has_successor ? (double)takeover.lost_bytes : 0},
        {"ttorch_bearable_failures", "Hosts that can fail, one after the other, before writes stop",
         redundancy_bearable_failures(view)},
        {"ttorch_degraded", "1 if no standby confirms commits, although durability requires it",
         view_is_degraded(view)},
        {"ttorch_write_seconds", "On the primary: duration of the last test write, including standbys",
         seen->write_us / 1e6},
        {"ttorch_commits_waiting_seconds", "On the primary: how long the oldest waiting commit has waited for standbys",
         seen->commits_wait_ms / 1e3},
        {"ttorch_transactions_total", "On the primary: transactions that wrote data, since the cluster was created",
         (double)seen->transactions, true},
        {"ttorch_sessions", "Client connections", seen->sessions},
        {"ttorch_sessions_max", "Maximum number of connections: max_connections", seen->sessions_max},
        {"ttorch_switchover", "1 while a switchover is in progress", topology->intent.kind == INTENT_SWITCHOVER},
    };
    print_metrics(out, view, metrics, sizeof metrics / sizeof *metrics);
}

static void print_of_upgrade(FILE *out, const struct view *view) {
    const Upgrade *upgrade = &view->history->upgrade;
    const TaskReport *report = progress_report(view, topology_member(view->topology, view->self));
    const struct metric metrics[] = {
        {"ttorch_upgrade_ready", "1 if the copy of a major upgrade is ready for a switch, or for the way back",
         progress_is_ready(view)},
        {"ttorch_upgrade_switched", "1 while the new version is live and the upgrade is not finished",
         upgrade->phase != UPGRADE_NONE && upgrade->is_switched},
        {"ttorch_upgrade_lag_bytes", "WAL that this member's copy lacks; -1 if that is unknown, or there is no copy",
         (double)progress_lag_bytes(report)},
    };
    print_metrics(out, view, metrics, sizeof metrics / sizeof *metrics);
    print_head(out, "ttorch_upgrade_phase", "1 for the phase of the major upgrade; none if there is none", false);
    print_sample(out, "ttorch_upgrade_phase", view, ",phase=\"%s\"} 1\n", progress_of_upgrade(upgrade).phase);
}

static double backup_drilled(const Backup *backup) {
    if (backup->settings.size == 0)
        return -1;
    return backup->drill.failure[0] != '\0' ? 0 : backup->drill.ended_ms != 0 ? 1 : -1;
}

static void print_of_server(FILE *out, const struct view *view, const Observation *seen,
                            const struct metrics_more *more) {
    const Member *self = topology_member(view->topology, view->self);
    const Backup *backup = &view->history->backup;
    bool archive_lags = seen->archived.lsn != 0 && seen->position.lsn > seen->archived.lsn;
    const struct metric metrics[] = {
        {"ttorch_postgres_response_seconds", "Response time of PostgreSQL", (double)view->response_ms / 1000},
        {"ttorch_disk_left_bytes", "Free space on the fullest disk of the data directory, WAL and tablespaces",
         (double)seen->room_bytes},
        {"ttorch_disk_size_bytes", "Size of that disk", (double)seen->room_size},
        {"ttorch_disk_left_seconds",
         "Time until that disk is full, at the rate of the last hours; -1 if it does not fill",
         more->disk_days >= 0 ? more->disk_days * 86400 : -1},
        {"ttorch_slot_wal_limit_bytes", "WAL that a slot can retain before it is lost; 0 = no limit",
         (double)more->slot_keep_bytes},
        {"ttorch_maintenance", "1 while this member is in maintenance",
         topology_maintained(view->topology, view->self) != NULL},
        {"ttorch_disk_full", "1 if that disk is full", seen->room == ROOM_NONE},
        {"ttorch_backup_age_seconds", "Time since the end of the last backup; -1 if there is none",
         backup->last.ended_ms != 0 ? (double)(int64_t)(view->wall_ms - backup->last.ended_ms) / 1000 : -1},
        {"ttorch_backup_restored", "1 if the last restore test succeeded, 0 if it failed, -1 if there was none",
         backup_drilled(backup)},
        {"ttorch_archive_lag_bytes", "On the primary: WAL that is not archived yet",
         archive_lags ? (double)(seen->position.lsn - seen->archived.lsn) : 0},
        {"ttorch_refused_logins", "Rejected logins in the last minute", view->facts->clients.refused},
        {"ttorch_failed_statements", "Failed statements in the last minute", view->facts->clients.errors},
        {"ttorch_recent_transactions", "Transactions in the last minute", (double)view->facts->clients.transactions},
        {"ttorch_takes_readers", "1 if this replica currently serves readers",
         self != NULL && view_check_reader(view, self, NULL) == OK},
    };
    print_metrics(out, view, metrics, sizeof metrics / sizeof *metrics);
}

static double patroni_version(void) {
    unsigned major, minor, patch;
    return sscanf(PATRONI_VERSION, "%u.%u.%u", &major, &minor, &patch) == 3 ? major * 10000 + minor * 100 + patch : 0;
}

static void print_of_patroni(FILE *out, const struct view *view, const Observation *seen) {
    const Member *self = topology_member(view->topology, view->self);
    bool is_primary = seen->server == SERVER_PRIMARY, is_standby = seen->server == SERVER_STANDBY;
    double replayed = is_standby ? (double)seen->position.lsn : 0;
    const struct metric metrics[] = {
        {"patroni_version", "Version of the Patroni API, without periods", patroni_version()},
        {"patroni_postgres_running", "1 if PostgreSQL runs", is_primary || is_standby},
        {"patroni_postmaster_start_time", "When PostgreSQL started, in seconds since 1970",
         (double)view->facts->started_ms / 1000},
        {"patroni_postgres_state", "State of PostgreSQL as Patroni numbers it: 5 = running, 12 = stopped",
         patroni_state_number(view)},
        {"patroni_standby_leader", "Always 0: there are no standby clusters", 0},
        {"patroni_sync_standby", "Always 0: see patroni_quorum_standby", 0},
        {"patroni_postgres_in_archive_recovery", "Always 0: standbys stream", 0},
        {"patroni_failsafe_mode_is_active", "Always 0: there is no failsafe mode", 0},
        {"patroni_is_paused", "1 while the cluster is paused, without automatic failover",
         view->topology->pause.number != 0},
        {"patroni_dcs_last_seen", "Last contact with a majority, in seconds since 1970",
         (double)patroni_majority_heard_s(view)},
        {"patroni_pending_restart", "1 if a changed parameter waits for a restart of PostgreSQL",
         seen->pending_restart},
        {"patroni_xlog_paused", "1 if replay is paused", view->facts->replay_paused},
        {"patroni_xlog_replayed_timestamp", "Time of the last replayed commit, in seconds since 1970",
         (double)view->facts->replayed_ms / 1000},
        {"patroni_primary", "1 if PostgreSQL is not in recovery", is_primary},
        {"patroni_replica", "1 if PostgreSQL is a standby", is_standby},
        {"patroni_quorum_standby", "1 if this standby can confirm commits", self != NULL && view_is_sync(view, self)},
        {"patroni_postgres_streaming", "1 if it streams", seen->streaming},
        {"patroni_postgres_server_version", "Version of PostgreSQL", seen->server_version},
        {"patroni_postgres_timeline", "Timeline of PostgreSQL", seen->position.timeline},
        {"patroni_xlog_location", "End of WAL on the primary, 0 on a standby",
         is_primary ? (double)seen->position.lsn : 0},
        {"patroni_xlog_received_location", "End of WAL received by a standby, 0 on the primary",
         seen->receive_lsn > seen->position.lsn ? (double)seen->receive_lsn : replayed},
        {"patroni_xlog_replayed_location", "End of WAL replayed by a standby, 0 on the primary", replayed},
        {"patroni_cluster_unlocked", "1 if there is no primary", view_primary(view) == NULL},
    };
    print_metrics(out, view, metrics, sizeof metrics / sizeof *metrics);
}

/* ---- of every member, as this one sees it ---- */

static void print_lags(FILE *out, const struct view *view, const char *name, const char *help, double unit,
                       int64_t (*lag_of)(const struct view *view, const Member *member)) {
    print_head(out, name, help, false);
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        int64_t lag = lag_of(view, &view->topology->members[i]);
        if (lag != LAG_UNKNOWN)
            print_sample(out, name, view, ",member=\"%s\"} %.17g\n", view->topology->members[i].name,
                         (double)lag / unit);
    }
}

/* Observers do not hear each other. */
static void print_heard(FILE *out, const struct view *view) {
    bool hears_observers = topology_full_member(view->topology, view->self) != NULL;
    print_head(out, "ttorch_member_heard", "1 if the member answered within the last lease", false);
    for (unsigned i = 0; i < view->topology->members_count; i++) {
        if (view->topology->members[i].observer && !hears_observers)
            continue;
        print_sample(out, "ttorch_member_heard", view, ",member=\"%s\"} %d\n", view->topology->members[i].name,
                     view_observation(view, view->topology->members[i].id) != NULL);
    }
}

static void print_maintenance(FILE *out, const struct view *view) {
    print_head(out, "ttorch_member_maintenance", "1 while the member is in maintenance", false);
    EACH_MEMBER(member, view->topology)
        print_sample(out, "ttorch_member_maintenance", view, ",member=\"%s\"} %d\n", member->name,
                     topology_maintained(view->topology, member->id) != NULL);
}

static void print_places(FILE *out, const struct view *view) {
    const Topology *topology = view->topology;
    struct place places[PLACES_MAX];
    struct outage outage;
    print_head(out, "ttorch_member_remote", "1 if the member is not at the site of the primary", false);
    EACH_MEMBER(member, topology)
        print_sample(out, "ttorch_member_remote", view, ",member=\"%s\",site=\"%s\",zone=\"%s\"} %d\n", member->name,
                     site_name(member->site), member->zone, member_is_remote(topology, member));
    print_head(out, "ttorch_outage_bearable",
               "1 if clients could commit without a command after this zone or site failed", false);
    for (unsigned i = 0, count = places_list(topology, places); i < count; i++)
        if (outage_forecast(view, places[i], &outage))
            print_sample(out, "ttorch_outage_bearable", view, ",%s=\"%s\"} %d\n", place_kind_name(places[i].kind),
                         place_name(places[i]), outage_is_bearable(&outage));
}

static void print_site_lags(FILE *out, const struct view *view, const char *name, const char *help, double unit,
                            int64_t (*lag_of)(const struct view *view, const Member *member)) {
    print_head(out, name, help, false);
    EACH_MEMBER(site, view->topology) {
        const Member *best = site_begins_with(view->topology, site) ? site_best_standby(view, site) : NULL;
        if (best != NULL && lag_of(view, best) != LAG_UNKNOWN)
            print_sample(out, name, view, ",site=\"%s\"} %.17g\n", site_name(site->site),
                         (double)lag_of(view, best) / unit);
    }
}

static void print_slots(FILE *out, const struct view *view) {
    print_head(out, "ttorch_slot_wal_bytes", "WAL that a replication slot of this PostgreSQL retains", false);
    for (unsigned i = 0; i < SLOTS_SHOWN && view->facts->slots[i].name[0] != '\0'; i++) {
        const struct slot_facts *slot = &view->facts->slots[i];
        print_sample(out, "ttorch_slot_wal_bytes", view, ",slot=\"%s\",active=\"%d\"} %" PRIu64 "\n", slot->name,
                     slot->active, slot->wal_bytes);
    }
}

/* The labels have only names that operators have added, and nothing that a router reports. */
static void print_routers(FILE *out, const struct view *view) {
    static const struct metric metrics[] = {
        {"ttorch_router_processes", "Processes of a router that follow this member"},
        {"ttorch_router_writers", "Their connections on the port for writes"},
        {"ttorch_router_readers", "Their connections on the port for reads"},
        {"ttorch_router_held", "Their connections that wait for a server"},
        {"ttorch_router_refused", "Connections that they have refused since they started"},
    };
    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
        struct router_sum sum = {0};
        print_head(out, metrics[i].name, metrics[i].help, false);
        for (unsigned at = 0; routers_are_counted(view) && routers_next(view, &at, &sum);) {
            const uint64_t values[] = {sum.processes, sum.writers, sum.readers, sum.held, sum.refused};
            print_sample(out, metrics[i].name, view, ",router=\"%s\"} %" PRIu64 "\n", sum.name, values[i]);
        }
    }
}

static void print_condition(FILE *out, const struct view *view, const char *metric, const struct alert *row) {
    print_sample(out, metric, view, ",member=\"%s\",kind=\"%s\",severity=\"%s\"} 1\n", row->member, row->kind,
                 severity_name(row->severity));
}

static void print_conditions(FILE *out, const struct view *view, const struct metrics_more *more) {
    print_head(out, "ttorch_health", "As ttorch check: 0 ok, 1 warning, 2 critical", false);
    print_sample(out, "ttorch_health", view, "} %d\n", (int)health_severity(more->conditions));
    print_head(out, "ttorch_condition", "1 for each row of ttorch doctor", false);
    for (unsigned i = 0; i < more->conditions->count; i++)
        print_condition(out, view, "ttorch_condition", &more->conditions->list[i]);
    print_head(out, "ttorch_alert", "1 for each condition that has lasted, as ttorch alert shows it", false);
    for (unsigned i = 0; i < more->alerts->tracked_count; i++)
        if (more->alerts->tracked[i].started && !more->alerts->tracked[i].over &&
            more->alerts->tracked[i].alert.role != ROLE_FAILOVER)
            print_condition(out, view, "ttorch_alert", &more->alerts->tracked[i].alert);
}

static void print_problems(FILE *out, const struct view *view) {
    print_head(out, "ttorch_member_problem",
               "1 for each kind of problem that a member reports; ttorch status shows the details", false);
    EACH_MEMBER(member, view->topology) {
        const Observation *seen = view_observation(view, member->id);
        for (unsigned j = 0; seen != NULL && j < seen->problems_count; j++) {
            /* Problems of the same kind at one member are one series. */
            if (problem_of_kind(seen->problems, j, seen->problems[j].kind) == NULL)
                print_sample(out, "ttorch_member_problem", view, ",member=\"%s\",kind=\"%s\"} 1\n", member->name,
                             seen->problems[j].kind);
        }
    }
}

static void print_outputs(FILE *out, const struct view *view, const struct output *outputs, unsigned count) {
    print_head(out, "ttorch_publishing_failed", "1 if a form of publishing fails; ttorch status shows the reason",
               false);
    for (unsigned i = 0; i < count; i++) {
        print_sample(out, "ttorch_publishing_failed", view, ",output=\"%s\",number=\"%u\"} %d\n", outputs[i].name,
                     i + 1, outputs[i].trouble[0] != '\0');
    }
}

static void print_version(FILE *out, const struct view *view) {
    print_head(out, "ttorch_version_info", "Version of ttorchd", false);
    print_sample(out, "ttorch_version_info", view, ",version=\"%s\"} 1\n", view->version);
}

/* Wall clocks: no decision rests on them, but the history is hard to read if they differ. */
static void print_clocks(FILE *out, const struct view *view) {
    print_head(out, "ttorch_member_clock_ahead_seconds",
               "Difference between the clock of a member and the clock of this one", false);
    EACH_MEMBER(member, view->topology)
        if (view_observation(view, member->id) != NULL)
            print_sample(out, "ttorch_member_clock_ahead_seconds", view, ",member=\"%s\"} %g\n", member->name,
                         (double)view->members[member_place(member->id)].clock_ahead_ms / 1000);
}

static void print_certificates(FILE *out, const struct view *view, const struct metrics_more *more) {
    print_head(out, "ttorch_certificate_end_time", "When a certificate of this member expires, in seconds since 1970",
               false);
    if (view->certificate_ends_s != 0)
        print_sample(out, "ttorch_certificate_end_time", view, ",use=\"peer\"} %" PRIu64 "\n",
                     view->certificate_ends_s);
    if (more->http_certificate_ends_s != 0)
        print_sample(out, "ttorch_certificate_end_time", view, ",use=\"http\"} %" PRIu64 "\n",
                     more->http_certificate_ends_s);
}

static void print_failovers(FILE *out, const struct view *view, const struct failovers *failovers) {
    char labels[2 * NAME_MAX_LENGTH + 32];
    snprintf(labels, sizeof labels, "scope=\"%s\",name=\"%s\"", view->topology->cluster_name, view->name);
    failovers_print(failovers, out, labels);
    const Failover *last = failover_find_last(view->history);
    print_head(out, "ttorch_last_failover_time",
               "When the last unplanned change of primary ended, in seconds since 1970; 0 if there was none", false);
    print_sample(out, "ttorch_last_failover_time", view, "} %" PRIu64 "\n", last != NULL ? last->wall_ms / 1000 : 0);
}

char *metrics_text(const struct view *view, const struct output *outputs, unsigned outputs_count,
                   const struct metrics_more *more, nsec now) {
    static const Observation nothing;
    const Observation *seen = view_observation(view, view->self);
    if (seen == NULL)
        seen = &nothing;
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    print_version(out, view);
    print_of_cluster(out, view, seen, now);
    print_of_server(out, view, seen, more);
    print_of_upgrade(out, view);
    print_of_patroni(out, view, seen);
    print_lags(out, view, "ttorch_member_lag_bytes", "WAL that a member has not received yet", 1, view_lag_bytes);
    print_lags(out, view, "ttorch_member_lag_seconds", "Age of the data of a member", 1000, view_lag_ms);
    print_site_lags(out, view, "ttorch_site_lag_bytes", "WAL that no standby of a remote site has received yet", 1,
                    view_lag_bytes);
    print_site_lags(out, view, "ttorch_site_lag_seconds", "Age of the data of the best standby of a remote site", 1000,
                    view_lag_ms);
    print_places(out, view);
    print_heard(out, view);
    print_maintenance(out, view);
    print_slots(out, view);
    print_routers(out, view);
    print_clocks(out, view);
    print_certificates(out, view, more);
    print_failovers(out, view, more->failovers);
    print_problems(out, view);
    print_conditions(out, view, more);
    print_outputs(out, view, outputs, outputs_count);
    fclose(out);
    return text;
}
