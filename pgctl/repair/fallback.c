#include "pgctl/repair/fallback.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/names.h"
#include "base/platform/platform.h"
#include "base/redact.h"
#include "base/str.h"
#include "model/sql_remedy.h"
#include "net/row.h"
#include "pgctl/repair/fallback.sql.h"
#include "pgctl/state/internal.h"
#include "postgres/files/names.h"
#include "postgres/log/log_cause.h"

#define LISTENS "listen_addresses"
#define ASK_MS  3000

/* In ttorch's own directory, as a clone would copy them from another host. */
#define KEPT_PATH(pgctl, name) STR_FORMAT("%s/postgresql/" name, (pgctl)->config->data_directory)
#define SETTINGS               "started.conf"
#define HBA                    "pg_hba.started"
#define HBA_REFUSED            PG_HBA_CONF ".refused"
#define REASON                 "refused"

#define HBA_PATH(pgctl) STR_FORMAT("%s/" PG_HBA_CONF, (pgctl)->config->postgresql.data_directory)

/* ---- keeping what has worked ---- */

static void write_if_changed(struct pgctl *pgctl, const char *path, const char *text) {
    struct error error;
    auto_free char *before = file_read(path);
    if ((before == NULL || strcmp(before, text) != 0) && file_write(path, 0600, text, &error) == FAILED)
        pgctl_notice(pgctl, "%s", error.text);
}

/* The settings may have a name as the address, which no name server knows at the next start. */
static void keep_settings(struct pgctl *pgctl, const char *path, const char *settings) {
    char addresses[250];
    bool listens =
        listens_on(pgctl->guard_state.postmaster_pid, pgctl->config->postgresql.port, addresses, sizeof addresses);
    auto_free char *text = listens ? memory_format("%s\n" LISTENS " %s", settings, addresses) : NULL;
    write_if_changed(pgctl, path, listens ? text : settings);
}

static void on_settings(void *user, const PGresult *result, const struct error *error) {
    struct pgctl *pgctl = user;
    const char *path = KEPT_PATH(pgctl, SETTINGS);
    (void)error; /* the next round asks again */
    if (result != NULL) {
        pgctl->rehearsal.settings_kept = true;
        if (row_bool(result, 0, "is_fresh") || !file_exists(path))
            keep_settings(pgctl, path, row_text(result, 0, "settings"));
    }
    pgctl->rehearsal.next(&pgctl->rehearsal);
}

void fallback_keep_hba(struct pgctl *pgctl) {
    auto_free char *text = file_read(HBA_PATH(pgctl));
    if (text != NULL)
        write_if_changed(pgctl, KEPT_PATH(pgctl, HBA), text);
}

/* ---- a start that failed ---- */

void fallback_forget(struct pgctl *pgctl) {
    pgctl->fallback = (struct fallback){.count = 0};
    (void)unlink(KEPT_PATH(pgctl, REASON));
}

/* A standby needs at least as many connections and the like as its primary had. */
static unsigned long least(const struct pgctl *pgctl, const char *name) {
    for (unsigned i = 0; i < MINIMUMS; i++)
        if (strcmp(minimum_name(i), name) == 0)
            return pgctl->minimums.values[i];
    return 0;
}

/* "*" and addresses always work. */
static bool listens_at_name(const struct pgctl *pgctl) {
    char addresses[HOST_MAX_LENGTH + 1], *rest = addresses;
    STR_SET(addresses, "%s", pgctl->config->postgresql.listen_addresses);
    for (const char *address; (address = strsep(&rest, ", ")) != NULL;)
        if (address[0] != '\0' && strcmp(address, "*") != 0 && !host_is_numeric(address))
            return true;
    return false;
}

/* A reload may have tightened one since the last start. Its former value would admit revoked certificates. */
static bool restricts_logins(const char *name) {
    return str_starts_with(name, "ssl_crl_") || STR_IS_ONE_OF(name, "ssl_ca_file", "ssl_min_protocol_version");
}

static bool may_come_back(const struct pgctl *pgctl, const char *name, const char *value) {
    return (!pgconf_is_forced(name) || (strcmp(name, LISTENS) == 0 && listens_at_name(pgctl))) &&
           !restricts_logins(name) &&
           (!setting_can_be_secret(name) || value_is_plain(value)); /* every user can read a program's arguments */
}

bool fallback_kept_setting(const struct pgctl *pgctl, unsigned index, struct kept_setting *ret_setting) {
    char *text = file_read(KEPT_PATH(pgctl, SETTINGS)), *rest = text;
    bool found = false;
    for (char *name; !found && (name = strsep(&rest, "\n")) != NULL;) {
        char *value = strchr(name, ' ');
        if (value == NULL || strlen(name) >= sizeof pgctl->fallback.settings[0])
            continue;
        *value++ = '\0';
        found = may_come_back(pgctl, name, value) && index-- == 0;
        STR_SET(ret_setting->name, "%s", name);
        STR_SET(ret_setting->value, "%s", value);
    }
    free(text);
    return found;
}

