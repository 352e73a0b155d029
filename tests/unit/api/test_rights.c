#include "tests/unit/publish_world.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "net/token.h"

/* ---- the text and its hash ---- */

static void test_token(void **state) {
    char one[TOKEN_TEXT_MAX + 1], other[TOKEN_TEXT_MAX + 1], hex[TOKEN_HEX_MAX + 1];
    uint8_t hash[TOKEN_HASH_BYTES], again[TOKEN_HASH_BYTES];
    struct error error;
    (void)state;
    assert_int_equal(token_make(one, &error), OK);
    assert_int_equal(token_make(other, &error), OK);
    assert_int_equal(strlen(one), TOKEN_TEXT_MAX);
    assert_string_not_equal(one, other);
    token_hash("abc", 3, hash);
    token_hash_write(hash, hex);
    assert_string_equal(hex, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"); /* FIPS 180-2 */
    assert_true(token_hash_read(hex, again));
    assert_true(token_hash_equal(hash, again));
    again[TOKEN_HASH_BYTES - 1] ^= 1;
    assert_false(token_hash_equal(hash, again));
    hex[0] = 'x';
    assert_false(token_hash_read(hex, again));
    assert_false(token_hash_read("ba", again));
    assert_false(token_hash_read("", again));
}

/* ---- who may what over TCP ---- */

static void add(struct world *w, const char *name, Right right, uint64_t expires_ms) {
    Token *token = &w->topology.tokens[w->topology.tokens_count++];
    *token = (Token){.right = right, .expires_ms = expires_ms};
    snprintf(token->name, sizeof token->name, "%s", name);
    token_hash(name, strlen(name), token->hash); /* its text is its name */
}

static void add_tokens(struct world *w) {
    add(w, "looks", RIGHT_READ, 0);
    add(w, "deploy", RIGHT_OPERATE, time_wall_ms() + 3600000);
    add(w, "root", RIGHT_ADMIN, 0);
    add(w, "gone", RIGHT_ADMIN, time_wall_ms() - 1);
    add(w, "laptop", RIGHT_ADMIN, 0);
    w->topology.tokens[w->topology.tokens_count - 1].certificate = true;
    w->answer = (struct api_answer){.http_status = 202, .number = 1};
    w->topology.index++;
    changed(w);
}

static const struct {
    bool reading_needs_one;
    const char *token, *method, *path, *body;
    long http_status;
    const char *says;
} rows[] = {
    {false, NULL, "GET", "/v1/status", NULL, 200, "members"},
    {false, "looks", "GET", "/v1/status", NULL, 200, "members"},
    {false, "nobody", "GET", "/v1/status", NULL, 401, "this token is unknown"},
    {false, "", "GET", "/v1/status", NULL, 401, "this token is unknown"},
    {false, "laptop", "GET", "/v1/status", NULL, 401, "this token is unknown"}, /* that is a certificate's name */
    {false, "gone", "GET", "/v1/status", NULL, 401, "the token gone has expired"},
    {false, NULL, "POST", "/v1/switchover", "{}", 401, "ttorch token add NAME --operate"},
    {false, "looks", "POST", "/v1/switchover", "{}", 403, "permission denied for looks (token)"},
    {false, "deploy", "POST", "/v1/switchover", "{}", 202, "number"},
    {false, "deploy", "POST", "/v1/failover", "{}", 202, "number"},
    {false, "deploy", "POST", "/v1/rejoin", NULL, 202, "number"},
    {false, "deploy", "POST", "/v1/recover", NULL, 403, "ttorch token add NAME --admin"},
    {false, "root", "POST", "/v1/recover", NULL, 202, "number"},
    {false, "deploy", "GET", "/v1/tokens", NULL, 403, "permission denied"},
    {false, "root", "GET", "/v1/tokens", NULL, 200, "\"name\": \"deploy\""},
    {false, "root", "POST", "/v1/tokens/revoke", "{\"name\": \"deploy\"}", 202, "number"},
    {false, "root", "POST", "/v1/tokens/revoke", "{\"name\": \"no such\"}", 400, "lower-case letters"},
    {false, "root", "POST", "/v1/tokens/add", "{\"name\": \"a\", \"right\": \"read\", \"sha256\": \"12\"}", 400,
     "64 hexa"},
    {false, "root", "POST", "/v1/tokens/add", "{\"name\": \"a\", \"right\": \"nothing\", \"sha256\": \"12\"}", 400,
     "read, operate or admin"},
    {false, "deploy", "POST", "/v1/tokens/add", "{}", 403, "permission denied"},
    {true, NULL, "GET", "/v1/status", NULL, 401, "ttorch token add NAME --read"},
    {true, NULL, "GET", "/metrics", NULL, 401, "ttorch token add NAME --read"},
    {true, NULL, "GET", "/v1/topology/stream", NULL, 401, "ttorch token add NAME --read"},
    {true, "looks", "GET", "/metrics", NULL, 200, "ttorch"},
    {true, "looks", "GET", "/replica", NULL, 200, "role"},
    {true, NULL, "GET", "/replica", NULL, 200, ""}, /* for load balancers */
    {true, NULL, "GET", "/primary", NULL, 503, ""},
    {true, NULL, "GET", "/health", NULL, 200, ""},
};

static void reopen(struct world *w) {
    struct error error;
    world_close(w);
    assert_int_equal(world_open(w, &error), OK);
}

static void test_tokens(void **state) {
    struct world *w = *state;
    add_tokens(w);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (rows[i].reading_needs_one != w->config.http_read_needs_token) {
            w->config.http_read_needs_token = rows[i].reading_needs_one;
            reopen(w);
        }
        struct client_job job = {
            .method = rows[i].method, .path = rows[i].path, .body = rows[i].body, .token = rows[i].token, .tcp = true};
        w->request = (struct api_request){.by = "untouched"};
        ask(w, &job);
        if (job.http_status != rows[i].http_status || strstr(job.answer, rows[i].says) == NULL)
            fail_msg("row %u, %s %s: %ld %s", i, job.method, job.path, job.http_status, job.answer);
        if (job.http_status != 202)
            assert_string_equal(w->request.by, "untouched");
        else
            assert_memory_equal(w->request.by, rows[i].token, strlen(rows[i].token));
    }
}

