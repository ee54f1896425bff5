"""A repository with many days of shipped logs. Running restic for each batch would take hours, so the files are written directly, as
restic's design document describes them, and `restic check` confirms them."""

import base64
import hashlib
import json
import os
import pathlib
import struct
import subprocess
import tempfile
import time

from resticrepo import seal

ROUNDS_PER_HOUR = 120
MERGED = 16  # WAL segments in a merged batch
DATA, TREE = 0, 1
STAMP = "2030-01-31T14:30:00Z"


class Repository:
    def __init__(self, directory):
        self.dir, self.packs, self.batches = pathlib.Path(directory, "repository"), [], 0
        self.env = {**os.environ, "RESTIC_REPOSITORY": str(self.dir), "RESTIC_PASSWORD": "secret", "RESTIC_CACHE_DIR": directory + "/cache"}
        subprocess.run(["restic", "-q", "init"], env=self.env, check=True)
        keys = json.loads(subprocess.run(["restic", "-q", "cat", "masterkey"], env=self.env, capture_output=True, check=True).stdout)
        self.key, self.mac_k, self.mac_r = map(base64.b64decode, (keys["encrypt"], keys["mac"]["k"], keys["mac"]["r"]))

    def timed(self, *words):
        """Seconds of CPU time, and MB of memory."""
        with subprocess.Popen(["restic", "-q", *words], env=self.env, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = status
        assert status == 0, words
        return "%.1f" % (usage.ru_utime + usage.ru_stime), "%.0f" % (usage.ru_maxrss / 1024)

    def seal(self, plain):
        return seal(self.key, self.mac_k, self.mac_r, plain)

    def save(self, kind, content):
        name = hashlib.sha256(content).hexdigest()
        (self.dir / kind / (name[:2] if kind == "data" else "") / name).write_bytes(content)
        return name

    def add_blob(self, kind, plain):
        digest, sealed = hashlib.sha256(plain), self.seal(plain)
        header = self.seal(struct.pack("<BI", kind, len(sealed)) + digest.digest())
        pack = self.save("data", sealed + header + struct.pack("<I", len(header)))
        self.packs.append({"id": pack, "blobs": [{"id": digest.hexdigest(), "type": ("data", "tree")[kind], "offset": 0, "length": len(sealed)}]})
        return digest.hexdigest()

    def add_batch(self, files):
        """Each file was first stored in a pack of its own."""
        self.batches += 1
        nodes = [{"name": "%024X" % (self.batches * files + number), "type": "file", "mode": 0o600, "mtime": STAMP, "atime": STAMP, "ctime": STAMP,
                  "size": 256, "content": [self.add_blob(DATA, os.urandom(256))]} for number in range(files)]
        tree = self.add_blob(TREE, json.dumps({"nodes": nodes}).encode() + b"\n")
        position = "7300000000000000000 1:%X/0" % self.batches
        tags = ["mha=logs", "format=1", "term=1", "serial=%d" % self.batches, "history=1896100200000", "epoch=1", "at=1896100200000",
                "ticket=0123456789abcdef", "from=" + position, "to=" + position]
        snapshot = {"time": STAMP, "tree": tree, "paths": ["/wal"], "hostname": "n1", "tags": tags}
        return self.save("snapshots", self.seal(json.dumps(snapshot).encode()))

    def save_index(self):
        self.save("index", self.seal(json.dumps({"packs": self.packs}).encode()))
        self.packs = []


def measure(days):
    """The state just before the hourly expiry: all older batches are merged, and each of the last hour has an index file."""
    with tempfile.TemporaryDirectory(dir=os.environ.get("MHA_LAB_ROOT")) as directory:
        repository = Repository(directory)
        for _ in range(days * 24 * ROUNDS_PER_HOUR // MERGED):
            merged = repository.add_batch(MERGED)
            if len(repository.packs) > 20000:
                repository.save_index()
        recent = []
        for _ in range(ROUNDS_PER_HOUR):
            recent.append(repository.add_batch(1))
            repository.save_index()
        log = pathlib.Path(directory, "log")
        log.write_text(str(time.time()), encoding="ascii")
        repository.timed("snapshots", "--no-lock", "--json")  # fills the cache
        rows = [["restic with %d days of logs in %d snapshots" % (days, repository.batches), "CPU seconds", "memory, MB"],
                ["check for other writers, each round", *repository.timed("list", "--no-lock", "snapshots")],
                ["store a batch, each round", *repository.timed("backup", "--force", str(log))],
                ["read all manifests", *repository.timed("snapshots", "--no-lock", "--json")],
                ["fetch a merged batch", *repository.timed("restore", "--no-lock", "--target", directory + "/out", merged)],
                ["forget an hour of small batches", *repository.timed("forget", *recent)],
                ["prune, each hour", *repository.timed("prune")]]
        repository.timed("check")
    return rows
