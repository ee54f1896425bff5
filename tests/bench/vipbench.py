"""`contrib/bench vip`: how fast an address moves when its owner fails, and for how long two machines answer for it. Ours beside keepalived.

Everything that belongs to the product is killed or frozen on the owner's host, so nothing of it can clean up. A client asks by ARP every 20 ms.
"""

import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

import rounds
from arpwatch import INTERVAL_S, Owners
from benchdoc import Result
from contestants import SETUP_HINT, Unavailable, wait_for
from hostnet import Hosts
from idlebench import opened
from lab import PROBER, Lab
from peerprograms import with_version
from prober import Report

SETTLED_S = 2
OBSERVE_S = 8  # after the fault; keepalived takes three to four seconds
FAULTS = {"host-crash": "host dies", "kill": "all processes killed, host up", "freeze": "all processes frozen (SIGSTOP)"}


class Watch:
    """Who answers for an address, seen from a client's host: command runs the prober there."""

    def __init__(self, path, command, address):
        self.path = path
        self.process = subprocess.Popen([*command, "/usr/bin/python3", PROBER, "--run", "vip", "--out", path, "--arp", address], stdin=subprocess.PIPE)

    def owners(self):
        return Owners(Report(self.path).records if os.path.exists(self.path) else [])

    def settled(self):
        """The one machine that has answered for two seconds, or None."""
        now = time.monotonic()
        answers = self.owners().answers
        recent = {mac for at, _, mac in answers if at > now - SETTLED_S}
        is_long = answers and answers[0][0] < now - SETTLED_S and answers[-1][0] > now - 0.1
        return recent.pop() if is_long and len(recent) == 1 else None

    def stop(self):
        self.process.stdin.close()
        self.process.wait(10)


class Ours:
    address, client = "10.77.0.100", "client"

    def __init__(self, profile):
        self.name, self.profile, self.title = "mha4rdb-" + profile, profile, "mha4rdb `%s`" % profile

    def __enter__(self):
        self.lab = Lab(engine="none", profile=self.profile)
        self.lab.__enter__()
        self.hosts, self.dir = self.lab.data_hosts, self.lab.dir
        return self

    def __exit__(self, *_):
        self.lab.__exit__(None, None, None)

    def inside(self, host):
        return self.lab.command("exec", host)

    def pids(self, host):
        return [int(p) for p in self.lab.run("pids", host).stdout.split()]

    def crash(self, host):
        self.lab.crash(host)

    def restart(self, host):
        self.lab.crash(host)
        self.lab.start(host)
        self.lab.wait_redundant()


CONFIG = """
global_defs {
  vrrp_version 3
}
vrrp_instance address {
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority %d
  advert_int %g
  virtual_ipaddress {
    %s/24
  }
}
"""


class Keepalived:
    address = "10.78.0.100"

    def __init__(self, interval):
        self.name, self.interval = "keepalived-%g" % interval, interval

    @property
    def title(self):
        return "%s, advert %g s" % (with_version("keepalived", "keepalived"), self.interval)

    def __enter__(self):
        if not shutil.which("keepalived"):
            raise Unavailable("keepalived is not installed: " + SETUP_HINT)
        self.dir = opened(tempfile.mkdtemp(prefix="mha-bench-", dir="/var/tmp"))
        self.hosts = ["n1", "n2"]
        self.net = Hosts(self.dir, [*self.hosts, "client"])
        self.net.__enter__()
        for number, host in enumerate(self.hosts):
            os.mkdir(os.path.join(self.dir, host))
            with open(os.path.join(self.dir, host, "keepalived.conf"), "w", encoding="utf-8") as f:
                f.write(CONFIG % (100 - 10 * number, self.interval, self.address))
            self.boot(host)
        return self

    def __exit__(self, *_):
        self.net.__exit__()
        shutil.rmtree(self.dir, ignore_errors=True)

    def boot(self, host):
        folder = os.path.join(self.dir, host)
        self.net.boot(host, "keepalived --dont-fork --log-console --vrrp --use-file %s/keepalived.conf --pid %s/pid --vrrp_pid %s/vrrp.pid &\n" % (
            folder, folder, folder), user="root")

    def inside(self, host):
        return self.net.inside(host)

    def pids(self, host):
        return [pid for pid in self.net.pids(host) if os.readlink("/proc/%d/exe" % pid).endswith("/keepalived")]

    def crash(self, host):
        self.net.cut(host)
        self.net.halt(host)

    def restart(self, host):
        self.crash(host)
        subprocess.run([*self.inside(host), "ip", "address", "flush", "to", self.address, "dev", "eth0"], check=False)  # as a reboot would
        self.net.heal(host)
        self.boot(host)
        time.sleep(4 * self.interval + 1)


