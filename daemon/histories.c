#include "daemon/histories.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "base/str.h"
#include "config/marks.h"
#include "daemon/propose.h"
#include "daemon/stop.h"
#include "daemon/stored/late_file.h"
#include "model/backup_access.h"
#include "model/sites.h"
#include "model/sites/rejoiners.h"
#include "postgres/files/names.h"

#define MARK_FILE "%s/committed"

/* ---- what raft/ asks ---- */

struct consensus_record histories_find_record(void *user, const char *name) {
    const Topology *topology = &((const struct daemon *)user)->replica.topology;
    const Member *member = topology_member_named(topology, name);
    if (member == NULL)
        return (struct consensus_record){0};
    const Peer *peer = topology_peer(topology, member->id);
    return (struct consensus_record){.raft_id = member->raft_id,
                                     .start_id = member->start_id,
                                     .start_count = member->start_count,
                                     .is_left_behind = member_is_left_behind(member),
                                     .is_witness = member->witness,
                                     .is_invited = member_is_invited(member),
                                     .host = peer != NULL ? peer->peer_host : NULL,
                                     .port = peer != NULL ? (uint16_t)peer->peer_port : 0};
}

/* What came on an earlier connection can be from before a revert. */
static bool hears_primary_now(const struct daemon *daemon) {
    const struct core *core = &daemon->core;
    uint32_t primary = core->topology.primary.member;
    const struct peer *peer = find_peer_named(daemon, core_member_name(core, primary));
    unsigned self;
    (void)peers_count(daemon->peers, &self);
    return peer != NULL && (peer->index == self || (peer_is_heard(peer) && core->heard_at[member_place(primary)] >
                                                                               peer->connection->opened_at));
}

/* The state in a snapshot of a host is open too, so the primary must be heard to run. */
uint64_t histories_find_primary(void *user) {
    const struct core *core = &((const struct daemon *)user)->core;
    const Topology *topology = &core->topology;
    if (!core->synced || !topology->open || topology->sealed || !hears_primary_now(user) ||
        core_observation(core, topology->primary.member)->running_epoch != topology->epoch)
        return 0;
    return topology_member(topology, topology->primary.member)->ticket + topology->epoch;
}

/* The lease ends such a primary too, but a pause in its snapshot has replaced the lease. */
void histories_fence(void *user, const char *why) {
    struct daemon *daemon = user;
    if (daemon->core.facts.server == SERVER_PRIMARY && !core_is_released(&daemon->core) &&
        !daemon->core.facts.taken_over)
        daemon_again(daemon, AFTERWARDS_REOPEN, why);
}

void histories_stop_if_diverged(struct daemon *daemon) {
    if (!daemon->ending && daemon->core.setback.has_forgotten_wal)
        consensus_stop_diverged(daemon->consensus,
                                STR_FORMAT("%s has WAL that the primary has lost, as after a restore of the other "
                                           "hosts from snapshots",
                                           daemon->config->member));
}

/* ---- the newest committed command ---- */

void histories_read_mark(const struct config *config, struct consensus_config *consensus) {
    uint64_t numbers[4];
    if (!late_file_read(STR_FORMAT(MARK_FILE, config->data_directory), "position in the Raft log", numbers, 4))
        return;
    consensus->mark_cluster_id = numbers[0];
    consensus->mark_raft_id = numbers[1];
    consensus->mark.index = numbers[2];
    consensus->mark.digest = (uint32_t)numbers[3];
}

void histories_store_mark(const struct daemon *daemon) {
    static struct late_file file = LATE_FILE("could not store the position in the Raft log, so after a restart of "
                                             "ttorchd this member may not notice hosts that were restored");
    static struct consensus_mark stored;
    struct consensus_status now;
    consensus_status(daemon->consensus, &now);
    if (now.mark.index == 0 || (now.mark.index == stored.index && now.mark.digest == stored.digest))
        return;
    stored = now.mark;
    late_file_write(&file, STR_FORMAT(MARK_FILE, daemon->config->data_directory),
                    STR_FORMAT("%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx32 "\n", now.cluster_id, now.raft_id,
                               now.mark.index, now.mark.digest));
}

