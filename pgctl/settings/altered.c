#include "pgctl/settings/altered.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "model/document.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/state/internal.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"

struct line {
    char name[64];
    char value[1024];
};

/* "work_mem = '64MB'", as ALTER SYSTEM writes it. False: the line sets nothing that people may set. */
static bool read_line(const char *text, struct line *ret_line) {
    int at = 0;
    if (sscanf(text, "%63[A-Za-z_0-9.$] = '%n", ret_line->name, &at) != 1 || at == 0 ||
        pgconf_is_forced(ret_line->name) || config_parameter_fault(ret_line->name, "") != NULL)
        return false;
    conf_read_value(text + at - 1, ret_line->value, sizeof ret_line->value);
    return true;
}

/* Turns unwanted lines into comments by changing one byte of each in place, as override.c does. Then the name moves
 * into the space behind it, so that people can read it. */
static bool comment_lines(struct pgctl *pgctl, bool (*is_over)(struct pgctl *, const struct line *, const void *),
                          const void *user) {
    const char *path = STR_FORMAT("%s/" PG_AUTO_CONF, pgctl->config->postgresql.data_directory);
    struct line line;
    bool changed = false;
    auto_free char *text = file_read(path);
    auto_close int fd = text != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
    for (const char *at = fd >= 0 ? text : ""; *at != '\0'; at = str_next_line(at))
        if (read_line(at, &line) && is_over(pgctl, &line, user) && pwrite(fd, "#", 1, at - text) == 1) {
            changed = true;
            (void)!pwrite(fd, line.name, strlen(line.name), at + 1 - text);
        }
    return changed;
}

static void reload(struct pgctl *pgctl) {
    struct error error;
    if (pgctl_server_running(pgctl) && guard_signal(pgctl->guard, SIGHUP, &error) == FAILED)
        pgctl_notice(pgctl, "settings from ALTER SYSTEM stay active until the next reload: %s", error.text);
}

/* ---- looking ---- */

/* The cluster says the same: a member that was off when an operator adopted the setting forgets it here. */
static bool is_the_clusters(struct pgctl *pgctl, const struct line *line, not_used const void *user) {
    char value[sizeof line->value];
    return !cluster_settings_are_overridden(pgctl->config, line->name) &&
           cluster_settings_value(pgctl->config, line->name, pgctl->pgconf.primary, value, sizeof value) &&
           strcmp(value, line->value) == 0;
}

void altered_look(struct pgctl *pgctl) {
    char *told = pgctl->facts.altered, before[sizeof pgctl->facts.altered];
    struct line line;
    if (pgctl_server_is_untouched(pgctl))
        return;
    if (comment_lines(pgctl, is_the_clusters, NULL))
        reload(pgctl);
    memcpy(before, told, sizeof before);
    memset(told, 0, sizeof before);
    auto_free char *text = file_read(STR_FORMAT("%s/" PG_AUTO_CONF, pgctl->config->postgresql.data_directory));
    for (const char *at = text != NULL ? text : ""; *at != '\0'; at = str_next_line(at))
        if (read_line(at, &line) && strstr(line.value, ALTERED_END) == NULL &&
            strlen(told) + strlen(line.name) + strlen(line.value) + 4 < sizeof before)
            str_append(told, sizeof before, "%s %s" ALTERED_END, line.name, line.value);
    char overrides[sizeof pgctl->facts.overrides];
    cluster_settings_overrides(pgctl->config, overrides, sizeof overrides);
    bool is_same = memcmp(overrides, pgctl->facts.overrides, sizeof overrides) == 0;
    memcpy(pgctl->facts.overrides, overrides, sizeof overrides);
    if (!is_same || memcmp(before, told, sizeof before) != 0)
        pgctl_tell_facts(pgctl);
}

/* ---- after a change was recorded ---- */

static bool is_recorded(struct pgctl *pgctl, const struct line *line, const void *user) {
    struct document_line recorded;
    /* It then takes the value of this host's file, which only a revert ('~') asks for. */
    bool is_overridden = cluster_settings_are_overridden(pgctl->config, line->name);
    for (const char *at = user; *at != '\0'; at = str_next_line(at))
        if ((!is_overridden || *at == '~') && document_next(at + 1, &recorded) != NULL &&
            strcasecmp(recorded.name, line->name) == 0 &&
            document_counts(recorded.scope, pgctl->config->member, pgctl->pgconf.primary))
            return true;
    return false;
}

void altered_forget(struct pgctl *pgctl, const char *draft) {
    if (comment_lines(pgctl, is_recorded, draft))
        reload(pgctl);
    altered_look(pgctl);
}
