#include "tests/unit/consensus_world.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/descriptors.h"
#include "tests/unit/port.h"

/* libraft does not free a change of its members that ends with the leader's term. Its stacks have no symbols of their
 * own. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void) { return "leak:raft_add\n"; }

uv_loop_t loop;
static uv_timer_t waker;
struct node nodes[MEMBERS];
struct peer_address addresses[MEMBERS];
static char base[64];
static struct consensus_status at_stop[MEMBERS]; /* for the mark, which the daemon stores */
struct consensus_shared_line lines[2] = {{"cluster", "test", "/etc/ttorch/ttorch.yaml", 1},
                                         {"durability", "quorum", "/etc/ttorch/ttorch.yaml", 5}};

/* ---- the caller's side ---- */

static void hash_add(struct node *node, const uint8_t *bytes, size_t length) {
    for (size_t i = 0; i < length; i++)
        node->hash = (node->hash ^ bytes[i]) * 1099511628211ull;
}

/* Of what the tests propose only that is no command. */
static status on_check(void *user, const char *from, const uint8_t *command, size_t length, struct error *error) {
    (void)user, (void)from;
    return length == 2 && memcmp(command, "\xff\xff", 2) == 0 ? error_set(error, "unreadable") : OK;
}

static void on_apply(void *user, uint64_t index, const uint8_t *command, size_t length) {
    struct node *node = user;
    assert_true(index > node->last_index);
    node->last_index = index;
    node->count++;
    node->applied_at = time_now();
    if (length == 2 && command[0] == '#')
        node->applied[command[1]]++;
    hash_add(node, command, length);
}

static size_t on_snapshot(void *user, uint8_t *buffer, size_t size) {
    struct node *node = user;
    assert_true(size >= 24);
    memcpy(buffer, &node->count, 8);
    memcpy(buffer + 8, &node->hash, 8);
    memcpy(buffer + 16, &node->last_index, 8);
    return 24;
}

static status on_restore(void *user, const uint8_t *snapshot, size_t length, struct error *error) {
    struct node *node = user;
    node->restored++;
    if (length != 24)
        return error_set(error, "length %zu", length);
    memcpy(&node->count, snapshot, 8);
    memcpy(&node->hash, snapshot + 8, 8);
    memcpy(&node->last_index, snapshot + 16, 8);
    return OK;
}

static status on_judge(void *user, const uint8_t *snapshot, size_t length, uint64_t index, struct error *error) {
    const struct node *node = user;
    uint64_t state[3];
    assert_true(node >= nodes && node < nodes + MEMBERS);
    if (length != sizeof state)
        return error_set(error, "length %zu", length);
    memcpy(state, snapshot, sizeof state);
    assert_true(state[2] <= index); /* its last command */
    return OK;
}

static void on_role(void *user, enum consensus_role role, uint64_t term, const char *leader) {
    struct node *node = user;
    (void)term;
    node->role = role;
    snprintf(node->leader, sizeof node->leader, "%s", leader != NULL ? leader : "");
}

void on_bootstrap_done(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    (void)user, (void)outcome, (void)index, (void)why;
}

static void on_bootstrap(void *user, uint64_t cluster_id, const uint64_t *raft_ids) {
    struct node *node = user;
    node->bootstrap_id = cluster_id;
    node->bootstrap_calls++;
    memcpy(node->bootstrap_ids, raft_ids, members * sizeof *raft_ids);
    if (node->propose_on_bootstrap)
        consensus_propose(node->consensus, (const uint8_t *)"found", 5, 2000, on_bootstrap_done, node);
}

static bool on_admit(void *user, const char *name, uint64_t raft_id, bool rejoining) {
    struct node *node = user;
    (void)rejoining;
    node->admitted[name[1] - '1'] = raft_id;
    return true;
}

static void on_configured(void *user, const struct consensus_server *servers, unsigned count) {
    struct node *node = user;
    memcpy(node->servers, servers, count * sizeof *servers);
    node->servers_count = count;
}

static void on_removed(void *user) {
    struct node *node = user;
    snprintf(node->lost, sizeof node->lost, "removed");
}

/* Stands in for the core of a leader: it gives every member that was let in the log and a vote, one after the other,
 * and removes a raft id that no member has any more. */
