/* A PostgreSQL that runs on this host without ttorch, which `ttorch init` or `ttorch join` may take over. */
#pragma once
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/error.h"
#include "base/limits.h"

#define RUNNING_TEXT_MAX 16384
#define RUNNING_USER     "postgres" /* its superuser, as whom ttorchd logs in, too */

struct running {
    char data_directory[PATH_MAX_LENGTH + 1];
    char config_file[PATH_MAX_LENGTH + 1], hba_file[PATH_MAX_LENGTH + 1], ident_file[PATH_MAX_LENGTH + 1];
    char socket_directory[PATH_MAX_LENGTH + 1];
    char more_sockets[512];             /* other directories with a socket: "/a, /b" */
    char programs[PATH_MAX_LENGTH + 1]; /* their directory; "" = this process cannot see it */
    uint16_t port;
    pid_t pid;
    unsigned server_version; /* as 150020 */
    bool standby, streams;
    char upstream[HOST_MAX_LENGTH + 1], slot[64]; /* of a standby that streams */
    char primary_conninfo[1024];
    char system_identifier[24];
    char listen_addresses[256];
    char size[32], since[32];          /* for people */
    char standbys[256];                /* those that stream from it: "10.0.0.2, 10.0.0.3" */
    char names[256];                   /* synchronous_standby_names */
    bool tls;                          /* ssl is on */
    char parameters[RUNNING_TEXT_MAX]; /* that ttorch would set otherwise, as YAML: "wal_level: \"logical\", ..." */
    char hba[RUNNING_TEXT_MAX];        /* lines for replication, which ttorch would reject otherwise, as YAML */
};

/* The data directory of the PostgreSQL that listens on that port; "" = there is none. */
void running_on_port(unsigned port, char ret_data_directory[static PATH_MAX_LENGTH + 1]);
/* Finds a living process with that name, and with `argument` unless that is NULL; 0 = there is none. */
pid_t running_find_process(const char *name, const char *argument);
/* Returns the parent of that postmaster if it is a ttorch-guard, otherwise 0. */
pid_t running_guard_of(pid_t postmaster);
/* Somebody's postmaster runs in that data directory. */
bool running_is_up(const char *data_directory);
/* Reads only its process, port and socket, which is enough for running_ask. FAILED: none runs there. */
status running_locate(struct running *ret_running, const char *data_directory) must_check;
/* `wanted` is its name, such as 15/main or postgresql-17, or a data directory. FAILED: ttorch cannot take it over, for
 * a reason that the error tells together with what to type. */
status running_find(struct running *ret_running, const char *wanted, const char *user, struct error *error) must_check;
/* Not only for this host. */
bool running_listens(const struct running *running);
/* "PostgreSQL 15 "main" runs on port 5432: 42 GB, since 12 October, 10.0.0.2 streams from it." */
void running_print(const struct running *running, const char *name);
/* ALTER SYSTEM: the server writes it into postgresql.auto.conf. */
status running_set(const struct running *running, const char *user, const char *name, const char *value,
                   struct error *error) must_check;
/* One question to it as its superuser: the first column of the first row. */
status running_ask(const struct running *running, const char *user, const char *sql, char *ret_text, size_t size,
                   struct error *error) must_check;
