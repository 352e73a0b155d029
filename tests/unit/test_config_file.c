/* The file for `ttorch config apply`, as people write it and as editors and web pages leave it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "cli/config_file.h"

#define NBSP "\xC2\xA0"

static const struct row {
    const char *file, *change; /* NULL: refused */
    const char *error, *hint;
} rows[] = {
    {.file = "parameters:\n  work_mem: 16MB\n", .change = "+all work_mem 16MB\n"},
    {.file = "\xEF\xBB\xBF---\r\nparameters:\r\n  Work_Mem: '16MB' # more\r\n", .change = "+all work_mem 16MB\n"},
    {.file = "parameters: {search_path: ''}\n", .change = "+all search_path \n"},
    {.file = "parameters:\n  work_mem:\n",
     .error = "line 2: parameters: work_mem has no value",
     .hint = "Remove the line to unset it, or write '' for an empty text."},
    {.file = "# nothing\n",
     .error = "the file has no settings",
     .hint = "\"ttorch config show --yaml\" prints a file to begin with."},
    {.file = "parameters:\n  work_mem:" NBSP "16MB\n",
     .error = "line 2: parameters: expected names and values",
     .hint = "Line 2 has a no-break space (U+00A0) in column 12: replace it with an ordinary space."},
    {.file = "parameters:\n  log_line_prefix: \xE2\x80\x9C%m\xE2\x80\x9D\n",
     .error = "line 2: \"\xE2\x80\x9C%m\xE2\x80\x9D\" begins with a typographic quotation mark",
     .hint = "Line 2 has a typographic quotation mark (U+201C) in column 20: replace it with an ordinary one."},
    {.file = "```yaml\nparameters: {}\n```\n",
     .error = "line 1: found character that cannot start any token",
     .hint = "Remove the lines that begin with ```; they belong to the page from which the text was copied."},
    {.file = "parameters:\n\twork_mem: 16MB\n",
     .error = "line 2: found character that cannot start any token",
     .hint = "Indent with spaces, not tabs, and quote values that begin with a special character."},
    {.file = "ordered_hba:\n  - standbys: a\n  - b\n  - member m2: c\n",
     .change = "+standbys pg_hba a\n+all pg_hba b\n+@m2 pg_hba c\n"},
    {.file = "ordered_hba:\n  - m2: a\n",
     .error = "line 2: ordered_hba: expected a line, \"primary: LINE\", \"standbys: LINE\" or \"member NAME: LINE\"",
     .hint = ""},
    {.file = "ordered_hba: [a]\nprimary_hba: [b]\n",
     .error = "line 2: primary_hba: the file has ordered_hba; move these lines there",
     .hint = ""},
    {.file = "members:\n  m2:\n    work_mem: 16MB\n",
     .error = "line 3: unknown section \"work_mem\"; valid are parameters, hba, ident and settings of a member",
     .hint = ""},
};

static void test_files(void **state) {
    (void)state;
    json_t *config = json_pack("{s:[]}", "settings");
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct row *row = &rows[i];
        struct error error = {""};
        char *change = NULL;
        status result = config_file_compare(row->file, config, OMITTED_STAYS, &change, &error);
        if (row->change == NULL
                ? result == OK || strcmp(error.text, row->error) != 0 || strcmp(error.hint, row->hint) != 0
                : result != OK || strcmp(change, row->change) != 0)
            fail_msg("row %u: %s, %s + %s", i, result == OK ? change : "refused", error.text, error.hint);
        if (result == OK)
            free(change);
    }
    json_decref(config);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_files)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
