"""Whole nodes without a database, each on a loopback address."""

import json
import os
import signal
import subprocess

from lab import REPO, wait_for

FOLDERS = [os.environ.get("MHA_BIN", ""), REPO + "/build/release/bin", REPO + "/build/dev/bin"]
BIN = next((f for f in FOLDERS if f and os.access(f + "/mhad", os.X_OK)), None)


class Node:
    """One node on a loopback address of its own."""

    def __init__(self, base, number, ports, tls="", programs=BIN):
        self.programs = str(programs)
        self.dir, self.name, self.address = base / ("n%d" % number), "n%d" % number, "127.0.7.%d" % number
        self.dir.mkdir()
        self.config = self.dir / "node.yaml"
        self.peer_port = ports
        self.config.write_text(
            "cluster: t\nnode: %s\naddress: %s\nports: {peer: %d, raft: %d, sql: %d}\n"
            "state_dir: %s/state\nrun_dir: %s/run\nprofile: default\nsql: {auth: off}\n%s"
            % (self.name, self.address, ports, ports + 1, ports + 2, self.dir, self.dir, tls))
        self.log = self.dir / "log"
        self.process, self.env = None, None
        self.start()

    def spawn(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([self.programs + "/mhad", "--config", str(self.config)], stdin=subprocess.DEVNULL,
                                            stderr=log, env=self.env)

    def start(self):
        self.spawn()
        wait_for("the API of " + self.name, (self.dir / "run" / "api.sock").exists)

    def stop(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        return self.process.wait(30)

    def shell(self, *words, check=True):
        done = subprocess.run([self.programs + "/mha-shell", "--node", "unix:%s/run/api.sock" % self.dir, *words], capture_output=True, text=True,
                              timeout=60, check=False)
        assert not check or done.returncode == 0, done.stderr
        return done

    def init(self, *options):
        def done():
            said = self.shell("-y", "cluster", "init", *options, check=False)
            return said.returncode == 0 or "member of a cluster" in said.stderr
        wait_for("cluster init", done)
        wait_for("a controller", lambda: self.shell("cluster", "status", check=False).returncode == 0)

    def invite(self, name, *options):
        return self.shell("node", "add", name, *options).stdout.strip()

    def join(self, token, *options):
        return subprocess.run([self.programs + "/mhad", "join", "-", "--config", str(self.config), *options], input=token, capture_output=True,
                              text=True, timeout=90, check=False, env=self.env)

    def renew(self):
        return subprocess.run([self.programs + "/mhad", "renew", "--config", str(self.config)], capture_output=True, text=True, timeout=90,
                              check=False, env=self.env)

    def with_clock(self, library, days=0):
        """Starts again, with a wall clock that can be set."""
        (self.dir / "clock").write_text("%-31d" % (days * 86400))
        self.env = dict(os.environ, LD_PRELOAD=str(library), WALLCLOCK=str(self.dir / "clock"))
        self.stop()
        self.spawn()

    def set_clock(self, days):
        with open(self.dir / "clock", "r+b") as f:
            f.write(b"%-31d" % (days * 86400))

    def certs(self):
        return json.loads(self.shell("-f", "json", "cert", "show").stdout)["certificates"]

    def stored_members(self):
        """How many members this node's own copy of the store lists."""
        return subprocess.run(["psql", "-XqAt", "-h", str(self.dir / "run"), "-p", str(self.peer_port + 2), "-d", "mha",
                               "-c", "SET mha.read_consistency = 'stale'", "-c", "SELECT count(*) FROM roster"],
                              capture_output=True, text=True, timeout=60, check=False).stdout.strip()

    def online(self):
        done = self.shell("-f", "json", "cluster", "status", check=False)
        return sorted(n["name"] for n in json.loads(done.stdout)["nodes"] if n["state"] == "online") if done.returncode == 0 else []


def reasons(node, code):
    """The texts by node; None without a status."""
    done = node.shell("-f", "json", "cluster", "status", check=False)
    return {r["node"]: r["text"] for r in json.loads(done.stdout)["health"]["reasons"] if r["code"] == code} if done.returncode == 0 else None
