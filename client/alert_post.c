#include "client/alert_post.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "client/libcurl.h"
#include "model/webhook_status.h"
#include "worker/worker.h"

#define TIMEOUT_S 10L

/* Each line has the form: name = "value". */
static struct curl_slist *take_options(CURL *curl, char *options) {
    struct curl_slist *headers = NULL;
    for (char *line; (line = strsep(&options, "\n")) != NULL;) {
        const char *name = strsep(&line, "\""), *value = strsep(&line, "\"");
        if (value != NULL && str_starts_with(name, "url"))
            libcurl.easy_setopt(curl, CURLOPT_URL, value);
        else if (value != NULL)
            headers = libcurl.slist_append(headers, value);
    }
    libcurl.easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    return headers;
}

/* libcurl itself reads the variables for a proxy, but not those for a CA. */
static void take_authorities(CURL *curl) {
    const char *file = getenv(getenv("CURL_CA_BUNDLE") != NULL ? "CURL_CA_BUNDLE" : "SSL_CERT_FILE");
    if (file != NULL)
        libcurl.easy_setopt(curl, CURLOPT_CAINFO, file);
    if (getenv("SSL_CERT_DIR") != NULL)
        libcurl.easy_setopt(curl, CURLOPT_CAPATH, getenv("SSL_CERT_DIR"));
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
    libcurl.easy_setopt(curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    libcurl.easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    libcurl.easy_setopt(curl, CURLOPT_USERAGENT, "ttorch");
    libcurl.easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_S);
    libcurl.easy_setopt(curl, CURLOPT_WRITEFUNCTION, drop_answer);
    libcurl.easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
    CURLcode code = libcurl.easy_perform(curl);
    libcurl.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http_status);
    if (code == CURLE_OK)
        fprintf(stderr, WEBHOOK_STATUS_IS "%ld\n", http_status);
    else
        fprintf(stderr, "%s\n", why[0] != '\0' ? why : libcurl.easy_strerror(code));
    libcurl.easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    libcurl.slist_free_all(headers);
    return code == CURLE_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* The input is a socket, which cannot be opened by a path. */
int alert_post(void) {
    struct error error = {.text = "there is no message", .hint = "Only ttorchd uses --post."};
    if (libcurl_load(&error) != OK)
        return worker_failed(&error);
    char *options = file_read("/dev/fd/3"), *body = NULL;
    size_t size = 0;
    CURL *curl = options != NULL && getdelim(&body, &size, '\0', stdin) > 0 ? libcurl.easy_init() : NULL;
    int code = curl != NULL ? post(curl, options, body) : worker_failed(&error);
    libcurl.easy_cleanup(curl);
    free(options);
    free(body);
    return code;
}
