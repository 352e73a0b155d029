"""Makes a booted Debian look like a RHEL with the RPM packages of the PostgreSQL project (PGDG).

As there: /usr/pgsql-NN, /var/lib/pgsql, a disabled postgresql-NN.service, the setup script with its defaults, the sockets, the logging
collector, no postgresql-common, and os-release. Still Debian's: the binaries with their share directory, the libraries, systemd, apt, and
the mount point of the hosts' data disk, which stays empty.
"""
UNIT = """\
[Unit]
Description=PostgreSQL {major} database server
After=network-online.target

[Service]
Type=notify
User=postgres
Group=postgres
Environment=PGDATA=/var/lib/pgsql/{major}/data/
Environment=PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj PG_OOM_ADJUST_VALUE=0
ExecStartPre=/usr/pgsql-{major}/bin/postgresql-{major}-check-db-dir ${{PGDATA}}
ExecStart=/usr/pgsql-{major}/bin/postgres -D ${{PGDATA}}
ExecReload=/bin/kill -HUP $MAINPID
KillMode=mixed
KillSignal=SIGINT
Restart=on-failure
TimeoutStartSec=0
TimeoutStopSec=1h

[Install]
WantedBy=multi-user.target
"""
CHECK_DB_DIR = """\
#!/bin/sh
[ -f "$1/PG_VERSION" ] && [ -d "$1/base" ] || { echo "$1 has no database"; exit 1; }
"""
SETUP = """\
#!/bin/sh
data=$(systemctl show --value -p Environment "${{2:-postgresql-{major}}}" | tr ' ' '\\n' | sed -n 's/^PGDATA=//p' | tail -n 1)
install -d -o postgres -g postgres -m 0700 "$data" && cd / &&
    runuser -u postgres -- /usr/pgsql-{major}/bin/initdb --no-sync -D "$data" -A scram-sha-256 --auth-local=peer >/dev/null &&
    install -d -o postgres -g postgres -m 0700 "$data/log"
"""
OS_RELEASE = 'NAME="Rocky Linux"\nID="rocky"\nID_LIKE="rhel centos fedora"\nVERSION_ID="9.5"\n'
MOVE = """
set -e
mkdir /usr/pgsql-{major}
cp -a /usr/lib/postgresql/{major}/bin /usr/lib/postgresql/{major}/lib /usr/pgsql-{major}
systemctl disable --now postgresql
dpkg -L postgresql-common postgresql-client-common | grep -E '^(/usr)?/(s?bin|lib/systemd/[a-z-]+|lib/tmpfiles.d)/.' | xargs rm -f
rm -rf /usr/lib/postgresql /etc/postgresql /etc/postgresql-common /etc/init.d/postgresql /etc/os-release /var/log/postgresql
for name in psql pg_dump pg_dumpall pg_restore pg_basebackup createdb; do ln -s /usr/pgsql-{major}/bin/$name /usr/bin/$name; done
install -d -o postgres -g postgres -m 0700 /var/lib/pgsql /var/lib/pgsql/{major} /var/lib/pgsql/{major}/data
usermod --home /var/lib/pgsql postgres
echo 'd /run/postgresql 0755 postgres postgres -' >/usr/lib/tmpfiles.d/postgresql-{major}.conf
cat >>/usr/share/postgresql/{major}/postgresql.conf.sample <<'END'
unix_socket_directories = '/run/postgresql, /tmp'
logging_collector = on
log_directory = 'log'
log_filename = 'postgresql-%a.log'
END
"""


def install(host):
    """As after `dnf install postgresqlNN-server`: there is no database yet. Returns NN."""
    host.write("/etc/postgresql-common/createcluster.d/none.conf", "create_main_cluster = false\n")
    host.type("apt-get install -y --no-install-recommends postgresql")
    major = host.type("ls /usr/lib/postgresql").strip()
    host.type(MOVE.format(major=major))
    host.write(f"/usr/lib/systemd/system/postgresql-{major}.service", UNIT.format(major=major))
    host.write(f"/usr/pgsql-{major}/bin/postgresql-{major}-check-db-dir", CHECK_DB_DIR, "0755")
    host.write(f"/usr/pgsql-{major}/bin/postgresql-{major}-setup", SETUP.format(major=major), "0755")
    host.write("/etc/os-release", OS_RELEASE)
    host.type("systemctl daemon-reload && systemd-tmpfiles --create --prefix=/run/postgresql")
    return major


def start(host, major):
    """What PGDG's instructions say next. Returns the data directory."""
    host.type(f"/usr/pgsql-{major}/bin/postgresql-{major}-setup initdb && systemctl enable --now postgresql-{major}")
    return f"/var/lib/pgsql/{major}/data"


def upgrade(host, major):
    """What the scripts of the server's package do in `dnf upgrade`."""
    host.type(f"systemctl daemon-reload && systemctl try-restart postgresql-{major}.service")
