/* PostgreSQL counts neither refused logins nor errors. Its log has both. */
#include "pgctl/watch/clients.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/controls.h"
#include "base/file.h"
#include "base/names.h"
#include "base/path.h"
#include "base/platform/layout.h"
#include "base/platform/platform.h"
#include "base/redact.h"
#include "base/str.h"
#include "config/router/settings.h"
#include "model/sql_remedy.h"
#include "model/view.h"
#include "net/row.h"
#include "pgctl/repair/server_log.h"
#include "pgctl/settings/cluster_settings.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/clients.sql.h"
#include "postgres/files/names.h"

#define DELAYED_MS       4000 /* a replay that waits for less is no problem yet */
#define EVERY_MS         5000
#define URGENT_MS        500                     /* while sessions may have to be ended */
#define LOGINS_UNWANTED  1000000                 /* the highest threshold */
#define AGES_MS          UINT64_C(1000000000000) /* no session is so old */
#define SILENT_ROWS      8000                    /* bytes, for about 250 sessions at each look */
#define SESSIONS_PERCENT 90
#define ERRORS_MIN       10 /* fewer in a minute are somebody who mistypes */

#define COUNT_MIN     10 /* writes or errors in a minute */
#define STRAY_WRITES  2  /* as those of autovacuum */
#define MISSED_WRITES 10 /* so many would have come at the usual rate */
#define PATIENCE_MIN  msec(15000)
#define MINUTE        msec(60000)

#define UNANSWERED_MIN 3 /* a client whose window is full still answers each probe */

static bool find_info(const struct nlmsghdr *message, struct tcp_info *ret_info) {
    for (size_t at = NLMSG_SPACE(sizeof(struct inet_diag_msg)); at + sizeof(struct rtattr) <= message->nlmsg_len;) {
        const struct rtattr *attribute = (const void *)((const char *)message + at);
        if (attribute->rta_len < sizeof *attribute || at + attribute->rta_len > message->nlmsg_len)
            return false;
        if (attribute->rta_type == INET_DIAG_INFO) {
            size_t length = attribute->rta_len - sizeof *attribute;
            memcpy(ret_info, attribute + 1, length < sizeof *ret_info ? length : sizeof *ret_info);
            return true;
        }
        at += RTA_ALIGN(attribute->rta_len);
    }
    return false;
}

static void add_if_silent(const struct nlmsghdr *message, char *rows, size_t size) {
    const struct inet_diag_msg *found = (const void *)(message + 1);
    struct tcp_info info = {0};
    char address[INET6_ADDRSTRLEN];
    if (!find_info(message, &info) || found->idiag_wqueue == 0 ||
        info.tcpi_retransmits + info.tcpi_probes < UNANSWERED_MIN ||
        inet_ntop(found->idiag_family, found->id.idiag_dst, address, sizeof address) == NULL)
        return;
    const char *row = STR_FORMAT("%s('%s',%u,%u)", *rows != '\0' ? "," : "", address, ntohs(found->id.idiag_dport),
                                 info.tcpi_last_ack_recv / 1000);
    if (strlen(rows) + strlen(row) < size)
        str_append(rows, size, "%s", row);
}

/* See sock_diag(7). The kernel prepares each part of its answer before the call returns, so nothing waits. */
static void list_family(int fd, uint8_t family, uint16_t port, char *rows, size_t size) {
    _Alignas(struct nlmsghdr) char answer[32768];
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        {.sdiag_family = family,
         .sdiag_protocol = IPPROTO_TCP,
         .idiag_ext = 1 << (INET_DIAG_INFO - 1),
         .idiag_states = 1 << TCP_ESTABLISHED,
         .id.idiag_sport = htons(port)}};
    if (send(fd, &request, sizeof request, 0) < 0)
        return;
    for (ssize_t length; (length = recv(fd, answer, sizeof answer, MSG_DONTWAIT)) > 0;)
        for (size_t at = 0; at + sizeof(struct nlmsghdr) <= (size_t)length;) {
            const struct nlmsghdr *message = (const void *)(answer + at);
            if (message->nlmsg_type != SOCK_DIAG_BY_FAMILY || at + message->nlmsg_len > (size_t)length)
                return;
            add_if_silent(message, rows, size);
            at += NLMSG_ALIGN(message->nlmsg_len);
        }
}

/* Finds the connections to PostgreSQL whose client no longer acknowledges what was sent to it.
 *
 * The kernel sends no keepalives on such a connection, but repeats the data for a quarter of an hour. tcp_user_timeout
 * would end that, but also the session of each client that is merely slow to read.
 *
 * Writes as many rows for SQL's VALUES as fit: "('10.0.0.9',40112,52),...", with the client's address, its port, and
 * the seconds since its last packet. "" = there are none, or the kernel does not tell. */
static void silent_clients_list(uint16_t port, char *ret_rows, size_t size) {
    auto_close int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    *ret_rows = '\0';
    if (fd < 0)
        return;
    list_family(fd, AF_INET, port, ret_rows, size);
    list_family(fd, AF_INET6, port, ret_rows, size);
}

/* Looks who is connected to the primary while clients write. daemon/api/direct_clients.h judges the result. */

