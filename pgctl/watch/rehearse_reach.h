/* A check of the rehearsal: whether this host can connect to the PostgreSQL of every other member. */
#pragma once
#include <stdbool.h>

/* The pause before a check tries another member's server again. A server that was starting accepts connections by then.
 * One that has stopped is known as stopped: the core misses it after one second, and tells pgctl every two seconds. */
#define SECOND_TRY_MS 3500

struct pgctl;
struct rehearsal;
struct slot;

void check_reach(struct rehearsal *rehearsal);
void reach_cancel(struct rehearsal *rehearsal);
/* The PostgreSQL of this member has just started: that it was not reached before says nothing. */
void reach_forget(struct pgctl *pgctl, const struct slot *peer);
/* This member's PostgreSQL was not reached when that was tried last. */
bool reach_has_failed(const struct pgctl *pgctl, const struct slot *peer);
