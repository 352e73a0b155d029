#include "tasks/backup/whole/restore_job.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/privilege.h"
#include "base/process/fork.h"
#include "base/str.h"
#include "base/terminal.h"
#include "client/text.h"
#include "client/waiter.h"
#include "config/settings.h"
#include "model/restore.h"
#include "model/topology.h"
#include "tasks/backup/restore/place.h"
#include "tasks/backup/restore/restored.h"
#include "worker/worker.h"

/* ---- the progress ---- */

/* Tells each member once that follows. True if there is nobody to wait for. */
static bool look_at_standbys(const struct cluster_status *own, char told[static MEMBERS_MAX]) {
    bool complete = true;
    for (const struct member_status *member = own->members; member < own->members_end; member++) {
        size_t i = (size_t)(member - own->members);
        if (strcmp(member->duty, "primary") == 0 || !holds_data(member) || !member_answers(member) ||
            i >= MEMBERS_MAX || told[i])
            continue;
        if (member->delay != NULL) {
            printf("%s is a delayed replica, and keeps its old data. To let it follow, run: ttorch reclone %s\n",
                   member->name, member->name);
            told[i] = true;
            continue;
        }
        told[i] = strcmp(member->state, "streaming") == 0;
        if (told[i])
            printf("%s streams from it\n", member->name);
        complete = complete && told[i];
    }
    fflush(stdout);
    return complete;
}

/* An operator's failover can choose the old data instead. The cluster's history then leaves out the restored timeline.
 */
static bool skips_timeline(const struct cluster_status *own, uint32_t restored) {
    const json_t *records = json_object_get(own->backup, "timelines");
    int64_t timeline = own->timeline;
    for (size_t i = json_array_size(records); i-- > 0 && timeline > restored;)
        if (number_of(json_array_get(records, i), "timeline") == timeline)
            timeline = number_of(json_array_get(records, i), "parent");
    return timeline < restored;
}

/* If PostgreSQL does not start with the restored data, the member reports PostgreSQL's reason. */
static void tell_trouble(const struct member_status *member, char told[static ERROR_TEXT_MAX]) {
    if (*member->trouble == '\0' ||
        strcmp(member->trouble, text_of(json_array_get(member->problems, 0), "text")) == 0 ||
        strncmp(told, member->trouble, ERROR_TEXT_MAX - 8) == 0)
        return;
    str_print(told, ERROR_TEXT_MAX, "%s", member->trouble);
    fprintf(stderr, "ttorch: warning: %s reports: %s\n", member->name, told);
}

int whole_watch(const struct client *client, uint32_t restored, bool replaces_restore) {
    char told[MEMBERS_MAX] = "", why[ERROR_TEXT_MAX] = "", trouble[ERROR_TEXT_MAX] = "";
    bool is_primary = false, done = false;
    const struct waiter waiter = waiter_begin(client, WAITER_FOREVER);
    while (!done && !restored_is_interrupted() && waiter_again(&waiter)) {
        auto_status *own = NULL;
        if (status_get(client, &own, NULL) != OK)
            continue;
        bool opened = status_admits_clients(own) && own->fresh && !own->restoring;
        if (opened && skips_timeline(own, restored))
            return worker_failed(
                &(struct error){.text = RESTORE_UNDONE, .hint = "See \"ttorch history\", and restore again."});
        if (opened) /* the lock would keep away the next restore, and the expiry of backups */
            place_unlock();
        if (opened && !is_primary)
            printf("%s is the primary%s\n", own->primary,
                   restored != 0 ? ", with the restored data" : "; \"ttorch history\" shows with which data");
        is_primary = is_primary || opened;
        const struct member_status *self = status_member(own, own->self);
        if (!is_primary && !(replaces_restore && row_where(self->problems, "kind", "restore_stuck") != NULL))
            tell_trouble(self, trouble);
        done = is_primary && (look_at_standbys(own, told) || restore_job_is_unwatched());
        STR_SET(why, "%s", own->waiting);
    }
    if (done)
        return EXIT_SUCCESS;
    fprintf(stderr, "ttorch: stopped waiting; the restore continues, and \"ttorch status\" shows it%s%s\n",
            *why != '\0' ? ". " : "", why);
    return EXIT_FAILURE;
}

