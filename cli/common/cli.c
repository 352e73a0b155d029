#include "cli/common/cli.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/named.h"
#include "base/program.h"
#include "base/secret.h"
#include "base/str.h"
#include "cli/common/router_place.h"
#include "client/text.h"
#include "config/config.h"
#include "config/variable_values.h"

static struct {
    const char *config, *socket, *url, *ca, *cert, *key, *token_file;
    bool plain_token, yes, hides_complaints;
} given = {.config = CONFIG_DEFAULT_FILE};

const struct option daemon_options[] = {
    {"--config", OPTION_TEXT, "FILE", "settings file of the member, which names its socket", &given.config},
    {"--socket", OPTION_TEXT, "PATH", "connect to ttorchd through this unix socket", &given.socket},
    {"--url", OPTION_TEXT, "URL", "connect to ttorchd at http[s]://HOST:PORT, from any host", &given.url},
    {"--ca", OPTION_TEXT, "FILE", "https: CA certificates to trust instead of the system's", &given.ca},
    {"--cert", OPTION_TEXT, "FILE", "https: client certificate", &given.cert},
    {"--key", OPTION_TEXT, "FILE", "https: private key of the client certificate", &given.key},
    {"--token-file", OPTION_TEXT, "FILE", "with --url: file with the token from \"ttorch token add\"",
     &given.token_file},
    {"--plain-token", OPTION_FLAG, NULL, "send the token without https, where others can read it", &given.plain_token},
    {"--yes", OPTION_FLAG, .target = &given.yes, .letter = 'y'}, /* verbs that ask have their own */
    {0}};

int cli_failed(const struct error *error) {
    fflush(stdout); /* in a pipe too, the error follows the lines that it refers to */
    fprintf(stderr, "ttorch: %s\n", ON_ONE_LINE(error->text));
    if (error->hint[0] != '\0')
        fprintf(stderr, "hint: %s\n", ON_ONE_LINE(error->hint));
    return EXIT_FAILED;
}

int cli_fail(const char *hint, const char *format, ...) {
    struct error error;
    STR_FORMAT_ARGUMENTS(error.text, sizeof error.text, format);
    snprintf(error.hint, sizeof error.hint, "%s", hint);
    return cli_failed(&error);
}

status cli_request(const struct client *client, const char *path, json_t *body, int64_t *ret_number,
                   struct error *error) {
    json_auto_t *answer = NULL;
    status result = client_post(client, path, body, &answer, error);
    json_decref(body);
    if (result == OK && ret_number != NULL)
        *ret_number = number_of(answer, "number");
    return result;
}

int cli_post(const struct client *client, const char *path, json_t *body) {
    struct error error;
    return cli_request(client, path, body, NULL, &error) == OK ? EXIT_DONE : cli_failed(&error);
}

void cli_print_complaint(void *user, const char *line, const char *hint) {
    if (!given.hides_complaints)
        config_print_complaint(user, line, hint);
}

status cli_connect_by(const char *file, struct client *ret_client) {
    *ret_client = (struct client){0};
    bool is_missing = !variables_or_file_exist(file) && errno == ENOENT;
    if (is_missing && strcmp(file, CONFIG_DEFAULT_FILE) == 0 && router_place_exists()) {
        fprintf(stderr, "ttorch: this host has only a router, which cannot run this command\n"
                        "hint: Run it on a member, or add --url http://HOST:8008. \"ttorch status\" lists the members; "
                        "\"ttorch dsn\" and \"ttorch psql\" work here too.\n");
        return FAILED;
    }
    if (is_missing) {
        fprintf(
            stderr,
            "ttorch: this host is not a member of a cluster: settings file \"%s\" does not exist\n"
            "hint: To ask another host, add --url http://HOST:8008. To make this host a member, run \"ttorch init\" "
            "for a new cluster, or \"ttorch join\". For a router, run \"ttorch router add NAME\" on a member.\n",
            file);
        return FAILED;
    }
    auto_free struct config *config = config_new_for_client(file, cli_print_complaint);
    if (config != NULL)
        config_socket_path(config, ret_client->socket_path, sizeof ret_client->socket_path);
    else
        fprintf(stderr,
                "ttorch: %s is invalid, and it says where ttorchd listens\n"
                "hint: Correct the file, name another one with --config FILE, or the socket with --socket PATH.\n",
                file);
    return config != NULL ? OK : FAILED;
}

