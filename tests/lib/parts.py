"""Assigns each Python test to a part of contrib/check, as contrib/parts.txt says."""

import pathlib
import re

TESTS = pathlib.Path(__file__).resolve().parents[1]


def read_patterns():
    """[(part, regular expression)] in the order of the file."""
    patterns = []
    for line in (TESTS.parent / "contrib/parts.txt").read_text().splitlines():
        if line[:1].isalpha():
            part = line.split()[0]
        elif line.startswith(" "):
            patterns += [(part, re.compile(re.escape(word).replace(r"\*", ".*"))) for word in line.split()]
    return patterns


PATTERNS = read_patterns()


def traits(item):
    """@TOPIC[PARAMETERS] of a pytest item. Its name is left out, so that a rename does not move it to another part."""
    topic = item.get_closest_marker("topic")
    return ("@" + topic.args[0] if topic else "") + item.name.removeprefix(item.originalname)


def part_of(path, suffix=""):
    """None if the test belongs to no part."""
    test = f"{path.resolve().relative_to(TESTS)}{suffix}"
    return next((part for part, pattern in PATTERNS if pattern.match(test)), None)
