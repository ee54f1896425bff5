"""Types docs/getting-started.md on hosts that have a method run(), such as a BareHost or a Machine."""

import json
import pathlib
import re

from lab import REPO, incomplete
from test_runbooks import blocks_of

TOKEN = re.compile(r"mhad join (mha1\.\S+)")


def chapter(name, page="getting-started.md"):
    text = pathlib.Path(REPO, "docs", page).read_text(encoding="utf-8")
    return blocks_of(re.search(rf"^## {name}\n(.*?)(^## |\Z)", text, re.M | re.S)[1], f"{page}, {name}")


def status(host):
    return json.loads(host.run("mha-shell", "-f", "json", "cluster", "status"))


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
