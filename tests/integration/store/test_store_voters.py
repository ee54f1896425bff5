"""The store loses no acknowledged write when a member's state directory is restored from a snapshot or its host is cloned
(docs/adr/0025)."""
import contextlib
import os
import select
import socket
import subprocess
import threading
import time

import psycopg2
import psycopg2.errors
import pytest

from lab import enter_namespace
from storecluster import ELECTIONS_S, Member, store_cluster
from storenode import NEEDS_STORED, STORED, leader_of, wait_for

pytestmark = NEEDS_STORED


@pytest.fixture
def make():
    with contextlib.ExitStack() as stack:
        yield lambda count, tls=False: stack.enter_context(store_cluster(count, tls))


def recover(node):
    subprocess.run([STORED, "recover", "--config", node.dir / "node.yaml", "--yes-i-know-the-cluster", "lab"], check=True)


def elects_a_leader(nodes):
    until = time.monotonic() + 10 * ELECTIONS_S
    while time.monotonic() < until:
        if any(n.info()["is_leader"] == "t" for n in nodes):
            return True
        time.sleep(0.1)
    return False


# --- a restored voter ---

def lose_write_on(cluster, restored, keeper, absent, part=""):
    """Only keeper has the write "precious" afterwards, and absent knows that restored once had more than it has now."""
    restored.snapshot()
    cluster.write("seen by all")
    cluster.wait_marks()
    absent.kill()
    cluster.write("precious")
    cluster.kill()
    restored.restore(part)


@pytest.mark.parametrize("who,tls", [("follower", True), pytest.param("leader", False, marks=pytest.mark.long)])
def test_a_restored_voter_elects_no_leader_without_the_write(make, who, tls):
    cluster = make(3, tls)
    a, b, c = cluster.form()
    cluster.lead(b if who == "leader" else a)
    lose_write_on(cluster, b, a, c)
    b.start()
    c.start()
    cluster.assert_no_leader()
    wait_for(lambda: b.state() == "rolled_back" and "start n1" in b.detail() and "mhad recover" in b.detail(), "the reason")

    cluster.kill()  # it must not forget
    b.start()
    assert b.state() == "rolled_back"
    c.start()
    a.start()
    cluster.assert_recovers()
    assert "has caught up" in b.detail()
    a.kill()  # and it does vote again
    cluster.write("without n1")


@pytest.mark.long
def test_a_rollback_is_found_without_any_write_in_between(make):
    """The run number shows it."""
    cluster = make(3)
    a, b, c = cluster.form()
    cluster.lead(a)
    b.stop()
    b.snapshot()
    b.start()
    cluster.wait_marks()
    c.kill()
    cluster.write("precious")
    cluster.kill()
    b.restore()
    b.start()
    c.start()
    cluster.assert_no_leader()
    a.start()
    cluster.assert_recovers()


@pytest.mark.long
def test_a_node_notices_alone_that_only_its_log_was_restored(make):
    cluster = make(3)
    a, b, c = cluster.form()
    c.kill()
    b.snapshot()
    cluster.write("precious")
    cluster.wait_marks()
    cluster.kill()
    b.restore("store/raft")
    b.start()
    c.start()
    cluster.assert_no_leader()
    a.start()
    cluster.assert_recovers()


@pytest.mark.parametrize("writes", [1, pytest.param(2600, marks=pytest.mark.long)])
def test_a_restored_follower_catches_up_with_a_running_leader(make, writes):
    """The leader has counted more for it than it has. After 2600 writes it needs a snapshot."""
    cluster = make(3, tls=True)
    a, b, c = cluster.form()
    cluster.lead(a)
    b.snapshot()
    for i in range(writes):
        cluster.write(f"w{i}")
    cluster.wait_marks()
    b.kill()
    b.restore()
    b.start()
    cluster.wait_same()  # without a further write
    wait_for(lambda: "has caught up" in b.detail(), "n2 to vote again")


@pytest.mark.long
def test_a_restored_voter_does_not_vote_twice_in_a_term(make):
    """n2 has elected n1 in a term that n3 and the restored n2 have not reached. n4 has seen that; n1 and n5 are off."""
    cluster = make(5)
    a, b, c, d, e = cluster.form()
    cluster.lead(e)
    cluster.wait_same()
    c.kill()
    b.snapshot()
    cluster.lead(a)
    cluster.wait_marks()
    d.kill()
    cluster.write("precious")
    cluster.kill()
    b.restore()
    for n in b, c, d:
        n.start()
    cluster.assert_no_leader()
    wait_for(lambda: b.marks()["term"] >= a.marks()["term"], "n2 to skip the terms it may have voted in")
    a.start()
    cluster.assert_recovers()


