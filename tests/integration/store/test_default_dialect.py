"""Which dialect a cluster's store has, by the way in which it was created, and that what we ship works in both."""

import contextlib
import json
import os
import signal
import subprocess
import threading
import time
import uuid

import psycopg
import pytest

import library
from lab import REPO, wait_for
from loopback import BIN, Node
from serverdirs import PSQL

pytestmark = pytest.mark.skipif(BIN is None, reason="mhad is not built")

PORTS = iter(range(29500, 30500, 10))
USAGE, REFUSED = 2, 5
CHOICES = {"postgresql": (), "sqlite": ("--dialect", "sqlite")}
each_dialect = pytest.mark.parametrize("dialect", CHOICES)


@pytest.fixture(name="make")
def nodes(tmp_path_factory):
    base, made = tmp_path_factory.mktemp("d"), []

    def make(number=1, **options):
        made.append(Node(base, number, next(PORTS), **options))
        return made[-1]
    yield make
    for node in made:
        node.stop()


def connect(node, **more):
    return psycopg.connect(host=str(node.dir / "run"), port=node.peer_port + 2, dbname="config", autocommit=True, **more)


def ask(node, sql, **more):
    """The first value of the answer; None while the store gives none."""
    try:
        with connect(node, **more) as c:
            return c.execute(sql).fetchone()[0]
    except psycopg.OperationalError:
        return None


def dialect_of(node):
    """By the meaning of a statement, which the setting must agree with."""
    quotient = wait_for("an answer", lambda: ask(node, "SELECT CAST(5::numeric / 2 AS text)"))
    dialect = {"2.5000000000000000": "postgresql", "2": "sqlite"}[quotient]
    assert wait_for("the setting", lambda: ask(node, "SHOW mha.dialect")) == dialect
    return dialect


def init(node, *options):
    return node.shell("-y", "-f", "json", "cluster", "init", *options, check=False)


@each_dialect
def test_every_node_has_the_chosen_dialect_and_a_second_init_changes_nothing(make, dialect):
    first, second = make(1), make(2)
    assert json.loads(init(first, *CHOICES[dialect]).stdout)["dialect"] == dialect
    assert second.join(first.invite("n2")).returncode == 0
    other, = set(CHOICES) - {dialect}
    for node in first, second:
        assert dialect_of(node) == dialect
        for options in (), ("--dialect", dialect):
            wait_for("a repeated init", lambda n=node, o=options: "unchanged" in init(n, "--if-not-exists", *o).stdout)
        refused = init(node, "--if-not-exists", "--dialect", other)
        assert refused.returncode == REFUSED and f"has the {dialect} dialect" in refused.stdout + refused.stderr
        assert dialect_of(node) == dialect


def test_a_wrong_choice_creates_nothing(make):
    node = make()
    for options in ("--dialect", "mysql"), ("--dialect", ""), ("--dialect", "sqlite", "--restore", "/nowhere"):
        assert init(node, *options).returncode == USAGE
    assert json.loads(init(node).stdout)["dialect"] == "postgresql"


@each_dialect
def test_a_reset_returns_to_the_dialect_that_the_cluster_was_created_with(make, dialect):
    node = make()
    node.init(*CHOICES[dialect])
    other, = set(CHOICES) - {dialect}
    for reset in "RESET ALL", "RESET mha.dialect", "SET mha.dialect TO DEFAULT":
        node.shell("sql", "-c", f"ALTER DATABASE config SET mha.dialect = {other}")
        assert dialect_of(node) == other
        node.shell("sql", "-c", "ALTER DATABASE config " + reset)
        assert dialect_of(node) == dialect


@pytest.mark.parametrize("stored, dialect", [(None, "sqlite"), ("sqlite", "sqlite"), ("postgresql", "postgresql")])
def test_a_restored_store_keeps_its_dialect(make, stored, dialect):
    """The releases up to 0.5 stored none."""
    old, new = make(1), make(2)
    old.init()
    with psycopg.connect(host=str(old.dir / "run"), port=old.peer_port + 2, dbname="mha", application_name="mha-control", autocommit=True) as c:
        c.execute("UPDATE secret_login SET dialect = %s", (stored,))
    backup = json.loads(old.shell("-f", "json", "store", "backup").stdout)["path"]
    old.stop()
    assert json.loads(init(new, "--restore", backup).stdout)["dialect"] == dialect == dialect_of(new)


@pytest.mark.skipif(not library.LIBRARY.exists(), reason="the library is not built")
@each_dialect
def test_an_embedded_store_keeps_its_dialect_in_a_cluster(make, dialect):
    node = make()
    node.stop()
    (node.dir / "state").rename(node.dir / "unused")
    with library.load().open_store(node.dir / "state") as db:
        assert db.execute("SHOW mha.dialect") == [("sqlite",)]
        if dialect != "sqlite":
            db.execute(f"ALTER DATABASE config SET mha.dialect = {dialect}")
    node.start()
    wait_for("the refusal", lambda: "keeps its dialect" in node.shell("-y", "cluster", "init", "--dialect", "postgresql", check=False).stderr)
    node.init()
    assert dialect_of(node) == dialect


