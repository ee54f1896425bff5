"""A group regains a primary without an operator whenever a safe one is available."""

import os

import pytest

from lab import Lab, wait_for, why_not

pytestmark = pytest.mark.lab

REFUSAL = "hooks: {before_promote: {command: 'echo storage is not ready; exit 1'}}\n"


def engines(*names):
    """Only PostgreSQL runs in the short suite."""
    return [pytest.param(name, marks=[pytest.mark.skipif(bool(why_not(name)), reason=str(why_not(name)))] +
                         ([] if name == "postgresql" else [pytest.mark.long])) for name in names]


def refuse_promotions(lab, host):
    """A new mha-dbd reads the hook. The server keeps running."""
    with open(os.path.join(lab.dir, host, "node.yaml"), "a", encoding="ascii") as f:
        f.write(REFUSAL)
    old = set(lab.pids(host, "mha-dbd"))
    lab.signal(list(old))
    wait_for("a new mha-dbd on %s" % host, lambda: set(lab.pids(host, "mha-dbd")) - old)


def events(lab, host):
    return lab.shell(host, "cluster", "events", "--limit", "200", check=False).stdout


@pytest.mark.parametrize("engine", engines("postgresql", "mariadb", "mysql", "opengauss"))
def test_a_switchover_that_every_hook_refuses_returns_to_the_old_primary(engine):
    with Lab(nodes=2, arbiter=True, engine=engine) as lab:
        for host in lab.data_hosts:
            lab.wait_redundant()
            refuse_promotions(lab, host)
        with lab.probe("return", targets=("postgresql",)) as probe:
            probe.wait_writing()
            old = lab.group(lab.wait_redundant())["primary"]
            target = next(host for host in lab.data_hosts if host != old)

            def is_refused_by_hook():
                lab.wait_redundant()
                done = lab.shell(old, "-y", "group", "switchover", "main", "--to", target, check=False, timeout=120)
                assert done.returncode != 0
                return "storage is not ready" in done.stderr + events(lab, old)

            wait_for("a switchover that reaches the hook", is_refused_by_hook)
            probe.wait_writing()
            probe.stop()
            assert lab.group(lab.wait_redundant())["primary"] == old
            assert probe.missing("postgresql", old) == set()


@pytest.mark.long
@pytest.mark.parametrize("engine", engines("postgresql", "mysql"))
def test_a_group_that_grows_to_five_nodes_survives_any_two(engine):
    with Lab(nodes=3, engine=engine) as lab:
        assert lab.group(lab.wait_redundant())["sync_count"] == 1
        for host in ("n4", "n5"):
            lab.add(host)
            lab.join(host)

        def tolerates_two():
            status = lab.status()
            return status and lab.group(status)["health"]["failures_tolerated"] == 2

        wait_for("a tolerance of two failures", tolerates_two, seconds=180, every=0.5)
        with lab.probe("five", targets=("postgresql",)) as probe:
            probe.wait_writing()
            old = lab.primary()
            lab.signal(lab.all_pids(old) + lab.all_pids("n5"))
            lab.crash(old)
            lab.crash("n5")
            new = lab.wait_primary(not_this=old)
            probe.wait_writing()
            probe.stop()
            assert probe.missing("postgresql", new) == set()
