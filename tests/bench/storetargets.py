"""The targets of `contrib/bench store`."""

import collections
import math

MORE_IS_BETTER = {"ops_per_s"}
WORDS = {"ops_per_s": "ops/s", "p50_us": "p50", "p99_us": "p99"}

# how "x": value / peer's value; "+": value - peer's value. A wish is what comes after the targets; work or clients None: any.
Target = collections.namedtuple("Target", "work clients name peer key how limit is_wish", defaults=(False,))

TARGETS = (
    Target("insert", 1, "plain", "etcd", "p50_us", "x", 1.3),
    Target("insert", 1, "plain", "etcd", "ops_per_s", "x", 1),
    Target("insert", 1, "plain", "dqlite", "p50_us", "+", 150),
    Target("insert", 64, "plain", "etcd", "ops_per_s", "x", 2),
    Target("insert", 64, "plain", "etcd", "p50_us", "x", 1),
    Target("insert", 64, "plain", "etcd", "p99_us", "x", 1),
    Target("insert", 256, "plain", "etcd", "ops_per_s", "x", 3),
    Target("insert", 64, "plain", "etcd", "ops_per_s", "x", 3, True),
    Target("typed", 64, "plain", "etcd", "ops_per_s", "x", 1.5),
    Target("typed", 256, "plain", "etcd", "ops_per_s", "x", 2),
    Target("select", 1, "plain", "postgresql", "ops_per_s", "x", 0.5),
    Target("select", 64, "plain", "postgresql", "ops_per_s", "x", 0.5),
    Target("insert", None, "tls", "plain", "ops_per_s", "x", 0.85),
    Target("update", 1, "plain", "pg-sync", "ops_per_s", "x", 0.7),
    Target("update", 16, "plain", "pg-sync", "ops_per_s", "x", 0.5),
    Target("transaction", None, "tls", "plain", "ops_per_s", "x", 0.85),
    Target("insert", 1, "tls", "plain", "p50_us", "+", 300),
    Target("transaction", 1, "tls", "plain", "p50_us", "+", 300),
    Target(None, None, "plain", "baseline", "ops_per_s", "x", 1),
)


def figure(work, clients, key="ops_per_s"):
    return "%s:%d %s" % (work, clients, key)


def verdict(runs, target):
    """(what was measured, verdict); None if the runs say nothing about the target."""
    name = figure(target.work, target.clients, target.key)
    ratio = runs.ratio(target.name, target.peer, name)
    if math.isnan(ratio.value):
        return None
    limit = target.limit if target.how == "x" else 1 + target.limit / runs.mean(target.peer, name)
    if not ratio.is_above(limit) and not ratio.is_below(limit):
        return str(ratio), "within the noise"
    if ratio.is_above(limit) == (target.key in MORE_IS_BETTER):
        return str(ratio), "met"
    return str(ratio), "not yet" if target.is_wish else "MISSED"


def judge(runs, loads):
    """[(target in words, measured ratio, verdict)] for [(work, clients)]."""
    targets = [t._replace(work=work, clients=clients) for work, clients in loads for t in TARGETS
               if t.work in (None, work) and t.clients in (None, clients)]
    return [(in_words(t), *found) for t in targets if (found := verdict(runs, t))]


def in_words(target):
    bound = "at least" if target.key in MORE_IS_BETTER else "at most"
    limit = "%g times that of" % target.limit if target.how == "x" else "%g ms above" % (target.limit / 1000)
    return "%s:%d, %s: %s %s %s %s" % (target.work, target.clients, target.name, WORDS[target.key], bound, limit, target.peer)
