/* What each command does to the replicated state, and the look-ups in it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "model/apply/apply.h"
#include "model/backup_access.h"
#include "model/codec.h"
#include "model/command.h"
#include "model/founding.h"
#include "model/judge.h"
#include "model/problem.h"
#include "model/restore.h"
#include "tests/unit/twice.h"

/* ---- positions ---- */

static void test_position_compare(void **state) {
    (void)state;
    static const struct {
        Position a, b;
        int order;
    } rows[] = {
        {{1, 100}, {1, 100}, 0},
        {{1, 100}, {1, 101}, -1},
        {{2, 50}, {1, 9000}, 1}, /* a later timeline starts from what was covered */
        {{1, 9000}, {2, 50}, -1},
    };
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        int order = position_compare(rows[i].a, rows[i].b);
        assert_int_equal((order > 0) - (order < 0), rows[i].order);
    }
}

static void test_application_name(void **state) {
    (void)state;
    char text[APPLICATION_NAME_MAX], member[NAME_MAX_LENGTH + 1];
    uint32_t data_id, epoch;
    application_name(text, "db-one", 3, 17);
    assert_string_equal(text, "db-one_3_17");
    assert_true(application_name_parse(text, member, &data_id, &epoch));
    assert_string_equal(member, "db-one");
    assert_int_equal(data_id, 3);
    assert_int_equal(epoch, 17);
    static const char *const others[] = {"", "walreceiver", "m1_2", "m1_2_3_4", "m1_2_3 ", "_1_2", "M1_1_1", "m1_x_2"};
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(application_name_parse(others[i], member, &data_id, &epoch));
}

/* Epoch 1 on timeline 2 from 1/500, epoch 2 on 3 from 2/800, epoch 3 never opened, epoch 4 on 5 from 3/1000. */
static Topology lineage(void) {
    Topology topology = Topology_init_zero;
    topology.timeline_offset = 1;
    topology.epochs_count = 4;
    topology.epochs[0] = (Epoch){.epoch = 1, .timeline = 2, .base = {1, 500}};
    topology.epochs[1] = (Epoch){.epoch = 2, .timeline = 3, .base = {2, 800}};
    topology.epochs[2] = (Epoch){.epoch = 3, .timeline = 4, .base = {3, 900}};
    topology.epochs[3] = (Epoch){.epoch = 4, .timeline = 5, .base = {3, 1000}};
    return topology;
}

static void test_lineage(void **state) {
    (void)state;
    Topology topology = lineage();
    static const struct {
        uint32_t epoch;
        Position position;
        bool contained;
    } rows[] = {
        {4, {5, 4000}, true},                      /* its own timeline */
        {4, {3, 1000}, true},                      /* exactly the base */
        {4, {3, 1001}, false},                     /* past it: diverged */
        {4, {4, 901}, false},                      /* the epoch that never opened */
        {4, {2, 800}, true},                       /* grandparent, at the fork */
        {4, {2, 801}, false},                      /* grandparent, past the fork */
        {4, {1, 500}, true},                       /* before the first epoch */
        {4, {1, 501}, false},  {4, {9, 1}, false}, /* unknown */
        {2, {5, 1}, false},                        /* a descendant is no ancestor */
        {7, {3, 1}, false},                        /* no such epoch */
    };
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
        if (lineage_contains(&topology, rows[i].epoch, rows[i].position) != rows[i].contained)
            fail_msg("row %u", i);
}

static void test_lineage_parts(void **state) {
    (void)state;
    Topology topology = lineage();
    struct lineage_part parts[LINEAGE_PARTS_MAX];
    unsigned count = lineage_parts(&topology, 4, parts);
    assert_int_equal(count, 4); /* timelines 5, 3, 2, 1 */
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(parts[i].end, lineage_end(&topology, 4, parts[i].timeline));
    assert_int_equal(lineage_parts(&topology, 7, parts), 0);
}

static void test_prefix(void **state) {
    (void)state;
    Topology topology = lineage();
    assert_true(position_is_prefix(&topology, (Position){3, 900}, (Position){3, 1000}));
    assert_false(position_is_prefix(&topology, (Position){3, 1001}, (Position){3, 1000}));
    assert_true(position_is_prefix(&topology, (Position){2, 700}, (Position){3, 1000}));
    assert_false(position_is_prefix(&topology, (Position){2, 801}, (Position){3, 1000}));
    assert_false(position_is_prefix(&topology, (Position){4, 950}, (Position){3, 1000}));
}

/* ---- what a command may do in each situation ---- */

static Topology topology;
static History history;
static uint64_t next_index;

static struct error refused; /* why the last command was void */

/* These say nothing that an operator wants to read later, or say it only the first time. */
static bool is_always_told(const Command *command) {
    static const pb_size_t others[] = {Command_started_tag,    Command_claim_tag,      Command_rule_begin_tag,
                                       Command_readmit_tag,    Command_weakened_tag,   Command_drop_slot_tag,
                                       Command_ask_backup_tag, Command_backup_done_tag};
    for (unsigned i = 0; i < sizeof others / sizeof *others; i++)
        if (command->which_body == others[i])
            return false;
    return true;
}

/* `ttorch history` shows what was decided, and nothing that was void. */
static void check_history(const Command *command, enum applied applied) {
    const HistoryEntry *newest = history.entries_count > 0 ? &history.entries[history.entries_count - 1] : NULL;
    bool is_there = newest != NULL && newest->index == next_index;
    if (applied == APPLIED ? !is_there && is_always_told(command) : is_there)
        fail_msg("command %u at %llu is %s the history", command->which_body, (unsigned long long)next_index,
                 is_there ? "in" : "not in");
}

static enum applied apply(Command command) {
    struct error why;
    command.version = topology.protocol != 0 ? topology.protocol : PROTOCOL_FIRST;
    refused.text[0] = '\0';
    enum applied applied = topology_apply(&topology, &history, ++next_index, &command, &refused);
    check_history(&command, applied);
    if (topology_judge(&topology, &why) != OK) /* no member would start from a snapshot of it */
        fail_msg("%s", why.text);
    return applied;
}

static Command bootstrap_command(void) {
    Command command = {.which_body = Command_bootstrap_tag};
    command.body.bootstrap.cluster_id = 42;
    strcpy(command.body.bootstrap.cluster_name, "shop");
    command.body.bootstrap.settings = (Settings){.lease_ms = 2000};
    command.body.bootstrap.members_count = 3;
    for (unsigned i = 0; i < 3; i++)
        command.body.bootstrap.members[i] =
            (Member){.id = i + 1, .name = {'m', (char)('1' + i)}, .raft_id = 100 + i, .priority = 100};
    command.body.bootstrap.peers_count = 1;
    command.body.bootstrap.peers[0] = (Peer){.member = 1, .peer_host = "10.0.0.1", .peer_port = 7432};
    return command;
}

static Command assign_command(uint32_t epoch, uint32_t member) {
    Command command = {.epoch = epoch - 1, .which_body = Command_assign_tag};
    Assign *assign = &command.body.assign;
    *assign = (Assign){.epoch = epoch,
                       .seal_index = topology.seal_index,
                       .primary = {member, member},
                       .base = {epoch, 1000 * epoch},
                       .timeline = epoch + 1};
    assign->rule = (Rule){.generation = topology.generation + 1, .epoch = epoch, .primary = {member, member}};
    for (unsigned i = 0; i < 3; i++)
        assign->rule.voters[assign->rule.voters_count++] = 100 + i;
    return command;
}

static Command simple(pb_size_t body) {
    Command command = {.epoch = topology.epoch, .which_body = body};
    if (body == Command_open_tag)
        command.body.open.generation = topology.generation;
    return command;
}

static void to_epoch_one(void) {
    memset(&topology, 0, sizeof topology);
    memset(&history, 0, sizeof history);
    next_index = 0;
    assert_int_equal(apply(bootstrap_command()), APPLIED);
    for (uint32_t member = 1; member <= 3; member++) {
        Command data_id = {.which_body = Command_new_data_id_tag};
        data_id.body.new_data_id = (NewDataId){.member = member};
        assert_int_equal(apply(data_id), APPLIED);
        topology.members[member - 1].held_data_id = member;
    }
    assert_int_equal(apply(assign_command(1, 1)), APPLIED);
}

static void test_found_once(void **state) {
    (void)state;
    to_epoch_one();
    assert_string_equal(topology.cluster_name, "shop");
    assert_int_equal(topology.peers_count, 1);
    assert_string_equal(topology.peers[0].peer_host, "10.0.0.1");
    assert_int_equal(apply(bootstrap_command()), VOID_COMMAND);
    assert_int_equal(topology.cluster_id, 42);
}

static void test_epoch_commands(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_int_equal(apply(simple(Command_open_tag)), VOID_COMMAND);
    assert_int_equal(apply(assign_command(2, 2)), VOID_COMMAND); /* not sealed */
    assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
    assert_true(topology.sealed && !topology.open);
    assert_int_equal(apply(simple(Command_seal_tag)), VOID_COMMAND);
    assert_int_equal(apply(simple(Command_open_tag)), VOID_COMMAND);
    Command late = assign_command(2, 2);
    late.body.assign.seal_index--; /* chosen from answers to another seal */
    assert_int_equal(apply(late), VOID_COMMAND);
    late = assign_command(2, 2);
    late.body.assign.timeline++; /* timelines belong to epochs */
    assert_int_equal(apply(late), VOID_COMMAND);
    late = assign_command(2, 2);
    late.body.assign.epoch = late.body.assign.rule.epoch = 3; /* no epoch is left out */
    late.body.assign.timeline = 4;
    assert_int_equal(apply(late), VOID_COMMAND);
    late = assign_command(2, 2);
    late.body.assign.primary.data_id = 9; /* never given out */
    assert_int_equal(apply(late), VOID_COMMAND);
    Command chosen = assign_command(2, 2);
    chosen.body.assign.lost_bytes = 77;
    chosen.body.assign.loss_unknown = true;
    assert_int_equal(apply(chosen), APPLIED);
    const HistoryEntry *entry = &history.entries[history.entries_count - 1];
    assert_true(entry->lost_bytes == 77 && entry->loss_unknown); /* `ttorch history` tells it for ever */
    assert_true(entry->kind == HISTORY_ASSIGNED && entry->position.lsn == 2000);
    Command stale = simple(Command_seal_tag);
    stale.epoch = 1;
    assert_int_equal(apply(stale), VOID_COMMAND);
    assert_false(topology.sealed);
}

