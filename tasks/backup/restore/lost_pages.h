/* Finds tables that lack pages in a restored copy, as after a file was truncated. Checksums and amcheck see only the
 * pages that are there. */
#pragma once
#include "tasks/backup/restore/restored.h"

/* The error names the first such table. This changes the copy's catalog, so it is only for a restore test. */
status lost_pages_check(const struct restored *restored, struct error *error) must_check;
