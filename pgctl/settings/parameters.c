#include "pgctl/settings/parameters.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/nearest.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "pgctl/settings/pgconf.h"
#include "postgres/log/log_cause.h"

#define OUTPUT_MAX 8192

/* ---- what PostgreSQL says ---- */

/* The file has no name: the program finds it by its descriptor. */
static int make_file(const struct config *config) {
    int fd = memfd_create("parameters", 0);
    int copy = fd >= 0 ? dup(fd) : -1;
    FILE *out = copy >= 0 ? fdopen(copy, "w") : NULL;
    if (out == NULL) {
        close(fd);
        close(copy);
        return -1;
    }
    fputs("data_directory = '/'\nhba_file = '/dev/null'\nident_file = '/dev/null'\nlc_messages = 'C'\n", out);
    pgconf_print_list(out, &config->postgresql.all);
    pgconf_print_list(out, &config->postgresql.primary);
    pgconf_print_list(out, &config->postgresql.standby);
    fclose(out);
    return fd;
}

/* `postgres -C` prints a setting of the file, or what is wrong with it. False: it says nothing that we know. */
static bool ask_postgres(const struct config *config, char *ret_text, size_t size) {
    auto_close int fd = make_file(config);
    if (fd < 0)
        return false;
    const char *program = STR_FORMAT("%s/postgres", config->postgresql.bin_directory);
    const char *file = STR_FORMAT("config_file=/proc/self/fd/%d", fd);
    int code = subprocess_ask((const char *const[]){program, "-C", "data_directory", "-D", "/", "-c", file, NULL},
                              STREAM_KEPT, ret_text, size, NULL);
    return code != 0;
}

/* `unrecognized configuration parameter "max_conections" in file "..." line 5`, or `invalid value for parameter
 * "work_mem": "64 XB"`, and perhaps a line with a hint. */
static bool read_fault(const char *text, struct parameter_fault *ret_fault) {
    static const char mark[] = "parameter \"";
    const char *at = strstr(text, mark);
    const char *line = at;
    if (at == NULL || sscanf(at + strlen(mark), "%63[^\"]", ret_fault->name) != 1)
        return false;
    while (line > text && line[-1] != '\n')
        line--;
    const char *words = log_skip_label(line), *hint = log_find_message(at, LABEL_HINT);
    words = words > line && words <= at ? words : at;
    int length = (int)strcspn(words, "\n");
    const char *file = strstr(words, " in file \"");
    if (file != NULL && file < words + length)
        length = (int)(file - words);
    STR_SET(ret_fault->what, "%.*s%s%.*s", length, words, hint != NULL ? ". " : "",
            hint != NULL ? (int)strcspn(hint, "\n") : 0, hint != NULL ? hint : "");
    return true;
}

/* ---- what somebody meant ---- */

#define NAMES_MAX        1024 /* PostgreSQL 18 has 400 */
#define DESCRIPTIONS_MAX (1u << 18)

/* Adds the known name that is most like an unknown one. */
static void suggest(const struct config *config, struct parameter_fault *fault) {
    char *text = memory_zeroed(DESCRIPTIONS_MAX), *rest = text;
    const char *names[NAMES_MAX + 1] = {NULL};
    unsigned count = 0;
    const char *program = STR_FORMAT("%s/postgres", config->postgresql.bin_directory);
    subprocess_ask((const char *const[]){program, "--describe-config", NULL}, STREAM_DROPPED, text, DESCRIPTIONS_MAX,
                   NULL);
    for (char *line = strsep(&rest, "\n"); line != NULL && count < NAMES_MAX; line = strsep(&rest, "\n"))
        if (*line != '\0')
            names[count++] = strsep(&line, "\t");
    const char *nearest = nearest_name(fault->name, names);
    if (nearest != NULL)
        STR_ADD(fault->what, ": did you mean %s?", nearest);
    free(text);
}

/* ---- whose parameter it is ---- */

static unsigned find_line(const char *path, const char *name) {
    auto_free char *text = file_read(path);
    unsigned number = 1, found = 0;
    for (const char *line = text; line != NULL && *line != '\0' && found == 0; line = str_next_line(line), number++) {
        const char *word = line + strspn(line, " \t\"'{");
        if (strncasecmp(word, name, strlen(name)) == 0 && strchr(":\"' \t", word[strlen(name)]) != NULL)
            found = number;
    }
    return found;
}

static bool take_out(struct config_parameters *parameters, const char *name) {
    unsigned kept = 0;
    for (unsigned i = 0; i < parameters->count; i++)
        if (strcasecmp(parameters->list[i].name, name) != 0)
            parameters->list[kept++] = parameters->list[i];
    bool found = kept < parameters->count;
    parameters->count = kept;
    return found;
}

bool parameters_take_out_fault(struct config *config, struct parameter_fault *ret_fault) {
    char text[OUTPUT_MAX];
    struct parameter_fault fault = {.line = 0};
    if (config->postgresql.all.count + config->postgresql.primary.count + config->postgresql.standby.count == 0 ||
        !ask_postgres(config, text, sizeof text) || !read_fault(text, &fault))
        return false;
    bool found = take_out(&config->postgresql.all, fault.name);
    found |= take_out(&config->postgresql.primary, fault.name);
    found |= take_out(&config->postgresql.standby, fault.name);
    fault.line = find_line(config->file, fault.name);
    if (strstr(fault.what, "unrecognized") != NULL)
        suggest(config, &fault);
    *ret_fault = fault;
    return found;
}
