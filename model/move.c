#include "model/move.h"

#include "base/str.h"
#include "model/successor.h"

#define SITES_TEXT_MAX 100

const Member *move_target(const Topology *topology) {
    const Intent *intent = &topology->intent;
    if (intent->kind != INTENT_SWITCHOVER || intent->epoch != topology->epoch || intent->site[0] == '\0')
        return NULL;
    return topology_member(topology, intent->to);
}

/* A second rule of this epoch means that an operator has overridden the first one. */
bool move_is_undecided(const Topology *topology) {
    const Rule *rule = rule_newest(topology);
    const Member *primary = topology_member(topology, topology->primary.member);
    return !topology->open && topology->rules_count > 1 && rule->epoch == topology->epoch && rule->waits &&
           rule[-1].epoch < topology->epoch && primary != NULL && member_is_remote(topology, primary);
}

static unsigned count_data_members(const Topology *topology, const char *site) {
    unsigned count = 0;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        count += member_is_at(member, site) && member_is_full(member) && !member->witness && !member->leaves &&
                 topology_maintained(topology, member->id) == NULL;
    return count;
}

static bool has_successor(const Topology *topology, const char *site) {
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (member_is_at(member, site) && member_may_succeed(member))
            return true;
    return false;
}

status move_check(const Topology *topology, const char *site, const Member *to, struct error *error) {
    char text[SITES_TEXT_MAX];
    if (*site != '\0' && !site_exists(topology, site))
        return error_set(error, "no member is at the site \"%.32s\"; the cluster has: %s", site,
                         sites_text(topology, text, sizeof text));
    if (*site != '\0' && to != NULL && !member_is_at(to, site))
        return error_set(error, "%s is at the site %s, not at %s", to->name, site_name(to->site), site);
    if (to == NULL && strcmp(site, site_name(topology->site)) == 0)
        return error_set(error, "the primary is already at the site %s; to switch over there, omit --site", site);
    if (to == NULL && *site != '\0' && !has_successor(topology, site))
        return error_set(error, "no member at the site %s may become primary; see \"ttorch member list\"", site);
    const char *next = to != NULL ? site_name(to->site) : site;
    bool moves = *next != '\0' && strcmp(next, site_name(topology->site)) != 0;
    if (moves && topology->settings.durability == DURABILITY_STRICT && count_data_members(topology, next) < 2)
        return error_set(error,
                         "durability is strict, and the site %s has no standby to confirm commits; first run \"ttorch "
                         "member add NAME --site %s\"",
                         next, next);
    return OK;
}

void move_name_site(const Topology *topology, const Member *to, char ret_site[static SITE_MAX_LENGTH + 1]) {
    str_print(ret_site, SITE_MAX_LENGTH + 1, "%s",
              to != NULL && member_is_remote(topology, to) ? site_name(to->site) : "");
}

bool rules_name_site_of(const Topology *topology, const Member *member) {
    for (const Rule *rule = topology->rules; rule < topology->rules + topology->rules_count; rule++)
        for (unsigned i = 0; i <= rule->standbys_count; i++) {
            const Member *named = topology_member(topology, (i == 0 ? rule->primary : rule->standbys[i - 1]).member);
            if (named != NULL && members_share_site(named, member))
                return true;
        }
    return false;
}
