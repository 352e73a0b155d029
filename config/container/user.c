/* See config/container/user.h. */
#include "config/container/user.h"

#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "config/variables.h"

/* A container with a read-only root still has /dev/shm. Other containers can share that directory. */
static bool provide_file(const char *variable, const char *text) {
    const char *directory = STR_FORMAT("/dev/shm/ttorch-user-%u-%u", geteuid(), getegid());
    const char *path = STR_FORMAT("%s/%s", directory, variable), *own = STR_FORMAT("%s.%d", path, getpid());
    struct stat info;
    if (!path_create_directory(directory, 0700) || lstat(directory, &info) != 0 || info.st_uid != geteuid())
        return false;
    if (!file_exists(path) && (file_write(own, 0600, text, NULL) != OK || rename(own, path) != 0))
        return false;
    return setenv(variable, path, 1) == 0;
}

void container_name_user(char *const *argv) {
    char program[PATH_MAX];
    const char *container = getenv(VARIABLE_PREFIX "CONTAINER");
    if (container == NULL || container[0] == '\0' || getenv("NSS_WRAPPER_PASSWD") != NULL ||
        getpwuid(geteuid()) != NULL)
        return;
    const char *users =
        STR_FORMAT(LAYOUT_USER ":x:%u:%u::/tmp:/bin/sh\nroot:x:0:0::/root:/bin/sh\n", geteuid(), getegid());
    if (!path_read_link("/proc/self/exe", program, sizeof program) ||
        !provide_file("NSS_WRAPPER_GROUP", STR_FORMAT(LAYOUT_USER ":x:%u:\n", getegid())) ||
        !provide_file("NSS_WRAPPER_PASSWD", users))
        return;
    const char *preloaded = getenv("LD_PRELOAD");
    setenv("LD_PRELOAD", STR_FORMAT("%s libnss_wrapper.so", preloaded != NULL ? preloaded : ""), 1);
    execv(program, argv);
}
