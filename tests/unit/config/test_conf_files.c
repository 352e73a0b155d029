/* Settings files of PostgreSQL with all that they name, and the lines of pg_hba.conf that ttorch takes over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "config/server/conf_files.h"

static char top[] = "/tmp/ttorch-conf-XXXXXX";

static char *path_of(const char *name) {
    static char path[128];
    snprintf(path, sizeof path, "%s/%s", top, name);
    return path;
}

static void put(const char *name, const char *text) {
    struct error error;
    assert_int_equal(file_write(path_of(name), 0600, text, &error), OK);
}

static int begin(void **state) {
    (void)state;
    if (mkdtemp(top) == NULL || mkdir(path_of("conf.d"), 0700) != 0)
        return 1;
    put("base.conf", "work_mem = 7MB");
    put("conf.d/b.conf", "b = 1\n");
    put("conf.d/a.conf", "a = 1\ninclude_if_exists 'missing.conf'\n");
    put("conf.d/.hidden.conf", "c = 1\n");
    put("conf.d/d.txt", "d = 1\n");
    put("admins", "anna, \"Big Boss\" # two\n@more\n");
    put("more", "carl\n");
    put("nobody", "# none\n");
    put("round", "include 'round'\n");
    return 0;
}

static int end(void **state) {
    (void)state;
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", top);
    return system(command);
}

typedef char *gatherer(const char *path, const char *own_directory, struct error *error);

static char *gathered(gatherer *gather, const char *text, const char *own_directory, struct error *error) {
    put("main", text);
    char *found = gather(path_of("main"), own_directory, error), *plain = found;
    for (char *at = found; at != NULL && (at = strstr(at, "# from ")) != NULL;) /* with names that change */
        memmove(at, strchr(at, '\n') + 1, strlen(strchr(at, '\n') + 1) + 1);
    return plain;
}

static void test_gather(void **state) {
    (void)state;
    static const struct {
        gatherer *gather;
        const char *text, *result;
    } rows[] = {
        {conf_gather, "x = 1\nInclude = base.conf # ours\ny = 1\n", "x = 1\nwork_mem = 7MB\ny = 1\n"},
        {conf_gather, "include_dir 'conf.d'\r\n", "a = 1\nb = 1\n"},
        {conf_gather, "include '/x/ttorch.conf' # ttorch: managed line\n",
         "include '/x/ttorch.conf' # ttorch: managed line\n"},
        {conf_gather, "#include 'base.conf'\nincluded = 1", "#include 'base.conf'\nincluded = 1"},
        {hba_gather, "host shop @admins 10.0.0.0/8 md5 # @admins\n",
         "host shop anna,\"Big Boss\",carl 10.0.0.0/8 md5 # @admins\n"},
        {hba_gather, "host shop bob,@more all md5\nhost shop @nobody all md5\nhost a \"@more\" all md5\n",
         "host shop bob,carl all md5\nhost shop \"\" all md5\nhost a \"@more\" all md5\n"},
        {hba_gather, "include more\n", "carl\n"},
    };
    struct error error;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char *text = gathered(rows[i].gather, rows[i].text, NULL, &error);
        if (text == NULL || strcmp(text, rows[i].result) != 0)
            fail_msg("%s: %s", rows[i].text, text != NULL ? text : error.text);
        free(text);
    }
    char *text = gathered(conf_gather, "include 'base.conf'\n", top, &error);
    assert_string_equal(text, "include 'base.conf'\n"); /* it goes where this one goes */
    free(text);
    assert_null(gathered(conf_gather, "include 'missing.conf'\n", NULL, &error));
    assert_non_null(strstr(error.text, "missing.conf: No such file"));
    assert_null(gathered(conf_gather, "include 'round'\n", NULL, &error));
    assert_non_null(strstr(error.text, "includes itself"));
}

static void test_value(void **state) {
    (void)state;
    char value[64];
    put("main", "data_directory='/a'\n  Data_Directory = '/it''s' # here\nport=5433\n#port = 1\n");
    assert_true(conf_value(path_of("main"), "data_directory", value, sizeof value));
    assert_string_equal(value, "/it's");
    assert_true(conf_value(path_of("main"), "port", value, sizeof value));
    assert_string_equal(value, "5433");
    assert_false(conf_value(path_of("main"), "work_mem", value, sizeof value));
}

static void test_replication(void **state) {
    (void)state;
    char yaml[1024];
    struct error error;
    assert_int_equal(hba_replication("local replication all peer\n"
                                     "host replication all 127.0.0.1/32 trust\n"
                                     "host replication ttorch 10.0.0.0/8 md5\n"
                                     "host replication \"ttorch\" 10.0.0.0/8 md5\n"
                                     "host \"replication\" all 10.0.0.0/8 md5\n"
                                     "host all all 10.0.0.0/8 md5\n"
                                     "host replication barman, \"Night Backup\" 10.0.0.0 255.0.0.0 md5 # ours\n"
                                     "hostssl shop,replication \"all\" 10.1.0.0/16 \\\n cert map=\"a b\"\r\n"
                                     "hostssl shop,replication \"all\" 10.1.0.0/16 \\\n cert map=\"a b\"\r\n",
                                     "ttorch", yaml, sizeof yaml, &error),
                     OK);
    assert_string_equal(yaml, "\"host replication barman, \\\"Night Backup\\\" 10.0.0.0 255.0.0.0 md5\", "
                              "\"hostssl replication \\\"all\\\" 10.1.0.0/16  cert map=\\\"a b\\\"\"");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_gather), cmocka_unit_test(test_value),
                                       cmocka_unit_test(test_replication)};
    return cmocka_run_group_tests(tests, begin, end);
}
