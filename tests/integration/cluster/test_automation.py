"""docs/automation.md: set-up with a shared secret, --if-not-exists, and the Ansible playbook."""

import hashlib
import json
import pathlib
import re
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest

from guide import hand_over, status
from lab import REPO, incomplete, wait_for
from limits import assert_promise, known_limit
from playbook import Playbook
from shared_secret import FILE, INIT, JOIN, SECRET, bare_hosts, expect, save  # noqa: F401

pytestmark = pytest.mark.lab
USAGE, UNREACHABLE, REFUSED = 2, 3, 5
PAGE = pathlib.Path(REPO, "docs/automation.md").read_text()


def post(host, path, **body):
    return json.loads(host.run("curl", "-s", "--unix-socket", "/run/mha4rdb/api.sock", "--json", json.dumps(body), "localhost" + path))


def changes(host):
    """The requests that have succeeded."""
    return host.run("mha-shell", "-d", "mha", "sql", "-c", "SELECT action FROM audit WHERE status = 200")


def stop_mhad(host):
    host.run("sh", "-c", "pid=$(cat /run/mha4rdb/mhad.lock); kill $pid; while [ -d /proc/$pid ]; do sleep 0.2; done")


def add_names(host):
    host.run("tee", "-a", "/etc/hosts", text="10.77.0.12 n2 n2.example.com\n10.77.0.13 n3 n4 n5\n")


def wait_redundant(host):
    def check():
        seen = json.loads(host.call("mha-shell", "-f", "json", "cluster", "status").stdout or "{}")
        return not incomplete(seen) and seen
    return wait_for("a healthy cluster", check, 120, every=0.5)


def test_weak_secrets_and_wrong_options_are_refused(boot):
    n1 = boot(1)
    init = f"{INIT} --secret-file {FILE}"
    for command, reason in [(init, "--hosts"), (INIT + " --hosts n2", "--secret-file"), (init + " --hosts 10.77.0.12", "node names"),
                            (init + " --hosts n2:voter", "node names"), (JOIN + ".missing", "No such file"), (JOIN + " n2", "first host"),
                            (init + " --hosts n2=", "NAME=ADDRESS"), (init + " --hosts n2=10.77.0.12:arbiter", "NAME=ADDRESS")]:
        expect(n1, command, USAGE, reason)
    for weak in ["", SECRET[:31], "a" * 64, "Password1" * 8, "0123456789abcdefghijklmnopqrstuvwxyz", "please-change-this-secret-before-you-ship",
                 f"# {SECRET}\nchangeme\n"]:
        save(n1, weak.encode())
        expect(n1, init + " --hosts n2", USAGE, "too weak")
        expect(n1, JOIN, USAGE, "too weak")
    save(n1, f"{SECRET} # for the office\n".encode())
    expect(n1, init + " --hosts n2", USAGE, "a comment")
    for content in bytes.fromhex(SECRET), SECRET.encode() * 64:
        save(n1, content)
        expect(n1, JOIN, USAGE, "ASCII text")
    expect(n1, "test ! -e /etc/mha4rdb")


