"""The store's transactions are strictly serializable across leader changes (tests/lib/listappend.py)."""
import contextlib

import pytest
from listappend import Transaction, Workload, anomaly, create, final_lists
from seed import SEED
from sqlfixtures import trio  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, leader_of, move, wait_for


def committed(*steps, start=0):
    return Transaction(start, start + 1, "committed", list(steps))


@pytest.mark.parametrize("expected, history, final", [
    ("lost write", [committed((0, 1))], {0: []}),
    ("aborted write", [Transaction(0, 1, "aborted", [(0, 1)])], {0: [1]}),
    ("partly applied", [Transaction(0, steps=[(0, 1), (1, 2)])], {0: [1], 1: []}),
    ("duplicate", [committed((0, 1))], {0: [1, 1]}),
    ("dirty read", [committed((0, [1]))], {0: []}),
    ("concurrent change", [committed((0, []), (0, 2)), committed((0, 1))], {0: [1, 2]}),
    ("cycle", [committed((0, []), (1, 1)), committed((1, []), (0, 2))], {0: [2], 1: [1]}),  # write skew
    ("cycle", [committed((0, 1), (1, 2)), committed((0, []), (1, [2]))], {0: [1], 1: [2]}),  # read skew
    ("cycle", [committed((0, 1)), committed((0, []), start=2)], {0: [1]}),  # stale read
])
def test_the_checker_finds(expected, history, final):
    assert anomaly(history, final).startswith(expected)


def transfer(nodes):
    old = leader_of(nodes)
    old.grant(deadline=1)  # two leases never overlap
    move(nodes, nodes[(nodes.index(old) + 1) % len(nodes)])


def crash(nodes):
    old = leader_of(nodes)
    old.process.kill()
    old.process.wait()
    leader_of(nodes).grant()
    old.start()


@NEEDS_STORED
@pytest.mark.parametrize("rounds", [1, pytest.param(8, marks=pytest.mark.long)])
def test_transactions_are_serializable_across_leader_changes(trio, rounds):  # noqa: F811
    with contextlib.closing(trio[0].tcp()) as c, c:
        c.cursor().execute("DROP TABLE IF EXISTS list")
        create(c.cursor())
    with Workload([n.tcp for n in trio] * 2, SEED) as workload:
        for fault in [transfer, crash] * rounds + [None]:
            goal = workload.commits() + 50
            wait_for(lambda: workload.commits() >= goal, "more commits")
            if fault:
                fault(trio)
    with contextlib.closing(trio[0].tcp()) as c:
        assert anomaly(workload.history, final_lists(c.cursor())) is None
    assert workload.unexpected == []
