/* Whatever call of the operating system or of libraft fails: a member says what it was, and ends. It comes back with
 * all that was committed. */
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raft/storage.h"
#include "tests/unit/consensus_world.h"
#include "tests/unit/failures.h"
#include "tests/unit/raft_failures.h"

#define TRIES_MAX 100
#define COMMANDS  600 /* so that there are snapshots */

/* What a process of three members tells before it ends. */
static struct {
    unsigned committed, failed;
    char why[1024];
} * told;

/* The process ends with the first member that fails, as its daemon does: all three crash. */
static _Noreturn void end(const char *why) {
    snprintf(told->why, sizeof told->why, "%s", why);
    told->failed = failures_disarm();
    _exit(0);
}

static unsigned answered;
static void took_answer(void *user, enum consensus_outcome outcome, uint64_t index, const char *why) {
    (void)user, (void)index, (void)why;
    told->committed += outcome == CONSENSUS_COMMITTED;
    answered++;
}

static bool is_led_by_all(void *user) {
    (void)user;
    unsigned voters = NODES;
    for (unsigned i = 0; i < NODES; i++)
        if (status_of(i).lost)
            end(status_of(i).waiting);
    return is_led(&voters);
}

/* On a busy machine it may be another one after each turn of the loop. */
static struct consensus *leading(void) {
    run_until(is_led_by_all, NULL);
    return nodes[leader_of()].consensus;
}

static bool is_answered(void *user) { return answered == *(unsigned *)user; }

static void propose_many(void) {
    unsigned count = COMMANDS;
    struct consensus *leader = leading();
    answered = 0;
    for (unsigned i = 0; i < count; i++)
        consensus_propose(leader, (const uint8_t *)"more", 4, 2000, took_answer, NULL);
    run_until(is_answered, &count);
}

static _Noreturn void live(void) {
    struct error error;
    uv_loop_fork(&loop);
    node_dies = end;
    failures_arm();
    for (unsigned i = 0; i < NODES; i++)
        if (node_open(i, &error) == FAILED)
            end(error.text);
    for (unsigned term = 0; term < 2 || told->committed <= COMMANDS; term++) {
        propose_many();
        consensus_transfer(leading(), NULL);
    }
    run_for(msec(1200)); /* `hard_state` follows the log a second later */
    end("");
}

static void nothing_is_lost(void **state) {
    int ended;
    (void)state;
    heartbeat_ms = 50;
    told = mmap(NULL, sizeof *told, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(told != MAP_FAILED);
    for (unsigned tries = 0; tries < TRIES_MAX && (tries == 0 || told->failed > 0); tries++) {
        told->why[0] = '\0';
        pid_t child = fork();
        if (child == 0)
            live();
        assert_int_equal(waitpid(child, &ended, 0), child);
        assert_true(WIFEXITED(ended) && WEXITSTATUS(ended) == 0);
        print_message("# %u failed, %u committed: %s\n", told->failed, told->committed, told->why);
    }
    assert_int_equal(told->failed, 0);
    assert_string_equal(told->why, "");
    assert_true(told->committed > COMMANDS);
    for (unsigned i = 0; i < NODES; i++)
        node_start(i);
    settle(told->committed);
    states_equal();
}

/* ---- disks that hang ---- */

static bool hands_over(void *user) {
    return strstr(nodes[*(unsigned *)user].notice, "this Raft leader cannot commit") != NULL;
}

/* They still answer heartbeats. So the leader must notice by itself that it gets nowhere. */
static void both_followers_hang(void **state) {
    int ended;
    (void)state;
    pid_t child = fork();
    if (child == 0) {
        uv_loop_fork(&loop);
        unsigned leader = cluster_start();
        for (unsigned i = 0; i < NODES; i++)
            if (i != leader)
                disk_hangs(nodes[i].consensus);
        consensus_propose(nodes[leader].consensus, (const uint8_t *)"more", 4, 9000, on_bootstrap_done, NULL);
        run_until(hands_over, &leader);
        for (unsigned i = 1; i < NODES; i++) {
            struct node *follower = &nodes[(leader + i) % NODES];
            storage_tick(follower->consensus, time_now() + 10 * NSEC_PER_SEC);
            assert_true(storage_is_behind(follower->consensus, time_now() + 10 * NSEC_PER_SEC));
            assert_string_equal(follower->fatal, "");
            storage_tick(follower->consensus, time_now() + 30 * NSEC_PER_SEC);
            assert_non_null(strstr(follower->fatal, "has not finished within 30 s; the disk is full or hangs"));
        }
        _exit(0); /* what hangs cannot be closed */
    }
    assert_int_equal(waitpid(child, &ended, 0), child);
    assert_true(WIFEXITED(ended) && WEXITSTATUS(ended) == 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {consensus_test(nothing_is_lost), consensus_test(both_followers_hang)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
