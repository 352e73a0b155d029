/* Settings from environment variables. */
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "config/container/defaults.h"
#include "config/edit.h"
#include "config/members.h"
#include "tests/unit/config_world.h"

#define KEY   "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define ALONE "TTORCH_CLUSTER=shop", "TTORCH_MEMBER=db1", "TTORCH_POSTGRESQL_DATA_DIRECTORY=/pg"
/* A member that needs no PostgreSQL, so that ttorchd's own way to load depends on nothing of this machine. */
#define WITNESS \
    "TTORCH_CLUSTER=shop", "TTORCH_MEMBER=w", "TTORCH_MEMBERS=db1=127.0.0.1,w=127.0.0.2", "TTORCH_MEMBERS_W_WITNESS=on"
#define USE(...) variables_read((char *const *)(const char *const[]){__VA_ARGS__, NULL}, name_file)

static char directory[64], file[96];
static struct config *config;
static struct lines lines;

static const char *name_file(void) { return file; }

static int begin(void **state) {
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/ttorch-variables-XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(file, sizeof file, "%s/ttorch.yaml", directory);
    config = config_new();
    return 0;
}

static int end(void **state) {
    (void)state;
    variables_drop();
    lines_free(&lines);
    lines.count = 0;
    free(config);
    unlink(file);
    unlink(STR_FORMAT("%s/secret", directory));
    unlink(STR_FORMAT("%s/cluster.settings", directory));
    return rmdir(directory);
}

static void write_text(const char *path, const char *text) { assert_int_equal(file_write(path, 0600, text, NULL), OK); }

static void load_good(void) {
    if (config_load_for_client(config, file, collect, &lines) != OK)
        fail_msg("%s", lines.text[0]);
}

static const char *sample_of(const struct setting *setting) {
    if (setting->standard != NULL && setting->standard[0] != '<')
        return setting->standard[0] != '\0' ? setting->standard : "''";
    return "x";
}

static void test_every_setting_has_its_own_variable(void **state) {
    char key[KEY_TEXT_MAX], name[VARIABLE_NAME_MAX];
    unsigned count;
    (void)state;
    for (const struct setting *setting = settings; setting < settings + settings_count; setting++) {
        USE(STR_FORMAT("%s=%s", variable_name(setting_key(setting, "db-1", key, sizeof key), name),
                       sample_of(setting)));
        const struct variable *list = variables_of(file, &count);
        assert_int_equal(count, 1);
        assert_ptr_equal(list[0].setting, setting);
        assert_string_equal(variables_find(file, key), name);
        assert_true(setting->type != &value_secret_path || strcmp(name + strlen(name) - 5, "_FILE") == 0);
    }
}

static void test_variables_alone_are_enough(void **state) {
    (void)state;
    USE("TTORCH_MEMBERS_DB_2_PRIORITY=7", "TTORCH_MEMBERS_W_WITNESS=true", ALONE,
        "TTORCH_MEMBERS= db1.example.org, db-2=fd00::2 w\r", "TTORCH_LEASE=\"3s\"",
        "TTORCH_MAX_LOSS=", "TTORCH_POSTGRESQL_PARAMETERS=work_mem: 16MB\npg_stat_statements.max: 100\n",
        "TTORCH_POSTGRESQL_HBA=host all a all md5\nhost all b all md5", "TTORCH_PUBLISH_DATABASE=a: #b",
        "TTORCH_DNS_ZONE=db.test", "TTORCH_DNS_LISTEN=10.0.0.1,10.0.0.2");
    load_good();
    const struct config_member *second = config_find_member(config, "db-2");
    assert_string_equal(config->members[config->self].peer_host, "db1.example.org");
    assert_int_equal(config->members[config->self].peer_port, 7432);
    assert_string_equal(second->postgres_host, "fd00::2");
    assert_int_equal(second->postgres_port, 5432);
    assert_int_equal(second->priority, 7);
    assert_false(config_member_has_data(config_find_member(config, "w")));
    assert_int_equal(config->lease_ms, 3000);
    assert_int_equal(config->max_loss_bytes, 16 << 20);
    assert_string_equal(config->postgresql.all.list[0].name, "pg_stat_statements.max");
    assert_int_equal(config->postgresql.hba.count, 2);
    assert_string_equal(config->publish.database, "a: #b");
    assert_string_equal(config->dns.listen, "10.0.0.1, 10.0.0.2");
    USE(ALONE, "TTORCH_MEMBERS=db1", "TTORCH_POSTGRESQL_HBA=host all a all md5");
    load_good();
    assert_string_equal(config->postgresql.hba.list[0], "host all a all md5");
}

