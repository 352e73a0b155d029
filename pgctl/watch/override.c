/* When commits hang, a DBA types `ALTER SYSTEM SET synchronous_standby_names = ''`. PostgreSQL obeys at the next
 * reload: commits would wait for no standby any more, and nobody would notice. So ttorch takes such settings back, and
 * says so.
 *
 * 1. ALTER SYSTEM and pg_reload_conf() are two statements. inotify reports the first one, and ttorch usually makes a
 *    comment of the new line before the second one comes. Then PostgreSQL never loads it.
 * 2. After each reload the probe asks what PostgreSQL has read. That finds a line that was loaded too quickly, and one
 *    that stands after ttorch's own line in postgresql.conf.
 * 3. Whoever writes a whole file anew, such as Ansible, drops ttorch's lines. Then no commit waits for a standby any
 *    more, and no standby is let in. They are put back.
 *
 * While such a setting was loaded, commits may have returned that no standby has. `facts.overridden_at` tells the core,
 * which has that recorded, and has the rule put in force anew. */
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/platform/helper.h"
#include "base/redact.h"
#include "base/str.h"
#include "net/row.h"
#include "pgctl/repair/mend.h"
#include "pgctl/settings/altered.h"
#include "pgctl/settings/main_conf.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "pgctl/watch/override.sql.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"

#define SETTLE_MS 1000 /* by then an editor has written all of postgresql.conf */
#define ASK_MS    1000

/* ---- lines that were lost ---- */

#define LOST "ttorch.lost" /* the name of a row that no parameter has */

/* A file elsewhere is that of a server that was taken over, until its next start. */
static status include_again(struct pgctl *pgctl, const char *path, struct error *error) {
    auto_free char *text = file_read(path);
    const struct file_options options = file_options_of(path);
    /* If the line is there, a mistake above keeps it from being read, and a rehearsal tells it. */
    if (text != NULL && strstr(text, pgctl->pgconf_path) != NULL)
        return error_set(error, "%s", "");
    if (strcmp(path, STR_FORMAT("%s/" PG_CONF, pgctl->config->postgresql.data_directory)) == 0)
        return pgconf_include(pgctl->config, pgctl->pgconf_path, true, error);
    auto_free char *whole =
        memory_format("%s\ninclude_if_exists '%s' " MANAGED_LINE "\n", text != NULL ? text : "", pgctl->pgconf_path);
    return file_replace(path, &options, whole, error);
}

/* Writes ttorch's line into that postgresql.conf again. */
static status intact_restore(struct pgctl *pgctl, const char *path, struct override *ret_lost) {
    struct error error = {""};
    if (datadir_was_removed(pgctl->config->postgresql.data_directory))
        return FAILED;
    struct override lost = {.name = "synchronous_standby_names"};
    const char *name = strrchr(path, '/');
    snprintf(lost.where, sizeof lost.where, "%.30s without ttorch's line", name != NULL ? name + 1 : path);
    if (include_again(pgctl, path, &error) == FAILED) {
        if (error.text[0] == '\0')
            return FAILED;
        problem_add(&pgctl->overrides.problems, "settings_lost", PROBLEM_CRITICAL,
                    STR_FORMAT("add this line: include '%.120s'", pgctl->pgconf_path),
                    "ttorch's line is missing in %.100s, so commits may not wait for standbys", path);
        pgctl_notice(pgctl, "%s", error.text);
        return FAILED;
    }
    *ret_lost = lost;
    return OK;
}

/* Takes the rows LOST of the answer. True: the line was missing, and is back in the file; PostgreSQL has to load it. */
static bool intact_found(struct pgctl *pgctl, const PGresult *result, struct override *ret_lost) {
    bool restored = false;
    pgctl->overrides.problems.count = 0;
    for (int row = 0; row < PQntuples(result); row++)
        if (strcmp(row_text(result, row, "name"), LOST) == 0)
            restored = intact_restore(pgctl, row_text(result, row, "file_name"), ret_lost) == OK;
    return restored;
}

/* Writes the blocks in pg_hba.conf and pg_ident.conf again, if they are gone. */
static void intact_look_at_hba(struct pgctl *pgctl) {
    struct error error;
    if (pgctl_server_running(pgctl) && files_write_hba(pgctl, &error) == FAILED)
        pgctl_notice(pgctl, "pg_hba.conf: %s", error.text);
}

/* ---- which setting, and what it does ---- */

