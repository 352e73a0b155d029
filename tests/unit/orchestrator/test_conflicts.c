/* Every pair of long operations. Old logs replay and releases mix, so no cell of the commands can ever change between
 * accepted and refused. A row is the operation in progress, and a column is the new operation, in the same order. */
#include <string.h>

#include "tests/unit/core_world.h"

enum kind {
    RESTART,
    SWITCHOVER_JOB,
    MAINTENANCE,
    RECLONE,
    PAUSE_JOB,
    RESTORE_JOB,
    OTHER_RESTORE_JOB,
    SCHEDULED,
    SWITCHOVER,
    FAILOVER,
    RELEASE,
    PAUSE,
    RESTORE,
    UPGRADE,
    VERSION_SWITCH,
    MOVE_IN,
    BACKUP,
    RECOVERY,
    KINDS,
    /* These are only rows. */
    UPGRADE_WITH_SIDE = KINDS,
    UPGRADE_ENDING,
    RESTART_IN_0_3,
    NOTHING,
    ROWS
};

/* "." is accepted, and "-" is refused for a reason that is not in this list. */
static const struct {
    char letter;
    const char *words;
} refusals[] = {
    {'P', "the cluster is paused;"},
    {'p', "the cluster is already paused"},
    {'J', "another request is in progress"},
    {'L', "another request is already scheduled"},
    {'R', "the cluster is already being restored"},
    {'r', "restore is in progress"},
    {'I', "another operator's request is in progress"},
    {'S', "a switchover from m1 is already in progress"},
    {'N', "there is no primary that accepts writes"},
    {'E', "the epoch is sealed or not open"},
    {'X', "the cluster is being released"},
    {'U', "a major upgrade is in progress"},
    {'u', "another upgrade is in progress"},
    {'V', "a switch is already in progress"},
    {'M', "the cluster follows"},
};

static const struct {
    const char *commands, *requests; /* "_": the test sends no request of this kind */
} expected[ROWS] = {
    {"JJJ.J....-....--..", "......-_-_._.___._"}, /* RESTART */
    {"JJJ.J....-....--..", "......-_-_._.___._"}, /* SWITCHOVER_JOB */
    {"JJJ.J....-....--..", "......-_-_._.___._"}, /* MAINTENANCE */
    {"JJJJJ....-....--..", "......-_-_._.___._"}, /* RECLONE */
    {"JJJ.J....-....--..", ".....-._-_-_.___._"}, /* PAUSE_JOB */
    {"......r..-...r--..", "......-_-_._.___._"}, /* RESTORE_JOB */
    {".....r...-...r--..", "......-_-_._.___._"}, /* OTHER_RESTORE_JOB */
    {".......L.-....--..", "......-_-_._.___._"}, /* SCHEDULED */
    {"........I-IN.N--..", "......-_S_N_.___._"}, /* SWITCHOVER */
    {"........E.EN.N--..", "....N.-_N_N_.___._"}, /* FAILOVER */
    {"........I-INXN--..", "......-_S_-_.___._"}, /* RELEASE */
    {"PPPPPPPPP-PpPP--..", ".....-._-_-_.___._"}, /* PAUSE */
    {".....RR.E.EN.N--..", "....N.-_N_N_.___._"}, /* RESTORE */
    {".........-U..u.-..", "......-_-_._.___._"}, /* UPGRADE */
    {".....UU..-U.UuV-..", "......-_-_._.___._"}, /* VERSION_SWITCH */
    {".........-....-...", "MMMMMMM_M_M_M___M_"}, /* MOVE_IN */
    {".........-....--..", "......-_-_._.___._"}, /* BACKUP */
    {"........E-EN.N--..", "....N.-_N_N_.___._"}, /* RECOVERY */
    {".....UU..-U.Uu.-..", "......-_-_._.___._"}, /* UPGRADE_WITH_SIDE */
    {".........-U..u--..", "......-_-_._.___._"}, /* UPGRADE_ENDING */
    {"JJJJJ--..-...---..", ".....--_-_._.___._"}, /* RESTART_IN_0_3 */
    {".........-....--..", "......-_-_._.___._"}, /* NOTHING */
};

static Topology *const topology = &replicated.topology;
static History *const history = &replicated.history;

#define COMMAND(name, ...)                                                                                          \
    (Command) {                                                                                                     \
        .version = topology->protocol, .epoch = topology->epoch, .which_body = Command_##name##_tag, .body.name = { \
            __VA_ARGS__                                                                                             \
        }                                                                                                           \
    }

static const Job jobs[] = {
    [RESTART] = {.kind = JOB_RESTART},
    [SWITCHOVER_JOB] = {.kind = JOB_SWITCHOVER},
    [MAINTENANCE] = {.kind = JOB_MAINTENANCE, .member = 2},
    [RECLONE] = {.kind = JOB_RECLONE, .member = 2},
    [PAUSE_JOB] = {.kind = JOB_PAUSE},
    [RESTORE_JOB] = {.kind = JOB_RESTORE, .member = 1},
    [OTHER_RESTORE_JOB] = {.kind = JOB_RESTORE, .member = 2},
    [SCHEDULED] = {.kind = JOB_RESTART, .at_ms = 4000000000000},
};

