/* base/platform/ has all that differs between the systems on which ttorch runs. Three facts are independent of each
 * other: where PostgreSQL's files are (layout.h), how packages are installed (packages.h), and whether systemd runs
 * (service.h). No other folder names a path, a unit or a package of one system; tests/checks/platforms.py checks that.
 */
#pragma once
#include "base/str.h"

/* The directory that stands for "/" when this folder looks at the host. Only tests set it. */
extern const char *platform_root;
#define PLATFORM_PATH(format, ...) STR_FORMAT("%s" format, platform_root, __VA_ARGS__)

enum family {
    FAMILY_DEBIAN, /* with apt; Ubuntu too */
    FAMILY_RHEL,   /* with dnf; Fedora too */
    FAMILY_OTHER,
};

/* A command for an operator, or advice in words where this host has no such command. */
struct words {
    char text[320];
};
struct words words_format(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Finds the last line NAME=VALUE in a file such as os-release or the EnvironmentFile of a unit. If there is none,
 * `ret_value` stays as it is. */
void platform_read_variable(const char *path, const char *name, char *ret_value, size_t size);
/* Finds the last value of a setting in a postgresql.conf and in the files that it includes, but for ttorch's own. If
 * there is none, `ret_value` stays as it is. */
void platform_read_setting(const char *path, const char *name, char *ret_value, size_t size);

enum family distribution_find_family(void);
