#include "model/routers.h"

#include <pb_decode.h>
#include <pb_encode.h>
#include <string.h>

#include "base/names.h"
#include "base/panic.h"
#include "model/applying.h"
#include "model/document.h"

#define SNAPSHOT_FIELD_ROUTER  5
#define SNAPSHOT_FIELD_REVOKED 6

_Static_assert(Topology_size + History_size + sizeof(struct document) + 128 + ROUTERS_BYTES_MAX <= SNAPSHOT_BYTES_MAX,
               "snapshot");

/* Returns the place that this name has, or would get. */
static unsigned find_place(const struct router_list *routers, const char *name) {
    unsigned at = 0;
    while (at < routers->count && strcmp(routers->list[at].name, name) < 0)
        at++;
    return at;
}

const RouterKey *routers_find(const struct router_list *routers, const char *name) {
    unsigned at = find_place(routers, name);
    return at < routers->count && strcmp(routers->list[at].name, name) == 0 ? &routers->list[at] : NULL;
}

bool routers_have_revoked(const struct router_list *routers, const RouterKey *router) {
    for (unsigned i = 0; i < routers->revoked_count; i++)
        if (memcmp(routers->revoked[i], router->key, REVOKED_BYTES) == 0)
            return true;
    return false;
}

bool routers_show(const struct router_list *routers, const ChangeRouter *change) {
    const RouterKey *known = routers_find(routers, change->router.name);
    return change->removes ? known == NULL
                           : known != NULL && memcmp(known->key, change->router.key, sizeof known->key) == 0;
}

status routers_check(const struct router_list *routers, const ChangeRouter *change, struct error *error) {
    const char *name = change->router.name;
    bool exists = routers_find(routers, name) != NULL;
    if (change->removes)
        return exists ? OK
                      : error_set(error, "router \"%s\" does not exist; list them with \"ttorch router list\"", name);
    if (exists)
        return error_set(error,
                         "router \"%s\" already exists; use its token on any number of hosts, or choose another name; "
                         "if the token is lost, run \"ttorch router remove %s\" first",
                         name, name);
    if (routers->count == ROUTERS_MAX)
        return error_set(error,
                         "the cluster has the maximum of %d routers; let several hosts share one token, or remove a "
                         "router with \"ttorch router remove NAME\"",
                         ROUTERS_MAX);
    return OK;
}

enum applied apply_change_router(Topology *topology, const struct applying *applying, struct error *why) {
    if (applying->command->body.change_router.was != applying->history->routers_index)
        return void_because(why, "another user has changed the routers in the meantime");
    applying->history->routers_index = applying->index;
    remember(applying, HISTORY_NOTE, topology->epoch, 0);
    return APPLIED;
}

static void note_revoked(struct router_list *routers, const RouterKey *router) {
    if (routers->revoked_count == REVOKED_MAX)
        memmove(routers->revoked, routers->revoked + 1, --routers->revoked_count * sizeof *routers->revoked);
    memcpy(routers->revoked[routers->revoked_count++], router->key, REVOKED_BYTES);
}

void routers_apply(struct router_list *routers, const ChangeRouter *change) {
    if (routers_check(routers, change, NULL) != OK)
        return; /* only a faulty member proposes this */
    unsigned at = find_place(routers, change->router.name);
    RouterKey *place = &routers->list[at];
    if (change->removes) {
        note_revoked(routers, place);
        memmove(place, place + 1, (--routers->count - at) * sizeof *place);
        memset(&routers->list[routers->count], 0, sizeof *place);
    } else {
        memmove(place + 1, place, (routers->count++ - at) * sizeof *place);
        *place = change->router;
    }
}

/* ---- in a snapshot ---- */

size_t routers_encode(const struct router_list *routers, uint8_t *buffer, size_t size) {
    pb_ostream_t stream = pb_ostream_from_buffer(buffer, size);
    for (unsigned i = 0; i < routers->count; i++) {
        bool fits = pb_encode_tag(&stream, PB_WT_STRING, SNAPSHOT_FIELD_ROUTER) &&
                    pb_encode_submessage(&stream, RouterKey_fields, &routers->list[i]);
        require(fits);
    }
    for (unsigned i = 0; i < routers->revoked_count; i++) {
        bool fits = pb_encode_tag(&stream, PB_WT_STRING, SNAPSHOT_FIELD_REVOKED) &&
                    pb_encode_string(&stream, routers->revoked[i], REVOKED_BYTES);
        require(fits);
    }
    return stream.bytes_written;
}

static bool decode_router(pb_istream_t *stream, struct router_list *routers) {
    RouterKey router = RouterKey_init_zero;
    if (routers->count == ROUTERS_MAX || !pb_decode_ex(stream, RouterKey_fields, &router, PB_DECODE_DELIMITED) ||
        !name_is_valid(router.name) ||
        (routers->count > 0 && strcmp(routers->list[routers->count - 1].name, router.name) >= 0))
        return false;
    routers->list[routers->count++] = router;
    return true;
}

static bool decode_revoked(pb_istream_t *stream, struct router_list *routers) {
    uint32_t length;
    return routers->revoked_count < REVOKED_MAX && pb_decode_varint32(stream, &length) && length == REVOKED_BYTES &&
           pb_read(stream, routers->revoked[routers->revoked_count++], REVOKED_BYTES);
}

static bool decode_field(pb_istream_t *stream, pb_wire_type_t type, uint32_t field, struct router_list *routers) {
    if (type == PB_WT_STRING && field == SNAPSHOT_FIELD_ROUTER)
        return decode_router(stream, routers);
    if (type == PB_WT_STRING && field == SNAPSHOT_FIELD_REVOKED)
        return decode_revoked(stream, routers);
    return pb_skip_field(stream, type);
}

status routers_decode(struct router_list *ret_routers, const uint8_t *bytes, size_t length, struct error *error) {
    pb_istream_t stream = pb_istream_from_buffer(bytes, length);
    pb_wire_type_t type;
    uint32_t field;
    bool ended = false;
    ret_routers->count = ret_routers->revoked_count = 0;
    while (pb_decode_tag(&stream, &type, &field, &ended) && decode_field(&stream, type, field, ret_routers))
        continue;
    return ended ? OK : error_set(error, "malformed routers in a snapshot of %zu bytes", length);
}
