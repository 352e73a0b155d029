/* What on this host would keep new backups from working as the operator means them to. */
#pragma once
#include "base/error.h"

/* `settings`: the lines for pgBackRest. */
status backup_host_check(const char *settings, struct error *error) must_check;
