"""Finds crashes in the logs of a lab. The supervisor restarts a process that crashed, so a test would not notice it otherwise."""

import collections
import pathlib
import re

# Tests and the supervisor end processes with SIGINT, SIGKILL and SIGTERM. Death by any other signal is a crash.
CRASH = re.compile(rb"(terminated|stopped): signal (?!(2|9|15) )\d+|mha[\w-]*: .*Assertion .* failed|ERROR: \w+Sanitizer")


class CrashLog:
    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.reported = collections.Counter()

    def take(self):
        """The crashes that no earlier call has returned."""
        found = collections.Counter()
        for path in filter(pathlib.Path.is_file, self.directory.glob("*/log/mhad.log")):
            lines = filter(CRASH.search, path.read_bytes().splitlines())
            found.update(f"{path}: {line.decode(errors='replace')}" for line in lines)
        new = found - self.reported
        self.reported = found
        return list(new.elements())


def assert_no_crash(crashes):
    assert not crashes, "a process crashed:\n" + "\n".join(crashes)
