/* Who becomes primary once epoch 3 of m1 is sealed, and when nobody does. The witness m4 is the coordinator. */
#include "orchestrator/candidate.h"
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <stdio.h>
#include <string.h>

/* What a member will say of itself: it has answered the seal, and let the epoch go. */
static void answers(uint32_t id, uint32_t timeline, uint64_t lsn) {
    says[id] = (Observation){.member = id,
                             .data = DATA_COMPLETE,
                             .server = SERVER_STANDBY,
                             .data_id = 1,
                             .position = {timeline, lsn},
                             .prepared_seal = core.topology.seal_index,
                             .released_seal = core.topology.seal_index};
}
/* Only the latter. */
static void releases(uint32_t id) { says[id] = (Observation){.member = id, .released_seal = core.topology.seal_index}; }

static void all_are_heard(void) {
    for (uint32_t id = 1; id <= WORLD_MEMBERS; id++)
        if (says[id].member != 0)
            member_is_heard(id);
}

/* 0 = nobody */
static uint32_t chosen(void) {
    const Command *command = proposed(Command_assign_tag);
    return command != NULL ? command->body.assign.primary.member : 0;
}

struct story {
    const char *what;
    void (*happens)(void); /* after the seal, and before anybody is heard */
    uint32_t chosen;
    unsigned after_ms;
};

static void tell_stories(const struct story *stories, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        witness_coordinates();
        epoch_is_sealed();
        stories[i].happens();
        all_are_heard();
        time_passes(stories[i].after_ms);
        if (chosen() != stories[i].chosen)
            fail_msg("%s: chose %u (%s)", stories[i].what, chosen(), core.coordinator.why);
        assert_true(chosen() != 0 || core.coordinator.why[0] != '\0');
    }
}
#define TELL(stories) tell_stories(stories, sizeof(stories) / sizeof *(stories))

static Topology *then(void) { return &replicated.topology; } /* a change of it, for `snapshot_comes` */

/* ---- nothing acknowledged is lost ---- */

static void both_answer(void) {
    answers(2, 4, 6000);
    answers(3, 4, 6000);
}
static void m3_has_more(void) {
    answers(2, 4, 6000);
    answers(3, 4, 6001);
}
static void only_m2_answers(void) { /* m3 may have what m2 lacks */
    answers(2, 4, 6000);
    releases(3);
}
static void m3_fell_silent(void) {
    answers(3, 4, 6000);
    member_is_heard(3);
    member_falls_silent(3);
    time_passes(1001);
    says[3].member = 0;
    answers(2, 4, 6000);
}
static void m1_answers(void) { /* it has all that it acknowledged */
    answers(1, 4, 6000);
    releases(2);
}
static void m1_has_more(void) {
    answers(1, 4, 6100);
    answers(2, 4, 6000);
}
static void m2_has_another_data_directory(void) {
    both_answer();
    says[2].data_id = 2;
}
static void m2_answers_an_older_seal(void) {
    both_answer();
    says[2].prepared_seal = 40;
}
static void m3_is_half_rewound(void) {
    both_answer();
    says[3].data = DATA_BROKEN;
}
static void nobody_releases(void) {
    both_answer();
    says[2].released_seal = says[3].released_seal = 0;
}
static void an_older_rule_is_not_covered(void) { /* by which m1 alone acknowledged */
    then()->rules[1] = (Rule){.generation = 8, .epoch = 3, .primary = {1, 1}};
    then()->rules_count = 2;
    then()->generation = 8;
    snapshot_comes();
    both_answer();
}
static void m2_has_wal_of_a_later_epoch(void) { /* than the rule's, and that began with all that was acknowledged */
    then()->rules[0].epoch = 2;
    snapshot_comes();
    answers(2, 4, 6000);
    releases(3);
}
static void m2_has_wal_of_an_unknown_epoch(void) { /* this coordinator was replaced, and has not learned of that yet */
    answers(2, 5, 6000);
    answers(3, 4, 6000);
}

static void test_nothing_is_lost(void **state) {
    static const struct story stories[] = {
        {"both standbys have as much", both_answer, 2, 0},
        {"m3 has more", m3_has_more, 3, 0},
        {"only one of two standbys answers", only_m2_answers, 0, 5000},
        {"the other one has fallen silent", m3_fell_silent, 0, 5000},
        {"the old primary answers", m1_answers, 1, 0},
        {"the old primary answers, and has more", m1_has_more, 1, 0},
        {"m2 has another data directory now", m2_has_another_data_directory, 0, 5000},
        {"m2 answers an older seal", m2_answers_an_older_seal, 0, 5000},
        {"m3 is half rewound", m3_is_half_rewound, 0, 5000},
        {"the voters may have granted m1 another lease", nobody_releases, 0, 5000},
        {"an older rule is not covered", an_older_rule_is_not_covered, 0, 5000},
        {"m2 has WAL of a later epoch", m2_has_wal_of_a_later_epoch, 2, 0},
        {"m2 has WAL of an epoch that this coordinator does not know", m2_has_wal_of_an_unknown_epoch, 0, 5000},
    };
    (void)state;
    TELL(stories);
}

/* ---- the best of those who have everything ---- */

static void m3_cannot_connect_to_m2(void) { /* whose firewall lets nobody in */
    both_answer();
    says[3].unreached_count = 1;
    says[3].unreached[0] = 2;
}

