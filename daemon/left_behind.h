/* Members that `ttorch recover` has left behind, and that rejoin by themselves: see model/sites/rejoiners.h. */
#pragma once
#include "daemon/internal.h"

/* The callbacks `judge_left_behind` and `follow` of raft/. */
enum consensus_verdict left_behind_judge(void *user, const char *name, uint64_t cluster_id);
bool left_behind_rejoin(void *user, const char *why);

/* Lets all members of this member's site follow that were left behind. */
void left_behind_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                         void *context);
