#include <stdio.h>

#include "base/str.h"
#include "cli/common/cli.h"
#include "cli/common/incidents.h"
#include "client/alert_task.h"
#include "client/text.h"

#define TEST_TIMEOUT_S 90 /* for the message that is under way, and then the test */

static struct { bool json, test, post; } given;

static const struct option options[] = {
    {"--json", OPTION_FLAG, NULL, "print JSON, for programs", &given.json, .excludes = 1},
    {"--test", OPTION_FLAG, NULL, "send a test alert to each receiver, and show the results", &given.test,
     .excludes = 1},
    {"--post", OPTION_FLAG, NULL, NULL, &given.post, .excludes = 1},
    {0}};

static bool results_from(const json_t *alert, const json_t *cause) {
    const json_t *consequence = json_object_get(alert, "consequence");
    return consequence != NULL && incident_consequence(cause) == NULL &&
           strcmp(text_of(consequence, "of_kind"), text_of(cause, "kind")) == 0 &&
           strcmp(text_of(consequence, "of_member"), text_of(cause, "member")) == 0;
}

static bool has_cause_among(const json_t *alert, const json_t *alerts) {
    for (size_t i = 0; i < json_array_size(alerts); i++)
        if (results_from(alert, json_array_get(alerts, i)))
            return true;
    return false;
}

static void print_alerts(const json_t *answer) {
    bool colours = text_colours(stdout);
    const json_t *alerts = json_object_get(answer, "alerts");
    if (json_array_size(alerts) == 0)
        printf("no alerts\n");
    EACH_ROW(alert, alerts) {
        const char *severity = text_of(alert, "severity");
        const char *remedy = text_of(alert, "remedy"), *host = text_of(alert, "remedy_host");
        if (has_cause_among(alert, alerts))
            continue;
        text_coloured(stdout, colours, *severity == 'c' ? RED : YELLOW, STR_FORMAT("[%s]", severity));
        printf(" %s\n", text_of(alert, "text"));
        for (size_t j = 0; j < json_array_size(alerts); j++)
            if (results_from(json_array_get(alerts, j), alert))
                printf("  as a result, %s\n", incident_consequence(json_array_get(alerts, j)));
        if (*remedy != '\0')
            printf("    %s%s\n", *host != '\0' ? STR_FORMAT("on %s, ", host) : "", remedy);
    }
}

static int print_test_results(const json_t *outputs) {
    int code = EXIT_DONE;
    EACH_ROW(output, outputs) {
        const char *name = text_of(output, "output"), *test = text_of(output, "test");
        if (strcmp(test, "skipped") == 0)
            printf("%s: not called, because the cluster cannot write or is a copy\n", name);
        else if (*test != '\0' && *text_of(output, "error") != '\0')
            code = cli_fail("", "%s: %s", name, text_of(output, "error"));
        else if (*test != '\0')
            printf("%s: accepted by %s\n", name, text_of(output, "where"));
    }
    return code;
}

/* A daemon before 0.6.0 tells no results. */
static int send_test(const struct client *client) {
    auto_status *cluster = NULL;
    int code = cli_post(client, "/v1/alerts/test", json_object());
    if (code != EXIT_DONE)
        return code;
    printf("Sending a test alert.\n");
    fflush(stdout);
    struct waiter waiter = waiter_begin(client, TEST_TIMEOUT_S);
    while (waiter_status(&waiter, &cluster))
        if (row_where(cluster->publishing, "test", "pending") == NULL)
            return print_test_results(cluster->publishing);
    return ask_timed_out(&waiter);
}

static int run(void) {
    struct client client;
    if (given.post)
        return alert_post();
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    if (given.test)
        return send_test(&client);
    json_auto_t *answer = ask_json(&client, "/v1/alerts");
    if (answer == NULL)
        return EXIT_FAILED;
    if (given.json)
        cli_print_json(answer);
    else
        print_alerts(answer);
    return EXIT_DONE;
}

const struct program verb_alert = {
    .name = "ttorch alert",
    .synonyms = "alerts alarm notify",
    .summary = "Show what needs attention now, or send a test alert.",
    .details =
        "When an alert starts or ends, one member sends it to alerts.email.to, alerts.webhook and alerts.command.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
