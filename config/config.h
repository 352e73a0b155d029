/* One member's settings, read from one YAML file and from variables (config/variables.h). Knows YAML and the
 * table of settings; knows nothing of Raft or of PostgreSQL processes. All mistakes of a file are reported, each as one
 * line "file:line:column: what is wrong", with a hint that says what to write instead. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"
#include "base/weekly.h"

/* Marks what ttorch has written into files of PostgreSQL: at the end of a line, and around a block. */
#define MANAGED_LINE  "# ttorch: managed line"
#define MANAGED_BEGIN "# ttorch: begin"
#define MANAGED_END   "# ttorch: end"

/* Behind the name of a data directory: what `ttorch backup restore` puts there replaces it. */
#define RESTORED_SUFFIX ".next"

#define CONFIG_DEFAULT_FILE     "/etc/ttorch/ttorch.yaml"
#define CONFIG_DEFAULT_KEY      "/etc/ttorch/cluster.key"
#define CONFIG_PUBLIC_DIRECTORY "/var/cache/ttorch" /* CacheDirectory of the unit */
/* Whether that is a name in /etc/ttorch, where root has said that it is ttorchd's settings file. */
bool config_is_installed(const char *file);
#define CONFIG_LIST_MAX     64 /* parameters or hba lines in one list */
#define CONFIG_TEMPLATE_MAX 8  /* files made of templates */
#define CONFIG_POOLER_MAX   16 /* PgBouncers */
#define CONFIG_ACCESS_MAX   16 /* published files with a mode of their own */

enum config_watchdog { CONFIG_WATCHDOG_OFF, CONFIG_WATCHDOG_AUTOMATIC, CONFIG_WATCHDOG_REQUIRED };
extern const char *const config_watchdog_words[];

enum config_durability { CONFIG_QUORUM, CONFIG_STRICT, CONFIG_ASYNC }; /* same order as Durability of the model */
enum config_failover { CONFIG_AFTER_LEASE, CONFIG_QUICK };             /* same order as FailoverMode of the model */

enum config_tsig { CONFIG_HMAC_SHA256, CONFIG_HMAC_SHA512 };

enum config_fallback { CONFIG_FALLBACK_PRIMARY, CONFIG_FALLBACK_WAIT };

enum config_alert_format {
    CONFIG_ALERTS_AUTO,
    CONFIG_ALERTS_JSON,
    CONFIG_ALERTS_SLACK,
    CONFIG_ALERTS_TEAMS,
    CONFIG_ALERTS_DISCORD,
    CONFIG_ALERTS_GOOGLE_CHAT,
    CONFIG_ALERTS_PAGERDUTY,
    CONFIG_ALERTS_NTFY
};

struct config_member {
    char name[NAME_MAX_LENGTH + 1];
    char peer_host[HOST_MAX_LENGTH + 1];
    uint16_t peer_port;
    char postgres_host[HOST_MAX_LENGTH + 1];
    uint16_t postgres_port;
    bool witness;
    bool observer;     /* has no vote; `postgres_host` is "" if it holds no data either */
    unsigned priority; /* default 100; 0 = never primary */
    char site[NAME_MAX_LENGTH + 1];
};

bool config_member_has_data(const struct config_member *member);

struct config_parameter {
    char name[64];
    char value[256];
};

struct config_parameters {
    unsigned count;
    struct config_parameter list[CONFIG_LIST_MAX];
};

struct config_lines {
    unsigned count;
    char list[CONFIG_LIST_MAX][256];
};

struct config_templates {
    unsigned count;
    struct config_template {
        char target[PATH_MAX_LENGTH + 1]; /* the file that is made */
        char source[PATH_MAX_LENGTH + 1]; /* of this template */
    } list[CONFIG_TEMPLATE_MAX];
};

struct config_accesses {
    unsigned count;
    struct config_access {
        char path[PATH_MAX_LENGTH + 1]; /* of a published file */
        unsigned mode;
        char owner[128]; /* "user" or "user:group", "" = as the daemon */
    } list[CONFIG_ACCESS_MAX];
};

