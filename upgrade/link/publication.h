/* Notices that somebody has dropped the upgrade's publication, as the restore of a dump with --clean does. From
 * PostgreSQL 18 on, a sender skips all changes without an error until the publication exists again. */
#pragma once
#include "upgrade/db.h"
#include "upgrade/task.h"

/* The first call for a copy records the OID of each publication on the live server, and later calls fail if one
 * differs. So a call before the comparison and a call in the pause prove that no change was skipped between them. */
status publication_check_all(const struct task *task, struct databases *databases, struct error *error) must_check;
/* Logs in to one database, and fails if its publication was dropped. A failed login is no error. The task becomes
 * BROKEN, which starts a new copy, only when link_has_all_tables: an earlier copy would empty the side and then fail.
 */
status publication_watch(struct task *task, const struct database *database, struct error *error) must_check;
