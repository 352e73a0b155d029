#include "config/members.h"

#include "base/names.h"
#include "base/str.h"
#include "config/edit.h"
#include "config/loader.h"

static status add(char **text, const struct config_member *member, struct error *error) {
    char peer[HOST_PLACE_MAX], postgres[HOST_PLACE_MAX];
    host_place(peer, sizeof peer, member->peer_host, member->peer_port);
    host_place(postgres, sizeof postgres, member->postgres_host, member->postgres_port);
    const char *rest = member->witness ? "witness: true" : STR_FORMAT("postgres: \"%s\"", postgres);
    return settings_put(text, STR_FORMAT("members.%s", member->name), STR_FORMAT("{peer: \"%s\", %s}", peer, rest),
                        error);
}

/* `key` is peer or postgres. */
static status move_to(char **text, const char *name, const char *key, const char *host, uint16_t port,
                      struct error *error) {
    char place[HOST_PLACE_MAX];
    host_place(place, sizeof place, host, port);
    return settings_set(text, STR_FORMAT("members.%s.%s", name, key), place, error);
}

static status update(char **text, const struct config_member *known, const struct config_member *member, bool *changed,
                     struct error *error) {
    bool peer = strcmp(known->peer_host, member->peer_host) != 0 || known->peer_port != member->peer_port;
    bool postgres = !member->witness && (strcmp(known->postgres_host, member->postgres_host) != 0 ||
                                         known->postgres_port != member->postgres_port);
    if (peer && move_to(text, member->name, "peer", member->peer_host, member->peer_port, error) == FAILED)
        return FAILED;
    if (postgres &&
        move_to(text, member->name, "postgres", member->postgres_host, member->postgres_port, error) == FAILED)
        return FAILED;
    *changed |= peer || postgres;
    return OK;
}

static status change_text(char **text, const struct config *config, const struct members_change *change, bool *changed,
                          struct error *error) {
    for (unsigned i = 0; i < change->count; i++) {
        const struct config_member *member = &change->members[i], *known = config_find_member(config, member->name);
        if (known == &config->members[config->self])
            continue;
        status result = known == NULL ? add(text, member, error) : update(text, known, member, changed, error);
        if (result == FAILED)
            return FAILED;
        *changed |= known == NULL;
    }
    for (unsigned i = 0; i < change->gone_count; i++) {
        const struct config_member *known = config_find_member(config, change->gone[i]);
        if (known == NULL || known == &config->members[config->self])
            continue;
        if (settings_remove(text, STR_FORMAT("members.%s", change->gone[i]), error) == FAILED)
            return FAILED;
        *changed = true;
    }
    return OK;
}

static status refuse_variable(const struct config *config, const struct members_change *change, struct error *error) {
    char names[256] = "";
    for (unsigned i = 0; i < change->count; i++)
        STR_ADD(names, "%s%s", i > 0 ? ", " : "", change->members[i].name);
    return error_set(error,
                     "TTORCH_MEMBERS has that list; before %s starts again, make it name %s at their present addresses",
                     config->member, names);
}

status members_complete(const char *file, const struct members_change *change, bool *ret_changed, struct error *error) {
    auto_free struct config *config = config_new_for_client(file, NULL);
    if (config == NULL)
        return error_set(error, "invalid settings file \"%s\"", file);

    auto_free char *text = variables_replace_file(file) ? variables_own_text(file, error) : settings_read(file, error);
    bool changed = false;
    status result = text != NULL ? change_text(&text, config, change, &changed, error) : FAILED;
    if (result == OK && changed && variables_replace_file(file))
        result = refuse_variable(config, change, error);
    if (result == OK && changed)
        result = config_parse(config, file, text, strlen(text), false, NULL, NULL) == OK
                     ? settings_write(file, text, error)
                     : error_set(error, "the new settings in \"%s\" would be invalid", file);
    if (result == OK)
        *ret_changed = changed;
    return result;
}
