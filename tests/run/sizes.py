"""Which tests each size has, and what they need. A size is a list of groups."""
import dataclasses
import os
import pathlib
import platform
import sys

from parts import SOURCE, Part, collect_cases, list_meson_parts, make_pytest_parts

FIXED_SEED = "1"  # the first of the simulator; `./dev mutate` begins there, too
FRESH_RUNS = 3
ROOTS = pathlib.Path(os.environ.get("TTORCH_ROOTS", "/var/cache/ttorch-test-hosts"))
UPGRADE_VERSIONS = ("14", "15", "17", "18", os.environ.get("TTORCH_UPGRADE_FROM", "15"), os.environ.get("TTORCH_UPGRADE_TO", "17"))
MESON_KINDS = ("lint", "model", "sim", "unit", "checks")
ROOT_KINDS = ("faults", "hosts", "image", "arm64")
KINDS = (*MESON_KINDS, "releases", "cluster", *ROOT_KINDS)
CLUSTERS = ("programs", "clusters", *(f"postgres={version}" for version in UPGRADE_VERSIONS))
NEEDS = {  # see `prepare` in tools/test.sh
    "lint": ("programs", "lint"), "model": ("programs", "model"), "sim": ("programs",), "unit": ("unit",), "checks": ("programs",),
    "releases": (*CLUSTERS, "released=newest"), "cluster": CLUSTERS, "faults": ("programs", "clusters"), "hosts": CLUSTERS,
    "image": ("image",), "arm64": ("arm64",),
}
NEEDS_BEYOND_CHOSEN = {"cluster": ("servers", "clients", "minio"), "faults": ("servers", "clients", "peers", "minio"),
                       "hosts": ("clients", "minio"), "releases": ("released=older",)}


@dataclasses.dataclass
class Group:
    """The tests of one kind, in one variant."""

    kind: str
    chosen: tuple = ()  # files and cases; none: all of that kind
    names: tuple = ("",)  # only the files and programs whose path has one of these
    is_rest: bool = False  # without the cases of earlier groups
    for_release: bool = False  # with the cases that only a release runs
    compiles_packages: bool = False  # otherwise the hosts' packages get the object files of build/
    postgres: str = ""
    debian: str = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    neighbours: str = ""
    production: bool = False
    sanitize: bool = False
    threads: bool = False
    coverage: bool = False
    seed: str = FIXED_SEED
    words: tuple = ()  # for pytest

    def list_needs(self):
        optional = {f"postgres={self.postgres}": self.postgres, f"neighbours={self.neighbours}": self.neighbours,
                    "sanitized": self.sanitize, f"{'release-' if self.compiles_packages else ''}hosts={self.debian}": self.kind == "hosts",
                    "coverage": self.coverage, "threads": self.threads, "el9": self.kind == "hosts" and self.for_release,
                    "released=packages": self.kind == "hosts" and self.for_release and self.is_named("tests/hosts/test_repository.py")}
        return [*(() if self.coverage and self.kind == "unit" else NEEDS[self.kind]),
                *(() if self.chosen else NEEDS_BEYOND_CHOSEN.get(self.kind, ())),
                *(need for need, is_needed in optional.items() if is_needed)]

    def describe_variant(self):
        texts = {f"PostgreSQL {self.postgres}": self.postgres, f"Debian {self.debian}": self.kind == "hosts",
                 "production": self.production, "sanitizers": self.sanitize, "ThreadSanitizer": self.threads,
                 f"SIM_SEED={self.seed}": self.seed != FIXED_SEED}
        return ", ".join(text for text, applies in texts.items() if applies)

    def find_build(self):
        """"": the usual one of its kind."""
        return "build-coverage" if self.coverage else "build-tsan" if self.threads else "build-asan" if self.sanitize else ""

    def make_variables(self):
        variables = {"SIM_SEED": self.kind == "sim" and self.seed, "TTORCH_RELEASE": self.kind == "hosts" and self.debian,
                     "TTORCH_POSTGRES": self.postgres and find_postgres(self.postgres),
                     "TTORCH_BUILD": self.find_build(),
                     "PYTHONPATH": self.production and f"{SOURCE}/tests/run:{SOURCE}/tests/cluster"}
        return {name: value for name, value in variables.items() if value}

    def is_named(self, path):
        return any(name in path for name in self.names)

    def list_parts(self, earlier_cases):
        variables, variant = self.make_variables(), self.describe_variant()
        if self.kind in MESON_KINDS:
            build, suites = ("build-asan", ("unit", "fuzz")) if self.kind == "unit" else ("build", (self.kind,))
            build = "build-coverage" if self.coverage else build
            suites += (f"{self.kind}_long",) if self.for_release else ()
            return [dataclasses.replace(part, variant=variant) for part in list_meson_parts(self.kind, build, suites, variables)
                    if self.is_named(part.name)]
        folders = (self.kind, "attack") if self.kind == "cluster" else (self.kind,)
        files = sorted(str(path) for folder in folders for path in pathlib.Path("tests", folder).rglob("test_*.py"))
        if not (paths := self.chosen or list(filter(self.is_named, files))):
            return []
        words = (*self.words, *(("-p", "production.plugin") if self.production else ()))
        marks = () if self.for_release else ("-m", "everyday" if self.kind == "hosts" else "not release")
        cases = [case for case in collect_cases([*paths, *words, *marks], variables) if not (self.is_rest and case in earlier_cases)]
        return make_pytest_parts(self.kind, cases, variables, variant, words)