#define WRITING_EVERY msec(1000) /* so that it also meets clients that connect for each request */
#define QUIET_EVERY   msec(5000) /* without writes, it only has to notice that the sessions have ended */
/* A session for one request lasts milliseconds. So while clients log in, a sample glances every 2 ms, */
#define GLANCES_MAX  40   /* for less than the pause between two looks of the probe, */
#define SESSIONS_MAX 4000 /* and until it has read so many sessions, which takes some milliseconds */

const char *client_sample_sql(struct pgctl *pgctl) {
    struct clients *clients = &pgctl->clients;
    bool has_writes = pgctl->facts.client_transactions != clients->sampled_writes || clients->sees_psql;
    if (pgctl->facts.server != SERVER_PRIMARY || (!has_writes && pgctl->facts.clients.groups_count == 0) ||
        time_now() < clients->sampled_at + (has_writes ? WRITING_EVERY : QUIET_EVERY))
        return NULL;
    clients->sampled_at = time_now();
    clients->sampled_writes = pgctl->facts.client_transactions;
    unsigned glances = has_writes && clients->has_new_logins
                           ? 1 + SESSIONS_MAX / (pgctl->facts.clients.sessions + SESSIONS_MAX / GLANCES_MAX)
                           : 1;
    pgctl->probe.again |= glances > 1;
    sql_store(clients->sql, sizeof clients->sql,
              CLIENTS_GROUPS_SQL(pgctl->config->replication.user, STR_FORMAT("%u", glances)));
    return clients->sql;
}

void client_sample_found(struct pgctl *pgctl, const PGresult *result) {
    struct client_facts *found = &pgctl->facts.clients;
    uint64_t logins = (uint64_t)row_number(result, 0, "logins");
    pgctl->clients.has_new_logins = logins != pgctl->clients.logins;
    pgctl->clients.logins = logins;
    found->sampled_at = pgctl->clients.sampled_at;
    found->groups_count = 0;
    for (int row = 0; row < PQntuples(result) && row < CLIENT_GROUPS_MAX && !row_is_null(result, row, "role"); row++) {
        struct client_group *group = &found->groups[found->groups_count++];
        STR_SET(group->address, "%s", row_text(result, row, "address"));
        STR_SET(group->role, "%s", row_text(result, row, "role"));
        group->lasting = (uint32_t)row_number(result, row, "lasting");
        group->is_script = row_bool(result, row, "is_script");
        char *ports = (char *)row_text(result, row, "ports");
        for (size_t i = 0; i < sizeof group->ports / sizeof *group->ports; i++)
            group->ports[i] = (uint16_t)strtol(ports, &ports, 10);
    }
}

/* ---- why PostgreSQL refused a login ---- */

#define TOO_MANY_CLIENTS "too many clients already"
#define ONLY_RESERVED    "remaining connection slots are reserved"

/* A role or a database can be locked or limited on purpose, so no client's attempt leads to SQL that undoes that. */
static const struct {
    const char *says, *remedy;
} refusals[] = {
    {"password authentication failed for user", ""},
    {"authentication failed for user", "ttorch config edit"},
    {"no pg_hba.conf entry for host", "ttorch config edit"},
    {"pg_hba.conf rejects connection for host", "ttorch config edit"},
    {TOO_MANY_CLIENTS, "ttorch config edit"},
    {ONLY_RESERVED, "ttorch config edit"},
    {"too many connections for role", ""},
    {"too many connections for database", ""},
    {"is not permitted to log in", ""},
    {"is not currently accepting connections", ""},
    {"permission denied for database", ""},
};

/* Finds the first name, and returns its length with the quotes. */
static int quoted_name(const char *message, const char **ret_name) {
    const char *name = strchr(message, '"'), *end = name != NULL ? strchr(name + 1, '"') : NULL;
    *ret_name = name;
    return end != NULL ? (int)(end - name) + 1 : 0;
}

/* It says that all of max_connections are in use. */
static bool refusal_is_of_full_server(const char *message) {
    return strstr(message, TOO_MANY_CLIENTS) != NULL || strstr(message, ONLY_RESERVED) != NULL;
}

bool refusal_read(const char *message, char *ret_remedy, size_t size) {
    if (strstr(message, "does not exist") != NULL &&
        (str_starts_with(message, "role \"") || str_starts_with(message, "database \""))) {
        ret_remedy[0] = '\0'; /* any client can choose that name */
        return true;
    }
    for (unsigned i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        if (strstr(message, refusals[i].says) == NULL)
            continue;
        str_print(ret_remedy, size, "%s", refusals[i].remedy);
        return true;
    }
    return false;
}

/* Moves the entry of that role to the front. A new one replaces the oldest. */
static struct retry *find_retry(struct retries *retries, const char *name, int length) {
    struct retry found = {.count = 0};
    unsigned at = 0;
    STR_SET(found.role, "%.*s", length, name);
    while (at + 1 < RETRY_ROLES && strcmp(retries->list[at].role, found.role) != 0)
        at++;
    if (strcmp(retries->list[at].role, found.role) == 0)
        found = retries->list[at];
    memmove(&retries->list[1], &retries->list[0], at * sizeof found);
    retries->list[0] = found;
    return &retries->list[0];
}

/* Takes each refusal in turn. For a failed authentication or its second try, returns true and the reason. Each failed
 * authentication adds one to `logins`: the log does not show whether it is a second try, and many clients make none. */