static Command rule_command(uint32_t generation, uint32_t standby) {
    Command command = simple(Command_rule_begin_tag);
    command.body.rule_begin.rule = (Rule){.generation = generation,
                                          .epoch = topology.epoch,
                                          .primary = topology.primary,
                                          .needed = 1,
                                          .standbys_count = 1};
    command.body.rule_begin.rule.standbys[0] = (DataId){standby, standby};
    for (unsigned i = 0; i < 3; i++)
        command.body.rule_begin.rule.voters[command.body.rule_begin.rule.voters_count++] = 100 + i;
    return command;
}

/* A member has come back under another raft id, and the votes cannot change now: a standby must be able to join. */
static void test_votes_stay_when_a_voter_is_gone(void **state) {
    (void)state;
    for (unsigned protocol = 1; protocol <= 2; protocol++) {
        to_epoch_one();
        topology.protocol = protocol;
        assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
        Command readmit = simple(Command_readmit_tag);
        readmit.body.readmit = (Readmit){.member = 3, .old_raft_id = topology.members[2].raft_id, .raft_id = 202};
        assert_int_equal(apply(readmit), APPLIED);
        assert_int_equal(apply(rule_command(2, 2)), protocol == 2 ? APPLIED : VOID_COMMAND);
    }
}

static void test_rules(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(rule_command(2, 2)), VOID_COMMAND); /* not open */
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_int_equal(apply(rule_command(3, 2)), VOID_COMMAND); /* a generation is missing */
    assert_int_equal(apply(rule_command(2, 2)), APPLIED);
    assert_int_equal(topology.rules_count, 2);
    assert_int_equal(apply(rule_command(3, 3)), APPLIED); /* a third is added, none is dropped */
    assert_int_equal(topology.rules_count, 3);
    Command done = simple(Command_rule_done_tag);
    done.body.rule_done.generation = 2;
    assert_int_equal(apply(done), VOID_COMMAND); /* done of the second says nothing about the third */
    assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
    done.body.rule_done.generation = 3;
    assert_int_equal(apply(done), VOID_COMMAND); /* a seal voids what was under way */
    assert_int_equal(topology.rules_count, 3);
    assert_int_equal(apply(assign_command(2, 2)), APPLIED);
    assert_int_equal(topology.rules_count, 4); /* the old rules stand beside the new epoch's */
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_int_equal(topology.rules_count, 1);
    assert_int_equal(topology.rules[0].epoch, 2);
}

static void must_refuse(Command command, const char *why) {
    assert_int_equal(apply(command), VOID_COMMAND);
    assert_string_equal(refused.text, why);
}

/* Whoever proposed a command logs why nothing came of it. */
static void test_why_a_command_is_void(void **state) {
    (void)state;
    memset(&topology, 0, sizeof topology);
    must_refuse(simple(Command_seal_tag), "the cluster has not been created yet");
    to_epoch_one();
    Command intent = simple(Command_set_intent_tag), leave = {.which_body = Command_leave_tag},
            recover = {.which_body = Command_recover_tag};
    intent.body.set_intent.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 2, .epoch = 1};
    must_refuse(intent, "the epoch is sealed or not open");
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    intent.body.set_intent.intent.epoch = 2;
    must_refuse(intent, "decided on another epoch");
    intent.body.set_intent.intent = (Intent){.kind = INTENT_FAILOVER, .from = 1, .epoch = 1};
    must_refuse(intent, "the cluster has a primary, or will have one soon");
    leave.body.leave = (Leave){.member = 9, .leaves = true};
    must_refuse(leave, "there is no such member");
    recover.body.recover = (Recover){.old_cluster_id = 41, .cluster_id = 43, .survivor = {2, 2}};
    must_refuse(recover, "it is about another cluster");
    recover.body.recover.old_cluster_id = 42;
    recover.body.recover.survivor.data_id = 0;
    must_refuse(recover, "the survivor has no data that was the cluster's");
    assert_int_equal(apply(rule_command(2, 2)), APPLIED);
    assert_int_equal(apply(rule_command(3, 3)), APPLIED);
    Command both = rule_command(4, 2);
    both.body.rule_begin.rule.standbys[both.body.rule_begin.rule.standbys_count++] = (DataId){3, 3};
    assert_int_equal(apply(both), APPLIED);
    must_refuse(rule_command(topology.generation + 1, 2), "too many changes of the rule are in progress");
    assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
    Command assign = assign_command(2, 2);
    assign.body.assign.rule.primary.member = 3;
    must_refuse(assign, "its rule is not one for this primary");
    assign = assign_command(2, 2);
    assign.body.assign.rule.voters[0] = 999;
    must_refuse(assign, "decided on other voters");
    const char *no_data = "no such data directory was ever given a number";
    must_refuse(assign_command(2, 9), no_data);
    topology.members[1].witness = true;
    must_refuse(assign_command(2, 2), no_data);
    topology.members[1].witness = false;
    topology.members[1].observer = true;
    must_refuse(assign_command(2, 2), no_data);
    topology.members[1].observer = false;
    topology.members[1].held_data_id = 0;
    must_refuse(assign_command(2, 2), "another data directory has taken its place since it answered");
    leave.body.leave.member = 2;
    assert_int_equal(apply(leave), APPLIED);
    leave.body.leave.member = 3;
    assert_int_equal(apply(leave), APPLIED);
    leave.body.leave.member = 1;
    must_refuse(leave, "no other member has the data");
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    intent.body.set_intent.intent = (Intent){.kind = INTENT_RELEASE, .from = 1, .epoch = 1};
    assert_int_equal(apply(intent), APPLIED);
    must_refuse(simple(Command_seal_tag), "the cluster is being released");
    memset(&topology, 0, sizeof topology);
    assert_int_equal(apply(bootstrap_command()), APPLIED);
    must_refuse(recover, "the cluster never had a primary, so there is nothing to recover");
}

static Command rule_without_standbys(void) {
    Command command = rule_command(topology.generation + 1, 2);
    command.body.rule_begin.rule.standbys_count = 0;
    command.body.rule_begin.rule.needed = 0;
    return command;
}

/* An operator's change to `strict` overtakes what the coordinator has decided before. */
static void test_strict_voids_a_late_rule_without_standbys(void **state) {
    (void)state;
    const char *too_weak = "durability is strict now, and its rule waits for no standby";
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    topology.settings.durability = DURABILITY_STRICT;
    assert_int_equal(apply(rule_without_standbys()), APPLIED); /* as older releases apply it */
    topology.protocol = PROTOCOL_OF_GRANTS;
    assert_int_equal(apply(rule_command(topology.generation + 1, 2)), APPLIED);
    Command rule = rule_without_standbys();
    must_refuse(rule, too_weak);
    rule.body.rule_begin.rule.waits = true;
    assert_int_equal(apply(rule), APPLIED);

    assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
    Command assign = assign_command(2, 2);
    must_refuse(assign, too_weak);
    assign.body.assign.rule.waits = true;
    assert_int_equal(apply(assign), APPLIED);
}

static void test_strict_lets_an_adopted_server_commit_alone(void **state) {
    (void)state;
    memset(&topology, 0, sizeof topology);
    assert_int_equal(apply(bootstrap_command()), APPLIED);
    assert_int_equal(apply((Command){.which_body = Command_new_data_id_tag, .body.new_data_id.member = 1}), APPLIED);
    topology.members[0].held_data_id = 1;
    topology.settings.durability = DURABILITY_STRICT;
    topology.protocol = PROTOCOL_OF_GRANTS;
    Command assign = assign_command(1, 1);
    must_refuse(assign, "durability is strict now, and its rule waits for no standby");
    assign.body.assign.base.timeline = 0; /* it runs already */
    assert_int_equal(apply(assign), APPLIED);
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_int_equal(apply(rule_without_standbys()), APPLIED);
}

/* Members that lost their state come back under new raft ids. A rule that names the former ones gives nobody a lease.
 */
static void test_an_epoch_may_begin_with_new_voters(void **state) {
    static const struct {
        unsigned came_back; /* so many of the three voters */
        uint32_t protocol;
        enum applied applied;
    } rows[] = {{1, 2, VOID_COMMAND}, {2, 1, VOID_COMMAND}, {2, 2, APPLIED}, {3, 2, APPLIED}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        to_epoch_one();
        assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
        assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
        topology.protocol = rows[i].protocol;
        Command assign = assign_command(2, 1);
        for (unsigned j = 0; j < rows[i].came_back; j++)
            assign.body.assign.rule.voters[j] = topology.members[j].raft_id = 900 + j;
        assert_int_equal(apply(assign), rows[i].applied);
    }
}

static Command weakened_command(void) {
    Command command = simple(Command_weakened_tag);
    command.body.weakened.generation = topology.generation;
    return command;
}

