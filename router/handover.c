#include "router/handover.h"

#include <errno.h>
#include <pb_decode.h>
#include <pb_encode.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/str.h"
#include "router/handover.pb.h"
#include "router/keep/mover.h"
#include "router/parcel.h"
#include "router/sessions/admit.h"
#include "router/sessions/relay.h"

#define HANDOVER_VERSION 1

_Static_assert(sizeof(((HandoverSession *)NULL)->to_server.bytes) == FLOW_KEPT_MAX, "see handover.options");

/* These are too large for the stack. */
static Handover head;
static HandoverSession record;

/* ---- packing ---- */

struct packing {
    pb_ostream_t stream;
    int *fds;
    size_t count;
};

static bool write_bytes(pb_ostream_t *stream, const pb_byte_t *bytes, size_t count) {
    return count == 0 || fwrite(bytes, 1, count, stream->state) == count;
}

static pb_size_t copy_kept(pb_byte_t *bytes, const struct flow *flow) {
    if (flow->kept_length > 0)
        memcpy(bytes, flow->kept, flow->kept_length);
    return (pb_size_t)flow->kept_length;
}

/* A client that was told to go on without encryption must not reach a server. */
static bool is_passed_on(const struct session *session) {
    return session->state != SESSION_REFUSING && (!session->is_surplus || session->state == SESSION_CANCELLING);
}

/* A session without an answer begins again with its first packet. */
static bool pack_session(struct packing *packing, const struct session *session) {
    static const RouteServer none;
    const RouteServer *route = session->server != NULL ? &session->server->route : &none;
    record.reads = session->reads;
    record.relays = session->state == SESSION_RELAYING;
    record.to_server.size = copy_kept(record.to_server.bytes, &session->to_server);
    record.to_client.size = copy_kept(record.to_client.bytes, &session->to_client);
    record.client_has_ended = session->client_has_ended;
    record.age_ms = uv_now(session->all->loop) - session->accepted_at_ms;
    memcpy(record.name, route->name, sizeof record.name);
    memcpy(record.host, route->host, sizeof record.host);
    record.port = route->port;
    record.cluster_id = session->cluster_id;
    record.epoch = session->epoch;
    record.waits = session->request.since_ms != 0;
    packing->fds[packing->count++] = session->client->fd;
    if (record.relays)
        packing->fds[packing->count++] = session->upstream->fd;
    struct buffer kept = {0};
    if (session->kept != NULL) {
        mover_pack(session, &kept);
        record.to_server.size = 8;
        memset(record.to_server.bytes, 0, record.to_server.size);
    }
    record.kept_length = (uint32_t)kept.length;
    bool is_written = pb_encode_delimited(&packing->stream, HandoverSession_fields, &record) &&
                      write_bytes(&packing->stream, kept.bytes, kept.length);
    buffer_wipe(&kept);
    return is_written;
}

static bool pack_all(struct packing *packing, const struct listeners *listeners, const struct sessions *sessions,
                     const struct router_state *state) {
    const struct session_list *lists[] = {&sessions->relaying, &sessions->pending, &sessions->pending};
    const struct session *session;
    char *text = router_state_format(state);
    STR_SET(head.state, "%s", text != NULL ? text : "");
    free(text);
    head.version = HANDOVER_VERSION;
    head.listeners = listeners->count;
    head.sessions = sessions->admitted + sessions->surplus;
    TAILQ_FOREACH(session, &sessions->pending, link) { head.sessions -= !is_passed_on(session); }
    for (unsigned i = 0; i < listeners->count; i++)
        packing->fds[packing->count++] = listeners->each[i].watch->fd;
    bool is_written = pb_encode_delimited(&packing->stream, Handover_fields, &head);
    for (unsigned i = 0; i < 3; i++)
        TAILQ_FOREACH(session, lists[i], link) {
            if (is_passed_on(session) && (session->kept != NULL) == (i == 2)) /* kept sessions come last */
                is_written = is_written && pack_session(packing, session);
        }
    return is_written && fflush(packing->stream.state) == 0;
}

status handover_pack(int *ret_parcel, const struct listeners *listeners, const struct sessions *sessions,
                     const struct router_state *state, struct error *error) {
    int fd = memfd_create("ttorch-router", MFD_CLOEXEC);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    struct packing packing = {
        .stream = {.callback = write_bytes, .state = file, .max_size = SIZE_MAX},
        .fds = calloc(1 + listeners->count + 2 * (size_t)(sessions->admitted + sessions->surplus), sizeof(int))};
    if (packing.fds != NULL)
        packing.fds[packing.count++] = fd;
    status result = file != NULL && packing.fds != NULL && pack_all(&packing, listeners, sessions, state)
                        ? parcel_pack(ret_parcel, packing.fds, packing.count, error)
                        : error_set(error, "could not describe the connections: %s", strerror(errno));
    if (file != NULL)
        fclose(file);
    else if (fd >= 0)
        close(fd);
    free(packing.fds);
    return result;
}