/* A token in one line, in a file that nobody else can read. */
static status read_token(const char *path, char token[static TOKEN_TEXT_MAX + 1], struct error *error) {
    struct stat info;
    FILE *file = named_open_stream(path);
    if (file == NULL || fstat(fileno(file), &info) != 0) {
        error_set(error, "--token-file: %s: %s", path, strerror(errno));
        if (file != NULL)
            fclose(file);
        return FAILED;
    }
    char text[4 * TOKEN_TEXT_MAX];
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    fclose(file);
    /* Editors put a byte order mark before it, and people empty lines and spaces around it. */
    const char *line = str_skip_mark(text);
    line += strspn(line, " \t\r\n");
    size_t length = strcspn(line, " \t\r\n");
    if ((info.st_mode & 077) != 0)
        return error_set(error, "--token-file: other users can read \"%s\"; run \"chmod 600 %s\"", path, path);
    if (text_is_utf16(text))
        return error_set_hint(error, "Save it as UTF-8.", "--token-file: \"%s\" is UTF-16", path);
    if (!str_starts_with(line, TOKEN_PREFIX) || length != TOKEN_TEXT_MAX)
        return error_set_hint(error, "Its first line must be the token that \"ttorch token add\" printed.",
                              "--token-file: \"%s\" contains no token", path);
    snprintf(token, TOKEN_TEXT_MAX + 1, "%.*s", (int)length, line);
    return OK;
}

static status take_token(struct client *client, struct error *error) {
    if (given.token_file == NULL)
        return OK;
    if (given.url != NULL && !given.plain_token && !client_is_private(given.url))
        return error_set_hint(error, "Use an https:// URL or \"ssh -L\". To send it anyway, use --plain-token.",
                              "%s: others could read the token on the network", given.url);
    return read_token(given.token_file, client->token, error);
}

bool cli_has_daemon(void) { return given.url != NULL || given.socket != NULL || variables_or_file_exist(given.config); }

bool cli_names_daemon(void) {
    return given.url != NULL || given.socket != NULL || strcmp(given.config, CONFIG_DEFAULT_FILE) != 0;
}

status cli_connect(struct client *ret_client) {
    struct error error;
    struct client own;
    *ret_client = (struct client){.ca = given.ca, .cert = given.cert, .key = given.key};
    if (take_token(ret_client, &error) != OK ||
        (given.socket != NULL && !named_is_safe(given.socket) && privilege_leave_root(&error) != OK)) {
        cli_failed(&error);
        return FAILED;
    }
    if (given.url != NULL)
        snprintf(ret_client->url, sizeof ret_client->url, "%s", given.url);
    else if (given.socket != NULL)
        snprintf(ret_client->socket_path, sizeof ret_client->socket_path, "%s", given.socket);
    else if (cli_connect_by(given.config, &own) == OK)
        memcpy(ret_client->socket_path, own.socket_path, sizeof own.socket_path);
    else
        return FAILED;
    return OK;
}

const char *cli_settings_file(void) { return given.config; }

bool cli_can_read_settings(void) {
    AS_NAMED(given.config);
    return access(given.config, privilege_has_root() ? F_OK : R_OK) == 0 || variables_replace_file(given.config);
}

bool cli_names_credentials(void) { return given.token_file != NULL || given.cert != NULL || given.key != NULL; }

void cli_hide_complaints(void) { given.hides_complaints = true; }

status cli_check_no_variables(const char *hint) {
    const char *variable = variables_find(given.config, NULL);
    if (variable == NULL && !variables_in_container())
        return OK;
    cli_fail(hint, "this command changes the settings file, but settings come from variables here%s%s",
             variable != NULL ? ", such as " : "", variable != NULL ? variable : "");
    return FAILED;
}

/* Names prove nothing: two clusters can have the default one, and the same members. */
status cli_check_same_cluster(struct error *error) {
    struct client own = {0}, named;
    auto_status *own_cluster = NULL;
    auto_status *named_cluster = NULL;
    const char *option = given.url != NULL ? "--url" : "--socket";
    if ((given.url == NULL && given.socket == NULL) || !cli_can_read_settings())
        return OK;
    bool can_ask = cli_connect_by(given.config, &own) == OK && cli_connect(&named) == OK;
    if (can_ask && strcmp(own.socket_path, named.socket_path) == 0)
        return OK;
    if (can_ask && status_get(&named, &named_cluster, error) != OK)
        return FAILED;
    if (!can_ask)
        return error_set(error, "could not check that the daemon of %s belongs to this host's cluster", option);
    if (status_get(&own, &own_cluster, error) != OK)
        return error_prefix(error, "could not check that the daemon of %s belongs to this host's cluster", option);
    if (strcmp(own_cluster->cluster_id, named_cluster->cluster_id) == 0)
        return OK;
    error_set(error, "the daemon of %s belongs to another cluster than this host", option);
    return error_hint(
        error, "This command uses this host's files. Run it without %s, on a member of the cluster that you mean.",
        option);
}

