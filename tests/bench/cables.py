"""Faults of the client network for `contrib/bench failover`. They need a lab with client_net."""

import time

from faults import Fault

RECOVERY_S = 6  # a node is a target again 5 s after its link has come back


def plug(lab, primary, _struck):
    """Also ends the hold-down, so that every trial is a first move."""
    lab.cable(primary, "plug")
    lab.wait_redundant()
    lab.shell(primary, "-y", "group", "unblock", "main")
    time.sleep(RECOVERY_S)


FAULTS = [
    Fault("cable-pull", "pulled client cable: the primary's VIP interface loses its carrier", lambda lab, primary, _: lab.cable(primary, "pull"),
          undo=plug, moves=True),
    Fault("cable-cut", "the primary's port on the client network drops all packets", lambda lab, primary, _: lab.cable(primary, "cut"),
          undo=plug, moves=True, limit_s=8.0),
]
