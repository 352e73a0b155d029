/* Members that were restored from snapshots, copies of members, and a recovery that is taken back (raft/meeting.h). */
#include "tests/unit/consensus_world.h"

#include <string.h>

#include "model/sites/histories.h"
#include "raft/hello.h"
#include "raft/meeting.h"
#include "raft/packed.h"
#include "raft/transport.h"
#include "raft/wire.h"

static void save(unsigned i) { in_directory_of(i, "cp -a . $PWD.saved"); }

static void revert(unsigned i) {
    node_stop(i);
    in_directory_of(i, "rm -r * && cp -a $PWD.saved/* .");
}

static bool is_told_to_rejoin(void *user) { return ((struct node *)user)->follows[0] != '\0'; }
static bool has_stopped(void *user) { return ((struct node *)user)->lost[0] != '\0'; }
static bool must_reopen(void *user) { return ((struct node *)user)->must_reopen; }
static bool has_diverged(void *user) { return meeting_find_diverged(((struct node *)user)->consensus) != NULL; }
static bool is_refused(void *user) { return meeting_find_refusing(((struct node *)user)->consensus) != NULL; }
static bool is_free(void *user) { return consensus_later_history(((struct node *)user)->consensus) == NULL; }

static bool is_stored_by_all(void *user) {
    (void)user;
    int leader = leader_of();
    raft_index confirmed = 0;
    for (unsigned i = 0; i < NODES && leader >= 0; i++)
        if (raft_match_index(&nodes[leader].consensus->engine.raft, status_of(i).raft_id, &confirmed) != 0 ||
            confirmed < status_of((unsigned)leader).last_stored)
            return false;
    return leader >= 0;
}

static unsigned commit_everywhere(const char *command) {
    commit(0, command);
    settle(nodes[0].count);
    run_until(is_stored_by_all, NULL);
    return (unsigned)leader_of();
}

/* ---- messages that libraft does not survive ---- */

static status deliver(unsigned from, unsigned to, const struct raft_message *message) {
    uint8_t bytes[256];
    struct error error;
    wire_encode(message, bytes);
    const struct frame frame = {.type = FRAME_RAFT, .payload = bytes, .length = wire_size(message)};
    return transport_frame(nodes[to].consensus, &nodes[to].consensus->members[from], &frame, &error);
}

static void test_entries_against_committed_ones_do_not_reach_libraft(void **state) {
    uint8_t command[16] = {[PACKED_HEADER_BYTES] = 'x'};
    (void)state;
    cluster_start();
    commit_everywhere("one");
    unsigned leader = commit_everywhere("two"), follower = (leader + 1) % NODES;
    uint64_t term = status_of(follower).term, index = nodes[follower].last_index;
    const struct {
        uint64_t before_index, before_term, entry_term;
    } rows[] = {{index, term + 1, term + 1}, {index - 1, term, term + 1}, {index - 1, term, term}};
    packed_seal(command, 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct raft_entry entry = {.term = rows[i].entry_term, .type = RAFT_COMMAND, .buf = {command, sizeof command}};
        const struct raft_message message = {.type = RAFT_APPEND_ENTRIES,
                                             .append_entries = {.term = term + 1,
                                                                .prev_log_index = rows[i].before_index,
                                                                .prev_log_term = rows[i].before_term,
                                                                .entries = &entry,
                                                                .n_entries = 1}};
        assert_int_equal(deliver(leader, follower, &message), FAILED);
    }
    commit_everywhere("three");
    states_equal();
}

/* The first rejection makes the leader probe, and the second one would move it before what was confirmed. */
static void test_a_follower_that_has_forgotten_does_not_abort_the_leader(void **state) {
    (void)state;
    cluster_start();
    unsigned leader = commit_everywhere("one");
    uint64_t index = status_of(leader).last_stored;
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES_RESULT,
        .append_entries_result = {
            .version = 2, .term = status_of(leader).term, .rejected = index + 1, .last_log_index = index}};
    assert_int_equal(deliver((leader + 1) % NODES, leader, &message), OK);
    message.append_entries_result.rejected = index;
    message.append_entries_result.last_log_index = 1;
    assert_int_equal(deliver((leader + 1) % NODES, leader, &message), OK);
    commit_everywhere("two");
}

