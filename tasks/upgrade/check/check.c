#include "tasks/upgrade/check/check.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/disk_space.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/str.h"
#include "base/time.h"
#include "pgctl/host/room.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/settings/hba.h"
#include "tasks/upgrade/archive/archive.h"
#include "tasks/upgrade/check/check.sql.h"
#include "tasks/upgrade/check/installed.h"
#include "tasks/upgrade/check/survey.h"
#include "tasks/upgrade/side/clone.h"
#include "tasks/upgrade/side/convert.h"
#include "tasks/upgrade/side/server.h"
#include "tasks/upgrade/side/side.h"
#include "tasks/upgrade/side/tool.h"
#include "tasks/upgrade/subscribers/subscribers.h"

/* ---- disk and memory ---- */

#define MB (UINT64_C(1) << 20)
/* Nothing tells how much WAL the live server keeps during the build, or how much the side writes. Each gets a tenth of
 * the data, and at least this. The side also gets what its settings let it keep. */
#define WAL_LEAST    (64 * MB)
#define MEMORY_LEAST (256 * MB) /* for the side's buffers, pg_upgrade and the indexes that are rebuilt */

struct disks {
    unsigned count;
    struct needed_disk {
        dev_t device;
        uint64_t free_bytes, needed_bytes;
        uint64_t spared_bytes; /* with less free space, the copy would be given up */
        char path[PATH_MAX];
    } list[TABLESPACES_MAX + 2];
};

/* It follows no link below `directory`. */
static uint64_t measure(const char *directory) {
    uint64_t bytes = 0;
    struct stat info;
    DIRECTORY_FOREACH(entry, directory) {
        if (!STR_IS_ONE_OF(entry.name, "pg_wal", "pgsql_tmp") && lstat(entry.path, &info) == 0)
            bytes += S_ISDIR(info.st_mode) ? measure(entry.path) : (uint64_t)info.st_size;
    }
    return bytes;
}

/* A location can also hold the tablespaces of other data directories. */
static uint64_t measure_tablespace(const char *link) {
    uint64_t bytes = 0;
    DIRECTORY_FOREACH(entry, link) { bytes += str_starts_with(entry.name, "PG_") ? measure(entry.path) : 0; }
    return bytes;
}

uint64_t room_measure_data(const char *data_directory) {
    uint64_t bytes = measure(data_directory);
    const char *links = STR_FORMAT("%s/pg_tblspc", data_directory);
    DIRECTORY_FOREACH(link, links) { bytes += measure_tablespace(link.path); }
    return bytes;
}

/* `databases` needs only the live sessions. */
static status room_measure_indexes(struct rebuilt_indexes *ret_indexes, const struct task *task,
                                   struct databases *databases, struct error *error) {
    struct rebuilt_indexes indexes = {0};
    EACH_DATABASE(database, databases) {
        auto_clear PGresult *rows = refresh_list_indexes(task, database->live, false, error);
        if (rows == NULL)
            return FAILED;
        for (int i = 0; i < PQntuples(rows); i++) {
            uint64_t bytes = row_number(rows, i, "index_bytes");
            indexes.all_bytes += bytes;
            indexes.largest_bytes = bytes > indexes.largest_bytes ? bytes : indexes.largest_bytes;
        }
    }
    *ret_indexes = indexes;
    return OK;
}

static void add_need(struct disks *disks, const char *path, uint64_t bytes) {
    struct stat info;
    struct disk_space space;
    if (stat(path, &info) != 0 || !disk_space_read(path, &space))
        return; /* some file systems do not tell their size */
    struct needed_disk *disk = disks->list;
    while (disk < disks->list + disks->count && disk->device != info.st_dev)
        disk++;
    if (disk == disks->list + sizeof disks->list / sizeof *disks->list)
        return;
    if (disk == disks->list + disks->count) {
        disks->count++;
        disk->device = info.st_dev;
        disk->free_bytes = space.left_bytes;
        disk->spared_bytes = room_spared_by_side(space.size_bytes);
        if (realpath(path, disk->path) == NULL)
            STR_SET(disk->path, "%s", path);
    }
    disk->needed_bytes += bytes;
}

