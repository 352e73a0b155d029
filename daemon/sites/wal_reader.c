#include "daemon/sites/wal_reader.h"

#include <pthread.h>
#include <stdio.h>

#include "model/timelines.h"
#include "pgctl/host/datadir.h"

#define READ_EVERY msec(1000) /* at most */

/* While a reading runs, only its thread uses `directory` and `given_timeline`. */
static struct {
    pthread_mutex_t lock;
    bool is_running, is_outdated, has_result;
    struct wal_end result;
    Position fork;
    char directory[PATH_MAX_LENGTH + 1];
    uint32_t given_timeline;
    nsec began_at;
    struct signs {
        ServerState server;
        uint32_t data_id;
        uint64_t replayed, received;
    } signs; /* when it began */
} reader = {.lock = PTHREAD_MUTEX_INITIALIZER};

static Position find_fork(uint32_t timeline) {
    struct timelines timelines;
    if (reader.given_timeline == 0 || timeline <= reader.given_timeline)
        return (Position){0};
    history_read(&timelines, reader.directory, timeline);
    return timelines_left_at(&timelines, reader.given_timeline);
}

static void *read_now(void *unused) {
    struct wal_end found = wal_end_read(reader.directory);
    (void)unused;
    Position fork = find_fork(found.timeline);
    pthread_mutex_lock(&reader.lock);
    reader.result = found;
    reader.fork = fork;
    reader.has_result = !reader.is_outdated;
    reader.is_running = false;
    pthread_mutex_unlock(&reader.lock);
    return NULL;
}

static bool differ(struct signs a, struct signs b) {
    return a.server != b.server || a.data_id != b.data_id || a.replayed != b.replayed || a.received != b.received;
}

bool wal_reader_get(const char *data_directory, const struct facts *facts, struct wal_end *ret_found,
                    Position *ret_fork) {
    struct signs signs = {facts->server, facts->data_id, facts->position.lsn, facts->receive_lsn};
    pthread_t thread;
    pthread_mutex_lock(&reader.lock);
    if (!reader.is_running && (!reader.has_result || differ(signs, reader.signs)) &&
        time_now() >= reader.began_at + READ_EVERY) {
        snprintf(reader.directory, sizeof reader.directory, "%s", data_directory);
        reader.given_timeline = facts->given_timeline;
        reader.signs = signs;
        reader.began_at = time_now();
        reader.is_outdated = false;
        reader.is_running = pthread_create(&thread, NULL, read_now, NULL) == 0;
        if (reader.is_running)
            pthread_detach(thread);
    }
    bool has_result = reader.has_result;
    if (has_result) {
        *ret_found = reader.result;
        *ret_fork = reader.fork;
    }
    pthread_mutex_unlock(&reader.lock);
    return has_result;
}

void wal_reader_forget(void) {
    pthread_mutex_lock(&reader.lock);
    reader.has_result = false;
    reader.is_outdated = true;
    pthread_mutex_unlock(&reader.lock);
}
