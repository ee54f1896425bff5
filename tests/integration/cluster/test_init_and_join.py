"""`mhad init` and `mhad join` on hosts that have nothing but the programs. test_getting_started.py covers the usual three hosts."""

import json
import subprocess

import pytest

from guide import TOKEN, status
from hostsetup import INIT, POSTGRESQL, REFUSED, USAGE, VIP, assert_fails, sql, stop
from lab import REPO, incomplete, wait_for, why_not
from serverdirs import PG_BIN
from terminal import Terminal

pytestmark = pytest.mark.lab
WITHOUT_NFT = ("unshare", "--mount", "sh", "-c", 'mount --bind /dev/null /usr/sbin/nft && exec "$@"', "sh")


def test_what_cannot_work_is_refused_with_the_flag_to_give(boot):
    n1, _ = boot(1), boot(2)
    n1.run("sh", "-ec", "mkdir /srv/other; touch /srv/other/notes; install -D /dev/null /srv/root/main/PG_VERSION")
    for words, code, reason in [
        ((*INIT, "--engine", "postgresql"), USAGE, "--vip"),
        ((*INIT, "--vip", VIP, "--engine", "oracle"), USAGE, "is not one of"),
        ((*INIT, "--vip", "10.77.0.11"), USAGE, "is an address of this host"),
        ((*INIT, "--vip", "10.77.0.300"), USAGE, "not a numeric"),
        ((*POSTGRESQL, "--vip", "10.77.0.12"), REFUSED, "another host answers"),
        ((*POSTGRESQL, "--vip", "10.77.0.255"), USAGE, "broadcast"),
        ((*POSTGRESQL, "--vip", "10.99.0.1"), USAGE, "--interface"),
        ((*POSTGRESQL, "--interface", "ens192"), USAGE, "no interface"),
        ((*POSTGRESQL, "--address", "10.77.0.12"), USAGE, "not configured on any interface"),
        ((*POSTGRESQL, "--bin-dir", "/srv"), USAGE, "postgres is not in"),
        ((*INIT, "--from", "/srv/backup", "--time", "2h"), USAGE, "group restore GROUP --time"),
        ((*POSTGRESQL, "--dialect", "mysql"), USAGE, "--dialect must be"),
        ((*INIT, "--from", "/srv/backup", "--dialect", "sqlite"), USAGE, "keeps its dialect"),
        ((*POSTGRESQL, "--time", "soon"), USAGE, "--timeout"),
        ((*POSTGRESQL, "--port", "5433"), USAGE, "--port"),
        ((*POSTGRESQL, "--dry-run", "--ports", "7400,7400,5433"), USAGE, "three different"),
        ((*POSTGRESQL, "--dry-run", "--ports", "7400,5433,5433"), USAGE, "three different"),
        ((*POSTGRESQL, "--port", "5432x"), USAGE, "not a number"),
        ((*POSTGRESQL, "--clients", "10.0.0.0/33"), USAGE, "--clients"),
        ((*POSTGRESQL, "--data-dir", "/srv/other"), REFUSED, "holds no postgresql database"),
        ((*POSTGRESQL, "--data-root", "/srv/root"), REFUSED, "--data-dir /srv/root/main"),
        ((*POSTGRESQL, "--data-root", "/srv/new/root", "--os-user", "root"), USAGE, "cannot run as root"),
        (("runuser", "-u", "postgres", "--", *POSTGRESQL), REFUSED, "only root"),
    ]:
        assert_fails(n1, words, code, reason)
    for words in POSTGRESQL, (*POSTGRESQL, "--dry-run"):
        assert_fails(n1, (*WITHOUT_NFT, *words), REFUSED, "this host cannot fence: the program nft is not installed")


@pytest.mark.long
def test_a_failure_gives_the_port_back_to_the_packaged_server(boot):
    n1 = boot(1)
    n1.start_packaged_postgresql()
    assert_fails(n1, POSTGRESQL, REFUSED, "/main uses port 5432", "--stop-existing")
    n1.run("sh", "-ec", f"mkdir /srv/bin; ln -s {PG_BIN}/* /srv/bin; rm /srv/bin/initdb")
    n1.run("install", "/dev/stdin", "/srv/bin/initdb", text="#!/bin/sh\necho 'no space left' >&2\nexit 1\n")
    failing = n1.call(*POSTGRESQL, "--stop-existing", "--bin-dir", "/srv/bin", "--timeout", "5s")
    assert failing.returncode == 1 and "all changes to this host were undone" in failing.stderr, failing.stderr
    assert not n1.run("sh", "-c", "ls -d /etc/mha4rdb /var/lib/mha4rdb /var/lib/postgresql/mha 2>/dev/null; nft list tables; pgrep ^mha", check=False)
    assert "manual" not in n1.run("sh", "-c", "grep -v '^#' /etc/postgresql/*/main/start.conf")
    assert sql(n1, "SELECT 42") == "42"


