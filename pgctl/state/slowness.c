#include "pgctl/state/slowness.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/proc.h"
#include "base/str.h"
#include "guard/process.h"
#include "pgctl/state/internal.h"

#define LOOK_EVERY   msec(300)
#define STRAIN_LASTS msec(900)  /* less than the probe's deadline, so that a hang never extends that */
#define SAMPLES_AGE  msec(5000) /* older ones say nothing about the present delay */

/* Tells a slow PostgreSQL from one that hangs, by what the kernel shows of its processes.
 *
 * A server is strained if one of its processes waits for a processor, for pages of memory, or for a disk that finishes
 * other work. But the others may be waiting for a process that is stuck: one that a signal has stopped, one whose disk
 * finishes nothing, or a postmaster without a free descriptor. So the strain counts only up to the moment when such a
 * process last moved. */

#define STRAIN_PROCESSES_MAX 4096 /* more processes are not examined */

static int compare_pids(const void *left, const void *right) {
    return ((const struct strain_sample *)left)->pid - ((const struct strain_sample *)right)->pid;
}

static const struct strain_sample *find_earlier(const struct strain *strain, const struct strain_sample *sample) {
    return strain->count > 0 ? bsearch(sample, strain->samples, strain->count, sizeof *sample, compare_pids) : NULL;
}

static bool is_stopped(const struct strain_sample *sample) { return sample->state == 'T' || sample->state == 't'; }

void strain_judge(struct strain *strain, struct strain_sample *samples, unsigned count, bool disk_works, nsec now) {
    struct strain next = {.strained_at = strain->strained_at, .looked_at = now, .count = count, .samples = samples};
    nsec all_moved_at = now;
    qsort(samples, count, sizeof *samples, compare_pids);
    for (struct strain_sample *sample = samples; sample < samples + count; sample++) {
        const struct strain_sample first = {
            .cpu_ms = sample->cpu_ms, .faults = sample->faults, .moved_at = strain->looked_at};
        const struct strain_sample *earlier = find_earlier(strain, sample);
        earlier = earlier != NULL ? earlier : &first;
        uint64_t used_ms = sample->cpu_ms - earlier->cpu_ms;
        bool has_paged = sample->faults != earlier->faults;
        bool is_stuck = is_stopped(sample) || sample->lacks_descriptors ||
                        (sample->state == 'D' && used_ms == 0 && !has_paged && !disk_works);
        bool is_starved = sample->state == 'R' && used_ms < msec_between(strain->looked_at, now) / 2;
        if (is_starved || has_paged || (sample->state == 'D' && !is_stuck))
            next.strained_at = now;
        sample->moved_at = is_stuck ? earlier->moved_at : now;
        all_moved_at = sample->moved_at < all_moved_at ? sample->moved_at : all_moved_at;
        next.has_stopped |= is_stopped(sample);
    }
    next.all_moved_at = all_moved_at;
    if (all_moved_at < next.strained_at)
        next.strained_at = all_moved_at;
    free(strain->samples);
    *strain = next;
}

/* The name in the second field can contain any character. proc(5) lists the fields behind it. */
static bool read_sample(pid_t pid, struct strain_sample *ret_sample) {
    char text[512];
    uint64_t user, kernel;
    const char *rest = proc_read(pid, "stat", text, sizeof text) > 0 ? strrchr(text, ')') : NULL;
    if (rest == NULL || sscanf(rest, ") %c %*s %*s %*s %*s %*s %*s %*s %*s %" SCNu64 " %*s %" SCNu64 " %" SCNu64,
                               &ret_sample->state, &ret_sample->faults, &user, &kernel) != 4)
        return false;
    ret_sample->pid = pid;
    ret_sample->cpu_ms = (user + kernel) * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return true;
}

/* A new descriptor gets the lowest free number, which must be below the limit. */
static bool lacks_descriptors(pid_t pid) {
    struct rlimit limit;
    struct stat link;
    if (prlimit(pid, RLIMIT_NOFILE, NULL, &limit) != 0)
        return false;
    for (rlim_t number = 0; number < limit.rlim_cur; number++)
        if (lstat(STR_FORMAT("/proc/%d/fd/%d", (int)pid, (int)number), &link) != 0)
            return false;
    return true;
}