static void test_variables_override_the_file_and_the_cluster(void **state) {
    (void)state;
    write_text(file,
               STR_FORMAT(BASE "lease: 4s\ndata_directory: %s\npostgresql: {data_directory: /pg, parameters: {a: 1}}\n",
                          directory));
    write_text(STR_FORMAT("%s/cluster.settings", directory), "all read.max_lag 5s\nall drain_timeout 1s\n");
    USE("TTORCH_LEASE=3s", "TTORCH_READ_MAX_LAG=7s", "TTORCH_POSTGRESQL_PARAMETERS={b: 2}",
        "TTORCH_MEMBERS_M1_PEER=[fd00::1]:1");
    load_good();
    assert_int_equal(config->lease_ms, 3000);
    assert_int_equal(config->read.max_lag_ms, 7000);
    assert_int_equal(config->drain_timeout_ms, 1000);
    assert_int_equal(config->postgresql.all.count, 1);
    assert_string_equal(config->postgresql.all.list[0].name, "b");
    assert_string_equal(config->members[0].peer_host, "fd00::1");

    char value[16], *text = variables_own_text(file, NULL);
    assert_true(settings_look(text, "read.max_lag", value, sizeof value));
    assert_string_equal(value, "7s");
    free(text);
    parse_good(config, BASE DATA); /* another file */
    assert_int_equal(config->lease_ms, 2000);
}

