"""Elapsed time for the few tests in which a time limit is the property under test."""

import threading
import time

TICK_S = 0.005
STALL_S = 0.015  # a tick that comes this much too late shows that the machine did not run us


class Stopwatch:
    """Measures a with block. `stalled_ms` is the time in it during which the machine was too busy to wake a sleeping thread.

    A test adds that to its limit, which therefore stays tight on an idle machine and does not fail on an overloaded one.
    """

    def __init__(self):
        self.ms = self.stalled_ms = self.started = 0.0
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def __enter__(self):
        self.started = time.monotonic()
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ms = (time.monotonic() - self.started) * 1000
        self.ended.set()
        self.thread.join()

    def watch(self):
        last, has_ended = self.started, False
        while not has_ended:
            has_ended = self.ended.wait(TICK_S)
            now = time.monotonic()
            if now - last > TICK_S + STALL_S:
                self.stalled_ms += (now - last - TICK_S) * 1000
            last = now

    def is_within(self, limit_ms):
        return self.ms < limit_ms + self.stalled_ms

    def __repr__(self):
        return f"{self.ms:.0f} ms, {self.stalled_ms:.0f} ms of them stalled"
