"""Steps with the mha-dbd of a node that are the same for every engine."""

import os
import pathlib
import time

from dbd import CONFIG, CREATE, OK, REBUILD, START, children_of
from lab import wait_for

DAY_S = 86400


def primary(node, number=1, epoch=1, **promote):
    n = node(number)
    n.do(CREATE)
    n.promote(epoch, **promote)
    return n


def replica_of(up, node, number):
    n = node(number)
    n.epoch = up.epoch
    n.do(REBUILD, **up.peer())
    n.follow(up)
    n.wait(lambda r: r.is_receiving)
    return n


def wait_holds(user, n, count, seconds=40):
    end = time.monotonic() + seconds
    while user.holds(n) < count:
        assert time.monotonic() < end, "%s holds %d, not %d" % (n.name, user.holds(n), count)
        time.sleep(0.01)


def wait_for_file(path, text, seconds=40):
    end = time.monotonic() + seconds
    while not os.path.exists(path) or open(path).read() != text:
        assert time.monotonic() < end, "%s never became %r" % (path, text)
        time.sleep(0.01)


def wait_exit(pid, seconds=40):
    end = time.monotonic() + seconds
    while os.path.exists("/proc/%d" % pid):
        assert time.monotonic() < end, "process %d still runs" % pid
        time.sleep(0.002)


def wait_until(n, condition, seconds=40):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, n.log()
        time.sleep(0.05)


def put_document(n, name, text):
    """As the control process does; see core/jobs/group_doc.h for the lines."""
    folder = n.dir + "/state/config/main"
    os.makedirs(folder, exist_ok=True)
    with open("%s/%s" % (folder, name), "w", encoding="utf-8") as f:
        f.write(text)


def wait_config(n, version, seconds=40):
    end = time.monotonic() + seconds
    while n.report is None or n.report.config_version != version:
        assert time.monotonic() < end, "%s\n%s" % (n.report, n.log())
        n.receive(0.2)
    return n.report


def configure(n, text):
    put_document(n, "current", text)
    assert n.ask(CONFIG).rc == OK
    return wait_config(n, int(text.split()[1]))


def standby(node, **commands):
    """n1 as a standby; name=(command, limit in s)."""
    n = node(1, host_lines=["hooks:"] + ["  %s: {command: '%s', limit_s: %d}" % (name, c, s)
                                         for name, (c, s) in commands.items()])
    n.do(CREATE)
    n.do(START)
    return n


def make_older(path, days):
    os.utime(path, (time.time() - days * DAY_S,) * 2)


def sentinel_of(p, other_than=None):
    def find():
        return next((pid for pid, command in children_of(p.proc.pid).items() if command.startswith("mha-sentinel") and pid != other_than), None)
    wait_for("a sentinel", find)
    pid = find()
    wait_for("the sentinel's timers", lambda: "poll" in pathlib.Path("/proc/%d/wchan" % pid).read_text())
    return pid