/* ---- an independent copy ---- */

/* That file decides how PostgreSQL archives, until the replicated state replaces it. */
static status make_repository_read_only(const struct config *config, struct error *error) {
    const char *path = STR_FORMAT("%s/pgbackrest.conf", config->data_directory);
    auto_free char *text = file_read(path), *changed = NULL;
    if (text == NULL)
        return file_exists(path) ? error_set(error, "could not read %s", path) : OK;
    require(asprintf(&changed, "%s" BACKUP_READ_ONLY_LINE, text) >= 0);
    return file_write(path, 0600, changed, error);
}

status histories_note_independence(const struct daemon *daemon, struct error *error) {
    struct consensus_status now;
    consensus_status(daemon->consensus, &now);
    if (now.is_independent && !mark_is_set(daemon->config, MARK_INDEPENDENT) &&
        make_repository_read_only(daemon->config, error) != OK)
        return FAILED;
    if ((!now.is_independent || daemon->has_moved) && mark_set(daemon->config, MARK_EXPOSED, false, error) != OK)
        return FAILED;
    daemon->config->postgresql.port = marks_choose_port(daemon->config);
    return mark_set(daemon->config, MARK_INDEPENDENT, now.is_independent, error);
}

status histories_prepare_drill(struct daemon *daemon, const struct consensus_status *now, struct error *error) {
    return mark_set(daemon->config, MARK_EXPOSED, !daemon->has_moved && now->stop != STOP_COPY, error);
}

void histories_apply_drill(struct daemon *daemon) {
    const struct core *core = &daemon->core;
    struct consensus_status now;
    struct error error;
    bool is_replaced = core->synced && core->facts_known && core->facts.data == DATA_COMPLETE && !core->facts.doubted;
    if (daemon->situation.has_drill_data && is_replaced &&
        mark_set(daemon->config, MARK_DRILL_DATA, false, &error) == OK)
        daemon->situation.has_drill_data = false;
    consensus_status(daemon->consensus, &now);
    const Member *self = topology_member(&core->topology, core->self);
    bool follows_drill = self != NULL && !histories_is_parting(daemon) && rejoiners_include(&core->history, self);
    bool is_exposed = now.is_independent && !daemon->has_moved && (now.can_rejoin || follows_drill);
    if (!is_exposed || mark_is_set(daemon->config, MARK_EXPOSED))
        return;
    if (mark_set(daemon->config, MARK_EXPOSED, true, &error) != OK)
        log_error("could not keep the clients of the original cluster away: %s", error.text);
    else if (daemon->pgctl != NULL)
        daemon_again(daemon, AFTERWARDS_REOPEN,
                     "the original's clients can reach this copy, so PostgreSQL restarts on another port");
}

bool histories_is_parting(const struct daemon *daemon) {
    struct consensus_status now;
    consensus_status(daemon->consensus, &now);
    return now.is_independent && now.cluster_id != daemon->core.topology.cluster_id;
}

/* A cluster of 0.3.0 knows no read-only repository, so this command disables its backups. */
bool histories_protect_backups(const struct daemon *daemon, Command *command) {
    const Topology *topology = &daemon->replica.topology;
    const Backup *backup = &daemon->replica.history.backup;
    if (!histories_is_parting(daemon) || backup->settings.size == 0 || backup_is_read_only(backup))
        return false;
    command->version = topology->protocol;
    command->epoch = topology->epoch;
    command->which_body = Command_set_backup_tag;
    command->body.set_backup =
        (Backup){.access = topology->protocol >= PROTOCOL_OF_GRANTS ? ACCESS_READ_ONLY : ACCESS_UNCHANGED};
    command_set_reason(command, "this independent copy does not write to the repository of the original cluster");
    return true;
}

/* ---- giving a history up ---- */

