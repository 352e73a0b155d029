#include "base/platform/debian.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "postgres/files/names.h"

#define CLUSTERS   "/etc/postgresql"
#define START_CONF CLUSTERS "/%s/start.conf"
#define WAS_AUTO   "manual # ttorch: was auto"
#define USER_MAP   "/etc/postgresql-common/user_clusters"
#define USUAL_PORT 5432
#define HIDDEN     ".ttorch-former"

/* ---- start.conf ---- */

/* Finds the mode: the first word that is not in a comment. */
static const char *find_mode(const char *text) {
    const char *at = text + strspn(text, " \t\r\n");
    while (*at == '#')
        at = str_next_line(at), at += strspn(at, " \t\r\n");
    return at;
}

static bool is_auto(const char *mode) { return str_starts_with(mode, "auto") && strchr(" \t\r\n#", mode[4]) != NULL; }

/* A cluster without the file starts at boot. Returns NULL, with errno, if the file cannot be read. */
static char *read_start_conf(const struct server *server) {
    char *text = file_read(PLATFORM_PATH(START_CONF, server->name));
    return text == NULL && errno == ENOENT ? memory_copy_text("auto\n") : text;
}

status debian_set_start(const struct server *server, enum debian_start start, struct error *error) {
    const char *path = PLATFORM_PATH(START_CONF, server->name);
    AS_NAMED(path);
    auto_free char *text = read_start_conf(server);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    const char *mode = find_mode(text);
    bool is_ours = str_starts_with(mode, WAS_AUTO), exists = file_exists(path);
    struct file_options options = file_options_of(exists ? path : PLATFORM_PATH(CLUSTERS "/%s", server->name));
    options.mode = exists ? options.mode : 0644;
    const char *const modes[] = {[DEBIAN_NEVER] = "manual", [DEBIAN_NOT_NOW] = WAS_AUTO, [DEBIAN_AS_BEFORE] = "auto"};
    if (!is_ours && !is_auto(mode))
        return OK;
    auto_free char *changed =
        memory_format("%.*s%s%s", (int)(mode - text), text, modes[start], mode + strlen(is_ours ? WAS_AUTO : "auto"));
    return file_replace(path, &options, changed, error);
}

struct words debian_advise_start(const struct server *server, const char *mode) {
    return words_format("echo %s >" START_CONF, mode, server->name);
}

/* ---- clusters ---- */

/* postgresql.service starts those clusters whose mode is "auto". */
static bool starts_at_boot(const struct server *server) {
    char target[32];
    struct stat link;
    if (lstat(PLATFORM_PATH("%s", SERVICE_PERMANENT "/multi-user.target.wants/postgresql.service"), &link) != 0)
        return false;
    if (path_read_link(PLATFORM_PATH(SERVICE_PERMANENT "/%s", server->unit), target, sizeof target) &&
        strcmp(target, "/dev/null") == 0)
        return false;
    auto_free char *text = read_start_conf(server);
    return text != NULL && is_auto(find_mode(text));
}

static void describe(struct server *server, const char *version, const char *name) {
    *server = (struct server){.is_debians = true};
    STR_SET(server->name, "%s/%s", version, name);
    STR_SET(server->unit, "postgresql@%s-%s.service", version, name);
    path_format(server->config_file, sizeof server->config_file, CLUSTERS "/%s/" PG_CONF, server->name);
    path_format(server->pid_file, sizeof server->pid_file, LAYOUT_SOCKET_DIRECTORY "/%s-%s.pid", version, name);
}

struct words debian_advise_ending_backups(const struct server *server) {
    struct words advice = {"systemctl disable --now"};
    glob_t found;
    const char *pattern = PLATFORM_PATH(SERVICE_PERMANENT "/%s.wants/pg_{dump,basebackup,receivewal}@*", server->unit);
    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0)
        return (struct words){""};
    for (size_t i = 0; i < found.gl_pathc; i++)
        STR_ADD(advice.text, " %s", strrchr(found.gl_pathv[i], '/') + 1);
    globfree(&found);
    return advice;
}