/* It says for whom commits wait. */
static bool is_of_commits(const struct override *override) {
    return strcasecmp(override->name, "synchronous_standby_names") == 0 ||
           strcasecmp(override->name, "synchronous_commit") == 0;
}

/* While one of these is off, a loss of power may lose what PostgreSQL has reported as written. */
static bool is_of_disks(const struct override *override) {
    return strcasecmp(override->name, "fsync") == 0 || strcasecmp(override->name, "full_page_writes") == 0;
}

/* Of several overridden settings, the facts name the one that matters most. */
static void keep_worst(struct override *kept, const struct override *found) {
    if (kept->name[0] == '\0' || (is_of_commits(found) && !is_of_commits(kept)))
        *kept = *found;
}

/* The user may set another certificate, but without TLS no standby can connect. */
static bool ends_tls(const struct pgctl *pgctl, const struct override *override) {
    const char *value = override->value; /* off, false, no or 0, which may be shortened */
    bool is_off = strncasecmp(value, "of", 2) == 0 || (value[0] != '\0' && strchr("fFnN0", value[0]) != NULL);
    return is_off && strcasecmp(override->name, "ssl") == 0 && pgctl->config->replication.tls;
}

/* PostgreSQL does not start with a logical slot and too low a wal_level. */
static bool ends_logical_slots(const struct pgctl *pgctl, const struct override *override) {
    if (pg_has(pgctl->version->major, PG_DECODING_ON_DEMAND) && strcasecmp(override->value, "minimal") != 0)
        return false;
    return strcasecmp(override->name, "wal_level") == 0 && strcasecmp(override->value, "logical") != 0 &&
           subscribers_copies(&pgctl->subscribers) != COPY_NONE;
}

static bool is_only_for_ttorch(const struct pgctl *pgctl, const struct override *override) {
    return pgconf_is_forced(override->name) || ends_tls(pgctl, override) || ends_logical_slots(pgctl, override);
}

/* False if the line sets nothing that only ttorch may set. */
static bool read_line(const struct pgctl *pgctl, struct override *ret_override, const char *line) {
    struct override read = {0};
    const char *value = conf_read_name(line, read.name, sizeof read.name);
    if (value == NULL)
        return false;
    (void)sscanf(value + strspn(value, " =\t'"), "%47[^'\n#]", read.value); /* as it was written, for the report */
    if (!is_only_for_ttorch(pgctl, &read))
        return false;
    *ret_override = read;
    return true;
}

/* ---- telling ---- */

static void told(not_used void *user, not_used const PGresult *result, not_used const struct error *error) {}

/* The DBA who typed it reads PostgreSQL's log rather than that of ttorchd. */
static void tell_in_server_log(struct pgctl *pgctl, const char *text) {
    if (session_asking(pgctl->overrides.session))
        return;
    sql_owned char *sql = sql_format("DO $ttorch$BEGIN RAISE LOG '%%', $text$%s$text$; END$ttorch$", text);
    session_ask(pgctl->overrides.session, sql, ASK_MS, told, pgctl);
}

/* Commits may have returned that no standby has. */
static void doubt_commits(struct pgctl *pgctl, const struct override *override, nsec now) {
    if (!is_of_commits(override))
        return;
    pgctl->facts.overridden_at = now;
    pgctl->overrides.doubts++;
    pgctl->overrides.in_statements |= strcasecmp(override->name, "synchronous_commit") == 0;
}

static void tell(struct pgctl *pgctl, const struct override *override, bool was_loaded) {
    struct facts *facts = &pgctl->facts;
    char text[2 * REASON_MAX_LENGTH];
    snprintf(text, sizeof text, "%s: reverted %s = '%s' (%s)%s", pgctl->config->member, override->name, override->value,
             override->where,
             is_of_commits(override)
                 ? ". To commit without waiting, set synchronous_commit = local for the session or role"
                 : ": ttorch sets it");
    redact_text(text);
    snprintf(facts->taken_back, sizeof facts->taken_back, "%.*s", REASON_MAX_LENGTH, text);
    facts->taken_back_at = time_now();
    if (was_loaded)
        doubt_commits(pgctl, override, facts->taken_back_at);
    pgctl_notice(pgctl, "%s", facts->taken_back);
    tell_in_server_log(pgctl, facts->taken_back);
    pgctl_tell_facts(pgctl);
}

/* ---- what was written while the setting was in force ---- */

