/* The settings that all members have in common: what a change does, what is kept of it, and what is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "model/document.h"
#include "tests/unit/twice.h"

static struct document *document;

static int begin(void **state) {
    (void)state;
    document = calloc(1, sizeof *document);
    return document == NULL;
}

static int end(void **state) {
    (void)state;
    free(document);
    return 0;
}

static void step(uint64_t index, DocumentStep kind, const char *text) {
    Command command = {.wall_ms = 5000, .reason = "anna changed settings", .which_body = Command_change_document_tag};
    command.body.change_document = (ChangeDocument){.draft = 7, .step = kind};
    assert_true(document_set_text(&command.body.change_document, text));
    document_apply(document, index, &command);
}

static void change(uint64_t index, const char *text) {
    step(index, DOCUMENT_ADD, text);
    step(index + 1, DOCUMENT_TRY, "");
    step(index + 2, DOCUMENT_RECORD, "");
}

static void test_what_changes_do(void **state) {
    static const struct {
        const char *change, *settings;
    } rows[] = {
        {"+all work_mem 8MB\n", "all work_mem 8MB\n"},
        {"+all work_mem 9MB\n+@m2 work_mem 1GB\n", "all work_mem 9MB\n@m2 work_mem 1GB\n"},
        {"-@m2 work_mem\n", "all work_mem 9MB\n"},
        {"+all pg_hba host a b all reject\n+all pg_hba local all all peer\n",
         "all work_mem 9MB\nall pg_hba host a b all reject\nall pg_hba local all all peer\n"},
        {"-all pg_hba host a b all reject\n", "all work_mem 9MB\nall pg_hba local all all peer\n"},
        {"-all pg_hba\n-all work_mem\n+all search_path \n", "all search_path \n"},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        change(10 + i * 10, rows[i].change);
        assert_string_equal(document->settings, rows[i].settings);
        assert_int_equal(document->index, 12 + i * 10);
    }
}

static void test_what_is_kept_of_a_change(void **state) {
    (void)state;
    change(1, "+all work_mem 8MB\n");
    change(4, "+all work_mem 9MB\n");
    assert_string_equal(document->changes, "=3 5000 anna changed settings\n+all work_mem 8MB\n"
                                           "=6 5000 anna changed settings\n-all work_mem 8MB\n+all work_mem 9MB\n");
    change(7, "-all work_mem\n+all pg_hba host a b all reject\n+all pg_hba local all all peer\n");
    change(10, "-all pg_hba\n");
    const char *newest = strstr(document->changes, "=12 ");
    assert_non_null(newest);
    assert_string_equal(newest, "=12 5000 anna changed settings\n-all pg_hba host a b all reject\n"
                                "-all pg_hba local all all peer\n");
    assert_string_equal(document->settings, "");
}

/* These are no text of the document, and whoever looks back or undoes a change finds them all the same. */
static void test_what_is_kept_of_cluster_settings(void **state) {
    Command command = {.wall_ms = 5000, .reason = "anna changed settings", .which_body = Command_change_settings_tag};
    ChangeSettings *change = &command.body.change_settings;
    (void)state;
    change->former = change->settings = (Settings){.lease_ms = 2000};
    change->settings.lease_ms = 3000;
    document_apply(document, 4, &command);
    change->former = change->settings;
    change->settings.max_loss_bytes = 99;
    document_apply(document, 5, &command);
    assert_string_equal(document->changes, "=4 5000 anna changed settings\n-all lease 2000ms\n+all lease 3000ms\n"
                                           "=5 5000 anna changed settings\n-all max_loss 0B\n+all max_loss 99B\n");
}

static void test_a_draft_counts_for_nothing(void **state) {
    (void)state;
    step(1, DOCUMENT_ADD, "+all work_mem 8MB\n");
    step(2, DOCUMENT_TRY, "");
    assert_int_equal(document->trial, 2);
    step(3, DOCUMENT_DROP, "");
    step(4, DOCUMENT_RECORD, ""); /* too late */
    assert_string_equal(document->settings, "");
    assert_int_equal(document->trial, 0);
    assert_int_equal(document->index, 4); /* as the Topology has it: the next change must name it */
}

/* The second part of a draft is no draft by itself. */
static void test_two_drafts_at_once(void **state) {
    Command late = {.which_body = Command_change_document_tag};
    (void)state;
    step(1, DOCUMENT_ADD, "+all work_mem 8MB\n");
    late.body.change_document = (ChangeDocument){.draft = 8, .step = DOCUMENT_ADD, .was = 3000};
    assert_true(document_set_text(&late.body.change_document, "+all search_path x\n"));
    document_apply(document, 2, &late);
    assert_int_equal(document->draft, 7);
    late.body.change_document.was = 0;
    document_apply(document, 3, &late);
    assert_int_equal(document->draft, 8);
    assert_string_equal(document->draft_text, "+all search_path x\n");
}

static status room_for(DocumentStep kind, const char *text) {
    ChangeDocument change = {.draft = 7, .step = kind};
    struct error error;
    assert_true(document_set_text(&change, text));
    return document_has_room(document, &change, &error);
}

/* Adds lines of pg_hba until the draft has so many bytes. */
static void fill_draft(size_t bytes) {
    char line[64];
    for (unsigned i = 0; strlen(document->draft_text) < bytes; i++) {
        snprintf(line, sizeof line, "+all pg_hba host shop reader%u 10.0.0.0/8 reject\n", i);
        assert_int_equal(room_for(DOCUMENT_ADD, line), OK);
        step(1, DOCUMENT_ADD, line);
    }
}

