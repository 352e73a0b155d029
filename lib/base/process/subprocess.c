#include "base/process/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/privilege.h"
#include "base/proc.h"
#include "base/process/fork.h"
#include "base/str.h"
#include "base/time.h"

static const struct {
    const char *locale;
    const char *dropped[4]; /* prefixes, up to a NULL */
} rules[] = {
    [INHERIT_IN_ENGLISH] = {"LC_ALL=C.UTF-8", {"LC_ALL=", "LANGUAGE=", "PGBACKREST_"}},
    [INHERIT_IN_LOCALE_C] = {"LC_ALL=C", {"LC_ALL="}},
    [INHERIT_WITHOUT_PG] = {"LC_ALL=C", {"LC_ALL=", "PG"}},
    [INHERIT_ALL] = {NULL, {NULL}},
};

static bool is_dropped(const char *variable, enum inherit rule, const char *added) {
    for (const char *const *prefix = rules[rule].dropped; *prefix != NULL; prefix++)
        if (str_starts_with(variable, *prefix))
            return true;
    return added != NULL && strncmp(variable, added, strcspn(added, "=") + 1) == 0;
}

/* Decides which environment variables a program inherits. */
const char **inherit_environment(enum inherit rule, const char *added) {
    size_t count = 0, used = 0;
    while (environ[count] != NULL)
        count++;
    const char **list = calloc(count + 3, sizeof *list);
    if (list == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (!is_dropped(environ[i], rule, added))
            list[used++] = environ[i];
    if (rules[rule].locale != NULL)
        list[used++] = rules[rule].locale;
    list[used] = added;
    return list;
}

/* ---- the group ---- */

void subprocess_group_signal(const struct subprocess_group *group, int number) {
    pid_t leader = group->leader;
    if (leader != 0)
        kill(-leader, number);
}

void subprocess_group_end(struct subprocess_group *group) {
    group->has_ended = true;
    subprocess_group_signal(group, SIGKILL);
}

/* The order is the reverse of subprocess_group_end, so one of the two sees the other. */
static void enter_group(struct subprocess_group *group) {
    setpgid(0, 0);
    group->leader = getpid();
    if (group->has_ended)
        raise(SIGKILL);
}

/* Until the child is reaped, no other process can get its number. */
static void leave_group(struct subprocess_group *group, pid_t child) {
    siginfo_t ended;
    (void)TEMP_FAILURE_RETRY(waitid(P_PID, (id_t)child, &ended, WEXITED | WNOWAIT));
    subprocess_group_signal(group, SIGKILL);
    group->leader = 0;
}

/* ---- the start ---- */

/* The new process sends this through a pipe if the start fails, or if the caller cannot know the program's number. */
struct start_report {
    pid_t pid;
    int problem; /* an errno, or 0 */
};

static void send_report(int reports, int problem) {
    const struct start_report report = {.pid = getpid(), .problem = problem};
    (void)!write(reports, &report, sizeof report);
}

/* Returns the last report, and closes the pipe. */
static struct start_report read_reports(int reports) {
    struct start_report report = {0};
    while (TEMP_FAILURE_RETRY(read(reports, &report, sizeof report)) > 0)
        continue;
    close(reports);
    return report;
}

static _Noreturn void fail_start(int reports) {
    int problem = errno;
    send_report(reports, problem);
    _exit(problem == ENOENT ? EXIT_NOT_FOUND : EXIT_NO_RIGHTS);
}

/* PostgreSQL's programs fail in a working directory that their user cannot enter, such as /root. */
static bool enter_directory(const struct subprocess *subprocess) {
    if (subprocess->directory != NULL)
        return chdir(subprocess->directory) == 0;
    return subprocess->is_interactive || access(".", X_OK) == 0 || chdir("/") == 0;
}

/* Returns only in a second new process, whose parent has exited. */
static void detach(int reports) {
    pid_t program = fork_process((struct fork_options){.has_own_session = true});
    if (program < 0)
        fail_start(reports);
    if (program > 0)
        _exit(EXIT_SUCCESS);
    send_report(reports, 0);
}

static int descriptor_of(int stream, int kept, int nothing) {
    if (stream == STREAM_KEPT)
        return kept;
    return stream == STREAM_DROPPED ? nothing : stream;
}

static _Noreturn void become_program(const struct subprocess *subprocess, const char **environment, int kept,
                                     int reports, bool hides_input) {
    int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
    dup2(descriptor_of(subprocess->output, kept, nothing), STDOUT_FILENO);
    dup2(descriptor_of(subprocess->errors, kept, nothing), STDERR_FILENO);
    if (subprocess->input > STDIN_FILENO)
        dup2(subprocess->input, STDIN_FILENO);
    else if (subprocess->is_bound || subprocess->has_own_session || subprocess->is_detached || hides_input)
        dup2(nothing, STDIN_FILENO);
    if (subprocess->is_detached)
        detach(reports);
    if (subprocess->group != NULL)
        enter_group(subprocess->group);
    if (enter_directory(subprocess))
        execvpe(subprocess->argv[0], (char *const *)subprocess->argv, (char *const *)environment);
    fail_start(reports);
}

/* Returns the child, or -1 with errno. The environment is made first, because the child of a process with threads must
 * not allocate. */
static pid_t start_child(const struct subprocess *subprocess, int kept, int *ret_reports) {
    int reports[2], death_signal = subprocess->death_signal != 0 ? subprocess->death_signal : SIGTERM;
    const struct fork_options options = {.death_signal = subprocess->is_bound ? death_signal : 0,
                                         .has_own_session = subprocess->has_own_session,
                                         .gives_up_root = true,
                                         .resets_signals = subprocess->resets_signals || subprocess->is_interactive};
    if (pipe2(reports, O_CLOEXEC) != 0)
        return -1;
    auto_free const char **environment = inherit_environment(subprocess->inherits, subprocess->variable);
    bool hides_input = !subprocess->is_interactive && privilege_acts_as_user() && isatty(STDIN_FILENO);
    pid_t child = environment != NULL ? fork_process(options) : -1;
    if (child == 0)
        become_program(subprocess, environment, kept, reports[1], hides_input);
    close(reports[1]);
    if (child < 0)
        close(reports[0]);
    else
        *ret_reports = reports[0];
    return child;
}

static status explain_start(const struct subprocess *subprocess, int problem, struct error *error) {
    error_set(error, "could not start %s: %s", subprocess->argv[0], strerror(problem));
    errno = problem;
    return FAILED;
}

status subprocess_start(const struct subprocess *subprocess, pid_t *ret_pid, struct error *error) {
    int reports = -1;
    pid_t child = start_child(subprocess, -1, &reports);
    if (child < 0)
        return explain_start(subprocess, errno, error);
    struct start_report report = read_reports(reports);
    if (subprocess->is_detached || report.problem != 0)
        (void)fork_wait(child);
    if (report.problem != 0)
        return explain_start(subprocess, report.problem, error);
    if (subprocess->is_detached && report.pid == 0)
        return explain_start(subprocess, ESRCH, error);
    *ret_pid = subprocess->is_detached ? report.pid : child;
    return OK;
}

/* ---- the wait ---- */

/* False: the deadline has come first. */
static bool becomes_readable(int fd, nsec deadline) {
    struct pollfd wanted = {.fd = fd, .events = POLLIN};
    int ready = 1;
    while (deadline != 0) {
        nsec now = time_now();
        ready = poll(&wanted, 1, now < deadline ? (int)msec_between(now, deadline) : 0);
        if (ready >= 0 || errno != EINTR)
            break;
    }
    return ready != 0;
}

static bool keep_text(const struct subprocess *subprocess, int fd, nsec deadline) {
    size_t length = 0, room = subprocess->kept_size - 1;
    bool is_in_time = true;
    ssize_t more = 0;
    while (length < room && (is_in_time = becomes_readable(fd, deadline)) &&
           (more = read(fd, subprocess->kept + length, room - length)) > 0) {
        length += (size_t)more;
        if (subprocess->keeps_end && length == room) {
            length /= 2;
            memmove(subprocess->kept, subprocess->kept + room - length, length);
        }
    }
    subprocess->kept[length] = '\0';
    return is_in_time;
}

static void end_line(const struct subprocess *subprocess, char *line, size_t *length) {
    line[*length] = '\0';
    if (*length > 0)
        subprocess->line(subprocess->user, line);
    *length = 0;
}

static bool offer_lines(const struct subprocess *subprocess, int fd, nsec deadline) {
    char chunk[4096], line[1024];
    size_t length = 0;
    bool is_in_time;
    ssize_t more;
    while ((is_in_time = becomes_readable(fd, deadline)) &&
           (more = TEMP_FAILURE_RETRY(read(fd, chunk, sizeof chunk))) > 0)
        for (ssize_t i = 0; i < more; i++) {
            if (chunk[i] == '\n' || chunk[i] == '\r')
                end_line(subprocess, line, &length);
            else if (length < sizeof line - 1)
                line[length++] = chunk[i];
        }
    end_line(subprocess, line, &length);
    return is_in_time;
}

/* Without pidfd_open, which old kernels and some sandboxes lack, the deadline covers only the output. */
static bool ends_in_time(pid_t child, nsec deadline) {
    auto_close int fd = deadline != 0 ? proc_open_pidfd(child) : -1;
    if (fd < 0)
        return true;
    return becomes_readable(fd, deadline);
}

/* Returns the wait status, or -1 if a signal has ended the wait. */
static int reap(const struct subprocess *subprocess, pid_t child, bool is_in_time) {
    int how = -1;
    if (!is_in_time)
        kill(child, SIGKILL);
    if (subprocess->group != NULL)
        leave_group(subprocess->group, child);
    if (subprocess->is_interactive || subprocess->line != NULL)
        return fork_wait(child);
    return waitpid(child, &how, 0) == child ? how : -1;
}

static int explain_end(const struct subprocess *subprocess, int how, bool is_in_time, struct error *error) {
    const char *program = subprocess->argv[0], *verb = subprocess->argv[1] != NULL ? subprocess->argv[1] : "";
    int code = how >= 0 && WIFEXITED(how) ? WEXITSTATUS(how) : -1;
    if (code == EXIT_NOT_FOUND)
        error_set(error, "%s is not installed", program);
    else if (code < 0 && !is_in_time)
        error_set(error, "%s %s did not end within %u s", program, verb, subprocess->deadline_ms / 1000);
    else if (code != 0)
        error_set(error, "%s %s failed", program, verb);
    return code;
}

static int run_to_end(const struct subprocess *subprocess, struct error *error) {
    nsec deadline = subprocess->deadline_ms != 0 ? time_now() + msec(subprocess->deadline_ms) : 0;
    int ends[2] = {-1, -1}, reports = -1;
    struct subprocess_failure unused, *failure = subprocess->ret_failure != NULL ? subprocess->ret_failure : &unused;
    bool keeps = subprocess->kept != NULL, reads = keeps || subprocess->line != NULL;
    if (keeps)
        subprocess->kept[0] = '\0';
    /* With O_CLOEXEC, the pipe is open in the program only as its output. A server that it starts in the background
     * would otherwise keep this process reading. */
    pid_t child = !reads || pipe2(ends, O_CLOEXEC) == 0 ? start_child(subprocess, ends[1], &reports) : -1;
    *failure = (struct subprocess_failure){.start_errno = child < 0 ? errno : 0};
    bool is_in_time = true;
    if (ends[0] >= 0) {
        close(ends[1]);
        is_in_time = keeps ? keep_text(subprocess, ends[0], deadline) : offer_lines(subprocess, ends[0], deadline);
        close(ends[0]);
    }
    if (child < 0) {
        (void)explain_start(subprocess, failure->start_errno, error);
        return -1;
    }
    is_in_time = is_in_time && ends_in_time(child, deadline);
    int how = reap(subprocess, child, is_in_time);
    (void)fcntl(reports, F_SETFL, O_NONBLOCK); /* the child still runs if a signal has ended the wait */
    failure->start_errno = read_reports(reports).problem;
    failure->signal = how >= 0 && WIFSIGNALED(how) ? WTERMSIG(how) : 0;
    return explain_end(subprocess, how, is_in_time, error);
}

/* The user to whom root has dropped its rights can choose the program. With a descriptor of root's terminal, it could
 * read what root types later. So it writes into a file, which is then printed through base/terminal.h. */
static int run_away_from_terminal(const struct subprocess *given, struct error *error) {
    struct subprocess subprocess = *given;
    char chunk[4096];
    auto_close int file = memfd_create("output", MFD_CLOEXEC);
    subprocess.output = isatty(given->output) ? file >= 0 ? file : STREAM_DROPPED : given->output;
    subprocess.errors = isatty(given->errors) ? file >= 0 ? file : STREAM_DROPPED : given->errors;
    int code = run_to_end(&subprocess, error);
    ssize_t length;
    for (off_t at = 0; (length = pread(file, chunk, sizeof chunk, at)) > 0; at += length)
        fwrite(chunk, 1, (size_t)length, stderr);
    return code;
}

int subprocess_run(const struct subprocess *subprocess, struct error *error) {
    const struct sigaction ignore = {.sa_handler = SIG_IGN};
    struct sigaction interrupt, quit;
    if (!subprocess->is_interactive)
        return privilege_acts_as_user() ? run_away_from_terminal(subprocess, error) : run_to_end(subprocess, error);
    sigaction(SIGINT, &ignore, &interrupt);
    sigaction(SIGQUIT, &ignore, &quit);
    int code = run_to_end(subprocess, error);
    sigaction(SIGINT, &interrupt, NULL);
    sigaction(SIGQUIT, &quit, NULL);
    return code;
}

int subprocess_ask(const char *const argv[], int errors, char *ret_text, size_t size, struct error *error) {
    return subprocess_run(&(struct subprocess){.argv = argv,
                                               .output = STREAM_KEPT,
                                               .errors = errors,
                                               .kept = ret_text,
                                               .kept_size = size,
                                               .deadline_ms = SUBPROCESS_QUESTION_MS,
                                               .is_bound = true},
                          error);
}