/* A standby.signal without ttorch's text ends the custody: pgctl/host/custody.h. */
status histories_leave(const struct config *config, struct error *error) {
    const char *data = config->postgresql.data_directory;
    if (!config_member_has_data(&config->members[config->self]))
        return OK;
    if (mark_set(config, MARK_DRILL_DATA, mark_is_set(config, MARK_INDEPENDENT), error) != OK)
        return FAILED;
    if (file_exists(STR_FORMAT("%s/ttorch.label", data)) &&
        (file_write(STR_FORMAT("%s/" PG_STANDBY_SIGNAL, data), 0600, "", error) != OK ||
         path_remove(STR_FORMAT("%s/ttorch.writes", data), error) != OK))
        return FAILED;
    return path_remove(STR_FORMAT("%s/postgresql/pledge", config->data_directory), error);
}

/* Members that `ttorch recover` has left behind, and that rejoin by themselves: see model/sites/rejoiners.h. */

#define PROPOSE_DEADLINE_MS 4000 /* `ttorch` waits 5 s for the answer */

enum consensus_verdict left_behind_judge(void *user, const char *name, uint64_t cluster_id) {
    const struct daemon *daemon = user;
    const Member *member = topology_member_named(&daemon->replica.topology, name);
    if (daemon->replica.topology.cluster_id != cluster_id || cluster_id == 0)
        return CONSENSUS_UNDECIDED;
    return member != NULL && rejoiners_have(&daemon->replica.history, member) ? CONSENSUS_FOLLOWS : CONSENSUS_WAITS;
}

/* A member that rejoins stops no PostgreSQL before it is accepted. So a primary is stopped first, as a replaced one. */
bool left_behind_rejoin(void *user, const char *why) {
    struct daemon *daemon = user;
    ServerState server = daemon->core.facts.server;
    if (daemon->pgctl != NULL && (!daemon->core.facts_known || (server != SERVER_STANDBY && server != SERVER_DOWN)))
        return false;
    daemon->rejoin_asked = true;
    (void)error_set(&daemon->told, "%s", why);
    return true;
}

static void on_recorded(void *user, enum consensus_outcome outcome, uint64_t index, not_used const char *why) {
    struct daemon *daemon = user;
    api_answer_callback *answer = daemon->follow_asked.answer;
    daemon->follow_asked.answer = NULL;
    if (outcome == CONSENSUS_COMMITTED)
        answer(daemon->follow_asked.context, &(struct api_answer){.http_status = 202, .number = index});
    else
        answer_text(answer, daemon->follow_asked.context, 503,
                    "the request may not have been recorded; run \"ttorch rejoin\" again");
}

void left_behind_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                         void *context) {
    const Topology *topology = &daemon->replica.topology;
    const Member *self = topology_member_named(topology, daemon->config->member);
    struct api_answer refusal = {.http_status = 409};
    if (!daemon->core.synced || self == NULL || daemon->follow_asked.answer != NULL)
        refusal =
            (struct api_answer){.http_status = 429, .text = "this member is busy or still catching up; try again"};
    else if (self->observer)
        STR_SET(refusal.text, CORE_HAS_NO_VOTE, self->name);
    else if (!topology_has_sites(topology))
        STR_SET(refusal.text, "the cluster has no sites; run \"ttorch rejoin\" on each member");
    if (refusal.text[0] != '\0') {
        answer(context, &refusal);
        return;
    }
    Command *command = &(Command){.version = topology->protocol,
                                  .epoch = topology->epoch,
                                  .wall_ms = daemon->core.wall_ms,
                                  .which_body = Command_let_follow_tag};
    LetFollow *let = &command->body.let_follow;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (member_is_left_behind(member) && members_share_site(member, self))
            rejoiners_add(let->followers.bytes, &let->followers.size, member);
    command_set_reason(command, "%s let the members of site %s rejoin", request->by, site_name(self->site));
    daemon->follow_asked = (struct asked){answer, context};
    propose_command(daemon, command, PROPOSE_DEADLINE_MS, on_recorded);
}
