/* Nothing tells beforehand how much the WAL, a dump or a query adds, or what the cluster and other restores will write.
 * A quota would need privileges, so the watcher measures again and again. */
#include "tasks/backup/restore/watcher.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/panic.h"
#include "base/proc.h"
#include "base/process/progress.h"
#include "base/process/supervisor.h"
#include "base/time.h"
#include "postgres/programs/run.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/place.h"
#include "tasks/backup/restore/restored.h"

#define REMOVE_TRIES 10
#define TELLS_EVERY  msec(30000) /* a small restore has ended by then */

/* The command, the watcher and the supervisor share this memory. Each path is written before its flag. */
static struct shared {
    struct subprocess_group work;
    atomic_bool has_dump, is_full;
    char dump[PATH_MAX], full[PATH_MAX];
} * shared;

static const char *copy, *copy_tablespaces;
static pid_t command;
static int messages; /* the watcher's copy of stderr */
static struct supervisor watcher;

static bool find_full(char ret_place[static PATH_MAX]) {
    if (disks_find_full(copy_tablespaces, ret_place))
        return true;
    bool fills_dump = shared->has_dump && disks_measure_room(shared->dump) == 0;
    str_print(ret_place, PATH_MAX, "%s", fills_dump ? shared->dump : copy);
    return fills_dump || disks_measure_room(copy) == 0;
}

/* ---- the watcher's process ---- */

/* The command may be suspended or blocked, and the cluster needs the room now. */
static void guard_room(void) {
    struct error error;
    if (shared->is_full || !find_full(shared->full))
        return;
    shared->is_full = true;
    subprocess_group_end(&shared->work);
    (void)!disks_empty_copy(copy, copy_tablespaces, &error);
}

static bool is_command_suspended(void) {
    char text[512];
    proc_read(command, "stat", text, sizeof text);
    const char *name_end = strrchr(text, ')'); /* "17 (ttorch) T 16 ..." */
    return name_end != NULL && strncmp(name_end, ") T", 3) == 0;
}

/* Ctrl-Z does not reach the work's process group. */
static void suspend_work(bool is_wanted) {
    static bool is_suspended;
    if (is_wanted || is_suspended)
        subprocess_group_signal(&shared->work, is_wanted ? SIGSTOP : SIGCONT);
    is_suspended = is_wanted;
}

static void remove_orphan(void) {
    struct error error;
    subprocess_group_end(&shared->work); /* pgBackRest's workers would keep their lock */
    for (unsigned i = 0; i < REMOVE_TRIES && file_exists(copy); i++) {
        sleep(1); /* the server ends now, too */
        if (disks_remove_copy(copy, copy_tablespaces, &error) == OK)
            place_leave();
    }
}

/* A terminal that is blocked must not hold up the guard of the room. */
static void tell_progress(void) {
    static nsec told_at;
    struct progress_sample sample = {0};
    pid_t work = shared->work.leader;
    told_at = work == 0 || told_at == 0 ? time_now() : told_at;
    if (time_now() < told_at + TELLS_EVERY || poll(&(struct pollfd){.fd = messages, .events = POLLOUT}, 1, 0) != 1)
        return;
    told_at = time_now();
    progress_add_process(&sample, work);
    dprintf(messages, "This step has written %llu MB so far.\n", (unsigned long long)(sample.written_bytes >> 20));
}

static int look(not_used void *unused) {
    guard_room();
    suspend_work(is_command_suspended());
    tell_progress();
    return 0;
}

static _Noreturn void watch(void) {
    int nothing = open("/dev/null", O_RDWR);
    messages = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTTOU, SIG_IGN);
    for (int fd = 0; fd <= 2; fd++)
        dup2(nothing, fd);
    bool is_dismissed = supervisor_watch((struct supervision){.link = watcher.link, .look = look}) == 0;
    close(messages);
    suspend_work(false);
    if (!is_dismissed)
        remove_orphan();
    _exit(0);
}

/* ---- the command ---- */

status watcher_start(const char *directory, const char *tablespaces, struct error *error) {
    if (shared == NULL)
        shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(shared != MAP_FAILED);
    shared->work.has_ended = shared->has_dump = shared->is_full = false;
    copy = directory;
    copy_tablespaces = tablespaces;
    command = getpid();
    if (supervisor_fork(&watcher, false) < 0)
        return error_set(error, "could not start a process: %s", strerror(errno));
    if (watcher.pid == 0)
        watch();
    run_work_in(&shared->work);
    return OK;
}

void watcher_stop(void) {
    if (watcher.pid == 0)
        return;
    run_work_in(NULL);
    (void)supervisor_stop(&watcher, 0);
}

void watcher_add_dump(const char *path) {
    STR_SET(shared->dump, "%s", path);
    shared->has_dump = true;
}

const atomic_bool *watcher_alarm(void) { return &shared->is_full; }

/* A writer can fail on a full disk before the watcher has looked, so this measures, too. It does that first, because
 * the watcher frees the room. */
static bool find_lack(char ret_place[static PATH_MAX]) {
    bool is_full = find_full(ret_place);
    if (!shared->is_full)
        return is_full;
    str_print(ret_place, PATH_MAX, "%s", shared->full);
    return true;
}

status watcher_check(struct error *error) {
    char place[PATH_MAX];
    if (!find_lack(place))
        return OK;
    return error_set_hint(
        error,
        shared->has_dump && strcmp(place, shared->dump) == 0
            ? "Free some space, or name a file on another disk with --into."
            : "Free some space, or run this on another member. \"df -i\" shows if inodes are lacking.",
        "not enough disk space: the restore would fill the disk of %s", place);
}

bool watcher_blames_other_disk(void) {
    char place[PATH_MAX];
    return find_lack(place) && strcmp(place, copy) != 0;
}

/* ---- Ctrl-C and SIGTERM are only noted, so that a restore can remove its files before it ends ---- */

static volatile sig_atomic_t interrupted;

static void on_interrupt(not_used int number) {
    int cause = errno;
    interrupted = 1;
    if (getpid() == command) /* a forked child inherits this handler, but only the command may end the work */
        subprocess_group_end(&shared->work);
    errno = cause;
}

void restored_catch_interrupts(void) {
    static bool is_done;
    const struct sigaction action = {.sa_handler = on_interrupt};
    if (is_done)
        return;
    is_done = true;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) /* nohup ignores it */
        sigaction(SIGHUP, &action, NULL);
}

bool restored_is_interrupted(void) { return interrupted != 0; }
bool restored_must_end(void) { return restored_is_interrupted() || *watcher_alarm(); }
