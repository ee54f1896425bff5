"""A small file system of its own under a folder of a host, which can be filled, and emptied again."""

import os
import shutil
import subprocess
import threading

import pytest

from lab import wait_for

FULL_EVERY_S = 0.05


class Volume:
    """Put there while the host is down, with all that the folder holds. remove() unmounts it, when the host is down again."""

    def __init__(self, path, size, journal=True):
        self.path, self.image = path, path + ".volume"
        self.is_mounted, self.is_hungry, self.eater = False, False, None
        before = self.path + ".before"
        os.rename(self.path, before)
        subprocess.run(["truncate", "-s", size, self.image], check=True)
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", *([] if journal else ["-O", "^has_journal"]), self.image], check=True)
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

    def remove(self, lazy=False):
        self.stop_eating()
        if self.is_mounted:
            subprocess.run(["umount", *(["--lazy"] if lazy else []), self.path], check=True)
            self.is_mounted = False