static void test_weakened(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(weakened_command()), VOID_COMMAND); /* the first rule asks nobody */
    Command open = simple(Command_open_tag);
    assert_int_equal(apply(open), APPLIED);
    assert_int_equal(apply(rule_command(2, 2)), APPLIED);
    Command done = simple(Command_rule_done_tag), weakened = weakened_command();
    done.body.rule_done.generation = 2;
    assert_int_equal(apply(weakened), APPLIED);
    assert_int_equal(topology.rules_count, 2); /* a rule of nobody covers what the others asked for */
    assert_int_equal(topology.rules[0].needed, 0);
    assert_int_equal(topology.rules[1].needed, 1);
    assert_int_equal(topology.rules[1].generation, topology.generation); /* it has to be put in force anew */
    assert_true(topology_is_weakened(&topology));
    assert_int_equal(apply(weakened), VOID_COMMAND);
    assert_int_equal(apply(done), VOID_COMMAND); /* decided before it was known */
    unsigned entries = history.entries_count;
    assert_int_equal(apply(weakened_command()), APPLIED);
    assert_int_equal(history.entries_count, entries); /* told once */
    assert_int_equal(topology.rules_count, 2);
    done.body.rule_done.generation = topology.generation;
    assert_int_equal(apply(done), APPLIED);
    assert_false(topology_is_weakened(&topology));
    assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
    Command chosen = assign_command(2, 2);
    chosen.body.assign.rule.needed = 1;
    chosen.body.assign.rule.standbys_count = 1;
    chosen.body.assign.rule.standbys[0] = (DataId){3, 1};
    assert_int_equal(apply(weakened_command()), APPLIED); /* in time for the choice, */
    assert_int_equal(apply(chosen), VOID_COMMAND);        /* which has to be made again */
    chosen.body.assign.rule.generation = topology.generation + 1;
    assert_int_equal(apply(chosen), APPLIED);
    open = simple(Command_open_tag);
    assert_int_equal(apply(weakened_command()), APPLIED);
    assert_int_equal(apply(open), VOID_COMMAND);
}

static void test_failing_epochs_are_bounded(void **state) {
    (void)state;
    to_epoch_one();
    for (uint32_t epoch = 2; epoch < 40; epoch++) {
        assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
        assert_int_equal(apply(assign_command(epoch, 1 + epoch % 2)), APPLIED);
        assert_in_range(topology.rules_count, 1, 3);
    }
    assert_int_equal(topology.epochs_count, EPOCHS_MAX);
    assert_int_equal(topology.epochs[EPOCHS_MAX - 1].epoch, 39);
}

static void test_member_commands(void **state) {
    (void)state;
    to_epoch_one();
    Command started = {.which_body = Command_started_tag};
    started.body.started = (Started){.member = 2, .raft_id = 101, .start_count = 5};
    assert_int_equal(apply(started), APPLIED);
    assert_int_equal(apply(started), APPLIED); /* repeated by a retry */
    started.body.started.start_count = 4;
    assert_int_equal(apply(started), VOID_COMMAND); /* a disk from the past */
    started.body.started = (Started){.member = 2, .raft_id = 101, .start_count = 5, .start_id = 1};
    assert_int_equal(apply(started), VOID_COMMAND); /* a copy of that disk */
    started.body.started = (Started){.member = 2, .raft_id = 999, .start_count = 9};
    assert_int_equal(apply(started), VOID_COMMAND); /* a stranger under its name */
    Command data_id = {.which_body = Command_new_data_id_tag};
    data_id.body.new_data_id = (NewDataId){.member = 1, .former_data_id = 1};
    assert_int_equal(apply(data_id), VOID_COMMAND); /* the primary keeps its data directory */
    data_id.body.new_data_id = (NewDataId){.member = 2, .former_data_id = 2};
    assert_int_equal(apply(data_id), APPLIED);
    assert_int_equal(apply(data_id), VOID_COMMAND); /* numbers are never given twice */
    data_id.body.new_data_id = (NewDataId){.member = 9};
    assert_int_equal(apply(data_id), VOID_COMMAND); /* there is no such member */
    topology.members[2].witness = true;
    data_id.body.new_data_id = (NewDataId){.member = 3, .former_data_id = topology.members[2].data_id};
    assert_int_equal(apply(data_id), VOID_COMMAND);
}

/* Two copies of m2's data directory 1, which has ticket 7. */
static void test_one_copy_is_the_data_directory(void **state) {
    (void)state;
    to_epoch_one();
    topology.members[1].held_data_id = 0;
    topology.members[1].start_id = 5;
    Command claim = {.which_body = Command_claim_tag};
    claim.body.claim = (Claim){.member = 2, .data_id = 2, .former_ticket = 0, .ticket = 7, .start_id = 5};
    assert_int_equal(apply(claim), APPLIED);
    claim.body.claim.former_ticket = 7;
    claim.body.claim.ticket = 8;
    assert_int_equal(apply(claim), APPLIED);
    assert_int_equal(apply(claim), APPLIED); /* repeated by a retry */
    claim.body.claim.ticket = 9;
    assert_int_equal(apply(claim), VOID_COMMAND); /* the other copy */
    claim.body.claim = (Claim){.member = 2, .data_id = 2, .former_ticket = 8, .ticket = 10, .start_id = 4};
    assert_int_equal(apply(claim), VOID_COMMAND); /* of a daemon that has been started anew since */
    claim.body.claim = (Claim){.member = 2, .data_id = 9, .former_ticket = 8, .ticket = 10, .start_id = 5};
    assert_int_equal(apply(claim), VOID_COMMAND); /* a number that nobody has given out */
    Command disown = {.which_body = Command_disown_tag};
    disown.body.disown = (Disown){.member = 2, .data_id = 2, .ticket = 7};
    assert_int_equal(apply(disown), VOID_COMMAND); /* decided on an earlier one */
    disown.body.disown.ticket = 8;
    assert_int_equal(apply(disown), APPLIED);
    claim.body.claim = (Claim){.member = 2, .data_id = 2, .former_ticket = 8, .ticket = 10, .start_id = 5};
    assert_int_equal(apply(claim), VOID_COMMAND);
}

/* m4 is invited until 5000 ms, comes, changes and goes. */
static void test_members_come_and_go(void **state) {
    (void)state;
    to_epoch_one();
    Command add = {.which_body = Command_add_member_tag}, come = {.which_body = Command_readmit_tag},
            set = {.which_body = Command_set_member_tag}, leave = {.which_body = Command_leave_tag},
            forget = {.which_body = Command_forget_tag};
    add.body.add_member = (AddMember){.name = "m4", .priority = 100, .invited_until_ms = 5000};
    assert_int_equal(apply(add), APPLIED);
    assert_int_equal(topology.members[3].id, 4);
    come.body.readmit = (Readmit){.member = 4};
    assert_int_equal(apply(come), VOID_COMMAND); /* without a raft id */
    come.body.readmit.raft_id = 104;
    come.wall_ms = 5001;
    assert_int_equal(apply(come), VOID_COMMAND); /* too late */
    come.wall_ms = 5000;
    assert_int_equal(apply(come), APPLIED);
    assert_int_equal(apply(come), VOID_COMMAND); /* somebody has come under that name */
    assert_int_equal(topology.members[3].raft_id, 104);
    assert_true(topology.members[3].invited_until_ms == 0); /* it may come back whenever it has lost its Raft log */
    come.body.readmit.old_raft_id = 104;
    assert_int_equal(apply(come), VOID_COMMAND); /* it would come back as what it was */
    come.body.readmit.raft_id = 0;
    assert_int_equal(apply(come), VOID_COMMAND);

    set.body.set_member = (SetMember){.member = 4, .priority = 7, .zone = "north"};
    assert_int_equal(apply(set), APPLIED);
    assert_int_equal(topology.members[3].priority, 7);
    assert_string_equal(topology.members[3].zone, "north");
    set.body.set_member.member = 9;
    assert_int_equal(apply(set), VOID_COMMAND);

    forget.body.forget.member = leave.body.leave.member = 4;
    assert_int_equal(apply(forget), VOID_COMMAND); /* it does not leave */
    assert_int_equal(apply(leave), VOID_COMMAND);
    leave.body.leave.leaves = true;
    assert_int_equal(apply(leave), APPLIED);
    assert_int_equal(apply(leave), VOID_COMMAND);
    topology.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 2, .epoch = 1};
    assert_int_equal(apply(forget), APPLIED);
    assert_int_equal(topology.members_count, 3);
    assert_null(topology_member(&topology, 4));
    assert_int_equal(topology.intent.to, 2); /* it had no part in that */
    leave.body.leave.member = 1;
    assert_int_equal(apply(leave), VOID_COMMAND); /* the primary */
    leave.body.leave.member = forget.body.forget.member = 2;
    assert_int_equal(apply(leave), APPLIED);
    topology.rules[0].standbys[0] = (DataId){2, 2};
    topology.rules[0].standbys_count = 1;
    assert_int_equal(apply(forget), VOID_COMMAND); /* a rule needs its vote, */
    topology.rules[0].voters_count = 1;
    assert_int_equal(apply(forget), VOID_COMMAND); /* and its data */
    topology.rules[0].standbys_count = 0;
    assert_int_equal(apply(forget), APPLIED);
}

static void test_requests_end(void **state) {
    (void)state;
    to_epoch_one();
    Command end = {.which_body = Command_end_intent_tag};
    topology.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 2, .epoch = 1, .number = 5};
    end.body.end_intent.number = 4;
    assert_int_equal(apply(end), VOID_COMMAND); /* an earlier one */
    end.body.end_intent.number = 5;
    assert_int_equal(apply(end), APPLIED);
    assert_int_equal(topology.intent.kind, INTENT_NONE);
    assert_int_equal(apply(end), VOID_COMMAND);
    topology.intent = (Intent){.kind = INTENT_RELEASE, .from = 1, .epoch = 1, .number = 5};
    assert_int_equal(apply(end), VOID_COMMAND); /* never taken back */
}

static void test_messages(void **state) {
    static const struct {
        Message message;
        status believed;
    } rows[] = {
        {{.which_body = Message_renew_tag, .body.renew = {.epoch = 3, .duration_ms = LEASE_MS_MAX}}, OK},
        {{.which_body = Message_renew_tag, .body.renew = {.epoch = 3, .duration_ms = LEASE_MS_MAX + 1}}, FAILED},
        {{.which_body = Message_grant_tag, .body.grant = {.epoch = 3, .duration_ms = LEASE_MS_MAX}}, OK},
        {{.which_body = Message_grant_tag, .body.grant = {.epoch = 3, .duration_ms = LEASE_MS_MAX + 1}}, FAILED}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint8_t bytes[256];
        static Message message;
        struct error why;
        size_t length = message_encode(&rows[i].message, bytes, sizeof bytes);
        assert_true(length > 0);
        assert_int_equal(message_decode(&message, bytes, length, &why), rows[i].believed);
        assert_int_equal(message.which_body, rows[i].message.which_body);
        assert_int_equal(message_decode(&message, bytes, length - 1, &why), FAILED);
    }
}

