/* The rehearsal and the watches run side by side, each in its own session. This file starts them, and waits. */
#include "pgctl/state/internal.h"

#define LOOK_MS 20
/* A watch can be locked out, which the rehearsal reports, or wait for a long checkpoint. Then its last findings stand.
 * The time suffices for a certificate whose files have just changed. */
#define WATCHES_MAX msec(5000)

static bool has_server_to_check(const struct pgctl *pgctl) {
    bool is_replaced = pgctl_is_busy(pgctl) && pgctl->op.operation.kind == OP_CLONE;
    return pgctl_server_running(pgctl) && (pgctl->probe.answered || pgctl->probe.is_refused) &&
           pgctl->facts.server != SERVER_HUNG && !pgctl_server_is_untouched(pgctl) && !is_replaced;
}

static bool have_watches_ended(const struct pgctl *pgctl) {
    const struct server_checkup *checkup = &pgctl->checkup;
    if (time_now() >= checkup->began_at + WATCHES_MAX)
        return true;
    return checkup->has_asked_certificate && certificate_is_judged(pgctl) &&
           (!pgctl->slots.known || pgctl->slots.restart_known_at >= checkup->began_at);
}

static void on_tick(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct server_checkup *checkup = &pgctl->checkup;
    /* The probe comes first, because it tells whether PostgreSQL has reloaded its certificate. */
    if (!checkup->has_asked_certificate && !pgctl->clients.is_due && !session_asking(pgctl->probe.session)) {
        checkup->has_asked_certificate = true;
        certificate_look_now(pgctl);
    }
    if (has_server_to_check(pgctl) && (rehearse_owes_round(&pgctl->rehearsal) || !have_watches_ended(pgctl)))
        return;
    uv_timer_stop(timer);
    pgctl->facts.checkup = checkup->serial;
    pgctl_tell_facts(pgctl);
}

void server_checkup_begin(struct pgctl *pgctl, uint64_t serial) {
    struct server_checkup *checkup = &pgctl->checkup;
    checkup->serial = serial;
    checkup->began_at = time_now();
    checkup->has_asked_certificate = false;
    uv_timer_start(&checkup->tick, on_tick, LOOK_MS, LOOK_MS);
    pgctl->clients.is_due = true;
    pgctl->probe.durable_transactions = 0; /* an idle primary then commits too */
    uv_async_send(&pgctl->probe.look_now);
    slots_check_restart(pgctl);
    rehearse_all_checks(&pgctl->rehearsal);
}

void server_checkup_open(struct pgctl *pgctl) { pgctl_init_timer(pgctl, &pgctl->checkup.tick); }

void server_checkup_close(struct pgctl *pgctl) { uv_close((uv_handle_t *)&pgctl->checkup.tick, NULL); }
