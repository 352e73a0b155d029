/* config/: the files that a configuration names, and itself as a file. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/platform/platform.h"
#include "tests/unit/config_world.h"

static char directory[] = "/tmp/ttorch-config.XXXXXX";

static int make_directory(void **state) {
    (void)state;
    return mkdtemp(directory) == NULL;
}

static int remove_directory(void **state) {
    (void)state;
    char command[128];
    snprintf(command, sizeof command, "rm -rf %s", directory);
    return system(command);
}

static const char *path_of(const char *name) {
    static char path[128];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return path;
}

static void write_file(const char *name, const char *text, mode_t mode) {
    FILE *out = fopen(path_of(name), "w");
    assert_non_null(out);
    fputs(text, out);
    fclose(out);
    assert_int_equal(chmod(path_of(name), mode), 0);
}

/* Loads `path`; returns what is said after "PATH:", or NULL if it is good. */
static const char *load_file(const char *path, struct config *config) {
    static char said[1024];
    struct lines lines = {0};
    said[0] = '\0';
    status loaded = config_load(config, path, collect, &lines);
    assert_int_equal(loaded == OK, lines.count == 0);
    if (lines.count > 0) {
        assert_int_equal(strncmp(lines.text[0], path, strlen(path)), 0);
        snprintf(said, sizeof said, "%s", lines.text[0] + strlen(path) + 1);
    }
    assert_true(lines.count <= 1);
    lines_free(&lines);
    return loaded == OK ? NULL : said;
}

static void test_files_that_are_none(void **state) {
    (void)state;
    struct config *config = config_new();
    char path[128];
    snprintf(path, sizeof path, "%s", path_of("none.yaml"));
    assert_string_equal(load_file(path, config),
                        "1:1: could not read the settings file: No such file or directory + Make the file readable for "
                        "this user, or name another one with --config.");
    assert_string_equal(load_file(directory, config),
                        "1:1: could not read the settings file: it is not a regular file + Make the file readable for "
                        "this user, or name another one with --config.");
    snprintf(path, sizeof path, "%s", path_of("fifo"));
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_non_null(load_file(path, config));
    char *large = repeated("", "#%u\n", 200000, "");
    write_file("large.yaml", large, 0600);
    snprintf(path, sizeof path, "%s", path_of("large.yaml"));
    assert_string_equal(load_file(path, config), "1:1: the settings file has more than 1048576 bytes");
    free(large);
    free(config);
}

static void write_config(const char *password_file) {
    char text[512];
    snprintf(text, sizeof text,
             LOCAL_BASE "postgresql: {data_directory: /pg, bin_directory: /b}\nreplication: {password_file: %s}\n",
             path_of(password_file));
    write_file("c.yaml", text, 0644);
}

static bool begins(const char *said, const char *expected) {
    if (strncmp(said, expected, strlen(expected)) == 0)
        return true;
    print_error("said:     %s\nexpected: %s\n", said, expected);
    return false;
}

static void test_password_file(void **state) {
    (void)state;
    static const struct {
        const char *text;
        mode_t mode;
        const char *said; /* NULL = good */
    } rows[] = {{"secret\n", 0600, NULL},
                {"secret", 0400, NULL},
                {"secret\n", 0640, "has mode 0640, so other users can read it"},
                {"secret\n", 0604, "has mode 0604, so other users can read it"},
                {"", 0600, "has an empty first line + Write the password there."},
                {"\nsecret\n", 0600, "has an empty first line + Write the password there."}};
    struct config *config = config_new();
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char expected[512], path[128];
        write_file("password", rows[i].text, rows[i].mode);
        write_config("password");
        snprintf(path, sizeof path, "%s", path_of("c.yaml"));
        snprintf(expected, sizeof expected, "5:30: replication.password_file: \"%s/password\" %s", directory,
                 rows[i].said);
        const char *said = load_file(path, config);
        if (rows[i].said == NULL)
            assert_null(said);
        else {
            assert_non_null(said);
            assert_true(begins(said, expected)); /* a hint that names the path may follow */
        }
        unlink(path_of("password"));
    }
    free(config);
}

static void test_key_file(void **state) {
    static const char key[] = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\n";
    static const struct {
        const char *text;
        mode_t mode;
        const char *said; /* NULL = good */
    } rows[] = {{key, 0600, NULL},
                {key, 0440, "has mode 0440, so other users can read it"},
                {"secret\n", 0600, "line 1: expected 64 hexadecimal digits, as \"ttorch key\" creates them"}};
    struct config *config = config_new();
    char text[512], path[128], expected[512];
    (void)state;
    write_file("password", "secret", 0600);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        write_file("key", rows[i].text, rows[i].mode);
        snprintf(text, sizeof text,
                 BASE
                 "postgresql: {data_directory: /pg, bin_directory: /b}\nreplication: {password_file: %s/password}\n"
                 "key_file: %s/key\n",
                 directory, directory);
        write_file("c.yaml", text, 0644);
        snprintf(path, sizeof path, "%s", path_of("c.yaml"));
        snprintf(expected, sizeof expected, "6:11: key_file: \"%s/key\" %s", directory, rows[i].said);
        const char *said = load_file(path, config);
        if (rows[i].said == NULL)
            assert_null(said);
        else
            assert_true(begins(said, expected));
        unlink(path_of("key"));
    }
    assert_non_null(load_file(path, config)); /* it was there a moment ago */
    write_config("password");                 /* nobody but this machine is a member */
    assert_null(load_file(path, config));
    assert_string_equal(config->key_file, "");
    free(config);
}

