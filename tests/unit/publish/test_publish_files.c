#include "tests/unit/publish_world.h"

#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/api/http.h"
#include "daemon/publish/files.h"
#include "daemon/publish/render.h"
#include "daemon/publish/template.h"

/* ---- the texts ---- */

static void no_change(struct world *w) { (void)w; }
static void not_fresh(struct world *w) { w->view.fresh = false; }
static void sealed(struct world *w) {
    w->topology.sealed = true;
    w->topology.open = false;
}
static void no_standby(struct world *w) {
    w->view.members[1].heard = false;
    w->seen[2].streaming = false;
}
static void m2_primary(struct world *w) {
    w->topology.epoch = 4;
    w->topology.index = 75;
    w->topology.primary.member = 2;
    w->seen[1].server = SERVER_PRIMARY;
    sender(&w->seen[1], "m3_1_4", "streaming", 0x3000, 0);
}
static void strange(struct world *w) {
    SET(w->config.publish.user, "o'brien@x:y");
    SET(w->config.publish.database, "a b");
    SET(w->config.publish.options, "sslmode=require  application_name=a/b:c");
    strcpy(w->topology.members[0].postgres_host, "fd00::1");
}
/* They are too old to serve readers; both, or m2 alone. */
static void m2_old(struct world *w) {
    w->view.reading.max_lag_ms = 10000;
    w->view.members[1].behind_ms = 28000;
}
static void all_old(struct world *w) {
    m2_old(w);
    w->view.members[2].behind_ms = 10001;
}
static void all_old_and_waiting(struct world *w) {
    all_old(w);
    w->view.reading.waits = true;
}
static void new_clients(struct world *w) { w->config.publish.libpq = 16; }
static void old_clients(struct world *w) { w->config.publish.libpq = 11; }
static void other_names(struct world *w) {
    SET(w->config.publish.env_primary, "DATABASE_URL");
    SET(w->config.publish.env_replica, "R#");
    SET(w->config.publish.env_pool, "READ");
}
static void odd_name(struct world *w) { SET(w->config.publish.database, "o'b c"); }
static void with_router(struct world *w) {
    w->config.publish.router_port = 6432;
    w->config.publish.router_read_port = 6433;
}
static void with_verified_router(struct world *w) {
    with_router(w);
    SET(w->config.publish.user, "a@b");
    SET(w->config.publish.options, "connect_timeout=3 sslmode=verify-full application_name=x");
}
static void with_named_router_and_waiting(struct world *w) {
    with_router(w);
    SET(w->config.publish.router_host, "db.example.org");
    w->view.reading.waits = true;
}
static void one_port(struct world *w) {
    for (unsigned i = 0; i < 3; i++)
        w->topology.members[i].postgres_port = 5432;
}

#define HEAD(comment)      comment " Written by ttorch: cluster shop, epoch 3, index 70. Changes here are lost.\n"
#define STALE              "# Not fresh: this member has no contact with the majority.\n"
#define LOST               "# There is no primary at this moment.\n"
#define ENV(primary)       "TTORCH_EPOCH=\"3\"\nTTORCH_INDEX=\"70\"\nTTORCH_PRIMARY=\"" primary "\"\n"
#define ALL                "10.0.0.1:5431,10.0.0.2:5432,10.0.0.3:5433/app"
#define ALL_URL            "/app?host=10.0.0.1,10.0.0.2,10.0.0.3&port=5431,5432,5433"
#define READERS_URL        "/app?host=10.0.0.2,10.0.0.3,10.0.0.1&port=5432,5433,5431"
#define PLAIN(write, read) "TTORCH_PLAIN_WRITE_URL=\"" write "\"\nTTORCH_PLAIN_READ_URL=\"" read "\"\n"
#define PLAIN_ALL          PLAIN("postgresql://10.0.0.1:5431/app", "postgresql://10.0.0.2:5432/app")
#define READERS            "10.0.0.2:5432,10.0.0.3:5433,10.0.0.1:5431/app"
#define WRITE              "&target_session_attrs=read-write&connect_timeout=3\"\n"
#define JDBC_HOLD          "connectTimeout=20&sslResponseTimeout=20000\"\n"
#define JDBC_OPTIONS       "&tcpKeepAlive=true&connectTimeout=3\"\n"
#define JDBC_WRITE(at)     "TTORCH_JDBC_WRITE_URL=\"jdbc:postgresql://" at "?targetServerType=primary" JDBC_OPTIONS
#define JDBC_READ(at)                              \
    "TTORCH_JDBC_READ_URL=\"jdbc:postgresql://" at \
    "?targetServerType=preferSecondary&loadBalanceHosts=true" JDBC_OPTIONS
#define READ "&target_session_attrs=prefer-standby&connect_timeout=3\"\n"
/* While no replica serves readers. */
#define READ_ANYWHERE "&target_session_attrs=prefer-standby&connect_timeout=3&application_name=ttorch_reader\"\n"
#define SILENCE       "keepalives_idle=2\nkeepalives_interval=1\nkeepalives_count=2\ntcp_user_timeout=60000\n"

