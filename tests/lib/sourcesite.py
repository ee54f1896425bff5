"""A server on loopback that stands in for Debian's mirror and for upstream, and the pinned archives."""

import functools
import http.server
import os
import pathlib
import re
import subprocess
import threading

import pytest

from lab import REPO
from storenode import BIN

FETCH = REPO + "/contrib/fetch-dqlite"
FETCH_SQLITE = [REPO + "/contrib/fetch-source", "sqlite"]
VERSION = re.search(r"^DQLITE_VERSION=(.*)", pathlib.Path(REPO, "store/dqlite/pin").read_text(), re.M)[1]
NAME = f"dqlite_{VERSION}.orig.tar.gz"
DEBIAN, UPSTREAM = "debian/pool/main/d/dqlite/" + NAME, f"upstream/v{VERSION}.tar.gz"


class Site:
    """A directory served over HTTP, and an empty cache."""

    def __init__(self, folder, url):
        self.folder, self.cache = folder, folder / "cache"
        self.env = {**os.environ, "MHA_DQLITE_ARCHIVE": "", "MHA_CACHE": str(self.cache), "MHA_DEBIAN_MIRROR": url + "/debian/",
                    "MHA_DQLITE_UPSTREAM": url + "/upstream", "MHA_SQLITE_ARCHIVE": "", "MHA_DEBIAN_SNAPSHOT": url + "/snapshot",
                    "no_proxy": "127.0.0.1"}

    def put(self, path, content):
        target = self.folder / path
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)
        return target

    def run(self, *command, **env):
        return subprocess.run(command, capture_output=True, text=True, check=False, env={**self.env, **env})

    def configure(self, *options, **env):
        done = self.run("cmake", "-G", "Ninja", "-S", REPO, "-B", self.folder / "build", "-DMHA_TESTS=OFF", *options, **env)
        return done.returncode, " ".join(done.stderr.split())


@pytest.fixture(name="site")
def loopback_site(tmp_path):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        yield Site(tmp_path, "http://127.0.0.1:%d" % server.server_port)
        server.shutdown()


def find_pinned(*command):
    """The build has put it in the cache."""
    if list(BIN.glob("unpinned-*.txt")):
        pytest.skip("this build does not use the pinned sources")
    return pathlib.Path(subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip())


@pytest.fixture(name="pinned", scope="module")
def pinned_archive():
    return find_pinned(FETCH).read_bytes()


@pytest.fixture(name="sqlite", scope="module")
def pinned_sqlite():
    return find_pinned(*FETCH_SQLITE)
