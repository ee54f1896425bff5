"""What can happen to a cluster, one row per fault, and a trial: writing goes on while it happens, then the promises are checked.

contrib/bench failover and tests/integration run the same trials.
"""

import contextlib
import itertools
import re
import signal
import time
from dataclasses import dataclass, field

from arpwatch import Owners
from lab import wait_for
from ledger import Ledger, count, describe
from residents import stale_reads, start_readers
from transactions import hold, hold_on_store
from verdictwatch import VerdictWatch

CONNECTIONS = 4  # of the writers in tests and the soak; benches measure what one client sees
ROWS = 10  # so many acknowledged rows show that writing goes on
RUNS = itertools.count(1)
OBSERVE_S = {"fast": 3.0, "default": 6.0, "relaxed": 7.0}  # more than a lease: what a fault causes has begun by then


@dataclass
class Fault:
    name: str
    what: str              # completes "when ..."
    strike: object         # (lab, primary, leader) -> what undo needs
    undo: object = None    # (lab, primary, struck)
    moves: object = None   # True: another primary must follow; False: the same must stay; None: either is right
    spares: tuple = ()     # targets of which no write may fail
    is_cut: bool = False   # an application on the cut-off host itself writes on
    limit_s: float = 3.0   # the longest outage that the project promises for it; contrib/bench checks it
    hold_s: float = None   # how long it lasts; None: as long as OBSERVE_S says
    may_stop: bool = False # writing need not go on before it is undone
    keeps_sessions: bool = False  # nothing fails, so open transactions must survive


def kill_postmaster(lab, primary, leader):
    lab.signal(lab.postmaster(primary))


def kill(program):
    """kill -9 every process of a program on the primary's host."""
    return lambda lab, primary, leader: lab.signal(lab.pids(primary, program))


def freeze(program):
    def strike(lab, primary, leader):
        pids = lab.pids(primary, program)
        lab.signal(pids, signal.SIGSTOP)
        return pids
    return strike


def thaw(lab, primary, struck):
    lab.signal(struck, signal.SIGCONT)


def children(lab, host, program):
    """mhad's control process, mha-dbd's workers. (mha-dbd's guard and mhad's parent are of the same programs.)"""
    pids = lab.children_of_program(host, program)
    assert pids, "%s on %s has no child of the same program" % (program, host)
    return pids


def freeze_children(program):
    def strike(lab, primary, leader):
        pids = children(lab, primary, program)
        lab.signal(pids, signal.SIGSTOP)
        return pids
    return strike


def kill_mhad(lab, primary, leader):
    lab.signal(lab.pids(primary, "mhad"))


def stop_node(lab, primary, leader):
    lab.signal(lab.pids(primary, "mhad")[0], signal.SIGTERM)


def reboot(lab, primary, struck):
    lab.crash(primary)
    lab.start(primary)


def switch_over(lab, primary, leader):
    target = next(h for h in lab.data_hosts if h != primary)
    lab.shell(primary, "-y", "group", "switchover", "main", "--to", target)  # returns when it is done


FAULTS = [
    Fault("postmaster-kill", "the primary's postmaster is killed with -9", kill_postmaster),
    Fault("host-crash", "every process of the primary's host is killed and its link cut", lambda lab, p, l: lab.crash(p),
          undo=lambda lab, p, s: lab.start(p), moves=True),
    Fault("host-cut", "the primary's host is cut off", lambda lab, p, l: lab.cut(p), undo=lambda lab, p, s: lab.heal(p), moves=True, is_cut=True),
    Fault("switchover", "an operator asks for a switchover", switch_over, moves=True),
    Fault("node-stop", "mhad on the primary's host is told to stop, as by `systemctl stop`", stop_node, undo=reboot, moves=True),
    Fault("store-kill", "the Raft leader's store process is killed", lambda lab, p, l: lab.signal(lab.pids(l, "mha-stored")),
          moves=False, spares=("postgresql",)),
    Fault("controller-kill", "the controller's control process is killed", lambda lab, p, l: lab.signal(children(lab, l, "mhad")),
          moves=False, spares=("postgresql",)),
    Fault("control-kill", "the control process on the primary's host is killed", lambda lab, p, l: lab.signal(children(lab, p, "mhad"))),
    Fault("control-freeze", "the control process on the primary's host is frozen", freeze_children("mhad"), undo=thaw),
    Fault("mhad-kill", "mhad on the primary's host is killed, its parent process too, and nobody restarts it", kill_mhad, undo=reboot, moves=True),
    Fault("vipd-kill", "mha-vipd on the primary's host is killed", kill("mha-vipd")),
    Fault("vipd-freeze", "mha-vipd on the primary's host is frozen", freeze("mha-vipd"), undo=thaw),
    Fault("worker-freeze", "the worker of mha-dbd on the primary's host is frozen", freeze_children("mha-dbd"), undo=thaw),
]
BY_NAME = {f.name: f for f in FAULTS}


