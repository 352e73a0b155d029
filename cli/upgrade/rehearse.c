/* The copy is made and recovered as a restored one is, in a sandbox and under a watcher of the disk. The upgrade's own
 * conversion then runs on it, tethered to this command. */
#include "cli/upgrade/rehearse.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/error.h"
#include "base/panic.h"
#include "base/process/fork.h"
#include "base/process/supervisor.h"
#include "base/str.h"
#include "base/time.h"
#include "cli/common/cli.h"
#include "cli/common/host_backups.h"
#include "cli/upgrade/findings_print.h"
#include "client/text.h"
#include "client/waiter.h"
#include "tasks/backup/restore/disks.h"
#include "tasks/backup/restore/restored.h"
#include "tasks/backup/restore/watcher.h"
#include "tasks/upgrade/check/overview.h"
#include "tasks/upgrade/check/scratch.h"
#include "tasks/upgrade/side/convert.h"

#define LOCK        "restored" /* ttorchd removes what this lock names, should the host fail */
#define PLACE       "rehearsal"
#define SPARE_BYTES (UINT64_C(128) << 20) /* for the empty cluster and the WAL */

/* ---- the tether ---- */

/* Runs work in a process of its own, so that nothing that the work starts outlives it or this command: not even a
 * server that has detached itself, and not even if the command is killed. */

/* A supervisor stands between the command and the work. It adopts each process that loses its parent. */

static void forget_libpq_variables(void) {
    for (unsigned i = 0; environ[i] != NULL;)
        if (!str_starts_with(environ[i], "PG") || strchr(environ[i], '=') == NULL ||
            unsetenv(STR_FORMAT("%.*s", (int)strcspn(environ[i], "="), environ[i])) != 0)
            i++;
}

static _Noreturn void supervise(void (*work)(void *user), void *user, int link) {
    if (!supervisor_adopt_orphans() || setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}) != 0)
        _exit(EXIT_FAILURE);
    (void)signal(SIGQUIT, SIG_DFL); /* a shell ignores it for a command in the background */
    pid_t worker = fork_process((struct fork_options){0});
    if (worker == 0) {
        forget_libpq_variables();
        work(user);
        _exit(EXIT_SUCCESS);
    }
    const struct supervision supervision = {.link = link, .work = worker, .orphan_signal = SIGKILL};
    _exit(worker > 0 && supervisor_watch(supervision) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}

/* The work runs with the effective user for good, and without libpq's variables. It sees a copy of the caller's
 * memory, so its results need shared memory. It is ended as soon as `must_end` is true. FAILED: it has not returned. */
static status tether_run(void (*work)(void *user), void *user, bool (*must_end)(void), struct error *error) {
    struct supervisor supervisor = {0};
    fflush(NULL);
    if (supervisor_fork(&supervisor, true) == 0)
        supervise(work, user, supervisor.link);
    while (supervisor_is_running(&supervisor) && !must_end())
        waiter_pause(msec(SUPERVISOR_LOOK_MS));
    return supervisor_stop(&supervisor, SIGKILL) ? OK
                                                 : error_set(error, "the process that does the work has ended early");
}

/* ---- the rehearsal ---- */

enum step { COPYING, CONVERTING, ANALYZING, STEPS };
static const char *const step_names[STEPS] = {"copy", "conversion", "statistics"};
static const char *const step_words[STEPS] = {"copying and recovering the data", "pg_upgrade and indexes",
                                              "statistics for the planner"};

/* It lies in shared memory, because another process converts the copy. */
struct rehearsal {
    struct task task;
    struct config redirected;
    struct restored copy;
    bool is_quiet;
    unsigned done; /* steps */
    nsec began;    /* the present step */
    uint64_t step_ms[STEPS], used_bytes;
    struct error failure; /* of the conversion; "" = none */
};

static uint64_t measure_blocks(const char *directory) {
    uint64_t bytes = 0;
    struct stat info;
    DIRECTORY_FOREACH(entry, directory) {
        if (lstat(entry.path, &info) == 0)
            bytes +=
                S_ISDIR(info.st_mode) ? measure_blocks(entry.path) : (uint64_t)info.st_blocks * 512 / info.st_nlink;
    }
    return bytes;
}

