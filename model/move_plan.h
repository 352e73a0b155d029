/* What the plan of a switchover says about another site. */
#pragma once
#include "model/view.h"

#define MOVE_TEXT_MAX 1024

struct move_plan {
    char text[MOVE_TEXT_MAX];     /* whole lines: who confirms commits and votes afterwards */
    char warnings[MOVE_TEXT_MAX]; /* whole lines: what the new site cannot survive */
};

/* `next` is a remote member. Fails if commits would wait there. */
status move_plan(const struct view *view, const Member *next, struct move_plan *ret_plan,
                 struct error *error) must_check;
