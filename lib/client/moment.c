#include "client/moment.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>

#include "base/amount.h"
#include "base/panic.h"
#include "base/str.h"

#define DAY_S           86400
#define YEARS_AHEAD_MAX 2 /* a later time is a typing mistake, such as 2062 for 2026 */

/* ---- the words ---- */

/* The words of a point in time, as people type them and as PostgreSQL's log, psql, systemd and `date` print them. This
 * module knows no calendar and no time zone: client/moment.c decides which moment the words mean. */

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

#define TEXT_BYTES 100
#define WORDS_MAX  10

/* ---- numbers ---- */

/* Reads from `least` to `most` digits, and moves `*at` behind them. Returns -1 if there are fewer or more. */
static int read_digits(const char **at, size_t least, size_t most) {
    size_t count = strspn(*at, "0123456789");
    int number = 0;
    if (count < least || count > most)
        return -1;
    for (; count > 0; count--)
        number = number * 10 + (*(*at)++ - '0');
    return number;
}

static bool skip(const char **at, char expected) {
    bool is_there = **at == expected;
    *at += is_there;
    return is_there;
}

/* Returns the place of the name that begins with this word of at least three letters; else -1. */
static int find_name(const char *word, const char *const *names, int count) {
    for (int i = 0; i < count && strlen(word) >= 3; i++)
        if (strncasecmp(word, names[i], strlen(word)) == 0)
            return i;
    return -1;
}

/* ---- the day ---- */

static int find_month(const char *word) {
    static const char *const names[] = {"january", "february", "march",     "april",   "may",      "june",
                                        "july",    "august",   "september", "october", "november", "december"};
    return find_name(word, names, 12) + 1;
}

/* Reads "2026-12-24" or "24.12.2026". It refuses "12/01/2026", which means another day in each country. */
static bool read_date(const char *word, struct moment_words *words) {
    bool is_iso = strspn(word, "0123456789") == 4;
    char separator = is_iso ? '-' : '.';
    int first = read_digits(&word, 1, is_iso ? 4 : 2);
    int month = skip(&word, separator) ? read_digits(&word, 1, 2) : -1;
    int last = skip(&word, separator) ? read_digits(&word, is_iso ? 1 : 4, is_iso ? 2 : 4) : -1;
    if (first <= 0 || month <= 0 || last <= 0 || *word != '\0' || words->month != 0 || words->names_day)
        return false;
    words->year = is_iso ? first : last;
    words->month = month;
    words->day = is_iso ? last : first;
    return true;
}

static bool read_day_name(const char *word, struct moment_words *words) {
    static const char *const weekdays[] = {"sunday",   "monday", "tuesday", "wednesday",
                                           "thursday", "friday", "saturday"};
    static const char *const days[] = {"yesterday", "today", "tomorrow"};
    int weekday = find_name(word, weekdays, 7);
    if (weekday >= 0 && words->weekday < 0) {
        words->weekday = weekday;
        return true;
    }
    for (int i = 0; i < 3 && !words->names_day && words->month == 0; i++)
        if (strcasecmp(word, days[i]) == 0) {
            words->names_day = true;
            words->days_ahead = i - 1;
            return true;
        }
    return false;
}

/* Reads one word of "Dec 29 2026", in any order. */
static bool read_spelled_date(const char *word, struct moment_words *words) {
    int month = find_month(word);
    int *part = month != 0 ? &words->month : strlen(word) == 4 ? &words->year : &words->day;
    int number = month != 0 ? month : read_digits(&word, 1, 4);
    if (number <= 0 || (month == 0 && *word != '\0') || *part != 0 || words->names_day)
        return false;
    *part = number;
    return true;
}

/* ---- the time of day, and its zone ---- */