@pytest.mark.long
def test_the_secret_authenticates_both_sides_and_admits_each_name_once(boot):
    n1, n2, n3 = boot(1), boot(2), boot(3)
    init = f"{INIT} --secret-file {FILE} --hosts 'n1, N2.example.com, n4:arbiter, n5'"
    add_names(n1)
    expect(n2, JOIN + " --timeout 1s", UNREACHABLE, "waiting for 10.77.0.11")
    assert "mha1." not in expect(n1, init).stdout
    found = post(n1, "/v1/join", lookup="n2")
    salt = "mha4rdb join\n{cluster}\n{uuid}\n{ca}\nn2\ndata".format(**found)
    assert found["proof"] == hashlib.pbkdf2_hmac("sha512", SECRET.encode(), salt.encode(), 210000, 16).hex(), "the proof covers the CA"
    save(n2, SECRET[::-1].encode())
    expect(n2, JOIN, REFUSED, "10.77.0.11:7400 is not trusted")
    expect(n2, "test ! -e /etc/mha4rdb")
    # The role is compared after the cluster has accepted the token.
    for content in [f"{SECRET}\r\n".encode("utf-8-sig"), f"{SECRET}\r\n".encode("utf-16"), SECRET.encode("utf-16-be"),
                    f"# clé\r\r {SECRET[:40]}\n{SECRET[40:]}\u00a0\t\n\n".encode()]:
        save(n2, content)
        expect(n2, JOIN + " --role arbiter", USAGE, "is for role data")
    expect(n2, JOIN)
    expect(n2, JOIN.replace(".11", ".13"), REFUSED, "already a member")
    expect(n1, "mha-shell node add n5 --ttl 1s")
    for name in "n1", "n2", "n3", "n5":
        expect(n3, f"{JOIN} --name {name} --timeout 1s", REFUSED, f'does not expect a node "{name}"')
    expect(n1, "mha-shell -y node remove n2")
    expect(n1, init)
    expect(n3, JOIN + " --name n2 --timeout 1s", REFUSED, "does not expect")
    assert post(n1, "/v1/nodes", name="n2", proof="0" * 32, hash="0" * 64).get("error") == "exists"
    assert "n4 (arbiter)" in expect(n3, JOIN + " --name n4").stdout
    for host in n1, n2, n3:
        expect(host, f"grep -r {SECRET[:32]} /etc/mha4rdb /var/lib /var/log", 1)


@pytest.mark.long
def test_one_script_on_all_hosts(boot):
    script = re.search(r"```sh\n(.*?)```", PAGE, re.S)[1].replace("mhad init", "mhad init --profile relaxed")
    hosts = [boot(2), boot(3)]
    with ThreadPoolExecutor() as pool:
        early = [pool.submit(expect, host, f"bash -o pipefail -c {shlex.quote(f'({script}) 2>&1 | tee /run/said')}") for host in hosts]
        wait_for("both to wait", lambda: all("waiting for" in host.run("cat", "/run/said", check=False) for host in hosts))
        hosts.append(boot(1))
        expect(hosts[2], script)
        for join in early:
            join.result()
        wait_for("a healthy cluster", lambda: not incomplete(status(hosts[0])), 120)
        assert len(status(hosts[0])["groups"][0]["instances"]) == 3
        before = changes(hosts[0])
        list(pool.map(expect, hosts, [script] * 3))
        assert changes(hosts[0]) == before
        for command in "token add page", "user add app", "vip add 10.77.0.101 main":
            results = pool.map(expect, hosts, [f"mha-shell {command} --if-not-exists"] * 3)
            assert sum("nothing was changed" in done.stderr for done in results) == 2, command


def test_init_creates_no_cluster_beside_that_of_a_named_host(boot):
    n1, n2 = boot(1), boot(2)
    expect(n2, INIT)
    add_names(n1)
    for hosts in "n1,N2.example.com", "n9,n2:arbiter=10.77.0.12":
        expect(n1, f"{INIT} --secret-file {FILE} --hosts {hosts}", REFUSED, "`mha-shell node add n1`")
    expect(n1, "test ! -e /etc/mha4rdb")


@pytest.mark.long
def test_a_booting_host_is_awaited_and_a_second_cluster_is_reported(boot):
    n1, n2 = boot(1), boot(2)
    init = f"{INIT} --secret-file {FILE} --hosts n2=10.77.0.12"
    expect(n2, INIT + " && ip link set eth0 down")
    with ThreadPoolExecutor() as pool:
        refusal = pool.submit(expect, n1, init + " 2>/run/said", REFUSED)
        wait_for("init to wait", lambda: "waiting for 10.77.0.12" in n1.run("cat", "/run/said", check=False))
        expect(n2, "ip link set eth0 up")
        refusal.result()
    expect(n2, "ip link set eth0 down")
    expect(n1, INIT)
    expect(n2, "ip link set eth0 up")
    wait_for("the link", lambda: n1.call("curl", "-k", "https://10.77.0.12:7400").returncode == 0)
    expect(n1, init, REFUSED, "belongs to another one")
    expect(n2, JOIN, REFUSED, "belongs to another one")
    token = post(n1, "/v1/nodes", name="n2")["token"]
    expect(n2, f"mhad join {token}", REFUSED, "the join token is for another one")
    stop_mhad(n1)
    expect(n1, "mv /etc/mha4rdb /srv/etc && mv /var/lib/mha4rdb /srv/state")
    expect(n1, "mhad join " + post(n2, "/v1/nodes", name="n1")["token"])
    expect(n1, init)