static bool refusal_count_authentication(struct retries *retries, const char *message, unsigned *logins,
                                         char *ret_reason, size_t size) {
    const char *user = strstr(message, " user \""), *role, *host;
    int length = user != NULL ? quoted_name(user, &role) : 0;
    if (length == 0)
        return false;
    struct retry *retry = find_retry(retries, role, length);
    if (strstr(message, "authentication failed for user") != NULL) {
        STR_SET(retry->reason, "%.119s", message);
        retry->count++;
        (*logins)++;
        str_print(ret_reason, size, "%s", retry->reason);
        return true;
    }
    /* The message ends with "SSL encryption" or "no encryption", in the server's language. */
    if (retry->count == 0 || strstr(message, PG_HBA_CONF) == NULL || strstr(strrchr(message, '"'), "SSL") != NULL)
        return false;
    retry->count--;
    length = quoted_name(message, &host);
    ret_reason[0] = '\0';
    str_append(ret_reason, size, "%s from host %.*s", retry->reason, length, host);
    return true;
}

/* Finds an error that hits all writes, such as a sequence at its end. Among the transactions of an application that
 * mostly reads, those errors are too few for a threshold in percent. So this looks for errors that begin when writes
 * stop. */
bool failing_writes_note(struct failing_writes *failing, struct write_counts counts, nsec now) {
    failing->stray_writes += counts.new_writes;
    if (failing->stray_writes > STRAY_WRITES)
        *failing =
            (struct failing_writes){.wrote_at = now, .usual_errors = counts.errors, .usual_writes = counts.writes};
    bool has_new_errors = counts.errors >= COUNT_MIN && counts.errors > 2 * failing->usual_errors;
    if (!has_new_errors && now > failing->wrote_at + MINUTE)
        failing->usual_writes = 0; /* the writers have finished */
    if (!has_new_errors || failing->usual_writes < COUNT_MIN)
        return false;
    return now > failing->wrote_at + PATIENCE_MIN &&
           now > failing->wrote_at + MISSED_WRITES * MINUTE / failing->usual_writes;
}

/* Finds a lock that keeps writers waiting. A small pool never forms a long queue, and clients with a timeout never wait
 * for long. So this measures for how long one holder has been in the way, whoever has waited for it. */

#define BLOCKED_S 10
#define OUTAGE_MS 18000
#define LONG_MS   55000 /* most applications have some other writer, such as a job queue */
#define GAP_MS    12000 /* one look can fall between a client's timeout and its next attempt */

/* Takes the column "holder", or "" if there is none. Returns true if this holder has blocked writers for too long. */
static bool blocked_writes_note(struct blocked_writes *blocked, const char *holder, uint64_t transactions, nsec now) {
    if (*holder == '\0') {
        if (now > blocked->last_at + msec(GAP_MS))
            *blocked = (struct blocked_writes){0};
        return false;
    }
    long pid = strtol(holder, NULL, 10);
    if (blocked->last_at == 0 || pid != blocked->pid || now > blocked->last_at + msec(GAP_MS))
        *blocked = (struct blocked_writes){.pid = pid, .first_at = now, .committed_at = now};
    if (transactions != blocked->transactions)
        blocked->committed_at = now;
    blocked->transactions = transactions;
    blocked->last_at = now;
    return now > blocked->first_at + BLOCKED_S * NSEC_PER_SEC;
}

/* A lock is critical after a minute, or sooner if no client commits anything beside it. */
static enum problem_weight blocked_writes_weigh(const struct blocked_writes *blocked) {
    bool stops_all = blocked->last_at > blocked->committed_at + msec(OUTAGE_MS);
    return stops_all || blocked->last_at > blocked->first_at + msec(LONG_MS) ? PROBLEM_CRITICAL : PROBLEM_WARNING;
}

/* Adds the problem "sessions", with a remedy for the server of `member`. Only the owner of a prepared transaction
 * knows whether to commit it, so that remedy does not end it. */
static void blocked_writes_report(const struct blocked_writes *blocked, const char *holder, const char *member,
                                  struct problems *problems) {
    bool is_prepared = blocked->pid == 0;
    sql_owned char *sql = is_prepared ? sql_format("SELECT * FROM pg_prepared_xacts")
                                      : sql_format("SELECT pg_terminate_backend(%ld)", blocked->pid);
    problem_add(problems, "sessions", blocked_writes_weigh(blocked), sql_remedy(member, NULL, sql).text,
                "a lock has blocked writes for over %d s; the blocker is %s%.120s", BLOCKED_S,
                is_prepared ? "a prepared transaction" : "session ", is_prepared ? "" : holder);
}

struct idle_sessions {
    char pids[120];  /* of the oldest ones; "" = no client has that many */
    char whose[140]; /* "; 88 are idle sessions of app", to be appended to a sentence */
};

/* Finds the client that fills PostgreSQL with idle sessions, as an application does that forgets to close them. */
static struct idle_sessions idle_sessions_read(const char *value) {
    struct idle_sessions idle = {0};
    const char *end = strchr(value, ';');
    if (end != NULL) {
        STR_SET(idle.pids, "%.*s", (int)(end - value), value);
        STR_SET(idle.whose, "; %.120s", end + 1);
    }
    return idle;
}

/* Names this member, because a process ID means another session on the next primary. */
static struct remedy_text advise_here(const struct pgctl *pgctl, const char *sql) {
    return sql_remedy(pgctl->config->member, NULL, sql);
}

/* ---- the log ---- */

