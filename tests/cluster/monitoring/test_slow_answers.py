"""The health check reports a server that keeps answering late."""
import signal
import time

import processes

SESSIONS = "SELECT array_agg(pid) FROM pg_stat_activity WHERE application_name = 'ttorchd' AND backend_type = 'client backend'"
DELAY_SECONDS = 0.6  # the probe asks every 0.2 s, and calls a server hung after 1 s


def delay_an_answer(member):
    """Stops ttorchd's sessions for a moment. Returns the health summary, which covers only the earlier answers."""
    backends = member.query(SESSIONS)
    processes.send(backends, signal.SIGSTOP)
    try:
        time.sleep(DELAY_SECONDS)
        return member.get("/v1/health")["summary"]
    finally:
        processes.send(backends, signal.SIGCONT)


def test_late_answers_in_a_row_are_reported(make_cluster):
    cluster = make_cluster(1, probe={"timeout": "20s"}).bootstrap()
    member = cluster.members[0]
    cluster.wait(lambda: any("to answer a simple query" in delay_an_answer(member) for _ in range(5)), 60, "the health names it")
    cluster.wait(lambda: "simple query" not in member.get("/v1/health")["summary"], 30, "the report ends")