/* What a member sends as text is written into files, tables and logs, so line breaks in it become spaces. */
static void test_texts_are_one_line(void **state) {
    (void)state;
    static Message message = {.which_body = Message_observation_tag}, decoded;
    static uint8_t bytes[FRAME_BYTES_MAX];
    struct error why;
    Observation *seen = &message.body.observation;
    seen->member = 1;
    strcpy(seen->trouble, "a\nb");
    seen->senders_count = 2;
    strcpy(seen->senders[0].state, "a\tb");
    strcpy(seen->senders[1].state, "a\x7f\rb");
    size_t length = message_encode(&message, bytes, sizeof bytes);
    assert_int_equal(message_decode(&decoded, bytes, length, &why), OK);
    assert_string_equal(decoded.body.observation.trouble, "a b");
    assert_string_equal(decoded.body.observation.senders[0].state, "a b");
    assert_string_equal(decoded.body.observation.senders[1].state, "a  b");
}

/* m4 is an observer that was not there at the bootstrap. */
static void test_observers(void **state) {
    (void)state;
    Command bootstrapping = bootstrap_command();
    memset(&topology, 0, sizeof topology);
    next_index = 0;
    bootstrapping.body.bootstrap.members_count = 4;
    bootstrapping.body.bootstrap.members[3] = (Member){.id = 4, .name = "m4", .observer = true};
    for (unsigned i = 0; i < 3; i++)
        bootstrapping.body.bootstrap.members[i].observer = true;
    assert_int_equal(apply(bootstrapping), VOID_COMMAND); /* nobody would vote */
    for (unsigned i = 0; i < 3; i++)
        bootstrapping.body.bootstrap.members[i].observer = false;
    assert_int_equal(apply(bootstrapping), APPLIED);
    assert_int_equal(topology_voters(&topology), 3);
    assert_int_equal(topology_data_members(&topology), 3);
    assert_false(topology_votes(&topology, &topology.members[3]));
    Command admit = {.which_body = Command_readmit_tag};
    admit.body.readmit = (Readmit){.member = 4, .old_raft_id = 7, .raft_id = 104};
    assert_int_equal(apply(admit), VOID_COMMAND);
    admit.body.readmit.old_raft_id = 0;
    assert_int_equal(apply(admit), APPLIED);
    assert_int_equal(topology.members[3].raft_id, 104);
    for (uint32_t member = 1; member <= 4; member++) {
        Command data_id = {.which_body = Command_new_data_id_tag};
        data_id.body.new_data_id = (NewDataId){.member = member};
        assert_int_equal(apply(data_id), APPLIED);
        topology.members[member - 1].held_data_id = member;
    }
    assert_int_equal(apply(assign_command(1, 4)), VOID_COMMAND);
    assert_int_equal(apply(assign_command(1, 1)), APPLIED);
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_int_equal(apply(rule_command(2, 4)), VOID_COMMAND);
    Command intent = simple(Command_set_intent_tag);
    intent.body.set_intent.intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 4, .epoch = 1};
    assert_int_equal(apply(intent), VOID_COMMAND);
}

static void test_a_member_moves(void **state) {
    (void)state;
    to_epoch_one();
    Member *member = &topology.members[1];
    member->postgres_port = 5432;
    strcpy(member->postgres_host, "10.0.0.2");
    Command move = {.which_body = Command_address_tag};
    move.body.address =
        (Address){.member = 2, .raft_id = member->raft_id + 1, .postgres_host = "10.0.0.9", .postgres_port = 5433};
    assert_int_equal(apply(move), VOID_COMMAND); /* said by one that has been replaced */
    move.body.address.raft_id = member->raft_id;
    move.body.address.postgres_port = 65536;
    assert_int_equal(apply(move), VOID_COMMAND);
    move.body.address.postgres_port = 5433;
    static const char *const harmful[] = {"",    "all",     "samenet", "10.1",    "0x7f000001",
                                          "a b", "a\nhost", "a'",      ".example"};
    for (unsigned i = 0; i < sizeof harmful / sizeof *harmful; i++) {
        strcpy(move.body.address.postgres_host, harmful[i]);
        assert_int_equal(apply(move), VOID_COMMAND);
    }
    strcpy(move.body.address.postgres_host, "10.0.0.9");
    assert_int_equal(apply(move), VOID_COMMAND); /* who votes listens for the others */
    strcpy(move.body.address.peer_host, "10.0.0.9");
    move.body.address.peer_port = 7432;
    assert_int_equal(apply(move), APPLIED);
    assert_string_equal(member->postgres_host, "10.0.0.9");
    assert_int_equal(member->postgres_port, 5433);
    topology.peers_count = VOTERS_MAX;
    for (uint32_t i = 0; i < VOTERS_MAX; i++)
        topology.peers[i] = (Peer){.member = i + 3, .peer_host = "db", .peer_port = 7432};
    assert_int_equal(apply(move), APPLIED); /* others find it all the same */
    assert_int_equal(topology.peers_count, VOTERS_MAX);
}

/* Each member speaks for itself; what concerns all is for voters to decide. */
static void test_proposers(void **state) {
    (void)state;
    to_epoch_one();
    topology.members[2].observer = true;
    Command note = {.which_body = Command_note_tag}, weakened = weakened_command(), seal = simple(Command_seal_tag);
    note.body.note.member = 2;
    const struct {
        const Command *command;
        const char *name;
        status expected;
    } rows[] = {{&note, "m1", FAILED}, {&note, "m2", OK},         {&note, "m3", FAILED}, {&note, "m9", FAILED},
                {&weakened, "m1", OK}, {&weakened, "m2", FAILED}, {&seal, "m2", OK},     {&seal, "m3", FAILED}};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct error error;
        assert_int_equal(command_check_proposer(&topology, rows[i].command, rows[i].name, &error), rows[i].expected);
    }
}

static enum applied add_token(const char *name, Right right, uint64_t wall_ms, uint64_t expires_ms) {
    Command add = {.which_body = Command_add_token_tag, .wall_ms = wall_ms};
    Token *token = &add.body.add_token.token;
    *token = (Token){.right = right, .expires_ms = expires_ms, .hash = {(uint8_t)right}};
    snprintf(token->name, sizeof token->name, "%s", name);
    return apply(add);
}

static void test_tokens(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(add_token("deploy", RIGHT_OPERATE, 1000, 5000), APPLIED);
    assert_int_equal(add_token("deploy", RIGHT_ADMIN, 4999, 0), VOID_COMMAND); /* it is somebody's */
    assert_int_equal(add_token("Deploy", RIGHT_READ, 1000, 0), VOID_COMMAND);
    assert_int_equal(add_token("", RIGHT_READ, 1000, 0), VOID_COMMAND);
    assert_int_equal(add_token("nothing", RIGHT_NONE, 1000, 0), VOID_COMMAND);
    assert_int_equal(add_token("more", RIGHT_ADMIN + 1, 1000, 0), VOID_COMMAND);
    assert_int_equal(topology_token(&topology, "deploy")->right, RIGHT_OPERATE);

    char name[] = "t00";
    for (unsigned i = 1; i < TOKENS_MAX; i++) {
        name[1] = (char)('0' + i / 10);
        name[2] = (char)('0' + i % 10);
        assert_int_equal(add_token(name, RIGHT_ADMIN, 1000, 0), APPLIED);
    }
    assert_int_equal(add_token("one-more", RIGHT_READ, 5000, 0), VOID_COMMAND);
    assert_int_equal(add_token("deploy", RIGHT_READ, 5000, 0), APPLIED); /* in the place of the one that has expired */
    assert_int_equal(topology_token(&topology, "deploy")->right, RIGHT_READ);

    Command revoke = {.which_body = Command_revoke_token_tag, .body.revoke_token.name = "t01"};
    assert_int_equal(apply(revoke), APPLIED);
    assert_int_equal(apply(revoke), VOID_COMMAND);
    assert_null(topology_token(&topology, "t01"));
    assert_non_null(topology_token(&topology, "t02"));
    assert_int_equal(topology.tokens_count, TOKENS_MAX - 1);
}

static Command add_slot(const char *name, const char *plugin, bool made) {
    Command command = {.version = 2, .which_body = Command_add_slot_tag};
    Slot *slot = &command.body.add_slot.slot;
    *slot = (Slot){.logical = *plugin != '\0', .made = made};
    snprintf(slot->name, sizeof slot->name, "%s", name);
    snprintf(slot->plugin, sizeof slot->plugin, "%s", plugin);
    snprintf(slot->database, sizeof slot->database, "%s", *plugin != '\0' ? "shop" : "");
    return command;
}

