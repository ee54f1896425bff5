"""A client on a Switch that keeps inserting into the table Ledger, and knows which rows were acknowledged."""

import contextlib
import itertools
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from lab import enter_namespace, wait_for


class Client:
    """An application on the hosts' network."""

    def __init__(self, switch, server):
        network = f"/proc/{switch.process.pid}/ns/net"
        subprocess.run(["nsenter", "--net=" + network, "ip", "address", "replace", "10.77.0.2/24", "dev", "br0"], check=True)
        subprocess.run(["nsenter", "--net=" + network, "ip", "link", "set", "br0", "address", "02:00:00:00:00:02"], check=True)
        self.threads = ThreadPoolExecutor(2, initializer=enter_namespace, initargs=[network])
        self.server, self.address = server, None
        self.acknowledged, self.stopped, self.last_error = [], threading.Event(), None

    def start(self, address):
        self.address = address
        self.threads.submit(self.write)
        self.check()

    def close(self):
        self.stopped.set()
        self.threads.shutdown()
        print(f"{len(self.acknowledged)} rows acknowledged; the client's last error: {self.last_error}")

    def write(self):
        keys = itertools.count()
        while not self.stopped.wait(0.3):
            address = self.address
            try:
                with contextlib.closing(self.server.connect(address)) as connection:
                    while address == self.address and not self.stopped.wait(0.03):
                        key = next(keys)
                        connection.cursor().execute("INSERT INTO Ledger VALUES (%s)", [key])
                        self.acknowledged.append(key)
            except self.server.error as error:
                self.last_error = error

    def query(self, *statements):
        """The rows of the last statement."""
        def run():
            with contextlib.closing(self.server.connect(self.address)) as connection:
                cursor = connection.cursor()
                for statement in statements:
                    cursor.execute(statement)
                return list(cursor) if cursor.description else []
        return self.threads.submit(run).result()

    def check(self):
        """Writes succeed, and every row that was ever acknowledged is there."""
        goal = len(self.acknowledged) + 20
        wait_for("commits at " + self.address, lambda: len(self.acknowledged) >= goal, 240)
        acknowledged = set(self.acknowledged)
        assert acknowledged - {key for key, in self.query("SELECT id FROM Ledger")} == set()
