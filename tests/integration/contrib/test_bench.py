"""contrib/bench store, operations, scale and all, as short as they can be: they end, they measure, they leave nothing behind."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

REPO = pathlib.Path(__file__).resolve().parents[3]
BIN = pathlib.Path(os.environ.get("MHA_BIN", REPO / "build/release/bin"))

pytestmark = pytest.mark.skipif(not (BIN.parent / "tests/pgload").exists(), reason="%s/../tests/pgload is not built (MHA_BIN)" % BIN)


@pytest.fixture
def work():
    """Not tmp_path: the path of a socket must be short, and the folder on a disk."""
    with tempfile.TemporaryDirectory(prefix="mha-tb-", dir="/var/tmp") as path:
        yield pathlib.Path(path)


def test_a_short_run_measures_and_cleans_up(tmp_path, work):
    out = tmp_path / "runs.json"
    done = subprocess.run([REPO / "contrib/bench", "store", "--only", "store", "--rounds", "1", "--seconds", "1", "--clients", "2",
                           "--profile", "relaxed", "--dir", work, "--no-loop", "--json", out],
                          env=dict(os.environ, MHA_BIN=str(BIN)), capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    runs = json.loads(out.read_text())["runs"]
    for kind in ("insert", "update", "select"):
        result = {figure.split()[1]: value for figure, value in runs["rounds"][0]["store"].items() if figure.startswith(kind)}
        assert result["ops_per_s"] > 0 and 0 < result["load_cpu"] < 2
        assert 0 < result["p50_us"] <= result["p99_us"] <= result["max_us"]
    assert "the store" in done.stdout
    assert list(work.iterdir()) == []


@pytest.mark.long
def test_operations_of_each_kind_agree_with_postgresql(work):
    names = ["sum", "literals", "copy-out", "login", "copy-in", "delete"]
    done = subprocess.run([REPO / "contrib/bench", "operations", "--quick", "--only", ",".join(names), "--timeout", "60", "--dir", work],
                          env=dict(os.environ, MHA_BIN=str(BIN)), capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode == ("Missed: " in done.stdout), done.stderr  # a busy machine misses targets
    assert [name for name in names if f"| {name} | 2 |" in done.stdout] == names, done.stdout
    assert "differs" not in done.stdout and "without a journal" not in done.stdout
    assert list(work.iterdir()) == []


@pytest.mark.long
@pytest.mark.skipif(not (BIN.parent / "tests/instances").exists(), reason="%s/../tests/instances is not built (MHA_BIN)" % BIN)
def test_several_groups_are_measured_and_fail_over(tmp_path):
    document = tmp_path / "doc.md"
    document.write_text("<!-- scale: written by contrib/bench -->\n<!-- end of scale -->")
    done = subprocess.run([REPO / "contrib/bench", "scale", "--groups", "3", "--seconds", "1", "--failovers", "1", "--profile", "fast",
                           "--rounds", "1", "--write", document],
                          env=dict(os.environ, MHA_BIN=str(BIN)), capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    cells = [cell.strip() for cell in document.read_text().splitlines()[-2].split("|")[1:-1]]
    assert cells[0] == "3" and len(cells) == 4 and all(float(cell) > 0 for cell in cells[1:]), cells


@pytest.mark.long
@pytest.mark.skipif(not (BIN.parent / "tests/embedded").exists(), reason="%s/../tests/embedded is not built (MHA_BIN)" % BIN)
def test_all_writes_the_page(tmp_path):
    """Those without peers: what is missing would be installed."""
    shutil.copytree(REPO / "docs", tmp_path / "docs")
    done = subprocess.run([REPO / "contrib/bench", "all", "--quick", "--only", "embedded", "--docs", tmp_path / "docs"],
                          env=dict(os.environ, MHA_BIN=str(BIN)), capture_output=True, text=True, timeout=300, check=False)
    is_missed = any("MISSED embedded: " + time in done.stdout for time in ("commit against dqlite", "open, ms"))  # on a busy machine, and honestly said
    assert done.returncode == (1 if is_missed else 0), done.stdout + done.stderr
    assert is_missed or done.stdout.endswith("No target was missed.\n")
    section = (tmp_path / "docs/benchmarks.md").read_text().partition("<!-- embedded: written by contrib/bench -->\n")[2].partition("<!-- end of")[0]
    assert section.startswith("`contrib/bench embedded --commits 300 --rounds 3`: ") and "| SQLite |" in section


def test_an_unknown_contestant_is_named():
    done = subprocess.run([REPO / "contrib/bench", "store", "--only", "oracle"], capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 1
    assert '"oracle" is not a contestant' in done.stderr
