"""Observes a suspended server from outside."""

import pathlib


def is_stopped(pid):
    """By a signal, as the kernel reports it."""
    return pathlib.Path("/proc/%d/stat" % pid).read_text(errors="replace").rpartition(")")[2].split()[0] == "T"
