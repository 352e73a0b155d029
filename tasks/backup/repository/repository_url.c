#include "tasks/backup/repository/repository_url.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/str.h"
#include "model/backup_options.h"

#define URL_MAX 400
#define FORMS                                                                                            \
    "Other forms are s3://BUCKET/PATH, gs://BUCKET/PATH, azure://CONTAINER/PATH, sftp://USER@HOST/PATH " \
    "and https://ENDPOINT/BUCKET/PATH."

static const struct store {
    const char *type;   /* pgBackRest's */
    const char *bucket; /* the setting that names the bucket */
    const char *schemes[3];
} stores[] = {{"s3", "repo1-s3-bucket", {"s3", "s3a"}},
              {"gcs", "repo1-gcs-bucket", {"gs", "gcs"}},
              {"azure", "repo1-azure-container", {"azure", "az"}}};
enum { S3, GCS, AZURE, STORES };

#define FIX(url, ...)     STR_ADD((url)->fixed, __VA_ARGS__)
#define SUGGEST(url, ...) STR_ADD((url)->defaults, __VA_ARGS__)

static void make_lower(char *text) {
    for (; *text != '\0'; text++)
        *text = (char)tolower((unsigned char)*text);
}

/* pgBackRest refuses a path with "//". */
static void add_path(struct repository_url *url, const char *path) {
    FIX(url, "repo1-path=%s", path[strspn(path, "/")] == '\0' ? "/" : "");
    for (const char *at = path; *(at += strspn(at, "/")) != '\0'; at += strcspn(at, "/"))
        FIX(url, "/%.*s", (int)strcspn(at, "/"), at);
    FIX(url, "\n");
}

static status add_directory(struct repository_url *url, const char *path) {
    SUGGEST(url, "repo1-type=posix\n");
    add_path(url, path);
    return OK;
}

/* `rest` is "BUCKET/PATH". */
static status add_store(struct repository_url *url, const struct store *store, const char *rest, struct error *error) {
    int length = (int)strcspn(rest, "/");
    if (length == 0 || strcspn(rest, ": ") < (size_t)length)
        return error_set_hint(error, FORMS, "--repository: expected the name of a %s",
                              store == &stores[AZURE] ? "container" : "bucket");
    FIX(url, "repo1-type=%s\n%s=%.*s\n", store->type, store->bucket, length, rest);
    add_path(url, rest + length);
    return OK;
}

/* Cuts ":PORT" off `host`, and adds it as the setting `name`. */
static status add_port(struct repository_url *url, char *host, const char *name, struct error *error) {
    char *colon = strrchr(host, ':'), *end;
    if (colon == NULL || strchr(colon, ']') != NULL)
        return OK;
    *colon = '\0';
    unsigned long port = strtoul(colon + 1, &end, 10);
    if (*end != '\0' || (colon[1] != '\0' && (port == 0 || port > 65535)))
        return error_set(error, "--repository: expected a port from 1 to 65535 after the host");
    if (port != 0) /* "user@host:/path" has none */
        FIX(url, "%s=%lu\n", name, port);
    return OK;
}

/* `rest` is "USER@HOST:PORT/PATH". */
static status add_sftp(struct repository_url *url, char *rest, struct error *error) {
    char *path = rest, *user = strsep(&path, "/"), *at = strrchr(user, '@'), *host = at != NULL ? at + 1 : user;
    if (at != NULL && strcspn(user, ":") < (size_t)(at - user))
        return error_set_hint(error, "Put repo1-sftp-private-key-file=FILE into --settings FILE.",
                              "--repository cannot have keys or options, because every reader sees it");
    if (path == NULL || *path == '~' || *host == '\0' || *host == ':')
        return error_set(error, "--repository: expected sftp://USER@HOST/PATH, with an absolute path");
    if (add_port(url, host, "repo1-sftp-host-port", error) != OK)
        return FAILED;
    host += *host == '[';
    FIX(url, "repo1-type=sftp\nrepo1-sftp-host=%.*s\n", (int)strcspn(host, "]"), host);
    if (at != NULL)
        FIX(url, "repo1-sftp-host-user=%.*s\n", (int)(at - user), user);
    SUGGEST(url, "repo1-sftp-host-key-hash-type=sha256\n"); /* pgBackRest has no default */
    add_path(url, path);
    return OK;
}

/* Where BUCKET.s3.ENDPOINT has its ".s3."; NULL for other hosts. Elsewhere, minio.s3.example.com is an endpoint. */
static const char *find_end_of_bucket(const char *host) {
    static const char *const providers[] = {".amazonaws.com", ".backblazeb2.com", ".wasabisys.com",
                                            ".scw.cloud",     ".cloud.ovh.net",   ".appdomain.cloud"};
    for (unsigned i = 0; i < sizeof providers / sizeof *providers; i++)
        if (strstr(host, providers[i]) != NULL && strstr(host, ".vpce.") == NULL)
            return strstr(host, ".s3.");
    return NULL;
}

