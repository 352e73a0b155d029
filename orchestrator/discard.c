#include "orchestrator/core.h"
