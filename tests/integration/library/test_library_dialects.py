"""The library's own statements and the manual's examples, on a new cluster's store in either dialect."""

import re
import signal
import subprocess

import pytest

from library import EXAMPLES, LIBRARY, load
from losingproxy import ANSWER, REQUEST, LosingProxy
from storenode import REPO, Node, create, free_ports, wait_for

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()

WATCHER = r"""
#include <mha4rdb.h>
#include <stdio.h>

static void changed(void *, const mha_event *e)
{
    printf("%lld %s\n", (long long)e->id, e->text);
    fflush(stdout);
}

int main(int, char **argv)
{
    mha_subscription *s;
    mha *m;

    if (mha_connect(argv[1], &m) != MHA_OK || mha_watch_table(m, "vm", changed, NULL, &s) != MHA_OK)
        return puts(mha_errmsg());
    puts("watching");
    fflush(stdout);
    return getchar() != EOF;
}
"""


@pytest.fixture(name="store", params=["postgresql", "sqlite"])
def new_store(request, tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("d"), "n1", "127.0.0.1", free_ports("127.0.0.1", 3))
    node.configure([node])
    node.start()
    try:
        create(node, request.param, "relaxed")
        node.grant()
        node.dialect, node.options = request.param, f"hosts=127.0.0.1:{node.port} user=app"
        yield node
    finally:
        node.stop()


def build(source, folder, compiler="cc"):
    program = folder / "program"
    subprocess.run([compiler, f"-I{REPO}/store/client", source, LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}", "-o", program], check=True)
    return program


@pytest.mark.parametrize("session", [None, "postgresql", "sqlite"])
def test_certain_commits(store, session):
    """Whatever the store and the handle speak, each write is applied once, and the handle keeps its dialect."""
    proxy = LosingProxy(("127.0.0.1", store.port))
    for number, what in enumerate((REQUEST, ANSWER)):
        with mha.connect(f"hosts=127.0.0.1:{proxy.port} user=app commit=certain") as db:
            if session is not None:
                db.execute(f"SET mha.dialect = {session}")
            db.execute("CREATE TABLE IF NOT EXISTS job (n integer)")
            proxy.lose(what)
            db.execute("INSERT INTO job VALUES ($1)", number)
            assert proxy.lost == number + 1
            assert db.execute("SELECT count(*) FROM job") == [(number + 1,)]
            assert db.execute("SHOW mha.dialect") == [(session or store.dialect,)]
    proxy.close()


def test_a_deferred_violation_reads_the_same_with_certain_commits(store):
    errors = []
    for option in "", " commit=certain":
        with mha.connect(store.options + option) as db:
            db.execute("CREATE TABLE IF NOT EXISTS vm (id integer PRIMARY KEY, parent integer REFERENCES vm DEFERRABLE INITIALLY DEFERRED)")
            with pytest.raises(mha.Error) as error:
                db.batch(("INSERT INTO vm VALUES (1, 2)",))
            errors.append((error.value.sqlstate, str(error.value)))
    assert errors[0] == errors[1] and errors[0][0] == "23503"


def test_a_watcher_catches_up_from_the_change_log(store, tmp_path):
    (tmp_path / "watcher.c").write_text(WATCHER)
    program = build(tmp_path / "watcher.c", tmp_path)
    with store.pg3() as c:
        c.execute("CREATE TABLE vm (id integer)")
        with subprocess.Popen([program, store.options], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as watcher:
            assert watcher.stdout.readline() == "watching\n"
            c.execute("INSERT INTO vm VALUES (1)")
            first = int(watcher.stdout.readline().split()[0])
            watcher.send_signal(signal.SIGSTOP)
            try:
                others = "FROM pg_stat_activity WHERE pid <> pg_backend_pid()"
                c.execute("SELECT pg_terminate_backend(pid) " + others)
                wait_for(lambda: c.execute("SELECT count(*) " + others).fetchone() == (0,), "the watcher's sessions to end")
                c.execute("INSERT INTO vm VALUES (2)")
            finally:
                watcher.send_signal(signal.SIGCONT)
            second, table = watcher.stdout.readline().split(maxsplit=1)
            assert int(second) > first >= 1 << 32 and table == "vm\n"

        queries = re.findall(r"SELECT .* FROM mha_change[^;]*", (REPO / "docs/watch.md").read_text())
        with mha.connect(store.options) as db:
            assert [db.execute(sql, *[first] * sql.count("$1")) for sql in queries] == [[(1,)], [("vm",)], [(int(second),)]]


@pytest.mark.parametrize("name, arguments, output", [
    ("README.md", [], "time_zone = Asia/Shanghai\n"), ("README.zh.md", [], "time_zone = Asia/Shanghai\n"),
    ("embedded.c", [], "mail on rack1-b: 8192 MB\nweb on rack1-a: 4096 MB\n"), ("settings.cpp", ["-", "colour", "blue"], "colour = blue\n")])
def test_an_embedded_example_needs_only_mha_connect(store, tmp_path, name, arguments, output):
    text = re.search(r"```c\n(.*?)```", (REPO / name).read_text(), re.S)[1] if name.endswith(".md") else (EXAMPLES / name).read_text()
    text, count = re.subn(r"mha_open\(.*?, (NULL|nullptr), ", f'mha_connect("{store.options}", ', text)
    assert count == 1
    source = tmp_path / ("example.cpp" if name.endswith(".cpp") else "example.c")
    source.write_text(text)
    program = build(source, tmp_path, "c++" if name.endswith(".cpp") else "cc")
    for _ in range(2):
        assert subprocess.check_output([program, *arguments], text=True) == output


def test_the_writer_example(store, tmp_path):
    subprocess.run([build(EXAMPLES / "writer.c", tmp_path), store.options + " commit=certain", "5"], check=True)
    with store.pg3() as c:
        assert c.execute("SELECT count(*), min(total) FROM job, job_count").fetchone() == (5, 5)
