/* A loss of power undoes what was not synced: new bytes of a file, and changes of names in a directory. So none may be
 * left when a call returns that says "this is on disk now". The linker puts the functions here before the real ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/platform/swap.h"
#include "daemon/publish/writer.h"
#include "pgctl/host/datadir.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/state/internal.h"
#include "raft/hard_state.h"
#include "raft/identity.h"
#include "raft/segments.h"
#include "tests/unit/descriptors.h"

static char top[32] = "/tmp/ttorch-durable.XXXXXX";

/* ---- what is not synced ---- */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char dirty[32][PATH_MAX]; /* "" = a free place */

static void note(const char *path, bool is_dirty) {
    char *place = NULL;
    if (strncmp(path, top, strlen(top)) != 0)
        return;
    pthread_mutex_lock(&mutex);
    for (unsigned i = 0; i < sizeof dirty / sizeof *dirty; i++)
        if (strcmp(dirty[i], path) == 0)
            place = dirty[i];
        else if (dirty[i][0] == '\0' && place == NULL && is_dirty)
            place = dirty[i];
    if (place != NULL)
        snprintf(place, sizeof dirty[0], "%s", is_dirty ? path : "");
    pthread_mutex_unlock(&mutex);
}

static void note_descriptor(int fd, bool is_dirty) {
    char link[64], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    path[length > 0 ? length : 0] = '\0';
    note(path, is_dirty);
}

static void note_directory_of(const char *path) {
    char directory[PATH_MAX];
    const char *slash = strrchr(path, '/');
    snprintf(directory, sizeof directory, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    note(directory, true);
}

#define BEFORE(type, name, parameters, arguments, then) \
    type __real_##name parameters;                      \
    type __wrap_##name parameters;                      \
    type __wrap_##name parameters {                     \
        type result = __real_##name arguments;          \
        if (result >= 0) {                              \
            then;                                       \
        }                                               \
        return result;                                  \
    }
BEFORE(ssize_t, write, (int fd, const void *bytes, size_t length), (fd, bytes, length), note_descriptor(fd, true))
BEFORE(ssize_t, pwrite, (int fd, const void *bytes, size_t length, off_t at), (fd, bytes, length, at),
       note_descriptor(fd, true))
BEFORE(ssize_t, pwrite64, (int fd, const void *bytes, size_t length, off_t at), (fd, bytes, length, at),
       note_descriptor(fd, true))
BEFORE(int, fsync, (int fd), (fd), note_descriptor(fd, false))
BEFORE(int, fdatasync, (int fd), (fd), note_descriptor(fd, false))
BEFORE(int, rename, (const char *from, const char *to), (from, to), note_directory_of(to))
BEFORE(int, renameat2, (int at, const char *from, int there, const char *to, unsigned flags),
       (at, from, there, to, flags), note_directory_of(to))
BEFORE(int, unlink, (const char *path), (path), note_directory_of(path))
BEFORE(int, mkfifo, (const char *path, mode_t mode), (path, mode), note_directory_of(path))

static int open_any(int (*real)(const char *, int, ...), const char *path, int flags, mode_t mode) {
    bool is_new = (flags & O_CREAT) != 0 && access(path, F_OK) != 0;
    int fd = real(path, flags, mode);
    if (fd >= 0 && is_new)
        note_directory_of(path);
    return fd;
}

#define OPEN(name)                                         \
    int __real_##name(const char *path, int flags, ...);   \
    int __wrap_##name(const char *path, int flags, ...);   \
    int __wrap_##name(const char *path, int flags, ...) {  \
        va_list arguments;                                 \
        va_start(arguments, flags);                        \
        mode_t mode = va_arg(arguments, mode_t);           \
        va_end(arguments);                                 \
        return open_any(__real_##name, path, flags, mode); \
    }
OPEN(open)
OPEN(open64)

/* ---- the calls ---- */

static const char *in_top(const char *name) {
    static char paths[4][PATH_MAX];
    static unsigned next;
    char *path = paths[next++ % 4];
    snprintf(path, PATH_MAX, "%s/%s", top, name);
    return path;
}

static status replace_file(struct error *error) { return file_write(in_top("file"), 0600, "new", error); }
static status touch_file(struct error *error) { return file_touch(in_top("touched"), error); }
static status write_pledge(struct error *error) { return pledge_write(in_top("pledge"), 7, error); }
static status mark_rewinding(struct error *error) { return rewinding_mark(in_top("data"), error); }
static status unmark_rewinding(struct error *error) { return rewinding_unmark(in_top("data"), error); }
static status make_standby(struct error *error) { return datadir_make_standby(in_top("data"), error); }
static status write_placeholders(struct error *error) { return placeholders_write(in_top("data"), 1, 5, error); }
static status remove_placeholders(struct error *error) { return placeholders_remove_trailing(in_top("data"), error); }
static status set_unlogged_aside(struct error *error) { return unlogged_set_aside(in_top("data"), error); }
static status put_unlogged_back(struct error *error) { return unlogged_put_back(in_top("data"), error); }
static status swap(struct error *error) { return swap_directories(in_top("data"), in_top("data.new"), error); }