static void keep_reason(struct fallback *fallback, const struct error *reason) {
    STR_SET(fallback->reason, "%.*s", (int)sizeof fallback->reason - 1, log_skip_to_fatal(reason->text));
}

static void use_setting(struct fallback *fallback, const char *setting) {
    if (fallback->count == FALLBACK_MAX)
        return;
    str_print(fallback->settings[fallback->count++], sizeof fallback->settings[0], "%s", setting);
    STR_ADD(fallback->names, "%s%.*s", fallback->names[0] != '\0' ? ", " : "", (int)strcspn(setting, "="), setting);
}

/* The words of be-secure-openssl.c and be-secure-common.c that stand before any path or name, and their settings. */
static const struct {
    const char *words, *names;
} tls_complaints[] = {
    {"server certificate file", "ssl_cert_file= ssl_key_file= ssl_passphrase_command="},
    {"private key", "ssl_cert_file= ssl_key_file= ssl_passphrase_command="},
    {"command ", "ssl_cert_file= ssl_key_file= ssl_passphrase_command="},
    {"cipher list", "ssl_ciphers="},
    {"cipher suites", "ssl_tls13_ciphers="},
    {"DH parameters", "ssl_dh_params_file="},
    {"ECDH", "ssl_ecdh_curve= ssl_groups="},
    {"group names", "ssl_groups="},
    {"protocol version", "ssl_max_protocol_version="},
};

/* PostgreSQL sets up TLS before it starts its log collector, so the complaint is never CSV or JSON. */
static bool is_complained_of(const char *setting, const struct error *reason) {
    const char *words = log_skip_to_fatal(reason->text);
    for (size_t i = 0; i < sizeof tls_complaints / sizeof *tls_complaints; i++) {
        const char *found = strstr(words, tls_complaints[i].words), *names = tls_complaints[i].names;
        if (found != NULL && found < words + strcspn(words, "\"") &&
            memmem(names, strlen(names), setting, strcspn(setting, "=") + 1) != NULL)
            return true;
    }
    return false;
}

/* Gives the former values to those TLS settings of which PostgreSQL complains. The others keep their new values: a
 * reload may have replaced a certificate or a cipher for good reasons. */
static bool use_held_settings(struct fallback *fallback, const struct error *reason) {
    unsigned before = fallback->count;
    for (unsigned i = 0; i < fallback->held_count; i++)
        if (fallback->held[i][0] != '\0' && is_complained_of(fallback->held[i], reason)) {
            use_setting(fallback, fallback->held[i]);
            fallback->held[i][0] = '\0';
        }
    return fallback->count > before;
}

void fallback_compare(struct pgctl *pgctl, const struct kept_setting *kept, const char *now) {
    struct fallback *fallback = &pgctl->fallback;
    char setting[sizeof fallback->settings[0]];
    size_t length = strlen(kept->value);
    if (strncmp(now, kept->value, length) == 0 && now[length + strspn(now + length, "\n")] == '\0')
        return;
    if (strtoul(kept->value, NULL, 10) < least(pgctl, kept->name))
        STR_SET(setting, "%s=%lu", kept->name, least(pgctl, kept->name));
    else
        STR_SET(setting, "%.60s=%.250s", kept->name, kept->value);
    if (!str_starts_with(kept->name, "ssl"))
        use_setting(fallback, setting);
    else if (fallback->held_count < FALLBACK_MAX)
        memcpy(fallback->held[fallback->held_count++], setting, sizeof setting);
}

bool fallback_found(struct pgctl *pgctl, const struct error *reason) {
    struct fallback *fallback = &pgctl->fallback;
    (void)use_held_settings(fallback, reason);
    if (fallback->count == 0)
        return false;
    keep_reason(fallback, reason);
    return true;
}

/* ---- nothing has changed but what a setting needs: a file, or memory ---- */

static char *find_fallback(struct fallback *fallback, const char *name) {
    size_t length = strlen(name);
    for (unsigned i = 0; i < fallback->count; i++)
        if (strncmp(fallback->settings[i], name, length) == 0 && fallback->settings[i][length] == '=')
            return fallback->settings[i] + length + 1;
    return NULL;
}

static bool substitute(struct fallback *fallback, const char *name, const char *value, const char *repair) {
    char setting[sizeof fallback->settings[0]];
    if (fallback->count == FALLBACK_MAX || find_fallback(fallback, name) != NULL ||
        snprintf(setting, sizeof setting, "%s=%s", name, value) >= (int)sizeof setting)
        return false;
    use_setting(fallback, setting);
    STR_SET(fallback->repair, "%s", repair);
    return true;
}

