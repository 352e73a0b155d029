/* Notes Ctrl-C and SIGTERM, so that a restore can remove its files before it ends. */
#include "backup/restore/restored.h"
#include "backup/restore/watcher.h"
#include <errno.h>
#include <signal.h>

static volatile sig_atomic_t interrupted;

static void on_interrupt(int number) {
    (void)number;
    int cause = errno;
    interrupted = 1;
    watcher_end_work();
    errno = cause;
}

void restored_catch_interrupts(void) {
    static bool is_done;
    const struct sigaction action = {.sa_handler = on_interrupt};
    if (is_done)
        return;
    is_done = true;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) /* nohup ignores it */
        sigaction(SIGHUP, &action, NULL);
}

bool restored_is_interrupted(void) { return interrupted != 0; }
