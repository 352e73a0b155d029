#include "tests/unit/pgctl_script.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "tests/unit/descriptors.h"
#include "tests/unit/port.h"

struct pgctl *pgctl;
char top[32], data[40];

/* ---- programs ---- */

static struct program {
    struct child **place; /* NULL: it does not run */
    char words[8192];
    struct child_config config;
} running[8];
unsigned programs;

status __wrap_child_spawn(struct child **place, uv_loop_t *on_loop, const struct child_config *config,
                          struct error *error);
status __wrap_child_spawn(struct child **place, uv_loop_t *on_loop, const struct child_config *config,
                          struct error *error) {
    struct program *program = running;
    (void)on_loop, (void)error;
    while (program->place != NULL)
        program++;
    assert_true(program < running + sizeof running / sizeof *running);
    *program = (struct program){.place = place, .config = *config};
    for (const char *const *word = config->argv; *word != NULL; word++)
        if (strlen(program->words) + strlen(*word) + 2 < sizeof program->words)
            strcat(strcat(program->words, " "), *word);
    *place = (struct child *)program;
    programs++;
    return OK;
}

void __wrap_child_cancel(struct child **place);
void __wrap_child_cancel(struct child **place) {
    if (*place != NULL)
        ((struct program *)*place)->place = NULL;
    *place = NULL;
}

static struct program *program_with(const char *word) {
    for (struct program *p = running; p < running + sizeof running / sizeof *running; p++)
        if (p->place != NULL && strstr(p->words, word) != NULL)
            return p;
    return NULL;
}

bool is_run(const char *word) { return program_with(word) != NULL; }

void end_program(const char *word, int exit_status, const char *output) {
    until(is_run(word));
    struct program *program = program_with(word);
    const struct child_result result = {.exit_status = exit_status, .output = output};
    struct child_config config = program->config;
    *program->place = NULL;
    program->place = NULL;
    config.ended(config.user, &result);
}

/* Scripted sessions have no connection, so every session that a test passes to reserve_keep counts as alive. */
bool __wrap_session_is_alive(struct session *session);
bool __wrap_session_is_alive(struct session *session) { return session != NULL; }

/* ---- the guard, signals and names ---- */

unsigned reloads, kills;
bool guard_fails, guard_is_late;

status __wrap_guard_signal(struct guard *guard, int signal, struct error *error);
status __wrap_guard_signal(struct guard *guard, int signal, struct error *error) {
    (void)guard;
    if (guard_fails)
        return error_set(error, "no ttorch-guard answers");
    reloads += signal == SIGHUP;
    return OK;
}

bool __wrap_guard_has_signalled(const struct guard *guard);
bool __wrap_guard_has_signalled(const struct guard *guard) {
    (void)guard;
    return !guard_is_late;
}

status __wrap_guard_kill(struct guard *guard, struct error *error);
status __wrap_guard_kill(struct guard *guard, struct error *error) {
    (void)guard;
    if (guard_fails)
        return error_set(error, "no ttorch-guard answers");
    kills++;
    return OK;
}

status __wrap_guard_start(struct guard *guard, const char *const argv[], struct error *error);
status __wrap_guard_start(struct guard *guard, const char *const argv[], struct error *error) {
    (void)guard, (void)argv, (void)error;
    return OK;
}

static pid_t ended[16];
int __wrap_kill(pid_t pid, int signal);
int __wrap_kill(pid_t pid, int signal) {
    for (unsigned i = 0; signal == SIGTERM && i < 16; i++)
        if (ended[i] == 0 || ended[i] == pid) {
            ended[i] = pid;
            break;
        }
    return 0;
}

bool was_ended(pid_t pid) {
    for (unsigned i = 0; i < 16; i++)
        if (ended[i] == pid)
            return true;
    return false;
}

static struct sockaddr_storage named;
void name_leads_to(const char *address) {
    memset(&named, 0, sizeof named);
    uv_ip4_addr(address, 0, (struct sockaddr_in *)&named);
}

enum resolved __wrap_resolve(struct resolver *resolver, const char *host, uint16_t port,
                             struct sockaddr_storage *ret_address);
enum resolved __wrap_resolve(struct resolver *resolver, const char *host, uint16_t port,
                             struct sockaddr_storage *ret_address) {
    (void)host, (void)port;
    resolver->addresses[0] = *ret_address = named;
    resolver->count = 1;
    return RESOLVED;
}

/* ---- files ---- */

void write_file(const char *path, const char *text) {
    char whole[PATH_MAX];
    struct error error;
    snprintf(whole, sizeof whole, "%s/%s", data, path);
    if (file_write(whole, 0600, text, &error) == FAILED)
        fail_msg("%s", error.text);
}

bool has_file(const char *path) {
    char whole[PATH_MAX];
    snprintf(whole, sizeof whole, "%s/%s", data, path);
    return file_exists(whole);
}

void write_control(uint32_t state) {
    char path[PATH_MAX];
    const struct {
        uint64_t system_identifier;
        uint32_t version, catalog_version, state;
        int64_t time;
        uint64_t checkpoint, redo;
        uint32_t timeline;
    } control = {.system_identifier = 7, .version = pgctl->version->control_version, .state = state, .timeline = 1};
    snprintf(path, sizeof path, "%s/global/pg_control", data);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(&control, sizeof control, 1, file), 1);
    fclose(file);
}

