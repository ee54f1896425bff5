"""Rougher faults than those of faults.py: each action on each kind of host, two at once, and power lost in a chosen step of a failover.

tests/chaos runs them one by one, `contrib/bench soak` in random order; the trial and its checks are those of faults.py.
"""

import collections
import contextlib
import os
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from disturbances import broken_link, frozen, repeated, stunned, switch_outage
from faults import Fault
from lab import DEADLINE_S, LAB, server_name, wait_for
from stall import Disks

OWN_PROGRAMS = ("mhad", "control", "mha-stored", "mha-dbd", "mha-vipd")
PROGRAMS = (*OWN_PROGRAMS, "postmaster")


def processes(lab, host, program):
    """`control` is mhad's control process; `mhad` is that and its parent, which nobody restarts. `postmaster` is the database server."""
    if program == "control":
        return lab.children_of_program(host, "mhad")  # none while the host is off
    return lab.pids(host, server_name(lab.engine) if program == "postmaster" else program)


def send(program, number):
    def strike(lab, host):
        for pid in processes(lab, host, program):
            send_one(pid, number)
    return strike


def send_one(pid, number):
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        pass  # it has ended or was replaced meanwhile


FROZEN = collections.defaultdict(contextlib.ExitStack)  # by (lab's directory, host); closing one thaws


def freeze_host(lab, host):
    """As a paused virtual machine: nothing runs, and nothing knows about it afterwards."""
    FROZEN[lab.dir, host].enter_context(stunned(lab, [host]))


def freeze_server(lab, host):
    FROZEN[lab.dir, host].enter_context(frozen(lambda: processes(lab, host, "postmaster")))


TOLD = set()  # (lab's directory, host) whose mhad was told to stop


def stop(lab, host):
    """As `systemctl stop` does."""
    for pid in lab.pids(host, "mhad")[:1]:
        send_one(pid, signal.SIGTERM)
        TOLD.add((lab.dir, host))


ACTIONS = {  # what happens to a host
    "stop": stop,
    "power": lambda lab, host: lab.crash(host),
    "cut": lambda lab, host: lab.cut(host),
    "cut-in": lambda lab, host: lab.cut(host, "--in"),
    "cut-out": lambda lab, host: lab.cut(host, "--out"),
    "loss-1": lambda lab, host: lab.run("loss", host, "1"),
    "loss-5": lambda lab, host: lab.run("loss", host, "5"),
    "loss-20": lambda lab, host: lab.run("loss", host, "20"),
    "silence": lambda lab, host: lab.run("silence", host),
    "freeze": freeze_host,
    **{p + "-kill": send(p, signal.SIGKILL) for p in PROGRAMS},
    **{p + "-freeze": send(p, signal.SIGSTOP) for p in OWN_PROGRAMS},
    "postmaster-freeze": freeze_server,
}
ARBITER_LACKS = ("mha-dbd", "mha-vipd", "postmaster")


def host_of(lab, role, primary):
    """`replica` and `other` are the first and the last data host that is not the primary: the same one when there are two."""
    replicas = [h for h in lab.data_hosts if h != primary]
    return {"primary": primary, "replica": replicas[0], "other": replicas[-1], "arbiter": "arb"}[role]


def is_on(lab, host):
    """mhad's parent process runs; without it, nothing on the host is restarted."""
    try:
        with open(os.path.join(lab.dir, host, "mhad.pid"), encoding="ascii") as f:
            return bool(os.readlink("/proc/%d/exe" % int(f.read())))  # a zombie has none
    except OSError:
        return False


def restore(lab, _primary=None, hosts=None):
    """Ends whatever the actions began."""
    for host in sorted(set(hosts or lab.hosts)):
        FROZEN[lab.dir, host].close()
        # Only mha-dbd may resume a server that it has suspended.
        lab.signal([pid for program in OWN_PROGRAMS for pid in processes(lab, host, program)], signal.SIGCONT)
        if (lab.dir, host) in TOLD:
            TOLD.discard((lab.dir, host))
            wait_for("mhad on %s to stop" % host, lambda h=host: not is_on(lab, h), 120)
        if is_on(lab, host):
            lab.heal(host)
        else:
            lab.crash(host)
            lab.start(host)