static void priority_is(uint32_t member, uint32_t priority) {
    then()->members[member - 1].priority = priority;
    snapshot_comes();
}
static void m3_has_more_and_may_not(void) { /* m2 streams it from m3 first */
    priority_is(3, 0);
    m3_has_more();
}
static void m2_may_not(void) {
    priority_is(2, 0);
    both_answer();
}
static void m3_is_preferred(void) {
    priority_is(3, 200);
    both_answer();
}
static void m2_still_replays(void) {
    both_answer();
    says[2].replay_left = 1000;
}
static void both_still_replay(void) {
    m2_still_replays();
    says[3].replay_left = 10;
}
static void m3_has_more_and_still_replays(void) {
    m3_has_more();
    says[3].replay_left = 10;
}
static void an_operator_asked_for_m3(void) {
    then()->intent = (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 3, .epoch = 3, .number = 40};
    snapshot_comes();
    both_answer();
}
static void m1_has_just_failed(void) { /* epoch 3 never opened */
    then()->rules[1] = then()->rules[0];
    then()->rules[0].epoch = 2;
    then()->rules_count = 2;
    snapshot_comes();
    both_answer();
    answers(1, 4, 6000);
}
static void m1_has_failed_and_has_more(void) {
    m1_has_just_failed();
    releases(2);
    releases(3);
    member_is_heard(2);
    member_is_heard(3);
    both_answer();
    answers(1, 4, 6100);
}
static void m1_has_failed_and_only_m2_answers(void) { /* m3 may have what m2 lacks */
    m1_has_just_failed();
    says[3].member = 0;
    answers(1, 4, 6100);
}
static void m2_cannot_become_primary(void) {
    both_answer();
    says[2].problems_count = 1;
    says[2].problems[0] = (Problem){.kind = "disk", .critical = true, .no_takeover = true};
}
static void m2_is_told_to_stop(void) {
    both_answer();
    says[2].leaving = true;
}

static void test_the_best_is_chosen(void **state) {
    static const struct story stories[] = {
        {"m3 cannot connect to m2", m3_cannot_connect_to_m2, 3, 0},
        {"m3 has more, and may not be primary", m3_has_more_and_may_not, 0, 5000},
        {"m2 may not be primary", m2_may_not, 3, 0},
        {"m3 has a higher priority", m3_is_preferred, 3, 0},
        {"m2 still replays", m2_still_replays, 3, 1600},
        {"both still replay", both_still_replay, 0, 5000},
        {"m3 has more, and still replays", m3_has_more_and_still_replays, 0, 5000},
        {"an operator asked for m3", an_operator_asked_for_m3, 3, 0},
        {"m1 has just failed", m1_has_just_failed, 2, 500},
        {"m1 has just failed, and the others have every commit", m1_has_failed_and_has_more, 2, 1000},
        {"m1 has just failed, and who knows about the others", m1_has_failed_and_only_m2_answers, 1, 1600},
        {"m2 has a problem that keeps it from that", m2_cannot_become_primary, 3, 0},
        {"m2 is received a request to stop", m2_is_told_to_stop, 3, 0},
    };
    (void)state;
    TELL(stories);
}

/* ---- hosts that cannot serve the applications ---- */

static void lacks(uint32_t id, bool is_barred) {
    says[id].problems[says[id].problems_count++] = (Problem){.critical = true, .unfit = true, .barred = is_barred};
}
static void m2_lacks_a_library(void) {
    both_answer();
    lacks(2, false);
}
static void m2_lacks_more_than_m3(void) {
    m2_lacks_a_library();
    lacks(2, false);
    lacks(3, false);
}
static void m3_has_more_and_lacks_a_library(void) {
    m3_has_more();
    lacks(3, false);
}
static void m3_has_more_and_both_lack(void) {
    m3_has_more_and_lacks_a_library();
    lacks(2, false);
}
static void m3_has_more_and_sorts_otherwise(void) {
    m3_has_more();
    lacks(3, true);
}
static void m2_sorts_otherwise_and_m3_lacks(void) {
    both_answer();
    lacks(2, true);
    lacks(3, false);
    lacks(3, false);
}
static void both_sort_otherwise(void) {
    both_answer();
    lacks(2, true);
    lacks(3, true);
}
static void m3_was_asked_for_and_is_barred(void) {
    an_operator_asked_for_m3();
    lacks(3, true);
}
static void an_operator_accepted_m3(void) {
    then()->intent =
        (Intent){.kind = INTENT_SWITCHOVER, .from = 1, .to = 3, .epoch = 3, .number = 40, .accept_problems = true};
    snapshot_comes();
    both_answer();
    lacks(3, true);
}
static void m3_has_missed_the_upgrade(void) {
    both_answer();
    lacks(2, true);
    says[2].sort_changes = 1;
}
static void m3_knows_of_the_upgrade(void) {
    m3_has_missed_the_upgrade();
    says[3].sort_changes = 1;
}
static void m1_alone_sorts_otherwise(void) {
    answers(1, 4, 6000);
    releases(2);
    lacks(1, true);
}
static void m2_has_not_checked_yet(void) {
    both_answer();
    says[2].sort_unchecked = true;
}

