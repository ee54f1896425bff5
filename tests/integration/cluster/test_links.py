"""The peer links and Raft's connections on a network that is interrupted, distant or slow."""

import contextlib
import heapq
import os
import pathlib
import select
import signal
import socket
import subprocess
import threading
import time

import pytest
from disturbances import switch_outage
from lab import Lab, enter_namespace, wait_for
from stopwatch import Stopwatch

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

RAFT_PORT = 7401
SQLITE = "SET mha.dialect = sqlite;"  # for randomblob(), which keeps the snapshots from being compressed
SOL_PACKET, PACKET_VNET_HDR, ETH_P_ALL = 263, 15, 3


def run(lab, host, *argv):
    return subprocess.check_output(["ip", "netns", "exec", lab.namespace(host), *argv], text=True)


def outgoing(lab, host, port):
    """The (local, remote) addresses of the host's connections to this port."""
    return {tuple(line.split()[-2:]) for line in run(lab, host, "ss", "-Htn", "state", "established", f"dport = :{port}").splitlines()}


def links(lab):
    return {host: outgoing(lab, host, lab.env["LAB_PEER_PORT"]) for host in lab.hosts}


@contextlib.contextmanager
def distant(lab, host, round_trip_s):
    """Delays the frames between a host and the other nodes. Not every kernel has netem."""
    done = threading.Event()

    def relay():
        enter_namespace("/run/netns/" + lab.namespace("sw"))
        with contextlib.ExitStack() as stack:
            ports, queue = {}, []
            for name in lab.hosts:
                s = ports[name] = stack.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
                s.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)  # keeps offloaded checksums valid
                s.bind((name, ETH_P_ALL))
            while not done.is_set():
                for s in select.select(ports.values(), [], [], 0.005)[0]:
                    frame, (source, _, kind, *_) = s.recvfrom(1 << 17)
                    for name in ports:
                        if kind != socket.PACKET_OUTGOING and (name == host) != (source == host):
                            heapq.heappush(queue, (time.monotonic() + round_trip_s / 2, name, frame))
                while queue and queue[0][0] <= time.monotonic():
                    _, name, frame = heapq.heappop(queue)
                    ports[name].send(frame)

    thread = threading.Thread(target=relay)
    with switch_outage(lab, [host]):
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()


def insert_megabytes(lab, count, check=True):
    lab.store_sql(f"{SQLITE} WITH RECURSIVE g(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM g WHERE i < {count}) "
                  "INSERT INTO image SELECT randomblob(1000000) FROM g", check=check)


def slow_leader(lab, rate):
    leader = lab.wait_primary_leads()["leader"]
    lab.store_sql(f"{SQLITE} CREATE TABLE image (data BLOB)")
    run(lab, leader, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "128k", "latency", "20ms")
    return leader


def sent_bytes(lab, host):
    return int(run(lab, host, "tc", "-s", "qdisc", "show", "dev", "eth0").split("Sent")[1].split()[0])


def test_a_distant_node_connects():
    with Lab(nodes=2, arbiter=True, profile="default") as lab:
        leader, far = lab.wait_primary_leads()["leader"], lab.hosts[-1]
        with switch_outage(lab, [far]):
            wait_for("the node to be missed", lambda: lab.status()["health"]["status"] != "ok")
            wait_for("its links to close", lambda: sum(map(len, links(lab).values())) == 1 and len(outgoing(lab, leader, RAFT_PORT)) == 1)
            run(lab, far, "nft", "table inet wall { chain in { type filter hook input priority 0; iifname eth0 drop; }; }")
        with distant(lab, far, 0.5):
            run(lab, far, "nft", "delete table inet wall")
            lab.wait_redundant()
            wait_for("all links", lambda: sum(map(len, links(lab).values())) == 3 and len(outgoing(lab, leader, RAFT_PORT)) == 2)


def test_idle_raft_connections_return_after_an_outage_and_neighbors_stay_resolved():
    with Lab(profile="default") as lab:
        lab.wait_redundant()
        with switch_outage(lab):  # every node campaigns, so it connects to every other
            wait_for("all connections to close", lambda: not any(outgoing(lab, h, RAFT_PORT) for h in lab.hosts) and not any(links(lab).values()))
            run(lab, "n1", "sysctl", "-qw", "net.ipv4.neigh.eth0.delay_first_probe_time=2", "net.ipv4.neigh.eth0.ucast_solicit=1",
                "net.ipv4.neigh.eth0.base_reachable_time_ms=2000")
            peer = run(lab, "n2", "hostname", "-I").split()[0]
            run(lab, "n1", "ip", "neighbour", "change", peer, "dev", "eth0", "nud", "stale")
            time.sleep(6)  # an entry that nobody confirms has failed by now
            assert "lladdr" in run(lab, "n1", "ip", "neighbour", "show", peer)
        leader = lab.wait_primary_leads()["leader"]
        follower = next(h for h in lab.hosts if h != leader)
        before = wait_for("two connections", lambda: len(found := outgoing(lab, follower, RAFT_PORT)) == 2 and found)
        run(lab, follower, "ss", "-K", f"dport = :{RAFT_PORT}")
        wait_for("two new connections", lambda: len(outgoing(lab, follower, RAFT_PORT) - before) == 2)


