#include <stdio.h>

#include "cli/common/ask.h"
#include "client/alert_post.h"
#include "client/text.h"

static struct { bool json, test, post; } given;

static const struct option options[] = {
    {"--json", OPTION_FLAG, NULL, "print JSON, for programs", &given.json, .excludes = 1},
    {"--test", OPTION_FLAG, NULL, "send a test alert to alerts.command and alerts.webhook", &given.test, .excludes = 1},
    {"--post", OPTION_FLAG, NULL, NULL, &given.post, .excludes = 1},
    {0}};

static void print_alerts(const json_t *answer) {
    bool colours = text_colours(stdout);
    const json_t *alerts = json_object_get(answer, "alerts"), *alert;
    size_t i;
    if (json_array_size(alerts) == 0)
        printf("no alerts\n");
    json_array_foreach(alerts, i, alert) {
        const char *severity = text_of(alert, "severity");
        const char *remedy = text_of(alert, "remedy"), *host = text_of(alert, "remedy_host");
        text_coloured(stdout, colours, *severity == 'c' ? RED : YELLOW, severity);
        printf(": %s\n", text_of(alert, "text"));
        if (*remedy != '\0')
            printf("    %s%s%s%s\n", *host != '\0' ? "on " : "", host, *host != '\0' ? ": " : "", remedy);
    }
}

static int run(void) {
    struct client client;
    if (given.post)
        return alert_post();
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    if (given.test) {
        int code = cli_post(&client, "/v1/alerts/test", json_object());
        if (code == EXIT_DONE)
            printf("Sending a test alert. If it does not arrive, \"ttorch status\" shows the reason.\n");
        return code;
    }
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
    .details = "When an alert starts or ends, one member sends it to the program alerts.command and the webhook "
               "alerts.webhook.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
