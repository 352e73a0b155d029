/* The filter names what is allowed, so that the system calls of later kernels are refused. It also closes what Landlock
 * leaves open: sockets, modes and times of files, and truncation before Landlock's version 3 (Linux 6.2). */
#include "tasks/backup/restore/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <seccomp.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/process/fork.h"
#include "base/str.h"

/* ---- Landlock ---- */

/* The kernel headers of Debian 12 end with version 2. */
#define ACCESS_TRUNCATE  (1ULL << 14)
#define SCOPE_OF_SOCKETS (1ULL << 0)
#define SCOPE_OF_SIGNALS (1ULL << 1)
struct ruleset {
    uint64_t files, network, scopes;
};

#define ACCESS_ALLOWED                                                                                \
    (LANDLOCK_ACCESS_FS_WRITE_FILE | LANDLOCK_ACCESS_FS_REMOVE_DIR | LANDLOCK_ACCESS_FS_REMOVE_FILE | \
     LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_SOCK)
#define ACCESS_NOWHERE                                                                             \
    (LANDLOCK_ACCESS_FS_MAKE_CHAR | LANDLOCK_ACCESS_FS_MAKE_BLOCK | LANDLOCK_ACCESS_FS_MAKE_FIFO | \
     LANDLOCK_ACCESS_FS_MAKE_SYM)

int sandbox_landlock_version(void) {
    long version = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
    return version > 0 ? (int)version : 0;
}

/* Some kernels of RHEL 9 report version 6, and reject the scope of signals. */
static bool has_scopes(int version) {
    const struct ruleset wanted = {.scopes = SCOPE_OF_SOCKETS | SCOPE_OF_SIGNALS};
    auto_close int ruleset = version >= 6 ? (int)syscall(SYS_landlock_create_ruleset, &wanted, sizeof wanted, 0) : -1;
    return ruleset >= 0;
}

static status allow_path(int ruleset, const char *path, uint64_t access, struct error *error) {
    auto_close int fd = open(path, O_PATH | O_CLOEXEC);
    const struct landlock_path_beneath_attr rule = {.allowed_access = access, .parent_fd = fd};
    if (fd < 0 || syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) != 0)
        return error_set(error, "Landlock: %s: %s", path, strerror(errno));
    return OK;
}

static status restrict_writes(const char *const directories[], int version, struct error *error) {
    uint64_t allowed =
        ACCESS_ALLOWED | (version >= 2 ? LANDLOCK_ACCESS_FS_REFER : 0) | (version >= 3 ? ACCESS_TRUNCATE : 0);
    const struct ruleset handled = {.files = allowed | ACCESS_NOWHERE,
                                    .scopes = has_scopes(version) ? SCOPE_OF_SOCKETS | SCOPE_OF_SIGNALS : 0};
    auto_close int ruleset = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0);
    if (ruleset < 0)
        return error_set(error, "Landlock: %s", strerror(errno));
    status result = allow_path(ruleset, "/dev/null", LANDLOCK_ACCESS_FS_WRITE_FILE, error);
    for (unsigned i = 0; result == OK && directories[i] != NULL; i++)
        result = allow_path(ruleset, directories[i], allowed, error);
    if (result == OK && syscall(SYS_landlock_restrict_self, ruleset, 0) != 0)
        result = error_set(error, "Landlock: %s", strerror(errno));
    return result;
}

/* ---- seccomp ---- */

