"""Tests of the other suites, run again with only the system calls of Linux 4.18. All their processes inherit the filter."""

import re
import subprocess
import sys

import pytest

import oldcalls
from lab import REPO

# name: the file, and an expression for -k
SELECTIONS = {
    "failover": ("scenarios/test_lost_primary.py", "(rows_survive or that_hangs) and (postgresql-three or mariadb-three)"),
    "fencing": ("integration/cluster/test_failover.py", "two_owners and ipv4"),
    "guard": ("conformance/test_contract.py", "(lapsed or guard) and (postgresql or mariadb)"),
    "restore": ("scenarios/test_restore.py", "restore_and_undo and (postgresql or mariadb)"),
    "wal-mount": ("conformance/test_pg_awkward.py", "mounted_wal_disk"),
    "binlog-mount": ("conformance/test_mysql_awkward.py", "fails_over and mariadb"),
    "library": ("integration/library/test_supervised.py", "killed or ignore_its_children"),
}


def run(*words):
    return subprocess.run([*oldcalls.COMMAND, sys.executable, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def test_the_filter_hides_pidfds():
    assert "Function not implemented" in run("-c", "import os; os.pidfd_open(os.getpid())").stdout


@pytest.mark.lab
@pytest.mark.long
@pytest.mark.seconds(1500)
@pytest.mark.parametrize("name", SELECTIONS)
def test_with_the_calls_of_linux_4_18(name):
    path, expression = SELECTIONS[name]
    done = run("-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", f"{REPO}/tests/{path}", "-k", expression)
    print(done.stdout)
    assert done.returncode == 0 and not re.search(r"\d+ skipped", done.stdout)
