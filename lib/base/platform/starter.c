#include "base/platform/starter.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/path.h"
#include "base/platform/debian.h"
#include "base/platform/helper.h"
#include "base/platform/layout.h"
#include "base/platform/servers.h"
#include "base/platform/units.h"
#include "base/privilege.h"
#include "postgres/files/names.h"

#define STARTERS_MAX  8
#define ENTER_DROP_IN "zz-ttorch-release" /* drop-ins apply in the order of their names */
#define TMPFILES      "/etc/tmpfiles.d/ttorch-%s.conf"
#define LEAVES_ALONE  "ExecStop=\nExecStopPost=\nKillMode=none\nRestart=no\nRuntimeDirectoryPreserve=yes\n"

struct starters {
    struct server list[STARTERS_MAX];
    unsigned count;
};

static void add_starter(void *user, const struct server *server) {
    struct starters *starters = user;
    if (starters->count < STARTERS_MAX)
        starters->list[starters->count] = *server;
    starters->count++;
}

/* The user of ttorchd chooses these paths. So they must not begin another line in a file of systemd, nor name the
 * server of another user. */
static status check_paths(const struct managed *managed, struct error *error) {
    const char *data = managed->data_directory;
    struct stat info;
    if (strpbrk(data, "\\\r\n") != NULL)
        return error_set_hint(error, "Rename it.", "the data directory has a backslash or a line end in its path");
    bool is_foreign = stat(data, &info) == 0 ? info.st_uid != privilege_user() : errno != ENOENT;
    if (is_foreign && privilege_is_dropped())
        return error_set_hint(error, "Give it to that user with chown, and repeat this command.",
                              "%s does not belong to the user who runs ttorchd", data);
    return OK;
}

static status list_starters(struct starters *ret_starters, const struct managed *managed, struct error *error) {
    ret_starters->count = 0;
    if (servers_visit(managed->data_directory, managed->postmaster, add_starter, ret_starters, error) == FAILED)
        return FAILED;
    if (ret_starters->count > STARTERS_MAX)
        return error_set_hint(error, "Remove those that you do not need.", "more than %d units start %s", STARTERS_MAX,
                              managed->data_directory);
    return ret_starters->count > 0 ? check_paths(managed, error) : OK;
}

/* In a unit file, "%" begins a specifier. */
static const char *escape(const char *path, char ret_text[static PATH_MAX]) {
    ret_text[0] = '\0';
    for (const char *at = path; *at != '\0'; at++)
        str_append(ret_text, PATH_MAX, "%c%s", *at, *at == '%' ? "%" : "");
    return ret_text;
}

static status reload(struct error *error) { return SERVICE_RUN(error, "daemon-reload"); }

/* ---- take ---- */

/* An earlier try knew better what the unit had done. */
static const char *write_notes(const struct server *server, const char *data_directory,
                               char ret_text[static PATH_MAX]) {
    struct words use = units_recall_use(server->unit);
    if (use.text[0] == '\0')
        use = words_format("%s", server->runs ? "ran" : layout_read_major(data_directory) == 0 ? "new" : "other");
    ret_text[0] = '\0';
    return str_append(
        ret_text, PATH_MAX,
        "# ttorchd starts and stops this PostgreSQL. \"ttorch release\" removes this file.\n" UNITS_NOTE_DATA
        "=%s\n" UNITS_NOTE_USE "=%s\n",
        data_directory, use.text);
}

/* PostgreSQL's socket can be in a directory that only the start of this unit has created. */
static status keep_runtime_directories(const struct server *server, struct error *error) {
    char text[2048] = "", *rest = STR_FORMAT("%s", server->runtime_directories);
    for (const char *name; (name = strsep(&rest, " ")) != NULL;)
        if (name[0] != '\0')
            STR_ADD(text, "d /run/%s 0755 " LAYOUT_USER " " LAYOUT_USER "\n", name);
    AS_ROOT;
    return text[0] != '\0' ? file_write(PLATFORM_PATH(TMPFILES, server->name), 0644, text, error) : OK;
}

static status disarm(const struct server *server, const struct managed *managed, const char *own_unit,
                     const char *const marks[static 2], struct error *error) {
    char text[4 * PATH_MAX], part[PATH_MAX];
    STR_SET(text, "%s[Unit]\nDescription=PostgreSQL, which ttorch manages: see ttorch status\n",
            write_notes(server, managed->data_directory, part));
    if (own_unit[0] != '\0')
        STR_ADD(text, "Before=%s.service\n", own_unit);
    for (unsigned i = 0; i < 2; i++)
        STR_ADD(text, "ConditionPathExists=!%s\n", escape(marks[i], part));
    STR_ADD(text, "[Service]\n" LEAVES_ALONE);
    return keep_runtime_directories(server, error) == OK
               ? service_write_drop_in(SERVICE_PERMANENT, server->unit, UNITS_DROP_IN, text, error)
               : FAILED;
}

