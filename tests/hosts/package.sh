#!/bin/bash
# package.sh RELEASE [--once]: builds ttorch's package in a clean Debian of that release, into build/RELEASE. Without --once it
# is built a second time, in other surroundings, and must have the same bytes; and lintian must have nothing to say.
set -euo pipefail
release=$1
cd "$(dirname "$0")/../.."
source tests/hosts/root.sh
case $release in # a host that goes to the next Debian then also gets the next package
bookworm) suffix=+deb12 ;;
trixie) suffix=+deb13 ;;
forky) suffix=+deb14 ;;
*) echo "package.sh: there is bookworm, trixie and forky" >&2; exit 1 ;;
esac
take_build_root "$release"

build() { # build DIRECTORY [COMMAND...]: there the source, beside it the package; the command changes the surroundings
    mkdir -p "$root$1"
    git ls-files -z --cached --others --exclude-standard | tar -c --null -T - | tar -x --touch -C "$root$1"
    sed -i "1s/)/$suffix)/" "$root$1/debian/changelog"
    inside "$root" sh -ec 'cd "$1"; shift
        needed() { apt-get -qy build-dep --no-install-recommends ./; }
        needed || { apt-get -qq update; needed; }
        "$@" dpkg-buildpackage --no-sign' build "$@"
}
rm -rf "$root/build" "$root/elsewhere"
if [ "${2:-}" = --once ]; then # for tests, which compile what has changed since the last time
    inside "$root" sh -c 'command -v ccache >/dev/null || apt-get -qy install --no-install-recommends ccache'
    build /build/ttorch env PATH=/usr/lib/ccache:/usr/sbin:/usr/bin:/sbin:/bin CCACHE_DIR=/var/cache/ccache
else
    build /build/ttorch
    build /elsewhere/deeper/ttorch env TZ=Asia/Tokyo LC_ALL=C DEB_BUILD_OPTIONS=parallel=1
    for package in "$root"/build/*.deb; do
        cmp "$package" "$root/elsewhere/deeper/${package##*/}"
    done
    inside "$root" sh -c 'command -v lintian >/dev/null || apt-get -qy install --no-install-recommends lintian
        lintian --allow-root --info --display-info --tag-display-limit 0 --fail-on error,warning /build/*.changes'
fi
rm -rf "build/$release"
mkdir -p "build/$release"
cp "$root"/build/ttorch_*.deb "build/$release/"
