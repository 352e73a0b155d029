#include "net/withdrawal.h"

#include <stdlib.h>
#include <string.h>

#define DIALLED_MS  1000   /* and up to as much again, so that a member does not replace all its links at once */
#define ACCEPTED_MS 3000   /* later than any dialled link, and within the 5 s that SECURITY.md promises */
#define CHANGE_MS   300000 /* for an operator to reload all hosts, between a key and certificates */

bool withdrawal_admits(const struct connection *connection) {
    const struct keys *keys = &connection->all->keys;
    if (connection->channel == NULL)
        return keys->count == 0 && keys->certificate == NULL;
    return channel_is_admitted(connection->channel, keys);
}

static void end_program(struct connection *connection, const char *why) {
    connections_notice(connection->all, "ended a connection of %s from %s: %s", connection->caller, connection->name,
                       why);
    connection->is_withdrawn = true;
    connection_close(connection, why);
}

/* A host has either a key or certificates. Until the other host has changed too, no new link can replace this one, and
 * the lease needs the links to voters. */
static unsigned find_time_left_ms(const struct connection *link) {
    bool had_certificates = link->channel != NULL && channel_uses_certificates(link->channel);
    if (had_certificates != (link->all->keys.certificate != NULL) && !link->of_observer)
        return CHANGE_MS;
    return link->outbound ? DIALLED_MS + (unsigned)rand() % DIALLED_MS : ACCEPTED_MS;
}

void withdrawal_check_keys(struct connections *all) {
    for (struct connection *c = all->first; c != NULL; c = c->next) {
        if (c->state != CONNECTION_OPEN || c->refusing)
            continue;
        if (withdrawal_admits(c)) { /* also again, after an operator has taken a change back */
            c->is_withdrawn = false;
            c->deadline = NSEC_NEVER;
        } else if (c->peer == NULL) {
            end_program(c, "its key or certificate is no longer accepted");
        } else if (!c->is_withdrawn) {
            c->is_withdrawn = true;
            c->deadline = time_now() + msec(find_time_left_ms(c));
        }
    }
}

void withdrawal_end_programs(struct connections *all, const char *member) {
    for (struct connection *c = all->first; c != NULL; c = c->next)
        if (c->state == CONNECTION_OPEN && strcmp(c->caller, member) == 0)
            end_program(c, "that member has left the cluster");
}

bool withdrawal_is_pending(const struct connections *all) {
    for (const struct connection *c = all->first; c != NULL; c = c->next)
        if (c->state == CONNECTION_OPEN && c->is_withdrawn)
            return true;
    return false;
}
