"""mha-dbd suspends a primary whose lease has expired, on every engine. Only a command to resume lets it run again."""

import os
import signal

import pytest

from dbd import CHECKPOINT, FAST, LEASE_RESUME, LEASE_SUSPEND, REFUSED, STOP, STOPPED, children_of
from dbd_steps import primary, sentinel_of, wait_exit
from lab import wait_for
from suspension import is_stopped


def suspended(user, node):
    """A primary with one row, and its processes."""
    p = primary(node)
    user.write(p)
    pid = p.server_pid()
    p.lease(100, mode=LEASE_SUSPEND)
    p.wait(lambda r: r.is_suspended)
    wait_for("the server to stop", lambda: is_stopped(pid))
    pids = [pid, *(child for child in children_of(pid) if is_same_program(child, pid))]
    wait_for("its sessions to stop", lambda: all(map(is_stopped, pids)))
    return p, pids


def is_same_program(child, parent):
    return os.path.exists("/proc/%d/exe" % child) and os.path.samefile("/proc/%d/exe" % child, "/proc/%d/exe" % parent)


def test_only_a_resume_with_a_valid_lease_ends_a_suspension(user, node):
    p, pids = suspended(user, node)
    assert p.lease(-1, mode=LEASE_RESUME).report.is_suspended
    assert p.lease(40000, mode=LEASE_SUSPEND).report.is_suspended
    assert p.ask(CHECKPOINT).rc == REFUSED
    p.kill_guard()
    p.start()
    assert p.fresh().is_suspended and all(map(is_stopped, pids))
    os.kill(pids[0], signal.SIGCONT)
    wait_for("the server to be suspended again", lambda: is_stopped(pids[0]))

    assert not p.lease(40000, mode=LEASE_RESUME).report.is_suspended
    user.write(p)
    assert p.wait(lambda r: r.is_accepting).failure == b"" and p.server_pid() == pids[0]


@pytest.mark.parametrize("cause", ["stop", "epoch", "exit", pytest.param("time", marks=pytest.mark.long)])
def test_a_suspended_server_is_killed(user, node, cause):
    p, pids = suspended(user, node)
    if cause == "stop":
        p.do(STOP, mode=FAST)
    elif cause == "epoch":
        p.epoch += 1
        p.lease(40000, mode=LEASE_RESUME)
    elif cause == "exit":
        p.proc.terminate()
        p.proc.wait(60)
        p.start()
    report = p.wait(lambda r: r.process == STOPPED, 90)
    assert report.is_lease_expired and not report.is_suspended and not report.is_clean
    for pid in pids:
        wait_exit(pid)


def serving(user, node):
    """A primary with one row, and the processes that would outlive its guard."""
    p = primary(node)
    user.write(p)
    pid = p.server_pid()
    return p, [pid, *(child for child in children_of(pid) if is_same_program(child, pid))]


def are_stopped(pids):
    return all(is_stopped(pid) for pid in pids if os.path.exists("/proc/%d/exe" % pid))  # the session of the write may have ended


@pytest.mark.parametrize("fault", ["stopped", "killed", "stopped-with-its-sentinel"])
def test_the_lease_suspends_the_server_without_its_guard(user, node, fault):
    p, pids = serving(user, node)
    sentinel = sentinel_of(p)
    p.lease(1500, mode=LEASE_SUSPEND)
    if fault == "killed":
        p.kill_guard()
    else:
        p.proc.send_signal(signal.SIGSTOP)
    if fault == "stopped-with-its-sentinel":
        os.kill(sentinel, signal.SIGSTOP)
    wait_for("the server to be suspended", lambda: is_stopped(pids[0]) and are_stopped(pids), 10)

    if fault == "killed":
        p.start()
        wait_exit(sentinel)
    else:
        p.proc.send_signal(signal.SIGCONT)
    assert p.lease(40000, mode=LEASE_SUSPEND).report.is_suspended
    sentinel_of(p)  # one that is still acting on the expiry would suspend the server until the next renewal
    p.lease(40000, mode=LEASE_RESUME)
    wait_for("the server to be resumed", lambda: not p.lease(40000, mode=LEASE_RESUME).report.is_suspended)
    user.write(p)
    assert p.server_pid() == pids[0]


def test_a_lease_that_may_not_suspend_stops_the_server_without_its_guard(user, node):
    p, pids = serving(user, node)
    sentinel = sentinel_of(p)
    p.lease(1500)
    p.kill_guard()
    for pid in (*pids, sentinel):
        wait_exit(pid)
    p.start()


def test_the_server_stops_only_when_both_guard_and_sentinel_are_dead(user, node):
    p, pids = serving(user, node)
    first = sentinel_of(p)
    os.kill(first, signal.SIGKILL)
    second = sentinel_of(p, other_than=first)
    p.kill_guard()
    user.write(p)
    os.kill(second, signal.SIGKILL)
    wait_for("the server to end long before its lease", lambda: not any(os.path.exists("/proc/%d/exe" % pid) for pid in pids), 10)
    p.start()
