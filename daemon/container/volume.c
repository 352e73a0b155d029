#include "daemon/container/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/directory.h"
#include "base/file.h"
#include "base/mounted.h"
#include "base/named.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/str.h"
#include "config/container/defaults.h"
#include "config/programs.h"
#include "config/settings.h"
#include "daemon/container/official.h"
#include "pgctl/host/datadir.h"
#include "pgctl/host/side_files.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/host/unfinished.h"
#include "pgctl/settings/main_conf.h"
#include "postgres/files/control.h"
#include "postgres/files/names.h"
#include "postgres/files/pid_file.h"

#define ANONYMOUS_DIGITS 64
#define OPEN_DIRECTORIES 32
#define SEARCH_DEPTH     4 /* of directories below a volume, in which PostgreSQL's data is looked for */
#define MOVING           CONTAINER_DATA_NAME ".to" /* CONTAINERS.md has a command that gathers the data there */

#define PARENT_OF(path) STR_FORMAT("%.*s", strrchr(path, '/') > (path) ? (int)(strrchr(path, '/') - (path)) : 1, path)

/* Whether a container may take over a data directory that another PostgreSQL has made. These functions start no server
 * on the data, and change nothing. */

#define ADOPT_VARIABLE "TTORCH_ADOPT_DATA"

#define USE_PRIMARY \
    "Use the primary's volume. If that primary is gone for good, promote this server in its old image, and stop it."
#define STOP_MANAGER                                                                                                 \
    "Restore a dump into an empty volume. Remove that file only if that program no longer manages any copy of this " \
    "data."

static const struct {
    const char *file, *meaning, *hint;
} marks[] = {
    {PG_STANDBY_SIGNAL, "this is a standby's data", USE_PRIMARY},
    {PG_RECOVERY_SIGNAL, "this data is in recovery", "Finish the recovery in the old image, and stop it cleanly."},
    {PG_BACKUP_LABEL, "this is a backup that needs recovery",
     "Keep that file. Use the primary's volume, or start this data in the old image, and stop it cleanly."},
    {"patroni.dynamic.json", "Patroni can still manage this data", STOP_MANAGER},
    {"postgresql-auto-failover.conf", "pg_auto_failover can still manage this data", STOP_MANAGER},
};

/* Reads ADOPT_VARIABLE. Fails if its value is neither true nor false. */
static status adoption_read_wish(bool *ret_is_wished, struct error *error) {
    const char *text = getenv(ADOPT_VARIABLE);
    *ret_is_wished = false;
    if (text == NULL || text[0] == '\0' ||
        value_boolean.parse(&(struct setting){.type = &value_boolean}, text, ret_is_wished, error) == OK)
        return OK;
    return error_prefix(error, ADOPT_VARIABLE);
}

/* Fails if `directory` has the data of another major version than this image's programs.
 * The check of the settings reports programs that do not run. */
static status adoption_check_version(const struct config *config, const char *directory, struct error *error) {
    unsigned major = version_file_read(directory), number;
    if (major == 0 || version_of_programs(&number, config->postgresql.bin_directory, NULL) != OK ||
        major == number / 10000)
        return OK;
    (void)error_set(error, "%s has data of PostgreSQL %u, but this image has PostgreSQL %u", directory, major,
                    number / 10000);
    return error_hint(error, "Use an image of PostgreSQL %u, and see \"Major upgrade\" in CONTAINERS.md.", major);
}

/* Fails if a server can still run in `directory`.
 * PostgreSQL's lock file does not protect against a server in another container. */
static status adoption_check_stopped(const char *directory, struct error *error) {
    if (!pid_file_exists(directory))
        return OK;
    return error_set_hint(
        error, "Stop that container. If it was killed, start it with that directory as PGDATA, and stop it cleanly.",
        "%s/postmaster.pid exists, so the PostgreSQL of another container may use this data", directory);
}

static status check_marks(const char *directory, struct error *error) {
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (datadir_has(directory, marks[i].file))
            return error_set_hint(error, marks[i].hint, "%s/%s exists, so %s", directory, marks[i].file,
                                  marks[i].meaning);
    return OK;
}

