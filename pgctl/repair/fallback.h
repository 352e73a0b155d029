/* Settings with which PostgreSQL has started. Somebody may change one that is read only at a start, to a value that is
 * right by itself, and with which PostgreSQL cannot start: a library that is not there, more memory than the host has,
 * or wal_level = minimal beside an archive. Nobody notices before the next start. That start then uses the former
 * values, and a problem says which, why, and how to solve it. The same holds for pg_hba.conf. The files of others stay
 * as they are, but for pg_hba.conf, which is set aside. */
#pragma once
#include <stdbool.h>

#include "base/error.h"

struct pgctl;
struct rehearsal;

#define FALLBACK_MAX 16 /* settings that have changed since the last start */

struct fallback {
    char settings[FALLBACK_MAX][320]; /* "name=value", in use at this start; `count` of them */
    unsigned count;
    char held[FALLBACK_MAX][320]; /* former TLS settings: one is used only if PostgreSQL complains of the new value */
    unsigned held_count;
    char names[160];  /* of these, for people */
    char reason[160]; /* why PostgreSQL did not start without them */
    char repair[48];  /* what to do: the settings are as before, but what one needs is gone; "" = they have changed */
    bool hba_is_back; /* the former pg_hba.conf */
};

struct kept_setting {
    char name[64], value[320];
};

/* A check of the rehearsal: keeps the settings of the server that runs, and tells what it did not start with. */
void fallback_check(struct rehearsal *rehearsal);
/* The server has loaded all of pg_hba.conf, or could. */
void fallback_keep_hba(struct pgctl *pgctl);

/* The next start is tried with what the files say. */
void fallback_forget(struct pgctl *pgctl);
/* After a start that has failed: the settings of the last start that can come back, from index 0 on. False: there are
 * no more. */
bool fallback_kept_setting(const struct pgctl *pgctl, unsigned index, struct kept_setting *ret_setting);
/* The next start uses the kept value if the files give another one. `now` is what `postgres -C` has printed. */
void fallback_compare(struct pgctl *pgctl, const struct kept_setting *kept, const char *now);
/* After all were compared. False: none differs, so that the failure has another cause. */
bool fallback_found(struct pgctl *pgctl, const struct error *reason);
/* The settings are as at the last start, but a library, a key or memory that one needs is gone. True: the next start
 * does without. It can be called again for the next reason. */
bool fallback_substitute(struct pgctl *pgctl, const struct error *reason);
/* The server has started; if that is due to its former settings, this is told. */
void fallback_worked(struct pgctl *pgctl);
/* `log` is what the server has logged. True: it could not read pg_hba.conf, and the former one is back. */
bool fallback_hba(struct pgctl *pgctl, const char *log);
/* A file that was being written when the power was lost may be empty. True: pg_hba.conf was empty or missing, and the
 * one with which PostgreSQL ran is back. */
bool fallback_restore_hba(struct pgctl *pgctl);
/* Adds "-c" and a setting for each one in use to the command line of `postgres`. */
void fallback_arguments(const struct pgctl *pgctl, const char *argv[], unsigned *count);
