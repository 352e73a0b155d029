/* Sets up the router of an application's host. Every step can be repeated: all checks come first, then the settings
 * file, which is replaced as a whole, and then a restart, which keeps the connections. If the new router does not
 * start, they end, and the former settings come back. */
#include "cli/router_host/set_up.h"

#include <errno.h>
#include <ifaddrs.h>
#include <libgen.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/named.h"
#include "base/names.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/servers.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "cli/adopt/host.h"
#include "cli/common/cli.h"
#include "cli/common/router_place.h"
#include "cli/router_host/local.h"
#include "cli/router_host/login_test.h"
#include "cli/router_host/variables.h"
#include "client/waiter.h"
#include "config/config.h"
#include "config/router/state.h"
#include "net/router_call.h"
#include "net/routes.h"

#define DEFAULT_TIMEOUT_S    30
#define FIRST_PORT_FOR_USERS 1024

struct set_up {
    const struct router_request *request;
    const char *file;
    bool has_unit;
    struct variables variables, former;
    struct router_settings before, settings; /* `before` is all zero unless the file had valid ones */
    Routes routes;                           /* of the member that was asked */
    struct router_state state;               /* all zero unless a router has written one */
    bool runs;
};

bool router_has_unit(const char *file) { return strcmp(file, ROUTER_SETTINGS_FILE) == 0 && service_has_systemd(); }

/* ---- settings ---- */

/* A router without stored routes needs one of these, so it gets all members, and not only the one that was named. */
static status set_members(struct set_up *job, struct error *error) {
    char members[sizeof job->settings.members] = "", named[HOST_PLACE_MAX], place[HOST_PLACE_MAX];
    host_place(named, sizeof named, job->request->host, job->request->peer_port);
    STR_ADD(members, "%s", named);
    for (unsigned i = 0, count = 1; i < job->routes.sources_count && count < VOTERS_MAX; i++) {
        host_place(place, sizeof place, job->routes.sources[i].host, job->routes.sources[i].port);
        if (strcmp(place, named) != 0) {
            STR_ADD(members, ",%s", place);
            count++;
        }
    }
    return variables_set(&job->variables, "MEMBERS", members, error);
}

static status set_ports(struct set_up *job, struct error *error) {
    const struct router_request *request = job->request;
    char port[16], read_port[16];
    STR_SET(port, "%u", request->port);
    STR_SET(read_port, "%u", request->read_port != 0 ? request->read_port : request->port + 1);
    if (request->port != 0 && variables_set(&job->variables, "PORT", port, error) == FAILED)
        return FAILED;
    bool tracks_port = request->port != 0 && (job->before.port == 0 || request->port == job->before.read_port);
    return request->read_port != 0 || tracks_port ? variables_set(&job->variables, "READ_PORT", read_port, error) : OK;
}

static status set_site(struct set_up *job, struct error *error) {
    const char *site = job->request->site;
    if (site == NULL || site[0] == '\0')
        return site != NULL ? variables_set(&job->variables, "SITE", NULL, error) : OK;
    for (unsigned i = 0; i < job->routes.servers_count; i++)
        if (route_is_near(&job->routes.servers[i], site))
            return variables_set(&job->variables, "SITE", site, error);
    return error_set_hint(error, "\"ttorch status\" on a member shows the sites. With only one site, leave out --site.",
                          "the cluster has no second site, or no PostgreSQL at site \"%.32s\"", site);
}

/* The unit names its directory itself, and cannot write to another one. */
static status set_directory(struct set_up *job, struct error *error) {
    char directory[PATH_MAX_LENGTH + 2] = ROUTER_DEFAULT_DIRECTORY;
    if (job->request->directory != NULL)
        STR_SET(directory, "%s", job->request->directory);
    else
        (void)variables_get(&job->variables, "DIRECTORY", directory, sizeof directory);
    if (job->has_unit && strcmp(directory, ROUTER_DEFAULT_DIRECTORY) != 0)
        return error_set_hint(error, "Name no other directory, or start the router yourself with another --file.",
                              "the unit " ROUTER_UNIT " keeps its state in " ROUTER_DEFAULT_DIRECTORY);
    return variables_set(&job->variables, "DIRECTORY", directory, error);
}

