"""A released cluster loses its certificates' dates, node by node, and then replicates whatever its clocks show."""

import json
import shutil
import time

import pytest

import released
from lab import incomplete, wait_for, why_not
from storenode import BIN

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(1800)]
YEAR_S = 365 * 86400


def boot(lab, shifts):
    released.install_programs(lab, BIN)
    for host, shift in shifts.items():
        lab.crash(host)
        lab.set_clock(host, shift)
    for host in shifts:
        lab.start(host)


def as_root(lab, *words):
    return json.loads(lab.run("exec", "n1", "mha-shell", "-f", "json", *words, check=False).stdout or "{}")


def wait_replicating(lab, value):
    """The commit needs the replica's acknowledgment."""
    def is_redundant():
        return not incomplete(as_root(lab, "cluster", "status") | {"nodes": []})

    def is_written():
        lab.database_sql(lab.vip, f"INSERT INTO t VALUES ({value})", check=False)
        return lab.database_sql(lab.vip, "SELECT max(v) FROM t", check=False) == str(value)
    wait_for("a synchronous commit", lambda: is_redundant() and is_written() and is_redundant(), 120, 0.5)


def is_undated(lab, host, name):
    return "9999 GMT" in released.run("openssl", "x509", "-noout", "-enddate", "-in", f"{lab.dir}/{host}/state/tls/{name}.pem")


def wait_migrated(lab):
    wait_for("undated certificates", lambda: all(is_undated(lab, host, name) for host in lab.hosts for name in ("ca", "node")), 120, 0.5)


@pytest.mark.parametrize("engine, years", [("postgresql", 12), ("mariadb", -26), ("mysql", 2), ("opengauss", 12)])
def test_the_first_boot_has_a_wrong_date(engine, years):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with released.lab_of(released.programs_of(released.THIRD), nodes=2, arbiter=True, engine=engine) as lab:
        lab.database_sql(lab.vip, "CREATE TABLE t (v int PRIMARY KEY)")
        boot(lab, {"n1": years * YEAR_S, "n2": years * YEAR_S})
        wait_replicating(lab, 1)
        boot(lab, {"arb": years * YEAR_S})
        wait_migrated(lab)
        boot(lab, {"n1": 5 - int(time.time()), "n2": 10 * YEAR_S, "arb": 10 * YEAR_S})
        wait_replicating(lab, 2)
        wait_for("the alert", lambda: "clock-wrong" in str(as_root(lab, "alert", "list")), 120, 1)
        assert [r["node"] for r in as_root(lab, "cluster", "status")["health"]["reasons"] if r["code"] == "clock_wrong"] == ["n1"]


def test_clients_snapshots_and_joins_survive_the_migration():
    with released.lab_of(released.programs_of(released.THIRD), nodes=2, arbiter=True) as lab:
        old_ca = shutil.copy(f"{lab.dir}/n1/state/tls/ca.pem", lab.dir)
        lab.database_sql(lab.vip, "CREATE TABLE t (v int PRIMARY KEY)")
        for value, host in enumerate(("n1", "n2")):
            boot(lab, {host: 0})
            lab.wait_redundant()
            lab.shell(host, "cert", "rotate")
            wait_replicating(lab, value)
        assert is_undated(lab, "n1", "node") and not is_undated(lab, "n1", "ca")
        lab.snapshot("arb")
        boot(lab, {"arb": 0})
        wait_migrated(lab)
        lab.shell("n1", "cert", "rotate", "arb")
        wait_for("revocations",
                 lambda: sum(c["name"] == "arb" and not c["revoked"] for c in as_root(lab, "cert", "show").get("certificates", [])) == 1)
        lab.crash("arb")
        lab.restore("arb")
        lab.start("arb")
        wait_migrated(lab)
        lab.add("n3")
        lab.join("n3")
        lab.wait_redundant()
        wait_migrated(lab)
        for ca in (old_ca, f"{lab.dir}/n3/state/tls/ca.pem"):
            for port, database in ((lab.env["LAB_DB_PORT"], "postgres"), (lab.env["LAB_SQL_PORT"], "config")):
                assert lab.psql(lab.vip, "SELECT 1", f"{database} sslmode=verify-full sslrootcert={ca}", port) == "1"
