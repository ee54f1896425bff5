"""Transactions that wait for Raft together, because the leader's followers are frozen."""
import concurrent.futures
import contextlib
import json
import os
import signal
import threading
import time

import psycopg2
from storenode import wait_for


def freeze(*nodes):
    for n in nodes:
        n.process.send_signal(signal.SIGSTOP)
        os.waitpid(n.process.pid, os.WUNTRACED)


def thaw(*nodes):
    for n in nodes:
        n.process.send_signal(signal.SIGCONT)


def outcome(cursor, sql):
    """The rows, "ok" or the SQLSTATE."""
    try:
        cursor.execute(sql)
    except psycopg2.Error as error:
        return error.pgcode
    return cursor.fetchall() if cursor.description else "ok"


def entries(node):
    return json.loads(node.do("SHOW mha.stats")[0][0])["commits"]


class Chain(contextlib.ExitStack):
    def __init__(self, leader, followers):
        super().__init__()
        self.leader, self.followers = leader, followers
        self.sessions = self.enter_context(contextlib.ExitStack())
        self.pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(32))
        self.callback(thaw, leader, *followers)

    def cursor(self):
        connection = self.sessions.enter_context(contextlib.closing(self.leader.tcp()))
        connection.autocommit = True
        return connection.cursor()

    def start(self, cursor, sql):
        return self.pool.submit(outcome, cursor, sql)

    def queue(self, sql, cursor=None):
        """Returns its future once it waits for the write slot."""
        cursor = cursor or self.cursor()
        is_blocked = f"SELECT cardinality(pg_blocking_pids({cursor.connection.get_backend_pid()}))"
        future = self.start(cursor, sql)
        wait_for(lambda: self.leader.do(is_blocked) == [(1,)], "the statement to wait")
        return future

    def commit(self, statements, queue_s=0):
        """Runs each statement in a transaction, and returns the futures of their commits. Other clients get queue_s to queue up ahead."""
        blocker, first, has_run = self.cursor(), threading.Semaphore(1), threading.Semaphore(0)

        def transact(cursor, sql):
            with contextlib.ExitStack() as stack:
                stack.callback(has_run.release)
                if (result := outcome(cursor, "BEGIN IMMEDIATE; " + sql)) != "ok":
                    outcome(cursor, "ROLLBACK")
                    return result
                if first.acquire(blocking=False):
                    freeze(*self.followers)
            return outcome(cursor, "COMMIT")
        cursors = [self.cursor() for _ in statements]
        blocker.execute("BEGIN IMMEDIATE; SELECT 1")
        time.sleep(queue_s)
        commits = [self.pool.submit(transact, cursor, sql) for cursor, sql in zip(cursors, statements)]
        outcome(blocker, "ROLLBACK")
        for _ in statements:
            assert has_run.acquire(timeout=120)
        return commits

    def commit_first_entry(self):
        """Only then does the leader send the second, which stays unconfirmed."""
        freeze(self.leader)
        thaw(self.followers[0])
        time.sleep(0.3)
        freeze(self.followers[0])
        thaw(self.leader)
