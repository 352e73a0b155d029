/* With hot_standby_feedback, the slot of a member keeps VACUUM from removing the rows that its queries need. PostgreSQL
 * keeps that limit after the member has gone, so every table would grow. This ends the limit, and keeps the WAL. */
#pragma once
#include <libpq-fe.h>

#include "base/limits.h"
#include "base/time.h"

struct pgctl;
struct session;

struct held_rows {
    struct session *session;        /* NULL = no slot is being released */
    nsec unused_since[MEMBERS_MAX]; /* by member_place; 0 = the slot is in use, or holds no rows */
};

/* Releases the rows of one slot that no standby has used for a while. */
void held_rows_judge(struct pgctl *pgctl, const PGresult *found);
void held_rows_forget(struct pgctl *pgctl);
