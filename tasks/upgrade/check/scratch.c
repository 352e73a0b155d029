#include "tasks/upgrade/check/scratch.h"

#include <errno.h>

#include "base/directory.h"
#include "base/path.h"
#include "pgctl/host/side_files.h"
#include "tasks/upgrade/side/clone.h"
#include "tasks/upgrade/side/convert.h"
#include "tasks/upgrade/side/server.h"

/* The home is named after a data directory that does not exist. So no place is chosen beside the live tablespaces or
 * the live WAL. */
void scratch_redirect(struct task *task, const char *scratch, struct config *ret_config) {
    *ret_config = *task->config;
    path_format(ret_config->postgresql.data_directory, sizeof ret_config->postgresql.data_directory, "%s/none",
                scratch);
    task->config = ret_config;
    task->side.port = task->live.port;
    side_path(ret_config, SIDE_DATA, task->side.data_directory);
    STR_SET(task->side.socket_directory, "%s", scratch);
}

static status move_copy(const struct task *task, const char *from, struct error *error) {
    char to[PATH_MAX];
    if (!path_create_directory(side_path(task->config, SIDE_COPY, to), 0700))
        return error_set(error, "could not create %s: %s", to, strerror(errno));
    DIRECTORY_FOREACH(entry, from) {
        if (!path_is_same(entry.path, side_path(task->config, "", (char[PATH_MAX]){""})) &&
            rename(entry.path, STR_FORMAT("%s/%s", to, entry.name)) != 0)
            return error_set(error, "could not move %s: %s", entry.path, strerror(errno));
    }
    return OK;
}

status scratch_convert(struct task *task, const char *copy, struct error *error) {
    if (clone_renew_home(task, error) != OK || move_copy(task, copy, error) != OK ||
        convert_create(task, error) != OK || settings_try(task, error) != OK)
        return FAILED;
    return convert_upgrade(task, error);
}
