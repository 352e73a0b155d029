/* The unix sockets of a PostgreSQL server, and of ttorchd. */
#pragma once
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/str.h"

/* False: the path is too long for a socket. */
static inline bool unix_socket_address(const char *directory, unsigned port, struct sockaddr_un *ret_address) {
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    return snprintf(ret_address->sun_path, sizeof ret_address->sun_path, "%s/.s.PGSQL.%u", directory, port) <
           (int)sizeof ret_address->sun_path;
}

/* If groups can use ttorchd's socket, any user can fill its backlog. So root and ttorchd's user then have a second
 * socket, whose name is no longer: ttorchd.root beside ttorchd.sock. */
static inline void unix_socket_of_admins(const char *common, char *ret_path, size_t size) {
    str_print(ret_path, size, "%.*s.root", (int)strlen(common) - (str_ends_with(common, ".sock") ? 5 : 0), common);
}
