"""Programs, packages and the changelog have the version of the library's header."""

import pathlib
import re
import subprocess

import pytest

from lab import REPO
from storenode import BIN, NEEDS_STORED

VERSION = ".".join(re.findall(r"^#define MHA_VERSION_\w+ (\d+)", pathlib.Path(REPO, "store/client/mha4rdb.h").read_text(), re.M))


@pytest.mark.parametrize("path, pattern", [("debian/changelog", r"^mha4rdb \((.*?)\)"), ("contrib/rpm/mha4rdb.spec", r"^Version: +(\S+)"),
                                           ("contrib/rpm/mha4rdb.spec", r"^\* .* - (\S+)-\d+$"), ("CHANGELOG.md", r"^## (?!Unreleased)(\S+)")])
def test_the_newest_entry_has_the_version(path, pattern):
    assert re.search(pattern, pathlib.Path(REPO, path).read_text(), re.M)[1] == VERSION


@NEEDS_STORED
@pytest.mark.parametrize("program", ["mhad", "mha-dbd", "mha-shell", "mha-pgbouncer"])
def test_a_program_prints_the_version(program):
    assert subprocess.check_output([BIN / program, "--version"], text=True).split() == [program, VERSION]
