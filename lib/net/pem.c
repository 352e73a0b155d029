#include "net/pem.h"

#include <arpa/inet.h>
#include <gnutls/abstract.h>
#include <gnutls/x509.h>
#include <strings.h>

#include "base/str.h"

#define PATH_LENGTH_MAX 16 /* certificates from the server's to its root */

#define NS_CERT_TYPE_OID    "2.16.840.1.113730.1.1"
#define NS_CERT_TYPE_SERVER 0x40

#define PEM_COLUMNS 64

const char *pem_of_lines(const char *lines, char *ret_pem, size_t size) {
    ret_pem[0] = '\0';
    for (const char *at = lines; *at != '\0'; at += *at == ' ') {
        str_append(ret_pem, size, PEM_CERTIFICATE_BEGIN);
        for (size_t length; (length = strcspn(at, " ")) > 0; at += length < PEM_COLUMNS ? length : PEM_COLUMNS)
            str_append(ret_pem, size, "%.*s\n", length < PEM_COLUMNS ? (int)length : PEM_COLUMNS, at);
        str_append(ret_pem, size, "-----END CERTIFICATE-----\n");
    }
    return ret_pem;
}

void pem_to_line(const char *pem, char *ret_line, size_t size) {
    const char *begin = strstr(pem, PEM_CERTIFICATE_BEGIN);
    ret_line[0] = '\0';
    for (const char *at = begin != NULL ? str_next_line(begin) : ""; *at != '\0' && *at != '-'; at = str_next_line(at))
        str_append(ret_line, size, "%.*s", (int)strcspn(at, "\n"), at);
}

struct list {
    unsigned count;
    gnutls_x509_crt_t *items;
};

static gnutls_datum_t datum_of(const char *text) {
    return (gnutls_datum_t){.data = (unsigned char *)text, .size = (unsigned)strlen(text)};
}

/* Empty if `text` is NULL, or has a damaged certificate. */
static struct list list_read(const char *text) {
    struct list list = {0};
    gnutls_datum_t bytes = datum_of(text != NULL ? text : "");
    bool is_read = gnutls_x509_crt_list_import2(&list.items, &list.count, &bytes, GNUTLS_X509_FMT_PEM, 0) >= 0;
    return is_read ? list : (struct list){0};
}

static void list_free(struct list *list) {
    for (unsigned i = 0; i < list->count; i++)
        gnutls_x509_crt_deinit(list->items[i]);
    gnutls_free(list->items);
}

#define auto_list __attribute__((cleanup(list_free))) struct list

static bool list_has(const struct list *list, gnutls_x509_crt_t certificate) {
    for (unsigned i = 0; i < list->count; i++)
        if (gnutls_x509_crt_equals(list->items[i], certificate))
            return true;
    return false;
}

bool pem_has_certificate(const char *text) {
    auto_list list = list_read(text);
    return list.count > 0;
}

bool pem_is_alone(const char *chain) {
    auto_list list = list_read(chain);
    return list.count == 1;
}

bool pem_is_served(const char *chain, const char *served) {
    auto_list wanted = list_read(chain);
    auto_list shown = list_read(served);
    for (unsigned i = 1; i < wanted.count; i++)
        if (!list_has(&shown, wanted.items[i]))
            return false;
    return wanted.count > 0 && shown.count > 0 && gnutls_x509_crt_equals(wanted.items[0], shown.items[0]);
}

bool pem_key_differs(const char *chain, const char *key) {
    auto_list list = list_read(chain);
    gnutls_datum_t bytes = datum_of(key);
    gnutls_x509_privkey_t read = NULL;
    gnutls_certificate_credentials_t pair = NULL;
    bool differs = list.count > 0 && gnutls_x509_privkey_init(&read) == 0 &&
                   gnutls_x509_privkey_import2(read, &bytes, GNUTLS_X509_FMT_PEM, NULL, 0) == 0 &&
                   gnutls_certificate_allocate_credentials(&pair) == 0 &&
                   gnutls_certificate_set_x509_key(pair, list.items, 1, read) == GNUTLS_E_CERTIFICATE_KEY_MISMATCH;
    if (pair != NULL)
        gnutls_certificate_free_credentials(pair);
    gnutls_x509_privkey_deinit(read);
    return differs;
}

/* ---- names ---- */

