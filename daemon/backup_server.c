#include "daemon/backup_server.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/file.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/names.h"
#include "base/person.h"
#include "base/proc.h"
#include "base/process/child.h"
#include "base/process/progress.h"
#include "base/str.h"
#include "base/unix_socket.h"
#include "config/restore_lock.h"
#include "daemon/internal.h"
#include "model/backup_access.h"
#include "net/sql.h"
#include "net/tunnel.h"
#include "orchestrator/backup.h"
#include "postgres/files/names.h"
#include "worker/worker.h"

#define BACKLOG_MAX  (1 << 20) /* bytes that the other host has not taken yet: then pgBackRest has to wait */
#define LOOK_MS      10
#define WORK_LOOK_MS 1000 /* as often as progress_judge needs a sample */

#define FILE_CHUNK        8192
#define TUNNEL_CALLER_MAX 256 /* two members, a person and an address */

struct remote {
    struct connection *connection; /* NULL: closed */
    struct child *child;           /* NULL: it has ended */
    uv_pipe_t input, output;
    uv_timer_t wait, work_look;
    const struct facts *facts;
    struct progress progress;
    uint64_t archived_lsn; /* at the last look */
    bool awaits_archiver;
    unsigned handles;               /* not yet closed */
    bool is_tunnel;                 /* the pipes are a socket of PostgreSQL, and there is no process */
    char caller[TUNNEL_CALLER_MAX]; /* of a tunnel that is not logged yet; otherwise "" */
    int backend;                    /* the pidfd of a tunnel's session; -1 = there is none */
    char chunk[16384];
};

static unsigned tunnels_count;

/* ---- the sessions of `ttorch psql` ---- */

/* Decides who gets a session with this member's PostgreSQL through ttorchd; see net/tunnel.h. PostgreSQL takes such a
 * session for one of ttorchd's user, and so admits the superuser without a password. */

/* Only a member that could become the primary itself is admitted. Without a key, every user of the machine could give
 * such a member's name. */
static status check_caller(const struct daemon *daemon, const struct connection *connection, const char *name,
                           struct error *error) {
    const Member *caller = topology_member_named(&daemon->core.topology, name);
    if (connection->channel == NULL)
        return error_set(error, "the members have no key, and no certificates");
    if (caller == NULL || !channel_may_be(connection->channel, name))
        return error_set(error, "this host is not the member %s", name);
    if (connection->of_observer || !member_is_full(caller) || caller->witness)
        return error_set(error, "witnesses and observers do not have that right");
    return OK;
}

/* `names` is "CALLER TARGET ID". The caller of this function closes `ret_socket`, which does not block. */
static status tunnel_connect(const struct daemon *daemon, const struct connection *connection, const char *names,
                             int *ret_socket, struct error *error) {
    const struct config *config = daemon->config;
    char caller[NAME_MAX_LENGTH + 1], target[NAME_MAX_LENGTH + 1];
    struct sockaddr_un address;
    uint64_t cluster_id;
    if (sscanf(names, "%31s %31s %16" SCNx64, caller, target, &cluster_id) != 3)
        return error_set(error, "malformed request for a session");
    if (cluster_id != daemon->core.topology.cluster_id) /* a copy has the same key and the same names */
        return error_set(error, "it belongs to another cluster than this host");
    if (check_caller(daemon, connection, caller, error) != OK)
        return FAILED;
    if (strcmp(target, config->member) != 0)
        return error_set(error, "%s answers at its address", config->member);
    if (daemon->pgctl == NULL ||
        !unix_socket_address(config->postgresql.socket_directory, config->postgresql.port, &address))
        return error_set(error, "it has no socket of PostgreSQL");
    int server = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (server >= 0 && connect(server, (struct sockaddr *)&address, sizeof address) == 0) {
        *ret_socket = server;
        return OK;
    }
    (void)error_set(error, "could not connect to %s: %s", address.sun_path, strerror(errno));
    if (server >= 0)
        close(server);
    return FAILED;
}

/* Who has asked for an admitted session, for tunnel_log. */
static void tunnel_describe(const struct connection *connection, const char *names,
                            char ret_text[static TUNNEL_CALLER_MAX]) {
    char caller[NAME_MAX_LENGTH + 1] = "", target[NAME_MAX_LENGTH + 1] = "", claimed[PERSON_MAX_LENGTH + 1] = "";
    bool has_person = sscanf(names, "%31s %31s %*s %32s", caller, target, claimed) == 3;
    str_print(ret_text, TUNNEL_CALLER_MAX, "by member %s%s%s%s on %s from %s", caller, has_person ? " (sudo: " : "",
              person_read(claimed).name, has_person ? ")" : "", target, connection->name);
}

