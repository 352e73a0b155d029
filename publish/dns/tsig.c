#include "publish/dns/tsig.h"

#include <ctype.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <string.h>

#include "base/time.h"

#define FUDGE_S          300 /* how much our clock and the server's may differ */
#define TIMES_BYTES      8
#define ID_BYTES         2
#define REST_BYTES_MIN   4
#define ADDITIONAL_COUNT 10 /* its place in the header */

static bool decode_secret(const struct tsig_key *key, gnutls_datum_t *ret_secret) {
    const gnutls_datum_t text = {(unsigned char *)key->secret, (unsigned)strlen(key->secret)};
    return gnutls_base64_decode2(&text, ret_secret) == 0;
}

static void forget_secret(gnutls_datum_t *secret) {
    explicit_bzero(secret->data, secret->size);
    gnutls_free(secret->data);
}

static void put_key_names(struct dns_writer *writer, const struct tsig_key *key) {
    dns_put_name(writer, key->name);
    for (size_t i = 0; i < writer->length; i++)
        writer->bytes[i] = (uint8_t)tolower(writer->bytes[i]);
    dns_put16(writer, ns_c_any);
    dns_put32(writer, 0);
    dns_put_name(writer, key->algorithm);
}

/* The caller passes the header apart from the message, because the signature does not count its own record. */
static bool compute_mac(const struct tsig_key *key, const gnutls_datum_t *secret, const struct tsig_mac *of_request,
                        const uint8_t header[NS_HFIXEDSZ], const uint8_t *message, const struct tsig_record *record,
                        struct tsig_mac *ret_mac) {
    gnutls_mac_algorithm_t algorithm =
        strcmp(key->algorithm, "hmac-sha512") == 0 ? GNUTLS_MAC_SHA512 : GNUTLS_MAC_SHA256;
    uint8_t bytes[2 * NS_MAXCDNAME + NS_RRFIXEDSZ];
    struct dns_writer names = {.bytes = bytes, .size = sizeof bytes};
    gnutls_hmac_hd_t hmac;
    put_key_names(&names, key);
    if (names.has_failed || gnutls_hmac_init(&hmac, algorithm, secret->data, secret->size) != 0)
        return false;
    bool is_computed =
        gnutls_hmac(hmac, of_request->bytes, of_request->length) == 0 && gnutls_hmac(hmac, header, NS_HFIXEDSZ) == 0 &&
        gnutls_hmac(hmac, message + NS_HFIXEDSZ, record->signed_length - NS_HFIXEDSZ) == 0 &&
        gnutls_hmac(hmac, names.bytes, names.length) == 0 && gnutls_hmac(hmac, record->times, TIMES_BYTES) == 0 &&
        gnutls_hmac(hmac, record->rest, record->rest_length) == 0;
    gnutls_hmac_deinit(hmac, ret_mac->bytes + 2);
    ret_mac->length = 2 + gnutls_hmac_get_len(algorithm);
    dns_set16(ret_mac->bytes, ret_mac->length - 2);
    return is_computed;
}

static void append_record(struct dns_writer *request, const struct tsig_key *key, const struct tsig_record *record,
                          const struct tsig_mac *mac) {
    dns_put_name(request, key->name);
    size_t data_at = dns_begin_record(request, ns_t_tsig, ns_c_any, 0);
    dns_put_name(request, key->algorithm);
    dns_put_bytes(request, record->times, TIMES_BYTES);
    dns_put_bytes(request, mac->bytes, mac->length);
    dns_put16(request, dns_get16(request->bytes));
    dns_put_bytes(request, record->rest, record->rest_length);
    dns_end_record(request, data_at);
    dns_set16(request->bytes + ADDITIONAL_COUNT, dns_get16(request->bytes + ADDITIONAL_COUNT) + 1u);
}

status tsig_sign(const struct tsig_key *key, struct dns_writer *request, struct tsig_mac *ret_mac,
                 struct error *error) {
    static const uint8_t no_error[REST_BYTES_MIN];
    uint8_t times[TIMES_BYTES];
    uint64_t now_s = time_wall_ms() / 1000;
    dns_set16(times, now_s >> 32);
    dns_set16(times + 2, now_s >> 16);
    dns_set16(times + 4, now_s);
    dns_set16(times + 6, FUDGE_S);
    const struct tsig_record record = {
        .signed_length = request->length, .times = times, .rest = no_error, .rest_length = sizeof no_error};
    gnutls_datum_t secret;
    if (!decode_secret(key, &secret))
        return error_set(error, "the file of the key %s must hold its secret, in base64", key->name);
    bool is_signed = compute_mac(key, &secret, &(struct tsig_mac){0}, request->bytes, request->bytes, &record, ret_mac);
    forget_secret(&secret);
    if (is_signed)
        append_record(request, key, &record, ret_mac);
    return is_signed && !request->has_failed ? OK : error_set(error, "could not sign with the key %s", key->name);
}

bool tsig_read_record(const uint8_t *data, size_t length, struct tsig_record *ret_record) {
    size_t times_at = dns_skip_name(data, length, 0), mac_at = times_at + TIMES_BYTES;
    if (times_at == 0 || mac_at + 2 > length)
        return false;
    size_t rest_at = mac_at + 2 + dns_get16(data + mac_at) + ID_BYTES;
    if (rest_at + REST_BYTES_MIN > length)
        return false;
    *ret_record = (struct tsig_record){.times = data + times_at,
                                       .mac = data + mac_at,
                                       .rest = data + rest_at,
                                       .rest_length = length - rest_at,
                                       .error_code = dns_get16(data + rest_at)};
    return true;
}

bool tsig_verify(const struct tsig_key *key, const struct tsig_mac *of_request, const uint8_t *answer,
                 const struct tsig_record *record) {
    uint8_t header[NS_HFIXEDSZ];
    struct tsig_mac expected;
    gnutls_datum_t secret;
    memcpy(header, answer, sizeof header);
    dns_set16(header + ADDITIONAL_COUNT, dns_get16(header + ADDITIONAL_COUNT) - 1u);
    if (!decode_secret(key, &secret))
        return false;
    bool is_computed = compute_mac(key, &secret, of_request, header, answer, record, &expected);
    forget_secret(&secret);
    return is_computed && dns_get16(record->mac) + 2u == expected.length &&
           gnutls_memcmp(record->mac, expected.bytes, expected.length) == 0;
}