static void test_a_host_that_serves_clients_is_preferred(void **state) {
    static const struct story stories[] = {
        {"m2 lacks a library", m2_lacks_a_library, 3, 0},
        {"m2 lacks more than m3", m2_lacks_more_than_m3, 3, 0},
        {"m2 may yet fetch the WAL of m3", m3_has_more_and_lacks_a_library, 0, 4000},
        {"m2 has not fetched it in time", m3_has_more_and_lacks_a_library, 3, 5100},
        {"m3 has more, and m2 is no better", m3_has_more_and_both_lack, 3, 0},
        {"m3 has more, and sorts otherwise", m3_has_more_and_sorts_otherwise, 0, 8000},
        {"m2 sorts otherwise, and m3 lacks libraries", m2_sorts_otherwise_and_m3_lacks, 3, 0},
        {"both sort otherwise", both_sort_otherwise, 0, 8000},
        {"an operator has accepted that m3 sorts otherwise", an_operator_accepted_m3, 3, 0},
        {"nobody has accepted that", m3_was_asked_for_and_is_barred, 2, 0},
        {"m3 was away while the sort order changed", m3_has_missed_the_upgrade, 0, 8000},
        {"m3 has the new sort order", m3_knows_of_the_upgrade, 3, 0},
        {"the last primary continues on its upgraded host", m1_alone_sorts_otherwise, 1, 1600},
        {"m2 has not checked its sort order yet", m2_has_not_checked_yet, 0, 1000},
    };
    (void)state;
    TELL(stories);
}

static void test_a_standby_reports_a_missed_sort_order(void **state) {
    static const struct {
        uint32_t own, theirs, their_timeline;
        bool is_barred;
    } rows[] = {{0, 1, 4, true}, {1, 1, 4, false}, {1, 0, 4, false}, {0, 1, 3, false}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        member_starts(2);
        primary_is_heard();
        standby_streams();
        facts.sort_changes = rows[i].own;
        says[1].sort_changes = rows[i].theirs;
        says[1].position.timeline = rows[i].their_timeline;
        time_passes(500);
        const Problem *problem = problem_of_kind(tells()->problems, tells()->problems_count, "sort_order");
        assert_int_equal(problem != NULL && problem->barred, rows[i].is_barred);
    }
}

/* Otherwise the epoch could not open before that standby has all WAL. */
static void test_a_standby_on_a_slow_line_joins_the_rule_later(void **state) {
    static const struct {
        bool is_unfit;
        unsigned unopened, lag, in_rule;
    } rows[] = {{true, 0, 2 << 20, 0},
                {true, 0, 1000, 1},
                {false, 0, 40 << 20, 1},
                {false, 1, 40 << 20, 0},
                {false, 1, 2 << 20, 1}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        epoch_is_sealed();
        core.coordinator.unopened = rows[i].unopened;
        answers(2, 4, 6000 + rows[i].lag);
        answers(3, 4, 6000);
        if (rows[i].is_unfit)
            lacks(2, false);
        all_are_heard();
        time_passes(rows[i].is_unfit ? 5100 : rows[i].unopened * 600);
        assert_int_equal(chosen(), 2);
        assert_int_equal(proposed(Command_assign_tag)->body.assign.rule.standbys_count, rows[i].in_rule);
    }
}

/* In the first half second a better candidate may be there at once. */
static void test_a_short_replay_is_awaited(void **state) {
    (void)state;
    witness_coordinates();
    epoch_is_sealed();
    m2_still_replays();
    all_are_heard();
    time_passes(499);
    assert_string_equal(core.coordinator.why,
                        "no primary yet: waiting for m2, which has the most WAL, to replay 1.0 kB of WAL");
    time_passes(2);
    assert_string_equal(core.coordinator.why, "m3 can take over, and waits for a standby that is still replaying WAL");
}

/* ---- everybody was stopped, and is started again ---- */

/* m1, which was stopped last, has more WAL than the others, if only its last checkpoint. */
static void m1_is_coming(unsigned coordinator_runs_for_ms) {
    witness_coordinates();
    member_starts_without_quorum(4); /* again */
    then()->members[3] =
        (Member){.id = 4, .name = "m4", .raft_id = 104, .witness = true, .start_count = 1, .start_id = 34};
    then()->members_count = 4;
    snapshot_comes();
    proposals_are_applied();
    time_passes(coordinator_runs_for_ms);
    member_becomes_coordinator();
    epoch_is_sealed();
    both_answer();
    says[1] = (Observation){.member = 1, .coming = true, .data = DATA_COMPLETE};
    all_are_heard();
}

static void test_the_last_primary_is_awaited(void **state) {
    (void)state;
    m1_is_coming(3000);
    assert_int_equal(chosen(), 0);
    time_passes(4999);
    assert_int_equal(chosen(), 0);
    time_passes(1);
    assert_int_equal(chosen(), 2);
    m1_is_coming(10001); /* it was restarted alone */
    assert_int_equal(chosen(), 2);
}

/* ---- observers ---- */

