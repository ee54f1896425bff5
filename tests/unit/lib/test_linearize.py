"""The judge of histories is judged first: by histories whose answer is known, and by trying every order of small random ones."""
import itertools
import random
import time

import pytest

from linearize import FAILED, OK, UNKNOWN, Operation, explain


def op(client, start, end, kind, value, outcome=OK, key="k"):
    return Operation(client, start, end, outcome, kind, key, value)


W, R, M, A, S = "write", "read", "miss", "append", "scan"

GOOD = {
    "nothing": [],
    "one after the other": [op("a", 0, 1, W, 1), op("b", 2, 3, R, 1), op("a", 4, 5, W, 2), op("b", 6, 7, R, 2)],
    "empty at first": [op("a", 0, 1, R, None), op("a", 2, 3, W, 1)],
    "a read during a write may see either": [op("a", 0, 9, W, 1), op("b", 1, 2, R, None), op("b", 3, 4, R, 1)],
    "writes at the same time have any order": [op("a", 0, 9, W, 1), op("b", 0, 9, W, 2), op("c", 10, 11, R, 1)],
    "an unknown write never happened": [op("a", 0, 1, W, 1), op("a", 2, 3, W, 2, UNKNOWN), op("b", 4, 5, R, 1)],
    "an unknown write happened much later": [op("a", 0, 1, W, 1, UNKNOWN), op("b", 2, 3, W, 2), op("b", 4, 5, R, 2), op("b", 6, 7, R, 1)],
    "a failed write is not seen": [op("a", 0, 1, W, 1, FAILED), op("b", 2, 3, R, None)],
    "a read that failed says nothing": [op("a", 0, 1, W, 1), op("b", 2, 3, R, None, UNKNOWN)],
    "a miss of what came or went meanwhile": [op("a", 0, 2, W, 1), op("b", 1, 3, M, 1), op("c", 4, 5, R, 1), op("b", 6, 9, M, 1), op("a", 7, 8, W, 2)],
    "keys have nothing to do with each other": [op("a", 0, 1, W, 1, key="x"), op("a", 2, 3, W, 2, key="y"), op("b", 4, 5, R, 1, key="x")],
    "a list grows": [op("a", 0, 1, A, 1), op("b", 0, 1, A, 2), op("c", 2, 3, S, (2, 1)), op("a", 4, 5, A, 3), op("c", 6, 7, S, (2, 1, 3))],
    "an unknown append came late": [op("a", 0, 1, A, 1, UNKNOWN), op("b", 2, 3, S, ()), op("b", 4, 5, S, (1,))],
    "appends that nobody looked at": [op("a", 0, 1, A, 1), op("b", 2, 3, A, 2), op("b", 4, 5, A, 3, UNKNOWN)],
}
BAD = {
    "a stale read": ([op("a", 0, 1, W, 1), op("a", 2, 3, W, 2), op("b", 4, 5, R, 1)], "1 came before 2 and 2 before 1"),
    "a lost write": ([op("a", 0, 1, W, 1), op("b", 2, 3, R, None)], "None came before 1 and 1 before None"),
    "a write that was applied twice": ([op("a", 0, 1, W, 1, UNKNOWN), op("b", 2, 3, R, 1), op("b", 4, 5, W, 2), op("b", 6, 7, R, 1)], "came before"),
    "two readers who disagree": ([op("a", 0, 9, W, 1), op("b", 0, 9, W, 2), op("c", 10, 11, R, 1), op("d", 12, 13, R, 2)], "came before"),
    "a read that goes back": ([op("a", 0, 9, W, 1), op("b", 1, 2, R, 1), op("c", 3, 4, R, None)], "came before"),
    "a miss of what was there": ([op("a", 0, 1, W, 1), op("b", 2, 3, M, 1), op("c", 4, 5, R, 1)], "was there all the time"),
    "a read of a failed write": ([op("a", 0, 1, W, 1, FAILED), op("b", 2, 3, R, 1)], "its write failed"),
    "a read of the future": ([op("b", 0, 1, R, 1), op("a", 2, 3, W, 1)], "before its write began"),
    "a read of nothing that was written": ([op("b", 0, 1, R, 7)], "never written"),
    "a lost append": ([op("a", 0, 1, A, 1), op("b", 2, 3, A, 2), op("c", 4, 5, S, (2,))], "knows nothing"),
    "a stale list": ([op("a", 0, 1, A, 1), op("c", 2, 3, S, (1,)), op("d", 4, 5, S, ())], "knows nothing"),
    "an append that was applied twice": ([op("a", 0, 1, A, 1, UNKNOWN), op("b", 2, 3, S, (1, 1))], "twice"),
    "appends in another order than they happened": ([op("a", 0, 1, A, 1), op("b", 2, 3, A, 2), op("c", 4, 5, S, (2, 1))], "knows nothing"),
    "lists that disagree": ([op("a", 0, 9, A, 1), op("b", 0, 9, A, 2), op("c", 5, 6, S, (1,)), op("d", 5, 6, S, (2, 1))], "value 1 was 1"),
    "an append that failed and is there": ([op("a", 0, 1, A, 1, FAILED), op("b", 2, 3, S, (1,))], "its append failed"),
}


