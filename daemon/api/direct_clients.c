#include "daemon/api/direct_clients.h"

#include "base/checksum.h"
#include "base/str.h"
#include "net/router_ports.h"
#include "net/router_service.h"

#define MEMORY_TIME msec(600000) /* a look meets a client with short sessions only now and then */
#define MOVE_TIME   msec(60000)  /* if a client comes later, an operator may have changed its settings */

static uint32_t make_mark(const struct client_group *group) {
    return crc32_of_text(STR_FORMAT("%s %s", group->address, group->role));
}

static bool has_mark(const uint32_t *marks, unsigned count, uint32_t mark) {
    for (unsigned i = 0; i < count; i++)
        if (marks[i] == mark)
            return true;
    return false;
}

/* What the routers at a group's address report. */
struct routed {
    bool is_used, hides_ports, has_all_ports;
    uint64_t connections;
    bool has_other_port; /* all tell their ports, and the group has one that none of them has */
};

static struct routed ask_routers(const struct view *view, const struct client_group *group) {
    struct routed routed = {0};
    bool is_explained[sizeof group->ports / sizeof *group->ports] = {0};
    for (unsigned i = 0; view->census != NULL && i < view->census->count; i++) {
        const RouterReport *report = &view->census->list[i].report;
        if (!STR_IS_ONE_OF(view->census->list[i].address, group->address, STR_FORMAT("::ffff:%s", group->address)))
            continue;
        routed.connections += (uint64_t)report->writers + report->readers;
        routed.is_used |= !report->is_unused || routed.connections > 0;
        routed.hides_ports |= report->ports_salt == 0;
        routed.has_all_ports |= report->ports_salt != 0 && router_ports_has_all(report);
        for (size_t at = 0; at < sizeof is_explained; at++)
            is_explained[at] |= routed.hides_ports || router_ports_has(report, group->ports[at]);
    }
    for (size_t at = 0; at < sizeof is_explained; at++)
        routed.has_other_port |= routed.is_used && group->ports[at] != 0 && !is_explained[at];
    return routed;
}

/* ---- clients that follow the primary ---- */

/* The primary's list counts. A ttorchd that has restarted takes it from any member. */
static void copy_moved(DirectClients *own, const struct view *view, const Member *primary) {
    EACH_MEMBER(member, view->topology) {
        const DirectClients *told = &view_last_observation(view, member)->direct_clients;
        if (member->id == view->self || told->following_count == 0 || (member != primary && own->following_count > 0))
            continue;
        own->following_count = told->following_count;
        memcpy(own->following, told->following, sizeof own->following);
    }
}

/* On another host, a local client of the same role is another program. */
static bool has_just_moved(const struct direct_clients *clients, const struct client_group *group, nsec now) {
    return !STR_IS_ONE_OF(group->address, "", "127.0.0.1", "::1") && now < clients->former_at + MOVE_TIME &&
           has_mark(clients->former.named, clients->former.named_count, make_mark(group));
}

static void note_moved(DirectClients *own, uint32_t mark) {
    if (own->following_count == DIRECT_CLIENTS_MAX)
        memmove(own->following, own->following + 1, --own->following_count * sizeof *own->following);
    own->following[own->following_count++] = mark;
}

/* ---- the list ---- */

static void note_direct(struct direct_clients *clients, const struct client_group *group, nsec now,
                        bool is_identified) {
    DirectClients *own = &clients->news;
    unsigned at = 0;
    if (has_just_moved(clients, group, now) && !has_mark(own->following, own->following_count, make_mark(group)))
        note_moved(own, make_mark(group));
    while (at < clients->count && make_mark(&clients->list[at].group) != make_mark(group))
        at++;
    if (at == DIRECT_CLIENTS_MAX)
        return;
    is_identified |= at < clients->count && clients->list[at].is_identified;
    nsec program_seen_at = !group->is_script ? now : at < clients->count ? clients->list[at].program_seen_at : 0;
    clients->list[at] = (struct direct_client){*group, now, program_seen_at, is_identified};
    clients->count += at == clients->count;
}

/* A new router reports all ports, and so explains none. */
static bool is_unexplained(const struct direct_client *client, const struct view *view,
                           const struct client_facts *sample, bool if_absent) {
    for (const struct client_group *group = sample->groups; group < sample->groups + sample->groups_count; group++)
        if (make_mark(group) == make_mark(&client->group))
            return ask_routers(view, group).has_other_port || ask_routers(view, group).has_all_ports;
    return if_absent;
}

/* Once a router is in use, the clients that its host had before have probably moved to it. A busy client
 * always has sessions that are newer than the router's report, so the sample that has waited longest counts too. */