def store_state(node):
    identity = node.dir / "state/store/node.json"
    return json.loads(identity.read_text())["state"] if identity.exists() else None


def children(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        return [int(child) for child in f.read().split()]


@contextlib.contextmanager
def only_postgresql_is_seen(node):
    """New sessions ask throughout, also for answers that need no leader."""
    seen, done = set(), threading.Event()

    def watch(options):
        while not done.is_set():
            seen.add(ask(node, "SHOW mha.dialect", options=options))
    watchers = [threading.Thread(target=watch, args=(options,)) for options in ("", "-c mha.read_consistency=stale")]
    wait_for("the store", lambda: store_state(node))
    for watcher in watchers:
        watcher.start()
    try:
        yield
        assert dialect_of(node) == "postgresql"
        wait_for("a watcher's answer", lambda: "postgresql" in seen)
    finally:
        done.set()
        for watcher in watchers:
            watcher.join()
    assert seen <= {None, "postgresql"}


@pytest.mark.parametrize("killed_in", [None, "initialising", "member"])
def test_no_client_gets_the_sqlite_dialect_during_an_init(make, killed_in):
    node = make()
    with only_postgresql_is_seen(node):
        if killed_in is not None:
            processes = [node.process.pid, *children(node.process.pid)]
            first = threading.Thread(target=init, args=(node,))
            first.start()
            wait_for("that state", lambda: store_state(node) in (killed_in, "member"), every=0.001)
            for pid in reversed(processes):
                os.kill(pid, signal.SIGKILL)
            node.process.wait()
            first.join()
            node.start()
        node.init()


def test_an_init_that_stopped_before_its_records_can_be_resumed_later(make):
    node = make(tls="tls: {mode: insecure-plaintext}\n")
    wait_for("the store", lambda: store_state(node))
    node.stop()
    with subprocess.Popen([BIN + "/mha-stored", "--config", node.config]) as store:
        try:
            wait_for("its socket", lambda: ask(node, "SHOW mha.node", user="mha", application_name="mha-control"))
            with connect(node, user="mha", application_name="mha-control") as c:
                c.execute(f"CALL mha_create('t', '{uuid.uuid4()}', 'default', '')")
        finally:
            store.terminate()
    node.start()
    wait_for("the controller", lambda: "this node is the leader" in node.log.read_text())
    time.sleep(1)  # several rounds of its membership checks
    node.shell("-y", "cluster", "init")
    assert dialect_of(node) == "postgresql"


def test_no_client_gets_the_sqlite_dialect_from_a_node_that_joins(make):
    first, second = make(1), make(2)
    first.init()
    with only_postgresql_is_seen(second):
        assert second.join(first.invite("n2")).returncode == 0


@each_dialect
def test_the_example_schema_loads_twice(make, dialect):
    node = make()
    node.init(*CHOICES[dialect])
    for _ in range(2):
        subprocess.run([PSQL, "-Xq1", "-vON_ERROR_STOP=1", f"host={node.dir}/run port={node.peer_port + 2} dbname=config",
                        "-f", REPO + "/schema/hci/schema.sql", "-f", REPO + "/schema/hci/seed.sql"], check=True)
    with connect(node) as c:
        assert c.execute("INSERT INTO vms (name, host_id, cpu_cores, memory_bytes, power) VALUES ('new', 1, 2, 4294967296, 'on') "
                         "RETURNING id, is_ha").fetchall() == [(5, True)]
        capacity = c.execute("SELECT name, cpu_cores_used, memory_bytes_used, disk_bytes FROM host_capacity ORDER BY name").fetchall()
        disks = 1920383410176 + 3840755982336
        assert [[int(v) for v in row[1:]] for row in capacity] == [[6, 12 << 30, disks], [12, 40 << 30, disks], [0, 0, disks]]
        with pytest.raises(psycopg.errors.ForeignKeyViolation):
            c.execute("DELETE FROM networks WHERE name = 'tenant-a'")


@each_dialect
def test_the_shells_own_statements(make, tmp_path, dialect):
    node = make()
    node.init(*CHOICES[dialect])

    def prompt(text):
        return subprocess.run([BIN + "/mha-shell", "--node", f"unix:{node.dir}/run/api.sock"], input=text, capture_output=True, text=True, check=True,
                              timeout=60).stdout
    node.shell("sql", "-c", "CREATE TABLE vm (id integer PRIMARY KEY, name text); INSERT INTO vm VALUES (1, 'web')")
    assert "vm" in prompt("\\d\n") and "CREATE TABLE" in prompt("\\d vm\n")
    with connect(node, application_name="watched") as c:
        assert "watched" in node.shell("store", "sessions").stdout
        node.shell("-y", "store", "terminate", str(c.info.backend_pid))
    node.shell("store", "normalize")
    node.shell("store", "export", str(tmp_path / "all.db"))
    node.shell("sql", "-c", "DROP TABLE vm")
    node.shell("store", "import", str(tmp_path / "all.db"))
    assert ask(node, "SELECT name FROM vm") == "web"
