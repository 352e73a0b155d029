#include "pgctl/watch/certificate.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/memory.h"
#include "base/str.h"
#include "config/client_tls.h"
#include "config/router/forms.h"
#include "net/certificate.h"
#include "net/pem.h"
#include "net/row.h"
#include "pgctl/state/internal.h"
#include "pgctl/watch/certificate.sql.h"

#define LOOK_MS    2000  /* files must stay the same for so long: a renewal writes one after the other */
#define AGAIN_MS   10000 /* for an answer, after a failure, and between judgements while there are problems */
#define JUDGE_MS   60000
#define TRIES_MAX  3
#define REMEDY_NEW "correct the files as TLS.md describes; ttorchd loads them"

/* ---- files ---- */

/* Changes with the content, the mode and the owner, and with any symbolic link on the way. Never 0. */
static uint64_t fingerprint(uint64_t sum, const char *path) {
    struct stat at;
    if (stat(path, &at) != 0)
        at = (struct stat){.st_ino = 0};
    const uint64_t parts[] = {at.st_dev, at.st_ino, (uint64_t)at.st_size, (uint64_t)at.st_ctim.tv_sec,
                              (uint64_t)at.st_ctim.tv_nsec};
    for (unsigned i = 0; i < sizeof parts / sizeof *parts; i++)
        sum = (sum ^ parts[i]) * UINT64_C(0x100000001b3);
    return sum != 0 ? sum : 1;
}

/* Returns the text, to be freed, or NULL. A pipe would block this thread. */
static char *read_regular(const char *path, struct error *error) {
    struct stat at;
    bool is_other = stat(path, &at) == 0 && !S_ISREG(at.st_mode);
    char *text = is_other ? NULL : file_read(path);
    if (text == NULL)
        (void)error_set(error, "%.80s: %s", path, is_other ? "not a regular file" : strerror(errno));
    return text;
}

static char *read_certificates(const char *path, struct error *error) {
    char *text = read_regular(path, error);
    if (text == NULL || pem_has_certificate(text))
        return text;
    free(text);
    (void)error_set(error, "%.80s is damaged, or has no certificate in PEM format", path);
    return NULL;
}

/* A relative path is the client's own. */
static bool knows_roots(const struct client_tls *tls) { return tls->checks_ca && tls->ca_file[0] == '/'; }

/* OpenSSL completes the chain of a lone certificate from ssl_ca_file. Without the clients' roots, ttorchd could not
 * tell whether a new one locks them out. */
static bool tracks_ca_file(const struct certificate_watch *watch, const struct client_tls *tls) {
    auto_free char *chain =
        watch->ca_path[0] != '\0' && knows_roots(tls) ? read_certificates(watch->chain_path, NULL) : NULL;
    return chain != NULL && pem_is_alone(chain);
}

static uint64_t fingerprint_of_sent(const struct certificate_watch *watch, const struct client_tls *tls) {
    uint64_t pair = fingerprint(fingerprint(1, watch->chain_path), watch->key_path);
    return tracks_ca_file(watch, tls) ? fingerprint(pair, watch->ca_path) : pair;
}

/* The rule for owner and mode is PostgreSQL's. */
static status check_key(const char *path, const char *chain, struct error *error) {
    struct stat at;
    auto_free char *key = read_regular(path, error);
    if (key == NULL)
        return FAILED;
    bool differs = pem_key_differs(chain, key), is_key = strstr(key, "PRIVATE KEY-----") != NULL;
    explicit_bzero(key, strlen(key));
    if (stat(path, &at) == 0 &&
        (at.st_uid == geteuid() ? (at.st_mode & 077) != 0 : at.st_uid != 0 || (at.st_mode & 037) != 0))
        return error_set(error, "%.60s needs mode 0600 and PostgreSQL's user as its owner, or 0640 and root", path);
    if (!is_key)
        return error_set(error, "%.80s has no private key in PEM format", path);
    return differs ? error_set(error, "%.80s is not the key of the first certificate", path) : OK;
}

/* ---- what clients make of a chain ---- */

struct judgement {
    struct pgctl *pgctl;
    struct client_tls tls;
    char *authorities; /* NULL: clients check none, or ttorch does not know them */
    uint64_t now_s;
    struct problems problems;
};

