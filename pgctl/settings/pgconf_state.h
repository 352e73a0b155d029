/* What ttorchd must know of its own settings file after a restart, and what no setting of PostgreSQL shows. One line of
 * fields holds it. The line is a comment for PostgreSQL. */
#pragma once
#include <stdio.h>

#include "pgctl/settings/pgconf.h"

void pgconf_state_print(FILE *out, const struct pgconf *pgconf);
/* Sets `primary`, `replay_first`, `passes_feedback`, `keeps_logical` and `copies` from the text of the file. */
void pgconf_state_read(struct pgconf *pgconf, const char *text);
