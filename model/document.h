/* The settings that the cluster's members have in common, and how they came to be. The document lies beside the
 * Topology in snapshots, as it may be large. Every member has the same one, byte for byte.
 *
 * `settings` has a line for each: "SCOPE NAME VALUE". SCOPE is `all`, `primary`, `standbys`, or `@` and a member's
 * name. NAME is a parameter of PostgreSQL; or `pg_hba`, `pg_hba_removed` or `pg_ident`, which may have many lines, in
 * their order.
 *
 * A change is made of lines that begin with + (a value), - (none any more), or ~ (ALTER SYSTEM sets it no more). It is
 * collected as a draft, in parts, which every member tries before it is recorded. `was` of a part says how many bytes
 * came before it: only a first part begins a new draft. */
#pragma once
#include <stddef.h>

#include "model/topology.h"

#define DOCUMENT_BYTES_MAX 196608 /* 1,000 lines of pg_hba and 500 parameters have some 100 kB */
#define CHANGES_BYTES_MAX  131072 /* the older changes are forgotten */

/* Lines that no member's pg_hba.conf may have outside the cluster's own. It needs PROTOCOL_OF_GRANTS. */
#define HBA_REMOVED_LIST "pg_hba_removed"

struct document {
    uint64_t index; /* of the command that recorded a change last */
    uint64_t draft; /* number of the change that is being collected; 0 = none is */
    uint64_t trial; /* index of the command since which members try the draft; 0 = it is not complete */
    char settings[DOCUMENT_BYTES_MAX];
    char changes[CHANGES_BYTES_MAX]; /* oldest first: "=INDEX WALL_MS WHY", and its lines with + and - */
    char draft_text[DOCUMENT_BYTES_MAX];
};

struct document_line {
    char scope[NAME_MAX_LENGTH + 2];
    char name[64];
    const char *value; /* not terminated */
    size_t length;
};

/* Reads the line at `at`, and returns where the next one begins; NULL if there is none. */
const char *document_next(const char *at, struct document_line *ret_line);
/* Whether a line of this scope counts for a member. */
bool document_counts(const char *scope, const char *member, bool is_primary);
/* Names that may have several lines. */
bool document_is_list(const char *name);

/* Its lines. False: they are too long for one command. */
bool document_set_text(ChangeDocument *change, const char *text);
/* What a command may carry. */
status document_judge(const ChangeDocument *change, struct error *error) must_check;
/* Whether there is room for what this step adds to the draft; and once it is complete, for the settings with the draft.
 * Lines without room would be left out in silence. */
status document_has_room(const struct document *document, const ChangeDocument *change, struct error *error) must_check;
/* Carries out a command that topology_apply has applied. */
void document_apply(struct document *document, uint64_t index, const Command *command);

/* What readers and the log get of the reason of the command at `index`. The reason of a change of settings has their
 * values, so only the names remain. `document` can be NULL: then the names are left out, too. */
void document_public_reason(const struct document *document, uint64_t index, const char *reason,
                            char ret_text[static REASON_MAX_LENGTH + 1]);

/* As a field of a snapshot, behind its other bytes: how many were added, 0 if there is no room. */
size_t document_encode(const struct document *document, uint8_t *buffer, size_t size);
/* From a whole snapshot; one of an older release has none, and gives an empty document. */
status document_decode(struct document *ret_document, const uint8_t *bytes, size_t length,
                       struct error *error) must_check;
