"""Random faults, one after the other, for as long as one likes. The same seed gives the same faults in the same order.

`contrib/bench soak` and tests/chaos run it.
"""

import json
import random
import subprocess
import sys
import time

from chaos import (ACTIONS, ARBITER_LACKS, BLACKOUT, DISKS, DISTURBANCES, GRAY, HEADLESS, LATE_PRIMARY, STEPS, TWICE, both, cloned, disturbance,
                   full_disk, gray, one, restored)
from faults import CONNECTIONS, trial
from lab import wait_for
from ledger import Ledger, describe
from operators import NO_FAULT, Operators
from services import Services

# Kinds of fault and their weights: one action on one host, two at once, power lost in a step of a failover or switchover,
# several hosts, a restored disk, a cloned machine, a power cut on one or all hosts, a full disk, a passing disturbance,
# a disk or a link that fails halfway.
KINDS = {"single": 40, "double": 12, "step": 12, "wide": 5, "restore": 11, "clone": 4, "power": 8, "full": 8, "disturbance": 25, "gray": 12}
SWITCH_BACK = 0.2  # the share of faults after which a replaced primary gets its role back


class NotWhole(AssertionError):
    """The cluster did not come back by itself; `tally` is what is known of the faults before."""

    def __init__(self, text, tally):
        super().__init__(text)
        self.tally = tally


def draw_one(rng, roles, hold_s):
    while True:
        role, action = rng.choice(roles), rng.choice(sorted(ACTIONS))
        if role != "arbiter" or not action.startswith(ARBITER_LACKS):
            return one(role, action, hold_s, may_stop=action == "loss-20")


def is_relaxed(lab):
    return any(reason["code"] == "relay_log_relaxed" for reason in lab.group().get("health", {}).get("reasons", []))


def relax_relay_log(lab, events):
    lab.shell(lab.wait_primary(), "-y", "group", "edit-config", "main", "--set", "sync_relay_log=%d" % events)
    wait_for("the status to show the relaxed setting", lambda: is_relaxed(lab))


def draw(rng, has_arbiter, kinds, blackout=BLACKOUT):
    """The next fault. Those that strike one host often choose the primary."""
    roles = ["primary", "primary", "replica"] + (["arbiter"] if has_arbiter else ["other"])
    hold_s = round(rng.choice((0.2, 0.7, 1.5, 3.0)) * rng.uniform(0.5, 1.5), 2)
    kind, role, may_reuse = rng.choices(kinds, [KINDS[k] for k in kinds])[0], rng.choice(roles), rng.random() < 0.5
    if kind == "disturbance":
        return disturbance(rng.choice(sorted(DISTURBANCES)), 45 ** (rng.random() ** 1.5))  # 1 to 45 s, half of them under 4 s
    if kind == "gray":
        return gray(rng.choice(sorted(GRAY)), role, rng.choice(roles), round(rng.uniform(1.5, 7), 1))
    if kind == "wide":
        return rng.choice([BLACKOUT, HEADLESS, TWICE[1]] if has_arbiter else [BLACKOUT, HEADLESS, *TWICE])
    if kind == "step":
        return rng.choice(STEPS)
    if kind == "double":
        return both(draw_one(rng, roles, None), draw_one(rng, roles, None), round(rng.uniform(0, 2), 2), hold_s)
    if kind == "restore":
        return restored(role, "state" if role == "arbiter" else rng.choice(DISKS), rng.random() < 0.4, may_reuse)
    if kind == "power":
        return rng.choice([blackout, one(role, "power", hold_s)])
    if kind == "full":
        return full_disk(role, 5 + 3 * hold_s, rng.random() < 0.4)  # preallocated log files last a few seconds
    if kind == "clone":
        return cloned(role, may_reuse)
    return draw_one(rng, roles, hold_s)


