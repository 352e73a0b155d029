#include "cli/operate/move_in.h"

#include <stdio.h>
#include <string.h>

#include "cli/common/ask.h"
#include "client/text.h"

/* With --json, stdout is for programs. */
static void print_plan(const struct cluster_status *cluster, const struct move_in *wanted) {
    FILE *out = wanted->json ? stderr : stdout;
    fprintf(out, "%s becomes the first primary, and the cluster stops following %s for good.\n",
            *wanted->to != '\0' ? wanted->to : "The member with the most WAL", text_of(cluster->following, "hosts"));
    fputs(wanted->is_off
              ? "Commits that no member has received are lost. If the source is only cut off, it still takes "
                "writes, and these are lost too.\n"
              : "ttorch first checks that the source has shut down cleanly, and that none of its hosts runs "
                "PostgreSQL.\n",
          out);
    fputs("Unlogged tables are empty afterwards. If you need their rows, dump them before you stop the source.\n", out);
}

/* The history says on which evidence the cluster took over. */
static const char *find_evidence(const json_t *history) {
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(history, "history"), i, entry) {
        if (number_of(entry, "epoch") == 1 && strcmp(text_of(entry, "kind"), "assigned") == 0)
            return text_of(entry, "reason");
    }
    return "\"ttorch history\" shows the takeover";
}

static void print_result(const struct waiter *waiter, const struct cluster_status *cluster, const char *hosts,
                         bool as_json) {
    char duration[TEXT_MAX];
    json_auto_t *history = ask_json(waiter->client, "/v1/history");
    json_auto_t *result = json_pack("{s:s, s:I, s:s}", "primary", cluster->primary, "epoch", (json_int_t)cluster->epoch,
                                    "reason", find_evidence(history));
    if (as_json)
        cli_print_json(result);
    else
        printf("%s\n%s is the primary since epoch %lld, after %s\nKeep PostgreSQL on %s stopped: it would take writes "
               "that this cluster never gets.\n",
               find_evidence(history), cluster->primary, (long long)cluster->epoch,
               text_duration(msec_between(waiter->began, time_now()), duration), hosts);
}

int move_in_run(const struct client *client, const struct cluster_status *cluster, const struct move_in *wanted) {
    struct error error;
    json_auto_t *answer = NULL;
    json_auto_t *body =
        json_pack("{s:s, s:s, s:b}", "step", "take_over", "to", wanted->to, "source_is_off", wanted->is_off);
    if (!wanted->yes || wanted->dry_run)
        print_plan(cluster, wanted);
    if (wanted->dry_run && wanted->json)
        cli_print_json(cluster->following);
    if (wanted->dry_run)
        return EXIT_DONE;
    if (!wanted->yes && !cli_confirmed())
        return EXIT_FAILED;
    if (client_post(client, "/v1/follow", body, &answer, &error) == FAILED)
        return cli_failed(&error);
    struct waiter waiter = waiter_begin(client, wanted->timeout);
    auto_status *now = NULL;
    while (waiter_status(&waiter, &now)) {
        if (now->epoch > 0 && status_admits_clients(now)) {
            print_result(&waiter, now, text_of(cluster->following, "hosts"), wanted->json);
            return EXIT_DONE;
        }
        if (number_of(now->following, "number") <= number_of(answer, "number") ||
            strcmp(text_of(now->following, "step"), "take_over") == 0)
            continue;
        const char *refusal = text_of(now->following, "refusal");
        return cli_fail("The cluster has not taken over; see \"ttorch follow\". With Patroni, run \"patronictl pause\" "
                        "before you stop its servers.",
                        "%s", *refusal != '\0' ? refusal : "another request has cancelled the takeover");
    }
    return ask_timed_out(&waiter);
}
