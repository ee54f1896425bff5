"""A new cluster requires TLS from SQL clients on other hosts, and the commands that `mhad init` prints verify the server."""

import contextlib
import json
import re
import shlex
import shutil

import pytest

from barehost import BareHost, Switch
from guide import TOKEN
from hostsetup import INIT, POSTGRESQL, REFUSED, USAGE, VIP, sql, stop
from lab import wait_for, why_not
from serverdirs import MYSQL_PREFIX

pytestmark = pytest.mark.lab
CA = "/var/lib/mha4rdb/tls/ca.pem"
NODE_YAML = "/etc/mha4rdb/node.yaml"
STORE, POSTGRES = "port=5433 dbname=config", "port=5432 dbname=postgres"
NOBODY = ("runuser", "-u", "nobody", "--", "env", "HOME=/nonexistent", "PGPASSWORD=secret")


@pytest.fixture(name="boot")
def bare_hosts():
    with contextlib.ExitStack() as stack:
        switch = stack.enter_context(Switch())

        def boot(number):
            host = stack.enter_context(BareHost(f"n{number}"))
            switch.plug(host, f"port{number}", f"10.77.0.{10 + number}")
            return host
        yield boot


def log_in(host, address, target, sslmode):
    """The error, or "" after a login."""
    done = host.call(*NOBODY, "psql", "-XAtw", f"host={address} {target} user=joe sslmode={sslmode}", "-c", "SELECT 1")
    return "" if done.stdout.strip() == "1" else f"failed: {done.stderr}"


def add_store_user(host):
    host.run("mha-shell", "sql", "-c", "CREATE USER joe PASSWORD 'secret'")
    host.run("mha-shell", "user", "grant", "joe", "readonly")


def printed_commands(said):
    """The group's, then the store's."""
    return [shlex.split(line.replace("USER", "joe")) for line in re.findall(r"Connect: +(.*)", said)]


def put(host, path, text):
    host.run("sh", "-c", 'umask 022; mkdir -p "${0%/*}"; cat >"$0"', path, text=text)


def copy_ca(node, client):
    put(client, CA, node.run(*NOBODY, "cat", CA) + "\n")


def start(host):
    host.run("sh", "-c", f"setsid -f mhad --config {NODE_YAML} >>/var/log/mhad.log 2>&1")


def start_by_hand(host, more):
    put(host, NODE_YAML, f"cluster: hand\nnode: n1\naddress: 10.77.0.11\nuser: mha\nprofile: relaxed\n{more}")
    start(host)
    for name in ".s.PGSQL.5433", "api.sock":  # two processes open them
        wait_for(name, lambda name=name: host.call("test", "-S", "/run/mha4rdb/" + name).returncode == 0)


def create_by_hand(host, more):
    start_by_hand(host, more)
    host.run("mha-shell", "-y", "cluster", "init")
    add_store_user(host)


def test_the_store_requires_tls_until_it_is_turned_off(boot):
    n1, client = boot(1), boot(9)
    said = n1.run(*INIT, "--vip", VIP, "--engine", "none")
    add_store_user(n1)
    copy_ca(n1, client)
    (command,) = printed_commands(said)
    assert "sslmode=verify-full" in command[1] and client.run(*NOBODY, *command, "-XAtc", "SELECT 1") == "1"
    assert CA in log_in(client, VIP, STORE, "disable") and CA in log_in(n1, VIP, STORE, "disable")
    assert log_in(n1, "127.0.0.1", STORE, "disable") == "" and log_in(client, VIP, STORE, "prefer") == ""
    assert client.run(*NOBODY, "mha-shell", "--sql-host", VIP, "-U", "joe", "-f", "csv", "sql", "-c", "SELECT 7 AS n").split() == ["n", "7"]

    stop(n1)
    n1.run("sed", "-i", "/^sql:/d", NODE_YAML)
    n1.run("sh", "-c", "cd /var/lib/mha4rdb/tls; chmod 700 .; chmod 600 ca.pem; chmod 644 secrets.key")
    start(n1)
    wait_for("the store", lambda: log_in(client, VIP, STORE, "require") == "")
    assert n1.run("stat", "-c", "%a", CA, CA.replace("ca.pem", "secrets.key")).split() == ["644", "600"]
    copy_ca(n1, client)
    assert "policy client_tls" in log_in(client, VIP, STORE, "disable")
    assert log_in(n1, "127.0.0.1", STORE, "disable") == ""
    n1.run("mha-shell", "-y", "cluster", "set", "client_tls", "offered")
    assert log_in(client, VIP, STORE, "disable") == ""


