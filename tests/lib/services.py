"""docs/examples/service.c on each data host of a lab, where it starts at boot, and a client that gives it work."""

import collections
import contextlib
import itertools
import json
import pathlib
import re
import signal
import subprocess
import sys
import threading

import psycopg2

from lab import DEADLINE_S, REPO, Timeout, wait_for
from library import EXAMPLES, LIBRARY
from service_log import PULSE_S, Log, old_tokens, overlaps, wrong_deliveries
from transactions import connect

SOURCE = EXAMPLES / "service.c"
KEPT_VMS = 300
PULSE = f"import time\nwhile True:\n print(time.clock_gettime(time.CLOCK_BOOTTIME), flush=True)\n time.sleep({PULSE_S})"


class Copy:
    """One run of the service, from a boot to a loss of power."""

    def __init__(self, lab, program, host, number):
        self.host, self.path = host, pathlib.Path(lab.dir, f"service-{host}-{number}.log")
        addresses = ",".join(f"{lab.env['LAB_ADDRESS_' + each]}:{lab.env['LAB_SQL_PORT']}" for each in lab.data_hosts)
        shortest_ttl_ms = round(4000 * lab.lease_s)
        self.process = self.spawn(lab, [program, f"hosts={addresses} user=scheduler", host, shortest_ttl_ms], self.path)
        self.pulse = self.spawn(lab, [sys.executable, "-Sc", PULSE], self.path.with_suffix(".pulse"))

    def spawn(self, lab, words, path):
        command, env = lab.shortcut(["exec", self.host, *words])
        with open(path, "w", encoding="utf-8") as out:
            return subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def log(self):
        pulses = self.path.with_suffix(".pulse").read_text().split("\n")[:-1]
        return Log(self.host, self.path.read_text(), list(map(float, pulses)))

    def cache(self):
        """None unless it has started and answers."""
        before = self.log()
        if self.process.poll() is not None or not any(text == "started" for _, text in before.lines):
            return None
        self.process.send_signal(signal.SIGUSR1)
        return wait_for(f"the cache on {self.host}", lambda: self.log().caches()[len(before.caches()):], every=0.2)[-1]

    def kill(self):
        for process in self.process, self.pulse:
            process.kill()
            process.wait()


class Services:
    """Runs as long as the `with` block. violations() returns what is new."""

    def __init__(self, lab):
        self.lab, self.program = lab, pathlib.Path(lab.dir, "service")
        self.copies, self.running = [], {}
        self.commits, self.tokens, self.told = collections.Counter(), [], set()
        self.refused = 0  # writes with an old token
        self.ids, self.working, self.done = itertools.count(1), threading.Lock(), threading.Event()
        self.client = threading.Thread(target=self.give_work)

    def __enter__(self):
        subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", "-pedantic", f"-I{REPO}/store/client", SOURCE, LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}",
                        "-o", self.program], check=True)
        setup = re.findall(r"^ \*\t([A-Z].*);$", SOURCE.read_text().replace("'...'", f"'{self.lab.env['LAB_PASSWORD']}'"), re.M)
        for sql in [*setup, "GRANT SELECT, INSERT, DELETE ON vm TO scheduler"]:
            self.lab.run("exec", self.lab.data_hosts[0], "mha-shell", "sql", "--command", sql)
        self.lab.residents.append(self)
        for host in self.lab.data_hosts:
            self.boot(host)
        self.client.start()
        return self

    def __exit__(self, *_):
        self.lab.residents.remove(self)
        self.done.set()
        for copy in self.copies:
            copy.kill()
        self.client.join()

    def boot(self, host):
        if host in self.lab.data_hosts:
            self.running[host] = Copy(self.lab, self.program, host, len(self.copies))
            self.copies.append(self.running[host])

    def lose_power(self, host):
        if host in self.running:
            self.running.pop(host).kill()

    # --- the client ---

    @contextlib.contextmanager
    def cursor(self):
        connection = connect(self.lab, to_store=True, user="scheduler", connect_timeout=3, tcp_user_timeout=3000, keepalives_idle=1,
                             keepalives_interval=1)
        with contextlib.closing(connection):
            connection.autocommit = True
            yield connection.cursor()

    def give_work(self):
        while not self.done.wait(0.2):
            with contextlib.suppress(psycopg2.Error), self.cursor() as cursor:
                while not self.done.wait(0.2):
                    with self.working:
                        self.change_table(cursor)

    def change_table(self, cursor):
        vm = next(self.ids)
        cursor.execute("INSERT INTO vm (id) VALUES (%s)", (vm,))
        if vm % 10 == 0:
            cursor.execute("DELETE FROM vm WHERE id <= %s", (vm - KEPT_VMS,))
            cursor.execute("SELECT DISTINCT token FROM vm WHERE token IS NOT NULL ORDER BY 1 DESC LIMIT 2")
            for token, in cursor.fetchall():
                self.write_as_holder(cursor, token)

    def write_as_holder(self, cursor, token):
        """As a holder that was paused just before its transaction, and does not know whether its token is still current."""
        try:
            cursor.execute("BEGIN; CALL mha_lease_require('scheduler', %s); INSERT INTO vm VALUES (%s, 'client', %s); COMMIT",
                           (token, next(self.ids), token))
        except psycopg2.Error as error:
            self.refused += error.pgcode == "55L01"
            cursor.execute("ROLLBACK")

    # --- the checks ---

    def query(self, sql):
        """Retried, because the VIP may still be moving."""
        def rows():
            with contextlib.suppress(psycopg2.OperationalError), self.cursor() as cursor:
                cursor.execute(sql)
                return [cursor.fetchall()]
        return wait_for("the store to answer", rows)[0]

    def read_history(self):
        """The history is bounded, so it is read piece by piece."""
        rows = self.query(f"SELECT revision, CAST(new_row AS text) FROM mha_history_vm WHERE revision > {max(self.commits, default=0)} "
                          "AND operation <> 'reread' ORDER BY revision, ordinal")
        self.commits.update(revision for revision, _ in rows)
        self.tokens += [token for _, row in rows if row and (token := json.loads(row)["token"])]

    def wrong_caches(self):
        """The client has paused, so the active copy runs out of work, and the others catch up."""
        wrong = []

        def is_settled():
            table = self.query("SELECT id, host FROM vm ORDER BY id")
            wrong[:] = ["no copy places the machines"] if not table or any(host is None for _, host in table) else []
            wrong.extend(f"the cache on {host} differs from the table" for host, copy in self.running.items() if not wrong and copy.cache() != table)
            return not wrong
        with contextlib.suppress(Timeout):
            wait_for("the caches to equal the table", is_settled, DEADLINE_S, every=0.3)
        return wrong

    def violations(self):
        """Call it while the cluster is healthy."""
        wait_for("work for the services", lambda: self.query("SELECT id FROM vm LIMIT 1"))
        with self.working:
            found = self.wrong_caches()
            logs = [copy.log() for copy in self.copies]
            self.read_history()
        found += [f"the service on {host} has exited: {copy.path}" for host, copy in self.running.items() if copy.process.poll() is not None]
        found += overlaps(logs) + old_tokens(self.tokens)
        found += [line for log in logs for line in wrong_deliveries(log, self.commits)]
        new = [line for line in found if line not in self.told]
        self.told.update(new)
        return new

    def terms(self):
        return sorted((term for copy in self.copies for term in copy.log().terms()), key=lambda term: term.token)

    def summary(self):
        return f"{len(self.terms())} holders, {len(self.tokens)} writes with a token, {self.refused} refused for an old one"