static void synced(void *user, const struct child_result *result) {
    struct pgctl *pgctl = user;
    struct error error;
    if (child_succeeded(result, &error) == FAILED)
        pgctl_notice(pgctl, "what was written without fsync may not be on disk: %s", error.text);
}

/* Syncs the files that PostgreSQL did not sync, and has it write a checkpoint, after which the WAL has whole pages
 * again. */
static void sync_disks(struct pgctl *pgctl) {
    const char *const argv[] = {HELPER, "sync-disks", pgctl->config->postgresql.data_directory, NULL};
    const struct child_config config = {
        .argv = argv, .ended = synced, .user = pgctl, .deadline_ms = NO_DEADLINE_WAITS_FOR_DISK};
    struct error error;
    pgctl->slots.checkpointed = false;
    slots_look_soon(pgctl);
    if (pgctl->overrides.syncer != NULL)
        return;
    if (child_spawn(&pgctl->overrides.syncer, pgctl->loop, &config, &error) == FAILED)
        pgctl_notice(pgctl, "what was written without fsync may not be on disk: %s", error.text);
}

static void settled(uv_timer_t *timer);

/* The guard may be away for a moment. Nobody else would load what the files say now. */
static void reload_ours(struct pgctl *pgctl, const struct override *override) {
    struct error error;
    if (guard_signal(pgctl->guard, SIGHUP, &error) == FAILED) {
        pgctl_notice(pgctl, "%s is still overridden: %s", override->name, error.text);
        doubt_commits(pgctl, override, time_now());
        pgctl_tell_facts(pgctl);
        pgctl->overrides.not_reloaded = *override;
        uv_timer_start(&pgctl->overrides.settle, settled, SETTLE_MS, 0);
        return;
    }
    if (is_of_disks(override))
        sync_disks(pgctl);
    tell(pgctl, override, true);
}

/* ---- 1. ALTER SYSTEM ---- */

/* Makes comments of the lines that override ttorch. It changes one byte of each line in place, so that nobody who reads
 * the file meanwhile finds half of it. False: there is no such line. `ret_written_us` is when the file was written
 * before. */