@pytest.mark.long
def test_join_reports_a_replica_behind_a_firewall(boot):
    n1, n2 = boot(1), boot(2)
    n2.run("nft", "add table inet site; add chain inet site in { type filter hook input priority 0; }; "
                  "add rule inet site in iifname eth0 tcp dport 5432 drop")
    said = n2.run("mhad", "join", TOKEN.search(n1.run(*POSTGRESQL))[1])
    assert "n2 is unfit to take over: its database port 5432 is not reachable from n1" in said


def test_init_and_join_name_containers_that_no_rule_admits(boot):
    n1, n2 = boot(1), boot(2)
    for host, name, address in (n1, "docker0", "172.17.0.1/16"), (n1, "podman0", "10.88.0.1/16"), (n2, "cni0", "10.42.0.1/24"):
        host.run("sh", "-ec", f"sysctl -qw net.ipv4.ip_forward=1; ip link add {name} up type bridge; ip address add {address} dev {name}")
    n1.run("sh", "-ec", "ip link add vmbr1 up type bridge; ip address add 10.99.0.1/24 dev vmbr1")
    n1.run("ip", "link", "add", "uplink", "link", "eth0", "master", "vmbr1", "type", "macvlan")
    said = n1.run(*POSTGRESQL, "--address", "10.77.0.11", "--clients", "10.88.0.0/16,172.17.5.0/24")
    assert "containers in 172.17.0.0/16 (docker0) cannot log in" in said and "podman0" not in said and "networks in all" not in said
    assert "on n2, containers in 10.42.0.0/24 (cni0) cannot log in" in n2.run("mhad", "join", TOKEN.search(said)[1])


def test_questions_host_names_an_arbiter_and_second_runs(boot):
    n1, n2, arbiter = boot(1, "DB1.Example.com"), boot(2, "db1"), boot(3, "witness")
    n1.run("ip", "address", "add", "10.77.0.51/24", "dev", "eth0")
    n1.run("tee", "-a", "/etc/hosts", text=f"{VIP} Service.example.com\n")
    init = (*INIT, "--vip", "service.example.com", "--engine", "None", "--cluster", "Site-A", "--failure-domain", 'Bob\'s "rack": #1')
    assert_fails(n1, init, USAGE, "10.77.0.11 on eth0, 10.77.0.51 on eth0", "--address")
    terminal = Terminal(n1.command(*init))
    terminal.expect("this host's address: ")
    terminal.type("10.77.0.51\n")
    wait_for("the cluster", lambda: VIP in n1.run("ip", "address"), 120, 0.3)
    terminal.expect("Cluster site-a has 1 node: db1")
    assert terminal.close() == 0

    files = n1.run("sh", "-c", "cat /etc/mha4rdb/* /run/mha4rdb/mhad.lock")
    token = TOKEN.search(n1.run(*init))[1]
    assert_fails(n1, (*WITHOUT_NFT, "mhad", "--config", "/etc/mha4rdb/node.yaml", "--check"), 78, "this host cannot fence")
    assert_fails(n2, (*WITHOUT_NFT, "mhad", "join", token, "--name", "db2"), REFUSED, "this host cannot fence")
    assert n1.run("sh", "-c", "cat /etc/mha4rdb/* /run/mha4rdb/mhad.lock") == files
    assert_fails(n1, (*init, "--vip", "10.77.0.101"), REFUSED, "mha-shell vip add")
    for option in (("--ports", "7500,7501,5533"), ("--profile", "fast"), ("--failure-domain", "other")):
        assert_fails(n1, (*init, *option), REFUSED, "not " + option[1])

    assert_fails(n2, ("mhad", "join", token), REFUSED, 'already has a node "db1"', "--name")
    assert "has 2 nodes" in n2.run("mhad", "join", token[:80], token[80:], "--name", "DB2")  # wrapped by a console
    assert "already a member" in n2.run("mhad", "join", "-", text=f"  mhad join {token[:80]}\r\n{token[80:]}\r\n")
    assert_fails(arbiter, ("mhad", "join", token), REFUSED, "already used")

    arbiter.run("rm", "/run/programs/mha-dbd", "/run/programs/mha-vipd")  # as in its package
    said = arbiter.run("mhad", "join", "-", text=n2.call("mha-shell", "node", "add").stdout)
    assert "db1 (voter), db2 (voter), witness (arbiter)" in said and "Host failures tolerated: 1" in said
    assert_fails(arbiter, ("mhad", "recover", "--yes-i-know-the-cluster", "site-a"), REFUSED, "is an arbiter")


