/* TAKE_BACK: stops a PostgreSQL that an operator has started in the data directory during a pause.
 *
 * A fast stop ends all sessions at once. If the rest makes no progress, an immediate stop follows, and then SIGKILL.
 * PostgreSQL recovers from both at its next start.
 *
 * The postmaster removes its lock file before it exits, and the log collector ends after it. No start is possible until
 * they are gone. */
#include <errno.h>
#include <signal.h>
#include <string.h>

#include "guard/process.h"
#include "pgctl/state/internal.h"

#define LOOK_MS         50
#define IMMEDIATE_AFTER (30000 / LOOK_MS)
#define KILL_AFTER      (40000 / LOOK_MS)

static int signal_at(unsigned look) {
    return look == 0 ? SIGINT : look == IMMEDIATE_AFTER ? SIGQUIT : look == KILL_AFTER ? SIGKILL : 0;
}

struct take_back_state {
    nsec progress_at; /* as the facts had it at the last look */
};

/* Returns how often we have checked the server since its stop last made progress. signal_at() escalates by that. */
static unsigned count_look(struct pgctl *pgctl) {
    struct op *op = &pgctl->op;
    struct take_back_state *state = op->own;
    if (state->progress_at != pgctl->facts.progress_at && op->looks > 0 && op->looks <= IMMEDIATE_AFTER)
        op->looks = 1;
    state->progress_at = pgctl->facts.progress_at;
    return op->looks++;
}

static void stop_stranger(struct pgctl *pgctl) {
    const struct stranger *stranger = &pgctl->stranger;
    pgctl_look_at_data(pgctl);
    if (stranger->hand == HAND_PROGRAM && process_is_postgres(stranger->pid)) {
        op_again(pgctl, LOOK_MS);
    } else if (stranger->hand != HAND_SERVER) {
        pgctl_look_soon(pgctl);
        op_done(pgctl);
    } else if (kill(stranger->pid, signal_at(count_look(pgctl))) != 0 && errno != ESRCH) {
        op_fail(pgctl, "could not stop process %d: %s", (int)stranger->pid, strerror(errno));
    } else {
        op_again(pgctl, LOOK_MS);
    }
}

static const struct step steps[] = {{.name = "stop", .enter = stop_stranger}};
const struct op_steps take_back_steps = {steps, 0, 60000, sizeof(struct take_back_state), WORK_OF_CHECKPOINTER};
