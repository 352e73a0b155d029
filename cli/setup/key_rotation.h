/* `ttorch key rotate`: replaces the cluster's key on all members, in three steps.
 *
 *     [old]  ->  [old, new]  ->  [new, old]  ->  [new]         a member uses its first key, and accepts both
 *
 * A step begins when all members have made the one before. So each member accepts the first key of every other one,
 * wherever the command or a daemon crashes. A later run first brings all members back to one key. It then makes a new
 * one, because a host that has been removed meanwhile may know the key of the earlier run. */
#pragma once
#include <stdbool.h>

/* Returns the exit status. */
int key_rotate(bool is_confirmed);