void debian_visit_clusters(pid_t postmaster, server_visitor *visit, void *user) {
    glob_t found;
    const struct words unit = postmaster != 0 ? service_of_process(postmaster) : (struct words){""};
    if (glob(PLATFORM_PATH("%s", CLUSTERS "/*/*/" PG_CONF), 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct server server;
        char version[32], name[96], port[16] = "5432";
        if (sscanf(found.gl_pathv[i] + strlen(platform_root), CLUSTERS "/%31[^/]/%95[^/]", version, name) != 2)
            continue;
        describe(&server, version, name);
        platform_read_setting(server.config_file, "data_directory", server.data_directory,
                              sizeof server.data_directory);
        platform_read_setting(server.config_file, "port", port, sizeof port);
        platform_read_setting(STR_FORMAT("%s/" PG_AUTO_CONF, server.data_directory), "port", port, sizeof port);
        server.port = (unsigned)strtoul(port, NULL, 10);
        server.starts_at_boot = starts_at_boot(&server);
        server.runs = strcmp(unit.text, server.unit) == 0;
        visit(user, &server);
    }
    globfree(&found);
}

bool debian_name_cluster(struct server *ret_server, const char *data_directory, const char *programs) {
    if (layout_of(programs) != LAYOUT_DEBIAN || !file_exists(PLATFORM_PATH("%s", CLUSTERS)))
        return false;
    const char *version = STR_FORMAT("%u", layout_read_major(data_directory)), *name = strrchr(data_directory, '/') + 1;
    describe(ret_server, version, STR_FORMAT("%.50s", name));
    for (unsigned number = 2; file_exists(PLATFORM_PATH("%s", ret_server->config_file)); number++)
        describe(ret_server, version, STR_FORMAT("%.50s%u", name, number));
    STR_SET(ret_server->data_directory, "%s", data_directory);
    ret_server->is_new = true;
    return true;
}

/* ---- after a major upgrade ---- */

static struct words read_socket_directory(const struct server *server) {
    struct words directory = {LAYOUT_SOCKET_DIRECTORY};
    platform_read_setting(server->config_file, "unix_socket_directories", directory.text, sizeof directory.text);
    directory.text[strcspn(directory.text, ", ")] = '\0';
    return directory;
}

struct census {
    const char *former_file;
    bool is_former_usual; /* libpq's defaults lead to it */
    bool has_other, has_other_on_usual_port;
};

static void count_cluster(void *user, const struct server *server) {
    struct census *census = user;
    if (strcmp(server->config_file, census->former_file) == 0) {
        const struct words directory = read_socket_directory(server);
        census->is_former_usual =
            server->port == USUAL_PORT && STR_IS_ONE_OF(directory.text, LAYOUT_SOCKET_DIRECTORY, "/run/postgresql");
        return;
    }
    census->has_other = true;
    census->has_other_on_usual_port |= server->port == USUAL_PORT;
}

/* Debian's pg_wrapper sends psql and pg_dump to the only cluster, or else to the one on port 5432. Without a cluster,
 * libpq's defaults apply. So once the former cluster is gone, a nightly dump can silently read the empty cluster that
 * the new package has created. */
static bool is_needed_by_wrapper(const char *former_file) {
    struct census census = {.former_file = former_file};
    debian_visit_clusters(0, count_cluster, &census);
    return census.has_other ? !census.has_other_on_usual_port : !census.is_former_usual;
}

struct words debian_advise_forgetting(const struct server *former) {
    if (!is_needed_by_wrapper(former->config_file))
        return words_format("mv %s %s.old", former->config_file, former->config_file);
    /* The braces keep it within the length of a remedy. */
    return words_format("echo '* * %u %s:%u *' >>" USER_MAP " && mv %s{,.old}",
                        layout_read_major(former->data_directory), read_socket_directory(former).text, former->port,
                        former->config_file);
}

static void hide_or_show(const char *file, const char *data_directory, unsigned major, bool is_upgrading) {
    char named[PATH_MAX] = "";
    const char *usual = STR_FORMAT("%.*s/" PG_CONF, (int)(strrchr(file, '/') - file), file);
    bool is_former = strtoul(file + strlen(CLUSTERS "/"), NULL, 10) != major;
    const char *from = PLATFORM_PATH("%s", file), *to = PLATFORM_PATH("%s%s", usual, is_former ? HIDDEN : "");
    if (strcmp(from, to) == 0)
        return;
    platform_read_setting(file, "data_directory", named, sizeof named);
    if (!path_is_same(named, data_directory) || (is_former && (is_upgrading || is_needed_by_wrapper(file))))
        return;
    if (!file_exists(to) && rename(from, to) == 0)
        (void)!file_sync_directory(to, NULL);
}

void debian_hide_former_clusters(const char *data_directory, bool is_upgrading) {
    glob_t found;
    unsigned major = layout_read_major(data_directory);
    if (major == 0 ||
        glob(PLATFORM_PATH("%s", CLUSTERS "/*/*/" PG_CONF "{," HIDDEN "}"), GLOB_BRACE, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        hide_or_show(found.gl_pathv[i] + strlen(platform_root), data_directory, major, is_upgrading);
    globfree(&found);
}
