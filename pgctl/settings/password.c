#include "pgctl/settings/password.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/str.h"
#include "net/scram.h"

status password_read(char *ret_password, const struct config *config, struct error *error) {
    char path[PATH_MAX];
    config_password_path(config, path, sizeof path);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    size_t length = strcspn(text, "\r\n"); /* a byte order mark is a part of it, as it was in 0.2.0 */
    bool fits = length > 0 && length < PASSWORD_MAX, is_utf16 = text_is_utf16(text);
    if (fits)
        str_print(ret_password, PASSWORD_MAX, "%.*s", (int)length, text);
    explicit_bzero(text, strlen(text));
    if (is_utf16)
        return error_set(error, "%s: is UTF-16; save it as UTF-8", path);
    return fits ? OK : error_set(error, "%s: the first line must be a password of 1 to 255 bytes", path);
}

status pgconf_pgpass(const struct config *config, const char *path, bool *ret_is_other, struct error *error) {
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
    auto_free char *former = file_read(path);
    status result = file_write(path, 0600, line, error);
    if (result == OK)
        *ret_is_other = former != NULL && strcmp(former, line) != 0;
    if (former != NULL)
        explicit_bzero(former, strlen(former));
    explicit_bzero(line, sizeof line);
    explicit_bzero(password, sizeof password);
    return result;
}

struct session *password_session(uv_loop_t *loop, const struct config *config, struct session_config login) {
    char password[PASSWORD_MAX];
    login.user = config->replication.user;
    login.password = password;
    struct session *session = password_read(password, config, NULL) == OK ? session_new(loop, &login) : NULL;
    explicit_bzero(password, sizeof password);
    return session;
}

/* Iterations slow down an attacker who guesses a password, and each login: by 10 to 20 ms, while clients wait for a
 * standby to reach its new primary. Nobody can guess the password that is derived from the cluster's key, so it gets
 * one iteration. libpq cannot be told to do that before version 16. */
char *password_verifier(PGconn *connection, const char *password, const struct config *config) {
    bool is_derived = config->replication.password_file[0] == '\0';
    char *verifier = is_derived ? scram_quick_verifier(password) : NULL;
    return verifier != NULL ? verifier
                            : PQencryptPasswordConn(connection, password, config->replication.user, "scram-sha-256");
}
