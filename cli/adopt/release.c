#include <errno.h>
#include <glob.h>
#include <libpq-fe.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk_reserve.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/server.h"
#include "base/platform/servers.h"
#include "base/platform/starter.h"
#include "base/platform/subtree.h"
#include "base/silence.h"
#include "base/str.h"
#include "cli/adopt/carry.h"
#include "cli/adopt/giveback.sql.h"
#include "cli/adopt/host.h"
#include "cli/adopt/patroni.h"
#include "cli/adopt/release.sql.h"
#include "cli/adopt/running.h"
#include "cli/common/cli.h"
#include "client/text.h"
#include "client/waiter.h"
#include "config/config.h"
#include "config/marks.h"
#include "config/needs.h"
#include "config/programs.h"
#include "config/server/conf_files.h"
#include "config/text.h"
#include "model/backup_access.h"
#include "model/jobs.h"
#include "model/operations/conflicts.h"
#include "net/pem.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"

static struct {
    bool yes, without_daemon;
    double timeout;
} given = {.timeout = 60};

static const struct option release_options[] = {
    {"--yes", OPTION_FLAG, NULL, "do not ask", &given.yes, .letter = 'y'},
    {"--without-ttorchd", OPTION_FLAG, NULL, "ttorchd cannot run here, and runs on no other host any more",
     &given.without_daemon},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait until ttorchd has stopped", &given.timeout},
    {0}};

/* ---- the cluster ---- */

/* After the release, no ttorchd tells a standby that has just started which primary to follow. */
static int refuse_during_restart(const struct cluster_status *own) {
    EACH_ROW(job, own->jobs) {
        JobKind kind = job_kind_named(text_of(job, "kind"));
        bool is_for_later = *text_of(job, "now") == '\0' && number_of(job, "at_ms") > own->time_ms;
        if ((kind == JOB_RESTART || kind == JOB_RECLONE) && !is_for_later)
            return cli_fail("Wait until \"ttorch status\" no longer shows it, and every standby streams.",
                            "a request is in progress: %s", text_of(job, "text"));
    }
    return EXIT_DONE;
}

/* From then on no daemon ends a PostgreSQL, and none takes another one's place. */
static int release_cluster(const struct client *client, const struct cluster_status *own) {
    if (own->released)
        return EXIT_DONE;
    if (own->following != NULL)
        return cli_fail("", "%s", conflict_between(LONG_RELEASE, LONG_MOVE_IN));
    if (refuse_during_restart(own) != EXIT_DONE)
        return EXIT_FAILED;
    for (const struct member_status *member = own->members; member < own->members_end; member++)
        if (member_is_silent(member))
            printf(
                "%s does not answer, and cannot be released later. Start it first, or keep its ttorchd off for good.\n",
                member->name);
        else if (holds_data(member) && strcmp(member->name, own->primary) != 0 &&
                 strcmp(member->state, "streaming") != 0)
            printf("%s does not stream (%s). After the release, ttorch does not make it follow the primary.\n",
                   member->name, member->state);
    long long routers = number_of(json_object_get(own->json, "routers"), "count");
    if (routers > 0)
        printf("The cluster has %lld router%s; \"ttorch router list\" names them. Point applications at "
               "PostgreSQL directly first. A new cluster does not know a router: run \"ttorch leave\" on its "
               "host, then \"ttorch router add\" and \"ttorch join\" again.\n",
               routers, plural((unsigned long long)routers));
    printf("ttorch no longer starts, stops or repairs any PostgreSQL of %s. There is no "
           "automatic failover any more, and commits wait for no standby. PostgreSQL's own files get the parameters "
           "and access rules; alerts, publishing and tokens end. ",
           own->cluster);
    if (!given.yes && !cli_confirmed())
        return EXIT_FAILED;
    if (given.yes)
        puts("");
    auto_status *now = ask_cluster(client); /* a restart can have begun during the question */
    if (now == NULL || refuse_during_restart(now) != EXIT_DONE)
        return EXIT_FAILED;
    return cli_post(client, "/v1/release", json_object());
}

static bool daemon_answers(const struct client *client) {
    auto_status *own = NULL;
    return status_get(client, &own, NULL) == OK;
}