static bool name_matches(const char *name, const char *host) {
    const char *domain = strchr(host, '.');
    return strcasecmp(name, host) == 0 || (name[0] == '*' && domain != NULL && strcasecmp(name + 1, domain) == 0);
}

/* Unlike GnuTLS, libpq accepts a wildcard such as *.internal, an address that is written as a DNS name, and the common
 * name unless there is an alternative name of the host's type. */
static bool covers_for_libpq(gnutls_x509_crt_t certificate, const char *host) {
    unsigned char bytes[16];
    bool is_address = inet_pton(AF_INET, host, bytes) == 1 || inet_pton(AF_INET6, host, bytes) == 1, has_type = false;
    char name[256];
    size_t size = sizeof name;
    int type;
    for (unsigned i = 0; (type = gnutls_x509_crt_get_subject_alt_name(certificate, i, name, &size, NULL)) >= 0; i++) {
        if (type == GNUTLS_SAN_DNSNAME && name_matches(name, host))
            return true;
        has_type = has_type || type == (is_address ? GNUTLS_SAN_IPADDRESS : GNUTLS_SAN_DNSNAME);
        size = sizeof name;
    }
    size = sizeof name;
    return !has_type &&
           gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &size) == 0 &&
           name_matches(name, host);
}

bool pem_covers(const char *chain, const char *host) {
    auto_list list = list_read(chain);
    return list.count > 0 &&
           (gnutls_x509_crt_check_hostname2(list.items[0], host, 0) != 0 || covers_for_libpq(list.items[0], host));
}

status pem_check_names(const char *chain, const char *names, struct error *error) {
    char *rest = STR_FORMAT("%s", names);
    for (const char *name; (name = strsep(&rest, " ")) != NULL;)
        if (name[0] != '\0' && !pem_covers(chain, name))
            return error_set(error, "is not valid for %s", name);
    return OK;
}

/* ---- the way to the root ---- */

struct path {
    unsigned count;
    gnutls_x509_crt_t items[PATH_LENGTH_MAX]; /* they belong to the lists */
    bool has_root;
};

/* GnuTLS checks the signatures, the critical extensions, and the CAs' limits on names and on the path's length. Returns
 * bits of gnutls_certificate_status_t; 0 = all is well. */
static unsigned find_faults(const gnutls_x509_crt_t *certificates, unsigned count, gnutls_x509_crt_t issuer) {
    unsigned faults = 0;
    unsigned flags = GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DISABLE_TRUSTED_TIME_CHECKS;
    bool is_done = gnutls_x509_crt_list_verify(certificates, count, &issuer, 1, NULL, 0, flags, &faults) == 0;
    return is_done ? faults : GNUTLS_CERT_SIGNATURE_FAILURE;
}

/* Constraints count only for the whole path: here, GnuTLS would take the name of a CA for that of a host. */
static bool has_signed(gnutls_x509_crt_t issuer, gnutls_x509_crt_t certificate) {
    unsigned ignored = GNUTLS_CERT_INVALID | GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE;
    return gnutls_x509_crt_check_issuer(certificate, issuer) && (find_faults(&certificate, 1, issuer) & ~ignored) == 0;
}

/* While a CA is renewed, a list has two of its certificates: the one that lasts longer counts. */
static gnutls_x509_crt_t find_issuer(const struct list *list, gnutls_x509_crt_t certificate) {
    gnutls_x509_crt_t found = NULL;
    for (unsigned i = 0; i < list->count; i++)
        if (!gnutls_x509_crt_equals(list->items[i], certificate) && has_signed(list->items[i], certificate) &&
            (found == NULL ||
             gnutls_x509_crt_get_expiration_time(list->items[i]) > gnutls_x509_crt_get_expiration_time(found)))
            found = list->items[i];
    return found;
}

/* OpenSSL prefers the client's certificates, and needs a root among them: an intermediate CA is not enough. */
static struct path find_path(const struct list *chain, const struct list *trusted) {
    struct path path = {0};
    gnutls_x509_crt_t at = chain->count > 0 ? chain->items[0] : NULL;
    while (at != NULL && path.count < PATH_LENGTH_MAX && !path.has_root) {
        path.items[path.count++] = at;
        path.has_root = gnutls_x509_crt_check_issuer(at, at) && list_has(trusted, at);
        gnutls_x509_crt_t issuer = find_issuer(trusted, at);
        at = issuer != NULL ? issuer : find_issuer(chain, at);
    }
    return path;
}

