#!/bin/bash
# isolate.sh [--tmp memory|DIRECTORY] COMMAND...: runs the command with processes, network, mounts and shared memory of its
# own. When it ends, the kernel removes all of them. With --tmp, it also gets its own /tmp. Needs root.
set -eu
if [ "$1" != --inside ]; then
    exec unshare --mount --net --pid --ipc --fork --kill-child --mount-proc bash "$0" --inside "$@"
fi
shift
mount -t tmpfs tmpfs /dev/shm
if [ "$1" = --tmp ]; then
    if [ "$2" = memory ]; then mount -t tmpfs tmpfs /tmp; else mount --bind "$2" /tmp; fi
    shift 2
fi
if [ ! "$PWD" -ef . ]; then # the checkout lies in one of those two directories
    mkdir -p "$PWD"
    mount --no-canonicalize --bind . "$PWD"
    cd "$PWD"
fi
ip link set lo up
# Like any host, it has an address beside that of loopback. This link leads nowhere.
ip link add own type veth peer name nowhere
ip address add 10.213.250.1/24 dev own
ip link set own up
ip link set nowhere up
TTORCH_ISOLATED=1 "$@"
exit # bash stays process 1, and reaps what the command's children leave
