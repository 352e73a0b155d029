/* Names what takes the space of a file system, and how an operator frees it. */
#pragma once
#include "model/facts.h"

struct pgctl;

/* Fills in room.taker, room.remedy and room.frees_itself. */
void takers_name(const struct pgctl *pgctl, struct room *room);
