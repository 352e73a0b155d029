#include "base/point.h"

void point_reach(const char *work, const char *step) {
    (void)work;
    (void)step;
}
