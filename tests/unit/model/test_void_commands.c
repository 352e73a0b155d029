/* Commands that would replace a primary, its data or its rules, and that arrive when the state no longer allows them.
 * Each case applies its command twice: to a state that allows it, and to the same state after one change. */
#include <string.h>

#include "model/backup_access.h"
#include "tests/unit/core_world.h"

static Topology *const topology = &replicated.topology;
static History *const history = &replicated.history;
static Command command;

static int cluster_runs(void **state) {
    (void)state;
    member_starts(2);
    topology->protocol = PROTOCOL_OF_STAGING;
    command = (Command){.version = PROTOCOL_OF_STAGING, .epoch = topology->epoch};
    return 0;
}

/* With `refusal`, the command must be void for that reason, and change nothing. `replicated` stays as it is. */
static const Snapshot *expect(const char *refusal) {
    static Snapshot after;
    struct error why = {""};
    memcpy(&after, &replicated, sizeof after);
    enum applied result = topology_apply(&after.topology, &after.history, topology->index + 1, &command, &why);
    if (refusal == NULL ? result != APPLIED : result != VOID_COMMAND || strstr(why.text, refusal) == NULL)
        fail_msg("expected \"%s\", got \"%s\"", refusal != NULL ? refusal : "", why.text);
    if (refusal != NULL) {
        after.topology.index = topology->index;
        assert_true(memcmp(&after, &replicated, sizeof after) == 0);
    }
    return &after;
}

/* Earlier epochs have failed to open, so their rules are still in force. */
static void keep_rules(pb_size_t count) {
    Rule newest = topology->rules[topology->rules_count - 1];
    for (topology->rules_count = 0; topology->rules_count < count; topology->rules_count++) {
        topology->rules[topology->rules_count] = newest;
        topology->rules[topology->rules_count].epoch -= topology->rules_count < count - 1;
    }
}

/* ---- epochs and rules ---- */

static void test_an_epoch_needs_room_for_its_rule(void **state) {
    (void)state;
    topology->sealed = true;
    topology->seal_index = topology->index;
    Assign *assign = &command.body.assign;
    command.which_body = Command_assign_tag;
    *assign = (Assign){.epoch = 4, .seal_index = topology->seal_index, .primary = {2, 1}, .timeline = 5};
    assign->base = (Position){4, 6000};
    assign->rule = topology->rules[0];
    assign->rule.generation = topology->generation + 1;
    assign->rule.epoch = assign->epoch;
    assign->rule.primary = assign->primary;
    assign->rule.needed = assign->rule.standbys_count = 0;
    keep_rules(RULES_MAX - 1);
    assert_int_equal(expect(NULL)->topology.primary.member, 2);
    keep_rules(RULES_MAX);
    expect("too many epochs failed to open");
}

static void test_a_weakness_needs_room_for_its_rules(void **state) {
    (void)state;
    command.which_body = Command_weakened_tag;
    command.body.weakened.generation = topology->generation;
    keep_rules(RULES_MAX - 1);
    assert_true(topology_is_weakened(&expect(NULL)->topology));
    keep_rules(RULES_MAX);
    expect("too many epochs failed to open");
}

static void test_votes_stay_during_a_pause(void **state) {
    (void)state;
    Rule *rule = &command.body.rule_begin.rule;
    command.which_body = Command_rule_begin_tag;
    *rule = topology->rules[0];
    rule->generation++;
    rule->voters_count--;
    expect(NULL);
    topology->pause = (Pause){.number = 9, .duration_s = 600};
    expect("votes do not change");
    rule->voters_count++;
    expect(NULL);
}

/* ---- members ---- */

static void test_the_last_primary_is_not_forgotten(void **state) {
    (void)state;
    command.which_body = Command_forget_tag;
    command.body.forget.member = 3;
    topology->members[2].leaves = true;
    topology->rules[0].standbys_count = 1;
    topology->rules[0].voters_count = 2;
    assert_null(topology_member(&expect(NULL)->topology, 3));
    topology->primary.member = 3;
    expect("it was the last primary");
}

