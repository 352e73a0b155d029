"""`ttorch release` changes no file while ttorchd can still write it."""
import os
import signal
import subprocess

from cluster import give


def test_release_waits_for_the_last_write_of_ttorchd(solo):
    """ttorchd closes its socket first. A named pipe holds it in the middle of a reload, as a slow disk would."""
    member = solo.primary()
    member.ttorch("config", "set", "--yes", "work_mem=77MB")
    solo.wait(lambda: member.query("SHOW work_mem") == "77MB", 20, "PostgreSQL has loaded its files")
    main = member.pgdata / "ttorch_main.conf"
    pipe, plain = main.with_suffix(".pipe"), main.with_suffix(".plain")
    os.mkfifo(pipe)
    give(pipe)
    os.link(main, plain)
    pipe.rename(main)
    member.signal(signal.SIGHUP)
    command = member.command("ttorch", "--config", member.config, "release", "--yes", "--timeout", "3")
    with main.open("w", encoding="utf-8"):  # this returns when ttorchd reads
        plain.rename(main)
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              cwd=solo.directory) as typed:
            assert any("Stop ttorchd now" in line for line in typed.stdout)
            member.signal(signal.SIGTERM)
            said = typed.stdout.read()
        solo.wait(lambda: "exiting: released" in member.log(), 20, "ttorchd begins to exit")
        repeated = member.ttorch("release", "--yes", "--timeout", "1", check=False)
    member.wait_exit()
    if typed.returncode != 0:
        member.ttorch("release", "--yes")
    assert "ttorch.conf" not in main.read_text(encoding="utf-8"), "PostgreSQL loads nothing while an included file is missing"
    assert member.query("SELECT setting FROM pg_file_settings WHERE name = 'work_mem' AND applied") == "77MB"
    assert "ttorchd is still running" in said and "ttorchd is still running" in repeated.stderr
