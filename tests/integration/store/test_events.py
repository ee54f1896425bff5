"""Programs on libmha4rdb while the cluster changes: what they are told, when, and what becomes of their writes.

Run: /usr/bin/python3 -m pytest tests/integration/store/test_events.py
"""
import json
import os
import subprocess
import time

import pytest

from lab import LAB, Lab, REPO, wait_for
from library import EXAMPLES, LIBRARY

pytestmark = [pytest.mark.lab, pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")]

RIDER = os.path.join(REPO, "tests", "lib", "rider.py")
SOON_MS = 100  # the target, for most of many events


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3) as lab:
        lab.wait_redundant()
        yield lab


def build(folder, name):
    """A program of docs/examples, as its users would build it."""
    program = folder / name
    subprocess.run(["cc", "-g", "-Wall", "-Wextra", "-Werror", "-pedantic", f"-I{REPO}/store/client", str(EXAMPLES / (name + ".c")), f"-L{LIBRARY.parent}",
                    "-lmha4rdb", f"-Wl,-rpath,{LIBRARY.parent}", "-o", str(program)], check=True)
    os.chmod(folder, 0o755)
    return program


@pytest.fixture(scope="module", name="watcher")
def built_watcher(tmp_path_factory):
    return build(tmp_path_factory.mktemp("watcher"), "watcher")


def options(lab, more=""):
    hosts = ",".join(lab.env["LAB_ADDRESS_" + h] for h in lab.data_hosts)
    return f"hosts={hosts} user={lab.env['LAB_USER']} password={lab.env['LAB_PASSWORD']} {more}"


