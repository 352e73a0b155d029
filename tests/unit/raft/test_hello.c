/* Whom a member lets in, by what he says of his Raft log. m1 judges; m2 was just there, and comes back changed. */
#include "tests/unit/consensus_world.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <stdio.h>
#include <string.h>

#include "raft/engine.h"
#include "raft/hello.h"

static PeerHello hello;
static PeerIdentity identity;
static struct refusal refusal;

static void read_identity(void) {
    pb_istream_t stream = pb_istream_from_buffer(hello.identity.bytes, hello.identity.size);
    assert_true(pb_decode(&stream, PeerIdentity_fields, &identity));
}

static void write_identity(void) {
    pb_ostream_t stream = pb_ostream_from_buffer(hello.identity.bytes, sizeof hello.identity.bytes);
    assert_true(pb_encode(&stream, PeerIdentity_fields, &identity));
    hello.identity.size = (pb_size_t)stream.bytes_written;
}

static void nothing(void) {}
static void another_start(void) { identity.start_count++, identity.start_id++; }
static void an_older_start(void) { identity.start_count--; }
static void a_copy(void) { identity.start_id++; }
static void another_directory(void) { identity.raft_id++; }
static void its_log_was_lost(void) { identity.raft_id++, identity.rejoining = true; }
static void rejoined_unseen(void) { identity.raft_id++, identity.applied = engine_last_index(nodes[0].consensus) + 1; }
static void ahead_without_a_cluster(void) { rejoined_unseen(), identity.cluster_id = 0; }
static void no_identity(void) { identity.raft_id = 0; }
static void a_copy_of_ours(void) { identity.raft_id = status_of(0).raft_id; }
static void an_observer(void) { hello.observer = true; }
static void damage(void) { strcpy(identity.damage, "a bit\nflipped"); } /* it goes into logs: one line */
static void an_old_daemon(void) { identity.protocol = 0; }
static void a_newer_cluster(void) { identity.protocol = identity.protocol_used = 99; }
static void another_cluster(void) { identity.cluster_id++, identity.origin++; }
static void begun_anew(void) { identity.cluster_id++, identity.protocol = 3; }

static void test_who_comes_back(void **state) {
    static const struct {
        const char *what;
        void (*changes)(void);
        const char *why; /* he is refused; NULL = he is let in */
        enum refusal_code code;
    } rows[] = {
        {"as it was", nothing, NULL, 0},
        {"started anew", another_start, NULL, 0},
        {"with an empty log, as an operator said", its_log_was_lost, NULL, 0},
        {"rejoined while m1 was away", rejoined_unseen, NULL, 0},
        {"restored from a backup", an_older_start, "is older than what m1 has seen of it (start 1, not 2)",
         REFUSED_STALE},
        {"a copy", a_copy, "is older than what m1 has seen of it, or a copy: another start 2", REFUSED_STALE},
        {"another directory", another_directory, "m2 has another raft id in the cluster", REFUSED_STALE},
        {"another id, and no cluster", ahead_without_a_cluster, "m2 has another raft id", REFUSED_STALE},
        {"nothing", no_identity, "m2 has no identity", REFUSED_OTHERWISE},
        {"a copy of m1's directory", a_copy_of_ours, "m2 and m1 have the same raft id", REFUSED_OTHERWISE},
        {"as an observer", an_observer, "m2 is an observer in its own settings file, but a voter in that of m1",
         REFUSED_OTHERWISE},
        {"damaged", damage, "m2 cannot use its Raft log: a bit flipped", REFUSED_OTHERWISE},
        {"with an old daemon", an_old_daemon, "but ttorchd on m2 supports only up to 0; upgrade it there",
         REFUSED_OUTDATED},
        {"from a newer cluster", a_newer_cluster, "the cluster uses protocol 99, but ttorchd on m1", REFUSED_OTHERWISE},
        {"from another cluster", another_cluster, "m2 belongs to another cluster than m1", REFUSED_OTHERWISE},
        {"from a cluster that was begun anew beside ours", begun_anew, "has made two clusters", REFUSED_RIVAL},
    };
    (void)state;
    cluster_start();
    node_stop(1);
    node_start(1);
    settle(0);
    run_until(is_all_up, NULL); /* m1 has seen this start, whoever leads */
    hello_fill(nodes[1].consensus, &nodes[1].consensus->members[0], &hello);
    strcpy(hello.member, "m2");
    node_stop(1);
    consensus_use_protocol(nodes[0].consensus, 1);
    const PeerHello sound = hello;
    struct member *member = &nodes[0].consensus->members[1], before = *member;
    member->peer->was_dialled = false; /* on its own call, a leader lets it rejoin: test_meeting.c */
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        *member = before;
        hello = sound;
        refusal = (struct refusal){0};
        read_identity();
        rows[i].changes();
        write_identity();
        bool is_refused = hello_check(nodes[0].consensus, member, &hello, &refusal) != OK;
        if (is_refused != (rows[i].why != NULL) || (is_refused && strstr(refusal.reason.text, rows[i].why) == NULL))
            fail_msg("%s: \"%s\"", rows[i].what, refusal.reason.text);
        assert_int_equal(refusal.code, rows[i].code);
        assert_true(is_refused || member->start_count == identity.start_count);
    }
    *member = before;
    hello.identity.size = 1;
    hello.identity.bytes[0] = 0xff;
    assert_int_equal(hello_check(nodes[0].consensus, member, &hello, &refusal), FAILED);
}

