"""The control process must renew leases while the disk is stalled, so it needs neither files nor evicted code."""

import pathlib
import re
import shutil
import subprocess

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab

TRACE_S = 6  # longer than the period of any check of a file


@pytest.fixture(name="lab", scope="module")
def single_node():
    with Lab(nodes=1) as lab:
        yield lab


@pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")
def test_the_control_loop_uses_no_file(lab):
    control, = lab.children_of_program("n1", "mhad")

    def is_quiet():
        trace = subprocess.run(["timeout", str(TRACE_S), "strace", "-y", "-p", str(control)], capture_output=True, text=True, check=False)
        assert "epoll_" in trace.stderr
        calls = [line for line in trace.stderr.splitlines() if lab.dir + "/n1/state" in line]
        print(*calls[:20], sep="\n")
        return not calls
    wait_for("a trace without a file", is_quiet, 5 * TRACE_S)


@pytest.mark.parametrize("program", ["mhad", "mha-dbd", "mha-vipd"])
def test_code_is_locked_in_memory(lab, program):
    pid = lab.children_of_program("n1", program)[0] if program == "mhad" else lab.pids("n1", program)[0]
    mappings = pathlib.Path(f"/proc/{pid}/smaps").read_text()
    for name in program, "libc.so.6":
        size, resident, flags = re.search(rf"r-xp [^\n]*/{name}\nSize: +(\d+).*?Rss: +(\d+).*?VmFlags:([^\n]*)", mappings, re.S).groups()
        assert "lo" in flags.split() and resident == size, name
