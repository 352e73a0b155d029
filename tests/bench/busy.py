"""How soon a busy database is back after an event, with ttorch, its last release and Patroni."""
import argparse
import json
import re
import statistics
import subprocess
import typing

import psycopg2

import patroni_hosts
from busy_hosts import SYSTEMS
from busy_stage import Stage
from cluster import BUILD
from failover import say
from report import Report

RECORD = BUILD / "bench-busy.json"
RATE = 300  # commits a second


class Event(typing.NamedTuple):
    title: str
    blow: str
    condition: str = ""


EVENTS = {
    "logins": Event("the logins alone (floor)", "logins"),
    "switchover": Event("switchover", "switchover"),
    "killed": Event("PostgreSQL killed", "postmaster killed"),
    "host": Event("host lost", "power cut"),
    "switchover-update": Event("switchover, large `UPDATE`", "switchover", "update"),
    "killed-update": Event("PostgreSQL killed, large `UPDATE`", "postmaster killed", "update"),
    "host-update": Event("host lost, large `UPDATE`", "power cut", "update"),
    "switchover-reports": Event("switchover, reports", "switchover", "reports"),
    "host-reports": Event("host lost, reports", "power cut", "reports"),
    "switchover-cold": Event("switchover, cold cache", "switchover", "cold"),
}
PLAIN_EVENTS = [name for name, event in EVENTS.items() if not event.condition]


class Load(typing.NamedTuple):
    gigabytes: float
    connections: int
    rate: int = RATE

    def __str__(self):
        return "idle" if self == IDLE else f"{self.gigabytes:g} GB, {self.connections} clients"


IDLE, USUAL = Load(0, 4, 50), Load(1, 100)
LOADS = [IDLE, USUAL, Load(1, 500), Load(10, 100)]


def parse_load(text):
    match = re.fullmatch(r"(\d+(?:\.\d+)?):(\d+)", text)
    if text != "idle" and not (match and 1 <= int(match[2]) <= 500):
        raise argparse.ArgumentTypeError(f'"{text}" is neither "idle" nor GIGABYTES:CONNECTIONS with at most 500 connections, as in 1:100')
    return Load(float(match[1]), int(match[2])) if match else IDLE


class Record(Report):
    """Keeps all rounds in a file, which is also what `page` reads."""

    def __init__(self, path, continues):
        others = [(system, f"no commit: {system}") for system in SYSTEMS if system != "ttorch"]
        super().__init__("busy", "Medians, in seconds", [
            ("load", "load"), ("event", "event"), ("pause", "no commit"), ("worst", "worst"), ("forecast", "forecast"),
            ("usual", "then until the usual rate"), ("missed", "missed"), ("stream", "until all stream"),
            ("used", "processor: clients + servers"), *others,
            ("rounds", "rounds")], peer=patroni_hosts.versions()[0])
        self.path = path
        self.rounds = json.loads(path.read_text(encoding="utf-8"))["rounds"] if continues and path.exists() else []

    def select(self, system, load, event):
        return [each for each in self.rounds
                if (each["system"], Load(*each["load"]), each["event"]) == (system, load, event) and "trouble" not in each]

    def median(self, system, load, event, figure="pause"):
        values = [each[figure] for each in self.select(system, load, event) if each[figure] is not None]
        return statistics.median(values) if values else None

    def make_row(self, load, event):
        own = {figure: self.median("ttorch", load, event, figure)
               for figure in ("pause", "forecast", "usual", "missed", "stream", "clients", "servers")}
        return {**own, **{system: self.median(system, load, event) for system in SYSTEMS}, "load": str(load), "event": EVENTS[event].title,
                "worst": own["pause"] and max(each["pause"] for each in self.select("ttorch", load, event)),
                "used": own["servers"] and f"{own['clients']:.1f} + {own['servers']:.1f}",
                "rounds": "/".join(str(len(self.select(system, load, event))) for system in SYSTEMS)}

    def make_summary(self):
        cells = {f"{system}, {name}": (system, load) for system in ("ttorch", "Patroni")
                 for name, load in (("idle", IDLE), ("busy", USUAL))}
        return {"title": "For the README", "columns": [("event", "seconds without a commit"), *((title, title) for title in cells)],
                "rows": [{"event": EVENTS[event].title, **{title: self.median(*cell, event) for title, cell in cells.items()}}
                         for event in ("switchover", "killed", "host")]}

    def as_dict(self):
        self.rows = [self.make_row(load, event) for load in sorted({Load(*each["load"]) for each in self.rounds}) for event in EVENTS
                     if any(self.select(system, load, event) for system in SYSTEMS)]
        self.notes = [f"{describe(each)}: {each.get('trouble') or str(each['lost']) + ' ROWS LOST'}"
                      for each in self.rounds if "trouble" in each or each["lost"]]
        return {**super().as_dict(), "tables": {"busy-summary": self.make_summary()}, "rounds": self.rounds}

    def add_round(self, system, load, event, figures):
        self.rounds.append({"system": system, "load": load, "event": event, **figures})
        texts = [f"{name} {round(value, 2) if isinstance(value, float) else value}" for name, value in figures.items() if value is not None]
        say(f"{describe(self.rounds[-1])}: {', '.join(texts)}")
        self.path.write_text(json.dumps(self.as_dict()), encoding="utf-8")


def describe(each):
    return f"{each['system']}, {Load(*each['load'])}, {each['event']}"


def describe_rows(stage):
    try:
        lost = stage.count_lost_rows()
    except (AssertionError, AttributeError, ValueError, psycopg2.Error):  # there is no primary, or no commit
        return "and its rows could not be checked"
    return f"with {lost} ROWS LOST" if lost else "with all rows"


def take_turn(record, system, rounds):
    """Measures each (load, event). Another size gets a new cluster, and so does the round after one that ended early."""
    stage = None
    try:
        for load, event in rounds:
            if stage is not None and stage.clients.load.gigabytes != load.gigabytes:
                stage = stage.close()
            stage = stage or Stage(system, load.gigabytes)
            if stage.clients is None or stage.clients.load != load:
                stage.start_clients(load)
            try:
                record.add_round(system, load, event, stage.measure(EVENTS[event]))
            except (AssertionError, psycopg2.Error, subprocess.SubprocessError) as error:
                trouble = f"a round ended early, {describe_rows(stage)}: {' '.join(str(error).split())[:300]}"
                record.add_round(system, load, event, {"trouble": trouble})
                stage.name += f"-{event}"
                stage = stage.close()
    finally:
        if stage is not None:
            stage.close()


def run_busy(options):
    record = Record(options.record, options.continues)
    for turn in range(1, options.turns + 1):
        due = -(-options.rounds * turn // options.turns)
        for system in options.system[::1 if turn % 2 else -1]:
            take_turn(record, system, [(load, event) for load in options.load
                                       for event in options.only or (EVENTS if load == USUAL else PLAIN_EVENTS)
                                       for _ in range(due - len(record.select(system, load, event)))])
    return record
