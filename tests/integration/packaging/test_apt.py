"""apt and dpkg on a host whose groups use the distribution's packages. The host is a temporary overlay of this system."""

import pytest

import machine
from barehost import Switch
from lab import REPO
from storenode import BIN
from systemdhost import SystemdHost

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.skipif(machine.why_not() is not None, reason=str(machine.why_not()))]

PREPARE = """
rm -rf /etc/mha4rdb /var/lib/mha4rdb /etc/postgresql/* /var/lib/postgresql/*
install /programs/{mhad,mha-stored,mha-dbd,mha-vipd,mha-shell} /usr/bin
install -m 644 /contrib/systemd/mhad.service /etc/systemd/system
cp -r /contrib/apt /usr/lib/mha4rdb
ln -s /usr/lib/mha4rdb/apt.conf /etc/apt/apt.conf.d/50mha4rdb
"""
INIT = "mhad init --vip none --profile relaxed --stop-existing --engine "
DATA, ETC = "/var/lib/postgresql/15/shop", "/etc/postgresql/15/shop"


@pytest.fixture(name="host")
def installed_host():
    shared = {"/programs": BIN.resolve(), "/contrib": REPO + "/contrib"}
    with Switch() as switch, SystemdHost("n1", "10.77.0.11", switch, "/", shared, "basic.target") as host:
        host.sh(PREPARE)
        yield host


def adopt(host):
    host.sh("pg_createcluster 15 shop --port 5432 --start -- --no-sync --auth=trust")
    host.sh("psql -h127.0.0.1 -Upostgres -c 'CREATE TABLE t AS SELECT 42'")
    host.sh(INIT + "postgresql --data-dir " + DATA)


def refusal(host, package):
    said = host.run("apt-get", "-y", "purge", package, check=False)
    assert host.run("dpkg-query", "-Wf", "${db:Status-Status}", package) == "installed"
    return said


def test_autoremove_keeps_the_servers(host):
    def removed():
        return {line.split()[1] for line in host.sh("apt-get -s autoremove").splitlines() if line.startswith("Remv ")}

    needed = {"postgresql-15", "postgresql-client-15", "mariadb-server", "mariadb-backup", "restic"}
    host.sh("/usr/share/postgresql-common/pg_updateaptconfig; apt-mark auto $(apt-mark showmanual)")
    assert not needed & removed()
    host.sh("rm /etc/apt/apt.conf.d/50mha4rdb")
    assert needed <= removed()


def test_purging_postgresql_keeps_an_adopted_database(host):
    adopt(host)
    assert "group main is running on postgresql-15" in refusal(host, "postgresql-client-15")
    assert host.sh("psql -XAt -h127.0.0.1 -Upostgres -c 'TABLE t'") == "42"
    host.sh("systemctl stop mhad")
    host.sh(f"mv {ETC}/before-mha.conf {ETC}/postgresql.conf")  # as 0.3.0 left it
    host.sh(refusal(host, "postgresql-15").split("`")[1])
    files = host.sh(f"find {DATA} | sort")
    host.sh("apt-get -y purge postgresql-15")
    assert host.sh(f"find {DATA} | sort") == files


def test_an_adopted_database_returns_to_its_cluster(host):
    adopt(host)
    assert host.sh("pg_lsclusters --no-header") == ""
    host.sh("mha-shell -y group remove main; mhad unmanage main --service")
    assert host.sh("pg_lsclusters --no-header").split()[:4] == ["15", "shop", "5432", "online"]


def test_the_packages_of_a_running_mariadb_stay(host):
    host.sh(INIT + "mariadb")
    assert "group main is running on mariadb-server" in refusal(host, "mariadb-server")
    host.sh("apt-get -y purge postgresql-15")
