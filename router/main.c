/* ttorch-router runs on an application's host. It gives the application one port for writes and one for reads, and
 * passes the bytes on to the servers that the members name. This file is the process: its command line, its limits,
 * its signals, and how it hands its connections to a successor. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/log.h"
#include "base/process/subprocess.h"
#include "base/program.h"
#include "base/str.h"
#include "base/version.h"
#include "net/routes.h"
#include "router/parcel.h"
#include "router/router.h"
#include "router/sessions/admit.h"
#include "systemd/fd_store.h"
#include "systemd/notify.h"

#define PARCEL_VARIABLE "TTORCH_PARCEL"           /* the number of its descriptor, across an exec */
#define FDS_RESERVED    (ADMIT_SURPLUS_MAX + 128) /* beside two for each session: listeners, links, knocks, cancels */
#define CHECK_MS        5000                      /* no bytes are passed on while the new program is checked */

static struct { bool check, version; } given;

static const struct option options[] = {
    {"--check", OPTION_FLAG, NULL, "check the settings, and exit", &given.check},
    {"--version", OPTION_FLAG, NULL, "print the version of this program", &given.version},
    {0}};

static struct router_settings settings;
static struct router *router;
static struct watch *signals;
static char *program_path; /* as it was started, so a new file or a changed link there is the successor */

/* ---- signals ---- */

/* exit() would run destructors while another thread still writes the state. */
static _Noreturn void leave(int exit_status) { _exit(exit_status); }

static status check_successor(struct error *error) {
    char said[ERROR_TEXT_MAX] = "";
    const struct subprocess check = {.argv = (const char *const[]){program_path, "--check", NULL},
                                     .output = STREAM_DROPPED,
                                     .errors = STREAM_KEPT,
                                     .kept = said,
                                     .kept_size = sizeof said,
                                     .keeps_end = true,
                                     .deadline_ms = CHECK_MS};
    if (subprocess_run(&check, error) == 0)
        return OK;
    return said[0] != '\0' ? error_set(error, "%.*s", (int)strcspn(said, "\n"), said) : FAILED;
}

static void log_failed_restart(const char *why) { log_error("could not restart, and continues as before: %s", why); }

/* Returns only if it has failed. */
static void become_successor(void) {
    struct error error;
    int parcel;
    if (router_pack(&parcel, router, &error) != OK) {
        log_failed_restart(error.text);
        return;
    }
    if (fcntl(parcel, F_SETFD, 0) == 0 && setenv(PARCEL_VARIABLE, STR_FORMAT("%d", parcel), 1) == 0)
        execv(program_path, (char *[]){program_path, NULL});
    log_failed_restart(STR_FORMAT("could not run %s: %s", program_path, strerror(errno)));
    unsetenv(PARCEL_VARIABLE);
    parcel_discard(parcel);
}

static _Noreturn void leave_parcel_to_systemd(void) {
    struct error error;
    int parcel;
    if (router_pack(&parcel, router, &error) != OK || fd_store_put(parcel, &error) != OK) {
        log_error("the restart ends all connections: %s", error.text);
        leave(EXIT_FAILURE);
    }
    log_notice("systemd keeps the connections for the next process");
    leave(EXIT_SUCCESS);
}

static void on_signal(void *owner, int events) {
    (void)owner, (void)events;
    struct signalfd_siginfo got;
    struct error error;
    if (read(signals->fd, &got, sizeof got) != sizeof got)
        return;
    if (got.ssi_signo == SIGTERM || got.ssi_signo == SIGINT) {
        log_notice("stopping");
        notify_stopping();
        leave(EXIT_SUCCESS);
    }
    if (got.ssi_signo == SIGUSR1 && fd_store_is_there()) {
        router_prepare_restart(router, leave_parcel_to_systemd);
        return;
    }
    log_notice("restarting %s", program_path);
    if (check_successor(&error) == OK)
        router_prepare_restart(router, become_successor);
    else
        log_failed_restart(error.text);
}

/* The signals stay blocked across an exec, so one that comes meanwhile waits for the successor. */
static status take_signals(uv_loop_t *loop, struct error *error) {
    sigset_t taken;
    sigemptyset(&taken);
    sigaddset(&taken, SIGTERM);
    sigaddset(&taken, SIGINT);
    sigaddset(&taken, SIGHUP);
    sigaddset(&taken, SIGUSR1);
    sigprocmask(SIG_BLOCK, &taken, NULL);
    signal(SIGPIPE, SIG_IGN);
    int fd = signalfd(-1, &taken, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0 || (signals = watch_open(loop, fd, on_signal, NULL)) == NULL)
        return error_set(error, "could not take signals: %s", strerror(errno));
    watch_want(signals, UV_READABLE);
    return OK;
}