/* Lines that the operator has added stay as they are. */
static status make_settings(struct set_up *job, struct error *error) {
    const struct router_request *request = job->request;
    struct variables *variables = &job->variables;
    char token[ROUTER_TOKEN_MAX + 1];
    router_token_text(&request->token, token);
    if (variables->lines[0] == NULL &&
        variables_parse(variables, "# Settings of ttorch-router: see \"man ttorch-router\".\n", error) == FAILED)
        return FAILED;
    if (set_members(job, error) == FAILED || variables_set(variables, "TOKEN", token, error) == FAILED ||
        variables_set(variables, "TOKEN_FILE", NULL, error) == FAILED || set_ports(job, error) == FAILED ||
        (request->listen != NULL && variables_set(variables, "LISTEN", request->listen, error) == FAILED) ||
        set_site(job, error) == FAILED || set_directory(job, error) == FAILED)
        return FAILED;
    if (router_settings_read(&job->settings, variables->lines, error) == FAILED)
        return error_prefix(error, "the settings for \"%s\" would be invalid", job->file);
    if (job->has_unit && (job->settings.port < FIRST_PORT_FOR_USERS || job->settings.read_port < FIRST_PORT_FOR_USERS))
        return error_set_hint(error, "Choose others with --port and --read-port.",
                              "the router runs without privileges, so it cannot use ports below %d",
                              FIRST_PORT_FOR_USERS);
    return OK;
}

/* ---- checks ---- */

static bool is_for_root(const struct set_up *job, const char *directory) {
    return job->variables.is_roots && named_is_safe(directory);
}

/* Whether this user can write into the directory, or could create it. */
static bool can_write_in(const struct set_up *job, const char *directory) {
    AS_ROOT_IF(is_for_root(job, directory));
    return access(file_exists(directory) ? directory : dirname(STR_FORMAT("%s", directory)), W_OK) == 0;
}

static status check_host(const struct set_up *job, struct error *error) {
    static const char hint[] = "Run this command as root, or name other places with --file and --state-directory.";
    const char *parent = dirname(STR_FORMAT("%s", job->file));
    if (job->has_unit && !job->variables.is_roots) /* systemd reads it as root */
        return error_set_hint(error, VARIABLES_HINT, "the user " LAYOUT_USER " can change \"%s\"", job->file);
    if (!can_write_in(job, parent))
        return error_set_hint(error, hint, "could not write into \"%s\": %s", parent, strerror(errno));
    if (!can_write_in(job, job->settings.directory))
        return error_set_hint(error, hint, "could not write into \"%s\": %s", job->settings.directory, strerror(errno));
    if (job->has_unit && getpwnam(ROUTER_USER) == NULL)
        return error_set_hint(error, "Run \"useradd --system --user-group " ROUTER_USER "\", as the package does.",
                              "user " ROUTER_USER " does not exist");
    return OK;
}

/* The applications of this host would silently write to another database. `ttorch recover` changes the cluster's id,
 * but not the token. */
static status check_same_cluster(const struct set_up *job, struct error *error) {
    const Routes *known = &job->state.routes;
    if (!job->state.has_routes || known->cluster_id == job->routes.cluster_id ||
        strcmp(job->before.token, job->settings.token) == 0)
        return OK;
    return error_set_hint(error,
                          "To replace it, run \"ttorch leave\" first. A second router needs its own --file, "
                          "--state-directory and --port.",
                          "this host already has a router for another cluster, %s", known->cluster_name);
}

/* ---- its two ports, now and after the next boot ---- */

#define SUGGESTIONS_FROM 5434
#define SUGGESTIONS_TO   5600

static bool is_wildcard(const char *address) { return strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0; }

static bool is_ipv6(const char *address) { return strchr(address, ':') != NULL; }

static bool has_address(const struct router_listen *listen, const char *address) {
    for (unsigned i = 0; i < listen->count; i++) {
        const char *own = listen->addresses[i];
        if (strcmp(own, address) == 0 || (is_wildcard(own) && is_ipv6(own) == is_ipv6(address)))
            return true;
    }
    return false;
}

/* The router's own sockets are in the way of a wildcard, so this tries each address that the wildcard would add. */
static int try_added_addresses(const struct router_listen *own, const char *wildcard, unsigned port) {
    struct ifaddrs *all;
    char address[INET6_ADDRSTRLEN];
    bool is_used = false;
    if (getifaddrs(&all) != 0)
        return 0;
    for (const struct ifaddrs *at = all; at != NULL && !is_used; at = at->ifa_next)
        is_used =
            at->ifa_addr != NULL && at->ifa_addr->sa_family == (is_ipv6(wildcard) ? AF_INET6 : AF_INET) &&
            getnameinfo(at->ifa_addr, is_ipv6(wildcard) ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in),
                        address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0 &&
            !has_address(own, address) && neighbours_try_bind(address, (uint16_t)port, SOCK_STREAM) == EADDRINUSE;
    freeifaddrs(all);
    return is_used ? EADDRINUSE : 0;
}

