/* Which clients of the primary ttorch names, because they have no router. This member is m1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/str.h"
#include "daemon/api/direct_clients.h"
#include "net/router_ports.h"
#include "net/router_service.h"

static struct {
    Topology topology;
    Observation seen[MEMBERS_MAX];
    struct facts facts;
    struct view view;
    struct router_process router;
    struct router_census census;
    struct direct_clients clients;
} w;

static const struct client_group app = {.address = "10.0.0.9", .role = "app"};

static int begin(void **state) {
    (void)state;
    memset(&w, 0, sizeof w);
    w.topology = (Topology){.epoch = 3, .primary = {1, 1}, .members_count = 2, .members = {{.id = 1}, {.id = 2}}};
    w.census.list = &w.router;
    w.view = (struct view){.topology = &w.topology,
                           .seen = w.seen,
                           .facts = &w.facts,
                           .census = &w.census,
                           .now = msec(1000000),
                           .self = 1};
    w.view.members[1].heard = true;
    return 0;
}

/* `group` is the only one that is connected; NULL = none is. */
static const char *look_after(unsigned seconds, const struct client_group *group) {
    w.view.now += msec(1000) * seconds;
    w.facts.clients.sampled_at = w.view.now;
    w.facts.clients.groups_count = group != NULL;
    w.facts.clients.groups[0] = group != NULL ? *group : (struct client_group){0};
    direct_clients_look(&w.clients, &w.view);
    return direct_clients_of_primary(&w.clients, &w.view)->text;
}

static void test_a_client_is_remembered_for_ten_minutes(void **state) {
    (void)state;
    assert_string_equal(look_after(1, &app), "app at 10.0.0.9");
    assert_string_equal(look_after(2, NULL), "app at 10.0.0.9 (last seen 2 s ago)");
    assert_string_equal(look_after(538, NULL), "app at 10.0.0.9 (last seen 9 min ago)");
    assert_string_equal(look_after(60, NULL), "");
}

static void test_a_router_explains_only_its_own_sessions(void **state) {
    static const struct {
        struct router_process router;
        uint32_t lasting;
        bool is_named;
    } rows[] = {{{.address = "10.0.0.9", .report = {.writers = 2, .readers = 1}}, .lasting = 3, .is_named = false},
                {{.address = "10.0.0.9", .report = {.writers = 2, .readers = 1}}, .lasting = 4, .is_named = true},
                {{.address = "::ffff:10.0.0.9"}, .is_named = false},
                {{.address = "10.0.0.9", .report = {.is_unused = true}}, .is_named = true},
                {{.address = "10.0.0.9", .report = {.is_unused = true, .writers = 1}}, .is_named = false},
                {{.address = "10.0.0.8", .report = {.writers = 5}}, .is_named = true}};
    (void)state;
    w.census.count = 1;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct client_group group = app;
        group.lasting = rows[i].lasting;
        w.router = rows[i].router;
        assert_int_equal(*look_after(1, &group) != '\0', rows[i].is_named);
    }
}

static void test_a_router_is_known_by_the_ports_of_a_later_report(void **state) {
    static const struct {
        uint32_t salt;
        uint16_t port;
        const char *text;
    } rows[] = {{2654435761U, 40000, ""},
                {2654435761U, 40002, "app at 10.0.0.9 (last seen 30 s ago)"},
                {.salt = 0 /* NAT */, 40002, ""}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct client_group group = app;
        group.ports[0] = rows[i].port;
        begin(state);
        w.census.count = 1;
        w.router = (struct router_process){.address = "10.0.0.9", .report = {.readers = 5, .ports_salt = rows[i].salt}};
        assert_string_equal(look_after(1, &group), "");
        for (unsigned second = 1; second <= DIRECT_CLIENTS_DELAY; second++) {
            if (second == 5)
                router_ports_add(&w.router.report, 40000);
            look_after(1, NULL);
        }
        assert_string_equal(look_after(30, NULL), rows[i].text);
    }
}

