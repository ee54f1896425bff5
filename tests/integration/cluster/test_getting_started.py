"""The commands of the README, getting-started.md and operations.md work and print what is shown. test_packages.py types the installation."""

import os
import pathlib
import re
import shutil
import subprocess
import textwrap

import pytest
import yaml

from barehost import BareHost
from guide import FENCED, Proofreader, chapter, chapters, matches, try_status
from lab import REPO, incomplete, wait_for
from runbooks import fresh_hosts, page

pytestmark = pytest.mark.lab


def test_three_fresh_hosts_become_a_cluster(tmp_path):
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as site, Proofreader(site.hosts) as guide:
        n1, n2, _ = guide.hosts.values()
        n1.start_packaged_postgresql()
        guide.build_cluster()
        guide.follow("Look at the cluster")
        guide.use_cluster()

        again = n2.run("mha-shell", "-f", "csv", text="SELECT 41 + 1;\n\\watch 1s c=2\n")
        assert again.split().count("42") == 3

        # What such a cluster says when it is asked for help.
        n2.run("tee", "/srv/node.yaml", text=n2.run("cat", "/etc/mha4rdb/node.yaml") + '\nbackup: {keep: 3, command: "curl -u joe:geheim"}\n')
        n2.run("mha-shell", "support-bundle", "--server-logs", "/srv/bundle.tar", "/srv/node.yaml")
        assert {"cluster/status.json", "host/node.yaml", "databases/main/server.log"} <= set(n2.run("tar", "-tf", "/srv/bundle.tar").split())
        text = n2.run("tar", "-xOf", "/srv/bundle.tar")
        assert "keep: 3" in text and "geheim" not in text
        assert not re.search(r"PRIVATE KEY|SCRAM-SHA-256\$", text)

        n2.run("ip", "link", "delete", "eth0")
        n2.process.kill()
        guide.follow("Test a failover")


@pytest.mark.long
def test_operations(tmp_path):
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as guide, Proofreader(guide.hosts, "operations.md") as reader:
        def is_settled():
            now = try_status(guide.hosts["n1"])
            return not incomplete(now) and now["health"]["status"] == "ok" and now["leader"] == now["groups"][0]["primary"]

        guide.build_cluster()
        for name in chapters("operations.md"):
            wait_for("a healthy cluster", is_settled, 240, 0.5)
            reader.follow(name)


def test_every_output_has_a_test():
    """Each of these pages has a Proofreader, the README quotes one of them, and test_chinese_manual.py compares the translations."""
    docs = pathlib.Path(REPO, "docs")
    with_output = {path.name for path in docs.rglob("*.md") if any(output for *_, output in FENCED.findall(path.read_text(encoding="utf-8")))}
    assert with_output == {"getting-started.md", "operations.md", "backup.md", "appliance.md"}
    quoted = {(*block.commands, block.output) for block in chapter("Using a cluster", "../README.md")}
    assert len(quoted) == readme().count("```text")
    assert quoted <= {(*block.commands, block.output) for block in page("getting-started.md")}


def test_only_varying_values_may_differ():
    shown = "epoch 1, tolerates 1, keep=7d\nn2  10.77.0.0/24  0/3000060  0 B  yes\n"
    assert matches(shown, "epoch 12, tolerates 1, keep=7d\nn2 10.77.0.0/24 0/50001A8 1.5 kB yes")
    for right, wrong in ("n2", "n3"), ("tolerates 1", "tolerates 0"), ("7d", "8d"), ("/24", "/16"), ("0 B", "0 s"), ("yes", ""), ("yes", "yes\nmore"):
        assert not matches(shown, shown.replace(right, wrong)), wrong
    assert matches("a\n...\nd", "a\nb\nc\nd") and matches("a\n...\nd", "a\nd")
    assert not matches("...\nok\n...", "not ok")


def test_a_wrong_or_skipped_output_is_seen(tmp_path):
    wrong = tmp_path / "page.md"
    wrong.write_text("## Name\n\nOn n1:\n\n```sh\nhostname\n```\n\n```text\nn2\n```\n")
    with BareHost("n1") as n1:
        with pytest.raises(AssertionError, match="but n1 printed:\nn1"), Proofreader({"n1": n1}, wrong) as reader:
            reader.follow("Name")
        with pytest.raises(AssertionError, match="not compared"), Proofreader({"n1": n1}, wrong):
            pass


