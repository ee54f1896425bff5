"""Raft's thread stalls while the rest of mha-stored runs, as it does on a starved CPU or in a slow system call."""
import concurrent.futures
import contextlib
import ctypes
import os
import pathlib

import pytest
from chain import freeze, thaw
from lab import Lab
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0, reason="tracing a thread needs root")]

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WALL = 0x40000000


def find_raft_thread(pid):
    """The thread that waits for dqlite's socket, if it is waiting now."""
    process = pathlib.Path(f"/proc/{pid}")
    inodes = [int(line.split()[6]) for line in (process / "net/unix").read_text().splitlines() if " @dqlite-" in line]
    for task in (process / "task").iterdir():
        with contextlib.suppress(IndexError, OSError):
            first_argument = int((task / "syscall").read_text().split()[1], 16)
            watched = (process / f"fdinfo/{first_argument}").read_text()
            if any(f" ino:{inode:x} " in watched for inode in inodes) and task.name != str(pid):
                return int(task.name)
    return None


def ptrace(request, thread):
    assert ctypes.CDLL(None, use_errno=True).ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())


@contextlib.contextmanager
def raft_stopped(pid):
    thread = wait_for(lambda: find_raft_thread(pid), "Raft's thread")
    ptrace(PTRACE_SEIZE, thread)
    ptrace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, WALL)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, thread)


@contextlib.contextmanager
def stalled(node):
    with raft_stopped(node.process.pid):
        wait_for(lambda: "makes no progress" in node.detail(), f"{node.name} to report the stall")
        yield


@pytest.mark.parametrize("roles, index", [([], 0), (["standby"], 0), (["standby"], 1), (["voter", "voter"], 1)],
                         ids=["single", "sole-voter", "learner", "follower"])
def test_a_stall_without_an_election_keeps_transactions_and_locks(roles, index):
    with store_cluster(1 + len(roles), tls=True, profile="relaxed") as cluster:
        nodes = cluster.form(1)
        for n, role in zip(nodes[1:], roles):
            cluster.add(n, role)
        wait_for(lambda: nodes[index].info()["leader_id"] == nodes[0].info()["id"], "the leader to be known")
        with nodes[index].pg3() as session:
            session.execute("SELECT pg_advisory_lock(1); BEGIN; INSERT INTO t VALUES ('before')")
            with stalled(nodes[index]):
                assert nodes[index].info()["leader_id"] == nodes[0].info()["id"]
            session.execute("INSERT INTO t VALUES ('after'); COMMIT")
            assert session.execute("SELECT pg_advisory_unlock(1)").fetchone() == (True,)
        cluster.written += ["before", "after"]
        cluster.wait_same()


def test_a_stalled_leader_learns_of_its_successor_and_forwards_to_it():
    with store_cluster(3, tls=True, profile="relaxed") as cluster:
        old, *others = cluster.form()
        cluster.lead(old)
        with old.pg3() as session:
            with stalled(old):
                new = leader_of(others)
                new.grant()
                wait_for(lambda: old.info()["leader_id"] == new.info()["id"], "the stalled node to know its successor")
                session.execute("SELECT pg_advisory_lock(1); INSERT INTO t VALUES ('forwarded')")
                cluster.written.append("forwarded")
            cluster.wait_same()
            assert session.execute("SELECT pg_advisory_unlock(1)").fetchone() == (True,)
        cluster.assert_recovers()


def test_a_stalled_leader_that_no_peer_confirms_terminates_its_lock_holders():
    with store_cluster(3, tls=True, profile="relaxed") as cluster:
        leader, *others = cluster.form()
        cluster.lead(leader)
        with leader.pg3() as holder:
            holder.execute("SELECT pg_advisory_lock(1)")
            freeze(*others)
            with raft_stopped(leader.process.pid):
                wait_for(lambda: holder.closed or not holder.execute("SHOW timezone"), "the session to be terminated")
        thaw(*others)
        cluster.assert_recovers()


@pytest.mark.parametrize("index", [0, 1], ids=["leader", "forwarded"])
@pytest.mark.parametrize("before, sql, sqlstate", [
    pytest.param("", f"INSERT INTO t VALUES (trim('late{' ' * 5000}'))", "08007", id="a long statement goes to dqlite"),
    ("", "INSERT INTO t VALUES ('lost')", "57014"), ("BEGIN; INSERT INTO t VALUES ('late')", "COMMIT", "08007"),
    ("BEGIN; INSERT INTO t VALUES ('lost')", "CREATE TABLE lost (a)", "57014"), ("", "BEGIN IMMEDIATE", "57014"),
    ("", "DROP TABLE IF EXISTS absent", "57014")])
def test_a_statement_times_out_during_a_stall(index, before, sql, sqlstate):
    with store_cluster(2, tls=True, profile="relaxed") as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        nodes = cluster.form(1)
        cluster.add(nodes[1], "standby")
        with nodes[index].pg3() as session:
            session.execute("CREATE TABLE other (a)")  # ends the chain of commits, in which a write could begin without Raft's thread
            session.execute(f"SELECT * FROM t; SET statement_timeout = 500; {before}")
            with raft_stopped(nodes[0].process.pid):
                assert pool.submit(session.execute, sql).exception(timeout=30).sqlstate == sqlstate
            session.execute("ROLLBACK; RESET statement_timeout; INSERT INTO t VALUES ('after')")
            assert {v for v, in session.execute("SELECT v FROM t")} - {"late"} == {"first", "after"}


@pytest.mark.lab
def test_the_status_reports_a_stall_while_the_control_process_waits_for_a_commit():
    with Lab(nodes=1) as lab:
        lab.wait_primary()
        wait_for(lambda: lab.status()["health"]["status"] == "ok", "a healthy cluster")
        with raft_stopped(*lab.pids("n1", "mha-stored")):
            wait_for(lambda: "its store makes no progress" in str(lab.status_from("n1")["health"]), "the health to report the stall")
        wait_for(lambda: lab.status()["health"]["status"] == "ok", "the health to recover")
        assert lab.group()["epoch"] == 1
