#include "pgctl/rehearsal/rehearse_checks.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/mounted.h"
#include "base/path.h"
#include "base/platform/debian.h"
#include "base/platform/packages.h"
#include "base/platform/platform.h"
#include "base/platform/service.h"
#include "base/redact.h"
#include "base/str.h"
#include "config/client_tls.h"
#include "config/config.h"
#include "config/server/conf_files.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "pgctl/host/room.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/op/unblock.h"
#include "pgctl/rehearsal/differences.h"
#include "pgctl/rehearsal/published.sql.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/rehearse_checks.sql.h"
#include "pgctl/repair/fallback.h"
#include "pgctl/repair/reserve.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/settings/hba.h"
#include "pgctl/settings/password.h"
#include "pgctl/settings/text.h"
#include "pgctl/state/services.h"
#include "pgctl/watch/rehearse_reach.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"
#include "postgres/log/log_cause.h"

#define LOGIN_MS    3000 /* for an answer to a new session */
#define AGAIN_MS    1000 /* a login that fails is tried once more before anybody is told */
#define RESOLVE_MS  200
#define INODES_MANY 1000 /* enough until somebody has read the warning */

#define DELETED " (deleted)"

/* PostgreSQL must be able to read each file in the data directory. Somebody who edits or copies one as root often
 * leaves it to root. Then nobody can clone this member or rewind it, and perhaps PostgreSQL will not start again. */

bool is_settings_file(const char *name) {
    return STR_IS_ONE_OF(name, PG_CONF, PG_AUTO_CONF, PG_HBA_CONF, PG_IDENT_CONF);
}

/* The owner can change the mode himself; any other file only root can give to PostgreSQL's user. */
static void tell(struct rehearsal *rehearsal, const char *name, const struct stat *at) {
    const struct passwd *user = getpwuid(geteuid());
    const char *path = STR_FORMAT("%.80s/%.36s", rehearsal->config->postgresql.data_directory, name);
    const char *owner = user != NULL ? user->pw_name : "postgres";
    const char *remedy = at->st_uid == geteuid() ? STR_FORMAT("chmod u+rwX %s", SHELL_WORD(path))
                                                 : STR_FORMAT("chown %s %s", owner, SHELL_WORD(path));
    problem_add(&rehearsal->found, "unreadable", PROBLEM_CRITICAL, remedy, "PostgreSQL cannot read %s: %s", path,
                is_settings_file(name) ? "it will not start again" : "no member can be cloned from here");
}

/* Reports only one unreadable file. The operator who repairs it will see the others in the same place. */
void readable_check(struct rehearsal *rehearsal) {
    struct stat at, worst = {0};
    char name[NAME_MAX + 1] = "";
    DIRECTORY_FOREACH(entry, rehearsal->config->postgresql.data_directory) {
        bool is_worse = name[0] == '\0' || (is_settings_file(entry.name) && !is_settings_file(name));
        if (is_worse && faccessat(AT_FDCWD, entry.path, R_OK, AT_EACCESS) != 0 && errno == EACCES &&
            stat(entry.path, &at) == 0 && (S_ISREG(at.st_mode) || S_ISDIR(at.st_mode))) {
            STR_SET(name, "%s", entry.name);
            worst = at;
        }
    }
    if (name[0] != '\0')
        tell(rehearsal, name, &worst);
    rehearsal->next(rehearsal);
}

/* An update replaces programs and libraries, and processes go on with the old ones until they are started again: so
 * does a hole that the update has closed.
 *
 * A line is "7f00-7f01 r-xp 00000000 08:01 1234   /usr/lib/libssl.so.3 (deleted)". Only programs are executable: shared
 * memory, whose files are deleted, too, is not. */
bool process_runs_replaced(pid_t pid, char *ret_name, size_t size) {
    char line[512];
    auto_fclose FILE *maps = fopen(STR_FORMAT("/proc/%d/maps", (int)pid), "re");
    while (maps != NULL && fgets(line, sizeof line, maps) != NULL) {
        char *file = strchr(line, '/'), *deleted = strstr(line, DELETED "\n"), mode[5] = "";
        if (file != NULL && deleted != NULL && sscanf(line, "%*s %4s", mode) == 1 && mode[2] == 'x') {
            *deleted = '\0';
            str_print(ret_name, size, "%s", strrchr(file, '/') + 1);
            return true;
        }
    }
    return false;
}

/* `ret_link` (PATH_MAX) is a link in the place of a directory with data. pg_basebackup leaves such links out. */
static bool layout_find_link(const char *data_directory, char *ret_link) {
    static const char inside[] =
        "{base,base/[0-9]*,global,pg_xact,pg_multixact,pg_commit_ts,pg_twophase,pg_logical,pg_tblspc}";
    struct stat file;
    glob_t found = {0};
    bool is_link = false;
    (void)!glob(STR_FORMAT("%s/%s", data_directory, inside), GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && !is_link; i++) {
        is_link = lstat(found.gl_pathv[i], &file) == 0 && S_ISLNK(file.st_mode);
        str_print(ret_link, PATH_MAX, "%s", found.gl_pathv[i]);
    }
    globfree(&found);
    return is_link;
}

