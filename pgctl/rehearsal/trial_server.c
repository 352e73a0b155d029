/* PostgreSQL shows the mistakes of pg_hba.conf before it loads the file, but only of that very file. So the lines on
 * trial stand at its end for some milliseconds, behind lines that refuse everybody: should somebody have PostgreSQL
 * reload just then, nothing changes. Whatever writes ttorch's lines there removes them, too. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/machine.h"
#include "base/str.h"
#include "config/hba.h"
#include "net/row.h"
#include "pgctl/rehearsal/rehearse.h"
#include "pgctl/rehearsal/trial.h"
#include "pgctl/rehearsal/trial_server.sql.h"
#include "pgctl/settings/hba.h"
#include "pgctl/settings/text.h"
#include "pgctl/state/services.h"
#include "postgres/files/features.h"
#include "postgres/files/names.h"

#define ASK_MS 5000

static const struct {
    const char *name, *file, *view, *parsed, *guard; /* `parsed`: a column that is null if the line is wrong */
} files[TRIAL_FILES] = {
    [TRIAL_HBA] = {"pg_hba", PG_HBA_CONF, "pg_hba_file_rules", "type", TRIAL_GUARD},
    [TRIAL_IDENT] = {"pg_ident", PG_IDENT_CONF, "pg_ident_file_mappings", "map_name", ""},
};

static void try_next_file(struct trial *trial);

/* ---- the outcome ---- */

static void forget(struct trial *trial) {
    for (char **word = trial->argv; word != NULL && *word != NULL; word++)
        free(*word);
    free(trial->argv);
    free(trial->names);
    free(trial->known);
    free(trial->values);
    for (unsigned i = 0; i < TRIAL_FILES; i++)
        free(trial->lines[i]);
    session_free(trial->session);
    *trial = (struct trial){.rehearsal = trial->rehearsal, .child = trial->child};
}

void trial_end(struct trial *trial, const char *fault) {
    trial->rehearsal->facts->tried = trial->index;
    trial->rehearsal->facts->tried_restarts = trial->restarts;
    trial->rehearsal->facts->tried_lowers = trial->lowers;
    memcpy(trial->rehearsal->facts->tried_overridden, trial->overridden,
           sizeof trial->rehearsal->facts->tried_overridden);
    STR_SET(trial->rehearsal->facts->tried_fault, "%.150s", fault);
    forget(trial);
    pgctl_tell_facts(trial->rehearsal->pgctl);
}

void trial_close(struct trial *trial) {
    child_cancel(&trial->child);
    forget(trial);
}

/* ---- the file ---- */

static unsigned count_lines(const char *text) {
    unsigned lines = 0;
    for (; *text != '\0'; text++)
        lines += *text == '\n';
    return lines;
}

/* Until they are recorded, the lines of pg_ident.conf belong to a map that nobody uses. */
static void print_lines(FILE *out, enum trial_file file, const char *lines) {
    const char *prefix = file == TRIAL_IDENT ? "ttorch_trial" : "";
    for (const char *at = lines; *at != '\0'; at += *at == '\n') {
        if (file == TRIAL_IDENT)
            at += strcspn(at, " \t\n");
        int length = (int)strcspn(at, "\n");
        fprintf(out, "%s%.*s\n", prefix, length, at);
        at += length;
    }
}

/* With NULL for `lines` the file is again as it was. */
static status write_file(struct trial *trial, const char *lines, struct error *error) {
    const char *path =
        STR_FORMAT("%s/%s", trial->rehearsal->config->postgresql.data_directory, files[trial->file].file);
    auto_free char *text = NULL;
    const struct file_options options = file_options_of(path);
    auto_free char *before = file_read(path);
    if (before == NULL)
        return error_set(error, "%s cannot be read", path);
    auto_free char *kept = text_without(before, TRIAL_BEGIN, MANAGED_END, NULL);
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(kept, out);
    if (lines != NULL) {
        fprintf(out, "%s" TRIAL_BEGIN "\n%s", kept[0] != '\0' && kept[strlen(kept) - 1] != '\n' ? "\n" : "",
                files[trial->file].guard);
        fflush(out);
        trial->first_line = count_lines(text) + 1;
        print_lines(out, trial->file, lines);
        fputs(MANAGED_END "\n", out);
    }
    fclose(out);
    return strcmp(text, before) != 0 ? file_replace(path, &options, text, error) : OK;
}

static const char *line_at(const char *lines, unsigned number) {
    while (number-- > 0 && strchr(lines, '\n') != NULL)
        lines = strchr(lines, '\n') + 1;
    return lines;
}