def test_init_creates_no_cluster_while_it_cannot_ask_a_named_host(boot):
    n1, _ = boot(1), boot(2)
    init = f"{INIT} --secret-file {FILE} --hosts n2=10.77.0.12"
    expect(n1, init + ",n3=10.77.0.13 --timeout 1s", UNREACHABLE, "10.77.0.13, which may already have a cluster: its port 7400 is unreachable")
    expect(n1, init + ",n3 --timeout 1s", UNREACHABLE, "write n3=ADDRESS in --hosts")
    expect(n1, "test ! -e /etc/mha4rdb")
    assert "waiting for 10.77.0.12" not in expect(n1, init).stderr


@pytest.mark.long
def test_a_reinstalled_host_creates_no_cluster_while_mhad_is_stopped_on_a_data_node(boot):
    n1, n2 = boot(1), boot(2)
    init = f"mhad init --profile relaxed --vip 10.77.0.100 --engine postgresql --secret-file {FILE} --hosts n2=10.77.0.12"
    expect(n1, init)
    expect(n2, JOIN)
    for host in n2, n1:
        stop_mhad(host)
    expect(n1, "ip link set eth0 down")
    n1 = boot(1)
    expect(n1, init + " --timeout 1s", UNREACHABLE, "firewall rules of a member, but mhad is stopped")
    expect(n2, "setsid -f mhad --config /etc/mha4rdb/node.yaml >/dev/null 2>&1")
    expect(n1, init, REFUSED, "to rejoin")
    stop_mhad(n2)
    expect(n2, "mha-vipd --unload && rm -r /etc/mha4rdb /var/lib/mha4rdb")
    expect(n1, init)


@pytest.mark.long
@known_limit("docs/limits.md#a-second-cluster")
def test_a_reinstalled_host_creates_no_cluster_beside_stopped_nodes_without_firewall_rules(boot):
    n1, n2 = boot(1), boot(2)
    init = f"{INIT} --secret-file {FILE} --hosts n2=10.77.0.12"
    expect(n1, init)
    expect(n2, JOIN)
    for host in n2, n1:
        stop_mhad(host)
    expect(n1, "ip link set eth0 down")
    assert_promise(boot(1).call("sh", "-c", init + " --timeout 30s").returncode != 0, "there are two clusters")


@pytest.mark.long
@pytest.mark.parametrize("number, options, is_stopped", [
    (1, "--vip 10.77.0.100 --engine postgresql --data-dir /srv/db", True), (1, "--vip 10.77.0.100 --engine none", False),
    (2, "--vip none --engine none", False)], ids=["first-stopped", "first-serving", "second"])
def test_a_reinstalled_host_rejoins_as_advised(boot, number, options, is_stopped):
    """The names do not resolve on a reinstalled host, so the first one finds its cluster only by the VIP or by the members' connections."""
    hosts = {i: boot(i) for i in (1, 2, 3)}
    script = {1: f"mhad init --profile relaxed {options} --secret-file {FILE} --hosts n2,n3", 2: JOIN, 3: JOIN}

    def run_script():
        for i, host in hosts.items():
            expect(host, script[i] + " --timeout 60s")

    add_names(hosts[1])
    run_script()
    wait_redundant(hosts[3])
    if is_stopped:
        expect(hosts[3], "mha-shell -y cluster stop")
        run_script()
    expect(hosts[number], "ip link set eth0 down")
    hosts[number].process.kill()
    hosts[number] = boot(number)
    wait_for("a leader", lambda: hosts[3].call("mha-shell", "node", "list").returncode == 0)
    advice = expect(hosts[number], script[number], REFUSED, "to rejoin").stderr.split("to rejoin")[1]
    expect(hosts[number], "test ! -e /etc/mha4rdb")
    *on_member, join = re.findall("`(.*?)`", advice)
    said = "".join(expect(hosts[3], command + " -y").stdout for command in on_member)
    expect(hosts[number], join.replace("TOKEN", re.search(r"mha1\.\S+", said)[0]))
    assert len(wait_redundant(hosts[number])["nodes"]) == 3
    before = changes(hosts[3])
    run_script()
    assert changes(hosts[3]) == before