/* clang-format off */
static const struct {
    renderer *print;
    void (*change)(struct world *w);
    const char *text;
} texts[] = {
    {render_env, no_change,
     HEAD("#") ENV("m1") "PRODUCTION_DATABASE_URL=\"postgresql://" ALL_URL WRITE
     "READ_REPLICA_1_URL=\"postgresql://10.0.0.2:5432/app?connect_timeout=3\"\n"
     "READ_REPLICA_2_URL=\"postgresql://10.0.0.3:5433/app?connect_timeout=3\"\n"
     "READ_REPLICA_POOL_URL=\"postgresql://" READERS_URL READ JDBC_WRITE(ALL) JDBC_READ(READERS) PLAIN_ALL},
    {render_env, not_fresh,
     HEAD("#") STALE ENV("") "PRODUCTION_DATABASE_URL=\"postgresql://" ALL_URL WRITE
     "READ_REPLICA_POOL_URL=\"postgresql://" READERS_URL READ_ANYWHERE JDBC_WRITE(ALL) JDBC_READ(READERS) PLAIN("", "")},
    {render_env, sealed,
     HEAD("#") LOST ENV("") "PRODUCTION_DATABASE_URL=\"postgresql://" ALL_URL WRITE
     "READ_REPLICA_1_URL=\"postgresql://10.0.0.2:5432/app?connect_timeout=3\"\n"
     "READ_REPLICA_2_URL=\"postgresql://10.0.0.3:5433/app?connect_timeout=3\"\n"
     "READ_REPLICA_POOL_URL=\"postgresql:///app?host=10.0.0.2,10.0.0.3&port=5432,5433" READ JDBC_WRITE(ALL)
     JDBC_READ("10.0.0.2:5432,10.0.0.3:5433/app") PLAIN("", "postgresql://10.0.0.2:5432/app")},
    {render_env, no_standby,
     HEAD("#") ENV("m1") "PRODUCTION_DATABASE_URL=\"postgresql://" ALL_URL WRITE
     "READ_REPLICA_POOL_URL=\"postgresql://" ALL_URL READ_ANYWHERE JDBC_WRITE(ALL) JDBC_READ(ALL)
     PLAIN("postgresql://10.0.0.1:5431/app", "postgresql://10.0.0.1:5431/app")},
    {render_env, m2_primary,
     "# Written by ttorch: cluster shop, epoch 4, index 75. Changes here are lost.\n"
     "TTORCH_EPOCH=\"4\"\nTTORCH_INDEX=\"75\"\nTTORCH_PRIMARY=\"m2\"\n"
     "PRODUCTION_DATABASE_URL=\"postgresql:///app?host=10.0.0.2,10.0.0.1,10.0.0.3&port=5432,5431,5433" WRITE
     "READ_REPLICA_1_URL=\"postgresql://10.0.0.3:5433/app?connect_timeout=3\"\n"
     "READ_REPLICA_POOL_URL=\"postgresql:///app?host=10.0.0.3,10.0.0.2&port=5433,5432" READ
     JDBC_WRITE("10.0.0.2:5432,10.0.0.1:5431,10.0.0.3:5433/app") JDBC_READ("10.0.0.3:5433,10.0.0.2:5432/app")
     PLAIN("postgresql://10.0.0.2:5432/app", "postgresql://10.0.0.3:5433/app")},
    {render_env, other_names,
     HEAD("#") ENV("m1") "DATABASE_URL=\"postgresql://" ALL_URL WRITE
     "R1=\"postgresql://10.0.0.2:5432/app?connect_timeout=3\"\n"
     "R2=\"postgresql://10.0.0.3:5433/app?connect_timeout=3\"\n"
     "READ=\"postgresql://" READERS_URL READ JDBC_WRITE(ALL) JDBC_READ(READERS) PLAIN_ALL},
    {render_env, with_router,
     HEAD("#") ENV("m1") "PRODUCTION_DATABASE_URL=\"postgresql://127.0.0.1:6432/app\"\n"
     "READ_REPLICA_1_URL=\"postgresql://127.0.0.1:6433/app\"\n"
     "READ_REPLICA_POOL_URL=\"postgresql://127.0.0.1:6433/app\"\n"
     "TTORCH_JDBC_WRITE_URL=\"jdbc:postgresql://127.0.0.1:6432/app?" JDBC_HOLD
     "TTORCH_JDBC_READ_URL=\"jdbc:postgresql://127.0.0.1:6433/app?" JDBC_HOLD
     PLAIN("postgresql://127.0.0.1:6432/app", "postgresql://127.0.0.1:6433/app")},
    {render_env, with_verified_router,
     HEAD("#") ENV("m1")
     "PRODUCTION_DATABASE_URL=\"postgresql://a%40b@localhost:6432/app?sslmode=verify-full&application_name=x\"\n"
     "READ_REPLICA_1_URL=\"postgresql://a%40b@localhost:6433/app?sslmode=verify-full&application_name=x\"\n"
     "READ_REPLICA_POOL_URL=\"postgresql://a%40b@localhost:6433/app?sslmode=verify-full&application_name=x\"\n"
     "TTORCH_JDBC_WRITE_URL=\"jdbc:postgresql://localhost:6432/app?user=a%40b&sslmode=verify-full&ApplicationName=x&"
     JDBC_HOLD
     "TTORCH_JDBC_READ_URL=\"jdbc:postgresql://localhost:6433/app?user=a%40b&sslmode=verify-full&ApplicationName=x&"
     JDBC_HOLD
     PLAIN("postgresql://a%40b@localhost:6432/app?sslmode=verify-full",
           "postgresql://a%40b@localhost:6433/app?sslmode=verify-full")},
    {render_service, with_named_router_and_waiting,
     HEAD("#")
     "\n[rw]\nhost=db.example.org\nhostaddr=127.0.0.1\nport=6432\ndbname=app\n"
     "\n[ro]\nhost=db.example.org\nhostaddr=127.0.0.1\nport=6433\ndbname=app\nfallback_application_name=ttorch_reader\n"
     "\n[any]\nhost=db.example.org\nhostaddr=127.0.0.1\nport=6432\ndbname=app\n"},
    {render_service, no_change,
     HEAD("#")
     "\n[rw]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\ntarget_session_attrs=read-write\n"
     "connect_timeout=3\n" SILENCE
     "\n[ro]\nhost=10.0.0.2,10.0.0.3,10.0.0.1\nport=5432,5433,5431\ndbname=app\ntarget_session_attrs=prefer-standby\n"
     "connect_timeout=3\nfallback_application_name=ttorch_reader\n" SILENCE
     "\n[any]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\nconnect_timeout=3\n" SILENCE},
    {render_service, new_clients,
     HEAD("#")
     "\n[rw]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\ntarget_session_attrs=read-write\n"
     "connect_timeout=3\n" SILENCE
     "\n[ro]\nhost=10.0.0.2,10.0.0.3,10.0.0.1\nport=5432,5433,5431\ndbname=app\ntarget_session_attrs=prefer-standby\n"
     "load_balance_hosts=random\nconnect_timeout=3\nfallback_application_name=ttorch_reader\n" SILENCE
     "\n[any]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\nload_balance_hosts=random\n"
     "connect_timeout=3\n" SILENCE},
    {render_service, old_clients,
     HEAD("#")
     "\n[rw]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\ntarget_session_attrs=read-write\n"
     "connect_timeout=3\n"
     "\n[ro]\nhost=10.0.0.2,10.0.0.3,10.0.0.1\nport=5432,5433,5431\ndbname=app\nconnect_timeout=3\nfallback_application_name=ttorch_reader\n"
     "\n[any]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\nconnect_timeout=3\n"},
    {render_service, not_fresh,
     HEAD("#") STALE
     "\n[rw]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\ntarget_session_attrs=read-write\n"
     "connect_timeout=3\n" SILENCE
     "\n[ro]\nhost=10.0.0.2,10.0.0.3,10.0.0.1\nport=5432,5433,5431\ndbname=app\ntarget_session_attrs=prefer-standby\n"
     "connect_timeout=3\nfallback_application_name=ttorch_reader\n" SILENCE
     "\n[any]\nhost=10.0.0.2,10.0.0.3,10.0.0.1\nport=5432,5433,5431\ndbname=app\nconnect_timeout=3\n" SILENCE},
    {render_pgbouncer, no_change,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5431 dbname='app'\n"
     "app-read = host=10.0.0.2 port=5432 dbname='app'\n"},
    {render_pgbouncer, odd_name,
     HEAD(";") "[databases]\no_b_c = host=10.0.0.1 port=5431 dbname='o''b c'\n"
     "o_b_c-read = host=10.0.0.2 port=5432 dbname='o''b c'\n"},
    {render_pgbouncer, one_port,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5432 dbname='app'\n"
     "app-read = host=10.0.0.2,10.0.0.3 port=5432 dbname='app'\n"},
    {render_pgbouncer, no_standby,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5431 dbname='app'\n"
     "app-read = host=10.0.0.1 port=5431 dbname='app'\n"},
    {render_pgbouncer, m2_old,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5431 dbname='app'\n"
     "app-read = host=10.0.0.3 port=5433 dbname='app'\n"},
    {render_pgbouncer, all_old,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5431 dbname='app'\n"
     "app-read = host=10.0.0.1 port=5431 dbname='app'\n"},
    {render_pgbouncer, all_old_and_waiting,
     HEAD(";") "[databases]\napp = host=10.0.0.1 port=5431 dbname='app'\n"
     "app-read = host=/nonexistent port=5432 dbname='app'\n"},
    {render_service, all_old_and_waiting,
     HEAD("#")
     "\n[rw]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\ntarget_session_attrs=read-write\n"
     "connect_timeout=3\n" SILENCE
     "\n[ro]\nhost=/nonexistent\ndbname=app\nconnect_timeout=3\nfallback_application_name=ttorch_reader\n" SILENCE
     "\n[any]\nhost=10.0.0.1,10.0.0.2,10.0.0.3\nport=5431,5432,5433\ndbname=app\nconnect_timeout=3\n" SILENCE},
    {render_pgbouncer, not_fresh,
     HEAD(";") "; Not fresh: this member has no contact with the majority.\n[databases]\napp = host=/nonexistent port=5432 dbname='app'\napp-read = host=/nonexistent port=5432 dbname='app'\n"},
    {render_pgbouncer, sealed,
     HEAD(";") "; There is no primary at this moment.\n[databases]\n"
     "app = host=/nonexistent port=5432 dbname='app'\n"
     "app-read = host=10.0.0.2 port=5432 dbname='app'\n"},
};
/* clang-format on */