static void file_tried(void *user, const PGresult *result, const struct error *error) {
    struct trial *trial = user;
    struct error ignored; /* the lines change nothing, and go with the next change of the file */
    (void)!write_file(trial, NULL, &ignored);
    if (result == NULL) {
        trial_end(trial, error->text);
        return;
    }
    if (PQntuples(result) == 0) {
        trial->file++;
        try_next_file(trial);
        return;
    }
    unsigned number = (unsigned)row_number(result, 0, "line_number");
    const char *line = line_at(trial->lines[trial->file], number > trial->first_line ? number - trial->first_line : 0);
    int shown = (int)(strcspn(line, "\n") < 50 ? strcspn(line, "\n") : 50);
    trial_end(trial, STR_FORMAT("%s: %.90s in \"%.*s\"", files[trial->file].name, row_text(result, 0, "mistake"), shown,
                                line));
}

static void try_file(struct trial *trial) {
    struct error error;
    if (write_file(trial, trial->lines[trial->file], &error) == FAILED) {
        trial_end(trial, error.text);
        return;
    }
    sql_owned char *sql = TRIAL_SERVER_WRONG_LINE_SQL(files[trial->file].view, files[trial->file].parsed,
                                                      STR_FORMAT("%u", trial->first_line));
    session_ask(trial->session, sql, ASK_MS, file_tried, trial);
}

/* The databases and roles of a line can be in a file, "@NAME", without which PostgreSQL does not start. */
static status check_listed_files(const char *line, const char *data_directory, struct error *error) {
    struct hba_field fields[HBA_FIELDS_MAX];
    unsigned count = hba_split(line, fields);
    for (unsigned i = 1; i < count && i <= 2; i++) {
        char names[4096], *rest;
        STR_SET(names, "%.*s", (int)fields[i].length, fields[i].begin);
        if (strchr(names, '"') != NULL) /* quotes can hide a separator, and make "@" an ordinary character */
            continue;
        for (const char *name = strtok_r(names, ", \t", &rest); name != NULL; name = strtok_r(NULL, ", \t", &rest)) {
            const char *path = STR_FORMAT("%s/%s", name[1] == '/' ? "" : data_directory, name + 1);
            if (name[0] == '@' && name[1] != '\0' && access(path, R_OK) != 0)
                return error_set(error, "could not open %s: %s", name + 1, strerror(errno));
        }
    }
    return OK;
}

/* A server that does not answer reads them at its next start, so ttorch judges them itself. */
static bool has_fault(const struct trial *trial, char *ret_fault, size_t size) {
    enum trial_file file = trial->file;
    const char *lines = trial->lines[file], *data_directory = trial->rehearsal->config->postgresql.data_directory;
    struct error error = {"it needs the name of a map, a system user and a role"};
    struct hba_field fields[HBA_FIELDS_MAX];
    char line[4096];
    for (const char *at = lines; *at != '\0'; at = str_next_line(at)) {
        STR_SET(line, "%.*s", (int)strcspn(at, "\n"), at);
        if (file == TRIAL_HBA ? hba_check(line, &error) == OK && check_listed_files(line, data_directory, &error) == OK
                              : hba_split(line, fields) == 3)
            continue;
        str_print(ret_fault, size, "%s: \"%.50s\": %.90s", files[file].name, line, error.text);
        return true;
    }
    return false;
}

static void try_next_file(struct trial *trial) {
    char fault[160];
    for (; trial->file < TRIAL_FILES; trial->file++) {
        if (trial->lines[trial->file][0] == '\0')
            continue;
        if (trial->session != NULL &&
            (trial->file != TRIAL_IDENT || pg_has(trial->rehearsal->version->major, PG_IDENT_VIEW))) {
            try_file(trial);
            return;
        }
        if (has_fault(trial, fault, sizeof fault)) {
            trial_end(trial, fault);
            return;
        }
    }
    trial_end(trial, "");
}

/* ---- parameters ---- */

static void parameters_tried(void *user, const PGresult *result, const struct error *error) {
    struct trial *trial = user;
    if (result == NULL) {
        trial_end(trial, error->text);
        return;
    }
    trial->restarts = row_bool(result, 0, "restarts");
    trial->lowers = row_bool(result, 0, "lowers");
    if (row_is_null(result, 0, "mistake"))
        try_next_file(trial);
    else
        trial_end(trial, row_text(result, 0, "mistake"));
}

void trial_ask_server(struct trial *trial) {
    trial->file = TRIAL_HBA;
    if (pgctl_server_running(trial->rehearsal->pgctl) && trial->rehearsal->probe->answered &&
        !pgctl_server_is_untouched(trial->rehearsal->pgctl))
        trial->session = pgctl_session(trial->rehearsal->pgctl, false);
    if (trial->session == NULL || trial->values[0] == '\0') {
        try_next_file(trial);
        return;
    }
    sql_owned char *sql =
        TRIAL_SERVER_PARAMETERS_SQL(trial->values, minimum_name(0), minimum_name(1), minimum_name(2), minimum_name(3),
                                    minimum_name(4), STR_FORMAT("%" PRIu64, machine_read().memory_bytes));
    session_ask(trial->session, sql, ASK_MS, parameters_tried, trial);
}
