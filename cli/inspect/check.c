/* `ttorch check`: the verdict of /v1/health as cron and Nagios want it: one line, and an exit status. */

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/router_host/local.h"
#include "cli/router_host/show.h"
#include "client/text.h"
#include "client/waiter.h"

static bool json, local;

static const struct option options[] = {
    {"--json", OPTION_FLAG, NULL, "print the JSON of /v1/health", &json, .excludes = 1},
    {"--local", OPTION_FLAG, NULL, "check only that this host's member or router serves clients", &local,
     .excludes = 1},
    {0}};

static int exit_of(const char *severity) {
    return strcmp(severity, "ok") == 0 ? EXIT_DONE : strcmp(severity, "warning") == 0 ? 1 : 2;
}

/* "; m2: it lags; m3: it is not heard" */
static void print_members(const json_t *health, const char *severity, const char **separator) {
    EACH_ROW(member, json_object_get(health, "members")) {
        if (strcmp(text_of(member, "severity"), severity) != 0)
            continue;
        const char *name = text_of(member, "member"), *reason = text_of(member, "reason");
        bool is_named = str_starts_with(reason, name) && reason[strlen(name)] == ' ';
        printf("%s%s%s%s", *separator, is_named ? "" : name, is_named ? "" : ": ", reason);
        *separator = "; ";
    }
}

/* For graphs: 'm2 lag'=0.012s */
static void print_lags(const json_t *health) {
    const char *before = " |";
    EACH_ROW(member, json_object_get(health, "members")) {
        const json_t *lag = json_object_get(member, "lag_seconds");
        if (!json_is_number(lag))
            continue;
        printf("%s '%s lag'=%.3fs", before, text_of(member, "member"), json_number_value(lag));
        before = "";
    }
}

/* Releases before 0.6.0 send no summary. */
static void print_former_summary(const json_t *health) {
    const char *cause = text_of(health, "cause"), *separator = *cause != '\0' ? "; " : " ";
    if (*cause != '\0')
        printf(" %s", cause);
    print_members(health, "critical", &separator);
    print_members(health, "warning", &separator);
}

static void print_verdict(const json_t *health) {
    int code = exit_of(text_of(health, "severity"));
    size_t count = json_array_size(json_object_get(health, "members"));
    printf("TTORCH %s:", code == 0 ? "OK" : code == 1 ? "WARNING" : "CRITICAL");
    if (*text_of(health, "summary") != '\0')
        printf(" %s", text_of(health, "summary"));
    else
        print_former_summary(health);
    if (code == 0)
        printf(" %zu member%s healthy", count, count == 1 ? " is" : "s are");
    print_lags(health);
    putchar('\n');
}

#define START_WAIT msec(3000) /* a ttorchd that has just started needs less to hear the others */

static status get_health(const struct client *client, json_t **ret_health, struct error *error) {
    for (struct waiter waiter = waiter_within(START_WAIT);;) {
        if (client_get(client, "/v1/health", ret_health, error) != OK)
            return FAILED;
        if (flag_of(*ret_health, "fresh") || !waiter_again(&waiter))
            return OK;
        json_decrefp(ret_health);
    }
}

/* ---- this host alone ---- */

static status check_member(const struct cluster_status *cluster, struct error *error) {
    const struct member_status *self = status_member(cluster, cluster->self);
    if (!cluster->fresh || *self->name == '\0')
        return error_set(error, "%s",
                         *cluster->waiting != '\0' ? cluster->waiting : "this member has no contact with the majority");
    if (!holds_data(self) && STR_IS_ONE_OF(self->duty, "witness", "observer")) /* a new standby has no address yet */
        return OK;
    bool is_primary = strcmp(cluster->primary, self->name) == 0;
    if (is_primary ? status_accepts_writes(cluster) : cluster->open && member_follows(self) && !self->hidden)
        return OK;
    const char *why = *self->trouble != '\0' ? self->trouble : *self->activity != '\0' ? self->activity : self->state;
    return error_set(error, "%s %s: %s", self->name, is_primary ? "accepts no writes" : "does not stream", why);
}

/* The health check of a container must exit with 0 or 1. */
static int check_local(void) {
    struct client client;
    struct error error = {"could not read the settings"};
    auto_status *cluster = NULL;
    bool serves = local_router_is_alone() ? router_check_ready(&error) == OK
                                          : cli_connect(&client) == OK && status_get(&client, &cluster, &error) == OK &&
                                                check_member(cluster, &error) == OK;
    printf("TTORCH %s: %s\n", serves ? "OK" : "CRITICAL", serves ? "this host is ready" : error.text);
    return serves ? EXIT_DONE : EXIT_FAILED;
}

static int run(void) {
    struct client client;
    struct error error;
    json_auto_t *health = NULL;
    if (local)
        return check_local();
    if (cli_connect(&client) != OK)
        return 2;
    if (get_health(&client, &health, &error) != OK) {
        printf("TTORCH CRITICAL: %s\n", error.text);
        return 2;
    }
    if (json)
        cli_print_json(health);
    else
        print_verdict(health);
    return exit_of(text_of(health, "severity"));
}

const struct program verb_check = {
    .name = "ttorch check",
    .synonyms = "health monitor nagios",
    .summary = "Check the cluster's health, for cron and Nagios.",
    .details = "Exit codes: 0 healthy, 1 warning, 2 critical, or ttorchd does not answer. The settings "
               "publish.health.* are the thresholds.\n\nWith --local, for the health check of a container: 0 if this "
               "host is a "
               "primary that accepts writes, a standby that streams, a witness with a majority, or a router that knows "
               "the primary; otherwise 1.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
