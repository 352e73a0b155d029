/* A container can run with a user id that /etc/passwd lacks, but initdb and peer authentication need a name. As in
 * PostgreSQL's official image, the library nss_wrapper supplies one. */
#pragma once

/* If the user of a container has no name, executes this program again with that library, which its children inherit.
 * Returns if that is not needed or not possible. Call it before anything changes `argv` or the environment. */
void container_name_user(char *const *argv);
