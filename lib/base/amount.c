#include "base/amount.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/str.h"

#define DIGITS_MAX   40
#define POWER_MAX    1000
#define FRACTION_MAX 6 /* digits behind the point that count: so a part of a TB still fits 64 bits */

const struct unit no_units[] = {{"", 1, NULL}, {NULL, 0, NULL}};
const struct unit duration_units[] = {{"ms", 1, " msec msecs millisecond milliseconds "},
                                      {"s", 1000, " sec secs second seconds "},
                                      {"min", 60000, " m mins minute minutes "},
                                      {NULL, 0, NULL}};
const struct unit size_units[] = {{"B", 1, " b byte bytes "},       {"kB", 1ull << 10, " k kb kib "},
                                  {"MB", 1ull << 20, " m mb mib "}, {"GB", 1ull << 30, " g gb gib "},
                                  {"TB", 1ull << 40, " t tb tib "}, {NULL, 0, NULL}};

/* Longer ones, which ttorch reads but does not write. */
static const struct unit long_units[] = {{"h", 3600000, " hr hrs hour hours "},
                                         {"d", 86400000, " day days "},
                                         {"w", 604800000, " wk week weeks "},
                                         {NULL, 0, NULL}};

/* ---- one number ---- */

/* "1.6777216e+07" as digits and the place of their point. */
static const char *read_digits(const char *text, char digits[static DIGITS_MAX + 1], long *ret_point) {
    size_t count = 0;
    bool behind = false;
    *ret_point = 0;
    for (; isdigit((unsigned char)*text) || (*text == '.' && !behind && isdigit((unsigned char)text[1])); text++) {
        if (*text == '.') {
            behind = true;
            continue;
        }
        if (count < DIGITS_MAX)
            digits[count++] = *text;
        *ret_point += !behind;
    }
    digits[count] = '\0';
    const char *exponent = text + 1 + (*text != '\0' && (text[1] == '+' || text[1] == '-'));
    if ((*text == 'e' || *text == 'E') && isdigit((unsigned char)*exponent)) {
        char *end;
        long power = strtol(text + 1, &end, 10);
        *ret_point += power > POWER_MAX ? POWER_MAX : power < -POWER_MAX ? -POWER_MAX : power;
        text = end;
    }
    return text;
}

/* False: it does not fit. */
static bool multiply(uint64_t *ret_number, const char *digits, long point, uint64_t factor) {
    uint64_t whole = 0, part = 0, divisor = 1;
    long count = (long)strlen(digits);
    *ret_number = 0;
    if (point > DIGITS_MAX)
        return digits[strspn(digits, "0")] == '\0';
    for (long i = 0; i < point; i++)
        if (__builtin_mul_overflow(whole, 10, &whole) ||
            __builtin_add_overflow(whole, (uint64_t)(i < count ? digits[i] - '0' : 0), &whole))
            return false;
    for (long i = point; i < count && i < point + FRACTION_MAX; i++) {
        part = part * 10 + (uint64_t)(i >= 0 ? digits[i] - '0' : 0);
        divisor *= 10;
    }
    return !__builtin_mul_overflow(whole, factor, &whole) &&
           !__builtin_add_overflow(whole, part * factor / divisor, ret_number);
}

static bool is_whole(const char *digits, long point) {
    long count = (long)strlen(digits), first = point > 0 ? point : 0;
    return first >= count || digits[first + (long)strspn(digits + first, "0")] == '\0';
}

/* ---- units ---- */

static const struct unit *find_unit(const struct unit *units, const char *name, size_t length) {
    char wanted[16];
    if (length == 0 || length + 3 > sizeof wanted)
        return NULL;
    STR_SET(wanted, " %.*s ", (int)length, name);
    for (; units->name != NULL; units++)
        if ((strlen(units->name) == length && strncmp(units->name, name, length) == 0) ||
            (units->others != NULL && strcasestr(units->others, wanted) != NULL))
            return units;
    return NULL;
}