@pytest.mark.parametrize("count", [3, pytest.param(2, marks=pytest.mark.long)])
def test_all_nodes_restored_from_different_times_start_with_the_newest(make, count):
    cluster = make(count)
    nodes = cluster.form()
    for n in nodes:
        cluster.write(f"before the snapshot of {n.name}")
        cluster.wait_marks()
        n.snapshot()
    cluster.kill()
    for n in nodes:
        n.restore()
    for n in nodes[:-1]:
        n.start()
    cluster.assert_no_leader()
    nodes[-1].start()
    cluster.assert_recovers()


def test_a_single_node_starts_from_its_snapshot(make):
    cluster = make(1)
    a, = cluster.form()
    a.snapshot()
    a.do("INSERT INTO t VALUES ('in no surviving copy')")
    a.stop()
    a.restore("store/raft")
    a.start()
    cluster.assert_recovers()


@pytest.mark.long
def test_a_restored_sole_voter_does_not_lead_while_a_non_voter_has_more(make):
    """A cluster of two nodes. The non-voter cannot be elected, so the operator is told which command to run."""
    cluster = make(2)
    a, b = cluster.form(1)
    cluster.add(b, "standby")
    a.snapshot()
    cluster.write("precious")
    cluster.wait_marks()
    a.kill()
    a.restore()
    for _ in range(2):
        a.start()
        wait_for(lambda: "n2 has a newer log" in a.detail() and "mhad recover" in a.detail() or a.state() is None, "the reason")
        wait_for(lambda: a.info()["is_leader"] == "f", "n1 not to lead")
        cluster.assert_no_leader()
        a.kill()
    b.stop()
    recover(b)
    b.start()
    cluster.assert_recovers()


@pytest.mark.long
def test_a_damaged_marks_file_counts_as_a_rollback(make):
    cluster = make(2)
    a, b = cluster.form()
    cluster.kill()
    (b.store / "marks.json").write_text('{"id": 7')
    b.start()
    assert b.state() == "rolled_back" and "marks.json is unreadable or damaged" in b.log_text()
    a.start()
    cluster.assert_recovers()


@pytest.mark.long
def test_a_crash_of_all_nodes_under_load_is_no_rollback(make):
    cluster = make(3)
    nodes = cluster.form()
    for turn in range(6):
        killer = threading.Timer(1.2 + turn / 7, cluster.kill)
        leader = leader_of(nodes)
        leader.grant()
        killer.start()
        with contextlib.suppress(psycopg2.Error):
            while True:
                leader.do("UPDATE t SET v = v")
                leader.do("CREATE TABLE u(v); DROP TABLE u")
        killer.join()
        for n in nodes[turn % 3:] + nodes[:turn % 3]:
            n.start()
            if len(cluster.alive()) == 2:
                cluster.write(f"w{turn}")
    cluster.assert_recovers()
    assert [n.name for n in nodes if "this node: " in n.log_text()] == []


# --- logs that contradict each other ---

def assert_kept(cluster, node, rows):
    """The cluster goes on without node, whose data can still be recovered."""
    node.start()
    cluster.write("after its return")
    time.sleep(ELECTIONS_S)
    assert node.is_alive()
    state, detail = node.state(), node.detail()
    node.stop()
    recover(node)
    cluster.wait_same()
    cluster.kill()
    node.start()
    leader_of([node])
    wait_for(lambda: node.rows() == rows, f"{rows} on {node.name}")
    assert state == "diverged" and "files are kept" in detail


@pytest.mark.parametrize("same_term", [False, pytest.param(True, marks=pytest.mark.long)])
def test_the_last_copy_of_a_write_is_kept_after_an_undetected_rollback(make, same_term):
    """n3 was off before n2's snapshot, so n2 and n3 cannot know. With same_term both branches have entries of one term."""
    cluster = make(3)
    a, b, c = cluster.form()
    cluster.lead(b if same_term else a)
    cluster.wait_marks()
    c.kill()
    b.snapshot()
    cluster.lead(a)
    cluster.write("precious")
    cluster.wait_marks()
    cluster.kill()
    b.restore()
    b.start()
    c.start()
    cluster.written.remove("precious")
    cluster.write("on the other branch")
    assert_kept(cluster, a, ["first", "precious"])
    assert "ignores the store of n1" in b.log_text() + c.log_text()


