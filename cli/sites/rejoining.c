#include "cli/sites/rejoining.h"

#include <stdio.h>

#include "base/str.h"
#include "client/text.h"

json_t *rejoining_left_behind(const struct cluster_status *cluster, const char *site, bool only_waiting) {
    json_t *names = json_array();
    EACH_ROW(row, json_object_get(cluster->json, "left_behind"))
        if ((site == NULL || strcmp(text_of(row, "site"), site) == 0) && !(only_waiting && flag_of(row, "follows")))
            json_array_append(names, json_object_get(row, "name"));
    return names;
}

static bool is_left_behind(const struct cluster_status *cluster, const char *name) {
    return row_where(json_object_get(cluster->json, "left_behind"), "name", name) != NULL;
}

/* The problem of a delayed replica that keeps its data until an operator acts; else NULL. */
static const json_t *find_hold(const struct cluster_status *cluster, const char *name) {
    const json_t *problems = status_member(cluster, name)->problems;
    const json_t *stop = row_where(problems, "kind", "replay_stopped");
    return stop != NULL ? stop : row_where(problems, "kind", "delay_stranded");
}

void rejoining_tell_holds(const struct cluster_status *cluster, const json_t *names) {
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        const json_t *hold = find_hold(cluster, name);
        if (hold != NULL)
            fprintf(stderr,
                    "ttorch: warning: the delayed replica %s keeps its data: %s\nhint: When you no longer need that "
                    "data, run: %s\n",
                    name, text_of(hold, "text"), text_of(hold, "remedy"));
    }
}

/* Whether that member takes part again, and its PostgreSQL streams. */
static bool rejoining_has_arrived(const struct cluster_status *cluster, const char *name) {
    const struct member_status *member = status_member(cluster, name);
    if (!cluster->fresh || member == cluster->members_end || is_left_behind(cluster, name) || !member_answers(member))
        return false;
    return !holds_data(member) || strcmp(cluster->primary, name) == 0 || member_follows(member) ||
           strcmp(member->state, "catching up") == 0 || find_hold(cluster, name) != NULL;
}

const char *rejoining_state(const struct cluster_status *cluster, const char *name) {
    const struct member_status *member = status_member(cluster, name);
    if (is_left_behind(cluster, name) || !member_answers(member))
        return "it does not answer";
    return *member->trouble != '\0' ? member->trouble : *member->activity != '\0' ? member->activity : member->state;
}

const char *rejoining_list(const json_t *names, char *buffer) {
    *buffer = '\0';
    for (size_t i = 0; i < json_array_size(names); i++)
        str_append(buffer, NAMES_LIST_MAX, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(names, i)));
    return buffer;
}

json_t *rejoining_select(const struct cluster_status *cluster, const json_t *names, bool have_arrived) {
    json_t *selected = json_array();
    EACH_ROW(name, names) {
        const char *text = json_string_value(name);
        if (rejoining_has_arrived(cluster, text) == have_arrived && !(have_arrived && find_hold(cluster, text) != NULL))
            json_array_append(selected, (json_t *)name);
    }
    return selected;
}
