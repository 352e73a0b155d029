/* PostgreSQL, its guard, and pgctl. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "tests/sim/access.h"
#include "tests/sim/delays.h"
#include "tests/sim/episodes/episodes.h"
#include "tests/sim/sites.h"
#include "tests/sim/slow_steps.h"
#include "tests/sim/upgrades/upgrades.h"
#include "tests/sim/world.h"

#define FACTS_EVERY     msec(200)
#define PROBE_EVERY     msec(1000)
#define ANSWER          msec(1000) /* a server that takes longer to answer is hung */
#define STUBBORN        msec(1000) /* a WAL sender that has not reloaded by then is ended */
#define RECEIVER_RETRY  msec(300)
#define RESUMED_BY_HAND msec(30000) /* an operator resumes the replay of a standby that may not restart by itself */
#define RECEIVER_DEAF   msec(2000)
#define FLUSH_BUSY      msec(7000) /* behind a checkpoint on a busy disk, at most */
#define ENLARGED_AFTER  msec(1000) /* the last fault: then an operator enlarges disks that are too small for a clone */
#define GUARD_DELAY     msec(40)   /* wake-up and kill, at most */

Position position_of(const struct modelled_postgres *postgres) {
    uint32_t timeline = postgres->length > 0 ? postgres->wal[postgres->length - 1].timeline : 1;
    return (Position){.timeline = timeline, .lsn = LSN_OF(postgres->length)};
}

uint64_t system_of(const struct modelled_postgres *postgres) {
    return postgres->data == DATA_COMPLETE && postgres->length > 0 ? postgres->wal[0].content : 0;
}

static Position replayed_position(const struct modelled_postgres *postgres) {
    unsigned length = postgres->length > postgres->unreplayed ? postgres->length - postgres->unreplayed : 0;
    return (Position){.timeline = length > 0 ? postgres->wal[length - 1].timeline : 1, .lsn = LSN_OF(length)};
}

bool postgres_serves(const struct modelled_postgres *postgres) {
    return (postgres->server == SERVER_PRIMARY || postgres->server == SERVER_STANDBY) && postgres->frozen == 0;
}

static struct modelled_postgres *postgres_of(struct world *world, unsigned member) {
    return &world->members[member].postgres;
}

void facts_changed(struct world *world, unsigned member) {
    if (world->members[member].up)
        timer_at_latest(world, member, TIMER_FACTS, world->now + 500000 + draw_time(world, msec(8)));
}

/* ---- settings ---- */

static const struct setting *setting(const struct modelled_postgres *postgres, uint32_t version) {
    return &postgres->settings[version % SETTINGS_KEPT];
}

static bool names_listed(const struct setting *listed, struct receiver_name name) {
    if (name.member == 0)
        return false; /* "ttorch_rewind" is not "ttorch_nobody", although neither names a member */
    for (unsigned i = 0; i < listed->names_count; i++)
        if (listed->names[i].member == name.member && listed->names[i].data_id == name.data_id &&
            (listed->names[i].epoch == name.epoch || planted(NAMES)))
            return true;
    return false;
}

static struct receiver_name parse_name(const char *text) {
    char member[NAME_MAX_LENGTH + 1];
    struct receiver_name name = {0};
    if (application_name_parse(text, member, &name.data_id, &name.epoch))
        name.member = (uint32_t)atoi(member + 1);
    return name;
}

static nsec reload_delay(struct world *world, unsigned member) {
    return world->members[member].slow_reload > 0 ? draw(world, msec(3000)) : draw_time(world, msec(20));
}

/* Signals everybody to take the newest setting; each does so at its own time. */
static void setting_load(struct world *world, unsigned member, struct setting new) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->settings[++postgres->setting_newest % SETTINGS_KEPT] = new;
    for (unsigned i = 0; i < world->members_count; i++)
        if (postgres->senders[i].live)
            occasion_add(world, (struct occasion){.at = world->now + reload_delay(world, member),
                                                  .kind = OCCASION_RELOAD,
                                                  .from = (uint8_t)member,
                                                  .to = (uint8_t)i,
                                                  .a = postgres->senders[i].session,
                                                  .b = postgres->setting_newest});
    if (postgres->commits_wait != (new.needed > 0))
        timer_at_latest(world, member, TIMER_CHECKPOINTER, world->now + reload_delay(world, member));
}

/* Ours is written, but somebody else's setting still wins over it. */
static void setting_write(struct world *world, unsigned member, const struct rule_setting *rule) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct setting new = {.needed = 1}; /* a name that nobody has */
    if (rule != NULL) {
        new.needed = rule->needed;
        new.names_count = rule->needed > 0 ? rule->names_count : 0;
        for (unsigned i = 0; i < new.names_count; i++)
            new.names[i] = parse_name(rule->names[i]);
    }
    postgres->ours = new;
    if (!postgres->overridden)
        setting_load(world, member, new);
}

void postgres_override(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!postgres_serves(postgres) || postgres->server != SERVER_PRIMARY || postgres->ours.needed == 0)
        return;
    postgres->overridden = postgres->may_be_alone = true;
    setting_load(world, member, (struct setting){.foreign = true});
    if (chance(world, 500))
        facts_changed(world, member);
}

/* pgctl finds somebody else's setting, and puts ours in force again. */
static void look_for_override(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!postgres->overridden || !postgres_serves(postgres))
        return;
    postgres->overridden = false;
    postgres->overridden_at = local_time(world, member);
    setting_load(world, member, postgres->ours);
}

/* ---- acknowledging ---- */

static void acknowledge(struct world *world, unsigned member, unsigned length) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (length > postgres->flushed)
        length = postgres->flushed;
    for (; postgres->acknowledged < length; postgres->acknowledged++) {
        uint32_t content = postgres->wal[postgres->acknowledged].content;
        if (postgres->acknowledged >= postgres->waiting_from && (content & COMMIT_BIT) != 0)
            check_acknowledged(world, member, content, postgres->exposed);
    }
}

/* This commit waits for no standby. */
static void durable_write_ends(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->durable_at == 0 || postgres->flushed < postgres->durable_at)
        return;
    postgres->durable_at = 0;
    postgres->durable_since = 0;
    postgres->durable_seen = true;
    postgres->durable_lsn = LSN_OF(postgres->length);
    world->timers[member][TIMER_DURABLE] = world->now + PROBE_EVERY;
    facts_changed(world, member);
}

/* How much this WAL sender, by the setting that it uses, takes to be flushed by enough standbys. */
static void release(struct world *world, unsigned member, const struct sender *sender) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    const struct setting *used = setting(postgres, sender->uses);
    if (postgres->server != SERVER_PRIMARY || used->needed == 0 || !names_listed(used, sender->name))
        return;
    unsigned best = 0;
    for (unsigned i = 0; i < world->members_count; i++) {
        const struct sender *one = &postgres->senders[i];
        unsigned at_least = 0;
        if (!one->live || !names_listed(used, one->name))
            continue;
        for (unsigned j = 0; j < world->members_count; j++)
            at_least += postgres->senders[j].live && names_listed(used, postgres->senders[j].name) &&
                        postgres->senders[j].flushed >= one->flushed;
        if (at_least >= used->needed && one->flushed > best)
            best = one->flushed;
    }
    if (best > postgres->acknowledged)
        acknowledge(world, member, best);
}

static void reply(struct world *world, unsigned member) {
    const struct modelled_postgres *postgres = postgres_of(world, member);
    nsec delay = link_delay(world, member, (unsigned)postgres->source) + 50000 + draw(world, msec(1));
    if (world->slow_network > 0 && chance(world, 200))
        delay += draw(world, msec(300));
    occasion_add(world, (struct occasion){.at = world->now + delay,
                                          .kind = OCCASION_ACKNOWLEDGE,
                                          .from = (uint8_t)member,
                                          .to = (uint8_t)postgres->source,
                                          .a = postgres->session,
                                          .b = planted(UNFLUSHED) ? postgres->length : postgres->flushed});
}

