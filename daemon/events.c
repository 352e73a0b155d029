#include "daemon/events.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/names.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/marks.h"
#include "config/needs.h"
#include "config/restore_lock.h"
#include "config/variable_values.h"
#include "daemon/backup_server.h"
#include "daemon/document.h"
#include "daemon/histories.h"
#include "daemon/issuer.h"
#include "daemon/propose.h"
#include "daemon/repository_watch.h"
#include "daemon/routers.h"
#include "daemon/sites/survivors.h"
#include "daemon/source.h"
#include "daemon/stop.h"
#include "daemon/stored/last_good.h"
#include "daemon/task_runner.h"
#include "daemon/view.h"
#include "model/apply/apply.h"
#include "model/authority.h"
#include "model/command.h"
#include "model/follow/source.h"
#include "model/jobs.h"
#include "model/restore.h"
#include "model/routers.h"
#include "model/sites.h"
#include "pgctl/settings/password.h"
#include "postgres/files/names.h"

/* ---- invited hosts ---- */

/* What a host that was invited gets to become a member. */

static const char *refusal(const struct core *core, const Member *member, uint32_t id) {
    if (core->self == 0 || !core->synced)
        return "this member has no contact with the majority; use another one";
    if (member == NULL || member->id != id)
        return "this invitation is no longer valid; create a new one with \"ttorch member add\"";
    if (member->raft_id != 0)
        return "another host has already joined with this token; run \"ttorch member add\" for a new name, or \"ttorch "
               "member replace\" if that host has lost its settings";
    if (core->wall_ms > member->invited_until_ms)
        return "this token has expired; to renew it, run \"ttorch member add\" again with the same name";
    return NULL;
}

/* ---- the settings file ---- */

/* Copies the settings without those that are about this host, or about members, whom the cluster knows better. */
static status copy_settings(const char *file, const Member *member, char *to, size_t size, struct error *error) {
    /* Observers and witnesses do not get the section tls, because it names the passphrase of the CA's key. */
    const char *const own[] = {
        "cluster", "member", "members", "join", "key_file", "routers", authority_is_kept_by(member) ? NULL : "tls",
        NULL};
    auto_free char *text = variables_own_text(file, error);
    status result = text != NULL ? settings_plain(&text, own, error) : FAILED;
    if (result == OK && strlen(text) >= size)
        result = error_set(error, "has more than the %zu bytes that a host can be sent", size - 1);
    if (result == OK)
        memcpy(to, text, strlen(text) + 1);
    return result == OK ? OK : error_prefix(error, "%s", file);
}

/* The settings can have secrets. A closed directory hides them too, and so do variables. */
static uint32_t find_mode(const char *file) {
    mode_t directory = file_options_of(dirname(STR_FORMAT("%s", file))).mode;
    bool is_hidden = (directory & S_IXOTH) == 0 || variables_find(file, NULL) != NULL;
    return 0600 | (is_hidden ? 0 : file_options_of(file).mode & 0044);
}

static void name_members(const Topology *topology, char *to, size_t size) {
    EACH_MEMBER(member, topology) {
        const Peer *peer = topology_peer(topology, member->id);
        char place[HOST_PLACE_MAX];
        char postgres[HOST_PLACE_MAX + 16] = "witness: true";
        if (peer == NULL || !member_is_full(member) || member->leaves)
            continue;
        host_place(place, sizeof place, member->postgres_host, member->postgres_port);
        if (!member->witness)
            snprintf(postgres, sizeof postgres, "postgres: \"%s\"", place);
        host_place(place, sizeof place, peer->peer_host, peer->peer_port);
        const char *line = STR_FORMAT("  %s: {peer: \"%s\", %s}\n", member->name, place, postgres);
        if (strlen(to) + strlen(line) < size)
            str_append(to, size, "%s", line);
    }
}

/* Whole lines, as far as there is room. A witness has no list. */
static void copy_needs(const struct config *config, char *to, size_t size) {
    const char *directory = config->postgresql.data_directory;
    auto_free char *list = *directory != '\0' ? file_read(STR_FORMAT("%s/" NEEDS_FILE, directory)) : NULL;
    snprintf(to, size, "%s", list != NULL ? list : "");
    char *end = strrchr(to, '\n');
    *(end != NULL ? end + 1 : to) = '\0';
}

/* ---- the key ---- */

static status copy_keys(const struct config *config, const Member *member, char *to, struct error *error) {
    struct keys keys;
    if (config->key_file[0] == '\0')
        return error_set(
            error,
            "this cluster uses certificates instead of a key file, so a host needs its own settings file to join");
    if (keys_load(&keys, config->key_file, error) != OK)
        return error_prefix(error, "%s", config->key_file);
    for (unsigned i = 0; i < keys.count; i++) {
        char line[KEY_LINE_MAX + 1];
        struct key key = member->observer ? key_of_observer(&keys.list[i], member->name) : keys.list[i];
        key_line(&key, line);
        strcat(to, line);
    }
    explicit_bzero(&keys, sizeof keys);
    return OK;
}

