"""The targets of `contrib/bench store`."""

import math

from comparison import Runs

# (work, clients): the other product, and how many times its rate the store must reach
TARGETS = {("insert", 1): ("etcd", 1.5), ("insert", 64): ("etcd", 4), ("update", 64): ("postgresql", 1)}
BASELINE = ("baseline", 1)  # for every load


def figure(work: str, clients: int, key: str = "ops_per_s") -> str:
    return f"{work}:{clients} {key}"


def judge(runs: Runs, loads: list[tuple[str, int]]) -> list[tuple[str, str, str]]:
    """(target in words, measured ratio, verdict) for each target that the runs have measured."""
    judged = []
    for work, clients in loads:
        for peer, least in filter(None, (TARGETS.get((work, clients)), BASELINE)):
            ratio = runs.ratio("store", peer, figure(work, clients))
            if not math.isnan(ratio.value):
                judged.append((f"{work}:{clients}: at least {least:g} times the rate of {peer}", str(ratio), ratio.verdict(least=least)))
    return judged