/* More is flushed: that may be sent on, acknowledged, and told to the upstream. */
static void flushed(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->flushed = postgres->length;
    if (postgres->streaming && postgres->flushed >= world->members[member].shrunk.length)
        world->members[member].shrunk.data_id = 0; /* it has everything again that it had before it was restored */
    if (postgres->server == SERVER_PRIMARY)
        durable_write_ends(world, member);
    if (postgres->server == SERVER_PRIMARY && !postgres->commits_wait)
        acknowledge(world, member, postgres->flushed);
    for (unsigned i = 0; i < world->members_count; i++)
        if (postgres->senders[i].live)
            timer_at_latest(world, i, TIMER_RECEIVER,
                            world->now + link_delay(world, member, i) + 50000 + draw(world, 500000));
    if (postgres->attached && postgres->streaming)
        reply(world, member);
}

/* Most is flushed at once, some a little later. */
static void flush_soon(struct world *world, unsigned member) {
    if (postgres_of(world, member)->disk_busy > 0)
        timer_at_latest(world, member, TIMER_FLUSH, world->now + draw(world, FLUSH_BUSY));
    else if (postgres_of(world, member)->disk_hangs == 0 && !chance(world, 150))
        flushed(world, member);
    else
        timer_at_latest(world, member, TIMER_FLUSH, world->now + draw_time(world, msec(10)));
}

void postgres_flush(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server == SERVER_DOWN || postgres->disk_hangs > 0)
        return; /* that happens when the disk answers */
    if (postgres->frozen > 0)
        world->timers[member][TIMER_FLUSH] = world->now + msec(10);
    else
        flushed(world, member);
}

void postgres_lacks(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server != SERVER_STANDBY || !postgres->attached || !postgres->streaming || postgres->lacks)
        return;
    postgres->lacks = true;
    world->timers[member][TIMER_REPLAY] = world->now + RESUMED_BY_HAND;
    facts_changed(world, member);
}

void postgres_replay(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->lacks) {
        tell(world, (int)member, "somebody resumes the replay, and PostgreSQL ends, as it lacks a parameter");
        postgres_stop(world, member);
        return;
    }
    if (postgres->replay.order.delay_s != 0)
        delays_replay(world, member);
    if (postgres->unreplayed == 0 || postgres->replay.order.delay_s != 0)
        return;
    postgres->unreplayed -= world->members[member].slow_replay == 0 ? postgres->unreplayed : postgres->frozen == 0;
    if (postgres->unreplayed > 0)
        world->timers[member][TIMER_REPLAY] = world->now + draw_time(world, msec(200));
    else
        facts_changed(world, member);
}

static void append(struct world *world, unsigned member, uint32_t timeline, bool commit) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    require(postgres->length < WORLD_WAL && world->next_content + 1 < WORLD_CONTENTS);
    uint32_t content = ++world->next_content | (commit ? COMMIT_BIT : 0);
    world->made_ms[world->next_content] = (uint32_t)(world->now / NSEC_PER_MSEC);
    postgres->wal[postgres->length++] = (struct wal_record){timeline, content};
    flush_soon(world, member);
}

static bool has_room(const struct world *world, const struct modelled_postgres *postgres) {
    unsigned reserve = plan_upgrades(&world->plan) ? 400 : 100; /* a side has more records */
    return postgres->length < WORLD_WAL - reserve && world->next_content < WORLD_CONTENTS - 500;
}

void postgres_client(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server != SERVER_PRIMARY || postgres->closed)
        return;
    if (!has_room(world, postgres) || slow_steps_spare_commit(world))
        check_served(world);
    else if (postgres->frozen == 0 && !postgres->has_no_sessions)
        append(world, member, postgres->wal[postgres->length - 1].timeline, true);
    nsec pause = msec(4 * world->plan.write_ms) / (world->busy > 0 ? 20 : 1);
    world->timers[member][TIMER_CLIENT] = world->now + draw_time(world, pause);
}

void postgres_durable(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server != SERVER_PRIMARY || postgres->closed || postgres->durable_at != 0)
        return;
    if (postgres->is_quiet || (postgres->frozen == 0 && postgres->durable_seen && slow_steps_spare_probe(world))) {
        postgres->durable_since = 0;
        world->timers[member][TIMER_DURABLE] = world->now + PROBE_EVERY;
        return;
    }
    if (postgres->frozen > 0) {
        postgres->durable_since = world->now;
        world->timers[member][TIMER_DURABLE] = world->now + msec(10);
        return;
    }
    if (postgres->length >= WORLD_WAL - 20 || world->next_content >= WORLD_CONTENTS - 100)
        return;
    if (postgres->durable_since == 0)
        postgres->durable_since = world->now;
    postgres->durable_at = postgres->length + 1;
    append(world, member, postgres->wal[postgres->length - 1].timeline, true);
}

/* ---- senders ---- */

void postgres_acknowledged(struct world *world, unsigned member, unsigned from, uint32_t session, unsigned length) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct sender *sender = &postgres->senders[from];
    if (!sender->live || sender->session != session)
        return;
    if (postgres->frozen > 0 || !linked(world, from, member)) {
        occasion_add(world, (struct occasion){.at = world->now + msec(20),
                                              .kind = OCCASION_ACKNOWLEDGE,
                                              .from = (uint8_t)from,
                                              .to = (uint8_t)member,
                                              .a = session,
                                              .b = length});
        return;
    }
    if (length > sender->flushed) /* on a real connection, no reply overtakes another */
        sender->flushed = length;
    release(world, member, sender);
    if (!world->topology.open || world->topology.rules_count > 1)
        facts_changed(world, member);
}

void postgres_sender_reloads(struct world *world, unsigned member, unsigned to, uint32_t session, uint32_t version) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct sender *sender = &postgres->senders[to];
    if (!sender->live || sender->session != session)
        return;
    if (postgres->frozen > 0) {
        occasion_add(world, (struct occasion){.at = world->now + msec(20),
                                              .kind = OCCASION_RELOAD,
                                              .from = (uint8_t)member,
                                              .to = (uint8_t)to,
                                              .a = session,
                                              .b = version});
        return;
    }
    if (version > sender->uses)
        sender->uses = version;
    release(world, member, sender);
}

void postgres_checkpointer(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!postgres_serves(postgres)) {
        if (postgres->frozen > 0)
            world->timers[member][TIMER_CHECKPOINTER] = world->now + msec(20);
        return;
    }
    const struct setting *newest = setting(postgres, postgres->setting_newest);
    postgres->commits_wait = newest->needed > 0;
    postgres->exposed = newest->foreign;
    if (!postgres->commits_wait && postgres->server == SERVER_PRIMARY)
        acknowledge(world, member, postgres->length);
}

void postgres_sender_ends(struct world *world, unsigned member, unsigned to, uint32_t session) {
    struct sender *sender = &postgres_of(world, member)->senders[to];
    if (!sender->live || sender->session != session)
        return;
    sender->live = false;
    facts_changed(world, member);
}

/* ---- receivers ---- */

static void detach(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!postgres->attached)
        return;
    unsigned source = (unsigned)postgres->source;
    postgres->attached = postgres->streaming = false;
    nsec notices = connected(world, member, source) ? msec(10) : RECEIVER_DEAF;
    occasion_add(world, (struct occasion){.at = world->now + draw(world, notices),
                                          .kind = OCCASION_SENDER_ENDS,
                                          .from = (uint8_t)member,
                                          .to = (uint8_t)source,
                                          .a = postgres->session});
    facts_changed(world, member);
}

