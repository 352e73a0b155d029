/* One view of all long operations: kind, phase and result. Each operation keeps its own stored state, from which this
 * view is derived. The rest of model/ calls this folder, so it reads the stored fields directly. */
#pragma once
#include "model/topology.h"

enum long_kind {
    LONG_RESTART_JOB = JOB_RESTART,
    LONG_SWITCHOVER_JOB = JOB_SWITCHOVER,
    LONG_MAINTENANCE_JOB = JOB_MAINTENANCE,
    LONG_RECLONE_JOB = JOB_RECLONE,
    LONG_PAUSE_JOB = JOB_PAUSE,
    LONG_RESTORE_JOB = JOB_RESTORE,
    LONG_SWITCHOVER,
    LONG_FAILOVER, /* one that accepts a loss */
    LONG_RELEASE,
    LONG_PAUSE,
    LONG_RESTORE, /* the restored data replaces the cluster's data */
    LONG_UPGRADE,
    LONG_VERSION_SWITCH, /* a part of an upgrade */
    LONG_MOVE_IN,
    LONG_BACKUP, /* a requested one; the replicated state has only the result of a regular backup */
    LONG_RECOVERY,
    LONG_KINDS
};
_Static_assert((int)LONG_SWITCHOVER == (int)_JobKind_ARRAYSIZE, "each kind of job is a kind of long operation");

struct long_operation {
    enum long_kind kind;
    const char *phase;  /* one static word, as the API shows it */
    const char *result; /* the same; "none" until the result is decided */
    const Job *job;     /* points into the caller's state; NULL unless the operation is a job in progress */
};

struct long_operations {
    unsigned count;
    struct long_operation list[JOBS_MAX + LONG_KINDS];
};

/* Lists all operations that are in progress or scheduled. */
void progress_list(const Topology *topology, const History *history, struct long_operations *ret_operations);

struct long_operation progress_of_job(const Job *job);
struct long_operation progress_of_ended_job(const JobEnd *end);
struct long_operation progress_of_upgrade(const Upgrade *upgrade); /* the present one, or the last */
struct long_operation progress_of_move_in(const Source *source);
enum long_kind progress_kind_of_intent(IntentKind kind);
