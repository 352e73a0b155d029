/* Reads records from the start of one of the newest segments until one is incomplete or has a wrong checksum, as
 * PostgreSQL's recovery does. The layout of pages, record headers and commit records is the same in PostgreSQL 14
 * to 19.
 */
#include "postgres/files/wal_end.h"

#include <fcntl.h>
#include <stddef.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/str.h"
#include "postgres/files/wal_names.h"
#include "postgres/files/wal_pages.h"

#define PAGE              8192
#define SHORT_HEADER      24
#define PAGE_CONTINUES    0x1 /* it begins with the rest of a record */
#define COMMIT_SEGMENTS   4   /* searched for a commit; older ones only for the start of a long record */
#define POSTGRES_EPOCH_US (946684800 * 1000000ull)

enum { MANAGER_XLOG = 0, MANAGER_TRANSACTION = 1 };
enum { INFO_SWITCH = 0x40, INFO_COMMIT = 0x00, INFO_COMMIT_PREPARED = 0x30 };
enum { BLOCK_HAS_IMAGE = 0x10, IMAGE_HAS_HOLE = 0x01, IMAGE_COMPRESSED_14 = 0x02, IMAGE_COMPRESSED = 0x1C };
enum { MAGIC_OF_14 = 0xD10D };
enum { ID_BLOCK_MAX = 32, ID_TOP_XID = 252, ID_ORIGIN = 253, ID_DATA_LONG = 254, ID_DATA_SHORT = 255 };

struct record_header {
    uint32_t length, xid;
    uint64_t previous;
    uint8_t info, manager, padding[2];
    uint32_t checksum;
};

struct segment {
    uint32_t timeline; /* 0 = there is none */
    uint64_t start, size;
};

struct reader {
    const char *directory;
    struct segment newest, open;
    int fd;
    uint64_t at;         /* the next byte */
    uint64_t page_start; /* of `page`; 0 = none was read */
    bool was_abandoned;  /* the record does not continue on the next page: PostgreSQL crashed while it wrote it */
    union {
        struct wal_page_header header;
        uint8_t bytes[PAGE];
    } page;
    uint32_t checksums[256];
};

/* ---- segments and pages ---- */

/* A file that PostgreSQL has renamed for later use still has the header of its former position. */
static struct segment read_segment(const struct directory_entry *entry) {
    struct wal_page_header header;
    struct wal_name name;
    if (!wal_name_parse(entry->name, &name) || *name.suffix != '\0')
        return (struct segment){0};
    int fd = open(entry->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_read = fd >= 0 && pread(fd, &header, sizeof header, 0) == (ssize_t)sizeof header;
    if (fd >= 0)
        close(fd);
    if (!is_read || header.page_size != PAGE || header.segment_size < PAGE || header.segment_size % PAGE != 0 ||
        header.position == 0 || header.position != wal_name_start(name, header.segment_size))
        return (struct segment){0};
    return (struct segment){name.timeline, header.position, header.segment_size};
}

/* The segment of the newest timeline that begins at `start`; with 0, the last segment of the newest timeline. */
static struct segment find_segment(const char *directory, uint64_t start) {
    struct segment best = {0};
    DIRECTORY_FOREACH(entry, directory) {
        struct segment segment = read_segment(&entry);
        if ((start == 0 || segment.start == start) &&
            (segment.timeline > best.timeline || (segment.timeline == best.timeline && segment.start > best.start)))
            best = segment;
    }
    return best;
}

static bool open_segment(struct reader *reader, uint64_t start) {
    if (reader->fd >= 0 && reader->open.start == start)
        return true;
    if (reader->fd >= 0)
        close(reader->fd);
    reader->fd = -1;
    reader->open = start <= reader->newest.start ? find_segment(reader->directory, start) : (struct segment){0};
    char name[SEGMENT_NAME_MAX];
    if (reader->open.timeline != 0)
        reader->fd = open(STR_FORMAT("%s/%s", reader->directory,
                                     wal_name_segment(reader->open.timeline, start, reader->open.size, name)),
                          O_RDONLY | O_CLOEXEC);
    return reader->fd >= 0;
}

/* Reads the page that `at` is in, and skips its header. */
static bool enter_page(struct reader *reader) {
    uint64_t start = reader->at - reader->at % PAGE, offset = start % reader->newest.size;
    if (start != reader->page_start &&
        (!open_segment(reader, start - offset) || pread(reader->fd, reader->page.bytes, PAGE, (off_t)offset) != PAGE ||
         reader->page.header.position != start)) {
        reader->page_start = 0;
        return false;
    }
    reader->page_start = start;
    if (reader->at == start)
        reader->at += offset == 0 ? sizeof(struct wal_page_header) : SHORT_HEADER;
    return true;
}

/* ---- records ---- */

/* CRC-32C. */
static void prepare_checksums(struct reader *reader) {
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t value = byte;
        for (int bit = 0; bit < 8; bit++)
            value = value >> 1 ^ (value & 1 ? 0x82F63B78 : 0);
        reader->checksums[byte] = value;
    }
}

