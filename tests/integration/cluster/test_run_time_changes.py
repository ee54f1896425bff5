"""Groups and VIPs are added, changed and removed while an application writes to another group."""

import contextlib
import json
import pathlib
import re
import subprocess

import pytest
from lab import Lab, incomplete, wait_for

pytestmark = pytest.mark.lab
FIRST, SECOND, THIRD, PORT = "10.77.0.101", "10.77.0.102", "10.77.0.103", "5440"
CREATE = ("group", "create", "shop", "--engine", "postgresql", "--port", PORT, "--vip", FIRST)


@contextlib.contextmanager
def undisturbed_writer(lab):
    with lab.probe("writer", targets=("postgresql",), arp=False) as probe:
        probe.wait_writing()
        epoch = lab.group()["epoch"]
        yield
        probe.wait_writing()
        probe.stop()
        assert probe.report().errors("postgresql") == []
        assert not probe.missing("postgresql", lab.vip)
        assert lab.group()["epoch"] == epoch


def shell(lab, *words, host="n1"):
    return lab.shell(host, "-y", *words, timeout=200).stdout


def refusal(lab, *words):
    done = lab.run_again("exit code 4\n", "exec", "n1", "mha-shell", "-y", *words, check=False)
    assert done.returncode != 0, done.stdout
    return " ".join(done.stderr.split())


def shop(lab, sql, address, port=PORT):
    return lab.psql(address, sql, database="postgres", user="postgres", port=port, check=False)


def wait_rows(lab, address, port=PORT):
    wait_for("the row at %s:%s" % (address, port), lambda: shop(lab, "SELECT n FROM t", address, port) == "42", every=0.2)


def create_table(lab, address):
    wait_for("a table", lambda: shop(lab, "CREATE TABLE IF NOT EXISTS t AS SELECT 42 AS n; SELECT n FROM t", address) == "42", every=0.2)


def group(lab, name="shop"):
    return next((g for g in lab.status().get("groups", []) if g["name"] == name), None)


def fence(lab, host):
    """What the kernel blocks unless it is leased."""
    return lab.run("exec", host, "sh", "-c", "nft list set inet mha vips; nft list set arp mha vips; nft list set inet mha_db ports").stdout


def certified(lab, host):
    """The VIPs in the node's certificate."""
    command = ["openssl", "x509", "-in", pathlib.Path(lab.dir, host, "state/tls/node.pem"), "-noout", "-ext", "subjectAltName"]
    return sorted(re.findall(r"IP Address:([\d.]+)", subprocess.run(command, capture_output=True, text=True, check=False).stdout)[1:])


def wait_gone(lab, host):
    wait_for("%s to drop the group" % host, lambda: PORT not in fence(lab, host) and FIRST not in fence(lab, host), every=0.2)
    data = pathlib.Path(lab.dir, host, "groups/shop")
    assert (data / "PG_VERSION").exists()
    for pid in lab.pids(host, "postgres"):
        with contextlib.suppress(OSError):  # a session of another group has ended
            assert not data.samefile("/proc/%d/cwd" % pid), "a server is still running"


def control_pids(lab):
    return [pid for host in lab.hosts for pid in lab.pids(host, "mhad") + lab.pids(host, "mha-vipd")]


def check_refusals(lab):
    create = ("group", "create", "shop", "--engine")
    assert 'no entry named "mysql": add one and restart mhad, or choose from: postgresql' in refusal(lab, *create, "MySQL")
    assert "port 5432 is used by group main" in refusal(lab, *create, "postgresql")
    assert "port 6000 is not listed in" in refusal(lab, *create, "postgresql", "--port", "6000")
    assert "10.77.0.200 is not listed in" in refusal(lab, *create, "postgresql", "--port", PORT, "--vip", "10.77.0.200")
    assert "is the address of node n2" in refusal(lab, "vip", "add", lab.env["LAB_ADDRESS_n2"], "main")
    assert "already exists" in refusal(lab, "vip", "add", lab.vip, "leader")
    assert "not a numeric IP address" in refusal(lab, "vip", "add", "10.77.0.101'; --", "main")
    lab.run("client", "ip", "address", "add", THIRD + "/32", "dev", "eth0")
    assert "address conflict" in refusal(lab, "vip", "add", THIRD, "main")
    lab.run("client", "ip", "address", "del", THIRD + "/32", "dev", "eth0")
    status = lab.status()
    assert [g["name"] for g in status["groups"]] == ["main"] and [v["address"] for v in status["vips"]] == [lab.vip]
    wait_for("the checks to leave nothing fenced", lambda: all(x not in fence(lab, h) for x in (PORT, THIRD) for h in lab.data_hosts))


