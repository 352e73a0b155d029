/* In a container, the init scripts run while the first data directory is at its final path, because they can write that
 * path into settings and tablespaces. Meanwhile the directory has a mark, and is no data of the cluster. The mark never
 * causes a removal: after an interruption, the directory only gets another name. */
#pragma once
#include <limits.h>

#include "config/config.h"

#define UNFINISHED_MARK "ttorch.unfinished"
/* The server for the scripts has its socket in this directory below ttorchd's. */
#define UNFINISHED_SERVER "first"

bool unfinished_is_marked(const char *directory);
/* Marks `fresh`, and moves it to the path of the data directory, where nothing may be. */
status unfinished_begin(const struct config *config, const char *fresh, struct error *error) must_check;
/* Moves it back, and removes the mark. Only the process that has called unfinished_begin may call this. */
status unfinished_end(const struct config *config, const char *fresh, struct error *error) must_check;
/* Renames a data directory that has the mark, and moves its tablespaces aside. FAILED: for example because somebody has
 * used it since. */
status unfinished_set_aside(const struct config *config, char ret_path[static PATH_MAX],
                            struct error *error) must_check;
