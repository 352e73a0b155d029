#include "cli/common/patience.h"

#include <string.h>

#include "base/program.h"

void patience_renew(struct waiter *waiter, const struct cluster_status *cluster, const char *member) {
    int64_t marks = 0;
    for (const struct member_status *each = cluster->members; each < cluster->members_end; each++)
        if (each->progress_mark > 0 && (member == NULL || strcmp(each->name, member) == 0))
            marks += each->progress_mark;
    if (marks != 0 && !program_was_given("--timeout"))
        waiter_note_progress(waiter, marks);
}
