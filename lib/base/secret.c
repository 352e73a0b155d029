#include "base/secret.h"

#include <errno.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"

#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="

bool text_is_utf16(const char *text) { return strncmp(text, "\xFF\xFE", 2) == 0 || strncmp(text, "\xFE\xFF", 2) == 0; }

/* The text of the file, to be freed. */
static char *read_text(const char *path, struct error *error) {
    char *text = file_read(path);
    if (text == NULL) {
        (void)error_set(error, "%s: %s", path, strerror(errno));
        return NULL;
    }
    if (!text_is_utf16(text))
        return text;
    free(text);
    (void)error_set(error, "%s: is UTF-16; save it as UTF-8", path);
    return NULL;
}

static void forget(char *text) {
    explicit_bzero(text, strlen(text));
    free(text);
}

static status take(char *ret_secret, size_t size, const char *begin, size_t length, const char *path,
                   struct error *error) {
    if (length == 0 || length >= size)
        return error_set(error, "%s: the first line must have 1 to %zu bytes", path, size - 1);
    memcpy(ret_secret, begin, length);
    ret_secret[length] = '\0';
    return OK;
}

status secret_read(char *ret_secret, size_t size, const char *path, struct error *error) {
    char *text = read_text(path, error);
    if (text == NULL)
        return FAILED;
    const char *begin = str_skip_mark(text);
    status result = take(ret_secret, size, begin, strcspn(begin, "\r\n"), path, error);
    forget(text);
    return result;
}

/* The word behind "secret", with or without quotes. */
static const char *find_in_bind(const char *text) {
    const char *at = strstr(text, "secret");
    if (at == NULL || strchr(text, '{') == NULL || strchr(text, '{') > at)
        return NULL;
    at += strlen("secret");
    return at + strspn(at, " \t\"");
}

status secret_read_tsig(char *ret_secret, size_t size, const char *path, struct error *error) {
    char *text = read_text(path, error);
    if (text == NULL)
        return FAILED;
    const char *begin = find_in_bind(text);
    if (begin == NULL)
        begin = str_skip_mark(text);
    begin += strspn(begin, " \t");
    size_t length = strspn(begin, BASE64), rest = length + strspn(begin + length, " \t");
    bool is_alone = strchr("\r\n\";", begin[rest]) != NULL; /* the end of the text, too */
    status result = is_alone && length > 0 && length % 4 == 0
                        ? take(ret_secret, size, begin, length, path, error)
                        : error_set(error, "%s: expected the key's secret in base64, as tsig-keygen prints it", path);
    forget(text);
    return result;
}