static uint32_t add_to_checksum(const struct reader *reader, uint32_t sum, const uint8_t *bytes, size_t length) {
    for (size_t i = 0; i < length; i++)
        sum = sum >> 8 ^ reader->checksums[(sum ^ bytes[i]) & 0xFF];
    return sum;
}

/* Takes the next bytes of a record that has begun. `ret_bytes` and `sum` can be NULL. */
static bool take(struct reader *reader, uint8_t *ret_bytes, size_t length, uint32_t *sum) {
    while (length > 0) {
        if (reader->at % PAGE == 0) {
            if (!enter_page(reader))
                return false;
            reader->was_abandoned = (reader->page.header.flags & PAGE_CONTINUES) == 0;
            if (reader->was_abandoned)
                return false;
        }
        size_t offset = reader->at % PAGE, part = length < PAGE - offset ? length : PAGE - offset;
        if (ret_bytes != NULL)
            ret_bytes = (uint8_t *)memcpy(ret_bytes, reader->page.bytes + offset, part) + part;
        if (sum != NULL)
            *sum = add_to_checksum(reader, *sum, reader->page.bytes + offset, part);
        reader->at += part;
        length -= part;
    }
    return true;
}

static void align(struct reader *reader) { reader->at = (reader->at + 7) / 8 * 8; }

struct record {
    uint64_t start;
    struct record_header header;
    uint8_t head[48]; /* the first bytes behind the header */
};

/* `record` has the one before, or zeros. */
static bool read_record(struct reader *reader, struct record *record) {
    struct record next = {0};
    uint32_t sum = UINT32_MAX;
    reader->was_abandoned = false;
    if (!enter_page(reader))
        return false;
    next.start = reader->at;
    if (!take(reader, (uint8_t *)&next.header, sizeof next.header, NULL) || next.header.length < sizeof next.header ||
        (record->start != 0 && next.header.previous != record->start))
        return false;
    size_t length = next.header.length - sizeof next.header,
           head = length < sizeof next.head ? length : sizeof next.head;
    if (!take(reader, next.head, head, &sum) || !take(reader, NULL, length - head, &sum) ||
        ~add_to_checksum(reader, sum, (uint8_t *)&next.header, offsetof(struct record_header, checksum)) !=
            next.header.checksum)
        return false;
    align(reader);
    uint64_t size = reader->newest.size;
    if (next.header.manager == MANAGER_XLOG && (next.header.info & 0xF0) == INFO_SWITCH)
        reader->at = (reader->at + size - 1) / size * size;
    *record = next;
    return true;
}

/* Returns NULL if the record names pages, or has no main data. */
static const uint8_t *find_main_data(const struct record *record) {
    const uint8_t *at = record->head;
    at += *at == ID_ORIGIN ? 3 : 0;
    at += *at == ID_TOP_XID ? 5 : 0;
    return *at == ID_DATA_SHORT ? at + 2 : *at == ID_DATA_LONG ? at + 5 : NULL;
}

