/* Leases: what a voter grants, how long the primary may write, and how often members speak. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include "orchestrator/show.h"
#include "orchestrator/state/lease.h"

/* ---- a voter ---- */

/* m1 asks for a lease of 2 s; true if it is granted. */
static bool grants(uint32_t from, uint32_t epoch) {
    const Message renew = {.which_body = Message_renew_tag,
                           .body.renew = {.epoch = epoch, .sent_at = 5, .duration_ms = 2000}};
    message_comes(from, &renew);
    const struct action *grant = sent(Message_grant_tag);
    if (grant == NULL)
        return false;
    assert_int_equal(grant->send.to, from);
    assert_int_equal(grant->send.message.body.grant.epoch, epoch);
    assert_int_equal(grant->send.message.body.grant.sent_at, 5);
    return true;
}

/* m2 says that nothing it granted keeps the next epoch from beginning. */
static bool has_expired(void) { return tells()->expired_epoch == 3; }

/* `ttorch status` and the API say until when the primary may write. */
static void test_a_lease_is_shown(void **state) {
    struct view view;
    (void)state;
    member_starts(1);
    primary_serves();
    member_is_heard(2);
    const Message grant = {.which_body = Message_grant_tag,
                           .body.grant = {.epoch = 3, .sent_at = core.lease.renewed_at, .duration_ms = 2000}};
    message_comes(2, &grant);
    core_show(&core, core.now, &view);
    assert_true(view.lease_until > core.now);
    epoch_is_sealed();
    core_show(&core, core.now, &view);
    assert_true(view.lease_until == 0);
    member_starts(2);
    core_show(&core, core.now, &view);
    assert_true(view.lease_until == 0);
}

static void test_a_grant_runs_out(void **state) {
    (void)state;
    member_starts(2);
    time_passes(5000);
    assert_true(has_expired());
    assert_true(grants(1, 3));
    assert_false(has_expired());
    time_passes(1999);
    assert_false(has_expired());
    time_passes(1);
    assert_true(has_expired());
}

/* It cannot know what it granted before, so it takes it for the longest lease. */
static void test_a_restarted_voter_has_granted(void **state) {
    (void)state;
    member_starts(2);
    time_passes(1999);
    assert_false(has_expired());
    time_passes(1);
    assert_true(has_expired());
}

static void the_epoch_stands(void) {}
static void it_has_pledged(void) { /* never to follow m1 again, whatever the replicated state seems to say */
    facts.pledged_epoch = 3;
    standby_streams();
}

static void test_what_a_voter_refuses(void **state) {
    static const struct {
        const char *what;
        void (*happens)(void);
        uint32_t from, epoch;
        bool grants;
    } rows[] = {
        {"the primary of the standing epoch asks", the_epoch_stands, 1, 3, true},
        {"another member asks", the_epoch_stands, 3, 3, false},
        {"it is about an older epoch", the_epoch_stands, 1, 2, false},
        {"m2 has pledged never to follow that primary", it_has_pledged, 1, 3, false},
        {"the epoch is sealed", epoch_is_sealed, 1, 3, false},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        member_starts(2);
        rows[i].happens();
        if (grants(rows[i].from, rows[i].epoch) != rows[i].grants)
            fail_msg("%s: %d", rows[i].what, !rows[i].grants);
    }
    member_starts_without_quorum(2); /* and lives in the past */
    assert_false(grants(1, 3));
}

static void test_only_the_primary_gives_its_lease_back(void **state) {
    (void)state;
    member_starts(2);
    assert_true(grants(1, 3));
    says[3].relinquished_epoch = 3;
    member_is_heard(3);
    assert_false(has_expired());
    says[1].relinquished_epoch = 3;
    member_is_heard(1);
    assert_true(has_expired());
    assert_false(grants(1, 3)); /* the renewal was delayed */
}

