"""Disks that stall: each host of a lab gets a file system for its database, its state and its log, and fsfreeze blocks all writes to it."""

import contextlib
import os
import shutil
import subprocess

from volume import Volume

PARTS = ("pg", "state", "log")  # the run directory is in memory on a real host
# One shell freezes and thaws, so the disks come back even if the test is killed. Closing its input ends the stall early.
STALL = """
seconds=$1 gap=$2; shift 2
for disk; do fsfreeze -f "$disk" & done; wait
echo frozen
read -r -t "$seconds"
for disk; do fsfreeze -u "$disk"; sleep "$gap"; done
"""


@contextlib.contextmanager
def frozen(paths, limit_s, gap_s):
    """As Disks.stalled, for mount points."""
    assert all(map(os.path.ismount, paths)), "fsfreeze would stall a file system of this machine"
    with subprocess.Popen(["bash", "-c", STALL, "stall", str(limit_s), str(gap_s), *paths],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        assert process.stdout.readline() == "frozen\n"
        yield process


class Disks:
    def __init__(self, lab):
        self.lab = lab

    def path(self, host, name="disk"):
        return os.path.join(self.lab.dir, host, name)

    def stalled(self, hosts, limit_s, gap_s=0.7):
        """The disks stall until the block ends, for limit_s at most, and recover in the order of `hosts`, gap_s apart.
        Yields the process that waits."""
        return frozen([self.path(host) for host in hosts], limit_s, gap_s)

    def stall(self, hosts, seconds):
        with self.stalled(hosts, seconds) as process:
            process.wait()


def unbind(path, source):
    subprocess.run(["umount", path], check=True)
    if path.endswith("/log"):  # the lab keeps logs after a failure
        shutil.copytree(source, path, dirs_exist_ok=True)


@contextlib.contextmanager
def stallable(lab, size, device=False, journal=False):
    """Reboots all hosts onto their own disks. device: a stall holds up the block device, so writes are accepted but do not complete.
    journal: that device has a journal, so a stall during one of its commits also keeps writes from being accepted."""
    disks = Disks(lab)
    with contextlib.ExitStack() as stack:
        for host in lab.hosts:
            lab.crash(host)
        for host in lab.hosts:
            root = disks.path(host)
            os.mkdir(root)
            stack.callback(Volume(root, size).remove, lazy=device)  # a loop device closes its image some time after the unmount
            if device:  # its image is on the file system that is frozen
                root = os.path.join(root, "device")
                os.mkdir(root)
                stack.callback(Volume(root, size, journal).remove)
            for part in PARTS:
                path, source = disks.path(host, part), os.path.join(root, part)
                subprocess.run(["mv", path, source], check=True)
                os.mkdir(path)
                subprocess.run(["mount", "--bind", source, path], check=True)
                stack.callback(unbind, path, source)
        for host in lab.hosts:
            stack.callback(lab.crash, host)
            lab.start(host)
        lab.wait_redundant()
        yield disks


def processes(lab):
    """What is the same as long as nothing is restarted. Workers of mha-dbd come and go."""
    found = {}
    for host in lab.hosts:
        found[host] = {name: lab.pids(host, name) for name in ("mhad", "mha-stored", "mha-vipd")}
        found[host]["mha-dbd"] = lab.pids(host, "mha-dbd")[0]
        found[host]["postmaster"] = lab.postmaster(host)
    return found


@contextlib.contextmanager
def undisturbed(lab):
    """No failover happens in the block, and no server or process of mha4rdb is restarted. Yields the hosts, the primary's last."""
    before = lab.group(lab.wait_redundant())
    pids = processes(lab)
    yield sorted(lab.hosts, key=lambda host: host == before["primary"])
    after = lab.group(lab.wait_redundant())
    assert (after["primary"], after["epoch"]) == (before["primary"], before["epoch"])
    assert processes(lab) == pids


@contextlib.contextmanager
def pgbench(lab, clients, seconds):
    """pgbench through the VIP. It fails if one of its sessions is disconnected. The block's end waits for it."""
    target = f"host={lab.vip} port={lab.env['LAB_DB_PORT']} user={lab.env['LAB_USER']} dbname={lab.env['LAB_DATABASE']}"
    lab.run("exec", "client", "pgbench", "-q", "-i", "-s", str(clients), target, timeout=300)
    command, env = lab.shortcut(["exec", "client", "pgbench", "-n", "-c", clients, "-j", min(clients, 2), "-T", seconds, target])
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield process
            output = process.communicate(timeout=seconds + 120)[0]
        finally:
            process.kill()
    print(output)
    assert process.returncode == 0, output