static void make_directories(void) {
    static const char *const names[] = {"",          "/global",      "/pg_wal", "/pg_wal/archive_status",
                                        "/base",     "/pg_replslot", "/../bin", "/../postgresql",
                                        "/pg_tblspc"};
    char path[PATH_MAX];
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        snprintf(path, sizeof path, "%s%s", data, names[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
}

/* ---- pgctl ---- */

struct operation_result results[16];
unsigned results_count;

static void took_facts(void *user, const struct facts *facts) { (void)user, (void)facts; }
static void took_result(void *user, const struct operation_result *result) {
    (void)user;
    assert_true(results_count < sizeof results / sizeof *results);
    results[results_count++] = *result;
}
static void took_progress(void *user, uint64_t serial, const char *text) { (void)user, (void)serial, (void)text; }
static void took_notice(void *user, const char *text) { (void)user, (void)text; }

static struct config *make_config(void) {
    struct config *config = calloc(1, sizeof *config);
    assert_non_null(config);
    snprintf(config->member, sizeof config->member, "a");
    snprintf(config->data_directory, sizeof config->data_directory, "%s", top);
    snprintf(config->postgresql.data_directory, sizeof config->postgresql.data_directory, "%s", data);
    snprintf(config->postgresql.bin_directory, sizeof config->postgresql.bin_directory, "%s/bin", top);
    snprintf(config->postgresql.socket_directory, sizeof config->postgresql.socket_directory, "%s", top);
    snprintf(config->postgresql.listen_addresses, sizeof config->postgresql.listen_addresses, "127.0.0.1");
    snprintf(config->postgresql.superuser, sizeof config->postgresql.superuser, "postgres");
    snprintf(config->replication.user, sizeof config->replication.user, "ttorch");
    snprintf(config->replication.password_file, sizeof config->replication.password_file, "%s/password", top);
    config->postgresql.port = free_port();
    config->postgresql.diverged_keep_bytes = 64 << 20;
    config->publish.health.logins_warning = config->publish.health.logins_critical = 1000;
    config->publish.health.errors_warning = config->publish.health.errors_critical = 101;
    return config;
}

static void name_paths(void) {
    snprintf(pgctl->pledge_path, PATH_MAX, "%s/postgresql/pledge", top);
    snprintf(pgctl->pgconf_path, PATH_MAX, "%s/postgresql/ttorch.conf", top);
    snprintf(pgctl->pgpass_path, PATH_MAX, "%s/postgresql/pgpass", top);
    snprintf(pgctl->log_path, PATH_MAX, "%s/postgresql/postgresql.log", top);
    snprintf(pgctl->diverged_directory, PATH_MAX, "%s/postgresql/diverged", top);
}

static void fill_data_directory(void) {
    const struct label label = {.data_id = 1};
    struct error error;
    make_directories();
    write_control(0);
    write_file("PG_VERSION", "15\n");
    write_file("postgresql.conf", "");
    write_file("pg_hba.conf", "local all all trust\n");
    write_file("../password", "secret\n");
    assert_int_equal(label_write(data, "a", &label, &error), OK);
}

int script_begin(void **state) {
    (void)state;
    snprintf(top, sizeof top, "/tmp/ttorch-script.XXXXXX");
    assert_non_null(mkdtemp(top));
    snprintf(data, sizeof data, "%s/data", top);
    scripted_loop_begin();
    reloads = kills = programs = results_count = 0;
    guard_fails = guard_is_late = false;
    pgctl = calloc(1, sizeof *pgctl);
    pgctl->loop = &loop;
    pgctl->config = make_config();
    pgctl->callbacks = (struct pgctl_callbacks){took_facts, took_result, took_progress, took_notice};
    pgctl->server_version = 150000;
    pgctl->version = version_find(15);
    pgctl->guard_state = (struct guard_state){
        .connected = true, .server = GUARD_RUNNING, .guard_pid = 1, .postmaster_pid = getpid(), .deadline = NSEC_NEVER};
    name_paths();
    fill_data_directory();
    pgctl_lend(pgctl);
    uv_timer_init(&loop, &pgctl->boot_tick);
    pgctl->boot_tick.data = pgctl;
    op_open(pgctl);
    uv_timer_init(&loop, &pgctl->space.tick); /* no test here depends on the disks of this machine */
    uv_timer_init(&loop, &pgctl->drain.tick);
    uv_timer_init(&loop, &pgctl->promotion_time.tick);
    uv_timer_init(&loop, &pgctl->certificate.tick);
    uv_timer_init(&loop, &pgctl->checkup.tick);
    recount_open(pgctl);
    probe_open(pgctl);
    pause_open(pgctl);
    slots_open(pgctl);
    overrides_open(pgctl);
    reserve_open(pgctl);
    rehearse_open(&pgctl->rehearsal);
    pgctl_look_at_data(pgctl);
    assert_int_equal(pgctl->data.state, DATA_COMPLETE);
    pgctl->pgconf.primary = true;
    return 0;
}

static void took_close(void *user) { *(bool *)user = true; }

int script_end(void **state) {
    char command[100];
    bool closed = false;
    (void)state;
    pgctl_close(pgctl, true, took_close, &closed);
    until(closed);
    scripted_loop_end();
    assert_nothing_is_open_in(top);
    snprintf(command, sizeof command, "rm -rf %s", top);
    return system(command);
}

void server_changes(enum guard_server server) {
    struct guard_state before = pgctl->guard_state;
    pgctl->guard_state.server = server;
    pgctl->guard_state.exits += server == GUARD_DOWN;
    probe_guard_changed(pgctl, &before);
    op_guard_changed(pgctl);
}

void operate(struct operation operation) {
    static uint64_t serial;
    operation.serial = ++serial;
    pgctl_operate(pgctl, &operation);
}
