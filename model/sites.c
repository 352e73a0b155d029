#include "model/sites.h"

#include "base/names.h"
#include "base/str.h"
#include "model/upgrade/upgrade.h"

_Static_assert(sizeof((Member *)0)->site == SITE_MAX_LENGTH + 1, "as in ttorch.options");

#define OUTDATED_NAMED_MAX 3 /* the message must fit into an answer of the API */

bool members_share_site(const Member *a, const Member *b) { return strcmp(a->site, b->site) == 0; }

bool topology_has_sites(const Topology *topology) {
    for (unsigned i = 1; i < topology->members_count; i++)
        if (!members_share_site(&topology->members[0], &topology->members[i]))
            return true;
    return false;
}

bool member_is_remote(const Topology *topology, const Member *member) {
    return topology->epoch != 0 && strcmp(member->site, topology->site) != 0;
}

/* ---- names ---- */

const char *site_name(const char *site) { return *site != '\0' ? site : SITE_UNNAMED; }

const char *site_of_name(const char *name) { return strcmp(name, SITE_UNNAMED) != 0 ? name : ""; }

bool member_is_at(const Member *member, const char *name) { return strcmp(site_name(member->site), name) == 0; }

static const Member *find_first_at(const Topology *topology, const char *name) {
    for (unsigned i = 0; i < topology->members_count; i++)
        if (member_is_at(&topology->members[i], name))
            return &topology->members[i];
    return NULL;
}

bool site_exists(const Topology *topology, const char *name) { return find_first_at(topology, name) != NULL; }

unsigned site_count_full_members(const Topology *topology, const char *name) {
    unsigned count = 0;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        count += member_is_at(member, name) && member_is_full(member) && !member->leaves;
    return count;
}

unsigned site_count_local_data(const Topology *topology) {
    unsigned count = 0;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        count += member_is_full(member) && !member->witness && !member_is_remote(topology, member);
    return count;
}

const char *sites_text(const Topology *topology, char *buffer, size_t size) {
    *buffer = '\0';
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (find_first_at(topology, site_name(member->site)) == member)
            str_append(buffer, size, "%s%s", *buffer != '\0' ? ", " : "", site_name(member->site));
    return buffer;
}

status site_check_name(const char *name, struct error *error) {
    if (*name == '\0' || (name_is_valid(name) && strlen(name) <= SITE_MAX_LENGTH))
        return OK;
    return error_set(error,
                     "\"%.32s\" is not the name of a site, which has lower-case letters, digits and \"-\", at most %d, "
                     "beginning with a letter",
                     name, SITE_MAX_LENGTH);
}

/* ---- older releases ---- */

status topology_check_upgraded(const Topology *topology, const char *feature, struct error *error) {
    char names[OUTDATED_NAMED_MAX * (NAME_MAX_LENGTH + 2) + 16] = "";
    unsigned count = 0;
    if (topology->protocol >= PROTOCOL_OF_GRANTS)
        return OK;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (member->raft_id != 0 && member->protocol < PROTOCOL_OF_GRANTS && ++count <= OUTDATED_NAMED_MAX)
            STR_ADD(names, "%s%s", count > 1 ? ", " : "", member->name);
    if (count > OUTDATED_NAMED_MAX)
        STR_ADD(names, " and %u more", count - OUTDATED_NAMED_MAX);
    if (count == 0)
        return error_set(error, "%s need protocol %d, which begins when the cluster has a primary and is not paused",
                         feature, PROTOCOL_OF_GRANTS);
    return error_set(error, "%s need a newer ttorch than 0.3 on every member; first upgrade or start %s", feature,
                     names);
}

bool upgrade_may_keep(const Topology *topology, const Member *member) {
    return upgrade_includes(member) && member_is_full(member) && !member->leaves && !member_is_remote(topology, member);
}

bool upgrade_keeper_is_remote(const Topology *topology, const Upgrade *upgrade) {
    const Member *keeper = topology_member(topology, upgrade->keeper.member);
    return keeper != NULL && member_is_remote(topology, keeper);
}

const char *upgrade_keeper_fault(const Topology *topology, const Upgrade *upgrade) {
    if (topology_member(topology, upgrade->keeper.member) == NULL)
        return "the member that had the data of the old version was removed";
    if (upgrade_keeper_is_remote(topology, upgrade))
        return "the old data is at another site; first switch over to the member that \"ttorch upgrade status\" names";
    if (topology_maintained(topology, upgrade->keeper.member) != NULL)
        return "the member with the old data is in maintenance; first end that with \"ttorch maintenance NAME --end\"";
    return NULL;
}
