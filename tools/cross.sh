# shellcheck shell=bash
# A part of ./dev: ttorch for arm64, compiled on another processor, and its test in an emulated machine.

cross_packages=(gcc-aarch64-linux-gnu libc6-dev-arm64-cross mmdebstrap)
emulator_packages=(qemu-system-arm e2fsprogs)
# The kernel for clouds has NVMe and ext4 built in, so it starts without an initial RAM disk.
guest_packages=(linux-image-cloud-arm64 busybox base-files libc-bin util-linux postgresql pgbackrest)

# arm64_root NAME [PACKAGE...]: prints a directory with ttorch's libraries for arm64, and those packages. They are only
# unpacked, so no program of them runs here. The release is this machine's, because nanopb's library must fit its generator.
arm64_root() (
    set -e
    source tests/hosts/root.sh
    local root=$roots/$own-arm64-$1 sources=("deb $mirror $own main") packages link
    mapfile -t packages < <(printf '%s\n' "${build_packages[@]}" | grep -x 'lib.*-dev')
    packages+=(liblz4-dev "${@:2}")
    [ -z "$security" ] || sources+=("deb $security $own-security main")
    if [ "$own" = bookworm ]; then
        sources+=("deb $mirror $own-backports main")
        packages+=("libraft-dev/$own-backports" "libraft0/$own-backports")
    else
        packages+=(libraft-dev)
    fi
    if [ "$(cat "$root/made" 2>/dev/null)" != "${packages[*]}" ]; then
        need_root "Debian's packages for arm64"
        say "unpacking Debian's packages for arm64 into $root"
        rm -rf "$root"
        quietly mmdebstrap --variant=extract --architectures=arm64 --include="${packages[*]}" "$own" "$root" "${sources[@]}"
        # An absolute link would lead the linker to this machine's own library.
        find "$root" -type l -lname '/*' -name '*.so*' | while read -r link; do
            ln -sfnr "$root$(readlink "$link")" "$link"
        done
        echo "${packages[*]}" >"$root/made"
    fi
    echo "$root"
)

write_cross_file() { # write_cross_file ROOT: for meson
    cat <<END
[constants]
root = '$1'
libraries = root + '/usr/lib/aarch64-linux-gnu'

[binaries]
c = 'aarch64-linux-gnu-gcc'
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'
pkg-config = 'pkg-config'

[built-in options]
c_args = ['--sysroot=' + root]
c_link_args = ['--sysroot=' + root, '-Wl,-rpath-link=' + libraries + ':' + root + '/lib/aarch64-linux-gnu']

[properties]
sys_root = root
pkg_config_libdir = [libraries + '/pkgconfig', root + '/usr/share/pkgconfig']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
END
}

cross() { # cross [MESON OPTION...]: into build-arm64/
    local root
    setup_compiler
    need "${cross_packages[@]}"
    root=$(arm64_root build)
    mkdir -p build-arm64
    [ -f build-arm64/build.ninja ] || write_cross_file "$root" >build-arm64/cross.ini
    configure build-arm64 --cross-file build-arm64/cross.ini -Dtests=false -Dstatic_raft=true "$@"
    compile build-arm64
    say "built the programs for arm64 in build-arm64/"
}

prepare_arm64() {
    cross
    need "${emulator_packages[@]}"
    TTORCH_GUEST=$(arm64_root guest "${guest_packages[@]}")
    export TTORCH_GUEST
}
