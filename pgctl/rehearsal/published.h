/* A check of the rehearsal: the database and the role in the published URLs exist, and accept logins and writes. */
#pragma once

struct pgctl;

void published_check(struct pgctl *pgctl);