static void leader_lets_all_vote(struct node *node) {
    struct consensus_status own;
    consensus_status(node->consensus, &own);
    unsigned known = 0;
    for (unsigned i = 0; i < node->servers_count; i++) {
        uint64_t id = node->servers[i].raft_id;
        bool has_owner = id == own.raft_id;
        known = 0;
        for (unsigned j = 0; j < members; j++) {
            known += node->admitted[j] != 0 || addresses[j].observer;
            has_owner = has_owner || node->admitted[j] == id;
        }
        if (!has_owner && known + 1 >= members) {
            consensus_change(node->consensus, CONSENSUS_REMOVE, id, "");
            return;
        }
    }
    for (unsigned j = 0; j < members; j++) {
        const struct consensus_server *server = NULL;
        for (unsigned i = 0; i < node->servers_count; i++)
            server = node->servers[i].raft_id == node->admitted[j] ? &node->servers[i] : server;
        if (node->admitted[j] == 0 || addresses[j].observer || (server != NULL && server->votes))
            continue;
        consensus_change(node->consensus, server == NULL ? CONSENSUS_ADD : CONSENSUS_VOTE, node->admitted[j],
                         addresses[j].name);
        return;
    }
}

static void leaders_act(void) {
    for (unsigned i = 0; i < members; i++)
        if (nodes[i].consensus != NULL && nodes[i].role == CONSENSUS_LEADER && nodes[i].servers_count > 0)
            leader_lets_all_vote(&nodes[i]);
}

static bool on_recovered(void *user, uint64_t cluster_id) {
    struct node *node = user;
    node->bootstrap_id = cluster_id;
    return true;
}

static void on_lost(void *user, const char *why) {
    struct node *node = user;
    snprintf(node->lost, sizeof node->lost, "%s", why);
}

static bool on_follow(void *user, const char *why) {
    struct node *node = user;
    snprintf(node->follows, sizeof node->follows, "%s", why);
    return true;
}

static struct consensus_record find_record(void *user, const char *name) {
    (void)user;
    for (unsigned i = 0; i < members; i++)
        if (strcmp(addresses[i].name, name) == 0)
            return (struct consensus_record){.host = addresses[i].host, .port = addresses[i].port};
    return (struct consensus_record){0};
}

static uint64_t find_primary(void *user) { return ((struct node *)user)->primary_id; }

static void on_fence(void *user, const char *why) {
    (void)why;
    ((struct node *)user)->is_fenced = true;
}

static void on_reopen(void *user, const char *why) {
    (void)why;
    ((struct node *)user)->must_reopen = true;
}

static void on_message(void *user, const char *from, const uint8_t *bytes, size_t length) {
    struct node *node = user;
    assert_memory_equal(bytes, "hello", 5);
    node->messages_seen++;
    node->message_length = length;
    snprintf(node->message_from, sizeof node->message_from, "%s", from);
}

static void on_peer(void *user, const char *name, bool up, const char *why) {
    struct node *node = user;
    unsigned i = (unsigned)(name[1] - '1');
    node->up[i] = up;
    snprintf(node->why[i], sizeof node->why[i], "%s", why != NULL ? why : "");
}

static void on_notice(void *user, const char *text) {
    struct node *node = user;
    node->notices++;
    snprintf(node->notice, sizeof node->notice, "%s", text);
}

void (*node_dies)(const char *why);

static void on_fatal(void *user, const char *why) {
    struct node *node = user;
    if (node_dies != NULL)
        node_dies(why);
    snprintf(node->fatal, sizeof node->fatal, "%s", why);
}

const struct consensus_callbacks callbacks = {.check = on_check,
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
                                              .follow = on_follow,
                                              .find_record = find_record,
                                              .find_primary = find_primary,
                                              .fence = on_fence,
                                              .reopen = on_reopen,
                                              .lost = on_lost,
                                              .notice = on_notice,
                                              .fatal = on_fatal};

static const struct peers_callbacks peers_callbacks = {.message = on_message, .peer = on_peer, .notice = on_notice};

void on_done(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    struct outcome *result = user;
    (void)why;
    assert_false(result->done);
    *result = (struct outcome){true, outcome, index};
}

static void on_closed(void *user) { ((struct node *)user)->open--; }

/* ---- running ---- */

/* libraft begins its random numbers with this one. From the C library they can be the same for two members: those that
 * start in the same millisecond. Here they always are. */
int rand(void) { return 4; }

/* For the reader of a failed test. */
static void nodes_print(void) {
    for (unsigned i = 0; i < members; i++) {
        struct consensus_status s;
        if (nodes[i].consensus == NULL)
            continue;
        consensus_status(nodes[i].consensus, &s);
        print_message("# %s: role %d term %u leader \"%s\" voters %u applied %u commands %u found %u, %s; fatal \"%s\" "
                      "notice \"%s\"\n",
                      addresses[i].name, s.role, (unsigned)s.term, s.leader, s.voters, (unsigned)s.last_applied,
                      (unsigned)nodes[i].count, nodes[i].bootstrap_calls, s.waiting, nodes[i].fatal, nodes[i].notice);
        for (unsigned j = 0; j < members; j++)
            print_message("#     %s: %d %s\n", addresses[j].name, nodes[i].up[j], nodes[i].why[j]);
    }
}

