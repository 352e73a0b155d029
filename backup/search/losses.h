/* Finds the committed transactions that have removed or overwritten data, in the records of the WAL. */
#pragma once
#include "backup/search/old_names.h"

enum loss_kind {
    LOSS_DATABASE,
    LOSS_DROP,
    LOSS_LOCK, /* PostgreSQL 14 does not log what it drops, only what it has locked for that */
    LOSS_TRUNCATE,
    LOSS_DELETE,
    LOSS_UPDATE
};

struct loss {
    enum loss_kind kind;
    uint32_t database;
    uint32_t number; /* of a relation, which need not be a table: its OID for a drop or a lock, else its file */
    uint64_t rows;
    uint64_t commit_lsn;
    int64_t commit_us;
    int64_t whole_us; /* a restore to this time, which includes the commits of that microsecond, has the data */
    uint32_t first_xid, last_xid; /* of the transaction and its subtransactions */
};

struct losses {
    int64_t since_us;  /* earlier commits are left out */
    unsigned rows_min; /* that a transaction must delete or update in one table */
    struct old_names names;
    /* The other fields begin as zero. */
    struct loss *found; /* ordered by commit, kind and number */
    unsigned count;
    bool is_incomplete; /* there were too many to keep */
    void *open;         /* the transactions that have not ended */
    unsigned steps;     /* of all those */
    int64_t last_us;    /* of the last commit */
    int64_t
        before_mark_us; /* the last commit before a shared catalog was changed in place; 0 = none since a checkpoint */
    int64_t before_drop_us; /* the last commit before the newest possible DROP DATABASE began */
};

void losses_take(struct losses *losses, const struct waldump_record *record);
void losses_free(struct losses *losses);
