#include "base/platform/servers.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/debian.h"
#include "base/platform/layout.h"
#include "base/platform/units.h"
#include "postgres/files/names.h"

static status visit_all(pid_t postmaster, server_visitor *visit, void *user, struct error *error) {
    debian_visit_clusters(postmaster, visit, user);
    return units_visit_servers(postmaster, visit, user, error);
}

/* A directory that does not exist yet has only its name. */
static bool is_same_directory(const char *one, const char *other) {
    return one[0] != '\0' && (strcmp(one, other) == 0 || path_is_same(one, other));
}

/* ---- by data directory ---- */

struct filter {
    const char *data_directory;
    server_visitor *visit;
    void *user;
};

static void filter_server(void *user, const struct server *server) {
    const struct filter *filter = user;
    if (server->runs || is_same_directory(server->data_directory, filter->data_directory))
        filter->visit(filter->user, server);
}

status servers_visit(const char *data_directory, pid_t postmaster, server_visitor *visit, void *user,
                     struct error *error) {
    return visit_all(postmaster, filter_server, &(struct filter){data_directory, visit, user}, error);
}

static unsigned rank(const struct server *server) {
    return server->name[0] == '\0'                                   ? 0
           : server->runs                                            ? 4
           : strcmp(units_recall_use(server->unit).text, "ran") == 0 ? 3
           : server->starts_at_boot                                  ? 2
                                                                     : 1;
}

static void keep_best(void *user, const struct server *server) {
    struct server *best = user;
    if (rank(server) > rank(best))
        *best = *server;
}

status servers_find(struct server *ret_server, const char *data_directory, pid_t postmaster, struct error *error) {
    *ret_server = (struct server){.name = ""};
    return servers_visit(data_directory, postmaster, keep_best, ret_server, error);
}

/* ---- after a major upgrade ---- */

bool servers_is_former(const struct server *server, const char *data_directory, bool was_upgraded) {
    unsigned major = layout_read_major(data_directory);
    if (server->is_debians)
        return major != 0 && strtoul(server->name, NULL, 10) != major;
    return was_upgraded && server->name[0] != '\0' && strstr(server->name, STR_FORMAT("-%u", major)) == NULL;
}

struct former {
    const char *data_directory;
    struct server *found;
};

static void keep_former(void *user, const struct server *server) {
    const struct former *former = user;
    if (is_same_directory(server->data_directory, former->data_directory) &&
        servers_is_former(server, former->data_directory, false))
        *former->found = *server;
}

bool servers_find_former(struct server *ret_server, const char *data_directory) {
    *ret_server = (struct server){.name = ""};
    debian_visit_clusters(0, keep_former, &(struct former){data_directory, ret_server});
    return ret_server->name[0] != '\0';
}

/* ---- its settings ---- */

static bool is_file_in(const char *path, const char *directory, const char *name) {
    const char *slash = strrchr(path, '/');
    return slash != NULL && strcmp(slash + 1, name) == 0 &&
           is_same_directory(STR_FORMAT("%.*s", (int)(slash - path), path), directory);
}

bool servers_has_own_file_name(const struct server *server) {
    return server->config_file[0] == '/' && strcmp(strrchr(server->config_file, '/'), "/" PG_CONF) != 0;
}

/* A released server reads ttorch_main.conf until its next start. */
static bool hides_settings(const struct server *server, const char *data_directory, const char *config_file) {
    const char *named = server->config_file;
    if (!server->runs || is_file_in(config_file, data_directory, PG_CONF) ||
        is_file_in(config_file, data_directory, "ttorch_main.conf"))
        return false;
    return named[0] != '/' ||
           !is_file_in(config_file, STR_FORMAT("%.*s", (int)(strrchr(named, '/') - named), named), PG_CONF);
}

status servers_check_settings(const struct server *server, const char *data_directory, const char *config_file,
                              struct error *error) {
    bool has_own_name = servers_has_own_file_name(server);
    if (server->is_debians || (!has_own_name && !hides_settings(server, data_directory, config_file)))
        return OK;
    return error_set_hint(
        error,
        "Name the file postgresql.conf. Set Type=exec, User=postgres, KillMode=mixed and KillSignal=SIGINT, and let "
        "ExecStart run postgres itself, with -D and --config-file=ABSOLUTE_PATH. Reload systemd, restart the unit, "
        "and repeat this command.",
        "%s reads its settings in %s, where \"ttorch release\" could not write them back", server->unit,
        has_own_name ? server->config_file : config_file);
}

/* ---- by name or port ---- */

struct search {
    const char *name;
    unsigned port;
    struct server *found;
    char names[ERROR_HINT_MAX / 2];
};

static void compare_name(void *user, const struct server *server) {
    struct search *search = user;
    if (server->data_directory[0] != '/')
        return;
    STR_ADD(search->names, "%s%s", search->names[0] != '\0' ? ", " : "", server->name);
    if (STR_IS_ONE_OF(search->name, server->name, server->unit))
        *search->found = *server;
}

status servers_find_named(struct server *ret_server, const char *name, struct error *error) {
    struct search search = {.name = name, .found = ret_server};
    *ret_server = (struct server){.name = ""};
    status asked = visit_all(0, compare_name, &search, error);
    if (ret_server->name[0] != '\0' || asked == FAILED)
        return ret_server->name[0] != '\0' ? OK : FAILED;
    (void)error_set(error, "PostgreSQL \"%s\" does not exist here", name);
    return error_hint(error, "Name its data directory with an absolute path%s%s.",
                      search.names[0] != '\0' ? ", or one of these: " : "", search.names);
}

