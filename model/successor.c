#include "model/successor.h"

#include "base/panic.h"
#include "model/problem.h"
#include "model/slots.h"

#define REPLAY_NOTHING (1u << 20) /* bytes: so little is replayed at once */

bool member_may_succeed(const Member *member) {
    return member_is_full(member) && !member->witness && !member->observer && !member->leaves && member->priority > 0;
}

const char *successor_hindrance(const Observation *seen) {
    const Problem *problem = problem_against_takeover(seen->problems, seen->problems_count);
    if (problem != NULL)
        return problem->text;
    return seen->room == ROOM_NONE ? "its disk is full" : NULL;
}

bool successor_is_unreached(const Observation *seen, uint32_t member) {
    for (unsigned i = 0; i < seen->unreached_count; i++)
        if (seen->unreached[i] == member)
            return true;
    return false;
}

struct successor successor_of(const Member *member, const Observation *seen) {
    uint64_t left = seen->receive_lsn > seen->position.lsn ? seen->receive_lsn - seen->position.lsn : 0;
    return (struct successor){.member = member->id,
                              .hindered = successor_hindrance(seen) != NULL,
                              .leaving = seen->leaving,
                              .slots_ready = slots_count(seen->slots_ready),
                              .replay_left = left > REPLAY_NOTHING ? left : 0,
                              .leaves_gap = seen->lacks_unarchived,
                              .priority = member->priority};
}

int successor_compare(const struct successor *a, const struct successor *b) {
    /* 1. Nothing acknowledged is lost: the longest WAL first. */
    int order = position_compare(b->position, a->position);
    if (order != 0)
        return order;
    /* 2. A member that can become primary. */
    if (a->hindered != b->hindered)
        return a->hindered ? 1 : -1;
    /* 3. A member that the others can follow. */
    if (a->cut_off_from != b->cut_off_from)
        return a->cut_off_from < b->cut_off_from ? -1 : 1;
    /* 4. A member that stays. */
    if (a->leaving != b->leaving)
        return a->leaving ? 1 : -1;
    /* 5. The most slots that are ready, unless an operator has named one of the two, or one has just failed. */
    if (a->slots_ready != b->slots_ready && a->asked_for == b->asked_for && a->failed_last == b->failed_last)
        return a->slots_ready > b->slots_ready ? -1 : 1;
    /* 6. The least WAL to replay: writes wait for that. */
    if (a->replay_left != b->replay_left)
        return a->replay_left < b->replay_left ? -1 : 1;
    /* 7. The member that an operator asked for. */
    if (a->asked_for != b->asked_for)
        return a->asked_for ? -1 : 1;
    /* 8. A member that has just failed as primary comes later. */
    if (a->failed_last != b->failed_last)
        return a->failed_last ? 1 : -1;
    /* 9. A member that can archive all WAL that the last primary has not archived. */
    if (a->leaves_gap != b->leaves_gap)
        return a->leaves_gap ? 1 : -1;
    /* 10. The configured priority. */
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    /* 11. The order of the members list. */
    require(a->member != b->member);
    return a->member < b->member ? -1 : 1;
}
