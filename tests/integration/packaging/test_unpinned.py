"""The mirror has dropped the pinned archives. Its newer versions are the pinned ones with changes, so that each kind of patch is met."""

import hashlib
import io
import lzma
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile

import pytest

from lab import REPO
from sourcesite import loopback_site, pinned_archive, pinned_sqlite  # noqa: F401 (fixtures)


class Mirror:
    """Its index is signed with a key of its own."""

    def __init__(self, site):
        self.site, self.sources = site, ""
        self.gpg = ["gpg", "--batch", "--quiet", "--homedir", site.folder / "gpg"]
        (site.folder / "gpg").mkdir(mode=0o700)
        subprocess.run([*self.gpg, "--passphrase", "", "--quick-generate-key", "mirror", "ed25519"], check=True)
        site.env["MHA_DEBIAN_KEYRING"] = str(site.put("keyring.gpg", subprocess.check_output([*self.gpg, "--export"])))

    def add(self, package, version, content):
        name, directory = f"{package}_{version}.orig.tar.xz", f"pool/main/{package[0]}/{package}"
        self.sources += f"Package: {package}\nBinary: {package}\nVersion: {version}-1\nDirectory: {directory}\n"
        self.sources += f"Checksums-Sha256:\n{entry(content, name)}\n"
        index = self.site.put("debian/dists/sid/main/source/Sources", self.sources.encode()).read_bytes()
        release = f"Codename: sid\nDate: Sat, 01 Jan 2022 00:00:00 UTC\nComponents: main\nSHA256:\n{entry(index, 'main/source/Sources')}"
        self.site.put("debian/dists/sid/InRelease", subprocess.check_output([*self.gpg, "--clearsign"], input=release.encode()))
        return self.site.put(f"debian/{directory}/{name}", content)

    def fetch(self):
        return self.site.run(REPO + "/contrib/fetch-source", "--or-newer", "sqlite")


def entry(content, name):
    return f" {hashlib.sha256(content).hexdigest()} {len(content)} {name}\n"


@pytest.fixture(name="mirror")
def signed_mirror(site):
    yield Mirror(site)
    subprocess.run(["gpgconf", "--homedir", site.folder / "gpg", "--kill", "gpg-agent"], check=True)


@pytest.fixture(name="tree")
def copy_of_the_checkout(tmp_path):
    ignored = shutil.ignore_patterns("build", ".git", "*.orig.tar.*")
    return pathlib.Path(shutil.copytree(REPO, tmp_path / "tree", symlinks=True, ignore=ignored))


def changed(archive, path="", old=b"", new=b""):
    """The archive with one text replaced, and without SQLite's tests, which are large."""
    out, is_found = io.BytesIO(), not path
    with tarfile.open(fileobj=io.BytesIO(archive)) as source, tarfile.open(fileobj=out, mode="w") as target:
        for member in source:
            if member.isfile() and not member.name.endswith((".test", ".db")):
                content = source.extractfile(member).read()
                if path and member.name.endswith("/" + path):
                    content, is_found = content.replace(old, new), old in content
                member.size = len(content)
                target.addfile(member, io.BytesIO(content))
    assert is_found
    return lzma.compress(out.getvalue(), preset=0)


def configure(site, tree):
    done = site.run(tree / "contrib/configure", "release", "-DMHA_TESTS=OFF")
    return done.returncode, " ".join(done.stderr.split())


def test_the_closest_newer_version_is_taken_and_kept(mirror):
    for version in ("3.46.1", "3.100.0", "3.99.0"):
        mirror.add("sqlite3", version, version.encode())
    assert mirror.site.run(REPO + "/contrib/fetch-source", "sqlite").returncode == 1
    assert pathlib.Path(mirror.fetch().stdout.strip()).read_bytes() == b"3.99.0"
    shutil.rmtree(mirror.site.folder / "debian")
    assert pathlib.Path(mirror.fetch().stdout.strip()).read_bytes() == b"3.99.0"


@pytest.mark.parametrize("fault", ["archive", "index", "unsigned", "key", "older"])
def test_nothing_else_is_taken(mirror, fault):
    site, dists = mirror.site, mirror.site.folder / "debian/dists/sid"
    archive = mirror.add("sqlite3", "3.46.1" if fault == "older" else "3.99.0", b"right")
    if fault in ("archive", "index"):
        archive.write_bytes(b"wrong")
    if fault == "index":
        (dists / "main/source/Sources").write_text(mirror.sources.replace(entry(b"right", archive.name), entry(b"wrong", archive.name)))
    if fault == "unsigned":
        (dists / "Release").write_text((dists / "InRelease").read_text().split("\n\n")[1].split("-----")[0])
        (dists / "InRelease").unlink()
    if fault == "key":
        del site.env["MHA_DEBIAN_KEYRING"]
    site.env["APT_CONFIG"] = str(site.put("apt.conf", b'Acquire::AllowInsecureRepositories "true"; APT::Get::AllowUnauthenticated "true";'))
    done = mirror.fetch()
    assert (done.returncode, done.stdout) == (1, "") and "could not get sqlite" in done.stderr
    assert not list(site.cache.rglob("*.orig.*"))


