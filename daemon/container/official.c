#include "daemon/container/official.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/str.h"
#include "config/hba.h"
#include "pgctl/settings/hba.h"
#include "postgres/files/features.h"

static struct error password_fault;
static bool has_default_pgdata;
static char *port; /* PGPORT; NULL = not set */

/* ttorch's own programs must not get these, so they wait for the init scripts under other names. */
#define KEPT_NAME(name) STR_FORMAT("FOR_INIT_SCRIPTS_%s", name)
static const char *const of_scripts[] = {"PGUSER", "PGDATABASE",  "PGOPTIONS",
                                         "PGTZ",   "PGDATESTYLE", "PGCLIENTENCODING"};

void official_give_back(void) {
    for (size_t i = 0; i < sizeof of_scripts / sizeof *of_scripts; i++) {
        const char *value = getenv(KEPT_NAME(of_scripts[i]));
        if (value != NULL)
            setenv(of_scripts[i], value, 1);
    }
}

static bool is_default_pgdata(const char *pgdata, const char *of_image) {
    unsigned major = of_image != NULL ? (unsigned)strtoul(of_image, NULL, 10) : 0;
    if (strcmp(pgdata, INNER_VOLUME) == 0)
        return !pg_has(major, PG_IMAGE_OUTER_VOLUME);
    if (major == 0 && sscanf(pgdata, OUTER_VOLUME "/%u", &major) != 1)
        return false;
    return pg_has(major, PG_IMAGE_OUTER_VOLUME) && strcmp(pgdata, STR_FORMAT(OUTER_VOLUME "/%u/docker", major)) == 0;
}

bool official_has_default_pgdata(void) { return has_default_pgdata; }

void official_take(void) {
    const char *pgdata = getenv("PGDATA");
    has_default_pgdata = pgdata != NULL && is_default_pgdata(pgdata, getenv("PG_MAJOR"));
    for (size_t i = 0; i < sizeof of_scripts / sizeof *of_scripts; i++) {
        const char *value = getenv(of_scripts[i]);
        if (value != NULL)
            setenv(KEPT_NAME(of_scripts[i]), value, 1);
    }
    char password[OFFICIAL_VALUE_MAX];
    const char *given = getenv("PGPORT");
    port = given != NULL && given[0] != '\0' ? strdup(given) : NULL;
    if (container_read_official("POSTGRES_PASSWORD", password, &password_fault) == OK)
        (void)!variable_hide("POSTGRES_PASSWORD", &password_fault);
    explicit_bzero(password, sizeof password);
}

/* ---- variables ---- */

static status refuse_unsupported(const struct config *config, struct error *error) {
    const char *wal = getenv("POSTGRES_INITDB_WALDIR");
    if (wal != NULL && wal[0] != '\0')
        return error_set_hint(error, "Remove it; the WAL is then in the data directory.",
                              "POSTGRES_INITDB_WALDIR is not supported");
    if (port != NULL && strtoul(port, NULL, 10) != config->postgresql.port)
        return error_set_hint(error, "Remove it, and write the port into TTORCH_MEMBERS.",
                              "PGPORT is not supported: the list of members has the port %u", config->postgresql.port);
    return OK;
}

static status read_roles(struct official *official, const struct config *config, struct error *error) {
    char user[OFFICIAL_VALUE_MAX];
    if (container_read_official("POSTGRES_USER", user, error) != OK ||
        container_read_official("POSTGRES_DB", official->database, error) != OK)
        return FAILED;
    if (user[0] != '\0' && strcmp(user, config->postgresql.superuser) != 0)
        return error_set_hint(error, "Remove one of them.", "POSTGRES_USER and postgresql.superuser differ");
    if (strcmp(config->postgresql.superuser, config->replication.user) == 0)
        return error_set_hint(error, "Choose another name, or set TTORCH_REPLICATION_USER.",
                              "POSTGRES_USER: \"%s\" is the replication role of the standbys",
                              config->replication.user);
    if (official->database[0] == '\0')
        STR_SET(official->database, "%s", config->postgresql.superuser);
    return OK;
}

