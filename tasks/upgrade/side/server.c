#include "tasks/upgrade/side/server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/amount.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/platform/subtree.h"
#include "base/proc.h"
#include "base/sparse.h"
#include "base/str.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/room.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/settings/handed_down.h"
#include "pgctl/settings/main_conf.h"
#include "pgctl/settings/pgconf.h"
#include "pgctl/settings/text.h"
#include "pgctl/space/space.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/files/pid_file.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"
#include "postgres/server/private_server.h"
#include "tasks/upgrade/db.h"
#include "tasks/upgrade/side/settings.sql.h"
#include "tasks/upgrade/side/tool.h"

#define BESIDE(server, suffix) STR_FORMAT("%s." suffix, (server)->data_directory)
#define INSIDE(server, name)   STR_FORMAT("%s/" name, (server)->data_directory)

/* ---- the settings ---- */

#define LOCK_LIMIT      "max_locks_per_transaction"
#define DOUBLED_LOCKS   128
#define MAX_WAL_DEFAULT (UINT64_C(1) << 30)  /* PostgreSQL's */
#define MAX_WAL_PARTS   50                   /* of the disk */
#define MAX_WAL_LEAST   (UINT64_C(64) << 20) /* with less, checkpoints would follow each other without a break */
#define SEGMENTS_LEAST  4                    /* PostgreSQL does not start with less than two */

/* Prints the lines of `text`, which can be NULL, that contain `part`, and frees it. */
static void print_lines(FILE *out, char *text, const char *part) {
    char name[128];
    for (const char *line = text; line != NULL && *line != '\0'; line = str_next_line(line)) {
        size_t length = strcspn(line, "\n");
        bool is_ours =
            conf_read_name(line, name, sizeof name) != NULL && (pgconf_is_forced(name) || strcmp(name, "include") == 0);
        if (!is_ours && memmem(line, length, part, strlen(part)) != NULL)
            fprintf(out, "%.*s\n", (int)length, line);
    }
    free(text);
}

/* PGCONF_MAIN names ttorch's file. */
static char *read_own_file(const char *data_directory) {
    static const char start[] = "\ninclude '";
    char path[PATH_MAX] = "", *text = file_read(STR_FORMAT("%s/" PGCONF_MAIN, data_directory));
    const char *line = text != NULL ? strstr(text, start) : NULL;
    if (line != NULL)
        conf_read_value(strchr(line, '\''), path, sizeof path);
    free(text);
    return file_read(path);
}

/* Has the order in which the live server reads its files. */
static char *collect(const struct task *task) {
    const char *live = task->live.data_directory;
    auto_free struct config *config = sparse_clone(task->config, sizeof *config);
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    STR_SET(config->postgresql.data_directory, "%.*s", PATH_MAX_LENGTH, live);
    print_lines(out, file_read(STR_FORMAT("%s/" PG_CONF, live)), MANAGED_LINE);
    print_lines(out, rejected_collect(config, SOURCE_FILES), "");
    print_lines(out, read_own_file(live), "");
    print_lines(out, rejected_collect(config, SOURCE_ALTERED), "");
    fclose(out);
    return text;
}

/* ttorch cannot edit a file outside of the data directory, so a rejected line there would stop the next start. */
static status find_rejected(const struct pg_server *server, const char *text, struct rejected *ret_rejected,
                            struct error *error) {
    if (tool_check(server, error) != OK || rejected_find(ret_rejected, text, server->programs, error) != OK)
        return FAILED;
    for (const struct rejected_parameter *each = ret_rejected->list; each < ret_rejected->list + ret_rejected->count;
         each++)
        if (each->outside[0] != '\0')
            return error_set_hint(error, "Remove that line.", "PostgreSQL %u rejects %s in %s", server->major,
                                  each->name, each->outside);
    return OK;
}

unsigned settings_find_users_lock_limit(const struct task *task) {
    auto_free char *users =
        rejected_collect(task->config, SOURCE_FILES | SOURCE_DOCUMENT | SOURCE_HOST | SOURCE_ALTERED);
    return settings_number(users, LOCK_LIMIT, 0);
}

/* ttorch repeats the limit from pg_control in its own settings. The former default would hold half as many locks in the
 * new version, so the copy gets the new default. A value that the user has set stays. */
