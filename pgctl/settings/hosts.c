#include "pgctl/settings/hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/names.h"
#include "base/str.h"

#define SOON_MS  100
#define LATER_MS 1010 /* the resolver asks again after ten of these, or after one if the address is doubted */

const struct named_host *hosts_find(const struct hosts *hosts, const char *name) {
    for (unsigned i = 0; hosts != NULL && i < hosts->count; i++)
        if (strcmp(hosts->list[i].name, name) == 0 && hosts->list[i].count > 0)
            return &hosts->list[i];
    return NULL;
}

/* ---- what the name server says ---- */

static int compare(const void *a, const void *b) { return strcmp(a, b); }

/* Takes the newest answer over. True: it is another one. */
static bool take_answer(struct named_host *host) {
    char addresses[RESOLVED_MAX][INET6_ADDRSTRLEN] = {""};
    unsigned count = host->resolver.count;
    for (unsigned i = 0; i < count; i++) {
        const struct sockaddr *address = (const struct sockaddr *)&host->resolver.addresses[i];
        if (uv_ip_name(address, addresses[i], sizeof addresses[i]) != 0)
            return false;
    }
    qsort(addresses, count, sizeof addresses[0], compare);
    if (count == 0 || (count == host->count && memcmp(addresses, host->addresses, sizeof addresses) == 0))
        return false;
    memcpy(host->addresses, addresses, sizeof addresses);
    host->count = count;
    return true;
}

static void look(uv_timer_t *timer) {
    struct hosts *hosts = timer->data;
    bool changed = false, waits = false;
    for (unsigned i = 0; i < hosts->count; i++) {
        struct sockaddr_storage first;
        struct named_host *host = &hosts->list[i];
        enum resolved resolved = resolve(&host->resolver, host->name, 0, &first);
        bool is_silent = resolver_is_silent(&host->resolver);
        waits |= resolved == RESOLVING || (host->resolver.lookup != NULL && !is_silent);
        changed |= (resolved == RESOLVED && take_answer(host)) || is_silent != host->is_silent;
        host->is_silent = is_silent;
    }
    if (hosts->count > 0)
        uv_timer_start(&hosts->timer, look, waits ? SOON_MS : LATER_MS, 0);
    if (changed)
        hosts->changed(hosts->user);
}

/* ---- what pg_hba.conf says ---- */

/* Its lines end with "ADDRESS/WIDTH scram-sha-256 # NAME". */
static void remember(struct named_host *host, const char *hba) {
    char end[HOST_MAX_LENGTH + 8], address[INET6_ADDRSTRLEN];
    snprintf(end, sizeof end, "# %s", host->name);
    for (const char *line = hba; line != NULL && *line != '\0' && host->count < RESOLVED_MAX;
         line = str_next_line(line)) {
        size_t length = strcspn(line, "\n"), own = strlen(end);
        if (length <= own || strncmp(line + length - own, end, own) != 0 ||
            sscanf(line, "%*s replication %*s %45[^/ ]/", address) != 1 || !host_is_numeric(address))
            continue;
        snprintf(host->addresses[host->count++], sizeof host->addresses[0], "%s", address);
    }
}

/* ---- whose ---- */

void hosts_want(struct hosts *hosts, const struct slots *slots, const char *hba) {
    for (unsigned i = 0; i < hosts->count;) {
        bool wanted = false;
        for (unsigned j = 0; j < slots->count; j++)
            wanted |= strcmp(slots->list[j].host, hosts->list[i].name) == 0;
        if (wanted) {
            i++;
            continue;
        }
        resolver_close(&hosts->list[i].resolver);
        hosts->list[i] = hosts->list[--hosts->count];
    }
    for (unsigned j = 0; j < slots->count; j++) {
        bool known = host_is_numeric(slots->list[j].host);
        for (unsigned i = 0; i < hosts->count; i++)
            known |= strcmp(slots->list[j].host, hosts->list[i].name) == 0;
        if (known || hosts->count == DATA_MEMBERS_MAX)
            continue;
        struct named_host *host = &hosts->list[hosts->count++];
        *host = (struct named_host){.count = 0};
        snprintf(host->name, sizeof host->name, "%s", slots->list[j].host);
        remember(host, hba);
    }
    if (hosts->count > 0)
        uv_timer_start(&hosts->timer, look, 0, 0);
}

void hosts_open(struct hosts *hosts, uv_loop_t *loop, void (*changed)(void *user), void *user) {
    *hosts = (struct hosts){.changed = changed, .user = user};
    uv_timer_init(loop, &hosts->timer);
    hosts->timer.data = hosts;
}

void hosts_close(struct hosts *hosts) {
    for (unsigned i = 0; i < hosts->count; i++)
        resolver_close(&hosts->list[i].resolver);
    hosts->count = 0;
    uv_close((uv_handle_t *)&hosts->timer, NULL);
}
