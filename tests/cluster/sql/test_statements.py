"""PostgreSQL accepts each statement of each .sql file, both pasted into psql and as the programs send it.

Queries are prepared. Other commands run in a transaction that is rolled back. If a statement needs objects, they come
from fixtures/MODULE.sql or fixtures/MODULE_NAME.sql, which run first in that transaction.
"""
import pathlib
import re
import subprocess
import sys
import tempfile

import pytest

from cluster import as_user, give, postgres_programs

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path.append(str(ROOT / "tools"))
import embed_sql  # noqa: E402

IS_QUERY = re.compile(r"\(*(SELECT|WITH|INSERT|UPDATE|DELETE|VALUES|TABLE)\b")
QUOTES = {kind: quote for quote, kind in embed_sql.HOLE_KINDS.items()}


def run(directory, program, *arguments, script=""):
    done = subprocess.run(as_user([postgres_programs() / program, *arguments]), input=script, cwd=directory,
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout[-100:] + done.stderr
    return done.stdout


@pytest.fixture(name="server", scope="module")
def start_server():
    """Yields the data directory, which also has the socket."""
    with tempfile.TemporaryDirectory() as name:
        data = pathlib.Path(name)
        give(data)
        run(data, "initdb", "-D", data, "-U", "postgres", "-A", "trust", "--no-sync")
        run(data, "pg_ctl", "start", "-D", data, "-l", data / "log", "-o", f"-F -h '' -k {data} -c wal_level=logical")
        yield data
        run(data, "pg_ctl", "stop", "-D", data, "-m", "immediate")


def embed_with_examples(statement, command):
    """Lets psql fill the holes."""
    text = re.sub(rf"('?){embed_sql.MACRO}(\w+){embed_sql.MACRO}", r":\1\2", statement.embed(command))
    return re.sub(embed_sql.HOLE + "(.)(.)",
                  lambda hole: f":{QUOTES[hole[1]]}{statement.filled[ord(hole[2]) - ord('a')]}{QUOTES[hole[1]]}",
                  text)


def make_script(path, statement, is_embedded):
    fixtures = [HERE / "fixtures" / f"{name}.sql" for name in (path.stem, statement.macro.lower().removesuffix("_sql"))]
    lines = [rf"\echo {statement.macro}", "BEGIN;", *(file.read_text(encoding="utf-8") for file in fixtures if file.exists()),
             *(rf"\set {name} {example}" for name, example in statement.examples.items())]
    for command in statement.commands():
        text = embed_with_examples(statement, command) if is_embedded else command
        if IS_QUERY.match(statement.embed(command)):
            lines.append(f"PREPARE tested AS {text}; DEALLOCATE tested;")
        else:
            lines.append(text + (r" \gdesc" if statement.marks.get("test") == "parse" else ";"))
    return "\n".join([*lines, "ROLLBACK;", *(rf"\unset {name}" for name in statement.examples), ""])


def test_each_statement_is_accepted(server):
    major = int((server / "PG_VERSION").read_text(encoding="utf-8"))
    scripts = [make_script(path, statement, is_embedded)
               for path in embed_sql.find_files(ROOT) for statement in embed_sql.read_statements(path)
               if int(statement.marks.get("since", major)) <= major <= int(statement.marks.get("until", major))
               for is_embedded in (False, True)]
    output = run(server, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-h", server, "-U", "postgres", script="".join(scripts))
    assert output.count("_SQL\n") == len(scripts) > 0
