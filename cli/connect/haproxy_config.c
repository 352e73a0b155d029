#include <string.h>

#include "base/amount.h"
#include "cli/common/cli.h"
#include "cli/connect/site_option.h"
#include "client/text.h"

static struct {
    const char *bind; /* address, "*" = all */
    unsigned port, read_port;
    unsigned check_port;    /* 0: the port of the daemon that answered */
    const char *check_ca;   /* where HAProxy has the CA of the members' certificates */
    const char *check_cert; /* where it has its own certificate and key; NULL: none */
    const char *lag;        /* most that a replica may lack, as "16MB" or "5s"; NULL: as the members' settings say */
    const char *site;       /* whose replicas come first; NULL: none */
} given = {.bind = "*", .port = 5000, .read_port = 5001, .check_ca = "@system-ca"};

struct checks {
    unsigned port;
    unsigned times; /* the limits are so many times as long: a member at another site answers later */
    char tls[256];  /* what stands behind the port; "" without TLS */
};

static status read_checks(const struct cluster_status *cluster, struct checks *ret_checks, struct error *error) {
    int64_t own_port = number_of(row_where(cluster->publishing, "output", "http.listen"), "port");
    struct checks checks = {.port = given.check_port != 0 ? given.check_port : (unsigned)own_port};
    checks.times = status_has_sites(cluster) ? 2 : 1;
    if (given.check_port == 0 && own_port <= 0)
        return error_set_hint(error, "Run \"ttorch config set http.listen=0.0.0.0\", or use --check-port.",
                              "HAProxy needs ttorchd's HTTP port, which is disabled");
    if (row_where(cluster->publishing, "output", "http.client_ca_file") != NULL && given.check_cert == NULL)
        return error_set_hint(error, "Name HAProxy's certificate with --check-cert.",
                              "ttorchd requires a client certificate (http.client_ca_file)");
    if (row_where(cluster->publishing, "output", "http.certificate_file") != NULL)
        snprintf(checks.tls, sizeof checks.tls, " check-ssl verify required ca-file %s%s%s", given.check_ca,
                 given.check_cert != NULL ? " crt " : "", given.check_cert != NULL ? given.check_cert : "");
    *ret_checks = checks;
    return OK;
}

static void print_servers(FILE *out, const struct cluster_status *cluster, const struct checks *checks,
                          const char *path, const char *more) {
    fprintf(out, "    option httpchk OPTIONS %s\n    http-check expect status 200\n", path);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        const char *host = member->host;
        if (holds_data(member))
            fprintf(out,
                    strchr(host, ':') != NULL ? "    server %s [%s]:%lld check port %u%s %s\n"
                                              : "    server %s %s:%lld check port %u%s %s\n",
                    member->name, host, (long long)member->port, checks->port, checks->tls, more);
    }
}

static const char common[] =
    "global\n"
    "    maxconn 4000\n"
    "    # After a reload the old process checks no member, so its sessions would hang in the next failover.\n"
    "    hard-stop-after 2s\n"
    "    max-spread-checks 1ms\n"
    "\n"
    "defaults\n"
    "    mode tcp\n"
    "    maxconn 2000\n"
    "    timeout check 2s\n"
    "    # A query or LISTEN can be silent for as long as HAProxy can count. Keepalives find clients that are gone.\n"
    "    timeout client 24d\n"
    "    timeout server 24d\n"
    "    timeout client-fin 10s\n"
    "    option clitcpka\n"
    "    option srvtcpka\n"
    "    clitcpka-idle 60s\n"
    "    srvtcpka-idle 60s\n";

#define HOLD_MS 15000U

/* A check must connect within both `inter` and `timeout connect`, and HAProxy counts a TLS handshake as connecting.
 * Three times `fastinter` must exceed `inter`, so that the hold begins before a primary's fourth failed check. */
