"""A node that nobody gave privileges: everything runs as the caller, there are no virtual addresses, and the database is managed all the same.

Run: /usr/bin/python3 -m pytest tests/integration/cluster/test_without_root.py
"""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from storenode import BIN, free_ports, wait_for

PROGRAMS = "mhad", "mha-stored", "mha-dbd", "mha-vipd", "mha-shell", "mha-fakedb"
USER = "nobody" if os.geteuid() == 0 else None
pytestmark = pytest.mark.skipif(not (BIN / "mhad").exists(), reason=f"{BIN}/mhad is not built (MHA_BIN)")


@pytest.fixture(name="mhad")
def unprivileged_node():
    """All of it is the user's own: pytest's folders are closed to others."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="mha-plain-", dir="/tmp"))
    for program in PROGRAMS:
        shutil.copy(BIN / program, folder)
    peer, raft, sql, port = free_ports("127.0.0.1", 4)
    (folder / "node.yaml").write_text(f"""cluster: plain
node: n1
address: 127.0.0.1
ports: {{peer: {peer}, raft: {raft}, sql: {sql}}}
state_dir: {folder}/state
run_dir: {folder}/run
sql: {{listen: 127.0.0.1}}
hooks: {{before_stop: {{command: "sleep 2.5; touch {folder}/goodbye", limit_s: 5}}}}
instances:
  - {{group: main, engine: fake, data_dir: {folder}/data, port: {port}, bin_dir: {folder}}}
""")
    if USER:
        subprocess.run(["chown", "-R", USER, folder], check=True)
    with open(folder / "log", "wb") as log:
        process = subprocess.Popen([folder / "mhad", "--config", folder / "node.yaml"], stdout=log, stderr=log, user=USER, cwd="/")
    process.folder = folder
    yield process
    process.terminate()
    process.wait(30)
    shutil.rmtree(folder)


@pytest.fixture(name="node")
def its_folder(mhad):
    return mhad.folder


def shell(node, *args):
    return subprocess.run([node / "mha-shell", "--node", f"unix:{node}/run/api.sock", "-y", *args], capture_output=True, text=True, check=False, timeout=60)


def group_state(node):
    said = shell(node, "-f", "json", "cluster", "status")
    groups = json.loads(said.stdout)["groups"] if said.returncode == 0 else []
    return [(g["state"], g["primary"]) for g in groups]


def test_a_group_gets_its_primary_without_virtual_addresses(node):
    wait_for(lambda: shell(node, "cluster", "init").returncode == 0, "cluster init")
    wait_for(lambda: group_state(node) == [("steady", "n1")], "a steady group", 60)
    assert "VIP support is off" in (node / "log").read_text()


def test_a_node_that_stops_gives_its_only_primary_the_time_it_needs(mhad, node):
    """Longer than a lease lasts: there is nobody who could take over meanwhile."""
    wait_for(lambda: shell(node, "cluster", "init").returncode == 0, "cluster init")
    wait_for(lambda: group_state(node) == [("steady", "n1")], "a steady group", 60)
    mhad.terminate()
    assert mhad.wait(30) == 0
    assert (node / "goodbye").exists()
    assert "fenced" not in (node / "log").read_text()
