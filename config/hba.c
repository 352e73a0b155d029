#include "config/hba.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/nearest.h"
#include "base/str.h"

/* A field goes on behind a comma, also after spaces. */
static const char *field_end(const char *at) {
    for (bool quoted = false; *at != '\0' && *at != '\n'; at++) {
        quoted ^= *at == '"';
        if (quoted || strchr(" \t\r#", *at) == NULL)
            continue;
        if (*at == '#' || at[-1] != ',')
            break;
        at += strspn(at, " \t") - 1;
    }
    return at;
}

unsigned hba_split(const char *line, struct hba_field fields[HBA_FIELDS_MAX]) {
    unsigned count = 0;
    for (const char *at = line + strspn(line, " \t"); count < HBA_FIELDS_MAX && strchr("\r\n#", *at) == NULL;
         at += strspn(at, " \t")) {
        const char *end = field_end(at);
        fields[count++] = (struct hba_field){at, (size_t)(end - at)};
        at = end;
    }
    return count;
}

bool hba_field_is(const struct hba_field *field, const char *word) {
    return field->length == strlen(word) && strncmp(field->begin, word, field->length) == 0;
}

bool hba_is_type(const struct hba_field *field) {
    return hba_field_is(field, "local") || hba_field_is(field, "host") || hba_field_is(field, "hostssl") ||
           hba_field_is(field, "hostnossl") || hba_field_is(field, "hostgssenc") || hba_field_is(field, "hostnogssenc");
}

const char *hba_read_line(const char *at, char ret_line[static HBA_LINE_MAX]) {
    size_t length = 0;
    bool is_quoted = false, is_comment = false;
    for (; *at != '\0' && *at != '\n'; at++) {
        if (*at == '\\' && at[1 + strspn(at + 1, "\r")] == '\n') {
            at = strchr(at, '\n');
            continue;
        }
        is_quoted ^= *at == '"';
        is_comment = is_comment || (*at == '#' && !is_quoted);
        bool is_space = !is_quoted && strchr(" \t\r", *at) != NULL;
        if (!is_comment && length + 1 < HBA_LINE_MAX && (!is_space || (length > 0 && ret_line[length - 1] != ' ')))
            ret_line[length++] = (char)(is_space ? ' ' : *at);
    }
    ret_line[length - (length > 0 && ret_line[length - 1] == ' ')] = '\0';
    return at + (*at == '\n');
}

/* ---- whether PostgreSQL takes it ---- */

static void copy(char *ret_text, size_t size, const struct hba_field *field) {
    bool quoted = field->length >= 2 && field->begin[0] == '"' && field->begin[field->length - 1] == '"';
    str_print(ret_text, size, "%.*s", (int)(field->length - (quoted ? 2 : 0)), field->begin + quoted);
}

static bool is_address(const char *text, unsigned *ret_width) {
    unsigned char bytes[16];
    bool is_four = inet_pton(AF_INET, text, bytes) == 1;
    *ret_width = is_four ? 32 : 128;
    return is_four || inet_pton(AF_INET6, text, bytes) == 1;
}

/* How many fields the address has, with its mask; 0 = it is none. */
static unsigned check_address(const struct hba_field *fields, unsigned count, struct error *error) {
    char address[256], mask[64];
    unsigned width, ignored;
    copy(address, sizeof address, &fields[0]);
    char *slash = strchr(address, '/'), *end = NULL;
    if (slash != NULL) {
        *slash = '\0';
        bool is_good = is_address(address, &width) && slash[1] != '\0' && strtoul(slash + 1, &end, 10) <= width;
        if (is_good && *end == '\0')
            return 1;
        (void)error_set(error, "expected an address such as 10.0.0.0/8, found \"%.*s\"", (int)fields[0].length,
                        fields[0].begin);
        return 0;
    }
    if (!is_address(address, &width))
        return 1; /* a name, or all, samehost, samenet */
    if (count > 1)
        copy(mask, sizeof mask, &fields[1]);
    if (count > 1 && is_address(mask, &ignored))
        return 2;
    (void)error_set(error, "expected an address with a mask, such as %s/%u or 10.0.0.0/8, found %s", address, width,
                    address);
    return 0;
}

static status check_method(const struct hba_field *field, const char *type, struct error *error) {
    static const char *const methods[] = {"trust", "reject", "scram-sha-256", "md5",  "password", "gss",
                                          "sspi",  "ident",  "peer",          "ldap", "radius",   "cert",
                                          "pam",   "bsd",    "oauth",         NULL};
    char method[64];
    copy(method, sizeof method, field);
    if (strcmp(method, "peer") == 0 && strcmp(type, "local") != 0)
        return error_set(error, "the method peer requires a line that begins with local");
    if (strcmp(method, "cert") == 0 && strcmp(type, "hostssl") != 0)
        return error_set(error, "the method cert requires a line that begins with hostssl");
    if (str_is_among(method, methods))
        return OK;
    const char *nearest = nearest_name(method, methods);
    return nearest != NULL ? error_set(error, "unknown method \"%s\": did you mean %s?", method, nearest)
                           : error_set(error, "unknown method \"%s\"; use one such as scram-sha-256", method);
}

status hba_check(const char *line, struct error *error) {
    struct hba_field fields[HBA_FIELDS_MAX];
    unsigned count = hba_split(line, fields), at = 3;
    char type[16] = "";
    if (count > 0)
        copy(type, sizeof type, &fields[0]);
    bool is_local = strcmp(type, "local") == 0;
    if (count > at && !is_local) {
        unsigned more = check_address(&fields[at], count - at, error);
        if (more == 0)
            return FAILED;
        at += more;
    }
    if (count <= at)
        return error_set(error, "the line has no method, such as scram-sha-256");
    if (check_method(&fields[at], type, error) == FAILED)
        return FAILED;
    for (at++; at < count; at++)
        if (memchr(fields[at].begin, '=', fields[at].length) == NULL)
            return error_set(error, "expected an option such as map=NAME after the method, found \"%.*s\"",
                             (int)fields[at].length, fields[at].begin);
    return OK;
}

/* ttorch rejects the replication of others anyway, unless a line of the settings admits it. But PostgreSQL matches
 * logical replication by the name of the database, so a role that is named must not pass the line for `everywhere`. */
bool hba_reject_plain(const char *line, bool everywhere, char ret_line[static HBA_LINE_MAX]) {
    struct hba_field fields[HBA_FIELDS_MAX];
    char type[16];
    unsigned count = hba_split(line, fields);
    if (count < 5)
        return false;
    copy(type, sizeof type, &fields[0]);
    unsigned method = 3 + check_address(&fields[3], count - 3, NULL);
    if (strcmp(type, "hostssl") != 0 || method == 3 || method >= count || hba_field_is(&fields[method], "reject") ||
        (hba_field_is(&fields[1], "replication") && (!everywhere || hba_field_is(&fields[2], "all"))))
        return false;
    if (everywhere)
        return snprintf(ret_line, HBA_LINE_MAX, "hostnossl all %.*s all reject", (int)fields[2].length,
                        fields[2].begin) < HBA_LINE_MAX;
    return snprintf(ret_line, HBA_LINE_MAX, "hostnossl %.*sreject", (int)(fields[method].begin - fields[1].begin),
                    fields[1].begin) < HBA_LINE_MAX;
}
