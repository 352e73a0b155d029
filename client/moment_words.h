/* The words of a point in time, as people type them and as PostgreSQL's log, psql, systemd and `date` print them. This
 * module knows no calendar and no time zone: client/moment.c decides which moment the words mean. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define MOMENT_ZONE_MAX 48

struct moment_words {
    bool is_relative; /* "now", "+10m", "2 hours ago"; then only `ahead_ms` counts */
    int64_t ahead_ms;
    int year, month, day; /* 0 = not given; January is 1 */
    int weekday;          /* -1 = not given; Sunday is 0 */
    bool names_day;       /* "yesterday", "today" or "tomorrow" */
    int days_ahead;
    bool has_clock;
    int hour, minute, second;
    char fraction[8]; /* ".25", or "" */
    bool has_offset;
    long offset_s;              /* east of UTC */
    char zone[MOMENT_ZONE_MAX]; /* "CET", "Europe/Berlin", or "" */
};

/* False if the text has a word that fits nowhere, gives a part twice, or lacks the time of day. */
bool moment_words_read(const char *text, struct moment_words *ret_words);
