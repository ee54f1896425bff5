"""Applications that use the VIP from the data nodes, or from containers there. They set no TCP timeout and no keepalive."""

import bisect
import contextlib
import itertools
import os
import select
import socket
import threading
import time

import psycopg2
import pymysql

from lab import wait_for
from transactions import connect

ERRORS = (psycopg2.Error, pymysql.Error, OSError)
READ_EVERY_S = 0.05


def places_of(lab):
    """The lab needs containers."""
    return [host + suffix for host in lab.data_hosts for suffix in ("", "-box")]


def socket_of(connection):
    return socket.socket(fileno=os.dup(connection.fileno() if hasattr(connection, "fileno") else connection._sock.fileno()))


class Resident:
    """A thread that runs as long as the `with` block. `target` is one of a probe's."""

    def __init__(self, lab, place, address, target):
        self.lab, self.place, self.address, self.target = lab, place, address, target
        self.host = place.removesuffix("-box")
        self.name = f"{target} at {address} from {place}"
        self.socket, self.done, self.thread = None, threading.Event(), threading.Thread(target=self.run)

    def __enter__(self):
        self.lab.residents.append(self)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.lab.residents.remove(self)
        self.done.set()
        while self.thread.is_alive():
            self.end_session()
            self.thread.join(0.05)

    def end_session(self):
        with contextlib.suppress(OSError, AttributeError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def lose_power(self, host):
        """A real application dies with its host. This thread does not, and could wait forever for an answer."""
        if self.host == host:
            self.end_session()

    def boot(self, host):
        """The thread is still running."""

    @contextlib.contextmanager
    def session(self):
        connection = connect(self.lab, self.address, self.target == "store", self.place, connect_timeout=3)
        with contextlib.closing(connection), socket_of(connection) as self.socket:
            if isinstance(connection, pymysql.Connection):
                connection.autocommit(True)
            else:
                connection.autocommit = True
            yield connection.cursor()

    def run(self):
        raise NotImplementedError


class Waiter(Resident):
    """Logs in once and then sends nothing, like a client that waits for an answer or a notification."""

    def __init__(self, *args):
        super().__init__(*args)
        self.is_waiting, self.ended_at = False, None

    def run(self):
        while not self.is_waiting and not self.done.wait(READ_EVERY_S):
            with contextlib.suppress(*ERRORS), self.session():
                self.is_waiting = True
                poll = select.poll()
                poll.register(self.socket, select.POLLIN)
                poll.poll()
                self.ended_at = time.monotonic()


class Reader(Resident):
    """Keeps asking for the newest row of a probe, and logs in again after an error. `reads` has (time of asking, row)."""

    def __init__(self, probe, *args):
        super().__init__(probe.lab, *args)
        self.probe, self.reads = probe, []

    def run(self):
        while not self.done.wait(READ_EVERY_S):
            with contextlib.suppress(*ERRORS), self.session() as cursor:
                while not self.done.wait(READ_EVERY_S):
                    asked_at = time.monotonic()
                    cursor.execute(f"SELECT coalesce(max(id), 0) FROM probe WHERE run = '{self.probe.run_name}'")
                    self.reads.append((asked_at, int(cursor.fetchone()[0])))

    def wait_read(self, since):
        wait_for("an answer for " + self.name, lambda: self.reads and self.reads[-1][0] > since)

    def stale_reads(self, report):
        """In words: the answers that lack a row which had been acknowledged before the question."""
        acks = report.acks(self.target)
        times, newest = [ack["at"] for ack in acks], [0, *itertools.accumulate((ack["id"] for ack in acks), max)]
        due = ((row, newest[bisect.bisect_left(times, asked_at)]) for asked_at, row in self.reads)
        return [f"{self.name} read row {row} after row {acked} had been acknowledged" for row, acked in due if row < acked]


def start_readers(stack, probe):
    """One for each place and target. They take turns with the lab's VIPs."""
    lab, addresses = probe.lab, itertools.cycle(probe.lab.vips)
    return [stack.enter_context(Reader(probe, place, next(addresses), target)) for target in probe.targets for place in places_of(lab)]


def stale_reads(readers, probe):
    report = probe.report()
    return [line for reader in readers for line in reader.stale_reads(report)[:1]]
