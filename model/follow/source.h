/* A cluster can begin as a copy of a PostgreSQL on other hosts, the *source*. While Topology.follows, there is no
 * epoch, and each member streams from the source by itself. The first epoch ends that for good.
 *
 * History.source has the password. Only `hosts`, `slot_prefix` and `reason` may be shown or logged. */
#pragma once
#include "model/topology.h"

/* In ttorchd's directory. `ttorch init` leaves the first one for the command that creates the cluster. */
#define SOURCE_FIRST_FILE    "source.json"
#define SOURCE_PASSWORD_FILE "source.pgpass"

#define SOURCE_FOLLOWED_WORDS                                                                                    \
    "the cluster follows a primary on other hosts; take over first with \"ttorch switchover\", or see \"ttorch " \
    "follow\""

#define SOURCE_NO_RECOVERY_WORDS                                                                                       \
    "the cluster has not taken over from its source, so it cannot be recovered; start the other members. If they are " \
    "lost, see \"If members are lost before the takeover\" in MOVE_IN.md"

#define SOURCE_ANY_STANDBY_WORDS                                                                                     \
    "has * in synchronous_standby_names, so members confirm its commits, and a failover within the source can lose " \
    "them"

#define SOURCE_SLOT_MAX 64
/* The slot of this member on the source. Returns `ret_name`. */
const char *source_slot_name(const Source *source, const char *member, char ret_name[static SOURCE_SLOT_MAX]);
const char *source_step_name(SourceStep step);
/* Its texts stand in settings files and in statements. */
status source_judge(const Source *source, struct error *error) must_check;
