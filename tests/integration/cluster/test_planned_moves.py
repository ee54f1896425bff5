"""Follows the runbooks for a major upgrade of PostgreSQL and for a move to another subnet."""

import os
import pathlib
import re

import pytest
import test_runbooks
from lab import Lab, wait_for
from serverdirs import PG_BIN
from test_runbooks import Operator

pytestmark = [pytest.mark.lab, pytest.mark.long]
NEW_PG = "/opt/mha-postgresql/17"


class Upgrader(Operator):
    last_primary = None

    def hosts(self, place):
        return [self.last_primary] if place == "the last primary" else super().hosts(place)

    def type(self, host, command, where):
        if "group remove" in command:
            self.last_primary = self.lab.primary()
        super().type(host, command, where)


@pytest.mark.skipif(not os.path.isdir(NEW_PG), reason="PostgreSQL 17 is not installed: contrib/setup --all")
@pytest.mark.may_skip
def test_a_group_is_upgraded_with_pg_upgrade(monkeypatch):
    paths = {"/srv/pg/main": "{dir}/{host}/pg/data", "/srv/pg/17": "{dir}/{host}/pg/17",
             "/usr/lib/postgresql/17/bin": NEW_PG + "/bin", "/usr/lib/postgresql/15/bin": PG_BIN}
    monkeypatch.setattr(test_runbooks, "PATHS", {**test_runbooks.PATHS, **paths})
    with Lab(nodes=3) as lab:
        if int(lab.psql(lab.vip, "SHOW server_version_num")) >= 170000:
            pytest.skip("the lab's PostgreSQL is not older than 17")
        lab.psql(lab.vip, "CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
        lab.shell("n1", "group", "edit-config", "main", "--set", "work_mem=7MB")
        Upgrader(lab).follow("major-upgrade.md")
        old = lab.group(lab.wait_redundant())["primary"]
        lab.hand_over(next(h for h in lab.hosts if h != old))
        assert lab.psql(lab.vip, "SELECT count(*), current_setting('server_version_num')::int / 10000 FROM kept") == "1000|17"
        wait_for("the group's configuration", lambda: lab.psql(lab.vip, "SHOW work_mem") == "7MB")
        assert all(pathlib.Path(lab.dir, host, "pg/data/PG_VERSION").exists() for host in lab.hosts)


class Mover(Operator):
    def systemctl(self, verb, host):
        """The lab keeps only a host's recorded address at a start, as its network configuration would."""
        folder = pathlib.Path(self.lab.dir, host)
        address = re.search(r"^address: (.*)", (folder / "node.yaml").read_text(encoding="utf-8"), re.M)[1]
        (folder / "address").write_text(address + "\n", encoding="ascii")
        self.lab.env["LAB_ADDRESS_" + host] = address
        super().systemctl(verb, host)


def test_a_cluster_moves_to_another_subnet():
    with Lab(nodes=3) as lab:
        lab.psql(lab.vip, "CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
        lab.run("client", "ip", "address", "add", "10.88.0.200/24", "dev", "eth0")
        Mover(lab).follow("change-subnet.md")
        lab.run("client", "ip", "address", "flush", "dev", "eth0", "to", "10.77.0.0/24")
        for host in lab.hosts:
            assert "10.77." not in lab.run("exec", host, "ip", "address").stdout
            lab.crash(host)
        for host in lab.hosts:
            lab.start(host)
        status = lab.wait_redundant()
        assert sorted(n["address"] for n in status["nodes"]) == ["10.88.0.11", "10.88.0.12", "10.88.0.13"]
        assert [v["address"] for v in status["vips"]] == ["10.88.0.100"]
        old = lab.primary()
        lab.crash(old)
        lab.wait_primary(not_this=old)
        wait_for("the rows at the new VIP", lambda: lab.psql("10.88.0.100", "SELECT count(*) FROM kept", check=False) == "1000")