static void raise_default_locks(FILE *out, const struct task *task, const struct pg_server *server, const char *live) {
    if (pg_has(server->major, PG_DOUBLED_LOCKS) && settings_number(live, LOCK_LIMIT, 0) < DOUBLED_LOCKS &&
        settings_find_users_lock_limit(task) == 0)
        fprintf(out, LOCK_LIMIT " = %d\n", DOUBLED_LOCKS);
}

/* Returns all lines of the live settings files that `server` knows, in one text without includes. It lacks the lines
 * that only ttorch sets. Free it; NULL after an error. */
static char *settings_flatten(const struct task *task, const struct pg_server *server, struct error *error) {
    struct rejected rejected;
    auto_free char *all = collect(task);
    if (find_rejected(server, all, &rejected, error) != OK)
        return NULL;
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    rejected_print(out, all, &rejected);
    raise_default_locks(out, task, server, all);
    fclose(out);
    return text;
}

/* Returns the text from the last value of this parameter on, without its first quote; NULL if it has none. */
static const char *find_value(const char *text, const char *name) {
    const char *last = NULL;
    char found[128];
    for (const char *line = text; *line != '\0'; line = str_next_line(line)) {
        const char *value = conf_read_name(line, found, sizeof found);
        if (value != NULL && strcasecmp(found, name) == 0)
            last = value + (*value == '\'');
    }
    return last;
}

unsigned settings_number(const char *text, const char *name, unsigned otherwise) {
    const char *value = find_value(text, name);
    return value != NULL ? (unsigned)strtoul(value, NULL, 0) : otherwise;
}

/* A number without a unit counts megabytes. */
static uint64_t find_live_max_wal_bytes(const struct task *task) {
    auto_free char *all = collect(task);
    char *unit = NULL;
    const char *value = find_value(all, "max_wal_size");
    double bytes = value != NULL ? strtod(value, &unit) : 0;
    uint64_t factor = UINT64_C(1) << 20;
    for (const struct unit *known = size_units; unit != NULL && known->name != NULL; known++)
        factor = str_starts_with(unit + strspn(unit, " "), known->name) ? known->factor : factor;
    bytes *= (double)factor;
    return bytes > 0 && bytes < (double)INT64_MAX ? (uint64_t)bytes : MAX_WAL_DEFAULT;
}

uint64_t settings_choose_max_wal_bytes(const struct task *task) {
    const char *data = task->live.data_directory;
    uint64_t live = find_live_max_wal_bytes(task), share = room_of(STR_FORMAT("%s/pg_wal", data)).size / MAX_WAL_PARTS;
    uint64_t least = SEGMENTS_LEAST * wal_segment_size(data);
    least = least > MAX_WAL_LEAST ? least : MAX_WAL_LEAST;
    share = share > least ? share >> 20 << 20 : least;
    return share < live ? share : live;
}

status settings_carry(const struct task *task, struct error *error) {
    struct rejected rejected;
    auto_free char *all = collect(task);
    status result = find_rejected(&task->side, all, &rejected, error);
    return result == OK ? handed_down_copy(task->live.data_directory, task->side.data_directory, &rejected, error)
                        : FAILED;
}

/* ---- a trial ---- */

/* PostgreSQL locks the data directory before it loads the libraries, so it gets one with only a control file. That
 * lacks the certificates, so the trial uses no TLS. */
static status fill_trial(const struct task *task, const char *trial, struct error *error) {
    static const char *const names[] = {PG_VERSION_FILE, PG_CONTROL_FILE};
    if (!path_create_directory(trial, 0700) || !path_create_directory(STR_FORMAT("%s/global", trial), 0700))
        return error_set(error, "could not create %s: %s", trial, strerror(errno));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (subtree_copy(STR_FORMAT("%s/%s", task->side.data_directory, names[i]), STR_FORMAT("%s/%s", trial, names[i]),
                         error) != OK)
            return FAILED;
    auto_free char *text = settings_flatten(task, &task->side, error);
    return text != NULL ? file_write(STR_FORMAT("%s/" PG_CONF, trial), 0600, text, error) : FAILED;
}

