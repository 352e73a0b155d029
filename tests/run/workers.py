"""Runs parts side by side, each in namespaces of its own if this user can make them."""
import concurrent.futures
import contextlib
import json
import math
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

from parts import ENVIRONMENT, SOURCE, Case
from results import Result

sys.path.append(str(SOURCE / "tests/cluster"))

import processes  # noqa: E402

ISOLATE = str(SOURCE / "tests/run/isolate.sh")
COMPUTING = ("lint", "model", "sim")
# Kinds that run together, and how many seats a part takes. Nothing that computes runs beside real leases.
STAGES = (dict.fromkeys((*COMPUTING, "unit", "checks"), 1), {"hosts": 3, "faults": 2, "releases": 1, "cluster": 1},
          dict.fromkeys(("image", "arm64"), math.inf))
# These compare two times that they measure, and other tests would slow down only one of them.
ALONE = ("tests/faults/test_forecast.py",)
PROCESSORS = min(len(os.sched_getaffinity(0)), 4)
# These keep their files on a disk. All others kill processes and never a disk, so memory serves them as well, and faster.
ON_DISK = re.compile(r"tests/(faults|image|arm64)/|unit/test_(consensus|disk|raft)")
MEMORY_KB_A_PROCESSOR = 6 << 20
CLEANUP_SECONDS = 30


def can_isolate():
    return subprocess.run([ISOLATE, "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0


def has_memory():
    if "TTORCH_ROUNDS" in os.environ:  # it measures commits, and those need a disk
        return False
    available = re.search(r"MemAvailable: *(\d+)", pathlib.Path("/proc/meminfo").read_text(encoding="ascii"))
    return int(available[1]) > PROCESSORS * MEMORY_KB_A_PROCESSOR


class Workers:
    def __init__(self, journal, is_isolated, seats_a_processor):
        self.seats = seats_a_processor * PROCESSORS
        self.journal, self.is_isolated, self.has_memory = journal, is_isolated, has_memory()
        self.interrupted = threading.Event()

    def run(self, parts, tell):
        """Calls `tell` with each result."""
        with tempfile.TemporaryDirectory(prefix="ttorch-tests-", dir="/var/tmp") as scratch, \
                concurrent.futures.ThreadPoolExecutor(self.seats) as pool:
            try:
                for stage in STAGES:
                    self._run_stage(stage, parts, lambda part: pool.submit(self._run_part, part, scratch), tell)
            except BaseException:
                self.interrupted.set()
                raise

    def _run_stage(self, stage, parts, start, tell):
        """Large files begin first, so that none runs alone at the end."""
        def count_seats(part):
            return math.inf if part.name in ALONE else stage[part.kind]

        waiting = sorted((part for part in parts if part.kind in stage), key=lambda part: (-count_seats(part), -len(part.cases)))
        running = {}  # future: its seats
        while waiting or running:
            if waiting and (not running or sum(running.values()) + count_seats(waiting[0]) <= self.seats):
                part = waiting.pop(0)
                running[start(part)] = count_seats(part)
                continue
            for future in concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED).done:
                del running[future]
                tell(future.result())

    def _run_part(self, part, scratch):
        if part.left_out:
            return Result(part.kind, part.title, [Case(part.name, "skipped", part.left_out)])
        log, record = self.journal.find_file(part.title, "log"), self.journal.find_file(part.title, "cases")
        record.write_bytes(b"")
        variables = {**ENVIRONMENT, **part.variables, "TEST_RECORD": str(record), "TEST_CASES": json.dumps(part.cases)}
        command, began = part.command, time.monotonic()
        if part.kind == "hosts":  # for tests/hosts/table.py
            command = [*command, "-o", "junit_family=xunit1", f"--junit-xml={self.journal.find_file(part.title, 'xml')}"]
        with tempfile.TemporaryDirectory(dir=scratch) as tmp, log.open("wb") as output:
            if self.is_isolated:
                os.chmod(tmp, 0o1777)
                command = [ISOLATE, "--tmp", "memory" if self.has_memory and not ON_DISK.match(part.name) else tmp, *command]
                variables["TEST_COPIES"] = scratch
            if part.kind in COMPUTING:  # the unit tests beside it have deadlines
                command = ["nice", "-n", "10", *command]
            process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
            failure, used = self._wait(process, part.limit_seconds)
        cases = part.read_cases(log.read_text(encoding="utf-8", errors="replace"), record.read_text(encoding="utf-8"), failure)
        record.unlink()
        return Result(part.kind, part.title, cases, part.variant, round(time.monotonic() - began, 1), round(used, 1))

    def _wait(self, process, limit_seconds):
        """Returns how it has failed, or "", and its processor time. Popen's own wait would not give that time."""
        deadline, signals = time.monotonic() + limit_seconds, [signal.SIGTERM, signal.SIGKILL]
        is_stopped = False
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            if signals and (time.monotonic() > deadline or (self.interrupted.is_set() and not is_stopped)):
                with contextlib.suppress(PermissionError):
                    processes.send(processes.descendants(process.pid), signals.pop(0))
                deadline, is_stopped = time.monotonic() + CLEANUP_SECONDS, True
            time.sleep(0.05)
        process.returncode = os.waitstatus_to_exitcode(ended[1])
        failure = f"stopped after {limit_seconds} s" if is_stopped else f"exit status {process.returncode}" if process.returncode else ""
        return failure, ended[2].ru_utime + ended[2].ru_stime