/* Returns 0 if the address is free, or if only the present router has it. */
static int try_address(const struct router_state *present, const char *address, unsigned port) {
    int problem = neighbours_try_bind(address, (uint16_t)port, SOCK_STREAM);
    if (problem != EADDRINUSE || present == NULL || (port != present->port && port != present->read_port))
        return problem;
    if (has_address(&present->listen, address))
        return 0;
    return is_wildcard(address) ? try_added_addresses(&present->listen, address, port) : problem;
}

/* Returns 0, or the errno and the first address that cannot be bound. The router skips IPv6 on a host without it,
 * unless its settings name such an address. */
static int try_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                    const char **ret_address) {
    static const struct router_listen loopback = {{"127.0.0.1", "::1"}, 2};
    const struct router_listen *listen = settings->listen.count > 0 ? &settings->listen : &loopback;
    for (unsigned i = 0; i < listen->count; i++) {
        const char *address = listen->addresses[i];
        int problem = try_address(present, address, port);
        bool is_optional = strcmp(address, "::") == 0 || (listen == &loopback && i > 0);
        if (problem == EADDRINUSE || (problem != 0 && !is_optional)) {
            *ret_address = address;
            return problem;
        }
    }
    return 0;
}

static bool is_free(const struct router_settings *settings, unsigned port) {
    const char *address;
    return try_port(settings, NULL, port, &address) == 0 && neighbours_check_port(port, NULL) == OK;
}

static status suggest_ports(const struct router_settings *settings, const char *or_else, struct error *error) {
    unsigned port = SUGGESTIONS_FROM;
    while (port < SUGGESTIONS_TO && !(is_free(settings, port) && is_free(settings, port + 1)))
        port += 2;
    return error_hint(error, "Add other ports to this command, such as --port %u --read-port %u.%s", port, port + 1,
                      or_else);
}

static status refuse_used(const struct router_settings *settings, unsigned port, const struct server *server,
                          struct error *error) {
    if (server->name[0] == '\0') {
        (void)error_set(error, "port %u is in use by another program", port);
        return suggest_ports(settings, " To find that program, run \"ss -ltnp\".", error);
    }
    (void)error_set(error, "port %u belongs to PostgreSQL %s, which can have data or clients", port, server->name);
    return suggest_ports(
        settings,
        STR_FORMAT(" If you do not need that PostgreSQL, stop it, and run: %s", servers_advise_no_boot(server).text),
        error);
}

static status check_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                         struct error *error) {
    const char *address = "";
    struct server server;
    int problem = try_port(settings, present, port, &address);
    if (neighbours_check_port(port, error) == FAILED)
        return suggest_ports(settings, "", error);
    if (problem == EADDRINUSE)
        return unused_find(port, &server) == OK ? OK : refuse_used(settings, port, &server, error);
    if (problem == EADDRNOTAVAIL)
        return error_set_hint(error, "\"ip address\" shows those that --listen can name.",
                              "%s is not an address of this host", address);
    if (problem != 0)
        return error_set(error, "could not listen on %s, port %u: %s", address, port, strerror(problem));
    return OK;
}

/* Fails if a member of this host or another program has one of the ports. Changes nothing. `present` is the state of
 * the router that runs here now, or NULL. */
static status ports_check(const struct router_settings *settings, const struct router_state *present,
                          struct error *error) {
    if (check_port(settings, present, settings->port, error) == FAILED)
        return FAILED;
    return check_port(settings, present, settings->read_port, error);
}

static status clear_port(const struct router_settings *settings, const struct router_state *present, unsigned port,
                         struct error *error) {
    const char *address;
    struct server server;
    if (try_port(settings, present, port, &address) == EADDRINUSE) {
        if (unused_set_aside(port, &server) == FAILED)
            return refuse_used(settings, port, &server, error);
        printf("Stopped the unused PostgreSQL %s on port %u. Its data stays.\n", server.name, port);
    } else if (servers_find_waiting(&server, port)) {
        fprintf(stderr,
                "warning: PostgreSQL %s is stopped, but can take port %u from the router at the next boot\n"
                "hint: To prevent it, run: %s\n",
                server.name, port, servers_advise_no_boot(&server).text);
    }
    return OK;
}

/* Stops an unused PostgreSQL of Debian's that has one of the ports, which ports_check has allowed. */
static status ports_clear(const struct router_settings *settings, const struct router_state *present,
                          struct error *error) {
    if (clear_port(settings, present, settings->port, error) == FAILED)
        return FAILED;
    return clear_port(settings, present, settings->read_port, error);
}

