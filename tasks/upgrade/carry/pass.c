#include "tasks/upgrade/carry/pass.h"

#include "base/panic.h"
#include "base/str.h"

status pass_in_snapshot(struct pass *pass, struct database *database,
                        status (*work)(struct pass *, struct database *, struct error *), struct error *error) {
    if (db_run(database->live, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", error) != OK)
        return FAILED;
    status result = work(pass, database, error);
    return db_run(database->live, "ROLLBACK", result == OK ? error : NULL) == OK ? result : FAILED;
}

status stamp_ask(PGconn *connection, const char *sql, char ret_stamp[static STAMP_MAX], struct error *error) {
    auto_clear PGresult *result = db_ask(connection, sql, NULL, error);
    if (result == NULL)
        return FAILED;
    str_print(ret_stamp, STAMP_MAX, "%s", row_text(result, 0, ONLY_COLUMN));
    return OK;
}

json_t *known_part(json_t *known, const char *name) {
    if (!json_is_object(json_object_get(known, name)))
        require(json_object_set_new(known, name, json_object()) == 0);
    return json_object_get(known, name);
}

bool known_has(const json_t *known, const char *name, const char *stamp) {
    const char *last = json_string_value(json_object_get(known, name));
    return last != NULL && strcmp(last, stamp) == 0;
}

void known_set(json_t *known, const char *name, const char *stamp) {
    require(json_object_set_new(known, name, json_string(stamp)) == 0);
}

status pass_refuse(struct task *task, struct error *error) {
    if (task->order.is_switched)
        return error_hint(error, "Undo that change, and run \"ttorch upgrade back\" again.");
    if (task->order.task != TASK_COMPARE)
        return error_hint(error, "Run \"ttorch upgrade switch\" again, which builds a new copy.");
    (void)error_hint(error, "Run \"ttorch upgrade switch\" again.");
    return task_break(task);
}