static void test_password_file_missing(void **state) {
    (void)state;
    struct config *config = config_new();
    struct lines lines = {0};
    char path[128], expected[512];
    write_config("nowhere");
    snprintf(path, sizeof path, "%s", path_of("c.yaml"));
    snprintf(expected, sizeof expected,
             "5:30: replication.password_file: \"%s/nowhere\" cannot be read: No such file or directory + Create the "
             "file with mode 0600, and write the password into it.",
             directory);
    assert_string_equal(load_file(path, config), expected);
    assert_int_equal(config_load_for_client(config, path, collect, &lines), OK); /* the client does not look */
    assert_int_equal(lines.count, 0);
    free(config);
}

/* ttorchd also reads these files, and refuses what is no certificate. test_api_tls.c has good ones. */
static void test_certificate_files(void **state) {
    (void)state;
    static const struct {
        mode_t mode; /* of the key */
        const char *said;
    } rows[] = {{0600, "4:26: http.certificate_file: \"%s/c.pem\" contains no certificate in PEM format"},
                {0640, "5:13: http.key_file: \"%s/c.key\" has mode 0640, so other users can read it"}};
    struct config *config = config_new();
    char text[512], path[128], expected[256];
    write_file("password", "secret", 0600);
    write_file("c.pem", "nonsense", 0644);
    snprintf(text, sizeof text,
             LOCAL_BASE
             "http: {certificate_file: %s/c.pem,\n  key_file: %s/c.key}\n"
             "postgresql: {data_directory: /pg, bin_directory: /b}\nreplication: {password_file: %s/password}\n",
             directory, directory, directory);
    write_file("c.yaml", text, 0644);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        write_file("c.key", "nonsense", rows[i].mode);
        snprintf(path, sizeof path, "%s", path_of("c.yaml"));
        snprintf(expected, sizeof expected, rows[i].said, directory);
        const char *said = load_file(path, config);
        assert_non_null(said);
        if (strncmp(said, expected, strlen(expected)) != 0)
            fail_msg("%s", said);
        unlink(path_of("c.key"));
    }
    unlink(path_of("c.pem"));
    unlink(path_of("password"));
    free(config);
}

static void make_program(const char *version) {
    char name[64];
    snprintf(name, sizeof name, "usr/lib/postgresql/%s", version);
    mkdir(path_of(name), 0755);
    snprintf(name, sizeof name, "usr/lib/postgresql/%s/bin", version);
    mkdir(path_of(name), 0755);
    snprintf(name, sizeof name, "usr/lib/postgresql/%s/bin/postgres", version);
    write_file(name, "", 0755);
}

static void test_programs(void **state) {
    (void)state;
    char found[256], data[128], *path = strdup(getenv("PATH"));
    platform_root = directory;
    setenv("PATH", "", 1);
    assert_int_equal(system(STR_FORMAT("/bin/mkdir -p %s/usr/lib/postgresql", directory)), 0);
    snprintf(data, sizeof data, "%s", path_of("data"));
    assert_false(programs_find(data, found, sizeof found));
    make_program("9.6");
    make_program("15");
    make_program("14");
    assert_true(programs_find(data, found, sizeof found));
    assert_string_equal(found, path_of("usr/lib/postgresql/15/bin")); /* the newest, as a number */
    assert_int_equal(mkdir(data, 0700), 0);
    write_file("data/PG_VERSION", "14\n", 0600);
    assert_true(programs_find(data, found, sizeof found));
    assert_string_equal(found, path_of("usr/lib/postgresql/14/bin")); /* that of the data directory */
    write_file("data/PG_VERSION", "13\n", 0600);
    assert_true(programs_find(data, found, sizeof found));
    assert_string_equal(found, path_of("usr/lib/postgresql/15/bin"));
    platform_root = "";
    setenv("PATH", path, 1);
    free(path);
}

/* A change for all members, tried by one whose own file has that setting. Another host may have none. */
static void test_common_settings(void **state) {
    (void)state;
    static const struct {
        const char *change, *why; /* NULL: it is taken */
    } rows[] = {
        {"+all read.max_lag 5s\n-all read.max_lag_bytes\n+all work_mem 1MB\n", NULL},
        {"+all read.max_lag 5s,durability=strict\n", "read.max_lag: expected a duration"},
        {"+all publish.libpq 16\n+@m2 read.max_lag soon\n", "read.max_lag: expected a duration"},
        {"+all publish.options connect_timeout=3 sslmode=verify-ca sslnegotiation=direct keepalives=1\n", NULL},
        {"+all publish.options sslmode=verify_full\n", "publish.options: invalid sslmode \"verify_full\"; use one of"},
        {"+all publish.options sslmode=verify\n", "invalid sslmode"},
        {"+all publish.options ssl_mode=verify-full\n", "no parameter ssl_mode; did you mean sslmode?"},
        {"+all publish.options connect_timeout=3s\n", "without a unit"},
        {"+all publish.options sslrootcert=system sslmode=require\n", "requires sslmode=verify-full"},
    };
    struct error error;
    write_file("password", "secret", 0600);
    char text[1024];
    snprintf(text, sizeof text, LOCAL_BASE DATA "read: {max_lag: 2s}\nreplication: {password_file: %s}\n",
             path_of("password"));
    write_file("c.yaml", text, 0644);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        error.text[0] = '\0';
        status result = config_try_common(path_of("c.yaml"), "all read.max_lag 5s\n", rows[i].change, &error);
        if (rows[i].why == NULL ? result != OK && error.text[0] != '\0' : strstr(error.text, rows[i].why) == NULL)
            fail_msg("row %zu: %s", i, error.text);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_files_that_are_none),   cmocka_unit_test(test_password_file),
        cmocka_unit_test(test_password_file_missing), cmocka_unit_test(test_key_file),
        cmocka_unit_test(test_certificate_files),     cmocka_unit_test(test_programs),
        cmocka_unit_test(test_common_settings),
    };
    return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
