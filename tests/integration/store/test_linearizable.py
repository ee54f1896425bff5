"""What clients see of the store could have happened one after the other, whatever happens to its leader.

Clients on every node read and write registers and append to a list through their own node's SQL port, while the leader is killed, frozen and
cut off. The history is judged by tests/lib/linearize.py.

One leader gives up later than the others replace it: its election timeout is five times theirs. While it is cut off there are two leaders, and only
the lease keeps the old one from answering with what was true before. The store without the lease (the target mha-stored-without-lease) is found out
by the same schedule.
"""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

import pytest

from lab import LAB, REPO, Lab, wait_for
from linearize import OK, explain
from recorder import SCHEMA, History

RECORDER = REPO + "/tests/lib/recorder.py"
ROUNDS = 3          # of each fault
STRUCK_S = 3.0      # longer than an election takes
SLOW_ROUNDS = 4     # with two leaders
HUNT_ROUNDS = 30    # at most: the store without the lease usually shows it in the first one

pytestmark = [pytest.mark.lab, pytest.mark.timing]


class Recorders:
    """One on each host, on its own SQL port."""

    def __init__(self, lab):
        self.processes, paths = [], []
        for statement in SCHEMA:
            lab.store_sql(statement)
        for number, host in enumerate(lab.data_hosts, 1):
            path = os.path.join(lab.dir, f"history-{host}")
            dsn = "host=%s port=%s user=%s dbname=config gssencmode=disable" % (
                lab.env["LAB_ADDRESS_" + host], lab.env["LAB_SQL_PORT"], lab.env["LAB_USER"])
            command = [LAB, "--dir", lab.dir, "exec", host, "/usr/bin/python3", RECORDER, "--dsn", dsn, "--host", str(number)]
            self.processes.append(subprocess.Popen([*command, "--out", path], stdin=subprocess.PIPE))
            paths.append(path)
        wait_for("the recorders", lambda: all(map(os.path.exists, paths)))
        self.history = History(paths)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for p in self.processes:
            p.stdin.close()
        for p in self.processes:
            p.wait(20)

    def wait_writing(self):
        """Until every host has had a write acknowledged that began after now."""
        seen, writers = len(self.history.read()), set()
        now = time.monotonic()

        def all_write():
            new = self.history.read()[seen:]
            writers.update(o.client.partition("/")[0] for o in new if o.start > now and o.kind == "write" and o.outcome == OK)
            return len(writers) == len(self.processes)
        wait_for("a write from every node", all_write)


def leader(lab):
    return wait_for("a leader", lambda: lab.status().get("leader"))


def kill(lab, host):
    lab.signal(lab.pids(host, "mha-stored"))


@contextlib.contextmanager
def frozen(lab, host):
    pids = lab.pids(host, "mha-stored")
    lab.signal(pids, signal.SIGSTOP)
    yield
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # it was replaced meanwhile
            lab.signal(pid, signal.SIGCONT)


@contextlib.contextmanager
def cut_off(lab, host):
    lab.cut(host)
    yield
    lab.heal(host)


def strike(lab, clients, fault):
    with fault(lab, leader(lab)) or contextlib.nullcontext():
        time.sleep(STRUCK_S)  # the length of the fault, not a wait for anything
    clients.wait_writing()


@pytest.mark.parametrize("rounds", [1, pytest.param(ROUNDS, marks=pytest.mark.long)])
def test_clients_see_one_order_while_leaders_fail(rounds):
    with Lab(engine="none", profile="fast") as lab, Recorders(lab) as clients:
        clients.wait_writing()
        for fault in (kill, frozen, cut_off) * rounds:
            strike(lab, clients, fault)
        wait_for("5000 operations", lambda: sum(o.outcome == OK for o in clients.history.settled()) > 5000, every=1)
        history = clients.history.settled()
        assert any(o.outcome != OK for o in history), "no fault was felt: the test shows nothing"
        objection = explain(history)
        assert not objection, objection


# --- two leaders ---


def identity_path(lab, host):
    return os.path.join(lab.dir, host, "state/store/node.json")


def slow_down(lab, host):
    """Its store believes in its leadership for longer than the other two wait for a leader. Returns its id."""
    with open(identity_path(lab, host), "r+", encoding="utf-8") as f:  # the file stays its owner's
        identity = json.load(f)
        f.seek(0)
        json.dump(identity | {"profile": "relaxed"}, f)
        f.truncate()
    kill(lab, host)  # the next one reads it
    return identity["id"]


def make_leader(lab, host, node_id):
    def is_leader():
        now = leader(lab)
        if now != host:
            lab.run("exec", now, "psql", "-XqAt", "-h", os.path.join(lab.dir, now, "run"), "-p", lab.env["LAB_SQL_PORT"], "-U", "root",
                    "-d", "config", "-c", f"CALL mha_transfer('{node_id}')", check=False)
        return now == host
    wait_for(f"{host} to lead", is_leader, every=0.5)


def objection_with_two_leaders(lab, clients, rounds=SLOW_ROUNDS):
    """What is wrong with the history, after a few times of two leaders."""
    node_id = slow_down(lab, "n1")
    for i in range(rounds):
        make_leader(lab, "n1", node_id)
        clients.wait_writing()
        with cut_off(lab, "n1"):
            time.sleep(STRUCK_S)
        clients.wait_writing()
        objection = explain(clients.history.settled())
        if objection:
            return f"after {i + 1} faults: {objection}"
    return None


@pytest.mark.long
def test_a_leader_that_gives_up_too_late_says_nothing_old():
    with Lab(engine="none", profile="fast") as lab, Recorders(lab) as clients:
        objection = objection_with_two_leaders(lab, clients)
        assert not objection, objection


@pytest.fixture
def broken_programs(monkeypatch):
    """The folder of all programs, but with the broken store; mhad looks for the others beside itself."""
    folders = [os.environ.get("MHA_BIN"), REPO + "/build/release/bin", REPO + "/build/dev/bin"]
    programs = pathlib.Path(next(f for f in folders if f and os.access(f + "/mhad", os.X_OK)))
    broken = pathlib.Path(os.environ.get("MHA_BROKEN_BIN", programs.parent / "tests/broken")) / "mha-stored"
    if not broken.exists():
        pytest.skip(f"{broken} is not built (MHA_BROKEN_BIN)")
    with tempfile.TemporaryDirectory(prefix="mha-broken-") as folder:
        os.chmod(folder, 0o755)  # the store runs as a user of its own
        for program in [*programs.glob("mha*"), broken]:
            shutil.copy(program, folder)
        monkeypatch.setenv("MHA_BIN", folder)
        yield


@pytest.mark.long
def test_a_store_without_the_lease_is_found_out(broken_programs):
    with Lab(engine="none", profile="fast") as lab, Recorders(lab) as clients:
        objection = objection_with_two_leaders(lab, clients, HUNT_ROUNDS)
        print(objection)
        assert objection, "the history of a store that reads without a lease has an order"
