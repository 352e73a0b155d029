/* What pgctl does with files: its own, other people's, and whole data directories. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <pwd.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/platform/servers.h"
#include "guard/process.h"
#include "model/sql_remedy.h"
#include "net/resolve.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/disk.h"
#include "pgctl/host/room.h"
#include "pgctl/host/stranger.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/host/version.h"
#include "pgctl/host/waldir.h"
#include "pgctl/op/transactions.h"
#include "pgctl/rehearsal/rehearse_checks.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/state/internal.h"
#include "pgctl/subscribers/subscribers.h"
#include "pgctl/watch/clients.h"
#include "tests/unit/pgctl_world.h"

static void a_start_that_failed_has_a_remedy(void **state) {
    (void)state;
    char remedy[160], expected[160];
    assert_true(server_log_remedy("2026-12-24 22:41:01.381 UTC [31816] FATAL:  directory \"/mnt/fast\" does not exist",
                                  remedy, sizeof remedy));
    snprintf(expected, sizeof expected, "install -d -m 0700 -o %s /mnt/fast", getpwuid(geteuid())->pw_name);
    assert_string_equal(remedy, expected);
    assert_false(server_log_remedy("FATAL:  directory \"/mnt/fast\" is not empty", remedy, sizeof remedy));
    assert_false(server_log_remedy("FATAL:  the database system is starting up", remedy, sizeof remedy));
}

/* As pg_waldump 15 prints them. */
static void transactions_are_listed(void **state) {
    (void)state;
    static const char *const lines[] = {
        "rmgr: Heap        len (rec/tot):     59/    59, tx:        726, lsn: 0/01528778, prev 0/01528750, desc: "
        "INSERT off 4 flags 0x00, blkref #0: rel 1663/5/16384 blk 0",
        "rmgr: Standby     len (rec/tot):     50/    50, tx:          0, lsn: 0/01528780, prev 0/01528778, desc: "
        "RUNNING_XACTS nextXid 727 latestCompletedXid 725 oldestRunningXid 726",
        "rmgr: Heap        len (rec/tot):     59/    59, tx:        727, lsn: 0/015287B8, prev 0/01528778, desc: "
        "INSERT off 5 flags 0x00, blkref #0: rel 1663/5/16384 blk 0",
        "rmgr: Heap        len (rec/tot):     59/    59, tx:        727, lsn: 0/015287C0, prev 0/01528778, desc: "
        "INSERT off 5 flags 0x00, blkref #0: rel 1663/5/1247 blk 0",
        "rmgr: LogicalMessage len (rec/tot):     57/    57, tx:        725, lsn: 0/015287D0, prev 0/01528578, desc: "
        "MESSAGE transactional, prefix \"ttorch\"; payload (0 bytes): ",
        "rmgr: Transaction len (rec/tot):     34/    34, tx:        725, lsn: 0/015287E0, prev 0/01528710, desc: "
        "COMMIT 2026-11-23 21:48:13.494287 UTC",
        "rmgr: Transaction len (rec/tot):     46/    46, tx:        726, lsn: 0/015287F8, prev 0/015287B8, desc: "
        "COMMIT 2026-11-23 21:48:13.507524 UTC; subxacts: 727",
        "rmgr: Transaction len (rec/tot):     46/    46, tx:        726, lsn: 0/015287F8, prev 0/015287B8, desc: "
        "COMMIT 2026-11-23 21:48:13.507524 UTC; subxacts: 727", /* again, of a later timeline's first segment */
        "rmgr: Transaction len (rec/tot):     46/    46, tx:        730, lsn: 0/01528830, prev 0/015287B8, desc: "
        "COMMIT_PREPARED 729: 2026-11-23 21:48:14.5 UTC",
        "rmgr: Heap        len (rec/tot):     59/    59, tx:        740, lsn: 0/01528858, prev 0/01528830, desc: "
        "INSERT off 4 flags 0x00, blkref #0: rel 1663/5/16384 blk 0",
        "rmgr: Transaction len (rec/tot):     46/    46, tx:        741, lsn: 0/015288A0, prev 0/01528858, desc: "
        "ABORT_PREPARED 740: 2026-11-23 21:48:14.7 UTC",
        "rmgr: Heap        len (rec/tot):     59/    59, tx:        731, lsn: 0/01528900, prev 0/01528830, desc: "
        "DELETE off 4 flags 0x00 KEYS_UPDATED , blkref #0: rel 1663/5/16384 blk 0",
        "rmgr: Transaction len (rec/tot):     34/    34, tx:        731, lsn: 0/01528940, prev 0/01528900, desc: "
        "ABORT 2026-11-23 21:48:15 UTC",
        "pg_waldump: error: error in WAL record at 0/1528940: invalid record length at 0/1528968: wanted 24, got 0",
    };
    struct transactions *transactions = transactions_new();
    struct transactions_sum sum;
    for (unsigned i = 0; i < sizeof lines / sizeof *lines; i++)
        transactions_take(transactions, lines[i]);
    transactions_sum(transactions, &sum);
    assert_string_equal(transactions_text(transactions),
                        "726  2026-11-23 21:48:13.507524 UTC  0/15287F8  3 records, 177 bytes: 1663/5/16384 (2) system "
                        "catalogs (1)\n"
                        "729  2026-11-23 21:48:14.5 UTC  0/1528830  0 records, 0 bytes:\n");
    assert_int_equal(sum.commits, 2);
    assert_int_equal(sum.probes, 1);
    assert_int_equal(sum.unfinished, 2);
    assert_int_equal(sum.records, 12);
    assert_int_equal(sum.end, 0x1528968);
    transactions_free(transactions);
}

/* Six relations are named. Of a subtransaction, too, as soon as the whole has ended. */
static void many_relations_are_counted(void **state) {
    (void)state;
    struct transactions *transactions = transactions_new();
    char line[200];
    for (unsigned i = 0; i < 15; i++) {
        snprintf(line, sizeof line,
                 "rmgr: Heap        len (rec/tot):     59/    50, tx:        %u, lsn: 0/%08X, prev 0/00000000, desc: "
                 "INSERT off 4 flags 0x00, blkref #0: rel 1663/5/%u blk 0",
                 i < 8 ? 900 : 901, 0x1000 + i * 64, 20000 + i);
        transactions_take(transactions, line);
    }
    transactions_take(
        transactions,
        "rmgr: Transaction len (rec/tot):     46/    46, tx:        900, lsn: 0/00002000, prev 0/00001000, "
        "desc: COMMIT 2026-11-23 21:48:13.507524 UTC; subxacts: 901");
    assert_string_equal(
        transactions_text(transactions),
        "900  2026-11-23 21:48:13.507524 UTC  0/2000  15 records, 750 bytes: 1663/5/20000 (1) 1663/5/20001 (1) "
        "1663/5/20002 (1) 1663/5/20003 (1) 1663/5/20004 (1) 1663/5/20005 (1) other relations (9)\n");
    transactions_free(transactions);
}