/* The control file still tells what the server was after somebody has removed standby.signal or postmaster.pid. */
static status check_state(const char *directory, struct error *error) {
    struct control control;
    if (control_read(&control, directory, error) != OK)
        return error_set_hint(error, "Use the whole data directory, and let the container's user read it.",
                              "%s has no readable global/pg_control", directory);
    if (control.state == CONTROL_SHUT_DOWN_IN_RECOVERY || control.state == CONTROL_IN_ARCHIVE_RECOVERY)
        return error_set_hint(error, USE_PRIMARY, "the server in %s last ran as a standby or in recovery", directory);
    if (control.state != CONTROL_SHUT_DOWN)
        return error_set_hint(error, "Start it in the old image, and stop it cleanly.",
                              "the server in %s was not shut down cleanly", directory);
    return OK;
}

static status check_place(const char *path, struct error *error) {
    return access(path, F_OK) == 0
               ? OK
               : error_set_hint(error, "Restore a dump into an empty volume.",
                                "%s is missing, or leads to a place that this container lacks", path);
}

/* A volume with a mistyped name is there, but empty. */
static status check_tablespace(const char *link, struct error *error) {
    DIRECTORY_FOREACH(entry, link) {
        if (str_starts_with(entry.name, "PG_"))
            return OK;
    }
    return error_set_hint(error, "Mount the volume of that tablespace where the old container had it.",
                          "the tablespace %s has no data in this container", link);
}

static status check_parts(const char *directory, struct error *error) {
    const char *links = STR_FORMAT("%s/pg_tblspc", directory);
    if (!datadir_has_settings(directory))
        return error_set(error, "%s " DATADIR_LACKS_SETTINGS, directory);
    DIRECTORY_FOREACH(entry, links) { /* PostgreSQL names them by numbers, and ignores other files */
        if (entry.name[strspn(entry.name, "0123456789")] == '\0' && check_tablespace(entry.path, error) != OK)
            return FAILED;
    }
    return check_place(STR_FORMAT("%s/pg_wal", directory), error);
}

/* Fails unless `directory` has the data of a primary of this version that has stopped cleanly, and that no other
 * program manages. */
static status adoption_check_data(const struct config *config, const char *directory, struct error *error) {
    return adoption_check_version(config, directory, error) == OK && check_marks(directory, error) == OK &&
                   adoption_check_stopped(directory, error) == OK && check_state(directory, error) == OK &&
                   check_parts(directory, error) == OK
               ? OK
               : FAILED;
}

static bool has_file(const char *directory, const char *name) {
    return file_exists(STR_FORMAT("%s/%s", directory, name));
}

static bool has_data(const struct config *config) { return config_member_has_data(&config->members[config->self]); }

bool volume_is_new(const struct config *config) {
    char raft[PATH_MAX];
    config_raft_path(config, raft, sizeof raft);
    return !file_exists(raft) && !has_file(config->postgresql.data_directory, PG_VERSION_FILE);
}

static bool has_finished_data(const struct config *config) {
    const char *data = config->postgresql.data_directory;
    return has_data(config) && has_file(data, PG_VERSION_FILE) && !unfinished_is_marked(data);
}

/* ttorch's settings stay when an operator removes the label. */
static bool is_own_data(const struct config *config) {
    const char *data = config->postgresql.data_directory;
    return has_file(data, "ttorch.label") || (main_conf_is_in_use(data) && has_file(config->data_directory, "member"));
}

/* Finds the mount point that has `directory`. False: it is in the container's own file system. */
static bool find_volume(const char *directory, char ret_volume[static PATH_MAX]) {
    str_print(ret_volume, PATH_MAX, "%s", directory);
    for (char *slash; (slash = strrchr(ret_volume, '/')) != NULL; *slash = '\0')
        if (mounted_is_point(MOUNTED_TABLE, ret_volume))
            return true;
    return false;
}

/* ---- root ---- */

static struct file_options new_owner;

