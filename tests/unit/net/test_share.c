/* Who loses a place, whose turn it is, and when a listener's time is up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "net/share.h"

#define PLACES_MAX 16

/* In `clients`, each client is a letter for its network and a digit for its host. Holders point at the letters. */
static void fill(struct shares *shares, struct share *places, const char *clients) {
    for (const char *at = clients; *at != '\0'; at += at[2] == ' ' ? 3 : 2) {
        struct origin origin = {.network = (uint16_t)at[0], .host = (uint16_t)((at[0] - 'a') * 10 + at[1])};
        share_take(places++, shares, origin, (void *)at);
    }
}

static void test_the_greediest_loses_its_oldest_place(void **state) {
    static const struct {
        const char *clients;
        unsigned loser;
    } rows[] = {
        {"a1 b1 c1", 0},
        {"a1 b1 b1", 1},
        {"a1 a1 b1 b2 b3", 2}, /* many addresses of one network count together */
        {"a1 a2 a2 b1 b1", 1}, /* and a modest host in that network stays */
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct shares shares = {0};
        struct share places[PLACES_MAX];
        assert_null(shares_find_greediest(&shares));
        fill(&shares, places, rows[i].clients);
        assert_ptr_equal(shares_find_greediest(&shares), rows[i].clients + 3 * rows[i].loser);
    }
}

static void test_a_latecomer_does_not_wait_for_a_crowd(void **state) {
    static const char clients[] = "a1 a1 a2 a1 b1";
    static const unsigned order[] = {0, 4, 2, 1, 3};
    struct shares shares = {.served_since = NSEC_NEVER / 2}; /* it forgets no turn, however slow this test is */
    struct share places[PLACES_MAX];
    (void)state;
    fill(&shares, places, clients);
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        assert_ptr_equal(shares_take_turn(&shares), clients + 3 * order[i]);
        share_leave(&places[order[i]]);
    }
    assert_null(shares_take_turn(&shares));
}

static void test_each_turn_has_a_new_budget(void **state) {
    struct budget budget = {0};
    uv_loop_t loop;
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_true(budget_has_time(&budget, &loop));
    while (budget_has_time(&budget, &loop))
        continue;
    assert_false(budget_has_time(&budget, &loop));
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_true(budget_has_time(&budget, &loop));
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_greediest_loses_its_oldest_place),
                                       cmocka_unit_test(test_a_latecomer_does_not_wait_for_a_crowd),
                                       cmocka_unit_test(test_each_turn_has_a_new_budget)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