/* Each architecture has only some of these names. */
static const char allowed_calls[] =
    /* files */
    "creat read readv pread64 preadv preadv2 write writev pwrite64 pwritev pwritev2 lseek _llseek close close_range "
    "dup dup2 "
    "dup3 fcntl fcntl64 ioctl pipe pipe2 stat stat64 lstat lstat64 fstat fstat64 newfstatat fstatat64 statx statfs "
    "statfs64 fstatfs fstatfs64 access faccessat faccessat2 readlink readlinkat getdents getdents64 getcwd chdir "
    "fchdir "
    "rename renameat renameat2 link linkat unlink unlinkat rmdir ftruncate ftruncate64 fallocate fsync fdatasync "
    "syncfs "
    "sync_file_range sync_file_range2 arm_sync_file_range fadvise64 fadvise64_64 arm_fadvise64_64 readahead "
    "copy_file_range sendfile sendfile64 umask "
    /* memory */
    "brk mmap mmap2 munmap mremap mprotect madvise msync membarrier memfd_create get_mempolicy cacheflush "
    "riscv_flush_icache shmget shmat shmdt shmctl "
    /* processes and their signals */
    "clone clone3 fork vfork execve exit exit_group wait4 waitid waitpid setsid setpgid prctl arch_prctl set_tls "
    "set_thread_area set_tid_address set_robust_list rseq futex futex_time64 sched_yield rt_sigaction rt_sigprocmask "
    "rt_sigreturn sigreturn rt_sigsuspend rt_sigpending rt_sigtimedwait rt_sigtimedwait_time64 sigaltstack signalfd4 "
    "restart_syscall setrlimit "
    /* facts */
    "getpid getppid gettid getpgid getpgrp getsid getuid getuid32 geteuid geteuid32 getgid getgid32 getegid getegid32 "
    "getgroups getgroups32 getresuid getresuid32 getresgid getresgid32 getrlimit ugetrlimit getrusage getpriority "
    "getrandom getcpu sched_getaffinity uname sysinfo times "
    /* time, and waiting */
    "time gettimeofday clock_gettime clock_gettime64 clock_getres clock_getres_time64 nanosleep clock_nanosleep "
    "clock_nanosleep_time64 alarm setitimer getitimer pause poll ppoll ppoll_time64 select _newselect pselect6 "
    "pselect6_time64 epoll_create epoll_create1 epoll_ctl epoll_wait epoll_pwait eventfd2 "
    /* the server's side of a connection */
    "bind listen accept accept4 getsockname getpeername getsockopt setsockopt shutdown send sendto sendmsg recv "
    "recvfrom "
    "recvmsg";
static const char passed_calls[] = "kill tgkill mkdir mkdirat";
static const char link_calls[] = "symlink symlinkat";
/* PostgreSQL stops if it cannot set the mode of a tablespace or of its socket. Its umask gives the same modes. */
static const char ignored_calls[] = "chmod fchmod fchmodat";
/* For these, "Permission denied" explains more than the "Function not implemented" of all others. */
static const char denied_calls[] = "connect";

static int add_calls(scmp_filter_ctx filter, uint32_t action, const char *names) {
    char name[32];
    int used, code = 0;
    for (; code == 0 && sscanf(names, "%31s%n", name, &used) == 1; names += used) {
        int number = seccomp_syscall_resolve_name(name);
        if (number != __NR_SCMP_ERROR)
            code = seccomp_rule_add(filter, action, number, 0);
    }
    return code;
}

static int allow_if(scmp_filter_ctx filter, int call, unsigned argument, uint64_t mask, uint64_t value) {
    return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 1, SCMP_CMP(argument, SCMP_CMP_MASKED_EQ, mask, value));
}

/* O_RDONLY with O_TRUNC empties a file, and Landlock 2 takes that for reading. */
static int allow_open(scmp_filter_ctx filter, int call, unsigned flags) {
    return allow_if(filter, call, flags, O_TRUNC, 0) | allow_if(filter, call, flags, O_ACCMODE, O_WRONLY) |
           allow_if(filter, call, flags, O_ACCMODE, O_RDWR);
}

/* A datagram needs no connect() to reach another socket. */
static int allow_unix_streams(scmp_filter_ctx filter, int call) {
    const uint64_t type_mask = 0xf;
    return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 2, SCMP_A0(SCMP_CMP_EQ, AF_UNIX),
                            SCMP_A1(SCMP_CMP_MASKED_EQ, type_mask, SOCK_STREAM));
}

/* PostgreSQL uses truncate() only on files that it is about to remove, so that call may have no effect. */
static bool add_rules(scmp_filter_ctx filter, int landlock, bool listens) {
    return (add_calls(filter, SCMP_ACT_ALLOW, allowed_calls) |
            add_calls(filter, listens ? SCMP_ACT_NOTIFY : SCMP_ACT_ALLOW, passed_calls) |
            add_calls(filter, listens ? SCMP_ACT_NOTIFY : SCMP_ACT_ERRNO(EACCES), link_calls) |
            add_calls(filter, SCMP_ACT_ERRNO(0), ignored_calls) |
            add_calls(filter, SCMP_ACT_ERRNO(EACCES), denied_calls) |
            add_calls(filter, landlock >= 3 ? SCMP_ACT_ALLOW : SCMP_ACT_ERRNO(0), "truncate truncate64") |
            allow_open(filter, SCMP_SYS(open), 1) | allow_open(filter, SCMP_SYS(openat), 2) |
            allow_unix_streams(filter, SCMP_SYS(socket)) | allow_unix_streams(filter, SCMP_SYS(socketpair)) |
            allow_if(filter, SCMP_SYS(prlimit64), 0, UINT32_MAX, 0)) == 0;
}