/* This disables the unit even if ttorchd does not run now, because systemd would start it at the next boot. */
static int stop_daemon(const struct client *client, const struct config *config, bool has_answered) {
    const struct words unit = service_of_settings(cli_settings_file());
    struct waiter waiter = waiter_begin(client, given.timeout);
    struct error error;
    if (unit.text[0] != '\0' && SERVICE_RUN(&error, "disable", "--now", unit.text) == FAILED)
        return cli_failed(&error);
    if (unit.text[0] == '\0' && has_answered)
        puts("Stop ttorchd now; its PostgreSQL keeps running.");
    fflush(stdout);
    while ((has_answered && daemon_answers(client)) ||
           file_is_locked(STR_FORMAT("%s/" MARK_RELEASED, config->data_directory)))
        if (!waiter_again(&waiter))
            return cli_fail("Stop it, and repeat this command.", "ttorchd is still running");
    return EXIT_DONE;
}

/* ---- giving the server back ---- */

/* The reverse of cli/adopt/takeover.h: a PostgreSQL that runs under ttorch becomes a plain one again, and goes on.
 * ttorchd has ended by then. Each step may be done again. */

struct home {
    struct server heir;                  /* what starts and stops it from now on; its name is "" if nothing does */
    char directory[PATH_MAX_LENGTH + 1]; /* of its settings files */
    pid_t guard;       /* ttorch-guard has started it, and stays its parent; 0 = it was taken over while it ran */
    bool was_upgraded; /* see struct managed */
};

#define PATH_SIZE (PATH_MAX_LENGTH + 256)

/* ---- where its settings belong ---- */

static struct managed describe(const struct running *running, const struct home *home) {
    return (struct managed){running->data_directory, running->programs, running->pid, home->guard, home->was_upgraded};
}

/* Patroni keeps its settings in the data directory, and starts PostgreSQL by itself. Only root can give it to a unit.
 */
static status find_heir(const struct running *running, struct home *home, struct error *error) {
    const struct managed managed = describe(running, home);
    bool was_patronis = patroni_has_managed(running->data_directory);
    if (privilege_has_root() && starter_find_heir(&home->heir, &managed, !was_patronis, error) == FAILED)
        return FAILED;
    if (was_patronis && !home->heir.is_debians)
        home->heir = (struct server){.name = ""};
    return OK;
}

/* The directory of one of Debian's clusters is always two levels below a fixed one. */
static status prepare_directory(const struct running *running, const struct home *home, struct error *error) {
    const struct file_options owner = file_options_of(running->data_directory);
    const char *directory = home->directory,
               *above = STR_FORMAT("%.*s", (int)(strrchr(directory, '/') - directory), directory);
    if (!home->heir.is_debians && file_options_of(directory).uid != owner.uid)
        return error_set_hint(error, "Give it to the user who runs PostgreSQL with chown, and repeat this command.",
                              "%s reads its settings in %s, which belongs to another user", home->heir.unit, directory);
    if (home->heir.is_debians && (!named_give_directory(above, 0755, 0, 0, false) ||
                                  !named_give_directory(directory, 0755, geteuid(), getegid(), false)))
        return error_set(error, "%s: %s", directory, strerror(errno));
    return OK;
}

/* Where its settings belong: where they were when ttorch came, or else where this platform keeps them. */
static status giveback_find_home(const struct running *running, const struct config *config, struct home *ret_home,
                                 struct error *error) {
    struct home home = {.guard = running_guard_of(running->pid), .was_upgraded = programs_read_note(config, NULL) != 0};
    if (find_heir(running, &home, error) == FAILED)
        return FAILED;
    const char *file = home.heir.config_file, *name = strrchr(file, '/');
    STR_SET(home.directory, "%.*s", name != NULL ? (int)(name - file) : 0, file);
    if (home.directory[0] != '/' || servers_has_own_file_name(&home.heir) ||
        path_is_same(home.directory, running->data_directory))
        STR_SET(home.directory, "%s", running->data_directory);
    else if (prepare_directory(running, &home, error) == FAILED)
        return FAILED;
    if (servers_has_own_file_name(&home.heir))
        fprintf(stderr,
                "warning: %s reads %s, which does not get the current settings. Before its next start, let it read "
                "%s/postgresql.conf.\n",
                home.heir.unit, file, home.directory);
    *ret_home = home;
    return OK;
}

