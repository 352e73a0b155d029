#include "cli/upgrade/begin.h"

#include "base/platform/layout.h"
#include "cli/upgrade/plan.h"
#include "cli/upgrade/rehearse.h"
#include "cli/upgrade/report.h"
#include "cli/upgrade/steps.h"
#include "cli/upgrade/tracking.h"
#include "client/text.h"

static json_t *make_body(const struct upgrade_order *order, bool checks_only) {
    json_t *body = json_pack("{s:i, s:b, s:b, s:b, s:i}", "to_major", (int)order->major, "in_place", order->in_place,
                             "checks_only", checks_only, "switch", order->switches, "port", (int)order->port);
    return steps_add_times(order, body);
}

static int run_upgrade(const struct upgrade_order *order, json_t **state) {
    bool switches = order->switches || order->in_place;
    enum goal goal = !switches ? GOAL_READY : order->at_ms != 0 ? GOAL_BEGUN : GOAL_SWITCHED;
    status result = tracking_post(order, "/v1/upgrade/begin", make_body(order, false), goal, state);
    if (result == OK && switches)
        steps_print_switch(order, *state);
    else if (result == OK && !order->json)
        printf("Now: %s.\n", text_of(*state, "text"));
    return tracking_conclude(order, *state, result);
}

static void print_moment(const struct upgrade_order *order, const json_t *state) {
    char when[TEXT_MAX];
    if (order->switches || order->in_place)
        fputs(STEPS_FAULT_WARNING, stdout);
    if (order->at_ms != 0)
        printf("The switch follows at %s, and ends all sessions.\n",
               text_time((int64_t)order->at_ms, number_of(state, "time_ms"), when));
    else if (order->switches || order->in_place)
        puts("The switch follows as soon as the copy is ready, and ends all sessions.");
    else
        puts("The cluster stays on its version until you run \"ttorch upgrade switch\".");
}

/* With --json, the plan becomes part of the state. FAILED: a check has failed. */
static status show_plan(const struct upgrade_order *order, json_t *state) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return FAILED;
    json_auto_t *plan = upgrade_plan_make(cluster, state, order->major, order->in_place);
    json_object_set(state, "plan", plan);
    if (!order->json || upgrade_plan_refuses(plan))
        upgrade_plan_print(plan);
    if (!order->json && !upgrade_plan_refuses(plan))
        print_moment(order, state);
    return upgrade_plan_refuses(plan) ? FAILED : OK;
}

int begin_upgrade(const struct upgrade_order *order, json_t **state) {
    if (!state_is(*state, "phase", "none") && flag_of(*state, "checks_only"))
        return cli_fail("Wait with \"ttorch upgrade status --wait\", and run this command again.",
                        "the checks of an upgrade are already in progress");
    if (!state_is(*state, "phase", "none"))
        return cli_fail("\"ttorch upgrade status\" shows it, and the commands that you can run now.",
                        "an upgrade from PostgreSQL %lld to %lld is already in progress, and the cluster is on %lld",
                        (long long)number_of(*state, "from_major"), (long long)number_of(*state, "to_major"),
                        (long long)number_of(*state, "live_major"));
    if (!layout_supports(order->major))
        return cli_fail("", "this ttorch supports PostgreSQL %d to %d, and not PostgreSQL %u", LAYOUT_OLDEST_MAJOR,
                        LAYOUT_NEWEST_MAJOR, order->major);
    if (order->rehearses)
        return upgrade_rehearse(order->major, order->in_place, order->json);
    if (tracking_post(order, "/v1/upgrade/begin", make_body(order, true), GOAL_CHECKED, state) != OK ||
        show_plan(order, *state) != OK)
        return tracking_conclude(order, *state, FAILED);
    if (order->checks_only || order->dry_run)
        return tracking_conclude(order, *state, OK);
    return order->yes || cli_confirmed() ? run_upgrade(order, state) : EXIT_FAILED;
}
