"""`contrib/bench leases`: renewals of leases per second, in the store and in etcd, on the clusters of `contrib/bench store`."""

import argparse
import json
import subprocess

import benchdoc
import storebench
from comparison import Runs, number
from contestants import Etcd, Store
from peerprograms import with_version
from storetargets import figure

WORK = "renew"
CLIENTS = (1, 64)
LEAST = 2  # times etcd's rate


class LeaseStore(Store):
    works = (WORK,)


class LeaseEtcd(Etcd):
    works = (WORK,)

    def start(self) -> None:
        super().start()
        LeaseEtcd.connections = vars(LeaseEtcd).get("connections") or max((1, 4, 32), key=self.renewals_with)

    def renewals_with(self, connections: int) -> float:
        """It gets the number of connections that it is fastest with."""
        done = subprocess.run([*self.program, "--target", self.target(), "--work", WORK, "--clients", str(max(CLIENTS)), "--seconds", "1",
                               "--connections", str(connections)], capture_output=True, text=True, check=False)
        return float(json.loads(done.stdout)["ops_per_s"]) if done.returncode == 0 else 0


def report(runs: Runs) -> benchdoc.Result:
    rows, missed = [["renewals per second", "the store", "etcd", "ratio", "p99 of the store, ms", "p99 of etcd, ms"]], list(runs.failed)
    names = (Store.name, Etcd.name)
    for clients in CLIENTS:
        if not all(runs.values(name, figure(WORK, clients)) for name in names):
            continue
        title, ratio = f"{clients} client{'s' * (clients > 1)}", runs.ratio(*names, figure(WORK, clients))
        rows.append([title, *(storebench.rate(runs, name, WORK, clients) for name in names), str(ratio),
                     *(number(runs.mean(name, figure(WORK, clients, "p99_us")) / 1000) for name in names)])
        if ratio.verdict(least=LEAST) == "MISSED":
            missed.append(f"{title}: at least {LEAST} times the rate of etcd: ratio {ratio}")
    return benchdoc.Result("", [rows], missed)


def run(args: argparse.Namespace) -> benchdoc.Result:
    args.machine += "; " + with_version(*Etcd.product)
    args.baseline = None
    return report(storebench.measure(args, [LeaseStore, LeaseEtcd], [(WORK, clients) for clients in CLIENTS]))
