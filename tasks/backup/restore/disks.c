#include "tasks/backup/restore/disks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/disk_space.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/platform/helper.h"
#include "base/platform/subtree.h"
#include "base/str.h"
#include "client/cluster_status.h"
#include "client/text.h"
#include "postgres/programs/run.h"
#include "tasks/backup/restore/place.h"

#define OURS         "ttorch-"
#define TEMPORARY    "pgsql_tmp." /* pg_rewind copies nothing with this in its path to another member */
#define FIRST_NUMBER 1000000      /* far above the numbers of clones */
#define INFO_MAX     (16 << 20)
#define MANIFEST_MAX (512 << 20) /* unused memory costs nothing */
#define RESERVE_MAX  (256 << 20)
#define INODES_MAX   10000 /* of the reserve */

struct disk {
    unsigned long oid;
    char location[PATH_MAX]; /* as users know it */
    uint64_t bytes;          /* at most: the larger of its sizes now and in the backup */
    uint64_t saved_bytes;    /* in the backup */
    bool is_live, is_in_backup;
};

struct disks {
    unsigned count;
    struct disk list[DISKS_MAX];
};

/* ---- locations ---- */

static bool is_ours(const char *path) {
    const char *name = strrchr(path, '/');
    if (name != NULL && str_starts_with(name + 1, TEMPORARY))
        name += strlen(TEMPORARY);
    if (name == NULL || !str_starts_with(name + 1, OURS))
        return false;
    const char *number = strrchr(name, '-') + 1;
    return number > name + 1 + strlen(OURS) && *number != '\0' && number[strspn(number, "0123456789")] == '\0';
}

/* Cuts off the directory that ttorch has made. False: the place goes away with the old data directory. */
static bool find_location(char *path, const char *live) {
    char real[PATH_MAX];
    if (is_ours(path))
        *strrchr(path, '/') = '\0';
    const char *inside = STR_FORMAT("%s/", realpath(live, real) != NULL ? real : live);
    return !str_starts_with(STR_FORMAT("%s/", path), inside) && strstr(path, PLACE_TABLESPACES "/") == NULL;
}

static bool find_linked(const char *link, const char *live, char ret_location[static PATH_MAX]) {
    return path_read_link(link, ret_location, PATH_MAX) && realpath(link, ret_location) != NULL &&
           find_location(ret_location, live);
}

static uint64_t measure_files(const char *directory) {
    uint64_t bytes = 0;
    struct stat info;
    DIRECTORY_FOREACH(file, directory) { bytes += lstat(file.path, &info) == 0 ? (uint64_t)info.st_size : 0; }
    return bytes;
}

/* TABLESPACE/PG_15_202209061/DATABASE/FILE */
static uint64_t measure(const char *tablespace) {
    uint64_t bytes = 0;
    DIRECTORY_FOREACH(version, tablespace) {
        if (!str_starts_with(version.name, "PG_"))
            continue;
        DIRECTORY_FOREACH(database, version.path) { bytes += measure_files(database.path); }
    }
    return bytes;
}

static void add_live(struct disks *disks, const char *live) {
    const char *links = STR_FORMAT("%s/pg_tblspc", live);
    DIRECTORY_FOREACH(entry, links) {
        struct disk disk = {.oid = strtoul(entry.name, NULL, 10), .is_live = true};
        if (disks->count == DISKS_MAX || strchr(entry.name, '.') != NULL ||
            !find_linked(entry.path, live, disk.location))
            continue;
        disk.bytes = measure(entry.path);
        disks->list[disks->count++] = disk;
    }
}

static void add_of_backup(struct disks *disks, const json_t *tablespace, const char *live) {
    struct disk disk = {.oid = (unsigned long)number_of(tablespace, "oid"), .is_in_backup = true};
    for (struct disk *known = disks->list; known < disks->list + disks->count; known++)
        if (known->oid == disk.oid) {
            known->is_in_backup = true;
            return;
        }
    STR_SET(disk.location, "%s", text_of(tablespace, "destination"));
    if (disks->count < DISKS_MAX && disk.location[0] == '/' && find_location(disk.location, live))
        disks->list[disks->count++] = disk;
}

