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


def part_of(path, name):
    """None if the test belongs to no part."""
    test = f"{path.resolve().relative_to(TESTS)}::{name}"
    return next((part for part, pattern in PATTERNS if pattern.match(test)), None)