/* "postgres -C" does not read pg_hba.conf. A live server that is down has passed this check when the upgrade began. */
static status check_radius(const struct task *task, struct error *error) {
    bool is_removed = pg_has(task->live.major, PG_RADIUS) && !pg_has(task->side.major, PG_RADIUS);
    auto_finish PGconn *live = is_removed ? db_connect(&task->live, "postgres", NULL) : NULL;
    if (live == NULL)
        return OK;
    auto_clear PGresult *rules = db_ask(live, SETTINGS_RADIUS_RULES_SQL, NULL, error);
    status result = rules != NULL ? OK : FAILED;
    if (rules != NULL && PQntuples(rules) > 0)
        result = error_set_hint(error, "Use another method, such as ldap or pam.",
                                "line %s of %s uses radius, which PostgreSQL %u does not support",
                                row_text(rules, 0, "line_number"), row_text(rules, 0, "file"), task->side.major);
    return result;
}

status settings_try(const struct task *task, struct error *error) {
    char trial[PATH_MAX];
    const char *asked = pg_has(task->side.major, PG_SHARED_MEMORY_SIZE) ? "shared_memory_size" : "port";
    side_path(task->config, "trial", trial);
    if (check_radius(task, error) != OK || subtree_remove(trial, error) != OK || fill_trial(task, trial, error) != OK)
        return FAILED;
    if (tool_do(&task->side, TOOL_WORDS("postgres", "-D", trial, "-C", asked, "-c", "lc_messages=C", "-c", "ssl=off"),
                error) == OK)
        return subtree_remove(trial, error);
    (void)error_prefix(error, "PostgreSQL %u rejects the settings", task->side.major);
    return error_hint(error, "Change that setting, or install the library for PostgreSQL %u.", task->side.major);
}

/* ---- the server ---- */

#define LOOK_US        5000
#define LOG_MAX_BYTES  (1 << 20) /* a start begins a new log after so much */
#define LOG_TAIL_BYTES 8192
#define FIRST_LINE_MAX 1200
#define SPARE_WORKERS  3 /* the launcher, and two that copy tables */

/* ---- settings ---- */

/* Whatever the live settings say. */
static const char *const of_all_roles[] = {"external_pid_file=",
                                           "wal_level=logical",
                                           "wal_log_hints=on",
                                           "restart_after_crash=off",
                                           "shared_buffers=128MB",
                                           "huge_pages=off",
                                           "lc_messages=C",
                                           "log_min_messages=warning",
                                           "log_statement=none",
                                           "log_min_duration_statement=-1",
                                           "log_checkpoints=off",
                                           "log_connections=off",
                                           "log_disconnections=off",
                                           "log_autovacuum_min_duration=-1",
                                           "default_transaction_read_only=off",
                                           "track_activities=on",
                                           "array_nulls=on",
                                           "client_encoding=SQL_ASCII", /* which converts nothing */
                                           "xmloption=content",
                                           "wal_receiver_timeout=60s",
                                           "wal_sender_timeout=5s",
                                           "wal_retrieve_retry_interval=100ms",
                                           "hot_standby_feedback=off",
                                           "max_parallel_workers=0",
                                           NULL};
/* These roles need workers, so they load no library that could register one. */
static const char *const of_primary[] = {
    "shared_preload_libraries=", "hot_standby=off",
    "wal_receiver_timeout=0",         /* 14 and 15 are silent while they skip a large REFRESH */
    "wal_retrieve_retry_interval=1s", /* each failed try fills two logs */
    NULL};
static const char *const of_standby[] = {"shared_preload_libraries=",
                                         "max_logical_replication_workers=0",
                                         "autovacuum=off",
                                         "hot_standby=on",
                                         "max_standby_streaming_delay=0",
                                         NULL};

static bool has_no_workers(enum server_role role) { return role == SERVER_ROLE_ALONE || role == SERVER_ROLE_SENDER; }

static void add_settings(struct paths *settings, const char *const list[]) {
    for (; list != NULL && *list != NULL; list++)
        paths_add(settings, *list);
}

static void raise_setting(struct paths *settings, const char *live, const char *name, unsigned otherwise,
                          unsigned least) {
    if (settings_number(live, name, otherwise) < least)
        paths_add(settings, STR_FORMAT("%s=%u", name, least));
}

