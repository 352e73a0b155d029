/* Brings a restored server to its target. Other folders use restored_make. */
#pragma once
#include "backup/restore/restored.h"

/* Fills the place of `restored`, and leaves its server running at the plan's target. */
status restored_reach_target(struct restored *restored, struct restore_plan plan, struct error *error) must_check;
