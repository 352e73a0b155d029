#include "cli/restore_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "cli/backup_remote.h"
#include "cli/conf_files.h"

status restore_rules_fetch(const struct backups *backups, const char *primary, const char *directory, const char *name,
                           struct error *error) {
    char path[PATH_MAX], *text;
    if (backup_remote_ask_rules(backups->config, primary, name, &text, error) != OK)
        return error_prefix(error, "%s of %s", name, primary);
    snprintf(path, sizeof path, "%s/%s", directory, name);
    status result = file_write(path, 0600, text, error);
    char *gathered = result == OK ? hba_gather(path, NULL, error) : NULL;
    if (result == OK && (gathered == NULL || strcmp(gathered, text) != 0))
        result = error_set(error, "%s of %s names other files", name, primary);
    free(gathered);
    free(text);
    return result;
}

/* `text` is what `directory` gets; NULL = this member's file cannot be read. */
static status keep_file(const struct backups *backups, const char *primary, const char *directory, const char *name,
                        const char *text, struct error *error) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    char *of_backup = file_read(path);
    bool is_remote = *primary != '\0' && strcmp(primary, backups->config->member) != 0;
    if (is_remote && restore_rules_fetch(backups, primary, directory, name, error) == OK) {
        free(of_backup);
        return OK;
    }
    if (is_remote)
        printf("The primary's file is not used: %s.\n", error->text);
    if (text == NULL)
        printf("This member's %s cannot be read, so the backup's is used. Check whom it admits.\n", name);
    status result = file_write(path, 0600, text != NULL ? text : of_backup != NULL ? of_backup : "", error);
    free(of_backup);
    return result;
}

status restore_rules_keep(const struct backups *backups, const char *primary, const char *directory,
                          struct error *error) {
    static const char *const names[] = {"pg_hba.conf", "pg_ident.conf"};
    char path[PATH_MAX];
    status result = OK;
    for (size_t i = 0; result == OK && i < sizeof names / sizeof *names; i++) {
        snprintf(path, sizeof path, "%s/%s", backups->config->postgresql.data_directory, names[i]);
        char *plain = file_read(path), *text = plain != NULL ? hba_gather(path, NULL, error) : NULL;
        if (text != NULL && strcmp(plain, text) != 0)
            printf("%s names other files. It gets their present content, and changes to them no longer count.\n",
                   names[i]);
        result = keep_file(backups, primary, directory, names[i], text, error);
        free(plain);
        free(text);
    }
    return result;
}
