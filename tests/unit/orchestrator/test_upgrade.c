/* The steps of a major upgrade in the replicated state, and what members do about them (model/upgrade/upgrade.h). */
#include <string.h>

#include "model/codec.h"
#include "model/upgrade/upgrade.h"
#include "tests/unit/core_world.h"

#define NEW_SYSTEM 88

static const Upgrade *const upgrade = &replicated.history.upgrade;
static const Topology *const topology = &replicated.topology;

static void use_protocol_3(void) {
    replicated.version = replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    snapshot_comes();
}

static void cluster_starts(uint32_t member) {
    member_starts(member);
    use_protocol_3();
}

/* ---- commands, as they would be decided now ---- */

static Command step(UpgradeStep which) {
    Command command = {
        .version = PROTOCOL_OF_GRANTS, .epoch = topology->epoch, .which_body = Command_change_upgrade_tag};
    command.body.change_upgrade = (ChangeUpgrade){.step = which,
                                                  .turn = upgrade->turn,
                                                  .number = upgrade->number,
                                                  .is_switched = upgrade->is_switched,
                                                  .request = {.within_ms = UPGRADE_WITHIN_MS},
                                                  .from_major = 15,
                                                  .to_major = 17,
                                                  .port = 5532};
    return command;
}

static Command step_for_request(UpgradeStep which) {
    Command command = step(which);
    command.body.change_upgrade.request = upgrade->request;
    return command;
}

static Command lossy_request(void) {
    Command command = step(UPGRADE_ASKS);
    command.body.change_upgrade.request.accepts_loss = true;
    return command;
}

/* m2 is a holder, unless the upgrade is in place. */
static Command exchange(void) {
    Command command = {.version = PROTOCOL_OF_GRANTS, .epoch = topology->epoch, .which_body = Command_exchange_tag};
    command.body.exchange = (Exchange){.turn = upgrade->turn,
                                       .seal_index = topology->seal_index,
                                       .system_identifier = NEW_SYSTEM,
                                       .end = {1, 9000},
                                       .holders_count = !upgrade->in_place,
                                       .holders = {2}};
    return command;
}

static void apply(Command command) { assert_int_equal(command_is_applied(&command), APPLIED); }

/* A void command changes nothing. */
static void assert_void(Command command, const char *words) {
    static Snapshot after;
    struct error why = {""};
    after = replicated;
    assert_int_equal(topology_apply(&after.topology, &after.history, topology->index + 1, &command, &why),
                     VOID_COMMAND);
    if (strstr(why.text, words) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", why.text, words);
    after.topology.index = topology->index;
    assert_memory_equal(&after.topology, topology, sizeof *topology);
    assert_memory_equal(&after.history.upgrade, upgrade, sizeof *upgrade);
}

/* ---- sentences ---- */

static void side_follows(bool in_place) {
    Command begin = step(UPGRADE_BEGINS);
    begin.body.change_upgrade.in_place = in_place;
    apply(begin);
    while (upgrade->phase != UPGRADE_FOLLOWING)
        apply(step(UPGRADE_ADVANCES));
}

static void switch_begins(void) {
    apply(step(UPGRADE_ASKS));
    while (upgrade->phase != UPGRADE_SWITCHING)
        apply(step_for_request(UPGRADE_ADVANCES));
}

static void primary_has_stopped(uint32_t member, bool in_place) {
    cluster_starts(member);
    side_follows(in_place);
    switch_begins();
    epoch_is_sealed();
}

static void side_is_claimed(uint32_t id) {
    Member *member = &replicated.topology.members[id - 1];
    member->held_data_id = member->data_id;
    snapshot_comes();
}

static void primary_opens(uint32_t member) {
    epoch_is_assigned(member);
    Command open = {.epoch = topology->epoch, .which_body = Command_open_tag};
    open.body.open.generation = topology->generation;
    apply(open);
}

static void cluster_has_switched(uint32_t member, bool in_place) {
    primary_has_stopped(member, in_place);
    apply(exchange());
    side_is_claimed(1);
    primary_opens(1);
}

static void task_reports(UpgradeTask task, TaskState state) {
    TaskReport report = {.task = task, .turn = upgrade_turn_of(upgrade, task), .state = state};
    task_has_reported(&report);
}

/* ---- the beginning ---- */

static void test_an_upgrade_needs_protocol_3(void **state) {
    (void)state;
    member_starts(2);
    assert_void(step(UPGRADE_BEGINS), "not in use yet");
    Command old = step(UPGRADE_BEGINS);
    old.version = PROTOCOL_FIRST;
    assert_void(old, "later protocol");
}

static void test_malformed_commands_are_void(void **state) {
    static const struct {
        uint32_t from_major, to_major, port;
        const char *words;
    } rows[] = {{15, 15, 5532, "no upgrade from"},
                {17, 15, 5532, "no upgrade from"},
                {0, 15, 5532, "no upgrade from"},
                {15, 1000, 5532, "no upgrade from"},
                {15, 17, 0, "no port"},
                {15, 17, 65536, "no port"}};
    (void)state;
    cluster_starts(2);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        Command begin = step(UPGRADE_BEGINS);
        begin.body.change_upgrade.from_major = rows[i].from_major;
        begin.body.change_upgrade.to_major = rows[i].to_major;
        begin.body.change_upgrade.port = rows[i].port;
        assert_void(begin, rows[i].words);
    }
    Command command = step(UPGRADE_ASKS);
    command.body.change_upgrade.request.within_ms = UPGRADE_WITHIN_MS_MAX + 1;
    assert_void(command, "no step");
    command = exchange();
    command.body.exchange.system_identifier = 0;
    assert_void(command, "no data directory");
}

