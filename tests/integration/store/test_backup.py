"""Backup, verify and restore of the store, on mha-stored alone: what comes back is what was there.

Run: /usr/bin/python3 -m pytest tests/integration/store/test_backup.py   (programs from $MHA_BIN, default build/dev/bin)
"""
import hashlib
import json
import pathlib
import shutil
import subprocess
import tempfile
import uuid
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest

from storebackups import backup, content, fill
from storenode import NEEDS_STORED, STORED, Node, free_ports, init, wait_for

pytestmark = NEEDS_STORED


@pytest.fixture
def base():
    path = pathlib.Path(tempfile.mkdtemp(prefix="mha-backup-"))
    nodes = []
    yield path, nodes
    for node in nodes:
        if node.is_alive():
            node.process.kill()
            node.process.wait()
    shutil.rmtree(path, ignore_errors=True)


def make_node(base, name="n1", more=""):
    path, nodes = base
    node = Node(path, name, "127.0.0.1", free_ports("127.0.0.1", 3))
    node.configure([node])
    with open(node.dir / "node.yaml", "a") as f:
        f.write(more)
    node.start()
    nodes.append(node)
    return node


def ready(base, more=""):
    node = make_node(base, more=more)
    init(node)
    node.grant()
    return node


def verify(path, *more):
    return subprocess.run([STORED, "--verify", path, *more], capture_output=True, text=True, timeout=60)


def restore(base, path, name="r1"):
    node = make_node(base, name)
    node.do("CALL mha_init(%s, %s, %s, %s)", "lab", str(uuid.uuid4()), "fast", str(path))
    wait_for(lambda: node.info()["is_leader"] == "t", "the restored node to lead")
    node.grant(generation=2000000)
    return node


def test_what_comes_back_is_what_was_there(base):
    node = ready(base)
    fill(node, rows=20000)
    before = content(node)
    done = backup(node)
    assert done["state"] == "ok", done["reason"]
    path = pathlib.Path(done["path"])
    assert path.parent == node.dir / "state/backup" and path.stat().st_mode & 0o777 == 0o600
    r = verify(path)
    assert r.returncode == 0 and "database config: 12 tables" in r.stdout, r.stdout + r.stderr
    report = json.loads(verify(path, "--json").stdout)
    assert report["cluster"] == "lab" and report["databases"][0]["orphans"] == 0
    node.stop()
    again = restore(base, path)
    assert content(again) == before
    many = again.do("SELECT count(*), min(length(t)) FROM many")
    assert many == [(20000, 100)]
    # it is a store like any other
    again.do("INSERT INTO counted (t) VALUES ('four')")
    assert again.do("SELECT id FROM counted WHERE t = 'four'") == [(4,)]


def mha(node, sql):
    c = psycopg2.connect(host=str(node.run), port=node.port, dbname="mha", user="mha", application_name="mha-control")
    c.autocommit = True
    cur = c.cursor()
    cur.execute(sql)
    rows = cur.fetchall() if cur.description else None
    c.close()
    return rows


def test_members_and_certificates_of_the_old_cluster_do_not_come_back(base):
    node = ready(base)
    for sql in (
        "UPDATE controller SET generation = 41, node = 'n1'",
        "INSERT INTO cluster VALUES (1, 'lab', 'old-uuid', 'fast', 1)",
        "INSERT INTO node VALUES ('n1', '5', '127.0.0.1', '127.0.0.1:1', 'voter', 0, 1)",
        "INSERT INTO voter_set VALUES (7, 'n1,n2', 1)",
        "INSERT INTO db_group (name, engine, state, epoch, step, primary_node, durability, on_failure)"
        " VALUES ('main', 'fake', 'steady', 9, 0, 'n1', 'sync', 'failover')",
        "INSERT INTO db_instance VALUES ('main', 'n1')",
        "INSERT INTO secret_ca VALUES (1, 'cert', 'key', 1)",
        "INSERT INTO certificate VALUES ('aa', 'node', 'n1', 1, 2, 0)",
        "INSERT INTO roster (name, address, peer_port, raft_port, sql_port, role) VALUES ('n1', '127.0.0.1', 1, 2, 3, 'data')",
        "INSERT INTO policy VALUES ('kept', 'yes')",
        "INSERT INTO event (at, generation, severity, text) VALUES (1, 1, 'info', 'kept')",
    ):
        mha(node, sql)
    path = backup(node)["path"]
    node.stop()
    again = restore(base, path)
    for table in ("cluster", "node", "voter_set", "db_group", "db_instance", "secret_ca", "secret_join", "certificate", "roster"):
        assert mha(again, "SELECT count(*) FROM " + table) == [(0,)], table
    assert mha(again, "SELECT generation FROM controller")[0][0] in range(1000041, 1040041)  # the step has a random part
    assert sorted(mha(again, "SELECT name, number FROM number_floor")) == [("epoch:main", 1000009), ("voter_set", 1000007)]
    assert mha(again, "SELECT value FROM policy WHERE name = 'kept'") == [("yes",)]
    assert [t for (t,) in mha(again, "SELECT text FROM event ORDER BY id")][0] == "kept"


def test_text_in_the_header_of_a_backup_is_not_run_as_sql(base):
    node = ready(base)
    path = pathlib.Path(backup(node)["path"])
    node.stop()
    whole = path.read_bytes()
    fields = {**json.loads(whole[8:4064].rstrip(b"\0")), "node": "Bob's host"}
    header = (whole[:8] + json.dumps(fields).encode()).ljust(4064, b"\0")
    path.write_bytes(header + hashlib.sha256(header).digest() + whole[4096:])
    (text,), = mha(restore(base, path), "SELECT text FROM event WHERE text LIKE 'restored from%'")
    assert " taken on Bob's host at " in text