#define NAMES_TEXT_MAX (ERROR_TEXT_MAX / 2)

/* "m1, m2, m3" */
static const char *list_members(const struct cluster_status *cluster, char ret_names[NAMES_TEXT_MAX]) {
    ret_names[0] = '\0';
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        str_append(ret_names, NAMES_TEXT_MAX, "%s%s", member > cluster->members ? ", " : "", member->name);
    return ret_names;
}

/* The first standby; in a cluster without one, the first member. */
static const char *likely_member(const struct cluster_status *cluster) {
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (strcmp(member->duty, "standby") == 0)
            return member->name;
    return cluster->members->name;
}

int cli_want_member(const struct program *program, const char *action) {
    struct client client;
    char names[NAMES_TEXT_MAX];
    auto_status *cluster = NULL;
    if (!cli_has_daemon() || cli_connect(&client) != OK || status_get(&client, &cluster, NULL) != OK)
        return program_complain(program, "the name of a member is required, such as \"%s%s m2\"", program->name,
                                action);
    return program_complain(program, "the name of a member is required: %s\nhint: For example, run \"%s%s %s\".",
                            list_members(cluster, names), program->name, action, likely_member(cluster));
}

status cli_find_member(const struct cluster_status *cluster, const char *name, const struct member_status **ret_member,
                       struct error *error) {
    char names[NAMES_TEXT_MAX];
    if (status_member(cluster, name) != cluster->members_end) {
        *ret_member = status_member(cluster, name);
        return OK;
    }
    if (cluster->members == cluster->members_end && cluster->raft_log_lost)
        return error_set(error, "%s", cluster->waiting);
    if (cluster->members == cluster->members_end)
        return error_set_hint(
            error, "Start the other members. If they are lost, run \"ttorch recover\" first.",
            "ttorchd does not know the members yet, because it has reached no majority since its start");
    return error_set(error, "member \"%s\" does not exist; the members are %s", name, list_members(cluster, names));
}

bool cli_confirmed(void) { return cli_confirmed_or("nothing was changed"); }

bool cli_confirmed_or(const char *otherwise) {
    char answer[16];
    printf("Continue? [y/N] ");
    fflush(stdout);
    bool answered = fgets(answer, sizeof answer, stdin) != NULL;
    if (answered && (answer[0] == 'y' || answer[0] == 'Y'))
        return true;
    fprintf(stderr,
            answered ? "ttorch: cancelled; %s\n" : "\nttorch: no answer; %s\nhint: To skip the question, use --yes.\n",
            otherwise);
    return false;
}

void cli_print_json(const json_t *json) {
    json_dumpf(json, stdout, JSON_INDENT(2));
    putchar('\n');
}

json_t *ask_json(const struct client *client, const char *path) {
    struct error error;
    json_t *answer = NULL;
    if (client_get(client, path, &answer, &error) != OK)
        cli_failed(&error);
    return answer;
}

struct cluster_status *ask_cluster(const struct client *client) {
    json_t *answer = ask_json(client, "/v1/status");
    return answer != NULL ? status_decode(answer) : NULL;
}

struct cluster_status *ask_status(struct client *ret_client) {
    return cli_connect(ret_client) == OK ? ask_cluster(ret_client) : NULL;
}

struct cluster_status *cli_status(void) {
    struct client client;
    return ask_status(&client);
}

int ask_timed_out(const struct waiter *waiter) {
    fprintf(stderr, "ttorch: not finished within %g s: %s\nhint: To see the progress, run \"ttorch status\".\n",
            waiter->timeout, waiter->error.text[0] != '\0' ? waiter->error.text : "it is still in progress");
    return EXIT_FAILED;
}

void patience_renew(struct waiter *waiter, const struct cluster_status *cluster, const char *member) {
    int64_t marks = 0;
    for (const struct member_status *each = cluster->members; each < cluster->members_end; each++)
        if (each->progress_mark > 0 && (member == NULL || strcmp(each->name, member) == 0))
            marks += each->progress_mark;
    if (marks != 0 && !program_was_given("--timeout"))
        waiter_note_progress(waiter, marks);
}