static void test_an_upgrade_begins_only_with_an_open_primary_and_alone(void **state) {
    (void)state;
    cluster_starts(2);
    assert_void(step(UPGRADE_ASKS), "no upgrade is in progress");
    epoch_is_sealed();
    assert_void(step(UPGRADE_BEGINS), "no primary");
    primary_opens(1);
    apply(step(UPGRADE_BEGINS));
    assert_void(step(UPGRADE_BEGINS), "another upgrade");
    Command release = {.version = PROTOCOL_OF_GRANTS, .epoch = topology->epoch, .which_body = Command_set_intent_tag};
    release.body.set_intent.intent = (Intent){.kind = INTENT_RELEASE, .from = 1, .epoch = topology->epoch};
    assert_void(release, UPGRADING_WORDS);
}

static void test_checks_end_without_anything_to_remove(void **state) {
    (void)state;
    cluster_starts(2);
    Command begin = step(UPGRADE_BEGINS);
    begin.body.change_upgrade.checks_only = true;
    apply(begin);
    apply(step(UPGRADE_ADVANCES));
    assert_int_equal(upgrade->phase, UPGRADE_NONE);
    assert_int_equal(upgrade->end, UPGRADE_END_CHECKED);
    apply(step(UPGRADE_BEGINS));
    apply(step(UPGRADE_FAILS));
    assert_int_equal(upgrade->phase, UPGRADE_NONE);
    assert_int_equal(upgrade->end, UPGRADE_END_REFUSED);
}

static void test_a_cancelled_upgrade_takes_its_restart_back(void **state) {
    (void)state;
    cluster_starts(2);
    apply(step(UPGRADE_BEGINS));
    apply(step(UPGRADE_ADVANCES));
    apply(step(UPGRADE_RESTARTS));
    assert_true(topology->jobs_count == 1 && topology->jobs[0].in_place);
    apply(step(UPGRADE_FINISHES));
    assert_int_equal(topology->jobs_count, 0);
}

static void test_a_step_counts_only_in_its_turn(void **state) {
    (void)state;
    cluster_starts(2);
    apply(step(UPGRADE_BEGINS));
    Command advance = step(UPGRADE_ADVANCES);
    apply(advance);
    assert_void(advance, "another phase");
}

/* ---- before the switch ---- */

static void test_no_switch_begins_before_the_side_follows(void **state) {
    (void)state;
    cluster_starts(2);
    apply(step(UPGRADE_BEGINS));
    apply(step(UPGRADE_ASKS));
    for (; upgrade->phase != UPGRADE_FOLLOWING; apply(step(UPGRADE_ADVANCES)))
        assert_void(step_for_request(UPGRADE_ADVANCES), "not ready for a switch");
    assert_void(lossy_request(), "only \"ttorch upgrade back\"");
}

static void test_another_primary_orphans_the_side(void **state) {
    (void)state;
    cluster_starts(3);
    side_follows(true);
    epoch_is_sealed();
    primary_opens(1);
    assert_false(upgrade->is_orphaned);
    epoch_is_sealed();
    primary_opens(2);
    epoch_is_sealed();
    primary_opens(1);
    apply(step(UPGRADE_ASKS));
    assert_void(step_for_request(UPGRADE_ADVANCES), "no primary");

    uint64_t copy = upgrade->copy;
    apply(step(UPGRADE_REBUILDS));
    apply(step(UPGRADE_ADVANCES));
    assert_false(upgrade->is_orphaned);
    assert_int_not_equal(upgrade->copy, copy);
    assert_int_not_equal(upgrade->request.number, 0);
}

static void test_a_withdrawn_switch_ends_its_switchover(void **state) {
    (void)state;
    cluster_starts(2);
    side_follows(false);
    assert_void(step(UPGRADE_WITHDRAWS), "no switch");
    switch_begins();
    uint64_t request = upgrade->request.number;
    assert_int_equal(topology->intent.to, 1);
    assert_void(step(UPGRADE_ASKS), "already in progress");
    apply(step(UPGRADE_WITHDRAWS));
    assert_int_equal(topology->intent.kind, INTENT_NONE);
    assert_int_equal(upgrade->phase, UPGRADE_FOLLOWING);
    assert_int_equal(upgrade->answered, request);
    assert_false(upgrade->was_granted);
}

