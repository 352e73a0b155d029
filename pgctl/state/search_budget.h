/* Limits the processor time that repeated searches of databases take in PostgreSQL, however many databases there are.
 * With many, each one is searched less often. */
#pragma once
#include <stdbool.h>

#include "base/time.h"

struct session;

/* It begins as zeros. */
struct search_budget {
    nsec spent_until; /* the searches so far have used the share of all time before that */
};

bool search_budget_allows(const struct search_budget *budget);
/* Counts the time of that session, which has ended its search and is still open. */
void search_budget_spend(struct search_budget *budget, const struct session *session);
