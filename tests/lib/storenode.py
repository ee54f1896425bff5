"""mha-stored as a process of its own, outside any lab: start it, initialise it, talk to its control session and its SQL port.

Programs are taken from $MHA_BIN (default: build/release/bin of this checkout, else build/dev/bin).
"""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import threading
import time
import uuid

import psycopg
import psycopg2
import pytest

from ports import free_ports  # noqa: F401 (for those who make nodes)
from serverdirs import PSQL

REPO = pathlib.Path(__file__).resolve().parents[2]
RELEASE_BIN = REPO / "build/release/bin"
BIN = pathlib.Path(os.environ.get("MHA_BIN", RELEASE_BIN if RELEASE_BIN.is_dir() else REPO / "build/dev/bin"))
STORED = BIN / "mha-stored"
FAR = 9 * 10**18  # a lease that outlives the test
LIMIT_S = 60
NEEDS_STORED = pytest.mark.skipif(not STORED.exists(), reason=f"{STORED} is not built (MHA_BIN)")


def wait_for(condition, what, limit_s=LIMIT_S):
    """Returns the first true value of condition(); errors of a server that is not there yet count as false."""
    end = time.monotonic() + limit_s
    last = None
    while time.monotonic() < end:
        try:
            value = condition()
            if value:
                return value
        except (psycopg2.Error, psycopg.Error, OSError) as error:
            last = error
        time.sleep(0.02)
    raise AssertionError(f"waited {limit_s} s for {what}; last error: {last}")


class Node:
    def __init__(self, base, name, address, ports):
        self.name, self.address = name, address
        self.peer, self.raft, self.port = ports
        self.dir = base / name
        self.run = self.dir / "run"
        (self.dir / "state").mkdir(parents=True)
        self.run.mkdir()
        self.process = None
        self.tls = "{mode: insecure-plaintext}"
        self.sql = f"{{auth: insecure-trust, listen: {address}}}"

    def as_yaml(self):
        return (
            f"  - {{name: {self.name}, address: {self.address}, peer_port: {self.peer}, raft_port: {self.raft},"
            f" sql_port: {self.port}}}\n"
        )

    def configure(self, nodes):
        (self.dir / "node.yaml").write_text(
            f"cluster: lab\nnode: {self.name}\nrole: data\naddress: {self.address}\n"
            f"ports: {{peer: {self.peer}, raft: {self.raft}, sql: {self.port}}}\n"
            f"state_dir: {self.dir}/state\nrun_dir: {self.run}\ntls: {self.tls}\nsql: {self.sql}\nnodes:\n"
            + "".join(n.as_yaml() for n in nodes)
        )

    def start(self):
        self.log = open(self.dir / "log", "ab")
        self.process = subprocess.Popen([STORED, "--config", self.dir / "node.yaml"], stdout=self.log, stderr=self.log)
        wait_for(lambda: (self.run / f".s.PGSQL.{self.port}").exists() and self.control(), f"{self.name} to be ready").close()

    def is_alive(self):
        return self.process is not None and self.process.poll() is None

    def stop(self):
        assert self.is_alive(), f"{self.name} has died: {self.log_text()}"
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(LIMIT_S) == 0, self.log_text()
        self.log.close()

    def log_text(self):
        return (self.dir / "log").read_text()

    # --- ways in ---

    def control(self):
        c = psycopg2.connect(host=str(self.run), port=self.port, dbname="config", user="mha", application_name="mha-control")
        c.autocommit = True
        return c

    def do(self, sql, *args):
        """One statement of the control session."""
        c = self.control()
        try:
            cur = c.cursor()
            cur.execute(sql, args or None)
            return cur.fetchall() if cur.description else None
        finally:
            c.close()

    def info(self):
        c = self.control()
        try:
            cur = c.cursor()
            cur.execute("SHOW mha.node")
            return dict(zip([d[0] for d in cur.description], cur.fetchone()))
        finally:
            c.close()

    def grant(self, deadline=FAR, generation=1):
        self.do("SET mha.lease = '%d %d'" % (generation, deadline))

    def local(self, **more):
        return psycopg2.connect(host=str(self.run), port=self.port, dbname="config", user="root", **more)

    def tcp(self, **more):
        return psycopg2.connect(host=self.address, port=self.port, dbname="config", user="app", **more)

    def pg3(self, **more):
        return psycopg.connect(host=self.address, port=self.port, dbname="config", user="app", autocommit=True, **more)

    def psql(self, *args, db="config"):
        return subprocess.run(
            [PSQL, "-X", "-h", str(self.run), "-p", str(self.port), "-d", db, *args], capture_output=True, text=True, timeout=30
        )


def boottime_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def init(node, profile="fast"):
    node.do("CALL mha_init(%s, %s, %s)", "lab", str(uuid.uuid4()), profile)
    wait_for(lambda: node.info()["is_leader"] == "t", "the first node to lead")


def create(node, dialect="", profile="fast"):
    """With the settings of a new cluster. init() stores none, like the releases up to 0.5."""
    node.do("CALL mha_create(%s, %s, %s, %s)", "lab", str(uuid.uuid4()), profile, dialect)
    wait_for(lambda: node.info()["is_leader"] == "t", "the first node to lead")


def leader_of(nodes):
    return wait_for(lambda: next((n for n in nodes if n.is_alive() and n.info()["is_leader"] == "t"), None), "a leader")


def move(nodes, to, generation=1):
    """Make another node the leader and give it the lease."""
    old = leader_of(nodes)
    old.do("CALL mha_transfer(%s)", to.info()["id"])
    wait_for(lambda: to.info()["is_leader"] == "t", f"{to.name} to lead")
    to.grant(generation=generation)
    wait_for(lambda: old is to or old.info()["is_leader"] != "t", f"{old.name} to learn that it no longer leads")


class Pulse(threading.Thread):
    """Stands in for the control processes: a store that hears nothing from its own gives the leadership away. The generation is too low to
    change any lease."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.ended = nodes, threading.Event()

    def run(self):
        threads = {}  # one for each node, or a frozen node would cost the leader its leadership
        while not self.ended.wait(0.05):
            for n in set(self.nodes) - set(threads):
                threads[n] = threading.Thread(target=self.serve, args=(n,), daemon=True)
                threads[n].start()
        for thread in threads.values():
            thread.join()

    def serve(self, node):
        while not self.ended.wait(0.1):
            with contextlib.suppress(psycopg2.Error), contextlib.closing(node.control()) as session:
                while not self.ended.is_set():
                    session.cursor().execute("SET mha.lease = '0 0'")
                    self.ended.wait(0.15)

    def end(self):
        self.ended.set()
        self.join(LIMIT_S)
