#include "cli/backup/waiting_settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup/whole/restore_settings.h"
#include "cli/config/config_request.h"
#include "config/variable_values.h"

int backup_resume_settings(const struct client *client, bool claims) {
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return claims ? EXIT_DONE : EXIT_FAILED;
    struct config *own = !claims || variables_or_file_exist(cli_settings_file()) ? config_own() : NULL;
    if (own == NULL && !claims)
        return EXIT_FAILED;
    bool is_idle = true;
    int code = own != NULL ? restore_settings_resume(client, own, claims, !cluster->unclaimed, &is_idle) : EXIT_DONE;
    if (is_idle && !claims)
        puts("No settings of a restore wait on this host.");
    else if (is_idle && (own == NULL || cluster->members_end - cluster->members > 1))
        puts("If the restore ran on another host, run this there afterwards: ttorch backup settings");
    free(own);
    return code;
}
