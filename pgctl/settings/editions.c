#include "pgctl/settings/editions.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/platform/debian.h"
#include "base/platform/layout.h"
#include "base/platform/packages.h"
#include "base/platform/servers.h"
#include "base/sparse.h"
#include "base/str.h"
#include "config/programs.h"
#include "pgctl/host/side_files.h"
#include "pgctl/settings/hba.h"
#include "pgctl/settings/parameters.h"
#include "pgctl/state/internal.h"
#include "postgres/files/features.h"

#define LOOK_EVERY  msec(1000)
#define RETRY_AFTER msec(5000) /* a search for missing programs starts several processes */

/* ---- which version ---- */

/* Returns 0 for the programs of postgresql.bin_directory. Only a directory with this member's label chooses its own
 * version: any other one is replaced by a clone. */
static unsigned find_wanted(const struct config *config, unsigned of_cluster) {
    const char *directory = config->postgresql.data_directory;
    struct datadir data;
    if (of_cluster == 0 && !side_exists(config))
        return 0;
    unsigned own = layout_read_major(directory);
    if (own == of_cluster || version_find(own) == NULL)
        return of_cluster;
    datadir_look(&data, directory, config->member, version_find(own));
    return data.data_id != 0 || data.label_damaged ? own : of_cluster;
}

static status set_programs(struct config *config, unsigned major, struct error *error) {
    char found[sizeof config->postgresql.bin_directory];
    if (major == 0)
        return OK;
    if (programs_find_major(config, major, found, sizeof found, error) != OK)
        return FAILED;
    memcpy(config->postgresql.bin_directory, found, sizeof found);
    return OK;
}

status editions_choose_programs(struct config *config, struct error *error) {
    unsigned noted = programs_read_note(config, NULL);
    return set_programs(config, find_wanted(config, noted), NULL) == OK ? OK : set_programs(config, noted, error);
}

/* ---- an edition ---- */

/* One parameter that PostgreSQL does not know would make it ignore all settings of ttorch, too. */
static void leave_out_faults(struct edition *edition, bool is_upgraded) {
    const char *file = edition->config->file;
    struct parameter_fault fault;
    while (parameters_take_out_fault(edition->config, &fault))
        problem_add(&edition->refused, "parameter", PROBLEM_WARNING,
                    STR_FORMAT("%s +%u %.60s; then %s", packages_name_editor(), fault.line, file,
                               service_advise("reload", file).text),
                    "ignoring parameter %.60s: %.120s", fault.name, fault.what);
    if (!is_upgraded) /* each member has tried the cluster's settings before they were recorded */
        return;
    auto_free char *text = rejected_collect(edition->config, SOURCE_DOCUMENT);
    /* PostgreSQL's start reports any other fault. */
    (void)!rejected_find(&edition->of_document, text, edition->config->postgresql.bin_directory, NULL);
    EACH_ITEM(const struct rejected_parameter, each, edition->of_document.list, edition->of_document.count)
        problem_add(&edition->refused, "parameter", PROBLEM_WARNING, STR_FORMAT("ttorch config unset %s", each->name),
                    "ignoring parameter %.60s with PostgreSQL %u: %.100s", each->name, edition->server_version / 10000,
                    each->what);
}

static status check_programs(const struct config *config, unsigned *ret_version, struct error *error) {
    for (const char *const *name = postgresql_programs; *name != NULL; name++) {
        const char *path = STR_FORMAT("%s/%s", config->postgresql.bin_directory, *name);
        if (access(path, X_OK) != 0)
            return error_set(error, "%s: %s", path, strerror(errno));
    }
    return version_of_programs(ret_version, config->postgresql.bin_directory, error);
}

static void forget_edition(struct edition *edition) {
    free(edition->config);
    *edition = (struct edition){0};
}

static status make_edition(struct edition *edition, const struct config *given, unsigned major, struct error *error) {
    forget_edition(edition);
    edition->config = sparse_clone(given, sizeof *given);
    if (set_programs(edition->config, major, error) != OK ||
        check_programs(edition->config, &edition->server_version, error) != OK) {
        forget_edition(edition);
        return FAILED;
    }
    leave_out_faults(edition, major != 0);
    return OK;
}

static void forget_next(struct editions *editions) {
    forget_edition(&editions->next);
    free(editions->next_settings);
    editions->next_settings = NULL;
}

static void use_next(struct pgctl *pgctl) {
    struct editions *editions = &pgctl->editions;
    free(pgctl->config);
    pgctl->config = editions->next.config;
    editions->next.config = NULL;
    pgctl->server_version = editions->next.server_version;
    pgctl->refused = editions->next.refused;
    editions->of_document = editions->next.of_document;
    forget_next(editions);
    pgctl->version = version_find(pgctl->server_version / 10000);
    pgctl_lend(pgctl);
    sql_set_major(pgctl->version->major);
    STR_SET(pgctl->session_options, SESSION_OPTIONS_OF_SUPERUSER " -c pgaudit.log=none%s%s",
            pg_has(pgctl->version->major, PG_TRANSACTION_TIMEOUT) ? " -c transaction_timeout=0" : "",
            pg_has(pgctl->version->major, PG_LOGIN_TRIGGERS) ? " -c event_triggers=off" : "");
}

