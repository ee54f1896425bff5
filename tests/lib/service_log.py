"""Judges what the copies of docs/examples/service.c have printed, and the history of their table. Each check returns violations in words."""

import itertools
import re
from dataclasses import dataclass

PULSE_S = 0.1
PAUSE_S = 0.3  # a longer gap between two pulses is a pause; the library's margin is at least that


@dataclass
class Term:
    """One copy's time as the holder."""
    log: "Log"
    token: int
    began: float
    ended: float = None  # when it reported the loss, or gave the lease up
    acted: float = 0.0   # when it last began to place a machine


class Log:
    """One run of one copy. `pulses` are the times at which another process on its host was running."""

    def __init__(self, host, text, pulses):
        self.host, self.pulses = host, pulses
        self.lines = [(float(at), rest) for at, rest in re.findall(r"^(\d+\.\d+) (.*)\n", text, re.M)]

    def terms(self):
        terms = []
        for at, text in self.lines:
            if text.startswith("active with token "):
                terms.append(Term(self, int(text.split()[-1]), at))
            elif terms and text.startswith("placing "):
                terms[-1].acted = at
            elif terms and text.startswith(("lost the lease", "standby")):
                terms[-1].ended = terms[-1].ended or at
        return terms

    def was_running(self, since, until):
        """The host had power and was not paused."""
        gaps = (b - a for a, b in itertools.pairwise(self.pulses) if b > since and a < until)
        return bool(self.pulses) and self.pulses[-1] >= until and all(gap < PAUSE_S for gap in gaps)

    def deliveries(self):
        """(is the whole table, revision, rows) for each call of the watch."""
        found = (re.fullmatch(r"(loaded|changed) (\d+) rows at revision (\d+)", text) for _, text in self.lines)
        return [(match[1] == "loaded", int(match[3]), int(match[2])) for match in found if match]

    def caches(self):
        """{id: host} for each time that it has printed its cache."""
        caches, rows = [], []
        for _, text in self.lines:
            if text.startswith("vm "):
                rows.append(text.split(" ")[1:])
            elif text.startswith("cached "):
                caches.append(sorted((int(vm), host) for vm, host in rows))
                rows = []
        return caches


def overlaps(logs):
    """Tokens grow with time, and a holder that is running has stopped before the next one begins."""
    terms, out = sorted((term for log in logs for term in log.terms()), key=lambda term: term.token), []
    for old, new in itertools.combinations(terms, 2):
        is_late = old.ended is None or max(old.ended, old.acted) > new.began
        if old.token == new.token:
            out.append(f"{old.log.host} and {new.log.host} both got token {old.token}")
        elif old.began > new.began and old.log.was_running(new.began - 1, old.began):
            out.append(f"{old.log.host} got token {old.token} after {new.log.host} had got {new.token}")
        elif old.began <= new.began and is_late and old.log.was_running(new.began - 1, new.began):
            out.append(f"{old.log.host} was still active with token {old.token} when {new.log.host} got {new.token}")
    return out


def old_tokens(tokens):
    """tokens: those of the committed writes, in the order of the commits."""
    highest = itertools.accumulate(tokens, max)
    return [f"a write with token {token} was committed after one with {newer}" for token, newer in zip(tokens, highest) if token < newer][:1]


def wrong_deliveries(log, commits):
    """commits: {revision: changed rows}, in order. After loading the table, a copy gets each later commit once, and whole."""
    due = iter(())
    for is_load, revision, rows in log.deliveries():
        if is_load:
            due = iter([commit for commit in commits.items() if commit[0] > revision])
        elif (expected := next(due, None)) != (revision, rows):
            return [f"{log.host} got {rows} rows at revision {revision}; the history has (revision, rows) = {expected} next"]
    return []
