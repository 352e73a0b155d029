#include "client/moment_words.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/amount.h"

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
    snprintf(words->fraction, sizeof words->fraction, "%.*s", (int)length, *at);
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

bool moment_words_read(const char *text, struct moment_words *ret_words) {
    struct moment_words words = {.weekday = -1};
    char copy[TEXT_BYTES], *list[WORDS_MAX];
    text += strspn(text, " \t");
    size_t length = strlen(text);
    while (length > 0 && isspace((unsigned char)text[length - 1]))
        length--;
    if (length >= sizeof copy)
        return false;
    snprintf(copy, sizeof copy, "%.*s", (int)length, text);
    if (read_relative(copy, &words)) {
        *ret_words = words;
        return true;
    }
    snprintf(copy, sizeof copy, "%.*s", (int)length, text);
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