static void end_step(struct rehearsal *rehearsal) {
    rehearsal->step_ms[rehearsal->done++] = msec_between(rehearsal->began, time_now());
    uint64_t bytes = measure_blocks(rehearsal->copy.directory) + measure_blocks(rehearsal->copy.tablespaces);
    rehearsal->used_bytes = bytes > rehearsal->used_bytes ? bytes : rehearsal->used_bytes;
    rehearsal->began = time_now();
}

static void show_step(const struct task *task) {
    static nsec shown_at;
    if (time_now() < shown_at + msec(2000))
        return;
    shown_at = time_now();
    fprintf(stderr, "%s\n", task->report.step);
}

static void convert(void *user) {
    struct rehearsal *rehearsal = user;
    struct task *task = &rehearsal->task;
    struct error error;
    umask(0077);
    task->show = rehearsal->is_quiet ? NULL : show_step;
    scratch_redirect(task, rehearsal->copy.directory, &rehearsal->redirected);
    if (scratch_convert(task, rehearsal->copy.directory, &error) == OK) {
        end_step(rehearsal);
        if (refresh_statistics(task, &task->side, false, &error) == OK)
            end_step(rehearsal);
    }
    if (rehearsal->done < STEPS)
        rehearsal->failure = error;
}

static status make_copy(struct rehearsal *rehearsal, uint64_t data_bytes, struct error *error) {
    char needed[TEXT_MAX], left[TEXT_MAX];
    struct restored *copy = &rehearsal->copy;
    uint64_t room = disks_measure_room(copy->directory);
    if (data_bytes + SPARE_BYTES > room)
        return error_set_hint(error, "Free some space there, or run this on another member.",
                              "the rehearsal needs %s in %s, and only %s can be used",
                              text_bytes(data_bytes + SPARE_BYTES, needed), copy->directory, text_bytes(room, left));
    if (!rehearsal->is_quiet)
        fprintf(stderr, "copying %s into %s\n", text_bytes(data_bytes, needed), copy->directory);
    rehearsal->began = time_now();
    if (restored_copy_live(copy, true, error) != OK || restored_roll_back_prepared(copy, error) != OK ||
        restored_stop(copy, error) != OK)
        return FAILED;
    end_step(rehearsal);
    return OK;
}

/* FAILED: the rehearsal itself has failed, which says nothing about the upgrade. */
static status try_conversion(struct rehearsal *rehearsal, const struct backups *host, uint64_t data_bytes,
                             struct error *error) {
    if (restored_lock(host, LOCK, error) != OK || restored_begin_live(&rehearsal->copy, host, PLACE, error) != OK)
        return FAILED;
    status result = make_copy(rehearsal, data_bytes, error);
    if (result == OK)
        result = tether_run(convert, rehearsal, restored_must_end, error);
    if (watcher_check(NULL) != OK)
        result =
            error_set_hint(error, "Free some space there, or run this on another member.",
                           "the rehearsal was ended, because it would fill the disk of %s", rehearsal->copy.directory);
    restored_remove(&rehearsal->copy);
    return restored_is_interrupted() ? error_set(error, "interrupted; the copy is removed") : result;
}

/* ---- the report ---- */

static json_t *make_report(const struct rehearsal *rehearsal, const struct backups *host, json_t *findings,
                           uint64_t data_bytes) {
    const struct task_order *order = &rehearsal->task.order;
    json_t *steps = json_array();
    for (unsigned i = 0; i < rehearsal->done && i < STEPS; i++)
        json_array_append_new(steps,
                              json_pack("{s:s, s:I}", "name", step_names[i], "ms", (json_int_t)rehearsal->step_ms[i]));
    if (rehearsal->failure.text[0] != '\0')
        findings_add(findings, FINDING_FAILURE, "conversion", &rehearsal->failure);
    return json_pack("{s:s, s:s, s:i, s:i, s:b, s:I, s:I, s:o, s:o, s:o, s:o}", "result",
                     findings_count(findings, FINDING_FAILURE) == 0 ? "done" : "failed", "member", host->config->member,
                     "from_major", (int)order->live_major, "to_major", (int)order->side_major, "in_place",
                     order->in_place, "data_bytes", (json_int_t)data_bytes, "used_bytes",
                     (json_int_t)rehearsal->used_bytes, "steps", steps, "failures",
                     findings_select(findings, FINDING_FAILURE), "warnings", findings_select(findings, FINDING_WARNING),
                     "left_out", findings_select(findings, FINDING_LEFT_OUT));
}

