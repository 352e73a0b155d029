#include "model/follow/source.h"

#include "base/str.h"

const char *source_slot_name(const Source *source, const char *member, char ret_name[static SOURCE_SLOT_MAX]) {
    str_print(ret_name, SOURCE_SLOT_MAX, "%s%s", source->slot_prefix, member);
    for (char *at = ret_name; *at != '\0'; at++)
        if (*at >= 'A' && *at <= 'Z')
            *at = (char)(*at - 'A' + 'a');
        else if ((*at < 'a' || *at > 'z') && (*at < '0' || *at > '9'))
            *at = '_';
    return ret_name;
}

const char *source_step_name(SourceStep step) {
    return step == SOURCE_LEFT ? "take_over" : step == SOURCE_GIVEN_UP ? "give_up" : "follow";
}

static bool is_one_line(const char *text) { return text[strcspn(text, "\r\n")] == '\0'; }

status source_judge(const Source *source, struct error *error) {
    const char *prefix = source->slot_prefix;
    if (source->conninfo[0] == '\0' || source->hosts[0] == '\0' || !is_one_line(source->conninfo) ||
        !is_one_line(source->hosts) || !is_one_line(source->password))
        return error_set(error, "the address and the password of the source must have one line each");
    if (prefix[0] == '\0' || prefix[strspn(prefix, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0' ||
        source->step > SOURCE_GIVEN_UP || source->system_identifier == 0)
        return error_set(error, "the source has an invalid slot prefix, step or system identifier");
    return OK;
}
