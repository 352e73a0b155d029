#include "net/scram.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define SALT_BYTES 16
#define HASH_BYTES 32 /* SHA-256 */

struct scram {
    unsigned char salt[SALT_BYTES], salted[HASH_BYTES], client_key[HASH_BYTES];
    unsigned char stored_key[HASH_BYTES], server_key[HASH_BYTES];
};

static bool sign(unsigned char *ret_key, const unsigned char *salted, const char *text) {
    return gnutls_hmac_fast(GNUTLS_MAC_SHA256, salted, HASH_BYTES, text, strlen(text), ret_key) == 0;
}

static bool derive_in_one_iteration(struct scram *scram, const char *password) {
    const gnutls_datum_t key = {(unsigned char *)password, (unsigned)strlen(password)},
                         salt = {scram->salt, SALT_BYTES};
    return gnutls_rnd(GNUTLS_RND_RANDOM, scram->salt, SALT_BYTES) == 0 &&
           gnutls_pbkdf2(GNUTLS_MAC_SHA256, &key, &salt, 1, scram->salted, HASH_BYTES) == 0 &&
           sign(scram->client_key, scram->salted, "Client Key") &&
           sign(scram->server_key, scram->salted, "Server Key") &&
           gnutls_hash_fast(GNUTLS_DIG_SHA256, scram->client_key, HASH_BYTES, scram->stored_key) == 0;
}

static char *print_verifier(struct scram *scram) {
    const gnutls_datum_t parts[] = {
        {scram->salt, SALT_BYTES}, {scram->stored_key, HASH_BYTES}, {scram->server_key, HASH_BYTES}};
    gnutls_datum_t texts[3] = {0};
    char *verifier = NULL;
    bool is_encoded = true;
    for (unsigned i = 0; i < 3; i++)
        is_encoded = is_encoded && gnutls_base64_encode2(&parts[i], &texts[i]) == 0;
    if (is_encoded && asprintf(&verifier, "SCRAM-SHA-256$1:%.*s$%.*s:%.*s", (int)texts[0].size, texts[0].data,
                               (int)texts[1].size, texts[1].data, (int)texts[2].size, texts[2].data) < 0)
        verifier = NULL;
    for (unsigned i = 0; i < 3; i++)
        gnutls_free(texts[i].data);
    return verifier;
}

char *scram_quick_verifier(const char *password) {
    struct scram scram;
    char *verifier = derive_in_one_iteration(&scram, password) ? print_verifier(&scram) : NULL;
    explicit_bzero(&scram, sizeof scram);
    return verifier;
}
