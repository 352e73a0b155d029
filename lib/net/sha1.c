/* See net/sha1.h. */
#include "net/sha1.h"

#include <gnutls/crypto.h>

#include "base/str.h"

status sha1_compute(const void *bytes, size_t size, char ret_text[static SHA1_TEXT_MAX], struct error *error) {
    unsigned char digest[SHA1_TEXT_MAX / 2];
    int code = gnutls_hash_fast(GNUTLS_DIG_SHA1, bytes, size, digest);
    if (code != 0)
        return error_set(error, "could not compute a checksum: %s", gnutls_strerror(code));
    for (size_t i = 0; i < sizeof digest; i++)
        str_print(ret_text + 2 * i, 3, "%02x", digest[i]);
    return OK;
}
