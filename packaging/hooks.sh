# shellcheck shell=sh
# What happens when ttorch is installed, upgraded or removed. Every package and the tarball contain these functions.
# No failure of a service may leave the package manager stuck.

ttorch=/usr/bin/ttorch
tarball_units=/usr/local/lib/systemd/system

has_systemd() { [ -d /run/systemd/system ]; }

reload_units() {
    ! has_systemd || systemctl --system daemon-reload || true
}

# Debian's helper also obeys the administrator's policy-rc.d.
control_units() {
    invoke=$(command -v deb-systemd-invoke || echo systemctl)
    "$invoke" "$@"
}

# The user postgres comes with PostgreSQL, which a host can get later, or never. Earlier releases and Ansible gave /etc/ttorch to
# that user, who could then replace router.env, which systemd reads as root. In a sticky directory, ttorchd can still replace its own files.
prepare_host() {
    [ -d /etc/ttorch ] || mkdir -m 755 /etc/ttorch
    if [ "$(stat -L -c %U /etc/ttorch)" = postgres ]; then
        { chown "root:$(id -g postgres)" /etc/ttorch && chmod +t,g+rwx /etc/ttorch; } || echo "ttorch: could not give /etc/ttorch to root" >&2
    fi
    getent group ttorch-router >/dev/null || groupadd --system ttorch-router
    getent passwd ttorch-router >/dev/null ||
        useradd --system --gid ttorch-router --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin ttorch-router
}

# While a member runs 0.3.0, the primary's ttorchd cannot get time for its restart. A short pause gives it that time,
# and ends by itself if this script is interrupted.
restart_daemon() {
    name=${1#ttorchd@}
    config=/etc/ttorch/${name%.service}.yaml
    paused=
    if "$ttorch" --config "$config" pause 15s --for-upgrade >/dev/null 2>&1; then
        paused=yes
        echo "ttorch: automatic failover is paused for at most 15 s, while $1 restarts"
    fi
    control_units try-restart "$1" || echo "ttorch: $1 did not start. See: journalctl -u $1" >&2
    [ -n "$paused" ] || return 0
    # The new ttorchd must first learn of the pause.
    "$ttorch" --config "$config" status --wait 10 >/dev/null 2>&1 || true
    "$ttorch" --config "$config" resume --yes --timeout 10 >/dev/null 2>&1 ||
        echo "ttorch: could not confirm the end of the pause. See: ttorch --config $config status" >&2
}

# Replaces the programs that run, and starts none. PostgreSQL keeps running with its guard, and the new ttorchd takes both over.
restart_services() {
    has_systemd || return 0
    reload_units
    for unit in $(systemctl list-units --state=active,activating --full --plain --no-legend 'ttorchd@*.service' | cut -d ' ' -f 1); do
        restart_daemon "$unit"
    done
    # systemd keeps the router's connections for its next process.
    control_units try-restart ttorch-router.service || echo "ttorch: the router did not start. See: journalctl -u ttorch-router" >&2
}

# PostgreSQL stops, too: without ttorchd, nothing would renew its lease.
stop_services() {
    ! has_systemd || control_units stop ttorch-router.service 'ttorchd@*.service'
}

# A router has no data: `ttorch router add` replaces its token. A member's data and files always stay.
purge_router() {
    rm -f /etc/ttorch/router.env /etc/systemd/system/multi-user.target.wants/ttorch-router.service
    rm -rf /var/lib/ttorch-router /var/cache/ttorch
}

# Prints where the tarball is installed; nothing if it is not.
tarball_prefix() {
    sed -n 's|^ExecStart=\(.*\)/sbin/ttorchd .*|\1|p' "$tarball_units/ttorchd@.service" 2>/dev/null || true
}

# systemd prefers the units in /usr/local, so a package leaves their services alone.
finish_package() {
    prepare_host
    if [ -z "$(tarball_prefix)" ]; then
        restart_services
    else
        echo "ttorch: the services still use the programs in $(tarball_prefix), not those of this package." \
            "If those came from the tarball, run $(tarball_prefix)/share/ttorch/uninstall to switch." >&2
    fi
}

remove_package() {
    [ -n "$(tarball_prefix)" ] || stop_services
}
