#include "api/failover_record.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

Cause failover_cause(const HistoryEntry *sealed) {
    static const struct {
        const char *words;
        Cause cause;
    } former[] = {{"for the switchover", CAUSE_SWITCHOVER},
                  {" have lost contact with ", CAUSE_HOST},
                  {" have not heard from ", CAUSE_HOST},
                  {" reports: ", CAUSE_SERVER}};
    if (sealed->cause != CAUSE_UNKNOWN)
        return (unsigned)sealed->cause < CAUSE_OTHER ? sealed->cause : CAUSE_OTHER;
    for (unsigned i = 0; i < sizeof former / sizeof *former; i++)
        if (strstr(sealed->reason, former[i].words) != NULL)
            return former[i].cause;
    return CAUSE_OTHER;
}

/* After a switchover's seal, only the command Exchange begins an epoch with a note. */
bool failover_is_upgrade(const History *history, unsigned sealed) {
    const HistoryEntry *seal = &history->entries[sealed], *end = history->entries + history->entries_count;
    for (const HistoryEntry *entry = seal + 1; seal->cause == CAUSE_SWITCHOVER && entry < end; entry++)
        if (entry->epoch > seal->epoch)
            return entry->kind == HISTORY_NOTE && entry->member != 0;
    return false;
}

const char *failover_cause_name(Cause cause) {
    static const char *const names[] = {"unknown", "switchover", "server", "host", "other"};
    _Static_assert(sizeof names / sizeof *names == _Cause_ARRAYSIZE, "each cause has a name");
    return names[cause];
}

/* "m2 is writable in epoch 5: sealed +8 ms, m2 +39 ms, acknowledged +131 ms" */
static unsigned convert_former_steps(const Topology *topology, const char *reason, Step ret_steps[STEPS_MAX]) {
    unsigned count = 0;
    for (const char *at = strstr(reason, ": "); at != NULL && count < STEPS_MAX; at = strstr(at + 2, ", ")) {
        char word[NAME_MAX_LENGTH + 1], digits[10];
        int length = 0;
        if (sscanf(at + 2, "%31s +%9[0-9] ms%n", word, digits, &length) != 2 || length == 0)
            break;
        Step step = {.kind = STEP_ACKNOWLEDGED, .after_ms = (uint32_t)strtoul(digits, NULL, 10)};
        while (step.kind > STEP_ANSWERED && strcmp(step_name(step.kind), word) != 0)
            step.kind--;
        const Member *member = step.kind == STEP_ANSWERED ? topology_member_named(topology, word) : NULL;
        step.member = member != NULL ? member->id : 0;
        ret_steps[count++] = step;
    }
    return count;
}

static int compare_steps(const void *left, const void *right) {
    const Step *a = left, *b = right;
    if (a->after_ms != b->after_ms)
        return a->after_ms < b->after_ms ? -1 : 1;
    if ((a->kind == STEP_SEALED) != (b->kind == STEP_SEALED))
        return a->kind == STEP_SEALED ? -1 : 1;
    return a->kind != b->kind ? (int)a->kind - (int)b->kind : (a->member > b->member) - (a->member < b->member);
}

unsigned failover_steps(const Topology *topology, const HistoryEntry *opened, Step ret_steps[STEPS_MAX]) {
    unsigned count = opened->steps_count;
    memcpy(ret_steps, opened->steps, count * sizeof *ret_steps);
    if (count == 0)
        count = convert_former_steps(topology, opened->reason, ret_steps);
    qsort(ret_steps, count, sizeof *ret_steps, compare_steps);
    return count;
}

const Failover *failover_find_last(const History *history) {
    return history->failovers_count > 0 ? &history->failovers[history->failovers_count - 1] : NULL;
}
