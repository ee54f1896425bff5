"""A failed `mhad init` or `mhad join` gives the database back to its systemd service."""

import contextlib

import pytest

import debian_images
from barehost import Switch
from guide import TOKEN
from packaged_servers import SERVERS, MariaDB
from systemdhost import SystemdHost

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600)]

# A server that starts for every purpose, except under mha-dbd's supervision.
WRAP = r"""
real=$(readlink /proc/$(pgrep -ox %s)/exe)
mkdir -p /srv/bin; ln -s /usr/bin /srv/sbin; ln -s ${real%%/*}/* /srv/bin; rm /srv/bin/${real##*/}
install /dev/stdin /srv/bin/${real##*/} <<END
#!/bin/sh
case "\$(tr '\0' ' ' </proc/\$PPID/cmdline)" in *--worker* | *--revert* | *--survey*) ;; *mha-dbd*) echo no start today >&2; exit 1 ;; esac
exec $real "\$@"
END
"""
OWN_REDO_DIR = """
install -d -o mysql /data/redo; mv /var/lib/mysql/ib_logfile0 /data/redo
echo innodb_log_group_home_dir=/data/redo >>/etc/mysql/mariadb.conf.d/90-own.cnf
"""
FAIL = " --bin-dir /srv/bin --timeout 15s 2>&1 || :"
UNITS = "systemctl list-unit-files 'm[ahy]*' 'postgres*'; systemctl list-units --state=active 'm[ahy]*' 'postgres*'; nft list tables"
FILES = "find /data -type f -printf '%i:%p '"
QUERIES = {"postgresql": "cd /; runuser -u postgres -- psql -Atc 'SELECT count(*), pg_is_in_recovery() FROM Ledger'",
           "mariadb": "mariadb -Ne 'SELECT count(*) FROM app.Ledger; SELECT @@read_only, @@max_connections, @@sql_mode, @@time_zone'"}


def install(host):
    host.sh("apt-get -y install /packages/mha4rdb_*.deb")


@pytest.fixture(name="boot")
def hosts_with_a_database():
    root, shared = debian_images.image("debian12"), {"/packages": debian_images.packages("debian12")}
    with contextlib.ExitStack() as stack:
        switch = stack.enter_context(Switch())

        def boot(number, server, configure=""):
            host = stack.enter_context(SystemdHost(f"n{number}", f"10.77.0.1{number}", switch, root, shared))
            host.sh(server.prepare_host + server.configure + configure)
            host.sh(f"systemctl start {server.name}{server.create}{WRAP % server.program}")
            install(host)
            return host
        yield boot


def init(server):
    return f"mhad init --vip 10.77.0.100 --engine {server.name} --profile relaxed --data-dir {server.data_dir}"


@pytest.mark.parametrize("engine", SERVERS)
def test_a_failed_adoption(boot, engine):
    server = SERVERS[engine]
    host = boot(1, server)
    if server is MariaDB:  # MHA promotes with SET GLOBAL
        host.sh("echo read_only >>/etc/mysql/mariadb.conf.d/90-own.cnf")
        host.run("mariadb", "-e", "SET GLOBAL read_only = 0, max_connections = 77, sql_mode = '', time_zone = '-03:00'")
    before = host.sh(UNITS), host.sh(QUERIES[engine])
    said = host.sh(init(server) + FAIL)
    assert "no start today" in said and "all changes to this host were undone" in said, said
    assert (host.sh(UNITS), host.sh(QUERIES[engine])) == before
    host.sh(init(server))


@pytest.mark.parametrize("engine", SERVERS)
def test_a_failed_join_keeps_the_files_outside_the_old_data_directory(boot, engine):
    server = SERVERS[engine]
    configure = OWN_REDO_DIR if server is MariaDB else ""
    n1, n2 = boot(1, server, configure), boot(2, server, configure)
    before = n2.sh(UNITS), n2.sh(QUERIES[engine])
    files = n2.sh(FILES)
    join = f"mhad join {TOKEN.search(n1.sh(init(server)))[1]} --stop-existing"
    said = n2.sh(join + FAIL)
    assert (n2.sh(UNITS), n2.sh(QUERIES[engine])) == before, said
    assert set(files.split()) <= set(n2.sh(FILES).split()), said
    if server is MariaDB:
        assert "move its logs away" in said
        n2.sh("systemctl stop mariadb; mv /data/redo/* /data/archive/* /var/lib/mysql")
        assert "synchronous replica n2" in n2.sh(join)