enum verdict { ACCEPTED, REFUSED_BY_DNS_NAME, REFUSED };

static enum problem_weight weight_of(enum verdict verdict) {
    return verdict == REFUSED ? PROBLEM_UNFIT : PROBLEM_WARNING;
}

/* A router passes TLS through, so its clients expect the host of its URLs in each member's certificate. */
static status check_router_names(const struct pgctl *pgctl, const char *chain, struct error *error) {
    const struct config *config = pgctl->config;
    struct router_forms forms = {.router_host = config->publish.router_host, .options = config->publish.options};
    char addresses[ROUTER_ADDRESSES_MAX + 16], *rest = addresses;
    if (forms.router_host[0] != '\0' && !pem_covers(chain, forms.router_host))
        return error_set(error, "is not valid for the DNS name %.70s (publish.router_host)", forms.router_host);
    STR_SET(addresses, "%s %s", config->publish.router_port != 0 ? "127.0.0.1" : "",
            pgctl->certificate.router_addresses);
    while ((forms.address = strsep(&rest, " ")) != NULL)
        if (forms.address[0] != '\0' && !pem_covers(chain, router_forms_host(&forms)))
            return error_set(error, "is not valid for %.50s, the host in the URLs of a router",
                             router_forms_host(&forms));
    return OK;
}

/* Any member can come to stand behind each of these names. */
static status check_dns_names(const struct config *config, const char *chain, struct error *error) {
    const char *const labels[] = {"primary", "standbys", "read", "any", config->member};
    const char *zone = config->dns.zone;
    int length = (int)strlen(zone);
    length -= length > 0 && zone[length - 1] == '.';
    for (unsigned i = 0; i < sizeof labels / sizeof *labels && length > 0; i++)
        if (!pem_covers(chain, STR_FORMAT("%s.%.*s", labels[i], length, zone)))
            return error_set(error, "is not valid for the DNS name %.30s.%.*s", labels[i], length, zone);
    return OK;
}

/* Without the clients' roots, it is unknown which of the CAs' certificates they need. The error continues the words
 * "the certificate". */
static enum verdict judge_chain(const struct judgement *j, const char *chain, struct error *error) {
    const struct config *config = j->pgctl->config;
    const char *host = config->members[config->self].postgres_host;
    struct pem_life life = j->authorities != NULL ? pem_life(chain, j->authorities) : pem_own_life(chain);
    if (life.ends_s <= j->now_s && life.ending_ca[0] != '\0')
        (void)error_set(error, "depends on the CA \"%s\", which has expired", life.ending_ca);
    else if (life.ends_s <= j->now_s || life.begins_s > j->now_s)
        (void)error_set(error, life.ends_s <= j->now_s ? "has expired" : "is not valid yet");
    else if (j->authorities != NULL && pem_verify(chain, j->authorities, error) == FAILED)
        return REFUSED;
    else if (j->tls.checks_name && !pem_covers(chain, host))
        (void)error_set(error, "is not valid for %s", host);
    else if (j->tls.checks_name && check_router_names(j->pgctl, chain, error) == FAILED)
        return REFUSED_BY_DNS_NAME;
    else
        return j->tls.checks_name && check_dns_names(config, chain, error) == FAILED ? REFUSED_BY_DNS_NAME : ACCEPTED;
    return REFUSED;
}

static void read_authorities(struct judgement *j) {
    struct error error;
    if (!knows_roots(&j->tls))
        return;
    j->authorities = read_certificates(j->tls.ca_file, &error);
    if (j->authorities == NULL)
        problem_add(&j->problems, "certificate", PROBLEM_WARNING,
                    STR_FORMAT("copy the certificate of the clients' CA to %.100s", j->tls.ca_file),
                    "cannot check PostgreSQL's certificate against sslrootcert: %.130s", error.text);
}

