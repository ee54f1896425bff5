"""SQLite's own corpus through the SQL port: every record gives what SQLite gives in this process, in both forms of the protocol.

The simple form asks for text, the extended form for binary results, so that a wrong type of a column shows. The corpus is taken from
$MHA_SQLLOGICTEST (default: ../shared/sqllogictest beside this checkout). The counts are printed behind the test's name.
"""
import collections
import os
import pathlib
import shutil
import sqlite3
import struct
import tempfile
import time

import pytest

import sqllogic
from storenode import REPO, STORED, Node, free_ports, init

CORPUS = pathlib.Path(os.environ.get("MHA_SQLLOGICTEST", REPO / "../shared/sqllogictest"))
FILES = sorted(CORPUS.glob("*.test"))
RECORDS = 11195  # of the seventeen files: one that is cut short or not read must not pass for a success
MAY_TAKE_S = 2400
AT_ONCE = 50  # records that are sent before the first answer is read

# What SQLite itself does not answer as the corpus wants. One record has two statements, which neither Python's sqlite3 nor the
# extended protocol takes as one; the four behind it are sums and means beyond an integer's range, printed by other rules.
AGGFUNC = "evidence-slt_lang_aggfunc.test"
TWO_STATEMENTS = (AGGFUNC, 476)
NOT_AS_WRITTEN = {(AGGFUNC, line) for line in (476, 480, 484, 491, 496)}

# Refused with 0A000 (and then not there to be dropped): sessions share the connections to the store.
VIEWS = "evidence-slt_lang_createview.test"
TEMPORARY = {(VIEWS, line) for line in (48, 52, 115, 119)}

pytestmark = [
    pytest.mark.skipif(not STORED.exists(), reason=f"{STORED} is not built (MHA_BIN)"),
    pytest.mark.skipif(not FILES, reason=f"THE SQL GATE DID NOT RUN: no *.test in {CORPUS} (MHA_SQLLOGICTEST)"),
]


def start(base, name):
    n = Node(base, name, "127.0.0.1", free_ports("127.0.0.1", 3))
    n.configure([n])
    n.start()
    init(n)
    n.grant()
    return n


@pytest.fixture
def nodes():
    """One for each form of the protocol, so that each record is run once here and at the same time there."""
    base = pathlib.Path(tempfile.mkdtemp(prefix="mha-slt-"))
    started = []
    try:
        for form in (sqllogic.simple, sqllogic.extended):
            started.append(start(base, form.__name__))
        yield started
        for n in started:
            n.stop()
    finally:
        for n in started:
            if n.is_alive():
                n.process.kill()
                n.process.wait()
        shutil.rmtree(base)


class Far:
    """A session that runs the records in one form of the protocol."""

    def __init__(self, node, form):
        self.form = form
        self.wire = sqllogic.Wire(str(node.run / f".s.PGSQL.{node.port}"))
        self.encoder = sqllogic.Encoder(form is sqllogic.extended)

    def send(self, name, records):
        texts = []
        for record in records:
            texts.append(record.sql)
            if (name, record.line) == TWO_STATEMENTS and self.form is sqllogic.extended:
                texts += record.sql.split("\n")  # behind the refusal, one by one
        self.wire.send(texts, self.form)

    def difference(self, key, record, is_taken, rows):
        """None when the next answer is what SQLite gave here."""
        if key == TWO_STATEMENTS and self.form is sqllogic.extended:
            states = [self.wire.answer().sqlstate for _ in range(3)]
            return None if states == ["42601", None, None] else f"two statements in one Parse: {states}"
        try:
            # The store analyzes its tables, so it may choose another plan than SQLite does here.
            answer = self.wire.answer(lambda oids: self.encoder.rows(rows, oids), record.sort == "nosort" or "ORDER BY" in record.sql)
        except (struct.error, TypeError) as error:
            raise AssertionError(f"{key}: {record.sql}: a column has a type that its value does not fit: {error}") from error
        if key in TEMPORARY:
            is_same = answer.sqlstate in ("0A000", "42P01")
        else:
            is_same = (answer.sqlstate is None) == is_taken and answer.rows == [] and (rows == [] or answer.oids != [])
        return None if is_same else f"{self.form.__name__}: {answer}"


class Comparison:
    """One file, in this process and over the wire."""

    def __init__(self, nodes, path):
        self.path = path
        self.here = sqlite3.connect(":memory:", isolation_level=None)
        self.far = [Far(n, form) for n, form in zip(nodes, (sqllogic.simple, sqllogic.extended))]
        self.counts, self.wrong = collections.Counter(), []

    def run_here(self, record):
        """(whether SQLite takes it, its rows)"""
        try:
            return True, self.here.execute(record.sql).fetchall()
        except sqlite3.Error:
            return False, []

    def check(self, record):
        key = (self.path.name, record.line)
        if key == TWO_STATEMENTS:
            self.here.executescript(record.sql)
            is_taken, rows = True, []
        else:
            is_taken, rows = self.run_here(record)
        is_as_written = is_taken == record.ok and (not record.is_query or sqllogic.is_expected(record, rows))
        if not is_as_written and key not in NOT_AS_WRITTEN:
            self.wrong.append(f"{key}: SQLite in this process gives {rows[:3]}")
        for far in self.far:
            difference = far.difference(key, record, is_taken, rows)
            if difference:
                self.wrong.append(f"{key}: {record.sql}\n  here: {is_taken} {rows[:3]}\n  {difference}"[:1500])
        self.counts["refused" if key in TEMPORARY else "query" if record.is_query else "statement"] += 1

    def run(self):
        records = list(sqllogic.read_records(self.path))
        for at in range(0, len(records), AT_ONCE):
            some = records[at : at + AT_ONCE]
            for far in self.far:
                far.send(self.path.name, some)
            for record in some:
                self.check(record)
        return len(records)

    def clean(self):
        found = self.here.execute("SELECT type, name FROM sqlite_master WHERE type IN ('view', 'table')").fetchall()
        for far in self.far:
            for kind, name in found:
                far.wire.send([f'DROP {kind} IF EXISTS "{name}"'], sqllogic.simple)
                far.wire.answer()
            far.wire.close()
        self.here.close()


@pytest.mark.seconds(MAY_TAKE_S)
@pytest.mark.long
def test_the_corpus_gives_what_sqlite_gives(nodes, capsys):
    total, wrong = 0, []
    for path in FILES:
        begin = time.monotonic()
        comparison = Comparison(nodes, path)
        total += comparison.run()
        comparison.clean()
        wrong += comparison.wrong
        with capsys.disabled():
            counts = ", ".join(f"{n} {what}" for what, n in sorted(comparison.counts.items()))
            print(f"\n  {path.name}: {counts}; {len(comparison.wrong)} wrong; {time.monotonic() - begin:.1f} s", end="", flush=True)
    assert not wrong, "\n".join(wrong[:20])
    assert total == RECORDS