static void slots_that_retain_much(void **state) {
    (void)state;
    assert_false(subscriber_retains_much(49, 100, 1000));
    assert_true(subscriber_retains_much(50, 100, 1000)); /* soon PostgreSQL gives the slot up */
    assert_false(subscriber_retains_much(49, 0, 50));
    assert_true(subscriber_retains_much(50, 0, 50)); /* soon the disk is full */
    assert_true(subscriber_is_lost_first(60, 100, 50));
    assert_true(subscriber_is_lost_first(110, 100, 50)); /* at the next checkpoint */
    assert_false(subscriber_is_lost_first(60, 100, 30));
    assert_false(subscriber_is_lost_first(60, 0, 30));
}

/* What the standby `top` has when its primary dies: the archive has all before the fourth segment, and the timelines up
 * to 2. Timeline 2 ended within the fifth segment, and the standby is promoted within the seventh. */
static void what_the_archive_lacks_is_marked(void **state) {
    (void)state;
    static const struct {
        const char *name, *before, *after; /* its mark */
    } rows[] = {
        {"000000020000000000000002", "ready", "done"}, /* its primary has archived it since */
        {"000000020000000000000003", "done", "ready"},
        {"000000020000000000000004", "done", "done"},  /* the end of a timeline: the next one has its content */
        {"000000020000000000000005", "ready", "done"}, /* the primary of timeline 2 went on, and was given up */
        {"000000020000000000000006", "", "done"},
        {"000000030000000000000004", "done", "ready"},
        {"000000030000000000000005", "", "ready"},
        {"000000030000000000000006", "", "done"},  /* it is not full, and must keep its name */
        {"000000030000000000000007", "ready", ""}, /* prepared for later */
        {"00000002.history", "ready", "done"},
        {"00000003.history", "done", "ready"},
        {"00000004.history", "", "ready"}, /* a skipped timeline: an empty file stands for it */
    };
    char path[160], mark[160];
    struct error error;
    uint64_t gap;
    snprintf(path, sizeof path, "%s/pg_wal/archive_status", top);
    *strrchr(path, '/') = '\0';
    assert_int_equal(mkdir(path, 0700), 0);
    strcat(path, "/archive_status");
    assert_int_equal(mkdir(path, 0700), 0);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(path, sizeof path, "%s/pg_wal/%s", top, rows[i].name);
        const char *text = strcmp(rows[i].name, "00000003.history") == 0   ? "1\t0/1800000\tx\n2\t0/4800000\tx\n"
                           : strcmp(rows[i].name, "00000004.history") == 0 ? ""
                                                                           : "x";
        assert_int_equal(file_write(path, 0600, text, &error), OK);
        if (strlen(rows[i].name) == 24)
            assert_int_equal(truncate(path, 16 << 20), 0);
        snprintf(mark, sizeof mark, "%s/pg_wal/archive_status/%s.%s", top, rows[i].name, rows[i].before);
        if (rows[i].before[0] != '\0')
            assert_int_equal(file_touch(mark, &error), OK);
    }
    for (unsigned again = 0; again < 2; again++) {
        assert_int_equal(archive_mark(top, (Position){2, 3 << 24}, (Position){3, (6 << 24) + 100}, 5, &gap, &error),
                         OK);
        assert_int_equal(gap, 0);
        for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++)
            for (unsigned ready = 0; ready < 2; ready++) {
                const char *suffix = ready ? "ready" : "done";
                snprintf(mark, sizeof mark, "%s/pg_wal/archive_status/%s.%s", top, rows[i].name, suffix);
                if (file_exists(mark) != (strcmp(rows[i].after, suffix) == 0))
                    fail_msg("%s is %s", rows[i].name, file_exists(mark) ? suffix : "not marked");
            }
    }
    assert_int_equal(archive_mark(top, (Position){2, 2 << 24}, (Position){3, (6 << 24) + 100}, 5, &gap, &error), OK);
    assert_int_equal(gap, 0);
    assert_int_equal(archive_mark(top, (Position){2, 1 << 24}, (Position){3, (6 << 24) + 100}, 5, &gap, &error), OK);
    assert_int_equal(gap, 2 << 24);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(path, sizeof path, "%s/pg_wal/%s", top, rows[i].name);
        unlink(path);
        for (unsigned ready = 0; ready < 2; ready++) {
            snprintf(mark, sizeof mark, "%s/pg_wal/archive_status/%s.%s", top, rows[i].name, ready ? "ready" : "done");
            unlink(mark);
        }
    }
    snprintf(path, sizeof path, "%s/pg_wal/archive_status", top);
    rmdir(path);
    *strrchr(path, '/') = '\0';
    rmdir(path);
}

/* The primary writes its third segment on timeline 3. As a standby it had received one of that number on timeline 2,
 * from a primary that was given up. */
static void an_old_mark_is_no_archive(void **state) {
    (void)state;
    char path[160], mark[320], segment[220];
    struct error error;
    struct pgctl *pgctl = calloc(1, sizeof *pgctl);
    struct config *config = config_of(&a);
    snprintf(config->postgresql.data_directory, sizeof config->postgresql.data_directory, "%s", top);
    pgctl->config = config;
    pgctl_lend(pgctl);
    pgctl->facts.archives = true;
    pgctl->archive.segment_size = 16 << 20;
    pgctl->archive.flushed = (Position){3, (2 << 24) + 100};
    snprintf(path, sizeof path, "%s/pg_wal", top);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(segment, sizeof segment, "%s/archive_status", path);
    assert_int_equal(mkdir(segment, 0700), 0);
    snprintf(mark, sizeof mark, "%s/000000020000000000000002.done", segment);
    assert_int_equal(file_touch(mark, &error), OK);
    archive_look(pgctl, true);
    assert_int_equal(pgctl->facts.archived.lsn, 2 << 24);
    unlink(mark);
    rmdir(segment);
    rmdir(path);
    free(pgctl);
}

