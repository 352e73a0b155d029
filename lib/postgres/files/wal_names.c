#include "postgres/files/wal_names.h"

#include "base/str.h"

#define POSITION_DIGITS 16

const char *scan_lsn(const char *text, uint64_t *ret_lsn) {
    unsigned high, low;
    int length = 0;
    if (sscanf(text, "%X/%X%n", &high, &low, &length) != 2)
        return NULL;
    *ret_lsn = (uint64_t)high << 32 | low;
    return text + length;
}

uint64_t read_lsn(const char *text) {
    uint64_t lsn = 0;
    (void)scan_lsn(text, &lsn);
    return lsn;
}

static size_t count_digits(const char *text) { return strspn(text, "0123456789ABCDEF"); }

bool wal_name_parse_position(const char *text, struct wal_name *ret_name) {
    if (count_digits(text) != POSITION_DIGITS)
        return false;
    *ret_name = (struct wal_name){.suffix = text + POSITION_DIGITS};
    return sscanf(text, "%8X%8X", &ret_name->high, &ret_name->low) == 2;
}

bool wal_name_parse(const char *text, struct wal_name *ret_name) {
    return count_digits(text) > WAL_TIMELINE_DIGITS && wal_name_parse_position(text + WAL_TIMELINE_DIGITS, ret_name) &&
           sscanf(text, "%8X", &ret_name->timeline) == 1;
}

uint64_t wal_name_start(struct wal_name name, uint64_t segment_size) {
    return ((uint64_t)name.high << 32) + name.low * segment_size;
}

const char *wal_name_segment(uint32_t timeline, uint64_t lsn, uint64_t segment_size,
                             char ret_name[static SEGMENT_NAME_MAX]) {
    return str_print(ret_name, SEGMENT_NAME_MAX, "%08X%08X%08X", timeline, (unsigned)(lsn >> 32),
                     (unsigned)((lsn & UINT32_MAX) / segment_size));
}

bool wal_is_segment(const char *name, uint64_t size, uint32_t *ret_timeline, uint64_t *ret_number) {
    struct wal_name parsed;
    if (!wal_name_parse(name, &parsed) || *parsed.suffix != '\0')
        return false;
    *ret_timeline = parsed.timeline;
    *ret_number = parsed.high * (((uint64_t)1 << 32) / size) + parsed.low;
    return true;
}

bool wal_is_segment_at(const char *name, uint64_t size, uint64_t lsn) {
    uint32_t timeline;
    uint64_t number;
    return wal_is_segment(name, size, &timeline, &number) && number == lsn / size;
}

bool wal_is_history(const char *name, uint32_t *ret_timeline) {
    return count_digits(name) == WAL_TIMELINE_DIGITS && strcmp(name + WAL_TIMELINE_DIGITS, ".history") == 0 &&
           sscanf(name, "%8X", ret_timeline) == 1;
}

bool wal_history_parse_reason(const char *line, uint32_t *ret_parent, char ret_reason[static 80]) {
    return *line != '\n' && sscanf(line, "%u %*X/%*X %79[^\n]", ret_parent, ret_reason) == 2;
}

bool wal_is_known_entry(const char *name) {
    size_t digits = count_digits(name);
    return digits == WAL_TIMELINE_DIGITS + POSITION_DIGITS ||
           (digits == WAL_TIMELINE_DIGITS && str_starts_with(name + digits, ".history")) ||
           STR_IS_ONE_OF(name, "archive_status", "summaries", WAL_INCOMING, WAL_SPARE) ||
           str_starts_with(name, "xlogtemp.") || str_starts_with(name, "RECOVERY");
}