struct config_poolers {
    unsigned count;
    struct config_pooler {
        char name[NAME_MAX_LENGTH + 1];
        char host[HOST_MAX_LENGTH + 1]; /* an IP address, or the directory of its socket */
        uint16_t port;
    } list[CONFIG_POOLER_MAX];
};

struct config_shared_line { /* a setting on which all members must agree before the cluster is made; same layout as in
                               raft/ */
    char key[96];
    char value[288];
    char file[256];
    int line; /* 0 = a default, not in the file */
};

struct config {
    char file[PATH_MAX_LENGTH + 1];
    char cluster[NAME_MAX_LENGTH + 1];
    char member[NAME_MAX_LENGTH + 1];
    unsigned self; /* index of `member` in members */
    unsigned members_count;
    bool join;                                 /* a cluster that runs already, by asking the members of the list */
    struct config_member members[MEMBERS_MAX]; /* in the order of their names, m2 before m10: the same everywhere */

    char key_file[PATH_MAX_LENGTH + 1];              /* "" = none: a certificate, or all are on this machine */
    char peer_certificate_file[PATH_MAX_LENGTH + 1]; /* "" = the cluster's key; else with the next two */
    char peer_key_file[PATH_MAX_LENGTH + 1];
    char peer_ca_file[PATH_MAX_LENGTH + 1];
    char data_directory[PATH_MAX_LENGTH + 1];    /* ours: raft/, postgresql/ (pledge, settings), topology.json */
    char runtime_directory[PATH_MAX_LENGTH + 1]; /* sockets; default = data_directory */
    struct {
        char read_group[64], operate_group[64]; /* who may ask there, beside root and ttorchd's user; "" = nobody */
    } socket;
    char http_listen[HOST_MAX_LENGTH + 1]; /* "" = only the unix socket */
    uint16_t http_port;
    char http_certificate_file[PATH_MAX_LENGTH + 1]; /* "" = no TLS; with http_key_file */
    char http_key_file[PATH_MAX_LENGTH + 1];
    char http_client_ca_file[PATH_MAX_LENGTH + 1]; /* "" = clients need no certificate */
    bool http_read_needs_token;
    bool http_plain_tokens; /* tokens are taken without TLS, from other machines too */

    struct {
        char bin_directory[PATH_MAX_LENGTH + 1];
        char other_bin_directories[512]; /* of other major versions, separated by ", "; "" = none */
        char data_directory[PATH_MAX_LENGTH + 1];
        char socket_directory[PATH_MAX_LENGTH + 1];
        char more_socket_directories[512]; /* separated by ", "; "" = none */
        char listen_addresses[HOST_MAX_LENGTH + 1];
        uint16_t port; /* from the members list, kept here for convenience */
        char superuser[64];
        uint64_t slot_keep_bytes;
        uint64_t diverged_keep_bytes;
        struct config_parameters all, primary, standby;
        struct config_lines hba;
        bool require_tls;
    } postgresql;

    struct {
        char user[64];
        char password_file[PATH_MAX_LENGTH + 1];
        bool tls;
        char clone_from[NAME_MAX_LENGTH + 1]; /* "" = whoever is best */
        uint64_t clone_rate_bytes;            /* a second; 0 = as fast as it goes */
    } replication;

    enum config_durability durability;
    unsigned lease_ms;       /* 500 to 60000, default 2000 */
    uint64_t max_loss_bytes; /* async only */
    enum config_failover failover;
    unsigned probe_interval_ms;
    unsigned probe_timeout_ms;
    unsigned drain_timeout_ms; /* 0 = a planned stop waits for no transaction */
    struct weekly maintenance_window;
    enum config_watchdog watchdog;
    char watchdog_device[PATH_MAX_LENGTH + 1];

