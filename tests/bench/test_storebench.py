"""The arithmetic and the tables of contrib/bench store."""

import types

import pytest
import storebench
from comparison import CONTROL, Runs
from storetargets import figure, judge


def runs_of(loads, load_cpu=0.1, **rates):
    """Three rounds with 2 % of noise; the latency is what one client would see."""
    def figures(ops):
        result = {"ops_per_s": ops, "p50_us": 1e6 / ops, "p99_us": 2e6 / ops, "load_cpu": load_cpu}
        return {figure(*load, key): value for load in loads for key, value in result.items()}
    return Runs("store", [{name: figures(ops) for name, ops in {**rates, CONTROL: 1.01 * rates["store"]}.items()}] * 3)


@pytest.mark.parametrize("ops, expected", [(1550, "met"), (1490, "within the noise"), (1450, "MISSED")])
def test_a_target_is_met_or_missed_only_beyond_the_noise(ops, expected):
    assert [row[2] for row in judge(runs_of([("insert", 1)], store=ops, etcd=1000), [("insert", 1)])] == [expected]


def test_targets_are_judged_at_their_number_of_clients_and_where_the_peer_took_part():
    loads = [("update", 64), ("update", 16), ("insert", 1)]
    assert [row[2] for row in judge(runs_of(loads, store=600, postgresql=1000), loads)] == ["MISSED"]


def test_a_baseline_is_judged_at_every_number_of_clients():
    loads = [("insert", 7)]
    assert storebench.report(runs_of(loads, store=1000, baseline=1250), loads).missed == [
        "insert:7: at least 1 times the rate of baseline: ratio 0.80 (noise 2 %)"]
    assert storebench.report(runs_of(loads, store=1000, baseline=1010), loads).missed == []
    assert storebench.report(runs_of(loads, store=1000), loads).missed is None


def test_one_product_is_published_for_each_question():
    loads = [("insert", 1), ("update", 64)]
    assert storebench.published_rows(runs_of(loads, store=1500, etcd=500, baseline=900), loads)[1:] == [
        ["inserts, 1 client", "1,500 (1,500-1,500)", "etcd", "500 (500-500)", "3.00 (noise 2 %)"]]
    assert storebench.rate(runs_of(loads, load_cpu=0.9, store=500), "store", "insert", 1).endswith("limited by the client")


def test_a_work_may_name_its_clients():
    assert storebench.loads_of(types.SimpleNamespace(work="select:3,insert", clients=None)) == [("select", 3), ("insert", 1), ("insert", 64)]


def test_what_was_saved_is_read_again(tmp_path):
    saved = runs_of([("insert", 1)], store=1000), [["insert", 1]], ["contrib/bench store", "2 cores"]
    storebench.save(tmp_path / "runs.json", *saved)
    assert storebench.read_saved(tmp_path / "runs.json") == saved
