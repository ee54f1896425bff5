"""The arithmetic and the tables of contrib/bench store."""

import types

import pytest
import storebench
from comparison import CONTROL, Runs
from storetargets import Target, figure, judge, verdict


def runs_of(loads, load_cpu=0.1, **rates):
    """Three rounds with 2 % of noise; the latency is what one client would see."""
    def figures(ops):
        result = {"ops_per_s": ops, "p50_us": 1e6 / ops, "p99_us": 2e6 / ops, "load_cpu": load_cpu}
        return {figure(*load, key): value for load in loads for key, value in result.items()}
    return Runs("plain", [{name: figures(ops) for name, ops in {**rates, CONTROL: 1.01 * rates["plain"]}.items()}] * 3)


@pytest.mark.parametrize("target, ops, expected", [
    (("ops_per_s", "x", 1.5), 1550, "met"), (("ops_per_s", "x", 1.5), 1490, "within the noise"), (("ops_per_s", "x", 1.5), 1450, "MISSED"),
    (("ops_per_s", "x", 1.5, True), 1450, "not yet"), (("p99_us", "x", 1), 950, "MISSED"), (("p50_us", "x", 1.3), 800, "met"),
    (("p50_us", "+", 150), 900, "met"), (("p50_us", "+", 150), 840, "MISSED")])
def test_more_operations_are_better_and_less_time_is(target, ops, expected):
    assert verdict(runs_of([("insert", 1)], plain=ops, etcd=1000), Target("insert", 1, "plain", "etcd", *target))[1] == expected


def test_targets_are_judged_at_their_number_of_clients_and_where_the_peer_took_part():
    loads = [("update", 1), ("update", 16), ("insert", 1)]
    assert [row[2] for row in judge(runs_of(loads, plain=600, **{"pg-sync": 1000}), loads)] == ["MISSED", "met"]


def test_tls_and_a_baseline_are_judged_at_every_number_of_clients():
    loads = [("insert", 7)]
    assert storebench.report(runs_of(loads, plain=1000, tls=800, baseline=1250), loads).missed == [
        "insert:7, tls: ops/s at least 0.85 times that of plain: ratio 0.80 (noise 2 %)",
        "insert:7, plain: ops/s at least 1 times that of baseline: ratio 0.80 (noise 2 %)"]
    assert storebench.report(runs_of(loads, plain=1000, tls=900, baseline=1010), loads).missed == []
    assert storebench.report(runs_of(loads, plain=1000), loads).missed is None


def test_one_product_is_published_for_each_question():
    loads = [("insert", 1), ("insert", 256)]
    assert storebench.published_rows(runs_of(loads, plain=1500, etcd=500, tls=900))[1:] == [
        ["inserts, 1 client", "1,500 (1,500-1,500)", "etcd", "500 (500-500)", "3.00 (noise 2 %)"]]
    assert storebench.rate(runs_of(loads, load_cpu=0.9, plain=500), "plain", "insert", 1).endswith("limited by the client")


def test_a_work_may_name_its_clients():
    assert storebench.loads_of(types.SimpleNamespace(work="insert:3,select", clients=None)) == [("insert", 3), ("select", 1), ("select", 64)]


def test_what_was_saved_is_read_again(tmp_path):
    saved = runs_of([("insert", 1)], plain=1000), [["insert", 1]], ["contrib/bench store", "2 cores"]
    storebench.save(tmp_path / "runs.json", *saved)
    assert storebench.read_saved(tmp_path / "runs.json") == saved
