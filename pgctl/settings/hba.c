#include "pgctl/settings/hba.h"

#include <arpa/inet.h>
#include <errno.h>
#include <pwd.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/names.h"
#include "base/panic.h"
#include "base/str.h"
#include "config/hba.h"
#include "config/hba_removed.h"
#include "model/document.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/settings/text.h"
#include "postgres/files/names.h"

#define WITHHELD        "# ttorch: no WAL for other members, because this server may have written some of its own"
#define HIDDEN          "# ttorch: nobody else, before what is here is known to be part of the cluster's history"
#define DEFAULT_COMMENT "# Clients of our own networks, with a password."
#define DEFAULT_LINE    "host all all samenet scram-sha-256"
#define OPEN_COMMENT    "# Clients of all networks, as POSTGRES_HOST_AUTH_METHOD has said."

/* ---- addresses of names ---- */

#define SOON_MS  100
#define LATER_MS 1010 /* the resolver asks again after ten of these, or after one if the address is doubted */

const struct named_host *hosts_find(const struct hosts *hosts, const char *name) {
    for (unsigned i = 0; hosts != NULL && i < hosts->count; i++)
        if (strcmp(hosts->list[i].name, name) == 0 && hosts->list[i].count > 0)
            return &hosts->list[i];
    return NULL;
}

/* ---- what the name server says ---- */

static int compare(const void *a, const void *b) { return strcmp(a, b); }

/* Takes the newest answer over. True: it is another one. */
static bool take_answer(struct named_host *host) {
    char addresses[RESOLVED_MAX][INET6_ADDRSTRLEN] = {""};
    unsigned count = host->resolver.count;
    for (unsigned i = 0; i < count; i++) {
        const struct sockaddr *address = (const struct sockaddr *)&host->resolver.addresses[i];
        if (uv_ip_name(address, addresses[i], sizeof addresses[i]) != 0)
            return false;
    }
    qsort(addresses, count, sizeof addresses[0], compare);
    if (count == 0 || (count == host->count && memcmp(addresses, host->addresses, sizeof addresses) == 0))
        return false;
    memcpy(host->addresses, addresses, sizeof addresses);
    host->count = count;
    return true;
}

static void look(uv_timer_t *timer) {
    struct hosts *hosts = timer->data;
    bool changed = false, waits = false;
    for (unsigned i = 0; i < hosts->count; i++) {
        struct sockaddr_storage first;
        struct named_host *host = &hosts->list[i];
        enum resolved resolved = resolve(&host->resolver, host->name, 0, &first);
        bool is_silent = resolver_is_silent(&host->resolver);
        waits |= resolved == RESOLVING || (host->resolver.lookup != NULL && !is_silent);
        changed |= (resolved == RESOLVED && take_answer(host)) || is_silent != host->is_silent;
        host->is_silent = is_silent;
    }
    if (hosts->count > 0)
        uv_timer_start(&hosts->timer, look, waits ? SOON_MS : LATER_MS, 0);
    if (changed)
        hosts->changed(hosts->user);
}

/* ---- what pg_hba.conf says ---- */

/* Its lines end with "ADDRESS/WIDTH scram-sha-256 # NAME". */
static void remember(struct named_host *host, const char *hba) {
    char end[HOST_MAX_LENGTH + 8], address[INET6_ADDRSTRLEN];
    STR_SET(end, "# %s", host->name);
    for (const char *line = hba; line != NULL && *line != '\0' && host->count < RESOLVED_MAX;
         line = str_next_line(line)) {
        size_t length = strcspn(line, "\n"), own = strlen(end);
        if (length <= own || strncmp(line + length - own, end, own) != 0 ||
            sscanf(line, "%*s replication %*s %45[^/ ]/", address) != 1 || !host_is_numeric(address))
            continue;
        str_print(host->addresses[host->count++], sizeof host->addresses[0], "%s", address);
    }
}

/* ---- whose ---- */