static void test_texts(void **state) {
    struct world *w = *state;
    for (unsigned i = 0; i < sizeof texts / sizeof *texts; i++) {
        world_reset(w);
        config_reset(w);
        texts[i].change(w);
        char *text = render(texts[i].print, &(struct render_input){.view = &w->view, .config = &w->config});
        if (strcmp(text, texts[i].text) != 0)
            fail_msg("row %u:\n%s", i, text);
        free(text);
    }
}

static void test_url_is_encoded(void **state) {
    struct world *w = *state;
    strange(w);
    char *text = render(render_env, &(struct render_input){.view = &w->view, .config = &w->config});
    assert_non_null(strstr(text, "\"postgresql:///a%20b?host=fd00::1,10.0.0.2,10.0.0.3"
                                 "&port=5431,5432,5433&user=o%27brien%40x:y&target_session_attrs=read-write&sslmode="
                                 "require&application_name=a/b:c\""));
    assert_non_null(strstr(text,
                           "\"jdbc:postgresql://[fd00::1]:5431,10.0.0.2:5432,10.0.0.3:5433/a%20b?targetServerType="
                           "primary&tcpKeepAlive=true&user=o%27brien%40x:y&sslmode=require&ApplicationName=a/b:c\""));
    free(text);
}

/* pgx passes parameters that it does not know to the server, which rejects the login. */
static void test_urls_have_load_balancing_only_for_libpq_16(void **state) {
    struct world *w = *state;
    for (unsigned libpq = 14; libpq <= 17; libpq++) {
        w->config.publish.libpq = libpq;
        char *text = render(render_env, &(struct render_input){.view = &w->view, .config = &w->config});
        assert_int_equal(strstr(text, "load_balance_hosts") != NULL, libpq >= 16);
        free(text);
    }
}

static void test_tls_options_reach_every_url(void **state) {
    static const struct {
        const char *options, *plain, *jdbc;
    } rows[] = {
        {"connect_timeout=3 sslrootcert=/etc/ca.pem channel_binding=require sslmode=verify-full",
         "5431/app?sslmode=verify-full&sslrootcert=/etc/ca.pem\"\n",
         "&sslrootcert=/etc/ca.pem&channelBinding=require&sslmode=verify-full\"\n"},
        {"sslrootcert=system", "5431/app?sslmode=verify-full&sslrootcert=/etc/ssl/certs/ca-certificates.crt\"\n",
         "primary&tcpKeepAlive=true&sslmode=verify-full&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory\"\n"},
        {"sslcert=/a sslkey=/b", "5431/app?sslcert=/a&sslkey=/b\"\n",
         "primary&tcpKeepAlive=true&sslcert=/a&sslkey=/b\"\n"},
    };
    struct world *w = *state;
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        SET(w->config.publish.options, rows[i].options);
        char *text = render(render_env, &(struct render_input){.view = &w->view, .config = &w->config});
        if (strstr(text, rows[i].plain) == NULL || strstr(text, rows[i].jdbc) == NULL)
            fail_msg("row %u:\n%s", i, text);
        free(text);
    }
}

static void test_pgbouncer_verifies_one_standby(void **state) {
    struct world *w = *state;
    one_port(w);
    SET(w->config.publish.options, "sslmode=verify-full");
    for (unsigned turn = 0; turn < 2; turn++) {
        char *text = render(render_pgbouncer,
                            &(struct render_input){.view = &w->view, .config = &w->config, .first_turn = turn});
        assert_non_null(strstr(text, turn == 0 ? "app-read = host=10.0.0.2 port" : "app-read = host=10.0.0.3 port"));
        free(text);
    }
}

/* Old clients take the first host of each list. Over the turns that is each replica equally often, also for a client
 * that reads the list twice for each connection; and whoever takes over next comes last, but in its own turn. */
