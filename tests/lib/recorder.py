#!/usr/bin/python3
"""Clients of the store that write down everything they did and saw, for linearize.py.

Run as a program on a host of the lab, against that host's own SQL port; it writes JSON lines to --out until its standard input closes. All times
are CLOCK_MONOTONIC seconds, which every process of one machine shares.

Some sessions write registers and append to a list; several, so that one asks soon after a new leader is there. Where they know a register's value
they write only when it is still the same (compare and set). Busy readers go on reading where writing has to wait. Sleepy readers ask seldom and wait
long: some of them ask a server that is frozen, over a connection from before, and see what it says first when it wakes up.

An operation that is not answered in time is given up, together with its connection; whether a write happened is unknown then, as it is after every
error but those that promise that nothing was done.
"""
import argparse
import json
import random
import select
import sys
import threading
import time

import psycopg2
from psycopg2.extensions import POLL_OK, POLL_READ

from linearize import FAILED, OK, UNKNOWN, Operation
from seed import SEED

LIST = "list"
WRITES = ("write", "append")
REGISTERS = 6
WRITERS, BUSY, SLEEPY = 4, 2, 6
LIMIT_S, PAUSE_S = 0.4, 0.002
SLEEPY_LIMIT_S, SLEEPY_PAUSE_S = 8.0, 3.0
NOTHING_DONE = ("57P03", "40001", "55P03", "25006")
SCHEMA = (
    "CREATE TABLE registers (k TEXT PRIMARY KEY, v bigint)",
    "INSERT INTO registers (k) VALUES " + ", ".join(f"('r{i}')" for i in range(REGISTERS)),
    "CREATE TABLE list (id serial PRIMARY KEY, v bigint)",
)


class Late(Exception):
    pass


class Session:
    """One connection at a time, never waited for longer than limit_s."""

    def __init__(self, dsn, limit_s):
        self.dsn, self.limit_s, self.conn = dsn, limit_s, None

    def wait(self):
        end = time.monotonic() + self.limit_s
        while (state := self.conn.poll()) != POLL_OK:
            both = [self.conn], []
            reads, writes = both if state == POLL_READ else both[::-1]
            if not any(select.select(reads, writes, [], max(0, end - time.monotonic()))):
                raise Late

    def connect(self):
        if self.conn is None or self.conn.closed:
            self.conn = psycopg2.connect(self.dsn, async_=1)
            self.wait()

    def run(self, sql, values):
        cursor = self.conn.cursor()
        cursor.execute(sql, values)
        self.wait()
        return cursor.fetchall() if cursor.description else cursor.rowcount

    def drop(self):
        if self.conn is not None:
            self.conn.close()
        self.conn = None


def do(session, kind, key, value):
    """What was written or read; of a swap also how many rows it changed."""
    if kind == "swap":
        old, new = value
        return old, new, session.run("UPDATE registers SET v = %s WHERE k = %s AND v = %s", (new, key, old))
    if kind == "write":
        assert session.run("UPDATE registers SET v = %s WHERE k = %s", (value, key)) == 1
    elif kind == "append":
        assert session.run("INSERT INTO list (v) VALUES (%s)", (value,)) == 1
    elif kind == "read":
        return session.run("SELECT v FROM registers WHERE k = %s", (key,))[0][0]
    else:
        return [row[0] for row in session.run("SELECT v FROM list ORDER BY id", None)]
    return value


def attempt(session, client, kind, key, value):
    """The record of one operation, or None when there is no connection."""
    try:
        session.connect()
    except (psycopg2.Error, Late):
        session.drop()
        time.sleep(0.02)
        return None
    start, outcome = time.monotonic(), OK
    try:
        value = do(session, kind, key, value)
    except Late:
        outcome = UNKNOWN
    except psycopg2.Error as error:
        outcome = FAILED if error.pgcode in NOTHING_DONE else UNKNOWN
    end = time.monotonic()
    if outcome != OK:
        session.drop()
    return client, start, end, outcome, kind, key, value


def as_judged(record):
    """A swap is a read of the old value and a write of the new one, or a miss."""
    *head, kind, key, value = record
    if kind != "swap":
        return [record]
    old, new, *changed = value
    if changed == [0]:
        return [(*head, "miss", key, old)]
    return [(*head, "write", key, new)] + [(*head, "read", key, old) for _ in changed]


def work(dsn, host, index, emit, ended):
    """Client `index` of a host's; the first ones write. Values are unique: each has its client's number in it."""
    is_sleepy, count, known = index >= WRITERS + BUSY, 0, {}
    rng = random.Random(f"{SEED}/{host}/{index}")
    session = Session(dsn, SLEEPY_LIMIT_S if is_sleepy else LIMIT_S)
    while not ended.wait(rng.uniform(0, SLEEPY_PAUSE_S) if is_sleepy else PAUSE_S):
        is_list = rng.random() < 0.1
        kind = ("append" if is_list else "write") if index < WRITERS else ("scan" if is_list else "read")
        count += 1
        key, value = LIST if is_list else f"r{rng.randrange(REGISTERS)}", (host * 100 + index) * 1_000_000 + count
        if kind == "write" and key in known:
            kind, value = "swap", (known.pop(key), value)
        record = attempt(session, f"n{host}/{index}", kind, key, value)
        for one in as_judged(record) if record else []:
            emit(one)
            if one[3:5] == (OK, "write"):
                known[key] = one[-1]
    session.drop()


class History:
    """What is in some record files by now; they may still grow."""

    def __init__(self, paths):
        self.places = dict.fromkeys(paths, 0)
        self.operations = []

    def read(self):
        """Takes in what is new; a line that is not complete yet is left for the next time."""
        for path, place in self.places.items():
            with open(path, "rb") as f:
                f.seek(place)
                lines = f.read().rpartition(b"\n")[0]
            self.places[path] += len(lines) + (1 if lines else 0)
            for line in lines.splitlines():
                *most, value = json.loads(line)
                self.operations.append(Operation(*most, tuple(value) if isinstance(value, list) else value))
        return self.operations

    def settled(self):
        """Without the reads that may have seen a write that is still under way: such a write is in no file yet."""
        ends = {}
        for o in self.read():
            if o.kind in WRITES:
                ends[o.client] = o.end
        last = min(ends.values(), default=0)
        return [o for o in self.operations if o.kind in WRITES or o.end <= last]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--dsn", required=True)
    parser.add_argument("--host", type=int, required=True, help="its number")
    parser.add_argument("--out", required=True)
    args = parser.parse_args()
    ended, lock = threading.Event(), threading.Lock()
    with open(args.out, "w", buffering=1, encoding="utf-8") as out:
        def emit(record):
            with lock:
                out.write(json.dumps(record) + "\n")
        threads = [threading.Thread(target=work, args=(args.dsn, args.host, i, emit, ended)) for i in range(WRITERS + BUSY + SLEEPY)]
        for t in threads:
            t.start()
        sys.stdin.read()
        ended.set()
        for t in threads:
            t.join()


if __name__ == "__main__":
    main()
