#include "cli/adopt/takeover.h"

#include <errno.h>
#include <libgen.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/servers.h"
#include "base/privilege.h"
#include "base/str.h"
#include "base/time.h"
#include "cli/adopt/host.h"
#include "cli/adopt/patroni.h"
#include "cli/adopt/takeover.sql.h"
#include "cli/common/cli.h"
#include "client/waiter.h"
#include "config/config.h"
#include "config/edit.h"
#include "config/marks.h"
#include "config/server/conf_files.h"
#include "guard/permit.h"
#include "net/sql.h"
#include "postgres/db.h"
#include "postgres/files/names.h"

/* ---- settings ---- */

typedef char *gatherer(const char *path, const char *own_directory, struct error *error);

/* With all that it names. `to` is in the data directory: a standby's clone takes it along. */
static status copy_gathered(const char *from, const char *to, const char *own_directory, gatherer *gather_from,
                            struct error *error) {
    char *text = gather_from(from, own_directory, error);
    const struct file_options options = file_options_of(from);
    status result = text != NULL ? file_replace(to, &options, text, error) : FAILED;
    free(text);
    return result;
}

/* Such a link leads to a file of the same name, beside the postgresql.conf of the server's unit. */
static bool is_link_of_release(const char *link, char ret_target[static PATH_MAX]) {
    if (!path_read_link(link, ret_target, PATH_MAX) || ret_target[0] != '/')
        return false;
    const char *name = strrchr(ret_target, '/');
    return strcmp(name, strrchr(link, '/')) == 0 &&
           file_exists(STR_FORMAT("%.*s/" PG_CONF, (int)(name - ret_target), ret_target));
}

/* From now on `path` leads to `target`: ttorchd writes there, as it may not write below /etc. */
static status lead_to(const char *path, const char *target, struct error *error) {
    char released[PATH_MAX];
    if (path_is_same(path, target)) {
        /* `ttorch release` has left a link in the other direction, if the server has not restarted since. */
        if (!is_link_of_release(target, released))
            return OK;
        path = released;
    }
    const char *fresh = STR_FORMAT("%s.ttorch", path);
    if (copy_gathered(path, target, NULL, hba_gather, error) == FAILED)
        return FAILED;
    if ((unlink(fresh) != 0 && errno != ENOENT) || symlink(target, fresh) != 0 || rename(fresh, path) != 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    return file_sync_directory(path, error);
}

/* A file that is in the data directory already may name others that a clone would lack. */
static status complete_own(const char *path, const char *data_directory, gatherer *gather_from, struct error *error) {
    char *before = file_read(path), *text = before != NULL ? gather_from(path, data_directory, error) : NULL;
    const struct file_options options = file_options_of(path);
    status result = text != NULL ? OK : before == NULL ? error_set(error, "%s: %s", path, strerror(errno)) : FAILED;
    if (result == OK && strcmp(before, text) != 0)
        result = file_replace(path, &options, text, error);
    free(before);
    free(text);
    return result;
}

/* The server reads it at its next reload, and whatever starts it by its former files, too. */
static status include_ours(const struct running *running, const char *state_directory, struct error *error) {
    const struct file_options options = file_options_of(running->config_file);
    char *before = file_read(running->config_file), *text = NULL;
    if (before == NULL)
        return error_set(error, "%s: %s", running->config_file, strerror(errno));
    status result = OK;
    if (strstr(before, MANAGED_LINE) == NULL) {
        char lines[2 * PATH_MAX_LENGTH + 640] = "";
        if (!running->tls)
            snprintf(lines, sizeof lines,
                     "ssl_cert_file = '%s/postgresql.pem' " MANAGED_LINE
                     "\nssl_key_file = '%s/postgresql.pem' " MANAGED_LINE "\n",
                     state_directory, state_directory);
        if (asprintf(&text,
                     "%s%s%s# ttorch manages this PostgreSQL. Put settings into ttorch's own file, below "
                     "postgresql.parameters. " MANAGED_LINE
                     "\ninclude_if_exists '%s/postgresql/ttorch.conf' " MANAGED_LINE "\n",
                     lines, before, before[0] != '\0' && before[strlen(before) - 1] != '\n' ? "\n" : "",
                     state_directory) < 0)
            result = error_set(error, "out of memory");
        else
            result = file_replace(running->config_file, &options, text, error);
        free(text);
    }
    free(before);
    return result;
}

/* Its settings files come into the data directory, as clones take them along, and the running server is led to what
 * ttorch writes. Each of them may have been there before, or elsewhere. */
static status move_settings(const struct running *running, const char *state_directory, struct error *error) {
    const char *conf = STR_FORMAT("%s/" PG_CONF, running->data_directory);
    const char *hba = STR_FORMAT("%s/" PG_HBA_CONF, running->data_directory);
    const char *ident = STR_FORMAT("%s/" PG_IDENT_CONF, running->data_directory);
    /* What an earlier cluster of this host has left would be taken for that of the new one. */
    if (path_remove(STR_FORMAT("%s/postgresql/ttorch.conf", state_directory), error) == FAILED ||
        path_remove(STR_FORMAT("%s/ttorch.label", running->data_directory), error) == FAILED)
        return FAILED;
    bool is_there = path_is_same(running->config_file, conf);
    if (lead_to(running->hba_file, hba, error) == FAILED || lead_to(running->ident_file, ident, error) == FAILED ||
        complete_own(hba, running->data_directory, hba_gather, error) == FAILED)
        return FAILED;
    if (is_there)
        return complete_own(conf, running->data_directory, conf_gather, error);
    return copy_gathered(running->config_file, conf, NULL, conf_gather, error) == OK
               ? include_ours(running, state_directory, error)
               : FAILED;
}

/* ---- its unit ---- */

/* The server names these files, so root does not replace them. */
static status check_directories(const struct running *running, struct error *error) {
    const char *const files[] = {running->config_file, running->hba_file, running->ident_file};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        const char *directory = dirname(STR_FORMAT("%s", files[i]));
        if (access(directory, W_OK) != 0 && errno == EACCES)
            return error_set_hint(error, "Give that directory to the user with chown, and repeat this command.",
                                  "the user who runs PostgreSQL cannot replace %s", files[i]);
    }
    return OK;
}

