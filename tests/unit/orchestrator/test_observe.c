/* What a member tells the others of itself. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <stdio.h>
#include <string.h>

#include "orchestrator/show.h"

/* The coordinator, `ttorch status` and the metrics know no more of a server than what its member sends here. */
static void test_what_pgctl_sees_is_told(void **state) {
    (void)state;
    member_starts(2);
    facts.system_identifier = 77;
    facts.server_version = 170004;
    facts.pending_restart = true;
    facts.room = (struct room){.left = 5 << 20};
    facts.hidden = true;
    facts.disk_busy_at = core.now;
    facts.response_ms = facts.former_response_ms = 34;
    standby_streams();
    const Observation *own = tells();
    assert_int_equal(own->data, DATA_COMPLETE);
    assert_int_equal(own->system_identifier, 77);
    assert_int_equal(own->server_version, 170004);
    assert_int_equal(own->server, SERVER_STANDBY);
    assert_int_equal(own->position.lsn, 6000);
    assert_int_equal(own->receive_lsn, 6000);
    assert_int_equal(own->attached_epoch, 3);
    assert_int_equal(own->room_bytes, 5 << 20);
    assert_int_equal(own->response_ms, 40);
    assert_int_equal(own->lease_left_ms, 0);
    assert_string_equal(own->upstream, "m2_1_3");
    assert_true(own->streaming && own->pending_restart && own->hidden && own->disk_busy && own->standby_signal);
    assert_false(own->cloning || own->must_restart || own->durable);
}

/* If a member reported one late answer, `ttorch doctor` would advise maintenance for a host that was briefly busy. */
static void test_one_late_answer_is_no_slow_server(not_used void **state) {
    member_starts(2);
    standby_streams();
    facts.former_response_ms = 1;
    facts.response_ms = 165;
    pgctl_looks();
    assert_int_equal(tells()->response_ms, 10);
    facts.former_response_ms = 165;
    facts.response_ms = 240;
    pgctl_looks();
    assert_int_equal(tells()->response_ms, 170);
}

/* `ttorch restart --pending` restarts a server whose libraries were upgraded, too. */
static void test_upgraded_libraries_wait_for_a_restart(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    assert_false(tells()->pending_restart);
    problem_add(&facts.problems, "replaced", PROBLEM_WARNING, "ttorch restart m2", "it runs the old libssl.so.3");
    pgctl_looks();
    assert_true(tells()->pending_restart);
}

/* A commit that has waited for a second counts, and since when is told. */
static void test_commits_that_wait(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    assert_int_equal(tells()->commits_wait_ms, 0);
    facts.commits_waiting = core.now;
    nothing_happens_for(900);
    pgctl_looks();
    assert_int_equal(tells()->commits_wait_ms, 0);
    nothing_happens_for(600);
    pgctl_looks();
    assert_int_equal(tells()->commits_wait_ms, 1500);
}

/* Positions and the like change each time pgctl looks at the server. They go with the next regular message: sent at
 * once, they would wake all other members five times a second. */
static void test_what_is_not_urgent(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    facts.position.lsn += 100;
    facts.receive_lsn += 100;
    facts.room.left = 1 << 20;
    facts.disk_busy_at = core.now;
    pgctl_looks();
    assert_null(sent(Message_observation_tag));
    says[1].senders[says[1].senders_count++] = (Sender){.name = "m2_1_3", .state = "streaming"};
    primary_is_heard(); /* and so how far it has written */
    assert_null(sent(Message_observation_tag));
    assert_int_equal(tells()->heard_epoch, 3);
    assert_int_equal(tells()->heard_lsn, 6000);
    facts.server = SERVER_DOWN;
    pgctl_looks();
    assert_non_null(sent(Message_observation_tag));
}

/* Operators see how long a standby that is far behind will take. While a reader holds it up, the last speed stands. */
static void test_how_fast_it_replays(void **state) {
    const uint64_t mb = 1 << 20;
    (void)state;
    member_starts(2);
    standby_streams();
    facts.position.lsn = 100 * mb;
    facts.receive_lsn = 5000 * mb;
    pgctl_looks();
    assert_int_equal(tells()->replay_bytes_per_s, 0);
    for (unsigned i = 0; i < 3; i++) {
        nothing_happens_for(2000);
        facts.position.lsn += i == 1 ? 0 : 60 * mb;
        pgctl_looks();
        assert_in_range(tells()->replay_bytes_per_s, 29 * mb, 31 * mb);
    }
}

