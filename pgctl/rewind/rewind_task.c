#include "pgctl/rewind/rewind_task.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libpq-fe.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/process/fork.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "net/sql.h"
#include "pgctl/rewind/rewind_task.sql.h"
#include "postgres/db.h"
#include "worker/order.h"
#include "worker/worker.h"

/* ---- the filter ---- */

/* A server that pg_rewind takes for its source. It passes each statement on to the real source, and leaves some files
 * out of the list that pg_rewind asks for. pg_rewind has no option for that.
 *
 * It speaks only as much of protocol 3.0 as pg_rewind uses: single statements, text parameters, one named statement. */

#define PROTOCOL_3_0   (3 << 16)
#define MESSAGE_MAX    (64 << 20) /* pg_rewind asks for 1,000 paths at once */
#define PARAMETERS_MAX 8          /* it uses three */
#define LISTS_FILES    "pg_ls_dir("

/* The body of a message from pg_rewind. Reading behind its end sets `is_short`, and returns zeros. */
struct message {
    char *bytes;
    size_t length, at;
    bool is_short;
};

struct filter {
    FILE *in, *out;
    PGconn *source;
    const PGresult *hidden;
    char *unnamed, *named; /* the texts of the prepared statements */
    bool lists_files;      /* the statement that runs is the one that does so */
};

/* ---- reading ---- */

static bool read_body(FILE *in, struct message *ret_message) {
    uint32_t length;
    if (fread(&length, sizeof length, 1, in) != 1 || ntohl(length) < sizeof length || ntohl(length) > MESSAGE_MAX)
        return false;
    size_t size = ntohl(length) - sizeof length;
    char *bytes = memory_zeroed(size + 1);
    if (fread(bytes, 1, size, in) != size) {
        free(bytes);
        return false;
    }
    *ret_message = (struct message){.bytes = bytes, .length = size};
    return true;
}

static const char *take_bytes(struct message *message, size_t count) {
    message->is_short |= count > message->length - message->at;
    if (message->is_short)
        return NULL;
    message->at += count;
    return message->bytes + message->at - count;
}

static uint32_t take_number(struct message *message, size_t size) {
    const char *bytes = take_bytes(message, size);
    uint32_t number = 0;
    for (size_t i = 0; bytes != NULL && i < size; i++)
        number = number << 8 | (uint8_t)bytes[i];
    return number;
}

static const char *take_text(struct message *message) {
    const char *text = take_bytes(message, strlen(message->bytes + message->at) + 1);
    return text != NULL ? text : "";
}

/* ---- writing ---- */

static void put_number(FILE *out, uint32_t number, size_t size) {
    while (size-- > 0)
        fputc((int)(number >> (8 * size) & 0xff), out);
}

static void put_text(FILE *out, const char *text) { fwrite(text, 1, strlen(text) + 1, out); }

static void put_head(FILE *out, char type, size_t body_size) {
    fputc(type, out);
    put_number(out, (uint32_t)body_size + 4, 4);
}

static void put_ready(FILE *out) {
    put_head(out, 'Z', 1);
    fputc('I', out);
    fflush(out);
}

static void put_columns(FILE *out, const PGresult *result) {
    size_t size = 2;
    for (int column = 0; column < PQnfields(result); column++)
        size += strlen(PQfname(result, column)) + 1 + 18;
    put_head(out, 'T', size);
    put_number(out, (uint32_t)PQnfields(result), 2);
    for (int column = 0; column < PQnfields(result); column++) {
        put_text(out, PQfname(result, column));
        put_number(out, PQftable(result, column), 4);
        put_number(out, (uint32_t)PQftablecol(result, column), 2);
        put_number(out, PQftype(result, column), 4);
        put_number(out, (uint32_t)PQfsize(result, column), 2);
        put_number(out, (uint32_t)PQfmod(result, column), 4);
        put_number(out, (uint32_t)PQfformat(result, column), 2);
    }
}

static void put_row(FILE *out, const PGresult *row) {
    size_t size = 2;
    for (int column = 0; column < PQnfields(row); column++)
        size += 4 + (size_t)PQgetlength(row, 0, column);
    put_head(out, 'D', size);
    put_number(out, (uint32_t)PQnfields(row), 2);
    for (int column = 0; column < PQnfields(row); column++) {
        size_t length = (size_t)PQgetlength(row, 0, column);
        put_number(out, PQgetisnull(row, 0, column) ? UINT32_MAX : (uint32_t)length, 4);
        fwrite(PQgetvalue(row, 0, column), 1, length, out);
    }
}

/* ---- statements ---- */