/* A member that votes makes the password of its key, unless the cluster has another one. */
static status copy_password(const struct config *config, const Member *member, char *to, struct error *error) {
    struct keys keys;
    if (config->replication.password_file[0] != '\0')
        return password_read(to, config, error);
    if (!member->observer)
        return OK;
    if (keys_load(&keys, config->key_file, error) != OK)
        return FAILED;
    key_password(&keys.list[0], to);
    explicit_bzero(&keys, sizeof keys);
    return OK;
}

static void invite_answer(void *user, const char *name, uint32_t id, PeerWelcome *ret_welcome) {
    struct daemon *daemon = user;
    const Topology *topology = &daemon->core.topology;
    const Member *member = topology_member_named(topology, name);
    const char *why = refusal(&daemon->core, member, id);
    struct error error = {""};
    if (why == NULL &&
        copy_settings(daemon->config->file, member, ret_welcome->settings, sizeof ret_welcome->settings, &error) ==
            OK &&
        copy_keys(daemon->config, member, ret_welcome->keys, &error) == OK &&
        copy_password(daemon->config, member, ret_welcome->password, &error) == OK) {
        name_members(topology, ret_welcome->members, sizeof ret_welcome->members);
        snprintf(ret_welcome->cluster_name, sizeof ret_welcome->cluster_name, "%s", topology->cluster_name);
        const struct core_config *own = &daemon->core.config;
        snprintf(ret_welcome->address, sizeof ret_welcome->address, "%s",
                 own->postgres_host[0] != '\0' ? own->postgres_host : own->peer_host);
        copy_needs(daemon->config, ret_welcome->needs, sizeof ret_welcome->needs);
        ret_welcome->settings_mode = find_mode(daemon->config->file);
        ret_welcome->witness = member->witness;
        ret_welcome->observer = member->observer;
        ret_welcome->system_identifier = topology->system_identifier;
        ret_welcome->server_version = daemon->core.history.source.server_version;
        if (topology->epoch != 0)
            ret_welcome->server_version = core_observation(&daemon->core, topology->primary.member)->server_version;
    }
    snprintf(ret_welcome->refused, sizeof ret_welcome->refused, "%s", why != NULL ? why : error.text);
}

/* ---- Raft ---- */

static status on_check(void *user, const char *from, const uint8_t *bytes, size_t length, struct error *error) {
    const struct daemon *daemon = user;
    auto_free Command *command = memory_zeroed(sizeof *command);
    status result = command_decode(command, bytes, length, error);
    if (result == OK && from != NULL)
        result = command_check_proposer(&daemon->replica.topology, command, from, error);
    return result;
}

static status on_judge(not_used void *user, const uint8_t *bytes, size_t length, uint64_t index, struct error *error) {
    auto_free Snapshot *snapshot = memory_zeroed(sizeof *snapshot);
    auto_free struct document *document = memory_zeroed(sizeof *document);
    auto_free struct router_list *routers = memory_zeroed(sizeof *routers);
    if (snapshot_decode(snapshot, bytes, length, error) != OK)
        return FAILED;
    if (snapshot->topology.index > index)
        return error_set(error, "it claims to reach index %llu, but has index %llu",
                         (unsigned long long)snapshot->topology.index, (unsigned long long)index);
    return document_decode(document, bytes, length, error) == OK ? routers_decode(routers, bytes, length, error)
                                                                 : FAILED;
}

/* The members agree on a newer protocol before the first command that needs it. A ttorchd that does not know this
 * protocol ends here, before it meets a command that it cannot read. Without `consensus` the log on disk is still being
 * applied: open_consensus then checks the protocol afterwards. */
static void protocol_learn(struct daemon *daemon) {
    struct error error;
    uint32_t protocol = daemon->replica.topology.protocol;
    if (daemon->consensus == NULL)
        return;
    consensus_use_protocol(daemon->consensus, protocol);
    if (protocol_check(protocol, &error) != OK)
        daemon_end(daemon, true, 1, error.text);
}

static void on_apply(void *user, uint64_t index, const uint8_t *bytes, size_t length) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_APPLIED);
    struct error error;
    if (command_decode(&item->command, bytes, length, &error) != OK) {
        log_error("entry %llu of the Raft log: %s", (unsigned long long)index, error.text);
        item->command = (Command)Command_init_zero;
    }
    item->event.applied.index = index;
    item->event.applied.command = &item->command;
    struct error why;
    const Command *command = &item->command;
    if (topology_apply(&daemon->replica.topology, &daemon->replica.history, index, command, &why) == APPLIED) {
        if (command->which_body == Command_change_document_tag || command->which_body == Command_change_settings_tag)
            document_changes(daemon, index, command);
        if (command->which_body == Command_change_router_tag)
            routers_apply(routers_replica(daemon), &command->body.change_router);
    }
    protocol_learn(daemon);
}

