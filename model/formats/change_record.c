#include "model/formats/change_record.h"

#include "base/str.h"

static int64_t read_number(const char *digits) {
    int64_t number = 0;
    for (; *digits >= '0' && *digits <= '9' && number < INT64_MAX / 10; digits++)
        number = number * 10 + (*digits - '0');
    return number;
}

struct change_record change_record_decode(const char *text) {
    struct change_record record = {.summary = text};
    const char *mark = strstr(text, CHANGE_RECORD_MARK);
    if (mark == NULL)
        return record;
    record.head_length = (size_t)(mark - text) + strlen(CHANGE_RECORD_MARK);
    if (!str_starts_with(text + record.head_length, ": "))
        return record;
    record.author_length = (size_t)(mark - text);
    record.summary = text + record.head_length + strlen(": ");
    if (str_starts_with(record.summary, CHANGE_RECORD_UNDO))
        record.undoes = read_number(record.summary + strlen(CHANGE_RECORD_UNDO));
    return record;
}