static void test_a_failed_switch_in_place_ends_the_upgrade(void **state) {
    (void)state;
    primary_has_stopped(2, true);
    apply(step_for_request(UPGRADE_CALLS_OFF));
    assert_int_equal(upgrade->phase, UPGRADE_FINISHING);
    assert_int_equal(upgrade->end, UPGRADE_END_FAILED);
    assert_int_equal(topology->intent.to, 1); /* the keeper is chosen again */
}

/* ---- the Exchange ---- */

static void test_an_exchange_gives_all_sides_new_numbers(void **state) {
    (void)state;
    primary_has_stopped(2, false);
    uint64_t copy = upgrade->copy;
    apply(exchange());
    const Rule *rule = &topology->rules[0];
    assert_true(topology->sealed && upgrade->is_switched && upgrade->was_granted);
    assert_int_equal(topology->system_identifier, NEW_SYSTEM);
    assert_int_equal(topology->major, 17);
    assert_int_equal(topology->data_floor, 1);
    assert_int_equal(topology->rules_count, 1);
    assert_true(data_id_equal(rule->primary, (DataId){1, 2}));
    assert_true(rule->standbys_count == 1 && rule->needed == 1 && data_id_equal(rule->standbys[0], (DataId){2, 3}));
    assert_true(upgrade->way == WAY_RESUME && upgrade->exchanged_copy == copy && upgrade->resume_lsn == 9000);

    Command assign = {.version = PROTOCOL_OF_GRANTS, .epoch = topology->epoch, .which_body = Command_assign_tag};
    assign.body.assign = (Assign){.epoch = 5,
                                  .seal_index = topology->seal_index,
                                  .primary = {3, 1},
                                  .base = {4, 6000},
                                  .timeline = 6,
                                  .rule = *rule};
    assign.body.assign.rule.generation++;
    assert_void(assign, "an upgrade has replaced");
}

static void test_the_next_epoch_passes_the_timeline_of_the_side(void **state) {
    (void)state;
    primary_has_stopped(2, false);
    Command command = exchange();
    command.body.exchange.end.timeline = 9;
    apply(command);
    assert_true(topology->timeline_offset + topology->epoch > 9);
}

static void test_an_exchange_needs_its_seal(void **state) {
    (void)state;
    cluster_starts(2);
    side_follows(false);
    switch_begins();
    assert_void(exchange(), "another primary");
    epoch_is_sealed();
    Command late = exchange();
    epoch_is_assigned(1);
    assert_void(late, "another epoch");
    epoch_is_sealed();
    assert_void(exchange(), "another primary");
}

static void test_an_exchange_is_void_after_an_operators_answer(void **state) {
    (void)state;
    for (UpgradeStep answer = UPGRADE_WITHDRAWS; answer <= UPGRADE_FINISHES; answer++) {
        primary_has_stopped(2, false);
        Command late = exchange();
        apply(step(answer));
        assert_void(late, "called off");
    }
}

static void test_an_operators_answer_is_void_after_an_exchange(void **state) {
    (void)state;
    primary_has_stopped(2, false);
    Command late = step(UPGRADE_FINISHES), again = exchange();
    apply(again);
    assert_void(late, "has changed since you were asked");
    assert_void(again, "another epoch");
}

static void voters_change(void) {
    replicated.topology.rules[1] = topology->rules[0];
    replicated.topology.rules[1].voters_count = 2;
    replicated.topology.rules_count = 2;
    snapshot_comes();
}

static void test_an_exchange_is_void_while_the_voters_change(void **state) {
    (void)state;
    primary_has_stopped(2, false);
    voters_change();
    assert_void(exchange(), "voters");
}

/* ---- afterwards ---- */

static void test_ttorch_never_gives_the_old_data_up(void **state) {
    (void)state;
    cluster_has_switched(2, false);
    apply(step(UPGRADE_FAILS));
    assert_int_equal(upgrade->phase, UPGRADE_KEEPING);
    apply(step(UPGRADE_ASKS));
    apply(step(UPGRADE_ADVANCES));
    assert_int_equal(upgrade->way, WAY_REFILL);
    apply(step(UPGRADE_FINISHES));
    assert_int_equal(upgrade->end, UPGRADE_END_DONE);
    assert_void(step(UPGRADE_ASKS), "being finished");
    apply(step(UPGRADE_ADVANCES));
    assert_void(step(UPGRADE_BEGINS), "another version");
}