/* What is replayed at once has no speed that anybody could wait for. */
static void test_little_is_not_measured(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    for (unsigned i = 0; i < 3; i++) {
        facts.position.lsn += 60 << 20;
        facts.receive_lsn = facts.position.lsn + (1 << 20) - 1;
        nothing_happens_for(2000);
        pgctl_looks();
        assert_int_equal(tells()->replay_bytes_per_s, 0);
    }
}

/* Whoever measures a loss must not take the end of another epoch for that of this one. */
static void test_how_far_the_primary_has_written(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    primary_is_heard();
    assert_int_equal(tells()->heard_lsn, 6000);
    says[3].heard_epoch = 2;
    says[3].heard_lsn = 99000;
    member_is_heard(3);
    assert_int_equal(tells()->heard_epoch, 3);
    assert_int_equal(tells()->heard_lsn, 6000);
    says[3].heard_epoch = 3;
    member_is_heard(3);
    assert_int_equal(tells()->heard_lsn, 99000);
}

/* ---- what `ttorch status` says beside a member ---- */

static void files_are_damaged(void) { strcpy(facts.damaged, "m2/pledge is damaged: ttorch rejoin"); }
static void data_is_refused(void) { strcpy(facts.refused, "/pg has no global/pg_control"); }
static void it_is_not_fenced(void) { strcpy(facts.unfenced, "no watchdog: /dev/watchdog"); }
static void a_setting_was_taken_back(void) {
    strcpy(facts.taken_back, "synchronous_commit was taken back");
    facts.taken_back_at = core.now;
}
static void it_was_taken_over(void) { facts.taken_over = true; }
static void a_stranger_was_there(void) { strcpy(facts.stranger_at_boot, "PostgreSQL runs already: pid 7"); }
static void replay_is_paused(void) { facts.replay_paused = true; }
static void it_lacks_connections(void) {
    facts.replay_paused = true;
    strcpy(facts.lacks, "max_connections = 30 is less than the primary's 40");
}
static void all_at_once(void) { /* what is worst comes first */
    it_lacks_connections();
    files_are_damaged();
    data_is_refused();
    it_is_not_fenced();
}
static void much_at_once(void) {
    files_are_damaged();
    data_is_refused();
    it_is_not_fenced();
}

static void test_what_troubles_it(void **state) {
    static const struct {
        void (*happens)(void);
        const char *says;
    } rows[] = {
        {files_are_damaged, "m2/pledge is damaged: ttorch rejoin"},
        {data_is_refused, "/pg has no global/pg_control"},
        {it_is_not_fenced, "no watchdog: /dev/watchdog"},
        {a_setting_was_taken_back, "synchronous_commit was taken back"},
        {it_was_taken_over, "it was adopted while running: some settings and the full protection against two primaries "
                            "wait for a restart"},
        {a_stranger_was_there, "PostgreSQL runs already: pid 7"},
        {replay_is_paused, "replay is paused; to resume it, run \"SELECT pg_wal_replay_resume()\" there"},
        {it_lacks_connections, "replay is paused: max_connections = 30 is less than the primary's 40; it restarts when "
                               "other standbys confirm commits, or after \"SELECT pg_wal_replay_resume()\""},
        {all_at_once, "replay is paused: max_connections = 30 is less than the primary's 40; it restarts when other "
                      "standbys confirm commits, or after \"SELECT pg_wal_replay_resume()\""},
        {much_at_once, "m2/pledge is damaged: ttorch rejoin"},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        member_starts(2);
        standby_streams();
        assert_string_equal(tells()->trouble, "");
        rows[i].happens();
        pgctl_looks();
        assert_string_equal(tells()->trouble, rows[i].says);
    }
    member_starts(1);
    it_was_taken_over();
    primary_serves();
    assert_string_equal(tells()->trouble, "it was adopted while running: some settings and the full protection against "
                                          "two primaries wait for a restart; run \"ttorch restart --in-place\"");
}

