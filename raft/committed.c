#include "raft/committed.h"

#include "base/checksum.h"
#include "raft/packed.h"

static uint32_t digest_command(const uint8_t *command, size_t length) { return crc32_update(0, command, length) | 1; }

uint32_t committed_digest(const struct raft_entry *entry) {
    const uint8_t *command;
    size_t length;
    bool is_command = entry->type == RAFT_COMMAND && packed_open(entry->buf.base, entry->buf.len, &command, &length);
    return is_command ? digest_command(command, length) : 0;
}

static void begin_at(struct committed *committed, uint64_t index) {
    committed->first = index;
    committed->last = index - 1;
    committed->has_skipped = false;
}

static void append(struct committed *committed, uint32_t digest) {
    committed->digests[++committed->last % COMMITTED_KEPT] = digest;
    if (committed->last - committed->first == COMMITTED_KEPT)
        committed->first++;
    if (digest != 0 && committed->last > committed->newest.index)
        committed->newest = (struct consensus_mark){committed->last, digest};
}

void committed_load(struct committed *committed, uint64_t snapshot_index, uint64_t first,
                    const struct raft_entry *entries, size_t count) {
    const struct consensus_mark mark = committed->newest;
    bool has_mark = mark.index >= first && mark.index - first < count &&
                    committed_digest(&entries[mark.index - first]) == mark.digest;
    uint64_t end = has_mark && mark.index > snapshot_index ? mark.index : snapshot_index;
    begin_at(committed, first);
    for (size_t i = 0; i < count && first + i <= end; i++)
        append(committed, committed_digest(&entries[i]));
    committed->has_skipped = committed->last < snapshot_index;
}

void committed_add(struct committed *committed, uint64_t index, const uint8_t *command, size_t length) {
    if (index <= committed->last)
        return;
    if (committed->has_skipped || committed->last == 0 || index - committed->last > COMMITTED_KEPT)
        begin_at(committed, index);
    while (committed->last + 1 < index)
        append(committed, 0);
    append(committed, digest_command(command, length));
}

enum committed_match committed_compare(const struct committed *committed, struct consensus_mark mark) {
    bool is_newest = mark.index == committed->newest.index;
    if (mark.index == 0 || (!is_newest && (mark.index < committed->first || mark.index > committed->last)))
        return COMMITTED_UNKNOWN;
    uint32_t digest = is_newest ? committed->newest.digest : committed->digests[mark.index % COMMITTED_KEPT];
    return digest == mark.digest ? COMMITTED_SAME : COMMITTED_DIFFERS;
}