def test_damaged_and_foreign_files_are_told_apart(base):
    node = ready(base)
    fill(node)
    path = pathlib.Path(backup(node)["path"])
    whole = path.read_bytes()
    bad = path.parent / "bad"

    def says(data, text):
        bad.write_bytes(data)
        r = verify(bad)
        assert r.returncode == 1 and text in r.stderr and r.stdout == "", r.stderr
        return r

    says(b"", "not a store backup")
    says(b"PK\3\4" + whole[4:], "not a store backup")
    says(whole[:100], "is truncated")
    says(whole[:-1], "is truncated")
    says(whole + b"x", "longer than its header states")
    for at in (9, 200, 4095):
        says(whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:], "damaged backup header")
    # Sixteen bytes at a time: one changed bit of a compressed frame may unpack to the very same content, and that is no damage.
    for at in range(4097, len(whole) - 16, max(1, len(whole) // 40)):
        says(whole[:at] + bytes(b ^ 0x40 for b in whole[at:at + 16]) + whole[at + 16:], "is damaged")
    assert verify(path.parent / "missing").returncode == 1
    # a restore from a damaged one leaves a fresh node, which can still be initialised
    bad.write_bytes(whole[:5000] + bytes([whole[5000] ^ 0x40]) + whole[5001:])
    fresh = make_node(base, "f1")
    with pytest.raises(psycopg2.Error, match="damaged"):
        fresh.do("CALL mha_init('lab', %s, 'fast', %s)", str(uuid.uuid4()), str(bad))
    assert fresh.info()["cluster_uuid"] == ""
    fresh.stop()
    fresh.start()
    init(fresh)


def test_an_interrupted_restore_is_not_followed_by_an_empty_cluster(base):
    node = ready(base)
    with node.local().cursor() as cursor:
        cursor.execute("CREATE TABLE t AS WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200000) SELECT i FROM n")
    path, fresh = str(base[0] / "large"), make_node(base, "f1")
    backup(node, path)
    call = "CALL mha_init('lab', %s, 'fast', %s)", str(uuid.uuid4()), path
    with ThreadPoolExecutor() as pool:
        first = pool.submit(fresh.do, *call)
        wait_for((fresh.dir / "state/store/raft.new").exists, "the restore to begin")
        fresh.process.kill()
        fresh.process.wait()
        assert first.exception()
    fresh.start()
    with pytest.raises(psycopg2.Error, match="a restore has failed or was interrupted"):
        init(fresh)
    fresh.do(*call)
    assert fresh.info()["cluster_uuid"] == call[1]


def test_retention_names_and_the_operators_command(base):
    copy = base[0] / "copy"
    node = ready(base, "backup: {keep: 2, dir: %s, command: \"cat > %s/$1; test ! -e %s/fail\"}\n" % (base[0] / "b", copy, copy))
    copy.mkdir()
    for _ in range(3):
        done = backup(node)
        assert done["state"] == "ok", done["reason"]
        wait_for(lambda: subprocess.run(["sleep", "1.1"]).returncode == 0, "another second")
    assert len(list((base[0] / "b").iterdir())) == 2 and len(list(copy.iterdir())) == 3
    assert verify(copy / pathlib.Path(done["path"]).name).returncode == 0
    (copy / "fail").touch()
    done = backup(node, "mine.mhabackup")
    assert done["state"] == "failed" and "exit status 1" in done["reason"], done
    assert verify(base[0] / "b/mine.mhabackup").returncode == 0
    done = backup(node, "mine.mhabackup")
    assert done["state"] == "refused" and "already exists" in done["reason"], done
    with pytest.raises(psycopg2.Error, match="absolute path"):
        node.do("CALL mha_backup('../x')")


def test_backups_with_later_dates_do_not_displace_a_new_one(base):
    node = ready(base, "backup: {keep: 2, dir: %s}\n" % (base[0] / "b"))
    first = pathlib.Path(backup(node)["path"])
    for year in (1970, 2000, 2097, 2098, 2099):
        first.with_name("%s-%d0101T000000Z%s" % (first.name.rpartition("-")[0], year, first.suffix)).hardlink_to(first)
    first.unlink()
    new = pathlib.Path(backup(node)["path"])
    assert new.exists()
    assert sorted(path.name.rpartition("-")[2][:4] for path in new.parent.iterdir() if path != new) == ["2000", "2098", "2099"]


def test_the_output_of_the_backup_command_is_logged_with_control_characters_escaped(base):
    node = ready(base, "backup: {command: 'printf \"up\\033[2Jloaded\\n\" >&2'}\n")
    assert backup(node)["state"] == "ok"
    assert "up\\u001b[2Jloaded" in node.log_text() and "\x1b" not in node.log_text()


def test_a_node_without_the_lease_makes_no_backup(base):
    node = make_node(base)
    init(node)
    with pytest.raises(psycopg2.Error, match="lease"):
        node.do("CALL mha_backup('')")


def test_where_nothing_can_be_written_the_reason_is_told(base):
    node = ready(base, "backup: {dir: /proc/nowhere}\n")
    done = backup(node)
    assert done["state"] == "refused" and "cannot create /proc/nowhere" in done["reason"], done
