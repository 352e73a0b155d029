#include "model/sites/placement.h"

#include "base/str.h"
#include "model/successor.h"

#define VOTERS_FOR_FAILOVER 3
#define SITES_TEXT_MAX      80

static void set_site(char site[static SITE_MAX_LENGTH + 1], const char *name) {
    memset(site, 0, SITE_MAX_LENGTH + 1); /* states are compared as bytes */
    str_print(site, SITE_MAX_LENGTH + 1, "%s", name);
}

/* ---- a new member ---- */

status placement_choose(const Topology *topology, AddMember *add, struct error *error) {
    const Member *invited = topology_member_named(topology, add->name);
    char text[SITES_TEXT_MAX];
    if (strcmp(add->site, SITE_UNNAMED) == 0) {
        set_site(add->site, "");
        return OK;
    }
    if (add->site[0] != '\0')
        return topology_check_upgraded(topology, "sites", error);
    if (invited != NULL)
        set_site(add->site, invited->site);
    else if (topology->members_count > 0 && !topology_has_sites(topology))
        set_site(add->site, topology->members[0].site);
    else if (topology->members_count > 0 && !site_exists(topology, SITE_UNNAMED))
        return error_set(error, "the cluster has several sites (%s); add --site with that of %s",
                         sites_text(topology, text, sizeof text), add->name);
    return OK;
}

/* ---- a new name for a site ---- */

static status rename_site(Topology *topology, const Member *member, const char *name, struct error *error) {
    char former[SITE_MAX_LENGTH + 1];
    set_site(former, site_name(member->site));
    if (site_exists(topology, name))
        return error_set(error, "the site %s already exists; choose another name, or omit --whole-site to move only %s",
                         name, member->name);
    if (!member_is_remote(topology, member))
        set_site(topology->site, site_of_name(name));
    for (Member *other = topology->members; other < topology->members + topology->members_count; other++)
        if (member_is_at(other, former))
            set_site(other->site, site_of_name(name));
    for (Job *job = topology->jobs; job < topology->jobs + topology->jobs_count; job++)
        if (strcmp(job->site, former) == 0)
            set_site(job->site, name);
    return OK;
}

/* ---- another site for one member ---- */

static bool site_keeps_successor(const Topology *topology, const Member *leaving) {
    for (const Member *other = topology->members; other < topology->members + topology->members_count; other++)
        if (other != leaving && other->id != topology->primary.member && member_is_local_successor(topology, other))
            return true;
    return false;
}

/* A label must not end the automatic failover. The removal of a member can, because it asks first. */
static status check_departure(const Topology *topology, const Member *member, const char *name, struct error *error) {
    const char *own = site_name(member->site);
    if (topology->epoch == 0 || member_is_remote(topology, member) || !member_is_full(member) || member->leaves)
        return OK;
    if (member->id == topology->primary.member)
        return error_set(error,
                         "%s is the primary, so it cannot change its site; to give all members at its site the name "
                         "%s, add --whole-site",
                         member->name, name);
    bool keeps_voters = site_count_full_members(topology, own) > VOTERS_FOR_FAILOVER;
    if (keeps_voters && (!member_may_succeed(member) || site_keeps_successor(topology, member)))
        return OK;
    return error_set(error, "without %s, the site %s %s; first run \"ttorch member add NAME --site %s\"", member->name,
                     own, keeps_voters ? "has no standby that can take over" : "has too few voters for a failover",
                     own);
}

status placement_change(Topology *topology, Member *member, const SetMember *set, struct error *error) {
    if (set->site[0] == '\0' || member_is_at(member, set->site))
        return OK;
    if (topology->epoch != 0 && (!topology->open || topology->intent.kind != INTENT_NONE))
        return error_set(error, "sites cannot change during a change of primary; run \"ttorch status --wait\" first");
    if (set->whole_site)
        return rename_site(topology, member, set->site, error);
    if (topology->pause.number != 0)
        return error_set(error, "votes do not change while the cluster is paused; run \"ttorch resume\" first");
    if (check_departure(topology, member, set->site, error) != OK)
        return FAILED;
    set_site(member->site, site_of_name(set->site));
    return OK;
}