@pytest.mark.long
@pytest.mark.parametrize("first", ["outdated", "up to date"])
def test_the_voter_that_starts_with_a_restored_one_decides_whether_a_write_survives(make, first):
    """docs/limits.md#restored-snapshots"""
    cluster = make(3)
    a, b, c = cluster.form()
    cluster.lead(a)
    cluster.wait_marks()
    c.kill()
    b.snapshot()
    cluster.write("precious")
    cluster.kill()
    b.restore()
    (c if first == "outdated" else a).start()
    b.start()
    cluster.write("later")
    wait_for(lambda: "later" in b.rows(), "the restored voter to catch up")
    assert b.rows() == (["first", "later"] if first == "outdated" else ["first", "precious", "later"])


@pytest.mark.long
def test_a_node_restored_to_when_it_was_alone_is_kept_apart(make):
    """It elects itself at once, in the term that the cluster was in."""
    cluster = make(3)
    a, b, c = cluster.form(1)
    a.snapshot()
    cluster.add(b)
    cluster.add(c)
    cluster.write("precious")
    cluster.wait_marks()
    cluster.kill()
    a.restore()
    a.start()
    leader_of([a]).grant()
    a.do("INSERT INTO t VALUES ('alone')")
    b.start()
    c.start()
    wait_for(lambda: a.state() == "diverged" and a.info()["is_leader"] == "f", "n1 to give up")
    a.stop()
    assert_kept(cluster, a, ["first", "alone"])


@pytest.mark.long
def test_a_node_restored_from_before_its_recovery_is_kept_apart(make):
    cluster = make(3)
    a, b, c = cluster.form(1)
    a.stop()
    a.snapshot()
    recover(a)
    (a.dir / "state/roster/nodes.json").unlink()  # the control process would list the new members there
    a.start()
    cluster.add(b)
    cluster.add(c)
    a.stop()
    cluster.write("after the recovery")
    a.restore()
    a.start()
    wait_for(lambda: a.state() == "diverged", "n1 to be told")
    assert a.rows() == ["first"]


# --- a clone ---

NOWHERE = "a route's target that closes every connection"


class Switch(threading.Thread):
    """Carries connections between network namespaces that hold a copy of one node each, and the other nodes outside."""

    def __init__(self):
        super().__init__(daemon=True)
        self.routes, self.ends, self.is_ended = {}, {}, False
        self.lock = threading.Lock()

    @staticmethod
    def socket_in(namespace):
        made = []

        def make_socket():
            if namespace:
                enter_namespace(namespace)
            made.append(socket.socket())
        thread = threading.Thread(target=make_socket)
        thread.start()
        thread.join()
        return made[0]

    def route(self, address, source, target):
        """Connections to address in the namespace source arrive in target. None: outside. Cuts those that an old route carried."""
        with self.lock:
            listener = next((s for s, r in self.routes.items() if r[:2] == (address, source)), None)
            if listener is None:
                listener = self.socket_in(source)
                listener.bind(address)
                listener.listen()
            self.routes[listener] = (address, source, target)
            for s in [s for s, (_, by) in self.ends.items() if by is listener]:
                s.shutdown(socket.SHUT_RDWR)

    def accept(self, listener):
        address, _, target = self.routes[listener]
        if target == NOWHERE:
            listener.accept()[0].close()
            return
        near, far = listener.accept()[0], self.socket_in(target)
        self.ends.update({near: (far, listener), far: (near, listener)})
        with contextlib.suppress(OSError):  # then reading from it fails
            far.connect(address)

    def carry(self, s):
        other = self.ends[s][0]
        with contextlib.suppress(OSError):
            data = s.recv(1 << 16)
            other.sendall(data)
            if data:
                return
        for end in s, other:
            del self.ends[end]
            end.close()

    def run(self):
        while not self.is_ended:
            for s in select.select([*self.routes, *self.ends], [], [], 0.05)[0]:
                with self.lock:
                    if s in self.routes:
                        self.accept(s)
                    elif s in self.ends:
                        self.carry(s)
        for s in [*self.routes, *self.ends]:
            s.close()

    def end(self):
        self.is_ended = True
        self.join()


def isolate(stack, switch, node, others):
    """Lets node run in a network namespace of its own, from which it reaches the others."""
    name = f"mhavoter{os.getpid()}{node.dir.name}"
    subprocess.run(["ip", "netns", "add", name], check=True)
    stack.callback(subprocess.run, ["ip", "netns", "del", name], check=True)
    subprocess.run(["ip", "-n", name, "link", "set", "lo", "up"], check=True)
    node.command = ["nsenter", f"--net=/run/netns/{name}", STORED]
    for other in others:
        switch.route((other.address, other.raft), f"/run/netns/{name}", None)
    return f"/run/netns/{name}"


def clone_of(cluster, node):
    clone = Member(cluster.base, "clone", node.address, (node.peer, node.raft, node.port))
    clone.name, clone.tls = node.name, node.tls
    clone.configure(cluster.nodes)
    return clone


