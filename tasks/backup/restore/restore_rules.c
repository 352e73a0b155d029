#include "tasks/backup/restore/restore_rules.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "config/server/conf_files.h"
#include "postgres/files/names.h"
#include "tasks/backup/repository/backup_remote.h"

static status fetch_file(const struct backups *backups, const char *primary, const char *directory, const char *name,
                         struct error *error) {
    auto_free char *text = NULL;
    if (backup_remote_ask_rules(backups->config, primary, name, &text, error) != OK)
        return error_prefix(error, "%s of %s", name, primary);
    const char *path = STR_FORMAT("%s/%s", directory, name);
    if (file_write(path, 0600, text, error) != OK)
        return FAILED;
    auto_free char *gathered = hba_gather(path, NULL, error);
    if (gathered == NULL || strcmp(gathered, text) != 0)
        return error_set(error, "%s of %s names other files", name, primary);
    return OK;
}

static const char *const names[] = {PG_HBA_CONF, PG_IDENT_CONF};

static bool is_remote(const struct backups *backups, const char *primary) {
    return *primary != '\0' && strcmp(primary, backups->config->member) != 0;
}

status restore_rules_fetch(const struct backups *backups, const char *primary, const char *directory,
                           struct error *error) {
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (fetch_file(backups, primary, directory, names[i], error) != OK)
            return FAILED;
    return OK;
}

status restore_rules_advise(const char *primary, struct error *error) {
    (void)error_prefix(error, "the restored cluster needs the primary's access rules");
    return error_hint(error, "Run the restore on %s.", primary);
}

status restore_rules_check(const struct backups *backups, const char *primary, struct error *error) {
    if (!is_remote(backups, primary))
        return OK;
    char *directory = STR_FORMAT("%s.rules-XXXXXX", backups->config->postgresql.data_directory);
    if (mkdtemp(directory) == NULL)
        return error_set(error, "%s: %s", directory, strerror(errno));
    status result = restore_rules_fetch(backups, primary, directory, error);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        (void)unlink(STR_FORMAT("%s/%s", directory, names[i]));
    (void)rmdir(directory);
    return result;
}

static status keep_own_file(const struct backups *backups, const char *directory, const char *name,
                            struct error *error) {
    const char *own = STR_FORMAT("%s/%s", backups->config->postgresql.data_directory, name);
    auto_free char *plain = file_read(own), *text = plain != NULL ? hba_gather(own, NULL, error) : NULL;
    if (text != NULL && strcmp(plain, text) != 0)
        printf("%s names other files. It gets their present content, and changes to them no longer count.\n", name);
    if (text == NULL)
        printf("This member's %s cannot be read, so the backup's is used. Check whom it admits.\n", name);
    const char *path = STR_FORMAT("%s/%s", directory, name);
    return text != NULL || !file_exists(path) ? file_write(path, 0600, text != NULL ? text : "", error) : OK;
}

status restore_rules_keep(const struct backups *backups, const char *primary, const char *directory,
                          struct error *error) {
    if (is_remote(backups, primary))
        return restore_rules_fetch(backups, primary, directory, error) == OK ? OK
                                                                             : restore_rules_advise(primary, error);
    if (*primary == '\0')
        puts("No primary answers, so the cluster gets this member's pg_hba.conf and pg_ident.conf.");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (keep_own_file(backups, directory, names[i], error) != OK)
            return FAILED;
    return OK;
}
