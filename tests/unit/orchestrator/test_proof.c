/* Whom the coordinator chooses when operators have run PostgreSQL by hand (orchestrator/proof.h). */
#include "orchestrator/membership.h"
#include "tests/unit/core_world.h"

struct answer {
    Position position; /* lsn 0 = it does not answer */
    bool doubted;
    Position fork, compared;
    WalVerdict verdict;
};

static void member_gives(uint32_t id, const struct answer *answer) {
    Observation *seen = &says[id];
    if (answer->position.lsn == 0)
        return;
    member_answers(id, answer->position);
    if (!answer->doubted)
        return;
    seen->doubted = true;
    seen->doubted_seal = seen->prepared_seal;
    seen->prepared_seal = 0;
    seen->fork = answer->fork;
    seen->compared = answer->compared;
    seen->verdict = answer->verdict;
    member_is_heard(id);
}

static void test_choices(void **state) {
    static const struct {
        const char *what;
        struct answer m1, m2, m3;
        uint32_t chosen, timeline; /* 0 = nobody, not even after 20 s */
        uint32_t barred;           /* has priority 0 */
        uint32_t archived;         /* the highest timeline in the archive */
        uint32_t listed;           /* what the members have found there at their start */
    } rows[] = {
        {"a restored copy has archived the next timelines", .m2 = {{4, 7000}}, .m3 = {{4, 6000}}, .archived = 6,
         .chosen = 2, .timeline = 7},
        {"all hosts were reverted", .m2 = {{4, 7000}}, .m3 = {{4, 6000}}, .listed = 52, .chosen = 2, .timeline = 53},
        {"another site was recovered", .m2 = {{4, 7000}}, .m3 = {{4, 6000}}, .listed = 105, .chosen = 2, .timeline = 5},
        {"its timeline is far away", .m2 = {{4, 7000}}, .m3 = {{4, 6000}}, .archived = 155, .chosen = 2, .timeline = 5},
        {"a promoted standby that contains the other one", .m2 = {{5, 9000}, true, {4, 7000}, {4, 7000}, WAL_SAME},
         .m3 = {{4, 7000}}, .chosen = 2, .timeline = 6},
        {"a standby with priority 0 has confirmed commits of a promoted primary", .m2 = {{4, 7000}},
         .m3 = {{5, 9000}, true, {4, 7000}, {4, 7000}, WAL_SAME}, .barred = 3},
        {"it has priority 0, and lacks commits", .m2 = {{4, 7000}},
         .m3 = {{5, 9000}, true, {4, 6000}, {4, 7000}, WAL_DIFFERS}, .barred = 3, .chosen = 2, .timeline = 6},
        {"a promoted standby that lacks commits", .m2 = {{5, 9000}, true, {4, 6000}, {4, 7000}, WAL_DIFFERS},
         .m3 = {{4, 7000}}, .chosen = 3, .timeline = 6},
        {"its history file claims WAL that it lacks", .m2 = {{5, 9000}, true, {4, 8000}, {4, 7000}, WAL_DIFFERS},
         .m3 = {{4, 7000}}},
        {"a standby that wrote on the same timeline covers nothing", .m2 = {{4, 9000}, true, {0}, {4, 7000}, WAL_SAME},
         .m3 = {{4, 7000}}},
        {"the primary went on by hand", .m1 = {{4, 9000}, true, {0}, {4, 7000}, WAL_SAME}, .m2 = {{4, 7000}},
         .m3 = {{4, 6000}}, .chosen = 1, .timeline = 5},
        {"an older state of the primary went on by hand", .m1 = {{4, 9000}, true, {0}, {4, 7000}, WAL_DIFFERS},
         .m2 = {{4, 7000}}, .m3 = {{4, 6000}}, .chosen = 2, .timeline = 5},
        {"the primary went on by hand, and no standby can show what it had", .m1 = {{4, 9000}, true}},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        replicated.topology.protocol = PROTOCOL_OF_GRANTS;
        replicated.history.backup.archive_timeline = rows[i].archived;
        if (rows[i].barred != 0)
            replicated.topology.members[rows[i].barred - 1].priority = 0;
        snapshot_comes();
        epoch_is_sealed();
        for (uint32_t id = 1; id <= 3; id++) { /* their grants have expired */
            says[id].released_seal = replicated.topology.seal_index;
            member_is_heard(id);
        }
        const struct answer *answers[] = {&rows[i].m1, &rows[i].m2, &rows[i].m3};
        for (uint32_t id = 1; id <= 3; id++) {
            member_gives(id, answers[id - 1]);
            if (rows[i].listed != 0) {
                says[id].archive_timeline = rows[i].listed;
                member_is_heard(id);
            }
            proposals_are_lost(); /* what was decided on a part of the answers */
        }
        time_passes(20000);
        const Command *command = proposed(Command_assign_tag);
        Assign assign = command != NULL ? command->body.assign : (Assign){0};
        if (assign.primary.member != rows[i].chosen || assign.timeline != rows[i].timeline)
            fail_msg("%s: m%u on timeline %u (%s)", rows[i].what, assign.primary.member, assign.timeline,
                     core.coordinator.why);
    }
}

