"""Each layout goes from the previous release to this build, back, and forward again, and keeps everything that was written meanwhile."""

import json
import pathlib
import subprocess
import sys

import pytest

import released
from backups import WAIT_S, init, instant, listing, wait_restorable
from lab import REPO, wait_for, why_not
from rolling import Cluster
from storenode import BIN
from verification import shell

pytestmark = [pytest.mark.long, pytest.mark.seconds(1800)]

LAYOUTS = {"single": {"nodes": 1}, "arbiter": {"nodes": 2, "arbiter": True}, "three": {"nodes": 3}}
SHOW_SETTING = {"postgresql": "SHOW max_connections", "mariadb": "SELECT @@max_connections", "mysql": "SELECT @@max_connections"}


def ask(lab, *words):
    return json.loads(shell(lab, "-f", "json", *words).stdout)


def faults_of(lab):
    return {reason["code"] for reason in lab.status()["health"]["reasons"] if reason["status"] != "ok"}


def install(cluster, programs, is_orderly):
    """On one host after the other: by a restart of the service, or by a power cut and another image."""
    for host in cluster.lab.hosts:
        if is_orderly:
            cluster.restart_with(host, programs)
        else:
            cluster.lab.crash(host)
            cluster.programs[host] = programs
            cluster.boot(host)
    cluster.lab.env["LAB_BIN"] = str(programs)


def fail_over(cluster):
    primary = cluster.lab.primary()
    if len(cluster.lab.hosts) > 1:
        cluster.fail_over(primary)
    else:
        cluster.lab.crash(primary)
        cluster.boot(primary)


def configure(cluster, connections):
    shell(cluster.lab, "-y", "group", "edit-config", "main", "--set", f"max_connections={connections}")
    shell(cluster.lab, "-y", "group", "restart", "main")
    cluster.settle()
    assert_configured(cluster.lab, connections)


def assert_configured(lab, connections):
    assert lab.database_sql(lab.vip, SHOW_SETTING[lab.engine]) == str(connections)


def assert_kept(lab, probes, targets=("postgresql", "store")):
    for probe in probes:
        probe.stop()
        assert probe.report().overlaps("postgresql") == []
        assert [probe.missing(target, lab.vip) for target in targets] == [set()] * len(targets)


@pytest.mark.lab
@pytest.mark.parametrize("engine, layout, creator", [
    *((engine, layout, "old") for engine in ("postgresql", "mariadb") for layout in LAYOUTS),
    ("mysql", "arbiter", "old"), ("postgresql", "single", "new"), ("mariadb", "arbiter", "new")])
def test_forward_back_and_forward(engine, layout, creator):
    if why_not(engine):
        pytest.skip(why_not(engine))
    old, new = released.programs_of(released.PREVIOUS), BIN.resolve()
    first = old if creator == "old" else new
    with released.lab_of(first, engine=engine, **LAYOUTS[layout]) as lab:
        with lab.probe("forward") as forward:
            cluster = Cluster(lab, forward, first)
            cluster.settle()
            init(lab, "log_interval=3s")
            if creator == "new":
                shell(lab, "-y", "backup", "set", "keep_monthly=12")  # schema 14 and repository format 2
            if creator == "old":
                install(cluster, new, is_orderly=True)
            fail_over(cluster)
            configure(cluster, 120)
            assert_kept(lab, [forward])
        shell(lab, "backup", "create")
        base, saved = listing(lab)["backups"][-1]["name"], ask(lab, "backup", "list")["store"]["backups"][-1]["name"]
        nodes, release = ask(lab, "node", "list"), ask(lab, "version")["release"]
        assert nodes["downgrade"] == {"release": released.PREVIOUS.directory, "possible": True, "reason": ""}
        assert {node["release"] for node in nodes["nodes"]} == {release}

        with lab.probe("back") as cluster.probe:
            back = cluster.probe
            install(cluster, old, is_orderly=layout == "three")
            assert_configured(lab, 120)
            fail_over(cluster)
            assert_kept(lab, [forward, back])
        intact = instant()
        lab.database_sql(lab.vip, "DELETE FROM probe")
        lab.store_sql("DELETE FROM probe")
        wait_restorable(lab)
        assert base in shell(lab, "-y", "group", "restore", "main", "--time", intact).stdout
        lab.wait_redundant(WAIT_S)
        lab.run("exec", "n1", "mha-shell", "-y", "store", "restore", "--backup", saved, timeout=WAIT_S)
        assert_kept(lab, [forward])
        assert_kept(lab, [back], ["postgresql"])  # the store's backup is older than these rows

        with lab.probe("again") as cluster.probe:
            configure(cluster, 130)
            install(cluster, new, is_orderly=layout != "three")
            assert_configured(lab, 130)
            fail_over(cluster)
            assert_kept(lab, [forward, cluster.probe])
            assert_kept(lab, [back], ["postgresql"])
        shell(lab, "backup", "create")
        shell(lab, "backup", "drill")
        # The previous release has not recorded that its restore was requested, so that data is a finding.
        wait_for("the finding", lambda: faults_of(lab) == {"data_set_aside"})
        for info in pathlib.Path(lab.dir).glob("*/*/*.set-aside/[!.]*/SET-ASIDE.txt"):
            info.with_name("KEEP").touch()
        wait_for("a healthy cluster", lambda: lab.status()["health"]["status"] == "ok", WAIT_S)


