#include "base/process/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/proc.h"
#include "base/time.h"

enum { EXIT_NO_RIGHTS = 126, EXIT_NOT_FOUND = 127 };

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

/* pgBackRest's variables would overrule its settings file. */
static bool is_replaced(const char *variable, const char *added) {
    static const char *const prefixes[] = {"LC_ALL=", "LANGUAGE=", "PGBACKREST_"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (strncmp(variable, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return added != NULL && strncmp(variable, added, strcspn(added, "=") + 1) == 0;
}

/* It is made before the fork, because the child of a process with threads must not allocate. */
static const char **make_environment(const char *added) {
    size_t count = 0, used = 0;
    while (environ[count] != NULL)
        count++;
    const char **list = calloc(count + 3, sizeof *list);
    if (list == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (!is_replaced(environ[i], added))
            list[used++] = environ[i];
    list[used++] = "LC_ALL=C.UTF-8";
    list[used] = added;
    return list;
}

/* A shell would take back the rights of its real user. */
static bool keep_rights(void) {
    uid_t user = geteuid();
    gid_t group = getegid();
    return user == getuid() || (setresgid(group, group, group) == 0 && setresuid(user, user, user) == 0);
}

/* PostgreSQL's programs fail in a working directory that their user cannot enter, such as /root. */
static bool leave_directory(void) { return access(".", X_OK) == 0 || chdir("/") == 0; }

static int descriptor_of(int stream, int kept, int nothing) {
    if (stream == STREAM_KEPT)
        return kept;
    return stream == STREAM_DROPPED ? nothing : stream;
}

static _Noreturn void become_program(const struct subprocess *subprocess, const char **environment, int kept) {
    int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
    dup2(descriptor_of(subprocess->output, kept, nothing), STDOUT_FILENO);
    dup2(descriptor_of(subprocess->errors, kept, nothing), STDERR_FILENO);
    if (!keep_rights() || !leave_directory())
        _exit(EXIT_NO_RIGHTS);
    if (subprocess->group != NULL)
        enter_group(subprocess->group);
    if (subprocess->is_bound) {
        dup2(nothing, STDIN_FILENO);
        prctl(PR_SET_PDEATHSIG, SIGTERM);
    }
    execvpe(subprocess->argv[0], (char *const *)subprocess->argv, (char *const *)environment);
    _exit(errno == ENOENT ? EXIT_NOT_FOUND : EXIT_NO_RIGHTS);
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

/* Without pidfd_open, which old kernels and some sandboxes lack, the deadline covers only the output. */
static bool ends_in_time(pid_t child, nsec deadline) {
    int fd = deadline != 0 ? proc_open_pidfd(child) : -1;
    if (fd < 0)
        return true;
    bool is_in_time = becomes_readable(fd, deadline);
    close(fd);
    return is_in_time;
}

static int reap(const struct subprocess *subprocess, pid_t child, bool is_in_time, struct error *error) {
    const char *program = subprocess->argv[0], *verb = subprocess->argv[1] != NULL ? subprocess->argv[1] : "";
    int how = 0;
    if (!is_in_time)
        kill(child, SIGKILL);
    if (subprocess->group != NULL)
        leave_group(subprocess->group, child);
    int code = waitpid(child, &how, 0) == child && WIFEXITED(how) ? WEXITSTATUS(how) : -1;
    if (code == EXIT_NOT_FOUND)
        error_set(error, "%s is not installed", program);
    else if (code < 0 && !is_in_time)
        error_set(error, "%s %s did not end within %u s", program, verb, subprocess->deadline_ms / 1000);
    else if (code != 0)
        error_set(error, "%s %s failed", program, verb);
    return code;
}

int subprocess_run(const struct subprocess *subprocess, struct error *error) {
    nsec deadline = subprocess->deadline_ms != 0 ? time_now() + msec(subprocess->deadline_ms) : 0;
    int ends[2] = {-1, -1};
    bool keeps = subprocess->kept != NULL;
    if (keeps)
        subprocess->kept[0] = '\0';
    const char **environment = make_environment(subprocess->variable);
    /* With O_CLOEXEC, the pipe is open in the program only as its output. A server that it starts in the background
     * would otherwise keep this process reading. */
    pid_t child = environment != NULL && (!keeps || pipe2(ends, O_CLOEXEC) == 0) ? fork() : -1;
    if (child == 0)
        become_program(subprocess, environment, ends[1]);
    if (child < 0)
        error_set(error, "could not start %s: %s", subprocess->argv[0], strerror(errno));
    free(environment);
    bool is_in_time = true;
    if (ends[0] >= 0) {
        close(ends[1]);
        is_in_time = keep_text(subprocess, ends[0], deadline);
        close(ends[0]);
    }
    return child < 0 ? -1 : reap(subprocess, child, is_in_time && ends_in_time(child, deadline), error);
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
