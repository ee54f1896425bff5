"""PgBouncer and mha-pgbouncer on the lab's client host, and pgbench through them; or as services of a Machine."""

import contextlib
import glob
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from lab import wait_for
from serverdirs import PSQL
from storenode import BIN

PGBOUNCER = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
PROGRAM = str(BIN / "mha-pgbouncer")
INI = """[databases]
{database} = host={vip} port={port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = 6432
unix_socket_dir =
auth_type = scram-sha-256
auth_file = {folder}/users
admin_users = {user}
pool_mode = transaction
server_login_retry = 1
log_connections = 0
log_disconnections = 0
"""
SETTINGS = """MHA_CLUSTER="hosts={nodes} user=pooler password=secret"
MHA_PGBOUNCER="host=127.0.0.1 port=6432 user=mha password=secret"
OPTIONS="--database postgres"
"""
DAEMON = """pidfile = /var/run/postgresql/pgbouncer.pid
logfile = /var/log/postgresql/pgbouncer.log
"""  # for Debian 11's init script
UNIT = "mha-pgbouncer@main"


def journal(host):
    return host.run("journalctl", "--unit", UNIT)


def start_services(host, nodes):
    """Follows docs/pgbouncer.md on a Machine that is a node of the getting-started cluster and has both programs."""
    host.run("tee", "/etc/pgbouncer/users", text='"mha" "secret"\n')
    ini = INI.format(database="postgres", vip="10.77.0.100", port=5432, folder="/etc/pgbouncer", user="mha")
    host.run("tee", "/etc/pgbouncer/pgbouncer.ini", text=ini + DAEMON)
    host.run("systemctl", "restart", "pgbouncer")
    host.run("mha-shell", "user", "add", "pooler", text="secret\n")
    host.run("mha-shell", "user", "grant", "pooler", "readonly")
    host.run("install", "-m", "600", "/dev/stdin", "/etc/mha4rdb/pgbouncer-main.env", text=SETTINGS.format(nodes=nodes))
    host.run("systemctl", "enable", "--now", UNIT)
    try:
        wait_for("the subscription", lambda: "subscribed as pgbouncer-" in journal(host), 90, 0.5)
    finally:
        print(journal(host))


@contextlib.contextmanager
def running(lab, log, *command):
    """A program on the client host. The process is the program itself."""
    enter = ["nsenter", "--net=/run/netns/%sclient" % lab.env["LAB_NETNS_PREFIX"]]
    with open(log, "w", encoding="utf-8") as out:
        process = subprocess.Popen([*enter, *command], stdout=out, stderr=out, env={**os.environ, "PGPASSWORD": lab.env["LAB_PASSWORD"]})
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Pooler:
    """PgBouncer in transaction mode, in front of the VIP. A context manager."""

    def __init__(self, lab, entry=None):
        """entry: the name under [databases], instead of the lab's database."""
        self.entry = entry or lab.env["LAB_DATABASE"]
        self.lab, self.stack = lab, contextlib.ExitStack()
        self.login = "host=127.0.0.1 port=6432 user=%s" % lab.env["LAB_USER"]
        self.hosts = ",".join(lab.env["LAB_ADDRESS_" + host] for host in lab.data_hosts)
        self.folder = None

    def __enter__(self):
        env = self.lab.env
        with contextlib.ExitStack() as stack:
            self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pooler-")))
            (self.folder / "users").write_text('"%s" "%s"\n' % (env["LAB_USER"], env["LAB_PASSWORD"]))
            (self.folder / "ini").write_text(INI.format(database=self.entry, vip=self.lab.vip, port=env["LAB_DB_PORT"], folder=self.folder,
                                                        user=env["LAB_USER"]))
            for path in (self.folder, *self.folder.iterdir()):
                shutil.chown(path, "nobody")
            stack.enter_context(running(self.lab, self.folder / "pgbouncer.log", PGBOUNCER, "-u", "nobody", str(self.folder / "ini")))
            wait_for("PgBouncer", lambda: self.console("SHOW VERSION", check=False))
            self.stack = stack.pop_all()
        return self

    def __exit__(self, kind, *_):
        if kind is not None:
            for path in self.folder.glob("*.log"):
                print(path.name, path.read_text()[-2500:])
        self.stack.close()

    def console(self, command, check=True):
        return self.lab.run("client", PSQL, "-XqA", self.login + " dbname=pgbouncer", "-c", command, check=check).stdout

    def is_paused(self):
        """For a subscriber with --database."""
        head, *rows = (line.split("|") for line in self.console("SHOW DATABASES").splitlines())
        return any(row[head.index("paused")] == "1" for row in rows if len(row) == len(head))

    def command(self, *more):
        cluster = "hosts=%s user=%s" % (self.hosts, self.lab.env["LAB_USER"])
        return [PROGRAM, "--group", "main", "--cluster", cluster, "--pgbouncer", self.login, *more]

    def said(self):
        return (self.folder / "subscriber.log").read_text()

    @contextlib.contextmanager
    def subscriber(self, *more):
        with running(self.lab, self.folder / "subscriber.log", *self.command(*more)) as process:
            wait_for("the subscription", lambda: "subscribed as" in self.said() or process.poll() is not None)
            assert process.poll() is None, self.said()
            yield process

    def under_pgbench(self, action, clients=4, rate=100):
        """Calls action(wait) while pgbench runs; wait() returns when more transactions have committed. The result: what pgbench printed about
        errors, the number of transactions, and the slowest one in seconds."""
        lab, log = self.lab, self.folder / "pgbench.log"
        lab.psql(lab.vip, "CREATE TABLE IF NOT EXISTS pooled (i int)")
        (self.folder / "script").write_text("BEGIN;\nINSERT INTO pooled VALUES (1);\nINSERT INTO pooled VALUES (2);\nCOMMIT;\n")

        def count():
            return int(lab.psql(lab.vip, "SELECT count(*) FROM pooled"))

        def wait():
            target = count() + 4 * clients
            wait_for("transactions", lambda: process.poll() is not None or count() >= target)
        # pgbench's own timer is a SIGALRM, so that signal ends the run in good order.
        with running(lab, log, "pgbench", "-n", "-c", str(clients), "-R", str(rate), "-T", "86400", "-f", str(self.folder / "script"), "-l",
                     "--log-prefix", str(self.folder / "times"), "%s dbname=%s" % (self.login, lab.env["LAB_DATABASE"])) as process:
            wait()
            action(wait)
            wait()
            process.send_signal(signal.SIGALRM)
            code = process.wait(60)
        errors = re.findall(r".*(?:error|aborted|FATAL).*", log.read_text()) + (["exit code %d" % code] if code else [])
        times = []
        for path in map(pathlib.Path, glob.glob(str(self.folder / "times.*"))):
            rows = [row for row in map(str.split, path.read_text().splitlines()) if row[2].isdigit()]
            times += [int(row[2]) - int(row[6]) for row in rows]  # without the lag behind the schedule
            path.unlink()
        return errors, len(times), max(times, default=0) / 1e6
