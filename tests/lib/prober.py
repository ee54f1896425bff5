#!/usr/bin/python3
"""An application that never stops writing: one row every 10 ms to PostgreSQL and to the store, and a record of every acknowledgement.

Run as a program on a host of the lab (contrib/lab client tests/lib/prober.py ...); it writes JSON lines to --out until its standard input
closes. All times are CLOCK_MONOTONIC seconds, which every process of one machine shares. Class Report reads such a file.

How it keeps the client's own timers out of the figure: nothing blocks (asynchronous libpq). A statement that has not been answered for
STALL_S is not given up, but new connections are tried beside it, one each ATTEMPT_EVERY_S, each with a deadline of its own; the first that
gets a row acknowledged takes over. The old connection lingers, so that an acknowledgement that comes late is still seen - from whichever
server. A reset connection is replaced at once.
"""

import argparse
import contextlib
import itertools
import json
import os
import re
import select
import socket
import sys
import threading
import time

import psycopg2
import psycopg2.extensions as ext

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from arpwatch import ArpWatch, INTERVAL_S as ARP_INTERVAL_S  # noqa: E402

STALL_S = 0.100
ATTEMPT_EVERY_S = 0.025
CONNECT_DEADLINE_S = 0.150
LOGIN_DEADLINE_S, MAX_SLOW = 1.5, 4  # a busy server has accepted so many and may take so long to let them in; others are tried beside them
ANSWER_DEADLINE_S = 4.0
PATIENT_AFTER, PATIENT_EVERY_S = 5, 0.150  # so many rows wait for an answer already: servers are there, more connections help little
MAX_CONNECTING = 6
EXTRA_INTERVALS = 4  # further connections (--connections) write, and try to reconnect, this many times less often than the first

TABLE = {
    "postgresql": "CREATE TABLE IF NOT EXISTS probe (run text NOT NULL, id bigint NOT NULL, PRIMARY KEY (run, id))",
    "mysql": "CREATE TABLE IF NOT EXISTS probe (run varchar(100) NOT NULL, id bigint NOT NULL, PRIMARY KEY (run, id))",
}
TABLE["mariadb"] = TABLE["mysql"]
TABLE["opengauss"] = TABLE["store"] = TABLE["postgresql"]
# The server says in the acknowledged statement itself who it is: its name, and its timeline, which every promotion changes.
# The store has one queue wherever one connects, so there is nothing to ask.
INSERT = {
    "postgresql": "INSERT INTO probe VALUES ('{run}', {id})"
    " RETURNING current_setting('cluster_name'), substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)",
    # A session has the node's name by default. There are no timelines, but a server is promoted at most once after its start.
    "opengauss": "INSERT INTO probe VALUES ('{run}', {id}) RETURNING current_setting('application_name'), pg_postmaster_start_time()::text",
    "store": "INSERT INTO probe VALUES ('{run}', {id})",
    "mysql": "INSERT INTO probe VALUES ('{run}', {id})",
    "mariadb": "INSERT INTO probe VALUES ('{run}', {id})",
}


class Link:
    """One connection and at most one statement on it."""

    def __init__(self, dsn, now):
        self.row = None
        self.sent = None
        self.is_ready = False
        self.is_slow = self.has_asked = False
        self.deadline = now + CONNECT_DEADLINE_S
        self.conn = psycopg2.connect(dsn, async_=1)
        self.cursor = None

    def fileno(self):
        return self.conn.fileno()

    def is_accepted(self):
        """The other side's kernel has answered, the server not yet."""
        try:
            with socket.socket(fileno=os.dup(self.fileno())) as sock:
                sock.getpeername()
            return True
        except (OSError, psycopg2.Error):
            return False

    def advance(self):
        """POLLIN, POLLOUT, or 0 when what it was doing is done. Raises psycopg2.Error."""
        state = self.conn.poll()
        return {ext.POLL_READ: select.POLLIN, ext.POLL_WRITE: select.POLLOUT}.get(state, 0)

    def send(self, row, statement, now):
        self.row, self.sent, self.deadline = row, now, now + ANSWER_DEADLINE_S
        self.cursor = self.conn.cursor()
        self.cursor.execute(statement)

    def answer(self):
        """(node, timeline); cluster_name is GROUP/NODE."""
        if not self.cursor.description:
            return "", ""
        name, timeline = self.cursor.fetchone()
        return name.rpartition("/")[2], timeline

    def close(self):
        try:
            self.conn.close()
        except psycopg2.Error:
            pass