/* ---- texts without ttorch ---- */

/* Returns the text without ttorch's lines, to be freed. */
static char *plain(const char *text) {
    char *kept = memory_zeroed(strlen(text) + 1);
    size_t size = 0;
    for (const char *line = text; *line != '\0'; line = str_next_line(line)) {
        size_t length = (size_t)(str_next_line(line) - line);
        if (memmem(line, length, MANAGED_LINE, strlen(MANAGED_LINE)) != NULL)
            continue;
        memcpy(kept + size, line, length);
        size += length;
    }
    return kept;
}

/* With all that it names, unless it stays where it is. */
static char *read_for(const char *from, const char *to, struct error *error) {
    if (strcmp(from, to) != 0)
        return strstr(from, "/" PG_CONF) != NULL ? conf_gather(from, NULL, error) : hba_gather(from, NULL, error);
    char *text = file_read(from);
    if (text == NULL)
        (void)error_set(error, "%s: %s", from, strerror(errno));
    return text;
}

static status write_conf(const char *from, const char *to, const char *more, const struct file_options *owner,
                         struct error *error) {
    struct file_options options = *owner;
    auto_free char *text = read_for(from, to, error);
    if (text == NULL)
        return FAILED;
    auto_free char *kept = plain(text), *whole = memory_require(conf_append(kept, more));
    options.mode = 0644;
    return file_replace(to, &options, whole, error);
}

/* Standbys come over TLS. A certificate that ttorch has made moves into the data directory: `ret_name`, else "". */
static status keep_certificate(const struct running *running, const struct config *config, const char **ret_name,
                               struct error *error) {
    char path[PATH_SIZE];
    *ret_name = "";
    if (running_ask(running, config->postgresql.superuser, "SHOW ssl_cert_file", path, sizeof path, error) == FAILED)
        return FAILED;
    if (!str_starts_with(path, config->data_directory))
        return OK;
    auto_free char *text = file_read(path);
    const struct file_options options = file_options_of(path);
    if (text != NULL && pem_own_life(text).ends_s != UINT64_MAX)
        fputs("warning: nothing renews PostgreSQL's certificate after the release, and it expires within 90 days\n"
              "hint: Give it one of your own CA, in ssl_cert_file and ssl_key_file.\n",
              stderr);
    *ret_name = "server.crt"; /* pg_upgradecluster copies a file of this name */
    if (file_exists(STR_FORMAT("%s/server.crt", running->data_directory)))
        *ret_name = "server.pem"; /* somebody has put the other there since the server began to use ttorch's */
    const char *kept = STR_FORMAT("%s/%s", running->data_directory, *ret_name);
    return text != NULL ? file_replace(kept, &options, text, error) : error_set(error, "%s: %s", path, strerror(errno));
}

static char *settings_in_force(const struct running *running, const struct carry *carry, const struct home *home,
                               const char *certificate, const char *limits) {
    const struct config *config = carry->config;
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs("\n# As they were when ttorch released this PostgreSQL.\n", out);
    if (strcmp(home->directory, running->data_directory) != 0) { /* otherwise they would mislead a copy of the data */
        conf_print(out, "data_directory", running->data_directory);
        conf_print(out, "hba_file", STR_FORMAT("%s/" PG_HBA_CONF, home->directory));
        conf_print(out, "ident_file", STR_FORMAT("%s/" PG_IDENT_CONF, home->directory));
    }
    if (home->heir.pid_file[0] != '\0')
        conf_print(out, "external_pid_file", home->heir.pid_file);
    conf_print(out, "port", STR_FORMAT("%u", running->port));
    const char *more = config->postgresql.more_socket_directories;
    conf_print(out, "unix_socket_directories",
               STR_FORMAT("%s%s%s", running->socket_directory, more[0] != '\0' ? ", " : "", more));
    conf_print(out, "listen_addresses", config->postgresql.listen_addresses);
    carry_print_parameters(out, carry);
    fputs(limits, out);
    if (running->tls)
        conf_print(out, "ssl", "on");
    if (certificate[0] != '\0') {
        conf_print(out, "ssl_cert_file", certificate);
        conf_print(out, "ssl_key_file", certificate);
    }
    fclose(out);
    return text;
}

