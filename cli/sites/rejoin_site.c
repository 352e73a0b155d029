#include "cli/sites/rejoin_site.h"

#include <stdio.h>

#include <string.h>

#include "base/str.h"
#include "cli/sites/rejoining.h"
#include "client/text.h"
#include "client/waiter.h"

#define CALL_WAIT msec(10000) /* a member that runs asks the others once a second */

static const json_t *recovery_of(const struct cluster_status *own) { return json_object_get(own->json, "recovery"); }
static const char *site_of(const struct cluster_status *own) { return text_of(recovery_of(own), "site"); }

bool rejoin_site_is_due(const struct cluster_status *own) {
    if (!json_is_object(recovery_of(own)) || flag_of(recovery_of(own), "observer"))
        return false;
    if (flag_of(own->side, "independent") || STR_IS_ONE_OF(text_of(own->side, "stop"), "diverged", "copy"))
        return false;
    json_auto_t *waiting = rejoining_left_behind(own, site_of(own), true);
    return flag_of(own->json, "replaced") || flag_of(recovery_of(own), "has_rival") ||
           (own->fresh && !own->raft_log_lost && !own->file_damaged && json_array_size(waiting) > 0);
}

int rejoin_site_refuse(const struct cluster_status *own) {
    if (flag_of(recovery_of(own), "observer"))
        return cli_fail("", "%s is an observer, and no file of this member is damaged; nothing was changed", own->self);
    if (!json_is_object(recovery_of(own)) || !own->fresh)
        return cli_fail("", "the Raft log of %s is not damaged; nothing was changed", own->self);
    return cli_fail("If members are still being rewound or cloned, wait for them with \"ttorch status --wait\".",
                    "%s is part of the cluster, and knows no member of site %s that needs this command; nothing was "
                    "changed",
                    own->self, site_of(own));
}

void rejoin_site_print_waiting(const struct cluster_status *own) {
    json_auto_t *waiting = rejoining_left_behind(own, site_of(own), true);
    char list[NAMES_LIST_MAX];
    if (rejoin_site_is_due(own) && json_array_size(waiting) > 0)
        printf("These members of site %s are still left behind: %s. To let them rejoin, run \"ttorch rejoin\" here "
               "again.\n",
               site_of(own), rejoining_list(waiting, list));
}

void rejoin_site_print_plan(const struct cluster_status *own) {
    json_auto_t *waiting = rejoining_left_behind(own, site_of(own), true);
    char list[NAMES_LIST_MAX];
    if (flag_of(own->json, "replaced"))
        printf("\"ttorch recover\" has left %s behind. It rejoins the cluster, and so do all other members of site %s "
               "that were left behind.\n",
               own->self, site_of(own));
    else if (flag_of(recovery_of(own), "has_rival"))
        printf(
            "\"ttorch recover\" has made two clusters. This gives up the cluster of %s, with the commits that only it "
            "has.\n%s joins the other cluster, and so do the other members of site %s. To keep this cluster, run "
            "the command in the other one.\n",
            own->self, own->self, site_of(own));
    else
        printf("\"ttorch recover\" has left these members of site %s behind, and they rejoin the cluster: %s.\n",
               site_of(own), rejoining_list(waiting, list));
    printf("A member that is off rejoins when it starts. Each one is rewound or cloned if it has commits that the "
           "primary lacks.\nTheir rows are then gone from its database, and \"ttorch history\" shows what it has kept "
           "of its former data.\nIf you need those rows, copy PostgreSQL's data directory first.\n");
}

static bool is_settled(const struct cluster_status *own, const json_t *names, nsec asked_at) {
    json_auto_t *missing = rejoining_select(own, names, false);
    json_auto_t *absent = rejoining_left_behind(own, site_of(own), false);
    return own->fresh && json_array_size(missing) <= (time_now() > asked_at + CALL_WAIT ? json_array_size(absent) : 0);
}

static int report(const struct cluster_status *own, const json_t *names, json_t *result, bool is_quiet) {
    json_t *following = rejoining_select(own, names, true), *missing = rejoining_select(own, names, false), *name;
    json_auto_t *absent = rejoining_left_behind(own, site_of(own), false);
    char list[NAMES_LIST_MAX];
    size_t i;
    json_object_set_new(result, "following", following);
    json_object_set_new(result, "not_following", missing);
    json_auto_t *standbys = json_array();
    json_array_foreach(following, i, name) {
        if (strcmp(json_string_value(name), own->primary) != 0)
            json_array_append(standbys, name);
    }
    if (!is_quiet && json_array_size(standbys) > 0)
        printf("These members follow %s: %s. \"ttorch history\" shows what they kept of their former data.\n",
               own->primary, rejoining_list(standbys, list));
    rejoining_tell_holds(own, names);
    json_array_foreach(missing, i, name) {
        const char *text = json_string_value(name);
        (void)cli_fail(texts_have(absent, text) ? "It rejoins by itself when its ttorchd reaches the cluster."
                                                : "ttorchd keeps trying. To see the progress, run \"ttorch status\".",
                       "%s does not follow yet: %s", text, rejoining_state(own, text));
    }
    return json_array_size(missing) == 0 ? EXIT_DONE : EXIT_FAILED;
}

int rejoin_site(struct waiter *waiter, json_t *result, bool is_quiet) {
    auto_status *own = NULL;
    struct error error;
    if (status_get(waiter->client, &own, &error) != OK)
        return cli_failed(&error);
    json_auto_t *names = rejoining_left_behind(own, site_of(own), false);
    if (json_array_size(names) > 0 &&
        cli_post(waiter->client, "/v1/rejoin", json_pack("{s:b}", "whole_site", true)) != EXIT_DONE)
        return EXIT_FAILED;
    json_array_insert_new(names, 0, json_string(own->self));
    nsec asked_at = time_now();
    while (!is_settled(own, names, asked_at) && waiter_status(waiter, &own))
        continue;
    return report(own, names, result, is_quiet);
}
