#include "daemon/api/failovers.h"

#include <stdlib.h>
#include <string.h>

/* ---- the record of one failover ---- */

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

/* ---- the list ---- */

static const double bounds[FAILOVER_BUCKETS] = {0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30}; /* seconds */

/* Of the seal that ended the epoch before. CAUSE_UNKNOWN: it was a switch between two major versions. */
static Cause cause_of(const History *history, unsigned opened) {
    for (unsigned i = opened; i-- > 0 && history->entries[i].kind != HISTORY_OPENED;)
        if (history->entries[i].kind == HISTORY_SEALED)
            return failover_is_upgrade(history, i) ? CAUSE_UNKNOWN : failover_cause(&history->entries[i]);
    return CAUSE_OTHER;
}

static void count_one(struct failovers *failovers, const Topology *topology, const History *history, unsigned opened) {
    Step steps[STEPS_MAX];
    unsigned count = failover_steps(topology, &history->entries[opened], steps);
    double seconds = count > 0 ? (double)steps[count - 1].after_ms / 1000 : 0;
    Cause cause = cause_of(history, opened);
    if (cause == CAUSE_UNKNOWN)
        return;
    failovers->by_cause[cause]++;
    failovers->count++;
    failovers->seconds += seconds;
    for (unsigned i = 0; i < FAILOVER_BUCKETS; i++)
        failovers->buckets[i] += seconds <= bounds[i];
}

void failovers_take(struct failovers *failovers, const Topology *topology, const History *history) {
    for (unsigned i = 0; i < history->entries_count; i++) {
        const HistoryEntry *entry = &history->entries[i];
        bool is_new = failovers->begun && entry->index > failovers->seen_index;
        if (is_new && entry->kind == HISTORY_OPENED && entry->epoch > 1)
            count_one(failovers, topology, history, i);
    }
    if (history->entries_count > 0)
        failovers->seen_index = history->entries[history->entries_count - 1].index;
    failovers->begun = true;
}

void failovers_print(const struct failovers *failovers, FILE *out, const char *labels) {
    fprintf(out, "# HELP ttorch_failovers_total Changes of primary since ttorchd started, by cause\n"
                 "# TYPE ttorch_failovers_total counter\n");
    for (Cause i = CAUSE_SWITCHOVER; i <= CAUSE_OTHER; i++)
        fprintf(out, "ttorch_failovers_total{%s,cause=\"%s\"} %u\n", labels, failover_cause_name(i),
                failovers->by_cause[i]);
    fprintf(out, "# HELP ttorch_failover_duration_seconds How long each took, until a first commit was safe\n"
                 "# TYPE ttorch_failover_duration_seconds histogram\n");
    for (unsigned i = 0; i < FAILOVER_BUCKETS; i++)
        fprintf(out, "ttorch_failover_duration_seconds_bucket{%s,le=\"%g\"} %u\n", labels, bounds[i],
                failovers->buckets[i]);
    fprintf(out, "ttorch_failover_duration_seconds_bucket{%s,le=\"+Inf\"} %u\n", labels, failovers->count);
    fprintf(out, "ttorch_failover_duration_seconds_sum{%s} %g\n", labels, failovers->seconds);
    fprintf(out, "ttorch_failover_duration_seconds_count{%s} %u\n", labels, failovers->count);
}
