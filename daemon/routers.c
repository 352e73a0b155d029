#include "daemon/routers.h"

#include <stdlib.h>

#include "base/checksum.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/str.h"
#include "config/marks.h"
#include "daemon/propose.h"
#include "daemon/publish/routing.h"
#include "model/routers.h"
#include "net/router_service.h"
#include "net/router_token.h"
#include "orchestrator/sites/isolation.h"
#include "pgctl/watch/certificate.h"

#define PROPOSE_DEADLINE_MS 4000 /* `ttorch` waits 5 s for the answer */
#define START_AGAIN_MS      10000
#define RECORD_AGAIN_MS     500

struct routers {
    void (*fill_view)(void *user, struct view *ret_view);
    struct router_service *service; /* NULL until a router connects */
    nsec start_at;                  /* after the thread could not be started */
    struct router_census census;
    char addresses[ROUTER_ADDRESSES_MAX]; /* that pgctl got last */

    /* What the service got last. */
    RouterVerdict_Kind verdict;
    uint64_t routers_index;
    Routes routes;

    struct {
        api_answer_callback *answer; /* NULL: nobody waits */
        void *context;
        ChangeRouter change;
    } asked;
    struct router_list replica;

    struct {
        ChangeRouter change; /* adds the router of routers.token_file; its name is "" without that setting */
        bool was_listed;     /* the cluster has had a router of that name */
        bool is_revoked;     /* the cluster has removed this token, and the log has said so */
        nsec again_at;
    } own;
};

void routers_open(struct daemon *daemon, void (*fill_view)(void *user, struct view *ret_view)) {
    daemon->routers = memory_zeroed(sizeof *daemon->routers);
    daemon->routers->fill_view = fill_view;
    routers_load_token(daemon);
}

void routers_close(struct daemon *daemon) {
    if (daemon->routers->service != NULL)
        router_service_close(daemon->routers->service);
    free(daemon->routers->census.list);
    free(daemon->routers);
    daemon->routers = NULL;
}

struct router_list *routers_replica(const struct daemon *daemon) {
    return &daemon->routers->replica;
}

const struct router_census *routers_census(const struct daemon *daemon) { return &daemon->routers->census; }

void routers_fill(const struct daemon *daemon, struct view *view) {
    view->routers = &daemon->routers->replica;
    view->census = &daemon->routers->census;
    for (unsigned i = 0; i < view->census->count; i++)
        view->keeps_sessions |= view->census->list[i].report.obstacles_count > 0;
}

/* ---- the thread ---- */

/* Until it has caught up, a member may have a list with routers that were removed long ago. A router that is refused
 * waits long, so a new cluster gives no verdict before it has recorded the token of its settings. A remote
 * member has stored the newest list that it knew, and its routers need it while the link is down. */
static void admit_routers(struct daemon *daemon) {
    struct routers *routers = daemon->routers;
    const struct router_list *replica = &routers->replica;
    bool is_ready = (daemon->core.synced || isolation_is_remote(&daemon->core)) &&
                    (routers->own.change.router.name[0] == '\0' || routers->own.is_revoked || replica->count > 0);
    RouterVerdict_Kind verdict = core_is_observer(&daemon->core) ? RouterVerdict_Kind_NO_VOTE
                                 : is_ready                      ? RouterVerdict_Kind_WELCOME
                                                                 : RouterVerdict_Kind_NOT_READY;
    if (routers->verdict == verdict && routers->routers_index == daemon->replica.history.routers_index)
        return;
    routers->verdict = verdict;
    routers->routers_index = daemon->replica.history.routers_index;
    struct router_pass *passes = memory_zeroed((replica->count + 1) * sizeof *passes);
    _Static_assert(sizeof passes->name == sizeof replica->list->name && KEY_BYTES == sizeof replica->list->key, "pass");
    for (unsigned i = 0; i < replica->count; i++) {
        memcpy(passes[i].name, replica->list[i].name, sizeof passes[i].name);
        memcpy(passes[i].key, replica->list[i].key, KEY_BYTES);
    }
    router_service_admit(routers->service, verdict, passes, replica->count);
}

