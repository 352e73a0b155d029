#include "tasks/move_in/look.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/file.h"
#include "base/names.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "client/cluster_status.h"
#include "net/row.h"
#include "postgres/db.h"
#include "tasks/move_in/address.h"
#include "tasks/move_in/look.sql.h"
#include "worker/worker.h"

#define WAL_PAGE          8192
#define CHECKPOINT_FITS   160 /* bytes of a page that hold its header and a checkpoint record */
#define CONNECT_TIMEOUT_S 3

struct look {
    struct source_address address;
    json_int_t system_identifier;
    int step;
    const char *slot_prefix, *slot;
    json_t *kept;
    SourceReport found;
};

static void note_state(struct look *look, SourceState state, const struct source_host *host, const char *what) {
    if (state <= look->found.state)
        return;
    look->found.state = state;
    STR_SET(look->found.reason, "%.60s %.128s", host->text, what);
}

/* libpq does not tell a refused connection from other failures. Returns 0 or errno. */
static int try_address(const struct addrinfo *at) {
    const struct timeval timeout = {.tv_sec = CONNECT_TIMEOUT_S};
    auto_close int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool connects = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
                    connect(fd, at->ai_addr, at->ai_addrlen) == 0;
    return connects ? 0 : errno;
}

/* An address of a family that this host cannot use says nothing about the server. */
static SourceState try_host(const struct source_host *host) {
    struct addrinfo *list;
    SourceState state = SOURCE_UNSEEN;
    if (getaddrinfo(host->name, host->port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list) != 0)
        return SOURCE_UNREACHABLE;
    for (const struct addrinfo *at = list; at != NULL && state != SOURCE_RUNS; at = at->ai_next) {
        int failure = try_address(at);
        bool is_unusable = failure == EAFNOSUPPORT || failure == EADDRNOTAVAIL ||
                           (failure == ENETUNREACH && at->ai_family == AF_INET6);
        if (failure == 0)
            state = SOURCE_RUNS;
        else if (failure != ECONNREFUSED && !is_unusable)
            state = SOURCE_UNREACHABLE;
        else if (failure == ECONNREFUSED && state == SOURCE_UNSEEN)
            state = SOURCE_STOPPED;
    }
    freeaddrinfo(list);
    return state != SOURCE_UNSEEN ? state : SOURCE_UNREACHABLE;
}

/* A server that starts or stops takes no writes. One that only rejects us may. */
static void note_failed_login(struct look *look, const struct source_host *host, const PGconn *connection) {
    char why[ERROR_TEXT_MAX];
    SourceState state = try_host(host);
    const char *ping = STR_FORMAT("%s host='%s' port=%s target_session_attrs=any connect_timeout=%d",
                                  look->address.source.conninfo, host->name, host->port, CONNECT_TIMEOUT_S);
    look->found.has_slots = true;
    look->found.was_shut_out |= state == SOURCE_RUNS && PQping(ping) == PQPING_OK;
    note_state(look, state, host,
               state == SOURCE_STOPPED       ? "refuses connections"
               : state == SOURCE_UNREACHABLE ? "does not answer"
                                             : STR_FORMAT("says: %s", address_error(connection, why, sizeof why)));
}

/* Removes the slots of former members, and on the primary a slot that has lost its WAL. */
static void drop_slots(struct look *look, PGconn *connection) {
    auto_clear PGresult *slots = db_ask(connection, LOOK_SLOTS_SQL, DB_PARAMETERS(look->slot_prefix), NULL);
    look->found.has_slots |= slots == NULL;
    for (int row = 0; row < PQntuples(slots); row++) {
        const char *name = row_text(slots, row, "slot_name");
        bool stays = texts_have(look->kept, name) && !(row_bool(slots, row, "is_lost") && !strcmp(name, look->slot));
        auto_clear PGresult *dropped =
            stays ? NULL : db_ask(connection, "SELECT pg_drop_replication_slot($1)", DB_PARAMETERS(name), NULL);
        look->found.has_slots |= dropped == NULL;
    }
}

static void look_at_primary(struct look *look, const struct source_host *host, PGconn *connection) {
    char why[ERROR_TEXT_MAX];
    if (look->step != SOURCE_FOLLOWED) {
        note_state(look, SOURCE_RUNS, host, "is its primary");
        return;
    }
    auto_clear PGresult *made = db_ask(connection, LOOK_CREATE_SLOT_SQL, DB_PARAMETERS(look->slot), NULL);
    if (made != NULL) {
        note_state(look, SOURCE_WRITES, host, "is its primary");
    } else if (look->found.state != SOURCE_WRITES) {
        look->found.state = SOURCE_UNSEEN; /* this reason comes before that of a standby */
        note_state(look, SOURCE_RUNS, host,
                   STR_FORMAT("creates no slot: %s", address_error(connection, why, sizeof why)));
    }
}