/* The first reply reports all that the receiver has as flushed, on whatever timeline. */
static void attach(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct modelled_postgres *source = postgres_of(world, (unsigned)postgres->source);
    postgres->attached = true;
    postgres->session = ++world->next_session;
    source->senders[member] = (struct sender){
        .live = true, .session = postgres->session, .name = postgres->name, .uses = source->setting_newest};
    reply(world, member);
    nsec round_trip = 2 * link_delay(world, member, (unsigned)postgres->source);
    world->timers[member][TIMER_RECEIVER] = world->now + round_trip + draw_time(world, msec(4));
}

/* Whether the WAL of one is part of the other's, as far as PostgreSQL compares that. */
static bool is_prefix(const struct modelled_postgres *a, const struct modelled_postgres *b) {
    return a->length <= b->length &&
           (a->length == 0 || a->wal[a->length - 1].timeline == b->wal[a->length - 1].timeline);
}

unsigned postgres_oldest(const struct world *world, const struct modelled_postgres *postgres) {
    unsigned keeps = world->plan.keeps;
    return keeps == 0 || postgres->flushed < keeps ? 0 : postgres->flushed - keeps;
}

static void stream(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct modelled_postgres *source = postgres_of(world, (unsigned)postgres->source);
    bool gone = postgres->length < postgres_oldest(world, source);
    if (!is_prefix(postgres, source) || gone) {
        tell(world, (int)member,
             gone ? "PostgreSQL: m%d has removed the WAL that comes next"
                  : "PostgreSQL: the history of m%d forked off before the own position",
             postgres->source + 1);
        detach(world, member);
        world->timers[member][TIMER_RECEIVER] = world->now + RECEIVER_RETRY + draw(world, msec(2000));
        return;
    }
    check_received(world, member, (unsigned)postgres->source);
    if (!postgres->streaming) {
        postgres->streaming = source->senders[member].streaming = true;
        facts_changed(world, member);
        facts_changed(world, (unsigned)postgres->source);
    }
    if (postgres->length >= source->flushed)
        return;
    unsigned until = source->flushed;
    if (until - postgres->length > 1 && chance(world, 200))
        until = postgres->length + 1;
    for (; postgres->length < until; postgres->length++) {
        postgres->wal[postgres->length] = source->wal[postgres->length];
        postgres->unreplayed +=
            world->members[member].slow_replay > 0 || postgres->lacks || postgres->replay.order.delay_s != 0;
    }
    if (postgres->unreplayed > 0 && !postgres->lacks)
        timer_at_latest(world, member, TIMER_REPLAY, world->now + draw_time(world, msec(200)));
    flush_soon(world, member);
    if (planted(UNFLUSHED))
        reply(world, member);
    if (postgres->length < source->flushed)
        world->timers[member][TIMER_RECEIVER] = world->now + 50000 + draw(world, 500000);
}

/* By its pg_hba.conf. */
static bool withholds_wal(const struct modelled_postgres *postgres) {
    return postgres->custody.doubted && postgres->server == SERVER_STANDBY;
}

/* A missing slot is made at once, unless it is withheld. */
void postgres_keeps_slots(struct world *world, unsigned member, const struct slots *slots) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->slots_withheld = UINT32_MAX;
    for (unsigned i = 0; i < slots->count; i++)
        for (unsigned other = 0; other < world->members_count; other++)
            if (!slots->list[i].withheld && strcmp(slots->list[i].member, world->members[other].config.name) == 0)
                postgres->slots_withheld &= ~(1u << other);
    postgres->slots_missing &= postgres->slots_withheld;
}

/* The start that ends a rewind streams without a slot. */
static bool lacks_slot(const struct modelled_postgres *source, unsigned member,
                       const struct modelled_postgres *standby) {
    return (source->slots_missing & 1u << member) != 0 && strcmp(standby->name_text, "ttorch_rewind") != 0;
}

void postgres_receive(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server != SERVER_STANDBY || postgres->source < 0 || postgres->source == (int)member)
        return;
    const struct modelled_postgres *source = postgres_of(world, (unsigned)postgres->source);
    const struct sender *sender = &source->senders[member];
    nsec again = world->now + RECEIVER_RETRY / 2 + draw(world, RECEIVER_RETRY);
    if (postgres->frozen > 0) {
        world->timers[member][TIMER_RECEIVER] = again;
        return;
    }
    if (postgres->attached && (!sender->live || sender->session != postgres->session))
        detach(world, member);
    bool reached = connected(world, member, (unsigned)postgres->source) &&
                   !access_is_closed(world, (unsigned)postgres->source) &&
                   world->members[postgres->source].port == postgres->source_port;
    if (!postgres->attached) { /* PostgreSQL asks for more only once it has replayed what it has */
        if (reached && postgres_serves(source) && postgres->unreplayed == 0 && !withholds_wal(source) &&
            (world->upgrade.exchanges == 0 || system_of(source) == system_of(postgres)) &&
            !lacks_slot(source, member, postgres) && world->members[postgres->source].firewalls == 0)
            attach(world, member);
        else
            world->timers[member][TIMER_RECEIVER] = again;
        return;
    }
    if (reached && postgres_serves(source)) {
        stream(world, member);
        return;
    }
    if (chance(world, 150))
        detach(world, member);
    world->timers[member][TIMER_RECEIVER] = again;
}

/* ---- processes ---- */

static void end_senders(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    for (unsigned i = 0; i < world->members_count; i++) {
        if (postgres->senders[i].live)
            timer_at_latest(world, i, TIMER_RECEIVER, world->now + draw_time(world, msec(100)));
        postgres->senders[i].live = false;
    }
}

void postgres_stop(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->attached)
        detach(world, member);
    end_senders(world, member);
    postgres->server = SERVER_DOWN;
    postgres->by_hand = postgres->is_quiet = postgres->has_no_sessions = false;
    postgres->lacks = false; /* from the next start on it has as much as its primary */
    postgres->frozen = 0;
    postgres->dying = false;
    postgres->durable_at = 0;
    postgres->durable_since = 0;
    postgres->closed = postgres->shut_down = postgres->lease_ran_out = false;
    postgres->durable_seen = false;
    postgres->guard_deadline = NSEC_NEVER;
    for (enum timer timer = TIMER_CLIENT; timer < TIMER_RESTART; timer++)
        world->timers[member][timer] = NSEC_NEVER;
    world->timers[member][TIMER_GUARD] = NSEC_NEVER;
    if (world->members[member].operating && world->members[member].operation.kind == OP_STOP) /* whatever ended it */
        timer_at_latest(world, member, TIMER_OPERATION, world->now + msec(1));
    facts_changed(world, member);
}

void postgres_kill(struct world *world, unsigned member, nsec restart_within) {
    struct modelled_member *self = &world->members[member];
    if (self->postgres.server == SERVER_DOWN || !has_data(world, member))
        return;
    self->restart_as_primary = self->postgres.server == SERVER_PRIMARY;
    nsec deadline = self->postgres.guard_deadline;
    nsec guard_at = world->timers[member][TIMER_GUARD];
    postgres_stop(world, member);
    if (restart_within == 0)
        return;
    if (planted(STANDBYRST) || planted(DEADREP)) { /* its guard went on */
        self->postgres.guard_deadline = deadline;
        world->timers[member][TIMER_GUARD] = guard_at;
    }
    world->timers[member][TIMER_RESTART] = world->now + msec(1) + draw_time(world, restart_within);
}

void host_stop(struct world *world, unsigned member) {
    daemon_kill(world, member);
    world->members[member].operating = world->members[member].runs_by_hand = false;
    world->members[member].side.runs = false;
    postgres_kill(world, member, 0);
}

