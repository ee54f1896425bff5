"""Follows the runbook for a major upgrade of PostgreSQL."""

import os
import pathlib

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