static status restrict_calls(int landlock, bool listens, int *ret_listener, struct error *error) {
    scmp_filter_ctx filter = memory_require(seccomp_init(SCMP_ACT_ERRNO(ENOSYS)));
    (void)seccomp_attr_set(filter, SCMP_FLTATR_API_SYSRAWRC, 1);
    int code = add_rules(filter, landlock, listens) ? seccomp_load(filter) : -EOPNOTSUPP;
    if (code == 0)
        *ret_listener = listens ? seccomp_notify_fd(filter) : -1;
    seccomp_release(filter);
    return code == 0 ? OK : error_set(error, "seccomp: %s", strerror(-code));
}

status sandbox_enter(const char *const directories[], int landlock, int *ret_listener, struct error *error) {
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return error_set(error, "prctl: %s", strerror(errno));
    if (landlock > 0 && restrict_writes(directories, landlock, error) != OK)
        return FAILED;
    if (restrict_calls(landlock, true, ret_listener, error) == OK)
        return OK;
    /* A process can have only one listener, and WSL 2 takes it for its mirrored network. */
    return landlock > 0 ? restrict_calls(landlock, false, ret_listener, error) : FAILED;
}

/* ---- what this host can do ---- */

struct attempt {
    bool has_entered;
    int listener;
    struct error error;
};

static struct attempt try_in_child(void) {
    struct attempt result = {.listener = -1, .error = {"the process that tried it has failed"}};
    struct attempt *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        return result;
    *shared = result;
    pid_t child = fork_process((struct fork_options){0});
    if (child == 0) {
        shared->has_entered = sandbox_enter((const char *const[]){NULL}, sandbox_landlock_version(), &shared->listener,
                                            &shared->error) == OK;
        _exit(0);
    }
    if (child > 0)
        (void)fork_wait(child);
    else
        error_set(&shared->error, "could not start a process: %s", strerror(errno));
    result = *shared;
    munmap(shared, sizeof *shared);
    return result;
}

status sandbox_check(struct error *error) {
    const struct attempt attempt = try_in_child();
    if (attempt.has_entered)
        return OK;
    return error_set_hint(error,
                          "A restore needs Linux 5.5 or later with seccomp filters. A systemd unit or a container must "
                          "allow the system calls of seccomp and Landlock.",
                          "a restored PostgreSQL cannot be isolated: %s", attempt.error.text);
}

static bool accepts_weakness;

void sandbox_accept_weakness(void) { accepts_weakness = true; }

const char *sandbox_find_weakness(void) {
    int landlock = sandbox_landlock_version();
    if (accepts_weakness || has_scopes(landlock))
        return NULL;
    if (landlock == 0)
        return "Landlock is not available, so a restored copy could change the live server's files";
    const struct attempt attempt = try_in_child();
    return attempt.has_entered && attempt.listener < 0
               ? "no seccomp listener is available, so a restored copy could signal the live server"
               : NULL;
}

void sandbox_describe_limits(char *ret_text, size_t size) {
    const struct attempt attempt = try_in_child();
    const char *weakness = sandbox_find_weakness();
    ret_text[0] = '\0';
    if (!attempt.has_entered) {
        str_append(ret_text, size, "no backup can be restored, because its sandbox fails: %s", attempt.error.text);
        return;
    }
    if (weakness != NULL)
        str_append(ret_text, size, "%s; restores preload no libraries, and --serve needs " SANDBOX_OVERRIDE, weakness);
    if (attempt.listener < 0)
        str_append(ret_text, size, "%s a restore cannot replay CREATE TABLESPACE; make a backup after that statement",
                   weakness != NULL ? "; also," : "no seccomp listener is available, so");
}
