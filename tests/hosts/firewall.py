"""A firewall that drops every incoming connection except those in the manual's table of ports."""

import pathlib
import re

from lab import REPO

NODES, CLIENT = "10.77.0.11-10.77.0.13", "10.77.0.2"
SOURCES = {"all nodes": NODES, "data nodes": NODES, "applications": CLIENT, "administrators": CLIENT}
RULESET = """
table inet site {
  chain input {
    type filter hook input priority filter; policy drop
    iif lo accept
    ct state established,related accept
    %s
  }
}
"""


def port_of(cell, server):
    relative = re.search(r"the engine's port(?: \+ (\d+))?", cell)
    return server.port + int(relative[1] or 0) if relative else int(cell)


def rules(server):
    page = pathlib.Path(REPO, "docs/deployment.md").read_text(encoding="utf-8")
    for row in re.search(r"^\| TCP port .*?\n\n", page, re.M | re.S)[0].strip().splitlines()[2:]:
        port, open_to, purpose = row.strip("| ").split(" | ")
        only = re.match(r"(\w+) only", purpose)
        if not only or only[1].lower() == server.name:
            yield from (f"ip saddr {SOURCES[source]} tcp dport {port_of(port, server)} accept" for source in open_to.split(", "))


def enable(host, server):
    """Debian's nftables.service loads it again at each boot."""
    host.run("tee", "/etc/nftables.conf", text=RULESET % "\n    ".join(rules(server)))
    host.sh("systemctl enable nftables; nft -f /etc/nftables.conf")  # a restart would flush the rules of mha-vipd