/* pg_tblspc/16385/PG_15_202209061/5/16386={"checksum":"...","size":8192,"timestamp":1798135710} */
static uint64_t measure_in_manifest(const char *manifest, unsigned long oid) {
    const char *start = STR_FORMAT("\npg_tblspc/%lu/", oid), *label = "\"size\":";
    uint64_t bytes = 0;
    for (const char *at = manifest; (at = strstr(at, start)) != NULL; at++) {
        const char *size = memmem(at, strcspn(at + 1, "\n"), label, strlen(label));
        bytes += size != NULL ? strtoull(size + strlen(label), NULL, 10) : 0;
    }
    return bytes;
}

/* After DROP or TRUNCATE, and on a new host, the present size says nothing. Without the manifest, each tablespace can
 * be as large as the `whole` backup. */
static void measure_saved(struct disks *disks, const struct backups *backups, const char *label, uint64_t whole) {
    const char *const options[] = {STR_FORMAT("backup/%s/%s/backup.manifest", backups->stanza, label), NULL};
    struct error error;
    auto_free char *manifest = NULL;
    bool is_read =
        disks->count > 0 && backups_read_long(backups, "repo-get", options, MANIFEST_MAX, &manifest, &error) == OK;
    for (struct disk *disk = disks->list; disk < disks->list + disks->count; disk++) {
        if (disk->is_in_backup)
            disk->saved_bytes = is_read ? measure_in_manifest(manifest, disk->oid) : whole;
        disk->bytes = disk->saved_bytes > disk->bytes ? disk->saved_bytes : disk->bytes;
    }
}

/* If pgBackRest cannot describe the backup, its restore will fail with the reason. The caller frees the result. */
static struct disks *list_disks(const struct backups *backups, const char *label) {
    const char *live = backups->config->postgresql.data_directory;
    const char *const options[] = {STR_FORMAT("--set=%s", label), "--output=json", NULL};
    struct disks *disks = memory_zeroed(sizeof *disks);
    struct error error;
    auto_free char *text = NULL;
    add_live(disks, live);
    if (backups_read_long(backups, "info", options, INFO_MAX, &text, &error) != OK)
        return disks;
    json_auto_t *info = json_loads(text, 0, NULL);
    const json_t *backup = row_where(json_object_get(json_array_get(info, 0), "backup"), "label", label);
    EACH_ROW(tablespace, json_object_get(backup, "tablespace"))
        add_of_backup(disks, tablespace, live);
    measure_saved(disks, backups, label, (uint64_t)number_of(json_object_get(backup, "info"), "size"));
    return disks;
}

static bool share_disk(const char *one, const char *other) {
    struct stat first, second;
    return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev;
}

static bool is_beside_data(const struct disk *disk, const struct backups *backups) {
    char *parent = STR_FORMAT("%s", backups->config->postgresql.data_directory), *slash = strrchr(parent, '/');
    if (slash != NULL)
        slash[slash == parent] = '\0';
    return share_disk(disk->location, parent);
}

uint64_t disks_measure_room(const char *path) {
    struct disk_space disk;
    if (!disk_space_read(path, &disk))
        return UINT64_MAX;
    if (disk.left_files < disk.all_files / 5 && disk.left_files < INODES_MAX)
        return 0;
    uint64_t left = disk.left_bytes, fifth = disk.size_bytes / 5;
    uint64_t reserve = fifth < RESERVE_MAX ? fifth : RESERVE_MAX;
    return left > reserve ? left - reserve : 0;
}

/* NULL if the tablespace can go to its location. The cluster may use that disk, so a tenth more must be free. */
static const char *find_obstacle(const struct disks *disks, const struct disk *disk, bool is_foreign) {
    uint64_t needed = 0;
    if (access(disk->location, W_OK) != 0)
        return errno == ENOENT ? "this host lacks that directory" : "PostgreSQL's user cannot write there";
    DIRECTORY_FOREACH(entry, disk->location) {
        if (!disk->is_live && is_foreign && (str_starts_with(entry.name, "PG_") || str_starts_with(entry.name, OURS)))
            return "another PostgreSQL has files there";
    }
    for (const struct disk *other = disks->list; other <= disk; other++)
        needed += share_disk(other->location, disk->location) ? other->bytes : 0;
    return needed + needed / 10 < disks_measure_room(disk->location) ? NULL : "its disk has no room for a second copy";
}

