#include "tests/sim/world.h"
