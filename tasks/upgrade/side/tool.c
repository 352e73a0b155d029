#include "tasks/upgrade/side/tool.h"

#include <signal.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/process/subprocess.h"
#include "base/str.h"
#include "net/sql.h"
#include "postgres/log/log_cause.h"

/* `path` is that of the program. Free `argv` of the result. */
static struct subprocess describe_program(const struct tool *tool, const char *path) {
    size_t count = 0;
    while (tool->argv[count] != NULL)
        count++;
    const char **argv = memory_zeroed((count + 1) * sizeof *argv);
    memcpy(argv, tool->argv, count * sizeof *argv);
    argv[0] = path;
    /* pg_upgrade logs in to two versions, so it gets the settings that all versions know. */
    const char *variable = count > 0 && strcmp(tool->argv[0], "postgres") != 0 ? sql_program_variable("psql") : NULL;
    return (struct subprocess){.argv = argv,
                               .output = STREAM_KEPT,
                               .errors = STREAM_KEPT,
                               .deadline_ms = NO_DEADLINE_GROWS_WITH_DATA,
                               .is_bound = true,
                               .death_signal = SIGKILL,
                               .variable = variable,
                               .inherits = INHERIT_IN_LOCALE_C,
                               .directory = tool->directory != NULL ? tool->directory : "/",
                               .resets_signals = true};
}

status tool_check(const struct pg_server *of, struct error *error) {
    if (of->programs[0] != '\0')
        return OK;
    return error_set_hint(error, "Install it, or name its programs in postgresql.other_bin_directories.",
                          "PostgreSQL %u is not installed", of->major);
}

struct reading {
    const struct tool *tool;
    FILE *output;
};

static void take_line(void *user, const char *line) {
    const struct reading *reading = user;
    if (reading->tool->line != NULL)
        reading->tool->line(reading->tool->user, line);
    if (strstr(line, " kB (") == NULL)
        fprintf(reading->output, "%s\n", line);
}

status tool_run(struct tool *tool, struct error *error) {
    struct subprocess_failure failure;
    tool->output = NULL;
    if (tool_check(tool->of, error) != OK)
        return FAILED;
    struct reading reading = {.tool = tool, .output = STR_STREAM_REQUIRED(&tool->output)};
    const char *path = STR_FORMAT("%s/%s", tool->of->programs, tool->argv[0]);
    struct subprocess program = describe_program(tool, path);
    program.line = take_line;
    program.user = &reading;
    program.ret_failure = &failure;
    int code = subprocess_run(&program, NULL);
    free((void *)program.argv);
    if (failure.start_errno != 0)
        fprintf(reading.output, "error: could not run %s: %s\n", path, strerror(failure.start_errno));
    fclose(reading.output);
    if (code == 0)
        return OK;
    if (failure.signal != 0)
        return error_set(error, "%s was ended by signal %d", tool->argv[0], failure.signal);
    (void)log_explain(tool->output, error);
    return error_prefix(error, "%s", tool->argv[0]);
}

status tool_do(const struct pg_server *of, const char *const argv[], struct error *error) {
    struct tool tool = {.of = of, .argv = argv};
    status result = tool_run(&tool, error);
    free(tool.output);
    return result;
}
