#include "tests/unit/pgctl_world.h"

#include <ftw.h>
#include <glob.h>
#include <grp.h>
#include <libpq-fe.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "net/certificate.h"
#include "pgctl/host/version.h"
#include "tests/unit/port.h"

char top[32] = "/tmp/ttorch-pgctl.XXXXXX";
static char guard_program[64];
char bin_directory[PATH_MAX];
unsigned postgres_major;
uv_loop_t loop;
struct host a, b;
static bool unfinished; /* a part of the life failed: what follows could tell nothing */

/* ---- a life ---- */

void run_part(void **state) {
    const struct part *part = *state;
    assert_false(unfinished);
    unfinished = true;
    part->run();
    unfinished = false;
}

/* ---- hosts ---- */

static void took_facts(void *user, const struct facts *facts) {
    struct host *host = user;
    struct operation end = {.kind = OP_KILL, .serial = 2001};
    host->facts = *facts;
    host->told = true;
    host->wrote_its_last |= facts->closed;
    if (facts->server == SERVER_PRIMARY && host->first_primary_timeline == 0)
        host->first_primary_timeline = facts->position.timeline;
    if (host->kill_when_down && facts->server == SERVER_DOWN) {
        host->kill_when_down = false;
        pgctl_thread_operate(host->pgctl, &end);
    }
}

static void took_result(void *user, const struct operation_result *result) {
    struct host *host = user;
    host->results[host->results_count++] = *result;
    host->told = false;
}

static void took_progress(void *user, uint64_t serial, const char *text) {
    struct host *host = user;
    (void)serial;
    snprintf(host->progress, sizeof host->progress, "%s", text);
}

static void took_notice(void *user, const char *text) {
    struct host *host = user;
    size_t length = strlen(host->notices);
    snprintf(host->notices + length, sizeof host->notices - length, "%s\n", text);
}

static void failed_to_open(void *user, const char *why) {
    struct host *host = user;
    snprintf(host->not_opened, sizeof host->not_opened, "%s", why);
}

static void took_close(void *user) { ((struct host *)user)->closed = true; }

static void timed_out(uv_timer_t *timer) { *(bool *)timer->data = true; }

/* Runs the loop until `holds`, or fails with `what`. */
void until(bool (*holds)(const struct host *host), const struct host *host, const char *what) {
    bool late = false;
    uv_timer_t *timer = malloc(sizeof *timer);
    uv_timer_init(&loop, timer);
    timer->data = &late;
    uv_timer_start(timer, timed_out, PATIENCE_MS, 0);
    while (!holds(host) && !late)
        uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)timer, (uv_close_cb)free);
    if (late)
        fail_msg("%s: %s (notices: %s)", host->name, what, host->notices);
}

void run_loop(unsigned milliseconds) {
    bool over = false;
    uv_timer_t *timer = malloc(sizeof *timer);
    uv_timer_init(&loop, timer);
    timer->data = &over;
    uv_timer_start(timer, timed_out, milliseconds, 0);
    while (!over)
        uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)timer, (uv_close_cb)free);
}

/* pg_resetwal forgets `wal_level`: PostgreSQL has to run once as no standby to note it anew. */
void grow_old(const struct host *host) {
    char command[PATH_MAX + 512];
    snprintf(
        command, sizeof command,
        "cd %s && PATH=%s:$PATH && pg_resetwal -l 00000001000001A7000000C3 . >/dev/null && mv standby.signal .. && "
        "postgres --single -D . -c wal_level=replica postgres </dev/null >/dev/null 2>&1 && mv ../standby.signal .",
        host->data, bin_directory);
    assert_int_equal(system(command), 0);
}

void add_parameter(struct config_parameters *parameters, const char *name, const char *value) {
    struct config_parameter *parameter = &parameters->list[parameters->count++];
    snprintf(parameter->name, sizeof parameter->name, "%s", name);
    snprintf(parameter->value, sizeof parameter->value, "%s", value);
}

bool allows_two_phases;

