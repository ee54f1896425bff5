"""SQLite's own quick tests with its assertions, on the patched source, and the examples of our patches."""

import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from storenode import BIN, REPO

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600)]

SOURCE = BIN.parent / "store/sqlite/source"
PATCHES = sorted((REPO / "store/sqlite/patches").glob("*.patch"))
OPTIONS = re.findall(r"^-D.*", (REPO / "store/sqlite/options").read_text(), re.M)


def description(patch):
    return patch.read_text().partition("\n--- ")[0]


def wrong_examples(source, patches):
    done = subprocess.run([REPO / "store/sqlite/run-examples", source, *patches], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == bool(done.stdout)
    return [pathlib.Path(line) for line in done.stdout.splitlines()]


def test_each_example_is_right_only_with_the_patches(tmp_path):
    patches = [patch for patch in PATCHES if "\nExample:\n" in description(patch)]
    assert {patch for patch in PATCHES if "Upstream bug" in description(patch)} <= set(patches)
    assert wrong_examples(SOURCE, patches) == []
    unpatched = shutil.copytree(SOURCE, tmp_path / "source")
    for patch in reversed(PATCHES):
        subprocess.run(["patch", "-p1", "--silent", "--force", "--reverse", "--input", patch], cwd=unpatched, check=True)
    assert wrong_examples(unpatched, patches) == patches


def run_quick_tests(source):
    """Returns the log. Some tests expect to be denied access to a file, so they do not run as root."""
    with tempfile.TemporaryDirectory(prefix="mha-sqlite-") as work:
        shutil.copytree(source, work + "/source")
        user = "nobody" if os.geteuid() == 0 else None
        if user:
            subprocess.run(["chown", "-R", user, work], check=True)

        def run(*command, check=True):
            subprocess.run(command, cwd=work, user=user, group=user and "nogroup", extra_groups=user and [], check=check,
                           env={"PATH": os.environ["PATH"], "HOME": work})
        run("source/configure", "CFLAGS=-O1 -ffp-contract=off -DSQLITE_DEBUG " + " ".join(OPTIONS))
        run("make", "-s", "testfixture")
        run("./testfixture", "source/test/testrunner.tcl", "--jobs", str(os.cpu_count()), "veryquick", check=False)
        return pathlib.Path(work, "testrunner.log").read_text(errors="replace")


def test_only_the_tests_that_a_patch_names_fail(tmp_path):
    log = run_quick_tests(SOURCE)
    (tmp_path / "testrunner.log").write_text(log)
    files = re.split(r"^### ", log, flags=re.M)[1:]
    assert len(files) > 1000
    aborted = [text[-500:] for text in files if not re.match(r".* \(done\)\n", text) and "\n!Failures on these tests: " not in text]
    assert aborted == []
    failed = [name for line in re.findall(r"^!Failures on these tests: (.*)", log, re.M) for name in line.split()]
    patterns = [word for patch in PATCHES for line in re.findall(r"^Fails: (.*)", description(patch), re.M) for word in line.split()]
    assert [name for name in failed if not any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)] == []
    assert [pattern for pattern in patterns if not fnmatch.filter(failed, pattern)] == []
