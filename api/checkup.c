#include "api/checkup.h"

#include "publish/json.h"

/* The standbys try what the primary has just found that its databases need. They wait no longer for a slow one. */
#define PRIMARY_FIRST_MS 3000

/* Returns the state of a member that cannot be asked, or NULL. */
static const char *find_obstacle(const struct view *view, const Member *member) {
    const Observation *seen = view_observation(view, member->id);
    if (member->id == view->self)
        return NULL;
    return seen == NULL ? "silent" : !seen->tells_progress ? "older" : NULL;
}

char *checkup_json(const struct view *view, uint64_t since_ms, const struct api_callbacks *callbacks, void *user) {
    const Topology *topology = view->topology;
    const Member *primary = view_primary(view);
    uint64_t now_ms = view->now / NSEC_PER_MSEC;
    if (since_ms == 0 || since_ms > now_ms)
        since_ms = now_ms;
    bool awaits_primary = primary != NULL && find_obstacle(view, primary) == NULL &&
                          now_ms < since_ms + PRIMARY_FIRST_MS && !callbacks->checkup(user, primary, since_ms);
    json_t *members = json_array();
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++) {
        const char *state = find_obstacle(view, member);
        if (member_is_invited(member))
            continue;
        if (state == NULL)
            state = !awaits_primary && callbacks->checkup(user, member, since_ms) ? "checked" : "checking";
        json_array_append_new(members, json_pack("{s:o, s:s}", "name", json_text(member->name), "state", state));
    }
    return json_print(json_pack("{s:I, s:o}", "since", (json_int_t)since_ms, "members", members));
}
