#include "pgctl/repair/unlogged.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/panic.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "postgres/files/control.h"
#include "postgres/files/gist_pages.h"

#define MARK  "ttorch.unlogged"
#define FORK  "_init"
#define ASIDE "_init.ttorch"

/* What is done with the relations of one database: `each` gets the number of a relation whose init fork has the name
 * NUMBER`fork`. */
struct work {
    const char *fork;
    status (*each)(const char *directory, const char *number, struct error *error);
    FILE *gist_list; /* if set, the paths of GiST indexes are printed there instead */
};

static status move(const char *directory, const char *number, const char *from, const char *to, struct error *error) {
    const char *before = STR_FORMAT("%s/%s%s", directory, number, from);
    const char *after = STR_FORMAT("%s/%s%s", directory, number, to);
    return rename(before, after) == 0 ? OK : error_set(error, "%s: %s", before, strerror(errno));
}

static status set_aside(const char *directory, const char *number, struct error *error) {
    return move(directory, number, FORK, ASIDE, error);
}

static status put_back(const char *directory, const char *number, struct error *error) {
    return move(directory, number, ASIDE, FORK, error);
}

/* A fork has the files PATH, PATH.1 and so on. The last one goes first, so that a second attempt finds the others. */
static status remove_fork(const char *path, struct error *error) {
    unsigned last = 0;
    while (file_exists(STR_FORMAT("%s.%u", path, last + 1)))
        last++;
    for (; last > 0; last--)
        if (path_remove(STR_FORMAT("%s.%u", path, last), error) == FAILED)
            return FAILED;
    return path_remove(path, error);
}

static status discard(const char *directory, const char *number, struct error *error) {
    static const char *const forks[] = {"", "_fsm", "_vm"};
    for (unsigned i = 0; i < sizeof forks / sizeof *forks; i++)
        if (remove_fork(STR_FORMAT("%s/%s%s", directory, number, forks[i]), error) == FAILED)
            return FAILED;
    return put_back(directory, number, error);
}

/* The directory of a database. The names are read before any of them changes. */
static status visit_database(const char *directory, const struct work *work, struct error *error) {
    struct dirent **names;
    status result = OK;
    int count = scandir(directory, &names, NULL, NULL), found = 0;
    for (int i = 0; i < count; i++) {
        char *name = names[i]->d_name;
        size_t digits = strspn(name, "0123456789");
        if (result == OK && digits > 0 && strcmp(name + digits, work->fork) == 0) {
            name[digits] = '\0';
            if (work->gist_list == NULL) {
                result = work->each(directory, name, error);
                found++;
            } else if (gist_is_index(STR_FORMAT("%s/%s" FORK, directory, name))) {
                fprintf(work->gist_list, "%s/%s%c", directory, name, '\0');
            }
        }
        free(names[i]);
    }
    if (count >= 0)
        free(names);
    return result == OK && found > 0 ? directory_sync(directory, error) : result;
}

/* Visits the databases below `above`. `patterns` has one pattern for each level on the way, and ends with NULL. */
static status visit_below(const char *above, const char *const patterns[], const struct work *work,
                          struct error *error) {
    if (patterns[0] == NULL)
        return visit_database(above, work, error);
    DIRECTORY_FOREACH(entry, above) {
        if (fnmatch(patterns[0], entry.name, 0) == 0 && visit_below(entry.path, patterns + 1, work, error) == FAILED)
            return FAILED;
    }
    return OK;
}

/* A tablespace has a directory for each version of PostgreSQL: only ours uses it. */
static status visit(const char *data_directory, const struct work *work, struct error *error) {
    static const char *const in_base[] = {"[0-9]*", NULL};
    unsigned major = layout_read_major(data_directory);
    const char *const in_tablespaces[] = {"[0-9]*", major != 0 ? STR_FORMAT("PG_%u_*", major) : "PG_*", "[0-9]*", NULL};
    if (visit_below(STR_FORMAT("%s/base", data_directory), in_base, work, error) == FAILED)
        return FAILED;
    return visit_below(STR_FORMAT("%s/pg_tblspc", data_directory), in_tablespaces, work, error);
}

bool unlogged_are_intact(const char *data_directory) {
    struct control control;
    if (control_read(&control, data_directory, NULL) != OK)
        return false;
    bool is_standby = control.state == CONTROL_IN_ARCHIVE_RECOVERY || control.state == CONTROL_SHUT_DOWN_IN_RECOVERY;
    return control.state == CONTROL_SHUT_DOWN || (is_standby && file_exists(STR_FORMAT("%s/" MARK, data_directory)));
}

char *unlogged_list_gist(const char *data_directory) {
    char *list = NULL;
    const struct work work = {.fork = FORK, .gist_list = STR_STREAM_REQUIRED(&list)};
    (void)visit(data_directory, &work, NULL); /* only changes can fail */
    require(fclose(work.gist_list) == 0);
    return list;
}

status unlogged_set_aside(const char *data_directory, struct error *error) {
    static const struct work work = {.fork = FORK, .each = set_aside};
    const char *mark = STR_FORMAT("%s/" MARK, data_directory);
    return file_touch(mark, error) == OK ? visit(data_directory, &work, error) : FAILED;
}

static status undo(const char *data_directory, const struct work *work, struct error *error) {
    const char *mark = STR_FORMAT("%s/" MARK, data_directory);
    if (!file_exists(mark))
        return OK;
    if (visit(data_directory, work, error) == FAILED)
        return FAILED;
    if (unlink(mark) != 0)
        return error_set(error, "%s: %s", mark, strerror(errno));
    return directory_sync(data_directory, error);
}

status unlogged_put_back(const char *data_directory, struct error *error) {
    static const struct work work = {.fork = ASIDE, .each = put_back};
    return undo(data_directory, &work, error);
}

status unlogged_discard(const char *data_directory, struct error *error) {
    static const struct work work = {.fork = ASIDE, .each = discard};
    return undo(data_directory, &work, error);
}