status editions_load(struct pgctl *pgctl, struct config *given, struct error *error) {
    struct editions *editions = &pgctl->editions;
    struct edition *next = &editions->next;
    free(editions->given);
    editions->given = given;
    forget_next(editions);
    if (pgctl->config == NULL) {
        editions->major = editions->noted = programs_read_note(given, NULL);
        /* A member that has missed the switch needs no programs for its former data directory. */
        unsigned wanted = find_wanted(given, editions->major);
        if (make_edition(next, given, wanted, error) != OK &&
            (wanted == editions->major || make_edition(next, given, editions->major, NULL) != OK))
            return FAILED;
    } else {
        next->config = sparse_clone(given, sizeof *given);
        STR_SET(next->config->postgresql.bin_directory, "%s", pgctl->config->postgresql.bin_directory);
        next->server_version = pgctl->server_version;
        leave_out_faults(next, editions->major != 0 || side_exists(given));
    }
    use_next(pgctl);
    return OK;
}

void editions_free(struct editions *editions) {
    forget_next(editions);
    free(editions->given);
}

/* ---- a change of version ---- */

static status make_next(struct editions *editions, unsigned major, struct error *error) {
    if (editions->next.config != NULL && editions->next.server_version / 10000 == major)
        return OK;
    forget_next(editions);
    return make_edition(&editions->next, editions->given, major, error);
}

status editions_prepare(struct pgctl *pgctl, unsigned major, struct error *error) {
    struct editions *editions = &pgctl->editions;
    if (make_next(editions, major, error) != OK)
        return FAILED;
    char *text = rejected_collect(editions->given, SOURCE_FILES | SOURCE_ALTERED);
    if (editions->next_settings == NULL || strcmp(editions->next_settings, text) != 0)
        /* PostgreSQL's start reports any other fault. */
        (void)!rejected_find(&editions->of_next, text, editions->next.config->postgresql.bin_directory, NULL);
    free(editions->next_settings);
    editions->next_settings = text;
    return OK;
}

static void write_note(struct pgctl *pgctl) {
    struct editions *editions = &pgctl->editions;
    if (editions->major == editions->noted || editions->major != pgctl->version->major)
        return;
    if (programs_write_note(pgctl->config, editions->major, NULL) == OK)
        editions->noted = editions->major;
    else
        editions->look_due = time_now() + RETRY_AFTER;
}

void editions_update(struct pgctl *pgctl) {
    struct editions *editions = &pgctl->editions;
    struct error error;
    if (editions->given == NULL || !pgctl->guard_state.connected || pgctl->guard_state.server != GUARD_DOWN)
        return;
    unsigned wanted = find_wanted(pgctl->config, editions->major);
    editions->missing.count = 0;
    if (wanted == 0 || wanted == pgctl->version->major)
        return;
    if (make_next(editions, wanted, &error) != OK) {
        problem_add(&editions->missing, "programs", PROBLEM_NO_TAKEOVER, packages_install_server(wanted).text,
                    "this member needs PostgreSQL %u: %.140s", wanted, error.text);
        editions->look_due = time_now() + RETRY_AFTER;
        return;
    }
    use_next(pgctl);
    pgctl_notice(pgctl, "using PostgreSQL %u in %s", wanted, pgctl->config->postgresql.bin_directory);
    write_note(pgctl);
    pgctl_look_at_data(pgctl);
}

/* A purge of the old package drops its clusters, with the data directories that they name. */
static void protect_from_purge(struct pgctl *pgctl) {
    struct editions *editions = &pgctl->editions;
    struct server former;
    editions->former.count = 0;
    if (editions->major == 0)
        return;
    bool is_upgrading = pgctl->slots.wanted.is_upgrading || side_exists(pgctl->config);
    debian_hide_former_clusters(pgctl->config->postgresql.data_directory, is_upgrading);
    if (!servers_find_former(&former, pgctl->config->postgresql.data_directory))
        return;
    problem_add(&editions->former, "programs", PROBLEM_WARNING,
                is_upgrading ? "ttorch upgrade status # keep the old packages until the upgrade is finished"
                             : servers_advise_forgetting(&former).text,
                "Debian's cluster %.50s still names our data directory: purging its package would delete the data",
                former.name);
}

/* A way back or a restore has kept the access rules of a newer version. */
static void warn_of_newer_rules(struct pgctl *pgctl) {
    struct error error;
    if (pgctl->editions.major != 0 &&
        hba_versions_check(pgctl->config->postgresql.data_directory, pgctl->version->major, &error) != OK)
        problem_add(&pgctl->editions.former, "newer_rule", PROBLEM_CRITICAL, "rewrite that rule",
                    "a rule has no effect: %.150s", error.text);
}

void editions_look(struct pgctl *pgctl) {
    struct editions *editions = &pgctl->editions;
    if (editions->given == NULL || time_now() < editions->look_due || pgctl_is_in_a_hurry(pgctl) ||
        pgctl->op.writes_nothing)
        return;
    editions->look_due = time_now() + LOOK_EVERY;
    editions_update(pgctl);
    write_note(pgctl);
    protect_from_purge(pgctl);
    warn_of_newer_rules(pgctl);
    unsigned of_side =
        pgctl->facts.has_side ? layout_read_major(side_path(pgctl->config, SIDE_DATA, (char[PATH_MAX]){""})) : 0;
    if (of_side != 0 && of_side != pgctl->version->major && editions_prepare(pgctl, of_side, NULL) != OK)
        editions->look_due = time_now() + RETRY_AFTER;
}
