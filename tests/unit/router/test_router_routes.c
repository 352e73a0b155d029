/* How the router merges the members' news, and which server it chooses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/str.h"
#include "router/merge.h"
#include "router/sessions/servers.h"

static struct merge merge;
static struct servers servers;
static uint64_t now_ms;

struct told {
    const char *member, *primary;
    uint32_t epoch;
    uint64_t index, cluster_id;
    bool is_stale, is_isolated, sealed, no_fallback;
    const char *reads, *drains; /* the digits of these servers */
};

static Routes make_routes(struct told told) {
    Routes routes = {.cluster_id = told.cluster_id,
                     .fresh = !told.is_stale,
                     .isolated = told.is_isolated,
                     .epoch = told.epoch,
                     .index = told.index,
                     .sealed = told.sealed,
                     .read_primary = !told.no_fallback,
                     .servers_count = 3,
                     .sources_count = 3};
    snprintf(routes.member, sizeof routes.member, "%s", told.member != NULL ? told.member : "m1");
    snprintf(routes.primary, sizeof routes.primary, "%s", told.primary != NULL ? told.primary : "");
    for (unsigned i = 0; i < 3; i++) {
        char digit = (char)('1' + i);
        routes.servers[i] = (RouteServer){.name = {'m', digit}, .host = "127.0.0.1", .port = 1 + i};
        strcpy(routes.servers[i].site, i == 0 ? "east" : "west");
        routes.servers[i].reads = told.reads != NULL && strchr(told.reads, digit) != NULL;
        routes.servers[i].drains = told.drains != NULL && strchr(told.drains, digit) != NULL;
        routes.sources[i] = (RouteSource){.name = {'m', digit}, .host = "127.0.0.1", .port = 7432};
    }
    return routes;
}

static void pass(uint64_t ms) { merge_update(&merge, now_ms += ms); }

static void hear(struct told told) {
    Routes routes = make_routes(told);
    merge_hear(&merge, &routes);
    pass(0);
}
#define HEAR(...) hear((struct told){__VA_ARGS__})

static void lose(const char *member) {
    merge_forget(&merge, member);
    pass(0);
}

static int begin(void **state) {
    (void)state;
    memset(&merge, 0, sizeof merge);
    servers_init(&servers);
    now_ms = 1000;
    return 0;
}

static int end(void **state) {
    (void)state;
    struct server *server;
    TAILQ_FOREACH(server, &servers.list, link) { server->is_listed = false, server->readers = 0; }
    servers_sweep(&servers);
    return 0;
}

/* ---- merging ---- */

static void hear_database(const char *member, const char *database) {
    Routes routes = make_routes((struct told){.member = member, .epoch = 1});
    snprintf(routes.database, sizeof routes.database, "%s", database);
    merge_hear(&merge, &routes);
    pass(0);
}

static void test_settings_are_those_of_the_first_member(void **state) {
    (void)state;
    hear_database("m2", "postgres");
    hear_database("m1", "shop");
    hear_database("m2", "postgres");
    assert_string_equal(merge.routes.database, "shop");
    lose("m1");
    hear_database("m3", "postgres");
    assert_string_equal(merge.routes.database, "shop");
    hear_database("m2", "other");
    assert_string_equal(merge.routes.database, "other");
    hear_database("m1", "shop");
    assert_string_equal(merge.routes.database, "shop");
}

static void test_news_without_a_majority_changes_nothing(void **state) {
    (void)state;
    HEAR("m1", "m1", 1, 10, .is_stale = true);
    assert_false(merge.has_routes);
    HEAR("m1", "m1", 1, 10);
    HEAR("m1", "", 2, 20, .is_stale = true);
    assert_string_equal(merge.routes.primary, "m1");
    assert_false(merge.routes.fresh);
}

static void test_routes_do_not_go_back_for_one_member(void **state) {
    (void)state;
    HEAR("m2", "m2", 2, 20);
    HEAR("m1", "m1", 1, 30);
    lose("m2");
    pass(10 * MERGE_GO_BACK_MS);
    pass(10 * MERGE_GO_BACK_MS);
    assert_string_equal(merge.routes.primary, "m2");
}

