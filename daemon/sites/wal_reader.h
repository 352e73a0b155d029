/* Reads the end of this member's WAL in a thread, because the disk can hang. */
#pragma once
#include "model/facts.h"
#include "postgres/files/wal_end.h"

/* False until the first result is there. It reads again when `facts` show that the WAL may have changed, and returns
 * the last result meanwhile. The fork is where the WAL left the timelines that ttorch gave it; lsn 0 = unknown. */
bool wal_reader_get(const char *data_directory, const struct facts *facts, struct wal_end *ret_found,
                    Position *ret_fork);
/* The last result says nothing about the next time that one is needed. */
void wal_reader_forget(void);