@pytest.mark.long
def test_a_group_and_its_vips_come_and_go_under_a_writer():
    with Lab(nodes=2, arbiter=True, more_groups=True) as lab, undisturbed_writer(lab):
        before = control_pids(lab)
        check_refusals(lab)

        shell(lab, *CREATE)
        create_table(lab, FIRST)
        lab.wait_redundant()
        replica = next(i["node"] for i in group(lab)["instances"] if i["role"] == "replica")
        assert len(group(lab)["instances"]) == 2
        assert shop(lab, "SELECT 1", replica) == "", "the replica's port is not fenced"

        shell(lab, "vip", "add", SECOND, "shop")
        shell(lab, "vip", "remove", FIRST)
        wait_rows(lab, SECOND)
        assert all(FIRST not in lab.run("exec", host, "ip", "address").stdout for host in lab.data_hosts)
        shell(lab, "vip", "add", FIRST, "main")
        wait_for("main at its second VIP", lambda: lab.psql(FIRST, "SELECT 1", check=False) == "1")
        shell(lab, "vip", "remove", FIRST)
        for host in lab.hosts:
            wait_for("the certificate of " + host, lambda h=host: certified(lab, h) == [lab.vip, SECOND], every=0.3)

        shell(lab, "group", "remove", "shop")
        assert group(lab) is None
        for host in lab.data_hosts:
            wait_gone(lab, host)
        assert control_pids(lab) == before


@pytest.mark.long
def test_a_removed_group_is_adopted_again_on_another_port_and_fails_over():
    with Lab(nodes=3, more_groups=True) as lab, undisturbed_writer(lab):
        shell(lab, "vip", "add", THIRD, "leader")
        generation = lab.status()["generation"]
        shell(lab, *CREATE, "n2")
        create_table(lab, FIRST)
        lab.wait_redundant()
        shell(lab, "group", "edit-config", "shop", "--set", "work_mem=7MB")
        shell(lab, "group", "switchover", "shop", "--to", "n3")
        lab.wait_redundant()
        assert "its last primary was n3" in json.loads(shell(lab, "-f", "json", "group", "remove", "shop"))["text"]
        shell(lab, "group", "create", "shop", "--port", "5441", "--vip", SECOND)
        wait_rows(lab, SECOND, "5441")
        lab.wait_redundant()
        assert group(lab)["primary"] == "n3" and shop(lab, "SHOW work_mem", SECOND, "5441") == "7MB"
        assert lab.status()["generation"] == generation, "the leader's VIP was interrupted"

        lab.signal(int(pathlib.Path(lab.dir, "n3/groups/shop/postmaster.pid").read_text(encoding="ascii").split()[0]))
        wait_for("another primary", lambda: group(lab)["primary"] != "n3")
        wait_rows(lab, SECOND, "5441")
        shell(lab, "vip", "remove", THIRD)
        assert all(THIRD not in lab.run("exec", host, "ip", "address").stdout for host in lab.hosts)


def conflicts(lab):
    return " ".join(n["catalog"]["conflict"] for n in lab.status().get("nodes", []))