static void test_the_way_back_from_in_place_needs_an_accepted_loss(void **state) {
    (void)state;
    cluster_has_switched(2, true);
    assert_void(step(UPGRADE_ASKS), "--accept-loss");
    epoch_is_sealed(); /* it works without a primary */
    apply(lossy_request());
    apply(step_for_request(UPGRADE_ADVANCES));
    apply(exchange());
    assert_true(upgrade->was_lossy && !upgrade->is_switched && topology->major == 15);
    assert_void(step(UPGRADE_ASKS), "was given up");
}

static void test_a_snapshot_with_an_impossible_upgrade_is_refused(void **state) {
    static Snapshot sent, received;
    static uint8_t bytes[SNAPSHOT_BYTES_MAX];
    struct error error;
    (void)state;
    cluster_has_switched(2, false);
    strcpy(replicated.topology.cluster_name, "shop");
    for (unsigned fault = 0; fault < 6; fault++) {
        sent = replicated;
        sent.history.upgrade.phase += fault == 1 ? 20 : 0;
        sent.history.upgrade.keeper.member -= fault == 2;
        sent.history.upgrade.to_major -= fault == 3 ? 2 : 0;
        sent.topology.data_floor += fault == 4 ? 10 : 0;
        sent.topology.exchange_epoch += fault == 5 ? 10 : 0;
        size_t length = snapshot_encode(&sent, bytes, sizeof bytes);
        assert_int_equal(snapshot_decode(&received, bytes, length, &error), fault == 0 ? OK : FAILED);
        assert_int_equal(received.history.upgrade.resume_lsn, 9000);
    }
}

/* ---- members ---- */

static void standby_is_killed_for_the_exchange(void) {
    cluster_starts(2);
    standby_streams();
    side_follows(false);
    switch_begins();
    epoch_is_sealed();
    apply(exchange());
    assert_int_equal(operation(), OP_KILL);
}

static void test_former_data_that_was_promoted_by_hand_gets_no_mark(void **state) {
    (void)state;
    standby_is_killed_for_the_exchange();
    facts.server = SERVER_DOWN;
    facts.standby_signal = false;
    operation_is_done();
    assert_int_equal(operation(), OP_EXCHANGE);
    assert_int_equal(operation_begun()->exchange.next_copy, 0);
}

static void test_a_standby_exchanges_its_data_directory(void **state) {
    (void)state;
    standby_is_killed_for_the_exchange();
    facts.server = SERVER_DOWN;
    operation_is_done();
    assert_int_equal(operation(), OP_EXCHANGE);
    const struct operation *begun = operation_begun();
    assert_int_equal(begun->data_id, 3);
    assert_true(begun->exchange.copy == upgrade->exchanged_copy && begun->exchange.next_copy == upgrade->copy);
}

static void test_a_member_that_has_missed_an_earlier_upgrade_may_have_own_commits(void **state) {
    (void)state;
    standby_is_killed_for_the_exchange();
    replicated.history.upgrade = (Upgrade){0};
    snapshot_comes();
    core.upgrading.history_epoch = 0; /* as after a start */
    facts.server = SERVER_DOWN;
    operation_is_done();
    assert_int_equal(operation(), OP_EXCHANGE);
    assert_true(operation_begun()->exchange.may_have_own_commits);
}

static void test_old_data_that_is_put_back_leaves_the_side_alone(void **state) {
    (void)state;
    cluster_has_switched(2, false);
    side_is_claimed(2);
    server_is_down();
    assert_int_equal(operation(), OP_NONE);
    assert_non_null(strstr(tells()->trouble, "another database system"));
}

static void test_positions_of_the_other_version_are_forgotten(void **state) {
    (void)state;
    primary_has_stopped(2, false);
    apply(exchange());
    says[3].heard_epoch = 3;
    says[3].heard_lsn = 6000;
    member_is_heard(3);
    assert_int_equal(core.primary_wal.lsn, 0);
}

static void test_another_member_is_the_keeper_only_for_its_switch(void **state) {
    (void)state;
    cluster_has_switched(2, true);
    Command any = lossy_request();
    any.body.change_upgrade.request.takes_any = true;
    for (unsigned round = 0; round < 2; round++) {
        apply(any);
        Command advance = step_for_request(UPGRADE_ADVANCES);
        assert_void(advance, "cannot become live");
        advance.body.change_upgrade.keeper = 3;
        apply(advance);
        assert_int_equal(upgrade->keeper.member, 3);
        if (round == 0) {
            apply(step(UPGRADE_WITHDRAWS));
            assert_int_equal(upgrade->keeper.member, 1);
        }
    }
    epoch_is_sealed();
    apply(exchange());
    assert_true(topology->primary.member == 3 && topology->major == 15 && upgrade->former_keeper.member == 0);
}

