/* Which member makes a backup, or tries one out, and when. */
#include "tests/unit/core_world.h"
#include "tests/unit/twice.h"

#include <string.h>

#include "model/backup_remedy.h"
#include "orchestrator/backup.h"

#define DAY_MS (86400ull * 1000)
#define NOW_MS (1000 * DAY_MS)

static void test_backups_are_due(void **state) {
    static const struct {
        const char *what;
        uint32_t self;                            /* m1 is the primary, m2 and m3 stream */
        int64_t full_days, last_days, drill_days; /* ago; 0 = never */
        bool enabled, asked;
        BackupKind asked_kind;
        bool due;
        BackupKind kind;
        bool rare;       /* a backup every second day */
        uint32_t failed; /* the member on which the last one failed */
        bool no_archive; /* the primary has to restart first */
        bool restarts, another, gap;
        bool lost;    /* m3 */
        bool differs; /* m2 has no data checksums, and the others have */
        Checksums of_full;
        bool waits; /* after a backup that failed */
    } rows[] = {
        {"there is none yet", 2, 0, 0, 0, true, .due = true, .kind = BACKUP_FULL},
        {"the primary is spared", 1, 0, 0, 0, true, .due = false},
        {"one standby is enough", 3, 0, 0, 0, true, .due = false},
        {"its pages do not fit the primary's pg_control", 2, 0, 0, 0, true, .due = false, .differs = true},
        {"the next standby makes it then", 3, 0, 0, 0, true, .due = true, .kind = BACKUP_FULL, .differs = true},
        {"it failed on a standby", 1, 0, 0, 0, true, .due = true, .kind = BACKUP_FULL, .failed = 2},
        {"the standby does not try again", 2, 0, 0, 0, true, .due = false, .failed = 2},
        {"it failed on the primary, too", 2, 0, 0, 0, true, .due = true, .kind = BACKUP_FULL, .failed = 1},
        {"the last one is a day old", 2, 3, 1, 1, true, .due = true, .kind = BACKUP_INCREMENTAL},
        {"the last full one is a week old", 2, 7, 1, 1, true, .due = true, .kind = BACKUP_FULL},
        {"the last full one is in the future", 2, -3650, 1, 1, true, .due = true, .kind = BACKUP_FULL, .rare = true},
        {"the last one is in the future", 2, 1, -1, 1, true, .due = true, .kind = BACKUP_INCREMENTAL},
        {"the last test is in the future", 2, 1, 1, -1, true, .due = true, .kind = BACKUP_DRILL, .rare = true},
        {"a full one was asked for", 2, 1, 1, 1, true, true, BACKUP_FULL, true, BACKUP_FULL},
        {"no restore was ever tested", 2, 1, 1, 0, true, .due = true, .kind = BACKUP_DRILL, .rare = true},
        {"another standby tests it", 3, 1, 1, 0, true, .due = false},
        {"the archive has a gap", 2, 1, 1, 1, true, .due = true, .kind = BACKUP_INCREMENTAL, .rare = true, .gap = true},
        {"checksums were turned on", 2, 1, 1, 1, true, .due = true, .kind = BACKUP_FULL, .rare = true,
         .of_full = CHECKSUMS_OFF},
        {"but not on all members", 3, 1, 1, 1, true, .due = false, .rare = true, .differs = true,
         .of_full = CHECKSUMS_OFF},
        {"then the next one is full", 3, 1, 1, 1, true, .due = true, .kind = BACKUP_FULL, .differs = true,
         .of_full = CHECKSUMS_OFF},
        {"a failed backup delays no test", 2, 7, 1, 0, true, .due = true, .kind = BACKUP_DRILL, .waits = true},
        {"the last test is fresh", 2, 1, 1, 1, true, .due = false, .rare = true},
        {"a test was asked for", 2, 1, 1, 1, true, true, BACKUP_DRILL, true, BACKUP_DRILL, .rare = true},
        {"the primary does not archive yet", 2, 0, 0, 0, true, .due = false, .no_archive = true},
        {"members restart one after the other", 2, 0, 0, 0, true, .due = false, .restarts = true},
        {"a restart waits for a lost host", 2, 0, 0, 0, true, .due = true, .kind = BACKUP_FULL, .restarts = true,
         .lost = true},
        {"another member makes one", 2, 0, 0, 0, true, .due = false, .another = true},
        {"backups are not enabled", 1, 0, 0, 0, false, .due = false},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        Backup backup = {.complete_ms = !rows[i].gap,
                         .every_s = rows[i].rare ? 2 * 86400 : 86400,
                         .asked = rows[i].asked,
                         .asked_kind = rows[i].asked_kind};
        backup.full.checksums = rows[i].of_full;
        backup.settings.size = rows[i].enabled;
        backup.full.ended_ms = rows[i].full_days != 0 ? NOW_MS - (uint64_t)rows[i].full_days * DAY_MS : 0;
        backup.last.ended_ms = rows[i].last_days != 0 ? NOW_MS - (uint64_t)rows[i].last_days * DAY_MS : 0;
        backup.drill.ended_ms = rows[i].drill_days != 0 ? NOW_MS - (uint64_t)rows[i].drill_days * DAY_MS : 0;
        backup.failed = (BackupRun){.member = rows[i].failed, .ended_ms = rows[i].failed != 0 ? NOW_MS : 0};
        member_starts(rows[i].self);
        if (rows[i].self == 1)
            primary_serves();
        else
            standby_streams();
        core.history.backup = backup;
        core.archived.lsn = 1;
        core.topology.jobs_count = rows[i].restarts;
        core.topology.jobs[0].kind = JOB_RESTART;
        core.archives_nothing = rows[i].no_archive;
        core.wall_ms = NOW_MS;
        core.heard_at[0] = core.now;
        for (unsigned id = 2; id <= 3; id++) {
            Observation *seen = &core.seen[id - 1];
            core.heard_at[id - 1] = id == 3 && rows[i].lost ? 0 : core.now;
            seen->streaming = true;
            seen->attached_epoch = core.topology.epoch;
            seen->server = SERVER_STANDBY;
            seen->backs_up = rows[i].another && id == 3;
            seen->checksums = rows[i].differs && id == 2 ? CHECKSUMS_OFF : CHECKSUMS_ON;
        }
        core.seen[0].checksums = CHECKSUMS_ON;
        core.facts.checksums = core.seen[rows[i].self - 1].checksums;
        BackupKind kind = BACKUP_FULL;
        bool due = backup_is_due(&core, rows[i].waits, &kind);
        if (due != rows[i].due || (due && kind != rows[i].kind))
            fail_msg("%s: due %d, kind %d", rows[i].what, due, kind);
    }
}

