"""Each kind of credential and each way to lose it, on each port, with both kinds of CA."""

import json
import shutil
import subprocess

import pytest

import nodecerts
from access import ADMIN, CAS, CLIENT, MEMBER, MONITOR, NOTHING, READER, Credential, Site, ask, check, new_token, wait_settled
from lab import wait_for
from limits import assert_promise, known_limit
from volume import Volume

pytestmark = pytest.mark.seconds(600)


@pytest.fixture(name="site", params=CAS)
def site_with_either_ca(request):
    with Site(request.param) as site:
        yield site


def row_of(node, credential):
    return next((row for row in node.certs() if "serial=" + row["serial"].upper() == credential.serial), None)


def psql(node, *statements):
    command = ["psql", "-XqAt", "-h", node.dir / "run", "-p", str(node.peer_port + 2), "-d", "config"]
    return subprocess.run(command + ["-c" + sql for sql in statements], capture_output=True, text=True, timeout=60, check=False).stdout


def fill_disk(site, node, leader):
    """Returns when the node's store has stopped following. Raft has allocated some of its log in advance."""
    node.stop()
    volume = Volume(str(node.dir / "state"), "200M")
    site.callback(volume.remove)
    site.callback(node.stop)
    node.start()
    wait_for("the node", lambda: node.name in node.online())
    psql(leader, "CREATE TABLE t (b text)")
    volume.eat()

    def is_behind():
        written = psql(leader, "INSERT INTO t VALUES (repeat('x', 1000000))", "SELECT count(*) FROM t")
        return int(written or 0) > int(psql(node, "SET mha.read_consistency = 'stale'", "SELECT count(*) FROM t") or 0) + 10
    wait_for("a stale store", is_behind)
    with open(node.dir / "state/ballast", "ab", buffering=0) as ballast, pytest.raises(OSError):
        for _ in range(100000):  # the last blocks would hold a small file
            ballast.write(bytes(512))
    return volume


def lost_history(site, node):
    """What a single node issues after a snapshot that is then restored. A clone's credentials are no different."""
    node.stop()
    snapshot = shutil.copytree(node.dir / "state", site.new_path())
    node.start()
    wait_settled([node])
    guest = site.join(node, 9)
    rows = {"token of a lost history": (new_token(node, "lost", "admin"), NOTHING),
            "administrator of a lost history": (site.admin(node, "lost"), ADMIN if site.company else NOTHING),
            "node of a lost history": (site.certificate_of(guest), MONITOR if site.company else NOTHING)}
    guest.stop()
    node.stop()
    shutil.rmtree(node.dir / "state")
    snapshot.rename(node.dir / "state")
    node.start()
    wait_settled([node])
    return rows


def replaced_host(site, leader, number):
    """Removes a host that has had two certificates. With the cluster's CA, it signs the second itself, which leaves no row."""
    old = site.join(leader, number)
    first = site.certificate_of(old)
    if site.company:
        site.issue(old.name).pem.replace(old.dir.parent / "own.pem")
        wait_for("the renewal's row", lambda: row_of(leader, site.certificate_of(old)))
    old.stop()
    leader.shell("-y", "node", "remove", old.name)
    assert site.company or old.renew().returncode == 0
    return {"replaced host": (first, NOTHING), "replaced host, renewed": (site.certificate_of(old), NOTHING)}


def outsiders(site):
    other = nodecerts.Authority(site.new_path(), "Other")
    rows = {"no credential": (Credential(), NOTHING), "node of another CA": (site.keep(*other.issue("n2", CLIENT)[1:]), NOTHING)}
    if site.company:
        rows |= {"laptop or load balancer": (site.issue("laptop-17"), MONITOR),
                 "monitor with a long name": (site.issue("prometheus-01.monitoring.db.example.com"), MONITOR),
                 "database server": (site.issue("n2", "mha4rdb-server"), NOTHING),
                 "administrator with a node's name": (site.issue("n2", "mha4rdb-admin"), ADMIN),
                 "administrator with a long name": (site.issue("annabel.featherstonehaugh@db.example.com", "mha4rdb-admin"), ADMIN),
                 "expired administrator": (site.keep(*site.company.issue("eve", CLIENT, "mha4rdb-admin", "-1")[1:]), NOTHING)}
    return rows