/* ---- unpacking ---- */

static bool map_file(struct handover *handover) {
    struct stat file;
    if (fstat(handover->fds[0], &file) != 0)
        return false;
    void *bytes = mmap(NULL, (size_t)file.st_size, PROT_READ, MAP_PRIVATE, handover->fds[0], 0);
    if (bytes == MAP_FAILED)
        return false;
    handover->bytes = bytes;
    handover->length = (size_t)file.st_size;
    return true;
}

static status read_head(struct handover *handover, struct error *error) {
    if (!map_file(handover))
        return error_set(error, "could not read their description: %s", strerror(errno));
    pb_istream_t stream = pb_istream_from_buffer(handover->bytes, handover->length);
    if (!pb_decode_delimited(&stream, Handover_fields, &head) || head.version != HANDOVER_VERSION ||
        head.listeners >= handover->count)
        return error_set(error, "this release cannot read their description");
    handover->sessions_at = handover->length - stream.bytes_left;
    handover->listeners = handover->fds + 1;
    handover->listeners_count = head.listeners;
    handover->sessions_count = head.sessions;
    handover->has_state = router_state_parse(&handover->state, head.state, NULL) == OK;
    return OK;
}

/* Closes the description, and the descriptors from `first` on. */
static void free_handover(struct handover *handover, size_t first) {
    for (size_t i = 0; i < handover->count; i++)
        if (i == 0 || i >= first)
            close(handover->fds[i]);
    if (handover->bytes != NULL)
        munmap(handover->bytes, handover->length);
    free(handover->fds);
    *handover = (struct handover){0};
}

status handover_read(struct handover *ret_handover, int parcel, struct error *error) {
    struct handover handover = {0};
    if (parcel_peek(parcel, &handover.fds, &handover.count, error) != OK)
        return FAILED;
    if (handover.count > 0 && read_head(&handover, error) != OK) {
        free_handover(&handover, 0);
        return FAILED;
    }
    *ret_handover = handover;
    return OK;
}

static void resume_relay(struct sessions *sessions, int client, int upstream) {
    struct session *session = session_open(sessions, client, record.reads, false, NULL);
    RouteServer route = {.port = record.port};
    if (session == NULL) {
        close(upstream);
        return;
    }
    memcpy(route.name, record.name, sizeof route.name);
    memcpy(route.host, record.host, sizeof route.host);
    struct server *server = route.name[0] != '\0' ? servers_get(sessions->servers, &route) : NULL;
    session->upstream = watch_open(sessions->loop, upstream, NULL, session);
    if (session->upstream == NULL || !flow_keep(&session->to_server, record.to_server.bytes, record.to_server.size) ||
        !flow_keep(&session->to_client, record.to_client.bytes, record.to_client.size)) {
        session_close(session);
        return;
    }
    if (server != NULL)
        session_attach(session, server);
    session->cluster_id = record.cluster_id;
    session->epoch = record.epoch;
    session->client_has_ended = record.client_has_ended;
    if (record.waits)
        session_note_request(session);
    relay_begin(session);
}

void handover_resume(struct handover *handover, struct sessions *sessions) {
    size_t next = 1 + handover->listeners_count;
    if (handover->count > 0) {
        pb_istream_t stream =
            pb_istream_from_buffer(handover->bytes + handover->sessions_at, handover->length - handover->sessions_at);
        while (next < handover->count && pb_decode_delimited(&stream, HandoverSession_fields, &record) &&
               next + record.relays < handover->count && record.kept_length <= stream.bytes_left) {
            const int *fds = handover->fds + next;
            next += 1 + (size_t)record.relays;
            if (record.relays)
                resume_relay(sessions, fds[0], fds[1]);
            else if (record.kept_length > 0)
                mover_unpack(sessions, fds[0], record.reads, stream.state, record.kept_length);
            else
                admit_again(sessions, fds[0], record.reads, record.to_server.bytes, record.to_server.size,
                            record.age_ms);
            (void)pb_read(&stream, NULL, record.kept_length);
        }
    }
    free_handover(handover, next);
}