static void observers_are_there(void) { /* m5 with data, m6 without */
    observers_join();
    both_answer();
}
static void an_observer_has_more(void) {
    observers_are_there();
    answers(5, 4, 7000);
}
static void an_observer_stands_in_the_rule(void) {
    observers_join();
    then()->rules[0].standbys[1].member = 5;
    snapshot_comes();
    only_m2_answers();
    answers(5, 4, 6000);
}
static void an_observer_has_wal_of_a_later_epoch(void) {
    observers_join();
    only_m2_answers();
    answers(5, 5, 6000);
}
static void observers_release(void) {
    observers_are_there();
    says[3].released_seal = 0;
    answers(5, 4, 6000);
    releases(6);
}

static void all_answer(void) {
    observers_are_there();
    answers(5, 4, 6000);
}

static void test_observers_do_not_count(void **state) {
    static const struct story stories[] = {
        {"they are silent", observers_are_there, 2, 0},
        {"one has more WAL", an_observer_has_more, 2, 0},
        {"one answers for a rule", an_observer_stands_in_the_rule, 0, 5000},
        {"one has WAL of a later epoch", an_observer_has_wal_of_a_later_epoch, 0, 5000},
        {"they release the epoch", observers_release, 0, 5000},
        {"one answers like all others", all_answer, 2, 0},
    };
    (void)state;
    TELL(stories);
    const Rule *rule = &proposed(Command_assign_tag)->body.assign.rule;
    assert_int_equal(rule->standbys_count, 1);
    assert_int_equal(rule->standbys[0].member, 3);
}

/* ---- `async`: a bounded loss ---- */

/* m1 was heard to have written 100 bytes more than the standbys have. */
static void async_loss(uint64_t max_loss_bytes) {
    then()->settings.durability = DURABILITY_ASYNC;
    then()->settings.max_loss_bytes = max_loss_bytes;
    then()->rules[0].needed = then()->rules[0].standbys_count = 0;
    snapshot_comes();
    both_answer();
    says[2].heard_epoch = 3;
    says[2].heard_lsn = 6100;
}
static void a_loss_within_the_bound(void) { async_loss(100); }
static void a_loss_above_the_bound(void) { async_loss(99); }
static void a_loss_that_nobody_knows(void) {
    async_loss(UINT64_MAX);
    says[2].heard_epoch = 0;
}
static void m2_is_on_an_older_timeline(uint64_t max_loss_bytes, uint64_t lsn) { /* timeline 4 began at 5000 */
    async_loss(max_loss_bytes);
    answers(2, 3, lsn);
    says[2].heard_epoch = 3;
    says[2].heard_lsn = 6100;
    releases(3);
    says[3].member = 3;
}
static void m2_is_behind_the_last_failover(void) { m2_is_on_an_older_timeline(1200, 4900); }
static void m2_is_too_far_behind_it(void) { m2_is_on_an_older_timeline(1199, 4900); }
static void m2_has_abandoned_wal(void) { m2_is_on_an_older_timeline(UINT64_MAX, 9000); }
static void the_successor_is_lost_before_it_opens(void) {
    async_loss(UINT64_MAX);
    epoch_is_assigned(3);
    epoch_is_sealed();
    answers(2, 4, 5500);
    says[2].heard_epoch = 3;
    says[2].heard_lsn = 6100;
    releases(1);
    says[3].member = 0;
}
static void m1_may_yet_answer(void) {
    a_loss_within_the_bound();
    says[1].member = 1;
}
static void an_observer_does_not_answer(void) {
    observers_join();
    a_loss_within_the_bound();
    says[5].member = 5;
}
static void m1_answers_in_async(void) {
    async_loss(0);
    answers(1, 4, 6100);
}

static void test_async(void **state) {
    static const struct story stories[] = {
        {"a loss within the bound", a_loss_within_the_bound, 2, 0},
        {"a loss above the bound", a_loss_above_the_bound, 0, 5000},
        {"a loss that nobody knows", a_loss_that_nobody_knows, 0, 5000},
        {"the standby is behind the last failover", m2_is_behind_the_last_failover, 2, 1000},
        {"it is too far behind that", m2_is_too_far_behind_it, 0, 5000},
        {"it has WAL that the last failover gave up", m2_has_abandoned_wal, 0, 5000},
        {"the successor is lost before it opens", the_successor_is_lost_before_it_opens, 0, 5000},
        {"the old primary may yet answer", m1_may_yet_answer, 0, 999},
        {"the old primary does not answer", m1_may_yet_answer, 2, 1000},
        {"an observer does not answer", an_observer_does_not_answer, 2, 0},
        {"the old primary answers", m1_answers_in_async, 1, 0},
    };
    (void)state;
    TELL(stories);
}

/* ---- an operator accepts a loss ---- */

