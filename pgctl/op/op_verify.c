/* VERIFY compares this host's WAL with that of another member by its content. */

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/str.h"
#include "net/token.h"
#include "pgctl/host/custody.h"
#include "pgctl/host/datadir.h"
#include "pgctl/op/op_verify.sql.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/files.h"
#include "postgres/files/wal_names.h"

#define ANSWER "digest "

/* A digest of the WAL before a position, by which two servers' WAL is compared. Each record has the position of the one
 * before it, and nearly each a time or a transaction id, so two histories that have parted do not agree again.
 *
 * The digest covers one segment up to the position, in the file of the newest timeline: that has a copy of what came
 * before on older ones. A query reads at most 1 GB at once, so it is the SHA-256 of the SHA-256s of parts. */

#define WAL_DIGEST_SQL_MAX 704
#define PART_BYTES         (16u << 20)
#define PARTS_MAX          64 /* of the largest segment */

/* The first `length` bytes of a segment. */
struct extent {
    uint64_t segment, length;
};

static struct extent find_extent(uint64_t lsn, uint64_t segment_size) {
    uint64_t segment = (lsn - 1) / segment_size;
    return (struct extent){segment, lsn - segment * segment_size};
}

/* The query for the same digest of another server: it answers "digest " and the digest, or "digest " alone. It needs
 * only the rights that pg_rewind needs. It ignores files after `newest_timeline`: a standby fills the first file of a
 * new timeline from its beginning, and may have been cut off meanwhile. */
static void wal_digest_sql(char ret_sql[WAL_DIGEST_SQL_MAX], uint64_t lsn, uint32_t newest_timeline,
                           uint64_t segment_size) {
    struct extent extent = find_extent(lsn, segment_size);
    uint64_t in_name = ((uint64_t)1 << 32) / segment_size;
    sql_store(ret_sql, WAL_DIGEST_SQL_MAX,
              OP_VERIFY_SEGMENT_SQL(STR_FORMAT("%u", PART_BYTES), STR_FORMAT("%" PRIu64, extent.length),
                                    STR_FORMAT("^[0-9A-F]{8}%08" PRIX64 "%08" PRIX64 "$", extent.segment / in_name,
                                               extent.segment % in_name),
                                    STR_FORMAT("%08X", newest_timeline)));
}

/* A standby that was cut off can have made the first file of a new timeline, and have written nothing into it. */
static bool is_unwritten(const char *directory, const char *name, uint64_t start) {
    bool is_written;
    return wal_segment_look(&is_written, STR_FORMAT("%s/%s", directory, name), start, NULL) == OK && !is_written;
}