static void count_refusal(struct clients_counts *counts, const char *message, const struct log_language *language,
                          const char *replication_role) {
    char english[400];
    log_language_to_english(language, message, english, sizeof english);
    if (strstr(english, STR_FORMAT("user \"%s\"", replication_role)) != NULL ||
        strstr(english, "\"" ROUTER_LOGIN_TEST_ROLE "\"") != NULL)
        return;
    if (refusal_count_authentication(&counts->retries, english, &counts->refused, counts->refusal,
                                     sizeof counts->refusal)) {
        refusal_read(counts->refusal, counts->remedy, sizeof counts->remedy);
    } else if (refusal_read(english, counts->remedy, sizeof counts->remedy)) {
        counts->refused++;
        STR_SET(counts->refusal, "%.119s", english);
    }
}

/* A translation has its own quotation marks, so nobody can tell which part of it is a user's data.
 * A standby that lacks old WAL asks for it again and again, and is no client. */
static void count_error(struct clients_counts *counts, const char *message, const struct log_language *language) {
    if (str_starts_with(message, "requested WAL segment "))
        return;
    counts->errors++;
    STR_SET(counts->error, "%.119s", language->error_word == NULL ? message : "");
    redact_client_error(counts->error);
}

size_t clients_read_log(struct clients_counts *counts, const char *text, enum log_format format,
                        const struct log_language *language, const char *replication_role) {
    struct log_record record;
    const char *at = text;
    for (const char *next; (next = log_record_read(at, format, language, &record)) != NULL; at = next)
        if (record.level == LOG_LEVEL_FATAL)
            count_refusal(counts, record.message, language, replication_role);
        else if (record.level == LOG_LEVEL_ERROR)
            count_error(counts, record.message, language);
    return (size_t)(at - text);
}

struct reading {
    struct pgctl *pgctl;
    struct clients_counts *counts;
    char path[PATH_MAX];
    enum log_format format;
};

static size_t read_part(void *user, const char *path, const char *text) {
    const struct reading *reading = user;
    const struct clients_log *log = &reading->pgctl->clients.log;
    return clients_read_log(reading->counts, text, strcmp(path, reading->path) == 0 ? reading->format : log->format,
                            &log->language, reading->pgctl->config->replication.user);
}

/* Reports that something is not counted, unless the thresholds show that nobody wants these alerts. */
static void report_uncounted(struct pgctl *pgctl, bool has_logins, const char *remedy, const char *reason) {
    bool wants_errors = pgctl->config->publish.health.errors_warning < 100;
    bool misses_logins = !has_logins && pgctl->config->publish.health.logins_warning < LOGINS_UNWANTED;
    if (wants_errors || misses_logins)
        problem_add(&pgctl->clients.problems, "log_unread", PROBLEM_WARNING, remedy, "ttorch cannot count %s: %.130s",
                    has_logins ? "errors" : "rejected logins and errors", reason);
}

static void report_setting(struct pgctl *pgctl, bool has_logins, const char *name, const char *value,
                           const char *better) {
    const char *remedy = cluster_settings_are_overridden(pgctl->config, name)
                             ? STR_FORMAT("%s: \"%s\" in %.80s", name, better, pgctl->config->file)
                             : STR_FORMAT("ttorch config set %s='%s'", name, better);
    report_uncounted(pgctl, has_logins, remedy, STR_FORMAT("%s is \"%s\"", name, value));
}

/* Without the collector, PostgreSQL writes csvlog and jsonlog as text to stderr. */
static bool reaches_file(const char *destination) {
    return strcasestr(destination, "stderr") != NULL || strcasestr(destination, "csvlog") != NULL ||
           strcasestr(destination, "jsonlog") != NULL;
}

static void read_log(struct pgctl *pgctl, const PGresult *result, struct clients_counts *counts) {
    struct clients_log *log = &pgctl->clients.log;
    struct reading reading = {.pgctl = pgctl, .counts = counts};
    const char *destination = row_text(result, 0, "destination"), *level = row_text(result, 0, "log_level");
    const char *locale = row_text(result, 0, "language");
    bool is_understood = log_language_load(&log->language, locale, row_text(result, 0, "catalogs"),
                                           (unsigned)row_number(result, 0, "major"));
    reading.format = server_log_find(pgctl, reading.path);
    ino_t former = strcmp(log->tail.path, reading.path) == 0 ? log->tail.inode : 0;
    int obstacle = log_tail_read(&log->tail, reading.path, read_part, &reading) ? 0 : errno;
    bool has_reopened = log->must_reopen;
    log->must_reopen = obstacle == ENOENT || (former != 0 && former != log->tail.inode);
    log->format = reading.format;
    const char *directory = dirname(STR_FORMAT("%s", reading.path));
    STR_SET(pgctl->facts.clients.log_directory, "%s", directory);
    if (obstacle == ENOENT) /* the collector does not create its directory again */
        (void)path_create_directory(directory, 0700);
    if (!reaches_file(destination))
        report_setting(pgctl, false, "log_destination", destination,
                       STR_FORMAT("stderr%s%s", *destination != '\0' ? "," : "", destination));
    else if (STR_IS_ONE_OF(level, "log", "fatal", "panic"))
        report_setting(pgctl, strcmp(level, "panic") != 0, "log_min_messages", level, "error");
    else if (!is_understood)
        report_setting(pgctl, false, "lc_messages", locale, "C");
    else if (obstacle != 0 && (has_reopened || !log->must_reopen) && strcmp(reading.path, pgctl->log_path) != 0)
        report_uncounted(pgctl, false, advise_here(pgctl, "SELECT pg_rotate_logfile()").text,
                         STR_FORMAT("%.90s: %s", reading.path, strerror(obstacle)));
}

