#include "worker/worker.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/path.h"

bool worker_read_call(char *const *argv, struct worker_call *ret_call) {
    unsigned count = 0;
    while (argv[count] != NULL)
        count++;
    if (count != 5 || strcmp(argv[1], WORKER_OPTION) != 0)
        return false;
    *ret_call = (struct worker_call){.task = argv[2], .settings_file = argv[3], .order = argv[4]};
    return true;
}

int worker_fail(const char *text) {
    fflush(stdout); /* in a pipe too, the error follows the lines that it refers to */
    fprintf(stderr, "ttorch: %s\n", ON_ONE_LINE(text));
    return EXIT_FAILURE;
}

int worker_failed(const struct error *error) {
    worker_fail(error->text);
    if (error->hint[0] != '\0')
        fprintf(stderr, "hint: %s\n", ON_ONE_LINE(error->hint));
    return EXIT_FAILURE;
}

/* After a package upgrade, only /proc still leads to this program's file. The plain path comes first, because the
 * children of a process that has changed its user cannot use its link in /proc. */
void worker_find_program(char *ret_path, size_t size) {
    if (!path_read_link(WORKER_PROGRAM, ret_path, size) || access(ret_path, X_OK) != 0)
        str_print(ret_path, size, "/proc/%d/exe", (int)getpid());
}