def one(role, action, hold_s=None, **more):
    """A fault: what happens to the host that has this role at that moment."""
    def strike(lab, primary, _leader):
        host = host_of(lab, role, primary)
        ACTIONS[action](lab, host)
        return [host]
    return Fault("%s/%s" % (role, action), "%s: %s" % (role, action), strike, undo=restore, is_cut=True, hold_s=hold_s, **more)


def both(first, second, pause_s, hold_s=None):
    """The second one strikes while the first one lasts. Then writing may stop, and nothing else may happen."""
    def strike(lab, primary, leader):
        hosts = first.strike(lab, primary, leader)
        time.sleep(pause_s)
        return hosts + second.strike(lab, primary, leader)
    name = "%s + %s" % (first.name, second.name)
    return Fault(name, name, strike, undo=restore, is_cut=True, hold_s=hold_s, may_stop=True)


def power_off(lab, hosts):
    """At the same instant: one after the other, the rest would have time for a failover."""
    lab.signal([pid for host in hosts for pid in lab.all_pids(host)], signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lab.crash, hosts))


def power_on(lab, hosts):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lab.start, hosts))


def blackout(lab, _primary, _leader):
    power_off(lab, lab.hosts)
    power_on(lab, lab.hosts)
    return lab.hosts


def blackout_with_late_primary(lab, primary, _leader):
    """For replicas that do not flush: the primary stays off until the leader has refused to replace it, or has replaced it."""
    def is_decided():
        group = lab.group()
        return group.get("primary", primary) != primary or "unflushed relay log" in group.get("reason", "")
    power_off(lab, lab.hosts)
    power_on(lab, [host for host in lab.hosts if host != primary])
    wait_for("a decision on the failover", is_decided, 180, every=0.5)
    lab.start(primary)
    return lab.hosts


def fail_twice(back):
    """The primary fails, then its successor. The rest is no majority; one of the two comes back: the `first` that failed, or the `last`."""
    def strike(lab, primary, _leader):
        lab.crash(primary)
        successor = lab.wait_primary(not_this=primary)
        if len(lab.data_hosts) > 2:
            wait_for("a standby that has every commit", lambda: any(i["sync"] for i in lab.group().get("instances", [])), every=0.2)
        lab.crash(successor)
        lab.start(primary if back == "first" else successor)
        return [primary, successor]
    return strike


def wide(name, what, strike):
    return Fault(name, what, strike, undo=restore, is_cut=True, hold_s=0)


BLACKOUT = wide("blackout", "every host loses its power and boots", blackout)
LATE_PRIMARY = wide("blackout/late-primary", "every host loses its power, and the primary boots last", blackout_with_late_primary)
TWICE = [wide("twice/%s-back" % back, "the primary fails, then its successor; the %s that failed comes back" % back, fail_twice(back))
         for back in ("first", "last")]
# Nothing on the host is left that could stop the old primary but the kernel's deadline; then it is connected again, and goes on.
HEADLESS = both(both(one("primary", "mha-dbd-freeze"), one("primary", "mhad-freeze"), 0), one("primary", "cut"), 0)

# --- passing disturbances, in a lab with disks ---

DISTURBANCES = {  # (lab, the hosts other than the primary's) -> the context in which it lasts
    "switch-outage": lambda lab, others: switch_outage(lab),
    "switch-outage/others": switch_outage,
    "stun": lambda lab, others: stunned(lab, lab.hosts),
    "stun/others": stunned,
    "disk-stall": lambda lab, others: Disks(lab).stalled(lab.hosts, DEADLINE_S, gap_s=0),
}


def disturbance(kind, seconds):
    """No majority can replace the primary meanwhile, so it must keep its role and its sessions."""
    def strike(lab, primary, _leader):
        with DISTURBANCES[kind](lab, [host for host in lab.hosts if host != primary]):
            time.sleep(seconds)
        time.sleep(2 * lab.lease_s)  # for a late reaction
    name = "%s for %.1f s" % (kind, seconds)
    return Fault(name, name, strike, moves=False, is_cut=True, hold_s=0, keeps_sessions=True)


