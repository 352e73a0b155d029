/* A cluster follows a PostgreSQL on other hosts, and an operator asks for the switchover at good and bad moments.
 * I39: the first primary has all WAL of the source, which has stopped. If the operator says that the source is off, it
 * has all WAL of every copy, and the source does not answer. */
#include <string.h>

#include "orchestrator/follow/follower.h"
#include "tests/sim/episodes/episodes.h"

#define STEP       msec(50)
#define LOOK_EVERY 10 /* steps */
#define ALL_HOSTS  (~0u)

static struct modelled_source {
    bool runs, is_unreachable, admits_nobody;
    unsigned starved; /* bits of the hosts that get no WAL */
    unsigned length;
    struct wal_record wal[WORLD_WAL]; /* behind the first one, a record that is no commit is a shutdown's */
} source;

static void write_record(struct world *world, uint32_t commit_bit) {
    source.wal[source.length++] = (struct wal_record){3, ++world->next_content | commit_bit};
}

void source_create(struct world *world, Source *ret_source) {
    source = (struct modelled_source){.runs = true};
    write_record(world, 0);
    write_record(world, COMMIT_BIT);
    *ret_source = (Source){.conninfo = "host='db1'",
                           .hosts = "db1:5432",
                           .slot_prefix = "move_",
                           .system_identifier = source.wal[0].content};
}

static SourceState find_state(void) {
    if (source.is_unreachable)
        return SOURCE_UNREACHABLE;
    return !source.runs ? SOURCE_STOPPED : source.admits_nobody ? SOURCE_RUNS : SOURCE_WRITES;
}

static bool sends_to(unsigned host) { return find_state() == SOURCE_WRITES && (source.starved >> host & 1) == 0; }

bool source_carries_out(struct world *world, unsigned host, struct operation_result *result) {
    struct modelled_member *self = &world->members[host];
    enum operation_kind kind = self->operation.kind;
    if (self->operation.upstream.conninfo[0] == '\0' || (kind != OP_CLONE && kind != OP_FOLLOW))
        return false;
    if (kind == OP_FOLLOW && postgres_serves(&self->postgres)) {
        memcpy(self->postgres.name_text, self->operation.application_name, sizeof self->postgres.name_text);
    } else if (kind == OP_CLONE && sends_to(host)) {
        memcpy(self->clone.wal, source.wal, sizeof source.wal);
        self->clone.length = source.length;
    } else {
        result->outcome = OUTCOME_FAILED;
    }
    return true;
}

/* A standby streams from the source if its receiver has a name, and no member as its upstream. */
static void stream(struct world *world) {
    for (unsigned host = 0; host < world->members_count; host++) {
        struct modelled_postgres *postgres = &world->members[host].postgres;
        if (postgres_serves(postgres) && postgres->source < 0 && postgres->name_text[0] != '\0' && sends_to(host))
            postgres_take_wal(postgres, source.wal, source.length, postgres->custody.timeline);
    }
}

static void look(struct world *world, unsigned host) {
    const struct modelled_member *self = &world->members[host];
    unsigned length = self->postgres.length;
    if (!daemon_runs(world, host) || !follower_may_look(&self->core))
        return;
    SourceReport report = {.number = self->core.history.source.number,
                           .state = find_state(),
                           .was_shut_out = find_state() == SOURCE_RUNS,
                           .ends_cleanly = length > 1 && (self->postgres.wal[length - 1].content & COMMIT_BIT) == 0};
    if (report.state == SOURCE_WRITES)
        report.newest = (Position){source.wal[0].timeline, LSN_OF(source.length)};
    give(world, host, &(struct event){.kind = EVENT_LOOKED, .looked = {report, local_time(world, host)}});
}

static void pass_time(struct world *world, unsigned ms) {
    for (unsigned step = 0; step < msec(ms) / STEP && world->topology.follows; step++) {
        if (source.runs && step % 4 == 0 && source.length < WORLD_WAL / 2)
            write_record(world, COMMIT_BIT);
        stream(world);
        if (step % LOOK_EVERY < world->members_count)
            look(world, step % LOOK_EVERY);
        world_advance(world, STEP);
    }
}

void source_check_assignment(struct world *world, const Assign *assign) {
    unsigned chosen = episode_primary(world), length = world->members[chosen].postgres.length;
    if (source.runs && !(assign->loss_unknown && source.is_unreachable))
        violated(world, "I39: m%u takes over, and the source still runs", chosen + 1);
    if (length < source.length && !assign->loss_unknown)
        violated(world, "I39: m%u takes over, and lacks WAL of the source", chosen + 1);
    for (unsigned host = 0; host < world->members_count - world->plan.observers; host++)
        if (world->members[host].postgres.length > length)
            violated(world, "I39: m%u takes over, and lacks WAL that m%u has", chosen + 1, host + 1);
    for (unsigned i = 0; i < length; i++)
        world->acknowledged[source.wal[i].content & ~COMMIT_BIT] = PROMISED;
}

static void shut_down(struct world *world) {
    write_record(world, 0);
    stream(world);
    source.runs = false;
}

/* Returns whether only the memory of the daemons shows what has happened: see docs/SIMULATOR.md, "Known limits". */
static bool end_somehow(struct world *world) {
    enum {
        STOPS,
        RUNS_ON,
        CRASHES,
        RETURNS_UNREACHABLE,
        RETURNS_CLOSED,
        RETURNS_UNFOLLOWED,
        ENDS
    } end = (unsigned)draw(world, ENDS);
    source.starved = chance(world, 500) ? 1u << draw(world, world->members_count) : 0;
    pass_time(world, 500);
    if (end == RUNS_ON)
        return false;
    if (end == CRASHES)
        write_record(world, COMMIT_BIT);
    else
        shut_down(world);
    source.runs = end >= RETURNS_UNREACHABLE;
    source.is_unreachable = end == RETURNS_UNREACHABLE;
    source.admits_nobody = end == RETURNS_CLOSED;
    source.starved = ALL_HOSTS;
    pass_time(world, 1000);
    source.runs = source.is_unreachable;
    return end >= RETURNS_CLOSED;
}

static void ask(struct world *world, SourceStep step, const char *to, bool is_off) {
    struct event event = {.request = {.kind = REQUEST_KIND_FOLLOW, .follow = {.step = step, .is_off = is_off}}};
    strcpy(event.request.to, to);
    episode_ask(world, &event);
}

void source_play(struct world *world) {
    episode_disturb(world);
    pass_time(world, 12000);
    bool needs_memory = end_somehow(world);
    const char *to = chance(world, 300) ? world->members[draw(world, 2)].config.name : "";
    ask(world, SOURCE_LEFT, to, chance(world, 400));
    for (uint64_t faults = needs_memory ? 0 : draw(world, 4); faults > 0; faults--) {
        episode_disturb(world);
        pass_time(world, (unsigned)draw(world, 500));
    }
    pass_time(world, 8000);
    for (unsigned tries = 0; tries < 3 && world->topology.follows; tries++) { /* as the manual says */
        ask(world, SOURCE_FOLLOWED, "", false);
        pass_time(world, 500);
        source.runs = true;
        source.is_unreachable = source.admits_nobody = false;
        source.starved = 0;
        pass_time(world, 2000);
        shut_down(world);
        ask(world, SOURCE_LEFT, "", false);
        pass_time(world, 5000);
    }
    episode_disturb(world);
    (void)episode_heal(world);
}