static void tell_routes(struct daemon *daemon) {
    struct routers *routers = daemon->routers;
    struct view view;
    Routes routes;
    routers->fill_view(daemon, &view);
    routing_make(&view, daemon->config, &routes);
    if (memcmp(&routes, &routers->routes, sizeof routes) == 0)
        return;
    memcpy(&routers->routes, &routes, sizeof routes);
    for (unsigned i = 0; i < routers->census.count; i++) /* a new count alone is not worth a message to all routers */
        routes.routers += routers->census.list[i].report.writers + routers->census.list[i].report.held > 0;
    router_service_tell(routers->service, &routes);
}

void routers_send_changes(struct daemon *daemon) {
    routers_record_token(daemon);
    if (daemon->routers->service == NULL || daemon->ending)
        return;
    admit_routers(daemon);
    if (daemon->routers->verdict == RouterVerdict_Kind_WELCOME)
        tell_routes(daemon);
}

/* An older router does not tell its address, and is taken to have the default. */
static void name_addresses(struct daemon *daemon) {
    struct routers *routers = daemon->routers;
    char addresses[ROUTER_ADDRESSES_MAX] = " ";
    for (unsigned i = 0; i < routers->census.count; i++) {
        const char *told = routers->census.list[i].report.url_address;
        const char *word = STR_FORMAT(" %s ", *told != '\0' ? told : "127.0.0.1");
        if (strstr(addresses, word) == NULL && strlen(addresses) + strlen(word) <= sizeof addresses)
            STR_ADD(addresses, "%s", word + 1);
    }
    if (daemon->pgctl == NULL || daemon->ending || strcmp(addresses, routers->addresses) == 0)
        return;
    memcpy(routers->addresses, addresses, sizeof addresses);
    pgctl_thread_name_routers(daemon->pgctl, addresses);
}

static bool has_left(const RouterReport *report, const char *member) {
    for (unsigned i = 0; i < report->left.servers_count; i++)
        if (report->left.servers[i] == crc32_of_text(member))
            return true;
    return !report->has_left; /* it keeps no sessions */
}

static void on_census(void *user, struct router_census census) {
    struct daemon *daemon = user;
    free(daemon->routers->census.list);
    daemon->routers->census = census;
    name_addresses(daemon);
    if (daemon->api != NULL && !daemon->ending)
        api_note_routers(daemon->api);
    logins_hear_routers(daemon, &census);
    bool routers_stay = false;
    for (unsigned i = 0; i < census.count; i++)
        routers_stay |= !has_left(&census.list[i].report, daemon->config->member);
    if (daemon->situation.serves_routers != (census.count > 0) || daemon->situation.routers_stay != routers_stay)
        inbox_add(&daemon->inbox, EVENT_TICK);
    daemon->situation.routers_stay = routers_stay;
    daemon->situation.serves_routers = census.count > 0;
}

static void on_notice(not_used void *user, const char *text) { log_notice("%s", text); }

static void start_service(struct daemon *daemon) {
    static const struct router_service_callbacks callbacks = {.census = on_census, .notice = on_notice};
    struct routers *routers = daemon->routers;
    struct error error;
    if (router_service_open(&routers->service, daemon->loop, &callbacks, daemon, &error) != OK) {
        log_error("could not start the thread for routers: %s", error.text);
        routers->start_at = time_now() + msec(START_AGAIN_MS);
    }
    routers_send_changes(daemon);
}

void routers_take(void *user, int socket) {
    struct daemon *daemon = user;
    struct routers *routers = daemon->routers;
    if (routers->service == NULL && time_now() >= routers->start_at && !mark_is_set(daemon->config, MARK_INDEPENDENT))
        start_service(daemon);
    if (routers->service != NULL)
        router_service_take(routers->service, socket);
    else
        close(socket);
}

/* ---- operators ---- */

/* A committed command is applied here by now. It was void if another change came first; the client then asks again. */
static void on_recorded(void *user, enum consensus_outcome outcome, uint64_t index, not_used const char *why) {
    struct routers *routers = ((struct daemon *)user)->routers;
    api_answer_callback *answer = routers->asked.answer;
    void *context = routers->asked.context;
    routers->asked.answer = NULL;
    if (routers_show(&routers->replica, &routers->asked.change))
        answer(context, &(struct api_answer){.http_status = 202, .number = index});
    else if (outcome == CONSENSUS_COMMITTED)
        answer_text(answer, context, 429, "another user has changed the routers at the same time; try again");
    else
        answer_text(answer, context, 503,
                    "the change may not have been recorded; see \"ttorch router list\", and check with \"ttorch "
                    "status\" that a majority of the members is running");
}

