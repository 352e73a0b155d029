#include "client/client.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/named.h"
#include "base/person.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "base/unix_socket.h"
#include "client/libcurl.h"
#include "client/text.h"

#define TIMEOUT_DEFAULT_MS 5000u
#define ANSWER_BYTES_MAX   (4u << 20)
#define HTTP_BUSY          429 /* another change is being recorded: nothing was done */
#define BUSY_TRIES         50
#define BUSY_PAUSE_US      100000

struct answer {
    char *text;
    size_t length;
};

static size_t on_bytes(char *bytes, not_used size_t one, size_t length, void *user) {
    struct answer *answer = user;
    if (length > ANSWER_BYTES_MAX - answer->length)
        return 0;
    answer->text = memory_resize(answer->text, answer->length + length + 1, 1);
    memcpy(answer->text + answer->length, bytes, length);
    answer->length += length;
    return length;
}

/* ---- root's request ---- */

enum { PIN_SOCKET, PIN_CA, PIN_CERT, PIN_KEY, PINS };

static void pin_file(CURL *curl, CURLoption option, int fd) {
    libcurl.easy_setopt(curl, option, STR_FORMAT("/proc/self/fd/%d", fd));
}

/* Root connects, so that ttorchd sees who asks. But the socket's path can lead to any service of root's, and the TLS
 * files can be links. So they are opened first, and libcurl gets these descriptors. */
