"""Clients that reach a limit of the API port get a refusal, and root, load balancers and the other nodes keep working."""

import contextlib
import http.client
import json
import os
import resource
import signal
import socket
import ssl
import struct
import subprocess

import pytest

from apihosts import ask, status, store, voters
from lab import wait_for

PROFILE = "relaxed"
CLIENTS, FOLLOWERS, ROOTS, HANDSHAKES = 512, 256, 128, 512
SO_TIMESTAMPNS = 35
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


@pytest.fixture(name="token", scope="module")
def a_read_token(hosts):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    token = hosts[0].shell("token", "add", "dashboards").stdout.strip()
    for host in hosts:
        wait_for("the token", lambda host=host: host.curl("/v1/status", "-H", "Authorization: Bearer " + token)[0] == 200)
    return token


@pytest.fixture(name="send")
def requests_on_new_connections(token):
    with contextlib.ExitStack() as stack:
        def send(host, path, is_root=False):
            connection = http.client.HTTPSConnection(host.address, 7400, timeout=60, context=TLS)
            stack.callback(connection.close)
            if is_root:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.connect(host.socket)
            connection.request("GET", path, headers={} if is_root else {"Authorization": "Bearer " + token})
            return connection
        yield send


def answer(connection):
    response = connection.getresponse()
    return response.status, json.loads(response.read())


def leader_and_other(hosts):
    name = wait_for("a leader", lambda: status(hosts[0]))["leader"]
    return sorted(hosts, key=lambda host: host.name != name)[:2]


def keep_alive(connections, token):
    """The server closes a connection that has been idle for 30 s."""
    for connection in connections:
        connection.request("GET", "/liveness", headers={"Authorization": "Bearer " + token})
        assert answer(connection)[0] == 200


@pytest.mark.long
def test_clients_beyond_the_limit_lock_out_nobody_else(hosts, token, send):
    host, peer = leader_and_other(hosts)
    clients = []
    for _ in range(CLIENTS):
        clients.append(send(host, "/v1/routes"))
        assert answer(clients[-1])[0] == 200
    for i in range(CLIENTS):
        if i % 128 == 0:
            keep_alive(clients, token)
        code, body = answer(send(host, "/v1/routes"))
        assert (code, body["message"]) == (503, f"too many API connections on node {host.name} (maximum {CLIENTS})")
    keep_alive(clients, token)
    assert answer(send(host, "/health"))[0] == 200
    assert send(host, "/metrics").getresponse().status == 200
    with contextlib.ExitStack() as roots:
        for _ in range(ROOTS):
            root = roots.enter_context(contextlib.closing(send(host, "/v1/status", is_root=True)))
            assert answer(root)[0] == 200
        assert answer(send(host, "/v1/status", is_root=True))[0] == 503
    keep_alive(clients, token)
    peer.stop()
    keep_alive(clients, token)
    peer.start()
    wait_for("the peer's new link", lambda: keep_alive(clients, token) or len(voters(peer)) == 3)
    assert answer(send(host, "/v1/routes"))[0] == 503
    clients.pop().close()
    wait_for("the free connection", lambda: answer(send(host, "/v1/routes"))[0] == 200)