static void forget_outdated(struct direct_clients *clients, const struct view *view) {
    const struct client_facts *newest = &view->facts->clients;
    const struct client_facts *oldest = &clients->waiting[clients->looks % DIRECT_CLIENTS_DELAY];
    unsigned kept = 0;
    for (const struct direct_client *each = clients->list; each < clients->list + clients->count; each++)
        if (view->now < each->seen_at + MEMORY_TIME &&
            (each->is_identified || !ask_routers(view, &each->group).is_used ||
             (is_unexplained(each, view, newest, false) && is_unexplained(each, view, oldest, true))))
            clients->list[kept++] = *each;
    clients->count = kept;
}

/* Only a report that is newer than a sample has the ports of all its sessions. Behind NAT the ports tell nothing, but
 * a router still cannot have more sessions than connections. */
static void take_sample(struct direct_clients *clients, const struct view *view) {
    const struct client_facts *found = &view->facts->clients;
    struct client_facts *waiting = &clients->waiting[clients->looks++ % DIRECT_CLIENTS_DELAY];
    for (unsigned i = 0; i < waiting->groups_count && view->now < waiting->sampled_at + msec(ROUTER_PORTS_KEPT_MS); i++)
        if (ask_routers(view, &waiting->groups[i]).has_other_port)
            note_direct(clients, &waiting->groups[i], view->now, true);
    waiting->sampled_at = found->sampled_at;
    waiting->groups_count = 0;
    for (const struct client_group *group = found->groups; group < found->groups + found->groups_count; group++) {
        const struct routed routed = ask_routers(view, group);
        if (routed.has_other_port)
            waiting->groups[waiting->groups_count++] = *group;
        else if (!routed.is_used || (routed.hides_ports && group->lasting > routed.connections))
            note_direct(clients, group, view->now, false);
    }
}

static void describe_client(const struct direct_client *client, nsec now, char *ret_text, size_t size) {
    const struct client_group *group = &client->group;
    unsigned seconds = (unsigned)((now - client->seen_at) / NSEC_PER_SEC);
    *ret_text = '\0';
    str_append(ret_text, size, "%s at %s", group->role,
               group->address[0] != '\0' ? group->address : "the local socket");
    if (seconds >= 120)
        str_append(ret_text, size, " (last seen %u min ago)", seconds / 60);
    else if (now > client->seen_at)
        str_append(ret_text, size, " (last seen %u s ago)", seconds > 0 ? seconds : 1);
}

static void write_text(const struct direct_clients *clients, nsec now, bool with_following, char *ret_text) {
    const DirectClients *own = &clients->news;
    char name[sizeof own->text];
    unsigned left_out = 0;
    *ret_text = '\0';
    for (const struct direct_client *each = clients->list; each < clients->list + clients->count; each++) {
        if (!with_following && has_mark(own->following, own->following_count, make_mark(&each->group)))
            continue;
        describe_client(each, now, name, sizeof name);
        if (strlen(ret_text) + strlen(name) + sizeof ",  and 99 more" <= sizeof own->text)
            str_append(ret_text, sizeof own->text, "%s%s", *ret_text != '\0' ? ", " : "", name);
        else
            left_out++;
    }
    if (left_out > 0)
        str_append(ret_text, sizeof own->text, " and %u more", left_out);
}

static void write_news(struct direct_clients *clients, nsec now) {
    DirectClients *own = &clients->news;
    _Static_assert(sizeof own->unmoved == sizeof own->text, "write_text fills both");
    own->holds_window = false;
    for (own->named_count = 0; own->named_count < clients->count; own->named_count++) {
        const struct direct_client *client = &clients->list[own->named_count];
        own->named[own->named_count] = make_mark(&client->group);
        own->holds_window |= client->program_seen_at != 0 && now < client->program_seen_at + MEMORY_TIME &&
                             !has_mark(own->following, own->following_count, own->named[own->named_count]);
    }
    write_text(clients, now, true, own->text);
    write_text(clients, now, false, own->unmoved);
}

void direct_clients_look(struct direct_clients *clients, const struct view *view) {
    const Member *primary = view_primary(view);
    if (primary == NULL)
        return;
    copy_moved(&clients->news, view, primary);
    if (primary->id == view->self) {
        forget_outdated(clients, view);
        take_sample(clients, view);
    } else {
        clients->count = 0;
        clients->former = view_last_observation(view, primary)->direct_clients;
        clients->former_at = view->now;
    }
    write_news(clients, view->now);
}

const DirectClients *direct_clients_of_primary(const struct direct_clients *clients, const struct view *view) {
    const Member *primary = view_primary(view);
    if (primary == NULL)
        return NULL;
    return primary->id == view->self ? &clients->news : &view_last_observation(view, primary)->direct_clients;
}
