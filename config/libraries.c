#include "config/libraries.h"

#include <sys/stat.h>

#include "base/platform/layout.h"
#include "base/str.h"

#define OWN     "$libdir"
#define PLUGINS OWN "/plugins/"

static bool is_file(const char *path) {
    struct stat at;
    return stat(path, &at) == 0 && !S_ISDIR(at.st_mode);
}

static bool exists(const char *bin_directory, const char *name) {
    char own[PATH_MAX];
    layout_find_libraries(bin_directory, own);
    const char *path = str_starts_with(name, OWN "/") ? STR_FORMAT("%s%s", own, name + strlen(OWN)) : name;
    return is_file(path) || is_file(STR_FORMAT("%s.so", path));
}

bool library_is_installed(const char *bin_directory, const char *search_path, const char *name) {
    if (strchr(name, '/') != NULL)
        return exists(bin_directory, name);
    char *rest = STR_FORMAT("%s", search_path != NULL && *search_path != '\0' ? search_path : OWN);
    for (const char *directory; (directory = strsep(&rest, ":")) != NULL;)
        if (exists(bin_directory, STR_FORMAT("%s/%s", directory, name)))
            return true;
    return false;
}

bool library_is_named_by(const char *parameter) {
    return STR_IS_ONE_OF(parameter, "shared_preload_libraries", "session_preload_libraries", "local_preload_libraries",
                         "archive_library", "oauth_validator_libraries");
}

static bool is_for_clients(const char *parameter) { return strcmp(parameter, "local_preload_libraries") == 0; }

/* Only a comma outside of double quotes ends a name. */
const char *library_read_name(const char *parameter, const char *list, char ret_name[static LIBRARY_NAME_MAX]) {
    for (const char *at = list; *(at += strspn(at, ", ")) != '\0';) {
        bool is_quoted = *at == '"';
        const char *name = at + is_quoted;
        size_t whole = strcspn(name, is_quoted ? "\"" : ","), length = whole;
        while (!is_quoted && name[length - 1] == ' ')
            length--;
        at = name + whole + (is_quoted && name[whole] == '"');
        if (length == 0)
            continue;
        bool is_plugin = is_for_clients(parameter) && memchr(name, '/', length) == NULL;
        str_print(ret_name, LIBRARY_NAME_MAX, "%s%.*s", is_plugin ? PLUGINS : "", (int)length, name);
        return at;
    }
    return NULL;
}

bool library_is_allowed(const char *parameter, const char *name) {
    return !is_for_clients(parameter) ||
           (str_starts_with(name, PLUGINS) && strchr(name + strlen(PLUGINS), '/') == NULL);
}
