#include "pgctl/repair/seek.h"

#include "pgctl/repair/server_log.h"
#include "postgres/files/names.h"

/* Only a clean end records in pg_control how far it has replayed. The next start replays up to there without a delay.
 */
static bool has_ended_cleanly(const struct pgctl *pgctl) {
    struct control control;
    return control_read(&control, pgctl->config->postgresql.data_directory, NULL) == OK &&
           control.state == CONTROL_SHUT_DOWN_IN_RECOVERY;
}

bool seek_has_ended(struct pgctl *pgctl) {
    if (pgctl->replay.seek != SEEK_RUNS || pgctl->op.sought_ms != pgctl->replay.order.until_ms)
        return false;
    if (server_log_has(pgctl, "shutdown at recovery target") && has_ended_cleanly(pgctl))
        pgctl->replay.seek = SEEK_REACHED;
    else if (server_log_has(pgctl, "requested recovery stop point is before consistent recovery point"))
        pgctl->replay.seek = SEEK_PASSED;
    return pgctl->replay.seek != SEEK_RUNS;
}

void seek_take_order(struct pgctl *pgctl, const struct operation *operation) {
    if (operation->kind == OP_REPLACE || operation->kind == OP_ADOPT) /* other data is at another point */
        pgctl->replay = (struct replay_conf){.seek = SEEK_NONE};
    if (operation->kind != OP_START && operation->kind != OP_DELAY && operation->kind != OP_REWIND)
        return;
    if (!pgctl_server_running(pgctl))
        (void)seek_has_ended(pgctl);
    replay_conf_take(&pgctl->replay, operation->replay);
    if (operation->kind != OP_START || operation->replay.delay_s == 0 ||
        !datadir_has(pgctl->config->postgresql.data_directory, PG_BACKUP_LABEL))
        pgctl->replay.is_new_clone = false;
}
