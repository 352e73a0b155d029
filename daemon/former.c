#include "daemon/former.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "base/time.h"
#include "config/marks.h"

bool former_set_aside(const char *path) {
    const char *aside = STR_FORMAT("%s.before-%llu", path, (unsigned long long)(time_wall_ms() / 1000));
    if (rename(path, aside) == 0) {
        log_info("moved %s to %s", path, aside);
        return true;
    }
    if (errno != ENOENT)
        log_error("could not move %s away: %s", path, strerror(errno));
    return false;
}

bool former_set_files_aside(const struct config *config) {
    char path[PATH_MAX];
    config_raft_path(config, path, sizeof path);
    if (file_exists(path) || file_exists(STR_FORMAT("%s/ttorch.label", config->postgresql.data_directory)))
        return false;
    (void)!mark_set(config, MARK_RELEASED, false, NULL);
    bool has_moved = former_set_aside(STR_FORMAT("%s/postgresql/pledge", config->data_directory));
    config_cluster_path(config, path, sizeof path);
    return former_set_aside(path) || has_moved;
}
