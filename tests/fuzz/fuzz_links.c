/* Any bytes as Routes, as a router's token, as a list of members, and as the routers of a snapshot. Whatever is
 * accepted must be valid, and must give the same when it is written and read again. */
#include <pb_encode.h>
#include <stdlib.h>
#include <string.h>

#include "base/names.h"
#include "base/panic.h"
#include "model/routers.h"
#include "net/router_token.h"
#include "net/routes.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length);

static uint8_t buffer[ROUTERS_BYTES_MAX];

static void read_routes(const uint8_t *bytes, size_t length) {
    static Routes routes, again;
    pb_ostream_t stream = pb_ostream_from_buffer(buffer, Routes_size);
    if (routes_decode(&routes, bytes, length, NULL) != OK)
        return;
    require(pb_encode(&stream, Routes_fields, &routes));
    require(routes_decode(&again, buffer, stream.bytes_written, NULL) == OK);
    require(again.servers_count == routes.servers_count && strcmp(again.primary, routes.primary) == 0);
}

static void read_routers(const uint8_t *bytes, size_t length) {
    static struct router_list routers, again;
    if (routers_decode(&routers, bytes, length, NULL) != OK)
        return;
    require(routers_decode(&again, buffer, routers_encode(&routers, buffer, sizeof buffer), NULL) == OK);
    require(again.count == routers.count);
    for (unsigned i = 0; i < routers.count; i++)
        require(routers_show(&again, &(ChangeRouter){.router = routers.list[i]}));
}

static void read_token(const char *text) {
    struct router_token token, again;
    char written[ROUTER_TOKEN_MAX + 1];
    if (router_token_parse(&token, text, NULL) != OK)
        return;
    router_token_text(&token, written);
    require(router_token_parse(&again, written, NULL) == OK && memcmp(&token, &again, sizeof token) == 0);
}

static void read_sources(const char *text) {
    RouteSource sources[ROUTE_SOURCES_MAX], again[ROUTE_SOURCES_MAX];
    unsigned count = 0, one;
    (void)!route_sources_parse(sources, &count, text, NULL);
    for (unsigned i = 0; i < count; i++) {
        char place[HOST_PLACE_MAX];
        host_place(place, sizeof place, sources[i].host, sources[i].port);
        require(route_sources_parse(again, &one, place, NULL) == OK && one == 1);
        require(strcmp(again->host, sources[i].host) == 0 && again->port == sources[i].port);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    char *text = length > 0 ? strndup((const char *)bytes, length) : strdup("");
    require(text != NULL);
    read_routes(bytes, length);
    read_routers(bytes, length);
    read_token(text);
    read_sources(text);
    free(text);
    return 0;
}
