#include "model/applying.h"

#include "base/str.h"

enum applied void_because(struct error *why, const char *fact) {
    (void)error_set(why, "%s", fact);
    return VOID_COMMAND;
}

void list_remove(void *list, pb_size_t *count, const void *item, size_t size) {
    char *bytes = list;
    size_t at = (size_t)((const char *)item - bytes), end = --*count * size;
    memmove(bytes + at, bytes + at + size, end - at);
    memset(bytes + end, 0, size);
}

/* Notes, such as changes of settings, take at most half of a full history: many of them must not push out the changes
 * of primary. Release 0.3 always drops the oldest entry, and all members must have the same state. */
static unsigned find_entry_to_drop(const History *history, const Command *command) {
    unsigned notes = 0, oldest_note = 0;
    for (unsigned i = history->entries_count; i-- > 0;)
        if (history->entries[i].kind == HISTORY_NOTE) {
            notes++;
            oldest_note = i;
        }
    return notes >= HISTORY_MAX / 2 && command->version >= PROTOCOL_OF_GRANTS ? oldest_note : 0;
}

HistoryEntry *remember(const struct applying *applying, HistoryKind kind, uint32_t epoch, uint32_t member) {
    History *history = applying->history;
    const Command *command = applying->command;
    if (history->entries_count == HISTORY_MAX) {
        unsigned at = find_entry_to_drop(history, command);
        memmove(&history->entries[at], &history->entries[at + 1], sizeof(HistoryEntry) * (HISTORY_MAX - 1 - at));
        history->entries_count--;
    }
    HistoryEntry *entry = &history->entries[history->entries_count++];
    memset(entry, 0, sizeof *entry);
    entry->index = applying->index;
    entry->wall_ms = command->wall_ms;
    entry->kind = kind;
    entry->epoch = epoch;
    entry->member = member;
    STR_SET(entry->reason, "%s", command->reason);
    return entry;
}
