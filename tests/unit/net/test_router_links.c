/* Routers and the members' service for them, over loopback; and what a router reads from outside. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pb_encode.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/str.h"
#include "net/resolve.h"
#include "net/router_call.h"
#include "net/router_service.h"
#include "net/routes.h"
#include "router/member_links.h"

#define DIGITS_32  "0123456789abcdef0123456789abcdef"
#define DIGITS     DIGITS_32 DIGITS_32
#define PATIENCE_S 60

/* ---- texts ---- */

static void test_tokens(void **state) {
    static const struct {
        const char *text, *complaint;
    } rows[] = {
        {"router.app-1." DIGITS, NULL},
        {"\xEF\xBB\xBF router.app-1." DIGITS " \r\n", NULL},
        {"router.app-1.0123456789ABCDEF0123456789ABCDEF" DIGITS_32, NULL},
        {"router.app-1." DIGITS_32, "damaged"},
        {"router.app-1." DIGITS "0", "damaged"},
        {"router.app-1." DIGITS " more", "damaged"},
        {"router.-app." DIGITS, "damaged"},
        {"router.a" DIGITS_32 "." DIGITS, "damaged"},
        {"router.", "damaged"},
        {"router.17." DIGITS, "not a router's token"}, /* invites a member that is called "router" */
        {"m2.17." DIGITS, "not a router's token"},
        {"ttorch_" DIGITS, "not a router's token"},
        {"", "not a router's token"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct router_token token;
        struct error error = {""};
        char text[ROUTER_TOKEN_MAX + 1];
        assert_int_equal(router_token_parse(&token, rows[i].text, &error), rows[i].complaint == NULL ? OK : FAILED);
        if (rows[i].complaint != NULL) {
            assert_non_null(strstr(error.text, rows[i].complaint));
            assert_null(strstr(error.text, "0123"));
            continue;
        }
        router_token_text(&token, text);
        assert_string_equal(text, "router.app-1." DIGITS);
    }
}

static void test_the_longest_token(void **state) {
    struct router_token token, again;
    char text[ROUTER_TOKEN_MAX + 1];
    (void)state;
    assert_int_equal(router_token_make(&token, "a123456789012345678901234567890", NULL), OK);
    router_token_text(&token, text);
    assert_int_equal(strlen(text), ROUTER_TOKEN_MAX);
    assert_int_equal(router_token_parse(&again, text, NULL), OK);
    assert_memory_equal(&token, &again, sizeof token);
}

static void test_lists_of_members(void **state) {
    static const char *const rows[][2] = {
        {"10.0.0.1", "10.0.0.1 7432;"},
        {" 10.0.0.1:1, db2.example.com:65535,\r\n", "10.0.0.1 1;db2.example.com 65535;"},
        {"::1 [::1] [fd00::3]:9", "::1 7432;::1 7432;fd00::3 9;"},
        {"", "the list of members is empty"},
        {"m1,m2:0", "item 2 of the list is not HOST or HOST:PORT"},
        {"m1:65536", "item 1 of the list is not HOST or HOST:PORT"},
        {"m1:", "item 1 of the list is not HOST or HOST:PORT"},
        {"m1:+1", "item 1 of the list is not HOST or HOST:PORT"},
        {"[::1", "item 1 of the list is not HOST or HOST:PORT"},
        {"[::1]9", "item 1 of the list is not HOST or HOST:PORT"},
        {"postgresql://m1", "item 1 of the list is not HOST or HOST:PORT"},
        {"a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "the list has more than 16 members"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        RouteSource sources[ROUTE_SOURCES_MAX];
        struct error said = {""};
        unsigned count = 0;
        if (route_sources_parse(sources, &count, rows[i][0], &said) == OK)
            for (unsigned j = 0; j < count; j++)
                str_append(said.text, sizeof said.text, "%s %u;", sources[j].host, sources[j].port);
        assert_string_equal(said.text, rows[i][1]);
    }
}

static void test_routes_are_checked(void **state) {
    static const struct {
        const char *primary;
        RouteServer server;
        RouteSource source;
        status result;
    } rows[] = {
        {"m2", {"m2", "db2", 5432, "fd00::2"}, {"m2", "db2", 7432}, OK},
        {"m3", {"m2", "db2", 5432}, {"m2", "db2", 7432}, FAILED},
        {"", {"m1", "db2", 5432}, {"m2", "db2", 7432}, FAILED},
        {"", {"m\n", "db2", 5432}, {"m2", "db2", 7432}, FAILED},
        {"", {"m2", "db 2", 5432}, {"m2", "db2", 7432}, FAILED},
        {"", {"m2", "db2", 65536}, {"m2", "db2", 7432}, FAILED},
        {"", {"m2", "db2", 5432, "db3"}, {"m2", "db2", 7432}, FAILED},
        {"", {"m2", "db2", 5432}, {"m2", "db2", 0}, FAILED},
    };
    static Routes sent = {.cluster_name = "shop", .member = "m1", .servers_count = 2, .sources_count = 1}, got;
    static uint8_t bytes[Routes_size];
    (void)state;
    sent.servers[0] = (RouteServer){"m1", "10.0.0.1", 5432};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        pb_ostream_t stream = pb_ostream_from_buffer(bytes, sizeof bytes);
        strcpy(sent.primary, rows[i].primary);
        sent.servers[1] = rows[i].server;
        sent.sources[0] = rows[i].source;
        assert_true(pb_encode(&stream, Routes_fields, &sent));
        assert_int_equal(routes_decode(&got, bytes, stream.bytes_written, NULL), rows[i].result);
    }
}

/* ---- two members and a router ---- */

struct member {
    struct router_service *service;
    struct router_census census;
    Routes routes;
    int listener;
    uint16_t port;
    pthread_t acceptor;
    void (*serve)(struct member *member, int socket);

    /* What the router was told of it. */
    uint32_t epoch;
    char lost[1024];
};

static uv_loop_t loop;
static uv_timer_t ticker;
static struct member members[2];
static struct router_token token;
static struct member_links *member_links;

#define AWAIT(fact)                                                       \
    for (nsec until = time_now() + PATIENCE_S * NSEC_PER_SEC; !(fact);) { \
        if (time_now() > until)                                           \
            fail_msg("it never came true: %s", #fact);                    \
        uv_run(&loop, UV_RUN_ONCE);                                       \
    }

static void serve_router(struct member *member, int socket) { router_service_take(member->service, socket); }

static void *accept_all(void *data) {
    struct member *member = data;
    for (int socket; (socket = accept(member->listener, NULL, NULL)) >= 0;)
        member->serve(member, socket);
    return NULL;
}

static void start_accepting(struct member *member, void (*serve)(struct member *member, int socket)) {
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    member->serve = serve;
    member->listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(resolve_numeric("127.0.0.1", 0, &address));
    assert_int_equal(bind(member->listener, (struct sockaddr *)&address, sizeof(struct sockaddr_in)), 0);
    assert_int_equal(listen(member->listener, 16), 0);
    assert_int_equal(getsockname(member->listener, (struct sockaddr *)&address, &size), 0);
    member->port = ntohs(((struct sockaddr_in *)&address)->sin_port);
    assert_int_equal(pthread_create(&member->acceptor, NULL, accept_all, member), 0);
}

static void stop_accepting(struct member *member) {
    shutdown(member->listener, SHUT_RDWR);
    pthread_join(member->acceptor, NULL);
    close(member->listener);
}

static void admit(struct member *member, RouterVerdict_Kind verdict, const struct router_token *admitted) {
    struct router_pass *passes = calloc(2, sizeof *passes);
    struct key key = router_token_key(admitted);
    strcpy(passes[0].name, "another");
    strcpy(passes[1].name, admitted->name);
    memcpy(passes[1].key, key.bytes, KEY_BYTES);
    router_service_admit(member->service, verdict, passes, 2);
}

static void tell_epoch(struct member *member, uint32_t epoch) {
    member->routes.epoch = epoch;
    router_service_tell(member->service, &member->routes);
}

static void on_census(void *user, struct router_census census) {
    struct member *member = user;
    free(member->census.list);
    member->census = census;
}

static void on_notice(void *user, const char *text) { (void)user, (void)text; }
static void on_tick(uv_timer_t *timer) { (void)timer; }

static void on_routes(void *user, const Routes *routes) {
    (void)user;
    members[routes->member[1] - '0'].epoch = routes->epoch;
}

static void on_lost(void *user, const char *name, const char *why) {
    struct member *member = &members[name[0] == 'm' ? name[1] - '0' : 0];
    (void)user;
    member->epoch = 0;
    str_append(member->lost, sizeof member->lost, "%s\n", why);
}

static void on_report(void *user, RouterReport *ret_report) {
    (void)user;
    *ret_report = (RouterReport){.host = "app\033[2J\xff", .run_id = 7, .writers = 3};
}

static void start_following(const char *first_sources) {
    static const struct member_links_callbacks callbacks = {.routes = on_routes, .lost = on_lost, .report = on_report};
    assert_int_equal(member_links_open(&member_links, &loop, &token, first_sources, &callbacks, NULL, NULL), OK);
}

static int set_up(void **state) {
    static const struct router_service_callbacks callbacks = {.census = on_census, .notice = on_notice};
    (void)state;
    uv_loop_init(&loop);
    uv_timer_init(&loop, &ticker);
    uv_timer_start(&ticker, on_tick, 10, 10);
    assert_int_equal(router_token_make(&token, "app1", NULL), OK);
    memset(members, 0, sizeof members);
    for (struct member *member = members; member < members + 2; member++) {
        member->routes =
            (Routes){.cluster_name = "shop", .member = {'m', (char)('0' + member - members)}, .fresh = true};
        assert_int_equal(router_service_open(&member->service, &loop, &callbacks, member, NULL), OK);
        admit(member, RouterVerdict_Kind_WELCOME, &token);
        tell_epoch(member, 1);
        start_accepting(member, serve_router);
    }
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    if (member_links != NULL)
        member_links_close(member_links);
    member_links = NULL;
    for (struct member *member = members; member < members + 2; member++) {
        stop_accepting(member);
        router_service_close(member->service);
        free(member->census.list);
    }
    uv_close((uv_handle_t *)&ticker, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

static void assert_answer(const struct router_token *shown, const char *complaint) {
    static Routes routes;
    struct error error = {""};
    assert_int_equal(router_ask("127.0.0.1", members[0].port, shown, &routes, &error), complaint == NULL ? OK : FAILED);
    if (complaint == NULL)
        assert_string_equal(routes.member, "m0");
    else if (strstr(error.text, complaint) == NULL || error.hint[0] == '\0')
        fail_msg("%s; %s", error.text, error.hint);
}

static void test_each_refusal_has_its_words(void **state) {
    struct router_token wrong, unknown;
    (void)state;
    assert_int_equal(router_token_make(&wrong, "app1", NULL), OK);
    assert_int_equal(router_token_make(&unknown, "app2", NULL), OK);
    assert_answer(&token, NULL);
    assert_answer(&wrong, "the token is not the one that the cluster has for router \"app1\"");
    assert_answer(&unknown, "the cluster has no router \"app2\"");
    members[0].routes.fresh = false;
    tell_epoch(&members[0], 1);
    assert_answer(&token, NULL);
    assert_answer(&unknown, "does not know the present state");
    admit(&members[0], RouterVerdict_Kind_NOT_READY, &token);
    assert_answer(&token, "does not know the present state");
    admit(&members[0], RouterVerdict_Kind_NO_VOTE, &token);
    assert_answer(&token, "it is an observer");
    shutdown(members[0].listener, SHUT_RDWR);
    assert_answer(&token, "Connection refused");
}

static void send_to_socket(void *user, const uint8_t *bytes, size_t length) {
    (void)!send(*(int *)user, bytes, length, MSG_NOSIGNAL);
}

/* As release 0.3.0, which expects TLS. */
static void serve_as_older(struct member *member, int socket) {
    const struct keys keys = {.count = 1};
    struct channel *channel = channel_new(&keys, false, send_to_socket, &socket);
    uint8_t bytes[256];
    (void)member;
    for (ssize_t length; (length = recv(socket, bytes, sizeof bytes, 0)) > 0;)
        if (channel_receive(channel, bytes, (size_t)length, NULL) != OK)
            break;
    channel_free(channel);
    close(socket);
}

/* Somebody without the key sends Routes in plain text, alone or behind a welcome. */
static void serve_plain_routes(struct member *member, int socket) {
    static const uint8_t welcome[] = {0x08, RouterVerdict_Kind_WELCOME}, routes[] = {0x12, 1, 's', 0x1a, 1, 'm'};
    uint8_t bytes[256];
    size_t at = member->routes.fresh ? FRAME_HEADER_BYTES + sizeof welcome : 0;
    (void)!recv(socket, bytes, sizeof bytes, 0);
    frame_write(bytes, FRAME_ROUTER_VERDICT, welcome, sizeof welcome);
    frame_write(bytes + at, FRAME_ROUTES, routes, sizeof routes);
    send_to_socket(&socket, bytes, at + FRAME_HEADER_BYTES + sizeof routes);
    close(socket);
}

static void test_other_programs_are_not_believed(void **state) {
    (void)state;
    stop_accepting(&members[0]);
    start_accepting(&members[0], serve_as_older);
    assert_answer(&token, "it is an older ttorchd");
    for (int has_welcome = 0; has_welcome < 2; has_welcome++) {
        stop_accepting(&members[0]);
        members[0].routes.fresh = has_welcome;
        start_accepting(&members[0], serve_plain_routes);
        assert_answer(&token, has_welcome ? "more than one frame in plain text" : "unexpected frame");
    }
}

static void test_news_and_reports(void **state) {
    struct member *member = &members[0];
    (void)state;
    assert_answer(&token, NULL);
    start_following(STR_FORMAT("127.0.0.1:%u,[::ffff:127.0.0.1]:%u", member->port, member->port));
    AWAIT(member->epoch == 1 && member->census.count > 0);
    tell_epoch(member, 2);
    AWAIT(member->epoch == 2);
    assert_int_equal(member->census.count, 1); /* one process under two addresses; a question does not count */
    assert_string_equal(member->census.list->name, "app1");
    assert_string_equal(member->census.list->address, "127.0.0.1");
    assert_string_equal(member->census.list->report.host, "app?[2J?");
    assert_int_equal(member->census.list->report.writers, 3);
    member_links_close(member_links);
    member_links = NULL;
    AWAIT(member->census.count == 0);
}

static void test_a_name_that_was_given_to_another_token(void **state) {
    struct member *member = &members[0];
    struct router_token next;
    (void)state;
    start_following(STR_FORMAT("127.0.0.1:%u", member->port));
    AWAIT(member->census.count == 1);
    assert_int_equal(router_token_make(&next, "app1", NULL), OK);
    admit(member, RouterVerdict_Kind_WELCOME, &next);
    tell_epoch(member, 2);
    AWAIT(strstr(member->lost, "the token is not the one") != NULL && member->census.count == 0);
    assert_non_null(strstr(member->lost, "router \"app1\" was removed from the cluster"));
    assert_int_equal(member->epoch, 0);
}

static void test_the_first_sources_are_a_fallback(void **state) {
    static Routes routes = {.sources_count = 1};
    (void)state;
    start_following(STR_FORMAT("127.0.0.1:%u", members[0].port));
    AWAIT(members[0].epoch == 1);
    routes.sources[0] = (RouteSource){"m1", "127.0.0.1", members[1].port};
    member_links_sources(member_links, &routes);
    AWAIT(members[1].epoch == 1 && members[0].epoch == 0);
    admit(&members[1], RouterVerdict_Kind_NOT_READY, &token);
    AWAIT(members[1].epoch == 0 && members[0].epoch == 1);
    admit(&members[1], RouterVerdict_Kind_WELCOME, &token);
    AWAIT(members[1].epoch == 1 && members[0].epoch == 0);
}

#define LINK_TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_the_longest_token),
        cmocka_unit_test(test_lists_of_members),
        cmocka_unit_test(test_routes_are_checked),
        LINK_TEST(test_each_refusal_has_its_words),
        LINK_TEST(test_other_programs_are_not_believed),
        LINK_TEST(test_news_and_reports),
        LINK_TEST(test_a_name_that_was_given_to_another_token),
        LINK_TEST(test_the_first_sources_are_a_fallback),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