void hosts_want(struct hosts *hosts, const struct slots *slots, const char *hba) {
    for (unsigned i = 0; i < hosts->count;) {
        bool wanted = false;
        for (unsigned j = 0; j < slots->count; j++)
            wanted |= strcmp(slots->list[j].host, hosts->list[i].name) == 0;
        if (wanted) {
            i++;
            continue;
        }
        resolver_close(&hosts->list[i].resolver);
        hosts->list[i] = hosts->list[--hosts->count];
    }
    for (unsigned j = 0; j < slots->count; j++) {
        bool known = host_is_numeric(slots->list[j].host);
        for (unsigned i = 0; i < hosts->count; i++)
            known |= strcmp(slots->list[j].host, hosts->list[i].name) == 0;
        if (known || hosts->count == DATA_MEMBERS_MAX)
            continue;
        struct named_host *host = &hosts->list[hosts->count++];
        *host = (struct named_host){.count = 0};
        STR_SET(host->name, "%s", slots->list[j].host);
        remember(host, hba);
    }
    if (hosts->count > 0)
        uv_timer_start(&hosts->timer, look, 0, 0);
}

void hosts_open(struct hosts *hosts, uv_loop_t *loop, void (*changed)(void *user), void *user) {
    *hosts = (struct hosts){.changed = changed, .user = user};
    uv_timer_init(loop, &hosts->timer);
    hosts->timer.data = hosts;
}

void hosts_close(struct hosts *hosts) {
    for (unsigned i = 0; i < hosts->count; i++)
        resolver_close(&hosts->list[i].resolver);
    hosts->count = 0;
    uv_close((uv_handle_t *)&hosts->timer, NULL);
}

/* ---- the rules ---- */

#define INCLUDE "^[[:blank:]]*include(_dir|_if_exists)?[[:blank:]]"
#define FIELD   "^([^#=]*[[:blank:],])?\"?" /* before the options; a line can continue the one above it */

static const struct novelty {
    unsigned since;
    const char *file, *pattern, *what;
} novelties[] = {
    {16, PG_HBA_CONF, INCLUDE, "includes a file"},
    {16, PG_IDENT_CONF, INCLUDE, "includes a file"},
    {16, PG_HBA_CONF, FIELD "/", "has a regular expression"},                   /* it would be a name that nobody has */
    {18, PG_HBA_CONF, FIELD "oauth[[:blank:]]+([a-z_.]+=|[\\])", "uses oauth"}, /* it needs options */
};

/* Returns the number of the first line that has it; 0 = none has. */
static unsigned find_line(const char *directory, const struct novelty *novelty) {
    auto_free char *text = file_read(STR_FORMAT("%s/%s", directory, novelty->file));
    unsigned number = 0;
    regex_t pattern;
    regmatch_t match;
    require(regcomp(&pattern, novelty->pattern, REG_EXTENDED | REG_NEWLINE) == 0);
    if (text != NULL && regexec(&pattern, text, 1, &match, 0) == 0)
        for (const char *line = text; line < text + match.rm_eo; line = str_next_line(line))
            number++;
    regfree(&pattern);
    return number;
}

/* What newer versions of PostgreSQL have added to the access rules. The files go with the data to an older version. */
status hba_versions_check(const char *directory, unsigned major, struct error *error) {
    for (const struct novelty *each = novelties; each < novelties + sizeof novelties / sizeof *novelties; each++) {
        unsigned line = major < each->since ? find_line(directory, each) : 0;
        if (line != 0)
            return error_set_hint(error, "Rewrite that rule.", "line %u of %s %s, which needs PostgreSQL %u", line,
                                  each->file, each->what, each->since);
    }
    return OK;
}

