/* The history of a timeline, as PostgreSQL's history file gives it: its ancestors, and where each was left.
 *
 * The positions in such a file need not ascend. A recovery that stops at a target copies the file of the timeline that
 * it was told to follow, even if it stopped on an ancestor of that. A later entry then overrules the earlier ones, as
 * it does in PostgreSQL. Here they do ascend: a timeline that the history never reached ends where its parent ends. */
#pragma once
#include "model/topology.h"

#define TIMELINES_MAX 1024 /* of a longer history, the oldest are left out */

struct timelines {
    uint32_t newest;
    unsigned count;
    Position ends[TIMELINES_MAX]; /* the oldest ancestor first */
};

/* `text` is the history file of `newest`, or NULL if there is none. */
void timelines_parse(struct timelines *ret_timelines, uint32_t newest, const char *text);
/* Whether the WAL of that timeline is part of the history up to `lsn`. */
bool timelines_have(const struct timelines *timelines, uint32_t timeline, uint64_t lsn);
/* The timeline that has the byte at `lsn`. */
uint32_t timelines_find(const struct timelines *timelines, uint64_t lsn);
/* Where the history left the timelines up to `ancestor`. The LSN is 0 if it has none of them. */
Position timelines_left_at(const struct timelines *timelines, uint32_t ancestor);