static int give_entry(const char *path, const struct stat *info, not_used int kind, not_used struct FTW *place) {
    return info->st_uid == new_owner.uid ? 0 : lchown(path, new_owner.uid, new_owner.gid);
}

/* The top of a directory changes its owner last, so the next start finishes what was interrupted. A parent that belongs
 * to the image, such as /var/lib, keeps its owner. */
static status give_directory(const char *path, struct error *error) {
    const char *parent = PARENT_OF(path);
    char volume[PATH_MAX];
    struct stat info;
    if (file_exists(parent) && !find_volume(parent, volume))
        (void)path_create_directory(path, 0700);
    else if (!path_create_directory(parent, 0700) || stat(parent, &info) != 0 ||
             give_entry(parent, &info, FTW_D, NULL) != 0)
        return error_set(error, "could not give %s to the user postgres: %s", parent, strerror(errno));
    if (stat(path, &info) == 0 && info.st_uid != new_owner.uid &&
        nftw(path, give_entry, OPEN_DIRECTORIES, FTW_PHYS | FTW_DEPTH) != 0)
        return error_set(error, "could not give %s to the user postgres: %s", path, strerror(errno));
    return OK;
}

/* Root acts only where root has said so, or in the image's volume. No process of the user runs in a container that
 * starts, so nothing changes after this look. */
static bool is_for_root(const struct config *config, const char *path) {
    bool is_in_volume = str_starts_with(path, OUTER_VOLUME "/") && strstr(path, "/..") == NULL;
    bool is_roots_choice = !file_exists(config->file) || !named_inspect(config->file, privilege_user()).can_write;
    return (is_in_volume || is_roots_choice) &&
           !named_inspect(STR_FORMAT("%s/member", path), privilege_user()).has_link;
}

static status give_directories(const struct config *config, struct error *error) {
    const char *data = config->postgresql.data_directory;
    if (!is_for_root(config, config->data_directory) || (has_data(config) && !is_for_root(config, data)))
        return volume_check(config, error);
    AS_ROOT;
    if (volume_check(config, error) != OK || give_directory(config->data_directory, error) != OK)
        return FAILED;
    return has_data(config) ? give_directory(data, error) : OK;
}

status volume_take(const struct config *config, struct error *error) {
    if (!privilege_has_root())
        return volume_check(config, error);
    if (getpwnam(LAYOUT_USER) == NULL)
        return error_set_hint(error, "Run the container as another user.",
                              "ttorchd does not run as root, and the user postgres does not exist");
    new_owner = (struct file_options){.uid = geteuid(), .gid = getegid()};
    if (give_directories(config, error) != OK)
        return FAILED;
    if (!privilege_give_up_root())
        return error_set(error, "could not switch to the user postgres: %s", strerror(errno));
    prctl(PR_SET_DUMPABLE, 1); /* otherwise ttorch's programs cannot open the secrets in this process's memory */
    return OK;
}

/* ---- data that would be overlooked ---- */

static bool is_cluster(const char *directory) {
    return has_file(directory, PG_VERSION_FILE) || has_file(directory, PG_CONTROL_FILE);
}

static status check_top(const struct config *config, struct error *error) {
    const char *data = config->postgresql.data_directory, *top = PARENT_OF(data);
    const char *moving = STR_FORMAT("%s/" MOVING, top);
    bool is_moving = directory_has_entries(moving);
    if (is_own_data(config) || !(is_cluster(top) || is_moving))
        return OK;
    if (directory_has_entries(data))
        return error_set_hint(error, "Find out which one you need, and move the other one off this volume.",
                              "both %s and %s have data", is_cluster(top) ? top : moving, data);
    if ((is_moving ? adoption_check_stopped(top, error) : adoption_check_data(config, top, error)) != OK)
        return FAILED;
    return error_set_hint(error,
                          "Restore a dump into an empty volume, or see \"Data of another image\" in CONTAINERS.md.",
                          "%s has PostgreSQL's data at its top, where ttorch could not replace it by a clone", top);
}

