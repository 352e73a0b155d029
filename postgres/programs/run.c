#include "postgres/programs/run.h"

#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/sql.h"

static gid_t roots_groups[64];
static int roots_groups_count;
static struct subprocess_group *work_group;
static int work_input;

/* `name` is that of the user, whose other groups then count, or NULL. */
static status become(const char *name, uid_t user, gid_t group, struct error *error) {
    if (geteuid() != 0)
        return OK;
    roots_groups_count = getgroups((int)(sizeof roots_groups / sizeof *roots_groups), roots_groups);
    if (roots_groups_count < 0 || (name != NULL ? initgroups(name, group) : setgroups(0, NULL)) != 0 ||
        setegid(group) != 0 || seteuid(user) != 0)
        return error_set(error, "could not become user %u: %s", user, strerror(errno));
    return OK;
}

status run_as(uid_t user, gid_t group, struct error *error) {
    struct passwd entry, *found = NULL;
    char texts[4096];
    (void)getpwuid_r(user, &entry, texts, sizeof texts, &found);
    return become(found != NULL ? found->pw_name : NULL, user, group, error);
}

status run_as_user(const struct passwd *user, struct error *error) {
    return become(user->pw_name, user->pw_uid, user->pw_gid, error);
}

void run_as_root(void) {
    if (getuid() != 0 || geteuid() == 0)
        return;
    if (seteuid(0) != 0 || setegid(0) != 0 || setgroups((size_t)roots_groups_count, roots_groups) != 0)
        abort();
}

/* A client of PostgreSQL, such as pg_dump, gets PGOPTIONS with the fixed search_path of net/sql.h. */
static int run(const char *const argv[], struct subprocess subprocess, struct error *error) {
    subprocess.argv = argv;
    subprocess.variable = sql_program_variable(argv[0]);
    return subprocess_run(&subprocess, error);
}

status run_program(const char *const argv[], struct error *error) {
    return run(argv,
               (struct subprocess){
                   .output = STDOUT_FILENO, .errors = STDERR_FILENO, .deadline_ms = NO_DEADLINE_USER_WATCHES},
               error) == 0
               ? OK
               : FAILED;
}

status run_and_read(const char *const argv[], char *ret_output, size_t size, struct error *error) {
    const struct subprocess question = {.output = STREAM_KEPT,
                                        .errors = STDERR_FILENO,
                                        .kept = ret_output,
                                        .kept_size = size,
                                        .deadline_ms = SUBPROCESS_QUESTION_MS};
    return run(argv, question, error) == 0 ? OK : FAILED;
}

void run_work_in(struct subprocess_group *group) { work_group = group; }

void run_work_from(int input) { work_input = input; }

bool run_work_has_ended(void) { return work_group != NULL && work_group->has_ended; }

static struct subprocess work(int output, char *text, size_t size, bool keeps_end) {
    return (struct subprocess){.output = output,
                               .errors = STREAM_KEPT,
                               .input = work_input,
                               .kept = text,
                               .kept_size = size,
                               .keeps_end = keeps_end,
                               .is_bound = true,
                               .group = work_group,
                               .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA};
}

status run_and_read_all(const char *const argv[], char *ret_output, size_t size, struct error *error) {
    return run(argv, work(STREAM_KEPT, ret_output, size, false), error) == 0 ? OK : FAILED;
}

status run_and_read_end(const char *const argv[], char *ret_output, size_t size, struct error *error) {
    return run(argv, work(STREAM_KEPT, ret_output, size, true), error) == 0 ? OK : FAILED;
}

int run_into(const char *const argv[], int output, char *ret_errors, size_t size) {
    return run(argv, work(output, ret_errors, size, true), NULL);
}