@pytest.mark.long
@pytest.mark.parametrize("number, options", [(1, f"--secret-file {FILE} --hosts n2"), (2, "")], ids=["names", "no hosts"])
def test_init_notices_members_that_have_its_old_mac_address(boot, number, options):
    hosts = {i: boot(i) for i in (1, 2)}
    expect(hosts[1], f"{INIT} --secret-file {FILE} --hosts n2=10.77.0.12")
    expect(hosts[2], JOIN)
    stop_mhad(hosts[number])
    expect(hosts[number], "ip link set eth0 down")
    expect(boot(number), f"{INIT} {options}", REFUSED, "to rejoin")


@pytest.mark.long
def test_init_puts_nothing_empty_in_the_place_of_an_interrupted_rebuild(boot):
    """The rebuild's copy of the backup is the sign, both before and after it has restored the store."""
    n1, init = boot(1), "mhad init --profile relaxed --vip 10.77.0.100 --engine postgresql"
    interrupt = "touch /var/lib/mha4rdb/rebuild.mhabackup"
    expect(n1, f"{init} && mha-shell -y group remove main && {interrupt}")
    expect(n1, init, REFUSED, "`mhad init --from` has not finished")
    assert status(n1)["groups"] == []
    stop_mhad(n1)
    expect(n1, f"rm -r /var/lib/mha4rdb/* /var/lib/postgresql/mha/* && {interrupt}")
    expect(n1, init, REFUSED, "`mhad init --from` has not finished")
    expect(n1, f"rm /var/lib/mha4rdb/rebuild.mhabackup && {init}")


@pytest.mark.long
def test_a_removed_host_is_told_how_to_return(boot):
    n1, n2 = boot(1), boot(2)
    expect(n1, f"{INIT} --secret-file {FILE} --hosts n2=10.77.0.12")
    expect(n2, JOIN)
    expect(n1, "mha-shell -y node remove n2")
    wait_for("n2 to stop", lambda: n2.call("pidof", "mhad").returncode != 0)
    with_token = "mhad join " + post(n1, "/v1/nodes", name="n2")["token"]
    for command in JOIN, INIT, with_token:
        expect(n2, command + " --timeout 5s", REFUSED, "n2 was removed")
    expect(n2, f"rm -r /var/lib/mha4rdb/* && {with_token} --timeout 60s && {JOIN}")


@pytest.mark.long
def test_the_check_tells_a_member_at_the_vip_from_another_machine(boot):
    n1, n2, other = boot(1), boot(2), boot(3)
    expect(n1, f"mhad init --profile relaxed --vip 10.77.0.100 --engine postgresql --secret-file {FILE} --hosts n2=10.77.0.12")
    expect(n2, JOIN + " && mhad --check")
    expect(other, "ip address add 10.77.0.100/24 dev eth0")
    for verb, host in ("stop", n1), ("start", n2):
        expect(host, f"mha-shell -y cluster {verb} && ! mhad --check", 0, "could not be raised: another machine")


