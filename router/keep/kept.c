#include "router/keep/kept.h"

#include <errno.h>

#include "base/memory.h"
#include "base/str.h"
#include "router/sessions/admit.h"
#include "router/sessions/relay.h"

#define LOGIN_BYTES_MAX         65536 /* of one message, as in PostgreSQL */
#define WELCOME_BYTES           4096  /* an answer that is so long tells pace.c that the login has ended */
#define ASKED_AT_ONCE(sessions) (8 + (sessions) / 8)

/* What became of the session in a step. After STEP_GONE it is closed, or belongs to admit.c. */
enum step { STEP_DONE, STEP_WAITS, STEP_GONE };

/* ---- beginning and end ---- */

void kept_open(struct session *session) {
    struct kept *kept = session->kept = memory_zeroed(sizeof *kept);
    struct message packet = {.at = session->to_server.kept, .left = session->to_server.kept_length};
    size_t length = message_take_number(&packet, 4);
    buffer_add(&kept->startup, session->to_server.kept, length);
    buffer_add(&kept->from_client, session->to_server.kept + length, session->to_server.kept_length - length);
    kept->obstacle = OBSTACLE_UNASKED;
    packet.left = length - 4;
    (void)message_take_number(&packet, 4);
    for (const char *name; *(name = message_take_text(&packet)) != '\0';) {
        const char *value = message_take_text(&packet);
        if (strcmp(name, "replication") == 0 && !STR_IS_ONE_OF(value, "false", "off", "no", "0"))
            track_add_obstacle(&kept->track, OBSTACLE_REPLICATION);
    }
}

static bool asks_for_tls(const struct session *session) {
    return strcmp(session->all->kept_common->trust.tls.mode, "disable") != 0;
}

bool kept_prepare_greeting(struct session *session) {
    static const uint8_t ssl_request[] = {0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f};
    const struct buffer *startup = &session->kept->startup;
    flow_clear(&session->to_server);
    return asks_for_tls(session) ? flow_keep(&session->to_server, ssl_request, sizeof ssl_request)
                                 : flow_keep(&session->to_server, startup->bytes, startup->length);
}

void kept_list_parts(struct kept *kept, struct buffer *ret_parts[static KEPT_PARTS]) {
    struct buffer *parts[KEPT_PARTS] = {
        &kept->startup,        &kept->from_client,  &kept->to_client,     &kept->scram.password, &kept->scram.keys,
        &kept->client_key,     &kept->track.names,  &kept->track.unnamed, &kept->track.binders,  &kept->state.settings,
        &kept->state.findings, &kept->state.shapes, &kept->state.mark};
    memcpy(ret_parts, parts, sizeof parts);
}

void kept_free(struct kept *kept) {
    struct buffer *parts[KEPT_PARTS];
    kept_list_parts(kept, parts);
    for (unsigned i = 0; i < KEPT_PARTS; i++)
        buffer_wipe(parts[i]);
    buffer_clear(&kept->scram.binding);
    buffer_clear(&kept->server_key);
    buffer_clear(&kept->news);
    buffer_clear(&kept->state.blocker);
    answer_clear(&kept->answer);
    upstream_close(&kept->upstream);
    free(kept);
}

void kept_end(struct session *session, const char *why) {
    struct kept *kept = session->kept;
    uint8_t packet[PACKET_ERROR_MAX];
    const char *text = STR_FORMAT(
        "%s: %s",
        session->is_logged_in ? "ttorch-router could not move this session" : "ttorch-router could not log in", why);
    session->all->kept_common->ended++;
    str_print(session->all->kept_common->last_end, ERROR_TEXT_MAX, "%s", text);
    if (kept->answer_left == 0)
        buffer_add(&kept->to_client, packet,
                   packet_make_error(packet, session->is_logged_in ? "57P01" : "08004", text));
    (void)socket_send(session->client->fd, &kept->to_client);
    session_close(session);
}

static enum step fail(struct session *session, const char *why) {
    kept_end(session, why);
    return STEP_GONE;
}

static void leave_server(struct kept *kept) {
    upstream_close(&kept->upstream);
    answer_clear(&kept->answer);
    buffer_clear(&kept->server_key);
    buffer_clear(&kept->news);
    kept->scram.step = SCRAM_UNASKED;
    kept->phase = KEPT_AWAY;
    kept->server_has_ended = kept->is_awaited = false;
}