static CURLcode perform(CURL *curl, const struct client *client) {
    static const CURLoption options[PINS] = {CURLOPT_UNIX_SOCKET_PATH, CURLOPT_CAINFO, CURLOPT_SSLCERT, CURLOPT_SSLKEY};
    char admins[sizeof client->socket_path + 8];
    unix_socket_of_admins(client->socket_path, admins, sizeof admins);
    const char *local = faccessat(AT_FDCWD, admins, W_OK, AT_EACCESS) == 0 ? admins : client->socket_path;
    const char *const paths[PINS] = {client->url[0] == '\0' ? local : NULL, client->ca, client->cert, client->key};
    int pins[PINS] = {-1, -1, -1, -1};
    struct stat socket;
    libcurl.easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, paths[PIN_SOCKET]);
    if (!privilege_has_root())
        return libcurl.easy_perform(curl);
    for (unsigned i = PIN_CA; i < PINS; i++)
        if (paths[i] != NULL)
            pin_file(curl, options[i], pins[i] = named_open(paths[i], O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    bool is_roots = paths[PIN_SOCKET] == NULL || !privilege_is_dropped();
    if (!is_roots && (pins[PIN_SOCKET] = open(paths[PIN_SOCKET], O_PATH | O_CLOEXEC)) >= 0 &&
        (is_roots = fstat(pins[PIN_SOCKET], &socket) == 0 && socket.st_uid == privilege_user()))
        pin_file(curl, options[PIN_SOCKET], pins[PIN_SOCKET]);
    AS_ROOT_IF(is_roots);
    CURLcode code = libcurl.easy_perform(curl);
    for (unsigned i = 0; i < PINS; i++)
        if (pins[i] >= 0)
            close(pins[i]);
    return code;
}

/* ---- asking ---- */

bool client_is_private(const char *url) {
    if (libcurl_load(NULL) != OK)
        return false;
    CURLU *parts = libcurl.url();
    char *scheme = NULL, *host = NULL;
    bool known = parts != NULL && libcurl.url_set(parts, CURLUPART_URL, url, CURLU_GUESS_SCHEME) == CURLUE_OK &&
                 libcurl.url_get(parts, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
                 libcurl.url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK;
    struct in_addr address;
    bool is_private =
        known && (strcmp(scheme, "https") == 0 || strcmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0 ||
                  (inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127));
    libcurl.free(scheme);
    libcurl.free(host);
    libcurl.url_cleanup(parts);
    return is_private;
}

static void aim(CURL *curl, const struct client *client, const char *path, struct answer *answer) {
    bool local = client->url[0] == '\0';
    size_t length = strlen(client->url);
    while (length > 0 && client->url[length - 1] == '/') /* the path begins with one */
        length--;
    auto_free char *url =
        memory_format("%.*s%s", local ? 20 : (int)length, local ? "http://ttorchd" : client->url, path);
    libcurl.easy_setopt(curl, CURLOPT_URL, url);
    /* libcurl before 7.85 would refuse CURLOPT_PROTOCOLS_STR, and then allow every protocol. */
    libcurl.easy_setopt(curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
    libcurl.easy_setopt(curl, CURLOPT_NOPROXY, "*"); /* daemons are not asked through a proxy of the environment */
    libcurl.easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    libcurl.easy_setopt(curl, CURLOPT_TIMEOUT_MS,
                        (long)(client->timeout_ms > 0 ? client->timeout_ms : TIMEOUT_DEFAULT_MS));
    libcurl.easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_bytes);
    libcurl.easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    if (client->ca != NULL)
        libcurl.easy_setopt(curl, CURLOPT_CAINFO, client->ca);
    libcurl.easy_setopt(curl, CURLOPT_SSLCERT, client->cert);
    libcurl.easy_setopt(curl, CURLOPT_SSLKEY, client->key);
}

/* The daemon ended, or was too slow, after it had got the request. */
static bool may_have_asked(CURL *curl, CURLcode code) {
    long sent = 0;
    libcurl.easy_getinfo(curl, CURLINFO_REQUEST_SIZE, &sent);
    return sent > 0 && (code == CURLE_GOT_NOTHING || code == CURLE_RECV_ERROR || code == CURLE_OPERATION_TIMEDOUT);
}

static status explain_no_answer(CURL *curl, const struct client *client, CURLcode code, struct error *error) {
    long why = 0;
    libcurl.easy_getinfo(curl, CURLINFO_OS_ERRNO, &why);
    bool local = client->url[0] == '\0';
    const char *at = local ? client->socket_path : client->url;
    if (code == CURLE_OPERATION_TIMEDOUT)
        return error_set(error, "ttorchd at %s did not answer in time", at);
    if (local && why == EACCES)
        return error_set_hint(
            error,
            privilege_is_dropped()
                ? "Root asks as the owner of the settings file. Name ttorchd's own file with --config."
                : "Use sudo, or set socket.read_group in ttorchd's settings file.",
            "permission denied for the socket of ttorchd at %s", at);
    if (code == CURLE_COULDNT_CONNECT && local)
        return error_set_hint(error, service_advise_check(), "could not connect to ttorchd at %s", at);
    /* What curl says of TLS does not tell which option would help. */
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return error_set_hint(error, "Use --ca FILE to name its CA.",
                              "could not verify the certificate of ttorchd at %s", at);
    if (code == CURLE_SSL_CACERT_BADFILE)
        return error_set(error, "--ca: %s", libcurl.easy_strerror(code));
    if (code == CURLE_SSL_CERTPROBLEM)
        return error_set(error, "--cert and --key: %s", libcurl.easy_strerror(code));
    return error_set(error, "could not connect to ttorchd at %s: %s", at, libcurl.easy_strerror(code));
}

/* ---- what was answered ---- */

static status refusal(const json_t *json, long http_status, struct error *error) {
    const char *sentence = json_string_value(json_object_get(json, "error"));
    if (sentence != NULL)
        return error_set_hint(error, text_of(json, "hint"), "%s", sentence);
    return error_set(error, "ttorchd answered with HTTP status %ld", http_status);
}

static status read_answer(const struct answer *answer, long http_status, json_t **ret_json, struct error *error) {
    json_auto_t *json = json_loadb(answer->text != NULL ? answer->text : "", answer->length, 0, NULL);
    /* A member that is not in touch with a majority answers with 503, and all that it knows. */
    bool not_fresh = http_status == 503 && json_is_object(json) && json_object_get(json, "error") == NULL;
    if ((http_status < 200 || http_status > 299) && !not_fresh)
        return refusal(json, http_status, error);
    if (!json_is_object(json))
        return error_set_hint(error, "Check that ttorchd listens at this address.", "the answer is not a JSON object");
    *ret_json = json_incref(json);
    return OK;
}

/* A command must see the effect of earlier ones, so ttorchd catches up with the other members before its first answer.
 * That can take a second during a failover, which callers with their own time limit do not have. */
static char caught_up[sizeof(struct client)]; /* the address of the daemon that has done so last */

static status ask(const struct client *client, const char *path, const char *body, long *ret_http_status,
                  json_t **ret_json, struct error *error) {
    if (libcurl_load(error) != OK)
        return FAILED;
    CURL *curl = libcurl.easy_init();
    if (curl == NULL)
        return error_set(error, "out of memory");
    struct answer answer = {0};
    aim(curl, client, path, &answer);
    struct curl_slist *headers = libcurl.slist_append(NULL, "Content-Type: application/json");
    const char *address = client->url[0] != '\0' ? client->url : client->socket_path;
    bool catches_up = client->timeout_ms == 0 && strcmp(address, caught_up) != 0;
    if (catches_up)
        headers = libcurl.slist_append(headers, "Ttorch-Catch-Up: 1");
    if (body != NULL && person_find().name[0] != '\0')
        headers = libcurl.slist_append(headers, STR_FORMAT(PERSON_HEADER ": %s", person_find().name));
    libcurl.easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    if (client->token[0] != '\0') {
        libcurl.easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        libcurl.easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, client->token);
    }
    if (body != NULL)
        libcurl.easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    CURLcode code = perform(curl, client);
    if (catches_up && code == CURLE_OK)
        snprintf(caught_up, sizeof caught_up, "%s", address);
    *ret_http_status = 0;
    libcurl.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, ret_http_status);
    status result = code != CURLE_OK ? explain_no_answer(curl, client, code, error)
                                     : read_answer(&answer, *ret_http_status, ret_json, error);
    if (body != NULL && may_have_asked(curl, code))
        result = error_set_hint(error, "\"ttorch status\" and \"ttorch history\" show whether it was recorded.",
                                "ttorchd ended or was too slow before it answered this request");
    libcurl.slist_free_all(headers);
    libcurl.easy_cleanup(curl);
    free(answer.text);
    return result;
}