static bool comment_auto_conf(struct pgctl *pgctl, struct override *ret_override, uint64_t *ret_written_us) {
    struct override kept = {0}, found;
    struct stat written;
    int fd = open(STR_FORMAT("%s/" PG_AUTO_CONF, pgctl->config->postgresql.data_directory), O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return false;
    auto_free char *text = fstat(fd, &written) == 0 ? memory_zeroed((size_t)written.st_size + 1) : NULL;
    bool read_all = text != NULL && read(fd, text, (size_t)written.st_size) == written.st_size;
    for (const char *line = read_all ? text : ""; *line != '\0'; line = str_next_line(line))
        if (read_line(pgctl, &found, line) && pwrite(fd, "#", 1, line - text) == 1)
            keep_worst(&kept, &found);
    close(fd);
    if (kept.name[0] == '\0')
        return false;
    STR_SET(kept.where, "%s", "ALTER SYSTEM");
    *ret_override = kept;
    *ret_written_us = (uint64_t)written.st_mtim.tv_sec * 1000000 + (uint64_t)written.st_mtim.tv_nsec / 1000;
    return true;
}

void overrides_settle(struct pgctl *pgctl) {
    struct override found;
    uint64_t written_us;
    (void)comment_auto_conf(pgctl, &found, &written_us);
}

/* Without an answer ttorch assumes that the setting was loaded. */
static void load_time_known(void *user, const PGresult *result, not_used const struct error *error) {
    struct pgctl *pgctl = user;
    struct override found = pgctl->overrides.found;
    pgctl->overrides.found.name[0] = '\0';
    if (result == NULL || row_bool(result, 0, ONLY_COLUMN))
        reload_ours(pgctl, &found);
    else
        tell(pgctl, &found, false);
}

/* A new session knows when PostgreSQL last read its files: so whether it has loaded the line already. */
static void auto_conf_changed(struct pgctl *pgctl) {
    struct overrides *overrides = &pgctl->overrides;
    struct override found;
    uint64_t written_us;
    if (!pgctl_server_running(pgctl) || !comment_auto_conf(pgctl, &found, &written_us))
        return; /* each start looks through the file anyway */
    if (overrides->found.name[0] == '\0')
        overrides->written_us = written_us;
    keep_worst(&overrides->found, &found);
    sql_owned char *sql = sql_format("SELECT pg_conf_load_time() >= to_timestamp(%" PRIu64 ".%06" PRIu64 ")",
                                     overrides->written_us / 1000000, overrides->written_us % 1000000);
    session_drop(overrides->session);
    session_ask(overrides->session, sql, ASK_MS, load_time_known, pgctl);
}

/* ---- 2. what PostgreSQL has loaded ---- */

const char *overrides_sql(struct pgctl *pgctl) {
    char *sql = pgctl->overrides.sql;
    size_t size = sizeof pgctl->overrides.sql;
    char forced[2048] = "";
    for (unsigned i = 1; pgconf_forced(i) != NULL; i++) /* the first one, data_directory, nobody can override */
        sql_append(forced, sizeof forced, sql_format(", '%s'", pgconf_forced(i)));
    sql_store(sql, size, OVERRIDE_FIND_SQL(pgctl->pgconf_path, forced));
    sql_owned char *lost = OVERRIDE_LOST_INCLUDE_SQL(pgctl->pgconf_path);
    return sql_append(sql, size, sql_format(" UNION ALL %s", lost));
}

void overrides_found(struct pgctl *pgctl, const PGresult *result) {
    struct override kept = {0}, found, commented;
    bool in_auto_conf = false, in_conf = false;
    uint64_t written_us;
    struct error error;
    if (intact_found(pgctl, result, &found)) {
        reload_ours(pgctl, &found);
        return;
    }
    for (int row = 0; row < PQntuples(result); row++) {
        const char *file = row_text(result, row, "file_name");
        bool by_statement = strcmp(file, PG_AUTO_CONF) == 0;
        found = (struct override){0};
        snprintf(found.name, sizeof found.name, "%s", row_text(result, row, "name"));
        snprintf(found.value, sizeof found.value, "%s", row_text(result, row, "setting"));
        if (!is_only_for_ttorch(pgctl, &found))
            continue;
        if (by_statement)
            STR_SET(found.where, "%s", "ALTER SYSTEM");
        else
            snprintf(found.where, sizeof found.where, "%.40s, line %.10s", file, row_text(result, row, "sourceline"));
        keep_worst(&kept, &found);
        in_auto_conf |= by_statement;
        in_conf |= !by_statement;
    }
    if (kept.name[0] == '\0')
        return;
    if (in_auto_conf)
        (void)comment_auto_conf(pgctl, &commented, &written_us);
    if (in_conf && files_put_last(pgctl, &error) == FAILED)
        pgctl_notice(pgctl, "%s is still overridden: %s", kept.name, error.text);
    reload_ours(pgctl, &kept);
}

/* ---- ttorch.conf, which nobody else should edit ---- */

static bool has_line(const char *text, const char *line, size_t length) {
    for (const char *at = text; *at != '\0'; at = str_next_line(at))
        if (strncmp(at, line, length) == 0 && (at[length] == '\n' || at[length] == '\0'))
            return true;
    return false;
}

/* The worst line of `text` that `other` lacks, and that only ttorch may set. */
static void find_difference(const struct pgctl *pgctl, const char *text, const char *other, struct override *kept) {
    struct override found;
    for (const char *line = text; *line != '\0'; line = str_next_line(line))
        if (read_line(pgctl, &found, line) && !has_line(other, line, strcspn(line, "\n")))
            keep_worst(kept, &found);
}

void overrides_edited(struct pgctl *pgctl, const char *edited, const char *ours) {
    struct override kept = {0}, removed = {0};
    struct error error;
    find_difference(pgctl, edited, ours, &kept);
    find_difference(pgctl, ours, edited, &removed);
    removed.value[0] = '\0'; /* PostgreSQL's default, or what another file says */
    if (removed.name[0] != '\0')
        keep_worst(&kept, &removed);
    snprintf(kept.where, sizeof kept.where, "somebody has edited ttorch.conf");
    if (kept.name[0] != '\0')
        reload_ours(pgctl, &kept);
    else if (guard_signal(pgctl->guard, SIGHUP, &error) == FAILED)
        pgctl_notice(pgctl, "PostgreSQL has not loaded ttorch.conf again: %s", error.text);
}

/* ---- postgresql.conf, which people edit, and mostly reload later ---- */

/* Only lines after the last one of ttorch matter. */
static bool find_in_conf(const struct pgctl *pgctl, const char *text, struct override *ret_override) {
    struct override found;
    unsigned number = 1;
    ret_override->name[0] = '\0';
    for (const char *line = text; *line != '\0'; line = str_next_line(line), number++) {
        const char *mark = strstr(line, MANAGED_LINE);
        if (mark != NULL && memchr(line, '\n', (size_t)(mark - line)) == NULL) {
            ret_override->name[0] = '\0';
        } else if (read_line(pgctl, &found, line)) {
            snprintf(found.where, sizeof found.where, PG_CONF ", line %u", number);
            keep_worst(ret_override, &found);
        }
    }
    return ret_override->name[0] != '\0';
}

static void look_at_conf(struct pgctl *pgctl) {
    struct override found;
    struct error error;
    const char *path = STR_FORMAT("%s/" PG_CONF, pgctl->config->postgresql.data_directory);
    auto_free char *text = file_read(path);
    bool runs = pgctl_server_running(pgctl), by_main = files_by_main(pgctl);
    if (text != NULL && runs && by_main && strstr(text, MANAGED_LINE) == NULL) {
        if (pgconf_mark(pgctl->config, &pgctl->minimums, true, &error) == FAILED)
            pgctl_notice(pgctl, "%s", error.text);
    } else if (text != NULL && runs && strstr(text, MANAGED_LINE) == NULL &&
               intact_restore(pgctl, path, &found) == OK) {
        reload_ours(pgctl, &found); /* it may have been loaded meanwhile */
    } else if (text != NULL && runs && find_in_conf(pgctl, text, &found)) {
        if (files_put_last(pgctl, &error) == OK)
            tell(pgctl, &found, false);
        else
            pgctl_notice(pgctl, "%s is still overridden: %s", found.name, error.text);
    }
}

static void settled(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct override again = pgctl->overrides.not_reloaded;
    pgctl->overrides.not_reloaded.name[0] = '\0';
    if (again.name[0] != '\0' && pgctl_server_running(pgctl)) /* each start reads all files */
        reload_ours(pgctl, &again);
    look_at_conf(pgctl);
    intact_look_at_hba(pgctl);
    pgctl->probe.compared_us = 0; /* a mistake there is told before anybody loads it */
}

/* ---- watching ---- */

static void on_file_changed(uv_fs_event_t *watch, const char *name, not_used int events, int failed) {
    struct pgctl *pgctl = watch->data;
    if (failed != 0 || name == NULL || pgctl->closing)
        return;
    if (strcmp(name, PG_AUTO_CONF) == 0) {
        auto_conf_changed(pgctl);
        altered_look(pgctl);
    } else if (STR_IS_ONE_OF(name, PG_CONF, PG_HBA_CONF, PG_IDENT_CONF)) {
        uv_timer_start(&pgctl->overrides.settle, settled, SETTLE_MS, 0);
        pgctl_look_soon(pgctl); /* a reload may follow at once */
    } else if (strcmp(name, PG_BACKUP_LABEL) == 0) {
        exclusive_look(pgctl);
    }
}

/* After a clone there is another directory in the place of the one that was watched. */
void overrides_watch(struct pgctl *pgctl) {
    altered_look(pgctl);
    uv_fs_event_stop(&pgctl->overrides.watch);
    int failed =
        uv_fs_event_start(&pgctl->overrides.watch, on_file_changed, pgctl->config->postgresql.data_directory, 0);
    if (failed != 0)
        pgctl_notice(pgctl, "%s cannot be watched, so ttorch notices an overridden setting only after a reload: %s",
                     pgctl->config->postgresql.data_directory, uv_strerror(failed));
    auto_conf_changed(pgctl); /* somebody may have changed it before */
    exclusive_look(pgctl);
}

/* ---- opening ---- */

void overrides_open(struct pgctl *pgctl) {
    struct overrides *overrides = &pgctl->overrides;
    uv_fs_event_init(pgctl->loop, &overrides->watch);
    uv_timer_init(pgctl->loop, &overrides->settle);
    overrides->watch.data = overrides->settle.data = pgctl;
    overrides->session = pgctl_session(pgctl, false);
}

void overrides_close(struct pgctl *pgctl) {
    session_free(pgctl->overrides.session);
    child_cancel(&pgctl->overrides.syncer);
    uv_close((uv_handle_t *)&pgctl->overrides.watch, NULL);
    uv_close((uv_handle_t *)&pgctl->overrides.settle, NULL);
}
