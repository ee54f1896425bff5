"""The port and the node of a group that `group restore --as` creates."""

import contextlib
import subprocess
import sys

from backups import init, refused
from scenario import SIMULATED, scenario
from verification import shell

LISTEN = "import socket, sys; held = [socket.create_server(('', int(port))) for port in sys.argv[1:]]; print(flush=True); sys.stdin.read()"


@contextlib.contextmanager
def listening(group, host, ports):
    command, env = group.shortcut(("exec", host, sys.executable, "-c", LISTEN, *map(str, ports)))
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        assert program.stdout.readline()
        yield


@scenario(layouts=("arbiter",), empty={("mariadb", "mysql", *SIMULATED): "no driver is involved"}, spoils=True)
def test_a_copy_gets_a_port_that_every_host_permits_and_has_free(group):
    """The lab's vip.allow has the group's port, and 5440 to 5449."""
    command = ("group", "restore", "main", "n2", "--latest", "--as", "other")
    init(group)
    refused(group, "port 5434 is not listed", *command, "--port", "5434")
    with listening(group, "n2", range(5440, 5450)):
        refused(group, "port 54", *command)
    with listening(group, "n2", [5440, 5442]), listening(group, "n1", [5441]):
        shell(group, "-y", *command)
    copy, = (g for g in group.status()["groups"] if g["name"] == "other")
    assert copy["primary"] == "n2" and {i["port"] for i in copy["instances"]} == {5443}
