"""Runs a script under Debian 11's kernel (Linux 5.10) in qemu, with software emulation and no network device.

The guest sees the host's files read-only, below an overlay that is discarded.
"""

import pathlib
import shutil
import subprocess
import tempfile

from lab import REPO
from minbase import ENVIRONMENT, mirror

FETCH = """
mkdir -p lists/partial
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $1 bullseye main" >sources.list
apt=("-oDir::State::Lists=$PWD/lists" "-oDir::Etc::sourcelist=$PWD/sources.list" -oDir::Etc::sourceparts=/dev/null
  -oDir::State::status=/dev/null -oDir::Cache::pkgcache= -oDir::Cache::srcpkgcache= -oAPT::Sandbox::User=root -oAcquire::Languages=none)
apt-get "${apt[@]}" -qq update
apt-get "${apt[@]}" -qq download busybox-static "$(apt-cache "${apt[@]}" depends linux-image-amd64 | awk '/Depends/ { print $2; exit }')"
for deb in *.deb; do dpkg -x "$deb" all; done
mv all/boot/vmlinuz-* vmlinuz
mkdir -p initrd/{bin,sbin,dev,proc,host,overlay,root}
mv all/bin/busybox initrd/bin
ln -s ../bin/busybox initrd/sbin/modprobe
(cd all && cp -r --parents lib/modules/*/kernel/{arch,crypto,lib,net,fs/{9p,fscache,overlayfs},drivers/{virtio,char/hw_random,net/veth.ko}} ../initrd)
initrd/bin/busybox depmod -b initrd "$(ls initrd/lib/modules)"
rm -r all lists *.deb
"""
# The initial RAM disk stays the kernel's root, so the kernel can load modules from it on demand.
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
modprobe -a crc32c_generic virtio_pci virtio-rng 9pnet_virtio 9p overlay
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
chroot /root /usr/bin/env -i %s /bin/bash -euc "$(cat /script)" </root/dev/null
echo "script exit code $?"
poweroff -f
"""


def kernel_files():
    """Downloaded once, and kept in build/."""
    directory = pathlib.Path(REPO, "build", "linux-debian11")
    if not directory.is_dir():
        partial = directory.with_suffix(".new")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        subprocess.run(["bash", "-euc", FETCH, "fetch", mirror()], cwd=partial, check=True)
        partial.rename(directory)
    return directory


def run(script):
    """Returns the console output of a script, which must succeed."""
    files = kernel_files()
    with tempfile.TemporaryDirectory() as work:
        tree = shutil.copytree(files / "initrd", pathlib.Path(work, "tree"), symlinks=True)
        (tree / "script").write_text(script)
        (tree / "init").write_text(INIT % " ".join(f"{name}={value}" for name, value in ENVIRONMENT.items()))
        (tree / "init").chmod(0o755)
        subprocess.run("find . | bin/busybox cpio -o -H newc >../initrd", shell=True, cwd=tree, check=True)
        # With -icount the guest's clock follows its instructions, so slow emulation does not make leases expire.
        subprocess.run(["qemu-system-x86_64", "-accel", "tcg", "-icount", "shift=0", "-m", "1536", "-nodefaults", "-nic", "none",
                        "-display", "none", "-no-reboot", "-serial", "file:console", "-kernel", files / "vmlinuz", "-initrd", "initrd",
                        "-append", "console=ttyS0 quiet panic=-1 mitigations=off", "-device", "virtio-rng-pci",
                        "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"],
                       cwd=work, stdin=subprocess.DEVNULL, check=True)
        console = pathlib.Path(work, "console").read_text(errors="replace")
    assert "script exit code 0" in console, console[-8000:]
    return console
