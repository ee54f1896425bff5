"""What the embedded and the three-node workload of the I/O fault sweep share: the rows, their checks, and a trial's course."""
import contextlib
import os
import sqlite3
import subprocess
import threading
import time

from storenode import STORED

LIMIT_S = int(os.environ.get("MHA_SWEEP_SECONDS", "240"))  # of one trial
# Raft replicates pages. Each row has a page that no later commit rewrites, so that a lost log entry stays visible.
# The ballast fills the log without making the database larger.
SCHEMA = ("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, v TEXT)",
          "CREATE TABLE IF NOT EXISTS ballast (id INTEGER PRIMARY KEY, v TEXT)",
          "CREATE TRIGGER IF NOT EXISTS fill AFTER INSERT ON t BEGIN"
          " REPLACE INTO ballast VALUES (1, printf('%.40000c', char(65 + new.id % 26))); END")
INSERT = "INSERT INTO t VALUES ({0}, printf('%03000d', {0}))"
SELECT = "SELECT coalesce(group_concat(iif(v = printf('%03000d', id), id, -id), ' '), '') FROM t"


class Refused(Exception):
    """The store returned an error, as it may while the fault lasts."""

    def __init__(self, text, may_have_applied=True):
        super().__init__(text)
        self.may_have_applied = may_have_applied


class Workload:
    """One trial in the directory `base`. A subclass has PROGRAM, STAGES, an `injector`, and run(), sql(), transact(), back_up() and kill()."""

    def __init__(self, base, stage, fault):
        self.base, self.stage, self.fault = base, stage, fault
        self.acknowledged, self.uncertain, self.last_id = set(), set(), 0
        self.trace, self.last_error, self.is_late = [], None, False

    def run_within_limit(self):
        def give_up():
            self.is_late = True
            self.kill()
        timer = threading.Timer(LIMIT_S, give_up)
        timer.start()
        try:
            self.run()
        finally:
            timer.cancel()
            timer.join()
            self.kill()

    def assert_in_time(self):
        assert not self.is_late, f"the store did not recover; last error: {self.last_error}"

    def run_stage(self):
        self.injector.arm(self.fault)
        getattr(self, "stage_" + self.stage)()
        self.trace = self.injector.trace()
        self.injector.wait_out()

    def retry(self, action, *args):
        pause_s = 0.02
        while True:
            try:
                return action(*args)
            except Refused as error:
                self.assert_in_time()
                self.last_error = error
            time.sleep(pause_s)
            pause_s = min(2 * pause_s, 0.5)

    def create_tables(self):
        for statement in SCHEMA:
            self.retry(self.sql, statement)

    def insert(self):
        self.last_id += 1
        try:
            (self.sql if self.last_id % 3 == 0 else self.transact)(INSERT.format(self.last_id))
        except Refused as error:
            if error.may_have_applied:
                self.uncertain.add(self.last_id)
            raise
        self.acknowledged.add(self.last_id)

    def write(self, count):
        for _ in range(count):
            self.retry(self.insert)

    def compare(self, where, answer, expected):
        """answer: the result of SELECT."""
        found = set(map(int, answer.split()))
        assert expected <= found, f"{where} lacks acknowledged rows: {sorted(expected - found)}"
        extra = found - self.acknowledged - self.uncertain
        assert not extra, f"{where} has rows that were refused: {sorted(extra)}"

    def stage_backup(self):
        path, extracted = self.retry(self.back_up), self.base / "extracted"
        done = subprocess.run([STORED, "--extract", path, "--output", extracted], capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"a successful backup is unreadable: {done.stderr}"
        with contextlib.closing(sqlite3.connect(extracted)) as db:
            self.compare("the backup", db.execute(SELECT).fetchone()[0], self.acknowledged)
