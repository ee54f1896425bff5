"""`contrib/bench scale`: what many groups on one cluster cost. Three nodes with the real control process and store; each has an instance of every group,
and one program plays all database servers (tests/bench/instances.c).
"""

import http.client
import json
import os
import select
import socket
import statistics
import subprocess
import sys
import tempfile
import time

from benchdoc import Result
from contestants import Server, wait_for
from idlebench import cpu_s, opened
from lab import incomplete
from ports import free_ports

NAMES = ("n1", "n2", "n3")
START_S = 120
SETTLE_S = 5
POLL_S = 0.5  # a status with hundreds of groups is itself a load
TARGET_GROUPS, TARGET_CPU = 100, 5  # so many groups take at most so much of a core
BYTES = "mha_link_sent_bytes_total"
STEP_SUM, STEP_COUNT = "mha_controller_step_seconds_total", "mha_controller_steps_total"

YAML = """cluster: scale
node: %(name)s
address: %(address)s
ports: {peer: %(peer)d, raft: %(raft)d, sql: %(sql)d}
state_dir: %(dir)s/state
run_dir: %(dir)s/run
profile: %(profile)s
tls: {mode: insecure-plaintext}
sql: {auth: off}
nodes:
%(nodes)s
instances:
%(instances)s
"""
INSTANCE = "  - {group: g%d, engine: fake, data_dir: %s/data/g%d, port: %d, bin_dir: /usr/bin, durability: sync, on_failure: failover}\n"


class LocalConnection(http.client.HTTPConnection):
    """To a node's API on its unix socket."""

    def __init__(self, path):
        super().__init__("localhost", timeout=10)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(10)
        self.sock.connect(self.path)


class Node:
    def __init__(self, folder, number):
        self.name, self.address, self.dir = NAMES[number], "127.0.9.%d" % (number + 1), os.path.join(folder, NAMES[number])
        self.peer, self.raft, self.sql = free_ports(self.address, 3)
        for path in ("state/roster", "state/tls", "run"):  # as mhad's parent process makes them
            os.makedirs(os.path.join(self.dir, path))

    def get(self, path):
        connection = LocalConnection(self.dir + "/run/api.sock")
        try:
            connection.request("GET", path)
            return connection.getresponse().read().decode()
        finally:
            connection.close()

    def metrics(self):
        """{name: sum over its labels}"""
        out = {}
        for line in self.get("/metrics").splitlines():
            if line and not line.startswith("#"):
                name, value = line.rsplit(" ", 1)
                name = name.partition("{")[0]
                out[name] = out.get(name, 0) + float(value)
        return out