void layout_add_problems(struct problems *problems, const char *member, const char *data_directory) {
    char path[PATH_MAX];
    if (mounted_find_below(MOUNTED_TABLE, data_directory, NULL, path))
        problem_add(problems, "mount_inside", PROBLEM_WARNING, MOUNTED_REMEDY,
                    "ttorch cannot clone or restore this member, because %.120s is a mount point", path);
    if (layout_find_link(data_directory, path))
        problem_add(problems, "link_inside", PROBLEM_WARNING, "stop ttorchd there, and replace the link with its files",
                    "no member can be cloned from this one, because %.120s is a symbolic link", path);
    if (tablespaces_find_shared(data_directory, path))
        problem_add(problems, "tablespace_shared", PROBLEM_CRITICAL, STR_FORMAT("ttorch reclone %s", member),
                    "two tablespaces share %.100s, which breaks backups, and can destroy a database that is moved",
                    path);
}

struct look {
    struct problems *problems;
    const struct config *config;
    bool is_primary;
    pid_t postmaster;
};

/* Finds a parameter of `text` that `before` and `now` set differently, unless the cluster has the new value. If a line
 * was removed, the value is empty, and any value of the cluster will do. */
static bool find_edit(const struct look *look, const char *text, const char *before, const char *now,
                      struct config_parameter *ret_edit) {
    char other[sizeof ret_edit->value], *name = ret_edit->name, *value = ret_edit->value;
    for (const char *line = text; *line != '\0'; line = str_next_line(line)) {
        if (conf_read_name(line, name, sizeof ret_edit->name) == NULL || str_starts_with(name, "include"))
            continue;
        *value = *other = '\0';
        bool is_set = conf_value_in(now, name, value, sizeof other);
        if (conf_value_in(before, name, other, sizeof other) == is_set && strcmp(value, other) == 0)
            continue;
        if (!cluster_settings_value(look->config, name, look->is_primary, other, sizeof other) ||
            (is_set && strcmp(value, other) != 0))
            return true;
    }
    return false;
}

static void compare_settings(const struct look *look, const struct server *server) {
    struct config_parameter edit;
    const char *copy = STR_FORMAT("%s/postgresql/adopted.conf", look->config->data_directory);
    auto_free char *before = file_read(copy), *now = conf_gather(PLATFORM_PATH("%s", server->config_file), NULL, NULL);
    if (now == NULL || (before != NULL && strcmp(before, now) == 0))
        return;
    if (before == NULL || !(find_edit(look, now, before, now, &edit) || find_edit(look, before, before, now, &edit))) {
        (void)!file_write(copy, 0600, now, NULL); /* the next look tries again */
        return;
    }
    bool fits = *edit.value != '\0' && strlen(edit.value) < 50 && !setting_can_be_secret(edit.name) &&
                config_parameter_fault(edit.name, "") == NULL;
    problem_add(look->problems, "unused_settings", PROBLEM_WARNING,
                fits ? STR_FORMAT("ttorch config set %s=%s", edit.name, SHELL_QUOTE(edit.value))
                     : "undo that edit, and use \"ttorch config set\"",
                "the edit of %s in the files of Debian's cluster %.30s has no effect, because ttorch uses a copy",
                edit.name, server->name);
}

static void look_at_cluster(void *user, const struct server *server) {
    const struct look *look = user;
    if (!path_is_same(server->data_directory, look->config->postgresql.data_directory))
        return;
    /* With a stale number in the file, pg_lsclusters tries the port. Without the file, it says "down". */
    const char *path = PLATFORM_PATH("%s", server->pid_file), *pid = STR_FORMAT("%d\n", (int)look->postmaster);
    auto_free char *written = file_read(path);
    if (look->postmaster > 0 && (written == NULL || strcmp(written, pid) != 0))
        (void)!file_write(path, 0644, pid, NULL);
    compare_settings(look, server);
    const struct words advice = debian_advise_ending_backups(server);
    if (advice.text[0] != '\0')
        problem_add(look->problems, "debian_backups", PROBLEM_WARNING,
                    STR_FORMAT("%s # after: ttorch backup enable", advice.text),
                    "Debian's own backups of %.30s are enabled, but fail once ttorch has restarted PostgreSQL",
                    server->name);
}

/* For a server that ttorch has not restarted yet: reports Debian's default of listen_addresses. */
static void adopted_check_listening(struct problems *problems, const struct config *config, pid_t postmaster) {
    char addresses[64];
    if (listens_on(postmaster, config->postgresql.port, addresses, sizeof addresses) &&
        STR_IS_ONE_OF(addresses, "127.0.0.1", "::1", "127.0.0.1,::1") &&
        !STR_IS_ONE_OF(config->members[config->self].postgres_host, "127.0.0.1", "::1", "localhost"))
        problem_add(problems, "local_only", PROBLEM_WARNING, "ttorch restart --in-place",
                    "PostgreSQL listens only on localhost until its restart, so no router or member can connect");
}

/* Debian's cluster that ttorch has adopted still has its files in /etc/postgresql, where people and tools look.
 *
 * Lets pg_lsclusters see that `postmaster` runs, and reports an edit of those files. The first look keeps a copy of
 * them. Does nothing if no cluster of Debian names the data directory. */
static void adopted_look(struct problems *problems, const struct config *config, bool is_primary, pid_t postmaster) {
    debian_visit_clusters(0, look_at_cluster, &(struct look){problems, config, is_primary, postmaster});
}

static struct problems *found(struct rehearsal *rehearsal) { return &rehearsal->found; }

static void next(struct rehearsal *rehearsal) { rehearsal->next(rehearsal); }

/* ---- waiting, and asking once more ---- */

