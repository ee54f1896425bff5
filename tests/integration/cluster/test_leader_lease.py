"""The leader's lease reaches its store on a session of its own."""

import contextlib
import itertools
import pathlib
import re
import signal
import subprocess
import threading

import pytest

from lab import PSQL, Lab, wait_for
from limits import assert_promise, known_limit
from stall import Disks, stallable
from storesessions import connect
from transactions import hold
from volume import Volume

pytestmark = pytest.mark.lab

# Longer than the store waits for its control process (1.1 s), and than the time limit of a commit without a lease (3 s).
STALL_S = 4.5


def follow_log(lab, host):
    """Returns a function that reads what the host has logged since this call."""
    path = pathlib.Path(lab.dir, host, "log/mhad.log")
    start = path.stat().st_size
    return lambda: path.read_bytes()[start:].decode()


def commit_journal(disks, host):
    """With the inodes of the host's Raft log. Returns the process that waits for the disk."""
    segments = list(pathlib.Path(disks.path(host, "state"), "store/raft").glob("open-*"))
    assert segments
    return subprocess.Popen(["sh", "-c", 'touch -c "$@" && sync "$@"', "sh", *segments])


@pytest.mark.timing
@pytest.mark.parametrize("layer", ["device", pytest.param("journal", marks=pytest.mark.long), "filesystem"])
def test_a_slow_commit_does_not_depose_the_leader(layer):
    """The leader commits the primary's position every second while that is written to."""
    with Lab(nodes=3, profile="default") as lab, stallable(lab, "1G", device=layer != "filesystem", journal=layer == "journal") as disks:
        before = lab.wait_primary_leads()
        log = follow_log(lab, before["leader"])
        with lab.probe("load", targets=("postgresql",), arp=False, interval_ms=50) as probe:
            for _ in range(2):
                probe.wait_writing()
                with disks.stalled(sorted(lab.hosts, key=lambda host: host != before["leader"]), STALL_S) as stall:
                    if layer == "journal":
                        commit_journal(disks, before["leader"]).wait()
                    stall.wait()
            probe.wait_writing()
        # A probe of PostgreSQL may wait for the stalled disk too. Rule 328 then says that it does not fail over.
        complaints = [line for line in log().splitlines() if "is not responding" in line and "rule 328:" not in line]
        assert not complaints and lab.status()["generation"] == before["generation"], log()


@pytest.mark.long
def test_a_leader_whose_own_disk_hangs_replaces_its_primary():
    with Lab(nodes=3) as lab, stallable(lab, "1G", device=True) as disks, lab.probe("load", arp=False, interval_ms=50) as probe:
        old = lab.wait_primary_leads()["leader"]
        with disks.stalled([old], 300):
            lab.wait_primary(not_this=old)
            probe.wait_writing()


@pytest.mark.long
def test_a_leader_whose_store_hangs_is_replaced():
    with Lab(nodes=3, engine="none") as lab:
        before = lab.wait_redundant()
        old, log = before["leader"], follow_log(lab, before["leader"])
        lab.signal([lab.pids(old, "mhad")[0], *lab.pids(old, "mha-stored")], signal.SIGSTOP)  # the supervisor would replace the store
        wait_for("the generation to end", lambda: f"generation {before['generation']} ended" in log())
        wait_for("another leader", lambda: lab.status().get("leader", old) != old)
        lab.crash(old)


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.parametrize("after_failover", [False, True])
def test_a_large_commit_on_a_slow_link_does_not_stop_the_primary(after_failover):
    """The commit takes longer than the 10 s without commands after which the failsafe needs the member that is off.
    After a failover, the leadership is due to follow the primary during the commit. After a switchover it follows immediately."""
    with Lab(nodes=2, arbiter=True, profile="default") as lab:
        lab.store_sql("CREATE TABLE image (data text)")
        before = lab.wait_primary_leads()
        lab.crash("arb")
        values = itertools.count(100)

        def postpone_transfer():
            """A changed policy restarts the 5 s before a transfer. True if the group is ready for one."""
            lab.shell(before["leader"], "-y", "group", "policy", "main", f"prepare_limit={next(values)}ms")
            return any(instance["node"] == before["leader"] and instance["sync"] for instance in lab.group()["instances"])

        if after_failover:
            lab.signal(lab.postmaster(before["leader"]))
            wait_for("the former primary to rejoin", postpone_transfer, every=3)
        lab.run("exec", before["leader"], *"tc qdisc add dev eth0 root tbf rate 25mbit burst 128k latency 20ms".split())
        with lab.probe("load", targets=("postgresql",), arp=False, interval_ms=200) as probe, connect(lab, "client", before["leader"]) as store:
            probe.wait_writing(rows=2)
            store.execute("BEGIN; WITH RECURSIVE g(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM g WHERE i < 55) "
                          "INSERT INTO image SELECT repeat('x', 1000000) FROM g")
            if after_failover:
                postpone_transfer()
            with hold(lab) as session:
                store.execute("COMMIT")
                assert lab.status()["generation"] == before["generation"]
                assert session.survived(), session.error
        wait_for("the primary's node to lead", lambda: lab.status().get("leader") == lab.primary())