CONTESTANTS = [Ours("default"), Ours("fast"), Keepalived(1), Keepalived(0.1)]


def hardware_address(contestant, host):
    return subprocess.run([*contestant.inside(host), "cat", "/sys/class/net/eth0/address"], capture_output=True, text=True, check=True).stdout.strip()


def trial(contestant, fault, number):
    """(seconds until another machine answers, seconds during which two did)"""
    macs = {hardware_address(contestant, h): h for h in contestant.hosts}
    watch = Watch(os.path.join(contestant.dir, "%s-%d.jsonl" % (fault, number)), contestant.inside("client"), contestant.address)
    try:
        before = wait_for("an owner of the address", watch.settled)
        owner = macs[before]
        struck_at = time.monotonic()
        if fault == "host-crash":
            contestant.crash(owner)
        else:
            for pid in contestant.pids(owner):
                os.kill(pid, signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
        time.sleep(OBSERVE_S)
    finally:
        watch.stop()
    owners = watch.owners()
    taken = next((at for at, _, mac in owners.answers if at > struck_at and mac != before), float("inf"))
    doubles = [at for at, _ in owners.doubles() if at > struck_at]
    contestant.restart(owner)
    return taken - struck_at, doubles[-1] - doubles[0] + INTERVAL_S if doubles else 0.0


def play(contestant, number, results):
    with contestant:
        for fault in FAULTS:
            seconds, double = trial(contestant, fault, number)
            results[contestant.name].setdefault(fault, []).append((seconds, double))
            print("  %s, %s: %.2f s, two owners for %.2f s" % (contestant.name, fault, seconds, double), file=sys.stderr, flush=True)


def medians(results, contestants, fault):
    """{title: (seconds until the next owner answers, seconds with two)} of those that have a result."""
    return {c.title: tuple(statistics.median(t[i] for t in results[c.name][fault]) for i in (0, 1)) for c in contestants if fault in results[c.name]}


def rows(results, contestants):
    out = [["seconds until the next owner answers; with two owners"] + [c.title for c in contestants]]
    for fault, what in FAULTS.items():
        found = medians(results, contestants, fault)
        out.append([what] + ["%.2f; %.1f" % found[c.title] if c.title in found else "-" for c in contestants])
    return out


def missed(results, contestants):
    """One owner, always, and soon another one: of us. None: we did not take part."""
    out = []
    ours = [c for c in contestants if isinstance(c, Ours)]
    for c, fault in ((c, f) for c in ours for f in FAULTS):
        trials, where = results[c.name].get(fault, []), "%s, %s" % (c.title, FAULTS[fault])
        if not trials:
            out.append(where + ": no result")
        elif max(seconds for seconds, _ in trials) > OBSERVE_S:
            out.append("%s: nobody took over within %d s" % (where, OBSERVE_S))
        if any(double for _, double in trials):
            out.append("%s: two owners for %.2f s" % (where, max(double for _, double in trials)))
    return out if ours else None


def run(args):
    contestants = rounds.chosen(args.only, CONTESTANTS)
    results = {c.name: {} for c in contestants}
    rounds.play(contestants, args.trials, lambda contestant, number: play(contestant, number, results))
    return Result("Medians; duplicate owners were monitored for %d s." % OBSERVE_S, [rows(results, contestants)], missed(results, contestants))
