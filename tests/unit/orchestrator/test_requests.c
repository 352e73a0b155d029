/* What operators ask for besides switchovers: which command it becomes, or why it does not. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <stdio.h>
#include <string.h>

#include "orchestrator/show.h"

/* Each row says which member is asked, after which story, and what comes of it. */
struct row {
    const char *what;
    uint32_t member; /* that is asked */
    void (*happens)(void);
    struct event event;
    int http_status;  /* of the answer; 0 = a command is proposed instead */
    const char *says; /* the answer, or the command's reason */
};

static void ask(const struct row *rows, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        struct event event = rows[i].event;
        member_starts(rows[i].member);
        if (rows[i].happens != NULL)
            rows[i].happens();
        event.request.serial = 9;
        strcpy(event.request.by, "anna");
        operator_asks(&event);
        const struct action *answer = did(ACTION_ANSWER);
        const char *said = answer != NULL ? answer->answer.text : NULL;
        static const pb_size_t commands[] = {Command_set_intent_tag, Command_add_member_tag, Command_leave_tag,
                                             Command_set_member_tag, Command_revoke_token_tag};
        for (unsigned j = 0; j < sizeof commands / sizeof *commands && said == NULL; j++)
            said = proposed(commands[j]) != NULL ? proposed(commands[j])->reason : NULL;
        if ((answer != NULL ? answer->answer.http_status : 0) != rows[i].http_status || said == NULL ||
            strcmp(said, rows[i].says) != 0)
            fail_msg("%s: %d %s", rows[i].what, answer != NULL ? answer->answer.http_status : 0, said);
        assert_true(answer == NULL || answer->answer.serial == 9);
    }
}
#define ASK(rows) ask(rows, sizeof(rows) / sizeof *(rows))

/* ---- members ---- */

#define ADD(...)                                                                             \
    {                                                                                        \
        .request = {.kind = REQUEST_KIND_ADD_MEMBER, .member = {.name = "m4", __VA_ARGS__} } \
    }
#define REMOVE(who)                                                 \
    {                                                               \
        .request = {.kind = REQUEST_KIND_REMOVE_MEMBER, .to = who } \
    }
#define SET(...)                                                   \
    {                                                              \
        .request = {.kind = REQUEST_KIND_SET_MEMBER, __VA_ARGS__ } \
    }

static void another_change_is_recorded(void) {
    const struct event other = SET(.member = {.name = "m3", .zone = "north"});
    operator_asks(&other);
}

/* m3 was chosen to make the first data directory. */
static void there_is_no_primary_yet(void) {
    Topology *topology = &replicated.topology;
    topology->epoch = topology->epochs_count = topology->rules_count = 0;
    topology->open = false;
    topology->primary = (DataId){0, 0};
    topology->members[0].data_id = topology->members[1].data_id = 0;
    topology->members[2].data_id = topology->newest_data_id;
    snapshot_comes();
}
static void m3_begins(void) {
    there_is_no_primary_yet();
    member_is_heard(3);
}

static void cluster_is_paused(void) {
    replicated.topology.pause = (Pause){.number = 9, .duration_s = 600};
    snapshot_comes();
}

static void test_members(void **state) {
    static const struct row rows[] = {
        {"a member", 2, NULL, ADD(.priority = 100), 0, "anna added m4, with data"},
        {"a witness", 2, NULL, ADD(.witness = true), 0, "anna added m4, a witness"},
        {"an observer", 2, NULL, ADD(.observer = true), 0, "anna added m4, an observer"},
        {"one goes", 2, NULL, REMOVE("m3"), 0, "anna removes m3"},
        {"one change after the other", 2, another_change_is_recorded, REMOVE("m3"), 429,
         "this member is busy with another request; try again"},
        {"who makes the first data", 2, m3_begins, REMOVE("m3"), 409,
         "m3 prepares the first data directory of the cluster; run \"ttorch status --wait\" first"},
        {"who was to make it", 2, there_is_no_primary_yet, REMOVE("m3"), 0, "anna removes m3"},
        {"during a pause", 2, cluster_is_paused, REMOVE("m3"), 409,
         "the cluster is paused; run \"ttorch resume\" first"},
        {"nobody goes", 2, NULL, REMOVE("m7"), 404, "member \"m7\" does not exist"},
        {"nobody changes", 2, NULL, SET(.member = {.name = "m7"}), 404, "member \"m7\" does not exist"},
        {"another priority", 2, NULL, SET(.has_priority = true, .member = {.name = "m3", .priority = 7}), 0,
         "anna set m3: priority 7"},
        {"another zone", 2, NULL, SET(.member = {.name = "m3", .zone = "north"}), 0,
         "anna set m3: priority 100, zone north"},
    };
    (void)state;
    ASK(rows);
}