/* The core's arrays have one place for each member, which member_place computes from the id. */
static void test_a_new_member_never_shares_a_place(void **state) {
    (void)state;
    command.which_body = Command_add_member_tag;
    strcpy(command.body.add_member.name, "new");
    topology->newest_member = MEMBERS_MAX;
    assert_int_equal(topology_member_named(&expect(NULL)->topology, "new")->id, MEMBERS_MAX + 4);
}

/* ---- restores, which replace the data of all members ---- */

static int m3_restores(void **state) {
    cluster_runs(state);
    command.which_body = Command_restore_tag;
    command.body.restore = (Restore){.member = 3, .timeline = 50};
    assert_int_equal(expect(NULL)->topology.primary.member, 3);
    return 0;
}

static void test_a_restore_needs_a_former_primary(void **state) {
    (void)state;
    topology->epochs_count = 0;
    expect("there never was a primary");
}

static void test_a_restore_needs_a_member_that_may_be_the_primary(void **state) {
    (void)state;
    topology->members[2].priority = 0;
    expect("may not be the primary");
    topology->members[2].priority = 1;
    strcpy(topology->members[2].site, "east");
    expect("may not be the primary");
}

static void test_a_restore_waits_for_a_change_of_the_voters(void **state) {
    (void)state;
    topology->rules[topology->rules_count++] = topology->rules[0];
    expect(NULL);
    topology->rules[1].voters_count--;
    expect("the voters are being changed");
}

/* ---- what belongs to others ---- */

static void test_a_source_stays_the_same_database_system(void **state) {
    (void)state;
    topology->follows = true;
    history->source = (Source){
        .conninfo = "host=db1", .hosts = "db1:5432", .slot_prefix = "move_", .system_identifier = 77, .number = 40};
    command.which_body = Command_change_source_tag;
    command.body.change_source = history->source;
    expect(NULL);
    command.body.change_source.system_identifier++;
    expect("another database system");
}

static void test_a_staging_copy_cannot_claim_the_repository(void **state) {
    (void)state;
    history->backup.settings.size = 1;
    strcpy(history->backup.repository, "/backups");
    backup_set_read_only(&history->backup);
    command.which_body = Command_set_backup_tag;
    command.body.set_backup.access = ACCESS_CLAIMED;
    assert_false(backup_is_read_only(&expect(NULL)->history.backup));
    history->backup.staging = ACCESS_MASKED;
    expect("never writes to the repository");
}

static void test_a_late_change_does_not_replace_a_newer_ca(void **state) {
    (void)state;
    command.which_body = Command_change_authority_tag;
    history->authority = (Authority){.root = "certificate", .number = 40};
    command.body.change_authority = history->authority;
    expect(NULL);
    history->authority.number++;
    expect("the CA has changed since");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_an_epoch_needs_room_for_its_rule, cluster_runs),
        cmocka_unit_test_setup(test_a_weakness_needs_room_for_its_rules, cluster_runs),
        cmocka_unit_test_setup(test_votes_stay_during_a_pause, cluster_runs),
        cmocka_unit_test_setup(test_the_last_primary_is_not_forgotten, cluster_runs),
        cmocka_unit_test_setup(test_a_new_member_never_shares_a_place, cluster_runs),
        cmocka_unit_test_setup(test_a_restore_needs_a_former_primary, m3_restores),
        cmocka_unit_test_setup(test_a_restore_needs_a_member_that_may_be_the_primary, m3_restores),
        cmocka_unit_test_setup(test_a_restore_waits_for_a_change_of_the_voters, m3_restores),
        cmocka_unit_test_setup(test_a_source_stays_the_same_database_system, cluster_runs),
        cmocka_unit_test_setup(test_a_staging_copy_cannot_claim_the_repository, cluster_runs),
        cmocka_unit_test_setup(test_a_late_change_does_not_replace_a_newer_ca, cluster_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
