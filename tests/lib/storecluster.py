"""A cluster of mha-stored processes on loopback, without control processes, whose disks can be copied and put back."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

import psycopg2

import nodecerts
from storenode import FAR, STORED, Node, Pulse, free_ports, init, leader_of, move, wait_for

ELECTIONS_S = 2  # with profile fast, time for at least three elections


class Member(Node):
    """A node with a disk that can be copied and put back."""

    grantees = []  # the processes that got the lease, in order

    def __init__(self, *args):
        super().__init__(*args)
        self.command = [STORED]
        self.store = self.dir / "state/store"
        (self.dir / "state/roster").mkdir()  # as mhad does

    def start(self):
        self.log = open(self.dir / "log", "ab")
        self.process = subprocess.Popen([*self.command, "--config", self.dir / "node.yaml"], stdout=self.log, stderr=self.log)
        wait_for(self.control, f"{self.name} to be ready").close()

    def kill(self):
        assert self.is_alive(), self.log_text()
        self.process.kill()
        self.process.wait()
        self.log.close()

    def grant(self, deadline=FAR, generation=1):
        """As with mhad, each leader gets a higher generation. Otherwise its revisions would repeat those of the previous one."""
        if self.grantees[-1:] != [self.process]:
            self.grantees.append(self.process)
        super().grant(deadline, generation + len(self.grantees))

    def snapshot(self):
        """Of a running node: as of one instant."""
        if self.is_alive():
            self.process.send_signal(signal.SIGSTOP)
            os.waitpid(self.process.pid, os.WUNTRACED)
        subprocess.run(["cp", "-a", "--sparse=always", self.dir / "state", self.dir / "snapshot"], check=True)
        if self.is_alive():
            self.process.send_signal(signal.SIGCONT)

    def restore(self, part=""):
        shutil.rmtree(self.dir / "state" / part)
        subprocess.run(["cp", "-a", self.dir / "snapshot" / part, self.dir / "state" / part], check=True)

    def rows(self):
        """In this node's own copy."""
        with contextlib.closing(self.control()) as c:
            cursor = c.cursor()
            cursor.execute("SET mha.read_consistency = 'stale'")
            cursor.execute("SELECT v FROM t ORDER BY rowid")
            return [v for v, in cursor.fetchall()]

    def state(self):
        return self.info().get("state")

    def detail(self):
        return self.info().get("detail", "")

    def marks(self):
        return json.loads((self.store / "marks.json").read_text())


class Cluster:
    def __init__(self, base, count, tls, profile):
        self.base, self.profile = base, profile
        self.nodes = [Member(base, f"n{i}", f"127.0.0.{80 + i}", free_ports(f"127.0.0.{80 + i}", 3)) for i in range(1, count + 1)]
        authority = nodecerts.Authority(base / "ca", "lab") if tls else None
        for n in self.nodes:
            if tls:
                n.tls = "{mode: files, ca: %s, cert: %s, key: %s}" % authority.issue(n.name, n.address)
            n.configure(self.nodes)
        self.written = []

    def form(self, count=None):
        first = self.nodes[0]
        first.start()
        init(first, self.profile)
        first.grant()
        first.do("CREATE TABLE t(v TEXT)")
        for n in self.nodes[1:count]:
            self.add(n)
        self.write("first")
        self.wait_same()
        return self.nodes

    def add(self, n, role="voter"):
        n.start()
        n.do("CALL mha_join(%s, %s)", self.nodes[0].info()["cluster_uuid"], self.profile)
        self.change_member(n, "CALL mha_add(%s, %s)", f"{n.address}:{n.raft}", "already in use")
        self.change_member(n, "CALL mha_assign(%s, %s)", role, "role is not valid")

    def change_member(self, n, sql, arg, if_repeated):
        """A call that a change of leader interrupted may have taken effect. dqlite then refuses the next with the text if_repeated."""
        def attempt():
            try:
                leader_of(self.nodes).do(sql, n.info()["id"], arg)
            except psycopg2.Error as error:
                if if_repeated not in str(error):
                    raise
            return True
        wait_for(attempt, f"{n.name} to be added")

    def alive(self):
        return [n for n in self.nodes if n.is_alive()]

    def lead(self, n):
        wait_for(lambda: n.info()["is_leader"] == "t" or move(self.nodes, n), f"{n.name} to lead")

    def write(self, value):
        def attempt():
            leader = leader_of(self.nodes)
            leader.grant()
            leader.do("INSERT INTO t SELECT %s WHERE NOT EXISTS (SELECT 1 FROM t WHERE v = %s)", value, value)
            return True
        wait_for(attempt, f"{value} to be written")
        self.written.append(value)

    def wait_same(self):
        for n in self.alive():
            wait_for(lambda: n.rows() == self.written, f"{n.name} to have {self.written}")

    def wait_marks(self):
        """Until every running node has saved how far the others are. A release without marks has nothing to wait for."""
        self.wait_same()
        if self.alive()[0].state() is None:
            return

        def is_saved():
            end = max(int(n.info()["committed_index"]) for n in self.alive())
            marks = [n.marks() for n in self.alive()]
            seen = {(m["id"], p["id"], p["run"], p["index"]) for m in marks for p in m["peers"]}
            return (all(m["history"] and m["history"][-1]["last"] == end for m in marks)
                    and all((by["id"], m["id"], m["run"], end) in seen for m in marks for by in marks if m is not by))
        wait_for(is_saved, "the marks to be saved")

    def kill(self):
        for n in self.alive():
            n.kill()

    def assert_no_leader(self):
        end = time.monotonic() + ELECTIONS_S
        while time.monotonic() < end:
            assert [n.name for n in self.alive() if n.info()["is_leader"] == "t"] == []
            time.sleep(0.05)

    def assert_recovers(self):
        self.write("last")
        self.wait_same()
        wait_for(lambda: {n.state() for n in self.alive()} == {"ok"}, "every node to vote")


@contextlib.contextmanager
def store_cluster(count, tls=False, profile="fast"):
    """No node is started yet."""
    with contextlib.ExitStack() as stack:
        base = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mha-voters-")))
        cluster = Cluster(base, count, tls, profile)
        stack.callback(lambda: [print(f"--- {n.name}\n{n.log_text()}") for n in cluster.nodes if n.process])
        stack.callback(cluster.kill)
        pulse = Pulse(cluster.nodes)
        pulse.start()
        stack.callback(pulse.end)
        yield cluster


@contextlib.contextmanager
def own_disk(path, size="160M"):
    path.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "tmpfs", path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def fill(disk):
    fs = os.statvfs(disk)
    with open(disk / "ballast", "ab") as file, contextlib.suppress(OSError):
        os.posix_fallocate(file.fileno(), file.tell(), fs.f_bavail * fs.f_frsize)