static void trailing_placeholders_go(void **state) {
    (void)state;
    char path[128];
    struct error error;
    unsigned count;
    snprintf(path, sizeof path, "%s/pg_wal", top);
    mkdir(path, 0700);
    assert_int_equal(placeholders_write(top, 1, 4, &error), OK); /* 2, 3 */
    snprintf(path, sizeof path, "%s/pg_wal/00000004.history", top);
    assert_int_equal(file_write(path, 0600, "1\t0/3000000\tno recovery target specified\n", &error), OK);
    assert_int_equal(placeholders_write(top, 4, 7, &error), OK); /* 5, 6 */
    assert_int_equal(placeholders_remove_trailing(top, &error), OK);
    assert_true(file_exists(path));
    snprintf(path, sizeof path, "%s/pg_wal/00000003.history", top);
    assert_true(file_exists(path));
    snprintf(path, sizeof path, "%s/pg_wal/00000005.history", top);
    assert_false(file_exists(path));
    assert_int_equal(histories_set_aside(top, 3, &count, &error), OK);
    assert_int_equal(count, 1);
    assert_int_equal(histories_set_aside(top, 3, &count, &error), OK);
    assert_int_equal(count, 0);
}

static void a_log_is_long_only_where_there_is_room(void **state) {
    static const struct {
        uint64_t size_mb, left_mb, limit_mb;
    } rows[] = {{100000, 50000, 512}, {100000, 12000, 100}, {100000, 10000, 16},
                {100000, 0, 16},      {300, 250, 16},       {0, 0, 16}};
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct room room = {.size = rows[i].size_mb << 20, .left = rows[i].left_mb << 20};
        assert_int_equal(log_choose_limit(&room), rows[i].limit_mb << 20);
    }
}

static void a_log_keeps_its_newest_half(void **state) {
    (void)state;
    enum { LINE = 64, MOST = 256 * 1024 };
    char path[128], line[LINE + 1];
    struct stat before, after;
    snprintf(path, sizeof path, "%s/postgresql.log", top);
    int log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600), number = 0;
    assert_true(log >= 0);
    for (; number < MOST / LINE; number++) {
        snprintf(line, sizeof line, "%*d\n", LINE - 1, number);
        assert_int_equal(write(log, line, LINE), LINE);
    }
    log_shorten(path, 2 * MOST); /* it is short enough */
    assert_int_equal(fstat(log, &before), 0);
    assert_int_equal(before.st_size, MOST);
    log_shorten(path, MOST / 2);
    assert_int_equal(fstat(log, &after), 0);
    assert_true(after.st_blocks < before.st_blocks);
    assert_int_equal(write(log, "the newest\n", 11), 11); /* by somebody who has it open */
    close(log);
    char *text = file_read(path);
    assert_non_null(text);
    size_t length = (size_t)after.st_size + 11;
    assert_memory_equal(text + length - 11, "the newest\n", 11);
    assert_int_equal(atoi(text + length - 11 - LINE), number - 1);
    free(text);
}

static void strangers_are_refused(void **state) {
    (void)state;
    char path[128];
    struct error error;
    struct datadir look;
    const struct version *version = version_find(15);
    snprintf(path, sizeof path, "%s/stranger", top);
    datadir_look(&look, path, "m1", version);
    assert_int_equal(look.state, DATA_EMPTY);
    mkdir(path, 0700);
    datadir_look(&look, path, "m1", version);
    assert_int_equal(look.state, DATA_EMPTY);
    snprintf(path, sizeof path, "%s/stranger/PG_VERSION", top);
    assert_int_equal(file_write(path, 0600, "13\n", &error), OK);
    snprintf(path, sizeof path, "%s/stranger", top);
    datadir_look(&look, path, "m1", version);
    assert_int_equal(look.state, DATA_REFUSED);
    assert_non_null(strstr(look.refused, "PostgreSQL 13"));
}

/* ---- other people's PostgreSQL ---- */

static void put(const char *name, const char *text) {
    char path[256];
    struct error error;
    snprintf(path, sizeof path, "%s/root/%s", top, name);
    for (char *slash = path + 1; (slash = strchr(slash, '/')) != NULL; *slash++ = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    assert_int_equal(file_write(path, 0600, text, &error), OK);
}

/* A cluster of Debian's that starts at boot where ours is: by its data directory, its socket, or its addresses. */
static void clusters_of_debian_are_seen(void **state) {
    (void)state;
    static const struct {
        const char *settings, *start, *found; /* "" = no conflict */
    } cases[] = {
        {"data_directory = '/data/shop' # ours\nport = 5433\n", "auto\n", "disabled >"},
        {"data_directory = '/data/shop'\nport = 5433\n", "# auto: ...\n\nmanual\n", ""},
        {"data_directory = '/data/main'\nport = 5432\t\t# (change requires restart)\n", "auto\n", "manual >"},
        {"data_directory = '/data/main'\n#port = 5433\n", "auto\n", "manual >"},
        {"data_directory = '/data/main'\nport = 5433\n", "auto\n", ""},
        {"listen_addresses = '10.0.0.2, 10.0.0.1'\n", "auto\n", "manual >"},
        {"listen_addresses = '10.0.0.2'\n", "auto\n", ""},
        {"listen_addresses = '10.0.0.2'\nunix_socket_directories = '/tmp, /run/shop'\n", "auto\n", "manual >"},
        {"listen_addresses = ''\n", "auto\n", ""},
    };
    char root[128], text[REASON_MAX_LENGTH + 1];
    snprintf(root, sizeof root, "%s/root", top);
    platform_root = root;
    put("etc/systemd/system/multi-user.target.wants/postgresql.service", "");
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        put("etc/postgresql/15/main/postgresql.conf", cases[i].settings);
        put("etc/postgresql/15/main/start.conf", cases[i].start);
        servers_warn_of_boot(&(struct server_place){"/data/shop", i < 5 ? "*" : "10.0.0.1", "/run/shop", 5432}, false,
                             text, sizeof text);
        if (strstr(text, cases[i].found) == NULL || (cases[i].found[0] == '\0') != (text[0] == '\0'))
            fail_msg("case %u: \"%s\"", i, text);
    }
    char settings[200], link[140]; /* it is ours, by another name */
    snprintf(link, sizeof link, "%s/link", root);
    assert_int_equal(symlink(root, link), 0);
    snprintf(settings, sizeof settings, "data_directory = '%s'\nport = 5433\n", root);
    put("etc/postgresql/15/main/postgresql.conf", settings);
    put("etc/postgresql/15/main/start.conf", "auto\n");
    servers_warn_of_boot(&(struct server_place){link, "*", "/run/shop", 5432}, false, text, sizeof text);
    platform_root = "";
    assert_non_null(strstr(text, "disabled >"));
}

