#include "daemon/api/causes/report.h"

#include "base/controls.h"
#include "base/str.h"

/* Alerts go to mail, chats and commands, and can quote any name. */
static struct alert *put_row(struct alert *place, const struct alert *row) {
    *place = *row;
    controls_blank(place->text);
    controls_blank(place->remedy);
    return place;
}

struct alert *condition_add_row(struct conditions *found, const struct alert *row) {
    static struct alert lost;
    struct alert *mildest = found->list;
    for (struct alert *known = found->list; known < found->list + found->count; known++) {
        if (strcmp(known->kind, row->kind) == 0 && strcmp(known->member, row->member) == 0) {
            return row->severity > known->severity ? put_row(known, row) : known;
        }
        mildest = known->severity <= mildest->severity ? known : mildest;
    }
    struct alert *place = found->count < ALERTS_MAX           ? &found->list[found->count++]
                          : row->severity > mildest->severity ? mildest
                                                              : &lost;
    return put_row(place, row);
}

struct alert *condition_add(struct conditions *found, const struct condition_kind *kind, const char *member,
                            const char *remedy, const char *format, ...) {
    struct alert row = {.severity = kind->severity,
                        .is_quiet = kind->delay == PERIOD_NONE,
                        .role = kind->role,
                        .delay_ms = period_ms(kind->delay)};
    STR_SET(row.kind, "%s", kind->name);
    STR_SET(row.member, "%s", member);
    STR_SET(row.remedy, "%s", remedy);
    STR_FORMAT_ARGUMENTS(row.text, sizeof row.text, format);
    return condition_add_row(found, &row);
}

struct alert *condition_add_why(struct alert *row, const char *why) {
    row->why_at = (unsigned)strlen(row->text);
    if (*why != '\0')
        STR_SET(row->text, "%s", STR_FORMAT("%s; %s", row->text, why));
    controls_blank(row->text);
    return row;
}

const struct alert *condition_get(const struct conditions *found, const char *kind, const char *member) {
    for (const struct alert *row = found->list; row < found->list + found->count; row++)
        if (strcmp(row->kind, kind) == 0 && strcmp(row->member, member) == 0)
            return row;
    return NULL;
}
