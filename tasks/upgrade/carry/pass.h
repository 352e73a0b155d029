/* One pass over all that logical replication leaves out. The first pass examines everything. Each later one examines
 * only what has another *stamp* on the live server: a short text that changes with the catalog rows that it covers. A
 * stamp is read in the snapshot that it stands for, so a change during a pass shows in the next one. */
#pragma once
#include <jansson.h>

#include "tasks/upgrade/task.h"

#define STAMP_MAX 64

struct pass {
    struct task *task;
    struct databases *databases;
    json_t *known;  /* the stamps of the last pass, or one database's part of them; of no use after a failure */
    bool is_paused; /* clients wait, and the side has all rows */
    bool has_new_globals;
};

/* Calls `work` with the live session in one read-only snapshot. */
status pass_in_snapshot(struct pass *pass, struct database *database,
                        status (*work)(struct pass *, struct database *, struct error *),
                        struct error *error) must_check;
status stamp_ask(PGconn *connection, const char *sql, char ret_stamp[static STAMP_MAX], struct error *error) must_check;

/* Returns the object of that name in `known`, which is created if necessary. */
json_t *known_part(json_t *known, const char *name);
bool known_has(const json_t *known, const char *name, const char *stamp);
void known_set(json_t *known, const char *name, const char *stamp);

/* Adds the remedy to an error that says how the sides differ in their structure, and returns FAILED. Before the switch,
 * a new side cures that. After it, the old version keeps its schema. */
status pass_refuse(struct task *task, struct error *error);
