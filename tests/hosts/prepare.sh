#!/bin/bash
# prepare.sh RELEASE: a bare Debian in $TTORCH_ROOTS/RELEASE-bare, made once, and today's package of ttorch in it. The tests' hosts
# boot from there. They reach no network, so PostgreSQL and what else the package needs lies ready for apt.
set -euo pipefail
release=$1
cd "$(dirname "$0")/../.."
source tests/hosts/root.sh
root=$roots/$release-bare

if [ ! -e "$root/made" ]; then
    rm -rf "$root"
    mmdebstrap --variant=apt --skip=cleanup/apt/lists --dpkgopt=force-unsafe-io \
        --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
        --dpkgopt='path-exclude=/usr/share/locale/*' \
        --include=systemd,systemd-sysv,dbus,iproute2,procps,ca-certificates,tzdata \
        --customize-hook='rm "$1/etc/hostname"' "$release" "$root" \
        "deb $mirror $release main" ${security:+"deb $security $release-security main"}
    echo 'Binary::apt::APT::Keep-Downloaded-Packages "true";' >"$root/etc/apt/apt.conf.d/keep"
    touch "$root/made"
fi

if [ "$release" = "$own" ]; then # built here: that is quicker
    ./dev deb
    package=$(echo build/ttorch_*.deb) # the only one
else
    tests/hosts/package.sh "$release" --once
    package=$(echo build/"$release"/ttorch_*.deb)
fi
./dev package
rm -f "$root"/root/ttorch_*.deb
cp "$package" "$root/root/"
inside "$root" sh -c 'fetch() {
        apt-get -qy install --download-only /root/ttorch_*.deb patroni python3-etcd etcd-server etcd-client firewalld strace python3-apt rpm &&
            apt-get -qy install --download-only --no-install-recommends dnf python3-dnf firewalld; }
    fetch || { apt-get -qq update && fetch; }'
rm -f "$root/etc/resolv.conf"
