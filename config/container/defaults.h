/* In a container, which TTORCH_CONTAINER announces, the variables of PostgreSQL's official image give defaults:
 *
 *   PGDATA          postgresql.data_directory, and data_directory beside it. ttorch replaces a data directory by
 *                   renaming it, which a mount point does not allow. So it uses a directory in such a PGDATA.
 *   POSTGRES_USER   postgresql.superuser
 *   POSTGRES_DB     publish.database
 *
 * The host's name is the member's. */
#pragma once
#include "config/variables.h"

#define CONTAINER_DATA_NAME "pgdata"
#define FIRST_DATABASE_OPTION \
    "--first-database" /* of ttorchd; the settings file, a directory and initdb's command follow */
#define OFFICIAL_VALUE_MAX 1024

/* Sets the variables of a cluster with one member, if a container has the official image's password and nothing that
 * hints at other members. Returns whether it has. To be called before variables_take. */
bool container_stand_alone(char *const *argv);
/* Adds these defaults, after variables_take and before environment_clean. Does nothing outside of a container. */
void container_add_defaults(void);
/* Reads the variable `name`, or the file that NAME_FILE names. The value is "" if neither is set. */
status container_read_official(const char *name, char ret_value[static OFFICIAL_VALUE_MAX],
                               struct error *error) must_check;