static bool is_hidden(const PGresult *hidden, const char *path) {
    for (int low = 0, high = PQntuples(hidden); low < high;) {
        int middle = low + (high - low) / 2, order = strcmp(path, row_text(hidden, middle, ONLY_COLUMN));
        if (order == 0)
            return true;
        low = order > 0 ? middle + 1 : low;
        high = order < 0 ? middle : high;
    }
    return false;
}

static status send_statement(struct filter *filter, const char *sql, int count, const char *const *values,
                             bool is_binary, struct error *error) {
    filter->lists_files = strstr(sql, LISTS_FILES) != NULL;
    return db_send_for_single_rows(filter->source, sql, count, values, is_binary)
               ? OK
               : db_fail(filter->source, NULL, error);
}

/* Each error ends pg_rewind anyway. So the caller reports it, and pg_rewind only loses its connection. */
static status pass_results(const struct filter *filter, struct error *error) {
    status outcome = OK;
    bool is_first = true;
    for (PGresult *result; outcome == OK && (result = PQgetResult(filter->source)) != NULL; is_first = false) {
        bool is_row = PQresultStatus(result) == PGRES_SINGLE_TUPLE;
        if (is_first && PQnfields(result) > 0)
            put_columns(filter->out, result);
        if (!is_row && !db_has_succeeded(result)) {
            outcome = db_fail(filter->source, result, error);
        } else if (!is_row) {
            put_head(filter->out, 'C', strlen(PQcmdStatus(result)) + 1);
            put_text(filter->out, PQcmdStatus(result));
        } else if (!filter->lists_files || !is_hidden(filter->hidden, PQgetvalue(result, 0, 0))) {
            put_row(filter->out, result);
        }
        PQclear(result);
    }
    return outcome;
}

static char **find_statement(struct filter *filter, const char *name) {
    return *name == '\0' ? &filter->unnamed : &filter->named;
}

static status parse(struct filter *filter, struct message *message, struct error *error) {
    char **statement = find_statement(filter, take_text(message));
    const char *sql = take_text(message);
    if (take_number(message, 2) != 0 || (statement == &filter->named && *statement != NULL))
        return error_set(error, "pg_rewind prepares a statement in a way that ttorch does not know");
    free(*statement);
    *statement = memory_copy_text(sql);
    put_head(filter->out, '1', 0);
    return OK;
}

static status bind_and_send(struct filter *filter, struct message *message, struct error *error) {
    char *values[PARAMETERS_MAX] = {0};
    (void)take_text(message); /* the portal */
    const char *sql = *find_statement(filter, take_text(message));
    bool is_known = sql != NULL && take_number(message, 2) == 0;
    uint32_t count = take_number(message, 2);
    for (uint32_t i = 0; i < count && i < PARAMETERS_MAX; i++) {
        uint32_t length = take_number(message, 4);
        const char *bytes = take_bytes(message, length);
        values[i] = memory_require(strndup(bytes != NULL ? bytes : "", length));
    }
    is_known = is_known && count <= PARAMETERS_MAX && take_number(message, 2) == 1;
    bool is_binary = take_number(message, 2) == 1;
    status outcome = is_known && !message->is_short
                         ? send_statement(filter, sql, (int)count, (const char *const *)values, is_binary, error)
                         : error_set(error, "pg_rewind runs a statement in a way that ttorch does not know");
    for (unsigned i = 0; i < PARAMETERS_MAX; i++)
        free(values[i]);
    put_head(filter->out, '2', 0);
    return outcome;
}

static status answer(struct filter *filter, int type, struct message *message, struct error *error) {
    switch (type) {
    case 'Q':
        if (send_statement(filter, take_text(message), 0, NULL, false, error) != OK ||
            pass_results(filter, error) != OK)
            return FAILED;
        put_ready(filter->out);
        return OK;
    case 'P':
        return parse(filter, message, error);
    case 'B':
        return bind_and_send(filter, message, error);
    case 'D': /* the columns are sent before the first row */
    case 'X':
        return OK;
    case 'E':
        return pass_results(filter, error);
    case 'S':
        put_ready(filter->out);
        return OK;
    default:
        return error_set(error, "pg_rewind has sent a message of type %d, which ttorch does not know", type);
    }
}

/* ---- the connection ---- */

static status greet(const struct filter *filter, struct error *error) {
    static const char *const names[] = {"server_version", "client_encoding", "standard_conforming_strings"};
    struct message startup = {0};
    uint32_t version = read_body(filter->in, &startup) ? take_number(&startup, 4) : 0;
    free(startup.bytes);
    if (version != PROTOCOL_3_0)
        return error_set(error, "pg_rewind has not asked for protocol 3.0");
    put_head(filter->out, 'R', 4);
    put_number(filter->out, 0, 4);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = PQparameterStatus(filter->source, names[i]);
        if (value == NULL)
            continue;
        put_head(filter->out, 'S', strlen(names[i]) + 1 + strlen(value) + 1);
        put_text(filter->out, names[i]);
        put_text(filter->out, value);
    }
    put_head(filter->out, 'K', 8); /* nobody cancels, but libpq 19 wants a key */
    put_number(filter->out, 0, 4);
    put_number(filter->out, 0, 4);
    put_ready(filter->out);
    return OK;
}

