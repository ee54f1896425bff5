"""The parts of contrib/check."""

import os
import re
import subprocess
import sys

import pytest

from lab import REPO
from parts import PATTERNS, TESTS, part_of


def run(*command, **env):
    return subprocess.run(command, cwd=REPO, env=os.environ | env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def test_every_test_file_belongs_to_a_part():
    assert [path for path in TESTS.rglob("test_*.py") if part_of(path) is None] == []


def test_every_pattern_names_a_file():
    """Otherwise the tests of a renamed file would move to the part that has the rest of the directory."""
    words = [word for line in (TESTS.parent / "contrib/parts.txt").read_text().splitlines() if line.startswith(" ") for word in line.split()]
    assert [word for word in words if not list(TESTS.glob(re.split(r"[*@]", word)[0] + "*"))] == []


def test_the_list_names_every_part():
    listed = {line.split()[0] for line in run("contrib/check", "--list").stdout.splitlines()}
    assert listed >= {"unit"} | {part for part, _ in PATTERNS}


@pytest.mark.parametrize("words, cause", [(["unit", "engine=oracle"], '"engine=oracle" is not a part'), (["*"], '"*" is not a part'),
                                          (["--fats"], '"--fats" is not an option'), (["--fast", "unit"], "give one option")])
def test_a_mistake_is_refused_before_anything_runs(words, cause):
    done = run("contrib/check", *words)
    assert done.returncode == 2 and done.stdout.startswith("check: " + cause)


def test_a_test_that_cannot_run_fails_its_part(tmp_path):
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "tests/integration/store/test_sqllogictest.py"]
    assert run(*command, MHA_SQLLOGICTEST=str(tmp_path)).returncode == 0
    done = run(*command, "--part=sql", MHA_SQLLOGICTEST=str(tmp_path))
    assert done.returncode == 1 and "cannot run: " in done.stdout
