/* Actions of `ttorch config`, with the daemon's answers and the writing of files replaced by the linker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/config/config_request.h"
#include "client/text.h"

#define COMMENT_BYTES 200000 /* a lost copy of the file stands out from the allocator's caches */

static char settings_file[] = "/tmp/test-config-verbs.XXXXXX";
static const char *overridden;
static json_int_t draft;
static unsigned writes;

const char *__wrap_cli_settings_file(void);
status __wrap_settings_write(const char *path, const char *text, struct error *error);
status __wrap_client_get(const struct client *client, const char *path, json_t **ret_json, struct error *error);
status __wrap_client_post(const struct client *client, const char *path, const json_t *body, json_t **ret_json,
                          struct error *error);

const char *__wrap_cli_settings_file(void) { return settings_file; }

status __wrap_settings_write(const char *path, const char *text, struct error *error) {
    (void)text;
    writes++;
    return error_set(error, "%s: No space left on device", path);
}

status __wrap_client_get(const struct client *client, const char *path, json_t **ret_json, struct error *error) {
    (void)client, (void)error;
    if (strcmp(path, "/v1/status") == 0)
        *ret_json = json_pack("{s:{s:b}}", "backup", "own_archive", false);
    else
        *ret_json = json_pack("{s:I, s:i, s:[{s:s, s:b, s:s}]}", "draft", draft, "trial", 1, "trials", "member", "m1",
                              "done", true, "overridden", overridden);
    return OK;
}

status __wrap_client_post(const struct client *client, const char *path, const json_t *body, json_t **ret_json,
                          struct error *error) {
    (void)client, (void)path, (void)error;
    draft = strcmp(text_of(body, "step"), "drop") == 0 ? 0 : number_of(body, "draft");
    *ret_json = json_pack("{s:i}", "number", 1);
    return OK;
}

static FILE *output;
static int saved_stdout;

static void capture_output(void) {
    fflush(stdout);
    output = tmpfile();
    saved_stdout = dup(STDOUT_FILENO);
    dup2(fileno(output), STDOUT_FILENO);
}

static void read_output(char *ret_text, size_t size) {
    fflush(stdout);
    dup2(saved_stdout, STDOUT_FILENO);
    close(saved_stdout);
    rewind(output);
    ret_text[fread(ret_text, 1, size - 1, output)] = '\0';
    fclose(output);
}

static size_t allocated_bytes(void) {
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

static int import(const char *settings) {
    char *text = NULL, printed[1024];
    size_t length;
    FILE *file = fopen(settings_file, "w");
    assert_non_null(file);
    fprintf(file, "#%*s\ndata_directory: %s.none\n%s", COMMENT_BYTES, "", settings_file, settings);
    fclose(file);
    struct config_request request = {.out = open_memstream(&text, &length), .written = &text};
    capture_output();
    int code = config_import(&request);
    read_output(printed, sizeof printed);
    fclose(request.out);
    free(text);
    return code;
}

static void test_a_failed_import_frees_the_file(void **state) {
    static const char *const files[] = {
        "cluster: shop\nmember: m1\nmembers: {m1: {peer: 127.0.0.1:7432, postgres: 127.0.0.1:5432}}\n"
        "postgresql: {data_directory: /srv/shop}\n",
        "cluster: [\n"};
    (void)state;
    close(mkstemp(settings_file));
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        size_t before = allocated_bytes();
        assert_int_equal(import(files[i]), EXIT_FAILED);
        assert_true(allocated_bytes() < before + COMMENT_BYTES / 2);
    }
    assert_int_equal(writes, 1);
    unlink(settings_file);
}

static void test_ttorch_overrides_only_archive_command(void **state) {
    static const struct {
        const char *overridden, *plan;
    } rows[] = {
        {"archive_command", "archive_command has no effect yet: ttorch sets it until \"ttorch backup disable\""},
        {"archive_timeout", "whose own settings file sets archive_timeout"},
        {"archive_command, archive_timeout", "whose own settings file sets archive_timeout.\n"},
        {"archive_timeout, archive_command", "archive_command has no effect yet: ttorch sets it until"},
    };
    char plan[1024];
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        overridden = rows[i].overridden;
        capture_output();
        int code = config_change_run(&(struct config_request){.dry_run = true},
                                     "+all archive_command true\n+all archive_timeout 300\n", "");
        read_output(plan, sizeof plan);
        assert_int_equal(code, EXIT_DONE);
        if (strstr(plan, rows[i].plan) == NULL)
            fail_msg("%s:\n%s", overridden, plan);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_failed_import_frees_the_file),
                                       cmocka_unit_test(test_ttorch_overrides_only_archive_command)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