static void test_a_complaint_names_the_variable(void **state) {
    static const struct {
        const char *variable, *complaint;
    } rows[] = {
        {"TTORCH_LEASE=1ms", "TTORCH_LEASE: lease: must be from 500ms"},
        {"TTORCH_LAESE=3s", "TTORCH_LAESE: unknown variable + Did you mean TTORCH_LEASE?"},
        {"TTORCH_lease=3s", "TTORCH_lease: unknown variable + Did you mean TTORCH_LEASE?"},
        {"TTORCH_POSTGRESQL_MORE_SOCKET_DIRECTORY=/a", "Did you mean TTORCH_POSTGRESQL_MORE_SOCKET_DIRECTORIES?"},
        {"TTORCH_MEMBERS_DB1_PRIORTY=1", "Did you mean TTORCH_MEMBERS_DB1_PRIORITY?"},
        {"TTORCH_MEMBERS_DB9_PRIORITY=1", "TTORCH_MEMBERS_DB9_PRIORITY: \"db9\" is not in the list of members"},
        {"TTORCH_MEMBERS_DB1_PEER=127.0.0.2:7432",
         "TTORCH_MEMBERS_DB1_PEER: members.db1.peer: members.w.peer has the same"},
        {"TTORCH_POSTGRESQL_PARAMETERS=work_mem=1MB", "TTORCH_POSTGRESQL_PARAMETERS: postgresql.parameters: expected"},
        {"TTORCH_POSTGRESQL_PARAMETERS={fsync: off}",
         "TTORCH_POSTGRESQL_PARAMETERS: postgresql.parameters: fsync cannot"},
        {"TTORCH_POSTGRESQL_PARAMETERS={a: b", "TTORCH_POSTGRESQL_PARAMETERS: line "},
        {"TTORCH_POSTGRESQL_PARAMETERS={max_connections:200}", "+ \"max_connections\" has none. Write a space"},
        {"TTORCH_POSTGRESQL_PARAMETERS_MAX_CONNECTIONS=200", "unknown variable + Set all parameters in one"},
        {"TTORCH_PUBLISH_USER=\xff", "TTORCH_PUBLISH_USER: "},
        {"TTORCH_PROBE_TIMEOUT=500ms", "TTORCH_PROBE_TIMEOUT: probe.timeout (500 ms) must be longer"},
        {"TTORCH_ALERTS_WEBHOOK=secret", "TTORCH_ALERTS_WEBHOOK: alerts.webhook: expected"},
        {"TTORCH_ALERTS_KEY_FILE=/nowhere", "TTORCH_ALERTS_KEY_FILE: could not read \"/nowhere\""},
        {"TTORCH_KEY_FILE=/nowhere", "TTORCH_KEY_FILE: key_file: \"/nowhere\" cannot be read"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct lines told = {0};
        USE(WITNESS, rows[i].variable);
        assert_int_equal(config_load(config, file, collect, &told), FAILED);
        if (told.count != 1 || strstr(told.text[0], rows[i].complaint) == NULL ||
            strstr(told.text[0], "secret\"") != NULL)
            fail_msg("%s: %u: %s", rows[i].variable, told.count, told.text[0]);
        lines_free(&told);
    }
}

static void test_what_is_missing_is_named_as_a_variable(void **state) {
    (void)state;
    USE("TTORCH_MEMBERS=db1", "TTORCH_MEMBER=db1", "TTORCH_CLUSTER=shop");
    assert_int_equal(config_load_for_client(config, file, collect, &lines), FAILED);
    assert_non_null(strstr(
        lines.text[0], "variables: postgresql.data_directory is missing + Set TTORCH_POSTGRESQL_DATA_DIRECTORY to"));
    USE(ALONE, "TTORCH_MEMBERS=10.0.0.1");
    assert_int_equal(config_load_for_client(config, file, collect, &lines), FAILED);
    assert_non_null(strstr(lines.text[1], "TTORCH_MEMBERS: expected HOST or NAME=HOST, found \"10.0.0.1\""));
    assert_int_equal(lines.count, 2);
    USE(ALONE, "TTORCH_MEMBERS=db1,db1.example.org");
    assert_int_equal(config_load_for_client(config, file, collect, &lines), FAILED);
    assert_non_null(strstr(lines.text[2], "TTORCH_MEMBERS: the member db1 occurs twice"));
}

static void test_variables_of_others_change_nothing(void **state) {
    unsigned count;
    (void)state;
    USE("TTORCH_SERVICE_HOST=10.0.0.1", "TTORCH_PORT=tcp://10.0.0.1:5432", "TTORCH_PORT_5432_TCP_PORT=5432",
        "TTORCH_HTTP_PORT=tcp://10.0.0.1:80", "TTORCH_DNS_PORT=udp://10.0.0.1:53", "TTORCH_ROUTER_TOKEN=x",
        "TTORCH_POSTGRES=/a", "TTORCH_RELEASE=trixie", "TTORCH_BUILD=b", "TTORCH_PLACE=/a", "TTORCH_TEST=/a",
        "TTORCH_ISOLATED=1", "TTORCH_OWN_MEMORY=1", "TTORCH_NEIGHBOURS=/a", "TTORCH_ROOTS=/a", "TTORCH_BUG=1",
        "TTORCH_CLOCK=/a", "TTORCH_DEMO=1", "TTORCH_ROUNDS=1", "TTORCHD=/a");
    (void)variables_of(file, &count);
    variables_tell_ignored(collect, &lines);
    assert_int_equal(count + lines.count, 0);

    write_text(file, BASE DATA);
    USE("TTORCH_EPOCH=3", "TTORCH_CLUSTER=other", "TTORCH_MEMBER=m7", "TTORCH_USER=app"); /* as a hook gets them */
    load_good();
    assert_string_equal(config->member, "m1");
    assert_null(variables_find(file, NULL));

    USE("TTORCH_LAESE=3s"); /* on a host that uses no variables */
    variables_tell_ignored(collect, &lines);
    (void)variables_of(file, &count);
    assert_int_equal(count, 0);
    assert_string_equal(lines.text[0],
                        "TTORCH_LAESE: unknown variable, which ttorchd ignores + Did you mean TTORCH_LEASE?");
}

static void test_a_secret_comes_from_a_file_as_people_save_it(void **state) {
    const char *path = STR_FORMAT("%s/secret", directory);
    (void)state;
    write_text(path, "\xEF\xBB\xBFhttps://chat.example.org/abc \r\n");
    USE(WITNESS, STR_FORMAT("TTORCH_ALERTS_WEBHOOK_FILE=%s", path));
    assert_int_equal(config_load(config, file, collect, &lines), OK);
    assert_string_equal(config->alerts.webhook, "https://chat.example.org/abc");
    USE(WITNESS, STR_FORMAT("TTORCH_ALERTS_WEBHOOK_FILE=%s", path), "TTORCH_ALERTS_WEBHOOK=https://a.example.org");
    assert_int_equal(config_load(config, file, collect, &lines), FAILED);
    assert_non_null(strstr(lines.text[0], "TTORCH_ALERTS_WEBHOOK: TTORCH_ALERTS_WEBHOOK_FILE is set too"));
}

static void test_secrets_leave_the_environment(void **state) {
    static const char *const entries[] = {WITNESS, "TTORCH_KEY=" KEY, "TTORCH_ALERTS_KEY=" KEY};
    (void)state;
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++)
        setenv(STR_FORMAT("%.*s", (int)strcspn(entries[i], "="), entries[i]), strchr(entries[i], '=') + 1, 1);
    for (unsigned process = 0; process < 2; process++) { /* ttorchd, and a `ttorch` that inherits its environment */
        variables_take(name_file);
        for (char **at = environ; *at != NULL; at++)
            assert_null(strstr(*at, KEY));
        assert_int_equal(config_load(config, file, collect, &lines), OK);
        assert_string_equal(config->alerts.key, KEY);
        char *key = file_read(config->key_file);
        assert_string_equal(key, KEY "\n");
        free(key);
    }
}