/* What has no room is refused, and never left out in silence. */
static void test_too_much(void **state) {
    char notes[2][3600] = {"+all note.a ", "+all note.b "};
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        memset(notes[i] + strlen(notes[i]), 'x', 3500);
        strcat(notes[i], "\n");
    }
    fill_draft(DOCUMENT_BYTES_MAX - 500);
    assert_int_equal(room_for(DOCUMENT_ADD, notes[0]), FAILED);
    assert_int_equal(room_for(DOCUMENT_TRY, ""), OK);
    step(2, DOCUMENT_RECORD, "");
    step(3, DOCUMENT_ADD, notes[0]);
    step(3, DOCUMENT_ADD, notes[1]);
    assert_int_equal(room_for(DOCUMENT_TRY, ""), FAILED);
    step(3, DOCUMENT_ADD, "-all pg_hba\n"); /* too late */
    assert_int_equal(room_for(DOCUMENT_TRY, ""), FAILED);
    step(4, DOCUMENT_DROP, "");
    step(5, DOCUMENT_ADD, "-all pg_hba\n"); /* the same again, instead of what is there */
    fill_draft(DOCUMENT_BYTES_MAX - 500);
    assert_int_equal(room_for(DOCUMENT_TRY, ""), OK);
}

static void test_old_changes_give_way(void **state) {
    char line[3000] = "+all cluster_note ";
    (void)state;
    memset(line + strlen(line), 'x', 2000);
    for (unsigned i = 0; i < 200; i++) {
        line[20] = (char)('a' + i % 20);
        line[2018] = '\n';
        line[2019] = '\0';
        change(10 + i * 3, line);
    }
    assert_true(strlen(document->changes) > CHANGES_BYTES_MAX / 2);
    assert_int_equal(document->changes[0], '=');
    assert_non_null(strstr(document->changes, "\n=609 "));
}

static void test_what_is_no_setting(void **state) {
    static const char *const bad[] = {
        "work_mem 8MB\n", "+all work_mem 8MB", "+some work_mem 8MB\n", "+all work-mem 8MB\n",
        "+all\n",         "+all a b\x01\n",    "+all a \xff\n"};
    (void)state;
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++) {
        ChangeDocument wrong = {.draft = 1};
        struct error error;
        assert_true(document_set_text(&wrong, bad[i]));
        if (document_judge(&wrong, &error) == OK)
            fail_msg("%s", bad[i]);
        assert_true(document_set_text(&wrong, "+all work_mem 8MB\n")); /* shorter than what was judged before */
        assert_int_equal(document_judge(&wrong, &error), OK);
    }
}

static void test_it_travels_in_a_snapshot(void **state) {
    uint8_t *bytes = malloc(SNAPSHOT_BYTES_MAX);
    struct document *other = calloc(1, sizeof *other);
    struct error error;
    (void)state;
    change(1, "+all work_mem 8MB\n");
    step(9, DOCUMENT_ADD, "+all work_mem 9MB\n");
    size_t length = document_encode(document, bytes, SNAPSHOT_BYTES_MAX);
    assert_true(length > 0);
    assert_int_equal(document_decode(other, bytes, length, &error), OK);
    assert_memory_equal(other, document, sizeof *other);
    assert_int_equal(document_decode(other, bytes, length - 1, &error), FAILED);
    free(other);
    free(bytes);
}

static void test_readers_get_no_values(void **state) {
    static const char stored[] = "anna changed settings: app.pin = 1234";
    char text[REASON_MAX_LENGTH + 1];
    (void)state;
    change(1, "+all app.pin 1234\n+all pg_hba a\n+all pg_hba b\n");
    document_public_reason(document, 3, stored, text);
    assert_string_equal(text, "anna changed settings: app.pin, pg_hba");
    document_public_reason(document, 2, stored, text); /* the document has forgotten it */
    assert_string_equal(text, "anna changed settings");
    Command command = {.which_body = Command_change_settings_tag};
    command.body.change_settings = (ChangeSettings){.former.lease_ms = 2000, .settings.lease_ms = 3000};
    document_apply(document, 4, &command);
    document_public_reason(document, 4, "anna changed settings: lease 2000 ms -> 3000 ms", text);
    assert_string_equal(text, "anna changed settings: lease 2000 ms -> 3000 ms");
}

static void test_changes_are_kept_after_a_huge_one(void **state) {
    char line[3000];
    (void)state;
    for (unsigned i = 0; i < 60; i++) {
        snprintf(line, sizeof line, "+all pg_hba host all %02500u all reject\n", i);
        step(1, DOCUMENT_ADD, line);
    }
    step(2, DOCUMENT_RECORD, "");
    change(3, "+all work_mem 8MB\n");
    assert_string_equal(document->changes,
                        "=2 5000 anna changed settings\n!\n=5 5000 anna changed settings\n+all work_mem 8MB\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_changes_do, begin, end),
        cmocka_unit_test_setup_teardown(test_what_is_kept_of_a_change, begin, end),
        cmocka_unit_test_setup_teardown(test_what_is_kept_of_cluster_settings, begin, end),
        cmocka_unit_test_setup_teardown(test_a_draft_counts_for_nothing, begin, end),
        cmocka_unit_test_setup_teardown(test_two_drafts_at_once, begin, end),
        cmocka_unit_test_setup_teardown(test_too_much, begin, end),
        cmocka_unit_test_setup_teardown(test_old_changes_give_way, begin, end),
        cmocka_unit_test_setup_teardown(test_changes_are_kept_after_a_huge_one, begin, end),
        cmocka_unit_test_setup_teardown(test_readers_get_no_values, begin, end),
        cmocka_unit_test(test_what_is_no_setting),
        cmocka_unit_test_setup_teardown(test_it_travels_in_a_snapshot, begin, end),
    };
    return run_twice(tests);
}