    struct {
        char topology_file[PATH_MAX_LENGTH + 1]; /* default <data_directory>/topology.json; "" = none, as for all */
        char freshness_file[PATH_MAX_LENGTH + 1];
        char env_file[PATH_MAX_LENGTH + 1];
        char env_primary[64], env_replica[64], env_pool[64]; /* names of variables; # in the second one is a number */
        char service_file[PATH_MAX_LENGTH + 1];
        char pgbouncer_file[PATH_MAX_LENGTH + 1];
        struct config_templates templates;
        unsigned file_mode;
        char file_owner[128];               /* "user" or "user:group", "" = as the daemon */
        struct config_accesses file_access; /* instead of these two */
        char database[64], user[64], options[256];
        unsigned libpq; /* oldest major version among the clients */
        char router_host[HOST_MAX_LENGTH + 1];
        unsigned router_port, router_read_port; /* of a router on this host, which the URLs name; the first 0 = none */
        char hook[PATH_MAX_LENGTH + 1];
        unsigned hook_timeout_ms;
        struct {
            unsigned lag_warning_ms, lag_critical_ms, response_warning_ms, response_critical_ms;
            unsigned logins_warning, logins_critical; /* refused in a minute */
            unsigned errors_warning, errors_critical; /* percent of the transactions */
        } health;
    } publish;

    struct {
        char command[PATH_MAX_LENGTH + 1]; /* "" = none */
        char webhook[512];
        enum config_alert_format format;
        char key[256];
        char heartbeat[512];
        struct config_email {
            char to[512]; /* "a@example.org, b@example.org"; "" = no e-mail */
            char from[256], server[288], user[256];
            char password_file[PATH_MAX_LENGTH + 1], ca_file[PATH_MAX_LENGTH + 1];
            bool starttls;
        } email;
    } alerts;

    struct {
        unsigned max_lag_ms;    /* 0 = any */
        uint64_t max_lag_bytes; /* 0 = any */
        enum config_fallback fallback;
        unsigned longest_query_ms; /* 0 = as PostgreSQL has it */
        unsigned move_back_ms;     /* 0 = never */
    } read;

    char routers_token_file[PATH_MAX_LENGTH + 1]; /* "" = none */
    struct {
        char root_file[PATH_MAX_LENGTH + 1];
        char passphrase_file[PATH_MAX_LENGTH + 1]; /* "" = none */
    } tls;

    struct {
        struct config_poolers poolers;
        char user[64];
        char password_file[PATH_MAX_LENGTH + 1]; /* "" = none */
        char databases[512];                     /* separated by ", "; "" = that of `publish` */
        unsigned pause_ms, hold_ms;
    } pgbouncer;

    struct {
        char zone[HOST_MAX_LENGTH + 1]; /* "" = no DNS */
        char listen[512];               /* addresses, separated by ", "; "" = does not answer */
        uint16_t port;
        char ns[HOST_MAX_LENGTH + 1];
        unsigned ttl_ms;
        uint64_t max_lag_bytes;
        unsigned rate_limit; /* answers a second to one network, 0 = no limit */
        struct {
            char server_host[HOST_MAX_LENGTH + 1]; /* an address; "" = sends none */
            uint16_t server_port;
            char zone[HOST_MAX_LENGTH + 1]; /* "" = dns.zone */
            char key_name[HOST_MAX_LENGTH + 1];
            char key_file[PATH_MAX_LENGTH + 1];
            enum config_tsig algorithm;
            unsigned ttl_ms;
        } update;
    } dns;

    char left_out[256]; /* why settings of the cluster do not count here; "" = they do */

    unsigned shared_count;
    struct config_shared_line shared[MEMBERS_MAX * 6 + 16];
};

/* Every complaint is given to `complain` (one call a line, no newline), with its hint, "" if it has none. Returns
 * FAILED if there was any. `config` is large: allocate it on the heap. `complain` can be NULL. */
typedef void config_complaint(void *user, const char *line, const char *hint);
status config_load(struct config *ret_config, const char *file, config_complaint *complain, void *user) must_check;
/* Prints on stderr. */
config_complaint config_print_complaint;
/* The same for `ttorch`, which may be run by somebody who is not the daemon: looks at nothing beside the file (the
 * password file, PostgreSQL's programs; bin_directory is "" if it is not in the file). */
status config_load_for_client(struct config *ret_config, const char *file, config_complaint *complain,
                              void *user) must_check;