static void test_a_new_router_hides_no_client_that_stays(void **state) {
    struct client_group group = app;
    (void)state;
    group.ports[0] = 40002;
    look_after(1, &group);
    w.census.count = 1;
    w.router = (struct router_process){.address = "10.0.0.9", .report = {.writers = 1, .ports_salt = 2654435761U}};
    router_ports_add_all(&w.router.report);
    assert_string_not_equal(look_after(1, &group), "");
    w.router.report = (RouterReport){.writers = 1, .ports_salt = 2654435761U};
    assert_string_not_equal(look_after(1, &group), "");
    router_ports_add(&w.router.report, group.ports[0] = 40000);
    assert_string_equal(look_after(1, &group), "");
}

/* Each sample meets a new session, whose port only the router's next report can have. */
static void test_a_busy_client_is_named_until_it_moves_to_the_router(void **state) {
    for (unsigned has_moved = 0; has_moved < 2; has_moved++) {
        struct client_group group = app;
        begin(state);
        look_after(1, &group);
        w.census.count = 1;
        w.router = (struct router_process){.address = "10.0.0.9", .report = {.writers = 1, .ports_salt = 2654435761U}};
        for (uint16_t second = 0; second <= DIRECT_CLIENTS_DELAY; second++) {
            group.ports[0] = 40000 + second;
            assert_int_equal(*look_after(1, &group) == '\0', has_moved && second == DIRECT_CLIENTS_DELAY);
            if (has_moved)
                router_ports_add(&w.router.report, group.ports[0]);
        }
    }
}

/* m2 is the primary, and names `group`. Then m1 takes over. */
static void take_over_from_m2(const struct client_group *group) {
    look_after(1, group);
    w.seen[1].direct_clients = w.clients.news;
    w.topology.primary.member = 2;
    assert_string_equal(look_after(1, NULL), w.seen[1].direct_clients.text);
    w.topology.primary.member = 1;
}

static void test_only_a_client_that_came_along_has_followed(void **state) {
    static const struct client_group local = {.role = "app"};
    static const struct {
        const struct client_group *at_m2, *at_m1;
        unsigned seconds;
        const char *text;
    } rows[] = {{&app, &app, 5, ""},
                {&app, &app, 61, "app at 10.0.0.9"},
                {NULL, &app, 5, "app at 10.0.0.9"},
                {&local, &local, 5, "app at the local socket"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        begin(state);
        take_over_from_m2(rows[i].at_m2);
        look_after(rows[i].seconds, rows[i].at_m1);
        assert_string_equal(w.clients.news.unmoved, rows[i].text);
        assert_string_not_equal(look_after(3600, rows[i].at_m1), ""); /* plans name it in any case */
        assert_string_equal(w.clients.news.unmoved, rows[i].text);
    }
}

static void test_a_restarted_daemon_learns_who_has_followed(void **state) {
    (void)state;
    take_over_from_m2(&app);
    look_after(1, &app);
    w.seen[1].direct_clients = w.clients.news;
    w.clients = (struct direct_clients){0};
    assert_string_equal(look_after(1, &app), "app at 10.0.0.9");
    assert_string_equal(w.clients.news.unmoved, "");
}

static void test_a_long_list_is_cut(void **state) {
    struct client_group group = app;
    (void)state;
    for (unsigned i = 100; i < 140; i++) {
        snprintf(group.address, sizeof group.address, "10.0.0.%u", i);
        look_after(0, &group);
    }
    assert_true(str_ends_with(look_after(0, NULL), "app at 10.0.0.108 and 23 more"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_a_client_is_remembered_for_ten_minutes, begin),
        cmocka_unit_test_setup(test_a_router_explains_only_its_own_sessions, begin),
        cmocka_unit_test(test_a_router_is_known_by_the_ports_of_a_later_report),
        cmocka_unit_test_setup(test_a_new_router_hides_no_client_that_stays, begin),
        cmocka_unit_test(test_a_busy_client_is_named_until_it_moves_to_the_router),
        cmocka_unit_test_setup(test_only_a_client_that_came_along_has_followed, begin),
        cmocka_unit_test_setup(test_a_restarted_daemon_learns_who_has_followed, begin),
        cmocka_unit_test_setup(test_a_long_list_is_cut, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