/* ---- the job ---- */

static int64_t number;
static int log_file = -1;
static pid_t command, worker;
static sigset_t former_mask;
static const int descriptors[] = {STDOUT_FILENO, STDERR_FILENO};

int64_t restore_job_number(void) { return number; }

bool restore_job_is_unwatched(void) { return command != 0 && getppid() != command; }

/* ---- the job ---- */

static status record(const struct client *client, const struct cluster_status *own, struct error *error) {
    if (own->stranded || own->restoring || own->protocol < PROTOCOL_OF_GRANTS)
        return OK; /* the cluster can record no job then */
    json_auto_t *answer = NULL;
    json_auto_t *job = json_pack("{s:s, s:s}", "kind", "restore", "member", own->self);
    status result = client_post(client, "/v1/jobs", job, &answer, error);
    number = result == OK ? number_of(answer, "number") : 0;
    return result == OK ? OK : error_prefix(error, "the restore has not begun");
}

static bool is_cancelled(const struct client *client, struct error *ret_reason) {
    json_auto_t *end = number != 0 ? job_find_end(client, number, NULL) : NULL;
    (void)error_set(ret_reason, "%s", text_of(end, "reason"));
    return strcmp(text_of(end, "result"), "cancelled") == 0;
}

/* If this request fails, ttorchd ends the job when it finds the lock free. */
bool restore_job_end(const struct client *client, const struct error *error) {
    struct error reason;
    json_auto_t *answer = NULL;
    json_auto_t *body = json_pack("{s:I, s:o?}", "number", (json_int_t)number, "failure", json_string(error->text));
    if (!is_cancelled(client, &reason))
        return number != 0 && client_post(client, "/v1/jobs/fail", body, &answer, NULL) == OK;
    (void)worker_failed(&reason);
    return true;
}

/* The restore waits for pgBackRest for hours, so another process looks for `ttorch cancel`. That only saves time: the
 * cluster refuses the data of a job that has ended. */
static void start_listener(const struct client *client) {
    pid_t parent = getpid();
    if (number == 0 || fork_process((struct fork_options){.death_signal = SIGKILL}) != 0)
        return;
    place_unlock();
    close(STDOUT_FILENO);
    close(STDERR_FILENO);
    while (getppid() == parent && !is_cancelled(client, NULL))
        waiter_pause(NSEC_PER_SEC);
    if (getppid() == parent)
        kill(0, SIGINT);
    _exit(0);
}

/* ---- the output ---- */

/* The worker prints into pipes, which the command copies. So a blocked terminal holds up the restore only after 64 kB.
 * A pipe that is gone is no error. */
static ssize_t write_both(void *descriptor, const char *text, size_t length) {
    (void)!write(log_file, text, length);
    if (restored_is_interrupted())
        (void)fcntl(*(const int *)descriptor, F_SETFL, O_NONBLOCK);
    (void)!write(*(const int *)descriptor, text, length);
    return (ssize_t)length;
}

static FILE *copy_to_log(const int *descriptor, FILE *plain) {
    FILE *both = fopencookie((void *)descriptor, "w", (cookie_io_functions_t){.write = write_both});
    return both != NULL ? terminal_guard(both, _IOLBF) : plain;
}

/* Until the worker has ended. `pipes` are for stdout and stderr. */
static void copy_output(int pipes[2][2]) {
    struct pollfd ends[] = {{.fd = pipes[0][0], .events = POLLIN}, {.fd = pipes[1][0], .events = POLLIN}};
    char text[4096];
    close(pipes[0][1]);
    close(pipes[1][1]);
    while (ends[0].fd >= 0 || ends[1].fd >= 0) {
        int i = poll(ends, 2, -1) <= 0 ? -1 : ends[0].revents != 0 ? 0 : 1;
        ssize_t length = i >= 0 ? read(ends[i].fd, text, sizeof text) : -1;
        if (length > 0)
            fwrite(text, 1, (size_t)length, i == 0 ? stdout : stderr);
        else if (length == 0)
            ends[i].fd = -1;
        fflush(stdout);
    }
}

