#include "pgctl/watch/files.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/proc.h"
#include "base/str.h"
#include "model/saved_settings.h"
#include "pgctl/host/custody.h"
#include "pgctl/repair/mend.h"
#include "pgctl/repair/unlogged.h"
#include "pgctl/settings/hba.h"
#include "pgctl/settings/main_conf.h"
#include "pgctl/settings/password.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/slot_files.h"
#include "pgctl/watch/strangers.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"

/* A process that is ending has no arguments any more, and one that is only beginning still has those of the guard. */
bool files_by_main(const struct pgctl *pgctl) {
    char arguments[4 * PATH_MAX];
    if (!pgctl_server_running(pgctl))
        return true;
    size_t length = proc_read(pgctl->guard_state.postmaster_pid, "cmdline", arguments, sizeof arguments);
    const char *slash = strrchr(arguments, '/'), *program = slash != NULL ? slash + 1 : arguments;
    bool is_postgres = STR_IS_ONE_OF(program, "postgres", "postmaster");
    return !is_postgres || memmem(arguments, length, "/" PGCONF_MAIN, strlen("/" PGCONF_MAIN)) != NULL;
}

const char *files_config_option(const struct pgctl *pgctl, char ret_option[PATH_MAX]) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    snprintf(ret_option, PATH_MAX, "config_file=%s/" PGCONF_MAIN, data_directory);
    if (!file_exists(strchr(ret_option, '/')))
        snprintf(ret_option, PATH_MAX, "config_file=%s/" PG_CONF, data_directory);
    return ret_option;
}

static struct own_file look_at(const char *path) {
    struct stat at;
    return lstat(path, &at) == 0 ? (struct own_file){.inode = at.st_ino, .changed = at.st_ctim}
                                 : (struct own_file){.inode = 0};
}

bool files_were_changed(const struct own_file *file, const char *path) {
    struct own_file now = look_at(path);
    return file->inode != 0 && (now.inode != file->inode || now.changed.tv_sec != file->changed.tv_sec ||
                                now.changed.tv_nsec != file->changed.tv_nsec);
}

/* Without the cluster's access rules, PostgreSQL would admit clients that they reject. ttorchd writes the file again.
 */
static status check_cluster_settings(const struct pgctl *pgctl, struct error *error) {
    char path[PATH_MAX];
    config_cluster_path(pgctl->config, path, sizeof path);
    auto_free char *text = file_read(path);
    if (text == NULL && errno != ENOENT)
        return error_set(error, "could not read the cluster's settings in %s: %s", path, strerror(errno));
    return OK;
}

bool files_keep_logical(const struct pgctl *pgctl) {
    if (!pgctl->slots.known)
        return pgctl->keeps_logical;
    if (pgctl->slots.wanted.needs_logical || !pgctl->keeps_logical)
        return pgctl->slots.wanted.needs_logical;
    if (pgctl->probe.answered)
        return pgctl->facts.is_logical;
    bool is_down = pgctl->guard_state.connected && pgctl->guard_state.server == GUARD_DOWN;
    return !is_down || slots_have_logical(pgctl->config->postgresql.data_directory);
}

status files_write_pgconf(struct pgctl *pgctl, struct error *error) {
    if (check_cluster_settings(pgctl, error) == FAILED)
        return FAILED;
    if (pgctl->slots.known)
        pgctl->pgconf.passes_feedback = pgctl->slots.wanted.passes_feedback;
    pgctl->pgconf.copies = subscribers_copies(&pgctl->subscribers);
    if (pgctl->pgconf.copies != COPY_NONE)
        pgctl->subscribers.copies_before = pgctl->pgconf.copies;
    if (pgctl->pgconf.primary_conninfo[0] != '\0' &&
        unlogged_discard(pgctl->config->postgresql.data_directory, error) == FAILED)
        return FAILED;
    pgctl->pgconf.by_main = files_by_main(pgctl);
    if (pgctl->pgconf.primary_conninfo[0] != '\0')
        pgctl->replay.is_new_clone = false;
    pgctl->pgconf.replay = pgctl->replay;
    pgctl->pgconf.keeps_logical = pgctl->keeps_logical = files_keep_logical(pgctl);
    pgctl->pgconf.rejected = &pgctl->editions.of_document;
    pgctl->pgconf.has_trigger_file = pg_has(pgctl->version->major, PG_TRIGGER_FILE);
    pgctl->pgconf.raises_origins = pg_has(pgctl->version->major, PG_ORIGINS_SETTING) && pgctl->editions.major != 0;
    pgctl->pgconf.has_sparse_wal = !pgctl->pgconf.primary && time_now() < pgctl->op.sparse_wal_until;
    pgctl->pgconf.slot_limit_bytes = slot_limit_find(&pgctl->space);
    if (pgconf_write(&pgctl->pgconf, &pgctl->minimums, pgctl->pgconf_path, pgctl->config, error) == FAILED)
        return FAILED;
    pgctl->own_files.pgconf = look_at(pgctl->pgconf_path);
    return OK;
}

