"""The self-contained archive has a licence for everything in it."""

import os
import pathlib
import re
import subprocess

import pytest

from lab import REPO
from storenode import BIN

pytestmark = [pytest.mark.long, pytest.mark.seconds(1800)]


def output(*command):
    return subprocess.check_output(command, text=True)


def sources_of(*patterns):
    """The Debian source packages of the installed files that match."""
    packages = set(re.findall(r"^([^\s:,]+)[:,]", output("dpkg-query", "-S", *patterns), re.M))
    return set(output("dpkg-query", "-W", "-f", "${source:Package}\n", *packages).split())


@pytest.fixture(name="archive", scope="module")
def unpack_archive(tmp_path_factory):
    directory = tmp_path_factory.mktemp("archive")
    subprocess.run([REPO + "/contrib/package", "--bundle", "--programs", BIN, directory], check=True)
    subprocess.run("tar -xzf *.tar.gz --strip-components=1 && rm *.tar.gz", shell=True, cwd=directory, check=True)
    return directory


@pytest.fixture(name="licenses", scope="module")
def read_licenses(archive):
    """The texts, by the name of their source package."""
    texts = {}
    for line in (archive / "share/licenses/PACKAGES").read_text().splitlines():
        name, source = line.split()[0], re.search(r"source package (\S+)", line)
        text = texts[source[1] if source else name] = (archive / "share/licenses" / name).read_text(errors="replace")
        assert re.search("copyright|public domain", text, re.I), name
    return texts


def test_programs_and_libraries(archive, licenses):
    names = [path.name for path in archive.rglob("*") if path.is_file() and path.read_bytes().startswith(b"\x7fELF")]
    assert {"restic", "libc.so.6"} <= set(names)
    for name in names:
        assert name.startswith(("mha", "libmha")) or sources_of("*/" + name) & set(licenses), name
    assert (archive / "share/licenses/mha4rdb").read_text() == pathlib.Path(REPO, "LICENSE").read_text()


def test_code_that_is_compiled_into_our_programs(licenses):
    assert {pin.parent.name for pin in pathlib.Path(REPO).glob("store/*/pin")} <= set(licenses)
    objects = [block for block in output("ninja", "-C", BIN.parent, "-t", "deps").split("\n\n") if "cmocka" not in block]
    headers = {path for block in objects if not block.startswith("tests/") for path in re.findall(r" (/usr/include/\S+)", block)}
    # The kernel's licence exempts programs that use its headers for system calls.
    assert sources_of(*map(os.path.normpath, headers)) - set(licenses) == {"linux"}


def test_code_that_is_linked_into_restic(archive, licenses):
    modules = set(re.findall(r"(\S+) \(=", output("dpkg-query", "-W", "-f", "${Built-Using}, ${Static-Built-Using}", "restic")))
    assert modules and modules <= set(licenses)
    assert b"x/net/publicsuffix" in (archive / "bin/restic").read_bytes() and "publicsuffix" in licenses, "data inside a module"


def test_texts_that_are_only_referred_to(archive, licenses):
    names = {name for text in licenses.values() for name in re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", text)}
    present = {path.name for path in (archive / "share/licenses/common-licenses").iterdir() if not path.is_symlink()}
    assert names and names <= present


def test_the_web_page_and_our_sources_have_no_notice_of_others():
    """contrib/bundle/assemble would have to add the licence of such a file."""
    found = subprocess.run(["grep", "-rIliE", "copyright|©|SPDX-License|@license", "core", "store", "drivers", "vipd", "shell", "docs/img"],
                           cwd=REPO, capture_output=True, text=True, check=False)
    assert found.stdout + found.stderr == ""
