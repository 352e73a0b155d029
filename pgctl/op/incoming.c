#include "pgctl/op/incoming.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "net/sql.h"
#include "pgctl/state/internal.h"

/* The primary goes on writing during the rest of the replay, and its slot must hold all of that. */
#define PARTS_OF_SLOT_KEEP 4

static const char *find_directory(const struct pgctl *pgctl, char ret_path[static PATH_MAX]) {
    path_format(ret_path, PATH_MAX, "%s/pg_wal/" WAL_INCOMING, pgctl->config->postgresql.data_directory);
    return ret_path;
}

static void remove_directory(const struct pgctl *pgctl) {
    char directory[PATH_MAX];
    DIRECTORY_FOREACH(entry, find_directory(pgctl, directory)) { (void)unlink(entry.path); }
    (void)rmdir(directory);
}

static bool is_long_replay(const struct pgctl *pgctl, uint64_t from, uint64_t to) {
    uint64_t kept = pgctl->config->postgresql.slot_keep_bytes;
    return kept != 0 && to > from + kept / PARTS_OF_SLOT_KEEP;
}

/* A copy has no segments that were prepared for later, so its WAL ends with its last file. */
static uint64_t find_last_segment(const char *data_directory, const struct wal_files *files) {
    uint64_t last = 0, number;
    uint32_t timeline;
    DIRECTORY_FOREACH(entry, STR_FORMAT("%s/pg_wal", data_directory)) {
        if (wal_is_segment(entry.name, files->segment_size, &timeline, &number) && timeline == files->timeline &&
            number > last)
            last = number;
    }
    return last * files->segment_size;
}

static void receiver_ended(void *user, const struct child_result *result) {
    struct error error = {"the primary has ended the stream"};
    (void)!child_succeeded(result, &error);
    pgctl_notice(user, "the new copy receives no more WAL during its replay: %s", error.text);
}

/* pg_receivewal continues with the segment of which it finds a partial file. The copy's last one can be incomplete. */
static status start_receiver(struct pgctl *pgctl, uint64_t from, struct error *error) {
    struct incoming *incoming = &pgctl->op.incoming;
    const struct upstream *upstream = &pgctl->op.operation.upstream;
    char directory[PATH_MAX], program[PATH_MAX], conninfo[CONNINFO_MAX], slot[SLOT_NAME_MAX], name[SEGMENT_NAME_MAX];
    wal_name_segment(incoming->files.timeline, from, incoming->files.segment_size, name);
    if (mkdir(find_directory(pgctl, directory), 0700) != 0 ||
        mknod(STR_FORMAT("%s/%s.partial", directory, name), S_IFREG | 0600, 0) != 0)
        return error_set(error, "could not create %s: %m", directory);
    pgconf_conninfo(conninfo, sizeof conninfo, pgctl->config, pgctl->pgpass_path, upstream, PGCONF_STARTING_NAME, NULL);
    pgconf_slot_at(slot, pgctl->config, upstream);
    const char *const argv[] = {pgctl_program(pgctl, "pg_receivewal", program),
                                "--directory",
                                directory,
                                "--dbname",
                                conninfo,
                                "--slot",
                                slot,
                                "--status-interval=1",
                                "--no-loop",
                                "--no-password",
                                NULL};
    const struct child_config config = {.argv = argv,
                                        .variable = sql_program_variable(program),
                                        .deadline_ms = NO_DEADLINE_CALLER_CANCELS,
                                        .ended = receiver_ended,
                                        .user = pgctl};
    return child_spawn(&incoming->receiver, pgctl->loop, &config, error);
}

void incoming_begin(struct pgctl *pgctl) {
    const char *data_directory = pgctl->config->postgresql.data_directory;
    struct incoming *incoming = &pgctl->op.incoming;
    struct error error;
    uint64_t first;
    remove_directory(pgctl);
    if (!pgctl->op.operation.is_new_copy || backup_label_read(&first, data_directory, &error) == FAILED ||
        wal_files_find(&incoming->files, data_directory, &error) == FAILED ||
        incoming->files.timeline != pgctl->op.operation.timeline)
        return;
    uint64_t last = find_last_segment(data_directory, &incoming->files);
    if (!is_long_replay(pgctl, first, last))
        return;
    incoming->next = last;
    if (start_receiver(pgctl, last, &error) == FAILED)
        pgctl_notice(pgctl, "the new copy receives no WAL during its replay: %s", error.text);
}

/* Whether the copy's file has other WAL than the received one. Zeros only show that it is incomplete. */
static bool contradicts(const char *own_path, const char *received_path) {
    auto_close int own = open(own_path, O_RDONLY | O_CLOEXEC), received = open(received_path, O_RDONLY | O_CLOEXEC);
    char ours[65536], theirs[sizeof ours];
    for (ssize_t length;
         (length = read(own, ours, sizeof ours)) > 0 && read(received, theirs, (size_t)length) == length;)
        for (ssize_t i = 0; i < length; i++)
            if (ours[i] != 0 && ours[i] != theirs[i])
                return true;
    return false;
}

/* The archive can give a copy the segment of a rival primary, which the server may have replayed by now. That file
 * stays, so that the comparison with the primary's WAL finds it. */
void incoming_take(struct pgctl *pgctl) {
    struct incoming *incoming = &pgctl->op.incoming;
    char directory[PATH_MAX], name[SEGMENT_NAME_MAX];
    for (; incoming->next != 0; incoming->next += incoming->files.segment_size) {
        wal_name_segment(incoming->files.timeline, incoming->next, incoming->files.segment_size, name);
        const char *own = STR_FORMAT("%s/pg_wal/%s", pgctl->config->postgresql.data_directory, name);
        const char *received = STR_FORMAT("%s/%s", find_directory(pgctl, directory), name);
        if (!contradicts(own, received) && rename(received, own) != 0)
            return;
    }
}

bool incoming_is_needed(const struct pgctl *pgctl, uint64_t replayed) {
    return pgctl->op.incoming.receiver != NULL && is_long_replay(pgctl, replayed, pgctl->op.incoming.next);
}

void incoming_end(struct pgctl *pgctl) {
    if (pgctl->op.incoming.next == 0)
        return;
    child_cancel(&pgctl->op.incoming.receiver);
    incoming_take(pgctl);
    remove_directory(pgctl);
    pgctl->op.incoming.next = 0;
}
