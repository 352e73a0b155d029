#include "orchestrator/data/archive_queue.h"

#define LEAST_MB   128           /* a repository that works can be some segments behind */
#define UNKNOWN_MB (1024 * 1024) /* until the disk has been measured, nothing is given up */

uint64_t archive_queue_choose_mb(const struct facts *facts, uint64_t former_mb) {
    if (facts->wal_left == 0)
        return former_mb != 0 ? former_mb : UNKNOWN_MB;
    bool has_queue =
        facts->server == SERVER_PRIMARY && facts->archived.lsn != 0 && facts->position.lsn > facts->archived.lsn;
    uint64_t queued = has_queue ? facts->position.lsn - facts->archived.lsn : 0;
    uint64_t half_mb = (facts->wal_left + queued) >> 21, limit_mb = half_mb > LEAST_MB ? half_mb : LEAST_MB;
    bool is_close = limit_mb >= former_mb - former_mb / 8 && limit_mb <= former_mb + former_mb / 4;
    return is_close ? former_mb : limit_mb;
}