def start_clone(stack, clone, node):
    node.snapshot()
    (node.dir / "snapshot").rename(clone.dir / "snapshot")
    clone.restore()
    clone.start()
    stack.callback(clone.kill)


@pytest.mark.lab
def test_a_clone_acknowledges_nothing_while_the_original_runs(make):
    cluster = make(3, tls=True)
    a, b, c = cluster.nodes
    clone = clone_of(cluster, b)
    switch = Switch()
    with contextlib.ExitStack() as stack:
        original, copy = isolate(stack, switch, b, [a, c]), isolate(stack, switch, clone, [a, c])
        switch.route((b.address, b.raft), None, original)
        switch.start()
        stack.callback(switch.end)
        cluster.form()
        cluster.lead(a)
        start_clone(stack, clone, b)
        switch.route((b.address, b.raft), None, copy)  # the clone wins the address, as by ARP
        cluster.write("by n1 and n3")
        time.sleep(ELECTIONS_S)
        with contextlib.suppress(psycopg2.errors.CannotConnectNow):  # it cannot tell how much of its log is committed
            assert clone.rows() == ["first"]
        wait_for(lambda: a.state() == "peer_cloned" and "two hosts run as n2" in a.detail(), "the clone to be reported")
        c.kill()
        wait_for(lambda: a.info()["is_leader"] == "f", "n1 to lose its majority")
        cluster.assert_no_leader()
        switch.route((b.address, b.raft), None, original)
        cluster.write("by n1 and n2")
        cluster.wait_same()


@pytest.mark.lab
def test_a_clone_forms_no_majority_with_a_node_that_has_lost_the_original(make):
    """n2 keeps talking to the leader n1, and n3 reaches only the clone of n1."""
    cluster = make(3, tls=True)
    a, b, c = cluster.nodes
    clone = clone_of(cluster, a)
    at_a, at_c = (a.address, a.raft), (c.address, c.raft)
    switch = Switch()
    with contextlib.ExitStack() as stack:
        original, copy, third = isolate(stack, switch, a, [b]), isolate(stack, switch, clone, []), isolate(stack, switch, c, [b])
        for route in (at_a, None, original), (at_a, third, original), (at_c, None, third), (at_c, original, third):
            switch.route(*route)
        switch.start()
        stack.callback(switch.end)
        cluster.form()
        cluster.lead(a)
        for route in (at_c, original, NOWHERE), (at_a, third, copy), (at_c, copy, third):
            switch.route(*route)
        cluster.write("without n3")
        start_clone(stack, clone, a)  # from a snapshot that is newer than all that n3 knows
        time.sleep(3 * ELECTIONS_S)  # a node gives up a silent host after 1.6 s, and waits as long before it admits another
        assert [n.info()["is_leader"] for n in (clone, c)] == ["f", "f"]
        for route in (at_c, copy, NOWHERE), (at_a, third, original), (at_c, original, third):
            switch.route(*route)
        cluster.assert_recovers()


@pytest.mark.lab
@pytest.mark.long
def test_a_clone_in_another_partition_forms_a_second_majority(make):
    """docs/limits.md#cloned-hosts. n1 and n2 are on one side, and n3 and the clone of n1 on the other."""
    cluster = make(3, tls=True)
    a, b, c = cluster.nodes
    clone = clone_of(cluster, a)
    at_a, at_b, at_c = ((n.address, n.raft) for n in cluster.nodes)
    switch = Switch()
    with contextlib.ExitStack() as stack:
        copy, third = isolate(stack, switch, clone, []), isolate(stack, switch, c, [a, b])
        switch.route(at_c, None, third)
        switch.start()
        stack.callback(switch.end)
        cluster.form()
        cluster.lead(a)
        for route in (at_c, None, NOWHERE), (at_b, third, NOWHERE), (at_a, third, copy), (at_c, copy, third):
            switch.route(*route)
        start_clone(stack, clone, a)
        wait_for(lambda: elects_a_leader([clone, c]) and elects_a_leader([a, b]), "a leader on each side")


# --- elections are as before ---

def test_a_killed_leader_is_succeeded_without_waiting_for_the_election_timeout(make):
    """docs/adr/0020. The test asks who caused the election, not how long it took: only the early election skips the
    pre-vote, so a follower that is alone raises its term only then."""
    cluster = make(2, tls=True)
    a, b = cluster.form()
    cluster.lead(a)
    cluster.write("second")
    cluster.wait_marks()
    term = b.marks()["term"]
    a.kill()
    wait_for(lambda: b.marks()["term"] > term, "n2 to stand for election")
