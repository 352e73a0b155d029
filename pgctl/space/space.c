#include "pgctl/space/space.h"

#include "base/directory.h"
#include "base/disk_reserve.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/platform/helper.h"
#include "base/str.h"
#include "model/sql_remedy.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/room.h"
#include "pgctl/state/services.h"
#include "pgctl/subscribers/slot_files.h"
#include "pgctl/subscribers/slot_list.h"
#include "postgres/files/wal_names.h"
#include <libgen.h>
#include <stdlib.h>

#define MB (UINT64_C(1) << 20)

#define LOOK_MS       1000
#define LOOK_TIGHT_MS 250
#define TIGHT_BYTES   (2048 * MB) /* with less, a disk can be full within seconds */
#define SHORT_MIN     (128 * MB)
#define SHORT_MAX     (10240 * MB)
#define FREEING_MS    4000 /* until a checkpoint has removed WAL */
#define REMOVING_MS   2000 /* until the removal of a side frees space */
#define RESERVE_SMALL (8 * MB)
#define RESERVE_MAX   (128 * MB)
#define RECOVERS_FOR  msec(600000) /* after a full disk, the reserve does not compete for the first free space */
#define LOG_BYTES_FEW (2 << 20)

#define NOTABLE_PARTS 20 /* one in so many parts of the disk is worth naming */
#define TIMES_LARGER  8
#define SQL_NEEDS     (1u << 20)

/* Measures the data directory, and what ttorch keeps beside it. A helper process does that, again whenever the free
 * space has changed much. */

#define MEASURES_ANYWAY msec(600000)
#define CHANGED_PARTS   50 /* it measures again when one in so many parts of the disk was taken or freed, */
#define PAUSE_FACTOR    20 /* but pauses so much longer than the last measurement took */

/* ---- what fits ---- */

static bool is_copied(const struct sized *one) { return one->kind == SIZED_DATA || one->kind == SIZED_TABLESPACE; }

static uint64_t bytes_on(const struct sized_list *known, uint64_t device, enum sized_kind kind) {
    uint64_t bytes = 0;
    for (const struct sized *one = known->list; one < known->list + known->count; one++)
        bytes += one->device == device && one->kind == kind ? one->bytes : 0;
    return bytes;
}

static void limit(uint64_t *most, double bytes) {
    if (bytes < (double)*most)
        *most = (uint64_t)bytes;
}

/* Adds the list up. It assumes that a copy is spread over the file systems as the present data is. */
static DataSizes sizes_add_up(const struct sized_list *known) {
    DataSizes sizes = {.is_measured = known->count > 0, .fits_beside = INT64_MAX, .fits_instead = INT64_MAX};
    for (const struct sized *one = known->list; one < known->list + known->count; one++) {
        sizes.all += is_copied(one) ? one->bytes : 0;
        sizes.without_tablespaces += one->kind == SIZED_DATA ? one->bytes : 0;
    }
    for (const struct sized *one = known->list; one < known->list + known->count; one++) {
        uint64_t here = bytes_on(known, one->device, SIZED_DATA) + bytes_on(known, one->device, SIZED_TABLESPACE);
        uint64_t left = one->left + bytes_on(known, one->device, SIZED_LEFTOVER);
        double scale = here > 0 ? (double)sizes.all / (double)here : 1;
        if (one->kind == SIZED_WAL && left < ROOM_START_BYTES)
            sizes.fits_beside = 0;
        if (!is_copied(one) || (here == 0 && one->kind != SIZED_DATA))
            continue;
        limit(&sizes.fits_beside, (double)left * scale);
        limit(&sizes.fits_instead, (double)(left + here + bytes_on(known, one->device, SIZED_WAL)) * scale);
    }
    return sizes;
}

/* ---- measuring ---- */

static void clear_list(struct sized_list *list) {
    while (list->count > 0)
        free(list->list[--list->count].path);
}

static void add_path(struct sized_list *list, enum sized_kind kind, const char *path) {
    if (list->count == SIZES_MAX || (kind != SIZED_DATA && !file_exists(path)))
        return;
    list->list[list->count++] = (struct sized){.kind = kind, .path = memory_copy_text(path)};
}

static void add_entries(struct sized_list *list, enum sized_kind kind, const char *directory, const char *start) {
    DIRECTORY_FOREACH(entry, directory) {
        if (str_starts_with(entry.name, start))
            add_path(list, kind, entry.path);
    }
}

