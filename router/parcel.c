#include "router/parcel.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define FDS_PER_MESSAGE 253 /* SCM_MAX_FD of Linux */

struct message {
    struct msghdr header;
    struct iovec part;
    char byte;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int))];
};

static void prepare_message(struct message *message, size_t count) {
    *message = (struct message){.part = {.iov_base = &message->byte, .iov_len = 1}};
    message->header = (struct msghdr){.msg_iov = &message->part,
                                      .msg_iovlen = 1,
                                      .msg_control = message->control,
                                      .msg_controllen = CMSG_SPACE(count * sizeof(int))};
}

static bool send_some(int sender, const int *fds, size_t count) {
    struct message message;
    prepare_message(&message, count);
    struct cmsghdr *control = CMSG_FIRSTHDR(&message.header);
    control->cmsg_level = SOL_SOCKET;
    control->cmsg_type = SCM_RIGHTS;
    control->cmsg_len = CMSG_LEN(count * sizeof(int));
    memcpy(CMSG_DATA(control), fds, count * sizeof(int));
    return sendmsg(sender, &message.header, MSG_NOSIGNAL) == 1;
}

status parcel_pack(int *ret_parcel, const int *fds, size_t count, struct error *error) {
    const int room = 1 << 20; /* Linux lowers it to net.core.wmem_max, whose default is enough for 130,000 sockets */
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return error_set(error, "could not make a socket pair: %s", strerror(errno));
    setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
    status result = OK;
    for (size_t at = 0; at < count && result == OK; at += FDS_PER_MESSAGE)
        if (!send_some(ends[0], fds + at, count - at < FDS_PER_MESSAGE ? count - at : FDS_PER_MESSAGE))
            result = error_set(error, "could not pass %zu sockets on: %s", count, strerror(errno));
    close(ends[0]);
    if (result == OK)
        *ret_parcel = ends[1];
    else
        close(ends[1]);
    return result;
}

/* Adds the descriptors of the next message to `fds`, which has room for them. Returns false after the last one. */
static bool peek_some(int parcel, int *fds, size_t *count, bool *ret_is_cut) {
    struct message message;
    prepare_message(&message, FDS_PER_MESSAGE);
    if (recvmsg(parcel, &message.header, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != 1)
        return false;
    const struct cmsghdr *control = CMSG_FIRSTHDR(&message.header);
    size_t bytes = control != NULL && control->cmsg_type == SCM_RIGHTS ? control->cmsg_len - CMSG_LEN(0) : 0;
    if (bytes > 0)
        memcpy(fds + *count, CMSG_DATA(control), bytes);
    *count += bytes / sizeof(int);
    *ret_is_cut = (message.header.msg_flags & MSG_CTRUNC) != 0;
    return !*ret_is_cut;
}

status parcel_peek(int parcel, int **ret_fds, size_t *ret_count, struct error *error) {
    const int beginning = 0;
    int *fds = NULL, *more;
    size_t count = 0;
    bool is_cut = false;
    /* With an offset, each peek returns the next message. */
    if (setsockopt(parcel, SOL_SOCKET, SO_PEEK_OFF, &beginning, sizeof beginning) != 0)
        return error_set(error, "could not read the sockets: %s", strerror(errno));
    while ((more = reallocarray(fds, count + FDS_PER_MESSAGE + 1, sizeof *fds)) != NULL) {
        fds = more;
        if (!peek_some(parcel, fds, &count, &is_cut))
            break;
    }
    if (more != NULL && !is_cut) {
        *ret_fds = fds;
        *ret_count = count;
        return OK;
    }
    for (size_t i = 0; i < count; i++)
        close(fds[i]);
    free(fds);
    return error_set(error, is_cut ? "the limit of open files is too low for the sockets" : "out of memory");
}

void parcel_discard(int parcel) {
    char byte;
    while (recv(parcel, &byte, 1, MSG_DONTWAIT) == 1) /* Linux closes descriptors that the reader has no room for */
        continue;
    close(parcel);
}
