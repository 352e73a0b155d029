/* `ttorch alert --post`: ttorchd runs this for each message to alerts.webhook, so that it needs no curl on the host. */
#pragma once

/* Sends its standard input. It reads the URL and the headers from descriptor 3, as api/alerts/webhook.h writes them.
 * The last line of its stderr is the HTTP status or the error. Returns the exit status. */
int alert_post(void);