/* Only m2 answers, and m1 was heard to have written 1000 bytes more. */
static void a_loss_is_known(void) {
    only_m2_answers();
    says[2].heard_epoch = 3;
    says[2].heard_lsn = 7000;
}
static void is_accepted(Intent intent) {
    intent.kind = INTENT_FAILOVER;
    intent.from = 1;
    intent.epoch = intent.epoch != 0 ? intent.epoch : 3;
    intent.number = 40;
    then()->intent = intent;
    snapshot_comes();
}
static void it_is_accepted(void) {
    is_accepted((Intent){.accept_loss_bytes = 1000});
    a_loss_is_known();
}
static void a_smaller_one_is_accepted(void) {
    is_accepted((Intent){.accept_loss_bytes = 999});
    a_loss_is_known();
}
static void m1_was_not_heard(void) {
    a_loss_is_known();
    says[2].heard_epoch = 2;
}
static void any_size_is_accepted(void) {
    is_accepted((Intent){.accept_loss_bytes = UINT64_MAX});
    m1_was_not_heard();
}
static void an_unknown_loss_is_accepted(void) {
    is_accepted((Intent){.accept_unknown_loss = true});
    m1_was_not_heard();
}
static void it_was_accepted_for_an_older_epoch(void) {
    is_accepted((Intent){.accept_unknown_loss = true, .epoch = 2});
    m1_was_not_heard();
}
static void m1_may_still_write(void) {
    an_unknown_loss_is_accepted();
    says[2].released_seal = says[3].released_seal = 0;
}
static void an_operator_names_m2(void) { /* which may not be primary, and has a byte less than m3 */
    is_accepted((Intent){.to = 2, .accept_loss_bytes = 1});
    m2_may_not();
    m3_has_more();
}
static void m1_comes_back_after_all(void) { /* without what it had not flushed: nobody was told that it is safe */
    is_accepted((Intent){.accept_loss_bytes = 1});
    a_loss_is_known();
    answers(1, 4, 6500);
}

static void test_accepted_loss(void **state) {
    static const struct story stories[] = {
        {"nobody accepted it", a_loss_is_known, 0, 5000},
        {"an operator accepted it", it_is_accepted, 2, 0},
        {"one byte less was accepted", a_smaller_one_is_accepted, 0, 5000},
        {"the loss is unknown, and any size was accepted", any_size_is_accepted, 0, 5000},
        {"the loss is unknown, and that was accepted", an_unknown_loss_is_accepted, 2, 0},
        {"it was accepted for an older epoch", it_was_accepted_for_an_older_epoch, 0, 5000},
        {"the old primary may still write", m1_may_still_write, 0, 5000},
        {"the operator names m2", an_operator_names_m2, 2, 0},
        {"the old primary comes back after all", m1_comes_back_after_all, 1, 0},
    };
    (void)state;
    TELL(stories);
}

/* `ttorch history` tells for ever what each failover has cost. */
static void test_the_loss_is_recorded(void **state) {
    static const struct {
        void (*happens)(void);
        uint64_t lost_bytes;
        bool unknown;
    } rows[] = {{it_is_accepted, .lost_bytes = 1000},
                {an_unknown_loss_is_accepted, .unknown = true},
                {both_answer, .lost_bytes = 0}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        epoch_is_sealed();
        rows[i].happens();
        all_are_heard();
        assert_int_equal(chosen(), 2);
        const Assign *assign = &proposed(Command_assign_tag)->body.assign;
        assert_int_equal(assign->lost_bytes, rows[i].lost_bytes);
        assert_int_equal(assign->loss_unknown, rows[i].unknown);
    }
}

/* ---- why nobody is chosen ---- */

static void only_m1_answers_which_may_not(void) {
    priority_is(1, 0);
    m1_answers();
}

static void m3_is_chosen_and_silent(void) {
    is_accepted((Intent){.to = 3, .accept_unknown_loss = true});
    only_m2_answers();
}
static void m3_is_chosen_and_replays(void) {
    is_accepted((Intent){.to = 3, .accept_unknown_loss = true});
    both_answer();
    says[3].replay_left = 3 << 20;
}

static void some_bytes_are_accepted(void) {
    is_accepted((Intent){.accept_loss_bytes = 99});
    m1_was_not_heard();
}
static void m2_lacks_some_of_the_epoch_before(void) {
    some_bytes_are_accepted();
    says[2].position = (Position){3, 4000};
    says[2].heard_lsn = 4500;
}

static void m3_fetches(bool is_barred) {
    answers(2, 4, 6001);
    lacks(2, is_barred);
    answers(3, 4, 6000);
    says[3].prepared_seal = 0;
    strcpy(says[3].upstream, "m3_1_0");
}
static void m3_fetches_from_an_unfit_m2(void) { m3_fetches(false); }
static void m3_fetches_from_a_barred_m2(void) { m3_fetches(true); }

static void m3_has_removed_the_wal_that_m2_lacks(void) {
    m3_has_more_and_sorts_otherwise();
    says[3].oldest_lsn = says[2].position.lsn + 1;
    member_is_heard(3);
}

static void test_it_knows_when_waiting_does_not_help(void **state) {
    static const struct {
        void (*happens)(void);
        bool is_stuck;
    } rows[] = {{both_sort_otherwise, true},
                {m3_fetches_from_a_barred_m2, false},
                {m3_has_more_and_sorts_otherwise, false},
                {m3_has_removed_the_wal_that_m2_lacks, true},
                {m3_has_more_and_lacks_a_library, false},
                {only_m2_answers, false}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        epoch_is_sealed();
        rows[i].happens();
        all_are_heard();
        assert_int_equal(candidate_is_stuck(&core), rows[i].is_stuck);
    }
}

