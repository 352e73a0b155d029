/* Members that move to another address, and hosts that take another one's place. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "orchestrator/membership.h"

/* ---- another address ---- */

/* m2's own file has a new address, and it starts with that. */
static void m2_moves_to(const char *host, uint32_t port) {
    settings.postgres_port = port;
    snprintf(settings.postgres_host, sizeof settings.postgres_host, "%s", host);
    member_starts(2);
    pgctl_looks();
}

static void test_no_address_is_told_before_it_is_reached(void **state) {
    (void)state;
    m2_moves_to("10.0.0.99", 5433);
    nothing_happens_for(10000);
    pgctl_looks();
    assert_true(did(ACTION_KEEP_SLOTS)->slots.has_moved); /* pgctl finds out who answers there */
    assert_null(proposed(Command_address_tag));           /* nobody knows whose PostgreSQL that is */
    facts.is_reached = true;
    pgctl_looks();
    const Command *command = proposed(Command_address_tag);
    assert_non_null(command);
    assert_int_equal(command->body.address.member, 2);
    assert_int_equal(command->body.address.raft_id, 102);
    assert_string_equal(command->body.address.postgres_host, "10.0.0.99");
    assert_int_equal(command->body.address.postgres_port, 5433);
    assert_string_equal(command->body.address.peer_host, "10.0.0.1");
    proposals_are_applied();
    time_passes(1000);
    assert_null(proposed(Command_address_tag)); /* it is recorded */
    memset(&settings, 0, sizeof settings);
}

/* ---- a member that was removed ---- */

/* It acts on nothing any more, until it is added again. */
static void test_who_was_removed_does_nothing(void **state) {
    (void)state;
    member_starts(3);
    standby_streams();
    assert_true(core.synced);
    replicated.topology.members_count = 2;
    replicated.topology.rules[0].standbys_count = 1;
    snapshot_comes();
    assert_true(core.removed);
    assert_false(core.synced);
    assert_int_equal(core.self, 0);
    replicated.topology.members_count = 3;
    snapshot_comes();
    assert_false(core.removed);
    assert_int_equal(core.self, 3);
}

/* ---- another host ---- */

/* The log tells a restarted daemon that it was removed and added again, one after the other. Meanwhile its PostgreSQL
 * goes on, and what it proposed under its old number is no reason to give up. */
static void test_an_old_removal_is_no_news(void **state) {
    (void)state;
    member_starts_without_quorum(3);
    replicated.topology.rules[0].standbys_count = replicated.topology.rules[0].voters_count = 1;
    replicated.topology.members[2].leaves = true;
    snapshot_comes();
    standby_streams();
    Command started = *proposed(Command_started_tag), forget = {.which_body = Command_forget_tag},
            add = {.which_body = Command_add_member_tag}, readmit = {.which_body = Command_readmit_tag};
    forget.body.forget.member = 3;
    strcpy(add.body.add_member.name, "m3");
    add.body.add_member.priority = 100;
    readmit.body.readmit = (Readmit){.member = 4, .raft_id = 103};
    assert_int_equal(command_is_applied(&forget), APPLIED);
    pgctl_looks();
    assert_int_equal(operation(), OP_NONE);
    assert_int_equal(command_is_applied(&add), APPLIED);
    assert_int_equal(command_is_applied(&readmit), APPLIED);
    assert_int_equal(core.self, 4);
    assert_int_equal(command_is_applied(&started), VOID_COMMAND);
    assert_null(did(ACTION_EXIT));
    proposals_are_lost();
    time_passes(1000);
    assert_int_equal(proposed(Command_started_tag)->body.started.member, 4);
    proposals_are_applied();
    assert_null(did(ACTION_EXIT));
    assert_true(core.synced);
}

static void another_host_becomes(uint32_t member) {
    Command command = {.which_body = Command_readmit_tag};
    command.body.readmit = (Readmit){.member = member, .old_raft_id = 100 + member, .raft_id = 200 + member};
    assert_int_equal(command_is_applied(&command), APPLIED);
}

