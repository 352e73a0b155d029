/* Planned work and failovers cause conditions that end by themselves. Their alerts wait, so that they start only if
 * that work takes too long. */
#pragma once
#include "api/conditions.h"

/* Returns how long this condition must last in the present situation. */
unsigned delays_choose_ms(const struct view *view, const struct alert *row);