static void test_slots_of_subscribers(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = 2;
    must_refuse(add_slot("cdc", "pgoutput", true), "no request waits for this slot");
    assert_int_equal(apply(add_slot("cdc", "pgoutput", false)), APPLIED);
    must_refuse(add_slot("cdc", "", false), "a slot with this name already exists");
    assert_int_equal(apply(add_slot("cdc", "pgoutput", true)), APPLIED); /* the primary has made it */
    assert_true(history.slots[0].made);
    static const char *const wrong[] = {"", "Cdc", "a b", "a'b", "ttorch_m2"};
    for (unsigned i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(apply(add_slot(wrong[i], "", false)), VOID_COMMAND);
    assert_int_equal(apply(add_slot("archive", "", false)), APPLIED);

    Command drop = {.version = 2, .which_body = Command_drop_slot_tag, .body.drop_slot.name = "cdc"};
    assert_int_equal(apply(drop), APPLIED); /* members remove it now */
    assert_true(history.slots[0].dropped);
    assert_int_equal(apply(drop), APPLIED); /* they have */
    assert_int_equal(history.slots_count, 1);
    assert_string_equal(history.slots[0].name, "archive");
    must_refuse(drop, "the cluster has no slot with this name");

    /* Nothing of one is left for the next one: members compare what they send each other byte for byte. */
    static const Slot nothing;
    strcpy(drop.body.drop_slot.name, "archive");
    assert_int_equal(apply(drop), APPLIED);
    assert_int_equal(apply(add_slot("archive", "", false)), APPLIED); /* wanted again before all have removed it */
    assert_false(history.slots[0].dropped);
    assert_int_equal(apply(drop), APPLIED);
    assert_int_equal(apply(drop), APPLIED);
    assert_int_equal(history.slots_count, 0);
    assert_memory_equal(&history.slots[0], &nothing, sizeof nothing);
    assert_memory_equal(&history.slots[1], &nothing, sizeof nothing);
}

/* ---- codecs ---- */

static void test_snapshot_roundtrip(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(add_token("deploy", RIGHT_OPERATE, 1000, 5000), APPLIED);
    Snapshot *before = calloc(1, sizeof *before), *after = calloc(1, sizeof *after);
    uint8_t *bytes = malloc(SNAPSHOT_BYTES_MAX);
    before->version = PROTOCOL_VERSION;
    before->topology = topology;
    before->history = history;
    size_t length = snapshot_encode(before, bytes, SNAPSHOT_BYTES_MAX);
    assert_true(length > 0);
    struct error error;
    assert_int_equal(snapshot_decode(after, bytes, length, &error), OK);
#ifndef __clang__ /* which leaves the padding of a compound literal undefined */
    assert_memory_equal(&before->topology, &after->topology, sizeof topology);
#endif
    assert_int_equal(snapshot_decode(after, bytes, length - 1, &error), FAILED);
    assert_non_null(strstr(error.text, "malformed snapshot"));
    before->version = PROTOCOL_VERSION + 1;
    length = snapshot_encode(before, bytes, SNAPSHOT_BYTES_MAX);
    assert_int_equal(snapshot_decode(after, bytes, length, &error), FAILED);
    assert_non_null(strstr(error.text, "upgrade"));
    free(before);
    free(after);
    free(bytes);
}

/* Whoever sent it: what operators read in their terminals and logs has no control characters. */
static void test_texts_of_a_snapshot_are_clean(void **state) {
    (void)state;
    to_epoch_one();
    Snapshot *before = calloc(1, sizeof *before), *after = calloc(1, sizeof *after);
    uint8_t *bytes = malloc(SNAPSHOT_BYTES_MAX);
    struct error error;
    before->version = PROTOCOL_VERSION;
    before->topology = topology;
    before->history = history;
    assert_true(history.entries_count > 0);
    for (unsigned sent = 0; sent < 2; sent++) {
        strcpy(before->history.entries[0].reason, "sealed\x1b[2J\nm9 joined");
        strcpy(before->history.backup.last.failure, "no\rspace");
        size_t length = snapshot_encode(before, bytes, SNAPSHOT_BYTES_MAX);
        assert_int_equal(snapshot_decode(after, bytes, length, &error), OK);
        assert_string_equal(after->history.entries[0].reason, "sealed [2J m9 joined");
        assert_string_equal(after->history.backup.last.failure, "no space");
    }
    free(before);
    free(after);
    free(bytes);
}

static void test_unknown_fields_are_tolerated(void **state) {
    (void)state;
    Command command = simple(Command_seal_tag), decoded;
    command.version = PROTOCOL_VERSION;
    uint8_t bytes[COMMAND_BYTES_MAX];
    assert_int_equal(command_encode(&command, bytes, 1), 0); /* it does not fit */
    size_t length = command_encode(&command, bytes, sizeof bytes);
    bytes[length++] = 0xF8; /* field 4095, varint */
    bytes[length++] = 0xFF;
    bytes[length++] = 0x01;
    bytes[length++] = 0x07;
    struct error error;
    assert_int_equal(command_decode(&decoded, bytes, length, &error), OK);
    assert_int_equal(decoded.which_body, Command_seal_tag);
}

/* Its rule goes with an epoch in which nothing was ever written; but not if the primary's daemon started anew in it,
 * nor with a rule that took the place of an older one. */
static void test_unwritten_epochs_leave_no_rule(void **state) {
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        to_epoch_one();
        assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
        assert_int_equal(apply(simple(Command_seal_tag)), APPLIED);
        assert_int_equal(apply(assign_command(2, i == 2 ? 1 : 2)), APPLIED); /* 2: by the same rule as before */
        Command started = {.which_body = Command_started_tag};
        started.body.started = (Started){.member = 2, .raft_id = 101, .start_count = 7};
        if (i == 1)
            assert_int_equal(apply(started), APPLIED);
        Command seal = simple(Command_seal_tag);
        seal.body.seal.unwritten = i < 3;
        assert_int_equal(apply(seal), APPLIED);
        static const struct { unsigned count, newest; } left[] = {{1, 1}, {2, 2}, {1, 2}, {2, 2}};
        assert_int_equal(topology.rules_count, left[i].count);
        assert_int_equal(topology.rules[topology.rules_count - 1].epoch, left[i].newest);
    }
}

/* One member goes on alone. The others vote again once they have started under new raft ids. */
static void test_recover(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    Command recover = {.which_body = Command_recover_tag};
    recover.body.recover = (Recover){.old_cluster_id = 7, .cluster_id = 43, .survivor = {2, 2}};
    assert_int_equal(apply(recover), VOID_COMMAND); /* of another cluster */
    recover.body.recover.old_cluster_id = 42;
    assert_int_equal(apply(recover), APPLIED);
    assert_true(topology.sealed && topology.epoch == 1 + RECOVER_JUMP && topology.rules_count == 1);
    assert_int_equal(topology_voters(&topology), 1);
    assert_true(topology_votes(&topology, &topology.members[1]));
    assert_int_equal(topology.newest_data_id, 3 + RECOVER_JUMP);
    assert_int_equal(apply(recover), VOID_COMMAND); /* a late proposal */

    Command started = {.which_body = Command_started_tag}, admit = {.which_body = Command_readmit_tag};
    started.body.started = (Started){.member = 1, .raft_id = 100, .start_count = 9};
    assert_int_equal(apply(started), VOID_COMMAND); /* the lost one itself */
    admit.body.readmit = (Readmit){.member = 1, .raft_id = 900};
    assert_int_equal(apply(admit), APPLIED);
    assert_int_equal(topology_voters(&topology), 1);
    started.body.started = (Started){.member = 1, .raft_id = 900, .start_count = 1};
    assert_int_equal(apply(started), APPLIED);
    assert_int_equal(topology_voters(&topology), 1); /* until a rule names it */
    assert_non_null(topology_full_member(&topology, 1));
}

/* The survivor may not know that an operator has stopped it before a mistake. */
static void test_recover_stops_a_delayed_replica(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    topology.members[2].observer = true;
    topology.members[2].delay_s = 3600;
    Command recover = {.which_body = Command_recover_tag};
    recover.body.recover = (Recover){.old_cluster_id = 42, .cluster_id = 43, .survivor = {2, 2}};
    assert_int_equal(apply(recover), APPLIED);
    assert_int_equal(history.replay_stops_count, 1);
    assert_int_equal(history.replay_stops[0].member, topology.members[2].id);
}

/* All hosts of a cluster were lost. Its backup takes the place of the empty data of a new cluster. */
static void test_restore_of_a_lost_cluster(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    topology.protocol = 2;
    topology.system_identifier = 77;
    Command restore = {.which_body = Command_restore_tag, .version = 2};
    restore.body.restore = (Restore){.member = 2, .timeline = 5000, .system_identifier = 88};
    assert_int_equal(apply(restore), VOID_COMMAND); /* other members have data of the new cluster */
    for (unsigned i = 0; i < topology.members_count; i++)
        topology.members[i].witness = topology.members[i].id != 2;
    assert_int_equal(apply(restore), APPLIED);
    assert_int_equal(topology.system_identifier, 88);
    assert_true(topology.timeline_offset + topology.epoch > 5000);
    assert_int_equal(history.entries[history.entries_count - 1].position.timeline, 0);
}

/* A copy of the cluster has put high timelines into the archive, and the restored data is above them. */
static void test_restore_above_foreign_timelines(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    topology.protocol = PROTOCOL_OF_GRANTS;
    uint32_t offset = topology.timeline_offset;
    Command restore = {.which_body = Command_restore_tag, .version = PROTOCOL_OF_GRANTS};
    restore.body.restore = (Restore){.member = 2, .timeline = UINT32_MAX};
    assert_int_equal(apply(restore), VOID_COMMAND);
    restore.body.restore.timeline = 5000;
    assert_int_equal(apply(restore), APPLIED);
    assert_int_equal(topology.timeline_offset, offset);
    assert_int_equal(offset + topology.epoch, 5001);
}

/* The backup is from before a major upgrade. Until its data is chosen, the cluster can still give the restore up. */
static void test_restore_of_a_former_version(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    topology.protocol = PROTOCOL_OF_GRANTS;
    topology.system_identifier = 77;
    topology.major = 17;
    history.backup.settings.size = 1;
    Command restore = {.which_body = Command_restore_tag, .version = PROTOCOL_OF_GRANTS};
    restore.body.restore = (Restore){.member = 2, .timeline = topology.timeline_offset + 50};
    assert_int_equal(apply(restore), APPLIED);
    assert_true(topology.major == 17 && topology.system_identifier == 77 && topology.data_floor == 0);
    DataId restored = topology.primary;
    topology.members[1].held_data_id = restored.data_id;
    Command assign = assign_command(topology.epoch + 1, 2);
    assign.version = PROTOCOL_OF_GRANTS;
    assign.body.assign.primary = assign.body.assign.rule.primary = restored;
    assign.body.assign.timeline = topology.timeline_offset + topology.epoch + 1;
    assign.body.assign.system_identifier = 88;
    assign.body.assign.major = 15;
    history.upgrade = (Upgrade){.number = 1, .phase = UPGRADE_FINISHING, .from_major = 15, .to_major = 17};
    history.upgrade.is_switched = true;
    history.upgrade.exchanged_copy = 1;
    assert_int_equal(apply(assign), APPLIED);
    assert_true(history.upgrade.phase == UPGRADE_NONE && !history.upgrade.is_switched);
    assert_true(history.upgrade.exchanged_copy > 1);
    assert_true(topology.major == 15 && topology.system_identifier == 88 && !backup_is_read_only(&history.backup));
    assert_true(topology.members[0].held_data_id <= topology.data_floor && topology.data_floor < restored.data_id);
    assert_true(topology.members[0].data_id > restored.data_id);

    Command done = {.which_body = Command_backup_done_tag, .version = PROTOCOL_OF_GRANTS};
    done.body.backup_done = (BackupRun){.member = 2, .ended_ms = 9, .began_index = history.backup.version_index - 1};
    assert_int_equal(apply(done), VOID_COMMAND); /* it is of the other version */
    done.body.backup_done.began_index = history.backup.version_index;
    assert_int_equal(apply(done), APPLIED);
    assert_int_equal(history.backup.version_index, 0);
}

