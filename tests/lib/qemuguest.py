"""Runs a script under one of Debian's kernels in qemu, with software emulation and no network device.

The guest sees a directory of the host read-only, below an overlay that is discarded.
"""

import collections
import pathlib
import shutil
import subprocess
import tempfile

from debian_images import cached, digest
from minbase import ENVIRONMENT, mirror

Kernel = collections.namedtuple("Kernel", "suite arch package qemu console")
OLDEST = Kernel("bullseye", "amd64", "linux-image-amd64", "qemu-system-x86_64", "ttyS0")
ARM64_16K = Kernel("trixie", "arm64", "linux-image-arm64-16k", "qemu-system-aarch64 -machine virt -cpu neoverse-n1", "ttyAMA0")

APT = """
mkdir -p lists/partial partial
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $1 $2 main" >sources.list
apt=("-oDir::State::Lists=$PWD/lists" "-oDir::Etc::sourcelist=$PWD/sources.list" -oDir::Etc::sourceparts=/dev/null
  -oDir::State::status=/dev/null -oDir::Cache::pkgcache= -oDir::Cache::srcpkgcache= -oAPT::Sandbox::User=root -oAcquire::Languages=none
  "-oDir::Cache::archives=$PWD" "-oAPT::Architecture=$3" "-oAPT::Architectures=$3")
apt-get "${apt[@]}" -qq update
trap 'rm -rf all lists partial *.deb' EXIT
"""
KERNEL = """
apt-get "${apt[@]}" -qq download busybox-static "$(apt-cache "${apt[@]}" depends %s | awk '/Depends/ { print $2; exit }')"
for deb in *.deb; do dpkg -x "$deb" all; done
[ -d all/lib ] || mv all/usr/{bin,lib} all
mv all/boot/vmlinuz-* vmlinuz
mkdir -p initrd/{bin,sbin,dev,proc,host,overlay,root}
mv all/bin/busybox initrd/bin
ln -s ../bin/busybox initrd/sbin/modprobe
shopt -s nullglob
(cd all && cp -r --parents lib/modules/*/{modules.*,kernel/{arch,crypto,lib,fs/{9p,fscache,netfs,overlayfs,ext4,jbd2,mbcache.*}}} \\
  lib/modules/*/kernel/{net/{9p,ipv4,ipv6,netfilter},drivers/{virtio,char/hw_random,net/veth.*,block/virtio_blk.*}} ../initrd)
find initrd -name '*.xz' -exec xz -d {} +
depmod -b initrd "$(ls initrd/lib/modules)"
"""
# The initial RAM disk stays the kernel's root, so the kernel can load modules from it on demand.
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
modprobe -a crc32c_generic virtio_pci virtio_blk virtio-rng 9pnet_virtio 9p overlay
mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=524288 host /host
mount -t tmpfs overlay /overlay
mkdir /overlay/upper /overlay/work
mount -t overlay -o lowerdir=/host,upperdir=/overlay/upper,workdir=/overlay/work root /root
mount -t proc proc /root/proc
mount -t sysfs sysfs /root/sys
mount -t devtmpfs dev /root/dev
ln -s /proc/self/fd /root/dev/fd
mkdir /root/dev/shm
for directory in dev/shm run; do mount -t tmpfs tmpfs /root/$directory; done
chmod 755 /root/run
[ ! -e /root/dev/vda ] || mount -t ext4 /root/dev/vda /root/var/lib
chroot /root /usr/bin/env -i %s /bin/bash -euc "$(cat /script)" </root/dev/null
echo "script exit code $?"
poweroff -f
"""


def fetch(suite, arch, script):
    """The cached directory in which the script has run. "${apt[@]}" holds the options that make apt use this suite and architecture."""
    def create(directory):
        subprocess.run(["bash", "-euc", APT + script, "fetch", mirror(), suite, arch], cwd=directory, check=True)
    return cached(f"qemu-{suite}-{arch}-{digest(script.encode())}", create)


def make_initrd(files, work, script, init=INIT):
    """Writes work/initrd from the fetched files."""
    tree = shutil.copytree(files / "initrd", pathlib.Path(work, "tree"), symlinks=True)
    (tree / "script").write_text(script)
    (tree / "init").write_text(init % " ".join(f"{name}={value}" for name, value in ENVIRONMENT.items()))
    (tree / "init").chmod(0o755)
    subprocess.run("find . | cpio --quiet -o -H newc >../initrd", shell=True, cwd=tree, check=True)


def run(kernel, script, root="/", disk=None):
    """Returns the console output of a script, which must succeed. disk is an ext4 image for /var/lib."""
    files = fetch(kernel.suite, kernel.arch, KERNEL % kernel.package)
    drive = ["-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"] if disk else []
    with tempfile.TemporaryDirectory() as work:
        make_initrd(files, work, script)
        # With -icount the guest's clock follows its instructions, so slow emulation does not make leases expire.
        subprocess.run([*kernel.qemu.split(), "-accel", "tcg", "-icount", "shift=0", "-m", "1536", "-nodefaults", "-nic", "none",
                        "-display", "none", "-no-reboot", "-serial", "file:console", "-kernel", files / "vmlinuz", "-initrd", "initrd",
                        "-append", f"console={kernel.console} quiet panic=-1 mitigations=off", "-device", "virtio-rng-pci", *drive,
                        "-virtfs", f"local,path={root},mount_tag=host,security_model=none,readonly=on,multidevs=remap"],
                       cwd=work, stdin=subprocess.DEVNULL, check=True)
        console = pathlib.Path(work, "console").read_text(errors="replace")
    assert "script exit code 0" in console, console[-8000:]
    return console
