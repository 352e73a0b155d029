/* Files with one secret, and variables that are for other programs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/redact.h"
#include "base/secret.h"

typedef status reader(char *ret_secret, size_t size, const char *path, struct error *error);

static const struct row {
    reader *read;
    const char *text, *secret; /* NULL: refused */
} rows[] = {
    {secret_read, "hello\n", "hello"},
    {secret_read, "\xEF\xBB\xBFhe llo \r\nmore", "he llo "},
    {secret_read, "\nhello", NULL},
    {secret_read, "\xFF\xFEh", NULL},
    {secret_read, "12345678901234567890123456789012", NULL},
    {secret_read_tsig, "c2VjcmV0\r\n", "c2VjcmV0"},
    {secret_read_tsig, "key \"ttorch\" {\n\talgorithm hmac-sha256;\n\tsecret \"c2VjcmV0\";\n};\n", "c2VjcmV0"},
    {secret_read_tsig, "key ttorch { secret c2VjcmV0; };", "c2VjcmV0"},
    {secret_read_tsig, "not base64", NULL},
    {secret_read_tsig, "c2Vjc", NULL},
};

static void test_files(void **state) {
    (void)state;
    char path[] = "/tmp/ttorch-secret-XXXXXX", secret[32];
    struct error error;
    close(mkstemp(path));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        FILE *out = fopen(path, "w");
        fputs(rows[i].text, out);
        fclose(out);
        status result = rows[i].read(secret, sizeof secret, path, &error);
        if ((result == OK) != (rows[i].secret != NULL) || (result == OK && strcmp(secret, rows[i].secret) != 0))
            fail_msg("%s", rows[i].text);
    }
    unlink(path);
    assert_int_equal(secret_read(secret, sizeof secret, path, &error), FAILED);
}

static void test_environment(void **state) {
    (void)state;
    setenv("PGHOST", "elsewhere", 1);
    setenv("PGSERVICE", "prod", 1);
    setenv("PG_BIN", "/x", 1);
    setenv("PGCONNECT_TIMEOUT", "1", 1);
    setenv("PGBACKREST_STANZA", "main", 1);
    setenv("PGPASSFILE", "/home/ops/.pgpass", 1);
    setenv("LANGUAGE", "de", 1);
    environment_clean();
    assert_null(getenv("LANGUAGE"));
    assert_null(getenv("PGCONNECT_TIMEOUT"));
    assert_string_equal(getenv("PGBACKREST_STANZA"), "main"); /* for archive_command */
    assert_null(getenv("PGHOST"));
    assert_null(getenv("PGSERVICE"));
    assert_string_equal(getenv("PG_BIN"), "/x");
    assert_null(getenv("PGPASSFILE"));
    environment_give_login_back(); /* psql connects as the caller */
    assert_string_equal(getenv("PGPASSFILE"), "/home/ops/.pgpass");
    assert_null(getenv("PGHOST"));
    unsetenv("PGPASSFILE");
}

static void test_secrets_are_hidden(void **state) {
    static const struct {
        void (*redact)(char *text);
        const char *text, *shown;
    } texts[] = {
        {redact_text, "hook https://chat.example/a/b?c=d: failed", "hook https://chat.example/***: failed"},
        {redact_text, "http://bot:word@chat.example:80", "http://***@chat.example:80"},
        {redact_text, "https://bot:wo/rd@chat.example/a", "https://***"},
        {redact_text, "https://chat.example/first@second/third", "https://***"},
        {redact_text, "s3://key:wo/rd@backups/shop", "s3://***@backups/shop"},
        {redact_text, "PGPASSWORD=word psql", "PGPASSWORD=*** psql"},
        {redact_text, "ldapbindpasswd=\"two words\" ldapport=1", "ldapbindpasswd=\"***\" ldapport=1"},
        {redact_text, "reverted restore_command = 'a ''b'' c' (ALTER", "reverted restore_command = '***' (ALTER"},
        {redact_text, "primary_conninfo = 'cut sho\\", "primary_conninfo = '***"},
        {redact_text, "Authorization: Bearer word", "Authorization: Bearer ***"},
        {redact_text, "token=a key= ://", "token=* key= ***"},
        {redact_text, "synchronous_commit = 'off'", "synchronous_commit = 'off'"},
        {redact_server_message, "syntax error at or near \"word\"", "syntax error at or near ***"},
        {redact_server_message, "value for parameter \"a\": \"b\" c\"", "value for parameter \"a\": ***"},
        {redact_server_message, "relation \"orders\" does not exist", "relation \"orders\" does not exist"},
        {redact_client_error, "card 4111 is blocked", ""},
        {redact_client_error, "permission denied for ann@example.org", ""},
        {redact_client_error, "cannot execute payment 7 for card 4111", ""},
        {redact_client_error, "invalid input syntax for type integer: \"4111x\"",
         "invalid input syntax for type integer: ***"},
        {redact_server_log, "STATEMENT:  INSERT INTO cards VALUES (4111)", "***"},
        {redact_server_log, "DETAIL:  Failed process was running: SELECT 4111", "DETAIL:  Failed process ***"},
        {redact_server_log, "FATAL:  command \"vault --token word\" failed", "FATAL:  command ***"},
        {redact_server_log, "{\"message\":\"command \\\"get word\\\" failed\"}", "{\"message\":\"command ***"},
        {redact_server_log, "value for \"x_command\": \"get w%rd\"", "value for \"x_command\": ***"},
        {redact_server_log, "FATAL:  Befehl »get word« fehlgeschlagen", "FATAL:  Befehl ***"},
        {redact_server_log, "FATAL:  orden \"get word\"", "FATAL:  orden ***"},
        {redact_server_log, ",FATAL,22023,\"a value for \"\"x\"\": \"\"get word\"\"\"",
         ",FATAL,22023,\"a value for \"\"x\"\": ***"},
        {redact_server_log, "could not access file \"x\"", "could not access file \"x\""},
        {redact_hba_error, "option not in name=value format: word", "option not in name=value format: ***"},
        {redact_hba_error, "could not parse RADIUS secret list \"a,,b\"", "could not parse RADIUS secret list ***"},
        {redact_hba_error, "end-of-line before role specification", "end-of-line before role specification"},
        {redact_hba_line, "ldap ldapbindpasswd=two words", "ldap ldapbindpasswd=***"},
        {redact_hba_line, "radius radiussecrets word", "radius radiussecrets ***"},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof texts / sizeof *texts; i++) {
        char *text = strdup(texts[i].text);
        texts[i].redact(text);
        assert_string_equal(text, texts[i].shown);
        free(text);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_files), cmocka_unit_test(test_environment),
                                       cmocka_unit_test(test_secrets_are_hidden)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
