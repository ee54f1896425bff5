"""The leader's lease reaches its store on a session of its own."""

import pathlib
import re
import signal
import subprocess

import pytest

from lab import Lab, wait_for
from stall import stallable

pytestmark = pytest.mark.lab

# The second disk returns 0.7 s after the first. That is longer than the store waits for its control process (1.1 s), and shorter
# than the time limit of the controller's commits (3 s).
STALL_S = 1.5


def follow_log(lab, host):
    """Returns a function that reads what the host has logged since this call."""
    path = pathlib.Path(lab.dir, host, "log/mhad.log")
    start = path.stat().st_size
    return lambda: path.read_bytes()[start:].decode()


FROZEN = [pytest.mark.long, pytest.mark.xfail(strict=True, raises=AssertionError, reason="a frozen file system blocks Raft's thread")]


@pytest.mark.timing
@pytest.mark.parametrize("layer", ["device", pytest.param("filesystem", marks=FROZEN)])
def test_a_slow_commit_does_not_depose_the_leader(layer):
    """The leader commits the primary's position every second while that is written to."""
    with Lab(nodes=3, profile="default") as lab, stallable(lab, "1G", device=layer == "device") as disks:
        before = lab.wait_primary_leads()
        log = follow_log(lab, before["leader"])
        with lab.probe("load", targets=("postgresql",), arp=False, interval_ms=50) as probe:
            for _ in range(3):
                probe.wait_writing()
                disks.stall(sorted(lab.hosts, key=lambda host: host != before["leader"]), STALL_S)
            probe.wait_writing()
        assert "is not responding" not in log()
        assert lab.status()["generation"] == before["generation"], log()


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