class Tally:
    def __init__(self):
        self.faults, self.failovers, self.acked, self.missing = 0, 0, 0, 0
        self.longest = {}         # target -> (seconds, fault)
        self.slowest = (0.0, "")  # until the cluster was whole again
        self.violations = []
        self.operators = self.services = None

    def add(self, number, result):
        self.faults += result.fault != NO_FAULT
        self.failovers += result.primary_before != result.primary_after
        self.acked += sum(result.acked.values())
        self.missing += sum(result.lost.values())
        for target, seconds in result.outage_s.items():
            self.longest[target] = max(self.longest.get(target, (0.0, "")), (seconds, result.fault))
        self.slowest = max(self.slowest, (result.recovery_s, result.fault))
        self.violations += ["fault %d, %s: %s" % (number, result.fault, v) for v in result.violations]

    def __str__(self):
        lines = ["faults injected          %d" % self.faults, "changes of the primary   %d" % self.failovers,
                 "rows acknowledged        %d" % self.acked, "rows lost                %d" % self.missing]
        lines += ["longest outage           %.2f s, %s: %s" % (seconds, target, fault) for target, (seconds, fault) in sorted(self.longest.items())]
        lines += [str(self.operators)] if self.operators else []
        lines += ["services                 " + self.services] if self.services else []
        lines += ["slowest to be whole      %.1f s: %s" % self.slowest, "broken promises          %d" % len(self.violations)]
        return "\n".join(lines + ["  " + v for v in self.violations])


def say(text):
    print(text, file=sys.stderr, flush=True)


def soak(lab, count, seed, emit=None, kinds=tuple(KINDS)):
    """The lab needs disks. `emit` gets what is known of each fault. NotWhole ends it.

    Every host is compared with a fault's rows after that fault, and with all rows at the end: a later fault may lose earlier rows.
    The example service runs on each data host throughout, and is checked after each fault.
    """
    with Services(lab) as services:
        return soak_with(services, lab, count, seed, emit, kinds)


def soak_with(services, lab, count, seed, emit, kinds):
    rng, tally, ledger = random.Random(seed), Tally(), Ledger(lab)
    blackout = LATE_PRIMARY if is_relaxed(lab) else BLACKOUT
    say("seed %d" % seed)
    for number in range(1, count + 1):
        fault, started = draw(rng, lab.arbiter, kinds, blackout), time.time()
        say("%s %d/%d %s" % (time.strftime("%H:%M:%S"), number, count, fault.name) + (", %.1f s" % fault.hold_s if fault.hold_s else ""))
        try:
            result = trial(lab, fault, CONNECTIONS, rng.random() < SWITCH_BACK, ledger, check_verdict=True)
            result.of_services, tally.services = services.violations(), services.summary()
        except (AssertionError, RuntimeError) as error:
            raise NotWhole("fault %d, %s: %s" % (number, fault.name, error), tally) from error
        tally.add(number, result)
        if emit:
            emit(dict(vars(result), number=number, started=started, violations=result.violations))
        say("  %s; whole again after %.1f s%s" % (", ".join("%s %.2f s" % x for x in sorted(result.outage_s.items())), result.recovery_s,
                                                "".join("; VIOLATION: " + v for v in result.violations)))
    tally.violations += ["at the end: " + line for line in describe(ledger.missing())]
    return tally


def soak_commands(lab, count, seed, emit=None):
    """The same with rounds of overlapping commands and faults, until `count` commands have been typed. The lab needs more_groups."""
    rng, tally, number = random.Random(seed), Tally(), 0
    say("seed %d" % seed)
    tally.operators = Operators(lab, Ledger(lab), say)
    while tally.operators.count() < count:
        number, started = number + 1, time.time()
        say("%s round %d, after %d/%d commands" % (time.strftime("%H:%M:%S"), number, tally.operators.count(), count))
        try:
            result = tally.operators.play(number, rng)
        except (AssertionError, RuntimeError, subprocess.TimeoutExpired) as error:
            raise NotWhole("round %d: %s" % (number, error), tally) from error
        tally.add(number, result)
        if emit:
            emit(dict(vars(result), number=number, started=started, violations=result.violations))
        say("  healthy after %.1f s%s" % (result.recovery_s, "".join("; VIOLATION: " + v for v in result.violations)))
    return tally


def write_json(path):
    """An emit() for soak(): one line for each fault."""
    out = open(path, "w", buffering=1, encoding="utf-8")
    return lambda record: out.write(json.dumps(record, default=sorted) + "\n")
