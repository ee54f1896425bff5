"""libmha4rdb on a group's PostgreSQL database: a writer that goes on through a failover and a switchover, and reads from replicas.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_library_group.py
"""
import subprocess
import sys
import time

import pytest
from lab import Lab, wait_for
from library import EXAMPLES, LIBRARY

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")]

# Writes numbers, each once, in every way that the library has; says how many, and how long the slowest took. After two seconds it has asked the
# cluster for its hosts.
CLIENT = """
import threading, time
with mha4rdb.connect(sys.argv[1]) as db:
    db.execute("CREATE TABLE job (number INTEGER NOT NULL)")
    ended, number, slowest, begun = threading.Event(), 0, 0, time.monotonic()
    threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()
    while not ended.wait(0.005):
        number += 1
        if begun and time.monotonic() > begun + 2:
            begun = print("begun", flush=True)
        start = time.monotonic()
        if number % 2:
            db.execute("INSERT INTO job VALUES ($1)", number)
        else:
            db.batch(("INSERT INTO job VALUES ($1)", number), ("SELECT 1",))
        slowest = max(slowest, time.monotonic() - start)
        if number % 10 == 0:
            assert db.read(2000, "SELECT count(*) FROM job")[0][0] <= number
            assert db.read(0, "SELECT pg_is_in_recovery(), count(*) FROM job") == [(0, number)]
print(number, slowest)
"""

# On a host of the cluster, to which the replicas are open: where the reads were answered, and whether they knew the write before.
READER = """
import time
with mha4rdb.connect(sys.argv[1]) as db:
    db.execute("CREATE TABLE seen (at INTEGER)")
    db.execute("INSERT INTO seen VALUES (1)")
    time.sleep(1)
    print(*(r for _ in range(20) for r in db.read(1000, "SELECT pg_is_in_recovery(), count(*) FROM seen")[0]))
"""


def program(source):
    return f"import sys; sys.path.insert(0, {str(EXAMPLES)!r}); import mha4rdb\n{source}"


def test_a_writer_goes_on_through_a_failover_and_a_switchover():
    with Lab(nodes=3, profile="default") as lab:
        hosts = ",".join(lab.env[f"LAB_ADDRESS_{h}"] for h in lab.hosts)
        options = f"hosts={hosts} group=main user=app commit=certain timeout=60000"
        seen = lab.run("exec", "n2", "env", f"MHA_LIB={LIBRARY}", sys.executable, "-c", program(READER), options).stdout.split()
        assert seen.count("1") > 30 and seen[1::2] == ["1"] * 20, seen
        first = lab.primary()
        options = options.replace(hosts, lab.env[f"LAB_ADDRESS_{first}"])  # the one that will be lost: it has to learn the others
        client = subprocess.Popen(lab.command("client", "env", f"MHA_LIB={LIBRARY}", sys.executable, "-c", program(CLIENT), options),
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert client.stdout.readline() == "begun\n"
        crashed = time.monotonic()
        lab.crash(first)
        second = lab.wait_primary(not_this=first)
        took = time.monotonic() - crashed
        before = int(lab.psql(lab.vip, "SELECT count(*) FROM job"))
        wait_for("more rows", lambda: int(lab.psql(lab.vip, "SELECT count(*) FROM job", check=False) or 0) > before)
        lab.start(first)  # not before: it would tell the client that its connection is gone
        lab.wait_redundant()
        lab.shell(second, "-y", "group", "switchover", "main")
        lab.wait_primary(not_this=second)
        before = int(lab.psql(lab.vip, "SELECT count(*) FROM job"))
        wait_for("more rows", lambda: int(lab.psql(lab.vip, "SELECT count(*) FROM job", check=False) or 0) > before + 50)
        out, err = client.communicate(timeout=90)
        assert client.returncode == 0, err
        number, slowest = int(out.split()[0]), float(out.split()[1])
        print(f"slowest {slowest:.2f} s, failover {took:.2f} s")
        assert slowest < took + 2, f"a call took {slowest:.1f} s, the failover {took:.1f} s"
        assert lab.psql(lab.vip, "SELECT count(*), count(DISTINCT number), max(number) FROM job") == f"{number}|{number}|{number}"