void kept_go_away(struct session *session) {
    leave_server(session->kept);
    admit_anew(session, NULL);
}

/* The server has seen nothing of the client's requests, so another one can be tried. */
static enum step try_again(struct session *session, const char *why) {
    leave_server(session->kept);
    admit_anew(session, why);
    return STEP_GONE;
}

/* ---- the login ---- */

/* Returns false while the client has not answered. */
static bool take_password(struct kept *kept) {
    struct message message;
    if (!kept->has_asked_password)
        message_add(&kept->to_client, 'R', "i", 3);
    kept->has_asked_password = true;
    if (!message_find(&kept->from_client, 0, &message) || (!message.is_whole && message.size <= LOGIN_BYTES_MAX))
        return false;
    buffer_add_fields(&kept->scram.password, "s", message.type == 'p' ? message_take_text(&message) : "");
    buffer_wipe(&kept->from_client);
    return true;
}

static bool has_lost_commits(const struct session *session) {
    const struct servers *servers = session->all->servers;
    return session->kept->cluster_id != servers->cluster_id || session->kept->epoch < servers->whole_since ||
           session->kept->epoch > servers->epoch;
}

static void enter_session(struct session *session) {
    struct kept *kept = session->kept;
    if (session->is_logged_in) {
        state_rebuild(&kept->state, &kept->track, &kept->answer, &kept->upstream.out);
        kept->answer.awaited++; /* the end of the login */
        kept->phase = KEPT_REBUILD;
        return;
    }
    session_note_answer(session, WELCOME_BYTES);
    message_add(&kept->to_client, 'R', "i", 0);
    session->is_logged_in = true;
    kept->track.awaited = 1;
    kept->phase = KEPT_RELAY;
}

static enum step take_refusal(struct session *session, struct message refusal) {
    struct kept *kept = session->kept;
    const char *why = STR_FORMAT("%s", message_find_field(refusal, 'M'));
    if (STR_IS_ONE_OF(message_find_field(refusal, 'C'), "57P01", "57P02", "57P03"))
        return try_again(session, why);
    if (session->is_logged_in)
        return fail(session, why);
    if (kept->scram.is_unicode && strcmp(message_find_field(refusal, 'C'), "28P01") == 0)
        return fail(
            session,
            STR_FORMAT(
                "%s; if the password is right, it is not in Unicode's form NFKC, so change it, or use sslmode=require",
                why));
    buffer_add(&kept->to_client, refusal.start, refusal.size);
    (void)socket_send(session->client->fd, &kept->to_client);
    session_close(session);
    return STEP_GONE;
}

static enum step take_login_message(struct session *session, struct message message) {
    struct kept *kept = session->kept;
    struct error error;
    bool is_admitted = false;
    if (message.type == 'E')
        return take_refusal(session, message);
    if (message.type == 'v' && !kept->has_negotiated)
        buffer_add(&kept->to_client, message.start, message.size);
    kept->has_negotiated = true;
    if (message.type != 'R')
        return STEP_DONE;
    if (scram_lacks_password(&kept->scram, message) && session->is_logged_in)
        return fail(session, "the next server asks for a password");
    if (scram_lacks_password(&kept->scram, message) && !take_password(kept))
        return STEP_WAITS;
    if (str_starts_with(buffer_text(&kept->scram.password), "SCRAM-SHA-256$"))
        return fail(session, "the client has sent a SCRAM secret; give PgBouncer the password, or let it use TLS");
    if (scram_answer(&kept->scram, message, &kept->upstream.channel, &kept->upstream.out, &is_admitted, &error) != OK)
        return fail(session, error.text);
    if (is_admitted)
        enter_session(session);
    return STEP_DONE;
}

/* ---- the move ---- */

static void ask(struct session *session) {
    struct kept *kept = session->kept;
    state_ask(&kept->state, &kept->track, session->reads, &kept->answer, &kept->upstream.out);
    kept->asked_for = kept->urge;
    session->all->kept_common->asked++;
    kept->asked_at_ms = uv_now(session->all->loop);
    kept->phase = KEPT_ASK;
}

