"""`api: listen` serves the API, and nothing else, on a management network."""

import json
import os
import pathlib
import socket
import subprocess

import pytest

from apihosts import Host, programs, status, voters
from lab import wait_for

MANAGEMENT = "127.0.84.2"
UPGRADE = ["-H", "Connection: Upgrade", "-H", "Upgrade: websocket", "-H", "Sec-WebSocket-Version: 13",
           "-H", "Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==", "-H", "Sec-WebSocket-Protocol: mha-peer-1"]


def curl(host, address, path, *more, before=()):
    """The HTTP status; 0 if the server is unreachable or its certificate is not valid at the address."""
    done = subprocess.run([*before, "curl", "-s", "-m", "3", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", host.dir + "/state/tls/ca.pem",
                           f"https://{address}:7400{path}", *more], capture_output=True, text=True, timeout=30, check=False)
    return int(done.stdout)


def restart(host, config):
    host.stop()
    pathlib.Path(host.dir, "node.yaml").write_text(config)
    host.start()


def names(host):
    return subprocess.check_output(["openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", host.dir + "/state/tls/node.pem"], text=True)


def downgrade(host):
    return json.loads(host.shell("-f", "json", "node", "list").stdout or "{}").get("downgrade", {})


def test_a_follower_serves_the_api_on_a_management_address(hosts):
    follower = next(h for h in hosts if h.name != status(hosts[0])["leader"])
    other = next(h for h in hosts if h is not follower)
    plain = pathlib.Path(follower.dir, "node.yaml").read_text()
    bearer = ["-H", "Authorization: Bearer " + other.shell("token", "add", "monitor").stdout.strip()]
    with socket.create_server((MANAGEMENT, 7400)):
        restart(follower, plain + "api: {listen: %s}\n" % MANAGEMENT)
        wait_for("the complaint", lambda: "api: listen: 127.0.84.2 port 7400 is already in use" in follower.log())
        wait_for("the node in the cluster", lambda: len(voters(follower)) == 3)
    wait_for("the status", lambda: curl(follower, MANAGEMENT, "/v1/status", *bearer) == 200)
    assert curl(follower, MANAGEMENT, "/metrics", *bearer) == 200
    assert curl(follower, MANAGEMENT, "/v1/status") == 401
    assert curl(follower, MANAGEMENT, "/v1/alerts/ack", "-d", "{}", *bearer) == 403

    as_peer = [*UPGRADE, "--cert", other.dir + "/state/tls/node.pem", "--key", other.dir + "/state/tls/node.key"]
    assert curl(follower, follower.address, "/v1/peer", *as_peer) == 101
    assert curl(follower, MANAGEMENT, "/v1/peer", *as_peer) != 101
    assert "takes no peer connections" in follower.log()
    assert follower.log().count("was renewed") == 1

    wait_for("the obstacle", lambda: f"of {follower.name} has `api: listen`" in downgrade(other).get("reason", ""))
    restart(follower, plain)
    wait_for("a certificate without the address", lambda: MANAGEMENT not in names(follower))
    wait_for("the way back", lambda: downgrade(other).get("possible"))
    assert curl(follower, MANAGEMENT, "/v1/status", "-k") == 0


@pytest.mark.skipif(os.geteuid() != 0, reason="needs a network namespace")
def test_the_address_may_arrive_later(folder):
    (folder / "late").mkdir()
    host = Host(folder / "late", "n1", "sql: {auth: off}\napi: {listen: 'FD00:84:0::1'}\n", profile="default",
                before=("unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "-"))
    inside = ("nsenter", "--net", "--target", str(host.process.pid))
    try:
        wait_for("a cluster", lambda: host.shell("cluster", "init").returncode == 0)
        wait_for("the listener", lambda: "the API also listens on fd00:84::1" in host.log())
        wait_for("the warning", lambda: "fd00:84::1 is not configured on any interface" in host.log())
        subprocess.run([*inside, "ip", "address", "add", "fd00:84::1/128", "dev", "lo"], check=True)
        wait_for("the page", lambda: curl(host, "[fd00:84::1]", "/", before=inside) == 200)
    finally:
        host.stop()


@pytest.mark.parametrize("more, reason", [
    ("api: {listen: 0.0.0.0}", "is not one numeric address"), ("api: {listen: mgmt.example}", "is not one numeric address"),
    ("api: {listen: 127.0.83.1}", "always listens"), ("api: {listen: 127.0.84.2}\ntls: {mode: insecure-plaintext}", "needs TLS")])
def test_an_unfit_address_is_refused(tmp_path, more, reason):
    (tmp_path / "node.yaml").write_text("cluster: lab\nnode: n1\naddress: 127.0.83.1\n"
                                        f"state_dir: {tmp_path}/state\nrun_dir: {tmp_path}/run\n{more}\n")
    done = subprocess.run([programs() + "/mhad", "--check", "--config", tmp_path / "node.yaml"], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and reason in done.stdout + done.stderr