static void warn_of_expiry(struct judgement *j, const char *chain) {
    struct pem_life life = pem_life(chain, j->authorities);
    if (life.ends_s <= j->now_s && life.ending_ca[0] != '\0' && j->authorities == NULL) {
        problem_add(&j->problems, "certificate", PROBLEM_WARNING,
                    STR_FORMAT("remove or replace that certificate in %.100s", j->pgctl->certificate.chain_path),
                    "PostgreSQL sends an expired certificate of the CA \"%s\": clients that need it cannot connect",
                    life.ending_ca);
        life = pem_own_life(chain);
    }
    if (life.ends_s <= j->now_s || life.ends_s >= j->now_s + CERTIFICATE_WARNING_S)
        return;
    unsigned days = (unsigned)((life.ends_s - j->now_s) / 86400);
    const char *when = days == 0 ? "within a day" : STR_FORMAT("in %u day%s", days, days == 1 ? "" : "s");
    if (life.ending_ca[0] != '\0')
        problem_add(&j->problems, "certificate", PROBLEM_WARNING, REMEDY_NEW,
                    "PostgreSQL's certificate depends on the CA \"%s\", which expires %.20s", life.ending_ca, when);
    else
        problem_add(&j->problems, "certificate", PROBLEM_WARNING,
                    STR_FORMAT("renew %.120s; ttorchd loads it", j->pgctl->certificate.chain_path),
                    "PostgreSQL's certificate expires %.20s", when);
}

/* ---- renewal ---- */

static void load_files(struct judgement *j, uint64_t files) {
    struct certificate_watch *watch = &j->pgctl->certificate;
    struct error error;
    if (guard_signal(j->pgctl->guard, SIGHUP, &error) == FAILED) {
        problem_add(&j->problems, "certificate", PROBLEM_WARNING, "ttorch doctor",
                    "could not tell PostgreSQL to load its certificate: %.130s", error.text);
        return;
    }
    pgctl_notice(j->pgctl, "reloading PostgreSQL, because %s%s or its key has changed", watch->chain_path,
                 tracks_ca_file(watch, &j->tls) ? ", ssl_ca_file" : "");
    watch->loaded = files;
    watch->load_us = 0; /* a mistake in postgresql.conf would leave the probe's as it is */
    pgctl_rehearse_soon(j->pgctl);
}

/* Judges what PostgreSQL would send after a reload. */
static enum verdict judge_file(const struct judgement *j, const char *chain, struct error *error) {
    const char *ca_path = j->pgctl->certificate.ca_path;
    auto_free char *more = ca_path[0] != '\0' && pem_is_alone(chain) ? read_certificates(ca_path, error) : NULL;
    auto_free char *whole = more != NULL ? memory_format("%s\n%s", chain, more) : NULL;
    return judge_chain(j, whole != NULL ? whole : chain, error);
}

/* `files` is the fingerprint from before they are read. Files that are worse for clients than the served certificate
 * are not loaded. But PostgreSQL reads them at any other reload, such as that of a promotion. */
static void track_files(struct judgement *j, enum verdict served, uint64_t files) {
    struct certificate_watch *watch = &j->pgctl->certificate;
    struct error error;
    auto_free char *chain = read_certificates(watch->chain_path, &error);
    bool is_served = chain != NULL && pem_is_served(chain, watch->served);
    bool is_loaded = is_served && (watch->loaded == 0 || watch->loaded == files); /* it may have lost a CA since */
    enum verdict verdict = chain == NULL || is_loaded ? served : judge_file(j, chain, &error);
    if ((is_served || watch->served == NULL) && watch->loaded == 0)
        watch->loaded = files;
    if (chain == NULL || check_key(watch->key_path, chain, &error) == FAILED)
        problem_add(&j->problems, "certificate", PROBLEM_WARNING, REMEDY_NEW,
                    "PostgreSQL cannot load its certificate: %.150s", error.text);
    else if (verdict > served)
        problem_add(&j->problems, "certificate", weight_of(verdict),
                    STR_FORMAT("correct %.100s%s before PostgreSQL's next reload", watch->chain_path,
                               tracks_ca_file(watch, &j->tls) ? " or ssl_ca_file" : ""),
                    "PostgreSQL's new certificate is not loaded, because it %.130s", error.text);
    else if (watch->loaded != files)
        load_files(j, files);
    else if (!is_served && watch->served != NULL && watch->load_us != 0)
        problem_add(&j->problems, "certificate", PROBLEM_WARNING,
                    "correct what PostgreSQL's log names, and run \"SELECT pg_reload_conf()\" there",
                    "PostgreSQL could not load the certificate %.100s, and uses its former one", watch->chain_path);
}

