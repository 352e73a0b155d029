/* A host can be a member of several clusters, with a settings file for each in /etc/ttorch. If two of them named the
 * same directory or port, the order of their next start would decide which one runs. */
#pragma once
#include "base/error.h"
#include "config/config.h"

/* For a cluster that needs more than the standard paths and ports. */
#define NEIGHBOURS_HINT \
    "A second cluster on this host needs its own --port, --peer-port, --file, --key-file and --state-directory."

/* FAILED: another settings file names a directory or port of the new `config`, or a program uses its port for members.
 */
status neighbours_check(const struct config *config, struct error *error) must_check;
/* FAILED: a member of this host has that port in its settings, even if it does not listen there now. */
status neighbours_check_port(unsigned port, struct error *error) must_check;
/* Tries to bind a socket of that type to a numeric address. Returns 0 if that works, otherwise the errno. */
int neighbours_try_bind(const char *host, uint16_t port, int type);