/* The caller frees the result. */
static struct disks *list_needs(const struct task *task, struct rebuilt_indexes indexes) {
    struct disks *disks = memory_zeroed(sizeof *disks);
    const char *data = task->live.data_directory, *links = STR_FORMAT("%s/pg_tblspc", data);
    const char *wal = STR_FORMAT("%s/pg_wal", data);
    uint64_t all = measure(data);
    add_need(disks, data, all);
    DIRECTORY_FOREACH(link, links) {
        uint64_t bytes = measure_tablespace(link.path);
        add_need(disks, link.path, bytes);
        all += bytes;
    }
    uint64_t of_build = all / 10 > WAL_LEAST ? all / 10 : WAL_LEAST;
    uint64_t of_side = settings_choose_max_wal_bytes(task) + SIDE_KEEPS_WAL_MB * MB;
    add_need(disks, wal, of_build + (of_side > of_build ? of_side : of_build));
    /* A rebuild needs room for the new index and its sort files. In place, slots can keep all of its WAL. */
    add_need(disks, data, 2 * indexes.largest_bytes);
    add_need(disks, wal, task->order.in_place ? indexes.all_bytes : indexes.largest_bytes);
    return disks;
}

static status judge_disk(const struct needed_disk *disk, struct error *error) {
    uint64_t needed_bytes = disk->needed_bytes + disk->spared_bytes;
    if (needed_bytes <= disk->free_bytes)
        return OK;
    return error_set_hint(error, "Free some space there, or enlarge that disk.",
                          "the second copy needs %llu MB, but only %llu MB are free on the disk of %s",
                          (unsigned long long)(needed_bytes / MB + 1), (unsigned long long)(disk->free_bytes / MB),
                          disk->path);
}

static void check_disks(struct task *task, struct rebuilt_indexes indexes, json_t *findings) {
    auto_free struct disks *disks = list_needs(task, indexes);
    double fullest = -1;
    for (const struct needed_disk *disk = disks->list; disk < disks->list + disks->count; disk++) {
        struct error error;
        double share = (double)disk->needed_bytes / (double)(disk->free_bytes + 1);
        if (share > fullest) {
            fullest = share;
            task->report.free_bytes = disk->free_bytes;
            task->report.needed_bytes = disk->needed_bytes;
        }
        if (judge_disk(disk, &error) != OK)
            findings_add(findings, FINDING_FAILURE, "disk", &error);
    }
}

static status check_copy(const struct task *task, struct error *error) {
    auto_free struct disks *disks = list_needs(task, (struct rebuilt_indexes){0});
    status result = OK;
    for (unsigned i = 0; result == OK && i < disks->count; i++)
        result = judge_disk(&disks->list[i], error);
    return result;
}

/* If the copy does not fit, this drops its slots, and syncs: btrfs shows the space of removed files only then. */
status room_make_for_copy(struct task *task, struct error *error) {
    struct error ignored;
    bool had_side = side_exists(task->config);
    if (clone_remove_home(task, error) != OK)
        return FAILED;
    if (check_copy(task, &ignored) == OK)
        return OK;
    (void)!side_drop_live_slots(task, &ignored);
    if (had_side)
        (void)!server_sync(&task->live, &ignored);
    return check_copy(task, error);
}

static void check_memory(json_t *findings) {
    static const char label[] = "MemAvailable:";
    struct error error;
    auto_free char *text = file_read("/proc/meminfo");
    const char *line = text != NULL ? strstr(text, label) : NULL;
    uint64_t bytes = line != NULL ? strtoull(line + strlen(label), NULL, 10) * 1024 : UINT64_MAX;
    if (bytes >= MEMORY_LEAST)
        return;
    error_set_hint(&error, "Free some memory on that host, or add more.",
                   "a second PostgreSQL needs %u MB of memory, but only %u MB are available",
                   (unsigned)(MEMORY_LEAST / MB), (unsigned)(bytes / MB));
    findings_add(findings, FINDING_FAILURE, "memory", &error);
}

