"""What somebody types is broken off. Typed once more it must go on, and nothing half done may stay."""
import subprocess
import time

from booted import DATA

# When, in seconds after the line was typed: in its own work, while ttorchd starts, while data is copied.
WAYS = {"Ctrl-C": (0.1, 0.4, 1.5, 4), "kill -9": (0.05, 0.2, 1, 3), "a power cut": (0.3, 3), "a power cut of the primary's host": (2,)}
SIGNALS = {"Ctrl-C": "INT", "kill -9": "KILL"}
LEFT = ["cluster.key", "ttorch.yaml"]


def cut_power(host, line, after, victim):
    typed = subprocess.Popen(host.command("bash", "-c", line), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                             stderr=subprocess.DEVNULL)
    time.sleep(after)
    victim.power_cut()
    victim.boot()
    victim.wait_up()
    typed.wait(120)


def break_off(host, line, how, primary=None):
    """Again and again, each time later."""
    for after in WAYS[how]:
        if how in SIGNALS:
            host.type(f"timeout --signal={SIGNALS[how]} {after} {line} || true")  # as for Ctrl-C, its children get it, too
        else:
            cut_power(host, line, after, primary or host)


def check_clean(host):
    """Only what belongs there is in /etc/ttorch, and beside the data."""
    assert host.type("ls -A /etc/ttorch").split() == LEFT
    beside = host.type(f"ls -A {DATA}").split()
    assert {name for name in beside if "main" in name} - {"main.ttorch-reserve"} == {"main"}, beside