/* Any beginning of a name is enough: "mi", "seco". */
static const struct unit *find_time_unit(const char *name, size_t length) {
    static const struct unit whole[] = {
        {"days", 86400000, NULL}, {"hours", 3600000, NULL}, {"minutes", 60000, NULL}, {"seconds", 1000, NULL}};
    const struct unit *unit = find_unit(long_units, name, length);
    for (unsigned i = 0; i < sizeof whole / sizeof *whole && unit == NULL && length > 0; i++)
        if (strncasecmp(whole[i].name, name, length) == 0)
            unit = &whole[i];
    return unit;
}

/* What a number without a unit counts. */
static const struct unit seconds = {"s", 1000, NULL}, ones = {"", 1, NULL};

/* Reads one number with its unit, and returns what follows; NULL if that is none. */
static const char *read_part(const char *text, const struct unit *units, bool is_only, enum amount *result,
                             uint64_t *sum) {
    char digits[DIGITS_MAX + 1] = "";
    long point;
    uint64_t number;
    if (!isdigit((unsigned char)text[*text == '.']))
        return NULL;
    text = read_digits(text, digits, &point);
    text += strspn(text, " ");
    size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    const struct unit *unit = find_unit(units, text, length);
    if (unit == NULL && units == duration_units)
        unit = find_time_unit(text, length);
    if (unit == NULL && length == 0 && is_only && *text == '\0')
        unit = units == duration_units ? &seconds : &ones;
    if (unit == NULL || (units == no_units && !is_whole(digits, point)))
        return NULL;
    if (!multiply(&number, digits, point, unit->factor) || __builtin_add_overflow(*sum, number, sum))
        *result = AMOUNT_TOO_LARGE;
    text += length;
    return text + strspn(text, " ");
}

enum amount amount_read(uint64_t *ret_number, const char *text, const struct unit *units) {
    enum amount result = AMOUNT_READ;
    uint64_t sum = 0;
    bool is_first = true;
    text += strspn(text, " ");
    do {
        text = read_part(text, units, is_first, &result, &sum);
        is_first = false;
    } while (text != NULL && *text != '\0');
    if (text == NULL)
        return AMOUNT_NONE;
    *ret_number = sum;
    return result;
}

static bool has_unit(const char *text) {
    size_t length = strlen(text);
    while (length > 0 && text[length - 1] == ' ')
        length--;
    return length > 0 && isalpha((unsigned char)text[length - 1]);
}

bool duration_read(uint64_t *ret_ms, const char *text) {
    uint64_t ms;
    if (!has_unit(text) || amount_read(&ms, text, duration_units) != AMOUNT_READ || ms == 0 || ms > DURATION_MAX_MS)
        return false;
    *ret_ms = ms;
    return true;
}

enum lag lag_read(uint64_t *ret_number, const char *text) {
    uint64_t ms, bytes;
    bool is_time = duration_read(&ms, text), is_size = amount_read(&bytes, text, size_units) == AMOUNT_READ;
    if (is_time == is_size)
        return is_time ? LAG_AMBIGUOUS : LAG_NONE;
    *ret_number = is_time ? ms : bytes;
    return is_time ? LAG_MS : LAG_BYTES;
}

/* ---- modes of files ---- */

/* Each class may do no more than the one before, and reads if it may do anything. */
static bool is_likely(unsigned long mode) {
    unsigned long owner = mode >> 6 & 7, group = mode >> 3 & 7, others = mode & 7;
    return mode <= 0777 && (owner & 4) != 0 && (group & ~owner) == 0 && (others & ~group) == 0 &&
           (group == 0 || (group & 4) != 0) && (others == 0 || (others & 4) != 0);
}

bool mode_read(unsigned *ret_mode, const char *text, const char **ret_end) {
    bool is_octal = strncmp(text, "0o", 2) == 0;
    text += is_octal ? 2 : 0;
    size_t digits = strspn(text, "0123456789"), octals = strspn(text, "01234567");
    unsigned long mode = strtoul(text, NULL, 8), decimal = strtoul(text, NULL, 10);
    *ret_end = text + digits;
    is_octal |= text[0] == '0';
    if (digits < 3 || digits > 5)
        return false;
    if (!is_octal && (octals < digits || !is_likely(mode)) && is_likely(decimal))
        mode = decimal;
    else if (octals < digits)
        return false;
    *ret_mode = (unsigned)mode;
    return true;
}