/* The test's own user is the daemon's. */
static void test_our_own_user_may_everything(void **state) {
    struct world *w = *state;
    uint8_t hash[TOKEN_HASH_BYTES];
    char hex[TOKEN_HEX_MAX + 1], body[256];
    token_hash("x", 1, hash);
    token_hash_write(hash, hex);
    snprintf(body, sizeof body, "{\"name\": \"ci\", \"right\": \"operate\", \"sha256\": \"%s\", \"expires_s\": 60}",
             hex);
    w->answer = (struct api_answer){.http_status = 202, .number = 1};
    struct client_job job = {.method = "POST", .path = "/v1/tokens/add", .body = body};
    ask(w, &job);
    assert_int_equal(job.http_status, 202);
    assert_int_equal(w->request.kind, REQUEST_ADD_TOKEN);
    assert_string_equal(w->request.token.name, "ci");
    assert_int_equal(w->request.token.right, RIGHT_OPERATE);
    assert_memory_equal(w->request.token.hash, hash, sizeof hash);
    assert_int_equal(w->request.expires_s, 60);
}

/* An address of this machine that others reach, too; false if there is none. */
static bool find_address(char *buffer, socklen_t size) {
    struct ifaddrs *list = NULL;
    bool found = false;
    assert_int_equal(getifaddrs(&list), 0);
    for (const struct ifaddrs *at = list; at != NULL && !found; at = at->ifa_next) {
        const struct sockaddr_in *address = (const struct sockaddr_in *)at->ifa_addr;
        found = address != NULL && address->sin_family == AF_INET && ntohl(address->sin_addr.s_addr) >> 24 != 127 &&
                inet_ntop(AF_INET, &address->sin_addr, buffer, size) != NULL;
    }
    freeifaddrs(list);
    return found;
}

static void test_a_token_that_came_openly(void **state) {
    struct world *w = *state;
    char address[INET_ADDRSTRLEN];
    if (!find_address(address, sizeof address))
        skip();
    SET(w->config.http_listen, "0.0.0.0");
    reopen(w);
    add_tokens(w);
    struct client_job job = {
        .method = "POST", .path = "/v1/switchover", .body = "{}", .token = "deploy", .tcp = true, .address = address};
    struct client_job refused = job, reads = {.method = "GET", .path = "/v1/status", .tcp = true, .address = address};
    ask(w, &refused);
    assert_int_equal(refused.http_status, 403);
    assert_non_null(strstr(refused.answer, "revoke it, and use https"));
    ask(w, &reads);
    assert_int_equal(reads.http_status, 200);
    w->config.http_plain_tokens = true;
    reopen(w);
    ask(w, &job);
    assert_int_equal(job.http_status, 202);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void) {
    curl_global_init(CURL_GLOBAL_DEFAULT);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_token),
        TEST(test_tokens),
        TEST(test_our_own_user_may_everything),
        TEST(test_a_token_that_came_openly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