static status read_access(struct official *official, bool needs_password, struct error *error) {
    char method[OFFICIAL_VALUE_MAX];
    *error = password_fault;
    if (error->text[0] != '\0' || container_read_official("POSTGRES_PASSWORD", official->password, error) != OK ||
        container_read_official("POSTGRES_HOST_AUTH_METHOD", method, error) != OK)
        return FAILED;
    STR_SET(official->hba_line, HBA_OPEN_START "%s", method[0] != '\0' ? method : "scram-sha-256");
    official->trusts = strcmp(method, "trust") == 0;
    /* The official image trusts every user of the socket, which other containers can share. */
    bool takes_passwords = STR_IS_ONE_OF(method, "", "scram-sha-256", "md5", "password");
    official->socket_method = official->trusts ? "trust" : takes_passwords ? "scram-sha-256" : "peer";
    if (hba_check(official->hba_line, error) != OK)
        return error_prefix(error, "POSTGRES_HOST_AUTH_METHOD");
    if (needs_password && official->password[0] == '\0' && !official->trusts)
        return error_set_hint(error, "Set POSTGRES_PASSWORD_FILE or POSTGRES_PASSWORD.",
                              "the volume is empty, and the superuser of a new cluster needs a password");
    return OK;
}

/* Other variables decide these, or initdb would not create a data directory that is on the disk. */
static bool is_refused_option(const char *word) {
    static const char *const names[] = {"--pgdata",   "--waldir",    "--username", "--pwfile",
                                        "--pwprompt", "--sync-only", "--show"};
    size_t length = strcspn(word, "=");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (length > 2 && strncmp(names[i], word, length) == 0) /* initdb accepts the beginning of a name */
            return true;
    return word[0] == '-' && word[1] != '\0' && strchr("DXUWSs", word[1]) != NULL;
}

static status read_initdb_words(wordexp_t *words, struct error *error) {
    char text[OFFICIAL_VALUE_MAX];
    if (container_read_official("POSTGRES_INITDB_ARGS", text, error) != OK)
        return FAILED;
    if (wordexp(text, words, WRDE_NOCMD) != 0)
        return error_set_hint(error, "Write options as in a shell, with closed quotes, and without $(...), ; or |.",
                              "POSTGRES_INITDB_ARGS: could not split the value into words");
    for (size_t i = 0; i < words->we_wordc; i++) {
        const char *word = words->we_wordv[i];
        if (!is_refused_option(word))
            continue;
        (void)error_set(error, "POSTGRES_INITDB_ARGS: %.*s is not supported", (int)strcspn(word, "="), word);
        wordfree(words);
        return error_hint(
            error, "Remove it. PGDATA, POSTGRES_USER and POSTGRES_PASSWORD name the directory and the superuser.");
    }
    return OK;
}

status official_read(struct official *ret_official, const struct config *config, bool is_new, struct error *error) {
    return refuse_unsupported(config, error) == OK && read_roles(ret_official, config, error) == OK &&
                   read_access(ret_official, is_new, error) == OK &&
                   read_initdb_words(&ret_official->initdb_words, error) == OK
               ? OK
               : FAILED;
}

void official_free(struct official *official) {
    wordfree(&official->initdb_words);
    explicit_bzero(official, sizeof *official);
}

/* en_US.UTF-8 and en_US.utf8 are one locale. */
static bool is_same_locale(const char *a, const char *b) {
    for (;; a++, b++) {
        a += *a == '-';
        b += *b == '-';
        if (*a == '\0' || tolower((unsigned char)*a) != tolower((unsigned char)*b))
            return *a == *b;
    }
}

status official_check_locale(struct error *error) {
    static const char *const names[] = {"LC_ALL", "LC_COLLATE", "LC_CTYPE"};
    const char *language = getenv("LANG");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = getenv(names[i]);
        if (value != NULL && value[0] != '\0' && (language == NULL || !is_same_locale(value, language)))
            return error_set_hint(
                error, "Remove it. Set LANG, or use options such as POSTGRES_INITDB_ARGS=--lc-collate=C.",
                "%s differs from LANG, and would have no effect on the locale of a new cluster", names[i]);
    }
    return OK;
}

/* ---- the command ---- */

char *const *official_command(char *const *words, struct error *error) {
    static char name[] = "ttorchd";
    static char *const daemon[] = {name, NULL};
    bool is_postgres = words[0] != NULL && strcmp(words[0], "postgres") == 0;
    if (words[is_postgres] == NULL)
        return daemon;
    if (is_postgres ? STR_IS_ONE_OF(words[1], "--version", "-V", "--help", "--describe-config") : words[0][0] != '-')
        return words;
    (void)error_set_hint(error,
                         "Remove the command, and set the parameters in a variable, such as "
                         "TTORCH_POSTGRESQL_PARAMETERS=\"{max_connections: 200, work_mem: 16MB}\".",
                         "options for postgres are not supported, because ttorchd starts PostgreSQL");
    return NULL;
}