/* Patroni's server goes back to no such unit. */
status takeover_check_unit(const struct running *running, struct error *error) {
    struct server server;
    if (check_directories(running, error) == FAILED)
        return FAILED;
    if (patroni_has_managed(running->data_directory))
        return OK;
    if (servers_find(&server, running->data_directory, running->pid, error) == FAILED)
        return privilege_has_root() ? FAILED : OK; /* other users cannot always ask systemd, and change no unit */
    return servers_check_settings(&server, running->data_directory, running->config_file, error);
}

void takeover_say_found(const struct running *running) {
    struct patroni patroni;
    struct server server;
    bool is_patronis = patroni_find(&patroni, running->data_directory) == OK;
    status asked = servers_find(&server, running->data_directory, is_patronis ? 0 : running->pid, NULL);
    running_print(running, server.is_debians ? strchr(server.name, '/') + 1 : "");
    if (asked == FAILED || is_patronis)
        return;
    if (server.name[0] != '\0' && service_has_systemd())
        printf("%s will no longer start or stop it, until \"ttorch release\".\n", server.unit);
    else
        printf("ttorch found no unit of systemd that starts it. If a script or a supervisor does, switch that off.\n");
}

/* ---- ttorchd's own directory ---- */

static status make_directories(const char *state_directory, struct error *error) {
    return host_give_directory(state_directory, 0700, true, error) == OK
               ? host_give_directory(STR_FORMAT("%s/postgresql", state_directory), 0700, false, error)
               : FAILED;
}

/* Lets ttorch-guard take it over, as soon as ttorchd starts. */
static status permit(const struct running *running, const char *state_directory, struct error *error) {
    struct file_options owner = file_options_of(running->data_directory);
    owner.mode = 0600;
    const char *path = STR_FORMAT("%s/postgresql/guard.sock" PERMIT_SUFFIX, state_directory);
    return permit_write(path, running->pid, &owner, error);
}

/* ---- the slot of a standby ---- */

#define SLOT_FILE "%s/postgresql/former_slot"
#define FOLLOW_MS 60000
#define SLOT_WAIT msec(10000) /* about ten seconds: the WAL sender that used it may not have ended yet */

/* A standby that ttorch has had before may still have its slot, and goes on with it. */
static status keep_slot(const struct running *running, const struct config *config, struct error *error) {
    const char *own = STR_FORMAT("ttorch_%s", config->member); /* as ttorchd names it */
    if (!running->standby || running->slot[0] == '\0' || strcmp(running->slot, own) == 0)
        return OK;
    return file_write(STR_FORMAT(SLOT_FILE, config->data_directory), 0600, running->slot, error);
}

static bool drop(PGconn *primary, const char *slot) {
    const char *command = STR_FORMAT("DROP_REPLICATION_SLOT \"%s\"", slot);
    bool done = false;
    struct waiter waiter = waiter_within(SLOT_WAIT);
    while (!done && PQstatus(primary) == CONNECTION_OK && waiter_next(&waiter)) {
        PGresult *result = db_try(primary, command);
        done = PQresultStatus(result) == PGRES_COMMAND_OK || strcmp(db_state(result), "42704") == 0;
        PQclear(result);
    }
    return done;
}

