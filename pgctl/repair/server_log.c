#include "pgctl/repair/server_log.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/subtree.h"
#include "base/redact.h"
#include "base/str.h"
#include "pgctl/host/room.h"
#include "pgctl/state/internal.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"

#define NEWEST        8192
#define START_WITHIN  (64 << 10) /* bytes of the log; a record of JSON is long */
#define RELOAD_WITHIN (1 << 20)  /* bytes of the log */

#define COPY_MOST (16 << 20) /* bytes at one look, so that the loop goes on; older ones are skipped */

/* For the next daemon. A pattern of logrotate such as "*.log*" must not match it. */
#define POSITION_PATH(pgctl) STR_FORMAT("%s/postgresql/rotated", (pgctl)->config->data_directory)
#define POSITION             "%d %lu %ld" /* the writer's pid, because inodes are used again; inode; offset */

static off_t load_position(const struct pgctl *pgctl, pid_t writer, ino_t inode) {
    struct rotated_log stored;
    pid_t pid;
    auto_free char *text = file_read(POSITION_PATH(pgctl));
    bool is_read = text != NULL && sscanf(text, POSITION, &pid, &stored.inode, &stored.copied) == 3;
    return is_read && pid == writer && stored.inode == inode ? stored.copied : 0;
}

/* Returns the offset up to which it has copied. */
static off_t copy_lines(int from, off_t at, off_t end, const char *path) {
    char bytes[64 << 10];
    auto_close int to = guard_open_log(path);
    if (to < 0)
        return at;
    for (ssize_t length; at < end && (length = pread(from, bytes, sizeof bytes, at)) > 0; at += length)
        if ((length = write(to, bytes, (size_t)length)) <= 0)
            break;
    return at;
}

/* A file that still has a name is the user's archive, so it keeps as much as a log does. A hole moves no offset. */
static void free_copied(struct pgctl *pgctl, int fd, bool has_name) {
    struct rotated_log *log = &pgctl->space.log;
    struct room room = room_of(pgctl->config->data_directory);
    off_t limit = log_choose_limit(&room), old = has_name ? log->copied - limit : log->copied;
    if (old > 0 && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, old) != 0 && errno == EOPNOTSUPP &&
        log->copied > limit && ftruncate(fd, 0) == 0)
        log->copied = 0;
}

/* Keeps postgresql.log going after a program such as logrotate has renamed or removed it. The guard and PostgreSQL
 * cannot reopen their stderr, so ttorchd copies the new lines from the former file, and limits the size of that one. */
void rotated_log_continue(struct pgctl *pgctl) {
    struct rotated_log *log = &pgctl->space.log;
    struct stat written, named;
    bool is_adopted = pgctl->facts.taken_over; /* its log is not ours, as long as it has any name */
    pid_t writer = is_adopted ? pgctl->guard_state.postmaster_pid : pgctl->guard_state.guard_pid;
    const char *path = STR_FORMAT("/proc/%d/fd/2", (int)writer);
    if (!pgctl->guard_state.connected || stat(path, &written) != 0 || !S_ISREG(written.st_mode))
        return;
    if (is_adopted ? written.st_nlink > 0 : stat(pgctl->log_path, &named) == 0 && named.st_ino == written.st_ino) {
        *log = (struct rotated_log){written.st_ino, written.st_size};
        return;
    }
    if (log->inode != written.st_ino)
        *log = (struct rotated_log){written.st_ino, load_position(pgctl, writer, written.st_ino)};
    int fd = log->copied != written.st_size ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    off_t begin = log->copied < written.st_size ? log->copied : 0, earliest = written.st_size - COPY_MOST;
    log->copied = copy_lines(fd, begin > earliest ? begin : earliest, written.st_size, pgctl->log_path);
    free_copied(pgctl, fd, written.st_nlink > 0);
    close(fd);
    const struct file_options options = {.mode = 0600, .uid = (uid_t)-1, .gid = (gid_t)-1, .no_fsync = true};
    (void)!file_replace(POSITION_PATH(pgctl), &options, STR_FORMAT(POSITION, (int)writer, log->inode, log->copied),
                        NULL);
}

/* PostgreSQL names the files of its collector there. It removes the list when it starts without one. */
static bool find_list(const struct pgctl *pgctl, char *ret_path, struct stat *ret_at) {
    path_format(ret_path, PATH_MAX, "%s/current_logfiles", pgctl->config->postgresql.data_directory);
    return stat(ret_path, ret_at) == 0;
}

