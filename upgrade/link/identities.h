/* Gives a replica identity to the tables that lack one, and restores what they had. A view in the upgrade's schema
 * records that before the first change. DDL must be rejected meanwhile. */
#pragma once
#include "upgrade/db.h"

#define IDENTITIES_NAME_MAX 272 /* a quoted name with its schema */

/* Both change the tables that they can lock soon, because all queries on a table wait behind a request for its lock.
 * `ret_busy` names one of the other tables: call them again until it is "". */
status identities_give(PGconn *session, char ret_busy[static IDENTITIES_NAME_MAX], struct error *error) must_check;
status identities_restore(PGconn *session, char ret_busy[static IDENTITIES_NAME_MAX], struct error *error) must_check;

/* Call this before DDL is allowed again, and before identities_restore: it notes the tables by OID, because they can
 * then be renamed. */
status identities_begin_restore(PGconn *session, bool is_ddl_rejected, struct error *error) must_check;
/* The statement has failed only because it did not get its table's lock. */
bool identities_is_busy(const PGresult *answer);
