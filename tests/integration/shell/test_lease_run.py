"""mha-shell's commands for leases (docs/leases.md), on one node of the store."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess

import pytest
from losingproxy import ANSWER, LosingProxy
from shell_runner import SHELL, closed_port, run
from sqlclient import value
from sqlfixtures import node  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
SHORT = "3200ms"  # the minimum of profile fast
STUBBORN = "trap '' TERM; sleep 600 & echo $$ $! $PPID; wait"  # prints its processes, and then the guard's


def options(node):  # noqa: F811
    return ["--sql-host", str(node.run), "--sql-port", str(node.port)]


def shell(node, *words, **more):  # noqa: F811
    return run(*options(node), "lease", *words, **more)


@pytest.fixture
def start(node):  # noqa: F811
    with contextlib.ExitStack() as stack:
        def lease_run(name, script, *more):
            process = stack.enter_context(subprocess.Popen([SHELL, *options(node), "lease", "run", name, *more, "--", "sh", "-c", script],
                                                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
            stack.callback(process.kill)
            return process
        yield lease_run


def pids_of(process):
    return [int(pid) for pid in process.stdout.readline().split()]


def is_alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


def holders(node, name):  # noqa: F811
    return json.loads(shell(node, "list", name, "-f", "json").stdout)["rows"]


def test_the_command_gets_the_token_its_arguments_and_its_input_and_gives_its_status(node):  # noqa: F811
    script = 'echo "$MHA_LEASE_NAME" $MHA_LEASE_TOKEN "$@" $(cat); exit 42'
    words = ["--ttl", "it's", *map(str, range(10))]
    done = [shell(node, "run", "né 1", "--", "sh", "-c", script, "sh", *words, stdin="input") for _ in range(2)]
    tokens = [int(d.stdout.split()[2]) for d in done]
    assert [d.returncode for d in done] == [42, 42] and tokens[0] < tokens[1]
    assert done[1].stdout == f"né 1 {tokens[1]} {' '.join(words)} input\n" and done[1].stderr == ""
    assert shell(node, "run", "n", "--", "sh", "-c", "kill -KILL $$").returncode == 137
    assert shell(node, "run", "n", "--", "/nonexistent").returncode == 127 and holders(node, "n") == []
    left = shell(node, "run", "n", "--", "sh", "-c", "sleep 600 & echo $!")
    assert left.returncode == 0 and not is_alive(int(left.stdout))


@pytest.mark.parametrize("words, status, text", [
    (["n"], 2, "requires NAME -- COMMAND"), (["n", "true"], 2, "usage: lease run NAME -- COMMAND"),
    (["n", "--ttl", "soon", "--", "true"], 2, "--ttl"),
    (["n", "--ttl", "3s", "--", "true"], 1, "at least 3200 ms"), (["n" * 129, "--", "true"], 1, "1 to 128 bytes")])
def test_bad_arguments(node, words, status, text):  # noqa: F811
    done = shell(node, "run", *words)
    assert done.returncode == status and text in done.stderr


def test_a_candidate_is_refused_or_waits_and_signals_reach_the_command(node, start):  # noqa: F811
    first = start("turns", "trap 'exit 7' TERM; echo $$; sleep 600 & wait")
    pids_of(first)
    assert holders(node, "turns")[0]["holder"].endswith(f":{first.pid}") and "turns" in shell(node, "list").stdout
    for more in ([], ["--wait", "--timeout", "100ms"]):
        refused = shell(node, "run", "turns", *more, "--", "echo", "ran")
        assert (refused.returncode, refused.stdout) == (5, "") and f":{first.pid}" in refused.stderr
    second = start("turns", "echo ran", "--wait")
    first.terminate()
    assert first.wait(60) == 7 and second.wait(60) == 0 and second.stdout.read() == "ran\n"


def test_the_command_is_gone_before_the_next_holder_begins(node, start):  # noqa: F811
    faults = {"killed": lambda p, guard: p.kill(), "stopped": lambda p, guard: p.send_signal(signal.SIGSTOP),
              "guard killed": lambda p, guard: os.kill(guard, signal.SIGKILL),
              "both killed": lambda p, guard: (os.kill(guard, signal.SIGSTOP), p.kill(), os.kill(guard, signal.SIGKILL)),
              "revoked": lambda p, guard: shell(node, "revoke", "revoked").check_returncode()}
    running, successors = {name: start(name, STUBBORN, "--ttl", SHORT) for name in faults}, {}
    for name, process in running.items():
        *pids, guard = pids_of(process)
        successors[name] = start(name, "cat " + " ".join(f"/proc/{pid}/cmdline" for pid in pids) + "; echo ran", "--wait")  # a zombie has none
        assert all(map(is_alive, pids))
        faults[name](process, guard)
    assert {name: p.communicate(timeout=60)[0] for name, p in successors.items()} == dict.fromkeys(faults, "ran\n")
    running["stopped"].send_signal(signal.SIGCONT)
    assert [running[name].wait(60) for name in ("stopped", "revoked", "guard killed")] == [5, 5, 1]


def test_renewals_move_to_the_next_host_and_lost_answers_are_repeated(node, start):  # noqa: F811
    with contextlib.closing(LosingProxy(("127.0.0.1", node.port))) as proxy, node.pg3() as c:
        proxy.lose(ANSWER, at=b"mha_lease_acquire")
        process = start("moving", "echo $$; sleep 600", "--ttl", SHORT, "--sql-host", "127.0.0.2,127.0.0.1", "--sql-port", str(proxy.port))
        (pid,) = pids_of(process)
        for lost in (2, 3, 4):
            proxy.lose(ANSWER, at=b"mha_lease_renew")
            wait_for(lambda lost=lost: proxy.lost == lost, "a renewal to be lost")
        assert is_alive(pid) and value(c, "CALL mha_lease_list('moving')") == "moving"
    assert run("--sql-host", "127.0.0.1", "--sql-port", str(closed_port()), "lease", "run", "n", "--", "true").returncode == 3
