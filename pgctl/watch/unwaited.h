/* Finds on the primary what lets commits skip the wait for standbys, so that a failover can lose them: settings of
 * roles and databases, subscriptions, functions that lower synchronous_commit, and unlogged tables. docs/REPLICATION.md
 * also lists the ways that leave no trace in the catalog. */
#pragma once
#include <libpq-fe.h>

#include "base/time.h"
#include "model/facts.h"
#include "pgctl/state/search_budget.h"

struct pgctl;
struct session;

/* The first of several things of one kind. */
struct finding {
    unsigned count;
    char name[100];
    char remedy[REASON_MAX_LENGTH + 1];
};

struct unwaited {
    struct session *session; /* in the database that is being searched; NULL = none is */
    unsigned at;             /* that database */
    unsigned count;
    struct searched_database {
        char name[64];
        uint64_t changes, searched_changes; /* rows written in it: now, and before the last search */
        nsec searched_at;                   /* 0 = never */
        bool has_failed;                    /* the last search */
        struct finding functions, unlogged;
    } * databases;
    struct search_budget budget;
    char settings[REASON_MAX_LENGTH + 1]; /* found in the shared catalogs: "role app, subscription feed in shop" */
    char remedy[REASON_MAX_LENGTH + 1];   /* for the first of them */
    char waiting_subscriptions[100];      /* those that wait for standbys */
    struct problems problems;
};

/* Reads the catalogs that all databases share. Its rows are for unwaited_judge. */
extern const char unwaited_sql[];
/* Updates the facts, and begins to search the databases that have changed. */
void unwaited_judge(struct pgctl *pgctl, const PGresult *found);
/* The server has gone, or is another one. */
void unwaited_forget(struct pgctl *pgctl);