static size_t on_snapshot(void *user, uint8_t *buffer, size_t size) {
    struct daemon *daemon = user;
    daemon->replica.version = daemon->replica.topology.protocol;
    size_t length = snapshot_encode(&daemon->replica, buffer, size);
    if (length == 0 || daemon->replica.topology.protocol < 2) /* an older release would skip it, and need not */
        return length;
    length += document_encode(daemon->document, buffer + length, size - length);
    return length + routers_encode(routers_replica(daemon), buffer + length, size - length);
}

static status on_restore(void *user, const uint8_t *bytes, size_t length, struct error *error) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_RESTORED);
    if (snapshot_decode(&item->snapshot, bytes, length, error) != OK) {
        item->event.kind = EVENT_TICK;
        return FAILED;
    }
    if (document_decode(daemon->document, bytes, length, error) != OK ||
        routers_decode(routers_replica(daemon), bytes, length, error) != OK)
        return FAILED;
    document_replaced(daemon);
    daemon->replica = item->snapshot;
    protocol_learn(daemon);
    item->event.restored.snapshot = &item->snapshot;
    return OK;
}

static void on_role(void *user, enum consensus_role role, uint64_t term, const char *leader) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_ROLE);
    item->event.role.leader = role == CONSENSUS_LEADER;
    item->event.role.term = term;
    if (role == CONSENSUS_LEADER)
        log_info("became Raft leader in term %llu", (unsigned long long)term);
    else if (leader != NULL)
        log_info("following Raft leader %s in term %llu", leader, (unsigned long long)term);
}

static void bootstrap_proposed(void *user, enum consensus_outcome outcome, uint64_t index, const char *why);

static void propose_bootstrap(struct daemon *daemon) {
    Command *command = &(Command){.wall_ms = time_wall_ms()};
    const struct config *config = daemon->config;
    Bootstrap *bootstrap = &command->body.bootstrap;
    bootstrap->cluster_id = daemon->cluster_id;
    snprintf(bootstrap->cluster_name, sizeof bootstrap->cluster_name, "%s", config->cluster);
    bootstrap->settings = (Settings){.durability = (Durability)config->durability,
                                     .lease_ms = config->lease_ms,
                                     .max_loss_bytes = config->max_loss_bytes,
                                     .failover = (FailoverMode)config->failover};
    bootstrap->members_count = (pb_size_t)config->members_count;
    for (unsigned i = 0; i < config->members_count; i++) {
        const struct config_member *from = &config->members[i];
        Member *member = &bootstrap->members[i];
        snprintf(member->name, sizeof member->name, "%s", from->name);
        member->raft_id = daemon->raft_ids[i];
        snprintf(member->postgres_host, sizeof member->postgres_host, "%s", from->postgres_host);
        member->postgres_port = from->postgres_port;
        member->witness = !config_member_has_data(from);
        member->observer = from->observer;
        member->priority = from->priority;
        snprintf(member->site, sizeof member->site, "%.*s", SITE_MAX_LENGTH, site_of_name(from->site));
        if (from->observer)
            continue;
        Peer *peer = &bootstrap->peers[bootstrap->peers_count++];
        *peer = (Peer){.member = i + 1, .peer_port = from->peer_port};
        snprintf(peer->peer_host, sizeof peer->peer_host, "%s", from->peer_host);
    }
    struct error error;
    if (source_read_first(config, &bootstrap->source, &error) == FAILED) {
        daemon_end(daemon, true, 1, error.text);
        return;
    }
    membership_bootstrap(command);
    propose_command(daemon, command, 5000, bootstrap_proposed);
}

static void bootstrap_again(uv_timer_t *timer) { propose_bootstrap(timer->data); }

static void bootstrap_proposed(void *user, enum consensus_outcome outcome, not_used uint64_t index, const char *why) {
    struct daemon *daemon = user;
    if (outcome == CONSENSUS_COMMITTED || daemon->replica.topology.cluster_id != 0)
        return;
    log_warning("the first command of the cluster was not committed yet: %s", why != NULL ? why : "unknown");
    uv_timer_start(&daemon->bootstrap_timer, bootstrap_again, 200, 0);
}

static void on_bootstrap(void *user, uint64_t cluster_id, const uint64_t *raft_ids) {
    struct daemon *daemon = user;
    daemon->cluster_id = cluster_id;
    memcpy(daemon->raft_ids, raft_ids, sizeof *raft_ids * daemon->config->members_count);
    propose_bootstrap(daemon);
}