/* Valid until the next call. */
struct config *config_of(const struct host *host) {
    static struct config config;
    memset(&config, 0, sizeof config);
#define SET(field, ...) snprintf(config.field, sizeof config.field, __VA_ARGS__)
    SET(member, "%s", host->name);
    SET(data_directory, "%s", host->socket);
    SET(postgresql.bin_directory, "%.*s", PATH_MAX_LENGTH, bin_directory);
    SET(postgresql.data_directory, "%s", host->data);
    SET(postgresql.socket_directory, "%s", host->socket);
    SET(postgresql.listen_addresses, "127.0.0.1");
    SET(postgresql.superuser, "admin");
    SET(replication.user, "ttorch");
    SET(members[0].postgres_host, "127.0.0.1");
    SET(replication.password_file, "%s/password", top);
#undef SET
    config.postgresql.port = host->port;
    config.postgresql.slot_keep_bytes = 256 << 20;
    config.postgresql.diverged_keep_bytes = 64 << 20;
    add_parameter(&config.postgresql.all, "shared_buffers", "16MB");
    add_parameter(&config.postgresql.all, "work_mem", "5MB");
    add_parameter(&config.postgresql.all, "restart_after_crash", "on");
    add_parameter(&config.postgresql.all, "max_connections", "30");
    if (allows_two_phases)
        add_parameter(&config.postgresql.all, "max_prepared_transactions", "2");
    add_parameter(&config.postgresql.primary, "maintenance_work_mem", "17MB");
    add_parameter(&config.postgresql.standby, "maintenance_work_mem", "18MB");
    config.replication.tls = true;
    config.lease_ms = 2000;
    config.probe_interval_ms = 200;
    config.publish.health.logins_warning = config.publish.health.logins_critical = 1000; /* tests are refused often, */
    config.publish.health.errors_warning = config.publish.health.errors_critical = 101;  /* and make mistakes */
    return &config;
}

static bool is_closed(const struct host *host) { return host->closed; }

void host_close(struct host *host, bool keep) {
    pgctl_thread_close(host->pgctl, keep, took_close, host);
    until(is_closed, host, "does not close");
    host->pgctl = NULL;
}

static bool has_opened(const struct host *host) { return host->facts.guard || host->not_opened[0] != '\0'; }

const char *host_try_open(struct host *host) {
    static const struct pgctl_callbacks callbacks = {took_facts, took_result, took_progress, took_notice};
    struct error error;
    memset(&host->facts, 0, sizeof host->facts);
    host->closed = false;
    host->not_opened[0] = '\0';
    if (pgctl_thread_open(&host->pgctl, &loop, config_of(host), guard_program, &callbacks, failed_to_open, host,
                          &error) == FAILED)
        fail_msg("open: %s", error.text);
    until(has_opened, host, "no guard");
    if (host->not_opened[0] == '\0')
        return NULL;
    host_close(host, true);
    return host->not_opened;
}

void host_open(struct host *host) {
    const char *why = host_try_open(host);
    if (why != NULL)
        fail_msg("%s: %s", host->name, why);
}

void keep_slot_of(struct host *host, const struct host *peer, uint64_t slot_lsn) {
    struct slots slots = {.count = 1, .list[0].lsn = slot_lsn};
    snprintf(slots.list[0].member, sizeof slots.list[0].member, "%s", peer->name);
    snprintf(slots.list[0].host, sizeof slots.list[0].host, "127.0.0.1");
    pgctl_thread_keep_slots(host->pgctl, &slots);
}

bool has_result(const struct host *host) { return host->results_count > 0; }
static bool is_told(const struct host *host) { return host->told; }

/* Runs an operation to its end and until facts tell what it did; prints how long it took. */
static struct operation_result run_one(struct host *host, struct operation operation) {
    nsec begun = time_now();
    operation.serial = ++host->serial;
    host->results_count = 0;
    pgctl_thread_operate(host->pgctl, &operation);
    assert_int_equal(host->results_count, 0); /* never from inside the call */
    until(has_result, host, operation_kind_name(operation.kind));
    print_message("# %s: %s %.1f ms%s%s\n", host->name, operation_kind_name(operation.kind),
                  (double)(time_now() - begun) / 1e6, host->results[0].error.text[0] != '\0' ? ": " : "",
                  host->results[0].error.text);
    until(is_told, host, "tells nothing after it");
    assert_int_equal(host->results[0].serial, operation.serial);
    assert_int_equal(host->results[0].kind, operation.kind);
    return host->results[0];
}

/* A clone gets its grant at once here. */
struct operation_result run(struct host *host, struct operation operation) {
    struct operation_result result = run_one(host, operation);
    if (operation.kind != OP_CLONE || result.outcome != OUTCOME_DONE)
        return result;
    operation.kind = OP_REPLACE;
    return run_one(host, operation);
}

struct operation_result must(struct host *host, struct operation operation) {
    struct operation_result result = run(host, operation);
    if (result.outcome != OUTCOME_DONE)
        fail_msg("%s: %s (outcome %d)", host->name, result.error.text, result.outcome);
    return result;
}

