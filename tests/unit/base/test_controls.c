/* Names from a database stay text: on a terminal, in a line of the log, and in a command that is pasted into a shell.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/controls.h"
#include "base/person.h"
#include "base/terminal.h"

#define C1_CSI   "\xc2\x9b"
#define OVERRIDE "\xe2\x80\xae" /* U+202E, right to left */

static const struct {
    const char *text, *blanked, *shown;
} rows[] = {
    {"orders", "orders", "orders"},
    {"Bücher €𝄞", "Bücher €𝄞", "Bücher €𝄞"},
    {"B\374cher", "B\374cher", "B\374cher"}, /* LATIN1 */
    {"a\033[2Jb\177", "a [2Jb ", "a\\u001b[2Jb\\u007f"},
    {"a" C1_CSI "2J", "a 2J", "a\\u009b2J"},
    {"a\2332J", "a 2J", "a\\u009b2J"},
    {"a" OVERRIDE "z", "a z", "a\\u202ez"},
    {"cut\xe2\x80.", "cut\xe2 .", "cut\xe2\\u0080."},
    {"a\tb\nc\r\nd\re", "a b c  d e", "a\tb\nc\r\nd\\u000de"},
    {"it's $(true) `true` \"\\ *", "it's $(true) `true` \"\\ *", "it's $(true) `true` \"\\ *"},
    {"", "", ""},
};
#define ROWS (sizeof rows / sizeof *rows)

static void test_controls_become_spaces(void **state) {
    (void)state;
    for (size_t i = 0; i < ROWS; i++) {
        char *text = STR_FORMAT("%s", rows[i].text);
        controls_blank(text);
        assert_string_equal(text, rows[i].blanked);
        assert_int_equal(controls_occur(rows[i].text), strcmp(rows[i].text, rows[i].blanked) != 0);
    }
}

/* Byte by byte, so that each character is split between writes. */
static void test_a_guarded_stream_spells_them(void **state) {
    (void)state;
    for (size_t i = 0; i < ROWS; i++) {
        char *text;
        size_t length;
        FILE *memory = open_memstream(&text, &length), *out = terminal_guard(memory, _IONBF);
        for (const char *at = rows[i].text; *at != '\0'; at++)
            fputc(*at, out);
        fputs("\033[0m", terminal_raw(out));
        fclose(out);
        fclose(memory);
        assert_string_equal(text, STR_FORMAT("%s\033[0m", rows[i].shown));
        free(text);
    }
}

static void test_a_shell_reads_the_same_word(void **state) {
    (void)state;
    for (size_t i = 0; i < ROWS; i++) {
        char answer[128] = "";
        const char *word = SHELL_WORD(rows[i].text);
        assert_false(controls_occur(word));
        setenv("LINE", STR_FORMAT("printf '<%%s>' %s", word), 1);
        FILE *shell = popen("bash -c \"$LINE\"", "r"); /* NOLINT(cert-env33-c): the shell is the judge */
        assert_true(fread(answer, 1, sizeof answer - 1, shell) > 0);
        assert_int_equal(pclose(shell), 0);
        assert_string_equal(answer, STR_FORMAT("<%s>", rows[i].text));
    }
    assert_string_equal(SHELL_WORD("public.orders"), "public.orders");
    assert_string_equal(SHELL_QUOTE("public.orders"), "'public.orders'");
}

static void test_a_claimed_person_is_one_word(void **state) {
    (void)state;
    assert_string_equal(person_read(NULL).name, "");
    assert_string_equal(person_read("alice@example.org").name, "alice@example.org");
    assert_string_equal(person_read("bob) on m1\n").name, "bob??on?m1?");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_controls_become_spaces), cmocka_unit_test(test_a_guarded_stream_spells_them),
        cmocka_unit_test(test_a_shell_reads_the_same_word), cmocka_unit_test(test_a_claimed_person_is_one_word)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
