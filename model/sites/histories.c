#include "model/sites/histories.h"

static enum history_verdict continue_if(bool continues) { return continues ? HISTORY_CONTINUES : HISTORY_STOPS; }

enum history_verdict histories_judge(const struct history_side *ours, const struct history_side *theirs) {
    /* 1. The later decision of an operator counts. */
    if (ours->line != theirs->line)
        return continue_if(ours->line > theirs->line);
    /* 2. Without a primary, each side can lack commits of the other one, and no client loses by waiting. */
    if (!ours->serves && !theirs->serves)
        return HISTORY_HOLDS;
    /* 3. A side without a primary does not stop one that serves clients. */
    if (ours->serves != theirs->serves)
        return continue_if(ours->serves);
    /* 4. A reverted host has forgotten the decisions that have replaced it, so its log is usually the shorter one. */
    if (ours->decisions != theirs->decisions)
        return continue_if(ours->decisions > theirs->decisions);
    return continue_if(ours->tie_breaker > theirs->tie_breaker);
}