/* Reads "Z", "+01", "-0330" or "+05:30". */
static bool read_offset(const char *word, struct moment_words *words) {
    long sign = *word == '-' ? -1 : 1;
    int hours = 0, minutes = 0;
    if (strcasecmp(word, "z") != 0) {
        if (!skip(&word, '+') && !skip(&word, '-'))
            return false;
        bool is_packed = strspn(word, "0123456789") == 4;
        hours = read_digits(&word, 2, is_packed ? 4 : 2);
        minutes = is_packed ? hours % 100 : skip(&word, ':') ? read_digits(&word, 2, 2) : 0;
        hours /= is_packed ? 100 : 1;
        if (*word != '\0')
            return false;
    }
    if (hours < 0 || hours > 15 || minutes < 0 || minutes > 59 || words->has_offset || words->zone[0] != '\0')
        return false;
    words->has_offset = true;
    words->offset_s = sign * (hours * 3600L + minutes * 60L);
    return true;
}

static bool is_half(const char *word) { return strcasecmp(word, "am") == 0 || strcasecmp(word, "pm") == 0; }

/* Reads what follows the hour in "03:00:30.25". */
static bool read_minutes(const char **at, struct moment_words *words) {
    words->minute = read_digits(at, 1, 2);
    if (!skip(at, ':'))
        return words->minute >= 0;
    words->second = read_digits(at, 1, 2);
    size_t length = **at == '.' ? 1 + strspn(*at + 1, "0123456789") : 0;
    STR_SET(words->fraction, "%.*s", (int)(length < sizeof words->fraction ? length : sizeof words->fraction - 1), *at);
    *at += length;
    return words->minute >= 0 && words->second >= 0 && length != 1;
}

/* Reads "3:00", "03:00:30.25+01", "0300", "3am", "noon" or "midnight". `next` can be "am" or "pm". Returns how many
 * words it has used. */
static unsigned read_clock(const char *word, const char *next, bool may_be_packed, struct moment_words *words) {
    struct moment_words read = *words;
    bool is_noon = strcasecmp(word, "noon") == 0, is_whole = true;
    if (is_noon || strcasecmp(word, "midnight") == 0) {
        read.hour = is_noon ? 12 : 0;
        word = next = "";
    } else if (may_be_packed && strspn(word, "0123456789") == 4) {
        int packed = read_digits(&word, 4, 4);
        read.hour = packed / 100;
        read.minute = packed % 100;
    } else {
        read.hour = read_digits(&word, 1, 2);
        is_whole = skip(&word, ':');
        if (is_whole && !read_minutes(&word, &read))
            return 0;
    }
    const char *half = *word != '\0' ? word : next;
    if (is_half(half) ? read.hour < 1 || read.hour > 12 : !is_whole || (*word != '\0' && !read_offset(word, &read)))
        return 0;
    if (is_half(half))
        read.hour = read.hour % 12 + (tolower((unsigned char)*half) == 'p' ? 12 : 0);
    if (words->has_clock || read.hour < 0 || read.hour > 23 || read.minute > 59 || read.second > 59)
        return 0;
    *words = read;
    words->has_clock = true;
    return is_half(half) && *word == '\0' ? 2 : 1;
}

/* Takes a word in capitals, or one with a slash, for the name of a zone. */
static bool read_zone_name(const char *word, struct moment_words *words) {
    size_t length = strlen(word);
    bool is_name = strcasecmp(word, "utc") == 0 || strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == length ||
                   (isalpha((unsigned char)*word) && strchr(word, '/') != NULL && strchr(word, '.') == NULL);
    if (!is_name || length >= sizeof words->zone || words->has_offset || words->zone[0] != '\0')
        return false;
    memcpy(words->zone, word, length + 1);
    return true;
}

/* ---- the whole ---- */

/* Reads "now", "+10m", "in 2 hours", "now - 1h" or "10 minutes ago". */
static bool read_relative(char *text, struct moment_words *words) {
    uint64_t ms = 0;
    size_t length = strlen(text);
    bool is_ago = length > 4 && strcasecmp(text + length - 4, " ago") == 0, has_now = strncasecmp(text, "now", 3) == 0;
    const char *at = text + (has_now ? 3 : 0);
    at += strspn(at, " ");
    size_t sign = *at == '+' || *at == '-' ? 1 : strncasecmp(at, "in ", 3) == 0 ? 3 : 0;
    if (is_ago)
        text[length - 4] = '\0';
    if (!(has_now && !is_ago && *at == '\0') && (is_ago == (sign != 0) || !duration_read(&ms, at + sign)))
        return false;
    words->is_relative = true;
    words->ahead_ms = is_ago || *at == '-' ? -(int64_t)ms : (int64_t)ms;
    return true;
}

