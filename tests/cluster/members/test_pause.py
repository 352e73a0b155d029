"""An operator works on PostgreSQL during a pause, and the pause ends."""
import concurrent.futures
import shutil
import subprocess
import time

import pytest

import api
from cluster import as_user, postgres_programs


def data_of(member):
    return member.settings()["postgresql"]["data_directory"]


def command_of(member, program, *words):
    return as_user([f"{postgres_programs()}/{program}", "-D", data_of(member), *words])


def pg_ctl(member, *words):
    subprocess.run(command_of(member, "pg_ctl", "-l", f"{member.directory}/by_hand.log", *words), cwd=member.directory, check=True,
                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)


def wait_state(cluster, member, state):
    """Each member judges by what it has heard itself, and the next command can be typed on any of them."""
    def says_so(other):
        return any((row["name"], row["state"]) == (member.name, state) for row in other.status()["members"])
    cluster.wait(lambda: all(says_so(other) for other in cluster.members if other.runs()), 30, f"{member} is {state}")


def started(member):
    return member.query("SELECT pg_postmaster_start_time()::text")


@pytest.mark.limit(300)
def test_each_server_is_stopped_checked_and_started(trio, ledger):
    """The primary writes again under the rule, and its guard has the deadline of the pause: it runs without any daemon."""
    primary, (first, second) = trio.primary(), trio.standbys()
    assert "is not paused" in primary.ttorch("stop", first.name, "--yes", check=False).stderr
    primary.ttorch("pause", "1h")
    until = primary.status()["paused"]["until_ms"]
    assert primary.ttorch("stop", first.name, check=False).returncode == 1  # nobody has confirmed
    assert "has stopped" in primary.ttorch("stop", first.name, "--yes")
    doctor = primary.ttorch("doctor", check=False).stdout
    assert f"ttorch start {first}" in doctor and "reclone" not in doctor and "paused" in doctor

    assert "Clients cannot write" in second.ttorch("stop", primary.name, "--yes")
    assert "shut down" in subprocess.run(command_of(primary, "pg_controldata"), capture_output=True, text=True, check=True).stdout
    assert f"Run ttorch start {primary}" in second.ttorch("status", check=False).stdout
    assert "accepts writes" in second.ttorch("start", primary.name)
    assert trio.primary() is primary and trio.row(first)["state"] == "down"
    # A standby that answers the seal late joins the rule after the epoch has opened.
    trio.wait(lambda: second.name in primary.query("SHOW synchronous_standby_names"), 10, f"commits wait for {second}")
    assert "runs as a standby" in second.ttorch("start", first.name)

    primary.kill_postgres()  # a crash
    wait_state(trio, primary, "down")
    doctor = second.ttorch("doctor", check=False).stdout
    assert "clients cannot write" in doctor and f"ttorch start {primary}" in doctor and "reclone" not in doctor and "slowly" not in doctor
    assert "accepts writes" in second.ttorch("start", primary.name)

    primary.kill_everything()  # a reboot
    wait_state(trio, primary, "unreachable")
    primary.start()
    wait_state(trio, primary, "down")
    assert "accepts writes" in second.ttorch("start", primary.name)
    assert primary.status()["paused"]["until_ms"] == until

    before = trio.wait(lambda: started(primary), 10, f"{primary} is no longer hidden")
    lease_s = primary.status()["lease_ms"] / 1000
    for member in trio.members:
        member.stop()
    lease_over = time.monotonic() + lease_s
    trio.wait_ledger(ledger, lambda: ledger.wrote_after(lease_over), 20)
    for member in trio.members:
        member.start()
    trio.wait(lambda: all((member.status() or {}).get("fresh") for member in trio.members), 30, "all members are back")
    assert f"{primary} is the primary, and accepts writes" in primary.ttorch("resume", "--yes")
    assert started(primary) == before
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(300)
def test_servers_that_were_started_by_hand_are_taken_back(trio, ledger):
    """By `ttorch start` during the pause, and by `ttorch resume`."""
    primary, (first, second) = trio.primary(), trio.standbys()
    primary.ttorch("pause", "1h")
    pg_ctl(primary, "restart")
    wait_state(trio, primary, "started by hand")
    assert "accepts writes" in first.ttorch("start", primary.name)
    trio.check_ledger(ledger)

    for member in trio.members:
        pg_ctl(member, "restart")
        wait_state(trio, member, "started by hand")
    doctor = first.ttorch("doctor", check=False).stdout
    assert f"ttorch start {second}" in doctor and "reclone" not in doctor
    second.stop()  # this daemon misses the end of the pause
    told = first.ttorch("resume", "--yes")
    assert f"PostgreSQL on {first} was started by hand" in told and "accepts writes" in told
    second.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(200)
def test_a_start_waits_for_the_last_process_of_a_server(solo):
    """The log collector outlives its postmaster, here for as long as the test holds its pipe."""
    member = solo.members[0]
    member.ttorch("pause", "1h")
    member.query("ALTER SYSTEM SET logging_collector = on")
    pg_ctl(member, "restart")
    wait_state(solo, member, "started by hand")
    postmaster = (member.pgdata / "postmaster.pid").read_text(encoding="utf-8").split()[0]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with open(f"/proc/{postmaster}/fd/2", "wb"):
            start = pool.submit(member.ttorch, "start", member.name)
            solo.wait(lambda: "kill -INT" in solo.row(member)["trouble"], 30, "only the collector is left")
        assert "accepts writes" in start.result()