static void test_what_is_wrong_is_told(void **state) {
    (void)state;
    struct problems problems = {0};
    member_starts(1);
    primary_serves();
    core.wall_ms = NOW_MS;
    core.history.backup = (Backup){.every_s = 86400, .settings.size = 1, .complete_ms = 1};
    core.facts.archives = true;
    core.history.backup.last.ended_ms = NOW_MS - DAY_MS;
    backup_problems(&core, &problems);
    assert_int_equal(problems.count, 0);
    core.history.backup.last.ended_ms = NOW_MS - 2 * DAY_MS;
    strcpy(core.history.backup.drill.failure, "no space left");
    core.history.backup.drill.ended_ms = 1;
    backup_problems(&core, &problems);
    assert_int_equal(problems.count, 2);
    assert_string_equal(problems.list[0].text, "the last backup is 48 h old");
    assert_string_equal(problems.list[1].text, "the restore test of the latest backup failed: no space left");
    assert_true(problems.list[1].critical);
    assert_false(backup_loses_wal(&core, 1));
    core.facts.archive_off = true;
    core.facts.archives = false;
    assert_true(backup_loses_wal(&core, 1));
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_non_null(strstr(problems.list[0].text, "somebody has set archive_mode = off"));
    core.facts.archive_off = false;
    core.facts.archives = true;
    core.facts.archives_elsewhere = true;
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_string_equal(problems.list[0].kind, "archive_bypassed");
    assert_false(backup_loses_wal(&core, 1)); /* it may reach the repository, so the check of the archive decides */
    core.history.backup.own_archive = core.facts.archives_late = true;
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_string_equal(problems.list[0].kind, "archive_timeout");
    assert_false(backup_loses_wal(&core, 1));
    core.facts.archives = false;
    assert_true(backup_loses_wal(&core, 1));
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_string_equal(problems.list[0].kind, "archive_off");
    core.facts.archives = true;
    core.facts.archives_late = false;
    core.history.backup.last.ended_ms = NOW_MS;
    core.history.backup.fork_index = 1;
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_string_equal(problems.list[0].kind, "archive_gap");
    assert_string_equal(problems.list[0].remedy, "ttorch backup list"); /* "now" would make a second one */
    core.history.backup.fork_index = 0;
    assert_true(backup_promises_wal(&core));
    core.history.backup.version_index = 1;
    assert_false(backup_promises_wal(&core));
    problems.count = 0;
    backup_problems(&core, &problems);
    assert_non_null(strstr(problems.list[0].text, "no restore passes the change to PostgreSQL"));
}