def after_restore(site, table):
    """Tokens and the cluster's own CA are gone. Certificates of the company's CA stay as they were, but for the old members."""
    if not site.company:
        return {name: (credential, NOTHING) for name, (credential, _) in table.items()}
    return {name: (credential, NOTHING if credential.token else opened - (MEMBER - MONITOR)) for name, (credential, opened) in table.items()}


@pytest.mark.lab
@pytest.mark.long
def test_each_credential_opens_exactly_what_it_should(site):
    first, = site.cluster(1)
    table = outsiders(site) | lost_history(site, first) | replaced_host(site, first, 2)
    nodes = [first, site.join(first, 2), site.join(first, 3)]
    wait_settled(nodes)
    leader_name = ask(first, "cluster", "status")["leader"]
    leader, follower, stale = sorted(nodes, key=lambda node: node.name != leader_name)
    spare = site.certificate_of(follower)
    if site.company:
        spare = site.issue(follower.name)
    else:
        leader.shell("cert", "rotate", follower.name)
        wait_for("the rotation", lambda: row_of(leader, spare)["revoked"])
    table |= {"member": (site.certificate_of(follower), MEMBER),
              "administrator": (site.admin(leader, "ann"), ADMIN),
              "read token": (new_token(leader, "grafana", "read"), READER),
              "expired token": (new_token(leader, "brief", "admin", "--ttl", "1s"), NOTHING)}
    bob = site.admin(leader, "bob")
    to_lose = {"revoked administrator": (bob, ADMIN),
               "dropped token": (new_token(leader, "dropped", "admin"), ADMIN),
               "replaced token": (new_token(leader, "deploy", "admin"), ADMIN)}
    volume = fill_disk(site, stale, leader)
    check(to_lose, nodes)
    wait_for("the administrator's row", lambda: row_of(leader, bob))

    assert ask(leader, "token", "drop", "dropped")["unconfirmed"] == []
    table |= {"new token": (new_token(leader, "deploy", "admin"), ADMIN), "new administrator": (site.admin(leader, "cy"), ADMIN)}
    assert ask(leader, "cert", "revoke", bob.serial)["unconfirmed"] == [{"node": stale.name, "port": site.port + 1}]
    assert f"{stale.name} port {site.port + 1}" in leader.shell("-y", "cert", "revoke", spare.serial).stderr
    table |= {name: (credential, NOTHING) for name, (credential, _) in to_lose.items()}
    revoked_node = {"revoked node": (spare, NOTHING)}
    check(table | revoked_node, [leader, follower])
    check(table, [stale])
    check(revoked_node, [stale], unconfirmed={"raft", "sql"})
    site.join(leader, 4).stop()
    assert f"the Raft port of {stale.name} may accept n4" in leader.shell("-y", "node", "remove", "n4").stderr
    volume.clear()
    wait_for("the revocation on the Raft port", lambda: not spare.opens(stale))

    backup = ask(leader, "store", "backup")["path"]
    for node in nodes:
        node.stop()
    restored = site.host(5)
    restored.shell("-y", "cluster", "init", "--restore", backup)
    wait_settled([restored])
    check(after_restore(site, table | revoked_node), [restored])


def test_a_revocation_has_taken_effect_when_it_returns(site):
    nodes = n1, n2 = site.cluster(2)
    ann, token = site.admin(n1, "ann"), new_token(n1, "deploy", "admin")
    check({"administrator": (ann, ADMIN), "token": (token, ADMIN)} | outsiders(site), nodes)
    assert ann.http(n2, "/v1/certs/revoke", {"serial": ann.serial}) == 200
    assert token.http(n2, "/v1/tokens/drop", {"name": "deploy"}) == 200
    check({"administrator": (ann, NOTHING), "token": (token, NOTHING)}, nodes)
    n2.stop()
    said = n1.shell("-y", "cert", "revoke", "00:AB:CD").stderr
    assert "no record" in said and f"on n2 port {site.port}, n2 port {site.port + 1}:" in said