/* ---- the two processes ---- */

/* pgBackRest must end, too, if only this process gets a signal. */
static void interrupt_all(not_used int signal_number) { kill(0, SIGINT); }

static void leave_terminal(int pipes[2][2]) {
    int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    dup2(nothing, STDIN_FILENO);
    close(nothing);
    for (int i = 0; i < 2; i++) {
        dup2(pipes[i][1], descriptors[i]);
        close(pipes[i][0]);
        close(pipes[i][1]);
    }
}

/* The worker cannot open the command's files: the command can end, or belong to root. */
static void inherit_secrets(struct config *config) {
    order_inherit_secrets(command);
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++)
        if (setting->type == &value_secret_path)
            order_inherit_path((char *)config + setting->offset, setting->size, command);
}

void restore_job_pass(struct worker_order *order) {
    ORDER_VALUE(order, number);
    ORDER_VALUE(order, command);
    ORDER_VALUE(order, former_mask);
    order_descriptor(order, &log_file);
}

void restore_job_resume(const struct client *client, const struct backups *backups, const char *target) {
    const char *path = STR_FORMAT("%s/" RESTORE_LOG, backups->config->data_directory);
    restored_catch_interrupts();
    const struct sigaction action = {.sa_handler = interrupt_all}; /* which ends a write that is blocked */
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
    start_listener(client);
    stdout = copy_to_log(&descriptors[0], stdout);
    stderr = copy_to_log(&descriptors[1], stderr);
    sigprocmask(SIG_SETMASK, &former_mask, NULL);
    printf("Restoring to %s. This continues if the terminal is lost, and its output is also in %s.\n"
           "To stop it, press Ctrl-C, or run: %s %lld\n",
           target, path, number != 0 ? "ttorch cancel --number" : "kill", number != 0 ? (long long)number : getpid());
}

/* The new process has no group of its own in its first moment. */
static void pass_on(not_used int signal_number) {
    if (kill(-worker, SIGINT) != 0)
        kill(worker, SIGINT);
}

/* ^Z would stop only this process, and the restore would go on unseen. */
static _Noreturn void wait_for_worker(const sigset_t *mask, int pipes[2][2]) {
    AS_ROOT; /* the worker starts as root, and must get the signals */
    place_unlock();
    signal(SIGINT, pass_on);
    signal(SIGTERM, pass_on);
    signal(SIGQUIT, pass_on);
    signal(SIGTSTP, SIG_IGN);
    sigprocmask(SIG_SETMASK, mask, NULL);
    copy_output(pipes);
    int how = fork_wait(worker);
    if (!WIFEXITED(how))
        (void)worker_failed(&(struct error){.text = "the process of the restore was killed",
                                            .hint = "\"ttorch status\" and \"ttorch history\" show how far it came."});
    _exit(WIFEXITED(how) ? WEXITSTATUS(how) : EXIT_FAILURE);
}

/* Until each process has its handlers, a signal must wait: it would end the command and leave the restore running. */
status restore_job_begin(const struct client *client, const struct backups *backups, const struct cluster_status *own,
                         struct error *error) {
    const char *path = STR_FORMAT("%s/" RESTORE_LOG, backups->config->data_directory);
    sigset_t all;
    int pipes[2][2];
    log_file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (log_file < 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (pipe(pipes[0]) != 0 || pipe(pipes[1]) != 0)
        return error_set(error, "could not make a pipe: %s", strerror(errno));
    if (record(client, own, error) != OK)
        return FAILED;
    (void)!ftruncate(log_file, 0);
    fflush(NULL);
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &former_mask);
    command = getpid();
    worker = fork_process((struct fork_options){.has_own_session = true});
    if (worker > 0)
        wait_for_worker(&former_mask, pipes);
    if (worker == 0) {
        leave_terminal(pipes);
        inherit_secrets(backups->config);
        return OK;
    }
    (void)error_set(error, "could not start a process: %s", strerror(errno));
    sigprocmask(SIG_SETMASK, &former_mask, NULL);
    return FAILED;
}
