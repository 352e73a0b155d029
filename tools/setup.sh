# shellcheck shell=bash
# A part of ./dev: installs what is missing, from Debian.

python=/usr/bin/python3 # Debian's, with Debian's modules; PATH may have another one first
build_packages=(gcc libc6-dev meson ninja-build pkgconf libuv1-dev libpq-dev libyaml-dev libsystemd-dev
    libmicrohttpd-dev libgnutls28-dev libjansson-dev libcurl4-openssl-dev nanopb libnanopb-dev
    protobuf-compiler python3-protobuf libseccomp-dev)
test_build_packages=(libcmocka-dev libldns-dev)
runner_packages=(git iproute2 util-linux mount procps python3-pytest python3-psycopg2 python3-yaml)
unit_packages=(systemd openssl)
cluster_packages=(pgbackrest rsync e2fsprogs btrfs-progs strace openssl curl locales tzdata libnss-wrapper python3-aiosmtpd)
model_packages=(spin) # with gcc and cpp, which are there
client_packages=(python3-flask python3-sqlalchemy python3-django python3-dj-database-url python3-asyncpg python3-psycopg libpostgresql-jdbc-java
    libhikaricp-java libslf4j-java ruby-activerecord ruby-pg chromium chromium-driver python3-selenium bind9-dnsutils
    python3-pysyncobj) # and Java, Node
server_packages=(bind9 knot pgbouncer haproxy prometheus patroni) # only tests run them, with files of their own
export TTORCH_ROOTS=${TTORCH_ROOTS:-/var/cache/ttorch-test-hosts} # other versions of PostgreSQL, and whole Debian systems
installed_list=/var/cache/ttorch-dev-packages # what ./dev has installed, for ./dev clean
raft_wanted=0.22.1

installed_version() { dpkg-query -W -f '${db:Status-Status} ${Version}' "$1" 2>/dev/null | sed -n 's/^installed //p'; }
missing() {
    local package
    for package; do [ -n "$(installed_version "$package")" ] || echo "$package"; done
}
is_recent() { dpkg --compare-versions "${1:-0}" ge "$raft_wanted~"; }
have_raft() { is_recent "$(installed_version libraft-dev)"; }
have_postgres() { compgen -G '/usr/lib/postgresql/1[4-9]/bin/postgres' >/dev/null; }

apt_get() { DEBIAN_FRONTEND=noninteractive apt-get -qy -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 "$@"; }
need_root() { [ "$(id -u)" = 0 ] || fail "not installed: $*; run ./dev setup as root"; }