static enum step stay(struct session *session, Obstacle obstacle) {
    struct kept *kept = session->kept;
    state_forget(&kept->state);
    answer_clear(&kept->answer);
    kept->obstacle = obstacle;
    kept->is_awaited &= kept->asked_for < URGE_STOP;
    kept->urge = kept->urge == URGE_EXAMINE ? URGE_NONE : kept->urge;
    kept->phase = KEPT_RELAY;
    return STEP_DONE;
}

static enum step depart(struct session *session) {
    struct kept *kept = session->kept;
    const struct servers *servers = session->all->servers;
    if (session->server == NULL || kept->urge < URGE_MOVE) /* its epoch has ended, or the stop was called off */
        return stay(session, OBSTACLE_NONE);
    message_add(&kept->upstream.out, 'X', "");
    (void)upstream_write(&kept->upstream, session->upstream->fd);
    kept->cluster_id = servers->cluster_id;
    kept->epoch = session->server->epoch;
    kept->obstacle = OBSTACLE_NONE;
    session->accepted_at_ms = uv_now(session->all->loop);
    kept_go_away(session);
    return STEP_GONE;
}

static enum step arrive(struct session *session) {
    struct kept *kept = session->kept;
    struct error error;
    if (session->server == NULL)
        return try_again(session, NULL);
    if (has_lost_commits(session))
        return fail(session, "the next server may lack commits, or has another major version");
    if (state_check(&kept->state, &kept->answer, &error) != OK)
        return fail(session, error.text);
    session_note_answer(session, WELCOME_BYTES);
    session->all->kept_common->moved++;
    kept->state.defaults = 0;
    kept->asked_for = kept->urge == URGE_MOVE ? URGE_MOVE : URGE_EXAMINE;
    return stay(session, OBSTACLE_NONE);
}

static enum step take_whole_answer(struct session *session) {
    struct kept *kept = session->kept;
    if (kept->phase == KEPT_REBUILD)
        return arrive(session);
    if (kept->phase == KEPT_DESCRIBE && kept->asked_for < URGE_MOVE)
        return stay(session, state_judge_prospects(&kept->state, &kept->answer));
    Obstacle obstacle = kept->phase == KEPT_ASK ? state_judge(&kept->state, &kept->track, &kept->answer)
                                                : state_judge_shapes(&kept->state, &kept->track, &kept->answer);
    if (obstacle == OBSTACLE_UNASKED) {
        ask(session);
        return STEP_DONE;
    }
    if (obstacle != OBSTACLE_NONE)
        return stay(session, obstacle);
    if (kept->asked_for < URGE_MOVE)
        state_ask_prospects(&kept->state, &kept->answer, &kept->upstream.out);
    else if (kept->phase == KEPT_DESCRIBE ||
             !state_ask_shapes(&kept->state, &kept->track, &kept->answer, &kept->upstream.out))
        return depart(session);
    kept->phase = KEPT_DESCRIBE;
    return STEP_DONE;
}

static void note_key(struct kept *kept, const struct message *key) {
    buffer_clear(&kept->server_key);
    buffer_add(&kept->server_key, key->at, key->left);
    if (kept->client_key.length == 0)
        buffer_add(&kept->client_key, key->at, key->left);
}

/* The client gets only what a server can send to an idle session at any time. */
static enum step take_own_answer(struct session *session, struct message message) {
    struct kept *kept = session->kept;
    bool is_fatal = message.type == 'E' && strcmp(message_find_field(message, 'V'), "ERROR") != 0;
    if (kept->phase == KEPT_REBUILD && is_fatal)
        return take_refusal(session, message);
    if (kept->phase == KEPT_REBUILD && message.type == 'S') {
        buffer_add(&kept->news, message.start, message.size);
    } else if (is_fatal || message.type == 'A' || message.type == 'S') {
        track_answer(&kept->track, message);
        buffer_add(&kept->to_client, message.start, message.size);
    }
    if (message.type == 'K')
        note_key(kept, &message);
    return answer_take(&kept->answer, message) ? take_whole_answer(session) : STEP_DONE;
}

/* ---- passing messages on ---- */

/* Copies what has arrived of the current message. Returns the offset after it. */
static size_t copy_rest(const struct buffer *from, size_t offset, size_t *left, struct buffer *to) {
    size_t length = from->length - offset < *left ? from->length - offset : *left;
    if (length > 0)
        buffer_add(to, from->bytes + offset, length);
    *left -= length;
    return offset + length;
}