static void list_paths(const struct space *space, struct sized_list *list) {
    const char *data = space->config->postgresql.data_directory;
    const char *links = STR_FORMAT("%s/pg_tblspc", data);
    add_path(list, SIZED_DATA, data);
    add_path(list, SIZED_WAL, STR_FORMAT("%s/pg_wal", data));
    add_path(list, SIZED_TEMPORARY, STR_FORMAT("%s/base/pgsql_tmp", data));
    add_path(list, SIZED_LOG, STR_FORMAT("%s/log", data));
    DIRECTORY_FOREACH(link, links) {
        add_entries(list, SIZED_TABLESPACE, link.path, STR_FORMAT("PG_%u_", space->version->major));
    }
    if (file_exists(space->fresh_mark))
        add_path(list, SIZED_LEFTOVER, space->fresh_directory);
    for (unsigned i = 0; i < space->clone_places->count; i++)
        add_path(list, SIZED_LEFTOVER, space->clone_places->list[i]);
    add_path(list, SIZED_LEFTOVER, space->old_directory);
    add_path(list, SIZED_SIDE, STR_FORMAT("%s" SIDE_SUFFIX, data));
    add_path(list, SIZED_KEPT, space->diverged_directory);
    add_entries(list, SIZED_KEPT, dirname(STR_FORMAT("%s", data)),
                STR_FORMAT("%s" BEFORE_INFIX, basename(STR_FORMAT("%s", data))));
}

/* A directory that does not exist would be on the file system of its parent. Returns the sum of the free space. */
static uint64_t update_facts(struct space *space) {
    struct sized_list *known = &space->sizes.known;
    uint64_t reserve = disk_reserve_size(STR_FORMAT("%s" RESERVE_OF_DATA, space->config->postgresql.data_directory));
    uint64_t left = 0;
    for (struct sized *one = known->list; one < known->list + known->count; one++) {
        struct room room = room_of(one->path);
        if (room.size == 0) {
            one->bytes = 0;
            room = room_of(dirname(STR_FORMAT("%s", one->path)));
        }
        one->device = room.device;
        one->left =
            room.size == 0 ? INT64_MAX / SIZES_MAX : room.left + (room.device == known->list[0].device ? reserve : 0);
        left += is_copied(one) ? one->left : 0;
    }
    space->facts->sizes = sizes_add_up(known);
    return left;
}

/* The size of the data directory includes what lies in it, on the same file system. */
static void subtract_inner(struct sized_list *known) {
    struct sized *data = known->list;
    char rest[PATH_MAX], real[PATH_MAX];
    for (const struct sized *one = data + 1; one < data + known->count; one++)
        if (one->kind != SIZED_TEMPORARY && one->kind != SIZED_LOG && one->device == data->device &&
            realpath(one->path, real) != NULL && place_is_inside(real, data->path, rest))
            data->bytes -= one->bytes < data->bytes ? one->bytes : data->bytes;
}

static void on_measured(void *user, const struct child_result *result) {
    struct space *space = user;
    struct sizes *sizes = &space->sizes;
    const char *line = result->output;
    sizes->ended_at = time_now();
    if (result->exit_status != 0)
        return;
    for (unsigned i = 0; i < sizes->next.count; i++, line = str_next_line(line))
        sizes->next.list[i].bytes = strtoull(line, NULL, 10);
    bool is_first = sizes->known.count == 0;
    clear_list(&sizes->known);
    sizes->known = sizes->next;
    sizes->next.count = 0;
    uint64_t left = update_facts(space);
    sizes->left = is_first ? left : sizes->left;
    subtract_inner(&sizes->known);
    space->facts->sizes = sizes_add_up(&sizes->known);
}

static bool is_due(const struct space *space, uint64_t left) {
    const struct sizes *sizes = &space->sizes;
    uint64_t change = left > sizes->left ? left - sizes->left : sizes->left - left;
    bool has_failed = sizes->next.count > 0;
    if (sizes->known.count == 0 || sizes->state != space->data->state || sizes->data_id != space->data->data_id)
        return true;
    if (pgctl_is_in_a_hurry(space->pgctl) ||
        time_now() < sizes->ended_at + PAUSE_FACTOR * (sizes->ended_at - sizes->began_at))
        return false;
    return has_failed || change > space->facts->room.size / CHANGED_PARTS ||
           time_now() >= sizes->ended_at + MEASURES_ANYWAY;
}

