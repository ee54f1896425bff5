"""A switchover lets open transactions finish, on every engine, and not for longer than drain_limit."""

import time
from concurrent.futures import ThreadPoolExecutor

from lab import wait_for
from scenario import scenario
from transactions import begin, connect, is_disconnected

row = scenario(layouts=["arbiter"], short=["postgresql-arbiter"])


def switch_over(group):
    return group.shell("n1", "-y", "group", "switchover", "main")


def events(group):
    return group.shell("n1", "-f", "json", "cluster", "events").stdout


@row
def test_the_limit_is_checked(group):
    assert group.group()["drain_limit"] == "2s"
    for value in ("11s", "-1", "soon"):
        done = group.shell("n1", "group", "policy", "main", "drain_limit=" + value, check=False)
        assert done.returncode != 0 and "drain_limit must be none or a duration" in done.stderr


@row
def test_an_open_transaction_commits_and_no_new_one_runs(group):
    group.set_policy("drain_limit", "10s")
    old, idle, busy = group.wait_primary(), connect(group), begin(group, "t (v)", 1)
    with ThreadPoolExecutor() as pool:
        switchover = pool.submit(switch_over, group)
        wait_for("the drain", lambda: is_disconnected(idle), every=0.2)
        time.sleep(5)  # longer than the lease with which the drain began
        busy.cursor().execute("INSERT INTO t (v) VALUES (2)")
        busy.commit()
        switchover.result()
    assert group.database_sql(group.wait_primary(not_this=old), "SELECT count(*) FROM t WHERE v < 3") == "2"
    assert "drain incomplete" not in events(group)


@row
def test_a_long_transaction_is_named_and_rolled_back(group):
    group.set_policy("drain_limit", "500ms")
    old, busy = group.wait_primary(), begin(group, "t (v)", 3)
    found = wait_for("the transaction in the status", lambda: group.group()["long_transactions"])
    assert len(found) == 1 and "user " + group.env["LAB_USER"] in found[0]["session"] and 1 <= found[0]["seconds"] < 300
    assert "warning: " + found[0]["session"] in switch_over(group).stderr
    assert is_disconnected(busy)
    assert group.database_sql(group.wait_primary(not_this=old), "SELECT count(*) FROM t WHERE v = 3") == "0"
    wait_for("the event", lambda: "1 transaction did not finish within 500 ms" in events(group))
