/* Finds Patroni on this host, however it was started, and reads its settings: from a file, from all files of a
 * directory, and from the variables of its process, which count most. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/named.h"
#include "base/path.h"
#include "base/proc.h"
#include "base/str.h"
#include "cli/adopt/patroni.h"
#include "config/config.h"
#include "config/edit.h"
#include "config/tree.h"
#include "guard/process.h"

#define TEXTS_MAX       16
#define ENVIRONMENT_MAX 65536
#define MARK            "patroni.dynamic.json"

struct source {
    char *texts[TEXTS_MAX]; /* a later one counts more */
    unsigned count;
    const char *environment; /* "PATRONI_NAME=db1" and so on, with a zero byte behind each; NULL = not known */
    size_t length;
};

/* ---- settings ---- */

static int is_yaml(const struct dirent *entry) {
    return str_ends_with(entry->d_name + 1, ".yml") || str_ends_with(entry->d_name + 1, ".yaml");
}

static status read_text(struct source *source, const char *path, struct error *error) {
    if (source->count == TEXTS_MAX)
        return error_set(error, "%s: ttorch reads at most %d settings files of Patroni", path, TEXTS_MAX);
    source->texts[source->count] = settings_read(path, error);
    if (source->texts[source->count] == NULL)
        return error_prefix(error, "%s", path);
    source->count++;
    return OK;
}

/* After a failure, `source` still has the files that could be read. */
static status read_texts(struct source *source, const char *path, struct error *error) {
    auto_free struct dirent **entries = NULL;
    struct stat at;
    status result = OK;
    if (stat(path, &at) != 0 || !S_ISDIR(at.st_mode))
        return read_text(source, path, error);
    int count = scandir(path, &entries, is_yaml, alphasort);
    if (count < 0)
        return error_set(error, "%s: %s", path, strerror(errno));
    for (int i = 0; i < count; i++) {
        const char *file = STR_FORMAT("%s/%s", path, entries[i]->d_name);
        bool is_skipped = stat(file, &at) == 0 ? !S_ISREG(at.st_mode) : errno == ENOENT; /* as by Patroni */
        if (!is_skipped && read_text(source, file, error) != OK)
            result = FAILED;
        free(entries[i]);
    }
    return result;
}

/* "restapi.listen" is PATRONI_RESTAPI_LISTEN, too. */
static bool look(const struct source *source, const char *path, char *ret_value, size_t size) {
    char name[64] = "PATRONI_";
    size_t length = strlen(name);
    for (const char *at = path; *at != '\0' && length + 2 < sizeof name; at++)
        name[length++] = *at == '.' ? '_' : (char)(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at);
    name[length++] = '=';
    for (size_t at = 0; source->environment != NULL && at < source->length; at += strlen(source->environment + at) + 1)
        if (strncmp(source->environment + at, name, length) == 0) {
            str_print(ret_value, size, "%s", source->environment + at + length);
            return true;
        }
    for (unsigned i = source->count; i > 0; i--)
        if (config_lookup(source->texts[i - 1], path, ret_value, size) == OK)
            return true;
    return false;
}

#define LOOK(path, field) (void)look(source, path, ret_patroni->field, sizeof ret_patroni->field)

static bool describe(struct patroni *ret_patroni, const struct source *source) {
    char value[64] = "";
    LOOK("name", name);
    LOOK("scope", scope);
    LOOK("restapi.listen", listen);
    LOOK("restapi.certfile", certificate);
    LOOK("restapi.keyfile", key);
    ret_patroni->has_key_password = look(source, "restapi.keyfile_password", value, sizeof value) && value[0] != '\0';
    if (look(source, "restapi.verify_client", value, sizeof value) && strcasecmp(value, "required") == 0)
        LOOK("restapi.cafile", client_ca);
    return look(source, "postgresql.data_dir", ret_patroni->data_directory, sizeof ret_patroni->data_directory);
}

static void forget(struct source *source) {
    for (unsigned i = 0; i < source->count; i++)
        free(source->texts[i]);
}

#define auto_source __attribute__((cleanup(forget)))

/* ---- processes ---- */

/* The last part of its control group: "0::/system.slice/patroni.service". */
static void read_unit(pid_t pid, char *ret_unit, size_t size) {
    char text[4096];
    (void)proc_read(pid, "cgroup", text, sizeof text);
    const char *end = strstr(text, ".service"), *begin = end;
    while (begin != NULL && begin > text && begin[-1] != '/')
        begin--;
    str_print(ret_unit, size, "%.*s", end != NULL ? (int)(end - begin) : 0, end != NULL ? begin : "");
}

/* The word behind "patroni", "/opt/venv/bin/patroni", "python3 -m patroni" or "patroni.py"; NULL: it is none. */
static const char *behind_program(const char *line, size_t length) {
    const char *before = "";
    for (const char *word = line; word < line + length; before = word, word += strlen(word) + 1) {
        const char *slash = strrchr(word, '/'), *name = slash != NULL ? slash + 1 : word;
        if (strcmp(name, "patroni") == 0 || strcmp(name, "patroni.py") == 0 ||
            (strcmp(before, "-m") == 0 && strncmp(word, "patroni", 7) == 0))
            return word + strlen(word) + 1;
    }
    return NULL;
}

