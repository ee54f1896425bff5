"""What a group's configuration says of replication: slots, who follows whom, delays, limits of lag; and durability that changes while it works."""

import os
import signal

import pytest

from lab import Lab, wait_for
from serverdirs import PG_BIN

pytestmark = pytest.mark.lab

LITTLE_WAL = ["wal_keep_size=0", "max_wal_size=32MB", "min_wal_size=32MB"]


@pytest.fixture(scope="module")
def lab():
    with Lab(nodes=3) as made:
        yield made


def group(lab, *args, host=None, **more):
    return lab.shell(host or lab.data_hosts[0], "group", *args, **more)


def patiently(lab, *args, host=None):
    """Right after a failover or a change of policy another controller may just begin."""
    wait_for("mha-shell group " + " ".join(args), lambda: group(lab, *args, host=host, check=False).returncode == 0, every=0.3)


def edit(lab, *words):
    patiently(lab, "edit-config", "main", *[x for word in words for x in ("--set", word)])


def ask(lab, host, sql, user=None):
    """On the host itself: the port fence keeps clients away from replicas."""
    dsn = "host=%s port=%s user=%s dbname=%s connect_timeout=3" % (lab.env["LAB_ADDRESS_" + host], lab.env["LAB_DB_PORT"], user or lab.env["LAB_USER"],
                                                                   lab.env["LAB_DATABASE"])
    return lab.run("exec", host, "psql", "-XqAt", dsn, "-c", sql, check=False).stdout.strip()


def slot_at(lab, host):
    return ask(lab, host, "SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'archive'")


def churn(lab, host):
    """Several WAL files, and a checkpoint that removes every one that nobody keeps."""
    for _ in range(4):
        ask(lab, host, "CREATE TABLE IF NOT EXISTS churn (t text); INSERT INTO churn VALUES ('x'); SELECT pg_switch_wal()")
    ask(lab, host, "CHECKPOINT")


def receive(lab, host, primary):
    """A consumer on `host` that reads from where its slot begins up to now; returns the names of the WAL files."""
    end = ask(lab, primary, "SELECT pg_current_wal_flush_lsn()")
    folder = lab.run("exec", host, "mktemp", "-d", "/tmp/mha-wal-XXXXXX").stdout.strip()
    try:
        lab.run("exec", host, PG_BIN + "/pg_receivewal", "--slot=archive", "--no-loop", "--endpos=" + end, "-D", folder, "-d",
                "host=%s port=%s user=postgres" % (lab.env["LAB_ADDRESS_" + primary], lab.env["LAB_DB_PORT"]))
        return sorted(lab.run("exec", host, "ls", folder).stdout.split())
    finally:
        lab.run("exec", host, "rm", "-r", folder)


def instance(lab, host):
    return {i["node"]: i for i in lab.group().get("instances", [])}.get(host, {})


def others(lab):
    """The primary and its two replicas."""
    lab.wait_redundant()
    first = lab.primary()
    return [first] + [h for h in lab.data_hosts if h != first]


@pytest.mark.long
def test_a_replica_follows_another_one_as_long_as_that_can_be(lab):
    first, near, far = others(lab)
    edit(lab, far + ":follow=" + near)
    refused = group(lab, "edit-config", "main", "--set", "%s:follow=%s" % (near, far), check=False)
    assert refused.returncode != 0 and "one replica must replicate from the primary" in refused.stderr
    wait_for("the cascade", lambda: instance(lab, far).get("upstream") == near and instance(lab, near)["sync"] and not instance(lab, far)["sync"])
    assert "follow %s" % near in lab.shell(first, "cluster", "status").stdout
    ask(lab, first, "CREATE TABLE cascade AS SELECT 7 AS i")
    wait_for("the row at the end of the cascade", lambda: ask(lab, far, "SELECT i FROM cascade") == "7")
    lab.crash(near)
    wait_for("the primary as upstream", lambda: instance(lab, far).get("upstream") == first and instance(lab, far)["state"] == "running")
    lab.start(near)
    wait_for("the cascade again", lambda: instance(lab, far).get("upstream") == near)
    edit(lab, far + ":follow=")
    wait_for("the primary as upstream", lambda: instance(lab, far).get("upstream") == first)


@pytest.mark.long
def test_a_delayed_replica_takes_nothing_over(lab):
    first, _, late = others(lab)
    edit(lab, late + ":delay=1h")
    wait_for("the delay", lambda: ask(lab, late, "SHOW recovery_min_apply_delay") == "1h" and not instance(lab, late)["sync"])
    refused = group(lab, "switchover", "main", "--to", late, "-y", check=False)
    assert refused.returncode != 0 and late + " is a delayed replica" in refused.stderr
    ask(lab, first, "CREATE TABLE delayed AS SELECT 7 AS i")
    assert ask(lab, late, "SELECT to_regclass('delayed') IS NULL") == "t"
    edit(lab, late + ":delay=")
    wait_for("what was held back", lambda: ask(lab, late, "SELECT i FROM delayed") == "7")


def receivers(lab, hosts):
    out = []
    for pid in [p for h in hosts for p in lab.pids(h, "postgres")]:
        try:
            with open("/proc/%d/cmdline" % pid, "rb") as f:
                out += [pid] if b"walreceiver" in f.read() else []
        except OSError:
            pass  # a session that has just ended
    return out


def make_lag(lab, first, replicas):
    """The primary is gone, and the replicas lack much of what it had written."""
    # What waits in a receiver's socket is not lacking in the end, and that may be 32 MB.
    much = int(lab.run("exec", replicas[0], "cat", "/proc/sys/net/ipv4/tcp_rmem").stdout.split()[2]) + (8 << 20)
    frozen = receivers(lab, replicas)
    assert len(frozen) == 2
    lab.signal(frozen, signal.SIGSTOP)
    try:
        ask(lab, first, "SELECT pg_logical_emit_message(true, 'lag', repeat('x', %d))" % much)
        wait_for("the lag", lambda: all((instance(lab, h).get("lag_bytes") or 0) > much for h in replicas))
        lab.crash(first)
    finally:
        lab.signal(frozen, signal.SIGCONT)