class MysqlError(psycopg2.Error):
    pgcode = None


class MysqlLink:
    """The same for MySQL and MariaDB, whose client library blocks: a thread of its own does one thing at a time and says so through a socket."""

    MARK = re.compile(r"(?:\b4\d{9}-\d+-|6d686134[-0-9a-f]+:(?:[-\d:]*[-:])?)(\d+)")  # the epoch of the last promotion: drivers/mysql/log/gtid.h

    def __init__(self, dsn, now):
        self.row = self.sent = self.error = self.conn = None
        self.is_ready = self.is_slow = self.has_asked = self.is_done = False
        self.deadline = now + CONNECT_DEADLINE_S
        self.who = ("", "")
        self.done, self.done_there = socket.socketpair()
        self.start(lambda: self.connect(dsn))

    def connect(self, dsn):
        import pymysql
        options = dict(word.partition("=")[::2] for word in dsn.split())
        self.conn = pymysql.connect(host=options["host"], port=int(options["port"]), user=options["user"], password=os.environ.get("MYSQL_PWD", ""),
                                    database=options["dbname"], autocommit=True, connect_timeout=2, read_timeout=int(ANSWER_DEADLINE_S) + 1, defer_connect=True)
        self.conn.connect()

    def is_accepted(self):
        return getattr(self.conn, "_sock", None) is not None

    def start(self, work):
        def run():
            try:
                work()
            except Exception as e:  # whatever the library makes of a broken connection
                self.error = e
            try:
                self.done_there.send(b".")
            except OSError:
                pass
        self.is_done = False
        threading.Thread(target=run, daemon=True).start()

    def fileno(self):
        return self.done.fileno()

    def advance(self):
        if not self.is_done and not select.select([self.done], [], [], 0)[0]:
            return select.POLLIN
        if not self.is_done:
            self.done.recv(1)
            self.is_done = True
        if self.error:
            raise MysqlError("%s: %s" % (type(self.error).__name__, self.error))
        return 0

    def finish(self):
        """Wait for it."""
        select.select([self.done], [], [])
        self.advance()

    def identify(self, cursor):
        """Sets `who`, and returns whether the server was read-only."""
        positions = "gtid_binlog_pos" if "MariaDB" in self.conn.server_version else "gtid_executed"
        cursor.execute("SELECT @@global.read_only, @@report_user, @@global." + positions)
        is_read_only, name, history = cursor.fetchone()
        self.who = name, (self.MARK.findall(history) or [""])[-1]
        return is_read_only not in (0, "OFF")

    def write(self, statement):
        import pymysql
        with self.conn.cursor() as c:
            was_read_only = self.identify(c)
            c.execute(statement)
            if was_read_only:  # promoted between the two statements, so the row belongs to the new epoch
                with contextlib.suppress(pymysql.Error):
                    self.identify(c)

    def send(self, row, statement, now):
        self.row, self.sent, self.deadline = row, now, now + ANSWER_DEADLINE_S
        self.start(lambda: self.write(statement))

    def answer(self):
        return self.who

    def close(self):
        for sock in (self.done, self.done_there, getattr(self.conn, "_sock", None)):
            try:
                if sock:
                    sock.shutdown(socket.SHUT_RDWR)
                    sock.close()
            except OSError:
                pass


