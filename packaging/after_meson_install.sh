#!/bin/sh
# after_meson_install.sh UNIT_DIRECTORY BIN_DIRECTORY: does for `meson install` what the packages do when they are installed.
# An installation that systemd does not use must not restart the services of another one.
set -eu
# shellcheck source=packaging/hooks.sh
. "$(dirname "$0")/hooks.sh"
ttorch=$2/ttorch
PATH=$PATH:/usr/sbin:/sbin

[ -z "${DESTDIR:-}" ] || exit 0
case $1 in
/etc/systemd/system | /usr/local/lib/systemd/system | /usr/lib/systemd/system | /lib/systemd/system) ;;
*)
    echo "ttorch: systemd does not look for units in $1, so \"ttorch init\" cannot start ttorchd."
    echo "To change that, run \"meson configure -Dunit_directory=$tarball_units $MESON_BUILD_ROOT\", and install again."
    exit
    ;;
esac
if [ "$(id -u)" != 0 ]; then
    echo "ttorch: only root can create /etc/ttorch and the router's user, and restart the services. Install again as root."
    exit
fi
prepare_host
restart_services
