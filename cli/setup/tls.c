/* `ttorch tls`: the cluster's own CA. This only checks and asks; ttorchd makes all keys and files. */
#include <stdlib.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/visits.h"
#include "client/config_draft.h"
#include "client/text.h"
#include "config/client_tls.h"
#include "config/settings.h"
#include "net/certificate.h"
#include "net/pem.h"

#define TELL_AFTER msec(6000) /* a member usually loads a new certificate sooner */

static struct {
    const char *action;
    bool yes;
    double timeout;
} given = {.timeout = 30}; /* a member loads a certificate within 10 s */

static const char *const actions[] = {"show", "enable", "create", "replace", "finish", NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "show, enable, create, replace or finish", &given.action, .choices = actions},
    {"--yes", OPTION_FLAG, NULL, "do not ask", &given.yes, .letter = 'y', .actions = "finish"},
    {"--timeout", OPTION_SECONDS, "SECONDS", "how long to wait for members and routers", &given.timeout,
     .actions = "enable, create, replace, finish"},
    {0}};

/* ---- what clients would find ---- */

static status check_certificate(const struct visit *visit, const json_t *tls, const char *names, struct error *error) {
    const char *name = visit->server->name, *file = text_of(tls, "certificate_file");
    char root[CERTIFICATE_PEM_MAX];
    if (visit_check_answer(visit, error) != OK)
        return FAILED;
    if (pem_verify(visit->chain, pem_of_lines(text_of(tls, "root"), root, sizeof root), NULL) != OK) {
        (void)error_set(error, "PostgreSQL on %s shows no certificate of the cluster's CA", name);
        return error_hint(error,
                          "If it has another certificate or no TLS, run: ttorch config set%s ssl_cert_file=%s "
                          "ssl_key_file=%s",
                          visit->chain[0] == '\0' ? " ssl=on" : "", file, file);
    }
    struct pem_life life = pem_own_life(visit->chain);
    uint64_t now_s = time_wall_ms() / 1000;
    if (life.begins_s > now_s || life.ends_s <= now_s)
        return error_set_hint(error, "Check the clocks of both hosts.", "the certificate of %s is not valid now", name);
    struct error lack;
    if (pem_check_names(visit->chain, names, &lack) != OK)
        return error_set_hint(error, "Check that all members have the same dns.zone and publish.router_host.",
                              "the certificate of %s %.300s", name, lack.text);
    return OK;
}

/* Makes a handshake with each member's PostgreSQL. */
static status check_members(const struct cluster_status *cluster, const json_t *tls, struct error *error) {
    static Routes routes;
    static struct visit visits[DATA_MEMBERS_MAX];
    const json_t *members = json_object_get(tls, "members");
    for (routes.servers_count = 0;
         routes.servers_count < json_array_size(members) && routes.servers_count < DATA_MEMBERS_MAX;
         routes.servers_count++) {
        const char *name = text_of(json_array_get(members, routes.servers_count), "name");
        RouteServer *server = &routes.servers[routes.servers_count];
        *server = (RouteServer){.port = (uint32_t)status_member(cluster, name)->port};
        STR_SET(server->name, "%s", name);
        STR_SET(server->host, "%s", status_member(cluster, name)->host);
    }
    if (visit_servers(&routes, visits, error) != OK)
        return FAILED;
    status result = OK;
    for (unsigned i = 0; i < routes.servers_count; i++) {
        if (result == OK)
            result = check_certificate(&visits[i], tls, text_of(json_array_get(members, i), "names"), error);
        free(visits[i].chain);
    }
    return result;
}

/* Whether the published URLs of each host find the present roots. */
static status check_roots(const json_t *tls, struct error *error) {
    const json_t *router = json_array_get(json_object_get(tls, "routers_behind"), 0);
    const json_t *member = json_array_get(json_object_get(tls, "members_behind"), 0);
    if (member != NULL)
        return error_set_hint(error, "See the log of its ttorchd. It must be able to write its tls.root_file.",
                              "%s has not stored the root of the cluster's CA", json_string_value(member));
    if (router != NULL)
        return error_set_hint(error, "Upgrade that router to 0.6, or see its log.",
                              "the router %s on %s has not stored the root of the cluster's CA",
                              text_of(router, "name"), text_of(router, "host"));
    return OK;
}

static status check_once(const struct client *client, bool visits, struct error *error) {
    auto_status *cluster = NULL;
    json_auto_t *tls = NULL;
    if (status_get(client, &cluster, error) != OK || client_get(client, "/v1/tls", &tls, error) != OK ||
        check_roots(tls, error) != OK)
        return FAILED;
    return visits ? check_members(cluster, tls, error) : OK;
}

static status await_checks(const struct client *client, bool visits, struct error *error) {
    struct waiter waiter = waiter_begin(client, given.timeout);
    waiter.interval = msec(500); /* each look has every PostgreSQL start a process */
    struct waiter_phase obstacle = {0};
    while (check_once(client, visits, error) != OK) {
        if (waiter_phase_is_due(&obstacle, error->text, TELL_AFTER))
            cli_print_complaint(NULL, STR_FORMAT("ttorch: still waiting: %s", error->text), error->hint);
        if (!waiter_again(&waiter))
            return FAILED;
    }
    return OK;
}

/* ---- the actions ---- */

static status post_step(const struct client *client, const char *step, struct error *error) {
    return cli_request(client, "/v1/tls/change", json_pack("{s:s}", "step", step), NULL, error);
}

