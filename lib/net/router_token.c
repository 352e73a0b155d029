#include "net/router_token.h"

#include "base/names.h"
#include "base/secret.h"
#include "base/str.h"
#include "net/token.h"

#define BLANKS " \t\r\n"

_Static_assert(KEY_BYTES == TOKEN_HASH_BYTES, "a key is a hash, and is written as one");

status router_token_make(struct router_token *ret_token, const char *name, struct error *error) {
    struct key random;
    if (key_make(&random, error) != OK)
        return FAILED;
    *ret_token = (struct router_token){0};
    STR_SET(ret_token->name, "%s", name);
    memcpy(ret_token->secret, random.bytes, KEY_BYTES);
    explicit_bzero(&random, sizeof random);
    return OK;
}

static const char *find_start(const char *text) {
    text = str_skip_mark(text);
    return text + strspn(text, BLANKS);
}

/* The invitation of a member that is called "router" continues with a number, and no name does. */
bool router_token_is_meant(const char *text) {
    text = find_start(text);
    return str_starts_with(text, ROUTER_TOKEN_PREFIX) && strspn(text + strlen(ROUTER_TOKEN_PREFIX), "0123456789") == 0;
}

static bool read_parts(const char *text, struct router_token *ret_token) {
    char digits[TOKEN_HEX_MAX + 1];
    int end = 0;
    return sscanf(text, ROUTER_TOKEN_PREFIX "%31[a-z0-9-].%64[0-9a-fA-F]%n", ret_token->name, digits, &end) == 2 &&
           text[end + strspn(text + end, BLANKS)] == '\0' && name_is_valid(ret_token->name) &&
           token_hash_read(digits, ret_token->secret);
}

status router_token_parse(struct router_token *ret_token, const char *text, struct error *error) {
    struct router_token token = {0};
    text = find_start(text);
    if (!router_token_is_meant(text))
        return error_set_hint(error, "Run \"ttorch router add NAME\" on a member; it prints the token.",
                              "this is not a router's token, which has the form " ROUTER_TOKEN_PREFIX "NAME.DIGITS");
    if (!read_parts(text, &token))
        return error_set_hint(error, "Copy the whole token that \"ttorch router add\" has printed, and nothing else.",
                              "the router's token is damaged: it must have a name and %d hexadecimal digits",
                              TOKEN_HEX_MAX);
    *ret_token = token;
    explicit_bzero(&token, sizeof token);
    return OK;
}

status router_token_load(struct router_token *ret_token, const char *path, struct error *error) {
    char text[2 * ROUTER_TOKEN_MAX];
    status result =
        secret_read(text, sizeof text, path, error) == OK ? router_token_parse(ret_token, text, error) : FAILED;
    explicit_bzero(text, sizeof text);
    return result;
}

void router_token_text(const struct router_token *token, char text[static ROUTER_TOKEN_MAX + 1]) {
    int length = snprintf(text, ROUTER_TOKEN_MAX + 1, ROUTER_TOKEN_PREFIX "%s.", token->name);
    token_hash_write(token->secret, text + length);
}

struct key router_token_key(const struct router_token *token) {
    struct key key = {0};
    char text[ROUTER_TOKEN_MAX + 1];
    router_token_text(token, text);
    token_hash(text, strlen(text), key.bytes);
    explicit_bzero(text, sizeof text);
    return key;
}