static void on_readmitted(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    struct daemon *daemon = user;
    (void)outcome, (void)index, (void)why; /* the applied command tells; without it we are asked again */
    daemon->readmitting = false;
}

/* The raft id of a member that is recorded can change only if that lost its Raft log. An observer has promised nothing,
 * and may come under any. */
static bool may_come(const Member *member, bool rejoining) {
    return member->raft_id == 0 ? member->invited_until_ms == 0 || time_wall_ms() <= member->invited_until_ms
                                : rejoining || member->observer;
}

static bool on_admit(void *user, const char *name, uint64_t raft_id, bool rejoining) {
    struct daemon *daemon = user;
    const Member *member = topology_member_named(&daemon->replica.topology, name);
    if (member == NULL || member->raft_id == raft_id)
        return member != NULL;
    if (daemon->readmitting || !may_come(member, rejoining))
        return false;
    Command *command = &(Command){.wall_ms = time_wall_ms()};
    membership_readmit(&daemon->replica.topology, member, raft_id, command);
    daemon->readmitting = true;
    propose_command(daemon, command, 2000, on_readmitted);
    return false;
}

static void on_configured(void *user, const struct consensus_server *servers, unsigned count) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_RAFT);
    for (unsigned i = 0; i < count && item->raft.count < sizeof item->raft.list / sizeof *item->raft.list; i++)
        item->raft.list[item->raft.count++] = (struct raft_member){servers[i].raft_id, servers[i].votes};
    item->event.raft = &item->raft;
}

static void on_removed(void *user) {
    struct daemon *daemon = user;
    task_runner_close(daemon, false);
    if (daemon->core.removed)
        return;
    log_error("%s was removed from the cluster; stopping PostgreSQL and keeping its data", daemon->config->member);
    inbox_add(&daemon->inbox, EVENT_REMOVED);
}

static bool on_recovered(void *user, uint64_t cluster_id) {
    struct daemon *daemon = user;
    const Topology *topology = &daemon->replica.topology;
    const Member *self = topology_member_named(topology, daemon->config->member);
    if (topology->cluster_id == cluster_id)
        survivors_forget_order();
    if (topology->cluster_id == cluster_id || daemon->readmitting || !daemon->core.facts_known || self == NULL)
        return topology->cluster_id == cluster_id;
    Command *command = &(Command){.wall_ms = time_wall_ms()};
    const DataId survivor = {.member = self->id, .data_id = daemon->core.facts.data_id};
    if (!histories_protect_backups(daemon, command)) {
        membership_recover(topology, survivor, cluster_id, command);
        survivors_fill_recover(topology, command);
    }
    daemon->readmitting = true;
    propose_command(daemon, command, 2000, on_readmitted);
    return false;
}

static void on_lost(void *user, const char *why) { daemon_again(user, AFTERWARDS_STAND_BY, why); }
static void on_reopen(void *user, const char *why) { daemon_again(user, AFTERWARDS_REOPEN, why); }

/* `ttorch recover` promises to keep the present data, but it can commit an unanswered request of a restore. So this
 * marks the restored data, and ttorchd does not put marked data in place. */
static status keep_restored_data_waiting(const struct config *config, struct error *error) {
    const char *note = STR_FORMAT("%s/restore.kept", config->data_directory);
    /* A running restore of 0.3.0 asks for the recovery itself. It writes no note, and would not remove the mark. */
    if (!file_exists(note) && restore_lock_is_taken(config, "restore"))
        return OK;
    const char *directory = STR_FORMAT("%s" RESTORED_SUFFIX, config->postgresql.data_directory);
    /* An operator's own file or directory may have that name. */
    bool could_be_used = file_exists(STR_FORMAT("%s/" PG_VERSION_FILE, directory)) && access(directory, W_OK) == 0;
    return could_be_used ? file_write(STR_FORMAT("%s/" RESTORE_UNREQUESTED, directory), 0600, "", error) : OK;
}

static void on_order(struct daemon *daemon, const char *from, const RecoverOrder *order) {
    struct error error;
    if (survivors_take_order(daemon, from, order, &error) != OK ||
        keep_restored_data_waiting(daemon->config, &error) != OK) {
        log_error("not recovering the cluster as %s has asked: %s", from, error.text);
        return;
    }
    daemon->recover_asked = true;
    (void)error_set(&daemon->told, "%s let %s continue with its site", order->reason, daemon->config->member);
}

