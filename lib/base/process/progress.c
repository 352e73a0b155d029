#include "base/process/progress.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/proc.h"
#include "base/str.h"

#define SLEEPS_MAX  30   /* samples; one that the kernel never wakes in that time waits for another disk, which hangs */
#define WRITTEN_MIN 8192 /* one page; a loop that retries writes less to its log between two samples */

static uint64_t scatter(uint64_t number) {
    number *= UINT64_C(0x9E3779B97F4A7C15);
    return number ^ (number >> 32);
}

/* Sockets and pipes are left out, because a loop that retries gets new ones. No network file system is asked. */
static uint64_t digest_open_files(pid_t pid) {
    const char *descriptors = STR_FORMAT("/proc/%d/fd", (int)pid);
    uint64_t digest = 0;
    struct statx file;
    DIRECTORY_FOREACH(entry, descriptors) {
        if (statx(AT_FDCWD, entry.path, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_MTIME, &file) != 0)
            continue;
        if (S_ISREG(file.stx_mode))
            digest += scatter(file.stx_ino);
        else if (S_ISDIR(file.stx_mode))
            digest += scatter(scatter(file.stx_ino + (uint64_t)file.stx_mtime.tv_sec) + file.stx_mtime.tv_nsec);
    }
    return digest;
}

static uint64_t count_wake_ups(pid_t pid) {
    static const char name[] = "\nvoluntary_ctxt_switches:";
    auto_free char *text = file_read(STR_FORMAT("/proc/%d/status", (int)pid));
    const char *line = text != NULL ? strstr(text, name) : NULL;
    return line != NULL ? strtoull(line + strlen(name), NULL, 10) : 0;
}

static void add_one(struct progress_sample *sample, pid_t pid) {
    char text[512];
    const char *written = proc_read(pid, "io", text, sizeof text) > 0 ? strstr(text, "wchar: ") : NULL;
    if (written != NULL)
        sample->written_bytes += strtoull(written + strlen("wchar: "), NULL, 10);
    if (written != NULL && str_starts_with(text, "rchar: "))
        sample->read_bytes += strtoull(text + strlen("rchar: "), NULL, 10);
    const char *state = proc_read(pid, "stat", text, sizeof text) > 0 ? strrchr(text, ')') : NULL;
    if (state != NULL && str_starts_with(state, ") D")) {
        sample->waits_for_disk = true;
        sample->wake_ups += count_wake_ups(pid);
    }
    sample->open_files += digest_open_files(pid);
}

static bool has_title(pid_t pid, const char *part) {
    char title[256];
    return *part == '\0' || (proc_read(pid, "cmdline", title, sizeof title) > 0 && strstr(title, part) != NULL);
}

static char *read_children(pid_t parent) {
    return file_read(STR_FORMAT("/proc/%d/task/%d/children", (int)parent, (int)parent));
}

unsigned progress_add_other_children(struct progress_sample *sample, pid_t parent, const char *start,
                                     const char *const *titles) {
    char *children = read_children(parent), title[256];
    unsigned count = 0;
    long pid;
    for (char *at = children; at != NULL && (pid = strtol(at, &at, 10)) > 0;) {
        bool is_other = proc_read((pid_t)pid, "cmdline", title, sizeof title) > 0 && str_starts_with(title, start);
        for (const char *const *known = titles; is_other && *known != NULL; known++)
            is_other = strstr(title, *known) == NULL;
        if (is_other)
            add_one(sample, (pid_t)pid);
        count += is_other;
    }
    free(children);
    return count;
}

/* NOLINTNEXTLINE(misc-no-recursion): processes form a tree. */
void progress_add_children(struct progress_sample *sample, pid_t parent, const char *title) {
    auto_free char *children = read_children(parent);
    long pid;
    for (char *at = children; at != NULL && (pid = strtol(at, &at, 10)) > 0;) {
        if (!has_title((pid_t)pid, title))
            continue;
        add_one(sample, (pid_t)pid);
        progress_add_children(sample, (pid_t)pid, "");
    }
}

void progress_add_process(struct progress_sample *sample, pid_t pid) {
    add_one(sample, pid);
    progress_add_children(sample, pid, "");
}

static bool remembers(const struct progress *progress, uint64_t open_files) {
    for (unsigned i = 0; i < progress->count && i < PROGRESS_MEMORY; i++)
        if (progress->open_files[i] == open_files)
            return true;
    return false;
}

bool progress_judge(struct progress *progress, const struct progress_sample *sample, bool disk_works) {
    bool is_first = progress->count == 0;
    bool has_written = sample->written_bytes >= progress->written_bytes + WRITTEN_MIN;
    bool has_other_files = !remembers(progress, sample->open_files);
    progress->written_bytes = sample->written_bytes;
    if (has_other_files)
        progress->open_files[progress->count++ % PROGRESS_MEMORY] = sample->open_files;
    progress->sleeps = sample->waits_for_disk && sample->wake_ups == progress->wake_ups ? progress->sleeps + 1 : 0;
    progress->wake_ups = sample->wake_ups;
    bool is_served = sample->waits_for_disk && disk_works && progress->sleeps < SLEEPS_MAX;
    return !is_first && (has_written || has_other_files || is_served);
}