/* ---- as a standby ---- */

/* Its password stood in a file of ttorch. */
static status keep_streaming(const struct running *running, const struct config *config, struct error *error) {
    char conninfo[sizeof running->primary_conninfo + 512] = "", password[256] = "";
    const char *path = STR_FORMAT("%s/postgresql/pgpass", config->data_directory);
    auto_free char *pgpass = file_read(path);
    if (pgpass == NULL && errno != ENOENT)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (pgpass != NULL)
        (void)!sscanf(pgpass, "*:*:*:%*[^:]:%255[^\n]", password);
    for (char *at = password; *at != '\0'; at++) /* ":" and "\" stand behind one there */
        if (*at == '\\')
            memmove(at, at + 1, strlen(at));
    PQconninfoOption *options = PQconninfoParse(running->primary_conninfo, NULL);
    FILE *out = str_require_stream(fmemopen(conninfo, sizeof conninfo, "w"));
    for (const PQconninfoOption *option = options; option != NULL && option->keyword != NULL; option++) {
        const char *value = strcmp(option->keyword, "passfile") == 0 ? password : option->val;
        if (value == NULL || value[0] == '\0' || strcmp(option->keyword, "hostaddr") == 0) /* the name may move */
            continue;
        if (strcmp(value, STANDBY_OPTIONS) == 0) /* from now on the primary's own timeout counts */
            continue;
        fprintf(out, "%s='", strcmp(option->keyword, "passfile") == 0 ? "password" : option->keyword);
        for (; *value != '\0'; value++)
            fprintf(out, "%s%c", *value == '\'' || *value == '\\' ? "\\" : "", *value);
        fputs("' ", out);
    }
    fclose(out);
    PQconninfoFree(options);
    status result = running_set(running, config->postgresql.superuser, "primary_conninfo", conninfo, error) == OK
                        ? running_set(running, config->postgresql.superuser, "primary_slot_name", running->slot, error)
                        : FAILED;
    explicit_bzero(password, sizeof password);
    explicit_bzero(conninfo, sizeof conninfo);
    return result;
}

static status start_as_it_is(const struct running *running, const struct config *config, struct error *error) {
    if (running->standby)
        return keep_streaming(running, config, error);
    const char *path = STR_FORMAT("%s/" PG_STANDBY_SIGNAL, running->data_directory);
    return path_remove(path, error) == OK ? file_sync_directory(path, error) : FAILED;
}

/* ---- settings ---- */

/* Otherwise it was adopted, and has not restarted since. */
static bool reads_data_directory(const struct running *running, const struct home *home) {
    return home->guard != 0 || str_starts_with(running->config_file, running->data_directory);
}

/* The running server was started with the files in its data directory: it reads the new ones through them. */
static status lead_there(const struct running *running, const struct home *home, const struct file_options *owner,
                         struct error *error) {
    static const char *const names[] = {PG_HBA_CONF, PG_IDENT_CONF};
    bool reads_there = reads_data_directory(running, home);
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        const char *path = STR_FORMAT("%s/%s", running->data_directory, names[i]);
        if (path_remove(path, error) == FAILED)
            return FAILED;
        if (reads_there && symlink(STR_FORMAT("%s/%s", home->directory, names[i]), path) != 0)
            return error_set(error, "%s: %s", path, strerror(errno));
    }
    const char *conf = STR_FORMAT("%s/" PG_CONF, running->data_directory);
    const char *line = STR_FORMAT("include '%s/postgresql.conf'\n", home->directory);
    return reads_there ? file_replace(conf, owner, line, error) : path_remove(conf, error);
}

/* ttorch started the server with this file, which it reads at each reload until its next start. */
static status leave_main(const char *data_directory, const struct file_options *owner, struct error *error) {
    const char *path = STR_FORMAT("%s/ttorch_main.conf", data_directory);
    return file_exists(path) ? file_replace(path, owner, "include 'postgresql.conf'\n", error) : OK;
}

