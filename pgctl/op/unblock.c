#include "pgctl/op/unblock.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/op/unblock.sql.h"
#include "pgctl/repair/mend.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/state/internal.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"

#define PATIENCE_MS 100 /* a reload takes a few milliseconds */
#define MARK        " # ttorch made this a comment, as PostgreSQL could not read it"

const char *unblock_column(const struct pgctl *pgctl) {
    if (msec_between(pgctl->op.reloaded_at, time_now()) < PATIENCE_MS)
        return "NULL";
    return "(" UNBLOCK_MISTAKE_SQL ")";
}

/* NULL: there are fewer lines. */
static const char *find_line(const char *text, unsigned long number) {
    for (; text != NULL && number > 1; number--) {
        text = strchr(text, '\n');
        text += text != NULL;
    }
    return text;
}

static status make_comment(const char *path, unsigned long number, struct error *error) {
    auto_free char *text = file_read(path);
    const char *line = text != NULL ? find_line(text, number) : NULL;
    const struct file_options options = file_options_of(path);
    if (line == NULL)
        return error_set(error, "%s has no line %lu", path, number);
    size_t length = strcspn(line, "\r\n");
    auto_free char *whole =
        memory_format("%.*s#%.*s" MARK "%s", (int)(line - text), text, (int)length, line, line + length);
    return file_replace(path, &options, whole, error);
}

static void tell(struct pgctl *pgctl, const char *path, unsigned long number, const char *consequence) {
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    mend_tell(pgctl, "PostgreSQL could not read line %lu of %.60s, and %s: it is a comment now, correct it", number,
              name, consequence);
}

bool unblock_is_possible(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash != NULL && access(path, R_OK) == 0 && access(STR_FORMAT("%.*s", (int)(slash - path), path), W_OK) == 0;
}

bool unblock_settings(struct pgctl *pgctl, const char *found) {
    struct error error;
    char *path;
    unsigned long number = strtoul(found, &path, 10);
    if (number == 0 || *path != '\t')
        return false;
    if (make_comment(path + 1, number, &error) == FAILED) {
        pgctl_notice(pgctl, "PostgreSQL loads no settings, as it cannot read line %lu of %s: %s", number, path + 1,
                     error.text);
        return false;
    }
    tell(pgctl, path + 1, number, "loaded no settings");
    return op_reload(pgctl) == OK;
}

/* ---- a start that fails ---- */

/* The last line of that file that sets `name`; 0 = none does. */
static unsigned long find_setting(const char *path, const char *name) {
    char *text = file_read(path), found[64];
    unsigned long number = 1, last = 0;
    for (const char *line = text; line != NULL; line = strchr(line, '\n'), number++) {
        line += *line == '\n';
        if (conf_read_name(line, found, sizeof found) != NULL && strcasecmp(found, name) == 0)
            last = number;
    }
    free(text);
    return last;
}

static bool unblock_line(struct pgctl *pgctl, const char *path, unsigned long number, const char *consequence) {
    if (number == 0 || strcmp(path, pgctl->pgconf_path) == 0 || make_comment(path, number, NULL) == FAILED)
        return false;
    tell(pgctl, path, number, consequence);
    return true;
}

/* Of a value PostgreSQL names the parameter only. */
static bool unblock_value(struct pgctl *pgctl, const char *line) {
    static const char *const files[] = {PG_AUTO_CONF, PG_CONF}; /* the first one counts more */
    const char *at = strstr(line, "for parameter \"");
    char name[64];
    if (at == NULL || sscanf(at, "for parameter \"%63[^\"]\"", name) != 1)
        return false;
    for (unsigned i = 0; i < sizeof files / sizeof *files; i++) {
        const char *path = STR_FORMAT("%s/%s", pgctl->config->postgresql.data_directory, files[i]);
        if (unblock_line(pgctl, path, find_setting(path, name), STR_FORMAT("would not start with that %s", name)))
            return true;
    }
    return false;
}

bool unblock_start(struct pgctl *pgctl) {
    char log[8192], path[PATH_MAX], *rest = NULL;
    unsigned long number;
    bool unblocked = false;
    server_log_read(pgctl, log, sizeof log);
    if (strstr(log, "contains errors") == NULL)
        return false;
    for (const char *line = strtok_r(log, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        const char *at = strstr(line, " in file \"");
        if (at != NULL && sscanf(at, " in file \"%4095[^\"]\" line %lu", path, &number) == 2)
            unblocked |= unblock_line(pgctl, path, number, "would not start");
        else
            unblocked |= unblock_value(pgctl, line);
    }
    return unblocked;
}
