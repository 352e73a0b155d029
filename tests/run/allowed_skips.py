"""The only skips that do not fail a run."""
import os
import re
import shutil

IS_ROOT = os.geteuid() == 0
CAN_FETCH = IS_ROOT and shutil.which("micromamba") is not None
OTHER_VERSION = "chosen.txt names a version that has this, which needs micromamba"

# A pattern for "NAME: REASON", whether this machine may skip that, and what the output adds to the reason.
ALLOWED = (
    (r": PostgreSQL \d+ is missing$", not CAN_FETCH, "as root and with micromamba, ./dev test fetches it"),
    (r"^tests/\w+: they need root and namespaces$", True, "run them as root, outside of a container"),
    (r"/test_(restore_room|people|root|btrfs|slot_limit|upgrade_room)\.py::.*: only root can ", not IS_ROOT, "run it as root"),
    (r"/test_btrfs\.py::.*: the kernel lacks btrfs ", True, "load its module, outside of a container"),
    (r"^unit/test_publish_files::", not IS_ROOT, "only root can give files away"),
    (r"^unit/test_sandbox::", True, "this kernel lacks that version of Landlock"),
    (r"^lint/lint::clang-format: ", shutil.which("clang-format-14") is None, "Debian 12 has that version"),
    (r"/test_exclusive_backups\.py::.*: only PostgreSQL 14 ", True, OTHER_VERSION),
    (r"/test_newer_versions\.py::.*: needs PostgreSQL 1[78]$", True, OTHER_VERSION),
    (r"/test_(newer_versions|to_19)\.py::.*: needs PostgreSQL 19$", True, "./dev test release runs it, and so does --postgres 19"),
    (r"/test_pressure\.py::.*: PostgreSQL 14 cannot check itself", True, "later versions run it"),
    (r"/test_rewind_wal\.py::.*: pg_rewind has --config-file from PostgreSQL 15 on", True, "later versions run it"),
    (r"/test_slots\.py::.*: before PostgreSQL 1[57], ", True, OTHER_VERSION),
    (r"/upgrade/.*: (both versions have|from 16 on|older versions have no) ",
     "TTORCH_UPGRADE_FROM" in os.environ or "TTORCH_UPGRADE_TO" in os.environ, "the default pair of versions runs it"),
    (r"/test_(neighbours|server_log)\.py::.*: this PostgreSQL has no translations$", True, "Debian's has them, except in slim images"),
    (r"/test_daemon\.py::.*: sanitizers cost ", True, "the usual build runs it"),
    (r"/test_clients\.py::.*: Go and pgx are not installed", True, "install both to run it"),
    (r"/test_patroni\.py::.*: check_patroni is not installed", True, "Debian 12 has no package of it"),
    (r"/test_tarball_deb_rpm\.py::.* needs micromamba ", not CAN_FETCH, "install micromamba"),
    (r"/test_podman\.py::.*: docker-compose is not in PATH", True, "podman-compose has read the same file"),
)


def find_allowance(case):
    """What to say about this skip; None if it is not allowed."""
    return next((text for pattern, applies, text in ALLOWED if applies and re.search(pattern, f"{case.name}: {case.cause}")), None)