static void on_message(void *user, const char *from, const uint8_t *bytes, size_t length) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_MESSAGE);
    struct error error;
    snprintf(item->name, sizeof item->name, "%s", from);
    item->event.message.from = item->name;
    item->event.message.raft_id = consensus_raft_id(daemon->consensus, from);
    item->event.message.message = &item->message;
    if (message_decode(&item->message, bytes, length, &error) != OK) {
        log_warning("from %s: %s", from, error.text);
        item->event.kind = EVENT_TICK;
    } else if (catch_up_hear(daemon, from, &item->message) || checkup_hear(daemon, from, &item->message) ||
               key_change_hear(daemon, from, &item->message) || issuer_hear(daemon, from, &item->message)) {
        item->event.kind = EVENT_TICK;
    } else if (item->message.which_body == Message_survivor_tag) {
        survivors_hear(daemon, from, &item->message.body.survivor);
    } else if (item->message.which_body == Message_recover_order_tag) {
        on_order(daemon, from, &item->message.body.recover_order);
    }
}

static void on_peer(not_used void *user, const char *name, bool up, const char *why) {
    if (up)
        log_info("connected to %s", name);
    else
        log_warning("not connected to %s: %s", name, why != NULL ? why : "connection lost");
}

static void on_notice(not_used void *user, const char *text) { log_notice("%s", text); }

/* The Raft log can no longer be trusted, so nothing more may be written to it or sent from it. PostgreSQL is stopped by
 * its guard when the lease ends. */
static void on_fatal(not_used void *user, const char *why) {
    log_error("exiting immediately: %s", why);
    _exit(1);
}

const struct peers_callbacks daemon_peers_callbacks = {.message = on_message,
                                                       .peer = on_peer,
                                                       .join = invite_answer,
                                                       .program = backup_server_take,
                                                       .router = routers_take,
                                                       .notice = on_notice};

const struct consensus_callbacks daemon_consensus_callbacks = {
    .check = on_check,
    .judge = on_judge,
    .apply = on_apply,
    .snapshot = on_snapshot,
    .restore = on_restore,
    .role = on_role,
    .bootstrap = on_bootstrap,
    .admit = on_admit,
    .configured = on_configured,
    .removed = on_removed,
    .recovered = on_recovered,
    .judge_left_behind = left_behind_judge,
    .follow = left_behind_rejoin,
    .find_record = histories_find_record,
    .find_primary = histories_find_primary,
    .fence = histories_fence,
    .reopen = on_reopen,
    .lost = on_lost,
    .notice = on_notice,
    .fatal = on_fatal,
};

/* ---- PostgreSQL ---- */

static void on_facts(void *user, const struct facts *facts) {
    struct daemon *daemon = user;
    struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_FACTS);
    if (facts->server == SERVER_STANDBY || facts->server == SERVER_PRIMARY) {
        daemon->response_known = true;
        daemon->response_ms = facts->response_ms;
    }
    item->facts = *facts;
    if (daemon->is_last_good)
        last_good_problem(&item->facts.problems, daemon->config->file);
    source_watch_problem(daemon, &item->facts.problems);
    key_change_add_problem(daemon, &item->facts.problems);
    issuer_add_problems(daemon, &item->facts.problems);
    repository_watch_add_facts(daemon, &item->facts);
    checkup_take_facts(daemon, facts);
    if (daemon->api != NULL && !daemon->ending)
        api_problems(daemon->api, &item->facts.problems);
    item->event.facts = &item->facts;
}

static void on_done(void *user, const struct operation_result *result) {
    struct inbox_item *item = inbox_add(&((struct daemon *)user)->inbox, EVENT_RESULT);
    item->result = *result;
    item->event.result = &item->result;
}

static void on_progress(void *user, uint64_t serial, const char *text) {
    struct event *event = &inbox_add(&((struct daemon *)user)->inbox, EVENT_PROGRESS)->event;
    event->progress.serial = serial;
    snprintf(event->progress.text, sizeof event->progress.text, "%s", text);
}

void events_pgctl_failed(void *user, const char *why) { daemon_end(user, true, 1, STR_FORMAT("postgresql: %s", why)); }

const struct pgctl_callbacks daemon_pgctl_callbacks = {
    .facts = on_facts, .done = on_done, .progress = on_progress, .notice = on_notice};

/* ---- publishing ---- */

void events_clients_wait(void *user) {
    const struct daemon *daemon = user;
    on_done(user, &(struct operation_result){.serial = daemon->pause_serial, .kind = OP_PAUSE});
}

static void on_published(void *user) { api_changed(((struct daemon *)user)->api); }

const struct publish_callbacks daemon_publish_callbacks = {
    .view = view_fill, .notice = on_notice, .changed = on_published};

/* ---- operators ---- */

