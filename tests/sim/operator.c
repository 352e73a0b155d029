/* What operators do with a running cluster: they restart, maintain and clone members, pause, and change settings. */
#include <string.h>

#include "tests/sim/world.h"

#define TIDIES_EVERY msec(500)
#define PAUSE_S      20

static void ask(struct world *world, struct event *event) {
    unsigned member = (unsigned)draw(world, world->members_count);
    event->kind = EVENT_REQUEST;
    if (daemon_runs(world, member))
        give(world, member, event);
}

void operator_asks_for_job(struct world *world, unsigned member) {
    static const JobKind kinds[] = {JOB_RESTART,    JOB_RESTART,     JOB_RESTART,
                                    JOB_SWITCHOVER, JOB_MAINTENANCE, JOB_RECLONE};
    struct event event = {.request = {.kind = REQUEST_KIND_JOB}};
    Job *job = &event.request.job;
    job->kind = kinds[draw(world, 6)];
    job->at_ms = draw(world, 4) == 0; /* a time that has come */
    if (job->kind == JOB_MAINTENANCE || job->kind == JOB_RECLONE || draw(world, 2) == 0)
        strcpy(event.request.to, world->members[member].config.name);
    ask(world, &event);
}

void operator_reclones(struct world *world, unsigned member) {
    struct event event = {.request = {.kind = REQUEST_KIND_JOB, .job = {.kind = JOB_RECLONE}}};
    strcpy(event.request.to, world->members[member].config.name);
    ask(world, &event);
}

void operator_pauses(struct world *world) {
    struct event event = {.request = {.kind = REQUEST_KIND_JOB}};
    event.request.job = (Job){.kind = JOB_PAUSE, .duration_s = 1 + (uint32_t)draw(world, PAUSE_S)};
    ask(world, &event);
    pause_is_asked_for(world);
}

/* What is not asked of a member: a priority, a change of the document that may come too late, and fewer connections. */
static void set_more(struct world *world) {
    const Topology *topology = &world->topology;
    Command command = {.which_body = Command_change_document_tag};
    if (topology->members_count == 0 || topology->protocol < 2)
        return;
    const Member *member = &topology->members[draw(world, topology->members_count)];
    command.body.change_document = (ChangeDocument){
        .draft = 1, .step = DOCUMENT_RECORD, .was = draw(world, 2) == 0 ? topology->document_index : topology->index};
    (void)log_commit(world, &command);
    command = (Command){.which_body = Command_set_member_tag};
    command.body.set_member = (SetMember){.member = member->id, .priority = 50 * (1 + (uint32_t)draw(world, 3))};
    if (member->priority > 0) /* somebody must be able to take over */
        (void)log_commit(world, &command);
    for (unsigned i = 0; i < world->members_count && draw(world, 2) == 0; i++)
        world->members[i].postgres.lowers = true;
}

/* `async` stays what it is: it promises something else. */
void operator_sets(struct world *world) {
    struct event event = {.request = {.kind = REQUEST_KIND_SETTINGS}};
    set_more(world);
    event.request.has_max_loss = event.request.has_durability = world->plan.durability != DURABILITY_ASYNC;
    event.request.settings.max_loss_bytes = draw(world, 1000000);
    event.request.settings.durability = draw(world, 2) == 0 ? DURABILITY_STRICT : DURABILITY_QUORUM;
    event.request.settings.lease_ms = 1000 + 500 * (uint32_t)draw(world, 5);
    event.request.has_failover = world->plan.quick;
    if (world->plan.quick && draw(world, 3) != 0)
        event.request.settings.failover = FAILOVER_QUICK;
    ask(world, &event);
}

void operator_resumes(struct world *world) {
    const Pause *pause = &world->topology.pause;
    Command command = {.which_body = Command_change_pause_tag};
    command.body.change_pause = (ChangePause){.step = PAUSE_ENDS, .number = pause->number};
    if (pause->number != 0 && !pause->ends && (!world->pause.runs_out || world->quiet))
        (void)log_commit(world, &command);
}

/* Somebody looks at the status, and ends what he has begun. */
void operator_tidies(struct world *world) {
    const Topology *topology = &world->topology;
    Command command = {.which_body = Command_maintain_tag};
    operator_resumes(world);
    for (unsigned i = 0; i < world->members_count; i++)
        directory_move_foreign(world, i);
    if (topology->maintained_count > 0) {
        command.body.maintain.member = topology->maintained[0].member;
        (void)log_commit(world, &command);
    }
    occasion_add(world, (struct occasion){.at = world->now + TIDIES_EVERY, .kind = OCCASION_TIDIES});
}
