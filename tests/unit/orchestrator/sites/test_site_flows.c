/* Cases with sites that random runs of the simulator have found. TRACE=1 shows the runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/sim/disasters.h"
#include "tests/sim/sites.h"

#define ROUND_TRIP_MS 150
#define WHOLE_AFTER   msec(8000)

static struct world *world;

static void begin_with_seed(const char *layout, Durability durability, uint64_t seed) {
    struct plan plan;
    plan_plain(&plan, 0, seed, durability);
    plan_place_hosts(&plan, layout, ROUND_TRIP_MS);
    plan.write_ms = 200;
    world->trace = getenv("TRACE") != NULL ? stdout : NULL;
    world_init(world, &plan);
    world_advance(world, WHOLE_AFTER);
    assert_true(world_is_redundant(world));
}

static void begin(const char *layout, Durability durability) { begin_with_seed(layout, durability, 1); }

static void ask_for_job(Job job, const char *member) {
    struct event event = {.kind = EVENT_REQUEST, .request = {.kind = REQUEST_KIND_JOB, .job = job}};
    strcpy(event.request.to, member);
    give(world, 0, &event);
}

static void await_job(void) {
    unsigned log_length = world->log_length;
    world_advance(world, msec(100));
    assert_true(world->log_length > log_length);
    assert_true(world_run(world, world_is_redundant, WHOLE_AFTER));
}

/* The rule keeps that standby, because no remote one can take its place. */
static void test_the_only_local_standby_is_cloned_with_strict(void **state) {
    (void)state;
    begin("eeww", DURABILITY_STRICT);
    uint32_t data_id = world->members[1].postgres.data_id;
    ask_for_job((Job){.kind = JOB_RECLONE}, "m2");
    await_job();
    assert_true(world->members[1].postgres.data_id > data_id);
}

static void test_a_job_for_a_site_without_successor_is_given_up(void **state) {
    (void)state;
    begin("eeew", DURABILITY_QUORUM);
    ask_for_job((Job){.kind = JOB_SWITCHOVER, .site = "west"}, "");
    Command bar = {.which_body = Command_set_member_tag, .body.set_member = {.member = id_of(world, 3), .priority = 0}};
    assert_true(log_commit(world, &bar));
    await_job();
    assert_int_equal(world->topology.epoch, 1);
}

static bool has_moved(const struct world *moved) { return moved->topology.epoch == 2 && world_is_redundant(moved); }

static void test_the_only_voter_of_a_site_is_lost_with_all_its_files(void **state) {
    (void)state;
    begin("eeeww", DURABILITY_QUORUM);
    give(world, 0, &(struct event){.kind = EVENT_REQUEST, .request = {.kind = REQUEST_KIND_SWITCHOVER, .to = "m4"}});
    assert_true(world_run(world, has_moved, WHOLE_AFTER));
    host_stop(world, 3);
    directory_move_away(world, 3);
    world->members[3].refused = true;
    rejoin_later(world, 3);
    assert_false(world_run(world, world_is_redundant, 4 * WHOLE_AFTER));
    assert_int_equal(world->leader, -1);

    disaster_recover(world);
    assert_true(world_run(world, world_is_redundant, 4 * WHOLE_AFTER));
    assert_true(world->topology.epoch > 100);
}

static bool rule_has_one_voter(const struct world *moved) {
    return moved->topology.rules_count == 1 && moved->topology.rules[0].voters_count == 1;
}

/* False: Raft's votes have moved too, because the coordinator had heard the lost host a moment ago. */
static bool lose_voter_before_the_votes_move(uint64_t seed) {
    begin_with_seed("eeeww", DURABILITY_QUORUM, seed);
    give(world, 0, &(struct event){.kind = EVENT_REQUEST, .request = {.kind = REQUEST_KIND_SWITCHOVER, .to = "m4"}});
    assert_true(world_run(world, rule_has_one_voter, WHOLE_AFTER));
    host_stop(world, 3);
    directory_move_away(world, 3);
    world->members[3].refused = true;
    rejoin_later(world, 3);
    assert_false(world_run(world, world_is_redundant, 4 * WHOLE_AFTER));
    return world->leader >= 0;
}

/* Raft's votes are still at the old site, so it admits the host again. But the lost host could still write, because it
 * needed no other vote for its lease. */
