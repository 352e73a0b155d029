/* Episodes in which an operator decides which data counts. I38: no primary is chosen against that decision. */
#include <string.h>

#include "tests/sim/episodes/episodes.h"
#include "tests/sim/sites.h"

#define SMALL_LOSS 16 /* bytes: two records */

static struct laid_aside restored; /* its last record is the end of its recovery */

static void expect_no_new_epoch(struct world *world, const char *because) {
    uint32_t epoch = world->topology.epoch;
    world_advance(world, msec(8000));
    if (world->topology.epoch != epoch)
        violated(world, "I38: m%u is chosen, although %s", episode_primary(world) + 1, because);
}

/* ---- founding ---- */

static uint32_t bring_database(struct world *world, unsigned host) {
    struct modelled_postgres *postgres = &world->members[host].postgres;
    postgres->data = DATA_COMPLETE;
    postgres->wal[0] = (struct wal_record){1, ++world->next_content};
    postgres->length = postgres->flushed = 1;
    return world->next_content;
}

void choices_play_founding(struct world *world) {
    unsigned hosts = world->members_count - world->plan.witnesses, host = (unsigned)draw(world, hosts);
    world->acknowledged[bring_database(world, host)] = PROMISED;
    episode_strike(world, FAULT_HOST_KILL, host, 1 + (unsigned)draw(world, 4000));
    episode_disturb(world);
    if (chance(world, 500)) {
        (void)bring_database(world, (host + 1) % hosts);
        expect_no_new_epoch(world, "two members have a database");
        directory_move_away(world, (host + 1) % hosts);
    }
    (void)episode_heal(world);
}

/* ---- a restore ---- */

static void restore_backup(struct world *world, unsigned host) {
    const struct modelled_postgres *primary = &world->members[episode_primary(world)].postgres;
    uint32_t timeline = position_of(primary).timeline + RECOVER_JUMP / 2;
    restored.length = 2 + (unsigned)draw(world, primary->flushed - 1);
    memcpy(restored.wal, primary->wal, sizeof restored.wal);
    restored.wal[restored.length++] = (struct wal_record){timeline, ++world->next_content};
    if (daemon_runs(world, host))
        give(world, host,
             &(struct event){.kind = EVENT_REQUEST, .request = {.kind = REQUEST_KIND_RESTORE, .number = timeline}});
}

bool choices_restore_directory(struct world *world, unsigned host) {
    struct modelled_postgres *postgres = &world->members[host].postgres;
    if (postgres->server != SERVER_DOWN)
        return false;
    postgres_take_wal(postgres, restored.wal, restored.length, world->members[host].operation.timeline);
    return true;
}

void choices_check_command(struct world *world, const Command *command) {
    if (command->which_body == Command_restore_tag) {
        world->episode.given_up_timeline = command->body.restore.timeline;
        world->episode.is_restored = true;
        memset(world->acknowledged, 0, sizeof world->acknowledged);
        memset(world->seen, 0, sizeof world->seen);
    }
    if (command->which_body != Command_assign_tag || !world->episode.is_restored)
        return;
    const struct modelled_postgres *chosen = &world->members[episode_primary(world)].postgres;
    if (chosen->length < restored.length ||
        memcmp(chosen->wal, restored.wal, sizeof *restored.wal * restored.length) != 0)
        violated(world, "I38: m%u is chosen after a restore, and lacks the restored data", episode_primary(world) + 1);
}

void choices_play_restore(struct world *world) {
    if (!episode_heal(world))
        return;
    world_advance(world, draw(world, msec(2000)));
    unsigned host = (unsigned)draw(world, world->members_count - world->plan.witnesses - world->plan.observers);
    if (chance(world, 500))
        episode_disturb(world);
    world_advance(world, draw_time(world, msec(2000)));
    restore_backup(world, host_is_remote(world, host) ? 0 : host);
    for (uint64_t faults = draw(world, 6); faults > 0; faults--) {
        world_advance(world, draw_time(world, msec(2000)));
        episode_disturb(world);
    }
    world_advance(world, msec(5000));
}

/* ---- limits of a loss: `async`, with one standby and a witness ---- */

static void exceed_limits(struct world *world, unsigned primary, unsigned standby) {
    episode_ask(world, &(struct event){.request = {.kind = REQUEST_KIND_SETTINGS,
                                                   .has_max_loss = true,
                                                   .settings.max_loss_bytes = SMALL_LOSS}});
    world_advance(world, msec(3000));
    host_stop(world, primary);
    daemon_start(world, standby);
    expect_no_new_epoch(world, "it lacks more than max_loss");
    /* The member on which the operator typed this had heard of less WAL than the coordinator. */
    Command command = {.epoch = world->topology.epoch, .which_body = Command_set_intent_tag};
    command.body.set_intent.intent = (Intent){.kind = INTENT_FAILOVER,
                                              .from = id_of(world, primary),
                                              .epoch = command.epoch,
                                              .accept_loss_bytes = SMALL_LOSS};
    (void)log_commit(world, &command);
    expect_no_new_epoch(world, "it lacks more than the operator has accepted");
}

static void miss_restore(struct world *world, unsigned primary, unsigned standby) {
    restore_backup(world, primary);
    world_advance(world, msec(8000));
    if (restored.length > world->members[standby].postgres.length)
        return; /* the restore has given up none of its WAL */
    host_stop(world, primary);
    daemon_start(world, standby);
    world_advance(world, msec(8000));
}

static void miss_failover(struct world *world, unsigned primary, unsigned standby) {
    host_stop(world, primary);
    daemon_start(world, standby);
    world_advance(world, msec(9000));
    host_stop(world, standby);
    daemon_start(world, primary);
    expect_no_new_epoch(world, "it has WAL that a failover has given up");
}

static void promote_older_copy(struct world *world, unsigned primary, unsigned standby) {
    struct modelled_postgres *postgres = &world->members[primary].postgres;
    uint32_t timeline = position_of(postgres).timeline + 1;
    postgres_kill(world, primary, 0);
    postgres->length = postgres->flushed = world->members[standby].postgres.length / 2;
    postgres->wal[postgres->length - 1] = (struct wal_record){timeline, ++world->next_content};
    postgres->custody.doubted = true;
    expect_no_new_epoch(world, "it is an older copy, and its standby does not answer");
}

void choices_play_loss(struct world *world) {
    static void (*const plots[])(struct world *, unsigned, unsigned) = {exceed_limits, miss_restore, miss_failover,
                                                                        promote_older_copy};
    if (!episode_heal(world))
        return;
    unsigned primary = episode_primary(world), standby = 1 - primary;
    world_advance(world, msec(4000));
    host_stop(world, standby);
    world_advance(world, msec(1500));
    if (world_primary(world) < 0 || world->leader < 0)
        return;
    plots[draw(world, sizeof plots / sizeof *plots)](world, primary, standby);
    daemon_start(world, primary);
    daemon_start(world, standby);
    episode_help(world);
}