/* ---- the question ---- */

#define QUEUE_TIME "10 s"
#define FIRST_WORD "^[[:space:](]*([A-Za-z_]+)"

_Static_assert(sizeof CLIENTS_OVERVIEW_SQL < CLIENTS_SQL - SILENT_ROWS - 4600, "six more columns have room behind it");

/* So are those with the name of readers, which came while no replica served them. */
#define READERS_OR "m.application_name = '" READER_NAME "' AND m.backend_start < now() - interval '%u ms' OR"

/* Frees `query`. */
static void append_column(char *sql, size_t size, const char *name, char *query) {
    sql_append(sql, size, sql_format(", (%s) AS %s", query, name));
    free(query);
}

/* For how long the data has been too old for readers. */
static uint64_t too_old_for_ms(const struct pgctl *pgctl) {
    int64_t behind = pgctl->slots.wanted.behind_ms;
    uint64_t leave = readers_leave_ms(pgctl->config->read.max_lag_ms);
    if (pgctl->facts.server != SERVER_STANDBY || leave == 0 || behind == LAG_UNKNOWN)
        return 0;
    return (uint64_t)behind > leave ? (uint64_t)behind - leave : 0;
}

static bool has_replica(const struct pgctl *pgctl) {
    int64_t behind_ms = pgctl->slots.known ? pgctl->slots.wanted.replica_behind_ms : LAG_UNKNOWN;
    uint64_t most_ms = readers_leave_ms(pgctl->config->read.max_lag_ms);
    return behind_ms != LAG_UNKNOWN && (most_ms == 0 || (uint64_t)behind_ms <= most_ms);
}

/* Ends sessions of readers that the primary has had for read.move_back. */
static void print_move_back(const struct pgctl *pgctl, char *sql, size_t size) {
    unsigned after_ms = pgctl->config->read.move_back_ms;
    nsec now = time_now(), promoted_at = pgctl->clients.promoted_at;
    bool was_standby = promoted_at != 0 && now >= promoted_at + msec(after_ms);
    char readers[160] = "";
    if (pgctl->facts.server != SERVER_PRIMARY || after_ms == 0)
        return;
    if (has_replica(pgctl))
        STR_SET(readers, READERS_OR, after_ms);
    if (was_standby || readers[0] != '\0')
        append_column(sql, size, "moved",
                      CLIENTS_MOVE_BACK_SQL(
                          readers, STR_FORMAT("%" PRIu64, was_standby ? msec_between(promoted_at, now) : AGES_MS),
                          STR_FORMAT("%" PRIu64, pgctl->clients.promoted_ms)));
}

/* A silent client gets as long as keepalives would give it. The end of a commit that waits for a standby would make
 * its rows visible too early. */
static void append_silent(const struct pgctl *pgctl, char *sql, size_t size) {
    char rows[SILENT_ROWS];
    silent_clients_list(pgctl->config->postgresql.port, rows, sizeof rows);
    if (rows[0] != '\0')
        append_column(sql, size, "silent", CLIENTS_END_SILENT_SQL(rows));
}

const char *clients_sql(struct pgctl *pgctl) {
    struct clients *clients = &pgctl->clients;
    uint64_t too_old_ms = too_old_for_ms(pgctl);
    if (!clients->is_due && clients->asked_at != 0 &&
        time_now() < clients->asked_at + msec(too_old_ms != 0 || clients->sees_drop ? URGENT_MS : EVERY_MS))
        return NULL;
    clients->is_due = false;
    clients->asked_at = time_now();
    sql_store(clients->sql, sizeof clients->sql, sql_format("%s", CLIENTS_OVERVIEW_SQL));
    if (too_old_ms != 0)
        append_column(clients->sql, sizeof clients->sql, "moved",
                      CLIENTS_MOVE_AWAY_SQL(STR_FORMAT("%" PRIu64, too_old_ms)));
    else
        print_move_back(pgctl, clients->sql, sizeof clients->sql);
    append_column(clients->sql, sizeof clients->sql, "holder", sql_format("%s", CLIENTS_HOLDER_SQL));
    append_column(clients->sql, sizeof clients->sql, "idle", sql_format("%s", CLIENTS_LARGEST_GROUP_SQL));
    append_silent(pgctl, clients->sql, sizeof clients->sql);
    if (clients->log.must_reopen)
        append_column(clients->sql, sizeof clients->sql, "reopened", sql_format("%s", CLIENTS_REOPEN_LOG_SQL));
    if (clients->sees_drop)
        append_column(clients->sql, sizeof clients->sql, "has_left", sql_format("%s", CLIENTS_LEAVE_DATABASE_SQL));
    return clients->sql;
}

void clients_promoted(struct pgctl *pgctl) {
    pgctl->clients.promoted_at = time_now();
    pgctl->clients.promoted_ms = time_wall_ms();
}

void clients_forget(struct pgctl *pgctl) {
    struct clients *clients = &pgctl->clients;
    struct clients_log log = clients->asked_at != 0 ? clients->log : (struct clients_log){0};
    log.was_hidden = clients->log.was_hidden;
    *clients = (struct clients){.log = log};
    memset(&pgctl->facts.clients, 0, sizeof pgctl->facts.clients);
    memset(pgctl->facts.slots, 0, sizeof pgctl->facts.slots);
}