/* ---- hosts that go back in time ---- */

static void test_a_reverted_follower_is_told_to_rejoin(void **state) {
    (void)state;
    heartbeat_ms = 5 * HEARTBEAT_MS; /* only this leader knows what was confirmed */
    cluster_start();
    unsigned reverted = commit_everywhere("before") == 2 ? 1 : 2;
    consensus_start_noted(nodes[reverted].consensus);
    save(reverted);
    commit_everywhere("after");
    revert(reverted);
    node_start(reverted);
    run_until(is_told_to_rejoin, &nodes[reverted]);
    assert_true(nodes[reverted].is_fenced);
}

/* m1 and m2 are restored, and commit something else while `later` is off. */
static void part_from(unsigned later, unsigned commands) {
    members = later + 1;
    cluster_start();
    if (later >= NODES)
        node_start(later);
    commit_everywhere("before");
    save(0);
    save(1);
    for (unsigned i = 0; i < 8; i++)
        commit_everywhere("forgotten");
    node_stop(later);
    node_stop(2);
    revert(0);
    revert(1);
    node_start(0);
    node_start(1);
    for (unsigned i = 0; i < commands; i++)
        commit(0, "instead");
}

static void assert_both_sides_hold(unsigned later) {
    struct error error;
    node_start(later);
    run_until(has_diverged, &nodes[later]);
    run_until(is_role_elsewhere, &(int){(int)later});
    struct node *leader = &nodes[leader_of()];
    run_until(has_diverged, leader);
    assert_string_equal(consensus_later_history(leader->consensus), addresses[later].name);
    assert_false(has_stopped(leader) || has_stopped(&nodes[later]) || is_told_to_rejoin(&nodes[later]));
    node_stop(later);
    assert_false(is_free(leader));
    assert_int_equal(consensus_reset(nodes[later].directory, &error), OK);
    node_start(later);
    run_until(is_free, leader);
}

/* A recovered member tells the others to stop only after it has read its log. */
static void test_a_reverted_majority_holds_while_the_later_member_recovers(void **state) {
    (void)state;
    part_from(2, 1);
    run_until(is_role_elsewhere, &(int){2});
    struct node *leader = &nodes[leader_of()];
    const struct identity *own = &leader->consensus->identity;
    const PeerIdentity recovered = {.compares = true,
                                    .cluster_id = own->cluster_id + 1,
                                    .origin = identity_origin(own),
                                    .line = own->line + 1,
                                    .verdict = CONSENSUS_UNDECIDED};
    assert_true(is_free(leader));
    assert_int_equal(
        meeting_compare(leader->consensus, &leader->consensus->members[2], &recovered, false, &(struct refusal){0}),
        OK);
    assert_false(is_free(leader));
}

static void test_a_reverted_majority_holds_beside_a_longer_log(void **state) {
    (void)state;
    part_from(2, 1);
    assert_both_sides_hold(2);
}

static void test_a_reverted_majority_holds_beside_a_shorter_log(void **state) {
    (void)state;
    part_from(2, 20);
    assert_both_sides_hold(2);
}

static void test_a_reverted_majority_holds_beside_an_observer(void **state) {
    (void)state;
    part_from(NODES, 1);
    assert_both_sides_hold(NODES);
}

static void test_the_side_with_a_primary_continues_until_an_operator_keeps_the_other(void **state) {
    struct error error;
    (void)state;
    part_from(2, 1);
    nodes[0].primary_id = nodes[1].primary_id = 1000;
    node_start(2);
    run_until(has_stopped, &nodes[2]);
    assert_int_equal(status_of(2).stop, STOP_DIVERGED);
    node_stop(2);
    assert_false(has_stopped(&nodes[0]) || has_stopped(&nodes[1]));
    assert_int_equal(consensus_recover(nodes[2].directory, RECOVERY_PLAIN, &error), OK);
    node_start(2);
    run_until(has_stopped, &nodes[0]);
    assert_true(status_of(0).has_forked);
}