/* Each database has a subscription. */
static void add_workers(struct paths *settings, const struct pg_server *server, const char *live) {
    unsigned databases = 0;
    const char *base = INSIDE(server, "base");
    DIRECTORY_FOREACH(entry, base) { databases++; }
    raise_setting(settings, live, "max_logical_replication_workers", 4, databases + SPARE_WORKERS - 1);
    raise_setting(settings, live, "max_sync_workers_per_subscription", 2, 1);
    raise_setting(settings, live, "max_worker_processes", 8, databases + SPARE_WORKERS);
    raise_setting(settings, live, "max_replication_slots", 10, 2 * databases + DATA_MEMBERS_MAX);
}

static status add_minimums(struct paths *settings, const struct pg_server *server, struct error *error) {
    struct tool control = {.of = server, .argv = TOOL_WORDS("pg_controldata", server->data_directory)};
    struct minimums minimums;
    status result = tool_run(&control, error);
    if (result == OK)
        minimums_read(&minimums, control.output);
    for (unsigned i = 0; result == OK && i < MINIMUMS; i++)
        paths_add(settings, STR_FORMAT("%s=%u", minimum_name(i), minimums.values[i]));
    free(control.output);
    return result;
}

static status list_settings(struct paths *settings, const struct task *task, const struct pg_server *server,
                            enum server_role role, const char *live, struct error *error) {
    const struct config *config = task->config;
    uint64_t limit = slot_limit_choose(config, server->data_directory);
    unsigned long long keep_mb = (limit != 0 ? limit : config->postgresql.slot_keep_bytes) >> 20;
    bool listens = role == SERVER_ROLE_PRIMARY;
    add_settings(settings, of_all_roles);
    paths_add(settings, "ident_file=/dev/null");
    paths_add(settings, STR_FORMAT("cluster_name=%s upgrade", config->member));
    if (has_no_workers(role)) /* under pg_upgrade, 17.0 to 17.5 reject any other value */
        paths_add(settings, "max_slot_wal_keep_size=-1");
    else if (config->postgresql.slot_keep_bytes > 0)
        paths_add(settings, STR_FORMAT("max_slot_wal_keep_size=%lluMB", keep_mb));
    /* A recycled segment could replace one that is handed over. The standbys of a former live server have no slots at
     * first. */
    paths_add(settings,
              role == SERVER_ROLE_REPLAYER ? "wal_recycle=off" : STR_FORMAT("wal_keep_size=%uMB", SIDE_KEEPS_WAL_MB));
    paths_add(settings,
              STR_FORMAT("max_wal_size=%lluMB", (unsigned long long)settings_choose_max_wal_bytes(task) >> 20));
    if (pg_has(server->major,
               PG_STATS_TEMP_DIRECTORY)) /* Debian names a directory outside, which the live server uses */
        paths_add(settings, "stats_temp_directory=pg_stat_tmp");
    if (pg_has(server->major, PG_SLOT_SYNC))
        add_settings(settings,
                     TOOL_WORDS("synchronized_standby_slots=", "sync_replication_slots=off", "transaction_timeout=0"));
    if (pg_has(server->major, PG_ORIGINS_SETTING))
        raise_setting(settings, live, "max_active_replication_origins", 10, UPGRADED_ORIGINS);
    if (pg_has(server->major, PG_LOGIN_TRIGGERS) &&
        has_no_workers(role)) /* a login trigger would write when pg_upgrade logs in */
        paths_add(settings, "event_triggers=off");
    if (!has_no_workers(role))
        add_settings(settings, listens ? of_primary : of_standby);
    if (listens)
        add_workers(settings, server, live);
    return has_no_workers(role) || listens ? OK : add_minimums(settings, server, error);
}

/* The result borrows `hba_file` and `settings`. */
static struct private_server describe_server(const struct task *task, const struct pg_server *server,
                                             enum server_role role, const char *hba_file,
                                             const struct paths *settings) {
    bool listens = role == SERVER_ROLE_PRIMARY || role == SERVER_ROLE_SENDER;
    return (struct private_server){.programs = server->programs,
                                   .data_directory = server->data_directory,
                                   .socket_directory = server->socket_directory,
                                   .hba_file = hba_file,
                                   .port = server->port,
                                   .settings = settings->list,
                                   .settings_count = settings->count,
                                   .listen_addresses = listens ? task->config->postgresql.listen_addresses : NULL,
                                   .has_tls = listens && task->config->replication.tls,
                                   .has_no_workers = has_no_workers(role),
                                   .is_detached = true};
}

