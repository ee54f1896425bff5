"""Containers with systemd as process 1 that keep their files over a reboot, and checks of what mhad.service does to its processes."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile
import uuid

from lab import wait_for
from machine import Machine

# Each host gets a control group of its own. In a shared one, stopping a unit would kill its namesakes on the other hosts.
BOOT = """
cd "$1"
mkdir -p upper work root
mount -t overlay host -o "lowerdir=$2,upperdir=upper,workdir=work,xino=on" root
echo "$3" >root/etc/hostname
echo "127.0.0.1 localhost $3" >root/etc/hosts
mount -t tmpfs run /run
mount -t tmpfs cover /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/${1##*/}
mkdir "$group"
trap 'find "$group" -depth -type d -delete' EXIT
(
  echo $BASHPID >"$group/cgroup.procs"
  echo $BASHPID >nspawn.pid
  exec systemd-nspawn --quiet --register=no --keep-unit --private-network --link-journal=no --capability=CAP_IPC_LOCK \
    --machine="$3" --directory=root --boot "${@:4}" systemd.mask=timers.target
)
"""
CRASH = re.compile(r"(terminated|stopped): signal \d+|worker .* exited unexpectedly|code=(killed|dumped)|Killing process \d+ \(mha")


class SystemdHost(Machine):
    """root is not changed. shared: {path on the host: directory here}, read-only."""

    def __init__(self, name, address, switch, root, shared, target="multi-user.target"):
        super().__init__("", root)
        self.name, self.address, self.switch, self.init, self.boots = name, address, switch, None, 0
        self.options = [f"--uuid={uuid.uuid4()}", *(f"--bind-ro={here}:{there}" for there, here in shared.items()), "systemd.unit=" + target]

    def __enter__(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="mha-host-", dir="/dev/shm"))
        try:
            self.boot()
            self.connect()
        except BaseException:
            self.__exit__(None)
            raise
        return self

    def __exit__(self, kind, *_):
        try:
            if kind and self.init:
                print(f"--- {self.name}\n{self.journal('--lines=80')}")
                print(self.run("sh", "-c", "tail -n 25 /var/lib/mha4rdb/dbd/*/server.log", check=False))
        finally:
            self.kill()
            subprocess.run(["rm", "-rf", "--one-file-system", self.dir], check=True)

    def find_init(self):
        assert self.container.poll() is None, (self.dir / "console").read_text(errors="replace")[-2000:]
        path = self.dir / "nspawn.pid"
        if not path.exists():
            return None
        return subprocess.run(["pgrep", "-xP", path.read_text().strip(), "systemd"], capture_output=True, text=True, check=False).stdout.strip()

    def boot(self):
        """The host has no address until connect()."""
        self.boots += 1
        (self.dir / "nspawn.pid").unlink(missing_ok=True)
        with open(self.dir / "console", "wb") as console:
            self.container = subprocess.Popen(["unshare", "--mount", "bash", "-euc", BOOT, "boot", self.dir, self.root, self.name, *self.options],
                                              stdin=subprocess.DEVNULL, stdout=console, stderr=console, umask=0o22)
        self.init = wait_for("systemd to run", self.find_init, every=0.3)
        self.wait_active("basic.target")

    def wait_active(self, unit):
        wait_for(f"{unit} on {self.name}", lambda: self.run("systemctl", "is-active", unit, check=False) == "active", every=0.5)

    def connect(self):
        self.switch.plug(self, f"{self.name}-{self.boots}", self.address)

    def kill(self):
        if self.init and self.container.poll() is None:
            os.kill(int(self.init), signal.SIGKILL)
        self.wait_off()

    def fail(self):
        """As in a power failure, the peers get no reset. Unlike one, writes that were not synced survive."""
        self.sh("journalctl --sync; ip link set eth0 down")
        self.kill()

    def reinstall(self):
        """The host fails, and returns with its name, its address and none of its files."""
        self.fail()
        subprocess.run(["rm", "-rf", "--one-file-system", self.dir / "upper", self.dir / "work"], check=True)
        self.boot()
        self.connect()

    def shut_down(self):
        os.kill(int(self.init), signal.SIGRTMIN + 4)  # systemd(1): start poweroff.target
        self.wait_off()

    def wait_off(self):
        self.container.wait(240)
        self.init = None

    def sh(self, script):
        return self.run("bash", "-euo", "pipefail", "-c", script, text="", timeout=600)

    def journal(self, *options):
        return self.run("journalctl", "--quiet", "--unit=mhad", "--output=cat", *options)

    def crashes(self):
        """The lines of all boots that report the death of one of our processes by a signal."""
        journal = self.journal()
        assert "child processes" in journal, "the journal has mhad's messages"
        return [line for line in journal.splitlines() if CRASH.search(line)]

    def status_of(self, pid):
        return dict(re.findall(r"^(\w+):\t(.*)$", self.run("cat", f"/proc/{pid}/status"), re.M))

    def view_of(self, program):
        """The attributes and the resource limits of the oldest process of a program."""
        pid = self.run("pgrep", "--oldest", "--exact", program)
        status = self.status_of(pid)
        attributes = {name: status[name] for name in ("Uid", "Gid", "Umask", "CapEff", "CapBnd", "NoNewPrivs", "Seccomp_filters")}
        for space in "ipc", "uts", "net":
            attributes[space] = self.run("readlink", f"/proc/{pid}/ns/{space}")
        limits = {}
        for line in self.run("cat", f"/proc/{pid}/limits").splitlines()[1:]:
            for kind, value in zip(("soft", "hard"), line[26:].split()):
                limits[line[:26].strip(), kind] = float(value.replace("unlimited", "inf"))
        return attributes, limits

    def check_server_view(self, program, before):
        """before: view_of(program) under the distribution's unit."""
        attributes, limits = self.view_of(program)
        assert attributes == before[0], (attributes, before[0])
        lower = {name: (value, before[1][name]) for name, value in limits.items() if value < before[1][name]}
        assert not lower, lower
        pid = self.run("pgrep", "--oldest", "--exact", program)
        assert "mhad.service" in self.run("cat", f"/proc/{pid}/cgroup")
        assert self.run("readlink", f"/proc/{pid}/ns/mnt") == self.run("readlink", "/proc/1/ns/mnt")

    def check_confinement(self):
        """Of the parent, the control process, mha-stored and mha-vipd."""
        self.sh("install -d -m 1777 /open /home/open; touch /tmp/of-the-host")
        pids, init = self.run("pgrep", "--exact", "mhad|mha-stored|mha-vipd").split(), self.status_of(1)
        assert len(pids) == 4, pids
        for pid in pids:
            status = self.status_of(pid)
            assert status["NoNewPrivs"] == "1", status
            assert int(status["Seccomp_filters"]) > int(init["Seccomp_filters"]), status
            assert int(status["CapBnd"], 16) & ~0x30e1 == 0, "CHOWN, KILL, SETGID, SETUID, NET_ADMIN and NET_RAW at the most"
            self.sh(f"cd /proc/{pid}/root; test -w var/lib/mha4rdb; test ! -e tmp/of-the-host; test ! -e home/open;"
                    "for path in etc usr open var/log sys/fs/cgroup proc/sys/net/ipv4/ip_forward; do test -e $path -a ! -w $path; done")
