/* A restored PostgreSQL cannot reach the repository. Its restore_command asks this process over an inherited socket,
 * and this process fetches the file. It hands out only WAL of the history that the restore follows. */
#pragma once
#include "backup/repository/lineage.h"

/* PostgreSQL takes an exit status up to 125 for the end of the archive, and a higher one for a failure. */
#define RESTORED_WAL_COMMAND "echo %f >&3; read code <&3; exit ${code:-126}"

struct restored_wal {
    const struct lineage *lineage;
    const char *directory; /* the data directory */
    uint64_t segment_size;
    uint32_t new_timeline;      /* the recovery must end on this timeline or a later one; 0 = any */
    uint32_t compared;          /* the last timeline whose history in the archive was found to be ours */
    uint64_t given_lsn;         /* the end of the highest segment that the server has got */
    uint64_t asked_lsn;         /* the beginning of the highest segment that it has asked for */
    struct archive_index index; /* as it is at the end of the recovery; free it afterwards */
};

/* Reads one request from `channel`, and answers it. FAILED: the server was told to give up. */
status restored_wal_answer(struct restored_wal *wal, int channel, struct error *error) must_check;