/* pg_ident.conf comes first, because pg_hba.conf decides what stays in it. */
static status write_rules(const struct running *running, const struct home *home, const struct carry *carry,
                          const struct file_options *owner, struct error *error) {
    static const char *const names[] = {PG_IDENT_CONF, PG_HBA_CONF};
    struct file_options options = *owner;
    auto_free char *hba = file_read(STR_FORMAT("%s/" PG_HBA_CONF, running->data_directory));
    status result = OK;
    options.mode = 0640;
    for (unsigned i = 0; i < 2 && result == OK; i++) {
        const char *from = STR_FORMAT("%s/%s", running->data_directory, names[i]);
        const char *to = STR_FORMAT("%s/%s", home->directory, names[i]);
        if (!file_exists(from))
            continue;
        auto_free char *text = read_for(from, to, error);
        auto_free char *kept = text != NULL ? carry_rules(carry, text, hba != NULL ? hba : "", i == 0) : NULL;
        result = kept != NULL ? file_replace(to, &options, kept, error) : FAILED;
    }
    return result;
}

static status write_settings(const struct running *running, const struct carry *carry, const struct home *home,
                             struct error *error) {
    const struct config *config = carry->config;
    char limits[8192], answer[8];
    const char *certificate;
    bool moves = strcmp(home->directory, running->data_directory) != 0;
    struct file_options owner = file_options_of(running->data_directory);
    owner.mode = 0600;
    if (keep_certificate(running, config, &certificate, error) == FAILED)
        return FAILED;
    /* A standby does not start with less of the first ones than its primary has. Without an archive_command PostgreSQL
     * would keep all WAL, as long as archive_mode is on. */
    sql_owned char *limits_question = GIVEBACK_LIMITS_SQL(
        ARCHIVE_GUARD, STR_FORMAT("%lluMB", (unsigned long long)(config->postgresql.slot_keep_bytes >> 20)));
    if (running_ask(running, config->postgresql.superuser, limits_question, limits, sizeof limits, error) == FAILED)
        return FAILED;
    auto_free char *more = settings_in_force(running, carry, home, certificate, limits);
    const char *to = STR_FORMAT("%s/" PG_CONF, home->directory);
    const char *from = STR_FORMAT("%s/" PG_CONF, running->data_directory);
    if (file_exists(to) && (!reads_data_directory(running, home) || !file_exists(from)))
        from = to;
    else if (moves) /* it is as old as the adoption */
        (void)!link(to, STR_FORMAT("%s.before-release", to));
    if (write_conf(from, to, more, &owner, error) == FAILED ||
        write_rules(running, home, carry, &owner, error) == FAILED)
        return FAILED;
    if (start_as_it_is(running, config, error) == FAILED ||
        (moves && lead_there(running, home, &owner, error) == FAILED))
        return FAILED;
    (void)unlink(STR_FORMAT("%s/ttorch.label", running->data_directory));
    (void)unlink(STR_FORMAT("%s/" NEEDS_FILE, running->data_directory));
    if (leave_main(running->data_directory, &owner, error) == FAILED)
        return FAILED;
    return running_ask(running, config->postgresql.superuser, "SELECT pg_reload_conf()", answer, sizeof answer, error);
}

/* Writes the settings that are in force as plain ones, and has the server load them. */
static status giveback_settings(const struct running *running, const struct config *config, const struct home *home,
                                struct error *error) {
    __attribute__((cleanup(carry_release))) struct carry carry = {0};
    if (carry_read(&carry, config, !running->standby, error) != OK ||
        write_settings(running, &carry, home, error) != OK || carry_keep_waiting(config, home->directory, error) != OK)
        return FAILED;
    carry_tell_rest(config, !running->standby, home->directory);
    return OK;
}

/* ---- processes ---- */

