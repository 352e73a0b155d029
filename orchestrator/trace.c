#include "orchestrator/trace.h"

#include <stdio.h>

#include "model/pause.h"
#include "orchestrator/candidate.h"

void trace_step(struct core *core) {
    struct trace *trace = &core->coordinator.trace;
    const Topology *topology = &core->topology;
    if (pause_keeps_epoch(&topology->pause)) /* an operator may end this epoch without a suspicion */
        *trace = (struct trace){0};
    if (topology->open)
        return;
    for (unsigned i = 0; topology->sealed && i < topology->members_count; i++) {
        nsec *answered = &trace->answered[member_place(topology->members[i].id)];
        if (*answered == 0 && candidate_reports(core, topology->members[i].id))
            *answered = core->now;
    }
    bool writes = topology->epoch != 0 && !topology->sealed &&
                  core_observation(core, topology->primary.member)->running_epoch == topology->epoch;
    if (writes && trace->writes == 0)
        trace->writes = core->now;
}

/* A failover begins when an open epoch is suspected, and goes on through all later epochs that do not open. */
void trace_suspected(struct core *core) {
    struct trace *trace = &core->coordinator.trace;
    if (trace->epoch == core->topology.epoch)
        return;
    nsec first = core->topology.open ? core->now : trace->suspected;
    *trace = (struct trace){.epoch = core->topology.epoch, .suspected = first};
}

static int add(char *buffer, size_t size, int length, const char *what, nsec from, nsec at) {
    if (at < from || (size_t)length >= size)
        return length; /* before this coordinator led, or not at all */
    return length + snprintf(buffer + length, size - (size_t)length, "%s +%llu ms, ", what,
                             (unsigned long long)msec_between(from, at));
}

void trace_text(const struct core *core, char *buffer, size_t size) {
    const struct trace *trace = &core->coordinator.trace;
    nsec from = trace->suspected;
    int length = 0;
    buffer[0] = '\0';
    if (from == 0)
        return;
    length = add(buffer, size, length, "sealed", from, core->coordinator.sealed_at);
    for (unsigned i = 0; i < core->topology.members_count; i++) {
        const Member *member = &core->topology.members[i];
        length = add(buffer, size, length, member->name, from, trace->answered[member_place(member->id)]);
    }
    length = add(buffer, size, length, "assigned", from, core->coordinator.assigned_at);
    length = add(buffer, size, length, "writes", from, trace->writes);
    length = add(buffer, size, length, "acknowledged", from, core->now);
    if (length >= 2 && (size_t)length < size)
        buffer[length - 2] = '\0';
}