/* `ttorch status` says it: whom all wait for, and what to type. */
static void test_why_nobody_is_chosen(void **state) {
    static const struct {
        void (*happens)(void);
        const char *why;
    } rows[] = {
        {only_m1_answers_which_may_not, "no primary yet: no eligible member answers; you can use \"ttorch failover "
                                        "--to m1 --accept-loss=0kB\", although its priority is 0"},
        {m3_fetches_from_an_unfit_m2,
         "no primary yet: m2 could not serve all clients; waiting up to 5 s for another standby to fetch its WAL"},
        {m3_fetches_from_a_barred_m2,
         "no primary yet: m3 is fetching missing WAL from m2, which cannot become primary"},
        {m3_has_removed_the_wal_that_m2_lacks,
         "no primary yet: m2 is too far behind to stream from m3, which has more WAL but cannot become primary; "
         "choose one of them with \"ttorch failover --to\""},
        {a_smaller_one_is_accepted, "no primary yet: failover to m2 would lose 1.0 kB of WAL, and an operator accepted "
                                    "at most 999 bytes; see \"ttorch failover\""},
        {some_bytes_are_accepted, "no primary yet: failover to m2 would lose an unknown amount of WAL, and an operator "
                                  "accepted at most 99 bytes; see \"ttorch failover\""},
        {m2_lacks_some_of_the_epoch_before,
         "no primary yet: failover to m2 would lose an unknown amount of WAL, at least 500 bytes, and an operator "
         "accepted at most 99 bytes; see \"ttorch failover\""},
        {m1_may_yet_answer, "no primary yet: waiting up to 1 s for every member to report its WAL position"},
        {a_loss_that_nobody_knows, "no primary yet: waiting for m1, because the amount of lost WAL would be unknown; "
                                   "to fail over without it, use \"ttorch failover\""},
        {m3_is_chosen_and_silent, "no primary yet: m3 does not answer, and an operator chose it as the new primary"},
        {m3_is_chosen_and_replays,
         "no primary yet: waiting for m3, which an operator chose as the new primary, to replay 3.0 MB of WAL"},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        epoch_is_sealed();
        rows[i].happens();
        all_are_heard();
        assert_int_equal(chosen(), 0);
        assert_string_equal(core.coordinator.why, rows[i].why);
    }
}

/* ---- a data directory that was restored from a backup ---- */

/* m1 says that m2 has flushed so much. */
static void m2_has_flushed(uint64_t lsn) {
    says[1] = (Observation){.member = 1, .running_epoch = 3, .position = {4, lsn}, .senders_count = 1};
    says[1].senders[0] = (Sender){.name = "m2_1_3", .state = "streaming", .flush_lsn = lsn};
    member_is_heard(1);
}

static void test_restored_data_covers_nothing(void **state) {
    static const struct {
        const char *what;
        uint64_t had;
        uint32_t data_id;
        Position position;
        bool has_less;
    } rows[] = {
        {"it has all of it", 6000, 1, {4, 6000}, false},
        {"it has less", 6000, 1, {4, 5999}, true},
        {"it has less, and is another one", 6000, 2, {4, 5999}, false},
        {"a page was flushed, and the record that ends in the next one was not", 8192, 1, {4, 8100}, false},
        {"nobody has heard of it", 0, 1, {4, 10}, false},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        m2_has_flushed(rows[i].had);
        m2_has_flushed(rows[i].had / 2 + 1); /* a receiver that begins again may tell less */
        epoch_is_sealed();
        says[1] = (Observation){0};
        member_falls_silent(1);
        answers(2, rows[i].position.timeline, rows[i].position.lsn);
        says[2].data_id = rows[i].data_id;
        answers(3, 4, 5000);
        all_are_heard();
        if ((proposed(Command_disown_tag) != NULL) != rows[i].has_less)
            fail_msg("%s: %s", rows[i].what, core.coordinator.why);
        if (rows[i].data_id == 1 && (chosen() == 0) != rows[i].has_less)
            fail_msg("%s: chose %u", rows[i].what, chosen());
    }
}

/* What it had was of epoch 2, and it was rewound to where epoch 3 began. */
static void test_a_rewound_directory_has_less(void **state) {
    (void)state;
    witness_coordinates();
    says[1] =
        (Observation){.member = 1, .heard_count = 1, .heard = {{.member = 2, .data_id = 1, .epoch = 2, .lsn = 6000}}};
    member_is_heard(1);
    epoch_is_sealed();
    answers(2, 4, 5500);
    answers(3, 4, 5000);
    all_are_heard();
    assert_null(proposed(Command_disown_tag));
    assert_int_equal(chosen(), 2);
}

/* Nor is a member believed that was primary before, or never was. */
static void test_only_the_primary_says_who_has_what(void **state) {
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        uint32_t from = i == 0 ? 3 : 1, epoch = i == 0 ? 3 : 2;
        witness_coordinates();
        says[from] = (Observation){.member = from, .running_epoch = epoch, .position = {4, 9000}, .senders_count = 1};
        says[from].senders[0] = (Sender){.name = "m2_1_3", .state = "streaming", .flush_lsn = 9000};
        member_is_heard(from);
        epoch_is_sealed();
        says[from] = (Observation){0};
        member_falls_silent(from);
        both_answer();
        all_are_heard();
        assert_null(proposed(Command_disown_tag));
        assert_int_equal(chosen(), 2);
    }
}

