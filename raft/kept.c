#include "raft/kept.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/checksum.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/str.h"
#include "raft/internal.h"

/* The file has one line: the cluster's id, the raft id, the index and a checksum, and then the snapshot. All of these
 * are in hexadecimal digits. */
#define STATE_FILE   "%s/observed"
#define HEAD_MAX     80
#define DIGITS       "0123456789abcdef"
#define DIGIT_BITS   4
#define DIGIT_VALUES 16

void consensus_keep_state(struct consensus *consensus, bool keeps) { consensus->kept.is_wanted = keeps; }

/* ---- an observer's file ---- */

static status write_state(struct consensus *consensus, struct error *error) {
    auto_free uint8_t *bytes = memory_require(malloc(SNAPSHOT_BYTES_MAX));
    size_t length = consensus->callbacks.snapshot(consensus->user, bytes, SNAPSHOT_BYTES_MAX);

    if (length == 0)
        return error_set(error, "the cluster's state does not fit into a snapshot");
    auto_free char *text = memory_zeroed(HEAD_MAX + 2 * length);
    char *at = text + snprintf(text, HEAD_MAX, "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx32 " ",
                               consensus->identity.cluster_id, consensus->identity.raft_id, consensus->feed.index,
                               crc32_update(0, bytes, length));
    for (size_t i = 0; i < length; i++) {
        *at++ = DIGITS[bytes[i] >> DIGIT_BITS];
        *at++ = DIGITS[bytes[i] % DIGIT_VALUES];
    }
    return file_write(STR_FORMAT(STATE_FILE, consensus->directory), 0600, text, error);
}

/* Replaces the digits by their bytes, and returns the number of these. */
static size_t decode_digits(char *digits) {
    size_t length = strspn(digits, DIGITS) / 2;
    for (size_t i = 0; i < length; i++)
        digits[i] = (char)(strcspn(DIGITS, (char[]){digits[2 * i], '\0'}) << DIGIT_BITS |
                           strcspn(DIGITS, (char[]){digits[2 * i + 1], '\0'}));
    return length;
}

static status restore_state(struct consensus *consensus, char *text, struct error *error) {
    enum { CLUSTER_ID, RAFT_ID, INDEX, CHECKSUM, NUMBERS };
    uint64_t numbers[NUMBERS];
    for (unsigned i = 0; i < NUMBERS; i++)
        numbers[i] = strtoull(text, &text, DIGIT_VALUES);
    if (numbers[CLUSTER_ID] != consensus->identity.cluster_id || numbers[RAFT_ID] != consensus->identity.raft_id)
        return OK; /* the member has rejoined since */
    text += strspn(text, " ");
    size_t length = decode_digits(text);
    const uint8_t *bytes = (const uint8_t *)text;
    if (crc32_update(0, bytes, length) != numbers[CHECKSUM])
        return error_set(error, "wrong checksum");
    if (consensus->callbacks.judge(consensus->user, bytes, length, numbers[INDEX], error) != OK ||
        consensus->callbacks.restore(consensus->user, bytes, length, error) != OK)
        return FAILED;
    consensus->feed.index = consensus->kept.index = numbers[INDEX];
    consensus->kept.is_wanted = true;
    return OK;
}

void kept_restore(struct consensus *consensus) {
    struct error error;
    if (!consensus_is_observer(consensus) || consensus_damage(consensus) != NULL)
        return;
    const char *path = STR_FORMAT(STATE_FILE, consensus->directory);
    auto_free char *text = file_read(path);
    if (text != NULL && restore_state(consensus, text, &error) != OK)
        consensus_notice(consensus, "ignoring %s: %s", path, error.text);
}

static void track_feed(struct consensus *consensus) {
    struct error error;
    uint64_t index = consensus->kept.is_wanted ? consensus->feed.index : 0;
    if (index == consensus->kept.index)
        return;
    consensus->kept.index = index;
    if (index != 0 && write_state(consensus, &error) == OK)
        return;
    if (index != 0)
        consensus_notice(consensus, "could not store the replicated state: %s", error.text);
    (void)unlink(STR_FORMAT(STATE_FILE, consensus->directory));
}

/* ---- every member ---- */

void kept_tick(struct consensus *consensus) {
    if (consensus_is_observer(consensus))
        track_feed(consensus);
    else if (consensus->kept.is_wanted && consensus->engine.started)
        raft_set_snapshot_threshold(&consensus->engine.raft, 1);
}