static status check_disarmed(const struct server *server, struct error *error) {
    if (service_has_property(server->unit, "LoadState", "masked") ||
        (service_has_property(server->unit, "KillMode", "none") &&
         service_has_property(server->unit, "Restart", "no") && service_has_property(server->unit, "ExecStop", "")))
        return OK;
    (void)error_set(error, "%s can still stop or start PostgreSQL, because a drop-in overrides " UNITS_DROP_IN ".conf",
                    server->unit);
    return error_hint(error,
                      "Find it with \"systemctl cat %s\". Give it a name that sorts before " UNITS_DROP_IN
                      ".conf, and repeat this command.",
                      server->name);
}

status starter_take(const struct managed *managed, const char *own_unit, const char *const marks[static 2],
                    struct error *error) {
    struct starters starters;
    if (!service_has_systemd())
        return OK;
    status result = list_starters(&starters, managed, error);
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        result = disarm(&starters.list[i], managed, own_unit, marks, error);
    if (result == OK && starters.count > 0)
        result = reload(error);
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        result = check_disarmed(&starters.list[i], error);
    /* This comes before start.conf changes, so that at each moment something starts PostgreSQL at boot. */
    if (result == OK && starters.count > 0 && own_unit[0] != '\0')
        result = SERVICE_RUN(error, "enable", own_unit);
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        if (starters.list[i].is_debians && (result = debian_set_start(&starters.list[i], DEBIAN_NOT_NOW, error)) == OK)
            result = reload(error);
    return result;
}

status starter_switch_off(const struct server *server, struct error *error) {
    if (debian_set_start(server, DEBIAN_NEVER, error) == FAILED)
        return FAILED;
    return service_has_systemd() ? SERVICE_RUN(error, "stop", server->unit) : OK;
}

/* ---- a new unit ---- */

static bool name_unit(struct server *ret_heir, const struct managed *managed) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    const char *data = managed->data_directory, *name = strrchr(data, '/') + 1;
    if (!service_has_systemd() || strpbrk(STR_FORMAT("%s%s", data, managed->programs), "\"\\$\r\n") != NULL)
        return false;
    const char *stem = STR_FORMAT("postgresql-%u-%.*s", layout_read_major(data), (int)strspn(name, plain), name);
    *ret_heir = (struct server){.is_new = true};
    STR_SET(ret_heir->name, "%.64s", stem);
    for (unsigned number = 2; file_exists(PLATFORM_PATH(SERVICE_PERMANENT "/%s.service", ret_heir->name)); number++)
        STR_SET(ret_heir->name, "%.64s%u", stem, number);
    STR_SET(ret_heir->unit, "%s.service", ret_heir->name);
    path_format(ret_heir->config_file, sizeof ret_heir->config_file, "%s/" PG_CONF, data);
    return true;
}

/* Type=notify would need a PostgreSQL that was built for systemd. */
static status write_unit(const struct server *heir, const struct managed *managed, struct error *error) {
    char text[3 * PATH_MAX], data[PATH_MAX], programs[PATH_MAX];
    STR_SET(
        text,
        "[Unit]\nDescription=PostgreSQL database server\nWants=network-online.target\nAfter=network-online.target\n\n"
        "[Service]\nType=exec\nUser=" LAYOUT_USER "\nEnvironment=\"PGDATA=%s\"\n"
        "ExecStart=\"%s/postgres\" -D ${PGDATA}\nExecReload=kill -HUP $MAINPID\n"
        "KillMode=mixed\nKillSignal=SIGINT\nTimeoutStopSec=1h\n\n[Install]\nWantedBy=multi-user.target\n",
        escape(managed->data_directory, data), escape(managed->programs, programs));
    AS_ROOT;
    return file_write(PLATFORM_PATH(SERVICE_PERMANENT "/%s", heir->unit), 0644, text, error);
}

static bool is_former(const struct server *server, const struct managed *managed) {
    return servers_is_former(server, managed->data_directory, managed->was_upgraded);
}

/* An interrupted release can have made a server for the present version already. */
static status find_present(struct server *ret_heir, const struct managed *managed, struct error *error) {
    struct starters starters;
    *ret_heir = (struct server){.name = ""};
    status result = list_starters(&starters, managed, error);
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        if (!is_former(&starters.list[i], managed))
            *ret_heir = starters.list[i];
    return result;
}