class Writer:
    """Writes rows to one server through one address; a client of Loop."""

    def __init__(self, loop, kind, name, dsns, run, interval, emit, rows, slowdown):
        """rows: the ids to use, shared by all writers."""
        self.loop, self.kind, self.name, self.dsns, self.run, self.interval, self.emit = loop, kind, name, dsns, run, interval * slowdown, emit
        self.rows, self.slowdown, self.stall_s = rows, slowdown, STALL_S * slowdown
        self.attempts = 0
        self.links = []
        self.current = None  # the link that got the latest acknowledgement
        self.next_tick = 0.0
        self.next_attempt = 0.0
        self.last_error = None

    def tick(self, now):
        """Send, give up, or try anew, as the clock says; returns when to call again."""
        for link in [x for x in self.links if now >= x.deadline]:
            if select.select([link], [], [], 0)[0]:  # the server has answered: it is this process that is late
                continue
            if not link.is_ready and not link.is_slow and sum(x.is_slow for x in self.links) < MAX_SLOW and link.is_accepted():
                link.is_slow, link.deadline = True, now + LOGIN_DEADLINE_S
                continue
            self.drop(link, "no answer for %.0f ms" % (1000 * (ANSWER_DEADLINE_S if link.row else CONNECT_DEADLINE_S)))
        link = self.current
        if link and link.row is None:
            if now >= self.next_tick:
                self.next_tick = max(self.next_tick + self.interval, now)
                self.write(link, now)
            return self.next_tick
        stall_ends = link.sent + self.stall_s if link else 0
        if now >= max(stall_ends, self.next_attempt):
            self.attempt(now)
        return max(stall_ends, self.next_attempt)

    def is_stalled(self, now):
        return self.current.row is not None and now >= self.current.sent + self.stall_s

    def attempt(self, now):
        connecting = sum(not x.is_ready and not x.is_slow for x in self.links)
        is_patient = sum(x.is_ready for x in self.links) >= PATIENT_AFTER
        self.next_attempt = now + self.slowdown * (PATIENT_EVERY_S if is_patient else ATTEMPT_EVERY_S * len(self.dsns))
        if connecting >= MAX_CONNECTING:
            return
        if select.select(self.links, [], [], 0)[0]:  # this process is late, and each login costs it a SCRAM computation
            self.next_attempt = now
            return
        if self.kind == "opengauss" and sum(not x.is_ready for x in self.links) >= MAX_SLOW and any(x.is_slow for x in self.links):
            return  # it works through abandoned logins too, and would never catch up
        try:
            self.attempts += 1
            link = (Link if self.kind in ("postgresql", "opengauss", "store") else MysqlLink)(self.dsns[self.attempts % len(self.dsns)], now)
        except psycopg2.Error as e:
            self.note(e)
            return
        self.links.append(link)
        self.step(link)

    def write(self, link, now):
        row = next(self.rows)
        try:
            link.send(row, INSERT[self.kind].format(run=self.run, id=row), now)
            self.step(link)
        except psycopg2.Error as e:
            self.fail(link, e)

    def step(self, link):
        try:
            events = link.advance()
            if events:
                if link.is_slow or link.has_asked and not link.is_ready:  # a login that makes progress is not given up
                    link.deadline = time.monotonic() + LOGIN_DEADLINE_S
                link.has_asked = events == select.POLLIN
                self.loop.watch(link, events, lambda: self.step(link))
                return
            self.loop.forget(link)
            now = time.monotonic()
            if link.row is None:  # connected
                link.is_ready, link.is_slow = True, False
                self.write(link, now)
            else:
                self.acknowledged(link, now)
        except psycopg2.Error as e:
            self.fail(link, e)

    def acknowledged(self, link, now):
        node, timeline = link.answer()
        self.emit({"what": "ack", "to": self.name, "id": link.row, "sent": link.sent, "at": now, "node": node, "timeline": timeline})
        link.row, link.deadline = None, float("inf")
        if self.current is link:
            return
        if self.current and not self.is_stalled(now):
            self.drop(link, None)  # one that works is enough
            return
        self.current = link
        for other in [x for x in self.links if not x.is_ready]:
            self.drop(other, None)

    def fail(self, link, error):
        self.note(error)
        self.drop(link, str(error).strip())

    def note(self, error):
        text = " ".join(str(error).split())
        if text != self.last_error:
            self.emit({"what": "error", "to": self.name, "at": time.monotonic(), "sqlstate": getattr(error, "pgcode", None), "text": text})
        self.last_error = text

    def drop(self, link, why):
        self.loop.forget(link)
        if link in self.links:
            self.links.remove(link)
        if link.row is not None:
            self.emit({"what": "unknown", "to": self.name, "id": link.row, "sent": link.sent, "at": time.monotonic(), "text": why})
        if self.current is link:
            self.current = None
            self.next_attempt = 0.0
        link.close()


