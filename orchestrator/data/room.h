/* Whether the disk of this member's PostgreSQL is full. With a full disk PostgreSQL runs, answers and writes WAL for
 * long, in files that are there already, while no row can be added. So only the disk itself can tell. */
#pragma once
#include "orchestrator/state/core.h"

void room_facts(struct core *core); /* new facts have come */
/* Logs it when the disk becomes full, or has room again. */
void room_step(struct core *core, struct actions *actions);
/* What the other members are told. */
Room room_told(struct core *core);
/* The same for people; "" if there is room. */
void room_text(const struct core *core, char *buffer, size_t size);