static void begin_again(uv_timer_t *timer) {
    struct rehearsal *rehearsal = timer->data;
    rehearse_checks[rehearsal->check].begin(rehearsal);
}

static void again_in(struct rehearsal *rehearsal, unsigned after_ms) {
    uv_timer_start(&rehearsal->pause, begin_again, after_ms, 0);
}

/* Any login may be late once, on a busy host. */
static bool tries_again(struct rehearsal *rehearsal, unsigned after_ms) {
    if (rehearsal->tries++ > 0)
        return false;
    again_in(rehearsal, after_ms);
    return true;
}

void rehearse_check_cancel(struct rehearsal *rehearsal) {
    pgctl_end_session(&rehearsal->session);
    child_cancel(&rehearsal->child);
    uv_timer_stop(&rehearsal->pause);
    reach_cancel(rehearsal);
    differences_cancel(rehearsal);
}

static void ask_anew(struct rehearsal *rehearsal, bool replication, const char *sql, session_answered *answered) {
    pgctl_end_session(&rehearsal->session);
    rehearsal->session = pgctl_session(rehearsal->pgctl, replication);
    session_ask(rehearsal->session, sql, LOGIN_MS, answered, rehearsal);
}

/* The session stays open, as a way in for later. */
static void keep_session(struct rehearsal *rehearsal, enum reserve_kind kind) {
    reserve_keep(rehearsal->pgctl, kind, rehearsal->session);
    rehearsal->session = NULL;
}

/* ---- links and mount points ---- */

static void check_layout(struct rehearsal *rehearsal) {
    layout_add_problems(found(rehearsal), rehearsal->config->member, rehearsal->config->postgresql.data_directory);
    next(rehearsal);
}

/* ---- the user's postgresql.conf ---- */

/* PostgreSQL starts without the file, and then ttorch writes one with only its own lines. */
static void check_user_settings(struct rehearsal *rehearsal) {
    const char *path = STR_FORMAT("%s/" PG_CONF, rehearsal->config->postgresql.data_directory);
    auto_free char *text = text_read(path),
                   *theirs = text != NULL ? text_without(text, NULL, NULL, MANAGED_LINE) : NULL;
    if (theirs != NULL && theirs[strspn(theirs, " \t\r\n")] == '\0') {
        problem_add(found(rehearsal), "empty_settings", PROBLEM_WARNING,
                    STR_FORMAT("restore %.100s, or copy it from another member", path),
                    "postgresql.conf is missing or empty, so PostgreSQL starts without your settings");
    }
    if (rehearsal->facts->taken_over && rehearsal->facts->server == SERVER_PRIMARY)
        adopted_check_listening(found(rehearsal), rehearsal->config, rehearsal->guard_state->postmaster_pid);
    adopted_look(found(rehearsal), rehearsal->config, rehearsal->pgconf->primary,
                 rehearsal->guard_state->postmaster_pid);
    next(rehearsal);
}

/* ---- a new session of ttorch, and whether a reload would take ttorch's settings ---- */

/* A column has file, line and mistake, or is null. */
static void take_mistake(struct rehearsal *rehearsal, const PGresult *result, const char *column,
                         enum problem_weight weight, const char *consequence) {
    char text[1024], *rest = text;
    STR_SET(text, "%s", row_text(result, 0, column));
    const char *file = strsep(&rest, "\t"), *line = strsep(&rest, "\t");
    if (rest == NULL)
        return;
    if (strcmp(column, "hba_mistake") == 0)
        redact_hba_error(rest);
    const char *name = strrchr(file, '/') != NULL ? strrchr(file, '/') + 1 : file;
    if (weight == PROBLEM_NO_TAKEOVER && unblock_is_possible(file)) /* a promotion makes that line a comment */
        weight = PROBLEM_CRITICAL;
    problem_add(found(rehearsal), "settings_file", weight,
                STR_FORMAT("%s +%.10s %.120s", packages_name_editor(), line, file), "%.40s, line %.10s: %.70s: %s",
                name, line, rest, consequence);
}

/* After a takeover PostgreSQL goes on with the file that it was started with, outside of the data directory. ttorchd
 * may not write there, so it cannot put its lines back if another program replaces that file. */
static void take_foreign_hba(struct rehearsal *rehearsal, const PGresult *result) {
    const char *user = STR_FORMAT("\n%s\n", rehearsal->config->replication.user);
    if (row_is_null(result, 0, "foreign_hba") || strstr(row_text(result, 0, "hba_users"), user) != NULL)
        return;
    problem_add(found(rehearsal), "settings_lost", PROBLEM_CRITICAL, "ttorch restart",
                "ttorch's lines are missing in %.100s, so standbys cannot connect until PostgreSQL restarts",
                row_text(result, 0, "foreign_hba"));
}

/* `is_half_dropped`: DROP DATABASE was interrupted. */
static void take_database(struct rehearsal *rehearsal, bool is_half_dropped) {
    bool is_closed = !is_half_dropped && strcmp(session_refusal(rehearsal->session), "55000") == 0;
    const char *create = "CREATE DATABASE postgres TEMPLATE template0";
    struct remedy_text remedy = sql_remedy(NULL, session_database(rehearsal->session),
                                           is_closed         ? "ALTER DATABASE postgres ALLOW_CONNECTIONS true"
                                           : is_half_dropped ? "DROP DATABASE postgres"
                                                             : create);
    if (is_half_dropped) /* one -c would be one transaction, which both statements reject */
        STR_ADD(remedy.text, " -c '%s'", create);
    problem_add(found(rehearsal), "database", PROBLEM_CRITICAL, remedy.text,
                "the database postgres %s: ttorchd uses %.60s instead",
                is_closed         ? "is closed"
                : is_half_dropped ? "is half dropped"
                                  : "cannot be used",
                session_database(rehearsal->session));
}