/* ---- the answer ---- */

static struct remedy_text advise_unblocking(const struct pgctl *pgctl, const char *blocker) {
    if (*blocker == '\0')
        return advise_here(pgctl, "SELECT pid, pg_blocking_pids(pid), wait_event, query FROM pg_stat_activity");
    sql_owned char *sql = sql_format("SELECT pg_terminate_backend(%ld)", strtol(blocker, NULL, 10));
    return advise_here(pgctl, sql);
}

/* Uses the kind of a full server, so that a queue which grows remains one alert. */
static void judge_queue(struct pgctl *pgctl, const PGresult *result) {
    const char *blocker = row_text(result, 0, "blocker");
    const char *holder = row_text(result, 0, "holder");
    if (blocked_writes_note(&pgctl->clients.blocked, holder, pgctl->facts.client_transactions, time_now()) &&
        (*blocker == '\0' || row_is_null(result, 0, "queued")))
        blocked_writes_report(&pgctl->clients.blocked, holder, pgctl->config->member, &pgctl->clients.problems);
    else if (!row_is_null(result, 0, "queued"))
        problem_add(&pgctl->clients.problems, "sessions", blocked_writes_weigh(&pgctl->clients.blocked),
                    advise_unblocking(pgctl, blocker).text, "%s sessions have waited over " QUEUE_TIME " for locks%s%s",
                    row_text(result, 0, "queued"), *blocker != '\0' ? "; the blocker is session " : "", blocker);
}

/* A full server has a free place whenever a client has just left. */
static bool has_refused_as_full(const struct clients *clients) {
    return refusal_is_of_full_server(clients->counts[(clients->slice - 1) % CLIENTS_SLICES].refusal) ||
           refusal_is_of_full_server(clients->counts[(clients->slice - 2) % CLIENTS_SLICES].refusal);
}

static void judge_sessions(struct pgctl *pgctl, const PGresult *result) {
    const struct client_facts *found = &pgctl->facts.clients;
    bool is_full = found->sessions >= found->sessions_max || has_refused_as_full(&pgctl->clients);
    bool is_primary = pgctl->facts.server == SERVER_PRIMARY;
    unsigned wanted = found->sessions_max * 2;
    if (found->sessions * 100 <= found->sessions_max * SESSIONS_PERCENT) {
        judge_queue(pgctl, result);
        return;
    }
    enum problem_weight weight = is_full && is_primary ? PROBLEM_CRITICAL : PROBLEM_WARNING;
    const char *blocker = row_text(result, 0, "blocker");
    if (*blocker != '\0') {
        problem_add(&pgctl->clients.problems, "sessions", weight, advise_unblocking(pgctl, blocker).text,
                    "%sall %u sessions are in use, and many wait for locks; the blocker is session %s",
                    is_full ? "" : "nearly ", found->sessions_max, blocker);
        return;
    }
    /* The cluster's value does not count where the host's own file has one. */
    const char *remedy = own_parameter_in(&pgctl->config->postgresql.all, "max_connections") != NULL
                             ? STR_FORMAT("max_connections: %u in %.60s on every host, and then ttorch restart", wanted,
                                          pgctl->config->file)
                             : STR_FORMAT("ttorch config set max_connections=%u && ttorch restart --pending", wanted);
    struct idle_sessions idle = idle_sessions_read(row_text(result, 0, "idle"));
    /* More sessions would only feed a leak. A signal also works when no superuser can log in. */
    remedy = idle.pids[0] == '\0' || !is_full ? remedy
                                              : STR_FORMAT("kill %s # then make that application use fewer", idle.pids);
    pgctl->clients.full_at = is_full ? time_now() : pgctl->clients.full_at;
    if (is_full)
        problem_add(&pgctl->clients.problems, "sessions", weight, remedy,
                    "all %u sessions for clients are in use, and PostgreSQL rejects more%s", found->sessions_max,
                    idle.whose);
    else
        problem_add(&pgctl->clients.problems, "sessions", weight, remedy,
                    "nearly all of the %u sessions for clients are in use%s", found->sessions_max, idle.whose);
}

/* The newest text that one of the last minute's slices has. */
static const struct clients_counts *newest_with(const struct clients *clients, size_t text) {
    for (unsigned i = 0; i < CLIENTS_SLICES; i++) {
        const struct clients_counts *counts = &clients->counts[(clients->slice - 1 - i) % CLIENTS_SLICES];
        if (((const char *)counts)[text] != '\0')
            return counts;
    }
    return &clients->counts[0];
}

static void judge_logins(struct pgctl *pgctl) {
    const struct client_facts *found = &pgctl->facts.clients;
    const struct clients_counts *last = newest_with(&pgctl->clients, offsetof(struct clients_counts, refusal));
    unsigned warning = pgctl->config->publish.health.logins_warning;
    unsigned critical = pgctl->config->publish.health.logins_critical;
    const struct clients_log *log = &pgctl->clients.log;
    const char *remedy = last->remedy[0] != '\0' ? last->remedy
                         : log->language.error_word == NULL
                             ? STR_FORMAT("grep -a -A1 FATAL %.120s | tail", SHELL_WORD(log->tail.path))
                             : STR_FORMAT("tail -n 40 %.120s", SHELL_WORD(log->tail.path));
    bool is_solved = refusal_is_of_full_server(last->refusal) && !has_refused_as_full(&pgctl->clients) &&
                     pgctl->clients.full_at != 0 &&
                     time_now() < pgctl->clients.full_at + msec(CLIENTS_SLICES * EVERY_MS);
    if (found->refused > 0 && found->refused >= warning && !is_solved)
        problem_add(&pgctl->clients.problems, "logins", found->refused >= critical ? PROBLEM_CRITICAL : PROBLEM_WARNING,
                    remedy, "PostgreSQL rejected %u login%s in the last minute%s as %.110s", found->refused,
                    plural(found->refused), found->refused == 1 ? "," : ", the last one", last->refusal);
}

