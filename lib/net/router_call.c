#include "net/router_call.h"

#include <netdb.h>
#include <pb_decode.h>

#include "base/str.h"
#include "net/router_ports.h"
#include "net/routes.h"

#define HINT_OF_PORT  "Check that ttorchd runs there, and that no firewall blocks its port for members (default: 7432)."
#define HINT_OF_OLDER "Check that this is ttorchd's port for members (default: 7432), and that it runs 0.4 or later."

void router_call_close(struct router_call *call) {
    if (call->link != NULL)
        router_link_close(call->link);
    call->link = NULL;
}

static void end_call(struct router_call *call, const struct error *why, bool is_refusal) {
    router_call_close(call);
    call->callbacks->ended(call, why, is_refusal);
}

static void end_by_verdict(struct router_call *call, RouterVerdict_Kind kind) {
    const char *name = call->token->name;
    struct error why;
    switch (kind) {
    case RouterVerdict_Kind_UNKNOWN:
    case RouterVerdict_Kind_REMOVED:
        (void)error_set(&why,
                        kind == RouterVerdict_Kind_REMOVED
                            ? "router \"%s\" was removed from the cluster"
                            : "the cluster has no router \"%s\": it was removed, or belongs to another cluster",
                        name);
        (void)error_hint(&why, "Run \"ttorch router add %s\" on a member, and use the new token.", name);
        break;
    case RouterVerdict_Kind_FULL:
        (void)error_set_hint(&why, "Run fewer routers, or raise the limit of open files for ttorchd.",
                             "it serves as many routers as it can");
        break;
    case RouterVerdict_Kind_NO_VOTE:
        (void)error_set_hint(&why, "Name a voting member.",
                             "it is an observer, and routers follow only voting members");
        break;
    default:
        (void)error_set_hint(&why, "Try again, or run \"ttorch status\" there.",
                             "it does not know the present state of its cluster");
        end_call(call, &why, false);
        return;
    }
    end_call(call, &why, true);
}

static status take_verdict(struct router_call *call, const struct frame *frame, struct error *error) {
    RouterVerdict verdict = RouterVerdict_init_zero;
    pb_istream_t stream = pb_istream_from_buffer(frame->payload, frame->length);
    if (!pb_decode(&stream, RouterVerdict_fields, &verdict))
        return error_set(error, "its answer is malformed");
    call->has_verdict = true;
    if (verdict.kind != RouterVerdict_Kind_WELCOME || call->link->is_secured) {
        end_by_verdict(call, verdict.kind);
        return OK;
    }
    struct key key = router_token_key(call->token);
    status result = router_link_secure(call->link, &key, error);
    explicit_bzero(&key, sizeof key);
    return result;
}

static status take_routes(struct router_call *call, const struct frame *frame, struct error *error) {
    Routes routes;
    if (routes_decode(&routes, frame->payload, frame->length, error) != OK)
        return FAILED;
    call->callbacks->routes(call, &routes);
    return OK;
}

_Static_assert(RouterReport_size <= HELLO_BYTES_MAX, "members take no longer report");

void router_call_report(struct router_call *call) {
    struct router_link *link = call->link;
    RouterReport report = RouterReport_init_zero;
    call->callbacks->report(call, &report);
    report.link_mark = router_ports_mark_end(link->socket, true);
    report.host[sizeof report.host - 1] = report.version[sizeof report.version - 1] = '\0';
    router_link_send_message(link, FRAME_ROUTER_REPORT, RouterReport_fields, &report);
}

static status on_frame(struct router_link *link, const struct frame *frame, struct error *error) {
    struct router_call *call = link->user;
    if (frame->type == FRAME_ROUTER_VERDICT)
        return take_verdict(call, frame, error);
    if (link->is_secured && frame->type == FRAME_ROUTES)
        return take_routes(call, frame, error);
    if (!link->is_secured || frame->type != FRAME_PING)
        return error_set(error, "it has sent the unexpected frame %d", frame->type);
    if (call->callbacks->report != NULL)
        router_call_report(call);
    return OK;
}