/* ---- the start ---- */

static status make_directory(const struct set_up *job, const char *path, const char *user, struct error *error) {
    AS_ROOT_IF(is_for_root(job, path));
    const struct passwd *owner = geteuid() == 0 && !file_exists(path) ? getpwnam(user) : NULL;
    if (!path_create_directory(path, 0755) || (owner != NULL && chown(path, owner->pw_uid, owner->pw_gid) != 0))
        return error_set(error, "could not make \"%s\": %s", path, strerror(errno));
    return OK;
}

static status make_directories(const struct set_up *job, struct error *error) {
    (void)umask(022); /* applications read their URLs there */
    return make_directory(job, dirname(STR_FORMAT("%s", job->file)), "root", error) == OK
               ? make_directory(job, job->settings.directory, ROUTER_USER, error)
               : FAILED;
}

static status restart_unit(void) { return SERVICE_RUN(NULL, "restart", ROUTER_UNIT); }

static status refuse_start(const struct set_up *job, struct error *error) {
    service_print_log(ROUTER_UNIT, NULL);
    bool is_back = job->runs && job->former.lines[0] != NULL && variables_save(&job->former, job->file, NULL) == OK &&
                   restart_unit() == OK;
    return error_set_hint(error, "Fix this, then run the same command again.", "the router could not start%s",
                          is_back ? "; its connections have ended, and it runs with its former settings again" : "");
}

/* An interrupted run can have changed the file without a restart, so each run restarts the router. */
static status start_unit(const struct set_up *job, struct error *error) {
    fflush(stdout);
    if (SERVICE_RUN(NULL, "enable", ROUTER_UNIT) == FAILED)
        return error_set_hint(error, "Fix this, then run the same command again.", "could not enable " ROUTER_UNIT);
    return restart_unit() == OK ? OK : refuse_start(job, error);
}

/* Whether the router that runs has these settings. */
static bool has_settings(const struct set_up *job) {
    const struct router_state *state = &job->state;
    const struct router_listen *listen = &job->settings.listen;
    return state->token_check == router_state_token_check(&job->request->token) && state->port == job->settings.port &&
           state->read_port == job->settings.read_port && strcmp(state->report.site, job->settings.site) == 0 &&
           strcmp(state->listen.addresses[0], listen->count > 0 ? listen->addresses[0] : "127.0.0.1") == 0;
}

static void read_state(struct set_up *job, const char *directory) {
    AS_ROOT_IF(is_for_root(job, directory));
    job->runs = router_state_is_running(directory);
    if (router_state_read(&job->state, directory, NULL) == FAILED)
        job->state = (struct router_state){0};
}

static status wait_for_routes(struct set_up *job, struct error *error) {
    double timeout = job->request->timeout > 0 ? job->request->timeout : DEFAULT_TIMEOUT_S;
    for (struct waiter waiter = waiter_begin(NULL, timeout); waiter_next(&waiter);) {
        read_state(job, job->settings.directory);
        if (job->runs && has_settings(job) && job->state.has_routes && job->state.heard_count > 0)
            return OK;
    }
    const char *trouble = job->state.trouble;
    return error_set_hint(error, "It keeps trying. See \"ttorch status --router\", and the router's log.",
                          "the router has no routes after %g s%s%s", timeout, trouble[0] != '\0' ? ": " : "", trouble);
}

/* The router must run as the owner of its directory. */
static void print_start_command(const struct set_up *job) {
    struct stat info;
    char as_owner[80] = "";
    if (privilege_has_root() && stat(job->settings.directory, &info) == 0 && info.st_uid != 0)
        STR_SET(as_owner, "setpriv --reuid %u --regid %u --clear-groups ", info.st_uid, info.st_gid);
    printf("%s: (set -a; . '%s'; exec %sttorch-router)\n",
           job->runs ? "The router runs with other settings. Stop it, and start it again" : "Start the router",
           job->file, as_owner);
}

/* Describes the router as it will be once the operator has started it. */
static void foresee_state(struct set_up *job) {
    job->runs = false;
    job->state = (struct router_state){.listen = job->settings.listen,
                                       .port = job->settings.port,
                                       .read_port = job->settings.read_port,
                                       .has_routes = true,
                                       .routes = job->routes};
    client_options_move_root(job->state.routes.options, CLUSTER_ROOT,
                             STR_FORMAT("%s/" ROUTER_ROOT_FILE, job->settings.directory));
}