/* Its next daemon does not know that, and may still begin the epoch. What the former one said may come late. */
static void test_a_new_daemon_has_given_nothing_back(void **state) {
    (void)state;
    member_starts(2);
    standby_streams();
    says[1].start_count = 1;
    says[1].relinquished_epoch = 3;
    member_is_heard(1);
    assert_false(grants(1, 3));
    Command started = {.which_body = Command_started_tag,
                       .body.started = {.member = 1, .raft_id = 101, .start_count = 2, .start_id = 77, .run_id = 78}};
    assert_int_equal(command_is_applied(&started), APPLIED);
    member_is_heard(1);
    assert_true(grants(1, 3));
    says[1].start_count = 2;
    member_is_heard(1);
    assert_false(grants(1, 3));
}

static void an_observer_starts(void) { /* m4, with data */
    member_starts_without_quorum(4);
    observers_join();
    proposals_are_applied();
    assert_true(core.synced);
}

static void test_an_observer_grants_nothing(void **state) {
    (void)state;
    an_observer_starts();
    time_passes(5000);
    assert_false(grants(1, 3));
    assert_int_equal(tells()->expired_epoch, 0);
}

/* ---- the primary ---- */

static void grant_comes(uint32_t from, uint32_t epoch, nsec sent_at) {
    const Message grant = {.which_body = Message_grant_tag,
                           .body.grant = {.epoch = epoch, .sent_at = sent_at, .duration_ms = 2000}};
    message_comes(from, &grant);
}

/* The lease runs from when the renewal was *sent*, less the margin. */
static void test_a_majority_grants_the_lease(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    assert_null(did(ACTION_ARM)); /* m1 alone is no majority */
    nsec sent_at = core.lease.renewed_at;
    time_passes(300);
    grant_comes(2, 3, sent_at);
    assert_non_null(did(ACTION_ARM));
    assert_true(did(ACTION_ARM)->arm.deadline == sent_at + msec(2000) - lease_margin(2000));
    grant_comes(3, 2, core.now);
    assert_null(did(ACTION_ARM)); /* of another epoch */
    grant_comes(3, 3, core.now + 1);
    assert_null(did(ACTION_ARM)); /* of a renewal that was never sent */
}

/* Voters may not have applied the assignment yet when it asks first: it asks anew at once, and later ten times a lease.
 */
static void test_how_often_it_asks(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    for (unsigned i = 0; i < 3; i++) {
        nothing_happens_for(5);
        timer_fires();
        assert_non_null(sent(Message_renew_tag));
        assert_int_equal(sent(Message_renew_tag)->send.audience, SEND_FULL);
    }
    grant_comes(2, 3, core.lease.renewed_at);
    nothing_happens_for(150);
    timer_fires();
    assert_null(sent(Message_renew_tag));
    nothing_happens_for(50);
    timer_fires();
    assert_non_null(sent(Message_renew_tag));
}

static void test_observers_grant_no_lease(void **state) {
    (void)state;
    member_starts(1);
    observers_join();
    primary_serves();
    nsec sent_at = core.lease.renewed_at;
    time_passes(300);
    grant_comes(4, 3, sent_at);
    assert_null(did(ACTION_ARM));
    grant_comes(5, 3, sent_at);
    assert_null(did(ACTION_ARM));
    grant_comes(3, 3, sent_at);
    assert_non_null(did(ACTION_ARM));
}

static void its_guard_is_gone(void) {
    facts.guard = false;
    pgctl_looks();
}
static void it_is_being_killed(void) { /* which may take long: the others need not wait for that */
    facts.server = SERVER_STOPPING;
    pgctl_looks();
}
static void a_backup_takes_its_place(void) {
    facts.standby_signal = false;
    facts.data_id = 0;
    server_is_down();
}