/* A commit names no pages, and its main data begins with its time. Returns 0 for any other record. */
static uint64_t find_commit_us(const struct record *record) {
    const uint8_t *data = find_main_data(record);
    unsigned kind = record->header.info & 0x70;
    uint64_t time;
    if (record->header.manager != MANAGER_TRANSACTION || (kind != INFO_COMMIT && kind != INFO_COMMIT_PREPARED) ||
        data == NULL)
        return 0;
    memcpy(&time, data, sizeof time);
    return time + POSTGRES_EPOCH_US;
}

/* False: the segment is missing. */
static bool read_from(struct reader *reader, uint64_t start, struct wal_end *ret_found) {
    struct record record = {0};
    *ret_found = (struct wal_end){0};
    reader->at = start;
    reader->was_abandoned = false;
    if (!enter_page(reader))
        return false;
    bool continues = (reader->page.header.flags & PAGE_CONTINUES) != 0;
    if (continues && !take(reader, NULL, reader->page.header.rest_length, NULL) && !reader->was_abandoned)
        return true;
    for (align(reader);;) {
        if (!read_record(reader, &record)) {
            if (!reader->was_abandoned)
                return true;
            continue;
        }
        ret_found->timeline = reader->newest.timeline;
        ret_found->lsn = reader->at;
        if (find_commit_us(&record) != 0) {
            ret_found->commit_lsn = reader->at;
            ret_found->commit_us = find_commit_us(&record);
        }
    }
}

struct wal_end wal_end_read(const char *data_directory) {
    struct wal_end best = {0}, found;
    struct reader reader = {.directory = STR_FORMAT("%s/pg_wal", data_directory), .fd = -1};
    reader.newest = find_segment(reader.directory, 0);
    prepare_checksums(&reader);
    uint64_t start = reader.newest.start;
    for (unsigned count = 1; start != 0 && read_from(&reader, start, &found); count++) {
        if (found.lsn >= best.lsn)
            best = found;
        if (best.commit_lsn != 0 || (best.lsn != 0 && count >= COMMIT_SEGMENTS) || start < reader.newest.size)
            break;
        start -= reader.newest.size;
    }
    if (reader.fd >= 0)
        close(reader.fd);
    return best;
}

/* The header of a page has its id, flags and length, then that of an image, then tablespace, database and file. */
static struct wal_record describe(const struct reader *reader, const struct record *record) {
    struct wal_record described = {record->start, record->header.xid, record->header.manager, record->header.info};
    const uint8_t *at = record->head + 4, *data = find_main_data(record);
    if (data != NULL)
        memcpy(described.data, data, sizeof described.data);
    if (record->header.length == sizeof record->header || record->head[0] > ID_BLOCK_MAX)
        return described;
    if ((record->head[1] & BLOCK_HAS_IMAGE) != 0) {
        unsigned compressed = reader->page.header.magic == MAGIC_OF_14 ? IMAGE_COMPRESSED_14 : IMAGE_COMPRESSED;
        at += (at[4] & IMAGE_HAS_HOLE) != 0 && (at[4] & compressed) != 0 ? 7 : 5;
    }
    memcpy(&described.database, at + 4, sizeof described.database);
    memcpy(&described.file, at + 8, sizeof described.file);
    return described;
}

void wal_visit(const char *data_directory, uint64_t from, bool (*visit)(void *user, const struct wal_record *record),
               void *user) {
    struct reader reader = {.directory = STR_FORMAT("%s/pg_wal", data_directory), .fd = -1, .at = from};
    struct record record = {0};
    reader.newest = find_segment(reader.directory, 0);
    prepare_checksums(&reader);
    for (bool goes_on = reader.newest.timeline != 0; goes_on && read_record(&reader, &record);) {
        struct wal_record described = describe(&reader, &record);
        goes_on = visit(user, &described);
    }
    if (reader.fd >= 0)
        close(reader.fd);
}