static void test_a_member_that_has_stopped_tells_its_own_side(void **state) {
    (void)state;
    part_from(2, 20);
    states_equal();
    node_stop(1);
    node_start(2);
    meeting_stop(nodes[0].consensus, STOP_DIVERGED,
                 &(PeerIdentity){.cluster_id = status_of(2).cluster_id,
                                 .mark_index = status_of(2).mark.index,
                                 .mark_digest = status_of(2).mark.digest},
                 "m3 continues");
    node_stop(2);
    node_stop(0);
    node_start(0);
    node_start(1);
    run_until(has_diverged, &nodes[1]);
}

static void test_at_most_one_history_continues(void **state) {
    (void)state;
    for (unsigned i = 0; i < 8 * 8; i++) {
        const struct history_side a = {i % 2, i / 2 % 2, i / 4 % 2, 1}, b = {i / 8 % 2, i / 16 % 2, i / 32, 2};
        enum history_verdict of_a = histories_judge(&a, &b), of_b = histories_judge(&b, &a);
        assert_int_equal(of_a == HISTORY_CONTINUES, of_b == HISTORY_STOPS);
        assert_int_equal(of_a == HISTORY_HOLDS, a.line == b.line && !a.serves && !b.serves);
    }
    const struct history_side resumed = {.serves = true, .decisions = 22, .tie_breaker = 2};
    const struct history_side successor = {.serves = true, .decisions = 31, .tie_breaker = 1};
    assert_int_equal(histories_judge(&resumed, &successor), HISTORY_STOPS);
}

static void test_a_copy_that_finds_its_original_stops(void **state) {
    struct error error;
    (void)state;
    cluster_start();
    commit_everywhere("before");
    peers_call_twin(nodes[2].peers, &addresses[2]); /* its own name leads to itself */
    in_directory_of(2, "cp -a . ../m4");
    assert_int_equal(node_open_as(3, 2, &error), OK);
    peers_call_twin(nodes[3].peers, &addresses[2]);
    run_until(has_stopped, &nodes[3]);
    assert_non_null(strstr(nodes[3].lost, "at the address that the cluster knows"));
    assert_false(has_stopped(&nodes[2]));
}

/* ---- recoveries ---- */

static void test_a_recovered_copy_stops_and_the_cluster_does_not(void **state) {
    struct error error;
    (void)state;
    cluster_start();
    commit_everywhere("before");
    run_until(is_all_up, NULL);
    consensus_start_noted(nodes[0].consensus);
    in_directory_of(0, "cp -a . ../m4");
    assert_int_equal(node_open_as(3, 0, &error), OK);
    run_until(is_refused, &nodes[3]);
    node_stop(3);
    assert_int_equal(consensus_recover(nodes[3].directory, RECOVERY_PLAIN, &error), OK);
    assert_int_equal(node_open_as(3, 0, &error), OK);
    run_until(has_stopped, &nodes[3]);
    assert_int_equal(status_of(3).stop, STOP_COPY);
    assert_false(has_stopped(&nodes[1]) || has_stopped(&nodes[2]));
}

static void recover_on_m3(enum consensus_recovery kind) {
    struct error error;
    cluster_start();
    commit_everywhere("before");
    node_stop(2);
    assert_int_equal(consensus_recover(nodes[2].directory, kind, &error), OK);
    node_start(2);
}

static void test_nobody_obeys_a_removed_member(void **state) {
    PeerHello hello = {.member = "m9"};
    struct refusal refusal = {0};
    (void)state;
    recover_on_m3(RECOVERY_PLAIN);
    hello_fill(nodes[2].consensus, &nodes[2].consensus->members[0], &hello);
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), FAILED);
    assert_false(has_stopped(&nodes[0]));
}

