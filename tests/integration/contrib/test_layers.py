"""contrib/include-rules and contrib/call-rules, run on a small tree with the real table of layers."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from lab import REPO


@pytest.fixture
def root(tmp_path):
    (tmp_path / "contrib").mkdir()
    for name in ("include-rules", "call-rules", "layers.py", "layers.txt"):
        shutil.copy(Path(REPO, "contrib", name), tmp_path / "contrib")
    write(tmp_path / "core/config/engine.c", Path(REPO, "core/config/engine.c").read_text())
    return tmp_path


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def run(root, script, *args):
    return subprocess.run([root / "contrib" / script, *args], cwd=root, capture_output=True, text=True, check=False)


def build(root, sources):
    """Compiles {path: text} into build/release."""
    directory = root / "build/release"
    directory.mkdir(parents=True)
    entries = []
    for number, (name, text) in enumerate(sources.items()):
        write(root / name, text)
        command = ["cc", "-o", f"{number}.o", "-c", str(root / name)]
        subprocess.run(command, cwd=directory, check=True)
        entries.append({"directory": str(directory), "file": str(root / name), "command": " ".join(command)})
    write(directory / "compile_commands.json", json.dumps(entries))


def function(name, calls=None):
    return f"void {calls}(void);\nvoid {name}(void) {{ {calls}(); }}\n" if calls else f"void {name}(void) {{}}\n"


@pytest.mark.parametrize("source, header, is_allowed", [
    ("store/node/a.c", "store/dq/dq.h", True),
    ("store/node/a.c", "core/base/str.h", True),
    ("store/dq/a.c", "store/node/node.h", False),
    ("store/frontend/work/a.c", "store/frontend/frontend.h", False),  # the parent folder is a higher layer
    ("shell/term/a.h", "shell/command.h", False),
    ("vipd/a.c", "core/control/view.h", False),
    ("drivers/mysql/a.c", "drivers/pgbase/server/state.h", False),
    ("drivers/mysql/server/a.c", "drivers/mysql/verbs/verbs.h", False),
    ("drivers/opengauss/verbs/a.c", "drivers/pgbase/server/connect.h", True),
    ("drivers/opengauss/verbs/a.c", "drivers/postgresql/server/hba.h", False),
    ("drivers/dbd/registry.c", "drivers/mysql/mysql.h", True),
    ("drivers/dbd/guard.c", "drivers/mysql/mysql.h", False),
])
def test_includes_go_down_only(root, source, header, is_allowed):
    write(root / source, f'#include "{header}"\n')
    done = run(root, "include-rules", source)
    assert done.returncode == (0 if is_allowed else 1), done.stderr
    assert (f"{source}:1: " in done.stdout) != is_allowed


@pytest.mark.parametrize("source, line, is_allowed", [
    ("core/jobs/a.c", 'return strcmp(engine, "mariadb") == 0;', False),
    ("shell/commands/a.c", 'return c == \'"\' && str_is_one_of(engine, "other|vastbase");', False),
    ("drivers/backup/restic/a.c", 'return strcmp(engine, "postgresql") == 0;', False),
    ("drivers/mysql/server/a.c", 'return strcmp(engine, "mariadb") == 0;', True),
    ("core/jobs/a.c", '/* such as "mysql" */ puts("/etc/mysql");', True),
    ("store/admin/a.c", 'return strcmp(dialect, "postgresql") == 0;', True),
])
def test_only_the_table_and_the_drivers_name_an_engine(root, source, line, is_allowed):
    write(root / source, "\n" + line + "\n")
    done = run(root, "include-rules", source, "core/config/engine.c")
    assert done.returncode == (0 if is_allowed else 1), done.stderr
    assert (f"{source}:2: names the engine" in done.stdout) != is_allowed


@pytest.mark.parametrize("folder, count, is_allowed", [("core/jobs", 40, True), ("core/jobs", 41, False), ("tests/sim", 41, True)])
def test_a_folder_of_the_product_has_at_most_40_source_files(root, folder, count, is_allowed):
    for number in range(count):
        write(root / folder / f"{number}.c", "")
        write(root / folder / f"{number}.h", "")
    done = run(root, "include-rules", folder + "/0.c")
    assert done.returncode == (0 if is_allowed else 1), done.stderr
    assert (f"{folder}: {count} source files" in done.stdout) != is_allowed


def test_a_call_to_a_higher_layer_is_reported_without_any_include(root):
    build(root, {"store/dq/a.c": function("low", "high"), "store/node/b.c": function("high", "low")})
    done = run(root, "call-rules", "--cycles")
    assert done.returncode == 1, done.stderr
    assert done.stdout.splitlines() == ["2 files in store/dq and store/node: a b",
                                        "store/dq/a.c: store/dq may not call store/node: high in store/node/b.c"]


def test_an_unused_function_cannot_hide_behind_one_of_another_program(root):
    build(root, {"shell/term/a.c": function("a"), "shell/c.c": function("main", "a"), "core/run/d.c": function("a")})
    done = run(root, "call-rules")
    assert (done.returncode, done.stdout) == (1, "core/run/d.c: the product does not use a\n"), done.stderr


def test_calls_down_and_cycles_inside_a_folder_pass(root):
    build(root, {"shell/term/a.c": function("a", "b"), "shell/term/b.c": function("b", "a"), "shell/c.c": function("main", "a"),
                 "core/run/d.c": function("a"), "core/run/e.c": function("main", "a")})  # the same name in another program
    done = run(root, "call-rules")
    assert (done.returncode, done.stdout) == (0, "call rules: 5 files, none breaks one\n"), done.stderr


def test_a_pure_layer_may_not_read_the_clock(root):
    build(root, {"core/jobs/data/a.c": function("step", "clock_now_ms"), "core/base/clock.c": function("clock_now_ms")})
    done = run(root, "call-rules")
    assert done.returncode == 1 and "core/jobs/data is pure" in done.stdout, done.stderr


def test_a_function_that_only_tests_call_is_reported(root):
    build(root, {"vipd/a.c": function("local") + function("main", "local") + function("spare"), "tests/b.c": function("main", "spare")})
    done = run(root, "call-rules")
    assert (done.returncode, done.stdout) == (1, "vipd/a.c: the product does not use spare\n"), done.stderr


def test_an_incomplete_build_does_not_pass(root):
    build(root, {"vipd/a.c": function("a")})
    (root / "build/release/0.o").unlink()
    done = run(root, "call-rules")
    assert done.returncode == 2 and "has no complete build" in done.stderr


def test_the_table_cannot_allow_a_cycle(root):
    table = root / "contrib/layers.txt"
    table.write_text(table.read_text().replace("shell/term:", "shell/term: client"))
    done = run(root, "include-rules", "vipd/a.c")
    assert done.returncode == 1 and "shell/term may not use shell/client" in done.stderr


@pytest.mark.parametrize("source, call, is_allowed", [
    ("core/jobs/a.c", 'sql_add(b, "DELETE FROM node WHERE name = ?;", f(x, y));', True),
    ("core/jobs/a.c", 'sql_add(b, "DELETE FROM node WHERE name = ? OR name = ?;", name);', False),
    ("core/jobs/a.c", 'buf_printf(b, "DELETE FROM node WHERE id = %d;", id);', False),
    ("store/db/a.c", 'snprintf(s, n, "SELECT 1 FROM t "\n "WHERE name = \'x:%s\'", name);', False),
    ("store/db/a.c", 'sqlite3_snprintf(n, s, "SELECT 1 FROM t WHERE name = %Q", name);', True),
])
def test_values_are_not_formatted_into_sql(root, source, call, is_allowed):
    shutil.copy(Path(REPO, "contrib/sql-rules"), root / "contrib")
    write(root / source, call)
    done = run(root, "sql-rules", source)
    assert (done.returncode, f"{source}:1: " in done.stdout) == (0 if is_allowed else 1, not is_allowed), done.stderr