# --- full disks, in a lab with disks ---


def full_disk(role, hold_s, is_power_cut=False):
    """is_power_cut: the host then loses power, and boots with its disk still full."""
    def strike(lab, primary, _leader):
        host = host_of(lab, role, primary)
        lab.run("disk", host, "fill")
        if is_power_cut:
            time.sleep(hold_s / 2)
            lab.crash(host)
            lab.start(host)
        return host

    def undo(lab, primary, host):
        lab.run("disk", host, "free")
        restore(lab, primary, [host])
    name = "%s/disk-full%s" % (role, "-power" if is_power_cut else "")
    return Fault(name, name, strike, undo=undo, is_cut=True, hold_s=hold_s)


# --- parts that fail halfway, in a lab with disks ---


@contextlib.contextmanager
def failed_disk(lab, host):
    lab.run("disk", host, "fail")
    yield
    lab.crash(host)
    lab.start(host)


GRAY = {  # (lab, the sick host, another host, seconds of each outage) -> the context in which it lasts
    "disk-stutters": lambda lab, host, other, s: repeated(lambda: Disks(lab).stalled([host], DEADLINE_S, gap_s=0), s, 0.3),
    "disk-fails": lambda lab, host, other, s: failed_disk(lab, host),
    "flaps": lambda lab, host, other, s: repeated(lambda: switch_outage(lab, [host]), s, 1),
    "link-flaps": lambda lab, host, other, s: repeated(lambda: broken_link(lab, host, other), s, 1),
    "link-breaks": lambda lab, host, other, s: broken_link(lab, host, other),
}


def gray(kind, role, other_role, outage_s):
    """Writing must go on while it lasts."""
    def strike(lab, primary, _leader):
        host = host_of(lab, role, primary)
        other = host_of(lab, other_role, primary)
        lasting = contextlib.ExitStack()
        lasting.enter_context(GRAY[kind](lab, host, other if other != host else next(h for h in lab.hosts if h != host), outage_s))
        return lasting
    name = "%s/%s" % (role, kind)
    return Fault(name, name, strike, undo=lambda lab, primary, lasting: lasting.close(), is_cut=True, hold_s=20)


# --- restored disks and cloned machines ---

DISKS = ("data", "state", "both")
SNAPSHOT_AGE_S = 1.5  # at least: a snapshot lacks rows, and the high-water marks (committed once a second) have moved past it
SNAPSHOT_REUSE_S = 150  # at most: a MariaDB replica must apply all writes since then within a test's deadline
CLONE_S = 5.0  # long enough for a clone to boot, wait out a lease and ask for one


def take_snapshot(lab, host, primary, may_reuse):
    """may_reuse: a recent snapshot from an earlier fault will do, however many failovers ago that was."""
    if may_reuse and lab.has_snapshot(host, SNAPSHOT_REUSE_S):
        return
    lab.snapshot(host)
    lab.hand_over(primary)  # on a busy machine the pause causes a failover
    time.sleep(SNAPSHOT_AGE_S)


def restored(role, disks, is_blackout=False, may_reuse=False):
    """A host loses power and boots from an older snapshot. is_blackout: all the other hosts are off meanwhile, and boot with their own disks."""
    def strike(lab, primary, _leader):
        host = host_of(lab, role, primary)
        take_snapshot(lab, host, primary, may_reuse)
        hosts = lab.hosts if is_blackout else [host]
        power_off(lab, hosts)
        lab.restore(host, disks=disks)
        power_on(lab, hosts)
        return hosts
    name = "%s%s/restore-%s" % ("blackout/" if is_blackout else "", role, disks)
    return Fault(name, name, strike, is_cut=True, hold_s=0)


def cloned(role, may_reuse=False):
    """A copy of a host runs beside it for a while. Both answer for the host's address, so writing may stop until the copy is gone."""
    def strike(lab, primary, _leader):
        host = host_of(lab, role, primary)
        take_snapshot(lab, host, primary, may_reuse)
        with lab.clone(host):
            time.sleep(CLONE_S)
    name = role + "/clone"
    return Fault(name, name, strike, is_cut=True, hold_s=0, may_stop=True)