static void on_connected(struct router_link *link) {
    struct router_call *call = link->user;
    RouterHello hello = RouterHello_init_zero;
    call->has_connected = true;
    STR_SET(hello.name, "%s", call->token->name);
    router_link_send_message(link, FRAME_ROUTER_HELLO, RouterHello_fields, &hello);
}

/* An older ttorchd takes the hello for damaged TLS, and answers with an alert. Without a key, it only hangs up. */
static void on_ended(struct router_link *link, enum link_end end, const struct error *cause) {
    struct router_call *call = link->user;
    const char *name = call->token->name;
    struct error why = *cause;
    if (end == LINK_WRONG_KEY) {
        (void)error_set(&why, "the token is not the one that the cluster has for router \"%s\"", name);
        (void)error_hint(&why,
                         "Use the token that \"ttorch router add %s\" has printed last. If it is lost, run \"ttorch "
                         "router remove %s\" on a member, and add the router again.",
                         name, name);
    } else if (end == LINK_GOT_TLS) {
        (void)error_set_hint(&why, HINT_OF_OLDER, "it serves no routers: it is an older ttorchd, or another program");
    } else if (!call->has_verdict) {
        (void)error_hint(&why, call->has_connected ? HINT_OF_OLDER : HINT_OF_PORT);
    }
    end_call(call, &why, end != LINK_BROKEN);
}

status router_call_dial(struct router_call *call, uv_loop_t *loop, const struct sockaddr_storage *address,
                        struct error *error) {
    static const struct router_link_callbacks callbacks = {
        .connected = on_connected, .frame = on_frame, .ended = on_ended};
    call->has_connected = call->has_verdict = false;
    call->link = router_link_dial(loop, address, &callbacks, call, error);
    return call->link != NULL ? OK : error_hint(error, HINT_OF_PORT);
}

/* ---- one question ---- */

struct question {
    struct router_call call;
    uv_timer_t timer;
    Routes *routes;
    struct error *error;
    status result;
};

static void on_answer(struct router_call *call, const Routes *routes) {
    struct question *question = call->user;
    *question->routes = *routes;
    question->result = OK;
    router_call_close(call);
    uv_timer_stop(&question->timer);
}

static void on_failure(struct router_call *call, const struct error *why, not_used bool is_refusal) {
    struct question *question = call->user;
    if (question->error != NULL)
        *question->error = *why;
    uv_timer_stop(&question->timer);
}

static void on_timeout(uv_timer_t *timer) {
    router_link_expire(((struct question *)timer->data)->call.link, NSEC_NEVER);
}

static void ask_address(struct question *question, const struct addrinfo *found) {
    struct sockaddr_storage address = {0};
    uv_loop_t loop;
    memcpy(&address, found->ai_addr, found->ai_addrlen);
    int result = uv_loop_init(&loop);
    if (result < 0) {
        (void)error_set(question->error, "%s", uv_strerror(result));
        return;
    }
    uv_timer_init(&loop, &question->timer);
    question->timer.data = question;
    if (router_call_dial(&question->call, &loop, &address, question->error) == OK)
        uv_timer_start(&question->timer, on_timeout, 2 * LINK_GREETING_MS, 0);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_close((uv_handle_t *)&question->timer, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
}

status router_ask(const char *host, uint16_t port, const struct router_token *token, Routes *ret_routes,
                  struct error *error) {
    static const struct router_call_callbacks callbacks = {.routes = on_answer, .ended = on_failure};
    struct question question = {.call = {.token = token, .callbacks = &callbacks, .user = &question},
                                .routes = ret_routes,
                                .error = error,
                                .result = FAILED};
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    int result = getaddrinfo(host, STR_FORMAT("%u", port), &hints, &list);
    if (result != 0)
        return error_set_hint(error, "Check the name, or use the member's address.", "could not resolve its name: %s",
                              gai_strerror(result));
    for (const struct addrinfo *at = list; at != NULL && !question.call.has_connected; at = at->ai_next)
        ask_address(&question, at);
    freeaddrinfo(list);
    return question.result;
}