static void test_readers_are_spread(void **state) {
    struct world *w = *state;
    for (unsigned step = 1; step <= 2; step++) {
        unsigned first[4] = {0}, last[4] = {0};
        for (unsigned turn = 0; turn < 400 * step; turn += step) {
            struct hosts hosts =
                hosts_readers(&(struct render_input){.view = &w->view, .config = &w->config, .turn = turn});
            assert_int_equal(hosts.count, 3);
            assert_int_equal(hosts.list[2]->id, 1); /* the primary */
            first[hosts.list[0]->id]++;
            last[hosts.list[1]->id]++;
        }
        assert_in_range(first[2], step == 1 ? 200 : 180, step == 1 ? 200 : 220);
        assert_int_equal(first[2] + first[3], 400);
        assert_int_equal(last[2], first[3]);
    }
}

static void test_no_reader_gets_a_standby_with_another_sort_order(void **state) {
    void (*const changes[])(struct world *) = {no_change, all_old_and_waiting, no_standby, sealed, not_fresh};
    struct world *w = *state;
    const struct render_input input = {.view = &w->view, .config = &w->config};
    for (unsigned at = 1; at <= 2; at++)
        w->seen[at].problems[w->seen[at].problems_count++] = (Problem){.kind = "sort_order"};
    for (unsigned i = 0; i < sizeof changes / sizeof *changes; i++) {
        changes[i](w);
        w->view.members[1].heard = true;
        w->view.members[1].age_ms = changes[i] == no_change ? 0 : 60000; /* only its ttorchd is down */
        struct hosts hosts = hosts_of_read_url(&input);
        assert_int_equal(hosts.count, 1);
        assert_int_equal(hosts.list[0]->id, 1);
        char *env = render(render_env, &input), *services = render(render_service, &input);
        assert_int_equal(strstr(env, "target_session_attrs=standby") != NULL, w->view.reading.waits);
        assert_null(strstr(strstr(services, "[ro]"), "10.0.0.2"));
        free(env);
        free(services);
    }
}

/* A program reads its URL once. So each replica comes first in the outputs of as many members, give or take one. */
static void test_members_begin_with_different_replicas(void **state) {
    struct world *w = *state;
    for (unsigned witnesses = 0; witnesses <= 1; witnesses++) {
        unsigned first[5] = {0}, members = w->topology.members_count;
        for (unsigned i = 0; i < members; i++) {
            w->view.self = w->topology.members[i].id;
            first[hosts_replicas(&w->view, hosts_first_turn(&w->view)).list[0]->id]++;
        }
        assert_int_equal(first[2] + first[3], members);
        assert_in_range(first[2], members / 2, (members + 1) / 2);
        assert_in_range(first[3], members / 2, (members + 1) / 2);
        w->topology.members[members] = (Member){.id = 4, .name = "w", .witness = true};
        w->topology.members_count++;
    }
}

static void test_freshness_text(void **state) {
    struct world *w = *state;
    struct render_input input = {.view = &w->view, .config = &w->config};
    w->view.wall_ms = 1700000001999;
    char *text = render(render_freshness, &input);
    assert_string_equal(text, "fresh=true\nepoch=3\nindex=70\nwritten=1700000001\n");
    free(text);
    not_fresh(w);
    text = render(render_freshness, &input);
    assert_int_equal(strncmp(text, "fresh=false\n", 12), 0);
    free(text);
}

/* ---- templates ---- */

static const struct {
    void (*change)(struct world *w);
    const char *template, *text;
} templates[] = {
    {no_change, "", ""},
    {no_change, "plain } {\n", "plain } {\n"},
    {no_change, "{{cluster}} {{ member }} {{epoch}}/{{index}} {{fresh}} {{open}}", "shop m2 3/70 true true"},
    {no_change, "{{primary}}={{primary_host}}:{{primary_port}}", "m1=10.0.0.1:5431"},
    {sealed, "[{{primary}}{{primary_host}}{{primary_port}}{{primary_url}}] {{open}}", "[] false"},
    {no_change, "{{standbys}}", "m2=10.0.0.2:5432 m3=10.0.0.3:5433"},
    {no_change, "{{#standbys}}{{number}} {{name}} {{host}}:{{port}} {{sync}} {{last}};{{/standbys}}",
     "1 m2 10.0.0.2:5432 true false;2 m3 10.0.0.3:5433 true true;"},
    {no_standby, "a{{#standbys}}b{{/standbys}}{{^standbys}}none{{/standbys}}c", "anonec"},
    {no_change, "a{{^standbys}}none{{/standbys}}c", "ac"},
    {no_change, "top\n{{#standbys}}\nserver {{name}} {{primary}}\n{{/standbys}}\nend\n",
     "top\nserver m2 m1\nserver m3 m1\nend\n"},
    {no_change, "{{#primary}}up{{#standbys}}{{^last}},{{/last}}{{/standbys}}{{/primary}}{{! so it is }}", "up,"},
    {not_fresh, "{{#fresh}}fresh{{/fresh}}{{^fresh}}stale{{/fresh}}", "stale"},
    {no_change, "{{write_url}}", "postgresql://" ALL_URL "&target_session_attrs=read-write&connect_timeout=3"},
    {no_change, "{{jdbc_write_url}}",
     "jdbc:postgresql://" ALL "?targetServerType=primary&tcpKeepAlive=true&connectTimeout=3"},
    {no_standby, "{{jdbc_read_url}}",
     "jdbc:postgresql://" ALL
     "?targetServerType=preferSecondary&loadBalanceHosts=true&tcpKeepAlive=true&connectTimeout=3"},
    {no_change, "{{#standbys}}{{#last}}{{url}}{{/last}}{{/standbys}}",
     "postgresql://10.0.0.3:5433/app?connect_timeout=3"},
    {no_change, "{{database}} [{{user}}]", "app []"},
};

static void test_templates(void **state) {
    struct world *w = *state;
    for (unsigned i = 0; i < sizeof templates / sizeof *templates; i++) {
        world_reset(w);
        templates[i].change(w);
        struct error error;
        if (template_check(templates[i].template, &error) != OK)
            fail_msg("row %u: %s", i, error.text);
        char *text = NULL;
        size_t length;
        FILE *out = open_memstream(&text, &length);
        template_print(out, templates[i].template, &(struct render_input){.view = &w->view, .config = &w->config});
        fclose(out);
        assert_string_equal(text, templates[i].text);
        free(text);
    }
}

