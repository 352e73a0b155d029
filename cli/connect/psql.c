/* `ttorch psql`: finds the server, and hands over to psql. */
#include <errno.h>
#include <libpq-fe.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/named.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/connect/psql_words.h"
#include "cli/connect/relay.h"
#include "cli/router_host/local.h"
#include "client/cluster_status.h"
#include "client/text.h"
#include "config/client_tls.h"
#include "config/config.h"
#include "config/owner.h"
#include "config/router/forms.h"
#include "config/router/state.h"

#define ANNOUNCE_MS 2000 /* ttorchd has just sent the status, so it answers at once */

static struct {
    const char *database, *member, *user;
    const char *names[3]; /* the words behind the first one */
    struct psql_words psql;
    bool standby;
} given;

struct command_line {
    char host[PATH_MAX_LENGTH + 1], port[24], role[64], database[256];
    char programs[PATH_MAX_LENGTH + 1]; /* of this member, or "" */
    uid_t user, caller;                 /* who runs psql, and who has typed the command */
};

static bool has_database(void) { return given.database != NULL || given.psql.names_database; }

/* The first word can name a member. The others are the database and the role, as for psql. */
static status assign_names(bool is_first_a_member, struct error *error) {
    const char *const words[] = {given.member, given.names[0], given.names[1], NULL}, *const *word = words;
    if (is_first_a_member || has_database())
        word++;
    else
        given.member = NULL;
    if (*word != NULL && !has_database())
        given.database = *word++;
    if (*word != NULL && given.user == NULL)
        given.user = *word++;
    if (given.user == NULL)
        given.user = environment_find_kept("PGUSER", NULL);
    return *word == NULL ? OK : error_set(error, "unexpected \"%s\": the database and the role are given", *word);
}

/* The member that was named; else the primary, or a standby that streams, this host's own if it will do. */
static status find_server(const struct cluster_status *cluster, bool standby, const struct member_status **ret_server,
                          struct error *error) {
    const struct member_status *found = NULL;
    if (given.member != NULL && cli_find_member(cluster, given.member, &found, error) != OK)
        return FAILED;
    if (given.member != NULL && !holds_data(found))
        return error_set(error, "%s has no PostgreSQL", given.member);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        const char *state = member->state;
        if (given.member != NULL || (!standby && !cluster->open) || !cluster->fresh)
            break;
        bool fits = standby
                        ? strcmp(state, "streaming") == 0 && !member_sorts_otherwise(member) && member->delay == NULL
                        : strcmp(member->name, cluster->primary) == 0;
        if (fits && (found == NULL || strcmp(member->name, cluster->self) == 0))
            found = member;
    }
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (found == NULL && standby && member_sorts_otherwise(member))
            return error_set_hint(error, STR_FORMAT("To connect anyway, run: ttorch psql %s", member->name),
                                  "no standby with the primary's sort order streams now; queries on %s can miss rows",
                                  member->name);
    if (found == NULL)
        return error_set(error, standby ? "no standby streams now"
                                        : "there is no primary at the moment; see \"ttorch status\"");
    *ret_server = found;
    return OK;
}

/* Returns this host's settings, to be freed; NULL if it is no member of that cluster, or they are unreadable. */
static struct config *load_own_settings(void) {
    bool is_member = cli_can_read_settings() && cli_check_same_cluster(NULL) == OK;
    return is_member ? config_new_for_client(cli_settings_file(), cli_print_complaint) : NULL;
}

/* Leads psql to the server's unix socket, where the user who runs the server needs no password. */
static status fill_socket(struct command_line *line, const struct config *own, const struct cluster_status *cluster,
                          const struct member_status *server, struct error *error) {
    const struct relay_request request = {.cluster_id = cluster->cluster_id,
                                          .member = server->name,
                                          .port = (unsigned)server->port,
                                          .psql_user = line->user};
    struct stat info;
    if (own == NULL)
        return error_set(error, "this user can read no settings of a member of that cluster");
    bool is_remote = strcmp(own->member, server->name) != 0;
    /* A clone has the original's ID until its recovery, and needs some seconds to learn what it is. */
    if (is_remote && !cluster->fresh && !member_answers(server))
        return error_set(error, "it does not answer this host's ttorchd");
    if (is_remote)
        return relay_start(own, &request, line->host, error);
    const char *directory = own->postgresql.socket_directory;
    bool exists = stat(STR_FORMAT("%s/.s.PGSQL.%u", directory, own->postgresql.port), &info) == 0;
    if (line->user != geteuid() && (exists || given.user == NULL))
        return relay_start(own, &request, line->host, error);
    if (given.user != NULL && !(exists && info.st_uid == geteuid()))
        return error_set(error, "this user does not run PostgreSQL");
    STR_SET(line->host, "%s", directory);
    STR_SET(line->port, "%u", own->postgresql.port);
    return OK;
}