/* `rest` is "HOST:PORT/PATH". A host that is not known as Azure's or Google's speaks S3. */
static status add_https(struct repository_url *url, char *rest, struct error *error) {
    char *path = rest, *host = strsep(&path, "/"), region[32];
    const char *below = path != NULL ? path : "";
    make_lower(host);
    if (*host == '\0' || strstr(host, "console.") != NULL || strchr(below, '%') != NULL)
        return error_set_hint(error, FORMS, "--repository: expected the address of the storage itself, without %%");
    if (add_port(url, host, "repo1-storage-port", error) != OK)
        return FAILED;
    if (strcmp(host, "storage.googleapis.com") == 0)
        return add_store(url, &stores[GCS], below, error);
    const char *blob = strstr(host, ".blob.core."), *s3 = find_end_of_bucket(host);
    if (blob != NULL) {
        FIX(url, "repo1-azure-account=%.*s\nrepo1-azure-endpoint=%s\n", (int)(blob - host), host, blob + 1);
        return add_store(url, &stores[AZURE], below, error);
    }
    const char *endpoint = s3 != NULL ? s3 + 1 : host;
    FIX(url, "repo1-s3-endpoint=%s\n", endpoint);
    if (sscanf(endpoint, "s3.%31[^.]", region) == 1 && strchr(region, '-') != NULL &&
        strstr(endpoint, ".amazonaws.com") != NULL)
        SUGGEST(url, "repo1-s3-region=%s\n", region);
    if (s3 != NULL)
        return add_store(url, &stores[S3], STR_FORMAT("%.*s/%s", (int)(s3 - host), host, below), error);
    SUGGEST(url, "repo1-s3-uri-style=path\n");
    return add_store(url, &stores[S3], below, error);
}

static status add_url(struct repository_url *url, const char *scheme, char *rest, struct error *error) {
    if (strcmp(scheme, "file") == 0 && (*rest == '/' || str_starts_with(rest, "localhost/")))
        return add_directory(url, strchr(rest, '/'));
    if (strchr(rest, '?') != NULL || (strchr(rest, '@') != NULL && strcmp(scheme, "sftp") != 0))
        return error_set_hint(error, "Put keys, such as repo1-s3-key=KEY, into --settings FILE.",
                              "--repository cannot have keys or options, because every reader sees it");
    if (strcmp(scheme, "sftp") == 0)
        return add_sftp(url, rest, error);
    if (strcmp(scheme, "https") == 0)
        return add_https(url, rest, error);
    for (const struct store *store = stores; store < stores + STORES; store++)
        if (str_is_among(scheme, store->schemes))
            return add_store(url, store, rest, error);
    if (strcmp(scheme, "http") == 0)
        return error_set_hint(error, "Give the server a certificate, and use https://.",
                              "--repository: http:// would send the backups without TLS");
    if (STR_IS_ONE_OF(scheme, "nfs", "smb", "cifs"))
        return error_set_hint(error,
                              "Mount it on every member, and name that directory. For SMB, put repo1-type=cifs into "
                              "--settings FILE.",
                              "--repository: pgBackRest cannot mount a share");
    return error_set_hint(error, FORMS, "--repository: expected an absolute path such as /srv/backup");
}

status repository_url_read(const char *text, struct repository_url *ret_url, struct error *error) {
    char copy[URL_MAX];
    struct repository_url url = {"", ""};
    text += strspn(text, " \t");
    size_t length = strlen(text);
    while (length > 0 && isspace((unsigned char)text[length - 1]))
        length--;
    bool is_quoted = length > 1 && strchr("\"'", text[0]) != NULL && text[length - 1] == text[0];
    if (length >= sizeof copy || strcspn(text, "\r\n") < length)
        return error_set(error, "--repository: expected one line of less than %d bytes", URL_MAX);
    STR_SET(copy, "%.*s", (int)length - 2 * is_quoted, text + is_quoted);
    char *rest = strstr(copy, "://");
    status result;
    if (copy[0] == '/') {
        result = add_directory(&url, copy);
    } else if (rest == NULL) {
        result = add_url(&url, strchr(copy, '@') != NULL && strstr(copy, ":/") != NULL ? "sftp" : "", copy, error);
    } else {
        *rest = '\0';
        make_lower(copy);
        result = add_url(&url, copy, rest + strlen("://"), error);
    }
    if (result == OK)
        *ret_url = url;
    return result;
}

/* Appends the value of a setting and then `after`, if it is set. */
static void append_value(char *text, size_t size, const char *settings, const char *name, const char *after) {
    const char *value = backup_option(settings, name);
    if (value != NULL)
        str_append(text, size, "%.*s%s", (int)strcspn(value, "\n"), value, after);
}

void repository_url_name(const char *settings, char *ret_name, size_t size) {
    ret_name[0] = '\0';
    for (const struct store *store = stores; store < stores + STORES; store++) {
        if (!backup_option_is(settings, "repo1-type", store->type))
            continue;
        str_print(ret_name, size, "%s://", store->schemes[0]);
        append_value(ret_name, size, settings, store->bucket, "");
    }
    if (backup_option_is(settings, "repo1-type", "sftp")) {
        str_print(ret_name, size, "sftp://"); /* without the user, which the status would hide */
        append_value(ret_name, size, settings, "repo1-sftp-host",
                     backup_option(settings, "repo1-sftp-host-port") != NULL ? ":" : "");
        append_value(ret_name, size, settings, "repo1-sftp-host-port", "");
    }
    append_value(ret_name, size, settings, "repo1-path", "");
}

bool repository_url_directory(const char *settings, char *ret_path, size_t size) {
    if (backup_option(settings, "repo1-type") != NULL && !backup_option_is(settings, "repo1-type", "posix") &&
        !backup_option_is(settings, "repo1-type", "cifs"))
        return false;
    ret_path[0] = '\0';
    append_value(ret_path, size, settings, "repo1-path", "");
    return true;
}
