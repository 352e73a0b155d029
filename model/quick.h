/* `failover: quick`: another member takes over before the lease ends, if the primary's whole host is silent. The old
 * primary may still run then. It can acknowledge no commit, because the standbys that its rule requires have detached.
 *
 * This file has what the replicated state says about that. Voters ask the hosts in orchestrator/quick/silence.h, and
 * model/forecast.h judges whether a standby is ready. */
#pragma once
#include "model/applying.h"

/* The length of a restart grant (orchestrator/state/restart.h). All members must agree on it, so it belongs to the
 * protocol. */
#define RESTART_GRANT_MS 10000

#define KNOCK_AFTER_MS 250 /* without a sign of the primary, whose daemon speaks every 200 ms */
#define KNOCK_ROUND_MS 50  /* a host must answer within this time */
#define SILENT_ROUNDS  4   /* so many rounds without an answer make a host silent */

static inline bool quick_is_enabled(const Topology *topology) { return topology->settings.failover == FAILOVER_QUICK; }
/* Why only the lease can end the standing epoch, whatever the setting is; NULL = nothing in this state says so. */
const char *quick_find_ban(const Topology *topology);
/* The setting and the state both allow it. */
bool quick_is_allowed(const Topology *topology);
/* Whether the history says that this epoch ended before its lease. */
bool quick_has_ended(const History *history, uint32_t epoch);

/* Whether a voter has said that the host of `member` answers its knocks in time. */
bool quick_is_answered(const Observation *seen, uint32_t member);
/* Writes a sentence about a voter that runs, and whose host does not answer this one in time. False: there is none. */
bool quick_name_unanswered(const Topology *topology, const Observation *seen,
                           char ret_text[static REASON_MAX_LENGTH + 1]);

static inline uint32_t quick_count_false_alarms(const History *history) {
    return history->false_alarms.avoided + history->false_alarms.caused;
}
enum applied quick_apply_false_alarm(Topology *topology, const struct applying *applying, struct error *why);