@pytest.mark.long
def test_commands_can_be_repeated(boot):
    n1 = boot(1)
    expect(n1, "mhad init --profile relaxed --vip 10.77.0.100 --engine postgresql && install -d -m 1777 /srv/backup")

    def shell(command, code=0, reason=""):
        return expect(n1, "RESTIC_PASSWORD=a-long-password mha-shell " + command, code, reason)

    refusing = ["group create shop --engine postgresql --port 5440 --vip 10.77.0.102", "vip add 10.77.0.101 main", "user add App"]
    replacing = ["token add page --role operate", "cert issue ann --out /srv/ann", "backup init /srv/backup/ --no-wait",
                 "alert rule lag 'mha_replica_lag_bytes > 16MB for 2m critical'", "alert sink log syslog"]
    assert "revokes" not in shell("token add brief --ttl 1s").stderr
    for command in refusing + replacing:
        assert "nothing was changed" not in shell(command + " --if-not-exists").stderr
    refusing += ["cluster init", "node add N1"]
    before = changes(n1)
    for command in refusing + replacing:
        assert shell(command + " --if-not-exists", 0, "nothing was changed").stdout == ""
        assert json.loads(shell(command + " --if-not-exists -f json").stdout) == {"version": 1, "unchanged": True}
    for command in refusing:
        shell(command, REFUSED)
    for command, reason in [
        ("node add n1 --role arbiter", "role data"), ("group create shop --port 5441", "port 5440"),
        ("group create shop --engine mariadb", "engine postgresql"), ("group create shop --vip 10.77.0.100", "without the VIP"),
        ("group create new --engine postgresql --port 5442 --vip 10.77.0.100", "belongs to group:main"),
        ("vip add 10.77.0.101 replica:main", "owner group:main"), ("token add page --role admin", "role operate"), ("token add brief", "expired"),
        ("cert issue bob --out /srv/ann", "name ann"), ("backup init /srv/backup2", "go to /srv/backup"),
        ("alert rule lag 'mha_replica_lag_bytes > 1'", "16MB"), ("alert sink log command", "another target"),
    ]:
        shell(command + " --if-not-exists", REFUSED, reason)
    for command in "node add", "alert rule lag", "alert sink log", "user drop App":
        shell(command + " --if-not-exists", USAGE)
    assert post(n1, "/v1/tokens/add", name="page", role="read", if_not_exists=True).get("error") == "exists"
    assert changes(n1) == before
    shell("token add page", 0, "revokes the old API token page")
    assert "revokes" not in shell("token add other").stderr


@pytest.mark.long
def test_the_second_run_of_the_playbook_changes_nothing(boot, tmp_path):
    hosts = [boot(1), boot(2), boot(3)]
    playbook = Playbook(tmp_path, hosts)
    assert "too weak" in playbook.play("changeme", code=2)
    assert playbook.changes(SECRET) == [2, 1, 1]
    assert sorted(node["role"] for node in status(hosts[0])["nodes"]) == ["arbiter", "voter", "voter"]
    hand_over(hosts[1])
    before = changes(hosts[0])
    assert playbook.changes(SECRET) == [0, 0, 0]
    assert changes(hosts[0]) == before


# These hosts have no systemd. Like a boot, this returns before mhad has its socket.
SYSTEMCTL = """#!/bin/sh
echo "$*" >>/run/restarts
pid=$(cat /run/mha4rdb/mhad.lock); kill $pid; while [ -d /proc/$pid ]; do sleep 0.2; done
rm -f /run/mha4rdb/api.sock
(sleep 2; exec setsid mhad --config /etc/mha4rdb/node.yaml) </dev/null >>/var/log/mhad.log 2>&1 &
"""


@pytest.mark.long
def test_the_playbook_updates_the_hosts_in_turn_and_stops_when_another_fails(boot, tmp_path):
    def restarts():
        return [host.run("cat", "/run/restarts", check=False).count("restart mhad") for host in hosts]

    hosts = [boot(1), boot(2), boot(3)]
    playbook = Playbook(tmp_path, hosts, mha_reboot=False)
    del playbook.variables["mha_read_vip"]
    playbook.play(SECRET)
    for host in hosts:
        host.run("install", "/dev/stdin", "/run/programs/systemctl", text=SYSTEMCTL)
    playbook.play(SECRET, "--tags", "update")
    assert restarts() == [1, 1, 1] and not any(node["maintenance"] for node in status(hosts[0])["nodes"])

    hosts[2].run("systemctl", "reboot")
    assert hosts[2].run("mha-shell", "cluster", "check", "--wait", "--timeout", "3m").startswith("MHA OK")

    playbook.variables["mha_update_command"] = "touch /run/updating; while [ -e /run/updating ]; do sleep 0.2; done"
    with ThreadPoolExecutor() as pool:
        played = pool.submit(playbook.play, SECRET, "--tags", "update", code=2)
        try:
            wait_for("the update of n1", lambda: hosts[0].call("test", "-e", "/run/updating").returncode == 0 or played.done(), 180)
            stop_mhad(hosts[2])
        finally:
            hosts[0].run("rm", "-f", "/run/updating")
        assert "voter n3 is offline" in played.result()
    assert restarts() == [1, 1, 1] and not any(node["maintenance"] for node in status(hosts[0])["nodes"])
