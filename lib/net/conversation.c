#include "net/conversation.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pb_decode.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/platform/firewalld.h"
#include "base/str.h"
#include "net/channel.h"

#define INPUT_BYTES 262144 /* more than any frame that comes here, and what follows it */

/* ---- joining ---- */

static status ask(struct conversation *conversation, PeerWelcome *ret_welcome, struct error *error) {
    struct frame frame;
    bool found = false;
    if (conversation_send(conversation, FRAME_JOIN, NULL, 0, error) != OK)
        return FAILED;
    while (!found)
        if (conversation_receive(conversation, error) != OK ||
            conversation_next(conversation, &frame, &found, error) != OK)
            return FAILED;
    pb_istream_t stream = pb_istream_from_buffer(frame.payload, frame.length);
    if (frame.type != FRAME_WELCOME || !pb_decode(&stream, PeerWelcome_fields, ret_welcome))
        return error_set(error, "its answer is invalid; check that both hosts have the same release of ttorch");
    return ret_welcome->refused[0] == '\0' ? OK : error_set(error, "%s", ret_welcome->refused);
}

status join_ask(const char *host, uint16_t port, const struct key *invitation, PeerWelcome *ret_welcome,
                char ret_address[static HOST_MAX_LENGTH + 1], struct error *error) {
    const struct keys keys = {.count = 1, .list = {*invitation}};
    struct conversation *conversation;
    struct sockaddr_storage own;
    socklen_t length = sizeof own;
    if (conversation_open(&conversation, host, port, &keys, error) != OK)
        return FAILED;
    status result = ask(conversation, ret_welcome, error);
    if (getsockname(conversation_socket(conversation), (struct sockaddr *)&own, &length) != 0 ||
        getnameinfo((struct sockaddr *)&own, length, ret_address, HOST_MAX_LENGTH + 1, NULL, 0, NI_NUMERICHOST) != 0)
        ret_address[0] = '\0';
    conversation_close(conversation);
    return result;
}

/* ---- the conversation ---- */

struct conversation {
    int socket;
    struct channel *channel; /* NULL: the cluster has no key, and is on one machine */
    size_t used, taken;      /* of the input; `taken` was returned by conversation_next */
    uint8_t input[INPUT_BYTES];
};

int conversation_socket(const struct conversation *conversation) { return conversation->socket; }

/* ---- bytes ---- */

static void on_send(void *user, const uint8_t *bytes, size_t length) {
    const struct conversation *conversation = user;
    while (length > 0) {
        ssize_t sent = send(conversation->socket, bytes, length, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent <= 0)
            return; /* reading will tell */
        bytes += sent;
        length -= (size_t)sent;
    }
}

static status take(struct conversation *conversation, const uint8_t *bytes, size_t length, struct error *error) {
    size_t read;
    if (conversation->channel == NULL) {
        if (length > sizeof conversation->input - conversation->used)
            return error_set(error, "its answer is too long");
        memcpy(conversation->input + conversation->used, bytes, length);
        conversation->used += length;
        return OK;
    }
    if (channel_receive(conversation->channel, bytes, length, error) != OK)
        return FAILED;
    if (!channel_is_open(conversation->channel))
        return OK;
    do {
        if (conversation->used == sizeof conversation->input)
            return error_set(error, "its answer is too long");
        if (channel_read(conversation->channel, conversation->input + conversation->used,
                         sizeof conversation->input - conversation->used, &read, error) != OK)
            return FAILED;
        conversation->used += read;
    } while (read > 0);
    return OK;
}

status conversation_receive(struct conversation *conversation, struct error *error) {
    uint8_t bytes[16384];
    ssize_t received;
    do
        received = recv(conversation->socket, bytes, sizeof bytes, 0);
    while (received < 0 && errno == EINTR);
    if (received <= 0)
        return error_set(
            error, "%s",
            received == 0
                ? "it closed the connection; check that this is the port of ttorchd, and that the token is complete"
            : errno == EAGAIN ? "it does not answer"
                              : strerror(errno));
    return take(conversation, bytes, (size_t)received, error);
}

/* ---- frames ---- */

