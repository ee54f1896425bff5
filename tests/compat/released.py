"""The released versions: their fixtures, and builds of their programs."""

import contextlib
import dataclasses
import fcntl
import json
import os
import pathlib
import shutil
import signal
import subprocess
from unittest import mock

import backups
from lab import DEADLINE_S, REPO, Lab, wait_for
from serverdirs import PG_BIN


@dataclasses.dataclass
class Release:
    commit: str
    directory: str
    schema: int

    def __str__(self):
        return self.commit

    @property
    def fixtures(self):
        return pathlib.Path(__file__).resolve().parent / self.directory

    @property
    def expected(self):
        return json.loads((self.fixtures / "expected.json").read_text())


FIRST, SECOND, THIRD, FOURTH, FIFTH, PREVIOUS = RELEASES = (
    Release("662fc44", "0.1.0", 9), Release("d676ee5", "d676ee5", 10), Release("2f80b27", "0.2.0", 11), Release("0867da45", "0.3.0", 12),
    Release("659d6d3d", "0.4.0", 13), Release("2baaaa1f", "0.5.0", 13))  # only PREVIOUS can run in a cluster with this build
WITH_BACKUPS = RELEASES[2:]  # these have repositories and `group verify`


def run(*command, **more):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **more)
    assert done.returncode == 0, f"{command}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout.strip()


def source_tree(release):
    """The release's sources, built in their build/release."""
    tree = pathlib.Path(REPO, "build/released-" + release.commit)
    with open(tree.with_suffix(".lock"), "w", encoding="ascii") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (tree / "built").exists():
            build(release, tree)
    return tree.resolve()


def programs_of(release):
    return source_tree(release) / "build/release/bin"


def previous_examples():
    """Their Python binding works with the previous library and with this one."""
    return source_tree(PREVIOUS) / "docs/examples"


def build(release, tree):
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir(parents=True)
    run("git", "-c", "safe.directory=" + REPO, "-C", REPO, "archive", "-o", tree / "source.tar", release.commit)
    run("tar", "-xf", "source.tar", cwd=tree)
    run("cmake", "--preset", "release", "-DMHA_TESTS=OFF", cwd=tree)
    run("cmake", "--build", "--preset", "release", cwd=tree)
    (tree / "built").touch()


@contextlib.contextmanager
def lab_of(programs, **options):
    """A lab that starts with the programs of this directory."""
    with contextlib.ExitStack() as stack:
        with mock.patch.dict(os.environ, MHA_BIN=str(programs)):
            lab = stack.enter_context(Lab(**options))
        yield lab


def install_programs(lab, programs):
    """Each host runs the programs of this directory from its next start."""
    with pathlib.Path(lab.dir, "lab.conf").open("a", encoding="utf-8") as conf:
        conf.write(f'BIN="{programs.resolve()}"\n')
    lab.load_env()


def stop(lab, host):
    """As `systemctl stop mhad` does."""
    lab.signal(lab.pids(host, "mhad")[0], signal.SIGTERM)
    wait_for(host + " to stop", lambda: not lab.all_pids(host), 2 * DEADLINE_S)


def wait_undated(lab):
    """Until no host's certificate or CA has the expiry that the releases up to 0.2.0 gave them."""
    def is_undated(host, name):
        return "9999 GMT" in run("openssl", "x509", "-noout", "-enddate", "-in", f"{lab.dir}/{host}/state/tls/{name}.pem")
    wait_for("certificates without an expiry", lambda: all(is_undated(host, name) for host in lab.hosts for name in ("ca", "node")), every=0.5)


def repository_owner(lab):
    """The tags of the newest owner of the store's repository."""
    command = ["restic", "--no-lock", "--no-cache", "-r", backups.prepare(lab)[0] + "/store", "snapshots", "--json", "--tag", "mha=owner"]
    listed = subprocess.check_output(command, env={"PATH": os.environ["PATH"], "RESTIC_PASSWORD": backups.PASSWORD})
    owners = [dict(tag.split("=", 1) for tag in snapshot["tags"]) for snapshot in json.loads(listed)]
    return max(owners, key=lambda tags: (int(tags["term"]), int(tags["serial"])))


def unpack(release, name, directory, *members):
    run("tar", "-xpf", release.fixtures / name, "-C", directory, *members)


def install_config(release, name, target):
    """Copies a configuration file, with the paths of this machine in place of its placeholders."""
    target.write_text((release.fixtures / name).read_text().replace("@DIR@", str(target.parent)).replace("@PG_BIN@", PG_BIN))
    target.chmod(0o644)


def check_config(release, programs, name, directory):
    """Runs `mhad --check` on a node.yaml of the fixtures."""
    directory.chmod(0o755)  # the check runs as the configured user
    unpack(release, "state.tar.xz", directory, "state/tls")
    run("install", "-d", "-o", "postgres", directory / "data", directory / "pg", directory / "pg/aside", directory / "pg/groups")
    install_config(release, "vip.allow", directory / "vip.allow")
    install_config(release, name, directory / "node.yaml")
    with_eth0 = 'ip link add eth0 up type veth peer name port; ip link set port up; exec "$@"'
    run("unshare", "--net", "sh", "-ec", with_eth0, "sh", programs / "mhad", "--config", directory / "node.yaml", "--check")
