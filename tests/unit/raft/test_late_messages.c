/* The real raft/ with Raft messages that come late, are lost, or belong to an earlier term. */
#include "tests/unit/consensus_world.h"

#include "base/str.h"
#include "raft/internal.h"
#include "raft/transport.h"
#include "raft/wire.h"

#define HELD_MAX    256
#define MESSAGE_MAX 2048
#define ROUNDS      12
#define COMMANDS    4 /* in each round */

/* A connection keeps the order of its messages, and loses some when it breaks. */
static struct link {
    enum { LINK_PASSES, LINK_HOLDS, LINK_LOSES } state;
    unsigned count;
    struct held {
        size_t length;
        uint8_t bytes[MESSAGE_MAX];
    } held[HELD_MAX];
} links[NODES][NODES]; /* from, to */

status __real_transport_frame(struct consensus *consensus, struct member *member, const struct frame *frame,
                              struct error *error); // NOLINT
status __wrap_transport_frame(struct consensus *consensus, struct member *member, const struct frame *frame,
                              struct error *error); // NOLINT

/* No message of an honest member is a fault, and none takes a term or a commit back. */
static void deliver(unsigned from, unsigned to, const uint8_t *bytes, size_t length) {
    struct consensus *consensus = nodes[to].consensus;
    const struct raft *raft = &consensus->engine.raft;
    const struct frame frame = {.type = FRAME_RAFT, .payload = bytes, .length = length};
    uint64_t term = raft->current_term, committed = raft->commit_index;
    struct error error;
    if (__real_transport_frame(consensus, &consensus->members[from], &frame, &error) != OK)
        fail_msg("m%u has refused a message of m%u: %s", to + 1, from + 1, error.text);
    assert_true(raft->current_term >= term && raft->commit_index >= committed);
}

status __wrap_transport_frame(struct consensus *consensus, struct member *member, const struct frame *frame,
                              not_used struct error *error) { // NOLINT
    unsigned from = (unsigned)(member - consensus->members), to = 0;
    while (nodes[to].consensus != consensus)
        to++;
    struct link *link = &links[from][to];
    if (link->state == LINK_PASSES) {
        deliver(from, to, frame->payload, frame->length);
    } else if (link->state == LINK_HOLDS && link->count < HELD_MAX && frame->length <= MESSAGE_MAX) {
        link->held[link->count].length = frame->length;
        memcpy(link->held[link->count++].bytes, frame->payload, frame->length);
    }
    return OK;
}

static void release(unsigned from, unsigned to) {
    struct link *link = &links[from][to];
    link->state = LINK_PASSES;
    for (unsigned i = 0; i < link->count; i++)
        deliver(from, to, link->held[i].bytes, link->held[i].length);
    link->count = 0;
}

static void release_all(void) {
    for (unsigned i = 0; i < NODES * NODES; i++)
        release(i / NODES, i % NODES);
}

static void assert_nobody_was_blamed(void) {
    for (unsigned i = 0; i < NODES; i++) {
        assert_string_equal(nodes[i].lost, "");
        assert_string_equal(nodes[i].follows, "");
    }
}

/* ---- earlier terms ---- */

static bool has_held(void *user) { return ((struct link *)user)->count > 0; }

static bool is_led_by(void *user) { return is_led(&(unsigned){NODES}) && leader_of() == *(int *)user; }

static void lead(unsigned from, unsigned to) {
    consensus_transfer(nodes[from].consensus, addresses[to].name);
    run_until(is_led_by, &(int){(int)to});
}

/* Copies the next message on this link. */
static struct held overhear(unsigned from, unsigned to) {
    links[from][to].state = LINK_HOLDS;
    run_until(has_held, &links[from][to]);
    struct held first = links[from][to].held[0];
    release(from, to);
    return first;
}

/* A member counts as fresh while it hears its leader, or as leader its followers. Leases rest on that. */
static void test_a_message_of_an_earlier_term_proves_no_contact(void **state) {
    (void)state;
    heartbeat_ms = 5 * HEARTBEAT_MS; /* so that the leader changes only on request */
    unsigned leader = cluster_start(), other = (leader + 1) % NODES;
    const struct held heartbeat = overhear(leader, other), answer = overhear(other, leader);
    lead(leader, other);
    lead(other, leader);

    nsec *heard_at = &nodes[other].consensus->engine.leader_heard_at,
         *answered_at = &nodes[leader].consensus->members[other].answered_at;
    nsec heard_before = *heard_at, answered_before = *answered_at;
    deliver(leader, other, heartbeat.bytes, heartbeat.length);
    deliver(other, leader, answer.bytes, answer.length);
    assert_int_equal(*heard_at, heard_before);
    assert_int_equal(*answered_at, answered_before);
    commit(other, "more");
    states_equal();
    assert_nobody_was_blamed();
}

