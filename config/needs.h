/* What the users' databases need from a host. The primary lists that in a file of its data directory, as far as its own
 * host or that of an earlier primary had it. Standbys keep a copy and try each line; a host that joins gets the list
 * before it changes anything. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define NEEDS_FILE "ttorch.needs"

enum need_kind {
    NEED_LIBC,       /* the sort order of a locale of the C library */
    NEED_ICU,        /* that of an ICU locale */
    NEED_LOCALE,     /* a locale without which a database lets nobody in */
    NEED_DICTIONARY, /* the files of a text search dictionary */
    NEED_LIBRARY,    /* of a C function, or one that is preloaded for a role or a database */
    NEED_PRELOAD,    /* a library of the server's settings. Only for a new host: members check their own settings */
    NEED_FILE,       /* a file outside of the data directory that a setting names. The same */
    NEED_SETTING,    /* "timezone=US/Eastern": a time zone or locale of the server, a role, database or function */
    NEED_PROCESSOR,  /* its architecture: x86_64 and aarch64 compare bytes differently, as in indexes of pg_trgm */
    NEED_KINDS
};

struct need {
    enum need_kind kind;
    char name[256];
    uint32_t database, object; /* the oids of one database and one object in it that need this; 0 = none */
    /* On the primary. Of a sort order: its version, a space, and a hash of sorted words. Of a library: the search path.
     * Of the processor: its architecture. */
    char state[256];
    char user[100]; /* who needs it: "the database shop", or the name of a setting */
};

/* NEED_KINDS if the word is none, such as one of a later release. */
enum need_kind need_kind_of(const char *word);
/* Reads the next need of a list, and returns the rest. NULL: there is no more. */
const char *need_read(const char *list, struct need *ret_need);
/* This host's, as "uname -m" prints it. The text lasts until this thread's next call. */
const char *need_own_architecture(void);
/* True if this is the primary's processor, and this host has another architecture. */
bool need_is_other_processor(const struct need *need);
/* Writes one line. A control character in a text becomes a question mark. */
void need_print(FILE *out, const struct need *need);
