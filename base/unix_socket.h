/* The unix socket of a PostgreSQL server. */
#pragma once
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

/* False: the path is too long for a socket. */
static inline bool unix_socket_address(const char *directory, unsigned port, struct sockaddr_un *ret_address) {
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    return snprintf(ret_address->sun_path, sizeof ret_address->sun_path, "%s/.s.PGSQL.%u", directory, port) <
           (int)sizeof ret_address->sun_path;
}
