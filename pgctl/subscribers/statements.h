/* The SQL statements that this round of pgctl/watch/slots.c still has to run, in their order. */
#pragma once
#include "pgctl/watch/slots.h"

/* Adds a statement to the round that is under way. A full list ignores it: the next round wants it again. */
void statements_add(struct slots_keeper *slots, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for an allocated statement, which this function wipes and frees. */
void statements_take(struct slots_keeper *slots, char *sql);
void statements_forget(struct slots_keeper *slots);