/* Whoever has the port is named, with what ends it; an address that nobody has is free. */
/* An operator is told which unit to stop. */
static void the_unit_of_a_process_is_found(void **state) {
    static const struct {
        const char *groups, *unit;
    } cases[] = {
        {"0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n", "postgresql@15-main.service"},
        {"1:name=systemd:/system.slice/patroni.service\n0::/\n", "patroni.service"},
        {"0::/user.slice/user-0.slice/session-1.scope\n", ""},
        {"0::/.service\n", ""},
    };
    char path[128];
    struct error error;
    (void)state;
    snprintf(path, sizeof path, "%s/cgroup", top);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(file_write(path, 0600, cases[i].groups, &error), OK);
        assert_string_equal(service_read_unit(path).text, cases[i].unit);
    }
    unlink(path);
    assert_string_equal(service_read_unit(path).text, ""); /* the process has ended */
}

/* Its daemon starts while no name server answers. */
static void a_name_leads_where_it_last_led(void **state) {
    char path[128], *text;
    struct sockaddr_storage address[2];
    struct resolver resolver = {.count = 0};
    struct error error;
    (void)state;
    snprintf(path, sizeof path, "%s/hosts", top);
    assert_int_equal(file_write(path, 0600, "m1.invalid 10.0.0.1\nm2.invalid 10.0.0.2\nm2.invalid fd00::2\n", &error),
                     OK);
    known_addresses_open(path);
    assert_int_equal(resolve(&resolver, "m2.invalid", 5432, &address[0]), RESOLVED);
    assert_int_equal(((struct sockaddr_in *)&address[0])->sin_addr.s_addr, inet_addr("10.0.0.2"));
    assert_int_equal(resolver.count, 2);
    resolver_close(&resolver);
    assert_true(resolve_numeric("10.0.0.3", 0, &address[0]) && resolve_numeric("10.0.0.4", 0, &address[1]));
    known_addresses_learn("m2.invalid", address, 2);
    text = file_read(path);
    assert_string_equal(text, "m1.invalid 10.0.0.1\nm2.invalid 10.0.0.3\nm2.invalid 10.0.0.4\n");
    free(text);
    known_addresses_open("");
    unlink(path);
}

/* As after an update of a package. */
static void a_replaced_program_is_noticed(void **state) {
    char path[128], name[32], command[160];
    (void)state;
    snprintf(path, sizeof path, "%s/sleeper", top);
    snprintf(command, sizeof command, "cp /bin/sleep %s", path);
    char *const argv[] = {path, "60", NULL};
    assert_int_equal(system(command), 0);
    pid_t pid;
    int ends[2]; /* posix_spawn returns before /proc shows the new program. The pipe closes after that. */
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    assert_int_equal(posix_spawn(&pid, path, NULL, NULL, argv, NULL), 0);
    close(ends[1]);
    assert_int_equal(read(ends[0], name, 1), 0);
    close(ends[0]);
    bool before = process_runs_replaced(pid, name, sizeof name);
    unlink(path);
    bool after = process_runs_replaced(pid, name, sizeof name);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    assert_true(!before && after);
    assert_string_equal(name, "sleeper");
}

/* The kernel counts for block devices only. */
static void a_disk_is_found(void **state) {
    char path[128], expected[48];
    struct stat at;
    struct disk disk;
    struct error error;
    (void)state;
    disk_find(&disk, "/proc");
    assert_string_equal(disk.counters, "");
    assert_false(disk_wrote(&disk));
    assert_int_equal(stat(top, &at), 0);
    disk_find(&disk, top);
    if (major(at.st_dev) == 0 || access(disk.counters, R_OK) != 0)
        return;
    snprintf(expected, sizeof expected, "/sys/dev/block/%u:%u/stat", major(at.st_dev), minor(at.st_dev));
    assert_string_equal(disk.counters, expected);
    (void)disk_wrote(&disk);
    snprintf(path, sizeof path, "%s/written", top);
    assert_int_equal(file_write(path, 0600, "x", &error), OK);
    assert_true(disk_wrote(&disk));
    unlink(path);
}

static void who_has_the_port_is_told(void **state) {
    (void)state;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    struct error error;
    char expected[64], name[64], path[80];
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    uint16_t port = ntohs(address.sin_port);
    snprintf(expected, sizeof expected, "kill -INT %d", (int)getpid());
    snprintf(name, sizeof name, " is in use by %.15s (process %d", program_invocation_short_name, (int)getpid());
    for (const char *const *each = (const char *const[]){"*", "127.0.0.1", "127.0.0.2,localhost", NULL}; *each;
         each++) {
        assert_int_equal(port_is_free(*each, port, top, "/bin", &error), FAILED);
        assert_non_null(strstr(error.text, expected));
        assert_non_null(strstr(error.text, name));
    }
    assert_int_equal(port_is_free("127.0.0.2", port, top, "/bin", &error), OK);
    close(listener);
    assert_int_equal(port_is_free("*", port, top, "/bin", &error), OK);
    snprintf(path, sizeof path, "%s/.s.PGSQL.%u.lock", top,
             port); /* of a server that died: somebody else has its pid */
    snprintf(expected, sizeof expected, "%d\n", (int)getpid());
    assert_int_equal(file_write(path, 0600, expected, &error), OK);
    assert_int_equal(port_is_free("*", port, top, "/bin", &error), OK);
    unlink(path);
}

/* A start after the name server has failed needs these instead of a name. */
static void where_a_server_listens_is_found(void **state) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr("127.0.0.7")};
    socklen_t size = sizeof address;
    char found[64] = "";
    (void)state;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    assert_false(listens_on(getpid(), ntohs(address.sin_port), found, sizeof found));
    assert_int_equal(listen(fd, 1), 0);
    assert_true(listens_on(getpid(), ntohs(address.sin_port), found, sizeof found));
    assert_string_equal(found, "127.0.0.7");
    assert_false(listens_on(getppid(), ntohs(address.sin_port), found, sizeof found));
    close(fd);
}

/* PostgreSQL does not start beside an empty one, and says that somebody else may be starting. */
static void an_empty_lock_file_is_removed(void **state) {
    char path[PATH_MAX];
    struct error removed;
    (void)state;
    snprintf(path, sizeof path, "%s/postmaster.pid", top);
    assert_int_equal(file_touch(path, &removed), OK);
    lock_files_clear(top, top, 1, &removed);
    assert_false(file_exists(path));
    assert_non_null(strstr(removed.text, "left empty"));
    assert_int_equal(file_write(path, 0600, "4194303\n", &removed), OK);
    lock_files_clear(top, top, 1, &removed);
    assert_true(file_exists(path)); /* PostgreSQL removes such a file itself */
    unlink(path);
    snprintf(path, sizeof path, "%s/.s.PGSQL.1.lock", top);
    assert_int_equal(file_write(path, 0600, "1\n/data\n", &removed), OK); /* as the official container leaves it */
    lock_files_clear(top, top, 1, &removed);
    assert_false(file_exists(path));
}

/* ---- our own files ---- */

