#include "tasks/backup/whole/restore_kept.h"

#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/path.h"
#include "client/text.h"
#include "model/restore.h"
#include "postgres/files/names.h"
#include "tasks/backup/restore/disks.h"

#define NOTE_PATH(backups) STR_FORMAT("%s/restore.kept", (backups)->config->data_directory)
#define MARK_PATH(backups) STR_FORMAT("%s/" RESTORE_UNREQUESTED, KEPT_DIRECTORY(backups))

/* Tells one directory from the next: pg_control is written last, and an inode alone is used again. Returns 0 if there
 * is no such directory. */
static json_int_t find_mark(const struct backups *backups) {
    const char *path = STR_FORMAT("%s/" PG_CONTROL_FILE, KEPT_DIRECTORY(backups));
    struct stat info;
    return stat(path, &info) == 0 ? info.st_mtim.tv_sec * 1000000000LL + info.st_mtim.tv_nsec : 0;
}

/* A database can have a name that is not UTF-8. */
static json_t *as_text(const char *text) {
    json_t *json = json_string(text);
    if (json != NULL)
        return json;
    auto_free char *plain = memory_copy_text(text);
    for (char *at = plain; *at != '\0'; at++)
        if ((unsigned char)*at > 127)
            *at = '?';
    return json_string(plain);
}

status kept_write(const struct backups *backups, const struct kept *kept, struct error *error) {
    const char *path = NOTE_PATH(backups);
    json_auto_t *note = json_pack("{s:I, s:I, s:I, s:I, s:b, s:s, s:s}", "mark", find_mark(backups), "followed",
                                  (json_int_t)kept->followed, "timeline", (json_int_t)kept->timeline,
                                  "system_identifier", (json_int_t)kept->system_identifier, "foreign", kept->is_foreign,
                                  "target", kept->target, "tablespaces", kept->tablespaces);
    json_object_set_new(note, "needs", as_text(kept->needs));
    json_object_set_new(note, "has_all_libraries", json_boolean(kept->has_all_libraries));
    json_object_set_new(note, "outdated", as_text(kept->outdated));
    json_object_set_new(note, "repository", as_text(kept->repository));
    auto_free char *text = json_dumps(note, 0);
    return text != NULL ? file_write(path, 0600, text, error) : error_set(error, "could not write %s", path);
}

bool kept_read(struct kept *ret_kept, const struct backups *backups) {
    json_auto_t *note = json_load_file(NOTE_PATH(backups), 0, NULL);
    if (number_of(note, "mark") <= 0 || number_of(note, "mark") != find_mark(backups))
        return false;
    *ret_kept = (struct kept){.timeline = (uint32_t)number_of(note, "timeline"),
                              .followed = (uint32_t)number_of(note, "followed"),
                              .system_identifier = number_of(note, "system_identifier"),
                              .is_foreign = json_is_true(json_object_get(note, "foreign"))};
    STR_SET(ret_kept->target, "%s", text_of(note, "target"));
    STR_SET(ret_kept->tablespaces, "%s", text_of(note, "tablespaces"));
    STR_SET(ret_kept->needs, "%s", text_of(note, "needs"));
    ret_kept->has_all_libraries = json_is_true(json_object_get(note, "has_all_libraries"));
    STR_SET(ret_kept->outdated, "%s", text_of(note, "outdated"));
    STR_SET(ret_kept->repository, "%s", text_of(note, "repository"));
    return true;
}

bool kept_is_requested(const struct backups *backups) { return !file_exists(MARK_PATH(backups)); }

status kept_set_requested(const struct backups *backups, bool is_requested, struct error *error) {
    const char *path = MARK_PATH(backups);
    if (!is_requested)
        return file_write(path, 0600, "", error);
    return path_remove(path, error) == OK ? file_sync_directory(path, error) : FAILED;
}

void kept_list_directories(const struct backups *backups, const struct kept *kept,
                           char ret_text[static KEPT_LIST_MAX]) {
    const char *directory = KEPT_DIRECTORY(backups);
    if (disks_print(directory))
        puts("If you give the restored data up, remove those directories too.");
    bool has_tablespaces = file_exists(kept->tablespaces);
    const char *joint = has_tablespaces ? " and " : "", *tablespaces = has_tablespaces ? kept->tablespaces : "";
    if (snprintf(ret_text, KEPT_LIST_MAX, "%s%s%s", directory, joint, tablespaces) < KEPT_LIST_MAX)
        return;
    printf("The restored data is in %s%s%s.\n", directory, joint, tablespaces);
    str_print(ret_text, KEPT_LIST_MAX, "the restored data that is named above");
}

status kept_hint(const struct backups *backups, const struct kept *kept, struct error *error) {
    char list[KEPT_LIST_MAX];
    kept_list_directories(backups, kept, list);
    if (kept_is_requested(backups))
        return error_hint(error, "The cluster may have recorded this restore, so keep its data. When this member has "
                                 "contact with the majority, run: ttorch backup restore --continue");
    return error_hint(
        error, "The restored data is kept. To use it: ttorch backup restore --continue. Otherwise remove %s", list);
}
