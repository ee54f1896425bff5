"""A host of a lab as a virtual machine with Debian's kernel, which has bonds, VLANs and watchdogs, and whose clocks can be stopped.

The guest sees this machine's files read-only. Its only network device is a tap in the host's namespace, so `lab cut` and `lab down` work.
"""

import itertools
import os
import pathlib
import shutil
import subprocess

import qemuguest
from lab import wait_for

MODULES = ("(cd all && cp -r --parents lib/modules/*/kernel/{net/{core,802,8021q,llc,bridge,tls},"
           "drivers/{watchdog,net/{bonding,tun.*,virtio_net.*,net_failover.*}}} ../initrd)\n")
KERNEL = (qemuguest.KERNEL % "linux-image-amd64").replace("find initrd", MODULES + "find initrd")
INIT = (qemuguest.INIT.replace("virtio_blk", "virtio_blk virtio_net i6300esb")
        .replace("chroot", "mkdir -p /root/lib/modules; mount --bind /lib/modules /root/lib/modules\nchroot"))
# Runs the scripts whose names arrive on the second serial port.
SCRIPT = """mount --bind /var/lib {top}; mkdir /io; mount -t 9p -o trans=virtio io /io
ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up
export PATH={programs}:$PATH CONFIG={top}/node.yaml
set +e; exec </dev/ttyS1; stty -echo; touch /io/up
while read -r job; do (set -e; . /io/$job) </dev/null >/io/$job.out 2>&1; echo $? >/io/$job.rc; done
"""
HYPERVISOR = """nft flush ruleset; ip address flush eth0; ip link add hv up type bridge mcast_snooping 0; ip tuntap add tap0 mode tap
ip link set eth0 address 02:77:00:00:ff:ff master hv; ip link set tap0 master hv up"""
BOOT_S = 300


class Guest:
    """Powers the host off, and boots a guest with its files and its address. mhad is not started. Use as a context manager."""

    def __init__(self, lab, host, *options):
        self.lab, self.host, self.jobs = lab, host, itertools.count()
        self.dir, top = pathlib.Path(lab.dir, "guest"), pathlib.Path(lab.dir, host)
        self.io = self.dir / "io"
        self.io.mkdir(parents=True)
        for name in "monitor.in", "monitor.out", "shell.in", "shell.out":
            os.mkfifo(self.dir / name)
        files = qemuguest.fetch("bookworm", "amd64", KERNEL)
        qemuguest.make_initrd(files, self.dir, SCRIPT.format(top=top, address=lab.env["LAB_ADDRESS_" + host], programs=lab.env["LAB_BIN"]), INIT)
        mac = lab.run("exec", host, "ip", "-brief", "link", "show", "eth0").stdout.split()[2]
        lab.crash(host)
        shutil.rmtree(top / "run")
        (top / "pg/data/postmaster.pid").unlink(missing_ok=True)
        subprocess.run(["mkfs.ext4", "-q", "-d", top, self.dir / "disk", "8G"], check=True, stdout=subprocess.DEVNULL)
        lab.run("exec", host, "sh", "-ec", HYPERVISOR)
        lab.heal(host)
        command, _ = lab.shortcut([
            "exec", host, "qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults", "-display", "none", "-no-reboot",
            "-serial", "file:console", "-serial", "pipe:shell", "-monitor", "pipe:monitor", "-kernel", files / "vmlinuz", "-initrd", "initrd",
            "-append", "console=ttyS0 quiet panic=-1 mitigations=off norandmaps no_timer_check cryptomgr.notests",
            "-device", "virtio-rng-pci", "-drive", "file=disk,format=raw,if=virtio,cache=unsafe",
            "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", f"virtio-net-pci,netdev=net,mac={mac},romfile=",
            "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap",
            "-virtfs", "local,path=io,mount_tag=io,security_model=none", *options])
        self.process = subprocess.Popen(["nice", "-n", "-5", *command], cwd=self.dir, stdin=subprocess.DEVNULL)

    def __enter__(self):
        wait_for("the guest to boot", lambda: (self.io / "up").exists() or self.process.poll() is not None, BOOT_S)
        assert self.process.poll() is None, (self.dir / "console").read_text(errors="replace")
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        pathlib.Path(self.lab.dir, self.host, "log/mhad.log").write_text(self.log())

    def send(self, pipe, line):
        with open(self.dir / f"{pipe}.in", "r+b", buffering=0) as fifo:
            fifo.write(line.encode() + b"\n")

    def run(self, script):
        """As root. Returns its output."""
        job = self.io / f"job{next(self.jobs)}"
        job.write_text(script)
        self.send("shell", job.name)
        code = wait_for("the script in the guest", lambda: job.with_suffix(".rc").exists() and job.with_suffix(".rc").read_text(), BOOT_S)
        output = job.with_suffix(".out").read_text()
        assert code == "0\n", output
        return output

    def start_mhad(self):
        self.run("setsid -f mhad --config $CONFIG >>/io/mhad.log 2>&1")

    def log(self):
        path = self.io / "mhad.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def pause(self):
        self.send("monitor", "stop")

    def resume(self):
        self.send("monitor", "cont")