def test_init_can_admit_clients_without_tls(boot):
    n1, client = boot(1), boot(9)
    assert n1.call(*POSTGRESQL, "--client-tls", "maybe").returncode == USAGE
    said = n1.run(*POSTGRESQL, "--client-tls", "offered")
    add_store_user(n1)
    sql(n1, "CREATE ROLE joe LOGIN PASSWORD 'secret'")
    assert "must use TLS" not in said
    assert log_in(client, VIP, STORE, "disable") == "" and log_in(client, VIP, POSTGRES, "disable") == ""
    assert n1.call(*POSTGRESQL, "--client-tls", "required").returncode == REFUSED
    n1.run("mha-shell", "-y", "cluster", "set", "client_tls", "required")
    assert "only encrypted" in log_in(client, VIP, STORE, "disable")
    assert log_in(client, VIP, POSTGRES, "disable") == "", "an existing group keeps its rules"


def test_a_cluster_without_certificates_admits_its_clients(boot):
    n1, client = boot(1), boot(9)
    create_by_hand(n1, "tls: {mode: insecure-plaintext}\nnodes: [{name: n1, address: 10.77.0.11}]\n")
    assert log_in(client, "10.77.0.11", STORE, "disable") == ""
    n1.run("mha-shell", "-y", "cluster", "set", "client_tls", "required")
    assert log_in(client, "10.77.0.11", STORE, "disable") == ""


@pytest.mark.parametrize("setting, is_refused", [("", True), ("sql: {tls: offered}\n", False)], ids=["required", "offered"])
def test_a_restored_store_keeps_its_policy(boot, setting, is_refused):
    n1, client = boot(1), boot(9)
    create_by_hand(n1, setting)
    n1.run("install", "-d", "-o", "mha", "/srv/backup")
    wait_for("a backup", lambda: n1.call("mha-shell", "store", "backup", "--to", "/srv/backup/old.mhabackup").returncode == 0)
    stop(n1)
    n1.run("rm", "-r", "/var/lib/mha4rdb", "/run/mha4rdb")
    start_by_hand(n1, "")
    n1.run("mha-shell", "-y", "cluster", "init", "--restore", "/srv/backup/old.mhabackup")
    wait_for("a login", lambda: log_in(client, "10.77.0.11", STORE, "require") == "")
    refusal = log_in(client, "10.77.0.11", STORE, "disable")
    assert "only encrypted" in refusal if is_refused else refusal == ""


def test_cluster_init_requires_tls_despite_the_rules_in_node_yaml(boot):
    n1, client = boot(1), boot(9)
    put(n1, "/etc/mha4rdb/vip.allow", "port 5432\npeer-net 10.77.0.0/24\n")
    n1.run("install", "-d", "-m700", "-o", "postgres", "/srv/db", "/srv/db/main")
    rules = ["host all all 10.77.0.0/24 md5", "host all all 127.0.0.1/32 md5", "host all eve all reject", "host all all ::1/128 trust"]
    instance = {"group": "main", "engine": "postgresql", "data_dir": "/srv/db/main", "os_user": "postgres", "hba": rules}
    create_by_hand(n1, f"instances: [{json.dumps(instance)}]\n")
    assert "only encrypted" in log_in(client, "10.77.0.11", STORE, "disable")
    role = ("runuser", "-u", "postgres", "--", "psql", "-h", "/run/mha4rdb/main", "-c", "CREATE ROLE joe LOGIN PASSWORD 'secret'")
    wait_for("the primary", lambda: n1.call(*role).returncode == 0)
    wait_for("a login", lambda: log_in(client, "10.77.0.11", POSTGRES, "require") == "")
    assert "no encryption" in log_in(client, "10.77.0.11", POSTGRES, "disable")
    assert log_in(n1, "127.0.0.1", POSTGRES, "disable") == ""
    shown = json.loads(n1.run("mha-shell", "-f", "json", "group", "show-config", "main"))
    assert shown["config"]["hba"] == ["hostnossl all all 127.0.0.1/32 md5", "hostnossl all all all reject"]


def assert_pgbouncer_connects(client):
    """With the settings of docs/pgbouncer.md."""
    put(client, "/srv/users", '"joe" "secret"\n')
    put(client, "/srv/pooler.ini", f"""
[databases]
postgres = host={VIP} port=5432
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir =
auth_file = /srv/users
server_tls_sslmode = verify-full
server_tls_ca_file = {CA}
""")
    client.run("sh", "-c", f"setsid -f runuser -u nobody -- {shutil.which('pgbouncer')} /srv/pooler.ini >/srv/pooler.log 2>&1")
    wait_for("the pooler", lambda: log_in(client, "127.0.0.1", "port=6432 dbname=postgres connect_timeout=5", "disable") == "")