/* The user postgres can change publish.options. So psql gets no TLS file from there that only root could read, and no
 * key that this user could replace. */
static bool is_unsafe_file(const char *key, const char *value) {
    /* libpq reads "ENGINE:KEY" as an order to load that library. */
    if (strcmp(key, "sslkey") == 0 && (strchr(value, ':') != NULL || (privilege_is_dropped() && !named_is_safe(value))))
        return true;
    return privilege_is_dropped() && access(value, R_OK) != 0 && errno == EACCES && strchr(value, '/') != NULL;
}

/* Passes the TLS parameters in the environment: in a connection string, the user's own -d would remove them. The
 * caller's own PGSSLMODE, PGSSLROOTCERT, PGSSLCERT and PGSSLKEY replace them later. */
static void export_tls_options(const char *options) {
    struct client_tls tls = client_tls_read(options);
    PQconninfoOption *known = PQconndefaults();
    char *rest = tls.options;
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        for (const PQconninfoOption *option = known; option != NULL && option->keyword != NULL; option++)
            if (option->envvar != NULL && strcmp(option->keyword, key) == 0 && !is_unsafe_file(key, value))
                setenv(option->envvar, strcmp(key, "sslrootcert") == 0 ? tls.ca_file : value, 1);
    if (tls.mode[0] != '\0')
        setenv("PGSSLMODE", tls.mode, 1);
    PQconninfoFree(known);
}

/* psql would read a name with "=" as a connection string, so it gets one that has only the name. */
static void fill_database(struct command_line *line, const char *usual) {
    size_t length = (size_t)snprintf(line->database, sizeof line->database, "dbname='");
    for (const char *at = given.database != NULL ? given.database : environment_find_kept("PGDATABASE", usual);
         *at != '\0' && length + 4 < sizeof line->database; at++) {
        if (*at == '\'' || *at == '\\')
            line->database[length++] = '\\';
        line->database[length++] = *at;
    }
    str_print(line->database + length, sizeof line->database - length, "'");
}

static bool is_psql_in_path(uid_t user) {
    const char *path = getenv("PATH");
    char *rest = STR_FORMAT("%s", path != NULL ? path : "/usr/bin");
    for (const char *directory; (directory = strsep(&rest, ":")) != NULL;)
        if (privilege_can(user, STR_FORMAT("%s/psql", directory), X_OK))
            return true;
    return false;
}

/* PostgreSQL's programs are often not in the PATH. The settings name their directory, so root runs only a psql that
 * ttorchd's user can run too, but cannot replace. */
static void choose_programs_and_user(struct command_line *line, const struct config *own) {
    if (own == NULL || is_psql_in_path(line->user))
        return;
    const char *psql = STR_FORMAT("%s/psql", STR_SET(line->programs, "%s", own->postgresql.bin_directory));
    if (access(psql, X_OK) != 0)
        line->programs[0] = '\0';
    else if (privilege_has_root() && !named_inspect(psql, privilege_user()).is_roots)
        line->user = privilege_user();
}

/* A copy of a cluster lists the addresses of the original: before its recovery, even for this member. */
static status check_not_original(const struct cluster_status *cluster, const struct member_status *server,
                                 struct error *error) {
    const char *hint = "To reach the original, run this command on one of its hosts.";
    bool is_independent = flag_of(cluster->side, "independent");
    if (is_independent && status_is_left_behind(cluster, server))
        return error_set_hint(error, hint, "%s belongs to the original cluster, and this is an independent copy",
                              server->name);
    if (strcmp(text_of(cluster->side, "stop"), "copy") == 0 ||
        (flag_of(cluster->side, "moved") && !flag_of(cluster->side, "serves")))
        return error_set_hint(error, hint,
                              "this host may be a clone, so the address of %s can lead to the original cluster",
                              server->name);
    return OK;
}

