"""Hooks of node.yaml: the guard's and its workers' business whatever the engine, so the simulated server will do."""

import contextlib
import os
import signal
import time

import pytest

from dbd import FAST, IMMEDIATE, LEASE_RESUME, LEASE_SUSPEND, LONG_LEASE_MS, OK, PRIMARY, PROMOTE, START, STOP, STOPPED, TIMEOUT, ms_since, now_ns
from dbd_steps import sentinel_of, standby, wait_exit, wait_for_file
from stopwatch import Stopwatch

pytestmark = pytest.mark.parametrize("user", ["fake"], indirect=True)


def promote(n, epoch):
    n.epoch = epoch
    return n.ask(PROMOTE, epoch=epoch, deadline_ns=now_ns() + 50 * 10**9)


def note(n, text, seconds=60):
    """The first event with `text` that the guard tells of. It may have come before the reply to the verb that caused it."""
    end = time.monotonic() + seconds
    while not (found := [m for m in n.notes if text in m.text.decode()]):
        assert time.monotonic() < end, "no event with %r\n%s" % (text, n.log())
        n.receive(end - time.monotonic())
    return found[0]


def is_alive(pid):
    try:
        with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as f:
            return f.read().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


@pytest.fixture(name="file", autouse=True)
def shared_file(tmp_path, monkeypatch):
    monkeypatch.setenv("MHA_TEST", str(tmp_path / "file"))
    return tmp_path / "file"


def test_a_check_that_fails_refuses_the_promotion_with_its_last_line(user, node, file):
    n = standby(node, before_promote=("test -e $MHA_TEST && exit; echo first; echo $MHA_GROUP on $MHA_NODE: $MHA_OLD_ROLE to $MHA_ROLE, epoch $MHA_EPOCH; exit 3", 5))
    m = promote(n, 4)
    assert m.rc != OK and m.text.decode() == "promote: before_promote: exit 3: main on n1: replica to primary, epoch 4"
    assert n.fresh().role != PRIMARY
    file.touch()
    assert promote(n, 5).rc == OK and n.fresh().role == PRIMARY


def test_a_check_that_hangs_is_killed_with_all_that_it_started(user, node, file):
    n = standby(node, before_promote=("sleep 100 & echo $! >$MHA_TEST; wait", 1))
    start = time.monotonic()
    m = promote(n, 3)
    assert m.rc == TIMEOUT and "before_promote timed out after 1000 ms" in m.text.decode() and ms_since(start) > 900
    assert not is_alive(int(file.read_text()))
    assert n.fresh().role != PRIMARY


def test_a_primary_stops_after_its_hook_and_waits_no_longer_than_the_limit(user, node, file):
    n = standby(node, before_stop=("echo $MHA_ROLE >$MHA_TEST; sleep 100", 1))
    assert promote(n, 1).rc == OK
    start = time.monotonic()
    n.do(STOP, mode=FAST)
    assert ms_since(start) > 900 and n.fresh().process == STOPPED and file.read_text() == "primary\n"
    assert "hook before_stop failed" in n.log()


def test_an_immediate_stop_waits_for_no_hook(user, node, file):
    n = standby(node, before_stop=("touch $MHA_TEST", 5))
    assert promote(n, 1).rc == OK
    n.do(STOP, mode=IMMEDIATE)
    assert not file.exists()


def test_a_change_of_role_is_told_and_nobody_waits_for_it(user, node, file):
    n = standby(node, on_role_change=("echo $MHA_OLD_ROLE $MHA_ROLE >>$MHA_TEST; test $MHA_ROLE = replica || sleep 100", 3))
    note(n, "on_role_change succeeded")
    with Stopwatch() as watch:
        assert promote(n, 1).rc == OK
    assert watch.is_within(2900)
    assert note(n, "on_role_change failed").rc == TIMEOUT
    assert file.read_text() == "none replica\nreplica primary\n"


TELL = "echo $MHA_OLD_ROLE $MHA_ROLE >>$MHA_TEST"


def told(file, *roles):
    """Waits until the hook has been told exactly these roles, each with the one before."""
    lines = "".join(f"{old} {new}\n" for old, new in zip(("none", *roles), roles))
    wait_for_file(file, lines)
    assert file.read_text() == lines


def primary_with(node, file, command):
    n = standby(node, on_role_change=(command, 600))
    note(n, "on_role_change succeeded")
    n.promote(1)
    told(file, "replica", "primary")
    return n


@pytest.mark.parametrize("loss", ["stop", "crash", "expiry", "suspension", "exit", "crash beside a dead guard"])
def test_a_lost_role_is_told_while_the_last_hook_still_runs(user, node, file, loss):
    n = primary_with(node, file, TELL + "; test $MHA_ROLE != primary || sleep 600")
    pid = n.server_pid()
    if loss == "stop":
        n.do(STOP, mode=FAST)
    elif loss == "crash":
        os.kill(pid, signal.SIGKILL)
    elif loss == "expiry":
        n.lease(100)
    elif loss == "suspension":
        n.lease(100, mode=LEASE_SUSPEND)
    elif loss == "exit":
        n.proc.terminate()
        assert n.proc.wait(60) == 0 and file.read_text().endswith("primary none\n")
    else:
        n.kill_guard()
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        wait_exit(pid)
        n.start()
    told(file, "replica", "primary", "none")


def test_a_regained_role_is_told_after_its_loss(user, node, file):
    n = primary_with(node, file, TELL + "; while test -e $MHA_TEST.hold; do sleep 0.05; done")
    hold = file.with_suffix(".hold")
    hold.touch()
    n.lease(100, mode=LEASE_SUSPEND)
    told(file, "replica", "primary", "none")
    n.lease(LONG_LEASE_MS, mode=LEASE_SUSPEND)
    sentinel_of(n)  # one that is still acting on the expiry would suspend the server again
    assert not n.lease(LONG_LEASE_MS, mode=LEASE_RESUME).report.is_suspended
    hold.unlink()
    told(file, "replica", "primary", "none", "primary")
    n.do(STOP, mode=FAST)
    n.do(START)
    told(file, "replica", "primary", "none", "primary", "none", "replica")


@pytest.mark.may_skip
def test_servers_workers_and_hooks_do_not_inherit_the_priority_of_the_guard(user, node, file):
    n = standby(node, before_promote=("nice >$MHA_TEST", 15))
    assert promote(n, 1).rc == OK
    normal = os.getpriority(os.PRIO_PROCESS, 0)
    if os.getpriority(os.PRIO_PROCESS, n.proc.pid) == normal:
        pytest.skip("runs under nice, or without CAP_SYS_NICE")
    assert [os.getpriority(os.PRIO_PROCESS, pid) for pid in (n.server_pid(), n.worker_pid("verb"))] == [normal, normal]
    assert int(file.read_text()) == normal


def test_commands_of_a_file_that_others_can_write_are_refused(user, node):
    n = standby(node, before_stop=("true", 1))
    n.end()
    os.chmod(n.dir + "/node.yaml", 0o666)
    with pytest.raises(AssertionError, match="writable only by root"):
        n.start()