/* A new host may come for an hour; asked once more, for another one. */
static void test_an_invitation_ends(void **state) {
    const struct event event = ADD(.priority = 50);
    (void)state;
    member_starts(2);
    operator_asks(&event);
    const AddMember *add = &proposed(Command_add_member_tag)->body.add_member;
    assert_int_equal(add->priority, 50);
    assert_int_equal(add->invited_until_ms, core.wall_ms + 3600000);
}

/* What is not named stays. */
static void test_one_thing_is_changed(void **state) {
    const struct event priority = SET(.has_priority = true, .member = {.name = "m3"}),
                       zone = SET(.member = {.name = "m3", .zone = "south"});
    (void)state;
    member_starts(2);
    strcpy(replicated.topology.members[2].zone, "north");
    snapshot_comes();
    operator_asks(&priority);
    const SetMember *set = &proposed(Command_set_member_tag)->body.set_member;
    assert_int_equal(set->member, 3);
    assert_int_equal(set->priority, 0);
    assert_string_equal(set->zone, "north");
    proposals_are_applied();
    operator_asks(&zone);
    assert_int_equal(set->priority, 0);
    assert_string_equal(set->zone, "south");
}

/* ---- a switchover ---- */

static void it_has_heard_nobody(void) { member_starts_without_quorum(2); }
static void all_stream(void) {
    primary_is_heard();
    standby_streams();
    member_streams(2);
    member_streams(3);
}
static void m3_is_preferred(void) {
    replicated.topology.members[2].priority = 101;
    snapshot_comes();
    all_stream();
}
static void m3_may_not(void) {
    replicated.topology.members[2].priority = 0;
    snapshot_comes();
    all_stream();
}
static void only_m3_streams(void) {
    primary_is_heard();
    member_streams(3);
}
static void m3_is_behind(void) {
    says[1].position.lsn = 6000 + (17 << 20);
    all_stream();
    says[1].position.lsn = 6000 + (17 << 20);
    member_is_heard(1);
}
static void m3_told_that_before_the_failover(void) { /* m1 sees it already */
    all_stream();
    says[3].attached_epoch = 2;
    member_is_heard(3);
}
static void there_are_observers(void) {
    observers_join();
    all_stream();
}
static void there_is_a_witness(void) {
    replicated.topology.members[2].witness = true;
    snapshot_comes();
    only_m3_streams();
}
static void one_is_under_way(void) {
    all_stream();
    replicated.topology.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 3, .epoch = 3};
    snapshot_comes();
}

static void the_only_standby_is_full(void) {
    only_m3_streams();
    says[3].room = ROOM_NONE;
    member_is_heard(3);
}

static void m3_lacks_unarchived_wal(void) {
    all_stream();
    says[3].lacks_unarchived = true;
    member_is_heard(3);
}

#define SWITCHOVER(who)                                          \
    {                                                            \
        .request = {.kind = REQUEST_KIND_SWITCHOVER, .to = who } \
    }