uint64_t disks_measure_elsewhere(const struct backups *backups, const char *label, bool is_foreign) {
    auto_free struct disks *disks = list_disks(backups, label);
    uint64_t bytes = 0;
    for (const struct disk *disk = disks->list; disk < disks->list + disks->count; disk++)
        if (!is_beside_data(disk, backups) && find_obstacle(disks, disk, is_foreign) == NULL)
            bytes += disk->saved_bytes;
    return bytes;
}

/* ---- directories ---- */

/* The link comes first, so that a crash leaves no directory that nothing names. False with errno. */
static bool make_place(const char *location, const char *member, bool stays, const char *link,
                       char ret_place[static PATH_MAX]) {
    struct stat info;
    unsigned number = FIRST_NUMBER + (unsigned)getpid();
    do
        path_format(ret_place, PATH_MAX, "%s/%s" OURS "%s-%u", location, stays ? "" : TEMPORARY, member, number++);
    while (lstat(ret_place, &info) == 0);
    if (symlink(ret_place, link) != 0)
        return false;
    if (mkdir(ret_place, 0700) == 0)
        return true;
    int failure = errno;
    (void)unlink(link);
    errno = failure;
    return false;
}

void disks_take(struct disks_map *ret_map, const struct backups *backups, const char *label, bool is_foreign,
                bool stays, const char *tablespaces) {
    auto_free struct disks *disks = list_disks(backups, label);
    char place[PATH_MAX];
    ret_map->count = 0;
    for (const struct disk *disk = disks->list; disk < disks->list + disks->count; disk++) {
        if (!stays && is_beside_data(disk, backups))
            continue; /* for a copy that is removed again, only the disk matters */
        const char *obstacle = find_obstacle(disks, disk, is_foreign),
                   *link = STR_FORMAT("%s/oid_%lu", tablespaces, disk->oid);
        if (obstacle == NULL && !make_place(disk->location, backups->config->member, stays, link, place))
            obstacle = strerror(errno);
        if (obstacle != NULL)
            fprintf(stderr, "ttorch: warning: the tablespace of %s is restored beside the data directory: %s\n",
                    disk->location, obstacle);
        else if (disk->is_in_backup)
            require(asprintf(&ret_map->options[ret_map->count++], "--tablespace-map=%lu=%s", disk->oid, place) > 0);
    }
}

void disks_free(struct disks_map *map) {
    while (map->count > 0)
        free(map->options[--map->count]);
}

static bool read_place(const char *link, char ret_place[static PATH_MAX]) {
    return path_read_link(link, ret_place, PATH_MAX) && is_ours(ret_place);
}

static status remove_place(const char *link, struct error *error) {
    char place[PATH_MAX];
    if (!read_place(link, place))
        return OK;
    return subtree_remove(place, error) == OK ? path_remove(link, error) : error_prefix(error, "%s", place);
}

status disks_move_wal(const struct backups *backups, const char *directory, const char *tablespaces,
                      struct error *error) {
    const char *live = backups->config->postgresql.data_directory;
    const char *wal = STR_FORMAT("%s/pg_wal", directory), *link = STR_FORMAT("%s/pg_wal", tablespaces);
    char location[PATH_MAX], place[PATH_MAX], said[300];
    if (!find_linked(STR_FORMAT("%s/pg_wal", live), live, location))
        return OK;
    bool has_room = measure_files(wal) < disks_measure_room(location);
    bool is_made = has_room && make_place(location, backups->config->member, true, link, place);
    STR_SET(said, "%s", has_room ? strerror(errno) : "its disk has no room for a second copy");
    if (!is_made || run_and_read_end((const char *const[]){HELPER, "copy-tree", wal, place, NULL}, said, sizeof said,
                                     error) != OK) {
        fprintf(stderr, "ttorch: warning: the WAL stays in the data directory, and not in %s: %.*s\n", location,
                (int)strcspn(said, "\n"), said);
        return remove_place(link, error);
    }
    if (subtree_remove(wal, error) != OK)
        return FAILED;
    return symlink(place, wal) == 0 ? OK : error_set(error, "could not link %s to %s: %s", wal, place, strerror(errno));
}

