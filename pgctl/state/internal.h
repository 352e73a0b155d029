/* The state of all parts of pgctl; services.h is enough for those that have only their own. Each folder calls only
 * those below it, which tests/checks/circles.py checks:
 *
 *   pgctl/         opens and closes all parts on a thread of its own, begins operations, hears the guard's news
 *   rehearsal/     tries what a failover needs, and settings before they are recorded
 *   op/            the operations, and their steps
 *   watch/         looks at the server and its files again and again, and writes these files
 *   space/         free disk space, and what ttorch gives up for it
 *   subscribers/   replication slots of subscribers, on every member
 *   repair/        what keeps PostgreSQL from starting; settings and sessions for when nothing else works
 *   settings/      the text of PostgreSQL's settings files
 *   state/         this file, and the facts that it needs
 *   host/          data directories, disks and processes */
#pragma once
#include <limits.h>

#include "pgctl/checkup.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/op/diverged.h"
#include "pgctl/op/op.h"
#include "pgctl/pgctl.h"
#include "pgctl/rehearsal/promotion_time.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/trial.h"
#include "pgctl/repair/fallback.h"
#include "pgctl/repair/reserve.h"
#include "pgctl/settings/editions.h"
#include "pgctl/space/space.h"
#include "pgctl/state/archive.h"
#include "pgctl/state/services.h"
#include "pgctl/state/slowness.h"
#include "pgctl/subscribers/subscribers.h"
#include "pgctl/watch/certificate.h"
#include "pgctl/watch/clients.h"
#include "pgctl/watch/drain.h"
#include "pgctl/watch/lock_queue.h"
#include "pgctl/watch/override.h"
#include "pgctl/watch/own_files.h"
#include "pgctl/watch/pause.h"
#include "pgctl/watch/recount.h"
#include "pgctl/watch/unwaited.h"

struct pgctl {
    uv_loop_t *loop;
    struct config *config; /* our own: see editions.h. Each reload brings another one */
    const char *guard_program;
    uint64_t daemon; /* see struct guard_config */
    struct pgctl_callbacks callbacks;
    void *user;
    unsigned server_version;
    const struct version *version;
    char session_options[SESSION_OPTIONS_MAX];
    char spare_sockets[PATH_MAX]; /* where PostgreSQL listens as well; "" = the path would be too long */

    char pledge_path[PATH_MAX];
    char pgconf_path[PATH_MAX];
    char pgpass_path[PATH_MAX];
    char guard_socket[108];
    char log_path[PATH_MAX];
    char diverged_directory[PATH_MAX];
    char fresh_directory[PATH_MAX]; /* <data_directory>.new: one that is not complete */
    char fresh_mark[PATH_MAX];      /* exists while that one is ours: an operator may use the same name */
    char old_directory[PATH_MAX];   /* <data_directory>.ttorch-old: what a clone took the place of */
    struct paths clone_places;      /* for the tablespaces and the WAL of the last clone, unless it was completed */

    struct guard *guard;
    struct guard_state guard_state;
    struct problems refused;        /* parameters of our file that PostgreSQL does not take: they are left out */
    struct problems start_problems; /* why PostgreSQL did not start */
    struct pgconf pgconf;           /* as ttorch.conf has it */
    struct replay_conf replay;      /* outlasts each change of the upstream */
    struct minimums minimums;       /* of parameters, for a standby to start */
    struct datadir data;
    bool not_mounted;         /* the disk of the data directory */
    bool mount_noted;         /* where it is, see mount_note */
    struct stranger stranger; /* that runs in the data directory; pid 0 = nobody */
    uint32_t pledged;         /* damaged: no epoch is above it */
    bool hidden;              /* pg_hba.conf is to let nobody in but ttorch */
    bool keeps_logical;       /* see struct pgconf */
    bool hba_changed;         /* since PostgreSQL was last told to read pg_hba.conf */
    bool files_due;           /* files_write has failed, as on a full disk: it is called again */
    bool password_due;        /* only the password file could not be written: that is tried again */
    char pledge_damage[REASON_MAX_LENGTH + 1];
    struct facts facts;

    struct op op;
    struct diverged diverged;
    struct probe probe;
    struct rewound_watch rewound;
    struct slowness slowness;
    struct lock_queue lock_queue;
    struct slots_keeper slots;
    struct space space;
    struct pause pause;
    struct clients clients;
    struct drain_watch drain;
    struct certificate_watch certificate;
    struct subscribers subscribers;
    struct unwaited unwaited;
    struct recount recount;
    struct overrides overrides;
    struct own_files own_files;
    struct archive_watch archive;
    struct reserve reserve;
    struct rehearsal rehearsal;
    struct promotion_time promotion_time;
    struct server_checkup checkup;
    struct fallback fallback;
    struct editions editions;

    struct child *boot_looker;     /* asks systemd what boot_tick wants to know */
    struct child *remover;         /* see leftovers.h */
    struct child *address_checker; /* see address_check, in watch/slots.c */
    struct trial trial;
    nsec removal_checked_at;
    struct {
        bool waits;      /* beside the data directory, after a restore that has stopped */
        nsec due;        /* the next look */
        uint64_t serial; /* of the operation that had ended before the last look; 0 = one was under way */
    } restored;
    uv_timer_t boot_tick; /* looks whether the host would start a PostgreSQL in our place; closed after all others */
    bool closing;
    void (*closed)(void *user);
    void *closed_user;
};

/* Gives the parts that see only their own state what they read. It is needed again for each new `config`. */
void pgctl_lend(struct pgctl *pgctl);
/* The timer's `data` is pgctl. */
void pgctl_init_timer(struct pgctl *pgctl, uv_timer_t *timer);

/* Looks at the data directory from outside: it may have changed. */
void pgctl_look_at_data(struct pgctl *pgctl);
/* The same before an operation that needs the data directory for itself: nobody else may run there, and no lock file
 * may be left that would keep PostgreSQL from starting. */
void pgctl_search_data(struct pgctl *pgctl);
/* One that is damaged, or cannot be read, may be for any epoch. */
void pgctl_read_pledge(struct pgctl *pgctl);

/* Path of the socket on which the guard of this member listens. */
status pgctl_guard_socket(char *ret_path, size_t size, const struct config *config, struct error *error) must_check;