/* Any bit of it, and any cut: a pledge that cannot be trusted is not believed. */
static void a_damaged_pledge_is_noticed(void **state) {
    (void)state;
    char path[128];
    struct error error;
    uint32_t epoch = 9;
    snprintf(path, sizeof path, "%s/pledge", top);
    assert_int_equal(pledge_read(&epoch, path, &error), OK);
    assert_int_equal(epoch, 0);
    assert_int_equal(pledge_write(path, 41, &error), OK);
    assert_int_equal(pledge_read(&epoch, path, &error), OK);
    assert_int_equal(epoch, 41);
    struct stat at;
    assert_int_equal(stat(path, &at), 0);
    for (long byte = 0; byte < at.st_size; byte++) {
        flip(path, byte);
        assert_int_equal(pledge_read(&epoch, path, &error), FAILED);
        assert_non_null(strstr(error.text, path));
        flip(path, byte);
    }
    for (off_t length = at.st_size - 1; length >= 0; length--) {
        assert_int_equal(truncate(path, length), 0);
        assert_int_equal(pledge_read(&epoch, path, &error), FAILED);
    }
    assert_int_equal(epoch, 41);
    unlink(path);
}

/* A directory of PostgreSQL 15 as far as datadir.c looks. */
static void make_directory_of_15(const char *directory) {
    char path[192];
    struct error error;
    uint32_t control[16] = {[0] = 7, [2] = version_find(15)->control_version, [4] = CONTROL_SHUT_DOWN_IN_RECOVERY};
    mkdir(directory, 0700);
    snprintf(path, sizeof path, "%s/PG_VERSION", directory);
    assert_int_equal(file_write(path, 0600, "15\n", &error), OK);
    snprintf(path, sizeof path, "%s/global", directory);
    mkdir(path, 0700);
    snprintf(path, sizeof path, "%s/global/pg_control", directory);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(control, sizeof control, 1, file), 1);
    fclose(file);
}

static const struct label twelfth = {.data_id = 12, .ticket = 0xfedcba9876543210, .former_ticket = 7};

static struct datadir looked_at(const char *path, const char *member) {
    struct datadir look;
    datadir_look(&look, path, member, version_find(15));
    return look;
}

/* What is neither empty nor complete is nobody's to replace. */
static void strange_directories_are_refused(void **state) {
    static const struct {
        const char *change, *says;
    } rows[] = {
        {"true", ""},
        {"rm PG_VERSION", "is not empty, but not a data directory of PostgreSQL"},
        {"echo 16 > PG_VERSION", "belongs to PostgreSQL 16, but the programs to PostgreSQL 15"},
        {"rm global/pg_control", "has no readable global/pg_control"},
        {"truncate --size=20 global/pg_control", "has no readable global/pg_control"},
        {"printf '\\001' | dd of=global/pg_control bs=1 seek=8 conv=notrunc 2>/dev/null",
         "has a global/pg_control of another version"},
        {"cd .. && rm -r strange && touch strange", "is not a directory"},
    };
    (void)state;
    char path[64], command[256];
    snprintf(path, sizeof path, "%s/strange", top);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        make_directory_of_15(path);
        snprintf(command, sizeof command, "cd %s && %s", path, rows[i].change);
        assert_int_equal(system(command), 0);
        struct datadir look = looked_at(path, "m1");
        assert_int_equal(look.state, rows[i].says[0] == '\0' ? DATA_COMPLETE : DATA_REFUSED);
        if (strstr(look.refused, rows[i].says) == NULL)
            fail_msg("%s: %s", rows[i].change, look.refused);
    }
    unlink(path);
}

/* As pg_control says it: shut down, also as a standby; or still at work, as after a crash. */
static void a_shutdown_is_seen(void **state) {
    (void)state;
    char path[64], command[200];
    snprintf(path, sizeof path, "%s/stopped", top);
    make_directory_of_15(path);
    for (unsigned written = 0; written < 7; written++) {
        snprintf(command, sizeof command,
                 "printf '\\%03o' | dd of=%s/global/pg_control bs=1 seek=16 conv=notrunc 2>/dev/null", written, path);
        assert_int_equal(system(command), 0);
        assert_int_equal(looked_at(path, "m1").shut_down, written == 1 || written == 2);
    }
}

static char complaints[2048];
static void took_complaint(void *user, const char *text) {
    (void)user;
    size_t length = strlen(complaints);
    snprintf(complaints + length, sizeof complaints - length, "%s\n", text);
}

/* What `ttorchd --check` says of this host. A directory in which everything is right gets no word. */
static void a_host_is_checked(void **state) {
    static const struct {
        const char *change, *says;
    } rows[] = {
        {"true", ""},
        {"rm -r data", ""}, /* it will be made */
        {"chmod 0750 data", ""},
        {"chmod 0755 data", "has mode 0755, which PostgreSQL refuses: chmod 0700 "},
        {"rm data/postgresql.conf", "has no postgresql.conf or pg_hba.conf"},
        {"echo 9.6 > data/PG_VERSION", "belongs to PostgreSQL 9, but the programs to PostgreSQL "},
    };
    (void)state;
    struct config *config;
    char path[64], command[256], pristine[PATH_MAX + 256];
    assert_int_equal(chdir("/"), 0); /* as ttorchd does; PostgreSQL complains of a checkout below /root */
    snprintf(path, sizeof path, "%s/checked", top);
    mkdir(path, 0700);
    snprintf(pristine, sizeof pristine, "rm -rf %s/data && %s/initdb --no-sync -D %s/data >/dev/null 2>&1", path,
             bin_directory, path);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(system(pristine), 0);
        snprintf(command, sizeof command, "cd %s && %s", path, rows[i].change);
        assert_int_equal(system(command), 0);
        config = config_of(&a);
        snprintf(config->postgresql.data_directory, sizeof config->postgresql.data_directory, "%s/data", path);
        complaints[0] = '\0';
        pgctl_check(config, took_complaint, took_complaint, NULL);
        if (strstr(complaints, rows[i].says) == NULL || (rows[i].says[0] == '\0' && complaints[0] != '\0'))
            fail_msg("%s: %s", rows[i].change, complaints);
    }
    config = config_of(&a);
    strcpy(config->postgresql.bin_directory, "/nowhere");
    complaints[0] = '\0';
    pgctl_check(config, took_complaint, took_complaint, NULL);
    assert_non_null(
        strstr(complaints, "postgresql.bin_directory: /nowhere/postgres: No such file or directory: install "));
}