static void test_switchover(void **state) {
    static const struct row rows[] = {
        {"to the first one", 2, all_stream, SWITCHOVER(""), 0, "anna asked to switch from m1 to m2"},
        {"to the preferred one", 2, m3_is_preferred, SWITCHOVER(""), 0, "anna asked to switch from m1 to m3"},
        {"to the one that streams", 2, only_m3_streams, SWITCHOVER(""), 0, "anna asked to switch from m1 to m3"},
        {"to a named one", 2, all_stream, SWITCHOVER("m3"), 0, "anna asked to switch from m1 to m3"},
        {"with a gap in the archive", 2, m3_lacks_unarchived_wal, SWITCHOVER("m3"), 409,
         "m3 lacks WAL that is not archived yet, so the archive would get a gap"},
        {"this member does not know", 2, it_has_heard_nobody, SWITCHOVER(""), 409,
         "there is no primary that accepts writes at the moment; see \"ttorch status\""},
        {"during a failover", 2, epoch_is_sealed, SWITCHOVER(""), 409,
         "there is no primary that accepts writes at the moment; see \"ttorch status\""},
        {"during another one", 2, one_is_under_way, SWITCHOVER("m2"), 409,
         "a switchover from m1 is already in progress"},
        {"nobody streams", 2, primary_is_heard, SWITCHOVER(""), 409, "no eligible standby streams from m1"},
        {"nobody can take over", 2, the_only_standby_is_full, SWITCHOVER(""), 409,
         "no standby can become primary: m3: its disk is full"},
        {"to nobody", 2, all_stream, SWITCHOVER("m7"), 404, "member \"m7\" does not exist"},
        {"to the primary", 2, all_stream, SWITCHOVER("m1"), 409, "m1 is already the primary"},
        {"to one that may not", 2, m3_may_not, SWITCHOVER("m3"), 409, "m3 cannot become primary (priority 0)"},
        {"to a witness", 2, there_is_a_witness, SWITCHOVER("m3"), 409, "m3 cannot become primary (it is a witness)"},
        {"to an observer", 2, there_are_observers, SWITCHOVER("m4"), 409,
         "m4 cannot become primary (it is an observer)"},
        {"to one that is not there", 2, primary_is_heard, SWITCHOVER("m3"), 409, "m3 does not stream from m1"},
        {"to one that followed another primary when it was last heard", 2, m3_told_that_before_the_failover,
         SWITCHOVER("m3"), 409, "m3 does not stream from m1"},
        {"to one that has yet to catch up", 2, m3_is_behind, SWITCHOVER("m3"), 409, "m3 is too far behind m1"},
    };
    (void)state;
    ASK(rows);
}

/* ---- a release ---- */

static void m2_is_released(void) {
    replicated.topology.intent = (Intent){.kind = INTENT_RELEASE, .from = 1, .epoch = 3};
    snapshot_comes();
}

static void test_release(void **state) {
    static const struct event release = {.request = {.kind = REQUEST_KIND_RELEASE}};
    const struct row rows[] = {
        {"on the primary's host", 1, primary_serves, release, 0,
         "anna released the cluster: each PostgreSQL keeps running without ttorch"},
        {"on another one", 2, primary_is_heard, release, 409, "m1 is the primary; run \"ttorch release\" there first"},
        {"once it is recorded", 2, m2_is_released, release, 202, "the cluster is already released"},
        {"during a failover", 2, epoch_is_sealed, release, 409,
         "there is no primary that accepts writes, or a switchover is in progress; see \"ttorch status\""},
    };
    (void)state;
    ASK(rows);
}

/* ---- a failover that loses something ---- */

/* m1 is gone, and m3 has lost its data. m1 was heard to have written up to there. */
static void only_m2_is_left(Position position, uint64_t written) {
    witness_coordinates();
    epoch_is_sealed();
    member_answers(2, position);
    says[2].heard_epoch = written != 0 ? 3 : 0;
    says[2].heard_lsn = written;
    member_is_heard(2);
    says[3].released_seal = core.topology.seal_index;
    member_is_heard(3);
}
static void a_loss_is_known(void) { only_m2_is_left((Position){4, 6000}, 6000 + (5 << 20)); }
static void a_loss_is_unknown(void) { only_m2_is_left((Position){4, 6000}, 0); }
static void m1_was_lost_in_a_pause(void) {
    a_loss_is_known();
    replicated.topology.pause_ended_ms = 1000;
    snapshot_comes();
}
static void m2_missed_the_last_epoch(void) { only_m2_is_left((Position){3, 4900}, 7000); }
static void m2_went_another_way(void) { only_m2_is_left((Position){3, 5600}, 7000); }
static void m3_answers_too(void) {
    a_loss_is_unknown();
    member_answers(3, (Position){4, 5900});
}

