#include "upgrade/side/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/panic.h"
#include "base/str.h"
#include "net/sql.h"
#include "postgres/log/log_cause.h"

#define EXIT_NOT_FOUND 127

/* A task has one thread, so its child can change the environment. */
static _Noreturn void become_program(const struct tool *tool, int output) {
    const char **argv;
    size_t count = 0;
    sigset_t none;
    while (tool->argv[count] != NULL)
        count++;
    require((argv = calloc(count + 1, sizeof *argv)) != NULL);
    memcpy(argv, tool->argv, count * sizeof *argv);
    argv[0] = STR_FORMAT("%s/%s", tool->of->programs, tool->argv[0]);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
    setenv("LC_ALL", "C", 1);
    if (strcmp(tool->argv[0], "postgres") != 0) /* pg_upgrade logs in to two versions, so it gets what all know */
        putenv(strdup(sql_program_variable("psql")));
    if (chdir(tool->directory != NULL ? tool->directory : "/") == 0)
        execv(argv[0], (char *const *)argv);
    dprintf(STDERR_FILENO, "error: could not run %s: %s\n", argv[0], strerror(errno));
    _exit(EXIT_NOT_FOUND);
}

status tool_check(const struct pg_server *of, struct error *error) {
    if (of->programs[0] != '\0')
        return OK;
    return error_set_hint(error, "Install it, or name its programs in postgresql.other_bin_directories.",
                          "PostgreSQL %u is not installed", of->major);
}

static void read_output(struct tool *tool, int fd) {
    size_t size, length = 0;
    char line[1024];
    FILE *in = fdopen(fd, "r"), *out = open_memstream(&tool->output, &size);
    require(in != NULL && out != NULL);
    for (int next = 0; next != EOF;) {
        next = getc(in);
        if (next != '\n' && next != '\r' && next != EOF) {
            line[length] = (char)next;
            length += length < sizeof line - 1;
            continue;
        }
        line[length] = '\0';
        if (length > 0 && tool->line != NULL)
            tool->line(tool->user, line);
        if (length > 0 && strstr(line, " kB (") == NULL)
            fprintf(out, "%s\n", line);
        length = 0;
    }
    fclose(in);
    fclose(out);
}

status tool_run(struct tool *tool, struct error *error) {
    int ends[2], how = 0;
    tool->output = NULL;
    if (tool_check(tool->of, error) != OK)
        return FAILED;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return error_set(error, "could not start %s: %s", tool->argv[0], strerror(errno));
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        become_program(tool, ends[1]);
    }
    int problem = errno;
    close(ends[1]);
    read_output(tool, ends[0]);
    if (child < 0)
        return error_set(error, "could not start %s: %s", tool->argv[0], strerror(problem));
    if (TEMP_FAILURE_RETRY(waitpid(child, &how, 0)) == child && WIFEXITED(how) && WEXITSTATUS(how) == 0)
        return OK;
    if (WIFSIGNALED(how))
        return error_set(error, "%s was ended by signal %d", tool->argv[0], WTERMSIG(how));
    (void)log_explain(tool->output, error);
    return error_prefix(error, "%s", tool->argv[0]);
}

status tool_do(const struct pg_server *of, const char *const argv[], struct error *error) {
    struct tool tool = {.of = of, .argv = argv};
    status result = tool_run(&tool, error);
    free(tool.output);
    return result;
}

/* The second child has no parent that must reap it, and no process group in common with the task. */
static _Noreturn void leave_task(const struct tool *tool, int log, int answer) {
    pid_t child = fork();
    if (child == 0) {
        setsid();
        become_program(tool, log);
    }
    _exit(write(answer, &child, sizeof child) == (ssize_t)sizeof child ? EXIT_SUCCESS : EXIT_FAILURE);
}

status tool_detach(const struct tool *tool, const char *log, pid_t *ret_pid, struct error *error) {
    int ends[2];
    pid_t server = -1;
    if (tool_check(tool->of, error) != OK)
        return FAILED;
    int fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_set(error, "could not open %s: %s", log, strerror(errno));
    bool has_pipe = pipe2(ends, O_CLOEXEC) == 0;
    pid_t child = has_pipe ? fork() : -1;
    if (child == 0)
        leave_task(tool, fd, ends[1]);
    close(fd);
    if (has_pipe) {
        close(ends[1]);
        if (read(ends[0], &server, sizeof server) != (ssize_t)sizeof server)
            server = -1;
        close(ends[0]);
    }
    if (child > 0)
        (void)TEMP_FAILURE_RETRY(waitpid(child, NULL, 0));
    if (server < 0)
        return error_set(error, "could not start a process for %s", tool->argv[0]);
    *ret_pid = server;
    return OK;
}
