"""A backup repository for the nodes of the conformance tests."""

import os
import pathlib
import shutil

import dbd
from backup_worker import Orders, final_answer
from dbd import PROMOTE, REBUILD

OLD, COPY = 70, 2**62 + 1  # history ids


def promote(n, history, mode=dbd.PROMOTE_CONTINUE):
    n.epoch += 1
    n.note_lease(dbd.LONG_LEASE_MS)
    return n.do(PROMOTE, deadline_ns=dbd.now_ns() + dbd.LONG_LEASE_MS * 1000000, history=history, mode=mode)


class Repository(Orders):
    def __init__(self, n):
        super().__init__(os.path.dirname(n.dir), n.name, make_dir(n, "../backups"), OLD)

    def begin(self, op, host=None, **more):
        dbd.renew_leases(None)
        return super().begin(op, host, **more)

    def ask(self, op, **more):
        """An order can outlast a lease."""
        with self.begin(op, **more) as sock:
            return final_answer(sock, lambda: dbd.renew_leases(None))


def make_dir(n, name):
    path = pathlib.Path(n.dir, name).resolve()
    path.mkdir(0o700)
    shutil.chown(path, n.instance["os_user"])
    return path


def add_replica(user, n, primary, history):
    n.epoch = primary.epoch
    n.do(REBUILD, history=history, **primary.peer())
    n.follow(primary, history=history)
    n.wait(lambda r: r.is_receiving and user.holds(n) == user.holds(primary))
    return n