/* Removes the library from a list such as "auto_explain, /lib/x.so"; false: it is not there. */
static bool remove_library(char *list, const char *library, size_t length) {
    char *out = list;
    bool found = false;
    for (const char *at = list; *at != '\0';) {
        size_t size = strcspn(at, ",");
        const char *name = at + strspn(at, " \"");
        bool is_it = strncmp(name, library, length) == 0 && strchr(" \",", name[length]) != NULL;
        const char *next = at + size + (at[size] == ',');
        if (!is_it) {
            memmove(out, at, (size_t)(next - at));
            out += next - at;
        }
        found |= is_it;
        at = next;
    }
    *out = '\0';
    while (out > list && (out[-1] == ',' || out[-1] == ' '))
        *--out = '\0';
    return found;
}

/* PostgreSQL names a library as the setting does, or with its whole path. */
static bool do_without_library(struct pgctl *pgctl, const char *library) {
    static const char name[] = "shared_preload_libraries";
    char list[sizeof pgctl->fallback.settings[0]], *text = file_read(KEPT_PATH(pgctl, SETTINGS));
    const char *line = text != NULL ? strstr(text, name) : NULL, *slash = memrchr(library, '/', strcspn(library, "\""));
    char *again = find_fallback(&pgctl->fallback, name);
    size_t length = strcspn(library, "\"");
    if (line != NULL)
        STR_SET(list, "%.*s", (int)strcspn(line + sizeof name, "\n"), line + sizeof name);
    free(text);
    if (line == NULL)
        return false;
    char *value = again != NULL ? again : list;
    bool found = remove_library(value, library, length) ||
                 (slash != NULL && remove_library(value, slash + 1, strcspn(slash + 1, ".\"")));
    return found && (again != NULL || substitute(&pgctl->fallback, name, value, "install the library again"));
}

bool fallback_substitute(struct pgctl *pgctl, const struct error *reason) {
    struct fallback *fallback = &pgctl->fallback;
    const char *library = strstr(reason->text, "could not access file \"");
    char pem[PATH_MAX];
    bool found = false;
    if (library == NULL)
        library = strstr(reason->text, "could not load library \"");
    config_certificate_path(pgctl->config, pem, sizeof pem);
    if (use_held_settings(fallback, reason))
        found = true;
    else if (library != NULL)
        found = do_without_library(pgctl, strchr(library, '"') + 1);
    else if (strstr(reason->text, "private key") != NULL || strstr(reason->text, "server certificate file") != NULL)
        found = file_exists(pem) && substitute(fallback, "ssl_cert_file", pem, "correct the file") &&
                substitute(fallback, "ssl_key_file", pem, "correct the file");
    else if (strstr(reason->text, "anonymous shared memory") != NULL)
        found = substitute(fallback, "huge_pages", "try", "sysctl vm.nr_hugepages=PAGES");
    if (found)
        keep_reason(fallback, reason);
    return found;
}

void fallback_worked(struct pgctl *pgctl) {
    const struct fallback *fallback = &pgctl->fallback;
    struct error error;
    if (fallback->count == 0)
        return;
    pgctl_notice(pgctl, "PostgreSQL did not start with the %s of %s, and has got %s: %s",
                 fallback->repair[0] != '\0' ? "values" : "new values", fallback->names,
                 fallback->repair[0] != '\0' ? "others" : "the former", fallback->reason);
    const char *text = STR_FORMAT("%s\n%s\n%s", fallback->names, fallback->reason, fallback->repair);
    if (file_write(KEPT_PATH(pgctl, REASON), 0600, text, &error) == FAILED)
        pgctl_notice(pgctl, "%s", error.text);
}

void fallback_arguments(const struct pgctl *pgctl, const char *argv[], unsigned *count) {
    for (unsigned i = 0; i < pgctl->fallback.count; i++) {
        argv[(*count)++] = "-c";
        argv[(*count)++] = pgctl->fallback.settings[i];
    }
}

/* ---- pg_hba.conf ---- */

bool fallback_hba(struct pgctl *pgctl, const char *log) {
    const char *own = HBA_PATH(pgctl), *refused = KEPT_PATH(pgctl, HBA_REFUSED);
    const char *line = strstr(log, "could not load "); /* from PostgreSQL 16 on with the whole path */
    if (pgctl->fallback.hba_is_back || line == NULL ||
        memmem(line, strcspn(line, "\n"), PG_HBA_CONF, strlen(PG_HBA_CONF)) == NULL)
        return false;
    auto_free char *text = file_read(own), *former = file_read(KEPT_PATH(pgctl, HBA));
    const struct file_options options = file_options_of(own);
    bool is_back = text != NULL && former != NULL && strcmp(text, former) != 0 &&
                   file_write(refused, 0600, text, NULL) == OK && file_replace(own, &options, former, NULL) == OK;
    pgctl->fallback.hba_is_back = is_back;
    if (is_back)
        pgctl_notice(pgctl, "PostgreSQL could not load pg_hba.conf: the former one is back, and yours is %s", refused);
    return is_back;
}