/* Has this host's ttorchd log the session. If that fails, psql must still work: it is needed for repairs. */
static void announce_session(const struct config *own, const char *member) {
    struct client client = {.timeout_ms = ANNOUNCE_MS};
    config_socket_path(own, client.socket_path, sizeof client.socket_path);
    (void)!cli_request(&client, STR_FORMAT("/v1/psql?member=%s", member), json_object(), NULL, NULL);
}

static status fill_server(struct command_line *line, const struct config *own, const struct cluster_status *cluster,
                          const struct member_status *server, struct error *error) {
    struct error why;
    if (strpbrk(server->host, "/@") != NULL) /* psql would log in there with the caller's rights */
        return error_set(error, "ttorchd names a unix socket as the address of %s", server->name);
    STR_SET(line->host, "%s", server->host);
    STR_SET(line->port, "%lld", (long long)server->port);
    STR_SET(line->role, "%s", given.user != NULL ? given.user : cluster->superuser);
    bool wants_socket = strcmp(line->role, cluster->superuser) == 0 && !given.psql.names_server;
    bool is_ours = check_not_original(cluster, server, error) == OK;
    bool is_here = own != NULL && strcmp(own->member, server->name) == 0;
    if (wants_socket && (is_ours || is_here) && fill_socket(line, own, cluster, server, &why) == OK) {
        announce_session(own, server->name);
        return OK;
    }
    if (!is_ours)
        return FAILED;
    if (wants_socket && given.user == NULL)
        fprintf(stderr,
                "ttorch: could not log in to %s without a password: %s\n"
                "hint: If %s is rejected now, run \"ttorch psql\" as root on %s, or use --user ROLE.\n",
                server->name, why.text, line->role, server->name);
    export_tls_options(cluster->tls_options);
    return OK;
}

/* ---- the caller's variables ---- */

/* `ttorch psql` chooses the server itself. If the caller's PGHOST, PGHOSTADDR, PGPORT or PGSERVICE names another one,
 * the SQL was probably not meant for this cluster. These checks fail then. They compare names, and resolve none. */

/* What leads to this cluster, as lists with commas. */
struct addresses {
    char hosts[4096], ports[1024];
};

static void add_address(struct addresses *known, const char *host, long long port) {
    STR_ADD(known->hosts, ",%s", host);
    STR_ADD(known->ports, ",%lld", port);
}

static bool is_listed(const char *value, const char *list) {
    char *rest = STR_FORMAT("%s", list);
    for (const char *each; (each = strsep(&rest, ",")) != NULL;)
        if (value[0] == '/' ? path_is_same(value, each) || strcmp(value, each) == 0 : strcasecmp(value, each) == 0)
            return true;
    return false;
}

static bool are_listed(const char *values, const char *list) {
    char *rest = STR_FORMAT("%s", values);
    for (const char *value; (value = strsep(&rest, ",")) != NULL;)
        if (value[0] != '\0' && !is_listed(value, list))
            return false;
    return true;
}

/* libpq reads the service's file. The caller frees the result. */
static PQconninfoOption *read_service(void) {
    static const char *const names[] = {"PGSERVICE", "PGSERVICEFILE", "PGSYSCONFDIR", "PGPORT", NULL};
    for (const char *const *name = names; *name != NULL; name++) {
        const char *value = environment_find_kept(*name, NULL);
        if (value != NULL)
            setenv(*name, value, 1);
    }
    PQconninfoOption *options = PQconndefaults();
    for (const char *const *name = names; *name != NULL; name++)
        unsetenv(*name);
    return options;
}