struct search {
    const struct config *config;
    bool skips_labelled;
    struct error *error;
};

static bool is_skipped(const struct search *search, const char *path) {
    const struct config *config = search->config;
    const char *name = strrchr(path, '/') + 1;
    struct stat info;
    return name[0] == '.' || strcmp(name, "lost+found") == 0 || lstat(path, &info) != 0 || !S_ISDIR(info.st_mode) ||
           path_is_same(path, config->data_directory) || unfinished_is_marked(path) ||
           str_starts_with(name, BEFORE_PLACE) || (search->skips_labelled && has_file(path, "ttorch.label"));
}

/* Other images run as other users, so a closed directory can have data too. */
static status search_directory(const struct search *search, const char *path, unsigned depth) {
    if (access(path, R_OK | X_OK) != 0 && errno == EACCES)
        return error_set(search->error, "%s is unreadable, and can have PostgreSQL's data", path);
    if (is_cluster(path))
        return error_set(search->error, "%s has PostgreSQL's data", path);
    DIRECTORY_FOREACH(entry, path) {
        if (depth > 0 && !is_skipped(search, entry.path) && search_directory(search, entry.path, depth - 1) != OK)
            return FAILED;
    }
    return OK;
}

static status search_volumes(const struct search *search) {
    char volume[PATH_MAX];
    if (search_directory(search, OUTER_VOLUME, SEARCH_DEPTH) != OK)
        return FAILED;
    return find_volume(PARENT_OF(search->config->postgresql.data_directory), volume)
               ? search_directory(search, volume, SEARCH_DEPTH)
               : OK;
}

status volume_check_empty(const struct config *config, struct error *error) {
    return search_volumes(&(struct search){config, false, error}) == OK ? OK : error_prefix(error, "no new cluster");
}

/* The data of another major version or of another layout would lie beside a new, empty cluster. A member that has run
 * here can have former data directories, and still clone. */
static status check_other_places(const struct config *config, struct error *error) {
    struct error found;
    if (search_volumes(&(struct search){config, has_file(config->data_directory, "member"), &found}) == OK)
        return OK;
    return error_set_hint(error,
                          "Use the image of that data's major version, and set PGDATA to that directory. If you do "
                          "not need the data, use another volume.",
                          "%s, but this container would begin with an empty %s", found.text,
                          config->postgresql.data_directory);
}

/* Docker and podman keep a volume without a name in a directory such as volumes/<64 hexadecimal digits>/_data. */
static bool is_anonymous(const char *mount_point) {
    auto_free char *table = file_read("/proc/self/mountinfo");
    const char *end = table != NULL ? strstr(table, STR_FORMAT("/_data %s ", mount_point)) : NULL;
    return end != NULL && end - table > ANONYMOUS_DIGITS && end[-ANONYMOUS_DIGITS - 1] == '/' &&
           strspn(end - ANONYMOUS_DIGITS, "0123456789abcdef") == ANONYMOUS_DIGITS;
}

/* The engine always mounts the image's volume, so two mount points are right if PGDATA leads to the user's one.
 * Otherwise the data lies in an anonymous volume, which the next container lacks.
 * In some images of PostgreSQL 18, the inner place is a link to the outer one. */
static status check_mounts(const char *data, struct error *error) {
    if (!mounted_is_point(MOUNTED_TABLE, OUTER_VOLUME) || !mounted_is_point(MOUNTED_TABLE, INNER_VOLUME) ||
        path_is_same(OUTER_VOLUME, INNER_VOLUME) || !str_starts_with(data, OUTER_VOLUME "/"))
        return OK;
    bool is_inside = str_starts_with(data, INNER_VOLUME "/");
    if (is_anonymous(is_inside ? OUTER_VOLUME : INNER_VOLUME) ||
        (!official_has_default_pgdata() && !is_anonymous(is_inside ? INNER_VOLUME : OUTER_VOLUME)))
        return OK;
    (void)error_set(error, "the volume at %s would not hold the data, which is in %s",
                    is_inside ? OUTER_VOLUME : INNER_VOLUME, data);
    return error_hint(error, "Mount it at %s instead.", is_inside ? INNER_VOLUME : OUTER_VOLUME);
}

