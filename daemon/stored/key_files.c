#include "daemon/stored/key_files.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/point.h"
#include "base/process/background.h"
#include "config/edit.h"
#include "daemon/stored/last_good.h"

enum write_state { WRITE_NONE, WRITE_RUNS, WRITE_ENDED };

/* The thread owns it in the state WRITE_RUNS, and the loop otherwise. */
static struct {
    _Atomic enum write_state state;
    struct key_files files;
    char state_directory[PATH_MAX_LENGTH + 1], key_path[PATH_MAX_LENGTH + 1], password_path[PATH_MAX_LENGTH + 32];
} job;

/* As the settings file, it can be ttorchd's while its directory is root's. */
static status write_secret(const char *setting, const char *path, const char *text) {
    if (settings_write(path, text, &job.files.error) != OK)
        return FAILED;
    last_good_renew(job.state_directory, setting, text);
    return OK;
}

static void write_files(void *user, void *content) {
    struct key_files *files = &job.files;
    char text[KEYS_TEXT_MAX];
    (void)user, (void)content;
    files->result = OK;
    if (files->password[0] != '\0') {
        snprintf(text, sizeof text, "%s\n", files->password);
        files->result = write_secret("replication.password_file", job.password_path, text);
    }
    if (files->result == OK && files->keys.count > 0) {
        point_reach("key", "write");
        keys_print(&files->keys, text);
        files->result = write_secret("key_file", job.key_path, text);
        point_reach("key", "written");
    }
    explicit_bzero(text, sizeof text);
    job.state = WRITE_ENDED;
}

void key_files_write(const struct config *config, const struct key_files *files) {
    static struct background writer = BACKGROUND(write_files, NULL);
    if (job.state != WRITE_NONE)
        return;
    job.files = *files;
    memcpy(job.state_directory, config->data_directory, sizeof job.state_directory);
    memcpy(job.key_path, config->key_file, sizeof job.key_path);
    config_password_path(config, job.password_path, sizeof job.password_path);
    job.state = WRITE_RUNS;
    if (!background_submit(&writer, NULL))
        background_finish(&writer);
}

bool key_files_take(struct key_files *ret_files) {
    if (job.state != WRITE_ENDED)
        return false;
    *ret_files = job.files;
    explicit_bzero(&job.files, sizeof job.files);
    job.state = WRITE_NONE;
    return true;
}