/* If the server does not show its certificate, renewed files are still loaded. */
static void judge_served(struct judgement *j, uint64_t files) {
    const char *chain = j->pgctl->certificate.served;
    struct error error;
    read_authorities(j);
    enum verdict verdict = chain != NULL ? judge_chain(j, chain, &error) : ACCEPTED;
    if (chain == NULL)
        problem_add(&j->problems, "certificate", PROBLEM_WARNING, "see PostgreSQL's log",
                    "could not get PostgreSQL's certificate from its port: %.130s", j->pgctl->certificate.failure.text);
    else if (verdict != ACCEPTED)
        problem_add(&j->problems, "certificate", weight_of(verdict), REMEDY_NEW,
                    "PostgreSQL's certificate %.115s: clients that verify it cannot connect", error.text);
    if (chain != NULL)
        warn_of_expiry(j, chain);
    track_files(j, verdict, files);
    free(j->authorities);
}

static void judge(struct pgctl *pgctl, const struct client_tls *tls, uint64_t files) {
    struct certificate_watch *watch = &pgctl->certificate;
    struct judgement j = {.pgctl = pgctl, .tls = *tls, .now_s = time_wall_ms() / 1000};
    if (watch->served == NULL || watch->served[0] != '\0')
        judge_served(&j, files);
    else if (tls->is_required || pgctl->config->postgresql.require_tls)
        problem_add(&j.problems, "certificate", PROBLEM_UNFIT, "ttorch config set ssl=on",
                    "clients must use TLS, but PostgreSQL does not offer it");
    watch->problems = j.problems;
    watch->judge_at = time_now() + msec(j.problems.count > 0 ? AGAIN_MS : JUDGE_MS);
    pgctl_tell_facts(pgctl);
}

static void look_at_files(struct pgctl *pgctl) {
    struct certificate_watch *watch = &pgctl->certificate;
    struct client_tls tls = client_tls_read(pgctl->config->publish.options);
    uint64_t files = fingerprint_of_sent(watch, &tls),
             seen = fingerprint(fingerprint(files, watch->ca_path), tls.ca_file);
    bool has_changed = watch->seen != 0 && seen != watch->seen;
    watch->seen = seen;
    if (has_changed)
        watch->judge_at = 0;
    else if (time_now() >= watch->judge_at)
        judge(pgctl, &tls, files);
}

/* ---- asking the server ---- */

static void forget(struct certificate_watch *watch) {
    free(watch->served);
    watch->served = NULL;
    watch->asked_at = watch->judge_at = 0;
    watch->failures = watch->problems.count = 0;
}

static void on_served(void *user, const char *pem, const struct error *error) {
    struct pgctl *pgctl = user;
    struct certificate_watch *watch = &pgctl->certificate;
    if (pem == NULL) {
        watch->load_us = 0;
        watch->failure = *error;
        if (++watch->failures == TRIES_MAX) { /* it may serve another one by now */
            free(watch->served);
            watch->served = NULL;
            watch->judge_at = 0;
        }
        return;
    }
    free(watch->served);
    watch->served = memory_copy_text(pem);
    watch->asked_at = watch->judge_at = 0;
    watch->failures = 0;
    look_at_files(pgctl);
}

static void take_path(struct pgctl *pgctl, const char *value, char path[PATH_MAX]) {
    const char *whole = value[0] == '/' || value[0] == '\0'
                            ? value
                            : STR_FORMAT("%s/%s", pgctl->config->postgresql.data_directory, value);
    if (strcmp(path, whole) != 0)
        pgctl->certificate.loaded = pgctl->certificate.seen = 0;
    str_print(path, PATH_MAX, "%s", whole);
}

/* Without the cluster's CA, ttorch's own certificate never expires, and nobody renews it. */
static bool is_of_interest(const struct pgctl *pgctl) {
    char own[PATH_MAX];
    config_certificate_path(pgctl->config, own, sizeof own);
    return strcmp(pgctl->certificate.chain_path, own) != 0 || pgctl->certificate.has_root ||
           pgctl->config->postgresql.require_tls || client_tls_read(pgctl->config->publish.options).is_required;
}

