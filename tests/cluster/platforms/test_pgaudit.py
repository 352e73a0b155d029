"""pgaudit logs the statements of clients, but not ttorch's polls."""
import pathlib

from live_files import read_files


def test_polls_and_password_hashes_stay_out_of_the_audit_log(make_cluster):
    library = max(pathlib.Path("/usr/lib/postgresql").glob("*/lib/pgaudit.so"))
    cluster = make_cluster(2, postgresql={"bin_directory": str(library.parent.with_name("bin")),
                                          "parameters": {"shared_preload_libraries": "pgaudit", "pgaudit.log": "all"}}).bootstrap()
    cluster.primary().query("SELECT 'a client'")
    logs = "".join(content.decode(errors="replace") for _, content in read_files(cluster.directory, "m?/**/postgresql.log"))
    assert "SELECT 'a client',<not logged>" in logs
    assert [text for text in ("SCRAM-SHA-256$", "pg_replication_slots", "pg_is_in_recovery") if text in logs] == []
    assert "no server let ttorchd in" not in cluster.primary().log(), "pgaudit's copy of the statement is no repair"
