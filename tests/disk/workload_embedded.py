"""The workload of the I/O fault sweep for a store in an application (application.c)."""
import contextlib
import os
import shutil
import signal
import subprocess
import time

from injector import Injector
from storenode import BIN
from workload import SELECT, Refused, Workload

MHA_EINVAL, MHA_EAMBIGUOUS = 1, 6


class Embedded(Workload):
    PROGRAM = BIN.parent / "tests/sweep-embedded"
    STAGES = ("first_open", "commits", "backup", "restore", "reopen", "crash")

    def __init__(self, base, stage, fault):
        super().__init__(base, stage, fault)
        self.disk = base / "disk"
        self.disk.mkdir()
        self.directory = self.disk / "app"
        self.injector = Injector(self.disk, base / "plan")
        self.copied_rows = None
        self.start()

    def start(self):
        with open(self.base / "log", "ab") as log:
            self.process = subprocess.Popen([self.PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=self.injector.env)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def sql(self, line, accepted=(0,)):
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), line.encode() + b"\n")
        code, _, text = self.process.stdout.readline().decode(errors="replace").strip().partition(" ")
        self.assert_in_time()
        assert code, f"the application ended with status {self.process.wait()}"
        if int(code) not in accepted:
            assert self.injector.has_struck(), f"an error without a fault: {text}"
            raise Refused(text, int(code) == MHA_EAMBIGUOUS)
        return text

    def transact(self, statement):
        self.sql("transact " + statement)

    def open(self):
        self.retry(self.sql, f"open {self.directory}")

    def insert(self):
        """Keeps the files as a crash would leave them right after the fault: a later snapshot could cover a hole in the log."""
        is_after_fault = self.injector.has_struck()
        super().insert()
        if is_after_fault and self.copied_rows is None:
            self.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            shutil.copytree(self.directory, self.base / "crashed", ignore=shutil.ignore_patterns(".s.PGSQL.*"))
            self.process.send_signal(signal.SIGCONT)
            self.copied_rows = set(self.acknowledged)

    def back_up(self):
        path = self.disk / f"backup-{time.monotonic_ns()}"
        self.sql(f"backup {path}")
        return path

    def stage_first_open(self):
        self.open()
        self.create_tables()

    def stage_commits(self):
        """Enough for three snapshots, so that the oldest one and its log files are deleted."""
        self.write(20)

    def provide_backup(self):
        """The run without faults takes it for all trials."""
        if self.fault is None:
            self.stage_first_open()
            self.write(7)
            Embedded.backup = self.back_up().read_bytes(), frozenset(self.acknowledged)
            self.sql("close")
        data, rows = Embedded.backup
        (self.disk / "backup").write_bytes(data)
        self.acknowledged, self.last_id = set(rows), max(rows)

    def stage_restore(self):
        self.directory = self.disk / "restored"
        command = f"restore {self.disk}/backup\t{self.directory}"
        try:
            self.sql(command)
        except Refused:
            self.injector.wait_out()
            self.sql(command, accepted=(0, MHA_EINVAL))  # a failure may leave the complete store

    def stage_reopen(self):
        self.sql("close")
        self.open()

    def stage_crash(self):
        self.kill()
        self.start()
        self.open()

    def check(self, directory, expected):
        self.sql(f"open {directory}")
        self.compare(directory.name, self.sql(SELECT), expected)
        assert self.sql("PRAGMA integrity_check") == "ok"
        self.sql("DELETE FROM ballast")
        self.sql("close")

    def run(self):
        if self.stage == "restore":
            self.provide_backup()
        elif self.stage != "first_open":
            self.stage_first_open()
        if self.stage in ("backup", "reopen", "crash"):
            self.write(7)
        self.run_stage()
        if self.stage == "restore":
            self.open()
        self.write(6)
        self.sql("close")
        self.injector.disarm()
        self.check(self.directory, self.acknowledged)
        if self.copied_rows:
            self.check(self.base / "crashed", self.copied_rows)
