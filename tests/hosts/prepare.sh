#!/bin/bash
# prepare.sh RELEASE [--reuse]: a bare Debian in $TTORCH_ROOTS/RELEASE-bare, made once, and today's package of ttorch in it. The tests' hosts
# boot from there. They reach no network, so PostgreSQL and what else the package needs lies ready for apt.
# --reuse: the packages get the object files of build/, which must be up to date.
set -euo pipefail
release=$1
cd "$(dirname "$0")/../.."
source tests/hosts/root.sh
root=$roots/$release-bare

if [ ! -e "$root/srv/apt/made" ]; then
    rm -rf "$root"
    mmdebstrap --variant=apt --skip=cleanup/apt/lists --dpkgopt=force-unsafe-io \
        --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
        --dpkgopt='path-exclude=/usr/share/locale/*' \
        --include=systemd,systemd-sysv,dbus,iproute2,procps,ca-certificates,tzdata \
        --customize-hook='rm "$1/etc/hostname"' "$release" "$root" \
        "deb $mirror $release main" ${security:+"deb $security $release-security main"}
    # Else each host would install these dependencies of PostgreSQL. ttorch itself needs none of them.
    inside "$root" sh -c 'apt-get --simulate install postgresql |
        sed -En "s/^Inst (libllvm[0-9]+|libicu[0-9]+|libjson-perl|locales|ssl-cert|ucf|sysstat|logrotate|e2fsprogs) .*/\1/p" |
        xargs apt-get -qy install && apt-get clean'
    mkdir -p "$root"/srv/apt/{fetched/partial,repository}
    mv "$root/etc/apt/sources.list" "$root/var/lib/apt/lists" "$root/srv/apt"
    echo 'deb [trusted=yes] file:/srv/apt/repository ./' >"$root/etc/apt/sources.list"
    touch "$root/srv/apt/made"
fi

compiler=${CC:-cc}
[ "${2:-}" != --reuse ] || compiler="$PWD/tests/hosts/reuse_objects.sh $compiler"
if [ "$release" = "$own" ]; then # built here: that is quicker
    CC=$compiler ./dev deb
    package=$(echo build/ttorch_*.deb) # the only one
else
    tests/hosts/package.sh "$release" --once
    package=$(echo build/"$release"/ttorch_*.deb)
fi
if [ "${2:-}" = --reuse ] && [ "$own" = bookworm ]; then
    rm -rf build/relinked # ninja does not know where its object files come from
    CC=$compiler packaging/build.sh build/relinked build/package
else
    ./dev package
fi
rm -f "$root"/root/ttorch_*.deb
cp "$package" "$root/root/"
inside "$root" sh -c 'mirror() {
        apt-get -qy -o Dir::Etc::sourcelist=/srv/apt/sources.list -o Dir::State::lists=/srv/apt/lists -o Dir::Cache=/srv/apt \
            -o Dir::Cache::archives=fetched "$@"; }
    fetch() {
        mirror install --download-only /root/ttorch_*.deb postgresql \
            patroni python3-etcd etcd-server etcd-client firewalld strace python3-apt rpm sudo &&
            mirror install --download-only --no-install-recommends dnf python3-dnf firewalld postfix; }
    fetch || { mirror update && fetch; }'
# A host would spend most of an installation on xz and on Debian's long index. Its repository has neither.
find "$root/srv/apt/fetched" -name '*.deb' -printf '%f\n' | env -C "$root/srv/apt" xargs -r -n 1 -P "$(nproc)" bash -ec '
    [ ! -e "repository/${0//%/}" ] || exit 0
    rm -rf "$0.files"
    dpkg-deb --raw-extract "fetched/$0" "$0.files"
    dpkg-deb -Znone --nocheck --build "$0.files" "$0"
    rm -r "$0.files"
    mv "$0" "repository/${0//%/}"'
env -C "$root/srv/apt/repository" dpkg-scanpackages --hash sha256 . >"$root/srv/apt/repository/Packages"
inside "$root" apt-get -qq update
rm -f "$root/etc/resolv.conf"
