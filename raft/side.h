/* What a member remembers of the other histories of its cluster, in `<directory>/side`. A member that has met none has
 * no such file. */
#pragma once
#include "raft/consensus.h"
#include "raft/identity.h"

struct side {
    enum consensus_stop stop;
    uint64_t other_id; /* with `stop`: the cluster that continues; 0 = unknown */
    uint32_t other_line;
    struct consensus_mark other_mark;
    uint64_t overruled_id;   /* the cluster against which an operator has kept this one */
    uint64_t copied_from;    /* the origin of the cluster of which this one is an independent copy */
    bool other_had_majority; /* with `stop`: so it may have served clients since */
    bool has_forked;         /* another history has used the same numbers for other epochs and timelines */
};

status side_read(struct side *ret_side, const char *directory, struct error *error) must_check;
status side_write(const struct side *side, const char *directory, struct error *error) must_check;
/* Lets a member that has stopped use its Raft log again at the next consensus_open, with this identity. */
status side_resume(struct side *side, const struct identity *identity, const char *directory,
                   struct error *error) must_check;
