"""The directory in which a benchmark keeps its data. Without a journal, a flush is cheaper than on the file systems that users have."""

import contextlib
import dataclasses
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator

SOCKET_MAX = 107
DIR_MAX = SOCKET_MAX - len("/mha-bench-xxxxxxxx/longname/n1/run/.s.PGSQL.65535")


@dataclasses.dataclass(frozen=True)
class Disk:
    """path: an empty directory. description: its file system, for the heading of the results."""

    path: str
    description: str


def output(*command: str) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def lacks_journal(path: str) -> bool:
    """Of an ext4 file system."""
    device = os.stat(path).st_dev
    name = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve().name
    return pathlib.Path("/sys/fs/ext4", name, "journal_task").read_text(encoding="ascii").strip() == "<none>"


@contextlib.contextmanager
def ext4_on_loop(path: str, megabytes: int) -> Iterator[None]:
    """Mounts a new file system on `path`. The loop device turns each flush into an fsync of its image, and uses direct I/O, so nothing
    is cached twice. Every block of the image is written first: otherwise its own file system would allocate blocks during the run."""
    with tempfile.NamedTemporaryFile(dir=path) as image:
        output("dd", "if=/dev/zero", f"of={image.name}", "bs=1M", f"count={megabytes}", "oflag=direct", "conv=fsync", "status=none")
        output("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-E", "nodiscard,assume_storage_prezeroed=1", image.name)
        device = output("losetup", "--find", "--show", "--direct-io=on", image.name)
    try:
        settings = pathlib.Path("/sys/block", os.path.basename(device))
        if [(settings / name).read_text(encoding="ascii") for name in ("loop/dio", "queue/write_cache")] != ["1\n", "write back\n"]:
            sys.exit(f"bench: {device} lacks direct I/O or ignores flushes: use --dir to name a directory on a file system with a journal")
        output("mount", device, path)
    finally:
        output("losetup", "--detach", device)  # takes effect at the unmount
    try:
        yield
    finally:
        output("umount", "--lazy", path)


@contextlib.contextmanager
def data_disk(directory: str, megabytes: int = 1024, no_loop: bool = False) -> Iterator[Disk]:
    """A temporary directory below `directory`. If that is on ext4 without a journal, it gets a file system of its own, unless `no_loop`."""
    if len(os.path.abspath(directory)) > DIR_MAX:
        sys.exit(f"bench: the name of {directory} is too long for the sockets below it: use --dir with at most {DIR_MAX} bytes")
    kind = output("findmnt", "--noheadings", "--output", "FSTYPE", "--target", directory).split()[-1]
    if kind in ("tmpfs", "ramfs"):
        sys.exit(f"bench: {directory} is in memory, so its fsync costs nothing: use --dir to name a directory on a disk")
    with tempfile.TemporaryDirectory(prefix="mha-bench-", dir=os.path.abspath(directory)) as path:
        os.chmod(path, 0o711)  # for servers that run as another user
        if kind != "ext4" or not lacks_journal(path):
            yield Disk(path, kind)
        elif no_loop:
            yield Disk(path, "ext4 without a journal")
        elif os.geteuid() != 0:
            sys.exit(f"bench: {directory} has no journal, and only root can mount a file system that has one: use sudo, --dir or --no-loop")
        else:
            with ext4_on_loop(path, megabytes):
                yield Disk(path, "ext4 on a loop device")
