"""Built-in backups on a scenario's Group, through the commands that an operator types."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import time

from lab import wait_for
from verification import shell

PASSWORD = "correct 'horse' $staple"
WAIT_S = 300


def prepare(group, password=PASSWORD):
    """Returns the arguments of `backup init`. The file is as an editor on Windows saves it."""
    repository, credentials = pathlib.Path(group.dir, "the backups"), pathlib.Path(group.dir, "backup.env")
    repository.mkdir(exist_ok=True)
    repository.chmod(0o1777)
    credentials.write_bytes(('\ufeff# for backups\r\nRESTIC_REPOSITORY=/srv/other\r\nexport RESTIC_PASSWORD = "%s"\r\n' % password).encode())
    return [str(repository), "--credentials", str(credentials)]


def init(group, *settings):
    shell(group, "backup", "init", *prepare(group), *("--set=" + setting for setting in settings))


def listing(group):
    return json.loads(shell(group, "-f", "json", "backup", "list", "main").stdout)["groups"][0]


def refused(group, text, *words):
    done = shell(group, "-y", *words, check=False)
    assert done.returncode != 0 and text in done.stderr, done


def instant():
    """A time between two commits, for --time. MySQL and MariaDB may log whole seconds."""
    second = int(time.time()) + 1
    time.sleep(second + 1.05 - time.time())
    return "@%d.5" % second


def wait_restorable(group):
    """Until everything that has been committed is in the repository, and no job runs."""
    now = time.time() * 1000

    def check():
        state = listing(group)
        return "running" not in state and any(r["to"] >= now for r in state["ranges"])
    wait_for("the restorable range to reach the present", check, WAIT_S, every=1)


def assert_everywhere(group, values):
    """The replicas have the row that is written after a restore, so they replicate from the restored primary."""
    assert group.values() == values
    group.wait_redundant(WAIT_S)
    group.wait_writable()
    sql = "SELECT id, v FROM t ORDER BY id"
    rows = group.database_sql(group.vip, sql)
    for host in group.data_hosts:
        wait_for("the restored rows on " + host, lambda host=host: group.admin_sql(host, sql, check=False) == rows, WAIT_S, every=1)


def restore(group, values, *target):
    shell(group, "-y", "group", "restore", "main", *target)
    assert_everywhere(group, values)


def start_job(group, *words):
    return json.loads(shell(group, "-y", "-f", "json", *words, "--no-wait").stdout)["jobs"][0]["id"]


def wait_job(group, kind, number):
    def check():
        job = listing(group)["last"].get(kind, {"id": 0})
        return job["id"] >= number and job
    return wait_for("the %s to end" % kind, check, WAIT_S, every=1)


def wait_restic(group, host, verb, part="", repository="group-main/"):
    """The process of a restic command on that repository."""
    def check():
        for pid in group.pids(host, "restic"):
            with contextlib.suppress(OSError):
                words = pathlib.Path("/proc", str(pid), "cmdline").read_bytes()
                if verb.encode() in words.split(b"\0") and (repository + part).encode() in words:
                    return int(pid)
        return None
    return wait_for("restic " + verb, check, WAIT_S, every=0.02)


def in_mounts(group, host, *argv):
    """Runs mount or umount for one host only."""
    pid = group.postmaster(host)
    assert os.readlink("/proc/%d/ns/mnt" % pid) != os.readlink("/proc/self/ns/mnt")
    subprocess.run(["nsenter", "-m", "-t", str(pid), *argv], check=True)


class ResticWatch:
    """Records the starts of restic on the group's repositories. While the file `hold` exists, checks that read data wait.

    While the file `outage` exists, a dump or check finds no repository. The first listing after that ends the outage."""

    def __init__(self, group):
        directory = pathlib.Path(group.dir, "watch")
        directory.mkdir()
        directory.chmod(0o777)
        self.outage = directory / "outage"
        self.log, self.hold, script = directory / "starts", directory / "hold", directory / "script"
        self.log.touch()
        self.log.chmod(0o666)
        script.write_text(f"""#!/bin/sh
case "$*" in *group-main/*) echo "$*" >>'{self.log}';; esac
case "$*" in *group-main/*--read-data*) while [ -e '{self.hold}' ]; do sleep 0.2; done;; esac
[ ! -e '{self.outage}' ] || case "$*" in
  *group-main/*" dump "* | *group-main/*" check "*) touch '{self.outage}.met'; set -- "$@" --repo='{directory}/away';;
  *group-main/*" list "*) [ ! -e '{self.outage}.met' ] || rm -f '{self.outage}' '{self.outage}.met';;
esac
exec '{shutil.copy(shutil.which("restic"), directory)}' "$@"
""")
        script.chmod(0o755)
        in_mounts(group, group.first, "mount", "--bind", script, shutil.which("restic"))

    def take(self):
        """The commands since the last call, such as "logs check"."""
        lines = self.log.read_text().splitlines()
        self.log.write_text("")
        return [" ".join([word for word in line.partition("group-main/")[2].split() if word[0] != "-"][:2]) for line in lines]