/* One member has restored a backup. Until it is the primary with that, no other data directory counts. */
static void test_restore(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    uint32_t newest = topology.timeline_offset + 1, data_ids = topology.newest_data_id;
    Command restore = {.which_body = Command_restore_tag, .version = 2};
    restore.body.restore = (Restore){.member = 2, .timeline = newest + 50};
    assert_int_equal(apply(restore), VOID_COMMAND); /* a member may not know it yet */
    topology.protocol = 2;
    restore.body.restore.timeline = newest;
    assert_int_equal(apply(restore), VOID_COMMAND); /* another member may have other WAL on that timeline */
    restore.body.restore.timeline = newest + RECOVER_JUMP;
    assert_int_equal(apply(restore), VOID_COMMAND); /* the next primary would have to go back */
    restore.body.restore.timeline = newest + 50;
    topology.jobs_count = 1;
    topology.jobs[0] = (Job){.kind = JOB_RESTART, .number = 3};
    assert_int_equal(apply(restore), APPLIED);
    assert_int_equal(history.entries[history.entries_count - 1].position.timeline, newest); /* is given up */
    assert_int_equal(topology.jobs_count, 0); /* it was asked for in another time */
    assert_true(topology.sealed && !topology.open && topology.epoch == 1 + RECOVER_JUMP && topology.rules_count == 1);
    assert_int_equal(topology_voters(&topology), 3); /* they have to release the old epoch */
    DataId restored = {2, data_ids + 1}, before = {2, 2}, other = {1, 1};
    assert_true(data_id_equal(topology.rules[0].primary, restored) && topology.rules[0].needed == 0);
    assert_true(restore_excludes(&topology, before) && restore_excludes(&topology, other));
    assert_false(restore_excludes(&topology, restored));

    /* Once it serves, every member may be the next primary again. */
    topology.members[1].held_data_id = restored.data_id;
    Command assign = assign_command(topology.epoch + 1, 2);
    assign.body.assign.primary = assign.body.assign.rule.primary = restored;
    assign.body.assign.timeline = topology.timeline_offset + topology.epoch + 1;
    assert_int_equal(apply(assign), APPLIED);
    assert_true(topology.restoring != 0);
    assert_int_equal(apply(simple(Command_open_tag)), APPLIED);
    assert_true(topology.restoring == 0);
    assert_false(restore_excludes(&topology, other));
}

/* What was asked for is done once, whatever came of it. */
static void test_a_backup_is_asked_for_once(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = 2;
    history.backup.settings.size = 1;
    for (unsigned i = 0; i < 4; i++) {
        Command ask = {.which_body = Command_ask_backup_tag, .body.ask_backup.kind = BACKUP_FULL},
                done = {.which_body = Command_backup_done_tag,
                        .body.backup_done = {.member = 1, .kind = BACKUP_FULL, .began_ms = 1, .ended_ms = 2}};
        if (i % 2 != 0)
            strcpy(done.body.backup_done.failure, "the disk is full");
        assert_int_equal(apply(ask), APPLIED);
        assert_true(history.backup.asked != 0);
        if (apply(done) != APPLIED)
            fail_msg("%s", refused.text);
        assert_true(history.backup.asked == 0);
        assert_int_equal(history.backup.failed.failure[0] != '\0', i % 2 != 0);
    }
}

/* What a standby could not do, the primary does next; another kind of run ends nothing. */
static void test_a_request_for_a_backup_lasts(void **state) {
    static const struct {
        const char *what;
        BackupRun run;
        bool lasts;
    } rows[] = {
        {"it failed on a standby", {.member = 2, .kind = BACKUP_FULL, .ended_ms = 5, .failure = "no way"}, true},
        {"a restore test ended", {.member = 2, .kind = BACKUP_DRILL, .ended_ms = 5}, true},
        {"an incremental one ended", {.member = 2, .kind = BACKUP_INCREMENTAL, .ended_ms = 5}, true},
        {"it is done", {.member = 2, .kind = BACKUP_FULL, .ended_ms = 5}, false},
        {"it failed on the primary, too",
         {.member = 1, .kind = BACKUP_FULL, .ended_ms = 5, .failure = "no way"},
         false},
    };
    (void)state;
    to_epoch_one();
    topology.protocol = 2;
    history.backup.settings.size = 1;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        Command ask = {.which_body = Command_ask_backup_tag, .body.ask_backup.kind = BACKUP_FULL},
                done = {.which_body = Command_backup_done_tag, .body.backup_done = rows[i].run};
        assert_int_equal(apply(ask), APPLIED);
        assert_int_equal(apply(done), APPLIED);
        if ((history.backup.asked != 0) != rows[i].lasts)
            fail_msg("%s: asked %d", rows[i].what, history.backup.asked != 0);
    }
}

static void ask_for(BackupKind kind) {
    assert_int_equal(apply((Command){.which_body = Command_ask_backup_tag, .body.ask_backup.kind = kind}), APPLIED);
}

static void end_run(BackupKind kind, uint64_t began_index) {
    BackupRun run = {.member = 1, .kind = kind, .ended_ms = 5, .began_index = began_index};
    assert_int_equal(apply((Command){.which_body = Command_backup_done_tag, .body.backup_done = run}), APPLIED);
}

static void test_requests_for_backups_add_up(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = PROTOCOL_OF_GRANTS;
    Command enable = {.which_body = Command_set_backup_tag, .version = PROTOCOL_OF_GRANTS};
    enable.body.set_backup = (Backup){.settings = {1, "x"}, .repository = "/srv", .stanza = "shop", .every_s = 60};
    assert_int_equal(apply(enable), APPLIED);
    end_run(BACKUP_FULL, topology.index);
    uint64_t before = topology.index;
    ask_for(BACKUP_FULL);
    ask_for(BACKUP_DRILL);
    ask_for(BACKUP_INCREMENTAL);
    end_run(BACKUP_FULL, before);
    end_run(BACKUP_DRILL, before);
    assert_int_equal(apply(enable), APPLIED);
    end_run(BACKUP_INCREMENTAL, topology.index);
    assert_true(backup_is_asked(&history.backup) && backup_drill_is_asked(&history.backup));
    end_run(BACKUP_FULL, topology.index);
    assert_true(!backup_is_asked(&history.backup) && backup_drill_is_asked(&history.backup));
    end_run(BACKUP_DRILL, topology.index);
    assert_false(backup_drill_is_asked(&history.backup));
    ask_for(BACKUP_FULL);
    before = topology.index;
    ask_for(BACKUP_INCREMENTAL);
    ask_for(BACKUP_INCREMENTAL);
    end_run(BACKUP_FULL, before);
    assert_true(backup_is_asked(&history.backup) && history.backup.asked_kind == BACKUP_INCREMENTAL);
    ask_for(BACKUP_FULL);
    before = topology.index;
    ask_for(BACKUP_INCREMENTAL);
    ask_for(BACKUP_FULL);
    end_run(BACKUP_FULL, before);
    assert_true(backup_is_asked(&history.backup) && history.backup.asked_kind == BACKUP_FULL);
}

/* The repository of another cluster stays read-only until it is claimed, whatever else the operator does. */
static void test_repository_of_another_cluster(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = PROTOCOL_OF_GRANTS;
    Command enable = {.which_body = Command_set_backup_tag, .version = PROTOCOL_OF_GRANTS}, disable = enable;
    Command claim = enable, restore = {.which_body = Command_restore_tag, .version = PROTOCOL_OF_GRANTS};
    enable.body.set_backup = (Backup){.settings = {1, "x"}, .repository = "/srv/old", .stanza = "shop", .every_s = 60};
    claim.body.set_backup.access = ACCESS_CLAIMED;
    restore.body.restore = (Restore){.member = 2, .timeline = 200, .system_identifier = 88};
    for (unsigned i = 0; i < topology.members_count; i++)
        topology.members[i].witness = topology.members[i].id != 2;
    assert_int_equal(apply(enable), APPLIED);
    assert_int_equal(apply(claim), VOID_COMMAND);
    assert_int_equal(apply(restore), APPLIED);
    assert_true(backup_is_read_only(&history.backup));
    Command other = enable;
    strcpy(other.body.set_backup.repository, "/srv/new");
    assert_int_equal(apply(other), APPLIED);
    assert_false(backup_is_read_only(&history.backup));
    assert_int_equal(apply(disable), APPLIED);
    assert_int_equal(apply(enable), APPLIED);
    assert_true(backup_is_read_only(&history.backup) && history.backup.asked == 0);
    assert_int_equal(apply(claim), APPLIED);
    assert_true(!backup_is_read_only(&history.backup) && history.backup.asked != 0);
    assert_true(backup_is_of_copy(&history.backup)); /* the user's archive_command needs a claim of its own */
    assert_int_equal(apply(claim), APPLIED);
    assert_false(backup_is_of_copy(&history.backup));
}

/* The archive may have gaps before backups were enabled, whatever is in the repository. */
static void test_restores_reach_back_to_the_first_backup(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = 2;
    history.backup.settings.size = 1;
    for (uint64_t now = 500; now <= 700; now += 100) {
        Command done = {.which_body = Command_backup_done_tag,
                        .body.backup_done = {.member = 2, .kind = BACKUP_FULL, .ended_ms = now, .oldest_ms = 100}};
        assert_int_equal(apply(done), APPLIED);
        assert_int_equal(history.backup.last.oldest_ms, 500);
    }
}