def test_the_node_does_not_keep_the_operators_path(boot):
    n1 = boot(1)
    n1.run(*INIT, "--vip", "none", "--engine", "none")
    path = n1.run("sh", "-c", "tr '\\0' '\\n' </proc/$(pgrep --oldest --exact mhad)/environ | grep ^PATH=")
    assert path == "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def test_a_host_joins_with_a_wrong_clock(boot):
    n1, n2 = boot(1), boot(2)
    shifted = ("env", "LD_PRELOAD=/srv/clock.so", "WALLCLOCK=/srv/clock")

    def set_clock(host, hours):
        host.run("dd", "of=/srv/clock", "conv=notrunc", text=f"{hours * 3600:<31}")

    for host in (n1, n2):
        with open(REPO + "/tests/lib/wallclock.c", encoding="utf-8") as source:
            host.run("cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", "/srv/clock.so", "-xc", "-", text=source.read())
    set_clock(n1, -24)
    n1.run(*shifted, *INIT, "--vip", "none", "--engine", "none")
    set_clock(n1, 0)
    join = ("mhad", "join", n1.call("mha-shell", "node", "add").stdout.strip())
    set_clock(n2, -26 * 365 * 24)
    n2.run(*shifted, *join)
    wait_for("the report", lambda: "shows a date before 2026" in n1.run("mha-shell", "cluster", "status", check=False))
    stop(n2)
    for user in ("root", "nobody"):
        assert "check that mhad is running" in n2.run("runuser", "-u", user, "mha-shell", "cluster", "status", check=False)


@pytest.mark.long
def test_the_data_of_a_surviving_arbiter_can_be_rescued(boot):
    """As lost-majority.md describes it."""
    n1, n2, arbiter = boot(1), boot(2), boot(3)
    said = n2.run("mhad", "join", TOKEN.search(n1.run(*INIT, "--vip", "none", "--engine", "none"))[1])
    arbiter.run("mhad", "join", TOKEN.search(said)[1], "--role", "arbiter")
    stop(n2)  # so that the commit needs the arbiter
    n1.run("mha-shell", text="CREATE TABLE t (a TEXT); INSERT INTO t VALUES ('rescued');\n")
    stop(arbiter)
    stop(n1)
    line = arbiter.call("mhad", "recover", "--compare").stdout
    assert json.loads(line)["role"] == "arbiter"
    n2.run("tee", "/srv/survivors", text=line)
    assert_fails(n2, ("mhad", "recover", "--with", "/srv/survivors"), REFUSED, "is ahead", "delete its line")

    arbiter.run("sed", "-i", "s/^role: .*/role: data/", "/etc/mha4rdb/node.yaml")
    arbiter.run("mhad", "recover", "--yes-i-know-the-cluster", "MHA4RDB")
    arbiter.run("sh", "-c", "mhad --config /etc/mha4rdb/node.yaml >/var/log/mhad.log 2>&1 &")
    wait_for("the row", lambda: "rescued" in arbiter.run("mha-shell", text="SELECT a FROM t;\n", check=False), 120, 0.5)


@pytest.mark.long
def test_the_packaged_database_is_adopted_with_its_access_rules(boot):
    n1, n2 = boot(1), boot(2)
    n1.start_packaged_postgresql()
    sql(n1, "CREATE ROLE app LOGIN SUPERUSER PASSWORD 'secret'; CREATE TABLE t AS SELECT 42 AS n")
    n1.run("sh", "-c", "tee -a /etc/postgresql/*/main/pg_hba.conf", text="host all app 10.77.0.0/24 scram-sha-256  # the shop\n")
    said = n1.run(*POSTGRESQL, "--open-accounts", "--data-dir", n1.run("sh", "-c", "echo /var/lib/postgresql/*/main"))
    assert "manual" in n1.run("sh", "-c", "grep -v '^#' /etc/postgresql/*/main/start.conf")
    n2.run("mhad", "join", TOKEN.search(said)[1])
    n2.run("mha-shell", "-y", "group", "switchover", "MAIN", "--to", "N2")
    login = f"host={VIP} user=app password=secret dbname=postgres"
    wait_for("the table", lambda: n1.run("psql", "-XAtq", login, "-c", "TABLE t", check=False) == "42")


