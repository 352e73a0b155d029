/* `ttorch psql`: finds the server, and hands over to psql. */
#include <errno.h>
#include <grp.h>
#include <libpq-fe.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/text.h"
#include "cli/router_host/local.h"
#include "config/client_tls.h"
#include "config/config.h"
#include "model/view.h"

static struct {
    const char *command, *database, *member, *user;
    const char *const *more; /* for psql itself; NULL = none */
    bool standby;
} given;

#define ARGUMENTS_MAX 64

struct command_line {
    const char *argv[ARGUMENTS_MAX];
    char host[PATH_MAX_LENGTH + 1], port[24], role[64], database[256];
    char programs[PATH_MAX_LENGTH + 1]; /* of this member, or "" */
    char user[64];                      /* of the system, who runs psql */
};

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

/* On this host over the unix socket, as the user who owns that: root needs no password there. */
static bool fill_local(struct command_line *line, const char *member, const char *superuser) {
    struct config *own = calloc(1, sizeof *own);
    struct stat info;
    bool is_own = own != NULL && cli_can_read_settings() && cli_check_same_cluster(NULL) == OK &&
                  config_load_for_client(own, cli_settings_file(), cli_print_complaint, NULL) == OK &&
                  strcmp(own->member, member) == 0;
    if (is_own) {
        const char *path = STR_FORMAT("%s/.s.PGSQL.%u", own->postgresql.socket_directory, own->postgresql.port);
        const struct passwd *owner = stat(path, &info) == 0 ? getpwuid(info.st_uid) : NULL;
        snprintf(line->user, sizeof line->user, "%s", owner != NULL ? owner->pw_name : "");
        snprintf(line->host, sizeof line->host, "%s", own->postgresql.socket_directory);
        snprintf(line->port, sizeof line->port, "%u", own->postgresql.port);
        snprintf(line->role, sizeof line->role, "%s", superuser);
    }
    STR_SET(line->programs, "%s", own != NULL ? own->postgresql.bin_directory : "");
    free(own);
    return is_own;
}

/* Only on its own host can the superuser usually log in without a password. */
static void fill_remote(struct command_line *line, const struct member_status *server, const char *superuser) {
    const char *name = server->name, *user = given.user != NULL ? given.user : superuser;
    snprintf(line->host, sizeof line->host, "%s", server->host);
    snprintf(line->port, sizeof line->port, "%lld", (long long)server->port);
    snprintf(line->role, sizeof line->role, "%s", user);
    if (given.user == NULL)
        fprintf(stderr, "Connecting to %s as %s. If this is rejected, run \"ttorch psql\" on %s, or use --user ROLE.\n",
                name, user, name);
}

/* Passes the TLS parameters in the environment: in a connection string, the user's own -d would remove them. The
 * caller's own PGSSLROOTCERT, PGSSLCERT and PGSSLKEY replace them later. */
static void export_tls_options(const char *options) {
    struct client_tls tls = client_tls_read(options);
    PQconninfoOption *known = PQconndefaults();
    char *rest = tls.options;
    for (const char *key, *value; (key = client_option_next(&rest, &value)) != NULL;)
        for (const PQconninfoOption *option = known; option != NULL && option->keyword != NULL; option++)
            if (option->envvar != NULL && strcmp(option->keyword, key) == 0)
                setenv(option->envvar, strcmp(key, "sslrootcert") == 0 ? tls.ca_file : value, 1);
    if (tls.mode[0] != '\0')
        setenv("PGSSLMODE", tls.mode, 1);
    PQconninfoFree(known);
}

/* psql would read a name with "=" as a connection string, so it gets one that has only the name. */
static void fill_database(struct command_line *line, const char *usual) {
    size_t length = (size_t)snprintf(line->database, sizeof line->database, "dbname='");
    for (const char *at = given.database != NULL ? given.database : usual;
         *at != '\0' && length + 4 < sizeof line->database; at++) {
        if (*at == '\'' || *at == '\\')
            line->database[length++] = '\\';
        line->database[length++] = *at;
    }
    snprintf(line->database + length, sizeof line->database - length, "'");
}

/* False: these are too many. */
static bool add_arguments(struct command_line *line, const char *const more[]) {
    unsigned count = 0;
    while (line->argv[count] != NULL)
        count++;
    for (; *more != NULL && count + 1 < ARGUMENTS_MAX; more++)
        line->argv[count++] = *more;
    return *more == NULL;
}

static status become_user(const char *name, struct error *error) {
    const struct passwd *user = getpwnam(name);
    if (user == NULL || initgroups(name, user->pw_gid) != 0 || setgid(user->pw_gid) != 0 || setuid(user->pw_uid) != 0)
        return error_set(error, "could not become user %s: %s", name, strerror(errno));
    setenv("HOME", user->pw_dir, 1);
    setenv("USER", name, 1);
    setenv("LOGNAME", name, 1);
    if (access(".", X_OK) != 0)
        (void)!chdir("/"); /* that user cannot be in /root */
    return OK;
}