/* Commits waited for no standby. The primary's own data directory has them, unless it has less WAL than before. */
static void test_a_primary_that_was_alone_and_ran_by_hand(void **state) {
    static const struct {
        struct answer m1;
        bool is_chosen;
        struct answer m2;
    } rows[] = {
        {{{4, 7000}, true}, false}, /* an older copy can have grown */
        {{{4, 7000}, true, {0}, {4, 5500}, WAL_SAME}, true, {{4, 5500}}},
        {{{4, 7000}, true, {0}, {4, 5500}, WAL_DIFFERS}, false, {{4, 5500}}},
        {{{4, 5800}, true, {0}, {4, 5500}, WAL_SAME}, false, {{4, 5500}}},
        {{{5, 7000}, true, {4, 6500}}, true},
        {{{4, 5000}, true}, false},
        {{{5, 5000}, true}, false},
        {{{5, 7000}, true, {4, 5000}}, false},
        {{{5, 7000}, true, {3, 2000}}, false}, /* a backup was replayed to a time in an earlier epoch */
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        replicated.topology.protocol = PROTOCOL_OF_GRANTS;
        replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
        snapshot_comes();
        primary_is_heard(); /* at 6000 */
        epoch_is_sealed();
        for (uint32_t id = 1; id <= 3; id++) {
            says[id].released_seal = replicated.topology.seal_index;
            member_is_heard(id);
        }
        member_gives(1, &rows[i].m1);
        member_gives(2, &rows[i].m2);
        proposals_are_lost();
        time_passes(20000);
        assert_int_equal(proposed(Command_assign_tag) != NULL, rows[i].is_chosen);
    }
}

/* max_loss would allow each of these. */
static void test_async_takes_a_standby_only_if_the_primary_differs(void **state) {
    static const struct {
        struct answer m1, m2;
        uint32_t chosen;
    } rows[] = {
        {{{4, 7000}, true}, {{0}}, 0},
        {{{4, 7000}, true}, {{4, 5500}}, 0},
        {{{4, 7000}, true, {0}, {4, 5500}, WAL_SAME}, {{4, 5500}}, 1},
        {{{4, 7000}, true, {0}, {4, 5500}, WAL_DIFFERS}, {{4, 5500}}, 2},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        replicated.topology.protocol = PROTOCOL_OF_GRANTS;
        replicated.topology.settings.durability = DURABILITY_ASYNC;
        replicated.topology.settings.max_loss_bytes = 1 << 20;
        replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
        snapshot_comes();
        primary_is_heard();
        epoch_is_sealed();
        for (uint32_t id = 1; id <= 3; id++) {
            says[id].released_seal = replicated.topology.seal_index;
            member_is_heard(id);
        }
        member_gives(1, &rows[i].m1);
        member_gives(2, &rows[i].m2);
        proposals_are_lost();
        time_passes(20000);
        const Command *command = proposed(Command_assign_tag);
        assert_int_equal(command != NULL ? command->body.assign.primary.member : 0, rows[i].chosen);
    }
}

