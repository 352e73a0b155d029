#include "pgctl/watch/strangers.h"

#include <string.h>

#include "base/names.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/slot_list.h"
#include "pgctl/watch/strangers.sql.h"

#define SETTLES_MS 1500 /* by then the new pg_hba.conf is loaded, and the primary's new password has been replayed */

static void add_address(char *list, size_t size, const char *address) {
    if (host_is_numeric(address) && strlen(list) + strlen(address) + 1 < size)
        str_append(list, size, ",%s", address);
}

static void add_host(char *list, size_t size, const struct slots_keeper *keeper, const char *name) {
    const struct named_host *host = hosts_find(&keeper->hosts, name);
    add_address(list, size, name);
    for (unsigned i = 0; host != NULL && i < host->count; i++)
        add_address(list, size, host->addresses[i]);
}

void strangers_end_soon(struct pgctl *pgctl, const char *host) {
    struct slots_keeper *keeper = &pgctl->slots;
    if (keeper->strangers_end_at == 0)
        keeper->strangers[0] = '\0';
    if (host != NULL)
        add_host(keeper->strangers, sizeof keeper->strangers, keeper, host);
    else
        STR_SET(keeper->strangers, ",0.0.0.0/0,::/0");
    keeper->strangers_end_at = time_now() + msec(SETTLES_MS);
    keeper->ends_strangers = false;
}

void strangers_want_end(struct pgctl *pgctl) {
    struct slots_keeper *keeper = &pgctl->slots;
    char members[DATA_MEMBERS_MAX * RESOLVED_MAX * INET6_ADDRSTRLEN] = "127.0.0.1,::1";
    if (keeper->strangers_end_at == 0 || time_now() < keeper->strangers_end_at)
        return;
    for (unsigned i = 0; i < keeper->wanted.count; i++)
        add_host(members, sizeof members, keeper, keeper->wanted.list[i].host);
    keeper->ends_strangers = true;
    statements_take(&keeper->statements,
                    STRANGERS_END_SQL(pgctl->config->replication.user, keeper->strangers, members));
}