static void start_standby(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->server = SERVER_STANDBY;
    postgres->starts++;
    postgres->is_logical = world->plan.is_logical || world->members[member].needs_logical;
    postgres->rehearses_until = world->now + msec(1200);
    postgres->flushed = postgres->length; /* it begins by syncing its directory */
    postgres->guard_deadline = NSEC_NEVER;
    postgres->attached = postgres->streaming = false;
    postgres->own_read = false;
    postgres->read = 0;
    postgres->commits_wait = setting(postgres, postgres->setting_newest)->needed > 0;
    memset(postgres->senders, 0, sizeof postgres->senders);
    if (postgres->unreplayed > postgres->length)
        postgres->unreplayed = postgres->length; /* another data directory has taken its place */
    postgres_replay(world, member);
    world->timers[member][TIMER_RECEIVER] = world->now + draw_time(world, msec(50));
    facts_changed(world, member);
}

static void start_primary(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->exposed = postgres->may_be_alone = false;
    postgres->server = SERVER_PRIMARY;
    postgres->unreplayed = 0;
    postgres->source = -1;
    postgres->name_text[0] = '\0';
    postgres->waiting_from = postgres->acknowledged = postgres->length;
    postgres->own_read = false;
    postgres->durable_at = 0;
    postgres->durable_since = 0;
    postgres->durable_seen = false;
    world->timers[member][TIMER_CLIENT] = world->now + draw_time(world, msec(20));
    world->timers[member][TIMER_DURABLE] = world->now + draw_time(world, msec(5));
    facts_changed(world, member);
}

/* It writes nothing more: its commits would wait for ever. */
void postgres_runs_by_hand(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    detach(world, member);
    end_senders(world, member);
    postgres->server = SERVER_PRIMARY;
    postgres->by_hand = true;
    postgres->lacks = postgres->durable_seen = false;
    postgres->waiting_from = postgres->acknowledged = postgres->length;
    world->timers[member][TIMER_REPLAY] = NSEC_NEVER;
    facts_changed(world, member);
}

/* Somebody else has started it. It comes up as a standby, as standby.signal is always there. */
void postgres_restarts(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    struct modelled_postgres *postgres = &self->postgres;
    if (postgres->server != SERVER_DOWN || postgres->data != DATA_COMPLETE || self->operating ||
        postgres->disk_hangs > 0)
        return;
    bool as_primary = self->restart_as_primary && (planted(STANDBYRST) || planted(DEADREP));
    tell(world, (int)member, "PostgreSQL is started by somebody else%s", as_primary ? ", as a primary" : "");
    if (as_primary) {
        nsec deadline = postgres->guard_deadline;
        memset(postgres->senders, 0, sizeof postgres->senders);
        postgres->commits_wait = setting(postgres, postgres->setting_newest)->needed > 0;
        start_primary(world, member);
        postgres->guard_deadline = deadline;
    } else if (postgres->standby_signal) {
        postgres->hidden =
            true; /* it lets readers in, which nobody can prevent: so what they see is not promised to stay */
        start_standby(world, member);
    }
}

void postgres_freeze(struct world *world, unsigned member, bool frozen) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!frozen && postgres->frozen <= postgres->dying)
        return; /* killed meanwhile */
    postgres->frozen += frozen ? 1u : -1u;
    postgres->frozen_since = world->now;
    facts_changed(world, member);
    for (unsigned i = 0; i < world->members_count; i++)
        if (postgres->senders[i].live)
            timer_at_latest(world, i, TIMER_RECEIVER, world->now + msec(1));
    timer_at_latest(world, member, TIMER_RECEIVER, world->now + msec(1));
}

/* Kills every process. Those that wait for a hung disk are gone only when it answers. */
static bool kill_all(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->disk_hangs == 0 || postgres->server == SERVER_DOWN) {
        postgres_stop(world, member);
        return true;
    }
    if (!postgres->dying)
        postgres_freeze(world, member, true);
    postgres->dying = true;
    return false;
}

void postgres_disk(struct world *world, unsigned member, bool hangs) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->disk_hangs += hangs ? 1u : -1u;
    log_disturbed(world);
    if (postgres->disk_hangs > 0)
        return;
    if (postgres->dying)
        postgres_stop(world, member);
    timer_at_latest(world, member, TIMER_FLUSH, world->now);
}

/* ---- the guard ---- */

void postgres_arm(struct world *world, unsigned member, const struct action *action) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    nsec deadline = action->arm.deadline, now = postgres->guard_deadline;
    if (action->arm.epoch == postgres->guard_epoch && now != NSEC_NEVER && deadline < now && !action->arm.lowers)
        return;
    postgres->guard_epoch = action->arm.epoch;
    postgres->guard_deadline = deadline;
    postgres->armed_at = local_time(world, member);
    nsec at = true_time(world, member, deadline);
    world->timers[member][TIMER_GUARD] = at == NSEC_NEVER ? at : at + draw(world, GUARD_DELAY);
    facts_changed(world, member);
}

/* The daemon that has set the deadline kills PostgreSQL if the guard is silent then (guard/client.c). Only `async`
 * needs that. The other runs go without, to show that they lose no commit when nobody kills. */
static bool daemon_kills_instead(const struct world *world, unsigned member) {
    const struct modelled_member *self = &world->members[member];
    return world->topology.settings.durability == DURABILITY_ASYNC && daemon_runs(world, member) &&
           self->core.started_at <= self->postgres.armed_at;
}

void postgres_guard(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server == SERVER_DOWN || postgres->guard_deadline == NSEC_NEVER)
        return;
    if ((postgres->guard_frozen > 0 && !daemon_kills_instead(world, member)) ||
        local_time(world, member) < postgres->guard_deadline) {
        nsec at = true_time(world, member, postgres->guard_deadline);
        world->timers[member][TIMER_GUARD] = (at > world->now ? at : world->now + msec(5)) + draw(world, GUARD_DELAY);
        return;
    }
    tell(world, (int)member, "the guard kills PostgreSQL: its lease has run out");
    (void)kill_all(world, member);
    postgres->lease_ran_out = true;
}

/* ---- facts ---- */

static void fill_senders(struct world *world, unsigned member, struct facts *facts) {
    const struct modelled_postgres *postgres = postgres_of(world, member);
    facts->senders_count = 0;
    for (unsigned i = 0; i < world->members_count; i++) {
        if (!postgres->senders[i].live)
            continue;
        Sender *sender = &facts->senders[facts->senders_count++];
        memset(sender, 0, sizeof *sender);
        const struct receiver_name *name = &postgres->senders[i].name;
        char named[NAME_MAX_LENGTH + 1];
        snprintf(named, sizeof named, "m%u", name->member);
        application_name(sender->name, named, name->data_id, name->epoch);
        strcpy(sender->state, postgres->senders[i].streaming ? "streaming" : "startup");
        sender->flush_lsn = LSN_OF(postgres->senders[i].flushed);
    }
}

