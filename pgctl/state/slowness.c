#include "pgctl/state/slowness.h"

#include "base/str.h"
#include "pgctl/state/internal.h"

#define LOOK_EVERY   msec(300)
#define STRAIN_LASTS msec(900)  /* less than the probe's deadline, so that a hang never extends that */
#define SAMPLES_AGE  msec(5000) /* older ones say nothing about the present delay */

bool slowness_look(struct pgctl *pgctl) {
    struct slowness *slowness = &pgctl->slowness;
    struct strain *strain = &slowness->strain;
    if (!pgctl->probe.answered)
        return false;
    if (time_now() < pgctl->op.queues_logins_until) { /* the suspended postmaster would count as a hang */
        pgctl->facts.strained_at = time_now();
        return true;
    }
    if (time_now() >= strain->looked_at + SAMPLES_AGE) {
        strain_forget(strain);
        disk_find(&slowness->disk, STR_FORMAT("%s/pg_wal", pgctl->config->postgresql.data_directory));
        (void)disk_wrote(&slowness->disk); /* earlier writes do not show that the disk still works */
    }
    if (time_now() >= strain->looked_at + LOOK_EVERY)
        strain_look(strain, pgctl->guard_state.postmaster_pid, disk_wrote(&slowness->disk));
    pgctl->facts.strained_at = strain->strained_at;
    pgctl->facts.has_stopped_process = strain->has_stopped;
    return strain->strained_at != 0 && time_now() < strain->strained_at + STRAIN_LASTS;
}

void slowness_forget(struct pgctl *pgctl) { strain_forget(&pgctl->slowness.strain); }
