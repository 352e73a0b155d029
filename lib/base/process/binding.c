#include "base/process/binding.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/process/fork.h"
#include "base/str.h"

enum { OPTION_MAX = 32 };

const char **binding_wrap(const char *const argv[]) {
    bool is_helper = strcmp(argv[0], HELPER_PROGRAM) == 0 && argv[1] != NULL && strcmp(argv[1], HELPER_OPTION) == 0;
    size_t count = 0;
    while (argv[count] != NULL)
        count++;
    const char **all = memory_zeroed((count + 4) * sizeof *all + OPTION_MAX);
    memcpy(all + (is_helper ? 0 : 3), argv, count * sizeof *argv);
    char *option = (char *)(all + count + 4);
    str_print(option, OPTION_MAX, "%s=%d", HELPER_OPTION, (int)getpid());
    all[0] = HELPER_PROGRAM;
    all[1] = option;
    if (!is_helper)
        all[2] = "run";
    return all;
}

static int run_program(char **words) {
    if (words[0][strcspn(words[0], "/=")] == '=' && words[1] != NULL)
        putenv(*words++);
    execvp(words[0], words);
    int problem = errno;
    fprintf(stderr, "could not run %s: %s\n", words[0], strerror(problem));
    return problem == ENOENT ? EXIT_NOT_FOUND : EXIT_NO_RIGHTS;
}

bool binding_enter(int argc, char **argv) {
    if (argc < 3 || !str_starts_with(argv[0], "/proc/") || !str_starts_with(argv[1], HELPER_OPTION))
        return false;
    const char *parent = strchr(argv[1], '=');
    /* The parent can have ended before the signal was set. */
    if (parent != NULL && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != strtol(parent + 1, NULL, 10)))
        _exit(EXIT_FAILURE);
    if (strcmp(argv[2], "run") == 0)
        _exit(argc > 3 ? run_program(argv + 3) : EXIT_FAILURE);
    return true;
}

/* glibc passes the command line to constructors. This one serves the programs that link no chores. */
__attribute__((constructor)) static void enter_before_main(int argc, char **argv) { (void)binding_enter(argc, argv); }
