#include "model/move_plan.h"

#include "base/str.h"
#include "model/sites.h"

#define VOTERS_FOR_FAILOVER 3

/* What the site of the next primary has now. */
struct census {
    Rule rule;
    unsigned answering; /* full members, with the next primary */
};

static void count_site(const struct view *view, const Member *next, struct census *ret_census) {
    const Topology *topology = view->topology;
    Rule *rule = &ret_census->rule;
    *ret_census = (struct census){0};
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        if (!members_share_site(member, next) || !member_is_full(member) || member->leaves)
            continue;
        ret_census->answering += view_observation(view, member->id) != NULL;
        if (member != next && view_is_streaming(view, member) && topology_maintained(topology, member->id) == NULL)
            rule->standbys[rule->standbys_count++] = (DataId){.member = member->id};
    }
    rule->needed = topology->settings.durability != DURABILITY_ASYNC ? (rule->standbys_count + 1u) / 2 : 0;
}

status move_plan(const struct view *view, const Member *next, struct move_plan *ret_plan, struct error *error) {
    const Topology *topology = view->topology;
    const char *site = site_name(next->site);
    Durability durability = topology->settings.durability;
    char rule[RULE_TEXT_MAX];
    struct census census;
    count_site(view, next, &census);
    if (durability == DURABILITY_STRICT && census.rule.needed == 0)
        return error_set_hint(error, "Start its members; \"ttorch status\" shows their state.",
                              "durability is strict, and no other standby at the site %s streams", site);
    rule_text(topology, &census.rule, rule, sizeof rule);
    STR_SET(ret_plan->text,
            "Commits will wait for %.600s, and the votes move to %s. The site %s then follows asynchronously.\n",
            census.rule.needed > 0 ? rule : "no standby", site, site_name(topology->site));
    ret_plan->warnings[0] = '\0';
    if (census.answering < VOTERS_FOR_FAILOVER)
        STR_ADD(ret_plan->warnings,
                "Warning: the site %s has %u running member%s, and an automatic failover needs %d. To add one: "
                "ttorch member add NAME --site %s\n",
                site, census.answering, plural(census.answering), VOTERS_FOR_FAILOVER, site);
    if (durability == DURABILITY_QUORUM && census.rule.needed == 0)
        STR_ADD(ret_plan->warnings,
                "Warning: no other standby at %s streams, so the latest commits will be only on %s.\n", site,
                next->name);
    return OK;
}