/* Only who knows more may say that somebody was removed; anyone else may have missed that he came. */
static void test_somebody_unknown(void **state) {
    (void)state;
    cluster_start();
    commit(0, "something");
    settle(nodes[0].count);
    hello_fill(nodes[1].consensus, &nodes[1].consensus->members[0], &hello);
    strcpy(hello.member, "m9");
    read_identity();
    identity.applied = status_of(0).last_applied;
    write_identity();
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), OK);
    identity.applied--;
    identity.stored = identity.applied + 1; /* it has just started, and may have been added again since */
    write_identity();
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), OK);
    identity.stored--;
    write_identity();
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), FAILED);
    assert_int_equal(refusal.code, REFUSED_REMOVED);
    assert_string_equal(refusal.reason.text, "m9 was removed from the cluster, according to m1");
    identity.cluster_id++;
    identity.protocol = 3;
    write_identity();
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), FAILED);
    assert_int_equal(refusal.code, REFUSED_RIVAL);
    nodes[0].consensus->identity.line++;
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), FAILED);
    assert_int_equal(refusal.code, REFUSED_REPLACED);
    nodes[0].consensus->identity.line--;
    identity.origin++;
    write_identity();
    assert_int_equal(hello_unknown(nodes[0].consensus, &hello, &refusal), FAILED);
    assert_int_equal(refusal.code, REFUSED_UNKNOWN);
    assert_string_equal(refusal.reason.text, "m1 has no member named m9; to add it, run \"ttorch member add m9\"");
}

/* Asks the leader for that change, as the core does, until m9 has this raft id. */
static bool has_added(void *user) {
    uint64_t raft_id = *(const uint64_t *)user;
    if (leader_of() < 0)
        return false;
    struct consensus *leader = nodes[leader_of()].consensus;
    const struct raft_server *server = engine_server(leader, "m9");
    if (server != NULL && server->id == raft_id)
        return engine_settled(leader);
    consensus_change(leader, CONSENSUS_ADD, raft_id, "m9");
    return false;
}

/* The caller is not told of a spare, so it never removes one. */
static void test_a_member_rejoins_while_its_old_id_is_a_spare(void **state) {
    (void)state;
    cluster_start();
    run_until(has_added, &(uint64_t){998});
    run_until(has_added, &(uint64_t){999});
}

int main(void) {
    const struct CMUnitTest tests[] = {
        consensus_test(test_who_comes_back),
        consensus_test(test_somebody_unknown),
        consensus_test(test_a_member_rejoins_while_its_old_id_is_a_spare),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