/* Serves `client`, which it closes, until pg_rewind disconnects. `hidden` has one column of paths, in strcmp's order.
 */
static status file_filter_serve(int client, PGconn *source, const PGresult *hidden, struct error *error) {
    struct filter filter = {.source = source, .hidden = hidden};
    struct message message;
    filter.in = fdopen(client, "r");
    filter.out = fdopen(fcntl(client, F_DUPFD_CLOEXEC, 0), "w");
    require(filter.in != NULL && filter.out != NULL);
    status outcome = greet(&filter, error);
    for (int type; outcome == OK && (type = fgetc(filter.in)) != EOF && read_body(filter.in, &message);) {
        outcome = answer(&filter, type, &message, error);
        free(message.bytes);
    }
    fclose(filter.in);
    fclose(filter.out);
    free(filter.unnamed);
    free(filter.named);
    return outcome;
}

/* ---- the task ---- */

/* The socket is in the current directory, whose own path can be too long for it. */
#define SOCKET_FILE     ".s.PGSQL.1"
#define FILTER_CONNINFO "--source-server=host=/proc/self/cwd port=1 user=ttorch"
#define LOOK_MS         100 /* whether pg_rewind has ended without a login */

static status listen_for_program(int *ret_listener, struct error *error) {
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = SOCKET_FILE};
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)unlink(SOCKET_FILE); /* of a worker that was killed */
    if (listener < 0 || fchmod(listener, 0600) != 0 ||
        bind(listener, (const struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 1) != 0)
        return error_set(error, "could not create a socket for pg_rewind: %s", strerror(errno));
    *ret_listener = listener;
    return OK;
}

static status start_program(const struct rewind_order *order, pid_t *ret_pid, struct error *error) {
    const char *const argv[] = {order->program,
                                "--target-pgdata",
                                order->data_directory,
                                FILTER_CONNINFO,
                                "--no-ensure-shutdown",
                                "--no-sync",
                                "--progress",
                                order->settings[0] != '\0' ? "--restore-target-wal" : NULL,
                                "--config-file",
                                order->settings,
                                NULL};
    const struct subprocess program = {.argv = argv,
                                       .output = STDOUT_FILENO,
                                       .errors = STDERR_FILENO,
                                       .variable = "PGMAXPROTOCOLVERSION=3.0",
                                       .resets_signals = true,
                                       .is_bound = true,
                                       .death_signal = SIGKILL,
                                       .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    return subprocess_start(&program, ret_pid, error);
}

/* Returns pg_rewind's connection, or -1 with its wait status if it has ended. */
static int accept_program(int listener, pid_t pid, int *ret_wait_status) {
    int client = -1;
    while (client < 0 && fork_reap(pid, ret_wait_status) == 0)
        if (poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, LOOK_MS) > 0)
            client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    (void)unlink(SOCKET_FILE);
    close(listener);
    return client;
}

static int run_program(const struct rewind_order *order, PGconn *source, const PGresult *hidden) {
    struct error error;
    int listener = -1, wait_status = -1;
    pid_t pid;
    if (listen_for_program(&listener, &error) != OK || start_program(order, &pid, &error) != OK)
        return worker_failed(&error);
    int client = accept_program(listener, pid, &wait_status);
    status served = client < 0 ? OK : file_filter_serve(client, source, hidden, &error);
    if (client >= 0)
        wait_status = fork_wait(pid);
    if (served != OK)
        return worker_failed(&error);
    return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : worker_fail("a signal has ended pg_rewind");
}

int rewind_task_run(const char *argument) {
    static struct rewind_order order;
    struct error error;
    struct worker_order file = order_accept(argument);
    ORDER_VALUE(&file, order);
    if (order_end(&file, &error) != OK)
        return worker_failed(&error);
    auto_finish PGconn *source = sql_connect(
        &(struct sql_login){.role = SQL_ANY_ROLE,
                            .conninfo = order.conninfo,
                            .keywords = (const char *const[][2]){{"application_name", "pg_rewind"}, {NULL}}});
    auto_clear PGresult *hidden = NULL;
    if (PQstatus(source) != CONNECTION_OK)
        (void)db_fail(source, NULL, &error);
    else
        hidden = db_ask(source, REWIND_TASK_HIDDEN_SQL,
                        DB_PARAMETERS(order.slot, STR_FORMAT("%" PRIu64, order.fork_lsn)), &error);
    return hidden != NULL ? run_program(&order, source, hidden) : worker_failed(&error);
}