/* libpq does not report a missing service here, but then it has neither a host nor a database. */
static bool is_service_known(const struct addresses *known) {
    bool exists = false, fits = true;
    PQconninfoOption *options = read_service();
    for (const PQconninfoOption *option = options; option != NULL && option->keyword != NULL; option++) {
        if (option->val == NULL)
            continue;
        exists |= STR_IS_ONE_OF(option->keyword, "host", "hostaddr", "dbname");
        if (STR_IS_ONE_OF(option->keyword, "host", "hostaddr", "port"))
            fits &= are_listed(option->val, strcmp(option->keyword, "port") == 0 ? known->ports : known->hosts);
    }
    PQconninfoFree(options);
    return exists && fits;
}

static const char *find_foreign_variable(const struct addresses *known) {
    if (!are_listed(environment_find_kept("PGHOST", ""), known->hosts))
        return "PGHOST";
    if (!are_listed(environment_find_kept("PGHOSTADDR", ""), known->hosts))
        return "PGHOSTADDR";
    if (!are_listed(environment_find_kept("PGPORT", ""), known->ports))
        return "PGPORT";
    return environment_find_kept("PGSERVICE", NULL) != NULL && !is_service_known(known) ? "PGSERVICE" : NULL;
}

static status check_addresses(struct addresses *known, struct error *error) {
    char own_name[256] = "";
    (void)gethostname(own_name, sizeof own_name - 1);
    STR_ADD(known->hosts, ",localhost,127.0.0.1,::1,/tmp," LAYOUT_SOCKET_DIRECTORY ",%s", own_name);
    const char *name = find_foreign_variable(known);
    if (name == NULL)
        return OK;
    error_set(error, "%s=%s names no known address of this cluster", name, environment_find_kept(name, ""));
    return error_hint(error, "For that server, use psql itself. For this cluster, first run: unset %s", name);
}

/* `socket_directory` is that of this host's member, or "". */
static status psql_variables_check(const struct cluster_status *cluster, const char *socket_directory,
                                   struct error *error) {
    struct addresses known = {0};
    STR_ADD(known.hosts, "%s", socket_directory);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (holds_data(member))
            add_address(&known, STR_FORMAT("%s,%s", member->host, member->hostaddr), member->port);
    return check_addresses(&known, error);
}

static status psql_variables_check_router(const Routes *routes, const struct router_forms *forms, struct error *error) {
    struct addresses known = {0};
    add_address(&known, forms->address, forms->port);
    add_address(&known, router_forms_host(forms), forms->read_port);
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        add_address(&known, server->host, server->port);
    return check_addresses(&known, error);
}

/* They can name the caller's service file. */
static status check_variables(const struct command_line *line, const struct cluster_status *cluster,
                              const struct config *own, struct error *error) {
    AS_USER(line->caller);
    return psql_variables_check(cluster, own != NULL ? own->postgresql.socket_directory : "", error);
}

static status make_command(struct command_line *line, struct error *error) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return error_set(error, "no member answers");
    const struct member_status *server = NULL;
    bool names_member = given.member != NULL && status_member(cluster, given.member) != cluster->members_end;
    if (assign_names(names_member, error) != OK || find_server(cluster, given.standby, &server, error) != OK)
        return FAILED;
    fill_database(line, "postgres");
    auto_free struct config *own = load_own_settings();
    if (check_variables(line, cluster, own, error) != OK)
        return FAILED;
    choose_programs_and_user(line, own);
    return fill_server(line, own, cluster, server, error);
}

static status fill_from_router(struct command_line *line, const struct router_state *state, struct error *error) {
    const struct router_forms forms = router_files_forms(state);
    const Routes *routes = &state->routes;
    AS_USER(line->caller); /* as in check_variables */
    const RouteServer *named = given.member != NULL ? routes_server(routes, given.member) : NULL;
    if (psql_variables_check_router(routes, &forms, error) != OK)
        return FAILED;
    bool has_replica = false;
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        has_replica |= server->reads && server != local_router_primary(routes);
    if (given.member != NULL && named == NULL)
        return error_set_hint(error, "\"ttorch status\" lists the members.",
                              "the router knows no PostgreSQL of a member \"%s\"", given.member);
    if (given.standby && !has_replica)
        return error_set(error, "no standby serves readers now");
    STR_SET(line->host, "%s", named != NULL ? named->host : router_forms_host(&forms));
    STR_SET(line->port, "%u", named != NULL ? named->port : given.standby ? forms.read_port : forms.port);
    STR_SET(line->role, "%s", given.user != NULL ? given.user : forms.user);
    if (named == NULL && !given.psql.names_server && strcmp(line->host, forms.address) != 0)
        setenv("PGHOSTADDR", forms.address, 1);
    if (given.standby) /* the port for reads can fall back to the primary */
        setenv("PGTARGETSESSIONATTRS", "standby", 1);
    export_tls_options(forms.options);
    fill_database(line, forms.database);
    return OK;
}

