/* Loads libcurl at its first use. ttorchd links this folder for its workers, but must not load libcurl itself: that
 * library brings OpenSSL and takes memory. `ttorch` still links libcurl, from which packages derive their dependency.
 */
#pragma once
#define CURL_DISABLE_DEPRECATION /* CURLOPT_PROTOCOLS is the only way in libcurl 7.76 */
#include <curl/curl.h>

#include "base/error.h"

/* Add a function only if libcurl 7.76 has it. */
#define LIBCURL_FUNCTIONS(F) \
    F(easy_cleanup)          \
    F(easy_getinfo)          \
    F(easy_init)             \
    F(easy_perform)          \
    F(easy_setopt)           \
    F(easy_strerror)         \
    F(free) F(global_init) F(slist_append) F(slist_free_all) F(url) F(url_cleanup) F(url_get) F(url_set)

#define LIBCURL_POINTER(name) typeof(curl_##name) *(name);
/* Valid after libcurl_load has succeeded. */
extern struct libcurl { LIBCURL_FUNCTIONS(LIBCURL_POINTER) } libcurl;

/* Any thread can call this, any number of times. FAILED: the host lacks the library. */
status libcurl_load(struct error *error) must_check;
