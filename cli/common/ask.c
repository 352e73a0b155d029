#include "cli/common/ask.h"

#include <stdio.h>

json_t *ask_json(const struct client *client, const char *path) {
    struct error error;
    json_t *answer = NULL;
    if (client_get(client, path, &answer, &error) != OK)
        cli_failed(&error);
    return answer;
}

struct cluster_status *ask_status(struct client *ret_client) {
    json_t *answer = cli_connect(ret_client) == OK ? ask_json(ret_client, "/v1/status") : NULL;
    return answer != NULL ? status_decode(answer) : NULL;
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