static void fill_inside(struct world *world, unsigned member, struct facts *facts) {
    const struct modelled_postgres *postgres = postgres_of(world, member);
    bool detach_pretended = planted(CUT) && world->members[member].core.standby.detached.valid;
    facts->seen_at = local_time(world, member);
    facts->server = postgres->server;
    facts->started_ms = postgres->starts;
    facts->rehearsing = world->now < postgres->rehearses_until;
    facts->position = replayed_position(postgres);
    facts->receive_lsn = LSN_OF(postgres->length);
    if (postgres->server == SERVER_PRIMARY)
        facts->position.lsn = LSN_OF(postgres->flushed);
    if (postgres->disk_busy > 0 && postgres->disk_hangs == 0 && postgres->flushed < postgres->length)
        facts->disk_busy_at = facts->seen_at;
    facts->pending_restart = facts->restart_lowers = postgres->lowers && postgres->server == SERVER_PRIMARY;
    facts->replay_paused = postgres->lacks;
    strcpy(facts->lacks, postgres->lacks ? "max_connections" : "");
    facts->receiver = postgres->attached && !detach_pretended;
    facts->streaming = postgres->attached && postgres->streaming && !detach_pretended;
    memcpy(facts->upstream_name, postgres->name_text, sizeof facts->upstream_name);
    facts->upstream = (struct upstream_address){.host = "host", .port = postgres->source_port};
    if (postgres->source < 0)
        facts->upstream = (struct upstream_address){0};
    if (detach_pretended)
        facts->upstream_name[0] = facts->upstream.host[0] = '\0';
    facts->overridden_at = postgres->overridden_at;
    strcpy(facts->taken_back, "somebody overrode the rule");
    facts->durable_seen = postgres->durable_seen;
    facts->durable_lsn = postgres->durable_lsn;
    facts->oldest_lsn = postgres->durable_seen ? LSN_OF(postgres_oldest(world, postgres)) : 0;
    facts->kept_from = postgres->server == SERVER_STANDBY ? LSN_OF(postgres_oldest(world, postgres)) : 0;
    fill_senders(world, member, facts);
}

static void fill_outside(struct world *world, unsigned member, struct facts *facts) {
    const struct modelled_postgres *postgres = postgres_of(world, member);
    facts->seen_at = local_time(world, member);
    facts->server = postgres->server;
    facts->position = (Position){0};
    facts->started_ms = 0;
    facts->rehearsing = false;
    facts->receive_lsn = 0;
    facts->replay_paused = false;
    facts->lacks[0] = '\0';
    facts->receiver = facts->streaming = facts->durable_seen = false;
    facts->upstream_name[0] = facts->upstream.host[0] = '\0';
    facts->durable_lsn = 0;
    facts->senders_count = 0;
}

static void fill_reach(const struct world *world, unsigned member, struct reach *reach) {
    reach->unreached_count = 0;
    for (unsigned i = 0; i < world->members_count; i++)
        if (i != member && world->members[i].firewalls > 0 && (world->members[i].unreached_by >> member & 1) != 0)
            reach->unreached[reach->unreached_count++] = id_of(world, i);
}

static DataSizes find_sizes(const struct world *world, const struct modelled_postgres *postgres) {
    bool is_tight = world->plan.tight_disks && !(world->quiet && world->now > world->quiet_since + ENLARGED_AFTER);
    uint64_t data = 1ull << 36, disk = is_tight ? data / 4 * 5 : data * 10;
    uint64_t used = postgres->data != DATA_EMPTY ? data : 0, left = postgres->disk_full > 0 ? 0 : disk - used;
    return (DataSizes){.is_measured = true,
                       .all = used,
                       .without_tablespaces = used,
                       .fits_beside = left,
                       .fits_instead = left + used};
}

/* The facts about the inside stay as they were until a starved server answers. */
static bool answers_late(struct world *world, unsigned member, struct facts *facts) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    facts->answer_pending = 0;
    if (postgres->starved == 0 || !postgres_serves(postgres) || postgres->disk_hangs > 0 ||
        facts->started_ms != postgres->starts || facts->server != postgres->server)
        return false;
    facts->strained_at = local_time(world, member);
    if (world->now >= postgres->answers_at) {
        postgres->answers_at = world->now + draw(world, msec(4000));
        return false;
    }
    facts->answer_pending = facts->seen_at;
    return true;
}

void pgctl_tell(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    const struct modelled_postgres *postgres = &self->postgres;
    if (!self->up || is_witness_member(world, member))
        return;
    struct facts *facts = &self->facts;
    look_for_override(world, member);
    facts->data = postgres->data;
    facts->has_no_subscriptions = true;
    facts->drained = drains_find_done(world, member);
    pause_fill_facts(world, member, facts);
    facts->data_id = postgres->data_id;
    facts->ticket = postgres->ticket;
    facts->former_ticket = postgres->former_ticket;
    facts->system_identifier = system_of(postgres);
    facts->standby_signal = postgres->standby_signal;
    facts->doubted = postgres->data == DATA_COMPLETE && postgres->custody.doubted;
    facts->given_timeline = postgres->custody.timeline;
    if (postgres->frozen == 0) /* else it would be told beside what the server was before */
        facts->hidden = postgres->hidden;
    facts->pledged_epoch = planted(PLEDGE) ? 0 : postgres->pledged;
    facts->room = (struct room){.left = postgres->disk_full > 0 ? 0 : 1ull << 39, .size = 1ull << 40, .path = "/data"};
    facts->sizes = find_sizes(world, postgres);
    facts->problems.count = 0;
    if (self->unfit > 0)
        problem_add(&facts->problems, "library", PROBLEM_UNFIT, "install it", "a library is not installed");
    if (self->barred > 0)
        problem_add(&facts->problems, "sort_order", PROBLEM_BARRED, "upgrade the others", "it sorts differently");
    facts->closed = postgres->closed;
    facts->is_killed = postgres->dying;
    facts->shut_down = postgres->server == SERVER_DOWN && postgres->shut_down;
    facts->lease_ran_out = postgres->server == SERVER_DOWN && postgres->lease_ran_out;
    facts->guard = postgres->guard_frozen == 0;
    facts->guard_epoch = postgres->guard_epoch;
    facts->guard_deadline = postgres->guard_deadline;
    bool is_late = answers_late(world, member, facts);
    facts->has_stopped_process = postgres->frozen > 0 && world->plan.seed % 2 == 0;
    if (postgres->server == SERVER_DOWN || postgres->dying) {
        fill_outside(world, member, facts);
        facts->server = postgres->dying ? SERVER_STOPPING : SERVER_DOWN;
    } else if (postgres->frozen == 0 && !postgres->closed) {
        if (!is_late)
            fill_inside(world, member, facts);
    } else if (world->now >= (postgres->closed ? postgres->closed_since : postgres->frozen_since) + ANSWER) {
        facts->server = SERVER_HUNG;
        facts->seen_at = local_time(world, member);
    }
    facts->is_reached = postgres_serves(postgres) && self->config.postgres_port == self->port;
    fill_reach(world, member, &facts->reach);
    access_fill_facts(world, member, facts);
    delays_fill_facts(world, member, facts);
    sides_fill_facts(world, member, facts);
    check_read(world, member);
    facts->durable_pending =
        postgres->durable_since == 0 ? 0 : local_time(world, member) - (world->now - postgres->durable_since);
    timer_at_latest(world, member, TIMER_FACTS, world->now + FACTS_EVERY);
    give(world, member, &(struct event){.kind = EVENT_FACTS, .facts = facts});
}

/* ---- operations ---- */

static int member_named(const struct world *world, const char *name) {
    for (unsigned i = 0; i < world->members_count; i++)
        if (i != world->spare && strcmp(world->members[i].config.name, name) == 0)
            return (int)i;
    return -1;
}

static nsec usual_time(struct world *world, enum operation_kind kind) {
    static const unsigned most[] = {
        [OP_INITDB] = 500, [OP_ADOPT] = 10,      [OP_CLONE] = 2000,  [OP_REWIND] = 800, [OP_START] = 300,
        [OP_STOP] = 200,   [OP_KILL] = 10,       [OP_DETACH] = 30,   [OP_FOLLOW] = 10,  [OP_PROMOTE] = 80,
        [OP_RULE] = 5,     [OP_CHECKPOINT] = 50, [OP_PAUSE] = 100,   [OP_FETCH] = 10,   [OP_COMPARE] = 10,
        [OP_ADMIT] = 10,   [OP_LABEL] = 10,      [OP_RECOVER] = 500, [OP_RESTORE] = 10, [OP_TAKE_BACK] = 300,
        [OP_VERIFY] = 60,  [OP_REPLACE] = 10,    [OP_TRIM] = 100,    [OP_DELAY] = 10,   [OP_HIDE] = 20,
        [OP_EXCHANGE] = 60};
    bool copies = (kind == OP_CLONE || kind == OP_REWIND) && world->plan.cloning_ms > 0;
    if (kind == OP_START && world->plan.recovery_ms > 0)
        return msec(world->plan.recovery_ms);
    return msec(1) + draw_time(world, msec(most[kind]) / world->plan.hurry) +
           (copies ? draw(world, msec(world->plan.cloning_ms)) : 0);
}