static void set_async_pause(bool is_paused) {
    replicated.topology.protocol = PROTOCOL_OF_GRANTS;
    replicated.topology.settings.durability = DURABILITY_ASYNC;
    replicated.topology.settings.max_loss_bytes = 1 << 20;
    replicated.topology.rules[0].needed = replicated.topology.rules[0].standbys_count = 0;
    replicated.topology.pause_ended_ms += !is_paused && replicated.topology.pause.number != 0;
    replicated.topology.pause = is_paused ? (Pause){.number = 9, .duration_s = 600} : (Pause){0};
    snapshot_comes();
}

/* In a pause, PostgreSQL can write any amount that nobody hears of. */
static void test_async_cannot_measure_a_primary_that_stopped_in_a_pause(void **state) {
    static const struct {
        const char *what;
        bool stops, is_silent, is_told, writes_again;
        uint32_t chosen;
    } rows[] = {
        {"it is stopped, and still recovers", .stops = true, .chosen = 0},
        {"it is stopped, and its host fails", .stops = true, .is_silent = true, .chosen = 0},
        {"its host fails while it writes", .is_silent = true, .chosen = 0},
        {"a member that missed the pause has heard it", .is_silent = true, .is_told = true, .chosen = 0},
        {"it fails after the pause", .writes_again = true, .stops = true, .chosen = 2},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        witness_coordinates();
        set_async_pause(true);
        primary_is_heard();
        if (rows[i].writes_again) {
            set_async_pause(false);
            time_passes(1000);
        }
        says[1].running_epoch = rows[i].stops ? 0 : says[1].running_epoch;
        member_is_heard(1);
        if (rows[i].is_silent)
            member_falls_silent(1);
        time_passes(1000);
        set_async_pause(false);
        epoch_is_sealed();
        says[2].heard_epoch = rows[i].is_told ? 3 : 0;
        says[2].heard_lsn = rows[i].is_told ? 5500 : 0;
        for (uint32_t id = rows[i].is_silent ? 2 : 1; id <= 3; id++) {
            says[id].released_seal = replicated.topology.seal_index;
            member_is_heard(id);
        }
        member_answers(2, (Position){4, 5500});
        proposals_are_lost();
        time_passes(60000);
        const Command *command = proposed(Command_assign_tag);
        if ((command != NULL ? command->body.assign.primary.member : 0) != rows[i].chosen)
            fail_msg("%s: %s", rows[i].what, core.coordinator.why);
    }
}

/* `ttorch recover` is refused on a member that lacks what another one has. */
static void test_a_doubted_member_is_ahead_by_its_fork(void **state) {
    (void)state;
    member_starts(3);
    standby_detaches((Position){4, 6000});
    says[2] = (Observation){.doubted = true, .position = {5, 9000}, .fork = {4, 7000}};
    member_is_heard(2);
    assert_true(membership_is_ahead(&core, 2, (Position){0}));
    says[2].fork.lsn = 5500;
    member_is_heard(2);
    assert_false(membership_is_ahead(&core, 2, (Position){0}));
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choices),
                                       cmocka_unit_test(test_async_takes_a_standby_only_if_the_primary_differs),
                                       cmocka_unit_test(test_async_cannot_measure_a_primary_that_stopped_in_a_pause),
                                       cmocka_unit_test(test_a_primary_that_was_alone_and_ran_by_hand),
                                       cmocka_unit_test(test_a_doubted_member_is_ahead_by_its_fork)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
