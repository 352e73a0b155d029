/* Times and durations as programs print them and as people type them. All options read the same forms. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/amount.h"
#include "client/moment.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define NOW_S  INT64_C(1798540200) /* Tuesday, 2026-12-29 11:30 in Berlin */

static void test_times_in_the_past(void **state) {
    static const struct {
        const char *text, *moment, *error;
    } rows[] = {
        {"2026-12-20 09:12:33.123 UTC", "2026-12-20 09:12:33.123+00:00"},
        {"2026-12-20 09:12:33.123 CET", "2026-12-20 09:12:33.123+01:00"},
        {"2026-10-25 02:30 CEST", "2026-10-25 02:30:00+02:00"},
        {"Sun Dec 20 09:12:33 UTC 2026", "2026-12-20 09:12:33+00:00"},
        {"Sun Dec  6 02:15:33 PM EST 2026\n", "2026-12-06 14:15:33-05:00"},
        {"Sun 20 Dec 2026 09:12:33 AM CET", "2026-12-20 09:12:33+01:00"},
        {"Sun, 20 Dec 2026 09:12:33 -0330", "2026-12-20 09:12:33-03:30"},
        {"Sun Dec 20 09:12:33.5 2026 CET", "2026-12-20 09:12:33.5+01:00"},
        {"Sun 2026-12-20 09:12:33 CET", "2026-12-20 09:12:33+01:00"},
        {"2026-12-20T09:12:33,123456789+01:00", "2026-12-20 09:12:33.123456+01:00"},
        {"20.12.2026 09:12:33.00 CET", "2026-12-20 09:12:33.00+01:00"},
        {"Dec 20 09:12:33", "2026-12-20 09:12:33+01:00"},
        {"2026-12-20 2:15 PM", "2026-12-20 14:15:00+01:00"},
        {"11:00", "2026-12-29 11:00:00+01:00"},
        {"14:00", "2026-12-28 14:00:00+01:00"},
        {"yesterday 14:00", "2026-12-28 14:00:00+01:00"},
        {"friday 14:00", "2026-12-25 14:00:00+01:00"},
        {"tuesday 14:00", "2026-12-22 14:00:00+01:00"},
        {"10 minutes ago", "2026-12-29 11:20:00+01:00"},
        {"now - 1.5h", "2026-12-29 10:00:00+01:00"},
        {"today 14:00", .error = "in the future"},
        {"now", .error = "not in the past"},
        {"2026-12-20 09:12.30", .error = "invalid time"},
        {"2026-12-20 09:12:60", .error = "invalid time"},
        {"26-12-20 09:12", .error = "invalid time"},
        {"12/01/2026 09:12", .error = "invalid time"},
        {"2026-12-20 09:12 UTC+2", .error = "invalid time"},
        {"2026-12-20 09:12+01 UTC", .error = "invalid time"},
        {"2026-12-20 09:12 IST", .error = "ambiguous time zone"},
        {"2026-12-20 09:12 Europe/Bielefeld", .error = "unknown or ambiguous"},
        {"Mon Dec 20 09:12:33 2026", .error = "another day of the week"},
        {"2026-02-29 09:12", .error = "no such day"},
    };
    (void)state;
    setenv("TZ", BERLIN, 1);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        char moment[MOMENT_MAX] = "";
        struct error error = {""};
        status result = moment_read_past(rows[i].text, NOW_S, moment, &error);
        if (result == OK ? rows[i].moment == NULL || strcmp(moment, rows[i].moment) != 0
                         : rows[i].error == NULL || strstr(error.text, rows[i].error) == NULL)
            fail_msg("%s: %s%s", rows[i].text, moment, error.text);
    }
}