static void keeper_has_stopped(void) {
    cluster_starts(1);
    primary_serves();
    member_is_heard(2);
    member_is_heard(3);
    side_follows(true);
    switch_begins();
    task_reports(TASK_SWITCH, TASK_CLOSED);
    assert_int_equal(operation(), OP_CHECKPOINT);
    operation_is_done();
    assert_int_equal(operation(), OP_STOP);
    facts.server = SERVER_DOWN;
    operation_is_done();
    epoch_is_sealed();
    time_passes(1000);
    assert_int_equal(operation(), OP_NONE);
}

/* Only its answer may cover the rule, and no Exchange can follow. */
static void test_the_keeper_starts_again_if_the_voters_change(void **state) {
    (void)state;
    keeper_has_stopped();
    task_reports(TASK_SWITCH, TASK_DONE);
    voters_change();
    assert_int_equal(tells()->task.state, TASK_FAILED);
    assert_int_equal(operation(), OP_START);
}

static void test_a_server_that_somebody_starts_ends_the_switch(void **state) {
    (void)state;
    keeper_has_stopped();
    facts.server = SERVER_STANDBY;
    pgctl_looks();
    assert_int_equal(tells()->task.state, TASK_FAILED);
}

static void test_the_only_member_with_data_is_chosen_despite_priority_0(void **state) {
    (void)state;
    witness_coordinates();
    replicated.topology.members[0].priority = 0;
    use_protocol_3();
    side_follows(true);
    switch_begins();
    epoch_is_sealed();
    apply(exchange());
    side_is_claimed(1);
    proposals_are_lost();
    for (uint32_t id = 1; id <= 3; id++)
        member_answers(id, (Position){1, 9000});
    says[1].data_id = topology->primary.data_id;
    time_passes(3000);
    assert_non_null(proposed(Command_assign_tag));
    assert_int_equal(proposed(Command_assign_tag)->body.assign.primary.member, 1);
}

static void keeper_runs_pg_upgrade(void) {
    witness_coordinates();
    use_protocol_3();
    side_follows(true);
    switch_begins();
    primary_is_heard();
    time_passes(1000);
    epoch_is_sealed();
    says[1].server = SERVER_DOWN;
    says[1].task = (TaskReport){.task = TASK_SWITCH, .turn = upgrade->turn, .state = TASK_CLOSED};
    member_answers(2, (Position){4, 9000});
    member_answers(3, (Position){4, 9000});
    proposals_are_lost();
    time_passes(60000);
}

static void test_a_silent_keeper_is_awaited_for_a_while(void **state) {
    (void)state;
    keeper_runs_pg_upgrade();
    member_falls_silent(1);
    time_passes(9000);
    assert_null(proposed(Command_assign_tag));
    time_passes(5000);
    assert_non_null(proposed(Command_assign_tag));
}

/* Another primary would empty the unlogged tables, and can lack the slots of subscribers. */
static void test_the_keeper_is_chosen_again_after_a_long_switch_that_fails(void **state) {
    (void)state;
    keeper_runs_pg_upgrade();
    says[1].task.state = TASK_FAILED;
    for (unsigned second = 0; second < 5; second++) {
        time_passes(1000);
        assert_null(proposed(Command_assign_tag));
        proposals_are_applied();
    }
    member_answers(1, (Position){4, 9000});
    time_passes(1000);
    assert_non_null(proposed(Command_assign_tag));
    assert_int_equal(proposed(Command_assign_tag)->body.assign.primary.member, 1);
}

static void test_a_new_cluster_keeps_the_side_of_an_earlier_one(void **state) {
    (void)state;
    cluster_starts(1);
    facts.has_side = true;
    primary_serves();
    time_passes(1000);
    assert_int_equal(tells()->task.task, TASK_NONE);
    replicated.history.upgrade.number = 1;
    snapshot_comes();
    time_passes(1000);
    assert_int_equal(tells()->task.task, TASK_REMOVE);
}

static const struct task_order *order_when_room_lacks(bool lacks) {
    facts.side_lacked_room_at = lacks ? core.now + 1 : 0;
    pgctl_looks();
    return did(ACTION_TASK) != NULL ? &did(ACTION_TASK)->task.order : NULL;
}

static void test_a_side_that_lacks_room_is_given_up_once(void **state) {
    (void)state;
    cluster_starts(2);
    side_follows(false);
    assert_true(order_when_room_lacks(true)->gives_up);
    assert_null(order_when_room_lacks(false));
    task_reports(TASK_FOLLOW, TASK_BROKEN);
    nothing_happens_for(1000);
    assert_false(order_when_room_lacks(false)->gives_up);
}

static void test_a_new_copy_is_not_given_up_for_the_room_that_the_last_one_took(void **state) {
    (void)state;
    cluster_starts(1);
    side_follows(false);
    assert_true(order_when_room_lacks(true)->gives_up);
    apply(step(UPGRADE_REBUILDS));
    apply(step(UPGRADE_ADVANCES));
    assert_int_equal(core.upgrading.order.task, TASK_BUILD);
    assert_false(core.upgrading.order.gives_up);
    assert_true(order_when_room_lacks(true)->gives_up);
}

