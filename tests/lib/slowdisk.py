"""Slows the page I/O of some of a server's processes, with slowdisk.c."""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import unittest.mock

PAGES_PER_S = 20


@contextlib.contextmanager
def preloaded():
    """For the servers that are started meanwhile. Yields a path: link it to a word of the titles that are to be slow."""
    with tempfile.TemporaryDirectory(prefix="mha-slow-") as folder:
        os.chmod(folder, 0o755)
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", folder + "/slow.so", pathlib.Path(__file__).with_suffix(".c")], check=True)
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=folder + "/slow.so", SLOWDISK=folder + "/title"):
            yield pathlib.Path(folder, "title")


def dirtying(table, seconds):
    """PostgreSQL statements that leave so much work for a slow checkpoint, and at least as much for a slow recovery."""
    return ("CREATE TABLE %s (v text) WITH (autovacuum_enabled = off); ALTER TABLE %s ALTER v SET STORAGE PLAIN; "
            "INSERT INTO %s SELECT repeat('x', 8000) FROM generate_series(1, %d)" % (table, table, table, seconds * PAGES_PER_S))