/* Brings facts.sizes up to date, and begins to measure if that is due. */
static void sizes_look(struct space *space) {
    struct sizes *sizes = &space->sizes;
    const char *argv[3 + SIZES_MAX + 1] = {HELPER, "measure"};
    struct error error;
    uint64_t left = update_facts(space);
    if (sizes->measurer != NULL || !is_due(space, left))
        return;
    clear_list(&sizes->next);
    list_paths(space, &sizes->next);
    for (unsigned i = 0; i < sizes->next.count; i++)
        argv[3 + i] = sizes->next.list[i].path;
    sizes->began_at = sizes->ended_at = time_now();
    sizes->left = left;
    sizes->state = space->data->state;
    sizes->data_id = space->data->data_id;
    const struct child_config child = {.argv = argv,
                                       .drops_errors = true,
                                       .ended = on_measured,
                                       .user = space,
                                       .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    if (child_spawn(&sizes->measurer, space->loop, &child, &error) == FAILED)
        pgctl_notice(space->pgctl, "could not measure the data directory: %s", error.text);
}

static void sizes_close(struct space *space) {
    child_cancel(&space->sizes.measurer);
    clear_list(&space->sizes.known);
    clear_list(&space->sizes.next);
}

struct search {
    struct room *room;
    uint64_t taken; /* by the largest taker so far */
};

/* A command that is cut off could remove something else. */
static void set_remedy(struct room *room, const char *remedy) {
    STR_SET(room->remedy, "%s", strlen(remedy) < sizeof room->remedy ? remedy : "");
}

static bool needs_no_quotes(const char *path) {
    return path[strspn(path, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-@")] == '\0';
}

static void consider(struct search *search, uint64_t bytes, const char *what, const char *remedy) {
    if (bytes <= search->taken || bytes <= search->room->size / NOTABLE_PARTS)
        return;
    search->taken = bytes;
    STR_SET(search->room->taker, "%.75s takes %.16s", what, size_text(bytes, (char[SIZE_TEXT_MAX]){0}));
    set_remedy(search->room, remedy);
}

static void consider_slot(const struct space *space, struct search *search, const struct slot_facts *slot) {
    const struct slots *wanted = &space->slots->wanted;
    const char *what = STR_FORMAT("the slot %s", slot->name);
    char name[SLOT_NAME_MAX];
    for (const struct slot *member = wanted->list; member < wanted->list + wanted->count; member++) {
        slot_name(name, member->member);
        if (strcmp(name, slot->name) == 0 && member->is_absent)
            consider(search, slot->wal_bytes, what, STR_FORMAT("bring %s back", member->member));
    }
    if (str_starts_with(slot->name, SLOTS_OF_UPGRADE))
        consider(search, slot->wal_bytes, what, "ttorch upgrade status");
    else if (!str_starts_with(slot->name, "ttorch_"))
        consider(search, slot->wal_bytes, what,
                 subscribers_list_has(wanted, slot->name)
                     ? STR_FORMAT("start its subscriber, or ttorch slot drop %s", slot->name)
                     : sql_remedy_drop_slot(space->config->member, slot->name).text);
}

static void consider_wal(const struct space *space, struct search *search) {
    const struct facts *facts = space->facts;
    uint64_t archived = space->slots->wanted.archives_nothing ? 0 : space->slots->wanted.archived.lsn;
    if (archived != 0 && facts->position.lsn > archived + ROOM_FULL_BYTES)
        consider(search, facts->position.lsn - archived, "WAL that is not archived",
                 "repair the archive; \"ttorch doctor\" on the primary says why it fails");
    for (unsigned i = 0; i < SLOTS_SHOWN && facts->slots[i].name[0] != '\0'; i++)
        consider_slot(space, search, &facts->slots[i]);
}

static void consider_directory(struct search *search, const struct sized *one) {
    bool can_print = needs_no_quotes(one->path);
    if (one->kind == SIZED_KEPT)
        consider(search, one->bytes, STR_FORMAT("the old data in %s", strrchr(one->path, '/') + 1),
                 can_print ? STR_FORMAT("if you need none of its commits: rm -r %s", one->path) : "");
    else if (one->kind == SIZED_SIDE)
        consider(search, one->bytes, "the copy of the major upgrade", "ttorch upgrade status");
    else if (one->kind == SIZED_LOG)
        consider(search, one->bytes, "the log of PostgreSQL",
                 can_print ? STR_FORMAT("if you do not need it: truncate -s 0 %s/*", one->path) : "");
    else if (one->kind == SIZED_TEMPORARY)
        consider(search, one->bytes, "the temporary data of queries",
                 "cancel the query, or set temp_file_limit; each name in pg_ls_tmpdir() has a pid");
}

/* Tables are the last thing that anybody wants to remove, so they count only if they are many times larger. */
static void consider_directories(const struct space *space, struct search *search) {
    const struct sized_list *known = &space->sizes.known;
    uint64_t data = 0, wal = 0, explained = search->room->left + search->room->size / NOTABLE_PARTS,
             much = search->room->size / 4;
    for (const struct sized *one = known->list; one < known->list + known->count; one++) {
        if (one->device != search->room->device)
            continue;
        consider_directory(search, one);
        explained += one->bytes;
        data += one->kind == SIZED_DATA || one->kind == SIZED_TABLESPACE ? one->bytes : 0;
        wal += one->kind == SIZED_WAL ? one->bytes : 0;
        search->room->frees_itself |= one->kind == SIZED_TEMPORARY && one->bytes >= 2 * ROOM_FULL_BYTES;
    }
    if (explained + (data + wal) / 2 < search->room->size)
        return; /* other programs take much */
    if (wal > much && wal > data && wal / TIMES_LARGER > search->taken)
        consider(
            search, wal, "WAL",
            "enlarge the disk, or lower max_wal_size and wal_keep_size; spare WAL files go only after their next use");
    else if (data > much && data / TIMES_LARGER > search->taken)
        consider(search, data, "the data of PostgreSQL", "DROP or TRUNCATE a table, or enlarge the disk");
}

/* No SQL helps without a primary, and even TRUNCATE needs a few free pages. */
static void advise_reserve(const struct space *space, struct room *room) {
    const char *data = space->config->postgresql.data_directory;
    const char *const reserves[] = {STR_FORMAT("%s" RESERVE_OF_DATA, data), STR_FORMAT("%s" RESERVE_OF_WAL, data)};
    if (!space->probe->answered)
        set_remedy(room,
                   STR_FORMAT("free space on this disk, or else on the primary's, and then run: ttorch reclone %s",
                              space->config->member));
    for (unsigned i = 0; i < sizeof reserves / sizeof *reserves; i++)
        if (disk_reserve_size(reserves[i]) > 0 && room_of(reserves[i]).device == room->device && needs_no_quotes(data))
            set_remedy(room, STR_FORMAT("stop what fills the disk, and then run: rm %s", reserves[i]));
}

/* Names what takes the space of a file system, and how an operator frees it. */
static void takers_name(const struct space *space, struct room *room) {
    struct search search = {.room = room};
    if (room->device == space->wal.device)
        consider_wal(space, &search);
    consider_directories(space, &search);
    if (room->size != 0 && room->left < (space->facts->server == SERVER_PRIMARY ? SQL_NEEDS : ROOM_FULL_BYTES) &&
        space->data->state == DATA_COMPLETE)
        advise_reserve(space, room);
}

static uint64_t clamp(uint64_t value, uint64_t least, uint64_t most) {
    return value < least ? least : value > most ? most : value;
}

/* ---- WAL ---- */

/* A tenth of the disk is left, or will be before a checkpoint could free anything. */
static void look_at_wal(struct space *space) {
    struct room wal = room_of(STR_FORMAT("%s/pg_wal", pgctl_data_path(space->pgctl)));
    uint64_t taken = space->wal.left > wal.left ? space->wal.left - wal.left : 0;
    space->taken_per_s = (space->taken_per_s + taken) * 1000 / (1000 + msec_between(space->looked_at, time_now()));
    uint64_t expected = space->taken_per_s * FREEING_MS / 1000;
    space->wal_is_short = wal.size != 0 && wal.left < clamp(wal.size / 10, SHORT_MIN, SHORT_MAX) + expected;
    space->wal_is_very_short = wal.left < clamp(wal.size / 20, SHORT_MIN, SHORT_MAX / 2) + expected;
    space->wal = wal;
    space->facts->wal_left = wal.size != 0 ? wal.left + 1 : 0;
    space->facts->wal_disk_left =
        wal.size != 0 && wal.device != room_of(pgctl_data_path(space->pgctl)).device ? wal.left + 1 : 0;
    space->looked_at = time_now();
    if (held_wal_wants_round(space, taken))
        space->look_at_slots(space->pgctl);
}

/* ---- the side of an upgrade ---- */

/* It shares each file system with the live server. Its task does the work (tasks/upgrade/side/side.h). The expected use
 * is capped, because one large file that somebody copies in would otherwise cost the side on a half empty disk. */
static void look_at_side(struct space *space, const struct room *fullest, nsec began_at) {
    uint64_t spared = room_spared_by_side(space->wal.size);
    uint64_t expected = clamp(space->taken_per_s * REMOVING_MS / 1000, 0, spared / 2);
    space->facts->wal_is_short = space->wal_is_short;
    bool lacks_room = (fullest->size != 0 && fullest->left < room_spared_by_side(fullest->size)) ||
                      (space->wal.size != 0 && space->wal.left < spared + expected);
    space->facts->side_lacked_room_at = lacks_room ? began_at : 0;
}

/* ---- ttorchd's own directory ---- */

static void on_removed(void *user, const struct child_result *result) {
    struct error error;
    if (child_succeeded(result, &error) == FAILED)
        pgctl_notice(((struct space *)user)->pgctl, "could not remove diverged WAL: %s", error.text);
}

/* The names begin with their time. */
static void remove_oldest_diverged(struct space *space) {
    char oldest[PATH_MAX] = "";
    unsigned count = 0;
    DIRECTORY_FOREACH(entry, space->diverged_directory) {
        if (strspn(entry.name, "0123456789") == 10 && (count++ == 0 || strcmp(entry.path, oldest) < 0))
            STR_SET(oldest, "%s", entry.path);
    }
    const char *const argv[] = {HELPER, "remove", oldest, NULL};
    const struct child_config child = {
        .argv = argv, .ended = on_removed, .user = space, .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
    if (count > 1 && child_spawn(&space->remover, space->loop, &child, NULL) == OK)
        pgctl_notice(space->pgctl, "removing %s, because its disk is nearly full", oldest);
}

static void look_at_own_directory(struct space *space) {
    struct room own = room_of(space->config->data_directory);
    bool is_short = own.size != 0 && own.left < ROOM_START_BYTES && own.left < own.size / 4;
    if (pgctl_is_busy(space->pgctl)) /* an operation may be reading the log, or keeping diverged WAL */
        return;
    log_shorten(space->log_path, is_short ? LOG_BYTES_FEW : log_choose_limit(&own));
    if (is_short && space->remover == NULL)
        remove_oldest_diverged(space);
}

/* ---- reserves ---- */

static uint64_t whole_reserve(const struct room *room) { return clamp(room->size / 8, 0, RESERVE_MAX); }

/* The reserve stays small while much is free. It never takes more than half of what PostgreSQL could still use. */
static void keep_reserve(struct space *space, const struct room *room, const char *suffix) {
    const char *path = STR_FORMAT("%s%s", pgctl_data_path(space->pgctl), suffix);
    uint64_t whole = whole_reserve(room), wanted = room->left < TIGHT_BYTES ? whole : RESERVE_SMALL;
    uint64_t usable = room->left + disk_reserve_size(path);
    uint64_t spare = usable > ROOM_START_BYTES ? (usable - ROOM_START_BYTES) / 2 : 0;
    bool was_full = space->full_at != 0 && time_now() < space->full_at + RECOVERS_FOR;
    bool has_that_of_daemon = room->device == room_of(space->config->data_directory).device;
    if ((wanted == whole || !has_that_of_daemon) && (spare >= wanted || !was_full))
        disk_reserve_grow(path, clamp(spare, 0, wanted));
}

static void keep_reserves(struct space *space) {
    if (!space->probe->answered || pgctl_is_in_a_hurry(space->pgctl) || pgctl_server_is_untouched(space->pgctl))
        return;
    struct room data = room_of(pgctl_data_path(space->pgctl));
    keep_reserve(space, &data, RESERVE_OF_DATA);
    if (space->wal.device != data.device)
        keep_reserve(space, &space->wal, RESERVE_OF_WAL);
}

/* Clients may fill the disk again at once. So one half waits for an operator who has stopped them. */
static void spend_reserve(struct space *space, const char *suffix, bool spends_all) {
    const char *path = STR_FORMAT("%s%s", pgctl_data_path(space->pgctl), suffix);
    struct room room = room_of(path);
    uint64_t kept = disk_reserve_size(path) > RESERVE_SMALL ? whole_reserve(&room) / 2 : 0;
    uint64_t spent =
        spends_all ? disk_reserve_spend(path, UINT64_MAX, 0) : disk_reserve_spend(path, ROOM_START_BYTES, kept);
    if (spent >= MB && !spends_all)
        pgctl_notice(space->pgctl, "the disk is full: freed %s of %s", size_text(spent, (char[SIZE_TEXT_MAX]){0}),
                     path);
}

void space_prepare(struct space *space, enum operation_kind kind) {
    if (kind != OP_START && kind != OP_RECOVER && kind != OP_PROMOTE && kind != OP_REWIND && kind != OP_CLONE)
        return;
    spend_reserve(space, RESERVE_OF_DATA, kind == OP_CLONE);
    spend_reserve(space, RESERVE_OF_WAL, kind == OP_CLONE);
    (void)disk_reserve_rescue(space->log_path, 0); /* PostgreSQL makes a lock file for its socket there */
}

/* ---- the limit of the slots ---- */

#define GROWTH_PARTS        3 /* of the free space; the rest is for new rows, and for the WAL until the next checkpoint */
#define GROWTH_LEAST        (UINT64_C(64) << 20)
#define LIMIT_CHANGED_PARTS 4 /* a reload follows when the limit is off by one in so many parts of the growth */

static uint64_t allow_growth(const struct room *wal) {
    return wal->left / GROWTH_PARTS > GROWTH_LEAST ? wal->left / GROWTH_PARTS : GROWTH_LEAST;
}

/* Spare segments count, because PostgreSQL fills them without taking any free space. */
uint64_t slot_limit_choose(const struct config *config, const char *data_directory) {
    const char *directory = STR_FORMAT("%s/pg_wal", data_directory);
    const struct room wal = room_of(directory);
    uint64_t most = config->postgresql.slot_keep_bytes, limit = allow_growth(&wal);
    if (wal.size == 0 || limit >= most)
        return 0;
    uint64_t segment_size = wal_segment_size(data_directory);
    struct wal_name name;
    DIRECTORY_FOREACH(entry, directory) {
        if (wal_name_parse(entry.name, &name) && *name.suffix == '\0' && (limit += segment_size) >= most)
            return 0;
    }
    return limit;
}

static bool has_users_slots(const char *data_directory) {
    const char *slots = STR_FORMAT("%s/pg_replslot", data_directory);
    DIRECTORY_FOREACH(entry, slots) {
        if (!str_starts_with(entry.name, "ttorch_") && !str_starts_with(entry.name, "pg_basebackup_"))
            return true;
    }
    return false;
}

uint64_t slot_limit_find(const struct space *space) {
    const char *data_directory = space->config->postgresql.data_directory;
    uint64_t limit = slot_limit_choose(space->config, data_directory);
    return limit != 0 && space->pgconf->primary && has_users_slots(data_directory) ? 0 : limit;
}

/* A new limit costs a reload, so it is written only if the one in the settings is far from what is wanted now. */
static bool slot_limit_is_outdated(const struct space *space) {
    uint64_t wanted = slot_limit_find(space), written = space->pgconf->slot_limit_bytes;
    if (wanted == 0)
        return written != 0;
    written = written != 0 ? written : space->config->postgresql.slot_keep_bytes;
    return (wanted > written ? wanted - written : written - wanted) > allow_growth(&space->wal) / LIMIT_CHANGED_PARTS;
}

/* ---- looking ---- */

static void on_tick(uv_timer_t *timer) {
    struct space *space = timer->data;
    struct room *room = &space->facts->room;
    nsec began_at = time_now();
    *room = room_look(pgctl_data_path(space->pgctl));
    if (space_is_full(space))
        space->full_at = time_now();
    look_at_wal(space);
    look_at_side(space, room, began_at);
    if (!pgctl_is_in_a_hurry(space->pgctl) && slot_limit_is_outdated(space))
        space->load_settings(space->pgctl);
    rotated_log_continue(space->pgctl);
    look_at_own_directory(space);
    keep_reserves(space);
    sizes_look(space);
    takers_name(space, room);
    uv_timer_start(timer, on_tick, room->size != 0 && room->left < TIGHT_BYTES ? LOOK_TIGHT_MS : LOOK_MS, 0);
}

void space_open(struct space *space) {
    uv_timer_init(space->loop, &space->tick);
    space->tick.data = space;
    uv_timer_start(&space->tick, on_tick, 0, 0);
}

void space_close(struct space *space) {
    child_cancel(&space->remover);
    sizes_close(space);
    uv_close((uv_handle_t *)&space->tick, NULL);
}

bool space_is_full(const struct space *space) {
    return space->facts->room.size != 0 && space->facts->room.left < ROOM_FULL_BYTES;
}
