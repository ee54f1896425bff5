"""What applications see of planned switchovers: pgbench through PgBouncer, and open transactions without a pooler."""

import re
import sys
import time
import types
from concurrent.futures import ThreadPoolExecutor

import rounds
from benchdoc import Result
from contestants import wait_for
from lab import Lab
from managers import POLL_S
from patroniproxy import PatroniLab
from pooler import PGBOUNCER, Pooler
from transactions import begin

SYSTEMS = ("mha4rdb", "patroni")
SLOWEST_S = 1.0
TRANSACTION_S = (0.2, 0.5, 1.0, 1.5)


def switch_over(lab):
    lab.shell("n1", "-y", "group", "switchover", "main")


def pooled(pooler, operations, args):
    """Each operation gets a new pgbench, because a client of pgbench exits at its first error."""
    lab, seen = pooler.lab, types.SimpleNamespace(operations=len(operations), failed=0, transactions=0, aborted=0, slowest_s=0)
    query = ("client", "psql", "-X", "%s dbname=%s" % (pooler.login, lab.env["LAB_DATABASE"]), "-c", "SELECT 1")
    for number, operation in enumerate(operations, 1):
        wait_for("PgBouncer to reach the primary", lambda: lab.run(*query, check=False).returncode == 0, every=POLL_S)
        errors, count, slowest_s = pooler.under_pgbench(lambda _, run=operation: (run(), lab.wait_redundant()), args.clients, args.rate)
        seen.failed += bool(errors)
        seen.aborted += len(set(re.findall(r"client (\d+) .*aborted", "\n".join(errors))))
        seen.transactions += count
        seen.slowest_s = max(seen.slowest_s, slowest_s)
        print("  operation %d of %d: slowest transaction %.2f s%s" % (number, len(operations), slowest_s, "; " + errors[0] if errors else ""),
              file=sys.stderr, flush=True)
    return seen


def pooled_rows(results):
    """results: {title: what pooled() returned}"""
    cells = (("switchovers, followed by one rolling restart", lambda r: r.operations - 1), ("operations with a client error", lambda r: r.failed),
             ("clients aborted", lambda r: r.aborted), ("transactions committed", lambda r: format(r.transactions, ",")),
             ("slowest committed transaction, s", lambda r: "%.2f" % r.slowest_s))
    return [["pgbench through PgBouncer", *results], *([name, *map(cell, results.values())] for name, cell in cells)]


def commits_after(connection, seconds):
    time.sleep(seconds)
    try:
        connection.commit()
    except connection.Error:
        return False
    finally:
        connection.close()
    return True


def direct(lab, args):
    lab.psql(lab.vip, "CREATE TABLE direct (i int)")
    results = []
    for number in range(args.direct_switchovers):
        connections = [begin(lab, "direct", number) for _ in TRANSACTION_S]
        with ThreadPoolExecutor(len(connections)) as pool:
            commits = pool.map(commits_after, connections, TRANSACTION_S)
            switch_over(lab)
            results += commits
        lab.wait_redundant()
    rows = int(lab.psql(lab.vip, "SELECT count(*) FROM direct"))
    return types.SimpleNamespace(switchovers=args.direct_switchovers, open=len(results), aborted=results.count(False),
                                 lost=max(0, sum(results) - rows))


def direct_rows(title, seen):
    return [["without a pooler", title], ["switchovers", seen.switchovers], ["open transactions of up to %g s" % max(TRANSACTION_S), seen.open],
            ["aborted", seen.aborted], ["committed and lost", seen.lost]]


def missed(with_pooler, without):
    checks = ((with_pooler.failed, "client errors through PgBouncer in %d of %d operations" % (with_pooler.failed, with_pooler.operations)),
              (with_pooler.slowest_s >= SLOWEST_S, "the slowest transaction took %.2f instead of %g s" % (with_pooler.slowest_s, SLOWEST_S)),
              (without.aborted or without.lost, "%d open transactions aborted and %d lost without a pooler" % (without.aborted, without.lost)))
    return [text for is_missed, text in checks if is_missed]


def measure_ours(args):
    with Lab(nodes=3, profile=args.profile) as lab:
        lab.wait_redundant()
        operations = [lambda: switch_over(lab)] * args.switchovers + [lambda: lab.shell("n1", "-y", "group", "restart", "main", timeout=300)]
        with Pooler(lab) as pooler, pooler.subscriber():
            with_pooler = pooled(pooler, operations, args)
        return with_pooler, direct(lab, args)


def measure_patroni(args):
    with PatroniLab() as lab, Pooler(lab) as pooler:
        return pooled(pooler, [lab.switch_over] * args.patroni_switchovers + [lab.restart], args)


def run(args):
    if not PGBOUNCER:
        sys.exit("bench: pgbouncer is not installed: run contrib/setup")
    systems, ours = rounds.choice(args.only, SYSTEMS, "system"), "mha4rdb `%s`" % args.profile
    results, tables, misses = {}, [], None
    if "mha4rdb" in systems:
        results[ours], without = measure_ours(args)
        tables, misses = [direct_rows(ours, without)], missed(results[ours], without)
    if "patroni" in systems:
        with rounds.optional("patroni"):
            results[PatroniLab.title()] = measure_patroni(args)
    return Result("", [pooled_rows(results), *tables] if results else [], misses)
