#include "pgctl/internal.h"
