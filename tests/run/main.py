"""`./dev test`: chooses the tests, runs them, and reports. tools/test.sh has installed and built what --needs lists."""
import argparse
import hashlib
import os
import signal
import subprocess
import sys
import time

import sizes
from parts import SOURCE
from results import Journal, summarize
from workers import Workers, can_isolate

SIZES = ("all", "release")
FAILURE_LINES = 40


def read_options():
    parser = argparse.ArgumentParser(prog="./dev test", usage="./dev test [all | release | KIND [NAME...]] [OPTION...]; see ./dev help",
                                     add_help=False, allow_abbrev=False)
    parser.add_argument("what", nargs="?", default="")
    parser.add_argument("names", nargs="*")
    parser.add_argument("--needs", action="store_true")
    parser.add_argument("--coverage", action="store_true")
    parser.add_argument("--prepared-in", type=int, default=0)
    parser.add_argument("--continue", dest="continues", action="store_true")
    parser.add_argument("--postgres", choices=("14", "15", "16", "17", "18", "19"), default="")
    of_kind = [*(parser.add_argument(name, default="") for name in ("--debian", "--neighbours", "-k")),
               *(parser.add_argument(name, action="store_true")
                 for name in ("--all", "--production", "--sanitize", "--threads", "-x", "-s"))]
    options = parser.parse_intermixed_args()
    if options.what not in ("", *SIZES, *sizes.KINDS):
        parser.error(f'there is no size or kind "{options.what}"; use one of {", ".join((*SIZES, *sizes.KINDS))}')
    if options.what not in sizes.KINDS and (options.names or any(getattr(options, action.dest) for action in of_kind)):
        parser.error('names and these options need a kind, as in "./dev test cluster -k frozen"')
    if options.postgres and options.what in ("", "release"):
        parser.error(f'--postgres needs "all" or a kind, as in "./dev test all --postgres {options.postgres}"')
    if options.what in sizes.MESON_KINDS and options.k:
        parser.error(f'-k is for the tests in Python; name a program, as in "./dev test {options.what} {options.k}"')
    if options.continues and options.what not in SIZES:
        parser.error('--continue needs a size, as in "./dev test all --continue"')
    return options


def list_groups(options, seed):
    if options.coverage:
        return sizes.list_coverage_groups(options.what, seed)
    if options.what not in sizes.KINDS:
        return sizes.list_groups(options.what, seed, options.postgres)
    words = (*(("-k", options.k) if options.k else ()), *(("-x",) if options.x else ()), *(("-s",) if options.s else ()))
    return [sizes.Group(options.what, for_release=bool(options.all or options.k or options.names), postgres=options.postgres,
                        debian=options.debian or sizes.Group.debian, neighbours=options.neighbours, production=options.production,
                        sanitize=options.sanitize, threads=options.threads, names=options.names or ("",), words=words)]


def digest_source():
    names = subprocess.run(["git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                           capture_output=True, text=True, check=False).stdout.split("\0")
    digest = hashlib.sha256()
    for name in sorted(names):
        if (SOURCE / name).is_file():
            digest.update(name.encode() + (SOURCE / name).read_bytes())
    return digest.hexdigest()


def run_parts(parts, journal, is_isolated, shows_output=False, seats_a_processor=2):
    """Runs those that the journal does not have yet."""
    def tell(result):
        result.judge_skips()
        journal.add(result)
        word = "FAILED" if result.has_failed() else "ok" if any(case.outcome == "passed" for case in result.cases) else "skip"
        print(f"[{len(journal.results):3}/{len(parts)}] {word:6} {result.seconds:5.0f} s  {result.title}")
        if (result.has_failed() or shows_output) and (log := journal.find_file(result.title, "log")).exists():
            lines = log.read_text(encoding="utf-8", errors="replace").splitlines()
            for line in lines if shows_output else [*(line[:300] for line in lines[:FAILURE_LINES]), f"The whole output is in {log}"]:
                print(f"    | {line}")

    ended = {result.title for result in journal.results}
    Workers(journal, is_isolated, seats_a_processor).run([part for part in parts if part.title not in ended], tell)


def describe_time(seconds):
    return f"{int(seconds) // 60} min {int(seconds) % 60} s"


def main():
    os.chdir(SOURCE)
    sys.stdout.reconfigure(line_buffering=True)
    for number in signal.SIGINT, signal.SIGTERM:  # tests would inherit the ignored SIGINT of a background job
        signal.signal(number, signal.default_int_handler)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    os.umask(0o022)
    options, began, is_isolated = read_options(), time.monotonic(), can_isolate()
    journal = Journal(SOURCE / "build/test-results" / ("coverage" if options.coverage else options.what or "test"))
    seed = journal.resume(digest_source()) if options.continues else str(int(time.time()))
    groups = list_groups(options, seed)
    if options.needs:
        print(*dict.fromkeys(need for group in groups if is_isolated or group.kind not in sizes.ROOT_KINDS for need in group.list_needs()))
        return 0
    parts = sizes.list_parts(groups, is_isolated)
    if not parts:
        sys.exit(f"no test of the kind {options.what} has such a name")
    if not options.continues:
        journal.begin(digest_source(), seed)
    try:
        # The chosen cases keep the processors busy. Many of the others wait for the product's timers.
        run_parts(parts, journal, is_isolated, options.s, seats_a_processor=3 if options.what else 2)
    except KeyboardInterrupt:
        summarize(journal.results)
        sys.exit(f"interrupted after {len(journal.results)} of {len(parts)} parts" +
                 (f"; to run the others: ./dev test {options.what} --continue" if options.what in SIZES else ""))
    if scenarios := sorted(journal.directory.glob("hosts-*.xml")):
        subprocess.run([sys.executable, "tests/hosts/table.py", *scenarios], check=False)
    journal.write_times()
    print(f"Setup and builds took {describe_time(options.prepared_in)}, and the tests {describe_time(time.monotonic() - began)}. "
          f"Each case's time is in {journal.directory.relative_to(SOURCE)}/times.tsv")
    return 0 if summarize(journal.results) else 1


if __name__ == "__main__":
    sys.exit(main())
