"""A cluster that is rebuilt from the backups of one that still runs."""

import json
import subprocess

import pytest

from barehost import BareHost, Switch
from lab import wait_for
from pager import Pager

pytestmark = [pytest.mark.lab, pytest.mark.long]

WITH_PASSWORD = ("env", "RESTIC_PASSWORD=not a secret")


def test_it_pages_only_after_it_has_taken_the_repository_over():
    with Switch() as switch, BareHost("original") as original, BareHost("copy") as copy:
        subprocess.run(["nsenter", "--net", "--target", str(switch.process.pid), "ip", "address", "add", "10.77.0.2/24", "dev", "br0"], check=True)
        switch.plug(original, "original", "10.77.0.11")
        switch.plug(copy, "copy", "10.77.0.12")
        with Pager(f"/proc/{switch.process.pid}/ns/net", "10.77.0.2") as pager:
            original.run("mhad", "init", "--vip", "10.77.0.100", "--engine", "postgresql", "--profile", "relaxed")
            original.run("mha-shell", "alert", "sink", "pager", pager.url)
            original.run("mha-shell", "alert", "rule", "always", "mha_health > -1")
            pager.wait("always", "firing")
            original.run("install", "-d", "-m", "1777", "/srv/backup")
            original.run(*WITH_PASSWORD, "mha-shell", "backup", "init", "/srv/backup")
            subprocess.run(["cp", "-a", f"/proc/{original.init}/root/srv/backup", f"/proc/{copy.init}/root/srv"], check=True)
            before = list(pager.received)

            copy.run(*WITH_PASSWORD, "mhad", "init", "--from", "/srv/backup", "--vip", "none")
            copy.run("mha-shell", "alert", "rule", "always")
            copy.run("mha-shell", "alert", "rule", "copied", "mha_health > -1")
            copy.run("mha-shell", "-y", "backup", "stop")
            sent = "SELECT count(*) FROM alert WHERE told > 0 AND rule = 'copied'"
            wait_for("the alert", lambda: copy.run("mha-shell", "-f", "csv", "sql", "-d", "mha", "-c", sent).split()[-1] == "1", every=0.5)
            assert "rebuilt from" in copy.run("mha-shell", "alert", "test", check=False)
            assert pager.received == before
            reasons = json.loads(copy.run("mha-shell", "-f", "json", "cluster", "status"))["health"]["reasons"]
            assert "sinks_held" in [reason["code"] for reason in reasons]

            copy.run(*WITH_PASSWORD, "mha-shell", "backup", "init", "/srv/backup", "--force")
            copy.run("mha-shell", "alert", "rule", "copied")
            pager.wait("copied", "over")
            assert "original cluster" not in copy.run("mha-shell", "cluster", "status")
