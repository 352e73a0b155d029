/* What would happen if the primary's host died now: which member takes over, after how long, and what would be lost.
 * The rules are those of orchestrator/candidate.c. */
#pragma once
#include "model/view.h"

struct forecast {
    const Member *by;      /* NULL: no member could take over, and `why` says why */
    bool time_known;       /* false: it still has WAL to replay, and how fast it replays is not known */
    uint64_t time_ms;      /* until clients can write again: about; and at least, if there is something to replay */
    uint64_t replay_bytes; /* of WAL that `by` has received, and has to replay first; 0 = next to nothing */
    uint64_t lost_bytes;   /* 0 unless durability is async */
    char why[REASON_MAX_LENGTH + 1];
    bool may_be_quick; /* `failover: quick` would not wait for the lease. The time counts on that only if it is set */
    char why_not_quick[REASON_MAX_LENGTH + 1]; /* "" unless `by` would have to wait for the lease in any case */
};
/* False while there is no open primary. */
bool forecast_failover(const struct view *view, struct forecast *ret_forecast);
/* The same for users. During a pause it names no member, whereas the forecast is that for the end of the pause. */
bool forecast_promise(const struct view *view, struct forecast *ret_forecast);
/* The standbys that are heard have every commit that waited for a standby. Never with `async`. */
bool forecast_keeps_commits(const struct view *view);
/* Who would take over if the primary handed over now, which needs no majority without it. NULL = nobody is ready. */
const Member *forecast_by_handover(const struct view *view);
/* Why the forecast does not name this member; "" if it does, or if the member is the primary. */
void forecast_why_not(const struct view *view, const struct forecast *forecast, const Member *member,
                      char ret_text[static REASON_MAX_LENGTH + 1]);
/* Whether a majority of the voters has contact with the primary without this member, and without those in maintenance,
 * which may be switched off at any time. */
bool forecast_keeps_majority(const struct view *view, const Member *absent);
