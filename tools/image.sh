# shellcheck shell=bash
# A part of ./dev: the image for containers, and its test with podman.

podman_packages=(podman podman-compose runc netavark aardvark-dns iptables)

image() { # into build/ttorch-image.tar
    local packages base
    need_root "a Debian in a directory"
    mapfile -t packages < <(missing "${root_packages[@]}")
    [ ${#packages[@]} = 0 ] || install "${packages[@]}"
    package
    say "the base of the image: Debian with PostgreSQL"
    quietly container/base.sh
    base=$(container/base.sh)
    "$python" container/image.py "$base" build/ttorch-image.tar build/package/ttorch-*-linux-*.tar.gz
    say "built build/ttorch-image.tar ($(($(stat -c %s build/ttorch-image.tar) / 1000000)) MB); to use it: docker load -i build/ttorch-image.tar"
}

test_image() { # test_image [PYTEST ARGUMENT...]
    local packages
    setup
    mapfile -t packages < <(missing "${podman_packages[@]}")
    [ ${#packages[@]} = 0 ] || install "${packages[@]}"
    image
    timeout -k 30 1500 "${isolated[@]}" "$python" -m pytest -p no:cacheprovider -q -s -rs tests/image "$@"
}
