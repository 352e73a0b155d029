#include "client/alert_post.h"

#define CURL_DISABLE_DEPRECATION /* CURLOPT_PROTOCOLS is the only way in libcurl 7.76 */
#include <curl/curl.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "cli/common/cli.h"
#include "model/webhook_status.h"

#define TIMEOUT_S 10L

/* Each line has the form: name = "value". */
static struct curl_slist *take_options(CURL *curl, char *options) {
    struct curl_slist *headers = NULL;
    for (char *line; (line = strsep(&options, "\n")) != NULL;) {
        const char *name = strsep(&line, "\""), *value = strsep(&line, "\"");
        if (value != NULL && str_starts_with(name, "url"))
            curl_easy_setopt(curl, CURLOPT_URL, value);
        else if (value != NULL)
            headers = curl_slist_append(headers, value);
    }
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    return headers;
}

/* libcurl itself reads the variables for a proxy, but not those for a CA. */
static void take_authorities(CURL *curl) {
    const char *file = getenv(getenv("CURL_CA_BUNDLE") != NULL ? "CURL_CA_BUNDLE" : "SSL_CERT_FILE");
    if (file != NULL)
        curl_easy_setopt(curl, CURLOPT_CAINFO, file);
    if (getenv("SSL_CERT_DIR") != NULL)
        curl_easy_setopt(curl, CURLOPT_CAPATH, getenv("SSL_CERT_DIR"));
}

static size_t drop_answer(const char *bytes, size_t size, size_t count, void *user) {
    (void)bytes, (void)user;
    return size * count;
}

/* It follows no redirect: a login page would answer with 200. */
static int post(CURL *curl, char *options, const char *body) {
    char why[CURL_ERROR_SIZE] = "";
    long http_status = 0;
    struct curl_slist *headers = take_options(curl, options);
    take_authorities(curl);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "ttorch");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, drop_answer);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http_status);
    if (code == CURLE_OK)
        fprintf(stderr, WEBHOOK_STATUS_IS "%ld\n", http_status);
    else
        fprintf(stderr, "%s\n", why[0] != '\0' ? why : curl_easy_strerror(code));
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    curl_slist_free_all(headers);
    return code == CURLE_OK ? EXIT_DONE : EXIT_FAILED;
}

/* The input is a socket, which cannot be opened by a path. */
int alert_post(void) {
    char *options = file_read("/dev/fd/3"), *body = NULL;
    size_t size = 0;
    CURL *curl = options != NULL && getdelim(&body, &size, '\0', stdin) > 0 ? curl_easy_init() : NULL;
    int code = curl != NULL ? post(curl, options, body) : cli_fail("Only ttorchd uses --post.", "there is no message");
    curl_easy_cleanup(curl);
    free(options);
    free(body);
    return code;
}
