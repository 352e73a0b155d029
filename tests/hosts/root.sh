# shellcheck shell=bash
# root.sh: for scripts that make a whole Debian in a directory of $TTORCH_ROOTS and run something there. To be sourced.
roots=${TTORCH_ROOTS:-/var/cache/ttorch-test-hosts}
mkdir -p "$roots"

entry() { # entry SUITE LABEL: the address from which this machine gets it
    apt-get indextargets --format '$(RELEASE) $(LABEL) $(REPO_URI)' 'Created-By: Packages' | sed -n "s|^$1 $2 ||p" | head -1
}
own=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
mirror=$(entry "$own" Debian)
security=$(entry "$own-security" Debian-Security)

inside() { # inside ROOT COMMAND...: as in a shell there, with this machine's network
    cp /etc/resolv.conf "$1/etc/resolv.conf"
    unshare --mount --pid --fork --kill-child bash -euc '
        root=$1; shift
        mount -t proc proc "$root/proc"
        mount --bind /dev "$root/dev"
        exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive chroot "$root" "$@"' inside "$@"
}

take_build_root() { # take_build_root RELEASE: sets $root to a clean Debian with a compiler, which is the caller's until it ends
    local release=$1
    root=$roots/$release-build
    exec 9>"$root.lock"
    flock 9
    if [ ! -e "$root/made" ]; then
        rm -rf "$root"
        # A mirror may lag behind what a release that still changes calls valid.
        mmdebstrap --variant=buildd --skip=cleanup/apt/lists --dpkgopt=force-unsafe-io \
            --aptopt='Acquire::Check-Valid-Until "false"' "$release" "$root" "deb $mirror $release main"
        # Debian 12 has libraft 0.15, which can lose committed entries.
        if [ "$release" = bookworm ]; then
            echo "deb $mirror $release-backports main" >"$root/etc/apt/sources.list.d/backports.list"
            printf 'Package: libraft-dev libraft0\nPin: release n=%s-backports\nPin-Priority: 990\n' "$release" \
                >"$root/etc/apt/preferences.d/libraft"
            inside "$root" apt-get -qq update
        fi
        touch "$root/made"
    fi
}