status conversation_send(struct conversation *conversation, enum frame_type type, const void *payload, size_t length,
                         struct error *error) {
    auto_free uint8_t *frame = memory_require(malloc(FRAME_HEADER_BYTES + length));
    status result = OK;
    frame_write(frame, type, payload, length);
    if (conversation->channel == NULL)
        on_send(conversation, frame, FRAME_HEADER_BYTES + length);
    else
        result = channel_write(conversation->channel, frame, FRAME_HEADER_BYTES + length, error);
    explicit_bzero(frame, FRAME_HEADER_BYTES + length);
    return result;
}

status conversation_next(struct conversation *conversation, struct frame *ret_frame, bool *ret_found,
                         struct error *error) {
    size_t size;
    conversation->used -= conversation->taken;
    memmove(conversation->input, conversation->input + conversation->taken, conversation->used);
    conversation->taken = 0;
    if (frame_parse(conversation->input, conversation->used, INPUT_BYTES / 2, ret_frame, &size, error) != OK)
        return FAILED;
    *ret_found = conversation->used >= size;
    if (*ret_found)
        conversation->taken = size;
    return OK;
}

/* ---- life ---- */

static void set_patience(int socket, time_t seconds) {
    const struct timeval patience = {.tv_sec = seconds}; /* 0 = for ever */
    setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
}

void conversation_wait_up_to(struct conversation *conversation, unsigned seconds) {
    set_patience(conversation->socket, seconds);
}

void conversation_be_patient(struct conversation *conversation) {
    int yes = 1, seconds = 1, probes = 30; /* a lost host is noticed as fast as by connection_be_patient */
    set_patience(conversation->socket, 0);
    setsockopt(conversation->socket, SOL_SOCKET, SO_KEEPALIVE, &yes, sizeof yes);
    setsockopt(conversation->socket, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    setsockopt(conversation->socket, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    setsockopt(conversation->socket, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

static int dial(const char *host, uint16_t port, struct error *error) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list;
    int result = getaddrinfo(host, STR_FORMAT("%u", port), &hints, &list), found = -1;
    if (result != 0) {
        (void)error_set(error, "%s", gai_strerror(result));
        return -1;
    }
    for (const struct addrinfo *at = list; at != NULL && found < 0; at = at->ai_next) {
        found = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (found < 0)
            continue;
        set_patience(found, CONVERSATION_ANSWER_S);
        if (connect(found, at->ai_addr, at->ai_addrlen) == 0)
            continue;
        int problem = errno;
        (void)error_set(error, "%s", problem == EINPROGRESS ? "it does not answer" : strerror(problem));
        /* firewalld rejects with an ICMP message, which gives EHOSTUNREACH, or EACCES for IPv6. */
        if (problem == EINPROGRESS || problem == EHOSTUNREACH || problem == EACCES)
            (void)error_hint(error, FIREWALLD_HINT, port, port);
        close(found);
        found = -1;
    }
    freeaddrinfo(list);
    return found;
}

/* The first call begins the handshake. */
static status shake_hands(struct conversation *conversation, struct error *error) {
    if (conversation->channel == NULL)
        return OK;
    if (channel_receive(conversation->channel, NULL, 0, error) != OK)
        return FAILED;
    while (!channel_is_open(conversation->channel))
        if (conversation_receive(conversation, error) != OK)
            return FAILED;
    return OK;
}

status conversation_open(struct conversation **ret_conversation, const char *host, uint16_t port,
                         const struct keys *keys, struct error *error) {
    bool encrypts = keys->count > 0 || keys->certificate != NULL;
    struct conversation *conversation = memory_zeroed(sizeof *conversation);
    conversation->socket = dial(host, port, error);
    status result = conversation->socket >= 0 ? OK : FAILED;
    if (result == OK && encrypts) {
        conversation->channel = channel_new(keys, true, on_send, conversation);
        result = conversation->channel != NULL ? OK : error_set(error, "out of memory");
    }
    if (result == OK)
        result = shake_hands(conversation, error);
    if (result == OK)
        *ret_conversation = conversation;
    else
        conversation_close(conversation);
    return result;
}

void conversation_close(struct conversation *conversation) {
    if (conversation == NULL)
        return;
    channel_free(conversation->channel);
    if (conversation->socket >= 0)
        close(conversation->socket);
    explicit_bzero(conversation, sizeof *conversation);
    free(conversation);
}