static status start(struct set_up *job, struct error *error) {
    if (job->has_unit && start_unit(job, error) == FAILED)
        return FAILED;
    if (job->has_unit || (job->runs && has_settings(job)))
        return wait_for_routes(job, error);
    print_start_command(job);
    foresee_state(job);
    return OK;
}

/* ---- what the operator should know ---- */

static void warn_of_open_ports(const struct router_settings *settings) {
    for (unsigned i = 0; i < settings->listen.count; i++) {
        const char *address = settings->listen.addresses[i];
        if (str_starts_with(address, "127.") || strcmp(address, "::1") == 0)
            continue;
        fprintf(stderr,
                "warning: the router listens on %s, and PostgreSQL sees all its clients with this host's address\n"
                "hint: Let a firewall decide who reaches ports %u and %u, because pg_hba.conf cannot.\n",
                address, settings->port, settings->read_port);
        return;
    }
}

static void warn_of_member(const struct set_up *job) {
    static struct config config;
    if (!file_exists(CONFIG_DEFAULT_FILE) || config_load_for_client(&config, CONFIG_DEFAULT_FILE, NULL, NULL) != OK ||
        strcmp(config.cluster, job->routes.cluster_name) != 0)
        return;
    fprintf(stderr,
            "warning: this host is also member %s; its router is lost with it, so use it only for applications on "
            "this host\n",
            config.member);
    if (strcmp(job->settings.directory, ROUTER_DEFAULT_DIRECTORY) == 0)
        fprintf(stderr, "hint: \"ttorch dsn\" names the router here from now on. For other hosts, add --members.\n");
    bool has_forms = config.publish.env_file[0] != '\0' || config.publish.service_file[0] != '\0' ||
                     config.publish.templates.count > 0;
    if (has_forms && config.publish.router_port != job->settings.port)
        fprintf(stderr,
                "hint: The files that ttorchd publishes do not change. To let them name the router, add "
                "\"router_port: %u\" and \"router_read_port: %u\" below \"publish:\" in " CONFIG_DEFAULT_FILE
                ", and reload ttorchd.\n",
                job->settings.port, job->settings.read_port);
}

static void print_result(const struct set_up *job) {
    const char *directory = job->settings.directory;
    if (strcmp(directory, ROUTER_DEFAULT_DIRECTORY) != 0)
        printf("For \"ttorch status\" and \"ttorch dsn\": export TTORCH_ROUTER_DIRECTORY='%s'\n", directory);
    printf("%s %s a router of %s. For applications, it writes %s/" ROUTER_ENV_FILE ".\n", job->request->token.name,
           job->runs ? "is" : "will be", job->routes.cluster_name, directory);
    local_router_print_urls(stdout, &job->state);
    fflush(stdout);
}

/* ---- the verb ---- */

static status prepare(struct set_up *job, struct error *error) {
    const struct router_request *request = job->request;
    char place[HOST_PLACE_MAX];
    if (variables_load(&job->variables, job->file, error) == FAILED ||
        variables_load(&job->former, job->file, error) == FAILED)
        return FAILED;
    (void)!router_settings_read(&job->before, job->variables.lines, NULL); /* this run can correct them */
    host_place(place, sizeof place, request->host, request->peer_port);
    if (router_ask(request->host, request->peer_port, &request->token, &job->routes, error) != OK)
        return error_prefix(error, "%s", place);
    if (make_settings(job, error) == FAILED || check_host(job, error) == FAILED)
        return FAILED;
    read_state(job, job->settings.directory);
    if (check_same_cluster(job, error) == FAILED)
        return FAILED;
    return ports_check(&job->settings, job->runs ? &job->state : NULL, error);
}

static status carry_out(struct set_up *job, struct error *error) {
    if (make_directories(job, error) == FAILED ||
        ports_clear(&job->settings, job->runs ? &job->state : NULL, error) == FAILED ||
        variables_save(&job->variables, job->file, error) == FAILED || start(job, error) == FAILED)
        return FAILED;
    print_result(job);
    warn_of_open_ports(&job->settings);
    warn_of_member(job);
    return login_test_run(&job->state, job->runs, error);
}

int router_set_up(const struct router_request *request) {
    static struct set_up job;
    struct error error;
    job.request = request;
    job.file = request->file != NULL ? request->file : ROUTER_SETTINGS_FILE;
    job.has_unit = router_has_unit(job.file);
    status result =
        privilege_leave_root(&error) == OK && prepare(&job, &error) == OK ? carry_out(&job, &error) : FAILED;
    variables_free(&job.variables);
    variables_free(&job.former);
    return result == OK ? EXIT_DONE : cli_failed(&error);
}