/* A standby can be cloned and asked, too; pg_rewind wants a primary. */
static struct modelled_postgres *source_of(struct world *world, unsigned member, const struct operation *operation) {
    int source = member_named(world, operation->upstream.name);
    if (source < 0 || !connected(world, member, (unsigned)source) || world->members[source].firewalls > 0 ||
        world->members[source].port != operation->upstream.port)
        return NULL;
    struct modelled_postgres *from = postgres_of(world, (unsigned)source);
    bool is_there = from->server == SERVER_PRIMARY || (from->server == SERVER_STANDBY && operation->kind != OP_REWIND);
    return is_there && postgres_serves(from) ? from : NULL;
}

void postgres_take_wal(struct modelled_postgres *to, const struct wal_record *wal, unsigned length, uint32_t timeline) {
    memcpy(to->wal, wal, sizeof *wal * length);
    to->length = to->flushed = length;
    to->unreplayed = 0;
    to->data = DATA_COMPLETE;
    to->standby_signal = true;
    to->custody = (struct modelled_custody){.timeline = timeline};
}

/* pg_basebackup streams WAL, so it gets only what the source has flushed. */
static bool clone_from(struct world *world, unsigned member, const struct operation *operation) {
    const struct modelled_postgres *from = source_of(world, member, operation);
    struct laid_aside *clone = &world->members[member].clone;
    if (from == NULL || withholds_wal(from) || (from->slots_missing & 1u << member) != 0 ||
        postgres_of(world, member)->server != SERVER_DOWN)
        return false;
    memcpy(clone->wal, from->wal, sizeof *from->wal * from->flushed);
    clone->length = from->flushed;
    clone->custody = postgres_of(world, member)->custody;
    return true;
}

static bool replace(struct world *world, unsigned member, const struct operation *operation) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    struct laid_aside *clone = &world->members[member].clone;
    if (clone->length == 0 || postgres->server != SERVER_DOWN)
        return false;
    check_discard(world, member, clone);
    postgres_take_wal(postgres, clone->wal, clone->length, operation->timeline);
    clone->length = 0;
    return true;
}

/* As pgctl/op/incoming.c: during its first start, a copy gets further WAL of its own timeline. */
static void receive_while_starting(struct world *world, unsigned member) {
    struct modelled_postgres *to = postgres_of(world, member);
    const struct operation *operation = &world->members[member].operation;
    const struct modelled_postgres *from = source_of(world, member, operation);
    if (from == NULL || to->server != SERVER_DOWN || to->data != DATA_COMPLETE || !is_prefix(to, from))
        return;
    if (position_of(to).timeline != operation->timeline || to->length < postgres_oldest(world, from))
        return;
    for (; to->length < from->flushed && from->wal[to->length].timeline == operation->timeline; to->length++)
        to->wal[to->length] = from->wal[to->length];
    to->flushed = to->length;
}

/* pg_rewind copies all that a primary has written, but the operation ends only when the primary has flushed that. */
static bool end_rewind(struct world *world, unsigned member, const struct operation *operation) {
    struct modelled_postgres *to = postgres_of(world, member), *from = source_of(world, member, operation);
    if (from == NULL || to->server != SERVER_DOWN || (to->data != DATA_BROKEN && !planted(NOBROKEN)))
        return false;
    postgres_take_wal(to, from->wal, from->flushed, operation->timeline);
    return true;
}

static void begin_rewind(struct world *world, unsigned member, const struct operation *operation) {
    struct modelled_postgres *to = postgres_of(world, member), *from = source_of(world, member, operation);
    world->members[member].rewind_refused = false;
    if (from == NULL || to->data != DATA_COMPLETE || to->server != SERVER_DOWN || world->plan.no_rewinds)
        return;
    unsigned common = wal_common_length(to, from), seen = wal_common_by_numbers(to, from);
    bool sees_nothing = seen == to->length || position_of(to).timeline == position_of(from).timeline;
    if (seen > common && (sees_nothing || (operation->base.lsn == 0 && !planted(REWINDCHK)))) {
        world->members[member].rewind_refused = true;
        return;
    }
    if (seen > common)
        violated(world, "I2: pg_rewind leaves changes on m%u that no primary has made", member + 1);
    check_discard(world, member, NULL);
    to->length = to->flushed = planted(NOBROKEN) ? 1 : common;
    to->data = planted(NOBROKEN) ? DATA_COMPLETE : DATA_BROKEN;
}

static void begin_clone(struct world *world, unsigned member, const struct operation *operation) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (!operation->discards_old || postgres->data != DATA_COMPLETE || postgres->server != SERVER_DOWN ||
        source_of(world, member, operation) == NULL)
        return;
    check_discard(world, member, NULL);
    postgres->length = postgres->flushed = 1;
    postgres->data = DATA_BROKEN;
}

static bool verify(struct world *world, unsigned member, struct operation_result *result) {
    const struct operation *operation = &world->members[member].operation;
    struct modelled_postgres *postgres = postgres_of(world, member), *other = source_of(world, member, operation);
    if (other == NULL || postgres->server != SERVER_STANDBY)
        return false;
    result->verdict = wal_compare(world, postgres, other, operation->base.lsn);
    if (result->verdict == WAL_SAME && operation->timeline != 0)
        postgres->custody = (struct modelled_custody){.timeline = operation->timeline};
    return true;
}

void pgctl_begin(struct world *world, unsigned member, const struct operation *operation) {
    struct modelled_member *self = &world->members[member];
    world->operations[operation->kind]++;
    self->operating = true;
    self->carried_out = false;
    self->operation = *operation;
    self->operation_began = world->now;
    world->timers[member][TIMER_OPERATION] =
        world->now + usual_time(world, operation->kind) + (operation->kind == OP_START ? self->slow_start : 0);
    bool is_last_checkpoint = operation->kind == OP_STOP && self->postgres.server == SERVER_PRIMARY;
    nsec slow_work = is_last_checkpoint ? 0 : slow_steps_time(&world->plan, operation->kind);
    self->works_until = slow_work != 0 ? world->now + slow_work : 0;
    if (slow_work != 0)
        timer_at_latest(world, member, TIMER_OPERATION, world->now + msec(1000));
    if (operation->kind == OP_REWIND)
        begin_rewind(world, member, operation);
    if (operation->kind == OP_CLONE)
        begin_clone(world, member, operation);
    fault_cue(world, CUE_OPERATION, operation->kind, member);
}

