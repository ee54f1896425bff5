"""The arm64 archive, cross-built by the manual's steps. It runs in qemu on Debian 11, under Debian 13's kernel with pages of 16 KiB."""

import platform
import shutil
import subprocess

import pytest

import debian_images
import machine
import qemuguest
from barehost import BareHost, Switch
from lab import REPO, wait_for

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600), pytest.mark.skipif(machine.why_not() is not None, reason=str(machine.why_not())),
              pytest.mark.skipif(platform.machine() != "x86_64" or not shutil.which("qemu-system-aarch64"),
                                 reason="needs an x86-64 host and qemu-system-arm")]

# The packages are only unpacked, because their scripts cannot run on this host.
SYSTEM = """
apt-get "${apt[@]}" -qq -y --download-only --no-install-recommends install base-files bash dash coreutils grep sed libc-bin util-linux \\
  iproute2 postgresql-13
rm libllvm*.deb libz3*.deb *perl*.deb
for deb in *.deb; do dpkg -x "$deb" root; done
ln -sf ../lib/postgresql/13/bin/psql root/usr/bin/psql
printf '%s\\n' root:x:0:0::/root:/bin/sh mha:x:900:900::/:/bin/false postgres:x:901:901::/:/bin/sh >root/etc/passwd
printf '%s\\n' root:x:0: mha:x:900: postgres:x:901: >root/etc/group
printf '%s required pam_permit.so\\n' auth account session >root/etc/pam.d/other
rm -rf root/var/run root/usr/share/{doc,locale,man}
ln -s /run root/var/run
"""
INSTALL = """
echo "$(uname -m) with pages of $(getconf PAGESIZE) bytes"
/mha4rdb-*/install
mha-qualify --help
"""
# A row fills a page of SQLite, so one statement on all rows needs a second region of the WAL index (4,062 pages) and a checkpoint.
ROWS = 5000
FILL = f"""
CREATE TABLE t (n integer PRIMARY KEY, half real, name text, filler blob);
WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {ROWS}) INSERT INTO t SELECT n, n / 2.0, '行' || n, zeroblob(3000) FROM s;
"""
REOPEN = """
trap 'tail -n 40 /mhad.log' ERR
set -E
sql() { psql -XqAt -h 10.77.0.100 -p 5433 -U app -d config -c "$1"; }
start() {
  mhad --config /etc/mha4rdb/node.yaml 2>>/mhad.log &
  until sql 'SELECT 1 FROM t LIMIT 0' 2>/dev/null; do kill -0 $!; [ $SECONDS -lt 300 ]; sleep 1; done
}
stop() { kill $!; wait $!; }
export PGPASSWORD=secret PAGER=cat
ip link add eth0 type veth peer name wire
ip address add 10.77.0.11/24 dev eth0
for link in lo eth0 wire; do ip link set $link up; done
chown -R --from=%s mha: /var/lib/mha4rdb /etc/mha4rdb
start
sql "SELECT 'from x86-64', count(*) FROM t WHERE half = n / 2.0 AND name = '行' || n AND filler = zeroblob(3000)"
sql 'UPDATE t SET half = -n'
stop
start
sql "SELECT 'from arm64', count(*) FROM t WHERE half = -n"
echo "streamed $(sql 'SELECT name FROM t' | sort -u | wc -l) rows"
stop
/opt/mha4rdb/bin/restic version
"""


@pytest.fixture(scope="module", name="root")
def root_with_the_archive(tmp_path_factory):
    root = tmp_path_factory.mktemp("arm64")
    subprocess.run(["cp", "-aT", qemuguest.fetch("bullseye", "arm64", SYSTEM) / "root", root], check=True)
    subprocess.run(["tar", "-xzf", debian_images.arm64_archive(), "-C", root], check=True)
    yield root
    shutil.rmtree(root)


def boot(root, script, disk=None):
    console = qemuguest.run(qemuguest.ARM64_16K, INSTALL + script, root, disk)
    print(console)
    assert "aarch64 with pages of 16384 bytes" in console
    return console


def write_store(disk):
    """Fills the disk with a node's configuration, a snapshot, and a later row in the log. Returns the user ID that owns them."""
    with Switch() as switch, BareHost("n1") as host:
        switch.plug(host, "n1", "10.77.0.11")
        host.run("mhad", "init", "--vip", "10.77.0.100", "--engine", "none", "--profile", "relaxed", "--dialect", "sqlite")  # for zeroblob()
        host.run("mha-shell", "user", "add", "app", text="secret\n")
        host.run("mha-shell", "user", "grant", "app", "readwrite")
        host.run("mha-shell", "sql", text=FILL)
        wait_for("a snapshot", lambda: host.run("find", "/var/lib/mha4rdb", "-name", "snapshot-*[0-9]", "-size", "+100k"))
        host.run("mha-shell", "sql", text="INSERT INTO t VALUES (0, 0, '行0', zeroblob(3000));")
        host.run("kill", host.run("pgrep", "-ox", "mhad"))
        wait_for("the node to stop", lambda: host.call("pgrep", "^mha").returncode == 1)
        host.run("cp", "-a", "/etc/mha4rdb", "/var/lib/configuration")
        host.run("mkfs.ext4", "-q", "-d", "/var/lib", disk, "4G")
        return host.run("id", "-u", "mha")


def test_a_node_serves_the_store_that_x86_64_wrote(root, tmp_path):
    owner = write_store(tmp_path / "disk")
    console = boot(root, "cp -aT /var/lib/configuration /etc/mha4rdb" + REOPEN % owner, tmp_path / "disk")
    for line in f"from x86-64|{ROWS + 1}", f"from arm64|{ROWS + 1}", f"streamed {ROWS + 1} rows", "on linux/arm64":
        assert line in console


def test_a_new_node_serves_postgresql_and_the_store(root):
    shutil.copy(REPO + "/tests/lib/serve-one-node", root)
    console = boot(root, "install -d -o postgres /var/lib/postgresql; /serve-one-node /opt/mha4rdb/share/examples")
    assert "PostgreSQL 13 returns 42" in console and "the store returns 42" in console


def test_the_programs_load_with_pages_of_64_kib(root, tmp_path):
    """No node can run this way: qemu's user mode has neither the asynchronous I/O of Raft nor nftables."""
    def run(prefix, *command):
        return subprocess.check_output(["qemu-aarch64", "-p", "65536", "-L", prefix, *command], cwd=tmp_path, stderr=subprocess.STDOUT, text=True)

    installed = tmp_path / "opt/mha4rdb"
    installed.parent.mkdir()
    installed.symlink_to(next(root.glob("mha4rdb-*")))
    assert run(root, root / "usr/bin/getconf", "PAGESIZE") == "65536\n"
    for program in "mhad", "mha-stored", "mha-dbd", "mha-vipd", "mha-shell", "mha-pgbouncer":
        assert program in run(tmp_path, installed / "bin" / program, "--help")
    assert "linux/arm64" in run(tmp_path, installed / "bin/restic", "version")