static void on_wake(uv_timer_t *timer) { (void)timer; }

bool run_until_deadline(bool (*condition)(void *), void *user, nsec limit) {
    nsec end = time_now() + limit;
    while (!condition(user)) {
        if (time_now() > end) {
            nodes_print();
            return false;
        }
        uv_run(&loop, UV_RUN_ONCE);
        leaders_act();
    }
    return true;
}

struct keys node_keys = {.count = 1, .list = {{.bytes = "any bytes are a good key"}}};
unsigned members = NODES, heartbeat_ms = HEARTBEAT_MS;
unsigned protocol = 1;

status node_open_as(unsigned i, unsigned self, struct error *error) {
    struct node *node = &nodes[i];
    struct peer_address list[MEMBERS];
    memcpy(list, addresses, sizeof list);
    list[self].port = addresses[i].port;
    *node = (struct node){.propose_on_bootstrap = true};
    snprintf(node->directory, sizeof node->directory, "%s/m%u", base, i + 1);
    const struct peers_config config = {.cluster_name = "test",
                                        .members = list,
                                        .count = members,
                                        .self = self,
                                        .keys = &node_keys,
                                        .connect_timeout_ms = 3 * heartbeat_ms};
    node->config = (struct consensus_config){.directory = node->directory,
                                             .shared = lines,
                                             .shared_count = 2,
                                             .heartbeat_ms = heartbeat_ms,
                                             .election_ms = 3 * heartbeat_ms,
                                             .freshness_ms = 200,
                                             .protocol = protocol,
                                             .mark = at_stop[i].mark,
                                             .mark_cluster_id = at_stop[i].cluster_id,
                                             .mark_raft_id = at_stop[i].raft_id};
    if (peers_open(&node->peers, &loop, &config, &peers_callbacks, node, error) != OK)
        return FAILED;
    return consensus_open(&node->consensus, &loop, node->peers, &node->config, &callbacks, node, error);
}

status node_open(unsigned i, struct error *error) { return node_open_as(i, i, error); }

void node_start(unsigned i) {
    struct error error = {""};
    if (node_open(i, &error) != OK)
        fail_msg("open: %s", error.text);
}

static bool is_closed(void *user) { return ((struct node *)user)->open == 0; }

void node_stop(unsigned i) {
    struct node *node = &nodes[i];
    if (node->consensus == NULL)
        return;
    consensus_start_noted(node->consensus); /* as the daemon does once it has caught up */
    assert_string_equal(node->fatal, "");
    at_stop[i] = status_of(i);
    node->open = 2;
    consensus_close(node->consensus, on_closed, node);
    peers_close(node->peers, on_closed, node);
    node->consensus = NULL;
    run_until(is_closed, node);
}

struct consensus_status status_of(unsigned i) {
    struct consensus_status s;
    consensus_status(nodes[i].consensus, &s);
    return s;
}

int leader_of(void) {
    for (unsigned i = 0; i < NODES; i++)
        if (nodes[i].consensus != NULL && nodes[i].role == CONSENSUS_LEADER)
            return (int)i;
    return -1;
}

bool is_led(void *user) {
    unsigned voters = *(unsigned *)user;
    int leader = leader_of();
    if (leader < 0)
        return false;
    for (unsigned i = 0; i < NODES; i++)
        if (nodes[i].consensus != NULL && (strcmp(nodes[i].leader, addresses[leader].name) != 0 ||
                                           status_of(i).voters != voters || !status_of(i).voter))
            return false;
    return true;
}

bool is_all_applied(void *user) {
    uint64_t count = *(uint64_t *)user;
    for (unsigned i = 0; i < members; i++)
        if (nodes[i].consensus != NULL && nodes[i].count < count)
            return false;
    return true;
}

/* A command without an answer may be in the log, too, and each member applies it at its own time. */
static bool have_applied_as_many(void *user) {
    uint64_t most = 0;
    (void)user;
    for (unsigned i = 0; i < members; i++)
        if (nodes[i].consensus != NULL && nodes[i].count > most)
            most = nodes[i].count;
    return is_all_applied(&most);
}

void states_equal(void) {
    const struct node *first = NULL;
    run_until(have_applied_as_many, NULL);
    for (unsigned i = 0; i < members; i++) {
        if (nodes[i].consensus == NULL)
            continue;
        if (first == NULL)
            first = &nodes[i];
        assert_int_equal(nodes[i].count, first->count);
        assert_int_equal(nodes[i].hash, first->hash);
        assert_string_equal(nodes[i].fatal, "");
    }
}

