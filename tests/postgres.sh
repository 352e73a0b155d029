#!/bin/bash
# postgres.sh VERSION: prints the directory of that PostgreSQL's programs. It is fetched once from conda-forge into
# $TTORCH_ROOTS, and runs from there: nothing is installed, and no server of its own is started.
# conda-forge does not have 19 yet, so postgres_debian.sh fetches that version.
#
# The minor releases are fixed, and Debian's own is not used: pg_upgrade can fail from a newer minor release to an older one.
set -euo pipefail
version=$1
root=${TTORCH_ROOTS:-/var/cache/ttorch-test-hosts}/postgres-$version

case $version in
14) minor=23 ;;
15) minor=18 ;;
16) minor=14 ;;
17) minor=10 ;;
18) minor=6 ;;
19)
    [ -e "$root/bin" ] || "$(dirname "$0")/postgres_debian.sh" "$version" "$root" >&2
    echo "$root/bin"
    exit
    ;;
*) echo "postgres.sh: the version must be 14 to 19" >&2; exit 1 ;;
esac
# micromamba writes this file last: without it, somebody interrupted the download.
if ! compgen -G "$root/conda-meta/postgresql-$version.$minor-*.json" >/dev/null; then
    if ! command -v micromamba >/dev/null; then
        echo "postgres.sh: PostgreSQL $version comes from conda-forge: install micromamba, which fetches it" >&2
        exit 1
    fi
    rm -rf "$root"
    micromamba create --yes --prefix "$root" --override-channels --channel conda-forge "postgresql=$version.$minor" >&2
fi
echo "$root/bin"