def test_a_slow_transfer_costs_no_election_and_no_link():
    with Lab(nodes=2, arbiter=True) as lab:
        leader = slow_leader(lab, "4mbit")
        before = links(lab), outgoing(lab, leader, RAFT_PORT)
        insert_megabytes(lab, 3)
        assert (links(lab), outgoing(lab, leader, RAFT_PORT)) == before
        assert lab.status()["leader"] == leader


@pytest.mark.long
def test_a_leader_stays_while_its_only_follower_catches_up_slowly():
    with Lab(profile="default") as lab:
        leader = slow_leader(lab, "10gbit")
        behind, other = (h for h in lab.hosts if h != leader)
        lab.crash(behind)
        for _ in range(14):  # more than the log that is kept after a snapshot
            lab.store_sql("DELETE FROM image")
            insert_megabytes(lab, 8)
        run(lab, leader, "tc", "qdisc", "change", "dev", "eth0", "root", "tbf", "rate", "4mbit", "burst", "128k", "latency", "20ms")
        sent = sent_bytes(lab, leader)
        lab.start(behind)
        wait_for("the transfer", lambda: sent_bytes(lab, leader) > sent + 2e6)
        # The other follower misses its heartbeats, and asks the one that is catching up for its vote.
        log = pathlib.Path(lab.dir, other, "log/mhad.log")
        seen = len(log.read_text())
        address = outgoing(lab, leader, RAFT_PORT).pop()[0].split(":")[0]
        rule = f"ip saddr {address} tcp dport {RAFT_PORT} drop"
        run(lab, other, "nft", f"table ip deaf {{ chain in {{ type filter hook input priority 0; {rule}; }}; }}")
        wait_for("its campaign", lambda: "no leader is known" in log.read_text()[seen:] or "(this node)" in log.read_text()[seen:])
        wait_for("more of the transfer", lambda: sent_bytes(lab, leader) > sent + 4e6)
        assert "(this node)" not in log.read_text()[seen:]
        lab.crash(other)
        lab.store_sql("INSERT INTO image VALUES (NULL)")  # fails if the leader steps down


@pytest.mark.long
def test_a_leader_that_dies_during_a_large_commit_is_replaced():
    with Lab(nodes=2, arbiter=True, profile="default") as lab:
        leader = slow_leader(lab, "100mbit")
        commit = threading.Thread(target=insert_megabytes, args=(lab, 55, False))
        commit.start()
        wait_for("the transfer", lambda: sent_bytes(lab, leader) > 2e6)
        lab.crash(leader)
        other = next(h for h in lab.hosts if h != leader)
        wait_for("the failover", lambda: lab.group(lab.status_from(other) or {}).get("primary") == other, seconds=20)
        commit.join()


@pytest.mark.long
@pytest.mark.timing
def test_voters_wait_for_a_large_commit_only_while_the_leaders_host_answers():
    """The leader's own connections stay open, as those of a dead host do for some seconds."""
    def has_campaigned():
        return any("no leader is known" in log.read_text()[seen:] or "(this node)" in log.read_text()[seen:] for log, seen in logs)

    limit_ms = 7000  # the voters allow a busy leader 8.4 s for 55 MB
    with Lab(nodes=2, arbiter=True, profile="default") as lab:
        leader = slow_leader(lab, "100mbit")
        pids = [lab.pids(leader, "mhad")[0], *lab.pids(leader, "mha-stored")]  # the supervisor would replace the store
        logs = [(log := pathlib.Path(lab.dir, host, "log/mhad.log"), len(log.read_text())) for host in lab.hosts if host != leader]
        commit = threading.Thread(target=insert_megabytes, args=(lab, 55, False))
        commit.start()
        wait_for("the transfer", lambda: sent_bytes(lab, leader) > 2e6)
        with Stopwatch() as watch:
            lab.signal(pids, signal.SIGSTOP)
            time.sleep(3)  # the kernel sends what it has, and two election timeouts pass
            assert not has_campaigned()
            run(lab, leader, "nft", f"table ip deaf {{ chain in {{ type filter hook input priority 0; tcp dport {RAFT_PORT} drop; }}; }}")
            wait_for("an election", has_campaigned)
        assert watch.is_within(limit_ms), watch
        lab.signal(pids, signal.SIGCONT)
        commit.join()