status client_get(const struct client *client, const char *path, json_t **ret_json, struct error *error) {
    long http_status;
    return ask(client, path, NULL, &http_status, ret_json, error);
}

status client_get_if_known(const struct client *client, const char *path, json_t **ret_json, struct error *error) {
    long http_status = 0;
    *ret_json = NULL;
    return ask(client, path, NULL, &http_status, ret_json, error) == OK || http_status == 404 ? OK : FAILED;
}

status client_post(const struct client *client, const char *path, const json_t *body, json_t **ret_json,
                   struct error *error) {
    bool is_refused;
    return client_try_post(client, path, body, ret_json, &is_refused, error);
}

status client_try_post(const struct client *client, const char *path, const json_t *body, json_t **ret_json,
                       bool *ret_is_refused, struct error *error) {
    auto_free char *text = json_dumps(body, JSON_COMPACT);
    *ret_is_refused = false;
    if (text == NULL)
        return error_set(error, "out of memory");
    long http_status = 0;
    status result = ask(client, path, text, &http_status, ret_json, error);
    for (unsigned tries = 1; http_status == HTTP_BUSY && tries < BUSY_TRIES; tries++) {
        usleep(BUSY_PAUSE_US);
        result = ask(client, path, text, &http_status, ret_json, error);
    }
    *ret_is_refused = http_status == 409;
    return result;
}
