#include "cli/backup_expiry.h"

#include <stdlib.h>

#include "base/file.h"
#include "base/time.h"
#include "cli/backup_plan.h"
#include "cli/lineage.h"

/* An operator who has restored to the wrong time needs the earlier backups again. */
#define KEEP_AFTER_RESTORE_DAYS 7

/* pgBackRest only warns of pages with wrong checksums, and exits with 0. */
static status check_newest(const struct backups *backups, const struct backup_set *sets, unsigned count,
                           struct error *error) {
    if (count == 0 || !sets[count - 1].is_damaged)
        return OK;
    return error_set(error, "the data of %s has pages with wrong checksums, so the backup %s is damaged",
                     backups->config->member, sets[count - 1].label);
}

static status expire_if_intact(const struct backups *backups, const char *settings, const struct backup_set *sets,
                               unsigned count, struct error *error) {
    json_t *info;
    if (backups_info(backups, &info, error) != OK)
        return FAILED;
    unsigned first_with_wal = backup_plan_find_oldest(settings, sets, count);
    bool leaves_damage = backup_plan_first_is_damaged(settings, info, time_wall_ms() / 1000) ||
                         (first_with_wal > 0 && sets[first_with_wal].is_damaged);
    bool is_known = count > 0 && json_array_size(json_object_get(info, "backup")) > 0;
    json_decref(info);
    if (leaves_damage || !is_known)
        return OK;
    return backups_run(backups, "expire", (const char *const[]){FIRST_REPOSITORY, NULL}, error);
}

status backup_expire(const struct backups *backups, const json_t *own, struct error *error) {
    unsigned count = 0;
    struct backup_set *sets = calloc(BACKUP_SETS_MAX, sizeof *sets);
    if (sets == NULL)
        return error_set(error, "out of memory");
    char *settings = file_read(backups->settings);
    status result = backups_list(backups, sets, &count, error);
    if (result == OK)
        result = check_newest(backups, sets, count, error);
    if (result == OK && settings != NULL && !backup_option_is(settings, "expire-auto", "n") &&
        !lineage_was_restored(backups, own, KEEP_AFTER_RESTORE_DAYS))
        result = expire_if_intact(backups, settings, sets, count, error);
    free(settings);
    free(sets);
    return result;
}
