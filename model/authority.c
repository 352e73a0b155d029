#include "model/authority.h"

#include "base/str.h"
#include "model/applying.h"

const char *authority_list_roots(const Authority *authority, char ret_roots[static AUTHORITY_ROOTS_MAX]) {
    const char *other = authority->next[0] != '\0' ? authority->next : authority->former;
    return str_print(ret_roots, AUTHORITY_ROOTS_MAX, "%s%s%s", authority->root, other[0] != '\0' ? " " : "", other);
}

bool authority_is_kept_by(const Member *member) { return member != NULL && member_is_full(member) && !member->witness; }

bool authority_repository_is_shared(const Topology *topology) {
    for (unsigned i = 0; i < topology->members_count; i++)
        if (topology->members[i].observer)
            return true;
    return false;
}

enum applied apply_change_authority(Topology *topology, const struct applying *applying, struct error *why) {
    Authority *authority = &applying->history->authority;
    if (applying->command->body.change_authority.number != authority->number)
        return void_because(why, "the CA has changed since");
    *authority = applying->command->body.change_authority;
    authority->number = applying->index;
    remember(applying, HISTORY_NOTE, topology->epoch, 0);
    return APPLIED;
}