/* After a rewind it counts what the member had in the newer epoch, though that was less. */
static void test_a_restored_directory_was_rewound_before(void **state) {
    (void)state;
    witness_coordinates();
    says[1] =
        (Observation){.member = 1, .heard_count = 1, .heard = {{.member = 2, .data_id = 1, .epoch = 2, .lsn = 6000}}};
    member_is_heard(1);
    m2_has_flushed(5500);
    epoch_is_sealed();
    says[1] = (Observation){0};
    member_falls_silent(1);
    answers(2, 4, 5400);
    answers(3, 4, 5000);
    all_are_heard();
    assert_non_null(proposed(Command_disown_tag));
}

/* ---- where the time went ---- */

/* `ttorch history --last --trace` shows it: who answered when, and what came next. */
static void test_the_time_is_told(void **state) {
    (void)state;
    witness_coordinates();
    primary_is_heard();
    says[1].relinquished_epoch = 3;
    member_is_heard(1);
    assert_non_null(proposed(Command_seal_tag));
    nothing_happens_for(10);
    proposals_are_applied();
    says[1] = (Observation){0};
    member_falls_silent(1);
    nothing_happens_for(10);
    answers(2, 4, 6000);
    member_is_heard(2);
    nothing_happens_for(10);
    answers(3, 4, 6000);
    member_is_heard(3);
    assert_int_equal(chosen(), 2);
    nothing_happens_for(10);
    proposals_are_applied();
    nothing_happens_for(10);
    says[2] = (Observation){.data = DATA_COMPLETE,
                            .server = SERVER_PRIMARY,
                            .data_id = 1,
                            .running_epoch = 4,
                            .durable = true,
                            .rule_in_force = core.topology.generation,
                            .position = {5, 6100}};
    member_is_heard(2);
    const Command *opens = proposed(Command_open_tag);
    assert_non_null(opens);
    assert_string_equal(opens->reason,
                        "m2 is writable in epoch 4: sealed +10 ms, m2 +20 ms, m3 +30 ms, assigned +40 ms, "
                        "writes +50 ms, acknowledged +50 ms");
}

/* ---- the rule of the next epoch ---- */

static const Assign *assigned(void) {
    const Command *command = proposed(Command_assign_tag);
    assert_non_null(command);
    return &command->body.assign;
}

/* m3 cannot follow m2, which removed the WAL that comes next: no commit may wait for it. */
static void test_the_rule_names_who_can_follow(void **state) {
    (void)state;
    for (uint64_t oldest_lsn = 5000; oldest_lsn <= 5001; oldest_lsn++) {
        witness_coordinates();
        epoch_is_sealed();
        answers(2, 4, 6000);
        answers(3, 4, 5000);
        says[2].oldest_lsn = oldest_lsn;
        all_are_heard();
        assert_int_equal(assigned()->rule.needed, oldest_lsn == 5000);
        assert_int_equal(assigned()->rule.standbys_count, oldest_lsn == 5000);
    }
}

/* m3 was restored: it gets a new number, and acknowledges nothing under the one that it answers by. */
static void test_no_rule_names_disowned_data(void **state) {
    (void)state;
    witness_coordinates();
    epoch_is_sealed();
    then()->members[2].ticket = 0;
    snapshot_comes();
    answers(1, 4, 6000);
    answers(2, 4, 6000);
    answers(3, 4, 5000);
    says[1].leaving = true; /* so that it is not chosen before all are heard */
    member_is_heard(3);
    member_is_heard(2);
    member_is_heard(1);
    assert_int_equal(assigned()->primary.member, 2);
    assert_int_equal(assigned()->rule.standbys_count, 1);
    assert_true(rule_names_data(&assigned()->rule, (DataId){1, 1}));
}

/* m3 can follow m2 only once it has replayed what it has. `quorum` waits for it for a second; `strict` until it can, as
 * writes would wait, too. */
static void test_the_rule_waits_for_a_short_replay(void **state) {
    (void)state;
    for (Durability durability = DURABILITY_QUORUM; durability <= DURABILITY_STRICT; durability++) {
        witness_coordinates();
        epoch_is_sealed();
        then()->settings.durability = durability;
        snapshot_comes();
        both_answer();
        says[3].replay_left = 1000;
        all_are_heard();
        time_passes(999);
        assert_int_equal(chosen(), 0);
        time_passes(1);
        assert_int_equal(chosen(), durability == DURABILITY_QUORUM ? 2 : 0);
        if (durability == DURABILITY_QUORUM)
            assert_int_equal(assigned()->rule.standbys_count, 0);
        says[3].replay_left = 0;
        member_is_heard(3);
        proposals_are_lost();
        time_passes(20);
        assert_int_equal(assigned()->rule.needed, 1);
    }
}

/* The coordinator may hear the answers before it has applied the seal itself. The patience of an earlier failover must
 * not count for this one. */
static void test_the_next_failover_waits_again(void **state) {
    (void)state;
    witness_coordinates();
    epoch_is_sealed();
    both_answer();
    says[3].replay_left = 1000;
    all_are_heard();
    time_passes(1000);
    assert_int_equal(chosen(), 2);
    proposals_are_applied();
    answers(2, 5, 6000);
    releases(1);
    says[1].released_seal = says[2].prepared_seal = says[2].released_seal = says[3].prepared_seal =
        says[3].released_seal = core.topology.index + 1;
    all_are_heard();
    epoch_is_sealed();
    time_passes(999);
    assert_int_equal(chosen(), 0);
    time_passes(1);
    assert_int_equal(chosen(), 2);
}

