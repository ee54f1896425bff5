"""A primary is replaced while it removes old base backups. Its host may be dead, or only paused."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from backup_worker import paused_prune
from dbd import CREATE, DETACH
from node_backups import OLD, Repository, add_replica, promote

pytestmark = pytest.mark.parametrize("user", ["postgresql"], indirect=True)


def backed_up_pair(user, old, new):
    old.do(CREATE)
    promote(old, OLD)
    add_replica(user, new, old, OLD)
    repo = Repository(old)
    repo.back_up()
    return repo


def fail_over(repo, new):
    new.do(DETACH)
    promote(new, OLD, mode=0)
    repo.follow(new.name)
    repo.ship(unlock=True)


def test_a_prune_that_resumes_keeps_the_backup_of_the_next_primary(user, node):
    """The old worker stays connected, like one on a paused host that has not noticed its replacement yet."""
    repo = backed_up_pair(user, node(1), node(2))
    with ThreadPoolExecutor() as pool:
        expiry = pool.submit(repo.ask, "expire")
        with paused_prune(repo.dir / "repository/base"):
            fail_over(repo, node(2))
            assert "base backups wait until that host is back" in repo.ask("base", unlock=True).get("error", "")
            assert repo.run("access", host="n1")["writing"]
            repo.run("drill")
        assert "error" not in expiry.result()
    repo.ship(base=repo.run("base", unlock=True)["base"], requested=True)
    repo.run("drill")


@pytest.mark.long
def test_a_host_that_returns_removes_the_lock_of_its_dead_prune(user, node):
    old = node(1, wrap=["unshare", "--uts", "sh", "-c", 'hostname elsewhere; exec "$@"', "sh"])
    repo = backed_up_pair(user, old, node(2))
    with ThreadPoolExecutor() as pool:
        expiry = pool.submit(repo.ask, "expire")
        with paused_prune(repo.dir / "repository/base") as pid:
            os.kill(pid, signal.SIGKILL)
        assert "error" in expiry.result()
    fail_over(repo, node(2))
    assert "host elsewhere may still be removing" in repo.ask("base", unlock=True).get("error", "")
    assert repo.run("access", host="n1")["unlocked"]
    repo.run("base", unlock=True)
