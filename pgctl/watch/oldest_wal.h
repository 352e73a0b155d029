/* Asks a server where its WAL begins. */
#pragma once
#include <stdint.h>
#include <stdio.h>

#include "net/row.h"
#include "postgres/files/wal_names.h"

/* Two columns of a question, and what they say: where the oldest WAL segment begins that is there; 0 = none is. */
#define SQL_OLDEST_WAL                                                                                    \
    "(SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$') AS oldest_segment, " \
    "pg_size_bytes(current_setting('wal_segment_size')) AS segment_size"

/* The column has the name of a segment without its timeline: "0000000A000000FF". */
static inline uint64_t result_oldest_lsn(const PGresult *result) {
    struct wal_name name;
    if (!wal_name_parse_position(row_text(result, 0, "oldest_segment"), &name))
        return 0;
    return wal_name_start(name, row_number(result, 0, "segment_size"));
}
