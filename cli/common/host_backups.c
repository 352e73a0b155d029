#include "cli/common/host_backups.h"

#include "cli/common/cli.h"

status cli_open_backups(struct backups *ret_backups, struct error *error) {
    return cli_check_same_cluster(error) == OK ? backups_open(ret_backups, cli_settings_file(), error) : FAILED;
}

status cli_open_host(struct backups *ret_backups, struct error *error) {
    return cli_check_same_cluster(error) == OK ? backups_open_host(ret_backups, cli_settings_file(), error) : FAILED;
}
