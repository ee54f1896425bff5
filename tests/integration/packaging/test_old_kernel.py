"""A node under the oldest kernel on Debian's mirrors."""

import os
import platform
import shutil

import pytest

import qemuguest
from lab import REPO
from storenode import BIN

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600),
              pytest.mark.skipif(os.geteuid() != 0 or platform.machine() != "x86_64" or not shutil.which("qemu-system-x86_64"),
                                 reason="needs root, an x86-64 host and qemu-system-x86")]


def test_a_node_serves_under_linux_5_10():
    console = qemuguest.run(qemuguest.OLDEST, f"""
        echo "running on Linux $(uname -r)"
        cp '{BIN.resolve()}'/{{mhad,mha-stored,mha-dbd,mha-vipd,mha-shell}} /usr/bin/
        rm -rf /var/lib/mha4rdb /var/lib/postgresql/mha
        '{REPO}/tests/lib/serve-one-node' '{REPO}/contrib/examples'
    """)
    print(console)
    assert "running on Linux 5.10." in console
    assert "PostgreSQL" in console and console.count("returns 42") == 2
