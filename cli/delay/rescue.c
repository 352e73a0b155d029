#include "cli/delay/rescue.h"

#include <stdio.h>
#include <string.h>

#include "backup/restore/disks.h"
#include "backup/restore/restored.h"
#include "backup/tables/tables.h"
#include "cli/common/host_backups.h"
#include "cli/delay/rescue.sql.h"
#include "client/text.h"
#include "net/row.h"

#define PLACE "restored"

static status has_rows(const struct restored *replica, const char *database, const char *sql, bool *ret_has,
                       struct error *error) {
    PGresult *found = restored_ask(replica, database, sql, error);
    if (found == NULL)
        return FAILED;
    *ret_has = PQntuples(found) > 0;
    PQclear(found);
    return OK;
}

/* pg_dump also opens other tables than those that it dumps, so any lock in their database counts. */
static status needs_copy(const struct restored *replica, const struct restore_words *words, bool *ret_needs,
                         struct error *error) {
    struct tables tables = {.names = NULL};
    *ret_needs = words->into == NULL;
    if (!*ret_needs && has_rows(replica, "postgres", RESCUE_CANNOT_BE_SEARCHED_SQL, ret_needs, error) != OK)
        return FAILED;
    if (*ret_needs)
        return OK;
    status result = tables_find(&tables, replica, words, error);
    PQclear(tables.names);
    return result == OK ? has_rows(replica, tables.database, RESCUE_LOCKS_SQL, ret_needs, error) : FAILED;
}

/* The tablespaces of the copy lie beside its directory, too. */
static status announce_copy(const struct restored *replica, const struct restore_words *words, struct error *error) {
    char needed[TEXT_MAX], left[TEXT_MAX];
    PGresult *found = restored_ask(replica, "postgres", "SELECT sum(pg_database_size(oid)) FROM pg_database", error);
    if (found == NULL)
        return FAILED;
    uint64_t bytes = row_number(found, 0, ONLY_COLUMN), room = disks_measure_room(replica->directory);
    PQclear(found);
    if (bytes > room)
        return error_set_hint(error, "Free some space there, and run this command again. The replay stays stopped.",
                              "this needs a copy of the replica, which takes %s in %s, and only %s can be used",
                              text_bytes(bytes, needed), replica->directory, text_bytes(room, left));
    fprintf(stderr, "%sCopying %s into %s, isolated from the cluster and the network.\n",
            words->into != NULL ? "The replica itself cannot be read: an unfinished transaction locks a table, or a "
                                  "database is closed. "
                                : "",
            text_bytes(bytes, needed), replica->directory);
    return OK;
}

status rescue_open(struct rescue *ret_rescue, const char *member, const struct restore_words *words,
                   struct error *error) {
    ret_rescue->file = (struct dump_file){.fd = -1};
    if (restore_check_output(&ret_rescue->file, words, error) != OK || cli_open_host(&ret_rescue->backups, error) != OK)
        return FAILED;
    if (strcmp(ret_rescue->backups.config->member, member) != 0)
        (void)error_set_hint(error, "Run the same command there.", "rows can be fetched only on the host of %s",
                             member);
    else if (restored_lock(&ret_rescue->backups, PLACE, error) == OK)
        return OK;
    rescue_close(ret_rescue);
    return FAILED;
}

/* ttorchd can have an old session, while new ones wait for a lock on a catalog. */
static status check_session(const struct restored *replica, struct error *error) {
    bool has_any;
    return has_rows(replica, "postgres", "SET lock_timeout = '10s'; " RESCUE_CANNOT_BE_SEARCHED_SQL, &has_any, error);
}

static status copy_if_needed(struct restored *replica, const struct restore_words *words,
                             const struct rescue_source *source, struct error *error) {
    bool is_needed = true, admits_sessions = !source->is_closed && check_session(replica, error) == OK;
    if (restored_is_interrupted())
        return FAILED;
    if (!admits_sessions && !source->is_closed && !source->has_reached) {
        (void)error_prefix(error, "the replica admits no session");
        return error_hint(error, "To restart it and read a copy of its files, use --until \"%s\" instead of --stop.",
                          source->after_last_commit);
    }
    if (!admits_sessions)
        fprintf(
            stderr,
            "The replica admits no session. Copying its files into %s, isolated from the cluster and the network.\n",
            replica->directory);
    else if (needs_copy(replica, words, &is_needed, error) != OK ||
             (is_needed && announce_copy(replica, words, error) != OK))
        return FAILED;
    return is_needed ? restored_copy_live(replica, admits_sessions, error) : OK;
}

status rescue_run(struct rescue *rescue, const struct restore_words *words, const struct rescue_source *source,
                  struct error *error) {
    struct restored restored;
    if (restored_begin_live(&restored, &rescue->backups, PLACE, error) != OK)
        return FAILED;
    status result = copy_if_needed(&restored, words, source, error);
    if (result == OK)
        result = restore_hand_out(&restored, words, &rescue->file, error);
    restored_remove(&restored);
    return result != OK && restored_is_interrupted() ? error_set(error, "interrupted; the replay stays stopped")
                                                     : result;
}

void rescue_close(struct rescue *rescue) { backups_close(&rescue->backups); }
