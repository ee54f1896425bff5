"""Nodes without the space for a restore."""

import json
import pathlib

from backup_worker import Repository
from backups import WAIT_S, in_mounts, init, listing, refused, start_job, wait_job
from lab import MYSQL, wait_for
from scenario import ENGINES, NO_BACKUPS, scenario
from verification import shell


def copies_dir(group, host):
    return pathlib.Path(group.data_dir(host) + ".set-aside")


def leave_no_space(group, host):
    """Copies get a disk that is hardly larger than the reserve."""
    owner = pathlib.Path(group.data_dir(host)).stat().st_uid
    copies_dir(group, host).mkdir(exist_ok=True)
    in_mounts(group, host, "mount", "-ttmpfs", "-osize=140m,mode=700,uid=%d" % owner, "copies", copies_dir(group, host))


@scenario(layouts=["arbiter"], empty={ENGINES[1:]: "the choice of a node does not depend on the engine"}, spoils=True)
def test_a_lack_of_space_is_reported_until_any_node_can_restore(group):
    primary, replica = group.first, group.replicas[0]
    group.database_sql(group.vip, "CREATE TABLE lost AS SELECT 1 AS v")
    for host in (primary, replica):
        leave_no_space(group, host)
    init(group)
    group.wait_health("degraded", "no node can restore")
    state = listing(group)
    backup = state["backups"][-1]
    assert "its pages were checked, but" in state["last"]["backup"]["error"]
    assert backup["checked"] and state["checked_at"] == backup["at"] and backup["obstacle"] and state["ranges"][-1]["obstacle"]
    assert "restorable from" not in shell(group, "backup", "list", "main").stdout
    refused(group, "free", "backup", "drill", "main")

    in_mounts(group, replica, "umount", "-l", copies_dir(group, replica))
    shell(group, "backup", "drill", "main")
    wait_for("the replica to report its space", lambda: "obstacle" not in listing(group)["ranges"][-1], WAIT_S, every=1)
    assert listing(group)["problem"] == ""

    group.database_sql(group.vip, "DROP TABLE lost")
    job = start_job(group, "group", "restore", "main", "--backup", backup["name"])
    assert wait_job(group, "restore", job)["result"] == "ok"
    assert group.admin_sql(replica, "SELECT v FROM lost WHERE NOT pg_is_in_recovery()") == "1"


@scenario(layouts=["single"], empty={ENGINES[1:]: "uses a tablespace of PostgreSQL"}, spoils=True)
def test_growth_and_the_disk_of_a_tablespace_count(group):
    def lacks():
        return str(repo.run("access", summary=repo.ship()).get("lacks") or "")

    host, repo = group.first, Repository(group)
    space = repo.dir / "space"
    in_mounts(group, host, "mount", "--mkdir", "-ttmpfs", "-osize=170m,mode=700,uid=" + repo.user, "space", space)
    group.admin_sql(host, "CREATE TABLESPACE s LOCATION '%s'; CREATE TABLE big (v text) WITH (fillfactor = 10) TABLESPACE s" % space)
    repo.back_up()
    assert not lacks()
    group.admin_sql(host, "INSERT INTO big SELECT repeat('x', 500) FROM generate_series(1, 12800)")  # 100 MB
    in_mounts(group, host, "mount", "-oremount,size=300m", space)  # enough for a copy of the base
    assert str(space) in lacks()
    assert repo.ask("restore", target={}, copy_id=2)["no_space"]
    in_mounts(group, host, "mount", "-oremount,size=340m", space)
    assert not lacks()
    repo.run("restore", target={}, copy_id=2)

    # With many files, the periodic check reuses their sizes, but not the free space.
    for number in range(10000):
        pathlib.Path(group.data_dir(host), "base/1/%d" % (900000 + number)).touch()
    assert not lacks()
    in_mounts(group, host, "mount", "-oremount,size=300m", space)
    assert str(space) in lacks()
    group.admin_sql(host, "DROP TABLE big")
    in_mounts(group, host, "mount", "-oremount,size=170m", space)
    assert str(space) in lacks()
    cache, = pathlib.Path(group.dir).rglob("capacity.json")
    cache.write_text(json.dumps(json.loads(cache.read_text()) | {"until": 1}))
    assert not lacks()


@scenario(layouts=["single"], empty={**NO_BACKUPS, tuple(MYSQL): "its tables are recognized by their suffixes"}, spoils=True)
def test_every_kind_of_table_counts_once(group):
    def measured():
        group.admin_sql(group.first, "CHECKPOINT")
        repo.run("access", summary=repo.ship())
        cache, = pathlib.Path(group.dir).rglob("capacity.json")
        size = json.loads(cache.read_text())["tables"]
        cache.unlink()
        return size

    repo, counts = Repository(group), {}
    for number in range(5000):  # so that the size is cached
        pathlib.Path(group.data_dir(group.first), "base/1/%d" % (900000 + number)).touch()
    group.admin_sql(group.first, group.pick(postgresql="SET allow_in_place_tablespaces = on; CREATE TABLESPACE s LOCATION ''",
                                            opengauss="CREATE TABLESPACE s RELATIVE LOCATION 's'"))
    kinds = ["TABLESPACE s", *group.pick(postgresql=[], opengauss=["WITH (orientation = column, compression = no)"])]
    for number, kind in enumerate(kinds):
        before = measured()
        group.admin_sql(group.first, f"CREATE TABLE k{number} (v text) {kind};"
                                     f"INSERT INTO k{number} SELECT repeat(md5(n::text), 30) FROM generate_series(1, 20000) n")
        counts[kind] = round((measured() - before) / 20e6)
    assert counts == dict.fromkeys(kinds, 1)