/* The core answers, now or later. */
static void pass_on(struct daemon *daemon, enum request_kind kind, const struct api_request *request,
                    api_answer_callback *answer, void *context) {
    for (unsigned i = 0; i < ANSWERS_MAX; i++) {
        if (daemon->answers[i].serial != 0)
            continue;
        daemon->answers[i].serial = ++daemon->next_serial;
        daemon->answers[i].answer = answer;
        daemon->answers[i].context = context;
        struct inbox_item *item = inbox_add(&daemon->inbox, EVENT_REQUEST);
        item->event.request.kind = kind;
        item->event.request.serial = daemon->next_serial;
        snprintf(item->event.request.to, sizeof item->event.request.to, "%s", request->to);
        item->event.request.accept_loss_bytes = request->accept_loss_bytes;
        item->event.request.accept_unknown_loss = request->accept_unknown_loss;
        item->event.request.accept_archive_gap = request->accept_archive_gap;
        item->event.request.accept_problems = request->accept_problems;
        item->event.request.token = request->token;
        item->event.request.expires_s = request->expires_s;
        item->event.request.member = request->member;
        memcpy(item->event.request.site, request->site, sizeof item->event.request.site);
        item->event.request.whole_site = request->whole_site;
        item->event.request.slot = request->slot;
        item->event.request.has_priority = request->has_priority;
        item->event.request.has_delay = request->has_delay;
        item->event.request.replay = request->replay;
        item->event.request.upgrade = request->upgrade;
        item->event.request.follow = request->follow;
        item->event.request.job = request->job;
        memcpy(item->event.request.source, request->source, sizeof item->event.request.source);
        item->event.request.number = request->number;
        item->event.request.system_identifier = request->system_identifier;
        item->event.request.settings = request->settings;
        item->event.request.has_durability = request->has_durability;
        item->event.request.has_max_loss = request->has_max_loss;
        item->event.request.has_failover = request->has_failover;
        item->event.request.backup = request->backup;
        item->event.request.run = request->run;
        if (daemon->backup.child != NULL && request->run.began_index == 0) {
            item->event.request.run.began_index = daemon->backup.began_index;
            item->event.request.run.checksums = daemon->backup.checksums;
            daemon->backup.has_reported |= kind == REQUEST_KIND_BACKUP_DONE;
        }
        memcpy(item->event.request.by, request->by, sizeof item->event.request.by);
        return;
    }
    answer(context, &(struct api_answer){.http_status = 503, .text = "too many requests wait already"});
}

/* By its settings file, because it may have no replicated state. */
static bool is_observer(const struct daemon *daemon) { return daemon->config->members[daemon->config->self].observer; }

/* A log that is not lost is never thrown away: the other members may need it. */
static void on_rejoin(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                      void *context) {
    struct consensus_status consensus;
    consensus_status(daemon->consensus, &consensus);
    struct error error;
    if (consensus.has_rival && request->whole_site) { /* its site is still in the cluster that it has given up */
        left_behind_request(daemon, request, answer, context);
        return;
    }
    bool ends_drill =
        consensus.is_independent && !consensus.lost && !request->whole_site && daemon->core.facts.damaged[0] == '\0';
    bool gives_log_up = consensus.lost || consensus.has_diverged || ends_drill;
    if (gives_log_up && !consensus.lost && !consensus.can_rejoin && !is_observer(daemon)) {
        answer_text(answer, context, 409, "no majority answers that could accept this member; nothing was changed");
        return;
    }
    if ((consensus.has_rival || ends_drill) && consensus_concede(daemon->consensus, &error) != OK) {
        answer_text(answer, context, 409, error.text);
        return;
    }
    daemon->rejoin_asked |= gives_log_up;
    if (gives_log_up)
        (void)error_set(&daemon->told, "%s let %s rejoin with an empty Raft log", request->by, daemon->config->member);
    if (gives_log_up)
        answer(context, &(struct api_answer){.http_status = 202});
    else if (request->whole_site)
        left_behind_request(daemon, request, answer, context);
    else if (daemon->core.facts.damaged[0] != '\0')
        pass_on(daemon, REQUEST_KIND_REPAIR, request, answer, context);
    else
        answer_text(answer, context, 409, "the Raft log of this member is not damaged; nothing was changed");
}

/* `ttorch backup restore` has put data beside the data directory, which will replace it. */
static bool has_restored_data(const struct config *config) {
    return file_exists(STR_FORMAT("%s" RESTORED_SUFFIX, config->postgresql.data_directory));
}

static void on_recover_site(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                            void *context) {
    struct error error;
    bool is_ordered = survivors_order(daemon, request, &error) == OK;
    answer_text(answer, context, is_ordered ? 202 : 409, is_ordered ? "" : error.text);
}

