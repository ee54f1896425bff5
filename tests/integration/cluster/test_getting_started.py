"""What docs/getting-started.md and the README tell a newcomer to type works, line by line; test_packages.py types how the packages are installed."""

import os
import re
import subprocess
import textwrap

import pytest
import yaml

from barehost import BareHost, Switch
from guide import Guide
from lab import REPO

pytestmark = pytest.mark.lab


def test_three_fresh_hosts_become_a_cluster():
    with Switch() as switch, BareHost("n1") as n1, BareHost("n2") as n2, BareHost("n3") as n3:
        for number, host in enumerate((n1, n2, n3), 11):
            switch.plug(host, host.name, "10.77.0.%d" % number)
        n1.start_packaged_postgresql()
        guide = Guide({"n1": n1, "n2": n2, "n3": n3})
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


@pytest.mark.long
def test_the_demo_shows_a_failover():
    env = dict(os.environ, LAB_DIR="/tmp/mha-demo-%d" % os.getpid())
    try:
        done = subprocess.run([os.path.join(REPO, "contrib/demo")], env=env, capture_output=True, text=True, check=False)
    finally:
        subprocess.run([os.path.join(REPO, "contrib/lab"), "down"], env=env, check=False, capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    for said in ("the primary's host, loses power", "PostgreSQL acknowledges rows again", "is a replica again, the cluster is fully redundant"):
        assert said in done.stdout, done.stdout
    assert done.stdout.count(" 0 of them missing now") == 2, done.stdout


@pytest.mark.long
def test_readme():
    typed = [line for block in re.findall(r"^```sh\n(.*?)^```", readme(), re.M | re.S) for line in block.splitlines()]
    assert len(typed) > 4
    env = dict(os.environ, LAB_DIR="/tmp/mha-readme-%d" % os.getpid())
    try:
        for line in typed:
            done = subprocess.run(["bash", "-c", line.replace("sudo ", "")], cwd=REPO, env=env, capture_output=True, text=True, check=False)
            assert done.returncode == 0, "%s\n%s%s" % (line, done.stdout, done.stderr)
    finally:
        subprocess.run([os.path.join(REPO, "contrib/lab"), "down"], env=env, check=False, capture_output=True)