static void test_that_voter_is_lost_while_the_votes_move(void **state) {
    (void)state;
    for (uint64_t seed = 1; !lose_voter_before_the_votes_move(seed); seed++)
        assert_true(seed < 100);
    const struct core *coordinator = &world->members[world->leader].core;
    char advice[sizeof coordinator->coordinator.why];
    snprintf(advice, sizeof advice, "stop ttorchd on %s, then run \"ttorch recover\"", coordinator->config.name);
    assert_non_null(strstr(coordinator->coordinator.why, advice));

    daemon_kill(world, (unsigned)world->leader);
    world_advance(world, WHOLE_AFTER);
    world->sites.home[0] = '\0'; /* so the modelled operator types the command at west */
    disaster_recover(world);
    assert_string_equal(world->topology.site, "west");
    assert_true(world_run(world, world_is_redundant, 4 * WHOLE_AFTER));
    assert_true(world->topology.epoch > 100);
}

/* The remote standbys restart by themselves. The only local one waits until the modelled operator ends it. */
static void test_standbys_lack_a_parameter_after_a_move_to_a_site_of_two(void **state) {
    (void)state;
    begin("eeeww", DURABILITY_QUORUM);
    give(world, 0, &(struct event){.kind = EVENT_REQUEST, .request = {.kind = REQUEST_KIND_SWITCHOVER, .to = "m4"}});
    assert_true(world_run(world, has_moved, WHOLE_AFTER));
    for (unsigned i = 0; i < world->members_count; i++) {
        postgres_lacks(world, i);
        assert_true(world->members[i].postgres.lacks == (i != 3));
    }
    world_advance(world, WHOLE_AFTER);
    for (unsigned i = 0; i < world->members_count; i++)
        assert_true(world->members[i].postgres.lacks == (i == 4));
    assert_true(world_run(world, has_moved, 4 * WHOLE_AFTER));
}

static bool is_recovered(const struct world *recovered) {
    return recovered->topology.epoch > RECOVER_JUMP && recovered->topology.open;
}

static void assert_recovery_has_lost(uint64_t heard) {
    assert_true(world_run(world, is_recovered, WHOLE_AFTER));

    const HistoryEntry *chosen = &world->history.entries[world->history.entries_count - 1];
    while (chosen->kind != HISTORY_ASSIGNED)
        chosen--;
    assert_true(heard > chosen->position.lsn);
    assert_true(chosen->position.lsn + chosen->lost_bytes >= heard);
    assert_true(chosen->loss_unknown);
}

static void test_the_history_has_the_loss_of_a_recovery(void **state) {
    (void)state;
    begin("eeeww", DURABILITY_QUORUM);
    world->members[3].postgres.frozen = world->members[4].postgres.frozen = 1;
    world_advance(world, msec(900));
    uint64_t heard = world->members[4].core.primary_wal.lsn;
    for (unsigned i = 0; i < 3; i++)
        host_stop(world, i);
    world->members[3].postgres.frozen = world->members[4].postgres.frozen = 0;
    world_advance(world, WHOLE_AFTER);
    disaster_recover(world);
    assert_recovery_has_lost(heard);
}

static void test_a_lone_survivor_counts_the_position_that_it_stored(void **state) {
    (void)state;
    struct plan plan;
    plan_plain(&plan, 2, 1, DURABILITY_ASYNC);
    plan.write_ms = 200;
    world_init(world, &plan);
    world_advance(world, WHOLE_AFTER);
    world->members[1].postgres.frozen = 1;
    world_advance(world, msec(2500));
    host_stop(world, 0);
    world->members[1].postgres.frozen = 0;
    world_advance(world, WHOLE_AFTER);
    uint64_t stored = world->members[1].config.stored_mark.lsn;
    log_begin_anew(world);
    assert_recovery_has_lost(stored);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_only_local_standby_is_cloned_with_strict),
        cmocka_unit_test(test_a_job_for_a_site_without_successor_is_given_up),
        cmocka_unit_test(test_the_only_voter_of_a_site_is_lost_with_all_its_files),
        cmocka_unit_test(test_that_voter_is_lost_while_the_votes_move),
        cmocka_unit_test(test_standbys_lack_a_parameter_after_a_move_to_a_site_of_two),
        cmocka_unit_test(test_the_history_has_the_loss_of_a_recovery),
        cmocka_unit_test(test_a_lone_survivor_counts_the_position_that_it_stored),
    };
    world = calloc(1, sizeof *world);
    if (world == NULL)
        return 2;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    free(world);
    return failed;
}