EMBEDDED = """
import json, os, sys, contents, mha4rdb
directory, step = sys.argv[1], int(sys.argv[2])
with mha4rdb.open_store(directory) as store:
    if step == 0:
        contents.fill(store.execute, 0)
        contents.fill_typed(store.execute)
    store.execute("SET mha.dialect = 'sqlite'")
    store.execute(f"CREATE TABLE step{step} (id INTEGER PRIMARY KEY, doc BLOB)")
    store.execute(f"CREATE INDEX by_doc{step} ON step{step} (doc ->> 'n')")
    for _ in range(300):  # enough for a snapshot
        store.execute(f"INSERT INTO step{step} (doc) VALUES (jsonb_object('n', 600))")
    counts = [store.execute(f"SELECT count(*) FROM step{s} WHERE doc ->> 'n' = 600")[0][0] for s in range(step + 1)]
    answer = [counts, store.execute("PRAGMA integrity_check"), contents.user_data(store.execute)["sample"]]
    store.execute("SET mha.dialect = 'postgresql'")
    print(json.dumps([*answer, str(store.execute("SELECT * FROM typed_view"))]), flush=True)
    if step % 2:
        os._exit(0)  # the store is not closed
"""


@pytest.mark.parametrize("order", ["old new old new", "new old new old"])
def test_an_embedded_store(order, tmp_path):
    builds, answers = {"old": released.programs_of(released.PREVIOUS).parent, "new": BIN.resolve().parent}, []
    for step, name in enumerate(order.split()):
        env = {"MHA_LIB": str(builds[name] / "lib/libmha4rdb.so.0"), "PYTHONPATH": f"{released.previous_examples()}:{REPO}/tests/compat"}
        counts, check, *data = json.loads(subprocess.check_output([sys.executable, "-c", EMBEDDED, tmp_path / "store", str(step)], env=env))
        assert counts == [300] * (step + 1) and check == [["ok"]]
        answers.append(data)
    assert answers == answers[:1] * 4


CHANGED_IN_PLACE = """
import json, sys, mha4rdb
with mha4rdb.open_store(sys.argv[1]) as store:
    store.execute("SET mha.dialect = 'postgresql'")
    if sys.argv[2] == "create":
        store.execute("CREATE TABLE big (id serial PRIMARY KEY, name varchar(3), n int DEFAULT 1, body text)")
        for _ in range(7):
            store.execute("INSERT INTO big (name, body) SELECT 'a', repeat('x', 100000) FROM generate_series(1, 100)")
        store.execute("ALTER TABLE big ADD late int DEFAULT 7 NOT NULL")
    if sys.argv[2] == "change":
        for change in ("late DROP DEFAULT", "n SET DEFAULT 2", "name TYPE varchar(9)", "name SET NOT NULL", "id TYPE bigint", "n TYPE bigint"):
            store.execute("ALTER TABLE big ALTER " + change)
        store.execute("ALTER SEQUENCE big_id_seq AS bigint")
        store.execute("SELECT setval('big_id_seq', 5000000000)")
    if sys.argv[2] == "use":
        print(json.dumps([store.execute("INSERT INTO big (name, late) VALUES ('too long', 8) RETURNING id, n"),
                          store.execute("SELECT count(*), sum(n) FROM big WHERE late = 7"), store.execute("PRAGMA integrity_check")]))
"""


def test_a_table_that_was_changed_in_place(tmp_path):
    def run(build, step):
        env = {"MHA_LIB": str(build.parent / "lib/libmha4rdb.so.0"), "PYTHONPATH": str(released.previous_examples())}
        return subprocess.check_output([sys.executable, "-c", CHANGED_IN_PLACE, tmp_path / "store", step], env=env)
    old, new = released.programs_of(released.PREVIOUS), BIN.resolve()
    run(old, "create")
    run(new, "change")
    for key, build in enumerate([old, new], 5000000001):
        assert json.loads(run(build, "use")) == [[[key, 2]], [[700, "700"]], [["ok"]]]
