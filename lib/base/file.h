/* Small files, read and written whole. After a crash or a loss of power a file has its old text or its new one, never a
 * part of either: the new text is written to a temporary file beside it, which then takes its name. These calls wait
 * for the disk. */
#pragma once
#include <stdio.h>
#include <sys/types.h>
#include <unistd.h>

#include "base/error.h"

#define FILE_TEMPORARY_SUFFIX ".ttorch-new" /* a process that ends during a write leaves such a file */

/* As auto_free, for a descriptor or -1: `auto_close int fd = open(...);` It ignores an error of close. */
#define auto_close __attribute__((cleanup(file_close_variable)))
static inline void file_close_variable(const int *fd) {
    if (*fd >= 0)
        close(*fd);
}
/* The same for a stream that is only read. */
#define auto_fclose __attribute__((cleanup(file_close_stream)))
static inline void file_close_stream(FILE **stream) {
    if (*stream != NULL)
        fclose(*stream);
}

/* The text of a file, to be freed; NULL with errno if it cannot be read. Files over FILE_TEXT_MAX bytes are EFBIG. A
 * pipe is read until its last writer closes it. */
#define FILE_TEXT_MAX (4 << 20)
char *file_read(const char *path);
/* The same, with the number of bytes. It exceeds the length of the text if the file has a zero byte. */
char *file_read_counted(const char *path, size_t *ret_bytes);
/* The same for an open file; `fd` can be the -1 of a failed open. */
char *file_read_and_close(int fd, size_t *ret_bytes);
/* The new text is on disk when this returns OK. */
status file_write(const char *path, mode_t mode, const char *text, struct error *error) must_check;
/* The same with a last line that is a checksum of those before; `text` has at most FILE_CHECKED_MAX bytes. */
#define FILE_CHECKED_MAX 512
status file_write_checked(const char *path, mode_t mode, const char *text, struct error *error) must_check;
/* OK: `ret_text` has the text without that line, to be freed, or is NULL if there is no such file. FAILED: the file was
 * damaged, or cannot be read. */
status file_read_checked(char **ret_text, const char *path, struct error *error) must_check;
/* Makes an empty file, and has it on disk. A file that exists is left as it is. */
status file_touch(const char *path, struct error *error) must_check;
bool file_exists(const char *path);
bool file_is_locked(const char *path); /* by an exclusive flock; it can be a directory */
status directory_sync(const char *path, struct error *error) must_check;

/* ---- files of others, and many at once ---- */

struct file_options {
    mode_t mode;
    uid_t uid; /* (uid_t)-1 and (gid_t)-1: those of this process */
    gid_t gid;
    bool no_fsync; /* for a text that is written all the time, and worth nothing after a crash */
};
/* Those of a file that is there; else mode 0600 and this process. */
struct file_options file_options_of(const char *path);
status file_replace(const char *path, const struct file_options *options, const char *text,
                    struct error *error) must_check;

/* Its three steps, for whoever writes many files: begin all, so that the disk is at work on all of them, then finish
 * each, then sync each directory once. */
struct file_change {
    const char *path;
    int fd;
    bool no_fsync;
};

/* Writes the temporary file. `path` must stay valid until file_finish, which must follow unless this has failed. */
status file_begin(struct file_change *ret_change, const char *path, const char *text,
                  const struct file_options *options, struct error *error) must_check;
/* Waits until the text is on disk, and lets it take the place of the old one. */
status file_finish(struct file_change *change, struct error *error) must_check;
/* Without this the old text may be back after a crash. */
status file_sync_directory(const char *path, struct error *error) must_check;