@dataclass
class Result:
    fault: str
    primary_before: str
    primary_after: str
    outage_s: dict = field(default_factory=dict)   # target -> seconds
    acked: dict = field(default_factory=dict)      # target -> rows
    missing: dict = field(default_factory=dict)    # as Ledger.missing() returns it
    errors: dict = field(default_factory=dict)     # target -> errors that the application saw
    overlaps: list = field(default_factory=list)   # primaries that acknowledged after the next had begun
    doubles: list = field(default_factory=list)    # ARP questions that two machines answered
    margin_s: float = None                         # last acknowledgement of the old primary .. first of the new one
    recovery_s: float = 0.0                        # until full redundancy is back after the fault is lifted
    moves: bool = None                             # as the fault says
    spares: tuple = ()
    resumed_at: dict = field(default_factory=dict)  # target -> the end of its outage, monotonic
    after_lease_s: float = None
    wrong_verdicts: list = field(default_factory=list)  # as VerdictWatch.violations() returns them
    lost_sessions: list = field(default_factory=list)   # their errors
    stale_reads: list = field(default_factory=list)     # of clients on the data nodes, in a lab with containers
    of_services: list = field(default_factory=list)     # as Services.violations() returns them

    @property
    def lost(self):
        """target -> the number of acknowledged rows that some host lacks."""
        return {target: count(places) for target, places in self.missing.items()}

    @property
    def violations(self):
        """Promises that were broken, in words; empty is the only good result."""
        out = describe(self.missing) + self.wrong_verdicts + ["a session was lost although nothing failed: " + e for e in self.lost_sessions]
        out += self.stale_reads + self.of_services
        for old, new, seconds in self.overlaps:
            out.append("%s still acknowledged %.3f s after %s had begun to" % (old, seconds, new))
        if self.doubles:
            out.append("%d ARP questions were answered by two machines, first %s" % (len(self.doubles), sorted(self.doubles[0][1])))
        for target in self.spares:
            if self.errors.get(target):
                out.append("a write to %s failed: %s" % (target, self.errors[target][0]))
        if self.moves is not None and self.moves != (self.primary_before != self.primary_after):
            out.append("the primary was %s and is %s" % (self.primary_before, self.primary_after))
        return out


