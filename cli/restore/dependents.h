/* The foreign keys of other tables, and the views, that depend on restored tables. DROP ... CASCADE removes them, and a
 * dump of the tables lacks them. */
#pragma once
#include "cli/restore/tables.h"

/* Prints their names, and the SQL that creates them; nothing if there are none. It only warns of a failure, because the
 * dump is complete by then. */
void dependents_print(const struct restored *restored, const struct tables *tables, FILE *out);
