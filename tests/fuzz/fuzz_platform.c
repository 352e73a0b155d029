/* What systemctl and firewall-cmd print. */
#include <stdint.h>
#include <stdlib.h>

#include "base/panic.h"
#include "base/platform/units.h"
#include "base/platform/zones.h"

#define SERVICES_MAX 64 /* as in firewalld.c: the text includes itself without end */

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length);

struct services {
    const char *text;
    unsigned asked;
};

static void check_server(void *user, const struct server *server) {
    (void)user;
    require(str_starts_with(server->unit, server->name));
}

static const char *describe_service(void *user, const char *name) {
    struct services *services = user;
    (void)name;
    return services->asked++ < SERVICES_MAX ? services->text : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    char *text = strndup((const char *)bytes, length);
    require(text != NULL);
    platform_root = "/dev/null/"; /* the text names files */
    units_parse(text, &(struct unit_process){7, 1, "pg.service"}, check_server, NULL);
    const struct zones zones = {text, text, "public", describe_service, &(struct services){text, 0}};
    struct verdict verdict = zones_judge(&zones, &(struct visitor){"10.0.0.2", "eth0", 7432});
    require(!verdict.is_closed || strstr(text, verdict.zone) != NULL);
    free(text);
    return 0;
}
