"""Who can use the repository: every data node, an administrator's restic, and the holder of the password."""

import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from backup_worker import Repository, final_answer
from backups import PASSWORD, WAIT_S, ResticWatch, in_mounts, init, listing, prepare, refused, start_job, wait_job, wait_restic, wait_restorable
from lab import wait_for
from scenario import ENGINES, scenario
from verification import shell

ROW = {"layouts": ["arbiter"], "empty": {ENGINES[1:]: "the storage does not depend on the engine"}, "spoils": True}
NEW = " a new 'pässword' "


def state(group):
    return json.loads(shell(group, "-f", "json", "backup", "list").stdout)


@scenario(**ROW)
def test_a_replica_that_could_not_back_up_is_named(group):
    def wait_problems(text):
        def check():
            now = state(group)
            return all(s["problem"].startswith(host + " cannot use") and text in s["problem"] for s in (now["store"], now["groups"][0]))
        wait_for(text, check, 120, every=1)

    init(group)
    host, repository = group.replicas[0], prepare(group)[0]
    subprocess.run(["cp", "-a", repository, repository + ".old"], check=True)
    shell(group, "backup", "create")
    for text, *mount in (("Read-only", "-obind,ro", repository, repository), ("No such file", "-ttmpfs", "empty", repository),
                         ("not a copy", "--bind", repository + ".old", repository)):
        in_mounts(group, host, "mount", *mount)
        wait_problems(text)
    in_mounts(group, host, "mount", "--bind", "/dev/null", shutil.which("restic"))
    wait_problems("install restic")
    group.wait_health("degraded", host + " cannot use")
    in_mounts(group, host, "umount", "-l", shutil.which("restic"), repository, repository, repository)
    group.wait_health("ok")


def stop_with_lock(group, repo, user, zone="Asia/Shanghai", part="logs"):
    """An administrator's repair that is still at work."""
    path = repo.dir / "repository" / part
    process = subprocess.Popen(["restic", "-q", "--no-cache", "-r", path, "rebuild-index"], user=user, cwd="/",
                               env={**os.environ, "RESTIC_PASSWORD": repo.repo["password"], "TZ": zone})
    group.cleanup.callback(process.kill)
    (lock,) = wait_for("its lock", lambda: list(path.glob("locks/" + "?" * 64)), every=0.002)
    process.send_signal(signal.SIGSTOP)
    return process, lock


@scenario(**ROW)
def test_only_the_locks_of_our_workers_and_of_dead_programs_are_removed(group):
    repo = Repository(group)
    repo.ship()
    for user, zone in ((repo.user, "America/Denver"), ("root", "UTC")):
        process, lock = stop_with_lock(group, repo, user, zone)
        assert group.write(1)
        assert "is locked by" in repo.ask("logs", unlock=True).get("error", "") and lock.exists()
        process.kill()
        process.wait()
        os.utime(lock, (0, 0))
        repo.run("logs", unlock=True)
        assert not lock.exists()

    # A stopped process looks as alive as one on a lost host.
    pool = ThreadPoolExecutor()
    group.cleanup.callback(pool.shutdown, wait=False)
    with repo.begin("base") as sock:
        group.cleanup.callback(sock.dup().shutdown, socket.SHUT_RDWR)
        answer = pool.submit(final_answer, sock)
        wait_for("its lock", lambda: answer.done() or list(repo.dir.glob("repository/base/locks/" + "?" * 64)), every=0.002)
        assert not answer.done(), answer.result()
        group.signal(group.pids(group.first, "restic"), signal.SIGSTOP)
        assert list(repo.dir.glob("repository/base/locks/*"))
        order = {"op": "init", "repo": {**repo.repo, "address": str(repo.dir / "other")}, "token": "token", "unlock": True}
        (repo.dir / "other").mkdir()
        for part in ("logs", "base"):
            (repo.dir / "other" / part).symlink_to(repo.dir / "repository/base")
        repo.run(**order)
        assert not list(repo.dir.glob("repository/base/locks/*"))


@scenario(**ROW)
def test_a_backup_starts_restic_only_to_store_and_to_check(group):
    watch = ResticWatch(group)
    init(group, "log_interval=1h")
    watch.take()
    shell(group, "backup", "create", "main")
    starts = watch.take()
    assert starts[:5] == ["base backup", "base backup", "logs snapshots", "logs backup", "logs backup"], starts
    assert sum(start.split()[1] in ("list", "snapshots") for start in starts) <= 3 and len(starts) <= 13, starts