static const char *const mistakes[][2] = {
    {"a\n{{nope}}", "line 2: there is no variable \"nope\""},
    {"{{}}", "line 1: there is no variable \"\""},
    {"{{name}}", "line 1: there is no variable \"name\" outside of {{#standbys}}"},
    {"{{#primary}}", "line 1: {{#primary}} is not ended by {{/primary}}"},
    {"{{#primary}}{{/standbys}}", "line 1: {{/standbys}} ends no section that is open here"},
    {"\n\n{{/primary}}", "line 3: {{/primary}} ends no section that is open here"},
    {"{{cluster}}\n{{cluster", "line 2: \"{{\" without \"}}\""},
    {"{{#open}}{{#open}}{{#open}}{{#open}}{{#open}}{{#open}}{{#open}}{{#open}}{{#open}}",
     "line 1: more than 8 sections in each other"},
};

static void test_template_mistakes(void **state) {
    (void)state;
    for (unsigned i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
        struct error error;
        assert_int_equal(template_check(mistakes[i][0], &error), FAILED);
        assert_string_equal(error.text, mistakes[i][1]);
    }
}

static void test_environment(void **state) {
    struct world *w = *state;
    char **environment = template_environment(&(struct render_input){.view = &w->view, .config = &w->config});
    static const char *const wanted[] = {"TTORCH_PRIMARY=m1", "TTORCH_PRIMARY_HOST=10.0.0.1",
                                         "TTORCH_PRIMARY_PORT=5431", "TTORCH_EPOCH=3",
                                         "TTORCH_STANDBYS=m2=10.0.0.2:5432 m3=10.0.0.3:5433"};
    for (unsigned i = 0; i < sizeof wanted / sizeof *wanted; i++) {
        bool found = false;
        for (char **line = environment; *line != NULL; line++)
            found |= strcmp(*line, wanted[i]) == 0;
        if (!found)
            fail_msg("%s is missing", wanted[i]);
    }
    template_environment_free(environment);
}

/* ---- on the disk ---- */

/* Files of the test, in its directory; removed at its end. */
static struct paths { char env[128], pgbouncer[128], fresh[128], template[128], made[128]; } paths;

static const char *path_in(const struct world *w, const char *name, char buffer[128]) {
    snprintf(buffer, 128, "%s/%s", w->directory, name);
    return buffer;
}

