#include "router/keep/mover.h"

#include <inttypes.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/checksum.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/str.h"
#include "config/router/files.h"
#include "router/sessions/admit.h"

#define TICK_MS             1000 /* for the status and the log */
#define MOVING_TICK_MS      2    /* while a stop waits for sessions */
#define ANSWER_MS           100 /* a question that takes longer waits for a lock, and must not keep others from their turn */
#define YOUNG_MS            1000  /* an older transaction has had its time in the first phase of the drain */
#define LONG_REQUEST_MS     20000 /* a restart waits so long for them; systemd gives it 30 s */
#define RESTART_MS          3000  /* and then so long for the short ones, while idle sessions wait */
#define REBUILD_MS          15000 /* without a byte from the next server; a replica gets 10 s to catch up */
#define EXAMINE_MS          10000 /* a session that was used is asked again after so long, */
#define EXAMINE_EACH_MS     50    /* and so much later for each other session */
#define DESCRIPTION_VERSION 1

static void on_tick(uv_timer_t *timer);

static struct mover *mover_of(const struct session *session) { return (struct mover *)session->all->kept_common; }

/* ---- which sessions are kept ---- */

static bool is_on_this_host(const struct session *session) {
    struct sockaddr_storage peer = {0};
    if (getpeername(session->client->fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) != 0)
        return false;
    if (peer.ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&((struct sockaddr_in6 *)&peer)->sin6_addr);
    return peer.ss_family == AF_INET && ntohl(((struct sockaddr_in *)&peer)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

/* Applications can still have a URL without TLS from the time when the router kept sessions. It must add TLS then. */
static void consider(struct session *session) {
    const struct mover *mover = mover_of(session);
    bool keeps = mover->mode != KEEPING_OFF && mover->common.can_keep;
    bool may_need_tls = mover->common.trust.tls.is_required || !session->all->servers->has_routes;
    if ((!keeps && !(mover->has_kept && may_need_tls)) || !is_on_this_host(session))
        return;
    kept_open(session);
    if (!keeps)
        track_add_obstacle(&session->kept->track, OBSTACLE_OPTIONS);
}

/* ---- when they move ---- */

/* The members would close this reader's session: its server has become the primary, or has fallen behind. */
static bool reads_in_wrong_place(const struct session *session) {
    if (!session->reads || session->server == NULL || session->server->route.reads)
        return false;
    const struct server *better = servers_choose(session->all->servers, true, false, uv_now(session->all->loop));
    return better != NULL && better->route.reads;
}

static enum urge find_urge(const struct session *session) {
    const struct sessions *all = session->all;
    const struct kept *kept = session->kept;
    if (session->all->holds_kept || (session->server != NULL && session->server->route.drains))
        return URGE_STOP;
    if (mover_of(session)->mode == KEEPING_TEST)
        return URGE_MOVE;
    uint64_t due_ms = kept->asked_at_ms != 0
                          ? kept->asked_at_ms + EXAMINE_MS + (uint64_t)EXAMINE_EACH_MS * all->admitted
                          : session->accepted_at_ms + TICK_MS;
    if (reads_in_wrong_place(session) && (kept->obstacle <= OBSTACLE_UNASKED || uv_now(all->loop) >= due_ms))
        return URGE_MOVE;
    return uv_now(all->loop) >= due_ms ? URGE_EXAMINE : URGE_NONE;
}

static void tick_within(struct mover *mover, uint64_t delay_ms) {
    if (!uv_is_active((uv_handle_t *)&mover->timer) || uv_timer_get_due_in(&mover->timer) > delay_ms)
        uv_timer_start(&mover->timer, on_tick, delay_ms, 0);
}

static void urge_session(struct session *session) {
    struct kept *kept = session->kept;
    enum urge urge = find_urge(session);
    if (urge == URGE_STOP && kept->urge != URGE_STOP)
        kept->is_awaited = kept->phase != KEPT_RELAY || track_is_idle(&kept->track) ||
                           uv_now(session->all->loop) < kept->busy_since_ms + YOUNG_MS;
    kept->is_awaited &= urge == URGE_STOP && kept->track.obstacle == OBSTACLE_NONE;
    kept->urge = urge;
    tick_within(mover_of(session), kept->is_awaited ? MOVING_TICK_MS : TICK_MS);
}

static bool is_awaited_at(const struct mover *mover, const struct server *server) {
    const struct session *session;
    TAILQ_FOREACH(session, &mover->sessions->relaying, link) {
        if (session->kept != NULL && session->server == server && session->kept->is_awaited)
            return true;
    }
    return false;
}

static void tell_members(struct mover *mover) {
    RouterReport_Left left = RouterReport_Left_init_zero;
    const struct server *server;
    TAILQ_FOREACH(server, &mover->sessions->servers->list, link) {
        if (server->is_listed && server->route.drains && !is_awaited_at(mover, server) &&
            left.servers_count < sizeof left.servers / sizeof *left.servers)
            left.servers[left.servers_count++] = crc32_of_text(server->route.name);
    }
    if (mover->mode == KEEPING_OFF || (left.servers_count == mover->left.servers_count &&
                                       memcmp(left.servers, mover->left.servers, sizeof left.servers) == 0))
        return;
    mover->left = left;
    mover->has_left(mover->user);
}

static void log_moves(struct mover *mover) {
    uint64_t moved = mover->common.moved - mover->logged_moved;
    if (moved > 0 && mover->mode != KEEPING_TEST)
        log_notice("moved %" PRIu64 " session%s", moved, plural(moved));
    if (mover->common.ended > 0)
        log_warning("ended %" PRIu64 " kept session%s; the last one got \"%s\"", mover->common.ended,
                    plural(mover->common.ended), mover->common.last_end);
    mover->logged_moved = mover->common.moved;
    mover->common.ended = 0;
}

/* A session in its login has no state yet that the next process would lack. */
static void review_session(struct session *session) {
    struct kept *kept = session->kept;
    enum urge before = kept->urge;
    urge_session(session);
    if (kept->phase < KEPT_RELAY && session->all->holds_kept)
        kept_go_away(session);
    else if (kept->phase < KEPT_RELAY && session->is_logged_in &&
             uv_now(session->all->loop) > session->answered_at_ms + REBUILD_MS)
        kept_end(session, "the next server does not answer");
    else if (kept->urge != before || (kept->is_awaited && kept->phase == KEPT_RELAY))
        kept_continue(session);
}

static void restart_if_possible(struct mover *mover) {
    struct sessions *all = mover->sessions;
    struct session *session, *next;
    TAILQ_FOREACH(session, &all->relaying, link) {
        if (session->kept != NULL && session->kept->track.obstacle == OBSTACLE_NONE &&
            (session->kept->is_awaited || !track_is_idle(&session->kept->track)) &&
            uv_now(all->loop) < mover->leaving_since_ms + RESTART_MS) {
            tick_within(mover, MOVING_TICK_MS);
            return;
        }
    }
    for (session = TAILQ_FIRST(&all->relaying); session != NULL; session = next) {
        next = TAILQ_NEXT(session, link);
        if (session->kept != NULL)
            kept_end(session, "the router restarts, and the session is busy, or has state that cannot move");
    }
    log_moves(mover);
    mover->may_restart(mover->user);
    mover->may_restart = NULL;
    all->holds_kept = false;
    admit_review(all);
}

/* Until long requests have ended, all sessions are served as usual. */
static void begin_leaving(struct mover *mover) {
    struct sessions *all = mover->sessions;
    const struct session *session;
    TAILQ_FOREACH(session, &all->relaying, link) {
        if (session->kept != NULL && !track_is_idle(&session->kept->track) &&
            uv_now(all->loop) > session->kept->busy_since_ms + YOUNG_MS &&
            uv_now(all->loop) < mover->leaving_since_ms + LONG_REQUEST_MS)
            return;
    }
    all->holds_kept = true;
    mover->leaving_since_ms = uv_now(all->loop);
}

static void review(struct mover *mover) {
    if (mover->may_restart != NULL && !mover->sessions->holds_kept)
        begin_leaving(mover);
    struct session *session, *next;
    mover->common.asked = 0;
    TAILQ_FOREACH(session, &mover->sessions->relaying, link) {
        mover->common.asked += session->kept != NULL && session->kept->phase >= KEPT_ASK &&
                               uv_now(session->all->loop) < session->kept->asked_at_ms + ANSWER_MS;
    }
    for (session = TAILQ_FIRST(&mover->sessions->relaying); session != NULL; session = next) {
        next = TAILQ_NEXT(session, link);
        if (session->kept != NULL)
            review_session(session);
    }
    tell_members(mover);
    if (mover->may_restart != NULL && mover->sessions->holds_kept)
        restart_if_possible(mover);
}

static void on_tick(uv_timer_t *timer) {
    struct mover *mover = timer->data;
    review(mover);
    if (!uv_is_active((uv_handle_t *)timer) || uv_timer_get_due_in(timer) > MOVING_TICK_MS)
        log_moves(mover);
    tick_within(mover, TICK_MS);
}

void mover_take_routes(struct mover *mover, const Routes *routes, const char *certificate_name) {
    mover->common.trust.tls = client_tls_read(routes->options);
    mover->common.trust.roots = routes->roots;
    STR_SET(mover->common.trust.name, "%s", certificate_name);
    mover->common.can_keep = router_can_keep(routes->options);
    review(mover);
}

void mover_leave_servers(struct mover *mover, void (*may_restart)(void *user)) {
    if (mover->may_restart == NULL)
        mover->leaving_since_ms = uv_now(mover->sessions->loop);
    mover->may_restart = may_restart;
    review(mover);
}

/* ---- what others learn ---- */

void mover_report(const struct mover *mover, RouterReport *report) {
    const struct session *session;
    if (mover->mode == KEEPING_OFF)
        return;
    report->has_left = true;
    report->left = mover->left;
    report->obstacles_count = _Obstacle_ARRAYSIZE;
    TAILQ_FOREACH(session, &mover->sessions->relaying, link) {
        const struct kept *kept = session->kept;
        if (kept == NULL) {
            report->obstacles[mover->common.can_keep ? OBSTACLE_PASSED : OBSTACLE_OPTIONS]++;
            continue;
        }
        report->obstacles[kept->track.obstacle != OBSTACLE_NONE ? kept->track.obstacle : kept->obstacle]++;
        if (kept->state.blocker.length > 0)
            STR_SET(report->blocker, "%s", buffer_text(&kept->state.blocker));
    }
}

/* No server has that request, so none could cancel it. It must not run later, when its client has given it up. */
static bool has_held_request(const struct session *session) {
    uint8_t byte;
    return (session->kept->phase != KEPT_RELAY || track_is_idle(&session->kept->track)) &&
           (session->kept->from_client.length > 0 || recv(session->client->fd, &byte, 1, MSG_PEEK) == 1);
}

/* A cancel request is its length, its code and the key. */
static bool translate_cancel(struct session *cancel) {
    const struct session_list *lists[] = {&cancel->all->relaying, &cancel->all->pending};
    struct flow *packet = &cancel->to_server;
    struct session *session;
    for (unsigned i = 0; i < 2; i++)
        TAILQ_FOREACH(session, lists[i], link) {
            const struct kept *kept = session->kept;
            if (kept == NULL || kept->client_key.length != packet->kept_length - 8 ||
                gnutls_memcmp(kept->client_key.bytes, packet->kept + 8, kept->client_key.length) != 0)
                continue;
            if (has_held_request(session)) {
                kept_end(session, "its request was cancelled before a server got it");
                return false;
            }
            struct buffer request = {0};
            buffer_add_fields(&request, "ibb", (unsigned)kept->server_key.length + 8, packet->kept + 4, (size_t)4,
                              kept->server_key.bytes, kept->server_key.length);
            flow_clear(packet);
            bool is_sent = kept->phase == KEPT_RELAY && flow_keep(packet, request.bytes, request.length);
            buffer_clear(&request);
            return is_sent;
        }
    return true;
}

/* ---- the next process ---- */

void mover_pack(const struct session *session, struct buffer *out) {
    struct kept *kept = session->kept;
    const struct track *track = &kept->track;
    struct buffer *parts[KEPT_PARTS];
    buffer_add_fields(out, "ccccccciiiii", DESCRIPTION_VERSION, kept->has_asked_password, kept->has_negotiated,
                      session->is_logged_in, track->has_prepared, track->has_changed_reading, track->doubts_constants,
                      track->obstacle, track->unnamed_name_parameters, kept->epoch, (unsigned)(kept->cluster_id >> 32),
                      (unsigned)kept->cluster_id);
    kept_list_parts(kept, parts);
    for (unsigned i = 0; i < KEPT_PARTS; i++)
        buffer_add_fields(out, "B", parts[i]);
}

void mover_unpack(struct sessions *sessions, int fd, bool reads, const uint8_t *bytes, size_t length) {
    struct message description = {.at = bytes, .left = length};
    struct session *session = session_open(sessions, fd, reads, false, NULL);
    if (session == NULL)
        return;
    prctl(PR_SET_DUMPABLE, 0);
    tick_within(mover_of(session), TICK_MS);
    struct kept *kept = session->kept = memory_zeroed(sizeof *kept);
    struct track *track = &kept->track;
    struct buffer *parts[KEPT_PARTS];
    bool is_known = message_take_number(&description, 1) == DESCRIPTION_VERSION;
    bool *flags[] = {&kept->has_asked_password, &kept->has_negotiated,       &session->is_logged_in,
                     &track->has_prepared,      &track->has_changed_reading, &track->doubts_constants};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        *flags[i] = message_take_number(&description, 1) != 0;
    track->obstacle = (Obstacle)(message_take_number(&description, 4) % _Obstacle_ARRAYSIZE);
    track->unnamed_name_parameters = message_take_number(&description, 4);
    kept->epoch = message_take_number(&description, 4);
    kept->cluster_id = (uint64_t)message_take_number(&description, 4) << 32;
    kept->cluster_id |= message_take_number(&description, 4);
    kept->obstacle = OBSTACLE_UNASKED;
    kept_list_parts(kept, parts);
    for (unsigned i = 0; i < KEPT_PARTS; i++) {
        size_t part_length;
        const uint8_t *part = message_take_value(&description, &part_length);
        buffer_add(parts[i], part, part_length);
    }
    if (is_known && !description.is_broken)
        admit_anew(session, NULL);
    else
        kept_end(session, "this release cannot read its description");
}

/* ---- the start ---- */

static void begin_login(struct session *session, const uint8_t *answer, size_t length) {
    prctl(PR_SET_DUMPABLE, 0); /* the memory is about to get the keys of a role */
    if (!kept_begin_login(session, answer, length))
        return;
    urge_session(session);
    kept_continue(session);
}

void mover_start(struct mover *mover, struct sessions *sessions, enum router_keeping mode, void (*has_left)(void *user),
                 void *user) {
    static const struct keeping keeping = {consider,      kept_prepare_greeting, begin_login,
                                           kept_continue, translate_cancel,      kept_free};
    *mover = (struct mover){.common.trust.roots = "",
                            .sessions = sessions,
                            .mode = mode,
                            .common.can_keep = true,
                            .has_kept = mode != KEEPING_OFF,
                            .has_left = has_left,
                            .user = user};
    sessions->keeping = &keeping;
    sessions->kept_common = &mover->common;
    uv_timer_init(sessions->loop, &mover->timer);
    mover->timer.data = mover;
    if (mode != KEEPING_OFF)
        tick_within(mover, TICK_MS);
}