/* What the old one said and promised was not said by its successor. */
static void test_a_successor_has_said_nothing(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    nsec asked_at = core.lease.renewed_at;
    member_streams(2);
    const Message grant = {.which_body = Message_grant_tag,
                           .body.grant = {.epoch = 3, .sent_at = asked_at, .duration_ms = 2000}};
    message_comes(2, &grant);
    assert_true(core.lease.granted_until[member_place(2)] > core.now);
    assert_int_equal(core_observation(&core, 2)->data_id, 1);
    another_host_becomes(2);
    assert_true(core.lease.granted_until[member_place(2)] == 0);
    assert_true(core.heard_at[member_place(2)] == 0);
    assert_int_equal(core_observation(&core, 2)->data_id, 0);
    assert_true(core.heard_at[member_place(1)] != 0);
}

/* ---- a witness is no member with data ---- */

static void test_added_as_the_wrong_kind(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    assert_string_equal(tells()->trouble, "");
    replicated.topology.members[1].witness = true;
    snapshot_comes();
    assert_non_null(strstr(tells()->trouble, "add it without --witness"));
    witness_coordinates();
    assert_string_equal(tells()->trouble, "");
    replicated.topology.members[3].witness = false;
    snapshot_comes();
    assert_non_null(strstr(tells()->trouble, "add it with --witness"));
}

/* ---- a member that leaves ---- */

/* It may know that the cluster was begun anew while this host was down. Once it is forgotten nobody could ask it. */
static void test_who_leaves_is_asked_first(void **state) {
    (void)state;
    member_starts(1);
    Rule *rule = &replicated.topology.rules[0];
    rule->standbys_count = rule->voters_count = 1; /* m2, and the vote of m1 */
    replicated.topology.members[2].leaves = true;
    snapshot_comes();
    member_becomes_coordinator();
    members_vote_in_raft(1);
    primary_serves();
    member_streams(2);
    assert_null(proposed(Command_forget_tag));
    member_is_heard(3);
    const Command *command = proposed(Command_forget_tag);
    assert_non_null(command);
    assert_int_equal(command->body.forget.member, 3);
}

/* ---- the commands that say who belongs to it ---- */

static void test_the_first_command(void **state) {
    Command command = {0};
    Bootstrap *bootstrap = &command.body.bootstrap;
    (void)state;
    strcpy(bootstrap->cluster_name, "shop");
    bootstrap->members_count = 2;
    bootstrap->members[0].priority = bootstrap->members[1].priority = 100;
    bootstrap->members[1].observer = true;
    membership_bootstrap(&command);
    assert_int_equal(command.version, PROTOCOL_FIRST);
    assert_int_equal(command.which_body, Command_bootstrap_tag);
    assert_int_equal(bootstrap->members[0].id, 1);
    assert_int_equal(bootstrap->members[1].id, 2);
    assert_int_equal(bootstrap->members[0].priority, 100);
    assert_int_equal(bootstrap->members[1].priority, 0);
    assert_string_equal(command.reason, "cluster shop was created with 2 members");
}

static void test_a_host_comes(void **state) {
    static const struct {
        Member member;
        const char *reason;
    } rows[] = {{{.id = 3, .name = "m3", .raft_id = 103}, "m3 rejoins with an empty Raft log, because it lost its own"},
                {{.id = 3, .name = "m3"}, "m3 joins"},
                {{.id = 5, .name = "m5", .observer = true}, "m5 joins as an observer"}};
    (void)state;
    member_starts(1);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        Command command = {0};
        membership_readmit(&core.topology, &rows[i].member, 203, &command);
        assert_int_equal(command.which_body, Command_readmit_tag);
        assert_int_equal(command.epoch, 3);
        assert_int_equal(command.body.readmit.member, rows[i].member.id);
        assert_int_equal(command.body.readmit.old_raft_id, rows[i].member.raft_id);
        assert_int_equal(command.body.readmit.raft_id, 203);
        assert_string_equal(command.reason, rows[i].reason);
    }
}

