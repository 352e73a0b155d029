#include "base/platform/distribution.h"

#include "base/file.h"
#include "base/platform/platform.h"

enum family distribution_find_family(void) {
    char id[64] = "", like[128] = "";
    const char *path = file_exists(PLATFORM_PATH("%s", "/etc/os-release")) ? "/etc/os-release" : "/usr/lib/os-release";
    platform_read_variable(path, "ID", id, sizeof id);
    platform_read_variable(path, "ID_LIKE", like, sizeof like);
    char *rest = STR_FORMAT("%s %s", id, like);
    for (const char *name; (name = strsep(&rest, " ")) != NULL;) {
        if (STR_IS_ONE_OF(name, "debian", "ubuntu"))
            return FAMILY_DEBIAN;
        if (STR_IS_ONE_OF(name, "rhel", "fedora", "centos"))
            return FAMILY_RHEL;
    }
    return FAMILY_OTHER;
}
