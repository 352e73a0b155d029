/* Members that have run for long: what was refused once is tried again, what comes late changes nothing, and what has
 * happened before can happen a second time. */
#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "net/connection.h"
#include "raft/feed.h"
#include "raft/internal.h"
#include "raft/part.h"
#include "raft/propose.h"
#include "tests/unit/consensus_world.h"

/* ---- networks ---- */

static void connect_both(unsigned i, unsigned j, nsec retry_at) {
    for (unsigned end = 0; end < 2; end++) {
        struct peer *peer = peers_get(nodes[end == 0 ? i : j].peers, end == 0 ? j : i);
        peer->retry_at = retry_at;
        if (retry_at == NSEC_NEVER && peer->connection != NULL)
            connection_close(peer->connection, "the network was cut off");
    }
}

/* It goes on running, and nobody hears it. */
static void cut_off(unsigned node) {
    for (unsigned i = 0; i < members; i++)
        if (i != node)
            connect_both(node, i, NSEC_NEVER);
}

static void connect_again(unsigned node) {
    for (unsigned i = 0; i < members; i++)
        if (i != node)
            connect_both(node, i, 0);
}

/* A member is asked to be the next leader until it is: on a busy machine others may come first. */
static void hand_over_to(unsigned heir) {
    nsec end = time_now() + 2 * DEADLINE;
    for (int leader = (int)settle(0); leader != (int)heir; leader = (int)settle(0)) {
        assert_true(time_now() < end);
        consensus_transfer(nodes[leader].consensus, addresses[heir].name);
        (void)run_until_deadline(is_role_elsewhere, &leader, 2 * NSEC_PER_SEC);
    }
}

static bool has_own_snapshot(void *user) {
    char pattern[160];
    glob_t found;
    snprintf(pattern, sizeof pattern, "%s/log/snapshot-*.meta", nodes[*(unsigned *)user].directory);
    bool has = glob(pattern, 0, NULL, &found) == 0;
    if (has)
        globfree(&found);
    return has;
}

/* It has taken snapshots itself before it needs one of the leader. */
static void test_far_behind_after_a_long_time(void **state) {
    (void)state;
    unsigned leader = cluster_start(), behind = (leader + 1) % NODES;
    uint64_t count = many(leader, 650);
    run_until(is_all_applied, &count);
    run_until(has_own_snapshot, &behind);
    unsigned restored = nodes[behind].restored;
    cut_off(behind);
    count = many(leader, 2300);
    assert_true(nodes[behind].count < count);
    connect_again(behind);
    run_until(is_all_applied, &count);
    assert_true(nodes[behind].restored > restored);
    settle(count);
    states_equal();
}

/* ---- changes of who takes part ---- */

/* On a busy machine another one may lead meanwhile: then it hands over. */
static bool leads_again(unsigned node) {
    int leader = leader_of();
    if (leader >= 0 && leader != (int)node)
        consensus_transfer(nodes[leader].consensus, addresses[node].name);
    return leader == (int)node;
}

static bool is_stranger_added(void *user) {
    const struct node *leader = &nodes[*(unsigned *)user];
    if (!leads_again(*(unsigned *)user))
        return false;
    for (unsigned i = 0; i < leader->servers_count; i++)
        if (leader->servers[i].raft_id == 999)
            return true;
    consensus_change(leader->consensus, CONSENSUS_ADD, 999, "m9");
    return false;
}

static bool leads_no_more(void *user) { return nodes[*(unsigned *)user].role != CONSENSUS_LEADER; }

/* The leader is cut off while it takes somebody in. Once it leads again, it can do that. */
static void test_a_change_that_failed_is_tried_again(void **state) {
    (void)state;
    unsigned first = cluster_start();
    run_until(is_all_up, NULL);
    cut_off(first);
    consensus_change(nodes[first].consensus, CONSENSUS_ADD, 999, "m9");
    run_until(leads_no_more, &first);
    connect_again(first);
    hand_over_to(first);
    run_until(is_stranger_added, &first);
}

static bool is_refused(void *user) {
    struct consensus *leader = nodes[*(unsigned *)user].consensus;
    if (!leads_again(*(unsigned *)user))
        return false;
    consensus_change(leader, CONSENSUS_ADD, 998, addresses[0].name); /* that name has another id */
    return leader->engine.refused_since != 0;
}