static void print_setting(void *out, const char *setting) {
    const char *equals = strchr(setting, '=');
    conf_print(out, STR_FORMAT("%.*s", (int)(equals - setting), setting), equals + 1);
}

/* `isolated` is for a server that another program starts, without the launcher's command line; else NULL. */
static status write_settings(const char *path, const char *first_line, const char *live,
                             const struct private_server *isolated, struct error *error) {
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fprintf(out, "%s%s", first_line, live);
    if (isolated != NULL)
        private_server_list_settings(isolated, print_setting, out);
    fclose(out);
    return file_write(path, 0600, text, error);
}

/* Only the owner of the data directory can open the socket. The other members get their lines of the live file. */
static status write_hba(const struct task *task, const struct pg_server *server, bool *changed, struct error *error) {
    const char *path = BESIDE(server, "hba"), *user = STR_FORMAT("\"%s\" ", task->config->replication.user);
    auto_free char *live = text_read(INSIDE(&task->live, PG_HBA_CONF)), *before = text_read(path), *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    const char *line = live != NULL ? strstr(live, MANAGED_BEGIN) : NULL;
    for (; line != NULL && *line != '\0' && !str_starts_with(line, MANAGED_END); line = str_next_line(line)) {
        const char *one = STR_FORMAT("%.*s", (int)strcspn(line, "\n"), line);
        if (str_starts_with(one, "host") && strstr(one, user) != NULL && strstr(one, " scram-sha-256") != NULL)
            fprintf(out, "%s\n", one);
    }
    fclose(out);
    const char *const parts[3] = {PRIVATE_SERVER_HBA, text, ""};
    return text_rewrite(path, before != NULL ? before : "", parts, changed, error);
}

status server_prepare_for_upgrade(const struct task *task, const struct pg_server *server, struct error *error) {
    auto_paths struct paths settings = {0};
    auto_free char *live = settings_flatten(task, server, error);
    bool is_done = live != NULL && list_settings(&settings, task, server, SERVER_ROLE_ALONE, live, error) == OK;
    const struct private_server alone =
        describe_server(task, server, SERVER_ROLE_ALONE, BESIDE(server, "hba"), &settings);
    is_done = is_done && write_hba(task, server, NULL, error) == OK &&
              write_settings(INSIDE(server, PG_CONF), "", live, &alone, error) == OK &&
              file_write(INSIDE(server, PG_AUTO_CONF), 0600, "", error) == OK;
    return is_done ? OK : FAILED;
}

/* ---- the process ---- */

pid_t server_find_postmaster(const struct pg_server *server) {
    struct stranger found;
    stranger_in_directory(&found, server->data_directory, "", false);
    return found.hand == HAND_SERVER ? found.pid : 0;
}

enum server_state server_look(const struct pg_server *server) {
    if (server_find_postmaster(server) == 0)
        return SERVER_STATE_DOWN;
    return pid_file_read(server->data_directory).state == PID_FILE_READY ? SERVER_STATE_ACCEPTS : SERVER_STATE_STARTS;
}

#define START_LINE "ttorch starts the server\n"

/* Reads the end of the log, and returns the part since the last start. */
static const char *read_log(const struct pg_server *server, char ret_text[static LOG_TAIL_BYTES + 1]) {
    (void)log_file_read_end(BESIDE(server, "log"), 0, ret_text, LOG_TAIL_BYTES + 1);
    const char *last = ret_text;
    for (const char *at = last; (at = strstr(at, START_LINE)) != NULL; last = at)
        at += strlen(START_LINE);
    return last;
}

bool server_has_logged(const struct pg_server *server, const char *words) {
    char text[LOG_TAIL_BYTES + 1];
    return strstr(read_log(server, text), words) != NULL;
}

status server_explain_end(const struct pg_server *server, struct error *error) {
    char text[LOG_TAIL_BYTES + 1];
    (void)log_explain_end(read_log(server, text), error);
    (void)error_prefix(error, "the copy's PostgreSQL %u has stopped", server->major);
    return error_hint(error, "See %s.", BESIDE(server, "log"));
}

static void begin_log(const char *log) {
    struct stat info;
    if (stat(log, &info) == 0 && info.st_size > LOG_MAX_BYTES)
        (void)rename(log, STR_FORMAT("%s.1", log));
    FILE *out = fopen(log, "ae");
    if (out != NULL) {
        fputs(START_LINE, out);
        fclose(out);
    }
}