#define FAILOVER(...)                                            \
    {                                                            \
        .request = {.kind = REQUEST_KIND_FAILOVER, __VA_ARGS__ } \
    }

static void test_failover(void **state) {
    static const struct row rows[] = {
        {"this member does not know", 2, it_has_heard_nobody, FAILOVER(.to = "m2"), 409,
         "this member has no contact with the majority; see \"ttorch status\""},
        {"the primary is well", 2, primary_is_heard, FAILOVER(.to = "m2"), 409,
         "m1 is the primary of epoch 3; to change it without loss, use \"ttorch switchover\""},
        {"to nobody", 2, a_loss_is_known, FAILOVER(.to = "m7"), 404, "\"m7\" is not a voting member with data"},
        {"to a witness", 2, a_loss_is_known, FAILOVER(.to = "m4"), 404, "\"m4\" is not a voting member with data"},
        {"it comes by itself", 2, m3_answers_too, FAILOVER(.to = "m2"), 409,
         "m2 is becoming the primary automatically, without loss"},
        {"too little is accepted", 2, a_loss_is_known, FAILOVER(.accept_loss_bytes = (5 << 20) - 1), 409,
         "failover to m2 would lose 5.0 MB of WAL (5242880 bytes), which is more than you accepted"},
        {"it did not follow m1", 2, m2_missed_the_last_epoch, FAILOVER(.accept_loss_bytes = 0), 409,
         "failover to m2 would lose 2.1 kB of WAL (2100 bytes), which is more than you accepted"},
        {"it has WAL of its own", 2, m2_went_another_way, FAILOVER(.accept_loss_bytes = 0), 409,
         "failover to m2 would lose 2.0 kB of WAL (2000 bytes), which is more than you accepted"},
        {"enough is accepted", 2, a_loss_is_known, FAILOVER(.accept_loss_bytes = 5 << 20), 0,
         "anna accepted the loss of 5.0 MB of WAL"},
        {"a size is accepted, and nobody knows it", 2, a_loss_is_unknown, FAILOVER(.to = "m2", .accept_loss_bytes = 99),
         409, "the loss with m2 is unknown; to accept it, use --accept-loss=unknown"},
        {"what was heard before a pause is no bound", 2, m1_was_lost_in_a_pause,
         FAILOVER(.to = "m2", .accept_loss_bytes = 1 << 30), 409,
         "the loss with m2 is unknown; to accept it, use --accept-loss=unknown"},
        {"anything is accepted", 2, a_loss_is_unknown, FAILOVER(.to = "m2", .accept_unknown_loss = true), 0,
         "anna accepted the loss of an unknown amount of WAL, and chose m2"},
    };
    (void)state;
    ASK(rows);
}

/* `ttorch failover` shows it before it asks. */
static void test_what_a_failover_would_lose(void **state) {
    struct view view;
    (void)state;
    member_starts(2);
    core_show(&core, core.now, &view);
    assert_null(view.failover);
    a_loss_is_known();
    core_show(&core, core.now, &view);
    assert_int_equal(view.failover->to, 2);
    assert_int_equal(view.failover->losses_count, 1);
    assert_int_equal(view.failover->losses[0].member, 2);
    assert_int_equal(view.failover->losses[0].bytes, 5 << 20);
    assert_false(view.failover->losses[0].unknown);
    assert_int_equal(core.topology.intent.kind, INTENT_NONE); /* nobody has accepted that */
    a_loss_is_unknown();
    core_show(&core, core.now, &view);
    assert_true(view.failover->losses[0].unknown);
    witness_coordinates();
    epoch_is_sealed();
    core_show(&core, core.now, &view);
    assert_int_equal(view.failover->to, 0);
    assert_int_equal(view.failover->losses_count, 0);
    assert_string_equal(
        view.failover->why,
        "waiting for a majority to confirm that the old primary has stopped writing (1 of 4 voting members)");
}