@pytest.mark.limit(300)
def test_the_end_of_a_pause_waits_for_pg_checksums(trio, ledger):
    """A start would write pages that the program has already passed."""
    primary, (standby, _) = trio.primary(), trio.standbys()
    primary.ttorch("pause", "1h")
    primary.ttorch("stop", standby.name, "--yes")
    # A process of that name with an open file of the data directory stands for it: the real one is done in a moment.
    program = shutil.copy("/bin/cat", f"{standby.directory}/pg_checksums")
    with open(f"{data_of(standby)}/PG_VERSION", encoding="ascii") as file, \
            subprocess.Popen(as_user([program]), stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[file.fileno()]) as checksums:
        checksums.stdin.write(b"runs\n")
        checksums.stdin.flush()
        checksums.stdout.readline()
        assert "pg_checksums (process" in primary.ttorch("start", standby.name, check=False).stderr
        assert f"{standby} does not stream yet" in primary.ttorch("resume", "--yes", "--timeout", "3")
        assert "reclone" not in primary.ttorch("doctor", check=False).stdout
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(300)
def test_a_standby_whose_wal_was_reset_is_cloned_as_the_error_says(trio):
    primary, (standby, _) = trio.primary(), trio.standbys()
    primary.ttorch("pause", "1h")
    primary.ttorch("stop", standby.name, "--yes")
    subprocess.run(command_of(standby, "pg_resetwal", "-f"), cwd=standby.directory, check=True, stdout=subprocess.DEVNULL)
    error = primary.ttorch("start", standby.name, check=False).stderr
    assert "WAL was reset" in error and f"ttorch reclone {standby}" in error
    primary.ttorch("resume", "--yes", "--timeout", "1", check=False)  # it would wait for the standby
    trio.wait(lambda: not primary.status()["paused"], 10, "the pause has ended")
    primary.ttorch("reclone", standby.name, "--yes")
    trio.wait_redundant(60)


@pytest.mark.limit(300)
@pytest.mark.parametrize("lost", [False, True], ids=["PostgreSQL dies", "the host is lost"])
def test_a_pause_ends_on_time_although_all_daemons_restart(trio, ledger, lost):
    primary, (standby, _) = trio.primary(), trio.standbys()
    epoch, seconds = trio.epoch(), 12
    primary.ttorch("pause", f"{seconds}s")
    until = primary.status()["paused"]["until_ms"] / 1000
    trio.wait(lambda: time.time() > until - 4, seconds, "most of the pause is over")
    if lost:
        primary.kill_everything()
    else:
        primary.kill_postgres()
    running = [member for member in trio.members if member.runs()]
    for member in running:
        member.kill_daemon(restart=False)
    restarted = time.time()
    for member in running:
        member.start()
    trio.wait_new_epoch(epoch, 40)
    ended = [entry for entry in standby.get("/v1/history")["history"] if entry["reason"] == "the pause is over"][-1]
    assert until - 0.1 <= ended["time_ms"] / 1000 < restarted + seconds
    if lost:
        primary.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(300)
def test_an_operator_ends_the_pause_of_a_primary_that_is_off(trio, ledger):
    primary, (standby, _) = trio.primary(), trio.standbys()
    primary.ttorch("pause", "7d")
    assert "still answers" in standby.ttorch("resume", "--primary-is-off", "--yes", check=False).stderr
    primary.stop()  # PostgreSQL keeps running
    wait_state(trio, primary, "unreachable")
    assert "still answers" in standby.ttorch("resume", "--primary-is-off", "--yes", check=False).stderr
    assert api.post(standby.socket, "/v1/resume", {"switched_off": primary.name}) == 409
    assert "a standby still streams" in standby.ttorch("status", check=False).stdout
    assert "does not answer" in standby.ttorch("stop", primary.name, "--yes", check=False).stderr
    primary.kill_everything()
    trio.wait(lambda: "--primary-is-off" in standby.ttorch("status", check=False).stdout, 20, "status names the way out")
    assert standby.ttorch("resume", "--primary-is-off", check=False).returncode == 1  # nobody has confirmed
    assert standby.status()["paused"]
    assert "accepts writes" in standby.ttorch("resume", "--primary-is-off", "--yes")
    primary.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(300)
def test_servers_that_were_promoted_by_hand_are_stopped(trio, ledger):
    """Both still run at the end of the pause: a standby under its guard, and the primary without one."""
    primary, (standby, _) = trio.primary(), trio.standbys()
    epoch = trio.epoch()
    primary.ttorch("pause", "1h")
    primary.ttorch("stop", primary.name, "--yes")
    standby.query("SELECT pg_promote()")
    pg_ctl(primary, "restart")
    pg_ctl(primary, "promote")
    wait_state(trio, primary, "started by hand")
    wait_state(trio, standby, "former primary")
    by_hand = {primary.postmaster(), standby.postmaster()}
    assert f"PostgreSQL on {standby} was promoted by hand" in primary.ttorch("resume", "--yes")
    assert trio.epoch() > epoch
    trio.wait_redundant(60)
    assert not by_hand & {primary.postmaster(), standby.postmaster()}
    trio.check_ledger(ledger)
