"""Faults in which whole hosts go back to their snapshots."""
import shutil
from typing import Any, Callable

from disks import run
from faults import all_of, alone, cut_power_with_data, nothing, put_data, save_data

PATIENCE = 90  # seconds
REVERTS = ["host reverted", "most hosts reverted"]


def take_snapshot(host: Any) -> Callable[[], None]:
    """Copies both disks of a host that is off. Returns the function that puts them back."""
    state, saved_state = host.directory / "ttorch", host.cluster.directory / f"saved-state-{host.name}"
    saved = save_data(host) if host.port else None
    run("cp", "-a", state, saved_state)

    def revert() -> None:
        if saved:
            put_data(saved, host)
        run("find", state, "-mindepth", "1", "-delete")
        run("cp", "-aT", saved_state, state)
        run("sync", "--file-system", state)
        shutil.rmtree(saved_state)
    return revert


@alone("host reverted")
def revert_host(host: Any) -> Callable[[], None] | None:
    """This needs no operator if the other voters are a majority."""
    if host.observer or len(host.cluster.voters) < 3 or not cut_power_with_data(host):
        return None
    revert = take_snapshot(host)
    host.power_on()
    host.cluster.wait_redundant(PATIENCE)
    host.cluster.wait_writes()
    host.power_cut()
    revert()
    return all_of([host.power_on])


@alone("most hosts reverted")
def revert_others(survivor: Any) -> Callable[[], None] | None:
    """The survivor is the primary when the others go back, so it has every commit. An operator keeps its data."""
    cluster = survivor.cluster
    others = [host for host in cluster.members if host is not survivor]
    if survivor.observer or not survivor.port or len(cluster.voters) < 3:
        return None
    for host in others:
        host.power_cut()
    reverts = [take_snapshot(host) for host in others]
    for host in others:
        host.power_on()
    cluster.wait_redundant(PATIENCE)
    if cluster.primary() is not survivor:
        cluster.wait(lambda: (row := cluster.row(survivor)) and not row["slots_not_ready"], PATIENCE, f"{survivor} has its slots")
        survivor.ttorch("switchover", "--to", survivor.name, "--yes", timeout=PATIENCE)
        cluster.wait_redundant(PATIENCE)
    cluster.wait_writes()
    for host in others:
        host.power_cut()
    all_of([*reverts, *(host.power_on for host in others)])()
    cluster.wait(lambda: all(map(reports_two_histories, cluster.voters)), PATIENCE, "all voters report two histories")
    survivor.ttorch("recover", "--yes", timeout=PATIENCE)
    for host in others:
        host.ttorch("rejoin", "--yes", "--timeout", str(PATIENCE), timeout=2 * PATIENCE)
    return nothing


def reports_two_histories(host: Any) -> bool:
    """A reverted member can stop for this reason before an operator has chosen a history."""
    side = side_of(host)
    return bool(side.get("diverged")) or side.get("stop") == "diverged"


def side_of(host: Any) -> dict[str, Any]:
    return (host.status() or {}).get("side") or {}
