/* The interface of PostgreSQL's official image: its variables and its command line. */
#pragma once
#include <wordexp.h>

#include "config/container/defaults.h"

/* What applies when the cluster's first data directory is made. */
struct official {
    char password[OFFICIAL_VALUE_MAX]; /* "" = none */
    char database[OFFICIAL_VALUE_MAX];
    char hba_line[OFFICIAL_VALUE_MAX + 32];
    bool trusts;               /* that line admits clients without a password */
    const char *socket_method; /* for roles other than the superuser */
    wordexp_t initdb_words;
};

/* To be called before environment_clean. It hides the password from the programs that ttorchd starts. */
void official_take(void);
/* Sets PGUSER and the like again, for the init scripts. */
void official_give_back(void);
/* FAILED: a variable is invalid, or asks for something that ttorch does not do. The password is required if the member
 * `is_new`. After OK, the caller calls official_free. */
status official_read(struct official *ret_official, const struct config *config, bool is_new,
                     struct error *error) must_check;
void official_free(struct official *official);
/* Fails if LC_ALL or the like asks for another locale than LANG, which alone reaches initdb. */
status official_check_locale(struct error *error) must_check;

/* Turns the command of a container into the program to run: "postgres" means ttorchd. NULL: the command is refused. */
char *const *official_command(char *const *words, struct error *error);

/* The official image declares one of these as its volume. */
#define OUTER_VOLUME "/var/lib/postgresql"
#define INNER_VOLUME OUTER_VOLUME "/data"

/* Whether official_take has found PGDATA as the official image sets it. */
bool official_has_default_pgdata(void);