static void test_who_asks_for_no_lease(void **state) {
    static const struct {
        const char *what;
        void (*happens)(void);
    } rows[] = {
        {"the epoch is sealed", epoch_is_sealed},
        {"no ttorch-guard answers", its_guard_is_gone},
        {"its PostgreSQL is being killed", it_is_being_killed},
        {"a backup is in its place", a_backup_takes_its_place},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        member_starts(1);
        primary_serves();
        assert_non_null(sent(Message_renew_tag));
        rows[i].happens();
        nsec asked_at = core.lease.renewed_at;
        time_passes(1000);
        if (core.lease.renewed_at != asked_at)
            fail_msg("%s: it asks for a lease", rows[i].what);
    }
    member_starts_without_quorum(1);
    primary_serves();
    assert_null(sent(Message_renew_tag));
}

/* Nobody but m1 votes, so its guard has no deadline. If the kill takes long, no time that passes makes it harmless. */
static void test_without_a_deadline_only_its_end_releases(void **state) {
    (void)state;
    member_starts_without_quorum(1);
    replicated.topology.rules[0].voters_count = 1;
    snapshot_comes();
    proposals_are_applied();
    primary_serves();
    time_passes(300);
    facts.guard_deadline = NSEC_NEVER;
    pgctl_looks();
    epoch_is_sealed();
    assert_int_equal(operation(), OP_KILL);
    for (unsigned s = 0; s < 10; s++)
        time_passes(1000);
    assert_int_equal(tells()->released_seal, 0);
    server_is_down();
    assert_int_not_equal(tells()->released_seal, 0);
}

/* The guard would kill it at the end of the lease. A standby that is not going to be promoted has nothing to be killed
 * for; but while nobody has looked since its promotion, it may be a primary. */
static void test_the_deadline_is_lifted(void **state) {
    (void)state;
    member_starts(1);
    replicated.topology.open = false;
    snapshot_comes();
    facts.guard_epoch = 3;
    facts.guard_deadline = core.now + msec(1000);
    standby_detaches((Position){3, 5000});
    assert_int_equal(operation(), OP_PROMOTE);
    operation_ends((struct operation_result){0});
    epoch_is_sealed();
    assert_null(did(ACTION_ARM));
    pgctl_has_looked();
    assert_null(did(ACTION_ARM));
    pgctl_looks();
    assert_non_null(did(ACTION_ARM));
    assert_true(did(ACTION_ARM)->arm.deadline == NSEC_NEVER);
}

/* ---- until when clients may be told of the primary ---- */

static void test_freshness(void **state) {
    (void)state;
    member_starts_without_quorum(2);
    assert_true(lease_fresh_until(&core, core.now) == 0);
    member_starts(2);
    assert_true(lease_fresh_until(&core, 0) == 0);
    assert_true(lease_fresh_until(&core, core.now) == core.now + msec(1750)); /* an eighth of the lease earlier */
    member_starts(1);
    primary_serves();
    assert_true(lease_fresh_until(&core, core.now) == 0); /* a primary without a lease does not name itself */
    grant_comes(2, 3, core.lease.renewed_at);
    nothing_happens_for(500);
    timer_fires();
    assert_true(lease_fresh_until(&core, core.now) == core.lease.until - msec(125));
}

/* ---- how often members speak ---- */

enum { NOTHING = 0, OBSERVATION = 1, RENEWAL = 2, GRANT = 4 };

static int said(void) {
    return (sent(Message_observation_tag) != NULL ? OBSERVATION : 0) | (sent(Message_renew_tag) != NULL ? RENEWAL : 0) |
           (sent(Message_grant_tag) != NULL ? GRANT : 0);
}

static int said_after_a_look(unsigned ms) {
    nothing_happens_for(ms);
    pgctl_looks();
    return said();
}

static int said_after_a_renewal(unsigned ms) {
    nothing_happens_for(ms);
    assert_true(grants(1, 3));
    return said();
}

/* A primary looks at its PostgreSQL every 190 ms, and a standby hears from it as often. Both speak then, and need not
 * be woken once more after 200 ms. */