/* Logs a session when PostgreSQL has sent its first bytes. Returns the ID of its process, or 0.
 * Without a password, PostgreSQL sends all of its welcome at once. BackendKeyData has the process ID. */
static pid_t tunnel_log(const char *caller, const uint8_t *answer, size_t length) {
    size_t at = 0;
    while (at + 9 <= length && answer[at] != 'K')
        at += 1 + (size_t)__builtin_bswap32(get_u32(answer + at + 1));
    pid_t backend = at + 9 <= length ? (pid_t)__builtin_bswap32(get_u32(answer + at + 5)) : 0;
    log_notice("audit: psql session %s%s", caller, backend > 0 ? STR_FORMAT(", backend %d", (int)backend) : "");
    return backend;
}

/* ---- what pgBackRest says ---- */

static void on_chunk_wanted(uv_handle_t *handle, not_used size_t size, uv_buf_t *buffer) {
    struct remote *remote = handle->data;
    *buffer = uv_buf_init(remote->chunk, sizeof remote->chunk);
}

static void on_chunk(uv_stream_t *stream, ssize_t length, const uv_buf_t *buffer);

static void on_wait(uv_timer_t *timer) {
    struct remote *remote = timer->data;
    if (remote->connection != NULL && connection_backlog(remote->connection) >= BACKLOG_MAX)
        return;
    uv_timer_stop(timer);
    uv_read_start((uv_stream_t *)&remote->output, on_chunk_wanted, on_chunk);
}

static void on_chunk(uv_stream_t *stream, ssize_t length, const uv_buf_t *buffer) {
    struct remote *remote = stream->data;
    if (length < 0) {
        uv_read_stop(stream);
        if (remote->connection != NULL)
            connection_refuse(remote->connection); /* closes once all is sent */
        return;
    }
    if (length == 0 || remote->connection == NULL)
        return;
    pid_t backend =
        remote->caller[0] != '\0' ? tunnel_log(remote->caller, (const uint8_t *)buffer->base, (size_t)length) : 0;
    if (backend > 0)
        remote->backend = proc_open_pidfd(backend);
    remote->caller[0] = '\0';
    connection_send(remote->connection, FRAME_PROGRAM, (const uint8_t *)buffer->base, (size_t)length);
    if (remote->connection != NULL && connection_backlog(remote->connection) >= BACKLOG_MAX) {
        uv_read_stop(stream);
        uv_timer_start(&remote->wait, on_wait, LOOK_MS, LOOK_MS);
    }
}

/* The other host gives up after a time of silence. An empty frame tells it that the worker makes progress. */
static void on_work_look(uv_timer_t *timer) {
    struct remote *remote = timer->data;
    struct progress_sample sample = {0};
    if (remote->child == NULL)
        return;
    progress_add_process(&sample, child_pid(remote->child));
    bool has_archived = remote->awaits_archiver && remote->facts->archived.lsn != remote->archived_lsn;
    remote->archived_lsn = remote->facts->archived.lsn;
    if (progress_judge(&remote->progress, &sample, false) || has_archived)
        connection_send(remote->connection, FRAME_PROGRAM, (const uint8_t *)"", 0);
}

/* ---- what it is told ---- */

struct writing {
    uv_write_t request;
    char bytes[];
};

static void on_written(uv_write_t *request, int result) {
    const struct remote *remote = request->handle->data;
    (void)result; /* if it has ended, its end of the other pipe tells */
    if (remote->is_tunnel && remote->connection != NULL)
        connection_send(remote->connection, FRAME_PROGRAM, (const uint8_t *)"", 0);
    free(request);
}

static status write_input(struct remote *remote, const uint8_t *text, size_t length, struct error *error) {
    struct writing *writing = memory_resize(NULL, 1, sizeof *writing + length);
    memcpy(writing->bytes, text, length);
    uv_buf_t buffer = uv_buf_init(writing->bytes, (unsigned)length);
    if (uv_write(&writing->request, (uv_stream_t *)&remote->input, &buffer, 1, on_written) == 0)
        return OK;
    free(writing);
    return error_set(error, "%s has ended", remote->is_tunnel ? "the session" : "pgbackrest");
}

/* ---- its end ---- */

static void on_handle_closed(uv_handle_t *handle) {
    struct remote *remote = handle->data;
    if (--remote->handles == 0)
        free(remote);
}

static void close_remote(struct remote *remote) {
    remote->connection = NULL;
    if (remote->is_tunnel)
        tunnels_count--;
    if (remote->backend >= 0)
        close(remote->backend);
    child_cancel(&remote->child); /* it only reads, and the next backup needs its lock at once */
    uv_close((uv_handle_t *)&remote->input, on_handle_closed);
    uv_close((uv_handle_t *)&remote->output, on_handle_closed);
    uv_close((uv_handle_t *)&remote->wait, on_handle_closed);
    uv_close((uv_handle_t *)&remote->work_look, on_handle_closed);
}

