"""pgaudit logs the statements of clients, but not ttorch's polls."""
import pathlib


def test_polls_and_password_hashes_stay_out_of_the_audit_log(make_cluster):
    library = max(pathlib.Path("/usr/lib/postgresql").glob("*/lib/pgaudit.so"))
    cluster = make_cluster(2, postgresql={"bin_directory": str(library.parent.with_name("bin")),
                                          "parameters": {"shared_preload_libraries": "pgaudit", "pgaudit.log": "all"}}).bootstrap()
    cluster.primary().query("SELECT 'a client'")
    logs = "".join(path.read_text(encoding="utf-8", errors="replace") for path in cluster.directory.glob("m?/**/postgresql.log"))
    assert "SELECT 'a client',<not logged>" in logs
    assert [text for text in ("SCRAM-SHA-256$", "pg_replication_slots", "pg_is_in_recovery") if text in logs] == []
    assert "no server let ttorchd in" not in cluster.primary().log(), "pgaudit's copy of the statement is no repair"