static bool begins_a_change(void *user) {
    struct consensus *leader = nodes[*(unsigned *)user].consensus;
    if (!leads_again(*(unsigned *)user) || leader->engine.changing)
        return false;
    leader->engine.refused_since = 1; /* long ago */
    consensus_change(leader, CONSENSUS_ADD, 999, "m9");
    return leader->engine.changing;
}

/* Only a leader that is refused for long lets another one try. Later refusals begin that time anew. */
static void test_an_old_refusal_is_forgotten(void **state) {
    (void)state;
    unsigned leader = cluster_start();
    run_until(is_refused, &leader);
    run_until(begins_a_change, &leader);
    assert_int_equal(nodes[leader].consensus->engine.refused_since, 0);
}

/* ---- who leads ---- */

static void test_leadership_goes_to_and_fro(void **state) {
    (void)state;
    cluster_start();
    for (unsigned turn = 0; turn < 6; turn++)
        hand_over_to(turn % 2);
}

static bool is_leader(void *user) {
    unsigned heir = *(unsigned *)user;
    return nodes[heir].role == CONSENSUS_LEADER || leads_again(heir);
}

static bool somebody_sleeps(void *ret_node) {
    for (unsigned i = 0; i < NODES; i++)
        if (uv_timer_get_due_in(&nodes[i].consensus->timer) > HEARTBEAT_MS + HEARTBEAT_MS / 2) {
            *(unsigned *)ret_node = i;
            return true;
        }
    return false;
}

/* A follower sleeps until its leader is overdue. A leader that slept so long would lose its followers. */
static void test_a_new_leader_wakes_for_its_first_heartbeat(void **state) {
    (void)state;
    cluster_start();
    for (unsigned turn = 0; turn < 2; turn++) {
        unsigned heir = 0;
        run_until(somebody_sleeps, &heir);
        run_until(is_leader, &heir);
        assert_in_range(uv_timer_get_due_in(&nodes[heir].consensus->timer), 0, HEARTBEAT_MS);
    }
}

/* A command is under way, and nothing is committed for some seconds, as on a disk that hangs. False if the leader was
 * lost just then, as on a busy machine. */
static bool hands_over_when_stuck(struct consensus *consensus, struct outcome *ret_outcome) {
    nsec now = time_now();
    *ret_outcome = (struct outcome){0};
    consensus_propose(consensus, (const uint8_t *)"slow", 4, 5000, on_done, ret_outcome);
    proposals_turn(consensus, now);
    engine_tick(consensus, now);
    consensus->transfer_wanted = false;
    engine_tick(consensus, now + msec(3 * consensus->election_ms));
    bool hands_over = consensus->transfer_wanted;
    consensus->transfer_wanted = false; /* it leads on */
    return hands_over;
}

static void test_a_disk_that_hangs_twice(void **state) {
    (void)state;
    cluster_start();
    for (unsigned times = 0; times < 2; times++) {
        nsec end = time_now() + DEADLINE;
        for (bool hands_over = false; !hands_over;) {
            struct outcome outcome;
            assert_true(time_now() < end);
            hand_over_to(0);
            hands_over = hands_over_when_stuck(nodes[0].consensus, &outcome);
            run_until(is_done, &outcome);
            engine_tick(nodes[0].consensus, time_now());
        }
    }
}

/* The loop does not run, so the only other connected voter answers nothing. */
static void test_a_leader_waits_for_a_voter_that_it_needs(void **state) {
    (void)state;
    cluster_start();
    hand_over_to(0);
    cut_off(2);
    for (unsigned i = 0; i < 3; i++) {
        uv_sleep(nodes[0].consensus->election_ms + 10);
        uv_update_time(&loop);
        engine_tick(nodes[0].consensus, time_now());
    }
    assert_int_equal(nodes[0].consensus->engine.raft.state, RAFT_LEADER);
}

static bool has_stored(void *index) { return nodes[0].consensus->engine.raft.last_stored >= *(raft_index *)index; }

static void ignore_result(struct raft_apply *request, int code, void *result) {
    (void)request, (void)code, (void)result;
}

