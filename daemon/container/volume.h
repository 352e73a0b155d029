/* The volume of a container has PostgreSQL's data directory, and ttorch's own directory beside it. */
#pragma once
#include <time.h>

#include "config/config.h"

/* Calls volume_check. In a process of root's, it then gives both directories to the user postgres, and gives up root's
 * rights. */
status volume_take(const struct config *config, struct error *error) must_check;
/* Fails if this container would overlook data, use that of another member, or adopt data that is unfit or that it
 * was not told to adopt. Changes nothing. */
status volume_check(const struct config *config, struct error *error) must_check;
/* Creates ttorch's directory, and locks it against other containers until this process and its forks have ended. */
status volume_claim(const struct config *config, struct error *error) must_check;
/* Whether this member has neither data nor a Raft log. */
bool volume_is_new(const struct config *config);
/* Before initdb: fails if the volume has PostgreSQL's data, also that of an earlier cluster of ttorch. */
status volume_check_empty(const struct config *config, struct error *error) must_check;

/* The official image has postgresql.conf and the like at the top of the volume, where nobody reads them here. */
#define STRAY_FILES 4
struct stray_files {
    struct timespec changed[STRAY_FILES]; /* zero = there is no such file */
};
void volume_list_strays(const struct config *config, struct stray_files *ret_files);
/* Fails if one of them was written since `before`. */
status volume_check_strays(const struct config *config, const struct stray_files *before,
                           struct error *error) must_check;
void volume_warn_of_strays(const struct config *config);