static void take_way_in(struct rehearsal *rehearsal, bool is_half_dropped) {
    const struct session *session = rehearsal->session;
    if (session_uses_spare_host(session))
        problem_add(found(rehearsal), "socket", PROBLEM_WARNING, "ttorch restart",
                    "PostgreSQL's socket in %.80s is missing: local clients cannot connect until PostgreSQL restarts",
                    rehearsal->config->postgresql.socket_directory);
    if (session_uses_spare_database(session))
        take_database(rehearsal, is_half_dropped);
}

static void refuse_login(struct rehearsal *rehearsal, const char *kind, enum reserve_kind reserve,
                         const struct error *error) {
    struct problems *problems = found(rehearsal);
    enum problem_weight weight = reserve_has(rehearsal->pgctl, reserve) ? PROBLEM_CRITICAL : PROBLEM_NO_TAKEOVER;
    if (problems->count > 0 && strcmp(problems->list[0].kind, "login") == 0) /* for the same reason */
        problems->list[0].no_takeover |= weight == PROBLEM_NO_TAKEOVER;
    else
        login_tell_refusal(rehearsal->pgctl, problems, kind, weight, rehearsal->session, error);
}

/* The check repeats a login that was too slow. If PostgreSQL has denied it, a second try would only delay the report.
 */
static bool logs_in_again(struct rehearsal *rehearsal) {
    return !session_is_denied(rehearsal->session) && tries_again(rehearsal, AGAIN_MS);
}

static void on_settings(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    if (result == NULL && logs_in_again(rehearsal))
        return;
    if (result == NULL && session_is_open(rehearsal->session)) {
        keep_session(rehearsal, RESERVE_SQL); /* PostgreSQL cannot read one of its files: see readable_check */
    } else if (result == NULL) {
        refuse_login(rehearsal, "login", RESERVE_SQL, error);
    } else {
        STR_SET(rehearsal->more_database, "%s", row_text(result, 0, "more_database"));
        if (!row_bool(result, 0, "is_superuser"))
            login_tell_rights(rehearsal->pgctl, found(rehearsal), PROBLEM_CRITICAL);
        take_way_in(rehearsal, row_bool(result, 0, "is_half_dropped"));
        take_foreign_hba(rehearsal, result);
        take_mistake(rehearsal, result, "syntax_mistake", PROBLEM_NO_TAKEOVER,
                     "PostgreSQL ignores all changes of settings");
        take_mistake(rehearsal, result, "value_mistake", PROBLEM_CRITICAL, "PostgreSQL will not start again");
        take_mistake(rehearsal, result, "hba_mistake", PROBLEM_CRITICAL, "PostgreSQL will not start again");
        if (row_is_null(result, 0, "hba_mistake"))
            fallback_keep_hba(rehearsal->pgctl);
        if (!session_uses_spare_database(rehearsal->session) && !reserve_has(rehearsal->pgctl, RESERVE_SQL))
            rehearsal->again |= rehearsal->facts->server == SERVER_STANDBY; /* a failover needs two kept sessions */
        keep_session(rehearsal, RESERVE_SQL);
    }
    next(rehearsal);
}

static void check_login(struct rehearsal *rehearsal) {
    ask_anew(rehearsal, false, REHEARSE_CHECKS_SETTINGS_SQL, on_settings);
}

/* ---- what an operation will ask: so that the session that is kept knows all functions of it, should a catalog be
 * locked then ---- */

static void on_prepared(void *user, not_used const PGresult *result, not_used const struct error *error) { next(user); }

static void check_questions(struct rehearsal *rehearsal) {
    if (!reserve_has(rehearsal->pgctl, RESERVE_SQL)) {
        next(rehearsal);
        return;
    }
    probe_prepare(rehearsal->pgctl);
    reserve_ask(rehearsal->pgctl, RESERVE_SQL, false, REHEARSE_CHECKS_WARM_UP_SQL, LOGIN_MS, on_prepared, rehearsal);
}

/* ---- certificates, revocation lists and ciphers ---- */

/* A server that has started without the configured certificate or libraries works for ttorch, but not for clients. */
static void rank_substitutes(struct rehearsal *rehearsal) {
    const char *names = rehearsal->fallback->names;
    Problem *problem = (Problem *)problem_of_kind(found(rehearsal)->list, found(rehearsal)->count, "refused_settings");
    if (problem != NULL)
        problem->unfit = strstr(names, "ssl_cert_file") != NULL || strstr(names, "ssl_key_file") != NULL ||
                         strstr(names, "shared_preload_libraries") != NULL;
}

static void check_tls(struct rehearsal *rehearsal) {
    rank_substitutes(rehearsal);
    server_log_judge_tls(rehearsal->pgctl, &rehearsal->keeps_former_tls);
    if (rehearsal->keeps_former_tls)
        problem_add(
            found(rehearsal), "settings_file", PROBLEM_UNFIT,
            "correct what PostgreSQL's log names before \"SSL configuration was not reloaded\", and reload",
            "PostgreSQL has rejected its ssl_* settings: it uses its former certificates and revocation lists, and "
            "may not start again");
    next(rehearsal);
}