/* Splits "2026-12-24T03:00" in two. `date` prints a comma before the fraction of a second. Returns 0 if there are too
 * many words. */
static unsigned split_words(char *text, char *ret_words[WORDS_MAX]) {
    unsigned count = 0;
    for (char *at = text; *at != '\0'; at++) {
        bool is_in_number = at > text && isdigit((unsigned char)at[-1]) && isdigit((unsigned char)at[1]);
        if (*at == ',' && is_in_number && at - text >= 6 && at[-3] == ':' && at[-6] == ':')
            *at = '.';
        else if (*at == ',' || (*at == 'T' && is_in_number))
            *at = ' ';
    }
    for (char *word; (word = strsep(&text, " \t")) != NULL;) {
        if (*word != '\0' && count == WORDS_MAX)
            return 0;
        if (*word != '\0')
            ret_words[count++] = word;
    }
    return count;
}

/* False if the text has a word that fits nowhere, gives a part twice, or lacks the time of day. */
static bool moment_words_read(const char *text, struct moment_words *ret_words) {
    struct moment_words words = {.weekday = -1};
    char copy[TEXT_BYTES], *list[WORDS_MAX];
    text += strspn(text, " \t");
    size_t length = strlen(text);
    while (length > 0 && isspace((unsigned char)text[length - 1]))
        length--;
    if (length >= sizeof copy)
        return false;
    STR_SET(copy, "%.*s", (int)length, text);
    if (read_relative(copy, &words)) {
        *ret_words = words;
        return true;
    }
    STR_SET(copy, "%.*s", (int)length, text);
    unsigned count = split_words(copy, list);
    bool is_spelled = false; /* then four digits are a year, and no time of day */
    for (unsigned i = 0; i < count; i++)
        is_spelled = is_spelled || find_month(list[i]) != 0;
    for (unsigned i = 0; i < count; i++) {
        const char *word = list[i];
        if (strcasecmp(word, "at") == 0 || read_date(word, &words) || read_day_name(word, &words))
            continue;
        unsigned used = read_clock(word, i + 1 < count ? list[i + 1] : "", !is_spelled, &words);
        i += used == 2;
        if (used == 0 && !(is_spelled && read_spelled_date(word, &words)) && !read_offset(word, &words) &&
            !read_zone_name(word, &words))
            return false;
    }
    if (!words.has_clock || (words.month != 0) != (words.day != 0) || (words.names_day && words.weekday >= 0))
        return false;
    *ret_words = words;
    return true;
}

/* ---- the moment ---- */

enum direction { PAST = -1, FUTURE = 1 };

struct reading {
    const char *text;
    enum direction direction;
    int64_t now_s;
    struct moment_words words;
    int64_t at_s;
    long offset_s; /* of the zone at that time */
};

/* ---- zones ---- */

/* Looks in the zone of this host first, in winter and in summer. The table leaves out names such as CST and IST, which
 * stand for several zones. */
static bool find_abbreviation(const char *name, int64_t now_s, long *ret_offset_s) {
    static const struct {
        const char *name;
        int hours;
    } known[] = {{"UTC", 0},  {"GMT", 0}, {"WET", 0},  {"WEST", 1}, {"CET", 1},  {"CEST", 2}, {"EET", 2},
                 {"EEST", 3}, {"JST", 9}, {"EST", -5}, {"EDT", -4}, {"MST", -7}, {"MDT", -6}, {"PDT", -7}};
    for (int quarter = 0; quarter < 4; quarter++) {
        time_t then = (time_t)(now_s - quarter * INT64_C(91) * DAY_S);
        struct tm local;
        if (localtime_r(&then, &local) != NULL && strcmp(local.tm_zone, name) == 0) {
            *ret_offset_s = local.tm_gmtoff;
            return true;
        }
    }
    for (unsigned i = 0; i < sizeof known / sizeof *known; i++)
        if (strcasecmp(known[i].name, name) == 0) {
            *ret_offset_s = known[i].hours * 3600L;
            return true;
        }
    return false;
}