class Loop:
    """select.poll with file descriptors that libpq may change under us: each object is watched under the number it had when asked."""

    def __init__(self):
        self.poll = select.poll()
        self.handlers = {}
        self.numbers = {}

    def watch(self, obj, events, handler):
        number = obj.fileno()
        if self.numbers.get(obj) not in (None, number):
            self.forget(obj)
        self.poll.register(number, events)
        self.numbers[obj] = number
        self.handlers[number] = handler

    def forget(self, obj):
        number = self.numbers.pop(obj, None)
        if number is None:
            return
        self.handlers.pop(number, None)
        try:
            self.poll.unregister(number)
        except KeyError:
            pass

    def run_once(self, timeout_s):
        for number, _ in self.poll.poll(max(0, timeout_s) * 1000):
            handler = self.handlers.get(number)
            if handler:
                handler()


class Report:
    """What happened, from a record file: acknowledgements, outages, which server acknowledged when."""

    def __init__(self, path):
        self.path, self.offset, self.records = path, 0, []
        self.update()

    def update(self):
        """Reads the complete lines that were added since the last call."""
        with open(self.path, "rb") as f:
            f.seek(self.offset)
            lines = [line for line in f if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        self.records += map(json.loads, lines)
        return self

    def acks(self, to):
        return sorted((r for r in self.records if r["what"] == "ack" and r["to"] == to), key=lambda r: r["at"])

    def acked_ids(self, to):
        return {r["id"] for r in self.acks(to)}

    def errors(self, to):
        return [r for r in self.records if r["what"] == "error" and r["to"] == to]

    def outage(self, to, since=0.0, until=float("inf")):
        """(seconds, start) of the largest gap between consecutive acknowledgements that ends between `since` and `until`.
        (inf, start) when none came after `since`. Wait with acked_since() until writing goes on before asking."""
        times = [r["at"] for r in self.acks(to) if r["at"] <= until]
        gaps = [(b - a, a) for a, b in zip(times, times[1:]) if b >= since]
        return max(gaps) if gaps else (float("inf"), times[-1] if times else since)

    def acked_since(self, to, when):
        """How many rows were sent and acknowledged after `when`."""
        return sum(1 for r in self.acks(to) if r["sent"] > when)

    def reigns(self, *names):
        """[(node, timeline, first acknowledgement, last one)] in the order of the first. Each promotion starts a new timeline."""
        spans = {}
        for r in sorted((r for n in names for r in self.acks(n)), key=lambda r: r["at"]):
            first, _ = spans.get((r["node"], r["timeline"]), (r["at"], 0))
            spans[(r["node"], r["timeline"])] = (first, r["at"])
        return sorted(((*who, *span) for who, span in spans.items()), key=lambda x: x[2])

    def overlaps(self, *names):
        """Primaries that took and acknowledged rows after the next one had begun to: [(old node, new node, seconds)]. Empty is the promise.
        Rows count from when they were sent: a host that wakes up answers late for what it did before."""
        sent = {}
        for r in (r for n in names for r in self.acks(n)):
            sent[(r["node"], r["timeline"])] = max(r["sent"], sent.get((r["node"], r["timeline"]), 0))
        reigns = self.reigns(*names)
        return [(x[0], y[0], sent[x[:2]] - y[2]) for i, x in enumerate(reigns) for y in reigns[i + 1:] if sent[x[:2]] >= y[2]]


def parse_target(text):
    """KIND,NAME,HOST,PORT,USER,DATABASE. "A+B+C" as the host: libpq finds the one that takes writes, and every attempt begins with another one,
    so that a host that is dead holds up a third of them only."""
    kind, name, host, port, user, database = text.split(",")
    if kind not in TABLE:
        raise argparse.ArgumentTypeError("the kind of a target is one of " + ", ".join(TABLE))
    dsn = "host=%s port=%s user=%s dbname=%s connect_timeout=2 tcp_user_timeout=5000 sslmode=disable gssencmode=disable application_name=prober"
    hosts = host.split("+")
    orders = [",".join(hosts[i:] + hosts[:i]) for i in range(len(hosts))]
    if kind == "opengauss":
        dsn = dsn.replace(" application_name=prober", "")
    return kind, name, [dsn % (order, port, user, database) + (" target_session_attrs=read-write" if len(hosts) > 1 else "") for order in orders]


def prepare_table(kind, dsn, deadline_s=90):
    """The table must exist before writing begins; a server that is not ready yet is asked again."""
    end = time.monotonic() + deadline_s
    while True:
        try:
            if kind in ("mysql", "mariadb"):
                link = MysqlLink(dsn, 0)
                link.finish()
                link.send(0, TABLE[kind], 0)
                link.finish()
                link.close()
                return
            conn = psycopg2.connect(dsn)
            conn.autocommit = True
            conn.cursor().execute(TABLE[kind])
            conn.close()
            return
        except psycopg2.Error:
            if time.monotonic() > end:
                raise
            time.sleep(0.1)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--target", type=parse_target, action="append", default=[], metavar="KIND,NAME,HOST,PORT,USER,DATABASE")
    parser.add_argument("--arp", metavar="ADDRESS", help="also watch who answers for this address")
    parser.add_argument("--run", required=True, help="goes into every row, so that runs do not mix")
    parser.add_argument("--interval-ms", type=float, default=10)
    parser.add_argument("--connections", type=int, default=1, help="that write to each target at the same time")
    parser.add_argument("--no-create", action="store_true", help="the table is there already")
    parser.add_argument("--out", required=True)
    args = parser.parse_args()
    if not args.no_create:
        for kind, _, dsns in args.target:
            prepare_table(kind, dsns[0])

    loop = Loop()
    with open(args.out, "w", buffering=1, encoding="utf-8") as out:
        def emit(record):
            out.write(json.dumps(record) + "\n")

        rows = itertools.count(1)
        writers = [Writer(loop, kind, name, dsns, args.run, args.interval_ms / 1000, emit, rows, EXTRA_INTERVALS if number else 1)
                   for kind, name, dsns in args.target for number in range(args.connections)]
        watch = ArpWatch(args.arp, emit=emit) if args.arp else None
        if watch:
            loop.watch(watch, select.POLLIN, watch.receive)
        stopping = []
        loop.watch(sys.stdin, select.POLLIN, lambda: stopping.append(not os.read(0, 4096)))
        next_ask = 0.0
        while not any(stopping):
            now = time.monotonic()
            wake = min([w.tick(now) for w in writers] + [now + 0.050])
            if watch:
                if now >= next_ask:
                    watch.ask()
                    next_ask = max(next_ask + ARP_INTERVAL_S, now)
                wake = min(wake, next_ask)
            loop.run_once(wake - time.monotonic())


if __name__ == "__main__":
    main()
