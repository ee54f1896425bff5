"""ORMs and tools in the postgresql dialect. Each program in tools/ migrates, alters, reads and writes, inserts 1,000 rows and introspects.
It must print the same with the store as with PostgreSQL. `contrib/setup --all` installs the tools of the long cases.

Run: /usr/bin/python3 -m pytest tests/integration/clients/test_tools.py [-k django]
"""
import difflib
import os
import pathlib
import subprocess
import sys

import programs
import pytest
from servers import drop_tables
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SOURCES = pathlib.Path(__file__).resolve().parent / "tools"
STEPS = ["migrate", "alter", "crud", "bulk", "introspect"]
IN_CI = ["alembic_tool.py", "asyncpg_tool.py"]
LONG = ["django_tool.py", "pgcli_tool.py", "knex.js", "sequelize.js", "typeorm.js", "drizzle.js", "kysely.js",
        "pdo.php", "sqlx.go", "activerecord.rb"]


def command(source):
    if source.suffix != ".go":
        return [{".py": sys.executable, ".js": "node", ".php": "php", ".rb": "ruby"}[source.suffix], source]
    target = programs.OUT / source.stem
    if programs.is_old(target, [source]):
        programs.run("go", "build", "-o", target, source, **programs.GO_ENV)
    return [target]


def output(source, environment):
    drop_tables(environment)
    env = dict(os.environ, NODE_PATH=f"{programs.OUT}/node/node_modules", NODE_EXTRA_CA_CERTS=environment["PGSSLROOTCERT"], **environment)
    done = subprocess.run(command(source), env=env, capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, f"{environment['PGDATABASE']}: {done.stdout[-500:]}\n{done.stderr[-4000:]}"
    return done.stdout.splitlines()


@pytest.mark.parametrize("tool", IN_CI + [pytest.param(tool, marks=pytest.mark.long) for tool in LONG])
def test_a_tool_sees_what_it_sees_with_postgresql(servers, tool):
    expected, found = (output(SOURCES / tool, environment) for environment in servers)
    assert [step for step in STEPS if any(line.startswith(step) for line in expected)] == STEPS
    assert not (difference := "\n".join(difflib.unified_diff(expected, found, "PostgreSQL", "store", n=0))), difference