static void print_times(FILE *out, const struct checks *checks) {
    bool has_tls = checks->tls[0] != '\0';
    unsigned connect_ms = checks->times * (has_tls ? 500 : 250), inter_ms = checks->times * (has_tls ? 500 : 200);
    fprintf(
        out,
        "    # A new connection tries again for %u s. It waits at the server \"hold\", a closed port, while there is "
        "no other.\n"
        "    timeout connect %ums\n    retries %u\n    option redispatch 1\n"
        "    default-server inter %ums fastinter %ums downinter 200ms rise 1 init-addr last,libc,none\n",
        HOLD_MS / 1000, connect_ms, HOLD_MS / connect_ms, inter_ms, inter_ms / 2);
}

/* HAProxy uses only the first backup server that is UP. After a quick failover that can still be the lost primary,
 * while its successor already answers. So clients may leave "hold" only if that first server answers.
 * The conditions have names because HAProxy allows only 64 words in a line. */
static void print_end_of_hold(FILE *out, const struct cluster_status *cluster) {
    unsigned number = 0;
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++) {
        if (!holds_data(member))
            continue;
        number++;
        fprintf(out, "    acl up%u srv_is_up(primary/%s)\n", number, member->name);
        fprintf(out, "    monitor fail if { srv_is_up(answering_primary/%s) } up%u", member->name, number);
        for (unsigned earlier = 1; earlier < number; earlier++)
            fprintf(out, " !up%u", earlier);
        fputc('\n', out);
    }
}

/* HAProxy's shutdown-sessions also ends the clients that are still connecting to the server. So these must have left
 * before it counts as down: a stricter check of the same members activates "hold", which comes before all backup
 * servers. HAProxy cannot negate a check, but it can check itself.
 * The stricter check must also fail first if the host is lost while that check waits for its answer. */
static void print_primary(FILE *out, const struct cluster_status *cluster, const struct checks *checks) {
    fprintf(out,
            "\n# After one failed check, new connections wait. After four, the sessions with that member end.\n"
            "listen primary\n    bind %s:%u\n    server hold 127.0.0.1:1 track no_primary/self\n",
            given.bind, given.port);
    print_servers(out, cluster, checks, "/primary", "backup fall 4 on-marked-down shutdown-sessions");
    fprintf(out, "\nbackend answering_primary\n    timeout check %ums\n", checks->times * 500);
    print_servers(out, cluster, checks, "/primary", "fall 1");
    fprintf(out,
            "\n# This server, and \"hold\" above, are DOWN while the member that would get new connections answers.\n"
            "listen no_primary\n    mode http\n    bind abns@ttorch-%s-%u\n    monitor-uri /\n",
            cluster->cluster_id, given.port);
    print_end_of_hold(out, cluster);
    fprintf(out, "    option httpchk\n    server self abns@ttorch-%s-%u check inter 50ms downinter 50ms fall 1\n",
            cluster->cluster_id, given.port);
}

static void print_standbys(FILE *out, const struct cluster_status *cluster, const struct checks *checks,
                           const char *path) {
    fprintf(out, "\nlisten standbys\n    bind %s:%u\n    balance leastconn\n    server hold 127.0.0.1:1 backup\n",
            given.bind, given.read_port);
    print_servers(out, cluster, checks, path,
                  checks->times > 1 && checks->tls[0] != '\0' ? "fall 2 on-marked-down shutdown-sessions"
                                                              : "inter 500ms fall 2 on-marked-down shutdown-sessions");
}

/* "hold" is the backup server of "standbys", so the other sites cannot be. */
static void print_near_standbys(FILE *out, const struct cluster_status *cluster) {
    fprintf(out,
            "    use_backend near_standbys if { nbsrv(near_standbys) gt 0 }\n"
            "\n# Readers go to another site only while no replica at %s serves them.\n"
            "backend near_standbys\n    balance leastconn\n",
            given.site);
    for (const struct member_status *member = cluster->members; member < cluster->members_end; member++)
        if (holds_data(member) && site_option_names(member, given.site))
            fprintf(out,
                    strchr(member->host, ':') != NULL ? "    server %s [%s]:%lld track standbys/%s %s\n"
                                                      : "    server %s %s:%lld track standbys/%s %s\n",
                    member->name, member->host, (long long)member->port, member->name,
                    "on-marked-down shutdown-sessions");
}

