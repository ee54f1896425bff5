"""A node whose run directory is emptied recovers without a failover or a new base backup."""

import json
import pathlib

import pytest

from lab import Lab, wait_for, why_not

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
def test_an_emptied_run_directory(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(nodes=2, arbiter=True, engine=engine) as lab, lab.probe("run-dir", targets=("postgresql",), arp=False) as probe:
        probe.wait_writing()
        host = lab.primary()
        run = pathlib.Path(lab.dir, host, "run")
        with open(pathlib.Path(lab.dir, host, "pg/data", "ibdata1" if engine == "mariadb" else "PG_VERSION"), "rb") as original:
            lab.run("exec", host, "find", str(run), "-mindepth", "1", "-delete", check=False)  # a worker may be writing there
            wait_for("the node's sockets", (run / "api.sock").exists)
            lab.wait_redundant()
            assert pathlib.Path(original.name).samefile("/proc/self/fd/%d" % original.fileno())
        probe.wait_writing()
        probe.stop()
        assert not probe.missing("postgresql", lab.vip)
        operations = json.loads(lab.run("exec", host, "mha-shell", "-f", "json", "group", "operations", "main").stdout)["operations"]
        assert "failover" not in [operation["kind"] for operation in operations], operations
        second = lab.run("exec", host, "mhad", "--config", str(run.parent / "node.yaml"), check=False)
        assert "another mhad" in second.stderr
