#include "daemon/publish/dns/record.h"

#include <arpa/inet.h>

#include "base/str.h"

void dns_with_dot(char text[DNS_TEXT_MAX], const char *name) {
    size_t length = strlen(name);
    str_print(text, DNS_TEXT_MAX, "%s%s", name, length > 0 && name[length - 1] != '.' ? "." : "");
}

uint16_t dns_host_type(const char *host) {
    unsigned char address[sizeof(struct in6_addr)];
    if (inet_pton(AF_INET, host, address) == 1)
        return ns_t_a;
    return inet_pton(AF_INET6, host, address) == 1 ? ns_t_aaaa : ns_t_cname;
}

const char *dns_target(const char *domain, const struct dns_host *host, char text[DNS_TARGET_TEXT]) {
    if (dns_host_type(host->host) == ns_t_cname)
        str_print(text, DNS_TARGET_TEXT, "%s%s", host->host, host->host[strlen(host->host) - 1] == '.' ? "" : ".");
    else
        str_print(text, DNS_TARGET_TEXT, "%s.%s", host->name, domain);
    return text;
}

void dns_put_member(struct dns_writer *writer, const char *domain, uint32_t ttl_s, const struct dns_names *names,
                    unsigned place, uint16_t type) {
    const struct dns_host *host = &names->hosts[place];
    char target[DNS_TARGET_TEXT];
    uint8_t address[NS_IN6ADDRSZ];
    size_t data_at = dns_begin_record(writer, type, ns_c_in, ttl_s);
    if (type == ns_t_srv) {
        bool is_first = names->primary.count > 0 && names->primary.members[0] == place;
        dns_put16(writer, is_first ? DNS_PRIORITY_FIRST : DNS_PRIORITY_LATER);
        dns_put16(writer, 1); /* its weight */
        dns_put16(writer, host->port);
    }
    if (type == ns_t_srv || type == ns_t_cname)
        dns_put_name(writer, dns_target(domain, host, target));
    else if (inet_pton(type == ns_t_a ? AF_INET : AF_INET6, host->host, address) == 1)
        dns_put_bytes(writer, address, type == ns_t_a ? NS_INADDRSZ : NS_IN6ADDRSZ);
    else
        writer->has_failed = true;
    dns_end_record(writer, data_at);
}