static void test_the_last_among_equals_counts(void **state) {
    (void)state;
    HEAR("m1", "m1", 1, 10, .reads = "23");
    HEAR("m2", "m1", 1, 10, .reads = "2");
    assert_false(merge.routes.servers[2].reads);
    lose("m2");
    assert_true(merge.routes.servers[2].reads);
}

static void test_a_member_knows_its_own_server_best(void **state) {
    (void)state;
    HEAR("m1", "m1", 1, 10, .drains = "12");
    HEAR("m3", "", 1, 10);
    assert_string_equal(merge.routes.primary, "m1");
    assert_true(merge.routes.servers[0].drains && !merge.routes.servers[1].drains);
    HEAR("m3", "", 1, 11, .sealed = true);
    assert_string_equal(merge.routes.primary, "");
    assert_false(merge.routes.servers[0].drains);
}

static void test_no_stored_server_drains(void **state) {
    (void)state;
    static const Routes stored = {.servers_count = 1, .servers = {{.drains = true}}};
    merge_restore(&merge, &stored);
    assert_false(merge.routes.servers[0].drains);
}

static void test_no_server_drains_without_news(void **state) {
    (void)state;
    HEAR("m1", "m1", 1, 10, .drains = "1");
    lose("m1");
    assert_string_equal(merge.routes.primary, "m1");
    assert_false(merge.routes.servers[0].drains);
}

static void test_a_recovered_cluster_wins_over_the_former_one(void **state) {
    (void)state;
    HEAR("m1", "m1", 5, 900, .cluster_id = 1);
    HEAR("m3", "m3", 105, 3, .cluster_id = 2);
    HEAR("m1", "m1", 6, 910, .cluster_id = 1);
    assert_string_equal(merge.routes.primary, "m3");
}

static void test_stored_routes_yield_to_another_cluster_but_not_to_a_late_member(void **state) {
    (void)state;
    Routes stored = make_routes((struct told){"m1", "m1", 5, 900, .cluster_id = 1});
    merge_restore(&merge, &stored);
    HEAR("m2", "m2", 4, 800, .cluster_id = 1);
    assert_string_equal(merge.routes.primary, "m1");
    HEAR("m2", "m3", 1, 7, .cluster_id = 2);
    assert_string_equal(merge.routes.primary, "m3");
}

static void test_routes_follow_a_cluster_that_was_restored_from_images(void **state) {
    (void)state;
    HEAR("m1", "m1", 5, 900);
    HEAR("m1", "m2", 3, 500);
    HEAR("m2", "m2", 3, 500);
    pass(MERGE_GO_BACK_MS - 1);
    assert_string_equal(merge.routes.primary, "m1");
    pass(1);
    assert_string_equal(merge.routes.primary, "m2");
}

static void test_routes_never_return_to_a_replaced_cluster(void **state) {
    Routes recovered = make_routes((struct told){"m3", "m3", 102, 20, .cluster_id = 2});
    (void)state;
    recovered.replaced_cluster_id = 1;
    merge_restore(&merge, &recovered);
    HEAR("m1", "m1", 1, 10, .cluster_id = 1);
    HEAR("m2", "m1", 1, 10, .cluster_id = 1);
    pass(MERGE_GO_BACK_MS);
    assert_string_equal(merge.routes.primary, "m3");
}

static void test_routes_return_to_a_cluster_that_an_operator_has_kept(void **state) {
    Routes recovered = make_routes((struct told){"m3", "m3", 102, 20, .cluster_id = 2});
    Routes kept = make_routes((struct told){"m1", "m1", 2, 12, .cluster_id = 1});
    (void)state;
    recovered.replaced_cluster_id = recovered.line = 1;
    kept.line = 2; /* from a member that has rejoined, and does not name the overruled cluster */
    merge_hear(&merge, &recovered);
    pass(0);
    merge_hear(&merge, &kept);
    pass(0);
    assert_string_equal(merge.routes.primary, "m1");
    merge_hear(&merge, &recovered);
    pass(0);
    pass(MERGE_GO_BACK_MS);
    assert_string_equal(merge.routes.primary, "m1");
}