static void test_a_restore_is_tested_where_the_databases_work(void **state) {
    static const struct {
        const char *problems[3]; /* of m1, m2, m3 */
        uint32_t tester;
    } rows[] = {{{NULL, "sort_order", NULL}, 3},
                {{NULL, "library", NULL}, 3},
                {{NULL, "sort_order", "locale"}, 1},
                {{NULL, "certificate", NULL}, 2},
                {{"library", "library", "library"}, 2}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
        for (uint32_t self = 1; self <= 3; self++) {
            BackupKind kind;
            member_starts(self);
            if (self == 1)
                primary_serves();
            else
                standby_streams();
            core.history.backup = (Backup){.settings.size = 1, .complete_ms = 1, .last.ended_ms = NOW_MS};
            core.archived.lsn = 1;
            core.archives_nothing = false;
            core.wall_ms = NOW_MS;
            for (unsigned at = 0; at < 3; at++) {
                core.heard_at[at] = core.now;
                core.seen[at].streaming = at > 0;
                core.seen[at].problems_count = rows[i].problems[at] != NULL;
                if (rows[i].problems[at] != NULL)
                    strcpy(core.seen[at].problems[0].kind, rows[i].problems[at]);
            }
            assert_int_equal(backup_is_due(&core, true, &kind), self == rows[i].tester);
            core.seen[self - 1].sort_unchecked = true;
            assert_false(backup_is_due(&core, true, &kind));
        }
}

/* Such as one whose repository is only a directory on its own disk. */
static void test_a_standby_that_cannot_make_them_is_told(void **state) {
    (void)state;
    struct problems problems = {0};
    BackupKind kind;
    member_starts(1);
    primary_serves();
    core.wall_ms = NOW_MS;
    core.history.backup = (Backup){.every_s = 86400, .settings.size = 1, .complete_ms = 1};
    core.facts.archives = true;
    Command failed = {.version = 2,
                      .which_body = Command_backup_done_tag,
                      .body.backup_done = {.member = 2, .kind = BACKUP_FULL, .ended_ms = NOW_MS - 5000}},
            made = {.version = 2,
                    .which_body = Command_backup_done_tag,
                    .body.backup_done = {.member = 1, .kind = BACKUP_FULL, .ended_ms = NOW_MS}};
    strcpy(failed.body.backup_done.failure, "m2 does not see the same repository");
    core.topology.protocol = 2;
    assert_int_equal(command_is_applied(&failed), APPLIED);
    backup_problems(&core, &problems);
    assert_string_equal(problems.list[0].text, "the last backup failed on m2: m2 does not see the same repository");
    problems.count = 0;
    assert_int_equal(command_is_applied(&made), APPLIED);
    backup_problems(&core, &problems);
    assert_int_equal(problems.count, 1);
    assert_string_equal(problems.list[0].text,
                        "m2 could not make the last backup, so the primary made it: m2 does not see the "
                        "same repository");
    member_streams(2);
    core.archived.lsn = 1;
    core.wall_ms = NOW_MS + DAY_MS;
    assert_false(backup_is_due(&core, false, &kind)); /* m2 tries again */
    made.body.backup_done.member = 2;
    assert_int_equal(command_is_applied(&made), APPLIED);
    assert_int_equal(core.history.backup.failed.ended_ms, 0);
}

/* Told once: the next backup ends it. */
static void test_a_gap_in_the_archive_is_told(void **state) {
    (void)state;
    struct problems problems = {0};
    member_starts(1);
    primary_serves();
    core.wall_ms = NOW_MS;
    core.history.backup = (Backup){.every_s = 86400, .settings.size = 1, .complete_ms = 5};
    core.history.backup.last.ended_ms = NOW_MS - 1000;
    core.facts.archives = true;
    core.facts.archived = (Position){4, 1000};
    core.facts.position = (Position){4, 3000};
    assert_false(backup_loses_wal(&core, 2000));
    assert_true(backup_loses_wal(&core, 1999));
    core.history.backup.complete_ms = 0;
    assert_false(backup_loses_wal(&core, 1999));
    backup_problems(&core, &problems);
    assert_int_equal(problems.count, 1);
    assert_string_equal(problems.list[0].kind, "archive_gap");
}

/* ---- the whole cluster goes back to a backup ---- */

static void backup_was_restored_on(uint32_t member) {
    Command restore = {.which_body = Command_restore_tag, .version = 2};
    replicated.topology.protocol = 2;
    snapshot_comes();
    restore.body.restore = (Restore){.member = member, .timeline = 50};
    assert_int_equal(command_is_applied(&restore), APPLIED);
}

/* Its own PostgreSQL is a standby, or the primary itself. */
static void test_restored_data_takes_its_place(void **state) {
    (void)state;
    for (uint32_t self = 1; self <= 2; self++) {
        member_starts(self);
        if (self == 1)
            primary_serves();
        else
            standby_streams();
        backup_was_restored_on(self);
        pgctl_looks();
        assert_int_equal(operation(), self == 1 ? OP_KILL : OP_STOP);
        server_is_down();
        operation_is_done();
        assert_int_equal(operation(), OP_RESTORE);
        assert_int_equal(operation_begun()->data_id, core.topology.primary.data_id);
        facts.data_id = core.topology.primary.data_id;
        operation_is_done();
        assert_int_equal(operation(), OP_START);
    }
}

/* However much WAL others have: that is what the cluster gives up. */
static void test_nobody_else_is_next(void **state) {
    (void)state;
    member_starts(2);
    member_becomes_coordinator();
    backup_was_restored_on(3);
    member_answers(1, (Position){4, 9000});
    standby_detaches((Position){4, 9000});
    time_passes(10000);
    assert_null(proposed(Command_assign_tag));
    assert_string_equal(core.coordinator.why, "no primary yet: waiting for m3, which has the restored backup");
}

/* Once m3 has written, it is a primary like any other: when it dies, m2 takes over. */
static void test_a_restore_ends(void **state) {
    (void)state;
    witness_coordinates();
    backup_was_restored_on(3);
    Command claim = {.which_body = Command_claim_tag,
                     .body.claim = {.member = 3, .data_id = 2, .ticket = 90, .start_id = 33}};
    assert_int_equal(command_is_applied(&claim), APPLIED);
    epoch_is_assigned(3);
    Command open = {
        .epoch = core.topology.epoch, .which_body = Command_open_tag, .body.open.generation = core.topology.generation};
    assert_int_equal(command_is_applied(&open), APPLIED);
    Command rule = {.epoch = core.topology.epoch, .which_body = Command_rule_begin_tag};
    rule.body.rule_begin.rule = core.topology.rules[0];
    rule.body.rule_begin.rule.generation++;
    rule.body.rule_begin.rule.needed = rule.body.rule_begin.rule.standbys_count = 1;
    rule.body.rule_begin.rule.standbys[0] = (DataId){2, 1};
    assert_int_equal(command_is_applied(&rule), APPLIED);
    Command done = {.epoch = core.topology.epoch,
                    .which_body = Command_rule_done_tag,
                    .body.rule_done.generation = core.topology.generation};
    assert_int_equal(command_is_applied(&done), APPLIED);
    epoch_is_sealed();
    Position end = {core.topology.timeline_offset + core.topology.epoch, 9000};
    member_answers(1, end);
    member_answers(2, end);
    time_passes(10000);
    if (proposed(Command_assign_tag) == NULL)
        fail_msg("%s", core.coordinator.why);
    assert_int_not_equal(proposed(Command_assign_tag)->body.assign.primary.member, 3);
}

/* What pgBackRest 2.45 complained of, and a complaint that nobody knows. */
static void test_failures_have_a_remedy(void **state) {
    static const struct {
        const char *failure, *remedy; /* NULL: it has none */
    } rows[] = {
        {"could not write to the repository: unable to open file '/srv/backup/ttorch.m1' for write: [13] Permission "
         "denied",
         "chown -R postgres"},
        {"pgbackrest repo-put: ERROR: [039]: HTTP request failed with 403 (Forbidden): InvalidAccessKeyId",
         "repo1-s3-key,"},
        {"pgbackrest repo-put: ERROR: [039]: HTTP request failed with 404 (Not Found): NoSuchBucket",
         "Create the bucket"},
        {"pgbackrest stanza-create: ERROR: [028]: backup and archive info files exist but do not match the database",
         "ttorch backup restore --latest"},
        {"pgbackrest repo-put: ERROR: [049]: unable to get address for 'no.invalid': [-2] Name or service not known",
         "DNS"},
        {"pgbackrest backup: [DbConnectError] FATAL:  database \"postgres\" is not currently accepting connections",
         "ALLOW_CONNECTIONS"},
        {"pgbackrest backup: ERROR: [099]: something new", NULL},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *remedy = backup_remedy(rows[i].failure);
        if ((remedy == NULL) != (rows[i].remedy == NULL) || (remedy != NULL && strstr(remedy, rows[i].remedy) == NULL))
            fail_msg("%s: %s", rows[i].failure, remedy != NULL ? remedy : "no remedy");
    }
    BackupRun run = {.failure = "the backup is damaged: Permission denied"};
    assert_non_null(strstr(backup_run_remedy(&run, "again"), "chown"));
    strcpy(run.remedy, "its own");
    assert_string_equal(backup_run_remedy(&run, "again"), "its own");
    assert_string_equal(backup_run_remedy(&(BackupRun){.failure = "something new"}, "again"), "again");
}

static void test_changed_settings_get_a_backup(void **state) {
    static const struct {
        const char *what;
        int64_t changed_min, began_min, ended_min; /* ago */
        bool restarts, due;
    } rows[] = {
        {"they changed after the last one", 6, 60, 59, .due = true},
        {"they changed during it", 59, 60, 58, .due = true},
        {"it has them", 61, 60, 59, .due = false},
        {"more changes can follow", 4, 60, 59, .due = false},
        {"backups take long", 6, 60, 50, .due = false},
        {"the clock was wrong", -600, 60, 59, .due = false},
        {"members restart", 6, 60, 59, .restarts = true, .due = false},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        member_starts(2);
        standby_streams();
        core.history.backup = (Backup){.settings.size = 1,
                                       .last = {.began_ms = NOW_MS - (uint64_t)rows[i].began_min * 60000,
                                                .ended_ms = NOW_MS - (uint64_t)rows[i].ended_min * 60000}};
        core.archived.lsn = 1;
        core.archives_nothing = false;
        core.topology.jobs_count = rows[i].restarts;
        core.topology.jobs[0].kind = JOB_RESTART;
        core.wall_ms = NOW_MS;
        core.heard_at[0] = core.heard_at[1] = core.heard_at[2] = core.now;
        core.seen[1].streaming = true;
        if (backup_is_due_for_settings(&core, NOW_MS - (uint64_t)rows[i].changed_min * 60000) != rows[i].due)
            fail_msg("%s", rows[i].what);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backups_are_due),
        cmocka_unit_test(test_changed_settings_get_a_backup),
        cmocka_unit_test(test_a_restore_is_tested_where_the_databases_work),
        cmocka_unit_test(test_what_is_wrong_is_told),
        cmocka_unit_test(test_a_standby_that_cannot_make_them_is_told),
        cmocka_unit_test(test_a_gap_in_the_archive_is_told),
        cmocka_unit_test(test_restored_data_takes_its_place),
        cmocka_unit_test(test_nobody_else_is_next),
        cmocka_unit_test(test_a_restore_ends),
        cmocka_unit_test(test_failures_have_a_remedy),
    };
    return run_twice(tests);
}
