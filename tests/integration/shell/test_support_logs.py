"""The support bundle has a server's logs only on request, and none of root's files."""

import os
import pathlib
import subprocess
import tarfile
import tempfile

import pytest

from storenode import BIN

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs files of two users")


@pytest.fixture(name="top")
def readable_directory():
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        yield pathlib.Path(name)


def put(path, text, owner="nobody"):
    subprocess.run(["install", "-D", "-o", owner, "-m", "640", "/dev/stdin", path], input=text.encode(), check=True)


def bundle(top, engine, *options):
    (top / "b.tar").unlink(missing_ok=True)
    (top / "node.yaml").write_text(f"cluster: c\nnode: n1\naddress: 127.0.0.1\nstate_dir: {top}/state\nrun_dir: {top}/run\ninstances:\n"
                                   f"  - {{group: main, engine: {engine}, data_dir: {top}/data, port: 26000, bin_dir: /usr/bin, os_user: nobody}}\n")
    subprocess.run([BIN / "mha-shell", "--node", f"unix:{top}/none", "support-bundle", *options, top / "b.tar", top / "node.yaml"],
                   check=True, timeout=120)
    with tarfile.open(top / "b.tar") as tar:
        return b"".join(tar.extractfile(member).read() for member in tar if "databases/" in member.name).decode()


@pytest.mark.parametrize("engine, conf, line, log", [
    ("opengauss", "data/postgresql.conf", "", "data/pg_log/postgresql-1.log"),
    ("vastbase", "data/postgresql.conf", "log_directory = '{}/a b' # moved", "a b/postgresql-1.log"),
    ("postgresql", "data/current_logfiles", "stderr logs/Monday", "data/logs/Monday"),
    ("mariadb", "state/dbd/main/server.cnf", "log-error={}/errors", "errors.err"),
    ("mysql", "state/dbd/main/server.cnf", "log_error", "data/host.err")])
def test_the_servers_own_log_is_included_only_on_request(top, engine, conf, line, log):
    put(top / conf, line.format(top) + "\n")
    put(top / log, 'ERROR: the cause\nLOG: parameter "repl_uuid" changed to "abc123"\n')
    for name in "server.log", "server.log.old", "command.log", "clone.log":
        put(top / "state/dbd/main" / name, "a statement\n")
    text = bundle(top, engine)
    assert "the cause" not in text and "a statement" not in text
    text = bundle(top, engine, "--server-logs")
    assert text.count("a statement") == 4
    assert "the cause" in text and "abc123" not in text


def test_links_and_settings_do_not_lead_to_files_of_root(top):
    put(top / "private/server.log", "only for root\n", "root")
    put(top / "data/log/own.log", "the cause\n")
    put(top / "data/current_logfiles", f"stderr {top}/private/server.log\n")
    (top / "data/pg_log").symlink_to(top / "private")
    (top / "state/dbd").mkdir(parents=True)
    (top / "state/dbd/main").symlink_to(top / "private")
    text = bundle(top, "postgresql", "--server-logs")
    assert "the cause" in text and "only for root" not in text
