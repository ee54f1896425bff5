"""Passing disturbances, in which nothing fails: outages of the switch or the store, and stunned hosts. stall.py has stalled disks.

`hosts` is a Lab, or the Hosts of another manager in a benchmark.
"""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

from lab import wait_for

RAFT_PORT = 7401


class Network(Protocol):
    def namespace(self, host: str) -> str: ...


@contextlib.contextmanager
def switch_outage(hosts: Network, names: Iterable[str] | None = None) -> Iterator[None]:
    """In the block, the switch drops all packets, or those from and to the named hosts. No interface loses its carrier."""
    nft = ["nsenter", "--net=/run/netns/" + hosts.namespace("sw"), "nft"]
    rules = "drop;"
    if names is not None:
        rules = "".join(f'iifname "{name}" drop; oifname "{name}" drop; ' for name in names)
    subprocess.run([*nft, f"table bridge outage {{ chain pass {{ type filter hook forward priority 0; {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run([*nft, "delete table bridge outage"], check=True)


@contextlib.contextmanager
def broken_link(hosts: Network, one: str, other: str) -> Iterator[None]:
    """In the block, the switch drops the packets between these two hosts. Both reach all others."""
    nft = ["nsenter", "--net=/run/netns/" + hosts.namespace("sw"), "nft"]
    rule = f'iifname {{ "{one}", "{other}" }} oifname {{ "{one}", "{other}" }} drop;'
    subprocess.run([*nft, f"table bridge link {{ chain pass {{ type filter hook forward priority 0; {rule} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run([*nft, "delete table bridge link"], check=True)


@contextlib.contextmanager
def repeated(outage: Callable[[], contextlib.AbstractContextManager[object]], down_s: float, up_s: float) -> Iterator[None]:
    """Returns when the first outage is over. The rhythm is the fault, so it is timed."""
    end, was_down = threading.Event(), threading.Event()

    def run() -> None:
        while not end.is_set():
            with outage():
                end.wait(down_s)
            was_down.set()
            end.wait(up_s)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        assert was_down.wait(down_s + 60)
        yield
    finally:
        end.set()
        thread.join()


@contextlib.contextmanager
def store_outage(hosts: Network, names: Iterable[str]) -> Iterator[None]:
    """In the block, the stores of the named hosts receive nothing from other stores. Leases and databases are not affected."""
    def nft(name: str, command: str) -> None:
        subprocess.run(["nsenter", "--net=/run/netns/" + hosts.namespace(name), "nft", command], check=True)

    rules = f"tcp dport {RAFT_PORT} drop; tcp sport {RAFT_PORT} drop;"
    with contextlib.ExitStack() as undo:
        for name in names:
            nft(name, f"table inet outage {{ chain in {{ type filter hook input priority -300; {rules} }}; }}")
            undo.callback(nft, name, "delete table inet outage")
        yield


@contextlib.contextmanager
def ports_cut_off(hosts: Network, ports: list[int]) -> Iterator[None]:
    """In the block, the switch drops the packets of the clients' connections that have these ports. Blocks can be nested."""
    nft = ["nsenter", "--net=/run/netns/" + hosts.namespace("sw"), "nft"]
    table, listed = f"table bridge port{ports[0]}", ", ".join(map(str, ports))
    rules = f"tcp sport {{ {listed} }} drop; tcp dport {{ {listed} }} drop;"
    subprocess.run([*nft, f"{table} {{ chain pass {{ type filter hook forward priority 0; {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run([*nft, "delete " + table], check=True)


def own_cgroup() -> pathlib.Path:
    mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
    roots = [mount[1] for mount in mounts if mount[2] == "cgroup2"]
    if not roots:
        raise RuntimeError("freezing processes requires a mounted cgroup2 file system")
    return pathlib.Path(roots[0] + pathlib.Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip())


def members(cgroup: pathlib.Path) -> set[int]:
    return {int(pid) for pid in (cgroup / "cgroup.procs").read_text().split()}


def move(pids: Iterable[int], cgroup: pathlib.Path) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            (cgroup / "cgroup.procs").write_text(str(pid))


def dissolve(cgroup: pathlib.Path) -> bool:
    """False if a process has forked meanwhile, or is still exiting."""
    move(members(cgroup), cgroup.parent)
    with contextlib.suppress(OSError):
        cgroup.rmdir()
    return not cgroup.exists()


@contextlib.contextmanager
def frozen(list_pids: Callable[[], Iterable[int]]) -> Iterator[None]:
    """The processes stop together and continue together, and can be killed meanwhile.

    This uses the cgroup freezer, because SIGCONT would also resume a server that mha-dbd has suspended.
    """
    cgroup = pathlib.Path(tempfile.mkdtemp(prefix="mha-frozen-", dir=own_cgroup()))
    try:
        move(list_pids(), cgroup)
        (cgroup / "cgroup.freeze").write_text("1")
        move(set(list_pids()) - members(cgroup), cgroup)  # forked before their parent was moved
        yield
    finally:
        (cgroup / "cgroup.freeze").write_text("0")
        wait_for("the processes to leave the freezer", lambda: dissolve(cgroup), every=0.01)


def processes_of(hosts: Network, names: Iterable[str]) -> list[int]:
    pids = []
    for name in names:
        pids += map(int, subprocess.check_output(["ip", "netns", "pids", hosts.namespace(name)]).split())
    return [pid for pid in pids if pid != os.getpid()]  # Lab.connect() visits a host's namespace


def stunned(hosts: Network, names: list[str]) -> contextlib.AbstractContextManager[None]:
    """In the block, no process of the named hosts runs, as during a snapshot of virtual machines. Their clocks advance.

    Their kernels still queue incoming packets. Add switch_outage() to lose those.
    """
    return frozen(lambda: processes_of(hosts, names))
