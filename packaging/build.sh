#!/bin/bash
# build.sh BUILD OUTPUT [--sources]: compiles the portable programs in BUILD, and writes the tarball, the .deb and the .rpm into OUTPUT.
# It needs Debian 12, whose static libraries use nothing that glibc 2.34 lacks. `./dev package` provides that.
set -euo pipefail
umask 022
export LC_ALL=C.UTF-8 TZ=UTC
export CC=/usr/bin/gcc # the packages name the Debian source of all that they contain, also of the compiler's routines
cd "$(dirname "$0")/.."
build=$(realpath -m "$1") output=$(realpath -m "$2")
version=$(dpkg-parsechangelog --show-field Version)
SOURCE_DATE_EPOCH=$(dpkg-parsechangelog --show-field Timestamp)
export SOURCE_DATE_EPOCH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root # the files of the packages
mkdir "$work/output"

control_field() { sed -n "s/^$1: //p" debian/control; }
description() { sed '1,/^Description:/d' debian/control; }
with_hooks() { sed -e '/^#HOOKS#$/{r packaging/hooks.sh' -e 'd}' -e '/^#DEBHELPER#$/d' "$1"; }
archive() { # archive NAME FOLDER: of that folder in $work
    tar --create --directory "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$2" |
        gzip --no-name >"$work/output/$1.tar.gz"
}

compile() {
    [ -f "$build/build.ninja" ] ||
        /usr/bin/meson setup "$build" --prefix=/usr -Dportable=true -Dtests=false -Ddebug=false -Doptimization=2 -Db_pie=true
    # A library that apt has upgraded can be older than the programs by its time stamp.
    rm -f "$build"/{cli/ttorch,daemon/ttorchd,guard/ttorch-guard,router/ttorch-router}
    /usr/bin/meson install -C "$build" --destdir "$root"
    /usr/bin/python3 -B packaging/check.py "$root"/usr/{bin,sbin}/*
}

add_documents() { # as in Debian's own package, but without the web site
    local documents=$root/usr/share/doc/ttorch pattern directory program maps=()
    while read -r pattern directory; do
        mkdir -p "$root/$directory"
        # shellcheck disable=SC2086 # it is a pattern
        cp -r $pattern "$root/$directory"
    done <debian/ttorch.install
    cp -r README.md debian/copyright docs/examples "$documents"
    ln -s ../examples "$documents/docs/examples"
    ln -sfn ../../../../ansible/roles "$documents/examples/ansible/roles" # Ansible does not search the tarball's prefix
    find "$root" -name __pycache__ -prune -exec rm -r {} +
    gzip --best --no-name "$root"/usr/share/man/man*/*
    for program in "$root"/usr/{bin,sbin}/*; do maps+=("$build"/*/"${program##*/}.map"); done
    /usr/bin/python3 -B packaging/bundled.py "$documents/bundled" "${maps[@]}" >"$work/bundled"
    chmod -R u=rwX,go=rX "$root"
}

make_tarball() {
    local name script
    name=ttorch-$version-linux-$(uname -m)
    cp -a "$root/usr" "$work/$name"
    for script in install uninstall; do
        with_hooks packaging/$script >"$work/$name/$script"
        chmod 755 "$work/$name/$script"
    done
    archive "$name" "$name"
}

# Ubuntu 24.04 and Debian 13 have renamed two of the libraries.
make_deb() {
    local script tree=$work/deb
    cp -a "$root" "$tree"
    mkdir -p "$tree/DEBIAN" "$tree/etc/ttorch"
    for script in postinst prerm postrm; do
        with_hooks debian/$script >"$tree/DEBIAN/$script"
        chmod 755 "$tree/DEBIAN/$script"
    done
    (cd "$tree" && find usr -type f | sort | xargs -d '\n' md5sum) >"$tree/DEBIAN/md5sums"
    cat >"$tree/DEBIAN/control" <<END
Package: ttorch
Version: $version+portable
Architecture: $(dpkg --print-architecture)
Maintainer: $(control_field Maintainer)
Installed-Size: $(find "$root" -type f -printf '%s\n' | awk '{ kb += int(($1 + 1023) / 1024) } END { print kb }')
Depends: passwd, postgresql-common, libc6 (>= 2.34), libcurl4t64 | libcurl4 (>= 7.76), libgnutls30t64 | libgnutls30 (>= 3.7.3),
 libpq5 (>= 13), libsystemd0 (>= 249)
Recommends: $(control_field Recommends)
Built-Using: $(awk '{ printf "%s%s (= %s)", (NR > 1 ? ", " : ""), $1, $2 }' "$work/bundled")
Section: $(control_field Section)
Priority: $(control_field Priority)
Description: $(control_field Description)
$(description)
END
    find "$tree" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    dpkg-deb --root-owner-group -Zxz --build "$tree" "$work/output"
}

make_rpm() {
    sed 's/%/%%/g' packaging/hooks.sh >"$work/hooks"
    description | sed 's/^ \.\?//' >"$work/description"
    sed -e "/^#HOOKS#$/{r $work/hooks" -e 'd}' -e "/^#DESCRIPTION#$/{r $work/description" -e 'd}' packaging/ttorch.spec >"$work/ttorch.spec"
    cp -a "$root" "$work/rpm"
    find "$work/rpm" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    HOME=$work rpmbuild -bb --quiet --buildroot "$work/rpm" --define "_rpmdir $work/output" --define "_dbpath $work/rpmdb" \
        --define '_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' \
        --define "ttorch_version $version" --define "ttorch_summary $(control_field Description)" \
        --define "ttorch_licences PostgreSQL$(cut -d ' ' -f 3- "$work/bundled" | sort -u | sed 's/^/ AND /' | tr -d '\n')" \
        "$work/ttorch.spec"
}

# The LGPL asks that users can get the source from the same place as the programs, unless a library makes an exception.
# The machine's apt sources stay as they are.
make_sources() {
    local name=ttorch-$version-sources apt libraries
    mkdir -p "$work/$name/"{ttorch,libraries} "$work/lists/partial"
    git ls-files -z --cached --others --exclude-standard | tar -c --null -T - | tar -x -C "$work/$name/ttorch"
    apt-get indextargets --format '$(RELEASE) $(LABEL) $(REPO_URI)' 'Created-By: Packages' |
        sed -n -e 's/^\(bookworm\) Debian \(.*\)/deb-src \2 \1 main/p' \
            -e 's/^\(bookworm-security\) Debian-Security \(.*\)/deb-src \2 \1 main/p' | awk '!seen[$0]++' >"$work/sources.list"
    apt=(apt-get -qq -o "Dir::Etc::sourcelist=$work/sources.list" -o Dir::Etc::sourceparts=/dev/null -o "Dir::State::lists=$work/lists"
        -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o APT::Sandbox::User=root)
    mapfile -t libraries < <(awk '$3 ~ /GPL/ && $4 != "WITH" && $1 != "glibc" { print $1 "=" $2 }' "$work/bundled")
    "${apt[@]}" update
    (cd "$work/$name/libraries" && "${apt[@]}" source --download-only --only-source "${libraries[@]}")
    archive "$name" "$name"
}

compile
add_documents
make_tarball
make_deb
make_rpm
[ "${3:-}" != --sources ] || make_sources
rm -rf "$output"
mkdir -p "$output"
mv "$work"/output/* "$output"
