#include "model/successor.h"

#include "base/panic.h"
#include "base/str.h"
#include "model/facts.h"
#include "model/problem.h"
#include "model/sites.h"
#include "model/slots.h"

#define REPLAY_NOTHING    (1u << 20) /* bytes: so little is replayed at once */
#define REPLAY_PER_SECOND (64 << 20) /* bytes; assumed for a short or a held replay, if no speed is measured */
#define REPLAY_AWAITED_MS 1000       /* so long the target of a switchover is the only candidate */

bool member_awaits_reclone(const Topology *topology, const Member *member) {
    for (const Job *job = topology->jobs; job < topology->jobs + topology->jobs_count; job++) {
        bool wants_data_gone = job->now != 0 ? job->mark == member->held_data_id : job->at_ms == 0;
        if (job->kind == JOB_RECLONE && job->member == member->id && wants_data_gone)
            return member->id != topology->primary.member;
    }
    return false;
}

bool successor_lacks_room(const Observation *seen) {
    return seen->room == ROOM_NONE || (seen->room == ROOM_LITTLE && seen->room_bytes < ROOM_AMPLE_BYTES);
}

bool member_is_local_successor(const Topology *topology, const Member *member) {
    return member_may_succeed(member) && !member_is_remote(topology, member);
}

const char *member_exclusion(const Topology *topology, const Member *member) {
    if (member->observer)
        return "it is an observer";
    if (member->witness)
        return "it is a witness";
    if (!member_is_full(member))
        return "it has not joined yet";
    if (member->leaves)
        return "it is being removed";
    if (topology != NULL && member_awaits_reclone(topology, member))
        return RECLONE_WORDS;
    if (member->priority > 0)
        return topology != NULL && member_is_remote(topology, member) ? "it is at another site" : NULL;
    return topology != NULL && topology_maintained(topology, member->id) != NULL ? "it is in maintenance"
                                                                                 : "priority 0";
}

bool another_may_succeed(const Topology *topology, uint32_t except) {
    for (unsigned i = 0; i < topology->members_count; i++)
        if (topology->members[i].id != except && member_may_take_over(topology, &topology->members[i]))
            return true;
    return false;
}

bool member_inclusion(const Topology *topology, const Member *member, char ret_command[static INCLUSION_TEXT_MAX]) {
    *ret_command = '\0';
    if (topology_maintained(topology, member->id) != NULL)
        str_print(ret_command, INCLUSION_TEXT_MAX, "ttorch maintenance %s --end", member->name);
    else if (member->priority == 0 && member_is_full(member) && !member->witness && !member->leaves)
        str_print(ret_command, INCLUSION_TEXT_MAX, "ttorch member set %s --priority 100", member->name);
    return *ret_command != '\0';
}

const char *successor_hindrance(const Observation *seen) {
    const Problem *problem = problem_against_failover(seen->problems, seen->problems_count);
    if (problem != NULL)
        return problem->text;
    return seen->room == ROOM_NONE ? "its disk is full" : NULL;
}

const char *successor_bar(const Observation *seen) {
    for (unsigned i = 0; i < seen->problems_count; i++)
        if (seen->problems[i].barred)
            return seen->problems[i].text;
    return NULL;
}

const char *successor_obstacle(const Observation *seen) {
    const char *hindrance = successor_hindrance(seen);
    return hindrance != NULL ? hindrance : successor_bar(seen);
}

/* A certificate that has expired on all hosts is no reason to stay on one of them. */
const Problem *successor_drawback(const Observation *seen, const Observation *primary) {
    const Problem *drawback = NULL;
    EACH_ITEM(const Problem, problem, seen->problems, seen->problems_count) {
        const Problem *same =
            primary != NULL ? problem_of_kind(primary->problems, primary->problems_count, problem->kind) : NULL;
        if (problem->barred)
            return problem;
        if (drawback == NULL && problem->unfit && (same == NULL || !same->unfit))
            drawback = problem;
    }
    return drawback;
}

static unsigned count_lacks(const Observation *seen) {
    unsigned count = 0;
    for (unsigned i = 0; i < seen->problems_count; i++)
        count += seen->problems[i].unfit;
    return count;
}

bool successor_is_unreached(const Observation *seen, uint32_t member) {
    for (unsigned i = 0; i < seen->unreached_count; i++)
        if (seen->unreached[i] == member)
            return true;
    return false;
}

uint64_t successor_unreplayed(const Observation *seen) {
    return seen->receive_lsn > seen->position.lsn ? seen->receive_lsn - seen->position.lsn : 0;
}