@pytest.mark.parametrize("history", GOOD.values(), ids=GOOD)
def test_a_good_history_passes(history):
    assert explain(history) is None


@pytest.mark.parametrize("history, why", BAD.values(), ids=BAD)
def test_a_bad_history_is_explained(history, why):
    text = explain(history)
    assert text and why in text.splitlines()[0]
    assert len(text.splitlines()) <= 7


def has_an_order(history):
    """By the definition: try every order in which the unknown writes have happened or not."""
    sure = [o for o in history if o.outcome == OK]
    maybe = [o._replace(end=float("inf")) for o in history if o.outcome == UNKNOWN and o.kind in (W, A)]
    return any(place(sure + list(some), None, ()) for n in range(len(maybe) + 1) for some in itertools.combinations(maybe, n))


def place(rest, register, values):
    if not rest:
        return True
    first_end = min(o.end for o in rest)
    for o in rest:
        others = [x for x in rest if x is not o]
        if o.start > first_end or (o.kind == R and o.value != register) or (o.kind == S and o.value != values):
            continue
        if place(others, o.value if o.kind == W else register, values + (o.value,) if o.kind == A else values):
            return True
    return False


def random_history(rng, write, read):
    history, written = [], 0
    for _ in range(rng.randint(2, 6)):
        start = rng.randint(0, 8)
        end = start + rng.choice((0.5, 1.5, 4.5))
        if rng.random() < 0.5:
            written += 1
            history.append(op("c", start, end, write, written, rng.choice((OK, OK, OK, UNKNOWN, FAILED))))
        else:
            some = rng.sample(range(1, 4), rng.randint(0, 3))
            history.append(op("c", start, end, read, tuple(some) if read == S else (some or [None])[0]))
    return history


@pytest.mark.parametrize("write, read", [(W, R), (A, S)])
def test_every_order_of_small_histories_is_tried(write, read):
    rng = random.Random(4)
    counts = {True: 0, False: 0}
    for _ in range(20000):
        history = random_history(rng, write, read)
        is_good = has_an_order(history)
        assert (explain(history) is None) == is_good, history
        counts[is_good] += 1
    assert min(counts.values()) > 1000


def test_fifty_thousand_operations_take_seconds():
    rng, now, registers, written, values, history = random.Random(1), 0.0, {}, 0, (), []
    for i in range(50000):
        now, key, client = now + 0.001, f"r{rng.randrange(300)}", f"c{i % 16}"
        if i % 100 == 0:
            values += (i,)
            history.append(op(client, now - 0.01, now + 0.01, A, i, key="list"))
        elif i % 100 == 1:
            history.append(op(client, now - 0.0001, now + 0.0001, S, values, key="list"))
        elif rng.random() < 0.5:
            written += 1
            registers[key] = written
            history.append(op(client, now - 0.01, now + 0.01, W, written, rng.choice((OK, OK, OK, UNKNOWN)), key))
        else:
            history.append(op(client, now - 0.01, now + 0.01, R, registers.get(key), key=key))
    start = time.process_time()
    assert explain(history) is None
    assert time.process_time() - start < 5
    stale = next(o for o in history if o.kind == R and o.value is not None)
    late = stale._replace(start=now + 1, end=now + 1.1)
    assert explain(history + [late])
