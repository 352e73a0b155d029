#include "pgctl/rehearsal/promotion_time.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/period.h"
#include "base/str.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/state/services.h"
#include "worker/worker.h"

#define LOOK_MS        2000 /* whether an estimate is due; none is urgent */
#define PAUSE_FACTOR   300  /* it rests so much longer than the listing of the directories took */
#define SAMPLES        7    /* the median counts, because another process can delay a single sync */
#define LONE_SAMPLES   3
#define PAGE_BYTES     8192
#define LISTINGS       2  /* PostgreSQL reads each directory to copy the files, and again to sync them */
#define FAILOVER_SYNCS 32 /* Raft's log, the settings and PostgreSQL's own files take as long as so many lone files */

/* ---- the worker ---- */

struct count {
    unsigned empty, filled; /* the initial forks of unlogged tables, and of their indexes */
};

static void count_databases(const char *directory, struct count *count) {
    struct stat file;
    DIRECTORY_FOREACH(database, directory) {
        DIRECTORY_FOREACH(entry, database.path) {
            if (str_ends_with(entry.name, "_init") && stat(entry.path, &file) == 0)
                *(file.st_size > 0 ? &count->filled : &count->empty) += 1;
        }
    }
}

static void count_forks(const char *data_directory, struct count *count) {
    const char *links = STR_FORMAT("%s/pg_tblspc", data_directory);
    count_databases(STR_FORMAT("%s/base", data_directory), count);
    DIRECTORY_FOREACH(link, links) {
        DIRECTORY_FOREACH(version, link.path) { count_databases(version.path, count); }
    }
}

static int compare_times(const void *a, const void *b) {
    return (*(const nsec *)a > *(const nsec *)b) - (*(const nsec *)a < *(const nsec *)b);
}

static nsec find_by_rank(nsec *times, unsigned count, unsigned rank) {
    qsort(times, count, sizeof *times, compare_times);
    return times[rank];
}

/* As PostgreSQL does, this writes all files first, and then syncs each. It removes what it leaves at its next start. */
static nsec time_files(const char *directory, size_t bytes, unsigned count) {
    static const char page[PAGE_BYTES];
    nsec times[SAMPLES] = {0};
    int files[SAMPLES];
    for (unsigned i = 0; i < count; i++) {
        nsec began = time_now();
        files[i] = open(STR_FORMAT("%s/pgsql_tmp.ttorch%u", directory, i), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (files[i] >= 0 && write(files[i], page, bytes) > 0)
            (void)sync_file_range(files[i], 0, 0, SYNC_FILE_RANGE_WRITE);
        times[i] = time_now() - began;
    }
    for (unsigned i = 0; i < count; i++) {
        nsec began = time_now();
        if (files[i] >= 0 && (fsync(files[i]) | close(files[i])) == 0)
            times[i] += time_now() - began;
    }
    for (unsigned i = 0; i < count; i++)
        (void)unlink(STR_FORMAT("%s/pgsql_tmp.ttorch%u", directory, i));
    return find_by_rank(times, count, count / 2);
}

/* The sync of a lone file also commits the file system's journal, which many files share. The shortest time counts,
 * because the syncs of arriving WAL often delay two samples, and no WAL arrives during a failover. */
static nsec time_lone_file(const char *directory) {
    nsec times[LONE_SAMPLES];
    for (unsigned i = 0; i < LONE_SAMPLES; i++)
        times[i] = time_files(directory, PAGE_BYTES, 1);
    return find_by_rank(times, LONE_SAMPLES, 0);
}

int promotion_time_run(const char *data_directory) {
    const char *scratch = STR_FORMAT("%s/base/pgsql_tmp", data_directory);
    struct count count = {0};
    nsec began = time_now();
    count_forks(data_directory, &count);
    nsec listing = time_now() - began, all = LISTINGS * listing;
    (void)mkdir(scratch, 0700);
    all += FAILOVER_SYNCS * time_lone_file(scratch);
    all += count.filled > 0 ? count.filled * time_files(scratch, PAGE_BYTES, SAMPLES) : 0;
    all += count.empty > 0 ? count.empty * time_files(scratch, 0, SAMPLES) : 0;
    printf("%llu %llu\n", all / NSEC_PER_MSEC, listing / NSEC_PER_MSEC);
    return EXIT_SUCCESS;
}

/* ---- ttorchd ---- */

static void on_ended(void *user, const struct child_result *result) {
    struct promotion_time *own = user;
    char *rest;
    if (result->exit_status != 0)
        return;
    own->rehearsal->facts->promotion_ms = (uint32_t)strtoul(result->output, &rest, 10);
    own->due_at += PAUSE_FACTOR * msec(strtoul(rest, NULL, 10));
}

static void on_tick(uv_timer_t *timer) {
    struct promotion_time *own = timer->data;
    const char *const argv[] =
        WORKER_ARGV(WORKER_PROMOTION_TIME, "", own->rehearsal->config->postgresql.data_directory);
    const struct child_config child = {
        .argv = argv, .drops_errors = true, .ended = on_ended, .user = own, .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    if (!own->rehearsal->facts->streaming || pgctl_is_in_a_hurry(own->rehearsal->pgctl) ||
        pgctl_server_is_untouched(own->rehearsal->pgctl)) {
        child_cancel(&own->worker);
    } else if (own->worker == NULL && time_now() >= own->due_at) {
        own->due_at = time_now() + msec(period_ms(PERIOD_PROMOTION_TIME));
        (void)!child_spawn(&own->worker, own->rehearsal->loop, &child, NULL);
    }
}

void promotion_time_open(struct promotion_time *own) {
    uv_timer_init(own->rehearsal->loop, &own->tick);
    own->tick.data = own;
    uv_timer_start(&own->tick, on_tick, LOOK_MS, LOOK_MS);
}

void promotion_time_close(struct promotion_time *own) {
    child_cancel(&own->worker);
    uv_close((uv_handle_t *)&own->tick, NULL);
}
