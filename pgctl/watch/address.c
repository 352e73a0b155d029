#include "pgctl/watch/address.h"

#include <stdio.h>
#include <string.h>

#include "base/str.h"
#include "net/sql.h"
#include "pgctl/state/internal.h"

#define CHECK_MS 5000

static void on_checked(void *user, const struct child_result *result) {
    struct pgctl *pgctl = user;
    struct facts *facts = &pgctl->facts;
    struct error error = {""};
    char found[64] = "";
    bool answers = child_succeeded(result, &error) == OK && sscanf(result->output, "%63s", found) == 1;
    facts->is_reached = answers && strcmp(found, pgctl->config->member) == 0;
    if (answers)
        (void)error_set(&error, "the PostgreSQL there belongs to %s", found);
    snprintf(facts->not_reached, sizeof facts->not_reached,
             "its settings file names %.45s:%u, but it cannot be reached there: %.75s",
             pgctl->config->members[pgctl->config->self].postgres_host, pgctl->config->postgresql.port, error.text);
    pgctl_look_soon(pgctl);
}

/* In a child, as libpq resolves names by blocking. */
void address_check(struct pgctl *pgctl) {
    char program[PATH_MAX], conninfo[1024];
    struct upstream ours = {.port = pgctl->config->postgresql.port, .tls = pgctl->config->replication.tls};
    struct error error;
    if (pgctl->address_checker != NULL || !pgctl->probe.answered)
        return;
    snprintf(ours.host, sizeof ours.host, "%s", pgctl->config->members[pgctl->config->self].postgres_host);
    pgconf_conninfo(conninfo, sizeof conninfo, pgctl->config, pgctl->pgpass_path, &ours, NULL, NULL);
    str_append(conninfo, sizeof conninfo, " replication=true");
    const char *const argv[] = {pgctl_program(pgctl, "psql", program),
                                "-XAtq",
                                "--no-password",
                                "-d",
                                conninfo,
                                "-c",
                                "SHOW cluster_name",
                                NULL};
    struct child_config config = {.argv = argv,
                                  .variable = sql_program_variable(argv[0]),
                                  .deadline_ms = CHECK_MS,
                                  .ended = on_checked,
                                  .user = pgctl};
    if (child_spawn(&pgctl->address_checker, pgctl->loop, &config, &error) == FAILED)
        pgctl_notice(pgctl, "address: %s", error.text);
}
