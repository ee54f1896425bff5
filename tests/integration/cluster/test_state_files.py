"""The control process's own files: a damaged one is not a missing one, and a failed write is repeated."""
import pathlib

import pytest

from lab import Lab, wait_for

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.fixture(name="lab")
def three_nodes():
    with Lab(nodes=3, engine="none") as lab:
        lab.wait_redundant()
        yield lab


def log_of(lab, host):
    return pathlib.Path(lab.dir, host, "log/mhad.log").read_text(errors="replace")


def test_damaged_voter_sets_are_reported_and_restored_from_the_store(lab):
    files = {host: pathlib.Path(lab.dir, host, "state/store/voters") for host in lab.hosts}
    wait_for("the same set everywhere", lambda: all(path.read_text().count(",") == 2 for path in files.values()))
    intact = {host: path.read_text() for host, path in files.items()}
    for host in files:
        lab.crash(host)
    for host, content in ("n1", ""), ("n2", intact["n2"].split(",")[0]):
        files[host].write_text(content)
        lab.start(host)
    wait_for("a write", lambda: lab.store_sql("CREATE TABLE IF NOT EXISTS t (v INTEGER); SELECT 1", "n1", check=False) == "1")
    for host in "n1", "n2":
        assert files[host].read_text() == intact[host]
        assert "voters is unreadable or damaged" in log_of(lab, host)


def test_the_member_list_and_revocations_are_saved_when_the_disk_works_again(lab):
    state = pathlib.Path(lab.dir, "n2/state")
    roster = state / "roster/nodes.json"
    revoked = state / "tls/revoked"
    obstacles = [pathlib.Path(f"{path}.new") for path in (roster, revoked)]
    for path in obstacles:
        path.mkdir()
    before = roster.read_text()
    lab.shell("n1", "-y", "node", "remove", "n3", timeout=150)
    wait_for("both writes to fail", lambda: all(path.name in log_of(lab, "n2") for path in obstacles))
    for path in obstacles:
        path.rmdir()
    wait_for("both files", lambda: roster.read_text() != before and revoked.exists() and 40 in map(len, revoked.read_text().split()))  # a serial
