"""The clients that people use, each through the same scenarios (scenarios.py), against PostgreSQL and against the store.

PostgreSQL is the oracle: what passes there and fails with the store is the store's fault; where the two differ by design, the scenario says why.
The clients' programs are in drivers/; contrib/setup installs what they need.

Run: /usr/bin/python3 -m pytest tests/integration/clients [-k "store and jdbc"]
"""
import datetime
import json
import os
import subprocess
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import programs  # noqa: E402
from scenarios import CLIENTS, SCENARIOS, By, Fails, Has, runs_with  # noqa: E402
from servers import SERVERS  # noqa: E402
from storenode import STORED  # noqa: E402

TYPES = {"{blob}": {"postgresql": "BYTEA", "store": "BLOB"}}
LEFTOVERS = ("u", "t", "child", "parent")
ESCAPES = str.maketrans({"\\": "\\\\", "\t": "\\t", "\n": "\\n", "\r": "\\r"})
KINDS = {int: "i", float: "f", str: "t", bytes: "b", bool: "o", datetime.date: "d", datetime.datetime: "s", type(None): "n"}


def field(value):
    """A value as the drivers read it."""
    text = {bytes: bytes.hex, bool: lambda v: str(v).lower()}.get(type(value), str)(value)
    return f"{KINDS[type(value)]}:{'' if value is None else text}"


def literal(value):
    if value is None or isinstance(value, (bool, int, float)):
        return "NULL" if value is None else str(value)
    return f"'\\x{value.hex()}'::bytea" if isinstance(value, bytes) else "'%s'" % str(value).replace("'", "''")


class Driver:
    """A client's program, and the server that it talks to."""

    def __init__(self, name, server, environment):
        self.client = CLIENTS[name]
        self.answers_as, self.server = ("postgresql", "store") if server == "new cluster" else (server, server)
        env = dict(os.environ, NODE_PATH=f"{programs.OUT}/node/node_modules", LC_ALL="C.UTF-8", **environment)
        self.process = subprocess.Popen(programs.command(name), env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, *fields):
        self.process.stdin.write("\t".join(str(f).translate(ESCAPES) for f in fields) + "\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        assert line, "the driver has ended with exit code %s" % self.process.wait()
        return json.loads(line)

    def close(self):
        self.process.stdin.close()
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.kill()
        self.process.stdout.close()

    def kill(self):
        """One that did not answer in time is of no use to the next scenario."""
        self.process.kill()
        self.process.wait()

    def statement(self, sql, values):
        """The text and the values as this client wants them."""
        for name, by_server in TYPES.items():
            sql = sql.replace(name, by_server[self.answers_as])
        for i in range(len(values), 0, -1):
            new = {"$": f"${i}", "inline": literal(values[i - 1])}.get(self.client.parameters, self.client.parameters)
            sql = sql.replace(f"${i}", new)
        return sql, [] if self.client.parameters == "inline" else [field(v) for v in values]

    def carry_out(self, operation, args):
        if operation in ("exec", "query"):
            sql, values = self.statement(args[0], args[1:])
            return self.ask(operation, sql, *values)
        if operation == "repeat":
            sql, values = self.statement(args[1], args[2:])
            return self.ask(operation, args[0], sql, *values)
        if operation == "batch":
            width = len(args[1][0])
            sql = self.statement(args[0], args[1][0])[0]
            return self.ask(operation, sql, width, *[field(v) for row in args[1] for v in row])
        return self.ask(operation, *args)


def is_same(wanted, cell):
    """A value against the text that a driver made of it."""
    if wanted is None or cell is None:
        return wanted is None and cell is None
    if isinstance(wanted, bool):
        return cell in (("true", "t") if wanted else ("false", "f"))
    if isinstance(wanted, float):
        return float(cell) == wanted
    if isinstance(wanted, datetime.datetime):
        return datetime.datetime.fromisoformat((cell + "000000")[:26] if "." in cell else cell) == wanted
    return cell == ("\\x" + wanted.hex() if isinstance(wanted, bytes) else str(wanted))


def is_same_row(wanted, row):
    return len(wanted) == len(row) and all(map(is_same, wanted, row))


def types_of(rows):
    return [next((type(v).__name__ for v in column if v is not None), None) for column in zip(*rows)]


def objection(driver, step, wanted, answer):
    """What is wrong with an answer, or None."""
    if isinstance(wanted, Fails):
        position = getattr(wanted.position, driver.answers_as, None) if isinstance(wanted.position, By) else wanted.position
        if answer.get("error") != wanted.code:
            return f"SQLSTATE {wanted.code} is expected"
        return f"position {position} is expected" if position and int(answer.get("position") or 0) != position else None
    if "error" in answer:
        return f"{wanted!r} is expected"
    if wanted is None:
        return None
    if isinstance(wanted, Has):
        missing = [r for r in wanted.rows if not any(is_same_row(r, row) for row in answer["rows"])]
        return f"{missing!r} must be among the rows" if missing else None
    if isinstance(wanted, list):
        rows = answer.get("rows")
        if rows is None or len(rows) != len(wanted) or not all(map(is_same_row, wanted, rows)):
            return f"{wanted!r} is expected"
        types = types_of(wanted)
        has_types = step[0] != "meta" and "types" in answer and wanted
        wrong = has_types and [(i, t, a) for i, (t, a) in enumerate(zip(types, answer["types"])) if t and t != a]
        return f"columns have other types (column, expected, given): {wrong}" if wrong else None
    return None if wanted == answer.get("text" if isinstance(wanted, str) else "count") else f"{wanted!r} is expected"


@pytest.fixture(scope="session", params=[*SERVERS, "new cluster"])
def server(request):
    """The plain store has the sqlite dialect. A new cluster's store has to give PostgreSQL's answers."""
    if request.param != "postgresql" and not STORED.exists():
        pytest.skip(f"{STORED} is not built (MHA_BIN)")
    with SERVERS["store"]("postgresql") if request.param == "new cluster" else SERVERS[request.param]() as environment:
        yield request.param, environment


@pytest.fixture(scope="session")
def drivers(server):
    started = {}

    def get(client):
        if client not in started or started[client].process.poll() is not None:
            started[client] = Driver(client, *server)
        return started[client]
    yield get
    for driver in started.values():
        driver.close()


def play(driver, scenario):
    answer = driver.ask("connect")
    assert "error" not in answer, answer
    for name in LEFTOVERS:
        driver.ask("exec", f"DROP TABLE IF EXISTS {name}")
    for step in SCENARIOS[scenario]:
        step = getattr(step, driver.server) if isinstance(step, By) else step
        operation, *args, wanted = step
        answer = driver.carry_out(operation, args)
        wrong = objection(driver, step, wanted, answer)
        assert not wrong, "%s %s\n%s; the answer is %s" % (operation, " ".join(str(a)[:300] for a in args), wrong, str(answer)[:1500])


CASES = [(client, name) for client, about in CLIENTS.items() for name, steps in SCENARIOS.items() if runs_with(about, steps)]


@pytest.mark.parametrize("client, scenario", CASES, ids=["%s: %s" % c for c in CASES])
def test_client(drivers, client, scenario):
    driver = drivers(client)
    try:
        play(driver, scenario)
    except TimeoutError:
        driver.kill()
        raise