def test_a_build_says_that_it_is_unpinned_until_the_pinned_version_returns(mirror, tree, pinned, sqlite):
    site, programs = mirror.site, tree / "build/release/bin"
    mirror.add("dqlite", "1.99.0", changed(pinned, "src/tracing.c", b"syscall(SYS_gettid)", b"syscall(SYS_gettid, 0)"))
    mirror.add("sqlite3", "3.99.0", changed(sqlite.read_bytes(), "src/wherecode.c", b"    for(pSelect=pNew->x.pSelect; pSelect;",
                                            b"    ExprClearProperty(pNew, EP_Subrtn);\n    for(pSelect=pNew->x.pSelect; pSelect;"))
    code, said = configure(site, tree)
    assert code == 0 and said.count("not verified against the pin") == 2, said
    assert said.count("Skipped") == 2 and "0081-cache-the-thread-id" in said and "0018-reduced-in" in said
    (programs / "mhad").symlink_to("/bin/true")
    for options in ([], ["--source"], ["--bundle"], ["--bundle", "--programs", programs]):
        assert site.run(tree / "contrib/package", *options, site.folder / "packages").returncode == 1
        assert not (site.folder / "packages").exists()

    site.put("upstream/v" + (tree / "store/dqlite/pin").read_text().split("DQLITE_VERSION=")[1].split()[0] + ".tar.gz", pinned)
    site.put("cache/" + sqlite.name, sqlite.read_bytes())
    assert configure(site, tree)[0] == 0
    assert not list(programs.glob("unpinned-*"))


@pytest.mark.parametrize("library", ["dqlite", "sqlite"])
def test_no_patch_depends_on_one_that_only_adds_speed(tmp_path, library):
    archive = subprocess.check_output([REPO + "/contrib/fetch-source", library], text=True).strip()
    patches = sorted(pathlib.Path(REPO, "store", library, "patches").glob("*.patch"))
    optional = [patch for patch in patches if "\nKind: speed\n" in patch.read_text()]
    subprocess.run(["tar", "-xf", archive, "-C", tmp_path, "--one-top-level=source", "--strip-components=1", "--exclude=*.test"], check=True)
    assert optional
    for skipped in optional:
        top = shutil.copytree(tmp_path / "source", tmp_path / skipped.stem, copy_function=os.link)  # patch replaces the files that it changes
        for patch in patches:
            failed = patch != skipped and subprocess.run(["patch", "-sf", "-p1", "-F0", "-i", patch], cwd=top).returncode
            assert not failed or patch in optional, f"{patch.name} needs {skipped.name}"


LINE_OF_0017 = b"  assert( pIdx->bHasExpr );\n  pTab = pIdx->pTable;\n"


@pytest.mark.parametrize("path, old, new, patch, is_skipped", [
    pytest.param("src/date.c", b"if( ms>0.999 )", b"if( ms > 0.999 )", "0012", False, id="no example"),
    pytest.param("src/where.c", LINE_OF_0017, LINE_OF_0017.replace(b"pTab = ", b"pTab =  "), "0017", False, id="wrong result",
                 marks=pytest.mark.long),
    pytest.param("src/where.c", LINE_OF_0017, b"  if( (pTabItem->fg.jointype & JT_RIGHT)!=0 ) return;\n  pTab = pIdx->pTable;\n", "0017", True,
                 id="fixed in another way", marks=pytest.mark.long)])
def test_a_patch_that_does_not_apply(mirror, tree, pinned, sqlite, path, old, new, patch, is_skipped):
    mirror.add("dqlite", "1.99.0", changed(pinned))
    mirror.add("sqlite3", "3.99.0", changed(sqlite.read_bytes(), path, old, new))
    code, said = configure(mirror.site, tree)
    assert "patches/" + patch in said and (code == 0) == is_skipped, said
    assert ("Build from the source archive" in said) != is_skipped


@pytest.mark.long
@pytest.mark.lab
@pytest.mark.seconds(1800)
def test_the_demo_runs(mirror, tree, pinned, sqlite):
    mirror.add("dqlite", "1.99.0", changed(pinned))
    mirror.add("sqlite3", "3.99.0", changed(sqlite.read_bytes()))
    with tempfile.TemporaryDirectory() as folder:  # the servers' users cannot enter pytest's directories
        os.chmod(folder, 0o755)
        done = mirror.site.run(tree / "contrib/demo", MHA_BIN="", LAB_DIR=folder + "/lab")
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count(", 0 of them missing") == 2 and done.stdout.count("not verified against the pin") == 2