/* `ret_fd` is -1 if there is no such segment. */
static status open_segment(int *ret_fd, const char *data_directory, uint64_t segment, uint64_t segment_size,
                           struct error *error) {
    char path[PATH_MAX];
    struct wal_files files = {.segment_size = segment_size};
    const struct dirent *entry;
    uint32_t timeline, newest = 0;
    uint64_t number;
    path_format(path, sizeof path, "%s/pg_wal", data_directory);
    auto_closedir DIR *directory = opendir(path);
    if (directory == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    while ((entry = readdir(directory)) != NULL) {
        if (!wal_is_segment(entry->d_name, segment_size, &timeline, &number) || number != segment)
            continue;
        newest = timeline > newest ? timeline : newest;
        if (timeline > files.timeline && !is_unwritten(path, entry->d_name, segment * segment_size))
            files.timeline = timeline;
    }
    files.timeline = files.timeline != 0 ? files.timeline : newest;
    wal_segment_path(path, data_directory, &files, segment * segment_size);
    *ret_fd = open(path, O_RDONLY | O_CLOEXEC);
    return *ret_fd >= 0 || errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
}

/* token_hash is SHA-256. */
static bool hash_extent(char ret_digest[WAL_DIGEST_TEXT], int fd, const struct extent *extent) {
    uint8_t parts[PARTS_MAX][TOKEN_HASH_BYTES], hash[TOKEN_HASH_BYTES];
    size_t count = 0;
    auto_free char *bytes = memory_zeroed(PART_BYTES);
    bool is_read = extent->length <= (uint64_t)PARTS_MAX * PART_BYTES;
    for (uint64_t at = 0; is_read && at < extent->length; at += PART_BYTES) {
        size_t length = extent->length - at < PART_BYTES ? extent->length - at : PART_BYTES;
        is_read = pread(fd, bytes, length, (off_t)at) == (ssize_t)length;
        if (is_read)
            token_hash(bytes, length, parts[count++]);
    }
    if (!is_read)
        return false;
    token_hash((const char *)parts, count * TOKEN_HASH_BYTES, hash);
    token_hash_write(hash, ret_digest);
    return true;
}

status wal_digest_read(char ret_digest[WAL_DIGEST_TEXT], const char *data_directory, uint64_t lsn,
                       uint64_t segment_size, struct error *error) {
    struct extent extent = find_extent(lsn, segment_size);
    auto_close int fd = -1;
    if (open_segment(&fd, data_directory, extent.segment, segment_size, error) == FAILED)
        return FAILED;
    ret_digest[0] = '\0';
    return fd < 0 || hash_extent(ret_digest, fd, &extent)
               ? OK
               : error_set(error, "could not read a WAL segment in %s", data_directory);
}

void verify_ask(struct pgctl *pgctl, uint64_t lsn) {
    char sql[WAL_DIGEST_SQL_MAX];
    uint64_t segment_size = wal_segment_size(pgctl->config->postgresql.data_directory);
    if (segment_size == 0 || lsn == 0) {
        op_fail(pgctl, "there is no WAL to compare");
        return;
    }
    uint32_t answered = pgctl->op.operation.answer.timeline;
    wal_digest_sql(sql, lsn, answered != 0 ? answered : UINT32_MAX, segment_size);
    op_ask_upstream(pgctl, sql);
}

bool verify_judge(struct pgctl *pgctl, const struct child_result *result, uint64_t lsn, WalVerdict *ret_verdict) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    char own[WAL_DIGEST_TEXT] = "";
    struct error error;
    if (!op_could_ask(pgctl, result))
        return false;
    const char *answer = strstr(result->output, ANSWER);
    uint64_t segment_size = wal_segment_size(data_directory);
    if (answer == NULL || segment_size == 0) {
        op_fail(pgctl, "could not compare the WAL with that of %s", pgctl->op.operation.upstream.name);
        return false;
    }
    if (op_need_ok(pgctl, wal_digest_read(own, data_directory, lsn, segment_size, &error), &error) == FAILED)
        return false;
    answer += strlen(ANSWER);
    if (own[0] == '\0' || strspn(answer, "0123456789abcdef") != strlen(own))
        *ret_verdict = WAL_UNKNOWN;
    else
        *ret_verdict = strncmp(answer, own, strlen(own)) == 0 ? WAL_SAME : WAL_DIFFERS;
    return true;
}

static void verify(struct pgctl *pgctl) {
    if (op_need_running(pgctl) == OK)
        verify_ask(pgctl, pgctl->op.operation.base.lsn);
}

/* An operator may promote the server at any moment. Its pg_control shows that, so the custody is then broken again. */
static void verified(struct pgctl *pgctl, const struct child_result *result) {
    const struct operation *operation = &pgctl->op.operation;
    WalVerdict *verdict = &pgctl->op.result.verdict;
    struct error error;
    if (!verify_judge(pgctl, result, operation->base.lsn, verdict))
        return;
    if (*verdict != WAL_SAME || operation->timeline == 0)
        op_done(pgctl);
    else if (pgctl->facts.server != SERVER_STANDBY)
        op_refuse(pgctl, "not a standby");
    else if (custody_begin(pgctl, (struct custody){CUSTODY_STANDBY, operation->timeline}, &error) == FAILED ||
             files_write_hba(pgctl, &error) == FAILED)
        op_failed(pgctl, &error);
    else
        op_done(pgctl);
}

static const struct step steps[] = {{.name = "compare WAL", .enter = verify, .ended = verified, .may_fail = true}};
const struct op_steps verify_steps = {steps, 0, 60000};
