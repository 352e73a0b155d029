#include "pgctl/settings/main_conf.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "model/backup_options.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/settings/text.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"

/* PostgreSQL uses server.crt in its data directory, if no setting names another file. */
static bool has_certificate(const char *data_directory) {
    return file_exists(STR_FORMAT("%s/server.crt", data_directory));
}

/* With archive_mode a primary fills its last WAL file when it stops, and sends all of that to its standbys: each
 * switchover takes 0.1 to 0.2 s longer. So it is on only for an archive. Whoever stops archiving need not restart: the
 * command then keeps nothing. */
#define ARCHIVE_LINES                      \
    "archive_mode = on " MANAGED_LINE "\n" \
    "archive_command = '" ARCHIVE_NOOP "' " MANAGED_LINE "\n"

/* The session of a client that is gone ends within a minute, with its locks, instead of after two hours. These lines
 * come first, so any setting of the user overrides them. */
#define LOST_CLIENT_LINES                                                               \
    "tcp_keepalives_idle = 10\ntcp_keepalives_interval = 5\ntcp_keepalives_count = 8\n" \
    "client_connection_check_interval = 5s\n"

status pgconf_write_main(const struct config *config, const char *pgconf_path, struct error *error) {
    const char *path = STR_FORMAT("%s/" PGCONF_MAIN, config->postgresql.data_directory);
    auto_free char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs("# Written by ttorchd, which starts PostgreSQL with this file. Your settings belong in "
          "postgresql.conf.\n" LOST_CLIENT_LINES "include_if_exists 'postgresql.conf'\n",
          out);
    fprintf(out, "include '%s'\n", pgconf_path);
    conf_print(out, "data_directory", config->postgresql.data_directory);
    fclose(out);
    auto_free char *before = text_read(path);
    const char *const parts[3] = {text, "", ""};
    return before != NULL ? text_rewrite(path, before, parts, NULL, error)
                          : error_set(error, "%s: %s", path, strerror(errno));
}

status pgconf_add_defaults(const char *data_directory, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_CONF, data_directory);
    auto_free char *before = text_read(path);
    const char *const parts[3] = {before, "log_line_prefix = '%m [%p] %q%u@%d '\n", ""};
    return before != NULL ? text_rewrite(path, before, parts, NULL, error)
                          : error_set(error, "%s: %s", path, strerror(errno));
}

static bool is_place(const char *line) {
    static const char *const places[] = {"data_directory", "hba_file", "ident_file", "external_pid_file"};
    char name[64];
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        if (conf_read_name(line, name, sizeof name) != NULL && strcasecmp(name, places[i]) == 0)
            return true;
    return false;
}

static char *without_places(const char *text) {
    char *kept = NULL;
    FILE *out = STR_STREAM_REQUIRED(&kept);
    for (const char *line = text; *line != '\0'; line = str_next_line(line))
        fprintf(out, "%s%.*s", is_place(line) ? "#" : "", (int)(str_next_line(line) - line), line);
    fclose(out);
    return kept;
}

/* Writes ttorch's lines around those of others. */
static status put_lines(const struct config *config, const char *last, bool running, bool keeps_places,
                        struct error *error) {
    char pem[PATH_MAX], first[2 * PATH_MAX + 256] = "";
    const char *path = STR_FORMAT("%s/" PG_CONF, config->postgresql.data_directory);
    config_certificate_path(config, pem, sizeof pem);
    if (config->replication.tls && !has_certificate(config->postgresql.data_directory))
        STR_SET(first, "ssl_cert_file = '%s' " MANAGED_LINE "\nssl_key_file = '%s' " MANAGED_LINE "\n", pem, pem);
    auto_free char *before = text_read(path);
    if (before == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    if (archiving_is_wanted(config) || (running && strstr(before, ARCHIVE_LINES) != NULL))
        strcat(first, ARCHIVE_LINES);
    auto_free char *all = text_without(before, NULL, NULL, MANAGED_LINE);
    auto_free char *without = keeps_places ? NULL : without_places(all);
    const char *kept = keeps_places ? all : without;
    bool ends = *kept == '\0' || str_ends_with(kept, "\n");
    return text_rewrite(path, before, (const char *const[3]){first, kept, ends ? last + 1 : last}, NULL, error);
}

/* The last line of postgresql.conf is one of these. */
#define INCLUDE_LINE "include '%s' " MANAGED_LINE "\n"
#define MARK_LINE    "# What ttorch sets counts more than the lines above. " MANAGED_LINE "\n"

status pgconf_include(const struct config *config, const char *pgconf_path, bool running, struct error *error) {
    return put_lines(config, STR_FORMAT("\n" INCLUDE_LINE, pgconf_path), running, true, error);
}

status pgconf_mark(const struct config *config, const struct minimums *minimums, bool running, struct error *error) {
    char lines[MINIMUMS * 96 + 160] = "\n";
    for (unsigned i = 0; i < MINIMUMS; i++)
        if (minimums->values[i] > 0)
            STR_ADD(lines, "%s = %u " MANAGED_LINE "\n", minimum_name(i), minimums->values[i]);
    STR_ADD(lines, MARK_LINE);
    return put_lines(config, lines, running, running, error);
}

status pgconf_include_again(const char *data_directory, const char *pgconf_path, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_CONF, data_directory);
    const char *line = pgconf_path != NULL ? STR_FORMAT("\n" INCLUDE_LINE, pgconf_path) : "\n" MARK_LINE;
    int length = (int)strlen(line);
    auto_close int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    bool written = fd >= 0 && write(fd, line, (size_t)length) == length;
    return written ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

static bool is_forced_line(const char *line) {
    char name[64];
    return conf_read_name(line, name, sizeof name) != NULL && pgconf_is_forced(name);
}

status pgconf_clean_auto(const char *data_directory, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_AUTO_CONF, data_directory);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    size_t length = 0, before = strlen(text);
    for (const char *line = text, *next; *line != '\0'; line = next) {
        next = str_next_line(line);
        if (!is_forced_line(line)) {
            memmove(text + length, line, (size_t)(next - line));
            length += (size_t)(next - line);
        }
    }
    text[length] = '\0';
    return length < before ? file_write(path, 0600, text, error) : OK;
}

bool main_conf_is_in_use(const char *data_directory) {
    auto_free char *settings = file_read(STR_FORMAT("%s/" PGCONF_MAIN, data_directory));
    return settings != NULL && *str_next_line(settings) != '\0';
}
