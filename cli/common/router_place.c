#include "cli/common/router_place.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "config/router/state.h"

const char *router_place_directory(void) {
    const char *named = getenv("TTORCH_ROUTER_DIRECTORY");
    return named != NULL && named[0] != '\0' ? named : ROUTER_DEFAULT_DIRECTORY;
}

bool router_place_exists(void) {
    const char *directory = router_place_directory();
    return strcmp(directory, ROUTER_DEFAULT_DIRECTORY) != 0 || file_exists(ROUTER_SETTINGS_FILE) ||
           file_exists(STR_FORMAT("%s/" ROUTER_STATE_FILE, directory));
}