struct successor successor_of(const Member *member, const Observation *seen) {
    uint64_t left = successor_unreplayed(seen);
    return (struct successor){.member = member->id,
                              .hindered = successor_hindrance(seen) != NULL,
                              .lacks = count_lacks(seen),
                              .leaving = seen->leaving,
                              .slots_ready = slots_count(seen->slots_ready),
                              .replay_left = left > REPLAY_NOTHING ? left : 0,
                              .leaves_gap = seen->lacks_unarchived,
                              .priority = member->priority};
}

bool successor_time_to_replay(const Observation *seen, uint64_t *ret_ms, uint64_t *ret_left) {
    uint64_t left = successor_unreplayed(seen);
    *ret_left = left > REPLAY_NOTHING ? left : 0;
    uint64_t speed = seen->replay_bytes_per_s;
    if (speed == 0 && left > REPLAY_PER_SECOND && seen->replay_hold == REPLAY_HOLD_NONE)
        return false;
    *ret_ms = left <= REPLAY_NOTHING ? 0 : left * 1000 / (speed != 0 ? speed : REPLAY_PER_SECOND);
    return true;
}

bool successor_has_backlog(const Observation *seen, char ret_size[static SIZE_TEXT_MAX]) {
    uint64_t ms, left;
    bool is_known = successor_time_to_replay(seen, &ms, &left);
    (void)size_text(left, ret_size);
    return !is_known || (ms > REPLAY_AWAITED_MS && left > 2 * REPLAY_NOTHING);
}

bool successor_is_far_behind(const Observation *seen, char ret_size[static SIZE_TEXT_MAX]) {
    uint64_t speed = seen->replay_bytes_per_s != 0 ? seen->replay_bytes_per_s : REPLAY_PER_SECOND;
    return successor_has_backlog(seen, ret_size) &&
           (seen->replay_hold == REPLAY_HOLD_ALLOWED || successor_unreplayed(seen) > speed * REPLAY_CATCH_UP_S);
}

struct verdict {
    int order;
    const char *advantage;
};

static struct verdict judge(const struct successor *a, const struct successor *b) {
    /* 1. Nothing acknowledged is lost: the longest WAL first. */
    int order = position_compare(b->position, a->position);
    if (order != 0)
        return (struct verdict){order, "has more WAL"};
    /* 2. A member that can become primary. */
    if (a->hindered != b->hindered)
        return (struct verdict){a->hindered ? 1 : -1, "has no problem that keeps it from becoming primary"};
    /* 3. A member that the others can follow. */
    if (a->cut_off_from != b->cut_off_from)
        return (struct verdict){a->cut_off_from < b->cut_off_from ? -1 : 1, "can be reached by more members"};
    /* 4. The host that serves clients best, unless an operator has named one of the two, or one has just failed. */
    if (a->lacks != b->lacks && a->asked_for == b->asked_for && a->failed_last == b->failed_last)
        return (struct verdict){a->lacks < b->lacks ? -1 : 1, "has fewer problems that clients would meet"};
    /* 5. A member that stays. */
    if (a->leaving != b->leaving)
        return (struct verdict){a->leaving ? 1 : -1, "is not being stopped"};
    /* 6. The most slots that are ready, unless an operator has named one of the two, or one has just failed. */
    if (a->slots_ready != b->slots_ready && a->asked_for == b->asked_for && a->failed_last == b->failed_last)
        return (struct verdict){a->slots_ready > b->slots_ready ? -1 : 1, "has more slots that are ready"};
    /* 7. The least WAL to replay: writes wait for that. */
    if (a->replay_left != b->replay_left)
        return (struct verdict){a->replay_left < b->replay_left ? -1 : 1, "has less WAL to replay"};
    /* 8. The member that an operator asked for. */
    if (a->asked_for != b->asked_for)
        return (struct verdict){a->asked_for ? -1 : 1, "was named by an operator"};
    /* 9. A member that has just failed as primary comes later. */
    if (a->failed_last != b->failed_last)
        return (struct verdict){a->failed_last ? 1 : -1, "has not just failed as primary"};
    /* 10. A member that can archive all WAL that the last primary has not archived. */
    if (a->leaves_gap != b->leaves_gap)
        return (struct verdict){a->leaves_gap ? 1 : -1, "has the WAL that is not archived yet"};
    /* 11. The configured priority. */
    if (a->priority != b->priority)
        return (struct verdict){a->priority > b->priority ? -1 : 1, "has a higher priority"};
    /* 12. The order of the members list. */
    require(a->member != b->member);
    return (struct verdict){a->member < b->member ? -1 : 1, "comes first in the list of members"};
}

int successor_compare(const struct successor *a, const struct successor *b) { return judge(a, b).order; }

const char *successor_advantage(const struct successor *a, const struct successor *b) { return judge(a, b).advantage; }
