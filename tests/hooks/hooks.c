/* What the tests' own ttorchd has beyond the installed one. The linker puts these functions before those of base/.
 *
 * TEST_SHORT_PERIODS  if it is set, each period of base/period.h lasts a tenth of its time
 * TEST_POINTS         a directory; tests/cluster/points.py describes its files */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/period.h"
#include "base/str.h"

#define LOOK_US 2000

unsigned __real_period_ms(enum period period);
unsigned __wrap_period_ms(enum period period);
void __wrap_point_reach(const char *work, const char *step);

unsigned __wrap_period_ms(enum period period) {
    return __real_period_ms(period) / (getenv("TEST_SHORT_PERIODS") != NULL ? 10 : 1);
}

void __wrap_point_reach(const char *work, const char *step) {
    const char *directory = getenv("TEST_POINTS");
    int former_errno = errno;
    int trace = directory != NULL ? open(STR_FORMAT("%s/trace", directory), O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (trace >= 0) {
        const char *held = STR_FORMAT("%s/%s: %s.held", directory, work, step);
        dprintf(trace, "%s: %s\n", work, step);
        close(trace);
        bool is_ours = rename(STR_FORMAT("%s/%s: %s.armed", directory, work, step), held) == 0;
        while (is_ours && access(held, F_OK) == 0)
            usleep(LOOK_US);
    }
    errno = former_errno;
}