def test_files_that_are_shown_are_those_that_are_installed():
    with open(os.path.join(REPO, "docs/deployment.md"), encoding="utf-8") as f:
        shown = [textwrap.dedent(block) for block in re.findall(r"(?:^    .*\n)+", f.read().split("## Setting up a host by hand")[1], re.M)]
    examples = {}
    for name in ("node.yaml", "vip.allow"):
        with open(os.path.join(REPO, "contrib/examples", name), encoding="utf-8") as f:
            examples[name] = f.read()
    node, installed = yaml.safe_load(shown[0]), yaml.safe_load(examples["node.yaml"])
    assert node["instances"][0].items() <= installed["instances"][0].items()
    assert dict(node, instances=0) == dict(installed, instances=0)
    assert shown[1].splitlines() == [line for line in examples["vip.allow"].splitlines() if not line.startswith("#")]


def readme():
    with open(os.path.join(REPO, "README.md"), encoding="utf-8") as f:
        return f.read()


def test_the_readme_names_scripts_and_options_that_there_are():
    lines = re.findall(r"^sudo (contrib/\w+) +(#.*)", readme(), re.M)
    assert [script for script, _ in lines[:2]] == ["contrib/demo", "contrib/check"]
    for script, comment in lines:
        said = subprocess.run([script, "--help"], cwd=REPO, capture_output=True, text=True, check=True).stdout
        assert not [option for option in re.findall(r"--\w+", comment) if option not in said], script


def test_the_demo_waits_until_the_cluster_is_healthy(tmp_path):
    """A real cluster is degraded only for a moment after `lab up`. This stand-in for the lab is degraded at every other status."""
    contrib = tmp_path / "contrib"
    contrib.mkdir()
    shutil.copy(os.path.join(REPO, "contrib/demo"), contrib)
    (contrib / "demo-timeline").touch()
    (contrib / "lab").write_text(textwrap.dedent("""\
        #!/bin/sh
        case $1 in
          env) echo LAB_ADDRESS_n1=a LAB_ADDRESS_n2=b LAB_ADDRESS_n3=c LAB_SQL_PORT=port LAB_USER=user ;;
          status) if rm asked 2>/dev/null; then echo 'health: ok'; else touch asked; echo 'health: degraded'; fi ;;
        esac
        """))
    (contrib / "lab").chmod(0o755)
    said = subprocess.check_output([contrib / "demo"], env=dict(os.environ, MHA_BIN="unused"), text=True)
    assert re.findall(r"^health: (\w+)", said, re.M) == ["ok", "ok"], said


@pytest.mark.long
def test_the_demo_shows_a_failover():
    env = dict(os.environ, LAB_DIR="/tmp/mha-demo-%d" % os.getpid())
    try:
        done = subprocess.run([os.path.join(REPO, "contrib/demo")], env=env, capture_output=True, text=True, check=False)
    finally:
        subprocess.run([os.path.join(REPO, "contrib/lab"), "down"], env=env, check=False, capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.findall(r"^health: (\w+)", done.stdout, re.M) == ["ok", "ok"], done.stdout
    story = ("the primary's host, loses power", "PostgreSQL acknowledges rows again", "is powered on again", "is back online",
             "is a replica again, the cluster is fully redundant")
    assert re.search(".*".join(story), done.stdout, re.S), done.stdout
    before, _, after = done.stdout.partition("is powered on again")
    assert re.search(r"node \w+ is unreachable", before) and "is unreachable" not in after, done.stdout
    assert done.stdout.count(" 0 of them missing now") == 2, done.stdout


@pytest.mark.long
def test_readme():
    typed = [line for block in re.findall(r"^```sh\n(.*?)^```", chapters("../README.md")["Tests"], re.M | re.S) for line in block.splitlines()]
    assert len(typed) > 4
    env = dict(os.environ, LAB_DIR="/tmp/mha-readme-%d" % os.getpid())
    try:
        for line in typed:
            done = subprocess.run(["bash", "-c", line.replace("sudo ", "")], cwd=REPO, env=env, capture_output=True, text=True, check=False)
            assert done.returncode == 0, "%s\n%s%s" % (line, done.stdout, done.stderr)
    finally:
        subprocess.run([os.path.join(REPO, "contrib/lab"), "down"], env=env, check=False, capture_output=True)