/* ---- the WAL summarizer of PostgreSQL 17: no WAL is removed before it has read it ---- */

static void on_summarizer(void *user, const PGresult *result, not_used const struct error *error) {
    if (result != NULL && PQntuples(result) == 1)
        problem_add(found(user), "summarizer", PROBLEM_WARNING, "ttorch config set summarize_wal=off",
                    "the WAL summarizer is %s behind, and PostgreSQL keeps all that WAL",
                    row_text(result, 0, ONLY_COLUMN));
    next(user);
}

static void check_summarizer(struct rehearsal *rehearsal) {
    if (!pg_has(rehearsal->server_version / 10000, PG_WAL_SUMMARIZER) || !reserve_has(rehearsal->pgctl, RESERVE_SQL)) {
        next(rehearsal);
        return;
    }
    reserve_ask(rehearsal->pgctl, RESERVE_SQL, false, REHEARSE_CHECKS_SUMMARIZER_LAG_SQL, LOGIN_MS, on_summarizer,
                rehearsal);
}

/* ---- a WAL sender ---- */

/* New sessions for replication cost more than all else here. While nothing changes, only some rounds have them; but one
 * that was refused is tried again in each. Each of the other members has its turn in the first rounds after a change.
 */
#define SELDOM 5

static bool is_due(const struct rehearsal *rehearsal, bool was_refused, unsigned first_rounds) {
    return rehearsal->tries > 0 || was_refused || rehearsal->rounds < first_rounds || rehearsal->rounds % SELDOM == 0;
}

static void on_identified(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    if (result == NULL && logs_in_again(rehearsal))
        return;
    rehearsal->sender_refused = result == NULL;
    if (result == NULL)
        refuse_login(rehearsal, "wal_sender", RESERVE_REPLICATION, error);
    else if (rehearsal->facts->server == SERVER_STANDBY)
        keep_session(rehearsal, RESERVE_REPLICATION);
    else
        reserve_keep(rehearsal->pgctl, RESERVE_REPLICATION,
                     NULL); /* people would see it in pg_stat_replication, for nothing */
    pgctl_end_session(&rehearsal->session);
    next(rehearsal);
}

static void check_wal_sender(struct rehearsal *rehearsal) {
    if (is_due(rehearsal, rehearsal->sender_refused, 1))
        ask_anew(rehearsal, true, "IDENTIFY_SYSTEM", on_identified);
    else
        next(rehearsal);
}

/* ---- PostgreSQL's programs ---- */

static struct words advise_reinstall(const struct rehearsal *rehearsal) {
    return packages_reinstall_server(rehearsal->server_version / 10000, rehearsal->config->postgresql.bin_directory);
}

static void on_version(void *user, const struct child_result *result) {
    struct rehearsal *rehearsal = user;
    unsigned version;
    if (result->timed_out) { /* a busy host: the next round asks again */
        rehearsal->programs = 0;
        next(rehearsal);
        return;
    }
    if (version_parse(&version, result->output, NULL) == FAILED || version / 10000 != rehearsal->server_version / 10000)
        problem_add(&rehearsal->outdated, "programs", PROBLEM_CRITICAL, advise_reinstall(rehearsal).text,
                    "the programs in %.60s do not belong to PostgreSQL %u: it cannot start again",
                    rehearsal->config->postgresql.bin_directory, rehearsal->server_version / 10000);
    problems_join(found(rehearsal), &rehearsal->outdated);
    next(rehearsal);
}

/* Changes when a package is installed over them. */
static uint64_t fingerprint(struct rehearsal *rehearsal) {
    char path[PATH_MAX];
    uint64_t all = 0;
    struct stat at;
    for (const char *const *name = postgresql_programs; *name != NULL; name++)
        if (stat(pgctl_program(rehearsal->pgctl, *name, path), &at) == 0 && access(path, X_OK) == 0)
            all = all * 31 + at.st_ino + (uint64_t)at.st_mtim.tv_sec;
        else
            problem_add(found(rehearsal), "programs", PROBLEM_CRITICAL, advise_reinstall(rehearsal).text,
                        "%.100s is missing: PostgreSQL could not start again", path);
    return all;
}

/* PostgreSQL itself goes on with what it was started with. */
static void check_replaced(struct rehearsal *rehearsal) {
    char name[80];
    if (!process_runs_replaced(rehearsal->guard_state->postmaster_pid, name, sizeof name))
        return;
    problem_add(found(rehearsal), "replaced", PROBLEM_WARNING,
                STR_FORMAT("ttorch restart %s", rehearsal->config->member),
                "PostgreSQL still runs the old %s, which an update has replaced: restart it", name);
}

static void check_programs(struct rehearsal *rehearsal) {
    check_replaced(rehearsal);
    char program[PATH_MAX];
    const char *const argv[] = {pgctl_program(rehearsal->pgctl, "postgres", program), "--version", NULL};
    struct child_config config = {.argv = argv, .deadline_ms = LOGIN_MS, .ended = on_version, .user = rehearsal};
    uint64_t programs = fingerprint(rehearsal);
    bool known = programs == rehearsal->programs || found(rehearsal)->count > 0;
    if (!known) {
        rehearsal->programs = programs;
        memset(&rehearsal->outdated, 0, sizeof rehearsal->outdated);
    }
    if (!known && child_spawn(&rehearsal->child, rehearsal->loop, &config, NULL) == OK)
        return;
    problems_join(found(rehearsal), &rehearsal->outdated);
    next(rehearsal);
}

