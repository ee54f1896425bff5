"""Types pages of the manual on hosts that have a method run(), such as a BareHost or a Machine."""

import json
import pathlib
import re

from lab import REPO, incomplete, wait_for

TOKEN = re.compile(r"mhad join (mha1\.\S+)")
PLACE = re.compile(r"\b(?:[Oo]n (n\d(?: and n\d)*|the leader's node|the last primary|each node|every host|each host to reset)|[Ii]n (the sources)):$")


class Block:
    def __init__(self, line, place, commands):
        self.line, self.place, self.commands = line, place, commands


def blocks_of(text, name="runbook"):
    """The ```sh blocks of a runbook, each with its place."""
    found, before, place, commands = [], "", None, None
    for number, line in enumerate(text.splitlines(), 1):
        if commands is not None and line.strip() != "```":
            commands.append(line.strip())
        elif commands is not None:
            found.append(Block(number, place, [c for c in commands if c and not c.startswith("#")]))
            commands = None
        elif line.strip() == "```sh":
            place = PLACE.search(before)
            assert place, "%s, line %d: the line before the block does not end with a place, such as \"On n1:\"" % (name, number)
            place, commands = place[1] or place[2], []
        elif line.strip().startswith("```"):
            raise AssertionError("%s, line %d: only ```sh blocks are typed; indent other text" % (name, number))
        elif line.strip():
            before = line.strip()
    assert commands is None, "%s: the last block has no end" % name
    return found


def chapter(name, page="getting-started.md"):
    text = pathlib.Path(REPO, "docs", page).read_text(encoding="utf-8")
    return blocks_of(re.search(rf"^## {name}\n(.*?)(^## |\Z)", text, re.M | re.S)[1], f"{page}, {name}")


def set_aside_commands(section):
    """Those of the runbook's section, and those that read the copy."""
    text = pathlib.Path(REPO, "docs/runbooks/set-aside.md").read_text(encoding="utf-8")
    return "".join(re.search(rf"### {title}\n.*?```sh\n(.*?)```", text, re.S)[1] for title in (section, "Reading the copy"))


def status(host):
    return json.loads(host.run("mha-shell", "-f", "json", "cluster", "status"))


def try_status(host):
    """Empty if the host has no answer."""
    said = host.run("mha-shell", "-f", "json", "cluster", "status", check=False)
    return json.loads(said.splitlines()[0]) if said.startswith("{") else {}


def hand_over(host):
    """Makes the host the primary and the leader. A new cluster has both on n1, which hides what fails when the manual is typed on a follower."""
    def has_both():
        now = try_status(host)
        if incomplete(now):
            return False
        if now["groups"][0]["primary"] == host.name:
            return now["leader"] == host.name  # the leadership follows the primary
        print(host.run("mha-shell", "-y", "group", "switchover", "main", "--to", host.name, check=False))  # an election can abandon it
        return False
    wait_for(host.name + " to be the primary and the leader", has_both, 240, 0.5)


def with_n2_as_n1(blocks):
    """Exchanges the two places, for a runbook in whose example n1 is the primary or the leader."""
    return [Block(block.line, block.place.translate(str.maketrans("12", "21")), block.commands) for block in blocks]


class Guide:
    def __init__(self, hosts, page="getting-started.md"):
        self.hosts, self.page, self.token = hosts, page, None
        self.typed = {name: [] for name in hosts}

    def follow(self, name, time=""):
        """Returns the output of the last command on each host."""
        said = {}
        for block in chapter(name, self.page):
            for host in self.hosts if block.place == "every host" else block.place.split(" and "):
                for command in block.commands if host in self.hosts else []:
                    said[host] = self.type(host, command.replace("TIME", time))
        return said

    def type(self, host, command):
        self.typed[host].append(command)
        if command.startswith("mhad init"):
            command += " --profile relaxed"  # the test machine may be busy
        said = self.hosts[host].run("bash", "-euo", "pipefail", "-c", command.replace("TOKEN", str(self.token)), timeout=600)
        self.token = next(iter(re.findall(r"mha1\.\S+", said)), self.token)
        return said

    def build_cluster(self):
        """The chapters up to a healthy cluster, which must be there when the last command returns."""
        first, others = self.follow("Create the cluster"), self.follow("Add the other hosts")
        assert "no replica and no failover yet" in first["n1"] and "psql -h 10.77.0.100 -p 5432" in first["n1"], first
        is_virtual = " hypervisor" in self.hosts["n1"].run("cat", "/proc/cpuinfo")
        assert not is_virtual or "group policy main failover_delay=10s" in first["n1"], first
        assert "synchronous replica n2" in others["n2"] and "needs a third node" in others["n2"], others
        assert "Health: ok. Host failures tolerated: 1." in others["n3"] and not TOKEN.search(others["n3"]), others
        now = status(self.hosts["n1"])
        assert not incomplete(now) and len(now["nodes"]) == 3
        assert [(vip["address"], vip["holder"]) for vip in now["vips"]] == [("10.77.0.100", "n1")]
        installing = [command for block in chapter("Install") if block.place == "every host" for command in block.commands]
        assert all(len(installing) + len(commands) <= 3 for commands in self.typed.values())

    def use_cluster(self):
        assert "PostgreSQL" in self.follow("Connect")["n3"]
        self.follow("Test a switchover and a failover")
        assert status(self.hosts["n1"])["groups"][0]["primary"] == "n2"


class LabOperator:
    """Types a runbook that names no paths in a lab, which has every engine and version."""

    def __init__(self, lab):
        self.lab = lab

    def follow(self, name):
        for block in blocks_of(pathlib.Path(REPO, "docs/runbooks", name).read_text(encoding="utf-8"), name):
            for host in self.hosts(block.place):
                for command in block.commands:
                    self.type(host, command)

    def hosts(self, place):
        return self.lab.hosts if place == "each node" else place.split(" and ")

    def type(self, host, command):
        self.lab.run("exec", host, "bash", "-ec", command, timeout=600)
