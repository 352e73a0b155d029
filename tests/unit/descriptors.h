/* Finds descriptors that were not closed. No sanitizer reports them, and a daemon runs out of them only after weeks. */
#pragma once
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <glob.h>
#include <limits.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

#include "base/str.h"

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

#define DESCRIPTORS_TEXT_MAX 4096

/* Lists what this process has open, one a line. libuv keeps /dev/null in reserve from a loop's first stream on. */
static inline const char *descriptors_list(char ret_text[static DESCRIPTORS_TEXT_MAX]) {
    glob_t open = {0};
    ret_text[0] = '\0';
    (void)glob("/proc/self/fd/*", 0, NULL, &open);
    for (size_t i = 0; i < open.gl_pathc; i++) {
        char target[256] = "";
        if (readlink(open.gl_pathv[i], target, sizeof target - 1) > 0 && strcmp(target, "/dev/null") != 0)
            str_append(ret_text, DESCRIPTORS_TEXT_MAX, "%s\n", target);
    }
    globfree(&open);
    return ret_text;
}