static void judge_errors(struct pgctl *pgctl) {
    const struct client_facts *found = &pgctl->facts.clients;
    uint64_t all = found->transactions > found->errors ? found->transactions : found->errors;
    uint64_t percent = all > 0 ? (uint64_t)found->errors * 100 / all : 0;
    const struct clients_log *log = &pgctl->clients.log;
    const char *word = log->language.error_word != NULL ? log->language.error_word : "ERROR";
    const char *example = newest_with(&pgctl->clients, offsetof(struct clients_counts, error))->error;
    bool is_left_behind = pgctl->facts.server == SERVER_STANDBY && str_starts_with(example, "cannot execute ");
    const char *remedy = is_left_behind ? STR_FORMAT("ttorch switchover --to %s # or point that application at a "
                                                     "router's port for writes: ttorch router add NAME",
                                                     pgctl->config->member)
                                        : STR_FORMAT("grep -a -A1 %s %.120s | tail", word, SHELL_WORD(log->tail.path));
    if (pgctl->clients.do_writes_fail && pgctl->config->publish.health.errors_warning < 100)
        problem_add(&pgctl->clients.problems, "writes_fail", PROBLEM_CRITICAL, remedy,
                    "writes have stopped, and %u statements failed in the last minute%s%.110s", found->errors,
                    *example != '\0' ? ", such as: " : "", example);
    if (found->errors >= ERRORS_MIN && percent >= pgctl->config->publish.health.errors_warning)
        problem_add(&pgctl->clients.problems, "errors",
                    percent >= pgctl->config->publish.health.errors_critical ? PROBLEM_CRITICAL : PROBLEM_WARNING,
                    remedy, "%" PRIu64 " %% of the transactions failed in the last minute%s%.110s", percent,
                    *example != '\0' ? ", such as: " : "", example);
}

/* A query that lets the replay wait for a moment is nothing to report. */
static void judge_replay(struct pgctl *pgctl, const PGresult *result) {
    int pid = (int)row_number(result, 0, "delaying_pid");
    bool has_lasted =
        pgctl->facts.replay_waits && msec_between(pgctl->probe.replay_waits_since, time_now()) >= DELAYED_MS;
    if (pid != 0 && (has_lasted || pid == pgctl->clients.delaying_pid) && pgctl->facts.server == SERVER_STANDBY) {
        sql_owned char *sql = sql_format("SELECT pg_terminate_backend(%d)", pid);
        unsigned readers = (unsigned)row_number(result, 0, "locked_out");
        const char *queue =
            STR_FORMAT("%u %s behind a replayed lock, and ", readers, readers == 1 ? "reader waits" : "readers wait");
        problem_add(&pgctl->clients.problems, "delayed_replay", PROBLEM_WARNING, advise_here(pgctl, sql).text,
                    "%sreplay waits for a query %.120s", readers > 0 ? queue : "", row_text(result, 0, "delaying"));
    }
    pgctl->clients.delaying_pid = pid;
}

/* Told only while PostgreSQL answers late: a long query alone does no harm. */
static void judge_response(struct pgctl *pgctl, const PGresult *result) {
    if (pgctl->facts.response_ms <= pgctl->config->publish.health.response_warning_ms ||
        row_is_null(result, 0, "slow_pid"))
        return;
    sql_owned char *sql = sql_format("SELECT pg_cancel_backend(%s)", row_text(result, 0, "slow_pid"));
    problem_add(&pgctl->clients.problems, "slow_query", PROBLEM_WARNING, advise_here(pgctl, sql).text,
                "it answers late, and the longest query is that of %.120s", row_text(result, 0, "slow"));
}

#define IDS_ALL    2147483647u
#define IDS_LAST   3000000u   /* PostgreSQL keeps them for VACUUM, and accepts no writes */
#define IDS_URGENT 1600000000 /* vacuum_failsafe_age: from then on VACUUM does nothing but this */

static void judge_ids(struct pgctl *pgctl, const PGresult *result) {
    uint64_t age = row_number(result, 0, "oldest");
    if (age < IDS_URGENT || pgctl->facts.server != SERVER_PRIMARY)
        return;
    const struct passwd *own = getpwuid(geteuid()); /* peer authentication admits this user, but not root */
    const char *remedy =
        STR_FORMAT("runuser -u %s -- vacuumdb --all --freeze -h %.70s -p %u -U %.31s",
                   own != NULL ? own->pw_name : LAYOUT_USER, pgctl->config->postgresql.socket_directory,
                   pgctl->config->postgresql.port, pgctl->config->postgresql.superuser);
    if (age >= IDS_ALL - IDS_LAST)
        problem_add(&pgctl->clients.problems, "wraparound", PROBLEM_CRITICAL, remedy,
                    "PostgreSQL accepts no writes before a VACUUM of %.60s, as its transaction IDs are used up",
                    row_text(result, 0, "oldest_in"));
    else
        problem_add(&pgctl->clients.problems, "wraparound", PROBLEM_WARNING, remedy,
                    "PostgreSQL will accept no writes after %llu million more transactions: %.60s needs a VACUUM",
                    (unsigned long long)(IDS_ALL - IDS_LAST - age) / 1000000, row_text(result, 0, "oldest_in"));
}