static void on_paths(void *user, const PGresult *result, const struct error *failure) {
    struct pgctl *pgctl = user;
    struct certificate_watch *watch = &pgctl->certificate;
    uint16_t port = pgctl->config->postgresql.port;
    char addresses[1024];
    struct error error;
    (void)failure; /* the rehearsal reports a login that fails */
    bool is_known = result != NULL && PQntuples(result) == 1;
    if (is_known) {
        take_path(pgctl, row_text(result, 0, "chain"), watch->chain_path);
        take_path(pgctl, row_text(result, 0, "key"), watch->key_path);
        take_path(pgctl, row_text(result, 0, "ca"), watch->ca_path);
    }
    pgctl_end_session(&watch->session);
    if (!is_known) {
        watch->load_us = 0;
        return;
    }
    if (!is_of_interest(pgctl) || !listens_on(pgctl->guard_state.postmaster_pid, port, addresses, sizeof addresses)) {
        forget(watch);
        return;
    }
    addresses[strcspn(addresses, ",")] = '\0'; /* Linux takes 0.0.0.0 and :: for this host */
    if (served_ask(&watch->asking, pgctl->loop, addresses, port, on_served, pgctl, &error) == FAILED)
        on_served(pgctl, NULL, &error);
}

static void ask_server(struct pgctl *pgctl) {
    struct certificate_watch *watch = &pgctl->certificate;
    watch->asked_at = time_now();
    watch->session = pgctl_session(pgctl, false);
    watch->load_us = pgctl->probe.load_us;
    session_ask(watch->session, CERTIFICATE_PATHS_SQL, LOOK_MS * 2, on_paths, pgctl);
}

static void tick(uv_timer_t *timer) {
    struct pgctl *pgctl = timer->data;
    struct certificate_watch *watch = &pgctl->certificate;
    bool waits = watch->asked_at != 0 && msec_between(watch->asked_at, time_now()) < AGAIN_MS;
    if (watch->asking != NULL && !waits) {
        served_cancel(&watch->asking);
        on_served(pgctl, NULL, &(struct error){.text = "it does not answer"});
    }
    if (!pgctl_server_running(pgctl) || !pgctl->probe.answered || pgctl_is_in_a_hurry(pgctl) ||
        pgctl_server_is_untouched(pgctl) || watch->session != NULL || watch->asking != NULL)
        return;
    if (!watch->has_root && file_exists(pgctl->config->tls.root_file)) {
        watch->has_root = true;
        watch->load_us = 0;
    }
    if (watch->load_us != pgctl->probe.load_us && !waits)
        ask_server(pgctl);
    else if (watch->served != NULL || watch->failures >= TRIES_MAX)
        look_at_files(pgctl);
}

void certificate_take_routers(struct pgctl *pgctl, const char *addresses) {
    STR_SET(pgctl->certificate.router_addresses, "%s", addresses);
    pgctl->certificate.judge_at = 0;
}

void certificate_look_now(struct pgctl *pgctl) {
    struct certificate_watch *watch = &pgctl->certificate;
    if (watch->served != NULL && watch->judge_at == 0)
        return;
    watch->judge_at = 0;
    uv_timer_start(&watch->tick, tick, 0, LOOK_MS);
}

bool certificate_is_judged(const struct pgctl *pgctl) {
    const struct certificate_watch *watch = &pgctl->certificate;
    return watch->session == NULL && watch->asking == NULL && watch->load_us == pgctl->probe.load_us &&
           (watch->served == NULL || watch->judge_at != 0);
}

/* ---- opening ---- */

void certificate_open(struct pgctl *pgctl) {
    pgctl_init_timer(pgctl, &pgctl->certificate.tick);
    uv_timer_start(&pgctl->certificate.tick, tick, LOOK_MS, LOOK_MS);
}

void certificate_server_changed(struct pgctl *pgctl) {
    struct certificate_watch *watch = &pgctl->certificate;
    pgctl_end_session(&watch->session);
    served_cancel(&watch->asking);
    forget(watch);
    watch->load_us = watch->loaded = 0;
}

void certificate_close(struct pgctl *pgctl) {
    certificate_server_changed(pgctl);
    uv_close((uv_handle_t *)&pgctl->certificate.tick, NULL);
}