static void test_the_list_of_members_in_a_variable_is_not_written_to_a_file(void **state) {
    const struct config_member members[] = {{"db1", "db1", 7432, "db1", 5432}, {"db2", "db2", 7432, "db2", 5432}};
    struct error error;
    bool changed = true;
    (void)state;
    USE(ALONE, "TTORCH_MEMBERS=db1");
    assert_int_equal(members_complete(file, &(struct members_change){members, 1}, &changed, &error), OK);
    assert_false(changed);
    assert_int_equal(members_complete(file, &(struct members_change){members, 2}, &changed, &error), FAILED);
    assert_non_null(strstr(error.text, "make it name db1, db2"));
    assert_false(file_exists(file));
}

static void test_a_container_has_defaults(void **state) {
    (void)state;
    setenv("PGDATA", "/var/lib/postgresql/18/docker/", 1);
    setenv("POSTGRES_USER", "app", 1);
    USE("TTORCH_CONTAINER=1", "TTORCH_MEMBERS=db1", "TTORCH_MEMBER=db1");
    container_add_defaults();
    load_good();
    assert_string_equal(config->cluster, "main");
    assert_string_equal(config->postgresql.data_directory, "/var/lib/postgresql/18/docker");
    assert_string_equal(config->data_directory, "/var/lib/postgresql/18/ttorch");
    assert_string_equal(config->postgresql.superuser, "app");
    assert_string_equal(config->publish.database, "app");

    setenv("PGDATA", "/proc", 1); /* a mount point on every machine */
    write_text(file, "cluster: shop\n");
    USE("TTORCH_CONTAINER=1", "TTORCH_MEMBERS=db1", "TTORCH_MEMBER=db1");
    container_add_defaults();
    load_good();
    assert_string_equal(config->cluster, "shop");
    assert_string_equal(config->postgresql.data_directory, "/proc/pgdata");
    assert_string_equal(config->data_directory, "/proc/ttorch");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_every_setting_has_its_own_variable),
        TEST(test_variables_alone_are_enough),
        TEST(test_variables_override_the_file_and_the_cluster),
        TEST(test_a_complaint_names_the_variable),
        TEST(test_what_is_missing_is_named_as_a_variable),
        TEST(test_variables_of_others_change_nothing),
        TEST(test_a_secret_comes_from_a_file_as_people_save_it),
        TEST(test_secrets_leave_the_environment),
        TEST(test_the_list_of_members_in_a_variable_is_not_written_to_a_file),
        TEST(test_a_container_has_defaults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
