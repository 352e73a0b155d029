/* Copies the member's own standby into the place of a restore. */
#include "base/directory.h"
#include "base/error.h"
#include "base/file.h"
#include "base/str.h"
#include "postgres/files/control.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/restore/restored_server.h"
#include "tasks/backup/restore/sandbox.h"
#include "tasks/backup/restore/watcher.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Copies the files of a standby that admits no session, so that pg_basebackup cannot do it. */

/* PostgreSQL writes pg_control before it writes a page from beyond the minimum recovery point, and before it removes
 * WAL. So if that file stays the same, the copy is what a crash could have left. */

#define CONTROL_BYTES 512 /* PostgreSQL uses no more of the file */

static status make_directory(const char *path, struct error *error) {
    return mkdir(path, 0700) == 0 || errno == EEXIST ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

static status copy_bytes(int from, int to) {
    static char block[1 << 20];
    ssize_t length;
    while ((length = read(from, block, sizeof block)) > 0)
        if (restored_must_end() || write(to, block, (size_t)length) != length)
            return FAILED;
    return length == 0 ? OK : FAILED;
}

static status copy_file(const char *from, const char *to, struct error *error) {
    auto_close int in = open(from, O_RDONLY | O_CLOEXEC);
    auto_close int out = in >= 0 ? open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    if (out >= 0)
        errno = ENOSPC; /* a short write sets none */
    return out >= 0 && copy_bytes(in, out) == OK ? OK
                                                 : error_set(error, "could not copy %s: %s", from, strerror(errno));
}

/* It follows links, and omits what PostgreSQL could not read either. */
static status copy(const char *from, const char *to, struct error *error) {
    struct stat at;
    if (stat(from, &at) != 0 || access(from, R_OK) != 0)
        return errno == ENOENT || errno == EACCES ? OK : error_set(error, "%s: %s", from, strerror(errno));
    if (!S_ISDIR(at.st_mode))
        return S_ISREG(at.st_mode) ? copy_file(from, to, error) : OK;
    if (make_directory(to, error) != OK)
        return FAILED;
    DIRECTORY_FOREACH(entry, from) {
        if (copy(entry.path, STR_FORMAT("%s/%s", to, entry.name), error) != OK)
            return FAILED;
    }
    return OK;
}

static status copy_tablespace(const char *from, const char *to, const char *link, struct error *error) {
    if (copy(from, to, error) != OK)
        return FAILED;
    return symlink(to, link) == 0 ? OK : error_set(error, "%s: %s", link, strerror(errno));
}

/* The standby may run, but its replay must be held. Both `directory` and `tablespaces` are empty. The copy is
 * consistent at its minimum recovery point. */
static status cold_copy(const char *data_directory, const char *directory, const char *tablespaces,
                        struct error *error) {
    char before[CONTROL_BYTES], after[CONTROL_BYTES];
    status result = control_read_bytes(before, CONTROL_BYTES, data_directory, error);
    DIRECTORY_FOREACH(entry, data_directory) {
        const char *to = STR_FORMAT("%s/%s", directory, entry.name);
        if (result != OK || str_starts_with(entry.name, "postmaster."))
            continue;
        result = STR_IS_ONE_OF(entry.name, "pg_tblspc", "pg_replslot") ? make_directory(to, error)
                                                                       : copy(entry.path, to, error);
    }
    if (result != OK || make_directory(tablespaces, error) != OK)
        return FAILED;
    const char *links = STR_FORMAT("%s/pg_tblspc", data_directory);
    DIRECTORY_FOREACH(link, links) {
        if (result == OK)
            result = copy_tablespace(link.path, STR_FORMAT("%s/%s", tablespaces, link.name),
                                     STR_FORMAT("%s/pg_tblspc/%s", directory, link.name), error);
    }
    if (result != OK || control_read_bytes(after, CONTROL_BYTES, data_directory, error) != OK)
        return FAILED;
    return memcmp(before, after, CONTROL_BYTES) == 0
               ? OK
               : error_set_hint(error, "Run this command again.", "the replica has changed its files during the copy");
}

/* Writes an option of pg_basebackup, which ends with a zero. */
static void print_mapping(FILE *out, const char *from, const char *to) {
    fputs("--tablespace-mapping=", out);
    for (const char *at = from; *at != '\0'; at++)
        fprintf(out, "%s%c", *at == '=' ? "\\" : "", *at);
    fputc('=', out);
    for (const char *at = to; *at != '\0'; at++)
        fprintf(out, "%s%c", *at == '=' ? "\\" : "", *at);
    fputc('\0', out);
}

/* The links count, because the catalog lacks a tablespace whose creation has not committed. pg_basebackup refuses to
 * write into one that is not mapped, as that directory is not empty. */
static status fetch_live_files(const struct restored *restored, struct error *error) {
    enum { FIXED = 6 };
    const char *links = STR_FORMAT("%s/pg_tblspc", restored->backups->config->postgresql.data_directory);
    const char *argv[FIXED + DISKS_MAX + 1] = {"pg_basebackup",     STR_FORMAT("--pgdata=%s", restored->directory),
                                               "--checkpoint=fast", "--no-sync",
                                               "--no-manifest",     "--no-verify-checksums"};
    auto_free char *mappings = NULL;
    char location[PATH_MAX];
    size_t length;
    FILE *out = str_require_stream(open_memstream(&mappings, &length));
    DIRECTORY_FOREACH(link, links) {
        ssize_t used = readlink(link.path, location, sizeof location - 1);
        location[used > 0 ? used : 0] = '\0';
        if (used > 0)
            print_mapping(out, location, STR_FORMAT("%s/%s", restored->tablespaces, link.name));
    }
    fclose(out);
    unsigned count = FIXED;
    for (const char *at = mappings; at < mappings + length && count < FIXED + DISKS_MAX; at += strlen(at) + 1)
        argv[count++] = at;
    return restored_run(restored, argv, -1, error);
}

status restored_copy_live(struct restored *restored, bool admits_sessions, struct error *error) {
    if (sandbox_check(error) != OK)
        return FAILED;
    status fetched = admits_sessions ? fetch_live_files(restored, error)
                                     : cold_copy(restored->backups->config->postgresql.data_directory,
                                                 restored->directory, restored->tablespaces, error);
    if (watcher_check(error) != OK || fetched != OK || restored_prepare_files(restored, error) != OK)
        return FAILED;
    return restored_recover_copy(restored, error);
}
