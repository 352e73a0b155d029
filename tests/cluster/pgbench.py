"""pgbench as a running application: its eight clients connect once, and a client that fails ends for good."""
import collections
import itertools
import os
import pathlib
import signal
import subprocess
import tempfile
import time

from cluster import postgres_programs

CLIENTS = 8
RATE = () if "TTORCH_ROUNDS" in os.environ else ("--rate=100",)  # only a measurement needs the load that takes all processors
FOR_EVER = 36000  # seconds; without a limit pgbench does not end in order
Transaction = collections.namedtuple("Transaction", "ended took")  # seconds, by the wall clock


class Pgbench:
    def __init__(self, conninfo):
        self._temporary = tempfile.TemporaryDirectory(prefix="ttorch-pgbench-")  # gone with this object, whatever happens
        self.directory = pathlib.Path(self._temporary.name)
        self.program = postgres_programs() / "pgbench"
        self._conninfo = conninfo
        self._output, self._process = self.directory / "output", None
        self._marks = []

    def start(self):
        subprocess.run([self.program, "--initialize", "--quiet", self._conninfo], check=True, capture_output=True)
        with self._output.open("w", encoding="utf-8") as output:
            self._process = subprocess.Popen(
                [self.program, f"--client={CLIENTS}", "--jobs=2", f"--time={FOR_EVER}", "--no-vacuum", "--log", *RATE, self._conninfo],
                cwd=self.directory, stdout=output, stderr=output)
        self.mark("start")
        return self

    def mark(self, what):
        """What follows is looked at by itself."""
        self._marks.append((what, time.time()))

    def check(self):
        """No client has failed, or lost its session."""
        said = self._output.read_text(encoding="utf-8")
        assert self._process.poll() is None and "aborted" not in said and "error" not in said, said

    def stop(self):
        """Returns the longest transaction after each mark, as {what: [seconds, ...]}."""
        self.check()
        self._process.send_signal(signal.SIGALRM)  # its own, when the time is over
        assert self._process.wait(30) == 0, self._output.read_text(encoding="utf-8")
        assert "number of failed transactions: 0 " in self._output.read_text(encoding="utf-8")
        done = sorted(self._transactions())
        ends = [began for _, began in self._marks[1:]] + [time.time()]
        longest = collections.defaultdict(list)
        for (what, began), end in zip(self._marks, ends):
            longest[what].append(max((took for ended, took in done if ended > began and ended - took < end), default=0))
        self._temporary.cleanup()
        return longest

    def close(self):
        """After a failure."""
        if self._process and self._process.poll() is None:
            self._process.kill()
            self._process.wait()
        self._temporary.cleanup()

    def _transactions(self):
        files = (file.read_text(encoding="utf-8").splitlines() for file in self.directory.glob("pgbench_log.*"))
        for line in itertools.chain.from_iterable(files):
            _, _, took, _, seconds, microseconds = line.split()[:6]
            yield Transaction(int(seconds) + int(microseconds) / 1e6, int(took) / 1e6)
