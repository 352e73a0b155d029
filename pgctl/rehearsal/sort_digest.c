#include "pgctl/rehearsal/sort_digest.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <string.h>

#include "base/panic.h"
#include "base/str.h"

/* In FIPS mode, PostgreSQL refuses md5(). GnuTLS has a mode for algorithms that serve no purpose in security. */
struct sort_digest sort_digest_compute(const char *words) {
    unsigned char md5[16];
    GNUTLS_FIPS140_SET_LAX_MODE();
    int code = gnutls_hash_fast(GNUTLS_DIG_MD5, words, strlen(words), md5);
    GNUTLS_FIPS140_SET_STRICT_MODE();
    require(code == 0);
    struct sort_digest digest = {""};
    for (size_t i = 0; i < sizeof md5 / 2; i++)
        str_append(digest.text, sizeof digest.text, "%02x", md5[i]);
    return digest;
}
