"""The workload of the I/O fault sweep for three nodes, one of which has the failing disk. The test stands in for mhad."""
import contextlib
import subprocess
import threading
import time
import uuid

import psycopg2

from injector import Injector
from storenode import BIN, FAR, Node, Pulse, free_ports
from workload import SELECT, Refused, Workload

ADDRESSES = ("127.0.0.91", "127.0.0.92", "127.0.0.93")
PROFILE = "default"
PORTS, PORTS_LOCK = {}, threading.Lock()


def ports_of(address):
    """The trials of a thread reuse their ports: there are not enough for a whole sweep."""
    key = threading.get_ident(), address
    with PORTS_LOCK:
        if key not in PORTS:
            PORTS[key] = free_ports(address, 3)
        return PORTS[key]


class Supervised(Node):
    env, session = None, None

    def start(self):
        with open(self.dir / "log", "ab") as log:
            self.process = subprocess.Popen([Cluster.PROGRAM, "--config", self.dir / "node.yaml"], stdout=log, stderr=log, env=self.env)

    def kill(self):
        process, self.process = self.process, None
        if process:
            process.kill()
            process.wait()

    def supervise(self):
        """A node may exit with an error, and is then restarted. It must not crash."""
        status = self.process and self.process.poll()
        if status is not None:
            assert status == 1, f"{self.name} ended with status {status}"
            self.start()

    def ask(self, sql, *args):
        """The first row as a dict."""
        try:
            if not self.session or self.session.closed:
                self.session = self.control()
                self.session.cursor().execute("SET mha.read_consistency = 'stale'")
            cursor = self.session.cursor()
            cursor.execute(sql, args or None)
        except psycopg2.Error as error:
            raise Refused(f"{self.name}: {error}".strip()) from error
        return cursor.description and dict(zip((column.name for column in cursor.description), cursor.fetchone()))

    def info(self):
        return self.ask("SHOW mha.node")


class Cluster(Workload):
    PROGRAM = BIN.parent / "tests/sweep-stored"
    STAGES = ("leader", "follower", "election", "install", "send", "truncate", "backup", "join", "init")

    def __init__(self, base, stage, fault):
        super().__init__(base, stage, fault)
        self.nodes = [Supervised(base, f"n{i}", address, ports_of(address)) for i, address in enumerate(ADDRESSES, 1)]
        for node in self.nodes:
            node.configure(self.nodes)
            (node.dir / "state/roster").mkdir()
        self.victim = self.nodes[2 if stage in ("follower", "election", "install", "join") else 0]
        self.others = [node for node in self.nodes if node is not self.victim]
        self.injector = Injector(self.victim.dir / "state", base / "plan")
        self.victim.env = self.injector.env
        self.uuid = str(uuid.uuid4())

    def kill(self):
        for node in self.nodes:
            node.kill()

    def supervise(self):
        self.assert_in_time()
        for node in self.nodes:
            node.supervise()

    def retry(self, action, *args):
        def attempt():
            self.supervise()
            return action(*args)
        return super().retry(attempt)

    def leader(self):
        for node in self.nodes:
            with contextlib.suppress(Refused):
                if node.process and node.info()["is_leader"] == "t":
                    node.ask(f"SET mha.lease = '1 {FAR}'")
                    return node
        raise Refused("no leader")

    def sql(self, statement):
        self.leader().ask(statement)

    def transact(self, statement):
        leader = self.leader()
        try:
            leader.ask(f"BEGIN; {statement}; COMMIT")
        except Refused:
            with contextlib.suppress(Refused):
                leader.ask("ROLLBACK")
            raise

    def lead(self, node):
        leader = self.leader()
        if leader is not node:
            leader.ask("CALL mha_transfer(%s)", node.info()["id"])
            raise Refused(f"{node.name} does not lead")

    def init(self, node):
        if not node.info()["cluster_uuid"]:
            node.ask("CALL mha_init('lab', %s, %s)", self.uuid, PROFILE)
        self.sql("CALL mha_migrate()")

    def change_member(self, node, call, argument, if_repeated):
        try:
            self.leader().ask(f"CALL {call}(%s, %s)", node.info()["id"], argument)
        except Refused as error:
            if if_repeated not in str(error):
                raise

    def add(self, node):
        node.start()
        self.retry(node.ask, "CALL mha_join(%s, %s)", self.uuid, PROFILE)
        self.retry(self.change_member, node, "mha_add", f"{node.address}:{node.raft}", "already in use")
        self.retry(self.change_member, node, "mha_assign", "voter", "role is not valid")

    def rows(self, node):
        """In the node's own copy, once it has the latest row and takes part."""
        answer, = node.ask(SELECT).values()
        info = node.info()
        if str(max(self.acknowledged)) not in answer.split() or info["state"] != "ok":
            raise Refused(f"{node.name} has not caught up: {info['state']} {info['detail']}")
        return answer

    def check(self):
        answers = [self.retry(self.rows, node) for node in self.nodes]
        for node, answer in zip(self.nodes, answers):
            self.compare(node.name, answer, self.acknowledged)
        assert len(set(answers)) == 1, f"the nodes differ: {answers}"

    def back_up(self):
        self.lead(self.victim)
        self.victim.ask("CALL mha_backup('')")
        while (status := self.victim.ask("SHOW mha.backup"))["state"] == "running":
            time.sleep(0.02)
        if status["state"] != "ok":
            raise Refused(status["reason"])
        return status["path"]

    def stage_init(self):
        self.nodes[0].start()
        self.retry(self.init, self.nodes[0])
        self.create_tables()
        self.add(self.nodes[1])

    def stage_join(self):
        self.add(self.nodes[2])
        self.write(1)

    def stage_leader(self):
        self.write(20)
        self.check()

    stage_follower = stage_leader

    def stage_election(self):
        self.retry(self.lead, self.victim)
        self.write(1)
        self.retry(self.lead, self.others[0])

    def leave_behind(self, node):
        """Until the others have deleted the entries that it needs."""
        self.write(6)
        self.check()
        node.kill()
        self.write(14)

    def stage_install(self):
        self.nodes[2].start()
        self.check()

    stage_send = stage_install

    def stage_truncate(self):
        """The leader stores an entry that the next leader replaces."""
        self.check()
        self.retry(self.lead, self.victim)
        for node in self.others:
            node.kill()
        with contextlib.suppress(Refused):
            self.insert()
        self.supervise()
        self.victim.kill()
        for node in self.others:
            node.start()
        self.write(1)
        self.victim.start()
        self.check()

    def run(self):
        pulse = Pulse(self.nodes)
        pulse.start()
        try:
            for stage in dict.fromkeys(("init", "join", self.stage)):
                if stage in ("install", "send"):
                    self.leave_behind(self.nodes[2])
                if stage == self.stage:
                    self.run_stage()
                else:
                    getattr(self, "stage_" + stage)()
            self.write(6)
            self.injector.disarm()
            self.check()
            self.kill()
            # Damage spreads most easily if the majority includes the damaged node.
            self.victim.start()
            self.others[0].start()
            self.write(1)
            self.others[1].start()
            self.check()
        finally:
            pulse.ended.set()
