"""ttorch ends the TCP sessions of a standby that exceeds read.max_lag. That can hit the short session of a test's own query."""
import time

from waiting import pause_between_looks

CLOSED = "of readers: the data here is older than read.max_lag"
LOG_DELAY = 1  # the session ends before ttorchd has the result of its statement


def measure_log(member):
    return member.log_file.stat().st_size if member.log_file.exists() else 0


def has_closed_readers(member, log_size):
    """Whether ttorchd says so behind the first `log_size` bytes of its log."""
    began = time.monotonic()
    while not (member.log_file.exists() and CLOSED.encode() in member.log_file.read_bytes()[log_size:]):
        if time.monotonic() > began + LOG_DELAY:
            return False
        pause_between_looks(began)
    return True
