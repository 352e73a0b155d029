/* The versions of PostgreSQL that we know, and the numbers that belong to each. postgres/files/features.h names
 * all other differences between them. */
#pragma once
#include <stdint.h>

#include "base/error.h"

struct version {
    unsigned major;           /* 15 */
    uint32_t control_version; /* pg_control_version in global/pg_control */
    unsigned logical_minor;   /* logical replication of earlier releases can skip changes */
    unsigned dump_minor;   /* earlier releases print some ORDER BY of views so that a restore sorts by another column */
    unsigned greedy_minor; /* logical decoding of this one release grows exponentially with overlapping DDL; 0 = none */
};

/* What `postgres --version` prints, as 150020. FAILED: not PostgreSQL, or one that we do not know (named). */
status version_parse(unsigned *ret_number, const char *text, struct error *error) must_check;
/* The same of the programs in a directory. Waits for `postgres --version`, some milliseconds: not for a loop that runs.
 */
status version_of_programs(unsigned *ret_number, const char *bin_directory, struct error *error) must_check;
/* NULL if we do not know it. */
const struct version *version_find(unsigned major);

/* Names of PostgreSQL's programs that pgctl runs; ends with NULL. */
extern const char *const postgresql_programs[];
