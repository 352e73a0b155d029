#include "cli/adopt/unused.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"
#include "base/subprocess.h"
#include "cli/common/run.h"
#include "net/sql.h"

/* What PostgreSQL makes itself has smaller numbers than 16384. */
static const char question[] =
    "SELECT NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_database WHERE oid >= 16384)"
    " AND NOT EXISTS (SELECT FROM pg_roles WHERE oid >= 16384)"
    " AND NOT EXISTS (SELECT FROM pg_tablespace WHERE oid >= 16384)"
    " AND NOT EXISTS (SELECT FROM pg_class WHERE oid >= 16384)"
    " AND NOT EXISTS (SELECT FROM pg_proc WHERE oid >= 16384)"
    " AND NOT EXISTS (SELECT FROM pg_replication_slots)"
    " AND NOT EXISTS (SELECT FROM pg_stat_activity"
    " WHERE backend_type IN ('client backend', 'walsender') AND pid <> pg_backend_pid())";

static bool is_unused(const char *server) {
    char answer[16];
    const struct subprocess asking = {.argv =
                                          (const char *const[]){"runuser", "-u", "postgres", "--", "psql", "--cluster",
                                                                server, "-wXAtc", question, "postgres", NULL},
                                      .output = STREAM_KEPT,
                                      .errors = STREAM_DROPPED,
                                      .kept = answer,
                                      .kept_size = sizeof answer,
                                      .deadline_ms = SUBPROCESS_QUESTION_MS,
                                      .variable = sql_program_variable("psql")};
    return subprocess_run(&asking, NULL) == 0 && strcmp(answer, "t\n") == 0;
}

/* `server` has the form 17/main. */
static status switch_off(const char *server) {
    const char *path = STR_FORMAT("/etc/postgresql/%s/start.conf", server);
    const char *unit = STR_FORMAT("postgresql@%.*s-%s", (int)strcspn(server, "/"), server, strchr(server, '/') + 1);
    return run_program((const char *const[]){"sed", "-i", "s/^auto/manual/", path, NULL}, NULL) == OK
               ? run_program((const char *const[]){"systemctl", "stop", unit, NULL}, NULL)
               : FAILED;
}

static bool starts_at_boot(const char *server) {
    char *text = file_read(STR_FORMAT("/etc/postgresql/%s/start.conf", server));
    bool starts = text != NULL && (str_starts_with(text, "auto") || strstr(text, "\nauto") != NULL);
    free(text);
    return starts;
}

/* Finds the server that runs on this port; or, unless `running`, a stopped one that starts at boot. For pg_lsclusters
 * all clusters with that port are online when one of them is; the others have no postmaster.pid. A standby is
 * "online,recovery". */
static bool find_server(unsigned port, bool running, char ret_name[static 64]) {
    char list[16384], *rest = list;
    ret_name[0] = '\0';
    if (geteuid() != 0 || subprocess_ask((const char *const[]){"pg_lsclusters", "--no-header", NULL}, STREAM_DROPPED,
                                         list, sizeof list, NULL) != 0)
        return false;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        char version[12], name[48], its_port[8], state[32], data[1024];
        if (sscanf(line, "%11s %47s %7s %31s %*s %1023s", version, name, its_port, state, data) != 5 ||
            strtoul(its_port, NULL, 10) != port)
            continue;
        bool runs = str_starts_with(state, "online") && file_exists(STR_FORMAT("%s/postmaster.pid", data));
        if (runs == running && (runs || starts_at_boot(STR_FORMAT("%s/%s", version, name)))) {
            snprintf(ret_name, 64, "%s/%s", version, name);
            return true;
        }
    }
    return false;
}

status unused_find(unsigned port, char ret_name[static 64]) {
    return find_server(port, true, ret_name) && is_unused(ret_name) ? OK : FAILED;
}

status unused_set_aside(unsigned port, char ret_name[static 64]) {
    return unused_find(port, ret_name) == OK ? switch_off(ret_name) : FAILED;
}

bool unused_starts_at_boot(unsigned port, char ret_name[static 64]) { return find_server(port, false, ret_name); }
