#include "daemon/logins.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/str.h"
#include "daemon/internal.h"
#include "net/router_service.h"

struct dial {
    uv_tcp_t tcp; /* first, so that its address is that of the whole */
    uv_connect_t request;
};

static void begin_call(struct login_call *call);

static struct login_attempt *attempt_of(const struct login_call *call) {
    struct logging_in *logins = &call->daemon->logins;
    return &logins->round.list[call - logins->calls];
}

static void on_closed(uv_handle_t *handle) { free(handle); }

static void close_call(struct login_call *call) {
    session_free(call->session);
    if (call->dial != NULL)
        uv_close((uv_handle_t *)&call->dial->tcp, on_closed);
    call->session = NULL;
    call->dial = NULL;
}

/* NULL if the host has no further address. */
static const char *find_address(const struct login_call *call, const Member *member) {
    const struct named_host *host = hosts_find(&call->daemon->names, member->postgres_host);
    if (host != NULL)
        return call->address_turn < host->count ? host->addresses[call->address_turn] : NULL;
    return call->address_turn == 0 && host_is_numeric(member->postgres_host) ? member->postgres_host : NULL;
}

static void count_answer(struct daemon *daemon) {
    if (--daemon->logins.unanswered == 0)
        inbox_add(&daemon->inbox, EVENT_LOGGED_IN)->event.logins = daemon->logins.round;
}

/* Like a client, it tries the next address of a name: PostgreSQL may listen on only one of them. */
static void end_call(struct login_call *call, LoginResult result) {
    close_call(call);
    attempt_of(call)->result = result;
    call->address_turn++;
    if (login_failed_at_port(result))
        begin_call(call);
    else
        count_answer(call->daemon);
}

/* ---- a member with data ---- */

/* A refusal that concerns ttorch's own role, database or options says nothing about clients. */
static LoginResult judge_failure(const struct session *session, const struct error *error) {
    const char *state = session_refusal(session);
    if (!session_has_connected(session))
        return strstr(error->text, strerror(ECONNREFUSED)) != NULL ? LOGIN_REFUSED : LOGIN_UNANSWERED;
    if (error->is_timeout)
        return LOGIN_HANGS;
    if (session_is_refused_by_catalog(session))
        return LOGIN_REACHED;
    if (str_starts_with(state, "53"))
        return strcmp(state, "53300") == 0 ? LOGIN_FULL : LOGIN_EXHAUSTED;
    if (str_starts_with(state, "57") || str_starts_with(state, "58") || str_starts_with(state, "XX"))
        return LOGIN_FAILS;
    return session_was_cut(session) ? LOGIN_DROPPED : LOGIN_REACHED;
}

/* libpq puts the address and the severity, in the server's language, before the server's message. */
static void keep_error(struct login_round *round, const char *text) {
    const char *message = strstr(text, ":  ");
    if (message != NULL)
        STR_SET(round->error, "%s", message + strlen(":  "));
    text_clean(round->error);
}

static void on_answered(void *user, const PGresult *rows, const struct error *error) {
    struct login_call *call = user;
    struct logging_in *logins = &call->daemon->logins;
    (void)rows; /* the empty statement has none, and PostgreSQL does not log it */
    LoginResult result = session_is_open(call->session) ? LOGIN_DONE : judge_failure(call->session, error);
    if (call == logins->calls && (result == LOGIN_FAILS || result == LOGIN_EXHAUSTED))
        keep_error(&logins->round, error->text);
    if (call == logins->calls)
        logins->avoids_postgres = result == LOGIN_DONE && strcmp(session_database(call->session), "postgres") != 0;
    if (result == LOGIN_REACHED) /* the password may have changed */
        explicit_bzero(logins->password, sizeof logins->password);
    end_call(call, result);
}

static bool log_in(struct login_call *call, const Member *member, const char *address) {
    struct daemon *daemon = call->daemon;
    struct error ignored; /* pgctl reports a password that cannot be read */
    if (daemon->logins.password[0] == '\0' && password_read(daemon->logins.password, daemon->config, &ignored) != OK)
        return false;
    const struct session_config login = {.host = address,
                                         .port = (uint16_t)member->postgres_port,
                                         .user = daemon->config->replication.user,
                                         .password = daemon->logins.password,
                                         .database = daemon->logins.avoids_postgres ? "template1" : NULL,
                                         .as_client = true,
                                         .tls = core_observation(&daemon->core, member->id)->tls};
    call->session = session_new(daemon->loop, &login);
    session_ask(call->session, "", LOGIN_LIMIT_MS, on_answered, call);
    return true;
}