static void promote(struct world *world, unsigned member, struct operation_result *result) {
    struct modelled_member *self = &world->members[member];
    struct modelled_postgres *postgres = &self->postgres;
    const struct operation *operation = &self->operation;
    bool at_base = position_compare(replayed_position(postgres), operation->base) == 0 || planted(BASECHK);
    bool pledged = operation->epoch <= postgres->pledged && !planted(PLEDGE);
    if (postgres->overridden) {
        result->outcome = OUTCOME_FAILED;
        return;
    }
    if (postgres->server != SERVER_STANDBY || (postgres->source >= 0 && !planted(CUT)) || !at_base || pledged ||
        operation->timeline <= position_of(postgres).timeline) {
        result->outcome = OUTCOME_REFUSED;
        return;
    }
    bool fails = self->promotions_fail > 0 && chance(world, 700);
    if (fails && chance(world, 300)) {
        result->outcome = OUTCOME_FAILED; /* before anything happened */
        return;
    }
    setting_write(world, member, &operation->rule);
    if (!planted(DEFINED)) /* as a standby it listed a name that nobody has */
        postgres->commits_wait = operation->rule.needed > 0;
    else
        postgres->commits_wait = false;
    world->timers[member][TIMER_CHECKPOINTER] =
        planted(DEFINED) ? world->now + reload_delay(world, member) : NSEC_NEVER;
    detach(world, member);
    end_senders(world, member);
    start_primary(world, member);
    if (!postgres->custody.doubted || !fails)
        postgres->custody = (struct modelled_custody){.timeline = operation->timeline};
    check_promoted(world, member, operation->epoch, operation->timeline);
    append(world, member, operation->timeline, false); /* the end-of-recovery record */
    flushed(world, member);
    result->lsn = LSN_OF(postgres->length);
    tell(world, (int)member, "PostgreSQL is primary on timeline %u", operation->timeline);
    if (!fails)
        return;
    result->outcome = OUTCOME_FAILED;
    if (chance(world, 600)) {
        postgres_stop(world, member); /* and leaves its timeline behind */
        postgres->standby_signal = chance(world, 500);
    }
}

/* In force: every sender uses it, and commits wait if they should. */
static bool rule_in_force(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    bool stubborn = world->now > world->members[member].operation_began + STUBBORN;
    if (postgres->overridden)
        return false;
    for (unsigned i = 0; i < world->members_count && !planted(SENDERS); i++) {
        if (!postgres->senders[i].live || postgres->senders[i].uses >= postgres->setting_newest)
            continue;
        if (!stubborn)
            return false;
        postgres->senders[i].live = false;
        timer_at_latest(world, i, TIMER_RECEIVER, world->now + msec(1));
    }
    bool waits = setting(postgres, postgres->setting_newest)->needed > 0;
    return !waits || postgres->commits_wait || planted(DEFINED);
}

/* A primary that is being stopped ends its last session: commits that were waiting return with a warning. Then it makes
 * its last checkpoint, which may take longer than a lease. */
static void close_sessions(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->closed = true;
    postgres->closed_since = world->now;
    postgres->waiting_from = postgres->length;
    postgres->durable_at = 0;
    postgres->durable_since = 0;
    postgres->closes_at = world->now + (world->plan.checkpoint_ms > 0 ? msec(world->plan.checkpoint_ms)
                                        : world->plan.faults_count > 0 && chance(world, 50) ? draw(world, msec(15000))
                                                                                            : msec(10));
    postgres->closes_at += slow_steps_time(&world->plan, OP_STOP);
    (void)slow_steps_go_on(world, member, postgres->closes_at);
    facts_changed(world, member);
}

static void shut_down(struct world *world, unsigned member) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    if (postgres->server == SERVER_PRIMARY && postgres->frozen == 0) {
        postgres->waiting_from = postgres->length; /* commits that still wait return with a warning */
        append(world, member, postgres->wal[postgres->length - 1].timeline, false);
        flushed(world, member);
        for (unsigned i = 0; i < world->members_count; i++)
            if (postgres->senders[i].live && connected(world, member, i) && postgres_serves(postgres_of(world, i)) &&
                postgres_of(world, i)->attached && postgres_of(world, i)->session == postgres->senders[i].session &&
                (world->plan.faults_count == 0 || chance(world, 950)))
                while (postgres_of(world, i)->attached && is_prefix(postgres_of(world, i), postgres) &&
                       postgres_of(world, i)->length < postgres->length)
                    stream(world, i);
    }
    postgres_stop(world, member);
    postgres->shut_down = true;
}

/* A standby of `source`, or of nobody. */
static void start_of(struct world *world, unsigned member, int source, const char *name) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    postgres->source = source;
    postgres->source_port = world->members[member].operation.upstream.port;
    postgres->name = parse_name(name);
    snprintf(postgres->name_text, sizeof postgres->name_text, "%s", name);
    postgres->standby_signal = true;
    if (postgres->custody.doubted && wal_fork(postgres).lsn == 0)
        postgres->custody.timeline = 0;
    world->members[member].clone.length = 0;
    postgres->hidden = world->members[member].operation.kind == OP_START && world->members[member].operation.hidden;
    postgres->overridden = false; /* pgctl writes the settings before it starts PostgreSQL */
    setting_write(world, member, NULL);
    start_standby(world, member);
}

/* Of the newest timeline that is there, does a record follow the lineage's end? */
static void compare(const struct modelled_postgres *postgres, const struct operation *operation,
                    struct operation_result *result) {
    Position position = position_of(postgres);
    for (unsigned i = 0; i < operation->lineage_count; i++)
        if (operation->lineage[i].timeline == position.timeline) {
            result->position = (Position){position.timeline, operation->lineage[i].end};
            result->within = position.lsn > operation->lineage[i].end ? WITHIN_NO : WITHIN_YES;
        }
}

/* A record that nobody else has, at the end of the newest timeline. */
static void recover_alone(struct world *world, unsigned member, struct operation_result *result) {
    struct modelled_postgres *postgres = postgres_of(world, member);
    Position base = world->members[member].operation.base, here = position_of(postgres);
    if (base.timeline != 0 && (here.timeline != base.timeline || here.lsn < base.lsn)) {
        result->outcome = OUTCOME_REFUSED;
        return;
    }
    if (!has_room(world, postgres))
        return;
    tell(world, (int)member, "PostgreSQL recovers alone, and adds a record to timeline %u", here.timeline);
    postgres->wal[postgres->length++] = (struct wal_record){here.timeline, ++world->next_content};
    postgres->flushed = postgres->length;
    postgres->unreplayed = 0;
    postgres->shut_down = true;
}

static void label(struct modelled_postgres *postgres, const struct operation *operation) {
    postgres->data_id = operation->data_id;
    postgres->ticket = operation->ticket;
    postgres->former_ticket = operation->former_ticket;
}