/* ---- choosing ---- */

static void apply(struct told told) {
    Routes routes = make_routes(told);
    servers_apply(&servers, &routes);
}
#define APPLY(...) apply((struct told){__VA_ARGS__})

static struct server *find(unsigned number) {
    return servers_get(&servers, &(RouteServer){{'m', (char)('0' + number)}, "127.0.0.1", number});
}

/* Returns the number of the server, 0 if the session waits. */
static unsigned choose(bool reads, bool may_cancel) {
    struct server *server = servers_choose(&servers, reads, may_cancel, now_ms);
    if (server != NULL)
        server_note_attempt(&servers, server, now_ms);
    return server != NULL ? server->route.port : 0;
}

/* Kept sessions move only to a server that has all data of their epoch. A restore can give the next epoch less. */
static void test_a_replica_enters_an_epoch_only_with_its_open_primary(void **state) {
    (void)state;
    const struct told steps[] = {{.primary = "m1", .epoch = 3, .reads = "2"},
                                 {.epoch = 4, .reads = "2"},
                                 {.primary = "m1", .epoch = 4},
                                 {.primary = "m1", .epoch = 4, .reads = "2"}};
    for (unsigned i = 0; i < 4; i++) {
        const Routes routes = make_routes(steps[i]);
        servers_apply(&servers, &routes);
        assert_int_equal(TAILQ_NEXT(TAILQ_FIRST(&servers.list), link)->epoch, i < 3 ? 3 : 4);
    }
}

