#include "base/platform/firewalld.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/platform/zones.h"
#include "base/privilege.h"
#include "base/process/subprocess.h"

#define LISTING_MAX  (1 << 20)
#define SERVICES_MAX 64

struct firewalld {
    char default_zone[128];
    char runtime[LISTING_MAX], permanent[LISTING_MAX], policies[LISTING_MAX], permanent_policies[LISTING_MAX];
    bool has_policies; /* they were asked for */
    struct {
        char name[128], text[4096];
    } services[SERVICES_MAX];
    unsigned services_count;
};

/* ---- questions ---- */

static bool ask(const char *option, bool is_permanent, char *ret_text, size_t size) {
    const char *const argv[] = {"firewall-cmd", option, is_permanent ? "--permanent" : NULL, NULL};
    AS_ROOT;
    if (subprocess_ask(argv, STREAM_DROPPED, ret_text, size, NULL) == 0)
        return true;
    ret_text[0] = '\0';
    return false;
}

status firewalld_open(struct firewalld **ret_firewalld, struct error *error) {
    enum { EXIT_NOT_AUTHORIZED = 253 };
    char state[256];
    *ret_firewalld = NULL;
    AS_ROOT;
    int code = subprocess_ask((const char *const[]){"firewall-cmd", "--state", NULL}, STREAM_DROPPED, state,
                              sizeof state, NULL);
    if (code != 0 && code != EXIT_NOT_AUTHORIZED)
        return OK;
    struct firewalld *firewalld = memory_zeroed(sizeof *firewalld);
    if (code != 0 || !ask("--get-default-zone", false, firewalld->default_zone, sizeof firewalld->default_zone) ||
        !ask("--list-all-zones", false, firewalld->runtime, LISTING_MAX)) {
        free(firewalld);
        return error_set(error, "firewalld runs, but did not list its zones%s, so its rules were not checked",
                         geteuid() != 0 ? " for this user" : "");
    }
    firewalld->default_zone[strcspn(firewalld->default_zone, "\n")] = '\0';
    (void)ask("--list-all-zones", true, firewalld->permanent, LISTING_MAX);
    *ret_firewalld = firewalld;
    return OK;
}

void firewalld_close(struct firewalld *firewalld) { free(firewalld); }

static const char *describe_service(void *user, const char *name) {
    struct firewalld *firewalld = user;
    unsigned i = 0;
    while (i < firewalld->services_count && strcmp(firewalld->services[i].name, name) != 0)
        i++;
    if (i == SERVICES_MAX)
        return NULL;
    char *text = firewalld->services[i].text;
    if (i == firewalld->services_count) {
        const char *option = STR_FORMAT("--info-service=%s", name);
        STR_SET(firewalld->services[firewalld->services_count].name, "%s", name);
        firewalld->services_count++;
        if (!ask(option, false, text, sizeof firewalld->services[i].text))
            (void)ask(option, true, text, sizeof firewalld->services[i].text);
    }
    return text[0] != '\0' ? text : NULL;
}

/* Each question takes some tenths of a second, so it asks for the policies only if a zone closes the port. */
static struct verdict judge(struct firewalld *firewalld, bool is_permanent, const struct visitor *visitor) {
    const struct zones zones = {is_permanent ? firewalld->permanent : firewalld->runtime,
                                is_permanent ? firewalld->permanent_policies : firewalld->policies,
                                firewalld->default_zone, describe_service, firewalld};
    struct verdict verdict = zones_judge(&zones, visitor);
    if (!verdict.is_closed || firewalld->has_policies)
        return verdict;
    firewalld->has_policies = true;
    (void)ask("--list-all-policies", false, firewalld->policies, LISTING_MAX);
    (void)ask("--list-all-policies", true, firewalld->permanent_policies, LISTING_MAX);
    return zones_judge(&zones, visitor);
}

/* ---- the way of a packet ---- */

static bool write_address(const struct sockaddr *address, char ret_text[static NI_MAXHOST]) {
    return address != NULL &&
           getnameinfo(address, sizeof(struct sockaddr_storage), ret_text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0;
}

/* Packets of a host arrive at the interface whose address this one uses to answer. A UDP connect sends nothing. False:
 * there is no way, or it is the loopback, which firewalld does not filter. */
static bool find_way(const char *host, char ret_address[static NI_MAXHOST], char ret_interface[static IF_NAMESIZE]) {
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found;
    struct sockaddr_storage own;
    struct ifaddrs *list = NULL;
    socklen_t length = sizeof own;
    char own_text[NI_MAXHOST], text[NI_MAXHOST];
    if (getaddrinfo(host, "9", &hints, &found) != 0)
        return false;
    auto_close int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool has_way = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
                   getsockname(fd, (struct sockaddr *)&own, &length) == 0 &&
                   write_address(found->ai_addr, ret_address) && write_address((struct sockaddr *)&own, own_text) &&
                   getifaddrs(&list) == 0;
    ret_interface[0] = '\0';
    for (const struct ifaddrs *at = list; has_way && at != NULL; at = at->ifa_next)
        if ((at->ifa_flags & IFF_LOOPBACK) == 0 && write_address(at->ifa_addr, text) && strcmp(text, own_text) == 0)
            str_print(ret_interface, IF_NAMESIZE, "%.*s", (int)strcspn(at->ifa_name, ":"), at->ifa_name);
    freeifaddrs(list);
    freeaddrinfo(found);
    return ret_interface[0] != '\0';
}

/* ---- the answer ---- */

/* --reload would also drop every other rule that is not permanent. */
static void add_remedy(struct words *remedy, const struct verdict *verdict, const char *option, unsigned port) {
    if (verdict->is_closed)
        STR_ADD(remedy->text, "%sfirewall-cmd%s --zone=%s --add-port=%u/tcp", remedy->text[0] != '\0' ? " && " : "",
                option, verdict->zone, port);
}

bool firewalld_find_closed(struct firewalld *firewalld, unsigned port, const char *host, const char *who,
                           struct words *ret_text, struct words *ret_remedy) {
    char address[NI_MAXHOST], interface[IF_NAMESIZE];
    if (!find_way(host, address, interface))
        return false;
    const struct visitor visitor = {who != NULL ? address : "", interface, port};
    const struct verdict now = judge(firewalld, false, &visitor), later = judge(firewalld, true, &visitor);
    const struct verdict *first = now.is_closed ? &now : &later;
    if (!first->is_closed)
        return false;
    *ret_text =
        words_format("firewalld %s TCP port %u%s%s in zone %s%s%s", now.is_closed ? "closes" : "will close", port,
                     who != NULL ? " for " : "", who != NULL ? who : "", first->zone,
                     first->is_by_rule ? ", by a rich rule" : "", now.is_closed ? "" : " at its next reload or boot");
    *ret_remedy = (struct words){""};
    if (first->is_by_rule)
        *ret_remedy = words_format("remove that rule; to see it: firewall-cmd%s --zone=%s --list-rich-rules",
                                   now.is_closed ? "" : " --permanent", first->zone);
    else {
        add_remedy(ret_remedy, &now, "", port);
        add_remedy(ret_remedy, &later, " --permanent", port);
    }
    return true;
}