/* Returns the HTTP status of a refusal, or 0. */
static int check_request(const struct daemon *daemon, const ChangeRouter *change, struct error *error) {
    const struct routers *routers = daemon->routers;
    if (core_is_observer(&daemon->core)) {
        (void)error_set(error, CORE_HAS_NO_VOTE, daemon->config->member);
        return 409;
    }
    if (!daemon->core.synced || routers->asked.answer != NULL) {
        (void)error_set(error, "this member is %s; try again",
                        daemon->core.synced ? "busy with another request" : "still catching up with the cluster");
        return 429;
    }
    if (daemon->replica.topology.protocol < PROTOCOL_OF_GRANTS) {
        (void)error_set(error, "routers need ttorch 0.4 on every voting member; upgrade the others first, and see "
                               "\"ttorch member list\"");
        return 409;
    }
    return routers_check(&routers->replica, change, error) == OK ? 0 : change->removes ? 404 : 409;
}

static void propose_change(struct daemon *daemon, const ChangeRouter *change, const char *by,
                           api_answer_callback *answer, void *context) {
    struct routers *routers = daemon->routers;
    const Topology *topology = &daemon->replica.topology;
    Command *command = &(Command){.wall_ms = time_wall_ms(), .which_body = Command_change_router_tag};
    command->version = topology->protocol;
    command->epoch = topology->epoch;
    command->body.change_router = *change;
    command->body.change_router.was = daemon->replica.history.routers_index;
    command_set_reason(command, "%s %s the router %s", by, change->removes ? "removed" : "added", change->router.name);
    routers->asked.answer = answer;
    routers->asked.context = context;
    routers->asked.change = *change;
    propose_command(daemon, command, PROPOSE_DEADLINE_MS, on_recorded);
}

void routers_request(struct daemon *daemon, const struct api_request *request, api_answer_callback *answer,
                     void *context) {
    struct routers *routers = daemon->routers;
    struct error error;
    if (!request->router.removes && routers_show(&routers->replica, &request->router)) {
        answer_text(answer, context, 202, ""); /* a client repeats its request */
        return;
    }
    int refusal = check_request(daemon, &request->router, &error);
    if (refusal != 0)
        answer_text(answer, context, refusal, error.text);
    else
        propose_change(daemon, &request->router, request->by, answer, context);
}

/* ---- the token of the settings ---- */

void routers_load_token(struct daemon *daemon) {
    const char *path = daemon->config->routers_token_file;
    RouterKey *own = &daemon->routers->own.change.router;
    struct router_token token;
    struct error error;
    if (path[0] == '\0') {
        *own = (RouterKey){.name = ""};
    } else if (router_token_load(&token, path, &error) != OK) {
        log_error("routers.token_file: %s", error.text);
    } else {
        struct key key = router_token_key(&token);
        daemon->routers->own.was_listed &= strcmp(own->name, token.name) == 0;
        memcpy(own->name, token.name, sizeof own->name);
        memcpy(own->key, key.bytes, sizeof own->key);
        explicit_bzero(&token, sizeof token);
    }
}

/* Settings never bring a token back that an operator has removed, or that another token has replaced. */
static bool note_revocation(struct routers *routers) {
    const ChangeRouter *own = &routers->own.change;
    bool is_revoked = routers_have_revoked(&routers->replica, &own->router) && !routers_show(&routers->replica, own);
    if (is_revoked && !routers->own.is_revoked)
        log_notice(
            "routers.token_file: this token of the router %s was removed; write a new one, or remove the setting",
            own->router.name);
    routers->own.is_revoked = is_revoked;
    return is_revoked;
}

/* While the token is changed, members have different ones. So only the Raft leader replaces a token. */
void routers_record_token(struct daemon *daemon) {
    struct routers *routers = daemon->routers;
    ChangeRouter change = routers->own.change;
    if (change.router.name[0] == '\0' || daemon->ending || !daemon->core.synced || note_revocation(routers))
        return;
    change.removes = routers_find(&routers->replica, change.router.name) != NULL;
    routers->own.was_listed |= change.removes;
    if (routers_show(&routers->replica, &routers->own.change) || (routers->own.was_listed && !daemon->core.leader) ||
        time_now() < routers->own.again_at || check_request(daemon, &change, NULL) != 0)
        return;
    routers->own.again_at = time_now() + msec(RECORD_AGAIN_MS);
    propose_change(daemon, &change, STR_FORMAT("the settings of %s", daemon->config->member), api_ignore_answer, NULL);
}
