#include "raft/side.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"

#define SIDE_FILE "%s/side"

status side_read(struct side *ret_side, const char *directory, struct error *error) {
    enum {
        STOP,
        OTHER_ID,
        OTHER_LINE,
        OVERRULED_ID,
        COPIED_FROM,
        HAS_FORKED,
        OTHER_INDEX,
        OTHER_DIGEST,
        HAD_MAJORITY,
        NUMBERS
    };
    uint64_t numbers[NUMBERS] = {0};
    char *text;
    if (file_read_checked(&text, STR_FORMAT(SIDE_FILE, directory), error) != OK)
        return FAILED;
    char *at = text;
    for (unsigned i = 0; i < NUMBERS && text != NULL; i++)
        numbers[i] = strtoull(at, &at, 16);
    free(text);
    /* Release 0.4.0 knows only the file that identity_is_replaced reads, so that file decides whether it has stopped.
     */
    bool has_cause = numbers[STOP] != STOP_NONE && numbers[STOP] <= STOP_COPY;
    *ret_side = (struct side){.stop = !identity_is_replaced(directory) ? STOP_NONE
                                      : has_cause                      ? (enum consensus_stop)numbers[STOP]
                                                                       : STOP_REPLACED,
                              .other_id = numbers[OTHER_ID],
                              .other_line = (uint32_t)numbers[OTHER_LINE],
                              .other_mark = {numbers[OTHER_INDEX], (uint32_t)numbers[OTHER_DIGEST]},
                              .overruled_id = numbers[OVERRULED_ID],
                              .copied_from = numbers[COPIED_FROM],
                              .other_had_majority = numbers[HAD_MAJORITY] != 0,
                              .has_forked = numbers[HAS_FORKED] != 0};
    return OK;
}

status side_write(const struct side *side, const char *directory, struct error *error) {
    const char *text =
        STR_FORMAT("%x %" PRIx64 " %" PRIx32 " %" PRIx64 " %" PRIx64 " %d %" PRIx64 " %" PRIx32 " %d\n", side->stop,
                   side->other_id, side->other_line, side->overruled_id, side->copied_from, side->has_forked,
                   side->other_mark.index, side->other_mark.digest, side->other_had_majority);
    return file_write_checked(STR_FORMAT(SIDE_FILE, directory), 0600, text, error);
}

/* After a crash in between, the member has still stopped, and the step can be repeated. */
status side_resume(struct side *side, const struct identity *identity, const char *directory, struct error *error) {
    if (side_write(side, directory, error) != OK || identity_write(identity, directory, error) != OK ||
        path_remove(STR_FORMAT("%s/given_up", directory), error) != OK)
        return FAILED;
    return path_remove(STR_FORMAT("%s/replaced", directory), error);
}

/* ---- what an operator decides ---- */

static status begin_new_cluster(struct identity *identity, struct side *side, bool is_independent,
                                struct error *error) {
    identity->origin = identity_origin(identity);
    identity->recovering = true;
    identity->bootstrapping = identity->rejoining = false;
    side->overruled_id = 0;
    if (identity_random(&identity->cluster_id, error) != OK)
        return FAILED;
    if (is_independent) {
        side->copied_from = identity->origin;
        side->has_forked = true;
        identity->origin = identity->cluster_id;
    }
    return OK;
}

static status recover_locked(const char *directory, enum consensus_recovery kind, struct error *error) {
    struct identity identity;
    struct side side;
    bool is_independent = kind == RECOVERY_AS_COPY;
    if (identity_load(&identity, directory, error) != OK || side_read(&side, directory, error) != OK)
        return FAILED;
    if (identity.cluster_id == 0 || !identity.log_begun)
        return error_set(error, "%s belongs to no cluster yet", directory);
    if (side.stop != STOP_NONE) /* the other line is unknown if only a refusal of 0.4.0 has told of it */
        identity.line = side.other_line > identity.line ? side.other_line : identity.line + 1;
    identity.line++;
    if (kind == RECOVERY_AS_ORIGINAL && side.copied_from != 0) {
        identity.origin = side.copied_from;
        side.copied_from = 0;
    }
    if (side.stop == STOP_REPLACED && kind == RECOVERY_PLAIN) {
        side.overruled_id = side.other_id;
        side.has_forked = true;
    } else if (begin_new_cluster(&identity, &side, is_independent, error) != OK) {
        return FAILED;
    }
    return side_resume(&side, &identity, directory, error);
}

status consensus_recover(const char *directory, enum consensus_recovery kind, struct error *error) {
    struct identity locked;
    if (identity_lock(&locked, directory, error) != OK)
        return FAILED;
    status result = recover_locked(directory, kind, error);
    identity_close(&locked);
    return result;
}
