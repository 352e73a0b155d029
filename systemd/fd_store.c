#include "systemd/fd_store.h"

#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>

#define NAME         "FDNAME=parcel"
#define BARRIER_USEC 5000000

bool fd_store_is_there(void) { return getenv("NOTIFY_SOCKET") != NULL; }

/* Without FDPOLL=0, systemd drops a socket whose other end is closed. */
status fd_store_put(int fd, struct error *error) {
    int result = sd_pid_notify_with_fds(0, 0, "FDSTORE=1\nFDPOLL=0\n" NAME, &fd, 1);
    if (result <= 0)
        return error_set(error, "could not reach systemd: %s", strerror(-result));
    /* systemd ignores the message of a process that it can no longer identify. */
    (void)sd_notify_barrier(0, BARRIER_USEC);
    return OK;
}

int fd_store_get(void) {
    char **names = NULL;
    int count = sd_listen_fds_with_names(1, &names), found = -1;
    for (int i = 0; i < count; i++) {
        if (strcmp(names[i], strchr(NAME, '=') + 1) == 0)
            found = SD_LISTEN_FDS_START + i;
        free(names[i]);
    }
    free(names);
    return found;
}

void fd_store_clear(void) { (void)sd_notify(0, "FDSTOREREMOVE=1\n" NAME); }