/* The C library takes an unknown name for UTC without an error. */
static bool zone_exists(const char *name) {
    struct stat info;
    const char *directory = getenv("TZDIR");
    const char *path = STR_FORMAT("%s/%s", directory != NULL ? directory : "/usr/share/zoneinfo", name);
    return stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

static void set_zone(const char *name) {
    if (name != NULL)
        setenv("TZ", name, 1);
    else
        unsetenv("TZ");
    tzset();
}

static long offset_at(const struct moment_words *words, int64_t at_s) {
    time_t at = (time_t)at_s;
    struct tm local;
    return words->has_offset ? words->offset_s : localtime_r(&at, &local) != NULL ? local.tm_gmtoff : 0;
}

/* ---- the calendar: `wall_s` is what a clock on the wall shows, counted as if it were UTC ---- */

static status find_wall(const struct reading *reading, int64_t *ret_wall_s, struct error *error) {
    const struct moment_words *words = &reading->words;
    time_t now = (time_t)(reading->now_s + offset_at(words, reading->now_s));
    struct tm day;
    require(gmtime_r(&now, &day) != NULL);
    day.tm_hour = words->hour;
    day.tm_min = words->minute;
    day.tm_sec = words->second;
    if (words->month == 0) {
        int days =
            words->weekday >= 0 ? (words->weekday - day.tm_wday + 7 * reading->direction) % 7 : words->days_ahead;
        int64_t wall_s = timegm(&day) + (int64_t)days * DAY_S;
        bool is_wrong_side = !words->names_day && (wall_s > now) != (reading->direction == FUTURE);
        *ret_wall_s =
            wall_s + (is_wrong_side ? (int64_t)reading->direction * (words->weekday >= 0 ? 7 : 1) * DAY_S : 0);
        return OK;
    }
    day.tm_year = words->year != 0 ? words->year - 1900 : day.tm_year;
    day.tm_mon = words->month - 1;
    day.tm_mday = words->day;
    if (words->year == 0 &&
        (timegm(&(struct tm){.tm_year = day.tm_year, .tm_mon = day.tm_mon, .tm_mday = day.tm_mday}) -
         (now - now % DAY_S)) *
                reading->direction <
            -182L * DAY_S)
        day.tm_year += reading->direction; /* "Dec 31", typed in January */
    int64_t wall_s = timegm(&day);
    if (day.tm_mon != words->month - 1 || day.tm_mday != words->day)
        return error_set(error, "invalid time \"%.60s\": there is no such day", reading->text);
    if (words->weekday >= 0 && words->weekday != day.tm_wday)
        return error_set(error, "invalid time \"%.60s\": that date is another day of the week", reading->text);
    *ret_wall_s = wall_s;
    return OK;
}

/* In autumn one hour is there twice, and in spring one is missing. */
static status place_wall(struct reading *reading, int64_t wall_s, struct error *error) {
    long before = offset_at(&reading->words, wall_s - DAY_S), after = offset_at(&reading->words, wall_s + DAY_S);
    bool fits_before = offset_at(&reading->words, wall_s - before) == before;
    bool fits_after = after != before && offset_at(&reading->words, wall_s - after) == after;
    if (fits_before == fits_after) {
        error_set(error,
                  fits_before ? "%.60s is there twice: the clocks go back"
                              : "%.60s does not exist: the clocks go forward",
                  reading->text);
        return error_hint(error,
                          "Give the offset from UTC behind the time: %c%02ld:%02ld before the change, or "
                          "%c%02ld:%02ld after it.",
                          before < 0 ? '-' : '+', labs(before) / 3600, labs(before) / 60 % 60, after < 0 ? '-' : '+',
                          labs(after) / 3600, labs(after) / 60 % 60);
    }
    reading->offset_s = fits_before ? before : after;
    reading->at_s = wall_s - reading->offset_s;
    return OK;
}

static status place(struct reading *reading, struct error *error) {
    int64_t wall_s = 0;
    if (!reading->words.is_relative)
        return find_wall(reading, &wall_s, error) == OK ? place_wall(reading, wall_s, error) : FAILED;
    reading->at_s = reading->now_s + reading->words.ahead_ms / 1000;
    reading->offset_s = offset_at(&reading->words, reading->at_s);
    return OK;
}

static status read_moment(struct reading *reading, struct error *error) {
    struct moment_words *words = &reading->words;
    if (!moment_words_read(reading->text, words)) {
        error_set(error, "invalid time \"%.60s\"", reading->text);
        return error_hint(error, reading->direction == FUTURE
                                     ? "Use " MOMENT_FUTURE_WORDS "."
                                     : "Use \"2026-12-20 09:12:00\", \"yesterday 14:00\" or \"10 minutes ago\". Append "
                                       "+01 or UTC for another time zone.");
    }
    tzset();
    bool is_region = strchr(words->zone, '/') != NULL;
    if (words->zone[0] != '\0' && !is_region)
        words->has_offset = find_abbreviation(words->zone, reading->now_s, &words->offset_s);
    if (words->zone[0] != '\0' && !(is_region ? zone_exists(words->zone) : words->has_offset))
        return error_set_hint(error, "Use an offset such as +01, or a name such as Europe/Berlin.",
                              "unknown or ambiguous time zone \"%s\"", words->zone);
    if (!is_region)
        return place(reading, error);
    const char *own = getenv("TZ");
    auto_free char *kept = own != NULL ? strdup(own) : NULL;
    set_zone(words->zone);
    status result = place(reading, error);
    set_zone(kept);
    return result;
}

/* ---- the two directions ---- */

status moment_read_future(const char *text, uint64_t now_ms, uint64_t *ret_ms, struct error *error) {
    struct reading reading = {.text = text, .direction = FUTURE, .now_s = (int64_t)(now_ms / 1000)};
    const struct moment_words *words = &reading.words;
    if (read_moment(&reading, error) != OK)
        return FAILED;
    if (words->is_relative ? words->ahead_ms < 0 : reading.at_s <= reading.now_s)
        return error_set(error, "%.60s has passed", text);
    if (reading.at_s - reading.now_s > YEARS_AHEAD_MAX * INT64_C(366) * DAY_S)
        return error_set(error, "%.60s is more than %d years from now", text, YEARS_AHEAD_MAX);
    *ret_ms = !words->is_relative    ? (uint64_t)reading.at_s * 1000
              : words->ahead_ms == 0 ? 0
                                     : now_ms + (uint64_t)words->ahead_ms;
    return OK;
}

status moment_read_past(const char *text, int64_t now_s, char ret_moment[static MOMENT_MAX], struct error *error) {
    struct reading reading = {.text = text, .direction = PAST, .now_s = now_s};
    struct tm wall;
    if (read_moment(&reading, error) != OK)
        return FAILED;
    if (reading.words.is_relative ? reading.words.ahead_ms >= 0 : reading.at_s > now_s)
        return error_set_hint(error, "To restore everything that was archived, use --latest.", "%.60s is %s", text,
                              reading.at_s > now_s ? "in the future" : "not in the past");
    time_t wall_s = (time_t)(reading.at_s + reading.offset_s);
    require(gmtime_r(&wall_s, &wall) != NULL);
    long minutes = labs(reading.offset_s) / 60;
    str_print(ret_moment, MOMENT_MAX, "%04d-%02d-%02d %02d:%02d:%02d%s%c%02ld:%02ld", (wall.tm_year + 1900) % 10000,
              wall.tm_mon + 1, wall.tm_mday, wall.tm_hour, wall.tm_min, wall.tm_sec, reading.words.fraction,
              reading.offset_s < 0 ? '-' : '+', minutes / 60 % 100, minutes % 60);
    return OK;
}

int64_t moment_seconds(const char *moment) {
    struct reading reading = {.text = moment, .direction = PAST};
    return read_moment(&reading, NULL) == OK ? reading.at_s : 0;
}
