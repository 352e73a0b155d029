/* A check of the rehearsal: whether this host can connect to the PostgreSQL of every other member. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct pgctl;
struct slot;

void check_reach(struct pgctl *pgctl);
void reach_cancel(struct pgctl *pgctl);
/* The PostgreSQL of this member has just started: that it was not reached before says nothing. */
void reach_forget(struct pgctl *pgctl, const struct slot *peer);
/* This member's PostgreSQL was not reached when that was tried last. */
bool reach_has_failed(const struct pgctl *pgctl, const struct slot *peer);

/* Notes that the check under way has failed at this member, and returns whether that is the first time. Each member
 * gets a second try of its own, because members restart one after the other. */
bool reach_is_first_miss(struct pgctl *pgctl, uint32_t member);