/* Whether the other members allow this member to continue. */
static status check_others(struct daemon *daemon, const struct consensus_status *consensus,
                           const struct api_request *request, struct error *error) {
    if (request->is_independent && consensus->is_apart && (consensus->replaced || consensus->last_stored != 0))
        return survivors_check_alone(daemon, false, error);
    if (request->keeps_side && consensus->is_independent && !mark_is_set(daemon->config, MARK_EXPOSED))
        return error_set(error, "this clone cannot tell whether its original runs, so it does not replace it");
    if (request->keeps_side && (consensus->is_independent || consensus->stop == STOP_COPY))
        return consensus->can_rejoin || consensus->is_refused
                   ? error_set(error, "the original cluster answers, and has a majority; nothing was changed")
                   : OK;
    if (consensus->replaced ? consensus->is_contested && !request->keeps_side : consensus->is_refused)
        return error_set(error, "%s", consensus->waiting);
    if (!consensus->replaced && !consensus->stranded)
        return error_set(error, "a majority of the voters answers, or did so in the last seconds; nothing was changed");
    return survivors_check_alone(daemon, !has_restored_data(daemon->config), error);
}

static status check_recovery(struct daemon *daemon, const struct consensus_status *consensus,
                             const struct api_request *request, const struct error *of_others, struct error *error) {
    const struct facts *facts = &daemon->core.facts;
    if (mark_is_set(daemon->config, MARK_RELEASED))
        return error_set(
            error,
            "the cluster is released, and its primary runs without ttorch; run \"ttorch release\" on this host too");
    if (daemon->core.removed && !request->is_independent)
        return error_set(
            error,
            "this host was removed, and the cluster continues; to use its data for another cluster, add --independent");
    if (source_is_followed(daemon))
        return error_set(error, SOURCE_NO_RECOVERY_WORDS);
    if (view_cannot_start(&daemon->core) && !has_restored_data(daemon->config))
        return error_set(error, "PostgreSQL does not start on this host; start the other members, or run \"ttorch "
                                "recover\" on one of them; if they are lost, restore a backup here");
    if (of_others != NULL)
        return error_set(error, "%s", of_others->text);
    if (facts->hand == HAND_SERVER)
        return error_set(error,
                         "a PostgreSQL that was started by hand runs here; stop it with \"pg_ctl stop -D %.200s\" as "
                         "the owner of that directory, and run \"ttorch recover\" again",
                         daemon->config->postgresql.data_directory);
    if (facts->data != DATA_COMPLETE && facts->side_mark != 0)
        return error_set(error, "this member has only the other version's data of an upgrade; keep it, and see \"If "
                                "the host with the old data is lost\" in docs/UPGRADE.md");
    if (facts->data != DATA_COMPLETE || facts->data_id == 0)
        return error_set(error,
                         "this member has no data of the cluster; run \"ttorch recover\" on a member that has it");
    return request->is_independent || consensus->is_independent ? OK : survivors_check_ahead(daemon, error);
}

static void on_recover(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                       void *context) {
    struct consensus_status consensus;
    consensus_status(daemon->consensus, &consensus);
    struct error of_others, error;
    bool others_allow = check_others(daemon, &consensus, request, &of_others) == OK;
    /* A cluster that resumes chooses its primary itself, so this member needs no data. */
    if (others_allow && consensus.stop == STOP_REPLACED && !request->is_independent) {
        daemon->recover_asked = true;
        (void)error_set(&daemon->told, "%s kept this cluster, and gave up the one that had replaced it", request->by);
        answer(context, &(struct api_answer){.http_status = 202});
        return;
    }
    bool is_accepted = check_recovery(daemon, &consensus, request, others_allow ? NULL : &of_others, &error) == OK &&
                       keep_restored_data_waiting(daemon->config, &error) == OK &&
                       (!request->is_independent || histories_prepare_drill(daemon, &consensus, &error) == OK);
    if (is_accepted) {
        daemon->recover_asked = true;
        daemon->recovery = request->is_independent                           ? RECOVERY_AS_COPY
                           : request->keeps_side && consensus.is_independent ? RECOVERY_AS_ORIGINAL
                                                                             : RECOVERY_PLAIN;
        (void)error_set(&daemon->told, "%s let %s continue %s", request->by, daemon->config->member,
                        request->is_independent ? "as an independent copy" : "without the others");
    }
    if (daemon->recovery == RECOVERY_AS_COPY)
        survivors_take_site(daemon);
    answer_text(answer, context, is_accepted ? 202 : 409, is_accepted ? "" : error.text);
}

/* Nothing can be recorded without a majority. A try would take seconds, and its result would be unknown. */
static bool has_majority(const struct daemon *daemon) {
    struct consensus_status consensus;
    consensus_status(daemon->consensus, &consensus);
    return time_now() < lease_contact_until(&daemon->core, consensus.quorum_heard_at);
}

