#include "pgctl/watch/strangers.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pgctl/state/internal.h"
#include "pgctl/subscribers/statements.h"
#include "pgctl/watch/strangers.sql.h"

#define SETTLES_MS 1500 /* by then the new pg_hba.conf is loaded, and the primary's new password has been replayed */

void strangers_end_soon(struct pgctl *pgctl) {
    pgctl->slots.strangers_end_at = time_now() + msec(SETTLES_MS);
    pgctl->slots.ends_strangers = false;
}

static void add_address(FILE *out, const char *host) {
    struct in6_addr bytes;
    if (inet_pton(AF_INET, host, &bytes) == 1 || inet_pton(AF_INET6, host, &bytes) == 1)
        fprintf(out, ",%s", host);
}

/* Returns an array of PostgreSQL, to be freed; NULL when out of memory. */
static char *list_members_addresses(const struct slots_keeper *keeper) {
    char *text = NULL;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    if (out == NULL)
        return NULL;
    fputs("{127.0.0.1,::1", out);
    for (const struct slot *slot = keeper->wanted.list; slot < keeper->wanted.list + keeper->wanted.count; slot++) {
        const struct named_host *host = hosts_find(&keeper->hosts, slot->host);
        add_address(out, slot->host);
        for (unsigned i = 0; host != NULL && i < host->count; i++)
            add_address(out, host->addresses[i]);
    }
    fputs("}", out);
    fclose(out);
    return text;
}

void strangers_want_end(struct pgctl *pgctl) {
    struct slots_keeper *keeper = &pgctl->slots;
    if (keeper->strangers_end_at == 0 || time_now() < keeper->strangers_end_at)
        return;
    char *addresses = list_members_addresses(keeper);
    keeper->ends_strangers = addresses != NULL;
    if (addresses != NULL)
        statements_take(keeper, STRANGERS_END_SQL(pgctl->config->replication.user, addresses));
    free(addresses);
}