def test_the_store_decides_a_change_when_every_cached_list_is_outdated(site):
    nodes = n1, _ = site.cluster(2)
    ann, token = site.admin(n1, "ann"), new_token(n1, "deploy", "admin")
    check({"administrator": (ann, ADMIN), "token": (token, ADMIN)}, nodes)
    wait_for("the administrator's row", lambda: row_of(n1, ann))
    other_key = "UPDATE policy SET value = 'other' WHERE name GLOB 'fingerprint:*'"
    revocation = "UPDATE certificate SET revoked_at = 1 WHERE name = 'ann'"
    subprocess.run(["psql", "-X", f"host={n1.dir}/run port={site.port + 2} dbname=mha application_name=mha-control",
                    "-c", "DELETE FROM secret_token; " + (revocation if site.company else other_key)], check=True)
    for node in nodes:
        assert not (ann.opens(node) | token.opens(node)) & {"change", "node change"}


@pytest.mark.long
def test_without_a_leader_monitoring_works_and_only_root_changes_anything(site):
    n1, n2 = site.cluster(2)
    credentials = site.admin(n1, "ann"), new_token(n1, "deploy", "admin")
    n1.stop()
    wait_for("no leader", lambda: not n2.online())
    for credential in credentials:
        assert credential.opens(n2) == MONITOR | {"support"}
        assert credential.http(n2, "/v1/status") == 503
    n2.shell("node", "log-level", "n2", "debug")


@pytest.mark.long
def test_a_node_that_has_missed_a_revocation_answers_reads_until_it_is_reconnected():
    """docs/limits.md#revocation-on-unreachable-nodes"""
    with Site(CAS[0]) as site:
        n1, n2 = site.cluster(2)
        token = new_token(n1, "grafana", "read")
        check({"token": (token, READER)}, [n2])
        n2.stop()
        assert "n2" in str(ask(n1, "token", "drop", "grafana")["unconfirmed"])
        n1.stop()
        n2.start()
        wait_for("the node", lambda: n2.shell("node", "log-level", "n2", "info", check=False).returncode == 0)
        assert token.opens(n2) == MONITOR
        n1.start()
        wait_for("the revocation", lambda: token.opens(n2) == NOTHING)


@pytest.mark.long
@known_limit("docs/limits.md#members-and-the-ca-key")
def test_a_disk_opens_nothing_after_its_certificate_was_revoked():
    with Site(CAS[0]) as site:
        n1, n2 = site.cluster(2)
        n2.stop()
        revoked = site.certificate_of(n2)
        ask(n1, "cert", "revoke", revoked.serial)
        check({"revoked node": (revoked, NOTHING)}, [n1])
        n2.renew()
        opened = site.certificate_of(n2).opens(n1)
    assert_promise(opened == NOTHING, opened)


@pytest.mark.long
def test_a_node_forms_a_quorum_with_those_that_joined_while_it_was_off(site):
    n1, n2, n3 = site.cluster(3)
    n3.stop()
    n4 = site.join(n1, 4)
    n5 = site.join(n1, 5)

    def are_all_voters():
        done = n1.shell("-f", "json", "cluster", "status", check=False)
        return done.returncode == 0 and all(node["role"] == "voter" for node in json.loads(done.stdout)["nodes"])
    wait_for("five voters", are_all_voters)
    n1.stop()
    n2.stop()
    if site.company:  # the manual's step: a company's certificate proves no join
        shutil.copy(n4.dir / "state/roster/nodes.json", n3.dir / "state/roster")
    n3.start()
    wait_settled([n3, n4, n5])


@pytest.mark.long
def test_a_host_joins_again_with_its_company_certificate_after_a_removal_or_recovery():
    with Site("company") as site:
        n1, n2 = site.cluster(2)
        certificate = site.certificate_of(n2)
        n2.stop()
        n1.stop()
        n1.start()  # this leader has not seen the certificate
        wait_settled([n1])
        assert "cert revoke" in n1.shell("-y", "node", "remove", "n2").stderr
        wait_for("the refusal", lambda: certificate.opens(n1) <= {"link"})
        assert row_of(n1, certificate)["revoked"]
        n2 = site.join(n1, 2, certificate)
        n2.stop()
        n1.stop()
        subprocess.run([n1.programs + "/mhad", "recover", "--config", n1.config, "--yes-i-know-the-cluster", "t"], check=True)
        n1.start()
        wait_settled([n1])
        site.join(n1, 2, certificate)
        check({"member": (certificate, MEMBER)}, [n1])