static void test_trusted_wal_never_moves_back(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = 3;
    history.backup.settings.size = 1;
    const Position reported[] = {{.timeline = 2, .lsn = 900}, {.timeline = 2, .lsn = 100}, {0}};
    for (unsigned i = 0; i < sizeof reported / sizeof *reported; i++) {
        Command done = {.which_body = Command_backup_done_tag,
                        .body.backup_done = {.member = 2, .kind = BACKUP_DRILL, .ended_ms = 5, .trusted = reported[i]}};
        assert_int_equal(apply(done), APPLIED);
        assert_int_equal(history.backup.trusted.lsn, 900);
    }
    assert_int_equal(apply((Command){.which_body = Command_set_backup_tag}), APPLIED);
    assert_int_equal(history.backup.trusted.lsn, 900);
}

static void test_an_earlier_test_does_not_replace_a_failure(void **state) {
    (void)state;
    to_epoch_one();
    topology.protocol = 3;
    history.backup.settings.size = 1;
    Command done = {.which_body = Command_backup_done_tag,
                    .body.backup_done = {.member = 2, .kind = BACKUP_DRILL, .ended_ms = 9, .failure = "a gap"}};
    done.body.backup_done.began_index = topology.index;
    assert_int_equal(apply(done), APPLIED);
    done.body.backup_done.failure[0] = '\0';
    assert_int_equal(apply(done), APPLIED);
    assert_string_equal(history.backup.drill.failure, "a gap");
    strcpy(history.backup.repository, "/srv/backup");
    assert_int_equal(apply((Command){.which_body = Command_set_backup_tag}), APPLIED);
    assert_string_equal(history.backup.drill.failure, "a gap");
    assert_int_equal(history.backup.drill.ended_ms, 0);
    history.backup.settings.size = 1;
    done.body.backup_done.began_index = topology.index - 1; /* it has tested the former repository */
    assert_int_equal(apply(done), VOID_COMMAND);
    assert_string_equal(history.backup.drill.failure, "a gap");
    done.body.backup_done.began_index = topology.index;
    assert_int_equal(apply(done), APPLIED);
    assert_string_equal(history.backup.drill.failure, "");
}

/* The newest that all voters knew when they started last: also of those who are off. */
static void test_protocol_in_use(void **state) {
    (void)state;
    to_epoch_one();
    assert_int_equal(topology.protocol, PROTOCOL_FIRST);
    Command use = simple(Command_use_protocol_tag), started = {.which_body = Command_started_tag}, later;
    const uint32_t later_release = PROTOCOL_VERSION + 1;
    use.body.use_protocol.protocol = later_release;
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(apply(use), VOID_COMMAND);
        started.body.started = (Started){
            .member = i, .raft_id = 99 + i, .start_count = 9, .protocol = i != 3 ? later_release : PROTOCOL_VERSION};
        assert_int_equal(apply(started), APPLIED);
    }
    assert_int_equal(apply(use), VOID_COMMAND); /* the last of them went back to an older release */
    topology.members[2].observer = true;
    later = simple(Command_seal_tag);
    later.version = later_release;
    struct error why;
    assert_int_equal(topology_apply(&topology, &history, ++next_index, &later, &why), VOID_COMMAND);
    assert_int_equal(apply(use), APPLIED);
    assert_int_equal(topology.protocol, later_release);
    assert_int_equal(apply(use), VOID_COMMAND);
    assert_int_equal(topology_apply(&topology, &history, ++next_index, &later, &why), APPLIED);
    assert_int_equal(protocol_check(topology.protocol, &why), FAILED);
}

/* None of these commands changes the replicated state, nor stops a member that applies it. */
static void test_unreadable_commands_are_void(void **state) {
    static const uint8_t malformed[] = {0xff, 0xff}, empty[] = {0x08, PROTOCOL_VERSION}, older[] = {0x08, 0, 0xff};
    Command decoded;
    struct error error;
    (void)state;
    assert_int_equal(command_decode(&decoded, malformed, sizeof malformed, &error), FAILED);
    assert_int_equal(command_decode(&decoded, empty, sizeof empty, &error), FAILED);
    assert_int_equal(command_decode(&decoded, older, sizeof older, &error), FAILED);

    to_epoch_one();
    Command commands[] = {{0},
                          simple(99),
                          simple(Command_rule_begin_tag), /* of no primary */
                          simple(Command_rule_begin_tag), /* asks for more than it names */
                          simple(Command_set_intent_tag),
                          simple(Command_note_tag)};
    commands[3].body.rule_begin.rule =
        (Rule){.generation = topology.generation + 1, .epoch = 1, .primary = {1, 1}, .needed = 2, .standbys_count = 1};
    commands[3].body.rule_begin.rule.standbys[0] = (DataId){2, 1};
    commands[4].body.set_intent.intent = (Intent){.kind = (IntentKind)77, .from = 1, .epoch = 1};
    commands[5].body.note.member = MEMBERS_MAX + 1;
    for (unsigned i = 0; i < sizeof commands / sizeof *commands; i++) {
        Topology before = topology;
        assert_int_equal(apply(commands[i]), VOID_COMMAND);
        before.index = topology.index;
        assert_memory_equal(&before, &topology, sizeof topology);
    }
}

/* A command of which each row changes one number, from one that can be to one that cannot. */
static void test_what_no_command_says(void **state) {
    Command boot = bootstrap_command(), assign = {.which_body = Command_assign_tag},
            started = {.which_body = Command_started_tag}, claim = {.which_body = Command_claim_tag},
            recover = {.which_body = Command_recover_tag}, readmit = {.which_body = Command_readmit_tag},
            add = {.which_body = Command_add_member_tag}, set = {.which_body = Command_set_member_tag};
    assign.body.assign = (Assign){.epoch = 2, .timeline = 3, .base = {2, 100}};
    assign.body.assign.rule = (Rule){.primary = {1, 1}, .voters_count = 1, .voters = {100}};
    started.body.started = (Started){.member = 1, .start_count = START_COUNT_MAX};
    claim.body.claim = (Claim){.member = 1, .data_id = 1, .ticket = 1};
    recover.body.recover = (Recover){.cluster_id = 1, .survivor = {1, 1}};
    readmit.body.readmit = (Readmit){.member = 1};
    strcpy(add.body.add_member.name, "m4");
    set.body.set_member.member = 1;
    const struct {
        const char *what;
        Command *command;
        void *place;
        uint64_t wrong;
        size_t size;
    } rows[] = {
#define ROW(what, command, field, wrong) {what, &(command), &(command).body.field, wrong, sizeof(command).body.field}
        ROW("no cluster id", boot, bootstrap.cluster_id, 0),
        ROW("a name with a space", boot, bootstrap.cluster_name[1], ' '),
        ROW("an unknown durability", boot, bootstrap.settings.durability, DURABILITY_ASYNC + 1),
        ROW("no lease", boot, bootstrap.settings.lease_ms, 0),
        ROW("a lease that is too long", boot, bootstrap.settings.lease_ms, LEASE_MS_MAX + 1),
        ROW("a member that had data", boot, bootstrap.members[1].data_id, 1),
        ROW("a member that had started", boot, bootstrap.members[1].start_count, 1),
        ROW("a timeline that begins on itself", assign, assign.base.timeline, 3),
        ROW("a rule without voters", assign, assign.rule.voters_count, 0),
        ROW("too many starts", started, started.start_count, START_COUNT_MAX + 1),
        ROW("a start of nobody", started, started.member, 0),
        ROW("a claim without a ticket", claim, claim.ticket, 0),
        ROW("a claim of nothing", claim, claim.data_id, 0),
        ROW("a claim of nobody", claim, claim.member, 0),
        ROW("no cluster that recovers", recover, recover.cluster_id, 0),
        ROW("no survivor", recover, recover.survivor.member, 0),
        ROW("nobody comes back", readmit, readmit.member, 0),
        ROW("a member without a name", add, add_member.name[0], 0),
        ROW("a zone with a quote", set, set_member.zone[0], '\''),
        ROW("a change of nobody", set, set_member.member, 0),
#undef ROW
    };
    struct error why;
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint64_t before = 0;
        if (command_check(rows[i].command, &why) != OK)
            fail_msg("before \"%s\": %s", rows[i].what, why.text);
        memcpy(&before, rows[i].place, rows[i].size);
        memcpy(rows[i].place, &rows[i].wrong, rows[i].size);
        if (command_check(rows[i].command, &why) == OK)
            fail_msg("%s", rows[i].what);
        memcpy(rows[i].place, &before, rows[i].size);
    }
}

static void test_backup_settings_are_printable_ascii(void **state) {
    static const char *const lines[] = {"repo1-path=/b\xC3\xBCro\n", "repo1-path=/b\xFCro\n", "repo1-path=/a\tb\n"};
    Command enable = {.which_body = Command_set_backup_tag, .version = PROTOCOL_OF_GRANTS};
    Backup *backup = &enable.body.set_backup;
    struct error why;
    (void)state;
    for (unsigned i = 0; i < sizeof lines / sizeof *lines; i++) {
        backup->settings.size = (pb_size_t)strlen(lines[i]);
        memcpy(backup->settings.bytes, lines[i], backup->settings.size);
        assert_int_equal(command_check(&enable, &why), FAILED);
        assert_string_equal(why.text, "the settings for pgBackRest can have only printable ASCII characters");
    }
}

/* As many as there is room for, and one more; the rest are observers. */
static void test_how_many_members_there_can_be(void **state) {
    static const struct {
        unsigned voters, with_data;
        status judged;
    } rows[] = {{1, 0, OK},
                {0, 3, FAILED},
                {VOTERS_MAX, 0, OK},
                {VOTERS_MAX + 1, 0, FAILED},
                {3, DATA_MEMBERS_MAX, OK},
                {3, DATA_MEMBERS_MAX + 1, FAILED}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        static Member members[MEMBERS_MAX];
        struct error error;
        for (unsigned j = 0; j < 40; j++) {
            members[j] = (Member){.id = j + 1, .observer = j >= rows[i].voters, .witness = j >= rows[i].with_data};
            snprintf(members[j].name, sizeof members[j].name, "m%u", j + 1);
        }
        assert_int_equal(judge_members(members, 40, &error), rows[i].judged);
    }
    to_epoch_one();
    Command add = {.which_body = Command_add_member_tag};
    add.body.add_member = (AddMember){.witness = true, .observer = true};
    do {
        snprintf(add.body.add_member.name, sizeof add.body.add_member.name, "o%u", topology.members_count + 1);
    } while (topology.members_count <= MEMBERS_MAX && apply(add) == APPLIED);
    assert_int_equal(topology.members_count, MEMBERS_MAX);
}

