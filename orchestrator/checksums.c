#include "orchestrator/checksums.h"

#include <stdio.h>

static Checksums checksums_of(const struct core *core, uint32_t member) {
    if (member == core->self)
        return core->facts.checksums;
    return core_has_heard(core, member, HEARD_AGE_SELDOM) ? core_observation(core, member)->checksums
                                                          : CHECKSUMS_UNKNOWN;
}

bool checksums_differ(const struct core *core, uint32_t member) {
    if (core->topology.primary.member == 0)
        return false;
    Checksums own = checksums_of(core, member), primary = checksums_of(core, core->topology.primary.member);
    return own != CHECKSUMS_UNKNOWN && primary != CHECKSUMS_UNKNOWN && own != primary;
}

void checksums_problems(const struct core *core, struct problems *problems) {
    char remedy[2 * NAME_MAX_LENGTH + 32];
    if (!checksums_differ(core, core->self))
        return;
    snprintf(remedy, sizeof remedy, "ttorch reclone %s --from %s", core->config.name,
             core_member_name(core, core->topology.primary.member));
    problem_add(problems, "checksums_differ", PROBLEM_WARNING, remedy,
                "data_checksums is %s here, but not on the primary: run pg_checksums on all members, or clone this one",
                core->facts.checksums == CHECKSUMS_ON ? "on" : "off");
}