/* ---- a witness ---- */

static void on_dialed(uv_connect_t *request, int code) {
    if (!uv_is_closing((uv_handle_t *)request->handle))
        end_call(request->data, code == 0 ? LOGIN_REACHED : code == UV_ECONNREFUSED ? LOGIN_REFUSED : LOGIN_UNANSWERED);
}

static void on_deadline(uv_timer_t *timer) {
    struct logging_in *logins = timer->data;
    for (struct login_call *call = logins->calls; call < logins->calls + logins->round.count; call++)
        if (call->dial != NULL)
            end_call(call, LOGIN_UNANSWERED);
}

/* PostgreSQL logs no complaint about a connection that ends without any byte. */
static bool dial(struct login_call *call, const Member *member, const char *address) {
    struct sockaddr_storage target;
    if (!resolve_numeric(address, (uint16_t)member->postgres_port, &target))
        return false;
    call->dial = memory_zeroed(sizeof *call->dial);
    uv_tcp_init(call->daemon->loop, &call->dial->tcp);
    call->dial->request.data = call;
    uv_timer_start(&call->daemon->logins.deadline, on_deadline, LOGIN_LIMIT_MS, 0);
    return uv_tcp_connect(&call->dial->request, &call->dial->tcp, (const struct sockaddr *)&target, on_dialed) == 0;
}

/* ---- the round ---- */

/* If nothing can be asked, the result stays as it is. */
static void begin_call(struct login_call *call) {
    struct daemon *daemon = call->daemon;
    const Member *member = topology_member(&daemon->core.topology, attempt_of(call)->member);
    const char *address = member != NULL && !daemon->ending ? find_address(call, member) : NULL;
    if (address != NULL && (daemon->pgctl != NULL ? log_in(call, member, address) : dial(call, member, address)))
        return;
    close_call(call);
    count_answer(daemon);
}

void logins_begin(struct daemon *daemon, const struct login_round *round) {
    struct logging_in *logins = &daemon->logins;
    logins->round = *round;
    logins->unanswered = round->count;
    uv_update_time(daemon->loop);
    for (unsigned i = 0; i < round->count; i++) {
        logins->calls[i] = (struct login_call){.daemon = daemon};
        begin_call(&logins->calls[i]);
    }
}

/* ---- routers ---- */

static bool has_reached(const RouterReport *report, const Member *member) {
    for (unsigned i = 0; i < report->reached_count; i++)
        if (strcmp(report->reached[i], member->name) == 0)
            return true;
    return false;
}

static void count_router(struct router_evidence *evidence, const Topology *topology, const RouterReport *report) {
    if (report->epoch != evidence->epoch || report->passage == RouterReport_Passage_UNUSED)
        return;
    if (report->passage != RouterReport_Passage_UNANSWERED && report->passage != RouterReport_Passage_REFUSED) {
        evidence->through++;
        return;
    }
    evidence->blocked++;
    for (const Member *member = topology->members; member < topology->members + topology->members_count; member++)
        if (has_reached(report, member))
            evidence->reaching[member_place(member->id)]++;
}

void logins_hear_routers(struct daemon *daemon, const struct router_census *census) {
    struct router_evidence evidence = {.epoch = daemon->core.topology.epoch};
    for (unsigned i = 0; i < census->count; i++)
        count_router(&evidence, &daemon->core.topology, &census->list[i].report);
    if (memcmp(&evidence, &daemon->core.access.routers, sizeof evidence) != 0)
        inbox_add(&daemon->inbox, EVENT_ROUTERS)->event.routers = evidence;
}

/* ---- opening ---- */

void logins_open(struct daemon *daemon) {
    memset(&daemon->logins, 0, sizeof daemon->logins);
    uv_timer_init(daemon->loop, &daemon->logins.deadline);
    daemon->logins.deadline.data = &daemon->logins;
}

void logins_close(struct daemon *daemon) {
    for (unsigned i = 0; i < daemon->logins.round.count; i++)
        close_call(&daemon->logins.calls[i]);
    explicit_bzero(daemon->logins.password, sizeof daemon->logins.password);
    uv_close((uv_handle_t *)&daemon->logins.deadline, NULL);
}
