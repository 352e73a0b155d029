/* What the maintenance window does, and when it may. The coordinator and the status both follow these rules. */
#pragma once
#include "model/view.h"

#define PROTOCOL_OF_WINDOWS 4 /* release 0.6.0 */

/* A host's turn, and the wait for a healthy cluster after it. A large server needs ten minutes to boot. */
#define WINDOW_TURN_MAX_MS (15 * 60000u)

enum window_work { WORK_NONE, WORK_RESTART, WORK_REBOOT };

/* Returns the job of the window; NULL if there is none. */
const Job *window_find_job(const Topology *topology);
/* What the window would do to this member, by the member's last observation. */
enum window_work window_find_work(const Topology *topology, const Member *member, const Observation *seen);
bool window_has_work(const struct view *view);
/* Whether a restart of PostgreSQL solves problems of this kind. */
bool window_solves_problem(const char *kind);
/* Whether the cluster can spare any one member now. FAILED says why not. It does not look at backups. */
status window_check_cluster(const struct view *view, struct error *why) must_check;
bool window_has_failed(const struct view *view);
/* Whether pending restarts need no alert: a window will do them, or the alert about its failure stands for them. */
bool window_covers_restarts(const struct view *view);