/* Whatever another member sends for the replicated state: one thing in it is wrong, or as large as it may be. */
static void test_what_no_member_believes(void **state) {
    (void)state;
    to_epoch_one();
    strcpy(topology.members[0].postgres_host, "db1");
    topology.members[0].postgres_port = 5432;
    topology.peers_count = 2;
    topology.peers[0] = (Peer){.member = 1, .peer_host = "db1", .peer_port = 7432};
    topology.peers[1] = (Peer){.member = 2, .peer_host = "10.0.0.2", .peer_port = UINT16_MAX};
    topology.epochs_count = 2;
    topology.epoch = 3;
    topology.epochs[1] = (Epoch){.epoch = 3, .timeline = 4, .base = {2, 100}};
    topology.newest_member = topology.newest_data_id = NUMBER_MAX;
    topology.rules[0].standbys_count = 2;
    topology.rules[0].standbys[0] = (DataId){2, 2};
    topology.rules[0].standbys[1] = (DataId){3, 3};
    const Topology sound = topology;
    struct error why;
    assert_int_equal(topology_judge(&sound, &why), OK);
    const struct {
        const char *what;
        uint32_t *place;
        uint32_t most, too_much; /* `most` = as it is: nothing else may be */
    } rows[] = {
        {"member's id", &topology.members[2].id, NUMBER_MAX, 0},
        {"members in their order", &topology.members[1].id, 2, 3},
        {"newest member", &topology.newest_member, 3, 2},
        {"newest member", &topology.newest_member, NUMBER_MAX, NUMBER_MAX + 1u},
        {"newest data directory", &topology.newest_data_id, NUMBER_MAX, NUMBER_MAX + 1u},
        {"newest data directory", &topology.newest_data_id, topology.members[2].data_id,
         topology.members[2].data_id - 1},
        {"held data directory", &topology.members[0].held_data_id, topology.members[0].data_id,
         topology.members[0].data_id + 1},
        {"port", &topology.members[0].postgres_port, UINT16_MAX, UINT16_MAX + 1u},
        {"peer port", &topology.peers[0].peer_port, 1, 0},
        {"peer", &topology.peers[1].member, 2, 1},
        {"timeline offset", &topology.timeline_offset, NUMBER_MAX, NUMBER_MAX + 1u},
        {"lease", &topology.settings.lease_ms, LEASE_MS_MAX, LEASE_MS_MAX + 1},
        {"longest lease", &topology.longest_lease_ms, LEASE_MS_MAX, LEASE_MS_MAX + 1},
        {"epoch", &topology.epoch, NUMBER_MAX, NUMBER_MAX + 1u},
        {"epoch after its newest", &topology.epoch, 3, 2},
        {"epochs in their order", &topology.epochs[1].epoch, 2, 1},
        {"timelines in their order", &topology.epochs[1].base.timeline, 3, 4},
        {"primary", &topology.primary.member, 1, 9},
        {"epoch of a rule", &topology.rules[0].epoch, 3, 4},
        {"rule's primary", &topology.rules[0].primary.member, 1, 0},
        {"standbys of a rule, each once", &topology.rules[0].standbys[1].member, 3, 2},
        {"standby that is the primary", &topology.rules[0].standbys[1].member, 3, 1},
        {"rule's standbys", &topology.rules[0].needed, topology.rules[0].standbys_count,
         topology.rules[0].standbys_count + 1u},
    };
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        topology = sound;
        *rows[i].place = rows[i].most;
        if (topology_judge(&topology, &why) != OK)
            fail_msg("%s %u: %s", rows[i].what, rows[i].most, why.text);
        *rows[i].place = rows[i].too_much;
        if (topology_judge(&topology, &why) == OK)
            fail_msg("%s %u is believed", rows[i].what, rows[i].too_much);
    }
    topology = sound;
    strcpy(topology.members[1].name, topology.members[0].name);
    assert_int_equal(topology_judge(&topology, &why), FAILED);
}

/* A member reports a few problems only, so the most important ones must survive. */
static void test_a_full_list_keeps_important_problems(void **state) {
    (void)state;
    struct problems problems = {0}, more = {0};
    for (unsigned i = 0; i < PROBLEMS_MAX; i++)
        problem_add(&problems, "disk", PROBLEM_WARNING, "df -h", "disk %u is nearly full", i);
    problem_add(&more, "login", PROBLEM_NO_TAKEOVER, "ALTER ROLE ttorch LOGIN", "nobody can log in");
    problem_add(&more, "port", PROBLEM_CRITICAL, "ss -ltnp", "the port is taken");
    problems_join(&problems, &more);
    assert_int_equal(problems.count, PROBLEMS_MAX);
    unsigned critical = 0;
    for (unsigned i = 0; i < problems.count; i++)
        critical += problems.list[i].critical;
    assert_int_equal(critical, 2);
    assert_string_equal(problem_against_failover(problems.list, problems.count)->kind, "login");
    for (unsigned i = 0; i < 2 * PROBLEMS_MAX; i++)
        problem_add(&problems, "port", PROBLEM_CRITICAL, "ss -ltnp", "port %u is taken", i);
    problem_add(&problems, "clock", PROBLEM_WARNING, "timedatectl", "the clock is wrong");
    assert_non_null(problem_against_failover(problems.list, problems.count));
    for (unsigned i = 0; i < problems.count; i++)
        assert_true(problems.list[i].critical);
}

/* ---- who may begin a cluster ---- */

static void test_founding(void **state) {
    static const struct {
        const char *what;
        struct founding founding;
        enum founding_verdict verdict;
    } rows[] = {
        {"a new host, alone", {.waited_ms = FOUNDING_CALL_MS}, FOUNDING_BEGINS},
        {"a new host that has just started", {.waited_ms = FOUNDING_CALL_MS - 1}, FOUNDING_WAITS},
        {"three new hosts", {.others = 2, .ready = 2}, FOUNDING_BEGINS},
        {"one of three is missing", {.others = 2, .ready = 1, .waited_ms = 9999}, FOUNDING_WAITS},
        {"its data directory was a member's", {.labelled = true, .waited_ms = 9999}, FOUNDING_FORMER},
        {"three hosts, with a member's data", {.labelled = true, .others = 2, .ready = 2}, FOUNDING_FORMER},
        {"a member calls", {.called = true, .others = 1, .waited_ms = 9999}, FOUNDING_FORMER},
        {"an observer calls", {.called = true, .waited_ms = 9999}, FOUNDING_FORMER},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
        if (founding_judge(&rows[i].founding) != rows[i].verdict)
            fail_msg("%s", rows[i].what);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_founding),
        cmocka_unit_test(test_how_many_members_there_can_be),
        cmocka_unit_test(test_what_no_command_says),
        cmocka_unit_test(test_backup_settings_are_printable_ascii),
        cmocka_unit_test(test_what_no_member_believes),
        cmocka_unit_test(test_position_compare),
        cmocka_unit_test(test_application_name),
        cmocka_unit_test(test_lineage),
        cmocka_unit_test(test_lineage_parts),
        cmocka_unit_test(test_prefix),
        cmocka_unit_test(test_found_once),
        cmocka_unit_test(test_epoch_commands),
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_votes_stay_when_a_voter_is_gone),
        cmocka_unit_test(test_protocol_in_use),
        cmocka_unit_test(test_why_a_command_is_void),
        cmocka_unit_test(test_strict_voids_a_late_rule_without_standbys),
        cmocka_unit_test(test_strict_lets_an_adopted_server_commit_alone),
        cmocka_unit_test(test_an_epoch_may_begin_with_new_voters),
        cmocka_unit_test(test_weakened),
        cmocka_unit_test(test_failing_epochs_are_bounded),
        cmocka_unit_test(test_member_commands),
        cmocka_unit_test(test_one_copy_is_the_data_directory),
        cmocka_unit_test(test_members_come_and_go),
        cmocka_unit_test(test_requests_end),
        cmocka_unit_test(test_messages),
        cmocka_unit_test(test_texts_are_one_line),
        cmocka_unit_test(test_observers),
        cmocka_unit_test(test_proposers),
        cmocka_unit_test(test_a_member_moves),
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_slots_of_subscribers),
        cmocka_unit_test(test_snapshot_roundtrip),
        cmocka_unit_test(test_texts_of_a_snapshot_are_clean),
        cmocka_unit_test(test_unknown_fields_are_tolerated),
        cmocka_unit_test(test_unreadable_commands_are_void),
        cmocka_unit_test(test_unwritten_epochs_leave_no_rule),
        cmocka_unit_test(test_recover),
        cmocka_unit_test(test_recover_stops_a_delayed_replica),
        cmocka_unit_test(test_restore),
        cmocka_unit_test(test_repository_of_another_cluster),
        cmocka_unit_test(test_restore_of_a_lost_cluster),
        cmocka_unit_test(test_restore_above_foreign_timelines),
        cmocka_unit_test(test_restore_of_a_former_version),
        cmocka_unit_test(test_a_backup_is_asked_for_once),
        cmocka_unit_test(test_a_request_for_a_backup_lasts),
        cmocka_unit_test(test_requests_for_backups_add_up),
        cmocka_unit_test(test_restores_reach_back_to_the_first_backup),
        cmocka_unit_test(test_trusted_wal_never_moves_back),
        cmocka_unit_test(test_an_earlier_test_does_not_replace_a_failure),
        cmocka_unit_test(test_a_full_list_keeps_important_problems),
    };
    return run_twice(tests);
}
