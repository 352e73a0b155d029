/* Knows the free space of each file system that this member writes to, and gives up what ttorch keeps there before it
 * is full. In this order, on the file system that runs short:
 *
 *   1. the WAL for members that are absent or far behind (held_wal.h), also in the side of an upgrade
 *   2. the older part of PostgreSQL's log
 *   3. diverged WAL, except the newest
 *   4. the side of an upgrade, with its slots on the live server (tasks/upgrade/side/side.h)
 *   5. half of the reserve (base/disk_reserve.h), when PostgreSQL cannot start without it
 *
 * PostgreSQL itself limits the slots while ttorchd is absent.
 * For all else, the status names what takes the space, and the command that frees it. */
#pragma once
#include <uv.h>

#include "config/config.h"
#include "model/facts.h"
#include "model/operation.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/space/held_wal.h"

#define SIZES_MAX (TABLESPACES_MAX + 16)

enum sized_kind {
    SIZED_DATA, /* without its WAL and its tablespaces */
    SIZED_WAL,
    SIZED_TABLESPACE,
    SIZED_TEMPORARY, /* the files of queries, which no other size includes */
    SIZED_LOG,       /* a part of SIZED_DATA */
    SIZED_LEFTOVER,  /* the next clone removes it first */
    SIZED_KEPT,      /* it may have commits that no member has, so only an operator removes it */
    SIZED_SIDE       /* of a major upgrade */
};

struct sized_list {
    unsigned count;
    struct sized {
        enum sized_kind kind;
        char *path;
        uint64_t bytes;
        uint64_t device, left; /* of its file system, as at the last look; the reserve counts as free */
    } list[SIZES_MAX];
};

struct sizes {
    struct sized_list known, next;
    struct child *measurer;
    nsec began_at, ended_at;
    uint64_t left; /* on all their file systems at `began_at` */
    DataState state;
    uint32_t data_id;
};

struct space {
    /* ---- from pgctl_lend ---- */
    struct pgctl *pgctl;
    uv_loop_t *loop;
    struct facts *facts;
    struct statements *statements;
    const struct config *config;
    const struct slots_keeper *slots;
    const struct pgconf *pgconf;
    const struct probe *probe;
    const struct datadir *data;
    const struct version *version;
    const struct paths *clone_places;
    const char *log_path, *diverged_directory, *fresh_directory, *fresh_mark, *old_directory;
    /* ---- its own ---- */
    uv_timer_t tick;
    nsec looked_at, full_at;
    struct room wal;
    uint64_t taken_per_s; /* a moving average, because WAL comes in whole segments */
    bool wal_is_short, wal_is_very_short;
    struct child *remover;
    void (*look_at_slots)(struct pgctl *pgctl);
    void (*load_settings)(struct pgctl *pgctl);
    struct sizes sizes;
    struct held_wal held;
    struct held_rows rows;
    struct rotated_log log;
};

void space_open(struct space *space);
void space_close(struct space *space);
bool space_is_full(const struct space *space);
/* Takes from the reserves what the operation that begins cannot do without. */
void space_prepare(struct space *space, enum operation_kind kind);

/* Keeps max_slot_wal_keep_size within the free space. Only ttorchd advances the slots of a standby, and only ttorchd
 * gives slots up (held_wal.h). But PostgreSQL outlives a daemon that is stopped in a pause, crashes or hangs. It then
 * invalidates the slots at the last limit that it got, before they fill the disk.
 *
 * While ttorchd runs, the limit stays above all WAL that the server has, so that it invalidates nothing. */
/* Returns the limit for the server in this data directory; 0 if postgresql.slot_keep is low enough. */
uint64_t slot_limit_choose(const struct config *config, const char *data_directory);
/* The same for the live server. A primary with users' slots has none, as their readers would lose rows for good. */
uint64_t slot_limit_find(const struct space *space);