status files_write_pgpass(struct pgctl *pgctl, struct error *error) {
    bool is_other;
    if (pgconf_pgpass(pgctl->config, pgctl->pgpass_path, &is_other, error) == FAILED)
        return FAILED;
    if (is_other)
        strangers_end_soon(pgctl, NULL);
    pgctl->own_files.pgpass = look_at(pgctl->pgpass_path);
    return OK;
}

static status write_hba(struct pgctl *pgctl, bool *ret_changed, struct error *error) {
    const struct slots *slots = pgctl->slots.known ? &pgctl->slots.wanted : NULL;
    /* The standbys of a former primary may still point here, and would take its own WAL for the cluster's. */
    bool withholds_wal = pgctl->data.doubted && pgctl->data.data_id != 0 && !pgctl->pgconf.primary;
    if (check_cluster_settings(pgctl, error) == FAILED)
        return FAILED;
    return pgconf_hba(pgctl->config, slots, &pgctl->slots.hosts, pgctl->hidden, withholds_wal, pgctl->pgconf.primary,
                      ret_changed, error);
}

/* Nothing is written into a directory that was removed: else it would not be empty, and nobody would clone into it. */
static bool is_ours(const struct pgctl *pgctl) {
    return pgctl->data.state == DATA_COMPLETE && pgctl->data.data_id != 0 &&
           !datadir_was_removed(pgctl->config->postgresql.data_directory);
}

/* A clone, a rewind and a restore bring another member's file, or an old one. */
void files_save_settings(struct pgctl *pgctl) {
    struct own_files *files = &pgctl->own_files;
    const char *path = STR_FORMAT("%s/" SAVED_SETTINGS_FILE, pgctl->config->postgresql.data_directory);
    struct error error;
    if (files->settings == NULL || (files->saved.inode != 0 && !files_were_changed(&files->saved, path)) ||
        !is_ours(pgctl))
        return;
    bool is_written = file_write(path, 0600, files->settings, &error) == OK;
    if (!is_written && !files->cannot_save)
        pgctl_notice(pgctl, "backups lack the cluster's present settings: %s", error.text);
    files->cannot_save = !is_written;
    files->saved = is_written ? look_at(path) : (struct own_file){.inode = 0};
}

status files_write_hba(struct pgctl *pgctl, struct error *error) {
    bool changed = false;
    if (!is_ours(pgctl) || !pgctl->probe.answered)
        return OK;
    status written = write_hba(pgctl, &changed, error);
    pgctl->hba_changed |= changed || written == FAILED; /* it may be in place, and only its directory not on disk */
    if (written == FAILED || !pgctl->hba_changed || !pgctl_server_running(pgctl))
        return written;
    if (guard_signal(pgctl->guard, SIGHUP, error) == FAILED)
        return FAILED;
    pgctl->hba_changed = false;
    return OK;
}

/* PGCONF_MAIN, and ttorch's lines in postgresql.conf. */
static status write_conf(struct pgctl *pgctl, struct error *error) {
    bool runs = pgctl_server_running(pgctl);
    if (!files_by_main(pgctl))
        return pgconf_include(pgctl->config, pgctl->pgconf_path, runs, error);
    return pgconf_write_main(pgctl->config, pgctl->pgconf_path, error) == OK
               ? pgconf_mark(pgctl->config, &pgctl->minimums, runs, error)
               : FAILED;
}

status files_put_last(struct pgctl *pgctl, struct error *error) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    if (!is_ours(pgctl))
        return OK;
    if (!files_by_main(pgctl))
        return pgconf_include_again(data_directory, pgctl->pgconf_path, error);
    return pgconf_write_main(pgctl->config, pgctl->pgconf_path, error) == OK
               ? pgconf_include_again(data_directory, NULL, error)
               : FAILED;
}