/* ---- tokens ---- */

static void test_tokens(void **state) {
    struct event add = {.request = {.kind = REQUEST_KIND_ADD_TOKEN, .expires_s = 60}},
                 revoke = {.request = {.kind = REQUEST_KIND_REVOKE_TOKEN}};
    (void)state;
    member_starts(2);
    add.request.token = (Token){.name = "deploy", .right = RIGHT_OPERATE, .hash = {1, 2, 3}};
    operator_asks(&add);
    const Command *command = proposed(Command_add_token_tag);
    assert_int_equal(command->body.add_token.token.expires_ms, core.wall_ms + 60000);
    assert_string_equal(command->reason, "an operator added the token deploy (operate)");
    proposals_are_applied();
    revoke.request.token = (Token){.name = "deploy"};
    operator_asks(&revoke);
    command = proposed(Command_revoke_token_tag);
    assert_string_equal(command->body.revoke_token.name, "deploy");
    assert_string_equal(command->reason, "an operator revoked the token deploy");
}

/* ---- the answer ---- */

/* It comes once the command is recorded, and not with one that somebody else asked for. */
static void test_it_is_answered_when_recorded(void **state) {
    static const struct {
        struct event event;
        pb_size_t command;
    } rows[] = {
        {ADD(.priority = 100), Command_add_member_tag},
        {REMOVE("m3"), Command_leave_tag},
        {SET(.member = {.name = "m3", .zone = "north"}), Command_set_member_tag},
        {{.request = {.kind = REQUEST_KIND_ADD_TOKEN, .token = {.name = "a", .right = RIGHT_READ, .hash = {7}}}},
         Command_add_token_tag},
        {{.request = {.kind = REQUEST_KIND_REVOKE_TOKEN, .token = {.name = "old"}}}, Command_revoke_token_tag},
        {{.request = {.kind = REQUEST_KIND_SWITCHOVER, .to = "m3"}}, Command_set_intent_tag}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct event event = rows[i].event;
        member_starts(2);
        replicated.topology.tokens_count = 1;
        replicated.topology.tokens[0] = (Token){.name = "old", .right = RIGHT_READ, .hash = {8}};
        snapshot_comes();
        primary_is_heard();
        member_streams(3);
        event.request.serial = 9;
        operator_asks(&event);
        assert_null(did(ACTION_ANSWER));
        assert_non_null(proposed(rows[i].command));
        const Command ours = *proposed(rows[i].command);
        Command other = ours;
        switch (rows[i].command) {
        case Command_add_member_tag:
            strcpy(other.body.add_member.name, "m5");
            break;
        case Command_leave_tag:
            other.body.leave.member = 2;
            break;
        case Command_set_member_tag:
            other.body.set_member.member = 2;
            break;
        case Command_add_token_tag:
            other.body.add_token.token.hash[0]++;
            strcpy(other.body.add_token.token.name, "b");
            break;
        case Command_revoke_token_tag:
            strcpy(other.body.revoke_token.name, "b");
            break;
        default:
            other.body.set_intent.intent.to = 2;
            other.epoch = 2; /* void: one switchover at a time */
        }
        (void)command_is_applied(&other);
        assert_null(did(ACTION_ANSWER));
        assert_int_equal(command_is_applied(&ours), APPLIED);
        const struct action *answer = did(ACTION_ANSWER);
        assert_non_null(answer);
        assert_int_equal(answer->answer.http_status, 202);
        assert_int_equal(answer->answer.serial, 9);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members),
        cmocka_unit_test(test_an_invitation_ends),
        cmocka_unit_test(test_one_thing_is_changed),
        cmocka_unit_test(test_switchover),
        cmocka_unit_test(test_release),
        cmocka_unit_test(test_failover),
        cmocka_unit_test(test_what_a_failover_would_lose),
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_it_is_answered_when_recorded),
    };
    return run_twice(tests);
}