@pytest.mark.long
def test_a_node_that_was_away_catches_up():
    with Lab(nodes=3, more_groups=True) as lab:
        lab.hand_over("n1")
        lab.crash("n3")
        wait_for("n2 to be synchronous", lambda: [i["node"] for i in lab.group().get("instances", []) if i["sync"]] == ["n2"])
        with undisturbed_writer(lab):
            shell(lab, *CREATE, "n1")
            create_table(lab, FIRST)
            shell(lab, "vip", "add", SECOND, "shop")
            lab.start("n3")
            wait_for("three instances", lambda: len((group(lab) or {}).get("instances", [])) == 3 and not incomplete(lab.status()), every=0.3)
            shell(lab, "group", "switchover", "shop", "--to", "n3")
            wait_rows(lab, SECOND)
            lab.wait_redundant()

        for host in lab.hosts:
            lab.crash(host)
        lab.run("exec", "n3", "nft", "flush", "ruleset")
        lab.start("n3")  # alone: it knows the group from its own disk
        wait_for("the fence", lambda: PORT in lab.run("exec", "n3", "nft", "list", "ruleset").stdout and SECOND in fence(lab, "n3"))
        wait_for("the group's mha-dbd", pathlib.Path(lab.dir, "n3/run/dbd-shop.sock").exists)
        lab.start("n1")
        lab.start("n2")
        lab.wait_redundant()

        lab.crash("n3")
        wait_for("a new leader", lambda: lab.status().get("quorum"))
        shell(lab, "group", "remove", "shop")
        shell(lab, "vip", "remove", lab.vip)
        lab.crash("n1")
        lab.crash("n2")
        lab.start("n3")
        lab.start("n2")
        wait_gone(lab, "n3")
        wait_for("the status to name the stale line", lambda: "mha-shell vip add %s main" % lab.vip in conflicts(lab))
        done = lab.run("exec", "n3", "mhad", "--config", lab.dir + "/n3/node.yaml", "--check", check=False)
        assert done.returncode == 78 and "mha-shell vip add %s main" % lab.vip in done.stderr


@pytest.mark.long
def test_a_new_node_needs_only_engines():
    with Lab(nodes=2, more_groups=True) as lab:
        lab.add("n3")
        lab.crash("n3")
        path = pathlib.Path(lab.dir, "n3/node.yaml")
        path.write_text(path.read_text(encoding="utf-8").partition("\nvips:")[0] + "\n", encoding="utf-8")
        lab.start("n3")
        lab.join("n3")
        wait_for("three instances", lambda: len(lab.group().get("instances", [])) == 3)
        lab.hand_over("n3")
        assert lab.psql(lab.vip, "SHOW data_directory", user="postgres") == lab.dir + "/n3/groups/main"


def log_count(lab, host, text):
    return pathlib.Path(lab.dir, host, "log/mhad.log").read_text(encoding="utf-8", errors="replace").count(text)


def interrupt(lab, words, text, is_done):
    """Runs the command, and kills the leader's control process when its log gets the text; "" means at once."""
    leader = lab.status()["leader"]
    victim, seen = lab.children_of_program(leader, "mhad")[0], log_count(lab, leader, text)
    command, env = lab.shortcut(["exec", leader, "mha-shell", "-y", "--no-wait", *words])
    with subprocess.Popen(command, env=env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        wait_for("the log to say " + text, lambda: not text or log_count(lab, leader, text) > seen, every=0.005)
        lab.signal(victim)

    def has_worked():
        status = lab.status()
        if status.get("quorum") and not is_done(status):
            lab.shell("n1", "-y", "--no-wait", *words, check=False)
        return status.get("quorum") and is_done(status) and all(n["catalog"]["applied"] for n in status["nodes"]) and not incomplete(status)
    wait_for("%s to complete" % " ".join(words), has_worked, 180, 0.3)


def owners(status):
    return {v["address"]: v["owner"] for v in status["vips"]}


def has_shop(status):
    found = any(g["name"] == "shop" for g in status["groups"])
    assert found == (FIRST in owners(status)), "the change is half made"
    return found


@pytest.mark.long
def test_the_leader_is_killed_at_each_step():
    """An error or a longer pause would mean that main's lease was lost."""
    with Lab(nodes=3, more_groups=True) as lab, undisturbed_writer(lab):
        for created, removed in (("", ""), ("created group shop", "removed group shop"), ("starting its instance", "stopping its instance")):
            interrupt(lab, CREATE, created, has_shop)
            create_table(lab, FIRST)
            if created == "":
                interrupt(lab, ("vip", "add", SECOND, "shop"), "added VIP", lambda status: SECOND in owners(status))
                wait_rows(lab, SECOND)
                interrupt(lab, ("vip", "remove", SECOND), "removed VIP", lambda status: SECOND not in owners(status))
            interrupt(lab, ("group", "remove", "shop"), removed, lambda status: not has_shop(status))
            for host in lab.hosts:
                wait_gone(lab, host)