static void look_at_host(struct look *look, const struct source_host *host) {
    auto_finish PGconn *connection = address_connect(&look->address, host, NULL, false);
    auto_clear PGresult *row = PQstatus(connection) == CONNECTION_OK
                                   ? db_ask(connection, LOOK_POSITION_SQL,
                                            DB_PARAMETERS(STR_FORMAT("%lld", (long long)look->system_identifier)), NULL)
                                   : NULL;
    if (row == NULL) {
        note_failed_login(look, host, connection);
    } else if (!row_bool(row, 0, "is_same")) {
        note_state(look, SOURCE_RUNS, host, "has another database system");
    } else if (row_bool(row, 0, "is_standby")) {
        drop_slots(look, connection);
        note_state(look, SOURCE_RUNS, host, "is a standby");
    } else {
        Position end = {(uint32_t)strtoul(row_text(row, 0, "timeline"), NULL, 16), row_number(row, 0, "lsn")};
        if (position_compare(end, look->found.newest) > 0)
            look->found.newest = end;
        drop_slots(look, connection);
        look_at_primary(look, host, connection);
    }
}

/* pg_waldump begins with the first record of a page. The page before the checkpoint's can be the empty rest of a
 * segment, so it is read only if the checkpoint can begin there. */
static bool ends_with_shutdown(const char *programs, const char *data_directory, Position end) {
    static char records[1 << 20];
    char from[LSN_TEXT_MAX], to[LSN_TEXT_MAX];
    uint64_t offset = end.lsn % WAL_PAGE, start = end.lsn - offset - (offset < CHECKPOINT_FITS ? WAL_PAGE : 0);
    const char *const argv[] = {
        STR_FORMAT("%s/pg_waldump", programs),         STR_FORMAT("--path=%s/pg_wal", data_directory),
        STR_FORMAT("--timeline=%u", end.timeline),     STR_FORMAT("--start=%s", lsn_text(start, from)),
        STR_FORMAT("--end=%s", lsn_text(end.lsn, to)), NULL};
    const char *last = "";
    if (subprocess_ask(argv, STREAM_DROPPED, records, sizeof records, NULL) != 0)
        return false;
    for (const char *line = records; *line != '\0'; line = str_next_line(line))
        last = line;
    return str_starts_with(last, "rmgr: XLOG ") && strstr(last, "desc: CHECKPOINT_SHUTDOWN ") != NULL;
}

int look_at_source(void) {
    static struct look look;
    const char *conninfo, *passfile, *programs, *data_directory;
    json_int_t timeline, lsn;
    struct error error;
    json_auto_t *input = json_loadf(stdin, 0, NULL);
    if (json_unpack(input, "{s:s, s:s, s:I, s:i, s:s, s:s, s:o, s:s, s:s, s:I, s:I}", "conninfo", &conninfo, "passfile",
                    &passfile, "system_identifier", &look.system_identifier, "step", &look.step, "slot_prefix",
                    &look.slot_prefix, "slot", &look.slot, "kept", &look.kept, "programs", &programs, "data_directory",
                    &data_directory, "timeline", &timeline, "lsn", &lsn) != 0)
        return worker_fail("\"ttorch follow run\" is only for ttorchd");
    if (address_read(&look.address, conninfo, &error) == FAILED) {
        puts(error.text);
        return EXIT_FAILURE;
    }
    look.address.passfile = passfile;
    for (unsigned i = 0; i < look.address.count; i++)
        look_at_host(&look, &look.address.hosts[i]);
    const SourceReport *found = &look.found;
    text_clean(look.found.reason);
    bool ends_cleanly = look.step == SOURCE_LEFT &&
                        ends_with_shutdown(programs, data_directory, (Position){(uint32_t)timeline, (uint64_t)lsn});
    json_auto_t *output = json_pack("{s:i, s:I, s:I, s:b, s:b, s:b, s:s}", "state", (int)found->state, "timeline",
                                    (json_int_t)found->newest.timeline, "lsn", (json_int_t)found->newest.lsn,
                                    "ends_cleanly", ends_cleanly, "is_shut_out", found->was_shut_out, "has_slots",
                                    found->has_slots, "reason", found->reason);
    return json_dumpf(output, stdout, JSON_COMPACT) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