def find_postgres(version):
    """The directory of its programs, or None."""
    places = (ROOTS / f"postgres-{version}/bin", pathlib.Path(f"/usr/lib/postgresql/{version}/bin"))
    return next((str(place) for place in places if (place / "postgres").exists()), None)


def read_chosen():
    """The groups of chosen.txt."""
    paths = {}
    for line in (SOURCE / "tests/run/chosen.txt").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            versions, path = line.split(maxsplit=1)
            for version in versions.split(","):
                paths.setdefault((path.partition("/")[0].replace("attack", "cluster"), version.strip("-")), []).append(f"tests/{path}")
    return [Group(kind, tuple(chosen), postgres=version) for (kind, version), chosen in paths.items()]


def list_groups(size, fresh_seed, postgres=""):
    """`size` is "", "all" or "release". With `postgres`, each case of the kinds cluster and faults runs on that version."""
    for_release, chosen = size == "release", read_chosen()
    if postgres:
        chosen = [group for group in chosen if group.kind not in ("cluster", "faults")]
    groups = [*(Group(kind, for_release=for_release) for kind in MESON_KINDS), *chosen]
    if size:
        groups += [*(Group("sim", names=("sim_seeds",), seed=f"{fresh_seed}{run}00000") for run in range(FRESH_RUNS)),
                   Group("releases", is_rest=True, for_release=for_release),
                   *(Group(kind, is_rest=True, for_release=for_release, postgres=postgres) for kind in ("cluster", "faults"))]
    if size == "all":
        groups += [Group("hosts")]
    if for_release:
        on_any_version = tuple(dict.fromkeys(path for group in chosen if group.postgres and group.kind == "cluster"
                                             for path in group.chosen))
        groups += [*(Group("cluster", on_any_version, postgres=version) for version in ("14", "15", "16", "17", "18", "19")),
                   Group("cluster", ("tests/cluster/upgrade/test_to_19.py",), for_release=True, postgres="19"),
                   Group("cluster", on_any_version, sanitize=True), Group("cluster", production=True),
                   Group("cluster", names=("test_daemon", "/router/"), threads=True),
                   *(Group("hosts", debian=debian, for_release=True, compiles_packages=True) for debian in ("bookworm", "trixie")),
                   Group("image"), Group("arm64")]
    return groups


def list_coverage_groups(size, fresh_seed):
    """Booted hosts run packages, which count nothing."""
    return [dataclasses.replace(group, coverage=True) for group in list_groups(size, fresh_seed)
            if group.kind not in ("lint", "model", "checks", "hosts") and group.seed == FIXED_SEED]


def add_part(parts, part):
    """Cases of the same file and variant run in one process."""
    known = parts.setdefault(part.title, part)
    known.cases += [case for case in part.cases if case not in known.cases]


def list_parts(groups, is_isolated):
    parts = {}
    for group in groups:
        if group.kind in ROOT_KINDS and not is_isolated:
            add_part(parts, Part(group.kind, f"tests/{group.kind}", [], left_out="they need root and namespaces"))
            continue
        if group.postgres and not find_postgres(group.postgres):
            if not group.chosen:
                sys.exit(f"PostgreSQL {group.postgres} is missing; as root and with micromamba, ./dev test fetches it")
            add_part(parts, Part(group.kind, f"PostgreSQL {group.postgres}", [], left_out=f"PostgreSQL {group.postgres} is missing"))
            group = dataclasses.replace(group, postgres="")  # its cases run on this machine's version
        for part in group.list_parts({case for part in parts.values() for case in part.cases}):
            add_part(parts, part)
    return list(parts.values())
