/* Rejects TRUNCATE of the tables that a partitioned or an unlogged table references. The publisher omits those two
 * kinds from the statement, and the subscriber does not cascade, so the side could never apply it. */
#pragma once
#include "upgrade/link/identities.h"

/* Both change the tables that they can lock soon. If another table remains, they write its name into `busy`. */
status truncation_reject(PGconn *session, char busy[static IDENTITIES_NAME_MAX], struct error *error) must_check;
status truncation_allow(PGconn *session, char busy[static IDENTITIES_NAME_MAX], struct error *error) must_check;
