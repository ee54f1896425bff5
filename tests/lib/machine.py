"""A booted machine that forgets everything: systemd in a container of its own, whose root is an overlay over ours, or over a fresh Debian's."""

import os
import shutil
import signal
import subprocess
import tempfile

from lab import REPO, wait_for

# The last line replaces the shell, so that its child is the container's systemd.
BOOT = """
mount -t tmpfs machine "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay machine -o "lowerdir=$3,upperdir=$1/upper,workdir=$1/work" "$1/root"
exec systemd-nspawn --quiet --register=no --keep-unit --private-network --link-journal=no --uuid=7d4c6d0e3c0f4e7ba2f0a5f3f6a0c001 \
  --bind-ro="$2:/packages" --directory="$1/root" --boot systemd.unit=basic.target
"""


# Debian's package source, as apt knows it here.
MIRROR = "apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | grep '/debian/$' | sort -u | head -1"


def why_not():
    if os.geteuid() != 0:
        return "a machine of its own needs root"
    missing = [program for program in ("systemd-nspawn", "debootstrap") if not shutil.which(program)]
    return "not installed: " + ", ".join(missing) if missing else None


def fresh_debian():
    """The root directory of a Debian 12 as its installer leaves it. It is made once, which takes minutes; machines do not change it."""
    root = os.path.join(REPO, "build", "debian12")
    if not os.path.isdir(root):
        shutil.rmtree(root + ".new", ignore_errors=True)
        mirror = subprocess.run(MIRROR, shell=True, check=True, capture_output=True, text=True).stdout.strip()
        subprocess.run(["debootstrap", "--include=man-db", "bookworm", root + ".new", mirror], check=True, stdout=subprocess.DEVNULL)
        os.rename(root + ".new", root)
    return root


def program_of(pid):
    try:
        return os.readlink("/proc/%s/exe" % pid)
    except OSError:  # it has ended meanwhile
        return ""


class Machine:
    """packages: the folder that is /packages there."""

    def __init__(self, packages, root="/"):
        self.packages, self.root = str(packages), root

    def __enter__(self):
        self.dir = tempfile.mkdtemp(prefix="mha-machine-")
        self.log = open(self.dir + ".log", "w+", encoding="utf-8")
        self.container = subprocess.Popen(["unshare", "--mount", "--propagation", "private", "bash", "-euc", BOOT, "boot", self.dir, self.packages, self.root],
                                          stdin=subprocess.DEVNULL, stdout=self.log, stderr=subprocess.STDOUT)
        try:
            self.init = wait_for("systemd to run", self.find_init, 60)
            self.run("rm", "-f", "/usr/sbin/policy-rc.d")  # images of containers forbid packages to stop services
            wait_for("the machine to boot", lambda: self.run("systemctl", "is-active", "basic.target", check=False) == "active", 90, 0.3)
        except BaseException:
            self.__exit__()
            raise
        return self

    def find_init(self):
        assert self.container.poll() is None, open(self.log.name, encoding="utf-8").read()[-2000:]
        with open("/proc/%d/task/%d/children" % (self.container.pid, self.container.pid), encoding="ascii") as f:
            children = f.read().split()
        return next((pid for pid in children if program_of(pid).endswith("/systemd")), None)

    def __exit__(self, *_):
        # With its first process the whole container ends.
        init = getattr(self, "init", None)
        if init:
            os.kill(int(init), signal.SIGKILL)
        else:
            self.container.kill()
        self.container.wait(30)
        self.log.close()
        os.unlink(self.log.name)
        os.rmdir(self.dir)

    def command(self, *words, online=False):
        spaces = ["--mount", "--uts", "--ipc", "--pid", "--cgroup"] if online else ["--all"]
        return ["nsenter", "--target", self.init, *spaces, "--wdns=/", "env", "-i", "HOME=/root", "LANG=C.UTF-8",
                "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", *words]

    def run(self, *command, check=True, text=None, online=False, timeout=120):
        """What the command says; with check it must succeed. online: in this host's network, for downloads."""
        done = subprocess.run(self.command(*command, online=online), input=text, capture_output=True, text=True, check=False, timeout=timeout)
        assert not check or done.returncode == 0, "%s: exit code %d\n%s%s" % (" ".join(command), done.returncode, done.stdout, done.stderr)
        return (done.stdout + done.stderr).strip()
