#include "model/sites/histories.h"

#include <stdbool.h>

static enum history_verdict continue_if(bool continues) { return continues ? HISTORY_CONTINUES : HISTORY_STOPS; }

enum history_verdict histories_judge(const struct history_side *ours, const struct history_side *theirs) {
    /* 1. The later decision of an operator counts. */
    if (ours->line != theirs->line)
        return continue_if(ours->line > theirs->line);
    /* 2. Without a primary, each side can lack commits of the other one, and no client loses by waiting. */
    if (ours->serves_since_ms == 0 && theirs->serves_since_ms == 0)
        return HISTORY_HOLDS;
    /* 3. A side without a primary does not stop one that serves clients. */
    if (ours->serves_since_ms == 0 || theirs->serves_since_ms == 0)
        return continue_if(ours->serves_since_ms != 0);
    /* 4. A copy has had to open a new primary, so the older primary is more likely that of the applications. */
    if (ours->serves_since_ms != theirs->serves_since_ms)
        return continue_if(ours->serves_since_ms < theirs->serves_since_ms);
    return continue_if(ours->tie_breaker > theirs->tie_breaker);
}
