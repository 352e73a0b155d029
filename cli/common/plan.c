#include "cli/common/plan.h"

#include <curl/curl.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "client/text.h"

static char *path_of(const json_t *job) {
    char *path = NULL, separator = '?';
    FILE *out = STR_STREAM_REQUIRED(&path);
    fputs("/v1/jobs/plan", out);
    const char *key;
    const json_t *value;
    json_object_foreach((json_t *)job, key, value) {
        char *text = memory_require(curl_easy_escape(NULL, json_is_true(value) ? "true" : text_of(job, key), 0));
        if (*text != '\0') {
            fprintf(out, "%c%s=%s", separator, key, text);
            separator = '&';
        }
        curl_free(text);
    }
    fclose(out);
    return path;
}

status plan_get(const struct client *client, const json_t *job, json_t **ret_plan, struct error *error) {
    auto_free char *path = path_of(job);
    json_t *plan;
    status result = client_get_if_known(client, path, &plan, error);
    if (result == OK)
        *ret_plan = plan != NULL ? plan
                                 : json_pack("{s:b, s:b, s:s}", "is_unknown", true, "asks", true, "text",
                                             "This ttorchd is of an earlier release, and shows no plan.\n");
    return result;
}

status plan_check(const json_t *plan, struct error *error) {
    if (*text_of(plan, "refusal") == '\0')
        return OK;
    return error_set_hint(error, text_of(plan, "hint"), "%s", text_of(plan, "refusal"));
}

bool plan_is_confirmed(const json_t *plan, bool yes) {
    fputs(text_of(plan, "text"), stdout);
    return yes || !flag_of(plan, "asks") || cli_confirmed();
}

void plan_print_restarts(const struct client *client, const struct cluster_status *cluster, bool in_place) {
    char names[MEMBERS_MAX * (NAME_MAX_LENGTH + 1) + 1] = "";
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (member->pending_restart)
            STR_ADD(names, "%s%s", *names != '\0' ? "," : "", member->name);
    in_place &= status_member(cluster, cluster->primary)->pending_restart || *names == '\0';
    struct error error;
    json_auto_t *plan = NULL;
    json_auto_t *job =
        json_pack("{s:s, s:b, s:s, s:b}", "kind", "restart", in_place ? "in_place" : "pending", true, "will_wait",
                  names, "will_lower", status_member(cluster, cluster->primary)->restart_lowers);
    if (plan_get(client, job, &plan, &error) == OK)
        fputs(text_of(plan, "text"), stdout);
    else
        printf("  The order of the restarts is not known: %s\n", error.text);
}

/* Returns a field of the primary's problem of that kind; "" if it has none. */
static struct words ask_problem(const struct client *client, const char *kind, const char *field) {
    auto_status *cluster = NULL;
    if (status_get(client, &cluster, NULL) != OK)
        return (struct words){""};
    return words_format("%s",
                        text_of(row_where(status_member(cluster, cluster->primary)->problems, "kind", kind), field));
}

bool plan_primary_is_pending(const struct client *client) {
    auto_status *cluster = NULL;
    return status_get(client, &cluster, NULL) != OK || status_member(cluster, cluster->primary)->pending_restart;
}

struct words plan_advise_restart(const struct client *client, bool in_place) {
    const struct words remedy =
        in_place ? (struct words){"ttorch restart --in-place"} : ask_problem(client, "restart", "remedy");
    return remedy.text[0] != '\0' ? remedy : (struct words){"ttorch restart --pending"};
}

status plan_check_listening(const struct client *client, struct error *error) {
    const struct words problem = ask_problem(client, "local_only", "text");
    if (problem.text[0] == '\0')
        return OK;
    return error_set_hint(error, "Run \"ttorch restart --in-place\", which ends its sessions, and repeat this command.",
                          "%s", problem.text);
}
