#include "tasks/backup/restore/inherited.h"

#include "base/file.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "config/server/conf_files.h"
#include "model/saved_settings.h"
#include "net/row.h"
#include "postgres/db.h"
#include "postgres/files/conf_line.h"
#include "postgres/files/names.h"
#include "postgres/programs/run.h"
#include "tasks/backup/repository/backup_primary.h"
#include "tasks/backup/restore/sandbox.h"
#include "tasks/backup/restore/saved.h"

#define LIBRARIES    "shared_preload_libraries"
#define LIBRARY_PATH "dynamic_library_path"

/* The server comes first, because an adopted one uses the user's own files until its first restart. */
static bool read_live(const struct config *config, PGconn *connection, const char *programs, const char *name,
                      char *ret_value, size_t size) {
    auto_clear PGresult *found =
        db_ask(connection, "SELECT reset_val FROM pg_settings WHERE name = $1", DB_PARAMETERS(name), NULL);
    const char *live = config->postgresql.data_directory, *file = STR_FORMAT("config_file=%s/ttorch_main.conf", live);
    const char *const argv[] = {STR_FORMAT("%s/postgres", programs), "-C", name, "-D", live, "-c", file, NULL};
    bool is_known = PQntuples(found) == 1;
    if (is_known)
        str_print(ret_value, size, "%s", row_text(found, 0, ONLY_COLUMN));
    else
        is_known = file_exists(strchr(file, '=') + 1) && run_and_read(argv, ret_value, size, NULL) == OK;
    ret_value[is_known ? strcspn(ret_value, "\n") : 0] = '\0';
    return is_known;
}

/* In the order in which the three files override each other. ttorch.auto.conf is the backup's postgresql.auto.conf. */
void inherited_read_of_backup(const char *directory, const char *name, char *ret_value, size_t size) {
    auto_saved struct saved saved = {0};
    auto_free char *text = file_read(STR_FORMAT("%s/" SAVED_SETTINGS_FILE, directory));
    char value[1024];
    if (conf_value(STR_FORMAT("%s/" PG_CONF, directory), name, value, sizeof value))
        str_print(ret_value, size, "%s", value);
    saved_parse(&saved, text != NULL ? text : "");
    for (const struct saved_line *line = saved.lines; line < saved.end; line++)
        if (saved_is_setting(line) && strcmp(line->name, name) == 0)
            str_print(ret_value, size, "%s", line->value);
    if (conf_value(STR_FORMAT("%s/ttorch.auto.conf", directory), name, value, sizeof value))
        str_print(ret_value, size, "%s", value);
}

/* Values of type money that go from the copy to the cluster as text keep their amount only with the same lc_monetary.
 * A weak sandbox would not keep the code of an extension away from the live server. */
void inherited_find(struct inherited *ret_inherited, const struct config *config, const char *programs,
                    const char *directory, bool is_foreign) {
    struct inherited found = {.are_of_backup = false};
    auto_finish PGconn *connection = backup_connect_here(config);
    (void)read_live(config, connection, programs, "lc_monetary", found.monetary, sizeof found.monetary);
    if (sandbox_find_weakness() == NULL) {
        (void)read_live(config, connection, programs, LIBRARY_PATH, found.library_path, sizeof found.library_path);
        bool is_known = read_live(config, connection, programs, LIBRARIES, found.libraries, sizeof found.libraries);
        bool is_other = layout_read_major(directory) != layout_read_major(config->postgresql.data_directory);
        found.are_of_backup = !is_known || is_other || (is_foreign && found.libraries[0] == '\0');
    }
    if (found.are_of_backup) {
        inherited_read_of_backup(directory, LIBRARIES, found.libraries, sizeof found.libraries);
        inherited_read_of_backup(directory, LIBRARY_PATH, found.library_path, sizeof found.library_path);
    }
    *ret_inherited = found;
}

void inherited_print(FILE *out, const struct inherited *inherited) {
    if (inherited->monetary[0] != '\0')
        conf_print(out, "lc_monetary", inherited->monetary);
    if (inherited->library_path[0] != '\0')
        conf_print(out, LIBRARY_PATH, inherited->library_path);
    conf_print(out, LIBRARIES, inherited->libraries);
}

bool inherited_drop_library(struct inherited *inherited, const char *name) {
    char *rest = STR_FORMAT("%s", inherited->libraries);
    bool is_dropped = false;
    inherited->libraries[0] = '\0';
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        const char *bare = item + strspn(item, " \t\"");
        bool is_it = str_starts_with(bare, name) && bare[strlen(name) + strspn(bare + strlen(name), " \t\"")] == '\0';
        if (!is_it)
            STR_ADD(inherited->libraries, "%s%s", inherited->libraries[0] != '\0' ? "," : "", item);
        is_dropped = is_dropped || is_it;
    }
    return is_dropped && name[0] != '\0';
}