static status write_label(struct error *error) {
    const struct label label = {.data_id = 3};
    return label_write(in_top("data"), "m1", &label, error);
}

static status install_slot(struct error *error) {
    static struct config config;
    static struct pgctl pgctl = {.config = &config};
    snprintf(config.postgresql.data_directory, sizeof config.postgresql.data_directory, "%s/data", top);
    pgctl.slots.wanted = (struct slots){.subscribers_count = 1, .subscribers = {{.name = "shop", .logical = true}}};
    pgctl.subscribers.list[0] = (struct subscriber){.name = "shop", .there.state = "00ff", .installs = true};
    pgctl.subscribers.answered_at = time_now();
    snprintf(pgctl.facts.slot_waits, sizeof pgctl.facts.slot_waits, "shop");
    pgctl_lend(&pgctl);
    subscribers_install(&pgctl.subscribers);
    return file_exists(in_top("data/pg_replslot/shop/state")) ? OK : error_set(error, "the slot was not installed");
}

/* A crash has left a part of a segment beside the whole one. */
#define SEGMENT_PART  "log/0000000000000001-0000000000000004"
#define SEGMENT_WHOLE "log/0000000000000001-0000000000000009"
static status settle_segments(struct error *error) {
    if (segments_settle(in_top("log"), 4, error) == FAILED)
        return FAILED;
    return file_exists(in_top(SEGMENT_PART)) ? error_set(error, "the part was not removed") : OK;
}

static status write_identity(struct error *error) {
    const struct identity identity = {.raft_id = 5};
    return identity_write(&identity, top, error);
}

/* Its name is on disk with the identity, which is written after it the first time. */
static struct hard_state hard_state;
static status write_vote(struct error *error) { return hard_state_write(&hard_state, top, 2, 5, 1, error); }

static void on_written(void *user, unsigned file, uint64_t number, const struct error *failure) {
    (void)user, (void)file, (void)number, (void)failure;
}

static status publish_files(struct error *error) {
    const struct file_options options = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1};
    struct writer *writer;
    uv_loop_t loop;
    uv_loop_init(&loop);
    if (writer_open(&writer, &loop, on_written, NULL, error) == FAILED)
        return FAILED;
    writer_write(writer, 0, in_top("topology"), &options, strdup("new"), 1);
    writer_write(writer, 1, in_top("data/service"), &options, strdup("new"), 1);
    writer_close(writer, NULL, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop) == 0 ? OK : error_set(error, "something is left open");
}

static void test_what_is_said_to_be_on_disk_is_there(void **state) {
    static const struct {
        const char *what;
        status (*call)(struct error *error);
    } rows[] = {{"file_write", replace_file},
                {"file_touch", touch_file},
                {"pledge_write", write_pledge},
                {"label_write", write_label},
                {"rewinding_mark", mark_rewinding},
                {"rewinding_unmark", unmark_rewinding},
                {"datadir_make_standby", make_standby},
                {"placeholders_write", write_placeholders},
                {"placeholders_remove_trailing", remove_placeholders},
                {"unlogged_set_aside", set_unlogged_aside},
                {"unlogged_put_back", put_unlogged_back},
                {"subscribers_install", install_slot},
                {"swap_directories", swap},
                {"segments_settle", settle_segments},
                {"hard_state_write", write_vote},
                {"identity_write", write_identity},
                {"the writer of published files", publish_files}};
    struct error error;
    (void)state;
    assert_int_equal(write_vote(&error), OK);
    memset(dirty, 0, sizeof dirty);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (rows[i].call(&error) == FAILED)
            fail_msg("%s: %s", rows[i].what, error.text);
        for (unsigned j = 0; j < sizeof dirty / sizeof *dirty; j++)
            if (dirty[j][0] != '\0')
                fail_msg("%s: a loss of power undoes what was done to %s", rows[i].what, dirty[j]);
        assert_nothing_is_open_in(top);
    }
}

static int make_files(void **state) {
    char command[400];
    (void)state;
    assert_non_null(mkdtemp(top));
    snprintf(command, sizeof command,
             "cd %s && mkdir -p data/global data/pg_wal data/base/5 data/pg_replslot data.new log && "
             "truncate -s 8192 data/global/pg_control && "
             "touch data/base/5/16384 data/base/5/16384_init " SEGMENT_PART " " SEGMENT_WHOLE " && "
             "echo x >data/pg_wal/00000001.history",
             top);
    return system(command);
}

static int remove_files(void **state) {
    char command[100];
    (void)state;
    snprintf(command, sizeof command, "rm -rf %s", top);
    return system(command);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_said_to_be_on_disk_is_there)};
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
