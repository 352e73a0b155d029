/* Elections on slow disks: the loop never waits for a disk, and no message is ahead of it. */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "raft/internal.h"
#include "tests/unit/consensus_world.h"

static struct raft_io real_disk;
static struct engine_hooks real_hooks, checking_hooks;
static pthread_t loop_thread;
static unsigned delays_ms[NODES];
static const struct raft_io *disks[NODES];
static atomic_uint writes_on_loop;
static unsigned votes_sent;

static void be_slow(const struct raft_io *io) {
    writes_on_loop += pthread_equal(pthread_self(), loop_thread) != 0;
    for (unsigned i = 0; i < NODES; i++)
        if (disks[i] == io)
            usleep(1000 * delays_ms[i]);
}

static int set_term(struct raft_io *io, raft_term term) {
    be_slow(io);
    return real_disk.set_term(io, term);
}

static int set_vote(struct raft_io *io, raft_id id) {
    be_slow(io);
    return real_disk.set_vote(io, id);
}

static struct hard_state read_disk(const struct consensus *consensus) {
    struct hard_state stored;
    struct error error;
    assert_int_equal(hard_state_read(&stored, consensus->directory, &error), OK);
    return stored;
}

static void check_vote(const struct consensus *consensus, raft_term term, raft_id vote) {
    assert_int_equal(read_disk(consensus).term, term);
    assert_int_equal(read_disk(consensus).vote, vote);
    votes_sent++;
}

/* After a crash, a member that has forgotten its vote could vote twice in one term. */
static bool send_checked(struct consensus *consensus, const struct raft_message *message) {
    const struct raft_request_vote_result *answer = &message->request_vote_result;
    if (message->type == RAFT_REQUEST_VOTE && !message->request_vote.pre_vote)
        check_vote(consensus, message->request_vote.term, consensus->identity.raft_id);
    if (message->type == RAFT_REQUEST_VOTE_RESULT && answer->vote_granted && !answer->pre_vote)
        check_vote(consensus, answer->term, message->server_id);
    return real_hooks.send(consensus, message);
}

static int append_checked(struct raft_io *io, struct raft_io_append *request, const struct raft_entry entries[],
                          unsigned count, raft_io_append_cb done) {
    assert_true(consensus_of_io(io)->storage.hard_state.term >= entries[count - 1].term);
    return real_disk.append(io, request, entries, count, done);
}

static bool are_disks_idle(void *user) {
    (void)user;
    for (unsigned i = 0; i < NODES; i++)
        if (disk_queue_busy_since(&nodes[i].consensus->storage.queue) != 0)
            return false;
    return leader_of() >= 0;
}

/* Returns the leader. The delays are those of the two members after it. */
static unsigned start_with_delays(unsigned first_ms, unsigned second_ms) {
    cluster_start();
    run_until(are_disks_idle, NULL);
    unsigned leader = (unsigned)leader_of();
    loop_thread = pthread_self();
    writes_on_loop = votes_sent = 0;
    real_disk = nodes[0].consensus->storage.uv;
    checking_hooks = real_hooks = *nodes[0].consensus->engine.hooks;
    checking_hooks.send = send_checked;
    for (unsigned i = 0; i < NODES; i++) {
        struct consensus *consensus = nodes[i].consensus;
        delays_ms[i] = i == leader ? 0 : i == (leader + 1) % NODES ? first_ms : second_ms;
        disks[i] = &consensus->engine.io;
        consensus->storage.uv.set_term = set_term;
        consensus->storage.uv.set_vote = set_vote;
        consensus->storage.uv.append = append_checked;
        consensus->engine.hooks = &checking_hooks;
    }
    return leader;
}

static bool has_leader(void *user) {
    (void)user;
    return leader_of() >= 0;
}

static void elect_with_delays(unsigned first_ms, unsigned second_ms) {
    unsigned leader = start_with_delays(first_ms, second_ms);
    node_stop(leader);
    assert_true(run_until_deadline(has_leader, NULL, 4 * DEADLINE));
    commit((leader + 1) % NODES, "more");
    assert_true(votes_sent >= 2);
    assert_int_equal(writes_on_loop, 0);
}

static void test_each_write_takes_longer_than_the_election_timeout(void **state) {
    (void)state;
    elect_with_delays(400, 400);
}

static void test_only_one_disk_is_slow(void **state) {
    (void)state;
    elect_with_delays(0, 400);
}

static bool is_voting(void *user) {
    if (leader_of() >= 0)
        consensus_transfer(nodes[leader_of()].consensus, addresses[(*(unsigned *)user + 2) % NODES].name);
    return disk_queue_voting_since(&nodes[*(unsigned *)user].consensus->storage.queue) != 0;
}

/* The other two elect a leader, whose entries arrive while the slow member still writes its term. */
static void test_a_member_stops_while_it_writes(void **state) {
    (void)state;
    unsigned leader = start_with_delays(0, 400), slow = (leader + 2) % NODES;
    run_until(is_voting, &slow);
    commit(leader, "more");
    node_stop(slow);
    node_start(slow);
    assert_false(status_of(slow).lost);
    settle(1);
    states_equal();
}

int main(void) {
    const struct CMUnitTest tests[] = {consensus_test(test_each_write_takes_longer_than_the_election_timeout),
                                       consensus_test(test_only_one_disk_is_slow),
                                       consensus_test(test_a_member_stops_while_it_writes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