static void on_request(void *user, const struct api_request *request, api_answer_callback *answer, void *context) {
    static const enum request_kind kinds[] = {[REQUEST_SWITCHOVER] = REQUEST_KIND_SWITCHOVER,
                                              [REQUEST_FAILOVER] = REQUEST_KIND_FAILOVER,
                                              [REQUEST_ADD_TOKEN] = REQUEST_KIND_ADD_TOKEN,
                                              [REQUEST_REVOKE_TOKEN] = REQUEST_KIND_REVOKE_TOKEN,
                                              [REQUEST_ADD_MEMBER] = REQUEST_KIND_ADD_MEMBER,
                                              [REQUEST_REMOVE_MEMBER] = REQUEST_KIND_REMOVE_MEMBER,
                                              [REQUEST_SET_MEMBER] = REQUEST_KIND_SET_MEMBER,
                                              [REQUEST_RELEASE] = REQUEST_KIND_RELEASE,
                                              [REQUEST_ADD_SLOT] = REQUEST_KIND_ADD_SLOT,
                                              [REQUEST_DROP_SLOT] = REQUEST_KIND_DROP_SLOT,
                                              [REQUEST_JOB] = REQUEST_KIND_JOB,
                                              [REQUEST_CANCEL] = REQUEST_KIND_CANCEL,
                                              [REQUEST_RESUME] = REQUEST_KIND_RESUME,
                                              [REQUEST_STOP] = REQUEST_KIND_STOP,
                                              [REQUEST_START] = REQUEST_KIND_START,
                                              [REQUEST_END_MAINTENANCE] = REQUEST_KIND_END_MAINTENANCE,
                                              [REQUEST_SETTINGS] = REQUEST_KIND_SETTINGS,
                                              [REQUEST_SET_BACKUP] = REQUEST_KIND_SET_BACKUP,
                                              [REQUEST_BACKUP_DONE] = REQUEST_KIND_BACKUP_DONE,
                                              [REQUEST_ASK_BACKUP] = REQUEST_KIND_ASK_BACKUP,
                                              [REQUEST_UPGRADE] = REQUEST_KIND_UPGRADE,
                                              [REQUEST_FOLLOW] = REQUEST_KIND_FOLLOW,
                                              [REQUEST_REPLAY] = REQUEST_KIND_REPLAY,
                                              [REQUEST_RESTORE] = REQUEST_KIND_RESTORE};
    if (request->kind != REQUEST_RECOVER && request->kind != REQUEST_REJOIN && !has_majority(user))
        answer_text(answer, context, 503,
                    "this member has no contact with the majority, so nothing was changed; see \"ttorch status\"");
    else if (request->kind == REQUEST_RECOVER && (request->whole_site || is_observer(user)))
        on_recover_site(user, request, answer, context);
    else if (request->kind == REQUEST_RECOVER)
        on_recover(user, request, answer, context);
    else if (request->kind == REQUEST_DOCUMENT)
        document_request(user, request, answer, context);
    else if (request->kind == REQUEST_ROUTER)
        routers_request(user, request, answer, context);
    else if (request->kind == REQUEST_AUTHORITY)
        authority_take_order(user, request, answer, context);
    else if (request->kind == REQUEST_REJOIN)
        on_rejoin(user, request, answer, context);
    else
        pass_on(user, kinds[request->kind], request, answer, context);
}

void events_archive_has_gap(struct daemon *daemon) {
    auto_free struct api_request *request = memory_zeroed(sizeof *request);
    request->kind = REQUEST_ASK_BACKUP;
    request->run.kind = BACKUP_INCREMENTAL;
    snprintf(request->run.failure, sizeof request->run.failure, "the archive lacks WAL");
    snprintf(request->by, sizeof request->by, "%s", daemon->config->member);
    on_request(daemon, request, api_ignore_answer, NULL);
}

void events_report_backup(struct daemon *daemon) {
    if (daemon->backup.unreported.failure[0] == '\0')
        return;
    auto_free struct api_request *request = memory_zeroed(sizeof *request);
    request->kind = REQUEST_BACKUP_DONE;
    request->run = daemon->backup.unreported;
    daemon->backup.unreported.failure[0] = '\0';
    on_request(daemon, request, api_ignore_answer, NULL);
}

void events_watch_restore(struct daemon *daemon) {
    const Job *job = topology_restore_job(&daemon->core.topology);
    if (job == NULL || job->member != daemon->core.self || job->mark != 0 ||
        restore_lock_is_taken(daemon->config, "restore"))
        return;
    auto_free struct api_request *request = memory_zeroed(sizeof *request);
    request->kind = REQUEST_CANCEL;
    request->number = job->number;
    snprintf(request->run.failure, sizeof request->run.failure, "its process has ended, and has replaced nothing");
    on_request(daemon, request, api_ignore_answer, NULL);
}

const struct api_callbacks daemon_api_callbacks = {
    .view = view_fill, .request = on_request, .notice = on_notice, .catch_up = catch_up_begin, .checkup = checkup_ask};