static void test_one_goes_on_alone(void **state) {
    Command command = {0};
    (void)state;
    member_starts(2);
    membership_recover(&core.topology, (DataId){2, 1}, 78, &command);
    assert_int_equal(command.which_body, Command_recover_tag);
    assert_int_equal(command.body.recover.old_cluster_id, core.topology.cluster_id);
    assert_int_equal(command.body.recover.cluster_id, 78);
    assert_int_equal(command.body.recover.survivor.member, 2);
    assert_string_equal(
        command.reason,
        "m2 continues without the others at an operator's request; data that only the others had is lost");
}

/* `ttorch recover` refuses while somebody with more WAL is heard. */
static void test_who_is_ahead(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    assert_false(membership_is_ahead(&core, 3, (Position){0}));
    member_answers(3, (Position){4, 6000});
    assert_false(membership_is_ahead(&core, 3, (Position){0}));
    member_answers(3, (Position){4, 6001});
    assert_true(membership_is_ahead(&core, 3, (Position){0}));
    assert_false(membership_is_ahead(&core, 1, (Position){0}));
    assert_true(membership_is_ahead(&core, 3, (Position){4, 6000}));
    assert_false(membership_is_ahead(&core, 3, (Position){4, 6001}));
    member_falls_silent(3);
    time_passes(4000);
    assert_false(membership_is_ahead(&core, 3, (Position){0}));
}

/* ---- votes ---- */

static void members_have_applied_all(void) {
    for (uint32_t id = 1; id <= WORLD_MEMBERS; id++) {
        says[id].applied_index = replicated.topology.index;
        if (id != core.self && core_has_heard(&core, id, HEARD_AGE))
            member_is_heard(id);
    }
}

/* Who takes part in Raft, as libraft tells m4, its leader; a minus says that it has no vote. */
static const struct action *change_of(const int servers[6]) {
    struct raft_members raft = {0};
    members_have_applied_all();
    for (unsigned i = 0; servers[i] != 0; i++)
        raft.list[raft.count++] = (struct raft_member){.raft_id = (uint64_t)abs(servers[i]), .votes = servers[i] > 0};
    raft_tells(&raft);
    return did(ACTION_CHANGE_RAFT);
}

static void m3_has_no_vote(void) {
    Rule *rule = &replicated.topology.rules[0];
    rule->voters[2] = 104;
    rule->voters_count = 3;
}
static void m3_leaves(void) {
    m3_has_no_vote();
    replicated.topology.rules[0].standbys_count = 1;
    replicated.topology.members[2].leaves = true;
}
static void m4_has_no_vote(void) { replicated.topology.rules[0].voters_count = 3; }

/* One change after the other leads from what Raft has to what the rule names. */
static void test_votes(void **state) {
    static const struct {
        const char *what;
        void (*happens)(void);
        int servers[6];
        int change; /* -1 = none */
        uint64_t raft_id;
        const char *name;
    } rows[] = {
        {"all is as it should be", NULL, {101, 102, 103, 104}, -1, 0, ""},
        {"m3 is not there", NULL, {101, 102, 104}, RAFT_ADD, 103, "m3"},
        {"m3 has no vote yet", NULL, {101, 102, -103, 104}, RAFT_VOTE, 103, "m3"},
        {"m3 came back under another number", NULL, {101, 102, 103, 104, 99}, RAFT_REMOVE, 99, ""},
        {"m3 has a vote too many", m3_has_no_vote, {101, 102, 103, 104}, RAFT_UNVOTE, 103, "m3"},
        {"m3 is to go", m3_leaves, {101, 102, 103, 104}, RAFT_REMOVE, 103, "m3"},
        {"m3 has gone", m3_leaves, {101, 102, 104}, -1, 0, ""},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        primary_is_heard();
        member_streams(2);
        member_streams(3);
        if (rows[i].happens != NULL)
            rows[i].happens();
        snapshot_comes();
        const struct action *change = change_of(rows[i].servers);
        if ((change != NULL ? (int)change->raft.change : -1) != rows[i].change)
            fail_msg("%s: %d", rows[i].what, change != NULL ? (int)change->raft.change : -1);
        if (change == NULL)
            continue;
        assert_int_equal(change->raft.raft_id, rows[i].raft_id);
        assert_string_equal(change->raft.name, rows[i].name);
        timer_fires();
        assert_null(did(ACTION_CHANGE_RAFT)); /* it is under way */
        nothing_happens_for(500);
        timer_fires();
        assert_non_null(did(ACTION_CHANGE_RAFT)); /* it may have got lost */
    }
}