install() {
    need_root "$@"
    say "installing from Debian: $*"
    # Without package lists, or with such old ones that the mirror has moved on: update first.
    apt_get install --no-install-recommends --download-only "$@" >/dev/null 2>&1 </dev/null || quietly apt_get update
    quietly apt_get install --no-install-recommends "$@"
    printf '%s\n' "$@" >>$installed_list
}
need() { # need PACKAGE...: installs those that are missing
    local packages
    mapfile -t packages < <(missing "$@")
    [ ${#packages[@]} = 0 ] || install "${packages[@]}"
}

default_postgres() { # prints the package of this Debian's PostgreSQL, such as postgresql-15
    apt-cache show postgresql >/dev/null 2>&1 || quietly apt_get update
    apt-cache depends postgresql | sed -n 's/.*Depends: \(postgresql-[0-9]*\)$/\1/p' | head -1
}

# Debian's package creates and starts a server of its own when it is installed first. We have no use for it, so it is
# told not to; only while we install, and only here.
install_postgres() {
    local conf=/etc/postgresql-common/createcluster.d/ttorch-setup.conf
    need_root postgresql
    trap "rm -f $conf" EXIT
    mkdir -p "${conf%/*}"
    echo 'create_main_cluster = false' >"$conf"
    install "$(default_postgres)"
    rm -f "$conf"
}

# They, too, would run from now on: Debian's way to say that nothing is started is a program, if there is none yet.
install_servers() {
    local policy=/usr/sbin/policy-rc.d
    need_root "$@"
    if [ ! -e $policy ]; then
        trap "rm -f $policy" EXIT
        printf '#!/bin/sh\nexit 101\n' >$policy
        chmod 755 $policy
    else
        policy=
    fi
    install "$@"
    [ -z "$policy" ] || rm -f $policy
    quietly systemctl disable "${@/bind9/named}"
}

debian_mirror() { # debian_mirror RELEASE: where this machine gets it from; nothing if that is not known
    apt-get indextargets --format '$(RELEASE) $(LABEL) $(COMPONENT) $(REPO_URI)' 'Created-By: Packages' |
        sed -n "s|^$1 Debian main \(.*[^/]\)/*$|\1|p" | head -1
}

# use_suite SUITE DIRECTORY: sets the caller's array `apt` to an apt-get that knows only this suite of Debian. Its sources are in
# the directory, made of the machine's own entry for Debian (mirror, keys, options): the machine's sources and package lists
# stay as they are.
use_suite() {
    local suite=$1 dir=$2 release mirror
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    chmod 755 "$dir"
    mkdir -p "$dir/sources" "$dir/lists/partial"
    mirror=$(debian_mirror "$release")
    [ -n "$mirror" ] || { quietly apt_get update; mirror=$(debian_mirror "$release"); }
    [ -n "$mirror" ] || fail "no entry for Debian $release in this machine's apt sources"
    # An entry is one line in a .list, a paragraph in a .sources file.
    sed -n "\|^deb .*$mirror/* $release |{s|\($mirror/*\) $release .*|\1 $suite main|p;q}" \
        <(cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null) >"$dir/sources/suite.list"
    [ -s "$dir/sources/suite.list" ] ||
        for file in /etc/apt/sources.list.d/*.sources; do awk -v RS= -v ORS='\n\n' 1 "$file"; done |
        awk -v RS= -v mirror="$mirror" -v release="$release" -v suite="$suite" '
            index($0, mirror) && $0 ~ "(^|\n)Suites:[^\n]* " release "( |\n|$)" {
                sub("Suites:[^\n]*", "Suites: " suite)
                sub("Components:[^\n]*", "Components: main")
                print
                exit
            }' >"$dir/sources/suite.sources"
    apt=(apt_get -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$dir/sources"
        -o "Dir::State::lists=$dir/lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=)
    quietly "${apt[@]}" update
}

# Debian 12 has libraft 0.15, which can lose committed entries; its backports have a good one.
install_raft_from_backports() {
    local suite dir apt
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)-backports
    dir=$(mktemp -d)
    trap "rm -rf $dir" EXIT
    say "installing from $suite (this machine's apt sources stay as they are): libraft-dev"
    use_suite "$suite" "$dir"
    quietly "${apt[@]}" install --no-install-recommends -t "$suite" libraft-dev
    echo libraft-dev >>$installed_list
    rm -rf "$dir"
}

install_raft() {
    need_root "libraft-dev $raft_wanted or newer"
    apt-cache show libraft-dev >/dev/null 2>&1 || quietly apt_get update
    if is_recent "$(apt-cache policy libraft-dev | sed -n 's/.*Candidate: //p')" && [ -z "$(installed_version libraft-dev)" ]; then
        install libraft-dev
    else
        install_raft_from_backports
    fi
}

# One database of the tests' production cluster sorts by it.
setup_locale() {
    ! locale -a | grep -x en_US.utf8 >/dev/null || return 0
    need_root "the locale en_US.UTF-8"
    quietly localedef -i en_US -f UTF-8 en_US.UTF-8
}

setup_compiler() {
    need "${build_packages[@]}"
    have_raft || install_raft
}
setup_postgres() { have_postgres || install_postgres; }
setup_clusters() {
    setup_postgres
    need "${runner_packages[@]}" "${cluster_packages[@]}"
    setup_locale
}
setup_servers() {
    local packages
    need systemd "$(default_postgres)-pgaudit"
    mapfile -t packages < <(missing "${server_packages[@]}")
    [ ${#packages[@]} = 0 ] || install_servers "${packages[@]}"
}

can_fetch() { [ "$(id -u)" = 0 ] && command -v micromamba >/dev/null; } # from conda-forge
# Without micromamba, the tests say which versions they have left out.
setup_postgres_versions() { # setup_postgres_versions VERSION...
    local version
    can_fetch || return 0
    for version; do quietly tests/postgres.sh "$version"; done
}

# What only test_clients.py, test_flask.py, test_kept_drivers.py and test_patroni.py in tests/cluster/ need. Debian's `pg` wants
# Debian's Node; another Node brings npm along. Debian has no postgres.js.
have_node_module() { NODE_PATH=/usr/share/nodejs:build/node/node_modules node -e "require.resolve('$1')" 2>/dev/null; }
install_node_modules() {
    local modules=(postgres@4)
    if apt_get install --simulate node-pg >/dev/null 2>&1; then need node-pg; else modules+=(pg@8); fi
    command -v npm >/dev/null || install npm
    say "installing with npm into build/node: ${modules[*]}"
    quietly npm install --prefix build/node --no-save --no-audit --no-fund "${modules[@]}"
}
setup_clients() {
    local packages
    mapfile -t packages < <(missing "${client_packages[@]}")
    # Debian 12 has no check-patroni, and the test that needs it is skipped there.
    ! apt-cache show check-patroni >/dev/null 2>&1 || mapfile -t -O ${#packages[@]} packages < <(missing check-patroni)
    command -v javac >/dev/null || packages+=(default-jdk-headless)
    [ ${#packages[@]} = 0 ] || install "${packages[@]}"
    { have_node_module pg && have_node_module postgres; } || install_node_modules
}

clean() {
    local package packages=()
    rm -rf build build-*
    say "removed build/ and build-*/"
    [ ! -d "$TTORCH_ROOTS" ] ||
        say "$(du -sh "$TTORCH_ROOTS" 2>/dev/null | cut -f1) of programs and systems for tests stay. To remove them: rm -r $TTORCH_ROOTS"
    ! compgen -G "$TTORCH_ROOTS/*/conda-meta" >/dev/null || say "micromamba keeps its downloads. To remove them: micromamba clean --all"
    while read -r package; do
        [ -z "$(installed_version "$package")" ] || packages+=("$package")
    done < <(sort -u $installed_list 2>/dev/null)
    [ ${#packages[@]} = 0 ] || say "the packages that ./dev has installed stay. To remove them: apt-get autoremove ${packages[*]}"
}