/* ---- the start ---- */

static void raise_file_limit(void) {
    rlim_t needed = 2 * (rlim_t)settings.max_connections + FDS_RESERVED;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    if (limit.rlim_max < needed && setrlimit(RLIMIT_NOFILE, &(struct rlimit){needed, needed}) == 0)
        return;
    /* All of it, because the previous process can have had more connections. */
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
        limit.rlim_cur = limit.rlim_max;
    if (limit.rlim_cur >= needed)
        return;
    rlim_t reserved = limit.rlim_cur / 2 < FDS_RESERVED ? limit.rlim_cur / 2 : FDS_RESERVED;
    unsigned possible = (unsigned)(limit.rlim_cur - reserved) / 2;
    if (possible >= settings.max_connections)
        return;
    log_warning("allows %u connections instead of %u: raise the limit of open files from %llu to %llu", possible,
                settings.max_connections, (unsigned long long)limit.rlim_cur, (unsigned long long)needed);
    settings.max_connections = possible;
}

/* Returns -1 if no earlier process has left one. */
static int find_parcel(void) {
    const char *number = getenv(PARCEL_VARIABLE);
    int parcel = number != NULL ? (int)strtol(number, NULL, 10) : fd_store_get();
    unsetenv(PARCEL_VARIABLE);
    return parcel > STDERR_FILENO && fcntl(parcel, F_SETFD, FD_CLOEXEC) == 0 ? parcel : -1;
}

static void discard_parcel(int *parcel) {
    if (*parcel < 0)
        return;
    parcel_discard(*parcel);
    *parcel = -1;
}

static status start(uv_loop_t *loop, int parcel, const struct router_token *token, struct error *error) {
    static struct handover handover;
    if (parcel >= 0) /* if this process crashes, the sockets must close with it */
        fd_store_clear();
    if (parcel >= 0 && handover_read(&handover, parcel, error) != OK) {
        log_error("the connections of the previous process are lost: %s", error->text);
        discard_parcel(&parcel);
    }
    status opened = router_open(&router, loop, &settings, token, &handover, error);
    discard_parcel(&parcel); /* also after a failure, or clients would wait in sockets that nobody serves */
    return opened;
}

static status read_settings(struct router_token *ret_token, struct error *error) {
    RouteSource sources[ROUTE_SOURCES_MAX];
    unsigned count;
    if (router_settings_read(&settings, environ, error) != OK)
        return FAILED;
    if (route_sources_parse(sources, &count, settings.members, error) != OK)
        return error_prefix(error, "TTORCH_ROUTER_MEMBERS");
    if (router_token_parse(ret_token, settings.token, error) != OK)
        return error_prefix(error, "TTORCH_ROUTER_TOKEN%s", settings.token_file[0] != '\0' ? "_FILE" : "");
    return OK;
}

static int fail(const struct error *error, int exit_status) {
    fprintf(stderr, "ttorch-router: %s\n", error->text);
    if (error->hint[0] != '\0')
        fprintf(stderr, "hint: %s\n", error->hint);
    return exit_status;
}

static int run(void) {
    struct router_token token;
    struct error error;
    if (given.version) {
        printf("ttorch-router %s\n", ttorch_version);
        return EXIT_SUCCESS;
    }
    if (read_settings(&token, &error) != OK)
        return fail(&error, EX_CONFIG);
    if (given.check) {
        printf("the settings of router %s are valid\n", token.name);
        return EXIT_SUCCESS;
    }
    int parcel = find_parcel();
    raise_file_limit();
    uv_loop_t *loop = uv_default_loop();
    if (loop == NULL)
        (void)error_set(&error, "could not make an event loop");
    if (loop == NULL || take_signals(loop, &error) != OK) {
        discard_parcel(&parcel);
        leave(fail(&error, EXIT_FAILURE));
    }
    if (start(loop, parcel, &token, &error) != OK)
        leave(fail(&error, EXIT_FAILURE));
    notify_ready();
    return uv_run(loop, UV_RUN_DEFAULT);
}

int main(int argc, char **argv) {
    (void)argc;
    static char details[2048] = "Settings, from the environment:\n";
    router_settings_describe(details, sizeof details);
    STR_ADD(details,
            "\nSignals: SIGHUP starts the program file again, and keeps all connections. SIGUSR1 leaves them to "
            "systemd for a restart. SIGTERM closes them and exits.\n\nExit codes: 1 could not start, 2 invalid "
            "command line, 78 invalid settings");
    const struct program program = {
        .name = "ttorch-router",
        .summary = "Give the applications of this host one port for writes and one for reads.",
        .details = details,
        .options = options,
        .run = run,
    };
    program_path = (char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    return program_run(&program, argv);
}
