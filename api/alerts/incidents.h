/* An incident of PagerDuty stays open until it is resolved, and its cause can end while no ttorchd runs. So each member
 * keeps a file with the open incidents, and after a start resolves those whose cause does not show again. */
#pragma once
#include <uv.h>

#include "api/alerts/alerts.h"

#define INCIDENTS_FILE    "incidents" /* in the data directory; each line is "KIND/MEMBER[ EPOCH]" */
#define INCIDENTS_WAIT_MS 30000       /* so long a cause has to show again, while this member hears the majority */

struct incidents;

/* Reads the file. NULL = out of memory. */
struct incidents *incidents_open(uv_loop_t *loop, const char *directory);
/* To be called after each alerts_look. Another thread writes the file, so a slow disk does not stop the loop. */
void incidents_step(struct incidents *incidents, struct alerts *alerts, const struct view *view, uint64_t now_ms);
void incidents_close(struct incidents *incidents); /* also NULL */
