#include "model/timelines.h"

#include <stdio.h>
#include <string.h>

static void add(struct timelines *timelines, Position end) {
    if (timelines->count == TIMELINES_MAX)
        memmove(timelines->ends, timelines->ends + 1, --timelines->count * sizeof end);
    for (unsigned i = timelines->count; i > 0 && timelines->ends[i - 1].lsn > end.lsn; i--)
        timelines->ends[i - 1].lsn = end.lsn;
    timelines->ends[timelines->count++] = end;
}

void timelines_parse(struct timelines *ret_timelines, uint32_t newest, const char *text) {
    ret_timelines->newest = newest;
    ret_timelines->count = 0;
    for (const char *line = text; line != NULL && *line != '\0'; line = strchr(line, '\n')) {
        unsigned parent, high, low;
        line += strspn(line, " \t\r\n");
        if (sscanf(line, "%u %X/%X", &parent, &high, &low) == 3)
            add(ret_timelines, (Position){.timeline = parent, .lsn = (uint64_t)high << 32 | low});
    }
}

bool timelines_have(const struct timelines *timelines, uint32_t timeline, uint64_t lsn) {
    for (unsigned i = 0; i < timelines->count; i++)
        if (timelines->ends[i].timeline == timeline)
            return lsn <= timelines->ends[i].lsn;
    return timeline == timelines->newest;
}

uint32_t timelines_find(const struct timelines *timelines, uint64_t lsn) {
    for (unsigned i = 0; i < timelines->count; i++)
        if (lsn < timelines->ends[i].lsn)
            return timelines->ends[i].timeline;
    return timelines->newest;
}

Position timelines_left_at(const struct timelines *timelines, uint32_t ancestor) {
    Position left = {0};
    for (unsigned i = 0; i < timelines->count; i++)
        if (timelines->ends[i].timeline <= ancestor && timelines->ends[i].lsn > left.lsn)
            left = timelines->ends[i];
    return left;
}
