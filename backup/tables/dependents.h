/* The steps after the load of a dump: the exact privileges, and the objects that DROP ... CASCADE removes with a table.
 */
#pragma once
#include "backup/tables/tables.h"

enum dependent_kind {
    DEPENDENT_PRIVILEGES,     /* of the dump's tables and sequences */
    DEPENDENT_ATTACHMENTS,    /* of the dump's partitions to their parents */
    DEPENDENT_OTHERS,         /* only the names of the objects that no other kind has */
    DEPENDENT_KEYS_AND_VIEWS, /* that refer to the dump's tables */
    DEPENDENT_POLICIES,       /* of other tables */
    DEPENDENT_OWN_KEYS        /* the foreign keys in the dump */
};

/* Prints their names, and the SQL that creates them; nothing if there are none. It only warns of a failure, because the
 * dump is complete by then. */
void dependents_print(const struct restored *restored, const struct tables *tables, enum dependent_kind kind,
                      FILE *out);
