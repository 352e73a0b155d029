/* Decides whose rights a program uses that root has started with a settings file: see base/privilege.h. */
#pragma once
#include "config/config.h"

/* Drops root's rights to the user who can change that file. If only root can, it is the owner of the directories that
 * the file names. Root keeps acting only on a member without PostgreSQL whose file and state are root's. Fails if two
 * users could direct the command, as neither may get the other one's rights. */
status config_become_owner(const char *file, struct error *error) must_check;
/* From now on, config_load_for_client first calls `with`, which is config_become_owner. So no command can forget it. */
typedef status config_guard(const char *file, struct error *error);
void config_guard_clients(config_guard *with);
