"""The rows that probes saw acknowledged, compared with the copy on every data host."""

import contextlib

from lab import MYSQL, Timeout, wait_for
from serverdirs import PSQL

CATCH_UP_S = 60  # without progress; a host restored from an old snapshot may take longer in all


class Ledger:
    def __init__(self, lab, *probes):
        self.lab = lab
        self.acked = {}  # target -> {(run, id)}
        for probe in probes:
            self.add(probe)

    def add(self, probe):
        """The probe must have stopped."""
        report = probe.report()
        for target in probe.targets:
            self.acked.setdefault(target, set()).update((probe.run_name, row) for row in report.acked_ids(target))

    def command(self, target, host, sql):
        """Runs on `host` against its own copy, since the fence closes replicas to clients. The client host goes through the VIP."""
        env = self.lab.env
        address = self.lab.vip if host == "client" else env["LAB_ADDRESS_" + host]
        if target != "store" and self.lab.engine in MYSQL:
            return ["mariadb", "--no-defaults", "--connect-timeout=10", "-NB", "-h", address, "-P", env["LAB_DB_PORT"],
                    "-u", env["LAB_USER"], "-e", sql, env["LAB_DATABASE"]]
        port, database = (env["LAB_SQL_PORT"], "config") if target == "store" else (env["LAB_DB_PORT"], env["LAB_DATABASE"])
        local_copy = ["-c", "SET mha.read_consistency = 'stale'"] if target == "store" and host != "client" else []
        return [PSQL, "-XqAtF", "\t", "-v", "ON_ERROR_STOP=1", *local_copy, "-c", sql,
                f"host={address} port={port} user={env['LAB_USER']} dbname={database} connect_timeout=10"]

    def read_missing(self, target, host):
        """Raises RuntimeError if the copy cannot be read: an unreadable copy is not a complete one."""
        runs = ", ".join(f"'{run}'" for run in {run for run, _ in self.acked[target]})
        sql = f"SELECT run, id FROM probe WHERE run IN ({runs})"
        lines = self.lab.run_again("", "exec", host, *self.command(target, host, sql)).stdout.splitlines()
        return self.acked[target] - {(run, int(row)) for run, row in map(str.split, lines)}

    def missing_after_catch_up(self, target, host, excused):
        """The rows that `host` lacks once it lacks only `excused`, or has stopped applying rows."""
        before = None
        while not (rows := self.read_missing(target, host)) <= excused:
            applied = self.lab.run_again("", "exec", host, *self.command(target, host, "SELECT count(*) FROM probe")).stdout
            if applied == before:
                break
            before = applied
            with contextlib.suppress(Timeout):
                wait_for(f"{host} to catch up", lambda: self.read_missing(target, host) <= excused, self.lab.catch_up_s or CATCH_UP_S, 0.2)
        return rows

    def missing(self):
        """{target: {place: rows}} for the places that lack rows. A place is "the VIP" or a host; hosts get time to catch up."""
        found = {}
        for target in self.acked:
            places = {"the VIP": self.read_missing(target, "client")}
            for host in self.lab.data_hosts:
                places[host] = self.missing_after_catch_up(target, host, places["the VIP"])
            found[target] = {place: rows for place, rows in places.items() if rows}
        return found


def describe(missing):
    """One line for each place in the result of Ledger.missing()."""
    return [f"{len(rows)} acknowledged rows of {target} are missing on {place}: {sorted(rows)[:5]}"
            for target, places in missing.items() for place, rows in places.items()]


def count(places):
    """The number of rows that at least one place lacks."""
    return len(set().union(*places.values()))