/* The server is named by options, so that the user's own -d or -U replaces only that one value. */
static status make_command(struct command_line *line, bool standby, struct error *error) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return error_set(error, "no member answers");
    const struct member_status *server = NULL;
    if (find_server(cluster, standby, &server, error) != OK)
        return FAILED;
    bool local = given.user == NULL && fill_local(line, server->name, cluster->superuser);
    if (!local) {
        fill_remote(line, server, cluster->superuser);
        export_tls_options(cluster->tls_options);
    }
    if (local && geteuid() == 0 && line->user[0] != '\0' && become_user(line->user, error) == FAILED)
        return FAILED;
    fill_database(line, "postgres");
    (void)add_arguments(line, (const char *const[]){"psql", "-h", line->host, "-p", line->port, "-U", line->role, "-d",
                                                    line->database, NULL});
    return OK;
}

static status fill_from_router(struct command_line *line, const struct router_state *state, struct error *error) {
    const struct router_forms forms = router_files_forms(state);
    const Routes *routes = &state->routes;
    const RouteServer *named = given.member != NULL ? local_router_server(routes, given.member) : NULL;
    bool has_replica = false;
    for (const RouteServer *server = routes->servers; server < routes->servers + routes->servers_count; server++)
        has_replica |= server->reads && server != local_router_primary(routes);
    if (given.member != NULL && named == NULL)
        return error_set_hint(error, "\"ttorch status\" lists the members.",
                              "the router knows no PostgreSQL of a member \"%s\"", given.member);
    if (given.standby && !has_replica)
        return error_set(error, "no standby serves readers now");
    snprintf(line->host, sizeof line->host, "%s", named != NULL ? named->host : router_forms_host(&forms));
    snprintf(line->port, sizeof line->port, "%u",
             named != NULL   ? named->port
             : given.standby ? forms.read_port
                             : forms.port);
    snprintf(line->role, sizeof line->role, "%s", given.user != NULL ? given.user : forms.user);
    if (named == NULL && strcmp(line->host, forms.address) != 0)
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
    if (!runs && given.member == NULL)
        return local_router_refuse_stopped(error);
    if (fill_from_router(line, &state, error) == FAILED)
        return FAILED;
    (void)add_arguments(line, (const char *const[]){"psql", "-h", line->host, "-p", line->port, "-d", line->database,
                                                    line->role[0] != '\0' ? "-U" : NULL, line->role, NULL});
    return OK;
}

/* ---- psql ---- */

static const struct option psql_options[] = {
    {"MEMBER", OPTION_TEXT, NULL, "connect to this member", &given.member, .excludes = 1},
    {"--standby", OPTION_FLAG, NULL, "connect to a standby, which is read-only", &given.standby, .excludes = 1},
    {"--command", OPTION_TEXT, "SQL", "run this command and exit", &given.command, .letter = 'c'},
    {"--user", OPTION_TEXT, "ROLE", "role to log in as (default: the superuser)", &given.user, .letter = 'U'},
    {"--database", OPTION_TEXT, "DATABASE", "database to connect to (default: postgres)", &given.database,
     .letter = 'd'},
    {0}};

static int run_psql(void) {
    struct command_line line = {0};
    struct error error;
    if ((local_router_is_alone() ? make_command_for_router(&line, &error)
                                 : make_command(&line, given.standby, &error)) != OK)
        return cli_failed(&error);
    if ((given.more != NULL && !add_arguments(&line, given.more)) ||
        (given.command != NULL && !add_arguments(&line, (const char *const[]){"-c", given.command, NULL})))
        return cli_failed(&(struct error){"these are too many options for psql"});
    environment_give_login_back();
    execvp(line.argv[0], (char *const *)line.argv);
    /* PostgreSQL's programs are often not in the PATH. */
    if (line.programs[0] != '\0' || layout_find_programs(0, line.programs, sizeof line.programs) != 0) {
        line.argv[0] = STR_FORMAT("%s/psql", line.programs);
        execv(line.argv[0], (char *const *)line.argv);
    }
    return cli_fail(STR_FORMAT("To get it: %s", packages_install_client().text), "psql is not installed here");
}

const struct program verb_psql = {
    .name = "ttorch psql",
    .synonyms = "sql connect shell",
    .summary = "Open psql on the primary, or on a standby.",
    .details = "What follows -- goes to psql:\n\n"
               "ttorch psql -- -At -c 'SHOW work_mem'\n"
               "ttorch psql --standby -- -f report.sql\n\n"
               "On the server's own host, root needs no password. From other hosts, use --user, with the password in "
               "PGPASSWORD or ~/.pgpass. On a router's host, it connects through the router, by default with "
               "publish.user and publish.database.",
    .rest = &given.more,
    .options = psql_options,
    ASKS_DAEMON,
    .run = run_psql,
};