class Program:
    """One that runs on the client's host until its input is closed; its lines as they come."""

    def __init__(self, lab, name, *command):
        self.path = os.path.join(lab.dir, name + ".out")
        with open(self.path, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen([LAB, "--dir", lab.dir, "exec", "client", "env", f"MHA_LIB={LIBRARY}", *map(str, command)],
                                            stdin=subprocess.PIPE, stdout=out, stderr=subprocess.STDOUT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.stdin.close()
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
                raise

    def lines(self):
        with open(self.path, encoding="utf-8") as f:
            return [line.rstrip("\n") for line in f if line.endswith("\n")]


class Watcher(Program):
    def __init__(self, lab, program, name, prepare_ms=0, under=(), more=""):
        super().__init__(lab, name, *under, program, options(lab, more), "main", name, prepare_ms)
        wait_for("the subscription of " + name, lambda: "subscribed" in self.lines(), 120)

    def events(self, kind=None):
        """(id, kind, group, node, ms after the commit, text)"""
        rows = [line.split("\t") for line in self.lines() if line[:1].isdigit()]
        return [(int(r[0]), r[1], r[2], r[3], int(r[4]), r[5]) for r in rows if kind in (None, r[1])]

    def wait(self, kind, count=1, seconds=60):
        return wait_for("%d events of the kind %s" % (count, kind), lambda: len(self.events(kind)) >= count and self.events(kind), seconds)


class Rider(Program):
    def __init__(self, lab, table, more=""):
        super().__init__(lab, "rider-" + table, "/usr/bin/python3", RIDER, options(lab, "commit=certain timeout=60000 " + more), table)
        self.table = table

    def calls(self):
        lines = [line for line in self.lines() if line.strip()]
        assert all(line.startswith("{") for line in lines), lines[-5:]
        return [json.loads(line) for line in lines]

    def wait_writing(self, rows=20):
        count = len(self.calls())
        wait_for("%d more rows in %s" % (rows, self.table), lambda: len(self.calls()) >= count + rows)

    def check(self, read):
        """Every call has an answer; what was acknowledged is there once, what was refused is not."""
        calls = self.calls()
        found = [int(x) for x in read(f"SELECT id FROM {self.table} ORDER BY id").split()]
        good, bad = {c["id"] for c in calls if c["code"] == 0}, [c for c in calls if c["code"] != 0]
        assert len(found) == len(set(found)), "written twice: %s" % sorted({x for x in found if found.count(x) > 1})[:5]
        assert not good - set(found), "acknowledged and lost: %s" % sorted(good - set(found))[:5]
        assert not bad, bad[:3]
        print("%s: %d calls, the longest took %.2f s" % (self.table, len(calls), max(c["took"] for c in calls)))


def switch_over(lab, **more):
    other = next(h for h in lab.data_hosts if h != lab.wait_primary())
    start = time.monotonic()
    lab.shell(other, "-y", "group", "switchover", "main", **more)
    return time.monotonic() - start


def check_told(lab, watcher, what):
    """Each event once, in order, none left out; and how soon."""
    told = watcher.events()
    ids = [e[0] for e in told]
    assert ids == sorted(set(ids))
    rows = lab.psql(lab.vip, f"SELECT id FROM event WHERE id BETWEEN {ids[0]} AND {ids[-1]} ORDER BY id", database="mha", port=lab.env["LAB_SQL_PORT"])
    assert ids == [int(x) for x in rows.split()]
    late = sorted(e[4] for e in told)
    print("%s: %d events, told %d ms after their commit (median), %d ms at most, %d of them after more than 100 ms" % (
        what, len(late), late[len(late) // 2], late[-1], sum(x > 100 for x in late)))
    for event in told:
        if event[4] > SOON_MS:
            print("  late:", *event)
    return late


def test_anybody_who_may_log_in_sees_the_status_on_any_node(lab, watcher):
    expected = lab.status()
    for host in lab.data_hosts:
        status = json.loads(lab.store_sql("SHOW mha.status", host))
        assert (status["leader"], status["version"], len(status["nodes"])) == (expected["leader"], 1, 3)
    primary = lab.wait_primary()
    with Watcher(lab, watcher, "looker") as w:
        assert w.lines()[1] == "\t".join(["primary", primary, lab.env["LAB_ADDRESS_" + primary], lab.env["LAB_DB_PORT"]])
        assert w.lines()[0].startswith("leader\tn") and w.lines()[0].endswith("\t" + lab.env["LAB_SQL_PORT"])


def test_a_switchover_waits_for_who_prepares_and_not_for_ever(lab, watcher):
    lab.shell(lab.wait_primary(), "group", "policy", "main", "prepare_limit=30s")
    with Watcher(lab, watcher, "busy", 1200) as busy:
        took = switch_over(lab)
        assert took > 1.2
        assert [e[1] for e in busy.wait("primary")] and busy.events("prepare")
        assert any("waiting for busy to acknowledge" in e[5] for e in busy.events())
        assert not any("did not acknowledge" in e[5] for e in busy.events())
    lab.shell(lab.wait_primary(), "group", "policy", "main", "prepare_limit=2s")
    with Watcher(lab, watcher, "deaf", -1) as deaf:
        took = switch_over(lab)
        assert took >= 2
        wait_for("the event", lambda: any(e[5].startswith("deaf did not acknowledge the switchover in time") for e in deaf.events()))
        other = next(h for h in lab.data_hosts if h != lab.primary())
        lab.shell(other, "group", "policy", "main", "prepare_limit=none")
        wait_for("the policy", lambda: lab.group()["prepare_limit"] == "none")
        switch_over(lab)
        wait_for("both switchovers", lambda: len(deaf.events("prepare")) == 2 and len(deaf.events("primary")) == 2)
        assert sum("did not acknowledge" in e[5] for e in deaf.events()) == 1
        lab.shell(other, "group", "policy", "main", "prepare_limit=2s")


def test_who_only_listens_learns_the_other_hosts(lab, watcher):
    def hosts_in_use():
        peers = lab.run("client", "ss", "-Htn", "state", "established", "dport", lab.env["LAB_SQL_PORT"]).stdout
        return {line.split()[-1] for line in peers.splitlines()}
    lab.wait_redundant()
    with Watcher(lab, watcher, "learner", more="hosts=" + lab.env["LAB_ADDRESS_n1"]):
        wait_for("a session at a second host", lambda: len(hosts_in_use()) > 1, 120, 0.2)


def ride(lab, watcher, rounds, name):
    with Watcher(lab, watcher, name) as w, Rider(lab, name + "_store") as store, Rider(lab, name + "_group", "group=main") as group:
        for _ in range(rounds):
            lab.wait_redundant()
            old = lab.wait_primary()
            wait_for("the leader to follow the primary", lambda: lab.status().get("leader") == old, every=0.2)
            store.wait_writing()
            group.wait_writing()
            failovers, silences = len(w.events("failover")), len(w.events("node down"))
            lab.crash(old)
            w.wait("failover", failovers + 1)
            w.wait("node down", silences + 1)
            lab.wait_primary(not_this=old)
            store.wait_writing()
            group.wait_writing()
            recovered = len(w.events("recovered"))
            lab.start(old)
            lab.wait_redundant()
            w.wait("recovered", recovered + 1)
            switch_over(lab)
            store.wait_writing()
            group.wait_writing()
        for program in store, group:
            program.process.stdin.close()
            program.process.wait(90)
        store.check(lambda sql: lab.store_sql(sql))
        group.check(lambda sql: lab.database_sql(lab.vip, sql))
        assert w.wait("primary", 2 * rounds) and w.events("leader")
        return check_told(lab, w, name)


@pytest.mark.long
def test_programs_ride_through_a_failover_and_a_switchover(lab, watcher):
    ride(lab, watcher, 1, "ride")


@pytest.mark.long
@pytest.mark.seconds(1800)
def test_programs_ride_through_twenty_of_each(lab, watcher):
    late = ride(lab, watcher, 20, "long")
    assert late[len(late) // 2] < SOON_MS


@pytest.mark.long
def test_a_recovery_is_said_until_somebody_acknowledges_it(lab, watcher):
    """Also after a change of the leader, to programs that were not there when it happened."""
    lab.wait_redundant()
    old = lab.wait_primary()
    lab.crash(old)
    lab.wait_primary(not_this=old)
    lab.start(old)
    lab.wait_redundant()
    with Watcher(lab, watcher, "late", -1) as w:
        number = w.wait("recovered")[0][0]
    switch_over(lab)
    with Watcher(lab, watcher, "later", 0) as w:
        assert w.wait("recovered")[0][0] == number
        wait_for("the acknowledgement", lambda: lab.psql(lab.vip, f"SELECT must_ack FROM event WHERE id = {number}", database="mha",
                                                         port=lab.env["LAB_SQL_PORT"]) == "0")
    with Watcher(lab, watcher, "last", 0) as w:
        switch_over(lab)
        w.wait("primary")
        assert not w.events("recovered")


VALGRIND = ["valgrind", "-q", "--error-exitcode=99", "--leak-check=full", f"--suppressions={REPO}/tests/valgrind.supp"]
JOBS = 1000


def check_end(program, seconds=20):
    """Valgrind says nothing but what it finds."""
    assert program.process.wait(seconds) == 0, "\n".join(line for line in program.lines() if line.startswith("=="))[:4000] or program.lines()[-3:]


def write_jobs(lab, writer, name, disturb):
    """It loses the host in the middle of its work; each job is written once all the same."""
    def written():
        return int(lab.store_sql("SELECT total FROM job_count", check=False) or 0)
    before = written()
    with Program(lab, name, *VALGRIND, writer, options(lab, "commit=certain timeout=60000"), JOBS) as program:
        wait_for("a tenth of the jobs", lambda: written() > before + JOBS / 10)
        disturb()
        assert program.process.poll() is None, "it had ended before"
        check_end(program, 240)
    assert written() == before + JOBS == int(lab.store_sql("SELECT count(*) FROM job"))


@pytest.mark.long
@pytest.mark.seconds(900)
def test_valgrind_finds_nothing_in_programs_that_lose_their_host(lab, watcher, tmp_path_factory):
    writer = build(tmp_path_factory.mktemp("writer"), "writer")
    lab.wait_redundant()
    old = lab.wait_primary()
    with Watcher(lab, watcher, "checked", under=VALGRIND, more="timeout=100000") as w:
        write_jobs(lab, writer, "failover-writer", lambda: lab.crash(old))
        w.wait("failover")
        lab.start(old)
        lab.wait_redundant()
        write_jobs(lab, writer, "switchover-writer", lambda: switch_over(lab))
        w.wait("primary", 2)
        w.process.stdin.close()
        check_end(w)
