"""The partial faults, with what ttorch must do and say. A source is a public report of such an incident with other software. The
injection imitates the state that the report describes, not its history."""
import dataclasses
from collections.abc import Callable

from application import injections as inject
from cluster import PASSWORD


@dataclasses.dataclass(frozen=True)
class Kind:
    name: str
    fault: Callable  # injects and heals; see injections.py
    failover_helps: bool
    cause: str  # a regular expression for the first finding of doctor
    source: str = ""
    stops_writes: bool = True  # of at least one client, unless ttorch fails over
    has_witness: bool = False  # so commits depend on one standby
    can_crash: bool = False  # PostgreSQL can end by itself, so one restart of the primary is no failover


MOVE, STAY = True, False
GITHUB = "https://github.com/"
PORT = r"\bport\b|firewall|  this host does not reach PostgreSQL"
DISK_FULL = r"disks? .*(full|free|% left)|no space"
LOCK = r"\block(s|ed)?\b"
ROUTER_GONE = r"app1.*(gone|not connected|not answer|silent)"

KINDS = [
    # ---- the network ----
    Kind("closed port", inject.firewall("primary", "tcp dport {port} drop"), MOVE, PORT),
    Kind("port rejects", inject.firewall("primary", "tcp dport {port} reject with tcp reset"), MOVE, PORT),
    Kind("new connections dropped", inject.firewall("primary", "tcp dport {port} tcp flags & (syn | ack) == syn drop"), MOVE, PORT),
    Kind("firewall admits only members", inject.firewall("primary", "ip saddr {applications} tcp dport {port} drop"), MOVE,
         PORT + "|router.*(reach|connect to)", "https://ccie-journals.blogspot.com/2025/01/how-firewall-configuration-update-led.html"),
    Kind("MTU black hole", inject.firewall("standby", "meta length > 1400 drop"), STAY, "network|MTU|packet",
         stops_writes=False, has_witness=True),
    Kind("one member's link cut", inject.cut_from_primary("standby"), STAY, r"\blink|network|cannot reach|no contact", stops_writes=False),

    # ---- one router ----
    Kind("one router's link cut", inject.cut_from_primary("application"), STAY, "app1.*(reach|connect to|get through)"),
    Kind("dead router", inject.kill_router, STAY, ROUTER_GONE),
    Kind("router hangs", inject.freeze("router"), STAY, ROUTER_GONE, GITHUB + "haproxy/haproxy/issues/347"),
    Kind("router has no file descriptors", inject.lower_limit("router", "nofile", 8), STAY, "app1.*(open files|descriptors)",
         GITHUB + "mediacloud/backend/issues/101"),

    # ---- the primary's host ----
    Kind("primary cannot fork", inject.lower_limit("postmaster", "nproc", 1), MOVE, "fork|processes",
         GITHUB + "bitnami/bitnami-docker-postgresql-repmgr/issues/102"),
    Kind("primary has no file descriptors", inject.lower_limit("postmaster", "nofile", 8), MOVE, "open files|descriptors",
         GITHUB + "pgbouncer/pgbouncer/issues/1037"),
    Kind("no memory for new sessions", inject.lower_limit("postmaster", "as", 1 << 20), MOVE, "memory",
         GITHUB + "codeforamerica/clean/issues/546"),
    Kind("postmaster hangs", inject.freeze("postmaster"), MOVE, r"PostgreSQL.*(not answer|\bhangs|no new session)",
         GITHUB + "patroni/patroni/issues/1371"),
    Kind("smart shutdown", inject.begin_smart_shutdown, MOVE, "shut(s|ting)? ?down", GITHUB + "patroni/patroni/issues/1175"),
    Kind("shared memory removed", inject.remove_shared_memory, MOVE, "shared memory", GITHUB + "cloudfoundry/postgres-release/issues/73"),
    Kind("data file belongs to root", inject.give_data_file_to_root, MOVE, "permission denied|belongs to",
         GITHUB + "boschkundendienst/guacamole-docker-compose/issues/107"),

    # ---- disks ----
    Kind("primary's disk full", inject.host_fault("primary", "PostgreSQL's disk full"), MOVE, DISK_FULL,
         GITHUB + "patroni/patroni/issues/1732"),
    Kind("primary's disk hangs", inject.host_fault("primary", "PostgreSQL's disk hangs"), MOVE, "disk",
         GITHUB + "patroni/patroni/pull/1331"),
    Kind("primary's disk fails", inject.host_fault("primary", "PostgreSQL's disk fails"), MOVE, "disk|read-only|input/output",
         GITHUB + "patroni/patroni/issues/2380"),
    Kind("slow standby disk", inject.host_fault("standby", "PostgreSQL's disk very slow"), STAY, "disk",
         stops_writes=False, has_witness=True),
    Kind("all disks full", inject.fill_all_disks, STAY, DISK_FULL, stops_writes=False, can_crash=True),

    # ---- logins ----
    Kind("connections used up", inject.leak_sessions, STAY, "sessions.* in use|max_connections|connection slots|too many clients"),
    Kind("wrong password", inject.statements("ALTER ROLE shop PASSWORD 'rotated'", f"ALTER ROLE shop PASSWORD '{PASSWORD}'"), STAY,
         "password"),
    Kind("password expired", inject.statements("ALTER ROLE shop VALID UNTIL '2001-01-01'", "ALTER ROLE shop VALID UNTIL 'infinity'"), STAY,
         "password"),
    Kind("role locked", inject.statements("ALTER ROLE shop NOLOGIN", "ALTER ROLE shop LOGIN"), STAY,
         'not permitted to log in|role "shop", which accepts no logins', GITHUB + "ArctosDB/arctos/issues/2826"),
    Kind("role's connection limit", inject.statements("ALTER ROLE shop CONNECTION LIMIT 2", "ALTER ROLE shop CONNECTION LIMIT -1"), STAY,
         "too many connections for role", GITHUB + "Association-Merci-Edgar/Merci-Edgar/issues/19"),
    Kind("database closed", inject.statements("ALTER DATABASE shop ALLOW_CONNECTIONS false", "ALTER DATABASE shop ALLOW_CONNECTIONS true"),
         STAY, 'not currently accepting|database "shop", which accepts no logins'),
    Kind("pg_hba.conf overwritten", inject.overwrite_hba, STAY, "pg_hba.conf rejects", GITHUB + "pgsty/pigsty/issues/5"),
    Kind("session library missing",
         inject.statements("ALTER DATABASE shop SET session_preload_libraries = uninstalled", "ALTER DATABASE shop RESET ALL"), STAY,
         "could not access file|uninstalled"),

    # ---- locks ----
    Kind("lock queue on pg_authid", inject.lock_queue("pg_authid", "VACUUM FULL pg_authid"), STAY, LOCK),
    Kind("migration behind a report", inject.lock_queue("orders", "ALTER TABLE orders ALTER note SET DEFAULT ''"), STAY, LOCK,
         "https://minhle.xyz/blog/postgres-nine-hour-migration-locks"),
    Kind("forgotten prepared transaction",
         inject.statements("BEGIN; LOCK orders IN SHARE MODE; PREPARE TRANSACTION 'forgotten'", "ROLLBACK PREPARED 'forgotten'", "shop"),
         STAY, "prepared transaction", GITHUB + "citusdata/citus/issues/2223"),

    # ---- statements ----
    Kind("read-only default",
         inject.statements("ALTER DATABASE shop SET default_transaction_read_only = on", "ALTER DATABASE shop RESET ALL"), STAY,
         "read.only", GITHUB + "jhu-bids/TermHub/issues/405"),
    Kind("sequence exhausted", inject.statements("SELECT setval('orders_id_seq', 2147483647)", "SELECT setval('orders_id_seq', 1)", "shop"),
         STAY, "maximum value of sequence", GITHUB + "dagster-io/dagster/issues/15472"),
    Kind("privilege lost", inject.statements("REVOKE INSERT ON orders FROM shop", "GRANT INSERT ON orders TO shop", "shop"), STAY,
         "permission denied for table", GITHUB + "canonical/postgresql-k8s-operator/issues/64"),
]
