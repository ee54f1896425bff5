"""Every command gives the same result on the leader and on a follower."""

import contextlib
import json
import os
import re
import tempfile

import pytest

from barehost import BareHost, Switch
from lab import REPO, incomplete, wait_for

REFUSED = 5
HOSTS = "n1,n2=10.77.0.12,n3=10.77.0.13,n4:arbiter=10.77.0.14"
INIT = f"mhad init --profile relaxed --vip 10.77.0.100 --engine postgresql --hosts {HOSTS} --secret-file $DIR/secret --timeout 60s"
JOIN = "mhad join 10.77.0.11 --secret-file $DIR/secret --timeout 60s"
SESSION = "$(mha-shell -f csv store sessions | awk -F, '/idle_session/ { print $1 }')"

# In order: a command line, a pattern of its output, and its exit status unless that is 0. The program is mha-shell unless it is mhad.
STEPS = [
    (INIT, "has 4 nodes"),
    (JOIN, "already a member"),
    ("mhad --check", ""),
    ("mhad unmanage main", "still managed", REFUSED),
    ("cluster init", "already a member", REFUSED),
    ("cluster init --if-not-exists", "nothing was changed"),
    ("cluster status", "10.77.0.100"),
    ("cluster check", "OK"),
    ("cluster topology", "n3"),
    ("cluster events --limit 500", "was initialized"),
    ("cluster set replace_after_s 777", ""),
    ("cluster policy", "777"),
    ("cluster audit", "/v1/policy"),
    ("node list", "n4"),
    ("node add n5", r"mha1\."),
    ("node add n2 --if-not-exists", "nothing was changed"),
    ("node keep n4", "not being removed", REFUSED),
    ("node move n4 10.77.0.44", "is online", REFUSED),
    ("node remove n4", "has left"),
    ("node log-level $(hostname) info", "info"),
    ("node log-level $REPLICA info", "info"),
    ("node maintenance on n1", "entered maintenance"),
    ("node maintenance off n1", "left maintenance"),
    ("sql -c 'CREATE TABLE t (i int); INSERT INTO t VALUES (42); SELECT * FROM t'", "42"),
    ("store status", "schema version"),
    ("store sessions", "idle_session"),
    ("store cancel " + SESSION, "canceled"),
    ("store terminate " + SESSION, "terminated"),
    ("store backup --to $DIR/store.backup", "verified"),
    ("store verify $DIR/store.backup", ""),
    ("store normalize apply", ""),
    ("store export -", "42"),
    ("store import - <<<'CREATE TABLE imported (i int);'", ""),
    ("history enable t 1MB", ""),
    ("history list", "1024"),
    ("history show t", "start"),
    ("history disable t", ""),
    ("history follow t", "has no history", 1),
    ("lease run job -- mha-shell lease list", "job"),
    ("lease list", ""),
    ("lease revoke none 2>&1 | cat", "none"),
    ("vip add 10.77.0.101 replica:main", ""),
    ("vip list", "10.77.0.101"),
    ("vip remove 10.77.0.101", ""),
    ("cert issue ann --out $DIR/ann", ""),
    ("cert show", "ann"),
    ("cert revoke $(openssl x509 -noout -serial -in $DIR/ann/admin.pem | cut -d= -f2)", "revoked"),
    ("cert rotate", ""),
    ("cert token n2", "is online", REFUSED),
    ("cert replace-ca --overlap 0", "step: done"),
    ("cert ca", "BEGIN CERTIFICATE"),
    ("alert rule always 'mha_node_online > 0'", ""),
    ("alert rules", "always"),
    ("alert sink log syslog", ""),
    ("alert sinks", "syslog"),
    ("alert test", "log"),
    ("alert list", "always"),
    ("alert ack $(mha-shell -f csv alert list | awk -F, '/always/ { print $1; exit }')", ""),
    ("token add page", ""),
    ("token list", "page"),
    ("token drop page", ""),
    ("user add app <<<first-password", ""),
    ("user passwd app <<<second-password", ""),
    ("user grant app admin", ""),
    ("user list", "app.*admin"),
    ("user revoke app admin", ""),
    ("user drop app", ""),
    ("group list", "main"),
    ("group edit-config main --set work_mem=7MB", ""),
    ("group edit-config main --set work_mem=9MB", ""),
    ("group show-config main", "9MB"),
    ("group diff main", "7MB"),
    ("group history main", "7MB -> 9MB"),
    ("group rollback main 1", ""),
    ("group tag main n2 priority=1", ""),
    ("group policy main drain_limit=1s", ""),
    ("group pause main", ""),
    ("group resume main", ""),
    ("group unblock main", ""),
    ("group switchover main --at +90m", ""),
    ("group cancel main", "cancel"),
    ("group switchover main", "primary is now"),
    ("group failover main", "primary is now"),
    ("group operations main", "switchover"),
    ("group reinit main $REPLICA", ""),
    ("group restart main", ""),
    ("group verify main", ""),
    ("group upgrade main --to 99 --check", "99 was not found", REFUSED),
    ("group stop main", "stopped"),
    ("group start main", ""),
    ("cluster stop", ""),
    ("cluster start", ""),
    ("backup init $DIR/repository", ""),
    ("backup set keep=9d", ""),
    ("backup create", ""),
    ("backup list", "main"),
    ("backup drill main", ""),
    ("backup cancel main", "no backup", REFUSED),
    ("restore-point create before", "is complete"),
    ("restore-point list", "before"),
    ("restore-point delete before", "deleted"),
    ("store restore --time now", ""),
    ("group restore main --latest", ""),
    ("backup password --credentials $DIR/credentials", ""),
    ("backup stop", ""),
    ("group create shop --engine postgresql --port 5440", ""),
    ("group remove shop", "removed"),
    ("doctor main", ""),
    ("support-bundle $DIR/support.tar", "support.tar"),
    ("complete 'mha-shell group pause '", "main"),
    ("version", "mha-shell"),
    ("help", "usage"),
    ("group remove main", "removed"),
    ("node remove $(hostname)", "has left"),
]
# These report what earlier steps cause in the background, so they are repeated until they match.
EVENTUAL = {"cluster check", "store sessions", "alert list"}


