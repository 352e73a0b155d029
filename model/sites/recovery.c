#include "model/sites/recovery.h"

#include <stdio.h>

#include "base/str.h"
#include "model/planted.h"

#define READ_PATIENCE_MS (RECOVERY_AFTER_MS + 5000) /* a disk that hangs must not stop the other members */

#define EACH_RECOVERY_MEMBER(recovery) \
    for (struct recovery_member *at = (recovery)->members; at < (recovery)->members + (recovery)->count; at++)

__attribute__((format(printf, 2, 3))) static enum recovery_state refuse(struct recovery *recovery, const char *format,
                                                                        ...) {
    STR_FORMAT_ARGUMENTS(recovery->refusal, sizeof recovery->refusal, format);
    return RECOVERY_REFUSED;
}

static bool may_be_primary(const struct recovery *recovery, const struct recovery_member *member) {
    const Survivor *report = &member->report;
    return !member->is_observer && !report->is_reading && report->reason[0] == '\0' && report->end.lsn != 0 &&
           strcmp(report->site, recovery->members[0].report.site) == 0;
}

/* Of equals, the member with the longest Raft log loses the fewest changes of settings and members. */
static bool is_better(const struct recovery_member *a, const struct recovery_member *b) {
    int order = position_compare(a->report.end, b->report.end);
    if (order != 0)
        return order > 0;
    if (a->report.applied_index != b->report.applied_index)
        return a->report.applied_index > b->report.applied_index;
    if (a->report.priority != b->report.priority)
        return a->report.priority > b->report.priority;
    return strcmp(a->name, b->name) < 0;
}

static const struct recovery_member *choose_primary(struct recovery *recovery) {
    const struct recovery_member *best = NULL;
    EACH_RECOVERY_MEMBER(recovery) {
        if (may_be_primary(recovery, at) && (best == NULL || is_better(at, best)))
            best = at;
    }
    return best;
}

static enum recovery_state refuse_without_primary(struct recovery *recovery) {
    (void)refuse(recovery, "no member of this site can become the primary");
    EACH_RECOVERY_MEMBER(recovery) {
        if (at->report.reason[0] != '\0' && !at->is_observer)
            STR_ADD(recovery->refusal, "; %s: %s", at->name, at->report.reason);
    }
    return RECOVERY_REFUSED;
}

/* A later timeline can begin before `end`, so this is a lower bound. An earlier one may have been given up before. */
static void add_loss(struct recovery *recovery, Position end, Position other) {
    if (other.timeline >= end.timeline && other.lsn > end.lsn && other.lsn - end.lsn > recovery->lost_bytes)
        recovery->lost_bytes = other.lsn - end.lsn;
}

static uint32_t hash_part(const struct recovery_member *member) {
    uint32_t hash = 2166136261u + member->part;
    for (const char *at = member->name; *at != '\0'; at++)
        hash = (hash ^ (uint8_t)*at) * 16777619u;
    hash ^= hash >> 15;
    return hash * 0x85EBCA6Bu ^ hash >> 13; /* a sum of these must show two members that swap their parts */
}

static void assign_parts(struct recovery *recovery, const struct recovery_member *primary) {
    Position end = primary->report.end;
    recovery->primary = (unsigned)(primary - recovery->members);
    EACH_RECOVERY_MEMBER(recovery) {
        bool is_ahead = position_compare(at->report.end, end) > 0 && !planted(EAGER);
        at->part = at == primary           ? RECOVERY_PRIMARY
                   : at->report.is_reading ? RECOVERY_UNREAD
                   : is_ahead              ? RECOVERY_AHEAD
                                           : RECOVERY_REJOINS;
        add_loss(recovery, end, at->report.end);
        add_loss(recovery, end, at->report.heard);
        recovery->id += hash_part(at);
    }
}

static enum recovery_state wait_for(struct recovery *recovery, const Survivor *report) {
    recovery->wait_ms = report->silent_ms < RECOVERY_AFTER_MS ? RECOVERY_AFTER_MS - report->silent_ms : 0;
    return RECOVERY_WAITS;
}

static enum recovery_state judge(struct recovery *recovery) {
    const struct recovery_member *self = &recovery->members[0];
    if (self->is_observer)
        return refuse(recovery,
                      "%s is an observer, which has no Raft log and cannot become the primary; run \"ttorch recover\" "
                      "on a full member. If none is left, see \"Only an observer is left\" in DISASTER_RECOVERY.md",
                      self->name);
    if (self->report.has_majority)
        return RECOVERY_NEEDLESS;
    if (self->report.silent_ms < RECOVERY_AFTER_MS)
        return wait_for(recovery, &self->report);
    EACH_RECOVERY_MEMBER(recovery) {
        if (at->report.has_majority)
            return refuse(recovery, RECOVERY_HAS_MAJORITY, at->name, self->name);
        if (at->report.is_reading && self->report.silent_ms < READ_PATIENCE_MS)
            return RECOVERY_WAITS;
    }
    const struct recovery_member *primary = choose_primary(recovery);
    if (primary == NULL)
        return refuse_without_primary(recovery);
    if (primary->report.silent_ms < RECOVERY_AFTER_MS)
        return wait_for(recovery, &primary->report);
    assign_parts(recovery, primary);
    if (self->part == RECOVERY_AHEAD || self->part == RECOVERY_UNREAD)
        return refuse(
            recovery, "%s may have the most WAL, but %s; to continue without it, run \"ttorch recover\" on %s",
            self->name, self->report.is_reading ? "its disk does not answer" : self->report.reason, primary->name);
    return RECOVERY_READY;
}

void recovery_plan(struct recovery *recovery) {
    recovery->refusal[0] = '\0';
    recovery->wait_ms = recovery->lost_bytes = 0;
    recovery->primary = recovery->id = 0;
    recovery->state = judge(recovery);
}

uint64_t recovery_known_lsn(const struct recovery *recovery) {
    return recovery->members[recovery->primary].report.end.lsn + recovery->lost_bytes;
}