/* Its number is not believed; an empty directory has nothing to be mistaken. */
static void a_damaged_label_is_noticed(void **state) {
    (void)state;
    char path[128], label[160], away[128];
    struct error error;
    struct datadir look;
    snprintf(path, sizeof path, "%s/labelled", top);
    snprintf(label, sizeof label, "%s/ttorch.label", path);
    snprintf(away, sizeof away, "%s/away", top);
    make_directory_of_15(path);
    assert_int_equal(label_write(path, "m1", &twelfth, &error), OK);
    struct stat at;
    assert_int_equal(stat(label, &at), 0);
    for (long byte = 0; byte < at.st_size; byte++) {
        flip(label, byte);
        look = looked_at(path, "m1");
        assert_int_equal(look.state, DATA_REFUSED);
        assert_true(look.label_damaged);
        assert_int_equal(look.data_id, 0);
        assert_non_null(strstr(look.refused, label));
        flip(label, byte);
    }
    assert_int_equal(truncate(label, 0), 0);
    assert_int_equal(datadir_finish_swap(path, away, "m1", &error), OK);
    assert_true(looked_at(path, "m1").label_damaged);
    assert_int_equal(rename(path, away), 0);
    mkdir(path, 0700);
    look = looked_at(path, "m1");
    assert_int_equal(look.state, DATA_EMPTY);
    assert_false(look.label_damaged);
}

/* It goes with the data, and says nothing where it is another member's: that is a backup, or a clone made by hand. */
static void a_label_is_its_members_own(void **state) {
    (void)state;
    char path[128], moved[128];
    struct error error;
    snprintf(path, sizeof path, "%s/own", top);
    snprintf(moved, sizeof moved, "%s/moved", top);
    make_directory_of_15(path);
    assert_int_equal(label_write(path, "m1", &twelfth, &error), OK);
    assert_int_equal(rename(path, moved), 0);
    struct datadir look = looked_at(moved, "m1");
    assert_int_equal(look.state, DATA_COMPLETE);
    assert_int_equal(look.data_id, 12);
    assert_true(look.ticket == twelfth.ticket && look.former_ticket == twelfth.former_ticket);
    look = looked_at(moved, "m2");
    assert_int_equal(look.state, DATA_COMPLETE);
    assert_int_equal(look.data_id, 0);
    assert_true(look.ticket == 0 && look.former_ticket == 0);
    /* Whatever a rewind that was cut short has made of its label. */
    assert_int_equal(rewinding_mark(moved, &error), OK);
    assert_int_equal(label_write(moved, "m2", &twelfth, &error), OK);
    assert_int_equal(looked_at(moved, "m1").state, DATA_BROKEN);
    assert_int_equal(rewinding_mark(moved, &error), OK);
    assert_int_equal(rewinding_unmark(moved, &error), OK);
    assert_int_equal(looked_at(moved, "m1").state, DATA_COMPLETE);
}

/* A daemon that dies while a clone takes the place of the old data directory leaves both. The next daemon puts the
 * newer one in its place. */
static void a_swap_that_was_cut_short_is_finished(void **state) {
    (void)state;
    static const struct {
        uint32_t present, fresh;
        const char *fresh_of;
        bool swaps;
    } cases[] = {{12, 13, "m1", true}, {13, 12, "m1", false}, {12, 13, "m2", false}, {0, 1, "m1", true}};
    char path[128], fresh[128];
    struct error error;
    snprintf(path, sizeof path, "%s/swapped", top);
    snprintf(fresh, sizeof fresh, "%s/swapped.new", top);
    make_directory_of_15(path);
    make_directory_of_15(fresh);
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct label present = {.data_id = cases[i].present, .ticket = 1},
                     clone = {.data_id = cases[i].fresh, .ticket = 2};
        assert_int_equal(label_write(path, "m1", &present, &error), OK);
        assert_int_equal(label_write(fresh, cases[i].fresh_of, &clone, &error), OK);
        assert_int_equal(datadir_finish_swap(path, fresh, "m1", &error), OK);
        assert_int_equal(looked_at(path, "m1").data_id, cases[i].swaps ? cases[i].fresh : cases[i].present);
    }
}

/* ---- tablespaces ---- */

static void tablespaces_of_a_clone_are_mapped(void **state) {
    (void)state;
    static const struct {
        const char *listing, *options[3];
    } rows[] = {
        {"locations\n", {NULL}},
        {"locations\n/srv/ts\n", {"--tablespace-mapping=/srv/ts=/srv/ts/ttorch-m2-7"}},
        {"locations\n/a\n/b/ttorch-m1-3\n",
         {"--tablespace-mapping=/a=/a/ttorch-m2-7", "--tablespace-mapping=/b/ttorch-m1-3=/b/ttorch-m2-7"}},
        {"locations\n/a=b\n", {"--tablespace-mapping=/a\\=b=/a\\=b/ttorch-m2-7"}},
        {"locations\n/data/ts\n/database\n",
         {"--tablespace-mapping=/data/ts=/data.tablespaces/ts/ttorch-m2-7",
          "--tablespace-mapping=/database=/database/ttorch-m2-7"}},
        {"locations\n/fast/ttorch-m1-3\n/fast\n",
         {"--tablespace-mapping=/fast/ttorch-m1-3=/fast/ttorch-m2-7", "--tablespace-mapping=/fast=/fast/ttorch-m2-8"}},
        {"locations\n/ttorch-m1\n", {"--tablespace-mapping=/ttorch-m1=/ttorch-m1/ttorch-m2-7"}},
    };
    struct paths options, chosen = {0};
    struct error error;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(tablespaces_map(&options, &chosen, rows[i].listing, "/data", "m2", 7, &error), OK);
        for (unsigned k = 0; k < options.count; k++)
            assert_string_equal(options.list[k], rows[i].options[k]);
        assert_null(rows[i].options[options.count]);
        paths_free(&options);
        paths_free(&chosen);
    }
    assert_int_equal(tablespaces_map(&options, &chosen, "/cut/off\n", "/data", "m2", 7, &error), FAILED);
    assert_int_equal(tablespaces_map(&options, &chosen, "locations\nrelative\n", "/data", "m2", 7, &error), FAILED);
}

static void make_directories(const char *const *names) {
    char path[256];
    for (; *names != NULL; names++) {
        snprintf(path, sizeof path, "%s/%s", top, *names);
        assert_int_equal(mkdir(path, 0700), 0);
    }
}

static void link_tablespace(const char *data_directory, const char *target) {
    char link[256], path[256];
    snprintf(link, sizeof link, "%s/%s/pg_tblspc/16400", top, data_directory);
    snprintf(path, sizeof path, "%s/%s", top, target);
    unlink(link);
    assert_int_equal(symlink(path, link), 0);
}

