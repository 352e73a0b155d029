#include "config/named_files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "base/time.h"
#include "net/pem.h"

bool named_file_path(const char *parameter, const char *value, const char *data_directory,
                     char ret_path[static PATH_MAX]) {
    if (strcmp(parameter, "krb_server_keyfile") == 0) {
        value += str_starts_with(value, "FILE:") ? strlen("FILE:") : 0;
        if (*value != '/' && strchr(value, ':') != NULL)
            return false; /* another type of key table */
    } else if (!STR_IS_ONE_OF(parameter, "ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_crl_dir",
                              "ssl_dh_params_file", "log_directory")) {
        return false;
    }
    if (*value == '\0' || (*value != '/' && data_directory == NULL))
        return false;
    str_print(ret_path, PATH_MAX, "%s%s%s", *value == '/' ? "" : data_directory, *value == '/' ? "" : "/", value);
    return true;
}

static bool may(const char *path, int mode) { return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0; }

/* PostgreSQL creates the last directory of the path. */
static bool may_log_to(const char *path) {
    return may(path, W_OK | X_OK) || (errno == ENOENT && may(dirname(STR_FORMAT("%s", path)), W_OK | X_OK));
}

static status check_key(const struct stat *at, struct error *error) {
    if (at->st_uid != 0 && at->st_uid != geteuid())
        return error_set(error, "it must belong to PostgreSQL's user or to root");
    if ((at->st_mode & (at->st_uid == 0 ? 0037 : 0077)) != 0)
        return error_set(error, "it needs the mode 0600, or 0640 if root owns it");
    return OK;
}

/* The file can have a key, too. */
static void free_secret(char *text) {
    if (text != NULL)
        explicit_bzero(text, strlen(text));
    free(text);
}

/* OpenSSL reads more formats than GnuTLS, so those pass. An expired certificate of a CA further down the file does no
 * harm if clients know another way to their root. */
static status check_certificate(const char *path, struct error *error) {
    static const char end[] = "-----END CERTIFICATE-----";
    char *text = file_read(path);
    if (text == NULL)
        return error_set(error, "%s", strerror(errno));
    const char *first_end = strstr(text, end);
    char *own = first_end != NULL ? strndup(text, (size_t)(first_end - text) + strlen(end)) : NULL;
    bool has_one = strstr(text, "CERTIFICATE-----") != NULL;
    bool has_expired = own != NULL && pem_has_certificate(own) && pem_life(own, NULL).ends_s <= time_wall_ms() / 1000;
    free_secret(own);
    free_secret(text);
    if (!has_one)
        return error_set(error, "it has no certificate in the PEM format");
    return has_expired ? error_set(error, "the certificate has expired") : OK;
}

static status check(const char *parameter, const char *path, struct error *error) {
    struct stat at;
    if (strcmp(parameter, "log_directory") == 0)
        return may_log_to(path) ? OK : error_set(error, "%s", strerror(errno));
    if (!may(path, R_OK) || stat(path, &at) != 0)
        return error_set(error, "%s", strerror(errno));
    if (strstr(parameter, "file") != NULL && S_ISDIR(at.st_mode))
        return error_set(error, "%s", strerror(EISDIR));
    if (strcmp(parameter, "ssl_key_file") == 0)
        return check_key(&at, error);
    return strcmp(parameter, "ssl_cert_file") == 0 && S_ISREG(at.st_mode) ? check_certificate(path, error) : OK;
}

status named_file_check(const char *parameter, const char *path, struct error *error) {
    return check(parameter, path, error) == OK ? OK : error_prefix(error, "%.20s: %.90s", parameter, path);
}

status named_file_check_pair(const char *certificate_path, const char *key_path, struct error *error) {
    char *chain = file_read(certificate_path), *key = file_read(key_path);
    bool differs = chain != NULL && key != NULL && pem_key_differs(chain, key);
    free_secret(chain);
    free_secret(key);
    return differs ? error_set(error, "ssl_key_file: %.90s is not the key of ssl_cert_file", key_path) : OK;
}