@pytest.mark.long
def test_postgresql_requires_tls_on_every_node_and_in_later_groups(boot):
    n1, n2, client = boot(1), boot(2), boot(9)
    said = n1.run(*POSTGRESQL)
    add_store_user(n1)
    sql(n1, "CREATE ROLE joe LOGIN PASSWORD 'secret'")
    copy_ca(n1, client)
    commands = printed_commands(said)
    assert [client.run(*NOBODY, *command, "-XAtc", "SELECT 1") for command in commands] == ["1", "1"]
    assert "no encryption" in log_in(client, VIP, POSTGRES, "disable") and log_in(n1, "127.0.0.1", POSTGRES, "disable") == ""
    if shutil.which("pgbouncer"):
        assert_pgbouncer_connects(client)

    group, store = printed_commands(n2.run("mhad", "join", TOKEN.search(said)[1]))
    assert group == commands[0] and "host=10.77.0.12,10.77.0.11 " in store[1]
    commands.append(store)
    assert "sql: {tls: required}" in n2.run("cat", NODE_YAML), "release 0.5.0 knows only this setting"
    n1.run("mha-shell", "-y", "group", "switchover", "main", "--to", "n2")
    for command in commands:
        assert "sslmode=verify-full" in command[1]
        wait_for("a login", lambda command=command: n2.call(*NOBODY, *command, "-c", "SELECT 1").returncode == 0)
    assert "no encryption" in log_in(client, VIP, POSTGRES, "disable") and CA in log_in(client, VIP, STORE, "disable")

    n1.run("mha-shell", "-y", "group", "policy", "main", "replication_auth=preferred")
    wait_for("the refusal", lambda: "hostssl" in n1.call("mha-shell", "-y", "group", "policy", "main", "replication_auth=off").stderr)
    n1.run("mha-shell", "group", "create", "shop", "--engine", "postgresql", "--port", "5440")
    shown = json.loads(n1.run("mha-shell", "-f", "json", "group", "show-config", "shop"))
    assert shown["config"]["hba"][0] == "hostssl all all 10.77.0.0/24 scram-sha-256"


@pytest.mark.long
def test_the_printed_address_of_the_store_works_while_the_group_is_stopped(boot):
    n1, n2, client = boot(1), boot(2), boot(9)
    said = n1.run(*POSTGRESQL)
    add_store_user(n1)
    copy_ca(n1, client)
    n1.run(*re.search(r"(mha-shell vip add .*)", said)[1].replace("ADDRESS", "10.77.0.101").split())
    joined = n2.run("mhad", "join", TOKEN.search(said)[1])
    by_node, by_vip = printed_commands(said)[1], printed_commands(joined)[1]
    assert "host=10.77.0.101 " in by_vip[1] and "vip add" not in joined
    n1.run("mha-shell", "-y", "group", "stop", "main")
    wait_for("the group's VIP to go", lambda: VIP not in n1.run("ip", "address"))
    for command in by_node, by_vip:
        assert client.run(*NOBODY, *command, "-XAtc", "SELECT 1") == "1"


def assert_a_copy_requires_tls(n1, client):
    put(n1, "/etc/backup.env", "RESTIC_PASSWORD=example-password\n")
    n1.run("install", "-d", "-m1777", "/srv/backup")
    n1.run("mha-shell", "backup", "init", "/srv/backup", "--credentials", "/etc/backup.env")
    n1.run("mha-shell", "-y", "group", "restore", "main", "--latest", "--as", "copy")
    login = ("-h", "10.77.0.11", "-P3307", "-ujoe", "-psecret", "-e", "SELECT 1")
    wait_for("the copy", lambda: client.call("mariadb", "--ssl", *login).returncode == 0)
    assert client.call("mariadb", "--skip-ssl", *login).returncode != 0
    n1.run("mha-shell", "-y", "group", "remove", "copy")
    n1.run("mha-shell", "-y", "backup", "stop")


@pytest.mark.long
@pytest.mark.parametrize("engine", ["mariadb", "mysql"])
def test_mysql_requires_tls_on_every_node(boot, engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    n1, n2, client = boot(1), boot(2), boot(9)
    programs = ("--bin-dir", MYSQL_PREFIX + "/sbin") if engine == "mysql" else ()
    said = n1.run(*INIT, "--vip", VIP, "--engine", engine, *programs)
    n1.run("mariadb", "--socket", "/run/mha4rdb/main/mysql.sock", "-e", "CREATE USER joe IDENTIFIED BY 'secret'")
    copy_ca(n1, client)
    command = ["-psecret" if word == "-p" else word for word in printed_commands(said)[0]]
    assert f"--ssl-ca={CA}" in command
    if engine == "mysql":
        command[0] = MYSQL_PREFIX + "/bin/mysql"
    plaintext = ("mariadb", "--skip-ssl", "-h", VIP, "-ujoe", "-psecret", "-Ne", "SELECT 1")
    assert client.call(*command, "-Ne", "SELECT 1").stdout == "1\n" and client.call(*plaintext).returncode != 0

    assert_a_copy_requires_tls(n1, client)

    assert "synchronous replica n2" in n2.run("mhad", "join", TOKEN.search(said)[1], *programs)
    n1.run("mha-shell", "-y", "group", "switchover", "main", "--to", "n2")
    wait_for("a login", lambda: client.call(*command, "-e", "SELECT 1").returncode == 0)
    assert client.call(*plaintext).returncode != 0
    n1.run("mha-shell", "group", "verify", "main")
    n1.run("mha-shell", "group", "edit-config", "main", "--set", "require_secure_transport=OFF")
    wait_for("a login without TLS", lambda: client.call(*plaintext).returncode == 0)
