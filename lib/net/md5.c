#include "net/md5.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>

#include "base/panic.h"
#include "base/str.h"

struct md5 md5_compute(const char *text) {
    unsigned char bytes[16];
    GNUTLS_FIPS140_SET_LAX_MODE();
    int code = gnutls_hash_fast(GNUTLS_DIG_MD5, text, strlen(text), bytes);
    GNUTLS_FIPS140_SET_STRICT_MODE();
    require(code == 0);
    struct md5 digest = {""};
    for (size_t i = 0; i < sizeof bytes; i++)
        STR_ADD(digest.text, "%02x", bytes[i]);
    return digest;
}
