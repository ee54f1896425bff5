"""The self-contained archive on a minimal Debian 11, whose C library, OpenSSL and SQLite are too old for the programs, and which has no restic."""

import subprocess

import pytest

import machine
import pooler
from barehost import BareHost, Switch
from lab import REPO, wait_for
from minbase import Minbase
from storenode import BIN

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600), pytest.mark.skipif(machine.why_not() is not None, reason=str(machine.why_not()))]

PREPARE = """
apt-get -qq update
apt-get -qq -y install --no-install-recommends systemd systemd-sysv iproute2 procps postgresql pgbouncer
"""
INIT = ("mhad", "init", "--vip", "10.77.0.100", "--engine", "postgresql", "--name", "n1", "--profile", "relaxed")


def query(client, port, database, *statements):
    return client.run("psql", "-XAtq", f"host=10.77.0.100 port={port} dbname={database} user=app password=secret connect_timeout=10",
                      *(word for statement in statements for word in ("-c", statement)), check=False)


def test_a_node_runs_from_the_archive(tmp_path):
    subprocess.run([REPO + "/contrib/package", "--bundle", "--programs", BIN, tmp_path], check=True)
    with Minbase("bullseye") as system:
        system.run(PREPARE)
        with Switch() as switch, machine.Machine(tmp_path, system.root) as host, BareHost("client") as client:
            switch.plug(host, "n1", "10.77.0.11")
            switch.plug(client, "client", "10.77.0.200")
            assert host.run("bash", "-c", "command -v nft restic; ldconfig -p | grep -E 'libssl.so.3|libuv|libwebsockets'", check=False) == ""
            host.run("systemctl", "start", "postgresql@13-main")
            host.run("sh", "-ec", "cd /tmp; tar -xzf /packages/mha4rdb-*.tar.gz; mha4rdb-*/install")

            assert "--stop-existing" in host.run(*INIT, check=False)
            print(host.run(*INIT, "--stop-existing", "--data-root", "/data/my databases", timeout=600))
            assert host.run("systemctl", "is-enabled", "mhad") == "enabled"
            host.run("runuser", "-u", "postgres", "--", "psql", "-h", "/run/mha4rdb/main", "-c", "CREATE ROLE app LOGIN SUPERUSER PASSWORD 'secret'")
            host.run("mha-shell", "user", "add", "app", text="secret\n")
            host.run("mha-shell", "user", "grant", "app", "readwrite")
            for port, database in (5432, "postgres"), (5433, "config"):
                assert query(client, port, database, "CREATE TABLE t (n integer PRIMARY KEY)", "INSERT INTO t VALUES (42)", "SELECT n FROM t") == "42"
            pooler.start_services(host, "10.77.0.11")
            mapped = host.run("sh", "-c", "for pid in $(pgrep ^mha); do grep -o '/.*[.]so.*' /proc/$pid/maps; done").splitlines()
            assert mapped and not {path for path in mapped if not path.startswith("/opt/mha4rdb/lib/") and "libnss_" not in path}

            host.run("install", "-d", "-m", "1777", "/srv/backup")
            host.run("env", "RESTIC_PASSWORD=a long password", "mha-shell", "backup", "init", "/srv/backup", timeout=600)
            assert "BSD-2-clause" in host.run("cat", "/opt/mha4rdb/share/licenses/restic")

            # Neither a restic that is too old nor an upgrade that awaits its restart stops the backups.
            host.run("sh", "-ec", "ln -s /bin/false /usr/bin/restic; ln -s /bin/false /usr/local/bin/restic; /tmp/mha4rdb-*/install")
            host.run("mha-shell", "backup", "create", timeout=600)
            host.run("mha-shell", "backup", "drill", timeout=600)
            host.run("systemctl", "restart", "mhad", timeout=300)
            assert host.run("stat", "-c", "%U", "/run/mha4rdb/main") == "postgres"
            for port, database in (5432, "postgres"), (5433, "config"):
                wait_for("the row after an upgrade", lambda p=port, d=database: query(client, p, d, "SELECT n FROM t") == "42", 180, 1)

            host.run("/opt/mha4rdb/install", "--uninstall", timeout=300)
            assert host.run("pgrep", "-l", "mha|postgres", check=False) == ""
            assert host.run("find", "/opt", "/usr", "/etc/systemd", "-name", "*mha*", "!", "-name", "mhad.service.d") == ""
            assert host.run("cat", "/data/my databases/main/PG_VERSION") == "13"