static bool has_successor(void *user) {
    unsigned former = *(unsigned *)user;
    return nodes[(former + 1) % NODES].role == CONSENSUS_LEADER || nodes[(former + 2) % NODES].role == CONSENSUS_LEADER;
}

static void test_late_entries_of_a_replaced_leader_are_not_applied(void **state) {
    struct outcome late = {0};
    (void)state;
    heartbeat_ms = 2 * HEARTBEAT_MS;
    unsigned former = cluster_start();
    for (unsigned i = 0; i < NODES; i++)
        links[former][i].state = links[i][former].state = LINK_HOLDS;
    consensus_propose(nodes[former].consensus, (const uint8_t *)"#a", 2, 100, on_done, &late);
    run_until(is_done, &late);
    assert_int_equal(late.outcome, CONSENSUS_UNKNOWN);
    run_until(has_successor, &former);
    commit((former + 1) % NODES, "instead");
    release_all();
    commit(former, "afterwards");
    states_equal();
    assert_int_equal(nodes[former].applied['a'], 0);
    assert_nobody_was_blamed();
}

/* ---- messages on which libraft would abort. A host that was reverted can send them ---- */

static void expect_dropped(unsigned from, unsigned to, const struct raft_message *message, const char *why) {
    uint8_t bytes[MESSAGE_MAX];
    const struct raft *raft = &nodes[to].consensus->engine.raft;
    raft_term term = raft->current_term;
    assert_in_range(wire_size(message), 1, sizeof bytes);
    wire_encode(message, bytes);
    deliver(from, to, bytes, wire_size(message));
    assert_int_equal(raft->current_term, term);
    assert_non_null(strstr(nodes[to].notice, why));
}

static void test_impossible_messages_leave_the_leader_in_place(void **state) {
    (void)state;
    heartbeat_ms = 5 * HEARTBEAT_MS;
    unsigned leader = cluster_start(), other = (leader + 1) % NODES;
    raft_term term = nodes[leader].consensus->engine.raft.current_term;
    struct raft_message heartbeat = {.type = RAFT_APPEND_ENTRIES, .append_entries = {.term = term}};
    struct raft_message vote = {.type = RAFT_REQUEST_VOTE_RESULT,
                                .request_vote_result = {.term = term + 2, .vote_granted = true}};
    expect_dropped(other, leader, &heartbeat, "a second leader in the same term");
    expect_dropped(other, leader, &vote, "a vote in a term without a candidate");
    assert_int_equal(leader_of(), leader);
    commit(other, "more");
    states_equal();
}

/* ---- any mixture ---- */

static unsigned draw(unsigned choices) {
    static uint32_t seed = 1;
    return ((seed = seed * 1664525 + 1013904223) >> 16) % choices;
}

static void disturb_links(void) {
    for (unsigned i = 0; i < NODES * NODES; i++) {
        unsigned choice = draw(5);
        release(i / NODES, i % NODES);
        links[i / NODES][i % NODES].state = choice == 0 ? LINK_HOLDS : choice == 1 ? LINK_LOSES : LINK_PASSES;
    }
}

static void test_outcomes_stay_true_while_messages_are_late_or_lost(void **state) {
    static struct outcome outcomes[ROUNDS * COMMANDS];
    (void)state;
    cluster_start();
    for (uint8_t number = 0; number < ROUNDS * COMMANDS;) {
        disturb_links();
        for (unsigned i = 0; i < COMMANDS; i++, number++)
            consensus_propose(nodes[draw(NODES)].consensus, (const uint8_t[]){'#', number}, 2, 600, on_done,
                              &outcomes[number]);
        for (unsigned i = 1; i <= COMMANDS; i++)
            run_until(is_done, &outcomes[number - i]);
    }
    release_all();
    commit(0, "last");
    states_equal();
    for (unsigned number = 0; number < ROUNDS * COMMANDS; number++)
        assert_in_range(nodes[0].applied[number], outcomes[number].outcome == CONSENSUS_COMMITTED,
                        outcomes[number].outcome == CONSENSUS_COMMITTED ||
                            outcomes[number].outcome == CONSENSUS_UNKNOWN);
    assert_nobody_was_blamed();
}

int main(void) {
    const struct CMUnitTest tests[] = {consensus_test(test_a_message_of_an_earlier_term_proves_no_contact),
                                       consensus_test(test_late_entries_of_a_replaced_leader_are_not_applied),
                                       consensus_test(test_impossible_messages_leave_the_leader_in_place),
                                       consensus_test(test_outcomes_stay_true_while_messages_are_late_or_lost)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
