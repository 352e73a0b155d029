/* `ttorch platform` tells a program that sets up this host, such as the Ansible role, what base/platform/ knows of it.
 */
#include <stdio.h>

#include "base/limits.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "cli/common/cli.h"

static struct {
    unsigned major;
    bool json;
} given;

static const struct option options[] = {{"--postgresql", OPTION_NUMBER, "VERSION",
                                         "major version (default: the one that ttorch init would use)", &given.major,
                                         .minimum = LAYOUT_OLDEST_MAJOR, .maximum = LAYOUT_NEWEST_MAJOR},
                                        {"--json", OPTION_FLAG, NULL, "print JSON, for programs", &given.json},
                                        {0}};

static void print_json(unsigned major, const char *programs) {
    struct words names = packages_name_server(given.major);
    json_t *packages = json_array();
    char *rest = NULL;
    for (const char *name = strtok_r(names.text, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest))
        json_array_append_new(packages, json_string(name));
    json_auto_t *json =
        json_pack("{s:s, s:s, s:s, s:o}", "version", major != 0 ? STR_FORMAT("%u", major) : "", "bin_directory",
                  programs, "data_parent", layout_home(programs), "packages", packages);
    cli_print_json(json);
}

static int run(void) {
    char programs[PATH_MAX_LENGTH + 1] = "";
    unsigned major = layout_find_programs(given.major, programs, sizeof programs);
    if (!layout_supports(major)) {
        major = 0;
        programs[0] = '\0';
    }
    if (given.json)
        print_json(major, programs);
    else if (major != 0)
        printf("PostgreSQL %u is in %s. New data directories go below %s.\n", major, programs, layout_home(programs));
    else
        printf("Found no suitable PostgreSQL. To get one: %s\n", packages_install_server(given.major).text);
    return EXIT_DONE;
}

const struct program verb_platform = {
    .name = "ttorch platform",
    .summary = "Show where this host has PostgreSQL, or which packages install it.",
    .details =
        "It needs no ttorchd. The JSON has version and bin_directory, which are empty without a PostgreSQL that ttorch "
        "supports; data_parent, below which new data directories go; and the names of the server's packages.",
    .options = options,
    .run = run,
};