static enum step take_answers(struct session *session) {
    struct kept *kept = session->kept;
    struct buffer *in = &kept->upstream.in;
    struct message message;
    enum step step = STEP_DONE;
    size_t offset = copy_rest(in, 0, &kept->answer_left, &kept->to_client);
    while (step == STEP_DONE && message_find(in, offset, &message)) {
        bool relays = kept->phase == KEPT_RELAY;
        if (message.is_broken || (!relays && message.size > MESSAGE_READ_MAX))
            return fail(session, "the server has sent an invalid message");
        if (!message.is_whole && (!relays || track_reads_answer(&message)))
            break;
        if (!relays) {
            step = kept->phase == KEPT_LOGIN ? take_login_message(session, message) : take_own_answer(session, message);
            offset += step == STEP_DONE ? message.size : 0;
            continue;
        }
        if (message.type == 'K')
            note_key(kept, &message);
        track_answer(&kept->track, message);
        kept->answer_left = message.size;
        offset = copy_rest(in, offset, &kept->answer_left, &kept->to_client);
    }
    if (step != STEP_GONE)
        buffer_drop(in, offset);
    return step;
}

/* The query for a session's state takes milliseconds. Sessions ask in turns, so that the others are still served. */
static bool should_ask(const struct session *session) {
    const struct kept *kept = session->kept;
    return kept->urge > kept->asked_for && kept->track.obstacle == OBSTACLE_NONE && !kept->server_has_ended &&
           (!kept->is_awaited || session->all->holds_kept ||
            session->all->kept_common->asked < ASKED_AT_ONCE(session->all->admitted));
}

/* An examination for the status never delays a request for long, so it waits for a moment without one. A session that
 * cannot move gets the pause in which ttorchd can close it. */
static bool must_delay(struct session *session, const struct message *request) {
    const struct kept *kept = session->kept;
    if (!track_can_delay(&kept->track, request))
        return false;
    if (should_ask(session))
        return kept->urge > URGE_EXAMINE;
    return session->resume_at_ms != 0 || relay_delay_request(session);
}

/* Returns STEP_WAITS if a request is kept back. */
static enum step pass_requests(struct session *session) {
    struct kept *kept = session->kept;
    struct buffer *in = &kept->from_client, *out = &kept->upstream.out;
    struct message message;
    enum step step = STEP_DONE;
    size_t offset = copy_rest(in, 0, &kept->request_left, out);
    while (message_find(in, offset, &message)) {
        if (message.is_broken)
            return fail(session, "the client has sent an invalid message");
        step = must_delay(session, &message) ? STEP_WAITS : STEP_DONE;
        if (step == STEP_WAITS || (!message.is_whole && track_reads_request(&kept->track, &message)))
            break;
        if (track_is_idle(&kept->track))
            kept->busy_since_ms = uv_now(session->all->loop);
        if (message.type != 'H')
            kept->asked_for = URGE_NONE;
        if (message.type == 'X')
            track_add_obstacle(&kept->track, OBSTACLE_UNREAD);
        if (kept->answer_left == 0) {
            buffer_add(&kept->to_client, kept->news.bytes, kept->news.length);
            buffer_clear(&kept->news);
        }
        track_request(&kept->track, message);
        kept->request_left = message.size;
        offset = copy_rest(in, offset, &kept->request_left, out);
    }
    buffer_drop(in, offset);
    return step;
}

