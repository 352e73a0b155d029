#include <stdio.h>

#include "base/names.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/plan.h"
#include "cli/config/config_local.h"
#include "cli/connect/site_option.h"
#include "client/text.h"
#include "net/router_token.h"
#include "net/routes.h"

static struct {
    const char *action, *name, *site;
    bool yes, json;
} given;

static const char *const actions[] = {"list", "add", "remove", NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "list, add or remove", &given.action, .choices = actions},
    {"NAME", OPTION_TEXT, NULL, "name of the router, such as that of its host or its application", &given.name},
    {"--site", OPTION_TEXT, "NAME", "site of the router, whose replicas get its readers first", &given.site,
     .actions = "add"},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y', .actions = "remove"},
    {"--json", OPTION_FLAG, NULL, "print JSON", &given.json, .actions = "list, add"},
    {0}};

/* ---- list ---- */

static void add_count_cell(struct table *table, const json_t *process, const char *key, enum colour unless_zero) {
    int64_t count = number_of(process, key);
    table_cell(table, count > 0 ? unless_zero : PLAIN, count >= 0 ? STR_FORMAT("%lld", (long long)count) : "");
}

/* Without `process`, only the name and the note are filled in. */
static void add_row(struct table *table, const json_t *router, const json_t *process, const char *note) {
    table_cell(table, BOLD, text_of(router, "name"));
    const char *site = text_of(process, "site"), *host = text_of(process, "host");
    table_cell(table, PLAIN, *site != '\0' ? STR_FORMAT("%s (%s)", host, site) : host);
    table_cell(table, PLAIN, text_of(process, "address"));
    table_cell(table, PLAIN, text_of(process, "version"));
    add_count_cell(table, process, "writers", PLAIN);
    add_count_cell(table, process, "readers", PLAIN);
    add_count_cell(table, process, "held", YELLOW);
    add_count_cell(table, process, "limit", PLAIN);
    add_count_cell(table, process, "refused", YELLOW);
    table_cell(table, YELLOW, note);
}

static void print_list(const json_t *answer) {
    static const struct table_column columns[] = {{"Router", false},  {"Host", false},   {"Address", false},
                                                  {"Version", false}, {"Writers", true}, {"Readers", true},
                                                  {"Held", true},     {"Limit", true},   {"Refused", true},
                                                  {"Note", false},    {NULL, false}};
    const json_t *routers = json_object_get(answer, "routers");
    const char *member = text_of(answer, "member");
    auto_table struct table *table = table_new(columns);
    EACH_ROW(router, routers) {
        int64_t processes = number_of(router, "processes");
        if (processes <= 0)
            add_row(table, router, NULL, processes == 0 ? STR_FORMAT("not connected to %s", member) : "");
        EACH_ROW(process, json_object_get(router, "connected"))
            add_row(table, router, process, "");
    }
    if (!flag_of(answer, "fresh"))
        printf("%s has no contact with the majority, so this list may be out of date.\n", member);
    if (json_array_size(routers) == 0)
        puts("There are no routers. To add one: ttorch router add NAME");
    else
        table_print(table, stdout, text_colours(stdout));
    if (json_array_size(routers) > 0 && number_of(json_array_get(routers, 0), "processes") < 0)
        printf("Routers do not follow %s. To see their connections, run this command on a voting member.\n", member);
}

/* ---- add ---- */

static void append_source(char *text, size_t size, const json_t *source) {
    char place[HOST_PLACE_MAX];
    int64_t port = number_of(source, "port");
    host_place(place, sizeof place, text_of(source, "host"), (unsigned)port);
    str_append(text, size, "%s%s", *text != '\0' ? "," : "",
               port == ROUTE_DEFAULT_PORT ? text_of(source, "host") : place);
}

static void print_token(const json_t *answer, const char *token) {
    const json_t *sources = json_object_get(answer, "sources");
    const json_t *self = row_where(sources, "name", text_of(answer, "member"));
    char host[HOST_PLACE_MAX] = "", members[ROUTE_SOURCES_MAX * HOST_PLACE_MAX] = "";
    append_source(host, sizeof host, self != NULL ? self : json_array_get(sources, 0));
    EACH_ROW(source, sources)
        append_source(members, sizeof members, source);
    if (given.json) {
        json_auto_t *json =
            json_pack("{s:s, s:s, s:s, s:s}", "name", given.name, "token", token, "host", host, "members", members);
        json_object_set_new(json, "site", given.site != NULL ? json_string(given.site) : json_null());
        cli_print_json(json);
        return;
    }
    const char *site = given.site != NULL ? given.site : "";
    printf("Run this on the application's host:\n    ttorch join %s %s%s%s\n"
           "Or run ttorch-router as a sidecar, with these variables:\n"
           "    TTORCH_ROUTER_MEMBERS=%s\n    TTORCH_ROUTER_TOKEN=%s\n",
           host, token, *site != '\0' ? " --site " : "", site, members, token);
    if (*site != '\0')
        printf("    TTORCH_ROUTER_SITE=%s\n", site);
    puts("ttorch shows this token only once. Any number of hosts and sidecars can use it.");
}