/* libraft's own checksums are right. */
static void test_a_damaged_command_is_found_before_the_start(void **state) {
    (void)state;
    struct raft_apply request = {0};
    struct raft_buffer command = {memset(raft_malloc(16), 1, 16), 16};
    cluster_start();
    hand_over_to(0);
    cut_off(0);
    assert_int_equal(raft_apply(&nodes[0].consensus->engine.raft, &request, &command, 1, ignore_result), 0);
    run_until(has_stored, &request.index);
    node_stop(0);
    node_start(0);
    assert_true(status_of(0).lost);
    assert_non_null(strstr(status_of(0).waiting, "of the log is damaged"));
}

/* ---- terms and votes ---- */

static int refuse_number(struct raft_io *io, unsigned long long number) {
    (void)io, (void)number;
    return RAFT_NOSPACE;
}

static bool fails_to_take_over(void *user) {
    unsigned heir = *(unsigned *)user;
    if (nodes[heir].fatal[0] != '\0')
        return true;
    (void)leads_again(heir);
    return false;
}

/* It could take part in no election any more, and nobody would be told why. */
static void test_a_term_or_vote_that_is_not_written_is_fatal(void **state) {
    static const char *const reasons[] = {"could not write the term", "could not write the vote"};
    (void)state;
    cluster_start();
    for (unsigned i = 0; i < 2; i++) {
        unsigned heir = (settle(0) + 1) % NODES;
        struct raft_io *disk = &nodes[heir].consensus->storage.uv;
        *(i == 0 ? &disk->set_term : &disk->set_vote) = refuse_number;
        run_until(fails_to_take_over, &heir);
        if (strstr(nodes[heir].fatal, reasons[i]) == NULL)
            fail_msg("%s", nodes[heir].fatal);
        nodes[heir].fatal[0] = '\0';
        node_stop(heir);
        node_start(heir);
    }
}

/* ---- commands ---- */

/* Its leader has only begun to lead, and sends the command back. */
static void test_a_command_that_came_too_early_is_repeated(void **state) {
    struct outcome outcome = {0};
    (void)state;
    unsigned leader = cluster_start();
    run_until(is_all_up, NULL);
    leader = settle(0);
    struct engine *engine = &nodes[leader].consensus->engine;
    engine->ready_term = 0;
    consensus_propose(nodes[(leader + 1) % NODES].consensus, (const uint8_t *)"early", 5, 14000, on_done, &outcome);
    run_for(msec(400));
    engine->ready_term = engine->barrier_term;
    run_until(is_done, &outcome);
    assert_int_not_equal(outcome.outcome, CONSENSUS_REJECTED);
}

/* ---- observers ---- */

/* The test gives the linker this function to put before the real one. */
static const struct peer *slow_reader;
size_t __real_peer_backlog(const struct peer *peer);
size_t __wrap_peer_backlog(const struct peer *peer);
size_t __wrap_peer_backlog(const struct peer *peer) {
    return peer == slow_reader ? 64 << 20 : __real_peer_backlog(peer);
}

static void observer_starts(unsigned observer) {
    uint64_t count = 1;
    members = NODES + 1;
    cluster_start();
    node_start(observer);
    run_until(is_all_applied, &count);
}

static bool voters_have(void *user) {
    uint64_t count = *(uint64_t *)user;
    return nodes[0].count >= count && nodes[1].count >= count && nodes[2].count >= count;
}

/* What did not fit into its connection is missing there, so it begins anew. */
static void test_a_slow_observer_misses_nothing(void **state) {
    (void)state;
    unsigned observer = NODES;
    observer_starts(observer);
    const struct member *from = nodes[observer].consensus->feed.from;
    assert_non_null(from);
    slow_reader = peers_get(nodes[from->index].peers, observer);
    uint64_t count = many(settle(0), 50);
    run_until(voters_have, &count);
    slow_reader = NULL;
    commit(settle(0), "the next one");
    count = nodes[settle(0)].count;
    run_until(is_all_applied, &count);
    states_equal();
}