void kept_continue(struct session *session) {
    struct kept *kept = session->kept;
    enum step answers = take_answers(session), requests = STEP_WAITS;
    if (answers != STEP_GONE && kept->phase == KEPT_RELAY)
        requests = pass_requests(session);
    if (answers == STEP_GONE || requests == STEP_GONE)
        return;
    if (kept->phase == KEPT_RELAY && kept->asked_for > kept->urge) /* the next reason to move asks again */
        kept->asked_for = kept->urge > URGE_EXAMINE ? kept->urge : URGE_EXAMINE;
    errno = 0;
    bool client_is_slow = socket_send(session->client->fd, &kept->to_client);
    bool client_is_gone = errno == EPIPE || errno == ECONNRESET;
    if (kept->phase == KEPT_RELAY && should_ask(session) && track_is_idle(&kept->track) && !client_is_slow &&
        kept->request_left + kept->answer_left == 0 && !session->client_has_ended)
        ask(session);
    if (kept->upstream.out.length > 0 && (kept->phase != KEPT_RELAY || kept->track.awaited > 0 || kept->track.is_open))
        session_note_request(session);
    bool server_is_slow = upstream_write(&kept->upstream, session->upstream->fd);
    if (kept->server_has_ended && kept->phase < KEPT_RELAY) {
        (void)try_again(session, "it closed the connection");
        return;
    }
    if (client_is_gone || (kept->server_has_ended && !client_is_slow) ||
        (session->client_has_ended && kept->phase == KEPT_LOGIN)) {
        session_close(session);
        return;
    }
    if (session->client_has_ended && requests == STEP_DONE && !server_is_slow)
        shutdown(session->upstream->fd, SHUT_WR);
    bool reads_client =
        answers == STEP_WAITS || (requests == STEP_DONE && kept->phase == KEPT_RELAY && !server_is_slow);
    watch_want(session->client,
               (reads_client && !session->client_has_ended ? UV_READABLE : 0) | (client_is_slow ? UV_WRITABLE : 0));
    watch_want(session->upstream,
               (client_is_slow || kept->server_has_ended ? 0 : UV_READABLE) | (server_is_slow ? UV_WRITABLE : 0));
}

static void on_client(void *owner, int events) {
    struct session *session = owner;
    struct kept *kept = session->kept;
    if ((events & UV_READABLE) && !socket_receive(session->client->fd, &kept->from_client, !session->is_logged_in))
        session->client_has_ended = true;
    kept_continue(session);
}

static void on_server(void *owner, int events) {
    struct session *session = owner;
    struct kept *kept = session->kept;
    struct error error;
    size_t known = kept->upstream.in.length;
    if (events & UV_READABLE) {
        enum upstream_result result = upstream_read(&kept->upstream, session->upstream->fd,
                                                    &session->all->kept_common->trust, session->server, &error);
        if (result == UPSTREAM_REFUSED) {
            kept_end(session, error.text);
            return;
        }
        kept->server_has_ended = result == UPSTREAM_ENDED;
        session_note_answer(session, kept->phase == KEPT_RELAY ? kept->upstream.in.length - known : 0);
    }
    kept_continue(session);
}

/* Bytes after the server's yes to TLS would come from somebody in between. */
static status choose_transport(struct session *session, const uint8_t *answer, size_t length, struct error *error) {
    struct kept *kept = session->kept;
    const struct client_tls *tls = &session->all->kept_common->trust.tls;
    bool has_asked = packet_classify(session->to_server.kept, session->to_server.kept_length) == PACKET_NEGOTIATION;
    kept->upstream.channel.is_required = strstr(tls->options, "channel_binding=require") != NULL;
    if (!session->all->kept_common->can_keep)
        return error_set(error, "publish.options has changed; restart the application with the present URL");
    if (has_asked && (length != 1 || (answer[0] != 'S' && answer[0] != 'N')))
        return error_set(error, "the server has sent an invalid answer to the request for TLS");
    if (tls->is_required && (!has_asked || answer[0] != 'S'))
        return error_set(error, "publish.options requires TLS, which the server does not offer");
    if (!has_asked) {
        buffer_add(&kept->upstream.in, answer, length);
        return OK;
    }
    buffer_add(&kept->upstream.out, kept->startup.bytes, kept->startup.length);
    return answer[0] == 'S' ? upstream_secure(&kept->upstream, session->server->route.name, error) : OK;
}

bool kept_begin_login(struct session *session, const uint8_t *answer, size_t length) {
    struct error error;
    if (choose_transport(session, answer, length, &error) != OK) {
        kept_end(session, error.text);
        return false;
    }
    flow_clear(&session->to_server);
    session_set_state(session, SESSION_RELAYING);
    session->client->ready = on_client;
    session->upstream->ready = on_server;
    session->kept->phase = KEPT_LOGIN;
    session->kept->busy_since_ms = uv_now(session->all->loop);
    session->kept->urge = URGE_NONE;
    return true;
}
