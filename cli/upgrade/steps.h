/* An operator's steps in an upgrade that has begun. Each returns the exit status, and may replace `*state`, the answer
 * to GET /v1/upgrade. */
#pragma once
#include "cli/upgrade/order.h"

/* `upgrade switch`, or with `goes_back` `upgrade back`. */
int steps_switch(const struct upgrade_order *order, bool goes_back, json_t **state);
int steps_finish(const struct upgrade_order *order, json_t **state);

/* Adds --at and --within to the body of a request, and returns it. */
json_t *steps_add_times(const struct upgrade_order *order, json_t *body);
/* Says what is known after a request for a switch has been granted, or recorded for later. */
void steps_print_switch(const struct upgrade_order *order, const json_t *state);

/* Every plan that leads to a switch has this line. */
#define STEPS_FAULT_WARNING \
    "If the primary crashes or is replaced during the switch, unlogged tables are emptied, and slots can be lost.\n"
