#include "pgctl/state/search_budget.h"

#include <stdlib.h>

#include "base/period.h"
#include "base/proc.h"
#include "net/session.h"

#define SHARE         msec(50) /* in each PERIOD_UNWAITED_SEARCH, which is a quarter percent of a processor */
#define SAVED_PERIODS 3        /* the share of so many can be used at once, because the searches come in rounds */
#define USUAL_COST    msec(20) /* if the kernel does not tell it */

static nsec find_cost(const struct session *session) {
    char text[64];
    nsec cost = proc_read(session_backend(session), "schedstat", text, sizeof text) > 0 ? strtoull(text, NULL, 10) : 0;
    return cost != 0 ? cost : USUAL_COST;
}

bool search_budget_allows(const struct search_budget *budget) { return time_now() >= budget->spent_until; }

void search_budget_spend(struct search_budget *budget, const struct session *session) {
    nsec period = msec(period_ms(PERIOD_UNWAITED_SEARCH)), now = time_now();
    if (now > budget->spent_until + SAVED_PERIODS * period)
        budget->spent_until = now - SAVED_PERIODS * period;
    budget->spent_until += find_cost(session) * (period / SHARE);
}
