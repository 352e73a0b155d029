/* What a rehearsal tries, in this order. */
#pragma once
#include <sys/types.h>

#include "model/problem.h"

struct rehearsal;

struct check {
    const char *name;
    void (*begin)(struct rehearsal *rehearsal); /* adds problems to rehearsal.found, and ends by rehearsal.next */
};
extern const struct check rehearse_checks[]; /* ends with a name of NULL */
/* Forgets the check under way. */
void rehearse_check_cancel(struct rehearsal *rehearsal);

/* Links and mount points in a data directory that break a clone, a rewind or the replay of WAL. */
void layout_add_problems(struct problems *problems, const char *member, const char *data_directory);

/* True: the process runs a file that is not on disk any more. `ret_name` is its name without a directory. */
bool process_runs_replaced(pid_t pid, char *ret_name, size_t size);

void readable_check(struct rehearsal *rehearsal);
/* Whether PostgreSQL reads its settings or access rules from the file of this name. */
bool is_settings_file(const char *name);