/* It streams all the time: at first as before, and then, after a moment without a primary, by a slot of ttorch. */
static status wait_followed(struct running *ret_running, const struct config *config, const char *former,
                            struct error *error) {
    for (struct waiter waiter = waiter_within(msec(FOLLOW_MS)); waiter_next(&waiter);)
        if (running_find(ret_running, config->postgresql.data_directory, RUNNING_USER, error) == OK &&
            ret_running->streams && ret_running->slot[0] != '\0' && strcmp(ret_running->slot, former) != 0)
            return OK;
    return error_set(error, "this standby does not stream yet");
}

void takeover_drop_slot(const char *settings_file) {
    struct running running;
    struct error error;
    struct config *config = host_load_settings(settings_file, &error);
    if (config == NULL)
        return;
    const char *path = STR_FORMAT(SLOT_FILE, config->data_directory);
    char *slot = file_read(path);
    if (slot == NULL && errno != ENOENT)
        fprintf(stderr, "ttorch: could not read the name of its old slot from %s: %s\n", path, strerror(errno));
    bool done = slot == NULL;
    (void)error_set(&error, "ttorchd must be started first");
    if (slot != NULL && host_daemon_answers(settings_file) && wait_followed(&running, config, slot, &error) == OK) {
        const char *conninfo = STR_FORMAT("%s replication=true connect_timeout=10", running.primary_conninfo);
        PGconn *primary = sql_connect(&(struct sql_login){.role = SQL_ANY_ROLE, .conninfo = conninfo});
        done = drop(primary, slot);
        (void)error_set(&error, "%.*s", (int)strcspn(PQerrorMessage(primary), "\n"), PQerrorMessage(primary));
        PQfinish(primary);
    }
    if (!done)
        fprintf(stderr,
                "ttorch: could not drop its old slot %s, which keeps WAL on the primary: %s\nhint: Run there: SELECT "
                "pg_drop_replication_slot('%s')\n",
                slot, error.text, slot);
    else if (slot != NULL)
        (void)unlink(path);
    free(slot);
    free(config);
}

/* ---- all together ---- */

static status set_list(char **text, const char *path, const char *format, const char *list, struct error *error) {
    char *yaml;
    if (list[0] == '\0')
        return OK;
    if (asprintf(&yaml, format, list) < 0)
        return error_set(error, "out of memory");
    status result = settings_put(text, path, yaml, error);
    free(yaml);
    return result;
}

status takeover_describe_place(char **text, const struct running *running, struct error *error) {
    if (settings_set(text, "postgresql.data_directory", running->data_directory, error) == FAILED ||
        settings_set(text, "postgresql.socket_directory", running->socket_directory, error) == FAILED ||
        settings_remove(text, "postgresql.more_socket_directories", error) == FAILED ||
        set_list(text, "postgresql.more_socket_directories", "\"%s\"", running->more_sockets, error) == FAILED)
        return FAILED;
    return running->programs[0] == '\0' ? settings_remove(text, "postgresql.bin_directory", error)
                                        : settings_set(text, "postgresql.bin_directory", running->programs, error);
}

status takeover_describe(char **text, const struct running *running, struct error *error) {
    if (takeover_describe_place(text, running, error) == FAILED)
        return FAILED;
    if (running_listens(running) &&
        settings_set(text, "postgresql.listen_addresses", running->listen_addresses, error) == FAILED)
        return FAILED;
    return set_list(text, "postgresql.parameters", "{%s}", running->parameters, error) == OK
               ? set_list(text, "postgresql.hba", "[%s]", running->hba, error)
               : FAILED;
}

/* Does nothing if no unit reads the settings file. */
static status run_for_unit(const char *verb, const char *unit, struct error *error) {
    return unit[0] == '\0' ? OK : SERVICE_RUN(error, verb, unit);
}

