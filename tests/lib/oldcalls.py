"""oldcalls.py [--without CALL] COMMAND...: runs a command for which every system call newer than Linux 4.18 fails with ENOSYS.

So does statx, because a filter cannot hide its newer attributes; the C library then answers without them."""

import ctypes
import errno
import os
import sys

COMMAND = (sys.executable, os.path.abspath(__file__))
ALLOW, ENOSYS, NO_NEW_PRIVS = 0x7FFF0000, 0x50000 | errno.ENOSYS, 3


def install(*names):
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    newest, *others = [seccomp.seccomp_syscall_resolve_name(name.encode()) for name in ("rseq", "statx", *names)]
    for number in *others, *range(newest + 1, 600):
        assert seccomp.seccomp_rule_add(rules, ENOSYS, number, 0) == 0
    assert seccomp.seccomp_attr_set(rules, NO_NEW_PRIVS, os.geteuid() != 0) == 0
    assert seccomp.seccomp_load(rules) == 0


if __name__ == "__main__":
    first = 3 if sys.argv[1] == "--without" else 1
    install(*sys.argv[2:first])
    os.execvp(sys.argv[first], sys.argv[first:])