static void hang_up(struct connection *connection) {
    struct remote *remote = connection->program;
    connection->program = NULL;
    /* A statement that runs need not notice that its client has gone. */
    if (connection->is_withdrawn && remote->backend >= 0)
        (void)proc_signal_pidfd(remote->backend, SIGTERM);
    close_remote(remote);
}

/* ---- its start ---- */

/* "--exec-id=9515-68a2da11" and "--process=1" have the two sides find each other. Nothing else is taken over. */
static bool is_harmless(const char *option) {
    const char *value = strchr(option, '=');
    return (str_starts_with(option, "--exec-id=") || str_starts_with(option, "--process=")) &&
           value[1 + strspn(value + 1, "0123456789abcdef-")] == '\0';
}

/* Returns the program's end of a new socket, or -1. */
static int open_channel(uv_pipe_t *own) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    uv_pipe_open(own, ends[0]);
    return ends[1];
}

static status spawn(struct remote *remote, const struct daemon *daemon, const char *const argv[], struct error *error) {
    auto_close int input = open_channel(&remote->input), output = input >= 0 ? open_channel(&remote->output) : -1;
    const struct child_config config = {.argv = argv,
                                        .channel = input,
                                        .output_channel = output,
                                        .environment = environ,
                                        .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    if (output >= 0 && child_spawn(&remote->child, daemon->loop, &config, NULL) == OK)
        return OK;
    return error_set(error, "could not start a program: %s", uv_strerror(uv_translate_sys_error(errno)));
}

static struct remote *new_remote(const struct daemon *daemon, struct connection *connection) {
    struct remote *remote = memory_zeroed(sizeof *remote);
    remote->connection = connection;
    remote->facts = &daemon->core.facts;
    remote->handles = 4;
    remote->backend = -1;
    uv_pipe_init(daemon->loop, &remote->input, 0);
    uv_pipe_init(daemon->loop, &remote->output, 0);
    uv_timer_init(daemon->loop, &remote->wait);
    uv_timer_init(daemon->loop, &remote->work_look);
    remote->input.data = remote->output.data = remote->wait.data = remote->work_look.data = remote;
    return remote;
}

static status start(const struct daemon *daemon, struct connection *connection, const char *const argv[],
                    struct error *error) {
    struct remote *remote = new_remote(daemon, connection);
    if (spawn(remote, daemon, argv, error) != OK) {
        close_remote(remote);
        return FAILED;
    }
    connection->program = remote;
    uv_read_start((uv_stream_t *)&remote->output, on_chunk_wanted, on_chunk);
    return OK;
}

static status start_pgbackrest(const struct daemon *daemon, struct connection *connection, const char *command,
                               const char *exec_id, const char *process, struct error *error) {
    const char *settings = STR_FORMAT("--config=%s/pgbackrest.conf", daemon->config->data_directory);
    const char *stanza = STR_FORMAT("--stanza=%s", daemon->core.history.backup.stanza);
    const char *argv[] = {sql_program_variable("pgbackrest"),
                          "pgbackrest",
                          settings,
                          stanza,
                          exec_id,
                          process,
                          "--remote-type=pg",
                          "--log-level-console=off",
                          "--log-level-file=off",
                          "--log-level-stderr=error",
                          command,
                          NULL};
    return start(daemon, connection, argv, error);
}

/* See tasks/backup/repository/backup_primary.h and tasks/backup/tasks/backup_members.h. */
static status start_worker(const struct daemon *daemon, struct connection *connection, const char *what,
                           struct error *error) {
    const char *const argv[] = WORKER_ARGV(WORKER_BACKUP, daemon->config->file, what);
    if (start(daemon, connection, argv, error) != OK)
        return FAILED;
    struct remote *remote = connection->program;
    remote->awaits_archiver = strcmp(what, "archive") == 0;
    uv_timer_start(&remote->work_look, on_work_look, WORK_LOOK_MS, WORK_LOOK_MS);
    return OK;
}

/* Sends a short answer, and closes the connection. */
static status tell(struct connection *connection, const char *text) {
    connection_send(connection, FRAME_PROGRAM, (const uint8_t *)text, strlen(text));
    connection_refuse(connection);
    return OK;
}

static status start_tunnel(const struct daemon *daemon, struct connection *connection, const char *names) {
    struct error error;
    int server = -1;
    if (tunnels_count == TUNNELS_MAX)
        return tell(connection, STR_FORMAT("it has %d such sessions already", TUNNELS_MAX));
    if (tunnel_connect(daemon, connection, names, &server, &error) != OK)
        return tell(connection, error.text);
    int copy = fcntl(server, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) {
        close(server);
        return tell(connection, "its ttorchd is out of memory or file descriptors");
    }
    struct remote *remote = new_remote(daemon, connection);
    tunnels_count++;
    remote->is_tunnel = true;
    tunnel_describe(connection, names, remote->caller);
    connection->program = remote;
    uv_pipe_open(&remote->input, server);
    uv_pipe_open(&remote->output, copy);
    uv_read_start((uv_stream_t *)&remote->output, on_chunk_wanted, on_chunk);
    connection_send(connection, FRAME_PROGRAM, (const uint8_t *)"", 0);
    return OK;
}

/* The options with which pgBackRest finds this host's PostgreSQL, as its second one. */
static status tell_place(const struct config *config, struct connection *connection) {
    return tell(connection, STR_FORMAT("--pg2-path=%s\n--pg2-port=%u\n--pg2-socket-path=%s\n--pg2-user=%s\n",
                                       config->postgresql.data_directory, config->postgresql.port,
                                       config->postgresql.socket_directory, config->postgresql.superuser));
}

/* A zero byte tells that the file is complete. */
static status tell_file(const struct config *config, struct connection *connection, const char *name,
                        struct error *error) {
    const char *path = STR_FORMAT("%s/%s", config->postgresql.data_directory, name);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    for (size_t at = 0, length = strlen(text) + 1; at < length; at += FILE_CHUNK)
        connection_send(connection, FRAME_PROGRAM, (const uint8_t *)text + at,
                        length - at < FILE_CHUNK ? length - at : FILE_CHUNK);
    connection_refuse(connection);
    return OK;
}

/* "place", the name of a file with access rules, or what pgBackRest would have ssh run: "backup:remote
 * --exec-id=9515-68a2da11 --process=0". */
static status begin(const struct daemon *daemon, struct connection *connection, const char *text, struct error *error) {
    char command[32], exec_id[64], process[32];
    bool is_for_rules = STR_IS_ONE_OF(text, PG_HBA_CONF, PG_IDENT_CONF);
    if (str_starts_with(text, TUNNEL_REQUEST))
        return start_tunnel(daemon, connection, text + strlen(TUNNEL_REQUEST));
    if (connection->of_observer && !is_for_rules) /* it gets those two files with any clone */
        return error_set(error, "a program of an observer may not ask for that");
    if (daemon->pgctl != NULL && str_starts_with(text, HOST_CHECK))
        return start_worker(daemon, connection, text, error);
    if (daemon->pgctl == NULL || daemon->core.history.backup.settings.size == 0)
        return error_set(error, "no backups are made here");
    if (is_for_rules)
        return tell_file(daemon->config, connection, text, error);
    if (strcmp(text, "place") == 0)
        return tell_place(daemon->config, connection);
    if (strcmp(text, RESTORE_LOCK_REQUEST) == 0)
        return tell(connection, restore_lock_is_held(daemon->config) ? "done\n" : "no\n");
    if (strcmp(text, ARCHIVE_FILL) == 0)
        return start_worker(
            daemon, connection,
            STR_FORMAT(ARCHIVE_FILL "%s", lsn_text(backup_find_fill_limit(&daemon->core), (char[LSN_TEXT_MAX]){""})),
            error);
    if (strcmp(text, "archive") == 0 || str_starts_with(text, REPOSITORY_CHECK) ||
        (strncmp(text, "try:", 4) == 0 && name_is_valid(text + 4)))
        return start_worker(daemon, connection, text, error);
    if (sscanf(text, "%31s %63s %31s", command, exec_id, process) != 3 || !is_harmless(exec_id) ||
        !is_harmless(process) ||
        !STR_IS_ONE_OF(command, "backup:remote", "stanza-create:remote", "stanza-upgrade:remote"))
        return error_set(error, "pgbackrest may not be run like this: %.100s", text);
    return start_pgbackrest(daemon, connection, command, exec_id, process, error);
}

status backup_server_take(void *user, struct connection *connection, const uint8_t *text, size_t length,
                          struct error *error) {
    if (text == NULL) {
        hang_up(connection);
        return OK;
    }
    if (connection->program != NULL)
        return write_input(connection->program, text, length, error);
    size_t start = strlen(KEY_ORDER_REQUEST);
    if (length >= start && memcmp(text, KEY_ORDER_REQUEST, start) == 0)
        return key_change_serve(user, connection, text + start, length - start, error);
    char words[HELLO_BYTES_MAX + 1];
    STR_SET(words, "%.*s", (int)length, (const char *)text);
    return begin(user, connection, words, error);
}