def test_a_node_that_restarts_without_a_quorum_knows_the_tokens():
    with Site("managed") as site:
        n1, n2 = site.cluster(2)
        kept, dropped = new_token(n1, "kept", "read"), new_token(n1, "dropped", "read")
        assert ask(n1, "token", "drop", "dropped")["unconfirmed"] == []
        n2.stop()
        n1.stop()
        n2.start()
        wait_for("the store", lambda: psql(n2, "SHOW mha.node"))
        assert [token.http(n2, "/metrics") for token in (kept, dropped, kept)] == [200, 401, 200]


@pytest.mark.long
def test_lost_hosts_stay_out_when_a_restored_cluster_uses_their_names():
    with Site("company") as site:
        old = n1, _ = site.cluster(2)
        lost = [site.certificate_of(node) for node in old]
        ann = site.admin(n1, "ann")
        assert ann.http(n1, "/v1/status") == 200
        wait_for("the rows", lambda: all(row_of(n1, credential) for credential in (ann, *lost)))
        backup = ask(n1, "store", "backup")["path"]
        for node in old:
            node.stop()
        n1 = site.host(1)
        n1.shell("-y", "cluster", "init", "--restore", backup)
        wait_settled([n1])
        assert row_of(n1, ann) and row_of(n1, lost[1])
        n2 = site.join(n1, 2)
        check({"old n1": (lost[0], NOTHING), "old n2": (lost[1], NOTHING), "administrator": (ann, ADMIN)}, [n1, n2])


def renew(site, node):
    """Returns when both ports use the new certificate."""
    if site.company:
        site.issue(node.name).pem.replace(node.dir.parent / "own.pem")
    else:
        node.shell("cert", "rotate", node.name)
    wait_for("the renewal", lambda: node.log.read_text().count("using certificate") >= 2)


@pytest.mark.long
def test_a_join_revokes_no_serial_that_another_member_uses():
    with Site("company") as site:
        n1, = site.cluster(1)
        counter = site.dir / "ca/ca.srl"
        counter.write_text("10\n")
        site.join(n1, 2).stop()
        counter.write_text("10\n")  # as with a new CA
        renew(site, n1)
        n1.shell("-y", "node", "remove", "n2")
        n2 = site.join(n1, 2)
        check({"member": (site.certificate_of(n1), MEMBER)}, [n2])


@pytest.mark.long
def test_a_follower_revokes_the_certificate_that_its_link_was_opened_with(site):
    nodes = _, n2 = site.cluster(2)
    for node in nodes:
        old = site.certificate_of(node)
        renew(site, node)
        if site.company:
            wait_for("the new row", lambda node=node: row_of(node, site.certificate_of(node)))
        else:
            wait_for("the rotation", lambda old=old: row_of(n2, old)["revoked"])
        assert ask(n2, "cert", "revoke", old.serial)["unconfirmed"] == []
        check({"replaced": (old, NOTHING)}, nodes)


@pytest.mark.long
def test_a_revoked_certificate_file_is_refused_and_reported():
    with Site("company") as site:
        n1, = site.cluster(1)
        first, second = site.issue("n1"), site.issue("n2")
        n1.shell("-y", "cert", "revoke", first.serial)
        first.pem.replace(n1.dir.parent / "own.pem")
        wait_for("the health reason", lambda: "has been revoked" in n1.shell("cluster", "status").stdout)
        done = subprocess.run([n1.programs + "/mhad", "--check", "--config", n1.config], capture_output=True, text=True, check=False)
        assert done.returncode != 0 and "has been revoked" in done.stderr
        assert ask(n1, "cert", "revoke", second.serial)["unconfirmed"] == []
        assert "is revoked (`mha-shell cert show`)" in site.host(2, second).join(n1.invite("n2")).stderr
        wait_settled([n1, site.join(n1, 3)])
