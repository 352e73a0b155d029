#include "daemon/stored/late_file.h"

#include <stdio.h>

#include "base/log.h"

static bool take_newest(struct late_file *file, struct late_text *ret_text) {
    pthread_mutex_lock(&file->lock);
    bool is_due = file->is_due;
    *ret_text = file->newest;
    file->is_due = false;
    file->has_thread = is_due;
    pthread_mutex_unlock(&file->lock);
    return is_due;
}

static void *write_while_due(void *user) {
    struct late_file *file = user;
    struct late_text taken;
    struct error error;
    while (take_newest(file, &taken)) {
        bool has_failed = file_write_checked(taken.path, 0600, taken.text, &error) != OK;
        if (has_failed && !file->has_warned)
            log_warning("%s: %s", file->failure, error.text);
        file->has_warned = has_failed;
    }
    return NULL;
}

void late_file_write(struct late_file *file, const char *path, const char *text) {
    pthread_t thread;
    pthread_mutex_lock(&file->lock);
    snprintf(file->newest.path, sizeof file->newest.path, "%s", path);
    snprintf(file->newest.text, sizeof file->newest.text, "%s", text);
    file->is_due = true;
    if (!file->has_thread && pthread_create(&thread, NULL, write_while_due, file) == 0) {
        pthread_detach(thread);
        file->has_thread = true;
    }
    pthread_mutex_unlock(&file->lock);
}