class Cluster:
    """A context manager: three nodes with `groups` groups, all of them steady."""

    def __init__(self, args, folder, groups):
        self.bin, self.dir, self.groups = args.bin, folder, groups
        self.nodes = [Node(folder, i) for i in range(len(NAMES))]
        listed = "".join("  - {name: %s, address: %s, peer_port: %d, raft_port: %d, sql_port: %d}\n" % (n.name, n.address, n.peer, n.raft, n.sql) for n in self.nodes)
        for n in self.nodes:
            with open(n.dir + "/node.yaml", "w", encoding="utf-8") as f:
                f.write(YAML % dict(vars(n), profile=args.profile, nodes=listed,
                                    instances="".join(INSTANCE % (i, n.dir, i, 20000 + i) for i in range(1, groups + 1))))
        self.servers = []
        # A replica whose port is closed is no failover candidate. The backlog holds the other nodes' probes.
        self.ports = [socket.create_server((n.address, 20000 + i), backlog=4096) for n in self.nodes for i in range(1, groups + 1)]

    def __enter__(self):
        try:
            self.instances = subprocess.Popen([os.path.join(os.path.dirname(self.bin), "tests", "instances"), str(self.groups),
                                               *("%s=%s/run" % (n.name, n.dir) for n in self.nodes)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
            for n in self.nodes:
                n.store = Server([self.bin + "/mha-stored", "--config", n.dir + "/node.yaml"], n.dir + "/stored.log")
                n.control = Server([self.bin + "/mhad", "--control", "--config", n.dir + "/node.yaml"], n.dir + "/control.log")
                self.servers += [n.control, n.store]
            wait_for("`cluster init`", self.init, START_S)
            wait_for("%d steady groups" % self.groups, self.is_whole, START_S, POLL_S)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for server in self.servers:
            server.process.kill()
            server.process.wait()
        for port in self.ports:
            port.close()
        self.instances.stdin.close()
        self.instances.wait(10)

    def init(self):
        for server in self.servers:
            server.check()
        done = subprocess.run([self.bin + "/mha-shell", "--node", "unix:%s/run/api.sock" % self.nodes[0].dir, "-y", "cluster", "init"],
                              capture_output=True, text=True, check=False, timeout=60)
        return done.returncode == 0 or "already" in done.stdout + done.stderr

    def status(self):
        return json.loads(self.nodes[0].get("/v1/status"))

    def is_whole(self):
        for server in self.servers:
            server.check()
        if self.instances.poll() is not None:
            raise RuntimeError("the simulated servers have exited with %d" % self.instances.returncode)
        status = self.status()
        return [len(g["instances"]) for g in status.get("groups", [])] == [len(NAMES)] * self.groups and not incomplete(status)

    def fail(self, group):
        """End the server of the group's primary. Seconds until another node serves it."""
        self.instances.stdin.write(b"kill g%d\n" % group)
        return self.next_served()

    def next_served(self):
        if not select.select([self.instances.stdout], [], [], START_S)[0]:
            raise RuntimeError("no other node took over within %d s" % START_S)
        _, _, ms = self.instances.stdout.readline().split()
        return int(ms) / 1000

    def fail_host(self):
        """The host with the most primaries dies. Seconds until the last of its groups is served elsewhere."""
        primaries = [g["primary"] for g in self.status()["groups"]]
        name = max(set(primaries), key=primaries.count)
        node = next(n for n in self.nodes if n.name == name)
        for server in (node.control, node.store):
            server.process.kill()
        self.instances.stdin.write(b"off %s\n" % name.encode())
        return max(self.next_served() for _ in range(primaries.count(name)))


def measure(cluster, args):
    """One row of the result: what the controller's node takes while nothing but the heartbeats happens, and failovers one by one."""
    time.sleep(SETTLE_S)
    leader = next(n for n in cluster.nodes if n.name == cluster.status()["leader"])
    pids = [leader.control.process.pid, leader.store.process.pid]
    before, spent, begun = leader.metrics(), [cpu_s(pid) for pid in pids], time.monotonic()
    time.sleep(args.seconds)
    after, took = leader.metrics(), time.monotonic() - begun
    control, store = (100 * (cpu_s(pid) - s) / took for pid, s in zip(pids, spent))
    steps = after[STEP_COUNT] - before[STEP_COUNT]
    return {"step_us": 1e6 * (after[STEP_SUM] - before[STEP_SUM]) / max(1, steps), "steps_per_s": steps / took,
            "bytes_per_s": (after[BYTES] - before[BYTES]) / took, "control_cpu": control, "store_cpu": store, "cpu": control + store,
            "failover_s": failover_time(cluster, args), "host_s": cluster.fail_host()}


def failover_time(cluster, args):
    """Of one group, while the others go on; median."""
    times = []
    for i in range(args.failovers):
        times.append(cluster.fail(1 + i % cluster.groups))
        wait_for("the groups to be whole again", cluster.is_whole, every=POLL_S)
    return statistics.median(times)


HEAD = ["groups", "controller step, us", "steps/s", "sent to the other nodes, kB/s", "control process, % of a core", "store, % of a core",
        "failover of one group, s", "failover of all groups after a host failure, s"]


def rows(results):
    return [HEAD] + [[n, "%.1f" % r["step_us"], "%.0f" % r["steps_per_s"], "%.1f" % (r["bytes_per_s"] / 1000), "%.2f" % r["control_cpu"],
                      "%.2f" % r["store_cpu"], "%.2f" % r["failover_s"], "%.1f" % r["host_s"]] for n, r in results.items()]


def missed(results):
    """None: nobody has measured it."""
    if TARGET_GROUPS not in results:
        return None
    cpu = results[TARGET_GROUPS]["cpu"]
    return ["%d groups, control process and store, %% of a core: %.2f instead of %g" % (TARGET_GROUPS, cpu, TARGET_CPU)] if cpu > TARGET_CPU else []


def run(args):
    results = {}
    for groups in (int(n) for n in args.groups.split(",")):
        with tempfile.TemporaryDirectory(prefix="mha-bench-", dir="/var/tmp") as folder, Cluster(args, opened(folder), groups) as cluster:
            results[groups] = measure(cluster, args)
            print("  %d groups: %s" % (groups, ", ".join("%s %.2f" % item for item in results[groups].items())), file=sys.stderr, flush=True)
    return Result("", [rows(results)], missed(results))
