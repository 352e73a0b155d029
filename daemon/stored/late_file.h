/* A small file that another thread writes, because the loop must not wait for the disk. One thread writes at a time,
 * and takes only the newest text, so a disk that hangs does not collect threads. */
#pragma once
#include <pthread.h>

#include "base/file.h"

struct late_file {
    const char *failure; /* the warning for a write that fails: what could not be stored, and what follows */
    pthread_mutex_t lock;
    struct late_text {
        char path[PATH_MAX_LENGTH + 16];
        char text[FILE_CHECKED_MAX];
    } newest;
    bool is_due, has_thread, has_warned;
};

#define LATE_FILE(warning) \
    { .failure = (warning), .lock = PTHREAD_MUTEX_INITIALIZER }

/* `file` must be static. file_read_checked reads the text. */
void late_file_write(struct late_file *file, const char *path, const char *text);