/* ---- disks ---- */

/* Writes a page into a file without a name, which is gone when it is closed. */
static bool can_write(const char *directory) {
    static const char page[4096];
    int fd = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno == EOPNOTSUPP || errno == EISDIR; /* this file system knows no such files */
    bool written = write(fd, page, sizeof page) == sizeof page;
    int cause = errno;
    close(fd);
    errno = cause;
    return written;
}

static void check_directory(struct rehearsal *rehearsal, const char *directory) {
    struct statvfs at;
    const char *remedy = STR_FORMAT("df -h %.60s; df -i %.60s", directory, directory);
    const struct room *room = &rehearsal->facts->room;
    bool has_remedy = room->remedy[0] != '\0' && !room->no_files && room_of(directory).device == room->device;
    if (!can_write(directory))
        problem_add(found(rehearsal), "disk", PROBLEM_NO_TAKEOVER,
                    errno == ENOSPC && has_remedy ? room->remedy : remedy, "cannot write to %.100s: %s", directory,
                    strerror(errno));
    else if (statvfs(directory, &at) == 0 && at.f_files > 0 && at.f_favail < INODES_MANY)
        problem_add(found(rehearsal), "inodes", PROBLEM_CRITICAL, remedy,
                    "the file system of %.100s has almost no free inodes", directory);
}

/* A failover can do with the spare files, but ttorchd and PostgreSQL need space here to start. */
static void check_own_directory(struct rehearsal *rehearsal) {
    const char *directory = rehearsal->config->data_directory;
    struct room room = room_of(directory);
    if (room.size == 0 || room.device == rehearsal->facts->room.device || room.left >= ROOM_FULL_BYTES ||
        room.left >= room.size / 10)
        check_directory(rehearsal, STR_FORMAT("%s/postgresql", directory));
    else
        problem_add(found(rehearsal), room.no_files ? "inodes" : "disk", PROBLEM_CRITICAL,
                    STR_FORMAT("df -h %.60s; df -i %.60s", directory, directory),
                    "the disk of %.100s has almost no free %s, so a restart can fail", directory,
                    room.no_files ? "inodes" : "space");
}

static void check_disks(struct rehearsal *rehearsal) {
    check_directory(rehearsal, rehearsal->config->postgresql.data_directory);
    check_directory(rehearsal, STR_FORMAT("%s/pg_wal", rehearsal->config->postgresql.data_directory));
    check_own_directory(rehearsal);
    next(rehearsal);
}

/* ---- the standbys' login, at the server of another member ---- */

static void refuse_peer(struct rehearsal *rehearsal, const struct slot *peer, const char *why, bool refused) {
    const char *remedy =
        refused ? STR_FORMAT("on %s: %s", peer->member, service_advise("reload", rehearsal->config->file).text)
                : STR_FORMAT("let this host reach TCP port %u of %.80s", peer->port, peer->host);
    problem_add_at(found(rehearsal), "standby_login", PROBLEM_CRITICAL,
                   refused ? REMEDY_AT_NAMED_HOST : REMEDY_AT_PROBLEM, remedy,
                   "it cannot log in to %s as %.30s, so it could not follow it as primary: %.90s", peer->member,
                   rehearsal->config->replication.user, log_skip_to_fatal(why));
}

static unsigned count_running_peers(const struct slots *slots) {
    unsigned count = 0;
    for (unsigned i = 0; i < slots->count; i++)
        count += slots->list[i].answers;
    return count;
}

static void on_peer(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    const struct slots *slots = &rehearsal->slots->wanted;
    const char *refusal = session_refusal(rehearsal->session);
    bool starts = strcmp(refusal, "57P03") == 0;
    if (result == NULL && !starts && rehearsal->peer < slots->count &&
        rehearse_take_second_try(rehearsal, slots->list[rehearsal->peer].id)) {
        rehearsal->tries++;
        again_in(rehearsal, SECOND_TRY_MS);
        return;
    }
    rehearsal->peer_refused = result == NULL && !starts;
    if (rehearsal->peer_refused && rehearsal->peer < slots->count)
        refuse_peer(rehearsal, &slots->list[rehearsal->peer], error->text, refusal[0] != '\0');
    else
        rehearsal->peer++; /* one that refuses is tried again, until it does not */
    pgctl_end_session(&rehearsal->session);
    if (rehearsal->full_round > 0 && !rehearsal->peer_refused && ++rehearsal->peers_tried < count_running_peers(slots))
        again_in(rehearsal, 0);
    else
        next(rehearsal);
}

static void log_in_there(struct rehearsal *rehearsal, const struct slot *peer, const char *address) {
    const struct session_config login = {
        .host = address, .port = (uint16_t)peer->port, .tls = peer->tls, .replication = true};
    pgctl_end_session(&rehearsal->session);
    rehearsal->session = password_session(rehearsal->loop, rehearsal->config, login);
    if (rehearsal->session != NULL)
        session_ask(rehearsal->session, "IDENTIFY_SYSTEM", LOGIN_MS, on_peer, rehearsal);
    else
        next(rehearsal);
}

/* The next one whose server runs; NULL = there is none. */
static const struct slot *find_peer(struct rehearsal *rehearsal) {
    const struct slots *slots = &rehearsal->slots->wanted;
    for (unsigned turn = 0; turn < slots->count; turn++, rehearsal->peer++) {
        rehearsal->peer %= slots->count;
        if (slots->list[rehearsal->peer].answers && !reach_has_failed(rehearsal->pgctl, &slots->list[rehearsal->peer]))
            return &slots->list[rehearsal->peer];
    }
    return NULL;
}