/* False: it goes on. */
static bool carry_out(struct world *world, unsigned member, struct operation_result *result) {
    struct modelled_member *self = &world->members[member];
    struct modelled_postgres *postgres = &self->postgres;
    const struct operation *operation = &self->operation;
    bool done = true;
    if (source_carries_out(world, member, result) || pause_carries_out(world, member, result) ||
        sides_carry_out(world, member, result) ||
        delays_carry_out(world, member, source_of(world, member, operation), result))
        return true;
    switch (operation->kind) {
    case OP_INITDB:
        done = postgres->data == DATA_EMPTY;
        if (done) {
            postgres->length = postgres->flushed = 1;
            postgres->wal[0] = (struct wal_record){1, ++world->next_content};
            postgres->data = DATA_COMPLETE;
            label(postgres, operation);
            postgres->custody = (struct modelled_custody){0};
            postgres->standby_signal = true;
        }
        break;
    case OP_ADOPT:
        done = postgres->data == DATA_COMPLETE && postgres->server == SERVER_DOWN;
        if (done) {
            label(postgres, operation);
            postgres->custody = (struct modelled_custody){.doubted = operation->epoch != 0};
        }
        break;
    case OP_LABEL:
        done = postgres->data == DATA_COMPLETE && postgres->data_id == operation->data_id;
        if (done)
            label(postgres, operation);
        if (done && operation->doubts)
            postgres->custody = (struct modelled_custody){.doubted = true};
        break;
    case OP_CLONE:
        done = clone_from(world, member, operation);
        break;
    case OP_RESTORE:
        done = choices_restore_directory(world, member);
        if (done)
            label(postgres, operation);
        break;
    case OP_VERIFY:
        done = verify(world, member, result);
        break;
    case OP_REPLACE:
        done = replace(world, member, operation);
        if (done) {
            label(postgres, operation);
            postgres->slots_missing = postgres->slots_withheld;
        }
        break;
    case OP_REWIND:
        if (self->rewind_refused) {
            result->outcome = OUTCOME_REFUSED;
            break;
        }
        done = end_rewind(world, member, operation);
        if (done) {
            label(postgres, operation);
            postgres->slots_missing = postgres->slots_withheld;
            start_of(world, member, member_named(world, operation->upstream.name), "ttorch_rewind");
        }
        break;
    case OP_START:
        done = postgres->server == SERVER_DOWN && postgres->data == DATA_COMPLETE;
        if (done && operation->may_recover && (postgres->lowers || (world->plan.lone_recoveries && chance(world, 500))))
            result->must_recover = true;
        else if (done)
            start_of(world, member, -1, "");
        break;
    case OP_RECOVER:
        done = postgres->server == SERVER_DOWN && postgres->data == DATA_COMPLETE;
        if (done)
            recover_alone(world, member, result);
        postgres->lowers = postgres->lowers && !done;
        break;
    case OP_STOP:
        done = postgres->frozen == 0;
        if (done && postgres->server == SERVER_PRIMARY && !postgres->closed) {
            close_sessions(world, member);
            return false;
        }
        if (done)
            shut_down(world, member);
        break;
    case OP_KILL:
        done = postgres->guard_frozen == 0 && kill_all(world, member);
        break;
    case OP_DETACH:
        done = postgres->server == SERVER_STANDBY && postgres->frozen == 0 &&
               world->now <= self->operation_began + msec(operation->deadline_ms);
        if (done && operation->doubts) /* pgctl records this before it resumes the replay */
            postgres->custody = (struct modelled_custody){.doubted = true};
        if (done && postgres->lacks) { /* a DETACH resumes the replay */
            postgres_stop(world, member);
            done = false;
        }
        if (!done)
            break;
        if (operation->epoch > postgres->pledged)
            postgres->pledged = operation->epoch;
        if (!planted(CUT)) {
            detach(world, member);
            postgres->source = -1;
            postgres->name_text[0] = '\0';
        }
        postgres->flushed = postgres->length; /* a receiver flushes once more as it ends */
        if (postgres->unreplayed > 0 &&
            world->plan.seed % 4 == 0) { /* in some runs a position is told only once all is replayed */
            world->timers[member][TIMER_OPERATION] = world->now + msec(2);
            return false;
        }
        result->position = planted(REPLAYED) ? replayed_position(postgres) : position_of(postgres);
        result->replay_left = planted(REPLAYED) ? 0 : 8 * (uint64_t)postgres->unreplayed;
        result->lsn = LSN_OF(postgres_oldest(world, postgres));
        result->fork = wal_fork(postgres);
        break;
    case OP_FOLLOW:
    case OP_FETCH:
        done = postgres->server == SERVER_STANDBY && postgres->frozen == 0 &&
               (operation->epoch > postgres->pledged || operation->kind == OP_FETCH || planted(PLEDGE));
        if (!done)
            break;
        detach(world, member);
        if (!postgres->custody.doubted && operation->timeline > postgres->custody.timeline)
            postgres->custody.timeline = operation->timeline;
        postgres->source = member_named(world, operation->upstream.name);
        postgres->source_port = operation->upstream.port;
        postgres->name = parse_name(operation->application_name);
        memcpy(postgres->name_text, operation->application_name, sizeof postgres->name_text);
        world->timers[member][TIMER_RECEIVER] = world->now + draw_time(world, msec(5));
        break;
    case OP_ADMIT:
        postgres->hidden = postgres->is_quiet = postgres->has_no_sessions = false;
        break;
    case OP_COMPARE:
        done = postgres->server == SERVER_DOWN && postgres->data == DATA_COMPLETE;
        if (done)
            compare(postgres, operation, result);
        break;
    case OP_PROMOTE:
        if (postgres->frozen > 0)
            done = false;
        else
            promote(world, member, result);
        break;
    case OP_RULE:
        if (!self->carried_out) {
            done = postgres->server == SERVER_PRIMARY && postgres->frozen == 0;
            if (!done)
                break;
            self->carried_out = true;
            setting_write(world, member, &operation->rule);
        }
        if (postgres->server != SERVER_PRIMARY || world->now > self->operation_began + msec(operation->deadline_ms)) {
            done = false;
            break;
        }
        if (!rule_in_force(world, member)) {
            world->timers[member][TIMER_OPERATION] = world->now + msec(2);
            return false;
        }
        result->lsn = LSN_OF(postgres->length);
        break;
    default:
        break;
    }
    if (!done)
        result->outcome = OUTCOME_FAILED;
    return true;
}

/* A deadline passed. */
static void abandon(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    struct operation_result result = {
        .serial = self->operation.serial, .kind = self->operation.kind, .outcome = OUTCOME_FAILED};
    self->operating = false;
    if (self->up)
        give(world, member, &(struct event){.kind = EVENT_RESULT, .result = &result});
}

void pgctl_end(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    if (!self->operating)
        return;
    if (self->postgres.disk_hangs > 0 && self->operation.kind != OP_KILL) {
        if (world->now > self->operation_began + msec(self->operation.deadline_ms))
            abandon(world, member);
        else
            world->timers[member][TIMER_OPERATION] = world->now + msec(20);
        return;
    }
    nsec ends = self->postgres.closed && self->operation.kind == OP_STOP ? self->postgres.closes_at : self->works_until;
    if (world->now < ends) {
        if (!slow_steps_go_on(world, member, ends))
            abandon(world, member);
        else if (self->operation.kind == OP_START && self->operation.is_new_copy && world->plan.slowness != 0)
            receive_while_starting(world, member);
        return;
    }
    struct operation_result result = {
        .serial = self->operation.serial, .kind = self->operation.kind, .outcome = OUTCOME_DONE};
    bool fails = self->operations_fail > 0 && chance(world, 300) && self->operation.kind != OP_KILL;
    if (fails && chance(world, 500))
        result.outcome = OUTCOME_FAILED; /* without effect */
    else if (!carry_out(world, member, &result))
        return;
    else if (fails)
        result.outcome = OUTCOME_FAILED; /* with effect */
    if (self->operation.kind == OP_REPLACE)
        self->cloned_in_vain = fails || (self->cloned_in_vain && result.outcome != OUTCOME_DONE);
    self->operating = false;
    if (result.outcome == OUTCOME_DONE && (self->operation.kind == OP_REWIND || self->operation.kind == OP_REPLACE))
        self->rewinds_fail_since = 0;
    else if (self->operation.kind == OP_REWIND && self->rewinds_fail_since == 0)
        self->rewinds_fail_since = world->now;
    if (!self->up)
        return;
    if (result.outcome != OUTCOME_DONE)
        (void)error_set(&result.error, "so the simulator wants it");
    give(world, member, &(struct event){.kind = EVENT_RESULT, .result = &result});
    if (self->up)
        timer_at_latest(world, member, TIMER_FACTS, world->now + 200000 + draw_time(world, msec(5)));
}

/* The daemon dies: the operation under way is left half done, or goes on without anybody waiting for it. */
void pgctl_die(struct world *world, unsigned member) {
    struct modelled_member *self = &world->members[member];
    enum operation_kind kind = self->operation.kind;
    bool goes_on = kind == OP_DETACH || kind == OP_FOLLOW || kind == OP_FETCH || kind == OP_PROMOTE || kind == OP_STOP;
    if (self->operating && !self->postgres.closed && (!goes_on || chance(world, 500)))
        self->operating = false;
}