@pytest.mark.long
@known_limit("docs/limits.md#large-store-commits")
def test_a_large_commit_does_not_delay_the_failover_of_a_killed_server():
    with Lab(nodes=2, arbiter=True) as lab:
        def sent_bytes():
            return int(re.search(r"Sent (\d+)", lab.run("exec", old, *"tc -s qdisc show dev eth0".split()).stdout)[1])

        lab.store_sql("CREATE TABLE image (data text)")
        old = lab.wait_primary_leads()["leader"]
        new, = set(lab.data_hosts) - {old}
        lab.run("exec", old, *"tc qdisc add dev eth0 root tbf rate 25mbit burst 128k latency 20ms".split())
        sql = "WITH RECURSIVE g(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM g WHERE i < 55) INSERT INTO image SELECT repeat('x', 1000000) FROM g"
        commit = threading.Thread(target=lab.store_sql, args=(sql, old, False))
        commit.start()
        wait_for("the commit to be under way", lambda: sent_bytes() > 2e6)
        lab.signal(lab.postmaster(old))
        wait_for("the successor", lambda: lab.psql(new, "SELECT pg_is_in_recovery()", check=False) == "f", every=0.5)
        has_waited = sent_bytes() > 55e6
        commit.join()
    assert_promise(not has_waited, "the failover waited for the whole commit")


@pytest.mark.parametrize("role", ["arbiter", pytest.param("data", marks=pytest.mark.long)])
def test_a_leader_that_cannot_get_the_lease_steps_down(role):
    """Its Raft port is reachable, and its peer port is not."""
    with Lab(nodes=2, arbiter=True, engine="none", profile="default") as lab:
        def ask(host, sql):
            return lab.run("exec", host, PSQL, "-XqAt", "-h", f"{lab.dir}/{host}/run", "-p", lab.env["LAB_SQL_PORT"], "mha", "-c", sql).stdout

        def has_new_leader():
            status = lab.status_from(old) or {}
            return status.get("quorum") and status["generation"] > before["generation"] and status["leader"] != victim

        before = lab.wait_redundant()
        old = before["leader"]
        victim = "arb" if role == "arbiter" else next(host for host in lab.data_hosts if host != old)
        log = follow_log(lab, victim)
        rules = "".join(f"tcp {end} {lab.env['LAB_PEER_PORT']} drop; " for end in ("sport", "dport"))
        lab.run("exec", victim, "nft", f"table inet wall {{ chain in {{ type filter hook input priority 0; {rules} }}; }}")
        wait_for("the links to be lost", lambda: all(f"lost the connection to {host}" in log() for host in lab.hosts if host != victim))
        ask(old, "CALL mha_transfer('%s')" % ask(victim, "SHOW mha.node").split("|")[1])
        wait_for("a leader with a lease", has_new_leader)
        lab.store_sql("CREATE TABLE t (i INTEGER)", old)


def test_renewals_and_the_release_share_a_session_that_carries_nothing_else(tmp_path):
    def sent():
        return re.findall(r'sendto\((\d+), "Q(.*)"', trace.read_text())

    trace = tmp_path / "trace"
    trace.touch()
    with Lab(nodes=2, arbiter=True) as lab:
        status = lab.wait_primary_leads()
        control, = lab.children_of_program(status["leader"], "mhad")
        with subprocess.Popen(["strace", "-qe", "sendto", "-s", "100", "-o", trace, "-p", str(control)]) as strace:
            try:
                wait_for("a renewal", lambda: f"mha.lease = '{status['generation']} " in trace.read_text())
                lab.hand_over(next(host for host in lab.data_hosts if host != status["leader"]))
                lab.wait_primary_leads()
            finally:
                strace.terminate()
    sockets = {socket for socket, sql in sent() if "mha.lease" in sql}
    assert len(sockets) == 1
    statements = [sql for socket, sql in sent() if socket in sockets]
    assert [sql for sql in statements if "SET mha.lease" not in sql] == []
    *renewals, release = map(int, re.findall(rf"'{status['generation']} (\d+)'", "".join(statements)))
    assert release == 0 < renewals[0] and renewals == sorted(renewals)


@pytest.mark.long
def test_a_hung_backup_directory_does_not_stop_the_store():
    with Lab(nodes=1, engine="none") as lab, contextlib.ExitStack() as stack:
        disks = Disks(lab)
        lab.crash("n1")
        pathlib.Path(disks.path("n1")).mkdir()
        stack.callback(Volume(disks.path("n1"), "64M").remove)
        pathlib.Path(disks.path("n1")).chmod(0o777)
        with open(f"{lab.dir}/n1/node.yaml", "a", encoding="ascii") as config:
            config.write("backup: {dir: %s/backups, every: 1m}\n" % disks.path("n1"))
        stack.callback(lab.crash, "n1")
        with disks.stalled(["n1"], 60) as stall:
            lab.start("n1")
            wait_for("the backup to begin", lambda: lab.store_sql("SHOW mha.backup", check=False).startswith("running"), seconds=30)
            lab.store_sql("CREATE TABLE t (i INTEGER)")
            assert stall.poll() is None