/* During and after a major upgrade, the data can have another version than postgresql.bin_directory. A member that has
 * missed the switch needs only the cluster's version. */
static bool has_programs_of_upgrade(const struct config *config) {
    char programs[PATH_MAX];
    unsigned noted = programs_read_note(config, NULL), own = version_file_read(config->postgresql.data_directory);
    return ((noted != 0 || side_exists(config)) && side_find_programs(config, own, programs, NULL) == OK) ||
           (noted != 0 && side_find_programs(config, noted, programs, NULL) == OK);
}

/* Only a running server could tell how the data was sorted, and its start would change the data. So the user decides.
 */
static status check_data(const struct config *config, bool adopts, struct error *error) {
    const char *data = config->postgresql.data_directory;
    if (!has_finished_data(config))
        return OK;
    if (is_own_data(config))
        return has_programs_of_upgrade(config) ? OK : adoption_check_version(config, data, error);
    if (adoption_check_data(config, data, error) != OK)
        return FAILED;
    if (adopts)
        return OK;
    return error_set_hint(
        error,
        "If it ran on this image's base, with the same release of Debian, set " ADOPT_VARIABLE
        "=true. Otherwise, and for "
        "Alpine, restore a dump into an empty volume. See \"Data of another image\" in CONTAINERS.md.",
        "%s has data from outside of this cluster; if another C library or ICU has sorted it, its indexes "
        "would miss rows and admit duplicate keys here",
        data);
}

/* ---- settings files beside the data directory ---- */

static const char *const stray_names[STRAY_FILES] = {PG_CONF, PG_AUTO_CONF, PG_HBA_CONF, PG_IDENT_CONF};

#define STRAY_PATH(config, i) STR_FORMAT("%s/%s", PARENT_OF((config)->postgresql.data_directory), stray_names[i])

void volume_list_strays(const struct config *config, struct stray_files *ret_files) {
    for (size_t i = 0; i < STRAY_FILES; i++) {
        struct stat info;
        ret_files->changed[i] = stat(STRAY_PATH(config, i), &info) == 0 ? info.st_ctim : (struct timespec){0};
    }
}

status volume_check_strays(const struct config *config, const struct stray_files *before, struct error *error) {
    struct stray_files now;
    volume_list_strays(config, &now);
    for (size_t i = 0; i < STRAY_FILES; i++)
        if (now.changed[i].tv_sec != 0 && (now.changed[i].tv_sec != before->changed[i].tv_sec ||
                                           now.changed[i].tv_nsec != before->changed[i].tv_nsec))
            return error_set(error, "an init script has written %s beside $PGDATA instead of in it", stray_names[i]);
    return OK;
}

void volume_warn_of_strays(const struct config *config) {
    for (size_t i = 0; i < STRAY_FILES && has_data(config); i++)
        if (file_exists(STRAY_PATH(config, i)))
            fprintf(stderr, "%s has no effect, because PostgreSQL reads the one in %s\n", STRAY_PATH(config, i),
                    config->postgresql.data_directory);
}

/* ---- whose volume it is ---- */

static status check_member(const struct config *config, struct error *error) {
    auto_free char *owner = file_read(STR_FORMAT("%s/member", config->data_directory));
    if (owner == NULL)
        return OK;
    owner[strcspn(owner, "\n")] = '\0';
    if (strcmp(owner, config->member) == 0)
        return OK;
    return error_set_hint(error, "Give each container its own volume, and keep its name.",
                          "%s belongs to the member %.40s, but this container is %s", config->data_directory, owner,
                          config->member);
}

static status check_user(struct error *error) {
    if (getpwuid(geteuid()) != NULL)
        return OK;
    return error_set_hint(error, "Install libnss-wrapper in the image, or mount an /etc/passwd that has this id.",
                          "user id %u has no name, and PostgreSQL needs one", (unsigned)geteuid());
}

