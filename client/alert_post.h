/* The task that sends one message to alerts.webhook. A ttorchd of release 0.4 starts it as `ttorch alert --post`. */
#pragma once

/* Sends its standard input. It reads the URL and the headers from descriptor 3, as api/alerts/webhook.h writes them.
 * The last line of its stderr is the HTTP status or the error. Returns the exit status. */
int alert_post(void);
