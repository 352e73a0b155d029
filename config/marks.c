#include "config/marks.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"

bool mark_is_set(const struct config *config, const char *name) {
    return file_exists(STR_FORMAT("%s/%s", config->data_directory, name));
}

status mark_set(const struct config *config, const char *name, bool is_set, struct error *error) {
    const char *path = STR_FORMAT("%s/%s", config->data_directory, name);
    if (file_exists(path) == is_set)
        return OK;
    if (is_set)
        return file_touch(path, error);
    return unlink(path) == 0 ? OK : error_set(error, "could not remove %s: %s", path, strerror(errno));
}

uint16_t marks_choose_port(const struct config *config) {
    uint16_t port = config->members[config->self].postgres_port;
    if (port == 0 || !mark_is_set(config, MARK_EXPOSED))
        return port;
    return (uint16_t)(port <= UINT16_MAX - DRILL_PORT_OFFSET ? port + DRILL_PORT_OFFSET : port - DRILL_PORT_OFFSET);
}