@pytest.mark.long
def test_a_slot_has_its_consumers_wal_after_a_switchover_and_a_failover_that_only_force_could_do(lab):
    edit(lab, "slot:archive=physical", *LITTLE_WAL)
    wait_for("the slot everywhere", lambda: all(slot_at(lab, h) for h in lab.data_hosts))
    first = lab.primary()
    file = ask(lab, first, "SELECT pg_walfile_name('%s')" % slot_at(lab, first))
    churn(lab, first)
    group(lab, "switchover", "main", "-y")

    second, *replicas = others(lab)
    assert second != first
    churn(lab, second)
    patiently(lab, "policy", "main", "durability=async")
    wait_for("commits that wait for nobody", lambda: ask(lab, second, "SHOW synchronous_standby_names") == "")
    edit(lab, "max_lag=1MB")
    wait_for("the limit", lambda: lab.group().get("max_lag") == 1 << 20)
    make_lag(lab, second, replicas)
    lab.wait_reason("behind, max_lag is 1024 kB; bring the primary's host back, or use `group failover --force`")
    group(lab, "failover", "main", "--force", "--confirm", "main", host=replicas[0])

    third = lab.wait_primary(second)
    churn(lab, third)
    other = next(h for h in replicas if h != third)
    assert file in receive(lab, other, third)
    patiently(lab, "policy", "main", "durability=quorum", host=third)
    wait_for("a synchronous replica", lambda: lab.group().get("durability") == "sync" and instance(lab, other).get("sync"))
    assert ask(lab, third, "SHOW synchronous_standby_names").startswith("ANY 1 (")
    patiently(lab, "edit-config", "main", "--set", "slot:archive=", host=third)
    wait_for("no slot any more", lambda: not slot_at(lab, third) and not slot_at(lab, other))


def consume(lab, host, seen):
    """As a consumer that reads and confirms; what it has read already may come again."""
    got = ask(lab, host, "SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL)")
    seen.update(int(line.split(":")[-1]) for line in got.splitlines() if line.startswith("table public.feed: INSERT"))


@pytest.mark.long
def test_a_consumer_of_a_logical_slot_misses_nothing_after_a_switchover_and_a_failover():
    with Lab(nodes=3) as lab:
        edit(lab, "wal_level=logical")
        wait_for("restart pending", lambda: all(instance(lab, h).get("restart_pending") for h in lab.data_hosts))
        group(lab, "restart", "main", "-y", timeout=120)
        first = others(lab)[0]
        edit(lab, "slot:cdc=logical %s test_decoding" % lab.env["LAB_DATABASE"])
        wait_for("the slot", lambda: ask(lab, first, "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'cdc'") == "1")
        ask(lab, first, "CREATE TABLE feed (i int)")
        ask(lab, first, "ALTER ROLE %s REPLICATION" % lab.env["LAB_USER"], "postgres")
        wait_for("what the status says", lambda: "restart pending: logical slot cdc, which is not on this replica" in lab.shell(first, "cluster", "status").stdout)
        written, seen = 0, set()

        def write(host):
            nonlocal written
            for _ in range(5):
                assert ask(lab, host, "INSERT INTO feed VALUES (%d) RETURNING i" % (written + 1)) == str(written + 1)
                written += 1

        write(first)
        consume(lab, first, seen)
        write(first)
        group(lab, "restart", "main", "-y", timeout=120)  # ends with a switchover
        second = lab.wait_primary(first)
        write(second)
        consume(lab, second, seen)
        assert seen == set(range(1, written + 1))

        lab.wait_redundant()
        wait_for("copies that are ready", lambda: not any(instance(lab, h).get("config_text") for h in lab.data_hosts))
        write(second)
        lab.crash(second)
        third = lab.wait_primary(second)
        write(third)
        consume(lab, third, seen)
        assert seen == set(range(1, written + 1))
        lab.start(second)
        lab.wait_redundant()
        wait_for("a copy for the old primary too", lambda: not instance(lab, second).get("config_text"))


def set_encryption(lab, host, mode):
    """As an administrator does: into node.yaml, then `systemctl restart mhad`."""
    path = os.path.join(lab.dir, host, "node.yaml")
    with open(path, encoding="utf-8") as f:
        lines = ["    replication_tls: %s\n" % mode if "replication_tls:" in line else line for line in f]
    with open(path, "w", encoding="utf-8") as f:
        f.writelines(lines)
    with open(os.path.join(lab.dir, host, "mhad.pid"), encoding="ascii") as f:
        lab.signal(int(f.read()), signal.SIGTERM)
    wait_for("the end of mhad", lambda: not lab.run("pids", host).stdout.strip())
    lab.start(host)
    lab.wait_redundant()


@pytest.mark.long
def test_encryption_is_switched_on_node_by_node_while_an_application_writes():
    with Lab(nodes=3, replication_tls="off") as lab:
        lab.wait_redundant()
        with lab.probe("encrypt", targets=("postgresql",)) as probe:
            for mode in ("preferred", "required"):
                first, *replicas = others(lab)
                for host in replicas:
                    set_encryption(lab, host, mode)
                patiently(lab, "switchover", "main", "-y")
                lab.wait_primary(first)
                set_encryption(lab, first, mode)
            probe.wait_writing()
            probe.stop()
            assert not probe.missing("postgresql", lab.vip)
        assert ask(lab, lab.primary(), "SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE ssl", "postgres") == "2"
