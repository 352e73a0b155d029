/* Finds descriptors that were not closed. No sanitizer reports them, and a daemon runs out of them only after weeks. */
#pragma once
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <limits.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

/* Fails if this process has the directory open, or anything in it. */
static inline void assert_nothing_is_open_in(const char *path) {
    char target[PATH_MAX];
    const struct dirent *entry;
    bool found = false;
    DIR *descriptors = opendir("/proc/self/fd");
    assert_non_null(descriptors);
    while (!found && (entry = readdir(descriptors)) != NULL) {
        ssize_t length = readlinkat(dirfd(descriptors), entry->d_name, target, sizeof target - 1);
        target[length > 0 ? length : 0] = '\0';
        found = strncmp(target, path, strlen(path)) == 0;
    }
    closedir(descriptors);
    if (found)
        fail_msg("%s is still open", target);
}
