#include "pgctl/repair/server_log.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/subtree.h"
#include "base/redact.h"
#include "base/str.h"
#include "postgres/log/log_cause.h"
#include "postgres/log/log_file.h"
#include "postgres/log/log_text.h"

#define NEWEST        8192
#define RELOAD_WITHIN (1 << 20) /* bytes of the log */

/* PostgreSQL names the files of its collector there. It removes the list when it starts without one. */
static bool find_list(const struct pgctl *pgctl, char *ret_path, struct stat *ret_at) {
    path_format(ret_path, PATH_MAX, "%s/current_logfiles", pgctl->config->postgresql.data_directory);
    return stat(ret_path, ret_at) == 0;
}

bool server_log_find_collected(const struct pgctl *pgctl, const char *destination, char ret_path[static PATH_MAX]) {
    char list[PATH_MAX], name[PATH_MAX];
    struct stat at;
    char *text = find_list(pgctl, list, &at) ? file_read(list) : NULL;
    bool is_named = false;
    for (const char *line = text; line != NULL && *line != '\0' && !is_named; line = str_next_line(line))
        is_named = str_starts_with(line, destination) && sscanf(line, "%*s %4095[^\n]", name) == 1;
    free(text);
    if (is_named)
        snprintf(ret_path, PATH_MAX, "%s",
                 name[0] == '/' ? name : STR_FORMAT("%s/%s", pgctl->config->postgresql.data_directory, name));
    return is_named;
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
    pgctl->op.log_offset = stat(pgctl->log_path, &log) == 0 ? (long)log.st_size : 0;
    pgctl->op.logs_at = find_list(pgctl, list, &log) ? log.st_mtim : (struct timespec){0};
}

bool server_log_has(const struct pgctl *pgctl, const char *text) {
    char newest[NEWEST];
    (void)log_file_read_end(pgctl->log_path, pgctl->op.log_offset, newest, sizeof newest);
    return strstr(newest, text) != NULL;
}

/* ---- the collector's ---- */

static const char *find_last(const char *text, const char *words) {
    const char *last = NULL;
    for (const char *found = text; (found = strstr(found, words)) != NULL; found++)
        last = found;
    return last;
}

/* The collector adds to the file of the last run perhaps, so what counts begins with the last start. */
static void read_collected(const struct pgctl *pgctl, char *ret_text, size_t size) {
    const struct timespec *former = &pgctl->op.logs_at;
    char list[PATH_MAX], path[PATH_MAX];
    struct stat at;
    ret_text[0] = '\0';
    if (!find_list(pgctl, list, &at) || memcmp(&at.st_mtim, former, sizeof *former) == 0)
        return; /* PostgreSQL has ended before it had a collector */
    if (!server_log_find_collected(pgctl, "", path))
        return;
    (void)log_file_read_end(path, 0, ret_text, size);
    const char *start = find_last(ret_text, "starting PostgreSQL");
    if (start != NULL)
        memmove(ret_text, start, strlen(start) + 1);
}

void server_log_read(const struct pgctl *pgctl, char *ret_text, size_t size) {
    read_collected(pgctl, ret_text, size / 2);
    size_t length = strlen(ret_text);
    (void)log_file_read_end(pgctl->log_path, pgctl->op.log_offset, ret_text + length, size - length);
}

/* The guard's log may have been shortened since the start, so its offset says nothing. */
void server_log_judge_tls(const struct pgctl *pgctl, bool *ret_has_failed) {
    char list[PATH_MAX], *text = malloc(RELOAD_WITHIN);
    struct stat at;
    if (text == NULL)
        return;
    if (find_list(pgctl, list, &at))
        read_collected(pgctl, text, RELOAD_WITHIN);
    else
        (void)log_file_read_end(pgctl->log_path, 0, text, RELOAD_WITHIN);
    const char *start = find_last(text, "starting PostgreSQL");
    const char *reload = find_last(start != NULL ? start : text, "received SIGHUP, reloading configuration files");
    if (reload != NULL)
        *ret_has_failed = strstr(reload, "SSL configuration was not reloaded") != NULL;
    free(text);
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
        snprintf(ret_remedy, size, "%s%s %s", causes[i].command, user != NULL ? user->pw_name : "postgres", path);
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
            snprintf(last, sizeof last, "%s", line);
    redact_server_log(last);
    take_cause(pgctl, last);
    (void)error_set(ret_error, "PostgreSQL ended: %s", last[0] != '\0' ? last : "its log has no reason");
}