static void test_no_new_copy_replaces_the_old_data_on_a_full_disk(void **state) {
    (void)state;
    cluster_has_switched(1, false);
    assert_true(order_when_room_lacks(true)->gives_up);
    apply(step(UPGRADE_REBUILDS));
    apply(step(UPGRADE_ADVANCES));
    assert_int_equal(core.upgrading.order.task, TASK_BUILD);
    assert_true(core.upgrading.order.gives_up);
}

static void test_no_side_is_given_up_during_a_switch(void **state) {
    (void)state;
    cluster_starts(2);
    side_follows(false);
    switch_begins();
    (void)order_when_room_lacks(true);
    assert_false(core.upgrading.order.gives_up);
    assert_int_equal(tells()->task.task, TASK_FOLLOW);
}

static void test_finish_waits_until_a_standby_has_the_new_version(void **state) {
    (void)state;
    primary_has_stopped(2, true);
    apply(exchange());
    member_is_heard(1);
    const struct event finish = {
        .request = {.kind = REQUEST_KIND_UPGRADE, .serial = 1, .upgrade = step(UPGRADE_FINISHES).body.change_upgrade}};
    operator_asks(&finish);
    assert_null(proposed(Command_change_upgrade_tag));
    assert_non_null(strstr(did(ACTION_ANSWER)->answer.text, "no standby has"));
    side_is_claimed(3);
    operator_asks(&finish);
    assert_non_null(proposed(Command_change_upgrade_tag));
}

static void test_a_slow_stop_is_neither_cancelled_nor_called_off(void **state) {
    (void)state;
    witness_coordinates();
    use_protocol_3();
    side_follows(true);
    switch_begins();
    primary_is_heard();
    says[1].server = SERVER_HUNG;
    says[1].task = (TaskReport){.task = TASK_SWITCH, .turn = upgrade->turn, .state = TASK_CLOSED};
    proposals_are_lost();
    time_passes(40000);
    operator_asks(&(struct event){.request = {.kind = REQUEST_KIND_UPGRADE,
                                              .serial = 1,
                                              .upgrade = step(UPGRADE_WITHDRAWS).body.change_upgrade}});
    assert_non_null(strstr(did(ACTION_ANSWER)->answer.text, "last checkpoint"));
    member_falls_silent(1);
    time_passes(1300);
    assert_null(proposed(Command_change_upgrade_tag));
    assert_null(proposed(Command_end_intent_tag));
}

/* A restore can be all that is left, and needs the end of the upgrade. */
static void test_finish_does_not_wait_for_a_lost_primary(void **state) {
    (void)state;
    cluster_has_switched(2, true);
    epoch_is_sealed();
    time_passes(11000);
    proposals_are_lost();
    operator_asks(&(struct event){
        .request = {.kind = REQUEST_KIND_UPGRADE, .serial = 1, .upgrade = step(UPGRADE_FINISHES).body.change_upgrade}});
    assert_non_null(proposed(Command_change_upgrade_tag));
}

static void test_old_data_at_another_site_does_not_become_live(void **state) {
    (void)state;
    cluster_has_switched(2, true);
    Command planned = lossy_request();
    planned.body.change_upgrade.request.at_ms = 1;
    assert_void(planned, "only at once");
    char *site = replicated.topology.members[0].site;
    strcpy(site, "west");
    assert_void(lossy_request(), "first switch over");
    site[0] = '\0';
    epoch_is_sealed();
    apply(lossy_request());
    strcpy(site, "west");
    assert_void(step_for_request(UPGRADE_ADVANCES), "another site");
    site[0] = '\0';
    apply(step_for_request(UPGRADE_ADVANCES));
    strcpy(site, "west");
    assert_void(exchange(), "another site");
}

static bool calls_off(void) {
    const Command *command = proposed(Command_change_upgrade_tag);
    return command != NULL && command->body.change_upgrade.step == UPGRADE_CALLS_OFF;
}

static void test_a_member_in_maintenance_does_not_make_its_data_live(void **state) {
    (void)state;
    witness_coordinates();
    use_protocol_3();
    side_follows(true);
    switch_begins();
    epoch_is_sealed();
    apply(exchange());
    side_is_claimed(1);
    primary_opens(1);
    side_is_claimed(2);
    epoch_is_sealed();
    primary_opens(2);
    epoch_is_sealed();
    Command maintain = {.version = PROTOCOL_OF_GRANTS, .which_body = Command_maintain_tag};
    maintain.body.maintain = (Maintain){.member = 1, .begins = true};
    apply(lossy_request());
    apply(step_for_request(UPGRADE_ADVANCES));
    apply(maintain);
    assert_void(exchange(), "in maintenance");
    proposals_are_lost();
    time_passes(1000);
    assert_true(calls_off());
    apply(step_for_request(UPGRADE_CALLS_OFF));
    assert_void(lossy_request(), "--end");
}

