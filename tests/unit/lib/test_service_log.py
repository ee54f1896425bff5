"""The judge of the services' logs finds each kind of violation, and excuses only a pause or a loss of power."""

import pytest

from service_log import Log, old_tokens, overlaps, wrong_deliveries

STEADY = [n / 10 for n in range(200)]
SUCCESSOR = Log("n2", "10.0 active with token 2\n", STEADY)


@pytest.mark.parametrize("then, pulses, violations", [
    ("9.5 lost the lease: no renewal\n", STEADY, 0),
    ("9.9 standby\n", STEADY, 0),
    ("", STEADY, 1),
    ("10.1 lost the lease: no renewal\n", STEADY, 1),
    ("9.5 lost the lease: no renewal\n10.1 placing vm 1\n", STEADY, 1),
    ("", STEADY[:50], 0),
    ("12.0 lost the lease: no renewal\n", STEADY[:50] + STEADY[120:], 0),
    ("12.0 lost the lease: no renewal\n", STEADY[:20] + STEADY[60:], 1),
])
def test_a_holder_stops_before_the_next_begins(then, pulses, violations):
    assert len(overlaps([Log("n1", "1.0 active with token 1\n" + then, pulses), SUCCESSOR])) == violations


@pytest.mark.parametrize("token", [2, 3])
def test_tokens_grow(token):
    assert len(overlaps([Log("n1", f"1.0 active with token {token}\n2.0 standby\n", STEADY), SUCCESSOR])) == 1


def test_writes_are_in_the_order_of_their_tokens():
    assert not old_tokens([1, 1, 2, 5, 5])
    assert old_tokens([1, 2, 1, 2])


@pytest.mark.parametrize("changes, is_wrong", [([(2, 1), (3, 2)], False), ([(3, 2)], True), ([(2, 1), (2, 1)], True), ([(2, 1), (3, 1)], True)])
def test_each_commit_comes_once_and_whole(changes, is_wrong):
    text = "1.0 loaded 1 rows at revision 1\n" + "".join(f"2.0 changed {rows} rows at revision {revision}\n" for revision, rows in changes)
    assert bool(wrong_deliveries(Log("n1", text, STEADY), {1: 1, 2: 1, 3: 2})) == is_wrong