static bool find_collected(const struct pgctl *pgctl, const char *destination, char ret_path[static PATH_MAX]) {
    char list[PATH_MAX], name[PATH_MAX];
    struct stat at;
    auto_free char *text = find_list(pgctl, list, &at) ? file_read(list) : NULL;
    bool is_named = false;
    for (const char *line = text; line != NULL && *line != '\0' && !is_named; line = str_next_line(line))
        is_named = str_starts_with(line, destination) && sscanf(line, "%*s %4095[^\n]", name) == 1;
    if (is_named)
        str_print(ret_path, PATH_MAX, "%s",
                  name[0] == '/' ? name : STR_FORMAT("%s/%s", pgctl->config->postgresql.data_directory, name));
    return is_named;
}

/* A server that was adopted while it ran keeps its former log, such as Debian's, until its next start. */
static bool find_former_log(const struct pgctl *pgctl, char ret_path[static PATH_MAX]) {
    struct stat file;
    const char *link = STR_FORMAT("/proc/%d/fd/2", (int)pgctl->guard_state.postmaster_pid);
    return pgctl->facts.taken_over && path_read_link(link, ret_path, PATH_MAX) && stat(ret_path, &file) == 0 &&
           S_ISREG(file.st_mode);
}

/* The collector writes each message to all of its files. Those with columns are safer to read. */
enum log_format server_log_find(const struct pgctl *pgctl, char ret_path[static PATH_MAX]) {
    if (find_collected(pgctl, "jsonlog", ret_path))
        return LOG_FORMAT_JSON;
    if (find_collected(pgctl, "csvlog", ret_path))
        return LOG_FORMAT_CSV;
    if (!find_collected(pgctl, "stderr", ret_path) && !find_former_log(pgctl, ret_path))
        str_print(ret_path, PATH_MAX, "%s", pgctl->log_path);
    return LOG_FORMAT_TEXT;
}

#define COLLECTED "%s/log"
#define SET_ASIDE "%s.ttorch-log"

/* If an earlier try has moved them, the directory has the source's logs now. */
void server_log_set_aside(const struct pgctl *pgctl) {
    const char *data = pgctl->config->postgresql.data_directory;
    struct stat info;
    if (lstat(STR_FORMAT(COLLECTED, data), &info) == 0 && S_ISDIR(info.st_mode) &&
        !file_exists(STR_FORMAT(SET_ASIDE, data)))
        (void)rename(STR_FORMAT(COLLECTED, data), STR_FORMAT(SET_ASIDE, data));
}

static void put_back(struct pgctl *pgctl) {
    const char *data = pgctl->config->postgresql.data_directory;
    const char *own = STR_FORMAT(SET_ASIDE, data), *place = STR_FORMAT(COLLECTED, data);
    if (file_exists(own) && (subtree_remove(place, NULL) == FAILED || rename(own, place) != 0))
        pgctl_notice(pgctl, "PostgreSQL's earlier logs stay in %s", own);
}

void server_log_begin(struct pgctl *pgctl) {
    char list[PATH_MAX];
    struct stat log;
    put_back(pgctl);
    rotated_log_continue(pgctl);
    pgctl->op.log_offset = stat(pgctl->log_path, &log) == 0 ? (long)log.st_size : 0;
    pgctl->op.logs_at = find_list(pgctl, list, &log) ? log.st_mtim : (struct timespec){0};
}

/* ---- reading it as English text ---- */

#define STARTING_FORMAT "starting %s" /* in the catalog */

struct excerpt {
    const char *path;
    enum log_format format;
    off_t begin;
    size_t most;              /* bytes at the end of the file */
    const char *const *words; /* only messages that have one of them are translated; NULL ends the list */
};

/* The caller frees the result. */
static char *read_in_english(struct pgctl *pgctl, struct excerpt excerpt) {
    struct log_language language = {0};
    char locale[sizeof language.locale], catalogs[PATH_MAX], *text = memory_resize(NULL, excerpt.most, 1);
    unsigned major = pgctl->server_version / 10000;
    if (!pgconf_read_altered(pgctl->config->postgresql.data_directory, "lc_messages", locale, sizeof locale))
        STR_SET(locale, "%s", pgconf_is_starting(&pgctl->pgconf) ? "C" : pgctl->clients.log.language.locale);
    layout_find_catalogs(pgctl->config->postgresql.bin_directory, catalogs, sizeof catalogs);
    (void)log_language_load(&language, locale, catalogs, major);
    struct log_catalog catalog = log_catalog_load(locale, catalogs, major, excerpt.words);
    rotated_log_continue(pgctl);
    (void)log_file_read_end(excerpt.path, excerpt.begin, text, excerpt.most);
    char *plain = log_records_normalize(text, excerpt.format, &language, &catalog);
    log_catalog_free(&catalog);
    free(text);
    return plain;
}

static const char *find_last(const char *text, const char *words) {
    const char *last = NULL;
    for (const char *found = text; (found = strstr(found, words)) != NULL; found++)
        last = found;
    return last;
}