/* OpenSSL asks this of every certificate on the path. Unlike GnuTLS, it does not accept anyExtendedKeyUsage. */
static bool is_for_servers(gnutls_x509_crt_t certificate) {
    char purpose[128];
    size_t size = sizeof purpose;
    unsigned i = 0;
    for (; gnutls_x509_crt_get_key_purpose_oid(certificate, i, purpose, &size, NULL) == 0; i++) {
        if (strcmp(purpose, GNUTLS_KP_TLS_WWW_SERVER) == 0)
            return true;
        size = sizeof purpose;
    }
    return i == 0;
}

/* OpenSSL's rule for the server's own certificate. The bits of nsCertType follow a header of three bytes. */
static bool has_key_for_servers(gnutls_x509_crt_t certificate) {
    unsigned usage, wanted = GNUTLS_KEY_DIGITAL_SIGNATURE | GNUTLS_KEY_KEY_ENCIPHERMENT | GNUTLS_KEY_KEY_AGREEMENT;
    unsigned char type[8] = {0};
    size_t size = sizeof type;
    return (gnutls_x509_crt_get_key_usage(certificate, &usage, NULL) < 0 || (usage & wanted) != 0) &&
           (gnutls_x509_crt_get_extension_by_oid(certificate, NS_CERT_TYPE_OID, 0, type, &size, NULL) < 0 ||
            (type[3] & NS_CERT_TYPE_SERVER) != 0);
}

status pem_verify(const char *chain, const char *authorities, struct error *error) {
    auto_list shown = list_read(chain);
    auto_list trusted = list_read(authorities);
    struct path path = find_path(&shown, &trusted);
    if (!path.has_root)
        return error_set(error, "has no chain to a root CA in sslrootcert");
    if (path.count > 1 && find_faults(path.items, path.count - 1, path.items[path.count - 1]) != 0)
        return error_set(error, "violates the pathlen, key usage or name constraints of a CA");
    for (unsigned i = 0; i < path.count; i++)
        if (!is_for_servers(path.items[i]))
            return error_set(error, "%slacks the extended key usage serverAuth", i > 0 ? "depends on a CA that " : "");
    return has_key_for_servers(path.items[0]) ? OK
                                              : error_set(error, "has a keyUsage or nsCertType that excludes servers");
}

static uint64_t seconds_of(time_t time) { return time >= 0 ? (uint64_t)time : 0; }

static struct pem_life life_of(const gnutls_x509_crt_t *certificates, unsigned count) {
    struct pem_life life = {.ends_s = UINT64_MAX};
    for (unsigned i = 0; i < count; i++) {
        gnutls_x509_crt_t certificate = certificates[i];
        uint64_t begins_s = seconds_of(gnutls_x509_crt_get_activation_time(certificate));
        time_t ends = gnutls_x509_crt_get_expiration_time(certificate);
        char name[256] = "";
        size_t size = sizeof name;
        life.begins_s = begins_s > life.begins_s ? begins_s : life.begins_s;
        if (ends == (time_t)-1 || seconds_of(ends) >= life.ends_s)
            continue;
        life.ends_s = seconds_of(ends);
        bool has_name = gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, 0, 0, name, &size) == 0;
        STR_SET(life.ending_ca, "%.48s", i == 0 ? "" : has_name ? name : "without a name");
    }
    return life;
}

struct pem_life pem_life(const char *chain, const char *authorities) {
    auto_list shown = list_read(chain);
    auto_list trusted = list_read(authorities);
    struct path path = find_path(&shown, &trusted);
    return path.has_root ? life_of(path.items, path.count) : life_of(shown.items, shown.count);
}

struct pem_life pem_own_life(const char *chain) {
    auto_list shown = list_read(chain);
    return life_of(shown.items, shown.count > 0 ? 1 : 0);
}

char *pem_of_peer(void *session) {
    unsigned count = 0;
    const gnutls_datum_t *list = gnutls_certificate_get_peers(session, &count);
    char *text = NULL;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    if (out == NULL)
        return NULL;
    for (unsigned i = 0; i < count; i++) {
        gnutls_datum_t pem;
        if (gnutls_pem_base64_encode2("CERTIFICATE", &list[i], &pem) != 0)
            continue;
        fwrite(pem.data, 1, pem.size, out);
        gnutls_free(pem.data);
    }
    fclose(out);
    return text;
}
