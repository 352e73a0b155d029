#include "daemon/api/reports.h"

#include <errno.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/platform/service.h"
#include "base/str.h"
#include "daemon/api/cure.h"
#include "net/certificate.h"

/* ---- certificates ---- */

static void find_expiring(struct problems *problems, const struct reports_input *input, const char *file,
                          uint64_t ends_s) {
    uint64_t now_s = input->wall_ms / 1000, days = ends_s > now_s ? (ends_s - now_s) / 86400 : 0;
    if (ends_s == 0 || ends_s >= now_s + CERTIFICATE_WARNING_S)
        return;
    const struct words remedy = service_advise("reload", input->config->file);
    if (ends_s <= now_s)
        problem_add(problems, "certificate", PROBLEM_CRITICAL, remedy.text,
                    "the certificate %.120s has expired: renew it", file);
    else
        problem_add(problems, "certificate", PROBLEM_WARNING, remedy.text,
                    "the certificate %.120s expires in %u day%s: renew it", file, (unsigned)days, plural(days));
}

/* ---- publishing ---- */

/* A directory that is missing, or belongs to somebody else, is what keeps most files from being written. */
static void find_remedy(const struct output *output, char ret_remedy[REMEDY_MAX]) {
    const struct passwd *user = getpwuid(geteuid());
    const char *owner = user != NULL ? user->pw_name : "postgres", *end = strrchr(output->where, '/');
    int length = output->where[0] == '/' && end != NULL && end - output->where < 110 ? (int)(end - output->where) : 0;
    char directory[112];
    STR_SET(directory, "%.*s", length, output->where);
    int obstacle = length > 0 && access(directory, W_OK | X_OK) != 0 ? errno : 0;
    if (obstacle == ENOENT)
        str_print(ret_remedy, REMEDY_MAX, "install -d -o %.32s %s", owner, SHELL_WORD(directory));
    else if (obstacle == EACCES)
        str_print(ret_remedy, REMEDY_MAX, "chown %.32s %s", owner, SHELL_WORD(directory));
    else if (length > 0)
        str_print(ret_remedy, REMEDY_MAX, "make %s writable, with free space", directory);
    else
        str_print(ret_remedy, REMEDY_MAX, "correct %.60s, or what it names; ttorchd tries again by itself",
                  output->name);
}

static void find_failed(struct problems *problems, const struct output *output) {
    char remedy[REMEDY_MAX];
    if (output->trouble[0] == '\0' || strstr(output->name, "certificate") != NULL)
        return;
    if (str_starts_with(output->name, "alerts."))
        STR_SET(remedy, "correct %.30s or its receiver, then run: ttorch alert --test", output->name);
    else
        find_remedy(output, remedy);
    problem_add(problems, "publishing", PROBLEM_WARNING, remedy, "%s: %.150s", output->name, output->trouble);
}

/* ---- the disk ---- */

/* The directory at which its file system begins: what others have put beside the data counts, too. */
static void find_mount(const char *path, char *ret_mount, size_t size) {
    struct stat here, above;
    char parent[PATH_MAX_LENGTH + 1];
    str_print(ret_mount, size, "%s", path);
    while (strlen(ret_mount) > 1 && stat(ret_mount, &here) == 0) {
        STR_SET(parent, "%s", ret_mount);
        char *end = strrchr(parent, '/');
        if (end == NULL)
            return;
        end[end == parent] = '\0';
        if (stat(parent, &above) != 0 || above.st_dev != here.st_dev)
            return;
        str_print(ret_mount, size, "%s", parent);
    }
}

static void find_full_disk(struct problems *problems, const struct reports_input *input) {
    const struct room *room = input->room;
    char remedy[REMEDY_MAX], mount[PATH_MAX_LENGTH + 1];
    bool fills = input->disk_days >= 0 && input->disk_days < DISK_WARNING_DAYS;
    if (room->size == 0 || (room->left >= room->size / 100 * DISK_WARNING_PERCENT && !fills))
        return;
    find_mount(room->path, mount, sizeof mount);
    STR_SET(remedy, "du -axh --exclude=pg_wal %.110s | sort -h | tail", mount);
    if (room->remedy[0] != '\0')
        STR_SET(remedy, "%s", room->remedy);
    const char *cause =
        room->taker[0] != '\0' ? room->taker : "remove other files than PostgreSQL's, or enlarge the disk";
    if (room->left < room->size / 100 * DISK_WARNING_PERCENT)
        problem_add(problems, "disk", room->left < ROOM_FULL_BYTES ? PROBLEM_CRITICAL : PROBLEM_WARNING, remedy,
                    "the disk of %.100s has %u %% left: %s", room->path, (unsigned)(room->left * 100 / room->size),
                    cause);
    else
        problem_add(problems, "disk", PROBLEM_WARNING, remedy,
                    "the disk of %.100s is full in %.0f hours at this rate: %s", room->path, input->disk_days * 24,
                    cause);
}

void reports_find(struct problems *problems, const struct reports_input *input) {
    problems->count = 0;
    find_full_disk(problems, input);
    find_expiring(problems, input, input->config->peer_certificate_file, input->peer_certificate_ends_s);
    find_expiring(problems, input, input->config->http_certificate_file, input->http_certificate_ends_s);
    for (unsigned i = 0; i < input->outputs_count; i++)
        find_failed(problems, &input->outputs[i]);
}

/* How long the fullest disk of this host's PostgreSQL will last, if it goes on filling as in the last hours. */

#define HOUR_MS   3600000
#define LATELY_MS (HOUR_MS / 4) /* a job that has ended counts for twice this at most, removed files not at all */

void disk_trend_forget(struct disk_trend *trend) { *trend = (struct disk_trend){0}; }

static void take(struct disk_window *window, uint64_t length_ms, const struct room *room, uint64_t now_ms) {
    if (window->then.at_ms != 0 && now_ms - window->then.at_ms < length_ms)
        return;
    window->earlier = window->then.at_ms != 0 ? window->then : window->earlier;
    window->then.at_ms = now_ms;
    window->then.left = room->left;
    if (window->earlier.at_ms == 0)
        window->earlier = window->then;
}

void disk_trend_take(struct disk_trend *trend, const struct room *room, uint64_t now_ms) {
    if (room->size == 0)
        return;
    take(&trend->hours, HOUR_MS, room, now_ms);
    take(&trend->lately, LATELY_MS, room, now_ms);
}

/* A trend over less than the window's length says little. */
static double days_left(const struct disk_window *window, uint64_t length_ms, const struct room *room,
                        uint64_t now_ms) {
    uint64_t elapsed_ms = now_ms - window->earlier.at_ms;
    if (window->earlier.at_ms == 0 || elapsed_ms < length_ms || room->left >= window->earlier.left)
        return -1;
    double per_day = (double)(window->earlier.left - room->left) * 24 * HOUR_MS / (double)elapsed_ms;
    return (double)room->left / per_day;
}

double disk_trend_days(const struct disk_trend *trend, const struct room *room, uint64_t now_ms) {
    double by_hours = days_left(&trend->hours, HOUR_MS, room, now_ms);
    double lately = days_left(&trend->lately, LATELY_MS, room, now_ms);
    if (by_hours < 0 || lately < 0)
        return -1;
    return by_hours > lately ? by_hours : lately;
}
