"""Limits and peaks of a process's memory."""
import contextlib
import os
import pathlib
import re
import tempfile

from storenode import wait_for

# With cgroup v2, a test cannot limit a group below its own. A unit test covers that version's files.
OWN_V1 = re.findall(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
CGROUPS = [path for path in ("/sys/fs/cgroup/memory" + own for own in OWN_V1) if os.access(path, os.W_OK)]


@contextlib.contextmanager
def limited(parent, megabytes):
    """Yields the words that run a command below a new cgroup with this limit."""
    outer = pathlib.Path(tempfile.mkdtemp(prefix="mha-", dir=parent))
    (outer / "memory.limit_in_bytes").write_text(f"{megabytes}M")
    (outer / "inner").mkdir()
    try:
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', outer / "inner/cgroup.procs"]
    finally:
        for group in outer / "inner", outer:
            wait_for(lambda g=group: g.rmdir() is None, "the cgroup to be empty")


def reset_peak(pid):
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")


def peak_mb(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) >> 10