static status check_contents(const struct config *config, bool adopts, struct error *error) {
    const char *data = config->postgresql.data_directory;
    if (check_user(error) != OK || check_top(config, error) != OK || check_data(config, adopts, error) != OK)
        return FAILED;
    return volume_is_new(config) && (check_other_places(config, error) != OK || check_mounts(data, error) != OK)
               ? FAILED
               : OK;
}

/* With a wrong volume, the user would take a new, empty cluster for the adopted one. */
status volume_check(const struct config *config, struct error *error) {
    bool adopts;
    if (adoption_read_wish(&adopts, error) != OK || check_member(config, error) != OK ||
        (has_data(config) && check_contents(config, adopts, error) != OK))
        return FAILED;
    if (!adopts || has_finished_data(config))
        return OK;
    return error_set_hint(error, "Check the volume's name. Set the variable only for the member that has the old data.",
                          ADOPT_VARIABLE " is set, but this member has no data to adopt in %s",
                          config->postgresql.data_directory);
}

/* ---- taking it ---- */

static status refuse_access(const char *path, struct error *error) {
    (void)error_set(error, "user id %u cannot write to %s: %s", (unsigned)geteuid(), path, strerror(errno));
    return error_hint(error,
                      "Give the volume to this user with \"chown -R %u\". Or start the container as root: ttorchd then "
                      "gives the volume to the user postgres, and runs as that user.",
                      (unsigned)geteuid());
}

static status make_parent(const char *path, struct error *error) {
    const char *parent = PARENT_OF(path);
    return path_create_directory(parent, 0700) && access(parent, W_OK | X_OK) == 0 ? OK : refuse_access(parent, error);
}

/* The directory is missing if /run is an empty file system in memory. */
static status make_socket_directory(const char *path, struct error *error) {
    if (path_create_directory(path, 0755) && access(path, W_OK | X_OK) == 0)
        return OK;
    (void)error_set(error, "user id %u cannot write to %s: %s", (unsigned)geteuid(), path, strerror(errno));
    return error_hint(error, "Mount a tmpfs with mode 1777 there, or set TTORCH_POSTGRESQL_SOCKET_DIRECTORY=/tmp.");
}

/* Kubernetes gives a group access to all files at each mount. PostgreSQL and the guard refuse that. */
static int close_entry(const char *path, const struct stat *info, int kind, not_used struct FTW *place) {
    if ((kind == FTW_F || kind == FTW_D) && (info->st_mode & S_IWGRP) != 0)
        (void)chmod(path, info->st_mode & 0700);
    return 0;
}

status volume_claim(const struct config *config, struct error *error) {
    const char *own = config->data_directory, *data = config->postgresql.data_directory;
    struct stat info;
    if ((!file_exists(own) && make_parent(own, error) != OK) || (has_data(config) && make_parent(data, error) != OK))
        return FAILED;
    if (has_data(config) && make_socket_directory(config->postgresql.socket_directory, error) != OK)
        return FAILED;
    if (has_data(config) && has_file(data, PG_VERSION_FILE) && stat(data, &info) == 0 && info.st_uid != geteuid()) {
        errno = EPERM;
        return refuse_access(data, error);
    }
    if (!path_create_directory(own, 0700) || access(own, W_OK | X_OK) != 0)
        return refuse_access(own, error);
    int lock = open(own, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0)
        return refuse_access(own, error);
    if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
        (void)error_set(error, "could not lock %s: %s", own,
                        errno == EWOULDBLOCK ? "another container uses it" : strerror(errno));
        close(lock);
        return error_hint(error, "Give each container its own volume, on a local file system.");
    }
    (void)nftw(own, close_entry, OPEN_DIRECTORIES, FTW_PHYS);
    if (has_data(config) && stat(data, &info) == 0 && (info.st_mode & (S_IWGRP | S_IRWXO)) != 0)
        (void)chmod(data, 0700);
    return has_file(own, "member")
               ? OK
               : file_write(STR_FORMAT("%s/member", own), 0600, STR_FORMAT("%s\n", config->member), error);
}
