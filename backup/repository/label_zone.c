#include "backup/repository/label_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ZONE_STEP_S (15 * 60L)
#define EAST_MAX_S  (14 * 3600L)

static bool read_label(const char *failure, const char *before, char ret_label[static 40]) {
    const char *at = strstr(failure, before);
    return at != NULL && sscanf(at + strlen(before), " '%39[^']", ret_label) == 1;
}

/* Reads the first or the last time of a label such as 20261229-072859F_20261230-072901I, as if it were UTC. */
static bool read_label_time(const char *label, bool wants_first, time_t *ret_time) {
    struct tm parts = {0};
    const char *joint = wants_first ? NULL : strchr(label, '_');
    if (strptime(joint != NULL ? joint + 1 : label, "%Y%m%d-%H%M%S", &parts) == NULL)
        return false;
    *ret_time = timegm(&parts);
    return true;
}

bool label_zone_find(const char *failure, long east_s, char ret_zone[static LABEL_ZONE_MAX]) {
    char refused_label[40], latest_label[40];
    time_t refused, latest;
    if (!read_label(failure, "new backup label", refused_label) ||
        !read_label(failure, "is not later than latest backup label", latest_label))
        return false;
    /* pgBackRest compares whole labels, so a full backup must be later than the latest full one. */
    bool is_full = strchr(refused_label, '_') == NULL;
    if (!read_label_time(refused_label, is_full, &refused) || !read_label_time(latest_label, is_full, &latest) ||
        latest < refused)
        return false;
    long wanted_s = east_s + ((latest - refused) / ZONE_STEP_S + 1) * ZONE_STEP_S;
    if (wanted_s > EAST_MAX_S)
        return false;
    long minutes = labs(wanted_s) / 60;
    /* In TZ, a minus means east. */
    snprintf(ret_zone, LABEL_ZONE_MAX, "LABEL%c%ld:%02ld", wanted_s > 0 ? '-' : '+', minutes / 60, minutes % 60);
    return true;
}
