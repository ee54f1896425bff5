"""Users made by mha-shell, on every node and through the virtual address; the certificate is good for all of them.

Run as root: /usr/bin/python3 -m pytest tests/integration/security/test_sql_users.py
"""
import json
import subprocess

import pytest

from lab import LAB, Lab, wait_for

pytestmark = pytest.mark.lab

PASSWORD = "Pa55 of joe, nobody else's"


@pytest.fixture(name="lab", scope="module")
def three_nodes():
    with Lab(nodes=3, engine="none") as lab:
        yield lab


def shell(lab, *args, password=None):
    """mha-shell as n1's root, with a password on standard input."""
    return subprocess.run([LAB, "--dir", lab.dir, "exec", "n1", "mha-shell", *args], input=password, capture_output=True, text=True, timeout=60,
                          check=False)


def log_in(lab, address, password=PASSWORD, sql="SELECT 1 AS one", more="sslmode=verify-full"):
    dsn = "host=%s port=%s user=joe dbname=config connect_timeout=10 sslrootcert=%s/ca.pem %s" % (
        address, lab.env["LAB_SQL_PORT"], lab.env["LAB_TLS_DIR"], more)
    return lab.run("client", "env", "PGPASSWORD=" + password, "psql", "-XqAt", dsn, "-c", sql, check=False)


def test_a_user_logs_in_everywhere_by_a_verified_certificate(lab):
    made = shell(lab, "user", "add", "joe", password=PASSWORD + "\n")
    assert made.returncode == 0, made.stderr
    assert "GRANT" in log_in(lab, lab.vip).stderr
    assert shell(lab, "user", "grant", "joe", "readonly").returncode == 0
    for address in [lab.vip, *(lab.env["LAB_ADDRESS_" + host] for host in lab.hosts)]:
        done = log_in(lab, address)
        assert done.stdout == "1\n", address + done.stderr
    assert "password authentication failed" in log_in(lab, lab.vip, password="wrong").stderr
    users = json.loads(shell(lab, "-f", "json", "user", "list").stdout)["users"]
    assert [(u["name"], u["config"]) for u in users] == [("app", "readwrite"), ("joe", "readonly")]


def test_what_is_wrong_is_said(lab):
    for args, text in ((("user", "add", "app"), "already exists"), (("user", "grant", "nobody", "admin"), "does not exist"),
                       (("user", "grant", "app", "all"), "readwrite"), (("user", "drop", "nobody"), "does not exist")):
        done = shell(lab, *args, password="x\n")
        assert done.returncode != 0 and text in done.stderr, done.stderr


def test_privileges_on_tables(lab):
    def tables():
        return {u["name"]: u["tables"] for u in json.loads(shell(lab, "-f", "json", "user", "list").stdout)["users"]}["joe"]

    assert shell(lab, "sql", "-c", 'CREATE TABLE vm (a int); CREATE TABLE "it\'s" (a int)').returncode == 0
    for args, text in ((("select", "missing"), "no such table"), (("select,drop", "vm"), "insert"), (("readonly", "vm"), "select"),
                       (("select", "vm", "--database", "mha"), "config")):
        done = shell(lab, "user", "grant", "joe", *args)
        assert done.returncode != 0 and text in done.stderr, done.stderr
    assert "permission denied" in log_in(lab, lab.vip, sql="INSERT INTO vm VALUES (1)").stderr
    done = shell(lab, "user", "grant", "joe", "insert,select", "vm", "it's")
    assert done.returncode == 0, done.stderr
    assert log_in(lab, lab.vip, sql="INSERT INTO vm VALUES (1)").returncode == 0
    assert tables() == {"vm": ["select", "insert"], "it's": ["select", "insert"]}
    assert "vm: select,insert" in shell(lab, "user", "list").stdout
    assert shell(lab, "user", "revoke", "joe", "all", "*").returncode == 0
    assert tables() == {} and "permission denied" in log_in(lab, lab.vip, sql="INSERT INTO vm VALUES (1)").stderr


def test_the_audit_shows_each_change_once(lab):
    assert log_in(lab, lab.vip, sql="ALTER USER joe PASSWORD '%s'" % PASSWORD.replace("'", "''")).returncode == 0
    requests = json.loads(shell(lab, "-f", "json", "cluster", "audit").stdout)["requests"]
    assert [r["action"] for r in requests if "joe" in json.dumps(r["detail"]) and r["action"].startswith("SQL")] == ["SQL ALTER ROLE"]
    assert requests[-1]["who"] == "joe" and ["vm", "it's"] in [r["detail"].get("tables") for r in requests]
    assert "SCRAM" not in json.dumps(requests)


def test_a_dropped_user_is_out(lab):
    assert "permission denied" in log_in(lab, lab.vip, sql="CREATE TABLE joes (a int)").stderr
    assert shell(lab, "user", "drop", "joe").returncode == 0
    wait_for("joe to be refused", lambda: "password authentication failed" in log_in(lab, lab.vip).stderr)
    events = shell(lab, "cluster", "events").stdout
    assert "user joe was created" in events and "user joe was dropped" in events


def test_a_password_shows_nowhere(lab):
    done = subprocess.run(["grep", "-rlF", PASSWORD, lab.dir], capture_output=True, text=True, check=False)
    assert done.stdout == ""