static void print_report(const struct rehearsal *rehearsal, const json_t *report) {
    const struct task_order *order = &rehearsal->task.order;
    char one[TEXT_MAX], other[TEXT_MAX];
    printf("Rehearsal on %s: from PostgreSQL %u to %u, %s\n", text_of(report, "member"), order->live_major,
           order->side_major, order->in_place ? "in place" : "by logical replication");
    for (unsigned i = 0; i < rehearsal->done; i++)
        printf("  %-36s %s\n", step_words[i], text_duration(rehearsal->step_ms[i], one));
    if (rehearsal->done > 0)
        printf("  %-36s %s, for %s of data\n", "disk", text_bytes(rehearsal->used_bytes, one),
               text_bytes((uint64_t)number_of(report, "data_bytes"), other));
    if (rehearsal->done == STEPS && order->in_place)
        printf("\nWrites would stop for these %s, for the standbys to get the new catalogs, and for a restart.\n",
               text_duration(rehearsal->step_ms[CONVERTING], one));
    else if (rehearsal->done == STEPS)
        puts("\nThese steps run while clients are served. The rehearsal does not measure the catching up, or the "
             "switch.");
    findings_print_left_out(json_object_get(report, "left_out"));
    findings_print_warnings(json_object_get(report, "warnings"));
    findings_print_failures(stdout, "What would fail:", json_object_get(report, "failures"));
    if (rehearsal->done == 0)
        puts("\nNo copy was made, because this host has not passed the checks.");
    if (strcmp(text_of(report, "result"), "done") == 0)
        printf(
            "\nThe conversion has worked, and the copy is removed. To check all hosts: ttorch upgrade %u --check%s\n",
            order->side_major, order->in_place ? " --in-place" : "");
}

static int rehearse(struct rehearsal *rehearsal, const struct backups *host) {
    json_auto_t *findings = json_array(), *of_databases = json_array();
    const struct task_order *order = &rehearsal->task.order;
    struct overview overview;
    struct error error;
    if (order->side_major <= order->live_major)
        return cli_fail("Name a later major version.", "%s has PostgreSQL %u", host->config->member, order->live_major);
    if (overview_make(&overview, &rehearsal->task, ALL_RULES, findings, of_databases, &error) != OK)
        return cli_failed(&error);
    /* What this host lacks would end the conversion, after the whole copy was made. */
    if (findings_count(findings, FINDING_FAILURE) == 0 &&
        try_conversion(rehearsal, host, overview.data_bytes, &error) != OK)
        return cli_failed(&error);
    json_array_extend(findings, of_databases);
    json_auto_t *report = make_report(rehearsal, host, findings, overview.data_bytes);
    if (rehearsal->is_quiet)
        cli_print_json(report);
    else
        print_report(rehearsal, report);
    return findings_count(findings, FINDING_FAILURE) == 0 ? EXIT_DONE : EXIT_FAILED;
}

int upgrade_rehearse(unsigned to_major, bool in_place, bool as_json) {
    auto_close_backups struct backups host = {0};
    struct error error;
    if (cli_open_host(&host, &error) != OK)
        return cli_failed(&error);
    struct rehearsal *rehearsal =
        mmap(NULL, sizeof *rehearsal, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(rehearsal != MAP_FAILED);
    rehearsal->is_quiet = as_json;
    overview_make_task(&rehearsal->task, host.config, to_major, in_place);
    int code = rehearse(rehearsal, &host);
    munmap(rehearsal, sizeof *rehearsal);
    return code;
}