/* A unit is installed with its package, but cannot start before somebody has run initdb. */
static bool can_start(const struct server *server) {
    return server->is_debians || file_exists(PLATFORM_PATH("%s/" PG_VERSION_FILE, server->data_directory));
}

/* ttorch's drop-in keeps a unit from starting. */
static bool will_start(const struct server *server) {
    auto_free char *drop_in = service_read_drop_in(SERVICE_PERMANENT, server->unit, UNITS_DROP_IN);
    bool is_disarmed = drop_in != NULL && strstr(drop_in, "\nConditionPathExists=") != NULL;
    return server->starts_at_boot && !is_disarmed;
}

static void compare_port(void *user, const struct server *server) {
    struct search *search = user;
    if (server->port == search->port && will_start(server) && can_start(server) &&
        !file_exists(PLATFORM_PATH("%s/" PG_PID_FILE, server->data_directory)))
        *search->found = *server;
}

bool servers_find_waiting(struct server *ret_server, unsigned port) {
    *ret_server = (struct server){.name = ""};
    (void)!visit_all(0, compare_port, &(struct search){.port = port, .found = ret_server}, NULL);
    return ret_server->name[0] != '\0';
}

/* ---- at boot ---- */

static bool is_same_address(const char *one, const char *other) {
    return strcmp(one, other) == 0 || STR_IS_ONE_OF(one, "*", "0.0.0.0", "::") ||
           STR_IS_ONE_OF(other, "*", "0.0.0.0", "::");
}

/* Compares the parts of a list, "a, b", with those of a setting of that server. */
static bool shares_part(const struct server *server, const char *setting, const char *standard, const char *list,
                        bool (*is_same)(const char *one, const char *other)) {
    char theirs[1024], *their_rest = NULL;
    STR_SET(theirs, "%s", standard);
    platform_read_setting(server->config_file, setting, theirs, sizeof theirs);
    platform_read_setting(STR_FORMAT("%s/" PG_AUTO_CONF, server->data_directory), setting, theirs, sizeof theirs);
    for (char *one = strtok_r(theirs, ", ", &their_rest); one != NULL; one = strtok_r(NULL, ", ", &their_rest)) {
        char *rest = STR_FORMAT("%s", list);
        for (const char *other; (other = strsep(&rest, ", ")) != NULL;)
            if (other[0] != '\0' && is_same(one, other))
                return true;
    }
    return false;
}

struct warning {
    const struct server_place *place;
    char *text;
    size_t size;
};

static void compare_place(void *user, const struct server *server) {
    const struct warning *warning = user;
    const struct server_place *place = warning->place;
    if (warning->text[0] != '\0' || !will_start(server))
        return;
    bool has_data = is_same_directory(server->data_directory, place->data_directory);
    bool has_port = server->port == place->port && can_start(server) &&
                    (shares_part(server, "unix_socket_directories", LAYOUT_SOCKET_DIRECTORY, place->socket_directory,
                                 is_same_directory) ||
                     shares_part(server, "listen_addresses", "localhost", place->listen_addresses, is_same_address));
    const struct words remedy =
        has_data && server->is_debians ? debian_advise_start(server, "disabled") : servers_advise_no_boot(server);
    if (has_data || has_port)
        str_append(warning->text, warning->size, "%s %s at each boot, %s; to prevent it, run: %s%s",
                   server->is_debians ? "Debian starts its cluster" : "systemd starts", server->name,
                   has_data ? "in our data directory" : "on our port", remedy.text,
                   has_data ? "" : ", or another port");
}

void servers_warn_of_boot(const struct server_place *place, bool asks_systemd, char *ret_text, size_t size) {
    struct warning warning = {place, ret_text, size};
    ret_text[0] = '\0';
    debian_visit_clusters(0, compare_place, &warning);
    if (asks_systemd)
        (void)!units_visit_servers(0, compare_place, &warning, NULL);
}

/* ---- advice ---- */

/* Debian's programs take "15 main". */
static struct words name_in_two_words(const struct server *server) {
    struct words name = words_format("%s", server->name);
    name.text[strcspn(name.text, "/")] = ' ';
    return name;
}

struct words servers_advise(const struct server *server, const char *verb) {
    return server->is_debians ? words_format("pg_ctlcluster %s %s", name_in_two_words(server).text, verb)
                              : words_format("systemctl %s %s", verb, server->name);
}

struct words servers_advise_no_boot(const struct server *server) {
    return server->is_debians ? debian_advise_start(server, "manual") : servers_advise(server, "disable");
}

struct words servers_advise_removal(const struct server *server) {
    return server->is_debians ? words_format("pg_dropcluster --stop %s", name_in_two_words(server).text)
                              : servers_advise(server, "disable --now");
}

struct words servers_advise_forgetting(const struct server *server) {
    return debian_advise_forgetting(server);
}

/* A generator enables Debian's units at each boot, so `disable` does nothing to them. */
struct words servers_advise_for_unit(const char *unit) {
    if (!units_is_named_for_postgres(unit) && strstr(unit, "patroni") == NULL)
        return (struct words){""};
    return words_format("systemctl %s --now %.*s", str_starts_with(unit, "postgresql@") ? "mask" : "disable",
                        (int)(strlen(unit) - strlen(".service")), unit);
}

const char *servers_name_upgrader(const char *programs) {
    return layout_of(programs) == LAYOUT_DEBIAN ? "pg_upgradecluster" : "pg_upgrade";
}
