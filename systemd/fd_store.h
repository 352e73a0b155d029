/* Keeps one descriptor in systemd while the service restarts. The unit needs FileDescriptorStoreMax. */
#pragma once
#include <stdbool.h>

#include "base/error.h"

/* Whether systemd has started this process, and listens to it. */
bool fd_store_is_there(void);
/* Returns when systemd has the descriptor. */
status fd_store_put(int fd, struct error *error) must_check;
/* Returns the descriptor that an earlier process has put there, or -1. systemd keeps it until fd_store_clear. */
int fd_store_get(void);
void fd_store_clear(void);
