"""Makes a standby replay slowly."""
import signal
import threading

import processes


class SlowReplay:
    """The standby's startup process runs for a hundredth of the time, and until `crawl` not at all."""

    def __init__(self, standby):
        self.pid = standby.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._crawl)
        processes.send([self.pid], signal.SIGSTOP)

    def _crawl(self):
        while not self.ended.wait(0.2):
            processes.send([self.pid], signal.SIGCONT)
            self.ended.wait(0.002)
            processes.send([self.pid], signal.SIGSTOP)
        processes.send([self.pid], signal.SIGCONT)

    def crawl(self):
        self.thread.start()

    def end(self):
        self.ended.set()
        if self.thread.ident is None:
            processes.send([self.pid], signal.SIGCONT)
        else:
            self.thread.join()
