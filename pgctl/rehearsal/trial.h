/* Tries settings before they are recorded. PostgreSQL's own program reads the parameters, without starting a server.
 * Then the server that runs is asked: it knows the parameters of its extensions, and which ones need a restart, and it
 * reads the lines of pg_hba.conf and pg_ident.conf. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In pg_hba.conf, the lines that are tried stand behind these, at the end of the file. */
#define TRIAL_GUARD "local all,replication all reject\nhost all,replication all all reject\n"

enum trial_file { TRIAL_HBA, TRIAL_IDENT, TRIAL_FILES };

struct trial {
    const struct rehearsal *rehearsal; /* which has what pgctl lends */
    uint64_t index;                    /* of the draft */
    struct child *child;
    struct session *session;
    enum trial_file file;     /* whose lines are tried */
    unsigned first_line;      /* of these in the file */
    char **argv;              /* of PostgreSQL's program */
    char *names;              /* of the parameters: "\nwork_mem\n" */
    char *known;              /* all names that PostgreSQL's program tells, one a line */
    char *values;             /* rows for the server */
    char *lines[TRIAL_FILES]; /* "" = none */
    char overridden[100];     /* see tried_overridden of the facts */
    bool restarts;            /* a parameter takes effect only at the next start */
    bool lowers;              /* then it has fewer connections, or less of what standbys need as much of */
};

/* Tries the lines of a draft (model/document.h), and tells the outcome in the facts. `index` names the draft. */
void trial_begin(struct trial *trial, uint64_t index, const char *draft);

/* trial_server.c: goes on with the server that runs, and ends the trial. `fault`: "" = there is none. */
void trial_ask_server(struct trial *trial);
void trial_end(struct trial *trial, const char *fault);
void trial_close(struct trial *trial); /* without an outcome */
