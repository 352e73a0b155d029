/* Checks of the rehearsal: this host could serve the applications as their primary. serving.c checks what the member's
 * own settings and server show. On the primary, needs_search.c finds what the databases need (config/needs.h).
 * needs_try.c tries that on every member: the primary records the results, and a standby compares its own with them.
 * Each member reports what it lacks.
 *
 * The problems outlast a restart of PostgreSQL, because a failover may choose this member before the next round. They
 * do not outlast the daemon, so a failover waits until the sort order is checked, or is reported as unknown. */
#pragma once
#include <libpq-fe.h>

#include "base/time.h"
#include "config/needs.h"
#include "model/problem.h"
#include "pgctl/state/search_budget.h"

/* For SQL: a "name=value", as in setconfig, that is a NEED_SETTING. It has no character that needs quoting. */
#define HOST_SETTING "'^(timezone|timezone_abbreviations|lc_monetary|lc_numeric|lc_time)=[A-Za-z0-9_./@+-]+$'"

struct rehearsal;

struct served_database {
    uint32_t oid;
    char name[64];
    char changes[48], searched_changes[48]; /* differs after a row of it, or its own row, was written */
    nsec searched_at;                       /* 0 = never */
    char *needs;                            /* NULL = no search has succeeded */
    char invalid_index[280];                /* one of them, with its schema and SQL's quotes */
    char outdated[100];                     /* a collation of it whose recorded version is not that of this host */
};

struct tried_need {
    struct need need;
    bool is_known;
    unsigned misses;                                /* tries without a result, one after the other */
    char trouble[96];                               /* why the last of them had none */
    char state[sizeof((struct need *)NULL)->state]; /* on this host */
    char fault[128];                                /* why this host cannot provide it; "" = it can */
};

struct serving {
    struct problems problems, found;   /* of the last round that got through these checks; of this one */
    struct served_database *databases; /* that let clients in, by oid */
    unsigned databases_count;
    char *settings_needs; /* those of the settings, as a list */
    char library_path[1024];
    struct tried_need *tried;
    unsigned tried_count;
    unsigned at; /* the database that is searched, or the need that is tried */
    struct search_budget budget;
    unsigned searches;     /* of this round */
    nsec searches_began;   /* the same */
    bool is_behind;        /* a database has never been searched */
    bool is_awaited;       /* the data directory's list has a sort order, and this server has not tried it yet */
    uint32_t sort_changes; /* of that list */
};

/* The check. It goes on with needs_search on the primary, and ends with needs_try. */
void serving_check(struct rehearsal *rehearsal);
void needs_search(struct rehearsal *rehearsal);
/* Takes `list`, and frees it. */
void needs_try(struct rehearsal *rehearsal, char *list);
/* This round cannot try any need. The problems of the last round stay. */
void needs_miss(struct rehearsal *rehearsal, const char *why);
/* The server or the list is another one. Notes whether a failover must wait for the next check. */
void serving_expect(struct rehearsal *rehearsal);
void serving_close(struct rehearsal *rehearsal);

/* NULL: there is no such database here, or it lets nobody in. */
struct served_database *serving_database(const struct serving *serving, uint32_t oid);
/* The list in the data directory, to be freed; NULL = there is none. */
char *needs_load(const struct rehearsal *rehearsal);
/* How often a sort order in the list has changed, as after an upgrade of the primary's host. `list` may be NULL. */
uint32_t needs_sort_changes(const char *list);
/* Returns true if the list in the data directory was another one. An empty list has no file. */
bool needs_store(struct rehearsal *rehearsal, const char *list);