static status spawn(const struct task *task, const struct pg_server *server, enum server_role role,
                    const struct paths *settings, struct error *error) {
    struct private_server launch = describe_server(task, server, role, BESIDE(server, "hba"), settings);
    struct error removed;
    pid_t pid;
    launch.config_file = BESIDE(server, "conf");
    launch.log = BESIDE(server, "log");
    lock_files_clear(server->data_directory, server->socket_directory, (uint16_t)server->port, &removed);
    begin_log(launch.log);
    if (tool_check(server, error) != OK || private_server_start(&launch, &pid, error) != OK)
        return FAILED;
    while (server_find_postmaster(server) == 0) {
        if (!private_server_is_alive(pid))
            return server_explain_end(server, error);
        usleep(LOOK_US);
    }
    return OK;
}

static bool runs_as(const struct pg_server *server, const char *first_line) {
    auto_free char *text = file_read(BESIDE(server, "conf"));
    return text != NULL && str_starts_with(text, first_line) &&
           proc_has_word(server_find_postmaster(server), "cmdline",
                         STR_FORMAT("config_file=%s", BESIDE(server, "conf"))) &&
           pid_file_read(server->data_directory).state != PID_FILE_STOPPING;
}

/* It names what the command line has of settings that a reload can change, so that the server then starts again. */
static void make_first_line(char line[static FIRST_LINE_MAX], const struct task *task, enum server_role role,
                            const char *const more[]) {
    const struct config *config = task->config;
    str_print(line, FIRST_LINE_MAX, "# Role %u, copy %llu", role, (unsigned long long)task->order.copy);
    if (role == SERVER_ROLE_PRIMARY)
        str_append(line, FIRST_LINE_MAX, ", TLS %d, slots keep %llu, on %.1000s", config->replication.tls,
                   (unsigned long long)config->postgresql.slot_keep_bytes, config->postgresql.listen_addresses);
    if (role == SERVER_ROLE_STANDBY_SIDE && more != NULL)
        str_append(line, FIRST_LINE_MAX, ", %.1000s", more[0]);
    for (char *end; (end = strchr(line, '\n')) != NULL;)
        *end = ' ';
    str_append(line, FIRST_LINE_MAX, ".\n");
}

status server_launch(struct task *task, const struct pg_server *server, enum server_role role, const char *const more[],
                     struct error *error) {
    char first_line[FIRST_LINE_MAX];
    bool hba_has_changed = false;
    make_first_line(first_line, task, role, more);
    if (write_hba(task, server, &hba_has_changed, error) != OK)
        return FAILED;
    if (runs_as(server, first_line)) {
        pid_t postmaster = hba_has_changed ? server_find_postmaster(server) : 0;
        if (postmaster != 0)
            (void)kill(postmaster, SIGHUP);
        return OK;
    }
    if (server_stop(task, server, true, error) != OK ||
        placeholders_remove_trailing(server->data_directory, error) != OK)
        return FAILED;
    auto_paths struct paths settings = {0};
    auto_free char *live = settings_flatten(task, server, error);
    if (live == NULL || list_settings(&settings, task, server, role, live, error) != OK ||
        write_settings(BESIDE(server, "conf"), first_line, live, NULL, error) != OK)
        return FAILED;
    add_settings(&settings, more);
    return spawn(task, server, role, &settings, error);
}

/* As "pg_ctl promote" does. The server first replays all WAL that it has. */
static status promote(const struct pg_server *server, struct error *error) {
    pid_t postmaster = server_find_postmaster(server);
    if (file_touch(INSIDE(server, "promote"), error) != OK)
        return FAILED;
    if (postmaster != 0)
        (void)kill(postmaster, SIGUSR1);
    return OK;
}

struct start {
    const struct pg_server *server;
    bool must_promote;
};

static status attend_start(void *user, struct error *error) {
    struct start *start = user;
    const struct pg_server *server = start->server;
    if (server_find_postmaster(server) == 0)
        return server_explain_end(server, error);
    if (!start->must_promote || pid_file_read(server->data_directory).state != PID_FILE_STANDBY ||
        !datadir_has(server->data_directory, PG_STANDBY_SIGNAL))
        return OK;
    start->must_promote = false;
    return promote(server, error);
}

