/* Signs DNS messages with a shared secret, and checks the signature of an answer (TSIG, RFC 8945). */
#pragma once
#include "base/error.h"
#include "publish/dns/wire.h"

#define TSIG_MAC_MAX (2 + 64) /* its length, and HMAC-SHA512 */

struct tsig_key {
    const char *name;
    const char *secret;    /* in base64 */
    const char *algorithm; /* "hmac-sha256" or "hmac-sha512" */
};

/* As in the record: two bytes of length come first. */
struct tsig_mac {
    uint8_t bytes[TSIG_MAC_MAX];
    size_t length;
};

/* The record that ends a signed message. The pointers lead into that message. */
struct tsig_record {
    size_t signed_length; /* of the message before this record */
    const uint8_t *times; /* when it was signed, and the allowed difference of the clocks */
    const uint8_t *mac;   /* with its length */
    const uint8_t *rest;  /* the error code, and other data with its length */
    size_t rest_length;
    uint16_t error_code;
};

/* Appends the signature to a complete request. */
status tsig_sign(const struct tsig_key *key, struct dns_writer *request, struct tsig_mac *ret_mac,
                 struct error *error) must_check;
/* Reads the data of a TSIG record, and leaves `signed_length` to the caller. Returns false if the data is malformed. */
bool tsig_read_record(const uint8_t *data, size_t length, struct tsig_record *ret_record);
/* The signature of an answer covers that of the request, so an old answer never passes, whatever its time. */
bool tsig_verify(const struct tsig_key *key, const struct tsig_mac *of_request, const uint8_t *answer,
                 const struct tsig_record *record);