static status show(const struct client *client, const json_t *tls, struct error *error) {
    if (*text_of(tls, "root") == '\0') {
        puts("The cluster has no CA of its own. To create one, and make clients verify it: ttorch tls enable");
        return OK;
    }
    printf("The root of the cluster's CA is in %s.\n", text_of(tls, "root_file"));
    puts(flag_of(tls, "urls_verify") ? "The published URLs verify it."
                                     : "The published URLs do not verify it. To change that: ttorch tls enable");
    if (*text_of(tls, "next") != '\0' || *text_of(tls, "former") != '\0')
        puts("The CA is being replaced, so that file has two roots. To continue: ttorch tls finish");
    if (check_once(client, true, error) != OK)
        return FAILED;
    puts("Each member's certificate is valid for all its names.");
    return OK;
}

static status create(const struct client *client, const json_t *tls, struct error *error) {
    if (*text_of(tls, "root") != '\0')
        return OK;
    if (post_step(client, "create", error) != OK)
        return FAILED;
    printf("Created the cluster's CA. Its root is in %s.\n", text_of(tls, "root_file"));
    fflush(stdout);
    return OK;
}

static status switch_urls(const struct client *client, struct error *error) {
    json_auto_t *config = NULL;
    json_auto_t *trials = NULL;
    char options_now[CLIENT_TLS_MAX];
    if (client_get(client, "/v1/config", &config, error) != OK)
        return FAILED;
    const char *set = config_value(config, "all", "publish.options");
    STR_SET(options_now, "%s", set != NULL ? set : setting_find("publish.options")->standard);
    if (!client_options_put(options_now, "sslmode", "verify-full") ||
        !client_options_put(options_now, "sslrootcert", CLUSTER_ROOT))
        return error_set_hint(error, "Remove a parameter from it.", "publish.options has no room for sslmode");
    if (config_change_quietly(client, STR_FORMAT("+all publish.options %s\n", options_now), "ttorch tls enable",
                              &trials, error) != OK)
        return FAILED;
    EACH_ROW(trial, trials)
        if (*text_of(trial, "overridden") != '\0')
            return error_set_hint(
                error, "Remove it there, or add \"sslmode=verify-full sslrootcert=" CLUSTER_ROOT "\" to it.",
                "the URLs of %s and its routers have not changed, because that host sets publish.options itself",
                text_of(trial, "member"));
    return OK;
}

static status enable(const struct client *client, const json_t *tls, struct error *error) {
    if (create(client, tls, error) != OK)
        return FAILED;
    if (await_checks(client, true, error) != OK)
        return error_prefix(error, "the published URLs stay as they are");
    puts("Each member's certificate is valid for all its names, and members and connected routers have the root.");
    if (switch_urls(client, error) != OK)
        return FAILED;
    puts("The published URLs now have sslmode=verify-full. Restart applications to use them.\n"
         "For a host without a router, get the root with: ttorch dsn --root");
    return OK;
}

static status replace(const struct client *client, not_used const json_t *tls, struct error *error) {
    if (post_step(client, "replace", error) != OK || await_checks(client, false, error) != OK)
        return FAILED;
    puts("Members and connected routers now hand out two roots: the present one and a new one.\n"
         "Renew your own copies with \"ttorch dsn --root\", and restart applications that have read the old file.\n"
         "Then run: ttorch tls finish");
    return OK;
}

static status finish(const struct client *client, const json_t *tls, struct error *error) {
    if (*text_of(tls, "next") != '\0' &&
        (await_checks(client, false, error) != OK || post_step(client, "switch", error) != OK))
        return FAILED;
    if (*text_of(tls, "next") == '\0' && *text_of(tls, "former") == '\0')
        return error_set_hint(error, "Begin with \"ttorch tls replace\".", "the CA is not being replaced");
    if (await_checks(client, true, error) != OK)
        return error_prefix(error, "the old root stays until you repeat this command");
    if (post_step(client, "drop", error) != OK || await_checks(client, false, error) != OK)
        return FAILED;
    puts("All members have certificates of the new CA, and the old root is no longer handed out.\n"
         "Clients accept the old CA until they read the new file. Renew your own copies with: ttorch dsn --root");
    return OK;
}

static int run(void) {
    static status (*const steps[])(const struct client *, const json_t *, struct error *) = {show, enable, create,
                                                                                             replace, finish};
    struct client client;
    struct error error;
    unsigned at = 0;
    while (given.action != NULL && strcmp(actions[at], given.action) != 0)
        at++;
    json_auto_t *tls = cli_connect(&client) == OK ? ask_json(&client, "/v1/tls") : NULL;
    if (tls == NULL)
        return EXIT_FAILED;
    if (steps[at] == finish && *text_of(tls, "next") != '\0' && !given.yes) {
        printf("Clients that have only the old root can no longer connect after this. ");
        if (!cli_confirmed())
            return EXIT_FAILED;
    }
    return steps[at](&client, tls, &error) == OK ? EXIT_DONE : cli_failed(&error);
}

const struct program verb_tls = {
    .name = "ttorch tls",
    .synonyms = "ssl ca cert certificate certificates",
    .summary = "Let clients verify the members, with the cluster's own CA.",
    .details = "ttorch tls show      check the certificate of each member\n"
               "ttorch tls enable    create the CA, check it, and switch the published URLs to verify-full\n"
               "ttorch tls create    only create the CA\n"
               "ttorch tls replace   hand out the root of a new CA beside the present one\n"
               "ttorch tls finish    let the new CA sign, and remove the old root\n\n"
               "ttorchd issues and renews the members' certificates. Nothing restarts.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
