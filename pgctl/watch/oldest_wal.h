/* Asks a server where its WAL begins. */
#pragma once
#include <stdint.h>
#include <stdio.h>

#include "net/row.h"

/* Two columns of a question, and what they say: where the oldest WAL segment begins that is there; 0 = none is. */
#define SQL_OLDEST_WAL                                                                                    \
    "(SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$') AS oldest_segment, " \
    "pg_size_bytes(current_setting('wal_segment_size')) AS segment_size"

/* The column has the name of a segment without its timeline: "0000000A000000FF". */
static inline uint64_t result_oldest_lsn(const PGresult *result) {
    unsigned high, low;
    if (sscanf(row_text(result, 0, "oldest_segment"), "%8X%8X", &high, &low) != 2)
        return 0;
    return ((uint64_t)high << 32) + low * row_number(result, 0, "segment_size");
}
