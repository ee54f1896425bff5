"""The test's side of io_fault.c: plans a fault for one directory, and reads which file operations were made."""
import ctypes
import errno
import mmap
import os
import subprocess
import time
from dataclasses import dataclass

LASTING_S = 0.4
Site = ctypes.c_char * 64


class Plan(ctypes.Structure):
    _fields_ = [("site", Site), *((name, ctypes.c_int64) for name in ("error", "duration_ns", "countdown", "ends_ns", "count")),
                ("trace", Site * 8192)]


@dataclass(frozen=True)
class Fault:
    """Threads reorder operations from run to run, so an operation is identified as the nth at its call site within a stage."""
    stage: str
    site: str
    nth: int
    error: int
    is_lasting: bool  # every operation that can return this error does so for LASTING_S


def errors_of(site):
    needs = int(site.split()[1])
    return [errno.EIO] + [error for bit, error in ((1, errno.ENOSPC), (2, errno.EMFILE)) if needs & bit]


def name_sites(program, sites):
    """site -> "call<function<its caller..."."""
    offsets = sorted({offset for site in sites for offset in site.split()[2:]})
    lines = subprocess.run(["addr2line", "-fe", program], input="\n".join(offsets), capture_output=True, text=True, check=True).stdout
    functions = dict(zip(offsets, lines.splitlines()[::2]))
    return {site: "<".join([site.split()[0], *(functions[offset] for offset in site.split()[2:])]) for site in sites}


class Injector:
    def __init__(self, root, plan_path):
        with open(plan_path, "w+b") as file:
            file.truncate(ctypes.sizeof(Plan))
            self.plan = Plan.from_buffer(mmap.mmap(file.fileno(), 0))
        self.env = {**os.environ, "IO_FAULT_ROOT": str(root), "IO_FAULT_PLAN": str(plan_path)}

    def arm(self, fault):
        """Also restarts the trace. fault may be None."""
        self.plan.count = 0
        if fault:
            self.plan.site, self.plan.error = fault.site.encode(), fault.error
            self.plan.duration_ns = int(LASTING_S * 1e9) * fault.is_lasting
            self.plan.countdown = fault.nth

    def disarm(self):
        self.plan.countdown = 0
        self.wait_out()

    def wait_out(self):
        time.sleep(max(0, self.plan.ends_ns - time.monotonic_ns()) / 1e9)

    def has_struck(self):
        return self.plan.ends_ns != 0

    def trace(self):
        assert self.plan.count <= len(self.plan.trace)
        return [site.value.decode() for site in self.plan.trace[:self.plan.count] if site.value]