static void test_only_a_running_comparison_excuses_a_late_switch(void **state) {
    (void)state;
    witness_coordinates();
    use_protocol_3();
    side_follows(false);
    Command request = step(UPGRADE_ASKS);
    request.body.change_upgrade.request.at_ms = core.wall_ms;
    apply(request);
    apply(step_for_request(UPGRADE_ADVANCES));
    says[1].task = (TaskReport){.task = TASK_COMPARE, .turn = upgrade->turn, .state = TASK_RUNS};
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    proposals_are_lost();
    time_passes(1000);
    wall_ahead_ms = 3600000;
    time_passes(15000);
    bool was_early = calls_off();
    says[1].task.state = TASK_DONE; /* the standbys' sides are not ready */
    time_passes(15000);
    wall_ahead_ms = 0;
    assert_false(was_early);
    assert_true(calls_off());
}

/* Only the beginning of a switch looks for stops, and its end replaces the replica's data. */
static void test_no_replay_is_stopped_during_a_switch(void **state) {
    (void)state;
    cluster_starts(2);
    side_follows(false);
    switch_begins();
    core.topology.members[2].delay_s = replicated.topology.members[2].delay_s = 3600;
    Command stop = {.which_body = Command_change_replay_tag, .version = 3, .body.change_replay = {.member = 3}};
    assert_void(stop, "--cancel");
    apply(step(UPGRADE_WITHDRAWS));
    apply(stop);
    apply(step(UPGRADE_ASKS));
    apply(step_for_request(UPGRADE_ADVANCES));
    assert_void(step_for_request(UPGRADE_ADVANCES), "is stopped"); /* it was proposed before the stop was applied */
}

static void test_a_stopped_replay_calls_the_switch_off(void **state) {
    (void)state;
    witness_coordinates();
    use_protocol_3();
    side_follows(true);
    apply(step(UPGRADE_ASKS));
    replicated.history.replay_stops[replicated.history.replay_stops_count++] = (ReplayStop){.member = 3, .number = 1};
    snapshot_comes();
    says[1].task = (TaskReport){.task = TASK_FEED, .turn = upgrade->turn, .state = TASK_READY};
    primary_is_heard();
    member_streams(2);
    member_streams(3);
    proposals_are_lost();
    time_passes(1000);
    assert_true(calls_off());
}

/* ---- in place, without the port of the side ---- */

static void upgrade_in_place_begins(uint32_t protocol) {
    replicated.version = replicated.topology.protocol = protocol;
    snapshot_comes();
    Command begin = step(UPGRADE_BEGINS);
    begin.body.change_upgrade.in_place = begin.body.change_upgrade.switches = true;
    apply(begin);
}

static Command cloning(void) {
    Command command = step(UPGRADE_CLONES);
    command.version = PROTOCOL_OF_CLONING;
    return command;
}

static void member_reports(uint32_t id, UpgradeTask task, TaskState state, bool lacks_port) {
    says[id].task = (TaskReport){.task = task, .turn = upgrade_turn_of(upgrade, task), .state = state};
    says[id].task.lacks_port = lacks_port;
    says[id].task.findings_count = state == TASK_FAILED;
    says[id].tells_progress = true;
    member_is_heard(id);
}

static void test_a_missing_port_fails_the_checks_only_beside_an_older_release(void **state) {
    static const struct {
        uint32_t protocol;
        bool lacks_port;
        UpgradeStep expected;
    } rows[] = {{PROTOCOL_OF_CLONING, .lacks_port = true, UPGRADE_CLONES},
                {PROTOCOL_OF_CLONING, .lacks_port = false, UPGRADE_FAILS},
                {PROTOCOL_OF_GRANTS, .lacks_port = true, UPGRADE_FAILS}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        primary_is_heard();
        upgrade_in_place_begins(rows[i].protocol);
        member_reports(1, TASK_CHECK, TASK_DONE, false);
        member_reports(2, TASK_CHECK, TASK_DONE, false);
        member_reports(3, TASK_CHECK, TASK_FAILED, rows[i].lacks_port);
        for (unsigned tries = 0; tries < 10 && proposed(Command_change_upgrade_tag) == NULL; tries++) {
            proposals_are_applied();
            time_passes(100);
        }
        assert_non_null(proposed(Command_change_upgrade_tag));
        assert_int_equal(proposed(Command_change_upgrade_tag)->body.change_upgrade.step, rows[i].expected);
    }
}