static status write_password(struct pgctl *pgctl, struct error *error) {
    pgctl->password_due = files_write_pgpass(pgctl, error) == FAILED;
    if (pgctl->password_due)
        return FAILED;
    pgctl->slots.login_made = false; /* its password may be another one */
    return OK;
}

/* A password that cannot be read must not keep an access rule in force that was removed. */
status files_write(struct pgctl *pgctl, struct error *error) {
    pgctl->files_due = true;
    if (files_write_pgconf(pgctl, error) == FAILED || (is_ours(pgctl) && write_conf(pgctl, error) == FAILED) ||
        files_write_hba(pgctl, error) == FAILED)
        return FAILED;
    if (write_password(pgctl, error) == FAILED)
        pgctl_notice(pgctl, "PostgreSQL keeps its old replication password: %s", error->text);
    status told = pgctl_server_running(pgctl) ? guard_signal(pgctl->guard, SIGHUP, error) : OK;
    pgctl->files_due = told == FAILED;
    return told;
}

void files_write_due(struct pgctl *pgctl) {
    struct error error;
    if (pgctl->password_due && !pgctl_is_busy(pgctl) && write_password(pgctl, &error) == OK)
        pgctl_rehearse_soon(pgctl);
    if (pgctl->pgconf.has_sparse_wal && time_now() >= pgctl->op.sparse_wal_until && !pgctl_is_busy(pgctl) &&
        files_write(pgctl, &error) == FAILED)
        return;
    if (!pgctl->files_due || pgctl_is_busy(pgctl) || files_write(pgctl, &error) == FAILED)
        return;
    pgctl_notice(pgctl, "PostgreSQL's settings could be written and loaded now");
    pgctl_rehearse_soon(pgctl);
}

void files_renew_address(struct pgctl *pgctl) {
    static const char mark[] = " hostaddr='";
    char *conninfo = pgctl->pgconf.primary_conninfo, *address = strstr(conninfo, mark);
    char name[HOST_MAX_LENGTH + 1];
    struct error error;
    if (address == NULL || pgctl_is_busy(pgctl) || sscanf(conninfo, "host='%253[^']'", name) != 1)
        return;
    address += strlen(mark);
    const struct named_host *host = hosts_find(&pgctl->slots.hosts, name);
    size_t length = strcspn(address, "'"), room = sizeof pgctl->pgconf.primary_conninfo - (size_t)(address - conninfo);
    for (unsigned i = 0; host != NULL && i < host->count; i++)
        if (strlen(host->addresses[i]) == length && strncmp(host->addresses[i], address, length) == 0)
            return;
    if (host == NULL)
        return;
    snprintf(address, room, "%s", STR_FORMAT("%s%s", host->addresses[0], address + length));
    if (files_write_pgconf(pgctl, &error) == FAILED || guard_signal(pgctl->guard, SIGHUP, &error) == FAILED)
        pgctl_notice(pgctl, "%s has another address, and is still followed at the former: %s", name, error.text);
}

void files_remove_spare_socket(const struct pgctl *pgctl) {
    if (pgctl->spare_sockets[0] == '\0')
        return;
    (void)unlink(STR_FORMAT("%s/.s.PGSQL.%u", pgctl->spare_sockets, pgctl->config->postgresql.port));
    (void)unlink(STR_FORMAT("%s/.s.PGSQL.%u.lock", pgctl->spare_sockets, pgctl->config->postgresql.port));
}

status files_prepare_start(struct pgctl *pgctl, struct error *error) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    bool changed;
    files_remove_spare_socket(pgctl);
    /* standby.signal comes first: by it a primary knows that its epoch is over, even if the start fails. */
    if (custody_before_start(pgctl, error) == FAILED || mend_directory(pgctl, error) == FAILED ||
        unlogged_put_back(data_directory, error) == FAILED || write_conf(pgctl, error) == FAILED ||
        pgconf_clean_auto(data_directory, error) == FAILED || write_hba(pgctl, &changed, error) == FAILED ||
        files_write_pgpass(pgctl, error) == FAILED || placeholders_remove_trailing(data_directory, error) == FAILED)
        return FAILED;
    subscribers_install(&pgctl->subscribers);
    files_save_settings(pgctl);
    pgctl->op.never_promoted = true;
    return files_write_pgconf(pgctl, error);
}
