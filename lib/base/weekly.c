#include "base/weekly.h"

#include <strings.h>

#include "base/str.h"

#define DAY_S  86400                /* a unit, and no limit */
#define WEEK_S (INT64_C(7) * DAY_S) /* the same */

/* Accepts "Sun" and "Sunday". Returns -1 for another word. */
static int read_day(const char *word) {
    static const char *const days[] = {"Thursday", "Friday", "Saturday", "Sunday", "Monday", "Tuesday", "Wednesday"};
    for (int i = 0; i < 7; i++)
        if (strlen(word) >= 3 && strncasecmp(word, days[i], strlen(word)) == 0)
            return i;
    return -1;
}

/* Returns the seconds since midnight, or -1. */
static int read_clock(const char *word) {
    char hours[3], minutes[3], more;
    if (sscanf(word, "%2[0-9]:%2[0-9]%c", hours, minutes, &more) != 2 || strlen(minutes) != 2 || minutes[0] > '5')
        return -1;
    int seconds = (int)(strtol(hours, NULL, 10) * 3600 + strtol(minutes, NULL, 10) * 60);
    return seconds <= DAY_S ? seconds : -1;
}

status weekly_parse(const char *text, struct weekly *ret_weekly, struct error *error) {
    struct weekly weekly = {.text = "off"};
    char day[16] = "", from[8] = "", to[8] = "", zone[48] = "", more;
    if (STR_IS_ONE_OF(text, "off", "")) {
        *ret_weekly = weekly;
        return OK;
    }
    int words = sscanf(text, "%15s %7[0-9:] - %7[0-9:] %47s %c", day, from, to, zone, &more);
    int weekday = read_day(day), from_s = read_clock(from), to_s = read_clock(to);
    if (words != 4 || weekday < 0 || from_s < 0 || to_s < 0 || from_s == DAY_S)
        return error_set(error, "expected a day, two times and a time zone, such as 'Sun 02:00-05:00 Europe/Berlin', "
                                "or off");
    if (from_s == to_s)
        return error_set(error, "it begins and ends at the same time; for a whole day, write 00:00-24:00");
    if (time_zone_load(zone, &weekly.zone, error) != OK)
        return FAILED;
    weekly.text[0] = '\0';
    STR_ADD(weekly.text, "%.3s %s-%s %s", day, from, to, zone);
    weekly.begins_s = weekday * DAY_S + from_s;
    weekly.ends_s = weekday * DAY_S + to_s + (to_s < from_s ? DAY_S : 0);
    *ret_weekly = weekly;
    return OK;
}

struct span weekly_find_next(const struct weekly *weekly, uint64_t wall_ms) {
    int64_t now_s = (int64_t)(wall_ms / 1000);
    for (int64_t week_s = (now_s / WEEK_S - 1) * WEEK_S; weekly->ends_s != 0; week_s += WEEK_S) {
        int64_t begins_s = time_zone_to_utc(&weekly->zone, week_s + weekly->begins_s);
        int64_t ends_s = time_zone_to_utc(&weekly->zone, week_s + weekly->ends_s);
        if (ends_s > now_s && ends_s > begins_s) /* daylight saving time can skip the whole span */
            return (struct span){(uint64_t)begins_s * 1000, (uint64_t)ends_s * 1000};
    }
    return (struct span){0};
}