@scenario(**ROW)
def test_a_backup_removes_the_shared_locks_of_dead_workers(group):
    init(group, "log_interval=1h")
    root = pathlib.Path(prepare(group)[0], "group-main")
    locks = {}

    def copy_locks():
        for path in root.glob("*/locks/" + "?" * 64):
            with contextlib.suppress(FileNotFoundError):
                locks[path.parent] = path, path.read_bytes()
        return len(locks) == 2

    number = start_job(group, "backup", "create", "main")
    wait_for("a lock in each repository", copy_locks, WAIT_S, every=0.01)
    wait_job(group, "backup", number)
    for path, content in locks.values():
        path.write_bytes(content)
        shutil.chown(path, path.parent.owner())
    shell(group, "backup", "create", "main")
    assert [path for path, _ in locks.values() if path.exists()] == []


@scenario(**ROW)
def test_a_second_writer_is_noticed_in_spite_of_a_cursor(group):
    repo = Repository(group)
    repo.ship()
    base = repo.run("base", summary=repo.summary)["base"]
    repo.run("logs", ticket="theirs", requested=True)
    assert group.write(1)
    stored = repo.snapshots()
    for order in ({"may_rest": True}, {}, {"base": base}):
        assert "did not write" in repo.ask("logs", summary=repo.summary, **order).get("error", "")
    assert repo.snapshots() == stored
    repo.run("init", cluster="theirs", token="theirs", take_over=True)
    assert "another cluster" in repo.ask("base", summary=repo.summary).get("error", "")


@scenario(**ROW)
def test_a_base_backup_removes_a_dead_lock_that_is_in_its_way(group):
    repo = Repository(group)
    repo.ship()
    process, lock = stop_with_lock(group, repo, repo.user, part="base")
    assert "is locked by" in repo.ask("base", unlock=True)["error"] and lock.exists()
    process.kill()
    process.wait()
    repo.run("base", unlock=True)


def opened_by(group, password):
    """The repositories that plain restic opens."""
    root, opened = pathlib.Path(prepare(group)[0]), set()
    for config in [*root.glob("*/config"), *root.glob("*/*/config")]:
        path, key = config.parent.relative_to(root), password
        if path.name != "store":
            key = hashlib.sha256(("%s:%s" % (path.parts[0].removeprefix("group-"), password)).encode()).hexdigest()
        done = subprocess.run(["restic", "--no-lock", "--no-cache", "-r", config.parent, "cat", "config"], env={**os.environ, "RESTIC_PASSWORD": key},
                              capture_output=True, check=False)
        if done.returncode == 0:
            opened.add(str(path))
    return opened


def change_to(group, password):
    return ["backup", "password", *prepare(group, password)[1:]]


@scenario(**ROW)
def test_an_interrupted_change_of_the_password_finishes(group):
    everything = {"store", "group-main/logs", "group-main/base", "group-gone/logs", "group-gone/base"}
    shell(group, "-y", "group", "create", "gone", "--engine", "postgresql", "--port", "5440")
    init(group, "log_interval=5s")
    shell(group, "-y", "group", "remove", "gone")
    refused(group, "RESTIC_PASSWORD", *change_to(group, ""))
    refused(group, "backup password", "backup", "init", *prepare(group, NEW))

    keys = pathlib.Path(prepare(group)[0], "group-main/base/keys")
    keys.chmod(0o500)
    refused(group, "permission denied", *change_to(group, "abandoned"))
    assert "password is unfinished" in str(group.status()["health"])
    assert opened_by(group, PASSWORD) == everything and opened_by(group, "abandoned") & {"store", "group-main/logs"} == {"group-main/logs"}
    assert group.write(1)
    wait_restorable(group)

    shell(group, "-y", *change_to(group, NEW), "--no-wait")
    keys.chmod(0o700)
    leader = group.status()["leader"]
    wait_for("the switch", lambda: state(group)["password_change"]["phase"] == "removing", WAIT_S, every=0.5)
    wait_restic(group, leader, "remove")
    group.crash(leader)
    assert opened_by(group, NEW) == everything
    group.wait_writable()
    assert group.write(2)
    wait_for("the end of the change", lambda: "password_change" not in state(group), WAIT_S, every=1)
    assert opened_by(group, NEW) == everything and not opened_by(group, PASSWORD) and not opened_by(group, "abandoned")
    assert "already" in shell(group, "-y", *change_to(group, NEW)).stderr
    shell(group, "backup", "drill")
    assert not listing(group)["problem"] and "pässword" not in shell(group, "-f", "json", "cluster", "events").stdout