/* What a data directory and the one after it link to, and what of it goes. */
static void tablespaces_go_with_their_data_directory(void **state) {
    (void)state;
    static const char *const directories[] = {"old",
                                              "old/pg_tblspc",
                                              "new",
                                              "new/pg_tblspc",
                                              "ts",
                                              "ts/PG_15_2022",
                                              "ts/PG_16_2023",
                                              "ts/ttorch-m2-6",
                                              "ts/ttorch-m2-7",
                                              "ts/ttorch-m22-5",
                                              "ts/ttorch-m2-x",
                                              "ts/ttorch-m2-3",
                                              "ts/ttorch-m2-3/PG_14_2021",
                                              "ts/others",
                                              NULL};
    static const struct {
        const char *old, *new, *gone[4];
    } rows[] = {
        {"ts", "ts/ttorch-m2-7", {"ts/PG_15_2022", "ts/ttorch-m2-6"}},
        {"ts/ttorch-m2-6", "ts/ttorch-m2-7", {"ts/ttorch-m2-6"}},
        {"ts/ttorch-m2-7", "ts/ttorch-m2-7", {NULL}}, /* not while somebody uses it */
        {"ts", "ts", {NULL}},
        {"ts/ttorch-m2-7", "ts/ttorch-m2-6/", {"ts/ttorch-m2-7"}}, /* a link that somebody made by hand */
        {"ts/", "ts/others/..", {NULL}},
        {"ts/ttorch-m22-5", "ts/ttorch-m2-7", {"ts/ttorch-m2-6"}}, /* another member's */
    };
    char old[256], new[256], path[256];
    make_directories(directories);
    snprintf(old, sizeof old, "%s/old", top);
    snprintf(new, sizeof new, "%s/new", top);
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct paths gone = {0};
        unsigned wanted = 0;
        link_tablespace("old", rows[i].old);
        link_tablespace("new", rows[i].new);
        tablespaces_of_leftover(&gone, old, new, "m2", 15);
        for (; rows[i].gone[wanted] != NULL; wanted++) {
            bool found = false;
            snprintf(path, sizeof path, "%s/%s", top, rows[i].gone[wanted]);
            for (unsigned k = 0; k < gone.count; k++)
                found |= strcmp(gone.list[k], path) == 0;
            assert_true(found);
        }
        assert_int_equal(gone.count, wanted);
        paths_free(&gone);
    }
    link_tablespace("new", "ts");
    assert_true(tablespaces_overlap(new, 15, path));
    link_tablespace("new", "ts/ttorch-m2-7");
    assert_true(tablespaces_overlap(new, 15, path)); /* below the one of somebody else */
    link_tablespace("new", "ts/others");
    assert_false(tablespaces_overlap(new, 15, path));
    make_directories((const char *const[]){"ts/others/PG_15_2022", NULL});
    assert_false(tablespaces_overlap(new, 15, path));
    make_directories((const char *const[]){"ts/others/PG_14_2021", NULL}); /* as pg_upgrade leaves it */
    assert_true(tablespaces_overlap(new, 15, path));
    assert_false(tablespaces_lie_inside(new));
    link_tablespace("new", "old/../new/pg_tblspc");
    assert_true(tablespaces_lie_inside(new));
}

/* The cluster can create the tablespace again, and PostgreSQL would use the files that it finds there. */
static void tablespaces_of_kept_data_leave_their_location(void **state) {
    (void)state;
    static const char *const directories[] = {"kept", "kept/pg_tblspc", "fast", "fast/PG_15_2022", "fast/PG_16_2023",
                                              NULL};
    char kept[256], path[300];
    struct error error;
    make_directories(directories);
    link_tablespace("kept", "fast/");
    snprintf(kept, sizeof kept, "%s/kept", top);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(tablespaces_set_aside(kept, "/live", 4, 15, &error), OK);
    snprintf(path, sizeof path, "%s/pg_tblspc/16400/PG_15_2022", kept);
    assert_int_equal(access(path, F_OK), 0);
    snprintf(path, sizeof path, "%s/fast/PG_15_2022", top);
    assert_int_not_equal(access(path, F_OK), 0);
    snprintf(path, sizeof path, "%s/fast/PG_16_2023", top);
    assert_int_equal(access(path, F_OK), 0);
}

static void only_wal_goes_from_an_administrators_directory(void **state) {
    (void)state;
    static const char *const directories[] = {
        "left", "wal", "wal/archive", "wal/archive_status", "wal/000000020000000000000004", NULL};
    char left[256], link[300], path[300];
    struct paths gone = {0};
    make_directories(directories);
    snprintf(left, sizeof left, "%s/left", top);
    snprintf(link, sizeof link, "%s/pg_wal", left);
    assert_int_equal(symlink("../wal", link), 0);
    waldir_of_leftover(&gone, left, "/live");
    assert_int_equal(gone.count, 1);
    snprintf(path, sizeof path, "%s/000000020000000000000004", gone.list[0]);
    assert_int_equal(access(path, F_OK), 0);
    snprintf(path, sizeof path, "%s/wal/archive", top);
    assert_int_equal(access(path, F_OK), 0);
    paths_free(&gone);
}

/* ---- the disk of the data directory ---- */

static void write_text(const char *path, const char *text) {
    struct error error;
    assert_int_equal(file_write(path, 0600, text, &error), OK);
}

/* An empty directory is a place for a clone, unless a disk should be there. */
static void test_a_disk_that_is_not_mounted(void **state) {
    static const struct {
        const char *what, *mounted, *planned, *note, *missing;
    } rows[] = {
        {"all on the root disk", "/dev/a / ext4 rw 0 0\n", "/dev/a / ext4 rw 0 0\n", NULL, NULL},
        {"mounted", "/dev/a / ext4 rw 0 0\n/dev/b /nowhere ext4 rw 0 0\n", "/dev/b /nowhere ext4 rw 0 0\n", NULL, NULL},
        {"in fstab only", "/dev/a / ext4 rw 0 0\n", "/dev/b /nowhere ext4 rw 0 0\n", NULL, "/nowhere"},
        {"it was mounted before", "/dev/a / ext4 rw 0 0\n", "", "/nowhere/pg\n", "/nowhere/pg"},
        {"the disk above it is there", "/dev/b /nowhere ext4 rw 0 0\n", "", "/nowhere/pg\n", "/nowhere/pg"},
        {"another directory's disk", "/dev/a / ext4 rw 0 0\n", "/dev/b /nowhere/p ext4 rw 0 0\n", "/other\n", NULL},
    };
    char directory[] = "/tmp/ttorch-mounts.XXXXXX", mounted[64], planned[64], note[64], missing[PATH_MAX];
    (void)state;
    assert_non_null(mkdtemp(directory));
    snprintf(mounted, sizeof mounted, "%s/mounts", directory);
    snprintf(planned, sizeof planned, "%s/fstab", directory);
    snprintf(note, sizeof note, "%s/note", directory);
    const struct mount_files files = {mounted, planned, note};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        write_text(mounted, rows[i].mounted);
        write_text(planned, rows[i].planned);
        (void)unlink(note);
        if (rows[i].note != NULL)
            write_text(note, rows[i].note);
        if (mount_is_missing(&files, "/nowhere/pg/data", missing) != (rows[i].missing != NULL) ||
            (rows[i].missing != NULL && strcmp(missing, rows[i].missing) != 0))
            fail_msg("%s: \"%s\"", rows[i].what, missing);
    }
    write_text(mounted, "/dev/b /nowhere ext4 rw 0 0\n"); /* what is noted now is missed later */
    mount_note(&files, "/nowhere/pg/data");
    write_text(mounted, "");
    assert_true(mount_is_missing(&files, "/nowhere/pg/data", missing));
    (void)unlink(mounted);
    (void)unlink(planned);
    (void)unlink(note);
    assert_int_equal(rmdir(directory), 0);
}

