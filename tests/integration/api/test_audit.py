"""Every change has one row in the audit, whatever becomes of the store or the controller while it is made."""

import json
import os
import signal
import socket
import subprocess
import threading
import time

import pytest

from apihosts import Host, ask, status
from lab import wait_for

MORE = "sql: {auth: off}\n"


def store_of(host):
    done = subprocess.run(["pgrep", "-f", "mha-stored --config %s/node.yaml" % host.dir], capture_output=True, text=True, check=True)
    return int(done.stdout.split()[0])


def rows(host, name):
    found = (ask(host, "/v1/audit?limit=1000")[2] or {}).get("requests")
    return found and [r for r in found if r["request"] == name and r["status"]] and [r for r in found if r["request"] == name]


def change_while_the_store_dies(asked, leader, name, delay):
    """A change that comes when the leader's store hangs, `delay` seconds before it dies: the answer's status."""
    store, answers = store_of(leader), []
    body = json.dumps({"on": True, "force": True})
    client = threading.Thread(target=lambda: answers.append(ask(asked, "/v1/nodes/n1/maintenance", "-d", body, "-H", "X-Request-Id: " + name)[0]))
    os.kill(store, signal.SIGSTOP)
    client.start()
    time.sleep(delay)
    os.kill(store, signal.SIGKILL)
    client.join()
    return answers[0]


def test_a_change_has_its_row_when_the_store_dies_and_the_node_leads_again(folder):
    (folder / "alone").mkdir()
    alone = Host(folder / "alone", "n1", MORE)
    try:
        wait_for("a cluster of one", lambda: alone.shell("cluster", "init").returncode == 0)
        for delay in (0.05, 0.1, 0.2):
            wait_for("a controller", lambda: (status(alone) or {}).get("quorum"))
            code = change_while_the_store_dies(alone, alone, "alone-%s" % delay, delay)
            found = wait_for("the row of the change", lambda: rows(alone, "alone-%s" % delay))  # pylint: disable=cell-var-from-loop
            assert code == 200 and [r["status"] for r in found] == [200], (code, found)
    finally:
        alone.stop()


def test_a_collector_gets_every_entry_page_by_page(folder):
    (folder / "paged").mkdir()
    alone = Host(folder / "paged", "n1", MORE)
    try:
        wait_for("a cluster of one", lambda: alone.shell("cluster", "init").returncode == 0)
        for number in range(4):
            wait_for("a token", lambda n=number: alone.shell("token", "add", f"t{n}").returncode == 0)
        ids = wait_for("the entries", lambda: [found for found in [ask(alone, "/v1/audit")[2]["requests"]] if len(found) >= 4])[0]
        assert ask(alone, f"/v1/audit?after={ids[0]['id']}&limit=1")[2]["requests"][0]["id"] == ids[1]["id"]
    finally:
        alone.stop()


@pytest.mark.parametrize("delay", [0.05, 0.2])
def test_a_change_has_one_row_when_another_node_takes_over(hosts, delay):
    for h in hosts[:2]:
        name = "%s-%s" % (h.name, delay)
        leader = wait_for("a controller", lambda: (status(hosts[2]) or {}).get("quorum") and status(hosts[2])["leader"])
        code = change_while_the_store_dies(h, next(x for x in hosts if x.name == leader), name, delay)
        found = wait_for("the row of the change", lambda: rows(hosts[2], name))
        assert len(found) == 1 and (code == 504 or found[0]["status"] == code), (code, found)


def test_requests_of_one_name_and_moment_have_a_row_each(hosts):
    name, count = "twins", 20
    leader = wait_for("a controller", lambda: (status(hosts[0]) or {}).get("quorum") and status(hosts[0])["leader"])
    path = next(h.socket for h in hosts if h.name == leader)
    body = json.dumps({"on": False})
    request = "POST /v1/nodes/n1/maintenance HTTP/1.1\r\nHost: n\r\nX-Request-Id: %s\r\nContent-Length: %d\r\n\r\n%s" % (name, len(body), body)
    clients = [socket.socket(socket.AF_UNIX) for _ in range(count)]
    for c in clients:
        c.settimeout(30)
        c.connect(path)
    for c in clients:
        c.sendall(request.encode())
    for c in clients:
        assert c.recv(12).startswith(b"HTTP/1.1 "), name
        c.close()
    assert len(wait_for("all rows", lambda: (found := rows(hosts[0], name)) and all(r["status"] for r in found) and found)) == count