@pytest.mark.long
def test_a_killed_init_is_completed_by_the_next_one(boot):
    n1 = boot(1)
    with subprocess.Popen(n1.command(*POSTGRESQL), stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as first:
        next(line for line in first.stderr if "starting mhad" in line)
        n1.run("sh", "-c", "kill -9 $(pgrep -f '^mhad init')")
    assert "primary n1" in n1.run(*POSTGRESQL)
    assert status(n1)["vips"][0]["holder"] == "n1"
    agreeing = ("--clients", "10.77.0.0/24", "--data-dir", "/var/lib/postgresql/mha/main/", "--data-root", "/var/lib/postgresql/mha",
                "--bin-dir", PG_BIN, "--os-user", "postgres", "--durability", "Sync", "--ports", "7400,7401,5433", "--dialect", "postgresql")
    assert "primary n1" in n1.run(*POSTGRESQL, *agreeing)
    for flag, value, reason in [("--clients", "10.9.0.0/16", "no hba rule"), ("--data-dir", "/srv/db", "not /srv/db"),
                                ("--data-root", "/srv", "data_root"), ("--bin-dir", "/srv", "bin_dir"), ("--os-user", "mha", "os_user"),
                                ("--durability", "async", "group policy"), ("--dialect", "sqlite", "has the postgresql dialect")]:
        assert_fails(n1, (*POSTGRESQL, flag, value), REFUSED, reason)


@pytest.mark.long
def test_hosts_join_a_cluster_that_was_set_up_by_hand(boot):
    n1, n2, arbiter = boot(1), boot(2), boot(3)
    n1.run("install", "-D", "-m", "644", "/dev/stdin", "/etc/mha4rdb/vip.allow", text=f"vip {VIP}/32 dev eth0\nport 5500\npeer-net 10.77.0.0/24\n")
    n1.run("tee", "/etc/mha4rdb/node.yaml", text=f"""{{cluster: old, node: n1, address: 10.77.0.11, user: mha, profile: relaxed,
        vips: [{{address: {VIP}, owner: "group:shop"}}],
        instances: [{{group: shop, engine: postgresql, data_dir: /var/lib/postgresql/shop, port: 5500, os_user: postgres,
                     hba: [host all postgres 10.77.0.0/24 trust], settings: ["work_mem = '7MB'"]}}]}}""")
    n1.run("mhad", "init", "--dialect", "sqlite")
    assert "sqlite" in n1.run("mha-shell", "sql", "-c", "SHOW mha.dialect")
    n2.run("mhad", "join", n1.call("mha-shell", "node", "add", "second").stdout.strip())
    assert sql(n2, "SHOW work_mem", "-h", "/run/mha4rdb/shop", "-p", "5500") == "7MB"

    # The form of version 0.1.0 starts nothing.
    token = n1.call("mha-shell", "node", "add", "arb", "--role", "arbiter").stdout
    assert "was admitted" in arbiter.run("mhad", "join", "-", "--address", "10.77.0.13", text=token)
    assert not arbiter.run("pgrep", "^mha", check=False)
    arbiter.run("sh", "-c", "mhad --config /etc/mha4rdb/node.yaml >/var/log/mhad.log 2>&1 &")
    wait_for("three nodes", lambda: len(status(n1)["nodes"]) == 3 and not incomplete(status(n1)), 120, 0.5)


@pytest.mark.long
@pytest.mark.skipif(why_not("mariadb") is not None, reason=str(why_not("mariadb")))
@pytest.mark.topic("mariadb")
def test_mariadb_with_an_ipv6_vip(boot):
    n1, n2, vip = boot(1), boot(2), "fd77::100"
    for number, host in enumerate((n1, n2), 11):
        host.run("ip", "address", "add", f"fd77::{number}/64", "dev", "eth0", "nodad")
    said = n1.run(*INIT, "--vip", "FD77::0100", "--engine", "MariaDB")
    assert f"mariadb -h {vip} -P 3306" in said
    assert "synchronous replica n2" in n2.run("mhad", "join", TOKEN.search(said)[1])
    n1.run("mariadb", "--socket", "/run/mha4rdb/main/mysql.sock", "-e", "CREATE USER app IDENTIFIED BY 'secret'")
    assert n2.run("mariadb", "-h", vip, "-u", "app", "-psecret", "-Nse", "SELECT 42") == "42"