def trial(lab, fault, connections=1, switch_back=False, ledger=None, check_verdict=False, stays_degraded=False, targets=("postgresql", "store")):
    """One fault while applications write. Raises only when the cluster does not come back; promises broken stand in Result.violations.

    switch_back: a primary that the fault replaced becomes the primary again before the rows are compared. ledger: also gets the rows.
    check_verdict: the health verdict must not be ok during a long outage, and must be ok afterwards unless it `stays_degraded`.
    """
    status = wait_for_leader(lab)
    primary, leader = lab.group(status)["primary"], status["leader"]
    name = "%d-%s" % (next(RUNS), re.sub("[^a-z0-9]+", "-", fault.name)[:20])
    with contextlib.ExitStack() as running:
        probes = [running.enter_context(lab.probe(name, connections=connections, targets=targets))]
        verdicts = running.enter_context(VerdictWatch(lab)) if check_verdict else None
        if fault.is_cut:
            probes.append(running.enter_context(lab.probe(name + "-in", host=primary, targets=("postgresql",),
                                                          address=lab.env["LAB_ADDRESS_" + primary], arp=False)))
            # It writes only while this host is the primary.
            wait_for("a write on %s" % primary, lambda: has_written(probes[1]) or lab.primary() != primary, every=0.1)
        probes[0].wait_writing(since=0, rows=ROWS)
        readers = start_readers(running, probes[0]) if lab.containers else []
        sessions = {}
        if fault.keeps_sessions:
            sessions = {"database": running.enter_context(hold(lab)), "store": running.enter_context(hold_on_store(lab))}
        window, recovery = suffer(lab, fault, primary, leader, probes[0])
        if verdicts and not stays_degraded:
            verdicts.wait_ok()
        after = lab.wait_primary()
        lost_sessions = ["%s: %s" % (target, session.error) for target, session in sessions.items() if not session.survived()]
        if switch_back and after != primary:
            lab.hand_over(primary)
        probes[0].wait_writing(rows=ROWS)
        ended_at = time.monotonic()
        for reader in readers:
            reader.wait_read(ended_at)
    for probe in probes if ledger else []:
        ledger.add(probe)
    result = Result(fault.name, primary, after, recovery_s=recovery, moves=fault.moves, spares=fault.spares, lost_sessions=lost_sessions)
    result.stale_reads = stale_reads(readers, probes[0])
    result.wrong_verdicts = verdicts.violations(probes[0]) if verdicts else []
    return summary(lab, result, probes, window)


def has_written(probe):
    report = probe.report()
    return report and report.acks("postgresql")


def suffer(lab, fault, primary, leader, probe):
    """Strikes, undoes, and waits until the cluster is whole. Returns the window in which outages count, and the seconds of the recovery."""
    struck_at = time.monotonic()
    struck = fault.strike(lab, primary, leader)
    hold_s = OBSERVE_S[lab.profile] if fault.hold_s is None else fault.hold_s
    time.sleep(max(0, struck_at + hold_s - time.monotonic()))  # the window that is measured
    if not fault.may_stop:
        probe.wait_writing(rows=ROWS)
    observed_until = time.monotonic()
    if fault.undo:
        fault.undo(lab, primary, struck)
    undone_at = time.monotonic()
    lab.wait_redundant()
    recovery = time.monotonic() - undone_at
    if fault.may_stop:
        probe.wait_writing(rows=ROWS)
        observed_until = time.monotonic()
    return (struck_at, observed_until), recovery


def wait_for_leader(lab):
    def check():
        status = lab.wait_redundant()
        return status if status.get("leader") else None
    return wait_for("a leader", check)


def broken_promises(lab, probe, verdicts):
    """Stops `probe`, and returns in words what it and the VerdictWatch saw of what must never happen. For tests that are no trial."""
    verdicts.wait_ok()
    probe.stop()
    return summary(lab, Result("", "", "", wrong_verdicts=verdicts.violations(probe)), [probe], (0, float("inf"))).violations


def summary(lab, result, probes, window):
    """Fills in `result` from what the probes recorded. The first one wrote through the VIP."""
    report = probes[0].report()
    for target in probes[0].targets:
        result.outage_s[target], start = report.outage(target, since=window[0], until=window[1])
        result.resumed_at[target] = start + result.outage_s[target]
        result.acked[target] = len(report.acks(target))
        result.errors[target] = [e["text"] for e in report.errors(target) if window[0] <= e["at"] <= window[1]]
    for inside in probes[1:]:  # one history: what the cut-off server acknowledged to its neighbours counts like everything else
        report.records += inside.report().records
    result.missing = Ledger(lab, *probes).missing()
    result.overlaps = report.overlaps("postgresql")
    result.doubles = Owners(report.records).doubles()
    reigns = report.reigns("postgresql")
    if len(reigns) > 1:
        result.margin_s = min(b[2] - a[3] for a, b in zip(reigns, reigns[1:]))
    return result
