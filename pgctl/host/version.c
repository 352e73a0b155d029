#include "pgctl/host/version.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/platform/layout.h"
#include "base/process/subprocess.h"
#include "base/str.h"

static const struct version versions[] = {
    /* major, control, logical_minor, dump_minor, greedy_minor */
    {14, 1300, 13, 0, 18}, {15, 1300, 8, 0, 13}, {16, 1300, 4, 5, 9},
    {17, 1700, 0, 0, 5},   {18, 1800, 0, 0, 0},  {19, 1900, 0, 0, 0},
};

const struct version *version_find(unsigned major) {
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++)
        if (versions[i].major == major)
            return &versions[i];
    return NULL;
}

status version_parse(unsigned *ret_number, const char *text, struct error *error) {
    unsigned major, minor = 0;
    int named = (int)strcspn(text, "\n");
    if (sscanf(text, "postgres (PostgreSQL) %u.%u", &major, &minor) < 1)
        return error_set(error, "\"%.*s\" is not a version of PostgreSQL", named, text);
    if (version_find(major) == NULL)
        return error_set(error, "%.*s is not supported: it must be PostgreSQL %d to %d", named, text,
                         LAYOUT_OLDEST_MAJOR, LAYOUT_NEWEST_MAJOR);
    *ret_number = major * 10000 + minor;
    return OK;
}

const char *const postgresql_programs[] = {LAYOUT_PROGRAMS, NULL};

status version_of_programs(unsigned *ret_number, const char *bin_directory, struct error *error) {
    const char *program = STR_FORMAT("%s/postgres", bin_directory);
    char text[256];
    if (subprocess_ask((const char *const[]){program, "--version", NULL}, STDERR_FILENO, text, sizeof text, error) < 0)
        return FAILED;
    return version_parse(ret_number, text, error) == OK ? OK : error_prefix(error, "%s", program);
}