static void refused_logins_and_errors_are_counted(void **state) {
    char text[] = "2026-12-24 07:30:00.000 UTC [1] FATAL:  password authentication failed for user \"app\"\n"
                  "2026-12-24 07:30:00.000 UTC [1] DETAIL:  Connection matched pg_hba.conf line 9: \"host all all\"\n"
                  "2026-12-24 07:30:01.000 UTC [2] FATAL:  sorry, too many clients already\n"
                  "2026-12-24 07:30:02.000 UTC [3] FATAL:  database \"shpo\" does not exist\n"
                  "2026-12-24 07:30:02.000 UTC [3] FATAL:  terminating connection due to administrator command\n"
                  "2026-12-24 07:30:02.000 UTC [4] FATAL:  no pg_hba.conf entry for replication connection from host\n"
                  "2026-12-24 07:30:02.000 UTC [4] FATAL:  password authentication failed for user \"ttorch\"\n"
                  "2026-12-24 07:30:03.000 UTC [5] ERROR:  duplicate key value violates unique constraint \"bag\"\n"
                  "2026-12-24 07:30:03.000 UTC [5] STATEMENT:  INSERT INTO bag\n"
                  "\t-- ERROR:  is only a comment\n"
                  "2026-12-24 07:30:04.000 UTC [6] LOG:  checkpoint starting";
    struct clients_counts counts = {0};
    (void)state;
    clients_read_log(&counts, text, LOG_FORMAT_TEXT, &(struct log_language){0}, "ttorch");
    assert_int_equal(counts.refused, 3);
    assert_int_equal(counts.errors, 1);
    assert_string_equal(counts.error, "duplicate key value violates unique constraint \"bag\"");
    assert_string_equal(counts.refusal, "database \"shpo\" does not exist");
}

static void each_refusal_has_its_remedy(void **state) {
    static const struct {
        const char *message, *remedy;
    } rows[] = {
        {"no pg_hba.conf entry for host \"10.0.0.9\", user \"app\", database \"shop\", no encryption",
         "ttorch config edit"},
        {"role \"app\" is not permitted to log in", ""},
        {"role \"app\" does not exist", ""},
        {"database \"shpo\" does not exist", ""},
        {"database \"shop\" is not currently accepting connections", ""},
        {"too many connections for role \"app\"", ""},
        {"too many connections for database \"shop\"", ""},
        {"role \"too many connections for role\" does not exist", ""},
        {"terminating connection due to administrator command", NULL},
        {"permission denied for database \"shop\"", ""},
    };
    (void)state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        char remedy[120] = "";
        assert_int_equal(refusal_read(rows[i].message, remedy, sizeof remedy), rows[i].remedy != NULL);
        assert_string_equal(remedy, rows[i].remedy != NULL ? rows[i].remedy : "");
    }
}

static void a_name_stays_text_in_a_remedy(void **state) {
    (void)state;
    assert_string_equal(sql_remedy(NULL, NULL, sql_remedy_name("a\"'$b").text).text,
                        "ttorch psql -c '\"a\"\"'\\''$b\"'");
    assert_string_equal(sql_remedy(NULL, "host=a dbname=b", "VACUUM").text,
                        "ttorch psql -d \"dbname='host=a dbname=b'\" -c 'VACUUM'");
    assert_string_equal(sql_remedy(NULL, NULL, sql_remedy_name("a\tb").text).text,
                        "ttorch psql # the statement does not fit on this line");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_disk_that_is_not_mounted),
        cmocka_unit_test(a_start_that_failed_has_a_remedy),
        cmocka_unit_test(transactions_are_listed),
        cmocka_unit_test(many_relations_are_counted),
        cmocka_unit_test(slots_that_retain_much),
        cmocka_unit_test(what_the_archive_lacks_is_marked),
        cmocka_unit_test(an_old_mark_is_no_archive),
        cmocka_unit_test(trailing_placeholders_go),
        cmocka_unit_test(a_log_keeps_its_newest_half),
        cmocka_unit_test(a_log_is_long_only_where_there_is_room),
        cmocka_unit_test(refused_logins_and_errors_are_counted),
        cmocka_unit_test(each_refusal_has_its_remedy),
        cmocka_unit_test(a_name_stays_text_in_a_remedy),
        cmocka_unit_test(strangers_are_refused),
        cmocka_unit_test(clusters_of_debian_are_seen),
        cmocka_unit_test(the_unit_of_a_process_is_found),
        cmocka_unit_test(a_name_leads_where_it_last_led),
        cmocka_unit_test(a_replaced_program_is_noticed),
        cmocka_unit_test(a_disk_is_found),
        cmocka_unit_test(who_has_the_port_is_told),
        cmocka_unit_test(where_a_server_listens_is_found),
        cmocka_unit_test(an_empty_lock_file_is_removed),
        cmocka_unit_test(a_damaged_pledge_is_noticed),
        cmocka_unit_test(strange_directories_are_refused),
        cmocka_unit_test(a_shutdown_is_seen),
        cmocka_unit_test(a_host_is_checked),
        cmocka_unit_test(a_damaged_label_is_noticed),
        cmocka_unit_test(a_label_is_its_members_own),
        cmocka_unit_test(a_swap_that_was_cut_short_is_finished),
        cmocka_unit_test(tablespaces_of_a_clone_are_mapped),
        cmocka_unit_test(tablespaces_go_with_their_data_directory),
        cmocka_unit_test(only_wal_goes_from_an_administrators_directory),
        cmocka_unit_test(tablespaces_of_kept_data_leave_their_location),
    };
    return world_make() ? cmocka_run_group_tests(tests, world_begin, world_end) : 1;
}
