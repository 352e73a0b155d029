/* Chooses PostgreSQL's programs, and the settings that they accept.
 *
 * Without a major upgrade these are the programs of postgresql.bin_directory. With one, they have the version of the
 * member's own data directory, or else that of the cluster. The edition for the side of an upgrade is prepared in
 * advance, because clients wait while it becomes live. */
#pragma once
#include "base/time.h"
#include "model/problem.h"
#include "pgctl/settings/rejected.h"

struct pgctl;

struct edition {
    struct config *config; /* has its bin_directory, and none of the parameters that it rejects; NULL = not prepared */
    unsigned server_version;
    struct problems refused;
    struct rejected of_document; /* always empty without an upgrade */
};

struct editions {
    struct config *given;        /* as the last reload brought it */
    unsigned major;              /* of the cluster; 0 = it has never changed */
    unsigned noted;              /* see config/programs.h */
    struct rejected of_document; /* by the live version */
    struct edition next;
    char *next_settings;     /* all that the users have set, */
    struct rejected of_next; /* and what `next` rejects of that */
    struct problems missing; /* programs that are needed now */
    struct problems former;  /* of what the former version has left on this host */
    nsec look_due;
};

/* Takes over `given`, which is malloc'ed, and makes pgctl->config of it. Only the first call can fail. */
status editions_load(struct pgctl *pgctl, struct config *given, struct error *error) must_check;
void editions_free(struct editions *editions);
/* Changes the programs if PostgreSQL is down, and the data directory or the cluster has another version. */
void editions_update(struct pgctl *pgctl);
/* Does so now and then, and prepares the edition of the side. */
void editions_look(struct pgctl *pgctl);
/* Makes sure that `next` has this version, and that `of_next` is up to date. */
status editions_prepare(struct pgctl *pgctl, unsigned major, struct error *error) must_check;

/* For `ttorchd --check`: sets the bin_directory that ttorchd would use. */
status editions_choose_programs(struct config *config, struct error *error) must_check;