bool fallback_restore_hba(struct pgctl *pgctl) {
    const char *own = HBA_PATH(pgctl);
    auto_free char *text = file_read(own);
    bool is_lost = text == NULL ? errno == ENOENT : text[strspn(text, " \t\r\n")] == '\0';
    auto_free char *former = is_lost ? file_read(KEPT_PATH(pgctl, HBA)) : NULL;
    return former != NULL && file_write(own, 0600, former, NULL) == OK;
}

/* ---- what an operator has to know ---- */

/* A daemon that has restarted finds the reason in its file. */
static void read_reason(struct pgctl *pgctl) {
    struct fallback *fallback = &pgctl->fallback;
    char *text = file_read(KEPT_PATH(pgctl, REASON)), *reason = text;
    const char *names = strsep(&reason, "\n");
    char *repair = reason;
    if (reason != NULL) {
        (void)strsep(&repair, "\n"); /* 0.3.0's first versions wrote two lines */
        STR_SET(fallback->repair, "%s", repair != NULL ? repair : "");
        STR_SET(fallback->names, "%s", names);
        STR_SET(fallback->reason, "%s", reason);
    }
    free(text);
}

static bool is_in_auto_conf(const struct pgctl *pgctl, const char *name) {
    auto_free char *text = file_read(STR_FORMAT("%s/" PG_AUTO_CONF, pgctl->config->postgresql.data_directory));
    return text != NULL && strstr(text, STR_FORMAT("\n%.60s = ", name)) != NULL;
}

static void settings_problem(struct pgctl *pgctl, struct problems *problems) {
    const struct fallback *fallback = &pgctl->fallback;
    char remedy[sizeof((Problem *)0)->remedy], first[64];
    bool is_one = strchr(fallback->names, ',') == NULL;
    STR_SET(first, "%.*s", (int)strcspn(fallback->names, ","), fallback->names);
    if (fallback->repair[0] != '\0') {
        STR_SET(remedy, "%s, then ttorch restart %.31s", fallback->repair, pgctl->config->member);
        problem_add(problems, "refused_settings", PROBLEM_WARNING, remedy,
                    "PostgreSQL does not start with its %.60s any more, and runs with %s: %.110s", fallback->names,
                    is_one ? "another value" : "other values", fallback->reason);
        return;
    }
    if (is_one && is_in_auto_conf(pgctl, first)) {
        sql_owned char *reset = sql_format("ALTER SYSTEM RESET %s", first);
        STR_SET(remedy, "%s && ttorch restart %s", sql_remedy(pgctl->config->member, NULL, reset).text,
                pgctl->config->member);
    } else
        STR_SET(remedy, "correct %s, then ttorch restart %s", is_one ? "it" : "them", pgctl->config->member);
    problem_add(problems, "refused_settings", PROBLEM_WARNING, remedy,
                "PostgreSQL did not start with the new %.60s, and uses the former %s: %.110s", fallback->names,
                is_one ? "value" : "values", fallback->reason);
}

static void add_problems(struct pgctl *pgctl, struct problems *problems) {
    const char *refused = KEPT_PATH(pgctl, HBA_REFUSED);
    char remedy[160];
    if (pgctl->fallback.names[0] == '\0')
        read_reason(pgctl);
    if (pgctl->fallback.names[0] != '\0')
        settings_problem(pgctl, problems);
    if (!file_exists(refused))
        return;
    if (snprintf(remedy, sizeof remedy, "correct it, then mv %s %s", SHELL_WORD(refused),
                 SHELL_WORD(HBA_PATH(pgctl))) >= (int)sizeof remedy)
        STR_SET(remedy, "correct it, then move it to pg_hba.conf in the data directory");
    problem_add(problems, "refused_settings", PROBLEM_WARNING, remedy,
                "PostgreSQL did not start with the new pg_hba.conf, and uses the former: yours is %.100s", refused);
}

void fallback_check(struct rehearsal *rehearsal) {
    struct pgctl *pgctl = rehearsal->pgctl;
    add_problems(pgctl, &pgctl->rehearsal.found);
    if (pgctl->rehearsal.settings_kept || !reserve_has(pgctl, RESERVE_SQL))
        pgctl->rehearsal.next(&pgctl->rehearsal);
    else
        reserve_ask(pgctl, RESERVE_SQL, false, FALLBACK_SETTINGS_SQL, ASK_MS, on_settings, pgctl);
}
