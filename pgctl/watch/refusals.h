/* Why PostgreSQL refused a login, and the command that lets the next one in. */
#pragma once
#include <stdbool.h>
#include <stddef.h>

/* `message` is what stands behind "FATAL:  " in PostgreSQL's log. False: it is about something else. The remedy is
 * "" if the client is more likely wrong than the server, as with a wrong password or name. */
bool refusal_read(const char *message, char *ret_remedy, size_t size);

#define RETRY_ROLES 4

/* After a failed authentication over TLS, libpq tries again without TLS. A line with hostssl rejects that, and
 * PostgreSQL then blames pg_hba.conf. These roles can still make such second tries; the newest comes first. */
struct retries {
    struct retry {
        char role[66];    /* in quotes */
        char reason[120]; /* of the first try */
        unsigned count;
    } list[RETRY_ROLES];
};

/* Takes each refusal in turn. For a second try, returns true, and the reason of the first with the client's address. */
bool refusal_is_retry(struct retries *retries, const char *message, char *ret_reason, size_t size);
