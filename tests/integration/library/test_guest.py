"""The embedded store in applications that run out of resources, fork, or configure the libraries that it uses. guest.c has the scenarios.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_guest.py
"""
import os
import pathlib
import subprocess
import tempfile

import pytest
from library import LIBRARY
from storenode import REPO

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

NOT_REACHED = 3


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    """Runs a scenario. False: its fault was not reached."""
    program = tmp_path_factory.mktemp("guest") / "guest"
    subprocess.run(["cc", "-D_GNU_SOURCE", f"-I{REPO}", "-rdynamic", "-o", program, pathlib.Path(__file__).with_name("guest.c"), LIBRARY,
                    f"-Wl,-rpath,{LIBRARY.parent}", "-luv", "-lsqlite3", "-ljansson"], check=True)

    def run(scenario, number=0):
        with tempfile.TemporaryDirectory(dir=os.environ.get("MHA_LAB_ROOT")) as directory:
            done = subprocess.run([program, scenario, str(number)], cwd=directory, capture_output=True, text=True, timeout=240, check=False)
        assert done.returncode in (0, NOT_REACHED) and not done.stderr, f"{scenario} {number}: {done.stdout} {done.stderr[-2000:]}"
        return done.returncode == 0

    return run


@pytest.mark.parametrize("scenario", [
    "few_descriptors", "closed_stdio", "signals", "file_size_limit", "changed_directory", "small_stacks", "nothing_is_left", "forked_child",
    "reopened_in_child", "full_libuv_pool", "jansson_allocator", "sqlite_shared_cache", "sqlite_tuned", "sqlite_soft_heap_limit",
    "sqlite_single_thread", "sqlite_extensions_reset", "sqlite_hard_heap_limit", "client_without_descriptor", "exit_without_close"])
def test_the_application_and_its_store_work(guest, scenario):
    assert guest(scenario)


@pytest.mark.parametrize("scenario", ["killed_in_open", "no_threads", pytest.param("killed_in_restore", marks=pytest.mark.long),
                                      pytest.param("no_descriptors", marks=pytest.mark.long)])
def test_a_fault_at_every_step_is_survived(guest, scenario):
    assert next(number for number in range(1, 500) if not guest(scenario, number)) > 3


def test_an_open_that_ran_out_of_descriptors_can_be_repeated(guest):
    assert all(guest("no_descriptors", number) for number in range(1, 9))


@pytest.mark.parametrize("closed_meanwhile", [0, 1])
def test_writes_without_a_free_descriptor(guest, closed_meanwhile):
    assert guest("descriptors_used_up", closed_meanwhile)
