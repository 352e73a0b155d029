#include "upgrade/link/publication.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/str.h"
#include "pgctl/host/side_files.h"
#include "upgrade/link/subscription.h"

/* Compares the publication's OID with the OID that was recorded for this copy. The first call writes that record. */
static status compare_with_record(const struct task *task, const struct database *database, bool *ret_is_same,
                                  struct error *error) {
    char path[PATH_MAX];
    uint64_t oid, copy = 0, recorded = 0;
    if (db_ask_number(database->live, "SELECT coalesce(max(oid), 0) FROM pg_publication WHERE pubname = $1",
                      DB_PARAMETERS(UPGRADE_NAME), &oid, error) != OK)
        return FAILED;
    char *text = file_read(side_path(task->config, STR_FORMAT("publication.%" PRIu32, database->oid), path));
    if (text == NULL && errno != ENOENT)
        return error_set(error, "could not read %s: %s", path, strerror(errno));
    bool is_recorded =
        text != NULL && sscanf(text, "%" SCNu64 " %" SCNu64, &copy, &recorded) == 2 && copy == task->order.copy;
    free(text);
    *ret_is_same = oid != 0 && (!is_recorded || oid == recorded);
    return is_recorded ? OK
                       : file_write(path, 0600, STR_FORMAT("%" PRIu64 " %" PRIu64 "\n", task->order.copy, oid), error);
}

static status report_drop(const struct database *database, struct error *error) {
    return error_set_hint(error,
                          "ttorch copies all rows again when the publication and all tables exist. To keep the running "
                          "version and delete the other one, run \"ttorch upgrade finish\".",
                          "the upgrade's publication in database %s was dropped, as by the restore of a dump",
                          database->name);
}

status publication_check_all(const struct task *task, struct databases *databases, struct error *error) {
    EACH_DATABASE(database, databases) {
        bool is_same = false;
        if (compare_with_record(task, database, &is_same, error) != OK)
            return FAILED;
        if (!is_same)
            return report_drop(database, error);
    }
    return OK;
}

status publication_watch(struct task *task, const struct database *database, struct error *error) {
    struct database own = *database;
    struct error ignored;
    bool is_same = true;
    own.live = db_connect(&task->live, own.name, &ignored);
    status result = own.live != NULL ? compare_with_record(task, &own, &is_same, error) : OK;
    PQfinish(own.live);
    if (result != OK || is_same)
        return result;
    (void)report_drop(database, error);
    return link_has_all_tables(task, database) ? task_break(task) : FAILED;
}
