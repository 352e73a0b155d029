#include "cli/common/job.h"

#include <stdio.h>
#include <string.h>

#include "client/cluster_status.h"
#include "client/moment.h"
#include "client/text.h"

#define WAIT_TOLD_AFTER (3 * NSEC_PER_SEC)
#define ADMITS_WITHIN_S 5

status job_read_time(const char *text, uint64_t *ret_ms, struct error *error) {
    return moment_read_future(text, time_wall_ms(), ret_ms, error);
}

/* ---- how it ended ---- */

/* Only the result "done" is a success. A ttorchd of 0.3.0 reports no results; `is_shown_done` says that its status
 * shows what the job has asked for. */
static int print_outcome(const struct client *client, int64_t number, bool is_shown_done) {
    struct error error = {"it is not among the last results"};
    json_auto_t *end = job_find_end(client, number, &error);
    const char *result = text_of(end, "result");
    if (end == NULL && is_shown_done)
        return EXIT_DONE;
    if (end == NULL)
        return cli_fail("See \"ttorch history\" and \"ttorch status\".",
                        "the request has ended, but its result is not known: %s", error.text);
    if (strcmp(result, "done") == 0)
        return EXIT_DONE;
    return cli_fail("", "%s%s", strcmp(result, "dropped") == 0 ? "the request was dropped: " : "",
                    text_of(end, "reason"));
}

/* Prints who has had its turn since the last look. `told` has the names that were printed. */
static void print_progress(const json_t *job, json_t *told) {
    EACH_ROW(member, json_object_get(job, "done")) {
        const char *name = json_string_value(member);
        if (json_object_get(told, name) == NULL)
            printf("%s has restarted\n", name);
        json_object_set_new(told, name, json_true());
    }
    fflush(stdout);
}

/* Prints what the coordinator waits for, unless that is soon over: otherwise nobody would know why nothing happens. */
static void print_wait(const struct cluster_status *cluster, struct waiter_phase *phase) {
    const char *activity = status_member(cluster, cluster->leader)->activity;
    if (!waiter_phase_is_due(phase, activity, WAIT_TOLD_AFTER))
        return;
    printf("%s\n", activity);
    fflush(stdout);
}

/* A job that restarts or replaces the primary can end a moment before that server admits clients. */
static void wait_while_hidden(const struct client *client, struct cluster_status **cluster) {
    struct waiter waiter = waiter_begin(client, ADMITS_WITHIN_S);
    while ((*cluster)->open && !status_admits_clients(*cluster))
        if (!waiter_status(&waiter, cluster))
            return;
}

static int await_end(const struct client *client, int64_t number, double timeout, bool is_pause) {
    struct waiter waiter = waiter_begin(client, timeout);
    struct waiter_phase phase = {0};
    json_auto_t *told = json_object();
    auto_status *cluster = NULL;
    while (waiter_status(&waiter, &cluster)) {
        const json_t *job = row_numbered(cluster->jobs, number);
        print_progress(job, told);
        if (job == NULL && cluster->index >= number) {
            wait_while_hidden(client, &cluster);
            return print_outcome(client, number, is_pause && cluster->paused != NULL);
        }
        print_wait(cluster, &phase);
        if (!is_pause)
            patience_renew(&waiter, cluster, NULL);
    }
    return cli_fail("\"ttorch status\" shows the progress, and \"ttorch cancel\" stops it.",
                    "not finished after %g s; it continues in the background", timeout);
}

int job_await(const struct client *client, int64_t number, double timeout) {
    return await_end(client, number, timeout, false);
}

int job_run(const struct client *client, json_t *body, double timeout) {
    struct error error;
    int64_t number, at_ms = number_of(body, "at_ms");
    bool is_pause = strcmp(text_of(body, "kind"), "pause") == 0;
    if (cli_request(client, "/v1/jobs", body, &number, &error) != OK)
        return cli_failed(&error);
    if (at_ms <= 0)
        return await_end(client, number, timeout, is_pause);
    char when[TEXT_MAX];
    printf("Recorded for %s. To cancel it: ttorch cancel --number %lld\n",
           text_time(at_ms, (int64_t)time_wall_ms(), when), (long long)number);
    return EXIT_DONE;
}
