/* What a member knows of each subscriber's slot, as the primary (subscribers.h) and as a standby (slot_copies.h). */
#pragma once
#include <libpq-fe.h>

#include "base/process/child.h"
#include "model/facts.h"
#include "model/operation.h"
#include "pgctl/settings/pgconf.h"
#include "pgctl/watch/slots.h"

#define SLOT_STATE_MAX 480 /* hexadecimal digits of a slot's state file */
#define SLOT_SNAPSHOT_MAX \
    1024 /* and of a snapshot; with a longer one a copy is ready after the subscriber has read on */

/* A usable slot, as the primary has it. */
struct primary_slot {
    bool exists;
    bool is_new; /* it has MARK_NEW */
    uint64_t restart_lsn, confirmed_lsn;
    bool two_phase;        /* it decodes transactions when they are prepared */
    uint64_t two_phase_at; /* see TWO_PHASE_AT_OFFSET */
    uint32_t catalog_xmin;
    uint32_t database_oid;                /* 0 = it is physical */
    uint32_t snapshot_bytes;              /* of the snapshot at restart_lsn; 0 = it has none */
    char state[SLOT_STATE_MAX + 1];       /* "" = it cannot be copied now */
    char snapshot[SLOT_SNAPSHOT_MAX + 1]; /* as far as there is room */
};

struct subscribers {
    /* ---- from pgctl_lend ---- */
    struct pgctl *pgctl;
    uv_loop_t *loop;
    struct facts *facts;
    struct statements *statements;
    const struct config *config;
    const struct slots_keeper *slots;
    const struct pgconf *pgconf;
    const char *pgpass_path;
    unsigned server_version;
    /* ---- its own ---- */
    struct subscriber {
        char name[64];
        char sql[300], database[64]; /* waits for a session of its own; sql "" = nothing does */
        nsec failed_at;              /* when PostgreSQL last refused that; 0 = it did not */
        char why[100];               /* what PostgreSQL said then */
        bool was_gone;               /* since an operator dropped it */
        bool was_unready;            /* when this member was last a standby */
        /* as a standby */
        struct primary_slot there, coming; /* by the primary's last answer, and by the one that is being read */
        uint32_t needed_xmin;              /* what the primary's slot needed when our feedback began; 0 = it has not */
        unsigned advanced_for;             /* the number of an answer */
        bool installs;                     /* at the next start */
        bool replaces;                     /* the present copy then */
        nsec installed_at;                 /* 0 once PostgreSQL has taken the copy */
        nsec replaced_from;                /* a usable copy may be dropped from then on; 0 = it stays */
        bool lost_wal;                     /* the WAL of the last copy was gone */
    } list[SUBSCRIBERS_MAX];
    struct session *session; /* runs the `sql` of a slot; NULL = none does */
    char running[64];        /* that slot */
    /* as a standby */
    struct child *child;            /* asks the primary */
    char upstream[1024];            /* the connection string of that primary */
    struct primary_slot *reading;   /* the slot whose lines are being read */
    struct primary_slot coming_own; /* the physical slot through which this member streams */
    uint32_t fed_back;              /* its catalog_xmin; 0 = none yet */
    unsigned answers;
    nsec answered_at;                       /* 0 = this primary has not answered yet */
    bool has_news;                          /* the last answer has caused a round */
    void (*look_soon)(struct pgctl *pgctl); /* begins that round */
    enum slot_copies copies_before;         /* as the last daemon had it, or as it was when slots were last copied */
    bool has_no_logical;                    /* the last round found no logical slot here, in the list or not */
    nsec waits_since; /* since when a slot could be copied here only at the next start; 0 = none */
    nsec syncs_since; /* as the primary: since when a subscription copies a table; 0 = none does */
    struct problems problems;
};

/* subscribers_sql always has one row, for the columns that describe the server. Its column sync_slot has a slot through
 * which a subscription copies a table of the same database, and usual_libraries says that the server looks for
 * libraries only among its own. */
int found_row(const PGresult *found, const char *name); /* -1 = there is no such slot */

/* What is known of the slot of this name, which the cluster's list has. */
struct subscriber *subscriber_of(struct subscribers *all, const char *name);
/* Runs a statement about a logical slot in that slot's database, after those of other slots. Without a database, it is
 * a command for a WAL sender. */
void subscriber_ask(struct subscribers *all, const char *name, const char *database, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
bool subscribers_list_has(const struct slots *wanted, const char *name);
/* This version of PostgreSQL copies logical slots itself. */
bool subscribers_are_synchronized(const struct subscribers *all);
/* Sets or removes a mark of slot_files.h, and logs a failure. */
void subscriber_set_mark(struct subscribers *all, const char *name, const char *mark, bool set);

/* Adds a statement to the round that is under way. A full list ignores it: the next round wants it again. */
void statements_add(struct statements *round, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for an allocated statement, which this function wipes and frees. */
void statements_take(struct statements *round, char *sql);
void statements_forget(struct statements *round);