/* A router's host knows no superuser, so psql logs in as an application does. */
static status make_command_for_router(struct command_line *line, struct error *error) {
    static struct router_state state;
    bool runs;
    if (local_router_read_routes(&state, &runs, error) == FAILED)
        return FAILED;
    if (assign_names(given.member != NULL && routes_server(&state.routes, given.member) != NULL, error) != OK)
        return FAILED;
    if (!runs && given.member == NULL)
        return local_router_refuse_stopped(error);
    return fill_from_router(line, &state, error);
}

/* ---- the caller ---- */

/* Finds the person behind `sudo ttorch psql`. psql can start a shell, so a rule of sudo or doas for this command must
 * not run it as root. The command line is that person's too, and not root's. */

/* A user who can run one of these as root is root. Each other program can be a wrapper for this command. */
static bool is_shell(const char *program) {
    bool is_listed = STR_IS_ONE_OF(basename(program), "su", "tmux", "screen");
    for (const char *shell; (shell = getusershell()) != NULL;)
        is_listed |= strcmp(basename(shell), basename(program)) == 0;
    endusershell();
    return is_listed;
}

/* doas does not tell its command, so its shells count as wrappers. */
static status read_variables(uid_t *ret_caller, struct error *error) {
    const char *command = getenv("SUDO_COMMAND"), *id = getenv("SUDO_UID"), *name = getenv("DOAS_USER");
    const char *program = command != NULL ? STR_FORMAT("%.*s", (int)strcspn(command, " "), command) : "";
    const struct passwd *user = name != NULL ? getpwnam(name) : NULL;
    bool is_for_sudo = command != NULL && !is_shell(program);
    *ret_caller = user != NULL ? user->pw_uid : 0;
    if (is_for_sudo ? id == NULL || sscanf(id, "%u", ret_caller) != 1 || getpwuid(*ret_caller) == NULL
                    : name != NULL && user == NULL)
        return error_set(error, "psql must not run as root under sudo or doas, and their variables name no user");
    if (*ret_caller != 0 && !str_starts_with(basename(program), "ttorch"))
        fprintf(stderr,
                "ttorch: psql runs as user %u, who has used sudo or doas\n"
                "hint: To run it as root, unset SUDO_COMMAND and DOAS_USER in root's shell or script.\n",
                *ret_caller);
    return OK;
}

static status check_options(uid_t caller, struct error *error) {
    static const char hint[] = "Leave that option out, or run this command without sudo.";
    const char *file = cli_settings_file();
    bool has_file = cli_can_read_settings();
    cli_hide_complaints();
    if (cli_names_credentials())
        return error_set_hint(error, hint, "under sudo, psql takes no --token-file, --cert or --key");
    if (caller != privilege_usual_user() && has_file && named_inspect(file, caller).can_write)
        return error_set_hint(error, hint, "under sudo, --config must name a file that you cannot change");
    if ((has_file && config_become_owner(file, error) != OK) || privilege_leave_root(error) != OK)
        return FAILED;
    if (privilege_user() != privilege_usual_user() && !config_is_installed(file))
        return error_set_hint(error, hint, "under sudo, --config must not name another user's cluster");
    return OK;
}

/* Fails if that person's options would lend them the rights of root or of a third user. */
static status caller_find(uid_t *ret_caller, struct error *error) {
    *ret_caller = geteuid();
    if (*ret_caller != 0)
        return OK;
    if (read_variables(ret_caller, error) != OK)
        return FAILED;
    return *ret_caller != 0 ? check_options(*ret_caller, error) : OK;
}

