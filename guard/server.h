/* The loop of ttorch-guard: it serves the daemons that connect, and looks after PostgreSQL. */
#pragma once
#include "base/error.h"
#include "guard/takeover.h"
#include "guard/watchdog.h"

/* Returns once the guard was told to end, and no process of PostgreSQL is left. `listener` is a listening
 * SOCK_SEQPACKET socket; `signals` a signalfd for SIGCHLD, SIGTERM, SIGUSR1, SIGINT and SIGHUP, all blocked (the last
 * two count only after a release); `mark` as from mark_open. */
status guard_serve(int listener, int signals, int mark, const struct takeover *takeover,
                   const struct watchdog *watchdog, struct error *error) must_check;
