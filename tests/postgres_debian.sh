#!/bin/bash
# postgres_debian.sh VERSION ROOT: unpacks a PostgreSQL that conda-forge does not have yet into ROOT, from Debian sid or
# experimental. The programs appear in ROOT/bin, and a pgBackRest that supports them in ROOT/companions.
#
# The packages need a newer C library than this host has. So their libraries are unpacked too, and patchelf points each
# program at them. The script installs nothing but patchelf.
set -euo pipefail
version=$1 root=$2

say() { echo "postgres_debian.sh: $*" >&2; }
fail() { say "$@"; exit 1; }
quietly() { "$@" >/dev/null </dev/null; }
# shellcheck source=tools/setup.sh
. "$(dirname "$0")/../tools/setup.sh"

download_packages() { # download_packages DIRECTORY
    local dir=$1 apt file
    use_suite sid "$dir"
    for file in "$dir"/sources/suite.*; do sed 's/ sid\b/ experimental/' "$file" >"$dir/sources/experimental.${file##*.}"; done
    quietly "${apt[@]}" update
    # Parts of sid often cannot be installed together, so apt only lists the dependencies, and does not resolve them.
    local packages=("postgresql-$version" "postgresql-client-$version" pgbackrest) libraries libpq
    apt+=(-o Dir::State::status=/dev/null -o "Dir::Cache::pkgcache=$dir/cache")
    mapfile -t libraries < <(apt-cache "${apt[@]:1}" depends --recurse --important "${packages[@]}" |
        grep -E '^z?lib' | grep -vE 'perl|^libpq5$|^libc-')
    libpq=$(apt-cache "${apt[@]:1}" show --no-all-versions "postgresql-$version" | sed -n 's/^Version: /libpq5=/p')
    (cd "$dir" && quietly "${apt[@]}" download "${packages[@]}" "${libraries[@]}" "$libpq")
}

need patchelf
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
download_packages "$work"
rm -rf "$root"
mkdir -p "$root/companions"
for package in "$work"/*.deb; do dpkg-deb --extract "$package" "$root"; done

loader=$(compgen -G "$root/usr/lib/*-linux-gnu/ld-linux*")
for program in "$root/usr/lib/postgresql/$version/bin"/* "$root/usr/bin/pgbackrest"; do
    # Unlike RUNPATH, RPATH also applies to the libraries' own dependencies, and to extensions.
    patchelf --set-interpreter "$loader" --force-rpath --set-rpath "${loader%/*}" "$program"
done
ln -s ../usr/bin/pgbackrest "$root/companions/"
ln -s "usr/lib/postgresql/$version/bin" "$root/bin" # last: the link shows that ROOT is complete
