"""The secrets of a released cluster are encrypted once its last node is upgraded, and not before."""

import json
import pathlib

import pytest

import released
from lab import wait_for
from storenode import BIN

pytestmark = [pytest.mark.lab, pytest.mark.long]
VERSIONS = 6  # more than one transaction encrypts


def shell(lab, *words):
    return lab.run_again("exit code 4\n", "exec", "n1", "mha-shell", "-y", "-f", "json", *words).stdout


def mha(lab, sql):
    return lab.psql(lab.env["LAB_ADDRESS_n1"], sql, database="mha", port=lab.env["LAB_SQL_PORT"], check=False)


def upgrade(lab, host):
    lab.crash(host)
    released.install_programs(lab, BIN)
    lab.start(host)


@pytest.mark.seconds(1800)
def test_old_secrets_are_encrypted_after_the_last_node_is_upgraded():
    with released.lab_of(released.programs_of(released.FIRST), nodes=2, arbiter=True) as lab:
        keys = [pathlib.Path(lab.dir, host, "state/tls/secrets.key") for host in ("n1", "n2", "arb")]
        for version in range(1, VERSIONS):
            shell(lab, "group", "edit-config", "main", "--set", f"archive_command=/bin/true hidden-{version}")
        shell(lab, "alert", "sink", "pager", "http://127.0.0.1:9/hidden")
        for host in ("n2", "n1"):
            upgrade(lab, host)
            lab.wait_redundant(180)
        shell(lab, "group", "edit-config", "main", "--set", f"archive_command=/bin/true hidden-{VERSIONS}")
        assert mha(lab, "SELECT count(*) FROM group_config WHERE document LIKE '%hidden%'") == str(VERSIONS)
        assert not any(key.exists() for key in keys)

        upgrade(lab, "arb")
        wait_for("the encryption", lambda: mha(lab, "SELECT value FROM policy WHERE name = 'secrets_encrypted'") == "1", 120, 0.5)
        assert mha(lab, "SELECT count(*), sum(document LIKE '%hidden%') FROM group_config") == f"{VERSIONS}|0"
        assert keys[0].read_text() == keys[1].read_text() and not keys[2].exists()
        assert mha(lab, "SELECT count(*) FROM event WHERE text LIKE '%lists what to rotate'") == "1"
        shell(lab, "group", "rollback", "main", "1")
        assert json.loads(shell(lab, "group", "show-config", "main"))["config"] == {"settings": {"archive_command": "/bin/true hidden-1"}}
        assert "http://127.0.0.1:9/hidden" in shell(lab, "alert", "sinks")
        shell(lab, "cert", "issue", "bob", "--out", lab.dir + "/bob")