static const char *skip_former_runs(const char *text) {
    const char *start = find_last(text, "starting PostgreSQL");
    return start != NULL ? start : text;
}

/* False if PostgreSQL has no collector, or has ended before it had one. */
static bool is_collected(const struct pgctl *pgctl) {
    char path[PATH_MAX];
    struct stat at;
    return find_list(pgctl, path, &at) && memcmp(&at.st_mtim, &pgctl->op.logs_at, sizeof at.st_mtim) != 0 &&
           find_collected(pgctl, "", path);
}

/* Returns the lines of the guard's log, and then the collector's. The caller frees them. */
static char *read_start(struct pgctl *pgctl, const char *wanted) {
    const char *const words[] = {wanted, STARTING_FORMAT, NULL};
    char path[PATH_MAX];
    char *own = read_in_english(
        pgctl, (struct excerpt){pgctl->log_path, LOG_FORMAT_TEXT, pgctl->op.log_offset, START_WITHIN, words});
    if (!is_collected(pgctl))
        return own;
    auto_free char *collected =
        read_in_english(pgctl, (struct excerpt){path, server_log_find(pgctl, path), 0, START_WITHIN, words});
    char *both = memory_format("%s%s", own, skip_former_runs(collected));
    free(own);
    return both;
}

bool server_log_has(struct pgctl *pgctl, const char *text) {
    auto_free char *log = read_start(pgctl, text);
    return strstr(log, text) != NULL;
}

bool server_log_is_elsewhere(struct pgctl *pgctl) {
    return !is_collected(pgctl) && server_log_has(pgctl, "ending log output to stderr");
}

void server_log_read(struct pgctl *pgctl, char *ret_text, size_t size) {
    auto_free char *log = read_start(pgctl, "");
    size_t length = strlen(log);
    str_print(ret_text, size, "%s", length < size ? log : log + length - size + 1);
}

/* The guard's log may have been shortened since the start, so its offset says nothing. */
void server_log_judge_tls(struct pgctl *pgctl, bool *ret_has_failed) {
    static const char reloads[] = "received SIGHUP, reloading configuration files";
    static const char fails[] = "SSL configuration was not reloaded";
    static const char *const words[] = {reloads, fails, STARTING_FORMAT, NULL};
    char path[PATH_MAX];
    auto_free char *log =
        read_in_english(pgctl, (struct excerpt){path, server_log_find(pgctl, path), 0, RELOAD_WITHIN, words});
    const char *reload = find_last(skip_former_runs(log), reloads);
    if (reload != NULL)
        *ret_has_failed = strstr(reload, fails) != NULL;
}

/* ---- why it has ended ---- */

/* Before and after a path in quotation marks; PostgreSQL's user and the path follow the command. */
static const struct cause {
    const char *before, *after, *command;
} causes[] = {
    {"directory ", " does not exist", "install -d -m 0700 -o "}, /* of a tablespace */
    {"data directory ", " has wrong ownership", "chown -R "},
};

bool server_log_remedy(const char *line, char *ret_remedy, size_t size) {
    const struct passwd *user = getpwuid(geteuid());
    char path[100];
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
        const char *at = log_find_message(line, LABEL_FATAL);
        at = at != NULL && str_starts_with(at, causes[i].before) ? at + strlen(causes[i].before) : NULL;
        if (at == NULL || sscanf(at, "\"%99[^\"]\"", path) != 1 ||
            !str_starts_with(at + strlen(path) + 2, causes[i].after))
            continue;
        str_print(ret_remedy, size, "%s%s %s", causes[i].command, user != NULL ? user->pw_name : "postgres",
                  SHELL_WORD(path));
        return true;
    }
    return false;
}

/* `ttorch reclone` would not help, and replace a whole data directory for nothing. */
static void take_cause(struct pgctl *pgctl, const char *line) {
    char remedy[sizeof((Problem *)0)->remedy];
    memset(&pgctl->start_problems, 0, sizeof pgctl->start_problems);
    if (server_log_remedy(line, remedy, sizeof remedy))
        problem_add(&pgctl->start_problems, "start", PROBLEM_NO_TAKEOVER, remedy, "PostgreSQL cannot start: %.150s",
                    log_skip_to_fatal(line));
}

void server_log_reason(struct pgctl *pgctl, struct error *ret_error) {
    char text[NEWEST], last[400] = "", *rest = NULL;
    server_log_read(pgctl, text, sizeof text);
    for (const char *line = strtok_r(text, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
        if (log_tells_why_ended(line) || last[0] == '\0')
            STR_SET(last, "%s", line);
    redact_server_log(last);
    take_cause(pgctl, last);
    (void)error_set(ret_error, "PostgreSQL ended: %s", last[0] != '\0' ? last : "its log has no reason");
}
