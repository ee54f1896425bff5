"""What guards a primary beyond its lease: hooks, fence command, watchdog, failsafe."""

import contextlib
import os
import time

import pytest

from disturbances import switch_outage
from lab import Lab, wait_for
from suspension import is_stopped

pytestmark = pytest.mark.lab

PATIENCE_S = 10  # so long a primary hears no controller before its group's failsafe counts


@pytest.fixture(scope="module", name="lab", params=["ipv4", pytest.param("ipv6", marks=pytest.mark.long)])
def three_nodes(request):
    with Lab(nodes=3, vip=request.param) as lab:
        yield lab


def log_of(lab, host):
    folder = os.path.join(lab.dir, host, "log")
    out = []
    for name in sorted(os.listdir(folder)):
        with open(os.path.join(folder, name), encoding="utf-8", errors="replace") as f:
            out.append(f.read())
    return "".join(out)


def wait_log(lab, host, text, since=0):
    """Until the host's log says `text` oftener than `since` times."""
    wait_for("\"%s\" in the log of %s" % (text, host), lambda: log_of(lab, host).count(text) > since, every=0.2)


@contextlib.contextmanager
def store_outage(lab, hosts):
    """The stores of these hosts reach nobody; everything else on them goes on."""
    for host in hosts:
        lab.run("exec", host, "nft", "add table inet outage; add chain inet outage in { type filter hook input priority -300; };"
                " add rule inet outage in tcp dport 7401 drop; add rule inet outage in tcp sport 7401 drop")
    try:
        yield
    finally:
        for host in hosts:
            lab.run("exec", host, "nft", "delete table inet outage")


def configure(lab, host, lines):
    """Add lines to a host's node.yaml and let its guard and its control process read it; the server runs on. Returns when the
    host is a voter again: two that are silent at once would cost the primary its lease."""
    with open(os.path.join(lab.dir, host, "node.yaml"), "a", encoding="ascii") as f:
        f.write(lines)
    for program in ("mha-dbd", "mhad"):
        pids = lab.pids(host, program)
        lab.signal(pids[0] if program == "mha-dbd" else lab.children_of_program(host, program))
    wait_for("a new control process", lambda: lab.children_of_program(host, "mhad"))
    time.sleep(lab.lease_s + 1)  # a voter that has just started grants nothing for one lease


def events(lab):
    return lab.shell(lab.wait_redundant()["leader"], "cluster", "events").stdout


def others(lab, primary):
    return [h for h in lab.data_hosts if h != primary]


def set_failsafe(lab, value):
    status = lab.wait_redundant()
    lab.shell(status["leader"], "group", "policy", "main", "failsafe=" + value)
    lab.wait_redundant()


@pytest.mark.long
def test_a_candidate_whose_check_fails_is_passed_over(lab):
    primary = lab.wait_primary()
    refusing, willing = others(lab, primary)
    licence = os.path.join(lab.dir, "licence")
    configure(lab, refusing, "hooks:\n  before_promote: {command: 'test -e %s || { echo no licence here; exit 1; }'}\n" % licence)
    configure(lab, willing, "hooks:\n  on_role_change: {command: 'test $MHA_ROLE = replica'}\n")
    lab.wait_redundant()
    lab.shell(lab.status()["leader"], "group", "tag", "main", refusing, "priority=5")
    lab.wait_redundant()
    lab.signal(lab.postmaster(primary))
    assert lab.wait_primary(not_this=primary) == willing
    wait_for("an event of the hook", lambda: "group main on %s: hook on_role_change failed" % willing in events(lab), every=0.5)
    said = events(lab)
    assert "%s cannot be promoted (promote: before_promote: exit 1: no licence here) -> fail over again" % refusing in said
    with open(licence, "w", encoding="ascii"):
        pass  # for the tests that follow


@pytest.mark.long
def test_words_in_another_encoding_cost_no_lease():
    """They ride on the heartbeats that ask for the lease of the new primary, whose hook fails with a sentence in GBK."""
    with Lab(nodes=3) as lab:
        primary = lab.wait_primary()
        target = others(lab, primary)[0]
        words = os.path.join(lab.dir, "words")
        with open(words, "w", encoding="gbk") as f:
            f.write("\u9519\u8bef" * 60)
        configure(lab, target, "hooks:\n  on_role_change: {command: 'cat %s; exit 1'}\n" % words)
        lab.wait_redundant()
        lab.shell(lab.status()["leader"], "-y", "group", "switchover", "main", "--to", target, timeout=120)
        epoch = lab.group()["epoch"]
        wait_for("an event of the hook", lambda: "group main on %s: hook on_role_change failed" % target in events(lab), every=0.5)
        time.sleep(1.5 * lab.lease_s)
        group = lab.group(lab.wait_redundant())
        assert (group["primary"], group["epoch"]) == (target, epoch)
        assert "invalid frame" not in log_of(lab, primary)


FENCE = """#!/bin/sh
cat >>%(dir)s/fence-asked
test -e %(dir)s/fence-works || { echo "the power switch does not answer"; exit 1; }
"""