static void test_choice_by_routes(void **state) {
    (void)state;
    static const struct {
        struct told told;
        unsigned writes, reads;
    } cases[] = {
        {{.primary = "m1", .reads = "3"}, 1, 3},
        {{.primary = "m1", .reads = "3", .drains = "1"}, 0, 3},
        {{.primary = "m1", .reads = "23", .drains = "3"}, 1, 2},
        {{.primary = "m1", .reads = "3", .drains = "3"}, 1, 1},
        {{.primary = "m1", .no_fallback = true}, 1, 0},
        {{.primary = "m1", .sealed = true, .reads = "2"}, 0, 2},
        {{.primary = ""}, 0, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        apply(cases[i].told);
        if (choose(false, false) != cases[i].writes || choose(true, false) != cases[i].reads)
            fail_msg("case %zu", i);
    }
}

static void test_readers_go_to_the_fewest_and_take_turns(void **state) {
    (void)state;
    APPLY(.primary = "m1", .reads = "23");
    assert_int_equal(choose(true, false), 2);
    assert_int_equal(choose(true, false), 3);
    find(2)->readers = 1;
    assert_int_equal(choose(true, false), 3);
}

static void test_readers_avoid_servers_in_trouble(void **state) {
    (void)state;
    APPLY(.primary = "m1", .reads = "23");
    find(2)->rounds = 2;
    find(3)->readers = 50;
    assert_int_equal(choose(true, false), 3);
    assert_true(servers_should_leave(&servers, find(2), true, true, now_ms));
    assert_false(servers_should_leave(&servers, find(2), true, false, now_ms));
    server_note_slowness(find(3), now_ms);
    assert_int_equal(choose(true, false), 2);
    find(2)->is_lost = true;
    assert_int_equal(choose(true, false), 1);
    find(1)->is_lost = true;
    assert_int_equal(choose(true, false), 3);
    assert_int_equal(choose(false, false), 1);
}

static void test_one_connection_at_a_time_tries_a_server_that_refuses(void **state) {
    (void)state;
    APPLY(.primary = "m1", .epoch = 1);
    server_note_refusal(find(1), now_ms);
    assert_int_equal(choose(false, false), 0);
    now_ms += 100;
    assert_int_equal(choose(false, false), 1);
    assert_int_equal(choose(false, false), 0);
    assert_false(servers_should_leave(&servers, find(1), false, true, now_ms));
    APPLY(.primary = "m1", .epoch = 2);
    assert_int_equal(choose(false, false), 1);
}

static void test_an_encrypted_connection_prefers_the_longest_wait(void **state) {
    (void)state;
    struct request request = {.since_ms = now_ms - 500};
    APPLY(.primary = "m1", .reads = "23");
    TAILQ_INSERT_TAIL(&find(3)->requests, &request, link);
    find(3)->readers = 2;
    assert_int_equal(choose(true, true), 3);
    assert_int_equal(choose(true, false), 2);
    find(3)->readers = 4;
    assert_int_equal(choose(true, true), 2);
}

static void test_a_repeated_cancel_reaches_the_other_replica(void **state) {
    (void)state;
    struct request older = {.since_ms = now_ms - 500}, newer = {.since_ms = now_ms - 300};
    APPLY(.primary = "m1", .reads = "23");
    TAILQ_INSERT_TAIL(&find(3)->requests, &older, link);
    TAILQ_INSERT_TAIL(&find(2)->requests, &newer, link);
    assert_int_equal(choose(true, true), 3);
    find(3)->cancelled_at_ms = now_ms;
    assert_int_equal(choose(true, true), 2);
}

/* ---- sites: m1 is at east, m2 and m3 are at west ---- */

static void test_isolated_members_decide_on_the_readers_of_their_site(void **state) {
    (void)state;
    const RouteServer *known = merge.routes.servers;
    HEAR("m1", "m1", 1, 10, .reads = "123"); /* the last news before the link is cut */
    HEAR("m3", "m1", 1, 10, .reads = "123");
    HEAR("m2", "", 1, 10, .is_stale = true, .is_isolated = true);
    assert_true(known[0].reads && !known[1].reads && known[2].reads);
    lose("m3");
    assert_true(known[0].reads && !known[1].reads && !known[2].reads);
    lose("m1");
    HEAR("m2", "", 1, 10, .is_stale = true, .is_isolated = true, .reads = "3");
    assert_true(known[0].reads && !known[1].reads && known[2].reads);
    assert_string_equal(merge.routes.primary, "m1");
    HEAR("m2", "", 1, 10, .cluster_id = 7, .is_stale = true, .is_isolated = true, .reads = "2");
    assert_true(!known[1].reads && known[2].reads);
}

static void test_readers_prefer_the_site_of_the_router(void **state) {
    (void)state;
    const Routes all = make_routes((struct told){.reads = "123"}), far = make_routes((struct told){.reads = "23"});
    servers.site = "east";
    servers_apply(&servers, &all);
    find(1)->readers = 9;
    assert_int_equal(choose(true, false), 1);
    find(1)->is_lost = true;
    assert_int_equal(choose(true, false), 2);
    find(1)->is_lost = false;
    servers_apply(&servers, &far);
    assert_int_not_equal(choose(true, false), 1);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_settings_are_those_of_the_first_member),
        TEST(test_news_without_a_majority_changes_nothing),
        TEST(test_routes_do_not_go_back_for_one_member),
        TEST(test_the_last_among_equals_counts),
        TEST(test_a_member_knows_its_own_server_best),
        TEST(test_no_stored_server_drains),
        TEST(test_no_server_drains_without_news),
        TEST(test_a_recovered_cluster_wins_over_the_former_one),
        TEST(test_stored_routes_yield_to_another_cluster_but_not_to_a_late_member),
        TEST(test_routes_follow_a_cluster_that_was_restored_from_images),
        TEST(test_routes_never_return_to_a_replaced_cluster),
        TEST(test_routes_return_to_a_cluster_that_an_operator_has_kept),
        TEST(test_a_replica_enters_an_epoch_only_with_its_open_primary),
        TEST(test_choice_by_routes),
        TEST(test_readers_go_to_the_fewest_and_take_turns),
        TEST(test_readers_avoid_servers_in_trouble),
        TEST(test_one_connection_at_a_time_tries_a_server_that_refuses),
        TEST(test_an_encrypted_connection_prefers_the_longest_wait),
        TEST(test_a_repeated_cancel_reaches_the_other_replica),
        TEST(test_isolated_members_decide_on_the_readers_of_their_site),
        TEST(test_readers_prefer_the_site_of_the_router),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