static bool sees_independent_m3(void *user) {
    return consensus_apart(((struct node *)user)->consensus, "m3") == APART_INDEPENDENT;
}

static void test_an_independent_copy_stops_nobody(void **state) {
    (void)state;
    recover_on_m3(RECOVERY_AS_COPY);
    run_until(sees_independent_m3, &nodes[0]);
    run_until(sees_independent_m3, &nodes[1]);
    commit(0, "production");
    commit(2, "drill");
    assert_false(has_stopped(&nodes[0]) || has_stopped(&nodes[1]) || has_stopped(&nodes[2]));
}

static void test_one_member_takes_a_recovery_back_for_all(void **state) {
    struct error error;
    (void)state;
    recover_on_m3(RECOVERY_PLAIN);
    uint64_t original = status_of(0).cluster_id, recovered = status_of(2).cluster_id;
    for (unsigned i = 0; i < 2; i++) {
        run_until(has_stopped, &nodes[i]);
        node_stop(i);
    }
    assert_int_equal(consensus_recover(nodes[0].directory, RECOVERY_PLAIN, &error), OK);
    node_start(0);
    node_start(1);
    run_until(must_reopen, &nodes[1]);
    run_until(has_stopped, &nodes[2]);
    node_stop(1);
    node_start(1);
    commit(1, "again");
    assert_int_equal(status_of(1).cluster_id, original);
    assert_int_equal(status_of(1).overruled_id, recovered);
    assert_true(status_of(2).has_forked);
}

static void test_an_observer_cannot_keep_a_side(void **state) {
    struct refusal refusal = {0};
    (void)state;
    members = NODES + 1;
    cluster_start();
    struct consensus *consensus = nodes[0].consensus;
    const PeerIdentity theirs = {.cluster_id = status_of(0).cluster_id, .line = 5, .compares = true};
    assert_int_equal(meeting_compare(consensus, &consensus->members[NODES], &theirs, false, &refusal), OK);
    assert_int_equal(status_of(0).line, 0);
    assert_int_equal(meeting_compare(consensus, &consensus->members[1], &theirs, false, &refusal), OK);
    assert_int_equal(status_of(0).line, 5);
}

static void test_voters_that_reject_the_key_are_not_lost(void **state) {
    (void)state;
    cluster_start();
    node_stop(0);
    node_keys.list[0].bytes[0]++;
    node_start(0);
    node_keys.list[0].bytes[0]--;
    run_until(is_refused, &nodes[0]);
    assert_non_null(strstr(status_of(0).waiting, "answers, but does not accept this member"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        consensus_test(test_entries_against_committed_ones_do_not_reach_libraft),
        consensus_test(test_a_follower_that_has_forgotten_does_not_abort_the_leader),
        consensus_test(test_a_reverted_follower_is_told_to_rejoin),
        consensus_test(test_a_reverted_majority_holds_beside_a_longer_log),
        consensus_test(test_a_reverted_majority_holds_while_the_later_member_recovers),
        consensus_test(test_a_reverted_majority_holds_beside_a_shorter_log),
        consensus_test(test_a_reverted_majority_holds_beside_an_observer),
        consensus_test(test_the_side_with_a_primary_continues_until_an_operator_keeps_the_other),
        consensus_test(test_a_member_that_has_stopped_tells_its_own_side),
        consensus_test(test_at_most_one_history_continues),
        consensus_test(test_a_copy_that_finds_its_original_stops),
        consensus_test(test_an_observer_cannot_keep_a_side),
        consensus_test(test_a_recovered_copy_stops_and_the_cluster_does_not),
        consensus_test(test_nobody_obeys_a_removed_member),
        consensus_test(test_an_independent_copy_stops_nobody),
        consensus_test(test_one_member_takes_a_recovery_back_for_all),
        consensus_test(test_voters_that_reject_the_key_are_not_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
