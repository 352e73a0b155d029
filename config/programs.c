#include "config/programs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/platform/swap.h"
#include "base/str.h"
#include "config/settings.h"
#include "config/variables.h"

bool programs_find(const char *data_directory, char *ret_directory, size_t size) {
    unsigned major = layout_read_major(data_directory);
    const char *of_image = variables_in_container() ? getenv("PG_MAJOR") : NULL;
    if (major == 0)
        major = layout_read_major(STR_FORMAT("%s" SWAP_SUFFIX, data_directory));
    if (major == 0 && of_image != NULL) /* an image for an upgrade also has a newer version */
        major = (unsigned)strtoul(of_image, NULL, 10);
    return layout_find_programs(major, ret_directory, size) != 0 ||
           (major != 0 && layout_find_programs(0, ret_directory, size) != 0);
}

/* ---- by version ---- */

status programs_find_major(const struct config *config, unsigned major, char *ret_directory, size_t size,
                           struct error *error) {
    char *rest = STR_FORMAT("%s,%s", config->postgresql.bin_directory, config->postgresql.other_bin_directories);
    for (const char *directory; (directory = strsep(&rest, ",")) != NULL;) {
        directory += strspn(directory, " ");
        if (directory[0] != '/' || !file_exists(STR_FORMAT("%s/postgres", directory)) ||
            layout_ask_major(directory) != major)
            continue;
        snprintf(ret_directory, size, "%s", directory);
        return OK;
    }
    if (layout_find_programs(major, ret_directory, size) == major)
        return OK;
    (void)error_set(error, "PostgreSQL %u is not installed", major);
    if (variables_in_container())
        return error_hint(error, "Use an image that has both versions: build it with --build-arg UPGRADE_TO=%u.",
                          major);
    return error_hint(error, "Add its directory to postgresql.other_bin_directories, or install it: %s",
                      packages_install_server(major).text);
}

#define NOTE_PATH(config) STR_FORMAT("%s/postgresql/programs", (config)->data_directory)

unsigned programs_read_note(const struct config *config, char ret_directory[PATH_MAX_LENGTH + 1]) {
    char *text = file_read(NOTE_PATH(config)), *directory = NULL;
    unsigned major = text != NULL ? (unsigned)strtoul(text, &directory, 10) : 0;
    bool is_sound = layout_supports(major) && str_starts_with(directory, "\n/");
    if (is_sound && ret_directory != NULL)
        snprintf(ret_directory, PATH_MAX_LENGTH + 1, "%.*s", (int)strcspn(directory + 1, "\n"), directory + 1);
    free(text);
    return is_sound ? major : 0;
}

status programs_write_note(const struct config *config, unsigned major, struct error *error) {
    return file_write(NOTE_PATH(config), 0600, STR_FORMAT("%u\n%s\n", major, config->postgresql.bin_directory), error);
}