bool disks_find_full(const char *tablespaces, char ret_place[static PATH_MAX]) {
    DIRECTORY_FOREACH(entry, tablespaces) {
        if (read_place(entry.path, ret_place) && !share_disk(ret_place, tablespaces) &&
            disks_measure_room(ret_place) == 0)
            return true;
    }
    return false;
}

static bool holds_file(const char *path, const struct stat *file, char ret_path[static PATH_MAX]) {
    struct stat info;
    str_print(ret_path, PATH_MAX, "%s", path);
    return stat(path, &info) == 0 && info.st_dev == file->st_dev;
}

bool disks_find_live(const struct config *config, int file, char ret_path[static PATH_MAX]) {
    const char *live = config->postgresql.data_directory, *links = STR_FORMAT("%s/pg_tblspc", live);
    struct stat info;
    if (fstat(file, &info) != 0 || !S_ISREG(info.st_mode))
        return false;
    if (holds_file(live, &info, ret_path) || holds_file(STR_FORMAT("%s/pg_wal", live), &info, ret_path) ||
        holds_file(config->data_directory, &info, ret_path))
        return true;
    DIRECTORY_FOREACH(entry, links) {
        if (holds_file(entry.path, &info, ret_path))
            return true;
    }
    return false;
}

status disks_sync(const char *tablespaces, struct error *error) {
    DIRECTORY_FOREACH(entry, tablespaces) {
        auto_close int fd = open(entry.path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 || syncfs(fd) != 0)
            return error_set(error, "%s: %s", entry.path, strerror(errno));
    }
    return OK;
}

void disks_keep(const char *tablespaces) {
    char place[PATH_MAX];
    DIRECTORY_FOREACH(entry, tablespaces) {
        if (read_place(entry.path, place) && unlink(entry.path) == 0)
            (void)rmdir(place); /* it is empty if the tablespace did not exist at the target */
    }
}

static status remove_places(const char *tablespaces, struct error *error) {
    DIRECTORY_FOREACH(entry, tablespaces) {
        if (remove_place(entry.path, error) != OK)
            return FAILED;
    }
    return OK;
}

status disks_empty_copy(const char *directory, const char *tablespaces, struct error *error) {
    return remove_places(tablespaces, error) == OK && subtree_empty(directory, error) == OK
               ? subtree_empty(tablespaces, error)
               : FAILED;
}

/* It follows no link, so it never reaches the location that a tablespace has in the cluster. */
status disks_remove_copy(const char *directory, const char *tablespaces, struct error *error) {
    return remove_places(tablespaces, error) == OK && subtree_remove(tablespaces, error) == OK
               ? subtree_remove(directory, error)
               : FAILED;
}

status disks_remove_data(const char *directory, struct error *error) {
    return remove_place(STR_FORMAT("%s/pg_wal", directory), error) == OK
               ? disks_remove_copy(directory, STR_FORMAT("%s/pg_tblspc", directory), error)
               : FAILED;
}

bool disks_print(const char *directory) {
    char place[PATH_MAX];
    const char *links = STR_FORMAT("%s/pg_tblspc", directory);
    bool has_any = read_place(STR_FORMAT("%s/pg_wal", directory), place);
    if (has_any)
        printf("The restored data has its WAL in %s. Keep that directory when you remove the old WAL beside it.\n",
               place);
    DIRECTORY_FOREACH(entry, links) {
        if (!read_place(entry.path, place))
            continue;
        printf("The restored data has a tablespace in %s.\n", place);
        has_any = true;
    }
    return has_any;
}