# --- power lost in a step ---

SLOW_STOP = 828
RULE = re.compile(r'"obj":"group main","msg":"rule (\d+): (\S+)')


class Steps:
    """Reads the controllers' logs as they are written: each decision about the group is a line that begins with its rule's number."""

    def __init__(self, lab):
        self.files = [open(os.path.join(lab.dir, h, "log", "mhad.log"), encoding="utf-8", errors="replace") for h in lab.data_hosts]
        for f in self.files:
            f.seek(0, os.SEEK_END)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for f in self.files:
            f.close()

    def wait(self, rule, seconds=DEADLINE_S):
        """The first word of the reason, which is mostly a host's name; "abandoned" when the switchover is, for a server that stops too slowly."""
        def check():
            for f in self.files:
                for line in f:
                    found = RULE.search(line)
                    if found and int(found[1]) in (rule, SLOW_STOP):
                        return found[2] if int(found[1]) == rule else "abandoned"
            return None
        return wait_for("rule %d" % rule, check, seconds, 0.0005)


class PowerSwitch:
    """Cuts a host's link and kills everything on it within a few milliseconds, which a new `lab crash` takes too long for."""

    def __init__(self, lab):
        self.lab = lab
        self.switch = subprocess.Popen(["ip", "-n", lab.env["LAB_NETNS_PREFIX"] + "sw", "-force", "-batch", "-"], stdin=subprocess.PIPE, text=True)
        self.pids = {h: lab.all_pids(h) for h in lab.hosts}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.switch.stdin.close()
        self.switch.wait()

    def off(self, host):
        self.switch.stdin.write("link set %s nomaster\n" % host)
        self.switch.stdin.flush()
        time.sleep(0.001)  # no connection may say goodbye
        for pid in self.pids[host]:
            send_one(pid, signal.SIGKILL)
        self.lab.crash(host)


def in_step(name, begin, rule, victim):
    """`begin` starts a failover or a switchover; when `rule` has decided, the power of `victim` fails: "old", "new", or "named" in the reason."""
    def strike(lab, primary, leader):
        target = host_of(lab, "replica", primary)
        for _ in range(4):
            with Steps(lab) as steps, PowerSwitch(lab) as power:
                process = begin(lab, primary, target)
                word = steps.wait(rule)
                if word != "abandoned":
                    host = {"old": primary, "new": target, "named": word}[victim]
                    power.off(host)
                if process:
                    process.kill()
                    process.wait()
            if word != "abandoned":
                return [host]
            lab.wait_redundant()
        raise AssertionError("the switchover was abandoned again and again")
    # Within about a second after a promotion, what only the new primary has is waited for.
    return Fault(name, name, strike, undo=restore, is_cut=True, hold_s=3, may_stop=victim != "old")


def end_server(lab, primary, _target):
    lab.signal(lab.postmaster(primary))


def ask_switchover(lab, _primary, target):
    """Nobody waits for the answer: who gives it may be the one that loses its power."""
    return subprocess.Popen([LAB, "--dir", lab.dir, "exec", target, "mha-shell", "-y", "group", "switchover", "main", "--to", target],
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


STEPS = [
    in_step("failover/fencing/old", end_server, 312, "old"),
    in_step("failover/fencing/replica", end_server, 312, "new"),
    in_step("failover/promoting/old", end_server, 510, "old"),
    in_step("failover/promoting/new", end_server, 510, "named"),
    in_step("failover/done/new", end_server, 610, "named"),
    in_step("switchover/checkpoint/old", ask_switchover, 340, "old"),
    in_step("switchover/checkpoint/new", ask_switchover, 340, "new"),
    in_step("switchover/stopping/old", ask_switchover, 710, "old"),
    in_step("switchover/stopping/new", ask_switchover, 710, "new"),
    in_step("switchover/promoting/old", ask_switchover, 810, "old"),
    in_step("switchover/promoting/new", ask_switchover, 810, "new"),
    in_step("switchover/done/new", ask_switchover, 610, "new"),
]