/* m2 has diverged, and a number that it was given is of a directory that it never made. m3 only votes. `strict` needs
 * somebody who acknowledges: whoever comes first. */
static void test_strict_names_what_is_there(void **state) {
    (void)state;
    witness_coordinates();
    epoch_is_sealed();
    observers_join();
    then()->settings.durability = DURABILITY_STRICT;
    then()->members[1].data_id = 2;
    snapshot_comes();
    answers(2, 3, 5001);
    releases(3);
    answers(1, 4, 6000);
    all_are_heard();
    assert_int_equal(assigned()->primary.member, 1);
    assert_int_equal(assigned()->rule.needed, 1);
    assert_int_equal(assigned()->rule.standbys_count, 2); /* no observer */
    assert_true(rule_names_data(&assigned()->rule, (DataId){2, 1}));
    assert_true(rule_names_data(&assigned()->rule, (DataId){3, 1}));
}

/* Nobody releases the epoch. Its voters lost their state, so they came back under new Raft ids and never will. */
static void test_the_primary_releases_for_lost_voters(void **state) {
    static const struct {
        bool voters_are_lost, primary_answers;
        uint32_t chosen;
        bool unwritten; /* the epoch has no rule of its own any more */
    } rows[] = {{false, true, 0}, {true, false, 0}, {true, true, 1}, {true, true, 1, .unwritten = true}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        epoch_is_sealed();
        for (unsigned j = 0; rows[i].voters_are_lost && j < then()->rules_count; j++)
            for (unsigned k = 0; k < then()->rules[j].voters_count; k++)
                then()->rules[j].voters[k] = 900 + k;
        then()->rules[0].epoch -= rows[i].unwritten;
        snapshot_comes();
        both_answer();
        if (rows[i].primary_answers)
            answers(1, 4, 7000);
        for (uint32_t id = 1; id <= 3; id++)
            says[id].released_seal = 0;
        all_are_heard();
        time_passes(3000);
        assert_int_equal(chosen(), rows[i].chosen);
    }
}

/* ---- a standby whose data is to be replaced ---- */

static void reclone_is(Job job) {
    job.kind = JOB_RECLONE;
    job.number = 5;
    job.member = 2;
    then()->jobs[then()->jobs_count++] = job;
    snapshot_comes();
    both_answer();
}
static void m2_is_recloned(void) { reclone_is((Job){.now = 2, .mark = 1}); }
static void m2_waits_for_its_reclone(void) { reclone_is((Job){0}); }
static void m2_is_recloned_later(void) { reclone_is((Job){.at_ms = INT64_MAX}); }
static void m2_has_its_new_copy(void) { reclone_is((Job){.now = 2, .mark = 7}); }
static void m2_is_recloned_and_has_more(void) {
    m2_is_recloned();
    answers(2, 4, 6001);
}
static void m2_is_recloned_and_named(void) {
    then()->intent = (Intent){.kind = INTENT_FAILOVER, .to = 2, .epoch = 3};
    m2_is_recloned();
}

static void test_only_an_operator_promotes_a_recloned_member(void **state) {
    (void)state;
    static const struct story stories[] = {
        {"m2 is being recloned", m2_is_recloned, 3, 0},
        {"its job has not begun", m2_waits_for_its_reclone, 3, 0},
        {"its job is planned for later", m2_is_recloned_later, 2, 0},
        {"it has its new copy", m2_has_its_new_copy, 2, 0},
        {"m3 must first fetch its WAL", m2_is_recloned_and_has_more, 0, 8000},
        {"an operator names it", m2_is_recloned_and_named, 2, 0},
    };
    TELL(stories);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_an_operator_promotes_a_recloned_member),
        cmocka_unit_test(test_nothing_is_lost),
        cmocka_unit_test(test_the_best_is_chosen),
        cmocka_unit_test(test_a_host_that_serves_clients_is_preferred),
        cmocka_unit_test(test_a_standby_reports_a_missed_sort_order),
        cmocka_unit_test(test_it_knows_when_waiting_does_not_help),
        cmocka_unit_test(test_a_standby_on_a_slow_line_joins_the_rule_later),
        cmocka_unit_test(test_a_short_replay_is_awaited),
        cmocka_unit_test(test_the_last_primary_is_awaited),
        cmocka_unit_test(test_observers_do_not_count),
        cmocka_unit_test(test_async),
        cmocka_unit_test(test_why_nobody_is_chosen),
        cmocka_unit_test(test_only_the_primary_says_who_has_what),
        cmocka_unit_test(test_a_restored_directory_was_rewound_before),
        cmocka_unit_test(test_the_time_is_told),
        cmocka_unit_test(test_accepted_loss),
        cmocka_unit_test(test_the_loss_is_recorded),
        cmocka_unit_test(test_a_rewound_directory_has_less),
        cmocka_unit_test(test_restored_data_covers_nothing),
        cmocka_unit_test(test_the_rule_names_who_can_follow),
        cmocka_unit_test(test_no_rule_names_disowned_data),
        cmocka_unit_test(test_the_rule_waits_for_a_short_replay),
        cmocka_unit_test(test_the_next_failover_waits_again),
        cmocka_unit_test(test_strict_names_what_is_there),
        cmocka_unit_test(test_the_primary_releases_for_lost_voters),
    };
    return run_twice(tests);
}