status starter_find_heir(struct server *ret_heir, const struct managed *managed, bool may_be_new, struct error *error) {
    if (servers_find(ret_heir, managed->data_directory, managed->postmaster, error) == FAILED ||
        (is_former(ret_heir, managed) && find_present(ret_heir, managed, error) == FAILED))
        return FAILED;
    if (ret_heir->name[0] == '\0' && may_be_new &&
        !debian_name_cluster(ret_heir, managed->data_directory, managed->programs))
        (void)name_unit(ret_heir, managed);
    return OK;
}

/* ---- give back ---- */

/* A service takes processes in only while it starts: so for once it starts by fetching them.
 *
 * systemd waits only for a main process that is its own child, and with KillMode=mixed it would kill the server in the
 * middle of its shutdown. So the main process is the postmaster's parent, ttorch-guard, which passes signals on.
 * The helper runs as root, so it gets no variables from a file that the user could write. */
static status enter_unit(const struct server *heir, const struct managed *managed, struct error *error) {
    const char *pid_file = STR_FORMAT("/run/ttorch-release-%d.pid", (int)managed->postmaster);
    int main_pid = managed->guard != 0 ? managed->guard : managed->postmaster;
    const char *text = STR_FORMAT(
        "[Service]\nType=forking\nPIDFile=%s\nEnvironmentFile=\nExecCondition=\nExecStartPre=\nExecStartPost=\n"
        "ExecStart=\nExecStart=+%s %d %d\n" LEAVES_ALONE,
        pid_file, helper_name_entering().text, (int)managed->postmaster, main_pid);
    struct file_options owner = file_options_of(managed->data_directory);
    owner.mode = 0644;
    if (heir->pid_file[0] != '\0' &&
        file_replace(heir->pid_file, &owner, STR_FORMAT("%d\n", (int)managed->postmaster), error) != OK)
        return FAILED;
    AS_ROOT;
    bool has_entered = file_write(pid_file, 0644, STR_FORMAT("%d\n", main_pid), error) == OK &&
                       service_write_drop_in(SERVICE_RUNTIME, heir->unit, ENTER_DROP_IN, text, error) == OK &&
                       reload(error) == OK && SERVICE_RUN(error, "start", heir->unit) == OK;
    (void)unlink(pid_file);
    (void)!service_remove_drop_in(SERVICE_RUNTIME, heir->unit, ENTER_DROP_IN, NULL);
    return has_entered ? OK : FAILED;
}

/* A unit that had no database was not enabled for that reason only. Until the end, the notes stay for another try. */
static status hand_over(struct server *heir, const struct managed *managed, struct error *error) {
    char notes[PATH_MAX];
    bool is_new = heir->is_new && !heir->is_debians;
    bool enables = !heir->is_debians && (is_new || strcmp(units_recall_use(heir->unit).text, "new") == 0);
    if ((is_new && write_unit(heir, managed, error) == FAILED) ||
        service_write_drop_in(SERVICE_PERMANENT, heir->unit, UNITS_DROP_IN,
                              write_notes(heir, managed->data_directory, notes), error) == FAILED ||
        (enables && SERVICE_RUN(error, "enable", heir->unit) == FAILED))
        return FAILED;
    heir->starts_at_boot |= enables;
    if (service_has_property(heir->unit, "ActiveState", "active") ||
        service_has_property(heir->unit, "LoadState", "masked"))
        return OK;
    return enter_unit(heir, managed, error);
}

static status rearm(const struct server *server, struct error *error) {
    AS_ROOT;
    if (service_remove_drop_in(SERVICE_RUNTIME, server->unit, ENTER_DROP_IN, error) == FAILED ||
        (!server->is_debians && path_remove(PLATFORM_PATH(TMPFILES, server->name), error) == FAILED))
        return FAILED;
    return service_remove_drop_in(SERVICE_PERMANENT, server->unit, UNITS_DROP_IN, error);
}

status starter_give_back(struct server *heir, const struct managed *managed, struct error *error) {
    struct starters starters;
    bool has_heir = heir->name[0] != '\0';
    status result = list_starters(&starters, managed, error);
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        if (starters.list[i].is_debians)
            result = debian_set_start(&starters.list[i],
                                      is_former(&starters.list[i], managed) ? DEBIAN_NEVER : DEBIAN_AS_BEFORE, error);
    if (result == FAILED || !service_has_systemd() || (!has_heir && starters.count == 0))
        return result;
    if (has_heir && (hand_over(heir, managed, error) == FAILED || rearm(heir, error) == FAILED)) {
        (void)!reload(NULL);
        return FAILED;
    }
    for (unsigned i = 0; result == OK && i < starters.count; i++)
        if (!is_former(&starters.list[i], managed))
            result = rearm(&starters.list[i], error);
        else if (!starters.list[i].is_debians)
            result = SERVICE_RUN(error, "disable", starters.list[i].unit);
    return result == OK ? reload(error) : FAILED;
}
