#include "pgctl/settings/rejected.h"

#include <errno.h>
#include <glob.h>
#include <strings.h>
#include <sys/mman.h>

#include "base/file.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "pgctl/host/tablespaces.h"
#include "pgctl/settings/cluster_settings.h"
#include "postgres/files/conf_line.h"
#include "postgres/log/log_cause.h"

#define INCLUDES_MAX 10 /* levels, as in PostgreSQL */
#define OUTPUT_MAX   32768
/* A line that begins so says where the following ones are from: a file outside of the data directory, or "". */
#define ORIGIN "#ttorch: from "

static const char *skip_mark(const char *line) {
    return str_starts_with(line, REJECTED_MARK) ? line + strlen(REJECTED_MARK) : line;
}

static int line_length(const char *line) { return (int)strcspn(line, "\n"); }

/* ---- collecting ---- */

static void collect_file(FILE *out, const char *path, const char *data_directory, unsigned depth);

static void collect_included(FILE *out, const char *directive, const char *rest, const char *parent,
                             const char *data_directory, unsigned depth) {
    char name[PATH_MAX];
    conf_read_value(rest, name, sizeof name);
    const char *path =
        STR_FORMAT("%.*s%s", name[0] == '/' ? 0 : (int)(strrchr(parent, '/') + 1 - parent), parent, name);
    glob_t found;
    if (strcasecmp(directive, "include_dir") != 0) {
        collect_file(out, path, data_directory, depth + 1);
    } else if (glob(STR_FORMAT("%s/*.conf", path), 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++)
            collect_file(out, found.gl_pathv[i], data_directory, depth + 1);
        globfree(&found);
    }
}

static void collect_file(FILE *out, const char *path, const char *data_directory, unsigned depth) {
    char name[64], real[PATH_MAX], inside[PATH_MAX];
    auto_free char *text = depth <= INCLUDES_MAX && realpath(path, real) != NULL ? file_read(path) : NULL;
    const char *origin = text == NULL || place_is_inside(real, data_directory, inside) ? "" : real;
    fprintf(out, ORIGIN "%s\n", origin);
    for (const char *line = text; line != NULL && *line != '\0'; line = str_next_line(line)) {
        line = skip_mark(line);
        const char *rest = conf_read_name(line, name, sizeof name);
        if (rest == NULL || memmem(line, (size_t)line_length(line), MANAGED_LINE, strlen(MANAGED_LINE)) != NULL)
            continue;
        if (strncasecmp(name, "include", strlen("include")) == 0 && strchr(name, '.') == NULL) {
            collect_included(out, name, rest, path, data_directory, depth);
            fprintf(out, ORIGIN "%s\n", origin);
        } else {
            fprintf(out, "%.*s\n", line_length(line), line);
        }
    }
    fputs(ORIGIN "\n", out);
}

static void collect_list(FILE *out, const struct config_parameters *parameters) {
    for (const struct config_parameter *each = parameters->list; each < parameters->list + parameters->count; each++)
        conf_print(out, each->name, each->value);
}

char *rejected_collect(const struct config *config, unsigned sources) {
    const char *data = config->postgresql.data_directory;
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    if (sources & SOURCE_FILES)
        collect_file(out, STR_FORMAT("%s/" PG_CONF, data), data, 0);
    if (sources & SOURCE_DOCUMENT) {
        cluster_settings_parameters(out, config, false);
        cluster_settings_parameters(out, config, true);
    }
    if (sources & SOURCE_HOST) {
        collect_list(out, &config->postgresql.all);
        collect_list(out, &config->postgresql.standby);
        collect_list(out, &config->postgresql.primary);
    }
    if (sources & SOURCE_ALTERED) {
        collect_file(out, STR_FORMAT("%s/" REJECTED_AUTO, data), data, 0);
        collect_file(out, STR_FORMAT("%s/" PG_AUTO_CONF, data), data, 0);
    }
    fclose(out);
    return text;
}

/* ---- leaving out ---- */

bool rejected_has(const struct rejected *rejected, const char *name) {
    for (unsigned i = 0; rejected != NULL && i < rejected->count; i++)
        if (strcasecmp(rejected->list[i].name, name) == 0)
            return true;
    return false;
}

