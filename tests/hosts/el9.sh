#!/bin/bash
# el9.sh: makes $TTORCH_ROOTS/el9, which imitates RHEL 9 with PostgreSQL 17 in PGDG's layout. It has RHEL's glibc 2.34. conda-forge's builds
# stand in for the rest: libcurl 7.76, GnuTLS 3.7.6, libpq 13, libsystemd 249, bash as /bin/sh, and a few tools. It has no systemd.
set -euo pipefail
roots=${TTORCH_ROOTS:-/var/cache/ttorch-test-hosts}
root=$roots/el9
parts=$roots/el9-parts

if ! command -v micromamba >/dev/null && [ ! -e "$root/made" ]; then
    echo "el9.sh: glibc 2.34 and the other libraries come from conda-forge: install micromamba, which fetches them" >&2
    exit 1
fi
if [ ! -e "$root/made" ]; then
    rm -rf "$root" "$parts"
    micromamba create --yes --prefix "$parts" --override-channels --channel conda-forge sysroot_linux-64=2.34 libcurl=7.76.1 gnutls=3.7.6 \
        gmp libpq=13 libsystemd0=249 bash coreutils findutils grep sed tar gzip >&2
    postgres=$roots/el9-postgres
    rm -rf "$postgres"
    micromamba create --yes --prefix "$postgres" --override-channels --channel conda-forge postgresql=17 >&2
    glibc=$(echo "$parts"/*-conda-linux-gnu/sysroot)
    mkdir -p "$root"/{usr/{bin,sbin,lib/locale,lib64,local},etc,dev,proc,root,run/postgresql,var/lib/pgsql/17,"${postgres%/*}"}
    mkdir -m 1777 "$root/tmp"
    for name in bin sbin lib lib64; do ln -s usr/$name "$root/$name"; done
    ln -s ../run "$root/var/run"
    cp -a "$parts"/lib/*.so* "$glibc"/lib64/*.so* "$root/usr/lib64"
    cp -a "$parts"/bin/* "$glibc"/usr/bin/{getent,ldd,locale} "$root/usr/bin"
    cp -a "$glibc/usr/lib/locale/C.utf8" "$root/usr/lib/locale"
    ln -sf bash "$root/usr/bin/sh"
    rm -f "$root/usr/bin/pg_config" # of libpq 13
    mv "$postgres" "$root/usr/pgsql-17"
    ln -s /usr/pgsql-17 "$root$postgres" # its programs know that path
    ln -s /usr/pgsql-17/bin/psql "$root/usr/bin/psql"
    # There is no useradd, so the router's user is here already.
    printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:26:26::/var/lib/pgsql:/bin/sh ttorch-router:x:990:990::/:/bin/false >"$root/etc/passwd"
    printf '%s\n' root:x:0: postgres:x:26: ttorch-router:x:990: >"$root/etc/group"
    echo '127.0.0.1 localhost' >"$root/etc/hosts"
    chown -R 26:26 "$root/run/postgresql" "$root/var/lib/pgsql"
    rm -rf "$parts"
    touch "$root/made"
fi
