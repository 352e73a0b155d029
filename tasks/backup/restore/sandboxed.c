/* The server could change a path after the supervisor has read it. That gains it nothing: Landlock still judges a mkdir
 * that the supervisor lets pass, and the supervisor makes each link itself. */
#include "tasks/backup/restore/sandboxed.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/process/fork.h"
#include "base/str.h"
#include "tasks/backup/restore/sandbox.h"

#define LET_PASS (-1) /* an answer besides 0 and an errno: the kernel makes the call */

/* ---- the calls that the sandbox passes on ---- */

/* A negative target is the group of that process, and 0 is the sender's own group. */
static int judge_signal(pid_t target) {
    if (target == 0)
        return LET_PASS;
    if (target == INT_MIN)
        return ESRCH;
    if (supervisor_owns(abs(target)))
        return LET_PASS;
    return kill(target, 0) != 0 ? errno : EPERM;
}

/* Returns "" if the memory of that process cannot be read. */
static const char *read_path(const struct seccomp_notif *call, unsigned argument, char path[static PATH_MAX]) {
    str_print(path, PATH_MAX, "/proc/%u/mem", call->pid);
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? pread(fd, path, PATH_MAX - 1, (off_t)call->data.args[argument]) : 0;
    path[length > 0 ? length : 0] = '\0';
    return path;
}

/* PostgreSQL makes the version directory in a tablespace's location before it links to that location. */
static int judge_mkdir(const struct sandboxed_config *config, const char *path) {
    return path[0] == '/' && strcmp(strrchr(path, '/') + 1, config->version_directory) == 0 ? 0 : LET_PASS;
}

/* A signal can make the server repeat the call, so all of this may exist already. */
static int link_tablespace(const struct sandboxed_config *config, const char *link) {
    char oid[11];
    int used = 0;
    struct stat data;
    if (sscanf(link, "pg_tblspc/%10[0-9]%n", oid, &used) != 1 || link[used] != '\0')
        return EACCES;
    const char *place = STR_FORMAT("%s/oid_%s", config->tablespaces, oid);
    char disk[PATH_MAX];
    if (path_read_link(place, disk, sizeof disk))
        place = disk;
    if (stat(config->directory, &data) != 0 || !path_create_directory(place, data.st_mode & 0750) ||
        !path_create_directory(STR_FORMAT("%s/%s", place, config->version_directory), data.st_mode & 0750))
        return errno;
    return symlink(place, STR_FORMAT("%s/pg_tblspc/%s", config->directory, oid)) == 0 || errno == EEXIST ? 0 : errno;
}

static int judge_call(const struct sandboxed_config *config, const struct seccomp_notif *call) {
    char path[PATH_MAX];
    int number = call->data.nr;
    if (number == SCMP_SYS(kill) || number == SCMP_SYS(tgkill))
        return judge_signal((pid_t)call->data.args[0]);
    if (number == SCMP_SYS(mkdir) || number == SCMP_SYS(mkdirat))
        return judge_mkdir(config, read_path(call, number == SCMP_SYS(mkdir) ? 0 : 1, path));
    return link_tablespace(config, read_path(call, number == SCMP_SYS(symlink) ? 1 : 2, path));
}

struct sandbox_watch {
    const struct sandboxed_config *config;
    int listener;
};

