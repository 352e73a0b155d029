/* The files that ttorchd wrote for an earlier cluster on this host. */
#pragma once
#include "config/config.h"

/* A host without a Raft log and without a labelled data directory starts as a new one. The pledge and the cluster's
 * settings would then apply to a cluster that knows nothing of them, so they are renamed.
 * Returns true if there were any. */
bool former_set_files_aside(const struct config *config);
/* Renames the file to PATH.before-TIME. Returns false if there is none, or after it has logged an error. */
bool former_set_aside(const char *path);