/* Once it has ended, a restart can lower the setting. Only its owner knows whether other databases have committed their
 * parts, so the remedy does not end it. */
static void judge_prepared(struct pgctl *pgctl, const PGresult *result) {
    bool is_told = !row_is_null(result, 0, "prepared") && pgctl->facts.server == SERVER_PRIMARY;
    pgctl->slots.check_restart |= pgctl->clients.has_prepared && !is_told;
    pgctl->clients.has_prepared = is_told;
    if (!is_told)
        return;
    problem_add(&pgctl->clients.problems, "prepared_transaction", PROBLEM_WARNING,
                sql_remedy(NULL, NULL, "SELECT * FROM pg_prepared_xacts").text,
                "nobody commits the prepared transaction %.60s in %.40s, which holds its locks and "
                "max_prepared_transactions",
                row_text(result, 0, "prepared"), row_text(result, 0, "prepared_in"));
}

static void read_slots(struct slot_facts slots[SLOTS_SHOWN], const char *text) {
    memset(slots, 0, sizeof *slots * SLOTS_SHOWN);
    for (unsigned i = 0; i < SLOTS_SHOWN; i++) {
        unsigned active;
        int length;
        if (sscanf(text, "%63s %u %" SCNu64 "%n", slots[i].name, &active, &slots[i].wal_bytes, &length) != 3)
            return;
        slots[i].active = active != 0;
        text += length;
    }
}

static void add_up(struct pgctl *pgctl, const PGresult *result) {
    uint64_t transactions = row_number(result, 0, "transactions");
    struct clients *clients = &pgctl->clients;
    struct client_facts *found = &pgctl->facts.clients;
    if (time_now() >= clients->slice_at + msec(EVERY_MS)) {
        clients->slice_at = time_now();
        const struct clients_counts *last = &clients->counts[(clients->slice - 1) % CLIENTS_SLICES];
        struct clients_counts *next = &clients->counts[clients->slice++ % CLIENTS_SLICES];
        *next = (struct clients_counts){0};
        if (last->refused > 0) /* the last look may have come between a client's two tries */
            next->retries = last->retries;
    }
    struct clients_counts *slice = &clients->counts[(clients->slice - 1) % CLIENTS_SLICES];
    if (clients->transactions != 0 && transactions > clients->transactions)
        slice->transactions += transactions - clients->transactions;
    clients->transactions = transactions;
    struct write_counts counts = {0};
    if (clients->writes != 0 && pgctl->facts.client_transactions > clients->writes)
        slice->writes += counts.new_writes = pgctl->facts.client_transactions - clients->writes;
    clients->writes = pgctl->facts.client_transactions;
    read_log(pgctl, result, slice);
    if (pgctl->hidden || clients->log.was_hidden) /* ttorch itself lets nobody in */
        slice->refused = 0;
    clients->log.was_hidden = pgctl->hidden;
    found->refused = found->errors = 0;
    found->transactions = 0;
    for (unsigned i = 0; i < CLIENTS_SLICES; i++) {
        found->refused += clients->counts[i].refused;
        found->errors += clients->counts[i].errors;
        found->transactions += clients->counts[i].transactions;
        counts.writes += clients->counts[i].writes;
    }
    counts.errors = found->errors;
    clients->do_writes_fail = failing_writes_note(&clients->failing, counts, time_now());
}

void clients_found(struct pgctl *pgctl, const PGresult *result) {
    struct client_facts *found = &pgctl->facts.clients;
    found->sessions_max = (uint32_t)row_number(result, 0, "most");
    found->sessions = (uint32_t)row_number(result, 0, "used");
    pgctl->clients.problems.count = 0;
    add_up(pgctl, result);
    judge_sessions(pgctl, result);
    judge_logins(pgctl);
    judge_errors(pgctl);
    judge_replay(pgctl, result);
    judge_response(pgctl, result);
    judge_ids(pgctl, result);
    judge_prepared(pgctl, result);
    read_slots(pgctl->facts.slots, row_text(result, 0, "slots"));
    found->long_writer = (uint32_t)row_number(result, 0, "long_writer");
    STR_SET(found->long_work, "%s", row_text(result, 0, "long_work"));
    if (PQfnumber(result, "silent") >= 0 && row_number(result, 0, "silent") > 0)
        pgctl_notice(pgctl, "ended %s session%s of clients whose hosts do not answer", row_text(result, 0, "silent"),
                     plural(row_number(result, 0, "silent")));
    if (PQfnumber(result, "moved") >= 0 && row_number(result, 0, "moved") > 0)
        pgctl_notice(pgctl,
                     pgctl->facts.server == SERVER_PRIMARY
                         ? "closed %llu idle session%s of readers, so that they connect to a standby again"
                         : "closed %llu session%s of readers: the data here is older than read.max_lag",
                     (unsigned long long)row_number(result, 0, "moved"), plural(row_number(result, 0, "moved")));
}