/* `type` is host or hostssl. `name` is what the address was found by, or "". */
static void hba_address(FILE *out, const char *type, const char *user, const char *host, const char *name) {
    unsigned char bytes[16];
    const char *width = inet_pton(AF_INET, host, bytes) == 1    ? "/32"
                        : inet_pton(AF_INET6, host, bytes) == 1 ? "/128"
                                                                : "";
    int length = (int)strlen(host);
    length -= length > 0 && host[length - 1] == '.'; /* PostgreSQL compares names without it */
    /* The second is for clones and pg_rewind. They come to template1 if postgres is missing or closed. */
    static const char *const databases[] = {"replication", "postgres,template1"};
    for (unsigned i = 0; i < 2; i++)
        fprintf(out, "%s %s \"%s\" %.*s%s scram-sha-256%s%s\n", type, databases[i], user, length, host, width,
                name[0] != '\0' ? " # " : "", name);
}

static void hba_host(FILE *out, const char *type, const char *user, const char *name, const struct hosts *hosts) {
    const struct named_host *host = hosts_find(hosts, name);
    if (host == NULL)
        hba_address(out, type, user, name, "");
    for (unsigned i = 0; host != NULL && i < host->count; i++)
        hba_address(out, type, user, host->addresses[i], name);
}

/* These lines stand before those of the user. If one of those let everybody in without a password, other members would
 * refuse this server, because it would not have proved that it knows the password. */
static void hba_members(FILE *out, const struct config *config, const struct slots *slots, const struct hosts *hosts) {
    const char *type = config->replication.tls ? "hostssl" : "host", *user = config->replication.user;
    hba_address(out, type, user, "samehost", "");
    for (unsigned i = 0; slots != NULL && i < slots->count; i++)
        hba_host(out, type, user, slots->list[i].host, hosts);
    if (config->replication.tls)
        fprintf(out, "hostnossl all,replication \"%s\" all reject\n", user);
}

/* ---- the user's lines ---- */

/* The lines of one of the cluster's lists, in the form of hba_read_line, each between two line ends. */
static char *read_list(const struct config *config, const char *name, bool primary) {
    char line[HBA_LINE_MAX], *written = NULL, *list = NULL;
    FILE *out = STR_STREAM_REQUIRED(&written);
    cluster_settings_lines(out, config, name, primary);
    fclose(out);
    out = STR_STREAM_REQUIRED(&list);
    for (const char *at = written; *at != '\0'; fprintf(out, "\n%s", line))
        at = hba_read_line(at, line);
    fputc('\n', out);
    fclose(out);
    free(written);
    return list;
}

/* Whether `text` has a whole line of `start` and the first line of `at`. */
static bool is_listed(const char *text, const char *start, const char *at) {
    char line[HBA_LINE_MAX], wanted[HBA_LINE_MAX + sizeof HBA_EXEMPT + 2];
    (void)hba_read_line(at, line);
    STR_SET(wanted, "\n%s%s\n", start, line);
    return line[0] != '\0' && strstr(text, wanted) != NULL;
}

/* PostgreSQL continues even a comment on the next line if it ends in a backslash, and then ignores that line. */
static void end_comments(char *text) {
    for (char *at = text, *end; at != NULL && (end = strchr(at, '\n')) != NULL; at = end + 1)
        if (end > at && end[-1] == '\\' && memchr(at, '#', (size_t)(end - at)) != NULL)
            end[-1] = ' ';
}

/* The lines of the host's settings file, and then the cluster's. */
static char *users_lines(const struct config *config, const char *removed, bool primary) {
    char *text = NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(HBA_OF_HOST "\n", out);
    for (unsigned i = 0; i < config->postgresql.hba.count; i++)
        if (!is_listed(removed, "", config->postgresql.hba.list[i]))
            fprintf(out, "%s\n", config->postgresql.hba.list[i]);
    fputs(HBA_OF_CLUSTER "\n", out);
    cluster_settings_lines(out, config, "pg_hba", primary);
    fclose(out);
    end_comments(text);
    return text;
}

/* Before release 0.4, clients without TLS passed a line with hostssl, and a later line could admit them. The lines
 * that exist at the upgrade keep that meaning, in either role. `before` is the file, which remembers them. */
