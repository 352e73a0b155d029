"""A search for a secret neither fails on a file that a server moves meanwhile, nor misses it. These cases need no cluster."""
import os

from live_files import find_files_with, find_paths


def test_a_renamed_file_is_read_under_its_new_name(tmp_path):
    ready, done = tmp_path / "history.ready", tmp_path / "history.done"
    ready.write_bytes(b"a secret")
    (tmp_path / "other").write_bytes(b"nothing")

    def rename_when_listed(path):
        if path == ready:
            ready.rename(done)
        return True
    assert find_files_with(tmp_path, b"secret", wanted=rename_when_listed) == {done}


def test_a_folder_is_removed_during_the_walk(tmp_path, monkeypatch):
    old, kept, scandir = tmp_path / "old", tmp_path / "data/global", os.scandir
    old.mkdir()
    kept.mkdir(parents=True)

    def remove_and_scan(path):
        if os.path.normpath(path) == str(old) and old.exists():
            old.rmdir()
        return scandir(path)
    monkeypatch.setattr(os, "scandir", remove_and_scan)
    assert find_paths(tmp_path, "**/global") == [kept]