void rejected_print(FILE *out, const char *text, const struct rejected *rejected) {
    char name[64];
    for (const char *line = text; *line != '\0'; line = str_next_line(line)) {
        line = skip_mark(line);
        bool is_rejected = conf_read_name(line, name, sizeof name) != NULL && rejected_has(rejected, name);
        fprintf(out, "%s%.*s", is_rejected ? REJECTED_MARK : "", (int)(str_next_line(line) - line), line);
    }
}

/* ---- asking ---- */

static void find_origin(struct rejected_parameter *parameter, const char *text) {
    const char *origin = "";
    char name[64];
    for (const char *line = text; *line != '\0'; line = str_next_line(line))
        if (str_starts_with(line, ORIGIN))
            origin = line + strlen(ORIGIN);
        else if (line_length(origin) > 0 && conf_read_name(line, name, sizeof name) != NULL &&
                 strcasecmp(name, parameter->name) == 0)
            STR_SET(parameter->outside, "%.*s", line_length(origin), origin);
}

/* Reads lines like `LOG:  unrecognized configuration parameter "x" in file "..." line 5`. */
static void read_complaints(struct rejected *rejected, char *output, const char *text) {
    static const char mark[] = "parameter \"";
    for (char *line; (line = strsep(&output, "\n")) != NULL && rejected->count < REJECTED_MAX;) {
        struct rejected_parameter found = {.name = ""};
        const char *words = log_find_message(line, LABEL_LOG), *name = words != NULL ? strstr(words, mark) : NULL;
        if (name == NULL || sscanf(name + strlen(mark), "%63[^\"]", found.name) != 1 ||
            rejected_has(rejected, found.name))
            continue;
        char *file = strstr(line + (words - line), " in file \"");
        if (file != NULL)
            *file = '\0';
        STR_SET(found.what, "%s", words);
        find_origin(&found, text);
        rejected->list[rejected->count++] = found;
    }
}

/* Returns the exit status. The file has no name: the program finds it by its descriptor. */
static int ask_postgres(const char *text, const struct rejected *rejected, const char *programs,
                        char ret_output[static OUTPUT_MAX], struct error *error) {
    int fd = memfd_create("parameters", 0);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (file == NULL) {
        (void)error_set(error, "could not create a file in memory: %s", strerror(errno));
        return -1;
    }
    rejected_print(file, text, rejected);
    fputs("\ndata_directory = '/'\nhba_file = '/dev/null'\nident_file = '/dev/null'\n", file);
    fflush(file);
    const char *program = STR_FORMAT("%s/postgres", programs), *option = STR_FORMAT("config_file=/proc/self/fd/%d", fd);
    /* PostgreSQL accepts root only if -C comes first, and 19 needs -D. */
    const char *const argv[] = {program,         "-C", "data_directory",           "-D", "/", "-c", option, "-c",
                                "lc_messages=C", "-c", "log_min_messages=warning", NULL};
    int code = subprocess_ask(argv, STREAM_KEPT, ret_output, OUTPUT_MAX, error);
    fclose(file);
    return code;
}

/* PostgreSQL looks at the values only when it knows all names. */
status rejected_find(struct rejected *ret_rejected, const char *text, const char *programs, struct error *error) {
    char output[OUTPUT_MAX] = "";
    ret_rejected->count = 0;
    for (int code; *text != '\0' && (code = ask_postgres(text, ret_rejected, programs, output, error)) != 0;) {
        unsigned before = ret_rejected->count;
        if (code < 0)
            return FAILED;
        /* The data directory is not real, so PostgreSQL first notes that postgresql.auto.conf is missing. */
        const char *note = strstr(output, "skipping missing configuration file");
        const char *reason = note != NULL ? str_next_line(note) : output;
        read_complaints(ret_rejected, output, text); /* ends each line of `output` */
        if (ret_rejected->count == before)
            return error_set(error, "%s/postgres cannot read the settings: %.200s", programs,
                             reason[0] != '\0' ? reason : "it says nothing; is that version still installed?");
    }
    return OK;
}