void must_refuse(struct host *host, struct operation operation, const char *why) {
    struct operation_result result = run(host, operation);
    assert_int_equal(result.outcome, OUTCOME_REFUSED);
    if (strstr(result.error.text, why) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", result.error.text, why);
}

struct operation simple(enum operation_kind kind) {
    return (struct operation){.kind = kind};
}

struct operation from(enum operation_kind kind, const struct host *upstream, uint32_t data_id) {
    struct operation operation = {.kind = kind, .data_id = data_id};
    snprintf(operation.upstream.name, sizeof operation.upstream.name, "%s", upstream->name);
    snprintf(operation.upstream.host, sizeof operation.upstream.host, "127.0.0.1");
    operation.upstream.port = upstream->port;
    operation.upstream.tls = true;
    return operation;
}

struct operation follow(const struct host *upstream, const char *name, uint32_t epoch) {
    struct operation operation = from(OP_FOLLOW, upstream, 0);
    operation.epoch = epoch;
    snprintf(operation.application_name, sizeof operation.application_name, "%s", name);
    return operation;
}

struct operation rule(enum operation_kind kind, unsigned needed, const char *name) {
    struct operation operation = {.kind = kind};
    operation.rule.needed = needed;
    operation.rule.names_count = name != NULL;
    if (name != NULL)
        snprintf(operation.rule.names[0], sizeof operation.rule.names[0], "%s", name);
    return operation;
}

struct operation promote(Position base, uint32_t timeline, uint32_t epoch, unsigned needed, const char *name) {
    struct operation operation = rule(OP_PROMOTE, needed, name);
    operation.base = base;
    operation.timeline = timeline;
    operation.epoch = epoch;
    return operation;
}

struct operation detach(uint32_t epoch) {
    return (struct operation){.kind = OP_DETACH, .epoch = epoch};
}

/* One question, asked as a client would; the test may block. */
char *sql_in(const char *database, const struct host *host, const char *question) {
    static char answer[1024];
    char conninfo[256];
    snprintf(conninfo, sizeof conninfo, "host=%s port=%u user=admin dbname=%s", host->socket, host->port, database);
    PGconn *connection = PQconnectdb(conninfo);
    PGresult *result = PQexec(connection, question);
    if (PQresultStatus(result) != PGRES_TUPLES_OK && PQresultStatus(result) != PGRES_COMMAND_OK)
        fail_msg("%s: %s%s", question, PQerrorMessage(connection), PQresultErrorMessage(result));
    snprintf(answer, sizeof answer, "%s", PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "");
    PQclear(result);
    PQfinish(connection);
    return answer;
}

char *sql(const struct host *host, const char *question) { return sql_in("postgres", host, question); }

/* The beginning of what somebody is told who comes over the network. */
char *refusal(const struct host *host, const char *who) {
    static char text[512];
    char conninfo[256];
    snprintf(conninfo, sizeof conninfo, "host=127.0.0.1 port=%u sslcert=/dev/null/none sslrootcert=/dev/null/none %s",
             host->port, who);
    PGconn *connection = PQconnectdb(conninfo);
    snprintf(text, sizeof text, "%s", PQerrorMessage(connection));
    PQfinish(connection);
    return text;
}

bool is_standby(const struct host *host) {
    return host->facts.server == SERVER_STANDBY && host->facts.position.timeline != 0;
}
bool is_streaming(const struct host *host) { return is_standby(host) && host->facts.streaming; }
bool is_durable(const struct host *host) {
    return host->facts.server == SERVER_PRIMARY && host->facts.durable_seen && host->facts.durable_pending == 0;
}
bool is_down(const struct host *host) { return host->facts.server == SERVER_DOWN; }
bool is_primary(const struct host *host) { return host->facts.server == SERVER_PRIMARY; }
bool sends(const struct host *host) {
    return host->facts.senders_count == 1 && strcmp(host->facts.senders[0].state, "streaming") == 0;
}

bool has_login(const struct host *host) {
    return strcmp(sql(host, "SELECT count(*) FROM pg_authid WHERE rolname = 'ttorch' AND rolreplication "
                            "AND rolpassword LIKE 'SCRAM-SHA-256$%'"),
                  "1") == 0;
}

static void check_notices(const struct host *host, const char *topic, const char *const *texts) {
    char line[1024];
    for (const char *at = host->notices; *at != '\0'; at += strcspn(at, "\n") + 1) {
        snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
        bool expected = strstr(line, ": it answers late") != NULL; /* as on a busy machine: a problem, and solved */
        for (const char *const *text = texts; *text != NULL; text++)
            expected |= strstr(line, *text) != NULL;
        if (!expected && strstr(line, topic) != NULL)
            fail_msg("%s: %s", host->name, line);
    }
}

void must_be_quiet(const struct host *host) { check_notices(host, "", (const char *const[]){"max_connections", NULL}); }

void must_revert_only(const struct host *host, const char *const *texts) { check_notices(host, ": reverted ", texts); }

/* ---- around it ---- */

static void host_name(struct host *host, const char *name) {
    snprintf(host->name, sizeof host->name, "%s", name);
    snprintf(host->data, sizeof host->data, "%s/%s/data", top, name);
    snprintf(host->state, sizeof host->state, "%s/%s/postgresql", top, name);
    snprintf(host->socket, sizeof host->socket, "%s/%s", top, name);
    mkdir(host->socket, 0700);
    host->port = free_port();
}

static bool become_postgres(void) {
    const struct passwd *user = getpwnam("postgres");
    if (geteuid() != 0)
        return true;
    if (user == NULL || chown(top, user->pw_uid, user->pw_gid) != 0)
        return false;
    return setgroups(0, NULL) == 0 && setgid(user->pw_gid) == 0 && setuid(user->pw_uid) == 0;
}

/* $TTORCH_POSTGRES, else the newest one that is installed. */
static void find_postgres(void) {
    glob_t found = {0};
    struct error error;
    if (getenv("TTORCH_POSTGRES") != NULL) {
        snprintf(bin_directory, sizeof bin_directory, "%s", getenv("TTORCH_POSTGRES"));
        if (version_of_programs(&postgres_major, bin_directory, &error) == FAILED)
            fprintf(stderr, "%s\n", error.text);
        postgres_major /= 10000;
        return;
    }
    (void)glob("/usr/lib/postgresql/*/bin/postgres", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        unsigned version = (unsigned)atoi(found.gl_pathv[i] + strlen("/usr/lib/postgresql/"));
        postgres_major = version_find(version) != NULL && version > postgres_major ? version : postgres_major;
    }
    globfree(&found);
    snprintf(bin_directory, sizeof bin_directory, "/usr/lib/postgresql/%u/bin", postgres_major);
}

static void copy_guard(void) {
    char command[512];
    snprintf(guard_program, sizeof guard_program, "%s/ttorch-guard", top);
    snprintf(command, sizeof command, "cp '%s' '%s' && chmod 755 '%s'", TTORCH_GUARD, guard_program, guard_program);
    if (system(command) != 0)
        abort();
}

static int remove_one(const char *path, const struct stat *at, int kind, struct FTW *where) {
    (void)at, (void)kind, (void)where;
    return remove(path);
}

bool world_make(void) {
    if (mkdtemp(top) == NULL)
        return false;
    copy_guard();
    find_postgres();
    return become_postgres();
}

int world_begin(void **state) {
    char path[64], pem[CERTIFICATE_PEM_MAX];
    struct error error;
    (void)state;
    signal(SIGPIPE, SIG_IGN);
    snprintf(path, sizeof path, "%s/password", top);
    if (uv_loop_init(&loop) != 0 || file_write(path, 0600, PASSWORD "\n", &error) == FAILED ||
        certificate_make(pem, "test", &error) == FAILED)
        return -1;
    host_name(&a, "a");
    host_name(&b, "b");
    for (const struct host *host = &a; host != NULL; host = host == &a ? &b : NULL) {
        config_certificate_path(config_of(host), path, sizeof path);
        if (file_write(path, 0600, pem, &error) == FAILED)
            return -1;
    }
    return 0;
}

static void show_log(const struct host *host) {
    char command[256];
    snprintf(command, sizeof command, "tail -n 25 '%s/postgresql.log' | sed 's/^/# %s: /'", host->state, host->name);
    if (system(command) != 0)
        print_message("# no log\n");
}

int world_end(void **state) {
    (void)state;
    if (unfinished) {
        show_log(&a);
        show_log(&b);
    }
    if (a.pgctl != NULL) /* a test failed */
        host_close(&a, false);
    if (b.pgctl != NULL)
        host_close(&b, false);
    uv_run(&loop, UV_RUN_DEFAULT);
    if (uv_loop_close(&loop) != 0)
        return -1;
    nftw(top, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    return 0;
}

void flip(const char *path, long at) {
    FILE *file = fopen(path, "r+e");
    assert_non_null(file);
    fseek(file, at, SEEK_SET);
    int byte = fgetc(file);
    fseek(file, at, SEEK_SET);
    fputc(byte ^ 1, file);
    fclose(file);
}