def test_nobody_takes_over_before_the_old_primary_is_known_to_be_off(lab):
    agent = os.path.join(lab.dir, "fence_test")
    with open(agent, "w", encoding="ascii") as f:
        f.write(FENCE % {"dir": lab.dir})
    os.chmod(agent, 0o755)
    with open(os.path.join(lab.dir, "fence-asked"), "w", encoding="ascii") as f:
        os.chmod(f.fileno(), 0o666)
    for host in lab.data_hosts:
        configure(lab, host, "fence: {mode: required, command: %s, options: [\"ip=10.0.0.1\"]}\n" % agent)
    lab.wait_redundant()
    os.truncate(os.path.join(lab.dir, "fence-asked"), 0)  # about hosts that were restarted
    primary = lab.wait_primary()
    lab.cut(primary)
    try:
        lab.wait_reason("the power switch does not answer")
        time.sleep(1.5 * lab.lease_s)  # without `required` another primary would be there
        assert lab.primary() == primary
        with open(os.path.join(lab.dir, "fence-works"), "w", encoding="ascii"):
            pass
        lab.wait_primary(not_this=primary)
    finally:
        lab.heal(primary)
    with open(os.path.join(lab.dir, "fence-asked"), encoding="ascii") as f:
        assert f.read().startswith("action=off\nip=10.0.0.1\nplug=%s\n" % primary)
    assert "fence command for node %s" % primary in events(lab)


@pytest.mark.long
def test_without_the_store_a_primary_goes_on_while_every_member_answers(lab):
    primary = lab.wait_primary()
    with lab.probe("failsafe", targets=("postgresql",)) as probe:
        probe.wait_writing()
        with store_outage(lab, others(lab, primary)):
            wait_log(lab, primary, "has had no contact with a leader")
            time.sleep(1.5 * lab.lease_s)
            report = probe.wait_writing()
            assert report.errors("postgresql") == []
            # One member less: the majority that is left would do for the lease, and does not do for failsafe.
            lab.cut(others(lab, primary)[1])
            cut_at = time.monotonic()
            wait_for("the primary to be suspended", lambda: is_stopped(lab.postmaster(primary)))
            assert not probe.report().acked_since("postgresql", cut_at + lab.lease_s + 2)
            lab.heal(others(lab, primary)[1])
        lab.wait_redundant()
        probe.wait_writing()
        probe.stop()
        assert not probe.missing("postgresql", lab.vip)


class Dog:
    """A FIFO where the watchdog's device would be: what is written to it, and when. nowayout: it could never be disarmed."""

    def __init__(self, path, nowayout=False):
        with open(path + ".nowayout", "w", encoding="ascii") as f:
            f.write("%d\n" % nowayout)
        os.mkfifo(path)
        os.chmod(path, 0o666)
        self.fd = os.open(path, os.O_RDWR | os.O_NONBLOCK)

    def read(self):
        try:
            return os.read(self.fd, 65536).decode()
        except BlockingIOError:
            return ""


@pytest.mark.long
def test_a_watchdog_is_fed_by_a_primary_and_disarmed_when_its_server_has_ended():
    with Lab(nodes=3) as lab:
        lab.wait_redundant()
        primary = lab.wait_primary()
        lacking, other = others(lab, primary)
        dog = Dog(os.path.join(lab.dir, primary, "watchdog"))
        endless = Dog(os.path.join(lab.dir, lacking, "watchdog"), nowayout=True)
        configure(lab, lacking, "watchdog: {mode: required, device: %s/%s/watchdog}\n" % (lab.dir, lacking))
        configure(lab, primary, "watchdog: {mode: required, device: %s/%s/watchdog}\n" % (lab.dir, primary))
        lab.wait_redundant()
        lab.shell(lab.status()["leader"], "group", "tag", "main", lacking, "priority=5")
        lab.wait_redundant()
        dog.read()
        wait_for("food", lambda: set(dog.read()) == {"+"})
        lab.cut(primary)
        try:
            wait_for("the end of the server", lambda: not lab.pids(primary, "postgres"))
            wait_for("the watchdog to be disarmed", lambda: "V" in dog.read(), every=0.01)
            assert lab.wait_primary(not_this=primary) == other
        finally:
            lab.heal(primary)
        assert "cannot be promoted" not in events(lab)  # it was known beforehand
        assert "%s/%s/watchdog cannot be disarmed (nowayout)" % (lab.dir, lacking) in str(lab.status()["health"])
        assert endless.read() == ""  # opened once, it would have reset its host


@pytest.mark.long
@pytest.mark.timing
def test_a_switch_outage_resets_no_host_with_a_watchdog():
    with Lab(nodes=3, profile="default") as lab:
        before = lab.group(lab.wait_redundant())
        dog = Dog(os.path.join(lab.dir, before["primary"], "watchdog"))
        lab.shell("n1", "-y", "group", "pause", "main")
        configure(lab, before["primary"], "watchdog: {mode: required, device: %s/%s/watchdog}\n" % (lab.dir, before["primary"]))
        lab.shell("n1", "-y", "group", "resume", "main")
        lab.wait_redundant()
        dog.read()
        wait_for("a keepalive", lambda: set(dog.read()) == {"+"})
        assert "resets this host after 1 s" in log_of(lab, before["primary"])
        with switch_outage(lab):
            wait_for("the watchdog to be disarmed", lambda: "V" in wait_for("a write within its timeout", dog.read, 1, 0.005), every=0)
            assert not lab.pids(before["primary"], "postgres")
            time.sleep(3)
        wait_for("the server", lambda: lab.psql(lab.vip, "SELECT 1", check=False))
        assert lab.group(lab.wait_redundant())["epoch"] == before["epoch"]


@pytest.mark.long
def test_without_the_store_and_failsafe_off_a_primary_is_suspended(lab):
    set_failsafe(lab, "off")
    primary = lab.wait_primary()
    with lab.probe("failsafe-off", targets=("postgresql",)) as probe:
        probe.wait_writing()
        with store_outage(lab, others(lab, primary)):
            struck_at = time.monotonic()
            wait_for("the primary to be suspended", lambda: is_stopped(lab.postmaster(primary)), PATIENCE_S + 20)
            assert probe.report().acked_since("postgresql", struck_at + PATIENCE_S / 2)  # not before it was time
        lab.wait_redundant()
        probe.wait_writing()
    set_failsafe(lab, "on")