status takeover_pause_patroni(const struct running *running, const struct patroni *patroni, bool has_led,
                              struct error *error) {
    static const char question[] = TAKEOVER_TIMELINE_SQL;
    char timeline[16]; /* hexadecimal; 0 for a standby */
    bool is_replaced;
    if (patroni == NULL) /* a standby's cluster was paused when its primary was adopted */
        return running->standby ? OK : patroni_check_absent(running->data_directory, error);
    if (running->standby)
        return patroni_check_paused(patroni, error);
    if (has_led && patroni_check_paused(patroni, NULL) == FAILED)
        return error_set_hint(error, "Keep ttorchd stopped. To begin again, remove ttorch's settings file and key.",
                              "Patroni was resumed since the first try, or does not answer");
    if (patroni_pause(patroni, error) == FAILED ||
        running_ask(running, RUNNING_USER, question, timeline, sizeof timeline, error) == FAILED ||
        patroni_find_other_leader(patroni, strtoll(timeline, NULL, 16), has_led, &is_replaced, error) == FAILED)
        return error->hint[0] != '\0' ? FAILED : error_hint(error, PATRONI_STAYS_PAUSED);
    return strcmp(timeline, "0") != 0 && !is_replaced
               ? OK
               : error_set_hint(error, PATRONI_STAYS_PAUSED, "another host has become the primary");
}

status takeover_prepare(const struct running *running, const char *settings_file, const struct patroni *named,
                        struct error *error) {
    struct config *config = host_load_settings(settings_file, error);
    if (config == NULL)
        return FAILED;
    const struct words service = service_of_settings(settings_file);
    const char *unit = service.text;
    struct patroni patroni;
    const char *state_directory = config->data_directory;
    bool is_patronis = patroni_find(&patroni, running->data_directory) == OK;
    const struct patroni *to_pause = named != NULL ? named : is_patronis ? &patroni : NULL;
    bool done =
        make_directories(state_directory, error) == OK && keep_slot(running, config, error) == OK &&
        (running->standby || file_write(STR_FORMAT("%s/" MARK_WAS_PRIMARY, state_directory), 0644, "", error) == OK) &&
        takeover_pause_patroni(running, to_pause, true, error) == OK &&
        move_settings(running, state_directory, error) == OK &&
        host_take_directory(settings_file, is_patronis ? 0 : running->pid, error) == OK &&
        run_for_unit("enable", unit, error) == OK && permit(running, state_directory, error) == OK &&
        (!is_patronis || patroni_give_way(&patroni, unit, error) == OK) &&
        /* A daemon that runs already looks for a permit when it starts. */
        run_for_unit("try-restart", unit, error) == OK;
    if (done && !is_patronis && patroni_has_managed(running->data_directory))
        printf("ttorch found no running Patroni for this PostgreSQL, and has stopped none. If this host still has one, "
               "keep it paused, then stop and disable it.\n");
    free(config);
    return done ? OK : FAILED;
}

/* Much can have happened since the first try, such as a failover by Patroni. */
static status check_again(struct running *ret_running, const char *directory, const struct repeat *repeat,
                          struct error *error) {
    if (repeat->named != NULL && !path_is_same(repeat->named->data_directory, directory))
        return error_set(error, "an earlier try began to adopt %s, which is not this Patroni's", directory);
    if (!running_is_up(directory))
        return error_set_hint(error,
                              "Keep ttorchd stopped. If no other server has replaced this one, start it and repeat "
                              "this command. Otherwise remove ttorch's settings file and key.",
                              "an earlier try began to adopt %s, but its PostgreSQL no longer runs", directory);
    if (running_find(ret_running, directory, RUNNING_USER, error) == FAILED)
        return FAILED;
    if (ret_running->standby != repeat->joins)
        return error_set(error, "an earlier try began to adopt %s, but it is now a %s", directory,
                         ret_running->standby ? "standby" : "primary");
    return OK;
}

status takeover_go_on(const char *settings_file, const struct repeat *repeat, struct error *error) {
    struct running running;
    struct config *config = host_load_settings(settings_file, error);
    if (config == NULL)
        return FAILED;
    const char *directory = config->postgresql.data_directory;
    bool was_primary = !repeat->joins && (repeat->adopts || mark_is_set(config, MARK_WAS_PRIMARY));
    bool is_unfinished = host_is_member(config, repeat->cluster, repeat->member) &&
                         !file_exists(STR_FORMAT("%s/ttorch.label", directory)) &&
                         (running_is_up(directory) || patroni_has_managed(directory) || was_primary);
    status result = OK;
    if (repeat->joins && config->members_count == 1 && host_is_member(config, NULL, repeat->member))
        result = error_set(error, "%s describes a cluster of its own, so this host cannot join with it", settings_file);
    else if (is_unfinished)
        result = check_again(&running, directory, repeat, error);
    if (result == FAILED && is_unfinished && error->hint[0] == '\0')
        (void)error_hint(error, "Keep ttorchd stopped. To begin again, remove %s and %s.", settings_file,
                         config->key_file);
    free(config);
    return result == OK && is_unfinished ? takeover_prepare(&running, settings_file, repeat->named, error) : result;
}
