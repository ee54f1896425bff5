"""A bank of 50 MB in the store, with transfers of up to 20 MB, audits and migrations at the same time.

Each account fills a page. A row of the journal moves one unit from each of `size` accounts to each of the next `size`, so any part of a commit shows
in the totals, and the journal determines every balance.
"""
import collections
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable
from typing import Any

import psycopg2

ACCOUNTS = 12800
LARGE_SIZES = (2560, 50, 500, 700)  # SQLite's automatic checkpoint would begin at 1,000 pages
ROLLED_BACK = ("40001", "57P03", "53100", "72000")
SCHEMA = """
CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER, moves INTEGER, closed TEXT, note BLOB);
CREATE INDEX account_balance ON account (id, balance);
CREATE TABLE journal (id INTEGER PRIMARY KEY, first INTEGER, size INTEGER);
CREATE TRIGGER book AFTER INSERT ON journal BEGIN
    UPDATE account SET balance = balance + iif(id < new.first + new.size, -1, 1), moves = moves + 1
    WHERE id >= new.first AND id < new.first + 2 * new.size;
END;
CREATE TABLE receipt (valid text)"""
FILL = "WITH RECURSIVE n(i) AS (SELECT %s UNION ALL SELECT i + 1 FROM n LIMIT 400) INSERT INTO account SELECT i, 0, 0, NULL, zeroblob(3900) FROM n"
TOTALS = "SELECT count(*), sum(balance), sum(moves) FROM account NOT INDEXED"
BOOKED = "SELECT 2 * ifnull(sum(size), 0) FROM journal"
MIGRATIONS = (("ALTER TABLE account RENAME closed TO closed_at", "ALTER TABLE receipt ALTER valid TYPE boolean USING valid::boolean"),
              ("ALTER TABLE account RENAME closed_at TO closed", "ALTER TABLE receipt ALTER valid TYPE text"))


def create(cursor: Any) -> None:
    cursor.execute(SCHEMA)
    for first in range(0, ACCOUNTS, 400):
        cursor.execute(FILL, (first,))


class Bank:
    """Each step of a client connects through one of the functions, which return psycopg2 connections."""

    def __init__(self, connectors: list[Callable[[], Any]], seed: int) -> None:
        self.connectors = connectors
        self.counts: collections.Counter[str] = collections.Counter()  # steps that succeeded, and SQLSTATEs
        self.faults: list[str] = []
        self.committed: set[int] = set()
        self.refused: set[int] = set()
        self.numbers, self.large_sizes = itertools.count(1), itertools.cycle(LARGE_SIZES)
        self.stop, self.migrating = threading.Event(), threading.Lock()
        self.pauses_s = {self.small: 0.02, self.large: 0.7, self.audit: 0.1, self.migrate: 0.7, self.purge: 0.1, self.confirm: 0.1}
        self.threads = [threading.Thread(target=self.run, args=(step, random.Random(f"{seed}/{step.__name__}"))) for step in self.pauses_s]

    def __enter__(self) -> "Bank":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def run(self, step: Any, rng: random.Random) -> None:
        while not self.stop.wait(self.pauses_s[step]):
            try:
                with contextlib.closing(rng.choice(self.connectors)()) as connection:
                    connection.autocommit = True
                    step(connection.cursor(), rng)
                self.counts[step.__name__] += 1
            except psycopg2.Error as error:
                self.counts[f"{step.__name__} {error.pgcode}"] += 1
                if error.pgcode not in (*ROLLED_BACK, None, "08007"):
                    self.faults.append(f"{step.__name__}: {error.pgcode} {error}")

    def transfer(self, cursor: Any, rng: random.Random, size: int) -> None:
        number = next(self.numbers)
        sql = f"INSERT INTO journal VALUES ({number}, {rng.randrange(ACCOUNTS - 2 * size)}, {size})"
        try:
            cursor.execute(rng.choice([sql, f"BEGIN; {sql}; COMMIT"]))
        except psycopg2.Error as error:
            if error.pgcode in ROLLED_BACK:
                self.refused.add(number)
            raise
        self.committed.add(number)

    def small(self, cursor: Any, rng: random.Random) -> None:
        self.transfer(cursor, rng, 1)

    def large(self, cursor: Any, rng: random.Random) -> None:
        self.transfer(cursor, rng, next(self.large_sizes))

    def audit(self, cursor: Any, rng: random.Random) -> None:
        begin = rng.choice(["", "", "BEGIN READ ONLY", "BEGIN"])
        found: list[int] = []
        for sql in [f"{begin}; {TOTALS}", BOOKED] if begin else [f"SELECT *, ({BOOKED}) FROM ({TOTALS})"]:
            cursor.execute(sql)
            found += map(int, cursor.fetchone())
        if found[:3] != [ACCOUNTS, 0, found[3]]:
            self.faults.append(f"accounts, total, moves and booked moves are {found}")

    def migrate(self, cursor: Any, rng: random.Random) -> None:
        with self.migrating:
            cursor.execute("BEGIN IMMEDIATE; SELECT 1 FROM pragma_table_info('account') WHERE name = 'closed_at'")
            for sql in ("SET mha.dialect = postgresql", *MIGRATIONS[cursor.rowcount]):
                cursor.execute(sql)
            time.sleep(rng.uniform(0, 0.3))  # others queue behind it
            cursor.execute("COMMIT")

    def purge(self, cursor: Any, rng: random.Random) -> None:
        """No account is ever closed."""
        with contextlib.suppress(psycopg2.errors.UndefinedColumn):
            cursor.execute(f'DELETE FROM account WHERE id = 0 AND "{rng.choice(["closed", "closed_at"])}" IS NOT NULL')

    def confirm(self, cursor: Any, rng: random.Random) -> None:
        for sql in ("SET mha.dialect = postgresql", "INSERT INTO receipt VALUES ('true')", "SELECT 1 FROM receipt WHERE valid <> 'true'"):
            cursor.execute(sql)
        if cursor.rowcount > 0:
            self.faults.append(f"{cursor.rowcount} receipts are not valid")

    def check(self, cursor: Any) -> None:
        """After the clients have stopped."""
        cursor.execute("SELECT id, first, size FROM journal")
        journal = cursor.fetchall()
        booked = {number for number, _, _ in journal}
        assert (self.committed - booked, self.refused & booked) == (set(), set())
        assert max(size for _, _, size in journal) == max(LARGE_SIZES)
        balances = [0] * ACCOUNTS
        for _, first, size in journal:
            for account in range(first, first + size):
                balances[account] -= 1
                balances[account + size] += 1
        cursor.execute("SELECT balance FROM account NOT INDEXED ORDER BY id")
        assert [balance for balance, in cursor.fetchall()] == balances
        cursor.execute("PRAGMA integrity_check")
        assert cursor.fetchall() == [("ok",)]