/* Each voter was slow once, and no connection was lost. So the first one still knows the observer's old session. */
static void test_an_observer_returns_to_a_voter(void **state) {
    (void)state;
    unsigned observer = NODES;
    observer_starts(observer);
    struct consensus *consensus = nodes[observer].consensus;
    for (unsigned turn = 0; turn < 2 * NODES; turn++) {
        consensus->feed.answered_at = 1; /* long ago */
        feed_tick(consensus, time_now());
        unsigned leader = settle(0);
        commit(leader, "the next one");
        uint64_t count = nodes[leader].count;
        run_until(is_all_applied, &count);
    }
    states_equal();
}

static bool is_answered_again(void *user) {
    const struct feed *feed = &nodes[NODES].consensus->feed;
    return feed->asked_at > *(nsec *)user && feed->answered_at > feed->asked_at;
}

/* Otherwise it would leave a voter that works, and each change of voters may cost a snapshot. */
static void test_each_answer_renews_the_patience_of_an_observer(void **state) {
    (void)state;
    observer_starts(NODES);
    for (unsigned i = 0; i < 2; i++) {
        nsec since = time_now();
        run_until(is_answered_again, &since);
    }
}

static void deliver(struct consensus *consensus, unsigned from, uint32_t session, uint64_t index) {
    uint8_t payload[PART_HEADER_BYTES + 4] = "";
    struct error error = {""};
    const struct frame frame = {.type = FRAME_ENTRY, .payload = payload, .length = sizeof payload};
    part_write_header(payload, session, index);
    memcpy(payload + PART_HEADER_BYTES, "late", 4);
    assert_int_equal(feed_frame(consensus, &consensus->members[from], &frame, &error), OK);
}

/* It has turned to another voter since, and would miss what is in between. */
static void test_an_observer_takes_nothing_late(void **state) {
    (void)state;
    unsigned observer = NODES;
    observer_starts(observer);
    struct consensus *consensus = nodes[observer].consensus;
    const struct feed *feed = &consensus->feed;
    assert_non_null(feed->from);
    uint64_t count = nodes[observer].count;
    deliver(consensus, feed->from->index, feed->session - 1, feed->index + 5);
    deliver(consensus, (feed->from->index + 1) % NODES, feed->session, feed->index + 5);
    assert_int_equal(nodes[observer].count, count);
}

static bool has_snapshot(void *user) {
    char pattern[200];
    glob_t found;
    snprintf(pattern, sizeof pattern, "%s/log/snapshot-*.meta", nodes[*(unsigned *)user].directory);
    bool is_there = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return is_there && nodes[*(unsigned *)user].consensus->storage.snapshots_writing == 0;
}

/* The member applies every change of the voters, and enough commands for a snapshot, in one step. */
static void test_a_snapshot_has_the_voters_of_its_time(void **state) {
    (void)state;
    unsigned leader = cluster_start(), follower = (leader + 1) % NODES;
    uint64_t count = many(leader, 600);
    for (unsigned start = 0; start < 2; start++) {
        settle(count);
        run_until(has_snapshot, &follower);
        node_stop(follower);
        if (start == 0)
            in_directory_of(follower, "rm log/snapshot-*"); /* as if it had stopped before it wrote that */
        node_start(follower);
    }
    settle(count);
    assert_true(engine_settled(nodes[follower].consensus));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        consensus_test(test_far_behind_after_a_long_time),
        consensus_test(test_a_change_that_failed_is_tried_again),
        consensus_test(test_a_snapshot_has_the_voters_of_its_time),
        consensus_test(test_an_old_refusal_is_forgotten),
        consensus_test(test_leadership_goes_to_and_fro),
        consensus_test(test_a_new_leader_wakes_for_its_first_heartbeat),
        consensus_test(test_a_disk_that_hangs_twice),
        consensus_test(test_a_leader_waits_for_a_voter_that_it_needs),
        consensus_test(test_a_damaged_command_is_found_before_the_start),
        consensus_test(test_a_term_or_vote_that_is_not_written_is_fatal),
        consensus_test(test_a_command_that_came_too_early_is_repeated),
        consensus_test(test_a_slow_observer_misses_nothing),
        consensus_test(test_an_observer_returns_to_a_voter),
        consensus_test(test_each_answer_renews_the_patience_of_an_observer),
        consensus_test(test_an_observer_takes_nothing_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