def test_every_command_has_a_step():
    with open(os.path.join(REPO, "shell/command.c"), encoding="utf-8") as source:
        table = source.read().split("commands[] = {")[1].split("};")[0]
    commands = [f"{noun} {verb}".split() for noun, verb in re.findall(r'\{"([\w-]+)",\s+(?:"([\w-]+)"|NULL),', table)]
    assert len(commands) == table.count('{"') > 0
    assert not [words for words in commands if not any(line.split()[:len(words)] == words for line, *_ in STEPS)]


def call(host, line, **variables):
    settings = [f"{name}={value}" for name, value in variables.items()]
    return host.call("env", "RESTIC_PASSWORD=the-first-password", *settings, "bash", "-c", line)


@pytest.fixture(name="cluster")
def four_hosts():
    """The data nodes by name, and a directory that they share."""
    with tempfile.TemporaryDirectory() as shared, Switch() as switch, contextlib.ExitStack() as stack:
        hosts = {f"n{i}": stack.enter_context(BareHost(f"n{i}")) for i in range(1, 5)}
        call(hosts["n1"], "install -d -m 1777 $DIR $DIR/repository; umask 077; openssl rand -hex 32 >$DIR/secret;"
             "echo RESTIC_PASSWORD=the-second-password >$DIR/credentials", DIR=shared).check_returncode()
        for name, host in hosts.items():
            switch.plug(host, name, "10.77.0.1" + name[1])
        for name, host in hosts.items():
            done = call(host, INIT if name == "n1" else JOIN, DIR=shared)
            assert done.returncode == 0, done.stderr
        assert "nothing was changed" in hosts.pop("n4").run("mha-shell", "cluster", "init", "--if-not-exists")
        yield hosts, shared


def settled_leader(host):
    """The leadership follows the primary."""
    status = json.loads(host.call("mha-shell", "-f", "json", "cluster", "status").stdout or "{}")
    if not status.get("quorum"):
        return None
    if not status["groups"]:
        return status["leader"]
    main = status["groups"][0]
    return (main["state"] == "stopped" or (not incomplete(status) and main["primary"] == status["leader"])) and status["leader"]


@pytest.mark.lab
@pytest.mark.long
@pytest.mark.parametrize("place", ["follower", "leader"])
def test_every_command(cluster, place):
    hosts, shared = cluster

    def mismatch(line, pattern, code=0):
        leader = wait_for("a settled cluster before " + line, lambda: settled_leader(hosts["n1"]), 180, 0.5)
        follower, replica = [name for name in hosts if name != leader]
        program = "" if line.startswith("mhad ") else "mha-shell -y "
        done = call(hosts[leader if place == "leader" else follower], program + line, DIR=shared, REPLICA=replica)
        said = done.stdout + done.stderr
        print(f"$ {line}\n{said[:400]}[{done.returncode}]")
        return done.returncode != code or not re.search(pattern, said)

    failed = []
    for step in STEPS:
        if step[0] == "store sessions":
            call(hosts["n3"], "( (echo 'SELECT 1 AS idle_session;'; sleep 600) | script -qc 'mha-shell sql' /dev/null) &>/dev/null &")
        if step[0] in EVENTUAL:
            wait_for(step[0], lambda step=step: not mismatch(*step), 60, 1)
        elif mismatch(*step):
            failed.append(step[0])
    assert not failed