status server_start(struct task *task, const struct pg_server *server, enum server_role role, const char *const more[],
                    struct error *error) {
    struct start start = {.server = server, .must_promote = role == SERVER_ROLE_ALONE || role == SERVER_ROLE_PRIMARY};
    const struct private_server_wait wait = {
        .data_directory = server->data_directory, .attend = attend_start, .user = &start, .deadline = NSEC_NEVER};
    return server_launch(task, server, role, more, error) == OK ? private_server_wait(&wait, error) : FAILED;
}

status server_stop(const struct task *task, const struct pg_server *server, bool is_clean, struct error *error) {
    return side_stop(task->config, strrchr(server->data_directory, '/') + 1, is_clean, error);
}

status server_ask(const struct pg_server *server, const char *sql, uint64_t *ret_number, struct error *error) {
    uint64_t ignored;
    auto_finish PGconn *session = db_connect(server, "postgres", error);
    if (session == NULL)
        return FAILED;
    return db_ask_number(session, sql, NULL, ret_number != NULL ? ret_number : &ignored, error);
}

static status sync_file_system(const char *path, struct error *error) {
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && syncfs(fd) == 0 ? OK : error_set(error, "could not sync %s: %s", path, strerror(errno));
}

/* Syncs whole file systems, because this can run while writes are stopped, and a cluster has thousands of files. */
status server_sync(const struct pg_server *server, struct error *error) {
    const char *directory = server->data_directory;
    const char *links = STR_FORMAT("%s/pg_tblspc", directory);
    DIRECTORY_FOREACH(entry, links) {
        if (sync_file_system(entry.path, error) != OK)
            return FAILED;
    }
    return sync_file_system(STR_FORMAT("%s/pg_wal", directory), error) == OK ? sync_file_system(directory, error)
                                                                             : FAILED;
}

/* ---- the files of a stopped server ---- */

/* PostgreSQL removes a slot with this suffix at its start, so a crash leaves no half of one. */
status server_remove_slots(const struct pg_server *server, const char *prefix, struct error *error) {
    const char *slots = INSIDE(server, "pg_replslot"), *doomed = INSIDE(server, "pg_replslot/" UPGRADE_SLOT ".tmp");
    bool has_removed = false;
    if (subtree_remove(doomed, error) != OK)
        return FAILED;
    DIRECTORY_FOREACH(entry, slots) {
        if (!str_starts_with(entry.name, prefix) || !file_exists(entry.path))
            continue;
        if (rename(entry.path, doomed) != 0)
            return error_set(error, "could not remove %s: %s", entry.path, strerror(errno));
        if (subtree_remove(doomed, error) != OK)
            return FAILED;
        has_removed = true;
    }
    return has_removed ? directory_sync(slots, error) : OK;
}

enum { WAL_PAGE = 8192, WAL_PAGE_HEADER = 24, WAL_SEGMENT_HEADER = 40 };

/* The last record is the checkpoint of the shutdown. A record begins with its length. */
status server_read_end(const struct pg_server *server, Position *ret_end, uint64_t *ret_system, struct error *error) {
    struct control control;
    char path[PATH_MAX];
    uint32_t length = 0;
    if (control_read(&control, server->data_directory, error) != OK)
        return FAILED;
    struct wal_files files = {.timeline = control.timeline, .segment_size = wal_segment_size(server->data_directory)};
    if (control.state != CONTROL_SHUT_DOWN || files.segment_size == 0)
        return error_set(error, "PostgreSQL %u has not stopped cleanly", server->major);
    wal_segment_path(path, server->data_directory, &files, control.checkpoint);
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && pread(fd, &length, sizeof length, (off_t)(control.checkpoint % files.segment_size)) < 0)
        length = 0;
    if (length == 0 || length >= WAL_PAGE)
        return error_set(error, "could not read the last checkpoint in %s", path);
    uint64_t end = control.checkpoint + (length + 7) / 8 * 8, page = (control.checkpoint / WAL_PAGE + 1) * WAL_PAGE;
    if (end > page)
        end += page % files.segment_size == 0 ? WAL_SEGMENT_HEADER : WAL_PAGE_HEADER;
    *ret_end = (Position){control.timeline, end};
    *ret_system = control.system_identifier;
    return OK;
}