static char *exempt_lines(const struct config *config, const char *before) {
    char line[HBA_LINE_MAX], rejection[HBA_LINE_MAX], *text = NULL;
    bool is_upgrade = strstr(before, MANAGED_BEGIN) != NULL && strstr(before, HBA_REQUIRES_TLS) == NULL;
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(HBA_REQUIRES_TLS "\n", out);
    for (const char *at = before; (at = strstr(at, HBA_EXEMPT)) != NULL; at++)
        fprintf(out, "%.*s\n", (int)strcspn(at, "\n"), at);
    for (unsigned primary = 0; is_upgrade && primary < 2; primary++) {
        auto_free char *lines = users_lines(config, "", primary);
        for (const char *at = lines; *at != '\0';) {
            at = hba_read_line(at, line);
            if (hba_reject_plain(line, true, rejection) && fflush(out) == 0 && !is_listed(text, HBA_EXEMPT, line))
                fprintf(out, HBA_EXEMPT "%s\n", line);
        }
    }
    fclose(out);
    return text;
}

/* A client without TLS passes a line with hostssl. It must not reach the lines behind ttorch's block. */
static void print_rejections(FILE *out, const char *lines, const char *exempt, bool everywhere) {
    char line[HBA_LINE_MAX], rejection[HBA_LINE_MAX];
    for (const char *at = lines; *at != '\0';) {
        at = hba_read_line(at, line);
        if (hba_reject_plain(line, everywhere, rejection) && !is_listed(exempt, HBA_EXEMPT, line))
            fprintf(out, "%s%s\n", rejection, everywhere ? " " MANAGED_LINE : "");
    }
}

static bool is_default_line(const char *text, const char *line) {
    return (strcmp(line, DEFAULT_LINE) == 0 && strstr(text, DEFAULT_COMMENT) != NULL) ||
           (str_starts_with(line, HBA_OPEN_START) && strstr(text, OPEN_COMMENT) != NULL);
}

/* Writes what follows ttorch's block. Lines that the cluster has removed become comments, and the other way round.
 * The line that ttorch has added after initdb is nobody's choice, so it admits no role that has a line with hostssl. */
static void print_rest(FILE *out, const char *text, const char *removed, const char *lines, const char *exempt) {
    char line[HBA_LINE_MAX];
    for (const char *at = text, *next; *at != '\0'; at = next) {
        if (str_starts_with(at, HBA_REMOVED_MARK))
            at += strlen(HBA_REMOVED_MARK);
        next = hba_read_line(at, line);
        bool is_removed = is_listed(removed, "", at);
        if (!is_removed && is_default_line(text, line))
            print_rejections(out, lines, exempt, true);
        fprintf(out, "%s%.*s", is_removed ? HBA_REMOVED_MARK : "", (int)(next - at), at);
    }
}

/* ---- the files ---- */

/* The whole of pg_hba.conf: ttorch's block, and then what else the file had `before`. */
static char *hba_text(const struct config *config, const struct slots *slots, const struct hosts *hosts, bool hidden,
                      bool withholds_wal, bool primary, const char *before) {
    char *text = NULL;
    auto_free char *removed = read_list(config, HBA_REMOVED_LIST, primary), *exempt = exempt_lines(config, before);
    auto_free char *lines = users_lines(config, removed, primary);
    auto_free char *rest = text_without(before, MANAGED_BEGIN, MANAGED_END, MANAGED_LINE);
    FILE *out = STR_STREAM_REQUIRED(&text);
    fputs(MANAGED_BEGIN ": written by ttorchd, changes up to the end mark are lost\n", out);
    fprintf(out, "local all,replication \"%s\" peer map=ttorch\n", config->postgresql.superuser);
    if (withholds_wal)
        fputs(WITHHELD "\nhost replication all all reject\n", out);
    hba_members(out, config, slots, hosts);
    if (config->postgresql.require_tls) /* "all" does not match physical replication */
        fputs("hostnossl all,replication all all reject # postgresql.require_tls\n", out);
    fprintf(out, "%s%s", hidden ? "" : lines, exempt);
    print_rejections(out, hidden ? "" : lines, exempt, false);
    fprintf(out, "host replication all all reject\nhost all \"%s\" all reject\n", config->replication.user);
    if (hidden)
        fputs(HIDDEN "\nlocal all,replication all reject\nhost all all all reject\n", out);
    fputs(MANAGED_END "\n", out);
    print_rest(out, rest, removed, lines, exempt);
    fclose(out);
    return text;
}