/* Raft's leader does not take its own vote away: the next one does it. */
static void test_the_leader_goes(void **state) {
    (void)state;
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    m4_has_no_vote();
    snapshot_comes();
    time_passes(1000); /* m3 is not heard */
    assert_null(change_of((const int[6]){101, 102, 103, 104}));
    assert_non_null(did(ACTION_TRANSFER));
}

/* m2 and m3 shall vote no more. m3 may have been lost: if m2 went first, m3's vote would count, and nobody would give
 * it. */
static void test_who_was_heard_last_loses_its_vote_last(void **state) {
    (void)state;
    witness_coordinates();
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    Rule *rule = &replicated.topology.rules[0];
    rule->voters[0] = 101;
    rule->voters[1] = 104;
    rule->voters_count = 2;
    snapshot_comes();
    members_have_applied_all();
    member_falls_silent(3);
    time_passes(300);
    members_vote_in_raft(4);
    const struct action *change = did(ACTION_CHANGE_RAFT);
    assert_non_null(change);
    assert_int_equal(change->raft.change, RAFT_UNVOTE);
    assert_int_equal(change->raft.raft_id, 103);
}

/* m2 and m3 shall vote no more. m2 was lost before that was decided, and its last report arrives late. */
static void test_a_late_report_proves_no_voter_alive(void **state) {
    (void)state;
    member_starts(1);
    member_becomes_coordinator();
    says[2].applied_index = replicated.topology.index;
    replicated.topology.index++;
    replicated.topology.rules[0].voters_count = 1;
    replicated.topology.rules[0].generation = ++replicated.topology.generation;
    snapshot_comes();
    says[3].applied_index = replicated.topology.index;
    member_is_heard(3);
    member_falls_silent(3);
    time_passes(100);
    member_is_heard(2);
    members_vote_in_raft(3);
    const struct action *change = did(ACTION_CHANGE_RAFT);
    assert_non_null(change);
    assert_int_equal(change->raft.raft_id, 102);
}

/* m2 was heard last, and is lost. A new leader finds out before it takes anybody's vote. */
static void test_a_new_leader_listens_first(void **state) {
    (void)state;
    for (unsigned listens = 0; listens < 2; listens++) {
        member_starts(1);
        members_have_applied_all();
        replicated.topology.rules[0].voters_count = 1;
        snapshot_comes();
        member_is_heard(3);
        member_is_heard(2);
        member_falls_silent(2);
        member_falls_silent(3);
        time_passes(100);
        member_becomes_coordinator();
        if (listens)
            member_is_heard(3);
        if (listens)
            member_is_heard(2);
        members_vote_in_raft(3);
        assert_int_equal(did(ACTION_CHANGE_RAFT) != NULL, listens);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_address_is_told_before_it_is_reached),
        cmocka_unit_test(test_who_was_removed_does_nothing),
        cmocka_unit_test(test_an_old_removal_is_no_news),
        cmocka_unit_test(test_a_successor_has_said_nothing),
        cmocka_unit_test(test_added_as_the_wrong_kind),
        cmocka_unit_test(test_who_leaves_is_asked_first),
        cmocka_unit_test(test_the_first_command),
        cmocka_unit_test(test_a_host_comes),
        cmocka_unit_test(test_one_goes_on_alone),
        cmocka_unit_test(test_who_is_ahead),
        cmocka_unit_test(test_votes),
        cmocka_unit_test(test_the_leader_goes),
        cmocka_unit_test(test_who_was_heard_last_loses_its_vote_last),
        cmocka_unit_test(test_a_late_report_proves_no_voter_alive),
        cmocka_unit_test(test_a_new_leader_listens_first),
    };
    return run_twice(tests);
}
