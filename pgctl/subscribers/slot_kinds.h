/* Tells replication slots apart without asking PostgreSQL. */
#pragma once
#include <stdbool.h>

/* The names of an upgrade's slots begin with this text. */
#define SLOTS_OF_UPGRADE "ttorch__upgrade"

/* PostgreSQL starts with such a slot only if wal_level is logical. */
bool slots_have_logical(const char *data_directory);
