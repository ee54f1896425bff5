"""A small file system of its own under a folder of a host, which can be filled, and emptied again."""

import contextlib
import itertools
import os
import shutil
import subprocess
import threading

import pytest

from lab import wait_for

FULL_EVERY_S = 0.05


def turn_read_only(path):
    """As ext4 does after an I/O error."""
    assert os.path.ismount(path), "that would stop a file system of this machine"
    subprocess.run(["mount", "-o", "remount,abort", path], check=True)


class Volume:
    """Put there while the host is down, with all that the folder holds. remove() unmounts it, when the host is down again."""

    def __init__(self, path, size, journal=True, inodes=None):
        self.path, self.image = path, path + ".volume"
        self.is_mounted, self.is_hungry, self.eater = False, False, None
        before = self.path + ".before"
        os.rename(self.path, before)
        subprocess.run(["truncate", "-s", size, self.image], check=True)
        options = ([] if journal else ["-O", "^has_journal"]) + (["-N", str(inodes)] if inodes else [])
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", *options, self.image], check=True)
        os.mkdir(self.path)
        done = subprocess.run(["mount", "-o", "loop", self.image, self.path], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            pytest.skip("THE FULL DISK IS NOT TESTED: a file system in a file cannot be mounted here: " + done.stderr)
        self.is_mounted = True
        subprocess.run(["cp", "-a", before + "/.", self.path + "/"], check=True)
        shutil.rmtree(before)

    def free_mb(self):
        f = os.statvfs(self.path)
        return f.f_bavail * f.f_frsize >> 20

    def fill(self, leave_mb):
        with open(self.path + "/ballast", "ab") as f:
            os.posix_fallocate(f.fileno(), f.seek(0, 2), (self.free_mb() - leave_mb) << 20)

    def eat(self):
        """Every block, also those that are given back."""
        if self.free_mb() > 16:  # block by block it would take too long on a busy machine
            self.fill(16)
        self.is_hungry = True
        self.eater = threading.Thread(target=self.eat_on, daemon=True)
        self.eater.start()
        wait_for("the disk to be full", lambda: self.free_mb() == 0, 20)

    def eat_on(self):
        pause = threading.Event()
        with open(self.path + "/more-ballast", "ab", buffering=0) as f:
            while self.is_hungry:
                try:
                    f.write(bytes(4096))
                except OSError:
                    pause.wait(FULL_EVERY_S)

    def stop_eating(self):
        self.is_hungry = False
        if self.eater:
            self.eater.join()
            self.eater = None

    def clear(self):
        self.stop_eating()
        for name in ("ballast", "more-ballast"):
            if os.path.exists(os.path.join(self.path, name)):
                os.unlink(os.path.join(self.path, name))
        self.sync_removals()

    def sync_removals(self):
        """Otherwise the next failure of this disk could bring the files back."""
        subprocess.run(["sync", self.path], check=True)

    @contextlib.contextmanager
    def without_inodes(self):
        folder = self.path + "/inodes"
        os.mkdir(folder)
        with contextlib.suppress(OSError):
            for number in itertools.count():
                os.mknod(f"{folder}/{number}")
        assert os.statvfs(folder).f_favail < 10
        yield
        shutil.rmtree(folder)
        self.sync_removals()

    def shut_down(self):
        """Every call fails with EIO, and what was not synced is lost."""
        assert os.path.ismount(self.path), "that would stop a file system of this machine"
        subprocess.run(["xfs_io", "-x", "-c", "shutdown", self.path], check=True)

    def mount_again(self):
        """When the host is down. Removing the mount point also unmounts it in the other hosts' namespaces."""
        self.remove(lazy=True)
        os.rmdir(self.path)
        wait_for("the disk to be unused", lambda: not subprocess.check_output(["losetup", "--associated", self.image]))
        os.mkdir(self.path)
        subprocess.run(["mount", "-o", "loop", self.image, self.path], check=True)
        self.is_mounted = True

    def remove(self, lazy=False):
        self.stop_eating()
        if self.is_mounted:
            subprocess.run(["umount", *(["--lazy"] if lazy else []), self.path], check=True)
            self.is_mounted = False
