"""Each round injects one fault into a healthy cluster, looks at it until the judge can decide, and heals it."""
import itertools
import random
import time
import traceback

from application import judge
from application.injections import Scene
from application.shop import Shop
from cluster import BUILD

LOOK_EVERY = 3  # seconds; each look lets all members check their hosts
HEALED = 90  # seconds


def plan_kinds(seed, kinds):
    """Yields all kinds again and again in a new order. Those with a witness follow each other, because they need another cluster."""
    rng = random.Random(seed)
    while True:
        order = rng.sample(kinds, len(kinds))
        first = next((place for place, kind in enumerate(order) if kind.has_witness), 0)
        yield from order[:first] + sorted(order[first:], key=lambda kind: not kind.has_witness)


def ask_doctor(member):
    done = member.ttorch("doctor", check=False)
    return done.stdout or done.stderr


class Rounds:
    """Adds its faults and violations to those of the `Soak`."""

    def __init__(self, soak, kinds, keeps_going):
        self.soak, self.kinds, self.keeps_going = soak, kinds, keeps_going
        self.shop = None
        self.transcript = []  # of this round

    def count_failovers(self, kind, scene, epoch):
        """Each new epoch ends all sessions, so it counts even on the same member, unless PostgreSQL can have crashed.

        Until such a restart has ended, the status names no primary.
        """
        status = self.shop.wait(self.shop.status, HEALED, "a member has contact with the majority")
        has_restarted = kind.can_crash and status["epoch"] == epoch + 1 and status["primary"] in (scene.primary.name, None)
        return 0 if has_restarted else status["epoch"] - epoch

    def look(self, kind, scene, begun, epoch):
        """A client counts as stuck only if it still is when `check` has answered."""
        check = scene.bystander.ttorch("check", check=False)
        at, waits = time.monotonic() - begun, [client.list_waits(begun) for client in self.shop.writers]
        failovers = self.count_failovers(kind, scene, epoch)
        doctor = ask_doctor(scene.bystander)
        look = judge.Look(at, max(each[-1] for each in waits), max(map(max, waits)), failovers, check.returncode == 0,
                          judge.read_first_finding(doctor))
        self.transcript.append(f"---- at {at:.0f} s: stuck for {look.stuck:.0f} s, {failovers} failovers\n{check.stdout}{doctor}")
        return look

    def watch(self, kind, number):
        scene, epoch, looks = Scene(self.shop, random.Random(f"{self.soak.seed}:{number}")), self.shop.epoch(), []
        self.transcript.append(f"primary {scene.primary}, standby {scene.standby}, operator on {scene.bystander}")
        with kind.fault(scene):
            begun = time.monotonic()
            while not looks or not judge.is_over(kind, looks):
                time.sleep(LOOK_EVERY - (time.monotonic() - begun) % LOOK_EVERY)
                looks.append(self.look(kind, scene, begun, epoch))
            errors = {client.name: client.failure[1] for client in self.shop.writers if client.failure[0] > begun}
        self.transcript.append(f"the clients' last errors: {errors}")
        self.soak.faults += 1
        self.soak.say({"fault": kind.name, "application round": number, "hold": round(looks[-1].at), "outage": round(looks[-1].outage, 1),
                       "failovers": looks[-1].failovers, "named": next((round(x.at) for x in looks if judge.names_cause(kind, x)), None),
                       "doctor": looks[-1].finding, "error": next(iter(errors.values()), "")})
        return looks

    def wait_healthy(self):
        """The application must recover without help. A switchover then ends the warnings that would stay for a minute."""
        shop = self.shop
        shop.wait_writes(HEALED)
        shop.wait_redundant(HEALED)
        deadline, has_switched = time.monotonic() + HEALED, False
        while finding := judge.read_first_finding(ask_doctor(shop.members[0])):
            assert time.monotonic() < deadline, f"without a fault, doctor still says: {finding}"
            if "in the last minute" in finding and not has_switched:
                has_switched = shop.members[0].ttorch("switchover", "--yes", check=False).returncode == 0
            time.sleep(1)
        shop.wait_redundant(HEALED)
        shop.wait_writes(HEALED)

    def report(self, kind, number, violations):
        for text in violations:
            self.soak.violations += 1
            self.soak.say({"violation": f"{kind.name}: {text}", "seed": self.soak.seed, "application round": number})
        if violations and self.shop:
            logs = BUILD / "soak-logs" / f"{self.soak.seed}-application-{number}"
            self.shop.keep_logs(logs)
            (logs / "description").write_text("\n".join([kind.name, *violations, *self.transcript, self.shop.describe()]), encoding="utf-8")

    def run_round(self, kind, number):
        """Returns the violations."""
        self.transcript, violations = [], []
        try:
            if not self.shop or self.shop.has_witness != kind.has_witness:
                self.close()
                self.shop = Shop(kind.has_witness)
                self.shop.open()
                self.wait_healthy()
            violations += judge.list_violations(kind, self.watch(kind, number))
            self.wait_healthy()
            damage = self.shop.violations()
        except Exception as error:  # whatever it is, the next cluster is a new one
            damage = [str(error) if isinstance(error, AssertionError) else traceback.format_exc()]
        self.report(kind, number, violations + damage)
        if damage:
            self.close()
        return violations + damage

    def run(self, first, count, deadline):
        """Runs so many rounds of the seed's plan, or with None all that begin before the deadline."""
        plan = enumerate(plan_kinds(self.soak.seed, self.kinds))
        try:
            for number, kind in itertools.islice(plan, first, None if count is None else first + count):
                if time.monotonic() > deadline or self.run_round(kind, number) and not self.keeps_going:
                    return
        finally:
            self.close()

    def close(self):
        shop, self.shop = self.shop, None
        if shop:
            shop.close()
