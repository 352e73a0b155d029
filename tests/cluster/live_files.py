"""Searches in directories where running servers rename and remove files, which pathlib's own walk does not survive."""
import contextlib


def find_paths(directory, pattern="**/*"):
    """The walk begins again if a folder disappears under it."""
    while True:
        with contextlib.suppress(FileNotFoundError):
            return sorted(directory.glob(pattern))


def read_files(directory, pattern="**/*", wanted=lambda path: True):
    """Yields each file's path and content. A file that has disappeared may have a new name, so the search then looks again."""
    tried, again = set(), True
    while again:
        again = False
        for path in filter(wanted, find_paths(directory, pattern)):
            if path in tried:
                continue
            tried.add(path)
            try:
                if path.is_file():
                    yield path, path.read_bytes()
                else:
                    path.lstat()
            except FileNotFoundError:
                again = True


def find_files_with(directory, *values, wanted=lambda path: True):
    return {path for path, content in read_files(directory, wanted=wanted) if any(value in content for value in values)}