static void test_times_in_the_future(void **state) {
    static const struct {
        const char *text, *utc, *error;
    } rows[] = {
        {"2026-12-30T03:00:00+01:00", "2026-12-30 02:00"},
        {"2026-12-30 03:00:00+00", "2026-12-30 03:00"},
        {"2026-12-30T03:00:00.000Z", "2026-12-30 03:00"},
        {"03:00 CET", "2026-12-30 02:00"},
        {"11:00 UTC", "2026-12-29 11:00"},
        {"Jan 2 03:00", "2027-01-02 02:00"},
        {"2027-10-31 02:30+02", "2027-10-31 00:30"},
        {"+1.5h", "2026-12-29 12:00"},
        {"in 1 week", "2027-01-05 10:30"},
        {"2027-02-30 03:00", .error = "no such day"},
        {"2027-04-31 03:00", .error = "no such day"},
        {"2027-03-28 02:30", .error = "does not exist"},
        {"2027-10-31 02:30", .error = "is there twice"},
        {"2062-12-27 03:00", .error = "more than 2 years"},
        {"10 minutes ago", .error = "has passed"},
    };
    (void)state;
    setenv("TZ", BERLIN, 1);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        char utc[32] = "";
        uint64_t ms = 0;
        struct error error = {""};
        status result = moment_read_future(rows[i].text, NOW_S * 1000, &ms, &error);
        (void)strftime(utc, sizeof utc, "%F %R", gmtime(&(time_t){(time_t)(ms / 1000)}));
        if (result == OK ? rows[i].utc == NULL || strcmp(utc, rows[i].utc) != 0
                         : rows[i].error == NULL || strstr(error.text, rows[i].error) == NULL)
            fail_msg("%s: %s%s", rows[i].text, utc, error.text);
    }
}

/* Whatever the C library prints for a moment, in any zone and on either side of a change of the clocks, is that moment.
 */
static void test_printed_times_come_back(void **state) {
    static const char *const zones[] = {BERLIN, "UTC0", "EST5EDT,M3.2.0,M11.1.0", "IST-5:30",
                                        "NZST-12NZDT,M9.5.0,M4.1.0/3"};
    static const char *const forms[] = {"%F %T %Z", "%FT%T%z", "%a %b %e %T %Z %Y", "%a, %d %b %Y %T %z",
                                        "%a %d %b %Y %r %Z"};
    unsigned seed = 37;
    (void)state;
    for (unsigned i = 0; i < 5000; i++) {
        char text[64], moment[MOMENT_MAX] = "";
        struct error error = {""};
        time_t at = (time_t)(NOW_S - rand_r(&seed) % (3 * 365 * 86400));
        setenv("TZ", zones[i % 5], 1);
        (void)strftime(text, sizeof text, forms[i / 5 % 5], localtime(&at));
        if (moment_read_past(text, NOW_S, moment, &error) != OK || moment_seconds(moment) != at)
            fail_msg("%s: %s%s", text, moment, error.text);
    }
}

static void test_a_region_is_left_again(void **state) {
    char moment[MOMENT_MAX];
    struct error error;
    (void)state;
    setenv("TZ", BERLIN, 1);
    assert_int_equal(moment_read_past("2026-07-20 09:12 America/New_York", NOW_S, moment, &error), OK);
    assert_string_equal(moment, "2026-07-20 09:12:00-04:00");
    assert_string_equal(getenv("TZ"), BERLIN);
}

static void test_lags(void **state) {
    static const struct {
        const char *text;
        enum lag kind;
        uint64_t number;
    } rows[] = {
        {"1048576", LAG_BYTES, 1 << 20}, {"16 MB", LAG_BYTES, 16 << 20}, {"0", LAG_BYTES, 0}, {"1.5min", LAG_MS, 90000},
        {"2H", LAG_MS, 7200000},         {"5m", LAG_AMBIGUOUS, 0},       {"0s", LAG_NONE, 0}, {"soon", LAG_NONE, 0}};
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint64_t number = 0;
        assert_int_equal(lag_read(&number, rows[i].text), rows[i].kind);
        assert_int_equal(number, rows[i].number);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_times_in_the_past),
                                       cmocka_unit_test(test_times_in_the_future),
                                       cmocka_unit_test(test_printed_times_come_back),
                                       cmocka_unit_test(test_a_region_is_left_again), cmocka_unit_test(test_lags)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
