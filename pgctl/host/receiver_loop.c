#include "pgctl/host/receiver_loop.h"

#define RESTARTS_MAX 3
#define IS_STEADY    msec(2000)

bool receiver_loop_look(struct receiver_loop *receiver, int pid, uint64_t received_lsn, nsec now) {
    if (pid != receiver->pid) {
        receiver->restarts++;
        receiver->started_at = now;
    }
    if (received_lsn != receiver->lsn || now >= receiver->started_at + IS_STEADY)
        receiver->restarts = 0;
    receiver->pid = pid;
    receiver->lsn = received_lsn;
    return receiver->restarts >= RESTARTS_MAX;
}