/* The daemon gets only the key: the token is on this terminal and nowhere else. */
static int add_router(const struct client *client, const json_t *answer) {
    struct router_token token;
    struct error error;
    char text[ROUTER_TOKEN_MAX + 1], hex[TOKEN_HEX_MAX + 1];
    auto_status *cluster = NULL;
    if (given.site != NULL &&
        (status_get(client, &cluster, &error) != OK || site_option_check(cluster, given.site, &error) != OK))
        return cli_failed(&error);
    if (plan_check_listening(client, &error) != OK || router_token_make(&token, given.name, &error) != OK)
        return cli_failed(&error);
    struct key key = router_token_key(&token);
    token_hash_write(key.bytes, hex);
    if (cli_post(client, "/v1/routers/add", json_pack("{s:s, s:s}", "name", given.name, "sha256", hex)) != EXIT_DONE)
        return EXIT_FAILED;
    router_token_text(&token, text);
    if (!given.json && json_array_size(json_object_get(answer, "routers")) == 0)
        (void)config_run((struct config_request){.scope = "all", .yes = true}, config_local_publish);
    /* A member that has just started may not have known the others before the request. */
    json_auto_t *later = NULL;
    print_token(client_get(client, "/v1/routers", &later, NULL) == OK ? later : answer, text);
    return EXIT_DONE;
}

/* ---- remove ---- */

static int remove_router(const struct client *client, const json_t *answer) {
    const json_t *router = row_where(json_object_get(answer, "routers"), "name", given.name);
    int64_t processes = number_of(router, "processes");
    if (router != NULL && !given.yes) {
        if (processes > 0)
            printf("%lld process%s of %s follow%s %s now.\n", (long long)processes, processes == 1 ? "" : "es",
                   given.name, processes == 1 ? "s" : "", text_of(answer, "member"));
        printf("The token of %s becomes invalid. Its processes keep routing, but learn of no failover any more. ",
               given.name);
        if (!cli_confirmed())
            return EXIT_FAILED;
    }
    /* A member that lags can miss a router that the daemon finds a moment later, and nobody has confirmed that. */
    if (router == NULL && !given.yes)
        return cli_fail("List the routers with \"ttorch router list\".", "router \"%s\" does not exist", given.name);
    if (cli_post(client, "/v1/routers/remove", json_pack("{s:s}", "name", given.name)) != EXIT_DONE)
        return EXIT_FAILED;
    printf("Removed %s. Stop its ttorch-router processes, or give them the token of another router.\n", given.name);
    return EXIT_DONE;
}

/* ---- the command line ---- */

static int check_arguments(const char *action) {
    bool lists = strcmp(action, "list") == 0, removes = strcmp(action, "remove") == 0;
    if (lists && given.name != NULL)
        return program_complain(&verb_router, "ttorch router list takes no name");
    if (!lists && given.name == NULL)
        return program_complain(&verb_router, "a name is required, as in \"ttorch router %s app1\"", action);
    if (!lists && !name_is_valid(given.name))
        return program_complain(&verb_router, "a router's name must have " NAME_WORDS);
    if (given.site != NULL && (lists || removes))
        return program_complain(&verb_router, "--site is an option of \"ttorch router add\"");
    if (given.json && removes)
        return program_complain(&verb_router,
                                "--json is an option of \"ttorch router list\" and \"ttorch router add\"");
    return EXIT_DONE;
}

static int run(void) {
    const char *action = given.action != NULL ? given.action : "list";
    struct client client;
    struct error error;
    json_auto_t *answer = NULL;
    if (check_arguments(action) != EXIT_DONE)
        return EXIT_USAGE;
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    if (client_get_if_known(&client, "/v1/routers", &answer, &error) != OK)
        return cli_failed(&error);
    if (answer == NULL)
        return cli_fail("Upgrade ttorch on all members, and restart their ttorchd.",
                        "this ttorchd is of an older release, which has no routers");
    if (strcmp(action, "list") != 0)
        return strcmp(action, "add") == 0 ? add_router(&client, answer) : remove_router(&client, answer);
    if (given.json)
        cli_print_json(answer);
    else
        print_list(answer);
    return EXIT_DONE;
}

const struct program verb_router = {
    .name = "ttorch router",
    .synonyms = "routers proxy sidecar",
    .summary = "List, add and remove the routers through which applications connect.",
    .details =
        "ttorch router list [--json]\n"
        "ttorch router add NAME [--site NAME] [--json]\n"
        "ttorch router remove NAME [--yes]\n\n"
        "A router runs on an application's host, and has one port for writes and one for reads. \"add\" prints "
        "the command that sets it up there. Any number of hosts can share one name and its token. The token "
        "allows only to learn the members' addresses and roles. ttorch does not store it: if you lose it, remove "
        "the router and add it again.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