static void test_a_standby_that_will_be_cloned_removes_its_copy(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    upgrade_in_place_begins(PROTOCOL_OF_CLONING);
    while (upgrade->phase != UPGRADE_FOLLOWING)
        apply(step(UPGRADE_ADVANCES));
    assert_int_equal(core.upgrading.order.task, TASK_FOLLOW);
    assert_void(step(UPGRADE_CLONES), "later protocol");
    apply(cloning());
    assert_int_equal(core.upgrading.order.task, TASK_KEEP);
    assert_false(core.upgrading.order.keeps_side);
}

static void test_a_switch_keeps_the_standbys_that_it_began_with(void **state) {
    (void)state;
    member_starts(2);
    upgrade_in_place_begins(PROTOCOL_OF_CLONING);
    while (upgrade->phase != UPGRADE_FOLLOWING)
        apply(step(UPGRADE_ADVANCES));
    switch_begins();
    assert_void(cloning(), "need their sides");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_upgrade_needs_protocol_3),
        cmocka_unit_test(test_malformed_commands_are_void),
        cmocka_unit_test(test_an_upgrade_begins_only_with_an_open_primary_and_alone),
        cmocka_unit_test(test_checks_end_without_anything_to_remove),
        cmocka_unit_test(test_a_cancelled_upgrade_takes_its_restart_back),
        cmocka_unit_test(test_a_step_counts_only_in_its_turn),
        cmocka_unit_test(test_no_switch_begins_before_the_side_follows),
        cmocka_unit_test(test_another_primary_orphans_the_side),
        cmocka_unit_test(test_a_withdrawn_switch_ends_its_switchover),
        cmocka_unit_test(test_a_failed_switch_in_place_ends_the_upgrade),
        cmocka_unit_test(test_a_missing_port_fails_the_checks_only_beside_an_older_release),
        cmocka_unit_test(test_a_standby_that_will_be_cloned_removes_its_copy),
        cmocka_unit_test(test_a_switch_keeps_the_standbys_that_it_began_with),
        cmocka_unit_test(test_an_exchange_gives_all_sides_new_numbers),
        cmocka_unit_test(test_the_next_epoch_passes_the_timeline_of_the_side),
        cmocka_unit_test(test_an_exchange_needs_its_seal),
        cmocka_unit_test(test_an_exchange_is_void_after_an_operators_answer),
        cmocka_unit_test(test_an_operators_answer_is_void_after_an_exchange),
        cmocka_unit_test(test_an_exchange_is_void_while_the_voters_change),
        cmocka_unit_test(test_ttorch_never_gives_the_old_data_up),
        cmocka_unit_test(test_the_way_back_from_in_place_needs_an_accepted_loss),
        cmocka_unit_test(test_a_snapshot_with_an_impossible_upgrade_is_refused),
        cmocka_unit_test(test_a_standby_exchanges_its_data_directory),
        cmocka_unit_test(test_a_member_that_has_missed_an_earlier_upgrade_may_have_own_commits),
        cmocka_unit_test(test_old_data_that_is_put_back_leaves_the_side_alone),
        cmocka_unit_test(test_positions_of_the_other_version_are_forgotten),
        cmocka_unit_test(test_another_member_is_the_keeper_only_for_its_switch),
        cmocka_unit_test(test_the_keeper_starts_again_if_the_voters_change),
        cmocka_unit_test(test_a_server_that_somebody_starts_ends_the_switch),
        cmocka_unit_test(test_the_only_member_with_data_is_chosen_despite_priority_0),
        cmocka_unit_test(test_old_data_at_another_site_does_not_become_live),
        cmocka_unit_test(test_a_member_in_maintenance_does_not_make_its_data_live),
        cmocka_unit_test(test_only_a_running_comparison_excuses_a_late_switch),
        cmocka_unit_test(test_the_keeper_is_chosen_again_after_a_long_switch_that_fails),
        cmocka_unit_test(test_a_silent_keeper_is_awaited_for_a_while),
        cmocka_unit_test(test_a_new_cluster_keeps_the_side_of_an_earlier_one),
        cmocka_unit_test(test_no_replay_is_stopped_during_a_switch),
        cmocka_unit_test(test_a_stopped_replay_calls_the_switch_off),
        cmocka_unit_test(test_former_data_that_was_promoted_by_hand_gets_no_mark),
        cmocka_unit_test(test_finish_does_not_wait_for_a_lost_primary),
        cmocka_unit_test(test_a_slow_stop_is_neither_cancelled_nor_called_off),
        cmocka_unit_test(test_a_side_that_lacks_room_is_given_up_once),
        cmocka_unit_test(test_a_new_copy_is_not_given_up_for_the_room_that_the_last_one_took),
        cmocka_unit_test(test_no_new_copy_replaces_the_old_data_on_a_full_disk),
        cmocka_unit_test(test_no_side_is_given_up_during_a_switch),
        cmocka_unit_test(test_finish_waits_until_a_standby_has_the_new_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
