"""What `contrib/bench store` is measured against: numbers of contestants taken within one round, then medians over the rounds, and the
targets that they are held to."""

import collections
import statistics

MORE_IS_BETTER = {"ops_per_s"}
WORDS = {"ops_per_s": "ops/s", "p50_us": "p50", "p99_us": "p99"}

# how "x": value / peer's value; "+": value - peer's value. A wish is what comes after the targets; clients None: whatever their number.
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
)


def median_of(rounds, name, key):
    values = [r[name][key] for r in rounds if name in r]
    return statistics.median(values) if values else None


def median_ratio(rounds, name, peer, key):
    values = [r[name][key] / r[peer][key] for r in rounds if name in r and peer in r and r[peer][key]]
    return statistics.median(values) if values else None


def median_difference(rounds, name, peer, key):
    values = [r[name][key] - r[peer][key] for r in rounds if name in r and peer in r]
    return statistics.median(values) if values else None


def measured(target, rounds):
    compare = median_ratio if target.how == "x" else median_difference
    return compare(rounds, target.name, target.peer, target.key)


def is_met(target, value):
    return value >= target.limit if target.key in MORE_IS_BETTER else value <= target.limit


def judge(results):
    """[(target with its number of clients, measured value)] of all that this run can say."""
    judged = []
    for target in TARGETS:
        for clients, rounds in results.get(target.work, {}).items():
            value = measured(target, rounds) if target.clients in (None, clients) else None
            if value is not None:
                judged.append((target._replace(clients=clients), value))
    return judged


def in_words(target, value):
    """(what is asked for, what was measured, verdict)"""
    bound = "at least" if target.key in MORE_IS_BETTER else "at most"
    if target.how == "x":
        times = "" if target.limit == 1 else "%g times " % target.limit
        limit, shown = "%sthat of %s" % (times, target.peer), "%.2f" % value
    else:
        limit, shown = "%g ms above %s" % (target.limit / 1000, target.peer), "%+.2f ms" % (value / 1000)
    verdict = "met" if is_met(target, value) else "not yet" if target.is_wish else "MISSED"
    return "%s %s %s" % (WORDS[target.key], bound, limit), shown, verdict