/* Removes the block that starts with `begin` (NULL = none), then prepends `first` and appends `last`. */
static status edit_file(const char *path, const char *begin, const char *first, const char *last, bool *changed,
                        struct error *error) {
    auto_free char *before = text_read(path);
    if (before == NULL)
        return error_set(error, "%s: %s", path, strerror(errno));
    auto_free char *kept = text_without(before, begin, MANAGED_END, NULL);
    return text_rewrite(path, before, (const char *const[3]){first, kept, last}, changed, error);
}

static bool has_line(const char *path, const char *line) {
    auto_free char *text = file_read(path);
    return text != NULL && strstr(text, line) != NULL;
}

bool pgconf_hba_is_hidden(const char *data_directory) {
    return has_line(STR_FORMAT("%s/" PG_HBA_CONF, data_directory), HIDDEN);
}

bool pgconf_hba_text_is_hidden(const char *text) { return strstr(text, "\n" HIDDEN "\n") != NULL; }

static status put_ident(const struct config *config, bool primary, bool *changed, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_IDENT_CONF, config->postgresql.data_directory);
    auto_free char *block = NULL;
    const struct passwd *us = getpwuid(geteuid());
    if (us == NULL)
        return error_set(error, "user id %u has no name", (unsigned)geteuid());
    FILE *out = STR_STREAM_REQUIRED(&block);
    fprintf(out, MANAGED_BEGIN "\nttorch \"%s\" \"%s\"\n", us->pw_name, config->postgresql.superuser);
    cluster_settings_lines(out, config, "pg_ident", primary);
    fputs(MANAGED_END "\n", out);
    fclose(out);
    return edit_file(path, MANAGED_BEGIN, block, "", changed, error);
}

status pgconf_hba(const struct config *config, const struct slots *slots, const struct hosts *hosts, bool hidden,
                  bool withholds_wal, bool primary, bool *ret_changed, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_HBA_CONF, config->postgresql.data_directory);
    bool changed = false;
    /* A daemon that died during a trial has left its lines there. */
    if (put_ident(config, primary, &changed, error) == FAILED ||
        edit_file(path, TRIAL_BEGIN, "", "", &changed, error) == FAILED)
        return FAILED;
    if (slots != NULL || !has_line(path, MANAGED_BEGIN) || has_line(path, HIDDEN) != hidden ||
        has_line(path, WITHHELD) != withholds_wal) {
        auto_free char *before = text_read(path);
        if (before == NULL)
            return error_set(error, "%s: %s", path, strerror(errno));
        auto_free char *text = hba_text(config, slots, hosts, hidden, withholds_wal, primary, before);
        if (text_rewrite(path, before, (const char *const[3]){text, "", ""}, &changed, error) == FAILED)
            return FAILED;
    }
    *ret_changed = changed;
    return OK;
}

status pgconf_hba_default(const char *data_directory, struct error *error) {
    return edit_file(STR_FORMAT("%s/" PG_HBA_CONF, data_directory), NULL, "",
                     "\n" DEFAULT_COMMENT "\n" DEFAULT_LINE "\n", NULL, error);
}

status pgconf_hba_open(const char *data_directory, const char *line, struct error *error) {
    return edit_file(STR_FORMAT("%s/" PG_HBA_CONF, data_directory), NULL, "",
                     STR_FORMAT("\n" OPEN_COMMENT "\n%s\n", line), NULL, error);
}