/* The same into new memory, to be freed. NULL: there was a complaint. */
struct config *config_new_for_client(const char *file, config_complaint *complain);

/* The cluster may have settings of ttorch for all members: config_load adds those that the file lacks. If the two do
 * not fit together, the file counts alone, and `ret_config->left_out` says why. */
enum config_place {
    CONFIG_NO_SETTING, /* nothing of ttorch: perhaps a parameter of PostgreSQL */
    CONFIG_NOWHERE,    /* it lies in a section of ttorch, which has no such setting */
    CONFIG_OF_HOST,    /* it is for a host's own file only */
    CONFIG_OF_CLUSTER
};
enum config_place config_place_of(const char *name);
bool config_is_section(const char *name); /* such as "read" or "publish.health" */
/* PostgreSQL accepts any name with a dot as a custom parameter. True if this one, of CONFIG_NO_SETTING, is rather meant
 * for ttorch; `ret_fault` then says what to type. */
bool config_is_mistaken(const char *name, char *ret_fault, size_t size);
/* For CONFIG_NOWHERE: what follows "did you mean". */
bool config_nearest(const char *name, char *ret_words, size_t size);
/* Whether `file` would be right together with these common settings, instead of those that are there. `draft` has the
 * lines of the change, which must be valid also where `file` has a value of its own. */
status config_try_common(const char *file, const char *common, const char *draft, struct error *error) must_check;

/* As config_load_for_client, if `file` had that text. The file need not exist. */
status config_load_text(struct config *ret_config, const char *file, const char *text, config_complaint *complain,
                        void *user) must_check;

/* For YAML of another program: the value at `path`, such as "restapi.listen"; "" if that is a section or a list.
 * FAILED: there is nothing, or `text` is no YAML. */
status config_lookup(const char *text, const char *path, char *ret_value, size_t size) must_check;

/* Returns NULL if the settings name no such member. */
const struct config_member *config_find_member(const struct config *config, const char *name);

/* Where `ttorch` finds the daemon: <runtime_directory>/ttorchd.sock. */
void config_socket_path(const struct config *config, char *buffer, size_t size);
/* The password with which standbys come; ttorchd makes the file unless replication.password_file names one. */
void config_password_path(const struct config *config, char *buffer, size_t size);
/* The directory of the Raft log. */
void config_raft_path(const struct config *config, char *buffer, size_t size);
/* The settings that all members have in common, as ttorchd writes them: <data_directory>/cluster.settings. */
void config_cluster_path(const struct config *config, char *buffer, size_t size);
/* Why this parameter of PostgreSQL cannot be set to that value; NULL if it can. */
const char *config_parameter_fault(const char *name, const char *value);
/* A standby that has less of one of these than its primary ends at once: "insufficient parameter settings". */
#define PARAMETER_MINIMUMS 5
extern const struct config_minimum {
    const char *name, *standard; /* as PostgreSQL has it, or as ttorch writes it */
} config_minimums[PARAMETER_MINIMUMS];
/* Whether ttorch keeps this parameter at that value anyway. */
bool config_parameter_is_kept(const char *name, const char *value);
/* PostgreSQL's certificate and key, which ttorchd makes: <data_directory>/postgresql.pem. */
void config_certificate_path(const struct config *config, char *buffer, size_t size);
/* The private keys of the cluster's CA, one in each line. Only full members with data have this file. */
void config_authority_path(const struct config *config, char *buffer, size_t size);

/* Takes from a reloaded file what may change while ttorchd runs, and nothing else. Calls `changed` for each setting
 * that differs; without `at_run_time` the new value waits for a restart. */
typedef void config_change(void *user, const char *key, const char *before, const char *after, bool at_run_time);
void config_take_over(struct config *running, const struct config *reloaded, config_change *changed, void *user);

/* Publishing, PgBouncers and DNS are left out above, as what publishes reads them in place (publish_reload). */
void config_take_over_published(struct config *running, const struct config *reloaded);
bool config_publishes_as(const struct config *a, const struct config *b);

/* The table of settings as markdown rows, for docs/CONFIGURATION.md; a test holds the two equal. */
void config_print_table(void);
