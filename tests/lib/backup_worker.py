"""Gives orders to mha-dbd's backup workers, as the controller does."""

import contextlib
import fcntl
import json
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from lab import gauss_home, wait_for
from serverdirs import PSQL
from suspension import is_stopped

PACKET = 48 * 1024


def now_ms():
    return time.time_ns() // 1000000


def send(sock, order):
    sock.settimeout(300)
    text = json.dumps(order).encode()
    for at in range(0, len(text) + 1, PACKET):
        sock.send(text[at:at + PACKET].ljust(PACKET, b"\0"))


def receive(sock):
    text = b""
    while not text.endswith(b"\0"):
        packet = sock.recv(PACKET)
        assert packet, "the worker has exited"
        text += packet
    return json.loads(text.rstrip(b"\0"))


def final_answer(sock, while_waiting=lambda: None):
    def is_readable():
        while_waiting()
        return select.select([sock], [], [], 1)[0]

    while True:
        wait_for("the worker's answer", is_readable, sock.gettimeout(), every=0)
        if (answer := receive(sock)).get("done"):
            return answer


def has_stopped(pid):
    threads = os.listdir(f"/proc/{pid}/task")
    try:
        return all(is_stopped(int(thread)) for thread in threads)
    except (FileNotFoundError, ProcessLookupError):  # one has just exited
        return False


@contextlib.contextmanager
def paused(pid):
    """One thread receives the signal, and the others run on until that one is scheduled."""
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for("every thread to stop", lambda: has_stopped(pid), every=0.01)
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def wait_command(repository, command):
    """The pid of this restic command on the repository."""
    def find():
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                words = os.fsdecode(path.read_bytes()).split("\0")
                if words[0].endswith("restic") and command in words and f"--repo={repository}" in words:
                    return int(path.parent.name)
        return None
    return wait_for("restic " + command, find, 300, every=0.01)


@contextlib.contextmanager
def paused_prune(repository):
    """Pauses the next prune when it has read the index and opens a snapshot, and yields its pid. A file lease holds it at that point."""
    pid = wait_command(repository, "prune")
    with contextlib.ExitStack() as stack:
        stack.callback(signal.signal, signal.SIGIO, signal.signal(signal.SIGIO, signal.SIG_IGN))
        with paused(pid):
            path = max(repository.glob("snapshots/*"), key=os.path.getmtime)
            variables = dict(entry.partition("=")[::2] for entry in pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0"))
            for cached in pathlib.Path(variables["RESTIC_CACHE_DIR"]).rglob(path.name):
                cached.unlink()
            snapshot = stack.enter_context(path.open("rb"))
            fcntl.fcntl(snapshot, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        waiter = re.compile(rf"BREAKER +\w+ +{pid} ")  # another node's restic may open the file first
        wait_for("the prune to open the snapshot", lambda: waiter.search(pathlib.Path("/proc/locks").read_text()), every=0.01)
        with paused(pid):
            snapshot.close()
            yield pid


class Orders:
    """A new repository in `directory`. Orders go to `host`, whose files are in root/HOST."""

    def __init__(self, root, host, directory, history=1):
        self.root, self.host, self.dir, self.history, self.epoch, self.summary = root, host, directory, history, 1, None
        self.repo = {"address": str(self.dir / "repository"), "password": "a secret"}
        self.tickets = ["first"]
        self.run("init", token="token")

    def begin(self, op, host=None, **more):
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        sock.connect(os.path.join(self.root, host or self.host, "run/bak-main.sock"))
        send(sock, {"op": op, "repo": self.repo, "cluster": "ours", "history": self.history, "epoch": self.epoch, "ticket": self.tickets[-1],
                    "tickets": self.tickets, **more})
        return sock

    def ask(self, op, **more):
        with self.begin(op, **more) as sock:
            return final_answer(sock)

    def run(self, op, **more):
        answer = self.ask(op, **more)
        assert "error" not in answer, answer["error"]
        return answer

    def ship(self, **more):
        answer = self.run("logs", summary=self.summary, **more)
        assert "expiry_error" not in answer, answer
        self.summary = answer["summary"]
        return self.summary

    def expire(self, keep_ms=0):
        self.ship()
        self.ship(keep_ms=keep_ms)
        self.run("expire")

    def back_up(self):
        self.ship()
        base = self.run("base")["base"]
        self.ship(base=base, requested=True)
        return base["name"]

    def follow(self, host):
        self.host, self.epoch, self.summary = host, self.epoch + 1, None

    def snapshots(self, part="logs"):
        return set((self.dir / "repository" / part / "snapshots").iterdir())


class Repository(Orders):
    """For a scenario's group."""

    def __init__(self, group):
        directory = pathlib.Path(group.cleanup.enter_context(tempfile.TemporaryDirectory(dir=group.dir)))
        self.group, self.user = group, pathlib.Path(group.data_dir(group.first)).owner()
        shutil.chown(directory, self.user)
        super().__init__(group.dir, group.first, directory)

    def work_dirs(self):
        return list(pathlib.Path(self.group.data_dir(self.host) + ".set-aside").glob(".*-main"))

    def restored(self, sql="SELECT v FROM t WHERE v <> 0 ORDER BY v", database=None, **target):
        """The numbers that a plain server answers on the restored files."""
        self.run("restore", target=target, copy_id=2)
        group, (staged,) = self.group, self.work_dirs()
        data = staged.rename(self.dir / "data")  # InnoDB finds no files in a hidden directory
        program, database = os.readlink("/proc/%d/exe" % group.postmaster(self.host)), database or group.env["LAB_DATABASE"]
        if group.is_mysql:
            door = "--socket=%s/sock" % self.dir
            server = [program, "--no-defaults", "--datadir=%s" % data, door, "--skip-networking", "--skip-grant-tables",
                      "--loose-mysqlx=OFF", "--secure-file-priv=", "--tmpdir=%s" % self.dir]
            client = ["mariadb", "--no-defaults", door, "-NB", database, "-e", sql]
        else:
            server = [program, "-D", data, "-k", self.dir, "-h", " ", "-p", "5432"]
            client = [PSQL, "-XAt", "-h", self.dir, "-p", "5432", database, "-c", sql]
        if home := gauss_home(group.engine):
            server = ["env", "GAUSSHOME=" + home, "LD_LIBRARY_PATH=%s/lib" % home, *server, "-c", "synchronous_standby_names="]
        with contextlib.ExitStack() as stack:
            stack.callback(self.run, "discard")
            stack.callback(shutil.rmtree, data)
            process = stack.enter_context(subprocess.Popen(group.command("client", "setpriv", "--reuid", self.user, *server), cwd="/"))
            stack.callback(process.send_signal, signal.SIGQUIT if home else signal.SIGTERM)

            def query():
                assert process.poll() is None, "the restored server has exited"
                done = subprocess.run(client, user=self.user, cwd="/", capture_output=True, check=False)
                return done.returncode == 0 and done
            return [int(v) for v in wait_for("the restored server", query, 120, 0.5).stdout.split()]