void room_check(struct task *task, struct rebuilt_indexes indexes, json_t *findings) {
    check_disks(task, indexes, findings);
    check_memory(findings);
}

/* ---- the side's port ---- */

#define ANSWER_MS 5000
#define LOOK_MS   100

/* Returns 0 or the errno of a connection. */
static int try_address(const struct addrinfo *address) {
    auto_close int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct pollfd attempt = {.fd = fd, .events = POLLOUT};
    if (fd < 0)
        return errno;
    int cause = connect(fd, address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
    if (cause == EINPROGRESS && (poll(&attempt, 1, ANSWER_MS) <= 0 ||
                                 getsockopt(fd, SOL_SOCKET, SO_ERROR, &cause, &(socklen_t){sizeof cause}) != 0))
        cause = ETIMEDOUT;
    return cause;
}

/* `accepted` is an errno that also counts as success, or 0. */
static status check_reach(const char *name, const char *host, unsigned port, int accepted, struct error *error) {
    struct addrinfo *addresses;
    int code = getaddrinfo(host, STR_FORMAT("%u", port), &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &addresses);
    if (code != 0)
        return error_set_hint(error, "Check the name server of that host.", "could not look up %s: %s", host,
                              gai_strerror(code));
    int cause = ETIMEDOUT;
    for (const struct addrinfo *at = addresses; at != NULL && cause != 0 && cause != accepted; at = at->ai_next)
        cause = try_address(at);
    freeaddrinfo(addresses);
    if (cause == 0 || cause == accepted)
        return OK;
    error_set(error, "port %u of %s cannot be reached: %s", port, name, strerror(cause));
    return error_hint(
        error, "Open TCP port %u between all members in their firewalls, or choose an open one with --port.", port);
}

static status check_free(const struct task *task, struct error *error) {
    if (port_is_free(task->config->postgresql.listen_addresses, (uint16_t)task->side.port, task->side.socket_directory,
                     task->live.programs, error) == OK)
        return OK;
    return error_set_hint(error, "Choose another one with --port.", "port %u, which the new version needs, is in use",
                          task->side.port);
}

/* No server uses the port yet, so "connection refused" counts as reachable. The default method cannot do without
 * the port, so it checks each member that can become the primary. */
void side_port_check(struct task *task, json_t *findings) {
    const struct task_order *order = &task->order;
    struct error error;
    if (order->in_place && order->needed == 0)
        return;
    status result = order->is_keeper
                        ? check_free(task, &error)
                        : check_reach(order->keeper.name, order->keeper.host, order->keeper.port, ECONNREFUSED, &error);
    for (const struct task_member *member = order->members; member < order->members + order->members_count; member++)
        if (result == OK && member->can_hold && !order->in_place)
            result = check_reach(member->name, member->host, task->side.port, ECONNREFUSED, &error);
    task->report.lacks_port = result != OK;
    if (result != OK)
        findings_add(findings, FINDING_FAILURE, "port", &error);
}

/* ---- the proof before an upgrade in place ---- */

static void listen_at(struct side_port *port, const struct addrinfo *address) {
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;
    if (fd < 0)
        return;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (address->ai_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (port->count < SIDE_PORT_SOCKETS_MAX && bind(fd, address->ai_addr, address->ai_addrlen) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        port->sockets[port->count++] = fd;
    else
        close(fd);
}

static void listen_as_side(struct side_port *port, const struct task *task) {
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM};
    char *rest = STR_FORMAT("%s", task->config->postgresql.listen_addresses);
    for (const char *host; (host = strsep(&rest, ", ")) != NULL;) {
        struct addrinfo *addresses;
        if (*host == '\0' || getaddrinfo(strcmp(host, "*") != 0 ? host : NULL, STR_FORMAT("%u", task->side.port),
                                         &hints, &addresses) != 0)
            continue;
        for (const struct addrinfo *at = addresses; at != NULL; at = at->ai_next)
            listen_at(port, at);
        freeaddrinfo(addresses);
    }
}

void side_port_answer(struct side_port *port, const struct task *task) {
    if (port->count == 0 && task->order.needed > 0)
        listen_as_side(port, task);
    for (unsigned i = 0; i < port->count; i++)
        for (int fd; (fd = accept4(port->sockets[i], NULL, NULL, SOCK_CLOEXEC)) >= 0;)
            close(fd);
}

status side_port_await(struct task *task, struct error *error) {
    const struct upstream *keeper = &task->order.keeper;
    for (nsec began = time_now(); msec_between(began, time_now()) < ANSWER_MS; task_wait(task, LOOK_MS))
        if (task->order.stage != STAGE_NONE || check_reach(keeper->name, keeper->host, keeper->port, 0, NULL) == OK)
            return OK;
    task->report.lacks_port = check_reach(keeper->name, keeper->host, keeper->port, 0, error) != OK;
    return task->report.lacks_port ? FAILED : OK;
}

/* ---- the checks ---- */

/* A file in the runtime directory records which schemas have passed the slow checks, so that these checks need not run
 * again. If the file is lost, they do. */

struct receipt {
    char text[96]; /* the versions, the method, the member's role, and a digest of the catalogs */
};

/* Has the receipt in its first line, and the time in its second. */
#define RECEIPT_PATH(task) STR_FORMAT("%s/upgrade.checked", (task)->config->runtime_directory)
#define RECENT             msec(600000) /* for an operator to read and confirm the plan */

/* Describes the live server as it is now. Call this before the checks, so that DDL during them counts as a change. */
static status receipt_make(struct receipt *ret_receipt, const struct task *task, struct databases *databases,
                           struct error *error) {
    const struct task_order *order = &task->order;
    uint64_t digest = 0;
    auto_clear PGresult *catalogs = db_ask(databases->list[0].live, CHECK_CATALOGS_SQL, NULL, error);
    if (catalogs == NULL)
        return FAILED;
    sql_owned char *sql = CHECK_DIGEST_SQL(row_text(catalogs, 0, ONLY_COLUMN));
    EACH_DATABASE(database, databases) {
        uint64_t part;
        if (db_ask_number(database->live, sql, NULL, &part, error) != OK)
            return FAILED;
        digest += part;
    }
    STR_SET(ret_receipt->text, "%u %u %d %d %" PRIu64 "\n", order->live_major, order->side_major, order->in_place,
            order->is_keeper, digest);
    return OK;
}

static bool receipt_is_stored(const struct task *task, const struct receipt *receipt) {
    auto_free char *text = file_read(RECEIPT_PATH(task));
    return text != NULL && str_starts_with(text, receipt->text);
}

/* Tells whether the stored receipt is so young that it also stands for the host's programs and libraries. */
static bool receipt_is_recent(const struct task *task) {
    auto_free char *text = file_read(RECEIPT_PATH(task));
    nsec stored_at = text != NULL ? strtoull(str_next_line(text), NULL, 10) : NSEC_NEVER, now = time_now();
    return stored_at <= now && now - stored_at < RECENT;
}

static status receipt_store(const struct task *task, const struct receipt *receipt, struct error *error) {
    return file_write(RECEIPT_PATH(task), 0600, STR_FORMAT("%s%" PRIu64 "\n", receipt->text, time_now()), error);
}

/* The checks that need an empty cluster of the new version: whether pgBackRest knows that version, whether it loads the
 * libraries of the settings, and on the primary `pg_upgrade --check` and a restore of the schema. */

#define TRIES_MAX 20

/* Tries the step at which pg_upgrade can fail although its --check has passed: the dump and restore of the schema. */

/* pg_upgrade needs a stopped server, so this module runs the programs that pg_upgrade would run, in their mode for
 * binary upgrades. An ordinary dump would behave differently: it creates extensions from their scripts, for example.
 *
 * The dumps omit tablespaces and subscriptions, so that the side touches nothing outside of its own directories. */

#define DUMP_TRIES_MAX 3 /* concurrent DDL can make a dump fail */
#define CONNINFO_SIZE  160

#define LOGIN_WORDS(server, role)                                                                                    \
    "--no-password", "--host", (server)->socket_directory, "--port", STR_FORMAT("%u", (server)->port), "--username", \
        role
#define DUMP_WORDS "--binary-upgrade", "--quote-all-identifiers", "--no-sync", "--lock-wait-timeout=10000"

struct schema_restore {
    struct task *task;
    const char *superuser;
    struct pg_server target;
    char dump[PATH_MAX];
    FILE *log; /* gets the output of each restore that fails */
};

/* -b is the mode for binary upgrades, for which there is no setting. */
static status start_target(const struct schema_restore *restore, struct error *error) {
    const struct pg_server *target = &restore->target;
    const char *options = STR_FORMAT("-b -p %u -c fsync=off -c full_page_writes=off", target->port);
    if (tool_do(target,
                TOOL_WORDS("pg_ctl", "start", "--timeout=600", "--pgdata", target->data_directory, "--log",
                           STR_FORMAT("%s.log", target->data_directory), "--options", options),
                error) == OK)
        return OK;
    (void)server_explain_end(target, error);
    return error_hint(error, "Check the settings and libraries for PostgreSQL %u.", target->major);
}

static status restore_roles(const struct schema_restore *restore, struct error *error) {
    const struct pg_server *target = &restore->target;
    if (tool_do(target,
                TOOL_WORDS("pg_dumpall", LOGIN_WORDS(&restore->task->live, restore->superuser), DUMP_WORDS,
                           "--roles-only", "--no-role-passwords", "--file", restore->dump),
                error) != OK)
        return FAILED;
    if (tool_do(target,
                TOOL_WORDS("psql", LOGIN_WORDS(target, restore->superuser), "--dbname=template1", "--no-psqlrc",
                           "--quiet", "--set=ON_ERROR_STOP=on", "--file", restore->dump),
                error) == OK)
        return OK;
    (void)error_prefix(error, "PostgreSQL %u rejects the roles", target->major);
    return error_hint(error, "In psql, \\drds lists the settings of roles. ALTER ROLE ... RESET removes one.");
}

/* No dump has these settings, but the default method carries them. */
static status try_settings_of_all_roles(const struct schema_restore *restore, struct error *error) {
    auto_finish PGconn *live = db_connect(&restore->task->live, "postgres", error);
    auto_finish PGconn *target = live != NULL ? db_connect(&restore->target, "postgres", error) : NULL;
    auto_clear PGresult *names = target != NULL ? db_ask(live, CHECK_SETTINGS_OF_ALL_ROLES_SQL, NULL, error) : NULL;
    status result = names != NULL ? OK : FAILED;
    for (int i = 0; result == OK && i < PQntuples(names); i++) {
        const char *name = row_text(names, i, ONLY_COLUMN);
        uint64_t is_known;
        result =
            db_ask_number(target, "SELECT count(current_setting($1, true))", DB_PARAMETERS(name), &is_known, error);
        if (result == OK && !is_known)
            result = error_set_hint(error, "Remove it with ALTER ROLE ALL RESET.", "PostgreSQL %u lacks the setting %s",
                                    restore->target.major, name);
    }
    return result;
}

static status dump_database(const struct schema_restore *restore, const struct database *database,
                            struct error *error) {
    char conninfo[CONNINFO_SIZE] = ""; /* the programs would take a plain name with "=" for a connection string */
    const char *const *argv =
        TOOL_WORDS("pg_dump", LOGIN_WORDS(&restore->task->live, restore->superuser), DUMP_WORDS, "--schema-only",
                   "--no-subscriptions", "--no-tablespaces", "--format=custom", "--file", restore->dump, "--dbname",
                   db_add_keyword(conninfo, sizeof conninfo, "dbname", database->name));
    for (unsigned tries = 0; tries < DUMP_TRIES_MAX; tries++)
        if (tool_do(&restore->target, argv, error) == OK)
            return OK;
    return error_hint(error,
                      "If a migration or an exclusive lock has disturbed the dump, run this again after its end.");
}

/* pg_restore continues after an error, so that the log names all objects. It names them only with --verbose. */
static status restore_database(const struct schema_restore *restore, const struct database *database,
                               struct error *error) {
    const struct config *config = restore->task->config;
    bool exists = STR_IS_ONE_OF(database->name, "template1", "postgres");
    struct tool tool = {.of = &restore->target,
                        .argv = TOOL_WORDS("pg_restore", LOGIN_WORDS(&restore->target, restore->superuser), "--create",
                                           "--verbose", "--no-tablespaces", "--dbname",
                                           strcmp(database->name, "template1") == 0 ? "postgres" : "template1",
                                           exists ? "--clean" : "--", restore->dump)};
    status result = tool_run(&tool, error);
    if (result != OK && tool.output != NULL) {
        (void)convert_explain_failure(restore->task, tool.output, error);
        (void)error_hint(error, "Adapt that object to PostgreSQL %u. %s/pg_upgrade.log on %s has all errors.",
                         restore->target.major, config->data_directory, config->member);
        fprintf(restore->log, "---- database %s\n", database->name);
        for (const char *line = tool.output; *line != '\0'; line = str_next_line(line))
            if (!str_starts_with(line, "pg_restore: creating "))
                fprintf(restore->log, "%.*s\n", (int)strcspn(line, "\n"), line);
    }
    free(tool.output);
    return result;
}

static status restore_databases(const struct schema_restore *restore, struct error *error) {
    struct task *task = restore->task;
    auto_databases struct databases databases = {0};
    if (databases_list(&databases, &task->live, error) != OK)
        return FAILED;
    status result = OK;
    EACH_DATABASE(database, &databases) {
        struct error failure;
        task_step(task, "trying to convert the schema of %s", database->name);
        if (dump_database(restore, database, &failure) == OK && restore_database(restore, database, &failure) == OK)
            continue;
        if (result != OK)
            task_add_finding(task, error);
        *error = failure;
        result = error_prefix(error, "database %s", database->name);
    }
    return result;
}

/* Restores the roles and all schemas of the running live server into the side, which convert_create has just made, and
 * which is of no use afterwards. `superuser` is the role that initdb has created. If several databases fail, `error`
 * names the last one, and the task's report has the others. */
static status schema_restore_try(struct task *task, const char *superuser, struct error *error) {
    auto_free char *log = NULL;
    struct schema_restore restore = {
        .task = task, .superuser = superuser, .target = task->side, .log = STR_STREAM_REQUIRED(&log)};
    restore.target.port = task->side.port == 1 ? 2 : 1; /* a running copy has the socket with the side's number */
    side_path(task->config, SIDE_DATA "/schema.dump", restore.dump);
    task_step(task, "trying to convert the roles");
    bool has_passed = start_target(&restore, error) == OK && restore_roles(&restore, error) == OK &&
                      (task->order.in_place || try_settings_of_all_roles(&restore, error) == OK) &&
                      restore_databases(&restore, error) == OK;
    fclose(restore.log);
    if (log[0] != '\0' &&
        file_write(STR_FORMAT("%s/pg_upgrade.log", task->config->data_directory), 0600, log, NULL) != OK)
        error->hint[0] = '\0';
    return server_stop(task, &restore.target, false, has_passed ? error : NULL) == OK && has_passed ? OK : FAILED;
}

/* With two-phase commit, some transaction is prepared now and then. */
static bool has_met_prepared(const char *output) {
    return output != NULL && strstr(output, "cluster contains prepared transactions") != NULL;
}

/* ttorch's own rule in pg_hba.conf admits only postgresql.superuser. */
static void explain_failure(const struct task *task, const char *output, const char *first, struct error *error) {
    (void)convert_explain_failure(task, output, error);
    if (strcmp(first, task->live.user) != 0 && strstr(output, "connection to server") != NULL)
        (void)error_hint(error, "pg_upgrade logs in as %s, the first superuser. See \"Prepare\" in UPGRADE.md.", first);
}

/* Runs only the primary's checks, in the side that convert_create has just made. The side is of no use afterwards. */
static status empty_cluster_try_upgrade(struct task *task, struct error *error) {
    char home[PATH_MAX];
    auto_clear PGresult *first = db_ask_server(&task->live, "SELECT pg_get_userbyid(10)", error);
    if (first == NULL)
        return FAILED;
    /* The new server has no TCP port, so any other number can name its socket. */
    struct tool check = {
        .of = &task->side,
        .argv = TOOL_WORDS("pg_upgrade", "--check", "--old-bindir", task->live.programs, "--new-bindir",
                           task->side.programs, "--old-datadir", task->live.data_directory, "--old-options",
                           "-c " CONVERT_NEVER_STARTS "=on", "--new-datadir", task->side.data_directory, "--old-port",
                           STR_FORMAT("%u", task->live.port), "--new-port", task->live.port == 1 ? "2" : "1",
                           "--socketdir", task->side.socket_directory, "--username", row_text(first, 0, ONLY_COLUMN)),
        .directory = side_path(task->config, "", home)};
    task_step(task, "running pg_upgrade --check");
    status result = tool_run(&check, error);
    for (unsigned tries = 1; result != OK && tries < TRIES_MAX && has_met_prepared(check.output); tries++) {
        free(check.output);
        result = tool_run(&check, error);
    }
    if (result != OK && check.output != NULL)
        explain_failure(task, check.output, row_text(first, 0, ONLY_COLUMN), error);
    free(check.output);
    return result == OK ? schema_restore_try(task, row_text(first, 0, ONLY_COLUMN), error) : FAILED;
}

/* It works in the upgrade directory, and removes that. FAILED has the first complaint. */
static status empty_cluster_check(struct task *task, struct error *error) {
    bool is_keeper = task->order.is_keeper;
    if (!is_keeper && !file_exists(STR_FORMAT("%s/pgbackrest.conf", task->config->data_directory)))
        return OK; /* a standby needs the empty cluster only for pgBackRest */
    if (!is_keeper && side_read_mark(task->config) != 0)
        return error_set_hint(error,
                              "ttorch removes it once that member streams from the primary. Then run this again.",
                              "the second data directory of an earlier upgrade still exists");
    bool has_passed = clone_renew_home(task, error) == OK && convert_create(task, error) == OK &&
                      archive_check_program(task, error) == OK && settings_try(task, error) == OK &&
                      (!is_keeper || empty_cluster_try_upgrade(task, error) == OK);
    return clone_remove_home(task, has_passed ? error : NULL) == OK && has_passed ? OK : FAILED;
}

/* Moves the failures into the report. */
static void report_failures(struct task *task, json_t *findings) {
    const json_t *finding;
    size_t i;
    json_array_foreach(findings, i, finding) {
        struct error failure;
        error_set_hint(&failure, json_string_value(json_object_get(finding, "remedy")), "%s",
                       json_string_value(json_object_get(finding, "text")));
        if (finding_is(finding, FINDING_FAILURE))
            task_add_finding(task, &failure);
    }
    json_array_clear(findings);
}

/* `ttorch upgrade` orders the checks alone, shows the plan, and then orders the upgrade, which begins with checks, too.
 */
struct slow_checks {
    struct receipt receipt;
    bool have_passed; /* for the plan, and no schema has changed since */
};

static status recall_slow_checks(struct slow_checks *slow, const struct task *task, struct databases *databases,
                                 struct error *error) {
    if (receipt_make(&slow->receipt, task, databases, error) != OK)
        return FAILED;
    slow->have_passed = !task->order.checks_only && receipt_is_recent(task) && receipt_is_stored(task, &slow->receipt);
    return slow->have_passed ? OK : path_remove(RECEIPT_PATH(task), error);
}

/* A report has room for few findings. Those of the survey come last, because `ttorch` can find them by itself. */
static status check_databases(struct task *task, bool has_programs, struct slow_checks *slow, json_t *findings,
                              struct error *error) {
    auto_databases struct databases databases = {0};
    task_step(task, "checking the databases");
    if (survey_connect(&databases, &task->live, error) != OK) {
        error_prefix(error, "could not ask its PostgreSQL");
        return error_hint(error, "That member must be the primary or stream (see \"ttorch status\"), and have a free "
                                 "connection for each database.");
    }
    struct rebuilt_indexes indexes = {0};
    status result = room_measure_indexes(&indexes, task, &databases, error);
    room_check(task, indexes, findings);
    if (result == OK)
        result = users_check(task, error);
    if (result == OK)
        result = recall_slow_checks(slow, task, &databases, error);
    if (result == OK && has_programs && !slow->have_passed)
        result = installed_check_needs(task, &databases, findings, error);
    if (result == OK && task->order.is_keeper)
        result = survey_databases(task, &databases, slow->have_passed ? REFUSING_RULES_OF_SERVER : REFUSING_RULES,
                                  findings, error);
    report_failures(task, findings);
    return result;
}

status check_run(struct task *task, struct error *error) {
    json_auto_t *findings = json_array();
    struct slow_checks slow = {0};
    task_step(task, "checking the host");
    bool has_programs = installed_check_programs(task, findings);
    if (side_check_movable(task->config, error) != OK)
        findings_add(findings, FINDING_FAILURE, "data_directory", error);
    side_port_check(task, findings);
    report_failures(task, findings);
    if (check_databases(task, has_programs, &slow, findings, error) != OK)
        return FAILED;
    *error = (struct error){""};
    /* pg_upgrade would repeat some of the findings, in words that help less. */
    if (task->report.findings_count > 0)
        return FAILED;
    if (slow.have_passed)
        return OK;
    return empty_cluster_check(task, error) == OK ? receipt_store(task, &slow.receipt, error) : FAILED;
}

status check_later_ddl(struct task *task, struct error *error) {
    struct databases databases;
    struct receipt receipt;
    if (survey_connect(&databases, &task->live, error) != OK)
        return FAILED;
    status result = receipt_make(&receipt, task, &databases, error);
    bool has_changed = result == OK && !receipt_is_stored(task, &receipt);
    if (has_changed)
        result = survey_repeat_with_schemas(task, &databases, error);
    databases_close(&databases);
    if (result != OK || !has_changed)
        return result;
    /* The receipt is missing as long as the side is not empty, so the next task repairs an interrupted check. */
    if (path_remove(RECEIPT_PATH(task), error) != OK || convert_create(task, error) != OK ||
        empty_cluster_try_upgrade(task, error) != OK)
        return FAILED;
    return convert_create(task, error) == OK ? receipt_store(task, &receipt, error) : FAILED;
}

status check_access_rules(const struct task *task, struct error *error) {
    return task->side.major > task->live.major ? OK
                                               : hba_versions_check(task->live.data_directory, task->side.major, error);
}

status check_again(const struct task *task, struct error *error) {
    if (side_check_movable(task->config, error) != OK || check_access_rules(task, error) != OK ||
        installed_check_releases(task, error) != OK)
        return FAILED;
    return archive_check_program(task, error);
}
