"""A node from the self-contained archive, under the oldest kernel on Debian's mirrors."""

import os
import platform
import shutil
import subprocess

import pytest

import qemuguest
from lab import REPO
from storenode import BIN

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600),
              pytest.mark.skipif(os.geteuid() != 0 or platform.machine() != "x86_64" or not shutil.which("qemu-system-x86_64"),
                                 reason="needs root, an x86-64 host and qemu-system-x86")]


def test_a_node_serves_under_linux_5_10(tmp_path):
    subprocess.run([REPO + "/contrib/package", "--bundle", "--programs", BIN, tmp_path], check=True)
    subprocess.run("tar -xzf *.tar.gz", shell=True, cwd=tmp_path, check=True)
    console = qemuguest.run(qemuguest.OLDEST, f"""
        echo "running on Linux $(uname -r)"
        rm -f /usr/bin/mhad
        '{tmp_path}'/mha4rdb-*/install
        /opt/mha4rdb/bin/restic version
        rm -rf /var/lib/mha4rdb /var/lib/postgresql/mha
        '{REPO}/tests/lib/serve-one-node' '{REPO}/contrib/examples'
    """)
    print(console)
    assert "running on Linux 5.10." in console
    assert "PostgreSQL" in console and console.count("returns 42") == 2