static void write_file(const char *path, const char *text) {
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static const char *contents(const char *path) {
    static char text[8192];
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return "";
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    fclose(file);
    return text;
}

static int setup_files(void **state) {
    setup(state);
    struct world *w = *state;
    world_close(w);
    SET(w->config.publish.env_file, path_in(w, "ttorch.env", paths.env));
    SET(w->config.publish.pgbouncer_file, path_in(w, "databases.ini", paths.pgbouncer));
    SET(w->config.publish.freshness_file, path_in(w, "fresh", paths.fresh));
    SET(w->config.publish.templates.list[0].source, path_in(w, "made.in", paths.template));
    SET(w->config.publish.templates.list[0].target, path_in(w, "made", paths.made));
    w->config.publish.templates.count = 1;
    write_file(paths.template, "{{primary}} of {{epoch}}\n");
    return 0;
}

static int teardown_files(void **state) {
    struct world *w = *state;
    if (w->publish != NULL)
        world_close(w);
    unlink(paths.env);
    unlink(paths.pgbouncer);
    unlink(paths.fresh);
    unlink(paths.template);
    unlink(paths.made);
    return teardown(state);
}

static void set_access(struct world *w, const char *path, unsigned mode, const char *owner) {
    struct config_access *access = &w->config.publish.file_access.list[0];
    w->config.publish.file_access.count = 1;
    SET(access->path, path);
    SET(access->owner, owner);
    access->mode = mode;
}

static void open_again(struct world *w) {
    struct error error;
    if (world_open(w, &error) != OK)
        fail_msg("%s", error.text);
}

static void test_files_follow(void **state) {
    struct world *w = *state;
    w->config.publish.file_mode = 0640;
    write_file(paths.template, /* by an editor on Windows */
               "\xEF\xBB\xBF{{#primary}}\r\n{{primary}} of {{epoch}}\r\n{{/primary}}\r\n");
    open_again(w);
    changed(w);
    struct stat file;
    assert_string_equal(contents(paths.made), "m1 of 3\n");
    assert_non_null(strstr(contents(paths.env), "TTORCH_PRIMARY=\"m1\""));
    assert_non_null(strstr(contents(paths.pgbouncer), "app = host=10.0.0.1"));
    assert_non_null(strstr(contents(paths.fresh), "fresh=true"));
    assert_int_equal(stat(paths.env, &file), 0);
    assert_int_equal(file.st_mode & 0777, 0640);
    m2_primary(w);
    changed(w);
    assert_string_equal(contents(paths.made), "m2 of 4\n");
    assert_non_null(strstr(contents(paths.env), "TTORCH_PRIMARY=\"m2\""));
    assert_non_null(strstr(contents(paths.pgbouncer), "app = host=10.0.0.2"));
    assert_non_null(strstr(contents(paths.fresh), "index=75"));
}

static void took(void *user) { *(bool *)user = true; }

static void reload_and_settle(struct world *w) {
    bool taken = false;
    publish_reload(w->publish, took, &taken);
    while (!taken)
        uv_run(&w->loop, UV_RUN_ONCE);
    settle(w);
}

static void test_a_reload_ends_the_wait_for_a_pause(void **state) {
    struct world *w = *state;
    bool is_done = false;
    w->config.pgbouncer.poolers.count = 1;
    w->config.pgbouncer.poolers.list[0] = (struct config_pooler){.name = "p", .port = 6432};
    SET(w->config.pgbouncer.poolers.list[0].host, w->directory);
    open_again(w);
    changed(w);
    publish_pause(w->publish, took, &is_done);
    assert_false(is_done);
    reload_and_settle(w);
    assert_true(is_done);
}

/* Somebody saves a template with a mistake, and reloads: with other settings, or with the same ones. */
static void test_the_last_good_template_stays(void **state) {
    struct world *w = *state;
    write_file(paths.template, "{{primary}} of {{epoch}}\n");
    open_again(w);
    changed(w);
    write_file(paths.template, "{{primray}}\n");
    reload_and_settle(w);
    assert_non_null(strstr(trouble_of(w, "publish.templates"), "there is no variable \"primray\""));
    assert_string_equal(contents(paths.made), "m1 of 3\n");
    m2_primary(w);
    publish_read_templates(w->publish);
    changed(w);
    assert_string_equal(contents(paths.made), "m2 of 4\n");
    write_file(paths.template, "now {{primary}}\r"); /* by an old Mac */
    publish_read_templates(w->publish);
    settle(w);
    assert_string_equal(contents(paths.made), "now m2\n");
    assert_string_equal(trouble_of(w, "publish.templates"), "");
}

static bool writer_fails;

int __real_uv_async_init(uv_loop_t *loop, uv_async_t *async, uv_async_cb callback);
int __wrap_uv_async_init(uv_loop_t *loop, uv_async_t *async, uv_async_cb callback);
int __wrap_uv_async_init(uv_loop_t *loop, uv_async_t *async, uv_async_cb callback) {
    return writer_fails ? UV_EMFILE : __real_uv_async_init(loop, async, callback);
}

/* The other outputs still work, and the next reload opens the files again. */
static void test_files_cannot_be_opened_in_a_reload(void **state) {
    struct world *w = *state;
    struct output outputs[OUTPUTS_MAX];
    write_file(paths.template, "{{primary}} of {{epoch}}\n");
    open_again(w);
    changed(w);
    unsigned notices = w->notices;
    SET(w->config.publish.hook, "/bin/true");
    w->config.publish.hook_timeout_ms = 10000;
    writer_fails = true;
    reload_and_settle(w);
    writer_fails = false;
    assert_int_equal(w->notices, notices + 2); /* the failure, and the run of the hook */
    m2_primary(w);
    changed(w);
    publish_read_templates(w->publish);
    uv_sleep(1000); /* until the lags are due */
    uv_update_time(&w->loop);
    changed(w);
    assert_int_equal(publish_outputs(w->publish, outputs), 1);
    assert_string_equal(outputs[0].name, "publish.hook");
    assert_int_equal(outputs[0].index, w->topology.index);
    reload_and_settle(w);
    assert_string_equal(contents(paths.made), "m2 of 4\n");
}

/* Whatever system its editor is for. */
static void test_template_line_ends(void **state) {
    struct world *w = *state;
    static const char *const forms[] = {"a\nb\n", "a\r\nb\r\n", "a\rb\r", "\357\273\277a\r\nb\r\n"};
    char path[128];
    path_in(w, "template", path);
    for (unsigned i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct error error;
        write_file(path, forms[i]);
        char *text = template_read(path, &error);
        assert_non_null(text);
        assert_string_equal(text, "a\nb\n");
        free(text);
    }
    unlink(path);
}

/* libpq reads the service file for each connection, and a program the environment file when it starts: the next one
 * finds another order. */
static void test_readers_take_turns(void **state) {
    struct world *w = *state;
    char path[128];
    SET(w->config.publish.service_file, path_in(w, "services", path));
    open_again(w);
    changed(w);
    const char *const files[][2] = {{path, "[ro]\nhost=10.0.0.2"},
                                    {paths.env, "READ_REPLICA_POOL_URL=\"postgresql:///app?host=10.0.0.2"}};
    for (unsigned file = 0; file < sizeof files / sizeof *files; file++) {
        unsigned first[2] = {0};
        for (unsigned i = 0; i < 20; i++) {
            first[strstr(contents(files[file][0]), files[file][1]) != NULL]++;
            uv_run(&w->loop, UV_RUN_NOWAIT); /* the kernel has told of the reader already */
            settle(w);
        }
        assert_int_equal(first[0], first[1]);
    }
    world_close(w);
    unlink(path);
}

/* Several clients find the same text before the next one is written. The other replica then stays first until it has as
 * many. */
static void test_a_crowd_of_readers_is_made_up_for(void **state) {
    struct world *w = *state;
    struct turns turns = {0};
    unsigned readers[4] = {0}, all = 0;
    turns_begin_text(&turns, &w->view, 0);
    turns_replace_text(&turns);
    for (unsigned i = 0; i < 1000; i++) {
        unsigned crowd = 1 + i * i % 7;
        turns_add_readers(&turns, crowd);
        readers[turns.leader] += crowd;
        all += crowd;
        turns_advance(&turns, 0);
        turns_begin_text(&turns, &w->view, 0);
        turns_replace_text(&turns);
        assert_in_range(readers[2] + 7, readers[3], readers[3] + 14);
    }
    assert_int_equal(readers[2] + readers[3], all);
}

/* Else it would get every client until it has had as many as the others. */
static void test_a_new_replica_starts_level(void **state) {
    struct world *w = *state;
    struct turns turns = {0};
    m2_old(w);
    turns_begin_text(&turns, &w->view, 0);
    turns_replace_text(&turns);
    assert_int_equal(turns.leader, 3);
    turns_add_readers(&turns, 1000);
    world_reset(w);
    unsigned first[4] = {0};
    for (unsigned i = 0; i < 20; i++) {
        turns_begin_text(&turns, &w->view, 0);
        turns_replace_text(&turns);
        first[turns.leader]++;
        turns_add_readers(&turns, 1);
        turns_advance(&turns, 0);
    }
    assert_int_equal(first[2], first[3]);
}

static void test_files_only_on_change(void **state) {
    struct world *w = *state;
    open_again(w);
    changed(w);
    struct stat before, after;
    char kept[128];
    assert_int_equal(link(paths.env, path_in(w, "kept", kept)), 0); /* keeps the inode from being given out anew */
    assert_int_equal(stat(paths.env, &before), 0);
    const char *first = strdup(contents(paths.fresh));
    w->seen[0].position.lsn += 0x1000;
    /* Only the freshness file is written every second. */
    while (strcmp(contents(paths.fresh), first) == 0) {
        changed(w);
        uv_run(&w->loop, UV_RUN_ONCE);
    }
    free((char *)first);
    assert_int_equal(stat(paths.env, &after), 0);
    assert_int_equal(before.st_ino, after.st_ino);
    unlink(kept);
}

static void test_files_when_not_fresh_and_after_the_end(void **state) {
    struct world *w = *state;
    open_again(w);
    changed(w);
    not_fresh(w);
    changed(w);
    assert_string_equal(contents(paths.made), " of 3\n");
    assert_null(strstr(contents(paths.pgbouncer), "host=1"));
    assert_non_null(strstr(contents(paths.fresh), "fresh=false"));
    w->view.fresh = true;
    changed(w);
    assert_string_equal(contents(paths.made), "m1 of 3\n");
    world_close(w);
    assert_string_equal(contents(paths.made), " of 3\n");
    assert_non_null(strstr(contents(paths.fresh), "fresh=false"));
    assert_non_null(strstr(contents(paths.env), "TTORCH_PRIMARY=\"\""));
}

/* The row of the status; a borrowed text. */
/* Nothing happens but that time passes. */
static void test_files_say_it_when_freshness_ends(void **state) {
    struct world *w = *state;
    open_again(w);
    changed(w);
    w->view.fresh_until = time_now() + msec(200);
    w->topology.index++;
    publish_changed(w->publish);
    while (strstr(contents(paths.env), "Not fresh") == NULL)
        uv_run(&w->loop, UV_RUN_ONCE);
    assert_true(time_now() >= w->view.fresh_until);
    while (strcmp(contents(paths.made), " of 3\n") != 0) /* the other file, a moment later */
        uv_run(&w->loop, UV_RUN_ONCE);
    settle(w);
}

static void test_files_are_given_away(void **state) {
    struct world *w = *state;
    if (geteuid() != 0) {
        print_message("# only root can give files away\n");
        skip();
    }
    struct stat info;
    w->config.publish.file_mode = 0640;
    SET(w->config.publish.file_owner, "nobody:mail");
    set_access(w, paths.made, 0600, "daemon");
    open_again(w);
    changed(w);
    const char *const given[] = {w->file_path, paths.env, paths.pgbouncer, paths.fresh, paths.made};
    for (unsigned i = 0; i < sizeof given / sizeof *given; i++) {
        bool exception = given[i] == paths.made;
        assert_int_equal(stat(given[i], &info), 0);
        assert_int_equal(info.st_uid, getpwnam(exception ? "daemon" : "nobody")->pw_uid);
        assert_int_equal(info.st_gid, exception ? getegid() : getgrnam("mail")->gr_gid);
        assert_int_equal(info.st_mode & 07777, exception ? 0600 : 0640);
    }
}

/* Somebody who may write to the directory has put a file where ours is begun: it is another name of one that matters,
 * or he has it open. Neither gets what we write. */
static void test_a_file_is_begun_by_another(void **state) {
    struct world *w = *state;
    char precious[128], begun[160];
    path_in(w, "precious", precious);
    write_file(precious, "precious");
    snprintf(begun, sizeof begun, "%s.ttorch-new", paths.env);
    assert_int_equal(link(precious, begun), 0);
    open_again(w);
    changed(w);
    assert_non_null(strstr(contents(paths.env), "TTORCH_PRIMARY=\"m1\""));
    assert_string_equal(contents(precious), "precious");
    unlink(precious);
}

static void test_one_file_fails(void **state) {
    struct world *w = *state;
    char directory[128], inside[160];
    path_in(w, "later", directory);
    snprintf(inside, sizeof inside, "%s/x.env", directory);
    SET(w->config.publish.env_file, inside);
    write_file(paths.template, "{{primary}} of {{epohc}}\n");
    open_again(w);
    assert_int_equal(w->notices, 1); /* the template */
    changed(w);
    assert_int_equal(w->notices, 2);
    assert_non_null(strstr(contents(paths.pgbouncer), "app = host=10.0.0.1")); /* the rest goes on */
    assert_non_null(strstr(trouble_of(w, "publish.env_file"), "later/x.env: No such file or directory"));
    assert_non_null(strstr(trouble_of(w, "publish.templates"), "made.in: line 1: there is no variable \"epohc\""));
    assert_string_equal(trouble_of(w, "publish.pgbouncer_file"), "");
    assert_string_equal(contents(paths.made), "");
    assert_int_equal(mkdir(directory, 0700), 0);
    while (contents(inside)[0] == '\0') /* tried again by itself */
        uv_run(&w->loop, UV_RUN_ONCE);
    settle(w);
    assert_string_equal(trouble_of(w, "publish.env_file"), "");
    world_close(w);
    unlink(inside);
    rmdir(directory);
}

static void test_owner_must_exist(void **state) {
    struct world *w = *state;
    SET(w->config.publish.file_owner, ":no-such-group");
    open_again(w);
    changed(w);
    assert_int_equal(w->notices, 1);
    assert_string_equal(contents(paths.env), "");
    assert_string_equal(trouble_of(w, "publish.env_file"),
                        "publish.file_owner: group \"no-such-group\" does not exist");
    assert_string_equal(trouble_of(w, "publish.templates"),
                        "publish.file_owner: group \"no-such-group\" does not exist");
    world_close(w);
    SET(w->config.publish.file_owner, "");
    set_access(w, paths.env, 0600, "no-such-user");
    open_again(w);
    changed(w);
    assert_int_equal(w->notices, 2);
    assert_string_equal(trouble_of(w, "publish.env_file"), "publish.file_access: user \"no-such-user\" does not exist");
    assert_string_equal(trouble_of(w, "publish.templates"), "");
}

static void test_occupied_port(void **state) {
    struct world *w = *state;
    int fd;
    struct error error;
    uint16_t port = w->port;
    struct client_job job = {.method = "GET", .path = "/v1/status", .tcp = true};
    assert_int_equal(http_listen_tcp(&fd, "127.0.0.1", port, &error), OK);
    open_again(w);
    assert_int_equal(w->notices, 1);
    assert_non_null(strstr(trouble_of(w, "http.listen"), "Address already in use"));
    close(fd);
    while (trouble_of(w, "http.listen")[0] != '\0') /* tried again by itself */
        uv_run(&w->loop, UV_RUN_ONCE);
    ask(w, &job);
    assert_int_equal(job.http_status, 200);
}

/* ---- the hook ---- */

/* Appends "PRIMARY, index of stdin's JSON" to the file "made", after `more` has run. */
static void write_hook(struct world *w, const char *more) {
    char script[1200];
    snprintf(script, sizeof script,
             "#!/bin/sh\n%s\n"
             "echo \"$TTORCH_PRIMARY $TTORCH_PRIMARY_HOST:$TTORCH_PRIMARY_PORT $(sed -n 's/.*\"index\": //p')\" >>%s\n",
             more, paths.made);
    write_file(paths.template, script);
    assert_int_equal(chmod(paths.template, 0755), 0);
    SET(w->config.publish.hook, paths.template);
    w->config.publish.templates.count = 0;
}

static void test_hook_once_per_change(void **state) {
    struct world *w = *state;
    write_hook(w, "");
    open_again(w);
    w->view.fresh = false; /* as when a daemon starts: no news */
    changed(w);
    assert_string_equal(contents(paths.made), "");
    w->view.fresh = true;
    changed(w);
    w->topology.index = 71; /* changes nothing for clients */
    changed(w);
    changed(w);
    assert_string_equal(contents(paths.made), "m1 10.0.0.1:5431 70,\n");
    m2_primary(w);
    changed(w);
    assert_string_equal(contents(paths.made), "m1 10.0.0.1:5431 70,\nm2 10.0.0.2:5432 75,\n");
    assert_string_equal(trouble_of(w, "publish.hook"), "");
    assert_int_equal(w->notices, 2); /* how each run ended */
}

/* While the first run waits for the file "go", more happens; only the newest of it is told, after that. */
static void test_hook_newest_and_never_two(void **state) {
    struct world *w = *state;
    char more[600], go[128], busy[128];
    path_in(w, "go", go);
    path_in(w, "busy", busy);
    snprintf(more, sizeof more, "mkdir %s || exit 9\nwhile [ ! -e %s ]; do sleep 0.02; done\nrmdir %s", busy, go, busy);
    write_hook(w, more);
    open_again(w);
    publish_changed(w->publish);
    while (access(busy, F_OK) != 0)
        uv_run(&w->loop, UV_RUN_NOWAIT);
    for (unsigned i = 0; i < 5; i++) {
        w->topology.index++;
        w->topology.epoch++;
        publish_changed(w->publish);
        uv_run(&w->loop, UV_RUN_NOWAIT);
    }
    assert_string_equal(contents(paths.made), "");
    write_file(go, "");
    settle(w);
    assert_string_equal(contents(paths.made), "m1 10.0.0.1:5431 70,\nm1 10.0.0.1:5431 75,\n");
    unlink(go);
}

static void test_hook_fails_and_is_tried_again(void **state) {
    struct world *w = *state;
    char more[600], good[128];
    path_in(w, "good", good);
    snprintf(more, sizeof more, "[ -e %s ] || { echo 'no such luck' >&2; exit 3; }", good);
    write_hook(w, more);
    open_again(w);
    publish_changed(w->publish);
    while (w->notices == 0)
        uv_run(&w->loop, UV_RUN_ONCE);
    assert_non_null(strstr(trouble_of(w, "publish.hook"), "made.in: exit status 3: no such luck"));
    write_file(good, "");
    settle(w);
    assert_string_equal(contents(paths.made), "m1 10.0.0.1:5431 70,\n");
    assert_string_equal(trouble_of(w, "publish.hook"), "");
    unlink(good);
}

static void test_hook_that_hangs(void **state) {
    struct world *w = *state;
    w->config.publish.hook_timeout_ms = 200;
    write_hook(w, "sleep 1000 & echo $! >&2; wait");
    open_again(w);
    publish_changed(w->publish);
    const char *trouble;
    do { /* on a busy machine the first run may be killed before it has printed anything */
        unsigned runs = w->notices;
        assert_true(runs < 5);
        while (w->notices == runs)
            uv_run(&w->loop, UV_RUN_ONCE);
        trouble = trouble_of(w, "publish.hook");
        assert_non_null(strstr(trouble, "killed after more than 200 ms"));
    } while (strstr(trouble, " ms: ") == NULL);
    pid_t child = atoi(strrchr(trouble, ' '));
    assert_true(child > 1);
    char line[64] = "";
    while (kill(child, 0) == 0 &&
           strstr(line, "State:\tZ") == NULL) { /* its child is dead, too; perhaps not yet reaped */
        char path[64];
        snprintf(path, sizeof path, "/proc/%d/status", child);
        FILE *file = fopen(path, "r");
        while (file != NULL && fgets(line, sizeof line, file) != NULL && strncmp(line, "State:", 6) != 0)
            ;
        if (file != NULL)
            fclose(file);
    }
    world_close(w); /* also while the next run is under way */
}

static void test_hook_that_is_none(void **state) {
    struct world *w = *state;
    w->config.publish.templates.count = 0;
    SET(w->config.publish.hook, "/nonexistent/hook");
    open_again(w);
    publish_changed(w->publish);
    while (contents(paths.pgbouncer)[0] == '\0') /* the rest goes on */
        uv_run(&w->loop, UV_RUN_ONCE);
    assert_string_equal(trouble_of(w, "publish.hook"), "hook /nonexistent/hook: no such file or directory");
    world_close(w);
}

#define TEST(function)      cmocka_unit_test_setup_teardown(function, setup, teardown)
#define FILE_TEST(function) cmocka_unit_test_setup_teardown(function, setup_files, teardown_files)

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    curl_global_init(CURL_GLOBAL_DEFAULT);
    const struct CMUnitTest tests[] = {
        TEST(test_texts),
        TEST(test_url_is_encoded),
        TEST(test_urls_have_load_balancing_only_for_libpq_16),
        TEST(test_tls_options_reach_every_url),
        TEST(test_pgbouncer_verifies_one_standby),
        TEST(test_readers_are_spread),
        TEST(test_no_reader_gets_a_standby_with_another_sort_order),
        TEST(test_members_begin_with_different_replicas),
        TEST(test_freshness_text),
        TEST(test_templates),
        cmocka_unit_test(test_template_mistakes),
        TEST(test_environment),
        FILE_TEST(test_files_follow),
        FILE_TEST(test_the_last_good_template_stays),
        FILE_TEST(test_files_cannot_be_opened_in_a_reload),
        FILE_TEST(test_template_line_ends),
        FILE_TEST(test_readers_take_turns),
        FILE_TEST(test_a_crowd_of_readers_is_made_up_for),
        FILE_TEST(test_a_new_replica_starts_level),
        FILE_TEST(test_files_only_on_change),
        FILE_TEST(test_files_when_not_fresh_and_after_the_end),
        FILE_TEST(test_files_say_it_when_freshness_ends),
        FILE_TEST(test_files_are_given_away),
        FILE_TEST(test_a_file_is_begun_by_another),
        FILE_TEST(test_a_reload_ends_the_wait_for_a_pause),
        FILE_TEST(test_one_file_fails),
        FILE_TEST(test_owner_must_exist),
        FILE_TEST(test_occupied_port),
        FILE_TEST(test_hook_once_per_change),
        FILE_TEST(test_hook_newest_and_never_two),
        FILE_TEST(test_hook_fails_and_is_tried_again),
        FILE_TEST(test_hook_that_hangs),
        FILE_TEST(test_hook_that_is_none),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    curl_global_cleanup();
    return failed;
}