void strain_look(struct strain *strain, pid_t postmaster, bool disk_works) {
    struct strain_sample *samples = memory_zeroed(STRAIN_PROCESSES_MAX * sizeof *samples);
    auto_free char *children = file_read(STR_FORMAT("/proc/%d/task/%d/children", (int)postmaster, (int)postmaster));
    unsigned count = read_sample(postmaster, samples);
    samples[0].lacks_descriptors = count > 0 && lacks_descriptors(postmaster);
    long pid;
    for (char *at = children; at != NULL && count < STRAIN_PROCESSES_MAX && (pid = strtol(at, &at, 10)) > 0;)
        count += read_sample((pid_t)pid, samples + count);
    strain_judge(strain, samples, count, disk_works, time_now());
}

void strain_forget(struct strain *strain) {
    free(strain->samples);
    *strain = (struct strain){0};
}

/* PostgreSQL adds this word to the title of a process that waits for a lock, whatever its language. */
static bool is_waiting(pid_t pid, bool only_logins) {
    char title[512];
    if (!process_title(pid, title, sizeof title))
        return false;
    for (size_t length = strlen(title); length > 0 && title[length - 1] == ' '; length--)
        title[length - 1] = '\0';
    return only_logins ? str_ends_with(title, " authentication waiting") || str_ends_with(title, " startup waiting")
                       : str_ends_with(title, " waiting");
}

/* The process of a login is not known yet, so any login stands for it. */
static bool waits_for_lock(const struct strain *strain, const struct session *session) {
    if (!session_asking(session))
        return false;
    if (session_backend(session) != 0)
        return is_waiting(session_backend(session), false);
    for (unsigned i = 0; i < strain->count; i++)
        if (is_waiting(strain->samples[i].pid, true))
            return true;
    return false;
}

/* The holder of the lock may be stuck, so the lock counts only up to the moment when all processes last moved. */
static void look_at_processes(struct pgctl *pgctl) {
    struct slowness *slowness = &pgctl->slowness;
    struct strain *strain = &slowness->strain;
    strain_look(strain, pgctl->guard_state.postmaster_pid, disk_wrote(&slowness->disk));
    if (!waits_for_lock(strain, pgctl->probe.session) && !waits_for_lock(strain, pgctl->probe.durable))
        return;
    if (!slowness_is_of_lock(pgctl))
        slowness->locked_since = time_now();
    pgctl->facts.locked_at = strain->all_moved_at;
}

bool slowness_is_of_lock(const struct pgctl *pgctl) {
    return pgctl->facts.locked_at != 0 && time_now() < pgctl->facts.locked_at + STRAIN_LASTS;
}

bool slowness_counts(const struct pgctl *pgctl) {
    struct control control;
    if (pgctl->probe.answered || pgctl->op.started || !pgctl->pgconf.primary)
        return pgctl->probe.answered;
    return control_read(&control, pgctl->config->postgresql.data_directory, NULL) != OK ||
           control.state == CONTROL_IN_PRODUCTION;
}

bool slowness_look(struct pgctl *pgctl) {
    struct slowness *slowness = &pgctl->slowness;
    struct strain *strain = &slowness->strain;
    if (!slowness_counts(pgctl))
        return false;
    if (time_now() < pgctl->op.queues_logins_until) { /* the suspended postmaster would count as a hang */
        pgctl->facts.strained_at = time_now();
        return true;
    }
    if (time_now() >= strain->looked_at + SAMPLES_AGE) {
        strain_forget(strain);
        disk_find(&slowness->disk, STR_FORMAT("%s/pg_wal", pgctl->config->postgresql.data_directory));
        (void)disk_wrote(&slowness->disk); /* earlier writes do not show that the disk still works */
    }
    if (time_now() >= strain->looked_at + LOOK_EVERY)
        look_at_processes(pgctl);
    pgctl->facts.strained_at = strain->strained_at;
    pgctl->facts.has_stopped_process = strain->has_stopped;
    return strain->strained_at != 0 && time_now() < strain->strained_at + STRAIN_LASTS;
}

void slowness_forget(struct pgctl *pgctl) { strain_forget(&pgctl->slowness.strain); }