/* A restore into a new cluster changes the identifier before the data. No member could be cloned from then. */
static void test_data_that_a_restore_replaces_is_no_trouble(void **state) {
    (void)state;
    for (uint32_t restorer = 1; restorer <= 2; restorer++) {
        member_starts(2);
        standby_streams();
        replicated.topology.system_identifier = facts.system_identifier + 1;
        replicated.topology.primary = (DataId){restorer, ++replicated.topology.newest_data_id};
        replicated.topology.restoring = ++replicated.topology.index;
        snapshot_comes();
        pgctl_looks();
        assert_int_equal(strstr(tells()->trouble, "move it away") != NULL, restorer != 2);
    }
}

static int64_t age_of(uint32_t member) {
    static struct view view;
    core_show(&core, core.now, &view);
    return view.members[member_place(member)].behind_ms;
}

static void primary_writes_for(unsigned ms, bool m3_replays) {
    for (unsigned passed = 0; passed < ms; passed += 200) {
        says[1].position.lsn += 100;
        if (m3_replays)
            says[3].position.lsn = says[1].position.lsn;
        time_passes(200);
    }
}

/* While nothing is replayed PostgreSQL tells no lag, and a reader may see what was true a minute ago. */
static void test_how_old_the_data_of_a_standby_is(void **state) {
    (void)state;
    member_starts(2);
    assert_int_equal(age_of(3), LAG_UNKNOWN);
    primary_is_heard();
    member_streams(3);
    primary_writes_for(2000, true);
    assert_in_range(age_of(3), 0, 600);
    primary_writes_for(10000, false);
    assert_in_range(age_of(3), 9400, 10600);
    epoch_is_sealed(); /* nobody commits anything from now on */
    int64_t age = age_of(3);
    nothing_happens_for(5000);
    assert_in_range(age_of(3), age, age + 600);
    assert_int_equal(age_of(4), 0);
}

/* Otherwise its ttorchd would end the sessions of readers after a switchover, as on a replica that is too old. */
static void test_the_data_of_a_former_primary_is_recent(void **state) {
    (void)state;
    member_starts(2);
    primary_is_heard();
    primary_writes_for(10000, false);
    epoch_is_sealed();
    epoch_is_assigned(3);
    assert_in_range(age_of(1), 0, 600);
}

/* The primary's ttorchd leaves first, while its PostgreSQL goes on sending. */
static void test_no_data_is_old_in_a_released_cluster(void **state) {
    (void)state;
    member_starts(2);
    primary_is_heard();
    member_streams(3);
    primary_writes_for(2000, true);
    replicated.topology.intent = (Intent){.kind = INTENT_RELEASE, .from = 1, .epoch = 3};
    snapshot_comes();
    primary_writes_for(10000, false);
    assert_int_equal(age_of(2), 0);
    assert_int_equal(age_of(3), 0);
}

/* A clone of a large database takes hours: `ttorch status` says how far it is. */
static void test_what_it_is_doing(void **state) {
    (void)state;
    member_starts(2);
    primary_is_heard();
    facts.data = DATA_EMPTY;
    facts.data_id = 0;
    server_is_down();
    proposals_are_applied();
    pgctl_looks();
    assert_int_equal(operation(), OP_CLONE);
    assert_string_equal(tells()->activity, "clone");
    operation_advances(operation_begun()->serial, "cloning from m1: 43 %");
    operation_advances(operation_begun()->serial - 1, "of one that has ended");
    pgctl_looks();
    assert_string_equal(tells()->activity, "cloning from m1: 43 %");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_pgctl_sees_is_told),
        cmocka_unit_test(test_one_late_answer_is_no_slow_server),
        cmocka_unit_test(test_upgraded_libraries_wait_for_a_restart),
        cmocka_unit_test(test_commits_that_wait),
        cmocka_unit_test(test_what_is_not_urgent),
        cmocka_unit_test(test_how_fast_it_replays),
        cmocka_unit_test(test_little_is_not_measured),
        cmocka_unit_test(test_how_far_the_primary_has_written),
        cmocka_unit_test(test_what_troubles_it),
        cmocka_unit_test(test_data_that_a_restore_replaces_is_no_trouble),
        cmocka_unit_test(test_what_it_is_doing),
        cmocka_unit_test(test_how_old_the_data_of_a_standby_is),
        cmocka_unit_test(test_the_data_of_a_former_primary_is_recent),
        cmocka_unit_test(test_no_data_is_old_in_a_released_cluster),
    };
    return run_twice(tests);
}