bool is_done(void *user) { return ((struct outcome *)user)->done; }

struct outcome propose(unsigned i, const char *command, unsigned deadline_ms) {
    struct outcome result = {0};
    consensus_propose(nodes[i].consensus, (const uint8_t *)command, strlen(command), deadline_ms, on_done, &result);
    assert_false(result.done); /* never from inside the call */
    run_until(is_done, &result);
    return result;
}

static bool is_settled(void *user) {
    unsigned voters = NODES;
    return is_led(&voters) && is_all_applied(user);
}

unsigned settle(uint64_t count) {
    run_until(is_settled, &count);
    return (unsigned)leader_of();
}

unsigned cluster_start(void) {
    for (unsigned i = 0; i < NODES; i++)
        node_start(i);
    return settle(1);
}

struct outcome commit(unsigned i, const char *command) {
    struct outcome result;
    nsec end = time_now() + DEADLINE;
    do
        result = propose(i, command, 2000);
    while (result.outcome != CONSENSUS_COMMITTED && time_now() < end);
    assert_int_equal(result.outcome, CONSENSUS_COMMITTED);
    return result;
}

/* ---- set-up ---- */

void remove_tree(const char *path) {
    char command[320];
    snprintf(command, sizeof command, "rm -rf '%s'", path);
    assert_int_equal(system(command), 0);
}

static char open_at_first[DESCRIPTORS_TEXT_MAX];

int set_up(void **state) {
    (void)state;
    signal(SIGPIPE, SIG_IGN);
    heartbeat_ms = HEARTBEAT_MS;
    snprintf(base, sizeof base, "/tmp/ttorch-record.XXXXXX");
    assert_non_null(mkdtemp(base));
    members = NODES;
    for (unsigned i = 0; i < MEMBERS; i++) {
        memset(&nodes[i], 0, sizeof nodes[i]);
        addresses[i].observer = i >= NODES;
        snprintf(addresses[i].name, sizeof addresses[i].name, "m%u", i + 1);
        snprintf(addresses[i].host, sizeof addresses[i].host, "127.0.0.1");
        addresses[i].port = free_port();
    }
    uv_loop_init(&loop); /* the first loop also opens a pipe for the whole process */
    assert_int_equal(uv_loop_close(&loop), 0);
    descriptors_list(open_at_first);
    uv_loop_init(&loop);
    uv_timer_init(&loop, &waker);
    uv_timer_start(&waker, on_wake, 10, 10);
    return 0;
}

int tear_down(void **state) {
    (void)state;
    for (unsigned i = 0; i < MEMBERS; i++)
        node_stop(i);
    uv_close((uv_handle_t *)&waker, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0); /* nothing was left open */
    remove_tree(base);
    assert_string_equal(descriptors_list((char[DESCRIPTORS_TEXT_MAX]){0}), open_at_first);
    return 0;
}

bool is_role_elsewhere(void *user) {
    int leader = leader_of();
    return leader >= 0 && leader != *(int *)user;
}

uint64_t many(unsigned i, unsigned proposals) {
    enum { BATCH = 50 };
    static struct outcome results[BATCH];
    for (unsigned at = 0; at < proposals; at += BATCH) {
        memset(results, 0, sizeof results);
        for (unsigned j = 0; j < BATCH; j++) {
            char command[64];
            snprintf(command, sizeof command, "command %u", at + j);
            consensus_propose(nodes[i].consensus, (uint8_t *)command, strlen(command), 5000, on_done, &results[j]);
        }
        for (unsigned j = 0; j < BATCH; j++)
            run_until(is_done, &results[j]);
        for (unsigned j = 0; j < BATCH; j++)
            if (results[j].outcome != CONSENSUS_COMMITTED)
                commit(i, "once more");
    }
    return nodes[i].count;
}

void run_for(nsec duration) {
    nsec end = time_now() + duration;
    while (time_now() < end)
        uv_run(&loop, UV_RUN_ONCE);
}

bool is_all_up(void *user) {
    (void)user;
    for (unsigned i = 0; i < NODES; i++)
        for (unsigned j = 0; j < NODES; j++)
            if (i != j && !nodes[i].up[j])
                return false;
    return true;
}

void in_directory_of(unsigned i, const char *script) {
    char command[600];
    at_stop[i].mark.index = 0;
    snprintf(command, sizeof command, "cd %s && %s", nodes[i].directory, script);
    assert_int_equal(system(command), 0);
}