static status haproxy_config_print(FILE *out, const struct cluster_status *cluster, struct error *error) {
    struct checks checks;
    char replica[64] = "/read";
    if (cluster->members == cluster->members_end)
        return error_set(error, "the cluster has not been created yet");
    if (read_checks(cluster, &checks, error) != OK ||
        (given.site != NULL && site_option_check(cluster, given.site, error) != OK))
        return FAILED;
    if (given.lag != NULL) {
        size_t used = (size_t)snprintf(replica, sizeof replica, "/replica?lag=");
        for (const char *at = given.lag; *at != '\0' && used + 1 < sizeof replica; at++)
            if (*at != ' ') /* a space would end the path in HAProxy's file */
                replica[used++] = *at;
        replica[used] = '\0';
    }
    fprintf(out, "# HAProxy for the cluster %s: port %u leads to its primary, port %u to its replicas.\n%s",
            cluster->cluster, given.port, given.read_port, common);
    print_times(out, &checks);
    print_primary(out, cluster, &checks);
    print_standbys(out, cluster, &checks, replica);
    if (given.site != NULL)
        print_near_standbys(out, cluster);
    return OK;
}

static const struct option options[] = {
    {"--bind", OPTION_TEXT, "ADDRESS", "address to listen on; * means all", &given.bind, .once = true},
    {"--port", OPTION_NUMBER, "PORT", "port for the primary", &given.port, .minimum = 1, .maximum = 65535},
    {"--read-port", OPTION_NUMBER, "PORT", "port for the standbys", &given.read_port, .minimum = 1, .maximum = 65535},
    {"--check-port", OPTION_NUMBER, "PORT", "HTTP port of every member; 0 means that of the daemon asked",
     &given.check_port, .maximum = 65535},
    {"--check-ca", OPTION_TEXT, "FILE", "CA of the members' certificates, as a path on HAProxy's host",
     &given.check_ca},
    {"--check-cert", OPTION_TEXT, "FILE", "HAProxy's own certificate and key in one file there, if members require one",
     &given.check_cert},
    {"--lag", OPTION_TEXT, "LIMIT", "largest replication lag of replicas for readers (default: read.max_lag)",
     &given.lag},
    {"--site", OPTION_TEXT, "NAME", "site of HAProxy's host, whose replicas get the readers first", &given.site},
    {0}};

static int run(void) {
    uint64_t lag;
    enum lag kind = given.lag != NULL ? lag_read(&lag, given.lag) : LAG_BYTES;
    if (kind == LAG_AMBIGUOUS)
        return program_complain(&verb_haproxy_config, "--lag \"%s\" can be a size or a time; end it with MB or min",
                                given.lag);
    if (kind == LAG_NONE)
        return program_complain(&verb_haproxy_config,
                                "invalid value for --lag: \"%s\"; use a size such as 16MB, or a time such as 5s",
                                given.lag);
    if (given.port == given.read_port)
        return program_complain(&verb_haproxy_config, "--port and --read-port are both %u; choose two ports",
                                given.port);
    struct error error;
    auto_status *cluster = cli_status();
    if (cluster == NULL)
        return EXIT_FAILED;
    return haproxy_config_print(stdout, cluster, &error) == OK ? EXIT_DONE : cli_failed(&error);
}

const struct program verb_haproxy_config = {
    .name = "ttorch haproxy-config",
    .summary = "Print a configuration of HAProxy for this cluster.",
    .details = "ttorch haproxy-config >/etc/haproxy/haproxy.cfg\n\nThe configuration has one port for writes and one "
               "for reads. HAProxy checks every member over HTTP. Print the configuration again when you add members. "
               "A reload of HAProxy ends its open sessions.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