static Command make_command(enum kind kind) {
    switch (kind) {
    case SWITCHOVER:
        return COMMAND(set_intent, .intent = {INTENT_SWITCHOVER, 1, 2, topology->epoch});
    case FAILOVER:
        return COMMAND(set_intent, .intent = {INTENT_FAILOVER, 1, 2, topology->epoch});
    case RELEASE:
        return COMMAND(set_intent, .intent = {INTENT_RELEASE, 1, 0, topology->epoch});
    case PAUSE:
        return COMMAND(change_pause, .step = PAUSE_BEGINS, .duration_s = 600);
    case RESTORE:
        return COMMAND(restore, .member = 1, .timeline = topology->epochs[topology->epochs_count - 1].timeline + 1,
                       .system_identifier = topology->system_identifier);
    case UPGRADE:
        return COMMAND(change_upgrade, .step = UPGRADE_BEGINS, .from_major = 15, .to_major = 17, .port = 5532);
    case VERSION_SWITCH:
        return COMMAND(change_upgrade, .step = UPGRADE_ASKS, .number = history->upgrade.number);
    case MOVE_IN:
        return COMMAND(change_source, .conninfo = "host=old", .hosts = "old", .slot_prefix = "new_",
                       .system_identifier = 7, .step = SOURCE_LEFT);
    case BACKUP:
        return COMMAND(ask_backup, .kind = BACKUP_FULL);
    case RECOVERY:
        return COMMAND(recover, .old_cluster_id = topology->cluster_id, .cluster_id = topology->cluster_id + 1,
                       .survivor = topology->primary);
    default:
        return COMMAND(change_job, .job = jobs[kind]);
    }
}

static char find_letter(const char *refusal) {
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
        if (strstr(refusal, refusals[i].words) != NULL)
            return refusals[i].letter;
    return '-';
}

static char apply(enum kind kind) {
    Command command = make_command(kind);
    struct error why = {""};
    if (topology_apply(topology, history, topology->index + 1, &command, &why) == APPLIED)
        return '.';
    return find_letter(why.text);
}

static void begin(enum kind row) {
    static const UpgradePhase phases[ROWS] = {[VERSION_SWITCH] = UPGRADE_COMPARING,
                                              [UPGRADE_WITH_SIDE] = UPGRADE_FOLLOWING,
                                              [UPGRADE_ENDING] = UPGRADE_FINISHING};
    if (row == PAUSE_JOB || row == PAUSE) { /* the primary would be busy with its own proposal */
        member_starts(2);
        primary_is_heard();
        standby_streams();
    } else {
        member_starts(1);
        primary_serves();
        member_streams(2);
    }
    proposals_are_lost();
    if (row == FAILOVER)
        epoch_is_sealed();
    replicated.version = topology->protocol = row == RESTART_IN_0_3 ? 2 : PROTOCOL_OF_GRANTS;
    history->backup.settings.size = 1;
    if (row == MOVE_IN) {
        topology->follows = true;
        history->source.system_identifier = 7;
    } else if (phases[row] != UPGRADE_NONE) {
        assert_int_equal(apply(UPGRADE), '.');
        history->upgrade.phase = phases[row];
    } else if (row != NOTHING) {
        assert_int_equal(apply(row == RESTART_IN_0_3 ? RESTART : row), '.');
    }
}

/* Returns "." if the member proposes the command, which can still be void. */
static char ask(enum kind kind) {
    struct event event = {.kind = EVENT_REQUEST, .request.serial = 1};
    if (kind < SCHEDULED) {
        event.request.kind = REQUEST_KIND_JOB;
        event.request.job = jobs[kind];
        if (jobs[kind].member != 0)
            strcpy(event.request.to, jobs[kind].member == 1 ? "m1" : "m2");
    } else if (kind == SWITCHOVER || kind == RELEASE) {
        event.request.kind = kind == RELEASE ? REQUEST_KIND_RELEASE : REQUEST_KIND_SWITCHOVER;
    } else if (kind == RESTORE || kind == BACKUP) {
        event.request.kind = kind == RESTORE ? REQUEST_KIND_RESTORE : REQUEST_KIND_ASK_BACKUP;
    } else {
        return '_';
    }
    snapshot_comes();
    proposals_are_lost();
    operator_asks(&event);
    if (did(ACTION_ANSWER) == NULL)
        return '.';
    return find_letter(did(ACTION_ANSWER)->answer.text);
}

static void test_every_pair(void **state) {
    (void)state;
    unsigned wrong = 0;
    for (enum kind row = 0; row < ROWS; row++) {
        char commands[KINDS + 1] = "", requests[KINDS + 1] = "";
        for (enum kind column = 0; column < KINDS; column++) {
            begin(row);
            commands[column] = apply(column);
            begin(row);
            requests[column] = ask(column);
        }
        if (strcmp(commands, expected[row].commands) != 0 || strcmp(requests, expected[row].requests) != 0) {
            print_message("row %u is {\"%s\", \"%s\"}\n", row, commands, requests);
            wrong++;
        }
    }
    assert_int_equal(wrong, 0);
}

static void test_a_pause_refuses_the_switch_of_an_upgrade(void **state) {
    (void)state;
    begin(UPGRADE_WITH_SIDE);
    assert_int_equal(apply(PAUSE), '.');
    assert_int_equal(apply(VERSION_SWITCH), 'P');
    assert_int_equal(apply(RESTORE_JOB), 'U');
    assert_int_equal(apply(RELEASE), 'P');
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_pair),
                                       cmocka_unit_test(test_a_pause_refuses_the_switch_of_an_upgrade)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
