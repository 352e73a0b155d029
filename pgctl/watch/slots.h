/* Keeps, without being asked: a physical slot for every other data member, advanced as far as it needs the WAL no more;
 * and on a primary the login with which they come. */
#pragma once
#include <uv.h>

#include "model/operation.h"
#include "net/session.h"
#include "pgctl/settings/hba.h"

struct pgctl;

#define SLOTS_STATEMENTS_MAX (3 * DATA_MEMBERS_MAX + 2 * SUBSCRIBERS_MAX + 11)

struct slots_keeper {
    struct session *session;
    uv_timer_t tick;
    uv_fs_event_t watch; /* of pg_replslot */
    bool known;          /* pgctl_keep_slots has been called */
    bool let_in;         /* pg_hba.conf has their addresses */
    bool withholds;      /* the last round left out a slot that was missing */
    struct slots wanted;
    struct hosts hosts;    /* addresses of those */
    bool login_made;       /* since it became primary */
    bool login_spare;      /* what pg_rewind needs was granted in template1 */
    uint64_t access;       /* whether a new session of ttorch gets in: changes with that */
    char verifier[512];    /* of the password that it was given then */
    nsec strangers_end_at; /* see strangers.h; 0 = nothing is due */
    char strangers[4096];  /* their addresses, each behind a comma; several hosts fit */
    bool ends_strangers;   /* this round does that */
    bool checkpointed;     /* since it became primary */
    bool frees_wal;        /* this round ends with a checkpoint, for pgctl/space/held_wal.h */
    char restart_for[128]; /* parameters that take effect only at the next start */
    bool check_restart;    /* settings were loaded: tell which of them need a restart */
    uint64_t written_for,
        asked_for;         /* indexes of the cluster's settings: in the files, and at the last such question */
    bool has_new_files;    /* which that question has not seen */
    bool recheck_restart;  /* the next round asks that once more */
    nsec restart_asked_at; /* when that was last asked, */
    nsec restart_known_at; /* and when the question was asked whose answer the facts have */
    struct statements {
        char *list[SLOTS_STATEMENTS_MAX];
        unsigned count, running;
    } statements;         /* of this round */
    bool failed;          /* one of them */
    bool again;           /* asked for a round in this one */
    struct error trouble; /* told last: the same is told once */
};

void slots_open(struct pgctl *pgctl);
void slots_close(struct pgctl *pgctl);
/* SQL, for a parameter's `name`: a restart would not change it. */
#define KEPT_FOR_PREPARED "(name = 'max_prepared_transactions' AND EXISTS (SELECT FROM pg_prepared_xacts))"

/* Begins a round soon: the server came up, became primary, or has other settings. */
void slots_look_soon(struct pgctl *pgctl);
/* PostgreSQL has loaded its settings: asks which of them wait for a restart. */
void slots_check_restart(struct pgctl *pgctl);
/* The same after ttorch has written settings. Until the answer, the facts say that it is not known. */
void slots_check_new_files(struct pgctl *pgctl);
/* The server has gone, or is another one. */
void slots_server_changed(struct pgctl *pgctl);
