#include "tasks/backup/restore/place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"

#define LOCK_AGAIN_US 20000

static int lock = -1;

/* "1234567 /var/lib/postgresql/15/main.restored-1798135710": the inode follows a directory that is renamed. */
static bool read_place(unsigned long long *ret_inode, char path[static PATH_MAX]) {
    char text[PATH_MAX + 32];
    int used = 0;
    ssize_t length = pread(lock, text, sizeof text - 1, 0);
    if (length <= 0)
        return false;
    text[length] = '\0';
    text[strcspn(text, "\n")] = '\0';
    if (sscanf(text, "%llu %n", ret_inode, &used) != 1 || text[used] != '/')
        return false;
    str_print(path, PATH_MAX, "%s", text + used);
    return true;
}

static bool is_at(const char *path, unsigned long long inode) {
    struct stat info;
    return lstat(path, &info) == 0 && (unsigned long long)info.st_ino == inode;
}

bool place_find_left(const struct backups *backups, char ret_directory[static PATH_MAX],
                     char ret_tablespaces[static PATH_MAX + 16]) {
    unsigned long long inode;
    if (!read_place(&inode, ret_directory))
        return false;
    str_print(ret_tablespaces, PATH_MAX + 16, "%s" PLACE_TABLESPACES, ret_directory);
    if (is_at(ret_directory, inode))
        return true;
    str_print(ret_directory, PATH_MAX, "%s" RESTORED_SUFFIX, backups->config->postgresql.data_directory);
    return is_at(ret_directory, inode);
}

/* If it fails, errno has the reason. */
static bool try_lock(void) {
    if (flock(lock, LOCK_EX | LOCK_NB) == 0)
        return true;
    /* A shared lock is ttorchd's, which tests for a moment whether a restore runs. */
    while (flock(lock, LOCK_SH | LOCK_NB) == 0)
        if (flock(lock, LOCK_EX | LOCK_NB) == 0)
            return true;
    return false;
}

status place_lock(const struct backups *backups, const char *name, nsec patience, struct error *error) {
    nsec deadline = time_now() + patience;
    const char *path = STR_FORMAT("%s/%s.lock", backups->config->data_directory, name);
    lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (; lock >= 0; usleep(LOCK_AGAIN_US)) {
        if (try_lock())
            return OK;
        if (errno != EWOULDBLOCK || time_now() >= deadline)
            break;
    }
    if (errno != EWOULDBLOCK)
        return error_set(error, "%s: %s", path, strerror(errno));
    error_set(error, "another \"ttorch backup %s\" is running on this host%s",
              strcmp(name, "search") == 0 ? "search" : "restore",
              strcmp(name, "restored") == 0 ? ", or the rehearsal of an upgrade" : "");
    if (strcmp(name, "restore") == 0)
        return error_hint(error, "Wait for its end. Once it is confirmed, %s/restore.log has its output.",
                          backups->config->data_directory);
    return error_hint(error, "Wait for its end, or run this on another member.");
}

void place_pass(struct worker_order *order) { order_descriptor(order, &lock); }

void place_unlock(void) {
    if (lock >= 0)
        close(lock);
    lock = -1;
}

static status make_directory(const char *directory, struct error *error) {
    (void)!rmdir(directory); /* an interruption in place_take leaves it empty */
    if (mkdir(directory, 0700) == 0)
        return OK;
    if (errno != EEXIST)
        return error_set(error, "could not make %s: %s", directory, strerror(errno));
    error_set(error, "%s exists already, and is not ttorch's", directory);
    return error_hint(error, "Rename it, or remove it if nobody needs it.");
}

status place_take(const char *directory, struct error *error) {
    char text[PATH_MAX + 32];
    struct stat info = {0};
    const char *tablespaces = STR_FORMAT("%s" PLACE_TABLESPACES, directory);
    if (make_directory(directory, error) != OK)
        return FAILED;
    if (make_directory(tablespaces, error) != OK) {
        (void)!rmdir(directory);
        return FAILED;
    }
    (void)stat(directory, &info);
    int length = snprintf(text, sizeof text, "%llu %s\n", (unsigned long long)info.st_ino, directory);
    if (ftruncate(lock, 0) == 0 && pwrite(lock, text, (size_t)length, 0) == length && fsync(lock) == 0)
        return OK;
    error_set(error, "could not write the lock file: %s", strerror(errno));
    (void)!rmdir(tablespaces);
    (void)!rmdir(directory);
    return FAILED;
}

/* The lock file can be on another disk, and must not forget a directory that a power cut would bring back. */
void place_leave(void) {
    char path[PATH_MAX];
    unsigned long long inode;
    if (lock < 0)
        return;
    if (read_place(&inode, path))
        (void)!file_sync_directory(path, NULL);
    (void)!ftruncate(lock, 0);
}
