#include "router/sessions/session.h"

#include <stdlib.h>
#include <string.h>

#include "router/sessions/cancel.h"

#define UNREAD_BYTES_MAX (1 << 20)
#define CANCEL_LASTS_MS  500

void sessions_init(struct sessions *all, uv_loop_t *loop, struct servers *servers, struct silence *silence) {
    *all = (struct sessions){.loop = loop, .servers = servers, .silence = silence, .in_use_since_ms = uv_now(loop)};
    TAILQ_INIT(&all->pending);
    TAILQ_INIT(&all->relaying);
    TAILQ_INIT(&all->delayed);
    uv_timer_init(loop, &all->pending_timer);
    uv_timer_init(loop, &all->delay_timer);
    all->pending_timer.data = all->delay_timer.data = all;
}

struct session *session_open(struct sessions *all, int fd, bool reads, bool is_surplus, watch_callback *ready) {
    struct session *session = malloc(sizeof *session);
    struct watch *client = watch_open(all->loop, fd, ready, session);
    if (session == NULL || client == NULL) {
        watch_close(&client);
        free(session);
        return NULL;
    }
    *session = (struct session){.all = all, .client = client, .reads = reads, .is_surplus = is_surplus};
    session->accepted_at_ms = session->state_at_ms = uv_now(all->loop);
    if (all->admitted == 0 && uv_now(all->loop) > all->used_at_ms + ROUTER_PORTS_KEPT_MS)
        all->in_use_since_ms = uv_now(all->loop);
    TAILQ_INSERT_TAIL(&all->pending, session, link);
    ++*(is_surplus ? &all->surplus : &all->admitted);
    return session;
}

/* Returns the bits of the present turn. They replace those of the turn before the last. */
static uint64_t *turn_ports(struct sessions *all) {
    uint64_t turn = uv_now(all->loop) / ROUTER_PORTS_KEPT_MS;
    if (turn != all->ports_turn)
        memset(all->ended_ports[turn % 2], 0, sizeof *all->ended_ports);
    all->ports_turn = turn;
    return all->ended_ports[turn % 2];
}

static void note_ended_port(const struct session *session) {
    turn_ports(session->all)[session->port / 64] |= 1ULL << session->port % 64;
}

void session_set_state(struct session *session, enum session_state state) {
    if (session->state == SESSION_RELAYING) {
        note_ended_port(session);
        TAILQ_REMOVE(&session->all->relaying, session, link);
        TAILQ_INSERT_TAIL(&session->all->pending, session, link);
    }
    if (session->resume_at_ms != 0)
        TAILQ_REMOVE(&session->all->delayed, session, delayed_link);
    session->resume_at_ms = 0;
    session->state = state;
    share_leave(&session->place);
    session->state_at_ms = uv_now(session->all->loop);
    if (state != SESSION_RELAYING)
        return;
    session->all->had_clients = true;
    session->port = router_ports_of_socket(session->upstream->fd);
    TAILQ_REMOVE(&session->all->pending, session, link);
    TAILQ_INSERT_TAIL(&session->all->relaying, session, link);
}

void session_attach(struct session *session, struct server *server) {
    session->server = server;
    ++*(session->reads ? &server->readers : &server->writers);
}

static void end_request(struct session *session) {
    if (session->request.since_ms == 0)
        return;
    TAILQ_REMOVE(&session->server->requests, &session->request, link);
    session->request.since_ms = 0;
}

void session_detach(struct session *session) {
    if (session->server == NULL)
        return;
    end_request(session);
    if (session->login.pace != NULL)
        session->all->has_free_place(session->all);
    pace_leave(&session->login);
    --*(session->reads ? &session->server->readers : &session->server->writers);
    session->server = NULL;
    session->epoch = 0;
}

void session_note_request(struct session *session) {
    pace_note_request(&session->login, uv_now(session->all->loop));
    if (!session->reads || session->server == NULL || session->request.since_ms != 0)
        return;
    session->request.since_ms = uv_now(session->all->loop);
    TAILQ_INSERT_TAIL(&session->server->requests, &session->request, link);
    silence_alert(session->all->silence);
}

void session_note_answer(struct session *session, size_t bytes) {
    if (session->server == NULL)
        return;
    if (session->server->route.drains) /* the delay of 10 ms must not begin in the past */
        uv_update_time(session->all->loop);
    session->answered_at_ms = session->server->answered_at_ms = session->server->sign_at_ms =
        uv_now(session->all->loop);
    end_request(session);
    if (pace_note_answer(&session->login, bytes, session->answered_at_ms))
        session->all->has_free_place(session->all);
}

void sessions_report_ports(struct sessions *all, RouterReport *report) {
    const struct session *session;
    (void)turn_ports(all);
    report->ports_salt = (uint32_t)all->ports_turn * 2654435761U | 1; /* Knuth's multiplier */
    /* At first, an unknown port can belong to the previous router process, or to a client that is moving here. */
    if (uv_now(all->loop) < all->in_use_since_ms + ROUTER_PORTS_KEPT_MS)
        router_ports_add_all(report);
    TAILQ_FOREACH(session, &all->relaying, link) { router_ports_add(report, session->port); }
    for (int word = 0; word < 65536 / 64; word++)
        for (uint64_t bits = all->ended_ports[0][word] | all->ended_ports[1][word]; bits != 0; bits &= bits - 1)
            router_ports_add(report, (uint16_t)(64 * word + __builtin_ctzll(bits)));
}

void session_close(struct session *session) {
    session->all->used_at_ms = uv_now(session->all->loop);
    struct sessions *all = session->all;
    note_ended_port(session);
    /* If bytes are unread, close() resets the connection, and the client can miss the server's last message. */
    static uint8_t unused[UNREAD_BYTES_MAX];
    if (!session->client_has_ended)
        (void)recv(session->client->fd, unused, sizeof unused, MSG_TRUNC);
    if (session->server != NULL && uv_now(all->loop) - session->accepted_at_ms < CANCEL_LASTS_MS)
        session->server->cancelled_at_ms = uv_now(all->loop);
    session_detach(session);
    share_leave(&session->place);
    cancel_free(session->cancel);
    if (session->kept != NULL)
        all->keeping->free(session->kept);
    watch_close(&session->client);
    watch_close(&session->upstream);
    flow_clear(&session->to_server);
    flow_clear(&session->to_client);
    if (session->resume_at_ms != 0)
        TAILQ_REMOVE(&all->delayed, session, delayed_link);
    struct session_list *list = session->state == SESSION_RELAYING ? &all->relaying : &all->pending;
    TAILQ_REMOVE(list, session, link);
    --*(session->is_surplus ? &all->surplus : &all->admitted);
    free(session);
}