@pytest.mark.parametrize("index", [pytest.param(0, marks=pytest.mark.long), 1], ids=["leader", "other"])
def test_followers_beyond_the_limit_lock_out_nobody_else(hosts, token, send, index):
    """In rounds, because a follower waits for 30 s at most, and so many TLS handshakes can take longer."""
    host = leader_and_other(hosts)[index]
    followers = []
    for i in range(FOLLOWERS):
        if i % 128 == 0:
            keep_alive(followers, token)
        followers.append(send(host, "/v1/routes"))
        assert answer(followers[-1])[0] == 200
    for turn in range(4):
        last = wait_for("the events", lambda: ask(host, "/v1/events?limit=1")[2].get("events"))[0]["id"]
        follow = f"/v1/events?after={last + 10}&wait=30"  # a stray event wakes nobody
        for follower in followers:
            follower.request("GET", follow, headers={"Authorization": "Bearer " + token})
        assert answer(send(host, "/v1/status"))[0] == 200
        for refused in [send(host, follow) for _ in range(FOLLOWERS // 2)]:
            code, body = answer(refused)
            assert code == 503 and f"waiting for events on node {host.name} (maximum {FOLLOWERS})" in body["message"]
        assert answer(send(host, "/health"))[0] == 200
        assert answer(send(host, "/v1/status"))[0] == 200
        root = send(host, follow, is_root=True)
        for i in range(11):
            assert host.shell("token", "add", f"event-{index}-{turn}-{i}").returncode == 0
        for follower in root, *followers:
            assert answer(follower)[1]["events"][0]["id"] == last + 11


def client_hello():
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        TLS.wrap_bio(ssl.MemoryBIO(), sent).do_handshake()
    return sent.read()


def hello_of_a_peer_link(hosts):
    """As a node sends it to one that is down."""
    absent = hosts[1]
    absent.stop()
    try:
        with socket.create_server((absent.address, 7400)) as server:
            server.settimeout(30)
            with server.accept()[0] as sock:
                return sock.recv(4096)
    finally:
        absent.start()
        wait_for("the node's return", lambda: len(voters(absent)) == 3)


def answered_at(sock):
    """When the kernel received the server's first bytes. None: the server has closed the connection instead."""
    with contextlib.suppress(ConnectionResetError):
        data, control, _, _ = sock.recvmsg(1, 64)
        if data:
            return struct.unpack("qq", control[0][2])
    return None


@pytest.mark.usefixtures("token")
def test_handshakes_of_one_client_delay_nobody_else(hosts):
    """The client runs on another node."""
    hello, peer_hello = client_hello(), hello_of_a_peer_link(hosts)
    peer, host = leader_and_other(hosts)
    control = int(subprocess.check_output(["pgrep", "-x", "-P", str(host.process.pid), "mhad"]))
    with contextlib.ExitStack() as stack:
        def knock(source, text):
            sock = stack.enter_context(socket.create_connection((host.address, 7400), 60, (source, 0)))
            sock.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            sock.sendall(text)
            return sock
        os.kill(control, signal.SIGSTOP)
        try:
            crowd = [knock(peer.address, hello) for _ in range(900)]
            others = [knock(peer.address, peer_hello), knock("127.0.0.2", hello)]
        finally:
            os.kill(control, signal.SIGCONT)
        times = [answered_at(sock) for sock in others]  # first: closing a connection moves its time stamp
        served = [at for at in map(answered_at, crowd) if at]
        assert HANDSHAKES - 10 <= len(served) <= HANDSHAKES + 100
        for at in times:
            assert sum(earlier < at for earlier in served) < 100


def test_events_are_filtered_by_group(hosts):
    store(leader_and_other(hosts)[0], "UPDATE event SET group_name = 'first' WHERE id = (SELECT min(id) FROM event)")
    for query in "group=first", "group=first&after=0":
        assert [event["group"] for event in ask(hosts[0], "/v1/events?" + query)[2]["events"]] == ["first"]
    assert ask(hosts[0], "/v1/events?group=other&wait=1")[2]["events"] == []


@pytest.mark.parametrize("path", ["/v1/events", "/v1/audit", "/primary", "/metrics", "/"])
def test_a_query_that_does_not_fit_is_refused(hosts, path):
    assert ask(hosts[0], f"{path}?x={'a' * 509}")[0] != 414
    assert ask(hosts[0], f"{path}?{'x=1&' * 15}x=1")[0] != 414
    for query in f"x={'a' * 510}", f"limit=1&group={'a' * 8000}&after=1", "x=1&" * 16 + "limit=1":
        code, _, body = ask(hosts[0], f"{path}?{query}")
        assert code == 414 and "too long" in body["message"]
