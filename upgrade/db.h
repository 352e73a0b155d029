/* Opens the sessions of the tasks of an upgrade. These calls wait. */
#pragma once
#include <libpq-fe.h>
#include <limits.h>
#include <stdint.h>

#include "base/error.h"
#include "postgres/db.h"

/* All objects of an upgrade in a database lie in this schema or have this name. The names of its slots begin with
 * UPGRADE_SLOT. The .sql files spell both names out. */
#define UPGRADE_NAME "ttorch_upgrade"

#define UPGRADE_SLOT "ttorch__upgrade"

/* A PostgreSQL on this host. */
struct pg_server {
    unsigned major;
    unsigned port;
    const char *user; /* the superuser */
    char socket_directory[PATH_MAX], data_directory[PATH_MAX], programs[PATH_MAX];
};

/* Logs in as the superuser; NULL after an error. In this session no trigger fires, except those with ENABLE ALWAYS or
 * ENABLE REPLICA, so it can run DDL during an upgrade. Its commits wait for no standby, its texts are UTF-8 unless the
 * database has SQL_ASCII, and it prints no notices. */
PGconn *db_connect(const struct pg_server *server, const char *database, struct error *error);

/* A database that accepts connections, with a session on each server that was asked for; else NULL. */
struct database {
    char name[64];
    uint32_t oid; /* on `live`; pg_upgrade keeps it */
    PGconn *live, *side;
};

struct databases {
    unsigned count;
    struct database *list; /* in the order of their OIDs */
};

/* Lists the databases of `live`, without sessions. */
status databases_list(struct databases *databases, const struct pg_server *live, struct error *error) must_check;
/* Lists the databases of `live`, and logs in to each. `side` may be NULL. After a failure there is nothing to close. */
status databases_open(struct databases *ret_databases, const struct pg_server *live, const struct pg_server *side,
                      struct error *error) must_check;
void databases_close(struct databases *databases);
#define EACH_DATABASE(each, databases) \
    for (struct database *each = (databases)->list; each < (databases)->list + (databases)->count; each++)
