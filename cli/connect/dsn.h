/* A libpq connection string for the cluster. */
#pragma once
#include "cli/common/cluster_status.h"

/* An independent copy is read-only by default once the clients of its original can reach it. */
#define DSN_OPTIONS_OF_COPY "-cdefault_transaction_read_only=off"

struct dsn {
    const char *session;         /* target_session_attrs */
    const char *database, *user; /* NULL: not in the string */
    const char *name;            /* of a program that gives itself none; NULL: not in the string */
};

/* All data members of /v1/status in their order. malloc'ed, the caller frees it. */
status dsn_text(const struct cluster_status *cluster, const struct dsn *dsn, char **ret_text,
                struct error *error) must_check;
