/* Acts on this host's PostgreSQL: on its data directory, its processes (through ttorch-guard) and its settings files,
 * and by short SQL. pgctl does what an operation says and reports what it sees. It decides nothing.
 *
 * Everything runs on the caller's libuv loop, and may wait for the disks of PostgreSQL. So ttorchd gives pgctl a thread
 * of its own (pgctl/thread.h). Callbacks come from the loop, never from inside a call. */
#pragma once
#include <uv.h>

#include "base/error.h"
#include "config/config.h"
#include "model/facts.h"
#include "model/operation.h"

struct pgctl;

struct pgctl_callbacks {
    /* What pgctl sees, at least five times a second. */
    void (*facts)(void *user, const struct facts *facts);
    void (*done)(void *user, const struct operation_result *result);
    /* How far the operation is, for people: "clone: 43 % of 1.2 GB". */
    void (*progress)(void *user, uint64_t serial, const char *text);
    void (*notice)(void *user, const char *text); /* for the log */
};

/* For `ttorchd --check`: looks whether PostgreSQL could run with this configuration. Calls `complain` for each thing
 * that is missing, with a command that repairs it, and `warn` for each thing that will go wrong later. Waits for
 * `postgres --version`. */
typedef void pgctl_complaint(void *user, const char *text);
void pgctl_check(const struct config *config, pgctl_complaint *complain, pgctl_complaint *warn, void *user);

/* Connects to the guard that an earlier daemon has started, or starts one.
 * `config` is malloc'ed, and belongs to pgctl from now on, also after a failure. The files that config_password_path
 * and config_certificate_path name must exist. `guard_program` is the path of ttorch-guard, and must stay valid. For
 * `daemon` see struct guard_config.
 * FAILED: a program is missing, PostgreSQL is not of version 14 to 19, or a directory cannot be used. */
status pgctl_open(struct pgctl **ret_pgctl, uv_loop_t *loop, struct config *config, const char *guard_program,
                  uint64_t daemon, const struct pgctl_callbacks *callbacks, void *user, struct error *error) must_check;

/* Begins an operation. Must not be called while another one is under way, except with OP_KILL, which cancels that. */
void pgctl_operate(struct pgctl *pgctl, const struct operation *operation);

/* Says which slots to keep from now on, and which members pg_hba.conf admits. */
void pgctl_keep_slots(struct pgctl *pgctl, const struct slots *slots);

/* Writes changed settings, and has PostgreSQL load them. A notice names each parameter that takes effect at the next
 * start only. `config` is malloc'ed, and belongs to pgctl from now on. */
status pgctl_reload(struct pgctl *pgctl, struct config *config, struct error *error) must_check;

/* The last reload had the cluster's settings of this index. The facts tell whether they need a restart. */
void pgctl_check_settings(struct pgctl *pgctl, uint64_t index);

/* Replaces damaged files of ttorch (facts.damaged) after an operator has asked for it. Sound files stay.
 * The new pledge is for `epoch`, the newest one that the damaged pledge can have named. The new label has `data_id` and
 * `ticket`, as they are recorded. With a `data_id` of 0 nobody knows them: then the data directory counts as broken,
 * and is cloned anew. */
status pgctl_repair(struct pgctl *pgctl, uint32_t epoch, uint32_t data_id, uint64_t ticket,
                    struct error *error) must_check;

/* `keep`: the guard and PostgreSQL go on, for the next daemon. Otherwise the guard ends, and kills a PostgreSQL that
 * still runs: stop it before. `closed` may be NULL. */
void pgctl_close(struct pgctl *pgctl, bool keep, void (*closed)(void *user), void *user);
