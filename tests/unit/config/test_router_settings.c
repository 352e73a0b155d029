/* The router's settings, and the file with its state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/str.h"
#include "config/router/state.h"

static struct router_settings settings;
static struct error error;

#define NEEDED    "TTORCH_ROUTER_MEMBERS=m1", "TTORCH_ROUTER_TOKEN=secret"
#define READ(...) router_settings_read(&settings, (char *[]){__VA_ARGS__, NULL}, &error)

static void test_defaults(void **state) {
    (void)state;
    assert_int_equal(READ(NEEDED, "TTORCH_ROUTER_PORT=", "PATH=/bin", "STATE_DIRECTORY=/a:/b"), OK);
    assert_true(settings.port == 5432 && settings.read_port == 5433 && settings.hold_ms == 15000);
    assert_true(settings.max_connections >= 10000 && settings.listen.count == 0);
    assert_string_equal(settings.directory, "/a");
}

static void test_values_as_people_save_them(void **state) {
    (void)state;
    assert_int_equal(READ(NEEDED, "TTORCH_ROUTER_PORT= 6432\r", "TTORCH_ROUTER_HOLD=\"1min\"",
                          "TTORCH_ROUTER_LISTEN=10.0.0.1, [::1],10.0.0.1", "TTORCH_ROUTER_DIRECTORY=/mine",
                          "STATE_DIRECTORY=/a"),
                     OK);
    assert_true(settings.port == 6432 && settings.hold_ms == 60000 && settings.listen.count == 2);
    assert_string_equal(settings.listen.addresses[1], "::1");
    assert_string_equal(settings.directory, "/mine");
    assert_int_equal(READ(NEEDED, "TTORCH_ROUTER_HOLD=30s # slow", "TTORCH_ROUTER_PORT=6432#ours",
                          "TTORCH_ROUTER_DIRECTORY=/a#b #ours"),
                     OK);
    assert_true(settings.hold_ms == 30000 && settings.port == 6432);
    assert_string_equal(settings.directory, "/a#b");
}

static void test_variables_of_a_kubernetes_service_are_skipped(void **state) {
    (void)state;
    assert_int_equal(READ(NEEDED, "TTORCH_ROUTER_PORT=tcp://10.0.0.9:6432", "TTORCH_ROUTER_SERVICE_HOST=10.0.0.9",
                          "TTORCH_ROUTER_SERVICE_PORT_READ=5433", "TTORCH_ROUTER_PORT_6432_TCP_PROTO=tcp"),
                     OK);
    assert_int_equal(settings.port, 5432);
}

static void test_mistakes(void **state) {
    (void)state;
    static const struct {
        char *variable;
        const char *text, *hint;
    } cases[] = {
        {"TTORCH_ROUTER_PORT=65536", "TTORCH_ROUTER_PORT: must be a number from 1 to 65535", ""},
        {"TTORCH_ROUTER_PORT=5433", "are both 5433", "another port"},
        {"TTORCH_ROUTER_MAX_CONNECTIONS=0", "from 1 to 50000", ""},
        {"TTORCH_ROUTER_HOLD=soon", "must be a duration", ""},
        {"TTORCH_ROUTER_LISTEN=::1,127.0.0.1:5432", "entry 2 is not an IP address", "without a port"},
        {"TTORCH_ROUTER_LISTEN=::1,::2,::3,::4,::5,::6,::7,::8,::9", "more than 8", "*"},
        {"TTORCH_ROUTER_MEMBER=m2", "unknown setting TTORCH_ROUTER_MEMBER", "Did you mean TTORCH_ROUTER_MEMBERS?"},
        {"TTORCH_ROUTER_TOKEN_FILE=/nowhere", "are both set", "Remove one"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(READ(NEEDED, cases[i].variable), FAILED);
        if (strstr(error.text, cases[i].text) == NULL || strstr(error.hint, cases[i].hint) == NULL)
            fail_msg("%s: %s (%s)", cases[i].variable, error.text, error.hint);
    }
    assert_int_equal(READ("TTORCH_ROUTER_TOKEN=secret"), FAILED);
    assert_string_equal(error.text, "TTORCH_ROUTER_MEMBERS is not set");
    assert_int_equal(READ("TTORCH_ROUTER_MEMBERS=m1"), FAILED);
    assert_non_null(strstr(error.hint, "ttorch router add"));
}

static void test_token_file(void **state) {
    (void)state;
    char path[] = "/tmp/tt-token-XXXXXX";
    close(mkstemp(path));
    assert_int_equal(file_write(path, 0600, "\xEF\xBB\xBF secret \r\n", &error), OK);
    status read = READ("TTORCH_ROUTER_MEMBERS=m1", STR_FORMAT("TTORCH_ROUTER_TOKEN_FILE=%s", path));
    unlink(path);
    assert_int_equal(read, OK);
    assert_string_equal(settings.token, "secret");
}

static const struct router_state example = {
    .listen = {{"127.0.0.1", "::1"}, 2},
    .port = 5432,
    .read_port = 5433,
    .token_check = UINT32_MAX,
    .has_routes = true,
    .routes = {.cluster_id = UINT64_MAX - 1,
               .cluster_name = "shop",
               .fresh = true,
               .epoch = 7,
               .index = 99,
               .primary = "m1",
               .servers_count = 2,
               .servers = {{"m1", "db1.example.org", 5432, "10.0.0.1"}, {"m2", "fd00::2", 5434, "", true}},
               .sources_count = 1,
               .sources = {{"m1", "db1.example.org", 7432}},
               .read_primary = true,
               .database = "sh\"op",
               .user = "app",
               .options = "sslmode=require"},
    .heard = {"m1"},
    .heard_count = 1,
    .trouble = "none",
    .report = {.version = "0.4.0", .writers = 1, .readers = 2, .held = 3, .limit = 4, .refused = 5},
};

static void test_state_is_read_as_written(void **state) {
    (void)state;
    static struct router_state read;
    char *text = router_state_format(&example);
    assert_int_equal(router_state_parse(&read, text, &error), OK);
    char *again = router_state_format(&read);
    assert_string_equal(again, text);
    assert_true(read.routes.cluster_id == UINT64_MAX - 1 && read.routes.servers[1].reads && read.report.refused == 5);
    assert_string_equal(read.routes.database, "sh\"op");
    strstr(text, "db1.example")[3] = ' ';
    assert_int_equal(router_state_parse(&read, text, &error), FAILED);
    assert_int_equal(router_state_parse(&read, "", &error), FAILED);
    free(text);
    free(again);
}

static void test_running_mark_ends_with_its_descriptor(void **state) {
    (void)state;
    char directory[] = "/tmp/tt-router-XXXXXX";
    assert_non_null(mkdtemp(directory));
    int mark = router_state_mark_running(directory);
    assert_true(router_state_is_running(directory));
    close(mark);
    assert_false(router_state_is_running(directory));
    rmdir(directory);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_values_as_people_save_them),
        cmocka_unit_test(test_variables_of_a_kubernetes_service_are_skipped),
        cmocka_unit_test(test_mistakes),
        cmocka_unit_test(test_token_file),
        cmocka_unit_test(test_state_is_read_as_written),
        cmocka_unit_test(test_running_mark_ends_with_its_descriptor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
