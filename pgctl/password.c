#include "pgctl/password.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/secret.h"

status password_read(char *ret_password, const struct config *config, struct error *error) {
    char path[PATH_MAX];
    config_password_path(config, path, sizeof path);
    char *text = file_read(path);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    size_t length = strcspn(text, "\r\n"); /* a byte order mark is a part of it, as it was in 0.2.0 */
    bool fits = length > 0 && length < PASSWORD_MAX, is_utf16 = text_is_utf16(text);
    if (fits)
        snprintf(ret_password, PASSWORD_MAX, "%.*s", (int)length, text);
    explicit_bzero(text, strlen(text));
    free(text);
    if (is_utf16)
        return error_set(error, "%s: is UTF-16; save it as UTF-8", path);
    return fits ? OK : error_set(error, "%s: the first line must be a password of 1 to 255 bytes", path);
}

status pgconf_pgpass(const struct config *config, const char *path, struct error *error) {
    char password[PASSWORD_MAX], line[2 * PASSWORD_MAX + 128];
    if (password_read(password, config, error) == FAILED)
        return FAILED;
    size_t length = (size_t)snprintf(line, sizeof line - 2 * PASSWORD_MAX - 2, "*:*:*:%s:", config->replication.user);
    for (const char *at = password; *at != '\0'; at++) {
        if (*at == ':' || *at == '\\')
            line[length++] = '\\';
        line[length++] = *at;
    }
    line[length++] = '\n';
    line[length] = '\0';
    status result = file_write(path, 0600, line, error);
    explicit_bzero(line, sizeof line);
    explicit_bzero(password, sizeof password);
    return result;
}

/* ---- the SCRAM verifier (RFC 5802; PostgreSQL's manual has its format under pg_authid) ---- */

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

/* Iterations slow down an attacker who guesses a password, and each login: by 10 to 20 ms, while clients wait for a
 * standby to reach its new primary. Nobody can guess the password that is derived from the cluster's key, so it gets
 * one iteration. libpq cannot be told to do that before version 16. */
char *password_verifier(PGconn *connection, const char *password, const struct config *config) {
    struct scram scram;
    bool is_derived = config->replication.password_file[0] == '\0';
    char *verifier = is_derived && derive_in_one_iteration(&scram, password) ? print_verifier(&scram) : NULL;
    explicit_bzero(&scram, sizeof scram);
    return verifier != NULL ? verifier
                            : PQencryptPasswordConn(connection, password, config->replication.user, "scram-sha-256");
}