static void test_what_is_told_together(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    grant_comes(2, 3, core.lease.renewed_at);
    assert_int_equal(said_after_a_look(190), OBSERVATION | RENEWAL);
    assert_int_equal(said_after_a_look(140), NOTHING);
    assert_int_equal(said_after_a_look(50), OBSERVATION | RENEWAL);
    member_starts(2);
    standby_streams();
    assert_int_equal(said(), OBSERVATION);
    assert_int_equal(said_after_a_look(190), NOTHING);
    assert_int_equal(said_after_a_renewal(2), OBSERVATION | GRANT);
    assert_int_equal(said_after_a_renewal(100), GRANT);
    assert_int_equal(said_after_a_look(100), OBSERVATION);
}

/* Whom the member tells what it sees when its timer fires; -1 = nobody. */
static int audience_after(unsigned ms) {
    nothing_happens_for(ms);
    timer_fires();
    const struct action *told = sent(Message_observation_tag);
    return told != NULL ? (int)told->send.audience : -1;
}

/* Voters tell each other five times a second, observers once. Observers tell the voters once a second. */
static void test_audience(void **state) {
    static const enum audience of_voter[] = {SEND_FULL, SEND_FULL, SEND_FULL, SEND_FULL, SEND_ALL};
    (void)state;
    member_starts(2);
    observers_join();
    standby_streams();
    assert_int_equal(sent(Message_observation_tag)->send.audience, SEND_ALL);
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(audience_after(100), -1);
        assert_int_equal(audience_after(100), of_voter[i]);
    }
    facts.streaming = false; /* that is urgent */
    pgctl_looks();
    assert_int_equal(sent(Message_observation_tag)->send.audience, SEND_ALL);

    an_observer_starts();
    standby_streams();
    assert_int_equal(sent(Message_observation_tag)->send.audience, SEND_FULL);
    assert_int_equal(audience_after(999), -1);
    assert_true(core.wake_at == core.now + msec(1));
    assert_int_equal(audience_after(1), SEND_FULL);
    facts.streaming = false;
    pgctl_looks();
    assert_int_equal(sent(Message_observation_tag)->send.audience, SEND_FULL);
}

static void test_the_lease_keeps_members_fresh_without_a_raft_leader(void **state) {
    (void)state;
    member_starts(1);
    primary_serves();
    grant_comes(2, 3, core.lease.renewed_at);
    assert_true(lease_fresh_until(&core, 0) == core.lease.until - msec(125));
    nothing_happens_for(200);
    timer_fires();
    const Message renewal = sent(Message_renew_tag)->send.message;
    assert_int_equal(renewal.body.renew.held_ms, msec_between(core.now, core.lease.until));
    member_starts(2);
    message_comes(3, &renewal);
    assert_true(lease_fresh_until(&core, 0) == 0);
    message_comes(1, &renewal);
    assert_true(lease_fresh_until(&core, 0) == core.now + msec(renewal.body.renew.held_ms - 125));
    epoch_is_sealed();
    assert_true(lease_fresh_until(&core, 0) == 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_lease_is_shown),
        cmocka_unit_test(test_a_grant_runs_out),
        cmocka_unit_test(test_a_restarted_voter_has_granted),
        cmocka_unit_test(test_what_a_voter_refuses),
        cmocka_unit_test(test_only_the_primary_gives_its_lease_back),
        cmocka_unit_test(test_a_new_daemon_has_given_nothing_back),
        cmocka_unit_test(test_an_observer_grants_nothing),
        cmocka_unit_test(test_a_majority_grants_the_lease),
        cmocka_unit_test(test_how_often_it_asks),
        cmocka_unit_test(test_observers_grant_no_lease),
        cmocka_unit_test(test_who_asks_for_no_lease),
        cmocka_unit_test(test_without_a_deadline_only_its_end_releases),
        cmocka_unit_test(test_the_deadline_is_lifted),
        cmocka_unit_test(test_freshness),
        cmocka_unit_test(test_what_is_told_together),
        cmocka_unit_test(test_audience),
        cmocka_unit_test(test_the_lease_keeps_members_fresh_without_a_raft_leader),
    };
    return run_twice(tests);
}
