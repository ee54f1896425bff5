"""Leases in libmha4rdb (docs/leases.md): embedded, on one node, and through the faults of a cluster."""
import contextlib
import os
import queue
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from lab import LAB, Lab, enter_namespace
from library import LIBRARY, load
from losingproxy import ANSWER, LosingProxy
from sqlfixtures import node  # noqa: F401 (fixture)
from stopwatch import Stopwatch
from storenode import wait_for

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")
SHORT_MS, LONG_MS = 3200, 600_000  # the first is the minimum of profile fast

if LIBRARY.exists():
    mha = load()


def connect(node, more="", port=None):  # noqa: F811
    return mha.connect(f"hosts=127.0.0.1:{port or node.port} user=app {more}")


def code_of(call, *args, **more):
    with pytest.raises(mha.Error) as caught:
        call(*args, **more)
    return caught.value.code


def write(db, lease):
    with db.transaction() as tx:
        tx.require(lease)
        tx.execute("INSERT INTO job VALUES (?)", lease.token)


def wait_renewals(lease, count):
    for _ in range(count):
        last = [lease.remaining_ms()]
        wait_for(lambda last=last: last.append(lease.remaining_ms()) or last[-1] > last[-2] or last[-1] == 0, "a renewal")
    assert lease.remaining_ms() > 0


@pytest.mark.parametrize("mode", ["embedded", "client", "certain"])
def test_a_lease_passes_to_the_candidate_that_waits(node, tmp_path, mode):  # noqa: F811
    db = mha.open_store(tmp_path / "store") if mode == "embedded" else connect(node, "commit=certain" * (mode == "certain"))
    with db, ThreadPoolExecutor(1) as pool:
        db.execute("CREATE TABLE IF NOT EXISTS job (token INTEGER)")
        losses = []
        with db.lease(mode, LONG_MS, lost=losses.append) as first:
            write(db, first)
            assert db.execute("CALL mha_lease_list(?)", mode)[0][1].endswith(f":{os.getpid()}")
            assert code_of(db.lease, mode, LONG_MS) == code_of(db.lease, mode, LONG_MS, wait_ms=50) == mha.BUSY
            assert code_of(db.lease, "short", SHORT_MS - 1) == code_of(db.lease, "n" * 129, LONG_MS) == mha.INVAL
            waiting = pool.submit(db.lease, mode, LONG_MS, mha.WAIT_FOREVER)
        with waiting.result() as second:
            assert second.token > first.token and losses == []
            assert code_of(db.batch, ("CALL mha_lease_require(?, ?)", mode, first.token), ("INSERT INTO job VALUES (0)",)) == mha.LOST
            db.batch(("CALL mha_lease_require($1, $2)", mode, second.token), ("INSERT INTO job VALUES ($1)", second.token))
        assert db.execute("SELECT token FROM job WHERE token = 0 OR token >= ?", first.token) == [(first.token,), (second.token,)]


def test_renewals_go_on_while_the_pool_and_the_write_slot_are_taken_and_end_with_a_revocation(node):  # noqa: F811
    losses = queue.Queue()
    with connect(node, "pool=1") as db, db.lease("one", SHORT_MS, lost=losses.put) as one, db.lease("two", SHORT_MS) as two:
        with db.transaction() as tx:
            tx.require(one)
            wait_renewals(one, 3)
        assert losses.empty() and two.remaining_ms() > 0
        assert node.psql("-c", "CALL mha_lease_revoke('one')").returncode == 0
        assert "does not hold lease" in losses.get(timeout=60) and one.remaining_ms() == 0
        with pytest.raises(mha.Error) as caught:
            write(db, one)
        assert caught.value.code == mha.LOST


def test_an_acquisition_whose_answer_was_lost_is_repeated(node):  # noqa: F811
    with contextlib.closing(LosingProxy(("127.0.0.1", node.port))) as proxy, connect(node, port=proxy.port) as db:
        proxy.lose(ANSWER, at=b"mha_lease_acquire")
        with db.lease("lost answer", LONG_MS) as lease:
            assert proxy.lost == 1 and db.execute("SELECT token FROM mha_lease WHERE name = 'lost answer'") == [(lease.token,)]


def test_a_holder_that_gets_no_answer_gives_up_in_time(node):  # noqa: F811
    lost = threading.Event()
    with connect(node) as db:
        with Stopwatch() as watch:
            lease = db.lease("cut off", SHORT_MS, lost=lambda _: lost.set())
            node.process.send_signal(signal.SIGSTOP)
            assert lost.wait(60)
        node.process.send_signal(signal.SIGCONT)
        assert watch.is_within(SHORT_MS) and lease.remaining_ms() == 0, watch
        lease.release()


def test_closing_the_handle_and_forking_end_the_holders_claim(node):  # noqa: F811
    losses = []
    with connect(node) as db:
        lease = db.lease("closed", LONG_MS, lost=losses.append)
        child = os.fork()
        if child == 0:
            os._exit(lease.remaining_ms() > 0 or mha.lib.mha_lease_release(lease.lease))
        assert os.waitpid(child, 0)[1] == 0 and len(db.execute("CALL mha_lease_list('closed')")) == 1
    assert losses == ["the handle is being closed"] and lease.remaining_ms() == 0 and code_of(lease.release) == mha.CLOSED


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists(LAB), reason="the lab needs root")
@pytest.mark.parametrize("profile, ttl_ms", [("default", 6000), ("fast", 3200)])
def test_the_shortest_lease_outlasts_every_change_of_the_leader(profile, ttl_ms):
    """Each fault strikes just before a renewal is due, when the least time is left. Half of the holders begin on the leader."""
    def run(lab):
        enter_namespace("/run/netns/" + lab.namespace("client"))
        for fault, repair in ((lab.crash, lab.start), (lab.cut, lab.heal), (pause, resume)):
            leader = wait_for(lambda: lab.status()["leader"], "a leader")
            follower = next(host for host in ("n1", "n2", "n3") if host != leader)
            with contextlib.ExitStack() as stack:
                handles = [stack.enter_context(mha.connect(f"hosts={lab.env['LAB_ADDRESS_' + host]} user={lab.env['LAB_USER']} "
                                                           f"password={lab.env['LAB_PASSWORD']}")) for host in (leader, follower)]
                losses, leases = [], []
                for step in range(8):  # whenever the fault takes effect, some renewal is about to be due
                    leases += [stack.enter_context(db.lease(f"{step}-{i}", ttl_ms, lost=losses.append)) for i, db in enumerate(handles)]
                    time.sleep(ttl_ms / 3 / 8 / 1000)
                fault(leader)
                least_ms, until = ttl_ms, time.monotonic() + ttl_ms / 1000 * 1.5
                while time.monotonic() < until:
                    least_ms = min(least_ms, *(lease.remaining_ms() for lease in leases))
                    time.sleep(0.01)
                print(f"{profile}, {fault.__name__}: at least {least_ms} ms were left")
                repair(leader)
                assert losses == []
            lab.wait_redundant()

    def pause(host):
        lab.signal(lab.all_pids(host), signal.SIGSTOP)

    def resume(host):
        lab.signal(lab.all_pids(host), signal.SIGCONT)
    with Lab(engine="none", profile=profile) as lab, ThreadPoolExecutor(1) as pool:
        lab.wait_redundant()
        pool.submit(run, lab).result()
