#include "net/router_ports.h"

#include <netdb.h>

#include "base/checksum.h"
#include "base/str.h"

static uint32_t find_bit(const RouterReport *report, uint16_t port) {
    return (uint32_t)(((uint64_t)(port * report->ports_salt) * 8 * sizeof report->ports.bytes) >> 32);
}

void router_ports_add(RouterReport *report, uint16_t port) {
    uint32_t bit = find_bit(report, port);
    report->ports.size = sizeof report->ports.bytes;
    report->ports.bytes[bit / 8] |= (uint8_t)(1 << bit % 8);
}

void router_ports_add_all(RouterReport *report) {
    report->ports.size = sizeof report->ports.bytes;
    memset(report->ports.bytes, 0xff, sizeof report->ports.bytes);
}

bool router_ports_has(const RouterReport *report, uint16_t port) {
    uint32_t bit = find_bit(report, port);
    return (report->ports.bytes[bit / 8] >> bit % 8 & 1) != 0;
}

bool router_ports_has_all(const RouterReport *report) {
    const uint8_t *bytes = report->ports.bytes;
    return bytes[0] == 0xff && memcmp(bytes, bytes + 1, sizeof report->ports.bytes - 1) == 0;
}

uint16_t router_ports_of_socket(int socket) {
    struct sockaddr_in6 own = {0}; /* IPv4 has its port at the same place */
    (void)getsockname(socket, (struct sockaddr *)&own, &(socklen_t){sizeof own});
    return ntohs(own.sin6_port);
}

uint32_t router_ports_mark_end(int socket, bool is_own) {
    struct sockaddr_in6 end = {0};
    socklen_t size = sizeof end;
    char host[NI_MAXHOST] = "";
    if ((is_own ? getsockname : getpeername)(socket, (struct sockaddr *)&end, &size) == 0)
        (void)getnameinfo((struct sockaddr *)&end, size, host, sizeof host, NULL, 0, NI_NUMERICHOST);
    const char *plain = str_starts_with(host, "::ffff:") ? host + strlen("::ffff:") : host;
    return crc32_of_text(STR_FORMAT("%s %u", plain, ntohs(end.sin6_port)));
}
