/* The settings files in the data directory: PGCONF_MAIN, with which ttorch starts PostgreSQL, and ttorch's lines in
 * postgresql.conf and postgresql.auto.conf. */
#pragma once
#include "pgctl/settings/pgconf.h"

#define PGCONF_MAIN "ttorch_main.conf"
/* Writes PGCONF_MAIN. */
status pgconf_write_main(const struct config *config, const char *pgconf_path, struct error *error) must_check;
/* Writes ttorch's lines into postgresql.conf: at its end a mark, after which nothing counts, and what a standby needs
 * to start at all, which is for copies; at its beginning what any other line overrides: ttorch's certificate, and
 * archive_mode for those who archive. While the server is down it also makes comments of lines that name the data
 * directory and its files, as Debian's do: in a copy they would lead here. */
status pgconf_mark(const struct config *config, const struct minimums *minimums, bool running,
                   struct error *error) must_check;
/* The same for a running server that an older release has started, or somebody else. It reads postgresql.conf first, so
 * the line at its end includes ttorch.conf. */
status pgconf_include(const struct config *config, const char *pgconf_path, bool running,
                      struct error *error) must_check;
/* Appends the last of these lines again, while the server runs. Does not wait for the disk. `pgconf_path`: NULL for a
 * server that was started with PGCONF_MAIN. */
status pgconf_include_again(const char *data_directory, const char *pgconf_path, struct error *error) must_check;
/* Removes what only ttorch sets from postgresql.auto.conf, where it would override ttorch. Only while the server is
 * down. */
status pgconf_clean_auto(const char *data_directory, struct error *error) must_check;
/* After initdb: lets each line of the log name its user and database, as in Debian's clusters. */
status pgconf_add_defaults(const char *data_directory, struct error *error) must_check;
/* Whether that file has ttorch's settings. After a release it only includes postgresql.conf. */
bool main_conf_is_in_use(const char *data_directory);