/* ttorch-guard lets it go, and its unit has it again. */
static status giveback_processes(const struct running *running, const struct config *config, struct home *home,
                                 struct error *error) {
    const struct managed managed = describe(running, home);
    pid_t guard = running_find_process("ttorch-guard", STR_FORMAT("%s/postgresql/guard.sock", config->data_directory));
    if (guard != 0 && kill(guard, SIGUSR1) != 0)
        return error_set(error, "ttorch-guard %d: %s", (int)guard, strerror(errno));
    return privilege_has_root() ? starter_give_back(&home->heir, &managed, error) : OK;
}

/* ---- this host ---- */

/* `ttorch init` uses the key of the host's first cluster for a second one too. */
static bool has_other_settings(const char *file) {
    glob_t found;
    AS_NAMED(file);
    const char *slash = strrchr(file, '/');
    const char *pattern = STR_FORMAT("%.*s*.yaml", slash != NULL ? (int)(slash + 1 - file) : 0, file);
    bool has = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return has;
}

static void remove_matches(const char *pattern, const char *spared) {
    glob_t found;
    struct stat info;
    if (glob(pattern, GLOB_PERIOD, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (strcmp(found.gl_pathv[i], spared) != 0 && (stat(found.gl_pathv[i], &info) != 0 || !S_ISDIR(info.st_mode)))
            (void)unlink(found.gl_pathv[i]);
    globfree(&found);
}

/* Removes ttorchd's files by their names, because the directory may also hold the database, or another cluster's state.
 * The log of a PostgreSQL that goes on, the settings by which it archives, and WAL that a failover left out, stay. */
static void remove_own_files(bool keeps_log) {
    static const char *const patterns[] = {"addresses",
                                           "cluster.settings*",
                                           "hosts",
                                           "postgresql.pem",
                                           "replication.password",
                                           "topology.json*",
                                           "ttorchd.*",
                                           "unreplicated",
                                           "restore.kept",
                                           "restore.log",
                                           "restore.settings",
                                           "restore.lock",
                                           "restored.lock",
                                           "drill.lock",
                                           "pgbackrest.tried.conf",
                                           "pgbackrest/*.lock",
                                           "restore.taken",
                                           "restore.written",
                                           "committed",
                                           "incidents",
                                           "last-hour.1",
                                           "data_age",
                                           "site",
                                           "watched_source",
                                           "ttorchd.spares/*",
                                           "pgbackrest-fill/*"};
    struct error error;
    if (subtree_remove("raft", &error) != OK || subtree_remove("last_good", &error) != OK)
        fprintf(stderr, "ttorch: %s\n", error.text);
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        remove_matches(patterns[i], "");
    (void)rmdir("pgbackrest");
    (void)rmdir("pgbackrest-fill");
    (void)rmdir("ttorchd.spares");
    struct stat info;
    if (lstat("postgresql", &info) != 0 || !S_ISDIR(info.st_mode) || file_exists("postgresql/" PG_VERSION_FILE))
        return;
    remove_matches("postgresql/*", keeps_log ? "postgresql/postgresql.log" : "");
    (void)rmdir("postgresql/diverged");
    (void)rmdir("postgresql");
}

/* Root can have made the user's file or empty directory in a directory of root's. It removes nothing else there. */
static void remove_users(const char *path, int (*remove)(const char *path)) {
    struct stat info;
    AS_NAMED(path);
    if (lstat(path, &info) == 0 && (info.st_uid == privilege_user() || !privilege_is_dropped() || geteuid() != 0))
        (void)remove(path);
}

static void remove_settings(const char *file) {
    AS_NAMED(file);
    (void)unlink(file);
}

static void remove_files(const struct config *config, const struct home *home) {
    const char *file = cli_settings_file();
    host_make_absolute(&file);
    if (chdir(config->data_directory) == 0) {
        remove_own_files(home->guard != 0);
        (void)unlink(STR_FORMAT("%s" RESERVE_OF_DATA, config->postgresql.data_directory));
        (void)unlink(STR_FORMAT("%s" RESERVE_OF_WAL, config->postgresql.data_directory));
    }
    (void)!chdir("/");
    remove_users(config->data_directory, rmdir);
    remove_settings(file);
    if (config->key_file[0] != '\0' && !has_other_settings(file))
        remove_users(config->key_file, unlink);
}

/* A later ttorchd on this host would else remove the file, which may have the only copy of the passphrase. */
static void give_away(const char *path, const char *text) {
    const struct file_options owner = file_options_of(path);
    struct error error;
    auto_free char *marked = memory_format("%s" BACKUP_RELEASED_LINE, text);
    if (file_replace(path, &owner, marked, &error) == FAILED)
        fprintf(stderr, "ttorch: %s\n", error.text);
}

/* The archive_command of the backups names their settings file. */
static void tell_of_backups(const struct config *config) {
    char stanza[NAME_MAX_LENGTH + 1];
    const char *path = STR_FORMAT("%s/pgbackrest.conf", config->data_directory);
    auto_free char *text = file_read(path);
    if (text == NULL && errno != ENOENT)
        fprintf(stderr, "ttorch: %s: %s\n", path, strerror(errno));
    if (text != NULL && backup_file_is_read_only(text))
        printf("PostgreSQL archives no WAL, and no backups are made: the repository belongs to another cluster.\n");
    else if (text != NULL && sscanf(text, "# Written by ttorchd for the backups of %31s", stanza) == 1)
        printf("PostgreSQL continues to archive its WAL with pgBackRest, which needs %s. Schedule the backups "
               "yourself, as "
               "the user postgres on the primary:\n\n    pgbackrest --config=%s --stanza=%s backup\n\n",
               path, path, stanza);
    if (text != NULL && strstr(text, BACKUP_RELEASED_LINE) == NULL)
        give_away(path, text);
}

/* Only ttorchd advanced the archive's slot, and a standby's slots for the other members. They would keep WAL. */
static status drop_slots(const struct running *running, const struct config *config, char *ret_idle, size_t size,
                         struct error *error) {
    static const char drop[] = RELEASE_DROP_SLOTS_SQL;
    static const char idle[] = RELEASE_IDLE_SLOTS_SQL;
    const char *user = config->postgresql.superuser;
    return running_ask(running, user, drop, ret_idle, size, error) == OK
               ? running_ask(running, user, idle, ret_idle, size, error)
               : FAILED;
}

/* The host has rebooted in the middle of a release, or ttorchd has stopped PostgreSQL. A hint is too short for the
 * paths. */
static int refuse_stopped(const struct config *config, struct error *error) {
    char programs[PATH_MAX_LENGTH + 1];
    const char *data = config->postgresql.data_directory, *file = STR_FORMAT("%s/ttorch_main.conf", data);
    STR_SET(programs, "%s", config->postgresql.bin_directory);
    if (programs[0] == '\0')
        (void)layout_find_programs(layout_read_major(data), programs, sizeof programs);
    fprintf(stderr,
            "ttorch: %s\nhint: Start it, and repeat this command: %s%s%spg_ctl start -D %s -l "
            "%s/postgresql/postgresql.log%s%s\n",
            error->text, privilege_has_root() ? "runuser -u " LAYOUT_USER " -- " : "", programs,
            programs[0] != '\0' ? "/" : "", data, config->data_directory, file_exists(file) ? " -o --config_file=" : "",
            file_exists(file) ? file : "");
    return EXIT_FAILED;
}

static void tell_of_heir(const struct running *running, const struct home *home) {
    const struct server *heir = &home->heir;
    printf("PostgreSQL keeps running without ttorch%s%s, and is %s. Its settings are in %s.\n",
           heir->is_debians        ? " as Debian's "
           : heir->name[0] != '\0' ? " in the unit "
                                   : "",
           heir->name, running->standby ? "a standby" : "the primary", home->directory);
    if (heir->name[0] == '\0' && !patroni_has_managed(running->data_directory))
        printf("ttorch has given it to no service, so make sure that something starts it at boot.\n");
    else if (heir->name[0] != '\0' && !heir->is_debians && !heir->starts_at_boot)
        printf("As before, that unit does not start at boot. To change that, run: %s\n",
               servers_advise(heir, "enable").text);
    struct server former;
    if (servers_find_former(&former, running->data_directory))
        printf("Debian's cluster %s still names this data directory, so purging its package would delete the data. To "
               "prevent that, run: %s\n",
               former.name, servers_advise_forgetting(&former).text);
}

static int release_host(const struct config *config) {
    struct running running;
    struct home home;
    char idle[512];
    struct error error;
    if (!config_member_has_data(&config->members[config->self])) {
        remove_files(config, &(struct home){0});
        puts("ttorch is removed from this host, which has no PostgreSQL.");
        return EXIT_DONE;
    }
    if (running_find(&running, config->postgresql.data_directory, config->postgresql.superuser, &error) == FAILED) {
        if (!running_is_up(config->postgresql.data_directory))
            return refuse_stopped(config, &error);
        return cli_failed(&error);
    }
    if (running.standby && running.primary_conninfo[0] == '\0')
        return cli_fail(
            mark_is_set(config, MARK_RELEASED)
                ? "Do not promote it: another host can be the primary. Set primary_conninfo here, and repeat this "
                  "command. See \"Remove ttorch\" in docs/EXISTING_CLUSTERS.md."
                : "Do not promote it: another host can be the primary. Start ttorchd on all hosts, and release then. "
                  "If that is impossible, see \"Remove ttorch\" in docs/EXISTING_CLUSTERS.md.",
            "PostgreSQL is read-only, and follows no primary");
    if (drop_slots(&running, config, idle, sizeof idle, &error) == FAILED ||
        giveback_find_home(&running, config, &home, &error) == FAILED ||
        giveback_settings(&running, config, &home, &error) == FAILED ||
        giveback_processes(&running, config, &home, &error) == FAILED)
        return cli_failed(&error);
    remove_files(config, &home);
    tell_of_heir(&running, &home);
    if (home.guard != 0)
        printf("Until you restart PostgreSQL, do not kill its parent process ttorch-guard (%d). Until then its stderr "
               "goes to "
               "%s/postgresql/postgresql.log.\n",
               (int)home.guard, config->data_directory);
    if (running.standby && running.slot[0] == '\0')
        printf("This standby uses no slot, so its primary can remove WAL that it needs. See primary_slot_name.\n");
    else if (running.standby)
        printf("This standby needs the role %s and the slot %s on its primary, so ttorch keeps them.\n",
               config->replication.user, running.slot);
    if (idle[0] != '\0')
        printf("These slots are not in use, and keep WAL until somebody uses or drops them: %s\n", idle);
    tell_of_backups(config);
    return EXIT_DONE;
}

/* A cluster that was not released would choose another primary beside this host's. */
static int confirm_without_daemon(void) {
    if (!given.without_daemon)
        return cli_fail("Start ttorchd, and repeat this command. If ttorchd runs on no other host any more, add "
                        "--without-ttorchd.",
                        "ttorchd does not answer, so the cluster cannot be released");
    printf("This removes ttorch from this host without telling the cluster. If ttorchd still runs on other hosts, they "
           "can choose another primary, and two primaries then accept writes. ");
    if (given.yes)
        puts("");
    return given.yes || cli_confirmed() ? EXIT_DONE : EXIT_FAILED;
}

static int run(void) {
    static struct config config;
    struct client client;
    struct error error;
    if (cli_check_no_variables("Move the settings into the file first. In a container, see docs/CONTAINERS.md.") != OK)
        return EXIT_FAILED;
    if (cli_check_same_cluster(&error) != OK)
        return cli_failed(&error);
    if (config_load_for_client(&config, cli_settings_file(), cli_print_complaint, NULL) != OK ||
        cli_connect(&client) != OK)
        return EXIT_FAILED;
    auto_status *own = NULL;
    bool has_answered = status_get(&client, &own, NULL) == OK;
    int code = EXIT_DONE;
    if (!mark_is_set(&config, MARK_RELEASED))
        code = has_answered ? release_cluster(&client, own) : confirm_without_daemon();
    if (code == EXIT_DONE)
        code = stop_daemon(&client, &config, has_answered);
    return code == EXIT_DONE ? release_host(&config) : code;
}

const struct program verb_release = {
    .name = "ttorch release",
    .summary = "Remove ttorch from this host; PostgreSQL keeps running.",
    .details = "Run it on each host, the primary's first. Nothing is restarted.",
    .options = release_options,
    ASKS_DAEMON,
    .run = run,
};
