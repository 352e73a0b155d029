/* Runs as the user who will run ttorchd, and changes nothing. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/lookalike.h"
#include "base/platform/servers.h"
#include "base/process/subprocess.h"
#include "base/sparse.h"
#include "base/str.h"
#include "config/hba.h"
#include "pgctl/settings/parameters.h"
#include "pgctl/state/internal.h"
#include "postgres/log/log_cause.h"

struct checker {
    const struct config *config;
    pgctl_complaint *complain;
    void *user;
};

/* A wrong word may look right, if it came from a web page or a word processor. */
__attribute__((format(printf, 2, 3))) static void complain(const struct checker *checker, const char *format, ...) {
    char text[ERROR_TEXT_MAX];
    struct lookalike found;
    STR_FORMAT_ARGUMENTS(text, sizeof text, format);
    if (lookalike_find(text, strlen(text), &found))
        str_append(text, sizeof text, " (it contains %s, U+%04X)", found.name, found.code);
    checker->complain(checker->user, text);
}

/* NULL if a program is missing, or PostgreSQL is of a version that ttorch does not know. */
static const struct version *check_programs(const struct checker *checker) {
    unsigned missing = 0, server_version = 0;
    struct error error;
    for (const char *const *name = postgresql_programs; *name != NULL; name++) {
        const char *path = STR_FORMAT("%s/%s", checker->config->postgresql.bin_directory, *name);
        if (access(path, X_OK) == 0)
            continue;
        missing++;
        complain(checker,
                 "postgresql.bin_directory: %s: %s: install PostgreSQL's server and client programs, or name the "
                 "directory that has them",
                 path, strerror(errno));
    }
    if (missing == 0 &&
        version_of_programs(&server_version, checker->config->postgresql.bin_directory, &error) == FAILED)
        complain(checker, "postgresql.bin_directory: %s", error.text);
    return server_version != 0 ? version_find(server_version / 10000) : NULL;
}

static void check_data(const struct checker *checker, const struct version *version) {
    const char *directory = checker->config->postgresql.data_directory;
    struct datadir data;
    struct stat at;
    datadir_look(&data, directory, checker->config->member, version);
    if (data.state == DATA_REFUSED)
        complain(checker, "postgresql.data_directory: %s", data.refused);
    else if (data.state == DATA_COMPLETE && data.data_id == 0 && !datadir_has_settings(directory))
        complain(checker, "postgresql.data_directory: %s %s", directory, DATADIR_LACKS_SETTINGS);
    if (data.state != DATA_EMPTY && stat(directory, &at) == 0 && (at.st_mode & 027) != 0)
        complain(checker, "postgresql.data_directory: %s has mode %04o, which PostgreSQL refuses: chmod 0700 %s",
                 directory, (unsigned)at.st_mode & 07777, SHELL_WORD(directory));
}

/* PostgreSQL itself says which parameters it takes. */
static void check_parameters(const struct checker *checker) {
    struct parameter_fault fault;
    auto_free struct config *copy = sparse_clone(checker->config, sizeof *copy);
    while (parameters_take_out_fault(copy, &fault))
        if (fault.line > 0)
            complain(checker, "line %u: postgresql.parameters.%s: %s", fault.line, fault.name, fault.what);
        else
            complain(checker, "postgresql.parameters.%s: %s", fault.name, fault.what);
}

/* The same of the files in the data directory, which people edit: at its next start PostgreSQL would end by them. */
static void check_settings_files(const struct checker *checker) {
    char text[16384], *rest = text;
    const char *program = STR_FORMAT("%s/postgres", checker->config->postgresql.bin_directory);
    subprocess_ask(
        (const char *const[]){program, "-C", "data_directory", "-D", checker->config->postgresql.data_directory, NULL},
        STREAM_KEPT, text, sizeof text, NULL);
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *words = log_find_message(line, LABEL_LOG);
        if (words != NULL && strstr(words, "skipping missing") == NULL)
            complain(checker, "%s", words);
    }
}

static void check_strangers(const struct checker *checker) {
    const struct config *config = checker->config;
    struct stranger stranger;
    struct error error;
    stranger_in_directory(&stranger, config->postgresql.data_directory, config->postgresql.bin_directory, true);
    if (stranger.pid != 0)
        complain(checker,
                 "postgresql.data_directory: PostgreSQL runs in %s, and ttorch did not start it (process %d%s%s): %s",
                 config->postgresql.data_directory, (int)stranger.pid, stranger.unit[0] != '\0' ? ", " : "",
                 stranger.unit, stranger.command);
    else if (port_is_free(config->postgresql.listen_addresses, config->postgresql.port,
                          config->postgresql.socket_directory, config->postgresql.bin_directory, &error) == FAILED)
        complain(checker, "members.%s.postgres: %s", config->member, error.text);
}

static void check_hba(const struct checker *checker) {
    const struct config_lines *lines = &checker->config->postgresql.hba;
    struct error error;
    for (unsigned i = 0; i < lines->count; i++)
        if (hba_check(lines->list[i], &error) == FAILED)
            complain(checker, "postgresql.hba: \"%.200s\": %s", lines->list[i], error.text);
}

static void check_all(const struct config *config, pgctl_complaint *complain_now, pgctl_complaint *warn, void *user) {
    struct checker checker = {config, complain_now, user};
    char at_boot[REASON_MAX_LENGTH + 1];
    const struct version *version = check_programs(&checker);
    if (version != NULL) {
        check_data(&checker, version);
        check_parameters(&checker);
    }
    if (version != NULL && datadir_has_settings(config->postgresql.data_directory))
        check_settings_files(&checker);
    check_hba(&checker);
    /* ttorch-guard holds this lock while it runs. A running PostgreSQL is then ttorch's, and no conflict. */
    if (!file_is_locked(STR_FORMAT("%s/postgresql/guard.sock.lock", config->data_directory)))
        check_strangers(&checker);
    const struct server_place place = {config->postgresql.data_directory, config->postgresql.listen_addresses,
                                       config->postgresql.socket_directory, config->postgresql.port};
    servers_warn_of_boot(&place, true, at_boot, sizeof at_boot);
    if (at_boot[0] != '\0')
        warn(user, at_boot);
}

void pgctl_check(const struct config *config, pgctl_complaint *complain_now, pgctl_complaint *warn, void *user) {
    auto_free struct config *used = sparse_clone(config, sizeof *config);
    struct error error;
    if (editions_choose_programs(used, &error) == OK)
        check_all(used, complain_now, warn, user);
    else
        complain_now(user, STR_FORMAT("postgresql.bin_directory: %s. %s", error.text, error.hint));
}
