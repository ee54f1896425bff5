"""A replica copies and streams only from a server whose certificate it can verify."""

import pathlib
import re

import pytest

from dbd import FAST, OK, REBUILD, STOP
from dbd_steps import primary, put_document, replica_of, wait_holds, wait_until
from mysql_nodes import run
from node_tls import require_certificates, text_of
from nodecerts import Authority

pytestmark = pytest.mark.parametrize("user", ["postgresql", "mariadb", "mysql"], indirect=True)  # the others cannot verify their upstream


def serve_from(other, ca, p):
    """The primary presents a certificate of another CA, and still accepts those of the cluster."""
    root, cert, key = other.issue(p.name, "127.0.0.1", unit="mha4rdb-server")
    put_document(p, "server.pem", text_of(key, cert, root, ca.ca))


@pytest.fixture(name="cas")
def two_authorities(tmp_path):
    return Authority(str(tmp_path / "ca"), "cluster"), Authority(str(tmp_path / "other"), "other")


def test_no_copy_is_taken_from_a_server_of_another_ca(user, node, cas):
    ca, other = cas
    require_certificates(ca, node, (1, 2))
    serve_from(other, ca, node(1))
    p = primary(node)
    user.write(p)
    refusal = node(2).ask(REBUILD, epoch=1, **p.peer())
    assert refusal.rc != OK and b"certificate" in refusal.text


@pytest.mark.long
def test_the_receiver_itself_verifies_when_it_reconnects(user, node, cas):
    ca, other = cas
    require_certificates(ca, node, (1, 2))
    p = primary(node)
    user.write(p)
    n = replica_of(p, node, 2)
    p.do(STOP, mode=FAST)
    serve_from(other, ca, p)
    p.promote(1)
    user.write(p)
    if user.engine != "postgresql":  # mha-dbd does not start a receiver while its own session is refused
        run(n, "STOP REPLICA IO_THREAD")
        run(n, "START REPLICA IO_THREAD")
    log = pathlib.Path(n.dir, "state/dbd/main/server.log")
    wait_until(n, lambda: re.search("certificate verify failed|SSL connection error", log.read_text(errors="replace")))
    assert not n.fresh().is_receiving

    n.trust_upstream(other.ca)
    wait_holds(user, n, 2)