static void check_peer(struct rehearsal *rehearsal) {
    const struct slot *peer = find_peer(rehearsal);
    struct sockaddr_storage address;
    char text[64];
    if (peer == NULL || !is_due(rehearsal, rehearsal->peer_refused, rehearsal->slots->wanted.count)) {
        next(rehearsal);
        return;
    }
    if (strcmp(rehearsal->peer_host, peer->host) != 0) {
        resolver_close(&rehearsal->resolver);
        memset(&rehearsal->resolver, 0, sizeof rehearsal->resolver);
        STR_SET(rehearsal->peer_host, "%s", peer->host);
    }
    switch (resolve(&rehearsal->resolver, peer->host, (uint16_t)peer->port, &address)) {
    case RESOLVING:
        again_in(rehearsal, RESOLVE_MS);
        return;
    case UNRESOLVED:
        rehearsal->peer_refused = true;
        refuse_peer(rehearsal, peer, rehearsal->resolver.why, false);
        next(rehearsal);
        return;
    case RESOLVED:
        break;
    }
    if (getnameinfo((struct sockaddr *)&address, sizeof address, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0)
        log_in_there(rehearsal, peer, text);
    else
        next(rehearsal);
}

/* ---- the primary's settings ---- */

/* A primary that cannot be reached would only delay the end of this round, and so the report of that. */
static void check_differences(struct rehearsal *rehearsal) {
    const struct upstream_address *upstream = &rehearsal->facts->upstream;
    bool is_unreached = false;
    EACH_ITEM(const struct slot, peer, rehearsal->slots->wanted.list, rehearsal->slots->wanted.count)
        if (peer->port == upstream->port && strcmp(peer->host, upstream->host) == 0)
            is_unreached = reach_has_failed(rehearsal->pgctl, peer);
    if (!is_unreached) {
        differences_check(rehearsal);
        return;
    }
    problems_join(found(rehearsal), &rehearsal->differences);
    next(rehearsal);
}

/* ---- the published URLs ---- */

/* A check of the rehearsal: the database and the role in the published URLs exist, and accept logins and writes. */

#define ASK_MS  3000
#define HEX_MAX 128 /* for a name of PostgreSQL */

#define READ_ONLY "default_transaction_read_only"

struct obstacle {
    const char *column, *text;
    const char *before, *after; /* the SQL around the name */
};

static const struct obstacle of_database[] = {
    {"no_database",
     "does not exist: after a DROP, first run \"ttorch backup search\"; otherwise create it, or correct "
     "publish.database",
     "CREATE DATABASE ", ""},
    {"closed", "accepts no logins", "ALTER DATABASE ", " ALLOW_CONNECTIONS true"},
    {"database_limit", "accepts no logins: its connection limit is 0", "ALTER DATABASE ", " CONNECTION LIMIT -1"},
    {0},
};

static const struct obstacle of_role[] = {
    {"no_role", "does not exist: create it, or correct publish.user", "CREATE ROLE ", " LOGIN"},
    {"no_login", "accepts no logins", "ALTER ROLE ", " LOGIN"},
    {"role_limit", "accepts no logins: its connection limit is 0", "ALTER ROLE ", " CONNECTION LIMIT -1"},
    {"expired", "accepts no logins with its expired password", "ALTER ROLE ", " VALID UNTIL 'infinity'"},
    {0},
};

static const char *encode_name(const char *name, char ret_hex[static HEX_MAX]) {
    ret_hex[0] = '\0';
    for (; *name != '\0'; name++)
        str_append(ret_hex, HEX_MAX, "%02x", (unsigned char)*name);
    return ret_hex;
}

/* Another check covers the database postgres. */
static bool names_own_database(const struct config *config) {
    return !STR_IS_ONE_OF(config->publish.database, "", "postgres");
}

static void report(struct rehearsal *rehearsal, const char *remedy, const char *text) {
    problem_add(&rehearsal->found, "published_login", PROBLEM_WARNING, remedy, "the published URLs %s", text);
}

static void judge_name(struct rehearsal *rehearsal, const PGresult *result, const struct obstacle *obstacle,
                       const char *noun, const char *name) {
    while (obstacle->column != NULL && !row_bool(result, 0, obstacle->column))
        obstacle++;
    if (obstacle->column == NULL)
        return;
    sql_owned char *sql = sql_format("%s%s%s", obstacle->before, sql_remedy_name(name).text, obstacle->after);
    report(rehearsal, sql_remedy(NULL, NULL, sql).text,
           STR_FORMAT("name the %s \"%.63s\", which %s", noun, name, obstacle->text));
}

static void report_revoked(struct rehearsal *rehearsal) {
    const struct remedy_text database = sql_remedy_name(rehearsal->config->publish.database);
    const struct remedy_text role = sql_remedy_name(rehearsal->config->publish.user);
    sql_owned char *sql = sql_format("GRANT CONNECT ON DATABASE %s TO %s", database.text, role.text);
    report(rehearsal, sql_remedy(NULL, NULL, sql).text,
           STR_FORMAT("name the role %s, which may not connect to %s", role.text, database.text));
}

/* ttorch itself rejects all clients for a moment, such as after a crash or during an upgrade. */
static bool has_usual_rules(const struct rehearsal *rehearsal) {
    return !*rehearsal->hidden && !rehearsal->facts->hidden;
}

/* psql asks for the password, and would hash it with MD5 if that is the server's default. */
static struct remedy_text advise_password(const char *quoted_role) {
    return sql_remedy("-c \"SET password_encryption = 'scram-sha-256'\"", NULL,
                      STR_FORMAT("\\password %s", quoted_role));
}

static void judge_authentication(struct rehearsal *rehearsal, const PGresult *result) {
    const struct remedy_text database = sql_remedy_name(rehearsal->config->publish.database);
    const struct remedy_text role = sql_remedy_name(rehearsal->config->publish.user);
    if (row_bool(result, 0, "no_rule"))
        report(rehearsal, "ttorch config edit",
               STR_FORMAT("name the role %s, which no rule of pg_hba.conf admits to %s over TCP", role.text,
                          database.text));
    else if (row_bool(result, 0, "no_password"))
        report(rehearsal, advise_password(role.text).text,
               STR_FORMAT("name the role %s, which has no password, but pg_hba.conf requires one", role.text));
    else if (row_bool(result, 0, "md5_password"))
        report(rehearsal, advise_password(role.text).text,
               STR_FORMAT("name the role %s, which has an MD5 password, but pg_hba.conf requires SCRAM", role.text));
}

/* If the URLs name no role, the clients may use a role or a database that is exempt from the setting. */
static bool are_clients_read_only(const struct config *config, const PGresult *result) {
    if (!row_bool(result, 0, "read_only"))
        return false;
    if (config->publish.user[0] != '\0')
        return true;
    return row_bool(result, 0, "by_database") ? names_own_database(config) : !row_bool(result, 0, "has_writers");
}

/* The setting can apply to the operator's session too, so its transaction asks for READ WRITE. */
static struct remedy_text advise_writing(const struct config *config, const PGresult *result) {
    if (row_is_null(result, 0, "by_role"))
        return row_bool(result, 0, "by_alter_system")
                   ? (struct remedy_text){"ttorch psql -c 'ALTER SYSTEM RESET " READ_ONLY
                                          "' -c 'SELECT pg_reload_conf()'"}
                   : (struct remedy_text){"ttorch config set " READ_ONLY "=off"};
    const char *in_database = STR_FORMAT(" IN DATABASE %s", sql_remedy_name(config->publish.database).text);
    sql_owned char *sql =
        sql_format("BEGIN READ WRITE; ALTER ROLE %s%s RESET " READ_ONLY "; COMMIT",
                   row_bool(result, 0, "by_role") ? sql_remedy_name(config->publish.user).text : "ALL",
                   row_bool(result, 0, "by_database") ? in_database : "");
    return sql_remedy(NULL, NULL, sql);
}

static void on_names(void *user, const PGresult *result, const struct error *error) {
    struct rehearsal *rehearsal = user;
    const struct config *config = rehearsal->config;
    (void)error; /* other checks report a session that fails */
    if (result != NULL && names_own_database(config))
        judge_name(rehearsal, result, of_database, "database", config->publish.database);
    if (result != NULL && config->publish.user[0] != '\0')
        judge_name(rehearsal, result, of_role, "role", config->publish.user);
    if (result != NULL && row_bool(result, 0, "revoked"))
        report_revoked(rehearsal);
    if (result != NULL && has_usual_rules(rehearsal))
        judge_authentication(rehearsal, result);
    if (result != NULL && are_clients_read_only(config, result))
        report(rehearsal, advise_writing(config, result).text,
               "lead to read-only sessions, because " READ_ONLY " is on");
    rehearsal->next(rehearsal);
}

/* All members have the same roles and databases, so only the primary reports. */
static void published_check(struct rehearsal *rehearsal) {
    const struct config *config = rehearsal->config;
    const struct client_tls tls = client_tls_read(config->publish.options);
    char database[HEX_MAX], role[HEX_MAX];
    bool is_primary = rehearsal->facts->server == SERVER_PRIMARY;
    if (is_primary && config->postgresql.require_tls && strcmp(tls.mode, "disable") == 0)
        report(rehearsal, "remove sslmode=disable from publish.options",
               "have sslmode=disable, but postgresql.require_tls rejects such clients");
    if (is_primary && reserve_has(rehearsal->pgctl, RESERVE_SQL)) {
        sql_owned char *sql =
            PUBLISHED_NAMES_SQL(encode_name(config->publish.database, database),
                                encode_name(config->publish.user, role), has_usual_rules(rehearsal) ? "true" : "false");
        reserve_ask(rehearsal->pgctl, RESERVE_SQL, false, sql, ASK_MS, on_names, rehearsal);
    } else
        rehearsal->next(rehearsal);
}

/* ---- the table ---- */

const struct check rehearse_checks[] = {
    {"files of the data directory", readable_check},
    {"links and mount points", check_layout},
    {"the user's postgresql.conf", check_user_settings},
    {"a new session, and the settings files", check_login},
    {"the questions of a failover", check_questions},
    {"the settings of the last start", fallback_check},
    {"a WAL sender", check_wal_sender},
    {"the settings of TLS", check_tls},
    {"the WAL summarizer", check_summarizer},
    {"PostgreSQL's programs", check_programs},
    {"disks", check_disks},
    {"the login of the published URLs", published_check},
    {"what the applications need", serving_check},
    {"the way to the other members", check_reach},
    {"the standbys' login at another member", check_peer},
    {"the primary's settings", check_differences},
    {NULL, NULL},
};