/* Both ioctls fail if a signal has interrupted the call. */
static void answer_call(void *user) {
    const struct sandbox_watch *watch = user;
    struct seccomp_notif call = {0};
    if (ioctl(watch->listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
        return;
    int verdict = judge_call(watch->config, &call);
    struct seccomp_notif_resp answer = {.id = call.id};
    if (verdict == LET_PASS)
        answer.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    else
        answer.error = -verdict;
    (void)ioctl(watch->listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
}

/* ---- the server's process ---- */

/* Tells the caller of sandboxed_start why the server does not run. */
static _Noreturn void fail_start(int control, const char *what, const char *why) {
    dprintf(control, "%s%s%s", what, *why != '\0' ? ": " : "", why);
    _exit(1);
}

/* Sends the descriptor `*fd` over a socket, or receives one. The value -1 arrives as -1. */
static bool pass_descriptor(int link, int *fd, bool sends) {
    char byte = 0;
    _Alignas(struct cmsghdr) char space[CMSG_SPACE(sizeof *fd)] = {0};
    struct iovec data = {.iov_base = &byte, .iov_len = 1};
    struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof space};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    if (sends) {
        *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof *fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(CMSG_DATA(header), fd, sizeof *fd);
        return (*fd >= 0 ? sendmsg(link, &message, 0) : write(link, &byte, 1)) == 1;
    }
    if (recvmsg(link, &message, 0) != 1 || (message.msg_flags & MSG_CTRUNC) != 0)
        return false;
    *fd = -1;
    if (message.msg_controllen > 0)
        memcpy(fd, CMSG_DATA(header), sizeof *fd);
    return true;
}

/* Under ttorchd's unit, the kernel would otherwise kill the live server's backends first when memory runs out. */
static void drop_oom_protection(void) {
    auto_close int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)!write(fd, "500", 3);
}

#define PLACES_MAX 128

/* The sandbox follows the links. */
static void list_places(const struct sandboxed_config *config, const char *ret_places[static PLACES_MAX]) {
    unsigned count = 0;
    char unused[PATH_MAX];
    ret_places[count++] = config->directory;
    ret_places[count++] = config->tablespaces;
    DIRECTORY_FOREACH(entry, config->tablespaces) {
        if (count + 1 < PLACES_MAX && path_read_link(entry.path, unused, sizeof unused))
            ret_places[count++] = strdup(entry.path);
    }
    ret_places[count] = NULL;
}

static _Noreturn void run_server(const struct sandboxed_config *config, int control, int link) {
    struct error error;
    const char *places[PLACES_MAX];
    int listener;
    drop_oom_protection();
    setenv("LC_ALL", "C.UTF-8", 1); /* its log is read */
    list_places(config, places);
    if (sandbox_enter(places, config->landlock, &listener, &error) != OK)
        fail_start(control, error.text, "");
    if (!pass_descriptor(link, &listener, true))
        fail_start(control, "sendmsg", strerror(errno));
    if (listener >= 0)
        close(listener);
    execv(config->argv[0], (char *const *)config->argv);
    fail_start(control, config->argv[0], strerror(errno));
}

/* ---- the supervisor's process ---- */

enum { CONTROL = SANDBOXED_CHANNEL + 1 };

/* An inherited descriptor would be a way out of the sandbox. Afterwards only 0 to CONTROL are open. */
static void arrange_descriptors(const struct sandboxed_config *config, int control) {
    int high_control = fcntl(control, F_DUPFD, CONTROL + 1), channel = fcntl(config->channel, F_DUPFD, CONTROL + 1);
    if (dup2(open("/dev/null", O_RDONLY), STDIN_FILENO) < 0 ||
        dup2(open(config->log, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW, 0600), STDOUT_FILENO) < 0 ||
        dup2(STDOUT_FILENO, STDERR_FILENO) < 0 || dup2(channel, SANDBOXED_CHANNEL) < 0 ||
        dup3(high_control, CONTROL, O_CLOEXEC) < 0)
        fail_start(high_control, config->log, strerror(errno));
    closefrom(CONTROL + 1);
}

static int check_alarm(void *user) {
    const struct sandbox_watch *watch = user;
    return *watch->config->alarm ? SIGQUIT : 0;
}

/* The end of the caller means an immediate shutdown. */
static _Noreturn void watch_server(const struct sandboxed_config *config, pid_t server, int listener) {
    struct sandbox_watch watch = {.config = config, .listener = listener};
    const struct supervision supervision = {.link = CONTROL,
                                            .work = server,
                                            .orphan_signal = SIGQUIT,
                                            .look = config->alarm != NULL ? check_alarm : NULL,
                                            .serve = answer_call,
                                            .requests = listener,
                                            .user = &watch};
    _exit(supervisor_watch(supervision) != 0);
}

static _Noreturn void run_supervisor(const struct sandboxed_config *config, int control) {
    int link[2], listener;
    arrange_descriptors(config, control);
    if (chdir(config->directory) != 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, link) != 0)
        fail_start(CONTROL, config->directory, strerror(errno));
    /* Without the supervisor, the server could not signal its children. */
    pid_t server = fork_process((struct fork_options){.death_signal = SIGKILL, .has_own_session = true});
    if (server == 0)
        run_server(config, CONTROL, link[1]);
    if (server < 0)
        fail_start(CONTROL, "could not start a process", strerror(errno));
    close(link[1]);
    close(SANDBOXED_CHANNEL);
    if (!pass_descriptor(link[0], &listener, false))
        _exit(1); /* the server's process has told why */
    char byte;
    (void)TEMP_FAILURE_RETRY(read(link[0], &byte, 1)); /* until execv has closed the other end */
    shutdown(CONTROL, SHUT_WR);
    watch_server(config, server, listener);
}

/* ---- the caller ---- */

status sandboxed_start(struct supervisor *ret_supervisor, const struct sandboxed_config *config, struct error *error) {
    char failure[ERROR_TEXT_MAX];
    struct supervisor supervisor;
    if (supervisor_fork(&supervisor, true) < 0)
        return error_set(error, "could not start a process: %s", strerror(errno));
    if (supervisor.pid == 0)
        run_supervisor(config, supervisor.link);
    ssize_t length = TEMP_FAILURE_RETRY(recv(supervisor.link, failure, sizeof failure - 1, MSG_WAITALL));
    if (length > 0) {
        (void)supervisor_stop(&supervisor, SIGKILL);
        return error_set(error, "%.*s", (int)length, failure);
    }
    *ret_supervisor = supervisor;
    return OK;
}