/* Prepares the process, which acts as the user who is to run psql. */
static void caller_prepare_psql(uid_t caller) {
    const struct passwd *user = getpwuid(geteuid());
    if (!privilege_has_root() || geteuid() == 0)
        return;
    if (geteuid() != caller)
        privilege_leave_terminal();
    setenv("USER", user != NULL ? user->pw_name : "", 1);
    setenv("LOGNAME", user != NULL ? user->pw_name : "", 1);
    if (access(".", X_OK) != 0)
        (void)!chdir("/"); /* that user cannot be in /root */
}

/* ---- psql ---- */

static void take_psql_options(char **words) {
    given.psql = psql_words_take(words);
    given.user = given.psql.role;
}

/* psql gets --command, --file and --user, so their rows only serve the help. */
static const char *passed_on;

static const struct option psql_options[] = {
    {"MEMBER", OPTION_TEXT, NULL, "connect to this member", &given.member, .excludes = 1},
    {"DATABASE", OPTION_WORDS, NULL, "database, and then a role, as for psql", given.names, .maximum = 2},
    {"--standby", OPTION_FLAG, NULL, "connect to a standby, which is read-only", &given.standby, .excludes = 1},
    {"--command", OPTION_TEXT, "SQL", "run this command and exit; can be repeated", &passed_on, .letter = 'c'},
    {"--file", OPTION_TEXT, "FILE", "run this file and exit; can be repeated", &passed_on, .letter = 'f'},
    {"--user", OPTION_TEXT, "ROLE", "role to log in as (default: the superuser)", &passed_on, .letter = 'U'},
    {"--database", OPTION_TEXT, "DATABASE", "database to connect to (default: postgres)", &given.database,
     .letter = 'd'},
    {0}};

/* The server is named by options, so that the user's own ones replace single values. The caller frees the result. */
static const char **list_arguments(const struct command_line *line) {
    const char *const first[] = {"psql", "-h", line->host, "-p", line->port, "-d", line->database, "-U", line->role};
    size_t count = sizeof first / sizeof *first - (line->role[0] == '\0' ? 2 : 0);
    const char **argv = memory_zeroed((count + given.psql.count + 1) * sizeof *argv);
    memcpy(argv, first, count * sizeof *argv);
    memcpy(argv + count, given.psql.options, given.psql.count * sizeof *argv);
    return argv;
}

static int run_psql(void) {
    struct command_line line = {0};
    struct error error;
    if (caller_find(&line.caller, &error) != OK)
        return cli_failed(&error);
    line.user = line.caller;
    if ((local_router_is_alone() ? make_command_for_router(&line, &error) : make_command(&line, &error)) != OK)
        return cli_failed(&error);
    AS_USER(line.user);
    caller_prepare_psql(line.caller);
    auto_free const char **argv = list_arguments(&line);
    environment_give_login_back();
    environment_give_session_back();
    if (line.host[0] == '/')
        setenv("PGAPPNAME", "ttorch psql", 0); /* it finds the primary, so plans need not warn of it */
    signal(SIGPIPE, SIG_DFL);
    execvp(argv[0], (char *const *)argv);
    if (line.programs[0] != '\0' || layout_find_programs(0, line.programs, sizeof line.programs) != 0) {
        argv[0] = STR_FORMAT("%s/psql", line.programs);
        execv(argv[0], (char *const *)argv);
    }
    return cli_fail(STR_FORMAT("To get it: %s", packages_install_client().text), "psql is not installed here");
}

const struct program verb_psql = {
    .name = "ttorch psql",
    .synonyms = "sql connect shell",
    .summary = "Open psql on the primary, or on a standby.",
    .details =
        "It takes psql's options and standard input, and has psql's exit status:\n\n"
        "ttorch psql -At -c 'SHOW work_mem' -c 'SHOW port'\n"
        "ttorch psql --standby -d shop -f report.sql\n\n"
        "Root needs no password, except on witnesses and between an observer and another member. For other "
        "roles, use --user, with the password in "
        "PGPASSWORD or ~/.pgpass. PGUSER, PGDATABASE and PGSSLMODE work as in psql; PGHOST, PGPORT and "
        "PGSERVICE must not name another server. On a router's host, it connects through the router, by default with "
        "publish.user and publish.database.",
    .take_foreign = take_psql_options,
    .options = psql_options,
    ASKS_DAEMON,
    .run = run_psql,
};