/* As this process finds it, also if Patroni runs in a container. */
static void find_path(pid_t pid, const char *name, char *ret_path, size_t size) {
    char root[PATH_MAX] = "/", work[PATH_MAX] = "/";
    (void)path_read_link(STR_FORMAT("/proc/%d/root", (int)pid), root, sizeof root);
    (void)path_read_link(STR_FORMAT("/proc/%d/cwd", (int)pid), work, sizeof work);
    if (strcmp(root, "/") != 0)
        str_print(ret_path, size, "/proc/%d/root%s%s%s", (int)pid, name[0] == '/' ? "" : work,
                  name[0] == '/' ? "" : "/", name);
    else
        str_print(ret_path, size, "%s%s%s", name[0] == '/' ? "" : work, name[0] == '/' ? "" : "/", name);
}

/* What is sought: the Patroni with that data directory, or with that file. */
struct search {
    const char *data_directory, *file;
    struct patroni found;
    bool is_found;
    char environment[ENVIRONMENT_MAX];
    size_t length;
};

static bool is_sought(struct search *search, pid_t pid, const struct patroni *patroni, bool has_directory) {
    char path[2 * PATH_MAX];
    if (search->file != NULL)
        return strcmp(search->file, patroni->file) == 0;
    find_path(pid, patroni->data_directory, path, sizeof path);
    return has_directory && path_is_same(path, search->data_directory);
}

static void visit(void *user, pid_t pid) {
    struct search *search = user;
    struct process process;
    auto_source struct source source = {.count = 0};
    struct patroni found = {.file = ""};
    char line[4096], path[2 * PATH_MAX] = "";
    struct error ignored;
    if (search->is_found || process_look(&process, pid) == FAILED || process.state == 'Z')
        return;
    size_t length = proc_read(pid, "cmdline", line, sizeof line);
    const char *word = behind_program(line, length);
    if (word == NULL)
        return;
    while (word < line + length && word[0] == '-')
        word += strlen(word) + 1;
    if (word < line + length) {
        find_path(pid, word, path, sizeof path);
        (void)read_texts(&source, path, &ignored);
        auto_free char *real = realpath(path, NULL);
        STR_SET(found.file, "%.*s", PATH_MAX_LENGTH, real != NULL ? real : path);
    }
    search->length = proc_read(pid, "environ", search->environment, sizeof search->environment);
    source.environment = search->environment;
    source.length = search->length;
    bool has_directory = describe(&found, &source);
    if (!is_sought(search, pid, &found, has_directory))
        return;
    read_unit(pid, found.unit, sizeof found.unit);
    search->found = found;
    search->is_found = true;
}

/* ---- all together ---- */

status patroni_find(struct patroni *ret_patroni, const char *data_directory) {
    struct search search = {.data_directory = data_directory};
    processes_visit(visit, &search);
    if (search.is_found)
        *ret_patroni = search.found;
    return search.is_found ? OK : FAILED;
}

bool patroni_has_managed(const char *data_directory) { return file_exists(STR_FORMAT("%s/" MARK, data_directory)); }

/* The search can miss a Patroni: its file can have changed since its start, or it has crashed here and still runs on
 * the other hosts. So the file that it leaves in the data directory counts, too. */
status patroni_check_absent(const char *data_directory, struct error *error) {
    struct patroni found;
    if (patroni_find(&found, data_directory) == OK)
        return error_set(error,
                         "Patroni manages this PostgreSQL; to adopt its cluster, run \"ttorch init --from-patroni %s\"",
                         found.file);
    if (!patroni_has_managed(data_directory))
        return OK;
    return error_set_hint(
        error,
        "Run \"ttorch init --from-patroni FILE\" with its settings. If Patroni is stopped and disabled "
        "on all hosts, remove " MARK " instead.",
        "Patroni may still manage this PostgreSQL: \"%s/" MARK "\" exists", data_directory);
}

/* A directory can have files of another user. */
static status locate(struct patroni *patroni, const char *file, struct error *error) {
    struct stat info;
    const struct path_control control = named_inspect(file, privilege_user());
    AS_NAMED(file);
    auto_free char *real = realpath(file, NULL);
    if (real == NULL)
        return error_set(error, "%s: %s", file, strerror(errno));
    STR_SET(patroni->file, "%s", real);
    patroni->is_roots = !control.can_write && stat(real, &info) == 0 && S_ISREG(info.st_mode);
    return OK;
}

static status read_own_texts(struct source *source, const struct patroni *patroni, struct error *error) {
    AS_USER(patroni->is_roots ? 0 : geteuid());
    return read_texts(source, patroni->file, error);
}

status patroni_read(struct patroni *ret_patroni, const char *file, struct error *error) {
    struct patroni found = {.unit = ""};
    auto_source struct source source = {.count = 0};
    struct search search = {.file = found.file};
    if (locate(&found, file, error) == FAILED)
        return FAILED;
    processes_visit(visit, &search);
    if (read_own_texts(&source, &found, error) != OK)
        return FAILED;
    if (search.is_found) {
        source.environment = search.environment;
        source.length = search.length;
    }
    auto_tree struct tree tree = {0};
    bool has_directory = describe(&found, &source);
    bool is_yaml = source.count == 0 || tree_read(&tree, source.texts[0], error) == OK;
    const char *name = getenv("PATRONI_NAME");
    if (name != NULL && (found.name[0] == '\0' || !search.is_found)) /* as in Patroni, it outranks the file */
        STR_SET(found.name, "%s", name);
    if (!has_directory && !is_yaml)
        return error_prefix(error, "%s", file);
    if (!has_directory)
        return error_set(error, "\"%s\" is not a settings file of Patroni: it has no postgresql.data_dir", file);
    *ret_patroni = found;
    return OK;
}

bool patroni_look(const struct patroni *patroni, const char *path, char *ret_value, size_t size) {
    auto_source struct source source = {.count = 0};
    struct error ignored; /* patroni_read has reported it */
    return read_own_texts(&source, patroni, &ignored) == OK && look(&source, path, ret_value, size);
}
